//! Random scripts: two transactional producers on one topic and one group. Most steps are what a client
//! sends; the others come at any time and claim any id and epoch.
use std::collections::VecDeque;

use tidemark_log::record::compression::Codec;

use crate::support::random::Random;

pub const PRODUCERS: usize = 2;
pub const PARTITIONS: i32 = 2;
/// The limit of both brokers. No transaction with this timeout ends by itself during a test.
pub const MAX_TIMEOUT_MS: i32 = 3_600_000;

/// The `transaction.version` that a client speaks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Protocol {
    V1,
    V2,
}

/// The producer id and epoch in a request, relative to the last ones that the producer was given.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Claim {
    Current,
    OlderEpoch,
    NewerEpoch,
    OtherId,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BatchKind {
    Transactional,
    /// Sent twice, as after a lost response.
    Repeated,
    /// With a gap in the sequence numbers.
    Skipping,
    /// Transactional, in a request without a transactional id.
    Unnamed,
    /// With the producer's id, but not transactional.
    Idempotent,
    /// Without a producer id.
    Plain,
}

#[derive(Debug, Clone)]
pub enum Action {
    /// With `resume`, the request names the producer's id and epoch.
    Init {
        timeout_ms: i32,
        resume: bool,
    },
    AddPartitions(Vec<i32>),
    Produce {
        partition: i32,
        kind: BatchKind,
        codec: Codec,
    },
    AddOffsets,
    CommitInTransaction {
        partition: i32,
        offset: i64,
    },
    End {
        commit: bool,
    },
    /// The producer's last Produce arrives once more, whatever has happened since.
    DelayedProduce,
    /// The same with its last EndTxn.
    DelayedEnd,
    /// A commit outside of transactions.
    Commit {
        partition: i32,
        offset: i64,
    },
    FetchOffsets {
        require_stable: bool,
    },
    Describe,
    DescribeProducers,
    Read {
        partition: i32,
    },
    WaitForTimeout,
}

#[derive(Debug, Clone)]
pub struct Step {
    pub producer: usize,
    pub claim: Claim,
    pub version: i16,
    pub action: Action,
}

impl Step {
    /// In a random one of the versions that belong to the protocol.
    fn new(random: &mut Random, protocol: Protocol, producer: usize, claim: Claim, action: Action) -> Self {
        let (oldest, newest) = match action {
            Action::Produce { .. } if protocol == Protocol::V2 => (12, 12),
            Action::CommitInTransaction { .. } | Action::End { .. } if protocol == Protocol::V2 => (5, 5),
            Action::Init { resume: true, .. } => (3, 5),
            Action::Init { .. } => (0, 5),
            Action::AddPartitions(_) => (0, 3),
            Action::Produce { .. } => (7, 11),
            Action::AddOffsets | Action::CommitInTransaction { .. } | Action::End { .. } => (0, 4),
            _ => (0, 0),
        };
        let version = random.between(oldest, newest + 1) as i16;
        Self {
            producer,
            claim,
            version,
            action,
        }
    }
}

const START: Action = Action::Init {
    timeout_ms: MAX_TIMEOUT_MS,
    resume: false,
};

pub fn random(random: &mut Random, protocol: Protocol, length: usize) -> Vec<Step> {
    let mut planned: [VecDeque<Action>; PRODUCERS] = std::array::from_fn(|_| VecDeque::from([START]));
    let mut steps = Vec::new();
    while steps.len() < length {
        let producer = random.index(PRODUCERS);
        let (claim, action) = match random.below(10) {
            0 | 1 => stray(random),
            2 | 3 => (Claim::Current, observation(random)),
            _ => {
                if planned[producer].is_empty() {
                    planned[producer].extend(transaction(random));
                    if protocol == Protocol::V2 {
                        planned[producer].retain(|action| {
                            !matches!(action, Action::AddPartitions(_) | Action::AddOffsets)
                        });
                    }
                }
                (Claim::Current, planned[producer].pop_front().unwrap())
            }
        };
        steps.push(Step::new(random, protocol, producer, claim, action));
    }
    steps
}

/// A transaction passes its timeout, and its producer goes on as clients do.
pub fn timed_out(random: &mut Random, protocol: Protocol) -> Vec<Step> {
    let actions = [
        Action::Init {
            timeout_ms: 1,
            resume: false,
        },
        Action::AddPartitions(vec![0]),
        Action::WaitForTimeout,
        produce(random, 0, BatchKind::Transactional),
        Action::AddPartitions(vec![0]),
        Action::End { commit: true },
        Action::End { commit: false },
        Action::Init {
            timeout_ms: MAX_TIMEOUT_MS,
            resume: true,
        },
        Action::Describe,
        START,
    ];
    actions
        .map(|action| Step::new(random, protocol, 0, Claim::Current, action))
        .to_vec()
}

