//! `--readers FILE`, which every command that counts readers takes.
use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow};
use clap::Args;
use tidemark_console::manifests::ManifestFolder;
use tidemark_core::contract::PolicyRules;
use tidemark_core::text;
use tidemark_kafka_client::ClusterClient;
use tidemark_operator::backend::engine::ControlClient;
use tidemark_operator::source::directory::scan;
use tidemark_resource::reader_rules::ReaderRules;
use tidemark_resource::target::Target;

use crate::live_topics::topics_of_engine;
use crate::output::{job_log, note, shown_path};

/// The file of rules.
#[derive(Debug, Clone, Default, Args)]
pub struct RulesFile {
    /// A file that sets spec.readers and spec.minAge by topic name pattern, or a KafkaCluster; for a plan,
    /// it also lists accepted losses
    #[arg(long = "readers", value_name = "FILE")]
    readers_file: Option<PathBuf>,
}

impl RulesFile {
    /// Its rules; `None` without the flag.
    ///
    /// # Errors
    /// The file cannot be read, or is invalid.
    pub fn read(&self) -> anyhow::Result<Option<ReaderRules>> {
        let Some(file) = &self.readers_file else {
            return Ok(None);
        };
        let name = shown_path(file);
        let text = std::fs::File::open(file).and_then(scan::text);
        let rules = ReaderRules::read(&text.with_context(|| format!("read --readers {name}"))?);
        rules.map(Some).map_err(|errors| {
            let lines: Vec<String> = errors.iter().map(|error| format!("{name}: {error}")).collect();
            anyhow!(
                "the file of --readers is invalid:\n  {}",
                job_log::inert(&lines.join("\n  "))
            )
        })
    }

    /// The file, if it can be read again; a pipe cannot.
    pub(crate) fn to_follow(&self) -> Option<PathBuf> {
        self.readers_file.clone().filter(|file| file.is_file())
    }

    /// What it makes of the policy of each topic.
    ///
    /// # Errors
    /// As [`Self::read`].
    pub fn policies(&self) -> anyhow::Result<PolicyRules> {
        Ok(self
            .read()?
            .map(|rules| rules.policies().clone())
            .unwrap_or_default())
    }
}

/// Names each pattern that matches none of the topics: a typo would drop its rule in silence. They are listed only if
/// there are rules; where they cannot be, nothing is said.
pub(crate) async fn note_unmatched(rules: &PolicyRules, topics: impl Future<Output = Option<Vec<String>>>) {
    note_unmatched_as("", rules, topics).await;
}

/// Names each pattern that matches no topic, where only the topics of manifests are known.
pub(crate) async fn note_undeclared(rules: &PolicyRules, directory: &Path) {
    note_unmatched_as(" that has a manifest", rules, async {
        Some(topics_in(directory).await)
    })
    .await;
}

async fn note_unmatched_as(
    which: &str,
    rules: &PolicyRules,
    topics: impl Future<Output = Option<Vec<String>>>,
) {
    if rules.is_empty() {
        return;
    }
    let Some(topics) = topics.await else { return };
    for pattern in rules.unmatched(&topics) {
        note(&format!(
            "{} in the file of --readers matches no topic{which}",
            text::shell_word(pattern)
        ));
    }
}

/// The topics of a Kafka cluster.
pub(crate) async fn topics_of(client: &impl ClusterClient) -> Option<Vec<String>> {
    let topics = client.metadata(None).await.ok()?;
    Some(topics.keys().map(ToString::to_string).collect())
}

/// The topics behind a control API.
pub(crate) async fn topics_behind(client: &ControlClient) -> Option<Vec<String>> {
    topics_of_engine(client).await.ok()
}

/// The topics of the valid manifests in a directory.
pub(crate) async fn topics_in(manifests: &Path) -> Vec<String> {
    ManifestFolder::new(manifests, Target::Engine)
        .read()
        .await
        .topics
        .keys()
        .cloned()
        .collect()
}
