//! What a change of a Topic would come to, before it is applied: the one question behind `tidemark plan` and
//! the admission webhook.
use tidemark_core::contract::{
    DeleteTopic, DeletionPolicy, DesiredTopic, ObservedTopic, Outcome, Owner, ReadersPolicy, Verdict,
    is_policy_field,
};
use tidemark_core::deletion::describe_delay;
use tidemark_core::reason::Reason;
use tidemark_core::storage::{Storage, StorageError};
use tidemark_resource::accepted_loss::AcceptedLoss;
use tidemark_resource::desired;
use tidemark_resource::topic::Topic;

use crate::plan::{PAUSED_MESSAGE, continues_repair};

/// A change of a Topic.
#[derive(Debug, Clone, Copy)]
pub enum ManifestChange<'a> {
    /// The Topic is declared like this, and asks for this state.
    Declared(&'a Topic, &'a DesiredTopic),
    /// The Topic is deleted, and its deletion policy applies.
    Deleted(&'a Topic),
}

impl<'a> ManifestChange<'a> {
    pub(crate) fn topic(self) -> &'a Topic {
        let (Self::Declared(topic, _) | Self::Deleted(topic)) = self;
        topic
    }
}

/// The resource as an owner. Not applied yet, it may have no uid: storage knows it by namespace and name.
pub fn owner(topic: &Topic) -> Owner {
    Owner {
        uid: String::new(),
        namespace: topic.metadata.namespace.clone().unwrap_or_default(),
        name: topic.metadata.name.clone().unwrap_or_default(),
    }
}

/// The verdict on a change, from the storage that has the topic; nothing is changed.
///
/// # Errors
/// Storage cannot answer, or the desired state is invalid.
pub async fn verdict(storage: &impl Storage, change: ManifestChange<'_>) -> Result<Verdict, StorageError> {
    match change {
        ManifestChange::Declared(topic, desired) => {
            let name = topic.topic_name();
            let mut verdict = storage.plan(name, &requested(topic, desired)).await?;
            // The verdict holds without the offer, so an observation that fails does not take it away.
            if (AcceptedLoss::can_lift(&verdict) || verdict.verdict == Outcome::Clamped)
                && let Ok(Some(found)) = storage.observe(name).await
                && !continues_repair(desired, &found)
            {
                AcceptedLoss::of_declared(desired).offer_once(topic, &found.acceptances.spent, &mut verdict);
            }
            Ok(verdict)
        }
        ManifestChange::Deleted(topic) => match kept(topic) {
            Some(verdict) => Ok(verdict),
            None => deletion(storage, topic, desired::policy_of(&topic.spec).ok().as_ref()).await,
        },
    }
}

/// The verdict on the deletion of a Topic with the policy `Delete`, which has `declared` its readers so.
///
/// # Errors
/// Storage cannot answer.
pub async fn deletion(
    storage: &impl Storage,
    topic: &Topic,
    declared: Option<&ReadersPolicy>,
) -> Result<Verdict, StorageError> {
    let found = storage.observe(topic.topic_name()).await?;
    if found
        .as_ref()
        .is_some_and(|found| belongs_to_another(found, topic))
    {
        let message = format!(
            "the Topic is deleted; it does not own topic {}, which stays",
            topic.topic_name()
        );
        return Ok(Verdict::applied(message));
    }
    // A manifest lacks the rules that the operator adds, so it can only add to what was applied.
    let (applied, spent) = found
        .map(|found| (found.readers_policy, found.acceptances.spent))
        .unzip();
    let mut readers = declared
        .zip(applied)
        .map(|(declared, applied)| applied.with_protection_of(declared));
    let (acceptance, spent) = (AcceptedLoss::of_deletion(), spent.unwrap_or_default());
    if let Some(readers) = readers.as_mut().filter(|_| acceptance.is_open_on(topic, &spent)) {
        readers.accept_loss();
    }
    let request = DeleteTopic {
        policy: Some(DeletionPolicy::Delete),
        dry_run: true,
        readers,
        ..DeleteTopic::default()
    };
    let mut verdict = if_delayed(topic, storage.delete(topic.topic_name(), &request).await?);
    acceptance.offer_once(topic, &spent, &mut verdict);
    Ok(verdict)
}

