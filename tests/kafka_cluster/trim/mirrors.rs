//! MirrorMaker 2 as a reader: the real connector, from a real broker to the engine, and syncs that are written by hand.
use std::collections::BTreeSet;

use tidemark_core::reason::Reason;
use tidemark_kafka::ClusterState;
use tidemark_kafka_client::{ClusterClient as _, Connector, KafkaClient, TopicPartition};
use tidemark_log::record::batch::batches;
use tidemark_log::record::records::OpenBatch;
use tidemark_protocol::admin::NewTopic;
use tidemark_protocol::client::{Client, ClientRecord};

use super::desired;
use super::peers::{Peers, now_ms};
use super::scenes::{FLOOR, process};
use crate::commands::until_printed;
use crate::managing::{DAY, until};
use crate::support::kafka::{Kafka, jvm};
use crate::support::peers as installed;
use crate::support::process::{ProcessGuard, Start};
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, tidemark};

#[tokio::test(flavor = "multi_thread")]
async fn a_mirror_is_a_reader_and_its_target_ends_with_every_record() {
    let kafka = Kafka::start(&[("log.initial.task.delay.ms", "86400000")]);
    let peers = &Peers::for_brokers(&[&kafka]);
    let home = TempDir::new("mirror");
    let target = Tidemark::engine(home.path(), &[]);
    let mirror = Mirror {
        source: peers,
        target: target.bootstrap(),
        home: &home,
    };
    peers.create("orders", &[]).await;
    a_stopped_mirror_blocks_a_lowering(&mirror).await;
    trim_follows_a_mirror_that_is_killed(&mirror).await;
    a_discovered_mirror_only_keeps_records(peers).await;
    a_silent_mirror_counts_until_it_is_ignored(peers).await;
    a_sync_is_not_believed_beyond_the_end_and_is_read_once(peers).await;
    a_mirror_is_found_under_any_separator(peers).await;
    a_refused_record_is_kept_and_a_marker_is_not(peers).await;
    // Last: it stops all trim.
    a_topic_that_only_looks_like_syncs_is_named(peers).await;
}

/// Copies `orders` from `prod` to `dr`.
pub struct Mirror<'a> {
    pub source: &'a Peers,
    pub target: &'a str,
    pub home: &'a TempDir,
}

impl Mirror<'_> {
    fn start(&self) -> ProcessGuard {
        self.start_with("")
    }

    /// With one more setting of the connector.
    pub fn start_with(&self, setting: &str) -> ProcessGuard {
        let (source, target) = (&self.source.addresses[0], self.target);
        let bytes = "org.apache.kafka.connect.converters.ByteArrayConverter";
        let worker = format!(
            "bootstrap.servers={target}\nkey.converter={bytes}\nvalue.converter={bytes}\nlisteners=http://127.0.0.1:0\n\
             offset.storage.file.filename=offsets\noffset.flush.interval.ms=1000\nplugin.discovery=service_load\n"
        );
        let connector = format!(
            "name=mirror\nconnector.class=org.apache.kafka.connect.mirror.MirrorSourceConnector\ntopics=orders\n\
             source.cluster.alias=prod\ntarget.cluster.alias=dr\nsource.cluster.bootstrap.servers={source}\n\
             target.cluster.bootstrap.servers={target}\nreplication.factor=1\noffset-syncs.topic.replication.factor=1\n\
             sync.topic.acls.enabled=false\nsync.topic.configs.enabled=false\ntasks.max=1\n{setting}\n"
        );
        std::fs::write(self.home.join("worker.properties"), worker).unwrap();
        std::fs::write(self.home.join("mirror.properties"), connector).unwrap();
        let logging = installed::source("tests/peers/kafka-3.9/log4j.properties");
        jvm("mirror")
            .arg(format!("-Dlog4j.configuration=file:{}", logging.display()))
            .arg("-cp")
            .arg(format!("{}/*", installed::folder("kafka-mirror").display()))
            .args([
                "org.apache.kafka.connect.cli.ConnectStandalone",
                "worker.properties",
                "mirror.properties",
            ])
            .directory(self.home.path())
            .spawn(self.home.path())
    }

    /// Appends records that are six days old and hold their offsets, which `billing` reads at once.
    async fn produce(&self, offsets: std::ops::Range<i64>) {
        let records = offsets
            .clone()
            .map(|offset| ClientRecord::new(now_ms() - 6 * DAY, offset.to_string()));
        append(self.source, "orders", 0, &records.collect::<Vec<_>>()).await;
        self.source.commit("billing", "orders", offsets.end).await;
    }

    async fn until_copied(&self, end: i64) {
        let client = KafkaClient::new(Connector::new([self.target]));
        let partition = TopicPartition {
            topic: "prod.orders".into(),
            partition: 0,
        };
        until("every record on the target", async || {
            let fetched = client.fetch(&partition, 0, 8 << 20).await.ok()?;
            let mut copied = BTreeSet::new();
            for batch in batches(&fetched.batches).flatten() {
                let opened = OpenBatch::open(&batch, 8 << 20).unwrap();
                let values = opened
                    .records()
                    .map(|record| record.unwrap().value.unwrap().to_vec());
                copied.extend(values.map(|value| String::from_utf8(value).unwrap().parse::<i64>().unwrap()));
            }
            copied.into_iter().eq(0..end).then_some(())
        })
        .await;
    }
}

