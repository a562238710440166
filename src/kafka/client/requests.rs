//! The requests that are sent, each in the one version that every broker from Apache Kafka 3.9 to 4.4 knows,
//! and how answers are read.
use bytes::Bytes;
use kafka_protocol::messages as m;
use kafka_protocol::protocol::{Decodable, Request};
use tidemark_protocol::schema::{Schema, responses, walk};

use super::streams_groups;

/// Array elements that one answer may hold; decoded they take about 100 bytes each.
const MOST_ELEMENTS: usize = 500_000;

/// An API as this client speaks it.
#[derive(Debug, Clone, Copy)]
pub(super) struct Api {
    pub name: &'static str,
    pub key: i16,
    pub version: i16,
}

impl Api {
    /// What else a broker must have. Topics are changed on Kafka 3.9 and newer only, whose retention rules
    /// are tested; 3.9 is the first with version 17 of Fetch (KIP-853).
    pub fn prerequisite(&self) -> Option<&'static Self> {
        use m::ApiKey::{CreatePartitions, CreateTopics, DeleteTopics, IncrementalAlterConfigs};
        let changes = [
            CreateTopics,
            DeleteTopics,
            CreatePartitions,
            IncrementalAlterConfigs,
        ];
        changes
            .map(|api| api as i16)
            .contains(&self.key)
            .then_some(&Self {
                name: "Fetch",
                key: 1,
                version: 17,
            })
    }
}

/// Version 0 of `ApiVersions` is not enough: newer ones name the client.
pub(super) const API_VERSIONS: Api = Api {
    name: "ApiVersions",
    key: 18,
    version: 3,
};

/// Kafka 4.1 has it first.
pub(super) const STREAMS_GROUP_DESCRIBE: Api = Api {
    name: "StreamsGroupDescribe",
    key: 89,
    version: 0,
};

/// Its answer has a tagged field that the protocol crate knows, so it is read by hand.
pub(super) const CREATE_TOPICS: Api = Api {
    name: "CreateTopics",
    key: 19,
    version: 7,
};

/// A request whose answer the protocol crate decodes.
pub(super) trait Ask: Request + Sync {
    const API: Api;
    const ANSWER: Schema;
}

/// Walks the answer, then decodes it: memory is in proportion to the bytes that came.
pub(super) fn decode<R: Ask>(mut body: Bytes) -> Result<R::Response, String> {
    let version = R::API.version;
    let flexible = R::header_version(version) >= 2;
    walk(R::ANSWER, version, flexible, &body, MOST_ELEMENTS).map_err(|error| error.to_string())?;
    R::Response::decode(&mut body, version).map_err(|error| error.to_string())
}

macro_rules! asks {
    ($($name:literal $request:ident $version:literal $answer:ident,)*) => {
        $(impl Ask for m::$request {
            const API: Api = Api { name: $name, key: <m::$request as Request>::KEY, version: $version };
            const ANSWER: Schema = responses::$answer;
        })*

        /// Reads `body` as the answer to each request in turn, and returns to how many it is one; for hostile
        /// input.
        pub fn read_as_any_answer(body: &[u8]) -> usize {
            let streams = streams_groups::read(body).is_ok();
            let body = Bytes::copy_from_slice(body);
            let read = [streams, $(decode::<m::$request>(body.clone()).is_ok(),)*];
            read.into_iter().filter(|read| *read).count()
        }

        #[cfg(test)]
        mod tests {
            use kafka_protocol::protocol::HeaderVersion;

            use super::*;
            use tidemark_protocol::schema::sample::sample;

            /// What the walk passes, the decoder consumes to the same byte.
            #[test]
            fn shapes_are_those_the_decoder_reads() {
                $(for seed in 0..200 {
                    let flexible = m::$request::header_version($version) >= 2;
                    let mut body = Vec::new();
                    sample(responses::$answer, $version, flexible, &mut fastrand::Rng::with_seed(seed), &mut body);
                    let mut rest = Bytes::from(body);
                    decode::<m::$request>(rest.clone()).unwrap_or_else(|error| panic!("{}: {error}", $name));
                    <m::$request as Request>::Response::decode(&mut rest, $version).unwrap();
                    assert_eq!(rest.len(), 0, "{} leaves bytes", $name);
                })*
            }
        }
    };
}

asks! {
    "DescribeCluster" DescribeClusterRequest 1 DESCRIBE_CLUSTER,
    "Metadata" MetadataRequest 12 METADATA,
    "ListOffsets" ListOffsetsRequest 8 LIST_OFFSETS,
    "DescribeLogDirs" DescribeLogDirsRequest 4 DESCRIBE_LOG_DIRS,
    "DescribeConfigs" DescribeConfigsRequest 4 DESCRIBE_CONFIGS,
    "ListGroups" ListGroupsRequest 5 LIST_GROUPS,
    "DescribeGroups" DescribeGroupsRequest 5 DESCRIBE_GROUPS,
    "ConsumerGroupDescribe" ConsumerGroupDescribeRequest 0 CONSUMER_GROUP_DESCRIBE,
    "ShareGroupDescribe" ShareGroupDescribeRequest 1 SHARE_GROUP_DESCRIBE,
    "OffsetFetch" OffsetFetchRequest 9 OFFSET_FETCH,
    "DescribeShareGroupOffsets" DescribeShareGroupOffsetsRequest 0 DESCRIBE_SHARE_GROUP_OFFSETS,
    "Fetch" FetchRequest 11 FETCH,
    "IncrementalAlterConfigs" IncrementalAlterConfigsRequest 1 INCREMENTAL_ALTER_CONFIGS,
    "CreatePartitions" CreatePartitionsRequest 3 CREATE_PARTITIONS,
    "DeleteTopics" DeleteTopicsRequest 6 DELETE_TOPICS,
    "FindCoordinator" FindCoordinatorRequest 4 FIND_COORDINATOR,
    "SaslHandshake" SaslHandshakeRequest 1 SASL_HANDSHAKE,
    "SaslAuthenticate" SaslAuthenticateRequest 2 SASL_AUTHENTICATE,
}
