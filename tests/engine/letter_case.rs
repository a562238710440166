//! A topic never takes over or removes a directory of another one, even where the disk ignores letter case.
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::{CreateTopicsRequest, DeleteTopicsRequest, TopicName};
use tidemark_core::contract::ProblemCode;
use tidemark_core::storage::Storage as _;
use tidemark_engine::Platform;
use tidemark_engine::topics::record::{Layers, TopicRecord};
use tidemark_engine::upkeep::health::{AskFileSystem, file_system};
use tidemark_log::fs::checkpoints::write_topic_id;
use tidemark_log::fs::files::{DirectoryEntry, DiskFiles, FileHandle, FileInfo, Files, OpenMode};
use tidemark_log::store::{Batch, Store, Table};
use uuid::Uuid;

use crate::scene::{Desired, Scene, T};

const INVALID_TOPIC_EXCEPTION: i16 = 17;
/// The id of `Orders` in [`with_stored_twin`].
const TWIN_ID: Uuid = Uuid::from_u128(7);

/// A disk that keeps the letter case of a name and ignores it in a search, as APFS and exFAT do.
#[derive(Debug)]
struct CaseFoldingFiles(Arc<dyn Files>);

fn as_on_disk(path: &Path) -> PathBuf {
    let Some((parent, name)) = path.parent().zip(path.file_name()).filter(|_| !path.exists()) else {
        return path.to_owned();
    };
    let parent = as_on_disk(parent);
    let mut entries = std::fs::read_dir(&parent).into_iter().flatten().flatten();
    let found = entries.find(|entry| entry.file_name().eq_ignore_ascii_case(name));
    found.map_or_else(|| parent.join(name), |entry| entry.path())
}

impl Files for CaseFoldingFiles {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn FileHandle>> {
        self.0.open(&as_on_disk(path), mode)
    }

    fn metadata(&self, path: &Path) -> io::Result<FileInfo> {
        self.0.metadata(&as_on_disk(path))
    }

    fn list(&self, directory: &Path) -> io::Result<Vec<DirectoryEntry>> {
        self.0.list(&as_on_disk(directory))
    }

    fn create_dir(&self, path: &Path) -> io::Result<()> {
        self.0.create_dir(&as_on_disk(path))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.0.rename(&as_on_disk(from), &as_on_disk(to))
    }

    fn unlink(&self, path: &Path) -> io::Result<()> {
        self.0.unlink(&as_on_disk(path))
    }

    fn remove_dir(&self, path: &Path) -> io::Result<()> {
        self.0.remove_dir(&as_on_disk(path))
    }

    fn sync_dir(&self, directory: &Path) -> io::Result<()> {
        self.0.sync_dir(&as_on_disk(directory))
    }
}

fn folding() -> Option<Platform> {
    Some(Platform {
        files: Arc::new(CaseFoldingFiles(DiskFiles::shared())),
        ask: AskFileSystem(Arc::new(file_system)),
    })
}

/// Creates `orders`, without an owner, with ten records on each of two partitions.
async fn with_orders(mut scene: Scene) -> Scene {
    let desired = Desired::new()
        .partitions(2)
        .change(|desired| desired.owner = None);
    scene.apply("orders", &desired).await;
    for partition in 0..2 {
        scene.segment("orders", partition, 10, T).await;
    }
    scene
}

async fn orders_is_whole(scene: &mut Scene, platform: Option<Platform>) {
    scene.restart_on(platform, |_| {}).await;
    for partition in 0..2 {
        let records = scene.kafka.fetch("orders", partition, 0, 0).await;
        assert_eq!(records.unwrap().len(), 10);
    }
}

async fn delete_twin(scene: &mut Scene) {
    let request = DeleteTopicsRequest::default().with_topic_names(vec![TopicName("Orders".into())]);
    let response = scene.kafka.call(5, &request).await.unwrap();
    assert_eq!(response.responses[0].error_code, 0, "{response:?}");
}

