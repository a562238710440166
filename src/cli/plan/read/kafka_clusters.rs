//! The KafkaClusters among the manifests. Their readers and rules count for their Topics and KafkaTopics as they do for the
//! operator, so an edit of them is a change of each of those.
use std::collections::BTreeSet;

use kube::ResourceExt as _;
use tidemark_core::contract::NotApplied;
use tidemark_core::reason::Reason;
use tidemark_core::text::shortened;
use tidemark_operator::preview;
use tidemark_operator::strimzi::check::add_defaults;
use tidemark_resource::cluster_manifest::{CLUSTER_KIND, ClusterManifest};
use tidemark_resource::desired;
use tidemark_resource::kafka_cluster::{ClusterMode, KafkaCluster, KafkaClusterSpec};
use tidemark_resource::reader_rules::TopicDefaults;
use tidemark_resource::strimzi::kafka_topic::CLUSTER_LABEL;
use tidemark_resource::weakening::weakened;

use super::manifests::{DeploymentId, InvalidManifest, Read};
use crate::plan::declared::{ClusterBinding, Declared, EarlierVersion, Origin};
use crate::plan::input::{PlanInput, PlanItem, PlanNote};

/// The namespace that a manifest without one is read in, unless `--namespace` says where it is deployed.
const UNKNOWN_NAMESPACE: &str = "default";

/// A KafkaCluster with the file that has it.
#[derive(Debug, Clone)]
pub struct WrittenCluster {
    pub file: String,
    pub manifest: ClusterManifest,
}

impl WrittenCluster {
    fn name(&self) -> String {
        shortened(&format!("{CLUSTER_KIND} {}", self.manifest.key.1))
    }
}

/// A KafkaCluster that a resource of Terraform applies.
#[derive(Debug)]
pub struct PlannedCluster {
    pub file: String,
    pub address: String,
    pub before: Option<ClusterManifest>,
    pub after: Option<ClusterManifest>,
    /// Whether the plan has all its values, and marks none as sensitive.
    pub is_readable: bool,
}

impl PlannedCluster {
    pub(super) fn before(&self) -> Option<&ClusterManifest> {
        self.usable(self.before.as_ref())
    }

    pub(super) fn after(&self) -> Option<&ClusterManifest> {
        self.usable(self.after.as_ref())
    }

    fn usable<'a>(&self, manifest: Option<&'a ClusterManifest>) -> Option<&'a ClusterManifest> {
        manifest.filter(|manifest| self.is_readable && manifest.cluster.is_ok())
    }

    /// Warns if it protects less after the change, and notes if the verdicts lack its readers and rules.
    pub(super) fn report(&self, input: &mut PlanInput) {
        let Self { file, address, .. } = self;
        let none = KafkaClusterSpec::default();
        let spec =
            |manifest: Option<&'_ ClusterManifest>| Some(manifest?.cluster.as_ref().ok()?.spec.clone());
        let after = spec(self.after()).or_else(|| self.after.is_none().then_some(none));
        if let Some((before, after)) = spec(self.before()).zip(after) {
            let clauses = weakened(&before, &after).into_iter();
            input
                .warnings
                .extend(clauses.map(|clause| format!("{file}: {address}: {clause}")));
        }
        let is_missed = self.after.is_some() && self.after().is_none();
        let is_noted = input.notes.iter().any(|note| note.name == *address);
        if is_missed && !is_noted && input.items.iter().any(PlanItem::needs_check) {
            let why =
                "its KafkaCluster is invalid or has sensitive values, so its readers and rules do not count";
            input.notes.push(PlanNote::not_checked(file, address, why));
        }
    }
}

/// The KafkaClusters of one side of a change.
#[derive(Debug)]
pub(super) struct KafkaClusters {
    written: Vec<(DeploymentId, ClusterManifest)>,
    /// The KafkaCluster of `--readers`, which counts where the files have none.
    given: Option<ClusterManifest>,
    /// The namespace of manifests that name none.
    namespace: String,
}

