//! A plan as a comment on a pull request.
use std::fmt::Write;

use tidemark_core::contract::Attention;
use tidemark_core::reason::Reason;

use super::findings::{PINNING, PlanOutput};
use super::layout::Layout;
use super::render;
use super::shared::SharedSentences;
use crate::plan::planned::{self, Planned, unchanged};

/// The first line, by which a later run finds the comment that it replaces.
const MARKER: &str = "<!-- tidemark-plan -->";
/// The longest comment, bytes: GitHub takes 65,536 characters.
const LONGEST: usize = 60_000;
/// More safe changes than these are folded, except those that delete most of their topic.
const MAX_SAFE_ROWS: usize = 10;
/// Notes that are listed; more would push the verdicts out of the comment.
const MAX_NOTES: usize = 20;

/// Validation errors and notes, a verdict table, then a section a Topic, folded where it applies.
pub fn document(report: &PlanOutput) -> String {
    let (planned, errors) = (&report.planned, report.error_lines());
    let mut text = format!("{MARKER}\n### Retention plan: {}\n\n", cell(&report.heading()));
    if let Some(asked) = &report.asked {
        let _ = writeln!(text, "Asked {}.\n", cell(asked));
    }
    for error in &errors {
        let _ = writeln!(text, "❌ {}\n", cell(error));
    }
    let notes = report.note_lines();
    for note in notes.iter().take(MAX_NOTES) {
        let _ = writeln!(text, "⚠️ {}\n", cell(note));
    }
    if let more @ 1.. = notes.len().saturating_sub(MAX_NOTES) {
        let _ = writeln!(text, "⚠️ {more} more notes; `tidemark plan` prints them.\n");
    }
    for remark in &report.remarks {
        let _ = writeln!(text, "{}.\n", cell(remark));
    }
    match report.pinning.join("\n") {
        none if none.is_empty() => {}
        long if long.len() > LONGEST / 2 => {
            _ = writeln!(text, "{PINNING} `tidemark plan` prints the commands.\n")
        }
        commands => _ = writeln!(text, "{PINNING}\n\n{}", fenced(&(commands + "\n"))),
    }
    let listed = planned::listed(planned);
    let notable = listed
        .iter()
        .take_while(|one| one.attention() < Attention::Safe || one.large_share().is_some())
        .count();
    if listed.len() - notable <= MAX_SAFE_ROWS {
        text.push_str(&table(&listed));
    } else {
        let (notable, safe) = listed.split_at(notable);
        let (count, rows) = (safe.len(), table(safe));
        text.push_str(&table(notable));
        let _ = writeln!(
            text,
            "\n<details><summary>✅ {count} topics apply safely</summary>\n\n{rows}</details>"
        );
    }
    if let Some(unchanged) = unchanged(planned) {
        let _ = writeln!(text, "\n{}", cell(&unchanged));
    }
    let shared = SharedSentences::find(&listed, false);
    for (topics, sentences) in shared.by_topics() {
        let _ = writeln!(text, "\n{} {}.", cell(&topics), cell(&sentences.join(". ")));
    }
    if !shared.caveats.is_empty() {
        let _ = writeln!(text, "\n{}.", cell(&shared.caveats.join(". ")));
    }
    let mut left_out = 0;
    for one in listed.iter().filter(|one| !one.verdict.message.is_empty()) {
        let section = section(one, &shared);
        if text.len() + section.len() > LONGEST - 100 {
            left_out += 1;
        } else {
            text.push_str(&section);
        }
    }
    if left_out > 0 {
        let _ = writeln!(
            text,
            "\n{left_out} more sections do not fit in a comment; `tidemark plan` prints them."
        );
    }
    // The table alone may be too long.
    if text.len() > LONGEST {
        let end = (0..=LONGEST - 100).rev().find(|end| text.is_char_boundary(*end));
        text.truncate(end.unwrap_or(0));
        text.push_str("…\n\nThe table does not fit in a comment; `tidemark plan` prints it.\n");
    }
    text
}

