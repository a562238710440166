//! Kafka Connect in distributed mode, which keeps its configuration, status and offsets in compacted topics.
use std::fmt::Write as _;
use std::path::Path;

use serde_json::{Value, json};

use super::counting::{Counting, Guarantee, Input};
use super::{TIMEOUT, kafka_jvm};
use crate::broker::Broker;
use crate::support::peers::source;
use crate::support::ports::free_port;
use crate::support::process::{ProcessGuard, Start};
use crate::support::tidemark::request;
use crate::support::wait::eventually;

#[derive(Debug)]
pub struct Worker {
    pub start: Start,
    rest: String,
}

impl Worker {
    /// Writes its settings to `home`: those of `worker.properties`, and `more`.
    pub fn prepare(home: &Path, bootstrap: &str, guarantee: Guarantee, more: &str) -> Self {
        let rest = format!("127.0.0.1:{}", free_port());
        let mut settings =
            std::fs::read_to_string(source("tests/clients/applications/worker.properties")).unwrap();
        writeln!(
            settings,
            "bootstrap.servers={bootstrap}\nlisteners=http://{rest}\n{more}"
        )
        .unwrap();
        if guarantee == Guarantee::ExactlyOnce {
            settings.push_str("exactly.once.source.support=enabled\n");
        }
        let file = home.join("worker.properties");
        std::fs::write(&file, settings).unwrap();
        let start = kafka_jvm("connect", &[])
            .arg("org.apache.kafka.connect.cli.ConnectDistributed")
            .arg(file);
        Self { start, rest }
    }

    /// Only once: after a restart the worker must find the connector in its topic.
    pub fn add_connector(&self, process: &mut ProcessGuard, config: &Value) {
        eventually("the worker to take the connector", TIMEOUT, || {
            process.must_run()?;
            let body = config.to_string();
            match request(&self.rest, "PUT", "/connectors/source/config", None, Some(&body)) {
                Ok(reply) if reply.status < 300 => Ok(()),
                Ok(reply) => Err(format!("{} {}", reply.status, reply.body)),
                Err(error) => Err(error.to_string()),
            }
        });
    }
}

fn count(guarantee: Guarantee) {
    let counting = Counting::new(Broker::start(), guarantee, Input::File);
    let worker = Worker::prepare(counting.home(), counting.bootstrap(), guarantee, "");
    let mut process = counting.spawn(&worker.start);
    let config = json!({"connector.class": "CountingSource", "transaction.boundary": "connector"});
    worker.add_connector(&mut process, &config);
    counting.run(process, &worker.start, Some("connect-offsets"), |_| {});
}

#[test]
fn at_least_once() {
    count(Guarantee::AtLeastOnce);
}

#[test]
fn exactly_once() {
    count(Guarantee::ExactlyOnce);
}
