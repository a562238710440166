//! Converts a Topic to the desired state of the control API.
//!
//! Every value is checked here by the same table and parser as the schema's rules were made from, so a Topic
//! that comes from a directory, or through an API server with an older schema, is checked by the same rules.
//! All errors are reported, not the first only.
use std::fmt;

use tidemark_core::contract::{
    DeclaredReader, DesiredTopic, IgnoredReader, Owner, PartitionConfig, ReadersPolicy, TrimPolicy, WhenNone,
};
use tidemark_core::deletion::DELETION_DELAY_MS;
use tidemark_core::keys::Unit;
use tidemark_core::settings::Overrides;
use tidemark_core::spec_rules::{self, MAX_AGE_MS, MIN_AGE_MS, OLDER_THAN_MS, trim_needs_delete};
use tidemark_core::text::shortened;
use tidemark_core::trim::InvalidTrim;
use tidemark_core::{keys, names, settings, units};

use super::accepted_loss::AcceptedLoss;
use super::bounded::Readable as _;
use super::schema;
use super::target::Target;
use super::topic::{ConfigValue, DeletionPolicy, Readers, Topic, TopicSpec};

/// One step of the way to a field.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PathStep {
    Key(String),
    Index(usize),
}

/// The way to a field, as `kubectl` shows it: `spec.partitionConfig[0].config.retention.ms`.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Path(pub Vec<PathStep>);

impl Path {
    pub fn of(keys: &[&str]) -> Self {
        Self(keys.iter().map(|key| PathStep::Key((*key).to_owned())).collect())
    }

    pub fn key(&self, key: &str) -> Self {
        let mut path = self.clone();
        path.0.push(PathStep::Key(key.to_owned()));
        path
    }

    /// The path one element further.
    pub fn index(&self, index: usize) -> Self {
        let mut path = self.clone();
        path.0.push(PathStep::Index(index));
        path
    }
}

impl fmt::Display for Path {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (position, step) in self.0.iter().enumerate() {
            match step {
                PathStep::Key(key) => {
                    let dot = if position == 0 { "" } else { "." };
                    write!(formatter, "{dot}{}", shortened(key))?;
                }
                PathStep::Index(index) => write!(formatter, "[{index}]")?,
            }
        }
        Ok(())
    }
}

/// A field that cannot stay as it is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    pub path: Path,
    /// Its value as written; empty where the field itself is the error.
    pub value: String,
    /// The rule that it breaks, with the bound.
    pub message: String,
}

impl Violation {
    /// A violation by the field itself, not by its value.
    pub fn of(path: Path, message: impl Into<String>) -> Self {
        Self {
            path,
            value: String::new(),
            message: message.into(),
        }
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.value.as_str() {
            "" => write!(formatter, "{}: {}", self.path, self.message),
            value => write!(formatter, "{}: {value}: {}", self.path, self.message),
        }
    }
}

/// What is invalid in a Topic. Only the first are kept: a manifest can hold a hundred thousand errors.
#[derive(Debug, Default)]
pub struct Violations {
    pub listed: Vec<Violation>,
    pub omitted: usize,
}

impl Violations {
    /// The most that are listed of one Topic.
    const MOST: usize = 50;

    /// Adds one; it is only made if it is kept, because a hint costs more than finding the error.
    pub fn add(&mut self, violation: impl FnOnce() -> Violation) {
        if self.listed.len() < Self::MOST {
            self.listed.push(violation());
        } else {
            self.omitted += 1;
        }
    }

    pub fn count(&self) -> usize {
        self.listed.len().saturating_add(self.omitted)
    }

    /// What was read, unless anything is invalid.
    fn into_result<T>(self, read: T) -> Result<T, Self> {
        if self.count() > 0 { Err(self) } else { Ok(read) }
    }

    /// All in one list, whose end counts those that are not listed.
    pub fn into_list(mut self) -> Vec<Violation> {
        if self.omitted > 0 {
            self.listed.push(Violation::of(
                Path::of(&["spec"]),
                format!("has {} more validation errors", self.omitted),
            ));
        }
        self.listed
    }
}

/// The state that a Topic declares, without a request id.
///
/// # Errors
/// Every field that is out of its range or not what it should be.
pub fn desired(topic: &Topic, owner: Owner) -> Result<DesiredTopic, Vec<Violation>> {
    checked(topic, owner).map_err(Violations::into_list)
}

