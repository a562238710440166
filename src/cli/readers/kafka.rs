//! The readers of an Apache Kafka cluster.
use std::collections::BTreeSet;
use std::sync::Arc;

use anyhow::bail;
use tidemark_core::contract::ReaderKind;
use tidemark_core::telemetry::clock::{Clock, SystemClock};
use tidemark_kafka::client::{ClusterClient, TopicMetadata};
use tidemark_kafka::{ClusterState, LagPoller, ReaderLag};
use tokio::sync::Mutex;

use super::ReaderRow;
use crate::output;

/// Polls the cluster once, for these topics or all. With the rows comes whether everything could be read.
///
/// # Errors
/// When the cluster does not answer, or has no such topic.
pub(super) async fn poll(
    client: &impl ClusterClient,
    poller: &Mutex<LagPoller>,
    topics: &[String],
) -> anyhow::Result<(Vec<ReaderRow>, bool)> {
    let named: BTreeSet<Arc<str>> = topics.iter().map(|topic| topic.as_str().into()).collect();
    let mut state = ClusterState::observe(client, (!named.is_empty()).then_some(&named)).await?;
    for topic in &named {
        match state.topics.get(topic) {
            Some(Ok(_)) => {}
            Some(Err(error)) => bail!("{topic}: {error}"),
            None => bail!("there is no topic {topic}"),
        }
    }
    let is_internal = |metadata: &TopicMetadata| metadata.internal;
    state
        .topics
        .retain(|topic, metadata| named.contains(topic) || !metadata.as_ref().is_ok_and(is_internal));
    let now_ms = SystemClock::new().wall_ms();
    let lags = poller
        .lock()
        .await
        .poll(client, &state, |_| Vec::new(), now_ms)
        .await?;
    for problem in &lags.problems {
        output::note(problem);
    }
    Ok((
        lags.readers.into_iter().map(row).collect(),
        lags.problems.is_empty(),
    ))
}

fn row(lag: ReaderLag) -> ReaderRow {
    ReaderRow {
        topic: lag.topic.to_string(),
        partition: lag.partition,
        reader: lag.reader.to_string(),
        position: lag.position,
        lag: Some(lag.lag),
        behind_ms: lag.next_record_age_ms,
        headroom_ms: lag.headroom_ms,
        headroom_bytes: lag.headroom_bytes,
        at_risk: lag.headroom_ms == Some(0) || lag.headroom_bytes == Some(0),
        state: (lag.kind != ReaderKind::Group).then(|| lag.kind.noun().to_owned()),
    }
}
