//! `tidemark plan`: what would this manifest delete, and who would lose what?
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;

use anyhow::{Context, bail};
use clap::{Args, ValueEnum};
use tidemark_core::telemetry::text;
use tidemark_operator::backend::storage::{Storage, StorageError};
use tidemark_operator::source::directory::scan::Key;

use super::ExitStatus;
use super::output::{self, Tip, show};
use crate::flags::engine_flags::duration;
use crate::flags::kafka::with_progress;
use crate::flags::shared::{EngineAddress, runtime};

mod engine;
mod github;
mod junit;
mod kafka;
mod manifests;
mod markdown;
mod operator_rules;
mod planned;
mod planner;
pub mod render;
mod sarif;
mod selector;

use engine::RunningEngine;
use manifests::{Declared, Kinds, ManifestError, Read};
use planned::Planned;
use planner::{Planner as _, Question};
use selector::TopicSelector;

const EXAMPLES: &str = "\
Examples:
  tidemark plan -f orders.yaml                 ask the engine on this machine
  tidemark plan -f topics/ --control https://engine:9097 --control-token-file token -o json
  tidemark plan -f orders.yaml --data ./data   read a data directory at rest
  kustomize build . | tidemark plan -f -
  tidemark plan -f new/ --base old/ -o table -o markdown=plan.md

On an Apache Kafka cluster:
  tidemark plan --kafka localhost:9092 --topic orders --set retention.ms=1d
  tidemark plan --kafka localhost:9092 -f topics/    Topics, and KafkaTopics of Strimzi

Exit code: 0 everything applies safely, 2 something would be blocked or applied in part only, 1 error.";

/// How verdicts are printed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum PlanFormat {
    /// Human-readable text
    #[value(alias = "text")]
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

/// A format, and the file that it goes to; standard output without one.
#[derive(Debug, Clone)]
struct Output {
    format: PlanFormat,
    file: Option<PathBuf>,
}

impl FromStr for Output {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (format, file) = match text.split_once('=') {
            Some((format, file)) => (format, Some(PathBuf::from(file))),
            None => (text, None),
        };
        let known: Vec<String> = PlanFormat::value_variants()
            .iter()
            .filter_map(|format| Some(format.to_possible_value()?.get_name().to_owned()))
            .collect();
        let format = PlanFormat::from_str(format, false)
            .map_err(|_| format!("FORMAT or FORMAT=FILE, with one of: {}", known.join(", ")))?;
        Ok(Self { format, file })
    }
}

/// Which manifests are planned, and how the verdicts are printed.
#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("subject").required(true))]
pub struct PlanView {
    /// Manifests, directories of them with their folders, or - for standard input
    #[arg(short, long = "file", num_args = 1.., value_name = "FILE", group = "subject")]
    files: Vec<PathBuf>,
    /// Accepted as in kubectl; folders are always read
    #[arg(short = 'R', long = "recursive")]
    _recursive: bool,
    /// The manifests before the change: Topics that did not change are left out, and those that are gone are
    /// planned as deletions
    #[arg(long, value_name = "PATH")]
    base: Vec<PathBuf>,
    /// Plan only Topics with these labels, as in `kubectl get -l`: those of one engine, where there are
    /// several
    #[arg(short = 'l', long, env = "TIDEMARK_SELECTOR", value_name = "LABELS")]
    pub selector: Option<TopicSelector>,
    /// Do not fail on files that do not exist or hold no Topic
    #[arg(long)]
    ignore_missing: bool,
    /// How to print the verdicts: table, json, markdown, github, sarif or junit, to a file with FORMAT=FILE;
    /// repeatable
    #[arg(short, long, default_value = "table", value_name = "FORMAT")]
    output: Vec<Output>,
}

