//! Where a directory of manifests is, and how often it is read.
use std::path::PathBuf;
use std::time::Duration;

use tidemark_core::contract::WhenNone;
use tidemark_resource::reader_rules::ReaderRules;
use tidemark_resource::target::Target;

use crate::metrics::OperatorMetrics;
use crate::status::throttle::STATS_INTERVAL;

#[derive(Debug, Clone)]
pub struct DirectorySettings {
    /// The directory of manifests, or one file.
    pub manifests: PathBuf,
    /// Where records are kept: `DATA/status`.
    pub records: PathBuf,
    /// Namespace of Topics that name none.
    pub namespace: String,
    /// What applies where `spec.readers.whenNone` is left out; the default of the resource when `None`.
    /// It is set for a Kafka cluster, and only then: settings are validated as the cluster's, not the engine's.
    pub when_none: Option<WhenNone>,
    /// Defaults for each manifest.
    pub rules: ReaderRules,
    /// The file that they were read from, if they are to follow its edits.
    pub rules_file: Option<PathBuf>,
    /// The default safety margin, for which a rule still counts after it has left that file.
    pub safety_margin: Duration,
    /// How long a directory must not change before it is read.
    pub quiet: Duration,
    /// How long a Topic must be missing before it counts as removed.
    pub removal_after: Duration,
    /// How often each Topic is reconciled without an event.
    pub resync: Duration,
    /// How often a status is written for positions and counts alone, at most.
    pub stats_interval: Duration,
    /// What counts the reconciliations.
    pub metrics: OperatorMetrics,
}

impl DirectorySettings {
    /// The usual times.
    pub fn new(manifests: PathBuf, records: PathBuf) -> Self {
        Self {
            manifests,
            records,
            namespace: "default".to_owned(),
            when_none: None,
            rules: ReaderRules::default(),
            rules_file: None,
            safety_margin: Duration::from_secs(360),
            quiet: Duration::from_millis(150),
            removal_after: Duration::from_secs(30),
            resync: Duration::from_secs(300),
            stats_interval: STATS_INTERVAL,
            metrics: OperatorMetrics::new(),
        }
    }

    pub(super) fn target(&self) -> Target {
        match self.when_none {
            Some(_) => Target::Kafka,
            None => Target::Engine,
        }
    }
}