async fn append(peers: &Peers, topic: &str, partition: i32, records: &[ClientRecord]) {
    until("a leader", async || {
        let mut wire = Client::connect(&peers.addresses[0], "test").await.ok()?;
        wire.produce(topic, partition, records).await.ok()
    })
    .await;
}

/// Writes the sync of the record at `offset` of partition 0, as the mirror to `alias` did `days` ago.
async fn sync(peers: &Peers, alias: &str, topic: &str, offset: i64, days: i64) {
    sync_in(
        peers,
        &format!("mm2-offset-syncs.{alias}.internal"),
        topic,
        [offset, offset],
        days,
    )
    .await;
}

/// The same in any topic of syncs, with the offsets on source and target.
async fn sync_in(peers: &Peers, syncs: &str, topic: &str, offsets: [i64; 2], days: i64) {
    peers.create(syncs, &[("cleanup.policy", "compact")]).await;
    let length = u16::try_from(topic.len()).unwrap().to_be_bytes();
    let mut record = ClientRecord::new(now_ms() - days * DAY, offsets.map(i64::to_be_bytes).concat());
    record.key = Some([&length, topic.as_bytes(), &[0; 4]].concat().into());
    append(peers, syncs, 0, &[record]).await;
}

fn command(peers: &Peers, line: &str) -> Start {
    tidemark(line.split(' ')).args(["--kafka", &peers.addresses[0]])
}

fn lowering(peers: &Peers, topic: &str, flags: &str) -> Start {
    command(
        peers,
        format!("plan --topic {topic} --set retention.ms=1d {flags}").trim(),
    )
}

async fn a_stopped_mirror_blocks_a_lowering(mirror: &Mirror<'_>) {
    let peers = mirror.source;
    mirror.produce(0..250).await;
    let mut running = mirror.start();
    mirror.until_copied(250).await;
    until_printed(&lowering(peers, "orders", ""), 0, "2 readers checked");
    running.stop();

    mirror.produce(250..280).await;
    let printed = until_printed(
        &lowering(peers, "orders", "--verbose"),
        2,
        "mirror dr, partition 0: next offset 250",
    );
    assert!(printed.contains("30 unread records (250-279)"), "{printed}");
    until_printed(
        &lowering(peers, "orders", "--ignore-group dr"),
        0,
        "1 reader checked",
    );
    let rows: serde_json::Value =
        serde_json::from_str(&command(peers, "readers orders --group dr -o json").run()).unwrap();
    assert_eq!(
        (&rows[0]["lag"], &rows[0]["mirror"]),
        (&30.into(), &true.into()),
        "{rows}"
    );
}

async fn trim_follows_a_mirror_that_is_killed(mirror: &Mirror<'_>) {
    let (peers, process) = (mirror.source, process(mirror.source));
    process.apply("orders", &desired("orders", FLOOR)).await;
    process.settle().await;
    assert_eq!(peers.log_start("orders").await, 250);
    process.expect("orders", Reason::KeptForReader, "mirror dr").await;
    assert_eq!(process.metric("reader_lag_records", "orders"), Some(30.0));

    // Its syncs are ahead of the offsets that Connect has stored, and trim deletes up to them.
    let mut running = mirror.start();
    mirror.until_copied(280).await;
    for first in (280..3_280).step_by(500) {
        mirror.produce(first..first + 500).await;
        if first == 2_280 {
            running.kill();
        }
        process.poll_after(30_000).await;
    }
    process.settle().await;
    assert!(peers.log_start("orders").await < 3_280);
    let _running = mirror.start();
    mirror.until_copied(3_280).await;
    until("all to be trimmed", async || {
        process.settle().await;
        (peers.log_start("orders").await == 3_280).then_some(())
    })
    .await;
}

async fn a_discovered_mirror_only_keeps_records(peers: &Peers) {
    let topic = NewTopic {
        name: "clicks".to_owned(),
        partitions: Some(2),
        config: vec![("retention.ms".to_owned(), Some((30 * DAY).to_string()))],
        made_by: None,
    };
    peers.client.create_topic(&topic, None).await.unwrap();
    let old = vec![ClientRecord::new(now_ms() - 6 * DAY, "old"); 5];
    append(peers, "clicks", 0, &old).await;
    sync(peers, "backup", "clicks", 4, 0).await;
    until_printed(&lowering(peers, "clicks", ""), 2, "only mirrors");
    until_printed(
        &lowering(peers, "clicks", "--require-group backup"),
        0,
        "1 reader checked",
    );

    let (process, mut wanted) = (process(peers), desired("clicks", FLOOR));
    process.apply("clicks", &wanted).await;
    process.settle().await;
    process
        .expect("clicks", Reason::NoReadersKnown, "only mirrors")
        .await;
    assert_eq!(peers.log_start("clicks").await, 0);
    wanted.readers.required = vec!["backup".to_owned()];
    process.apply("clicks", &wanted).await;
    process.settle().await;
    assert_eq!(peers.log_start("clicks").await, 5);

    append(peers, "clicks", 1, &old).await;
    until_printed(
        &lowering(peers, "clicks", "--verbose"),
        2,
        "mirror backup, partition 1: no offset sync",
    );
}

