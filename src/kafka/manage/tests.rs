use std::sync::Arc;
use std::sync::atomic::Ordering;

use tidemark_core::contract::{
    DeleteTopic, DeletionPolicy, DesiredTopic, EventKind, Outcome, Owner, ProblemCode, Verdict,
};
use tidemark_core::storage::Storage as _;
use tidemark_core::storage::inspect::InspectStorage as _;
use tidemark_core::telemetry::manual_clock::ManualClock;
use tidemark_kafka_client::BatchingClient;

use super::*;
use crate::TopicRecords;
use crate::fake_client::{FakeClient, group};

const NOW: i64 = 1_700_000_000_000;

struct World {
    storage: ClusterStorage<FakeClient>,
    clock: Arc<ManualClock>,
    _home: tempfile::TempDir,
}

fn owner(uid: &str) -> Owner {
    Owner {
        uid: uid.to_owned(),
        namespace: "default".to_owned(),
        name: "orders".to_owned(),
    }
}

fn owned_by(uid: &str) -> DesiredTopic {
    DesiredTopic {
        owner: Some(owner(uid)),
        ..DesiredTopic::default()
    }
}

fn declared(retention_ms: &str) -> DesiredTopic {
    DesiredTopic {
        config: Overrides::from([("retention.ms".to_owned(), retention_ms.to_owned())]),
        ..owned_by("1")
    }
}

/// A topic of three records that a Topic declares, with one reader at this offset.
async fn world(position: i64) -> World {
    let home = tempfile::tempdir().unwrap();
    let clock = Arc::new(ManualClock::at(NOW));
    let client = FakeClient::new(vec![NOW; 3], vec![group("billing", position)]);
    let topics = TopicRecords::open(&home.path().join("cluster.store")).unwrap();
    let storage = ClusterStorage::new(client, topics, Arc::<ManualClock>::clone(&clock));
    let verdict = storage.apply("orders", &owned_by("1")).await.unwrap();
    assert_eq!(verdict.verdict, Outcome::Unchanged);
    World {
        storage,
        clock,
        _home: home,
    }
}

impl World {
    async fn delete(&self, policy: DeletionPolicy) -> Result<Verdict, StorageError> {
        let request = DeleteTopic {
            owner: "1".to_owned(),
            policy: Some(policy),
            ..DeleteTopic::default()
        };
        self.storage.delete("orders", &request).await
    }

    /// The cluster is as it was at first, with this edit.
    fn edit_cluster(&mut self, edit: impl FnOnce(&mut FakeClient)) {
        let mut client = FakeClient::new(vec![NOW; 3], self.storage.client().groups.clone());
        edit(&mut client);
        self.storage.manager.cluster.observer.client = BatchingClient::new(Arc::new(client));
    }

    /// Another client lowers `retention.ms` to a second after one poll, and two more polls follow.
    async fn lower_between_polls(&mut self) {
        self.storage.poll().await.unwrap();
        self.edit_cluster(|client| _ = client.settings.insert("retention.ms", "1000".to_owned()));
        self.storage.poll().await.unwrap();
        self.storage.poll().await.unwrap();
    }

    fn deletions(&self) -> usize {
        self.storage.client().deletions.load(Ordering::SeqCst)
    }
}

#[tokio::test]
async fn a_topic_is_deleted_when_it_has_been_read_to_its_end_for_a_minute() {
    let world = world(3).await;
    for waited_ms in [0, 59_000] {
        world.clock.advance_ms(waited_ms);
        let verdict = world.delete(DeletionPolicy::Delete).await.unwrap();
        assert_eq!(
            (verdict.verdict, verdict.reason),
            (Outcome::Refused, Reason::DeletionUnconfirmed)
        );
    }
    assert_eq!(world.deletions(), 0);
    world.clock.advance_ms(1_000);
    world.delete(DeletionPolicy::Delete).await.unwrap();
    assert_eq!(world.deletions(), 1);
}

#[tokio::test]
async fn a_topic_that_another_client_has_created_anew_is_not_deleted() {
    let world = world(3).await;
    let mut record = world.storage.topics().record("orders");
    assert!(record.remembered.declared_topic_id.is_some());
    record.remembered.declared_topic_id = Some("that of an earlier topic".to_owned());
    world.storage.topics().store("orders", &record).await.unwrap();
    let verdict = world.delete(DeletionPolicy::Delete).await.unwrap();
    assert!(verdict.message.contains("created it anew"), "{}", verdict.message);
    assert_eq!((verdict.verdict, world.deletions()), (Outcome::Applied, 0));
}

#[tokio::test]
async fn a_deletion_that_waits_is_shown() {
    let world = world(2).await;
    world.delete(DeletionPolicy::Delete).await.unwrap();
    let shown = world.storage.topic("orders").await.unwrap().unwrap();
    let pending = shown.pending.unwrap();
    assert_eq!(
        (pending.deletion, pending.verdict.reason),
        (true, Reason::SlowReader)
    );
}

#[tokio::test]
async fn a_topic_with_unread_records_is_not_deleted() {
    let world = world(2).await;
    for _ in 0..2 {
        let verdict = world.delete(DeletionPolicy::Delete).await.unwrap();
        assert_eq!(
            (verdict.verdict, verdict.reason),
            (Outcome::Refused, Reason::SlowReader)
        );
        world.clock.advance_ms(120_000);
    }
    assert_eq!(world.deletions(), 0);
}

