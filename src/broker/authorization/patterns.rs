//! A map whose keys are names, or beginnings of names followed by `*`.
use std::collections::BTreeMap;

use tidemark_core::access;

/// A look-up depends on the length of the name, hardly on the number of patterns.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct PatternMap<T> {
    names: BTreeMap<String, T>,
    prefixes: BTreeMap<String, T>,
}

impl<T: Default + PartialEq> PatternMap<T> {
    /// Changes the value of a pattern. A default value is not stored.
    pub fn update(&mut self, pattern: &str, change: impl FnOnce(&mut T)) {
        let (map, key) = match access::prefix(pattern) {
            Some(prefix) => (&mut self.prefixes, prefix),
            None => (&mut self.names, pattern),
        };
        let value = map.entry(key.to_owned()).or_default();
        change(value);
        if *value == T::default() {
            map.remove(key);
        }
    }

    /// The values of all patterns that match the name.
    pub(crate) fn matching<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a T> {
        let ends = name.char_indices().map(|(at, _)| at).chain([name.len()]);
        let prefixes = ends
            .take(access::LONGEST_NAME)
            .filter_map(|end| self.prefixes.get(name.get(..end)?));
        self.names.get(name).into_iter().chain(prefixes)
    }
}
