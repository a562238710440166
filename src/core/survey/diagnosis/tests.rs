use super::*;
use crate::contract::ReaderKind;
use crate::survey::{
    DeclaredSpec, DirectorySurvey, LogDetails, ManagedBy, OffsetSpan, PartitionSurvey, PositionSurvey,
    ReaderSurvey, ResourceKind, RetentionLimits, SegmentEnd, SharedStep, Survey, TopicOnDisk, TrimAdvice,
    render,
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
    topic.partitions[0].details = Some(Box::new(details));
    with_ages(topic)
}

/// This topic, with the offsets that a survey lists for it.
fn with_ages(mut topic: TopicSurvey) -> TopicSurvey {
    let ages = Diagnosis::ages_needed(&topic, None);
    let log = &mut topic.partitions[0];
    let records = log.offsets.as_ref().unwrap().high_watermark;
    let first_younger = |age_ms| match age_ms {
        ..HOUR_MS => (age_ms, i64::MAX),
        _ => (age_ms, (records - age_ms / HOUR_MS).max(0)),
    };
    log.details.as_mut().unwrap().first_younger = ages.into_iter().map(first_younger).collect();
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
        [["runaway"], ["a"], ["consents"]]
    );
    let cautions = steps
        .iter()
        .map(|one| one.cautions().contains("may be on purpose"));
    assert_eq!(Vec::from_iter(cautions), [false, false, true]);
}

