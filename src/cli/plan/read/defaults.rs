//! The changes of the brokers' defaults that manifests and plans of Terraform make.
use std::collections::{BTreeMap, BTreeSet};
use tidemark_core::text::shortened;

use tidemark_resource::manifest::document::Node;
use tidemark_resource::manifest::skipped::is_deleting_default;
use tidemark_resource::strimzi::kafka_topic::CLUSTER_LABEL;

use super::manifests::{DeploymentId, Read};
use super::selector::TopicSelector;
use crate::plan::defaults::{DefaultsChange, EditedIn};
use crate::plan::input::{PlanInput, PlanNote};

/// By name, the settings of brokers that bear on what topics keep.
pub type BrokerConfig = BTreeMap<String, String>;

/// A `Kafka` of Strimzi.
#[derive(Debug, Clone)]
pub struct StrimziKafka {
    pub file: String,
    pub line: usize,
    namespace: String,
    pub name: String,
    pub config: BrokerConfig,
}

impl StrimziKafka {
    /// `None` for any other resource.
    pub fn read(file: &str, resource: &Node) -> Option<Self> {
        let is_kafka = resource.text("kind")? == "Kafka"
            && resource.text("apiVersion")?.starts_with("kafka.strimzi.io/");
        let settings = resource
            .at(&["spec", "kafka", "config"])
            .map(Node::fields)
            .unwrap_or_default();
        is_kafka.then(|| Self {
            file: file.to_owned(),
            line: resource.line,
            namespace: resource.metadata("namespace").to_owned(),
            name: resource.metadata("name").to_owned(),
            config: broker_config(
                settings
                    .iter()
                    .map(|setting| (setting.name.clone(), setting.node.json())),
            ),
        })
    }
}

/// Picks the defaults that decide what is deleted from all settings of a broker. A null is no value.
pub(crate) fn broker_config(settings: impl Iterator<Item = (String, serde_json::Value)>) -> BrokerConfig {
    let deleting = settings.filter(|(name, value)| is_deleting_default(name) && !value.is_null());
    deleting
        .map(|(name, value)| {
            (
                name,
                value.as_str().map_or_else(|| value.to_string(), str::to_owned),
            )
        })
        .collect()
}

/// A change of the defaults of one cluster, which may not be the one that is asked.
#[derive(Debug)]
pub struct ClusterDefaults {
    /// The name of its notes.
    pub name: String,
    /// What a selector tells its cluster by.
    pub labels: BTreeMap<String, String>,
    pub change: DefaultsChange,
    /// The changed keys that no plan can check.
    pub unchecked: Vec<String>,
}

impl ClusterDefaults {
    /// The note on its unchecked keys, if it has any.
    fn note(&self) -> Option<PlanNote> {
        let keys = Vec::from_iter(self.unchecked.iter().map(|key| shortened(key))).join(", ");
        let sentence = format!(
            "{}: what {} does with {keys} is not checked, so review that yourself",
            self.change.file, self.name
        );
        (!keys.is_empty()).then(|| PlanNote::new(&self.name, sentence))
    }
}

/// The changes of defaults in the Kafkas that the base has too; without a base, all defaults that they set.
pub(crate) fn of_manifests(now: &Read, base: Option<&Read>) -> Vec<ClusterDefaults> {
    let changed = |(deployment, kafka): &(DeploymentId, StrimziKafka)| {
        let before = match base {
            None => &BrokerConfig::new(),
            Some(base) => {
                let namesakes = base
                    .kafkas
                    .iter()
                    .filter(|(_, was)| (&was.namespace, &was.name) == (&kafka.namespace, &kafka.name));
                &namesakes.min_by_key(|(place, _)| place != deployment)?.1.config
            }
        };
        let (edits, unchecked) = DefaultsChange::edits_between(before, &kafka.config);
        (!edits.is_empty() || !unchecked.is_empty()).then(|| ClusterDefaults {
            name: shortened(&format!("Kafka {}", kafka.name)),
            labels: [(CLUSTER_LABEL.to_owned(), kafka.name.clone())].into(),
            change: DefaultsChange {
                edits,
                edited_in: EditedIn::Strimzi,
                file: kafka.file.clone(),
                line: kafka.line,
            },
            unchecked,
        })
    };
    now.kafkas.iter().filter_map(changed).collect()
}

/// Takes the change of the cluster that is asked into `input`, in place of its notes. Where it is not clear which one that
/// is, all keep their notes. `kafkas` are the names of all Kafkas of Strimzi, changed or not.
pub fn select(
    found: Vec<ClusterDefaults>,
    kafkas: &BTreeSet<&str>,
    selector: Option<&TopicSelector>,
    input: &mut PlanInput,
) {
    let (selected, others): (Vec<_>, Vec<_>) = found
        .into_iter()
        .partition(|one| selector.is_none_or(|selector| selector.matches(&one.labels)));
    let is_its_note = |note: &PlanNote, name: &str| note.name == name && note.is_about_defaults;
    for other in others {
        let named = |label: &String| selector.is_some_and(|selector| selector.to_string().contains(label));
        let notes = input
            .notes
            .iter_mut()
            .filter(|note| is_its_note(note, &other.name));
        for note in notes {
            note.passes_strict = other.labels.keys().any(named) && !selected.is_empty();
            note.sentence.push_str(". The selector leaves it out");
        }
    }
    let (without_edits, selected): (Vec<_>, Vec<_>) =
        selected.into_iter().partition(|one| one.change.edits.is_empty());
    for one in without_edits
        .iter()
        .filter(|one| selected.iter().all(|other| other.name != one.name))
    {
        input.notes.retain(|note| !is_its_note(note, &one.name));
    }
    input
        .notes
        .extend(without_edits.iter().filter_map(ClusterDefaults::note));
    let Some(first) = selected.first() else { return };
    let is_same =
        |other: &ClusterDefaults| other.name == first.name && other.change.edits == first.change.edits;
    let is_one_of_several =
        selector.is_none() && first.labels.contains_key(CLUSTER_LABEL) && kafkas.len() > 1;
    if is_one_of_several || !selected.iter().all(is_same) {
        let labels = Vec::from_iter(first.labels.keys().map(String::as_str)).join(" or ");
        let sentence = format!(
            "the defaults of several clusters are here; plan each with a --selector of {labels}, or with a path of its own"
        );
        return input.notes.push(PlanNote::new("the defaults", sentence));
    }
    input.notes.retain(|note| !is_its_note(note, &first.name));
    input
        .notes
        .extend(selected.iter().filter_map(ClusterDefaults::note));
    input.defaults = Some(first.change.clone());
}
