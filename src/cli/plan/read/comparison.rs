//! What differs between the manifests of a change and those of its base.
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::hash::Hash;
use std::path::Path;

use kube::ResourceExt as _;
use tidemark_core::contract::{DeletionPolicy, Outcome};
use tidemark_resource::accepted_loss::ACCEPT_LOSS_ANNOTATION;
use tidemark_resource::manifest::contents::TopicKind;
use tidemark_resource::strimzi::kafka_topic::{CLUSTER_LABEL, MANAGED_ANNOTATION};
use tidemark_resource::topic::Topic;

use super::manifests::unchecked::{Relevance, SkippedManifest};
use super::manifests::{DeploymentId, ForeignFile, InvalidManifest, Read, ResourceId, ValidManifest};
use super::selector::{ENGINE_LABEL, TopicSelector};
use super::{containers, hooks};
use crate::output::shown_path;
use crate::plan::declared::{Declared, EarlierVersion, ManifestError, Origin};
use crate::plan::input::{PlanInput, PlanItem, PlanNote, TopicReplacement};

/// The two sides of a change.
#[derive(Debug)]
pub struct ManifestComparison<'a> {
    pub now: &'a Read,
    /// Empty without a base.
    pub base: &'a Read,
    pub has_base: bool,
    /// The path of the base and that of the change, where there is one of each.
    pub paths: Option<(&'a Path, &'a Path)>,
    pub selector: Option<&'a TopicSelector>,
}

/// For a resource of the change, the one of the base whose topic it takes over.
type Predecessors<'a> = BTreeMap<&'a ResourceId, &'a ValidManifest>;

impl<'a> ManifestComparison<'a> {
    /// Without a base every Topic, else those that changed or are gone.
    pub fn input(&self) -> PlanInput {
        let mut input = PlanInput {
            errors: self.now.unrendered.clone(),
            ..PlanInput::default()
        };
        let is_hidden = self.compare_invalid(&mut input);
        let mut predecessors = Predecessors::new();
        let removals = self.removals(is_hidden, &mut predecessors, &mut input.errors);
        for (id, valid) in &self.now.valid {
            self.compare_valid(id, valid, predecessors.get(id).copied(), &mut input);
        }
        input.items.extend(removals);
        self.compare_skipped(&mut input);
        input.notes.extend(containers::notes(self.base, self.now));
        input
    }

    /// Errors for what the change makes or leaves unknown, and notes on what was invalid without it. Returns
    /// whether a new error hides which Topics are declared.
    fn compare_invalid(&self, input: &mut PlanInput) -> bool {
        let Self { now, base, .. } = self;
        let mut unmatched = Unmatched::new(base.invalid.iter().filter_map(|invalid| invalid.fingerprint));
        // An invalid Topic under a new name may be one that has moved.
        let mut is_hidden = now
            .named
            .iter()
            .any(|id| id.kind == TopicKind::Topic && !now.valid.contains_key(id) && !base.named.contains(id));
        let mut failed = BTreeSet::new();
        for invalid in &now.invalid {
            if invalid
                .fingerprint
                .is_some_and(|fingerprint| unmatched.take(&fingerprint))
            {
                input.notes.extend(located(invalid).take(1).map(|error| {
                    let untouched = match invalid.is_overlay {
                        true => "the change touches no file that it names",
                        false => "the change does not touch it",
                    };
                    let sentence = format!("{error} (not checked; {untouched})");
                    PlanNote::new(&invalid.file, sentence)
                }));
            } else {
                is_hidden |= invalid.hides;
                failed.insert(&invalid.file);
                input.errors.extend(located(invalid));
            }
        }
        let mut repaired = BTreeSet::new();
        for invalid in base.invalid.iter().filter(|invalid| invalid.hides) {
            if invalid
                .fingerprint
                .is_some_and(|fingerprint| !unmatched.take(&fingerprint))
            {
                continue;
            }
            // Else no change could repair a file.
            match self
                .in_change(&invalid.file)
                .filter(|file| Path::new(file).exists())
            {
                Some(file) => _ = repaired.insert(file),
                None => input.errors.extend(located(invalid)),
            }
        }
        for file in repaired.iter().filter(|file| !failed.contains(file)) {
            let sentence = format!(
                "{file}: a topic that is removed from it is not checked: the base has errors that hide what it declared"
            );
            input.notes.push(PlanNote::new(file, sentence));
        }
        for id in base.named.iter().filter(|id| !base.valid.contains_key(*id)) {
            let has_moved = || {
                !now.deployments.contains(&id.deployment)
                    && now
                        .named
                        .iter()
                        .any(|other| other.kind == id.kind && other.key == id.key)
            };
            if !now.named.contains(id) && !has_moved() {
                let (namespace, name) = &id.key;
                let message = format!(
                    "{namespace}/{name} is removed, and its deletion cannot be planned because it was invalid; correct it first"
                );
                input.errors.push(ManifestError::new("--base", 0, message));
            }
        }
        is_hidden
    }

