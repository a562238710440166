mod doubts;

use std::fs;
use std::path::Path;
use std::time::Duration;

use tidemark_core::telemetry::clock::SystemClock;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::task::JoinHandle;

use super::*;
use crate::backend::fake_storage::FakeStorage;

/// A directory with its source running over a storage in memory.
struct Scene {
    folder: tempfile::TempDir,
    storage: Arc<FakeStorage>,
    reports: UnboundedReceiver<SourceReport>,
    stop: CancellationToken,
    running: JoinHandle<()>,
}

const ORDERS: &str = "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {name: orders}\nspec: {config: {retention.ms: 7d}}\n";

impl Scene {
    fn start(files: &[(&str, &str)]) -> Self {
        Self::resume(Self::folder_with(files), Arc::new(FakeStorage::default()))
    }

    fn folder_with(files: &[(&str, &str)]) -> tempfile::TempDir {
        let folder = tempfile::tempdir().expect("a directory");
        fs::create_dir(folder.path().join("topics")).expect("topics");
        for (name, text) in files {
            fs::write(folder.path().join("topics").join(name), text).expect("writes");
        }
        folder
    }

    fn resume(folder: tempfile::TempDir, storage: Arc<FakeStorage>) -> Self {
        let manifests = folder.path().join("topics");
        Self::watch(folder, manifests, storage)
    }

    fn watch(folder: tempfile::TempDir, manifests: std::path::PathBuf, storage: Arc<FakeStorage>) -> Self {
        let mut settings = DirectorySettings::new(manifests, folder.path().join("status"));
        settings.removal_after = Duration::from_millis(150);
        Self::run(folder, settings, storage)
    }

    fn run(folder: tempfile::TempDir, mut settings: DirectorySettings, storage: Arc<FakeStorage>) -> Self {
        settings.quiet = Duration::from_millis(20);
        let (sender, reports) = mpsc::unbounded_channel();
        let report: Reporter = Arc::new(move |report| {
            let _gone = sender.send(report);
        });
        let source = DirectorySource::new(
            settings,
            Arc::clone(&storage),
            Arc::new(SystemClock::new()),
            report,
        );
        let stop = CancellationToken::new();
        let running = tokio::spawn(source.run(stop.clone()));
        Self {
            folder,
            storage,
            reports,
            stop,
            running,
        }
    }

    fn topics(&self) -> std::path::PathBuf {
        self.folder.path().join("topics")
    }

    /// In one step: however long a scan of the directory takes, the file is the old one or the new one.
    fn write(&self, name: &str, text: &str) {
        let unfinished = self.topics().join(format!(".{name}"));
        fs::write(&unfinished, text).expect("writes");
        fs::rename(unfinished, self.topics().join(name)).expect("renames");
    }

    /// Lasts longer than the grace of an absence, and until the directory has been read after that: a Topic
    /// is edited and followed.
    async fn outlast_the_grace(&mut self) {
        let began = std::time::Instant::now();
        for days in (8..).take_while(|_| began.elapsed() < Duration::from_millis(400)) {
            let days = format!("{days}d");
            self.write(
                "watched.yaml",
                &ORDERS.replace("orders", "watched").replace("7d", &days),
            );
            self.wait(|report| {
                matches!(report, SourceReport::Status { status, .. } if status.retention.as_ref() == Some(&days))
                    .then_some(())
            })
            .await;
        }
    }

    /// The first mistake that is reported of a file.
    async fn error(&mut self, name: &str) -> String {
        self.wait(|report| match report {
            SourceReport::InvalidManifest { file, error } if file == name => Some(error.to_string()),
            _ => None,
        })
        .await
    }

    async fn wait<T>(&mut self, mut wanted: impl FnMut(&SourceReport) -> Option<T>) -> T {
        tokio::time::timeout(Duration::from_secs(240), async {
            loop {
                let report = self.reports.recv().await.expect("the source runs");
                if let Some(found) = wanted(&report) {
                    return found;
                }
            }
        })
        .await
        .expect("in time")
    }

    async fn all_applied(&mut self, names: &[&str]) {
        let mut left: BTreeSet<&str> = names.iter().copied().collect();
        self.wait(|report| {
            if let SourceReport::Status { topic, status } = report
                && status
                    .condition("Ready")
                    .is_some_and(|ready| ready.reason == "Applied")
            {
                left.remove(topic.as_str());
            }
            left.is_empty().then_some(())
        })
        .await;
    }

