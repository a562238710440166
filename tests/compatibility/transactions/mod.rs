//! The same transaction scripts on Apache Kafka and on the engine, by clients of `transaction.version` 1 and 2:
//! equal errors, offsets, states and batches, before and after a restart. Then each serves the other's partitions.
//!
//! `TIDEMARK_SEED` says which scripts; `TIDEMARK_LONG=1` runs more.
mod script;
pub mod session;
mod tool;

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use futures::future::join_all;
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::{ApiVersionsRequest, CreateTopicsRequest, InitProducerIdRequest};
use tidemark_broker::apis::{text, topic_name};
use tidemark_log::fs::names;

use self::script::{Action, MAX_TIMEOUT_MS, PARTITIONS, Protocol, Step};
use self::session::{AFTER_UNWRITTEN, Session};
use crate::directory::{copy, dump_tool_finds_no_error};
use crate::support::kafka::{Kafka, NODE_ID};
use crate::support::kcat::consume;
use crate::support::peer::{becomes, connect};
use crate::support::random::{Random, rounds};
use crate::support::temp::TempDir;
use crate::support::tidemark::Tidemark;

/// The number of steps of a random script; the restart comes after half of them.
const STEPS: usize = 120;
/// The script that is run first, of [`script::left_open`].
const OPEN: &str = "open";
const ENGINE_FLAGS: [&str; 3] = ["--kafka-exact", "--max-transaction-timeout", "1h"];
/// Steps that are printed before a difference.
const CONTEXT: usize = 14;

struct Script {
    name: String,
    /// Before the restart and after it.
    halves: [Vec<Step>; 2],
}

fn scripts() -> Vec<Script> {
    let fixed = |name: &str, steps: fn(&mut Random, Protocol) -> Vec<Step>, protocol| Script {
        name: name.to_owned(),
        halves: [steps(&mut Random::seeded(0), protocol), Vec::new()],
    };
    let random = rounds(30, 300).map(|seed| {
        let protocol = if seed % 2 == 0 { Protocol::V1 } else { Protocol::V2 };
        let mut steps = script::random(&mut Random::seeded(seed), protocol, STEPS);
        let second = steps.split_off(STEPS / 2);
        Script {
            name: format!("seed-{seed}"),
            halves: [steps, second],
        }
    });
    let mut scripts = vec![
        fixed(OPEN, script::left_open, Protocol::V2),
        fixed("timeout-1", script::timed_out, Protocol::V1),
        fixed("timeout-2", script::timed_out, Protocol::V2),
    ];
    scripts.extend(random);
    for half in scripts.iter_mut().flat_map(|script| &mut script.halves) {
        half.extend(script::observe_all());
    }
    scripts
}

async fn transaction_version(bootstrap: &str) -> Option<i16> {
    let request = ApiVersionsRequest::default()
        .with_client_software_name(text("tests"))
        .with_client_software_version(text("1"));
    let response = connect(bootstrap).await.call(3, &request).await.unwrap();
    let mut features = response.finalized_features.into_iter();
    let feature = features.find(|feature| feature.name.as_str() == "transaction.version")?;
    Some(feature.max_version_level)
}

/// A session for each script, on a new topic.
async fn prepare(bootstrap: &str, scripts: &[Script]) -> Vec<Session> {
    let topics = scripts.iter().map(|script| {
        CreatableTopic::default()
            .with_name(topic_name(&script.name))
            .with_num_partitions(PARTITIONS)
            .with_replication_factor(1)
    });
    let request = CreateTopicsRequest::default()
        .with_topics(topics.collect())
        .with_timeout_ms(240_000);
    let response = connect(bootstrap).await.call(7, &request).await.unwrap();
    assert!(
        response.topics.iter().all(|topic| topic.error_code == 0),
        "{response:?}"
    );
    join_all(scripts.iter().map(|script| Session::new(bootstrap, &script.name))).await
}

async fn connect_all(sessions: &mut [Session], bootstrap: &str) {
    for session in sessions {
        session.connect(bootstrap).await;
    }
}

