//! With no flag, what was acknowledged or read outlasts kills, cuts of power and failed flushes, on real file systems.
mod load;

mod needs_root {
    use std::time::Duration;

    use rustix::process::Signal;
    use tidemark_log::store::{Batch, Store, Table};
    use tidemark_protocol::client::{Client, ClientRecord};

    use super::load::{Load, PARTITIONS, TOPIC};
    use crate::scene::{T, run};
    use crate::slow_disk::{create, metric};
    use crate::support::random::{Random, seed};
    use crate::support::temp::TempDir;
    use crate::support::tidemark::{Tidemark, tidemark};
    use crate::support::volume::FailingDisk;
    use crate::support::wait::{TIMEOUT, until};

    const FAILURES: &str = "tidemark_flush_failures_total";

    fn cut(disk: &FailingDisk, engine: &mut Tidemark) {
        engine.process().signal(Signal::STOP);
        disk.lose_power(|| engine.kill());
        engine.start_again();
    }

    fn until_a_flush_fails(engine: &Tidemark, before: f64) {
        until("a flush to fail", TIMEOUT, || metric(engine, FAILURES) > before);
    }

    fn play(file_system: &str) {
        let mut random = Random::seeded(seed(20_270_105));
        let home = TempDir::new("failing-disk");
        let disk = FailingDisk::on(&home.join("data"), file_system);
        let mut engine = Tidemark::run(home.path(), &[]);
        let settings = [("retention.ms", "-1"), ("segment.ms", "400")];
        run(create(&engine, TOPIC, PARTITIONS, &settings));
        let load = Load::start(engine.bootstrap());
        for round in 0..30 {
            load.until_all_advance();
            std::thread::sleep(Duration::from_millis(random.below(100)));
            let failures = metric(&engine, FAILURES);
            match round % 6 {
                0 | 3 => {
                    engine.kill();
                    engine.start_again();
                }
                1 => disk.failing(|| until_a_flush_fails(&engine, failures)),
                4 => {
                    disk.failing(|| {
                        until_a_flush_fails(&engine, failures);
                        engine.kill();
                    });
                    engine.start_again();
                }
                _ => cut(&disk, &mut engine),
            }
        }
        load.until_all_advance();
        load.stop().check(engine.bootstrap());
        assert_eq!(engine.get("/v1/topics/mixed")["health"]["reason"], "Healthy");
        let events = engine.get("/v1/events/history").to_string();
        assert!(!events.contains("RecordsLost"), "{events}");
        engine.stop();
    }

    #[test]
    #[ignore = "needs root and xfsprogs"]
    fn a_mixed_load_loses_nothing_on_ext4() {
        play("ext4");
    }

    #[test]
    #[ignore = "needs root and xfsprogs"]
    fn a_mixed_load_loses_nothing_on_xfs() {
        play("xfs");
    }

    #[test]
    #[ignore = "needs root and xfsprogs"]
    fn records_that_were_acknowledged_before_their_flush_failed_are_written_again() {
        for file_system in ["ext4", "xfs"] {
            let home = TempDir::new("failed-interval");
            let disk = FailingDisk::on(&home.join("data"), file_system);
            let mut engine = Tidemark::engine(home.path(), &["--durability", "interval=50ms"]);
            run(create(&engine, "t", 1, &[("retention.ms", "-1")]));
            let produce = |engine: &Tidemark| {
                run(async {
                    let mut client = Client::connect(engine.bootstrap(), "tests").await.unwrap();
                    let records = vec![ClientRecord::new(T, vec![b'v'; 1_000]); 50];
                    client.produce("t", 0, &records).await.unwrap()
                })
            };
            produce(&engine);
            disk.failing(|| {
                assert_eq!(produce(&engine), 50);
                until_a_flush_fails(&engine, 0.0);
                engine.kill();
            });
            engine.start_again();
            assert_eq!(produce(&engine), 100);
            engine.stop();
            disk.lose_power(|| {});
            engine.start_again();
            run(async {
                let mut client = Client::connect(engine.bootstrap(), "tests").await.unwrap();
                let records = client.fetch("t", 0, 0, 0).await.unwrap();
                assert_eq!(records.len(), 150, "{file_system}");
                assert!(records.iter().all(|record| record.value == records[0].value));
            });
            engine.stop();
        }
    }

