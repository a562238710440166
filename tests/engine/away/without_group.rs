//! A consumer without a group counts between its runs, as a stopped group does.
use tidemark_core::contract::{IgnoredReader, Outcome};
use tidemark_core::storage::Storage as _;
use tidemark_protocol::client::Client;

use super::risks;
use crate::groups::in_time;
use crate::members::{Member, assignment};
use crate::scene::{DAY, Desired, HOUR, MINUTE, Scene, eventually};

async fn ten_days() -> Scene {
    let mut scene = Scene::new().await;
    scene.apply("t", &Desired::new()).await;
    scene.ten_days("t", 0).await;
    scene
}

/// A consumer fetches from this offset, and an hour goes by.
async fn run(scene: &Scene, client_id: &str, offset: i64) {
    let address = scene.engine.listening().unwrap();
    let mut client = Client::connect(address, client_id).await.unwrap();
    client.fetch("t", 0, offset, 0).await.unwrap();
    scene.engine.tick().await;
    scene.clock.advance_ms(HOUR);
}

/// The name and the position of each reader that blocks a limit of an hour.
async fn blockers(scene: &Scene) -> Vec<(String, Option<i64>)> {
    let lower = Desired::new().set("retention.ms", HOUR);
    let verdict = scene.control.plan("t", &lower.0).await.unwrap();
    let risks = risks(&verdict);
    assert_eq!(
        verdict.verdict == Outcome::Applied,
        risks.is_empty(),
        "{}",
        verdict.message
    );
    Vec::from_iter(risks.into_iter().map(|(name, _, position, _)| (name, position)))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_nightly_consumer_counts_over_restarts_for_as_long_as_offsets_last() {
    let mut scene = ten_days().await;
    let at = |offset| [("export@127.0.0.1".to_owned(), Some(offset))];
    run(&scene, "export", 20).await;
    assert_eq!(blockers(&scene).await, at(20));
    scene.clock.advance_ms(DAY);
    run(&scene, "export", 90).await;
    scene.restart(|_| {}).await;
    scene.clock.advance_ms(6 * DAY);
    scene.engine.run_periodic_work().await;
    assert_eq!(blockers(&scene).await, at(90));
    scene.clock.advance_ms(DAY);
    scene.engine.run_periodic_work().await;
    assert_eq!(blockers(&scene).await, []);
}

#[tokio::test(flavor = "multi_thread")]
async fn neither_a_topic_browser_nor_an_ignored_consumer_is_remembered() {
    let mut scene = ten_days().await;
    let ignoring = Desired::new().readers(|readers| {
        readers.ignored = vec![IgnoredReader {
            group: "debug@*".to_owned(),
            reason: String::new(),
        }];
    });
    scene.apply("t", &ignoring).await;
    run(&scene, "redpanda-console", 20).await;
    run(&scene, "debug", 20).await;
    assert_eq!(blockers(&scene).await, []);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_dies_without_a_commit_leaves_no_consumer_behind() {
    let scene = ten_days().await;
    let mut member = Member::new(scene.engine.listening().unwrap(), "anonymous.1", "t").await;
    in_time(&scene, member.join()).await;
    member
        .sync(vec![(member.id.clone(), assignment("t", &[0]))])
        .await;
    member.fetch(0, 20).await;
    scene.engine.tick().await;
    drop(member);
    scene.clock.advance_ms(MINUTE);
    eventually("the session to end", async || {
        let found = blockers(&scene).await;
        if found.is_empty() {
            Ok(())
        } else {
            Err(format!("{found:?}"))
        }
    })
    .await;
    scene.engine.tick().await;
    scene.clock.advance_ms(HOUR);
    assert_eq!(blockers(&scene).await, []);
}
