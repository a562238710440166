//! `tidemark status`: what `kubectl get topics` shows, without a cluster.
//!
//! It reads the statuses that `tidemark run` writes to the data directory, also when that does not run; or it
//! asks an engine.
use std::time::Duration;

use anyhow::bail;
use clap::{Args, ValueEnum};
use kube::api::ObjectMeta;
use tidemark_core::names::matches;
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_core::text;
use tidemark_resource::overdue_deletion::OverdueDeletion;
use tidemark_resource::topic::Topic;

use super::complete::resource_names;
use super::{ExitStatus, live_topics, output};
use crate::flags::backend::Backend;
use crate::flags::given::GivenFlags;
use crate::flags::shared::{ControlCredentials, DataFlag, EngineAddress, runtime};

mod delayed;
mod directory;
mod engine;
mod overdue;
mod screen;

pub(crate) use delayed::DelayedDeletion;
use directory::StatusDirectory;
use screen::{Screen, Shown};
pub(crate) use screen::{json_list, shown};

const EXAMPLES: &str = "\
Examples:
  tidemark status                    every Topic
  tidemark status orders -o yaml     one, with its whole status
  tidemark status --watch            every change as it comes
  tidemark status --control http://127.0.0.1:9097    the topics of a running engine

RETENTION and SIZE are the limits in force on each partition. `tidemark topics` shows the bytes on disk.";

/// How often an engine or a cluster is asked while watching.
const POLL: Duration = Duration::from_secs(2);

/// How statuses are shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum StatusFormat {
    /// The columns of `kubectl get topics.tidemark.dev`
    Table,
    /// More columns, the message among them
    Wide,
    /// The whole Topics as YAML
    Yaml,
    /// The whole Topics as JSON: an object for one name, else a List
    Json,
}

/// Which Topics are shown, and how.
#[derive(Debug, Clone, Args)]
pub struct StatusView {
    /// Show these Topics only: NAME or NAMESPACE/NAME, in which * stands for any characters
    #[arg(value_name = "NAME", add = resource_names())]
    names: Vec<String>,
    /// Output format
    #[arg(short, long, value_enum, default_value = "table", value_name = "FORMAT")]
    output: StatusFormat,
    /// Show changes until interrupted
    #[arg(short, long)]
    pub(crate) watch: bool,
}

/// Show Topics and their status
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct Status {
    #[command(flatten)]
    given: GivenFlags,
    #[command(flatten)]
    view: StatusView,
    #[command(flatten)]
    data: DataFlag,
    /// Ask the engine at this URL instead of reading a data directory; spec then shows what is in force
    #[arg(long, value_name = "URL", value_parser = crate::flags::shared::control_url)]
    control: Option<String>,
    #[command(flatten)]
    credentials: ControlCredentials,
}

impl Status {
    /// Prints the statuses on standard output.
    ///
    /// # Errors
    /// When there is no status directory, a status cannot be read, the engine does not answer, or the named
    /// Topic is not there.
    pub fn run(self) -> anyhow::Result<ExitStatus> {
        match self.control {
            None => {
                self.given
                    .note_ignored::<ControlCredentials>(&[], "without --control");
                StatusDirectory::new(&self.data.data, &self.view).show()?;
            }
            Some(control) => {
                let engine = EngineAddress::new(control, self.credentials);
                self.given.note_ignored::<DataFlag>(&[], "with --control");
                Backend::Engine(&engine).announce();
                let client = engine.client()?;
                let show = async {
                    if self.view.show_overdue(engine::overdue_deletions(&client).await)? {
                        return Ok(());
                    }
                    let read = async || live_topics::from_engine(&client).await;
                    self.view.show(&[], false, read).await
                };
                runtime()?.block_on(show).map_err(|error| engine.helped(error))?;
            }
        }
        Ok(ExitStatus::Done)
    }
}

impl StatusView {
    /// Prints the Topics that `read` returns; while watching, those that change. A name may also be that of one of the
    /// `others`, which are shown already.
    ///
    /// # Errors
    /// When `read` fails, or a name matches no Topic.
    pub(crate) async fn show(
        &self,
        others: &[ObjectMeta],
        has_namespaces: bool,
        read: impl AsyncFn() -> anyhow::Result<Vec<Topic>>,
    ) -> anyhow::Result<()> {
        let read = async || {
            let topics = read().await?.into_iter();
            anyhow::Ok(screen::shown(topics.filter(|topic| self.wants_topic(topic))))
        };
        let mut shown = read().await?;
        self.check_names(&shown, others)?;
        if self.is_for_people() && shown.is_empty() && !self.watch {
            output::note("there is no Topic");
            return Ok(());
        }
        let mut screen = Screen::new(self, has_namespaces);
        let mut read_on = output::show(&screen.text(&shown)?)?;
        while self.watch && read_on {
            tokio::time::sleep(POLL).await;
            let now = read().await?;
            read_on = screen.show_changes(&shown, &now)?;
            shown = now;
        }
        Ok(())
    }