fn table(listed: &[&Planned]) -> String {
    let mut text = String::new();
    if !listed.is_empty() {
        text.push_str("| | Topic | Changes | Reason |\n|---|---|---|---|\n");
    }
    for one in listed {
        let mark = match one.attention() {
            Attention::Blocked => "❌",
            Attention::Deletion | Attention::Warning => "⚠️",
            Attention::Safe | Attention::Unchanged => "✅",
        };
        let reason = match (one.attention(), one.reason()) {
            (Attention::Warning, Reason::Applied) => one.verdict.summary().1,
            (Attention::Deletion, Reason::Applied) => "no known reader has unread records",
            (_, reason) => reason.as_str(),
        };
        let mut changes = one.untold().unwrap_or_else(|| one.changes());
        if let Some(deleted) = one.large_share().and_then(|_| one.verdict.deleted_by_lowering()) {
            let _ = write!(changes, "; {deleted}");
        }
        let [resource, changes, reason] = [one.resource.as_str(), &changes, reason].map(cell);
        let _ = writeln!(text, "| {mark} | {resource} | {changes} | {reason} |");
    }
    text
}

/// What needs attention is open, with its partitions and proofs folded.
fn section(one: &Planned, shared: &SharedSentences) -> String {
    let caveats = shared.own_caveats(one);
    let layout = Layout::new(None, false);
    let body = render::body(
        layout,
        &one.verdict,
        &render::cause(one),
        one.next_step().as_slice(),
        &shared.left_out(one),
    ) + &layout.sentences(&caveats);
    let (body, details) = (fenced(&body), render::details(layout, &one.verdict));
    let details = match details.trim_start_matches('\n') {
        "" => String::new(),
        details => format!(
            "<details><summary>Partitions and proofs</summary>\n\n{}</details>\n",
            fenced(details)
        ),
    };
    let open = if one.attention() < Attention::Safe {
        " open"
    } else {
        ""
    };
    format!(
        "\n<details{open}><summary>{}</summary>\n\n{body}{details}</details>\n",
        escaped(&one.title())
    )
}

fn fenced(text: &str) -> String {
    let text = anstream::adapter::strip_str(text).to_string();
    // A fence that is longer than any run of backticks in the text cannot be closed by it.
    let longest = text.split(|c| c != '`').map(str::len).max().unwrap_or(0);
    let fence = "`".repeat(longest.max(2) + 1);
    format!("{fence}text\n{text}{fence}\n")
}

/// Text that stays text in a table cell.
fn cell(text: &str) -> String {
    escaped(text).replace('|', "\\|").replace(['\n', '\r'], " ")
}

/// Text without markup of HTML or Markdown.
fn escaped(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '&' => escaped.push_str("&amp;"),
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '*' | '_' | '`' | '[' | ']' | '\\' | '~' | '@' | '#' => {
                let _ = write!(escaped, "&#{};", u32::from(character));
            }
            _ => escaped.push(character),
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::planned::examples;

    fn report(planned: Vec<Planned>) -> PlanOutput {
        PlanOutput {
            planned,
            ..PlanOutput::default()
        }
    }

    #[test]
    fn a_comment_can_be_found_again_and_no_name_becomes_markup() {
        let text = document(&report(examples::three()));
        assert!(
            text.starts_with("<!-- tidemark-plan -->\n### Retention plan: 1 blocked, 1 safe, 1 unchanged\n")
        );
        assert!(
            text.contains("| ❌ | orders | retention.ms 30d → 5d | SlowReader |\n"),
            "{text}"
        );
        assert!(
            text.contains(
                "<details open><summary>orders (topics/orders.yaml): retention.ms 30d → 5d</summary>"
            )
        );
        assert!(text.contains("<details><summary>clicks"), "{text}");
        let outside: Vec<&str> = text.split("```").step_by(2).collect();
        assert!(!outside.concat().contains("<b>"), "{text}");
    }

    #[test]
    fn a_comment_fits() {
        let many: Vec<Planned> = (0..2_000).flat_map(|_| examples::three()).collect();
        let text = document(&report(many));
        assert!(
            text.len() <= LONGEST && text.contains("does not fit"),
            "{}",
            text.len()
        );
    }
}
