//! A plan for code scanning: SARIF 2.1.0, a rule for each reason with its page as help.
use std::collections::BTreeSet;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};
use tidemark_core::build_info::RELEASE;
use tidemark_core::reason::Reason;

use super::annotations::{self, LineFinding};
use super::findings::PlanOutput;
use crate::plan::declared::ManifestError;
use crate::plan::planned::Planned;

/// The log file of one run.
pub fn log(output: &PlanOutput) -> Value {
    let (errors, notes) = (&output.errors, output.note_lines());
    let found = Vec::from_iter(annotations::line_findings(&output.planned));
    let reasons: BTreeSet<Reason> = found
        .iter()
        .map(|(_, finding)| finding.reason)
        .chain(errors.first().map(|_| Reason::Invalid))
        .collect();
    let rules: Vec<Value> = reasons.into_iter().map(rule).collect();
    let results: Vec<Value> = found
        .into_iter()
        .map(result)
        .chain(errors.iter().map(invalid))
        .collect();
    let mut log = json!({
        "$schema": "https://json.schemastore.org/sarif-2.1.0.json",
        "version": "2.1.0",
        "runs": [{
            "tool": {"driver": {
                "name": "tidemark",
                "version": RELEASE,
                "informationUri": "man:tidemark-plan(1)",
                "rules": rules,
            }},
            "results": results,
        }],
    });
    if !notes.is_empty() {
        let notes: Vec<Value> = notes
            .iter()
            .map(|note| json!({"level": "warning", "message": message(note)}))
            .collect();
        log["runs"][0]["invocations"] =
            json!([{"executionSuccessful": true, "toolExecutionNotifications": notes}]);
    }
    if let Some(heading) = output.partial_heading() {
        log["runs"][0]["automationDetails"] =
            json!({"description": message(&format!("Retention plan: {heading}"))});
    }
    log
}

/// Text that stays text: in a message `{0}` is a placeholder (SARIF 3.11.5), and `[a](b)` a link (3.11.6).
fn message(text: &str) -> Value {
    let mut text = text.replace('{', "{{").replace('}', "}}");
    if text.contains("](") {
        text = text.replace('\\', "\\\\").replace('[', "\\[").replace(']', "\\]");
    }
    json!({"text": text})
}

fn rule(reason: Reason) -> Value {
    // Code scanning shows this as the title of a finding on a pull request, of which nothing is applied yet.
    let title = match reason {
        Reason::Applied => "Allowed, but needs attention",
        _ => reason.as_str(),
    };
    json!({
        "id": reason.as_str(),
        "shortDescription": {"text": title},
        "help": {"text": reason.page(), "markdown": reason.page()},
    })
}

fn result((one, finding): (&Planned, LineFinding)) -> Value {
    json!({
        "ruleId": finding.reason.as_str(),
        "level": finding.level,
        "message": message(&format!("{}: {}", one.title(), one.message())),
        "locations": locations(&one.file, finding.line),
        "partialFingerprints": {"topic/v1": one.topic},
    })
}

fn invalid(ManifestError { file, error }: &ManifestError) -> Value {
    json!({
        "ruleId": Reason::Invalid.as_str(),
        "level": "error",
        "message": message(&error.to_string()),
        "locations": locations(file, error.line.max(1)),
    })
}

fn locations(file: &str, line: usize) -> Value {
    json!([{"physicalLocation": {"artifactLocation": {"uri": uri(file)}, "region": {"startLine": line}}}])
}

/// A path as a relative reference (RFC 3986).
fn uri(path: &str) -> String {
    const ENCODED: &AsciiSet = &NON_ALPHANUMERIC
        .remove(b'-')
        .remove(b'.')
        .remove(b'_')
        .remove(b'/');
    utf8_percent_encode(path.trim_start_matches("./"), ENCODED).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::planned::examples;

    #[test]
    fn a_refusal_is_a_result_with_its_rule_and_line() {
        let log = log(&PlanOutput::of(examples::three()));
        let run = &log["runs"][0];
        assert_eq!(run["results"].as_array().map(Vec::len), Some(1));
        assert_eq!(
            run["results"][0]["ruleId"],
            run["tool"]["driver"]["rules"][0]["id"]
        );
        let region = &run["results"][0]["locations"][0]["physicalLocation"]["region"];
        assert_eq!(region["startLine"], 9);
        assert_eq!(uri("./a b/c%.yaml"), "a%20b/c%25.yaml");
    }

    #[test]
    fn a_name_is_no_link_and_no_placeholder() {
        assert_eq!(message(r"group \[a](b) {0}")["text"], r"group \\\[a\](b) {{0}}");
        assert_eq!(message("spec.access[0].group")["text"], "spec.access[0].group");
    }
}
