//! An engine that does not serve is not called ready: not while it reads its logs again after a crash, and
//! not while it hangs.
use std::path::Path;
use std::sync::Arc;

use rustix::process::Signal;
use tidemark_core::telemetry::clock::SystemClock;
use tidemark_operator::backend::engine::ControlClient;
use tidemark_operator::source::SourceReport;
use tidemark_operator::source::directory::{DirectorySettings, DirectorySource};

use tidemark_protocol::client::{Client, ClientRecord};

use crate::scene::{T, run};
use crate::support::power_loss::forget_flushes;
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, tidemark};
use crate::support::wait::{TIMEOUT, eventually};

const TOPIC: &str = "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {name: orders}\nspec: {config: {internal.segment.bytes: 3000}}\n";
const POINT: &str = "log::segment-read-again";

/// Waits until `tidemark status` has all these words.
fn status(home: &Path, wanted: &[&str]) {
    eventually(&format!("a status with {wanted:?}"), TIMEOUT, || {
        let output = tidemark(["status", "-o", "wide"]).directory(home).output();
        let printed = String::from_utf8_lossy(&output.stdout).into_owned();
        let all = wanted.iter().all(|words| printed.contains(words));
        if all { Ok(()) } else { Err(printed) }
    });
}

/// A `tidemark run` that was killed with three segments, none of which a recovery point covers.
fn killed_with_three_segments(home: &TempDir) -> Tidemark {
    std::fs::create_dir(home.join("topics")).unwrap();
    std::fs::write(home.join("topics/orders.yaml"), TOPIC).unwrap();
    let mut running = Tidemark::run(home.path(), &["--check-interval", "1h"]);
    status(home.path(), &["orders", "True", "Applied"]);
    run(async {
        let mut client = Client::connect(running.bootstrap(), "tests").await.unwrap();
        for _ in 0..3 {
            let record = ClientRecord::new(T, vec![b'v'; 2_000]);
            client.produce("orders", 0, &[record]).await.unwrap();
        }
    });
    running.kill();
    forget_flushes(&running.data());
    running
}

#[test]
fn a_start_that_reads_the_logs_again_says_how_far_it_is() {
    let home = TempDir::new("recovery");
    let mut running = killed_with_three_segments(&home);
    let topics = home.join("topics").display().to_string();
    let held = tidemark(["run", "--topics", &topics]).env("FAILPOINTS", format!("{POINT}=pause"));
    running.change(held, &[]);
    running.start_unready();
    let progress = "1 of 3 segments checked (2.0 KiB of 6.";
    eventually("the probe to say how far it is", TIMEOUT, || {
        let reply = tidemark_reply(&running)?;
        let right = reply.0 == 503 && reply.1.contains("Recovering") && reply.1.contains(progress);
        if right { Ok(()) } else { Err(format!("{reply:?}")) }
    });
    status(home.path(), &["orders", "False", "Recovering", progress]);
    assert_eq!(running.http("GET", "/healthz", None).status, 200, "it is alive");
    let metrics = running.http("GET", "/metrics", None).body;
    for series in [
        "tidemark_recovery_segments 3\n",
        "tidemark_recovery_checked_segments 1\n",
        "tidemark_operator_",
    ] {
        assert!(metrics.contains(series), "{series}: {metrics}");
    }
    let released = running.http("DELETE", &format!("/v1/failpoints/{POINT}"), None);
    assert_eq!(released.status, 204, "{}", released.body);
    running.wait_ready();
    let log = running.process().log();
    assert!(log.contains("recovering logs") && log.contains(progress), "{log}");
    status(home.path(), &["orders", "True", "Applied"]);
}

/// What `/readyz` answers; it may not listen yet.
fn tidemark_reply(running: &Tidemark) -> Result<(u16, String), String> {
    let reply = crate::support::tidemark::request(running.control(), "GET", "/readyz", None, None);
    reply
        .map(|reply| (reply.status, reply.body))
        .map_err(|error| error.to_string())
}

/// It cannot write that it does.
#[test]
fn the_status_command_sees_that_the_process_hangs() {
    let home = TempDir::new("hangs");
    std::fs::create_dir(home.join("topics")).unwrap();
    std::fs::write(home.join("topics/orders.yaml"), TOPIC).unwrap();
    let mut running = Tidemark::run(home.path(), &[]);
    status(home.path(), &["orders", "True", "Applied"]);
    running.process().signal(Signal::STOP);
    status(home.path(), &["orders", "Unknown", "EngineUnreachable"]);
    running.process().signal(Signal::CONT);
    status(home.path(), &["orders", "True", "Applied"]);
}

#[test]
fn a_topic_is_not_ready_while_its_engine_hangs() {
    let home = TempDir::new("hung-engine");
    let topics = home.join("topics");
    std::fs::create_dir(&topics).unwrap();
    std::fs::write(topics.join("orders.yaml"), TOPIC).unwrap();
    let mut engine = Tidemark::engine(home.path(), &[]);
    let client = Arc::new(ControlClient::new(engine.control(), None).unwrap());
    let (reported, mut reports) = tokio::sync::mpsc::unbounded_channel();
    let report = Arc::new(move |report| {
        if let SourceReport::Status { status, .. } = report {
            let ready = status.condition("Ready").unwrap();
            let _ended = reported.send(format!("{}/{}", ready.status, ready.reason));
        }
    });
    let settings = DirectorySettings::new(topics, home.join("status"));
    let source = DirectorySource::new(settings, client, Arc::new(SystemClock::new()), report);
    run(async {
        let stop = tokio_util::sync::CancellationToken::new();
        let reconciling = tokio::spawn(source.run(stop.clone()));
        for (signal, wanted) in [
            (Signal::CONT, "True/Applied"),
            (Signal::STOP, "Unknown/EngineUnreachable"),
            (Signal::CONT, "True/Applied"),
        ] {
            engine.process().signal(signal);
            let arrival = async { while reports.recv().await.unwrap() != wanted {} };
            tokio::time::timeout(TIMEOUT, arrival).await.expect(wanted);
        }
        stop.cancel();
        reconciling.await.unwrap();
    });
}

mod needs_root {
    use rustix::process::{Pid, kill_process};

    use super::*;
    use crate::support::process::Start;

    /// The kernel drops a signal to process 1 unless that has a handler.
    #[test]
    #[ignore = "needs root"]
    fn process_1_of_a_container_ends_at_a_sigterm_during_recovery() {
        let home = TempDir::new("process-1");
        let mut running = killed_with_three_segments(&home);
        for command in [&["engine"][..], &["run", "--topics", "topics"]] {
            let container = Start::new("tidemark", "unshare").args(["--pid", "--fork", "--kill-child"]);
            let held = tidemark(command).env("FAILPOINTS", format!("{POINT}=pause"));
            running.change(container.running(held), &[]);
            running.start_unready();
            eventually("the recovery to begin", TIMEOUT, || {
                match tidemark_reply(&running)? {
                    (_, body) if body.contains("1 of 3 segments") => Ok(()),
                    (_, body) => Err(body),
                }
            });
            let unshare = running.process().pid();
            let child = std::fs::read_to_string(format!("/proc/{unshare}/task/{unshare}/children")).unwrap();
            kill_process(
                Pid::from_raw(child.trim().parse().unwrap()).unwrap(),
                Signal::TERM,
            )
            .unwrap();
            assert_eq!(running.process().wait(TIMEOUT).code(), Some(143), "{command:?}");
            running.kill();
        }
    }
}
