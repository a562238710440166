//! A topic as something declares it, and why a declaration has no verdict.
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use tidemark_core::contract::{DesiredTopic, NotApplied, Owner};
use tidemark_resource::manifest::ValidationError;
use tidemark_resource::topic::Topic;

/// Stands for the name of a new topic that a plan of Terraform does not know yet.
pub(crate) const UNKNOWN_NAME: &str = "(known after apply)";

/// The declaration of a topic.
#[derive(Debug, Clone)]
pub struct Declared {
    /// The resource; one of Terraform has its address as its name.
    pub topic: Topic,
    /// What it asks for.
    pub desired: DesiredTopic,
    pub origin: Origin,
    /// The manifest.
    pub file: String,
    /// First line of its document.
    pub line: usize,
    /// Lines of its settings, by key.
    pub setting_lines: BTreeMap<String, usize>,
    /// The folder of the kustomization that deploys it.
    pub overlay: Option<String>,
    /// The resource in a plan of Terraform that applies it.
    pub address: Option<String>,
    /// Whether that plan marks some of its settings as sensitive, so that no value may be printed.
    pub is_sensitive: bool,
    /// The replicas that another operator gives the topic, also if it exists.
    pub replicas: Option<i16>,
    pub earlier: EarlierVersion,
    /// The Topic that hands the topic over to this one in the same change.
    pub former_owner: Option<Owner>,
    pub cluster: ClusterBinding,
    /// The other KafkaClusters that would protect its topic more, and are not known to lead to the same brokers.
    pub unrelated_clusters: Vec<String>,
}

impl Declared {
    /// One of which only its file is known.
    pub fn new(topic: Topic, desired: DesiredTopic, origin: Origin, file: &str) -> Self {
        Self {
            topic,
            desired,
            origin,
            file: file.to_owned(),
            line: 0,
            setting_lines: BTreeMap::new(),
            overlay: None,
            address: None,
            is_sensitive: false,
            replicas: None,
            earlier: EarlierVersion::Unknown,
            former_owner: None,
            cluster: ClusterBinding::None,
            unrelated_clusters: Vec::new(),
        }
    }
}

/// What the KafkaCluster of a declaration, if it is among the manifests, makes of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClusterBinding {
    /// The manifests have no such KafkaCluster.
    None,
    /// The declaration has the defaults of its KafkaCluster.
    Bound,
    /// The declaration has the defaults of its KafkaCluster, in the mode in which the operator applies nothing.
    Observed,
    Rejected(NotApplied),
    /// Why its defaults are not known, as a clause.
    Unknown(String),
}

impl ClusterBinding {
    /// Whether the declaration has no verdict of its storage.
    pub(crate) fn is_obstacle(&self) -> bool {
        matches!(self, Self::Rejected(_) | Self::Unknown(_))
    }
}

/// What applies a declaration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Origin {
    /// Tidemark.
    Topic,
    /// Strimzi, which removes every setting that the resource does not name.
    KafkaTopic,
    Terraform(TerraformFacts),
}

/// What a plan of Terraform says beside the settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TerraformFacts {
    pub presence: TopicPresence,
    pub resets: Resets,
}

/// Whether the cluster that is asked must have the topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TopicPresence {
    /// The plan has read it.
    Expected,
    /// The plan has read it from one of several clusters, and does not say which.
    Possible,
    /// The plan creates it.
    New,
}

/// The settings that an apply sets back to the brokers' defaults.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Resets {
    /// All that the declaration does not name.
    Others,
    Keys(BTreeSet<String>),
}

/// A declaration before the change.
#[derive(Debug, Clone)]
pub enum EarlierVersion {
    /// There is no base.
    Unknown,
    Absent,
    Was(Box<Declared>),
}

/// Why a manifest, or a Topic in it, has no verdict.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{file}: {error}")]
pub struct ManifestError {
    pub file: String,
    pub error: ValidationError,
}

impl ManifestError {
    pub fn new(file: &str, line: usize, message: String) -> Self {
        Self {
            file: file.to_owned(),
            error: ValidationError {
                line,
                ..ValidationError::of_file(message)
            },
        }
    }

    /// The error of a resource that has no verdict.
    pub(crate) fn not_planned(file: &str, line: usize, name: &str, why: impl Display) -> Self {
        Self::new(file, line, format!("{name} is not planned: {why}"))
    }
}