#[test]
fn what_is_kept_for_months_gets_both_steps_and_what_is_kept_for_ever_none() {
    let steps = |name, days| {
        let found = diagnosed(vec![topic(name, 400, 100, days)])
            .topics
            .remove(0)
            .diagnosis
            .unwrap();
        [found.step.is_some(), found.lossy_step.is_some()]
    };
    assert_eq!([steps("a", 60), steps("a", 364)], [[true; 2]; 2]);
    assert_eq!(
        [steps("a", 365), steps("app-store-changelog", 60)],
        [[false; 2]; 2]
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

/// This topic, whose Topic has a blocked change to this value.
fn with_blocked(topic: TopicSurvey, key: &str, value: i64) -> TopicSurvey {
    TopicSurvey {
        managed_by: Some(ManagedBy {
            kind: ResourceKind::Topic,
            namespace: "shop".to_owned(),
            name: topic.name.clone(),
            directory: None,
            paused: false,
        }),
        declared_spec: Some(DeclaredSpec {
            config: [(key.to_owned(), value.to_string())].into(),
            blocked_keys: vec![key.to_owned()],
            ..DeclaredSpec::default()
        }),
        ..topic
    }
}

#[test]
fn a_trim_stays_below_the_retention_that_is_blocked() {
    let lowered = |ms| with_blocked(topic("a", 400, 300, 30), RETENTION_MS, ms);
    assert_eq!(step(topic("a", 400, 300, 30)).unwrap(), ["trim.olderThan=7d"]);
    assert_eq!(step(lowered(DAY_MS)).unwrap(), ["trim.olderThan=1h"]);
    assert_eq!(TrimAdvice::proposed_floor_ms(&lowered(DAY_MS), None), None);
    assert_eq!(
        TrimAdvice::proposed_floor_ms(&lowered(4 * DAY_MS), None),
        Some(3 * DAY_MS)
    );
    assert!(
        step(lowered(0))
            .unwrap_err()
            .contains("blocked change of retention.ms")
    );

    let mut paused = lowered(DAY_MS);
    paused.managed_by.as_mut().unwrap().paused = true;
    assert_eq!(step(paused).unwrap(), ["trim.olderThan=7d"]);
}

#[test]
fn no_limit_is_advised_beside_a_blocked_change_of_another() {
    let unread = |key| {
        let mut unread = with_blocked(topic("a", 400, 0, 30), key, 1);
        unread.readers.clear();
        step(unread)
    };
    assert_eq!(unread(RETENTION_MS).unwrap(), ["retention.ms=3d"]);
    assert!(
        unread(SEGMENT_MS)
            .unwrap_err()
            .contains("blocked change of segment.ms")
    );
}

#[test]
fn a_declared_trim_is_only_shortened() {
    let trimmed = |older_than_ms, log_start| {
        let mut declared = with_blocked(topic("a", 20, 20, 30), SEGMENT_MS, 1);
        declared.trim_older_than_ms = Some(older_than_ms);
        declared.partitions[0].offsets.as_mut().unwrap().log_start = log_start;
        step(declared)
    };
    assert_eq!(trimmed(DAY_MS, 0).unwrap(), ["trim.olderThan=1h"]);
    assert!(trimmed(HOUR_MS, 0).unwrap_err().contains("wait for the trim"));
    assert_eq!(
        trimmed(HOUR_MS, 19).unwrap_err(),
        "a lower trim.olderThan frees it sooner"
    );
}

#[test]
fn what_unread_records_free_comes_with_the_loss_of_each_reader() {
    let lossy = |topic| {
        diagnosed(vec![topic])
            .topics
            .remove(0)
            .diagnosis
            .unwrap()
            .lossy_step
    };
    let step = lossy(topic("a", 400, 100, 30)).unwrap();
    assert_eq!((step.retention_ms, step.frees_bytes), (3 * DAY_MS, 228 * MIB));
    assert_eq!(
        Vec::from_iter(step.losses.iter().map(|loss| (&*loss.name, loss.records))),
        [("billing", 228)]
    );

    assert_eq!(lossy(topic("a", 400, 400, 30)), None);
    let compacted = TopicSurvey {
        compacted: true,
        ..topic("a", 400, 100, 30)
    };
    assert_eq!(lossy(compacted), None);
    let kept = |days| {
        lossy(TopicSurvey {
            min_age_ms: Some(days * DAY_MS),
            ..topic("a", 400, 100, 30)
        })
    };
    assert_eq!(kept(7).unwrap().retention_ms, 7 * DAY_MS);
    assert_eq!(kept(30), None);
}

/// 400 records under a trim after five days, of which `billing` has read so many.
fn trimmed(read: i64) -> TopicSurvey {
    let mut trimmed = TopicSurvey {
        trim_older_than_ms: Some(5 * DAY_MS),
        ..with_blocked(topic("a", 400, read, 30), SEGMENT_MS, 1)
    };
    trimmed.readers[0].positions[0].behind_ms = Some((400 - read) * HOUR_MS);
    with_ages(trimmed)
}

fn on_disk(topic: TopicSurvey) -> TopicOnDisk {
    let replica = ("a", 0, topic.partitions[0].size_bytes.unwrap());
    let mut directory = DirectorySurvey::new(&diagnosed(vec![topic]), [replica].into_iter(), true);
    assert_eq!(directory.freed_bytes, directory.topics[0].freed_bytes);
    directory.topics.remove(0)
}

#[test]
fn what_a_declared_trim_has_yet_to_delete_is_counted_and_is_no_gain_of_a_loss() {
    let waiting = on_disk(trimmed(100));
    assert_eq!(waiting.kept_by.unwrap().0, KeptBy::PendingTrim);
    assert_eq!((waiting.freed_bytes, waiting.step), (100 * MIB, None));
    let advice = waiting.no_advice.unwrap();
    assert!(
        advice.starts_with("the declared trim has yet to delete read records, which frees at least 100"),
        "{advice}"
    );
    assert!(
        advice.contains("wait for the trim") && !advice.contains("catch up"),
        "{advice}"
    );
    // Of the 328 records that are older than its three days, 100 go anyway.
    assert_eq!(waiting.lossy_step.unwrap().frees_bytes, 228 * MIB);

    // Its own olderThan counts, although no step would have that one.
    assert_eq!(on_disk(trimmed(400)).freed_bytes, 280 * MIB);
}

#[test]
fn the_reader_is_the_cause_where_a_declared_trim_has_little_or_nothing_to_delete() {
    let unread = on_disk(trimmed(0));
    assert_eq!(
        (unread.kept_by.unwrap().0, unread.freed_bytes),
        (KeptBy::Reader, 0)
    );
    assert!(unread.no_advice.unwrap().starts_with("let that reader catch up"));

    let little = on_disk(trimmed(10));
    assert_eq!(
        (little.kept_by.unwrap().0, little.freed_bytes),
        (KeptBy::Reader, 10 * MIB)
    );
    assert!(
        little
            .no_advice
            .unwrap()
            .contains("; as for the rest, let that reader")
    );
}

#[test]
fn nothing_is_promised_of_a_trim_that_is_done_or_paused_or_may_have_more_readers() {
    let mut done = trimmed(100);
    done.partitions[0].offsets.as_mut().unwrap().log_start = 100;
    let mut paused = trimmed(100);
    paused.managed_by.as_mut().unwrap().paused = true;
    assert_eq!([done, paused].map(|topic| on_disk(topic).freed_bytes), [0, 0]);

    let mut survey = diagnosed(vec![trimmed(100)]);
    survey.incomplete.push("denied".to_owned());
    survey.diagnose(None);
    assert_eq!(survey.topics[0].diagnosis.as_ref().unwrap().pending_trim_bytes, 0);
}

#[test]
fn min_age_is_named_where_it_alone_keeps_the_bytes() {
    const NAMED: &str = "its records must stay for the 2d of minAge";
    let kept = |records, read| {
        with_ages(TopicSurvey {
            min_age_ms: Some(2 * DAY_MS),
            ..topic("a", records, read, 30)
        })
    };
    assert_eq!(step(kept(20, 20)).unwrap_err(), NAMED);
    let without_readers = TopicSurvey {
        readers: Vec::new(),
        ..kept(20, 0)
    };
    assert_eq!(step(without_readers).unwrap_err(), NAMED);
    let at_its_floor = TopicSurvey {
        trim_older_than_ms: Some(2 * DAY_MS),
        ..with_blocked(kept(20, 20), SEGMENT_MS, 1)
    };
    assert_eq!(step(at_its_floor).unwrap_err(), NAMED);

    assert_eq!(step(kept(100, 100)).unwrap(), ["trim.olderThan=2d"]);
    assert!(step(kept(100, 0)).unwrap_err().ends_with("has most to read"));
    let mut survey = diagnosed(vec![kept(100, 100)]);
    survey.diagnose(Some(7 * DAY_MS));
    assert_eq!(
        survey.topics[0].diagnosis.as_ref().unwrap().no_step.as_deref(),
        Some("no whole segment is known to be read and old enough")
    );
}
