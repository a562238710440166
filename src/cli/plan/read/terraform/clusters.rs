//! Which topics of a plan of Terraform are on the cluster that is asked.
//!
//! The plan does not have its address, so the user selects. Attributes may be secret, and are never printed.
use std::collections::BTreeMap;

use tidemark_core::text;

use super::change::{TerraformAction, TerraformChange};
use crate::plan::declared::ManifestError;
use crate::plan::input::{PlanInput, PlanNote};
use crate::plan::read::selector::{ADDRESS, TopicSelector};

/// Clusters that an error lists.
const MAX_LISTED: usize = 8;

/// The changes on one cluster, and those whose cluster is unknown. If that takes a selection, there are none.
pub fn select<'a>(
    mut changes: Vec<TerraformChange<'a>>,
    selector: Option<&TopicSelector>,
    input: &mut PlanInput,
) -> Vec<TerraformChange<'a>> {
    let Some(file) = changes.first().map(|change| change.file) else {
        return changes;
    };
    if let Some(selector) = selector.filter(|selector| !selector.selects_all()) {
        let is_left_out = |change: &TerraformChange<'_>| change.is_selected(selector) == Some(false);
        let left_out = changes
            .iter()
            .filter(|one| is_left_out(one) && one.action.changes());
        let left_out = left_out.count();
        // A misspelt selector would pass everything.
        if left_out > 0
            && !changes
                .iter()
                .any(|change| change.is_selected(selector) == Some(true))
        {
            let message = format!(
                "the selector {selector} matches none of its topics; {}",
                match selector.has_only_addresses() {
                    true => format!("one has the address {}", changes[0].address),
                    false => choices(&changes),
                }
            );
            input.errors.push(ManifestError::new(file, 0, message));
            return Vec::new();
        }
        changes.retain(|change| !is_left_out(change));
        if left_out > 0 {
            let sentence = format!(
                "the changes of {left_out} more topics are not checked, because of the selector {selector}"
            );
            input.notes.push(PlanNote {
                passes_strict: true,
                ..PlanNote::new("other clusters", sentence)
            });
        }
    }
    let count = by_cluster(&changes).len();
    if count < 2 {
        let Some(error) = declared_twice(&changes) else {
            return changes;
        };
        input.errors.push(error);
        return Vec::new();
    }
    if changes.iter().any(|change| change.action.changes()) {
        let message = format!(
            "has topics of {count} clusters, and one is asked; {}",
            choices(&changes)
        );
        input.errors.push(ManifestError::new(file, 0, message));
    }
    Vec::new()
}

/// The instances of a provider with `for_each`, and the units of Terragrunt, look like one cluster. They show when
/// two resources write the same topic.
fn declared_twice(changes: &[TerraformChange<'_>]) -> Option<ManifestError> {
    let mut first = BTreeMap::new();
    let mut writing = changes
        .iter()
        .filter(|change| matches!(change.action, TerraformAction::Create | TerraformAction::Update));
    writing.find_map(|change| {
        let name = change.name_after()?;
        let other: &TerraformChange<'_> = first.insert(name, change)?;
        let cure = if other.file != change.file {
            format!(
                "{} changes it too; name only the plans of the cluster that is asked",
                other.file
            )
        } else if other.whole_address == change.whole_address {
            "another plan in the file changes it too; give only the plans of the cluster that is asked"
                .to_owned()
        } else {
            let [one, another] = [(change, other), (other, change)].map(|(own, other)| {
                let pattern = distinction(&own.address, &other.address);
                text::shell_word(&format!("{ADDRESS}={pattern}"))
            });
            format!(
                "{} changes it too; if they are on different clusters, select the one that --kafka names: \
                 --selector {another} or --selector {one}",
                other.address
            )
        };
        Some(change.error(&format!("it changes topic {}, and {cure}", text::name(name))))
    })
}

/// A pattern for the addresses that differ from `other` as `own` does: by an instance key, or by their beginning.
fn distinction(own: &str, other: &str) -> String {
    let keys = own
        .split('[')
        .skip(1)
        .filter_map(|rest| Some(rest.split_once(']')?.0));
    if let Some(key) = keys
        .map(|key| format!("[{key}]"))
        .find(|key| !other.contains(key))
    {
        return format!("*{key}*");
    }
    let mut beginnings = own.match_indices('.').filter_map(|(end, _)| own.get(..=end));
    let beginning = beginnings.find(|beginning| !other.starts_with(beginning));
    beginning.map_or_else(|| own.to_owned(), |beginning| format!("{beginning}*"))
}

/// The first change on each cluster.
fn by_cluster<'a, 'b>(changes: &'a [TerraformChange<'b>]) -> Vec<&'a TerraformChange<'b>> {
    let mut first = BTreeMap::new();
    for change in changes {
        if let Some(labels) = change.cluster() {
            first.entry((change.resource.kind, labels)).or_insert(change);
        }
    }
    first.into_values().collect()
}

fn choices(changes: &[TerraformChange<'_>]) -> String {
    let clusters = by_cluster(changes).into_iter().take(MAX_LISTED);
    let choices: Vec<String> = clusters.map(TerraformChange::suggestion).collect();
    format!("select the one that --kafka names: {}", choices.join("; "))
}
