//! Verdicts in words: what changes, who blocks it, where, and how many records are at stake.
use std::fmt::{self, Write as _};

use super::activity::STOPPED_MARGIN_MS;
use super::guard::{Decision, GuardVerdict};
use super::losses::{AtRisk, LastSeen};
use super::projected_partition::{Proposed, ShortStop};
use super::readers::{CountedPosition, Reading, Unknown};
use super::rules::Rules;
use crate::contract::{Outcome, ReaderKind, ReaderTotal, Verdict};
use crate::reason::Reason;
use crate::telemetry::short_names::ShortNames;
use crate::telemetry::text;
use crate::units::{about_bytes, about_duration_ms, show_bytes, show_duration_ms, show_former_duration_ms};

/// Readers that a finding names.
const MAX_NAMED: usize = 3;
/// The longest name of a reader in it, characters: the first total has to fit where `kubectl` cuts.
const MAX_NAME: usize = 48;
const ONLY_PASSING: &str = "only mirrors, throw-away groups or consumers without a group";
const FROM_START: &str = "reads from the log start at each restart (behindAtMost: -1)";

impl fmt::Display for Unknown {
    /// Why the position is unknown.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::EarlierTopic(at) => write!(
                formatter,
                "committed offset {at} belongs to a deleted topic of the same name"
            ),
            Self::BeyondEnd(at) => write!(formatter, "committed offset {at} is beyond the log end"),
            Self::OnceBeyondEnd(at) => write!(
                formatter,
                "committed offset {at} was beyond the log end; the next commit makes the position known"
            ),
            Self::BeyondEpoch(at) => write!(
                formatter,
                "offset {at} is beyond the end of its leader epoch, so an unclean election has cut the log or the \
                 client commits an outdated epoch; the position is known once the group is seen to commit another offset"
            ),
            Self::Unreadable => formatter.write_str("the brokers cannot report its position now"),
            Self::Negative(at) => write!(formatter, "committed offset {at} is negative"),
            Self::Expired(Some(at)) => write!(formatter, "required group, committed offset {at} has expired"),
            Self::Expired(None) => formatter.write_str("required group, committed offset has expired"),
            Self::NeverCommitted => formatter.write_str("required group, no committed offset"),
        }
    }
}

impl LastSeen {
    const LEAD: &str = "gone, last seen ";

    /// Whether the `detail` of a reader is this text. The released [`ReaderTotal`] has no field that says so.
    pub(crate) fn is_written_in(detail: &str) -> bool {
        detail.starts_with(Self::LEAD)
    }
}

impl fmt::Display for LastSeen {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(Self::LEAD)?;
        match jiff::Timestamp::from_second(self.0 / 1_000) {
            Ok(time) if self.0 >= 0 => write!(formatter, "{time}"),
            _ => formatter.write_str("before Tidemark restarted"),
        }
    }
}

impl AtRisk {
    /// Why the reader is at risk, where its position alone does not show it.
    pub(crate) fn detail(&self) -> Option<String> {
        if let Some(last_seen) = self.gone {
            return Some(last_seen.to_string());
        }
        Some(match self.counted_position {
            CountedPosition::At(_) if self.is_expired => "its offset has expired or was deleted".to_owned(),
            CountedPosition::At(_) if self.is_later => {
                format!(
                    "has stopped, so its safety margin is {}",
                    show_duration_ms(STOPPED_MARGIN_MS)
                )
            }
            CountedPosition::At(_) if self.blocked_by_transaction => {
                "an open transaction blocks consumers with isolation.level=read_committed here".to_owned()
            }
            CountedPosition::At(next) if self.reading == Reading::LastRead => {
                format!("commits the last record it has read: {}", next.saturating_sub(1))
            }
            CountedPosition::At(_) => return None,
            CountedPosition::FromStart if self.reading == Reading::FromStart => FROM_START.to_owned(),
            CountedPosition::FromStart if self.kind == ReaderKind::Mirror => {
                "no offset sync: copies from the log start".to_owned()
            }
            CountedPosition::FromStart => {
                "assigned, no committed offset: reads from the log start".to_owned()
            }
            CountedPosition::Unknown(Unknown::BeyondEnd(next)) if self.reading == Reading::LastRead => {
                format!(
                    "committed offset {} is no record of the log, yet readers.commitLastRead names the group",
                    next.saturating_sub(1)
                )
            }
            CountedPosition::Unknown(unknown) => unknown.to_string(),
        })
    }

