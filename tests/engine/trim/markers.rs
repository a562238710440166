//! A consumer of committed records that has read everything stands before the marker of the last transaction.
use tidemark_core::contract::EventKind;
use tidemark_core::reason::Reason;
use tidemark_core::survey::{PositionSurvey, SurveyQuery};
use tidemark_core::telemetry::clock::Clock as _;
use tidemark_operator::backend::engine_survey::survey;
use tidemark_protocol::client::ClientRecord;
use tidemark_testkit::transactions::open_transaction;

use super::reports::metric;
use super::vanished::{LOST, history};
use super::{after_pass, at_once, state, with_trim};
use crate::scene::{DAY, Desired, HOUR, Scene, eventually};

const KEPT: &str = "tidemark_reader_kept_bytes{";
const EXPIRING: &str = "tidemark_readers_expiring";

/// The topic keeps five days and trims after one. Offsets expire after seven.
async fn start() -> Scene {
    let mut scene = Scene::new().await;
    let desired = with_trim(Desired::new().set("retention.ms", 5 * DAY), DAY);
    scene.apply("t", &at_once(desired)).await;
    scene
}

/// Appends five records and their marker, and returns the offset of that.
pub async fn transact(scene: &mut Scene, commits: bool) -> i64 {
    let marker = scene.observe("t").await.partitions[0].high_watermark + 5;
    let records = vec![ClientRecord::new(scene.clock.wall_ms(), "order"); 5];
    let end = open_transaction(&mut scene.kafka, "t", &records).await.unwrap();
    let ended = scene.kafka.call(3, &end.with_committed(commits)).await;
    assert_eq!(ended.unwrap().error_code, 0);
    eventually("the marker", async || {
        let log_end = scene.observe("t").await.partitions[0].high_watermark;
        (log_end > marker).then_some(()).ok_or(log_end)
    })
    .await;
    marker
}

async fn commit(scene: &mut Scene, offset: i64) {
    scene.kafka.commit("billing", "t", 0, offset).await.unwrap();
}

/// Returns the log start and the reason of `TrimActive` after so long and a pass.
async fn after(scene: &Scene, ms: i64) -> (i64, Reason) {
    scene.clock.advance_ms(ms);
    after_pass(scene).await
}

/// The position of `billing`, and whether there is a finding about it.
async fn surveyed(scene: &Scene) -> (PositionSurvey, bool) {
    let query = SurveyQuery {
        advice: true,
        ..SurveyQuery::default()
    };
    let survey = survey(&scene.control, &query).await.unwrap().survey;
    let has_finding = survey.findings("").iter().any(|finding| finding.group.is_some());
    (survey.topics[0].readers[0].positions[0].clone(), has_finding)
}

