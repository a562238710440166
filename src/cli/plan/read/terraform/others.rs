//! Resources of a plan of Terraform that declare no topic, and whose change may cost records all the same.
use std::collections::BTreeSet;

use serde_json::Value;
use serde_json::value::RawValue;
use tidemark_resource::manifest::document::Node;
use tidemark_resource::manifest::skipped::CHECK_DEFAULTS;

use super::change::TerraformAction;
use super::document::{MAX_RESOURCE_BYTES, ResourceChange, ResourceFacts, has_true};
use crate::plan::read::containers::Container;
use crate::plan::read::manifests::unchecked::deployer;
use crate::plan::read::mentions::keys::{names_kafka, names_other_service, words};
use crate::plan::read::mentions::{self, Mention};

const DEFAULTS: &str = "it sets defaults for all topics, and a lower default can delete unread records";
/// Types that contain Kafka clusters or the resources of topics, and whose names do not say so.
const CONTAINERS: [&str; 12] = [
    "aiven_project",
    "aws_eks_cluster",
    "azurerm_eventhub_namespace",
    "azurerm_kubernetes_cluster",
    "azurerm_resource_group",
    "confluent_environment",
    "digitalocean_kubernetes_cluster",
    "google_container_cluster",
    "google_project",
    "kubernetes_namespace",
    "kubernetes_namespace_v1",
    "redpanda_resource_group",
];

/// Words in the types of what holds the files of a broker.
const STORAGE: [&str; 5] = [
    ".volume.",
    ".disk.",
    ".stateful.set.",
    ".instance.",
    ".virtual.machine.",
];

/// Why a resource is not checked.
#[derive(Debug)]
pub struct UncheckedResource {
    /// A clause without any of its values.
    pub why: String,
    /// Whether it reaches topics that the plan itself does not change.
    pub reaches_all_topics: bool,
    /// Whether it sets defaults of brokers that a plan can check.
    pub is_about_defaults: bool,
}

impl UncheckedResource {
    /// `None` if its change is unrelated to topics.
    pub(crate) fn from_entry(entry: &ResourceChange<'_>, facts: &ResourceFacts) -> Option<Self> {
        let action = TerraformAction::parse(&entry.change.actions);
        let kind = entry.kind.as_str();
        let alone = |why: String| Self {
            why,
            reaches_all_topics: false,
            is_about_defaults: false,
        };
        let for_all = |why: String| Self {
            reaches_all_topics: true,
            ..alone(why)
        };
        let of_defaults = |lead: &str| Self {
            is_about_defaults: true,
            ..for_all(format!("{lead}{DEFAULTS}; {CHECK_DEFAULTS}"))
        };
        // A new cluster has no records.
        if !action.changes() || (action == TerraformAction::Create && is_cluster(kind)) {
            return None;
        }
        let Some([before, after, unknown]) = values(entry) else {
            let most = MAX_RESOURCE_BYTES >> 20;
            return Some(alone(format!(
                "it is larger than {most} MiB, or nested too deeply"
            )));
        };
        if action.deletes() {
            if is_cluster(kind) || before["engine"] == "kafka" || before["type"] == "kafka" {
                return Some(for_all("a cluster is deleted with all its topics".to_owned()));
            }
            if CONTAINERS.contains(&kind)
                || is_storage_of_kafka(entry, &before)
                || Container::from_resource(&Node::from_json(&before["manifest"])).is_some()
            {
                return Some(alone(
                    "it is deleted with the topics that it may contain".to_owned(),
                ));
            }
        }
        let switches =
            |attribute: &str| before[attribute] != after[attribute] || has_true(&unknown[attribute]);
        let why = match kind {
            "aws_msk_configuration" | "confluent_kafka_cluster_config" => {
                return Some(of_defaults(""));
            }
            "aws_msk_cluster" if switches("configuration_info") => {
                return Some(of_defaults("its configuration_info changes; "));
            }
            "kubernetes_manifest" if [&before, &after].into_iter().any(is_other_topic) => {
                "its manifest is the topic of another operator"
            }
            "kubernetes_manifest" if unknown["manifest"] == true => {
                "its manifest is known only after the apply"
            }
            "kubernetes_manifest" if deployed(&before) != deployed(&after) => {
                "its manifest has Argo CD, Flux or Helm apply what may have topics; plan what that renders"
            }
            "argocd_application" | "argocd_application_set" => {
                "Argo CD renders its source, which may have topics; plan what `argocd app manifests` prints"
            }
            "azurerm_eventhub" => "Event Hubs is not supported",
            "helm_release" => "its chart may have topics; plan what `helm template` prints for its values",
            "kubectl_manifest"
                if [&before, &after].into_iter().any(applies_topics) || has_true(&unknown["yaml_body"]) =>
            {
                "it applies a manifest that may be about topics; plan that manifest"
            }
            _ if kind.contains("topic") && !names_other_service(kind) && !kind.starts_with("git") => {
                "its type may declare a topic, and is none of those that are read"
            }
            _ => {
                let changed = changed_mention(kind, [&before, &after, &unknown], entry.is_sensitive());
                let ran = facts
                    .provisioner
                    .clone()
                    .filter(|_| action != TerraformAction::Update);
                return Some(Self {
                    is_about_defaults: changed.as_ref().is_some_and(Mention::is_about_defaults),
                    reaches_all_topics: is_cluster(kind),
                    why: changed.map(|mention| mention.reason()).or(ran)?,
                });
            }
        };
        Some(alone(why.to_owned()))
    }
}

