//! What `tidemark apply` says after its plan.
use std::collections::BTreeMap;
use std::io::Write as _;

use anyhow::ensure;
use tidemark_core::contract::Attention;
use tidemark_core::reason::Reason;
use tidemark_core::text;
use tidemark_core::units::{about_bytes, about_duration_ms, rounded_up, scaled};
use tidemark_kafka::manage::once::{ChangeEnd, TrimEnd};
use tidemark_resource::target::Target;

use super::Candidate;
use crate::flags::repeated::{DEFAULT, RepeatedFlags, assignments};
use crate::output::job_log;
use crate::output::{self, columns, columns_of};
use crate::plan::{Addition, Layout, Output, PlanOutput, Planned, TRIM_KEY, screen};

/// Topics that a list names.
const MAX_NAMED: usize = 10;
/// Characters of the list of deleted offsets, without `--verbose`.
const MAX_RECORD: usize = 400;
/// Why a trim without an obstacle has deleted less than its plan: nothing.
const NOT_READ: &str = "no old record counted as read by every reader for the whole safety margin";

/// Writes below the plan; to standard error where standard output has a format for programs.
#[derive(Debug)]
pub(super) struct Narrator {
    is_on_stdout: bool,
    layout: Layout,
}

impl Narrator {
    pub fn new(outputs: &[Output], is_verbose: bool) -> Self {
        let is_on_stdout = !outputs.iter().any(Output::takes_stdout);
        let columns = if is_on_stdout {
            columns()
        } else {
            columns_of(std::io::stderr())
        };
        Self {
            is_on_stdout,
            layout: Layout::new(columns, is_verbose),
        }
    }

    /// Whether it was written. A terminal that is gone must not end a change half way, so that is no error.
    fn say(&self, text: &str) -> bool {
        let text = job_log::inert(text);
        match self.is_on_stdout {
            true => output::show(&text).unwrap_or(false),
            false => anstream::stderr().lock().write_all(text.as_bytes()).is_ok(),
        }
    }

    pub(crate) fn gap(&self) {
        self.say("\n");
    }

    pub(crate) fn paragraph(&self, words: &str) {
        self.say(&format!("\n{}", self.layout.line("", words)));
    }

    /// Prints the commands that take back what is `due`.
    ///
    /// # Errors
    /// Nobody can read them.
    pub(crate) fn way_back(
        &self,
        flags: &RepeatedFlags,
        target: Target,
        due: &[Candidate],
    ) -> anyhow::Result<()> {
        let commands = restoring(flags, target, due);
        if commands.is_empty() {
            return Ok(());
        }
        let heading = match due.iter().any(Candidate::may_delete) {
            true => "Deleted records do not come back. To restore the former settings:",
            false => "To restore the former settings:",
        };
        // A command has to stay on one line to be copied.
        let lines: String = commands
            .iter()
            .flat_map(|command| ["  ", command, "\n"])
            .collect();
        ensure!(
            self.say(&format!("\n{}{lines}", self.layout.line("", heading))),
            "nothing was applied: the command that takes it back cannot be printed"
        );
        Ok(())
    }

    /// A verdict that has come to block a change since its plan.
    pub fn blocked(&self, planned: Planned) {
        self.say(&screen::text(&PlanOutput::of(vec![planned]), self.layout));
    }

    /// The end of a change that is not blocked.
    pub fn changed(&self, target: Target, one: &Candidate, end: &ChangeEnd) {
        let mut settings = assignments(target, &one.plan.former.config, &one.plan.desired.config);
        settings.extend(one.ends_trim().then(|| format!("{TRIM_KEY}={DEFAULT}")));
        if one.plan.replaces_spec {
            settings = vec!["its manifest".to_owned()];
        }
        let (attention, words) = match end {
            ChangeEnd::Decided(verdict) if verdict.reason == Reason::LossAccepted => (
                Attention::Warning,
                match verdict.readers_at_risk.is_empty() {
                    true => "is in force, with an accepted loss".to_owned(),
                    false => "is in force, and deletes unread records".to_owned(),
                },
            ),
            ChangeEnd::Decided(_) => (Attention::Safe, "is in force and verified".to_owned()),
            ChangeEnd::Failed(error) => (Attention::Blocked, format!("is not applied: {error}")),
            ChangeEnd::Unverified(error) => (
                Attention::Blocked,
                format!("may be in force, and is not verified: {error}"),
            ),
        };
        let words = format!("{}: {} {words}", one.topic(), settings.join(", "));
        self.say(&self.layout.headline(attention, &text::escaped(&words)));
    }

