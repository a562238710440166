//! Replaces the entries that others have left for the resources of this manager.
use std::collections::BTreeMap;

use parking_lot::Mutex;
use tidemark_core::contract::EventKind;
use tidemark_core::decision::shorter_min_age;

use crate::manage::cluster::Cluster;
use crate::manage::history;
use crate::memory::published::has_expiring_readers;
use crate::register::entry::{Key, published_readers};
use crate::register::replacement::{RegisterRecord, Replaced};
use crate::register::{Register, TopicEntry};

/// How far an entry has been taken over.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    Compared,
    WithoutRules,
    Removed,
}

/// No stage is repeated, because an entry that returns has a writer after all.
#[derive(Debug, Default)]
pub(super) struct Takeovers(Mutex<BTreeMap<Key, Stage>>);

impl Takeovers {
    /// The records that leave `own` as the only entry of its resource. A shorter `minAge` is reported as any edit is.
    pub fn records(
        &self,
        cluster: &Cluster,
        register: &Register,
        topic: &str,
        own: &TopicEntry,
    ) -> Vec<RegisterRecord> {
        let now_ms = cluster.now_ms();
        let entries = register
            .view()
            .contents
            .of_name(topic, now_ms)
            .collect::<Vec<_>>();
        let replaced = Replaced::among(&entries, (&own.resource.namespace, &own.resource.name));
        let records = replaced.into_iter().filter_map(|former| {
            let reached = self.0.lock().get(&former.key).copied();
            let is_same_topic = former.entry.topic_id == own.topic_id;
            if reached.is_none() {
                self.0.lock().insert(former.key.clone(), Stage::Compared);
                if let Some(warning) =
                    shorter_min_age(former.entry.min_age_ms, own.min_age_ms).filter(|_| is_same_topic)
                {
                    let message = format!(
                        "{topic}: it takes over from the entry of {}, so {warning}",
                        former.entry.writer
                    );
                    cluster.emit(
                        EventKind::MinAgeWeakened,
                        topic,
                        &cluster.declared().get(topic),
                        message,
                    );
                }
            }
            if !is_same_topic
                || !former.entry.has_history()
                || has_inherited(cluster, topic, own, &former.entry)
            {
                (reached < Some(Stage::Removed)).then_some((former.key, None))
            } else {
                let has_rules = former.entry.rules().has_rules();
                (has_rules && reached < Some(Stage::WithoutRules)).then(|| former.without_rules())
            }
        });
        records.collect()
    }

    /// These records on the entries of others have been appended.
    pub fn note_sent(&self, records: impl Iterator<Item = RegisterRecord>) {
        let stages = records.map(|(key, value)| (key, value.map_or(Stage::Removed, |_| Stage::WithoutRules)));
        self.0.lock().extend(stages);
    }
}

/// Whether the entry `own` has all of the history of a `former` one that still counts.
fn has_inherited(cluster: &Cluster, topic: &str, own: &TopicEntry, former: &TopicEntry) -> bool {
    let (record, now_ms) = (cluster.declared().get(topic), cluster.now_ms());
    let has_readers = cluster.states().read(topic, |state| {
        state.readers.as_ref().is_some_and(|known| known.has_inherited())
    });
    has_readers
        && !has_expiring_readers(former, now_ms)
        && history::to_remember(cluster, topic, &record)
            .is_none_or(|due| published_readers(&due) == own.readers)
        && published_readers(&record.remembered) == own.readers
        && record.inherited_probation(former, now_ms).is_none()
}
