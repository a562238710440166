//! Annotations by which Helm, Argo CD and Flux delete a resource that stays in the files, or keep one that leaves.
//!
//! A hook is deleted before it is created again, and its topic with it.
use kube::ResourceExt as _;
use tidemark_core::contract::{DeletionPolicy, Verdict};
use tidemark_core::text::shortened;
use tidemark_core::units::MINUTE_MS;
use tidemark_resource::topic::Topic;

use crate::plan::declared::{Declared, EarlierVersion};
use crate::plan::input::{PlanItem, TopicReplacement};

const HELM_HOOK: &str = "helm.sh/hook";
const ARGO_HOOK: &str = "argocd.argoproj.io/hook";
pub(crate) const HOOKS: [&str; 2] = [HELM_HOOK, ARGO_HOOK];
/// With `keep`, Helm does not delete a resource that leaves its release.
const HELM_POLICY: &str = "helm.sh/resource-policy";
pub(crate) const ARGO_OPTIONS: &str = "argocd.argoproj.io/sync-options";
/// With these options, Argo CD deletes and creates a resource at every sync that changes it.
pub(crate) const FORCED: &str = "Force=true,Replace=true";
/// An annotation or a label.
const FLUX_PRUNE: &str = "kustomize.toolkit.fluxcd.io/prune";

/// The least `deletionDelay` within which a resource that is replaced is taken to be back, ms.
const OUTLASTS_REPLACEMENT_MS: i64 = 10 * MINUTE_MS;

fn has_option(options: &str, option: &str) -> bool {
    options.split(',').any(|written| written.trim() == option)
}

/// Whether a value of [`ARGO_OPTIONS`] has those of [`FORCED`].
pub(crate) fn is_forced(options: &str) -> bool {
    FORCED.split(',').all(|option| has_option(options, option))
}

/// Whether any change of the resource deletes its topic.
pub(crate) fn is_replaced_on_change(topic: &Topic) -> bool {
    let options = topic.annotations().get(ARGO_OPTIONS);
    topic.deletion_policy() == DeletionPolicy::Delete && options.is_some_and(|options| is_forced(options))
}

/// The item about a resource that leaves the files, if the tool that applies it keeps it.
pub fn kept(gone: &Declared) -> Option<PlanItem> {
    let topic = &gone.topic;
    let annotation = |name| topic.annotations().get(name).map_or("", String::as_str);
    let is_disabled = |value: &str| value.eq_ignore_ascii_case("disabled");
    let of_flux = is_disabled(annotation(FLUX_PRUNE))
        || topic
            .labels()
            .get(FLUX_PRUNE)
            .is_some_and(|value| is_disabled(value));
    let marks = [
        (
            // Helm does not apply a kustomization.
            annotation(HELM_POLICY) == "keep" && gone.overlay.is_none(),
            "Helm",
            format!("{HELM_POLICY}: keep"),
        ),
        (
            has_option(annotation(ARGO_OPTIONS), "Prune=false"),
            "Argo CD",
            "Prune=false".to_owned(),
        ),
        (of_flux, "Flux", format!("{FLUX_PRUNE}: disabled")),
    ];
    let marks = marks.iter().filter(|(is_set, ..)| *is_set);
    let tools: Vec<String> = marks.map(|(_, tool, mark)| format!("{tool} ({mark})")).collect();
    if tools.is_empty() || topic.deletion_policy() != DeletionPolicy::Delete {
        return None;
    }
    let message = format!(
        "the resource leaves the files and stays in Kubernetes; topic {} keeps its data",
        topic.topic_name()
    );
    let mut verdict = Verdict::applied(message);
    verdict.add_warning(format!(
        "it is kept by {}; a tool that does not honour this deletes the topic",
        tools.join(" and by ")
    ));
    Some(PlanItem::Settled(gone.clone(), Box::new(verdict)))
}

/// The annotations that make it a hook.
pub fn annotations(topic: &Topic) -> [Option<&String>; 2] {
    HOOKS.map(|name| topic.annotations().get(name))
}

/// Why each deployment deletes the topic, as a clause; `None` if it does not.
pub(crate) fn why_recurring(topic: &Topic) -> Option<String> {
    if topic.deletion_policy() != DeletionPolicy::Delete {
        return None;
    }
    match annotations(topic) {
        [Some(events), _] if events.contains("upgrade") => Some(format!(
            "Helm deletes a hook at each upgrade ({HELM_HOOK}: {})",
            shortened(events)
        )),
        [_, Some(phases)] if phases.contains("Sync") => Some(format!(
            "Argo CD deletes a hook at each sync ({ARGO_HOOK}: {})",
            shortened(phases)
        )),
        _ => None,
    }
}

/// The deletion that comes with a declaration, if it is or becomes a hook, or is replaced by force.
pub(crate) fn replacement(declared: &Declared) -> Option<PlanItem> {
    if let EarlierVersion::Was(was) = &declared.earlier
        && leaves_release(&was.topic, &declared.topic)
    {
        let is_recurring = why_recurring(&declared.topic).is_some();
        if !is_recurring || was.topic.topic_name() != declared.topic.topic_name() {
            let replacement = TopicReplacement {
                effect: "deleted".to_owned(),
                cause: format!("a resource that gets {HELM_HOOK} leaves its release"),
                created: None,
                way_out: None,
            };
            let deleted = Declared {
                file: declared.file.clone(),
                line: declared.line,
                ..(**was).clone()
            };
            return Some(PlanItem::Replaced(deleted, replacement));
        }
    }
    // The delay that counts is that of the resource in Kubernetes.
    let is_at_stake = match &declared.earlier {
        EarlierVersion::Absent => false,
        EarlierVersion::Unknown => true,
        EarlierVersion::Was(was) => {
            was.desired.deletion_delay_ms < Some(OUTLASTS_REPLACEMENT_MS)
                || was.topic.topic_name() != declared.topic.topic_name()
        }
    };
    let forced = (is_at_stake && is_replaced_on_change(&declared.topic))
        .then(|| format!("Argo CD deletes a resource with {FORCED} at each sync that changes it"));
    let cause = why_recurring(&declared.topic).or(forced)?;
    let replacement = TopicReplacement::comes_back_empty(cause, Some(declared.clone()));
    // It is the resource in Kubernetes that is deleted, with the topic that it names.
    let mut deleted = declared.clone();
    deleted.topic.spec.deletion_delay = None;
    if let EarlierVersion::Was(was) = &declared.earlier {
        deleted.topic.spec.topic_name = Some(was.topic.topic_name().to_owned());
    }
    Some(PlanItem::Replaced(deleted, replacement))
}

fn leaves_release(was: &Topic, is: &Topic) -> bool {
    let is_hook = |topic: &Topic| topic.annotations().contains_key(HELM_HOOK);
    let is_kept = was
        .annotations()
        .get(HELM_POLICY)
        .is_some_and(|policy| policy == "keep");
    was.deletion_policy() == DeletionPolicy::Delete && !is_hook(was) && is_hook(is) && !is_kept
}
