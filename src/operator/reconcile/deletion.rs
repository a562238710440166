//! The reconciliation of a Topic with a deletion mark. Its finalizer stays until storage has deleted or released the topic.
use std::borrow::Cow;
use std::time::Duration;

use tidemark_core::contract::{DeletionPolicy, NotApplied, Owner, Remedy};
use tidemark_core::failpoints::fail_point;
use tidemark_core::storage::Backend;
use tidemark_resource::accepted_loss::AcceptedLoss;
use tidemark_resource::conditions::with_ending;
use tidemark_resource::topic::Topic;
use tracing::{info, warn};

use super::declaration::Declaration;
use super::observe::Observed;
use super::owners::{Owners, Removal};
use super::{Reconciler, Reconciliation};
use crate::plan::{self, ReconcilePlan};

impl<S: Backend> Reconciler<S> {
    pub(super) async fn reconcile_deletion(
        &self,
        topic: &Topic,
        us: &Owner,
        owners: &impl Owners,
        stats_after: Duration,
    ) -> Reconciliation {
        self.storage.confirm_trim(topic.topic_name(), us, None);
        self.storage.set_paused_rules(topic.topic_name(), us, None);
        if !plan::has_finalizer(topic) {
            return Reconciliation::quiet("deleted");
        }
        let removal = removal(topic, us, owners).await;
        let topic = &*with_effective_policy(topic, &removal);
        let declaration = Declaration::read(topic, us, owners);

        let observed = self.observe(&declaration, owners).await;

        let plan = plan_deletion(&declaration, &observed, &removal, owners);
        fail_point("reconcile::decided");
        if record_new_delay(topic, &plan, owners).await.is_err() {
            return Reconciliation::retry();
        }

        let mut effects = self.act(&declaration, &observed, &plan).await;
        if effects.ends_deletion_of(topic) {
            return Reconciliation {
                finalizer: effects.finalizer,
                events: Vec::from_iter(effects.deletion_event),
                ..Reconciliation::quiet("deleted")
            };
        }
        if let Some(blocked) = &mut effects.deletion_event
            && let (Some(Ok(verdict)), Some(found)) = (&effects.answer, observed.state.topic())
        {
            let step = AcceptedLoss::of_deletion().step_for(topic, &found.acceptances.spent, verdict);
            add_ways_out(&mut blocked.note, step, &declaration, owners);
        }

        let after = self
            .observe_again(topic, observed, effects.may_have_changed_topic())
            .await;
        self.report(topic, &plan, effects, &after, stats_after)
    }
}

async fn removal(topic: &Topic, us: &Owner, owners: &impl Owners) -> Removal {
    if !plan::deletion_awaits_storage(topic) {
        return Removal::Requested;
    }
    let removal = owners.removal(us).await;
    let (topic, namespace) = (&us.name, &us.namespace);
    match &removal {
        Removal::Requested => {}
        Removal::Uninstall(cause) => info!(
            topic,
            namespace, cause, "keeping the data of a Topic that is deleted by an uninstall"
        ),
        Removal::Moved(to) => info!(
            topic,
            namespace, to, "keeping the data of a topic that another Topic declares"
        ),
        Removal::Unconfirmed(error) => {
            warn!(
                topic,
                namespace, error, "cannot check why a Topic is being deleted"
            );
        }
    }
    removal
}

/// A Topic that was renamed, moved or uninstalled keeps its data, whatever its `deletionPolicy` says.
fn with_effective_policy<'a>(topic: &'a Topic, removal: &Removal) -> Cow<'a, Topic> {
    match (before_rename(topic), removal) {
        (Some(former), _) => Cow::Owned(former),
        (None, Removal::Uninstall(_) | Removal::Moved(_)) => Cow::Owned(retained(topic)),
        (None, Removal::Requested | Removal::Unconfirmed(_)) => Cow::Borrowed(topic),
    }
}

/// A Topic whose `spec.topicName` was changed, with the name of the topic that it still owns. Its deletion
/// releases that topic and keeps the data, since the manifest does not name it.
fn before_rename(topic: &Topic) -> Option<Topic> {
    let owned = topic.status.as_ref()?.topic_name.as_deref()?;
    (owned != topic.topic_name()).then(|| {
        let mut topic = retained(topic);
        topic.spec.topic_name = Some(owned.to_owned());
        topic
    })
}

/// This resource with `deletionPolicy: Retain`, which does not depend on the engine.
fn retained(topic: &Topic) -> Topic {
    let mut topic = topic.clone();
    topic.spec.deletion_policy = Some(DeletionPolicy::Retain);
    if let Some(labels) = &mut topic.metadata.labels {
        labels.remove(plan::DELAY_LABEL);
    }
    topic
}

fn plan_deletion(
    declaration: &Declaration<'_>,
    observed: &Observed,
    removal: &Removal,
    owners: &impl Owners,
) -> ReconcilePlan {
    let mut plan = declaration.plan(observed);
    if let Removal::Unconfirmed(why) = removal {
        plan.delete_nothing(why);
    }
    if let Some(blocked) = &mut plan.blocked {
        add_ways_out(&mut blocked.message, None, declaration, owners);
    }
    plan
}

/// Ends the message on a blocked deletion with the `step` that releases it. A deletion without a delay is final then, so
/// the message also says how to keep the topic.
fn add_ways_out(
    message: &mut String,
    step: Option<Remedy>,
    declaration: &Declaration<'_>,
    owners: &impl Owners,
) {
    let is_final = declaration.topic.spec.deletion_delay.is_none();
    let keeping = is_final.then(|| owners.how_to_keep(declaration.us)).flatten();
    let ways = Vec::from_iter(step.map(|step| step.to_string()).into_iter().chain(keeping));
    if !ways.is_empty() {
        *message = with_ending(message, &ways.join(". "));
    }
}

/// Stores on the resource that the plan begins its `deletionDelay`, before storage gets that request.
async fn record_new_delay(
    topic: &Topic,
    plan: &ReconcilePlan,
    owners: &impl Owners,
) -> Result<(), NotApplied> {
    if !plan.begins_delay() || plan::may_be_delayed(topic) {
        return Ok(());
    }
    owners.record_delay(topic).await.inspect_err(|error| {
        warn!(
            topic = topic.topic_name(),
            error = error.message,
            "cannot note that the deletionDelay of a Topic begins; retrying"
        );
    })
}