/// The verdict on the deletion of a Topic that may have `spec.deletionDelay`, from that on deleting its topic now. With
/// a delay no reader blocks the deletion of the resource.
pub(crate) fn if_delayed(topic: &Topic, mut verdict: Verdict) -> Verdict {
    let delay_ms = desired::deletion_delay_ms(topic).ok().flatten();
    let Some(delay_ms) = delay_ms.filter(|_| verdict.verdict != Outcome::Unchanged) else {
        return verdict;
    };
    let stays = describe_delay(topic.topic_name(), delay_ms);
    if verdict.verdict != Outcome::Refused {
        verdict.add_warning(stays);
        return verdict;
    }
    let blocked = format!("as of now, {}", topic.without_name(&verdict.parts().finding));
    let mut delayed = Verdict {
        partitions: verdict.partitions,
        ..Verdict::applied("the Topic is deleted".to_owned())
    };
    delayed.add_warning(stays);
    delayed.add_warning(blocked);
    delayed
}

/// The verdict on a deletion that keeps the data, which needs no check.
pub fn kept(topic: &Topic) -> Option<Verdict> {
    if topic.deletion_policy() != DeletionPolicy::Retain {
        return None;
    }
    let message = format!(
        "the Topic is deleted; topic {} keeps its data (deletionPolicy: Retain)",
        topic.topic_name()
    );
    Some(Verdict::applied(message))
}

/// The desired state with what the operator adds for `spec.adopt`.
pub fn requested(topic: &Topic, desired: &DesiredTopic) -> DesiredTopic {
    DesiredTopic {
        takes_over: (topic.spec.adopt == Some(true)).then(String::new),
        ..desired.clone()
    }
}

/// The state that a topic has, as a desired state without an owner.
pub fn in_force(found: &ObservedTopic) -> DesiredTopic {
    found.as_desired()
}

/// The verdict on a paused Topic, which is ready only if what it declares is in force already.
pub fn paused(verdict: Verdict, is_in_force: bool) -> Verdict {
    let (outcome, reason) = match verdict.reason {
        Reason::Conflict | Reason::Immutable => return verdict,
        Reason::AccessNotEnforced if is_in_force => return verdict,
        _ if is_in_force => (Outcome::Unchanged, Reason::Applied),
        _ => (Outcome::Refused, Reason::Paused),
    };
    let broken = verdict.broken_max_age().map(|found| found.message.clone());
    let mut paused = Verdict {
        changes: verdict.changes,
        max_age: verdict.max_age,
        ..Verdict::of(outcome, reason, PAUSED_MESSAGE.to_owned())
    };
    if let Some(warning) = broken {
        paused.add_warning(warning);
    }
    paused
}

/// [`paused`] for a Topic that may be, where only the verdict shows what is in force.
pub fn if_paused(topic: &Topic, verdict: Verdict) -> Verdict {
    if !topic.is_paused() {
        return verdict;
    }
    let mut changes = verdict.changes.iter();
    let is_in_force = !verdict.topic_id.is_empty()
        && verdict.not_applied.is_empty()
        && changes.all(|change| is_policy_field(&change.key));
    paused(verdict, is_in_force)
}

/// Whether a Topic of another name owns the topic. The namespace is not compared: that of a manifest may be
/// a default, and a wrong one must not make a deletion look harmless.
fn belongs_to_another(found: &ObservedTopic, topic: &Topic) -> bool {
    let holder = found.owner.as_ref().or(found.retained_for.as_ref());
    holder.is_some_and(|holder| holder.name != owner(topic).name)
}
