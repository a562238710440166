//! Volumes that are full, read-only, broken, lost or another engine's. Records are refused with a code that
//! clients retry; reading, administration and retention go on; it recovers by itself.
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::faulty_files::{Effect, Fault, FaultyFiles, Operation};
use futures::StreamExt as _;
use tidemark_core::contract::EventKind;
use tidemark_core::storage::Storage as _;
use tidemark_engine::upkeep::health::{AskFileSystem, file_system};
use tidemark_engine::{Engine, EngineError, Platform};
use tidemark_log::fs::files::DiskFiles;
use tidemark_log::open_log::Durability;
use tidemark_protocol::client::{Client, ClientRecord};

use crate::leader_epochs::announced;
use crate::scene::{DAY, Desired, MINUTE, Scene, T, code, http_get};
use crate::support::process::Start;
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, refused, request, tidemark};
use crate::support::wait::{TIMEOUT, eventually};

const KAFKA_STORAGE_ERROR: i16 = 56;

/// A volume whose state the test decides.
fn breakable() -> (FaultyFiles, Arc<AtomicBool>, Platform) {
    let files = FaultyFiles::new(DiskFiles::shared());
    let read_only = Arc::new(AtomicBool::new(false));
    let asked = Arc::clone(&read_only);
    let platform = Platform {
        files: Arc::new(files.clone()),
        ask: AskFileSystem(Arc::new(move |path| {
            let mut found = file_system(path)?;
            found.read_only |= asked.load(Ordering::SeqCst);
            Ok(found)
        })),
    };
    (files, read_only, platform)
}

async fn produce(scene: &mut Scene, topic: &str) -> Result<i64, tidemark_protocol::client::ClientError> {
    scene
        .kafka
        .produce(topic, 0, &[ClientRecord::new(T, vec![b'v'; 10])])
        .await
}

/// What `/healthz` answers.
async fn alive(scene: &Scene) -> u16 {
    let control = scene.engine.control_address().unwrap().to_string();
    let reply = http_get(&control, "/healthz").await;
    reply.split(' ').nth(1).unwrap().parse().unwrap()
}

/// A file system that only says that it is full: nothing but records needs space.
#[tokio::test(flavor = "multi_thread")]
async fn a_volume_without_space_refuses_records_and_takes_them_again() {
    let files = FaultyFiles::new(DiskFiles::shared());
    let full = Arc::new(AtomicBool::new(false));
    let asked = Arc::clone(&full);
    let platform = Platform {
        files: Arc::new(files.clone()),
        ask: AskFileSystem(Arc::new(move |path| {
            let mut found = file_system(path)?;
            if asked.load(Ordering::SeqCst) {
                found.free_bytes = 0;
            }
            Ok(found)
        })),
    };
    let mut scene = Scene::on(Some(platform), |_| {}).await;
    scene.apply("t", &Desired::new()).await;
    scene.ten_days("t", 0).await;
    scene.kafka.commit("g", "t", 0, 60).await.unwrap();
    files.set_full(true);
    // The first to notice may be a producer, before any probe.
    assert_eq!(code(produce(&mut scene, "t").await).0, KAFKA_STORAGE_ERROR);
    full.store(true, Ordering::SeqCst);
    scene.ready(200, "DiskFull").await;
    assert_eq!(code(produce(&mut scene, "t").await).0, KAFKA_STORAGE_ERROR);
    assert_eq!(scene.kafka.fetch("t", 0, 25, 0).await.unwrap()[0].offset, 25);
    scene.kafka.fetch("t", 0, 100, 0).await.unwrap();
    let verdict = scene
        .apply("t", &Desired::new().set("retention.ms", 4 * DAY + DAY / 2))
        .await;
    assert_eq!(verdict.reason, "Applied", "{}", verdict.message);
    scene.pass().await;
    assert_eq!(scene.log_start("t", 0).await, 60);
    files.set_full(false);
    full.store(false, Ordering::SeqCst);
    scene.ready(200, "Healthy").await;
    let offset = crate::scene::eventually("records to be taken again", async || {
        produce(&mut scene, "t").await.map_err(|error| error.to_string())
    })
    .await;
    assert_eq!(offset, 100);
}

