//! What this process may use of memory and files, and how it is shared out.
//!
//! Both limits are the container's or the machine's. Every budget of the engine is made to fit below them at
//! start, so that no client can make the kernel end the process, or take the descriptors that the log needs.
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tidemark_broker::groups::config::GroupConfig;
use tidemark_broker::limits::Limits;
use tidemark_log::compaction::DEFAULT_MAP_BYTES;
use tidemark_log::producer::producer_count;

use crate::config::EngineConfig;
use crate::config::listener_config::SecurityProtocol;

/// The memory of a machine that does not report its own, bytes.
const ASSUMED_MEMORY: u64 = 1 << 30;
/// The most descriptors that are shared out.
const MAX_FILES: u64 = 1 << 20;
/// Descriptors for the state store, the control API, checkpoints, and segments that are being made.
const FILES_RESERVE: usize = 160;
/// Memory for transactional ids on the largest machines: about 100,000 of them.
const MAX_TRANSACTION_BYTES: usize = 128 << 20;

/// The shares.
#[derive(Debug, Clone)]
pub(crate) struct Resources {
    pub clients: Limits,
    pub open_files: usize,
    /// What groups and positions may hold, bytes.
    pub group_bytes: usize,
    /// What the positions that clients fetch from may hold, bytes.
    pub fetcher_bytes: usize,
    /// What transactional ids may hold, bytes.
    pub transaction_bytes: usize,
    /// What the cleaner takes while it cleans a log, bytes.
    pub key_map_bytes: usize,
    /// What the states of idempotent producers may hold, bytes.
    producer_bytes: usize,
}

impl Resources {
    /// Raises the limit of open files as far as it goes, and shares out what there is.
    pub(crate) fn share_out(config: &EngineConfig) -> Self {
        let memory = config
            .memory
            .or_else(tidemark_platform::memory_limit)
            .unwrap_or(ASSUMED_MEMORY);
        let files = raise_open_files();
        let mut shared = Self::within_limits(memory, files, config.max_open_files);
        shared.clients.authentication = config.authentication.deadline;
        if config
            .listeners
            .iter()
            .any(|listener| listener.protocol != SecurityProtocol::Plaintext)
        {
            shared.clients = shared.clients.secured_within(client_bytes(memory));
        }
        producer_count::set_limit(shared.producer_bytes / producer_count::PRODUCER_BYTES);
        tracing::info!(
            memory_mib = memory >> 20,
            budgets_mib = shared.total_bytes() >> 20,
            files,
            connections = shared.clients.max_connections,
            segment_files = shared.open_files,
            "budgets derived from the memory and open file limits"
        );
        shared
    }

    fn within_limits(memory: u64, files: usize, most_open: usize) -> Self {
        let most = GroupConfig::default();
        // A fifth is for what is not budgeted: partitions, indexes, the state store's cache, the allocator,
        // and for a while the cleaner's key map.
        let mut clients = Limits::default().within(client_bytes(memory));
        let open_files = most_open.min(files / 3).max(16);
        let left = files.saturating_sub(open_files + FILES_RESERVE);
        clients.max_connections = clients.max_connections.min(left).max(16);
        Self {
            clients,
            open_files,
            group_bytes: share(memory, 8).min(most.max_bytes),
            fetcher_bytes: share(memory, 16).min(most.max_fetcher_bytes),
            transaction_bytes: share(memory, 64).min(MAX_TRANSACTION_BYTES),
            key_map_bytes: share(memory, 16).min(DEFAULT_MAP_BYTES),
            producer_bytes: share(memory, 16),
        }
    }

    fn total_bytes(&self) -> usize {
        self.clients.total_bytes()
            + self.group_bytes
            + self.fetcher_bytes
            + self.producer_bytes
            + self.transaction_bytes
    }
}

fn client_bytes(memory: u64) -> usize {
    share(memory, 2) + share(memory, 32)
}

fn share(memory: u64, parts: u64) -> usize {
    usize::try_from(memory / parts).unwrap_or(usize::MAX)
}

/// Raises the soft limit of open files to the hard one; answers what holds then.
fn raise_open_files() -> usize {
    let limit = getrlimit(Resource::Nofile);
    let wanted = limit
        .maximum
        .unwrap_or(u64::MAX)
        .min(tidemark_platform::WANTED_OPEN_FILES);
    if limit.current.is_some_and(|current| current < wanted) {
        let raised = Rlimit {
            current: Some(wanted),
            maximum: limit.maximum,
        };
        if let Err(error) = setrlimit(Resource::Nofile, raised) {
            tracing::warn!(%error, wanted, "cannot raise the limit of open files");
        }
    }
    let now = getrlimit(Resource::Nofile).current.unwrap_or(MAX_FILES);
    usize::try_from(now.min(MAX_FILES)).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_shares_fit_below_both_limits() {
        for (memory, files) in [
            (256_u64 << 20, 1_024),
            (1 << 30, 1_024),
            (1 << 30, 1 << 20),
            (64 << 30, 4_096),
        ] {
            let shared = Resources::within_limits(memory, files, 1_024);
            let bytes = shared.total_bytes();
            assert!(bytes as u64 <= memory * 4 / 5, "{memory}: {bytes} in {shared:?}");
            let open = shared.clients.max_connections + shared.open_files + FILES_RESERVE;
            assert!(open <= files, "{files}: {shared:?}");
            assert!(shared.clients.max_connections >= 500, "{shared:?}");
        }
    }
}
