//! The requests of Kafka clients that could delete records. A client cannot wait, so none of them becomes pending.
use tidemark_broker::broker::ConfigChange;
use tidemark_core::contract::{EventKind, Outcome, Verdict};
use tidemark_core::telemetry::new_losses::{LossCause, NewLoss};
use tidemark_log::delete::{DeleteRecordsError, HIGH_WATERMARK};

use super::Guard;
use super::transition::{self, Change, DeletedBy, PendingUpdate, TopicChange, Transition};
use crate::refusal::Refusal;
use crate::topics::alter;

impl Guard {
    /// `AlterConfigs` and `IncrementalAlterConfigs`. The client gets its answer at once: nothing becomes
    /// pending. Blocks.
    ///
    /// # Errors
    /// Invalid settings; a reader would lose records.
    pub(crate) fn alter_by_client(
        &self,
        name: &str,
        change: &ConfigChange,
        dry_run: bool,
    ) -> Result<(), Refusal> {
        let lock = self.topics.lock()?;
        let topic = self.topics.catalog.known(name)?;
        let mut layers = topic.record.baseline().clone();
        layers.config = alter::apply(&layers.config, change)?;
        if self.checker.is_guarded(&topic) {
            let verdict = self.change(&lock, &topic, Change::Alter(layers), dry_run)?;
            // The pending change was checked against other settings.
            self.pending.wake(name);
            return allowed(verdict);
        }
        if !dry_run && layers != topic.record.layers {
            let transition = transition::alter_unguarded(&topic.record, layers, self.config.clock.wall_ms());
            self.commit_unchecked(&lock, &topic, transition)?;
        }
        Ok(())
    }

    /// `DeleteTopics`. Blocks.
    ///
    /// # Errors
    /// No such topic; a reader would lose records.
    pub(crate) fn delete_by_client(&self, name: &str) -> Result<(), Refusal> {
        let lock = self.topics.lock()?;
        let topic = self.topics.catalog.known(name)?;
        if self.checker.is_guarded(&topic) {
            allowed(self.change(&lock, &topic, Change::Delete(DeletedBy::Client), false)?)?;
            self.metrics.topics_deleted_outside.inc();
            let loss = NewLoss::of_topic(LossCause::TopicDeleted);
            self.topics.new_losses.add(name, [loss]);
            let message = format!("{name}: a Kafka client deleted the topic with all its records");
            self.events.emit(
                EventKind::DeletedOutside,
                name,
                topic.record.owner.as_ref(),
                message,
            );
            return Ok(());
        }
        let transition = Transition::unchecked(TopicChange::Delete, PendingUpdate::Drop);
        self.commit_unchecked(&lock, &topic, transition)?;
        Ok(())
    }

    /// `DeleteRecords`; answers the new log start offset. Blocks.
    ///
    /// # Errors
    /// No such partition; a topic that is only compacted; an offset that is not in the log; a reader would lose records.
    pub(crate) fn delete_records_by_client(
        &self,
        name: &str,
        partition: i32,
        offset: i64,
    ) -> Result<i64, Refusal> {
        let lock = self.topics.lock()?;
        let topic = self.topics.catalog.known(name)?;
        let log = topic.online(partition)?;
        let policy = log.settings().cleanup_policy;
        if policy.compact && !policy.delete {
            return Err(DeleteRecordsError::CompactOnly.into());
        }
        let high_watermark = log.high_watermark();
        if offset < HIGH_WATERMARK || offset > high_watermark {
            return Err(Refusal::out_of_range(offset, high_watermark));
        }
        // The high watermark may rise between the check and the deletion.
        let offset = if offset == HIGH_WATERMARK {
            high_watermark
        } else {
            offset
        };
        if self.checker.is_guarded(&topic) {
            let change = Change::DeleteRecords { partition, offset };
            allowed(self.change(&lock, &topic, change, false)?)?;
        } else {
            let change = TopicChange::DeleteRecords { partition, offset };
            self.commit_unchecked(&lock, &topic, Transition::unchecked(change, PendingUpdate::Keep))?;
        }
        self.pending.wake(name);
        Ok(log.log_start())
    }
}

/// The answer to a Kafka client, which cannot wait for a reader.
fn allowed(verdict: Verdict) -> Result<(), Refusal> {
    match verdict.verdict {
        Outcome::Refused => Err(Refusal::Guarded(Box::new(verdict))),
        Outcome::Applied | Outcome::Unchanged | Outcome::Clamped => Ok(()),
    }
}
