//! A plan as a comment on a pull request.
//!
//! Any text that may hold a user's name is written as code. Escaping is not enough: GitHub and GitLab find mentions,
//! references and addresses in the rendered text, and skip only code.
use std::fmt::Write;

use tidemark_core::contract::Attention;
use tidemark_core::text;

use super::findings::{PINNING, PlanOutput};
use super::layout::Layout;
use super::render;
use super::shared::{SharedSentences, caveats_of_unchanged};
use crate::plan::planned::{self, Planned, unchanged};

/// The first line, by which a later run finds the comment that it replaces.
const MARKER: &str = "<!-- tidemark-plan -->";
/// The longest comment, bytes: GitHub takes 65,536 characters.
const LONGEST: usize = 60_000;
/// More safe changes than these are folded, except those that delete most of their topic.
const MAX_SAFE_ROWS: usize = 5;
/// Notes that are listed; more would push the verdicts out of the comment.
const MAX_NOTES: usize = 20;

/// The bytes that are kept for closing tags, and for the sentence on what does not fit.
const RESERVED: usize = 200;

/// A comment that takes a part whole or not at all, because a cut would leave the end of its code open.
#[derive(Default)]
struct Comment {
    text: String,
    left_out: usize,
}

impl Comment {
    /// Returns whether the part fits.
    fn push(&mut self, part: &str) -> bool {
        let fits = self.text.len() + part.len() <= LONGEST - RESERVED;
        match fits {
            true => self.text.push_str(part),
            false => self.left_out += 1,
        }
        fits
    }

    fn push_table(&mut self, listed: &[&Planned]) {
        if !listed.is_empty() && self.push("| | Topic | Changes | Reason |\n|---|---|---|---|\n") {
            listed.iter().for_each(|one| _ = self.push(&row(one)));
        }
    }

    fn finish(mut self) -> String {
        if self.left_out > 0 {
            self.text
                .push_str("\nThe rest does not fit in a comment; `tidemark plan` prints it.\n");
        }
        self.text
    }
}

/// Validation errors and notes, a table of the verdicts, and the openings of those that need attention. All else is folded.
pub fn document(report: &PlanOutput) -> String {
    let mut comment = Comment::default();
    comment.push(&format!("{MARKER}\n"));
    comment.push(&format!("### Retention plan: {}\n\n", report.heading_with(code)));
    for paragraph in introduction(report) {
        comment.push(&format!("{paragraph}\n\n"));
    }
    let listed = planned::listed(&report.planned);
    let notable = listed
        .iter()
        .take_while(|one| one.attention() < Attention::Safe || one.large_share().is_some())
        .count();
    if listed.len() - notable <= MAX_SAFE_ROWS {
        comment.push_table(&listed);
    } else {
        let (notable, safe) = listed.split_at(notable);
        comment.push_table(notable);
        let count = safe.len();
        if comment.push(&format!(
            "\n<details><summary>✅ {count} topics apply safely</summary>\n\n"
        )) {
            comment.push_table(safe);
            comment.text.push_str("</details>\n");
        }
    }
    let (shared, layout) = (SharedSentences::find(&listed, false), Layout::new(None, false));
    for one in listed.iter().filter(|one| one.attention() < Attention::Safe) {
        let body = render::body(layout, one, &shared, render::other_ways_out(one));
        comment.push(&format!(
            "\n{}",
            fenced(&(layout.line("", &one.headline()) + &body))
        ));
    }
    if let Some(unchanged) = unchanged(&report.planned) {
        comment.push(&format!("\n{}\n", code(&unchanged)));
    }
    if let Some(probation) = planned::probation(&report.planned) {
        comment.push(&format!("\n{}\n", code(&probation)));
    }
    for (topics, sentences) in shared.by_topics() {
        let lines = layout.line("", &topics) + &layout.sentences(&sentences);
        comment.push(&format!("\n{}", fenced(&lines)));
    }
    let caveats = [
        shared.caveats.clone(),
        caveats_of_unchanged(&report.planned, false),
    ]
    .concat();
    if !caveats.is_empty() {
        let lines = String::from_iter(caveats.iter().map(|caveat| layout.line("", caveat)));
        comment.push(&format!("\n{}", fenced(&lines)));
    }
    if !listed.is_empty() && comment.push("\n<details><summary>Details, and the other ways out</summary>\n\n")
    {
        listed
            .iter()
            .for_each(|one| _ = comment.push(&details(one, &shared)));
        comment.text.push_str("</details>\n");
    }
    comment.finish()
}

