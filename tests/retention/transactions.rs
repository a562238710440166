//! The state machine of a transactional id: worked cases, and random requests against its invariants.
use std::collections::BTreeSet;

use tidemark_broker::transactions::metadata::TransactionState::*;
use tidemark_broker::transactions::metadata::{
    Addition, Initialization, MAX_EPOCH, ProducerIdAndEpoch, TransactionMetadata, TransactionPartitions,
    TransactionState,
};
use tidemark_protocol::error_code::ErrorCode::*;
use tidemark_testkit::random::{Random, rounds, seed};
use uuid::Uuid;

const TOPIC: Uuid = Uuid::from_u128(1);
const TIMEOUT_MS: i32 = 100;

fn producer(id: i64, epoch: i16) -> ProducerIdAndEpoch {
    ProducerIdAndEpoch { id, epoch }
}

fn partition(index: i32) -> TransactionPartitions {
    [(TOPIC, [index].into())].into()
}

fn adding<'a>(
    producer: ProducerIdAndEpoch,
    partitions: &'a TransactionPartitions,
    group: Option<&'a str>,
) -> Addition<'a> {
    Addition {
        producer,
        partitions,
        group,
        connection: 0,
    }
}

/// The metadata of producer 7 at epoch 0; an open transaction has partition 0 and began at 10.
fn in_state(state: TransactionState) -> TransactionMetadata {
    let (empty, own) = (TransactionMetadata::new(7, TIMEOUT_MS, 0), producer(7, 0));
    let ongoing = empty.add(&adding(own, &partition(0), None), 10).unwrap().unwrap();
    let prepared = |commit| ongoing.end(own, commit, 0, 20).unwrap().unwrap();
    let metadata = match state {
        Empty => empty,
        Ongoing => ongoing,
        PrepareCommit | PrepareAbort => prepared(state == PrepareCommit),
        CompleteCommit | CompleteAbort => prepared(state == CompleteCommit).completed(30),
    };
    assert_eq!(metadata.state, state);
    metadata
}

#[test]
fn each_request_in_each_state() {
    let (own, invalid, busy) = (producer(7, 0), Err(InvalidTxnState), Err(ConcurrentTransactions));
    let next = Ok(Initialization::Epoch(producer(7, 1), None));
    let wait = Err(ConcurrentTransactions);
    // AddPartitionsToTxn, commit, abort: the next state, if it changes.
    for (state, added, committed, aborted, initialized) in [
        (Empty, Ok(Some(Ongoing)), invalid, invalid, next),
        (
            Ongoing,
            Ok(None),
            Ok(Some(PrepareCommit)),
            Ok(Some(PrepareAbort)),
            Ok(Initialization::Fence),
        ),
        (PrepareCommit, busy, busy, invalid, wait),
        (PrepareAbort, busy, invalid, busy, wait),
        (CompleteCommit, Ok(Some(Ongoing)), Ok(None), invalid, next),
        (CompleteAbort, Ok(Some(Ongoing)), invalid, Ok(None), next),
    ] {
        let metadata = in_state(state);
        let state_of = |next: Option<TransactionMetadata>| next.map(|next| next.state);
        assert_eq!(
            metadata.add(&adding(own, &partition(0), None), 40).map(state_of),
            added,
            "{state:?}"
        );
        assert_eq!(
            metadata.end(own, true, 0, 40).map(state_of),
            committed,
            "{state:?}"
        );
        assert_eq!(
            metadata.end(own, false, 0, 40).map(state_of),
            aborted,
            "{state:?}"
        );
        assert_eq!(metadata.initialize(None), initialized, "{state:?}");
        assert_eq!(metadata.verify_partition(own, TOPIC, 0).is_ok(), state == Ongoing);
        assert!(!metadata.is_timed_out(110));
        assert_eq!(metadata.is_timed_out(111), state == Ongoing);
        assert_eq!(metadata.is_idle_for(1_000, 2_000), !state.is_open());
        for (other, code) in [
            (producer(8, 0), InvalidProducerIdMapping),
            (producer(7, 1), ProducerFenced),
        ] {
            assert_eq!(metadata.add(&adding(other, &partition(0), None), 40), Err(code));
            assert_eq!(metadata.end(other, true, 0, 40), Err(code));
            assert_eq!(metadata.verify_partition(other, TOPIC, 0), Err(code));
            assert_eq!(metadata.verify_group(other, "g"), Err(code));
        }
    }
}

