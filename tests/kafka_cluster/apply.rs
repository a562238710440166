//! `tidemark apply` and `tidemark topics --by broker` as their pages have them, on one broker with a small volume.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rustix::process::Signal;
use serde_json::Value;
use tidemark_core::settings::Overrides;
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_engine::upkeep::health::file_system;
use tidemark_kafka::{describe_topic, overrides};
use tidemark_kafka_client::{ClusterClient as _, Connector, KafkaClient, OffsetAt, TopicPartition};
use tidemark_protocol::admin::NewTopic;
use tidemark_protocol::client::{Client, ClientRecord};
use tokio::runtime::Runtime;

use crate::orders::HOUR;
use crate::support::documentation::steps;
use crate::support::kafka::{Kafka, NODE_ID, tool_on};
use crate::support::shell::{Shell, ends_with};
use crate::support::stand_in::{Quirks, StandIn};
use crate::support::terminal::answered;
use crate::support::volume::Volume;
use crate::support::wait::{TIMEOUT, eventually, until};

mod manifests;

const DAY: i64 = 24 * HOUR;
const MIB: i64 = 1 << 20;

struct Scene {
    runtime: Runtime,
    client: KafkaClient,
    shell: Shell,
    kafka: Kafka,
}

impl Scene {
    /// A topic of one partition with a hundred batches of ten records, of which `billing` has read 700. Those have this
    /// age, and the others are new.
    fn fill(&self, topic: &str, config: &[(&str, i64)], age_ms: i64, record_bytes: usize) {
        let new = NewTopic {
            name: topic.to_owned(),
            partitions: Some(1),
            config: Vec::from_iter(
                config
                    .iter()
                    .map(|(key, value)| ((*key).to_owned(), Some(value.to_string()))),
            ),
            made_by: None,
        };
        self.runtime
            .block_on(self.client.create_topic(&new, Some(1)))
            .unwrap();
        let now_ms = SystemClock::new().wall_ms();
        self.produce(
            topic,
            (0..100).map(|batch| if batch < 70 { now_ms - age_ms } else { now_ms }),
            record_bytes,
        );
        self.commit(topic, 700);
    }

    /// Ten records for each of these times.
    fn produce(&self, topic: &str, times_ms: impl IntoIterator<Item = i64>, record_bytes: usize) {
        let mut wire = self
            .runtime
            .block_on(Client::connect(self.kafka.bootstrap(), "test"))
            .unwrap();
        for at_ms in times_ms {
            let records = Vec::from_iter((0..10).map(|_| ClientRecord::new(at_ms, vec![7; record_bytes])));
            eventually("a batch to be taken", TIMEOUT, || {
                self.runtime.block_on(wire.produce(topic, 0, &records))
            });
        }
    }

    fn commit(&self, topic: &str, offset: i64) {
        eventually("the commit to be taken", TIMEOUT, || {
            self.runtime.block_on(async {
                // The topic of all commits comes into being with the first question for a group.
                let groups = BTreeSet::from([Arc::from("billing")]);
                let _positions = self.client.committed_offsets(&groups).await;
                let mut wire = Client::connect(self.kafka.bootstrap(), "test").await?;
                wire.commit("billing", topic, 0, offset).await
            })
        });
    }

    fn overrides(&self, topic: &str) -> Overrides {
        let settings = describe_topic(&self.client, &[NODE_ID], topic, &[]);
        overrides(&self.runtime.block_on(settings).unwrap())
    }

    fn log_start(&self, topic: &str) -> i64 {
        let partition = TopicPartition {
            topic: topic.into(),
            partition: 0,
        };
        let asked = BTreeMap::from([(partition, OffsetAt::Earliest)]);
        let (_, listed) = self
            .runtime
            .block_on(self.client.list_offsets(&asked))
            .pop_first()
            .unwrap();
        listed.unwrap().unwrap().offset
    }

    #[track_caller]
    fn run(&self, script: &str, code: i32, text: &str) -> String {
        let printed = ends_with(&self.shell.start(script), code, text);
        let printed = printed.unwrap_or_else(|why| panic!("{script}: {why}"));
        println!("$ {script}\n{printed}");
        printed
    }

    #[track_caller]
    fn confirm(&self, script: &str, meanwhile: impl FnOnce(), code: i32, texts: &[&str]) -> String {
        let (ended, printed) = answered(&self.shell, script, || {
            meanwhile();
            "y"
        });
        println!("$ {script}\n{printed}");
        assert!(
            ended == code && texts.iter().all(|text| printed.contains(text)),
            "exit code {ended}"
        );
        printed
    }
}

