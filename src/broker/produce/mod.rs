//! Produce (0): records from the socket to the log, without decoding them.
//!
//! The envelope is walked by hand; each partition's records are a slice of the frame as it came in, and go to
//! the log from there. The whole envelope is read before the first append, so that a malformed request
//! changes nothing. Versions 0 to 2 are advertised and not served: librdkafka compresses only where it sees
//! version 0 (KAFKA-18659).
pub(crate) mod pipelined;
pub(crate) mod produce_budget;
pub(crate) mod produced;

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use kafka_protocol::messages::ProduceRequest;
use kafka_protocol::protocol::HeaderVersion;
use tidemark_core::access::Operation;
use tidemark_log::append::Appended;
use tidemark_log::error::AppendError;
use tidemark_log::flush::Urgency;
use tidemark_log::record::batch::BatchHeader;
use tidemark_log::record::compression::Codec;
use tidemark_log::record::{batch, validate};
use tidemark_protocol::byte_reader::{ByteReader, MalformedRequest};
use tidemark_protocol::error_code::ErrorCode;
use uuid::Uuid;

use crate::api_error::ApiError;
use crate::broker::{Broker, ServedTopic};
use crate::connection::close_reason::CloseReason;
use crate::limits::{Budget, Charge, FREE_ELEMENTS};
use crate::partition::Partition;
use crate::produce::pipelined::Ahead;
use crate::produce::produce_budget::ProduceBudget;
use crate::produce::produced::{Produced, ProducedPartition, Rejected};
use crate::registry::{ApiEntry, ApiHandler, Call};
use crate::server::Server;
use crate::transactions::produce::TransactionalProduce;

pub(crate) const NAME: &str = "Produce";
/// The oldest version served.
const MIN: i16 = 3;
/// The newest version served.
const MAX: i16 = 13;
/// The first version whose clients may send zstd.
const WITH_ZSTD: i16 = 7;
const FLEXIBLE_FROM: i16 = 9;
const WITH_TOPIC_IDS: i16 = 13;

const TOO_COSTLY: &str = "The batches of this request decompress to too many bytes; send this one again.";

pub fn entry<S>() -> ApiEntry<S> {
    ApiEntry {
        key: 0,
        name: NAME,
        min: MIN,
        max: MAX,
        shown_from: 0,
        request_header: ProduceRequest::header_version,
        schema: &[],
        decodes: |version, body| Ok(read(version, body).map(|_| 0)?),
        handler: ApiHandler::Produce,
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum NameOrId<Name> {
    Name(Name),
    Id(Uuid),
}

impl NameOrId<&str> {
    fn owned(self) -> NameOrId<Box<str>> {
        match self {
            Self::Name(name) => NameOrId::Name(name.into()),
            Self::Id(id) => NameOrId::Id(id),
        }
    }

    fn find(self, service: &impl Broker) -> Option<Arc<ServedTopic>> {
        match self {
            Self::Name(name) => service.topic(name),
            Self::Id(id) => service.topic_by_id(id),
        }
    }
}

/// A request, with its records still in the body.
#[derive(Debug)]
struct Envelope<'a> {
    transactional_id: Option<&'a str>,
    acks: i16,
    topics: Vec<EnvelopeTopic<'a>>,
    partitions: Vec<EnvelopePartition>,
}

#[derive(Debug)]
struct EnvelopeTopic<'a> {
    key: NameOrId<&'a str>,
    /// Its partitions within [`Envelope::partitions`].
    partitions: Range<usize>,
}

#[derive(Debug)]
struct EnvelopePartition {
    index: i32,
    records: Option<Range<usize>>,
}

fn read(version: i16, body: &[u8]) -> Result<Envelope<'_>, MalformedRequest> {
    let mut reader = ByteReader::new(body, version >= FLEXIBLE_FROM);
    let transactional_id = reader.nullable_string()?;
    let acks = reader.int16()?;
    let _timeout_ms = reader.int32()?;
    let topic_count = reader.array_length()?;
    let mut envelope = Envelope {
        transactional_id,
        acks,
        topics: Vec::with_capacity(topic_count.min(16)),
        partitions: Vec::with_capacity(topic_count.min(16)),
    };
    for _ in 0..topic_count {
        let key = if version >= WITH_TOPIC_IDS {
            NameOrId::Id(reader.uuid()?)
        } else {
            NameOrId::Name(reader.string()?)
        };
        let first = envelope.partitions.len();
        for _ in 0..reader.array_length()? {
            let index = reader.int32()?;
            let records = reader.nullable_bytes_range()?;
            reader.end_structure()?;
            envelope.partitions.push(EnvelopePartition { index, records });
        }
        reader.end_structure()?;
        envelope.topics.push(EnvelopeTopic {
            key,
            partitions: first..envelope.partitions.len(),
        });
    }
    reader.end_structure()?;
    reader.names().check()?;
    Ok(envelope)
}

