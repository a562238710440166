//! What the owner of a KafkaCluster allows the resources of each namespace.
use kube::ResourceExt as _;
use serde_json::Value;
use tidemark_core::contract::{NotApplied, OnLoss, WhenNone};
use tidemark_core::names::matches;
use tidemark_core::reason::Reason;
use tidemark_core::text::shortened;

use super::accepted_loss::ACCEPT_LOSS_ANNOTATION;
use super::bounded::Readable as _;
use super::desired;
use super::kafka_cluster::KafkaCluster;
use super::topic::{Readers, Topic};

impl KafkaCluster {
    /// Checks that a Topic may name this cluster, its topic and its readers.
    ///
    /// # Errors
    /// What it may not, and who can allow that.
    pub fn check_allowed(&self, topic: &Topic) -> Result<(), NotApplied> {
        self.check_readable()?;
        let (namespace, cluster) = (topic.namespace().unwrap_or_default(), self.qualified_name());
        let refused = |message| Err(NotApplied::new(Reason::NotAuthorized, message));
        if !self.admits(&namespace) {
            return refused(format!(
                "KafkaCluster {cluster} does not accept Topics from namespace {namespace}; add it to its spec.topicsFrom"
            ));
        }
        let owned = topic
            .status
            .as_ref()
            .and_then(|status| status.topic_name.as_deref());
        let mut names = owned.into_iter().chain([topic.topic_name()]);
        if let Some(name) = names.find(|name| !self.gives_name(&namespace, name)) {
            return refused(format!(
                "KafkaCluster {cluster} does not give topic {} to namespace {namespace}; choose another \
                 spec.topicName, or have a pattern added to its spec.topicNames",
                shortened(name)
            ));
        }
        match self.weakened_field(topic) {
            Some("headroom") if self.defaults_for(topic.topic_name()).readers.headroom.is_none() => {
                refused(format!(
                    "spec.readers.headroom cannot be compared with that of KafkaCluster {cluster}, which sets none and is \
                 binding (spec.bindReaders); remove it, or ask the owner of the KafkaCluster to set one"
                ))
            }
            Some(field) => refused(self.binding_message(&format!("spec.readers.{field}"))),
            None if self.forbids_acceptance(topic) => refused(self.binding_message(ACCEPT_LOSS_ANNOTATION)),
            None => Ok(()),
        }
    }

    /// Whether a Topic has the annotation that accepts a loss, and binding readers do not allow as much.
    fn forbids_acceptance(&self, topic: &Topic) -> bool {
        let allows_as_much = || {
            let bound = self.defaults_for(topic.topic_name()).readers;
            (bound.on_loss, bound.when_none) == (Some(OnLoss::Allow), Some(WhenNone::Allow))
        };
        self.binds_readers_in(topic.metadata.namespace.as_deref())
            && topic.annotations().contains_key(ACCEPT_LOSS_ANNOTATION)
            && !allows_as_much()
    }

    /// Checks that no field was dropped when it was read: that one may have protected a reader.
    pub fn check_readable(&self) -> Result<(), NotApplied> {
        let Some(errors) = self.unreadable() else {
            return Ok(());
        };
        Err(NotApplied::new(
            Reason::Invalid,
            format!("KafkaCluster {}: {errors}", self.qualified_name()),
        ))
    }

    /// Whether Topics of other namespaces may declare any topic that nothing declares.
    pub fn gives_any_name_to_others(&self) -> bool {
        let own = self.metadata.namespace.as_deref();
        let admits_others = match &self.spec.topics_from {
            Some(Value::String(scope)) => scope == "All",
            Some(Value::Array(names)) => names.iter().any(|name| name.as_str() != own),
            _ => false,
        };
        admits_others && self.spec.topic_names.is_none()
    }

    /// Whether `spec.readers` is binding for the resources of a namespace.
    pub fn binds_readers_in(&self, namespace: Option<&str>) -> bool {
        self.spec.bind_readers == Some(true) && self.metadata.namespace.as_deref() != namespace
    }

