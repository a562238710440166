//! Deletes the topics whose `deletionDelay` is over, each time on the evidence of a new reading of the directory.
use std::future::ready;

use tidemark_core::contract::{DeletionPolicy, OwnedTopic};
use tidemark_core::storage::Backend;
use tidemark_resource::topic::{Topic, TopicSpec};
use tokio::time::Instant;

use super::reading::DirectoryReading;
use super::{DirectorySource, presence, shown};
use crate::reconcile::due_deletions::{
    DUE_DELETIONS_INTERVAL, DeletionBlocker, report_outcomes, request_due,
};
use crate::source::SourceReport;

impl<S: Backend> DirectorySource<S> {
    pub(super) async fn delete_due(&mut self, reading: &DirectoryReading) {
        // An engine that hangs would hold every reading up.
        if self.reachable == Some(false) {
            return;
        }
        let storage = self.reconciler.storage().as_ref();
        if let Err(error) = self.delayed.follow(storage, &self.rules).await {
            tracing::warn!(%error, "cannot give the rules to the topics whose deletion is pending");
        }
        if self.deletions_at.is_some_and(|at| Instant::now() < at) {
            return;
        }
        let check = |due: OwnedTopic| {
            let rules = self
                .rules
                .policy_for(&due.topic)
                .map_err(|why| DeletionBlocker::Unknown(why.to_string()));
            ready(check_undeclared(reading, due).and(rules))
        };
        let outcomes = request_due(storage, check).await;
        self.deletions_at = (!outcomes.is_empty()).then(|| Instant::now() + DUE_DELETIONS_INTERVAL);
        let before = self.overdue.clone();
        let overdue = self.overdue.get_or_insert_default();
        for (owner, event) in report_outcomes(outcomes, overdue) {
            let topic = shown(&(owner.namespace, owner.name));
            (self.report)(SourceReport::TopicEvent {
                topic,
                topic_name: None,
                event,
            });
        }
        if before.as_ref() != Some(overdue)
            && let Err(error) = self.records.write_overdue(overdue)
        {
            tracing::warn!(%error, "cannot write the list of overdue deletions");
        }
    }
}

/// Asks as much as the removal of a manifest does: all is readable, and nothing names the topic.
pub(super) fn check_undeclared(
    reading: &DirectoryReading,
    OwnedTopic { topic, owner }: OwnedTopic,
) -> Result<(), DeletionBlocker> {
    let DirectoryReading { scan, unapplied, .. } = reading;
    if scan.declared.is_empty() {
        return Err(DeletionBlocker::Unknown(
            "nothing is deleted for an emptied directory".to_owned(),
        ));
    }
    let former = (owner.namespace, owner.name);
    let declaring = scan.declared.iter().find(|(key, files)| {
        files.values().any(|declaration| match &declaration.topic {
            Some(valid) => valid.topic_name() == topic,
            None => **key == former,
        })
    });
    if let Some((key, _)) = declaring {
        return Err(DeletionBlocker::Declared(shown(key)));
    }
    let spec = TopicSpec {
        topic_name: Some(topic),
        deletion_policy: Some(DeletionPolicy::Delete),
        ..TopicSpec::default()
    };
    let doubt = presence::may_be_meant(&Topic::new(&former.1, spec), scan, unapplied);
    doubt.map_or(Ok(()), |why| Err(DeletionBlocker::Unknown(why)))
}
