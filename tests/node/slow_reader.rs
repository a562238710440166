//! A lowering that a slow reader holds back.
use serde_json::json;

use crate::client::Client;
use crate::support::node::Node;
use crate::{DAY_MS, another_pod_is_ready, metrics, now_ms, pod_uid, records, topics_are_ready};

/// A Topic with 1,000 records that its reader has not read, and an edit of its retention from three days to
/// one that would take them. The edit also lowers `retention.ms`, `retention.bytes` and `segment.ms` of each
/// partition.
#[derive(Debug)]
pub struct HeldEdit {
    topic: &'static str,
    reader: &'static str,
    /// Since when the Topic reports it, and with which message.
    reported: String,
}

impl HeldEdit {
    pub fn new(node: &Node, client: &mut Client, topic: &'static str, reader: &'static str) -> Self {
        let manifest = |days: u32| {
            let limits = |partition: u32| {
                let number = days + partition;
                json!({"partition": partition, "config": {"retention.ms": format!("{number}d"),
                    "retention.bytes": format!("{number}Gi"), "segment.ms": format!("{number}h")}})
            };
            let spec = json!({"partitions": 2, "config": {"retention.ms": format!("{days}d")},
                "partitionConfig": [limits(0), limits(1)], "readers": {"headroom": "10m"}});
            json!({"apiVersion": "tidemark.dev/v1alpha1", "kind": "Topic",
                "metadata": {"name": topic, "namespace": "tidemark"}, "spec": spec})
            .to_string()
        };
        node.apply(&manifest(3));
        topics_are_ready(node);
        let two_days_ago = now_ms() - 2 * DAY_MS;
        client.produce(topic, two_days_ago, &records("read", 10));
        client.catch_up(reader, topic, 10);
        client.produce(topic, two_days_ago, &records("unread", 1000));
        client.produce(topic, now_ms(), &records("new", 5));

        node.apply(&manifest(1));
        node.shell(&format!(
            "kubectl -n tidemark wait --for=condition=Stalled topic/{topic} --timeout=3m"
        ));
        let mut held = Self {
            topic,
            reader,
            reported: String::new(),
        };
        held.reported = held.report(node);
        let event = format!(": group {reader} would lose ");
        assert!(held.reported.contains(&event), "{}", held.reported);
        node.eventually(
            "the event that says what was refused",
            &["-n", "tidemark", "get", "events.events.k8s.io"],
            |events| events.contains(&event) && events.contains("1000 unread records"),
        );
        held.waits(node);
        held
    }

    fn field(&self, node: &Node, path: &str) -> String {
        let get = node.kubectl(["-n", "tidemark", "get", "topic", self.topic, "-o"]);
        get.arg(format!("jsonpath={{{path}}}")).run()
    }

    fn report(&self, node: &Node) -> String {
        let since = self.field(node, ".status.plan.since");
        assert_ne!(since, "");
        let message = self.field(node, ".status.conditions[?(@.type==\"Ready\")].message");
        format!("{since} {message}")
    }

    /// Deletes the pod, and finds the change blocked as before in a status that the next pod has written.
    pub fn outlasts_the_pod(&self, node: &Node) {
        let (before, topic) = (pod_uid(node), self.topic);
        node.shell("kubectl -n tidemark delete pod tidemark-0");
        another_pod_is_ready(node, &before);
        // An unchanged status is not written again, so the old pod's would pass for the new one's.
        node.shell(&format!(
            "kubectl -n tidemark patch topic {topic} --subresource=status --type=merge -p '{{\"status\": {{\"plan\": null}}}}'"
        ));
        node.shell(&format!(
            "kubectl -n tidemark annotate topic {topic} example.org/reconcile=now"
        ));
        let since = [
            "-n",
            "tidemark",
            "get",
            "topic",
            topic,
            "-o",
            "jsonpath={.status.plan.since}",
        ];
        node.eventually("the next operator to report the change", &since, |since| {
            !since.is_empty()
        });
        self.waits(node);
    }

    /// It is blocked as it was from the first: the settings before it are in force, the reader is where it
    /// was, every record is there.
    pub fn waits(&self, node: &Node) {
        let (topic, reader) = (self.topic, self.reader);
        let row = format!("{topic} 2 3d to 4d 3Gi to 4Gi False SlowReader {reader}");
        node.eventually(
            "the Topic to name the reader that blocks it",
            &["-n", "tidemark", "get", "topics"],
            |shown| {
                let line = shown.lines().find(|line| line.starts_with(topic));
                line.is_some_and(|line| line.split_whitespace().take(11).eq(row.split(' ')))
            },
        );
        assert_eq!(self.report(node), self.reported);
        for line in [
            "tidemark_pending_changes 1".to_owned(),
            format!(
                "tidemark_reader_committed_offset{{topic=\"{topic}\",partition=\"0\",reader=\"{reader}\",kind=\"group\"}} 10"
            ),
            format!("tidemark_log_start_offset{{topic=\"{topic}\",partition=\"0\"}} 0"),
            format!("tidemark_log_end_offset{{topic=\"{topic}\",partition=\"0\"}} 1015"),
        ] {
            metrics(node, "/engine/metrics", &line, |text| {
                text.lines().any(|found| found == line)
            });
        }
    }

    /// The reader catches up, and so it goes in.
    pub fn goes_in(self, node: &Node, client: &mut Client) {
        let Self { topic, reader, .. } = self;
        client.catch_up(reader, topic, 1005);
        node.shell(&format!(
            "kubectl -n tidemark wait --for=condition=Ready topic/{topic} --timeout=3m"
        ));
        let shown = node.shell(&format!("kubectl -n tidemark get topic {topic}"));
        assert!(shown.contains("1d"), "{shown}");
        for (key, unit) in [
            ("retention\\.ms", DAY_MS),
            ("retention\\.bytes", 1 << 30),
            ("segment\\.ms", DAY_MS / 24),
        ] {
            let path = format!(".status.inForce.partitions[*].config.{key}");
            assert_eq!(self.field(node, &path), format!("{unit} {}", 2 * unit), "{key}");
        }
    }
}
