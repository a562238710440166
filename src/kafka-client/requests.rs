//! The requests that are sent, the versions in which each can be, and how responses are read.
use bytes::Bytes;
use kafka_protocol::messages as m;
use kafka_protocol::protocol::{Decodable, Request, StrBytes};
use tidemark_protocol::schema::{Schema, responses, walk};

/// Array elements that one response may hold; decoded they take about 100 bytes each.
pub(super) const MAX_ELEMENTS: usize = 500_000;

/// Array elements that a metadata response may hold, which cannot be requested in parts. A partition with
/// three replicas has seven elements, six of them of four bytes.
const MAX_METADATA_ELEMENTS: usize = 2_500_000;

/// Partitions in one request.
pub(super) const MAX_PARTITIONS: usize = 50_000;

/// The size of a response for several groups, bytes; beyond it, fewer are requested at once.
const MAX_BYTES_OF_GROUPS: usize = 2 << 20;

/// The size of a response without records, bytes.
pub(super) const MAX_RESPONSE_BYTES: usize = 32 << 20;

/// An API as this client speaks it.
#[derive(Debug, Clone, Copy)]
pub(super) struct Api {
    pub name: &'static str,
    pub key: i16,
    /// The versions that the request can be sent in. The newest that the broker has is used.
    pub oldest: i16,
    pub newest: i16,
    /// The largest response that is read.
    pub max_bytes: usize,
}

impl Api {
    const fn new(name: &'static str, key: i16, oldest: i16, newest: i16) -> Self {
        Self {
            name,
            key,
            oldest,
            newest,
            max_bytes: MAX_RESPONSE_BYTES,
        }
    }

    /// For a request that older versions cannot express.
    pub fn since(self, version: i16) -> Self {
        Self {
            oldest: self.oldest.max(version),
            ..self
        }
    }

    /// For a request that newer versions cannot express.
    pub fn until(self, version: i16) -> Self {
        Self {
            newest: self.newest.min(version),
            ..self
        }
    }

    pub(crate) fn limited_to(self, max_bytes: usize) -> Self {
        Self { max_bytes, ..self }
    }

    /// Whether the request changes nothing, so that it may be sent twice.
    pub(crate) fn is_read(self) -> bool {
        const READS: [i16; 14] = [
            m::DescribeClusterRequest::KEY,
            m::MetadataRequest::KEY,
            m::ListOffsetsRequest::KEY,
            m::DescribeLogDirsRequest::KEY,
            m::DescribeConfigsRequest::KEY,
            m::ListGroupsRequest::KEY,
            m::DescribeGroupsRequest::KEY,
            m::ConsumerGroupDescribeRequest::KEY,
            m::ShareGroupDescribeRequest::KEY,
            m::OffsetFetchRequest::KEY,
            m::OffsetForLeaderEpochRequest::KEY,
            m::DescribeShareGroupOffsetsRequest::KEY,
            m::FetchRequest::KEY,
            m::FindCoordinatorRequest::KEY,
        ];
        READS.contains(&self.key) || self.key == STREAMS_GROUP_DESCRIBE.key
    }

    /// The version for a broker that has those from `first` to `last`.
    pub(crate) fn negotiate(self, (first, last): (i16, i16)) -> Option<i16> {
        let version = self.newest.min(last);
        (version >= self.oldest.max(first)).then_some(version)
    }
}

/// Version 0 of `ApiVersions` is not enough: newer ones name the client.
pub(super) const API_VERSIONS: Api = Api::new("ApiVersions", 18, 3, 3);

/// Kafka 4.1 has it first.
pub(super) const STREAMS_GROUP_DESCRIBE: Api = Api::new("StreamsGroupDescribe", 89, 0, 0);

/// Kafka 4.2 has version 1 first. Its response is read by hand.
pub(super) const DESCRIBE_SHARE_GROUP_OFFSETS: Api = Api::new("DescribeShareGroupOffsets", 90, 0, 1);

/// Its response has a tagged field that the protocol crate knows, so it is read by hand.
pub(super) const CREATE_TOPICS: Api = Api::new("CreateTopics", 19, 5, 7);

/// A response that nothing has checked yet.
#[derive(Debug, Clone)]
pub(super) struct RawResponse {
    pub version: i16,
    pub body: Bytes,
}

/// A request whose response the protocol crate decodes.
pub(super) trait TypedRequest: Request + Sync {
    const API: Api;
    const RESPONSE: Schema;
}