/// The mount turns read-only under a running engine and comes back.
#[tokio::test(flavor = "multi_thread")]
async fn a_read_only_volume_is_seen_and_recovers_without_a_lost_record() {
    let (files, read_only, platform) = breakable();
    let mut scene = Scene::on(Some(platform), |_| {}).await;
    scene.apply("t", &Desired::new()).await;
    scene.segment("t", 0, 10, T).await;
    files.set_read_only(true);
    // The first to notice may be a producer, before any probe.
    assert_eq!(code(produce(&mut scene, "t").await).0, KAFKA_STORAGE_ERROR);
    read_only.store(true, Ordering::SeqCst);
    scene.ready(200, "ReadOnly").await;
    assert_eq!(code(produce(&mut scene, "t").await).0, KAFKA_STORAGE_ERROR);
    assert_eq!(scene.observe("t").await.health.reason, "ReadOnly");
    assert_eq!(scene.kafka.fetch("t", 0, 0, 0).await.unwrap().len(), 10);
    scene.pass().await;
    // However long that is: no engine starts on a read-only volume, so a restart would end the reading too.
    scene.clock.advance_ms(5 * MINUTE + 1);
    assert_eq!(alive(&scene).await, 200);
    files.set_read_only(false);
    read_only.store(false, Ordering::SeqCst);
    scene.ready(200, "Healthy").await;
    let offset = crate::scene::eventually("records to be taken again", async || {
        produce(&mut scene, "t").await.map_err(|error| error.to_string())
    })
    .await;
    assert_eq!(offset, 10);
    assert_eq!(scene.observe("t").await.health.reason, "Healthy");
}

/// A failed fsync takes its partition out of writing and nothing else, until the disk has recovered.
#[tokio::test(flavor = "multi_thread")]
async fn a_partition_whose_disk_fails_takes_no_other_with_it() {
    let (files, _, platform) = breakable();
    let mut scene = Scene::on(Some(platform), |config| config.durability = Durability::Ack).await;
    scene.apply("bad", &Desired::new()).await;
    scene
        .apply("good", &Desired::new().set("retention.ms", DAY))
        .await;
    for topic in ["bad", "good"] {
        scene.segment(topic, 0, 10, T - 2 * DAY).await;
    }
    let mut events = scene.control.watch().await.unwrap();
    files.inject(Fault::every(Operation::Sync, Effect::Eio).on("bad-0"));
    assert_eq!(code(produce(&mut scene, "bad").await).0, KAFKA_STORAGE_ERROR);
    assert_eq!(code(produce(&mut scene, "bad").await).0, KAFKA_STORAGE_ERROR);
    assert_eq!(scene.segment("good", 0, 10, T).await, 10);
    let woken = async { while events.next().await.unwrap().unwrap().topic != "bad" {} };
    tokio::time::timeout(TIMEOUT, woken)
        .await
        .expect("the operator is woken");
    let bad = scene.observe("bad").await;
    assert_eq!(bad.health.reason, "Corrupt");
    assert!(bad.partitions[0].unhealthy.is_some());
    assert!(scene.observe("good").await.health.is_healthy());
    scene.pass().await;
    assert_eq!(scene.log_start("good", 0).await, 10);
    scene.ready(200, "Healthy").await;
    assert_eq!(scene.kafka.fetch("bad", 0, 0, 0).await.unwrap().len(), 10);
    files.heal();
    let offset = crate::scene::eventually("records to be taken again", async || {
        produce(&mut scene, "bad").await
    });
    assert_eq!(offset.await, 10);
    assert!(scene.observe("bad").await.health.is_healthy());
    crate::scene::eventually("the failure and its end to be told once", async || {
        let mut events = scene.engine.recent_events(0);
        events.retain(|event| event.kind == EventKind::StorageChanged);
        match &events[..] {
            [failed, ended] if failed.message.contains("bad-0") && ended.message.contains("again") => Ok(()),
            _ => Err(format!("{events:?}")),
        }
    })
    .await;
}

/// A log that is reopened may lack what clients have read, so its epoch grows. Clients ignore a broker that
/// names an older one than they know.
#[tokio::test(flavor = "multi_thread")]
async fn the_leader_epoch_of_a_log_that_was_opened_anew_never_goes_back() {
    let (files, read_only, platform) = breakable();
    let mut scene = Scene::on(Some(platform), |config| config.durability = Durability::Ack).await;
    scene.apply("t", &Desired::new()).await;
    scene.segment("t", 0, 10, T).await;
    files.inject(Fault::every(Operation::Sync, Effect::Eio).on("t-0"));
    assert_eq!(code(produce(&mut scene, "t").await).0, KAFKA_STORAGE_ERROR);
    read_only.store(true, Ordering::SeqCst);
    scene.ready(200, "ReadOnly").await;
    files.heal();
    read_only.store(false, Ordering::SeqCst);
    scene.ready(200, "Healthy").await;
    let address = scene.engine.listening().unwrap();
    crate::scene::eventually("the log to be opened anew", async || {
        let mut client = Client::connect(address, "epochs").await.unwrap();
        let epoch = announced(&mut client).await;
        if epoch == 1 { Ok(()) } else { Err(epoch) }
    })
    .await;
    scene.restart(|_| {}).await;
    assert_eq!(announced(&mut scene.kafka).await, 1);
}

