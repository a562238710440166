//! What a client that never asks may send: the versions that Apache Kafka 4.4 speaks, and the answers to the
//! first question of all.
use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::TcpStream;

use kafka_protocol::messages::{ApiVersionsRequest, ApiVersionsResponse};
use tidemark_broker::not_served::NOT_SERVED;
use tidemark_protocol::client::Client;

use crate::support::kafka::{CLUSTER_ID, Kafka};
use crate::support::temp::TempDir;
use crate::support::tidemark::Tidemark;

type Ranges = BTreeMap<i16, (i16, i16)>;

/// AddPartitionsToTxn and WriteTxnMarkers, whose later versions pass between brokers, and TxnOffsetCommit, whose
/// next one names topics by id.
const NEWEST_SERVED: [(i16, i16); 3] = [(24, 3), (27, 1), (28, 5)];

async fn ranges(bootstrap: &str) -> Ranges {
    let mut client = Client::connect(bootstrap, "versions").await.unwrap();
    let answer: ApiVersionsResponse = client.call(0, &ApiVersionsRequest::default()).await.unwrap();
    let keys = answer.api_keys.iter();
    keys.map(|api| (api.api_key, (api.min_version, api.max_version)))
        .collect()
}

/// Every API is served in Kafka's versions, or listed with the reason why it is not.
pub fn versions_are_kafkas(kafka: &Kafka) {
    let home = TempDir::new("versions");
    let engine = Tidemark::engine(home.path(), &[]);
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let (theirs, ours) =
        runtime.block_on(async { (ranges(kafka.bootstrap()).await, ranges(engine.bootstrap()).await) });
    let left_out: Vec<i16> = NOT_SERVED.iter().map(|(key, ..)| *key).collect();
    let newest = BTreeMap::from(NEWEST_SERVED);
    let expected: Ranges = theirs
        .iter()
        .filter(|(key, _)| !left_out.contains(key))
        .map(|(key, (oldest, theirs))| (*key, (*oldest, *newest.get(key).unwrap_or(theirs))))
        .collect();
    assert_eq!(ours, expected);
    let stale: Vec<i16> = left_out
        .into_iter()
        .filter(|key| !theirs.contains_key(key))
        .collect();
    assert!(
        stale.is_empty(),
        "listed, and no API of Kafka's clients: {stale:?}"
    );
    introductions(kafka, &engine);
}

/// Error code and whether there are versions, as the answer to ApiVersions 5 has them.
fn introduce(bootstrap: &str, software: &str, cluster: Option<&str>, node: i32) -> (i16, bool) {
    let mut request = vec![0, 18, 0, 5, 0, 0, 0, 1, 0xff, 0xff, 0];
    for text in [Some(software), Some("1.0"), cluster] {
        request.push(text.map_or(0, |text| text.len() as u8 + 1));
        request.extend_from_slice(text.unwrap_or_default().as_bytes());
    }
    request.extend_from_slice(&node.to_be_bytes());
    request.push(0);
    let mut stream = TcpStream::connect(bootstrap).unwrap();
    stream.write_all(&(request.len() as u32).to_be_bytes()).unwrap();
    stream.write_all(&request).unwrap();
    let mut length = [0; 4];
    stream.read_exact(&mut length).unwrap();
    let mut answer = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut answer).unwrap();
    (i16::from_be_bytes([answer[4], answer[5]]), answer[6] > 1)
}

fn introductions(kafka: &Kafka, engine: &Tidemark) {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let own = runtime.block_on(async {
        let mut client = Client::connect(engine.bootstrap(), "versions").await.unwrap();
        let request = kafka_protocol::messages::MetadataRequest::default();
        let answer = client.call(9, &request).await.unwrap();
        (answer.cluster_id.unwrap().to_string(), *answer.controller_id)
    });
    for software in ["librdkafka", "-not-a-name"] {
        for (cluster, node) in [(false, -1), (true, 0), (true, 1), (false, 0), (true, -1)] {
            let of = |bootstrap, id, own_node| {
                let node = if node < 0 { node } else { own_node + node };
                introduce(bootstrap, software, cluster.then_some(id), node)
            };
            let theirs = of(kafka.bootstrap(), CLUSTER_ID, crate::support::kafka::NODE_ID);
            assert_eq!(
                of(engine.bootstrap(), &own.0, own.1),
                theirs,
                "{software} {cluster} {node}"
            );
        }
        let (theirs, ours) = (kafka.bootstrap(), engine.bootstrap());
        let another = Some("another-cluster");
        assert_eq!(
            introduce(ours, software, another, 1),
            introduce(theirs, software, another, 1)
        );
    }
}
