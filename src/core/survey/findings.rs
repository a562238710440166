//! What stands out in a survey, each with a next step.
use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};

use serde::{Deserialize, Serialize};

use super::diagnosis::{FUTURE_CURE, IGNORE_FUTURE, SECONDS_CURE};
use super::losses::reset_command;
use super::{
    CommandLines, GoesEarly, InternalTopic, KeptBy, NextStep, PartitionSurvey, ReaderSurvey, RetentionAdvice,
    RetentionLimits, Survey, TopicSurvey, render, reset_to_earliest,
};
use crate::contract::ReaderKind;
use crate::keys::{CLEANUP_POLICY, RETENTION_BYTES, RETENTION_MS};
use crate::retention::{is_short_headroom, is_uuid, step_for_reader};
use crate::state_topics::StateOwner;
use crate::text;
use crate::units::{
    DAY_MS, HOUR_MS, MINUTE_MS, about_bytes, about_duration_ms, scaled, show_bytes, show_duration_ms,
    show_limit_ms,
};

/// A group without members is stopped once its next record is this old, ms.
const STOPPED_AFTER_MS: i64 = HOUR_MS;
/// A stopped group that is less behind than this, and has a week left, is taken for a job between two runs, ms.
const BETWEEN_RUNS_MS: i64 = 2 * DAY_MS;
/// A stopped group is abandoned from this age on: Kafka's default of `offsets.retention.minutes`, ms.
pub(super) const ABANDONED_AFTER_MS: i64 = 7 * DAY_MS;
/// A transaction is worth a finding once its first record is this old: the default `transaction.timeout.ms`, ms.
const OPEN_TOO_LONG_MS: i64 = MINUTE_MS;
/// A reader is worth a finding so long before it may miss a deletion. An earlier one would be about nightly jobs, ms.
const TOMBSTONE_ALERT_MS: i64 = HOUR_MS;
/// A topic is idle once its newest record is this old, ms.
const IDLE_AFTER_MS: i64 = 30 * DAY_MS;
/// A record is overdue only this long after its limit, so that the next pass has had its turn, ms.
const OVERDUE_AFTER_MS: i64 = 600_000;

/// The kind of a [`TopicFinding`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum FindingKind {
    /// A lower `retention.ms` frees records that every reader has read.
    ReadByAll,
    /// A group without members is two days behind, or an hour if it has less than a week left.
    StoppedGroup,
    /// A group without members is a week behind, or has lost records.
    AbandonedGroup,
    /// The topic holds records and has no counted reader.
    NoReaders,
    /// Its newest record is 30 days old.
    NoWrites,
    /// The topic holds records that are older than twice its `retention.ms`.
    PastRetention,
    /// A reader that runs has lost or skipped records, or is close to a loss; or one that stands still may soon miss a deletion.
    ReaderInDanger,
    /// A reader stands before a transaction that has been open for a minute.
    OpenTransaction,
    /// The limits in force delete records that are younger than `minAge`.
    BelowMinAge,
    /// A record with a timestamp in the future keeps `retention.ms` from deleting.
    FutureTimestamp,
    /// A partition holds twice its `retention.bytes`, because its segments are larger than that.
    OverSizeLimit,
    /// Segments stay on disk because they are not uploaded to remote storage.
    UploadsPending,
    /// Its records are dated to 1970, so they expire at once.
    TimestampsInSeconds,
    /// The topic is named like the topic of a program that requires other settings, or is Kafka's own and has a limit.
    StateAtRisk,
}

impl FindingKind {
    /// Whether bytes stay beyond a limit.
    pub fn is_stall(self) -> bool {
        matches!(
            self,
            Self::PastRetention | Self::FutureTimestamp | Self::OverSizeLimit | Self::UploadsPending
        )
    }
}

/// Something about a topic that is worth acting on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TopicFinding {
    pub kind: FindingKind,
    pub topic: String,
    /// The group that it is about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// An estimate of the bytes concerned, on all replicas; 0 where sizes are unknown.
    pub bytes: i64,
    /// What is so, without the name of the topic.
    pub message: String,
    /// What to do about it.
    pub next_step: NextStep,
}

