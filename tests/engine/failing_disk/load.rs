//! Producers with each kind of acknowledgement, transactions, consumers and commits, and what they were told.
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::future::join_all;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestTopic;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{FetchRequest, GroupId, OffsetFetchRequest, ProduceRequest, ProduceResponse};
use kafka_protocol::protocol::Decodable as _;
use kafka_protocol::records::{Record, RecordBatchDecoder};
use parking_lot::Mutex;
use tidemark_broker::apis::{text, topic_name};
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_protocol::client::{Client, ClientRecord, encode_batch};
use tokio_util::sync::CancellationToken;

use crate::scene::run;
use crate::support::transactions::open_transaction;
use crate::support::wait::{TIMEOUT, until};

pub const TOPIC: &str = "mixed";
pub const PARTITIONS: i32 = 4;
const VERSION: i16 = 9;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Role {
    /// With these `acks`.
    Producer(i16),
    Transactions,
    /// Of this partition.
    Consumer(i32),
    Commits,
}

#[derive(Default)]
pub struct Ledger {
    serial: AtomicU64,
    /// The serial number of the record that was acknowledged or read at each partition and offset.
    records: Mutex<BTreeMap<(i32, i64), u64>>,
    /// The serial numbers of records whose transaction was committed.
    committed: Mutex<Vec<u64>>,
    commits: Mutex<Vec<(String, i64)>>,
    positions: Mutex<BTreeMap<i32, i64>>,
    /// How often each role has succeeded.
    successes: Mutex<BTreeMap<Role, u64>>,
}

/// The offset and the serial number of each record from `offset` on. A marker has none. `Client::fetch` hides
/// markers, and so gets no further than one that ends a segment.
async fn fetch(client: &mut Client, partition: i32, offset: i64) -> Option<Vec<(i64, Option<u64>)>> {
    let wanted = FetchPartition::default()
        .with_partition(partition)
        .with_fetch_offset(offset)
        .with_partition_max_bytes(i32::MAX);
    let topic = FetchTopic::default()
        .with_topic(topic_name(TOPIC))
        .with_partitions(vec![wanted]);
    let request = FetchRequest::default().with_topics(vec![topic]);
    let found = client
        .call(4, &request)
        .await
        .ok()?
        .responses
        .remove(0)
        .partitions
        .remove(0);
    (found.error_code == 0).then_some(())?;
    let (mut bytes, mut records) = (found.records.unwrap_or_default(), Vec::new());
    while !bytes.is_empty() {
        records.extend(RecordBatchDecoder::decode(&mut bytes).unwrap().records);
    }
    let serial = |record: &Record| Some(u64::from_be_bytes(*record.value.as_ref()?.first_chunk()?));
    Some(
        records
            .iter()
            .map(|record| (record.offset, serial(record)))
            .collect(),
    )
}

impl Ledger {
    fn next_record(&self) -> (u64, ClientRecord) {
        let serial = self.serial.fetch_add(1, Ordering::Relaxed);
        let value = serial.to_be_bytes().repeat(1 + serial as usize * 97 % 400);
        (serial, ClientRecord::new(SystemClock::default().wall_ms(), value))
    }

    fn note(&self, partition: i32, offset: i64, serial: u64) {
        let known = *self.records.lock().entry((partition, offset)).or_insert(serial);
        assert_eq!(
            known, serial,
            "offset {offset} of partition {partition} is used twice"
        );
    }

    /// Sends a request for each partition, twice, and only then reads the responses.
    async fn produce(&self, client: &mut Client, acks: i16) -> Option<()> {
        let mut sent = Vec::new();
        for partition in (0..PARTITIONS).chain(0..PARTITIONS) {
            let (serial, record) = self.next_record();
            let data = PartitionProduceData::default()
                .with_index(partition)
                .with_records(encode_batch(&[record]).ok());
            let topic = TopicProduceData::default()
                .with_name(topic_name(TOPIC))
                .with_partition_data(vec![data]);
            let request = ProduceRequest::default()
                .with_acks(acks)
                .with_topic_data(vec![topic]);
            client.send(VERSION, &request).await.ok()?;
            sent.extend((acks != 0).then_some((partition, serial)));
        }
        let mut is_whole = true;
        for (later, (partition, serial)) in (0..sent.len() as i32).rev().zip(sent) {
            let mut body = client.receive::<ProduceRequest>(VERSION, later).await.ok()?;
            let response = ProduceResponse::decode(&mut body, VERSION).unwrap();
            let outcome = &response.responses[0].partition_responses[0];
            match outcome.error_code {
                0 => self.note(partition, outcome.base_offset, serial),
                _ => is_whole = false,
            }
        }
        is_whole.then_some(())
    }

