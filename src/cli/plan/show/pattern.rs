//! One change of several topics, as a table with the worst first. What no cell says follows, each sentence once.
use std::cmp::Reverse;

use tidemark_core::contract::{Attention, ReaderTotal, Verdict};
use tidemark_core::keys;
use tidemark_core::keys::RETENTION_MS;
use tidemark_core::reason::Reason;
use tidemark_core::text;
use tidemark_core::units::{about_bytes, scaled, show_limit_ms};

use super::layout::{Layout, mark};
use super::shared::{self, SharedSentences};
use super::{render, trim};
use crate::plan::TRIM_KEY;
use crate::plan::planned::Planned;

/// After this many rows, topics with the same values and outcome share one, unless a reader loses records of them.
const MAX_OWN_ROWS: usize = 10;
/// Readers that a row names, a line each.
const MAX_NAMED: usize = 3;

/// What the change does to one topic, or to several alike.
#[derive(Debug)]
struct Row<'a> {
    topics: Vec<&'a Planned>,
    attention: Attention,
    /// For each changed setting, `30d → 5d`.
    settings: Vec<String>,
    deleted: Deleted,
    losers: Vec<String>,
}

#[derive(Debug, Clone, Copy, Default)]
struct Deleted {
    records: i64,
    /// The records that there are; 0 where that is unknown.
    of_records: i64,
    bytes: i64,
    is_bound: bool,
    is_estimate: bool,
    frees_at_least: bool,
}

/// The table, and the sentences on each set of topics.
pub(crate) fn sections(listed: &[&Planned], shared: &SharedSentences, layout: Layout) -> Vec<String> {
    let mut keys: Vec<&str> = listed.iter().flat_map(|one| changed_keys(&one.verdict)).collect();
    keys.sort_unstable();
    keys.dedup();
    let mut rows: Vec<Row<'_>> = listed.iter().map(|one| Row::new(one, &keys)).collect();
    rows.sort_by_key(|row| (row.attention, row.losers.is_empty(), Reverse(row.deleted.worth())));
    let worst_first: Vec<&Planned> = rows.iter().flat_map(|row| row.topics.clone()).collect();
    let headers = ["", "TOPIC"].map(str::to_owned).into_iter();
    let headers = headers.chain(keys.iter().map(|key| text::escaped(&key.to_uppercase())));
    let headers = headers.chain(["DELETES", "FREES", "LOSES RECORDS"].map(str::to_owned));
    let cells = folded(rows).into_iter().flat_map(Row::lines);
    let table = layout.marked_rows(
        std::iter::once(headers.collect()).chain(cells).collect(),
        &["FREES"],
    );
    let sentences = shared::grouped(&worst_first, |one| {
        let (mut sentences, hidden) = (sentences(one, shared), render::for_verbose(one, layout));
        sentences.retain(|sentence| !hidden.contains(sentence));
        sentences
    });
    let groups = shared::by_resources(&sentences).into_iter();
    let below = groups.map(|(names, sentences)| {
        layout.line("", &text::escaped(&format!("{}:", shared::topics(names))))
            + &layout.sentences(&sentences)
    });
    vec![table, below.collect()]
}

/// A trim is shown beside the limit by age, so that a log which is kept for years stands out.
fn changed_keys(verdict: &Verdict) -> impl Iterator<Item = &str> {
    let keys = verdict.changes.iter().map(|change| change.key.as_str());
    keys.filter(|key| *key != TRIM_KEY)
        .chain(verdict.trim.is_some().then_some(RETENTION_MS))
}

