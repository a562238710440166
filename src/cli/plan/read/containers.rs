//! Resources that take topics with them when they are deleted: a namespace, a cluster, its volumes, a CRD.
use std::collections::{BTreeMap, BTreeSet};

use tidemark_core::contract::DeletionPolicy;
use tidemark_core::text::shortened;
use tidemark_resource::manifest::document::Node;

use super::hooks;
use super::manifests::{DeploymentId, Read};
use super::mentions::keys::names_kafka;
use crate::plan::input::PlanNote;

const NAMESPACE: &str = "Namespace";
const DEFINITIONS: [&str; 4] = [
    "kafkanodepools.kafka.strimzi.io",
    "kafkas.kafka.strimzi.io",
    "kafkatopics.kafka.strimzi.io",
    "topics.tidemark.dev",
];

/// A resource that may contain topics.
#[derive(Debug, Clone)]
pub struct Container {
    kind: String,
    namespace: String,
    name: String,
    /// A hash of the document that declares this resource.
    fingerprint: u64,
    /// Whether a change of it deletes it first.
    is_forced: bool,
    /// Whether Helm or Argo CD deletes it to create it again.
    is_hook: bool,
    /// The persistent volumes that it has: the fingerprints of their ids or names.
    volumes: BTreeSet<u64>,
}

impl Container {
    pub(crate) fn from_resource(resource: &Node) -> Option<Self> {
        let text = |path: &[&str]| resource.at(path).and_then(Node::as_text);
        let group = text(&["apiVersion"])?.split('/').next()?;
        let (kind, name) = (text(&["kind"])?, text(&["metadata", "name"])?);
        let contains = match kind {
            NAMESPACE => group == "v1",
            "CustomResourceDefinition" => DEFINITIONS.contains(&name),
            "StatefulSet" | "PersistentVolumeClaim" | "PersistentVolume" => names_kafka(name),
            "Kafka" | "KafkaNodePool" | "Redpanda" => true,
            // Ours only says how to reach a cluster.
            _ if group == "tidemark.dev" => false,
            "KafkaCluster" => true,
            _ => kind.ends_with("Cluster") && (names_kafka(group) || names_kafka(kind)),
        };
        contains.then(|| Self {
            kind: kind.to_owned(),
            namespace: text(&["metadata", "namespace"]).unwrap_or_default().to_owned(),
            name: name.to_owned(),
            fingerprint: resource.fingerprint(),
            is_forced: text(&["metadata", "annotations", hooks::ARGO_OPTIONS]).is_some_and(hooks::is_forced),
            is_hook: hooks::HOOKS
                .iter()
                .any(|hook| text(&["metadata", "annotations", hook]).is_some()),
            volumes: volumes(resource),
        })
    }

    /// `Namespace shop`.
    pub fn subject(&self) -> String {
        shortened(&format!("{} {}", self.kind, self.name))
    }

    fn key(&self) -> (&str, &str, &str) {
        (&self.kind, &self.namespace, &self.name)
    }
}

/// The fingerprints of the volumes in Strimzi's `storage`, and of the claims of a StatefulSet.
fn volumes(resource: &Node) -> BTreeSet<u64> {
    let items = |path: &[&str]| resource.at(path).map(Node::items).unwrap_or_default();
    let storage = resource
        .at(&["spec", "storage"])
        .or(resource.at(&["spec", "kafka", "storage"]));
    let of_jbod = storage
        .and_then(|storage| storage.at(&["volumes"]))
        .map(Node::items);
    let of_strimzi = storage.into_iter().chain(of_jbod.unwrap_or_default());
    let of_strimzi = of_strimzi
        .filter(|volume| volume.text("type") == Some("persistent-claim"))
        .map(|volume| volume.at(&["id"]).map_or(0, Node::fingerprint));
    let templates = items(&["spec", "volumeClaimTemplates"]).iter();
    let templates = templates.filter_map(|claim| claim.at(&["metadata", "name"]));
    let claims = items(&["spec", "template", "spec", "volumes"]).iter();
    let claims = claims.filter_map(|volume| volume.at(&["persistentVolumeClaim", "claimName"]));
    of_strimzi
        .chain(templates.chain(claims).map(Node::fingerprint))
        .collect()
}

