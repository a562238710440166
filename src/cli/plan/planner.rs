//! Plans the Topics of one change together, whichever storage has their topics.
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use anyhow::Context;
use futures::stream::{self, StreamExt as _};
use tidemark_core::contract::{DeletionPolicy, Outcome, Verdict};
use tidemark_core::reason::Reason;
use tidemark_operator::plan::PAUSED_MESSAGE;
use tidemark_operator::preview;

use super::manifests::{Declared, ManifestError};
use super::operator_rules::ClaimedNames;
use super::planned::Planned;
use crate::output::progress_line::ProgressLine;

/// Topics that are planned at a time.
const MAX_CONCURRENT_PLANS: usize = 8;
/// A plan that takes longer shows its progress on a terminal.
const PROGRESS_AFTER: Duration = Duration::from_secs(1);

/// The Topics that a change deletes, by their topic.
type Deletions<'a> = BTreeMap<&'a str, Vec<&'a Declared>>;

/// A topic to plan.
#[derive(Debug)]
pub enum Question {
    /// It is declared like this.
    Declared(Declared),
    /// Its Topic is deleted, which was declared like this.
    Deleted(Declared),
}

impl Question {
    pub fn manifest(&self) -> &Declared {
        let (Self::Declared(manifest) | Self::Deleted(manifest)) = self;
        manifest
    }

    fn needs_check(&self) -> bool {
        !matches!(self, Self::Deleted(deleted) if preview::kept(&deleted.topic).is_some())
    }

    /// The error of a Topic that is valid and has no verdict.
    pub fn error(&self, why: &str) -> ManifestError {
        let Declared {
            topic, file, line, ..
        } = self.manifest();
        let message = format!("{} is not planned: {why}", preview::owner(topic).name);
        ManifestError::new(file, *line, message)
    }

    fn planned(&self, verdict: Verdict) -> Planned {
        let Declared { topic, file, .. } = self.manifest();
        let (line, setting_lines) = match self {
            Self::Declared(declared) => (declared.line, declared.setting_lines.clone()),
            Self::Deleted(_) => (0, BTreeMap::new()),
        };
        Planned {
            resource: preview::owner(topic).name,
            topic: topic.topic_name().to_owned(),
            file: file.clone(),
            line,
            setting_lines,
            verdict,
        }
    }
}

/// Gives verdicts and changes nothing. What would be a condition of one Topic is a verdict; an error means
/// that storage cannot be asked.
pub trait Planner: Sized {
    /// The verdict on a Topic that is applied.
    async fn declared(&self, declared: &Declared) -> anyhow::Result<Verdict>;

    /// The verdict on a Topic that is deleted with `deletionPolicy: Delete`.
    async fn deleted(&self, deleted: &Declared) -> anyhow::Result<Verdict>;

    /// Why this storage has no verdict on a question, if so.
    fn cannot_plan(&self, _question: &Question) -> Option<String> {
        None
    }

    /// Whether a deletion is checked by the `spec.readers` that storage has, not by those of the manifest.
    fn stores_readers(&self) -> bool {
        true
    }

    /// The verdict on each question, with what the others mean for it. One that cannot be planned is added
    /// to `errors`, so that it neither hides the others nor passes as safe.
    async fn ask(
        &self,
        questions: &[Question],
        errors: &mut Vec<ManifestError>,
    ) -> anyhow::Result<Vec<Planned>> {
        let mut deletions = Deletions::new();
        let mut asked = Vec::with_capacity(questions.len());
        for question in questions {
            if let Question::Deleted(deleted) = question {
                deletions
                    .entry(deleted.topic.topic_name())
                    .or_default()
                    .push(deleted);
            }
            match self.cannot_plan(question).filter(|_| question.needs_check()) {
                Some(why) => errors.push(question.error(&why)),
                None => asked.push(question),
            }
        }
        let done = Arc::new(AtomicUsize::new(0));
        let _progress = progress(Arc::clone(&done), asked.len());
        let mut planned = Vec::with_capacity(asked.len());
        let mut claimed = ClaimedNames::default();
        let mut verdicts = stream::iter(asked)
            .map(|question| answer(self, question, &deletions))
            .buffered(MAX_CONCURRENT_PLANS);
        while let Some(answered) = verdicts.next().await {
            let (question, mut verdict) = answered?;
            if let Question::Declared(declared) = question {
                verdict = claimed.check(declared, verdict);
            }
            planned.push(question.planned(verdict));
            done.fetch_add(1, Ordering::Relaxed);
        }
        Ok(planned)
    }
}

fn progress(done: Arc<AtomicUsize>, total: usize) -> ProgressLine {
    let began = Instant::now();
    ProgressLine::show(move || {
        let done = done.load(Ordering::Relaxed);
        (began.elapsed() > PROGRESS_AFTER).then(|| format!("planned {done} of {total} topics"))
    })
}

async fn answer<'a>(
    planner: &impl Planner,
    question: &'a Question,
    deletions: &Deletions<'_>,
) -> anyhow::Result<(&'a Question, Verdict)> {
    let verdict = match question {
        Question::Declared(declared) => after_deletions(planner, declared, deletions)
            .await
            .with_context(|| format!("plan {} ({})", declared.topic.topic_name(), declared.file)),
        Question::Deleted(deleted) => deletion(planner, deleted).await,
    };
    Ok((question, verdict?))
}

async fn deletion(planner: &impl Planner, deleted: &Declared) -> anyhow::Result<Verdict> {
    if let Some(verdict) = preview::kept(&deleted.topic) {
        return Ok(verdict);
    }
    if deleted.topic.is_paused() {
        return Ok(Verdict::of(
            Outcome::Refused,
            Reason::Paused,
            PAUSED_MESSAGE.to_owned(),
        ));
    }
    let verdict = planner.deleted(deleted).await;
    verdict.with_context(|| format!("plan the deletion of what {} declared", deleted.file))
}

/// The verdict on a Topic whose topic may belong to one that the same change deletes.
async fn after_deletions(
    planner: &impl Planner,
    declared: &Declared,
    deletions: &Deletions<'_>,
) -> anyhow::Result<Verdict> {
    let (name, verdict) = (declared.topic.topic_name(), planner.declared(declared).await?);
    if verdict.reason != Reason::Conflict {
        return Ok(verdict);
    }
    for former in deletions.get(name).into_iter().flatten() {
        let mut in_its_place = declared.clone();
        in_its_place.desired.owner.clone_from(&former.desired.owner);
        let adopted = planner.declared(&in_its_place).await?;
        match former.topic.deletion_policy() {
            _ if adopted.reason == Reason::Conflict => {}
            DeletionPolicy::Retain if declared.topic.spec.adopt == Some(true) => return Ok(adopted),
            DeletionPolicy::Delete if declared.topic.is_paused() => {
                return Ok(preview::paused(adopted, false));
            }
            DeletionPolicy::Delete if adopted.reason == Reason::Invalid => return Ok(adopted),
            DeletionPolicy::Delete if deletion(planner, former).await?.verdict != Outcome::Refused => {
                let message = format!("{name}: topic would be deleted with its records, and created again");
                return Ok(Verdict::of(Outcome::Applied, Reason::Applied, message));
            }
            _ => {}
        }
    }
    Ok(verdict)
}
