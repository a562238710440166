//! Kafka or the engine under the compaction scripts, and how its logs are written down: without clock values,
//! leader epochs and the ids that a coordinator chose.
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use kafka_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{
    AddPartitionsToTxnRequest, EndTxnRequest, FetchRequest, FindCoordinatorRequest, InitProducerIdRequest,
    ProduceRequest, TopicName, TransactionalId,
};
use kafka_protocol::protocol::{Request, StrBytes};
use tidemark_log::record::batch::{self, BatchSlice};
use tidemark_log::record::records::OpenBatch;
use tidemark_protocol::client::{Client, ClientRecord};

use super::script::{BatchWriter, CompactionStep, KeyedBatch, NextBatch};
use crate::directory::hex;
use crate::script::{MINUTE, Place, Step};
use crate::script_side::Side;
use crate::support::wait::TIMEOUT;

pub const CANARY: &str = "canary";
/// Idempotent producers have ids from here on; those of a coordinator lie below.
const OWN_IDS: i64 = 900_000;
const DELETE_HORIZON: i16 = 1 << 6;
/// The coordinator loads, is not there yet, or completes a transaction.
const RETRIED: [i16; 4] = [14, 15, 16, 51];

pub struct CleaningSide {
    pub admin: Side,
    pub logs: PathBuf,
    client: Client,
    now_ms: i64,
    /// Part of each transactional id: a log from the other side has producers that this coordinator does not know.
    era: u32,
    producers: BTreeMap<(String, BatchWriter), NextBatch>,
    open: BTreeSet<(String, i64)>,
}

fn name(topic: &str) -> TopicName {
    TopicName(StrBytes::from_string(topic.to_owned()))
}

/// Sleeps a little; panics once `deadline` has passed.
pub async fn pause(deadline: Instant, what: &str) {
    assert!(Instant::now() < deadline, "waited for {what}");
    tokio::time::sleep(Duration::from_millis(5)).await;
}

impl CleaningSide {
    pub async fn new(bootstrap: &str, logs: &Path, now_ms: i64) -> Self {
        Self {
            admin: Side::new(bootstrap, logs, now_ms).await,
            logs: logs.to_owned(),
            client: Client::connect(bootstrap, "compaction").await.unwrap(),
            now_ms,
            era: 0,
            producers: BTreeMap::new(),
            open: BTreeSet::new(),
        }
    }

    /// After a start on the logs of the other side.
    pub async fn reconnect(&mut self, bootstrap: &str) {
        self.client = Client::connect(bootstrap, "compaction").await.unwrap();
        self.era += 1;
        self.producers
            .retain(|(_, writer), _| !matches!(writer, BatchWriter::Transactional(_)));
    }

    /// Returns when all settings that were changed before are in force. Kafka applies those of one metadata image
    /// in any order, so it takes two changes to know.
    pub async fn settle(&mut self) {
        let deadline = Instant::now() + TIMEOUT;
        for (limit, is_taken) in [("1", false), ("1000", true)] {
            let setting = vec![("max.message.bytes", limit.to_owned())];
            self.admin.set(&[(CANARY.to_owned(), setting)]).await;
            let record = [ClientRecord::new(self.now_ms, "v")];
            while self.client.produce(CANARY, 0, &record).await.is_ok() != is_taken {
                pause(deadline, "a setting of the canary").await;
            }
        }
    }

    pub async fn run(&mut self, topic: &str, step: &CompactionStep) -> String {
        match *step {
            CompactionStep::Produce(ref batch) => self.produce(topic, batch).await,
            CompactionStep::End { producer, commit } => self.end(topic, producer, commit).await,
            CompactionStep::DeleteRecords { percent } => {
                let (version, partition, to) = (2, 0, Place::Percent(percent, 0));
                self.admin
                    .run(
                        topic,
                        &Step::DeleteRecords {
                            version,
                            partition,
                            to,
                        },
                    )
                    .await
            }
        }
    }