/// Notes on the containers of the base that the change removes or replaces.
pub fn notes(base: &Read, now: &Read) -> Vec<PlanNote> {
    let (before, after) = (by_key(base), by_key(now));
    let namespaces = TopicNamespaces::from_manifests(base);
    let mut notes = Vec::new();
    for (deployment, was) in &base.containers {
        if was.kind == NAMESPACE && !namespaces.may_be(deployment, &was.name) {
            continue;
        }
        let places = after.get(&was.key());
        let stays = places.and_then(|places| places.get(deployment));
        // An overlay that stays deletes what it lacks; one that is gone may only have another name.
        let can_move = *deployment == DeploymentId::Files || !now.deployments.contains(deployment);
        let is_new = |place: &DeploymentId| {
            let is_abandoned = !base.deployments.contains(place) && base.kustomizations.contains(place);
            !is_abandoned
                && before
                    .get(&was.key())
                    .is_none_or(|places| !places.contains_key(place))
        };
        let mut others = places.into_iter().flatten().filter(|_| can_move);
        let moved = others.find(|(place, _)| is_new(place)).map(|(_, is)| is);
        let what = match stays.or(moved) {
            None => "is removed".to_owned(),
            Some(is) if is.is_forced && is.fingerprint != was.fingerprint => {
                format!("is deleted and created again by Argo CD ({})", hooks::FORCED)
            }
            Some(is) if is.is_hook && !was.is_hook => {
                "becomes a hook, and a hook is deleted first".to_owned()
            }
            Some(is) if !was.volumes.is_subset(&is.volumes) => "loses a persistent volume".to_owned(),
            Some(_) => continue,
        };
        let place = match deployment {
            DeploymentId::Overlay(_, folder) if !folder.as_os_str().is_empty() => {
                format!(" of {}", shortened(&folder.to_string_lossy()))
            }
            _ => String::new(),
        };
        let subject = was.subject();
        let sentence =
            format!("{subject}{place} {what}, which is not checked: the topics in it can be deleted with it");
        notes.push(PlanNote::new(&subject, sentence));
    }
    notes
}

type Places<'a> = BTreeMap<&'a DeploymentId, &'a Container>;

fn by_key(read: &Read) -> BTreeMap<(&str, &str, &str), Places<'_>> {
    let mut by_key: BTreeMap<_, Places<'_>> = BTreeMap::new();
    for (deployment, container) in &read.containers {
        by_key
            .entry(container.key())
            .or_default()
            .insert(deployment, container);
    }
    by_key
}

/// The namespaces whose deletion deletes topics.
struct TopicNamespaces<'a> {
    named: BTreeSet<&'a str>,
    /// Deployments with such resources that may name no namespace: what applies them chooses one.
    open: BTreeSet<&'a DeploymentId>,
}

impl<'a> TopicNamespaces<'a> {
    fn from_manifests(read: &'a Read) -> Self {
        let topics = read.named.iter().filter(|id| {
            let valid = read.valid.get(*id);
            valid.is_none_or(|valid| valid.declared.topic.deletion_policy() == DeletionPolicy::Delete)
        });
        let topics = topics.map(|id| (&id.deployment, id.key.0.as_str()));
        let containers = read.containers.iter().filter(|(_, container)| {
            ![NAMESPACE, "CustomResourceDefinition", "PersistentVolume"].contains(&container.kind.as_str())
        });
        let containers = containers.map(|(deployment, container)| (deployment, container.namespace.as_str()));
        let all: Vec<_> = topics.chain(containers).collect();
        let open = all
            .iter()
            .filter(|(_, name)| name.is_empty() || *name == read.namespace);
        Self {
            open: open.map(|(deployment, _)| *deployment).collect(),
            named: all.iter().map(|(_, name)| *name).collect(),
        }
    }

    fn may_be(&self, deployment: &DeploymentId, name: &str) -> bool {
        self.named.contains(name) || self.open.contains(deployment) || names_kafka(name)
    }
}
