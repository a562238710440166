//! Keeps names of groups and files text in the log of a CI job.
//!
//! The runner of GitHub obeys `##[command]` anywhere in a line and `::command::` at its start; that of Azure
//! obeys `##vso[command]`. Anybody who may commit an offset chooses the name of a group.

const MARKS: [&str; 2] = ["##[", "##vso["];
/// A bracket that a parser of JSON reads as one, and a runner does not.
pub(crate) const JSON_BRACKET: &str = r"\u005b";

/// The text with a backslash in each of those marks.
pub(crate) fn inert(text: &str) -> String {
    let text = with_bracket(text.to_owned(), r"\[");
    let line = |line: &str| {
        if line.trim_start().starts_with("::") {
            return line.replacen("::", r"\::", 1);
        }
        line.to_owned()
    };
    text.split_inclusive('\n').map(line).collect()
}

/// The text with `bracket` for the one in each of those marks.
pub(crate) fn with_bracket(text: String, bracket: &str) -> String {
    MARKS
        .iter()
        .fold(text, |text, mark| text.replace(mark, &mark.replace('[', bracket)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_mark_is_left_and_json_reads_the_same() {
        assert_eq!(
            inert("a ###[error]b\n  ::add-mask::c\nd::e"),
            "a ###\\[error]b\n  \\::add-mask::c\nd::e"
        );
        let name = serde_json::json!(["##[error]", "##vso[task.complete]"]);
        let json = with_bracket(name.to_string(), JSON_BRACKET);
        assert!(MARKS.iter().all(|mark| !json.contains(mark)), "{json}");
        assert_eq!(serde_json::from_str::<serde_json::Value>(&json).unwrap(), name);
    }
}
