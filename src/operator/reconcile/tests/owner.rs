//! Whose a topic is, and who gets one that was kept.
use super::*;

#[tokio::test]
async fn the_owner_stays_the_owner_until_it_is_gone() {
    let mut scene = Scene::new("{config: {retention.ms: 7d}}");
    scene.settle().await;
    let id = scene.storage().topics.lock()["orders"].id.clone();
    let first = scene.topic.clone();
    scene.topic.metadata.name = Some("second".to_owned());
    scene.topic.metadata.uid = Some("u2".to_owned());
    scene.topic.spec.topic_name = Some("orders".to_owned());
    scene.topic.status = None;
    let changes = scene.changes();
    scene.settle().await;
    assert_eq!(scene.condition("Ready"), "False/Conflict");
    assert!(
        scene
            .topic
            .status
            .as_ref()
            .is_some_and(|status| status.topic_id.is_none()),
        "nothing of the other's topic"
    );
    scene.other_owner = Existence::Unknown("403".to_owned());
    scene.settle().await;
    assert_eq!(
        (scene.condition("Ready"), scene.changes()),
        ("False/Conflict".to_owned(), changes)
    );
    // One that waited gets nothing by waiting: neither when the owner is gone, nor when it gave the topic
    // back.
    scene.other_owner = Existence::Gone;
    scene.settle().await;
    assert_eq!(
        (scene.condition("Ready"), scene.changes()),
        ("False/Conflict".to_owned(), changes)
    );
    {
        let mut topics = scene.storage().topics.lock();
        let orders = topics.get_mut("orders").expect("a topic");
        orders.retained_for = orders.owner.take();
    }
    scene.settle().await;
    assert_eq!(
        (scene.condition("Ready"), scene.changes()),
        ("False/Conflict".to_owned(), changes)
    );
    scene.edit("{topicName: orders, adopt: true, config: {retention.ms: 7d}}");
    scene.settle().await;
    assert_eq!(scene.condition("Ready"), "True/Applied");
    assert_eq!(scene.storage().topics.lock()["orders"].id, id);
    assert!(scene.events.contains(&"ExistingData"));
    assert_eq!(first.metadata.uid.as_deref(), Some("u1"));
}

#[tokio::test]
async fn who_gets_a_topic_that_another_resource_has_or_had() {
    let unknown = || Existence::Unknown("no response".to_owned());
    // Whether the former owner has released the topic, whether it exists, and whether the topic goes to a Topic of its
    // name, to one of another name with `adopt`, and to one without.
    for (is_released, existence, expected) in [
        (false, Existence::Exists, [true, false, false]),
        (false, unknown(), [true, false, false]),
        (false, Existence::Gone, [true, true, false]),
        (false, Existence::Moved, [true, true, true]),
        (true, Existence::Exists, [true, true, false]),
        (true, unknown(), [true, true, false]),
        (true, Existence::Gone, [true, true, false]),
        (true, Existence::Moved, [true, true, false]),
    ] {
        let mut taken = Vec::new();
        for (name, adopts) in [("orders", false), ("second", true), ("second", false)] {
            let mut scene = Scene::new("{}");
            scene.settle().await;
            for topic in scene.storage().topics.lock().values_mut() {
                topic.retained_for = topic.owner.take_if(|_| is_released);
            }
            scene.edit(&format!("{{topicName: orders, adopt: {adopts}}}"));
            scene.topic.metadata.name = Some(name.to_owned());
            scene.topic.metadata.uid = Some("u2".to_owned());
            scene.topic.status = None;
            scene.other_owner = existence.clone();
            scene.settle().await;
            let owner = scene.storage().topics.lock()["orders"].owner.clone();
            taken.push(owner.is_some_and(|owner| owner.uid == "u2"));
        }
        assert_eq!(taken, expected, "released: {is_released}, {existence:?}");
    }
}

/// An owner that cannot be read, and whether the source is not allowed to.
struct Unreadable {
    is_hidden: bool,
}

impl Owners for Unreadable {
    async fn exists(&self, _: &Owner) -> Existence {
        Existence::Unknown("no response".to_owned())
    }

    async fn is_hidden(&self, _: &Owner) -> bool {
        self.is_hidden
    }

    async fn removal(&self, _: &Owner) -> Removal {
        Removal::Requested
    }
}

#[tokio::test]
async fn only_a_hidden_owner_on_the_engine_gives_way_to_adoption() {
    for (spec, is_hidden, owner) in [
        ("{adopt: true}", true, "u2"),
        ("{adopt: true}", false, "u1"),
        ("{}", true, "u1"),
        ("{adopt: true, clusterRef: {name: shared}}", true, "u1"),
    ] {
        let mut scene = Scene::new("{}");
        scene.settle().await;
        scene.edit(spec);
        scene.storage().behaviour.lock().is_kafka = scene.topic.cluster().is_some();
        scene.topic.status = None;
        let us = Owner {
            uid: "u2".to_owned(),
            namespace: "restored".to_owned(),
            name: "orders".to_owned(),
        };
        let owners = Unreadable { is_hidden };
        scene
            .reconciler
            .reconcile(&scene.topic, &us, &owners, Duration::ZERO)
            .await;
        let found = scene.storage().topics.lock()["orders"].owner.clone();
        assert_eq!(found.expect("owned").uid, owner, "{spec}, hidden: {is_hidden}");
    }
}

#[tokio::test]
async fn a_resource_made_again_under_its_old_name_takes_its_topic_back() {
    let mut scene = Scene::new("{}");
    scene.settle().await;
    scene.topic.metadata.uid = Some("u9".to_owned());
    scene.topic.status = None;
    scene.settle().await;
    assert_eq!(scene.condition("Ready"), "True/Applied");
    assert!(scene.events.contains(&"ExistingData"));
    let owner = scene.storage().topics.lock()["orders"]
        .owner
        .clone()
        .expect("owned");
    assert_eq!(owner.uid, "u9");
}