/// The envelope, with the charge for it and for the outcomes of its partitions.
async fn read_charged<'a>(
    budget: &Budget,
    version: i16,
    body: &'a [u8],
) -> Result<(Envelope<'a>, Charge), MalformedRequest> {
    let envelope = read(version, body)?;
    let elements = envelope.topics.len() + envelope.partitions.len();
    if elements <= FREE_ELEMENTS {
        return Ok((envelope, Charge::none()));
    }
    // It is not held while it waits for its charge.
    drop(envelope);
    let charge = budget.charge_elements(elements).await;
    Ok((read(version, body)?, charge))
}

/// What became of a batch that reached its log.
pub(crate) type Attempt = (Arc<Partition>, Result<Appended, AppendError>);

/// Whether the response to a failed append has the log start offset: for invalid records and sequences it
/// does, for sizes, checksums and storage it does not (`ReplicaManager.appendRecordsToLocalLog`).
fn returns_log_start(error: &AppendError) -> bool {
    match error {
        AppendError::InvalidRecord { .. }
        | AppendError::InvalidTimestamp { .. }
        | AppendError::UnsupportedCompressionType(_)
        | AppendError::OutOfOrderSequence { .. }
        | AppendError::InvalidProducerEpoch { .. }
        | AppendError::InvalidTxnState { .. } => true,
        AppendError::CorruptMessage(_)
        | AppendError::MessageTooLarge { .. }
        | AppendError::RecordListTooLarge { .. }
        | AppendError::Costly
        | AppendError::WouldBlock
        | AppendError::Storage(_) => false,
    }
}

fn rejected(code: ErrorCode, message: impl Into<String>) -> Rejected {
    ApiError::new(code, message).into()
}

/// Appends the batches of one request, unless they are `ahead`, and starts the flushes that its response needs.
pub(crate) async fn handle<S: Broker>(
    server: &Server<S>,
    call: &Call,
    body: &Bytes,
    ahead: &mut Ahead,
    urgency: Urgency,
) -> Result<Produced, CloseReason> {
    let service = &server.service;
    let (envelope, charge) = read_charged(&server.budget, call.version, body).await?;
    let mut outcomes = Vec::with_capacity(envelope.partitions.len());
    let mut record_bytes = 0;
    let mut budget = ProduceBudget::new(&server.budget, body.len());
    let rejection = service.accepts_produce().err();
    let mut transaction = TransactionalProduce::begin(&**service, call, envelope.transactional_id).await;
    if transaction.adds_partitions() && rejection.is_none() {
        let batches = transactional_batches(&**service, call, &transaction, &envelope, body);
        // Boxed, so that other requests do not pay for the size of this future.
        Box::pin(transaction.add_partitions(batches)).await;
    }
    for topic in &envelope.topics {
        let known = topic.key.find(&**service);
        let denied = authorize(call, topic.key, known.as_deref())
            .and_then(|()| {
                known
                    .as_deref()
                    .map_or(Ok(()), |known| transaction.authorize(call, known))
            })
            .err()
            .map(|code| transaction.denial(code));
        let partitions = envelope.partitions.get(topic.partitions.clone());
        for partition in partitions.unwrap_or_default() {
            let sent = PartitionRecords {
                version: call.version,
                acks: envelope.acks,
                transaction: &transaction,
                body,
                records: partition.records.clone().unwrap_or_default(),
            };
            let size = sent.records.len();
            let attempt = match (
                ahead.pop_front().flatten(),
                denied.as_ref().or(rejection.as_ref()),
            ) {
                (Some(attempt), _) => Ok(attempt),
                (None, Some(error)) => Err(error.clone().into()),
                (None, None) => match find(topic.key, known.as_deref(), partition.index) {
                    Ok((topic, partition)) => append(&mut budget, topic, partition, sent).await,
                    Err(rejected) => Err(rejected),
                },
            };
            let outcome = attempt.and_then(|attempt| outcome_of(server, attempt));
            let flush = outcome.as_ref().ok().and_then(|(partition, appended)| {
                record_bytes += size;
                let (log, end) = (partition.log()?, appended.last_offset.saturating_add(1));
                let flush = || server.flusher.flush(log, end, urgency);
                transaction.end_after(flush);
                (transaction.needs_flush() || log.flush_is_wanted()).then(flush)
            });
            outcomes.push(ProducedPartition {
                index: partition.index,
                outcome: outcome
                    .map(|(_, appended)| appended)
                    .map_err(|rejected| rejected.within(&call.answer)),
                flush,
            });
        }
    }
    service.metrics().bytes_in.inc_by(record_bytes as u64);
    let topics = envelope.topics.iter();
    Ok(Produced {
        version: call.version,
        correlation_id: call.correlation_id,
        acks: envelope.acks,
        topics: topics
            .map(|topic| (topic.key.owned(), topic.partitions.len()))
            .collect(),
        partitions: outcomes,
        settled: 0,
        record_bytes,
        answer: call.answer.clone(),
        charge,
    })
}

