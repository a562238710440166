//! A topic is deleted for a positive reason only, and handed over when its Topic moves.
use tidemark_core::contract::WhenNone;
use tidemark_core::storage::Storage as _;

use super::*;

fn deleting() -> String {
    ORDERS.replace("spec: {", "spec: {deletionPolicy: Delete, ")
}

fn in_shop(manifest: &str) -> String {
    manifest.replace("{name: orders}", "{name: orders, namespace: shop}")
}

async fn gone(scene: &mut Scene, name: &str) {
    let is_gone = |report: &SourceReport| matches!(report, SourceReport::Gone { topic } if topic == name);
    scene.wait(|report| is_gone(report).then_some(())).await;
}

fn assert_handed_over(storage: &FakeStorage, uid: &str) {
    let owner = storage.topics.lock()["orders"].owner.clone();
    assert_eq!(owner.expect("an owner").uid, uid);
    let calls = storage.calls.lock().clone();
    assert!(calls.iter().all(|call| !call.starts_with("delete")), "{calls:?}");
}

#[tokio::test]
async fn the_advice_for_an_emptied_directory_removes_the_topic_and_keeps_its_data() {
    let mut scene = Scene::start(&[("a.yaml", ORDERS)]);
    scene.ready("default/orders", "Applied").await;
    fs::remove_file(scene.topics().join("a.yaml")).expect("removes");
    let advice = scene.error("a.yaml").await;
    assert!(
        advice.contains("restore its manifest, and remove that while another Topic stays")
            && advice.contains("that also deletes the topic"),
        "{advice}"
    );
    scene.write("a.yaml", ORDERS);
    scene.outlast_the_grace().await;
    fs::remove_file(scene.topics().join("a.yaml")).expect("removes");
    gone(&mut scene, "default/orders").await;
    assert_eq!(names(&scene.storage), ["orders", "watched"]);
    scene.stop().await;
}

#[tokio::test]
async fn the_first_manifest_that_returns_to_an_emptied_directory_deletes_no_other_topic() {
    let clicks = deleting().replace("orders", "clicks");
    let mut scene = Scene::start(&[("all.yaml", &format!("{clicks}\n---\n{}", deleting()))]);
    scene.all_applied(&["default/clicks", "default/orders"]).await;
    fs::remove_file(scene.topics().join("all.yaml")).expect("removes");
    scene.error("all.yaml").await;
    scene.write("all.yaml", &clicks);
    scene.ready("default/clicks", "Applied").await;
    scene.outlast_the_grace().await;
    assert_eq!(names(&scene.storage), ["clicks", "orders", "watched"]);
    scene.stop().await;
}

#[tokio::test]
async fn what_is_no_manifest_removes_nothing() {
    let commented = format!(
        "{}# {}",
        ORDERS.replace("orders", "clicks"),
        ORDERS.replace('\n', "\n# ")
    );
    for text in [
        "404: Not Found",
        r#"{"message": "Bad credentials"}"#,
        r#"{"kind": "Status", "apiVersion": "v1", "metadata": {}, "code": 404}"#,
        &commented,
    ] {
        removes_nothing(|path| fs::write(path, text).expect("writes")).await;
    }
}

#[tokio::test]
async fn a_removed_file_deletes_nothing_while_another_is_spoilt_or_names_the_topic() {
    for (text, why) in [
        (
            "404: Not Found",
            "c.yaml holds something other than valid manifests",
        ),
        (
            "kind: ConfigMap\nmetadata: {name: app}\ndata: {topic: orders}",
            "c.yaml:3 names it",
        ),
    ] {
        deletes_nothing("a.yaml", why, |topics| {
            fs::write(topics.join("c.yaml"), text).expect("writes");
            fs::remove_file(topics.join("a.yaml")).expect("removes");
        })
        .await;
    }
}

