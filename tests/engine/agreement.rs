//! All sources agree: statuses, the control API, a plan and the metrics are compared with each other after
//! each step of a random history, with the reconcile loop running over a directory of manifests.
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tidemark_core::contract::{
    ObservedTopic, Outcome, Owner, ReaderAtRisk, ReaderList, SegmentList, Verdict,
};
use tidemark_core::storage::Storage;
use tidemark_core::telemetry::clock::Clock;
use tidemark_operator::source::directory::{DirectorySettings, DirectorySource};
use tidemark_resource::desired::desired;
use tidemark_resource::status::TopicStatus;
use tidemark_resource::topic::Topic;
use tokio_util::sync::CancellationToken;

use crate::scene::{DAY, HOUR, MINUTE, Scene, eventually};
use crate::support::random::{Random, rounds};

const STEPS: u64 = 30;
const PARTITIONS: u64 = 2;
const GROUPS: [&str; 3] = ["billing", "audit", "scratch-7"];

/// Everything that was answered at one moment.
struct Answers {
    topic: Topic,
    observed: ObservedTopic,
    readers: ReaderList,
    segments: Vec<SegmentList>,
    planned: Verdict,
    metrics: String,
}

/// `name, partition, position, records` of readers at risk, in order.
type AtRisk = Vec<(String, i32, Option<i64>, i64)>;

fn at_risk(readers: &[ReaderAtRisk]) -> AtRisk {
    let mut all: AtRisk = readers
        .iter()
        .map(|reader| {
            let (name, partition) = (reader.name.clone(), reader.partition);
            (name, partition, reader.position, reader.records_at_risk)
        })
        .collect();
    all.sort();
    all
}

fn same<T: PartialEq + std::fmt::Debug>(what: &str, one: &T, other: &T) -> Result<(), String> {
    if one == other {
        Ok(())
    } else {
        Err(format!("{what}: {one:?} and {other:?}"))
    }
}

impl Answers {
    async fn ask(scene: &Scene, record: &Path) -> Result<Self, String> {
        let text = std::fs::read_to_string(record).map_err(|error| error.to_string())?;
        let topic: Topic = serde_saphyr::from_str(&text).map_err(|error| error.to_string())?;
        let observed = scene.control.observe("orders").await.unwrap();
        let observed = observed.ok_or("the topic is not there yet")?;
        let owner = Owner {
            uid: "directory/default/orders".to_owned(),
            namespace: "default".to_owned(),
            name: "orders".to_owned(),
        };
        let desired = desired(&topic, owner).unwrap();
        let mut segments = Vec::new();
        for partition in 0..PARTITIONS {
            let path = format!("/v1/topics/orders/partitions/{partition}/segments");
            segments.push(scene.control.get(&path).await.unwrap());
        }
        Ok(Self {
            topic,
            observed,
            readers: scene.control.get("/v1/topics/orders/readers").await.unwrap(),
            segments,
            planned: scene.control.plan("orders", &desired).await.unwrap(),
            metrics: scene.metrics().await,
        })
    }

    fn agree(&self, declared: &Topic) -> Result<(), String> {
        same("spec", &self.topic.spec, &declared.spec)?;
        let status = self.topic.status.as_ref().ok_or("no status yet")?;
        let seen = (status.observed_generation, self.topic.metadata.generation);
        same("generation", &seen.0, &seen.1)?;
        self.on_settings(status)?;
        self.on_the_change(status)?;
        self.on_readers(status)?;
        self.on_figures()
    }

    fn on_settings(&self, status: &TopicStatus) -> Result<(), String> {
        let reported = status.in_force.as_ref().ok_or("nothing in force")?;
        let config = &self.observed.in_force.config;
        for (key, value) in &reported.config {
            same(
                key,
                &Some(&value.value),
                &config.get(key).map(|value| &value.value),
            )?;
        }
        let own = |value: &String| value.parse::<i64>().unwrap_or(-1);
        let partitions: BTreeMap<i32, BTreeMap<&String, i64>> = reported
            .partitions
            .iter()
            .map(|entry| {
                let config = entry.config.iter().map(|(key, value)| (key, own(value)));
                (entry.partition, config.collect())
            })
            .collect();
        let observed = self.observed.in_force.partition_config.iter().map(|entry| {
            let config = entry.config.iter().map(|(key, value)| (key, own(&value.value)));
            (entry.partition, config.collect())
        });
        same("partitions", &partitions, &observed.collect())
    }

