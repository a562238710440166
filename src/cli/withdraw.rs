//! `tidemark withdraw`: removes entries from the register that no running manager would write again.
use std::sync::Arc;

use anyhow::{Context as _, anyhow, bail};
use clap::Args;
use tidemark_core::names::{self, REGISTER_TOPIC};
use tidemark_core::telemetry::clock::SystemClock;
use tidemark_core::text;
use tidemark_kafka::manage::once::{ListedEntry, OnceManager, RegisterEdit};

use crate::ExitStatus;
use crate::apply::{can_ask, confirm};
use crate::flags::backend::KafkaFlags;
use crate::flags::kafka::with_progress;
use crate::flags::shared::runtime;
use crate::output::{Tip, job_log, show};

/// The entries that are listed.
const MAX_LISTED: usize = 20;

const EXAMPLES: &str = "\
Examples:
  tidemark withdraw --kafka localhost:9092 --topic orders
  tidemark withdraw --kafka localhost:9092 --topic orders --resource shop/orders --yes

A manager that returns, or the next apply of a manifest, publishes its rules again.";

/// Remove the published rules and gone readers of a topic that no running manager has written
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct WithdrawCommand {
    /// The topic
    #[arg(long, value_name = "TOPIC")]
    topic: String,
    /// Remove only the entries of this Topic or KafkaTopic
    #[arg(long, value_name = "NS/NAME")]
    resource: Option<String>,
    /// Remove only the entries that are invalid, too large or of a later release
    #[arg(long, conflicts_with = "resource")]
    unreadable: bool,
    /// Do not ask; needed without a terminal
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    cluster: KafkaFlags,
}

impl WithdrawCommand {
    /// Lists the entries, asks, and removes them.
    ///
    /// # Errors
    /// The register cannot be read or written, it has no such entry, or the user declines.
    pub fn run(self) -> anyhow::Result<ExitStatus> {
        names::check(&self.topic).with_context(|| format!("--topic {}", text::name(&self.topic)))?;
        let address = self.cluster.address()?;
        runtime()?.block_on(async {
            let manager = OnceManager::new(address.client()?, Arc::new(SystemClock::new()), false);
            let entries = with_progress(address.bootstrap, manager.entries(&self.topic)).await?;
            let (live, due): (Vec<_>, Vec<_>) = self
                .chosen(entries)?
                .into_iter()
                .partition(|listed| listed.is_live);
            list(
                "A manager has run within five minutes, and would write these again; change its resource instead:",
                &live,
            )?;
            if due.is_empty() {
                bail!("nothing was withdrawn");
            }
            list(
                &format!("These would no longer protect topic {}:", self.topic),
                &due,
            )?;
            let count = if due.len() == 1 {
                "1 entry".to_owned()
            } else {
                format!("{} entries", due.len())
            };
            if !self.yes && !can_ask() {
                let tip = Tip("add --yes to withdraw them".to_owned());
                return Err(anyhow!("nothing was withdrawn: there is no terminal to ask on").context(tip));
            }
            if !self.yes {
                confirm(&format!("Withdraw {count}?"))?;
            }
            manager.edit_register(&RegisterEdit::removing(&due)).await?;
            show(&format!("Withdrew {count} from {REGISTER_TOPIC}.\n"))?;
            Ok(ExitStatus::Done)
        })
    }

    fn chosen(&self, all: Vec<ListedEntry>) -> anyhow::Result<Vec<ListedEntry>> {
        if all.is_empty() {
            bail!("{REGISTER_TOPIC} has no entry for topic {}", self.topic);
        }
        let (flag, kind) = match (&self.resource, self.unreadable) {
            (Some(wanted), _) => (format!("--resource {}", text::name(wanted)), "of that resource"),
            (None, true) => ("--unreadable".to_owned(), "unreadable"),
            (None, false) => return Ok(all),
        };
        let resource = |listed: &ListedEntry| {
            let resource = &listed.entry.as_ref()?.resource;
            Some(format!("{}/{}", resource.namespace, resource.name))
        };
        let (chosen, others): (Vec<_>, Vec<_>) = all.into_iter().partition(|listed| {
            if self.unreadable {
                !listed.is_whole
            } else {
                resource(listed) == self.resource
            }
        });
        if chosen.is_empty() {
            list(&format!("Topic {} has these entries:", self.topic), &others)?;
            bail!("{flag}: none of them is {kind}");
        }
        Ok(chosen)
    }
}

fn list(heading: &str, entries: &[ListedEntry]) -> anyhow::Result<()> {
    if entries.is_empty() {
        return Ok(());
    }
    let described = |listed: &ListedEntry| match &listed.entry {
        Some(entry) => format!(
            "  {}, by {}: {}\n",
            entry.resource,
            entry.writer,
            entry.in_words()
        ),
        None => "  an entry that cannot be read\n".to_owned(),
    };
    let mut lines = String::from_iter(entries.iter().take(MAX_LISTED).map(described));
    if entries.len() > MAX_LISTED {
        lines.push_str(&format!("  and {} more\n", entries.len() - MAX_LISTED));
    }
    show(&job_log::inert(&format!("{heading}\n{lines}")))?;
    Ok(())
}
