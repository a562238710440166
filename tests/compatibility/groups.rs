//! The same group requests, right and wrong ones, to Apache Kafka and to us: the answers must be equal,
//! before and after a restart.
//!
//! Member ids are the only thing that differs by nature; each side's are replaced by the role of their
//! member.
use crate::group_side::Side;
use crate::support::kafka::Kafka;
use crate::support::random::{Random, seed};
use crate::support::temp::TempDir;
use crate::support::tidemark::Tidemark;
use crate::support::wait::{TIMEOUT, until};

/// Requests of one run.
const STEPS: usize = 1_500;
const GROUPS: [&str; 7] = ["fixed", "dynamic", "newer", "simple", "other", "never", ""];
/// Groups that requests may be sent to that change them for good.
const EXPENDABLE: [&str; 3] = ["simple", "other", "never"];

/// Who a request claims to come from.
#[derive(Debug, Clone, Copy)]
pub enum Who {
    /// The member of this role, its generation or epoch shifted.
    Member(&'static str, i32),
    Stranger(i32),
    Nobody(i32),
}

/// A request.
#[derive(Debug, Clone)]
pub enum Step {
    Commit {
        version: i16,
        group: &'static str,
        who: Who,
        instance: Option<&'static str>,
        topic: &'static str,
        partition: i32,
        offset: i64,
        note: Option<usize>,
    },
    Fetch {
        version: i16,
        group: &'static str,
        who: Option<Who>,
        all: bool,
    },
    Heartbeat {
        version: i16,
        group: &'static str,
        who: Who,
        instance: Option<&'static str>,
    },
    Sync {
        version: i16,
        group: &'static str,
        who: Who,
        protocol: Option<&'static str>,
    },
    Join {
        version: i16,
        group: &'static str,
        session: i32,
        protocol: &'static str,
        kind: &'static str,
        member: &'static str,
    },
    Leave {
        version: i16,
        group: &'static str,
        who: Who,
        instance: Option<&'static str>,
    },
    Describe {
        version: i16,
        group: &'static str,
    },
    DescribeConsumer {
        version: i16,
        group: &'static str,
    },
    List {
        version: i16,
        states: Vec<&'static str>,
        kinds: Vec<&'static str>,
    },
    Delete {
        version: i16,
        group: &'static str,
    },
    Forget {
        group: &'static str,
        topic: &'static str,
        partition: i32,
    },
    Beat {
        version: i16,
        group: &'static str,
        who: Who,
        instance: Option<&'static str>,
        assignor: Option<&'static str>,
        regex: Option<&'static str>,
        full: bool,
    },
    /// A member of the newer protocol that joins with epoch 0, or leaves with -1.
    Enter {
        group: &'static str,
        epoch: i32,
    },
}

fn any_who(random: &mut Random) -> Who {
    let shift = random.pick(&[0, 0, 0, 0, -1, 1]);
    match random.below(6) {
        0 => Who::Member("fixed", shift),
        1 => Who::Member("dynamic", shift),
        // An epoch of 0 would mean something else.
        2 => Who::Member("newer", shift.max(0)),
        3 => Who::Stranger(random.pick(&[-1, 0, 1, 5])),
        _ => Who::Nobody(random.pick(&[-1, -1, -1, -2, 0, 1])),
    }
}

/// Mostly the group the one who asks is a member of.
fn any_group(random: &mut Random, who: Who) -> &'static str {
    match who {
        Who::Member(role, _) if random.below(4) > 0 => role,
        _ => random.pick(&GROUPS),
    }
}

fn any_instance(random: &mut Random) -> Option<&'static str> {
    random.pick(&[None, None, Some("instance"), Some("nobody")])
}

fn between(random: &mut Random, least: i16, most: i16) -> i16 {
    least + random.below((most - least + 1) as u64) as i16
}