    /// Who and where: `group billing, partition 3: committed offset 250`.
    pub fn reader(&self) -> String {
        let kind = self.kind.noun();
        if self.lost.is_empty() {
            return format!("{kind} {} {FROM_START}", text::name(&self.name));
        }
        let offset = match self.kind {
            _ if self.has_skipped => "may have skipped from offset",
            _ if self.reading == Reading::LastRead || self.gone.is_some() || self.is_expired => "next offset",
            ReaderKind::Group | ReaderKind::Required => "committed offset",
            ReaderKind::Fetcher => "fetch offset",
            ReaderKind::Share => "start offset",
            ReaderKind::Declared => "offset derived from behindAtMost",
            ReaderKind::Mirror => "next offset",
        };
        let mut text = format!(
            "{kind} {}, partition {}: ",
            text::name(&self.name),
            self.partition
        );
        _ = match (self.counted_position, self.detail()) {
            (CountedPosition::At(position), None) => write!(text, "{offset} {position}"),
            (CountedPosition::At(position), Some(detail)) => write!(text, "{offset} {position} ({detail})"),
            (CountedPosition::FromStart, _) if self.reading == Reading::FromStart => {
                write!(text, "{FROM_START}")
            }
            (CountedPosition::FromStart, _) if self.kind == ReaderKind::Mirror => {
                write!(text, "no offset sync, copies from {}", self.log_start)
            }
            (CountedPosition::FromStart, _) => {
                write!(text, "no committed offset, reads from {}", self.log_start)
            }
            (CountedPosition::Unknown(_), detail) => {
                write!(text, "position unknown ({})", detail.unwrap_or_default())
            }
        };
        text
    }

    /// [`Self::sentence`] where the cleaner may delete records too, which moves no log start.
    pub(crate) fn sentence_with_compaction(&self) -> String {
        if self.lost.is_empty() || self.lost.end <= self.start {
            return self.sentence();
        }
        let records = if self.records() == 1 { "record" } else { "records" };
        format!(
            "{}, at most {} unread {records} ({}-{}) may be deleted by compaction",
            self.reader(),
            self.records(),
            self.lost.start,
            self.lost.end - 1
        )
    }

    /// [`Self::sentence`] where the records stay only as long as nothing is written.
    pub(crate) fn sentence_with_size_limit(&self) -> String {
        format!(
            "{}, more is unread than retention.bytes, so the next writes can delete at most {} ({}-{})",
            self.reader(),
            unread_records(self.records()),
            self.lost.start,
            self.lost.end.saturating_sub(1)
        )
    }

    /// One reader on one partition: `group billing, partition 3: committed offset 250, new log start 600, …`.
    pub fn sentence(&self) -> String {
        let mut text = self.reader();
        if self.lost.is_empty() {
            return text;
        }
        let last = self.lost.end.saturating_sub(1);
        let (start, unread, from) = (self.start, unread_records(self.records()), self.lost.start);
        if self.is_later {
            let (bound, verb) = if self.certain {
                ("", "would")
            } else {
                ("at most ", "may")
            };
            let margin = show_duration_ms(STOPPED_MARGIN_MS);
            return format!("{text}, {bound}{unread} ({from}-{last}) {verb} be deleted within {margin}");
        }
        // The group may well have read them.
        let is_doubted = matches!(
            self.counted_position,
            CountedPosition::Unknown(Unknown::BeyondEpoch(_))
        );
        let at_least = is_doubted
            .then_some(0)
            .or(self.records_at_least())
            .filter(|at_least| *at_least < self.records());
        _ = match at_least {
            None => write!(
                text,
                ", new log start {start}, {unread} ({from}-{last}) would be deleted"
            ),
            Some(0) => write!(
                text,
                ", new log start at most {start}, at most {unread} ({from}-{last}) may be deleted"
            ),
            Some(at_least) => write!(
                text,
                ", new log start at least {} and at most {start}, at least {at_least} and at most {unread} \
                 ({from}-{last}) would be deleted",
                from.saturating_add(at_least)
            ),
        };
        text
    }
}

impl ShortStop {
    /// The warning of a verdict.
    pub fn warning(&self, partition: i32) -> String {
        let rate = match self.limit {
            "retention.bytes" => format!(" at {}/s", about_bytes(self.bytes_per_second)),
            _ => String::new(),
        };
        format!(
            "a consumer of partition {partition} that stops for {} loses records ({}{rate}); that is \
             shorter than the safety margin",
            about_duration_ms(self.ms),
            self.limit
        )
    }
}

impl GuardVerdict {
    /// The change that was checked: `orders: retention.ms 30d → 5d`.
    pub fn subject(&self) -> String {
        let change = match self.change {
            Some((_, Proposed::DeleteTopic)) => "deletion".to_owned(),
            Some((_, Proposed::DeleteRecords(offset))) if offset < 0 => "deletion of all records".to_owned(),
            Some((_, Proposed::DeleteRecords(offset))) => {
                format!("deletion of records below offset {offset}")
            }
            Some((old, Proposed::Rules(new))) => Vec::from_iter(
                changed_settings(&old, &new)
                    .iter()
                    .map(|(key, change)| format!("{key} {change}")),
            )
            .join(", "),
            None => String::new(),
        };
        let change = if change.is_empty() { "change" } else { &change };
        match self.topic.as_str() {
            "" => change.to_owned(),
            topic => format!("{topic}: {change}"),
        }
    }