/// Everything that can be observed.
pub fn observe_all() -> Vec<Step> {
    let step = |producer, action| Step {
        producer,
        claim: Claim::Current,
        version: 0,
        action,
    };
    let offsets = [false, true].map(|require_stable| step(0, Action::FetchOffsets { require_stable }));
    let states = (0..PRODUCERS).map(|producer| step(producer, Action::Describe));
    observe_logs().into_iter().chain(offsets).chain(states).collect()
}

/// What the partition directories alone determine.
pub fn observe_logs() -> Vec<Step> {
    let actions = (0..PARTITIONS)
        .map(|partition| Action::Read { partition })
        .chain([Action::DescribeProducers]);
    actions
        .map(|action| Step {
            producer: 0,
            claim: Claim::Current,
            version: 0,
            action,
        })
        .collect()
}

fn partition(random: &mut Random) -> i32 {
    random.between(0, PARTITIONS.into()) as i32
}

fn produce(random: &mut Random, partition: i32, kind: BatchKind) -> Action {
    Action::Produce {
        partition,
        kind,
        codec: random.pick(&Codec::ALL),
    }
}

fn commit_in_transaction(random: &mut Random) -> Action {
    Action::CommitInTransaction {
        partition: partition(random),
        offset: random.between(0, 50),
    }
}

fn transaction(random: &mut Random) -> Vec<Action> {
    let partitions = random.pick(&[&[0][..], &[1], &[0, 1]]);
    let mut actions = vec![Action::AddPartitions(partitions.to_vec())];
    for _ in 0..random.below(4) {
        let partition = random.pick(partitions);
        let kind = if random.one_in(8) {
            BatchKind::Repeated
        } else {
            BatchKind::Transactional
        };
        actions.push(produce(random, partition, kind));
    }
    if random.one_in(2) {
        actions.extend([Action::AddOffsets, commit_in_transaction(random)]);
    }
    if random.one_in(5) {
        // The first one aborts the transaction and is told to try again.
        let init = Action::Init {
            timeout_ms: MAX_TIMEOUT_MS,
            resume: random.one_in(2),
        };
        actions.extend([init.clone(), init]);
    } else {
        actions.push(Action::End {
            commit: !random.one_in(3),
        });
    }
    actions
}

fn observation(random: &mut Random) -> Action {
    match random.below(4) {
        0 => Action::FetchOffsets {
            require_stable: random.one_in(2),
        },
        1 => Action::Describe,
        2 => Action::DescribeProducers,
        _ => Action::Read {
            partition: partition(random),
        },
    }
}

fn stray(random: &mut Random) -> (Claim, Action) {
    use BatchKind::{Idempotent, Plain, Repeated, Skipping, Transactional, Unnamed};
    let claim = random.pick(&[
        Claim::Current,
        Claim::Current,
        Claim::OlderEpoch,
        Claim::NewerEpoch,
        Claim::OtherId,
    ]);
    let partition = partition(random);
    let action = match random.below(15) {
        0 => Action::Init {
            timeout_ms: random.pick(&[
                MAX_TIMEOUT_MS,
                MAX_TIMEOUT_MS - 1,
                MAX_TIMEOUT_MS - 2,
                0,
                MAX_TIMEOUT_MS + 1,
            ]),
            resume: random.one_in(2),
        },
        // The second may not exist.
        1 | 2 => Action::AddPartitions(vec![partition, partition + 1]),
        3 | 4 => produce(random, partition, Transactional),
        5 | 6 => {
            let kind = random.pick(&[Repeated, Skipping, Unnamed, Idempotent, Plain]);
            return (Claim::Current, produce(random, partition, kind));
        }
        7 => Action::AddOffsets,
        8 => commit_in_transaction(random),
        9 => Action::Commit {
            partition,
            offset: random.between(0, 50),
        },
        10 => Action::DelayedProduce,
        11 | 12 => Action::DelayedEnd,
        _ => Action::End {
            commit: random.one_in(2),
        },
    };
    (claim, action)
}

/// Leaves a transaction open at offset 0 of partition 0, with a committed one behind it.
pub fn left_open(random: &mut Random, protocol: Protocol) -> Vec<Step> {
    let write = |random: &mut Random| {
        [
            START,
            Action::AddPartitions(vec![0]),
            produce(random, 0, BatchKind::Transactional),
        ]
    };
    let open = write(random).map(|action| (0, action));
    let committed = write(random)
        .into_iter()
        .chain([Action::End { commit: true }])
        .map(|action| (1, action));
    let actions = open.into_iter().chain(committed);
    actions
        .map(|(producer, action)| Step::new(random, protocol, producer, Claim::Current, action))
        .collect()
}
