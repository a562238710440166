//! The exporter's figures of topics, lowered defaults and losses.
use kafka_protocol::messages::IncrementalAlterConfigsRequest;
use kafka_protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use kafka_protocol::protocol::StrBytes;

use super::Site;
use crate::support::ports::free_port;
use crate::support::temp::TempDir;
use crate::support::tidemark::request;
use crate::support::wait::{TIMEOUT, eventually};

/// Sets `log.retention.ms` for all brokers.
fn set_default(site: &Site, retention_ms: &'static str) {
    let setting = AlterableConfig::default()
        .with_name(StrBytes::from_static_str("log.retention.ms"))
        .with_value(Some(StrBytes::from_static_str(retention_ms)));
    let brokers = AlterConfigsResource::default()
        .with_resource_type(4)
        .with_configs(vec![setting]);
    let request = IncrementalAlterConfigsRequest::default().with_resources(vec![brokers]);
    let response = site.until_taken(async |wire| wire.call(1, &request).await);
    assert_eq!(response.responses[0].error_code, 0, "{response:?}");
}

pub fn counts_lowered_defaults_and_every_loss(site: &Site) {
    set_default(site, "2592000000");
    site.topic("inherits", 1, &[]);
    eventually("the default", TIMEOUT, || {
        let report = site.command("topics inherits").output();
        String::from_utf8_lossy(&report.stdout)
            .contains("30d")
            .then_some(())
            .ok_or("another one")
    });
    site.produce_days("inherits", 0);
    for (group, offset) in [("ledger", 3), ("early", 0), ("debug-1", 0)] {
        site.commit(group, "inherits", 0, offset);
    }
    let size = site.json("topics inherits")["topics"][0]["sizeBytes"]
        .as_f64()
        .unwrap();
    site.delete_records("inherits", 2);
    let (home, listen) = (TempDir::new("exporter"), format!("127.0.0.1:{}", free_port()));
    let line = format!("exporter --cluster main --poll 1s --listen {listen} --ignore-group debug-*");
    let exporter = site.command(&line).spawn(home.path());
    let until_metric = |name: &str, reader: Option<&str>, value: f64| {
        let reader = reader
            .map(|reader| format!(r#",reader="{reader}",kind="group""#))
            .unwrap_or_default();
        let series = format!(r#"tidemark_{name}{{cluster="main",topic="inherits"{reader}}} "#);
        eventually(&format!("{series}{value}"), TIMEOUT, || {
            let page = request(&listen, "GET", "/metrics", None, None)
                .map_err(|error| error.to_string())?
                .body;
            assert!(!page.contains("debug"), "{page}");
            let found = page
                .lines()
                .find_map(|line| line.strip_prefix(&series)?.parse::<f64>().ok());
            (found == Some(value)).then_some(()).ok_or(format!("{found:?}"))
        });
    };
    until_metric("retention_limit_seconds", None, 30.0 * 86_400.0);
    until_metric("lowest_safe_retention_seconds", None, 216.0 * 3_600.0);
    until_metric("topic_size_bytes", None, size / 11.0 * 9.0);
    until_metric("reader_lost_records_total", Some("early"), 0.0);
    until_metric("reader_lost_records_total", Some("ledger"), 0.0);
    until_metric("retention_lowered_outside_total", None, 0.0);

    // 36 hours leave offsets 9 and 10.
    set_default(site, "129600000");
    until_metric("retention_lowered_outside_total", None, 1.0);
    until_metric("reader_lost_records_total", Some("ledger"), 6.0);
    until_metric("reader_lost_records_total", Some("early"), 7.0);
    // The metric is set before the line is logged.
    eventually("the loss in the log", TIMEOUT, || {
        let log = exporter.log();
        let is_logged =
            log.contains("group ledger, partition 0: up to 6 unread records (offsets 3-8) were deleted");
        is_logged.then_some(()).ok_or(log)
    });
    let summary = "by a default of the cluster, behind readers of ";
    let log = exporter.log();
    let lines = Vec::from_iter(log.lines().filter(|line| line.contains(summary)));
    assert!(matches!(lines[..], [line] if line.contains("inherits")), "{log}");
}
