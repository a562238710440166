//! A rule belongs to its topic and resource, and not to the process that has published it.
use super::{BELOW_MIN_AGE, LEDGER, Site};
use crate::commands::until_printed;
use crate::managing::{DAY, until};
use crate::support::kafka::Kafka;
use crate::support::peers;
use crate::support::process::Start;
use crate::support::releases::build_last_release;

const LOWERED: &str = "{config: {retention.ms: 5d}}";

fn lowering(topic: &str) -> String {
    format!("plan --topic {topic} --set retention.ms=5d")
}

#[tokio::test(flavor = "multi_thread")]
async fn whoever_declares_a_rule_publishes_it_and_whoever_applies_its_resource_replaces_it() {
    let policy = ("create.topic.policy.class.name", "FixedSegmentSize");
    let mut kafka = Kafka::prepare(None, &[("log.initial.task.delay.ms", "86400000"), policy]);
    kafka.add_plugin(&peers::source(
        "tests/kafka_cluster/register/FixedSegmentSize.java",
    ));
    kafka.start_again();
    let topics = ["ledger", "plain", "observed", "paused", "checkout", "power"];
    let site = Site::with_topics(kafka.bootstrap(), &topics).await;
    Box::pin(observe_publishes_rules_alone(&site)).await;
    let settings = kafka.configs("--describe --entity-type topics --entity-name __tidemark_rules".split(' '));
    assert!(
        settings.contains("segment.ms=3600000") && !settings.contains("segment.bytes"),
        "{settings}"
    );
    Box::pin(apply_publishes_one_entry(&site)).await;
    Box::pin(a_topic_that_is_paused_from_its_start(&site)).await;
    Box::pin(an_older_checkout_is_an_edit(&site)).await;
    Box::pin(a_manager_that_has_lost_its_id(&site)).await;
}

fn remove(site: &Site, topic: &str) {
    std::fs::remove_file(site.home.join(format!("topics/{topic}.yaml"))).unwrap();
}

async fn observe_publishes_rules_alone(site: &Site) {
    site.declare("plain", "{config: {retention.ms: 45d}}");
    site.prints_now("apply -f topics", 0, "There is nothing to apply");
    let mut observer = site.run("--data observer --mode observe");
    site.status("observer", "plain", "Ready").await;
    assert!(!site.has_register().await);
    site.prints("topics observed --by broker", 0, "observed");

    site.declare("observed", "{minAge: 30d, config: {retention.ms: 40d}}");
    site.prints(&lowering("observed"), 2, "has published minAge 30d");
    site.prints_now(
        "apply --topic observed --set trim.olderThan=1d --yes",
        2,
        "(BelowMinAge)",
    );
    site.prints_now(
        "plan --topic observed --set retention.ms=35d -o json",
        0,
        "expired are not checked",
    );
    let entries = site.entries("observed").await;
    assert!(
        entries.len() == 1 && entries[0]["readers"] == serde_json::json!({}),
        "{entries:?}"
    );
    assert_eq!(site.records("plain").await, []);
    assert_eq!(site.broker.retention_ms("observed").await, Some(45 * DAY));

    remove(site, "observed");
    site.prints(&lowering("observed"), 0, "applies");
    assert!(observer.stop().success());
    remove(site, "plain");
}

async fn apply_publishes_one_entry(site: &Site) {
    site.declare(
        "ledger",
        "{minAge: 30d, config: {retention.ms: 45d}, readers: {required: [billing]}}",
    );
    site.declare("created", LEDGER);
    site.prints_now(
        "apply -f topics --yes",
        0,
        "Updated the published rules of created, ledger",
    );
    site.prints_now(&lowering("created"), 2, "(BelowMinAge)");
    let printed = site.prints_now(
        BELOW_MIN_AGE,
        2,
        "`tidemark apply` has published minAge 30d for Topic default/ledger",
    );
    for _ in 0..3 {
        site.prints_now("apply -f topics", 0, "There is nothing to apply");
    }
    assert_eq!(site.records("ledger").await.len(), 1);
    assert_eq!(site.entries("ledger").await[0]["required"][0], "billing");

    site.withdraw_as_advised(&printed);
    site.prints_now(BELOW_MIN_AGE, 0, "applies");
    site.prints_now(
        "apply -f topics --base topics",
        0,
        "Updated the published rules of ledger",
    );

    // Another resource replaces nothing, and a blocked manifest publishes nothing.
    site.write(
        "other.yaml",
        "name: other",
        "{topicName: ledger, minAge: 1d, config: {retention.ms: 5d}}",
    );
    site.prints_now("apply -f other.yaml --yes --skip-blocked", 2, "(BelowMinAge)");
    site.declare("ledger", "{minAge: 20d, config: {retention.ms: 45d}}");
    site.prints_now("apply -f topics", 0, "--yes replaces them");
    site.prints_now(BELOW_MIN_AGE, 2, "minAge 30d");
    site.prints_now("apply -f topics --yes", 0, "minAge");
    site.prints_now(BELOW_MIN_AGE, 2, "minAge 20d");
    assert_eq!(site.entries("ledger").await.len(), 1);

    std::fs::rename(site.home.join("topics"), site.home.join("base")).unwrap();
    std::fs::create_dir(site.home.join("topics")).unwrap();
    site.declare("created", LEDGER);
    site.prints_now(
        "apply -f topics --base base --yes",
        0,
        "Updated the published rules of ledger",
    );
    site.prints_now(BELOW_MIN_AGE, 0, "applies");
    site.prints_now(&lowering("created"), 2, "(BelowMinAge)");
    remove(site, "created");
}

