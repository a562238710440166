//! Which directories earlier releases have to refuse.
//!
//! They read the files of a compacted log, but their guard knows nothing of compaction: they would apply a pending
//! change from `compact` to `delete`, and leave the cleaner's checkpoint to the next topic of the same name. So
//! the directory is marked before a topic or a pending change with `compact` is stored.
use tidemark_core::names;
use tidemark_core::settings::{CleanupPolicy, Overrides};

use crate::refusal::Refusal;
use crate::state::data_directory::DataDirectory;
use crate::topics::record::{Layers, TopicRecord};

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
