//! What `topics`, `readers` and `exporter` share: a survey of either backend, and the flags that shape it.
use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use tidemark_core::contract::{PolicyRules, ReadersPolicy};
use tidemark_core::names::matches;
use tidemark_core::retention::DEFAULT_OUTAGE_MS;
use tidemark_core::survey::{Survey, SurveyQuery};
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_core::text;
use tidemark_kafka::survey::{SurveyDepth, SurveyError, SurveyRequest, Surveyor};
use tidemark_kafka_client::KafkaClient;
use tidemark_operator::backend::engine::ControlClient;
use tidemark_operator::backend::engine_survey;

use crate::flags::backend::{Backend, without_user};
use crate::flags::readers::PublishedFlag;
use crate::flags::rules::{RulesFile, note_unmatched, topics_behind, topics_of};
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
    /// `policy` with these groups added.
    pub fn over(&self, mut policy: ReadersPolicy) -> ReadersPolicy {
        policy.commit_last_read.extend_from_slice(&self.commit_last_read);
        policy
    }
}

/// A backend that is surveyed once or again and again.
#[derive(Debug)]
pub(crate) struct SurveySource<'a> {
    connection: SurveyConnection<'a>,
    name: String,
    /// Its name instead, once a control API has answered for a Kafka cluster.
    cluster_name: OnceLock<String>,
    depth: SurveyDepth,
    policy: ReadersPolicy,
    rules: PolicyRules,
    terms: AdviceTerms,
}

/// What the user has chosen for advice, ms.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct AdviceTerms {
    /// The `olderThan` with which the saving of trim is estimated.
    pub trim_floor_ms: Option<i64>,
    /// How long readers must be able to stop.
    pub outage_ms: Option<i64>,
}

#[derive(Debug)]
enum SurveyConnection<'a> {
    Engine(&'a EngineAddress, Box<ControlClient>),
    Kafka(Box<KafkaClient>, Box<Surveyor>),
}

impl<'a> SurveySource<'a> {
    /// Connects with the first survey. `policy` says which readers of each topic count. Names the `rules`
    /// that match no topic.
    pub async fn new(
        backend: Backend<'a>,
        depth: SurveyDepth,
        policy: ReadersPolicy,
        rules: &RulesFile,
        terms: AdviceTerms,
        published: PublishedFlag,
    ) -> anyhow::Result<Self> {
        let connection = match backend {
            Backend::Engine(address) => {
                if !policy.commit_last_read.is_empty() {
                    output::note(
                        "--commit-last-read has no effect without --kafka: set spec.readers.commitLastRead in the Topic",
                    );
                }
                SurveyConnection::Engine(address, Box::new(address.client()?))
            }
            Backend::Kafka(address) => SurveyConnection::Kafka(
                Box::new(address.client()?),
                Box::new(Surveyor::with_register(published.register())),
            ),
        };
        let rules = rules.policies()?;
        match &connection {
            SurveyConnection::Engine(_, client) => note_unmatched(&rules, topics_behind(client)).await,
            SurveyConnection::Kafka(client, _) => note_unmatched(&rules, topics_of(&**client)).await,
        }
        Ok(Self {
            connection,
            name: backend.to_string(),
            cluster_name: OnceLock::new(),
            depth,
            policy,
            rules,
            terms,
        })
    }

    /// Surveys the topics that these patterns match, or all but the internal ones, with its progress on a terminal.
    pub async fn survey(&self, topics: &[String]) -> anyhow::Result<Survey> {
        let is_pattern = has_pattern(topics);
        let mut survey = self.survey_named(if is_pattern { &[] } else { topics }).await?;
        if is_pattern {
            keep_matching(&mut survey.topics, topics, |topic| &topic.name)?;
        }
        if survey.topics.is_empty() {
            output::note(&self.without_topics());
        }
        Ok(survey)
    }

    async fn survey_named(&self, topics: &[String]) -> anyhow::Result<Survey> {
        match &self.connection {
            SurveyConnection::Engine(address, client) => {
                let url = without_user(&address.control);
                let step = format!("reading topics and readers from {url}");
                let _progress = ProgressLine::passing(move || step.clone());
                let query = SurveyQuery {
                    topics: topics.to_vec(),
                    after: None,
                    advice: self.depth != SurveyDepth::Readers,
                    ignored: self.policy.ignored.clone(),
                    trim_older_than_ms: self.terms.trim_floor_ms,
                    outage_ms: self.terms.outage_ms,
                    rules: self.rules.clone(),
                    directories: false,
                };
                let page = engine_survey::survey(client, &query).await;
                let page = page.map_err(|error| address.helped_with_kafka(error.into()))?;
                if let Some(id) = page.cluster_id {
                    self.cluster_name.get_or_init(|| address.cluster_behind(&id));
                }
                Ok(page.survey)
            }
            SurveyConnection::Kafka(client, surveyor) => {
                let name = self.name.clone();
                let step = surveyor.progress();
                let _progress = ProgressLine::passing(move || format!("{} from {name}", step.get()));
                let clock = SystemClock::new();
                let named: BTreeSet<Arc<str>> = topics.iter().map(|topic| topic.as_str().into()).collect();
                let request = SurveyRequest {
                    topics: (!named.is_empty()).then_some(named),
                    trim_floor_ms: self.terms.trim_floor_ms,
                    outage_ms: self.terms.outage_ms.unwrap_or(DEFAULT_OUTAGE_MS),
                    ..SurveyRequest::new(self.depth, clock.wall_ms())
                };
                let survey = surveyor
                    .read(
                        &**client,
                        request,
                        |topic| self.rules.over(topic, self.policy.clone()),
                        &clock,
                    )
                    .await;
                survey.map_err(|error| match error {
                    SurveyError::NoSuchTopic(_) => anyhow::Error::new(error)
                        .context(Tip("`tidemark topics` without a name lists all".to_owned())),
                    error => error.into(),
                })
            }
        }
    }

    /// What has answered, in words.
    pub fn name(&self) -> &str {
        self.cluster_name.get().unwrap_or(&self.name)
    }

    /// What to say where it has no topic at all.
    fn without_topics(&self) -> String {
        match self.connection {
            SurveyConnection::Engine(..) => format!("{} has no topics", self.name()),
            SurveyConnection::Kafka(..) => format!(
                "{} has no topics that this client may Describe; if it should, {}",
                self.name,
                tidemark_kafka_client::NeededAcl::Topic("Describe", "*")
            ),
        }
    }
}

/// Whether `*` is in one of these topic arguments.
pub(crate) fn has_pattern(topics: &[String]) -> bool {
    topics.iter().any(|topic| topic.contains('*'))
}

/// Keeps the entries whose topic one of the patterns matches.
///
/// # Errors
/// A pattern matches none: it may be misspelt.
pub(crate) fn keep_matching<T>(
    entries: &mut Vec<T>,
    patterns: &[String],
    topic: impl Fn(&T) -> &str,
) -> anyhow::Result<()> {
    let is_unmatched = |pattern: &&String| !entries.iter().any(|entry| matches(pattern, topic(entry)));
    if let Some(pattern) = patterns.iter().find(is_unmatched) {
        anyhow::bail!(
            "no topic matches {}; without a name, all are listed",
            text::shell_word(pattern)
        );
    }
    entries.retain(|entry| patterns.iter().any(|pattern| matches(pattern, topic(entry))));
    Ok(())
}