fn any_step(random: &mut Random) -> Step {
    let who = any_who(random);
    let group = any_group(random, who);
    match random.below(24) {
        0..=6 => Step::Commit {
            version: between(random, 2, 10),
            group,
            who,
            instance: any_instance(random),
            topic: random.pick(&["t", "t", "t", "missing"]),
            partition: random.pick(&[0, 1, 2, 2, 3, -1]),
            offset: random.pick(&[0, 1, 7, 1_000_000, -1, -7]),
            // A commit that is refused for its note may make a group, which Kafka shows only after its next
            // write.
            note: match who {
                Who::Member(role, _) if role == group => {
                    random.pick(&[None, Some(0), Some(4_096), Some(4_097)])
                }
                _ => random.pick(&[None, Some(0), Some(5), Some(4_096)]),
            },
        },
        7..=10 => Step::Fetch {
            version: between(random, 1, 10),
            group,
            who: (random.below(3) == 0).then_some(who),
            all: random.below(2) == 0,
        },
        11..=12 => Step::Heartbeat {
            version: between(random, 3, 4),
            group,
            who,
            instance: any_instance(random),
        },
        13 => Step::Sync {
            version: between(random, 0, 5),
            group,
            who,
            protocol: random.pick(&[None, Some("range"), Some("other")]),
        },
        14 => Step::Join {
            version: between(random, 4, 9),
            group,
            session: random.pick(&[6_000, 5_999, 1_800_001]),
            protocol: random.pick(&["range", "other", ""]),
            kind: random.pick(&["consumer", "consumer", "connect", ""]),
            member: random.pick(&["stranger", ""]),
        },
        15 => {
            // Members stay; the requester is not a member.
            let (who, instance) = match random.below(3) {
                0 => (Who::Stranger(0), None),
                1 => (Who::Stranger(0), Some("instance")),
                _ => (Who::Nobody(0), Some("nobody")),
            };
            Step::Leave {
                version: between(random, 0, 5),
                group: random.pick(&GROUPS),
                who,
                instance,
            }
        }
        16..=17 => Step::Describe {
            version: between(random, 0, 6),
            group: random.pick(&GROUPS),
        },
        18 => Step::DescribeConsumer {
            version: between(random, 0, 1),
            group: random.pick(&GROUPS),
        },
        19 => Step::List {
            version: between(random, 0, 5),
            states: random
                .pick(&[&[][..], &["stable"], &["Empty", "Dead"], &["nonsense"]])
                .to_vec(),
            kinds: random
                .pick(&[&[][..], &["classic"], &["Consumer"], &["nonsense"]])
                .to_vec(),
        },
        20 => Step::Delete {
            version: between(random, 0, 3),
            group: random.pick(&["fixed", "newer", "simple", "other", "never", ""]),
        },
        21 => Step::Forget {
            group: random.pick(&GROUPS),
            topic: random.pick(&["t", "t", "missing"]),
            partition: random.pick(&[0, 1, 2, 9]),
        },
        _ => Step::Beat {
            version: between(random, 0, 1),
            group: if random.below(3) == 0 { group } else { "newer" },
            who: match who {
                Who::Member("fixed" | "dynamic", _) => Who::Member("newer", 0),
                // A stranger that joins would stay.
                Who::Stranger(0) => Who::Stranger(1),
                Who::Nobody(0) => Who::Nobody(1),
                Who::Stranger(-1) | Who::Nobody(-1) => Who::Nobody(2),
                other => other,
            },
            instance: random.pick(&[None, None, Some("")]),
            assignor: random.pick(&[None, None, Some("range"), Some("sticky")]),
            regex: random.pick(&[None, None, None, Some("(")]),
            full: random.below(2) == 0,
        },
    }
}

/// Steps that observe everything.
fn observe() -> Vec<Step> {
    let mut steps = vec![Step::List {
        version: 5,
        states: Vec::new(),
        kinds: Vec::new(),
    }];
    for group in GROUPS {
        steps.push(Step::Fetch {
            version: 8,
            group,
            who: None,
            all: true,
        });
        steps.push(Step::Describe { version: 6, group });
        steps.push(Step::DescribeConsumer { version: 1, group });
    }
    steps
}

