//! `tidemark explain`: what the reason of a condition or an event means, and what Tidemark guarantees.
use anyhow::bail;
use clap::Args;
use clap_complete::engine::ArgValueCandidates;
use tidemark_core::reason::Reason;

use super::ExitStatus;
use super::output::{columns, show};
use crate::complete::candidates;
use crate::output::terminal_page;

/// Longer lines are hard to read, however wide the terminal is.
const WIDEST: usize = 100;
/// The promise about changes, the one about what Tidemark deletes itself, and their rare exceptions.
const GUARANTEE: &str = concat!(
    include_str!("../../docs/explanation/guarantee.md"),
    "\n",
    include_str!("../../docs/explanation/deletion.md"),
    "\n",
    include_str!("../../docs/reference/limits.md")
);
const GUARD: &str = include_str!("../../docs/explanation/guard.md");
const TOPICS: &str = include_str!("../../docs/how-to/topics.md");
/// Words that messages use, each with the page and the heading that explain it.
const WORDS: [(&str, &str, &str); 4] = [
    ("accept-loss", TOPICS, "Accept one loss"),
    ("headroom", GUARD, "The safety margin"),
    ("probation", GUARD, "Probation"),
    ("trim", include_str!("../../docs/explanation/deletion.md"), "Trim"),
];
/// A section for each event, whose heading has its names.
const EVENTS: &str = include_str!("../../docs/reference/events.md");

/// Prints what a reason or an event means and what to do about it.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  tidemark explain SlowReader\n  tidemark explain RecordsLost\n  tidemark explain guarantee"
)]
pub struct Explain {
    /// A condition's reason, an event, or a word such as `guarantee` or `trim`; without it, all are listed
    #[arg(add = ArgValueCandidates::new(|| candidates(pages().map(|(name, _)| name.to_owned()))))]
    reason: Option<String>,
}

impl Explain {
    /// Prints one page, or the names of all.
    ///
    /// # Errors
    /// When there is no such page.
    pub fn run(self) -> anyhow::Result<ExitStatus> {
        let Some(asked) = self.reason else {
            show(&pages().map(|(name, _)| format!("{name}\n")).collect::<String>())?;
            return Ok(ExitStatus::Done);
        };
        let Some((_, page)) = pages().find(|(name, _)| name.eq_ignore_ascii_case(&asked)) else {
            bail!("no condition or event has the reason {asked:?}; `tidemark explain` lists all of them");
        };
        let columns = columns().map_or(WIDEST, |columns| columns.min(WIDEST));
        show(&terminal_page::render(&page, columns))?;
        Ok(ExitStatus::Done)
    }
}

/// Every page by its name: reasons, events, words and the guarantee.
fn pages() -> impl Iterator<Item = (&'static str, String)> {
    let reasons = Reason::ALL
        .iter()
        .map(|reason| (reason.as_str(), reason.page().to_owned()));
    let events = EVENTS.split("\n## ").skip(1).flat_map(|section| {
        let names = section.lines().next().unwrap_or_default().split(", ");
        names.map(move |name| (name, format!("# {section}")))
    });
    let words = WORDS.into_iter().filter_map(|(word, page, heading)| {
        let mut sections = page.split("\n## ");
        let section = sections.find(|section| section.lines().next() == Some(heading))?;
        Some((word, format!("# {section}")))
    });
    reasons
        .chain(events)
        .chain(words)
        .chain([("guarantee", GUARANTEE.to_owned())])
}

#[cfg(test)]
mod tests {
    use tidemark_core::contract::EventKind;

    use super::*;

    #[test]
    fn every_word_has_its_section() {
        for (word, _, heading) in WORDS {
            let found = pages().find(|(name, _)| name.eq_ignore_ascii_case(word));
            assert!(
                found.is_some_and(|(_, page)| page.starts_with(&format!("# {heading}\n"))),
                "{word}"
            );
        }
    }

    #[test]
    fn every_event_has_one_page() {
        for kind in EventKind::ALL
            .iter()
            .filter(|kind| **kind != EventKind::ReadersChanged)
        {
            assert_eq!(
                pages().filter(|(name, _)| *name == kind.as_str()).count(),
                1,
                "{kind:?}"
            );
        }
    }
}