/// Check which unread records manifests would delete; changes nothing
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct PlanCommand {
    #[command(flatten)]
    view: PlanView,
    #[command(flatten)]
    engine: EngineAddress,
    /// Read this data directory, on which no engine runs, instead of asking one; nothing in it is changed.
    /// What only a running engine knows is not in the verdict: an unconfirmed clock jump, and that a reader
    /// waits for an open transaction
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// With --data: the check interval, which is the headroom where `readers.headroom` is not set
    #[arg(long, env = "TIDEMARK_CHECK_INTERVAL", default_value = "5m", value_name = "DURATION", value_parser = duration)]
    check_interval: Duration,
    /// Namespace of manifests that name none
    #[arg(
        long,
        env = "TIDEMARK_NAMESPACE",
        default_value = "default",
        value_name = "NS"
    )]
    namespace: String,
    // Last, because the heading goes for all that follow.
    #[command(flatten, next_help_heading = "Apache Kafka")]
    cluster: kafka::KafkaFlags,
}

/// What is asked about, and the validation errors of the rest.
#[derive(Debug, Default)]
struct Subject {
    questions: Vec<Question>,
    errors: Vec<ManifestError>,
}

impl PlanCommand {
    /// Prints a verdict for each Topic in the files.
    ///
    /// # Errors
    /// A manifest is invalid, or the engine cannot be asked.
    pub fn run(self) -> anyhow::Result<ExitStatus> {
        let Subject {
            questions,
            mut errors,
        } = match self.cluster.question() {
            Some(question) => Subject {
                questions: vec![question],
                ..Subject::default()
            },
            None => {
                // KafkaTopics are about topics of a Kafka cluster.
                let kinds = match self.cluster.kafka {
                    Some(_) => Kinds::TopicAndKafkaTopic,
                    None => Kinds::Topic,
                };
                self.view.read(kinds, &self.namespace)?
            }
        };
        let planned = match (&self.cluster.kafka, &self.data) {
            _ if questions.is_empty() && !errors.is_empty() => Vec::new(),
            (Some(bootstrap), _) => {
                let client = self.cluster.connection.client(bootstrap)?;
                runtime()?.block_on(with_progress(
                    bootstrap,
                    kafka::ask(&client, &questions, &mut errors),
                ))?
            }
            (None, Some(data)) => runtime()?.block_on(async {
                engine::at_rest(data, self.check_interval)?
                    .ask(&questions, &mut errors)
                    .await
            })?,
            (None, None) => {
                let storage = self.engine.client()?;
                runtime()?
                    .block_on(RunningEngine(&storage).ask(&questions, &mut errors))
                    .map_err(|error| self.helped(error))?
            }
        };
        self.view.print(&planned, &errors)
    }

    /// What to do where there is no engine to ask.
    fn helped(&self, error: anyhow::Error) -> anyhow::Error {
        if !matches!(error.downcast_ref(), Some(StorageError::Unreachable(_))) {
            return error;
        }
        error
            .context(format!("ask the engine at {}", self.engine.control))
            .context(Tip(
                "start one with `tidemark run`, name another with --control URL, or read a data directory on which none runs with \
                 --data DIR"
                    .to_owned(),
            ))
    }
}

impl PlanView {
    /// Asks an engine about the manifests, and prints the verdicts. `namespace` is that of manifests that
    /// name none.
    ///
    /// # Errors
    /// A manifest is invalid, or the engine cannot be asked.
    pub async fn ask(&self, storage: &impl Storage, namespace: &str) -> anyhow::Result<ExitStatus> {
        let Subject {
            questions,
            mut errors,
        } = self.read(Kinds::Topic, namespace)?;
        let planned = RunningEngine(storage).ask(&questions, &mut errors).await?;
        self.print(&planned, &errors)
    }

