//! `--topic` with `--set`: a change of single settings of topics that exist, without a manifest.
use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, anyhow};
use clap::Args;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use tidemark_core::contract::{DesiredTopic, ProblemCode, TrimPolicy, Verdict, Warning, WarningKind};
use tidemark_core::keys::TopicKey;
use tidemark_core::names::matches;
use tidemark_core::reason::Reason;
use tidemark_core::settings::Overrides;
use tidemark_core::storage::StorageError;
use tidemark_core::survey::{ManagedBy, TopicSurvey};
use tidemark_core::text;
use tidemark_core::units::parse_duration_ms;
use tidemark_resource::accepted_loss::AcceptedLoss;
use tidemark_resource::target::Target;

use super::defaults::BrokerDefaults;
use super::planner::MAX_CONCURRENT_PLANS;
use super::reader_flags::GivenReaders;
use crate::complete::topic_names;
use crate::flags::repeated::DEFAULT;
use crate::output::note;
use crate::plan::planned::{Planned, WrittenIn};

/// The one field beside the settings that `--set` takes.
pub(crate) const TRIM_KEY: &str = "trim.olderThan";
/// The topics and their new settings.
#[derive(Debug, Args)]
pub struct SettingsFlags {
    /// A topic to change, in which * stands for any characters; repeatable
    #[arg(long, value_name = "TOPIC", requires = "settings", group = "subject", add = topic_names())]
    topic: Vec<String>,
    /// A setting or trim.olderThan, with the units of a manifest; KEY=default removes it; repeatable
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = setting, requires = "topic")]
    settings: Vec<(String, String)>,
}

pub(super) fn setting(text: &str) -> anyhow::Result<(String, String)> {
    let (key, value) = text
        .split_once('=')
        .context("a setting is KEY=VALUE, such as retention.ms=1d")?;
    Ok((key.to_owned(), value.to_owned()))
}

/// A storage that checks settings, whoever owns the topic.
pub trait SettingsPlanner {
    /// Whose rules its settings follow.
    const TARGET: Target = Target::Engine;
    /// How many topics inherit a default side by side.
    const TOPICS_AT_A_TIME: usize = MAX_CONCURRENT_PLANS;

    /// The values that the brokers have for the defaults of these settings. An engine has one for each.
    async fn broker_defaults(
        &self,
        _keys: &[&TopicKey],
        _topics: &[String],
    ) -> anyhow::Result<BrokerDefaults> {
        Ok(BrokerDefaults::default())
    }

    /// The brokers that hold a replica of a topic.
    fn brokers_of(&self, _topic: &str) -> BTreeSet<i32> {
        BTreeSet::new()
    }

    /// The resource that manages a topic, where a plan of single settings does not go by its readers.
    fn manager_of(&self, _topic: &str) -> Option<&ManagedBy> {
        None
    }

    /// The desired state that leaves a topic as it is; `None` if there is no such topic.
    async fn in_force(&self, topic: &str) -> anyhow::Result<Option<DesiredTopic>>;

    /// The verdict on a desired state without an owner, for a topic that has the overrides `former`.
    async fn settings(
        &self,
        topic: &str,
        former: &Overrides,
        desired: &DesiredTopic,
    ) -> anyhow::Result<Verdict>;
}

/// The plan of one topic.
#[derive(Debug)]
pub struct PlannedSettings {
    /// What it had.
    pub former: DesiredTopic,
    /// What it would have, with the readers that count for this change.
    pub desired: DesiredTopic,
    /// Whether it is to be trimmed once.
    pub is_trim_asked: bool,
    /// Whether an engine is to store all of `desired`, and not its settings alone.
    pub replaces_spec: bool,
    pub addition: Option<Addition>,
    pub planned: Planned,
}

/// What a manifest adds by a request of its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Addition {
    Topic,
    /// Up to this number.
    Partitions(i32),
}

impl PlannedSettings {
    /// A verdict that leads to no write.
    pub(super) fn without_change(planned: Planned) -> Self {
        Self {
            former: DesiredTopic::default(),
            desired: DesiredTopic::default(),
            is_trim_asked: false,
            replaces_spec: false,
            addition: None,
            planned,
        }
    }
}

