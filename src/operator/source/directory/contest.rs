//! A Topic that several files declare differently while none of them is known to own it.
//!
//! Any of them may be a stale copy with a lower retention, so none is applied to a topic that exists.
use std::collections::{BTreeMap, BTreeSet};

use tidemark_core::storage::Storage;

use super::scan::{FileEntry, Key};

/// The declarations of one Topic, by file.
pub type FileEntries = BTreeMap<String, FileEntry>;

/// The files, those nearest to the top of the directory first: copies tend to be put into folders.
pub fn ranked(files: &FileEntries) -> Vec<(&String, &FileEntry)> {
    let mut ranked: Vec<_> = files.iter().collect();
    ranked.sort_by_key(|(file, _)| file.matches('/').count());
    ranked
}

/// Why none of the files counts, as a clause; `None` where it does not matter which one does.
pub fn disagreement(files: &FileEntries) -> Option<String> {
    let declared = |declaration: &FileEntry| {
        let topic = declaration.topic.as_ref()?;
        Some((topic.spec.clone(), topic.is_paused()))
    };
    let ranked = ranked(files);
    let ((first, declaration), others) = ranked.split_first()?;
    let (other, _) = others
        .iter()
        .find(|(_, other)| declared(other) != declared(declaration))?;
    Some(format!(
        "is declared differently in {first} and {other}, and neither is known to own it: nothing is changed \
         until one of them is removed"
    ))
}

/// The Topics that are declared differently in several files, and whose topic the storage does not have: such
/// a topic has no record to lose.
pub async fn uncreated(storage: &impl Storage, declared: Vec<(&Key, &FileEntries)>) -> BTreeSet<Key> {
    let mut uncreated = BTreeSet::new();
    for (key, files) in declared {
        let first = ranked(files).first().and_then(|(_, first)| first.topic.as_ref());
        let Some(topic) = first.filter(|_| disagreement(files).is_some()) else {
            continue;
        };
        match storage.observe(topic.topic_name()).await {
            Ok(None) => _ = uncreated.insert(key.clone()),
            Ok(Some(_)) => {}
            // The next scan tries again.
            Err(_) => break,
        }
    }
    uncreated
}
