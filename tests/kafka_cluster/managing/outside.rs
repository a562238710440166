//! Lowered defaults, a changed cleanup policy, purges, and readers that the cluster does not show.
use kafka_protocol::messages::IncrementalAlterConfigsRequest;
use kafka_protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use kafka_protocol::protocol::StrBytes;
use tidemark_core::contract::{DeclaredReader, DeleteTopic, DeletionPolicy, EventKind, Outcome, WhenNone};
use tidemark_core::reason::Reason;
use tidemark_core::storage::inspect::InspectStorage;
use tidemark_core::storage::{Backend as _, Storage as _};
use tidemark_kafka::edits;
use tidemark_kafka_client::{ClusterClient as _, TopicPartition};

use super::{AGE, Broker, DAY, until};
use crate::orders::{HOUR, declared};

const LOWERED: &str = "tidemark_retention_lowered_outside_total";

impl Broker {
    /// Sets `log.retention.ms` of the cluster, and waits until a topic that inherits it shows it.
    async fn set_default_ms(&self, value: i64, inheriting: &str) {
        let value = value.to_string();
        let config = AlterableConfig::default()
            .with_name(StrBytes::from_static_str("log.retention.ms"))
            .with_value(Some(StrBytes::from_string(value.clone())));
        let resource = AlterConfigsResource::default()
            .with_resource_type(4)
            .with_configs(vec![config]);
        let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
        let response = self.wire().await.call(1, &request).await.unwrap();
        assert_eq!(response.responses[0].error_code, 0);
        until("the default", async || {
            let mut settings = self.settings(inheriting).await?.into_iter();
            settings.find(|setting| setting.name == AGE && setting.value.as_ref() == Some(&value))
        })
        .await;
    }
}

/// It leaves the default of the cluster at an hour.
pub async fn a_lowered_default_is_reported_and_pinned(broker: &Broker) {
    let (manager, observer) = (broker.manager(), broker.manager());
    observer.storage.set_manages(false);
    for (topic, position, process) in [
        ("behind", 7, &manager),
        ("caught-up", 11, &manager),
        ("observed", 7, &observer),
    ] {
        broker.days(topic, &[], position).await;
        assert_eq!(
            process.apply(topic, &declared(&[])).await.verdict,
            Outcome::Unchanged
        );
    }
    // Before any poll.
    broker.set_default_ms(HOUR, "caught-up").await;
    for _ in 0..2 {
        manager.poll().await;
        observer.poll().await;
    }
    for (topic, process, pinned, effect) in [
        (
            "behind",
            &manager,
            Some(7 * DAY),
            Some("the former value is pinned"),
        ),
        ("caught-up", &manager, None, None),
        (
            "observed",
            &observer,
            None,
            Some("the next retention pass may delete unread records"),
        ),
    ] {
        assert_eq!(broker.retention_ms(topic).await, pinned, "{topic}");
        assert_eq!(process.counter(LOWERED, topic), 1, "{topic}");
        let mut events = process.events(EventKind::LoweredBehindReader, topic);
        assert_eq!(events.len(), usize::from(effect.is_some()), "{events:?}");
        events.extend(process.events(EventKind::TopicChanged, topic));
        let expected = format!(
            "retention.ms 7d → 1h by a default of the cluster; {}",
            effect.unwrap_or_default()
        );
        assert!(events[0].starts_with(&expected), "{events:?}");
    }

    // The pin is drift from the manifest, and goes when that is safe.
    assert_eq!(
        manager.apply("behind", &declared(&[])).await.reason,
        Reason::SlowReader
    );
    assert_eq!(broker.retention_ms("behind").await, Some(7 * DAY));
    broker.commit("behind", 11).await;
    manager.poll().await;
    assert_eq!(broker.retention_ms("behind").await, None);
    assert_eq!(manager.counter(LOWERED, "behind"), 1);
}