    /// The items about resources that are gone: a hand-over where another takes the topic, else a deletion.
    fn removals(
        &self,
        is_hidden: bool,
        predecessors: &mut Predecessors<'a>,
        errors: &mut Vec<ManifestError>,
    ) -> Vec<PlanItem> {
        let now: &'a Read = self.now;
        let base: &'a Read = self.base;
        let mut by_topic: HashMap<&str, Vec<&'a ResourceId>> = HashMap::new();
        for (id, valid) in &now.valid {
            by_topic
                .entry(valid.declared.topic.topic_name())
                .or_default()
                .push(id);
        }
        let garbled = self.new_foreign_files();
        let mut reported = BTreeSet::new();
        let mut items = Vec::new();
        for (id, gone) in base.valid.iter().filter(|(id, _)| !now.named.contains(*id)) {
            let topic = gone.declared.topic.topic_name();
            let candidates = by_topic.get(topic).into_iter().flatten().copied();
            let new_name = candidates
                .clone()
                .find(|other| self.is_renamed_kafka_topic(id, other));
            let heir = candidates
                .filter(|heir| self.can_take_over(id, heir))
                .filter(|heir| heir.deployment == id.deployment || !predecessors.contains_key(*heir))
                .min_by_key(|heir| {
                    (
                        heir.deployment != id.deployment,
                        !is_same(gone, &now.valid[*heir]),
                    )
                });
            if let Some(heir) = heir {
                predecessors.entry(heir).or_insert(gone);
                if heir.key != id.key {
                    let (namespace, name) = &heir.key;
                    let mut message = format!(
                        "the Topic moves; topic {topic} is handed over to {namespace}/{name} with its records"
                    );
                    let successor = &now.valid[heir].declared;
                    if successor.origin == Origin::Topic && successor.topic.spec.adopt != Some(true) {
                        message.push_str(". On Kubernetes that takes spec.adopt: true on the new Topic");
                    }
                    items.push(PlanItem::settled(self.removed(gone), Outcome::Applied, message));
                }
                continue;
            }
            let name = Path::new(&gone.declared.file).file_name();
            let in_its_place = garbled
                .iter()
                .find(|file| file.is_named || file.path.file_name() == name);
            match in_its_place {
                Some(file) if reported.insert(&file.path) => {
                    let message = format!(
                        "is no manifest, and may be meant to declare topic {topic} as the base does; restore it, or \
                         remove it to delete what it declared"
                    );
                    errors.push(ManifestError::new(&shown_path(&file.path), 0, message));
                }
                None if !is_hidden => {
                    let removed = self.removed(gone);
                    items.push(hooks::kept(&removed).unwrap_or_else(|| match new_name {
                        Some(new) => PlanItem::Replaced(removed, renamed(&id.key.1, &new.key.1)),
                        None => PlanItem::Deleted(removed),
                    }));
                }
                _ => {}
            }
        }
        items
    }