/// Topic id, partition and header of each transactional batch for a partition that the client may write.
fn transactional_batches(
    service: &impl Broker,
    call: &Call,
    transaction: &TransactionalProduce,
    envelope: &Envelope<'_>,
    body: &[u8],
) -> Vec<(Uuid, i32, BatchHeader)> {
    let mut batches = Vec::new();
    for sent in &envelope.topics {
        let Some(topic) = sent.key.find(service).filter(|topic| {
            !topic.internal
                && call.permissions.may_topic(Operation::Write, &topic.name)
                && transaction.authorize(call, topic).is_ok()
        }) else {
            continue;
        };
        let partitions = envelope.partitions.get(sent.partitions.clone());
        batches.extend(partitions.unwrap_or_default().iter().filter_map(|sent| {
            topic.partition(sent.index)?;
            let header = check_request(call.version, body.get(sent.records.clone()?)?).ok()?;
            header
                .is_transactional()
                .then_some((topic.id, sent.index, header))
        }));
    }
    batches
}

/// An unknown id is answered as unknown to every client, as in Kafka.
fn authorize(call: &Call, key: NameOrId<&str>, topic: Option<&ServedTopic>) -> Result<(), ErrorCode> {
    match (key, topic) {
        (NameOrId::Name(name), _) => call.permissions.check_topic(Operation::Write, name),
        (NameOrId::Id(_), Some(topic)) => call.permissions.check_topic(Operation::Write, &topic.name),
        (NameOrId::Id(_), None) => Ok(()),
    }
}

/// What one request holds for one partition.
struct PartitionRecords<'a> {
    version: i16,
    acks: i16,
    transaction: &'a TransactionalProduce,
    body: &'a Bytes,
    records: Range<usize>,
}

fn find<'a>(
    key: NameOrId<&str>,
    topic: Option<&'a ServedTopic>,
    index: i32,
) -> Result<(&'a ServedTopic, &'a Arc<Partition>), Rejected> {
    let topic = topic.ok_or_else(|| match key {
        NameOrId::Name(name) => ApiError::unknown_topic(name).into(),
        NameOrId::Id(id) => rejected(ErrorCode::UnknownTopicId, format!("No topic has the id {id}.")),
    })?;
    let partition = topic
        .partition(index)
        .ok_or_else(|| ApiError::unknown_partition(&topic.name, index))?;
    Ok((topic, partition))
}

async fn append(
    budget: &mut ProduceBudget<'_>,
    topic: &ServedTopic,
    partition: &Arc<Partition>,
    sent: PartitionRecords<'_>,
) -> Result<Attempt, Rejected> {
    let records = sent.body.get(sent.records.clone()).unwrap_or_default();
    let header = check_request(sent.version, records)?;
    if !(-1..=1).contains(&sent.acks) {
        let message = format!("acks is {}; it must be -1, 0 or 1.", sent.acks);
        return Err(rejected(ErrorCode::InvalidRequiredAcks, message));
    }
    let (name, index) = (&topic.name, partition.index());
    if topic.internal {
        let message = format!("The topic {name} is internal and takes no records from clients.");
        return Err(rejected(ErrorCode::InvalidTopicException, message));
    }
    let log = partition.online_log().map_err(|reason| {
        let message = format!("Partition {name}-{index} is offline: {reason}");
        rejected(ErrorCode::KafkaStorageError, message)
    })?;
    if header.is_transactional() {
        sent.transaction.admit(topic, log, &header)?;
    }
    let appended = budget.append(log, sent.body, records, partition.leader_epoch());
    Ok((Arc::clone(partition), appended.await))
}

fn outcome_of<S: Broker>(
    server: &Server<S>,
    (partition, appended): Attempt,
) -> Result<(Arc<Partition>, Appended), Rejected> {
    if let Err(AppendError::Storage(error)) = &appended {
        server.log_storage_error(NAME, error);
    }
    match appended {
        // A code on which clients retry.
        Err(AppendError::Costly) => Err(rejected(ErrorCode::RequestTimedOut, TOO_COSTLY)),
        Ok(appended) => Ok((partition, appended)),
        Err(error) => {
            let log = partition.log().filter(|_| returns_log_start(&error));
            Err(Rejected {
                log_start: log.map_or(-1, |log| log.log_start()),
                ..error.into()
            })
        }
    }
}

/// What a Produce request may hold for one partition, beyond what the log checks of every batch.
fn check_request(version: i16, records: &[u8]) -> Result<BatchHeader, Rejected> {
    if let Some(Ok(first)) = batch::batches(records).next()
        && first.header.codec() == Ok(Codec::Zstd)
        && version < WITH_ZSTD
    {
        return Err(rejected(
            ErrorCode::UnsupportedCompressionType,
            format!("Produce version {version} does not support zstd; use {WITH_ZSTD} or later."),
        ));
    }
    Ok(validate::single_batch(records)?.header)
}

#[cfg(test)]
mod tests;
