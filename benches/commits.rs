//! What grouping commits is worth. `cargo bench --bench commits [ROUNDS]` commits one after the other, each
//! waiting for its own flush, then as many at once as a thousand readers would, on the same disk in the same
//! run, and prints both rates with their ratio.
//!
//! `TIDEMARK_BENCH_DIR` is where the store goes (default: where this is run).
#![allow(clippy::print_stdout, reason = "it prints its figures")]
use std::sync::Arc;
use std::time::{Duration, Instant};

use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::{GroupId, OffsetCommitRequest};
use tidemark_broker::apis::{text, topic_name};
use tidemark_broker::group_coordinator::{ClientIdentity, GroupCoordinator as _, RequestContext};
use tidemark_broker::groups::Groups;
use tidemark_broker::groups::config::GroupConfig;
use tidemark_broker::groups::topics::TopicImage;
use tidemark_core::telemetry::clock::SystemClock;
use tidemark_log::store::Store;
use uuid::Uuid;

const ALONE: usize = 200;
const READERS: usize = 1_000;
const EACH: usize = 20;

fn request(reader: usize, offset: usize) -> OffsetCommitRequest {
    let partition = OffsetCommitRequestPartition::default()
        .with_partition_index(i32::try_from(reader % 4).unwrap_or(0))
        .with_committed_offset(i64::try_from(offset).unwrap_or(0));
    let topic = OffsetCommitRequestTopic::default()
        .with_name(topic_name("orders"))
        .with_partitions(vec![partition]);
    OffsetCommitRequest::default()
        .with_group_id(GroupId(text(format!("group-{}", reader / 4))))
        .with_topics(vec![topic])
}

async fn commit(positions: &Groups, reader: usize, offset: usize) {
    let client = ClientIdentity {
        id: Arc::from("bench"),
        host: Arc::from("/127.0.0.1"),
        connection: reader as u64,
        principal: tidemark_net::principal::Principal::anonymous(),
    };
    let context = RequestContext {
        permissions: Default::default(),
        version: 8,
        client: Arc::new(client),
    };
    let response = positions.commit_offsets(context, request(reader, offset)).await;
    assert_eq!(response.topics[0].partitions[0].error_code, 0);
}

fn rate(commits: usize, took: Duration) -> f64 {
    commits as f64 / took.as_secs_f64()
}

async fn round(number: usize) -> anyhow::Result<()> {
    let parent = std::env::var_os("TIDEMARK_BENCH_DIR").unwrap_or_else(|| ".".into());
    let home = tempfile::tempdir_in(parent)?;
    let store = Store::open(&home.path().join("state.redb"))?;
    let topic = TopicImage {
        name: Arc::from("orders"),
        id: Uuid::from_u128(1),
        partitions: 4,
    };
    let positions = Groups::start(
        store.clone(),
        Arc::new(SystemClock::new()),
        GroupConfig::default(),
        Arc::default(),
        vec![topic],
    )?;

    let started = Instant::now();
    for offset in 0..ALONE {
        commit(&positions, 0, offset).await;
    }
    let alone = rate(ALONE, started.elapsed());

    let before = store.transactions();
    let started = Instant::now();
    let readers: Vec<_> = (0..READERS)
        .map(|reader| {
            let positions = positions.clone();
            tokio::spawn(async move {
                for offset in 0..EACH {
                    commit(&positions, reader, offset).await;
                }
            })
        })
        .collect();
    for reader in readers {
        reader.await?;
    }
    let together = rate(READERS * EACH, started.elapsed());
    let transactions = store.transactions() - before;
    positions.shutdown().await;
    store.close();
    println!(
        "round {number}: one at a time {alone:>8.0}/s   {READERS} readers at once {together:>8.0}/s   ratio {:>6.1}x   {:.0} commits a flush",
        together / alone,
        (READERS * EACH) as f64 / transactions as f64,
    );
    Ok(())
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let rounds = std::env::args()
        .find_map(|argument| argument.parse().ok())
        .unwrap_or(5);
    for number in 1..=rounds {
        round(number).await?;
    }
    Ok(())
}
