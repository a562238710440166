//! `tidemark plan`: what would this manifest delete, and who would lose what?
//!
//! `read` turns files into items, `evaluate` gets a verdict on each, and `show` prints them.
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::bail;
use clap::{Args, ValueEnum};
use tidemark_core::settings::Overrides;
use tidemark_core::storage::StorageError;
use tidemark_kafka_client::BatchingClient;
use tidemark_operator::backend::engine_survey;

use super::ExitStatus;
use super::output::Tip;
use crate::flags::backend::{Backend, BackendFlags, KafkaAddress};
use crate::flags::engine_flags::duration;
use crate::flags::given::GivenFlags;
use crate::flags::kafka::with_progress;
use crate::flags::readers::ReaderFlags;
use crate::flags::repeated::{RepeatedFlags, assignments};
use crate::flags::rules::{RulesFile, topics_behind, topics_of};
use crate::flags::shared::{ASK_KAFKA, START_TIDEMARK, runtime};
use crate::live_topics::topics_of_engine;

mod declared;
mod defaults;
mod evaluate;
mod input;
mod planned;
mod read;
mod show;

pub(crate) use declared::Declared;
use evaluate::defaults::DefaultFlags;
pub(crate) use evaluate::engine::RunningEngine;
pub(crate) use evaluate::kafka::{ClusterPlanner, listed_topics};
pub(crate) use evaluate::manifests::AppliedManifests;
use evaluate::operator_cluster::OperatorCluster;
pub(crate) use evaluate::operator_cluster::{defaults_on, with_defaults};
pub(crate) use evaluate::planner::Planner;
pub(crate) use evaluate::reader_flags::GivenReaders;
use evaluate::reader_flags::WithReaderFlags;
pub(crate) use evaluate::settings::{Addition, PlannedSettings, SettingsFlags, SettingsPlanner, TRIM_KEY};
use input::PlanInput;
pub(crate) use input::PlanItem;
pub(crate) use planned::Planned;
pub(crate) use read::ManifestFlags;
use read::manifests::Kinds;
pub(crate) use read::selector::TopicSelector;
pub(crate) use show::findings::PlanOutput;
pub(crate) use show::layout::Layout;
pub(crate) use show::report::{Output, print};
pub(crate) use show::screen;

const USAGE: &str = "\
tidemark plan [OPTIONS] --file <FILE>...
       tidemark plan [OPTIONS] --topic <TOPIC> --set <KEY=VALUE>
       tidemark plan [OPTIONS] --default <KEY=VALUE>";

const EXAMPLES: &str = "\
Examples:
  tidemark plan -f orders.yaml                 ask the engine on this machine
  tidemark plan -f topics/ --control https://engine:9097 --control-token-file token -o json
  tidemark plan -f orders.yaml --data ./data   read a data directory at rest
  tidemark plan --topic orders --set retention.ms=1d
  kustomize build . | tidemark plan -f -
  tidemark plan -f new/ --base old/ -o table -o markdown=plan.md

On an Apache Kafka cluster:
  tidemark plan --kafka localhost:9092 --topic orders --set retention.ms=1d
  tidemark plan --kafka localhost:9092 --default log.retention.hours=24
  tidemark plan --kafka localhost:9092 -f topics/    Topics, and KafkaTopics of Strimzi
  tidemark plan --kafka localhost:9092 -f topics/ --ignore-group 'console-consumer-*'
  tofu show -json plan.bin | tidemark plan --kafka localhost:9092 -f -

Exit code: 0 everything applies, also with a warning, 2 something would be blocked, applied in part only, not ready, or keep records past its maxAge, 1 error.";

/// How verdicts are printed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum PlanFormat {
    /// Human-readable text
    Table,
    /// One JSON list, one element per Topic
    Json,
    /// A comment on a pull request
    Markdown,
    /// Annotations of GitHub Actions
    Github,
    /// SARIF 2.1.0, for code scanning
    Sarif,
    /// A test report, one test case per Topic
    Junit,
}

/// Which manifests are planned, and how the verdicts are printed.
#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("subject").required(true))]
pub struct PlanView {
    #[command(flatten)]
    manifests: ManifestFlags,
    /// Plan only Topics with these labels, as in `kubectl get -l`, for example those of one of several
    /// engines. In a Terraform plan it selects the cluster, such as provider=kafka.staging
    #[arg(short = 'l', long, env = "TIDEMARK_SELECTOR", value_name = "LABELS")]
    pub selector: Option<TopicSelector>,
    /// How to print the verdicts: table, json, markdown, github, sarif or junit, to a file with FORMAT=FILE;
    /// repeatable
    #[arg(short, long, default_value = "table", value_name = "FORMAT")]
    output: Vec<Output>,
    /// List every change, with its partitions and details
    #[arg(short, long)]
    verbose: bool,
    /// Exit with 1 if something that may change a topic was not checked
    #[arg(long)]
    strict: bool,
    #[command(flatten)]
    rules: RulesFile,
    #[command(flatten)]
    readers: ReaderFlags,
}

