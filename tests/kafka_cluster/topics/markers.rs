//! A consumer of committed records that has read everything stands before the marker of the last transaction.
use std::ops::RangeInclusive;

use rustix::process::Signal;
use serde_json::{Value, json};
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_kafka_client::{ClusterClient as _, TopicPartition};
use tidemark_protocol::admin::{ConfigEdit, ConfigOperation};
use tidemark_protocol::client::{Client, ClientRecord};

use super::Site;
use crate::managing::counter;
use crate::support::member::Member;
use crate::support::ports::free_port;
use crate::support::process::{ProcessGuard, Start};
use crate::support::shell::ends_with;
use crate::support::temp::TempDir;
use crate::support::tidemark::{request, tidemark};
use crate::support::transactions::open_transaction;
use crate::support::wait::{TIMEOUT, eventually, until};

pub const MONTH: (&str, &str) = ("retention.ms", "2592000000");

/// A process that polls a topic.
pub struct Poller {
    topic: &'static str,
    start: Start,
    pub address: String,
    home: TempDir,
    pub process: ProcessGuard,
}

fn declare(home: &TempDir, topic: &str, spec: &Value) {
    let manifest = json!({"apiVersion": "tidemark.dev/v1alpha1", "kind": "Topic", "metadata": {"name": topic},
        "spec": spec});
    std::fs::write(home.join(format!("topics/{topic}.yaml")), manifest.to_string()).unwrap();
}