    /// The end of an addition that is not blocked.
    pub fn added(&self, one: &Candidate, end: &ChangeEnd) {
        let (what, done) = match one.plan.addition {
            Some(Addition::Partitions(count)) => (format!("partitions={count}"), "in force"),
            Some(Addition::Topic) | None => ("the topic".to_owned(), "created"),
        };
        let (attention, words) = match end {
            ChangeEnd::Decided(_) => (Attention::Safe, format!("is {done}")),
            ChangeEnd::Failed(error) => (Attention::Blocked, format!("is not {done}: {error}")),
            ChangeEnd::Unverified(error) => (Attention::Blocked, format!("may not be {done}: {error}")),
        };
        let words = format!("{}: {what} {words}", one.topic());
        self.say(&self.layout.headline(attention, &text::escaped(&words)));
    }

    pub(crate) fn watching(&self, left_ms: i64) {
        let left = about_duration_ms(rounded_up(left_ms, 1_000));
        let words = format!("Watching the readers for {left}, the safety margin; --headroom shortens it.");
        self.say(&self.layout.line("", &words));
    }

    pub fn trimmed(&self, one: &Candidate, end: &TrimEnd) {
        let planned = one.verdict().trimmed().iter();
        let (records, bytes) = planned.fold((0_i64, 0_i64), |(records, bytes), one| {
            let offsets = one.start_after.saturating_sub(one.log_start);
            (records.saturating_add(offsets), bytes.saturating_add(one.bytes))
        });
        let size = about_bytes(scaled(bytes, end.records.try_into().unwrap_or(i64::MAX), records));
        let deleted = match end.records {
            0 => "not trimmed".to_owned(),
            records => format!(
                "deleted {} (about {size} a replica)",
                text::plural(records, "record")
            ),
        };
        let (attention, why) = match (end.records, &end.obstacle) {
            (0, None) => (Attention::Blocked, Some(NOT_READ.to_owned())),
            (0, Some((reason, why))) => (Attention::Blocked, Some(format!("{why} ({reason})"))),
            (_, Some((reason, why))) => (Attention::Warning, Some(format!("{why} ({reason})"))),
            (_, None) => (Attention::Safe, None),
        };
        let most = if self.layout.is_verbose {
            usize::MAX
        } else {
            MAX_RECORD
        };
        let details = end.deleted.iter().map(|record| text::truncated(record, most));
        let details: Vec<String> = details.chain(why).map(|line| text::escaped(&line)).collect();
        let headline = text::escaped(&format!("{}: {deleted}", end.topic));
        self.say(&(self.layout.headline(attention, &headline) + &self.layout.sentences(&details)));
    }

    /// When the disk shows what these trims have deleted.
    pub fn on_disk(&self, target: Target, ends: &[TrimEnd]) {
        let deleting = || ends.iter().filter(|end| end.records > 0);
        if deleting().next().is_none() {
            return;
        }
        let delays: Option<Vec<i64>> = deleting().map(|end| end.freed_within_ms).collect();
        let longest = delays.and_then(|delays| delays.into_iter().max());
        let when = longest.map_or_else(
            || "later".to_owned(),
            |ms| format!("in about {}", about_duration_ms(rounded_up(ms, 1_000))),
        );
        self.paragraph(&match target {
            Target::Engine => format!("The disk shows it {when}, after file.delete.delay.ms."),
            Target::Kafka => format!(
                "The disks show it {when}, after the brokers' next retention check and file.delete.delay.ms. Only \
                 whole segments are freed, and never the active one."
            ),
        });
    }
}

/// `a, b and 3 more`, or all of them if the list `is_whole`.
pub(super) fn named(topics: &[&str], is_whole: bool) -> String {
    let most = if is_whole { usize::MAX } else { MAX_NAMED };
    text::first_of(topics.iter().map(|topic| text::escaped(topic)), most)
}

/// One command for each set of former values. None of them asks, so that several can be pasted at once.
fn restoring(flags: &RepeatedFlags, target: Target, due: &[Candidate]) -> Vec<String> {
    let mut by_settings: BTreeMap<Vec<String>, Vec<&str>> = BTreeMap::new();
    for one in due {
        let former = assignments(target, &one.plan.desired.config, &one.plan.former.config);
        if !former.is_empty() {
            by_settings.entry(former).or_default().push(one.topic());
        }
    }
    let commands = by_settings.iter();
    commands
        .map(|(settings, topics)| flags.command(target, topics, settings))
        .collect()
}