async fn the_twin_is_refused(scene: &mut Scene) {
    let words = "topic Orders collides with existing topic orders: they differ only in letter case";
    let plan = scene.control.plan("Orders", &Desired::new().0).await.unwrap();
    assert_eq!(plan.reason, "NameCollision");
    assert!(plan.message.contains(words), "{}", plan.message);
    let error = scene
        .try_apply("Orders", &Desired::new().partitions(3))
        .await
        .unwrap_err();
    assert_eq!(error.code(), Some(ProblemCode::NameCollision));
    for validate_only in [true, false] {
        let topic = CreatableTopic::default()
            .with_name(TopicName("Orders".into()))
            .with_num_partitions(1)
            .with_replication_factor(1);
        let request = CreateTopicsRequest::default()
            .with_topics(vec![topic])
            .with_validate_only(validate_only);
        let response = scene.kafka.call(5, &request).await.unwrap().topics.remove(0);
        assert_eq!(response.error_code, INVALID_TOPIC_EXCEPTION);
        assert!(response.error_message.unwrap().contains(words));
    }
    assert!(scene.engine.observe("Orders").is_err());
    assert!(!scene.config.data.join("logs/Orders-2").exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_name_that_shares_directories_is_refused() {
    let mut scene = with_orders(Scene::on(folding(), |_| {}).await).await;
    the_twin_is_refused(&mut scene).await;
    orders_is_whole(&mut scene, folding()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn both_names_work_on_a_disk_that_tells_them_apart() {
    let mut scene = with_orders(Scene::new().await).await;
    for name in ["Orders", "ORDERS", "oRDERS"] {
        for partitions in 1..=3 {
            scene.apply(name, &Desired::new().partitions(partitions)).await;
        }
    }
    delete_twin(&mut scene).await;
    assert!(!scene.config.data.join("logs/Orders-0").exists());
    orders_is_whole(&mut scene, None).await;
}

/// `orders`, and the record of an `Orders` with one partition that release 0.5.0 has begun to create or, with
/// `is_complete`, has created. That release wrote the id of `Orders` into the directory of `orders`.
async fn with_stored_twin(is_complete: bool) -> Scene {
    let mut scene = with_orders(Scene::on(folding(), |_| {}).await).await;
    let mut record = TopicRecord::new("Orders", TWIN_ID, 1, Layers::default(), T);
    record.directories = i32::from(is_complete);
    scene.engine.shutdown().await;
    let store = Store::open(&scene.config.data.join("state.redb")).unwrap();
    let mut batch = Batch::new();
    batch.put_json(Table::Topics, "Orders", &record);
    store.write(batch).await.unwrap();
    store.close();
    if is_complete {
        write_topic_id(DiskFiles::shared().as_ref(), &id_file(&scene), TWIN_ID).unwrap();
    }
    scene.restart_on(folding(), |_| {}).await;
    scene
}

fn id_file(scene: &Scene) -> PathBuf {
    scene.config.data.join("logs/orders-0/partition.metadata")
}

#[tokio::test(flavor = "multi_thread")]
async fn neither_a_start_nor_growth_completes_a_stored_twin() {
    let mut scene = with_stored_twin(false).await;
    let health = scene.observe("Orders").await.health;
    assert!(health.message.contains("letter case"), "{health:?}");
    let error = scene
        .try_apply("Orders", &Desired::new().partitions(2))
        .await
        .unwrap_err();
    assert_eq!(error.code(), Some(ProblemCode::NameCollision));
    orders_is_whole(&mut scene, folding()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_deletion_of_a_stored_twin_leaves_the_records_of_the_other() {
    let mut scene = with_stored_twin(true).await;
    delete_twin(&mut scene).await;
    scene.restart_on(folding(), |_| {}).await;
    std::fs::remove_file(id_file(&scene)).unwrap();
    orders_is_whole(&mut scene, folding()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_directory_with_records_is_neither_taken_over_nor_removed_by_the_undo() {
    let mut scene = with_orders(Scene::new().await).await;
    scene.apply("grown", &Desired::new()).await;
    let logs = scene.config.data.join("logs");
    for topic in ["new", "grown"] {
        let moved = logs.join(format!("{topic}-1"));
        std::fs::rename(logs.join("orders-1"), &moved).unwrap();
        let error = scene
            .try_apply(topic, &Desired::new().partitions(3))
            .await
            .unwrap_err();
        assert!(error.to_string().contains("records of another topic"), "{error}");
        assert!(!logs.join(format!("{topic}-2")).exists());
        std::fs::rename(&moved, logs.join("orders-1")).unwrap();
    }
    orders_is_whole(&mut scene, None).await;
}

mod needs_root {
    use super::*;
    use crate::support::tidemark::tidemark;
    use crate::support::volume::Volume;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "needs root, to mount a small volume"]
    async fn a_name_that_shares_directories_is_refused_on_exfat() {
        let volume = Volume::exfat("letter-case", 128);
        let data = volume.path().join("data");
        let mut scene = with_orders(Scene::with(|config| config.data = data).await).await;
        the_twin_is_refused(&mut scene).await;
        orders_is_whole(&mut scene, None).await;
        scene.engine.shutdown().await;

        let twin = "{apiVersion: tidemark.dev/v1alpha1, kind: Topic, metadata: {name: twin}, spec: {topicName: Orders}}";
        std::fs::write(volume.path().join("twin.yaml"), twin).unwrap();
        let plan = tidemark(["plan", "-f", "twin.yaml", "--data", "data"])
            .directory(volume.path())
            .output();
        assert!(
            String::from_utf8_lossy(&plan.stdout).contains("NameCollision"),
            "{plan:?}"
        );
    }
}
