//! Takes the changes and trims of a plan to their end, and accounts for every topic, also after an interrupt.
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use futures::future::join_all;
use tidemark_core::contract::Outcome;
use tidemark_core::reason::Reason;
use tidemark_core::telemetry::clock::millis;
use tidemark_core::text::plural;
use tidemark_core::units::about_duration_ms;
use tidemark_kafka::manage::once::{ChangeEnd, TrimEnd};
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;

use super::render::{Narrator, named};
use super::{Applier, Candidate};
use crate::ExitStatus;
use crate::flags::shared::StopSignals;
use crate::output::note;
use crate::output::progress_line::ProgressLine;
use crate::plan::Planned;

/// How far `apply` has got with a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TopicProgress {
    NotChanged,
    /// Its change has begun, and is not known to have ended.
    Unverified,
    /// The topic is yet to be created, or to get more partitions.
    NotAdded,
    /// Creating the topic or its partitions has begun, and is not known to have ended.
    Adding,
    NotTrimmed,
    /// Its trim has begun, and is not known to have ended.
    Trimming,
    Blocked,
    Failed,
    Done,
}

/// The writes before a trim, in their order. Partitions cannot be removed, so they follow what may yet be blocked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Change,
    Add,
}

impl Step {
    /// The progress of a topic before this step, and during it.
    fn progress(self) -> (TopicProgress, TopicProgress) {
        match self {
            Self::Change => (TopicProgress::NotChanged, TopicProgress::Unverified),
            Self::Add => (TopicProgress::NotAdded, TopicProgress::Adding),
        }
    }

    fn progress_after(self, one: &Candidate, end: &ChangeEnd) -> TopicProgress {
        match end {
            ChangeEnd::Decided(verdict) if verdict.verdict == Outcome::Refused => TopicProgress::Blocked,
            ChangeEnd::Decided(_) if self == Self::Change && one.adds() => TopicProgress::NotAdded,
            ChangeEnd::Decided(_) if one.trims() => TopicProgress::NotTrimmed,
            ChangeEnd::Decided(_) => TopicProgress::Done,
            ChangeEnd::Failed(_) => TopicProgress::Failed,
            ChangeEnd::Unverified(_) => self.progress().1,
        }
    }
}

pub(super) struct Progress<'a> {
    narrator: &'a Narrator,
    /// Whether the other topics go on after one is blocked.
    skips_blocked: bool,
    stop: CancellationToken,
    topics: RefCell<BTreeMap<&'a str, TopicProgress>>,
}

impl<'a> Progress<'a> {
    pub fn new(narrator: &'a Narrator, skips_blocked: bool) -> Self {
        Self {
            narrator,
            skips_blocked,
            stop: CancellationToken::new(),
            topics: RefCell::default(),
        }
    }

    /// The first signal lets what has begun come to its end, and the second one does not.
    pub async fn run<A: Applier>(&self, applier: &A, due: &'a [Candidate]) -> anyhow::Result<ExitStatus> {
        let mut signals = StopSignals::watch()?;
        // A session that is lost must not leave a change half made either.
        let mut hangup = signal(SignalKind::hangup()).context("watch for SIGHUP")?;
        for one in due {
            match one.changes_settings() {
                true => self.set(one, TopicProgress::NotChanged),
                false if one.adds() => self.set(one, TopicProgress::NotAdded),
                false => self.set(one, TopicProgress::NotTrimmed),
            }
        }
        let abandoned = async {
            tokio::select! {
                () = signals.come() => {}
                _ = hangup.recv() => {}
            }
            self.stop.cancel();
            note("interrupted; what has begun is brought to its end, unless you interrupt again");
            signals.come().await;
        };
        let work = async {
            self.narrator.gap();
            for step in [Step::Change, Step::Add] {
                self.write(applier, due, step).await;
            }
            self.trim(applier, due).await;
        };
        tokio::select! {
            biased;
            () = abandoned => {}
            () = work => {}
        }
        self.status()
    }