impl KafkaClusters {
    /// `planned` are those that Terraform applies.
    pub(super) fn new<'a>(
        read: &Read,
        planned: impl Iterator<Item = &'a ClusterManifest>,
        given: Option<&KafkaCluster>,
    ) -> Self {
        let written = read
            .clusters
            .iter()
            .map(|(deployment, one)| (deployment.clone(), one.manifest.clone()));
        Self {
            written: written
                .chain(planned.map(|one| (DeploymentId::Files, one.clone())))
                .collect(),
            given: given.map(|cluster| ClusterManifest {
                line: 0,
                key: (cluster.namespace().unwrap_or_default(), cluster.name_any()),
                strimzi_kafka: cluster.spec.strimzi.as_ref().map(|strimzi| strimzi.kafka.clone()),
                bootstrap_servers: Vec::new(),
                cluster: Ok(cluster.clone()),
                fingerprint: 0,
                unchecked_fingerprint: 0,
            }),
            namespace: read.namespace.clone(),
        }
    }

    /// Gives the manifests of both sides the defaults of their clusters. One that the change removes gets those after the
    /// change, under which it is deleted.
    pub(super) fn bind_all(&self, now: &mut Read, before: &Self, base: &mut Read) {
        for (id, valid) in &mut now.valid {
            self.bind(&id.deployment, &mut valid.declared);
        }
        for (id, valid) in &mut base.valid {
            let is_removed =
                !now.named.contains(id) && !self.candidates(&id.deployment, &valid.declared).is_empty();
            let clusters = if is_removed { self } else { before };
            clusters.bind(&id.deployment, &mut valid.declared);
        }
        for read in [now, base] {
            read.invalid.extend(read.clusters.iter().filter_map(|(_, one)| {
                Some(InvalidManifest {
                    file: one.file.clone(),
                    errors: one.manifest.cluster.as_ref().err()?.clone(),
                    fingerprint: Some(one.manifest.fingerprint),
                    hides: false,
                    is_overlay: false,
                })
            }));
        }
    }

    /// Gives the manifests that a plan of Terraform applies the defaults of their clusters.
    pub(super) fn bind_planned(&self, item: &mut PlanItem) {
        let bind = |declared: &mut Declared| self.bind(&DeploymentId::Files, declared);
        let (PlanItem::Declared(declared)
        | PlanItem::Deleted(declared)
        | PlanItem::Replaced(declared, _)
        | PlanItem::Settled(declared, _)) = item;
        if declared.address.is_none() {
            return;
        }
        bind(declared);
        if let EarlierVersion::Was(earlier) = &mut declared.earlier {
            bind(earlier);
        }
        if let PlanItem::Replaced(_, replacement) = item {
            replacement.created.iter_mut().for_each(|created| bind(created));
        }
    }

    /// The clusters that a manifest may mean: those in its namespace before others, and those deployed with it first.
    fn candidates(&self, deployment: &DeploymentId, declared: &Declared) -> Vec<&ClusterManifest> {
        let distance = |one: &ClusterManifest| {
            let own = self.namespace_of(one);
            match declared.origin {
                Origin::Topic => {
                    let (namespace, name) = declared.topic.cluster()?;
                    // A deployer may give a manifest its namespace.
                    let may_be = own == namespace || one.key.0.is_empty() || namespace == self.namespace;
                    (one.key.1 == name && may_be).then_some(own != namespace)
                }
                Origin::KafkaTopic => {
                    let kafka = declared.topic.labels().get(CLUSTER_LABEL)?;
                    let strimzi = one
                        .cluster
                        .as_ref()
                        .ok()
                        .and_then(|cluster| cluster.spec.strimzi.as_ref());
                    let named = strimzi.and_then(|strimzi| strimzi.topic_namespace.as_deref());
                    // Unless it is named, only the Kafka knows which namespace its Topic Operator watches.
                    let likely = named.or(strimzi.and_then(|strimzi| strimzi.namespace.as_deref()));
                    let namespace = declared.topic.namespace().unwrap_or_default();
                    let may_be = named.is_none_or(|named| named == namespace) || namespace == self.namespace;
                    (one.strimzi_kafka.as_ref() == Some(kafka) && may_be)
                        .then_some(likely.unwrap_or(own) != namespace)
                }
                Origin::Terraform(_) => None,
            }
        };
        let written = self.written.iter();
        let written =
            written.filter_map(|(place, one)| Some(((false, distance(one)?, place != deployment), one)));
        let given = self
            .given
            .iter()
            .filter_map(|one| Some(((true, distance(one)?, true), one)));
        let all = Vec::from_iter(written.chain(given));
        let nearest = all.iter().map(|(rank, _)| *rank).min();
        let nearest = all.into_iter().filter(|(rank, _)| Some(*rank) == nearest);
        nearest.map(|(_, one)| one).collect()
    }

    fn namespace_of<'a>(&'a self, one: &'a ClusterManifest) -> &'a str {
        if one.key.0.is_empty() {
            &self.namespace
        } else {
            &one.key.0
        }
    }

    fn bind(&self, deployment: &DeploymentId, declared: &mut Declared) {
        let candidates = self.candidates(deployment, declared);
        let Some(first) = candidates.first() else { return };
        let name = shortened(&first.key.1);
        let defaults = |one: &&ClusterManifest| {
            Some(
                one.cluster
                    .as_ref()
                    .ok()?
                    .defaults_for(declared.topic.topic_name()),
            )
        };
        declared.cluster = match &first.cluster {
            Err(_) => {
                ClusterBinding::Unknown(format!("its KafkaCluster {name} is invalid; correct that first"))
            }
            Ok(_) if candidates.iter().any(|other| defaults(other) != defaults(first)) => {
                ClusterBinding::Unknown(format!(
                    "several manifests of KafkaCluster {name} give it different readers or rules; name only the files \
                     and overlays of one cluster"
                ))
            }
            Ok(cluster) => {
                let cluster = self.as_deployed(cluster, declared);
                let defaults = self.with_protection_of_others(deployment, first, &cluster, declared);
                match with_defaults(declared, &cluster, &defaults) {
                    Err(rejection) => ClusterBinding::Rejected(rejection),
                    Ok(())
                        if declared.origin == Origin::Topic
                            && cluster.spec.mode != Some(ClusterMode::Manage) =>
                    {
                        ClusterBinding::Observed
                    }
                    Ok(()) => ClusterBinding::Bound,
                }
            }
        };
    }

    /// The defaults that `cluster` gives a manifest, with what the other KafkaClusters of the same brokers add for a Topic.
    /// The operator knows those by the id of the Kafka cluster, which no manifest has, so the rest is only noted.
    fn with_protection_of_others(
        &self,
        deployment: &DeploymentId,
        own: &ClusterManifest,
        cluster: &KafkaCluster,
        declared: &mut Declared,
    ) -> TopicDefaults {
        let topic = declared.topic.topic_name();
        let mut defaults = cluster.defaults_for(topic);
        if declared.origin != Origin::Topic {
            return defaults;
        }
        let is_own = |one: &ClusterManifest| {
            one.key.1 == own.key.1 && self.namespace_of(one) == self.namespace_of(own)
        };
        let places = Vec::from_iter(
            self.written
                .iter()
                .filter(|(_, one)| std::ptr::eq(one, own))
                .map(|(place, _)| place),
        );
        let others = self.written.iter().filter(|(_, one)| !is_own(one));
        // The same address in another overlay may be that of another Kubernetes cluster.
        let (same, rest): (Vec<_>, Vec<_>) = others.partition(|(place, one)| {
            (place == deployment || places.contains(&place))
                && one.cluster.is_ok()
                && self.share_brokers(own, one)
        });
        for other in same.into_iter().filter_map(|(_, one)| one.cluster.as_ref().ok()) {
            defaults = defaults.with_protection_of(other.defaults_for(topic));
        }
        let adds_protection = |other: &KafkaCluster| {
            let merged = defaults.clone().with_protection_of(other.defaults_for(topic));
            merged.policy().ok() != defaults.policy().ok()
        };
        let rest = rest
            .into_iter()
            .filter(|(_, one)| one.cluster.as_ref().map_or(true, adds_protection));
        declared.unrelated_clusters = rest.map(|(_, one)| shortened(&one.key.1)).collect();
        defaults
    }

    /// Whether two have a bootstrap server in common, or name the same Kafka of Strimzi.
    fn share_brokers(&self, one: &ClusterManifest, other: &ClusterManifest) -> bool {
        let kafka = |manifest: &ClusterManifest| {
            let strimzi = manifest.cluster.as_ref().ok()?.spec.strimzi.as_ref()?;
            let namespace = strimzi
                .namespace
                .as_deref()
                .unwrap_or(self.namespace_of(manifest));
            Some((namespace.to_owned(), strimzi.kafka.clone()))
        };
        one.bootstrap_servers
            .iter()
            .any(|server| other.bootstrap_servers.contains(server))
            || kafka(one).is_some_and(|named| kafka(other) == Some(named))
    }

    /// The cluster with its namespace. What it allows each namespace is left out where one of the two is not known.
    fn as_deployed(&self, cluster: &KafkaCluster, declared: &Declared) -> KafkaCluster {
        let mut cluster = cluster.clone();
        let own = cluster
            .metadata
            .namespace
            .get_or_insert_with(|| self.namespace.clone());
        let is_named = declared
            .topic
            .cluster()
            .is_none_or(|(namespace, _)| namespace == *own);
        let of_topic = declared.topic.namespace().unwrap_or_default();
        if !is_named || [own.as_str(), &of_topic].contains(&UNKNOWN_NAMESPACE) {
            cluster.spec.topics_from = Some("All".into());
            (cluster.spec.topic_names, cluster.spec.bind_readers) = (None, None);
        }
        cluster
    }
}

