//! `spec.readers` and `spec.minAge` by patterns of topic names: the file of `--readers`, and `spec.rules` of a
//! KafkaCluster.
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tidemark_core::contract::{OnLoss, PolicyRule, PolicyRules, ReadersPolicy};
use tidemark_core::names;
use tidemark_core::names::matches;
use tidemark_core::text::shortened;

use super::accepted_loss::AcceptedLoss;
use super::cluster_manifest::ClusterManifest;
use super::desired::{self, Path, Violation, Violations};
use super::kafka_cluster::KafkaCluster;
use super::manifest::ValidationError;
use super::schema;
use super::topic::{ConfigValue, Readers, Topic, TopicSpec};
use crate::manifest::document::{self, Node, Value};
use crate::manifest::{check, object};

const TOPICS: &str = "topics";
const READERS: &str = "readers";
const ACCEPT_LOSS: &str = "acceptLoss";

const MIN_AGE: &str = "minAge";

/// Defaults for the topics that some patterns match.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct TopicRule {
    /// Names of topics, in which * stands for any characters.
    #[schemars(schema_with = "schema::topic_patterns")]
    pub topics: Vec<String>,
    /// Defaults for spec.readers. Lists are joined; for a single value, the first matching entry that sets it
    /// wins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub readers: Option<Readers>,
    /// Lower bound for spec.minAge of these topics; in milliseconds or with a unit: 365d.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::min_age")]
    pub min_age: Option<ConfigValue>,
}

impl TopicRule {
    /// A rule that is known to be valid, as the guard takes it.
    pub fn policy(&self) -> PolicyRule {
        let violations = &mut Violations::default();
        let min_age_ms = desired::min_age_ms(self.min_age.as_ref(), Path::default(), violations);
        self.parsed(min_age_ms, &Path::default(), violations)
    }

    fn parsed(&self, min_age_ms: Option<i64>, path: &Path, violations: &mut Violations) -> PolicyRule {
        PolicyRule {
            topics: self.topics.clone(),
            readers: ReadersPolicy {
                min_age_ms,
                ..desired::readers(self.readers.as_ref(), &path.key(READERS), violations)
            },
            when_none: self.readers.as_ref().and_then(|readers| readers.when_none),
        }
    }
}

/// What rules give one topic.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct TopicDefaults {
    pub readers: Readers,
    pub min_age: Option<ConfigValue>,
}

impl TopicDefaults {
    /// By the `rules` that cover the topic, and then by `readers`.
    pub fn for_topic(rules: &[TopicRule], readers: Option<&Readers>, topic: &str) -> Self {
        let covering = || {
            rules
                .iter()
                .filter(|rule| rule.topics.iter().any(|pattern| matches(pattern, topic)))
        };
        let all = covering().filter_map(|rule| rule.readers.as_ref()).chain(readers);
        Self {
            readers: all.fold(Readers::default(), Readers::with_defaults),
            min_age: covering().map(|rule| rule.min_age.clone()).fold(None, longer),
        }
    }

    /// With the required and declared readers of `other`, and the longer `minAge`.
    #[must_use]
    pub fn with_protection_of(self, other: Self) -> Self {
        let protection = Readers {
            required: other.readers.required,
            declared: other.readers.declared,
            ..Readers::default()
        };
        Self {
            readers: self.readers.with_defaults(&protection),
            min_age: longer(self.min_age, other.min_age),
        }
    }

    /// The guard's settings that they amount to by themselves.
    ///
    /// # Errors
    /// Every value that is invalid.
    pub fn policy(&self) -> Result<ReadersPolicy, Vec<Violation>> {
        desired::policy_of(&self.under(Topic::new("", TopicSpec::default())).spec)
    }

    /// The Topic with these under its own values, for a check; never to be written back.
    pub fn under(&self, topic: Topic) -> Topic {
        let mut topic = topic.with_reader_defaults(&self.readers);
        topic.spec.min_age = longer(topic.spec.min_age.take(), self.min_age.clone());
        topic
    }
}

