//! The documented Rust paths that this release adds, written by `tests/releases/record-rust-paths`.
#![allow(unused_imports, dead_code, reason = "it only has to compile")]
use std::mem::offset_of;

#[rustfmt::skip]
fn paths() {
    let _ = offset_of!(tidemark::KafkaClusterSpec, rules);
    let _ = offset_of!(tidemark::TopicSpec, deletion_delay);
    let _ = offset_of!(tidemark::TopicSpec, min_age);
    let _ = offset_of!(tidemark::contract::ChangeHistory, awaits_reader);
    let _ = offset_of!(tidemark::contract::ChangeHistory, sets_back);
    let _ = offset_of!(tidemark::contract::DeleteTopic, delay_ms);
    let _ = offset_of!(tidemark::contract::DesiredTopic, deletion_delay_ms);
    let _ = offset_of!(tidemark::contract::LoweringEffect, bytes);
    let _ = offset_of!(tidemark::contract::LoweringEffect, exact);
    let _ = offset_of!(tidemark::contract::LoweringEffect, from_retention_ms);
    let _ = offset_of!(tidemark::contract::LoweringEffect, of_records);
    let _ = offset_of!(tidemark::contract::LoweringEffect, records);
    let _ = offset_of!(tidemark::contract::LoweringEffect, to_retention_ms);
    let _ = offset_of!(tidemark::contract::ObservedTopic, deletion_delay_ms);
    let _ = offset_of!(tidemark::contract::ObservedTopic, deletion_due_ms);
    let _ = offset_of!(tidemark::contract::PolicyRule, readers);
    let _ = offset_of!(tidemark::contract::PolicyRule, topics);
    let _ = offset_of!(tidemark::contract::PolicyRule, when_none);
    let _ = offset_of!(tidemark::contract::ReadersPolicy, history);
    let _ = offset_of!(tidemark::contract::ReadersPolicy, min_age_ms);
    let _ = offset_of!(tidemark::contract::Verdict, lowering);
    let _ = tidemark::KafkaCluster::defaults_for;
    let _ = tidemark::contract::DeleteTopic::effect;
    let _ = tidemark::contract::EventKind::is_success;
    let _ = tidemark::contract::LoweringEffect::shown;
    let _ = tidemark::contract::PolicyRule::covers;
    let _ = tidemark::contract::PolicyRules::is_empty;
    let _ = tidemark::contract::PolicyRules::over;
    let _ = tidemark::contract::PolicyRules::under;
    let _ = tidemark::contract::PolicyRules::unmatched;
    let _ = tidemark::contract::ReadersPolicy::awaits_reader;
    let _ = tidemark::contract::ReadersPolicy::with_history;
    let _ = tidemark::contract::Verdict::breaks_min_age;
    let _ = tidemark::contract::Verdict::deleted_by_lowering;
    let _ = tidemark::contract::Verdict::keep_raise;
    let _ = tidemark::contract::Verdict::note_table;
    use tidemark::Reason::BelowMinAge as _;
    use tidemark::Reason::RaiseKept as _;
    use tidemark::contract::ChangeHistory as _;
    use tidemark::contract::EventKind::DeletedOutside as _;
    use tidemark::contract::EventKind::MinAgeCut as _;
    use tidemark::contract::LoweringEffect as _;
    use tidemark::contract::PolicyRule as _;
    use tidemark::contract::PolicyRules as _;
    { fn method<T: tidemark::Storage>() { let _ = T::due_deletions; } }
}
