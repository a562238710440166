//! The items that plans of Terraform and OpenTofu raise. Their actions decide, not their diffs: any deletion
//! deletes the topic that the resource had, whatever else creates one of that name.
use std::collections::{HashMap, HashSet};

use tidemark_core::contract::Outcome;
use tidemark_core::text;
use tidemark_resource::cluster_manifest::CLUSTER_KIND;
use tidemark_resource::manifest::contents::ReadOptions;

use self::change::{IS_REPLACED, TerraformAction, TerraformChange};
use self::document::PlanDocument;
use self::error::{ChangeError, DocumentError};
use self::manifest::ManifestChange;
use self::others::UncheckedResource;
use self::providers::TopicResource;
use super::defaults::ClusterDefaults;
use super::kafka_clusters::PlannedCluster;
use super::manifests::TerraformFile;
use super::selector::TopicSelector;
use crate::plan::declared::{ManifestError, TopicPresence};
use crate::plan::input::{PlanInput, PlanItem, PlanNote, TopicReplacement};

mod change;
mod clusters;
mod defaults;
pub(crate) mod document;
mod error;
mod manifest;
mod others;
mod providers;

/// Adds what these plans do to topics, one plan at a time. `select_defaults` gets their changes of the brokers' defaults.
pub fn add(
    plans: &[TerraformFile],
    options: ReadOptions<'_>,
    selector: Option<&TopicSelector>,
    input: &mut PlanInput,
    select_defaults: impl FnOnce(Vec<ClusterDefaults>, &mut PlanInput),
) {
    let mut found = FoundChanges::default();
    for TerraformFile { file, source, .. } in plans {
        let read = source.text().map_err(DocumentError::Unreadable).and_then(|text| {
            PlanDocument::read_each(&text, |document| found.add(file, &document, options, input))
        });
        if let Err(error) = read {
            input.errors.push(ManifestError::new(file, 0, error.to_string()));
        }
    }
    select_defaults(found.defaults, input);
    let mut changes = clusters::select(found.topics, selector, input);
    let is_unchecked = |address: &String| input.notes.iter().any(|note| note.name == *address);
    if let Some(address) = found.reaching_all_topics.into_iter().find(is_unchecked) {
        // "Changes nothing" would not be true of these.
        let count = changes.len();
        changes.retain(|change| change.action.changes());
        if let count @ 1.. = count - changes.len() {
            let name = text::plural(count, "other topic");
            let sentence = format!("what {address} does to {name} of the plan is not checked");
            input.notes.push(PlanNote::new(&name, sentence));
        }
    }
    let plan = TerraformChanges::new(&changes, selector.is_some_and(|selector| !selector.selects_all()));
    for change in &changes {
        match plan.item(change) {
            Ok(item) => input.items.extend(item),
            Err(why) => input.errors.push(change.error(&why)),
        }
    }
}

/// The KafkaClusters that these plans apply, changed or not. [`add`] reports a plan that cannot be read.
pub fn kafka_clusters(plans: &[TerraformFile]) -> Vec<PlannedCluster> {
    let mut found = Vec::new();
    for TerraformFile { file, source, .. } in plans {
        if let Ok(text) = source.text()
            && text.contains(CLUSTER_KIND)
        {
            _ = PlanDocument::read_each(&text, |document| {
                let manifests = document
                    .changes()
                    .filter_map(|entry| ManifestChange::from_resource(file, entry));
                found.extend(manifests.filter_map(ManifestChange::into_cluster));
            });
        }
    }
    found
}

#[derive(Default)]
struct FoundChanges<'a> {
    topics: Vec<TerraformChange<'a>>,
    defaults: Vec<ClusterDefaults>,
    /// The addresses of clusters that are deleted, or whose defaults change.
    reaching_all_topics: Vec<String>,
}

impl<'a> FoundChanges<'a> {
    fn add(
        &mut self,
        file: &'a str,
        document: &PlanDocument<'_>,
        options: ReadOptions<'_>,
        input: &mut PlanInput,
    ) {
        let configuration = document.configuration();
        for entry in document.changes() {
            let (address, facts) = (text::name(&entry.address), configuration.facts(entry));
            self.defaults.extend(defaults::changed(file, entry));
            if let Some(resource) = TopicResource::for_kind(&entry.kind) {
                match TerraformChange::new(file, entry, resource, facts.provider) {
                    Ok(change) => self.topics.push(change),
                    Err(_) if !TerraformAction::parse(&entry.change.actions).changes() => {}
                    Err(why) => input
                        .errors
                        .push(ManifestError::not_planned(file, 0, &address, why)),
                }
            } else if let Some(manifest) = ManifestChange::from_entry(file, entry) {
                manifest.add_to(options, input);
            } else if ManifestChange::changes_cluster(file, entry) {
                let why = "it changes a KafkaCluster, which may affect topics that the plan does not change";
                input.notes.push(PlanNote::not_checked(file, &address, why));
            } else if let Some(unchecked) = UncheckedResource::from_entry(entry, &facts) {
                input.notes.push(PlanNote {
                    is_about_defaults: unchecked.is_about_defaults,
                    ..PlanNote::not_checked(file, &address, &unchecked.why)
                });
                if unchecked.reaches_all_topics {
                    self.reaching_all_topics.push(address);
                }
            }
        }
        if !document.deferred_changes.is_empty() {
            let sentence =
                format!("{file}: its deferred changes are not checked: only a later plan has their values");
            input.notes.push(PlanNote::new("deferred changes", sentence));
        }
    }
}