    pub fn is_interrupted(&self) -> bool {
        self.stop.is_cancelled()
    }

    /// The topics whose writes have not all come to a good end.
    pub fn unapplied(&self) -> Vec<&'a str> {
        let topics = self.topics.borrow();
        let unapplied = topics
            .iter()
            .filter(|(_, progress)| **progress != TopicProgress::Done);
        unapplied.map(|(topic, _)| *topic).collect()
    }

    fn set(&self, one: &'a Candidate, progress: TopicProgress) {
        self.topics.borrow_mut().insert(one.topic(), progress);
    }

    fn with(&self, progress: TopicProgress) -> Vec<&'a str> {
        let topics = self.topics.borrow();
        let found = topics.iter().filter(|(_, has)| **has == progress);
        found.map(|(topic, _)| *topic).collect()
    }

    fn goes_on(&self) -> bool {
        let has = |progress| !self.with(progress).is_empty();
        let is_held = has(TopicProgress::Blocked) || has(TopicProgress::Failed);
        let is_unknown = has(TopicProgress::Unverified) || has(TopicProgress::Adding);
        !self.stop.is_cancelled() && !is_unknown && (self.skips_blocked || !is_held)
    }

    fn at(&self, due: &'a [Candidate], progress: TopicProgress) -> Vec<&'a Candidate> {
        let topics = self.topics.borrow();
        Vec::from_iter(
            due.iter()
                .filter(|one| topics.get(one.topic()) == Some(&progress)),
        )
    }

    async fn write<A: Applier>(&self, applier: &A, due: &'a [Candidate], step: Step) {
        let (before, during) = step.progress();
        let changed = self.at(due, before);
        let (ended, total) = (Arc::new(AtomicUsize::new(0)), changed.len());
        for wave in changed.chunks(A::WAVE).take_while(|_| self.goes_on()) {
            let (count, retried) = (Arc::clone(&ended), applier.retried_rollbacks());
            let line = ProgressLine::passing(move || {
                describe_changes(count.load(Ordering::Relaxed), total, &retried.topics())
            });
            let changes = wave.iter().map(async |one| {
                self.set(one, during);
                let end = match step {
                    Step::Change => applier.change(one).await,
                    Step::Add => applier.add(one).await,
                };
                self.set(one, step.progress_after(one, &end));
                ended.fetch_add(1, Ordering::Relaxed);
                end
            });
            let ends = join_all(changes).await;
            drop(line);
            for (one, end) in wave.iter().zip(ends) {
                match end {
                    ChangeEnd::Decided(mut verdict) if verdict.verdict == Outcome::Refused => {
                        verdict.changes.clone_from(&one.verdict().changes);
                        self.narrator.blocked(Planned {
                            verdict: *verdict,
                            ..one.plan.planned.clone()
                        });
                    }
                    end if step == Step::Add => self.narrator.added(one, &end),
                    end => self.narrator.changed(A::TARGET, one, &end),
                }
            }
        }
    }

    async fn trim<A: Applier>(&self, applier: &A, due: &'a [Candidate]) {
        let trimmed = self.at(due, TopicProgress::NotTrimmed);
        if trimmed.is_empty() || !self.goes_on() {
            return;
        }
        trimmed
            .iter()
            .for_each(|one| self.set(one, TopicProgress::Trimming));
        let margin_ends: Arc<Mutex<Option<Instant>>> = Arc::default();
        let (ends_at, is_said) = (Arc::clone(&margin_ends), AtomicBool::new(false));
        let line = ProgressLine::passing(move || match ends_at.lock().ok().and_then(|at| *at) {
            Some(at) => {
                let left_ms = millis(at.saturating_duration_since(Instant::now()));
                format!("watching the readers: {} left", about_duration_ms(left_ms))
            }
            None => "reading the positions of the readers".to_owned(),
        });
        let narrator = self.narrator;
        let waits = |left_ms: i64| {
            if let Ok(mut at) = margin_ends.lock() {
                *at = Instant::now().checked_add(Duration::from_millis(left_ms.max(0).unsigned_abs()));
            }
            if left_ms > 0 && !is_said.swap(true, Ordering::Relaxed) {
                narrator.watching(left_ms);
            }
        };
        let ends = applier.trim(&trimmed, &self.stop, &waits).await;
        drop(line);
        let by_topic: BTreeMap<&str, &TrimEnd> = ends.iter().map(|end| (end.topic.as_str(), end)).collect();
        for one in trimmed {
            let end = by_topic.get(one.topic());
            self.set(
                one,
                end.map_or(TopicProgress::NotTrimmed, |end| after_trim(one, end)),
            );
            end.into_iter().for_each(|end| narrator.trimmed(one, end));
        }
        narrator.on_disk(A::TARGET, &ends);
    }

    fn status(&self) -> anyhow::Result<ExitStatus> {
        let list = |progress, words: &str| {
            let topics = self.with(progress);
            let names = named(&topics, progress == TopicProgress::Unverified);
            (!topics.is_empty()).then(|| format!("{words}: {names}"))
        };
        let errors = [
            list(
                TopicProgress::Unverified,
                "not verified, and perhaps in force; restore them with the command above, and then apply again",
            ),
            list(
                TopicProgress::Trimming,
                "trim was abandoned, and may have deleted records; if a command above ends it, run that",
            ),
            list(
                TopicProgress::Adding,
                "perhaps created or given partitions; apply again",
            ),
            list(TopicProgress::Failed, "failed"),
        ];
        let left_out = [
            list(TopicProgress::NotChanged, "not changed"),
            list(TopicProgress::NotAdded, "not created or given partitions"),
            list(TopicProgress::NotTrimmed, "not trimmed"),
        ];
        let mut errors: Vec<String> = errors.into_iter().flatten().collect();
        let left_out: Vec<String> = left_out.into_iter().flatten().collect();
        let is_interrupted = self.stop.is_cancelled() && !(errors.is_empty() && left_out.is_empty());
        if is_interrupted || !errors.is_empty() {
            errors.extend(left_out);
            let lead = if is_interrupted { "interrupted; " } else { "" };
            bail!("{lead}{}", errors.join("; "));
        }
        if !left_out.is_empty() {
            let words = format!(
                "It stopped there; --skip-blocked goes on. Topics {}.",
                left_out.join("; ")
            );
            self.narrator.paragraph(&words);
        }
        Ok(match self.with(TopicProgress::Blocked).is_empty() {
            true => ExitStatus::Done,
            false => ExitStatus::WouldBeRefused,
        })
    }
}