    async fn ready(&mut self, name: &str, reason: &str) {
        self.wait(|report| match report {
            SourceReport::Status { topic, status } if topic == name => status
                .condition("Ready")
                .filter(|ready| ready.reason == reason)
                .map(|_| ()),
            _ => None,
        })
        .await;
    }

    fn record(&self, name: &str) -> Topic {
        let text =
            fs::read_to_string(self.folder.path().join("status/default").join(name)).expect("a record");
        serde_saphyr::from_str(&text).expect("a Topic")
    }

    async fn stop(self) -> (tempfile::TempDir, Arc<FakeStorage>) {
        self.stop.cancel();
        self.running.await.expect("stops");
        (self.folder, self.storage)
    }
}

fn names(storage: &FakeStorage) -> Vec<String> {
    storage.topics.lock().keys().cloned().collect()
}

#[tokio::test]
async fn manifests_become_topics_and_edits_are_followed() {
    let mut scene = Scene::start(&[("a.yaml", ORDERS)]);
    scene.ready("default/orders", "Applied").await;
    let record = scene.record("orders.yaml");
    assert_eq!(record.metadata.generation, Some(1));
    assert_eq!(
        record
            .status
            .as_ref()
            .and_then(|status| status.observed_generation),
        Some(1)
    );
    // As an editor does it: a finished file renamed over the old one.
    fs::write(scene.topics().join(".a.yaml.swp"), ORDERS.replace("7d", "9d")).expect("writes");
    fs::rename(scene.topics().join(".a.yaml.swp"), scene.topics().join("a.yaml")).expect("renames");
    scene
        .wait(|report| match report {
            SourceReport::Status { status, .. } => (status.retention.as_deref() == Some("9d")).then_some(()),
            _ => None,
        })
        .await;
    assert_eq!(scene.record("orders.yaml").metadata.generation, Some(2));
    scene.stop().await;
}

#[tokio::test]
async fn a_stray_separator_resets_no_setting() {
    let whole = ORDERS.replace(
        " {config: {retention.ms: 7d}}",
        "\n  partitions: 1\n  config: {retention.ms: 90d}",
    );
    let mut scene = Scene::start(&[("a.yaml", &whole)]);
    scene.ready("default/orders", "Applied").await;
    scene.write("a.yaml", &whole.replace("  config", "---\n  config"));
    let error = scene.error("a.yaml").await;
    assert!(
        error.starts_with("line 7: ") && error.contains("a `---` too many"),
        "{error}"
    );
    scene.outlast_the_grace().await;
    assert_eq!(scene.record("orders.yaml").metadata.generation, Some(1));
    scene.stop().await;
}

#[tokio::test]
async fn a_validation_error_is_reported_with_its_place_and_the_rest_goes_on() {
    let bad = format!(
        "{}---\n{ORDERS}",
        ORDERS.replace("orders", "clicks").replace("7d", "7x")
    );
    let mut scene = Scene::start(&[("a.yaml", &bad)]);
    let (file, error) = scene
        .wait(|report| match report {
            SourceReport::InvalidManifest { file, error } => Some((file.clone(), error.to_string())),
            _ => None,
        })
        .await;
    assert_eq!(
        (
            file.as_str(),
            error.starts_with("line 4: spec.config.retention.ms: \"7x\"")
        ),
        ("a.yaml", true),
        "{error}"
    );
    scene.ready("default/orders", "Applied").await;
    scene.write("a.yaml", &bad.replace("7x", "1h"));
    scene.ready("default/clicks", "Applied").await;
    scene.stop().await;
}

#[tokio::test]
async fn half_a_file_removes_nothing_and_a_fault_keeps_the_old_values() {
    removes_nothing(|path| fs::write(path, "apiVersion: tidemark.dev/v1alpha1\nkind: [").expect("writes"))
        .await;
}

#[tokio::test]
async fn an_empty_file_or_a_link_to_nowhere_removes_nothing() {
    removes_nothing(|path| fs::write(path, "").expect("writes")).await;
    removes_nothing(|path| fs::write(path, "\n  \n").expect("writes")).await;
    removes_nothing(|path| {
        fs::remove_file(path).expect("removes");
        std::os::unix::fs::symlink("nowhere.yaml", path).expect("links");
    })
    .await;
}

