use std::sync::atomic::Ordering;

use tidemark_core::contract::{OnLoss, Outcome, ReadersPolicy, WhenNone};

use super::*;
use crate::fake_client::{FakeClient, FakeGroup, group, orders};
use tidemark_core::decision::WITHOUT_COMMITS;
use tidemark_protocol::error_code::ErrorCode;

const NOW: i64 = 1_700_000_000_000;
const HOUR: i64 = 3_600_000;

/// Ten records, one an hour, the last one an hour old.
fn hourly() -> Vec<i64> {
    (0..10).map(|offset| NOW - (10 - offset) * HOUR).collect()
}

/// The verdict with the safety margin of a running reader for all.
async fn planned(client: &FakeClient, config: &[(&str, impl ToString)]) -> Verdict {
    planned_with(Some(6 * 60_000), client, config).await
}

async fn planned_with(
    headroom_ms: Option<i64>,
    client: &FakeClient,
    config: &[(&str, impl ToString)],
) -> Verdict {
    let config = config
        .iter()
        .map(|(key, value)| ((*key).to_owned(), value.to_string()));
    let mut desired = DesiredTopic {
        config: config.collect(),
        ..DesiredTopic::default()
    };
    desired.readers.when_none = WhenNone::Refuse;
    desired.readers.headroom_ms = headroom_ms;
    let state = ClusterState::observe(client, None).await.unwrap();
    plan(client, &state, &"orders".into(), &desired, NOW)
        .await
        .unwrap()
}

fn outcome(verdict: &Verdict) -> (Outcome, Reason) {
    (verdict.verdict, verdict.reason)
}

#[tokio::test]
async fn a_reader_behind_is_named_with_what_it_may_lose() {
    let client = FakeClient::new(hourly(), vec![group("billing", 2), group("audit", 9)]);
    let verdict = planned(&client, &[("retention.ms", 3 * HOUR)]).await;
    assert_eq!(outcome(&verdict), (Outcome::Refused, Reason::SlowReader));
    let expected = "orders: retention.ms 7d → 3h blocked: group billing may lose up to 6 unread records on partition 0. Let it \
        run and commit. At risk: group billing, partition 0: committed offset 2, new log start at most 8, \
        at most 6 unread records (2-7) may be deleted. Partition 0 blocks the change: the next unread record is older \
        than retention.ms, or will be within the safety margin (readers.headroom). Waiting helps if the reader advances. ";
    assert!(verdict.message.starts_with(expected), "{}", verdict.message);
    assert!(verdict.message.ends_with(WITHOUT_COMMITS), "{}", verdict.message);
    assert_eq!(verdict.not_checked, [WITHOUT_COMMITS]);
    assert_eq!(verdict.lowest_safe[0].value, 8 * HOUR + 6 * 60_000);
    assert_eq!(verdict.partitions[0].bytes_freed, 800);
    assert!(!verdict.partitions[0].exact && !verdict.readers_at_risk[0].certain);
}

#[tokio::test]
async fn stopped_readers_cost_no_fetch_each() {
    let fetches = async |names: &[&'static str]| {
        let stopped = (7..).zip(names).map(|(position, name)| FakeGroup {
            has_left: true,
            ..group(name, position)
        });
        let client = FakeClient::new(hourly(), stopped.collect());
        let verdict = planned_with(None, &client, &[("retention.ms", 30 * HOUR)]).await;
        assert_eq!(verdict.verdict, Outcome::Applied, "{}", verdict.message);
        client.fetches.load(Ordering::SeqCst)
    };
    assert_eq!(fetches(&["a"]).await, fetches(&["a", "b", "c"]).await);
}

#[tokio::test]
async fn a_reader_that_keeps_up_lets_a_lowering_in() {
    let client = FakeClient::new(hourly(), vec![group("audit", 9)]);
    let verdict = planned(&client, &[("retention.ms", 3 * HOUR)]).await;
    assert_eq!(outcome(&verdict), (Outcome::Applied, Reason::Applied));
    assert_eq!(verdict.partitions[0].would_be_start, 8);
    let closest = verdict.closest_reader.unwrap();
    assert_eq!((closest.name.as_str(), closest.headroom_ms), ("audit", 2 * HOUR));
}

#[tokio::test(start_paused = true)]
async fn bytes_are_counted_where_the_log_exceeds_the_limit() {
    let client = FakeClient::new(hourly(), vec![group("audit", 6)]);
    let at = async |limit| outcome(&planned(&client, &[("retention.bytes", limit)]).await).0;
    assert_eq!(at(1_000).await, Outcome::Applied);
    assert_eq!(
        client.fetches.swap(0, Ordering::SeqCst),
        1,
        "the log fits, so only the age of the next record is fetched"
    );
    assert_eq!(at(400).await, Outcome::Applied);
    assert_eq!(at(399).await, Outcome::Refused);
}

