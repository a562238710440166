//! `tidemark import` of random topics of a real broker: their plan is no change, before and after a real API
//! server has taken them.
use std::collections::{BTreeMap, BTreeSet};

use futures::StreamExt as _;
use serde_json::Value;
use tidemark_kafka_client::{ClusterClient as _, Connector, KafkaClient};
use tidemark_protocol::admin::NewTopic;

use crate::support::kafka::Kafka;
use crate::support::kube::KubeApi;
use crate::support::peers;
use crate::support::random::{Random, seed};
use crate::support::temp::TempDir;
use crate::support::tidemark::tidemark;
use crate::support::wait::{TIMEOUT, eventually};

const TOPICS: usize = 500;
/// Names that YAML, Kubernetes or a directory of manifests take for something else.
const AWKWARD: [&str; 18] = [
    "no",
    "y",
    "on",
    "null",
    "true",
    "123",
    "1e3",
    "0x1f",
    "1_000",
    "0o17",
    "1.5",
    "2026-01-01",
    "-",
    "...",
    ".hidden",
    "Orders",
    "orders",
    "kustomization",
];

fn name(random: &mut Random) -> String {
    let letters: &[u8] = if random.one_in(2) {
        b"abcxyz019-."
    } else {
        b"abcXYZ019-._"
    };
    let length = if random.one_in(20) {
        random.between(190, 249)
    } else {
        random.between(3, 24)
    };
    (0..length).map(|_| char::from(random.pick(letters))).collect()
}

fn config(random: &mut Random) -> Vec<(String, Option<String>)> {
    let scaled =
        |random: &mut Random, units: &[i64]| (random.between(1, 99) * random.pick(units)).to_string();
    let ms = |random: &mut Random| {
        scaled(
            random,
            &[60_001, 61_000, 60_000, 3_600_000, 86_400_000, 604_800_000],
        )
    };
    let bytes = |random: &mut Random| scaled(random, &[1_048_577, 1_049_600, 1 << 20, 2_000_000]);
    let word = |random: &mut Random, words: &[&str]| random.pick(words).to_owned();
    let all = [
        (
            "retention.ms",
            if random.one_in(3) {
                word(random, &["-1", "0", "1", "9223372036854775807"])
            } else {
                ms(random)
            },
        ),
        (
            "retention.bytes",
            if random.one_in(3) {
                word(random, &["-1", "0", "1099511627776"])
            } else {
                bytes(random)
            },
        ),
        ("segment.ms", ms(random)),
        ("segment.bytes", bytes(random)),
        ("delete.retention.ms", ms(random)),
        ("min.compaction.lag.ms", ms(random)),
        ("max.message.bytes", bytes(random)),
        (
            "flush.messages",
            word(random, &["1", "1000", "9223372036854775807"]),
        ),
        (
            "cleanup.policy",
            word(
                random,
                &["delete", "compact", "compact,delete", "delete, compact"],
            ),
        ),
        (
            "compression.type",
            word(random, &["producer", "zstd", "uncompressed"]),
        ),
        ("compression.gzip.level", word(random, &["-1", "9"])),
        (
            "message.timestamp.type",
            word(random, &["CreateTime", "LogAppendTime"]),
        ),
        (
            "min.cleanable.dirty.ratio",
            word(random, &["0", "1", "0.5", "0.01", "1e-5"]),
        ),
        ("min.insync.replicas", word(random, &["1", "2"])),
        ("unclean.leader.election.enable", word(random, &["true", "FALSE"])),
        (
            "leader.replication.throttled.replicas",
            word(random, &["*", "0:1"]),
        ),
    ];
    let drawn = all.into_iter().filter(|_| random.one_in(4));
    drawn.map(|(key, value)| (key.to_owned(), Some(value))).collect()
}

fn topics(random: &mut Random) -> BTreeMap<String, NewTopic> {
    let mut names = AWKWARD.map(str::to_owned).into_iter();
    let (mut topics, mut metric_names) = (BTreeMap::new(), BTreeSet::new());
    while topics.len() < TOPICS {
        let name = names.next().unwrap_or_else(|| name(random));
        if !name.starts_with("__") && metric_names.insert(name.replace('.', "_")) {
            let topic = NewTopic {
                name: name.clone(),
                partitions: Some(if random.one_in(10) { 3 } else { 1 }),
                config: config(random),
                made_by: None,
            };
            topics.insert(name, topic);
        }
    }
    topics
}