fn folded(mut rows: Vec<Row<'_>>) -> Vec<Row<'_>> {
    let own = rows.len().min(MAX_OWN_ROWS);
    let mut others: Vec<Row<'_>> = Vec::new();
    for row in rows.split_off(own) {
        match others.iter_mut().find(|known| known.is_like(&row)) {
            Some(known) => {
                known.topics.extend(row.topics);
                known.deleted = known.deleted.and(row.deleted);
            }
            None => others.push(row),
        }
    }
    rows.extend(others);
    rows
}

impl<'a> Row<'a> {
    fn new(one: &'a Planned, keys: &[&str]) -> Self {
        let verdict = &one.verdict;
        let setting = |key: &&str| {
            let change = verdict.changes.iter().find(|change| change.key == *key);
            let shown = change.map(|one| keys::shown_change(key, &one.from, &one.to));
            let trim = verdict.trim.as_ref().filter(|_| *key == RETENTION_MS);
            let beside_trim = trim.map(|trim| show_limit_ms(trim.retention_ms.unwrap_or(-1)));
            text::escaped(&shown.or(beside_trim).unwrap_or_else(|| "-".to_owned()))
        };
        let loser = |reader: &ReaderTotal, state: &str| {
            format!(
                "{} ({state}): {}",
                text::name(&reader.name),
                reader.shown_records()
            )
        };
        let counted = verdict.readers.iter().map(|reader| loser(reader, reader.state()));
        let ignored = verdict
            .ignored_losses
            .iter()
            .map(|reader| loser(reader, "ignored"));
        Self {
            topics: vec![one],
            attention: one.attention(),
            settings: keys.iter().map(setting).collect(),
            deleted: Deleted::by(verdict),
            losers: counted.chain(ignored).collect(),
        }
    }

    fn is_like(&self, other: &Self) -> bool {
        let lacks_readers = |row: &Self| {
            row.topics
                .iter()
                .all(|one| one.reason() == Reason::NoReadersKnown)
        };
        let is_plain = (self.attention != Attention::Blocked
            || (lacks_readers(self) && lacks_readers(other)))
            && self.losers.is_empty()
            && other.losers.is_empty();
        is_plain && (self.attention, &self.settings) == (other.attention, &other.settings)
    }

    fn lines(mut self) -> Vec<Vec<String>> {
        let topic = match self.topics.as_slice() {
            [one] => text::escaped(&one.topic),
            several => format!("{} others", several.len()),
        };
        let unlisted = self
            .topics
            .first()
            .map_or(0, |one| one.verdict.more_readers as usize);
        let more = self.losers.len().saturating_sub(MAX_NAMED) + unlisted;
        self.losers.truncate(MAX_NAMED);
        self.losers.extend((more > 0).then(|| format!("and {more} more")));
        let blocked = self
            .topics
            .first()
            .filter(|_| self.attention == Attention::Blocked);
        let none = blocked.map_or_else(|| "-".to_owned(), |one| format!("- ({})", one.reason()));
        let mut losers = self.losers.into_iter();
        let figures = [
            self.deleted.shown_records(),
            self.deleted.shown_bytes(),
            losers.next().unwrap_or(none),
        ];
        let first = Vec::from_iter(
            [mark(self.attention), topic]
                .into_iter()
                .chain(self.settings)
                .chain(figures),
        );
        let blank = vec![String::new(); first.len() - 1];
        let further = losers.map(|loser| [blank.clone(), vec![loser]].concat());
        std::iter::once(first).chain(further).collect()
    }
}

impl Deleted {
    /// By a lowering or a trim, whichever deletes more.
    fn by(verdict: &Verdict) -> Self {
        let lowered = verdict.lowering.iter().map(|effect| Self {
            records: effect.records,
            of_records: effect.of_records,
            bytes: effect.bytes,
            is_bound: !effect.exact || verdict.has_gaps(),
            is_estimate: !effect.exact && !effect.bytes_at_least,
            frees_at_least: effect.bytes_at_least,
        });
        let trimmed = verdict.trim.iter().map(|trim| {
            let each = trim.partitions.iter().map(|one| Self {
                records: one.start_after.saturating_sub(one.log_start).max(0),
                bytes: one.bytes,
                is_estimate: !trim.exact,
                ..Self::default()
            });
            let all = each.fold(Self::default(), Self::and);
            Self {
                bytes: trim.freed_bytes.unwrap_or(all.bytes),
                is_estimate: all.is_estimate && trim.freed_bytes.is_none(),
                frees_at_least: trim.freed_bytes.is_some(),
                ..all
            }
        });
        lowered
            .chain(trimmed)
            .max_by_key(|one| one.records)
            .unwrap_or_default()
    }

    fn and(self, other: Self) -> Self {
        Self {
            records: self.records.saturating_add(other.records),
            of_records: self.of_records.saturating_add(other.of_records),
            bytes: self.bytes.saturating_add(other.bytes),
            is_bound: self.is_bound || other.is_bound,
            is_estimate: self.is_estimate || other.is_estimate,
            frees_at_least: self.frees_at_least || other.frees_at_least,
        }
    }

    fn percent(self) -> Option<i64> {
        (self.of_records >= self.records && self.of_records > 0)
            .then(|| scaled(100, self.records, self.of_records))
    }

    fn worth(self) -> (Option<i64>, i64) {
        (self.percent(), self.records)
    }

    /// `≤600 (60 %)`.
    fn shown_records(self) -> String {
        let bound = if self.is_bound { "≤" } else { "" };
        match (self.records, self.percent()) {
            (..=0, _) => "-".to_owned(),
            (records, None) => format!("{bound}{records}"),
            (records, Some(0)) => format!("{bound}{records} (<1 %)"),
            (records, Some(percent)) => format!("{bound}{records} ({percent} %)"),
        }
    }

    fn shown_bytes(self) -> String {
        match self.bytes {
            ..=0 => "-".to_owned(),
            bytes if self.is_estimate => format!("~{}", about_bytes(bytes)),
            bytes if self.frees_at_least => format!("≥{}", about_bytes(bytes)),
            bytes => about_bytes(bytes),
        }
    }
}

/// What there is to say of a topic beside its row.
fn sentences(one: &Planned, shared: &SharedSentences) -> Vec<String> {
    let (verdict, words) = (&one.verdict, one.verdict.parts());
    let cause = match one.reason() {
        Reason::Applied => None,
        Reason::SlowReader => Some("blocked (SlowReader): unread records would be deleted".to_owned()),
        reason => Some(format!("{} ({reason}): {}", verdict.label(), render::cause(one))),
    };
    let summary = trim::summary(verdict);
    let deleted = verdict
        .deleted_by_lowering()
        .map(|deleted| format!("It {deleted}"));
    let notes = words
        .notes
        .into_iter()
        .filter(|note| Some(note) != deleted.as_ref());
    let stalled = verdict.trim.iter().filter(|trim| !trim.is_active());
    let stalled = stalled.map(|trim| format!("{} ({})", trim.message, trim.reason));
    let endangered = verdict.endangered_reader().map(|reader| reader.sentence());
    let warnings = verdict
        .warnings
        .iter()
        .filter(|warning| !summary.contains(warning) && !verdict.is_about_ignored(warning));
    cause
        .into_iter()
        .chain(notes)
        .chain(stalled)
        .chain(endangered)
        .chain(warnings.map(|warning| format!("Warning: {warning}")))
        .chain(render::other_parts(verdict))
        .chain(words.next_steps)
        .chain(shared.own_caveats(one))
        .collect()
}