#[tokio::test]
async fn what_could_still_be_meant_to_declare_a_topic_keeps_it() {
    let edits: [fn(String) -> String; 6] = [
        |text| format!("{}{text}", ORDERS.replace("orders", "first")),
        |text| text.replace("tidemark.dev", "tidemark.io"),
        |text| text.replace("tidemark.dev", "example.org"),
        |text| {
            text.replace(
                "tidemark.dev/v1alpha1\nkind: ",
                "kafka.strimzi.io/v1\nkind: Kafka",
            )
        },
        |text| format!("kind: ConfigMap\ndata:\n  {}", text.replace('\n', "\n  ")),
        |text| text.replace("{name: orders}", "{nmae: orders}"),
    ];
    for edit in edits {
        removes_nothing(|path| {
            fs::write(path, edit(fs::read_to_string(path).expect("reads"))).expect("writes")
        })
        .await;
    }
    for name in ["a.yaml.bak", "a.YAML", "a", ".a.yml"] {
        removes_nothing(|path| fs::rename(path, path.with_file_name(name)).expect("renames")).await;
    }
}

/// Spoils the manifest of a Topic whose deletion would take its data, and puts it right again.
async fn removes_nothing(spoil: impl FnOnce(&Path)) {
    let delete = ORDERS.replace("spec: {", "spec: {deletionPolicy: Delete, ");
    let mut scene = Scene::start(&[
        ("a.yaml", &delete),
        ("b.yaml", &delete.replace("orders", "clicks")),
    ]);
    scene.ready("default/orders", "Applied").await;
    let spoilt = scene.topics().join("a.yaml");
    spoil(&spoilt);
    scene
        .wait(|report| matches!(report, SourceReport::InvalidManifest { .. }).then_some(()))
        .await;
    scene.outlast_the_grace().await;
    assert_eq!(names(&scene.storage), ["clicks", "orders", "watched"]);
    _ = fs::remove_file(spoilt);
    scene.write("a.yaml", &delete);
    scene
        .wait(|report| matches!(report, SourceReport::ErrorsFixed { .. }).then_some(()))
        .await;
    scene.stop().await;
}

#[tokio::test]
async fn removal_follows_the_deletion_policy() {
    let delete = ORDERS
        .replace("orders", "clicks")
        .replace("spec: {", "spec: {deletionPolicy: Delete, ");
    let rest = ORDERS.replace("orders", "rest");
    let mut scene = Scene::start(&[("a.yaml", ORDERS), ("b.yaml", &delete), ("rest.yaml", &rest)]);
    scene
        .all_applied(&["default/clicks", "default/orders", "default/rest"])
        .await;
    fs::remove_file(scene.topics().join("a.yaml")).expect("removes");
    let reported = scene.error("a.yaml").await;
    assert!(
        reported.starts_with("no longer declares default/orders, which is treated as deleted at 2"),
        "{reported}"
    );
    scene
        .wait(|report| {
            matches!(report, SourceReport::Gone { topic } if topic == "default/orders").then_some(())
        })
        .await;
    assert!(
        scene.storage.topics.lock()["orders"].owner.is_none(),
        "kept, without an owner"
    );
    fs::remove_file(scene.topics().join("b.yaml")).expect("removes");
    scene
        .wait(|report| {
            matches!(report, SourceReport::Gone { topic } if topic == "default/clicks").then_some(())
        })
        .await;
    assert_eq!(names(&scene.storage), ["orders", "rest"]);
    scene.stop().await;
}

/// A checkout of nothing, a volume that is not mounted, a branch without Topics.
#[tokio::test]
async fn an_emptied_directory_deletes_nothing() {
    deletes_nothing("a.yaml", "no other Topic stayed declared", |topics| {
        for name in ["a.yaml", "b.yaml"] {
            fs::remove_file(topics.join(name)).expect("removes");
        }
    })
    .await;
}

#[tokio::test]
async fn another_directory_under_the_same_path_deletes_nothing() {
    deletes_nothing("a.yaml", "the directory was replaced", |topics| {
        let other = topics.with_file_name("other");
        fs::create_dir(&other).expect("creates");
        fs::copy(topics.join("b.yaml"), other.join("b.yaml")).expect("copies");
        fs::rename(topics, topics.with_file_name("old")).expect("renames");
        fs::rename(other, topics).expect("renames");
    })
    .await;
}