/// As [`desired`], for callers that add violations of their own.
///
/// # Errors
/// As [`desired`].
pub fn checked(topic: &Topic, owner: Owner) -> Result<DesiredTopic, Violations> {
    let mut errors = Violations::default();
    let spec = Path::of(&["spec"]);
    if let Some(unreadable) = topic.unreadable() {
        errors.add(|| Violation::of(Path::of(&["Topic"]), unreadable));
        return Err(errors);
    }
    if let Err(error) = names::check(topic.topic_name()) {
        let path = match topic.spec.topic_name {
            Some(_) => spec.key("topicName"),
            None => Path::of(&["metadata", "name"]),
        };
        errors.add(|| Violation::of(path, error.to_string()));
    }
    if names::is_internal(topic.topic_name()) {
        let message = names::InvalidName::Internal(topic.topic_name().to_owned()).to_string();
        errors.add(|| Violation::of(spec.key("topicName"), message));
    }
    if let Some(count) = topic.spec.partitions
        && !(1..=schema::MOST_PARTITIONS).contains(&i64::from(count))
    {
        errors.add(|| Violation {
            path: spec.key("partitions"),
            value: count.to_string(),
            message: format!("must be from 1 to {}", schema::MOST_PARTITIONS),
        });
    }
    let config = overrides(
        topic.spec.config.as_ref(),
        Target::for_topic(topic),
        &spec.key("config"),
        &mut errors,
    );
    let partition_config = partition_overrides(topic, &spec.key("partitionConfig"), &mut errors);
    let mut readers = readers(topic.spec.readers.as_ref(), &spec.key("readers"), &mut errors);
    let (trim, max_age_ms) =
        trim_and_max_age(&topic.spec, "spec.trim", &config, &partition_config, &mut errors);
    readers.min_age_ms = min_age_ms(topic.spec.min_age.as_ref(), spec.key("minAge"), &mut errors);
    let deletion_delay_ms = declared_delay_ms(&topic.spec, &mut errors);
    let access = topic.spec.access.clone().unwrap_or_default();
    for (index, rule) in access.iter().enumerate() {
        if let Err(invalid) = rule.check() {
            errors.add(|| {
                Violation::of(
                    spec.key("access").index(index).key(invalid.field),
                    invalid.message,
                )
            });
        }
    }
    if topic.spec.cluster_ref.is_some() {
        // Readers of a cluster can be invisible, so there may be some although none is known.
        let declared = topic.spec.readers.as_ref().and_then(|readers| readers.when_none);
        readers.when_none = declared.unwrap_or(WhenNone::Refuse);
    }
    let mut desired = DesiredTopic {
        owner: Some(owner),
        partitions: topic.spec.partitions,
        replicas: topic.spec.replicas.and_then(|count| i16::try_from(count).ok()),
        config,
        partition_config,
        readers,
        trim,
        max_age_ms,
        accepts_unenforced_access: !access.is_empty() && topic.accepts_unenforced_access(),
        access,
        deletion_policy: topic.deletion_policy(),
        deletion_delay_ms,
        ..DesiredTopic::default()
    };
    desired.accept_loss = AcceptedLoss::of_declared(&desired).text_on(topic);
    errors.into_result(desired)
}

fn overrides(
    config: Option<&std::collections::BTreeMap<String, ConfigValue>>,
    target: Target,
    path: &Path,
    errors: &mut Violations,
) -> Overrides {
    let mut overrides = Overrides::new();
    let before = errors.count();
    for (name, value) in config.into_iter().flatten() {
        let refuse = |value: String, message: String| Violation {
            path: path.key(name),
            value,
            message,
        };
        if !target.takes_key(name) {
            errors.add(|| refuse(String::new(), super::target::unknown_setting(name)));
            continue;
        }
        match value.scalar().and_then(|text| target.value(name, &text)) {
            Ok(text) => _ = overrides.insert(name.clone(), text),
            Err(message) => errors.add(|| refuse(value.to_string(), message)),
        }
    }
    if errors.count() == before
        && target == Target::Engine
        && let Err(error) = settings::canonical(&overrides)
    {
        errors.add(|| Violation::of(path.clone(), error.to_string()));
    }
    overrides
}