/// Makes a manifest what the operator checks.
fn with_defaults(
    declared: &mut Declared,
    cluster: &KafkaCluster,
    defaults: &TopicDefaults,
) -> Result<(), NotApplied> {
    let Declared { topic, desired, .. } = declared;
    if declared.origin == Origin::KafkaTopic {
        let added = add_defaults(topic, &mut desired.readers, cluster);
        return added.map_err(|invalid| NotApplied::new(Reason::Invalid, invalid.to_string()));
    }
    cluster.check_allowed(topic)?;
    *topic = defaults.under(topic.clone());
    *desired = desired::desired(topic, preview::owner(topic)).map_err(|violations| {
        let first = violations.first().map(ToString::to_string).unwrap_or_default();
        NotApplied::new(
            Reason::Invalid,
            format!("with the defaults of its KafkaCluster, {first}"),
        )
    })?;
    Ok(())
}

/// Warns of each KafkaCluster of the base that protects less after the change, and notes what is not checked of it.
/// `is_bound` is whether its readers and rules count for the verdicts.
pub(super) fn compare(base: Option<&Read>, now: &Read, is_bound: bool, input: &mut PlanInput) {
    let namesake = |read: &'_ Read, (deployment, one): &(DeploymentId, WrittenCluster)| {
        let all = read
            .clusters
            .iter()
            .filter(|(_, other)| other.manifest.key == one.manifest.key);
        Some(all.min_by_key(|(place, _)| place != deployment)?.1.clone())
    };
    let mut warnings = BTreeSet::new();
    for before in base.iter().flat_map(|base| &base.clusters) {
        let (was, is) = (&before.1, namesake(now, before));
        let none = KafkaClusterSpec::default();
        let (lead, after) = match &is {
            Some(is) => (
                format!("{}: {}", is.file, is.name()),
                is.manifest.cluster.as_ref().ok().map(|is| &is.spec),
            ),
            None => (format!("{} is removed", was.name()), Some(&none)),
        };
        if let (Ok(cluster), Some(after)) = (&was.manifest.cluster, after) {
            let clauses = weakened(&cluster.spec, after).into_iter();
            warnings.extend(clauses.map(|clause| format!("{lead}: {clause}")));
        }
        if is.is_none() {
            let sentence = format!("--base: {} is removed, which is not checked", was.name());
            input.notes.push(PlanNote::new(&was.name(), sentence));
        }
    }
    input.warnings.extend(warnings);
    for after in &now.clusters {
        let (is, was) = (&after.1, base.and_then(|base| namesake(base, after)));
        let was = was.as_ref().map(|was| &was.manifest);
        let why = if !is_bound && was.is_none_or(|was| was.fingerprint != is.manifest.fingerprint) {
            "only `tidemark plan --kafka HOST:PORT` checks Topics against it"
        } else if was.is_some_and(|was| was.unchecked_fingerprint != is.manifest.unchecked_fingerprint) {
            "its connection, its mode or its strimzi changes"
        } else {
            continue;
        };
        input.notes.push(PlanNote::not_checked(&is.file, &is.name(), why));
    }
}

