//! A user without any ACL is granted one after the other, each by the command that Tidemark prints for it.
use std::path::Path;
use std::sync::Arc;

use kafka_protocol::messages::{ConsumerGroupHeartbeatRequest, GroupId, TopicName};
use tidemark_core::contract::{DeleteTopic, DeletionPolicy, DesiredTopic, Outcome, TrimPolicy, Verdict};
use tidemark_core::reason::Reason;
use tidemark_core::storage::{Storage as _, StorageError};
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_kafka::manage::ClusterStorage;
use tidemark_kafka_client::{ClientProperties, ClusterClient as _, KafkaClient};
use tidemark_protocol::admin::NewTopic;
use tidemark_protocol::client::Client;

use crate::commands::until_printed;
use crate::orders::{FIRST_NEW, HOUR, Orders, declared};
use crate::support::kafka::{CONFIGS, tool, tool_on};
use crate::support::manual_clock::ManualClock;
use crate::support::process::Start;
use crate::support::temp::TempDir;
use crate::support::tidemark::tidemark;
use crate::support::wait::{TIMEOUT, eventually};

const ACLS: &str = "org.apache.kafka.tools.AclCommand";
/// It deletes the old records, and leaves the stopped group its own for over a day.
const PLAN: &str = "plan --topic orders --set retention.ms=36h";

/// A listener, and the client properties of a user on it.
pub type Login<'a> = (&'a str, &'a str);

/// Runs the command in `message` that ends with `acl`, for every user.
fn grant(admin: &str, message: &str, acl: &str) {
    let line = message.split('`').find(|part| part.ends_with(acl));
    let line = line.unwrap_or_else(|| panic!("no command for {acl}: {message}"));
    let line = line
        .replace("HOST:PORT", admin)
        .replace("NAME", "*")
        .replace('\'', "");
    tool(ACLS)
        .args(line.strip_prefix("kafka-acls.sh ").unwrap().split(' '))
        .run();
}

fn command(line: &str, (address, properties): Login<'_>, file: &Path) -> Start {
    std::fs::write(file, properties).unwrap();
    tidemark(line.split(' '))
        .args(["--kafka", address, "--command-config"])
        .arg(file)
}

/// `admin` is the listener of a super user.
pub async fn each_is_named_and_enough(admin: &str, scram: Login<'_>, mutual_tls: Login<'_>) {
    let orders = Orders::create(vec![admin.to_owned()], 1, 100).await;
    let home = TempDir::new("rights");
    let file = home.join("client.properties");
    for (line, code, acl) in [
        (PLAN, 1, "Describe --topic 'orders'"),
        (PLAN, 1, "DescribeConfigs --topic 'orders'"),
        (PLAN, 2, "Describe --cluster"),
        (PLAN, 2, "Describe --topic '__consumer_offsets'"),
        (PLAN, 2, "Describe --group '*'"),
        // Proved without reading a record.
        (PLAN, 0, "Read --topic '__tidemark_rules'"),
        (PLAN, 0, "DescribeConfigs --cluster"),
        ("readers orders --below 1h", 1, "Read --topic 'orders'"),
    ] {
        until_printed(&command(line, mutual_tls, &file), code, acl);
        let printed = until_printed(&command(line, scram, &file), code, acl);
        assert_eq!(printed.contains("(ReadersIncomplete)"), code == 2, "{printed}");
        if acl.contains("__tidemark_rules") {
            let strict = |line: &str| command(&format!("{line} --strict"), scram, &file);
            until_printed(&strict(PLAN), 1, "the rules in __tidemark_rules");
            until_printed(
                &strict(&format!("{} --yes", PLAN.replace("plan", "apply"))),
                1,
                "Nothing was applied",
            );
            until_printed(&strict("plan --topic orders --set retention.ms=-1"), 0, "orders");
        }
        if code == 0 {
            let reset =
                "{apiVersion: kafka.strimzi.io/v1, kind: KafkaTopic, metadata: {name: orders}, spec: {}}";
            std::fs::write(home.join("reset.yaml"), reset).unwrap();
            let plan = command("plan -f reset.yaml", scram, &file).directory(home.path());
            until_printed(&plan, 1, "default of retention.ms cannot be read");
        }
        grant(admin, &printed, acl);
    }
    until_printed(&command("readers orders --below 1h", scram, &file), 0, "billing");

    let hidden = "--add --deny-principal User:CN=client --operation Describe --group billing";
    tool_on(admin, ACLS).args(hidden.split(' ')).run();
    until_printed(
        &command(PLAN, mutual_tls, &file),
        2,
        "may not Describe group billing",
    );
    let printed = until_printed(&command(PLAN, scram, &file), 0, "1 reader checked");
    assert!(!printed.contains("kafka-acls.sh"), "{printed}");

    beside_a_group_on_another_topic(admin, &orders, &command(PLAN, scram, &file)).await;
    beside_a_mirror(admin, &orders, |line| command(line, scram, &file)).await;

    let client = KafkaClient::new(ClientProperties::read(scram.0, &file).unwrap().connector);
    to_publish(admin, &home, |line| command(line, scram, &file));
    to_manage(admin, &orders, client).await;
}