/// See [`Survey::findings`].
pub(super) fn of_survey(survey: &Survey, flags: CommandLines<'_>) -> Vec<TopicFinding> {
    let (now_ms, is_full) = (survey.at_ms, survey.full_volume().is_some());
    let mut ranked = Vec::from_iter(
        of_internal_topics(survey)
            .into_iter()
            .map(|finding| ((1, 0), finding)),
    );
    for topic in survey.topics.iter().filter(|topic| !topic.internal) {
        let inspection = Inspection {
            topic,
            now_ms,
            flags,
            is_full,
        };
        let findings = inspection.findings().into_iter();
        // Of two readers with one name, the first counts.
        let readers = Vec::from_iter(topic.counted()).into_iter().rev();
        let readers = HashMap::<_, _>::from_iter(readers.map(|reader| (&reader.name, reader)));
        for finding in findings {
            let reader = finding
                .group
                .as_ref()
                .and_then(|group| readers.get(group).copied());
            ranked.push((inspection.danger(&finding, reader), finding));
        }
    }
    ranked.sort_by_key(|(danger, finding)| (*danger, Reverse(finding.bytes)));
    ranked.into_iter().map(|(_, finding)| finding).collect()
}

/// The findings on Kafka's own topics, where only a limit is one.
fn of_internal_topics(survey: &Survey) -> Vec<TopicFinding> {
    let listed = survey.topics.iter().filter(|topic| topic.internal);
    let listed = listed.filter_map(|topic| InternalTopic::at_risk(&topic.name, topic.limits?));
    let unlisted = survey
        .internal_at_risk
        .iter()
        .filter(|topic| survey.topic(&topic.name).is_none());
    listed
        .chain(unlisted.cloned())
        .filter_map(|topic| topic.finding())
        .collect()
}

/// The search for findings in one topic, with a method for each kind.
struct Inspection<'a> {
    topic: &'a TopicSurvey,
    now_ms: i64,
    /// What a command needs to reach its backend.
    flags: CommandLines<'a>,
    /// Whether the engine's volume is full. It refuses records then, so no advice may wait for a write.
    is_full: bool,
}