#[tokio::test]
async fn a_topic_that_moves_or_is_renamed_is_handed_over() {
    let renamed = deleting()
        .replace("orders", "sales")
        .replace("spec: {", "spec: {topicName: orders, ");
    for (manifest, uid) in [
        (in_shop(&deleting()), "directory/shop/orders"),
        (in_shop(&deleting()).replace("7d", "9d"), "directory/shop/orders"),
        (in_shop(ORDERS), "directory/shop/orders"),
        (renamed, "directory/default/sales"),
    ] {
        let rest = ORDERS.replace("orders", "rest");
        let mut scene = Scene::start(&[("a.yaml", &deleting()), ("b.yaml", &rest)]);
        scene.all_applied(&["default/orders", "default/rest"]).await;
        scene.write("a.yaml", &manifest);
        gone(&mut scene, "default/orders").await;
        assert_handed_over(&scene.storage, uid);
        scene.stop().await;
    }
}

/// The next run reads the directory before it goes on with a deletion.
#[tokio::test]
async fn a_move_while_the_process_is_stopped_ends_a_blocked_deletion() {
    let mut scene = Scene::start(&[
        ("a.yaml", &deleting()),
        ("b.yaml", &ORDERS.replace("orders", "rest")),
    ]);
    scene.all_applied(&["default/orders", "default/rest"]).await;
    scene.storage.behaviour.lock().reader_at = Some(1);
    fs::remove_file(scene.topics().join("a.yaml")).expect("removes");
    scene.ready("default/orders", "SlowReader").await;
    scene.write("c.yaml", "kind: [");
    scene.ready("default/orders", "DeletionUnconfirmed").await;
    let (folder, storage) = scene.stop().await;
    storage.behaviour.lock().reader_at = None;
    storage.calls.lock().clear();
    fs::write(folder.path().join("topics/c.yaml"), in_shop(&deleting())).expect("writes");
    let mut scene = Scene::resume(folder, storage);
    gone(&mut scene, "default/orders").await;
    assert_handed_over(&scene.storage, "directory/shop/orders");

    let (folder, storage) = scene.stop().await;
    fs::write(folder.path().join("topics/c.yaml"), deleting()).expect("writes");
    let mut scene = Scene::resume(folder, storage);
    gone(&mut scene, "shop/orders").await;
    assert_handed_over(&scene.storage, "directory/default/orders");
    scene.stop().await;
}

#[tokio::test]
async fn a_deletion_that_is_due_waits_while_anything_may_declare_the_topic() {
    let delayed = deleting().replace("spec: {", "spec: {deletionDelay: 1s, ");
    let clicks = ORDERS.replace("orders", "clicks");
    let mut scene = Scene::start(&[("a.yaml", &delayed), ("b.yaml", &clicks)]);
    scene.all_applied(&["default/orders", "default/clicks"]).await;
    fs::remove_file(scene.topics().join("a.yaml")).expect("removes");
    gone(&mut scene, "default/orders").await;
    scene.stop.cancel();
    (&mut scene.running).await.expect("it ends");
    let due = scene.storage.due_deletions().await.expect("a list");
    assert_eq!(due.len(), 1);

    let check = |scene: &Scene| {
        let mut reader = DirectoryReader::new(scene.topics(), "default".to_owned(), Target::Engine);
        due_deletions::check_undeclared(&reader.read().expect("a reading"), due[0].clone())
            .map_err(|why| why.to_string())
    };
    for (text, why) in [
        (in_shop(ORDERS), "Topic shop/orders declares it"),
        (ORDERS.replace("7d", "7 dayz"), "Topic default/orders declares it"),
        ("{".to_owned(), "what a.yaml declares is unknown"),
        (format!("{clicks}# orders"), "names it"),
    ] {
        scene.write("a.yaml", &text);
        let objection = check(&scene).expect_err(why);
        assert!(objection.contains(why), "{objection}");
    }
    fs::remove_file(scene.topics().join("a.yaml")).expect("removes");
    fs::remove_file(scene.topics().join("b.yaml")).expect("removes");
    assert!(check(&scene).expect_err("emptied").contains("emptied"));

    scene.write("b.yaml", &clicks);
    let mut scene = Scene::resume(scene.folder, scene.storage);
    scene.outlast_the_grace().await;
    assert!(!scene.storage.topics.lock().contains_key("orders"));
}

