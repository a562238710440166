//! One script on one broker. Each response becomes a line of text without clock values; a producer id is
//! written as the number of its producer.
use std::collections::BTreeMap;
use std::sync::LazyLock;

use kafka_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use kafka_protocol::messages::describe_producers_request::TopicRequest;
use kafka_protocol::messages::describe_transactions_response::TransactionState;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestTopic;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use kafka_protocol::messages::*;
use tidemark_broker::apis::{text, topic_name};
use tidemark_log::record::batch::{self, BatchHeader, BatchSlice, attributes};
use tidemark_log::record::compression::{Codec, compress};
use tidemark_log::record::records::{RecordWriter, end_txn_marker};
use tidemark_protocol::client::Client;

use super::script::{Action, BatchKind, Claim, PARTITIONS, PRODUCERS, Step};
use crate::support::peer::becomes;

/// No broker of a test gives out so high a producer id.
const UNKNOWN_ID: i64 = 1 << 40;
/// The last version of Fetch that only a leader answers. Kafka answers a later one before it leads again after a start,
/// up to the high watermark of its checkpoint, which is not that of a partition whose files were replaced.
const FETCH_FROM_LEADER: i16 = 10;
const RECORDS_PER_BATCH: i32 = 2;
/// The timestamp of every record. It is recent, because a producer expires a day after its last timestamp.
static TIMESTAMP: LazyLock<i64> = LazyLock::new(|| jiff::Timestamp::now().as_millisecond());

/// Kafka verifies concurrent writes in one request, and chooses between INVALID_TXN_STATE and
/// TRANSACTION_ABORTABLE for all of them by the version of the first. So writes take turns.
static VERIFICATION: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

/// Ends the line of a producer's batch, if a transactional one with a lower sequence or a higher epoch was sent to its
/// partition and not appended since the last that was.
pub const AFTER_UNWRITTEN: &str = ", after an unwritten one";

/// What a client remembers.
#[derive(Debug, Clone, Default)]
struct Producer {
    id: Option<i64>,
    epoch: i16,
    next_sequences: BTreeMap<i32, i32>,
    /// Its last requests of these kinds, with their versions.
    last_produce: Option<(i16, ProduceRequest)>,
    last_end: Option<(i16, EndTxnRequest)>,
}

impl Producer {
    fn go_on_as(&mut self, id: i64, epoch: i16) {
        if (self.id, self.epoch) != (Some(id), epoch) {
            self.id = Some(id);
            self.epoch = epoch;
            self.next_sequences.clear();
        }
    }
}

#[derive(Debug)]
pub struct Session {
    client: Client,
    /// The name of the topic and of the group, and the start of the transactional ids.
    pub name: String,
    producers: [Producer; PRODUCERS],
    /// By producer and partition: epoch and sequence of the batches for [`AFTER_UNWRITTEN`].
    unwritten: BTreeMap<(usize, i32), Vec<(i16, i32)>>,
}

impl Session {
    pub async fn new(bootstrap: &str, name: &str) -> Self {
        let client = Client::connect(bootstrap, "transactions").await.unwrap();
        Self {
            client,
            name: name.to_owned(),
            producers: Default::default(),
            unwritten: BTreeMap::new(),
        }
    }

    /// Connects anew, and waits until the partitions are served.
    pub async fn connect(&mut self, bootstrap: &str) {
        self.client = Client::connect(bootstrap, "transactions").await.unwrap();
        for partition in 0..PARTITIONS {
            becomes(0, async || self.fetch(partition, 0, false).await.error_code).await;
        }
    }

    /// Kafka makes and loads the topics of its coordinators in the background.
    pub async fn until_coordinated(&mut self) {
        const COORDINATOR_ERRORS: std::ops::RangeInclusive<i16> = 14..=16;
        becomes(false, async || {
            for key_type in [0, 1] {
                let find = FindCoordinatorRequest::default()
                    .with_key(text(&self.name))
                    .with_key_type(key_type);
                self.client.call(3, &find).await.unwrap();
            }
            let errors = [
                self.state(0).await.error_code,
                self.fetch_offsets(false).await.error_code,
            ];
            errors.iter().any(|error| COORDINATOR_ERRORS.contains(error))
        })
        .await;
    }