impl Inspection<'_> {
    fn findings(&self) -> Vec<TopicFinding> {
        // Whatever else stands out in such a topic follows from its timestamps.
        if let Some(finding) = self.timestamps_in_seconds() {
            return vec![finding];
        }
        let mut findings = Vec::from_iter(self.read_by_all());
        for reader in self.topic.counted() {
            findings.extend(
                self.stopped_group(reader)
                    .or_else(|| self.reader_in_danger(reader)),
            );
            findings.extend(self.skipped_records(reader));
            findings.extend(self.misses_deletions(reader));
            findings.extend(self.open_transaction(reader));
        }
        findings.extend(self.state_at_risk().or_else(|| self.no_readers()));
        findings.extend(self.no_writes());
        if let Some(mut stall) = self.past_retention().or_else(|| self.kept_too_long()) {
            if self.is_full
                && let Some(step) = render::step_on_full_volume(self.topic, self.flags)
            {
                stall.next_step = step;
            }
            findings.push(stall);
        }
        findings.extend(self.below_min_age());
        findings
    }

    fn finding(
        &self,
        kind: FindingKind,
        bytes: i64,
        message: String,
        next_step: impl Into<NextStep>,
    ) -> TopicFinding {
        TopicFinding {
            kind,
            topic: self.topic.name.clone(),
            group: None,
            bytes,
            message,
            next_step: next_step.into(),
        }
    }

    /// A finding about the bytes that `reader` has not read.
    fn of_reader(
        &self,
        kind: FindingKind,
        reader: &ReaderSurvey,
        message: String,
        next_step: String,
    ) -> TopicFinding {
        TopicFinding {
            group: Some(reader.name.clone()),
            ..self.finding(kind, self.topic.unread_bytes(reader), message, next_step)
        }
    }

    fn filled(&self) -> impl Iterator<Item = &PartitionSurvey> {
        self.topic
            .partitions
            .iter()
            .filter(|partition| !partition.is_empty())
    }

    fn read_by_all(&self) -> Option<TopicFinding> {
        let advice = self.topic.advice?;
        let (advised, bytes) = (show_duration_ms(advice.retention_ms), advice.saving_bytes?);
        let message = format!(
            "retention.ms={advised} would free at least {} that every known reader has read, and lets each stop for {}; {}",
            about_bytes(bytes),
            show_duration_ms(advice.outage_ms),
            RetentionAdvice::assumption(self.topic)
        );
        let command = self.command("plan", &format!("--set retention.ms={advised}"));
        let next_step = NextStep::with_command("check the value", command);
        (bytes > 0).then(|| self.finding(FindingKind::ReadByAll, bytes, message, next_step))
    }

    /// `tidemark plan` or `tidemark apply` for this topic.
    fn command(&self, name: &str, arguments: &str) -> String {
        let topic = text::shell_word(&self.topic.name);
        format!("{} --topic {topic} {arguments}", self.flags.lead(name))
    }

    /// A step that deletes records, or why none is advised.
    fn unless_state(&self, step: &str) -> String {
        match self.topic.looks_like_state() {
            Some(why) => format!("nothing is advised: {why}, so its records may be needed again"),
            None => match self.topic.min_age_ms {
                Some(ms) => format!(
                    "nothing is advised: its records must stay for the {} of minAge",
                    show_duration_ms(ms)
                ),
                None => step.to_owned(),
            },
        }
    }

    /// How pressing a finding is, least first: a reader's loss, a loss within a day, an open transaction,
    /// stalled retention, the rest.
    fn danger(&self, finding: &TopicFinding, reader: Option<&ReaderSurvey>) -> (u8, i64) {
        match reader.map(|reader| (reader.lost(), reader.shown_headroom_ms())) {
            _ if finding.kind == FindingKind::OpenTransaction => (2, 0),
            _ if matches!(
                finding.kind,
                FindingKind::BelowMinAge | FindingKind::TimestampsInSeconds
            ) =>
            {
                (0, 0)
            }
            _ if finding.kind == FindingKind::StateAtRisk => (1, 0),
            _ if reader.is_some_and(|reader| reader.owed() > reader.unread()) => (0, 0),
            // Other topics without readers lose their oldest records all the time, and are meant to.
            _ if finding.kind == FindingKind::NoReaders && self.topic.looks_like_state().is_some() => {
                self.unread_expires_in_ms().map_or((4, 0), |left_ms| (1, left_ms))
            }
            Some((1.., _)) => (0, 0),
            Some((_, Some(left_ms))) if left_ms < DAY_MS => (1, left_ms),
            _ if finding.kind.is_stall() => (3, 0),
            _ => (4, 0),
        }
    }

    /// What keeps a stopped group from skipping to the end of the log under `auto.offset.reset=latest`.
    fn before_a_start(&self, reader: &ReaderSurvey) -> Option<String> {
        let is_gone = reader.positions.iter().any(|one| one.is_gone);
        let lacks_offsets = reader.required && reader.positions.iter().all(|one| one.position.is_none());
        if reader.kind.is_group() && (is_gone || lacks_offsets) && !self.topic.resumes_expired_offsets {
            let step = "restore its offsets (tidemark explain ReaderVanished), or it may skip what is unread";
            let proviso = if is_gone { "" } else { "unless it is new, " };
            return Some(format!("{proviso}{step}"));
        }
        let out_of_range = reader.positions.iter().filter(|one| one.lost > 0);
        let partitions = Vec::from_iter(out_of_range.map(|one| one.partition));
        (reader.kind == ReaderKind::Group && !partitions.is_empty()).then(|| {
            let reset = reset_to_earliest(&self.topic.name, &reader.name, &partitions);
            format!("{reset}, or it may skip what is left")
        })
    }

    fn stopped_group(&self, reader: &ReaderSurvey) -> Option<TopicFinding> {
        let (behind_ms, lost) = (reader.behind_ms().unwrap_or(0), reader.lost());
        let is_behind = match reader.positions.iter().any(|one| one.position.is_some()) {
            true => reader.begun().any(|one| one.behind_ms >= Some(STOPPED_AFTER_MS)),
            false => behind_ms >= STOPPED_AFTER_MS,
        };
        if reader.live != Some(false) || (!is_behind && lost == 0) {
            return None;
        }
        let mut message = format!("{} is stopped", reader.kind.named(&reader.name));
        if behind_ms > 0 {
            let is_bound = reader.is_age_bound()
                || reader
                    .positions
                    .iter()
                    .any(|one| one.position.is_none() && one.unread > 0);
            let bound = if is_bound { "at most " } else { "" };
            message.push_str(&format!(" and is {bound}{} behind", about_duration_ms(behind_ms)));
        }
        if let Some(loss) = loss(reader) {
            message.push_str(&format!("; {loss}"));
        }
        let ignore = if reader.required {
            "take it off readers.required".to_owned()
        } else {
            let flag = text::flag_with("ignore-group", &reader.name);
            format!("list it under readers.ignored (topics, plan: {flag})")
        };
        let has_time = lost == 0
            && reader.headroom_bytes().is_none()
            && reader.headroom_ms() >= Some(ABANDONED_AFTER_MS);
        let raise = match has_time {
            true => String::new(),
            false => self.or_raise(reader),
        };
        let restore = self.before_a_start(reader).map(|step| format!("{step}; then "));
        let is_between_runs = behind_ms < BETWEEN_RUNS_MS && !reader.is_gone() && reader.is_reported();
        if is_between_runs && has_time && restore.is_none() {
            return None;
        }
        let restore = restore.unwrap_or_default();
        let next_step = match reader.is_reported() {
            true => format!("{restore}start its consumers{raise}; if it is abandoned, {ignore}"),
            false if is_uuid(&reader.name) => format!(
                "its name makes it a throw-away group, which counts until its offsets expire; if it is a real reader, list it \
                 under readers.required, and otherwise {ignore}"
            ),
            false => format!(
                "it is a throw-away group, which counts until its offsets expire; delete it, or {ignore}"
            ),
        };
        let kind = if lost > 0 || behind_ms >= ABANDONED_AFTER_MS {
            FindingKind::AbandonedGroup
        } else {
            FindingKind::StoppedGroup
        };
        Some(self.of_reader(kind, reader, message, next_step))
    }

    fn reader_in_danger(&self, reader: &ReaderSurvey) -> Option<TopicFinding> {
        let limit_ms = self
            .tightest_for(reader)
            .and_then(|one| self.topic.limits_on(one)?.age_ms);
        let is_close = reader.backlog().lag > 0
            && reader
                .headroom_ms()
                .is_some_and(|ms| is_short_headroom(ms, limit_ms));
        // A declared reader is as far behind as it is declared to be.
        if reader.live.is_none() || !(is_close || reader.lost() > 0) {
            return None;
        }
        let message = format!(
            "{} has unread records; {}",
            reader.kind.named(&reader.name),
            loss(reader)?
        );
        let step = step_for_reader(reader.is_gone());
        let reset = self
            .before_a_start(reader)
            .filter(|_| reader.lost() > 0 && !reader.is_gone());
        let reset = reset.map_or_default(|reset| format!("stop it, and {reset}; then "));
        let next_step = match self.or_raise(reader) {
            raise if raise.is_empty() => format!("{reset}{step}"),
            raise => format!("{reset}{step},{raise}"),
        };
        Some(self.of_reader(FindingKind::ReaderInDanger, reader, message, next_step))
    }

    fn skipped_records(&self, reader: &ReaderSurvey) -> Option<TopicFinding> {
        let mut by_target: BTreeMap<String, Vec<i32>> = BTreeMap::new();
        for one in &reader.positions {
            let Some(skipped) = &one.skipped else { continue };
            let log = self
                .topic
                .partition(one.partition)
                .and_then(|log| log.offsets.as_ref().ok());
            let target = match log.is_some_and(|log| log.log_start < skipped.start) {
                true => format!("--to-offset {}", skipped.start),
                false => "--to-earliest".to_owned(),
            };
            by_target.entry(target).or_default().push(one.partition);
        }
        let commands = by_target
            .iter()
            .map(|(target, partitions)| reset_command(&self.topic.name, &reader.name, partitions, target));
        let command = commands.reduce(|one, other| format!("{one} && {other}"))?;
        let message = format!(
            "{} may have skipped up to {}, which count as unread for a day",
            reader.kind.named(&reader.name),
            text::plural(reader.owed() - reader.unread(), "record")
        );
        Some(TopicFinding {
            next_step: NextStep::with_command("to read them, stop its consumers and run", command),
            ..self.of_reader(FindingKind::ReaderInDanger, reader, message, String::new())
        })
    }

    fn misses_deletions(&self, reader: &ReaderSurvey) -> Option<TopicFinding> {
        let headroom = reader.low_tombstone_headroom(TOMBSTONE_ALERT_MS)?;
        let message = format!("{} {}", reader.kind.named(&reader.name), headroom.danger());
        let next_step = headroom.next_step().to_owned();
        Some(self.of_reader(FindingKind::ReaderInDanger, reader, message, next_step))
    }

    fn open_transaction(&self, reader: &ReaderSurvey) -> Option<TopicFinding> {
        let waiting = reader
            .positions
            .iter()
            .filter(|one| one.behind_ms >= Some(OPEN_TOO_LONG_MS));
        let (partition, open) = waiting
            .filter_map(|one| Some((one.partition, one.open_transaction?)))
            .next()?;
        let message = open.finding(reader.kind, &reader.name, partition);
        let next_step = open.next_step(&self.topic.name, partition);
        Some(self.of_reader(FindingKind::OpenTransaction, reader, message, next_step))
    }

    /// Compacted topics are left out: they are state, which is read without commits.
    fn no_readers(&self) -> Option<TopicFinding> {
        if self.topic.compacted || self.topic.counted().any(|reader| reader.is_published) {
            return None;
        }
        let partition = self.topic.partition_without_reader()?;
        if self.topic.has_known_reader() {
            let message = format!(
                "partition {partition} holds records and has no known reader, so no retention is advised"
            );
            let next_step =
                "list the groups that have to read every partition under readers.required".to_owned();
            return Some(self.finding(FindingKind::NoReaders, 0, message, next_step));
        }
        let size = self.topic.size_bytes();
        let mut message = format!(
            "it holds {} and has no known reader",
            size.map_or_else(|| "records".to_owned(), about_bytes)
        );
        let expires_in_ms = self.unread_expires_in_ms();
        if let Some(left_ms) = expires_in_ms {
            let when = match left_ms {
                ..=0 => "are expiring".to_owned(),
                _ => format!("expire in {}", about_duration_ms(left_ms)),
            };
            message.push_str(&format!(
                "; no group has a position on it, and its oldest records {when}"
            ));
        }
        let next_step = "look for readers that commit no offsets (Spark, Flink) and list them under \
                         readers.declared; if there are none, lower the retention with readers.whenNone: Allow";
        let next_step = match expires_in_ms
            .and(self.topic.looks_like_state())
            .and(self.topic.limits)
        {
            Some(_) if self.topic.has_partition_limits() => {
                "read them, or raise the limits of their partitions".to_owned()
            }
            Some(limits) => format!("read them, or raise {}", limits.raise_advice()),
            None => self.unless_state(next_step),
        };
        Some(self.finding(FindingKind::NoReaders, size.unwrap_or(0), message, next_step))
    }

    /// When `retention.ms` takes the oldest record of a topic that has no reader at all, if that is soon, ms.
    fn unread_expires_in_ms(&self) -> Option<i64> {
        let expiring = self.filled().filter_map(|one| {
            let limit_ms = self
                .topic
                .limits_on(one)?
                .age_ms
                .filter(|_| self.topic.readers.is_empty())?;
            let left_ms = one
                .oldest_ms?
                .saturating_add(limit_ms)
                .saturating_sub(self.now_ms)
                .max(0);
            is_short_headroom(left_ms, Some(limit_ms)).then_some(left_ms)
        });
        expiring.min()
    }

    fn below_min_age(&self) -> Option<TopicFinding> {
        let cut = self.topic.min_age_cut(self.now_ms)?;
        Some(self.finding(
            FindingKind::BelowMinAge,
            0,
            cut.finding(),
            cut.next_step().to_owned(),
        ))
    }

    fn no_writes(&self) -> Option<TopicFinding> {
        let newest: Option<Vec<i64>> = self.filled().map(|partition| partition.newest_ms).collect();
        let age_ms = self.now_ms.saturating_sub(newest?.into_iter().max()?);
        let message = format!("its newest record is {} old", about_duration_ms(age_ms));
        let next_step =
            self.unless_state("if its producers are gone, delete the topic once its readers are done");
        let bytes = self.topic.size_bytes().unwrap_or(0);
        (age_ms >= IDLE_AFTER_MS).then(|| self.finding(FindingKind::NoWrites, bytes, message, next_step))
    }

    fn past_retention(&self) -> Option<TopicFinding> {
        let overdue = || {
            self.filled().filter_map(|one| {
                let limit_ms = self.topic.limits_on(one)?.age_ms?;
                let overdue_ms = self
                    .now_ms
                    .saturating_sub(limit_ms.saturating_add(limit_ms.max(OVERDUE_AFTER_MS)));
                Some((one.oldest_ms.filter(|ms| *ms < overdue_ms)?, limit_ms, one))
            })
        };
        let (oldest_ms, limit_ms, first) = overdue().min_by_key(|found| found.0)?;
        // As if records had arrived evenly.
        let expired = overdue().filter_map(|(oldest_ms, limit_ms, one)| {
            let total = one.above_start(one.total_bytes?);
            let span_ms = one
                .newest_ms
                .unwrap_or(self.now_ms)
                .min(self.now_ms)
                .saturating_sub(oldest_ms)
                .max(1);
            let expired_ms = self.now_ms.saturating_sub(limit_ms).saturating_sub(oldest_ms);
            Some(scaled(total, expired_ms.min(span_ms), span_ms))
        });
        let message = format!(
            "partition {} holds a record that is {} old, under a retention.ms of {}",
            first.partition,
            about_duration_ms(self.now_ms.saturating_sub(oldest_ms)),
            show_limit_ms(limit_ms)
        );
        let next_step = self
            .step_against_stall()
            .unwrap_or_else(|| "lower segment.ms, and look for timestamps in the future".to_owned());
        let bytes = expired.fold(0, i64::saturating_add);
        Some(self.finding(FindingKind::PastRetention, bytes, message, next_step))
    }

    /// The finding about a cause that keeps more than the limits say.
    fn kept_too_long(&self) -> Option<TopicFinding> {
        let diagnosis = self.topic.diagnosis.as_ref()?;
        let partition = self.topic.partition(diagnosis.partition)?;
        let (number, size) = (partition.partition, partition.size_bytes?);
        let (kind, message) = match diagnosis.kept_by {
            KeptBy::FutureTimestamp => (
                FindingKind::FutureTimestamp,
                format!(
                    "partition {number} has a record that is dated {} ahead, and retention.ms deletes nothing from \
                     there on",
                    about_duration_ms(
                        partition
                            .newest_ms
                            .or(partition.oldest_ms)?
                            .saturating_sub(self.now_ms)
                    )
                ),
            ),
            KeptBy::ActiveSegment => (
                FindingKind::OverSizeLimit,
                format!(
                    "partition {number} holds {} under a retention.bytes of {}, because only whole segments go{}",
                    about_bytes(size),
                    show_bytes(
                        self.topic
                            .limits_on(partition)?
                            .size_bytes
                            .filter(|limit| size / 2 >= *limit)?
                    ),
                    render::ceiling(self.topic).map_or_else(String::new, |ceiling| format!("; {ceiling}"))
                ),
            ),
            KeptBy::Uploads => (
                FindingKind::UploadsPending,
                format!(
                    "partition {number} has segments on disk that wait for their upload to remote storage"
                ),
            ),
            _ => return None,
        };
        let bytes = self.topic.size_bytes().unwrap_or(0);
        Some(self.finding(kind, bytes, message, self.step_against_stall()?))
    }

    /// What to do about bytes that stay beyond their limit. It deletes nothing that the limit means to keep.
    fn step_against_stall(&self) -> Option<String> {
        let diagnosis = self.topic.diagnosis.as_ref()?;
        Some(match diagnosis.kept_by {
            KeptBy::FutureTimestamp if self.topic.disk.as_ref()?.is_exact => format!(
                "a timestamp in the future keeps its segment and all later ones: {IGNORE_FUTURE}, and {FUTURE_CURE}"
            ),
            KeptBy::FutureTimestamp => {
                format!("a timestamp in the future keeps its segment and all later ones: {FUTURE_CURE}")
            }
            KeptBy::NextPass => {
                "the next retention pass should delete it; if it stays, look for errors in the broker's log"
                    .to_owned()
            }
            KeptBy::Uploads => diagnosis.no_step.clone()?,
            _ => self.topic.disk.as_ref()?.segment_cure(),
        })
    }

    fn timestamps_in_seconds(&self) -> Option<TopicFinding> {
        let message = "its timestamps look like seconds instead of milliseconds, which dates its records to 1970, so \
                       every retention pass deletes them, read or not";
        let bytes = self.topic.size_bytes().unwrap_or(0);
        (self.topic.goes_early(self.now_ms) == Some(GoesEarly::TimestampsInSeconds)).then(|| {
            let kind = FindingKind::TimestampsInSeconds;
            self.finding(kind, bytes, message.to_owned(), SECONDS_CURE.to_owned())
        })
    }

    /// The finding about a topic that lacks the settings which its program requires. An empty topic gets it too.
    fn state_at_risk(&self) -> Option<TopicFinding> {
        let (owner, limits, disk) = (
            StateOwner::of_topic(&self.topic.name)?,
            self.topic.limits?,
            self.topic.disk.as_ref()?,
        );
        let mut details = self
            .topic
            .partitions
            .iter()
            .filter_map(|one| one.details.as_ref());
        if owner.needs_keys() && details.any(|details| details.has_keyless_record) {
            return None;
        }
        let policy = match (self.topic.compacted, disk.deletes) {
            (true, true) => "compact,delete",
            (true, false) => "compact",
            (false, _) => "delete",
        };
        let [age, size] = [limits.age_ms, limits.size_bytes].map(|limit| limit.unwrap_or(-1).to_string());
        let values = [
            (CLEANUP_POLICY, policy),
            (RETENTION_MS, &age),
            (RETENTION_BYTES, &size),
        ];
        let mut message = owner.complaint(&owner.unmet(values))?.to_string();
        let oldest_ms = self.topic.partitions.iter().filter_map(|one| one.oldest_ms).min();
        match oldest_ms
            .zip(limits.age_ms)
            .map(|(oldest_ms, limit_ms)| oldest_ms.saturating_add(limit_ms))
        {
            Some(due_ms) if due_ms > self.now_ms => message.push_str(&format!(
                "; its oldest records may be deleted in {}",
                about_duration_ms(due_ms - self.now_ms)
            )),
            Some(_) => message.push_str("; its oldest records are expiring"),
            None => {}
        }
        // A limit that `compact` has kept from acting would act under `delete`, so all are set together.
        let settings = owner
            .required()
            .iter()
            .map(|(key, value)| format!("{key}={value}"));
        let settings = Vec::from_iter(settings);
        let caution = match owner.needs_keys() {
            true => {
                "only if it is one, because compaction keeps one record for each key and rejects records without a key"
            }
            false => "only if it is one, because the topic then grows without a limit",
        };
        let next_step = match disk.is_declared {
            true => format!(
                "{caution}: set {} and readers.whenNone: Allow in its Topic",
                settings.join(", ")
            )
            .into(),
            false => {
                let arguments = format!("--set {} --when-none allow", settings.join(" --set "));
                NextStep::with_command(caution, self.command("apply", &arguments))
            }
        };
        Some(self.finding(
            FindingKind::StateAtRisk,
            self.topic.size_bytes().unwrap_or(0),
            message,
            next_step,
        ))
    }

    /// What to raise for a reader, as a clause that follows another step. A full volume takes no further bytes, so a
    /// larger size limit saves no record, and could not be reached.
    fn or_raise(&self, reader: &ReaderSurvey) -> String {
        if !self.is_full {
            let limits = self
                .tightest_for(reader)
                .and_then(|one| self.topic.limits_on(one));
            return match limits.is_some_and(|limits| limits.threatening(reader) == RetentionLimits::default())
            {
                true => String::new(),
                false => format!(" or raise {}", self.raise_advice_for(reader)),
            };
        }
        let expiring = reader.positions.iter().find_map(|position| {
            let partition = self.topic.partition(position.partition)?;
            let limit_ms = self.topic.limits_on(partition)?.age_ms?;
            let left_ms = limit_ms.saturating_sub(position.expiring_age_ms()?);
            is_short_headroom(left_ms, Some(limit_ms)).then_some((partition, limit_ms))
        });
        expiring.map_or_else(String::new, |(partition, limit_ms)| {
            let by_age = RetentionLimits {
                age_ms: Some(limit_ms),
                size_bytes: None,
            };
            let place = partition.limits.map_or_else(String::new, |_| {
                format!(" for partition {} in spec.partitionConfig", partition.partition)
            });
            format!(" or raise {}{place}", by_age.raise_advice_for(reader))
        })
    }

    /// What to raise for a reader, and where.
    fn raise_advice_for(&self, reader: &ReaderSurvey) -> String {
        match self
            .tightest_for(reader)
            .and_then(|one| Some((one.partition, one.limits?)))
        {
            Some((number, own)) => format!(
                "{} for partition {number} in spec.partitionConfig",
                own.raise_advice_for(reader)
            ),
            None => self.topic.limits.unwrap_or_default().raise_advice_for(reader),
        }
    }

    /// The partition on which a reader has lost most, or else is closest to a loss.
    fn tightest_for(&self, reader: &ReaderSurvey) -> Option<&PartitionSurvey> {
        let tightest = reader.positions.iter().min_by_key(|one| {
            // Without a rate of writes, a size limit may be reached at any time.
            let left_ms = one
                .headroom_ms
                .filter(|_| one.headroom_bytes.is_none())
                .or(one.headroom_bytes.map(|_| 0));
            (
                Reverse(one.lost),
                one.headroom_ms.unwrap_or(i64::MAX).min(DAY_MS),
                left_ms.unwrap_or(i64::MAX),
            )
        })?;
        self.topic.partition(tightest.partition)
    }
}

/// What a reader has lost, or when it may.
fn loss(reader: &ReaderSurvey) -> Option<String> {
    Some(match (reader.lost(), reader.headroom_ms()) {
        (0, None) => return None,
        (0, _) if !reader.out_of_range().is_empty() => {
            "its commit is a deleted marker, so reset it to the earliest offset, or it may skip unread records".to_owned()
        }
        (0, Some(0)) => "the next retention pass may delete unread records".to_owned(),
        (0, Some(left_ms)) if reader.is_age_bound() => format!(
            "it may lose records in {} at the earliest",
            about_duration_ms(left_ms)
        ),
        (0, Some(left_ms)) => format!("it may lose records in {}", about_duration_ms(left_ms)),
        (1, _) if reader.is_loss_bound() => "it has lost at most 1 record".to_owned(),
        (lost, _) if reader.is_loss_bound() => format!("it has lost at most {lost} records"),
        (1, _) => "it has lost 1 record".to_owned(),
        (lost, _) => format!("it has lost {lost} records"),
    })
}
