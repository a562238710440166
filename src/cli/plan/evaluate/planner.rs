//! Plans the Topics of one change together, whichever storage has their topics.
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow};
use futures::stream::{self, StreamExt as _};
use tidemark_core::contract::{Outcome, Verdict};
use tidemark_core::reason::Reason;
use tidemark_operator::plan::PAUSED_MESSAGE;
use tidemark_operator::preview;
use tidemark_resource::strimzi::is_managed;
use tidemark_resource::strimzi::kafka_topic::MANAGED_ANNOTATION;

use super::operator_rules::ClaimedNames;
use crate::output::progress_line::ProgressLine;
use crate::plan::declared::{ClusterBinding, Declared, ManifestError, Origin};
use crate::plan::input::{PlanItem, TopicReplacement};
use crate::plan::planned::Planned;

/// Topics that are planned at a time.
pub(super) const MAX_CONCURRENT_PLANS: usize = 8;
/// A plan that takes longer shows its progress on a terminal.
const PROGRESS_AFTER: Duration = Duration::from_secs(1);

/// Gives verdicts and changes nothing. What would be a condition of one Topic is a verdict; an error means
/// that storage cannot be asked.
pub trait Planner: Sized {
    /// How many items are planned side by side.
    const PLANS_AT_A_TIME: usize = MAX_CONCURRENT_PLANS;

    /// The verdict on a Topic that is applied.
    async fn declared(&self, declared: &Declared) -> anyhow::Result<Verdict>;

    /// The verdict on a Topic that is deleted with `deletionPolicy: Delete`.
    async fn deleted(&self, deleted: &Declared) -> anyhow::Result<Verdict>;

    /// Why this storage has no verdict on an item, if so.
    fn cannot_plan(&self, _item: &PlanItem) -> Option<String> {
        None
    }

    /// Whether the `spec.readers` that storage has count for a deletion, so that a manifest and flags only add to them.
    fn stores_readers(&self) -> bool {
        true
    }

    /// The verdict on each item, with what the others mean for it. One that cannot be planned is added
    /// to `errors`, so that it neither hides the others nor passes as safe.
    async fn evaluate(
        &self,
        items: &[PlanItem],
        errors: &mut Vec<ManifestError>,
    ) -> anyhow::Result<Vec<Planned>> {
        let mut asked = Vec::with_capacity(items.len());
        for item in items {
            let unknown = match &item.manifest().cluster {
                ClusterBinding::Unknown(why) => Some(why.clone()),
                _ => None,
            };
            match unknown
                .or_else(|| self.cannot_plan(item))
                .filter(|_| item.needs_check())
            {
                Some(why) => errors.push(item.error(&why)),
                None => asked.push(item),
            }
        }
        let done = Arc::new(AtomicUsize::new(0));
        let _progress = progress(Arc::clone(&done), asked.len());
        let mut planned = Vec::with_capacity(asked.len());
        let mut claimed = ClaimedNames::default();
        let mut verdicts = stream::iter(asked)
            .map(|item| answer(self, item))
            .buffered(Self::PLANS_AT_A_TIME);
        while let Some(answered) = verdicts.next().await {
            let (item, mut verdict) = answered?;
            if let PlanItem::Declared(declared) = item {
                verdict = claimed.check(declared, verdict);
            }
            planned.push(item.planned(verdict));
            done.fetch_add(1, Ordering::Relaxed);
        }
        Ok(planned)
    }
}

pub(super) fn progress(done: Arc<AtomicUsize>, total: usize) -> ProgressLine {
    let began = Instant::now();
    ProgressLine::show(move || {
        let done = done.load(Ordering::Relaxed);
        (began.elapsed() > PROGRESS_AFTER).then(|| format!("planned {done} of {total} topics"))
    })
}

async fn answer<'a>(planner: &impl Planner, item: &'a PlanItem) -> anyhow::Result<(&'a PlanItem, Verdict)> {
    if let ClusterBinding::Rejected(rejection) = &item.manifest().cluster
        && item.needs_check()
    {
        let verdict = Verdict::blocked(rejection.reason, rejection.message.clone());
        return Ok((item, verdict));
    }
    let verdict = match item {
        PlanItem::Declared(declared) => declaration(planner, declared).await,
        PlanItem::Deleted(deleted) => deletion(planner, deleted).await,
        PlanItem::Replaced(deleted, replaced) => replacement(planner, deleted, replaced).await,
        PlanItem::Settled(_, verdict) => Ok((**verdict).clone()),
    };
    // A broker quotes the value that it rejects.
    let verdict = verdict.map_err(|error| match item.manifest().is_sensitive {
        true => anyhow!("{error}: the cause is not shown, because it may have a sensitive value"),
        false => error,
    })?;
    Ok((item, verdict))
}

/// The verdict on a Topic, whose topic may still belong to the one that hands it over.
async fn declaration(planner: &impl Planner, declared: &Declared) -> anyhow::Result<Verdict> {
    let context = || format!("plan {} ({})", declared.topic.topic_name(), declared.file);
    let mut verdict = planner.declared(declared).await.with_context(context)?;
    if verdict.reason != Reason::Conflict {
        return Ok(verdict);
    }
    if declared.former_owner.is_none() {
        if declared.topic.spec.adopt == Some(true) {
            verdict.add_not_checked(
                "whether the owner is gone or hidden from the operator, which lets spec.adopt take over",
            );
        }
        return Ok(verdict);
    }
    let mut in_its_place = declared.clone();
    in_its_place.desired.owner.clone_from(&declared.former_owner);
    planner.declared(&in_its_place).await.with_context(context)
}

async fn deletion(planner: &impl Planner, deleted: &Declared) -> anyhow::Result<Verdict> {
    if let Some(mut verdict) = preview::kept(&deleted.topic) {
        if deleted.origin == Origin::KafkaTopic {
            let why = match is_managed(&deleted.topic.metadata) {
                true => "its status names another topic".to_owned(),
                false => format!("{MANAGED_ANNOTATION}: \"false\""),
            };
            let topic = deleted.topic.topic_name();
            verdict.restate(format!(
                "the KafkaTopic is deleted; topic {topic} keeps its data ({why})"
            ));
        }
        return Ok(verdict);
    }
    if deleted.topic.is_paused() {
        return Ok(Verdict::blocked(Reason::Paused, PAUSED_MESSAGE.to_owned()));
    }
    let verdict = planner.deleted(deleted).await;
    verdict.with_context(|| format!("plan the deletion of what {} declared", deleted.file))
}

/// The verdict on the deletion; that on the new topic, if there is nothing to delete or it cannot be created.
async fn replacement(
    planner: &impl Planner,
    deleted: &Declared,
    replaced: &TopicReplacement,
) -> anyhow::Result<Verdict> {
    let mut verdict = deletion(planner, deleted).await?;
    if let Some(created) = &replaced.created {
        let is_new = verdict.verdict == Outcome::Unchanged;
        let is_another = created.topic.topic_name() != deleted.topic.topic_name();
        if is_new || (is_another && verdict.verdict == Outcome::Applied) {
            let mut creation = declaration(planner, created).await?;
            if is_new || creation.verdict == Outcome::Refused {
                creation.add_warning(replaced.sentence());
                return Ok(creation);
            }
        }
    }
    if let Some(way_out) = &replaced.way_out {
        verdict.replace_next_steps(way_out.clone());
    }
    if verdict.parts().sums_up_readers {
        // The table of readers stands for that finding.
        verdict.add_sentence(&replaced.sentence());
    } else {
        verdict.lead_with(&replaced.sentence());
    }
    Ok(verdict)
}
