//! A volume that producers have filled to its last block, while every partition is in its first segment. Each step that
//! is advised has to work without a write.
use futures::StreamExt as _;
use serde_json::Value;
use tidemark_core::contract::EventKind;
use tidemark_core::storage::Storage as _;

use crate::scene::{Desired, Scene, T};

#[tokio::test(flavor = "multi_thread")]
async fn a_topic_with_a_size_limit_comes_with_what_all_topics_can_take() {
    let mut scene = Scene::new().await;
    let limited = Desired::new().set("internal.segment.bytes", 1_000);
    scene
        .apply("a", &limited.clone().set("retention.bytes", 10_000))
        .await;
    scene
        .apply("b", &limited.set("retention.bytes", 20_000).partitions(2))
        .await;
    scene.apply("c", &Desired::new()).await;
    scene.segment("c", 0, 1, T).await;
    let topic: Value = scene.control.get("/v1/topics/a").await.unwrap();
    let demand =
        serde_json::json!({"worstCaseBytes": 53_000, "segmentBytes": 3_000, "unlimitedPartitions": 1});
    assert_eq!(topic["volumeDemand"], demand);

    // The sum follows every change, also back from one that no number can hold.
    let huge = Desired::new().set("retention.bytes", i64::MAX).partitions(2);
    for name in ["b", "c"] {
        scene.apply(name, &huge).await;
    }
    let topic: Value = scene.control.get("/v1/topics/a").await.unwrap();
    assert_eq!(topic["volumeDemand"]["worstCaseBytes"], i64::MAX);
    scene.apply("b", &Desired::new().partitions(2)).await;
    scene.apply("c", &Desired::new().partitions(2)).await;
    let demand =
        serde_json::json!({"worstCaseBytes": 11_000, "segmentBytes": 1_000, "unlimitedPartitions": 4});
    for _ in 0..2 {
        let topic: Value = scene.control.get("/v1/topics/a").await.unwrap();
        assert_eq!(topic["volumeDemand"], demand);
        scene.restart(|_| {}).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_topic_wakes_another_only_if_they_no_longer_fit() {
    let mut scene = Scene::new().await;
    let limited = |bytes: i64| Desired::new().set("retention.bytes", bytes);
    scene.apply("first", &limited(10_000)).await;
    scene.engine.tick().await;
    let mut events = scene.control.watch().await.unwrap();
    let mut wakes_of_first_by = async |name: &str, desired: Desired| {
        scene.apply(name, &desired).await;
        scene.engine.tick().await;
        let marker = format!("after-{name}");
        scene.apply(&marker, &Desired::new()).await;
        let mut wakes = 0;
        loop {
            match events.next().await.unwrap().unwrap() {
                event if event.topic == marker && event.kind == EventKind::TopicCreated => return wakes,
                event => wakes += usize::from(event.topic == "first"),
            }
        }
    };
    for name in ["a", "b", "c"] {
        assert_eq!(wakes_of_first_by(name, limited(50_000)).await, 0);
    }
    assert_eq!(wakes_of_first_by("huge", limited(1 << 60)).await, 1);
    assert_eq!(wakes_of_first_by("further", limited(1 << 50)).await, 0);
    // The warning names the largest.
    assert_eq!(wakes_of_first_by("largest", limited(1 << 61)).await, 1);
}

mod needs_root {
    use std::io::Write as _;

    use serde_json::Value;
    use tidemark_core::capacity::{FULL_VOLUME_STEPS, FULL_VOLUME_STEPS_BELOW};
    use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
    use tidemark_protocol::client::{Client, ClientError, ClientRecord};

    use crate::support::ports::free_port;
    use crate::support::shell::ends_with;
    use crate::support::temp::TempDir;
    use crate::support::tidemark::{Tidemark, request, tidemark};
    use crate::support::volume::Volume;
    use crate::support::wait::{TIMEOUT, eventually};

    const PARTITIONS: i32 = 3;

    /// `tidemark run` on a volume of its own, with the manifests elsewhere.
    struct Site {
        run: Tidemark,
        console: String,
        volume: Volume,
        runtime: tokio::runtime::Runtime,
        home: TempDir,
    }

    impl Site {
        fn start(mount: impl FnOnce(&TempDir) -> Volume) -> Self {
            let home = TempDir::new("full-volume");
            let volume = mount(&home);
            let console = format!("127.0.0.1:{}", free_port());
            Self {
                run: Tidemark::run(
                    home.path(),
                    &["--durability", "interval=1s", "--console", &console],
                ),
                console,
                volume,
                runtime: tokio::runtime::Runtime::new().unwrap(),
                home,
            }
        }

        /// Writes a manifest that `run` does not see.
        fn draft(&self, name: &str, spec: &str) -> std::path::PathBuf {
            let head = "apiVersion: tidemark.dev/v1alpha1\nkind: Topic";
            let manifest =
                format!("{head}\nmetadata: {{name: {name}}}\nspec: {{partitions: {PARTITIONS}, {spec}}}\n");
            let draft = self.home.join("draft.yaml");
            std::fs::write(&draft, manifest).unwrap();
            draft
        }

        fn declare(&self, name: &str, spec: &str) {
            std::fs::rename(
                self.draft(name, spec),
                self.home.join(format!("topics/{name}.yaml")),
            )
            .unwrap();
        }

        fn ask(&self, line: &str) -> String {
            tidemark(line.split(' '))
                .args(["--control", self.run.control()])
                .run()
        }

        /// Waits until the status file of a Topic has this condition, and answers its message.
        fn condition(&self, name: &str, kind: &str, reason: &str, part: &str) -> String {
            let status = tidemark(["status", name, "-o", "json", "--data"]).arg(self.run.data());
            eventually(&format!("{kind} of {name} to be {reason}"), TIMEOUT, || {
                let all: Value = serde_json::from_slice(&status.output().stdout).unwrap_or_default();
                let topic = all.pointer("/items/0").unwrap_or(&all);
                let conditions = topic["status"]["conditions"].as_array().into_iter().flatten();
                let mut found = conditions.filter(|one| one["type"] == kind && one["reason"] == reason);
                let message = found.next().and_then(|one| one["message"].as_str());
                let message = message.filter(|message| message.contains(part));
                message.map(str::to_owned).ok_or_else(|| all.to_string())
            })
        }

        /// Ten records of 50 kB.
        fn produce(&self, topic: &str, partition: i32) -> Result<i64, ClientError> {
            self.produce_aged(topic, partition, 0)
        }

        fn produce_aged(&self, topic: &str, partition: i32, age_ms: i64) -> Result<i64, ClientError> {
            let record = ClientRecord {
                key: Some("key".into()),
                ..ClientRecord::new(SystemClock::new().wall_ms() - age_ms, vec![b'v'; 50_000])
            };
            let records = vec![record; 10];
            self.runtime.block_on(async {
                let mut client = Client::connect(self.run.bootstrap(), "producer").await?;
                client.produce(topic, partition, &records).await
            })
        }

        /// Forty records on each partition, and then no byte left.
        fn fill(&self, topic: &str) {
            for partition in 0..PARTITIONS {
                for _ in 0..4 {
                    eventually("a write", TIMEOUT, || self.produce(topic, partition));
                }
            }
            // XFS goes on reporting a few free blocks, and keeps some for a file until it is closed.
            for name in ["filler", "rest"] {
                let mut file = std::fs::File::create(self.volume.path().join(name));
                for size in [1 << 20, 1 << 12, 1] {
                    while file
                        .as_mut()
                        .is_ok_and(|file| file.write_all(&vec![0; size]).is_ok())
                    {}
                }
            }
            eventually("the volume to be full", TIMEOUT, || {
                let health = self.run.get(&format!("/v1/topics/{topic}"))["health"].to_string();
                health.contains(FULL_VOLUME_STEPS).then_some(()).ok_or(health)
            });
            self.produce(topic, 0).unwrap_err();
        }

        fn commit(&self, topic: &str, offset: i64) {
            self.runtime.block_on(async {
                let mut client = Client::connect(self.run.bootstrap(), "billing").await.unwrap();
                for partition in 0..PARTITIONS {
                    client.commit("billing", topic, partition, offset).await.unwrap();
                }
            });
        }

        fn writes_again(&self, topic: &str) {
            assert_eq!(eventually("a write", TIMEOUT, || self.produce(topic, 0)), 40);
        }
    }

    fn on_tmpfs(home: &TempDir) -> Volume {
        Volume::on(&home.join("data"), 32)
    }

    fn a_reader_catches_up_and_trim_frees_the_volume(mut site: Site) {
        let limit = "config: {retention.bytes: 3Mi}";
        site.declare("t", limit);
        site.condition(
            "t",
            "CapacityOk",
            "WorstCaseExceedsVolume",
            "its segments alone can take 3.0 GiB",
        );
        site.commit("t", 0);
        site.fill("t");
        site.commit("t", 39);
        let behind = site.ask("topics");
        assert!(
            behind.contains(FULL_VOLUME_STEPS_BELOW) && !behind.contains("tidemark topics"),
            "{behind}"
        );
        assert!(behind.contains("next: let group billing catch up"), "{behind}");
        assert!(
            !behind.contains("segment.ms") && !behind.contains("raise"),
            "{behind}"
        );

        site.commit("t", 40);
        let read = site.ask("topics");
        assert!(
            read.contains("set `spec.trim.olderThan=0s` and `spec.trim.readFor=10s` in the Topic"),
            "{read}"
        );
        assert!(read.contains("it empties 3 partitions"), "{read}");
        let page = request(&site.console, "GET", "/disks", None, None).unwrap().body;
        for part in [
            "the volume is full",
            "What frees space",
            "it empties 3 partitions",
        ] {
            assert!(page.contains(part), "{part}: {page}");
        }
        let trimmed = format!("{limit}, trim: {{olderThan: 0s, readFor: 10s}}");
        let plan = tidemark(["plan", "-f"]).arg(site.draft("t", &trimmed));
        ends_with(&plan.args(["--control", site.run.control()]), 0, "trim").unwrap();
        site.declare("t", &trimmed);
        site.writes_again("t");
        site.run.kill();
        site.run.start_again();
        assert_eq!(site.run.get("/v1/topics/t")["health"]["reason"], "Healthy");
        assert!(site.produce("t", 1).unwrap() >= 40);
    }

    #[test]
    #[ignore = "needs root, to mount a small volume"]
    fn trim_frees_a_full_tmpfs() {
        a_reader_catches_up_and_trim_frees_the_volume(Site::start(on_tmpfs));
    }

    #[test]
    #[ignore = "needs root, to mount a small volume"]
    fn the_last_resort_frees_a_volume_that_a_stopped_group_holds_and_costs_what_it_offers() {
        let site = Site::start(on_tmpfs);
        let limits = |retention| format!("config: {{retention.ms: {retention}, segment.bytes: 1Mi}}");
        site.declare("t", &limits("30d"));
        site.condition("t", "Ready", "Applied", "");
        for partition in (0..PARTITIONS).flat_map(|partition| [partition; 8]) {
            site.produce_aged("t", partition, 2 * 24 * 3_600_000).unwrap();
        }
        site.commit("t", 0);
        site.fill("t");
        let shown = site
            .ask("topics")
            .split_whitespace()
            .collect::<Vec<_>>()
            .join(" ");
        let offer =
            "group billing would lose up to 240 records, or all 360 unread ones if it skips to the end";
        assert!(
            shown.contains(offer) && shown.contains("set `retention.ms=1d`"),
            "{shown}"
        );

        let (_, rest) = shown.split_once("add the annotation `").unwrap();
        let annotation = rest.split('`').next().unwrap();
        let draft = site.draft("t", &limits("1d"));
        let manifest = std::fs::read_to_string(&draft).unwrap();
        let manifest = manifest.replace(
            "{name: t}",
            &format!("{{name: t, annotations: {{{annotation}}}}}"),
        );
        std::fs::write(&draft, manifest).unwrap();
        std::fs::rename(draft, site.home.join("topics/t.yaml")).unwrap();
        assert_eq!(eventually("a write", TIMEOUT, || site.produce("t", 0)), 120);
        site.declare("t", &limits("30d"));
        site.condition("t", "Ready", "Applied", "");
        let topic = site.run.get("/v1/topics/t");
        let starts = topic["partitions"].as_array().unwrap().iter();
        assert_eq!(
            Vec::from_iter(starts.map(|one| one["logStart"].as_i64().unwrap())),
            [80; 3]
        );
        assert!(site.ask("topics").contains("--to-earliest"));
    }

    /// XFS cannot even create the empty files of the next segment.
    #[test]
    #[ignore = "needs root, to mount a small volume"]
    fn trim_frees_a_full_xfs() {
        let xfs = |home: &TempDir| Volume::on_disk(&home.join("data"), "xfs", &home.join("image"));
        a_reader_catches_up_and_trim_frees_the_volume(Site::start(xfs));
    }

    #[test]
    #[ignore = "needs root, to mount a small volume"]
    fn the_command_for_a_topic_without_readers_frees_the_volume() {
        let site = Site::start(on_tmpfs);
        site.run
            .http("PUT", "/v1/topics/t", Some(r#"{"partitions": 3}"#))
            .json(200);
        site.fill("t");
        let shown = site.ask("topics");
        assert!(shown.contains("it empties 3 partitions"), "{shown}");
        let (_, command) = shown.split_once(": tidemark apply ").unwrap();
        let arguments = command.lines().next().unwrap().split(' ');
        tidemark(["apply", "--yes"]).args(arguments).run();
        site.writes_again("t");
    }

    #[test]
    #[ignore = "needs root, to mount a small volume"]
    fn topics_that_fit_alone_do_not_fit_together_until_the_volume_has_grown() {
        let site = Site::start(on_tmpfs);
        let limits = "config: {retention.bytes: 5Mi, segment.bytes: 2Mi}";
        site.declare("a", limits);
        site.condition("a", "CapacityOk", "Fits", "worst case 21.0 MiB");
        site.declare("b", limits);
        for name in ["a", "b"] {
            site.condition(
                name,
                "CapacityOk",
                "WorstCaseExceedsVolume",
                "with all other topics that have retention.bytes, that exceeds",
            );
        }
        // The status of `b` follows the cause, although `b` is not edited and the sum stays too large.
        site.declare("a", "config: {retention.bytes: 6Mi, segment.bytes: 2Mi}");
        site.condition(
            "b",
            "CapacityOk",
            "WorstCaseExceedsVolume",
            "topic a can take the most",
        );
        site.declare("a", "config: {retention.bytes: 4608Ki, segment.bytes: 2Mi}");
        site.condition(
            "b",
            "CapacityOk",
            "WorstCaseExceedsVolume",
            "this topic can take the most",
        );
        site.fill("a");
        site.volume.grow(128);
        site.writes_again("a");
        site.condition("b", "CapacityOk", "Fits", "that fits on the volume of 128");
    }

    #[test]
    #[ignore = "needs root, to mount a small volume"]
    fn a_compacted_topic_is_advised_the_larger_volume_and_needs_no_more() {
        let site = Site::start(on_tmpfs);
        for (name, policy) in [("t", "compact"), ("mixed", "'compact,delete'")] {
            site.declare(name, &format!("config: {{cleanup.policy: {policy}}}"));
            site.condition(name, "Ready", "Applied", "");
        }
        for _ in 0..12 {
            site.produce("mixed", 0).unwrap();
        }
        site.fill("t");
        for name in ["t", "mixed"] {
            let shown = site.ask(&format!("topics {name}"));
            assert!(
                shown.contains("enlarge the volume: compaction skips the active segment"),
                "{shown}"
            );
            assert!(
                !shown.contains("cleaner") && !shown.contains("olderThan=0s"),
                "{shown}"
            );
        }
        site.volume.grow(128);
        site.writes_again("t");
        assert!(!site.ask("topics t").contains("enlarge"));
    }

    #[test]
    #[ignore = "needs root, to mount a small volume"]
    fn the_status_says_what_blocks_retention_until_its_cure_is_taken() {
        let site = Site::start(on_tmpfs);
        site.declare("t", "config: {retention.bytes: 1100Ki}");
        for _ in 0..3 {
            eventually("a write", TIMEOUT, || site.produce("t", 1));
        }
        let message = site.condition("t", "StorageHealthy", "Healthy", "partition 1: retention.bytes");
        assert!(message.contains("set segment.bytes"), "{message}");
        site.declare("t", "config: {retention.bytes: 1100Ki, segment.bytes: 1Mi}");
        site.condition("t", "CapacityOk", "Fits", "");
        site.produce("t", 1).unwrap();
        eventually("the status to drop it", TIMEOUT, || {
            let message = site.condition("t", "StorageHealthy", "Healthy", "");
            message.is_empty().then_some(()).ok_or(message)
        });
    }
}