/// Check which unread records manifests would delete; changes nothing
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, override_usage = USAGE)]
#[command(mut_arg("settings", |flag| flag.conflicts_with("files")))]
pub struct PlanCommand {
    #[command(flatten)]
    given: GivenFlags,
    #[command(flatten)]
    repeated: RepeatedFlags,
    #[command(flatten)]
    view: PlanView,
    #[command(flatten)]
    settings: SettingsFlags,
    #[command(flatten)]
    defaults: DefaultFlags,
    /// Namespace of manifests that name none
    #[arg(
        long,
        env = "TIDEMARK_NAMESPACE",
        default_value = "default",
        value_name = "NS"
    )]
    namespace: String,
    // The heading goes for all that follow.
    #[command(flatten, next_help_heading = "What is asked")]
    backend: BackendFlags,
    /// Read the data directory of a stopped engine, without changing it. The verdict omits what only a
    /// running engine knows: an unconfirmed clock jump, and whether a reader waits for an open transaction
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// With --data: the check interval, which is the safety margin where `readers.headroom` is not set
    #[arg(long, env = "TIDEMARK_CHECK_INTERVAL", default_value = "5m", value_name = "DURATION", value_parser = duration)]
    check_interval: Duration,
}

impl PlanCommand {
    /// Prints a verdict for each Topic in the files.
    ///
    /// # Errors
    /// A manifest is invalid, or the engine cannot be asked.
    pub fn run(self) -> anyhow::Result<ExitStatus> {
        if !self.view.manifests.is_given() {
            let flag = if self.settings.is_given() {
                "with --topic"
            } else {
                "with --default"
            };
            self.given.note_ignored::<ManifestFlags>(&[], flag);
            self.given.note_ignored_fields(&["selector", "namespace"], flag);
        }
        let readers = &self.view.given_readers()?;
        let report = runtime()?.block_on(async {
            if let Some(data) = &self.data {
                return self.at_rest(data, readers).await;
            }
            self.given
                .note_ignored_fields(&["check_interval"], "without --data");
            let backend = self.backend.backend();
            let asked = backend.to_string();
            match backend {
                Backend::Kafka(cluster) => self.on_kafka(cluster, asked, readers).await,
                Backend::Engine(engine) => {
                    let mut input = self.input(Kinds::Topic, readers)?;
                    let client = engine.client()?;
                    let cluster_id = match input.has_only_errors() {
                        true => None,
                        false => engine_survey::cluster_id(&client).await,
                    };
                    if cluster_id.is_some() {
                        anyhow::ensure!(
                            input.defaults.is_none(),
                            "--default needs the settings of the brokers; name them with --kafka HOST:PORT"
                        );
                        input.refuse_without_readers();
                    }
                    let report = async {
                        let named = self.topics(&input, topics_of_engine(&client)).await?;
                        let topics = topics_behind(&client);
                        if cluster_id.is_some()
                            && let Some(cluster) = OperatorCluster::at(engine, &client).await?
                        {
                            return self
                                .evaluate(&cluster, &asked, input, &named, readers, topics)
                                .await;
                        }
                        let engine = RunningEngine(&client);
                        self.evaluate(&engine, &asked, input, &named, readers, topics)
                            .await
                    };
                    let mut report = report.await.map_err(|error| helped(error, &asked))?;
                    if let Some(id) = cluster_id {
                        report.asked = Some(engine.cluster_behind(&id));
                    }
                    Ok(report)
                }
            }
        })?;
        print(&report, &self.view.output, self.view.strict, self.view.verbose)
    }

    async fn at_rest(&self, data: &Path, readers: &GivenReaders<'_>) -> anyhow::Result<PlanOutput> {
        if self.given.has("kafka") {
            bail!("--data and --kafka both name what is asked; leave one out");
        }
        self.given.note_ignored::<BackendFlags>(&[], "with --data");
        let input = self.input(Kinds::Topic, readers)?;
        if input.has_only_errors() {
            return Ok(PlanOutput::for_input(&input));
        }
        let asked = format!("the data directory {}", data.display());
        let at_rest = evaluate::engine::at_rest(data, self.check_interval)?;
        let named = self.topics(&input, async { Ok(at_rest.topic_names()) }).await?;
        self.evaluate(&at_rest, &asked, input, &named, readers, async {
            Some(at_rest.topic_names())
        })
        .await
    }

