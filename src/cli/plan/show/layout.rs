//! Lines and tables of a plan, within the width of a terminal.
use tidemark_core::contract::Attention;

use crate::output::table::{headed, indented};
use crate::output::{self, BAD, GOOD, PARTLY, painted};

/// How verdicts are laid out.
#[derive(Debug, Clone, Copy)]
pub struct Layout {
    columns: usize,
    /// Whether partitions and proofs are shown.
    pub is_verbose: bool,
}

impl Layout {
    pub fn new(columns: Option<usize>, is_verbose: bool) -> Self {
        Self {
            columns: columns.unwrap_or(usize::MAX),
            is_verbose,
        }
    }

    pub(crate) fn headline(self, attention: Attention, words: &str) -> String {
        self.line(&format!("{} ", mark(attention)), words)
    }

    /// Each on lines of its own, below a headline.
    pub fn sentences(self, sentences: &[String]) -> String {
        let sentences = sentences.iter().filter(|sentence| !sentence.is_empty());
        sentences.map(|sentence| self.line("  ", sentence)).collect()
    }

    pub fn line(self, lead: &str, sentence: &str) -> String {
        output::wrapped(lead, sentence, self.columns) + "\n"
    }

    /// A table below a headline; nothing without rows.
    pub fn table<const COLUMNS: usize>(
        self,
        headers: [&str; COLUMNS],
        rows: impl Iterator<Item = [String; COLUMNS]>,
        dispensable: &[&str],
    ) -> String {
        self.rows(headed(headers, rows), dispensable)
    }

    /// A table whose rows begin with a [`mark`] in the place of the indent. The first row has the headers.
    pub(crate) fn marked_rows(self, mut rows: Vec<Vec<String>>, dispensable: &[&str]) -> String {
        let marks: Vec<String> = rows.iter_mut().map(|row| row.remove(0)).collect();
        let table = self.rows(rows, dispensable);
        let lines = marks.iter().zip(table.split_inclusive('\n'));
        let marked = lines.map(|(mark, line)| match mark.as_str() {
            "" => line.to_owned(),
            mark => format!("{mark} {}", line.trim_start()),
        });
        marked.collect()
    }

    fn rows(self, rows: Vec<Vec<String>>, dispensable: &[&str]) -> String {
        let names = ["READER", "COUNTED READER", "TOPIC"];
        match rows.len() {
            1 => String::new(),
            _ => indented(rows, &names, dispensable, self.columns),
        }
    }
}

/// The sign before a verdict.
pub(crate) fn mark(attention: Attention) -> String {
    match attention {
        Attention::Blocked => painted(BAD, "✗"),
        Attention::Deletion | Attention::Warning => painted(PARTLY, "!"),
        Attention::Safe | Attention::Unchanged => painted(GOOD, "✓"),
    }
}
