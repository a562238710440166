//! Lists under a heading, for below a table.
use anstyle::Style;
use tidemark_core::survey::NextStep;

use super::{columns, painted, paragraph, width, wrapped};

/// What stands before a next step.
const NEXT: &str = "    next: ";

#[derive(Debug, Default)]
pub(crate) struct Entry {
    pub text: String,
    pub next_step: Option<NextStep>,
    /// Lines that are never wrapped, because they are meant to be copied.
    pub yaml: Vec<String>,
}

impl Entry {
    pub fn new(text: String, next_step: impl Into<NextStep>) -> Self {
        Self {
            next_step: Some(next_step.into()),
            ..text.into()
        }
    }
}

impl From<String> for Entry {
    fn from(text: String) -> Self {
        Self {
            text,
            ..Self::default()
        }
    }
}

/// The first few `entries` under a heading. `rest` says where the others are.
pub(crate) fn list(heading: &str, mut entries: Vec<Entry>, rest: &str) -> String {
    const MAX_ENTRIES: usize = 5;
    if entries.len() > MAX_ENTRIES {
        let more = entries.split_off(MAX_ENTRIES).len();
        entries.push(format!("and {more} more; {rest}").into());
    }
    whole_list(heading, &entries)
}

/// All `entries` under a heading; nothing without any.
pub(crate) fn whole_list(heading: &str, entries: &[Entry]) -> String {
    if entries.is_empty() {
        return String::new();
    }
    let mut text = format!("\n{}\n", painted(Style::new().bold(), heading));
    for entry in entries {
        text.push_str(&paragraph("  ", &entry.text));
        text.extend(entry.next_step.iter().map(|step| match columns() {
            Some(columns) => next_step(step, columns),
            None => format!("{NEXT}{step}\n"),
        }));
        let undo = entry.next_step.as_ref().and_then(|step| step.undo.as_ref());
        text.extend(undo.map(|command| format!("    undo: {command}\n")));
        text.extend(entry.yaml.iter().map(|line| format!("  {line}\n")));
    }
    text
}

/// A next step on a terminal. Commands stay in one piece, so that they can be copied.
fn next_step(step: &NextStep, columns: usize) -> String {
    /// No line breaks at it, and escaped text has none.
    const FIXED_SPACE: &str = "\u{a0}";
    let whole = step.to_string();
    let (prose, command) = match &step.command {
        Some(command) if width(NEXT) + width(&whole) > columns => {
            (format!("{}:", step.words), format!("    {command}\n"))
        }
        _ => (whole, String::new()),
    };
    let parts = prose.split('`').enumerate().map(|(index, part)| match index % 2 {
        0 => part.to_owned(),
        _ => part.replace(' ', FIXED_SPACE),
    });
    let lines = wrapped(NEXT, &Vec::from_iter(parts).join("`"), columns).replace(FIXED_SPACE, " ");
    format!("{lines}\n{command}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_next_step_wraps_around_its_commands() {
        let step = NextStep::with_command(
            "check the value",
            "tidemark plan --topic orders --set retention.ms=7d".to_owned(),
        );
        assert_eq!(
            next_step(&step, 30),
            "    next: check the value:\n    tidemark plan --topic orders --set retention.ms=7d\n"
        );
        assert_eq!(
            next_step(&"end it with `abort --topic a` or wait".to_owned().into(), 30),
            "    next: end it with\n          `abort --topic a` or\n          wait\n"
        );
    }
}
