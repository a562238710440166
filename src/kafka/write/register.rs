//! Writes to the register. They delete no record of any topic, so they need no permit.
use tidemark_core::keys::{CLEANUP_POLICY, SEGMENT_BYTES, SEGMENT_MS};
use tidemark_core::names::REGISTER_TOPIC;
use tidemark_core::reason::Reason;
use tidemark_kafka_client::{ClusterClient, ClusterError, send_by};
use tidemark_log::record::records::RecordWriter;
use tidemark_protocol::admin::NewTopic;
use tidemark_protocol::error_code::ErrorCode;
use tokio::time::Instant;

use super::error::{ChangeError, confirm_cluster};
use super::{LOOKUP_LASTS, Sender};
use crate::register::entry::Key;
use crate::register::partition;

const MAX_REPLICAS: usize = 3;
/// Only closed segments are compacted, and every command reads all that is left.
const SETTINGS: [(&str, &str); 3] = [
    (CLEANUP_POLICY, "compact"),
    (SEGMENT_MS, "3600000"),
    (SEGMENT_BYTES, "4194304"),
];
/// A batch ends with the record that takes it to this size, so it fits Kafka's default `max.message.bytes`.
const BATCH_BYTES: usize = 256 << 10;

/// A key with its value; `None` removes it.
pub(crate) type RegisterRecord = (Key, Option<Vec<u8>>);

impl<C: ClusterClient> Sender<'_, C> {
    /// By when a write to the register has to be sent, and the number of brokers.
    async fn admit_to_register(&self) -> Result<(Instant, usize), ChangeError> {
        let cluster = self.client.describe_cluster().await?;
        confirm_cluster(self.topics, &cluster.id).await?;
        if self.authority.write_conditions(REGISTER_TOPIC).observes.is_some() {
            return Err(ClusterError::not_sent("the cluster is only observed").into());
        }
        let deadline = Instant::now() + LOOKUP_LASTS;
        let lease = self.writer.leadership.as_ref();
        let leads_until = lease.map_or(Some(deadline), |lease| lease.held_until());
        let leads_until =
            leads_until.ok_or_else(|| ClusterError::not_sent("this process no longer holds the lease"))?;
        Ok((deadline.min(leads_until), cluster.brokers.len()))
    }

    /// Creates the register, unless another writer is faster.
    pub async fn create_register(&self) -> Result<(), ChangeError> {
        let (deadline, brokers) = self.admit_to_register().await?;
        let replicas = i16::try_from(brokers.min(MAX_REPLICAS)).ok();
        let (tuned, plain) = (new_register(&SETTINGS), new_register(&SETTINGS[..1]));
        let created = match send_by(deadline, self.client.create_topic(&tuned, replicas)).await {
            // Services and policies restrict segments and replicas.
            Err(error) if error.reason() == Reason::Unsupported => {
                send_by(deadline, self.client.create_topic(&plain, None)).await
            }
            created => created,
        };
        match created {
            Err(error) if error.code() != Some(ErrorCode::TopicAlreadyExists) => Err(error.into()),
            _ => Ok(()),
        }
    }

    /// Appends these records in their order.
    pub async fn publish(&self, records: &[RegisterRecord], now_ms: i64) -> Result<(), ChangeError> {
        for batch in batches_of(records, now_ms) {
            let (deadline, _) = self.admit_to_register().await?;
            send_by(deadline, self.client.produce(&partition(), &batch)).await?;
        }
        Ok(())
    }
}

fn new_register(settings: &[(&str, &str)]) -> NewTopic {
    let setting = |(key, value): &(&str, &str)| ((*key).to_owned(), Some((*value).to_owned()));
    NewTopic {
        name: REGISTER_TOPIC.to_owned(),
        partitions: Some(1),
        config: settings.iter().map(setting).collect(),
        made_by: None,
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
