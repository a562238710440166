//! Strimzi's KafkaTopics in `kubectl tidemark status`. Strimzi owns their status, so a hold is read from the
//! annotations.
use kube::ResourceExt as _;
use kube::api::DynamicObject;
use tidemark_core::telemetry::text;
use tidemark_operator::resource::hold::{HELD, Pause, VERDICT};
use tidemark_operator::resource::kafka_topic::StrimziHandling;
use tidemark_operator::strimzi::api;

use super::ClusterFlags;
use crate::output::{self, table::table};
use crate::status::StatusView;

/// Prints the KafkaTopics that the view selects, then its Topics.
pub(super) async fn show_status(view: &StatusView, cluster: &ClusterFlags) -> anyhow::Result<()> {
    let mut kafka_topics = Vec::new();
    if view.is_for_people() {
        kafka_topics = cluster.kafka_topics().await?;
        kafka_topics.retain(|object| view.wants(&object.metadata));
    }
    if !kafka_topics.is_empty() {
        output::show(&screen(&kafka_topics))?;
        let topics = cluster.topics().await?;
        if !view.watch && !topics.iter().any(|topic| view.wants(&topic.metadata)) {
            return Ok(());
        }
        output::show("\n")?;
    }
    view.show(async || cluster.topics().await).await
}

fn screen(objects: &[DynamicObject]) -> String {
    let (mut rows, mut verdicts) = (Vec::new(), String::new());
    for object in objects {
        let handling = StrimziHandling::of(&api::json(object));
        let annotation = |name| text::escaped(object.annotations().get(name).map_or("", String::as_str));
        let (state, reason) = match Pause::of(object.annotations()) {
            _ if !handling.is_managed => ("unmanaged", String::new()),
            Pause::Hold => {
                verdicts += &format!(
                    "\n{}: {}\n",
                    object.name_any(),
                    annotation(VERDICT).trim_start_matches(&format!("{}: ", handling.topic_name))
                );
                ("held", annotation(HELD))
            }
            Pause::User => ("paused", String::new()),
            Pause::None => ("managed", String::new()),
        };
        let namespace = object.namespace().unwrap_or_default();
        let kafka = handling.cluster.unwrap_or_default();
        rows.push([
            namespace,
            object.name_any(),
            kafka,
            text::escaped(&handling.topic_name),
            state.to_owned(),
            reason,
        ]);
    }
    table(
        ["NAMESPACE", "KAFKATOPIC", "KAFKA", "TOPIC", "STATE", "REASON"],
        &rows,
    ) + &verdicts
}
