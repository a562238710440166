//! Strimzi's KafkaTopics in `kubectl tidemark status`. Strimzi owns their status, so a hold is read from the
//! annotations.
use kube::ResourceExt as _;
use kube::api::{DynamicObject, ObjectMeta};
use serde::Serialize;
use tidemark_core::text;
use tidemark_operator::strimzi::api;
use tidemark_resource::strimzi::hold::{HELD, Pause, VERDICT};
use tidemark_resource::strimzi::kafka_topic::StrimziHandling;

use crate::flags::kubernetes::ClusterFlags;
use crate::output::table::{fitted, headed};
use crate::output::{self, paragraph};
use crate::status::{StatusView, json_list, shown};

/// What Strimzi and Tidemark do with a KafkaTopic.
#[derive(Debug, Serialize)]
struct KafkaTopicRow {
    namespace: String,
    name: String,
    kafka: String,
    topic: String,
    /// `managed`, `held`, `paused` or `unmanaged`.
    state: &'static str,
    /// The reason for a hold.
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    verdict: Option<String>,
}

impl KafkaTopicRow {
    fn from_object(object: &DynamicObject) -> Self {
        let handling = StrimziHandling::from_object(&api::json(object));
        let state = match Pause::from_annotations(object.annotations()) {
            _ if !handling.is_managed => "unmanaged",
            Pause::Hold => "held",
            Pause::User => "paused",
            Pause::None => "managed",
        };
        let of_hold = |name| {
            object
                .annotations()
                .get(name)
                .filter(|_| state == "held")
                .cloned()
        };
        Self {
            namespace: object.namespace().unwrap_or_default(),
            name: object.name_any(),
            kafka: handling.cluster.unwrap_or_default(),
            topic: handling.topic_name,
            state,
            reason: of_hold(HELD),
            verdict: of_hold(VERDICT),
        }
    }
}

/// Prints the KafkaTopics that the view selects, then its Topics. In JSON they are the field `kafkaTopics` of the list.
pub(super) async fn show_status(view: &StatusView, cluster: &ClusterFlags) -> anyhow::Result<()> {
    let mut objects = Vec::new();
    if view.is_for_people() || view.is_one_json_text() {
        objects = cluster.kafka_topics().await?;
        objects.retain(|object| view.wants(&object.metadata));
    }
    let rows: Vec<KafkaTopicRow> = objects.iter().map(KafkaTopicRow::from_object).collect();
    let named: Vec<ObjectMeta> = objects.into_iter().map(|object| object.metadata).collect();
    if !rows.is_empty() {
        let topics = cluster.topics().await?.into_iter();
        let topics = shown(topics.filter(|topic| view.wants_topic(topic)));
        view.check_names(&topics, &named)?;
        if view.is_for_people() {
            output::show(&screen(&rows))?;
            if !view.watch && topics.is_empty() {
                return Ok(());
            }
            output::show("\n")?;
        } else if topics.is_empty() || !view.is_of_one() {
            let mut list = json_list(topics.values());
            list["kafkaTopics"] = serde_json::to_value(rows)?;
            output::show(&(text::escaped_json(&serde_json::to_string_pretty(&list)?) + "\n"))?;
            return Ok(());
        }
    }
    view.show(&named, cluster.all_namespaces, async || cluster.topics().await)
        .await
}

fn screen(rows: &[KafkaTopicRow]) -> String {
    let cells = rows.iter().map(|row| {
        let reason = row.reason.as_deref().unwrap_or_default();
        [
            &row.namespace,
            &row.name,
            &row.kafka,
            &row.topic,
            row.state,
            reason,
        ]
        .map(text::escaped)
    });
    let verdicts = rows.iter().filter_map(|row| {
        let verdict = text::escaped(row.verdict.as_ref()?);
        let lead = if row.name == row.topic {
            String::new()
        } else {
            format!("{}: ", row.name)
        };
        Some(format!("\n{}", paragraph(&lead, &verdict)))
    });
    let headers = ["NAMESPACE", "KAFKATOPIC", "KAFKA", "TOPIC", "STATE", "REASON"];
    let (lines, columns) = (headed(headers, cells), output::columns().unwrap_or(usize::MAX));
    fitted(lines, &["KAFKATOPIC", "TOPIC"], &["KAFKA", "TOPIC"], columns) + &verdicts.collect::<String>()
}
