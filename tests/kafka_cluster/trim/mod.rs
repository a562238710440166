//! Trim and `maxAge` on real brokers. Each case has topics of its own.
mod acceptance;
mod cures;
mod expiry;
mod faults;
mod forgotten;
mod healthy;
mod histories;
mod max_age;
mod mirrors;
pub mod peers;
mod scenes;

use std::sync::Arc;

use tidemark_core::contract::{DesiredTopic, ObservedTrim, Owner, TrimPolicy};
use tidemark_core::reason::Reason;
use tidemark_core::storage::Storage as _;
use tidemark_core::telemetry::exposition::Exposition;
use tidemark_kafka::TopicRecords;
use tidemark_kafka::exporter::metrics::ClusterMetrics;
use tidemark_kafka::manage::ClusterStorage;
use tidemark_kafka_client::ClusterClient;

use self::peers::Peers;
use crate::managing::{DAY, until};
use crate::support::kafka::Kafka;
use crate::support::manual_clock::ManualClock;
use crate::support::temp::TempDir;
use crate::support::wait::{TIMEOUT, eventually};

const HEADROOM_MS: i64 = 60_000;
const MONTH: i64 = 30 * DAY;

#[tokio::test(flavor = "multi_thread")]
async fn trim_and_max_age_keep_their_rules_on_a_broker() {
    let kafka = Kafka::start(&[]);
    let peers = &Peers::for_brokers(&[&kafka]);
    scenes::a_plan_shows_the_first_trim(peers).await;
    scenes::each_obstacle_stops_trim_and_is_named(peers).await;
    scenes::a_young_segment_goes_on_shielding_unread_ones(peers).await;
    scenes::an_open_transaction_stays_and_markers_are_not_kept(peers).await;
    scenes::aborted_records_are_no_lag_in_a_status(peers).await;
    scenes::declared_readers_count_and_ignored_ones_do_not(peers).await;
    scenes::the_end_of_compaction_is_blocked_beside_trim(peers).await;
    scenes::a_group_that_can_expire_is_named_and_kept_on_a_watched_topic(peers).await;
    forgotten::a_group_that_is_deleted_on_purpose_or_ignored_holds_nothing(peers).await;
    forgotten::a_table_gets_no_first_limit_in_however_many_edits(peers).await;
    forgotten::what_was_applied_is_restored_after_a_restart(peers).await;
    max_age::settings_and_records_give_the_reason(peers).await;
    max_age::a_blocked_change_names_its_reader(peers).await;
    max_age::the_exporter_has_the_ages_of_every_topic(peers).await;
}

/// No retention pass runs, so whatever moves a log start is trim or the test.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: takes minutes"]
async fn no_young_or_unread_record_is_trimmed_while_leaders_move_and_tidemark_dies() {
    let of_all = [
        ("offsets.topic.replication.factor", "3"),
        ("log.initial.task.delay.ms", "86400000"),
        ("auto.leader.rebalance.enable", "false"),
    ];
    let brokers = Kafka::start_cluster(&of_all, [&[], &[], &[]]);
    let peers = &Peers::for_brokers(&brokers.each_ref());
    histories::each_open_trap_is_noticed(peers).await;
    let topics = histories::random_histories(peers).await;
    acceptance::the_table_holds_under_run(peers, topics).await;
}

/// What the Topic of this name asks for with `trim`, if it is some, and no settings.
fn desired(topic: &str, older_than_ms: Option<i64>) -> DesiredTopic {
    let mut desired = DesiredTopic {
        owner: Some(Owner {
            uid: topic.to_owned(),
            namespace: "default".to_owned(),
            name: topic.to_owned(),
        }),
        trim: older_than_ms.map(TrimPolicy::older_than),
        ..DesiredTopic::default()
    };
    desired.readers.headroom_ms = Some(HEADROOM_MS);
    desired
}

/// A process that manages topics, on a clock that the test moves.
struct TrimProcess<C> {
    storage: ClusterStorage<C>,
    clock: Arc<ManualClock>,
    metrics: Arc<ClusterMetrics>,
    data: TempDir,
}

impl<C: ClusterClient> TrimProcess<C> {
    fn start(client: C, clock: &Arc<ManualClock>) -> Self {
        Self::start_on(TempDir::new("trim"), client, clock)
    }

    fn restart(self, client: C) -> Self {
        drop(self.storage);
        Self::start_on(self.data, client, &self.clock)
    }

    fn start_on(data: TempDir, client: C, clock: &Arc<ManualClock>) -> Self {
        // That of an earlier process is closed by its own thread.
        let topics = eventually("the store", TIMEOUT, || {
            TopicRecords::open(&data.join("cluster.store"))
        });
        let metrics = ClusterMetrics::new("test", Arc::default());
        let storage = ClusterStorage::new(client, topics, Arc::<ManualClock>::clone(clock));
        Self {
            storage: storage.with_metrics(Arc::clone(&metrics)),
            clock: Arc::clone(clock),
            metrics,
            data,
        }
    }

    async fn apply(&self, topic: &str, desired: &DesiredTopic) {
        until("an apply", async || self.storage.apply(topic, desired).await.ok()).await;
    }

    /// Lets time pass, then polls until a poll has every reader.
    async fn poll_after(&self, ms: i64) {
        self.clock.advance_ms(ms);
        until("a complete poll", async || {
            let state = self.storage.poll().await.ok()?;
            (state.groups.incomplete.is_empty() && state.logs.values().all(Result::is_ok)).then_some(())
        })
        .await;
    }

    /// Two polls, a headroom apart: whatever may be trimmed is.
    async fn settle(&self) {
        self.poll_after(1_000).await;
        self.poll_after(HEADROOM_MS).await;
    }

    async fn trim(&self, topic: &str) -> ObservedTrim {
        self.storage.observe(topic).await.unwrap().unwrap().trim.unwrap()
    }

    async fn expect(&self, topic: &str, reason: Reason, words: &str) {
        let trim = self.trim(topic).await;
        assert!(
            trim.reason == reason && trim.message.contains(words),
            "{topic}: {trim:?}"
        );
    }

    fn metric(&self, name: &str, topic: &str) -> Option<f64> {
        metric(&self.metrics.encode(Exposition::Text), name, topic)
    }
}

/// The first series of a topic on a page of metrics.
fn metric(page: &str, name: &str, topic: &str) -> Option<f64> {
    let (name, label) = (format!("tidemark_{name}{{"), format!("topic=\"{topic}\""));
    let line = page
        .lines()
        .find(|line| line.starts_with(&name) && line.contains(&label))?;
    line.rsplit(' ').next()?.parse().ok()
}
