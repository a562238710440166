//! What `topics`, `readers` and `exporter` share: a survey of either backend, and the flags that shape it.
use std::collections::BTreeSet;
use std::sync::Arc;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use tidemark_core::contract::ReadersPolicy;
use tidemark_core::survey::Survey;
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_kafka::client::KafkaClient;
use tidemark_kafka::survey::{SurveyDepth, SurveyError, Surveyor};
use tidemark_operator::backend::engine::ControlClient;
use tidemark_operator::backend::engine_survey;
use tokio::sync::Mutex;

use crate::flags::backend::Backend;
use crate::flags::shared::EngineAddress;
use crate::output::progress_line::ProgressLine;
use crate::output::{self, Tip};

/// Consumer groups that commit one offset less than Kafka's own clients.
#[derive(Debug, Clone, Default, Args)]
pub struct LastReadGroups {
    /// Groups that commit the last record they have read, not the next one; * stands for any characters;
    /// repeatable
    #[arg(long, value_name = "PATTERN", value_parser = NonEmptyStringValueParser::new())]
    commit_last_read: Vec<String>,
}

impl LastReadGroups {
    /// The patterns as `spec.readers.commitLastRead` has them.
    pub fn patterns(&self) -> &[String] {
        &self.commit_last_read
    }

    /// `policy` with these groups added.
    pub fn over(&self, mut policy: ReadersPolicy) -> ReadersPolicy {
        policy.commit_last_read.extend_from_slice(self.patterns());
        policy
    }
}

/// A backend that is surveyed once or again and again.
#[derive(Debug)]
pub(crate) struct SurveySource<'a> {
    connection: SurveyConnection<'a>,
    name: String,
    depth: SurveyDepth,
    policy: ReadersPolicy,
    trim_floor_ms: Option<i64>,
}

#[derive(Debug)]
enum SurveyConnection<'a> {
    Engine(&'a EngineAddress, Box<ControlClient>),
    Kafka(Box<KafkaClient>, Box<Mutex<Surveyor>>),
}

impl<'a> SurveySource<'a> {
    /// Connects with the first survey. `policy` says which readers of each topic count, and
    /// `trim_floor_ms` with which `olderThan` the saving of trim is estimated.
    pub fn new(
        backend: Backend<'a>,
        depth: SurveyDepth,
        policy: ReadersPolicy,
        trim_floor_ms: Option<i64>,
    ) -> anyhow::Result<Self> {
        let connection = match backend {
            Backend::Engine(address) => {
                if !policy.commit_last_read.is_empty() {
                    output::note(
                        "--commit-last-read has no effect on an engine: set spec.readers.commitLastRead in the Topic",
                    );
                }
                SurveyConnection::Engine(address, Box::new(address.client()?))
            }
            Backend::Kafka(address) => {
                let surveyor = Mutex::new(Surveyor::new(depth, usize::MAX).with_trim_floor(trim_floor_ms));
                SurveyConnection::Kafka(Box::new(address.client()?), Box::new(surveyor))
            }
        };
        Ok(Self {
            connection,
            name: backend.to_string(),
            depth,
            policy,
            trim_floor_ms,
        })
    }

    /// Surveys these topics, or all but the internal ones, with its progress on a terminal.
    pub async fn survey(&self, topics: &[String]) -> anyhow::Result<Survey> {
        let name = self.name.clone();
        match &self.connection {
            SurveyConnection::Engine(address, client) => {
                let _progress =
                    ProgressLine::passing(move || format!("reading topics and readers from {name}"));
                let survey = match self.depth {
                    SurveyDepth::Readers => engine_survey::survey_readers(client, topics, &self.policy).await,
                    _ => {
                        let now_ms = SystemClock::new().wall_ms();
                        engine_survey::survey(client, topics, &self.policy, now_ms, self.trim_floor_ms).await
                    }
                };
                survey.map_err(|error| address.helped(error.into()))
            }
            SurveyConnection::Kafka(client, surveyor) => {
                let mut surveyor = surveyor.lock().await;
                let step = surveyor.progress();
                let _progress = ProgressLine::passing(move || format!("{} from {name}", step.get()));
                let named: BTreeSet<Arc<str>> = topics.iter().map(|topic| topic.as_str().into()).collect();
                let (named, policy) = ((!named.is_empty()).then_some(&named), |_: &str| {
                    self.policy.clone()
                });
                let survey = surveyor.read(&**client, named, policy, &SystemClock::new()).await;
                survey.map_err(|error| match error {
                    SurveyError::NoSuchTopic(_) => anyhow::Error::new(error)
                        .context(Tip("`tidemark topics` without a name lists all".to_owned())),
                    error => error.into(),
                })
            }
        }
    }

    /// What to say where it has no topic at all.
    pub fn without_topics(&self) -> String {
        match self.connection {
            SurveyConnection::Engine(..) => format!("{} has no topics", self.name),
            SurveyConnection::Kafka(..) => format!(
                "{} has no topics that this client may Describe; if it should, {}",
                self.name,
                tidemark_kafka::client::NeededAcl::Topic("Describe", "*")
            ),
        }
    }
}
