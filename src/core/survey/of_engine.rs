//! The survey of a topic on an engine, whose segments are known.
use super::{
    DiagnosisTerms, DiskSettings, FUTURE_FROM_MS, LogDetails, NoSafeValue, OffsetSpan, PartitionSurvey,
    PositionSurvey, ReaderSurvey, RetentionAdvice, RetentionLimits, SegmentEnd, Segments, SurveyQuery,
    TopicSurvey, TrimAdvice, UnknownCause,
};
use crate::contract::{
    ObservedPartition, ObservedSegment, ObservedTopic, SegmentList, TrimPolicy, ValueSource,
};
use crate::reason::Reason;
use crate::retention::Role;
use crate::spec_rules::trim_conflict;

impl TopicSurvey {
    /// A topic with these readers, of which `query` may ignore more than the topic does.
    pub fn of_engine(observed: &ObservedTopic, mut readers: Vec<ReaderSurvey>, query: &SurveyQuery) -> Self {
        let cleanup = setting(observed, "cleanup.policy").unwrap_or("delete");
        let mut partitions: Vec<PartitionSurvey> = observed.partitions.iter().map(partition).collect();
        for own in &observed.in_force.partition_config {
            if own
                .config
                .keys()
                .any(|key| key.starts_with("retention.") || key == "cleanup.policy")
                && let Ok(index) = partitions.binary_search_by_key(&own.partition, |one| one.partition)
            {
                partitions[index].limits =
                    limits(|key| Some(&own.config.get(key).or(observed.in_force.config.get(key))?.value));
            }
        }
        let policy = query.policy(&observed.name, observed.readers_policy.clone());
        for reader in &mut readers {
            if matches!(Role::named(reader.kind, &reader.name, &policy), Role::Ignored(_)) {
                reader.ignored.get_or_insert_default();
            }
            add_offline(reader, &partitions);
        }
        Self {
            partitions,
            readers,
            limits: limits(|key| setting(observed, key)),
            compacted: cleanup.contains("compact"),
            min_age_ms: policy.min_age_ms,
            trim_older_than_ms: observed.trim.as_ref().map(|trim| trim.older_than_ms),
            deletion_due_ms: observed.deletion_due_ms,
            resumes_expired_offsets: true,
            ..Self::new(&observed.name)
        }
    }

    /// The partitions whose segments [`advise`](Self::advise) needs: those with bytes, and the first that is
    /// online, for the headroom.
    pub fn partitions_to_list(&self) -> Vec<i32> {
        let online = self.partitions.iter().filter(|one| one.offsets.is_ok());
        let needed = online
            .enumerate()
            .filter(|(index, one)| *index == 0 || one.size_bytes > Some(0));
        needed.map(|(_, one)| one.partition).collect()
    }

    /// Adds the ages of the logs, the diagnosis, the lowest safe value, and what it and trim would free at `now_ms`.
    pub fn advise(
        &mut self,
        observed: &ObservedTopic,
        logs: &[(i32, SegmentList)],
        query: &SurveyQuery,
        now_ms: i64,
    ) {
        self.disk = Some(disk_settings(observed));
        let ages = self.ages_to_diagnose(query.trim_older_than_ms);
        for (number, log) in logs {
            if let Ok(index) = self.partitions.binary_search_by_key(number, |one| one.partition) {
                let limit_ms = self.partitions[index]
                    .limits
                    .or(self.limits)
                    .and_then(|limits| limits.age_ms);
                let stamps = log.segments.iter().map(|segment| segment.largest_timestamp);
                let first = log.segments.first().map(|first| first.first_timestamp);
                self.partitions[index].newest_ms = stamps.max().filter(|ms| *ms >= 0);
                self.partitions[index].oldest_ms = first.filter(|ms| *ms >= 0);
                let found = observed
                    .partitions
                    .binary_search_by_key(number, |one| one.partition);
                let found = found.ok().and_then(|index| observed.partitions.get(index));
                self.partitions[index].details = Some(Box::new(LogDetails {
                    open_transaction: found.and_then(|one| one.last_stable_offset),
                    ..details(&log.segments, &ages, limit_ms, now_ms)
                }));
            }
        }
        let terms = DiagnosisTerms {
            now_ms,
            trim_floor_ms: query.trim_older_than_ms,
            has_all_readers: true,
        };
        self.diagnosis = self.diagnose(terms, observed.health.reason == Reason::DiskFull);
        if setting(observed, "cleanup.policy").is_some_and(|policy| !policy.contains("delete")) {
            self.lowest_safe_ms = Err(NoSafeValue::OnlyCompacted);
            return;
        }
        let headroom_ms = logs.last().map_or(0, |(_, log)| log.headroom_ms);
        let policy = query.policy(&observed.name, observed.readers_policy.clone());
        self.lowest_safe_ms = self.safe_retention_ms(&policy, headroom_ms);
        let has_own_limit = |number: i32| {
            let mut overrides = observed.in_force.partition_config.iter();
            overrides.any(|own| own.partition == number && own.config.contains_key("retention.ms"))
        };
        let freed = |topic: &Self, lowest_ms: i64| -> i64 {
            let logs = logs.iter().filter(|(number, _)| !has_own_limit(*number));
            let freed = logs.filter_map(|(number, log)| {
                let first_kept = first_younger(&log.segments, now_ms.saturating_sub(lowest_ms));
                topic.partition(*number)?.expiring_before(first_kept)
            });
            freed.sum()
        };
        self.saving_bytes = self
            .lowest_safe_ms
            .is_ok()
            .then(|| self.lowering_ms().map_or(0, |ms| freed(self, ms)));
        let outage_ms = query.outage_ms();
        self.advice = self
            .advised_retention_ms(outage_ms)
            .map(|retention_ms| RetentionAdvice {
                retention_ms,
                outage_ms,
                saving_bytes: Some(freed(self, retention_ms)),
            });
        let declared = observed.as_desired();
        let floor_ms = self.proposed_floor_ms(query.trim_older_than_ms).filter(|ms| {
            let trim = TrimPolicy { older_than_ms: *ms };
            trim_conflict(trim, &declared.config, &declared.partition_config).is_none()
        });
        self.trim_advice = floor_ms.map(|older_than_ms| {
            let freed = logs.iter().filter_map(|(number, log)| {
                let partition = self.partition(*number)?;
                let first_kept = first_younger(&log.segments, now_ms.saturating_sub(older_than_ms));
                partition.expiring_before(first_kept.min(self.read_to(partition)?))
            });
            TrimAdvice {
                older_than_ms,
                saving_bytes: Some(freed.sum()),
            }
        });
    }
}

