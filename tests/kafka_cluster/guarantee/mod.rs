//! The part of `docs/explanation/guarantee.md` about Kafka clusters, sentence by sentence, on real brokers.
//! `TIDEMARK_LONG=1` tries ten times as many random topics.
mod compaction;
mod lab;
mod limits;
mod other_brokers;
mod readers;
mod twins;

use lab::Lab;
use tidemark_core::keys::effects::effect;

use crate::support::kafka::Release;

fn is_long() -> bool {
    std::env::var_os("TIDEMARK_LONG").is_some()
}

/// One test, since a broker takes seconds to start.
#[tokio::test(flavor = "multi_thread")]
async fn it_holds_on_the_newest_release() {
    let lab = &mut Lab::start(Release::Newest).await;
    every_reported_setting_is_classified(lab).await;
    limits::the_bounds_are_what_the_broker_deletes(lab).await;
    limits::a_removed_setting_is_a_change_to_the_default(lab).await;
    limits::a_safe_change_says_how_long_the_closest_reader_has(lab).await;
    limits::an_unchanged_size_limit_blocks_no_shorter_time(lab).await;
    limits::a_backfill_counts_by_the_growth_of_the_log(lab).await;
    limits::a_reader_far_behind_is_proved_by_what_it_has_read(lab).await;
    limits::an_unknown_setting_is_not_checked(lab).await;
    compaction::the_lag_is_an_age_limit(lab).await;
    compaction::tombstones_have_an_age_limit(lab).await;
    compaction::delete_is_not_added_to_compacted_data(lab).await;
    compaction::both_policies_need_every_unread_record_to_be_young(lab).await;
    readers::a_reader_from_the_start_blocks_every_lowering(lab).await;
    readers::the_first_limit_counts_for_when_none(lab).await;
    readers::a_group_may_commit_the_last_record_read(lab).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: takes minutes"]
async fn it_holds_with_tiered_storage_and_on_other_brokers() {
    let lab = &mut Lab::start(Release::Tiered).await;
    every_reported_setting_is_classified(lab).await;
    other_brokers::a_tiered_log_has_no_size(lab).await;
    other_brokers::a_foreign_broker_has_no_size(lab).await;
    other_brokers::an_unreported_setting_blocks(lab).await;
    other_brokers::time_is_proved_where_sizes_and_offsets_are_hidden(lab).await;
    twins::no_safe_reader_misses_what_a_twin_has(lab, if is_long() { 300 } else { 30 }, true).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn it_holds_on_random_topics() {
    let lab = &mut Lab::start(Release::Newest).await;
    twins::no_safe_reader_misses_what_a_twin_has(lab, if is_long() { 500 } else { 50 }, false).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: further releases of Kafka"]
async fn the_settings_of_older_releases_are_classified() {
    for release in [Release::V2_8, Release::V3_6] {
        let kafka = crate::support::kafka::Kafka::start_release(release, &[]);
        kafka.topics(["--create", "--topic", "expires"]);
        let described = kafka.configs(["--describe", "--all", "--topic", "expires"]);
        let keys = described
            .lines()
            .filter_map(|line| Some(line.strip_prefix("  ")?.split_once('=')?.0));
        assert_classified(&keys.collect::<Vec<_>>());
    }
}

async fn every_reported_setting_is_classified(lab: &Lab) {
    let settings = lab.settings("expires").await;
    assert_classified(
        &settings
            .iter()
            .map(|setting| setting.name.as_str())
            .collect::<Vec<_>>(),
    );
}

fn assert_classified(keys: &[&str]) {
    assert!(keys.len() > 20, "{keys:?}");
    let unknown: Vec<_> = keys.iter().filter(|key| effect(key).is_none()).collect();
    assert!(
        unknown.is_empty(),
        "say in src/core/keys/effects.rs what these can delete: {unknown:?}"
    );
}
