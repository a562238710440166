//! Responses of a large cluster, from a broker that makes them up.
use bytes::{Bytes, BytesMut};
use kafka_protocol::messages::api_versions_response::ApiVersion;
use kafka_protocol::messages::describe_cluster_response::DescribeClusterBroker;
use kafka_protocol::messages::metadata_response::{MetadataResponsePartition, MetadataResponseTopic};
use kafka_protocol::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartitions, OffsetFetchResponseTopics,
};
use kafka_protocol::messages::{self as m, ApiKey, RequestHeader, ResponseHeader, TopicName};
use kafka_protocol::protocol::{Decodable, Encodable};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use super::requests::text;
use super::*;

async fn serve(mut stream: TcpStream) -> std::io::Result<()> {
    let port = stream.local_addr()?.port().into();
    loop {
        let mut request = vec![0; stream.read_u32().await? as usize];
        stream.read_exact(&mut request).await?;
        let response = respond(request.into(), port);
        stream.write_u32(response.len() as u32).await?;
        stream.write_all(&response).await?;
    }
}

/// 50 topics of 2,000 partitions with three replicas; every group has a position on all partitions of one.
fn respond(mut request: Bytes, port: i32) -> BytesMut {
    let api = ApiKey::try_from(i16::from_be_bytes([request[0], request[1]])).unwrap();
    let version = i16::from_be_bytes([request[2], request[3]]);
    let header = RequestHeader::decode(&mut request, api.request_header_version(version)).unwrap();
    let mut out = BytesMut::new();
    let header = ResponseHeader::default().with_correlation_id(header.correlation_id);
    header
        .encode(&mut out, api.response_header_version(version))
        .unwrap();
    let name = |number: i32| TopicName(text(&format!("topic-{number}")));
    let encoded = match api {
        ApiKey::ApiVersions => {
            let apis = (0..70).map(|key| ApiVersion::default().with_api_key(key).with_max_version(20));
            m::ApiVersionsResponse::default()
                .with_api_keys(apis.collect())
                .encode(&mut out, version)
        }
        ApiKey::DescribeCluster => {
            let broker = DescribeClusterBroker::default()
                .with_host(text("127.0.0.1"))
                .with_port(port);
            m::DescribeClusterResponse::default()
                .with_brokers(vec![broker])
                .encode(&mut out, version)
        }
        ApiKey::Metadata => {
            let nodes = [0, 1, 2].map(m::BrokerId).to_vec();
            let replicated = MetadataResponsePartition::default()
                .with_replica_nodes(nodes.clone())
                .with_isr_nodes(nodes);
            let partitions: Vec<_> = (0..2_000)
                .map(|index| replicated.clone().with_partition_index(index))
                .collect();
            let topic = MetadataResponseTopic::default().with_partitions(partitions);
            let topics = (0..50).map(|number| topic.clone().with_name(Some(name(number))));
            let broker = m::metadata_response::MetadataResponseBroker::default()
                .with_host(text("127.0.0.1"))
                .with_port(port);
            m::MetadataResponse::default()
                .with_brokers(vec![broker])
                .with_topics(topics.collect())
                .encode(&mut out, version)
        }
        ApiKey::FindCoordinator => {
            let keys = m::FindCoordinatorRequest::decode(&mut request, version)
                .unwrap()
                .coordinator_keys;
            let found = keys
                .into_iter()
                .map(|key| m::find_coordinator_response::Coordinator::default().with_key(key));
            m::FindCoordinatorResponse::default()
                .with_coordinators(found.collect())
                .encode(&mut out, version)
        }
        _ => {
            let positions =
                (0..2_000).map(|index| OffsetFetchResponsePartitions::default().with_partition_index(index));
            let topic = OffsetFetchResponseTopics::default()
                .with_name(name(0))
                .with_partitions(positions.collect());
            let reader = OffsetFetchResponseGroup::default().with_topics(vec![topic]);
            let groups = m::OffsetFetchRequest::decode(&mut request, version)
                .unwrap()
                .groups
                .into_iter();
            let groups = groups.map(|group| reader.clone().with_group_id(group.group_id));
            m::OffsetFetchResponse::default()
                .with_groups(groups.collect())
                .encode(&mut out, version)
        }
    };
    encoded.unwrap();
    out
}

#[tokio::test]
async fn a_hundred_thousand_partitions_and_half_a_million_positions_are_read() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut options = Connector::new([listener.local_addr().unwrap().to_string()]);
    options.deadline *= 20;
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(serve(stream));
        }
    });
    let client = KafkaClient::new(options);
    let topics = client.metadata(None).await.unwrap().into_values();
    assert_eq!(
        topics.map(|topic| topic.unwrap().partitions.len()).sum::<usize>(),
        100_000
    );
    let groups = (0..250)
        .map(|number| Arc::from(format!("group-{number}")))
        .collect();
    let committed = client.committed_offsets(&groups).await.into_values();
    assert_eq!(
        committed.map(|positions| positions.unwrap().len()).sum::<usize>(),
        500_000
    );
}