fn is_cluster(kind: &str) -> bool {
    let kind = kind.trim_end_matches(char::is_numeric).trim_end_matches("_v");
    let is_whole = kind.ends_with("_cluster") || kind.ends_with("_instance") || kind.ends_with("_kafka");
    is_whole && names_kafka(kind) && !kind.contains("connect")
}

/// Whether it is a volume or a machine with Kafka in one of its names.
fn is_storage_of_kafka(entry: &ResourceChange<'_>, before: &Value) -> bool {
    let names = [
        &before["name"],
        &before["metadata"][0]["name"],
        &before["tags"]["Name"],
    ];
    let mut names = names
        .into_iter()
        .filter_map(Value::as_str)
        .chain([entry.address.as_str()]);
    STORAGE.iter().any(|word| words(&entry.kind).contains(word)) && names.any(names_kafka)
}

/// The fingerprint of a manifest that deploys others.
fn deployed(attributes: &Value) -> Option<u64> {
    Some(deployer("", &Node::from_json(&attributes["manifest"]))?.fingerprint)
}

/// `before`, `after` and `after_unknown`, unless they are too large.
pub fn values(entry: &ResourceChange<'_>) -> Option<[Value; 3]> {
    if entry.size() > MAX_RESOURCE_BYTES {
        return None;
    }
    let parsed = |raw: Option<&RawValue>| serde_json::from_str(raw.map_or("null", RawValue::get)).ok();
    let change = &entry.change;
    Some([
        parsed(change.before)?,
        parsed(change.after)?,
        parsed(change.after_unknown)?,
    ])
}

fn is_other_topic(attributes: &Value) -> bool {
    let text = |field: &str| attributes["manifest"][field].as_str().unwrap_or_default();
    text("kind").contains("Topic") && !names_other_service(text("apiVersion"))
}

fn applies_topics(attributes: &Value) -> bool {
    let body = attributes["yaml_body"].as_str().unwrap_or_default();
    ["Topic", "kind: Kafka", "kind: Namespace"]
        .iter()
        .any(|word| body.contains(word))
}

/// The first key about retention whose value changes or is not known yet, as a clause.
fn changed_mention(kind: &str, [before, after, unknown]: [&Value; 3], is_sensitive: bool) -> Option<Mention> {
    let found = |attributes: &Value| {
        let mut attributes = attributes.clone();
        // What the API server has made of the manifest is unknown in every plan that changes it.
        if let Some(fields) = attributes
            .as_object_mut()
            .filter(|_| kind == "kubernetes_manifest")
        {
            fields.remove("object");
        }
        mentions::in_document(kind, &Node::from_json(&attributes))
    };
    let (before, after) = (found(before), found(after));
    let fingerprints = |all: &[Mention]| -> BTreeSet<u64> { all.iter().map(|one| one.fingerprint).collect() };
    let (were, are) = (fingerprints(&before), fingerprints(&after));
    let added = after.into_iter().filter(|one| !were.contains(&one.fingerprint));
    let removed = before.into_iter().filter(|one| !are.contains(&one.fingerprint));
    let mut mention = added.chain(removed).chain(found(&only_true(unknown))).next()?;
    // The keys of a sensitive map are a part of its value.
    mention.key.take_if(|_| is_sensitive);
    Some(mention)
}

/// `after_unknown` without what is known.
fn only_true(unknown: &Value) -> Value {
    match unknown {
        Value::Array(items) => items.iter().map(only_true).collect(),
        Value::Object(fields) => {
            let fields = fields.iter().filter(|(_, value)| has_true(value));
            Value::Object(
                fields
                    .map(|(name, value)| (name.clone(), only_true(value)))
                    .collect(),
            )
        }
        other => other.clone(),
    }
}
