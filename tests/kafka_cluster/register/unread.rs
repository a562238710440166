//! A register that could not be read whole is not an empty one.
use std::sync::Arc;

use serde_json::{Value, json};
use tidemark_core::names::REGISTER_TOPIC;
use tidemark_core::names::format_id;
use tidemark_kafka_client::ClusterClient as _;
use tidemark_protocol::client::ClientRecord;

use super::{LEDGER, Site};
use crate::managing::{DAY, append, until};
use crate::support::kafka::{Kafka, NODE_ID};

const CREATE: &str = "--create --topic __tidemark_rules --partitions 1";
const INCOMPLETE: &str = "(ReadersIncomplete)";

fn lowering(topic: &str) -> String {
    format!("plan --topic {topic} --set retention.ms=5d")
}

impl Site {
    /// An entry of a topic for the resource `name`, with these further fields.
    async fn entry(&self, topic: &str, name: &str, fields: Value) -> Value {
        let found = self
            .client
            .metadata(Some(&[Arc::from(topic)].into()))
            .await
            .unwrap();
        let mut entry = json!({"topicId": format_id(found[topic].as_ref().unwrap().id), "writer": "another",
            "resource": {"kind": "Topic", "namespace": "shop", "name": name}});
        entry
            .as_object_mut()
            .unwrap()
            .extend(fields.as_object().unwrap().clone());
        entry
    }

    /// Appends one batch with a record for each key.
    async fn put(&self, keys: impl IntoIterator<Item = String>, value: &Value) {
        let value = bytes::Bytes::from(value.to_string());
        let record = |key: String| ClientRecord {
            key: Some(key.into()),
            ..ClientRecord::new(1, value.clone())
        };
        append(
            &self.bootstrap,
            REGISTER_TOPIC,
            &Vec::from_iter(keys.into_iter().map(record)),
        )
        .await;
    }