/// Two Topics whose deletion would take their data.
async fn deletes_nothing(file: &str, why: &str, change: impl FnOnce(&Path)) {
    let delete = ORDERS.replace("spec: {", "spec: {deletionPolicy: Delete, ");
    let mut scene = Scene::start(&[
        ("a.yaml", &delete),
        ("b.yaml", &delete.replace("orders", "clicks")),
    ]);
    scene.all_applied(&["default/clicks", "default/orders"]).await;
    change(&scene.topics());
    let reported = scene.error(file).await;
    assert!(reported.contains(why), "{reported}");
    scene.outlast_the_grace().await;
    assert_eq!(names(&scene.storage), ["clicks", "orders", "watched"]);
    scene.stop().await;
}

/// The manifest becomes a List, as `kubectl get -o yaml` prints it, and moves into a folder.
#[tokio::test]
async fn a_topic_stays_when_its_manifest_changes_its_form_and_place() {
    let delete = ORDERS.replace("spec: {", "spec: {deletionPolicy: Delete, ");
    let mut scene = Scene::start(&[("a.yaml", &delete)]);
    scene.ready("default/orders", "Applied").await;
    let item = delete.trim_end().replace('\n', "\n  ");
    scene.write(
        "a.yaml",
        &format!("apiVersion: v1\nkind: List\nitems:\n- {item}\n"),
    );
    scene.outlast_the_grace().await;
    fs::create_dir(scene.topics().join("team")).expect("creates");
    fs::rename(scene.topics().join("a.yaml"), scene.topics().join("team/b.yaml")).expect("renames");
    scene.outlast_the_grace().await;
    assert_eq!(names(&scene.storage), ["orders", "watched"]);
    let record = scene.record("orders.yaml");
    assert_eq!(record.annotations()[MANIFEST_ANNOTATION], "team/b.yaml");
    assert_eq!(record.metadata.generation, Some(1));
    scene.stop().await;
}

/// A copy that sorts before the original, with another limit: it counts when the original has been gone for
/// the grace, not before, and not because the process was restarted.
#[tokio::test]
async fn a_copy_does_not_take_the_topic_over() {
    let copy = ORDERS.replace("7d", "1ms");
    let mut scene = Scene::start(&[("b.yaml", ORDERS)]);
    scene.ready("default/orders", "Applied").await;
    scene.write("a.yaml", &copy);
    let reported = scene.error("a.yaml").await;
    assert_eq!(
        reported,
        "line 1: metadata.name: orders: is declared in b.yaml already, which takes precedence"
    );
    let (folder, storage) = scene.stop().await;
    let mut scene = Scene::resume(folder, storage);
    assert_eq!(scene.error("a.yaml").await, reported);
    scene.outlast_the_grace().await;
    let limit = |scene: &Scene| {
        scene.storage.topics.lock()["orders"].in_force.config["retention.ms"]
            .value
            .clone()
    };
    assert_eq!(limit(&scene), "604800000");
    fs::remove_file(scene.topics().join("b.yaml")).expect("removes");
    let reported = scene.error("a.yaml").await;
    assert!(
        reported.contains("was declared in b.yaml, which no longer declares it; a.yaml takes over at"),
        "{reported}"
    );
    scene
        .wait(|report| {
            matches!(report, SourceReport::Status { status, .. } if status.retention.as_deref() == Some("1ms"))
                .then_some(())
        })
        .await;
    assert_eq!(limit(&scene), "1");
    scene.stop().await;
}

/// Without the status file nothing says whose the topic is; a topic that does not exist has nothing to lose.
#[tokio::test]
async fn files_that_disagree_create_a_topic_but_change_none() {
    let limit = |storage: &FakeStorage| {
        storage.topics.lock()["orders"].in_force.config["retention.ms"]
            .value
            .clone()
    };
    let mut scene = Scene::start(&[("b.yaml", ORDERS), ("c.yaml", &ORDERS.replace("7d", "9d"))]);
    scene.ready("default/orders", "Applied").await;
    let (folder, storage) = scene.stop().await;
    assert_eq!(limit(&storage), "604800000");

    fs::remove_dir_all(folder.path().join("status")).expect("removes");
    fs::write(folder.path().join("topics/a.yaml"), ORDERS.replace("7d", "1ms")).expect("writes");
    let mut scene = Scene::resume(folder, storage);
    let reported = scene.error("a.yaml").await;
    assert!(
        reported.contains("is declared differently in a.yaml and b.yaml"),
        "{reported}"
    );
    scene.outlast_the_grace().await;
    assert_eq!(limit(&scene.storage), "604800000");

    for file in ["a.yaml", "b.yaml"] {
        fs::remove_file(scene.topics().join(file)).expect("removes");
    }
    scene.ready("default/orders", "Applied").await;
    assert_eq!(limit(&scene.storage), "777600000");
    scene.stop().await;
}