    fn transactional_id(&self, topic: &str, producer: i64) -> TransactionalId {
        TransactionalId(StrBytes::from_string(format!("{topic}-{producer}-{}", self.era)))
    }

    /// A request to the coordinator, which has to succeed.
    async fn coordinate<R: Request>(
        &mut self,
        request: &R,
        code: impl Fn(&R::Response) -> i16,
    ) -> R::Response {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let response = self.client.call(3, request).await.unwrap();
            match code(&response) {
                0 => return response,
                code if RETRIED.contains(&code) => pause(deadline, "the coordinator").await,
                code => panic!("API {} answers {code}", R::KEY),
            }
        }
    }

    async fn next_batch(&mut self, topic: &str, writer: BatchWriter) -> NextBatch {
        if let Some(next) = self.producers.get(&(topic.to_owned(), writer)) {
            return *next;
        }
        let (producer_id, epoch, sequence) = match writer {
            BatchWriter::Plain => (-1, -1, -1),
            BatchWriter::Idempotent(producer) => (OWN_IDS + producer, 0, 0),
            BatchWriter::Transactional(producer) => {
                let id = self.transactional_id(topic, producer);
                let find = FindCoordinatorRequest::default()
                    .with_key(id.0.clone())
                    .with_key_type(1);
                self.coordinate(&find, |response| response.error_code).await;
                let init = InitProducerIdRequest::default()
                    .with_transactional_id(Some(id))
                    .with_transaction_timeout_ms(900_000);
                let response = self.coordinate(&init, |response| response.error_code).await;
                (response.producer_id.0, response.producer_epoch, 0)
            }
        };
        let next = NextBatch {
            producer_id,
            epoch,
            sequence,
        };
        self.producers.insert((topic.to_owned(), writer), next);
        next
    }

    async fn produce(&mut self, topic: &str, batch: &KeyedBatch) -> String {
        let next = self.next_batch(topic, batch.writer).await;
        let mut request = ProduceRequest::default().with_acks(-1).with_timeout_ms(60_000);
        if let BatchWriter::Transactional(producer) = batch.writer {
            let id = self.transactional_id(topic, producer);
            request.transactional_id = Some(id.clone());
            if self.open.insert((topic.to_owned(), producer)) {
                let added = AddPartitionsToTxnTopic::default()
                    .with_name(name(topic))
                    .with_partitions(vec![0]);
                let add = AddPartitionsToTxnRequest::default()
                    .with_v3_and_below_transactional_id(id)
                    .with_v3_and_below_producer_id(next.producer_id.into())
                    .with_v3_and_below_producer_epoch(next.epoch)
                    .with_v3_and_below_topics(vec![added]);
                self.coordinate(&add, |response| {
                    response.results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code
                })
                .await;
            }
        }
        let data = PartitionProduceData::default().with_records(Some(batch.encode(self.now_ms, next).into()));
        request.topic_data = vec![
            TopicProduceData::default()
                .with_name(name(topic))
                .with_partition_data(vec![data]),
        ];
        let response = self.client.call(9, &request).await.unwrap();
        let answer = &response.responses[0].partition_responses[0];
        if answer.error_code == 0 && batch.writer != BatchWriter::Plain {
            let next = self.producers.get_mut(&(topic.to_owned(), batch.writer)).unwrap();
            next.sequence += batch.records.len() as i32;
        }
        let refused: Vec<i32> = answer
            .record_errors
            .iter()
            .map(|error| error.batch_index)
            .collect();
        format!(
            "{} base {} refused {refused:?}",
            answer.error_code, answer.base_offset
        )
    }

    /// Returns when the marker is in the log.
    async fn end(&mut self, topic: &str, producer: i64, commit: bool) -> String {
        if !self.open.remove(&(topic.to_owned(), producer)) {
            return String::new();
        }
        let next = self.next_batch(topic, BatchWriter::Transactional(producer)).await;
        let log_end = self.admin.offset(topic, 0, -1).await;
        let end = EndTxnRequest::default()
            .with_transactional_id(self.transactional_id(topic, producer))
            .with_producer_id(next.producer_id.into())
            .with_producer_epoch(next.epoch)
            .with_committed(commit);
        self.coordinate(&end, |response| response.error_code).await;
        let deadline = Instant::now() + TIMEOUT;
        while self.admin.offset(topic, 0, -1).await == log_end {
            pause(deadline, "a marker").await;
        }
        format!("marker at {log_end:?}")
    }

    /// Every batch that a consumer with `read_committed` gets.
    pub async fn batches(&mut self, topic: &str) -> Vec<String> {
        let mut next = self.admin.offset(topic, 0, -2).await.unwrap();
        let log_end = self.admin.offset(topic, 0, -1).await.unwrap();
        let mut lines = vec![format!("offsets {next}..{log_end}")];
        while next < log_end {
            let wanted = FetchPartition::default()
                .with_fetch_offset(next)
                .with_partition_max_bytes(1 << 20);
            let wanted = FetchTopic::default()
                .with_topic(name(topic))
                .with_partitions(vec![wanted]);
            let request = FetchRequest::default()
                .with_isolation_level(1)
                .with_topics(vec![wanted]);
            let response = self.client.call(11, &request).await.unwrap();
            let answer = &response.responses[0].partitions[0];
            let (from, bytes) = (next, answer.records.clone().unwrap_or_default());
            for batch in batch::batches(&bytes).map(Result::unwrap) {
                let header = batch.header;
                // Which transactions a fetch lists depends on where it begins and ends.
                if header.is_transactional() && next > from {
                    break;
                }
                let mut aborted = answer.aborted_transactions.iter().flatten();
                let is_aborted = aborted.any(|listed| {
                    listed.producer_id.0 == header.producer_id && listed.first_offset <= header.base_offset
                });
                let note = if is_aborted && header.record_count > 0 && !header.is_control() {
                    " aborted"
                } else {
                    ""
                };
                lines.push(format!("{}{note}", self.shown(&batch)));
                next = header.next_offset();
            }
            assert!(next > from, "{topic}: nothing at {from}: {answer:?}");
        }
        lines
    }

    fn time(&self, ms: i64) -> String {
        match self.now_ms - ms {
            age if age > 0 && ms >= 0 => format!("-{}min", age / MINUTE),
            _ if ms < 0 => ms.to_string(),
            age if age > -12 * 60 * MINUTE => "now".to_owned(),
            _ => "tomorrow".to_owned(),
        }
    }

    fn shown(&self, batch: &BatchSlice<'_>) -> String {
        let header = batch.header;
        header.check_crc(batch.bytes).unwrap();
        let open = OpenBatch::open(batch, 1 << 20).unwrap();
        let records = open.records().map(Result::unwrap).map(|record| {
            // The value of a marker is the epoch of its coordinator.
            let value = record.value.filter(|_| !header.is_control()).map(hex);
            let (key, time) = (record.key.map(hex), self.time(record.timestamp));
            format!(
                "{} {time} {key:?} {value:?} {}",
                record.offset,
                hex(record.raw_headers)
            )
        });
        let producer = if (0..OWN_IDS).contains(&header.producer_id) {
            0
        } else {
            header.producer_id
        };
        format!(
            "{}-{} attributes {:07b}{} time {}..{} producer {producer}/{}/{} {:?}",
            header.base_offset,
            header.last_offset(),
            header.attributes,
            if header.attributes & DELETE_HORIZON == 0 {
                ""
            } else {
                " (horizon)"
            },
            self.time(header.base_timestamp),
            self.time(header.max_timestamp),
            header.producer_epoch,
            header.base_sequence,
            records.collect::<Vec<_>>()
        )
    }
}
