use super::*;
use crate::contract::{ReaderKind, ReadersPolicy, Urgency};
use crate::retention::DEFAULT_OUTAGE_MS;

const MINUTE: i64 = 60_000;
const HOUR: i64 = 60 * MINUTE;
const DAY: i64 = 24 * HOUR;
const NOW: i64 = 1_000 * DAY;

/// 100 records of 1,000 bytes over the last ten days, on three replicas, kept for 30 days.
fn topic(readers: Vec<ReaderSurvey>) -> TopicSurvey {
    let offsets = OffsetSpan {
        log_start: 0,
        high_watermark: 100,
    };
    TopicSurvey {
        replicas: 3,
        partitions: vec![PartitionSurvey {
            size_bytes: Some(100_000),
            total_bytes: Some(300_000),
            oldest_ms: Some(NOW - 10 * DAY),
            newest_ms: Some(NOW),
            ..PartitionSurvey::new(0, Ok(offsets))
        }],
        limits: Some(RetentionLimits::from_settings("delete", 30 * DAY, -1)),
        readers,
        ..TopicSurvey::new("orders")
    }
}

fn group(name: &str, position: i64, behind_ms: i64) -> ReaderSurvey {
    let lag = 100 - position;
    let position = PositionSurvey {
        position: Some(position),
        lag: Some(lag),
        unread: lag,
        behind_ms: (lag > 0).then_some(behind_ms),
        headroom_ms: (lag > 0).then_some(30 * DAY - behind_ms),
        ..PositionSurvey::default()
    };
    ReaderSurvey {
        live: Some(false),
        ..ReaderSurvey::new(ReaderKind::Group, name, vec![position])
    }
}

fn survey(topic: TopicSurvey) -> Survey {
    Survey {
        at_ms: NOW,
        topics: vec![topic],
        ..Survey::default()
    }
}

fn safe(readers: Vec<ReaderSurvey>) -> Result<i64, NoSafeValue> {
    safe_retention_ms(&topic(readers), &ReadersPolicy::default(), 6 * MINUTE)
}

fn kinds(topic: TopicSurvey) -> Vec<(FindingKind, i64)> {
    let findings = survey(topic).findings("");
    findings
        .iter()
        .map(|finding| (finding.kind, finding.bytes))
        .collect()
}

#[test]
fn the_safe_value_covers_the_slowest_counted_reader_and_is_round() {
    assert_eq!(safe(vec![group("a", 100, 0)]), Ok(15 * MINUTE));
    assert_eq!(
        safe(vec![group("a", 90, DAY), group("b", 70, 3 * DAY)]),
        Ok(73 * HOUR)
    );
    assert_eq!(safe(vec![group("a", 90, DAY - 11 * MINUTE)]), Ok(DAY));
    assert_eq!(safe(vec![group("a", 90, DAY - 10 * MINUTE)]), Ok(25 * HOUR));
    let ignored = ReaderSurvey {
        ignored: Some(String::new()),
        ..group("b", 0, 10 * DAY)
    };
    assert_eq!(safe(vec![group("a", 90, DAY), ignored.clone()]), Ok(25 * HOUR));
    assert_eq!(safe(vec![ignored]), Err(NoSafeValue::NoReaders));
}

#[test]
fn no_value_is_recommended_on_an_unknown_figure() {
    let mut reader = group("a", 90, DAY);
    reader.positions[0]
        .unknown
        .push(UnknownCause::NextRecord("denied".to_owned()));
    assert_eq!(
        safe(vec![reader]).unwrap_err().to_string(),
        "group a, partition 0: the age of the next record is unknown: denied"
    );
}

#[test]
fn only_whole_segments_count_as_saving() {
    let partition = topic(Vec::new()).partitions.remove(0);
    let saving = |first_kept, max_bytes, least_log_bytes| {
        let mut details = LogDetails::default();
        details.segments.unseen = Some(UnseenSegments {
            max_bytes,
            least_log_bytes,
        });
        let partition = PartitionSurvey {
            details: Some(Box::new(details)),
            ..partition.clone()
        };
        partition.on_all_replicas(partition.expiring_before(first_kept)?)
    };
    assert_eq!(saving(90, 20_000, Some(100_000)), Some(210_000));
    assert_eq!(saving(90, 20_000, Some(50_000)), Some(75_000));
    assert_eq!(saving(90, 20_000, None), None);
    assert_eq!(saving(90, 1 << 30, Some(100_000)), Some(0));
    assert_eq!(saving(100, 1 << 30, None), Some(300_000));
}

