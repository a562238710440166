//! `tidemark topics`: size, retention and readers of each topic, and how far its retention can be lowered.
use std::cmp::Reverse;
use std::time::Duration;

use anyhow::anyhow;
use clap::{Args, ValueEnum};
use tidemark_core::contract::PolicyRules;
use tidemark_core::survey::{
    CommandLines, DirectorySurvey, Survey, SurveyPage, SurveyProblem, SurveyQuery, TopicSurvey,
};
use tidemark_core::telemetry::clock::millis;
use tidemark_core::text;
use tidemark_kafka::survey::SurveyDepth;
use tidemark_operator::backend::engine::ControlClient;
use tidemark_operator::backend::engine_survey;

use self::report::TopicsReport;
use crate::ExitStatus;
use crate::complete::topic_names;
use crate::flags::backend::BackendFlags;
use crate::flags::engine_flags::duration;
use crate::flags::given::{GivenFlags, PlanWords};
use crate::flags::readers::IgnoredGroups;
use crate::flags::readers::PublishedFlag;
use crate::flags::rules::RulesFile;
use crate::flags::shared::runtime;
use crate::output::{columns, note, show};
use crate::surveying::{AdviceTerms, LastReadGroups, SurveySource, has_pattern, keep_matching};

mod by_broker;
mod report;
mod steps;
mod table;

const EXAMPLES: &str = "\
Examples:
  tidemark topics --kafka localhost:9092                 every topic, the closest to a loss first
  tidemark topics --kafka localhost:9092 --sort saving   where a lower retention frees most
  tidemark topics --kafka localhost:9092 --by broker     how full each disk is, and what frees it
  tidemark topics --sort trim --trim-older-than 2d       where spec.trim frees most
  tidemark topics orders payments --ignore-group 'console-consumer-*'
  tidemark topics -o json | jq '.findings[]'

SIZE counts all replicas. HEADROOM is how long the reader closest to a loss may stop before it loses a
record. ADVISED is a lower retention.ms under which every known reader may stop for --outage, and FREES is
what it would free. Nothing is advised for a topic that seems to hold state, whose records are needed again
after they are read. Piped output also has LOWEST SAFE, a retention.ms a few minutes above the least that
passes now, with no time for an outage, and SAVING, what that would free. TRIM SAVES is what spec.trim
would free now, with an olderThan of about a tenth of retention.ms; unread records still stay for the full
retention.ms. ≥ marks a lower bound. Readers that commit no offsets are invisible on a Kafka cluster.

It changes nothing. Exit code: 0 done, 1 error, or readers may be missing; nothing is recommended then.";

/// A bare number would be milliseconds, and advice for such an outage is not safe.
fn outage(text: &str) -> anyhow::Result<Duration> {
    anyhow::ensure!(
        text.ends_with(char::is_alphabetic),
        "a duration with its unit, such as 3d"
    );
    duration(text)
}

/// The order of the rows. Equal ones are sorted by name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum TopicsSort {
    /// The closest to a loss first
    Headroom,
    /// The largest first
    Size,
    /// The largest saving first
    Saving,
    /// The largest saving by trim first
    Trim,
    /// By name
    Name,
}

/// What has a row.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum TopicsBy {
    Topic,
    Broker,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum TopicsFormat {
    /// Human-readable text
    Table,
    /// One JSON object with all topics and findings
    Json,
}

/// Which topics are shown, and how.
#[derive(Debug, Args)]
pub struct TopicsView {
    // First: each later field takes its values out of the matches.
    #[command(flatten)]
    typed: PlanWords,
    #[command(flatten)]
    given: GivenFlags,
    /// The topics, in which * stands for any characters; all except internal topics when left out
    #[arg(value_name = "TOPIC", add = topic_names())]
    pub(crate) topics: Vec<String>,
    /// A row for each topic, or for each log directory of a broker
    #[arg(long, value_enum, default_value = "topic", value_name = "ROW")]
    by: TopicsBy,
    /// The order of the rows
    #[arg(long, value_enum, default_value = "headroom", value_name = "ORDER")]
    sort: TopicsSort,
    /// How long readers must be able to stop under an advised retention.ms [default: 3d]
    #[arg(long, value_name = "DURATION", value_parser = outage)]
    outage: Option<Duration>,
    /// Show every row and finding, with whole names
    #[arg(long)]
    all: bool,
    /// Show what spec.trim would free with this olderThan, on the topics whose retention.ms is longer
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    trim_older_than: Option<Duration>,
    /// Output format
    #[arg(short, long, value_enum, default_value = "table", value_name = "FORMAT")]
    output: TopicsFormat,
    #[command(flatten)]
    ignored: IgnoredGroups,
}

/// Show size, retention, slowest reader and advised retention of each topic
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct TopicsCommand {
    #[command(flatten)]
    view: TopicsView,
    #[command(flatten)]
    last_read: LastReadGroups,
    #[command(flatten)]
    published: PublishedFlag,
    #[command(flatten)]
    rules: RulesFile,
    #[command(flatten)]
    backend: BackendFlags,
}