fn setting<'a>(observed: &'a ObservedTopic, key: &str) -> Option<&'a str> {
    Some(&observed.in_force.config.get(key)?.value)
}

fn limits<'a>(value: impl Fn(&str) -> Option<&'a str>) -> Option<RetentionLimits> {
    Some(RetentionLimits::from_settings(
        value("cleanup.policy").unwrap_or("delete"),
        value("retention.ms")?.parse().ok()?,
        value("retention.bytes")?.parse().ok()?,
    ))
}

fn partition(observed: &ObservedPartition) -> PartitionSurvey {
    if observed.log_start < 0 {
        let health = observed.unhealthy.as_ref().map(|health| health.message.clone());
        return PartitionSurvey::new(
            observed.partition,
            Err(health.unwrap_or_else(|| observed.warnings.join("; "))),
        );
    }
    let offsets = OffsetSpan {
        log_start: observed.log_start,
        high_watermark: observed.high_watermark,
    };
    PartitionSurvey {
        size_bytes: Some(observed.size_bytes),
        total_bytes: Some(observed.size_bytes),
        ..PartitionSurvey::new(observed.partition, Ok(offsets))
    }
}

/// Any reader may have unread records on a partition that is offline.
fn add_offline(reader: &mut ReaderSurvey, partitions: &[PartitionSurvey]) {
    for partition in partitions {
        if let Err(why) = &partition.offsets
            && let Err(index) = reader
                .positions
                .binary_search_by_key(&partition.partition, |one| one.partition)
        {
            let unknown = PositionSurvey {
                partition: partition.partition,
                unknown: vec![UnknownCause::Offsets(why.clone())],
                ..PositionSurvey::default()
            };
            reader.positions.insert(index, unknown);
        }
    }
}

/// The base offset of the first segment with a record from `cut_off_ms` on, or without a timestamp.
fn first_younger(segments: &[ObservedSegment], cut_off_ms: i64) -> i64 {
    let mut segments = segments.iter();
    let kept = segments.find(|segment| !(0..cut_off_ms).contains(&segment.largest_timestamp));
    kept.map_or(i64::MAX, |segment| segment.base_offset)
}

fn disk_settings(observed: &ObservedTopic) -> DiskSettings {
    let number = |key: &str| setting(observed, key).and_then(|value| value.parse().ok());
    let is_inherited = |key: &&str| {
        let value = observed.in_force.config.get(*key);
        value.is_none_or(|value| value.source != ValueSource::Topic)
    };
    DiskSettings {
        deletes: setting(observed, "cleanup.policy").is_none_or(|policy| policy.contains("delete")),
        segment_bytes: number("segment.bytes").unwrap_or(1 << 30),
        segment_ms: number("segment.ms").unwrap_or(i64::MAX),
        inherited: DiskSettings::KEYS
            .into_iter()
            .filter(is_inherited)
            .map(str::to_owned)
            .collect(),
        is_declared: observed.owner.is_some(),
        is_exact: true,
        ..DiskSettings::default()
    }
}

/// The details of a log with these segments, for the `ages` of a diagnosis and under a limit by age.
fn details(segments: &[ObservedSegment], ages: &[i64], limit_ms: Option<i64>, now_ms: i64) -> LogDetails {
    let closed = segments.iter().filter(|segment| !segment.active);
    let ends = closed.scan(0_i64, |bytes_before, segment| {
        *bytes_before = bytes_before.saturating_add(segment.size_bytes);
        Some(SegmentEnd {
            offset: segment.next_offset,
            bytes_before: *bytes_before,
        })
    });
    // The time of expiry knows which timestamps the topic ignores.
    let future_ms = now_ms.saturating_add(FUTURE_FROM_MS);
    let late_ms = limit_ms.map(|ms| future_ms.saturating_add(ms));
    let is_future =
        |segment: &&ObservedSegment| segment.largest_timestamp > future_ms && segment.expires_ms > late_ms;
    let due = segments.iter().filter(|segment| segment.deletable.is_some());
    let younger = |age_ms: &i64| (*age_ms, first_younger(segments, now_ms.saturating_sub(*age_ms)));
    LogDetails {
        segments: Segments {
            ends: ends.collect(),
            unseen: None,
        },
        first_younger: ages.iter().map(younger).collect(),
        first_future: segments.iter().find(is_future).map(|segment| segment.base_offset),
        due_bytes: Some(due.map(|segment| segment.size_bytes).sum()),
        expires_ms: segments.first().and_then(|first| first.expires_ms),
        ..LogDetails::default()
    }
}