/// What `--set` asks for.
#[derive(Debug, Default)]
struct AskedSettings {
    /// Canonical values, or [`DEFAULT`].
    values: Overrides,
    trim: AskedTrim,
}

#[derive(Debug, Clone, Copy, Default)]
enum AskedTrim {
    #[default]
    AsItIs,
    Off,
    On(TrimPolicy),
}

impl SettingsFlags {
    /// Whether `--topic` is given.
    pub(crate) fn is_given(&self) -> bool {
        !self.topic.is_empty()
    }

    /// The topics that are named, and those of the `listed` ones that a pattern matches. They are listed only for a
    /// pattern.
    ///
    /// # Errors
    /// They cannot be listed, or a pattern matches none: it may be misspelt.
    pub async fn topics(
        &self,
        listed: impl Future<Output = anyhow::Result<Vec<String>>>,
    ) -> anyhow::Result<Vec<String>> {
        self.note_repeated_keys();
        if let Some(list) = self.topic.iter().find(|name| name.contains(',')) {
            anyhow::bail!(
                "--topic {} is no topic name; repeat --topic for each",
                text::shell_word(list)
            );
        }
        let (patterns, names): (Vec<&String>, _) = self.topic.iter().partition(|name| name.contains('*'));
        let mut topics: BTreeSet<String> = names.into_iter().cloned().collect();
        let listed = if patterns.is_empty() {
            Vec::new()
        } else {
            listed.await?
        };
        for pattern in patterns {
            let mut matching = listed.iter().filter(|topic| matches(pattern, topic)).peekable();
            anyhow::ensure!(
                matching.peek().is_some(),
                "--topic {} matches no topic; `tidemark topics` with the same address lists them",
                text::shell_word(pattern)
            );
            topics.extend(matching.cloned());
        }
        Ok(topics.into_iter().collect())
    }

    /// Warns of each key that `--set` gives different values.
    fn note_repeated_keys(&self) {
        let last: BTreeMap<&String, &String> =
            self.settings.iter().map(|(key, value)| (key, value)).collect();
        for (key, value) in last {
            if self
                .settings
                .iter()
                .any(|(other, given)| other == key && given != value)
            {
                let (key, value) = (text::shell_word(key), text::shell_word(value));
                note(&format!(
                    "--set has {key} more than once; the last value counts: {value}"
                ));
            }
        }
    }

    /// The verdicts of `planner`, which errors call `asked`, on these topics. One that has been deleted since it was
    /// listed, or since it `was_planned` before, is left out.
    ///
    /// # Errors
    /// A value is invalid, a topic that is named does not exist, or storage cannot be asked.
    pub async fn plan<P: SettingsPlanner>(
        &self,
        planner: &P,
        topics: &[String],
        was_planned: bool,
        readers: &GivenReaders<'_>,
        asked: &str,
    ) -> anyhow::Result<Vec<PlannedSettings>> {
        let settings = self.asked(P::TARGET)?;
        let change = AcceptedLoss::of_settings(&settings.values);
        let plan = async |topic: &String| {
            let Some(former) = planner.in_force(topic).await? else {
                let name = text::name(topic);
                anyhow::ensure!(
                    was_planned || !self.topic.contains(topic),
                    "{asked} has no topic {name}; `tidemark topics` with the same address lists them"
                );
                note(&format!(
                    "topic {name} has been deleted meanwhile, and is left out"
                ));
                return Ok(None);
            };
            let mut desired = settings.over(former.clone());
            desired.readers = readers.over(topic, desired.readers, Some(&change));
            let mut verdict = match planner.settings(topic, &former.config, &desired).await {
                // One topic that cannot have these settings does not hide the verdicts on the others.
                Err(error) if topics.len() > 1 && is_invalid(&error) => {
                    Verdict::blocked(Reason::Invalid, error.to_string())
                }
                verdict => verdict.with_context(|| format!("plan {topic}"))?,
            };
            readers.offer_with_file(topic, &change, &mut verdict);
            if let Some(resource) = planner.manager_of(topic).filter(|_| !verdict.changes.is_empty()) {
                verdict.add_warning(format!(
                    "{resource} manages the topic, and may ignore readers or accept a loss; plan its manifest with --file \
                     instead"
                ));
            }
            let is_trim_asked = matches!(settings.trim, AskedTrim::On(_));
            // A pattern can match more than was meant.
            let state = TopicSurvey::new(topic).looks_like_state();
            if let Some(why) = state.filter(|why| is_trim_asked && !warns_of_state(&verdict, why)) {
                verdict.add_warning(format!("{why}, so records that are read may still be needed"));
            }
            anyhow::Ok(Some(PlannedSettings {
                former,
                desired,
                is_trim_asked,
                ..PlannedSettings::without_change(planned(topic, verdict))
            }))
        };
        let plans = stream::iter(topics).map(plan);
        let plans: Vec<_> = plans.buffered(MAX_CONCURRENT_PLANS).try_collect().await?;
        Ok(plans.into_iter().flatten().collect())
    }

