//! A plan as workflow commands of GitHub Actions: an annotation at file and line of each changed setting.
use std::fmt::Write;

use tidemark_core::reason::Reason;

use super::annotations::{self, LineFinding};
use crate::output::job_log;
use crate::plan::declared::ManifestError;
use crate::plan::planned::Planned;

/// One annotation for each validation error, each Topic that does not simply apply, and each note.
pub fn commands(planned: &[Planned], errors: &[ManifestError], notes: &[String]) -> String {
    let mut text = String::new();
    for ManifestError { file, error } in errors {
        let (file, line, message) = (property(file), error.line.max(1), data(&error.to_string()));
        let _ = writeln!(
            text,
            "::error file={file},line={line},title={}::{message}",
            Reason::Invalid
        );
    }
    for one in planned {
        let Some(LineFinding {
            level,
            reason,
            line,
            message,
        }) = annotations::line_finding(one)
        else {
            continue;
        };
        let (file, message) = (property(&one.file), data(&message));
        let title = property(&format!("{}: {reason}", one.resource));
        let _ = writeln!(text, "::{level} file={file},line={line},title={title}::{message}");
    }
    for note in notes {
        let _ = writeln!(text, "::warning title=Not checked::{}", data(note));
    }
    text
}

/// One annotation for each warning about a KafkaCluster.
pub(crate) fn warnings(warnings: &[String]) -> String {
    let annotation = |warning: &String| format!("::warning title=Less protection::{}\n", data(warning));
    warnings.iter().map(annotation).collect()
}

/// The first annotation of a plan that has not checked everything.
pub(crate) fn heading(heading: &str) -> String {
    format!("::warning title=Retention plan::{}\n", data(heading))
}

/// The text of a command: its end is a line feed, so that must not be in it.
fn data(text: &str) -> String {
    job_log::inert(text)
        .replace('%', "%25")
        .replace('\r', "%0D")
        .replace('\n', "%0A")
}

/// The value of a property, which a comma or a colon would end.
fn property(text: &str) -> String {
    data(text).replace(':', "%3A").replace(',', "%2C")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::planned::examples;

    #[test]
    fn a_refusal_is_an_error_at_the_changed_setting_and_one_line() {
        let text = commands(&examples::three(), &[], &[]);
        assert_eq!(text.lines().count(), 1, "{text}");
        let start = "::error file=topics/orders.yaml,line=9,title=orders%3A SlowReader::group <b>billing</b>";
        assert!(
            text.starts_with(start) && text.contains("%0Asecond line"),
            "{text}"
        );
    }
}
