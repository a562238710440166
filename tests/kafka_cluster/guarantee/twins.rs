//! Random changes of random topics, each beside a twin that has the same records and is not changed.
//!
//! Ages are whole hours and limits half hours, so that the time a test takes decides nothing.
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use tidemark_core::contract::{Outcome, Verdict};
use tidemark_core::reason::Reason;
use tidemark_core::settings::Overrides;
use tidemark_kafka::edits;
use tidemark_kafka::{CheckedChange, check};
use tidemark_kafka_client::OffsetAt;
use tidemark_protocol::client::{Client, ClientRecord};

use super::lab::{HOUR, Lab, config, now_ms, observe, policy, until};
use crate::support::random::{Random, seed};

const POLICIES: [&str; 4] = ["delete", "delete", "compact", "compact,delete"];
/// Batches that a producer writes to a topic after its check, at most.
const LATER_BATCHES: usize = 6;

#[derive(Debug)]
struct Case {
    name: String,
    before: String,
    change: String,
    segment_bytes: i64,
    batches: Vec<Vec<ClientRecord>>,
    /// What a producer goes on writing, again and again.
    later: Option<ClientRecord>,
    position: i64,
    /// `min.compaction.lag.ms` before the change, where the topic is compacted.
    lag_ms: Option<i64>,
    /// `delete` before and after, not tiered, without a producer.
    is_plain: bool,
    is_ordered: bool,
}

impl Case {
    fn random(lab: &Lab, random: &mut Random, number: usize, may_tier: bool) -> Self {
        let (count, is_ordered, has_future) = (random.between(4, 14), !random.one_in(3), random.one_in(4));
        let record = |random: &mut Random, number: i64| {
            let hours = if is_ordered {
                count - number
            } else {
                random.between(1, count + 1)
            };
            let hours = if has_future && random.one_in(5) {
                -10
            } else {
                hours
            };
            let value = (!random.one_in(8)).then(|| 20 + random.index(100));
            lab.record(random.pick(&["a", "b", "c", "d"]), hours * HOUR, value)
        };
        let batches: Vec<Vec<_>> = (0..count)
            .map(|number| {
                (0..random.pick(&[1, 1, 2, 3]))
                    .map(|_| record(random, number))
                    .collect()
            })
            .collect();
        let later = random.one_in(4).then(|| {
            let number = random.between(0, count);
            record(random, number)
        });
        let age = |random: &mut Random| random.between(0, count + 2) * HOUR + HOUR / 2;
        let size = |random: &mut Random| random.between(0, count * 260);
        let is_tiered = may_tier && random.one_in(2);
        let policy = if is_tiered {
            "delete"
        } else {
            random.pick(&POLICIES)
        };
        // A cleaner that races with passes and a producer would let the twins differ without any change.
        let races = policy == "compact,delete" && later.is_some();
        let lag_ms = if random.one_in(4) && !races { 0 } else { 100 * HOUR };
        let mut before =
            format!("cleanup.policy={policy} min.compaction.lag.ms={lag_ms} delete.retention.ms=100h");
        let mut add = |text: &mut String, one_in, key: &str, value: &dyn Fn(&mut Random) -> String| {
            if random.one_in(one_in) {
                *text = format!("{text} {key}={}", value(random));
            }
        };
        add(&mut before, 3, "retention.ms", &|random| {
            (age(random) + 4 * HOUR).to_string()
        });
        // On a tiered log, Kafka may count a segment both as local and as remote, and then deletes more than the limit
        // asks (KAFKA-20732 is one cause). That depends on timing, so such twins get a limit that they do not reach.
        let least_size = if is_tiered { 1 << 20 } else { 600 };
        add(&mut before, 3, "retention.bytes", &|random| {
            (size(random) + least_size).to_string()
        });
        let mut change = String::new();
        while change.is_empty() {
            add(&mut change, 2, "retention.ms", &|random| age(random).to_string());
            add(&mut change, 3, "retention.bytes", &|random| {
                size(random).to_string()
            });
            add(&mut change, 3, "min.compaction.lag.ms", &|random| {
                age(random).to_string()
            });
            add(&mut change, 5, "delete.retention.ms", &|random| {
                random.pick(&["0", "90m", "50h"]).to_owned()
            });
            add(&mut change, 8, "segment.ms", &|_| "1".to_owned());
            add(&mut change, 8, lab.segment_key(), &|_| "500".to_owned());
            add(&mut change, 8, "message.timestamp.type", &|_| {
                "LogAppendTime".to_owned()
            });
            if !is_tiered {
                add(&mut change, 5, "cleanup.policy", &|random| {
                    random.pick(&POLICIES).to_owned()
                });
            }
        }
        if is_tiered {
            before += " remote.storage.enable=true local.retention.ms=1";
        }
        let records: usize = batches.iter().map(Vec::len).sum();
        Self {
            name: format!("random-{number}"),
            is_plain: policy == "delete"
                && !is_tiered
                && later.is_none()
                && !change.contains("compact,")
                && !change.contains("=compact"),
            is_ordered: is_ordered && !has_future,
            lag_ms: (policy != "delete").then_some(lag_ms),
            segment_bytes: random.between(500, 1_200),
            position: random.between(0, records as i64 + 1),
            before,
            change,
            batches,
            later,
        }
    }

