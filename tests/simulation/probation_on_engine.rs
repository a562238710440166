//! Ten days of a nightly job and of a service, on the real engine under the real reconciler, with default settings.
use tidemark_protocol::client::{Client, ClientRecord};
use tidemark_simulation::engine::{Manifest, Pod};
use tidemark_simulation::log::{DAY_MS, RETENTION_MS, SEGMENT_MS};
use tidemark_simulation::{Breach, Defence, Setup, engine};

use crate::ten_days::HOUR_MS;

const TOPIC: &str = "orders";

fn manifest(retention_ms: i64) -> Manifest {
    let mut manifest = Manifest::new(1);
    manifest.readers = Default::default();
    manifest.config.topic = [(RETENTION_MS, retention_ms), (SEGMENT_MS, HOUR_MS)]
        .map(|(key, value)| (key.to_owned(), value.to_string()))
        .into();
    manifest
}

fn ready(pod: &Pod) -> (String, String) {
    let ready = pod.topic().unwrap().condition("Ready").unwrap();
    (ready.reason.clone(), ready.message.clone())
}

struct Story {
    pod: Pod,
    /// The offset after the last record that was written, and after the last that was read.
    end: i64,
    read: i64,
}

impl Story {
    async fn start() -> Self {
        let (pod, end, read) = (Pod::start(&manifest(7 * DAY_MS)).await, 0, 0);
        Self { pod, end, read }
    }

    async fn client(&self) -> Client {
        Client::connect(self.pod.bootstrap(), "test").await.unwrap()
    }

    /// A record comes, and two hours pass.
    async fn two_hours(&mut self) {
        let record = [ClientRecord::new(self.pod.now_ms(), "an order")];
        self.end = self.client().await.produce(TOPIC, 0, &record).await.unwrap() + 1;
        self.pod.wait(2 * HOUR_MS).await;
    }

    /// The group reads all records. A fetch below the log start fails.
    async fn run(&mut self, group: &str) {
        let log_start = self.pod.observe().await.partitions[0].log_start;
        assert!(
            log_start <= self.read,
            "{group} has lost {}..{log_start}",
            self.read
        );
        self.read = self.end;
        self.client()
            .await
            .commit(group, TOPIC, 0, self.end)
            .await
            .unwrap();
        self.pod.wait(1).await;
    }

    async fn day(&mut self) {
        for _ in 0..12 {
            self.two_hours().await;
        }
    }
}

#[tokio::test]
async fn a_nightly_job_gets_every_record_and_the_reason_settles() {
    let mut story = Story::start().await;
    story.run("nightly").await;
    story.day().await;
    story.pod.edit(&manifest(12 * HOUR_MS)).await;
    assert_eq!(ready(&story.pod).0, "SlowReader");
    let mut after_runs = Vec::new();
    for night in 1..=10 {
        story.run("nightly").await;
        after_runs.push(ready(&story.pod).0);
        if night % 3 == 1 {
            story.pod.crash().await;
        }
        story.day().await;
        let (reason, message) = ready(&story.pod);
        assert_eq!(reason, "SlowReader", "night {night}");
        assert!(
            message.contains("group nightly needed its unread records for at least 1d"),
            "{message}"
        );
        assert_eq!(message.contains("stays blocked until"), night > 1, "{message}");
    }
    assert_eq!(after_runs[..2], ["Applied"; 2]);
    assert_eq!(after_runs[2..], ["SlowReader"; 8]);

    // The job becomes one that runs every two hours.
    story.run("nightly").await;
    let mut hours = 0;
    while ready(&story.pod).0 == "SlowReader" {
        story.two_hours().await;
        story.run("nightly").await;
        hours += 2;
        assert!(hours <= 8 * 24 + 4);
    }
    assert!(hours >= 8 * 24, "{hours}");
    story.pod.stop().await;
}

#[tokio::test]
async fn a_service_that_keeps_up_has_its_space_freed_and_stays_ready() {
    let mut story = Story::start().await;
    for hours in (2..=10 * 24).step_by(2) {
        if hours == 24 {
            story.pod.edit(&manifest(12 * HOUR_MS)).await;
        }
        story.two_hours().await;
        story.run("service").await;
        let topic = story.pod.observe().await;
        assert_eq!(ready(&story.pod).0, "Applied");
        assert!(
            hours < 24 || story.end - topic.partitions[0].log_start <= 6,
            "{topic:?}"
        );
        let status = story.pod.topic().unwrap().status.as_ref().unwrap();
        assert_eq!(
            status.probation.is_some(),
            (24..22 + 8 * 24).contains(&hours),
            "{hours}"
        );
    }
    story.pod.stop().await;
}

#[test]
fn without_probation_the_search_finds_a_loss() {
    let has_loss = |seed: &u64| {
        let setup = Setup {
            seed: *seed,
            without: Some(Defence::Probation),
            is_traced: false,
        };
        engine::play(setup)
            .violation
            .is_some_and(|found| found.breach == Breach::LostOnProbation)
    };
    let seed = (1..200).find(has_loss).expect("a history that needs the defence");
    eprintln!("seed {seed}");
    engine::play(Setup::traced(seed)).assert_sound("with the defence");
}
