//! A diagnosis in words, and its step as commands.
use super::step::NoStep;
use super::{DiskSettings, Examined, FreeingStep, KeptBy, RemoteStorage};
use crate::survey::{PartitionSurvey, ReaderSurvey, RetentionLimits, TopicSurvey};
use crate::telemetry::text;
use crate::trim::list_readers;
use crate::units::{HOUR_MS, about_bytes, about_duration_ms, rounded_up, show_bytes, show_duration_ms};

/// How long the trim of a step watches the readers. It is short, because a disk is filling up.
const WATCHED_FOR: &str = "10s";

pub(in crate::survey) const FUTURE_CURE: &str =
    "correct the producer's clock, or set message.timestamp.type=LogAppendTime";
/// The engine alone can ignore such a timestamp. Nothing else lets the records expire that are there already.
pub(in crate::survey) const IGNORE_FUTURE: &str = "set tidemark.ignore.timestamps.ahead.ms=60s";
pub(in crate::survey) const SECONDS_CURE: &str =
    "have the producer send milliseconds, or set message.timestamp.type=LogAppendTime";

impl DiskSettings {
    /// What to do about a segment that keeps bytes.
    pub(in crate::survey) fn segment_cure(&self) -> String {
        let cure = match self.segment_ms > HOUR_MS {
            true => {
                "segment.ms=1h frees nothing by itself, but closes the active one at the next write and keeps later ones small"
            }
            false => "segment.ms is low enough, so wait for further writes",
        };
        format!("only whole segments leave the disk; {cure}")
    }
}

impl Examined<'_> {
    pub(super) fn summary(&self, largest: &PartitionSurvey, kept_by: KeptBy) -> String {
        let topic = self.topic;
        match kept_by {
            KeptBy::RetentionMs => "retention.ms".to_owned(),
            KeptBy::RetentionBytes => "retention.bytes".to_owned(),
            KeptBy::NoLimit => "no limit".to_owned(),
            KeptBy::OlderThan => "trim.olderThan".to_owned(),
            KeptBy::Reader => {
                let reader = topic.reader_behind(largest, topic.trim_older_than_ms.unwrap_or(0));
                reader.map_or_else(|| "a reader".to_owned(), named)
            }
            KeptBy::ActiveSegment if largest.is_empty() => "the active segment".to_owned(),
            KeptBy::ActiveSegment => "a segment with younger records".to_owned(),
            KeptBy::FutureTimestamp => "a future timestamp".to_owned(),
            KeptBy::Compaction => "compaction".to_owned(),
            KeptBy::NextPass => "the next pass".to_owned(),
            KeptBy::OpenTransaction => "an open transaction".to_owned(),
            KeptBy::LocalRetention => "local.retention.ms".to_owned(),
            KeptBy::Uploads => "disabled uploads".to_owned(),
            KeptBy::ForeignTiering => "remote storage".to_owned(),
        }
    }

    /// What to do or to wait for under a cause that no command removes.
    fn cure(&self, largest: &PartitionSurvey, kept_by: KeptBy) -> String {
        let topic = self.topic;
        match (kept_by, &self.settings.remote) {
            (KeptBy::NextPass, _) => "wait for the next retention pass before you delete more".to_owned(),
            (KeptBy::Compaction, _) if self.terms.is_full => ENLARGE_FOR_COMPACTION.to_owned(),
            (KeptBy::Compaction, _) => COMPACTION_CURE.to_owned(),
            (KeptBy::Reader, _) => "let that reader catch up, or ignore it if it is abandoned".to_owned(),
            (KeptBy::OlderThan, _) => "a lower trim.olderThan frees it sooner".to_owned(),
            (KeptBy::OpenTransaction, _) => {
                let waiting = topic
                    .partitions
                    .iter()
                    .find(|log| topic.waits_for_transaction(log));
                let log = waiting.unwrap_or(largest);
                let number = log.partition;
                let mut positions = topic.counted().filter_map(|reader| reader.position_on(log));
                let cure = match positions.find_map(|position| position.open_transaction) {
                    Some(open) => open.next_step(&topic.name, number),
                    None => "it ends with the producer's transaction.timeout.ms".to_owned(),
                };
                format!("trim does not pass the transaction on partition {number}; {cure}")
            }
            (KeptBy::Uploads, _) => {
                "remote.log.copy.disable is true, so new segments stay on disk; set it to false".to_owned()
            }
            (_, Some(RemoteStorage::Foreign { local_key })) => format!(
                "lower {} with the vendor's tools; a trim or a lower retention.ms deletes from remote storage first",
                text::name(local_key)
            ),
            (KeptBy::LocalRetention, _) => {
                "a segment leaves the disk once it is closed, uploaded and past local.retention.ms".to_owned()
            }
            (KeptBy::FutureTimestamp, _) => format!("{IGNORE_FUTURE}, so that its segment can be deleted"),
            _ => self.settings.segment_cure(),
        }
    }
}

