//! Ten days of a nightly job and of a service under `tidemark run`, with hourly segments and default flags. Time passes between restarts.
use serde_json::{Value, json};
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_protocol::client::{Client, ClientRecord};
use tokio::runtime::Runtime;

use crate::support::process::Start;
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, tidemark};
use crate::support::wait::{TIMEOUT, eventually};

const STEP_MS: i64 = 8 * 3_600_000;
/// `nightly` reads the first, and `service` the second.
const TOPICS: [&str; 2] = ["orders", "clicks"];

struct Site {
    run: Tidemark,
    home: TempDir,
    runtime: Runtime,
    /// Each step appends one record to each topic.
    steps: i64,
}

fn run_after(steps: i64) -> Start {
    let clock = format!("clock::skipped_ms=return({})", steps * STEP_MS);
    tidemark(["run", "--topics", "topics"]).env("FAILPOINTS", clock)
}

impl Site {
    fn declare(&self, retention: &str) {
        for name in TOPICS {
            let manifest = json!({"apiVersion": "tidemark.dev/v1alpha1", "kind": "Topic", "metadata": {"name": name},
                "spec": {"config": {"retention.ms": retention, "segment.ms": "1h"}}});
            std::fs::write(self.home.join("next"), manifest.to_string()).unwrap();
            std::fs::rename(
                self.home.join("next"),
                self.home.join(format!("topics/{name}.yaml")),
            )
            .unwrap();
        }
    }

    /// Waits for the reason of `Ready` and the retention in force, and returns the status.
    #[track_caller]
    fn ready(&self, name: &str, reason: &str, retention: &str) -> Value {
        let file = self.home.join(format!("data/status/default/{name}.yaml"));
        eventually(
            &format!("{name} to be {reason} in step {}", self.steps),
            TIMEOUT,
            || {
                let text = std::fs::read_to_string(&file).unwrap_or_default();
                let status = serde_saphyr::from_str::<Value>(&text).unwrap_or_default()["status"].take();
                let mut conditions = status["conditions"].as_array().into_iter().flatten();
                let has_reason = conditions.any(|one| one["type"] == "Ready" && one["reason"] == reason);
                (has_reason && status["retention"] == retention)
                    .then_some(status)
                    .ok_or(text)
            },
        )
    }

    fn client(&self) -> Client {
        self.runtime
            .block_on(Client::connect(self.run.bootstrap(), "test"))
            .unwrap()
    }

    fn log_start(&self, topic: &str) -> i64 {
        self.run.get(&format!("/v1/topics/{topic}"))["partitions"][0]["logStart"]
            .as_i64()
            .unwrap()
    }

    fn catch_up(&self, group: &str, topic: &str) {
        self.runtime
            .block_on(self.client().commit(group, topic, 0, self.steps))
            .unwrap();
    }

    /// A record comes, the service reads it, and the process is killed and starts eight hours later.
    fn step(&mut self) {
        let record = [ClientRecord::new(
            SystemClock::new().wall_ms() + self.steps * STEP_MS,
            "an order",
        )];
        for topic in TOPICS {
            self.runtime
                .block_on(self.client().produce(topic, 0, &record))
                .unwrap();
        }
        self.steps += 1;
        self.catch_up("service", "clicks");
        self.run.kill();
        self.run.change(run_after(self.steps), &[]);
        self.run.start_again();
        self.run.pass();
    }
}

#[test]
fn a_nightly_job_gets_every_record_and_a_service_has_its_space_freed() {
    let home = TempDir::new("nightly");
    std::fs::create_dir(home.join("topics")).unwrap();
    let (run, runtime) = (
        Tidemark::engine_by(run_after(0), home.path(), &[]),
        Runtime::new().unwrap(),
    );
    let mut site = Site {
        run,
        home,
        runtime,
        steps: 0,
    };
    site.declare("7d");
    for name in TOPICS {
        site.ready(name, "Applied", "7d");
    }
    site.catch_up("nightly", "orders");

    for night in 1..=10 {
        let read = site.steps;
        for _ in 0..3 {
            site.step();
        }
        if night == 1 {
            site.declare("12h");
        }
        let status = site.ready("orders", "SlowReader", "7d");
        assert!(site.log_start("orders") <= read, "night {night}: {status}");
        assert_eq!(
            status["probation"]["blockedUntil"].is_string(),
            night > 2,
            "{status}"
        );
        site.catch_up("nightly", "orders");
        if night <= 2 {
            site.ready("orders", "Applied", "12h");
        } else {
            site.run.pass();
            assert!(
                site.run.get("/v1/topics/orders")["pending"].is_object(),
                "night {night}"
            );
        }
        site.ready("clicks", "Applied", "12h");
        assert!(
            night == 1 || site.steps - site.log_start("clicks") <= 3,
            "night {night}"
        );
        if night == 1 {
            let shown = tidemark(["status", "--control", site.run.control()])
                .directory(site.home.path())
                .run();
            assert!(shown.contains("on probation until"), "{shown}");
        }
    }
}
