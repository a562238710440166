//! The same random compaction scripts on Apache Kafka and on the engine with `--kafka-exact`: errors, records, batch
//! headers and the cleaner's checkpoint must be equal after each cleaning. Halfway both stop, their indexes are
//! compared, and each goes on with the other's logs.
//!
//! A dirty ratio of 1 is never exceeded, so each log is cleaned exactly once in a phase: when its ratio is set to 0.
//! `TIDEMARK_SEED` and `TIDEMARK_SCRIPTS` say which scripts run, and how many.
mod script;
mod side;

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::Instant;

use script::CompactionScript;
use side::{CANARY, CleaningSide, pause};
use tidemark_core::telemetry::clock::{Clock, SystemClock};
use tidemark_log::fs::files::DiskFiles;
use tidemark_log::fs::{checkpoints, names};

use crate::directory::hex;
use crate::script::Script;
use crate::support::kafka::Kafka;
use crate::support::random::{Random, seed};
use crate::support::temp::TempDir;
use crate::support::tidemark::Tidemark;
use crate::support::wait::TIMEOUT;

const PHASES: usize = 6;
const SWAP_AFTER: usize = 2;

type Scripts = Vec<(String, CompactionScript)>;

fn first_dirty(logs: &Path, topic: &str) -> Option<i64> {
    let offsets = checkpoints::read_offsets(&DiskFiles, &logs.join(names::CLEANER_CHECKPOINT)).ok()?;
    offsets.get(&(topic.to_owned(), 0)).copied()
}

async fn serve(side: &mut CleaningSide, scripts: &Scripts) {
    let topics = scripts.iter().map(|(topic, _)| topic.as_str()).chain([CANARY]);
    let topics: Vec<_> = topics.map(|topic| (topic.to_owned(), 1)).collect();
    side.admin.started(&topics).await;
}

async fn create(side: &mut CleaningSide, scripts: &Scripts) {
    let of = |settings| Script {
        partitions: 1,
        settings,
        phases: Vec::new(),
    };
    let topics = scripts
        .iter()
        .map(|(topic, script)| (topic.clone(), of(script.settings.clone())));
    let topics: Vec<_> = topics.chain([(CANARY.to_owned(), of(Vec::new()))]).collect();
    let topics: Vec<_> = topics
        .iter()
        .map(|(topic, script)| (topic.clone(), script))
        .collect();
    side.admin.create(&topics).await;
    serve(side, scripts).await;
}

async fn set_dirty_ratio(side: &mut CleaningSide, scripts: &Scripts, ratio: &str) {
    let setting = vec![("min.cleanable.dirty.ratio", ratio.to_owned())];
    let settings = scripts.iter().map(|(topic, _)| (topic.clone(), setting.clone()));
    side.admin.set(&settings.collect::<Vec<_>>()).await;
    side.settle().await;
}

/// Runs the steps of a phase and lets the cleaner go; answers what each script was told.
async fn write(side: &mut CleaningSide, scripts: &Scripts, phase: usize) -> Vec<Vec<String>> {
    let mut all = Vec::new();
    for (topic, script) in scripts {
        let mut answers = Vec::new();
        for step in &script.phases[phase].steps {
            answers.push(side.run(topic, step).await);
        }
        all.push(answers);
    }
    // Kafka's cleaner reads the lag before the ratio, so one change of both can start a cleaning under the former lag.
    let settings = scripts
        .iter()
        .map(|(topic, script)| (topic.clone(), script.phases[phase].settings.clone()));
    side.admin.set(&settings.collect::<Vec<_>>()).await;
    side.settle().await;
    set_dirty_ratio(side, scripts, "0").await;
    all
}

/// Waits until the engine has nothing left to clean, and Kafka has come as far.
async fn until_cleaned(engine: &Tidemark, kafka: &CleaningSide, scripts: &Scripts) {
    let deadline = Instant::now() + TIMEOUT;
    for (topic, _) in scripts {
        let cleaned = loop {
            let partition = engine.get(&format!("/v1/topics/{topic}"))["partitions"][0].take();
            if partition["compaction"]["dirtyBytes"] == 0 {
                break first_dirty(&engine.data().join("logs"), topic)
                    .filter(|offset| Some(*offset) > partition["logStart"].as_i64());
            }
            pause(deadline, &format!("the engine to clean {topic}: {partition}")).await;
        };
        while first_dirty(&kafka.logs, topic) < cleaned {
            pause(deadline, &format!("Kafka to clean {topic} to {cleaned:?}")).await;
        }
    }
}

/// Stops the cleaner, and adds what the logs hold to the `answers` of each script.
async fn observe(side: &mut CleaningSide, scripts: &Scripts, answers: &mut [Vec<String>]) {
    set_dirty_ratio(side, scripts, "1").await;
    for ((topic, script), answers) in scripts.iter().zip(answers) {
        answers.extend(side.batches(topic).await);
        let log_start = side.admin.offset(topic, 0, -2).await;
        answers.push(format!(
            "first dirty {:?}",
            first_dirty(&side.logs, topic).max(log_start)
        ));
        if script.has_exact_segments {
            answers.push(format!("segments {:?}", side.admin.segments(topic, 0)));
        }
    }
}