/// One that is invalid counts as the longer, so that it is reported and not dropped.
fn longer(one: Option<ConfigValue>, other: Option<ConfigValue>) -> Option<ConfigValue> {
    let ms =
        |value: &ConfigValue| desired::min_age_ms(Some(value), Path::default(), &mut Violations::default());
    other
        .into_iter()
        .chain(one)
        .max_by_key(|value| ms(value).unwrap_or(i64::MAX))
}

/// The entries of one file, in its order.
#[derive(Debug, Clone, Default)]
pub struct ReaderRules {
    written: Vec<TopicRule>,
    policies: PolicyRules,
    /// Topics, each with the words of an [`AcceptedLoss`].
    accepted: Vec<(String, String)>,
    /// What the file is, if it is not a list.
    cluster: Option<Box<KafkaCluster>>,
}

impl ReaderRules {
    /// Reads a list of entries with `topics`, `readers`, `minAge` and `acceptLoss`, or manifests with one KafkaCluster.
    ///
    /// # Errors
    /// Every validation error, with its line.
    pub fn read(text: &str) -> Result<Self, Vec<ValidationError>> {
        Self::parse(text).map_err(|mut errors| {
            if let Some(first) = errors.first_mut() {
                first.message.extend(document::no_break_space(text));
            }
            errors
        })
    }

    fn parse(text: &str) -> Result<Self, Vec<ValidationError>> {
        let at = |line, message: &str| Err(vec![ValidationError::at(line, message)]);
        let documents = document::documents(text);
        let mut clusters = documents.iter().flatten().filter_map(ClusterManifest::read);
        if let Some(first) = clusters.next().filter(|_| documents.iter().all(Result::is_ok)) {
            return match clusters.next() {
                Some(second) => at(second.line, "is a second KafkaCluster; give a file with one"),
                None => first.cluster.map(Self::of_cluster),
            };
        }
        if let Some(Err(invalid)) = documents.iter().find(|document| document.is_err()) {
            return at(invalid.line, &invalid.message);
        }
        let node = match documents.as_slice() {
            [Ok(node)] if matches!(node.value, Value::List(_)) => node,
            _ => {
                let message = "must be one list, such as `- {topics: [orders], readers: {required: [billing]}}`, or a KafkaCluster";
                return at(1, message);
            }
        };
        let mut violations = Violations::default();
        let mut rules = Self::default();
        for (index, entry) in node.items().iter().enumerate() {
            rules.add(entry, &Path::default().index(index), &mut violations);
        }
        if violations.count() == 0 {
            return Ok(rules);
        }
        let located = |violation| object::located(node, violation);
        Err(violations.listed.into_iter().map(located).collect())
    }

    /// `spec.rules`, and then `spec.readers` for all topics. As in any file of rules, `onLoss` accepts no loss.
    fn of_cluster(cluster: KafkaCluster) -> Self {
        let for_all = cluster.spec.readers.clone().map(|readers| TopicRule {
            topics: vec!["*".to_owned()],
            readers: Some(readers),
            min_age: None,
        });
        let mut written = Vec::from_iter(cluster.spec.rules.iter().cloned().chain(for_all));
        for readers in written.iter_mut().filter_map(|rule| rule.readers.as_mut()) {
            readers.on_loss = None;
        }
        Self {
            policies: PolicyRules(written.iter().map(TopicRule::policy).collect()),
            written,
            accepted: Vec::new(),
            cluster: Some(Box::new(cluster)),
        }
    }

    /// The KafkaCluster that they were read from.
    pub fn cluster(&self) -> Option<&KafkaCluster> {
        self.cluster.as_deref()
    }

    /// What they make of the policy of a topic.
    pub fn policies(&self) -> &PolicyRules {
        &self.policies
    }

    /// The entries as they are written.
    pub fn written(&self) -> &[TopicRule] {
        &self.written
    }

    /// What they give the manifest of a topic.
    pub fn defaults_for(&self, topic: &str) -> TopicDefaults {
        TopicDefaults::for_topic(&self.written, None, topic)
    }

