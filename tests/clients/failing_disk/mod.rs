//! What the Java producer was told outlasts kills, cuts of power and failed flushes. Its flushes are gathered.
mod needs_root {
    use rustix::process::Signal;

    use crate::support::temp::TempDir;
    use crate::support::tidemark::Tidemark;
    use crate::support::volume::FailingDisk;
    use crate::support::wait::{TIMEOUT, until};
    use crate::support::{kafka, peers};

    fn has_failed_flush(engine: &Tidemark) -> bool {
        let page = engine.http("GET", "/metrics", None).body;
        let mut failures = page
            .lines()
            .filter(|line| line.starts_with("tidemark_flush_failures_total"));
        failures.any(|line| !line.ends_with(" 0"))
    }

    #[test]
    #[ignore = "needs root and xfsprogs"]
    fn the_java_producer_loses_and_repeats_nothing() {
        for file_system in ["ext4", "xfs"] {
            let home = TempDir::new("java-failing-disk");
            let disk = FailingDisk::on(&home.join("data"), file_system);
            let mut engine = Tidemark::engine(home.path(), &[]);
            engine
                .http("PUT", "/v1/topics/t", Some(r#"{"partitions": 3}"#))
                .json(200);
            let program = peers::source("tests/clients/failing_disk/Bursts.java");
            let java = kafka::tool(program.to_str().unwrap()).args([engine.bootstrap(), "t"]);
            let mut java = java.arg(home.join("stop")).spawn(home.path());
            for round in 0..=6 {
                let before = java.log().matches("burst acknowledged").count();
                until("further bursts", TIMEOUT, || {
                    java.must_run().unwrap();
                    java.log().matches("burst acknowledged").count() > before + 1
                });
                match round {
                    0 | 3 => engine.kill(),
                    1 | 4 => disk.failing(|| {
                        until("a flush to fail", TIMEOUT, || has_failed_flush(&engine));
                        engine.kill();
                    }),
                    2 | 5 => {
                        engine.process().signal(Signal::STOP);
                        disk.lose_power(|| engine.kill());
                    }
                    _ => break,
                }
                engine.start_again();
            }
            std::fs::write(home.join("stop"), "").unwrap();
            assert!(
                java.wait(TIMEOUT).success(),
                "{file_system}: {}",
                java.log_tail(20)
            );
            engine.stop();
        }
    }
}
