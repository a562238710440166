//! A user who can make a link in a data directory has nothing written or deleted elsewhere.
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use tidemark_core::contract::{DeleteTopic, DeletionPolicy};
use tidemark_core::storage::{Storage, StorageError};
use tidemark_engine::config::EngineConfig;

use crate::scene::{DAY, Desired, Scene, T, eventually};

fn base() -> Desired {
    Desired::new()
        .set("retention.ms", 30 * DAY)
        .set("file.delete.delay.ms", 0)
        .readers(|readers| readers.on_loss = tidemark_core::contract::OnLoss::Allow)
}

/// Every file below a directory with its content.
fn content(directory: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let mut files: Vec<(PathBuf, Vec<u8>)> = std::fs::read_dir(directory)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .map(|path| (path.clone(), std::fs::read(path).unwrap()))
        .collect();
    files.sort();
    files
}

async fn delete(scene: &Scene) {
    let request = DeleteTopic {
        owner: "uid-1".to_owned(),
        policy: Some(DeletionPolicy::Delete),
        request_id: "gone".to_owned(),
        ..DeleteTopic::default()
    };
    scene.control.delete("t", &request).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_partition_that_is_a_link_stays_offline_and_its_target_as_it_is() {
    let mut scene = Scene::read_to("g", 100, &base()).await;
    let elsewhere = tempfile::tempdir().unwrap();
    let target = elsewhere.path().join("target");
    let moved = target.clone();
    let link = scene.config.data.join("logs/t-0");
    let partition = link.clone();
    scene
        .restart(move |_: &mut EngineConfig| {
            std::fs::rename(&partition, &moved).unwrap();
            symlink(&moved, &partition).unwrap();
        })
        .await;
    let before = content(&target);
    let observed = scene.observe("t").await;
    assert_eq!(observed.health.reason, "Corrupt");
    let message = &observed.health.message;
    assert!(
        message.contains("t-0") && message.contains("links inside a data directory"),
        "{message}"
    );
    scene.pass().await;
    delete(&scene).await;
    scene.restart(|_| {}).await;
    assert_eq!(content(&target), before);
    assert!(link.is_symlink(), "a link is none of ours");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_topic_is_not_made_over_a_link() {
    let mut scene = Scene::new().await;
    let elsewhere = tempfile::tempdir().unwrap();
    std::fs::write(elsewhere.path().join("theirs"), "x").unwrap();
    let before = content(elsewhere.path());
    let link = scene.config.data.join("logs/t-0");
    symlink(elsewhere.path(), &link).unwrap();
    let refused = scene.try_apply("t", &base()).await;
    let Err(StorageError::Refused(problem)) = refused else {
        panic!("{refused:?}");
    };
    assert!(
        problem.detail.contains("is a symbolic link"),
        "{}",
        problem.detail
    );
    assert_eq!(content(elsewhere.path()), before);
    std::fs::remove_file(&link).unwrap();
    scene.apply("t", &base()).await;
}

/// The same for a link that takes a directory's place while the engine runs.
#[tokio::test(flavor = "multi_thread")]
async fn a_link_made_under_a_running_engine_is_not_followed() {
    let mut scene = Scene::read_to("g", 100, &base()).await;
    let elsewhere = tempfile::tempdir().unwrap();
    std::fs::write(elsewhere.path().join("00000000000000000000.log"), "theirs").unwrap();
    let before = content(elsewhere.path());
    let link = scene.config.data.join("logs/t-0");
    std::fs::rename(&link, scene.config.data.join("aside")).unwrap();
    symlink(elsewhere.path(), &link).unwrap();
    // A new segment would be made, and the old ones deleted, under the name of the directory.
    let record = tidemark_protocol::client::ClientRecord::new(T, vec![b'v'; 5_000]);
    for _ in 0..2 {
        let _ = scene.kafka.produce("t", 0, std::slice::from_ref(&record)).await;
    }
    scene.clock.advance_ms(60_000);
    scene.pass().await;
    delete(&scene).await;
    scene.clock.advance_ms(60_000);
    eventually("the deletion to be done", async || {
        let topics = scene.control.observe("t").await.unwrap();
        topics.map_or(Ok(()), |topic| Err(topic.health.message))
    })
    .await;
    scene.restart(|_| {}).await;
    assert_eq!(content(elsewhere.path()), before);
    // Nor are the files beside the partitions.
    let file = elsewhere.path().join("theirs");
    std::fs::write(&file, "x").unwrap();
    let path = scene.config.data.join("logs/log-start-offset-checkpoint");
    let theirs = file.clone();
    scene
        .restart(move |_| {
            let _ = std::fs::remove_file(&path);
            symlink(&theirs, &path).unwrap();
        })
        .await;
    scene.apply("u", &base()).await;
    scene.segment("u", 0, 10, T).await;
    scene.restart(|_| {}).await;
    assert_eq!(std::fs::read(&file).unwrap(), b"x");
}