/// What to look at where a compacted topic is too large.
pub(in crate::survey) const COMPACTION_CURE: &str = "it keeps the latest record of every key, and its whole active \
     segment; if it grows beyond that, look for errors of the cleaner in the broker's log";

/// The way out where a compacted topic has filled the volume.
const ENLARGE_FOR_COMPACTION: &str = "enlarge the volume: compaction skips the active segment and needs free space, and \
     a compacted topic cannot be trimmed. Then lower segment.bytes, so that compaction begins sooner";

fn named(reader: &ReaderSurvey) -> String {
    list_readers([(reader.kind, reader.name.as_str())].into_iter())
}

impl NoStep {
    pub(super) fn sentence(self, examined: &Examined<'_>, largest: &PartitionSurvey) -> String {
        match self {
            Self::Cause(kept_by) => examined.cure(largest, kept_by),
            Self::Small => "it is too small to be worth a step".to_owned(),
            Self::ReadersMissing => "nothing is advised: readers may be missing".to_owned(),
            Self::State(_) if examined.terms.is_full && examined.topic.compacted => {
                ENLARGE_FOR_COMPACTION.to_owned()
            }
            Self::State(why) => format!("nothing is advised: {why}"),
            Self::KeptLong => {
                "nothing is advised: it keeps records for months, probably on purpose".to_owned()
            }
            Self::Seconds => format!("its timestamps are in seconds; {SECONDS_CURE}"),
            Self::MinAge(ms) => format!("its records must stay for the {} of minAge", show_duration_ms(ms)),
            Self::Unread => match examined.topic.counted().max_by_key(|reader| reader.unread()) {
                Some(reader) if reader.is_gone() => format!(
                    "what would free space is unread; {} is gone, so ignore it if it will not return",
                    named(reader)
                ),
                Some(reader) if examined.terms.is_full => format!(
                    "let {} catch up, which works on a full volume; what would free space is unread",
                    named(reader)
                ),
                Some(reader) => format!(
                    "what would free space is unread; {} has most to read",
                    named(reader)
                ),
                None => "no reader is known".to_owned(),
            },
            Self::NoWholeSegment => "no whole segment is known to be read and old enough".to_owned(),
            Self::TrimDeclared => {
                "wait for its trim, which first watches the readers for spec.readers.headroom".to_owned()
            }
            Self::NoLastingReader => {
                "trim needs a lasting reader: list its group under spec.readers.required, or lower \
                 retention.ms until there is space, which empties the partitions whose records are all older"
                    .to_owned()
            }
            Self::AgesUnknown => "nothing is advised: the age of its oldest record is unknown".to_owned(),
        }
    }
}

impl FreeingStep {
    /// Its commands for topics that share it. `flags` is what a command needs to reach their storage.
    pub fn commands(&self, flags: &str, topics: &[&str]) -> Vec<String> {
        let mut lead = format!("tidemark apply {flags}").trim_end().to_owned();
        for topic in topics {
            // As a word of its own, such a name would be a flag.
            let separator = if topic.starts_with('-') { '=' } else { ' ' };
            lead.push_str(&format!(" --topic{separator}{}", text::shell_word(topic)));
        }
        let command = |setting: &String| match (setting.starts_with("trim."), self.is_unread) {
            (true, _) => format!("{lead} --set {setting} --headroom {WATCHED_FOR}"),
            (false, true) => format!("{lead} --set {setting} --when-none allow"),
            (false, false) => format!("{lead} --set {setting}"),
        };
        self.settings.iter().map(command).collect()
    }

    /// How to take it where a Topic declares the settings, so that a command cannot change them.
    pub fn edit_of_topic(&self) -> String {
        let settings = self.settings.join(", then ");
        match self.trim_older_than_ms {
            Some(_) => format!(
                "set `spec.{settings}` in the Topic; trim begins after `spec.readers.headroom` (5m by default; 10s is \
                 enough here), and goes on until you undo the edit"
            ),
            None => format!("set `{settings}` in `spec.config` of the Topic"),
        }
    }

