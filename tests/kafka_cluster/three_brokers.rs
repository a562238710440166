//! Three brokers, of which the controller is killed during a lowering. `TIDEMARK_LONG=1` kills every part
//! at every step; `simulation/interrupted.rs` does so for leaders, followers and coordinators.
//!
//! Each divides the log into other segments, and retention passes run all the time.
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use kafka_protocol::messages::describe_quorum_request::{PartitionData, TopicData};
use kafka_protocol::messages::{DescribeQuorumRequest, TopicName};
use kafka_protocol::protocol::StrBytes;
use tidemark_core::contract::Outcome;
use tidemark_core::reason::Reason;
use tidemark_core::storage::Storage as _;
use tidemark_kafka_client::{ClusterClient, TopicPartition};
use tidemark_protocol::admin::NewTopic;
use tidemark_protocol::client::Client;
use tokio::task::JoinHandle;

use crate::interfering::Moment;
use crate::orders::{FIRST_NEW, HOUR, Orders, declared};
use crate::support::kafka::{Kafka, NODE_ID};

/// What a broker is at the moment.
#[derive(Debug, Clone, Copy)]
enum Part {
    Leader,
    Follower,
    Coordinator,
    Controller,
}

const PARTS: [Part; 4] = [Part::Leader, Part::Follower, Part::Coordinator, Part::Controller];
/// After the question, after the check, after the change, and amid its verification.
const STEPS: [Moment; 4] = [
    Moment::AfterAsk,
    Moment::BeforeAlter,
    Moment::AfterAlter,
    Moment::AfterSettings,
];

type Brokers = [Arc<Mutex<Kafka>>; 3];

fn start() -> Brokers {
    let of_all = [
        ("broker.session.timeout.ms", "4000"),
        ("controller.quorum.fetch.timeout.ms", "2000"),
        ("controller.quorum.election.timeout.ms", "500"),
        ("offsets.topic.replication.factor", "3"),
        ("min.insync.replicas", "2"),
    ];
    let brokers = Kafka::start_cluster(
        &of_all,
        [
            &[("log.segment.bytes", "1048576")],
            &[("log.segment.bytes", "2097152")],
            &[("log.segment.bytes", "1073741824")],
        ],
    );
    brokers.map(|broker| Arc::new(Mutex::new(broker)))
}

fn with_id(brokers: &Brokers, id: i32) -> Arc<Mutex<Kafka>> {
    let index = usize::try_from(id - NODE_ID).unwrap();
    Arc::clone(&brokers[index])
}

/// The first offset of each replica, by the names of its files.
fn first_offsets(brokers: &Brokers) -> Vec<i64> {
    let first = |broker: &Arc<Mutex<Kafka>>| broker.lock().unwrap().base_offsets("orders")[0];
    brokers.iter().map(first).collect()
}

impl Orders {
    async fn playing(&self, part: Part) -> i32 {
        self.until("a broker that plays its part", async || {
            let (leader, address) = self.leader_of("orders").await?;
            match part {
                Part::Leader => Some(leader),
                Part::Follower => (NODE_ID..NODE_ID + 3).find(|id| *id != leader),
                Part::Coordinator => Some(self.leader_of("__consumer_offsets").await?.0),
                Part::Controller => {
                    let partition = PartitionData::default().with_partition_index(0);
                    let topic = TopicData::default()
                        .with_topic_name(TopicName(StrBytes::from_static_str("__cluster_metadata")))
                        .with_partitions(vec![partition]);
                    let request = DescribeQuorumRequest::default().with_topics(vec![topic]);
                    let mut wire = Client::connect(address, "test").await.ok()?;
                    let answer = wire.call(0, &request).await.ok()?;
                    let leader = answer.topics.first()?.partitions.first()?.leader_id.0;
                    (leader >= NODE_ID).then_some(leader)
                }
            }
        })
        .await
    }

    async fn until_in_sync(&self) {
        self.until("three replicas in sync", async || {
            let topics = ["orders", "__consumer_offsets"].map(Arc::from).into();
            let found = self.client.metadata(Some(&topics)).await.ok()?;
            let in_sync = found.values().all(|topic| {
                let partitions = topic.iter().flat_map(|topic| topic.partitions.values());
                partitions
                    .into_iter()
                    .all(|partition| partition.in_sync.len() == 3)
            });
            in_sync.then_some(())
        })
        .await;
    }
}

/// One test, since three brokers take seconds to start.
#[tokio::test(flavor = "multi_thread")]
async fn a_broker_that_dies_between_two_steps_costs_no_reader_a_record() {
    let brokers = start();
    let addresses = brokers
        .each_ref()
        .map(|broker| broker.lock().unwrap().bootstrap().to_owned());
    let orders = Orders::create(addresses.to_vec(), 3, 100_000).await;
    let cases: Vec<(Part, Moment)> = match std::env::var_os("TIDEMARK_LONG") {
        Some(_) => PARTS
            .iter()
            .flat_map(|part| STEPS.map(|step| (*part, step)))
            .collect(),
        None => vec![(Part::Controller, Moment::AfterSettings)],
    };
    let mut retention_ms = 24 * HOUR;
    for (part, step) in cases {
        orders.until_in_sync().await;
        lower(&orders, &brokers, (part, step), retention_ms).await;
        let starts = first_offsets(&brokers);
        assert!(
            starts.iter().all(|start| *start <= FIRST_NEW),
            "{part:?} {step:?}: {starts:?}"
        );
        retention_ms -= HOUR / 2;
    }
    another_replica_leads(&orders, &brokers).await;
}