    /// The first field of the readers of `topic` that protects less than binding ones do.
    pub fn weakened_field(&self, topic: &Topic) -> Option<&'static str> {
        let own = topic.spec.readers.as_ref()?;
        if !self.binds_readers_in(topic.metadata.namespace.as_deref()) {
            return None;
        }
        let bound = self.defaults_for(topic.topic_name()).readers;
        let headroom_ms = |readers: &Readers| {
            let headroom = readers.headroom.clone();
            desired::readers_policy(&Readers {
                headroom,
                ..Readers::default()
            })
            .ok()?
            .headroom_ms
        };
        let ignored = |readers: &Readers| {
            readers
                .ignored
                .iter()
                .flatten()
                .map(|one| one.group.clone())
                .collect()
        };
        let declared = |readers: &Readers| -> Vec<String> {
            readers
                .declared
                .iter()
                .flatten()
                .map(|one| one.name.clone())
                .collect()
        };
        let last_read = |readers: &Readers| readers.commit_last_read.clone().unwrap_or_default();
        let adds = |own: Vec<String>, bound: Vec<String>| own.iter().any(|name| !bound.contains(name));
        let fields = [
            (
                "onLoss",
                own.on_loss == Some(OnLoss::Allow) && bound.on_loss != own.on_loss,
            ),
            (
                "whenNone",
                own.when_none == Some(WhenNone::Allow) && bound.when_none != own.when_none,
            ),
            (
                "headroom",
                headroom_ms(own).is_some_and(|own| headroom_ms(&bound).is_none_or(|bound| own < bound)),
            ),
            ("ignored", adds(ignored(own), ignored(&bound))),
            ("commitLastRead", adds(last_read(own), last_read(&bound))),
            (
                "declared",
                declared(own).iter().any(|name| declared(&bound).contains(name)),
            ),
        ];
        fields
            .into_iter()
            .find_map(|(field, is_weaker)| is_weaker.then_some(field))
    }

    /// Why a resource may not have `what`.
    pub fn binding_message(&self, what: &str) -> String {
        format!(
            "{what} would weaken spec.readers of KafkaCluster {}, which is binding (spec.bindReaders); remove it, \
             or ask the owner of the KafkaCluster",
            self.qualified_name()
        )
    }

    pub fn qualified_name(&self) -> String {
        format!("{}/{}", self.namespace().unwrap_or_default(), self.name_any())
    }

    fn gives_name(&self, namespace: &str, topic: &str) -> bool {
        match self.spec.topic_names.as_ref().map(|names| names.get(namespace)) {
            None => true,
            Some(None) => self.metadata.namespace.as_deref() == Some(namespace),
            Some(Some(patterns)) => patterns.iter().any(|pattern| matches(pattern, topic)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::topic::TopicSpec;

    #[test]
    fn binding_readers_leave_the_acceptance_of_a_loss_to_their_owner() {
        let is_allowed = |spec: &str, namespace: &str| {
            let spec = format!("{{bootstrapServers: ['k:1'], topicsFrom: All, {spec}}}");
            let mut cluster = KafkaCluster::new("prod", serde_saphyr::from_str(&spec).unwrap());
            let mut topic = Topic::new("orders", TopicSpec::default());
            cluster.metadata.namespace = Some("kafka".to_owned());
            topic.metadata.namespace = Some(namespace.to_owned());
            topic.metadata.annotations =
                Some([(ACCEPT_LOSS_ANNOTATION.to_owned(), "defaults".to_owned())].into());
            cluster.check_allowed(&topic).is_ok()
        };
        assert!(!is_allowed("bindReaders: true", "shop"));
        assert!(!is_allowed("bindReaders: true, readers: {onLoss: Allow}", "shop"));
        assert!(is_allowed(
            "bindReaders: true, readers: {onLoss: Allow, whenNone: Allow}",
            "shop"
        ));
        assert!(is_allowed("bindReaders: true", "kafka"));
        assert!(is_allowed("bindReaders: false", "shop"));
    }
}