/// Gives each stopped side the logs of the other, under its own topic ids.
fn swap(one: &Path, other: &Path, scripts: &Scripts) {
    let aside = one.with_extension("aside");
    let exchange = |name: &str| {
        fs::rename(one.join(name), &aside).unwrap();
        fs::rename(other.join(name), one.join(name)).unwrap();
        fs::rename(&aside, other.join(name)).unwrap();
    };
    exchange(names::CLEANER_CHECKPOINT);
    for (topic, _) in scripts {
        exchange(&format!("{topic}-0"));
        exchange(&format!("{topic}-0/{}", names::PARTITION_METADATA));
    }
}

/// Both logs, with a mark at each line that the other side lacks.
fn difference(kafka: &[String], ours: &[String]) -> String {
    let marked = |side: &str, lines: &[String], other: &[String]| -> Vec<String> {
        let mark = |line| if other.contains(line) { ' ' } else { '!' };
        lines
            .iter()
            .map(|line| format!("{} {side}: {line:.200}", mark(line)))
            .collect()
    };
    [marked("Kafka", kafka, ours), marked("ours", ours, kafka)]
        .concat()
        .join("\n")
}

/// The indexes of a stopped side, by file name.
fn indexes(directory: &Path) -> BTreeMap<String, String> {
    let entries = fs::read_dir(directory).unwrap().map(Result::unwrap);
    let named = entries.map(|entry| (entry.file_name().into_string().unwrap(), entry.path()));
    let indexes = named.filter(|(name, _)| name.ends_with("index"));
    indexes
        .map(|(name, path)| (name, hex(&fs::read(path).unwrap())))
        .collect()
}

#[test]
fn compaction_runs_as_on_kafka_and_on_its_logs() {
    let seed = seed(20_261_226);
    let count = std::env::var("TIDEMARK_SCRIPTS").map_or(16, |text| text.parse().unwrap());
    let mut random = Random::seeded(seed);
    let scripts: Scripts = (0..count)
        .map(|number| {
            (
                format!("compacted-{number}"),
                CompactionScript::random(&mut random.fork(), PHASES),
            )
        })
        .collect();
    let now_ms = SystemClock::new().wall_ms();
    let mut broker = Kafka::start(&[
        ("log.cleaner.backoff.ms", "50"),
        ("log.cleaner.dedupe.buffer.size", "2097152"),
        ("log.index.size.max.bytes", "65536"),
    ]);
    let home = TempDir::new("compaction-scripts");
    let mut engine = Tidemark::engine(home.path(), &["--kafka-exact", "--cleaner-backoff", "50ms"]);
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let mut kafka = runtime.block_on(CleaningSide::new(broker.bootstrap(), broker.logs(), now_ms));
    let mut ours = runtime.block_on(CleaningSide::new(
        engine.bootstrap(),
        &engine.data().join("logs"),
        now_ms,
    ));
    runtime.block_on(async { tokio::join!(create(&mut kafka, &scripts), create(&mut ours, &scripts)) });
    let (mut differences, mut compared, mut horizons) = (BTreeMap::new(), 0, 0);
    for phase in 0..PHASES {
        let (of_kafka, of_ours) = runtime.block_on(async {
            let mut told = tokio::join!(
                write(&mut kafka, &scripts, phase),
                write(&mut ours, &scripts, phase)
            );
            until_cleaned(&engine, &kafka, &scripts).await;
            tokio::join!(
                observe(&mut kafka, &scripts, &mut told.0),
                observe(&mut ours, &scripts, &mut told.1)
            );
            told
        });
        for ((topic, script), (of_kafka, of_ours)) in scripts.iter().zip(of_kafka.iter().zip(&of_ours)) {
            compared += of_kafka.len();
            horizons += of_kafka.iter().filter(|line| line.contains("(horizon)")).count();
            if of_kafka != of_ours && !differences.contains_key(topic) {
                let settings = (&script.settings, &script.phases[phase].settings);
                let what = format!(
                    "{topic}, phase {phase}, {settings:?}\n{}",
                    difference(of_kafka, of_ours)
                );
                println!("{what}");
                differences.insert(topic, what);
            }
        }
        if phase == SWAP_AFTER {
            broker.stop();
            assert!(engine.stop().success());
            for (topic, _) in scripts.iter().filter(|(_, script)| script.has_exact_segments) {
                let (of_kafka, of_ours) = (
                    indexes(&broker.partition(topic, 0)),
                    indexes(&engine.partition(topic, 0)),
                );
                if of_kafka != of_ours && !differences.contains_key(topic) {
                    let what = format!("indexes of {topic}:\nKafka: {of_kafka:?}\nours: {of_ours:?}");
                    println!("{what}");
                    differences.insert(topic, what);
                }
            }
            swap(&kafka.logs, &ours.logs, &scripts);
            broker.start_again();
            engine.start_again();
            for (side, bootstrap) in [(&mut kafka, broker.bootstrap()), (&mut ours, engine.bootstrap())] {
                runtime.block_on(side.reconnect(bootstrap));
                runtime.block_on(serve(side, &scripts));
            }
        }
    }
    println!(
        "TIDEMARK_SEED={seed}: {count} scripts, {compared} answers and batches compared, {horizons} with a horizon"
    );
    assert!(
        differences.is_empty(),
        "TIDEMARK_SEED={seed}: {:?} differ",
        differences.keys()
    );
    assert!(horizons > 0, "nothing was cleaned");
}