    pub async fn run_all(&mut self, steps: &[Step]) -> Vec<String> {
        let mut responses = Vec::new();
        for step in steps {
            responses.push(self.run(step).await);
        }
        responses
    }

    async fn run(&mut self, step: &Step) -> String {
        match &step.action {
            Action::Init { timeout_ms, resume } => self.init(step, *timeout_ms, *resume).await,
            Action::AddPartitions(partitions) => self.add_partitions(step, partitions).await,
            Action::Produce {
                partition,
                kind,
                codec,
            } => self.produce(step, *partition, *kind, *codec).await,
            Action::AddOffsets => self.add_offsets(step).await,
            Action::CommitInTransaction { partition, offset } => {
                self.commit_in_transaction(step, *partition, *offset).await
            }
            Action::End { commit } => self.end(step, *commit).await,
            Action::DelayedProduce => match self.producers[step.producer].last_produce.clone() {
                Some((version, request)) => self.send_batch(step.producer, version, &request).await.1,
                None => String::new(),
            },
            Action::DelayedEnd => match self.producers[step.producer].last_end.clone() {
                Some((version, request)) => self.send_end(step.producer, version, &request).await.1,
                None => String::new(),
            },
            Action::Commit { partition, offset } => {
                let committed = self
                    .client
                    .commit(&self.name, &self.name, *partition, *offset)
                    .await;
                format!("committed {}", committed.is_ok())
            }
            Action::FetchOffsets { require_stable } => {
                let response = self.fetch_offsets(*require_stable).await;
                let found = response.topics.iter().flat_map(|topic| &topic.partitions);
                let found: BTreeMap<_, _> = found
                    .map(|one| (one.partition_index, (one.error_code, one.committed_offset)))
                    .collect();
                format!("error {} {found:?}", response.error_code)
            }
            Action::Describe => self.describe(step.producer).await,
            Action::DescribeProducers => self.describe_producers().await,
            Action::Read { partition } => self.read(*partition).await,
            Action::WaitForTimeout => {
                becomes(true, async || {
                    self.state(step.producer).await.transaction_state.as_str() == "CompleteAbort"
                })
                .await;
                self.describe(step.producer).await
            }
        }
    }

    fn transactional_id(&self, producer: usize) -> TransactionalId {
        TransactionalId(text(format!("{}-{producer}", self.name)))
    }

    fn claimed(&self, step: &Step) -> (ProducerId, i16) {
        let Producer { id, epoch, .. } = self.producers[step.producer];
        let id = id.unwrap_or(UNKNOWN_ID);
        let (id, epoch) = match step.claim {
            Claim::Current => (id, epoch),
            Claim::OlderEpoch => (id, (epoch - 1).max(0)),
            Claim::NewerEpoch => (id, epoch + 1),
            Claim::OtherId => (UNKNOWN_ID + 1, epoch),
        };
        (ProducerId(id), epoch)
    }

    fn shown(&self, id: i64) -> String {
        let producer = self.producers.iter().position(|producer| producer.id == Some(id));
        producer.map_or_else(|| id.to_string(), |producer| format!("P{producer}"))
    }

    async fn state(&mut self, producer: usize) -> TransactionState {
        let request = DescribeTransactionsRequest::default()
            .with_transactional_ids(vec![self.transactional_id(producer)]);
        self.client
            .call(0, &request)
            .await
            .unwrap()
            .transaction_states
            .remove(0)
    }

    /// Kafka writes the markers after its response.
    async fn until_completed(&mut self, producer: usize) {
        becomes(false, async || {
            self.state(producer)
                .await
                .transaction_state
                .starts_with("Prepare")
        })
        .await;
    }