    /// Whether an entry accepts that this change of the topic loses records.
    pub fn accepts(&self, topic: &str, accepted_loss: &AcceptedLoss) -> bool {
        self.accepted
            .iter()
            .any(|(name, words)| name == topic && accepted_loss.is_written_as(words))
    }

    fn add(&mut self, entry: &Node, path: &Path, violations: &mut Violations) {
        object::only(entry, path, &[TOPICS, READERS, MIN_AGE, ACCEPT_LOSS], violations);
        if let Some(second) = entry.repeated() {
            violations.add(|| Violation::of(path.key(&second.name), check::given_twice(second)));
        }
        let patterns = entry.items_at(&[TOPICS]);
        let topics: Vec<String> = patterns
            .iter()
            .filter_map(Node::as_text)
            .map(str::to_owned)
            .collect();
        if topics.is_empty() || topics.len() < patterns.len() {
            let message = "must be a list of names, in which * stands for any characters: [orders, 'shop.*']";
            violations.add(|| Violation::of(path.key(TOPICS), message));
        }
        for (index, pattern) in topics.iter().enumerate() {
            if let Err(invalid) = names::check(&pattern.replace('*', "x")) {
                let why = match invalid {
                    names::InvalidName::Character(_, odd) => {
                        format!("{odd}; allowed are ASCII letters, digits, '.', '_', '-' and *")
                    }
                    invalid => invalid.to_string(),
                };
                violations.add(|| Violation {
                    path: path.key(TOPICS).index(index),
                    value: shortened(pattern),
                    message: format!("cannot be the name of a topic: {why}"),
                });
            }
        }
        let min_age = entry
            .field(MIN_AGE)
            .and_then(|field| serde_json::from_value(field.node.json()).ok());
        let min_age_ms = desired::min_age_ms(min_age.as_ref(), path.key(MIN_AGE), violations);
        if entry.field(MIN_AGE).is_some() && min_age.is_none() {
            violations.add(|| Violation::of(path.key(MIN_AGE), "must be a duration, such as 365d"));
        }
        let readers = entry
            .at(&[READERS])
            .map(|node| readers(node, &path.key(READERS), violations))
            .unwrap_or_default();
        let accept_loss = entry.field(ACCEPT_LOSS).map(|field| field.node.as_text());
        if !topics.is_empty() && entry.fields().len() == 1 {
            let message =
                format!("has only {TOPICS}; add {READERS}, {MIN_AGE} or {ACCEPT_LOSS}, or remove it");
            violations.add(|| Violation::of(path.clone(), message));
        }
        let is_one_topic = matches!(topics.as_slice(), [topic] if !topic.contains('*'));
        let invalid = match accept_loss {
            Some(None) => Some("must be the text that the blocked plan prints, such as deletion"),
            Some(Some(_)) if !is_one_topic => Some("needs an entry with one topic, without *"),
            _ => None,
        };
        if let Some(message) = invalid {
            violations.add(|| Violation::of(path.key(ACCEPT_LOSS), message));
        }
        let accepted = topics
            .first()
            .cloned()
            .zip(accept_loss.flatten().map(str::to_owned));
        self.accepted.extend(accepted);
        let rule = TopicRule {
            topics,
            readers: Some(readers),
            min_age,
        };
        self.policies.0.push(rule.parsed(min_age_ms, path, violations));
        self.written.push(rule);
    }
}

fn readers(node: &Node, path: &Path, violations: &mut Violations) -> Readers {
    let mut found = Violations::default();
    let readers = check::readers(node, &mut found);
    if let Some(on_loss) = readers.on_loss.filter(|on_loss| *on_loss != OnLoss::Refuse) {
        found.add(|| Violation {
            path: Path::of(&["onLoss"]),
            value: shortened(&format!("{on_loss:?}")),
            message: format!("would outlast the change; remove it, or accept one loss with {ACCEPT_LOSS}"),
        });
    }
    for mut violation in found.listed {
        violation.path = Path([path.0.clone(), violation.path.0].concat());
        violations.add(|| violation);
    }
    readers
}
