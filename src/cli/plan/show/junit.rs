//! A plan as a test report, which GitLab and Jenkins show beside a merge request.
use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus, TestSuite};
use tidemark_core::contract::Attention;
use tidemark_core::spec_rules::trim_summary;

use super::findings::PlanOutput;

/// A test case a Topic; a refusal or a broken `maxAge` is a failure, an invalid manifest an error, and a note a
/// skipped case.
///
/// # Errors
/// The report cannot be written as XML.
pub fn report(output: &PlanOutput) -> anyhow::Result<String> {
    let (heading, notes) = (output.partial_heading(), output.note_lines());
    let heading = heading.map_or_else(String::new, |heading| format!(": {heading}"));
    let mut suite = TestSuite::new(format!("retention plan{heading}"));
    for one in &output.planned {
        let mut status = TestCaseStatus::success();
        if one.fails() {
            status = TestCaseStatus::non_success(NonSuccessKind::Failure);
            status.set_type(one.reason().as_str()).set_message(one.message());
        }
        let mut case = TestCase::new(one.title(), status);
        case.set_classname(one.topic.as_str());
        if let Some(trim) = &one.verdict.trim {
            let sentences = if one.verdict.warnings.is_empty() {
                &trim_summary(trim)
            } else {
                &one.verdict.warnings
            };
            case.set_system_out(sentences.join("\n"));
        } else if matches!(one.attention(), Attention::Deletion | Attention::Warning) {
            case.set_system_out(one.message());
        }
        suite.add_test_case(case);
    }
    for error in output.error_lines() {
        let status = TestCaseStatus::non_success(NonSuccessKind::Error);
        suite.add_test_case(TestCase::new(error.as_str(), status));
    }
    for note in &notes {
        suite.add_test_case(TestCase::new(note.as_str(), TestCaseStatus::skipped()));
    }
    let mut report = Report::new("tidemark plan");
    report.add_test_suite(suite);
    // The schema of Jenkins (junit-10.xsd) allows `skipped` on a suite, but not on the root element.
    Ok(report
        .to_string()?
        .replacen(&format!(" skipped=\"{}\"", notes.len()), "", 1))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::planned::examples;

    #[test]
    fn a_refusal_fails_its_test_case() {
        let report = report(&PlanOutput::of(examples::three())).unwrap();
        assert!(report.contains("tests=\"3\" failures=\"1\""), "{report}");
        assert!(
            report.contains("type=\"SlowReader\"") && report.contains("group &lt;b&gt;billing"),
            "{report}"
        );
    }
}
