//! What a plan found, in each format that is asked for.
use std::path::PathBuf;
use std::str::FromStr;

use anyhow::Context;
use clap::ValueEnum;
use serde::Serialize;
use tidemark_core::telemetry::text;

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

impl PlanOutput {
    /// Prints the verdicts, also where other manifests are invalid.
    ///
    /// # Errors
    /// There are such manifests, the plan `is_strict` and has not checked something, or an output cannot be written.
    pub(crate) fn print(
        &self,
        outputs: &[Output],
        is_strict: bool,
        is_verbose: bool,
    ) -> anyhow::Result<ExitStatus> {
        for Output { format, file } in outputs {
            let columns = file.is_none().then(output::columns).flatten();
            let text = self.text(*format, Layout::new(columns, is_verbose))?;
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
            let heading = self
                .partial_heading()
                .map(|heading| format!("Retention plan: {heading}"));
            let pinning = self.pinning.iter().map(|command| format!("{PINNING} {command}"));
            let remarks = self.remarks.iter().cloned().chain(pinning);
            for note in heading.into_iter().chain(self.note_lines()).chain(remarks) {
                output::note(&job_log::inert(&text::escaped(&note)));
            }
            self.asked
                .iter()
                .for_each(|asked| announce(&format!("asked {asked}")));
        }
        if !self.errors.is_empty() {
            anyhow::bail!(
                "manifests that cannot be planned:\n  {}",
                job_log::inert(&self.error_lines().join("\n  "))
            );
        }
        if is_strict && let Some(gaps) = self.gaps() {
            anyhow::bail!("--strict: {}", job_log::inert(&gaps));
        }
        if self.planned.iter().any(Planned::fails) {
            return Ok(ExitStatus::WouldBeRefused);
        }
        Ok(ExitStatus::Done)
    }

    /// The verdicts as people read them.
    pub fn table(&self, layout: Layout) -> String {
        screen::text(self, layout)
    }

    fn text(&self, format: PlanFormat, layout: Layout) -> anyhow::Result<String> {
        let Self { planned, errors, .. } = self;
        let notes = self.note_lines();
        let heading = self.partial_heading();
        Ok(match format {
            PlanFormat::Table => self.table(layout),
            PlanFormat::Json => {
                let asked = self.asked.as_deref();
                let list: Vec<_> = planned
                    .iter()
                    .map(|planned| PlannedJson {
                        planned,
                        asked,
                        attention: planned.standing(),
                        advised_retention_ms: planned.retention_ms_to_choose(),
                    })
                    .collect();
                text::escaped_json(&serde_json::to_string_pretty(&list)?) + "\n"
            }
            PlanFormat::Markdown => markdown::document(self),
            PlanFormat::Github => {
                let heading = heading.as_deref().map(github::heading).unwrap_or_default();
                let (warnings, notes) = notes.split_at(self.warnings.len());
                heading + &github::warnings(warnings) + &github::commands(planned, errors, notes)
            }
            PlanFormat::Sarif => {
                let mut log = sarif::log(planned, errors, &notes);
                if let Some(heading) = &heading {
                    sarif::add_heading(&mut log, heading);
                }
                serde_json::to_string_pretty(&log)? + "\n"
            }
            PlanFormat::Junit => junit::report(heading.as_deref(), planned, &self.error_lines(), &notes)?,
        })
    }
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