async fn assert_quiet(scene: &Scene) {
    let safe = "tidemark_lowest_safe_retention_seconds";
    for series in [LOST, KEPT, EXPIRING, "tidemark_readers_low_headroom", safe] {
        let value = metric(scene, series).await;
        assert!(value.is_none_or(|value| value == 0.0), "{series} {value:?}");
    }
    let (position, has_finding) = surveyed(scene).await;
    assert_eq!((position.lag, position.lost, has_finding), (Some(0), 0, false));
    assert_eq!(state(scene, "t").await.kept_bytes, 0);
    assert_eq!(metric(scene, "tidemark_new_loss{").await, None);
    for kind in [EventKind::RecordsLost, EventKind::HeadroomLow] {
        assert_eq!(history(scene, kind).await, [""; 0]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn three_quiet_spells_and_a_restart_raise_no_alarm() {
    let mut scene = start().await;
    commit(&mut scene, 0).await;
    for spell in 0..3 {
        let log_start = scene.log_start("t", 0).await;
        let marker = transact(&mut scene, true).await;
        assert_eq!(surveyed(&scene).await.0.lost, 0, "spell {spell}");
        commit(&mut scene, marker).await;
        // Trim stops at the commit, and the marker keeps its segment.
        for ms in [2 * DAY, 3 * DAY - HOUR / 2] {
            assert_eq!(after(&scene, ms).await, (log_start, Reason::Trimming));
            assert_quiet(&scene).await;
        }
        assert_eq!(after(&scene, HOUR).await, (marker + 1, Reason::Trimming));
        assert_quiet(&scene).await;
        assert!(!surveyed(&scene).await.0.may_have_lost_one);
        if spell == 1 {
            scene.restart(|_| {}).await;
            scene.pass().await;
            assert_quiet(&scene).await;
            assert!(!surveyed(&scene).await.0.may_have_lost_one);
            // Earlier releases did not store which deleted offsets were markers.
            let stored = scene.config.data.join("logs/t-0/deleted-markers");
            scene.restart(|_| std::fs::remove_file(stored).unwrap()).await;
            scene.pass().await;
            assert_quiet(&scene).await;
            assert!(surveyed(&scene).await.0.may_have_lost_one);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn aborted_records_at_the_end_raise_no_alarm() {
    let mut scene = start().await;
    let marker = transact(&mut scene, true).await;
    commit(&mut scene, marker).await;
    transact(&mut scene, false).await;
    for (ms, log_start) in [(4 * DAY, 0), (2 * DAY, 12)] {
        assert_eq!(after(&scene, ms).await, (log_start, Reason::Trimming));
        assert_quiet(&scene).await;
    }
    scene.restart(|_| {}).await;
    scene.pass().await;
    assert_quiet(&scene).await;
    assert!(!surveyed(&scene).await.0.may_have_lost_one);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_marker_that_expires_before_the_next_records_is_neither_danger_nor_loss() {
    let mut scene = Scene::new().await;
    let desired = Desired::new()
        .set("retention.ms", 2 * DAY)
        .set("segment.ms", HOUR);
    scene.apply("t", &desired).await;
    let marker = transact(&mut scene, true).await;
    commit(&mut scene, marker).await;
    scene.pass().await;
    scene.clock.advance_ms(DAY);
    transact(&mut scene, true).await;
    for (ms, log_start, dangers, lost) in [
        (DAY - HOUR / 2, 0, 0, 0),
        (HOUR, 6, 0, 0),
        (DAY - HOUR, 6, 1, 0),
        (HOUR, 12, 1, 1),
    ] {
        scene.clock.advance_ms(ms);
        scene.pass().await;
        let found = (
            scene.log_start("t", 0).await,
            history(&scene, EventKind::HeadroomLow).await.len(),
            history(&scene, EventKind::RecordsLost).await.len(),
        );
        assert_eq!(found, (log_start, dangers, lost));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_record_before_the_marker_is_kept_and_warned_of_until_it_is_read() {
    let mut scene = start().await;
    let marker = transact(&mut scene, true).await;
    commit(&mut scene, marker - 1).await;
    assert_eq!(after(&scene, 4 * DAY).await, (0, Reason::KeptForReader));
    assert!(metric(&scene, KEPT).await > Some(0.0));
    assert_eq!(metric(&scene, EXPIRING).await, Some(1.0));

    commit(&mut scene, marker).await;
    scene.pass().await;
    let changes = history(&scene, EventKind::TrimChanged).await;
    assert!(changes.last().unwrap().ends_with("has read them"), "{changes:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_record_before_or_behind_a_marker_is_lost_also_after_a_restart() {
    for is_behind in [false, true] {
        let mut scene = start().await;
        let marker = transact(&mut scene, true).await;
        commit(&mut scene, marker - i64::from(!is_behind)).await;
        if is_behind {
            scene.segment("t", 0, 1, scene.clock.wall_ms()).await;
        }
        after(&scene, 6 * DAY).await;
        // Only the markers after the last record are known, so the other figure is a bound.
        let (count, words) = match is_behind {
            true => (2, "retention deleted up to 2 records of"),
            false => (1, "retention deleted 1 record of"),
        };
        assert_eq!(metric(&scene, LOST).await, Some(f64::from(count)));
        scene.restart(|_| {}).await;
        let (position, has_finding) = surveyed(&scene).await;
        assert_eq!((position.lost, has_finding), (i64::from(count), true));
        let told = history(&scene, EventKind::RecordsLost).await;
        assert!(matches!(&told[..], [only] if only.starts_with(words)), "{told:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_record_that_the_engine_has_deleted_is_lost() {
    let mut scene = start().await;
    scene.segment("t", 0, 2, scene.clock.wall_ms()).await;
    commit(&mut scene, 1).await;
    scene.restart(|_| {}).await;
    after(&scene, 6 * DAY).await;
    assert_eq!(metric(&scene, LOST).await, Some(1.0));
    for _ in 0..2 {
        let (position, has_finding) = surveyed(&scene).await;
        assert_eq!((position.lost, has_finding), (1, true));
        assert_eq!(history(&scene, EventKind::RecordsLost).await.len(), 1);
        scene.restart(|_| {}).await;
        scene.pass().await;
    }
}