    fn asked(&self, target: Target) -> anyhow::Result<AskedSettings> {
        let mut asked = AskedSettings::default();
        for (key, value) in &self.settings {
            let parsed = match (key.as_str(), value.as_str()) {
                (TRIM_KEY, DEFAULT) => {
                    asked.trim = AskedTrim::Off;
                    continue;
                }
                (TRIM_KEY, _) => {
                    let older_than_ms = parse_duration_ms(value)
                        .map_err(|why| anyhow!("--set {TRIM_KEY}: {} {why}", text::shortened(value)))?;
                    asked.trim = AskedTrim::On(TrimPolicy::older_than(older_than_ms));
                    continue;
                }
                _ if key.to_ascii_lowercase().starts_with("trim.") => {
                    anyhow::bail!(
                        "--set {}: trim has no such field; did you mean {TRIM_KEY}?",
                        text::shortened(key)
                    )
                }
                _ if key
                    .replace(['.', '_', '-'], "")
                    .to_ascii_lowercase()
                    .ends_with("minage") =>
                {
                    anyhow::bail!(
                        "--set {}: minAge is no setting of a topic; write it as spec.minAge of a Topic, or as minAge in the \
                     file of --readers",
                        text::shortened(key)
                    )
                }
                (_, DEFAULT) => target.key(key).map(|()| DEFAULT.to_owned()),
                _ => target.setting(key, value),
            };
            let parsed = parsed.map_err(|why| anyhow!("--set {why}"))?;
            asked.values.insert(key.clone(), parsed);
        }
        Ok(asked)
    }
}

impl AskedSettings {
    fn over(&self, mut desired: DesiredTopic) -> DesiredTopic {
        for (key, value) in &self.values {
            match value.as_str() {
                DEFAULT => desired.config.remove(key),
                _ => desired.config.insert(key.clone(), value.clone()),
            };
        }
        match self.trim {
            AskedTrim::AsItIs => {}
            AskedTrim::Off => desired.trim = None,
            AskedTrim::On(trim) => desired.trim = Some(trim),
        }
        desired
    }
}

/// Whether the guard has said itself `why` the topic looks like state, or which program keeps its state there.
fn warns_of_state(verdict: &Verdict, why: &'static str) -> bool {
    let mut of_owner = verdict.warnings_of(&[WarningKind::UnmetRequirement, WarningKind::RestoresTable]);
    of_owner.next().is_some()
        || verdict
            .warnings
            .contains(&Warning::LooksLikeState { why }.to_string())
}

fn is_invalid(error: &anyhow::Error) -> bool {
    error.downcast_ref().and_then(StorageError::code) == Some(ProblemCode::Invalid)
}

pub(super) fn planned(topic: &str, mut verdict: Verdict) -> Planned {
    verdict.advise(topic, false);
    Planned {
        resource: topic.to_owned(),
        topic: topic.to_owned(),
        file: "--set".to_owned(),
        line: 0,
        setting_lines: BTreeMap::new(),
        overlay: None,
        address: None,
        replaced: None,
        is_deletion: false,
        written_in: WrittenIn::Flags,
        verdict,
    }
}