#[test]
fn the_last_record_that_is_read_changes_neither_advice_nor_rank() {
    let [behind, at_end] = [group("a", 99, 1_000), group("a", 100, 0)].map(|reader| TopicSurvey {
        lowest_safe_ms: Ok(HOUR),
        ..topic(vec![ReaderSurvey {
            live: Some(true),
            ..reader
        }])
    });
    assert_eq!(
        [&behind, &at_end].map(|one| RetentionAdvice::value_for(one, DEFAULT_OUTAGE_MS)),
        [Some(4 * DAY); 2]
    );
    let limit_ms = at_end.limits.unwrap().age_ms;
    assert_eq!(at_end.headroom_ms(), limit_ms);
    assert_eq!(at_end.urgency(), Urgency::new(0, limit_ms, false, 0));
}

#[test]
fn each_finding_has_its_cause_and_the_most_bytes_come_first() {
    assert_eq!(kinds(topic(Vec::new())), [(FindingKind::NoReaders, 300_000)]);
    assert_eq!(kinds(topic(vec![group("a", 99, MINUTE)])), []);
    let mut read = topic(vec![group("a", 90, 2 * DAY), group("b", 20, 8 * DAY)]);
    read.advice = Some(RetentionAdvice {
        retention_ms: 11 * DAY,
        outage_ms: DEFAULT_OUTAGE_MS,
        saving_bytes: Some(60_000),
    });
    let expected = [
        (FindingKind::AbandonedGroup, 240_000),
        (FindingKind::ReadByAll, 60_000),
        (FindingKind::StoppedGroup, 30_000),
    ];
    assert_eq!(kinds(read.clone()), expected);
    let incomplete = Survey {
        incomplete: vec!["denied".to_owned()],
        ..survey(read)
    };
    assert_eq!(incomplete.findings(""), []);

    let mut overdue = topic(vec![group("a", 100, 0)]);
    overdue.limits = Some(RetentionLimits::from_settings("delete", 4 * DAY, -1));
    assert_eq!(kinds(overdue), [(FindingKind::PastRetention, 180_000)]);
    let mut idle = topic(vec![group("a", 100, 0)]);
    (idle.partitions[0].oldest_ms, idle.partitions[0].newest_ms) =
        (Some(NOW - 40 * DAY), Some(NOW - 30 * DAY));
    assert_eq!(kinds(idle), [(FindingKind::NoWrites, 300_000)]);
}

#[test]
fn a_job_between_two_runs_is_a_finding_only_with_less_than_a_week_left() {
    let mut job = group("job", 90, 11 * HOUR);
    assert_eq!(kinds(topic(vec![job.clone()])), []);
    job.positions[0].headroom_ms = Some(6 * DAY);
    assert_eq!(kinds(topic(vec![job])), [(FindingKind::StoppedGroup, 30_000)]);
}

#[test]
fn a_job_is_stopped_only_by_the_partitions_that_it_has_begun() {
    for (position, is_stopped) in [(100, false), (90, true)] {
        let mut job = group("job", position, 2 * DAY);
        job.positions.push(PositionSurvey {
            partition: 1,
            unread: 6,
            behind_ms: Some(DAY),
            unknown: vec![UnknownCause::NoCommit],
            ..PositionSurvey::default()
        });
        let found = kinds(topic(vec![job]));
        assert_eq!(
            found.iter().any(|(kind, _)| *kind == FindingKind::StoppedGroup),
            is_stopped
        );
    }
}

#[test]
fn the_size_limit_counts_at_the_rate_of_arrivals() {
    let after = |headroom_bytes, arrived| {
        let mut position = group("a", 90, DAY).positions.remove(0);
        position.headroom_bytes = Some(headroom_bytes);
        position.limit_by_arrivals(arrived, 1_000);
        position.headroom_ms
    };
    assert_eq!(after(6_000, 100), Some(MINUTE));
    assert_eq!(after(6_000, 0), Some(29 * DAY));
    assert_eq!(after(0, 0), Some(0));
}

