//! The Topic that declares a topic as it is. Pure.
use std::collections::BTreeMap;

use anyhow::ensure;
use tidemark_core::access::UNENFORCED_ACCESS_ANNOTATION;
use tidemark_core::contract::{DeletionPolicy, OnLoss, ReadersPolicy, WhenNone};
use tidemark_core::keys::{self, ConfigType, RETENTION_MS};
use tidemark_core::max_age::show_max_age;
use tidemark_core::settings::Overrides;
use tidemark_core::units;
use tidemark_kafka::clamp_mark::is_clamp;
use tidemark_resource::target::Target;
use tidemark_resource::topic::{
    ClusterRef, ConfigValue, IgnoredGroup, PartitionOverrides, ReaderDeclaration, Readers, Topic, TopicSpec,
    Trim,
};

use super::source::ExistingTopic;

/// The longest name of a resource.
const MAX_NAME_LENGTH: usize = 253;
/// The longest name of a namespace.
const MAX_NAMESPACE_LENGTH: usize = 63;
/// The longest name that is kept. The names of its manifest and of its status file must fit 255 bytes.
const MAX_KEPT_LENGTH: usize = 200;
/// A reassignment sets these and removes them again; declared, they would be put back.
const THROTTLES: [&str; 2] = [
    "follower.replication.throttled.replicas",
    "leader.replication.throttled.replicas",
];

/// The Topic, and a sentence on each override that it leaves out. An apply leaves those as they are.
pub fn topic(
    existing: &ExistingTopic,
    target: Target,
    cluster_ref: Option<ClusterRef>,
) -> (Topic, Vec<String>) {
    let ExistingTopic { name, state } = existing;
    let mut left_out = Vec::new();
    let mut config = |overrides: &Overrides| non_empty_map(config(overrides, target, &mut left_out));
    let partitions = state.partition_config.iter().map(|entry| PartitionOverrides {
        partition: entry.partition,
        config: config(&entry.config),
    });
    let partition_config = non_empty(partitions.collect());
    let resource = resource_name(existing);
    let spec = TopicSpec {
        topic_name: (resource != *name).then(|| name.clone()),
        cluster_ref,
        partitions: state.partitions,
        replicas: state.replicas.map(i32::from),
        config: config(&state.config),
        partition_config,
        trim: state.trim.map(|trim| Trim {
            older_than: duration(trim.older_than_ms),
            read_for: trim.read_for_ms.map(duration),
        }),
        max_age: state.max_age_ms.map(|ms| ConfigValue::Text(show_max_age(ms))),
        min_age: state.readers.min_age_ms.map(duration),
        readers: readers(&state.readers),
        access: non_empty(state.access.clone()),
        deletion_policy: Some(DeletionPolicy::Retain),
        ..TopicSpec::default()
    };
    let mut topic = Topic::new(&resource, spec);
    let namespace = state.owner.as_ref().map(|owner| owner.namespace.clone());
    topic.metadata.namespace =
        namespace.filter(|namespace| namespace != "default" && is_subdomain(namespace));
    topic.metadata.annotations = state
        .accepts_unenforced_access
        .then(|| [(UNENFORCED_ACCESS_ANNOTATION.to_owned(), "true".to_owned())].into());
    (topic, left_out)
}

/// The name of the Topic: that of the resource which has the topic, else the topic's own. A name that Kubernetes
/// rejects is simplified and gets a hash, so that `Orders`, `orders_` and `orders` stay apart whichever is
/// imported first.
pub(crate) fn resource_name(existing: &ExistingTopic) -> String {
    let ExistingTopic { name, state } = existing;
    if let Some(owner) = state.owner.as_ref().filter(|owner| is_subdomain(&owner.name)) {
        return owner.name.clone();
    }
    if name.len() <= MAX_KEPT_LENGTH && is_subdomain(name) {
        return name.clone();
    }
    let start: String = name
        .to_ascii_lowercase()
        .chars()
        .take(MAX_KEPT_LENGTH - 9)
        .collect();
    let words = start.split(|character: char| !character.is_ascii_alphanumeric());
    let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
    let stem = if words.is_empty() {
        "topic".to_owned()
    } else {
        words.join("-")
    };
    format!("{stem}-{:08x}", fnv1a(name))
}

/// The file of a Topic. No name has `_`, so that of a namespace cannot run into it.
pub fn file_name(topic: &Topic) -> String {
    let name = topic.metadata.name.as_deref().unwrap_or_default();
    match &topic.metadata.namespace {
        Some(namespace) => format!("{namespace}_{name}.yaml"),
        // Kustomize and `tidemark plan` know this file by its name.
        None if name == "kustomization" => format!("default_{name}.yaml"),
        None => format!("{name}.yaml"),
    }
}

