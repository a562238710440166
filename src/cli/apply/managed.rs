//! What `tidemark apply --kafka` makes of a topic that a running process manages, by the register.
use tidemark_core::contract::{Outcome, SettingChange, Verdict};
use tidemark_core::keys::effects::{is_deciding, keeps_as_long};
use tidemark_core::keys::shown;
use tidemark_core::reason::Reason;
use tidemark_core::survey::{DeclaringTopic, NextStep, ResourceKind};
use tidemark_core::units::show_duration_ms;
use tidemark_kafka::register::TopicEntry;
use tidemark_resource::topic::PAUSED_ANNOTATION;

use crate::plan::PlannedSettings;

/// Blocks a change that belongs into the resource of its topic. A raise goes in, because it may be the rescue of a
/// reader, and so does a setting that the resource leaves alone. Of a manifest, nothing goes in.
pub(super) fn refuse_if_managed(manager: &TopicEntry, plan: &mut PlannedSettings) {
    let TopicEntry { resource, writer, .. } = manager;
    let (topic, verdict) = (&plan.planned.topic, &mut plan.planned.verdict);
    let is_manifest = plan.desired.owner.is_some();
    // The plan of a manifest also has the settings that its manager would reset.
    let resets = is_manifest
        && verdict
            .changes
            .iter()
            .any(|change| manager.owned_keys.contains(&change.key));
    let changes_settings = plan.former.config != plan.desired.config || resets;
    let is_blocked = verdict.verdict == Outcome::Refused;
    let trim_ms = plan.desired.trim.map(|trim| trim.older_than_ms).filter(|ms| {
        plan.is_trim_asked
            && (is_blocked || verdict.trims_records())
            && (is_manifest || Some(*ms) != manager.trim_older_than_ms)
    });
    if resource.paused || !(changes_settings || plan.addition.is_some() || trim_ms.is_some()) {
        return;
    }
    let is_set_back = |change: &SettingChange| {
        resource.kind == ResourceKind::KafkaTopic || manager.owned_keys.contains(&change.key)
    };
    let belongs_there = |change: &SettingChange| match is_deciding(&change.key) {
        true => !keeps_as_long(&change.key, Some(&change.from), Some(&change.to)),
        false => is_set_back(change),
    };
    if !is_manifest && trim_ms.is_none() && !verdict.changes.iter().any(belongs_there) {
        if verdict.changes.iter().any(is_set_back) {
            verdict.add_warning(format!("{resource} declares another value, and may set it back"));
        }
        return;
    }
    let managed = format!("{resource} manages the topic, through {writer}");
    if is_blocked {
        // As an edit of the resource, these values would be blocked too.
        return verdict.add_sentence(&format!("{managed}, so make any change there"));
    }
    let edit = match plan.desired.owner {
        Some(_) => format!("have {writer} apply the manifest"),
        None => edit(manager, &verdict.changes, trim_ms),
    };
    // No figure of the plan comes about.
    *verdict = Verdict {
        changes: std::mem::take(&mut verdict.changes),
        topic_id: std::mem::take(&mut verdict.topic_id),
        ..Verdict::blocked(Reason::Conflict, format!("{topic}: {managed}"))
    };
    verdict.add_next_step(format!("Instead, {edit}"));
    verdict.add_next_step(match resource.kind {
        ResourceKind::KafkaTopic => "To change the topic all the same, add --ignore-published, which leaves out its minAge and \
             readers too".to_owned(),
        ResourceKind::Topic | ResourceKind::Manifest => format!(
            "To change the topic directly, first annotate the Topic with {PAUSED_ANNOTATION}: \"true\". The flag \
             --ignore-published would leave out its minAge and readers too"
        ),
    });
}

/// These changes and this trim as an edit of the resource.
fn edit(manager: &TopicEntry, changes: &[SettingChange], trim_ms: Option<i64>) -> String {
    let topic = DeclaringTopic {
        resource: manager.resource.clone(),
        spec: manager.spec.clone(),
        trim_older_than_ms: manager.trim_older_than_ms,
    };
    let settings = changes
        .iter()
        .map(|SettingChange { key, to, .. }| format!("{key}={}", shown(key, to)));
    let mut settings = settings.chain(trim_ms.map(|ms| format!("trim.olderThan={}", show_duration_ms(ms))));
    let first = topic.edit(&settings.next().unwrap_or_default());
    let edit = settings.fold(first, |edit, setting| edit.and(&setting));
    let NextStep { words, command, .. } = edit.next_step("".into());
    match command {
        Some(command) => format!("{words}: `{command}`"),
        None => words,
    }
}