    pub(crate) fn is_for_people(&self) -> bool {
        matches!(self.output, StatusFormat::Table | StatusFormat::Wide)
    }

    pub(crate) fn is_one_json_text(&self) -> bool {
        self.output == StatusFormat::Json && !self.watch
    }

    pub(crate) fn is_of_one(&self) -> bool {
        matches!(&self.names[..], [name] if !name.contains('*'))
    }

    /// Fails where a name matches none of these.
    pub(crate) fn check_names(&self, topics: &Shown, others: &[ObjectMeta]) -> anyhow::Result<()> {
        match self.unmatched(topics, others) {
            Some(name) => bail!(
                "there is no Topic {name}; without a name, all are listed, and --data also has those that were never applied"
            ),
            None => Ok(()),
        }
    }

    /// The first name that matches none of these, as it is typed.
    fn unmatched(&self, topics: &Shown, others: &[ObjectMeta]) -> Option<String> {
        let name = self.names.iter().find(|name| {
            !topics.values().any(|topic| self.selects_topic(name, topic))
                && !others.iter().any(|metadata| selects_resource(name, metadata))
        });
        name.map(|name| text::shell_word(name))
    }

    /// By its own name, or by that of its topic.
    fn selects_topic(&self, pattern: &str, topic: &Topic) -> bool {
        selects_resource(pattern, &topic.metadata)
            || (self.is_for_people() && matches(pattern, topic.topic_name()))
    }

    pub(crate) fn wants_topic(&self, topic: &Topic) -> bool {
        self.names.is_empty() || self.names.iter().any(|name| self.selects_topic(name, topic))
    }

    pub(crate) fn wants(&self, metadata: &ObjectMeta) -> bool {
        self.names.is_empty() || self.names.iter().any(|name| selects_resource(name, metadata))
    }

    /// Prints those that are asked for, in a table of their own. Returns whether they answer every name, so that nothing
    /// else is to be shown.
    ///
    /// # Errors
    /// Standard output cannot be written.
    pub(crate) fn show_overdue(&self, mut deletions: Vec<OverdueDeletion>) -> anyhow::Result<bool> {
        deletions.retain(|one| self.wants_deletion(&one.topic, &one.owner));
        Ok(!deletions.is_empty() && self.show_deletions(&overdue::screen(&deletions))?)
    }

    /// Prints the table for deletions that no reader is known to block.
    ///
    /// # Errors
    /// Standard output cannot be written.
    pub(crate) fn show_delayed(&self, mut deletions: Vec<DelayedDeletion>) -> anyhow::Result<bool> {
        deletions.retain(|one| self.wants_deletion(&one.topic, &one.owner));
        let now_ms = SystemClock::new().wall_ms();
        Ok(!deletions.is_empty() && self.show_deletions(&delayed::screen(&deletions, now_ms))?)
    }

    fn wants_deletion(&self, topic: &str, owner: &str) -> bool {
        let (namespace, name) = owner.split_once('/').unwrap_or_default();
        let is_named = |pattern: &String| matches(pattern, topic) || selects(pattern, namespace, name);
        self.is_for_people() && (self.names.is_empty() || self.names.iter().any(is_named))
    }

    fn show_deletions(&self, table: &str) -> anyhow::Result<bool> {
        let is_all = self.is_of_one() && !self.watch;
        output::show(&format!("{table}{}", if is_all { "" } else { "\n" }))?;
        Ok(is_all)
    }
}

fn selects_resource(pattern: &str, metadata: &ObjectMeta) -> bool {
    let [namespace, name] =
        [&metadata.namespace, &metadata.name].map(|part| part.as_deref().unwrap_or_default());
    selects(pattern, namespace, name)
}

/// Whether `NAME` or `NAMESPACE/NAME` matches.
fn selects(pattern: &str, namespace: &str, name: &str) -> bool {
    match pattern.split_once('/') {
        Some((namespaces, names)) => matches(namespaces, namespace) && matches(names, name),
        None => matches(pattern, name),
    }
}
