//! Readers with the habits of real ones.
use tidemark_core::contract::{ReaderKind, Verdict};
use tidemark_core::storage::Storage as _;
use tidemark_core::survey::SurveyQuery;
use tidemark_core::telemetry::clock::Clock as _;
use tidemark_operator::backend::engine_survey::survey;

use crate::scene::{DAY, Desired, Scene, eventually, owner};

#[tokio::test(flavor = "multi_thread")]
async fn more_partitions_on_the_source_of_a_stateful_application_are_a_warning() {
    let mut scene = Scene::read_to("counter", 100, &Desired::new()).await;
    let plan = async |scene: &Scene| -> Verdict {
        scene
            .control
            .plan("t", &Desired::new().partitions(2).0)
            .await
            .unwrap()
    };
    assert_eq!(plan(&scene).await.warnings, Vec::<String>::new());
    let changelog = Desired::new().change(|desired| desired.owner = Some(owner("changelog")));
    scene.apply("counter-counts-changelog", &changelog).await;
    let warnings = plan(&scene).await.warnings;
    assert!(
        matches!(&warnings[..], [only] if only.ends_with("group counter")),
        "{warnings:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_slowest_reader_is_that_whose_next_record_is_oldest() {
    let mut scene = Scene::new().await;
    scene.apply("t", &Desired::new().partitions(2)).await;
    let now_ms = scene.clock.wall_ms();
    scene.segment("t", 0, 2, now_ms - 3 * DAY).await;
    scene.segment("t", 1, 50, now_ms - DAY).await;
    scene.kafka.commit("billing", "t", 1, 0).await.unwrap();
    scene.kafka.commit("audit", "t", 0, 0).await.unwrap();
    let slowest = eventually("both readers", async || {
        let readers = scene.observe("t").await.readers;
        readers
            .slowest
            .filter(|slowest| slowest.name == "audit")
            .ok_or("another")
    });
    let slowest = slowest.await;
    assert_eq!((slowest.kind, slowest.lag), (ReaderKind::Group, 2));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_whose_commits_keep_advancing_is_live() {
    let mut scene = Scene::read_to("flink", 0, &Desired::new()).await;
    let mut offset = 0;
    eventually("the job to be live", async || {
        let page = survey(&scene.control, &SurveyQuery::default()).await.unwrap();
        if page.survey.topics[0].readers[0].live == Some(true) {
            return Ok(());
        }
        offset += 1;
        scene.kafka.commit("flink", "t", 0, offset).await.unwrap();
        scene.clock.advance_ms(3_000);
        Err("stopped")
    })
    .await;
    assert!(offset >= 2);
}