/// The losses after each survey, which has a position, a log start and the age of the next record.
fn losses(surveys: &[(i64, i64, i64)]) -> Vec<(i64, i64, bool)> {
    let mut tracker = LossTracker::default();
    let found = surveys.iter().flat_map(|&(position, log_start, behind_ms)| {
        let mut topic = topic(vec![group("a", position, behind_ms)]);
        topic.partitions[0].offsets = Ok(OffsetSpan {
            log_start,
            high_watermark: 100,
        });
        tracker.observe(&survey(topic)).lost
    });
    found
        .map(|loss| (loss.offsets.start, loss.offsets.end, loss.certain))
        .collect()
}

#[test]
fn a_purge_behind_a_live_consumer_that_then_commits_the_end_is_a_possible_loss() {
    for (name, expected) in [
        ("orders", vec![(20..100, false)]),
        ("app-repartition", Vec::new()),
    ] {
        let mut tracker = LossTracker::default();
        let found = [(20, 0), (100, 100)]
            .into_iter()
            .flat_map(|(position, log_start)| {
                let mut topic = topic(vec![group("a", position, DAY)]);
                (topic.name, topic.readers[0].live) = (name.to_owned(), Some(true));
                topic.partitions[0].offsets = Ok(OffsetSpan {
                    log_start,
                    high_watermark: 100,
                });
                tracker.observe(&survey(topic)).lost
            });
        let found: Vec<_> = found.map(|loss| (loss.offsets, loss.certain)).collect();
        assert_eq!(found, expected);
    }
}

#[test]
fn a_size_that_one_poll_cannot_read_explains_no_deletion() {
    for (name, sizes, is_reported) in [
        ("orders", [Some(100_000), None], false),
        ("orders", [None, None], true),
        ("app-repartition", [None, None], false),
    ] {
        let mut tracker = LossTracker::default();
        let polls = [(20, 0), (100, 100)].into_iter().zip(sizes);
        let found = polls.flat_map(|((position, log_start), size_bytes)| {
            let mut topic = topic(vec![group("a", position, 0)]);
            (topic.name, topic.readers[0].live) = (name.to_owned(), Some(true));
            topic.limits = Some(RetentionLimits::from_settings("delete", -1, 1 << 30));
            topic.partitions[0].size_bytes = size_bytes;
            topic.partitions[0].offsets = Ok(OffsetSpan {
                log_start,
                high_watermark: 100,
            });
            tracker.observe(&survey(topic)).lost
        });
        assert_eq!(found.count() > 0, is_reported, "{name} {sizes:?}");
    }
}

#[test]
fn each_lost_record_is_reported_once_also_from_before_the_first_survey() {
    let surveys = [
        (5, 10, 0),
        (5, 12, 0),
        (5, 12, 0),
        (15, 12, 0),
        (15, 18, 0),
        (0, 0, 0),
        (1, 4, 0),
    ];
    assert_eq!(
        losses(&surveys),
        [(5, 10, true), (10, 12, true), (15, 18, true), (1, 4, true)]
    );
}

#[test]
fn a_reader_that_passed_expired_records_between_two_surveys_may_have_lost_them() {
    assert_eq!(
        losses(&[(3, 0, 31 * DAY), (100, 9, 0), (100, 9, 0)]),
        [(3, 9, false)]
    );
    assert_eq!(
        losses(&[(3, 0, DAY), (100, 9, 0)]),
        [],
        "a client deleted what it had read"
    );
}