    async fn on_kafka(
        &self,
        cluster: KafkaAddress<'_>,
        asked: String,
        readers: &GivenReaders<'_>,
    ) -> anyhow::Result<PlanOutput> {
        // KafkaTopics are about topics of a Kafka cluster.
        let input = self.input(Kinds::TopicAndKafkaTopic, readers)?;
        if input.has_only_errors() {
            return Ok(PlanOutput::for_input(&input));
        }
        let client = BatchingClient::new(std::sync::Arc::new(cluster.client()?));
        let named = self.topics(&input, listed_topics(&client)).await?;
        let planned = input.items.iter().flat_map(PlanItem::topics);
        let polling = ClusterPlanner::poll(&client, planned.chain(named.iter().map(String::as_str)), readers);
        let planner = with_progress(cluster.bootstrap, polling).await?;
        self.evaluate(&planner, &asked, input, &named, readers, topics_of(&client))
            .await
    }

    /// The manifests, or the defaults; nothing with `--topic`.
    fn input(&self, kinds: Kinds, readers: &GivenReaders<'_>) -> anyhow::Result<PlanInput> {
        if self.view.manifests.is_given() {
            return self.view.read(kinds, &self.namespace, readers);
        }
        Ok(PlanInput {
            defaults: self.defaults.change(kinds.options(&self.namespace).target)?,
            ..PlanInput::default()
        })
    }

    /// The topics that `--topic` names, or all topics that may inherit a default.
    async fn topics(
        &self,
        input: &PlanInput,
        listed: impl Future<Output = anyhow::Result<Vec<String>>>,
    ) -> anyhow::Result<Vec<String>> {
        match input.defaults {
            Some(_) => listed.await,
            None => self.settings.topics(listed).await,
        }
    }

    async fn evaluate<P: Planner + SettingsPlanner>(
        &self,
        planner: &P,
        asked: &str,
        mut input: PlanInput,
        named: &[String],
        readers: &GivenReaders<'_>,
        topics: impl Future<Output = Option<Vec<String>>>,
    ) -> anyhow::Result<PlanOutput> {
        readers.note_unmatched(&input, topics).await;
        let defaults = evaluate::defaults::plan(planner, &mut input, named, readers).await?;
        let mut report = report(planner, readers, asked, &input).await?;
        if self.settings.is_given() {
            let plans = self.settings.plan(planner, named, false, readers, asked).await?;
            report.planned.extend(plans.into_iter().map(|plan| plan.planned));
        }
        report.planned.extend(defaults.planned);
        readers.note_unmatched_groups(&report.planned);
        report.remarks.extend(defaults.remarks);
        for (pins, topics) in &defaults.pins {
            let topics: Vec<&str> = topics.iter().map(String::as_str).collect();
            let settings = assignments(P::TARGET, &Overrides::new(), pins);
            report
                .pinning
                .push(self.repeated.command(P::TARGET, &topics, &settings));
        }
        Ok(report)
    }
}

/// What to do where there is no engine to ask.
fn helped(error: anyhow::Error, asked: &str) -> anyhow::Error {
    if !matches!(error.downcast_ref(), Some(StorageError::Unreachable(_))) {
        return error;
    }
    error.context(format!("ask {asked}")).context(Tip(format!(
        "{ASK_KAFKA}, read the data directory of a stopped engine with --data DIR, or {START_TIDEMARK}"
    )))
}

impl PlanView {
    /// Asks `planner` about the manifests, and prints the verdicts. The output calls it `asked`, and it has these
    /// `topics`. `namespace` is that of manifests that name none.
    pub(crate) async fn evaluate(
        &self,
        planner: &impl Planner,
        asked: &str,
        namespace: &str,
        topics: impl Future<Output = Option<Vec<String>>>,
    ) -> anyhow::Result<ExitStatus> {
        let readers = self.given_readers()?;
        let input = self.read(Kinds::Topic, namespace, &readers)?;
        readers.note_unmatched(&input, topics).await;
        let report = report(planner, &readers, asked, &input).await?;
        readers.note_unmatched_groups(&report.planned);
        print(&report, &self.output, self.strict, self.verbose)
    }

    fn read(&self, kinds: Kinds, namespace: &str, readers: &GivenReaders<'_>) -> anyhow::Result<PlanInput> {
        self.manifests
            .read(kinds, self.selector.as_ref(), namespace, readers.rules())
    }

    fn given_readers(&self) -> anyhow::Result<GivenReaders<'_>> {
        GivenReaders::read(&self.readers, &self.rules)
    }
}

async fn report(
    planner: &impl Planner,
    given: &GivenReaders<'_>,
    asked: &str,
    input: &PlanInput,
) -> anyhow::Result<PlanOutput> {
    let mut report = PlanOutput::for_input(input);
    if !input.has_only_errors() {
        let planner = WithReaderFlags {
            planner,
            given,
            is_applied_with_flags: false,
        };
        report.planned = planner.evaluate(&input.items, &mut report.errors).await?;
        report.asked = Some(asked.to_owned());
    }
    Ok(report)
}
