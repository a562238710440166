//! kill -9 while a size limit is clamped, a producer goes on and passes never stop: no reader loses a record
//! to the change.
//!
//! 40 kills in the normal run, 10,000 with `TIDEMARK_LONG=1`. Those take minutes instead of an hour with an
//! optimised binary (`TIDEMARK_TEST_ENGINE=$PWD/target/release/tidemark`) and `TIDEMARK_TEST_DIR` on a tmpfs:
//! what kill -9 leaves is the page cache, with or without a disk below it.
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};

use tidemark_protocol::client::{Client, ClientRecord};

use crate::kill_load::{committed, now_ms};
use crate::scene::eventually;
use crate::support::process::Start;
use crate::support::random::{Random, fresh_seed};
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, binary};

/// Engines that are killed side by side in the long run.
const LANES: u32 = 4;
/// Records in a batch.
const BATCH: i64 = 5;

/// What the topic is asked to be; `limit` is `retention.bytes`.
fn body(limit: i64) -> String {
    format!(
        r#"{{"owner": {{"uid": "u", "namespace": "shop", "name": "t"}}, "partitions": 1, "readers": {{"onLoss": "Clamp", "headroomMs": 0}},
            "config": {{"retention.ms": "-1", "retention.bytes": "{limit}", "internal.segment.bytes": "2000", "file.delete.delay.ms": "0"}}}}"#
    )
}

/// Produces `most` batches, or until the engine dies; reports how many it took. Without a bound each start
/// would have more to read again than the one before.
async fn produce(bootstrap: String, most: i64, taken: Arc<AtomicI64>, stopping: Arc<AtomicBool>) {
    let Ok(mut client) = Client::connect(&bootstrap, "producer").await else {
        return;
    };
    let records = vec![ClientRecord::new(now_ms(), vec![b'v'; 150]); BATCH as usize];
    while !stopping.load(Ordering::SeqCst)
        && taken.load(Ordering::SeqCst) < most
        && client.produce("t", 0, &records).await.is_ok()
    {
        taken.fetch_add(1, Ordering::SeqCst);
    }
}

/// Kills an engine so many times; a failure names the seed.
fn kill_over_and_over(kills: u32, seed: u64) {
    let mut random = Random::seeded(seed);
    let home = TempDir::new("kill-clamp");
    let binary = std::env::var_os("TIDEMARK_TEST_ENGINE").unwrap_or_else(|| binary().into());
    let program = Start::new("tidemark", binary).arg("engine");
    let mut engine = Tidemark::engine_by(program, home.path(), &["--check-interval", "2ms"]);
    engine.http("PUT", "/v1/topics/t", Some(&body(-1))).json(200);
    let bootstrap = engine.bootstrap().to_owned();
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .enable_all()
        .build()
        .unwrap();
    let (mut position, mut log_end) = (0_i64, 0_i64);
    let mut log_starts = BTreeSet::new();
    for kill in 0..kills {
        let (taken, stopping) = (Arc::new(AtomicI64::new(0)), Arc::new(AtomicBool::new(false)));
        // More than any limit holds, so that the change stays clamped however fast the engine is.
        let more = i64::try_from(random.below(20)).unwrap() + 20;
        // Never near the end, and never so far from it that most of the time goes into reading a long log
        // again.
        let next = match random.below(4) {
            0 => position,
            _ => position + i64::try_from(random.below((log_end - position).max(1).unsigned_abs())).unwrap(),
        };
        let producing = runtime.spawn(produce(
            bootstrap.clone(),
            more + 100,
            Arc::clone(&taken),
            Arc::clone(&stopping),
        ));
        runtime.block_on(async {
            eventually("batches to be taken", async || {
                let come = taken.load(Ordering::SeqCst);
                if come >= more { Ok(()) } else { Err(come) }
            })
            .await;
            let mut client = Client::connect(&bootstrap, "reader").await.unwrap();
            client.commit("g", "t", 0, next).await.unwrap();
        });
        position = next;
        if kill == 0 || random.below(3) == 0 {
            let limit = 2_000 + i64::try_from(random.below(8_000)).unwrap();
            engine.http("PUT", "/v1/topics/t", Some(&body(limit))).json(200);
        }
        engine.kill();
        stopping.store(true, Ordering::SeqCst);
        runtime.block_on(producing).unwrap();
        engine.start_again();
        runtime.block_on(async {
            let mut client = Client::connect(&bootstrap, "checker").await.unwrap();
            assert_eq!(committed(&mut client).await, position, "kill {kill}, seed {seed}");
        });
        let observed = engine.get("/v1/topics/t");
        let offset = |key: &str| observed["partitions"][0][key].as_i64().unwrap();
        let log_start = offset("logStart");
        assert!(
            observed["pending"].is_object(),
            "kill {kill}, seed {seed}: no clamp: {observed}"
        );
        log_starts.insert(log_start);
        assert!(
            log_start <= position,
            "kill {kill}, seed {seed}: the reader is at {position}, the log starts at {log_start}"
        );
        let acknowledged = log_end + taken.load(Ordering::SeqCst) * BATCH;
        log_end = offset("logEnd");
        assert!(
            log_end >= acknowledged,
            "kill {kill}, seed {seed}: {acknowledged} records were acknowledged, the log ends at {log_end}"
        );
        if kill % 500 == 499 {
            println!("seed {seed}: {} kills, {} log starts", kill + 1, log_starts.len());
        }
    }
    engine.pass();
    let log_start = engine.get("/v1/topics/t")["partitions"][0]["logStart"]
        .as_i64()
        .unwrap();
    assert!(log_start > 0, "what was read goes");
}

#[test]
fn no_kill_under_a_clamp_takes_a_record_that_is_unread() {
    let seed = fresh_seed();
    if std::env::var_os("TIDEMARK_LONG").is_none() {
        return kill_over_and_over(40, seed);
    }
    // A start waits for the disk most of the time: several side by side.
    std::thread::scope(|scope| {
        for lane in 0..LANES {
            scope.spawn(move || kill_over_and_over(10_000 / LANES, seed + u64::from(lane)));
        }
    });
}
