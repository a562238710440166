//! What one reader would lose on all partitions of a topic, and the transaction that may keep it where it is.
use serde::{Deserialize, Serialize};

use super::verdict::ReaderKind;
use crate::text;
use crate::text::short_names::ShortNames;

/// The most readers that a list names.
pub(crate) const MAX_NAMED_READERS: usize = 20;
/// Readers that a finding names.
const MAX_NAMED: usize = 3;
/// The longest name of a reader in it, characters: the first total has to fit where `kubectl` cuts.
const MAX_NAME: usize = 48;

/// A reader that would lose records, with its sums over the partitions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ReaderTotal {
    pub kind: ReaderKind,
    pub name: String,
    /// The number of partitions on which it would lose records.
    pub partitions: u32,
    /// Records it would not have read, an upper bound.
    pub records_at_risk: i64,
    /// How many of them are deleted for certain.
    pub records_at_least: i64,
    /// Whether the group has members, or commits that keep advancing; absent for a reader that is no group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub live: Option<bool>,
    /// Whether the guard takes it for stopped before unread records, which by default gives it a safety margin of 23 hours.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_stopped: bool,
    /// Whether it is gone, and counts at its last position.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_gone: bool,
    /// The age of its oldest next record on the first 64 partitions that it is behind on, ms; absent where that
    /// is not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub behind_ms: Option<i64>,
    /// Why it is at risk on one of the partitions, where its position does not say it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detail: Option<String>,
}

impl ReaderTotal {
    /// Partitions of a reader whose next record is read for `behind_ms`.
    pub const MAX_AGED_PARTITIONS: usize = 64;

    /// `350`, `22044 to 25956`, `up to 7`.
    pub fn shown_records(&self) -> String {
        match self.records_at_least {
            least if least >= self.records_at_risk => self.records_at_risk.to_string(),
            0 => format!("up to {}", self.records_at_risk),
            least => format!("{least} to {}", self.records_at_risk),
        }
    }

    /// `live`, `stuck` (live, but stopped on a partition), `no members`, `stopped`, `gone`, or the kind of a reader that is no group.
    pub fn state(&self) -> &'static str {
        match self.live {
            Some(false) if self.is_gone => "gone",
            Some(true) if self.is_stopped => "stuck",
            _ if self.is_stopped && self.kind.is_group() => "stopped",
            Some(true) => "live",
            Some(false) => "no members",
            None => self.kind.noun(),
        }
    }

    /// `would lose 22044 to 25956 unread records on 12 partitions`.
    pub fn loss(&self) -> String {
        self.loss_on(&text::plural(self.partitions, "partition"))
    }

    /// `group nightly has stopped and would lose 14 unread records on PLACE`.
    pub(crate) fn sentence(&self, name: &str, place: &str) -> String {
        let (reader, loss) = (self.kind.named(name), self.loss_on(place));
        match &self.detail {
            _ if self.is_stopped => format!("{reader} has stopped and {loss}"),
            Some(detail) => format!("{reader} {loss} ({detail})"),
            None => format!("{reader} {loss}"),
        }
    }

    fn loss_on(&self, place: &str) -> String {
        if self.records_at_risk == 0 {
            return "would lose records later".to_owned();
        }
        let verb = if self.records_at_least == 0 {
            "may"
        } else {
            "would"
        };
        let records = if self.records_at_risk == 1 {
            "record"
        } else {
            "records"
        };
        format!("{verb} lose {} unread {records} on {place}", self.shown_records())
    }
}

/// A transaction that is open at the next record of a reader. Consumers with `isolation.level=read_committed` wait
/// there.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct OpenTransaction {
    pub producer_id: i64,
    pub first_offset: i64,
}

impl OpenTransaction {
    /// `group billing stands before an open transaction of producer 7 on partition 0`.
    pub fn finding(self, kind: ReaderKind, name: &str, partition: i32) -> String {
        format!(
            "{} stands before an open transaction of producer {} on partition {partition}",
            kind.named(name),
            self.producer_id
        )
    }

    /// What ends it. `abort` acts on one partition, so it would tear a transaction apart that has a coordinator.
    pub fn next_step(self, topic: &str, partition: i32) -> String {
        format!(
            "it ends with the producer's transaction.timeout.ms; to discard it now, find its ID with `kafka-transactions.sh \
             --bootstrap-server HOST:PORT list` and give that tool `forceTerminateTransaction --transactionalId ID`, or if it is \
             not listed as Ongoing, `abort --topic {} --partition {partition} --start-offset {}`",
            text::shell_word(topic),
            self.first_offset
        )
    }
}

/// Readers for the record of a deletion: `group audit, group billing`.
pub fn list_readers<'a>(mut readers: impl Iterator<Item = (ReaderKind, &'a str)>) -> String {
    let named = readers.by_ref().take(MAX_NAMED_READERS);
    let named: Vec<String> = named.map(|(kind, name)| kind.named(name)).collect();
    let others = readers.next().map_or("", |_| " and others");
    format!("{}{others}", named.join(", "))
}

/// The losses of the first of `count` readers, each with `lead` before it.
pub(crate) fn totals_in_words(totals: &[ReaderTotal], count: usize, lead: &str) -> String {
    let named = || totals.iter().take(MAX_NAMED);
    let names = ShortNames::new(named().map(|total| total.name.as_str()), MAX_NAME);
    let sentences = named().map(|total| {
        let partitions = text::plural(total.partitions, "partition");
        // A time for each of several readers would hide the rest.
        let detail = if total.is_gone && count > 1 {
            Some("gone".to_owned())
        } else {
            total.detail.clone()
        };
        let total = ReaderTotal {
            detail,
            ..total.clone()
        };
        format!(
            "{lead}{}",
            total.sentence(&names.shorten(&total.name), &partitions)
        )
    });
    let mut listed: Vec<String> = sentences.collect();
    if count > listed.len() {
        listed.push(format!("and {} more", count - listed.len()));
    }
    listed.join("; ")
}