    fn twin(&self) -> String {
        format!("{}-twin", self.name)
    }

    /// Whether the cleaner may remove the record at `offset` under the settings from before. When it does is not
    /// the same on both topics.
    fn is_superseded(&self, offset: i64, now: i64) -> bool {
        let mut records = self.batches.iter().flatten();
        let record = records.nth(offset as usize).unwrap();
        let is_old = |lag_ms| lag_ms == 0 || record.timestamp_ms < now - lag_ms;
        self.lag_ms.is_some_and(is_old) && records.chain(&self.later).any(|later| later.key == record.key)
    }

    fn end(&self) -> i64 {
        self.batches.iter().map(|batch| batch.len() as i64).sum()
    }

    /// The records that were `unread` at the check and that the reader gets from the twin only.
    async fn missed(&self, lab: &Lab, unread: &BTreeSet<i64>) -> BTreeSet<i64> {
        let end = self.end();
        // In this order: what the settings from before delete meanwhile is then gone from the twin.
        let changed = lab.records(&self.name, self.position, end).await;
        let mut missed = &lab.records(&self.twin(), self.position, end).await - &changed;
        missed.retain(|offset| unread.contains(offset) && !self.is_superseded(*offset, lab.now));
        missed
    }
}

/// One batch to each topic that has a producer, and to its twin.
async fn write(producer: &mut Client, cases: &[Case]) {
    for (case, record) in cases.iter().filter_map(|case| Some((case, case.later.clone()?))) {
        for topic in [&case.name, &case.twin()] {
            producer
                .produce(topic, 0, std::slice::from_ref(&record))
                .await
                .unwrap();
        }
    }
}

pub async fn no_safe_reader_misses_what_a_twin_has(lab: &mut Lab, count: usize, may_tier: bool) {
    let mut random = Random::seeded(seed(1));
    let mut tally = Tally::default();
    for first in (0..count).step_by(50) {
        lab.now = now_ms();
        let numbers = first..count.min(first + 50);
        let cases: Vec<_> = numbers
            .map(|number| Case::random(lab, &mut random, number, may_tier))
            .collect();
        round(lab, &cases, &mut tally).await;
    }
    let Tally {
        safe,
        lost,
        needless,
        plain,
        needless_plain,
    } = tally;
    println!(
        "{count} topics: {safe} proved safe, {lost} lost records, {needless} refused without need; \
         of {plain} plain ones {needless_plain}"
    );
    assert!(safe > 0 && lost > 0);
}

#[derive(Debug, Default)]
struct Tally {
    safe: usize,
    lost: usize,
    needless: usize,
    plain: usize,
    needless_plain: usize,
}