impl TopicsCommand {
    /// Prints them on standard output.
    ///
    /// # Errors
    /// When the engine or the cluster does not answer or has no such topic, and where readers may be missing.
    pub fn run(self) -> anyhow::Result<ExitStatus> {
        let (view, backend) = (&self.view, self.backend.backend());
        backend.announce();
        view.note_ignored();
        if view.is_by_broker() {
            return view.ended(&runtime()?.block_on(by_broker::run(&self, backend))?);
        }
        let (survey, source) = runtime()?.block_on(async {
            let policy = self.last_read.over(view.ignored.policy());
            let terms = AdviceTerms {
                trim_floor_ms: view.trim_older_than.map(millis),
                outage_ms: view.outage.map(millis),
            };
            let source = SurveySource::new(
                backend,
                SurveyDepth::Full,
                policy,
                &self.rules,
                terms,
                self.published,
            )
            .await?;
            let survey = source.survey(&view.topics).await?;
            anyhow::Ok((survey, source.name().to_owned()))
        })?;
        view.show_topics(source, &survey, (&view.typed.words).into())?;
        view.ended(&survey)
    }
}

impl TopicsView {
    pub(crate) fn is_by_broker(&self) -> bool {
        self.by == TopicsBy::Broker
    }

    /// Names the typed flags that have no effect.
    pub(crate) fn note_ignored(&self) {
        if self.is_by_broker() {
            self.given
                .note_ignored_fields(&["sort", "outage"], "with --by broker");
        }
    }

    /// The flags by which a command counts the same readers, on the brokers at `address` if there is one.
    pub(crate) fn flags_for(&self, address: Option<&str>) -> String {
        let kafka = address.map(|address| text::flag_with("kafka", address));
        let words = format!("{} {}", kafka.unwrap_or_default(), self.typed.reader_words);
        words.trim().to_owned()
    }

    /// Surveys the topics through a control API.
    pub(crate) async fn ask(&self, api: &ControlClient, rules: PolicyRules) -> anyhow::Result<SurveyPage> {
        let is_pattern = has_pattern(&self.topics);
        let query = SurveyQuery {
            topics: if is_pattern {
                Vec::new()
            } else {
                self.topics.clone()
            },
            after: None,
            advice: true,
            ignored: self.ignored.ignored(),
            trim_older_than_ms: self.trim_older_than.map(millis),
            outage_ms: self.outage.map(millis),
            rules,
            directories: self.is_by_broker(),
        };
        let mut page = engine_survey::survey(api, &query).await?;
        if is_pattern {
            keep_matching(&mut page.survey.topics, &self.topics, |topic| &topic.name)?;
            for directory in &mut page.directories {
                directory.keep_topics_of(&page.survey);
            }
        }
        Ok(page)
    }

    /// Prints a row for each topic, and the findings.
    pub(crate) fn show_topics(
        &self,
        source: String,
        survey: &Survey,
        lines: CommandLines<'_>,
    ) -> anyhow::Result<()> {
        let (topics, findings) = (self.sort.sorted(survey), survey.findings(lines));
        show(&match self.output {
            TopicsFormat::Table => {
                let full = survey.full_volume().map(|_| lines);
                let last_resort = full.map_or_default(|lines| {
                    let volume = DirectorySurvey::of_engine(survey);
                    steps::lossy(
                        &Vec::from_iter(&volume.topics),
                        lines,
                        columns().unwrap_or(usize::MAX),
                    )
                });
                table::text(&topics, &findings, full, survey.at_ms, self.sort, self.all) + &last_resort
            }
            TopicsFormat::Json => {
                let report = TopicsReport::new(source, survey, &topics, &findings);
                text::escaped_json(&serde_json::to_string_pretty(&report)?) + "\n"
            }
        })?;
        Ok(())
    }

    /// Names what the survey could not read.
    pub(crate) fn ended(&self, survey: &Survey) -> anyhow::Result<ExitStatus> {
        let readers = survey.topics.iter().flat_map(|topic| &topic.readers);
        self.ignored
            .note_unmatched(readers.map(|reader| reader.name.as_str()));
        // A full volume is part of the output.
        let problems = survey
            .problems
            .iter()
            .filter(|one| !matches!(one, SurveyProblem::FullVolume(_)));
        problems.for_each(|problem| note(problem.sentence()));
        if survey.incomplete.is_empty() {
            return Ok(ExitStatus::Done);
        }
        Err(anyhow!(
            "readers may be missing, so nothing is recommended: {}",
            survey.incomplete.join("; ")
        ))
    }
}

impl TopicsSort {
    fn sorted(self, survey: &Survey) -> Vec<&TopicSurvey> {
        let mut topics: Vec<&TopicSurvey> = survey.topics.iter().collect();
        match self {
            Self::Headroom => topics.sort_by_cached_key(|topic| topic.urgency()),
            Self::Size => topics.sort_by_cached_key(|topic| Reverse(topic.size_bytes())),
            Self::Saving => topics.sort_by_key(|topic| {
                Reverse((
                    topic.advice.and_then(|advice| advice.saving_bytes),
                    topic.saving_bytes,
                ))
            }),
            Self::Trim => {
                topics.sort_by_key(|topic| Reverse(topic.trim_advice.and_then(|advice| advice.saving_bytes)))
            }
            Self::Name => {}
        }
        topics
    }
}