async fn a_silent_mirror_counts_until_it_is_ignored(peers: &Peers) {
    peers.days("views", &[], 10).await;
    sync(peers, "retired", "views", 1, 8).await;
    let printed = until_printed(
        &lowering(peers, "views", "--verbose"),
        2,
        "next offset 2 (gone, last seen",
    );
    assert!(
        printed.contains("if it will not return") && !printed.contains("Wait for"),
        "{printed}"
    );
    until_printed(&command(peers, "topics views"), 0, "retired (gone)");
    until_printed(
        &lowering(peers, "views", "--ignore-group retired"),
        0,
        "1 reader checked",
    );
    let required = lowering(peers, "views", "--require-group retired --verbose");
    until_printed(&required, 2, "mirror retired, partition 0: next offset 2");

    let process = process(peers);
    process.apply("views", &desired("views", FLOOR)).await;
    process.settle().await;
    assert_eq!(peers.log_start("views").await, 2);
}

async fn a_sync_is_not_believed_beyond_the_end_and_is_read_once(peers: &Peers) {
    peers.days("again", &[], 10).await;
    sync(peers, "stale", "again", 11, 0).await;
    let (process, wanted) = (process(peers), desired("again", FLOOR));
    process.apply("again", &wanted).await;
    process.poll_after(0).await;
    peers.produce("again", &[now_ms(); 5], 10).await;
    process.settle().await;
    process
        .expect("again", Reason::ReaderUnknown, "mirror stale")
        .await;
    assert_eq!(peers.log_start("again").await, 0);
    peers.days("copy", &[], 10).await;
    sync(peers, "source", "copy", 500, 0).await;
    until_printed(
        &lowering(peers, "copy", ""),
        2,
        "offset-syncs.topic.location=target",
    );

    let client = peers.connect();
    let fetched = async || {
        let before = client.traffic().fetched_bytes();
        ClusterState::observe(&client, None).await.unwrap();
        client.traffic().fetched_bytes() - before
    };
    let (first, second) = (fetched().await, fetched().await);
    assert!(second < first / 2, "{first} bytes, then {second}");
}

async fn a_mirror_is_found_under_any_separator(peers: &Peers) {
    for (topic, syncs, name) in [
        ("parted", "mm2-offset-syncs_east_internal", "east"),
        (
            "nameless",
            "mm2-offset-syncs..internal",
            "mm2-offset-syncs..internal",
        ),
    ] {
        peers.days(topic, &[], 10).await;
        sync_in(peers, syncs, topic, [1, 1], 0).await;
        let blocked = format!("mirror {name}, partition 0: next offset 2");
        let printed = until_printed(&lowering(peers, topic, "--verbose"), 2, &blocked);
        assert!(printed.contains("MirrorMaker up to 3.4.0"), "{printed}");
        until_printed(
            &lowering(peers, topic, &format!("--ignore-group {name}")),
            0,
            "1 reader checked",
        );
    }
}

async fn a_refused_record_is_kept_and_a_marker_is_not(peers: &Peers) {
    const SYNCS: &str = "mm2-offset-syncs.west.internal";
    peers.days("refused", &[], 10).await;
    for offsets in [[1, 1], [4, 3], [9, 8]] {
        sync_in(peers, SYNCS, "refused", offsets, 0).await;
    }
    until_printed(
        &lowering(peers, "refused", ""),
        2,
        "Mirror west has skipped records",
    );
    let process = process(peers);
    process.apply("refused", &desired("refused", FLOOR)).await;
    process.settle().await;
    assert_eq!(peers.log_start("refused").await, 2);
    for offsets in [[3, 9], [9, 15]] {
        sync_in(peers, SYNCS, "refused", offsets, 0).await;
    }
    process.settle().await;
    process.settle().await;
    assert_eq!(peers.log_start("refused").await, 6);

    peers.create("marked", &[]).await;
    let commit = peers.open_transaction("marked", now_ms() - 6 * DAY).await;
    peers.end_transaction("marked", &commit, 2).await;
    peers.produce("marked", &[now_ms() - 6 * DAY], 10).await;
    for offsets in [[0, 0], [2, 1]] {
        sync_in(peers, SYNCS, "marked", offsets, 0).await;
    }
    until_printed(&command(peers, "readers marked"), 0, "marked 0 west 3 0");
}

async fn a_topic_that_only_looks_like_syncs_is_named(peers: &Peers) {
    peers.days("mm2-offset-syncs-notes", &[], 10).await;
    peers.days("plain", &[], 10).await;
    let named = "no record of topic mm2-offset-syncs-notes is an offset sync";
    until_printed(&lowering(peers, "plain", ""), 0, named);
    let ignoring = lowering(peers, "plain", "--ignore-group mm2-offset-syncs-notes");
    assert!(!until_printed(&ignoring, 0, "1 reader checked").contains(named));
}
