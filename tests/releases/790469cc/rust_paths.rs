//! The documented Rust paths that this release adds, written by `tests/releases/record-rust-paths`.
#![allow(unused_imports, dead_code, reason = "it only has to compile")]
use std::mem::offset_of;

#[rustfmt::skip]
fn paths() {
    let _ = offset_of!(tidemark::contract::DeleteTopic, readers);
    let _ = offset_of!(tidemark::contract::Explanation, cause);
    let _ = offset_of!(tidemark::contract::ObservedTrim, freed_bytes);
    let _ = offset_of!(tidemark::contract::ObservedTrim, sizes_unknown);
    let _ = offset_of!(tidemark::contract::ReaderPosition, is_age_bound);
    let _ = offset_of!(tidemark::contract::TrimOnce, below);
    let _ = offset_of!(tidemark::contract::TrimOnce, older_than_ms);
    let _ = offset_of!(tidemark::contract::TrimOnce, readers);
    let _ = offset_of!(tidemark::contract::TrimOnce, topic_id);
    let _ = offset_of!(tidemark::contract::TrimmedOnce, deleted);
    let _ = offset_of!(tidemark::contract::TrimmedOnce, due);
    let _ = offset_of!(tidemark::contract::TrimmedOnce, headroom_ms);
    let _ = offset_of!(tidemark::contract::Verdict, ignored_losses);
    let _ = tidemark::TopicStatus::weakened_min_age;
    let _ = tidemark::TopicStatus::whole_message;
    let _ = tidemark::ValidationError::manifest_state;
    let _ = tidemark::contract::ObservedTrim::amount;
    let _ = tidemark::contract::ReadersPolicy::goes_by_age;
    let _ = tidemark::contract::ReadersPolicy::stricter;
    let _ = tidemark::contract::ReadersPolicy::with_protection_of;
    let _ = tidemark::contract::Verdict::brief;
    let _ = tidemark::contract::Verdict::is_about_ignored;
    let _ = tidemark::contract::Verdict::meet;
    let _ = tidemark::contract::Verdict::remove_sentence;
    let _ = tidemark::contract::Verdict::rename_fields;
    use tidemark::Reason::NewerRelease as _;
    use tidemark::Reason::OutdatedCrds as _;
    use tidemark::Reason::ReplicaOffline as _;
    use tidemark::contract::TrimOnce as _;
    use tidemark::contract::TrimmedOnce as _;
    { fn method<T: tidemark::Storage>() { let _ = T::pending_deletions; } }
}