    /// What has to be known before it is taken, as clauses.
    pub fn cautions(&self) -> Vec<String> {
        let unread = self.is_unread.then(|| {
            "no reader is known, so first make sure that none reads without commits, as Spark and Flink can".to_owned()
        });
        let past = match (self.deletes_all, self.is_unread) {
            (true, true) => Some("all records are deleted".to_owned()),
            (true, false) => Some("all records are deleted, except unread ones".to_owned()),
            (false, _) => self
                .deletes_ms
                .map(|ms| format!("up to {} of records are deleted", about_duration_ms(ms))),
        };
        [past, unread, self.condition.clone()]
            .into_iter()
            .flatten()
            .collect()
    }

    /// What the short safety margin of these commands gives up.
    pub fn short_margin() -> String {
        format!(
            "A trim with --headroom {WATCHED_FOR} watches the readers for that long instead of six minutes, so a \
             group that is reset or first commits after that is not waited for."
        )
    }
}

impl TopicSurvey {
    /// Its limits: `7d or 2Gi`, `compact`. Each value that it inherits from the brokers is followed by `mark`.
    pub fn shown_limits(&self, mark: &str) -> Option<String> {
        if self.has_partition_limits() {
            return self.shown_partition_limits();
        }
        let limits = self.limits?;
        let marked =
            |value: String, key: &str| match self.disk.as_ref().is_some_and(|disk| disk.inherits(key)) {
                true => value + mark,
                false => value,
            };
        let age = limits
            .age_ms
            .map(|ms| marked(show_duration_ms(ms), "retention.ms"));
        let size = limits
            .size_bytes
            .map(|bytes| marked(show_bytes(bytes), "retention.bytes"));
        let limits = Vec::from_iter(age.into_iter().chain(size)).join(" or ");
        Some(match (limits.is_empty(), self.compacted) {
            (true, true) => marked("compact".to_owned(), "cleanup.policy"),
            (true, false) => marked("unlimited".to_owned(), "retention.ms"),
            (false, true) => format!("{limits}, compact"),
            (false, false) => limits,
        })
    }

    /// `2d to 30d or 1Gi to unlimited`.
    fn shown_partition_limits(&self) -> Option<String> {
        let range = |limit: fn(RetentionLimits) -> Option<i64>, show: fn(i64) -> String| {
            let all = self
                .partitions
                .iter()
                .map(|one| self.limits_on(one).and_then(limit));
            let (least, most) = (
                all.clone().flatten().min()?,
                all.map(|one| one.unwrap_or(i64::MAX)).max()?,
            );
            Some(match most {
                _ if most == least => show(least),
                i64::MAX => format!("{} to unlimited", show(least)),
                _ => format!("{} to {}", show(least), show(most)),
            })
        };
        let ranges = [
            range(|one| one.age_ms, show_duration_ms),
            range(|one| one.size_bytes, show_bytes),
        ];
        let shown = ranges
            .into_iter()
            .flatten()
            .reduce(|age, size| format!("{age} or {size}"));
        shown.or(self.limits.map(|_| "unlimited".to_owned()))
    }

    /// What its size limit comes to, as a clause.
    pub fn shown_ceiling(&self) -> Option<String> {
        Some(format!(
            "retention.bytes allows up to {}: {} and a segment of {} for each replica of each partition",
            about_bytes(self.size_ceiling_bytes()?),
            show_bytes(self.limits?.size_bytes?),
            show_bytes(self.disk.as_ref()?.segment_bytes)
        ))
    }

    /// What keeps its oldest bytes, and until when, as a clause.
    pub fn shown_diagnosis(&self, now_ms: i64) -> Option<String> {
        let diagnosis = self.diagnosis.as_ref()?;
        let is_exact = self.disk.as_ref().is_some_and(|disk| disk.is_exact);
        let left = diagnosis
            .until_ms
            .map(|ms| about_duration_ms(rounded_up(ms.saturating_sub(now_ms).max(1), 1_000)));
        if diagnosis.kept_by == KeptBy::NextPass {
            let (about, due) = (
                if is_exact { "" } else { "about " },
                about_bytes(diagnosis.due_bytes),
            );
            let within = left.map_or_else(String::new, |left| format!(", within {left}"));
            return Some(format!(
                "{about}{due} is deleted or expired, and the next retention pass removes the whole segments of it{within}"
            ));
        }
        let until = match left {
            Some(left) if diagnosis.kept_by == KeptBy::ActiveSegment && !is_exact => {
                format!(" for at most another {left}")
            }
            Some(left) if is_exact => format!(" for another {left}"),
            Some(left) if diagnosis.until_ms > Some(now_ms) => format!(" for at least another {left}"),
            _ => String::new(),
        };
        Some(format!(
            "its oldest bytes are kept by {}{until}",
            diagnosis.summary
        ))
    }
}