fn commands(printed: &str) -> Vec<&str> {
    let lines = printed
        .lines()
        .filter(|line| line.starts_with("  tidemark apply"));
    lines.map(str::trim).collect()
}

#[test]
fn one_guarded_change_and_the_way_from_a_full_disk() {
    let volume = Volume::new("small", 48);
    let kafka = Kafka::start_on(
        Some(volume.path()),
        &[
            ("log.segment.delete.delay.ms", "1000"),
            ("log.retention.hours", "720"),
            (
                "authorizer.class.name",
                "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            ),
            ("allow.everyone.if.no.acl.found", "true"),
        ],
    );
    let scene = Scene {
        runtime: Runtime::new().unwrap(),
        client: KafkaClient::new(Connector::new([kafka.bootstrap()])),
        shell: Shell::new("apply").replacing("localhost:9092", kafka.bootstrap()),
        kafka,
    };
    let [change, trim, directory, default] = steps("how-to/apply.md");
    change_settings(&scene, change.trim());
    free_the_disk(&scene, &volume);

    // What is read and young stays.
    scene.commit("clicks", 1_000);
    scene.run(&trim, 0, "There is nothing to apply");
    assert_eq!(scene.log_start("clicks"), 700);
    manifests::are_applied_once(&scene, directory.trim());
    on_other_brokers(&scene);
    without_permissions(&scene);
    manifests::are_left_to_their_manager(&scene);

    scene.fill("inheriting", &[("segment.ms", DAY)], 10 * DAY, 100);
    scene.commit("inheriting", 300);
    scene.run(&default, 2, "inheriting");
}

fn on_other_brokers(scene: &Scene) {
    let service = scene
        .runtime
        .block_on(async { StandIn::start(scene.kafka.bootstrap(), Quirks::confluent_cloud()) });
    std::fs::write(scene.shell.join("my client.properties"), "client.id=apply\n").unwrap();
    let raise = format!(
        "TIDEMARK_KAFKA={} tidemark apply --command-config 'my client.properties' --topic views --set retention.ms=40d --yes",
        service.bootstrap()
    );
    let before = scene.overrides("views");
    scene.run(&raise, 1, "add --assume-apache-kafka");
    assert_eq!(scene.overrides("views"), before);
    let printed = scene.run(
        &format!("{raise} --assume-apache-kafka"),
        0,
        "is in force and verified",
    );
    // The way back needs no variable.
    scene.run(
        commands(&printed)[0],
        0,
        "--command-config 'my client.properties' --assume-apache-kafka",
    );
    assert_eq!(scene.overrides("views"), before);
}

fn without_permissions(scene: &Scene) {
    let acl = "--add --allow-principal User:* --operation Read --operation DescribeConfigs --topic clicks";
    tool_on(scene.kafka.bootstrap(), "org.apache.kafka.tools.AclCommand")
        .args(acl.split(' '))
        .run();
    let apply = |set: &str| format!("tidemark apply --kafka localhost:9092 --topic clicks --set {set} --yes");
    scene.shell.until(
        "tidemark plan --kafka localhost:9092 --topic clicks --set retention.ms=20d",
        "takes AlterConfigs",
    );
    for set in ["retention.ms=20d", "retention.ms=40d"] {
        scene.run(&apply(set), 1, "--operation AlterConfigs");
    }
    // It does not wait for the margin to find that out.
    scene.run(&apply("trim.olderThan=0s --headroom 1h"), 1, "--operation Delete");
    assert_eq!(
        (scene.overrides("clicks").len(), scene.log_start("clicks")),
        (1, 700)
    );
}

fn change_settings(scene: &Scene, change: &str) {
    // Old and new records get segments of their own.
    scene.fill("shop.carts", &[("segment.ms", DAY)], 10 * DAY, 100);
    scene.fill(
        "shop.orders",
        &[("segment.ms", DAY), ("retention.ms", 20 * DAY)],
        10 * DAY,
        100,
    );
    let all = || ["shop.carts", "shop.orders"].map(|topic| scene.overrides(topic));
    let before = all();
    scene.run(change, 1, "add --yes");
    let moves_back = || scene.commit("shop.orders", 300);
    scene.confirm(
        change,
        moves_back,
        2,
        &["is blocked (SlowReader)", "Nothing was applied"],
    );
    scene.run(
        &format!("{change} --yes"),
        2,
        "--skip-blocked applies the rest: 1 topic",
    );
    assert_eq!(all(), before);

    scene.commit("shop.orders", 700);
    let said = [
        "may set its settings back",
        "shop.orders: retention.ms=7d is in force and verified",
    ];
    let printed = scene.confirm(change, || {}, 0, &said);
    assert_eq!(
        all().map(|found| found["retention.ms"].clone()),
        [7 * DAY; 2].map(|ms| ms.to_string())
    );
    let restore = commands(&printed);
    assert_eq!(restore.len(), 2);
    scene.run(
        &restore.join("\n"),
        0,
        "shop.carts: retention.ms=default is in force",
    );
    assert_eq!(all(), before);

    // The interrupt comes between the write and its verification.
    let lowering = "tidemark apply --kafka localhost:9092 --topic shop.orders --set retention.ms=15d --yes";
    let mut applying = scene.shell.serve(lowering);
    until("the write", TIMEOUT, || {
        scene.overrides("shop.orders") != before[1]
    });
    applying.signal(Signal::INT);
    assert_eq!(applying.wait(TIMEOUT).code(), Some(0), "{}", applying.log());
    assert!(
        applying.log().contains("is in force and verified"),
        "{}",
        applying.log()
    );

    let internal =
        "tidemark apply --kafka localhost:9092 --topic __consumer_offsets --set segment.ms=1d --yes";
    scene.run(internal, 1, "is an internal topic");
}

fn free_the_disk(scene: &Scene, volume: &Volume) {
    for topic in ["clicks", "views"] {
        scene.fill(topic, &[("segment.bytes", MIB)], 2 * HOUR, 20_000);
    }
    let free = || file_system(volume.path()).unwrap().free_bytes as i64;
    let free_before = free();
    // The tests of the operator take the other steps.
    let [look, trim, _, _, _] = steps("how-to/full-disk.md");
    let directory = || {
        let printed = scene.shell.run(&format!("{} -o json", look.trim()));
        serde_json::from_str::<Value>(&printed).unwrap()["directories"][0].take()
    };
    let found = directory();
    let mebibytes = |value: &Value| value.as_i64().unwrap() / MIB;
    assert_eq!(found["path"], volume.path().to_str().unwrap());
    let figures = ["totalBytes", "logBytes", "estimatedReadBytes"].map(|figure| mebibytes(&found[figure]));
    assert_eq!(figures, [48, 38, 26], "{found}");
    assert!(
        (mebibytes(&found["freeBytes"]) - free_before / MIB).abs() <= 1,
        "{found}"
    );
    let promised = found["estimatedSavingBytes"].as_i64().unwrap();
    assert!(promised > 24 * MIB, "{found}");

    let printed = scene.run(&look, 0, "CAN FREE");
    let [advised] = commands(&printed)[..] else {
        panic!("{printed}")
    };
    let written = trim.replace("localhost:9092", scene.kafka.bootstrap());
    assert_eq!(advised, written.trim());
    std::fs::write(
        scene.shell.join("readers.yaml"),
        "- {topics: [views], minAge: 1d}\n",
    )
    .unwrap();
    let kept = scene.run(
        &format!("{} --readers readers.yaml", look.trim()),
        0,
        "--topic clicks --set",
    );
    assert!(!kept.contains("--topic views"));

    let chosen = format!("{} 'v*' --trim-older-than 30m", look.trim());
    let chosen = scene.run(&chosen, 0, "--topic views --set trim.olderThan=30m");
    assert!(!chosen.contains("clicks"));

    let said = [
        "Watching the readers for",
        "clicks: deleted 700 records",
        "read by group billing: partition 0 offsets 0-699",
        "The disks show it in about 2s",
    ];
    scene.confirm(&trim, || {}, 0, &said);
    until("the space to be free", TIMEOUT, || {
        free() - free_before >= promised
    });
    // The reader finds all that it has not read.
    assert_eq!(
        ["clicks", "views"].map(|topic| scene.log_start(topic)),
        [700, 700]
    );
    assert_eq!(scene.overrides("clicks").len(), 1);
    let printed = scene.run(&look, 0, "CAN FREE");
    assert_eq!(commands(&printed), [""; 0]);
}