/// What the operator does differently with the Topics that are planned, by KafkaCluster.
pub(super) fn remarks(items: &[PlanItem], has_rules: bool, has_clusters: bool) -> Vec<String> {
    let manifests = items
        .iter()
        .filter(|item| item.needs_check())
        .map(PlanItem::manifest);
    let unrelated = manifests.clone().flat_map(|declared| &declared.unrelated_clusters).map(|name| {
        format!(
            "The readers and rules of KafkaCluster {name} are not checked for the Topics of other KafkaClusters; the \
             operator applies them there too if the brokers are the same"
        )
    });
    let remarks = manifests.filter_map(|declared| {
        let Some((_, name)) = declared.topic.cluster() else {
            let remark = "The readers and rules of a KafkaCluster are not checked for Topics without spec.clusterRef; name it \
                          there, or give it to --readers";
            return (has_clusters && !has_rules && declared.origin == Origin::Topic).then(|| remark.to_owned());
        };
        let name = shortened(&name);
        match declared.cluster {
            ClusterBinding::None if !has_rules => Some(format!(
                "The readers and rules of KafkaCluster {name} are not checked; add its manifest to --file, or give it \
                 to --readers"
            )),
            ClusterBinding::Observed => Some(format!(
                "KafkaCluster {name} has the mode Observe, so the operator applies no change until that is Manage"
            )),
            _ => None,
        }
    });
    BTreeSet::from_iter(remarks.chain(unrelated))
        .into_iter()
        .collect()
}