#[test]
fn the_advised_value_allows_for_an_outage_and_lowers_the_limit() {
    let stopped = TopicSurvey {
        lowest_safe_ms: Ok(25 * HOUR),
        ..topic(vec![group("a", 90, DAY)])
    };
    assert_eq!(
        RetentionAdvice::value_for(&stopped, HOUR),
        Some(8 * DAY),
        "its offsets last for a week"
    );
    let trimmed = TopicSurvey {
        trim_older_than_ms: Some(8 * DAY),
        ..stopped
    };
    assert_eq!(RetentionAdvice::value_for(&trimmed, HOUR), None);
    let advised = |mut readers: Vec<ReaderSurvey>, outage_ms| {
        readers.iter_mut().for_each(|reader| reader.live = Some(true));
        let mut topic = topic(readers);
        topic.lowest_safe_ms = safe_retention_ms(&topic, &ReadersPolicy::default(), 6 * MINUTE);
        RetentionAdvice::value_for(&topic, outage_ms)
    };
    assert_eq!(advised(vec![group("a", 100, 0)], 3 * DAY), Some(4 * DAY));
    assert_eq!(advised(vec![group("a", 90, 25 * HOUR)], 3 * DAY), Some(5 * DAY));
    assert_eq!(advised(vec![group("a", 90, 90 * MINUTE)], HOUR), Some(3 * HOUR));
    assert_eq!(advised(vec![group("a", 90, DAY)], 0), Some(25 * HOUR));
    assert_eq!(advised(vec![group("a", 10, 27 * DAY)], 3 * DAY), None);
    assert_eq!(advised(Vec::new(), 3 * DAY), None);
}

#[test]
fn nothing_that_deletes_is_advised_for_state() {
    let idle = |name: &str, policy: &str, retention_ms| {
        let mut topic = topic(vec![group("a", 100, 0)]);
        topic.name = name.to_owned();
        topic.limits = Some(RetentionLimits::from_settings(policy, retention_ms, -1));
        topic.compacted = policy.contains("compact");
        topic.lowest_safe_ms = Ok(15 * MINUTE);
        topic.partitions[0].newest_ms = Some(NOW - 40 * DAY);
        let advises_deletion = survey(topic.clone()).findings("")[0]
            .next_step
            .words
            .contains("delete");
        let lowers = RetentionAdvice::value_for(&topic, DEFAULT_OUTAGE_MS).is_some();
        [
            lowers,
            TrimAdvice::proposed_floor_ms(&topic, None).is_some(),
            advises_deletion,
        ]
    };
    assert_eq!(idle("orders", "delete", 90 * DAY), [true; 3]);
    assert_eq!(idle("audit", "delete", -1), [false; 3]);
    assert_eq!(idle("audit", "delete", 365 * DAY), [false; 3]);
    assert_eq!(idle("audit", "delete", i64::MAX), [false; 3]);
    assert_eq!(idle("balances", "compact,delete", 90 * DAY), [false; 3]);
    for name in [
        "_schemas",
        "app-store-changelog",
        "connect-offsets",
        "schema-history.shop",
        "orders.DLT",
        "orders-dlq",
    ] {
        assert_eq!(idle(name, "delete", 90 * DAY), [false; 3], "{name}");
    }
}

#[test]
fn a_reader_that_is_about_to_lose_records_comes_before_larger_findings() {
    let close = group("close", 99, 30 * DAY - 10 * HOUR);
    let findings = survey(topic(vec![group("far", 20, 8 * DAY), close])).findings("");
    assert_eq!(findings[0].group.as_deref(), Some("close"));
}

#[test]
fn advice_needs_a_lasting_reader_and_respects_min_age_and_tables() {
    let read_by = |name| topic(vec![group(name, 100, 0)]);
    assert_eq!(
        TrimAdvice::proposed_floor_ms(&read_by("console-consumer-1"), None),
        None
    );
    assert_eq!(
        TrimAdvice::proposed_floor_ms(&read_by("app-global-consumer"), None),
        None
    );
    let source = TopicSurvey {
        is_table_source: true,
        ..read_by("a")
    };
    assert_eq!(TrimAdvice::proposed_floor_ms(&source, None), None);
    let kept = TopicSurvey {
        min_age_ms: Some(20 * DAY),
        ..read_by("a")
    };
    assert_eq!(TrimAdvice::proposed_floor_ms(&kept, None), Some(20 * DAY));
    assert_eq!(TrimAdvice::proposed_floor_ms(&kept, Some(DAY)), None);
}

