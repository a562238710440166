//! The process dies during a transaction. At the next start each one is visible wholly or not at all, together
//! with its offsets.
use std::fs::OpenOptions;
use std::time::Duration;

use tidemark_protocol::client::Client;
use tidemark_protocol::error_code::ErrorCode::*;

use super::producer::*;
use crate::support::random::{Random, rounds, seed};
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, request};
use crate::support::wait::TIMEOUT;

const PARTITIONS: i32 = 3;

async fn start(home: &TempDir) -> Tidemark {
    start_with(home, &[]).await
}

async fn start_with(home: &TempDir, flags: &[&str]) -> Tidemark {
    let flags = [&["--check-interval=1h", "--default=retention.ms=-1"], flags].concat();
    let engine = Tidemark::engine(home.path(), &flags);
    let mut client = connect(&engine).await;
    create_topic(&mut client, "in", 1).await;
    create_topic(&mut client, "out", PARTITIONS).await;
    engine
}

async fn connect(engine: &Tidemark) -> Client {
    Client::connect(engine.bootstrap(), "reader").await.unwrap()
}

/// Writes `ID NUMBER` to every partition, and makes the number the offset of the group `ID`.
async fn fill(producer: &mut TestProducer, number: i64) -> CodeResult {
    let id = producer.id.clone();
    for partition in 0..PARTITIONS {
        producer
            .write("out", partition, &format!("{id} {number}"))
            .await?;
    }
    producer.offset(&id, "in", number).await
}

/// The numbers of the producer's visible transactions; all partitions and its offset agree on them.
async fn visible(engine: &Tidemark, id: &str) -> Vec<i64> {
    let mut client = connect(engine).await;
    let mut all: Vec<Vec<i64>> = Vec::new();
    for partition in 0..PARTITIONS {
        let (stable, end) = ends(&mut client, "out", partition).await;
        assert_eq!(stable, end, "a transaction is open in partition {partition}");
        let values = committed_values(&mut client, "out", partition).await;
        let own = values
            .iter()
            .filter_map(|value| value.strip_prefix(id)?.trim().parse().ok());
        all.push(own.collect());
    }
    assert!(all.iter().all(|numbers| *numbers == all[0]), "{all:?}");
    let offset = committed_offset(&mut client, id, "in", true).await;
    assert_eq!(offset, Ok(*all[0].last().unwrap_or(&-1)));
    all.remove(0)
}

/// Periodic work may reach the point before the reply is sent.
fn die_at(engine: &Tidemark, point: &str, hits: u32) {
    let path = format!("/v1/failpoints/{point}/{hits}");
    if let Ok(reply) = request(engine.control(), "POST", &path, None, None) {
        assert_eq!(reply.status, 204, "{point}: {}", reply.body);
    }
}

fn wait_for_death(engine: &mut Tidemark) {
    engine.process().wait(TIMEOUT);
    engine.kill();
}

#[tokio::test]
async fn a_kill_at_each_step_of_a_completion() {
    let home = TempDir::new("transaction-steps");
    let mut engine = start(&home).await;
    let mut producer = TestProducer::connect(engine.bootstrap(), "a").await;
    producer.init().await.unwrap();
    let steps = [
        ("transactions::before-prepare", 1),
        ("store::before-commit", 1),
        ("store::after-commit", 1),
        ("transactions::prepared", 1),
        ("log::marker-appended", 1),
        ("log::before-fsync", 2),
        ("transactions::markers-written", 1),
        ("store::before-commit", 2),
        ("store::after-commit", 2),
        ("transactions::offsets-written", 1),
    ];
    let mut wanted = Vec::new();
    for (number, (commit, (point, hits))) in
        (0..).zip(steps.iter().flat_map(|step| [(true, step), (false, step)]))
    {
        fill(&mut producer, number).await.unwrap();
        die_at(&engine, point, *hits);
        assert_eq!(
            producer.end(commit).await,
            Err(NetworkException),
            "{point} {hits}"
        );
        wait_for_death(&mut engine);
        engine.start_again();
        producer = producer.again(engine.bootstrap()).await;
        if producer.state().await == "Ongoing" {
            assert!(
                point.contains("before-prepare") || point.starts_with("store"),
                "{point} {hits}"
            );
            assert_eq!(
                committed_values(&mut producer.client, "out", 0).await.len(),
                wanted.len()
            );
            producer.end(commit).await.unwrap();
        }
        wanted.extend(commit.then_some(number));
        assert_eq!(visible(&engine, "a").await, wanted, "{point} {hits}");
        assert_eq!(producer.end(commit).await, Ok(()), "{point} {hits}");
    }
}

