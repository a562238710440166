//! The rules by which the API server holds `spec.trim` against the settings beside it.
//!
//! They see the manifest only. A `retention.ms` that a topic inherits is checked by its storage, and so is that
//! of a single partition: reading a unit a thousand times does not fit in the budget of CEL.
use kube::core::{Message, Rule};
use tidemark_core::spec_rules::trim_needs_delete;
use tidemark_core::units::DURATION_UNITS;

const OLDER_THAN: &str = "self.trim.olderThan";
const RETENTION: &str = "self.config.retention__dot__ms";

/// `olderThan` is below a `retention.ms` that is a limit.
pub(super) fn below_retention() -> Rule {
    let rule = format!(
        "!has(self.trim) || !has(self.config) || !has({RETENTION}) || [{}].all(limit, limit < 0.0 || {} < limit)",
        milliseconds(RETENTION),
        milliseconds(OLDER_THAN)
    );
    let message = format!(
        "'%s must be below retention.ms, which is %s; lower it, or raise retention.ms'.format([{OLDER_THAN}, {RETENTION}])"
    );
    Rule::new(rule)
        .message(Message::Expression(message))
        .field_path(".trim.olderThan")
}

/// The topic's `cleanup.policy` is `delete`.
pub(super) fn not_compacted() -> Rule {
    let policy = "self.config.cleanup__dot__policy";
    Rule::new(format!(
        "!has(self.trim) || !has(self.config) || !has({policy}) || {policy}.contains('delete') && !{policy}.contains('compact')"
    ))
    .message(trim_needs_delete("spec.trim").as_str())
    .field_path(".trim")
}

/// So is that of each partition.
pub(super) fn no_partition_compacted() -> Rule {
    let policy = "p.config.cleanup__dot__policy";
    Rule::new(format!(
        "!has(self.trim) || !has(self.partitionConfig) || self.partitionConfig.all(p, !has(p.config) || !has({policy}) || {policy} == 'delete')"
    ))
    .message(format!("in spec.partitionConfig too, it {}", trim_needs_delete("spec.trim")).as_str())
    .field_path(".trim")
}

/// A duration in milliseconds. It is negative for no limit and for text that is no duration, which the rule of
/// its own field refuses; it is a double so that no value overflows.
fn milliseconds(value: &str) -> String {
    let factors: Vec<String> = std::iter::once(&("", 1))
        .chain(DURATION_UNITS)
        .map(|(unit, factor)| format!("'{unit}': {factor}.0"))
        .collect();
    format!(
        "(type({value}) in [int] ? double({value}) : [{value}.find('^[0-9]+')].map(n, n == '' ? -1.0 : \
         double(n) * {{{}}}[?{value}.substring(size(n))].orValue(-1.0))[0])",
        factors.join(", ")
    )
}