#[test]
fn the_last_epoch_gives_way_to_a_new_producer_id() {
    let (last, first) = (producer(7, MAX_EPOCH), producer(8, 0));
    let metadata = in_state(Empty).initialized(last, None, TIMEOUT_MS, 0);
    assert_eq!(metadata.initialize(None), Ok(Initialization::NewProducerId));
    assert_eq!(metadata.initialize(Some(last)), Ok(Initialization::NewProducerId));
    assert_eq!(metadata.initialize(Some(producer(7, 3))), Err(ProducerFenced));
    let rotated = metadata.initialized(first, Some(last), TIMEOUT_MS, 0);
    assert_eq!(
        rotated.initialize(Some(last)),
        Ok(Initialization::Epoch(first, Some(last)))
    );

    let fenced = metadata
        .add(&adding(last, &partition(0), None), 0)
        .unwrap()
        .unwrap()
        .fenced(1);
    assert_eq!(fenced.producer, producer(7, i16::MAX));
    assert_eq!(
        fenced.completed(2).initialize(None),
        Ok(Initialization::NewProducerId)
    );
}

#[test]
fn a_transaction_in_the_last_epoch_ends_with_a_new_producer_id() {
    let (last, first) = (producer(7, MAX_EPOCH), producer(8, 0));
    let empty = in_state(Empty).initialized(last, None, TIMEOUT_MS, 0);
    let ongoing = empty.add(&adding(last, &partition(0), None), 0).unwrap().unwrap();
    let mut prepared = ongoing.end_with_new_epoch(last, true, 1).unwrap().unwrap();
    assert!(prepared.needs_producer_id());
    prepared.next_producer_id = Some(first.id);
    let stored = serde_json::to_vec(&prepared).unwrap();
    let prepared: TransactionMetadata = serde_json::from_slice(&stored).unwrap();
    assert_eq!(prepared.producer, producer(7, i16::MAX), "that of the markers");
    assert_eq!(
        prepared.end_with_new_epoch(last, true, 2),
        Err(ConcurrentTransactions)
    );
    let completed = prepared.completed(2);
    assert_eq!(completed.producer, first);
    assert_eq!(completed.end_with_new_epoch(last, true, 3), Ok(None));
    let next = completed
        .add(&adding(first, &partition(0), None), 4)
        .unwrap()
        .unwrap();
    assert_eq!(next.end_with_new_epoch(last, true, 5), Err(ProducerFenced));
    // The epoch that fences is never given out.
    let fenced = ongoing.fenced(1).completed(2);
    assert_eq!(fenced.end_with_new_epoch(last, false, 3), Err(ProducerFenced));
}

#[test]
fn what_0_2_0_stored_is_read_and_written_alike() {
    let stored = concat!(
        r#"{"producer":{"id":7,"epoch":0},"previous":null,"timeoutMs":100,"state":"Ongoing","#,
        r#""partitions":{"00000000-0000-0000-0000-000000000001":[0]},"groups":[],"#,
        r#""topics":["00000000-0000-0000-0000-000000000001"],"startedMs":10,"updatedMs":10}"#
    );
    let read: TransactionMetadata = serde_json::from_str(stored).unwrap();
    assert_eq!(read, in_state(Ongoing));
    assert_eq!(serde_json::to_string(&read).unwrap(), stored);
}

