//! `topics`, `readers` and the exporter on a real broker, and the tutorial that begins with them.
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use kafka_protocol::messages::create_acls_request::AclCreation;
use kafka_protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use kafka_protocol::messages::{CreateAclsRequest, DeleteRecordsRequest, TopicName};
use kafka_protocol::protocol::StrBytes;
use serde_json::Value;
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_kafka_client::{ClusterClient as _, Connector, KafkaClient};
use tidemark_protocol::admin::NewTopic;
use tidemark_protocol::client::{Client, ClientRecord};
use tokio::runtime::Runtime;

use crate::support::kafka::Kafka;
use crate::support::member::Member;
use crate::support::process::Start;
use crate::support::tidemark::tidemark;
use crate::support::wait::{TIMEOUT, eventually};

mod advice;
mod alerts;
mod exporter;
mod following;
mod markers;
mod permissions;
mod readers;
mod tutorial;

const HOUR: i64 = 3_600_000;
const DAY: i64 = 24 * HOUR;

type Part = fn(&Site);

/// One test, since a broker takes seconds to start. Every part runs, whichever fails.
#[test]
#[ignore = "long: takes minutes"]
fn a_cluster_is_seen_as_it_is() {
    let kafka = Kafka::start(&[
        (
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        ),
        ("allow.everyone.if.no.acl.found", "true"),
        ("auto.create.topics.enable", "true"),
    ]);
    let site = Site::new(kafka.bootstrap());
    let parts: [(&str, Part); 19] = [
        ("tutorial", tutorial::runs_as_written),
        ("table", advice::has_the_value_that_frees_what_it_says),
        ("random", advice::every_value_is_one_that_the_guard_accepts),
        ("following", following::every_advice_costs_no_record_in_an_outage),
        (
            "keeping",
            following::min_age_and_unread_bytes_block_what_a_pass_would_not_take_yet,
        ),
        ("KafkaTopic", following::advice_for_a_kafka_topic_is_accepted),
        (
            "transactions",
            following::open_transactions_are_named_and_aborted_ones_are_no_lag,
        ),
        ("rows", readers::are_summed_on_a_terminal),
        ("marks", readers::losses_and_unknown_positions_are_marked),
        ("size limit", readers::below_takes_the_size_limit),
        ("purged", readers::deleted_bytes_are_no_measure_of_a_record),
        ("job", readers::a_job_that_commits_without_members_is_live),
        ("watch", readers::a_plan_watches_a_job_until_it_advances),
        (
            "markers",
            markers::are_no_loss_in_three_quiet_spells_and_after_a_restart,
        ),
        (
            "markers under trim",
            markers::are_not_kept_for_a_reader_under_trim,
        ),
        (
            "markers and lowerings",
            markers::make_no_lowering_by_another_client_unsafe,
        ),
        (
            "stopped groups",
            markers::stay_for_a_stopped_group_like_its_unread_records,
        ),
        ("exporter", exporter::counts_lowered_defaults_and_every_loss),
        // Last: it takes permissions away.
        ("permissions", permissions::each_missing_one_is_named),
    ];
    let fails = |part: Part| std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| part(&site))).is_err();
    let failed: Vec<&str> = parts
        .iter()
        .filter(|(_, part)| fails(*part))
        .map(|(name, _)| *name)
        .collect();
    assert!(failed.is_empty(), "{failed:?}");
}

/// The broker, and what a test does to it.
struct Site {
    bootstrap: String,
    runtime: Runtime,
    client: KafkaClient,
}

impl Site {
    fn new(bootstrap: &str) -> Self {
        Self {
            bootstrap: bootstrap.to_owned(),
            runtime: Runtime::new().unwrap(),
            client: KafkaClient::new(Connector::new([bootstrap])),
        }
    }

    /// Repeats `call` on a connection of its own until the broker takes it.
    fn until_taken<T, E: std::fmt::Display>(&self, call: impl AsyncFn(&mut Client) -> Result<T, E>) -> T {
        eventually("the broker to take a request", TIMEOUT, || {
            self.runtime
                .block_on(async { call(&mut Client::connect(&self.bootstrap, "test").await.unwrap()).await })
        })
    }