/// `--topics FILE`: an editor puts another file in its place, in which one of two Topics is missing.
#[tokio::test]
async fn a_topic_can_be_removed_from_a_single_file() {
    let folder = tempfile::tempdir().expect("a directory");
    fs::create_dir(folder.path().join("topics")).expect("creates");
    let file = folder.path().join("topics/all.yaml");
    fs::write(
        &file,
        format!("{ORDERS}---\n{}", ORDERS.replace("orders", "clicks")),
    )
    .expect("writes");
    let mut scene = Scene::watch(folder, file, Arc::new(FakeStorage::default()));
    scene.all_applied(&["default/clicks", "default/orders"]).await;
    scene.write("all.yaml", ORDERS);
    scene
        .wait(|report| {
            matches!(report, SourceReport::Gone { topic } if topic == "default/clicks").then_some(())
        })
        .await;
    scene.stop().await;
}

/// A manifest that is never completely written hangs neither the others nor the stop.
#[tokio::test]
async fn a_pipe_among_the_manifests_is_named_and_the_rest_goes_on() {
    let mut scene = Scene::start(&[("b.yaml", ORDERS)]);
    scene.ready("default/orders", "Applied").await;
    let mode = rustix::fs::Mode::from(0o600);
    let pipe = scene.topics().join("a.yaml");
    rustix::fs::mknodat(rustix::fs::CWD, pipe, rustix::fs::FileType::Fifo, mode, 0).expect("a pipe");
    assert!(scene.error("a.yaml").await.contains("it is a pipe"));
    scene.outlast_the_grace().await;
    scene.stop().await;
}

#[tokio::test]
async fn what_is_missing_at_start_or_behind_another_directory_is_not_deleted() {
    let delete = ORDERS.replace("spec: {", "spec: {deletionPolicy: Delete, ");
    let mut scene = Scene::start(&[("a.yaml", &delete)]);
    scene.ready("default/orders", "Applied").await;
    let (folder, storage) = scene.stop().await;
    fs::remove_file(folder.path().join("topics/a.yaml")).expect("removes");
    let mut scene = Scene::resume(folder, storage);
    scene.write("b.yaml", &ORDERS.replace("orders", "clicks"));
    scene.ready("default/clicks", "Applied").await;
    assert_eq!(names(&scene.storage), ["clicks", "orders"]);
    assert_eq!(scene.record("orders.yaml").metadata.deletion_timestamp, None);
    scene.stop().await;
}

#[tokio::test]
async fn a_deletion_that_has_begun_is_ended_by_the_next_run() {
    let delete = ORDERS.replace("spec: {", "spec: {deletionPolicy: Delete, ");
    let mut scene = Scene::start(&[("a.yaml", &delete), ("b.yaml", &ORDERS.replace("orders", "rest"))]);
    scene.all_applied(&["default/orders", "default/rest"]).await;
    scene.storage.behaviour.lock().reader_at = Some(1);
    fs::remove_file(scene.topics().join("a.yaml")).expect("removes");
    scene.ready("default/orders", "SlowReader").await;
    let (folder, storage) = scene.stop().await;
    storage.behaviour.lock().reader_at = None;
    let mut scene = Scene::resume(folder, storage);
    scene
        .wait(|report| matches!(report, SourceReport::Gone { .. }).then_some(()))
        .await;
    assert_eq!(names(&scene.storage), ["rest"]);
    scene.stop().await;
}

#[tokio::test]
async fn the_engine_may_come_later() {
    let mut scene = Scene::start(&[]);
    scene.storage.behaviour.lock().away = true;
    scene.write("a.yaml", ORDERS);
    scene.ready("default/orders", "EngineUnreachable").await;
    scene.storage.behaviour.lock().away = false;
    scene.ready("default/orders", "Applied").await;
    scene.stop().await;
}
