//! What a program may do with this release, written by `tests/releases/record-rust-paths`.
#![allow(warnings, clippy::all, clippy::restriction, reason = "it only has to compile")]
use std::marker::PhantomData as Is;

fn any<T>() -> T {
    unreachable!()
}

fn is<T: ?Sized>(_: &T) -> Is<T> {
    Is
}

fn awaited<F: Future>(_: F) -> F::Output {
    any()
}

#[rustfmt::skip]
fn paths() {
    use tidemark::log::inspect::partition::stored_gaps as _;
    use tidemark::retention::Gaps as _;
    use tidemark::retention::is_throwaway as _;
    use tidemark::retention::released_by_absence_under as _;
    use tidemark::retention::released_by_ignoring as _;
    use tidemark::retention::step_for_reader as _;
    { fn check() where tidemark::engine::refusal::Refusal: std::clone::Clone + std::convert::From<tidemark::groups::PositionsError> + std::convert::From<tidemark::log::delete::DeleteRecordsError> + std::convert::From<tidemark::log::error::LogError> + std::convert::From<tidemark::store::StoreError> + std::error::Error + std::fmt::Debug + std::fmt::Display + std::marker::Send + std::marker::Sync {} }
    { fn check() where tidemark::retention::Gaps: std::clone::Clone + std::cmp::Eq + std::cmp::PartialEq + std::default::Default + std::fmt::Debug + std::iter::FromIterator<std::ops::Range<i64>> + std::marker::Send + std::marker::Sync {} }
    { fn check() { fn takes(_: impl std::iter::Iterator<Item = std::ops::Range<i64>>) {} takes(<tidemark::retention::Gaps>::outside(any::<&tidemark::retention::Gaps>(), any::<std::ops::Range<i64>>())); } }
    { fn check() { let _: Is<&'static str> = is(&tidemark::retention::step_for_reader(any::<bool>())); } }
    { fn check() { let _: Is<&[std::ops::Range<i64>]> = is(&<tidemark::retention::Gaps>::ranges(any::<&tidemark::retention::Gaps>())); } }
    { fn check() { let _: Is<()> = is(&<tidemark::groups::Groups>::run_due(any::<&tidemark::groups::Groups>())); } }
    { fn check() { let _: Is<()> = is(&<tidemark::retention::Gaps>::add(any::<&mut tidemark::retention::Gaps>(), any::<std::ops::Range<i64>>())); } }
    { fn check() { let _: Is<()> = is(&<tidemark::retention::Gaps>::move_readers(any::<&tidemark::retention::Gaps>(), any::<&mut [tidemark::retention::Reader]>(), any::<&tidemark::contract::ReadersPolicy>(), any::<i32>(), any::<std::ops::Range<i64>>())); } }
    { fn check() { let _: Is<()> = is(&<tidemark::store::Store>::give_up_reserve(any::<&tidemark::store::Store>())); } }
    { fn check() { let _: Is<bool> = is(&<tidemark::contract::ReadersPolicy>::ignores(any::<&tidemark::contract::ReadersPolicy>(), any::<&str>())); } }
    { fn check() { let _: Is<bool> = is(&<tidemark::contract::Verdict>::applies_the_rest(any::<&tidemark::contract::Verdict>())); } }
    { fn check() { let _: Is<bool> = is(&<tidemark::engine::Engine>::run_group_timers(any::<&tidemark::engine::Engine>())); } }
    { fn check() { let _: Is<bool> = is(&<tidemark::groups::Groups>::is_live_on(any::<&tidemark::groups::Groups>(), any::<&str>(), any::<&str>())); } }
    { fn check() { let _: Is<bool> = is(&<tidemark::log::partition::PartitionLog>::take_lack_of_space(any::<&tidemark::log::partition::PartitionLog>())); } }
    { fn check() { let _: Is<bool> = is(&<tidemark::retention::Losses>::has_gone_reader(any::<&tidemark::retention::Losses>())); } }
    { fn check() { let _: Is<bool> = is(&tidemark::retention::is_throwaway(any::<tidemark::contract::ReaderKind>(), any::<&str>())); } }
    { fn check() { let _: Is<i64> = is(&<tidemark::log::partition::PartitionLog>::next_offset(any::<&tidemark::log::partition::PartitionLog>())); } }
    { fn check() { let _: Is<i64> = is(&<tidemark::retention::Gaps>::count_outside(any::<&tidemark::retention::Gaps>(), any::<std::ops::Range<i64>>())); } }
    { fn check() { let _: Is<i64> = is(&<tidemark::retention::Gaps>::cross(any::<&tidemark::retention::Gaps>(), any::<i64>(), any::<i64>())); } }
    { fn check() { let _: Is<i64> = is(&<tidemark::retention::Gaps>::cross_commit(any::<&tidemark::retention::Gaps>(), any::<tidemark::retention::Reading>(), any::<i64>(), any::<i64>())); } }
    { fn check() { let _: Is<i64> = is(&<tidemark::retention::Gaps>::skip(any::<&tidemark::retention::Gaps>(), any::<i64>())); } }
    { fn check() { let _: Is<std::collections::BTreeMap<i32, i64>> = is(&<tidemark::groups::Groups>::highest_commits(any::<&tidemark::groups::Groups>(), any::<&str>(), any::<uuid::Uuid>())); } }
    { fn check() { let _: Is<std::ops::Range<i64>> = is(&<tidemark::retention::Gaps>::around(any::<&tidemark::retention::Gaps>(), any::<std::ops::Range<i64>>())); } }
    { fn check() { let _: Is<std::option::Option<i64>> = is(&<tidemark::log::log_state::OffsetBounds>::first_unstable_offset(any::<&tidemark::log::log_state::OffsetBounds>())); } }
    { fn check() { let _: Is<std::option::Option<std::string::String>> = is(&tidemark::retention::released_by_absence_under(any::<&str>(), any::<&tidemark::contract::Verdict>(), any::<&[tidemark::retention::CountedReader]>(), any::<&tidemark::contract::ReadersPolicy>())); } }
    { fn check() { let _: Is<std::option::Option<std::vec::Vec<std::ops::Range<i64>>>> = is(&<tidemark::log::partition::PartitionLog>::skip_lost(any::<&tidemark::log::partition::PartitionLog>(), any::<i64>())); } }
    { fn check() { let _: Is<std::result::Result<tidemark::retention::Gaps, tidemark::log::error::LogError>> = is(&tidemark::log::inspect::partition::stored_gaps(any::<&(dyn tidemark::log::files::Files)>(), any::<&std::path::Path>())); } }
    { fn check() { let _: Is<std::string::String> = is(&tidemark::retention::released_by_ignoring(any::<&str>(), any::<tidemark::contract::ReaderKind>(), any::<&str>())); } }
    { fn check() { let _: Is<tidemark::retention::Gaps> = is(&<tidemark::log::partition::PartitionLog>::gaps(any::<&tidemark::log::partition::PartitionLog>())); } }
    { fn check(own: &tidemark::retention::Gaps) { match own { tidemark::retention::Gaps { .. } => {  } } } }
    { fn check(own: &tidemark::retention::SegmentProfile) { match own { tidemark::retention::SegmentProfile { gaps: f0, .. } => { let _: Is<tidemark::retention::Gaps> = is(f0); } } } }
    { fn check<'a>() { let _: Is<tidemark::retention::PassView<'a>> = is(&<tidemark::retention::PassView<'a>>::flushed(any::<tidemark::retention::PassView<'a>>())); } }
    { fn check<'elided, E: std::convert::From<tidemark::groups::PositionsError>, Impl1: std::ops::FnOnce(tidemark::store::Batch) -> std::result::Result<(), E>>() { let _: Is<std::result::Result<(), E>> = is(&<tidemark::groups::Groups>::extend_expired::<E>(any::<&tidemark::groups::Groups>(), any::<&[std::sync::Arc<str>]>(), any::<(&str, i32, )>(), any::<Impl1>())); } }
    { fn check<'elided, Impl1: std::ops::Fn(&str) -> bool>() { let _: Is<std::vec::Vec<tidemark::groups::coordinator::readers::GroupReader>> = is(&<tidemark::groups::Groups>::forget_expired(any::<&tidemark::groups::Groups>(), any::<&str>(), any::<Impl1>())); } }
    { fn check<'elided, Impl1: std::ops::Fn(std::ops::Range<i64>) -> std::option::Option<i64>>() { let _: Is<tidemark::retention::Gaps> = is(&<tidemark::retention::Gaps>::without_records(any::<&tidemark::retention::Gaps>(), any::<Impl1>())); } }
    { fn check<'elided, Impl1: std::ops::FnOnce() -> std::vec::Vec<tidemark::retention::Reader>>() { let _: Is<()> = is(&<tidemark::contract::ObservedTrim>::hint_at_misspellings(any::<&mut tidemark::contract::ObservedTrim>(), any::<&tidemark::contract::ReadersPolicy>(), any::<Impl1>())); } }
    { fn check<C: tidemark::cluster::client::ClusterClient>() { let _: Is<bool> = is(&<tidemark::operator::cluster_storage::ClusterStorage<C>>::is_watched(any::<&tidemark::operator::cluster_storage::ClusterStorage<C>>(), any::<&str>())); } }
    { fn check<Own: tidemark::Storage + 'static>() { let _: Is<std::option::Option<_>> = is(&<Own as tidemark::Storage>::volume_demand(any::<&Own>())); } }
    { fn check<Own: tidemark::log::files::Files + 'static>() { let _: Is<std::option::Option<std::string::String>> = is(&<Own as tidemark::log::files::Files>::page_cache_id(any::<&Own>(), any::<&std::path::Path>())); } }
    { fn check<Own: tidemark::operator::reconcile::Owners + 'static>() { fn takes<Own: tidemark::operator::reconcile::Owners + 'static>(_: impl std::future::Future<Output = bool> + std::marker::Send) {} takes::<Own>(<Own as tidemark::operator::reconcile::Owners>::is_hidden(any::<&Own>(), any::<&tidemark::contract::Owner>())); } }
    { struct Own<Any>(Any); impl<Any> tidemark::log::files::Files for Own<Any> where Self: std::fmt::Debug + std::marker::Send + std::marker::Sync + 'static { fn open(self: &Self, _: &std::path::Path, _: tidemark::log::files::OpenMode) -> std::io::Result<std::sync::Arc<(dyn tidemark::log::files::FileHandle)>> { any() } fn metadata(self: &Self, _: &std::path::Path) -> std::io::Result<tidemark::log::files::FileInfo> { any() } fn list(self: &Self, _: &std::path::Path) -> std::io::Result<std::vec::Vec<tidemark::log::files::DirectoryEntry>> { any() } fn create_dir(self: &Self, _: &std::path::Path) -> std::io::Result<()> { any() } fn rename(self: &Self, _: &std::path::Path, _: &std::path::Path) -> std::io::Result<()> { any() } fn unlink(self: &Self, _: &std::path::Path) -> std::io::Result<()> { any() } fn remove_dir(self: &Self, _: &std::path::Path) -> std::io::Result<()> { any() } fn sync_dir(self: &Self, _: &std::path::Path) -> std::io::Result<()> { any() } fn page_cache_id(self: &Self, _: &std::path::Path) -> std::option::Option<std::string::String> { any() } } }
    { struct Own<Any>(Any); impl<Any> tidemark::operator::reconcile::Owners for Own<Any> where Self: std::marker::Send + std::marker::Sync { fn exists(self: &Self, _: &tidemark::contract::Owner) -> impl std::future::Future<Output = tidemark::operator::reconcile::Existence> + std::marker::Send { async { any() } } fn is_hidden(self: &Self, _: &tidemark::contract::Owner) -> impl std::future::Future<Output = bool> + std::marker::Send { async { any() } } fn removal(self: &Self, _: &tidemark::contract::Owner) -> impl std::future::Future<Output = tidemark::operator::reconcile::Removal> + std::marker::Send { async { any() } } fn doubt(self: &Self, _: &tidemark::contract::Owner) -> std::option::Option<tidemark::contract::NotApplied> { any() } fn doubts_only_rules(self: &Self, _: &tidemark::contract::Owner) -> bool { any() } fn record_delay(self: &Self, _: &tidemark::Topic) -> impl std::future::Future<Output = std::result::Result<(), tidemark::contract::NotApplied>> + std::marker::Send { async { any() } } fn how_to_keep(self: &Self, _: &tidemark::contract::Owner) -> std::option::Option<std::string::String> { any() } } }
}
