//! Whether a change of settings can delete anything sooner, and under which limits it is to be checked then.
use tidemark_core::retention::Rules;

use super::deciding::DecidingSettings;

/// A change that can delete records sooner than the settings in effect: the tightest of the limits after it,
/// over all replicas.
///
/// A limit that is raised beside one that is lowered counts with its new value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Lowering {
    /// `retention.ms`, where it limits anything.
    pub age_limit_ms: Option<i64>,
    /// `retention.bytes`, where it limits anything.
    pub size_limit_bytes: Option<i64>,
    /// Whether the topic is compacted too: a record that a proof leans on may then go.
    pub compact: bool,
    /// Whether every broker stamps records as it appends them, before the change as well as after it.
    pub log_append_time: bool,
    /// Whether `compact` is added, which may take any record below the high watermark.
    pub adds_compaction: bool,
    /// Whether the log is, or was, partly in remote storage: its size is then not that of the replicas'
    /// directories.
    pub remote: bool,
    /// Whether remote storage is switched off, which deletes what only it holds.
    pub drops_remote: bool,
}

impl Lowering {
    /// What the deletion of a topic is: nothing that is unread stays.
    pub(crate) const DELETION: Self = Self {
        age_limit_ms: None,
        size_limit_bytes: None,
        compact: false,
        log_append_time: false,
        adds_compaction: true,
        remote: false,
        drops_remote: false,
    };

    /// The limits after a change, whether or not it lowers one.
    pub fn limits(brokers: &[(DecidingSettings, DecidingSettings)]) -> Self {
        let any = |holds: fn(&DecidingSettings, &DecidingSettings) -> bool| {
            brokers.iter().any(|(before, after)| holds(before, after))
        };
        let adds_compaction = any(|before, after| after.compact && !before.compact);
        let drops_remote = any(|before, after| before.remote && !after.remote);
        let tightest = |limit: fn(&Rules) -> Option<i64>| {
            brokers.iter().filter_map(|(_, after)| limit(&after.rules)).min()
        };
        Self {
            age_limit_ms: tightest(Rules::age_limit_ms),
            size_limit_bytes: tightest(Rules::size_limit_bytes),
            compact: any(|_, after| after.compact),
            log_append_time: !any(|before, after| !before.log_append_time || !after.log_append_time),
            adds_compaction,
            remote: any(|before, after| before.remote || after.remote),
            drops_remote,
        }
    }
}
