//! The shipped rules in a Prometheus that scrapes `run --kafka` beside a broker, through restarts and a gap in the scrapes.
use std::collections::BTreeSet;

use rustix::process::Signal;
use serde_json::{Value, json};
use tidemark_kafka_client::ClusterClient as _;
use tidemark_protocol::admin::{ConfigEdit, ConfigOperation};

use super::markers::{MONTH, Poller, await_lag, transact};
use super::{HOUR, Site};
use crate::support::kafka::Kafka;
use crate::support::peers;
use crate::support::ports::free_port;
use crate::support::process::{ProcessGuard, Start};
use crate::support::shell::ends_with;
use crate::support::temp::TempDir;
use crate::support::tidemark::request;
use crate::support::wait::{TIMEOUT, eventually};

struct Prometheus {
    address: String,
    process: ProcessGuard,
    _home: TempDir,
}

impl Prometheus {
    fn scraping(target: &str) -> Self {
        let (home, address) = (TempDir::new("prometheus"), format!("127.0.0.1:{}", free_port()));
        let rules = std::fs::read_to_string(peers::source("deploy/monitoring/prometheusrule.yaml")).unwrap();
        let rules: Value = serde_saphyr::from_str(&rules).unwrap();
        std::fs::write(home.join("rules.yaml"), rules["spec"].to_string()).unwrap();
        let config = json!({
            "global": {"scrape_interval": "2s", "evaluation_interval": "2s"},
            "rule_files": ["rules.yaml"],
            "scrape_configs": [{"job_name": "run", "static_configs": [{"targets": [target]}]}],
        });
        std::fs::write(home.join("prometheus.yaml"), config.to_string()).unwrap();
        let process = Start::new("prometheus", peers::executable("prometheus"))
            .args(["--config.file=prometheus.yaml", "--storage.tsdb.path=data"])
            .arg(format!("--web.listen-address={address}"))
            .directory(home.path())
            .spawn(home.path());
        Self {
            address,
            process,
            _home: home,
        }
    }

    /// Waits until a query gives these series, each as its alert and its topic.
    #[track_caller]
    fn until(&self, query: &str, expected: &[&str]) {
        let path = format!(
            "/api/v1/query?query={}",
            String::from_iter(query.bytes().map(|byte| format!("%{byte:02x}")))
        );
        eventually(query, TIMEOUT, || {
            let reply =
                request(&self.address, "GET", &path, None, None).map_err(|error| error.to_string())?;
            let answer: Value = serde_json::from_str(&reply.body).map_err(|_| reply.body.clone())?;
            let series = answer["data"]["result"]
                .as_array()
                .ok_or(reply.body.clone())?
                .iter();
            let names = BTreeSet::from_iter(series.map(|one| {
                let labels = ["alertname", "topic"].map(|name| one["metric"][name].as_str());
                Vec::from_iter(labels.into_iter().flatten()).join(" ")
            }));
            let is_expected = names.iter().eq(expected);
            is_expected.then_some(()).ok_or(format!("{names:?}"))
        });
    }