/// Runs one half of every script; returns the responses of each.
async fn run_half(
    sessions: &mut [Session],
    bootstrap: &str,
    scripts: &[Script],
    half: usize,
) -> Vec<Vec<String>> {
    connect_all(sessions, bootstrap).await;
    sessions[0].until_coordinated().await;
    // Kafka gives out no producer id until it has fetched a block of them.
    let (mut client, init) = (
        connect(bootstrap).await,
        InitProducerIdRequest::default().with_transactional_id(None),
    );
    becomes(0, async || client.call(4, &init).await.unwrap().error_code).await;
    let runs = sessions.iter_mut().zip(scripts);
    join_all(runs.map(|(session, script)| session.run_all(&script.halves[half]))).await
}

/// The wanted differences, after which the two go separate ways.
fn is_wanted(step: &Step, is_restarted: bool, kafka: &str, ours: &str) -> bool {
    let is_one_of = |codes: [i16; 2]| {
        codes
            .iter()
            .any(|code| kafka.starts_with(&format!("error {code} ")))
    };
    ours.starts_with("error 0 ")
        && match step.action {
            // Over a restart Kafka forgets the previous epoch, and fences a producer that missed a response.
            Action::Init { resume: true, .. } => is_restarted && is_one_of([47, 90]),
            // Kafka remembers sequence and epoch of a transactional batch that it did not append, and rejects
            // the right next batch by them.
            _ => kafka.ends_with(AFTER_UNWRITTEN) && is_one_of([45, 47]),
        }
}

/// Kafka's response after the `earlier` steps, with the offset instead of UNSTABLE_OFFSET_COMMIT wherever a plain commit
/// has superseded the pending ones. The engine forgets those over a restart, since they can change nothing.
fn without_superseded(earlier: &[&Step], kafka: &[String]) -> String {
    let mut last_commits = BTreeMap::new();
    for (step, response) in earlier.iter().zip(kafka) {
        match (&step.action, response.as_str()) {
            (Action::Commit { partition, offset }, "committed true") => {
                last_commits.insert(partition, offset)
            }
            (Action::CommitInTransaction { partition, .. }, "error 0") => last_commits.remove(partition),
            _ => None,
        };
    }
    let response = kafka[earlier.len()].clone();
    last_commits
        .iter()
        .fold(response, |response, (partition, offset)| {
            response.replace(
                &format!("{partition}: (88, -1)"),
                &format!("{partition}: (0, {offset})"),
            )
        })
}

/// The first difference of a script unless it is wanted, with the steps that led to it.
fn difference(script: &Script, kafka: &[String], ours: &[String]) -> Option<String> {
    let at = kafka.iter().zip(ours).position(|(kafka, ours)| kafka != ours)?;
    let steps: Vec<&Step> = script.halves.iter().flatten().collect();
    let is_restarted = at >= script.halves[0].len();
    if is_wanted(steps[at], is_restarted, &kafka[at], &ours[at])
        || is_restarted && without_superseded(&steps[..at], kafka) == ours[at]
    {
        eprintln!("{} ends at step {at}, with a wanted difference", script.name);
        return None;
    }
    let led = (at.saturating_sub(CONTEXT)..=at).map(|nth| {
        let Step {
            producer,
            claim,
            version,
            action,
        } = steps[nth];
        format!(
            "  {nth}: P{producer} {claim:?} v{version} {action:?}: {}\n",
            kafka[nth].lines().next().unwrap_or_default()
        )
    });
    let only = |text: &str, other: &str| {
        Vec::from_iter(text.lines().filter(|line| !other.lines().any(|own| own == *line))).join("; ")
    };
    Some(format!(
        "{}, restarted before step {}\n{}  Kafka: {}\n  ours:  {}",
        script.name,
        script.halves[0].len(),
        led.collect::<String>(),
        only(&kafka[at], &ours[at]),
        only(&ours[at], &kafka[at])
    ))
}

async fn observe_logs(sessions: &mut [Session], bootstrap: &str) -> Vec<Vec<String>> {
    connect_all(sessions, bootstrap).await;
    let steps = script::observe_logs();
    join_all(sessions.iter_mut().map(|session| session.run_all(&steps))).await
}

/// Replaces the files of a partition; the topic id stays.
fn replace_partition(from: &Path, to: &Path) {
    let topic_id = fs::read(to.join(names::PARTITION_METADATA)).unwrap();
    fs::remove_dir_all(to).unwrap();
    copy(from, to);
    fs::write(to.join(names::PARTITION_METADATA), topic_id).unwrap();
}