#[test]
#[ignore = "long: takes minutes"]
fn imported_topics_are_accepted_and_change_nothing() {
    let (home, kafka) = (
        TempDir::new("import"),
        Kafka::start(&[("log.index.size.max.bytes", "1024")]),
    );
    let topics = topics(&mut Random::seeded(seed(28)));
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let client = KafkaClient::new(Connector::new([kafka.bootstrap()]));
        // Creates the internal topic of all commits.
        client
            .committed_offsets(&BTreeSet::from(["billing".into()]))
            .await;
        let created = futures::stream::iter(topics.values()).map(async |topic| {
            let created = client.create_topic(topic, Some(1)).await;
            assert!(
                !created.as_ref().is_err_and(|error| error.is_refusal()),
                "{topic:?}: {created:?}"
            );
        });
        created.buffer_unordered(8).collect::<()>().await;
    });
    let typed = |line: &str| {
        tidemark(line.split(' '))
            .args(["--kafka", kafka.bootstrap()])
            .directory(home.path())
    };
    // The broker learns of new topics a moment after its controller, and the import adds what it lacks.
    eventually("all manifests", TIMEOUT, || {
        let output = typed("import --out topics --cluster-ref main").output();
        let written = std::fs::read_dir(home.join("topics")).map_or(0, Iterator::count);
        let notes = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(!notes.contains("cannot have it"), "{notes}");
        (output.status.success() && written == TOPICS)
            .then_some(())
            .ok_or(format!("{written} files: {notes}"))
    });
    let assert_unchanged = |manifests: &str| {
        let verdicts: Vec<Value> =
            serde_json::from_str(&typed(&format!("plan -o json -f {manifests}")).run()).unwrap();
        let changed: Vec<&Value> = verdicts
            .iter()
            .filter(|verdict| verdict["verdict"] != "Unchanged")
            .collect();
        assert!(changed.is_empty(), "{changed:?}");
        let planned: BTreeSet<&str> = verdicts
            .iter()
            .filter_map(|verdict| verdict["topic"].as_str())
            .collect();
        assert_eq!(planned, topics.keys().map(String::as_str).collect());
    };
    assert_unchanged("topics");
    typed("import --out for-run").run();
    assert_unchanged("for-run");

    let kube = KubeApi::start();
    let crd = peers::source("crds/topics.tidemark.dev.yaml")
        .display()
        .to_string();
    kube.kubectl(["apply", "-f", &crd]).run();
    kube.eventually(
        "the CRD",
        TIMEOUT,
        ["get", "topics.tidemark.dev", "-o", "name"],
        |_| true,
    );
    kube.kubectl(["create", "-f"]).arg(home.join("topics")).run();
    let stored = kube.kubectl(["get", "topics.tidemark.dev", "-o", "json"]).run();
    std::fs::write(home.join("stored.json"), &stored).unwrap();
    assert_unchanged("stored.json");

    // A plan would also pass with overrides left out.
    for item in serde_json::from_str::<Value>(&stored).unwrap()["items"]
        .as_array()
        .unwrap()
    {
        let spec = &item["spec"];
        let topic = &topics[spec["topicName"]
            .as_str()
            .or(item["metadata"]["name"].as_str())
            .unwrap()];
        let keys = topic
            .config
            .iter()
            .map(|(key, _)| key)
            .filter(|key| !key.contains("throttled"));
        let written = spec["config"]
            .as_object()
            .into_iter()
            .flat_map(|config| config.keys());
        assert_eq!(written.collect::<BTreeSet<_>>(), keys.collect(), "{item}");
        assert_eq!(spec["partitions"], topic.partitions.unwrap(), "{item}");
        assert!(
            spec["replicas"] == 1 && spec["deletionPolicy"] == "Retain",
            "{item}"
        );
        assert_eq!(spec["clusterRef"]["name"], "main");
    }
}
