//! Damage, lost directories, and file systems that abort or share their blocks.
use std::os::unix::fs::FileExt as _;

use tidemark_protocol::client::{Client, ClientRecord};

use crate::scene::{T, run};
use crate::slow_disk::create;
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, tidemark};

/// A running engine whose topic `t` has two partitions. The first has a hundred records, each a batch.
fn with_records(home: &TempDir) -> Tidemark {
    let engine = Tidemark::engine(home.path(), &["--check-interval", "1h"]);
    run(create(&engine, "t", 2, &[("retention.ms", "-1")]));
    (0..100).for_each(|offset| assert_eq!(produce(&engine), Some(offset)));
    engine
}

fn produce(engine: &Tidemark) -> Option<i64> {
    run(async {
        let mut client = Client::connect(engine.bootstrap(), "tests").await.ok()?;
        client
            .produce("t", 0, &[ClientRecord::new(T, "value")])
            .await
            .ok()
    })
}

#[test]
fn damage_in_acknowledged_records_costs_no_others_after_a_kill_and_a_torn_tail_is_quiet() {
    // The batch that is changed, whether that is told, and the offsets that the next record may get.
    for (batch, is_told, next) in [
        (10, true, 100..101),
        (99, true, 100..i64::MAX),
        (100, false, 100..101),
    ] {
        let home = TempDir::new("damage");
        let mut engine = with_records(&home);
        engine.kill();
        let path = home.join("data/logs/t-0/00000000000000000000.log");
        let log = std::fs::File::options().write(true).open(path).unwrap();
        let batch_bytes = log.metadata().unwrap().len() / 100;
        log.write_all_at(b"?", (batch + 1) * batch_bytes - 2).unwrap();
        engine.start_again();
        let events = engine.get("/v1/events/history").to_string();
        assert_eq!(
            events.contains(&format!("offsets {batch}-{batch}")),
            is_told,
            "{events}"
        );
        assert!(next.contains(&produce(&engine).unwrap()));
        let read = run(async {
            Client::connect(engine.bootstrap(), "tests")
                .await?
                .fetch("t", 0, 11, 0)
                .await
        });
        assert!(read.unwrap().len() >= 88);
    }
}

#[test]
fn a_directory_that_lacks_a_partition_is_not_sound() {
    let home = TempDir::new("restored");
    let mut engine = with_records(&home);
    engine.process().stop();
    let verify = tidemark(["inspect", "--verify"]).arg(home.join("data"));
    verify.run();
    std::fs::remove_dir_all(home.join("data/logs/t-1")).unwrap();
    crate::support::shell::ends_with(&verify, 1, "the checkpoint lists them: t-1").unwrap();
}

mod needs_root {
    use std::process::Command;

    use super::*;
    use crate::support::volume::Volume;
    use crate::support::wait::{TIMEOUT, eventually, until};

    fn succeeds(command: &mut Command) {
        assert!(command.status().unwrap().success(), "{command:?}");
    }

    fn commits(engine: &Tidemark, group: &str) -> bool {
        run(async {
            Client::connect(engine.bootstrap(), "tests")
                .await?
                .commit(group, "t", 0, 7)
                .await
        })
        .is_ok()
    }

    fn has_health(engine: &Tidemark, reason: &str) {
        eventually(reason, TIMEOUT, || {
            // After a kill it answers 503 until it has checked its logs.
            let reply = engine.http("GET", "/v1/topics/t", None);
            let is_so = reply.status == 200 && reply.json(200)["health"]["reason"] == reason;
            is_so.then_some(()).ok_or(reply.body)
        });
    }

    #[test]
    #[ignore = "needs root, to mount a small volume"]
    fn an_ext4_that_has_aborted_is_read_only() {
        let home = TempDir::new("aborted");
        let volume = Volume::on_disk(&home.join("data"), "ext4", &home.join("image"));
        let engine = with_records(&home);
        has_health(&engine, "Healthy");
        succeeds(
            Command::new("mount")
                .args(["-o", "remount,abort"])
                .arg(volume.path()),
        );
        assert_eq!(produce(&engine), None);
        has_health(&engine, "ReadOnly");
    }

    #[test]
    #[ignore = "needs root and xfsprogs"]
    fn an_engine_whose_files_share_their_blocks_starts_on_a_full_volume() {
        for is_killed in [false, true] {
            let home = TempDir::new("shared-blocks");
            let volume = Volume::on_disk(&home.join("data"), "xfs", &home.join("image"));
            let mut engine = with_records(&home);
            assert!((0..50).all(|number| commits(&engine, &format!("group-{number}"))));
            if !is_killed {
                engine.process().stop();
            }
            engine.kill();
            let store = volume.path().join("state.redb");
            succeeds(
                Command::new("cp")
                    .arg("--reflink=always")
                    .arg(&store)
                    .arg(volume.path().join("copy")),
            );
            let filler = volume.fill();
            engine.start_unready();
            until("a fetch", TIMEOUT, || {
                run(async {
                    Client::connect(engine.bootstrap(), "tests")
                        .await?
                        .fetch("t", 0, 99, 0)
                        .await
                })
                .is_ok()
            });
            has_health(&engine, "DiskFull");
            std::fs::remove_file(filler).unwrap();
            until("a commit", TIMEOUT, || commits(&engine, "later"));
            volume.lose_power(|| engine.kill());
            engine.start_again();
            let readers = engine.get("/v1/topics/t/readers").to_string();
            assert!(
                readers.contains("group-49") && readers.contains("later"),
                "{readers}"
            );
        }
    }
}
