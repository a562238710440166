//! Commands against the oldest Apache Kafka that is supported: plans of Topics and of Strimzi's KafkaTopics,
//! declared readers, the exporter.
use std::io::{Read, Write};
use std::net::TcpStream;

use tidemark_core::contract::Outcome;

use crate::orders::{FIRST_NEW, HOUR, Orders};
use crate::support::kafka::{Kafka, Release};
use crate::support::ports::free_port;
use crate::support::temp::TempDir;
use crate::support::tidemark::tidemark;
use crate::support::wait::{TIMEOUT, eventually};

/// One test, since a broker takes seconds to start. No retention pass runs within it.
#[tokio::test(flavor = "multi_thread")]
async fn the_oldest_release_is_asked_changed_and_watched() {
    let properties = [
        ("log.retention.check.interval.ms", "3600000"),
        ("log.retention.hours", "1"),
    ];
    let mut kafka = Kafka::start_release(Release::Oldest, &properties);
    let orders = Orders::create(vec![kafka.bootstrap().to_owned()], 1, 100).await;
    // Less than Kafka 4 allows.
    orders.set("segment.bytes", 100_000).await;
    plans(kafka.bootstrap());
    crate::commands::of_a_pull_request(kafka.bootstrap());
    crate::commands::of_the_readme(kafka.bootstrap()).await;
    let storage = orders.storage(|_| Box::pin(async { Ok(()) }));
    let verdict = orders.retain(&storage, 24 * HOUR).await;
    assert_eq!(verdict.verdict, Outcome::Applied, "{}", verdict.message);
    orders.commit(FIRST_NEW - 5).await;
    let verdict = orders.retain(&storage, 12 * HOUR).await;
    assert_eq!(verdict.verdict, Outcome::Refused, "{}", verdict.message);
    crate::register::a_min_age_is_published(kafka.bootstrap()).await;

    tokio::task::spawn_blocking(move || exporter(&mut kafka))
        .await
        .unwrap();
}

/// Twenty records are two days old, and `billing` has read those. The topic keeps a week.
fn plans(bootstrap: &str) {
    let home = TempDir::new("plans");
    let plan = |manifest: &str| {
        std::fs::write(home.join("topic.yaml"), manifest).unwrap();
        let output = tidemark(["plan", "--kafka", bootstrap, "-f", "topic.yaml"])
            .directory(home.path())
            .output();
        let printed = [output.stdout, output.stderr].concat();
        (output.status.code(), String::from_utf8(printed).unwrap())
    };
    let declared = |behind_at_most: &str| {
        let readers = format!("{{declared: [{{name: spark, behindAtMost: {behind_at_most}}}]}}");
        plan(&format!(
            "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {{name: orders}}\n\
             spec: {{config: {{retention.ms: 1d}}, readers: {readers}}}\n"
        ))
    };
    let (code, text) = declared("1h");
    assert_eq!(code, Some(0), "{text}");
    let (code, text) = declared("3d");
    assert_eq!(code, Some(2), "{text}");
    assert!(
        text.contains("declared reader spark may lose up to 20 "),
        "{text}"
    );

    let strimzi = |name: &str, config: &str| {
        plan(&format!(
            "apiVersion: kafka.strimzi.io/v1beta2\nkind: KafkaTopic\nmetadata: {{name: {name}}}\n\
             spec: {{partitions: 1, replicas: 1, config: {config}}}\n"
        ))
    };
    let (code, text) = strimzi("orders", "{retention.ms: 86400000}");
    assert_eq!(code, Some(0), "{text}");
    // Strimzi's operator removes what the manifest lacks; the broker's own default is an hour.
    let (code, text) = strimzi("orders", "{}");
    assert_eq!(code, Some(2), "{text}");
    let (code, text) = strimzi("orders", "{retention.ms: \"60000\"}");
    assert_eq!(code, Some(2), "{text}");
    let (code, text) = strimzi("payments", "{retention.ms: 1}");
    assert_eq!(code, Some(0), "{text}");
    assert!(text.contains("would be created"), "{text}");
}

/// `billing` is five old records behind. The exporter outlives the cluster.
fn exporter(kafka: &mut Kafka) {
    let home = TempDir::new("exporter");
    let listen = format!("127.0.0.1:{}", free_port());
    let mut exporter = tidemark(["exporter", "--kafka", kafka.bootstrap(), "--cluster", "old"])
        .args(["--listen", &listen, "--poll", "200ms"])
        .spawn(home.path());
    let mut until = |series: &str, holds: &dyn Fn(f64) -> bool| {
        eventually(series, TIMEOUT, || {
            exporter.must_run()?;
            let text = scrape(&listen).map_err(|error| error.to_string())?;
            let line = text.lines().find(|line| line.starts_with(series));
            let value = line.and_then(|line| line.rsplit(' ').next()?.parse().ok());
            value.filter(|value| holds(*value)).map(drop).ok_or(text)
        });
    };
    let billing = r#"{cluster="old",topic="orders",partition="0",reader="billing",kind="group"}"#;
    until(r#"tidemark_cluster_up{cluster="old"}"#, &|up| up == 1.0);
    until(r#"tidemark_readers_complete{cluster="old"}"#, &|complete| {
        complete == 1.0
    });
    until(&format!("tidemark_reader_lag_records{billing}"), &|lag| {
        lag == 25.0
    });
    until(&format!("tidemark_reader_behind_seconds{billing}"), &|age| {
        age > 47.0 * 3600.0
    });
    // It is older than the day that the topic keeps.
    until(&format!("tidemark_reader_headroom_seconds{billing}"), &|left| {
        left == 0.0
    });
    until(
        r#"tidemark_reader_lost_records_total{cluster="old",topic="orders",reader="billing",kind="group"}"#,
        &|lost| lost == 0.0,
    );
    kafka.configs([
        "--alter",
        "--entity-type",
        "topics",
        "--entity-name",
        "orders",
        "--add-config",
        "retention.ms=3600000",
    ]);
    until(
        r#"tidemark_retention_lowered_outside_total{cluster="old",topic="orders"}"#,
        &|times| times == 1.0,
    );
    // The counter does not wait for the check of the readers.
    eventually("the readers at risk to be logged", TIMEOUT, || {
        let log = std::fs::read_to_string(home.join("tidemark.log")).unwrap();
        log.contains("on the cluster; the next retention pass may delete unread records")
            .then_some(())
            .ok_or(log)
    });
    kafka.kill();
    until(r#"tidemark_cluster_up{cluster="old"}"#, &|up| up == 0.0);
    assert!(exporter.stop().success());
}

fn scrape(address: &str) -> std::io::Result<String> {
    let mut stream = TcpStream::connect(address)?;
    stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n")?;
    let mut text = String::new();
    stream.read_to_string(&mut text)?;
    Ok(text)
}
