//! The methods of [`Changing`] by which a program of its own changes a topic. It has no mode and no lease.
use std::sync::Arc;

use tidemark_core::contract::Verdict;
use tidemark_core::settings::Overrides;
use tidemark_protocol::admin::ConfigEdit;
use tidemark_protocol::error_code::ErrorCode;
use tokio::time::Instant;

use crate::apply::change::{ChangeError, Changed, Changing, SharedPolls, confirm_cluster};
use crate::apply::steps::Apply;
use crate::client::{ClusterClient, ClusterError};
use crate::topic::change::intent;
use crate::topic::stored::ManagedTopic;
use crate::write::permit::{Permit, WriteConditions};
use crate::write::{Authority, Sender, WriteError, Writer};
use crate::{CheckedChange, ClusterState, PlanError};

struct Caller;

impl Authority for Caller {
    fn write_conditions(&self, _: &str) -> WriteConditions {
        WriteConditions::default()
    }
}

impl<C: ClusterClient> Changing<'_, C> {
    fn sender<'a>(&'a self, writer: &'a Writer) -> Sender<'a, C> {
        Sender {
            client: self.client,
            topics: self.topics,
            writer,
            authority: &Caller,
        }
    }

    /// Takes a change to its end. `managed` is stored with every step.
    ///
    /// # Errors
    /// When the cluster does not take the change, or a step gets no answer for 15 s. If the change was noted
    /// by then, it still is, and [`Apply::resume`] goes on with it.
    pub async fn run(&self, change: Apply, managed: &mut ManagedTopic) -> Result<Changed, ChangeError> {
        self.run_sharing(&SharedPolls::default(), change, managed).await
    }

    /// As [`run`](Self::run), side by side with the other changes that use `polls`.
    ///
    /// # Errors
    /// As [`run`](Self::run).
    pub async fn run_sharing(
        &self,
        polls: &SharedPolls,
        change: Apply,
        managed: &mut ManagedTopic,
    ) -> Result<Changed, ChangeError> {
        let (writer, mut record) = (Writer::default(), managed.record());
        let changed = self
            .run_with(&self.sender(&writer), polls, change, &mut record)
            .await;
        *managed = record.stored();
        changed
    }

    /// Polls the cluster for the topic, and checks a change against what that found.
    ///
    /// # Errors
    /// When there is no verdict.
    pub async fn verdict(
        &self,
        change: CheckedChange<'_>,
        managed: &ManagedTopic,
    ) -> Result<(Verdict, ClusterState), PlanError> {
        let (verdict, state) = self
            .verdict_sharing(&SharedPolls::default(), change, managed)
            .await?;
        Ok((verdict, Arc::unwrap_or_clone(state)))
    }

    /// As [`verdict`](Self::verdict), with a poll that other topics may share.
    ///
    /// # Errors
    /// When there is no verdict.
    pub async fn verdict_sharing(
        &self,
        polls: &SharedPolls,
        change: CheckedChange<'_>,
        managed: &ManagedTopic,
    ) -> Result<(Verdict, Arc<ClusterState>), PlanError> {
        self.check(polls, change, &managed.record()).await
    }

    /// Alters the topic without a check, and gives the brokers a moment to show it.
    ///
    /// # Errors
    /// When the cluster does not take the edits, or is another one by now.
    pub async fn alter(&self, edits: &[ConfigEdit]) -> Result<(), ChangeError> {
        let permit = Permit::of_caller(self.topic, edits.to_vec(), Instant::now());
        let sent = self.send(&self.sender(&Writer::default()), permit).await;
        sent.map_err(|error| match error {
            WriteError::Failed(error) => error,
            WriteError::Refused(_) => ClusterError::from(ErrorCode::InvalidRequest).into(),
        })
    }

    /// Checks that the address still leads to the same cluster.
    ///
    /// # Errors
    /// When it does not, or no broker answers.
    pub async fn confirm_cluster(&self) -> Result<(), ChangeError> {
        confirm_cluster(self.topics, &self.client.describe_cluster().await?.id).await
    }

    /// Whether a change of overrides can delete anything sooner on a broker with a replica.
    ///
    /// # Errors
    /// When a key is reset to the default of a broker that does not answer.
    pub async fn lowers(&self, before: &Overrides, after: &Overrides) -> Result<bool, PlanError> {
        let change = intent(before.clone(), after.clone());
        Ok(self.permit_raise(&change, Instant::now()).await?.is_none())
    }

    /// The `present` overrides, with those of `wanted` that keep records longer on the brokers that are up.
    /// They never end compaction.
    ///
    /// # Errors
    /// When one of these does not answer.
    pub async fn raised(&self, present: &Overrides, wanted: &Overrides) -> Result<Overrides, PlanError> {
        let change = intent(present.clone(), wanted.clone());
        let raised = self.permit_raises(&change, Instant::now()).await?;
        Ok(raised.map_or_else(|| present.clone(), |(_, after)| after))
    }
}
