//! Compacted topics: the cleaner rewrites this client's batches, and the client reads what is left.
use super::{Bench, same, values};
use crate::adapter::{Cell, Outcome, ensure};
use crate::support::kcat::consume;
use crate::support::wait::{TIMEOUT, attempt};
use serde_json::json;

const MINUTE_MS: i64 = 60_000;

pub fn without_key(bench: &mut Bench<'_>) -> Cell {
    let topic = bench.name.clone();
    bench.client.create(&topic, 1, &[("cleanup.policy", "compact")])?;
    let produced = bench.client.produce(&topic, 0, &values("keyless", 1));
    let stored = consume(bench.broker.bootstrap(), &topic, 0, "beginning");
    ensure(
        matches!(produced, Err(Outcome::Failed(_))) && stored.is_empty(),
        || format!("a record without a key: {produced:?}, and the topic has {stored:?}"),
    )
}

/// What is left has an empty batch, gaps inside and between compressed batches, and a delete horizon.
pub fn cleaned(bench: &mut Bench<'_>) -> Cell {
    let topic = bench.name.clone();
    let settings = [
        ("cleanup.policy", "compact"),
        ("min.cleanable.dirty.ratio", "0"),
        ("segment.ms", "600000"),
    ];
    bench.client.create(&topic, 1, &settings)?;
    let now_ms = jiff::Timestamp::now().as_millisecond();
    // Each has a producer of its own, whose last batch the log keeps even without records.
    let batches = [
        ("none", 60, "a b c", "a1 b1 c1"),
        ("gzip", 60, "a d b e", "a2 d1 b2 e1"),
        ("snappy", 60, "c f c e", "c2 f1 c3 "),
        ("zstd", 60, "b g g", "b3 g1 g2"),
        // So much later that it begins a new segment.
        ("none", 0, "h", "h1"),
    ];
    for (codec, age_minutes, keys, values) in batches {
        let (keys, values): (Vec<_>, Vec<_>) = keys.split(' ').zip(values.split(' ').map(padded)).unzip();
        bench.client.ask(
            json!({"do": "produce", "topic": topic, "partition": 0, "keys": keys, "values": values,
            "codec": codec, "acks": "all", "idempotent": true, "timestamp": now_ms - age_minutes * MINUTE_MS}),
        )?;
    }
    let left = [
        (3, "a2"),
        (4, "d1"),
        (8, "f1"),
        (9, "c3"),
        (10, ""),
        (11, "b3"),
        (13, "g2"),
        (14, "h1"),
    ];
    let left = left.map(|(offset, value)| (offset, padded(value)));
    attempt(TIMEOUT, || {
        let stored = consume(bench.broker.bootstrap(), &topic, 0, "beginning");
        ensure(stored.len() == left.len(), || format!("not cleaned: {stored:?}"))
    })?;
    same(
        &bench.client.read(&topic, 0, json!("beginning"), left.len())?,
        &left,
    )?;
    same(
        &bench.client.read(&topic, 0, json!(5), left.len() - 2)?,
        &left[2..],
    )
}

/// Some clients send a batch uncompressed unless that makes it smaller.
fn padded(value: &str) -> String {
    value.repeat(100)
}
