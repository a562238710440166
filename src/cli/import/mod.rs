//! `tidemark import`: a manifest for each topic that exists, so that its first apply changes nothing.
use std::fmt::Write as _;
use std::path::PathBuf;

use anyhow::{bail, ensure};
use clap::Args;
use tidemark_core::text;
use tidemark_resource::target::Target;
use tidemark_resource::topic::ClusterRef;

use crate::ExitStatus;
use crate::complete::topic_names;
use crate::flags::backend::{Backend, BackendFlags};
use crate::flags::given::PlanWords;
use crate::flags::shared::runtime;
use crate::output::{self, paragraph, show};

mod directory;
mod manifest;
mod source;

use directory::{ManifestDirectory, NewFile};
use source::ExistingTopic;

const EXAMPLES: &str = "\
Examples:
  tidemark import --kafka localhost:9092 --out topics              for `tidemark run --kafka`
  tidemark import --kafka localhost:9092 --out topics --cluster-ref main    for the operator
  tidemark import orders 'shop.*' --out topics                     some topics of the engine on this machine

It only reads the cluster. Topics that the directory declares already are left out, and no file is overwritten.";

/// Write a Topic manifest for each existing topic
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct ImportCommand {
    #[command(flatten)]
    typed: PlanWords,
    /// The topics, in which * stands for any characters; all except internal topics when left out
    #[arg(value_name = "TOPIC", add = topic_names())]
    topics: Vec<String>,
    /// The directory for the manifests; it is created if it does not exist
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// The KafkaCluster that the Topics refer to: NAME, or NAMESPACE/NAME. Kubernetes needs it
    #[arg(long, value_name = "NAME", value_parser = manifest::cluster_ref)]
    cluster_ref: Option<ClusterRef>,
    #[command(flatten)]
    backend: BackendFlags,
}

impl ImportCommand {
    /// Writes the manifests: all of them, or none.
    ///
    /// # Errors
    /// A topic cannot be read, a file is in the way, or the directory cannot be written.
    pub fn run(self) -> anyhow::Result<ExitStatus> {
        let backend = self.backend.backend();
        let target = match backend {
            Backend::Kafka(_) => Target::Kafka,
            Backend::Engine(_) if self.cluster_ref.is_some() => {
                bail!(
                    "--cluster-ref is for topics of a Kafka cluster; name one with --kafka, or leave it out"
                )
            }
            Backend::Engine(_) => Target::Engine,
        };
        ensure!(
            !self.out.as_os_str().is_empty(),
            "--out is empty; name a directory"
        );
        let directory = ManifestDirectory::read(&self.out, target)?;
        let topics = runtime()?.block_on(source::read(backend, &self.topics))?;
        let (declared, new): (Vec<_>, Vec<_>) =
            topics.into_iter().partition(|topic| directory.declares(topic));
        let mut files = Vec::with_capacity(new.len());
        for topic in &new {
            files.push(self.file(topic, target)?);
        }
        directory.add(&files)?;
        show(&self.summary(backend, files.len(), declared.len()))?;
        Ok(ExitStatus::Done)
    }

    fn file(&self, existing: &ExistingTopic, target: Target) -> anyhow::Result<NewFile> {
        let (topic, left_out) = manifest::topic(existing, target, self.cluster_ref.clone());
        for note in left_out {
            output::note(&format!("{}: {note}", text::name(&existing.name)));
        }
        Ok(NewFile {
            name: manifest::file_name(&topic),
            text: serde_saphyr::to_string(&topic)?,
        })
    }

    fn summary(&self, backend: Backend<'_>, written: usize, declared: usize) -> String {
        let out = text::shell_word(&self.out.display().to_string());
        let noun = if written == 1 { "Topic" } else { "Topics" };
        let mut summary = format!("wrote {written} {noun} to {out}");
        if declared > 0 {
            _ = write!(summary, ", which declares {declared} already");
        }
        let mut summary = paragraph("", &format!("{summary}; asked {backend}"));
        if written == 0 {
            return summary;
        }
        let next = format!("next: tidemark plan -f {out} {}", self.typed.words);
        _ = writeln!(summary, "{}", next.trim_end());
        if matches!(backend, Backend::Kafka(_)) && self.cluster_ref.is_none() {
            summary.push_str(&paragraph(
                "",
                "These are for `tidemark run --kafka`; for Kubernetes, import with --cluster-ref NAME.",
            ));
        }
        summary
    }
}
