//! Writes to the register. They delete no record of another topic, so they need no permit.
use tidemark_core::keys::{CLEANUP_POLICY, SEGMENT_BYTES, SEGMENT_MS};
use tidemark_core::names::REGISTER_TOPIC;
use tidemark_core::reason::Reason;
use tidemark_core::settings::Overrides;
use tidemark_kafka_client::{ClusterClient, ClusterError, send_by};
use tidemark_log::record::records::RecordWriter;
use tidemark_protocol::admin::NewTopic;
use tidemark_protocol::error_code::ErrorCode;
use tokio::time::Instant;

use super::error::{ChangeError, confirm_cluster};
use super::{LOOKUP_LASTS, Sender};
use crate::edits::edits;
use crate::register::partition;
use crate::register::replacement::RegisterRecord;

/// Only closed segments are compacted, and every command reads all that is left.
const COMPACT: (&str, &str) = (CLEANUP_POLICY, "compact");
const SHORT: (&str, &str) = (SEGMENT_MS, "3600000");
const SMALL: (&str, &str) = (SEGMENT_BYTES, "4194304");
/// The settings that are tried in turn, because services and policies restrict segments.
const SETTINGS: [&[(&str, &str)]; 4] = [
    &[COMPACT, SHORT, SMALL],
    &[COMPACT, SHORT],
    &[COMPACT, SMALL],
    &[COMPACT],
];
/// A batch ends with the record that takes it to this size, so it fits Kafka's default `max.message.bytes`.
const BATCH_BYTES: usize = 256 << 10;

impl<C: ClusterClient> Sender<'_, C> {
    /// By when a write to the register has to be sent.
    async fn admit_to_register(&self) -> Result<Instant, ChangeError> {
        let cluster = self.client.describe_cluster().await?;
        confirm_cluster(self.topics, &cluster.id).await?;
        let deadline = Instant::now() + LOOKUP_LASTS;
        let lease = self.writer.leadership.as_ref();
        let leads_until = lease.map_or(Some(deadline), |lease| lease.held_until());
        let leads_until =
            leads_until.ok_or_else(|| ClusterError::not_sent("this process no longer holds the lease"))?;
        Ok(deadline.min(leads_until))
    }

    /// Sends the first of the [`SETTINGS`] that the brokers accept.
    async fn send_settings<F>(&self, send: impl Fn(Overrides) -> F) -> Result<(), ChangeError>
    where
        F: Future<Output = Result<(), ClusterError>>,
    {
        let mut sent = Ok(());
        for settings in SETTINGS {
            let settings = Overrides::from_iter(
                settings
                    .iter()
                    .map(|&(key, value)| (key.to_owned(), value.to_owned())),
            );
            sent = send_by(self.admit_to_register().await?, send(settings)).await;
            if !sent
                .as_ref()
                .is_err_and(|error| error.reason() == Reason::Unsupported)
            {
                break;
            }
        }
        Ok(sent?)
    }

    /// Creates the register with the brokers' default of replicas. Returns `false` if another writer was faster.
    pub async fn create_register(&self) -> Result<bool, ChangeError> {
        let create = |settings: Overrides| async move {
            let new = NewTopic {
                name: REGISTER_TOPIC.to_owned(),
                partitions: Some(1),
                config: settings
                    .into_iter()
                    .map(|(key, value)| (key, Some(value)))
                    .collect(),
                made_by: None,
            };
            self.client.create_topic(&new, None).await.map(drop)
        };
        match self.send_settings(create).await {
            Err(ChangeError::Cluster(error)) if error.code() == Some(ErrorCode::TopicAlreadyExists) => {
                Ok(false)
            }
            created => created.map(|()| true),
        }
    }

    /// Makes a register compacted that somebody else has created.
    pub async fn compact_register(&self) -> Result<(), ChangeError> {
        if self.authority.write_conditions(REGISTER_TOPIC).observes.is_some() {
            return Err(ClusterError::not_sent("the cluster is only observed").into());
        }
        let alter = |settings: Overrides| async move {
            let edits = edits(&Overrides::new(), &settings);
            self.client.alter_topic(REGISTER_TOPIC, &edits, false).await
        };
        self.send_settings(alter).await
    }

    /// Appends these records in their order.
    pub async fn publish(&self, records: &[RegisterRecord], now_ms: i64) -> Result<(), ChangeError> {
        for batch in batches_of(records, now_ms) {
            let deadline = self.admit_to_register().await?;
            send_by(deadline, self.client.produce(&partition(), &batch)).await?;
        }
        Ok(())
    }
}

fn batches_of(records: &[RegisterRecord], now_ms: i64) -> Vec<Vec<u8>> {
    let (mut batches, mut writer, mut bytes) = (Vec::new(), RecordWriter::default(), 0);
    for (index, (key, value)) in records.iter().enumerate() {
        let key = key.to_bytes();
        writer.push(0, Some(&key), value.as_deref(), 0, &[]);
        bytes += key.len() + value.as_ref().map_or(0, Vec::len);
        if bytes >= BATCH_BYTES || index + 1 == records.len() {
            batches.push(std::mem::take(&mut writer).into_batch(now_ms));
            bytes = 0;
        }
    }
    batches
}
