//! What one run of a plan found, before it has a format.
use tidemark_core::names::REGISTER_TOPIC;
use tidemark_core::text;

use super::shared::first_few;
use crate::output::job_log;
use crate::plan::declared::ManifestError;
use crate::plan::input::{PlanInput, PlanNote};
use crate::plan::planned::{self, Planned};

/// The verdicts of one run, and what has none.
#[derive(Debug, Default)]
pub struct PlanOutput {
    /// What gave the verdicts: "the engine at URL". `None` where nothing was asked.
    pub asked: Option<String>,
    pub planned: Vec<Planned>,
    pub errors: Vec<ManifestError>,
    pub notes: Vec<PlanNote>,
    /// About the KafkaClusters that protect less after the change.
    pub warnings: Vec<String>,
    /// On the change as a whole: sentences without a full stop.
    pub remarks: Vec<String>,
    /// The commands that give blocked topics today's default as an override.
    pub pinning: Vec<String>,
}

/// What leads those commands.
pub(crate) const PINNING: &str = "Give the blocked topics today's value as an override, in their manifests if they have any; the default can then go down:";

impl PlanOutput {
    /// These verdicts, and nothing else.
    pub(crate) fn of(planned: Vec<Planned>) -> Self {
        Self {
            planned,
            ..Self::default()
        }
    }

    /// What there is to say before anything is asked.
    pub(crate) fn for_input(input: &PlanInput) -> Self {
        Self {
            errors: input.errors.clone(),
            notes: input.notes.clone(),
            warnings: input.warnings.clone(),
            remarks: input.remarks.clone(),
            ..Self::default()
        }
    }

    pub(crate) fn error_lines(&self) -> Vec<String> {
        self.errors.iter().map(ToString::to_string).collect()
    }

    /// # Errors
    /// There are manifests without a verdict.
    pub(crate) fn check_errors(&self) -> anyhow::Result<()> {
        anyhow::ensure!(
            self.errors.is_empty(),
            "manifests that cannot be planned:\n  {}",
            job_log::inert(&self.error_lines().join("\n  "))
        );
        Ok(())
    }

    /// The warnings, and then the notes.
    pub(crate) fn note_lines(&self) -> Vec<String> {
        let notes = self.notes.iter().map(|note| note.sentence.clone());
        self.warnings.iter().cloned().chain(notes).collect()
    }

    /// All in one line: `1 blocked, 2 safe, 1 not checked (main.tf)`.
    pub(crate) fn heading(&self) -> String {
        self.heading_with(str::to_owned)
    }

    /// The heading, with each name as `quote` writes it.
    pub(crate) fn heading_with(&self, quote: fn(&str) -> String) -> String {
        let mut parts = planned::counts(&self.planned);
        if !self.errors.is_empty() {
            parts.push("some manifests cannot be planned".to_owned());
        }
        if !self.warnings.is_empty() {
            parts.push("a KafkaCluster protects less".to_owned());
        }
        parts.extend(self.not_checked(self.notes.iter(), quote));
        if parts.is_empty() {
            return "nothing changes".to_owned();
        }
        parts.join(", ")
    }

    /// The heading, if it names more than the verdicts.
    pub(crate) fn partial_heading(&self) -> Option<String> {
        let is_partial =
            !self.warnings.is_empty() || self.not_checked(self.notes.iter(), str::to_owned).is_some();
        is_partial.then(|| self.heading())
    }

    /// What `--strict` fails for.
    pub fn gaps(&self) -> Option<String> {
        self.not_checked(
            self.notes.iter().filter(|note| !note.passes_strict),
            str::to_owned,
        )
    }

    /// `2 not checked (main.tf, HelmRelease shop)`, of these notes, of settings whose effect is unknown, and of the register.
    fn not_checked<'a>(
        &self,
        notes: impl Iterator<Item = &'a PlanNote>,
        quote: fn(&str) -> String,
    ) -> Option<String> {
        let settings = self
            .planned
            .iter()
            .filter(|one| one.verdict.has_unchecked_setting())
            .map(|one| format!("a setting of {}", quote(&one.resource)));
        let rules = self.planned.iter().any(|one| one.verdict.lacks_published_rules());
        let mut names: Vec<String> = notes
            .map(|note| quote(&text::shortened(&note.name)))
            .chain(settings)
            .chain(rules.then(|| format!("the rules in {}", quote(REGISTER_TOPIC))))
            .collect();
        let count = names.len();
        names.dedup();
        (count > 0).then(|| format!("{count} not checked ({})", first_few(&names)))
    }
}