fn partition_overrides(topic: &Topic, path: &Path, errors: &mut Violations) -> Vec<PartitionConfig> {
    let mut all: Vec<PartitionConfig> = Vec::new();
    let listed = topic.spec.partition_config.iter().flatten();
    for (index, entry) in listed.enumerate() {
        let path = path.index(index);
        let refuse = |message: String| Violation {
            path: path.key("partition"),
            value: entry.partition.to_string(),
            message,
        };
        if entry.partition < 0 {
            errors.add(|| refuse("must be at least 0".to_owned()));
        } else if let Some(count) = topic.spec.partitions.filter(|count| entry.partition >= *count) {
            errors.add(|| {
                refuse(format!(
                    "must be below spec.partitions, which is {count}; partitions are counted from 0"
                ))
            });
        } else if all.iter().any(|other| other.partition == entry.partition) {
            errors.add(|| refuse("is listed twice".to_owned()));
        }
        let config = overrides(entry.config.as_ref(), Target::Engine, &path.key("config"), errors);
        all.push(PartitionConfig {
            partition: entry.partition,
            config,
        });
    }
    all.retain(|entry| !entry.config.is_empty());
    all.sort_by_key(|entry| entry.partition);
    all
}

/// `spec.trim` and `spec.maxAge`, checked against the settings beside them. Advice calls the former `trim_name`.
pub(super) fn trim_and_max_age(
    spec: &TopicSpec,
    trim_name: &str,
    config: &Overrides,
    partitions: &[PartitionConfig],
    errors: &mut Violations,
) -> (Option<TrimPolicy>, Option<i64>) {
    let (of_trim, of_max_age) = (Path::of(&["spec", "trim"]), Path::of(&["spec", "maxAge"]));
    let max_age = spec.max_age.as_ref();
    let max_age_ms = max_age.and_then(|value| duration_ms(value, MAX_AGE_MS, of_max_age, errors));
    let trim = spec.trim.as_ref().and_then(|trim| {
        let path = of_trim.key("olderThan");
        let older_than_ms = duration_ms(&trim.older_than, OLDER_THAN_MS, path.clone(), errors)?;
        let read_for = trim.read_for.as_ref();
        let policy = TrimPolicy {
            older_than_ms,
            read_for_ms: read_for
                .and_then(|value| duration_ms(value, (0, i64::MAX), of_trim.key("readFor"), errors)),
        };
        if let Some((partition, invalid)) = spec_rules::trim_conflict(policy, config, partitions) {
            let of = partition.map_or_else(String::new, |partition| format!(" of partition {partition}"));
            errors.add(|| match invalid {
                InvalidTrim::NotBelowRetention { retention_ms, .. } => Violation {
                    path,
                    value: trim.older_than.to_string(),
                    message: format!(
                        "must be below retention.ms{of}, which is {}; lower it, or raise retention.ms",
                        units::show_duration_ms(retention_ms)
                    ),
                },
                InvalidTrim::CleanupPolicy if partition.is_some() => Violation::of(
                    of_trim,
                    format!("in the settings{of} too, it {}", trim_needs_delete(trim_name)),
                ),
                InvalidTrim::CleanupPolicy => Violation::of(of_trim, trim_needs_delete(trim_name)),
                InvalidTrim::Negative(_) => Violation::of(path, "must be at least 0"),
                InvalidTrim::BelowMinAge { .. } => Violation::of(path, "must be at least minAge"),
            });
        }
        Some(policy)
    });
    (trim, max_age_ms)
}

pub(super) fn min_age_ms(value: Option<&ConfigValue>, path: Path, errors: &mut Violations) -> Option<i64> {
    duration_ms(value?, MIN_AGE_MS, path, errors)
}

fn declared_delay_ms(spec: &TopicSpec, errors: &mut Violations) -> Option<i64> {
    let path = Path::of(&["spec", "deletionDelay"]);
    duration_ms(spec.deletion_delay.as_ref()?, DELETION_DELAY_MS, path, errors)
}

