//! Changes of overrides, and their form as the edits of an `IncrementalAlterConfigs` request.
use tidemark_core::decision::{self, Edits};
use tidemark_core::keys::CLEANUP_POLICY;
use tidemark_core::keys::effects::{deciding_keys, keeps_as_long, rank};
use tidemark_core::settings::Overrides;
use tidemark_protocol::admin::{ConfigEdit, ConfigOperation};

/// The edits that turn one set of overrides into another.
pub fn edits(from: &Overrides, to: &Overrides) -> Vec<ConfigEdit> {
    config_edits(&decision::edits(from, to))
}

/// The keys that are set, then those that are removed.
pub(crate) fn config_edits(edits: &Edits) -> Vec<ConfigEdit> {
    let (set, removed): (Vec<_>, Vec<_>) = edits.iter().partition(|(_, value)| value.is_some());
    let edit = |(name, value): (&String, &Option<String>)| ConfigEdit {
        name: name.clone(),
        operation: match value {
            Some(_) => ConfigOperation::Set,
            None => ConfigOperation::Delete,
        },
        value: value.clone(),
    };
    set.into_iter().chain(removed).map(edit).collect()
}

pub(crate) fn apply_edit(overrides: &mut Overrides, edit: &ConfigEdit) {
    match &edit.value {
        Some(value) => overrides.insert(edit.name.clone(), value.clone()),
        None => overrides.remove(&edit.name),
    };
}

/// Gives `key` the value that it has in `before`, or none.
pub(crate) fn restore(overrides: &mut Overrides, before: &Overrides, key: &str) {
    match before.get(key) {
        Some(value) => _ = overrides.insert(key.to_owned(), value.clone()),
        None => _ = overrides.remove(key),
    }
}

/// Gives `overrides` the `cleanup.policy` of `former`: between `compact` and `delete` neither direction is a raise.
///
/// A limit that deletes nothing under the present policy acts again under the former one, so the limits return with
/// it, except those that are higher now.
pub(crate) fn restore_policy(overrides: &mut Overrides, former: &Overrides) {
    if overrides.get(CLEANUP_POLICY) == former.get(CLEANUP_POLICY) {
        return;
    }
    restore(overrides, former, CLEANUP_POLICY);
    for key in deciding_keys() {
        let now = overrides.get(key).map(String::as_str);
        let before = former.get(key).map(String::as_str);
        let is_limit = now.or(before).is_some_and(|value| rank(key, value).is_some());
        if is_limit && !keeps_as_long(key, before, now) {
            restore(overrides, former, key);
        }
    }
}
