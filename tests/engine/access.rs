//! What access rules do beyond Kafka's ACLs, with which `tests/compatibility/authorization` compares them.
use kafka_protocol::messages::*;
use serde_json::{Value, json};
use tidemark_broker::apis::{text, topic_name};
use tidemark_protocol::client::{Client, ClientError, ClientRecord};

use crate::support::peer::{AuthenticatePlain as _, FAILED, becomes};
use crate::support::secured::{PASSWORD, Secured, mount};
use crate::support::tidemark::{Reply, tidemark};

const TOPIC_DENIED: i16 = 29;
const GROUP_DENIED: i16 = 30;

/// An engine with the users `admin`, `alice` and `mallory`.
struct Tenants(Secured);

impl Tenants {
    fn start() -> Self {
        let flags = [
            "--authorization=declared",
            "--super-user=User:admin",
            "--anonymous=User:guest",
            "--log=info",
        ];
        let mut tenants = Self(Secured::start(&flags));
        mount(
            &tenants.0.home,
            "users",
            &["admin", "alice", "mallory", "ANONYMOUS"].map(|user| (user, PASSWORD)),
        );
        tenants.restart();
        tenants
    }

    fn restart(&mut self) {
        self.0.engine.kill();
        self.0.engine.start_again();
    }

    async fn log_in(&self, user: &str) -> Client {
        let mut client = Client::connect(&self.0.sasl_plaintext, "same-id").await.unwrap();
        client.authenticate_plain(user, PASSWORD).await.unwrap();
        client
    }

    fn put(&self, topic: &str, retention: &str, access: &Value) -> Reply {
        let owner = json!({"uid": topic, "namespace": topic, "name": topic});
        let body = json!({"owner": owner, "config": {"retention.ms": retention}, "access": access});
        self.0
            .engine
            .http("PUT", &format!("/v1/topics/{topic}"), Some(&body.to_string()))
    }

    fn declare(&self, topic: &str, access: &Value) {
        self.put(topic, "-1", access).json(200);
    }

    /// Two old records.
    async fn fill(&self, topic: &str) {
        let records = [ClientRecord::new(1, "a"), ClientRecord::new(1, "b")];
        self.log_in("admin")
            .await
            .produce(topic, 0, &records)
            .await
            .unwrap();
    }

    fn lower(&self, topic: &str, access: &Value) -> Value {
        self.put(topic, "3600000", access).json(200)["verdict"].take()
    }

    fn readers(&self, topic: &str) -> Vec<Value> {
        let list = self.0.engine.get(&format!("/v1/topics/{topic}/readers"));
        list["readers"]
            .as_array()
            .unwrap()
            .iter()
            .map(|reader| reader["name"].clone())
            .collect()
    }
}

fn rule(user: &str, allow: &[&str], groups: &[&str]) -> Value {
    json!({"principal": format!("User:{user}"), "allow": allow, "groups": groups})
}

fn code<T>(result: Result<T, ClientError>) -> i16 {
    match result {
        Ok(_) => 0,
        Err(ClientError::Broker { code, .. }) => code,
        Err(error) => panic!("{error}"),
    }
}

async fn delete_group(client: &mut Client, group: &str) -> i16 {
    let request = DeleteGroupsRequest::default().with_groups_names(vec![GroupId(text(group))]);
    client.call(2, &request).await.unwrap().results[0].error_code
}

async fn delete_offset(client: &mut Client, group: &str, topic: &str) -> i16 {
    let topic = offset_delete_request::OffsetDeleteRequestTopic::default()
        .with_name(topic_name(topic))
        .with_partitions(vec![Default::default()]);
    let request = OffsetDeleteRequest::default()
        .with_group_id(GroupId(text(group)))
        .with_topics(vec![topic]);
    let response = client.call(0, &request).await.unwrap();
    response
        .topics
        .first()
        .map_or(response.error_code, |topic| topic.partitions[0].error_code)
}

