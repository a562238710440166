//! Every loss is reported once, and no other. A start is an act like any other, so it may not repeat a report.
use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;

use tidemark_core::contract::{EngineEvent, EventKind};
use tidemark_core::telemetry::new_losses::{LossCause, NewLoss};

use super::durability::{LOST_OFFSETS, LostOffsets};
use super::readers::{is_ignored, is_throwaway};
use super::{Ledger, ensure};
use crate::ledger::{Breach, Checked};

/// The events that the last act calls for.
#[derive(Debug, Default)]
pub(super) struct Reports {
    pub must_accept_loss: bool,
    pub may_accept_loss: bool,
    pub lost_offsets: LostOffsets,
    /// By counted reader, the unread records that the pass has deleted.
    lost: BTreeMap<String, i64>,
    vanished: BTreeMap<String, VanishedLosses>,
    /// The losses that events have told, in the whole history.
    told: BTreeSet<NewLoss>,
}

/// The deleted records that one group had not read when it vanished, in the whole history.
#[derive(Debug, Default)]
struct VanishedLosses {
    /// The records that were there when it vanished, until it is back or ignored.
    at_least: i64,
    /// All records from its last positions on.
    at_most: i64,
    reported: i64,
}

impl Reports {
    pub fn lose(&mut self, reader: String, records: i64) {
        if records > 0 {
            *self.lost.entry(reader).or_default() += records;
        }
    }
}

/// The word that follows `lead` in a message.
fn word_after<'a>(message: &'a str, lead: &str) -> &'a str {
    message.split_once(lead).unwrap().1.split(' ').next().unwrap()
}

/// The loss that an event tells, if any.
fn loss_in(EngineEvent { kind, message, .. }: &EngineEvent) -> Option<NewLoss> {
    let (cause, reader) = match kind {
        EventKind::DeletedOutside => (LossCause::TopicDeleted, ""),
        EventKind::RecordsLost if message.contains(LOST_OFFSETS) => (LossCause::Lost, "(all)"),
        EventKind::RecordsLost if message.contains(" may not have read") => {
            (LossCause::PossiblyLost, word_after(message, " that "))
        }
        EventKind::RecordsLost => (LossCause::Lost, word_after(message, " that ")),
        _ => return None,
    };
    Some(NewLoss::of_reader(cause, reader))
}

impl Ledger {
    /// Nothing scrapes a history, so each loss that was told stays new for the alerts, whatever restarts.
    pub fn check_new_losses(&self, new: Vec<NewLoss>) -> Checked {
        let (new, told) = (BTreeSet::from_iter(new), &self.reports.told);
        let detail = format_args!("{told:?} were told, and {new:?} are new");
        ensure(new.is_superset(told), Breach::LossNotReported, detail)?;
        ensure(new.is_subset(told), Breach::FalseReport, detail)
    }

    pub(super) fn count_vanished_losses(&mut self) {
        let Some(topic) = &self.topic else { return };
        let counted = self.counted();
        for gone in &mut self.readers.vanished {
            let is_back = counted
                .iter()
                .any(|one| one.name == gone.group && one.partition == gone.partition && !one.has_expired);
            let policy = &topic.observed.readers_policy;
            if is_back || is_ignored(policy, gone.group) || is_throwaway(policy, gone.group) {
                gone.unread.end = 0;
            }
            let start = gone.unread.start.max(topic.logs[gone.partition].start);
            let losses = self.reports.vanished.entry(gone.group.to_owned()).or_default();
            losses.at_least += 0.max(start.min(gone.unread.end) - gone.unread.start);
            losses.at_most += start - gone.unread.start;
            gone.unread.start = start;
        }
    }

    /// The gaps of a topic go with it, so the bound that is reported for its deletion may count their offsets.
    pub(super) fn allow_for_gaps(&mut self) {
        for gone in &self.readers.vanished {
            let log = &self.topic.as_ref().unwrap().logs[gone.partition];
            let losses = self.reports.vanished.entry(gone.group.to_owned()).or_default();
            losses.at_most += log.given_to.max(log.observed.end) - log.end();
        }
    }

    pub(super) fn check_reports(&mut self, events: &[EngineEvent]) -> Checked {
        self.count_vanished_losses();
        self.reports.told.extend(events.iter().filter_map(loss_in));
        let losses = events.iter().filter(|event| event.kind == EventKind::RecordsLost);
        let losses = self.check_lost_offsets(losses)?;
        let reports = &mut self.reports;
        let expected = take(&mut reports.lost);
        for EngineEvent { message, .. } in losses {
            let (reader, records) = (
                word_after(message, " that ").to_owned(),
                message
                    .split(' ')
                    .find_map(|word| word.parse::<i64>().ok())
                    .unwrap(),
            );
            self.totals.losses_reported += 1;
            match message.ends_with("before it vanished") {
                true => reports.vanished.entry(reader).or_default().reported += records,
                false => reports.lose(reader, records),
            }
        }
        let reported = take(&mut reports.lost);
        let is_more = reported.values().sum::<i64>() > expected.values().sum();
        let breach = if is_more {
            Breach::FalseReport
        } else {
            Breach::LossNotReported
        };
        ensure(
            reported == expected,
            breach,
            format_args!("readers have lost {expected:?}, not {reported:?}"),
        )?;
        let is_accepted = events.iter().any(|event| {
            matches!(
                event.kind,
                EventKind::LossAccepted | EventKind::DeletedBehindReader
            )
        });
        ensure(
            !take(&mut reports.must_accept_loss) || is_accepted,
            Breach::LossNotReported,
            format_args!("a loss was accepted"),
        )?;
        ensure(
            take(&mut reports.may_accept_loss) || !is_accepted,
            Breach::FalseReport,
            format_args!("no loss was accepted"),
        )
    }

    /// The engine has ticked: it has begun a new trim, and has reported what vanished groups have lost.
    pub fn tick(&mut self, events: &[EngineEvent]) -> Checked {
        self.check_reports(events)?;
        if let Some(topic) = &self.topic {
            self.readers
                .forget_ignored(&topic.observed.readers_policy, self.now_ms);
        }
        if self
            .topic
            .as_ref()
            .is_some_and(|topic| topic.trim_looks.is_empty())
        {
            self.look_for_trim();
        }
        self.reports.vanished.iter().try_for_each(|(group, losses)| {
            ensure(
                losses.reported >= losses.at_least,
                Breach::LossNotReported,
                format_args!("{group}: {losses:?}"),
            )?;
            ensure(
                losses.reported <= losses.at_most,
                Breach::FalseReport,
                format_args!("{group}: {losses:?}"),
            )
        })
    }
}