    /// What to plan: without a base every Topic, else those that changed or are gone.
    fn read(&self, kinds: Kinds, namespace: &str) -> anyhow::Result<Subject> {
        let paths = self.files.iter().chain(&self.base);
        if paths.filter(|path| path.as_os_str() == "-").count() > 1 {
            bail!("standard input can be read once: name - for only one of --file and --base");
        }
        let mut read = manifests::read(&self.files, kinds, namespace)?;
        self.check_missing(&read)?;

        let base = manifests::read(&self.base, kinds, namespace)?;
        // A misspelt base would hide every deletion.
        self.check_missing(&base)?;
        read.check_removed(&base);
        let mut before: BTreeMap<Key, Declared> = base.topics;
        read.compare_with(&before);
        let mut questions = Vec::new();
        for (key, declared) in read.topics {
            let is_same = |before: Declared| {
                before.topic.spec == declared.topic.spec
                    && before.topic.metadata.labels == declared.topic.metadata.labels
                    && before.topic.is_paused() == declared.topic.is_paused()
            };
            if !before.remove(&key).is_some_and(is_same) {
                questions.push(Question::Declared(declared));
            }
        }
        let gone = before
            .into_iter()
            .filter(|(key, _)| !read.hidden && !read.named.contains(key));
        questions.extend(gone.map(|(_, before)| {
            let file = self.removed_from(&before.file).unwrap_or(before.file);
            Question::Deleted(Declared { file, ..before })
        }));
        Ok(Subject {
            questions: selector::select(self.selector.as_ref(), questions, &mut read.errors),
            errors: read.errors,
        })
    }

    /// Where a file of the base was among the planned ones: the base is often a temporary copy.
    fn removed_from(&self, file: &str) -> Option<String> {
        let ([base], [now]) = (&self.base[..], &self.files[..]) else {
            return None;
        };
        let within = Path::new(file).strip_prefix(base).ok()?;
        let path = match base.is_dir() {
            true => now.join(within),
            false => now.clone(),
        };
        (now.as_os_str() != "-").then(|| path.display().to_string())
    }

    fn check_missing(&self, read: &Read) -> anyhow::Result<()> {
        for missing in &read.missing {
            if !self.ignore_missing {
                bail!("{missing}");
            }
            output::note(missing);
        }
        Ok(())
    }

    /// Prints the verdicts, also where other manifests are invalid.
    fn print(&self, planned: &[Planned], errors: &[ManifestError]) -> anyhow::Result<ExitStatus> {
        for output in &self.output {
            output.write(planned, errors)?;
        }
        if !errors.is_empty() {
            return Err(invalid(errors));
        }
        Ok(match planned.iter().any(Planned::is_refused) {
            true => ExitStatus::WouldBeRefused,
            false => ExitStatus::Done,
        })
    }
}

fn invalid(errors: &[ManifestError]) -> anyhow::Error {
    let errors: Vec<String> = errors.iter().map(ToString::to_string).collect();
    anyhow::anyhow!("manifests that cannot be planned:\n  {}", errors.join("\n  "))
}

impl Output {
    fn write(&self, planned: &[Planned], errors: &[ManifestError]) -> anyhow::Result<()> {
        let lines: Vec<String> = errors.iter().map(ToString::to_string).collect();
        let text = match self.format {
            PlanFormat::Json => text::escaped_json(&serde_json::to_string_pretty(planned)?) + "\n",
            PlanFormat::Table if planned.is_empty() && !errors.is_empty() => String::new(),
            PlanFormat::Table => table(planned, self.file.is_none().then(output::columns).flatten()),
            PlanFormat::Markdown => markdown::document(planned, &lines),
            PlanFormat::Github => github::commands(planned, errors),
            PlanFormat::Sarif => serde_json::to_string_pretty(&sarif::log(planned, errors))? + "\n",
            PlanFormat::Junit => junit::report(planned, &lines)?,
        };
        match &self.file {
            None => {
                show(&text)?;
            }
            Some(file) => {
                let plain = anstream::adapter::strip_str(&text).to_string();
                std::fs::write(file, plain).with_context(|| format!("write {}", file.display()))?;
            }
        }
        Ok(())
    }
}

fn table(planned: &[Planned], columns: Option<usize>) -> String {
    let mut texts: Vec<String> = planned
        .iter()
        .map(|one| {
            let verdict = render::verdict(&one.topic, &one.verdict, columns);
            // The title of the only Topic may add nothing.
            match planned.len() == 1 && one.changes().is_empty() && one.resource == one.topic {
                true => verdict,
                false => format!("{}\n{verdict}", one.title()),
            }
        })
        .collect();
    if planned.len() != 1 {
        texts.push(planned::sum(planned) + "\n");
    }
    texts.join("\n")
}
