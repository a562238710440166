//! The answer to `DescribeShareGroupOffsets`. Version 1 has the lag (KIP-1226).
use std::collections::BTreeMap;
use std::sync::Arc;

use kafka_protocol::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use kafka_protocol::messages::{DescribeShareGroupOffsetsRequest, GroupId};
use tidemark_protocol::byte_reader::{ByteReader, MalformedRequest};

use super::broker::BrokerClient;
use super::requests::{DESCRIBE_SHARE_GROUP_OFFSETS, MAX_ELEMENTS, for_groups, text};
use super::routing::Routing;
use super::{Answers, ClusterError, Positions, TopicPartition};

/// Where a share group is.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ShareProgress {
    /// Its start offsets. A broker stores them late, so records after them may be done with.
    pub positions: Positions,
    /// The offsets from there to the end of the log that are not done with. Kafka has them from 4.2 on.
    pub lags: BTreeMap<TopicPartition, i64>,
}

/// Share groups at their coordinator.
pub(super) async fn share_progress_at(
    routing: &Routing,
    broker: Arc<BrokerClient>,
    ids: Vec<Arc<str>>,
) -> Result<Answers<Arc<str>, ShareProgress>, ClusterError> {
    let group = |id: &Arc<str>| {
        DescribeShareGroupOffsetsRequestGroup::default()
            .with_group_id(GroupId(text(id)))
            .with_topics(None)
    };
    let request = DescribeShareGroupOffsetsRequest::default().with_groups(ids.iter().map(group).collect());
    let api = for_groups(DESCRIBE_SHARE_GROUP_OFFSETS, ids.len());
    let response = broker
        .exchange(&routing.connector(), routing.deadline(), api, &request)
        .await?;
    read(&response.body, response.version).map_err(|error| broker.invalid(api.name, error.to_string()))
}

pub(super) fn read(body: &[u8], version: i16) -> Result<Answers<Arc<str>, ShareProgress>, MalformedRequest> {
    let mut reader = ByteReader::limited(body, true, MAX_ELEMENTS);
    reader.int32()?; // throttle_time_ms
    let mut groups = Answers::new();
    for _ in 0..reader.array_length()? {
        let id = Arc::from(reader.string()?);
        let mut progress = ShareProgress::default();
        for _ in 0..reader.array_length()? {
            let topic = Arc::from(reader.string()?);
            reader.uuid()?;
            for _ in 0..reader.array_length()? {
                let key = TopicPartition::new(&topic, reader.int32()?);
                let start = reader.int64()?;
                reader.int32()?; // leader_epoch
                let lag = if version >= 1 { reader.int64()? } else { -1 };
                let position = outcome(&mut reader)?.map(|()| (start >= 0).then_some(start));
                if matches!(position, Ok(Some(_))) && lag >= 0 {
                    progress.lags.insert(key.clone(), lag);
                }
                progress.positions.insert(key, position);
            }
            reader.end_structure()?;
        }
        groups.insert(id, outcome(&mut reader)?.map(|()| progress));
    }
    reader.end_structure()?;
    Ok(groups)
}

/// The error code and message with which a structure ends.
fn outcome(reader: &mut ByteReader<'_>) -> Result<Result<(), ClusterError>, MalformedRequest> {
    let (code, message) = (reader.int16()?, reader.nullable_string()?.map(text));
    reader.end_structure()?;
    Ok(ClusterError::check(code, message.as_ref()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_version_1_has_a_lag() {
        let body = |lag: &[u8]| {
            let partition = [&[0; 4][..], &90_i64.to_be_bytes(), &[0; 4], lag, &[0; 4]].concat();
            let topic = [&b"\x02t"[..], &[7; 16], &[2], &partition, &[0]].concat();
            [&[0, 0, 0, 0, 2][..], b"\x02g", &[2], &topic, &[0; 5]].concat()
        };
        let key = TopicPartition::new(&Arc::from("t"), 0);
        for (version, body, lag) in [(0, body(&[]), None), (1, body(&3_i64.to_be_bytes()), Some(3))] {
            let group = read(&body, version).unwrap().remove("g").unwrap().unwrap();
            assert_eq!(group.positions[&key], Ok(Some(90)));
            assert_eq!(group.lags.get(&key).copied(), lag);
        }
    }
}