/// A group with members keeps its protocol; one without is taken over by the first who comes, with its
/// commits.
fn changes_of_protocol() -> Vec<Step> {
    let list = || Step::List {
        version: 5,
        states: Vec::new(),
        kinds: Vec::new(),
    };
    let positions = || Step::Fetch {
        version: 8,
        group: "simple",
        who: None,
        all: true,
    };
    let join = |group, kind| Step::Join {
        version: 9,
        group,
        session: 6_000,
        protocol: "range",
        kind,
        member: "",
    };
    let enter = |group, epoch| Step::Enter { group, epoch };
    vec![
        enter("fixed", 0),
        enter("dynamic", 0),
        join("newer", "connect"),
        list(),
        enter("simple", 0),
        list(),
        positions(),
        enter("simple", -1),
        list(),
        join("simple", "consumer"),
        list(),
        positions(),
    ]
}

async fn compare(kafka: &mut Side, ours: &mut Side, steps: &[Step], differences: &mut Vec<String>) {
    for (number, step) in steps.iter().enumerate() {
        if number % 50 == 0 {
            kafka.alive().await;
            ours.alive().await;
        }
        let (expected, actual) = (kafka.run(step).await, ours.run(step).await);
        if expected != actual {
            differences.push(format!(
                "{number} {step:?}\n  Kafka: {expected}\n  ours:  {actual}"
            ));
        }
    }
}

#[test]
fn groups_answer_as_kafka_does() {
    let seed = seed(20_261_130);
    let mut broker = Kafka::start(&[
        // Groups are not migrated here while they have members: Kafka with that switched off is the measure.
        ("group.consumer.migration.policy", "disabled"),
        // With slow writes, a request that overtakes one does so in every run, and not by chance.
        ("group.coordinator.append.linger.ms", "25"),
    ]);
    let home = TempDir::new("groups");
    let mut engine = Tidemark::engine(home.path(), &[]);
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let mut differences = Vec::new();
    let (mut kafka, mut ours) = runtime.block_on(async {
        let mut sides = (
            Side::new(broker.bootstrap()).await,
            Side::new(engine.bootstrap()).await,
        );
        for side in [&mut sides.0, &mut sides.1] {
            side.classic("fixed", Some("instance")).await;
            side.classic("dynamic", None).await;
            side.newer().await;
        }
        sides
    });
    let mut random = Random::seeded(seed);
    let steps: Vec<Step> = (0..STEPS)
        .map(|_| any_step(&mut random))
        .filter(|step| match step {
            Step::Delete { group, .. } => EXPENDABLE.contains(group) || *group != "dynamic",
            // Kafka lets classic members into a group of the newer protocol whatever its policy says; we
            // refuse them.
            Step::Join { group, .. } => *group != "newer",
            _ => true,
        })
        .collect();
    // Kafka finds a group without commits again after a restart if its log still holds some that were
    // deleted.
    let commit_for = |group| Step::Commit {
        version: 8,
        group,
        who: Who::Nobody(-1),
        instance: None,
        topic: "t",
        partition: 1,
        offset: 11,
        note: None,
    };
    let commits: Vec<Step> = ["simple", "other", "never", ""].map(commit_for).to_vec();
    runtime.block_on(async {
        compare(&mut kafka, &mut ours, &steps, &mut differences).await;
        compare(&mut kafka, &mut ours, &commits, &mut differences).await;
        compare(&mut kafka, &mut ours, &observe(), &mut differences).await;
    });
    broker.stop();
    assert!(engine.stop().success());
    broker.start_again();
    engine.start_again();
    runtime.block_on(async {
        kafka.reconnect().await;
        ours.reconnect().await;
    });
    // Kafka reads its offsets topic first.
    let list = Step::Fetch {
        version: 8,
        group: "fixed",
        who: None,
        all: true,
    };
    until("the broker to load its groups", TIMEOUT, || {
        let shown = runtime.block_on(kafka.run(&list));
        !shown.starts_with("14") && !shown.starts_with("15") && !shown.starts_with("16")
    });
    runtime.block_on(async {
        compare(&mut kafka, &mut ours, &observe(), &mut differences).await;
        compare(&mut kafka, &mut ours, &changes_of_protocol(), &mut differences).await;
    });
    assert!(
        differences.is_empty(),
        "TIDEMARK_SEED={seed}: {} of {STEPS} answers differ\n{}",
        differences.len(),
        differences.join("\n")
    );
}