/// Parses `NAME` or `NAMESPACE/NAME`.
///
/// # Errors
/// Kubernetes would not take it.
pub(crate) fn cluster_ref(text: &str) -> anyhow::Result<ClusterRef> {
    let (namespace, name) = text
        .split_once('/')
        .map_or((None, text), |(namespace, name)| (Some(namespace), name));
    let is_label =
        |text: &str| text.len() <= MAX_NAMESPACE_LENGTH && !text.contains('.') && is_subdomain(text);
    ensure!(
        is_subdomain(name) && namespace.is_none_or(is_label),
        "NAME or NAMESPACE/NAME of a KafkaCluster, in lower case letters, digits and '-'"
    );
    Ok(ClusterRef {
        name: name.to_owned(),
        namespace: namespace.map(str::to_owned),
    })
}

/// RFC 1123, as the API server checks the name of a resource.
fn is_subdomain(name: &str) -> bool {
    let is_plain = |character: char| character.is_ascii_lowercase() || character.is_ascii_digit();
    let is_label = |label: &str| {
        label.starts_with(is_plain)
            && label.ends_with(is_plain)
            && label
                .chars()
                .all(|character| is_plain(character) || character == '-')
    };
    name.len() <= MAX_NAME_LENGTH && name.split('.').all(is_label)
}

/// FNV-1a with 32 bits. Unlike the hasher of the standard library, it is the same in every release.
fn fnv1a(text: &str) -> u32 {
    let add = |hash: u32, byte: u8| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
    text.bytes().fold(0x811c_9dc5, add)
}

fn config(
    overrides: &Overrides,
    target: Target,
    left_out: &mut Vec<String>,
) -> BTreeMap<String, ConfigValue> {
    let mut config = BTreeMap::new();
    for (key, value) in overrides {
        if target == Target::Kafka && THROTTLES.contains(&key.as_str()) {
            left_out.push(format!("{key} is left out: it belongs to a reassignment"));
            continue;
        }
        // Declared, a clamp would no longer be raised as its reader falls behind.
        if target == Target::Kafka && key == RETENTION_MS && value.parse().is_ok_and(is_clamp) {
            left_out.push(format!(
                "{key} is left out: its value is that of a clamp; declare the limit that you want"
            ));
            continue;
        }
        let written = written(key, value);
        match target.setting(key, &written.text()) {
            Ok(_) => _ = config.insert(key.clone(), written),
            Err(why) => left_out.push(format!(
                "a setting is left out, because a manifest cannot have it: {why}"
            )),
        }
    }
    config
}

/// A value as people write it: in the largest unit that divides it, and without quotes where it needs none.
fn written(key: &str, value: &str) -> ConfigValue {
    let Some(key) = keys::topic_key(key) else {
        return value.into();
    };
    let canonical = key.parse(value).unwrap_or_else(|_| value.trim().to_owned());
    let shown = key.display(&canonical);
    let typed = match key.kind {
        ConfigType::Int | ConfigType::Long => shown.parse().ok().map(ConfigValue::Int),
        ConfigType::Boolean => shown.parse().ok().map(ConfigValue::Bool),
        ConfigType::Double => shown.parse().ok().map(ratio),
        ConfigType::String | ConfigType::List => None,
    };
    typed.unwrap_or(ConfigValue::Text(shown))
}

/// A smaller number would be printed with an exponent, which a manifest does not take.
fn ratio(value: f64) -> ConfigValue {
    if value > 0.0 && value < 0.001 {
        return ConfigValue::Text(value.to_string());
    }
    ConfigValue::Float(value)
}

fn duration(ms: i64) -> ConfigValue {
    match ms {
        1.. => ConfigValue::Text(units::show_duration_ms(ms)),
        _ => ConfigValue::Int(ms),
    }
}

/// The fields of a policy that are not the defaults.
fn readers(policy: &ReadersPolicy) -> Option<Readers> {
    let ignored = policy.ignored.iter().map(|ignored| IgnoredGroup {
        group: ignored.group.clone(),
        reason: Some(ignored.reason.clone()).filter(|reason| !reason.is_empty()),
    });
    let declared = policy.declared.iter().map(|reader| ReaderDeclaration {
        name: reader.name.clone(),
        behind_at_most: duration(reader.behind_at_most_ms),
    });
    let readers = Readers {
        on_loss: Some(policy.on_loss).filter(|on_loss| *on_loss != OnLoss::default()),
        headroom: policy.headroom_ms.map(duration),
        when_none: Some(policy.when_none).filter(|when_none| *when_none != WhenNone::default()),
        required: non_empty(policy.required.clone()),
        ignored: non_empty(ignored.collect()),
        declared: non_empty(declared.collect()),
        commit_last_read: non_empty(policy.commit_last_read.clone()),
    };
    (readers != Readers::default()).then_some(readers)
}

fn non_empty<T>(list: Vec<T>) -> Option<Vec<T>> {
    (!list.is_empty()).then_some(list)
}

fn non_empty_map<K, V>(map: BTreeMap<K, V>) -> Option<BTreeMap<K, V>> {
    (!map.is_empty()).then_some(map)
}