    /// Whether this setting changes on the partition that decided.
    pub(crate) fn changes(&self, key: &str) -> bool {
        matches!(self.change, Some((old, Proposed::Rules(new))) if changed_settings(&old, &new).iter().any(|(changed, _)| *changed == key))
    }

    /// The verdict in words.
    pub fn message(&self) -> String {
        self.verdict().message
    }

    /// A verdict that has only the words: the caller's for the change and for a reader on a partition.
    pub(crate) fn worded(&self, subject: &str, sentence: &dyn Fn(&AtRisk) -> String) -> Verdict {
        let outcome = match self.decision {
            Decision::Apply => Outcome::Applied,
            Decision::Refuse => Outcome::Refused,
            Decision::Clamp => Outcome::Clamped,
        };
        let sentence: &dyn Fn(&AtRisk) -> String = match self.exceeds_size_limit {
            true => &AtRisk::sentence_with_size_limit,
            false => sentence,
        };
        let (fate, cause) = self.finding(sentence);
        let mut verdict = Verdict::of(outcome, self.reason, format!("{subject} {fate} {cause}"));
        verdict.explanation.cause = cause;
        if let Some(worst) = self.at_risk.first().filter(|_| self.losses.len() > 1) {
            verdict.explanation.sums_up_readers = self.reason != Reason::NoReadersKnown;
            verdict.add_detail(&format!("Most at risk: {}", sentence(worst)));
        }
        if self.decision == Decision::Refuse
            && self.at_risk.iter().any(|risk| risk.reading == Reading::FromStart)
        {
            verdict
                .add_sentence("Waiting does not help: such a reader blocks every lowering and the deletion");
        }
        self.ways_out()
            .iter()
            .for_each(|step| verdict.add_next_step(step));
        if !self.already_lost.is_empty() {
            let lost = self
                .already_lost
                .iter()
                .map(|lost| lost.records)
                .fold(0, i64::saturating_add);
            verdict.add_sentence(&format!(
                "Earlier deletions took up to {} below the log start",
                unread_records(lost)
            ));
        }
        if let Some((partition, bytes)) = self.arrivals {
            verdict.add_detail(&format!(
                "The check of retention.bytes includes {} that may arrive on partition {partition} within readers.headroom",
                about_bytes(bytes)
            ));
        }
        self.warnings()
            .into_iter()
            .for_each(|warning| verdict.add_warning(warning));
        verdict
    }

    /// What becomes of the change, and why.
    fn finding(&self, sentence: &dyn Fn(&AtRisk) -> String) -> (&'static str, String) {
        let (allowed, blocked, has_readers) = ("allowed:", "blocked:", self.readers_checked > 0);
        let no_reader = match self.ignored_losses.is_empty() {
            true => "no reader of this topic is known",
            false => "every known reader of this topic is ignored",
        };
        match (self.decision, self.reason) {
            (Decision::Apply, Reason::NoReadersKnown) if has_readers => {
                (allowed, format!("{ONLY_PASSING} are known to read this topic"))
            }
            (Decision::Refuse, Reason::NoReadersKnown) if has_readers && self.awaits_reader => (
                blocked,
                "no lasting reader was known when it was first checked, and spec.readers.whenNone is Refuse; a group that has \
                 appeared since may not be a lasting reader, so list the readers under spec.readers.required"
                    .to_owned(),
            ),
            (Decision::Refuse, Reason::NoReadersKnown) if has_readers => (
                blocked,
                format!(
                    "{ONLY_PASSING} are known to read this topic, and spec.readers.whenNone is Refuse; if they are all its \
                     readers, list them under spec.readers.required or declared"
                ),
            ),
            (Decision::Apply, Reason::NoReadersKnown) => {
                ("allowed without a check:", no_reader.to_owned())
            }
            (Decision::Refuse, Reason::NoReadersKnown) => (
                blocked,
                format!("{no_reader}, and spec.readers.whenNone is Refuse"),
            ),
            (Decision::Apply, Reason::LossAccepted) => (
                "allowed although unread records are deleted,",
                format!("because spec.readers.onLoss is Allow: {}", self.list(sentence)),
            ),
            (Decision::Apply, _) => {
                let plural = if self.readers_checked == 1 { "" } else { "s" };
                let loss = match self.ignored_losses.is_empty() {
                    true => "no unread record would be deleted",
                    false => "no counted reader would lose a record",
                };
                (allowed, format!("{} reader{plural} checked, {loss}", self.readers_checked))
            }
            (Decision::Refuse, _) => (blocked, self.list(sentence)),
            (Decision::Clamp, _) => ("applied in part, the rest follows as readers commit:", self.list(sentence)),
        }
    }