/// A manager goes on without the register, and names what it lacks for it.
fn to_publish(admin: &str, home: &TempDir, command: impl Fn(&str) -> Start) {
    let topic =
        "{apiVersion: tidemark.dev/v1alpha1, kind: Topic, metadata: {name: orders}, spec: {minAge: 2d}}";
    std::fs::write(home.join("orders.yaml"), topic).unwrap();
    until_printed(
        &command("apply -f orders.yaml").directory(home.path()),
        0,
        "are not published",
    );
    let run = command("run --topics orders.yaml --control 127.0.0.1:0").directory(home.path());
    let mut running = run.spawn(home.path());
    until_printed(&tidemark(["status"]).directory(home.path()), 0, "True");
    let status = tidemark(["status", "-o", "json"]).directory(home.path());
    until_printed(&status, 0, "bind no command");
    for operation in ["Create", "Write"] {
        let acl = format!("{operation} --topic '__tidemark_rules'");
        let log = eventually(&acl, TIMEOUT, || {
            Some(running.log())
                .filter(|log| log.contains(&acl))
                .ok_or("not yet")
        });
        grant(admin, &log, &acl);
    }
    until_printed(&command(PLAN), 2, "has published minAge 2d");
    eventually("the status to drop that", TIMEOUT, || {
        (!status.run().contains("bind no command"))
            .then_some(())
            .ok_or("not yet")
    });
    assert!(running.stop().success());

    let register = "--entity-type topics --entity-name __tidemark_rules";
    let expiring = format!("--alter {register} --add-config cleanup.policy=delete");
    tool_on(admin, CONFIGS).args(expiring.split(' ')).run();
    let visible = "--add --allow-principal User:* --operation DescribeConfigs --topic __tidemark_rules";
    tool_on(admin, ACLS).args(visible.split(' ')).run();
    let mut running = run.spawn(home.path());
    eventually("StateAtRisk", TIMEOUT, || {
        running
            .log()
            .contains("StateAtRisk")
            .then_some(())
            .ok_or("not yet")
    });
    assert!(running.stop().success());
}

/// Kafka shows the members of a KIP-848 group only to those who may Describe all of its topics, and such a member
/// may have `orders` too, without a commit.
async fn beside_a_group_on_another_topic(admin: &str, orders: &Orders, plan: &Start) {
    let topic = NewTopic {
        name: "clicks".to_owned(),
        partitions: Some(1),
        config: Vec::new(),
        made_by: None,
    };
    orders.client.create_topic(&topic, None).await.unwrap();
    let join = ConsumerGroupHeartbeatRequest::default()
        .with_group_id(GroupId("web".into()))
        .with_member_id("only-member".into())
        .with_rebalance_timeout_ms(60_000)
        .with_subscribed_topic_names(Some(vec![TopicName("clicks".into())]))
        .with_topic_partitions(Some(Vec::new()));
    // It joins before each plan, so that its session cannot have ended.
    let ends_with = async |code| {
        let mut member = Client::connect(admin, "web").await.ok()?;
        let assignment = member.call(1, &join).await.ok()?.assignment?;
        let output = plan.output();
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        (!assignment.topic_partitions.is_empty() && output.status.code() == Some(code))
            .then(|| printed.split_whitespace().collect::<Vec<_>>().join(" "))
    };
    let denial = orders
        .until("the group to be hidden", async || ends_with(2).await)
        .await;
    assert!(denial.contains("group web"), "{denial}");
    grant(admin, &denial, "Describe --topic '*'");
    orders
        .until("Describe on all topics to be enough", async || ends_with(0).await)
        .await;
}

