//! What a plan found, in each format that is asked for.
use std::path::PathBuf;
use std::str::FromStr;

use anyhow::Context;
use clap::ValueEnum;
use serde::Serialize;
use tidemark_core::text;

use super::findings::{PINNING, PlanOutput};
use super::layout::Layout;
use super::{github, junit, markdown, sarif, screen};
use crate::ExitStatus;
use crate::flags::backend::announce;
use crate::output::job_log;
use crate::output::{self, show};
use crate::plan::PlanFormat;
use crate::plan::planned::{Planned, Standing};

/// A format, and the file that it goes to; standard output without one.
#[derive(Debug, Clone)]
pub struct Output {
    format: PlanFormat,
    file: Option<PathBuf>,
}

impl Output {
    /// Whether it puts on standard output what no other text may follow.
    pub(crate) fn takes_stdout(&self) -> bool {
        self.file.is_none() && self.format != PlanFormat::Table
    }
}

impl FromStr for Output {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (format, file) = match text.split_once('=') {
            Some((format, file)) => (format, Some(PathBuf::from(file))),
            None => (text, None),
        };
        let known: Vec<String> = PlanFormat::value_variants()
            .iter()
            .filter_map(|format| Some(format.to_possible_value()?.get_name().to_owned()))
            .collect();
        let format = PlanFormat::from_str(format, false)
            .map_err(|_| format!("FORMAT or FORMAT=FILE, with one of: {}", known.join(", ")))?;
        Ok(Self { format, file })
    }
}

/// An element of the JSON list.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct PlannedJson<'a> {
    #[serde(flatten)]
    planned: &'a Planned,
    asked: Option<&'a str>,
    attention: Standing,
    /// The `retention.ms` to choose instead of one that is blocked.
    #[serde(skip_serializing_if = "Option::is_none")]
    advised_retention_ms: Option<i64>,
}

/// Prints the verdicts, also where other manifests are invalid.
///
/// # Errors
/// There are such manifests, the plan `is_strict` and has not checked something, or an output cannot be written.
pub(crate) fn print(
    plan: &PlanOutput,
    outputs: &[Output],
    is_strict: bool,
    is_verbose: bool,
) -> anyhow::Result<ExitStatus> {
    for Output { format, file } in outputs {
        let columns = file.is_none().then(output::columns).flatten();
        let text = in_format(plan, *format, Layout::new(columns, is_verbose))?;
        match file {
            None => _ = show(&inert_output(*format, text))?,
            Some(file) => {
                let plain = anstream::adapter::strip_str(&text).to_string();
                std::fs::write(file, plain).with_context(|| format!("write {}", file.display()))?;
            }
        }
    }
    // The formats for programs have no place for these.
    let shows_all = |output: &Output| {
        output.file.is_none() && matches!(output.format, PlanFormat::Table | PlanFormat::Markdown)
    };
    if !outputs.iter().any(shows_all) {
        let heading = plan
            .partial_heading()
            .map(|heading| format!("Retention plan: {heading}"));
        let pinning = plan.pinning.iter().map(|command| format!("{PINNING} {command}"));
        let remarks = plan.remarks.iter().cloned().chain(pinning);
        for note in heading.into_iter().chain(plan.note_lines()).chain(remarks) {
            output::note(&job_log::inert(&text::escaped(&note)));
        }
        plan.asked
            .iter()
            .for_each(|asked| announce(&format!("asked {asked}")));
    }
    plan.check_errors()?;
    if is_strict && let Some(gaps) = plan.gaps() {
        anyhow::bail!("--strict: {}", job_log::inert(&gaps));
    }
    if plan.planned.iter().any(Planned::fails) {
        return Ok(ExitStatus::WouldBeRefused);
    }
    Ok(ExitStatus::Done)
}

fn in_format(plan: &PlanOutput, format: PlanFormat, layout: Layout) -> anyhow::Result<String> {
    Ok(match format {
        PlanFormat::Table => screen::text(plan, layout),
        PlanFormat::Json => {
            let list = plan.planned.iter().map(|planned| PlannedJson {
                planned,
                asked: plan.asked.as_deref(),
                attention: planned.standing(),
                advised_retention_ms: planned.retention_ms_to_choose(),
            });
            text::escaped_json(&serde_json::to_string_pretty(&Vec::from_iter(list))?) + "\n"
        }
        PlanFormat::Markdown => markdown::document(plan),
        PlanFormat::Github => github::commands(plan),
        PlanFormat::Sarif => serde_json::to_string_pretty(&sarif::log(plan))? + "\n",
        PlanFormat::Junit => junit::report(plan)?,
    })
}

/// A plan for standard output; formats for programs read the same as before.
fn inert_output(format: PlanFormat, text: String) -> String {
    match format {
        PlanFormat::Table | PlanFormat::Markdown => job_log::inert(&text),
        PlanFormat::Json | PlanFormat::Sarif => job_log::with_bracket(text, job_log::JSON_BRACKET),
        PlanFormat::Junit => job_log::with_bracket(text, "&#91;").replace("\n::", "\n&#58;:"),
        // These are commands, whose parts are inert.
        PlanFormat::Github => text,
    }
}
