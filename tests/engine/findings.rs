//! What is wrong with a partition that serves is in its state and in the metrics, not only in the log.
use std::path::{Path, PathBuf};

use tidemark_engine::config::EngineConfig;
use tidemark_protocol::client::ClientRecord;

use crate::admin_requests::delete_records;
use crate::scene::{DAY, Desired, HOUR, Scene, T};

fn base() -> Desired {
    Desired::new().set("retention.ms", 30 * DAY)
}

fn logs(config: &EngineConfig) -> PathBuf {
    config.data.join("logs")
}

fn log_file(logs: &Path, base_offset: i64) -> PathBuf {
    logs.join(format!("t-0/{base_offset:020}.log"))
}

async fn health(scene: &Scene) -> (String, String) {
    let health = scene.observe("t").await.health;
    (health.reason.to_string(), health.message)
}

async fn warnings(scene: &Scene) -> String {
    scene.observe("t").await.partitions.remove(0).warnings.join("; ")
}

/// Has the next start read every log again.
fn forget_clean_stop(logs: &Path) {
    std::fs::remove_file(logs.join(".kafka_cleanshutdown")).unwrap();
    std::fs::remove_file(logs.join("recovery-point-offset-checkpoint")).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_torn_closed_segment_is_no_healthy_storage_until_it_is_gone() {
    let mut scene = Scene::read_to("g", 100, &base()).await;
    scene
        .restart(|config| {
            let logs = logs(config);
            forget_clean_stop(&logs);
            let torn = std::fs::File::options()
                .write(true)
                .open(log_file(&logs, 30))
                .unwrap();
            torn.set_len(1_000).unwrap();
        })
        .await;
    let (reason, message) = health(&scene).await;
    assert_eq!(reason, "Corrupt");
    assert!(message.contains("partition 0: offsets 30-39"), "{message}");
    assert_eq!(delete_records(&mut scene, "t", 50).await, (0, 50));
    scene.pass().await;
    assert_eq!(health(&scene).await.0, "Healthy");
}

/// The two cures of the page of `Corrupt`.
#[tokio::test(flavor = "multi_thread")]
async fn damage_ends_with_a_restored_file_or_a_log_start_past_it() {
    let mut scene = Scene::new().await;
    scene.apply("t", &base()).await;
    for _ in 0..3 {
        let records = [ClientRecord::new(T, vec![b'v'; 100])];
        scene.kafka.produce("t", 0, &records).await.unwrap();
    }
    scene.segment("t", 0, 10, T).await;
    scene.segment("t", 0, 10, T).await;
    let file = log_file(&logs(&scene.config), 0);
    let copy = std::fs::read(&file).unwrap();
    let damage = async |scene: &mut Scene| {
        std::fs::write(&file, [&[0xff; 100], &copy[100..]].concat()).unwrap();
        scene.kafka.fetch("t", 0, 0, 0).await.unwrap_err();
        assert_eq!(health(scene).await.0, "Corrupt");
    };
    damage(&mut scene).await;
    scene
        .restart(|config| {
            std::fs::write(&file, &copy).unwrap();
            std::fs::remove_file(logs(config).join("t-0/damaged-ranges")).unwrap();
        })
        .await;
    assert_eq!(scene.kafka.fetch("t", 0, 0, 0).await.unwrap()[0].offset, 0);
    assert_eq!(health(&scene).await.0, "Healthy");

    damage(&mut scene).await;
    scene.kafka.fetch("t", 0, 23, 0).await.unwrap();
    assert_eq!(delete_records(&mut scene, "t", 2).await, (0, 2));
    assert_eq!(health(&scene).await.0, "Healthy", "although its segment stays");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_active_segment_that_vanished_after_a_clean_stop_is_reported() {
    let mut scene = Scene::read_to("g", 25, &base()).await;
    scene
        .restart(|config| std::fs::remove_file(log_file(&logs(config), 90)).unwrap())
        .await;
    let (reason, message) = health(&scene).await;
    assert_eq!(reason, "Corrupt");
    assert!(message.contains("offsets 90-99 were lost"), "{message}");
    assert_eq!(scene.observe("t").await.partitions[0].log_end, 90);
    scene.restart(|_| {}).await;
    assert_eq!(health(&scene).await.0, "Healthy");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recorded_log_start_beyond_the_end_of_the_files_is_reported() {
    let mut scene = Scene::read_to("g", 100, &base()).await;
    assert_eq!(delete_records(&mut scene, "t", 100).await, (0, 100));
    scene
        .restart(|config| {
            for base_offset in [80, 90] {
                std::fs::remove_file(log_file(&logs(config), base_offset)).unwrap();
            }
        })
        .await;
    let reported = warnings(&scene).await;
    assert!(
        reported.contains("log start 100 was beyond the log end (80)"),
        "{reported}"
    );
    assert_eq!(
        health(&scene).await.0,
        "Healthy",
        "nothing is lost that was not deleted"
    );
    assert_eq!(scene.log_start("t", 0).await, 100);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_size_limit_below_the_active_segment_says_why_it_does_not_bite() {
    let mut scene = Scene::new().await;
    let small = base().set("retention.bytes", 1_000);
    scene.apply("t", &small).await;
    scene.segment("t", 0, 10, T).await;
    scene.pass().await;
    let blocked = scene
        .observe("t")
        .await
        .partitions
        .remove(0)
        .retention_blocked
        .unwrap();
    assert!(
        blocked.contains("retention.bytes is 1000 and the active segment alone"),
        "{blocked}"
    );
    let metrics = scene.metrics().await;
    let series = "tidemark_retention_blocked{reason=\"active_segment\",topic=\"t\",partition=\"0\"} 1";
    assert!(metrics.contains(series), "{metrics}");
}

#[tokio::test(flavor = "multi_thread")]
async fn segments_that_expire_by_file_time_are_reported() {
    let mut scene = Scene::new().await;
    scene.apply("t", &base()).await;
    scene.segment("t", 0, 10, T).await;
    assert_eq!(warnings(&scene).await, "");
    scene.segment("t", 0, 10, -1).await;
    let reported = warnings(&scene).await;
    assert!(reported.contains("when the file was last written"), "{reported}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_timestamp_of_the_future_is_reported_with_the_bytes_that_it_holds_back() {
    let mut scene = Scene::new().await;
    let base = base().set("message.timestamp.after.max.ms", i64::MAX);
    scene.apply("t", &base.set("retention.ms", DAY)).await;
    scene.segment("t", 0, 10, T + 400 * DAY).await;
    for _ in 0..3 {
        scene.segment("t", 0, 10, T - 2 * DAY).await;
    }
    scene.segment("t", 0, 10, T - HOUR).await;
    scene.pass().await;
    let partition = scene.observe("t").await.partitions.remove(0);
    let segments: tidemark_core::contract::SegmentList = scene
        .control
        .get("/v1/topics/t/partitions/0/segments")
        .await
        .unwrap();
    let expired: i64 = segments.segments[1..4]
        .iter()
        .map(|segment| segment.size_bytes)
        .sum();
    assert_eq!(partition.held_back_bytes, expired);
    let blocked = partition.retention_blocked.unwrap();
    assert!(
        blocked.contains(&format!("{expired} bytes past the retention limit")),
        "{blocked}"
    );
    let series = format!("tidemark_retention_blocked_bytes{{topic=\"t\",partition=\"0\"}} {expired}");
    let metrics = scene.metrics().await;
    assert!(metrics.contains(&series), "{metrics}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_producer_whose_clock_is_a_little_ahead_is_not_reported() {
    let mut scene = Scene::new().await;
    scene.apply("t", &base().set("retention.ms", DAY)).await;
    scene.segment("t", 0, 10, T + 500).await;
    assert_eq!(scene.pass().await.partitions, []);
    assert_eq!(scene.observe("t").await.partitions[0].retention_blocked, None);
    assert!(!scene.metrics().await.contains("reason=\"future_timestamp\""));
}

/// A power loss has damaged the file with the topic id.
#[tokio::test(flavor = "multi_thread")]
async fn an_empty_partition_metadata_is_written_anew() {
    for content in [&b""[..], &[0; 43]] {
        let mut scene = Scene::read_to("g", 25, &base()).await;
        let id = scene.observe("t").await.id;
        let path = logs(&scene.config).join("t-0/partition.metadata");
        let damaged = path.clone();
        scene
            .restart(move |_| std::fs::write(damaged, content).unwrap())
            .await;
        let observed = scene.observe("t").await;
        assert_eq!((&observed.id, observed.partitions[0].log_end), (&id, 100));
        assert_eq!(observed.health.reason, "Healthy");
        assert!(std::fs::read_to_string(&path).unwrap().contains(&id));
    }
}
