use super::*;
use crate::contract::ReaderKind;
use crate::survey::{
    DirectorySurvey, LogDetails, OffsetSpan, PartitionSurvey, PositionSurvey, ReaderSurvey, RetentionLimits,
    SegmentEnd, SharedStep, Survey, render,
};
use crate::units::DAY_MS;

const MIB: i64 = 1 << 20;
const NOW: i64 = 20_000 * DAY_MS;

/// A record a MiB and an hour, in segments of a MiB, of which `billing` has read so many.
fn topic(name: &str, records: i64, read: i64, retention_days: i64) -> TopicSurvey {
    let offsets = OffsetSpan {
        log_start: 0,
        high_watermark: records,
    };
    let position = PositionSurvey {
        position: Some(read),
        unread: records - read,
        ..PositionSurvey::default()
    };
    let mut topic = TopicSurvey {
        partitions: vec![PartitionSurvey {
            size_bytes: Some(records * MIB),
            total_bytes: Some(records * MIB),
            oldest_ms: Some(NOW - records * HOUR_MS),
            newest_ms: Some(NOW - HOUR_MS),
            ..PartitionSurvey::new(0, Ok(offsets))
        }],
        limits: Some(RetentionLimits::from_settings(
            "delete",
            retention_days * DAY_MS,
            -1,
        )),
        readers: vec![ReaderSurvey::new(ReaderKind::Group, "billing", vec![position])],
        disk: Some(DiskSettings {
            deletes: true,
            segment_bytes: MIB,
            segment_ms: 7 * DAY_MS,
            ..DiskSettings::default()
        }),
        ..TopicSurvey::new(name)
    };
    let mut details = LogDetails::default();
    details
        .segments
        .ends
        .extend((1..records).map(|offset| SegmentEnd {
            offset,
            bytes_before: offset * MIB,
        }));
    for age_ms in Diagnosis::ages_needed(&topic, None) {
        details.first_younger.insert(
            age_ms,
            if age_ms < HOUR_MS {
                i64::MAX
            } else {
                (records - age_ms / HOUR_MS).max(0)
            },
        );
    }
    topic.partitions[0].details = Some(Box::new(details));
    topic
}

fn diagnosed(topics: Vec<TopicSurvey>) -> Survey {
    let mut survey = Survey {
        at_ms: NOW,
        topics,
        ..Survey::default()
    };
    survey.diagnose(None);
    survey
}

fn step(topic: TopicSurvey) -> Result<Vec<String>, String> {
    let diagnosis = diagnosed(vec![topic]).topics.remove(0).diagnosis.unwrap();
    diagnosis
        .step
        .map(|step| step.settings)
        .ok_or_else(|| diagnosis.no_step.unwrap())
}

#[test]
fn the_longest_floor_that_frees_most_of_it_is_advised() {
    assert_eq!(step(topic("a", 400, 400, 30)).unwrap(), ["trim.olderThan=3d"]);
    assert_eq!(step(topic("a", 100, 100, 30)).unwrap(), ["trim.olderThan=1d"]);
    assert_eq!(step(topic("a", 20, 20, 30)).unwrap(), ["trim.olderThan=1h"]);
    let kept = TopicSurvey {
        min_age_ms: Some(DAY_MS),
        ..topic("a", 20, 20, 30)
    };
    assert_eq!(
        step(kept).unwrap_err(),
        "no whole segment is known to be read and old enough"
    );
    assert!(
        step(topic("a", 20, 0, 30))
            .unwrap_err()
            .ends_with("group billing has most to read")
    );
}

#[test]
fn nothing_that_deletes_is_advised_while_readers_may_be_missing() {
    let mut survey = diagnosed(vec![topic("a", 100, 100, 30)]);
    survey.incomplete.push("denied".to_owned());
    survey.diagnose(None);
    assert_eq!(survey.topics[0].diagnosis.as_ref().unwrap().step, None);
}

#[test]
fn the_largest_saving_comes_first_and_what_is_kept_for_months_last() {
    let survey = diagnosed(vec![
        topic("a", 40, 40, 7),
        topic("consents", 4_000, 4_000, 180),
        topic("runaway", 60, 60, 3),
    ]);
    let replicas = [
        ("a", 40),
        ("consents", 4_000),
        ("runaway", 60),
        ("__consumer_offsets", 500),
    ];
    let replicas = replicas
        .into_iter()
        .map(|(name, mebibytes)| (name, 0, mebibytes * MIB));
    let directory = DirectorySurvey::new(&survey, replicas, true);
    let names = Vec::from_iter(directory.topics.iter().map(|topic| topic.name.as_str()));
    assert_eq!(names, ["runaway", "a", "__consumer_offsets", "consents"]);
    let steps = SharedStep::of_topics(directory.topics.iter());
    assert_eq!(
        Vec::from_iter(steps.iter().map(SharedStep::names)),
        [["runaway"], ["a"]]
    );
}

#[test]
fn a_step_that_empties_a_topic_says_so_and_comes_last() {
    let mut idle = topic("idle", 100, 100, 7);
    let details = idle.partitions[0].details.as_mut().unwrap();
    details.segments.ends.clear();
    details
        .first_younger
        .values_mut()
        .take(5)
        .for_each(|first| *first = i64::MAX);
    let survey = diagnosed(vec![topic("busy", 20, 20, 7), idle]);
    let replicas = [("busy", 0, 20 * MIB), ("idle", 0, 100 * MIB)];
    let directory = DirectorySurvey::new(&survey, replicas.into_iter(), true);
    let steps = SharedStep::of_topics(directory.topics.iter());
    assert_eq!(steps[1].step.settings, ["retention.ms=3d"]);
    assert_eq!(steps[1].freed_bytes, 100 * MIB);
    assert!(steps[1].cautions().contains("all records") && !steps[0].cautions().contains("all records"));
}

#[test]
fn no_time_is_promised_under_a_size_limit() {
    let mut limited = topic("a", 20, 20, 7);
    limited.limits.as_mut().unwrap().size_bytes = Some(21 * MIB);
    let survey = diagnosed(vec![limited, topic("b", 20, 20, 7)]);
    let has_time = survey
        .topics
        .iter()
        .map(|one| render::diagnosis(one, NOW).unwrap().contains("at least"));
    assert_eq!(Vec::from_iter(has_time), [false, true]);
}

#[test]
fn no_trim_deletes_much_of_the_active_segment_for_a_small_closed_one() {
    let grown = |records| {
        let mut grown = topic("grown", records, records, 30);
        grown.partitions[0]
            .details
            .as_mut()
            .unwrap()
            .segments
            .ends
            .truncate(2);
        step(grown)
    };
    assert_eq!(grown(170).unwrap(), ["trim.olderThan=7d"]);
    assert!(!format!("{:?}", grown(160)).contains("trim."));
}