#[tokio::test]
async fn a_raise_needs_no_reader_and_no_fetch() {
    let mut client = FakeClient::new(hourly(), vec![group("billing", 2)]);
    client.may_describe = false;
    let verdict = planned(&client, &[("retention.ms", 1_000 * HOUR)]).await;
    assert_eq!(outcome(&verdict), (Outcome::Applied, Reason::Applied));
    let verdict = planned(&client, &[("retention.ms", 168 * HOUR)]).await;
    assert_eq!(verdict.verdict, Outcome::Unchanged);
    assert_eq!(client.fetches.load(Ordering::SeqCst), 0);
    let verdict = planned(&client, &[("retention.ms", HOUR)]).await;
    assert_eq!(outcome(&verdict), (Outcome::Refused, Reason::ReadersIncomplete));
}

#[tokio::test]
async fn without_a_reader_a_lowering_that_takes_nothing_goes_in() {
    let client = FakeClient::new(hourly(), Vec::new());
    let at = async |hours| outcome(&planned(&client, &[("retention.ms", hours * HOUR)]).await);
    assert_eq!(at(20).await, (Outcome::Applied, Reason::Applied));
    assert_eq!(at(5).await, (Outcome::Refused, Reason::NoReadersKnown));
}

#[tokio::test]
async fn segments_that_close_sooner_by_any_setting_are_checked() {
    let mut client = FakeClient::new(hourly(), vec![group("billing", 2)]);
    client.settings.insert("retention.ms", (3 * HOUR).to_string());
    for key in [
        "segment.ms",
        "segment.bytes",
        "segment.index.bytes",
        "segment.jitter.ms",
        "index.interval.bytes",
    ] {
        let verdict = planned(&client, &[(key, 12)]).await;
        assert_eq!(outcome(&verdict), (Outcome::Refused, Reason::SlowReader), "{key}");
        assert!(
            verdict.message.starts_with(&format!("orders: {key} ")),
            "{}",
            verdict.message
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_limit_that_is_lowered_while_delete_is_removed_is_checked() {
    let mut client = FakeClient::new(hourly(), vec![group("billing", 2)]);
    client.settings.insert("min.compaction.lag.ms", "0".into());
    client.settings.insert("delete.retention.ms", "0".into());
    let compact = ("cleanup.policy", "compact");
    for limit in [("retention.ms", "10800000"), ("retention.bytes", "100")] {
        client.settings.insert("cleanup.policy", "compact,delete".into());
        let together = planned(&client, &[compact, limit]).await;
        assert_eq!(outcome(&together), (Outcome::Refused, Reason::SlowReader));
        assert!(
            together.message.contains(&Remedy::ChangePolicyFirst.to_string()),
            "{}",
            together.message
        );
        let clamping = ReadersPolicy {
            on_loss: OnLoss::Clamp,
            ..ReadersPolicy::default()
        };
        assert!(!can_clamp(&together, &clamping));

        assert_eq!(planned(&client, &[compact]).await.verdict, Outcome::Applied);
        client.settings.insert("cleanup.policy", "compact".into());
        assert_eq!(planned(&client, &[limit]).await.verdict, Outcome::Applied);
    }
    client.settings.insert("cleanup.policy", "compact,delete".into());
    let without_limit = planned(&client, &[compact, ("retention.ms", "-1")]).await;
    assert_eq!(without_limit.verdict, Outcome::Applied);
}

#[tokio::test]
async fn markers_are_no_unread_data() {
    let mut timestamps = hourly();
    timestamps.push(-1);
    for assigned in [false, true] {
        let running = FakeGroup {
            assigned,
            ..group("transactional", 10)
        };
        let client = FakeClient::new(timestamps.clone(), vec![running]);
        let verdict = planned_with(None, &client, &[("retention.ms", 0)]).await;
        assert_eq!(outcome(&verdict), (Outcome::Applied, Reason::Applied));
    }
}

#[tokio::test]
async fn the_marker_at_the_commit_of_a_group_stays_once_its_next_record_has_waited_ten_minutes() {
    for (assigned, minutes, expected) in [
        (false, 11, Outcome::Refused),
        (false, 2, Outcome::Applied),
        (true, 11, Outcome::Refused),
        (true, 2, Outcome::Applied),
    ] {
        for headroom_ms in [None, Some(0)] {
            let timestamps = vec![NOW - 100 * HOUR, -1, NOW - minutes * 60_000];
            let job = FakeGroup {
                assigned,
                ..group("flink", 1)
            };
            let client = FakeClient::new(timestamps, vec![job]);
            let verdict = planned_with(headroom_ms, &client, &[("retention.ms", 48 * HOUR)]).await;
            assert_eq!(verdict.verdict, expected, "{}", verdict.message);
            let command = "--group flink --reset-offsets --execute --from-file: orders,0,2";
            assert_eq!(
                verdict.message.contains(command),
                expected == Outcome::Refused || !assigned
            );
        }
    }
}

#[tokio::test]
async fn groups_among_the_same_markers_cost_no_fetch_each() {
    let fetches = async |names: &[&'static str]| {
        let stopped = (1..).zip(names).map(|(position, name)| FakeGroup {
            has_left: true,
            ..group(name, position)
        });
        let client = FakeClient::new(vec![NOW - 100 * HOUR, -1, -1, -1], stopped.collect());
        let verdict = planned_with(None, &client, &[("retention.ms", 48 * HOUR)]).await;
        assert_eq!(outcome(&verdict), (Outcome::Refused, Reason::SlowReader));
        client.fetches.load(Ordering::SeqCst)
    };
    assert_eq!(fetches(&["a"]).await, fetches(&["a", "b", "c"]).await);
}

#[tokio::test]
async fn the_marker_at_the_commit_of_a_stopped_group_stays_until_the_commit_is_moved() {
    for (young_records, headroom_ms) in [(0, None), (3, None), (3, Some(0))] {
        let mut timestamps = vec![NOW - 100 * HOUR, -1];
        timestamps.extend(vec![NOW; young_records]);
        let at = async |position, hours: i64| {
            let stopped = FakeGroup {
                has_left: true,
                ..group("billing", position)
            };
            let client = FakeClient::new(timestamps.clone(), vec![stopped]);
            planned_with(headroom_ms, &client, &[("retention.ms", hours * HOUR)]).await
        };
        let verdict = at(1, 48).await;
        assert_eq!(outcome(&verdict), (Outcome::Refused, Reason::SlowReader));
        let command = "--group billing --reset-offsets --execute --from-file: orders,0,2";
        assert!(verdict.message.contains(command), "{}", verdict.message);
        assert_eq!(at(2, 48).await.verdict, Outcome::Applied);
        assert_eq!(
            at(1, 150).await.verdict,
            Outcome::Applied,
            "an earlier record keeps the marker"
        );
    }
}

#[tokio::test]
async fn no_value_is_called_safe_that_deletes_the_marker_at_the_commit_of_a_stopped_group() {
    use crate::observe::settings::ClusterSettings;
    use crate::observe::snapshot::Snapshot;
    use crate::survey::{SurveyDepth, SurveyRequest, Surveyor};

    for young_records in [0, 3] {
        for (position, has_left, has_value) in [(1, true, false), (2, true, true), (1, false, true)] {
            let mut timestamps = vec![NOW - 100 * HOUR, -1];
            timestamps.extend(vec![NOW; young_records]);
            let billing = FakeGroup {
                has_left,
                assigned: !has_left,
                ..group("billing", position)
            };
            let client = FakeClient::new(timestamps, vec![billing]);
            let state = ClusterState::observe(&client, None).await.unwrap();
            let (none, settings) = (Default::default(), ClusterSettings::default());
            let now = Snapshot::read(&client, state.into(), &none, &settings)
                .await
                .unwrap();
            for depth in [SurveyDepth::Topics, SurveyDepth::Full] {
                let (surveyor, request) = (Surveyor::default(), SurveyRequest::new(depth, NOW));
                let survey = surveyor
                    .survey(&client, &now, &request, |_| Default::default())
                    .await;
                let orders = survey.topics.iter().find(|topic| topic.name == "orders");
                let lowest_ms = &orders.unwrap().lowest_safe_ms;
                let why = lowest_ms.as_ref().err();
                assert!(
                    why.is_none_or(|why| why.to_string().contains("marker")),
                    "{why:?}"
                );
                assert_eq!(
                    lowest_ms.is_ok(),
                    has_value,
                    "{young_records}, {position}, {depth:?}: {lowest_ms:?}"
                );
            }
        }
    }
}

#[tokio::test]
async fn a_leader_that_changes_under_a_poll_has_it_made_again() {
    let state = async |changes| {
        let client = FakeClient::new(
            hourly(),
            vec![FakeGroup {
                assigned: true,
                ..group("billing", 2)
            }],
        );
        client.leader_changes.store(changes, Ordering::SeqCst);
        ClusterState::observe(&client, None)
            .await
            .unwrap()
            .logs
            .remove(&orders())
            .unwrap()
    };
    assert!(state(2).await.is_ok());
    let error = state(100).await.unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::NotLeaderOrFollower));
}
