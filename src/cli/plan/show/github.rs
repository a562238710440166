//! A plan as workflow commands of GitHub Actions: an annotation at file and line of each changed setting.
use std::fmt::Write;

use tidemark_core::reason::Reason;

use super::annotations::{self, LineFinding};
use super::findings::PlanOutput;
use crate::output::job_log;
use crate::plan::declared::ManifestError;

/// One annotation for the heading of a plan that has not checked everything, each warning about a KafkaCluster, each
/// validation error, each Topic that does not simply apply, and each note.
pub fn commands(output: &PlanOutput) -> String {
    let warning = |title: &str, text: &str| format!("::warning title={title}::{}\n", data(text));
    let mut text = output
        .partial_heading()
        .map_or_else(String::new, |heading| warning("Retention plan", &heading));
    text.extend(output.warnings.iter().map(|one| warning("Less protection", one)));
    for ManifestError { file, error } in &output.errors {
        let (file, line, message) = (property(file), error.line.max(1), data(&error.to_string()));
        let _ = writeln!(
            text,
            "::error file={file},line={line},title={}::{message}",
            Reason::Invalid
        );
    }
    for (one, finding) in annotations::line_findings(&output.planned) {
        let LineFinding { level, line, .. } = finding;
        let (file, message) = (property(&one.file), data(&one.message()));
        let title = property(&format!(
            "{}: {}",
            one.resource,
            one.reason_in_words(finding.reason)
        ));
        let _ = writeln!(text, "::{level} file={file},line={line},title={title}::{message}");
    }
    let notes = output.notes.iter();
    text.extend(notes.map(|note| warning("Not checked", &note.sentence)));
    text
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
        let text = commands(&PlanOutput::of(examples::three()));
        assert_eq!(text.lines().count(), 1, "{text}");
        let start = "::error file=topics/orders.yaml,line=9,title=orders%3A SlowReader::group <b>billing</b>";
        assert!(
            text.starts_with(start) && text.contains("%0Asecond line"),
            "{text}"
        );
    }
}
