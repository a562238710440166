//! A diagnosis in words, and its step as commands.
use super::step::{Examined, NoStep};
use super::{FreeingStep, KeptBy, RemoteStorage};
use crate::contract::list_readers;
use crate::keys::{LOCAL_RETENTION_MS, RETENTION_BYTES, RETENTION_MS};
use crate::survey::{CommandLines, DeclaringTopic, NextStep, PartitionSurvey, ReaderSurvey, TopicSurvey};
use crate::text;
use crate::units::{about_bytes, about_duration_ms, show_duration_ms};

/// How long the trim of a step watches the readers. It is short, because a disk is filling up.
const WATCHED_FOR: &str = "10s";

pub(in crate::survey) const FUTURE_CURE: &str =
    "correct the producer's clock, or set message.timestamp.type=LogAppendTime";
/// The engine alone can ignore such a timestamp. Nothing else lets the records expire that are there already.
pub(in crate::survey) const IGNORE_FUTURE: &str = "set tidemark.ignore.timestamps.ahead.ms=60s";
pub(in crate::survey) const SECONDS_CURE: &str =
    "have the producer send milliseconds, or set message.timestamp.type=LogAppendTime";
const AWAIT_TRIM: &str = "wait for the trim, which first watches the readers for spec.trim.readFor; if it takes \
     longer, the Topic's status says why";

pub(super) fn summary(topic: &TopicSurvey, largest: &PartitionSurvey, kept_by: KeptBy) -> String {
    match kept_by {
        KeptBy::RetentionMs => RETENTION_MS.to_owned(),
        KeptBy::RetentionBytes => RETENTION_BYTES.to_owned(),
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
        KeptBy::LocalRetention => LOCAL_RETENTION_MS.to_owned(),
        KeptBy::Uploads => "disabled uploads".to_owned(),
        KeptBy::ForeignTiering => "remote storage".to_owned(),
        KeptBy::PendingTrim => "a pending trim".to_owned(),
    }
}

/// What to do or to wait for under a cause that no command removes.
fn cure(examined: &Examined<'_>, largest: &PartitionSurvey, kept_by: KeptBy) -> String {
    let topic = examined.topic;
    match (kept_by, &examined.settings.remote) {
        (KeptBy::NextPass, _) => "wait for the next retention pass before you delete more".to_owned(),
        (KeptBy::Compaction, _) if examined.terms.is_full => ENLARGE_FOR_COMPACTION.to_owned(),
        (KeptBy::Compaction, _) => COMPACTION_CURE.to_owned(),
        (KeptBy::Reader, _) => "let that reader catch up, or ignore it if it will not return".to_owned(),
        (KeptBy::PendingTrim, _) => AWAIT_TRIM.to_owned(),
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
        _ => examined.settings.segment_cure(),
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
    /// Its sentence, after what the declared trim has yet to free on all replicas.
    pub(super) fn advice(
        self,
        examined: &Examined<'_>,
        largest: &PartitionSurvey,
        pending_trim_bytes: i64,
    ) -> String {
        let sentence = self.sentence(examined, largest);
        if pending_trim_bytes == 0 {
            return sentence;
        }
        let replicas = if examined.topic.replicas > 1 {
            " on all replicas"
        } else {
            ""
        };
        let rest = match self {
            Self::Cause(KeptBy::PendingTrim) | Self::TrimDeclared => "",
            _ => "as for the rest, ",
        };
        format!(
            "the declared trim has yet to delete read records, which frees at least {}{replicas}; {rest}{sentence}",
            about_bytes(pending_trim_bytes)
        )
    }

    fn sentence(self, examined: &Examined<'_>, largest: &PartitionSurvey) -> String {
        match self {
            Self::Cause(kept_by) => cure(examined, largest, kept_by),
            Self::Small => "it is too small to be worth a step".to_owned(),
            Self::ReadersMissing => "nothing is advised: readers may be missing".to_owned(),
            Self::State(_) if examined.terms.is_full && examined.topic.compacted => {
                ENLARGE_FOR_COMPACTION.to_owned()
            }
            Self::State(why) => format!("nothing is advised: {why}"),
            Self::Seconds => format!("its timestamps are in seconds; {SECONDS_CURE}"),
            Self::MinAge(ms) => format!("its records must stay for the {} of minAge", show_duration_ms(ms)),
            Self::Unread => match examined.topic.counted().max_by_key(|reader| reader.owed()) {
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
            Self::TrimDeclared => AWAIT_TRIM.to_owned(),
            Self::NoLastingReader => {
                "trim needs a lasting reader: list its group under spec.readers.required, or lower \
                 retention.ms until there is space, which empties the partitions whose records are all older"
                    .to_owned()
            }
            Self::AgesUnknown => "nothing is advised: the age of its oldest record is unknown".to_owned(),
            Self::BlockedChange => {
                let keys = examined
                    .declared
                    .as_ref()
                    .map(|spec| spec.blocked_keys.join(", "));
                format!(
                    "no edit fits beside the blocked change of {} in its Topic; take that change back first",
                    keys.filter(|keys| !keys.is_empty())
                        .as_deref()
                        .unwrap_or("the settings")
                )
            }
        }
    }
}

impl FreeingStep {
    /// Its commands for topics that share it. `flags` is what a command needs to reach their storage.
    pub fn commands<'a>(&self, flags: impl Into<CommandLines<'a>>, topics: &[&str]) -> Vec<String> {
        let mut lead = flags.into().lead("apply");
        for topic in topics {
            lead = format!("{lead} {}", text::flag_with("topic", topic));
        }
        let command = |setting: &String| match (setting.starts_with("trim."), self.is_unread) {
            (true, _) => format!("{lead} --set {setting} --headroom {WATCHED_FOR}"),
            (false, true) => format!("{lead} --set {setting} --when-none allow"),
            (false, false) => format!("{lead} --set {setting}"),
        };
        self.settings.iter().map(command).collect()
    }

    /// How to take it where `topic` declares the settings, so that `tidemark apply` cannot change them. The edit leaves
    /// `readers.headroom` alone, because a shorter one could release a blocked change.
    pub fn edit_of(&self, topic: &DeclaringTopic, lines: CommandLines<'_>) -> NextStep {
        let edit = topic.edit(self.settings.first().map_or("", String::as_str));
        let edit = match (self.trim_older_than_ms, self.is_unread) {
            (Some(_), _) => edit.with_read_for(WATCHED_FOR),
            (None, true) => edit.without_readers(),
            (None, false) => edit,
        };
        edit.next_step(lines)
    }

    /// The caution about any step for a topic with a long retention, as a clause.
    pub const KEPT_LONG: &str = "it keeps records for months, which may be on purpose";

    /// What differs if a step is an edit of a Topic.
    pub const STAYS_DECLARED: &str =
        "An edit of a Topic goes on deleting until you undo it. Undo the last one first.";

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

    /// What the short watch of its trim gives up.
    pub fn short_margin() -> String {
        format!(
            "These trims watch the readers for {WATCHED_FOR} instead of six minutes, so a \
             group that is reset or first commits after that is not waited for."
        )
    }
}