fn member_of(group: &str) -> ConsumerGroupHeartbeatRequest {
    ConsumerGroupHeartbeatRequest::default()
        .with_group_id(GroupId(text(group)))
        .with_member_id(text("member"))
}

async fn join_by_pattern(client: &mut Client, group: &str) -> ConsumerGroupHeartbeatResponse {
    let request = member_of(group)
        .with_rebalance_timeout_ms(300_000)
        .with_topic_partitions(Some(Vec::new()));
    client
        .call(1, &request.with_subscribed_topic_regex(Some(text(".*"))))
        .await
        .unwrap()
}

#[tokio::test]
async fn a_topic_grants_nothing_on_the_readers_of_another() {
    let tenants = Tenants::start();
    let access = json!([
        rule("alice", &["Read"], &["billing"]),
        rule("mallory", &["Read", "Delete"], &["own"])
    ]);
    tenants.declare("orders", &access);
    tenants.declare("evil", &json!([rule("mallory", &["Read", "Delete"], &["*"])]));
    tenants.fill("orders").await;
    let (mut alice, mut mallory) = (tenants.log_in("alice").await, tenants.log_in("mallory").await);
    alice.commit("billing", "orders", 0, 0).await.unwrap();
    // A group that its topic does not name.
    tenants
        .log_in("admin")
        .await
        .commit("audit", "orders", 0, 0)
        .await
        .unwrap();
    assert_eq!(tenants.lower("orders", &access), "Refused");

    for group in ["billing", "audit"] {
        assert_eq!(
            code(mallory.commit(group, "orders", 0, 2).await),
            GROUP_DENIED,
            "{group}"
        );
        assert_eq!(
            delete_offset(&mut mallory, group, "orders").await,
            GROUP_DENIED,
            "{group}"
        );
        assert_eq!(delete_group(&mut mallory, group).await, GROUP_DENIED, "{group}");
    }
    // Neither can it lock the owner out, by making the group a reader of its own topic.
    for group in ["billing", "audit"] {
        assert_eq!(
            code(mallory.commit(group, "evil", 0, 0).await),
            GROUP_DENIED,
            "{group}"
        );
        assert_eq!(
            join_by_pattern(&mut mallory, group).await.error_code,
            GROUP_DENIED,
            "{group}"
        );
    }
    let all = OffsetFetchRequest::default()
        .with_group_id(GroupId(text("audit")))
        .with_topics(None);
    assert_eq!(mallory.call(7, &all).await.unwrap().topics, []);
    assert_eq!(
        delete_group(&mut alice, "billing").await,
        GROUP_DENIED,
        "Read is not Delete"
    );
    alice.commit("billing", "orders", 0, 1).await.unwrap();
    assert_eq!(tenants.readers("orders"), ["audit", "billing"]);
    assert_eq!(tenants.lower("orders", &access), "Refused");
}

#[tokio::test]
async fn the_event_names_who_released_a_change() {
    let tenants = Tenants::start();
    let access = json!([rule("ali*", &["Read", "Delete"], &["billing-*"])]);
    let (mut alice, mut admin) = (tenants.log_in("alice").await, tenants.log_in("admin").await);
    for topic in ["committed", "offset-deleted", "group-deleted"] {
        let group = format!("billing-{topic}");
        tenants.declare(topic, &access);
        tenants.fill(topic).await;
        admin.commit(&group, topic, 0, 0).await.unwrap();
        assert_eq!(tenants.lower(topic, &access), "Refused");
        admin.commit("never-behind", topic, 0, 2).await.unwrap();
        let moved = match topic {
            "committed" => code(alice.commit(&group, topic, 0, 2).await),
            "offset-deleted" => delete_offset(&mut alice, &group, topic).await,
            _ => delete_group(&mut alice, &group).await,
        };
        assert_eq!(moved, 0);
        let message = format!(
            "{topic}: pending change released after positions were moved or removed: of {group} by User:alice"
        );
        becomes(true, async || {
            let history = tenants.0.engine.get("/v1/events/history");
            history["events"]
                .as_array()
                .unwrap()
                .iter()
                .any(|event| event["kind"] == "Released" && event["message"] == message)
        })
        .await;
    }
}

