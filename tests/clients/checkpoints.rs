//! The page on readers that keep their position elsewhere: a group without members holds trim and lowerings.
use serde_json::Value;
use tidemark_protocol::client::{Client, ClientRecord};

use crate::support::documentation::{self, overlay, steps};
use crate::support::peers;
use crate::support::process::{ProcessGuard, Start};
use crate::support::shell::{Shell, ends_with};
use crate::support::tidemark::request;
use crate::support::wait::{TIMEOUT, eventually, until};

const DAY_MS: i64 = 86_400_000;

/// The Topic of the page, with a segment of 100 records for each of the last ten days.
fn ten_days_of_events(shell: &Shell) -> ProcessGuard {
    std::fs::write(shell.join("events.yaml"), overlay("events.yaml")).unwrap();
    let running = shell.serve_engine("tidemark run --topics events.yaml --check-interval 1s");
    shell.until("tidemark status events", "Applied");
    produce(shell, (1..=10).rev());
    running
}

fn produce(shell: &Shell, days_ago: impl Iterator<Item = i64>) {
    let now = jiff::Timestamp::now().as_millisecond();
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let mut client = Client::connect(&shell.kafka, "checkpoints").await.unwrap();
        for day in days_ago {
            let records = vec![ClientRecord::new(now - day * DAY_MS - DAY_MS / 2, "x"); 100];
            client.produce("events", 0, &records).await.unwrap();
        }
    });
}

fn control(shell: &Shell, method: &str, path: &str) -> Value {
    request(&shell.control, method, path, None, None)
        .unwrap()
        .json(200)
}

fn log_start_after_a_pass(shell: &Shell) -> i64 {
    control(shell, "POST", "/v1/retention/pass");
    control(shell, "GET", "/v1/topics/events")["partitions"][0]["logStart"]
        .as_i64()
        .unwrap()
}

#[test]
fn a_checkpoint_group_blocks_a_lowering_and_holds_trim() {
    let shell = Shell::new("checkpoint");
    let _running = ten_days_of_events(&shell);
    let [commit] = steps("how-to/checkpoints.md");
    let tool = format!(
        "kafka-consumer-groups.sh() {{ java -XX:TieredStopAtLevel=1 -cp '{}/*' {} --timeout 240000 \"$@\"; }}",
        peers::folder("kafka").display(),
        crate::support::kafka::CONSUMER_GROUPS
    );
    let lower = shell.start("sed s/30d/5d/ events.yaml | tidemark plan -f -");

    ends_with(&lower, 2, "warehouse-checkpoint").unwrap();
    assert_eq!(log_start_after_a_pass(&shell), 0);

    assert!(
        shell
            .run(&format!("{tool}\n{commit}"))
            .contains("warehouse-checkpoint")
    );
    until("trim to reach the checkpoint", TIMEOUT, || {
        log_start_after_a_pass(&shell) > 0
    });
    assert_eq!(log_start_after_a_pass(&shell), 200);
    ends_with(&lower, 2, "would lose 350 unread records on partition 0").unwrap();

    shell.run(&format!("{tool}\n{}", commit.replace("250", "1000")));
    until("trim to reach the floor", TIMEOUT, || {
        log_start_after_a_pass(&shell) > 200
    });
    assert_eq!(log_start_after_a_pass(&shell), 800);
    ends_with(&lower, 0, "").unwrap();
}

#[test]
#[ignore = "long: needs Spark"]
fn sparks_listener_commits_each_finished_batch() {
    let shell = Shell::new("spark");
    let _running = ten_days_of_events(&shell);
    let blocks = documentation::blocks().into_iter();
    for block in blocks.filter(|block| block.page.ends_with("/checkpoints.md") && block.info == "python") {
        let name = block.text.lines().next().unwrap().trim_start_matches("# ");
        std::fs::write(
            shell.join(name),
            block.text.replace("127.0.0.1:9092", &shell.kafka),
        )
        .unwrap();
    }
    let job = Start::new("spark", peers::folder("python").join("bin/python"))
        .arg("job.py")
        .directory(shell.join(""))
        .env("PYTHONPATH", peers::folder("spark").join("python"))
        .env("SPARK_LOCAL_IP", "127.0.0.1")
        .env("SPARK_LOCAL_DIRS", shell.join("scratch"))
        .env(
            "PYSPARK_SUBMIT_ARGS",
            "--master local[1] --conf spark.ui.enabled=false --driver-java-options -XX:TieredStopAtLevel=1 pyspark-shell",
        );
    let position = || {
        let list = control(&shell, "GET", "/v1/topics/events/readers");
        let mut readers = list["readers"].as_array().unwrap().iter();
        let group = readers.find(|reader| reader["name"] == "warehouse-checkpoint");
        group.unwrap()["positions"][0].clone()
    };

    // The second run restores from the checkpoint of the first, which was killed.
    for end in [1_000, 1_100] {
        let mut spark = job.spawn(&shell.join(""));
        let committed = eventually("the checkpoint to reach the log end", 2 * TIMEOUT, || {
            spark.must_run()?;
            let position = position();
            (position["position"] == end)
                .then_some(position)
                .ok_or_else(|| spark.log_tail(20))
        });
        until("the idle query to renew its commit", TIMEOUT, || {
            position()["updatedMs"] != committed["updatedMs"]
        });
        spark.kill();
        produce(&shell, std::iter::once(0));
    }
}