    /// One step of a role; `None` if it has failed.
    async fn step(&self, client: &mut Client, role: Role) -> Option<()> {
        match role {
            Role::Producer(acks) => self.produce(client, acks).await?,
            Role::Transactions => {
                let (serial, record) = self.next_record();
                let end = open_transaction(client, TOPIC, &[record]).await?;
                (client.call(3, &end).await.ok()?.error_code == 0).then_some(())?;
                self.committed.lock().push(serial);
            }
            Role::Consumer(partition) => {
                let position = *self.positions.lock().entry(partition).or_default();
                for (offset, serial) in fetch(client, partition, position).await? {
                    self.positions.lock().insert(partition, offset + 1);
                    serial.inspect(|serial| self.note(partition, offset, *serial));
                }
                (self.positions.lock()[&partition] > position).then_some(())?;
            }
            Role::Commits => {
                let offset = *self.positions.lock().get(&0)?;
                // Each is of a new group, so that the store needs new blocks.
                let group = format!("group-{:0200}", self.serial.fetch_add(1, Ordering::Relaxed));
                client.commit(&group, TOPIC, 0, offset).await.ok()?;
                self.commits.lock().push((group, offset));
            }
        }
        Some(())
    }

    async fn play(&self, bootstrap: &str, role: Role) {
        loop {
            if let Ok(mut client) = Client::connect(bootstrap, "load").await {
                while self.step(&mut client, role).await.is_some() {
                    *self.successes.lock().entry(role).or_default() += 1;
                    tokio::time::sleep(Duration::from_millis(20)).await;
                }
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Holds what the engine has against what its clients were told.
    pub fn check(&self, bootstrap: &str) {
        run(async {
            let mut client = Client::connect(bootstrap, "check").await.unwrap();
            let mut found = BTreeMap::new();
            for partition in 0..PARTITIONS {
                let mut position = 0;
                loop {
                    let records = fetch(&mut client, partition, position).await.unwrap();
                    let Some((last, _)) = records.last() else { break };
                    position = last + 1;
                    found.extend(
                        records
                            .iter()
                            .map(|(offset, serial)| ((partition, *offset), *serial)),
                    );
                }
            }
            for (place, serial) in self.records.lock().iter() {
                assert_eq!(found.get(place), Some(&Some(*serial)), "the record at {place:?}");
            }
            for serial in self.committed.lock().iter() {
                assert!(
                    found.values().any(|found| *found == Some(*serial)),
                    "transaction {serial}"
                );
            }
            let commits = self.commits.lock().clone();
            for (group, offset) in &commits {
                let topic = OffsetFetchRequestTopic::default()
                    .with_name(topic_name(TOPIC))
                    .with_partition_indexes(vec![0]);
                let request = OffsetFetchRequest::default()
                    .with_group_id(GroupId(text(group.clone())))
                    .with_topics(Some(vec![topic]));
                let response = client.call(5, &request).await.unwrap();
                assert_eq!(
                    response.topics[0].partitions[0].committed_offset, *offset,
                    "{group}"
                );
            }
            eprintln!(
                "{} records and {} commits are there",
                self.records.lock().len(),
                commits.len()
            );
        });
    }
}

/// The clients, on a thread of their own.
pub struct Load {
    ledger: Arc<Ledger>,
    roles: Vec<Role>,
    stop: CancellationToken,
    thread: std::thread::JoinHandle<()>,
}

impl Load {
    pub fn start(bootstrap: &str) -> Self {
        let roles = [-1, 1, 0].map(Role::Producer).into_iter();
        let roles = roles.chain((0..PARTITIONS).map(Role::Consumer));
        let roles = Vec::from_iter(roles.chain([Role::Transactions, Role::Commits]));
        let (ledger, stop) = (Arc::<Ledger>::default(), CancellationToken::new());
        let shared = (
            Arc::clone(&ledger),
            roles.clone(),
            stop.clone(),
            bootstrap.to_owned(),
        );
        let thread = std::thread::spawn(move || {
            let (ledger, roles, stop, bootstrap) = shared;
            let clients = join_all(roles.iter().map(|role| ledger.play(&bootstrap, *role)));
            run(stop.run_until_cancelled(clients));
        });
        Self {
            ledger,
            roles,
            stop,
            thread,
        }
    }

    /// Waits until each client has succeeded in some steps that began after this call.
    pub fn until_all_advance(&self) {
        let count = |role: &Role| self.ledger.successes.lock().get(role).copied().unwrap_or(0);
        for (role, before) in Vec::from_iter(self.roles.iter().map(|role| (role, count(role)))) {
            until(&format!("{role:?} to advance"), TIMEOUT, || {
                assert!(!self.thread.is_finished(), "a client has found a fault");
                count(role) >= before + 3
            });
        }
    }

    pub fn stop(self) -> Arc<Ledger> {
        self.stop.cancel();
        self.thread.join().unwrap();
        self.ledger
    }
}