    /// The files that are no manifests, and were not so in the base: `404: Not Found` is well-formed.
    fn new_foreign_files(&self) -> Vec<&'a ForeignFile> {
        let now: &'a Read = self.now;
        let identity = |file: &ForeignFile| (file.path.file_name().map(ToOwned::to_owned), file.fingerprint);
        let mut unmatched = Unmatched::new(self.base.foreign.iter().map(identity));
        let files = now.foreign.iter();
        files.filter(|file| !unmatched.take(&identity(file))).collect()
    }

    /// Whether `other`, which has the same topic, is a KafkaTopic that Strimzi deletes under its former name.
    fn is_renamed_kafka_topic(&self, gone: &ResourceId, other: &ResourceId) -> bool {
        let [before, after] = [&self.base.valid[gone], &self.now.valid[other]].map(|one| &one.declared.topic);
        [gone.kind, other.kind] == [TopicKind::KafkaTopic; 2]
            && gone.deployment == other.deployment
            && gone.key != other.key
            && before.labels().get(CLUSTER_LABEL) == after.labels().get(CLUSTER_LABEL)
            && before.deletion_policy() == DeletionPolicy::Delete
    }

    /// Whether `heir`, which has the same topic, takes the place of `gone`, so that nothing deletes that topic.
    fn can_take_over(&self, gone: &ResourceId, heir: &ResourceId) -> bool {
        let Self { now, base, .. } = self;
        let storage = |topic: &Topic| {
            let labels = [ENGINE_LABEL, CLUSTER_LABEL].map(|label| topic.labels().get(label).cloned());
            let is_selected = self.selector.map(|selector| selector.matches(topic.labels()));
            (topic.cluster(), labels, is_selected)
        };
        if gone.kind != heir.kind
            || storage(&base.valid[gone].declared.topic) != storage(&now.valid[heir].declared.topic)
        {
            return false;
        }
        // Strimzi deletes the topic with the resource, whatever else names it.
        if gone.kind == TopicKind::KafkaTopic && gone.key != heir.key {
            return false;
        }
        if gone.deployment == heir.deployment {
            return true;
        }
        // A base that no overlay leads to any more only looks like a new overlay.
        let is_abandoned =
            !base.deployments.contains(&heir.deployment) && base.kustomizations.contains(&heir.deployment);
        if is_abandoned || base.named.contains(heir) {
            return false;
        }
        // An overlay that stays deletes what it lacks: the other one may be for another cluster.
        !now.deployments.contains(&gone.deployment)
            || gone.deployment == DeploymentId::Files
            || (gone.kind == TopicKind::Topic && heir.deployment == DeploymentId::Files)
    }

    /// The item about a resource of the change, unless it is as in the base.
    fn compare_valid(
        &self,
        id: &ResourceId,
        valid: &ValidManifest,
        predecessor: Option<&ValidManifest>,
        input: &mut PlanInput,
    ) {
        let Declared {
            topic, file, line, ..
        } = &valid.declared;
        let note = |why: String| {
            let name = format!("{:?} {}", id.kind, id.key.1);
            PlanNote::not_checked(&format!("{file}:{line}"), &name, &why)
        };
        let former_owner = predecessor
            .and_then(|former| former.declared.desired.owner.clone())
            .filter(|former| Some(former) != valid.declared.desired.owner.as_ref());
        let was = self.base.valid.get(id).or(predecessor);
        if former_owner.is_none() && was.is_some_and(|was| is_same(was, valid)) {
            let why =
                hooks::why_recurring(topic).map(|why| format!("the change does not touch it, but {why}"));
            return input.notes.extend(why.map(note));
        }
        let earlier = match was {
            Some(was) => EarlierVersion::Was(Box::new(was.declared.clone())),
            None if self.has_base => EarlierVersion::Absent,
            None => EarlierVersion::Unknown,
        };
        let declared = Declared {
            earlier,
            former_owner,
            ..valid.declared.clone()
        };
        match (hooks::replacement(&declared), &valid.not_applied) {
            (Some(replaced), _) => input.items.push(replaced),
            (None, Some(why)) => input
                .notes
                .push(note(format!("Strimzi does not apply it while {why}"))),
            (None, None) => input.items.push(PlanItem::Declared(declared)),
        }
    }

    /// Notes on what is not checked, as far as the change adds, alters or removes it.
    fn compare_skipped(&self, input: &mut PlanInput) {
        let has_plan = !self.now.terraform.is_empty();
        let counts =
            |skipped: &&SkippedManifest| !has_plan || skipped.relevance != Relevance::WithoutTerraformPlan;
        let has_items = !input.items.is_empty();
        let mut unmatched = Unmatched::new(self.base.skipped.iter().map(|skipped| skipped.fingerprint));
        let mut changed = Vec::new();
        // A document has one note for a key, however often it has it.
        let mut said = HashSet::new();
        for skipped in self.now.skipped.iter().filter(counts) {
            let is_changed = !unmatched.take(&skipped.fingerprint);
            if is_changed {
                changed.push(skipped.name());
            }
            let is_noted = is_changed || (has_items && skipped.relevance == Relevance::IfTopicsChange);
            if is_noted && said.insert((&skipped.file, &skipped.subject, &skipped.reason)) {
                input.notes.push(skipped.note());
            }
        }
        let mut noted = Unmatched::new(changed.into_iter());
        let mut said = HashSet::new();
        for skipped in self.base.skipped.iter().filter(counts) {
            let name = skipped.name();
            if unmatched.take(&skipped.fingerprint)
                && !noted.take(&name)
                && said.insert((&skipped.file, name, &skipped.reason))
            {
                let sentence = format!(
                    "--base: {name} is changed or removed, which is not checked; in the base {}",
                    skipped.reason
                );
                input.notes.push(PlanNote {
                    is_about_defaults: skipped.is_about_defaults,
                    ..PlanNote::new(name, sentence)
                });
            }
        }
    }

    /// A declaration of the base under the paths of the change.
    fn removed(&self, gone: &ValidManifest) -> Declared {
        let Declared { file, overlay, .. } = &gone.declared;
        let overlay = overlay
            .as_ref()
            .map(|overlay| self.in_change(overlay).unwrap_or_else(|| overlay.clone()));
        Declared {
            file: self
                .in_change(file)
                .or_else(|| overlay.clone())
                .unwrap_or_else(|| file.clone()),
            overlay,
            ..gone.declared.clone()
        }
    }

    /// Where a file of the base is among the planned ones: the base is often a temporary copy.
    fn in_change(&self, file: &str) -> Option<String> {
        let (base, now) = self.paths?;
        let within = Path::new(file).strip_prefix(base).ok()?;
        if within.as_os_str().is_empty() {
            return Some(shown_path(now));
        }
        Some(shown_path(&now.join(within)))
    }
}