    /// A topic in which a record that is an hour younger than the one before begins a segment.
    fn topic(&self, name: &str, partitions: i32, config: &[(&str, &str)]) {
        let config = [("segment.ms", "3600000")].iter().chain(config);
        let topic = NewTopic {
            name: name.to_owned(),
            partitions: Some(partitions),
            config: config
                .map(|(key, value)| ((*key).to_owned(), Some((*value).to_owned())))
                .collect(),
            made_by: None,
        };
        self.runtime
            .block_on(self.client.create_topic(&topic, Some(1)))
            .unwrap();
    }

    /// Appends a batch of about 1 KiB for each age, ms.
    fn produce(&self, topic: &str, partition: i32, ages: impl IntoIterator<Item = i64>) {
        let now = SystemClock::new().wall_ms();
        for (key, age) in ages.into_iter().enumerate() {
            let record = [ClientRecord {
                key: Some(Bytes::from(format!("{key:03}"))),
                ..ClientRecord::new(now - age, vec![0; 950])
            }];
            self.until_taken(async |wire| wire.produce(topic, partition, &record).await);
        }
    }

    /// Offsets 0-9 are ten days to one day old, and offset 10 is new.
    fn produce_days(&self, topic: &str, partition: i32) {
        self.produce(topic, partition, (0..=10).rev().map(|days| days * DAY));
    }

    fn commit(&self, group: &str, topic: &str, partition: i32, offset: i64) {
        let groups = BTreeSet::from([Arc::from(group)]);
        self.until_taken(async |wire| {
            // The topic of all commits comes into being with the first request for a group.
            let _positions =
                tokio::time::timeout(Duration::from_secs(5), self.client.committed_offsets(&groups)).await;
            wire.commit(group, topic, partition, offset).await
        });
    }

    /// A member of a group commits an offset of partition 0, and leaves.
    fn leave_at(&self, group: &'static str, topic: &'static str, offset: i64) {
        self.runtime.block_on(async {
            let mut wire = Client::connect(&self.bootstrap, "test").await.unwrap();
            let member = Member::join_consumer(&mut wire, group, topic).await;
            member.commit(&mut wire, offset).await;
            member.leave(&mut wire).await;
        });
    }

    fn delete_records(&self, topic: &str, below: i64) {
        let partition = DeleteRecordsPartition::default().with_offset(below);
        let topic = DeleteRecordsTopic::default()
            .with_name(TopicName(StrBytes::from_string(topic.to_owned())))
            .with_partitions(vec![partition]);
        let request = DeleteRecordsRequest::default()
            .with_topics(vec![topic])
            .with_timeout_ms(60_000);
        let response = self.until_taken(async |wire| wire.call(2, &request).await);
        assert_eq!(response.topics[0].partitions[0].error_code, 0);
    }

    /// Denies everybody one operation on a resource, and allows the others. The numbers are Kafka's.
    fn deny(&self, resource_type: i8, name: &str, operation: i8) {
        let acl = |operation, permission| {
            AclCreation::default()
                .with_resource_type(resource_type)
                .with_resource_name(StrBytes::from_string(name.to_owned()))
                .with_resource_pattern_type(3)
                .with_principal(StrBytes::from_static_str("User:*"))
                .with_host(StrBytes::from_static_str("*"))
                .with_operation(operation)
                .with_permission_type(permission)
        };
        let request = CreateAclsRequest::default().with_creations(vec![acl(2, 3), acl(operation, 2)]);
        let response = self.until_taken(async |wire| wire.call(2, &request).await);
        assert!(
            response.results.iter().all(|result| result.error_code == 0),
            "{response:?}"
        );
    }

    /// `tidemark LINE --kafka` this broker.
    fn command(&self, line: &str) -> Start {
        tidemark(line.split(' ')).args(["--kafka", &self.bootstrap])
    }

    fn json(&self, line: &str) -> Value {
        serde_json::from_str(&self.command(line).args(["-o", "json"]).run()).unwrap()
    }
}

/// The lines of a table with one space between their words.
fn lines(text: &str) -> Vec<String> {
    text.lines()
        .map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "))
        .collect()
}