impl Poller {
    pub fn start(site: &Site, line: &str, (topic, spec): (&'static str, Value)) -> Self {
        let (home, address) = (TempDir::new("markers"), format!("127.0.0.1:{}", free_port()));
        std::fs::create_dir(home.join("topics")).unwrap();
        declare(&home, topic, &spec);
        let start = site.command(&format!("{line} {address}")).directory(home.path());
        Self {
            process: start.spawn(home.path()),
            topic,
            start,
            address,
            home,
        }
    }

    pub fn declare(&self, topic: &str, spec: &Value) {
        declare(&self.home, topic, spec);
    }

    pub fn restart(&mut self) {
        self.process.kill();
        self.process = self.start.spawn(self.home.path());
    }

    pub fn get(&self, path: &str) -> Result<String, String> {
        // This has `run` poll at once. The exporter has no such route.
        let _polled = request(&self.address, "POST", "/v1/retention/clock", None, None);
        let reply = request(&self.address, "GET", path, None, None);
        Ok(reply.map_err(|error| error.to_string())?.body)
    }

    /// Waits until the series of this name has one of these values for a reader of the topic.
    fn until(&self, name: &str, reader: &str, values: RangeInclusive<i32>) {
        self.until_on(self.topic, name, reader, values);
    }

    pub fn until_on(&self, topic: &str, name: &str, reader: &str, values: RangeInclusive<i32>) {
        let (name, reader) = (
            format!("tidemark_reader_{name}{{"),
            format!(r#"reader="{reader}""#),
        );
        eventually(&format!("{name}{reader}}} {values:?}"), TIMEOUT, || {
            let page = self.get("/metrics")?;
            let mut lines = page.lines().filter(|line| line.starts_with(&name));
            let line = lines.find(|line| line.contains(topic) && line.contains(&reader));
            let found = line.and_then(|line| line.rsplit(' ').next()?.parse().ok());
            let is_among = found.is_some_and(|found: f64| values.contains(&(found as i32)));
            is_among.then_some(()).ok_or(format!("{line:?}"))
        });
    }

    /// Waits for a further poll, so that the last one has stored what it has found.
    fn until_stored(&self) {
        let requests = |page: String| {
            let line = page
                .lines()
                .find(|line| line.starts_with("tidemark_cluster_requests_total"));
            line.and_then(|line| line.rsplit(' ').next()?.parse::<u64>().ok())
        };
        let before = requests(self.get("/metrics").unwrap()).unwrap();
        until("further polls", TIMEOUT, || {
            self.get("/metrics").ok().and_then(requests) > Some(before + 50)
        });
    }

    /// Waits until the group that never reads has lost so many records, and expects that `billing` has lost `records`.
    fn assert_lost(&self, of_asleep: i32, records: i32) {
        self.until("lost_records_total", "asleep", of_asleep..=of_asleep);
        self.until("lost_records_total", "billing", records..=records);
        self.until("possibly_lost_records_total", "billing", 0..=0);
    }
}

pub fn await_lag(pollers: &[Poller], lags: RangeInclusive<i32>) {
    for poller in pollers {
        poller.until("lag_records", "billing", lags.clone());
    }
}

/// Appends five records, and once the pollers have seen them, the marker that makes the log `end` there.
pub fn transact(site: &Site, pollers: &[Poller], commits: bool, end: i32) {
    let topic = pollers[0].topic;
    let partition = TopicPartition {
        topic: topic.into(),
        partition: 0,
    };
    let last_stable = || {
        let partitions = [partition.clone()].into();
        let stable = site
            .runtime
            .block_on(site.client.last_stable_offsets(&partitions));
        stable[&partition].as_ref().ok().copied()
    };
    // A second attempt would abort the first one, whose marker takes an offset.
    until("a leader", TIMEOUT, || last_stable().is_some());
    let records = vec![ClientRecord::new(SystemClock::new().wall_ms(), "invoice"); 5];
    let request =
        site.until_taken(async |wire| open_transaction(wire, topic, &records).await.ok_or("refused"));
    await_lag(pollers, 5..=6);
    let request = request.with_committed(commits);
    assert_eq!(
        site.until_taken(async |wire| wire.call(3, &request).await)
            .error_code,
        0
    );
    until("the marker", TIMEOUT, || last_stable() == Some(end.into()));
}

pub fn are_no_loss_in_three_quiet_spells_and_after_a_restart(site: &Site) {
    const TOPIC: &str = "payouts";
    site.topic(TOPIC, 1, &[MONTH]);
    for group in ["billing", "asleep"] {
        site.commit(group, TOPIC, 0, 0);
    }
    let lines = ["exporter --poll 1s --listen", "run --control"];
    let mut pollers =
        lines.map(|line| Poller::start(site, line, (TOPIC, json!({"config": {"retention.ms": "30d"}}))));
    let readers = format!("readers {TOPIC} --group billing --below 1h");
    let of_run = tidemark(readers.split(' ')).args(["--control", &pollers[1].address]);

    // The counters begin anew with the restart at 12.
    for (marker, end, of_asleep) in [(5, 6, 6), (11, 12, 12), (17, 24, 12)] {
        transact(site, &pollers, true, marker + 1);
        site.commit("billing", TOPIC, 0, marker.into());
        await_lag(&pollers, 0..=0);
        if end > marker + 1 {
            transact(site, &pollers, false, end);
            await_lag(&pollers, 0..=0);
        }
        site.delete_records(TOPIC, end.into());
        pollers.iter().for_each(|one| one.assert_lost(of_asleep, 0));
        let shown = of_run.run();
        assert!(shown.contains("billing") && !shown.contains("lost"), "{shown}");
        if marker == 11 {
            pollers[1].until_stored();
            pollers.iter_mut().for_each(Poller::restart);
            pollers.iter().for_each(|one| one.assert_lost(0, 0));
            let shown = of_run.run();
            assert!(shown.contains("billing") && !shown.contains("lost"), "{shown}");
            ends_with(
                &site.command(&readers),
                0,
                "lost at most 1: the deleted offset 11",
            )
            .unwrap();
            let report = site.json(&format!("topics {TOPIC} --ignore-group asleep"));
            assert_eq!(report["topics"][0]["lostRecords"], 0);
            assert!(!report["findings"].to_string().contains("billing"), "{report}");
        }
    }
    let logs = pollers.each_ref().map(|one| one.process.log()).concat();
    let mut of_topic = logs.lines().filter(|line| line.contains(TOPIC));
    assert!(!of_topic.any(|line| line.contains("group billing")), "{logs}");

    // A single record that they have seen unread is a loss.
    site.produce(TOPIC, 0, [0, 0]);
    await_lag(&pollers, 2..=2);
    site.commit("billing", TOPIC, 0, 25);
    await_lag(&pollers, 1..=1);
    site.delete_records(TOPIC, 26);
    pollers.iter().for_each(|one| one.assert_lost(14, 1));
    ends_with(&of_run, 2, "lost 1").unwrap();

    // Another one comes and goes while no process runs. The exporter cannot know what it has reported before.
    pollers[1].until_stored();
    pollers.iter_mut().for_each(|one| one.process.kill());
    site.produce(TOPIC, 0, [0]);
    site.delete_records(TOPIC, 27);
    pollers.iter_mut().for_each(Poller::restart);
    pollers[1].until("possibly_lost_records_total", "billing", 1..=1);
    pollers[1].until("lost_records_total", "billing", 0..=0);
    pollers[0].assert_lost(0, 0);
    ends_with(&of_run, 2, "lost at most 2").unwrap();
    until("the exporter's log", TIMEOUT, || {
        pollers[0]
            .process
            .log()
            .contains("group asleep, partition 0: lost at most 27")
    });
}

pub fn are_not_kept_for_a_reader_under_trim(site: &Site) {
    const TOPIC: &str = "receipts";
    site.topic(TOPIC, 1, &[MONTH]);
    site.commit("billing", TOPIC, 0, 0);
    let spec = json!({"config": {"retention.ms": "30d"}, "trim": {"olderThan": "1s"}, "readers": {"headroom": "0s"}});
    let run = [Poller::start(site, "run --control", (TOPIC, spec))];
    let await_trim = |expected: Value| {
        eventually(&expected.to_string(), TIMEOUT, || {
            let topic: Value = serde_json::from_str(&run[0].get("/v1/topics/receipts")?).unwrap();
            let (trim, log) = (&topic["trim"], &topic["trim"]["partitions"][0]);
            let found = json!([trim["reason"], log["logStart"], log["floorOffset"]]);
            (found == expected).then_some(()).ok_or(found.to_string())
        });
    };
    site.commit("audit", TOPIC, 0, 0);
    transact(site, &run, true, 6);
    site.commit("billing", TOPIC, 0, 5);
    await_lag(&run, 0..=0);
    transact(site, &run, false, 12);
    await_trim(json!(["KeptForReader", 0, 12]));
    site.commit("audit", TOPIC, 0, 5);
    await_trim(json!(["Trimming", 5, 5]));
}

pub fn make_no_lowering_by_another_client_unsafe(site: &Site) {
    for (topic, position, safe) in [("credits", 5, 1), ("reminders", 4, 0)] {
        site.topic(topic, 1, &[MONTH]);
        site.commit("billing", topic, 0, 0);
        let exporter = [Poller::start(
            site,
            "exporter --poll 1s --listen",
            (topic, Value::Null),
        )];
        transact(site, &exporter, true, 6);
        site.runtime.block_on(async {
            let mut wire = Client::connect(&site.bootstrap, "test").await.unwrap();
            let member = Member::join_consumer(&mut wire, topic, topic).await;
            member.commit(&mut wire, position).await;
        });
        site.commit("billing", topic, 0, 5);
        await_lag(&exporter, 0..=0);

        // The records go before the next poll.
        let [exporter] = exporter;
        exporter.process.signal(Signal::STOP);
        let lower = [ConfigEdit {
            name: "retention.ms".to_owned(),
            operation: ConfigOperation::Set,
            value: Some("1".to_owned()),
        }];
        site.runtime
            .block_on(site.client.alter_topic(topic, &lower, false))
            .unwrap();
        until("a retention pass", TIMEOUT, || {
            site.json(&format!("topics {topic}"))["topics"][0]["sizeBytes"] == 0
        });
        exporter.process.signal(Signal::CONT);
        let page = eventually("the lowering", TIMEOUT, || {
            let page = exporter.get("/metrics")?;
            let lowerings = counter(&page, "tidemark_retention_lowered_outside_total", topic);
            (lowerings == 1).then_some(page).ok_or(lowerings.to_string())
        });
        assert_eq!(
            counter(&page, "tidemark_retention_lowered_safely_total", topic),
            safe,
            "{}",
            exporter.process.log()
        );
    }
}

pub fn stay_for_a_stopped_group_like_its_unread_records(site: &Site) {
    const TOPIC: &str = "transfers";
    site.topic(TOPIC, 1, &[MONTH]);
    site.commit("billing", TOPIC, 0, 0);
    let exporter = Poller::start(site, "exporter --poll 1s --listen", (TOPIC, Value::Null));
    transact(site, &[exporter], true, 6);
    site.commit("billing", TOPIC, 0, 6);
    let plan = |limit: &str, code, text: &str| {
        let plan = site.command(&format!("plan --topic {TOPIC} --set retention.ms={limit}"));
        eventually(text, TIMEOUT, || ends_with(&plan, code, text));
    };
    let mut wire = site
        .runtime
        .block_on(Client::connect(&site.bootstrap, "test"))
        .unwrap();
    let member = site
        .runtime
        .block_on(Member::join_consumer(&mut wire, "clearing", TOPIC));
    site.runtime.block_on(member.commit(&mut wire, 4));
    plan("20h", 0, "applies");
    site.runtime.block_on(member.commit(&mut wire, 5));
    plan("1m", 0, "applies");

    site.runtime.block_on(member.leave(&mut wire));
    plan("1m", 2, "transfers,0,6");
    site.commit("clearing", TOPIC, 0, 4);
    plan("20h", 2, "20h left");
    plan("25h", 0, "applies");
    plan("20h --headroom 10m", 0, "applies");
    site.commit("clearing", TOPIC, 0, 6);
    plan("1m", 2, "could lose records that arrive");
    plan("1m --headroom 10m", 0, "applies");
    plan("1d", 0, "applies");
}