    async fn init(&mut self, step: &Step, timeout_ms: i32, resume: bool) -> String {
        let (id, epoch) = if resume {
            self.claimed(step)
        } else {
            (ProducerId(-1), -1)
        };
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(self.transactional_id(step.producer)))
            .with_transaction_timeout_ms(timeout_ms)
            .with_producer_id(id)
            .with_producer_epoch(epoch);
        let response = self.client.call(step.version, &request).await.unwrap();
        self.until_completed(step.producer).await;
        let (id, epoch) = (response.producer_id.0, response.producer_epoch);
        if response.error_code == 0 {
            self.producers[step.producer].go_on_as(id, epoch);
        }
        format!("error {} {} epoch {epoch}", response.error_code, self.shown(id))
    }

    async fn add_partitions(&mut self, step: &Step, partitions: &[i32]) -> String {
        let (id, epoch) = self.claimed(step);
        let topic = AddPartitionsToTxnTopic::default()
            .with_name(topic_name(&self.name))
            .with_partitions(partitions.to_vec());
        let request = AddPartitionsToTxnRequest::default()
            .with_v3_and_below_transactional_id(self.transactional_id(step.producer))
            .with_v3_and_below_producer_id(id)
            .with_v3_and_below_producer_epoch(epoch)
            .with_v3_and_below_topics(vec![topic]);
        let response = self.client.call(step.version, &request).await.unwrap();
        let results = response
            .results_by_topic_v3_and_below
            .iter()
            .flat_map(|topic| &topic.results_by_partition);
        let errors: BTreeMap<_, _> = results
            .map(|one| (one.partition_index, one.partition_error_code))
            .collect();
        format!("errors {errors:?}")
    }

    async fn produce(&mut self, step: &Step, partition: i32, kind: BatchKind, codec: Codec) -> String {
        let next = self.producers[step.producer]
            .next_sequences
            .get(&partition)
            .copied()
            .unwrap_or(0);
        let sequence = match kind {
            BatchKind::Skipping if next > 0 => next + 1,
            _ => next,
        };
        let (id, epoch) = self.claimed(step);
        let producer = if kind == BatchKind::Plain {
            (-1, -1, -1)
        } else {
            (id.0, epoch, sequence)
        };
        let transactional = !matches!(kind, BatchKind::Plain | BatchKind::Idempotent);
        let data = PartitionProduceData::default()
            .with_index(partition)
            .with_records(Some(encode(producer, transactional, codec).into()));
        let data = TopicProduceData::default()
            .with_name(topic_name(&self.name))
            .with_partition_data(vec![data]);
        let named = transactional && kind != BatchKind::Unnamed;
        let request = ProduceRequest::default()
            .with_transactional_id(named.then(|| self.transactional_id(step.producer)))
            .with_acks(-1)
            .with_timeout_ms(240_000)
            .with_topic_data(vec![data]);
        if kind == BatchKind::Repeated {
            let (error_code, line) = self.send_batch(step.producer, step.version, &request).await;
            if error_code != 0 {
                return line;
            }
        }
        let (error_code, line) = self.send_batch(step.producer, step.version, &request).await;
        let producer = &mut self.producers[step.producer];
        if error_code == 0 && kind != BatchKind::Plain {
            producer
                .next_sequences
                .insert(partition, sequence + RECORDS_PER_BATCH);
        }
        if named {
            producer.last_produce = Some((step.version, request));
        }
        line
    }

    /// Returns the error code and the line.
    async fn send_batch(&mut self, producer: usize, version: i16, request: &ProduceRequest) -> (i16, String) {
        let data = &request.topic_data[0].partition_data[0];
        let header = BatchHeader::parse(data.records.as_ref().unwrap()).unwrap();
        let sequence = header.base_sequence;
        let log_end = self.fetch(data.index, 0, false).await.high_watermark;
        let _turn = VERIFICATION.lock().await;
        let response = self.client.call(version, request).await.unwrap();
        let result = &response.responses[0].partition_responses[0];
        let mut line = format!(
            "error {} offset {} for sequence {sequence}",
            result.error_code, result.base_offset
        );
        let unwritten = self.unwritten.entry((producer, data.index)).or_default();
        let is_remembered = |(epoch, lower): &(i16, i32)| *epoch > header.producer_epoch || *lower < sequence;
        if header.producer_id >= 0 && unwritten.iter().any(is_remembered) {
            line.push_str(AFTER_UNWRITTEN);
        }
        if header.is_transactional() {
            if result.base_offset == log_end {
                unwritten.clear();
            } else {
                unwritten.push((header.producer_epoch, sequence));
            }
        }
        (result.error_code, line)
    }

    async fn add_offsets(&mut self, step: &Step) -> String {
        let (id, epoch) = self.claimed(step);
        let request = AddOffsetsToTxnRequest::default()
            .with_transactional_id(self.transactional_id(step.producer))
            .with_producer_id(id)
            .with_producer_epoch(epoch)
            .with_group_id(GroupId(text(&self.name)));
        format!(
            "error {}",
            self.client.call(step.version, &request).await.unwrap().error_code
        )
    }

    async fn commit_in_transaction(&mut self, step: &Step, partition: i32, offset: i64) -> String {
        let (id, epoch) = self.claimed(step);
        let position = TxnOffsetCommitRequestPartition::default()
            .with_partition_index(partition)
            .with_committed_offset(offset);
        let topic = TxnOffsetCommitRequestTopic::default()
            .with_name(topic_name(&self.name))
            .with_partitions(vec![position]);
        let request = TxnOffsetCommitRequest::default()
            .with_transactional_id(self.transactional_id(step.producer))
            .with_group_id(GroupId(text(&self.name)))
            .with_producer_id(id)
            .with_producer_epoch(epoch)
            .with_topics(vec![topic]);
        let _turn = VERIFICATION.lock().await;
        let response = self.client.call(step.version, &request).await.unwrap();
        format!("error {}", response.topics[0].partitions[0].error_code)
    }

    async fn end(&mut self, step: &Step, commit: bool) -> String {
        let (id, epoch) = self.claimed(step);
        let request = EndTxnRequest::default()
            .with_transactional_id(self.transactional_id(step.producer))
            .with_producer_id(id)
            .with_producer_epoch(epoch)
            .with_committed(commit);
        let (response, line) = self.send_end(step.producer, step.version, &request).await;
        let producer = &mut self.producers[step.producer];
        if response.error_code == 0 && response.producer_id.0 >= 0 {
            producer.go_on_as(response.producer_id.0, response.producer_epoch);
        }
        producer.last_end = Some((step.version, request));
        line
    }

    async fn send_end(
        &mut self,
        producer: usize,
        version: i16,
        request: &EndTxnRequest,
    ) -> (EndTxnResponse, String) {
        let response = self.client.call(version, request).await.unwrap();
        self.until_completed(producer).await;
        let line = format!(
            "error {} {} epoch {}",
            response.error_code,
            self.shown(response.producer_id.0),
            response.producer_epoch
        );
        (response, line)
    }

    async fn fetch_offsets(&mut self, require_stable: bool) -> OffsetFetchResponse {
        let topic = OffsetFetchRequestTopic::default()
            .with_name(topic_name(&self.name))
            .with_partition_indexes((0..PARTITIONS).collect());
        let request = OffsetFetchRequest::default()
            .with_group_id(GroupId(text(&self.name)))
            .with_topics(Some(vec![topic]))
            .with_require_stable(require_stable);
        self.client.call(7, &request).await.unwrap()
    }

    async fn describe(&mut self, producer: usize) -> String {
        let state = self.state(producer).await;
        if state.error_code != 0 {
            return format!("error {}", state.error_code);
        }
        // Kafka also names the partition of `__consumer_offsets` that stands for a group.
        let topics = state
            .topics
            .iter()
            .filter(|topic| topic.topic.as_str() == self.name);
        let mut partitions: Vec<_> = topics.flat_map(|topic| &topic.partitions).collect();
        partitions.sort_unstable();
        format!(
            "{} {} epoch {} timeout {} partitions {partitions:?} started {}",
            state.transaction_state.as_str(),
            self.shown(state.producer_id.0),
            state.producer_epoch,
            state.transaction_timeout_ms,
            state.transaction_start_time_ms >= 0
        )
    }

    async fn describe_producers(&mut self) -> String {
        let topic = TopicRequest::default()
            .with_name(topic_name(&self.name))
            .with_partition_indexes((0..PARTITIONS).collect());
        let request = DescribeProducersRequest::default().with_topics(vec![topic]);
        let response = self.client.call(0, &request).await.unwrap();
        let mut lines = Vec::new();
        for partition in &response.topics[0].partitions {
            lines.extend(partition.active_producers.iter().map(|producer| {
                format!(
                    "{}: {} epoch {} sequence {} open at {}",
                    partition.partition_index,
                    self.shown(producer.producer_id.0),
                    producer.producer_epoch,
                    producer.last_sequence,
                    producer.current_txn_start_offset
                )
            }));
        }
        lines.sort();
        lines.join("\n")
    }

    pub async fn fetch(
        &mut self,
        partition: i32,
        offset: i64,
        committed: bool,
    ) -> fetch_response::PartitionData {
        let wanted = FetchPartition::default()
            .with_partition(partition)
            .with_fetch_offset(offset)
            .with_partition_max_bytes(1 << 20);
        let topic = FetchTopic::default()
            .with_topic(topic_name(&self.name))
            .with_partitions(vec![wanted]);
        let request = FetchRequest::default()
            .with_isolation_level(committed.into())
            .with_topics(vec![topic]);
        self.client
            .call(FETCH_FROM_LEADER, &request)
            .await
            .unwrap()
            .responses
            .remove(0)
            .partitions
            .remove(0)
    }

    /// Every batch, and what a consumer of committed records is told.
    async fn read(&mut self, partition: i32) -> String {
        let committed = self.fetch(partition, 0, true).await;
        let stable = committed.last_stable_offset;
        // Either broker may name transactions that begin after the records it returns.
        let aborted = committed
            .aborted_transactions
            .iter()
            .flatten()
            .filter(|one| one.first_offset < stable);
        let mut aborted: Vec<_> = aborted
            .map(|one| (one.first_offset, self.shown(one.producer_id.0)))
            .collect();
        aborted.sort();
        let mut lines = vec![format!(
            "error {} end {} stable {stable} in {} bytes, aborted {aborted:?}",
            committed.error_code,
            committed.high_watermark,
            committed.records.unwrap_or_default().len()
        )];
        let records = self.fetch(partition, 0, false).await.records.unwrap_or_default();
        lines.extend(batch::batches(&records).map(|batch| self.shown_batch(&batch.unwrap())));
        lines.join("\n")
    }

    fn shown_batch(&self, batch: &BatchSlice<'_>) -> String {
        let header = &batch.header;
        let content = match end_txn_marker(batch).unwrap() {
            Some(marker) => format!("aborted {}", marker.aborted),
            None => format!(
                "time {} {:02x?}",
                header.max_timestamp,
                &batch.bytes[batch::HEADER_LEN..]
            ),
        };
        format!(
            "{}-{} size {} attributes {} {} epoch {} sequence {} records {} {content}",
            header.base_offset,
            header.last_offset(),
            header.size,
            header.attributes,
            self.shown(header.producer_id),
            header.producer_epoch,
            header.base_sequence,
            header.record_count
        )
    }
}

/// A batch of the producer with this id, epoch and first sequence number.
pub fn encode(
    (producer_id, producer_epoch, base_sequence): (i64, i16, i32),
    transactional: bool,
    codec: Codec,
) -> Vec<u8> {
    let mut writer = RecordWriter::default();
    for nth in 0..RECORDS_PER_BATCH {
        writer.push(
            0,
            None,
            Some((base_sequence + nth).to_string().as_bytes()),
            0,
            &[],
        );
    }
    let header = BatchHeader {
        base_offset: 0,
        size: 0,
        leader_epoch: -1,
        magic: 2,
        crc: 0,
        attributes: attributes(codec, false, transactional, false),
        last_offset_delta: RECORDS_PER_BATCH - 1,
        base_timestamp: *TIMESTAMP,
        max_timestamp: *TIMESTAMP,
        producer_id,
        producer_epoch,
        base_sequence,
        record_count: RECORDS_PER_BATCH,
    };
    batch::encode(&header, &compress(codec, &writer.into_bytes(), None).unwrap())
}