#[test]
fn dead_letters_that_are_about_to_expire_unread_get_the_value_to_raise_to() {
    let mut letters = TopicSurvey {
        name: "orders.DLT".to_owned(),
        ..topic(Vec::new())
    };
    letters.partitions[0].oldest_ms = Some(NOW - 30 * DAY + 4 * HOUR);
    let finding = survey(letters).findings("").remove(0);
    assert!(finding.message.ends_with("expire in 4h"), "{finding:?}");
    assert!(finding.next_step.words.ends_with("(33d)"), "{finding:?}");
}

#[test]
fn headroom_is_low_under_an_hour_and_under_a_quarter_of_either_limit() {
    let is_low = |(age_ms, size_bytes), behind_ms, headroom_ms, headroom_bytes| {
        let position = PositionSurvey {
            behind_ms: Some(behind_ms),
            headroom_ms: Some(headroom_ms),
            headroom_bytes,
            ..PositionSurvey::default()
        };
        position.is_headroom_low(RetentionLimits { age_ms, size_bytes }, HOUR)
    };
    let (short, busy) = ((Some(HOUR), None), (Some(7 * DAY), Some(1_000)));
    assert!(!is_low(short, 40 * MINUTE, 20 * MINUTE, None));
    assert!(is_low(short, 50 * MINUTE, 10 * MINUTE, None));
    assert!(
        !is_low(busy, 0, 20 * MINUTE, Some(990)),
        "it keeps up with a topic that holds 20 minutes"
    );
    assert!(is_low(busy, 0, 4 * MINUTE, Some(200)));
    assert!(!is_low(busy, 0, 2 * HOUR, Some(200)));
}

#[test]
fn a_group_that_is_gone_needs_its_offsets_restored_unless_the_storage_resumes_them() {
    for (is_gone, resumes_expired_offsets, first_step) in [
        (false, false, "start its consumers"),
        (true, false, "restore its offsets"),
        (true, true, "start its consumers"),
    ] {
        let mut stopped = group("a", 90, 2 * DAY);
        stopped.positions[0].is_gone = is_gone;
        let topic = TopicSurvey {
            resumes_expired_offsets,
            ..topic(vec![stopped])
        };
        let step = &survey(topic).findings("")[0].next_step.to_string();
        assert!(step.starts_with(first_step), "{step}");
    }
}

#[test]
fn a_group_that_has_lost_records_is_reset_on_those_partitions_before_it_starts() {
    let mut stopped = group("a", 90, DAY);
    stopped.positions.push(PositionSurvey {
        partition: 1,
        lost: 5,
        ..stopped.positions[0].clone()
    });
    let step = survey(topic(vec![stopped])).findings("")[0].next_step.to_string();
    let (reset, _) = step.split_once("; then start its consumers").expect(&step);
    assert!(reset.contains(":1 --reset-offsets --to-earliest"), "{step}");
}

#[test]
fn a_proposed_trim_requires_no_group_that_is_gone() {
    let mut gone = group("once", 100, 0);
    gone.positions[0].is_gone = true;
    let advice = TrimAdvice {
        older_than_ms: DAY,
        saving_bytes: None,
    };
    let lines = advice.manifest(&topic(vec![group("billing", 100, 0), gone]), None);
    assert_eq!(lines[2..], ["readers:", "  required:", "  - 'billing'"]);
}

#[test]
fn after_a_loss_only_a_limit_that_is_near_the_reader_is_to_be_raised() {
    let step = |live, behind_ms, size_bytes| {
        let mut reader = group("a", 90, behind_ms);
        (reader.live, reader.positions[0].lost) = (Some(live), 400);
        let mut topic = topic(vec![reader]);
        topic.limits.as_mut().unwrap().size_bytes = size_bytes;
        survey(topic).findings("")[0].next_step.to_string()
    };
    let running = step(true, 12 * HOUR, None);
    assert!(running.contains("--to-earliest") && running.ends_with("let it catch up"));
    assert!(!step(false, 12 * HOUR, None).contains("raise"));
    assert!(step(true, 12 * HOUR, Some(1 << 20)).ends_with("or raise retention.bytes to 2097152"));

    assert!(step(true, 29 * DAY, None).ends_with("(33d)"));
    assert!(step(false, 25 * DAY, None).contains("(33d)"));
}
