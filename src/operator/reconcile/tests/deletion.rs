//! Deletion: when it is blocked, what releases it, and the overrides.
use super::*;
use crate::backend::fake_storage::Behaviour;

async fn marked(policy: &str) -> Scene {
    let mut scene = Scene::new(&format!("{{deletionPolicy: {policy}}}"));
    scene.settle().await;
    scene.topic.metadata.deletion_timestamp =
        Some(serde_json::from_value(serde_json::json!("2026-01-01T00:00:00Z")).expect("a time"));
    scene
}

#[tokio::test]
async fn only_delete_needs_a_finalizer_and_it_comes_before_the_topic() {
    let mut scene = Scene::new("{deletionPolicy: Delete}");
    let reconciliation = scene.reconcile().await;
    assert_eq!(
        (reconciliation.finalizer, scene.changes()),
        (Some(Finalizer::Add), 0)
    );
    scene.settle().await;
    assert_eq!(scene.condition("Ready"), "True/Applied");
    scene.topic.metadata.finalizers = Some(Vec::new());
    scene.settle().await;
    assert_eq!(
        scene.topic.metadata.finalizers,
        Some(Vec::new()),
        "taken off by others: not fought over"
    );
    scene.edit("{deletionPolicy: Retain}");
    scene.topic.metadata.finalizers = Some(vec![FINALIZER.to_owned()]);
    scene.settle().await;
    assert_eq!(scene.topic.metadata.finalizers, None);
}

#[tokio::test]
async fn delete_takes_the_topic_and_lets_the_resource_go() {
    let mut scene = marked("Delete").await;
    let reconciliation = scene.reconcile().await;
    assert_eq!(reconciliation.finalizer, Some(Finalizer::Remove));
    assert!(scene.storage().topics.lock().is_empty());
    assert_eq!(scene.events.last(), Some(&"Deleted"));
}

#[tokio::test]
async fn a_reader_behind_holds_the_deletion_and_retain_is_the_way_out() {
    let mut scene = marked("Delete").await;
    scene.storage().behaviour.lock().reader_at = Some(1);
    for _ in 0..3 {
        let reconciliation = scene.reconcile().await;
        assert_eq!(
            (reconciliation.finalizer, reconciliation.next),
            (None, Next::After(CONFLICT_INTERVAL))
        );
    }
    assert_eq!(scene.condition("Ready"), "False/SlowReader");
    assert_eq!(
        scene
            .events
            .iter()
            .filter(|reason| **reason == "DeletionHeld")
            .count(),
        1
    );
    scene.topic.spec.deletion_policy = Some(DeletionPolicy::Retain);
    assert_eq!(scene.reconcile().await.finalizer, Some(Finalizer::Remove));
    let topics = scene.storage().topics.lock();
    assert!(
        topics["orders"].owner.is_none(),
        "the data stays, without an owner"
    );
}

#[tokio::test]
async fn the_engine_away_holds_a_deletion_but_not_a_release() {
    let mut scene = marked("Delete").await;
    scene.storage().behaviour.lock().away = true;
    let reconciliation = scene.reconcile().await;
    assert_eq!(
        (reconciliation.finalizer, reconciliation.next),
        (None, Next::Retry)
    );
    scene.topic.spec.deletion_policy = Some(DeletionPolicy::Retain);
    assert_eq!(scene.reconcile().await.finalizer, Some(Finalizer::Remove));
}

#[tokio::test]
async fn a_topic_that_is_not_there_or_not_ours_lets_the_resource_go() {
    let mut scene = marked("Delete").await;
    scene.storage().topics.lock().clear();
    assert_eq!(scene.reconcile().await.finalizer, Some(Finalizer::Remove));
    let mut scene = marked("Delete").await;
    scene
        .storage()
        .topics
        .lock()
        .get_mut("orders")
        .expect("a topic")
        .owner = Some(Owner {
        uid: "other".to_owned(),
        namespace: "shop".to_owned(),
        name: "t2".to_owned(),
    });
    assert_eq!(scene.reconcile().await.finalizer, Some(Finalizer::Remove));
    assert!(
        scene.storage().topics.lock().contains_key("orders"),
        "somebody else's topic stays"
    );
}

#[tokio::test]
async fn without_our_finalizer_a_deletion_is_none_of_our_business() {
    let mut scene = marked("Retain").await;
    let changes = scene.changes();
    scene.settle().await;
    assert_eq!(scene.changes(), changes);
    assert!(scene.storage().topics.lock().contains_key("orders"));
}

