//! Publishes the rules and the spent acceptances of the manifests that `tidemark apply --kafka` has applied, so that they
//! bind later commands.
use std::collections::BTreeSet;

use tidemark_core::contract::ACCEPT_LOSS_ANNOTATION;
use tidemark_core::names::REGISTER_TOPIC;
use tidemark_core::storage::StorageError;
use tidemark_kafka::manage::once::{OnceManager, RegisterEdit};
use tidemark_kafka::register::{ManifestRules, SpentAcceptance};
use tidemark_kafka_client::KafkaClient;

use super::render::{Narrator, named};
use super::{Candidate, can_ask, confirm};
use crate::output::note;
use crate::plan::AppliedManifests;

/// The topics that get a note on the rules of other resources.
const MAX_NOTES: usize = 10;

pub(super) struct AppliedRules<'a> {
    publisher: Option<&'a OnceManager<KafkaClient>>,
    manifests: Vec<ManifestRules>,
    /// The acceptances whose settings delete nothing now. The others are recorded before their change.
    acceptances: Vec<SpentAcceptance>,
}

impl<'a> AppliedRules<'a> {
    pub fn new(
        publisher: Option<&'a OnceManager<KafkaClient>>,
        manifests: Option<&AppliedManifests>,
        planned: &[Candidate],
    ) -> Self {
        let manifests = publisher
            .and(manifests)
            .map(AppliedManifests::rules)
            .unwrap_or_default();
        let harmless = planned
            .iter()
            .filter(|one| !(one.changes_settings() && one.may_delete()));
        Self {
            publisher,
            manifests,
            acceptances: harmless.filter_map(Candidate::acceptance).collect(),
        }
    }

    /// The manifests of these topics are not applied.
    pub fn leave_out<'t>(&mut self, topics: impl Iterator<Item = &'t str>) {
        let topics = BTreeSet::from_iter(topics);
        self.manifests
            .retain(|manifest| !topics.contains(manifest.topic.as_str()));
        self.acceptances
            .retain(|one| !topics.contains(one.topic.as_str()));
    }

    /// Returns whether it has written anything. Rules that protect less need a consent. A failure is only a warning,
    /// because the topics are as declared.
    ///
    /// # Errors
    /// The user declines.
    pub async fn publish(&mut self, has_consent: bool, narrator: &Narrator) -> anyhow::Result<bool> {
        let Some(publisher) = self.publisher.filter(|_| !self.manifests.is_empty()) else {
            return Ok(false);
        };
        let acceptances = std::mem::take(&mut self.acceptances);
        if !acceptances.is_empty()
            && let Err(error) = publisher.spend(&acceptances).await
        {
            let topics = Vec::from_iter(acceptances.iter().map(|one| one.topic.as_str()));
            note(&format!("{}: {}", named(&topics, false), unrecorded(&error)));
        }
        let mut edit = publisher.edit_for(&self.manifests).await;
        if let Ok(weakened) = edit.as_ref().map(|edit| edit.weakened.clone())
            && !weakened.is_empty()
            && !has_consent
        {
            let topics = list(&weakened);
            if can_ask() {
                confirm(&format!("Publish rules that protect less for {topics}?"))?;
            } else {
                note(&format!(
                    "the published rules of {topics} protect more than their manifests; --yes replaces them"
                ));
                self.leave_out(weakened.iter().map(String::as_str));
                edit = publisher.edit_for(&self.manifests).await;
            }
        }
        let published = match edit {
            Ok(edit) if edit.topics.is_empty() => Ok(edit),
            Ok(edit) => publisher.edit_register(&edit).await.map(|()| edit),
            Err(error) => Err(error),
        };
        let edit = match published {
            Ok(edit) => edit,
            Err(error) => {
                note(&format!(
                    "the minAge and readers of these manifests are not published in {REGISTER_TOPIC}, so other commands do not \
                     go by them: {error}"
                ));
                return Ok(false);
            }
        };
        report(&edit, narrator);
        if self.manifests.iter().any(|manifest| manifest.rules.has_rules())
            && let Some(risk) = publisher.secure_register().await
        {
            note(&risk);
        }
        Ok(!edit.topics.is_empty())
    }
}

/// What it means that an acceptance cannot be recorded.
pub(super) fn unrecorded(error: &StorageError) -> String {
    format!(
        "{ACCEPT_LOSS_ANNOTATION} cannot be recorded as spent in {REGISTER_TOPIC}, so remove it from the manifest after \
         this change, or it accepts the next loss too: {error}"
    )
}

fn report(edit: &RegisterEdit, narrator: &Narrator) {
    if edit.topics.is_empty() {
        return;
    }
    let mut words = format!("Updated the published rules of {}.", list(&edit.topics));
    if !edit.weakened.is_empty() {
        words.push_str(&format!(
            " A minAge or a reader that was published no longer protects {}.",
            list(&edit.weakened)
        ));
    }
    narrator.paragraph(&words);
    for (topic, resource) in edit.with_other_rules.iter().take(MAX_NOTES) {
        note(&format!(
            "{topic} also has the published rules of {resource}; `tidemark withdraw` removes those"
        ));
    }
}

fn list(topics: &BTreeSet<String>) -> String {
    named(&Vec::from_iter(topics.iter().map(String::as_str)), false)
}