    /// Waits until the rules have seen scrapes of the process that runs now, and expects the alerts that have ever fired.
    #[track_caller]
    fn assert_fired(&self, expected: &[&str]) {
        self.until("count_over_time((tidemark_cluster_up == 1)[10s:2s]) >= 5", &[""]);
        self.until(r#"max_over_time(ALERTS{alertstate="firing"}[1h])"#, expected);
    }
}

/// Waits until a poll has begun and ended since the call.
fn await_poll(site: &Site, run: &Poller, unread: &mut i32) {
    for _ in 0..2 {
        site.produce("clock", 0, [0]);
        *unread += 1;
        run.until_on("clock", "lag_records", "watch", *unread..=*unread);
    }
}

#[test]
fn a_transactional_application_raises_no_alert_and_each_loss_does() {
    const HEALTHY: &str = "payouts";
    let kafka = Kafka::start(&[]);
    let site = &Site::new(kafka.bootstrap());

    // Until the first transaction, the only offset of a log was a record.
    site.topic("first", 1, &[MONTH]);
    site.commit("billing", "first", 0, 0);
    site.produce("first", 0, [0, 0]);
    site.commit("billing", "first", 0, 1);
    site.delete_records("first", 2);
    ends_with(&site.command("readers first --below 1h"), 2, "lost 1").unwrap();

    let spec = json!({"config": {"retention.ms": "30d"}});
    site.topic(HEALTHY, 1, &[MONTH]);
    site.commit("billing", HEALTHY, 0, 0);
    let mut run = [Poller::start(site, "run --control", (HEALTHY, spec.clone()))];
    for (topic, position) in [("single", 2), ("resumed", 1), ("deleted", 3), ("lowered", 0)] {
        site.topic(topic, 1, &[MONTH]);
        site.produce(topic, 0, [2 * HOUR; 3]);
        site.leave_at(topic, topic, position);
        run[0].declare(topic, &spec);
    }
    site.topic("clock", 1, &[MONTH]);
    site.commit("watch", "clock", 0, 0);
    run[0].declare("clock", &spec);
    let (prometheus, unread) = (Prometheus::scraping(&run[0].address), &mut 0);

    // The first log ends in a marker and goes while `run` looks on, the second in aborted records while it is down.
    for (marker, end) in [(5, 6), (11, 18)] {
        transact(site, &run, true, marker + 1);
        site.commit("billing", HEALTHY, 0, marker.into());
        await_lag(&run, 0..=0);
        if end > marker + 1 {
            transact(site, &run, false, end);
            await_lag(&run, 0..=0);
            await_poll(site, &run[0], unread);
            run[0].process.kill();
        }
        site.delete_records(HEALTHY, end.into());
        if run[0].process.is_running() {
            await_poll(site, &run[0], unread);
        }
        run[0].restart();
        await_poll(site, &run[0], unread);
    }
    prometheus.assert_fired(&[]);

    // Prometheus sees neither the losses nor the process that finds them.
    prometheus.process.signal(Signal::STOP);
    run[0].process.kill();
    site.delete_records("single", 3);
    site.delete_records("resumed", 3);
    site.leave_at("resumed", "resumed", 3);
    site.runtime.block_on(async {
        let found = site
            .client
            .metadata(Some(&["deleted".into()].into()))
            .await
            .unwrap();
        site.client
            .delete_topic(found["deleted"].as_ref().unwrap().id)
            .await
            .unwrap();
        let lower = [ConfigEdit {
            name: "retention.ms".to_owned(),
            operation: ConfigOperation::Set,
            value: Some((3 * HOUR).to_string()),
        }];
        site.client.alter_topic("lowered", &lower, false).await.unwrap();
    });
    // A killed process may not have stored its last events for the next.
    let mut events = BTreeSet::new();
    for _ in 0..2 {
        run[0].restart();
        await_poll(site, &run[0], unread);
        let history: Value = serde_json::from_str(&run[0].get("/v1/events/history").unwrap()).unwrap();
        events.extend(history["events"].as_array().unwrap().iter().map(Value::to_string));
    }
    prometheus.process.signal(Signal::CONT);
    prometheus.assert_fired(&[
        "TidemarkLoweredFromOutside lowered",
        "TidemarkRecordsLost single",
        "TidemarkRecordsPossiblyLost resumed",
        "TidemarkTopicDeletedOutside",
    ]);
    let events = String::from_iter(events);
    for (kind, count) in [
        ("RecordsLost", 2),
        ("DeletedOutside", 1),
        ("LoweredBehindReader", 1),
    ] {
        assert_eq!(
            events.matches(&format!(r#""kind":"{kind}""#)).count(),
            count,
            "{events}"
        );
    }
}