/// Walks the response, then decodes it: memory is in proportion to the bytes that came.
pub(super) fn decode<R: TypedRequest>(response: RawResponse) -> Result<R::Response, String> {
    let RawResponse { version, mut body } = response;
    let flexible = R::header_version(version) >= 2;
    let limit = if R::KEY == m::MetadataRequest::KEY {
        MAX_METADATA_ELEMENTS
    } else {
        MAX_ELEMENTS
    };
    walk(R::RESPONSE, version, flexible, &body, limit).map_err(|error| error.to_string())?;
    R::Response::decode(&mut body, version).map_err(|error| error.to_string())
}

/// One group cannot be split, and has the usual limit.
pub(super) fn for_groups(api: Api, groups: usize) -> Api {
    if groups > 1 {
        api.limited_to(MAX_BYTES_OF_GROUPS)
    } else {
        api
    }
}

/// Text as the protocol crate holds it.
pub(super) fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

macro_rules! requests {
    ($($name:literal $request:ident $oldest:literal $newest:literal $response:ident,)*) => {
        $(impl TypedRequest for m::$request {
            const API: Api = Api::new($name, <m::$request as Request>::KEY, $oldest, $newest);
            const RESPONSE: Schema = responses::$response;
        })*

        /// To how many of the typed requests `body` is a response, in any version.
        pub(super) fn count_decoded(body: &[u8]) -> usize {
            let body = Bytes::copy_from_slice(body);
            let response = |version| RawResponse { version, body: body.clone() };
            let read = [
                $(($oldest..=$newest).filter(|version| decode::<m::$request>(response(*version)).is_ok()).count() > 0,)*
            ];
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
                $(for version in $oldest..=$newest {
                    for seed in 0..100 {
                        let flexible = m::$request::header_version(version) >= 2;
                        let mut body = Vec::new();
                        sample(responses::$response, version, flexible, &mut fastrand::Rng::with_seed(seed), &mut body);
                        let mut rest = Bytes::from(body);
                        let decoded = decode::<m::$request>(RawResponse { version, body: rest.clone() });
                        decoded.unwrap_or_else(|error| panic!("{} {version}: {error}", $name));
                        <m::$request as Request>::Response::decode(&mut rest, version).unwrap();
                        assert_eq!(rest.len(), 0, "{} {version} leaves bytes", $name);
                    }
                })*
            }
        }
    };
}

// Apache Kafka 2.8 has a version of each, but for those of newer group types. Older versions are for brokers
// that are not Apache Kafka.
requests! {
    "DescribeCluster" DescribeClusterRequest 0 1 DESCRIBE_CLUSTER,
    "Metadata" MetadataRequest 8 12 METADATA,
    "ListOffsets" ListOffsetsRequest 4 8 LIST_OFFSETS,
    "DescribeLogDirs" DescribeLogDirsRequest 1 4 DESCRIBE_LOG_DIRS,
    "DescribeConfigs" DescribeConfigsRequest 2 4 DESCRIBE_CONFIGS,
    "ListGroups" ListGroupsRequest 4 5 LIST_GROUPS,
    "DescribeGroups" DescribeGroupsRequest 4 5 DESCRIBE_GROUPS,
    "ConsumerGroupDescribe" ConsumerGroupDescribeRequest 0 0 CONSUMER_GROUP_DESCRIBE,
    "ShareGroupDescribe" ShareGroupDescribeRequest 1 1 SHARE_GROUP_DESCRIBE,
    "OffsetFetch" OffsetFetchRequest 5 9 OFFSET_FETCH,
    "OffsetForLeaderEpoch" OffsetForLeaderEpochRequest 3 4 OFFSET_FOR_LEADER_EPOCH,
    "Fetch" FetchRequest 11 11 FETCH,
    "Produce" ProduceRequest 3 8 PRODUCE,
    "IncrementalAlterConfigs" IncrementalAlterConfigsRequest 0 1 INCREMENTAL_ALTER_CONFIGS,
    "CreatePartitions" CreatePartitionsRequest 1 3 CREATE_PARTITIONS,
    "DeleteTopics" DeleteTopicsRequest 6 6 DELETE_TOPICS,
    "DeleteRecords" DeleteRecordsRequest 1 2 DELETE_RECORDS,
    "FindCoordinator" FindCoordinatorRequest 2 4 FIND_COORDINATOR,
    "SaslHandshake" SaslHandshakeRequest 1 1 SASL_HANDSHAKE,
    "SaslAuthenticate" SaslAuthenticateRequest 1 2 SASL_AUTHENTICATE,
}