/// Under `compact` an hour deletes nothing, and under the policy from before it would.
pub async fn a_limit_is_set_back_with_the_policy(broker: &Broker) {
    let (topic, manager) = ("policy-and-limit", broker.manager());
    broker.days(topic, &[(AGE, 30 * DAY)], 3).await;
    manager.apply(topic, &declared(&[])).await;
    let mut theirs = declared(&[(AGE, HOUR)]).config;
    theirs.insert("cleanup.policy".to_owned(), "compact".to_owned());
    let edits = edits(&Default::default(), &theirs);
    broker.client.alter_topic(topic, &edits, false).await.unwrap();
    until("the edit", async || {
        (broker.retention_ms(topic).await == Some(HOUR)).then_some(())
    })
    .await;
    manager.poll().await;
    assert_eq!(broker.retention_ms(topic).await, Some(30 * DAY));
    let events = manager.events(EventKind::LoweredBehindReader, topic);
    assert!(
        matches!(&events[..], [only] if only.contains("compaction may have removed unread records")),
        "{events:?}"
    );

    broker.client.alter_topic(topic, &edits, false).await.unwrap();
    until("the edit", async || {
        (broker.retention_ms(topic).await == Some(HOUR)).then_some(())
    })
    .await;
    let verdict = broker.manager().apply(topic, &declared(&[(AGE, HOUR / 2)])).await;
    assert!(
        verdict.message.contains("retention.ms has no effect"),
        "{verdict:?}"
    );
}

pub async fn a_reader_from_the_start_blocks_the_deletion(broker: &Broker) {
    let (topic, manager) = ("schemas", broker.manager());
    broker.days(topic, &[(AGE, -1)], 11).await;
    let mut desired = declared(&[(AGE, -1)]);
    desired.readers.when_none = WhenNone::Allow;
    desired.readers.declared = vec![DeclaredReader {
        name: "registry".to_owned(),
        behind_at_most_ms: DeclaredReader::FROM_START,
    }];
    manager.apply(topic, &desired).await;
    let request = DeleteTopic {
        owner: "1".to_owned(),
        policy: Some(DeletionPolicy::Delete),
        ..DeleteTopic::default()
    };
    let delete_twice = async || {
        manager.storage.delete(topic, &request).await.unwrap();
        manager.clock.advance_ms(HOUR);
        manager.storage.delete(topic, &request).await.unwrap()
    };
    let verdict = delete_twice().await;
    assert!(
        verdict.verdict == Outcome::Refused && verdict.message.contains("registry"),
        "{verdict:?}"
    );
    assert_eq!(broker.retention_ms(topic).await, Some(-1));

    desired.readers.declared.clear();
    manager.apply(topic, &desired).await;
    assert_eq!(delete_twice().await.verdict, Outcome::Applied);
}

/// `billing` is at the end by the next poll, so no position shows what it has missed.
pub async fn a_purge_is_reported_although_the_group_has_passed_it(broker: &Broker) {
    let (topic, manager) = ("purged", broker.manager());
    broker.days(topic, &[(AGE, 30 * DAY)], 2).await;
    let mut desired = declared(&[(AGE, 30 * DAY)]);
    desired.readers.min_age_ms = Some(3 * DAY + HOUR);
    manager.apply(topic, &desired).await;
    manager.poll().await;
    let partition = TopicPartition {
        topic: topic.into(),
        partition: 0,
    };
    let deleted = broker.client.delete_records(&[(partition, 9)].into()).await;
    assert!(deleted.values().all(Result::is_ok), "{deleted:?}");
    broker.commit(topic, 11).await;
    manager.poll().await;
    for (kind, offsets) in [
        (EventKind::TopicChanged, "offsets 2-8"),
        (EventKind::MinAgeCut, "offsets 7-8"),
    ] {
        let events = manager.events(kind, topic);
        assert!(
            matches!(&events[..], [only] if only.contains(offsets)),
            "{events:?}"
        );
    }
    assert_eq!(manager.events(EventKind::RecordsLost, topic), [""; 0]);
}

pub async fn the_verdict_of_an_invalid_topic_is_not_shown_as_current(broker: &Broker) {
    let (topic, manager) = ("misspelt", broker.manager());
    broker.days(topic, &[(AGE, 30 * DAY)], 2).await;
    let desired = declared(&[(AGE, DAY)]);
    assert_eq!(manager.apply(topic, &desired).await.reason, Reason::SlowReader);
    let owner = desired.owner.as_ref().unwrap();
    for (valid, reason) in [(None, Reason::Invalid), (Some(&desired), Reason::SlowReader)] {
        manager.storage.confirm_trim(topic, owner, valid);
        manager.poll().await;
        let shown = InspectStorage::topic(&manager.storage, topic).await.unwrap();
        assert_eq!(shown.unwrap().pending.unwrap().verdict.reason, reason);
    }
}