/// The paragraphs between the heading and the table.
fn introduction(report: &PlanOutput) -> Vec<String> {
    let mut paragraphs = Vec::from_iter(report.asked.iter().map(|asked| format!("Asked {}.", code(asked))));
    let errors = report.error_lines();
    paragraphs.extend(errors.iter().map(|error| format!("❌ {}", code(error))));
    let notes = report.note_lines();
    let listed = notes.iter().take(MAX_NOTES);
    paragraphs.extend(listed.map(|note| format!("⚠️ {}", code(note))));
    if let more @ 1.. = notes.len().saturating_sub(MAX_NOTES) {
        paragraphs.push(format!("⚠️ {more} more notes; `tidemark plan` prints them."));
    }
    paragraphs.extend(report.remarks.iter().map(|remark| code(remark)));
    match report.pinning.join("\n") {
        none if none.is_empty() => {}
        long if long.len() > LONGEST / 2 => {
            paragraphs.push(format!("{PINNING} `tidemark plan` prints the commands."));
        }
        commands => paragraphs.push(format!("{PINNING}\n\n{}", fenced(&(commands + "\n")).trim_end())),
    }
    paragraphs
}

fn row(one: &Planned) -> String {
    let mark = match one.attention() {
        Attention::Blocked => "❌",
        Attention::Deletion | Attention::Warning => "⚠️",
        Attention::Safe | Attention::Unchanged => "✅",
    };
    let reason = one.reason_in_words(one.reason());
    let mut changes = one.untold().unwrap_or_else(|| one.changes());
    if changes.is_empty() {
        changes.push_str(one.verdict.label());
    }
    if let Some(deleted) = one.large_share().and_then(|_| one.verdict.deleted_by_lowering()) {
        let _ = write!(changes, "; {deleted}");
    }
    // A table is split into cells before code is recognised.
    let [resource, changes] = [&one.resource, &changes].map(|text| code(text).replace('|', "\\|"));
    format!("| {mark} | {resource} | {changes} | {reason} |\n")
}

/// What the open part of a comment leaves out of a verdict. A safe change needs no figures for each partition.
fn details(one: &Planned, shared: &SharedSentences) -> String {
    let layout = Layout::new(None, false);
    let text = match one.attention() < Attention::Safe {
        true => layout.sentences(&render::other_ways_out(one)) + &render::details(layout, &one.verdict),
        false => render::body(layout, one, shared, Vec::new()),
    };
    match text.is_empty() {
        true => text,
        false => fenced(&(layout.line("", &text::escaped(&one.title())) + &text)),
    }
}

fn fenced(text: &str) -> String {
    let text = anstream::adapter::strip_str(text).to_string();
    let fence = delimiter(&text, 3);
    format!("{fence}text\n{text}{fence}\n")
}

/// Code within a line.
fn code(text: &str) -> String {
    let text = text::escaped(text);
    if text.trim().is_empty() {
        return String::new();
    }
    let delimiter = delimiter(&text, 1);
    // A parser takes one blank off each end.
    let needs_blanks = text.starts_with(['`', ' ']) || text.ends_with(['`', ' ']);
    let blank = if needs_blanks { " " } else { "" };
    format!("{delimiter}{blank}{text}{blank}{delimiter}")
}

/// More backticks than the text has in a row, so that it cannot end its code.
fn delimiter(text: &str, least: usize) -> String {
    let longest = text.split(|c| c != '`').map(str::len).max().unwrap_or(0);
    "`".repeat(least.max(longest + 1))
}

#[cfg(test)]
mod tests;