/// Lowers the retention while this broker dies at this step and comes back.
async fn lower(orders: &Orders, brokers: &Brokers, (part, step): (Part, Moment), retention_ms: i64) {
    let victim = with_id(brokers, orders.playing(part).await);
    let (altered, struck) = (AtomicBool::new(false), AtomicBool::new(false));
    let restart: Arc<Mutex<Option<JoinHandle<()>>>> = Arc::default();
    let storage = {
        let restart = Arc::clone(&restart);
        orders.storage(move |moment| {
            if moment == Moment::AfterAlter {
                altered.store(true, Ordering::SeqCst);
            }
            let is_it = moment == step && (step != Moment::AfterSettings || altered.load(Ordering::SeqCst));
            if is_it && !struck.swap(true, Ordering::SeqCst) {
                let victim = Arc::clone(&victim);
                victim.lock().unwrap().kill();
                let again = tokio::task::spawn_blocking(move || victim.lock().unwrap().start_again());
                *restart.lock().unwrap() = Some(again);
            }
            Box::pin(async { Ok(()) })
        })
    };
    // It is set back while the reader cannot be checked, and then tried again.
    orders
        .until("the change to be in force", async || {
            let verdict = orders.retain(&storage, retention_ms).await;
            println!("{part:?} {step:?}: {}", verdict.message);
            if verdict.reason == Reason::ReadersIncomplete {
                // A new coordinator may pass no barrier until its next commit.
                orders.commit(FIRST_NEW).await;
            }
            (verdict.verdict != Outcome::Refused).then_some(())
        })
        .await;
    drop(storage);
    let restart = restart.lock().unwrap().take();
    restart.expect("the broker died").await.unwrap();
    assert_eq!(orders.note(), None, "{part:?} {step:?}");
    assert_eq!(orders.retention_ms().await, retention_ms, "{part:?} {step:?}");
}

/// The old records go from the replica with small segments, and what the reader reads next stays wherever it
/// then reads.
async fn another_replica_leads(orders: &Orders, brokers: &Brokers) {
    orders
        .until("a pass that deletes the old records", async || {
            first_offsets(brokers).into_iter().find(|start| *start > 0)
        })
        .await;
    orders.until_in_sync().await;
    let (leader, _) = orders.leader_of("orders").await.unwrap();
    let inheriting = inheriting_topics(orders, leader).await;
    with_id(brokers, leader).lock().unwrap().kill();
    orders
        .until("another leader", async || {
            let (next, _) = orders.leader_of("orders").await?;
            (next != leader).then_some(())
        })
        .await;
    assert!(orders.log_start().await <= FIRST_NEW);
    let partition = TopicPartition {
        topic: "orders".into(),
        partition: 0,
    };
    let next = orders.client.fetch(&partition, FIRST_NEW, 1_000).await.unwrap();
    assert!(!next.batches.is_empty());

    // With a replica down nothing is lowered, and a raise goes in at once.
    let storage = orders.storage(|_| Box::pin(async { Ok(()) }));
    assert_ne!(
        orders.retain(&storage, 168 * HOUR).await.verdict,
        Outcome::Refused
    );
    orders.until_setting("retention.ms", Some(168 * HOUR)).await;
    let lowered = storage
        .apply("orders", &declared(&[("retention.ms", 100 * HOUR)]))
        .await;
    assert!(lowered.is_err(), "{lowered:?}");
    assert_eq!(orders.retention_ms().await, 168 * HOUR);

    // Also from the default, which the dead broker cannot be asked for.
    let fortnight = declared(&[("retention.ms", 336 * HOUR)]);
    let alive = orders.leader_of("orders").await.unwrap().1;
    for topic in inheriting {
        let plan = [
            "plan",
            "--kafka",
            &alive,
            "--topic",
            &topic,
            "--set",
            "retention.ms=14d",
        ];
        let planned = crate::support::tidemark::tidemark(plan).output();
        let printed = String::from_utf8_lossy(&planned.stdout);
        assert!(
            planned.status.success() && printed.contains("the defaults of broker"),
            "{planned:?}"
        );
        let verdict = orders
            .until("a raise from the default", async || {
                let answer = storage.apply(&topic, &fortnight).await;
                answer.inspect_err(|error| println!("{topic}: {error}")).ok()
            })
            .await;
        assert_ne!(verdict.verdict, Outcome::Refused, "{}", verdict.message);
        let found = orders
            .until("its status", async || storage.observe(&topic).await.ok()?)
            .await;
        assert_eq!(
            found.in_force.config["retention.ms"].value,
            (336 * HOUR).to_string()
        );
    }
}

/// Two topics without overrides: one on all brokers, and one on this broker alone.
async fn inheriting_topics(orders: &Orders, broker: i32) -> [String; 2] {
    let create = async |name: String, replicas| {
        let topic = NewTopic {
            name,
            partitions: Some(1),
            config: Vec::new(),
            made_by: None,
        };
        orders.client.create_topic(&topic, Some(replicas)).await.unwrap();
        topic.name
    };
    let everywhere = create("everywhere".to_owned(), 3).await;
    for number in 0.. {
        let alone = create(format!("alone-{number}"), 1).await;
        let (leader, _) = orders
            .until("a leader", async || orders.leader_of(&alone).await)
            .await;
        if leader == broker {
            return [everywhere, alone];
        }
    }
    unreachable!()
}