/// For how long the deletion of a Topic keeps a topic that it deletes, ms, whatever else is invalid in it.
///
/// # Errors
/// `spec.deletionDelay` is invalid.
pub fn deletion_delay_ms(topic: &Topic) -> Result<Option<i64>, Violations> {
    if topic.deletion_policy() == DeletionPolicy::Retain {
        return Ok(None);
    }
    let mut errors = Violations::default();
    let delay_ms = declared_delay_ms(&topic.spec, &mut errors);
    errors.into_result(delay_ms)
}

fn duration_ms(value: &ConfigValue, range: (i64, i64), path: Path, errors: &mut Violations) -> Option<i64> {
    let read = value.scalar();
    let read = read.and_then(|text| match keys::parse_number(&text, Unit::Ms, range) {
        Ok(0) if range == schema::BEHIND_AT_MOST => Err(schema::NEVER_BEHIND.to_owned()),
        read => read,
    });
    read.map_err(|message| {
        errors.add(|| Violation {
            path,
            value: value.to_string(),
            message,
        });
    })
    .ok()
}

pub(super) fn readers(readers: Option<&Readers>, path: &Path, errors: &mut Violations) -> ReadersPolicy {
    let Some(readers) = readers else {
        return ReadersPolicy::default();
    };
    let headroom = readers.headroom.as_ref();
    let headroom_ms =
        headroom.and_then(|value| duration_ms(value, (0, i64::MAX), path.key("headroom"), errors));
    let declared = readers.declared.iter().flatten().enumerate();
    let declared = declared.filter_map(|(index, reader)| {
        let path = path.key("declared").index(index).key("behindAtMost");
        Some(DeclaredReader {
            name: reader.name.clone(),
            behind_at_most_ms: duration_ms(&reader.behind_at_most, schema::BEHIND_AT_MOST, path, errors)?,
        })
    });
    let declared = declared.collect();
    let ignored = readers.ignored.iter().flatten().map(|ignored| IgnoredReader {
        group: ignored.group.clone(),
        reason: ignored.reason.clone().unwrap_or_default(),
    });
    ReadersPolicy {
        on_loss: readers.on_loss.unwrap_or_default(),
        headroom_ms,
        when_none: readers.when_none.unwrap_or_default(),
        required: readers.required.clone().unwrap_or_default(),
        ignored: ignored.collect(),
        declared,
        commit_last_read: readers.commit_last_read.clone().unwrap_or_default(),
        ..ReadersPolicy::default()
    }
}

/// The policy that a `spec.readers` amounts to by itself.
///
/// # Errors
/// Every field that is out of its range.
pub fn readers_policy(spec: &Readers) -> Result<ReadersPolicy, Vec<Violation>> {
    let mut errors = Violations::default();
    let policy = readers(Some(spec), &Path::of(&["spec", "readers"]), &mut errors);
    errors.into_result(policy).map_err(Violations::into_list)
}

/// The policy of a spec's readers, with `spec.minAge`.
///
/// # Errors
/// Every field that is out of its range.
pub fn policy_of(spec: &TopicSpec) -> Result<ReadersPolicy, Vec<Violation>> {
    checked_policy(spec).map_err(Violations::into_list)
}

fn checked_policy(spec: &TopicSpec) -> Result<ReadersPolicy, Violations> {
    let mut errors = Violations::default();
    let min_age_ms = min_age_ms(spec.min_age.as_ref(), Path::of(&["spec", "minAge"]), &mut errors);
    let policy = readers(
        spec.readers.as_ref(),
        &Path::of(&["spec", "readers"]),
        &mut errors,
    );
    errors.into_result(ReadersPolicy { min_age_ms, ..policy })
}

/// The guard's settings by which the topic of a deleted Topic goes: those that it declares now. Of an invalid spec and
/// the one that was `applied` last, the more protective counts.
///
/// # Errors
/// What would protect records is itself invalid.
pub fn readers_of_deletion(
    topic: &Topic,
    owner: &Owner,
    applied: &ReadersPolicy,
) -> Result<ReadersPolicy, Violations> {
    match checked(topic, owner.clone()) {
        Ok(desired) => Ok(desired.readers),
        Err(violations) if topic.unreadable().is_some() => Err(violations),
        Err(_) => Ok(applied.clone().stricter(&checked_policy(&topic.spec)?)),
    }
}

#[cfg(test)]
mod tests;
