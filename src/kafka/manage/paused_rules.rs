//! The rules of paused Topics. A pause lets no spec through to the record of a topic, and a Topic that is paused from its
//! start has none, yet its rules have to bind commands.
use std::collections::BTreeMap;

use tidemark_core::contract::{Owner, ReadersPolicy};

/// By topic, the paused Topics that have rules for it.
#[derive(Debug, Clone, Default)]
pub(super) struct PausedRules(BTreeMap<String, Vec<(Owner, ReadersPolicy)>>);

impl PausedRules {
    /// Replaces the rules of one Topic, and returns whether that has changed anything.
    pub fn set(&mut self, topic: &str, owner: &Owner, readers: Option<&ReadersPolicy>) -> bool {
        let new = readers
            .filter(|readers| readers.has_rules())
            .map(|readers| (owner.clone(), readers.rules()));
        let known = self
            .0
            .get(topic)
            .and_then(|all| all.iter().find(|(known, _)| known.uid == owner.uid));
        if known == new.as_ref() {
            return false;
        }
        // The Topic may have named another topic before.
        self.retain(|known| known.uid != owner.uid);
        if let Some(new) = new {
            self.0.entry(topic.to_owned()).or_default().push(new);
        }
        true
    }

    pub fn retain(&mut self, exists: impl Fn(&Owner) -> bool) {
        self.0.retain(|_, all| {
            all.retain(|(owner, _)| exists(owner));
            !all.is_empty()
        });
    }

    /// Each topic, with the first Topic that has rules for it.
    pub fn topics(&self) -> impl Iterator<Item = (&str, &Owner)> {
        self.0
            .iter()
            .filter_map(|(topic, all)| Some((topic.as_str(), &all.first()?.0)))
    }

    /// `policy` with the rules for a topic added.
    pub fn added_to(&self, topic: &str, policy: ReadersPolicy) -> ReadersPolicy {
        let all = self.0.get(topic).into_iter().flatten();
        all.fold(policy, |policy, (_, rules)| policy.with_protection_of(rules))
    }
}