async fn a_topic_that_is_paused_from_its_start(site: &Site) {
    let paused = "name: paused, annotations: {tidemark.dev/paused: 'true'}";
    site.write("topics/paused.yaml", paused, LEDGER);
    site.declare("plain", "{config: {retention.ms: 45d}}");
    let mut running = site.run("--data restored");
    site.prints(&lowering("paused"), 2, "has published minAge 30d");
    site.prints_now(
        "apply --topic paused --set retention.ms=40d --yes",
        0,
        "in force and verified",
    );

    running.kill();
    running = site.run("--data restored");
    site.write(
        "topics/paused.yaml",
        paused,
        "{minAge: 35d, config: {retention.ms: 45d}}",
    );
    site.prints(&lowering("paused"), 2, "has published minAge 35d");
    let records = site.records("paused").await;
    assert!(
        records.iter().all(|(_, value)| value.is_some()),
        "the rule had no gap"
    );

    remove(site, "paused");
    site.prints(&lowering("paused"), 0, "applies");
    assert!(running.stop().success());
    remove(site, "plain");
}

async fn an_older_checkout_is_an_edit(site: &Site) {
    site.declare("checkout", LEDGER);
    let mut first = site.run("--data new-checkout");
    site.prints(&lowering("checkout"), 2, "has published minAge 30d");
    std::fs::create_dir(site.home.join("old")).unwrap();
    site.write("old/checkout.yaml", "name: checkout", LOWERED);
    site.prints_now("plan -f old", 0, "minAge 30d");
    site.prints_now("apply -f old --yes", 2, "(BelowMinAge)");
    site.prints_now("withdraw --topic checkout --yes", 1, "would write these again");

    let mut second = site.run("--data old-checkout --topics old");
    site.status("old-checkout", "checkout", "BelowMinAge").await;
    site.prints_now(&lowering("checkout"), 2, "has published minAge 30d");
    assert!(first.stop().success());
    until("the warning", async || {
        second.log().contains("MinAgeWeakened").then_some(())
    })
    .await;
    until("the lowering", async || {
        (site.broker.retention_ms("checkout").await == Some(5 * DAY)).then_some(())
    })
    .await;
    until("one entry", async || {
        (site.entries("checkout").await.len() == 1).then_some(())
    })
    .await;
    assert!(second.stop().success());
    remove(site, "checkout");
}

async fn a_manager_that_has_lost_its_id(site: &Site) {
    site.declare("power", LEDGER);
    let mut running = site.run("--data power");
    site.prints(&lowering("power"), 2, "has published minAge 30d");
    running.kill();
    std::fs::write(site.home.join("power/writer-id"), "").unwrap();
    site.declare("power", LOWERED);
    let earlier = running.log().len();
    running = site.run("--data power");
    until("the lowering", async || {
        (site.broker.retention_ms("power").await == Some(5 * DAY)).then_some(())
    })
    .await;
    until("one entry", async || {
        (site.entries("power").await.len() == 1).then_some(())
    })
    .await;
    assert!(
        !running.log()[earlier..].contains("BelowMinAge"),
        "{}",
        running.log()
    );
    assert!(running.stop().success());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "it builds the last release; tests/run --long"]
async fn the_last_release_and_this_one_see_each_min_age_of_the_other() {
    let former = build_last_release(env!("CARGO_TARGET_TMPDIR").as_ref()).join("bin/tidemark");
    let kafka = Kafka::start(&[("log.initial.task.delay.ms", "86400000")]);
    let site = Site::with_topics(kafka.bootstrap(), &["ledger", "managed", "observed", "applied"]).await;
    let of_former = |line: &str| {
        let command = Start::new("former", &former).args(line.split(' '));
        command
            .args(["--kafka", kafka.bootstrap()])
            .directory(site.home.path())
    };
    site.declare("ledger", LEDGER);
    let mut running = of_former("run --control 127.0.0.1:0 --data former").spawn(site.home.path());
    site.prints(BELOW_MIN_AGE, 2, "has published minAge 30d");
    assert!(running.stop().success());
    remove(&site, "ledger");

    for (topic, flags) in [
        ("managed", "--data managed"),
        ("observed", "--data observed --mode observe"),
    ] {
        site.declare(topic, LEDGER);
        let mut running = site.run(flags);
        until_printed(&of_former(&lowering(topic)), 2, "has published minAge 30d");
        assert!(running.stop().success());
        remove(&site, topic);
    }
    site.declare("applied", LEDGER);
    site.prints_now("apply -f topics", 0, "published");
    until_printed(&of_former(&lowering("applied")), 2, "has published minAge 30d");
}
