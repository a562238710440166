//! Which directories earlier releases have to refuse.
//!
//! They read the files of a compacted log, but their guard knows nothing of compaction: they would apply a pending
//! change from `compact` to `delete`, and leave the cleaner's checkpoint to the next topic of the same name. So
//! the directory is marked before a topic or a pending change with `compact` is stored, and before a
//! transactional id is: they would leave its transaction open for ever.
use tidemark_core::names;
use tidemark_core::settings::{CleanupPolicy, Overrides};
use tidemark_log::store::Table;

use crate::guard::pending::PendingChanges;
use crate::refusal::Refusal;
use crate::state::data_directory::{DataDirectory, FORMAT_VERSION};
use crate::state::state_check::StateCheck;
use crate::topics::catalog::TopicState;
use crate::topics::record::{Layers, TopicRecord};
use crate::topics::registry::TopicRegistry;

/// Whether earlier releases would misread a topic. Kafka's internal topics are neither changed nor cleaned by any
/// release.
pub(crate) fn is_needed_for(record: &TopicRecord) -> bool {
    !names::is_internal(&record.name) && record.before.iter().chain([&record.layers]).any(names_compact)
}

/// Whether any layer has `compact` in its `cleanup.policy`.
pub(crate) fn names_compact(layers: &Layers) -> bool {
    let compacts = |layer: &Overrides| {
        let policy = layer
            .get("cleanup.policy")
            .map(|text| text.parse::<CleanupPolicy>());
        policy.is_some_and(|policy| policy.is_ok_and(|policy| policy.compact))
    };
    [&layers.engine_defaults, &layers.config]
        .into_iter()
        .chain(layers.partition_config.values())
        .any(compacts)
}

/// Marks the directory if `is_needed`.
///
/// # Errors
/// The mark cannot be written.
pub(crate) fn mark_if(is_needed: bool, directory: &DataDirectory) -> Result<(), Refusal> {
    if !is_needed {
        return Ok(());
    }
    directory.mark_newer_format().map_err(|error| Refusal::Storage {
        reason: error.reason(),
        message: format!("cannot raise the format version of the data directory: {error}"),
    })
}

/// At a stop, when nothing is stored any more: lets earlier releases open the directory again if all that they would
/// misread is gone.
pub(crate) fn remove_if_needless(topics: &TopicRegistry, pending: &PendingChanges, state_check: &StateCheck) {
    let is_compacted = |topic: &TopicState| {
        let pending = pending.get(&topic.record.name);
        let pending = pending.map(|pending| pending.record.target.layers(&topics.config.defaults));
        // The checkpoint of an offline partition is not known.
        let was_cleaned = topic.partitions.iter().any(|log| match log {
            Ok(log) => !topic.topic.internal && topics.checkpoints.cleaner.first_dirty(log).is_some(),
            Err(_) => true,
        });
        is_needed_for(&topic.record) || pending.as_ref().is_some_and(names_compact) || was_cleaned
    };
    let is_needed = state_check.is_in_doubt()
        || topics.catalog.snapshot().iter().any(|topic| is_compacted(topic))
        || !topics
            .store
            .scan(Table::Transactions)
            .is_ok_and(|ids| ids.is_empty());
    if !is_needed && let Err(error) = topics.directory.set_format(FORMAT_VERSION) {
        tracing::warn!(%error, "cannot lower the format version of the data directory");
    }
}
