//! The engine of the sandbox with its producer and consumer, which use the Kafka protocol like any client.
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail, ensure};
use futures::StreamExt as _;
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::{ListOffsetsRequest, TopicName};
use tidemark_core::contract::{DesiredTopic, ObservedTrim, Outcome, Owner, PartitionPass, PassReport};
use tidemark_core::storage::Storage as _;
use tidemark_core::telemetry::clock::Clock as _;
use tidemark_core::units;
use tidemark_engine::Engine;
use tidemark_engine::config::EngineConfig;
use tidemark_operator::backend::engine::ControlClient;
use tidemark_protocol::client::{Client, ClientError, ClientRecord};
use tidemark_protocol::error_code;
use tidemark_resource::{desired, manifest};

use super::clock::SandboxClock;
use super::stories::{DAY_MS, SandboxAction};

/// The one topic of the sandbox.
pub const TOPIC: &str = "orders";
const GROUP: &str = "billing";
/// Passes run and commits expire only after this time, which no number of clicks reaches.
const NEVER: Duration = Duration::from_secs(100 * 365 * 24 * 3600);
/// The longest wait for the release of a pending change.
const RELEASED_WITHIN: Duration = Duration::from_secs(10);
/// Sizes of the values of a batch, bytes. With them it has 256 bytes: half a segment.
const VALUE_BYTES: [usize; 10] = [12, 13, 12, 13, 12, 13, 12, 13, 12, 13];
/// The timestamps by which `ListOffsets` asks for the ends of a log.
const EARLIEST: i64 = -2;
const LATEST: i64 = -1;

#[derive(Debug)]
pub(super) struct SandboxEngine {
    pub engine: Arc<Engine>,
    pub control: Arc<ControlClient>,
    /// The manifest as it was last submitted.
    pub manifest: String,
    clock: Arc<SandboxClock>,
    desired: DesiredTopic,
    /// The next offset that the consumer reads.
    position: i64,
}

impl SandboxEngine {
    /// Starts an engine on free loopback ports.
    pub async fn start(data: &Path, clock: Arc<SandboxClock>) -> anyhow::Result<Self> {
        let mut config = EngineConfig::new(data);
        config.listen.set_port(0);
        config.control = Some(([127, 0, 0, 1], 0).into());
        (config.check_interval, config.offsets_retention) = (NEVER, NEVER);
        config.max_partitions = 16;
        config.clock = Arc::clone(&clock) as _;
        let engine = Engine::start(config).await?;
        let address = engine
            .control_address()
            .context("the engine serves no control API")?;
        let control = Arc::new(ControlClient::new(&address.to_string(), None)?);
        Ok(Self {
            engine,
            control,
            manifest: String::new(),
            clock,
            desired: DesiredTopic::default(),
            position: 0,
        })
    }

    /// Does it, and describes what happened.
    pub async fn run(&mut self, action: SandboxAction) -> anyhow::Result<String> {
        match action {
            SandboxAction::Advance(ms) => {
                self.clock.advance(ms);
                Ok(format!("Clock: +{}", units::show_duration_ms(ms)))
            }
            SandboxAction::Produce(records) => self.produce(records, 1, 0).await,
            SandboxAction::ProduceDaily { records, days } => self.produce(records, days, DAY_MS).await,
            SandboxAction::Read(records) => self.read(records).await,
            SandboxAction::ResetToEarliest => self.reset(EARLIEST).await,
            SandboxAction::ResetToLatest => self.reset(LATEST).await,
            SandboxAction::Declare(limit) => self.apply(manifest_with(limit)).await,
            SandboxAction::Trim { limit, older_than } => {
                let trim = format!("  trim: {{olderThan: {older_than}}}\n");
                self.apply(manifest_with(limit) + &trim).await?;
                Ok(format!("Apply: trim.olderThan {older_than}"))
            }
            SandboxAction::Pass => self.pass().await,
        }
    }

    /// Applies a manifest as the operator would. An invalid or blocked one is an error.
    pub async fn apply(&mut self, text: String) -> anyhow::Result<String> {
        self.manifest = text;
        let read = manifest::read(&self.manifest, "default");
        let topic = match (read.errors.first(), read.topics.as_slice()) {
            (Some(error), _) => bail!("Apply: {error}"),
            (None, [only]) if only.topic.topic_name() == TOPIC => &only.topic,
            (None, _) => bail!("Apply: the manifest must hold one Topic, named {TOPIC}"),
        };
        let owner = Owner {
            uid: "sandbox".to_owned(),
            namespace: "default".to_owned(),
            name: TOPIC.to_owned(),
        };
        let mut desired =
            desired::desired(topic, owner).map_err(|_| anyhow!("Apply: the Topic is invalid"))?;
        // The default is the check interval, and the sandbox has none.
        desired.readers.headroom_ms.get_or_insert(0);
        let verdict = self.control.apply(TOPIC, &desired).await.context("Apply")?;
        self.desired = desired;
        ensure!(verdict.verdict != Outcome::Refused, "Apply: {}", verdict.message);
        if let Some(part) = verdict.not_applied.first() {
            bail!("Apply: {}", part.message);
        }
        Ok(format!("Apply: {}", verdict.message))
    }