/// The transaction that [`OPEN`] left in another broker's directory is ended with Kafka's tool.
async fn abort_the_open_transaction(session: &mut Session, bootstrap: &str) {
    assert_eq!(session.fetch(0, 0, true).await.last_stable_offset, 0);
    tool::rows(
        bootstrap,
        &format!("abort --topic {OPEN} --partition 0 --start-offset 0"),
    );
    becomes(6, async || session.fetch(0, 0, true).await.last_stable_offset).await;
    assert_eq!(consume(bootstrap, OPEN, 0, "beginning"), ["2:0", "3:1"]);
}

#[tokio::test]
async fn transactions_run_as_on_kafka_and_each_serves_those_of_the_other() {
    let scripts = scripts();
    let mut kafka = Kafka::start(&[
        ("transaction.max.timeout.ms", &MAX_TIMEOUT_MS.to_string()),
        ("log.index.size.max.bytes", "65536"),
    ]);
    let home = TempDir::new("transactions");
    let mut engine = Tidemark::engine(home.path(), &ENGINE_FLAGS);
    becomes(Some(2), async || transaction_version(kafka.bootstrap()).await).await;
    assert_eq!(transaction_version(engine.bootstrap()).await, Some(2));
    let mut theirs = prepare(kafka.bootstrap(), &scripts).await;
    let mut ours = prepare(engine.bootstrap(), &scripts).await;

    let first = tokio::join!(
        run_half(&mut theirs, kafka.bootstrap(), &scripts, 0),
        run_half(&mut ours, engine.bootstrap(), &scripts, 0)
    );
    kafka.stop();
    engine.kill();
    kafka.start_again();
    engine.start_again();
    let second = tokio::join!(
        run_half(&mut theirs, kafka.bootstrap(), &scripts, 1),
        run_half(&mut ours, engine.bootstrap(), &scripts, 1)
    );
    let differences = scripts.iter().enumerate().filter_map(|(nth, script)| {
        let kafka = [&first.0[nth][..], &second.0[nth]].concat();
        difference(script, &kafka, &[&first.1[nth][..], &second.1[nth]].concat())
    });
    let differences: Vec<String> = differences.collect();
    assert!(
        differences.is_empty(),
        "{} of {} scripts differ\n{}",
        differences.len(),
        scripts.len(),
        differences.join("\n")
    );

    for arguments in [
        format!("list --transactional-id-pattern {OPEN}-.*"),
        format!("describe --transactional-id {OPEN}-0"),
    ] {
        let rows = tool::rows(kafka.bootstrap(), &arguments);
        assert!(rows.iter().any(|row| row.contains("Ongoing")), "{rows:?}");
        assert_eq!(tool::rows(engine.bootstrap(), &arguments), rows);
    }

    let written = observe_logs(&mut theirs, kafka.bootstrap()).await;
    let written_by_us = observe_logs(&mut ours, engine.bootstrap()).await;
    kafka.stop();
    assert!(engine.stop().success());
    let adopted = TempDir::new("adopted");
    copy(kafka.logs(), &adopted.join("data/logs"));
    let adopting = Tidemark::engine(adopted.path(), &ENGINE_FLAGS);
    assert_eq!(observe_logs(&mut theirs, adopting.bootstrap()).await, written);
    let find = format!("find-hanging --topic {OPEN} --broker-id {NODE_ID} --max-transaction-timeout 0");
    let hanging = tool::rows(adopting.bootstrap(), &find);
    assert!(
        matches!(&hanging[..], [row] if row.starts_with("open 0 ")),
        "{hanging:?}"
    );
    abort_the_open_transaction(&mut theirs[0], adopting.bootstrap()).await;

    let mut directories = Vec::new();
    for Script { name, .. } in &scripts {
        for partition in 0..PARTITIONS {
            directories.push(kafka.partition(name, partition));
            replace_partition(
                &engine.partition(name, partition),
                &kafka.partition(name, partition),
            );
        }
    }
    dump_tool_finds_no_error(&directories);
    kafka.start_again();
    assert_eq!(observe_logs(&mut ours, kafka.bootstrap()).await, written_by_us);
    abort_the_open_transaction(&mut ours[0], kafka.bootstrap()).await;
}