    fn on_the_change(&self, status: &TopicStatus) -> Result<(), String> {
        let applied = status.condition("RetentionApplied").ok_or("no condition")?;
        let Some(pending) = &self.observed.pending else {
            same("status without a change", &applied.status.as_str(), &"True")?;
            same(
                "plan without a change",
                &self.planned.verdict,
                &Outcome::Unchanged,
            )?;
            return same("status.plan", &status.plan, &None);
        };
        let verdict = &pending.verdict;
        same("reason", &applied.known_reason(), &verdict.reason)?;
        same("reason of the plan", &self.planned.reason, &verdict.reason)?;
        // Only the operator knows the Topic, and so its annotation.
        let told = applied
            .message
            .split(". Note: To accept the loss once")
            .next()
            .unwrap();
        let message = format!("{}: {told}", self.observed.name);
        same(
            "message",
            &message.as_str(),
            &verdict.short_message().trim_end_matches('.'),
        )?;
        same("message of the plan", &self.planned.message, &verdict.message)?;
        let listed = at_risk(&verdict.readers_at_risk);
        same(
            "readers of the plan",
            &at_risk(&self.planned.readers_at_risk),
            &listed,
        )?;
        let plan = status.plan.as_ref().ok_or("no plan")?;
        let mut reported: AtRisk = plan
            .readers_at_risk
            .iter()
            .map(|reader| {
                let (name, partition) = (reader.name.clone(), reader.partition);
                (name, partition, reader.position, reader.records_at_risk)
            })
            .collect();
        reported.sort();
        same("readers of the status", &reported, &listed)?;
        for (name, ..) in listed {
            let found = self.readers.readers.iter().find(|reader| reader.name == name);
            same(&name, &found.map(|reader| reader.at_risk), &Some(true))?;
        }
        Ok(())
    }

    fn on_readers(&self, status: &TopicStatus) -> Result<(), String> {
        let reported = status.readers.clone().unwrap_or_default();
        let observed = &self.observed.readers;
        let counted = self
            .readers
            .readers
            .iter()
            .filter(|reader| reader.ignored.is_none());
        same("readers", &counted.count(), &(observed.checked as usize))?;
        same(
            "readers of the status",
            &reported.checked,
            &(observed.checked as i32),
        )?;
        let slowest = observed.slowest.as_ref().map(|slowest| &slowest.name);
        same("slowest", &reported.slowest.as_ref(), &slowest)
    }

    /// Positions, lag and unread records that the next pass takes: a series for each counted group and
    /// partition, and no other.
    fn on_figures(&self) -> Result<(), String> {
        let mut wanted = BTreeMap::new();
        for reader in self
            .readers
            .readers
            .iter()
            .filter(|reader| reader.ignored.is_none())
        {
            for at in &reader.positions {
                let series = |name: &str| {
                    let (name_of, kind, partition) = (&reader.name, reader.kind.label(), at.partition);
                    format!(
                        "tidemark_{name}{{topic=\"orders\",partition=\"{partition}\",reader=\"{name_of}\",kind=\"{kind}\"}}"
                    )
                };
                let Some(position) = at.position else { continue };
                wanted.insert(series("reader_lag_records"), at.lag.unwrap_or(-1));
                let segments = &self.segments[at.partition as usize].segments;
                let kept = segments.iter().find(|segment| segment.deletable.is_none());
                let log = &self.observed.partitions[at.partition as usize];
                let start = kept.map_or(log.log_end, |segment| segment.base_offset);
                let unread = start.saturating_sub(position.max(log.log_start)).max(0);
                wanted.insert(series("reader_at_risk_records"), unread);
            }
        }
        for (series, value) in &wanted {
            let mut lines = self.metrics.lines();
            let line = lines.find_map(|line| line.strip_prefix(series.as_str()));
            same(series, &line.map(str::trim), &Some(value.to_string().as_str()))?;
        }
        let ignored = self
            .readers
            .readers
            .iter()
            .filter(|reader| reader.ignored.is_some());
        for reader in ignored {
            let lag = format!("reader=\"{}\",kind=\"group\"", reader.name);
            let mut lines = self.metrics.lines();
            let has_lag = lines.any(|line| line.starts_with("tidemark_reader_lag") && line.contains(&lag));
            same(&reader.name, &has_lag, &false)?;
        }
        Ok(())
    }
}

