//! Where Topics come from: a cluster, or a directory of manifests.
//!
//! A source watches resources, reconciles them, and writes the results.
pub mod directory;
pub mod kubernetes;
mod watch_backoff;

use std::time::Duration;

use tidemark_resource::manifest::{ManifestState, ValidationError};
use tidemark_resource::status::TopicStatus;

use super::events::TopicEvent;

/// Time within which an engine that was restarted answers again. Shorter outages are not reported in any
/// status.
const RESTARTS_WITHIN: Duration = Duration::from_millis(1_500);

/// What a source reports to a terminal or a log.
#[derive(Debug, Clone)]
pub enum SourceReport {
    InvalidManifest {
        /// The file, relative to the directory.
        file: String,
        error: ValidationError,
    },
    /// A file has no validation errors any more.
    ErrorsFixed {
        /// The file, relative to the directory.
        file: String,
        /// Whether the file still exists.
        exists: bool,
    },
    TopicEvent {
        /// `namespace/name`.
        topic: String,
        /// The name of its topic, if the event is of a reconciliation.
        topic_name: Option<String>,
        event: TopicEvent,
    },
    Status {
        /// `namespace/name`.
        topic: String,
        status: Box<TopicStatus>,
    },
    Gone {
        /// `namespace/name`.
        topic: String,
    },
    /// Storage became reachable or unreachable.
    Storage {
        /// What it is: [`Storage::NAME`](tidemark_core::storage::Storage::NAME).
        name: &'static str,
        /// Whether it answers.
        reachable: bool,
    },
}

pub fn log(report: &SourceReport) {
    match report {
        SourceReport::InvalidManifest { file, error } => match error.manifest_state() {
            ManifestState::Missing => tracing::warn!(file, %error, "manifest is missing"),
            ManifestState::NotApplied => tracing::warn!(file, %error, "manifest is not applied"),
            ManifestState::Invalid => tracing::warn!(file, %error, "invalid manifest"),
        },
        SourceReport::ErrorsFixed { file, exists: true } => tracing::info!(file, "manifest is valid again"),
        SourceReport::ErrorsFixed { file, exists: false } => {
            tracing::info!(file, "manifest was removed")
        }
        SourceReport::TopicEvent { topic, event, .. } if event.warning => {
            tracing::warn!(topic, reason = event.reason, "{}", event.note);
        }
        SourceReport::TopicEvent { topic, event, .. } => {
            tracing::info!(topic, reason = event.reason, "{}", event.note)
        }
        SourceReport::Status { topic, status } => {
            let ready = status.condition("Ready");
            let (ready, reason) =
                ready.map_or(("", ""), |ready| (ready.status.as_str(), ready.reason.as_str()));
            let topic_name = status.topic_name.as_deref();
            tracing::info!(topic, ready, reason, topic_name, "status changed");
        }
        SourceReport::Gone { topic } => tracing::info!(topic, "Topic was removed"),
        SourceReport::Storage {
            name,
            reachable: true,
        } => tracing::info!("{name} is reachable"),
        SourceReport::Storage {
            name,
            reachable: false,
        } => tracing::warn!("{name} is unreachable"),
    }
}