/// What becomes of the topic of a KafkaTopic that gets another name.
fn renamed(from: &str, to: &str) -> TopicReplacement {
    let cause = format!("Strimzi deletes it with KafkaTopic {from}, although {to} names it too");
    TopicReplacement {
        way_out: Some(format!(
            "To keep the topic, first commit the annotation {MANAGED_ANNOTATION}: \"false\" on {from}, and then rename it"
        )),
        ..TopicReplacement::comes_back_empty(cause, None)
    }
}

fn located(invalid: &InvalidManifest) -> impl Iterator<Item = ManifestError> {
    invalid.errors.iter().map(|error| ManifestError {
        file: invalid.file.clone(),
        error: error.clone(),
    })
}

/// Whether applying the one after the other changes nothing.
fn is_same(before: &ValidManifest, after: &ValidManifest) -> bool {
    let was = &before.declared.topic;
    let is = &after.declared.topic;
    // If the base has two declarations, either may have been applied last.
    let was_ambiguous = before.fingerprints.len() > 1 && before.fingerprints != after.fingerprints;
    was.spec == is.spec
        && was.metadata.labels == is.metadata.labels
        && was.is_paused() == is.is_paused()
        && was.accepts_unenforced_access() == is.accepts_unenforced_access()
        && was.annotations().get(ACCEPT_LOSS_ANNOTATION) == is.annotations().get(ACCEPT_LOSS_ANNOTATION)
        && hooks::annotations(was) == hooks::annotations(is)
        && before.declared.replicas == after.declared.replicas
        && before.not_applied == after.not_applied
        && before.declared.cluster.is_obstacle() == after.declared.cluster.is_obstacle()
        && !was_ambiguous
        && (!hooks::is_replaced_on_change(is) || was.annotations() == is.annotations())
}

/// Things of one side that have not found their equal on the other, with repetitions.
struct Unmatched<T>(HashMap<T, usize>);

impl<T: Hash + Eq> Unmatched<T> {
    fn new(all: impl Iterator<Item = T>) -> Self {
        let mut counts = HashMap::new();
        all.for_each(|one| *counts.entry(one).or_default() += 1);
        Self(counts)
    }

    fn take(&mut self, one: &T) -> bool {
        let left = self.0.get_mut(one).filter(|left| **left > 0);
        left.map(|left| *left -= 1).is_some()
    }
}
