//! Producers fill the volume while each partition is in its first segment, and the page of `DiskFull` is followed.
use serde_json::json;

use crate::client::Client;
use crate::support::documentation::steps;
use crate::support::node::Node;
use crate::{now_ms, topics_are_ready};

/// The size of the node's volume.
pub const MEGABYTES: u32 = 24;

const RECORD_BYTES: usize = 100_000;
const PARTITIONS: usize = 3;
/// The engine refuses records once less is free.
const RESERVE_BYTES: usize = 1 << 20;

pub fn has_a_way_out(node: &Node, client: &mut Client) {
    let [show, trim] = steps("reasons/DiskFull.md");
    let manifest = json!({"apiVersion": "tidemark.dev/v1alpha1", "kind": "Topic",
        "metadata": {"name": "views", "namespace": "tidemark"}, "spec": {"partitions": PARTITIONS}});
    node.apply(&manifest.to_string());
    topics_are_ready(node);
    assert!(condition(node, "CapacityOk").contains("its segments alone can take 3.0 GiB"));

    // The last batch is one request, so none is refused.
    let each = (free_bytes(node) - RESERVE_BYTES - 2 * RECORD_BYTES) / RECORD_BYTES / PARTITIONS;
    for partition in 0..PARTITIONS {
        produce(client, partition, &vec!["v".repeat(RECORD_BYTES); each]);
    }
    client.catch_up("reports", "views", i64::try_from(each * PARTITIONS).unwrap());
    produce(client, 0, &["v".repeat(8 * RECORD_BYTES)]);
    wait_for(node, "DiskFull");
    let ready = condition(node, "Ready");
    assert!(
        ready.contains("enlarge the volume") && ready.contains("spec.trim.olderThan"),
        "{ready}"
    );
    assert!(condition(node, "CapacityOk").contains("is full"));
    let shown = node.shell(&show);
    for part in [
        "the volume is full",
        r#"patch topics.tidemark.dev/views --type merge -p '{"spec":{"trim":{"olderThan":"0s","readFor":"10s"}}}'"#,
        "it empties 2 partitions",
    ] {
        assert!(shown.contains(part), "{part}: {shown}");
    }

    node.shell(&trim.replace("NAME", "views"));
    wait_for(node, "Applied");
    node.shell(
        r#"kubectl -n tidemark patch topic views --type=merge -p '{"spec":{"trim":null,"readers":null}}'"#,
    );
    topics_are_ready(node);
    // The one record that was unread is still there.
    let unread = i64::try_from(each).unwrap();
    client.catch_up("reports", "views", 1);
    assert_eq!(produce(client, 1, &["again".to_owned()]), unread);
}

fn produce(client: &mut Client, partition: usize, values: &[String]) -> i64 {
    let answer = client.ask(
        json!({"do": "produce", "topic": "views", "partition": partition, "codec": "none",
        "acks": "all", "idempotent": true, "timestamp": now_ms() - 1_000, "values": values}),
    );
    answer["first"].as_i64().expect("an offset")
}

fn condition(node: &Node, kind: &str) -> String {
    let message = format!("jsonpath={{.status.conditions[?(@.type==\"{kind}\")].message}}");
    node.kubectl(["-n", "tidemark", "get", "topic", "views", "-o", &message])
        .run()
}

fn wait_for(node: &Node, reason: &str) {
    let path = "jsonpath={.status.conditions[?(@.type==\"Ready\")].reason}";
    let get = ["-n", "tidemark", "get", "topic", "views", "-o", path];
    node.eventually(reason, &get, |found| found == reason);
}

fn free_bytes(node: &Node) -> usize {
    let path = "/api/v1/namespaces/tidemark/services/tidemark-metrics:metrics/proxy/engine/metrics";
    let name = "tidemark_volume_free_bytes ";
    let metrics = node.eventually("the free space", &["get", "--raw", path], |text| {
        text.contains(name)
    });
    let free = metrics.lines().find_map(|line| line.strip_prefix(name));
    free.unwrap().parse().unwrap()
}