/// A power loss takes back a marker that is not flushed, after readers may have passed it.
#[tokio::test]
async fn a_marker_that_a_power_loss_takes_back_is_written_again() {
    let home = TempDir::new("transaction-power");
    // The records are years older than their markers, which would begin a new segment.
    let mut engine = start_with(&home, &["--default=segment.ms=36500d"]).await;
    let mut producer = TestProducer::connect(engine.bootstrap(), "a").await;
    producer.init().await.unwrap();
    for (number, commit) in [(0, false), (1, true)] {
        fill(&mut producer, number).await.unwrap();
        let log = engine.partition("out", 1).join(format!("{:020}.log", 0));
        let flushed = std::fs::metadata(&log).unwrap().len();
        die_at(&engine, "log::marker-appended", 3);
        assert_eq!(producer.end(commit).await, Err(NetworkException));
        wait_for_death(&mut engine);
        OpenOptions::new()
            .write(true)
            .open(&log)
            .unwrap()
            .set_len(flushed + 30)
            .unwrap();
        engine.start_again();
        producer = producer.again(engine.bootstrap()).await;
    }
    assert_eq!(visible(&engine, "a").await, [1]);
}

#[tokio::test]
async fn a_transaction_whose_producer_dies_with_the_engine_ends_by_its_timeout() {
    let home = TempDir::new("transaction-timeout");
    let mut engine = start(&home).await;
    let mut producer = TestProducer::connect(engine.bootstrap(), "a").await;
    producer.timeout_ms = 2_000;
    producer.init().await.unwrap();
    producer.add("out", 0).await.unwrap();
    // On a slow machine the time is over before all of it is written.
    let _ = fill(&mut producer, 0).await;
    engine.kill();
    engine.start_again();
    producer
        .again(engine.bootstrap())
        .await
        .wait_for("CompleteAbort")
        .await;
    assert_eq!(visible(&engine, "a").await, [0; 0]);
}

#[tokio::test]
async fn no_commit_is_stored_and_no_batch_acknowledged_before_the_batch_is_flushed() {
    let home = TempDir::new("transaction-flush");
    let engine = start(&home).await;
    let mut producer = TestProducer::connect(engine.bootstrap(), "a").await;
    producer.init().await.unwrap();
    producer.add("out", 0).await.unwrap();
    let (mut ending, mut watching) = (
        producer.again(engine.bootstrap()).await,
        producer.again(engine.bootstrap()).await,
    );
    assert_eq!(
        engine
            .http("PUT", "/v1/failpoints/log::before-fsync", None)
            .status,
        204
    );
    let produced = tokio::spawn(async move { producer.produce("out", 0, "x").await });
    while engine.get("/v1/topics/out")["partitions"][0]["logEnd"] == 0 {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    let ended = tokio::spawn(async move { ending.end(true).await });
    for _ in 0..20 {
        tokio::time::sleep(Duration::from_millis(10)).await;
        assert_eq!(watching.state().await, "Ongoing");
    }
    assert!(!produced.is_finished());
    assert_eq!(
        engine
            .http("DELETE", "/v1/failpoints/log::before-fsync", None)
            .status,
        204
    );
    assert_eq!((produced.await.unwrap(), ended.await.unwrap()), (Ok(()), Ok(())));
    assert_eq!(committed_values(&mut watching.client, "out", 0).await, ["x"]);
}

/// Goes on from the committed offset as an application does, aborting some transactions. Returns the last
/// number whose commit was acknowledged.
async fn transact_until_killed(mut producer: TestProducer, mut last: i64, mut random: Random) -> i64 {
    loop {
        let commit = !random.one_in(4);
        match fill(&mut producer, last + 1)
            .await
            .and(producer.end(commit).await)
        {
            Ok(()) => last += i64::from(commit),
            Err(NetworkException) => return last,
            Err(code) => panic!("{code}"),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn producers_that_share_partitions_write_each_number_once_whenever_the_engine_is_killed() {
    const IDS: [&str; 3] = ["a", "b", "c"];
    let home = TempDir::new("transaction-kills");
    let mut engine = start(&home).await;
    let mut random = Random::seeded(seed(31));
    let mut acknowledged = [-1; IDS.len()];
    for _ in rounds(8, 200) {
        let mut producers = Vec::new();
        for id in IDS {
            let mut producer = TestProducer::connect(engine.bootstrap(), id).await;
            if producer.init().await == Err(ConcurrentTransactions) {
                producer.init().await.unwrap();
            }
            producers.push(producer);
        }
        let mut lasts = Vec::new();
        for (id, acknowledged) in IDS.into_iter().zip(acknowledged) {
            let numbers = visible(&engine, id).await;
            let last = *numbers.last().unwrap_or(&-1);
            assert_eq!(numbers, Vec::from_iter(0..=last));
            assert!(
                (acknowledged..=acknowledged + 1).contains(&last),
                "{last} after {acknowledged}"
            );
            lasts.push(last);
        }
        let point = random.pick(&[
            "store::before-commit",
            "store::after-commit",
            "log::before-fsync",
            "log::marker-appended",
        ]);
        die_at(&engine, point, 1 + u32::try_from(random.below(60)).unwrap());
        let running = producers.into_iter().zip(lasts);
        let running = running
            .map(|(producer, last)| tokio::spawn(transact_until_killed(producer, last, random.fork())));
        for (task, acknowledged) in running.collect::<Vec<_>>().into_iter().zip(&mut acknowledged) {
            *acknowledged = task.await.unwrap();
        }
        wait_for_death(&mut engine);
        engine.start_again();
    }
}