    /// A new connection each time: the engine closes one that is idle.
    async fn client(&self) -> anyhow::Result<Client> {
        let address = self
            .engine
            .listening()
            .context("the engine serves no Kafka clients")?;
        Ok(Client::connect(address, GROUP).await?)
    }

    async fn produce(&self, records: usize, times: usize, pause_ms: i64) -> anyhow::Result<String> {
        let mut client = self.client().await?;
        let mut first = None;
        for _ in 0..times {
            let record = |bytes: &usize| ClientRecord::new(self.clock.wall_ms(), "x".repeat(*bytes));
            let all: Vec<_> = VALUE_BYTES.iter().cycle().take(records).map(record).collect();
            for batch in all.chunks(VALUE_BYTES.len()) {
                let offset = client
                    .produce(TOPIC, 0, batch)
                    .await
                    .map_err(as_clients_see)
                    .context("Produce")?;
                first.get_or_insert(offset);
            }
            self.clock.advance(pause_ms);
        }
        Ok(format!(
            "Produce: {} records from offset {}",
            records * times,
            first.unwrap_or(0)
        ))
    }

    async fn read(&mut self, most: usize) -> anyhow::Result<String> {
        let (mut client, from) = (self.client().await?, self.position);
        let mut read: Vec<ClientRecord> = Vec::new();
        let mut next = from;
        while read.len() < most {
            let fetched = client.fetch(TOPIC, 0, next, 0).await.map_err(as_clients_see);
            let fetched = fetched.with_context(|| format!("Fetch at offset {next}"))?;
            if fetched.is_empty() {
                break;
            }
            read.extend(fetched);
            read.truncate(most);
            next = read.last().map_or(next, |last| last.offset + 1);
        }
        self.commit(&mut client, next).await?;
        Ok(format!(
            "Fetch at offset {from}: {} records; committed offset {next}",
            read.len()
        ))
    }

    async fn reset(&mut self, timestamp: i64) -> anyhow::Result<String> {
        let partition = ListOffsetsPartition::default().with_timestamp(timestamp);
        let topic = ListOffsetsTopic::default()
            .with_name(TopicName(TOPIC.into()))
            .with_partitions(vec![partition]);
        let request = ListOffsetsRequest::default()
            .with_replica_id((-1).into())
            .with_topics(vec![topic]);
        let (mut client, from) = (self.client().await?, self.position);
        let response = client.call(2, &request).await?;
        let listed = response.topics.first().and_then(|topic| topic.partitions.first());
        let listed = listed.context("Reset: the response has no partition")?;
        ensure!(
            listed.error_code == 0,
            "Reset: {}",
            error_code::describe(listed.error_code)
        );
        self.commit(&mut client, listed.offset).await?;
        Ok(format!("Reset: offset {from} → {}, no error", listed.offset))
    }

    /// Commits, and waits for the release of a change that the commit unblocks, so that the next page has it.
    async fn commit(&mut self, client: &mut Client, offset: i64) -> anyhow::Result<()> {
        let mut events = self.control.watch().await?;
        client
            .commit(GROUP, TOPIC, 0, offset)
            .await
            .map_err(as_clients_see)
            .context("Commit")?;
        self.position = offset;
        let is_unblocked = !self.control.plan(TOPIC, &self.desired).await?.pending;
        while is_unblocked && self.engine.observe(TOPIC)?.pending.is_some() {
            let Ok(Some(Ok(_))) = tokio::time::timeout(RELEASED_WITHIN, events.next()).await else {
                break;
            };
        }
        Ok(())
    }

    async fn pass(&self) -> anyhow::Result<String> {
        let report: PassReport = self.control.post("/v1/retention/pass", None::<&()>).await?;
        let mut partitions = report.partitions.iter();
        let deleted = match partitions.find(|one| one.log_start > one.log_start_before) {
            None => "nothing deleted".to_owned(),
            Some(one) => format!(
                "{} deleted by {}; log start {} → {}",
                units::about_bytes(one.bytes_freed),
                rule(one),
                one.log_start_before,
                one.log_start
            ),
        };
        let trim = self.engine.observe(TOPIC)?.trim;
        let kept = trim.as_ref().and_then(ObservedTrim::slowest);
        let kept =
            kept.map(|reader| format!("; {} kept for {}", units::about_bytes(reader.bytes), reader.name));
        Ok(format!("Pass: {deleted}{}", kept.unwrap_or_default()))
    }
}

/// The last rule of the pass that deleted anything.
fn rule(pass: &PartitionPass) -> &'static str {
    match (pass.deleted_by_trim, pass.deleted_by_time) {
        (1.., _) => "trim",
        (_, 1..) => "age",
        _ => "size",
    }
}

fn manifest_with(limit: &str) -> String {
    format!(
        "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {{name: {TOPIC}}}\nspec:\n  config:\n    \
         {limit}\n    internal.segment.bytes: 512\n  readers:\n    onLoss: Refuse\n"
    )
}

fn as_clients_see(error: ClientError) -> anyhow::Error {
    match error {
        ClientError::Broker { code, .. } => anyhow!(error_code::describe(code)),
        other => other.into(),
    }
}
