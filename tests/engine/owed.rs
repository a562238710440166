//! Records that a group is owed although its commits do not show it.
use tidemark_core::contract::{EventKind, Outcome, TrimPolicy};
use tidemark_core::storage::Storage as _;
use tidemark_core::survey::{SurveyQuery, TopicSurvey};
use tidemark_operator::backend::engine_survey;
use tidemark_testkit::member::Member;

use crate::scene::{DAY, Desired, HOUR, MINUTE, Scene, T};
use crate::trim::vanished::history;

fn five_days() -> Desired {
    Desired::new().set("retention.ms", 5 * DAY + HOUR)
}

async fn surveyed(scene: &Scene) -> (TopicSurvey, String) {
    let query = SurveyQuery {
        advice: true,
        ..SurveyQuery::default()
    };
    let survey = engine_survey::survey(&scene.control, &query)
        .await
        .unwrap()
        .survey;
    let findings = serde_json::to_string(&survey.findings("")).unwrap();
    (survey.topics[0].clone(), findings)
}

/// A pass deletes the records 0-49 while `billing` runs at 25. It fetches next at `resumed`, and commits the end.
async fn overtaken(resumed: i64) -> (Scene, Member) {
    let mut scene = Scene::read_to("billing", 25, &five_days()).await;
    let member = Member::join_consumer(&mut scene.kafka, "billing", "t").await;
    scene.pass().await;
    assert!(surveyed(&scene).await.1.contains("--to-earliest"));
    scene.kafka.fetch("t", 0, 25, 0).await.unwrap_err();
    scene.kafka.fetch("t", 0, resumed, 0).await.unwrap();
    scene.engine.tick().await;
    member.commit(&mut scene.kafka, 100).await;
    scene.engine.tick().await;
    (scene, member)
}

async fn lowering(scene: &Scene) -> (Outcome, String) {
    let lower = five_days().set("retention.ms", 2 * DAY);
    let verdict = scene.control.plan("t", &lower.0).await.unwrap();
    (verdict.verdict, verdict.message)
}

#[tokio::test(flavor = "multi_thread")]
async fn skipped_records_count_as_unread_for_a_day_also_over_a_restart() {
    let (mut scene, _member) = overtaken(100).await;
    let events = history(&scene, EventKind::HeadroomLow).await;
    assert!(
        events.iter().any(|event| event.ends_with("--from-file: t,0,50")),
        "{events:?}"
    );
    scene.restart(|_| {}).await;
    let (outcome, message) = lowering(&scene).await;
    assert!(
        outcome == Outcome::Refused && message.contains("may have skipped from offset 50"),
        "{message}"
    );
    let (topic, findings) = surveyed(&scene).await;
    assert_eq!(topic.read_to(&topic.partitions[0]), Some(50));
    assert!(
        findings.contains("skipped up to 50 records")
            && findings.contains("--topic t:0 --reset-offsets --to-earliest"),
        "{findings}"
    );

    let trimmed = five_days().change(|topic| {
        topic.trim = Some(TrimPolicy {
            older_than_ms: 0,
            read_for_ms: Some(0),
        })
    });
    scene.apply("t", &trimmed).await;
    for _ in 0..2 {
        scene.pass().await;
    }
    assert_eq!(scene.log_start("t", 0).await, 50);
    scene.clock.advance_ms(DAY);
    scene.engine.tick().await;
    scene.pass().await;
    assert_eq!(scene.log_start("t", 0).await, 100);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_that_goes_on_at_the_log_start_or_goes_back_there_is_owed_nothing() {
    let (scene, _member) = overtaken(50).await;
    assert_eq!(lowering(&scene).await.0, Outcome::Applied);

    let (mut scene, member) = overtaken(100).await;
    for offset in [50, 100] {
        member.commit(&mut scene.kafka, offset).await;
        scene.engine.tick().await;
    }
    assert_eq!(lowering(&scene).await.0, Outcome::Applied);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_without_a_commit_is_owed_the_records_that_came_after_it_left() {
    for is_late in [true, false] {
        let mut scene = Scene::new().await;
        scene
            .apply("t", &Desired::new().partitions(2).set("retention.ms", DAY))
            .await;
        if !is_late {
            scene.segment("t", 1, 10, T - DAY + MINUTE).await;
        }
        let member = Member::join_consumer(&mut scene.kafka, "billing", "t").await;
        member.commit(&mut scene.kafka, 0).await;
        scene.engine.tick().await;
        member.leave(&mut scene.kafka).await;
        scene.clock.advance_ms(MINUTE / 2);
        scene.engine.tick().await;
        scene.restart(|_| {}).await;
        if is_late {
            scene.segment("t", 1, 10, T - DAY + MINUTE).await;
        }
        let headroom_ms = surveyed(&scene).await.0.readers[0].headroom_ms();
        assert_eq!(
            headroom_ms.is_some_and(|ms| ms < HOUR),
            is_late,
            "{headroom_ms:?}"
        );
        scene.pass().await;
        assert_eq!(
            history(&scene, EventKind::HeadroomLow).await.len(),
            usize::from(is_late)
        );
        scene.clock.advance_ms(2 * MINUTE);
        scene.pass().await;
        assert_eq!(
            surveyed(&scene).await.0.readers[0].lost(),
            if is_late { 10 } else { 0 }
        );
    }
}
