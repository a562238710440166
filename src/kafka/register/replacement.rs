//! How the rules of a resource are replaced. Pure.
//!
//! Rules belong to a topic and a resource, so whoever applies that resource replaces them, unless their writer runs. What a
//! manager has seen of readers is in no manifest, and stays until another manager has inherited it.
use std::sync::Arc;

use tidemark_core::contract::{Acceptances, Owner, ReadersPolicy};
use tidemark_core::survey::{ManagedBy, ResourceKind};

use super::contents::ForeignEntry;
use super::entry::{Key, TopicEntry};

/// The writer of a command's entries, in words.
const COMMAND: &str = "`tidemark apply`";

/// A key with its value; `None` removes it.
pub(crate) type RegisterRecord = (Key, Option<Vec<u8>>);

/// An entry that is replaced by whoever applies its resource.
#[derive(Debug, Clone)]
pub(crate) struct Replaced {
    pub key: Key,
    pub entry: Arc<TopicEntry>,
}

impl Replaced {
    /// The entries among the `entries` of a topic that the resource with this namespace and name replaces. One that is not
    /// understood in full may have rules that its manifest has too.
    pub fn among(entries: &[ForeignEntry], (namespace, name): (&str, &str)) -> Vec<Self> {
        let unmanaged = entries
            .iter()
            .filter(|found| !found.is_live && found.flaw.is_none());
        let replaced = unmanaged.filter_map(|found| {
            let (key, entry) = (found.key.clone(), found.entry.clone()?);
            (entry.resource.namespace == namespace && entry.resource.name == name)
                .then_some(Self { key, entry })
        });
        replaced.collect()
    }

    /// The record that takes its rules away.
    pub fn without_rules(&self) -> RegisterRecord {
        let rest = TopicEntry::clone(&self.entry).with_rules(&ReadersPolicy::default());
        (self.key.clone(), rest.has_history().then(|| rest.encoded()))
    }
}

/// The rules that a manifest of `tidemark apply` has for a topic. A manifest that is removed has none.
#[derive(Debug, Clone)]
pub struct ManifestRules {
    pub topic: String,
    pub owner: Owner,
    pub rules: ReadersPolicy,
    /// Whether this run applies or removes the manifest. One that is paused, or as in the base, takes no rule away.
    pub is_applied: bool,
}

/// The acceptance of a loss by a manifest whose settings `tidemark apply` puts in force.
#[derive(Debug, Clone)]
pub struct SpentAcceptance {
    pub topic: String,
    pub owner: Owner,
    pub text: String,
}

impl SpentAcceptance {
    /// The record that adds it to the `entries` of the topic with this id, unless one has it. No rule changes by that.
    pub(crate) fn record(&self, topic_id: &str, entries: &[ForeignEntry]) -> Option<RegisterRecord> {
        let understood = || {
            entries
                .iter()
                .filter_map(|found| Some((&found.key, found.entry.as_deref()?)))
        };
        if understood().any(|(_, entry)| entry.spec.spent_acceptances.contains(&self.text)) {
            return None;
        }
        let key = key_of_command(&self.topic, &self.owner);
        let former = understood().find_map(|(found, entry)| (*found == key).then(|| entry.clone()));
        let mut entry =
            former.unwrap_or_else(|| entry_of_command(topic_id, &self.owner, &ReadersPolicy::default()));
        let mut acceptances = Acceptances {
            open: Some(self.text.clone()),
            spent: entry.spec.spent_acceptances,
        };
        acceptances.spend();
        entry.spec.spent_acceptances = acceptances.spent;
        Some((key, Some(entry.encoded())))
    }
}

/// Every run for one resource has the same key, so runs side by side leave one entry too.
fn key_of_command(topic: &str, owner: &Owner) -> Key {
    let resource = format!("{}/{}", owner.namespace, owner.name);
    let sum = crc_fast::checksum(crc_fast::CrcAlgorithm::Crc64Nvme, resource.as_bytes());
    Key::entry(topic, &format!("apply-{sum:016x}"))
}

fn entry_of_command(topic_id: &str, owner: &Owner, rules: &ReadersPolicy) -> TopicEntry {
    let resource = ManagedBy {
        kind: ResourceKind::Manifest,
        namespace: owner.namespace.clone(),
        name: owner.name.clone(),
        directory: None,
        paused: true,
    };
    TopicEntry::of_rules(topic_id.to_owned(), COMMAND.to_owned(), resource, rules)
}

/// What has to be appended for one manifest.
#[derive(Debug, Default)]
pub(crate) struct Replacement {
    /// An entry precedes the removal of those that it replaces.
    pub records: Vec<RegisterRecord>,
    /// Whether a published rule goes, or protects less.
    pub weakens: bool,
}

impl ManifestRules {
    /// What makes these the only rules of their resource among the `entries` of the topic with this id.
    pub(crate) fn replacement(&self, topic_id: &str, entries: &[ForeignEntry]) -> Replacement {
        let mut replaced = Replaced::among(entries, (&self.owner.namespace, &self.owner.name));
        let is_stricter =
            |entry: &TopicEntry| self.rules.clone().with_protection_of(&entry.rules()) != self.rules;
        let weakens = replaced.iter().any(|former| is_stricter(&former.entry));
        let mut managed = entries
            .iter()
            .filter(|found| found.is_live)
            .filter_map(|found| found.entry.as_deref());
        let is_published = managed.any(|entry| entry.resource.is(&self.owner) && entry.rules() == self.rules);
        let mut records = Vec::new();
        if self.rules.has_rules() && !is_published {
            replaced.sort_by_key(|former| (former.entry.rules() == self.rules, former.entry.has_history()));
            records.extend(match replaced.pop() {
                Some(former) if former.entry.rules() == self.rules => None,
                Some(former) if former.entry.has_history() => {
                    let entry = TopicEntry {
                        writer: COMMAND.to_owned(),
                        ..TopicEntry::clone(&former.entry).with_rules(&self.rules)
                    };
                    Some((former.key, Some(entry.encoded())))
                }
                former => {
                    replaced.extend(former);
                    let key = key_of_command(&self.topic, &self.owner);
                    replaced.retain(|former| former.key != key);
                    Some((
                        key,
                        Some(entry_of_command(topic_id, &self.owner, &self.rules).encoded()),
                    ))
                }
            });
        }
        let with_rules = replaced.iter().filter(|former| former.entry.rules().has_rules());
        records.extend(with_rules.map(Replaced::without_rules));
        Replacement { records, weakens }
    }
}