#[tokio::test]
async fn the_event_names_who_released_a_change_by_fetching() {
    let tenants = Tenants::start();
    let access = json!([rule("alice", &["Read"], &[])]);
    tenants.declare("orders", &access);
    tenants.fill("orders").await;
    let mut alice = tenants.log_in("alice").await;
    alice.fetch("orders", 0, 0, 0).await.unwrap();
    assert_eq!(tenants.lower("orders", &access), "Refused");
    alice.fetch("orders", 0, 2, 0).await.unwrap();
    becomes(true, async || {
        let history = tenants.0.engine.get("/v1/events/history");
        let mut events = history["events"].as_array().unwrap().iter();
        events.any(|event| {
            event["kind"] == "Released" && event["message"].as_str().unwrap().ends_with("by User:alice")
        })
    })
    .await;
}

#[tokio::test]
async fn a_change_of_access_reaches_open_connections_and_waiting_fetches() {
    let mut tenants = Tenants::start();
    let access = json!([
        rule("alice", &["Read"], &["billing"]),
        rule("guest", &["Read"], &[])
    ]);
    let mut alice = tenants.log_in("alice").await;
    for topic in ["orders", "refunds"] {
        assert_eq!(code(alice.fetch(topic, 0, 0, 0).await), TOPIC_DENIED);
        tenants.declare(topic, &access);
        alice.commit("billing", topic, 0, 0).await.unwrap();
    }
    let mut guest = Client::connect(tenants.0.engine.bootstrap(), "guest")
        .await
        .unwrap();
    let (fetched, ()) = tokio::join!(guest.fetch("orders", 0, 0, 240_000), async {
        becomes(2, async || tenants.readers("orders").len()).await;
        tenants.declare("orders", &json!([]));
        tenants.fill("orders").await;
    });
    assert_eq!(code(fetched), TOPIC_DENIED);
    assert_eq!(code(alice.commit("billing", "orders", 0, 1).await), TOPIC_DENIED);
    assert_eq!(
        code(alice.commit("billing", "refunds", 0, 0).await),
        0,
        "the group goes on elsewhere"
    );
    assert_eq!(
        tenants.lower("orders", &json!([])),
        "Refused",
        "and keeps its protection"
    );

    tenants
        .0
        .engine
        .http("DELETE", "/v1/topics/refunds?owner=refunds&policy=Retain", None)
        .json(200);
    assert_eq!(code(alice.fetch("refunds", 0, 0, 0).await), TOPIC_DENIED);
    assert_eq!(
        tenants
            .0
            .metric(r#"tidemark_authorization_denied_total{api="Fetch",operation="Read"}"#),
        4
    );
    let log = tenants.0.engine.process().log();
    let line = log
        .lines()
        .find(|line| line.contains("request denied"))
        .expect(&log);
    assert!(
        ["User:alice", "Fetch", "Read", "topic orders"]
            .iter()
            .all(|part| line.contains(part)),
        "{line}"
    );
    tenants.restart();
    assert_eq!(
        code(tenants.log_in("alice").await.fetch("refunds", 0, 0, 0).await),
        TOPIC_DENIED
    );
}

#[tokio::test]
async fn a_regular_expression_matches_what_its_member_may_read() {
    let mut tenants = Tenants::start();
    let (access, none) = (json!([rule("alice", &["Read"], &["billing"])]), json!([]));
    tenants.declare("orders", &access);
    tenants.declare("secret", &none);
    let assigned =
        |response: ConsumerGroupHeartbeatResponse| response.assignment.unwrap().topic_partitions.len();
    assert_eq!(
        assigned(join_by_pattern(&mut tenants.log_in("alice").await, "billing").await),
        1
    );
    tenants.restart();
    assert_eq!(
        (tenants.readers("orders").len(), tenants.readers("secret").len()),
        (1, 0)
    );

    let mut alice = tenants.log_in("alice").await;
    let epoch = join_by_pattern(&mut alice, "billing").await.member_epoch;
    tenants.declare("secret", &access);
    assert_eq!(
        assigned(
            alice
                .call(1, &member_of("billing").with_member_epoch(epoch))
                .await
                .unwrap()
        ),
        2
    );

    assert_eq!(
        alice
            .call(1, &member_of("billing").with_member_epoch(-1))
            .await
            .unwrap()
            .error_code,
        0
    );
    tenants.declare("later", &access);
    tenants.declare("other", &none);
    assert_eq!(
        (tenants.readers("later").len(), tenants.readers("other").len()),
        (1, 0)
    );
}

#[tokio::test]
async fn a_consumer_without_a_group_is_not_replaced_by_another_principal() {
    let tenants = Tenants::start();
    let access = json!([rule("*", &["Read"], &["own"])]);
    tenants.declare("orders", &access);
    tenants.fill("orders").await;
    tenants
        .log_in("alice")
        .await
        .fetch("orders", 0, 0, 0)
        .await
        .unwrap();
    let mut mallory = tenants.log_in("mallory").await;
    mallory.commit("own", "orders", 0, 2).await.unwrap();
    mallory.fetch("orders", 0, 2, 0).await.unwrap();
    assert_eq!(
        tenants.readers("orders"),
        ["own", "same-id@127.0.0.1 (User:alice)"]
    );
    assert_eq!(tenants.lower("orders", &access), "Refused");

    let topic = fetch_request::FetchTopic::default()
        .with_topic(topic_name("orders"))
        .with_partitions(vec![Default::default()]);
    let as_replica = FetchRequest::default()
        .with_replica_id(2.into())
        .with_topics(vec![topic]);
    assert_eq!(
        mallory.call(11, &as_replica).await.unwrap().responses[0].partitions[0].error_code,
        TOPIC_DENIED
    );
}

#[tokio::test]
async fn positions_on_a_deleted_topic_are_not_for_others_to_remove() {
    let tenants = Tenants::start();
    tenants.declare("orders", &json!([rule("alice", &["Read"], &["billing"])]));
    tenants.declare("evil", &json!([rule("mallory", &["Delete"], &["*"])]));
    tenants
        .log_in("alice")
        .await
        .commit("billing", "orders", 0, 0)
        .await
        .unwrap();
    tenants
        .0
        .engine
        .http("DELETE", "/v1/topics/orders?owner=orders&policy=Delete", None)
        .json(200);
    assert_eq!(
        delete_group(&mut tenants.log_in("mallory").await, "billing").await,
        GROUP_DENIED
    );
}

#[tokio::test]
async fn no_user_becomes_the_principal_of_unauthenticated_clients() {
    let tenants = Tenants::start();
    let mut client = Client::connect(&tenants.0.sasl_plaintext, "any").await.unwrap();
    assert_eq!(
        code(client.authenticate_plain("ANONYMOUS", PASSWORD).await),
        FAILED
    );
}

#[test]
fn invalid_rules_and_flags_are_rejected() {
    let tenants = Tenants::start();
    for (access, expected) in [
        (
            json!([{"principal": "alice", "allow": ["Read"]}]),
            "alice: must be User:NAME",
        ),
        (
            json!([rule("a*e", &["Read"], &[])]),
            "* is allowed at the end only",
        ),
        (json!([rule("alice", &[], &[])]), "access[0].allow"),
        (json!([rule("alice", &["Read"], &[""])]), "access[0].groups"),
        (json!(vec![rule("alice", &["Read"], &[]); 129]), "at most 128"),
    ] {
        let reply = tenants.put("orders", "-1", &access);
        assert!(reply.status >= 400 && reply.body.contains(expected), "{reply:?}");
    }
    for (flag, expected) in [
        ("--super-user=User:admin", "need --authorization declared"),
        ("--anonymous=guest", "User:NAME"),
    ] {
        let error = String::from_utf8(tidemark(["engine", flag]).output().stderr).unwrap();
        assert!(error.contains(expected), "{error}");
    }
}
