//! Text for people: names that clients chose, made safe to print, and aligned columns.
//!
//! A group id can hold 32 KiB of anything: line breaks that forge a log line, escape sequences that a
//! terminal obeys, bidirectional controls that reorder what a user reads.
pub mod short_names;

use std::fmt::{Display, Write as _};
use std::io::Write as _;

use tabwriter::TabWriter;

/// The longest name that is printed, characters.
const LONGEST_NAME: usize = 256;

/// A name of a group, client, member, topic, transaction or user: [`escaped`], and at most 256 characters.
pub fn name(name: &str) -> String {
    let name = escaped(&truncated(name, LONGEST_NAME));
    match name.chars().nth(LONGEST_NAME) {
        Some(_) => truncated(&name, LONGEST_NAME - 1),
        None => name,
    }
}

/// A message for a place that names its topic already.
pub fn without_topic<'a>(topic: &str, message: &'a str) -> &'a str {
    let rest = message.strip_prefix(topic);
    rest.and_then(|rest| rest.strip_prefix(": ")).unwrap_or(message)
}

/// The first `most` characters of the text; an ellipsis marks the cut.
pub fn truncated(text: &str, most: usize) -> String {
    match text.char_indices().nth(most) {
        Some((at, _)) => format!("{}…", text.get(..at).unwrap_or_default()),
        None => text.to_owned(),
    }
}

/// The text with every character that is not printable written as in Rust: `\n`, `\u{1b}`.
pub fn escaped(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        if is_printable(character) {
            escaped.push(character);
        } else {
            escaped.extend(character.escape_debug());
        }
    }
    escaped
}

/// This JSON with every character that is not printable written as `\uXXXX`. JSON itself requires that
/// only below U+0020.
pub fn escaped_json(json: &str) -> String {
    let mut escaped = String::with_capacity(json.len());
    for character in json.chars() {
        if character.is_ascii_whitespace() || is_printable(character) {
            escaped.push(character);
        } else {
            for unit in character.encode_utf16(&mut [0; 2]) {
                _ = write!(escaped, "\\u{unit:04x}");
            }
        }
    }
    escaped
}

/// The text as one word of a command that is meant to be pasted into a shell, which makes exactly this text of it. The
/// word has only printable characters, and no mark that the log of a CI job takes for a command.
pub fn shell_word(text: &str) -> String {
    let is_plain = |character: char| character.is_ascii_alphanumeric() || "-_./:@+,".contains(character);
    if !text.is_empty() && text.chars().all(is_plain) {
        return text.to_owned();
    }
    let mut word = String::from("'");
    for character in text.chars() {
        match character {
            '\'' => word.push_str(r"'\''"),
            '[' if word.ends_with("##") || word.ends_with("##vso") => word.push_str("''["),
            // A command substitution would drop it.
            '\n' => word.push_str(r"'$'\n''"),
            _ if is_printable(character) => word.push(character),
            _ => {
                word.push_str("'\"$(printf '");
                let bytes = character.to_string().into_bytes();
                word.extend(bytes.into_iter().map(|byte| format!("\\{byte:03o}")));
                word.push_str("')\"'");
            }
        }
    }
    word + "'"
}

/// `--flag value` as it is pasted into a shell.
pub fn flag_with(flag: &str, value: &str) -> String {
    // As a word of its own, such a value would be a flag.
    let separator = if value.starts_with('-') { '=' } else { ' ' };
    format!("--{flag}{separator}{}", shell_word(value))
}

/// Whether the character shows as itself.
pub(crate) fn is_printable(character: char) -> bool {
    matches!(character, ' '..='~') || character.escape_debug().len() == 1
}

/// Rows as lines whose cells are aligned, `gap` spaces apart. Colours have no width.
pub fn aligned<R: AsRef<[String]>>(rows: impl IntoIterator<Item = R>, gap: usize) -> Vec<String> {
    let mut bytes = Vec::new();
    let mut writer = TabWriter::new(&mut bytes).minwidth(0).padding(gap).ansi(true);
    for row in rows {
        let cells: Vec<String> = row
            .as_ref()
            .iter()
            .map(|cell| cell.replace(['\t', '\n'], " "))
            .collect();
        _ = writeln!(writer, "{}", cells.join("\t"));
    }
    // Writing to memory does not fail.
    _ = writer.flush();
    String::from_utf8_lossy(&bytes)
        .lines()
        .map(|line| line.trim_end().to_owned())
        .collect()
}

/// Texts in messages stay readable whatever was written, and do nothing to a terminal.
pub fn shortened(value: &str) -> String {
    const MOST: usize = 120;
    escaped(&truncated(value, MOST))
}

/// A time in ms since 1970 in RFC 3339, to the second, as in `metav1.Time`. It is empty if it is out of range.
pub fn time(ms: i64) -> String {
    jiff::Timestamp::from_second(ms.div_euclid(1_000)).map_or_else(|_| String::new(), |time| time.to_string())
}

/// `1 topic`, `2 topics`.
pub fn plural(count: impl Display, noun: &str) -> String {
    let count = count.to_string();
    format!("{count} {noun}{}", if count == "1" { "" } else { "s" })
}

/// The first `most` of the names: `a, b and 3 more`.
pub fn first_of(names: impl IntoIterator<Item = String>, most: usize) -> String {
    let mut names = names.into_iter();
    let named = Vec::from_iter(names.by_ref().take(most)).join(", ");
    match names.count() {
        0 => named,
        more => format!("{named} and {more} more"),
    }
}

/// Sorted numbers as `0-11,14`.
pub fn ranges(numbers: &[i32]) -> String {
    let runs = numbers.chunk_by(|one, next| one.checked_add(1) == Some(*next));
    let runs = runs.map(|run| match run {
        [first, .., last] => format!("{first}-{last}"),
        only => only.iter().map(ToString::to_string).collect(),
    });
    Vec::from_iter(runs).join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shell_takes_a_word_for_its_text() {
        for text in [
            "kafka-login",
            "",
            "a b",
            "x; echo y",
            "$(echo y)",
            "`echo y`",
            "it's",
            "~",
            "*",
            "\"\\",
            "a\nb\n",
            "tab\t\u{1b}[31m\u{202e}'%s",
            "##[error] ##vso[task]",
        ] {
            let line = format!("printf %s. {}", shell_word(text));
            assert!(line.chars().all(is_printable) && !line.contains("#[") && !line.contains("vso["));
            // Not every `sh` can write a line break in one line.
            let output = std::process::Command::new(if text.contains('\n') { "bash" } else { "sh" })
                .args(["-c", &line])
                .output()
                .unwrap();
            assert_eq!(
                String::from_utf8_lossy(&output.stdout),
                format!("{text}."),
                "{line}"
            );
        }
        assert_eq!(shell_word("./data"), "./data");
    }
}