async fn round(lab: &mut Lab, cases: &[Case], tally: &mut Tally) {
    for case in cases {
        for topic in [&case.name, &case.twin()] {
            // The limits come when all is written, or a pass would close segments at different offsets.
            lab.create(topic, case.segment_bytes, "").await;
            for batch in &case.batches {
                lab.produce(topic, batch).await;
            }
            lab.alter(topic, &case.before).await;
        }
        lab.commit(&case.name, case.position).await;
    }
    settle(lab, cases).await;
    let mut unread = Vec::new();
    for case in cases {
        unread.push(lab.records(&case.name, case.position, case.end()).await);
    }
    let mut producer = Client::connect(lab.kafka.bootstrap(), "producer").await.unwrap();
    let checked = verdicts(lab, cases, &mut producer).await;
    let bases: Vec<_> = cases
        .iter()
        .map(|case| lab.kafka.base_offsets(&case.name))
        .collect();
    for case in cases {
        lab.alter(&case.name, &case.change).await;
    }
    for _ in 0..LATER_BATCHES {
        write(&mut producer, cases).await;
    }
    settle(lab, cases).await;
    for (((case, verdict), bases), unread) in cases.iter().zip(checked).zip(bases).zip(unread) {
        let context = format!("{}\n{case:?}", verdict.message);
        let is_safe = verdict.verdict != Outcome::Refused;
        let mut missed = case.missed(lab, &unread).await;
        // The cleaner and remote storage may come to the twin later.
        for _ in 0..if is_safe { 10 } else { 0 } {
            if missed.is_empty() {
                break;
            }
            lab.pass().await;
            missed = case.missed(lab, &unread).await;
        }
        assert!(
            !is_safe || missed.is_empty(),
            "the reader misses {missed:?}: {context}"
        );
        let is_needless = !is_safe && missed.is_empty() && verdict.reason != Reason::CompactedData;
        assert!(
            !is_needless || verdict.message.contains("Partition 0 blocks the change: "),
            "{context}"
        );
        if case.is_plain {
            let start = lab.offset(&case.name, OffsetAt::Earliest).await;
            check_bounds(case, &verdict, start, &bases, &context);
        }
        tally.safe += usize::from(is_safe);
        tally.lost += usize::from(!missed.is_empty());
        tally.needless += usize::from(is_needless);
        tally.plain += usize::from(case.is_plain);
        tally.needless_plain += usize::from(case.is_plain && is_needless);
    }
}

/// The verdict on each case, while the producers write.
async fn verdicts(lab: &Lab, cases: &[Case], producer: &mut Client) -> Vec<Verdict> {
    let (client, policy) = (lab.new_client(), policy());
    let state = observe(
        &client,
        &cases.iter().map(|case| case.name.as_str()).collect::<Vec<_>>(),
    )
    .await;
    let checks = join_all(cases.iter().map(async |case| {
        let (topic, edits) = (
            Arc::from(&*case.name),
            edits(&Overrides::new(), &config(&case.change)),
        );
        let verdict = check(
            &client,
            &state,
            (&topic, CheckedChange::Proposed(&edits)),
            &policy,
            now_ms(),
        )
        .await;
        verdict.unwrap()
    }));
    // Before any check has measured, so that each sees its topic grow.
    write(producer, cases).await;
    let writes = async {
        for _ in 0..3 {
            write(producer, cases).await;
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
    };
    tokio::join!(checks, writes).0
}

/// Waits for the passes, also for those on remote storage, which takes a moment to begin on a new topic.
async fn settle(lab: &mut Lab, cases: &[Case]) {
    if let Some(last) = cases.iter().rev().find(|case| case.before.contains("remote")) {
        let name = format!("{}-{}", last.name, now_ms());
        lab.create(
            &name,
            200,
            "remote.storage.enable=true local.retention.ms=1 retention.ms=1h",
        )
        .await;
        for hours in [2, 0] {
            lab.produce(&name, &[lab.record("key", hours * HOUR, Some(100))])
                .await;
        }
        until("a remote pass", async || {
            (lab.offset(&name, OffsetAt::Earliest).await > 0).then_some(())
        })
        .await;
    }
    lab.pass().await;
}

/// The log start that the broker took lies within the bounds, and where timestamps are in order the upper one is
/// within a segment of it.
fn check_bounds(case: &Case, verdict: &Verdict, start: i64, bases: &[i64], context: &str) {
    let Some(bounds) = verdict.partitions.first() else {
        return assert_eq!(start, bases[0], "{context}");
    };
    let at_least = bounds.would_be_start_at_least.unwrap();
    assert!(
        (at_least..=bounds.would_be_start).contains(&start),
        "log start {start}: {bounds:?}, {context}"
    );
    let next_base = bases
        .iter()
        .copied()
        .find(|base| *base > start)
        .unwrap_or(case.end());
    assert!(
        !case.is_ordered || bounds.would_be_start <= next_base,
        "log start {start} of {bases:?}: {bounds:?}, {context}"
    );
}