    async fn put_each(&self, topic: &str, writers: usize, fields: impl Fn(usize) -> Value) {
        for writer in 0..writers {
            let entry = self
                .entry(topic, &format!("other-{writer}"), fields(writer))
                .await;
            self.put([format!("{topic}/{writer}")], &entry).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn what_exceeds_a_limit_or_is_not_understood_blocks() {
    let kafka = Kafka::start(&[("log.initial.task.delay.ms", "86400000")]);
    let topics = ["ledger", "plain", "later", "crowded", "wide", "groups", "late"];
    let site = Site::with_topics(kafka.bootstrap(), &topics).await;
    let settings = "--config compression.type=zstd --config max.message.bytes=9000000";
    kafka.topics(format!("{CREATE} {settings}").split(' '));
    site.declare("ledger", LEDGER);
    site.prints("apply -f topics", 0, "published");
    let policy =
        kafka.configs(format!("--describe --entity-type topics --entity-name {REGISTER_TOPIC}").split(' '));
    assert!(policy.contains("cleanup.policy=compact "), "{policy}");

    Box::pin(an_entry_of_a_later_release(&site)).await;
    Box::pin(limits_of_one_topic(&site)).await;
    Box::pin(thousands_of_groups(&site)).await;
    Box::pin(a_quota_is_waited_for(&site, &kafka)).await;
    Box::pin(limits_of_the_register(&site)).await;
}

async fn an_entry_of_a_later_release(site: &Site) {
    let fields = json!({"minAgeMs": 7 * DAY, "declared": [{"name": "spark", "behindAtMostMs": DAY, "weekdays": true}]});
    site.put_each("later", 1, |_| fields.clone()).await;
    site.put(["no topic".to_owned()], &json!("garbage")).await;
    site.prints_now(&lowering("later"), 2, "has published minAge 7d");
    let above = "apply --topic later --set retention.ms=8d --yes";
    let printed = site.prints_now(above, 2, "of a later release");
    assert!(
        printed.contains(INCOMPLETE) && printed.contains("--ignore-published"),
        "{printed}"
    );
    site.prints_now(
        "apply --topic later --set trim.olderThan=8d --headroom 1s --yes",
        2,
        "of a later release",
    );
    site.prints_now("apply --topic later --set retention.ms=50d --yes", 0, "in force");
    site.prints_now(&format!("{} --ignore-published", lowering("later")), 0, "applies");
    site.prints_now(&lowering("plain"), 0, "applies");

    let lowest = |flags: &str| {
        let report: Value =
            serde_json::from_str(&site.command(&format!("topics later -o json{flags}")).run()).unwrap();
        report["topics"][0]["lowestSafeRetentionMs"].as_i64()
    };
    assert_eq!(lowest(""), None);
    assert!(lowest(" --ignore-published").is_some_and(|ms| ms < 7 * DAY));
    let valid = site.entry("later", "valid", json!({"minAgeMs": 2 * DAY})).await;
    site.put(["later/valid".to_owned()], &valid).await;
    site.withdraw_as_advised(&printed);
    site.prints_now(&lowering("later"), 0, "applies");
    site.prints_now(
        "plan --topic later --set retention.ms=1d",
        2,
        "has published minAge 2d",
    );
}

async fn limits_of_one_topic(site: &Site) {
    site.put_each("crowded", 16, |_| json!({})).await;
    site.prints_now(&lowering("crowded"), 0, "applies");
    site.put_each("crowded", 17, |_| json!({})).await;
    let printed = site.prints_now(&lowering("crowded"), 2, "the limit of 16");
    site.withdraw_as_advised(&printed);

    let bounds = json!([{"standing": "Vanished", "groups": [{"name": "a", "partitions": "0-1000000"}],
        "least": [], "spreads": [], "lags": []}]);
    site.put_each("wide", 3, |_| json!({"readers": {"positionBounds": bounds}}))
        .await;
    site.prints_now(&lowering("wide"), 2, "the memory limit of 64Mi");
    site.prints_now(&lowering("ledger"), 2, "(BelowMinAge)");
    site.prints_now("withdraw --topic wide --yes", 0, "Withdrew 3 entries");
}

async fn thousands_of_groups(site: &Site) {
    site.put_each("groups", 15, |writer| {
        let names = |kind: &str| Vec::from_iter((0..2_000).map(|number| format!("{kind}-{writer}-{number}")));
        let gone = |group| json!({"group": group, "partition": 0, "offset": 2, "end": 11, "standing": "Vanished"});
        json!({"required": names("required"), "readers": {"positions": Vec::from_iter(names("gone").into_iter().map(gone))}})
    })
    .await;
    let printed = site.prints_now(&lowering("groups"), 2, "has published");
    site.prints_now(&lowering("plain"), 0, "applies");
    site.prints_now("topics", 0, "groups");

    std::fs::create_dir(site.home.join("raised")).unwrap();
    site.write(
        "raised/plain.yaml",
        "name: plain",
        "{config: {retention.ms: 60d}}",
    );
    site.write(
        "raised/groups.yaml",
        "name: groups",
        "{config: {retention.ms: 45d}}",
    );
    let mut running = site.run("--data raising --topics raised");
    until("the raise", async || {
        (site.broker.retention_ms("plain").await == Some(60 * DAY)).then_some(())
    })
    .await;
    running.kill();
    assert!(printed.contains("tidemark withdraw"), "{printed}");
}

/// The entry comes after records that the quota holds up for over ten seconds.
async fn a_quota_is_waited_for(site: &Site, kafka: &Kafka) {
    let noise = String::from_iter((0..20_000).map(|_| uuid::Uuid::new_v4().simple().to_string()));
    for number in 0..4 {
        site.put([format!("noise {number}")], &json!(noise)).await;
    }
    site.put_each("late", 1, |_| json!({"minAgeMs": 30 * DAY})).await;
    let limit = "--alter --entity-type clients --entity-name tidemark";
    kafka.configs(format!("{limit} --add-config consumer_byte_rate=60000").split(' '));
    site.prints_now(
        "apply --topic late --set retention.ms=5d --yes",
        2,
        "(BelowMinAge)",
    );
    kafka.configs(format!("{limit} --delete-config consumer_byte_rate").split(' '));
}

async fn limits_of_the_register(site: &Site) {
    let lists = json!({"ownedKeys": Vec::from_iter((0..50_000).map(|number| format!("{number:x}")))});
    let long = site.entry("wide", "long", lists).await;
    for batch in 0..8 {
        site.put((0..8).map(|number| format!("filler-{batch}-{number}/a")), &long)
            .await;
    }
    for batch in 0..10 {
        let small = site.entry("wide", "small", json!({})).await;
        site.put(
            (0..10_000).map(|number| format!("filler-{batch}/{number}")),
            &small,
        )
        .await;
    }
    site.put_each(
        "crowded",
        1,
        |_| json!({"minAgeMs": 30 * DAY, "required": ["billing"]}),
    )
    .await;
    site.prints_now(&lowering("crowded"), 2, "the memory limit of 64Mi");
    site.prints_now(&lowering("later"), 0, "applies");

    site.put(["anything".to_owned()], &json!("0".repeat(5 << 20)))
        .await;
    let printed = site.prints_now(
        "apply --topic later --set retention.ms=5d --yes",
        2,
        "the limit of 4Mi",
    );
    assert!(
        printed.contains(INCOMPLETE) && printed.contains("--ignore-published"),
        "{printed}"
    );
    assert_eq!(site.broker.retention_ms("later").await, Some(50 * DAY));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_register_without_a_leader_blocks_until_it_was_read_once() {
    let properties = [
        ("log.initial.task.delay.ms", "86400000"),
        ("default.replication.factor", "2"),
        ("offsets.topic.replication.factor", "2"),
    ];
    let [first, _second, mut third] = Kafka::start_cluster(&properties, [&[]; 3]);
    let create = format!(
        "--create --topic {REGISTER_TOPIC} --replica-assignment {}",
        NODE_ID + 2
    );
    first.topics(create.split(' '));
    third.stop();
    let site = Site::with_topics(first.bootstrap(), &[]).await;
    for topic in ["lowered", "raised"] {
        let create = format!(
            "--create --topic {topic} --replica-assignment {NODE_ID} --config retention.ms={}",
            45 * DAY
        );
        first.topics(create.split(' '));
    }

    let printed = site.prints(
        "apply --topic lowered --set retention.ms=5d --when-none allow --yes",
        2,
        REGISTER_TOPIC,
    );
    assert!(
        printed.contains(INCOMPLETE) && printed.contains("--ignore-published"),
        "{printed}"
    );
    site.prints(
        "apply --topic lowered --set retention.ms=40d --when-none allow --yes --ignore-published",
        0,
        "in force",
    );

    let allowing = |days: u8| format!("{{config: {{retention.ms: {days}d}}, readers: {{whenNone: Allow}}}}");
    site.declare("lowered", &allowing(30));
    site.declare("raised", &allowing(50));
    let mut running = site.run("--data data");
    let status = site.status("data", "lowered", "ReadersIncomplete").await;
    assert!(status.contains(REGISTER_TOPIC), "{status}");
    let has_days =
        async |topic, days| (site.broker.retention_ms(topic).await == Some(days * DAY)).then_some(());
    until("the raise", async || has_days("raised", 50).await).await;
    assert_eq!(site.broker.retention_ms("lowered").await, Some(40 * DAY));

    third.start_again();
    until("the lowering", async || has_days("lowered", 30).await).await;
    // Somebody else has created it, with the brokers' cleanup.policy.
    until("the report", async || {
        running.log().contains("StateAtRisk").then_some(())
    })
    .await;
    assert!(
        running.log().contains("is compacted from now on"),
        "{}",
        running.log()
    );
    site.prints("topics", 0, "default.replication.factor is 2");

    third.stop();
    until("the report", async || {
        running.log().contains("its last whole read counts").then_some(())
    })
    .await;
    site.declare("lowered", &allowing(20));
    until("the next lowering", async || has_days("lowered", 20).await).await;
    assert!(running.stop().success());
}
