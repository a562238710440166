//! What this manager has to publish of each topic.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tidemark_core::contract::{Owner, ReadersPolicy};
use tidemark_core::names::format_id;
use tidemark_core::survey::{ManagedBy, ResourceKind};
use tidemark_kafka_client::{ClusterClient as _, ClusterError};

use crate::manage::cluster::Cluster;
use crate::register::entry::published_readers;
use crate::register::{Register, RegisterWriter, TopicEntry};
use crate::topic::record::TopicRecord;

#[derive(Debug, Default)]
pub(super) struct Entries {
    /// By topic, its entry and the value of its record.
    pub by_topic: BTreeMap<Arc<str>, (TopicEntry, Vec<u8>)>,
    /// The declared topics that the brokers do not describe now. What is published of them stays.
    pub undescribed: BTreeSet<Arc<str>>,
}

/// A topic that gets an entry.
struct Declared {
    resource: ManagedBy,
    rules: ReadersPolicy,
    /// `None` where only the rules are published.
    record: Option<Arc<TopicRecord>>,
}

impl Cluster {
    /// The resource of this process that manages a topic.
    pub(in crate::manage) fn managed_by(&self, topic: &str, record: &TopicRecord) -> Option<ManagedBy> {
        if let Some(owner) = record.guarded_for() {
            // Nothing is set back for a Topic that is gone either.
            let is_held = record.paused || self.is_paused(topic) || record.owner().is_none();
            return Some(self.resource_of(owner, is_held || !self.mode.manages()));
        }
        let resource = self.states().read(topic, |state| state.kafka_topic.clone())?;
        let (namespace, name) = resource.split_once('/')?;
        self.declared().is_watched(topic).then(|| ManagedBy {
            kind: ResourceKind::KafkaTopic,
            namespace: namespace.to_owned(),
            name: name.to_owned(),
            directory: None,
            paused: false,
        })
    }

    fn resource_of(&self, owner: &Owner, paused: bool) -> ManagedBy {
        let writer = self.states().register().and_then(Register::writer);
        ManagedBy {
            kind: if owner.is_in_directory() {
                ResourceKind::Manifest
            } else {
                ResourceKind::Topic
            },
            namespace: owner.namespace.clone(),
            name: owner.name.clone(),
            directory: writer.and_then(|writer| writer.directory.clone()),
            paused,
        }
    }

    /// The topics that are managed, and those that have rules although they are only observed or paused.
    fn declared_for_register(&self, register: &Register) -> BTreeMap<Arc<str>, Declared> {
        let (manages, own) = (self.mode.manages(), register.view().contents.own());
        let (paused, mut declared) = (self.declared().paused.lock().clone(), BTreeMap::new());
        for (topic, record) in self.declared().all() {
            let Some(resource) = self.managed_by(&topic, &record) else {
                continue;
            };
            let rules = paused.added_to(&topic, record.policy.readers.rules());
            // The gone readers of a topic still count once it is only observed.
            let is_whole = manages || own.get(&*topic).is_some_and(|entry| entry.has_history);
            if is_whole || rules.has_rules() {
                let record = is_whole.then_some(record);
                declared.insert(
                    topic,
                    Declared {
                        resource,
                        rules,
                        record,
                    },
                );
            }
        }
        for (topic, owner) in paused.topics() {
            declared.entry(topic.into()).or_insert_with(|| Declared {
                resource: self.resource_of(owner, true),
                rules: paused.added_to(topic, ReadersPolicy::default()),
                record: None,
            });
        }
        declared
    }

    /// The entries of those topics.
    pub(super) async fn entries(
        &self,
        register: &Register,
        writer: &RegisterWriter,
    ) -> Result<Entries, ClusterError> {
        let declared = self.declared_for_register(register);
        let polled_id = |topic: &str| {
            self.states().read(topic, |state| {
                state.readers.as_ref()?.topic_id().map(str::to_owned)
            })
        };
        let ids = Vec::from_iter(declared.keys().map(|topic| polled_id(topic)));
        let unpolled = declared.keys().zip(&ids).filter(|(_, id)| id.is_none());
        let unpolled = BTreeSet::from_iter(unpolled.map(|(topic, _)| Arc::clone(topic)));
        let found = if unpolled.is_empty() {
            BTreeMap::new()
        } else {
            self.client().metadata(Some(&unpolled)).await?
        };
        let mut entries = Entries::default();
        for ((topic, declared), polled_id) in declared.into_iter().zip(ids) {
            let described_id = || Some(format_id(found.get(&topic)?.as_ref().ok()?.id));
            let Some(topic_id) = polled_id.or_else(described_id) else {
                entries.undescribed.insert(topic);
                continue;
            };
            let mut entry =
                TopicEntry::of_rules(topic_id, writer.name.clone(), declared.resource, &declared.rules);
            if let Some(record) = declared.record {
                self.complete_entry(&mut entry, &topic, &record);
            }
            let value = entry.encoded();
            entries.by_topic.insert(topic, (entry, value));
        }
        Ok(entries)
    }

    /// Adds what a manager knows of a topic beside its rules.
    fn complete_entry(&self, entry: &mut TopicEntry, topic: &str, record: &TopicRecord) {
        if record.remembered.topic_id.as_ref() == Some(&entry.topic_id) {
            entry.readers = published_readers(&record.remembered);
        }
        entry.is_rules_only = false;
        entry.spec = self.declared().spec(topic, record);
        entry.owned_keys.clone_from(&record.owned_keys);
        entry.trim_older_than_ms = self.declared().trim(topic, record).map(|trim| trim.older_than_ms);
        entry
            .commit_last_read
            .clone_from(&record.policy.readers.commit_last_read);
        entry.probation.clone_from(&record.remembered.probation);
    }
}
