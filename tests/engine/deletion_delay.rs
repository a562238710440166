//! `spec.deletionDelay`: the engine keeps the topic, and deletes it on request once that is due.
use serde_json::json;
use tidemark_core::contract::{DeleteTopic, DeletionPolicy, Outcome, Owner, ProblemCode};
use tidemark_core::reason::Reason;
use tidemark_core::storage::Storage as _;
use tidemark_operator::reconcile::due_deletions::request_due;

use crate::admin_requests::{POLICY_VIOLATION, delete_topic};
use crate::scene::{DAY, Desired, HOUR, Scene, T, owner};

fn delayed() -> Desired {
    Desired::new().change(|topic| {
        (topic.deletion_policy, topic.deletion_delay_ms) = (DeletionPolicy::Delete, Some(DAY));
        topic.access =
            serde_json::from_value(json!([{"principal": "User:billing", "allow": ["Read"]}])).unwrap();
    })
}

fn request(policy: Option<DeletionPolicy>) -> DeleteTopic {
    DeleteTopic {
        owner: "uid-1".to_owned(),
        policy,
        ..DeleteTopic::default()
    }
}

/// The Topic is gone, and `billing` has read so many of its hundred records.
async fn pruned(position: i64) -> Scene {
    let scene = Scene::read_to("billing", position, &delayed()).await;
    let verdict = scene.control.delete("t", &request(None)).await.unwrap();
    assert!(verdict.message.contains("stays for 1d"), "{}", verdict.message);
    scene
}

/// Whether the topic is there after what an operator does where no Topic declares it.
async fn stays(scene: &Scene) -> bool {
    request_due(&scene.control, |_| async { Ok(Default::default()) }).await;
    scene.control.observe("t").await.unwrap().is_some()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_topic_stays_for_its_delay_and_then_for_its_readers() {
    let mut scene = pruned(30).await;
    scene.clock.advance_ms(DAY - 1);
    let repeated = scene.control.delete("t", &request(None)).await.unwrap();
    assert_eq!(repeated.verdict, Outcome::Unchanged);
    scene.restart(|_| {}).await;
    let kept = scene.observe("t").await;
    assert_eq!((kept.owner, kept.deletion_due_ms), (None, Some(T + DAY)));
    assert_eq!(kept.access.len(), 1, "its readers can still catch up");
    let series = format!(
        "tidemark_deletion_due_timestamp_seconds{{topic=\"t\"}} {}",
        (T + DAY) / 1_000
    );
    assert!(scene.metrics().await.contains(&series));
    assert_eq!(delete_topic(&mut scene, "t").await.0, POLICY_VIOLATION);

    scene.clock.advance_ms(1);
    assert!(stays(&scene).await);
    assert_eq!(
        scene.observe("t").await.pending.unwrap().verdict.reason,
        Reason::SlowReader
    );
    scene.kafka.commit("billing", "t", 0, 100).await.unwrap();
    scene.unblocked_deletion("t").await;
    assert!(!stays(&scene).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn neither_a_request_nor_a_jump_of_the_clock_shortens_a_delay() {
    let scene = pruned(100).await;
    let delete = request(Some(DeletionPolicy::Delete));
    scene.clock.step_wall_ms(2 * DAY);
    assert!(stays(&scene).await);
    assert_eq!(
        scene.control.delete("t", &delete).await.unwrap().verdict,
        Outcome::Refused
    );
    scene.clock.step_wall_ms(-2 * DAY);
    scene.clock.advance_ms(DAY);
    let of_another = DeleteTopic {
        owner: "uid-2".to_owned(),
        ..delete
    };
    let refused = scene.control.delete("t", &of_another).await.unwrap_err();
    assert_eq!(refused.code(), Some(ProblemCode::Conflict));
    assert!(!stays(&scene).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_topic_is_taken_back_by_a_namesake_or_by_adoption() {
    let stranger = Owner {
        name: "sales".to_owned(),
        ..owner("uid-2")
    };
    for (heir, takes_over) in [
        (owner("uid-2"), None),
        (stranger.clone(), Some("uid-1".to_owned())),
    ] {
        // Also while a reader blocks a deletion that is due.
        let mut scene = pruned(30).await;
        scene.clock.advance_ms(DAY + HOUR);
        assert!(stays(&scene).await);
        let unasked = delayed().change(|topic| topic.owner = Some(stranger.clone()));
        assert_eq!(
            scene.try_apply("t", &unasked).await.unwrap_err().code(),
            Some(ProblemCode::Conflict)
        );
        let back = delayed().change(|topic| (topic.owner, topic.takes_over) = (Some(heir), takes_over));
        scene.apply("t", &back).await;
        scene.kafka.commit("billing", "t", 0, 100).await.unwrap();
        assert!(stays(&scene).await);
        let found = scene.observe("t").await;
        assert_eq!(
            (found.deletion_due_ms, found.pending, found.partitions[0].log_end),
            (None, None, 100)
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn retain_ends_a_delay_and_one_out_of_range_is_invalid() {
    let mut scene = pruned(100).await;
    scene
        .control
        .delete("t", &request(Some(DeletionPolicy::Retain)))
        .await
        .unwrap();
    scene.clock.advance_ms(2 * DAY);
    assert!(stays(&scene).await);
    let kept = scene.observe("t").await;
    assert_eq!(
        (kept.retained_for, kept.access),
        (Some(owner("uid-1")), Vec::new())
    );
    let at_once = delayed().change(|topic| topic.deletion_delay_ms = Some(0));
    assert_eq!(
        scene.try_apply("t", &at_once).await.unwrap_err().code(),
        Some(ProblemCode::Invalid)
    );
}