/// What the changes on one cluster mean for each other.
struct TerraformChanges<'a> {
    deleted: HashSet<&'a str>,
    /// The address that creates each topic.
    created: HashMap<&'a str, &'a str>,
    /// Whether the user has said that the plan has other clusters.
    has_selection: bool,
}

impl<'a> TerraformChanges<'a> {
    fn new(changes: &'a [TerraformChange<'_>], has_selection: bool) -> Self {
        let deleted = changes.iter().filter(|change| change.action.deletes());
        let created = changes.iter().filter(|change| match change.action {
            TerraformAction::Create => true,
            TerraformAction::Replace => change.stays_on_cluster(),
            _ => false,
        });
        Self {
            deleted: deleted.filter_map(TerraformChange::name_before).collect(),
            created: created
                .filter_map(|change| Some((change.name_after()?, change.address.as_str())))
                .collect(),
            has_selection,
        }
    }

    /// `None` for a creation that the deletion of its topic speaks for.
    fn item(&self, change: &TerraformChange<'_>) -> Result<Option<PlanItem>, ChangeError> {
        let presence = match change.cluster() {
            None if self.has_selection => TopicPresence::Possible,
            _ => TopicPresence::Expected,
        };
        let unchanged = |message: &str| {
            let existing = change.existing(presence);
            existing.map(|existing| PlanItem::settled(existing, Outcome::Unchanged, message.to_owned()))
        };
        Ok(Some(match change.action {
            TerraformAction::Keep => unchanged("the plan does not change it")?,
            TerraformAction::Forget => unchanged("the resource is forgotten; the topic stays as it is")?,
            TerraformAction::Update => PlanItem::Declared(change.updated()?),
            TerraformAction::Create
                if change
                    .name_after()
                    .is_some_and(|name| self.deleted.contains(name)) =>
            {
                change.created()?;
                return Ok(None);
            }
            TerraformAction::Create if is_whole(change) => PlanItem::Declared(change.created()?),
            TerraformAction::Create => {
                let message = "topic would be created; some of its values are known only after the apply";
                PlanItem::settled(change.created()?, Outcome::Applied, message.to_owned())
            }
            TerraformAction::Delete | TerraformAction::Replace => {
                let deleted = change.existing(presence)?;
                match self.replacement(change, deleted.topic.topic_name())? {
                    Some(replacement) => PlanItem::Replaced(deleted, replacement),
                    None => PlanItem::Deleted(deleted),
                }
            }
            TerraformAction::Unknown => return Err(ChangeError::UnknownAction),
        }))
    }

    /// What comes after the deletion of `topic`, if anything.
    fn replacement(
        &self,
        change: &TerraformChange<'_>,
        topic: &str,
    ) -> Result<Option<TopicReplacement>, ChangeError> {
        let mut replacement = TopicReplacement::comes_back_empty(IS_REPLACED, None);
        let creator = self.created.get(topic).copied();
        if let Some(other) = creator.filter(|address| *address != change.address) {
            replacement.cause = format!("the plan creates it as {other}; a `moved` block would keep it");
            return Ok(Some(replacement));
        }
        if change.action == TerraformAction::Delete {
            return Ok(None);
        }
        let created = change.created()?;
        if creator.is_none() {
            let name = created.topic.topic_name();
            let is_here = change.stays_on_cluster();
            let place = if is_here { "" } else { " on another cluster" };
            replacement.effect = format!("deleted, and {name} is created empty{place}");
            if is_here && is_whole(change) && !self.deleted.contains(name) {
                replacement.created = Some(Box::new(created));
            }
        }
        Ok(Some(replacement))
    }
}

/// Whether the plan knows all that a check of a new topic needs.
fn is_whole(change: &TerraformChange<'_>) -> bool {
    change.name_after().is_some()
        && !change.is_unknown(change.resource.settings)
        && change.cluster().is_some()
}
