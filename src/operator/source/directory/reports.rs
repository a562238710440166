//! Reports what is wrong with the files of a directory, each thing once.
use std::collections::{BTreeMap, HashSet};

use tidemark_resource::manifest::ValidationError;

use super::Reporter;
use super::settings::DirectorySettings;
use super::status_files::StatusFiles;
use crate::source::SourceReport;

/// Notes that are logged of one reading; the others are counted.
const MAX_LOGGED_NOTES: usize = 50;

/// What the last reading has reported.
#[derive(Debug, Default)]
pub struct FileReports {
    /// `None` before the first: the list in the data directory is then that of another run.
    errors: Option<BTreeMap<String, Vec<ValidationError>>>,
    notes: HashSet<String>,
}

impl FileReports {
    /// Logs the notes that are new.
    pub fn notes(&mut self, notes: Vec<String>) {
        let mut new = notes.iter().filter(|note| !self.notes.contains(*note));
        new.by_ref()
            .take(MAX_LOGGED_NOTES)
            .for_each(|note| tracing::warn!("{note}"));
        let more = new.count();
        if more > 0 {
            tracing::warn!("{more} more documents or files are not applied; `tidemark plan` lists them");
        }
        self.notes = notes.into_iter().collect();
    }

    /// Reports the errors that are new and the files that have none any more, and stores the list.
    pub fn errors(
        &mut self,
        errors: BTreeMap<String, Vec<ValidationError>>,
        settings: &DirectorySettings,
        records: &StatusFiles,
        report: &Reporter,
    ) {
        if self.errors.as_ref() == Some(&errors) {
            return;
        }
        let before = self.errors.take().unwrap_or_default();
        for (file, errors) in &errors {
            let reported: HashSet<String> = before
                .get(file)
                .into_iter()
                .flatten()
                .map(ToString::to_string)
                .collect();
            for error in errors
                .iter()
                .filter(|error| !reported.contains(&error.to_string()))
            {
                report(SourceReport::InvalidManifest {
                    file: file.clone(),
                    error: error.clone(),
                });
            }
        }
        for file in before.into_keys().filter(|file| !errors.contains_key(file)) {
            let exists = settings.manifests.is_file() || settings.manifests.join(&file).exists();
            report(SourceReport::ErrorsFixed { file, exists });
        }
        if let Err(error) = records.write_errors(&errors) {
            tracing::warn!(%error, "cannot write the list of validation errors");
        }
        settings.metrics.invalid_manifests(errors.len());
        self.errors = Some(errors);
    }
}