/// One random request of `sender`, or a step of the coordinator; the next state if there is one.
fn step(
    metadata: &TransactionMetadata,
    sender: ProducerIdAndEpoch,
    now_ms: i64,
    random: &mut Random,
) -> Option<TransactionMetadata> {
    match random.below(6) {
        0 => {
            let expected = random.one_in(2).then_some(sender);
            let (producer, previous) = match metadata.initialize(expected).ok()? {
                Initialization::Epoch(producer, previous) => (producer, previous),
                Initialization::NewProducerId => (producer(metadata.producer.id + 1, 0), expected),
                Initialization::Fence => return Some(metadata.fenced(now_ms)),
            };
            assert!(producer.epoch <= MAX_EPOCH);
            Some(metadata.initialized(producer, previous, TIMEOUT_MS, now_ms))
        }
        1 | 2 => {
            let (added, group) = (
                partition(random.pick(&[0, 1, 2])),
                random.one_in(3).then_some("g"),
            );
            let next = metadata.add(&adding(sender, &added, group), now_ms).ok()?;
            assert_eq!(sender, metadata.producer);
            next
        }
        3 => {
            let next = metadata.end(sender, random.one_in(2), 0, now_ms).ok()?;
            assert_eq!(sender, metadata.producer);
            next
        }
        4 => metadata.is_timed_out(now_ms).then(|| metadata.fenced(now_ms)),
        _ => metadata.state.is_prepared().then(|| metadata.completed(now_ms)),
    }
}

#[test]
fn random_requests_keep_the_invariants() {
    let mut random = Random::seeded(seed(31));
    let mut transitions = BTreeSet::new();
    for _ in rounds(300, 30_000) {
        let first = producer(7, random.pick(&[0, MAX_EPOCH - 5]));
        let mut metadata = in_state(Empty).initialized(first, None, TIMEOUT_MS, 0);
        let (mut given, mut now_ms) = (vec![first], 0);
        for _ in 0..200 {
            now_ms += random.between(0, 30);
            let sender = if random.one_in(4) {
                random.pick(&given)
            } else {
                given[given.len() - 1]
            };
            let Some(next) = step(&metadata, sender, now_ms, &mut random) else {
                continue;
            };
            let (before, after) = (metadata.producer, next.producer);
            assert!((before.id, before.epoch) <= (after.id, after.epoch));
            if next.state == Empty {
                assert!(!metadata.state.is_open(), "a transaction is forgotten");
                given.push(after);
            }
            if metadata.state.is_open() && next.state.is_open() {
                assert_eq!((before.id, metadata.started_ms), (after.id, next.started_ms));
                assert!(metadata.groups.is_subset(&next.groups));
                assert!(
                    (0..3).all(
                        |index| !metadata.has_partition(TOPIC, index) || next.has_partition(TOPIC, index)
                    )
                );
            }
            if next.state == PrepareCommit {
                assert_eq!(Some(&after), given.last(), "a fenced producer commits");
            }
            assert!(next.state.is_open() || (next.partitions.is_empty() && next.groups.is_empty()));
            let stored = serde_json::to_vec(&next).unwrap();
            assert_eq!(
                serde_json::from_slice::<TransactionMetadata>(&stored).unwrap(),
                next
            );
            transitions.insert((metadata.state.as_str(), next.state.as_str()));
            metadata = next;
        }
    }
    let allowed = [
        (Empty, &[Empty, Ongoing][..]),
        (Ongoing, &[Ongoing, PrepareCommit, PrepareAbort]),
        (PrepareCommit, &[CompleteCommit]),
        (PrepareAbort, &[CompleteAbort]),
        (CompleteCommit, &[Empty, Ongoing]),
        (CompleteAbort, &[Empty, Ongoing]),
    ];
    let allowed = allowed
        .iter()
        .flat_map(|(from, to)| to.iter().map(|to| (from.as_str(), to.as_str())));
    assert_eq!(transitions, allowed.collect());
}