/// A file was removed externally. It counts as deleted, and nothing else is touched.
#[tokio::test(flavor = "multi_thread")]
async fn a_missing_segment_counts_as_deleted() {
    let mut scene = Scene::new().await;
    for topic in ["t", "other"] {
        scene.apply(topic, &Desired::new()).await;
        for age in [8, 8, 0] {
            scene.segment(topic, 0, 10, T - age * DAY).await;
        }
    }
    let logs = scene.config.data.join("logs");
    std::fs::remove_file(logs.join("t-0/00000000000000000000.log")).unwrap();
    for topic in ["t", "other"] {
        scene
            .apply(topic, &Desired::new().set("retention.ms", 7 * DAY))
            .await;
    }
    scene.pass().await;
    for topic in ["t", "other"] {
        assert_eq!(scene.log_start(topic, 0).await, 20, "{topic}");
        assert!(scene.observe(topic).await.health.is_healthy());
        assert_eq!(produce(&mut scene, topic).await.unwrap(), 30);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_log_directory_that_is_gone_is_seen_and_so_is_its_return() {
    let mut scene = Scene::new().await;
    scene.apply("t", &Desired::new()).await;
    scene.segment("t", 0, 10, T).await;
    let (logs, aside) = (scene.config.data.join("logs"), scene.config.data.join("aside"));
    std::fs::rename(&logs, &aside).unwrap();
    scene.ready(503, "is gone").await;
    assert_eq!(code(produce(&mut scene, "t").await).0, KAFKA_STORAGE_ERROR);
    // After minutes of it a new container is worth trying; it may get the volume mounted right.
    assert_eq!(alive(&scene).await, 200);
    scene.clock.advance_ms(5 * MINUTE + 1);
    assert_eq!(alive(&scene).await, 503);
    std::fs::rename(&aside, &logs).unwrap();
    scene.ready(200, "Healthy").await;
    assert_eq!(alive(&scene).await, 200);
    assert_eq!(produce(&mut scene, "t").await.unwrap(), 10);
}

/// A fresh volume as it is mounted: `lost+found` is accessible only to root.
#[test]
fn a_fresh_volume_with_lost_and_found_is_taken() {
    start_beside_lost_and_found(tidemark(["engine"]));
}

fn start_beside_lost_and_found(program: Start) {
    use std::os::unix::fs::PermissionsExt;
    let home = TempDir::new("fresh");
    let mut folders = Vec::new();
    for parent in ["data", "data/logs"] {
        let folder = home.join(parent).join("lost+found");
        std::fs::create_dir_all(&folder).unwrap();
        std::fs::write(folder.join("#12"), vec![0; 5_000]).unwrap();
        folders.push(folder);
    }
    let allow = |folder: &std::path::Path, mode: u32| {
        std::fs::set_permissions(folder, std::fs::Permissions::from_mode(mode)).unwrap();
    };
    for folder in &folders {
        allow(folder, 0);
    }
    let mut engine = Tidemark::engine_by(program, home.path(), &[]);
    engine
        .http("PUT", "/v1/topics/t", Some(r#"{"partitions": 1}"#))
        .json(200);
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let produce = |engine: &Tidemark| {
        runtime.block_on(async {
            let mut client = Client::connect(engine.bootstrap(), "fresh").await.unwrap();
            let records = vec![ClientRecord::new(1, "v"); 10];
            client.produce("t", 0, &records).await.unwrap()
        })
    };
    assert_eq!(produce(&engine), 0);
    engine.kill();
    engine.start_again();
    assert_eq!(produce(&engine), 10);
    let topics = engine.get("/v1/topics")["topics"].clone();
    assert_eq!(topics.as_array().map(Vec::len), Some(1), "{topics}");
    let log = engine.partition("t", 0).join("00000000000000000000.log");
    assert_eq!(
        topics[0]["partitions"][0]["sizeBytes"].as_u64(),
        Some(std::fs::metadata(log).unwrap().len()),
        "nothing but its own is counted"
    );
    engine.stop();
    for folder in &folders {
        let mode = std::fs::metadata(folder).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0, "as it was");
        allow(folder, 0o700);
        assert_eq!(std::fs::read(folder.join("#12")).unwrap().len(), 5_000);
    }
}

/// Foreign things are left alone and not counted.
#[tokio::test(flavor = "multi_thread")]
async fn what_is_not_ours_is_left_alone() {
    let mut scene = Scene::with(|config| {
        let logs = config.data.join("logs");
        std::fs::create_dir_all(logs.join("lost+found")).unwrap();
        std::fs::create_dir_all(config.data.join("lost+found")).unwrap();
        std::fs::write(logs.join("lost+found/#12"), vec![0; 5000]).unwrap();
        std::fs::write(logs.join("notes"), "mine").unwrap();
        std::fs::create_dir(logs.join("orders-0.0123-delete")).unwrap();
        std::os::unix::fs::symlink("/etc", logs.join("link-0")).unwrap();
    })
    .await;
    scene.apply("t", &Desired::new()).await;
    scene.segment("t", 0, 10, T).await;
    assert_eq!(
        scene
            .control
            .get::<tidemark_core::contract::TopicList>("/v1/topics")
            .await
            .unwrap()
            .topics
            .len(),
        1
    );
    scene.restart(|_| {}).await;
    let logs = scene.config.data.join("logs");
    for left in ["lost+found/#12", "notes", "orders-0.0123-delete", "link-0"] {
        assert!(logs.join(left).symlink_metadata().is_ok(), "{left}");
    }
}

/// A second engine on a directory reports who has it and goes. A volume of another identity is
/// explained, not touched, and can be taken over.
#[test]
fn a_directory_in_use_and_one_of_another_identity_are_refused_in_words() {
    let home = TempDir::new("identity");
    let mut engine = Tidemark::engine(home.path(), &["--identity", "cluster-a"]);
    let body = r#"{"partitions": 1}"#;
    engine.http("PUT", "/v1/topics/orders", Some(body)).json(200);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap();
    let bootstrap = engine.bootstrap().to_owned();
    runtime.block_on(async {
        let mut client = Client::connect(&bootstrap, "identity").await.unwrap();
        let records = vec![ClientRecord::new(1, "v"); 500];
        client.produce("orders", 0, &records).await.unwrap();
    });
    let said = refused(home.path());
    assert!(
        said.contains("in use") && said.contains(&format!("process {}", engine.process().pid())),
        "{said}"
    );
    engine.stop();
    let mut other = Tidemark::engine_unready(home.path(), &["--identity", "cluster-b"]);
    let control = other.control().to_owned();
    eventually("the reason to be reported", TIMEOUT, || {
        let reply = request(&control, "GET", "/readyz", None, None).map_err(|error| error.to_string())?;
        let reported = reply.status == 503
            && ["IdentityMismatch", "cluster-a", "cluster-b"]
                .iter()
                .all(|part| reply.body.contains(part));
        if reported { Ok(()) } else { Err(reply.body) }
    });
    assert_eq!(
        request(&control, "GET", "/healthz", None, None).unwrap().status,
        200
    );
    let refused = request(&control, "GET", "/v1/topics", None, None).unwrap();
    assert_eq!(refused.json(503)["code"], "identityMismatch");
    assert_eq!(refused.json(503)["reason"], "IdentityMismatch");
    assert!(
        refused.head.contains("application/problem+json"),
        "{}",
        refused.head
    );
    other.kill();
    let adopted = Tidemark::engine(home.path(), &["--identity", "cluster-b", "--adopt-identity"]);
    assert_eq!(adopted.get("/v1/topics/orders")["partitions"][0]["logEnd"], 500);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_position_beyond_the_end_of_a_reopened_log_covers_no_new_record() {
    let (files, read_only, platform) = breakable();
    let mut data = std::path::PathBuf::new();
    let mut scene = Scene::on(Some(platform), |config| {
        config.durability = Durability::Ack;
        data.clone_from(&config.data);
    })
    .await;
    scene.apply("t", &Desired::new()).await;
    for _ in 0..5 {
        produce(&mut scene, "t").await.unwrap();
    }
    scene.kafka.commit("g", "t", 0, 5).await.unwrap();
    files.inject(Fault::every(Operation::Sync, Effect::Eio).on("t-0"));
    assert_eq!(code(produce(&mut scene, "t").await).0, KAFKA_STORAGE_ERROR);
    read_only.store(true, Ordering::SeqCst);
    scene.ready(200, "ReadOnly").await;
    files.heal();
    std::fs::write(data.join("logs/t-0/00000000000000000000.log"), "").unwrap();
    files.inject(Fault::every(Operation::List, Effect::Emfile).on("t-0"));
    read_only.store(false, Ordering::SeqCst);
    crate::scene::eventually("the partition to be offline", async || {
        let log_end = scene.observe("t").await.partitions[0].log_end;
        if log_end == -1 { Ok(()) } else { Err(log_end) }
    })
    .await;
    files.heal();
    let first =
        crate::scene::eventually("the log to be reopened", async || produce(&mut scene, "t").await).await;
    assert!(first >= 5, "{first}");
    for _ in 0..4 {
        produce(&mut scene, "t").await.unwrap();
    }
    scene.clock.advance_ms(MINUTE);
    let verdict = scene.apply("t", &Desired::new().set("retention.ms", 1)).await;
    assert_eq!(verdict.reason, "SlowReader", "{}", verdict.message);
    assert_eq!(verdict.readers_at_risk[0].records_at_risk, 5);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lack_of_file_descriptors_passes() {
    let (files, _, platform) = breakable();
    let mut scene = Scene::on(Some(platform), |config| config.durability = Durability::Ack).await;
    scene.apply("t", &Desired::new().set("segment.ms", MINUTE)).await;
    scene.segment("t", 0, 10, T - DAY).await;
    for operation in [Operation::Open, Operation::Create, Operation::SyncDir] {
        files.inject(Fault::every(operation, Effect::Emfile).on("t-0"));
    }
    assert_eq!(code(produce(&mut scene, "t").await).0, KAFKA_STORAGE_ERROR);
    files.heal();
    assert_eq!(produce(&mut scene, "t").await.unwrap(), 10);
    assert!(scene.observe("t").await.health.is_healthy());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_partition_that_lacks_file_descriptors_at_start_is_opened_later() {
    let (files, _, platform) = breakable();
    let mut scene = Scene::read_to("g", 100, &Desired::new()).await;
    files.inject(Fault::every(Operation::List, Effect::Emfile).on("t-0"));
    scene.restart_on(Some(platform), |_| {}).await;
    let verdict = scene
        .apply("t", &Desired::new().set("retention.ms", 5 * DAY))
        .await;
    assert_eq!(verdict.reason, "ReaderUnknown", "{}", verdict.message);
    let failures = files.hit();
    crate::scene::eventually("a retry to fail", async || {
        (files.hit() > failures).then_some(()).ok_or("no retry")
    })
    .await;
    files.heal();
    scene.resumed("t").await;
    assert_eq!(produce(&mut scene, "t").await.unwrap(), 100);
    assert!(scene.observe("t").await.health.is_healthy());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_start_without_a_file_descriptor_for_a_topic_id_fails() {
    let (files, _, platform) = breakable();
    let mut scene = Scene::new().await;
    scene.apply("t", &Desired::new()).await;
    scene.engine.shutdown().await;
    files.inject(Fault::every(Operation::Open, Effect::Emfile).on("partition.metadata"));
    let Err(error) = Engine::start_on(scene.config.clone(), platform).await else {
        panic!("the engine started with a partition that stays offline");
    };
    assert!(
        matches!(&error, EngineError::Log(cause) if cause.is_passing()),
        "{error}"
    );
}

mod needs_root {
    use super::*;
    use crate::support::shell::ends_with;
    use crate::support::tidemark::binary;
    use crate::support::volume::Volume;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "needs root, to mount a small volume"]
    async fn a_full_disk_refuses_records_and_frees_itself_once_retention_is_lowered() {
        let volume = Volume::new("full-disk", 24);
        let data = volume.path().join("data");
        let mut scene = Scene::with(|config| config.data = data).await;
        let base = Desired::new()
            .set("internal.segment.bytes", 600_000)
            .set("retention.ms", -1);
        scene.apply("t", &base).await;
        for age in (1..=8).rev() {
            let records = vec![ClientRecord::new(T - age * DAY, vec![b'v'; 50_000]); 10];
            scene.kafka.produce("t", 0, &records).await.unwrap();
        }
        let filler = volume.fill();
        scene.ready(200, "DiskFull").await;
        assert_eq!(code(produce(&mut scene, "t").await).0, KAFKA_STORAGE_ERROR);
        assert_eq!(scene.observe("t").await.health.reason, "DiskFull");
        assert_eq!(scene.kafka.fetch("t", 0, 3, 0).await.unwrap()[0].offset, 3);
        // The very change that frees it can still be recorded; and the pass does not wait for its turn.
        let verdict = scene
            .apply("t", &base.set("retention.ms", 2 * DAY + DAY / 2))
            .await;
        assert_eq!(verdict.reason, "SlowReader", "{}", verdict.message);
        scene.kafka.fetch("t", 0, 80, 0).await.unwrap();
        scene.ready(200, "Healthy").await;
        assert_eq!(scene.log_start("t", 0).await, 60);
        assert_eq!(produce(&mut scene, "t").await.unwrap(), 80);
        std::fs::remove_file(filler).unwrap();
        scene.engine.shutdown().await;
    }

    #[test]
    #[ignore = "needs root, to mount a small volume"]
    fn statuses_that_cannot_be_written_are_not_shown_as_current() {
        let volume = Volume::new("full-statuses", 24);
        let run = Tidemark::run(volume.path(), &[]);
        let manifest = "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {name: t}\nspec: {}\n";
        std::fs::write(volume.path().join("topics/t.yaml"), manifest).unwrap();
        let status = tidemark(["status", "--data"]).arg(run.data());
        let shows = |reason: &str| eventually(reason, TIMEOUT, || ends_with(&status, 0, reason));
        shows("Applied");
        let filler = volume.fill();
        shows("DiskFull");
        std::fs::remove_file(filler).unwrap();
        shows("Applied");
    }

    /// The volume is full to the last byte, and the killed engine has left no mark of a clean stop.
    #[test]
    #[ignore = "needs root, to mount a small volume"]
    fn an_engine_starts_on_a_full_disk_and_frees_it() {
        let volume = Volume::new("full-at-start", 64);
        let mut engine = Tidemark::engine(volume.path(), &["--check-interval", "1h"]);
        let body = r#"{"partitions": 1, "config": {"internal.segment.bytes": "3000000", "retention.ms": "604800000"}}"#;
        engine.http("PUT", "/v1/topics/t", Some(body)).json(200);
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .unwrap();
        let bootstrap = engine.bootstrap().to_owned();
        let now = std::time::SystemTime::now()
            .duration_since(std::time::UNIX_EPOCH)
            .unwrap();
        let now = i64::try_from(now.as_millis()).unwrap();
        let produce = |age_days: i64, count: usize| {
            let bootstrap = bootstrap.clone();
            runtime.block_on(async move {
                let mut client = Client::connect(&bootstrap, "full").await.unwrap();
                for _ in 0..count / 10 {
                    let record = ClientRecord::new(now - age_days * DAY, vec![b'v'; 29_000]);
                    client.produce("t", 0, &vec![record; 10]).await.unwrap();
                }
            });
        };
        produce(8, 100);
        produce(8, 100);
        produce(0, 50);
        let segments = engine.get("/v1/topics/t/partitions/0/segments");
        let bases: Vec<i64> = segments["segments"]
            .as_array()
            .unwrap()
            .iter()
            .map(|segment| segment["baseOffset"].as_i64().unwrap())
            .collect();
        assert_eq!(bases, [0, 100, 200]);
        engine.kill();
        volume.fill();
        engine.start_unready();
        engine.wait_ready();
        let observed = eventually("retention to free the disk", TIMEOUT, || {
            let observed = engine.get("/v1/topics/t");
            let freed =
                observed["partitions"][0]["logStart"] == 200 && observed["health"]["reason"] == "Healthy";
            if freed {
                Ok(observed)
            } else {
                Err(observed.to_string())
            }
        });
        assert_eq!(observed["partitions"][0]["logEnd"], 250);
        produce(0, 10);
        engine.kill();
    }

    /// Root itself is kept out only without its capabilities.
    #[test]
    #[ignore = "needs root and setpriv"]
    fn a_lost_and_found_that_is_closed_to_root_is_no_obstacle() {
        let without = "--bounding-set=-dac_override,-dac_read_search";
        start_beside_lost_and_found(Start::new("tidemark", "setpriv").args([without, binary(), "engine"]));
    }
}