#[tokio::test]
async fn a_required_group_that_the_cluster_does_not_know_is_listed() {
    let world = world(3).await;
    let mut desired = owned_by("1");
    desired.readers.required = vec!["audit".to_owned()];
    world.storage.apply("orders", &desired).await.unwrap();
    let listed = world.storage.readers("orders", Some(0)).await.unwrap();
    let mut names: Vec<&str> = listed.readers.iter().map(|reader| reader.name.as_str()).collect();
    names.sort_unstable();
    assert_eq!(names, ["audit", "billing"]);
}

/// The cluster of these tests refuses every change, so that none is made can be seen.
#[tokio::test]
async fn an_observed_cluster_gets_a_verdict_and_is_not_changed() {
    let world = world(0).await;
    world.storage.set_manages(false);
    for (retention_ms, reason) in [("518400000", Reason::ObserveOnly), ("1000", Reason::SlowReader)] {
        let verdict = world
            .storage
            .apply("orders", &declared(retention_ms))
            .await
            .unwrap();
        assert_eq!((verdict.verdict, verdict.reason), (Outcome::Refused, reason));
        let found = world.storage.observe("orders").await.unwrap().unwrap();
        assert_eq!(found.pending.map(|pending| pending.verdict.reason), Some(reason));
    }
    world.delete(DeletionPolicy::Delete).await.unwrap();
    assert_eq!(world.deletions(), 0);
}

#[tokio::test]
async fn a_lowering_by_others_is_reported_if_a_reader_may_lose_by_it() {
    for (position, reported) in [(0, true), (3, false)] {
        let mut world = world(position).await;
        world.storage.set_manages(false);
        let mut events = world.storage.watch().await.unwrap();
        world.lower_between_polls().await;
        drop(world);
        let mut lowered = Vec::new();
        while let Some(Ok(event)) = events.next().await {
            lowered.extend((event.kind == EventKind::LoweredBehindReader).then_some(event.message));
        }
        assert_eq!(lowered.len(), usize::from(reported), "{lowered:?}");
        assert!(
            lowered
                .iter()
                .all(|message| message.starts_with("retention.ms 7d → 1s on the cluster"))
        );
    }
}

#[tokio::test]
async fn a_released_topic_stays_and_another_resource_learns_its_previous_owner() {
    let world = world(0).await;
    let conflict = world.storage.apply("orders", &owned_by("2")).await.unwrap_err();
    assert_eq!(conflict.code(), Some(ProblemCode::Conflict));
    world.delete(DeletionPolicy::Retain).await.unwrap();
    assert_eq!(world.deletions(), 0);
    let found = world.storage.observe("orders").await.unwrap().unwrap();
    assert_eq!((found.owner, found.retained_for), (None, Some(owner("1"))));
}

#[tokio::test]
async fn readers_that_change_back_between_two_polls_are_reported_if_they_were_observed() {
    for is_observed in [false, true] {
        let mut world = world(2).await;
        world.storage.poll().await.unwrap();
        world.edit_cluster(|client| client.groups.push(group("audit", 0)));
        if is_observed {
            world.storage.cluster().observer.outdate(&Arc::from("orders"));
            let found = world.storage.observe("orders").await.unwrap().unwrap();
            assert_eq!(found.readers.checked, 2);
        }
        world.edit_cluster(|client| client.groups.truncate(1));
        let mut events = world.storage.manager.cluster.events.subscribe();
        for expected in [is_observed.then_some(EventKind::ReadersChanged), None] {
            world.storage.poll().await.unwrap();
            assert_eq!(events.try_recv().ok().map(|event| event.kind), expected);
        }
    }
}

#[tokio::test]
async fn brokers_that_are_not_apache_kafka_are_changed_only_on_request() {
    let mut world = world(3).await;
    world.edit_cluster(|client| {
        _ = client
            .settings
            .insert("confluent.tier.enable", "false".to_owned())
    });
    world.storage.manager.cluster.mode = Default::default();
    let raise = declared("1209600000");
    let verdict = world.storage.apply("orders", &raise).await.unwrap();
    assert_eq!(
        (verdict.verdict, verdict.reason),
        (Outcome::Refused, Reason::ObserveOnly)
    );
    for part in [
        "confluent.tier.enable",
        "spec.assumeApacheKafka",
        "--assume-apache-kafka",
    ] {
        assert!(verdict.message.contains(part), "{}", verdict.message);
    }
    // This cluster rejects every change that reaches it.
    world.storage.declare(Declarations {
        assumes_apache_kafka: true,
        ..Declarations::default()
    });
    let rejected = world.storage.apply("orders", &raise).await.unwrap_err();
    assert!(rejected.to_string().contains("INVALID_REQUEST"), "{rejected}");
}

#[tokio::test]
async fn replicas_that_the_topic_does_not_have_are_not_in_effect() {
    let world = world(3).await;
    let desired = DesiredTopic {
        replicas: Some(3),
        ..owned_by("1")
    };
    let verdict = world.storage.apply("orders", &desired).await.unwrap();
    assert!(
        verdict.not_applied[0]
            .message
            .starts_with("spec.replicas is 3, the topic has 1")
    );
}

#[tokio::test]
async fn a_watched_topic_has_events_and_is_never_changed() {
    let mut world = world(0).await;
    world.delete(DeletionPolicy::Retain).await.unwrap();
    world.storage.declare(Declarations {
        watched: [("orders".to_owned(), WatchedTopic::default())].into(),
        ..Declarations::default()
    });
    world.lower_between_polls().await;
    // A repair would fail on this cluster, and be tried again.
    let events = world.storage.events(&Default::default()).await.unwrap().events;
    let kinds = Vec::from_iter(events.iter().map(|event| event.kind));
    assert_eq!(kinds, [EventKind::LoweredBehindReader], "{events:?}");
}
