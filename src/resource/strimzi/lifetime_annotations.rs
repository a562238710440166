//! `spec.trim`, `spec.maxAge` and `spec.minAge` of a Topic as annotations of a KafkaTopic.
use tidemark_core::contract::TrimPolicy;
use tidemark_core::settings::Overrides;
use tidemark_core::suggestions;
pub use tidemark_core::trim::{READ_FOR_ANNOTATION, TRIM_ANNOTATION};

use super::kafka_topic::READERS_ANNOTATION;
use crate::accepted_loss::ACCEPT_LOSS_ANNOTATION;
use crate::desired::{self, Path, Violation, Violations};
use crate::manifest::document::Node;
use crate::topic::{ConfigValue, TopicSpec, Trim};

/// Ours: `spec.maxAge` of a Topic.
pub const MAX_AGE_ANNOTATION: &str = "tidemark.dev/max-age";
/// Ours: `spec.minAge` of a Topic.
pub const MIN_AGE_ANNOTATION: &str = "tidemark.dev/min-age";
/// Written by the operator: reason and message of the condition `TrimActive`.
pub const TRIM_STATUS_ANNOTATION: &str = "tidemark.dev/trim-status";
/// Written by the operator: what a Topic has in `status.remembered`, as JSON.
pub const REMEMBERED_ANNOTATION: &str = "tidemark.dev/remembered";
/// Written by the operator: reason and message of the condition `MaxAgeOk`.
pub const MAX_AGE_STATUS_ANNOTATION: &str = "tidemark.dev/max-age-status";

/// The annotations of which a misspelling is an error: it would protect nothing.
const WRITTEN_BY_USERS: [&str; 6] = [
    TRIM_ANNOTATION,
    READ_FOR_ANNOTATION,
    MIN_AGE_ANNOTATION,
    MAX_AGE_ANNOTATION,
    READERS_ANNOTATION,
    ACCEPT_LOSS_ANNOTATION,
];

/// Whether the name of an annotation is a misspelling of one of ours.
pub fn is_misspelt(name: &str) -> bool {
    meant(name).is_some_and(|meant| meant != name)
}

fn meant(name: &str) -> Option<&'static str> {
    // Each of `min-age` and `max-age` is close to the other.
    let exact = WRITTEN_BY_USERS.into_iter().find(|known| *known == name);
    exact.or_else(|| suggestions::meant(&name.replace("tidemark.io/", "tidemark.dev/"), WRITTEN_BY_USERS))
}

/// Puts the annotations of `node` into `spec`, and checks them against `config`.
pub(crate) fn read(
    node: &Node,
    spec: &mut TopicSpec,
    config: &Overrides,
    violations: &mut Violations,
) -> (Option<TrimPolicy>, Option<i64>) {
    let path = Path::of(&["metadata", "annotations"]);
    let (mut older_than, mut read_for) = (None, None);
    for annotation in node.fields_at(&["metadata", "annotations"]) {
        let Some(meant) = meant(&annotation.name) else {
            continue;
        };
        let invalid = |message: String| Violation::of(path.key(&annotation.name), message);
        match annotation.node.as_text().map(ConfigValue::from) {
            _ if annotation.name != meant => {
                violations.add(|| invalid(format!("is not known; did you mean {meant}?")))
            }
            _ if [READERS_ANNOTATION, ACCEPT_LOSS_ANNOTATION].contains(&meant) => {}
            None => violations.add(|| invalid("must be text, such as 3d; put a number in quotes".to_owned())),
            age if meant == TRIM_ANNOTATION => older_than = age,
            time if meant == READ_FOR_ANNOTATION => read_for = time,
            min_age if meant == MIN_AGE_ANNOTATION => spec.min_age = min_age,
            max_age => spec.max_age = max_age,
        }
    }
    spec.trim = older_than.map(|older_than| Trim { older_than, read_for });
    let mut of_spec = Violations::default();
    let declared = desired::trim_and_max_age(spec, "the annotation", config, &[], &mut of_spec);
    for mut violation in of_spec.listed {
        violation.path = path.key(if violation.path == Path::of(&["spec", "maxAge"]) {
            MAX_AGE_ANNOTATION
        } else if violation.path == Path::of(&["spec", "trim", "readFor"]) {
            READ_FOR_ANNOTATION
        } else {
            TRIM_ANNOTATION
        });
        violations.add(|| violation);
    }
    declared
}
