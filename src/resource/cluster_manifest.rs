//! A KafkaCluster in a file, as far as it decides the verdicts on its topics.
use super::desired::{self, Path, Violations};
use super::kafka_cluster::{KafkaCluster, KafkaClusterSpec};
use super::manifest::{Key, ValidationError};
use super::topic::GROUP;
use crate::manifest::check;
use crate::manifest::document::{self, MapEntry, Node};
use crate::manifest::object::DocumentMeta;

pub const CLUSTER_KIND: &str = "KafkaCluster";
/// The fields of `spec` that say how the operator connects. They are neither read nor validated: a deployer may still
/// fill them in.
const OF_CONNECTION: [&str; 5] = ["assumeApacheKafka", "bootstrapServers", "poll", "sasl", "tls"];
/// The fields of `spec` that a plan checks every topic against.
const OF_GUARD: [&str; 5] = ["bindReaders", "readers", "rules", "topicNames", "topicsFrom"];

/// A document of the kind KafkaCluster.
#[derive(Debug, Clone)]
pub struct ClusterManifest {
    pub line: usize,
    /// Namespace and name. The namespace is empty if the document has none.
    pub key: Key,
    /// The Kafka that `spec.strimzi` names, also in a document that is invalid.
    pub strimzi_kafka: Option<String>,
    /// `spec.bootstrapServers`, as they are written.
    pub bootstrap_servers: Vec<String>,
    /// Without the fields of its connection.
    pub cluster: Result<KafkaCluster, Vec<ValidationError>>,
    pub fingerprint: u64,
    /// The fingerprint of the fields whose effect no plan can check, such as the brokers and the mode.
    pub unchecked_fingerprint: u64,
}

impl ClusterManifest {
    /// `None` for any other document.
    pub fn read(node: &Node) -> Option<Self> {
        let group = node.text("apiVersion")?.split('/').next()?;
        if (group, node.text("kind")?) != (GROUP, CLUSTER_KIND) {
            return None;
        }
        let mut violations = Violations::default();
        let meta = DocumentMeta::read(node, "", &mut violations);
        let written = node.fields_at(&["spec"]);
        let without = |left_out: &[&str]| -> Vec<MapEntry> {
            let kept = written
                .iter()
                .filter(|field| !left_out.contains(&field.name.as_str()));
            kept.cloned().collect()
        };
        let spec = spec(&without(&OF_CONNECTION), node.line, &mut violations);
        let key = meta.key.clone().unwrap_or_default();
        let cluster = if violations.count() == 0 {
            let mut cluster = KafkaCluster::new(&key.1, spec);
            cluster.metadata.namespace = Some(key.0.clone()).filter(|namespace| !namespace.is_empty());
            Ok(cluster)
        } else {
            Err(meta.errors(node, violations))
        };
        let unchecked = without(&OF_GUARD).into_iter();
        let unchecked = unchecked.map(|field| (field.name, field.node.fingerprint()));
        let servers = node.items_at(&["spec", "bootstrapServers"]);
        Some(Self {
            bootstrap_servers: servers
                .iter()
                .filter_map(Node::as_text)
                .map(str::to_owned)
                .collect(),
            line: node.line,
            key,
            strimzi_kafka: (node.at(&["spec", "strimzi", "kafka"]).and_then(Node::as_text))
                .map(str::to_owned),
            cluster,
            fingerprint: node.fingerprint(),
            unchecked_fingerprint: document::fingerprint(std::collections::BTreeMap::from_iter(unchecked)),
        })
    }
}

fn spec(fields: &[MapEntry], line: usize, violations: &mut Violations) -> KafkaClusterSpec {
    let path = Path::of(&["spec"]);
    let valid = check::cluster_spec(fields, line, violations);
    let spec: KafkaClusterSpec = check::parsed(valid, path.clone(), violations).unwrap_or_default();
    desired::readers(spec.readers.as_ref(), &path.key("readers"), violations);
    for (index, rule) in spec.rules.iter().enumerate() {
        let path = path.key("rules").index(index);
        desired::readers(rule.readers.as_ref(), &path.key("readers"), violations);
        desired::min_age_ms(rule.min_age.as_ref(), path.key("minAge"), violations);
    }
    spec
}