/// A Kafka cluster ends the clamp of such a Topic.
#[tokio::test]
async fn a_topic_whose_manifest_is_missing_after_a_restart_is_withdrawn() {
    let mut scene = Scene::start(&[("a.yaml", ORDERS)]);
    scene.all_applied(&["default/orders"]).await;
    let (folder, storage) = scene.stop().await;
    assert_eq!(storage.confirmed.lock().remove("orders"), Some(true));
    fs::remove_file(folder.path().join("topics/a.yaml")).expect("removes");
    let mut scene = Scene::resume(folder, storage);
    scene
        .wait(|report| match report {
            SourceReport::TopicEvent { event, .. } if event.reason == "Paused" => Some(()),
            _ => None,
        })
        .await;
    assert_eq!(scene.storage.confirmed.lock().get("orders"), Some(&false));
}

/// `a.yaml` would delete its topic. The grace does not end, and `whenNone` is added as on a Kafka cluster.
async fn scene_with_endless_grace() -> Scene {
    let rest = ORDERS.replace("orders", "rest");
    let folder = Scene::folder_with(&[("a.yaml", &deleting()), ("b.yaml", &rest)]);
    let mut settings = DirectorySettings::new(folder.path().join("topics"), folder.path().join("status"));
    settings.removal_after = Duration::from_secs(3600);
    settings.when_none = Some(WhenNone::Refuse);
    let mut scene = Scene::run(folder, settings, Arc::default());
    scene.all_applied(&["default/orders", "default/rest"]).await;
    scene
}

#[tokio::test]
async fn a_later_manifest_that_was_never_applied_keeps_the_topic() {
    for manifest in [
        ORDERS.to_owned(),
        deleting().replace("spec: {", "spec: {minAge: 1d, "),
        ORDERS.replace("7d", "7 dayz"),
        in_shop(ORDERS),
    ] {
        let mut scene = scene_with_endless_grace().await;
        scene.write("c.yaml", &manifest);
        fs::remove_file(scene.topics().join("a.yaml")).expect("removes");
        let waits = ["takes over at", "whose topic goes to"];
        scene
            .wait(|report| match report {
                SourceReport::InvalidManifest { error, .. } => {
                    waits.into_iter().find(|words| error.message.contains(words))
                }
                _ => None,
            })
            .await;
        fs::remove_file(scene.topics().join("c.yaml")).expect("removes");
        let reported = scene.error("a.yaml").await;
        assert!(reported.contains("nothing is deleted"), "{manifest}: {reported}");
        scene.stop().await;
    }
}

#[tokio::test]
async fn a_file_that_only_moves_takes_over_at_once_also_where_defaults_are_added() {
    let mut scene = scene_with_endless_grace().await;
    fs::rename(scene.topics().join("a.yaml"), scene.topics().join("c.yaml")).expect("renames");
    scene.outlast_the_grace().await;
    assert_eq!(
        scene.record("orders.yaml").annotations()[MANIFEST_ANNOTATION],
        "c.yaml"
    );
    scene.stop().await;
}

#[tokio::test]
async fn a_topic_that_waits_to_take_over_is_in_no_conflict() {
    let mut scene = scene_with_endless_grace().await;
    scene.write("a.yaml", &in_shop(ORDERS));
    let ready = scene
        .wait(|report| match report {
            SourceReport::Status { topic, status } if topic == "shop/orders" => {
                status.condition("Ready").cloned()
            }
            _ => None,
        })
        .await;
    assert_eq!(ready.reason, "Paused");
    assert!(
        ready.message.contains("over from Topic default/orders at"),
        "{ready:?}"
    );
    scene.stop().await;
}