/// Offset syncs that cannot be read may be those of a mirror of `orders`.
async fn beside_a_mirror(admin: &str, orders: &Orders, command: impl Fn(&str) -> Start) {
    let topic = NewTopic {
        name: "mm2-offset-syncs.dr.internal".to_owned(),
        partitions: Some(1),
        config: Vec::new(),
        made_by: None,
    };
    orders.client.create_topic(&topic, None).await.unwrap();
    let plan = command(PLAN);
    let printed = until_printed(&plan, 2, "offset syncs of mirror dr cannot be read");
    for words in ["(ReadersIncomplete)", "list dr under readers.ignored"] {
        assert!(printed.contains(words), "{printed}");
    }
    until_printed(
        &command(&format!("{PLAN} --ignore-group dr")),
        0,
        "1 reader checked",
    );
    until_printed(&command("plan --topic orders --set retention.ms=-1"), 0, "orders");
    grant(admin, &printed, "Read --topic 'mm2-offset-syncs.dr.internal'");
    let printed = until_printed(&plan, 0, "1 reader checked");
    assert!(!printed.contains("offset syncs"), "{printed}");
}

async fn to_manage(admin: &str, orders: &Orders, client: KafkaClient) {
    let clock = Arc::new(ManualClock::at(SystemClock::new().wall_ms()));
    let storage = ClusterStorage::new(client, orders.managed(), Arc::<ManualClock>::clone(&clock));
    let lowered = declared(&[("retention.ms", 100 * HOUR)]);
    let widened = DesiredTopic {
        partitions: Some(2),
        ..lowered.clone()
    };
    needs(admin, orders, "AlterConfigs", async || {
        storage.apply("orders", &lowered).await
    })
    .await;
    needs(admin, orders, "Alter", async || {
        storage.apply("orders", &widened).await
    })
    .await;
    // The missing permission shows before there is anything to delete.
    let trimmed = DesiredTopic {
        trim: Some(TrimPolicy::older_than(72 * HOUR)),
        ..widened.clone()
    };
    let trim = async |is_denied: bool| {
        storage.apply("orders", &trimmed).await.ok()?;
        clock.advance_ms(60_000);
        storage.poll().await.ok()?;
        let trim = storage.observe("orders").await.ok()??.trim?;
        let reason = if is_denied {
            Reason::NotAuthorized
        } else {
            Reason::NoReadersKnown
        };
        (trim.reason == reason).then_some(trim.message)
    };
    let denial = orders.until("trim to be denied", async || trim(true).await).await;
    assert!(denial.contains("--operation Delete --topic 'orders'"), "{denial}");
    orders.commit(2 * FIRST_NEW).await;
    let deletion = DeleteTopic {
        owner: "1".to_owned(),
        policy: Some(DeletionPolicy::Delete),
        ..DeleteTopic::default()
    };
    let delete = async || {
        clock.advance_ms(60_000);
        storage.delete("orders", &deletion).await
    };
    needs(admin, orders, "Delete", delete).await;
    needs(admin, orders, "Create", async || {
        storage.apply("orders", &lowered).await
    })
    .await;
    orders
        .until("Delete to be enough for trim", async || trim(false).await)
        .await;
}

/// The call is `NotAuthorized` until this operation on the topic is granted.
async fn needs(
    admin: &str,
    orders: &Orders,
    operation: &str,
    call: impl AsyncFn() -> Result<Verdict, StorageError>,
) {
    let denied = async || match call().await {
        Err(StorageError::Refused(problem)) if problem.reason == Some(Reason::NotAuthorized) => {
            Some(problem.detail)
        }
        _ => None,
    };
    let message = orders.until(&format!("{operation} to be denied"), denied).await;
    grant(admin, &message, &format!("{operation} --topic 'orders'"));
    let applied = async || {
        call()
            .await
            .ok()
            .filter(|verdict| verdict.verdict != Outcome::Refused)
    };
    orders.until(&format!("{operation} to be enough"), applied).await;
}
