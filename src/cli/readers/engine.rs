//! The readers of an engine.
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use tidemark_core::contract::{ObservedReader, ReaderList, ReaderPosition, TopicList};
use tidemark_operator::backend::engine::{ControlClient, segment};

use super::ReaderRow;

/// Topics that are asked about at one time.
const AT_ONCE: usize = 8;

/// Asks once, for these topics or all.
///
/// # Errors
/// When the engine does not answer, or has no such topic.
pub async fn poll(client: &ControlClient, topics: &[String]) -> anyhow::Result<Vec<ReaderRow>> {
    let topics = match topics {
        [] => {
            let list: TopicList = client.get("/v1/topics").await?;
            list.topics.into_iter().map(|topic| topic.name).collect()
        }
        named => named.to_vec(),
    };
    let asked = stream::iter(topics).map(async |topic| {
        let list: ReaderList = client
            .get(&format!("/v1/topics/{}/readers", segment(&topic)))
            .await?;
        let rows = list.readers.into_iter().flat_map(|reader| rows(&topic, reader));
        anyhow::Ok(rows.collect::<Vec<_>>())
    });
    let rows: Vec<Vec<ReaderRow>> = asked.buffered(AT_ONCE).try_collect().await?;
    Ok(rows.into_iter().flatten().collect())
}

/// A row a partition.
fn rows(topic: &str, reader: ObservedReader) -> Vec<ReaderRow> {
    let state = match (&reader.ignored, &reader.state) {
        (Some(why), _) if why.is_empty() => "ignored".to_owned(),
        (Some(why), _) => format!("ignored: {why}"),
        (None, None) => "without a group".to_owned(),
        (None, Some(state)) => match reader.members {
            0 => state.clone(),
            1 => format!("{state}, 1 member"),
            members => format!("{state}, {members} members"),
        },
    };
    let positions = reader.positions.iter();
    let row = |position: &ReaderPosition| ReaderRow {
        topic: topic.to_owned(),
        partition: position.partition,
        reader: reader.name.clone(),
        position: position.position,
        lag: position.lag,
        behind_ms: position.behind_ms,
        headroom_ms: position.headroom_ms,
        headroom_bytes: position.headroom_bytes,
        at_risk: reader.at_risk,
        state: Some(state.clone()),
    };
    positions.map(row).collect()
}