    #[test]
    #[ignore = "needs root and xfsprogs"]
    fn a_store_that_fails_is_reported_until_the_disk_has_recovered() {
        let home = TempDir::new("failed-commits");
        let disk = FailingDisk::on(&home.join("data"), "ext4");
        let mut engine = Tidemark::engine(home.path(), &[]);
        run(create(&engine, "t", 1, &[]));
        let health = || engine.get("/v1/topics/t")["health"]["reason"].clone();
        disk.failing(|| {
            run(async {
                let mut client = Client::connect(engine.bootstrap(), "tests").await.unwrap();
                let mut groups = (0..10_000).map(|nth| format!("group-{nth:0200}"));
                while client.commit(&groups.next().unwrap(), "t", 0, 0).await.is_ok() {}
            });
            assert_eq!(health(), "Corrupt");
        });
        until("the store to return without a further write", TIMEOUT, || {
            health() == "Healthy"
        });
        engine.stop();
    }

    #[test]
    #[ignore = "needs root and xfsprogs"]
    fn neither_status_nor_a_stop_calls_a_failing_disk_sound() {
        // A disk does not forget a failure, so each one has its own.
        for stops_while_failing in [false, true] {
            let home = TempDir::new("failed-status");
            let disk = FailingDisk::on(&home.join("data"), "ext4");
            let mut engine = Tidemark::run(home.path(), &[]);
            let manifest = "{apiVersion: tidemark.dev/v1alpha1, kind: Topic, metadata: {name: t}, spec: {partitions: 1}}";
            std::fs::write(home.join("topics/t.yaml"), manifest).unwrap();
            let until_status_has = |text: &str| {
                until(text, TIMEOUT, || {
                    let status = tidemark(["status", "t", "-o", "json", "--data"]).arg(home.join("data"));
                    String::from_utf8_lossy(&status.output().stdout).contains(text)
                });
            };
            let fail_a_flush = |engine: &Tidemark| {
                run(async {
                    let mut client = Client::connect(engine.bootstrap(), "tests").await.unwrap();
                    let records = vec![ClientRecord::new(T, vec![b'v'; 1_000]); 50];
                    client.produce("t", 0, &records).await.unwrap_err();
                });
            };
            until_status_has("\"Healthy\"");
            disk.failing(|| {
                fail_a_flush(&engine);
                match stops_while_failing {
                    true => assert_eq!(engine.stop().code(), Some(1)),
                    false => until_status_has("cannot write this status"),
                }
            });
            if !stops_while_failing {
                until_status_has("\"Healthy\"");
                assert_eq!(engine.stop().code(), Some(0));
            }
        }
    }

    /// Both the engine and `run --kafka` keep their state in such a store.
    #[test]
    #[ignore = "needs root and xfsprogs"]
    fn a_store_keeps_every_write_that_it_acknowledged_around_failed_flushes() {
        for (file_system, is_reopened) in [("ext4", false), ("ext4", true), ("xfs", false), ("xfs", true)] {
            let home = TempDir::new("failed-store");
            let disk = FailingDisk::on(&home.join("data"), file_system);
            let path = home.join("data/cluster.store");
            let mut store = Store::open(&path).unwrap();
            let write = |store: &Store, keys: std::ops::Range<u8>| {
                Vec::from_iter(keys.filter(|key| {
                    let mut batch = Batch::new();
                    batch.put(Table::Topics, [*key], vec![*key; 20_000]);
                    store.write_blocking(batch).is_ok()
                }))
            };
            let before = write(&store, 0..20);
            let during = disk.failing(|| {
                let during = write(&store, 20..60);
                if is_reopened {
                    store.close();
                }
                during
            });
            if is_reopened {
                store = Store::open(&path).unwrap();
            }
            let after = write(&store, 60..80);
            assert!(
                before.len() == 20 && during.len() < 40 && after.len() == 20,
                "{during:?} {after:?}"
            );
            disk.lose_power(|| store.close());
            let store = Store::open(&path).unwrap();
            for key in [before, during, after].concat() {
                let found = store.get(Table::Topics, &[key]).unwrap();
                assert!(found == Some(vec![key; 20_000]), "{file_system}: {key}");
            }
            store.close();
        }
    }
}