fn after_trim(one: &Candidate, end: &TrimEnd) -> TopicProgress {
    let planned = one.verdict().trim.as_ref().map(|trim| trim.reason);
    match end.obstacle.as_ref().map(|(reason, _)| *reason) {
        Some(Reason::NotAuthorized | Reason::ClusterUnreachable | Reason::EngineUnreachable) => {
            TopicProgress::Failed
        }
        _ if end.records == 0 => TopicProgress::Blocked,
        // A plan that says that a partition stays has passed all the same.
        Some(reason) if Some(reason) != planned => TopicProgress::Blocked,
        Some(_) | None => TopicProgress::Done,
    }
}

/// Returns the progress line of the changes. A rollback that is `retried` replaces the count, because records are at
/// risk until it succeeds.
fn describe_changes(ended: usize, total: usize, retried: &[Arc<str>]) -> String {
    if retried.is_empty() {
        let total = plural(total, "topic");
        return format!("checking, changing and verifying: {ended} of {total} done");
    }
    let retried = Vec::from_iter(retried.iter().map(AsRef::as_ref));
    format!(
        "retrying a rollback that is not confirmed: {}",
        named(&retried, false)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_progress_line_names_a_rollback_that_is_retried() {
        assert!(!describe_changes(0, 2, &[]).contains("rollback"));
        let line = describe_changes(0, 2, &["orders".into()]);
        assert!(line.contains("rollback") && line.contains("orders"), "{line}");
    }
}
