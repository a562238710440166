//! One broker that looks like two. The first has every log; the groups are divided between them.
use bytes::Bytes;
use kafka_protocol::messages::{
    ApiKey, BrokerId, DescribeClusterResponse, FindCoordinatorResponse, ListGroupsResponse, MetadataResponse,
    OffsetFetchResponse, ResponseHeader,
};
use tidemark_protocol::error_code::ErrorCode;

use super::edited;
use crate::kafka::NODE_ID;

/// The number of partitions of `__consumer_offsets`, as in Redpanda.
const PARTITIONS: i32 = 16;

pub(super) struct Pair {
    /// Which of the two this is, 0 or 1.
    pub own: i32,
    pub ports: [u16; 2],
}

/// Which of the two coordinates `group`.
fn coordinator(group: &str) -> i32 {
    group.bytes().map(i32::from).sum::<i32>() / 2 % 2
}

impl Pair {
    fn brokers(&self) -> impl Iterator<Item = (BrokerId, i32)> {
        (NODE_ID..).map(BrokerId).zip(self.ports.map(i32::from))
    }

    /// `group` is the one that the request names, if any.
    pub fn disguise(&self, api: ApiKey, version: i16, group: &str, frame: Bytes) -> Bytes {
        let header = api.response_header_version(version);
        match api {
            ApiKey::DescribeCluster => {
                edited::<ResponseHeader, DescribeClusterResponse>(frame, header, version, |response| {
                    let real = response.brokers.remove(0);
                    response.brokers.extend(
                        self.brokers()
                            .map(|(id, port)| real.clone().with_broker_id(id).with_port(port)),
                    );
                })
            }
            ApiKey::Metadata => {
                edited::<ResponseHeader, MetadataResponse>(frame, header, version, |response| {
                    let real = response.brokers.remove(0);
                    response.brokers.extend(
                        self.brokers()
                            .map(|(id, port)| real.clone().with_node_id(id).with_port(port)),
                    );
                    for topic in response.topics.iter_mut().filter(|topic| topic.is_internal) {
                        let Some(real) = topic.partitions.pop() else {
                            continue;
                        };
                        let partition = |index| {
                            real.clone()
                                .with_partition_index(index)
                                .with_leader_id(BrokerId(NODE_ID + index % 2))
                        };
                        topic.partitions = (0..PARTITIONS).map(partition).collect();
                    }
                })
            }
            ApiKey::FindCoordinator => {
                edited::<ResponseHeader, FindCoordinatorResponse>(frame, header, version, |response| {
                    response.node_id = BrokerId(NODE_ID + coordinator(group));
                })
            }
            ApiKey::ListGroups => {
                edited::<ResponseHeader, ListGroupsResponse>(frame, header, version, |response| {
                    response
                        .groups
                        .retain(|group| coordinator(&group.group_id) == self.own);
                })
            }
            ApiKey::OffsetFetch if coordinator(group) != self.own => {
                edited::<ResponseHeader, OffsetFetchResponse>(frame, header, version, |response| {
                    response.topics.clear();
                    response.error_code = ErrorCode::NotCoordinator.code();
                })
            }
            _ => frame,
        }
    }
}