/// A manifest with other limits and another guard.
fn declare(random: &mut Random) -> String {
    let mut one_of = |all: &[&str]| all[random.below(all.len() as u64) as usize].to_owned();
    let retention = one_of(&["-1", "10d", "5d", "2d", "2d"]);
    let bytes = one_of(&["-1", "-1", "20000"]);
    let on_loss = one_of(&["Refuse", "Refuse", "Clamp", "Allow"]);
    let required = one_of(&["", "billing"]);
    let ignored = one_of(&["", "{group: 'scratch-*', reason: ad hoc}"]);
    format!(
        "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {{name: orders}}\nspec:\n  partitions: {PARTITIONS}\n  \
         config: {{retention.ms: {retention}, retention.bytes: {bytes}, internal.segment.bytes: 6000}}\n  \
         readers: {{headroom: 0, onLoss: {on_loss}, required: [{required}], ignored: [{ignored}]}}\n"
    )
}

fn write(directory: &Path, manifest: &str) {
    std::fs::write(directory.join(".unfinished"), manifest).unwrap();
    std::fs::rename(directory.join(".unfinished"), directory.join("orders.yaml")).unwrap();
}

async fn step(scene: &mut Scene, random: &mut Random, topics: &Path, manifest: &mut String) -> String {
    let partition = i32::try_from(random.below(PARTITIONS)).unwrap();
    let now = scene.clock.wall_ms();
    let end = scene.observe("orders").await.partitions[partition as usize].log_end;
    let offset = i64::try_from(random.below(end.unsigned_abs() + 1)).unwrap();
    match random.below(10) {
        0..=2 => {
            scene.segment("orders", partition, 10, now).await;
            format!("produce to {partition}")
        }
        3..=5 => {
            let group = GROUPS[random.below(3) as usize];
            let beyond = if random.below(8) == 0 { 1_000 } else { 0 };
            let offset = offset + beyond;
            scene
                .kafka
                .commit(group, "orders", partition, offset)
                .await
                .unwrap();
            format!("{group} commits {offset} of {partition}")
        }
        6 | 7 => {
            *manifest = declare(random);
            write(topics, manifest);
            format!("declare {manifest}")
        }
        8 => {
            scene.clock.advance_ms(12 * HOUR);
            "half a day goes by".to_owned()
        }
        _ => {
            scene.pass().await;
            "a pass".to_owned()
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn everybody_says_the_same_after_each_step_of_a_history() {
    for seed in rounds(1, 100) {
        play(seed).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_status_follows_the_slowest_reader_while_a_change_is_pending() {
    play(65).await;
    play(68).await;
}

async fn play(seed: u64) {
    let mut random = Random::seeded(seed);
    let home = tempfile::tempdir().unwrap();
    let topics = home.path().join("topics");
    std::fs::create_dir(&topics).unwrap();
    let mut scene = Scene::new().await;
    let mut settings = DirectorySettings::new(topics.clone(), home.path().join("status"));
    settings.quiet = Duration::from_millis(10);
    settings.stats_interval = Duration::ZERO;
    let clock: Arc<dyn Clock> = scene.clock.clone();
    let storage = Arc::new(scene.control.clone());
    let source = DirectorySource::new(settings, storage, clock, Arc::new(|_| {}));
    let stop = CancellationToken::new();
    let reconciling = tokio::spawn(source.run(stop.clone()));

    let mut manifest = declare(&mut random);
    write(&topics, &manifest);
    let record: PathBuf = home.path().join("status/default/orders.yaml");
    let mut history = vec![format!("TIDEMARK_SEED={seed}"), format!("declare {manifest}")];
    for number in 0..=STEPS {
        if number > 0 {
            history.push(step(&mut scene, &mut random, &topics, &mut manifest).await);
            // What only time changes of a verdict is followed within a minute.
            scene.clock.advance_ms(MINUTE);
        } else {
            eventually("the topic", async || {
                scene.control.observe("orders").await.unwrap().ok_or("none")
            })
            .await;
            for age in (1..=10).rev() {
                for partition in 0..PARTITIONS as i32 {
                    let at = scene.clock.wall_ms() - age * DAY;
                    scene.segment("orders", partition, 10, at).await;
                }
            }
        }
        let declared: Topic = serde_saphyr::from_str(&manifest).unwrap();
        eventually(&history.join("\n"), async || {
            Answers::ask(&scene, &record).await?.agree(&declared)
        })
        .await;
    }
    stop.cancel();
    reconciling.await.unwrap();
}