/// The definition of Topics takes every Topic of the cluster along, and no user asked to delete their data.
#[tokio::test]
async fn a_topic_that_goes_with_its_definition_keeps_its_data() {
    let mut scene = marked("Delete").await;
    scene.removal = Removal::Uninstall("the definition");
    assert_eq!(scene.reconcile().await.finalizer, Some(Finalizer::Remove));
    assert!(scene.storage().topics.lock()["orders"].owner.is_none());
    let mut scene = marked("Delete").await;
    scene.removal = Removal::Uninstall("the definition");
    scene.storage().behaviour.lock().away = true;
    let reconciliation = scene.reconcile().await;
    assert_eq!(
        reconciliation.finalizer,
        Some(Finalizer::Remove),
        "not even the engine is waited for"
    );
}

#[tokio::test]
async fn a_deletion_whose_cause_cannot_be_checked_deletes_nothing_and_is_reported() {
    let mut scene = marked("Delete").await;
    scene.removal = Removal::Unconfirmed("forbidden".to_owned());
    let reconciliation = scene.reconcile().await;
    assert_eq!(
        (reconciliation.finalizer, reconciliation.next),
        (None, Next::Retry)
    );
    assert!(scene.storage().topics.lock().contains_key("orders"));
    assert_eq!(scene.condition("Ready"), "False/DeletionUnconfirmed");
    assert_eq!(scene.condition("Stalled"), "True/DeletionUnconfirmed");
    assert_eq!(scene.events.last(), Some(&"DeletionUnconfirmed"));
    scene.removal = Removal::Requested;
    assert_eq!(scene.reconcile().await.finalizer, Some(Finalizer::Remove));
    assert!(scene.storage().topics.lock().is_empty());
}

#[tokio::test]
async fn pause_holds_a_deletion() {
    let mut scene = marked("Delete").await;
    scene.topic.metadata.annotations = Some([(PAUSED_ANNOTATION.to_owned(), "true".to_owned())].into());
    assert_eq!(scene.reconcile().await.finalizer, None);
    assert!(scene.storage().topics.lock().contains_key("orders"));
}

#[tokio::test]
async fn a_delay_lets_the_resource_go_and_begins_only_for_a_deletion_that_was_asked_for() {
    for (removal, finalizer, is_delayed) in [
        (Removal::Requested, Some(Finalizer::Remove), true),
        (
            Removal::Uninstall("the CRD is removed"),
            Some(Finalizer::Remove),
            false,
        ),
        (
            Removal::Moved("shop/sales".to_owned()),
            Some(Finalizer::Remove),
            false,
        ),
        (Removal::Unconfirmed("forbidden".to_owned()), None, false),
    ] {
        let mut scene = marked("Delete, deletionDelay: 24h").await;
        scene.storage().behaviour.lock().reader_at = Some(3);
        scene.removal = removal;
        assert_eq!(scene.reconcile().await.finalizer, finalizer);
        assert_eq!(
            scene.storage().topics.lock()["orders"].deletion_due_ms.is_some(),
            is_delayed
        );
    }
}

#[tokio::test]
async fn retain_ends_a_delay_whose_answer_was_lost() {
    let mut scene = marked("Delete, deletionDelay: 24h").await;
    scene.storage().behaviour.lock().replies_lost = true;
    assert_eq!(scene.reconcile().await.finalizer, None);
    assert!(scene.storage().topics.lock()["orders"].deletion_due_ms.is_some());
    scene.topic.spec.deletion_policy = Some(DeletionPolicy::Retain);
    assert_eq!(scene.reconcile().await.finalizer, Some(Finalizer::Remove));
    assert_eq!(scene.storage().topics.lock()["orders"].deletion_due_ms, None);
}

#[tokio::test]
async fn retain_waits_for_storage_where_a_delay_may_have_begun() {
    let mut scene = marked("Delete, deletionDelay: 24h").await;
    scene.storage().behaviour.lock().replies_lost = true;
    scene.reconcile().await;
    scene.topic.metadata.labels = Some([(plan::DELAY_LABEL.to_owned(), String::new())].into());
    scene.topic.spec.deletion_policy = Some(DeletionPolicy::Retain);
    *scene.storage().behaviour.lock() = Behaviour {
        away: true,
        ..Behaviour::default()
    };
    assert_eq!(scene.reconcile().await.finalizer, None);
    scene.storage().behaviour.lock().away = false;
    assert_eq!(scene.reconcile().await.finalizer, Some(Finalizer::Remove));
    assert_eq!(scene.storage().topics.lock()["orders"].deletion_due_ms, None);
}

#[tokio::test]
async fn an_invalid_delay_deletes_nothing() {
    let mut scene = marked("Delete").await;
    scene.edit("{deletionPolicy: Delete, deletionDelay: soon}");
    assert_eq!(scene.reconcile().await.finalizer, None);
    assert_eq!(scene.condition("Ready"), "False/Invalid");
    assert!(scene.storage().topics.lock().contains_key("orders"));
}