    /// What is risky about the new settings, whatever the decision.
    pub fn warnings(&self) -> Vec<String> {
        let short_stop = self.short_stop.map(|(partition, stop)| stop.warning(partition));
        let seconds = "the new retention.ms is 1/1000 of the old one; it is in milliseconds, not in seconds";
        let seconds = self.looks_like_seconds.then(|| seconds.to_owned());
        let without_reader = self.without_reader.split_first().map(|(first, others)| {
            let more = match others.len() {
                0 => String::new(),
                more => format!(" and {more} more"),
            };
            format!(
                "no reader of partition {first}{more} is known, so records that nobody has read may be deleted there; a \
                 group under readers.required counts on every partition"
            )
        });
        let deletes = self.lowering || self.effect.is_some();
        let all_gone = (deletes && self.losses.are_all_gone && self.losses.is_empty()).then(|| {
            "all lasting readers of the topic are gone, so only their last positions were checked".to_owned()
        });
        without_reader
            .into_iter()
            .chain(all_gone)
            .chain(short_stop)
            .chain(seconds)
            .collect()
    }

    /// One reader on one partition with its offsets, else the totals of the first readers.
    fn list(&self, sentence: &dyn Fn(&AtRisk) -> String) -> String {
        if let [only] = self.at_risk.as_slice() {
            return sentence(only);
        }
        totals_in_words(&self.losses.totals(), "")
    }

    /// Who would lose what. With `cleans_sooner`, some of it may go by compaction.
    pub(crate) fn readers_in_words(&self, cleans_sooner: bool) -> String {
        match (self.losses.is_empty(), cleans_sooner) {
            (true, _) => "no reader is known to lose a record".to_owned(),
            (false, true) => self.list(&AtRisk::sentence_with_compaction),
            (false, false) => self.list(&AtRisk::sentence),
        }
    }
}

/// The losses of the first readers, each with `lead` before it.
pub(crate) fn totals_in_words(totals: &[&ReaderTotal], lead: &str) -> String {
    let named = || totals.iter().take(MAX_NAMED);
    let names = ShortNames::new(named().map(|total| total.name.as_str()), MAX_NAME);
    let sentences = named().map(|total| format!("{lead}{}", total_sentence(total, &names)));
    let mut listed: Vec<String> = sentences.collect();
    if totals.len() > listed.len() {
        listed.push(format!("and {} more", totals.len() - listed.len()));
    }
    listed.join("; ")
}

fn total_sentence(total: &ReaderTotal, names: &ShortNames) -> String {
    let name = text::name(&names.shorten(&total.name));
    let detail = total.detail.as_ref().map(|detail| format!(" ({detail})"));
    format!(
        "{} {name} {}{}",
        total.kind.noun(),
        total.loss(),
        detail.unwrap_or_default()
    )
}

/// The key of each setting that differs, with the change in words: `30d → 5d`.
fn changed_settings(old: &Rules, new: &Rules) -> Vec<(&'static str, String)> {
    let numbers = |rules: &Rules| {
        [
            ("retention.bytes", show_bytes(rules.retention_bytes)),
            ("segment.ms", show_duration_ms(rules.segment_ms)),
            ("segment.bytes", show_bytes(rules.segment_bytes)),
            (
                "tidemark.ignore.timestamps.ahead.ms",
                show_duration_ms(rules.ignore_ahead_ms),
            ),
        ]
    };
    let mut changes: Vec<_> = numbers(old)
        .into_iter()
        .zip(numbers(new))
        .filter(|(old, new)| old != new)
        .map(|((key, old), (_, new))| (key, format!("{old} → {new}")))
        .collect();
    if old.retention_ms.max(-1) != new.retention_ms.max(-1) {
        let (from, to) = (
            show_former_duration_ms(old.retention_ms),
            show_duration_ms(new.retention_ms),
        );
        changes.insert(0, ("retention.ms", format!("{from} → {to}")));
    }
    match (old.delete, new.delete) {
        (false, true) => changes.push(("cleanup.policy", "with delete".to_owned())),
        (true, false) => changes.push(("cleanup.policy", "without delete".to_owned())),
        _ => {}
    }
    changes
}

fn unread_records(count: i64) -> String {
    match count {
        1 => "1 unread record".to_owned(),
        count => format!("{count} unread records"),
    }
}
