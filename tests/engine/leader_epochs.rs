//! KIP-320: a client that has read an end of the log which a power loss took notices, although its offsets
//! are reused.
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::fetch_response::PartitionData;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use kafka_protocol::messages::{FetchRequest, MetadataRequest, OffsetForLeaderEpochRequest, TopicName};
use kafka_protocol::protocol::StrBytes;
use tidemark_protocol::client::{Client, ClientRecord};

use crate::scene::run;
use crate::support::power_loss::{forget_flushes, lose_end_of_log};
use crate::support::temp::TempDir;
use crate::support::tidemark::Tidemark;

const FENCED_LEADER_EPOCH: i16 = 74;
const UNKNOWN_LEADER_EPOCH: i16 = 75;

fn name() -> TopicName {
    TopicName(StrBytes::from_static_str("t"))
}

async fn produce(client: &mut Client, count: usize) -> i64 {
    let record = ClientRecord::new(1_700_000_000_000, vec![b'v'; 100]);
    client.produce("t", 0, &vec![record; count]).await.unwrap()
}

/// The epoch that Metadata names.
pub async fn announced(client: &mut Client) -> i32 {
    let topic = MetadataRequestTopic::default().with_name(Some(name()));
    let request = MetadataRequest::default().with_topics(Some(vec![topic]));
    let response = client.call(9, &request).await.unwrap();
    response.topics[0].partitions[0].leader_epoch
}

/// Fetches from `offset` as a client that believes in epoch `current` and has last read a record of epoch
/// `last`.
async fn fetch(client: &mut Client, offset: i64, current: i32, last: i32) -> PartitionData {
    let partition = FetchPartition::default()
        .with_fetch_offset(offset)
        .with_current_leader_epoch(current)
        .with_last_fetched_epoch(last)
        .with_partition_max_bytes(1 << 20);
    let topic = FetchTopic::default()
        .with_topic(name())
        .with_partitions(vec![partition]);
    let request = FetchRequest::default()
        .with_replica_id((-1).into())
        .with_max_bytes(1 << 20)
        .with_session_epoch(-1)
        .with_topics(vec![topic]);
    let mut response = client.call(12, &request).await.unwrap();
    response.responses.remove(0).partitions.remove(0)
}

/// Error code, epoch and end of an epoch, asked for by a client that believes in epoch `current`.
async fn end_of(client: &mut Client, epoch: i32, current: i32) -> (i16, i32, i64) {
    let partition = OffsetForLeaderPartition::default()
        .with_leader_epoch(epoch)
        .with_current_leader_epoch(current);
    let topic = OffsetForLeaderTopic::default()
        .with_topic(name())
        .with_partitions(vec![partition]);
    let request = OffsetForLeaderEpochRequest::default()
        .with_replica_id((-1).into())
        .with_topics(vec![topic]);
    let response = client.call(4, &request).await.unwrap();
    let found = &response.topics[0].partitions[0];
    (found.error_code, found.leader_epoch, found.end_offset)
}

#[test]
fn a_client_that_has_read_a_lost_end_finds_out_where_its_log_parted() {
    let home = TempDir::new("leader-epochs");
    let mut engine = Tidemark::engine(home.path(), &["--check-interval", "1h"]);
    let body = r#"{"partitions": 1, "config": {"retention.ms": "-1"}}"#;
    engine.http("PUT", "/v1/topics/t", Some(body)).json(200);
    let log = engine.partition("t", 0).join("00000000000000000000.log");
    let kept = run(async {
        let mut client = Client::connect(engine.bootstrap(), "reader").await.unwrap();
        produce(&mut client, 50).await;
        let kept = std::fs::metadata(&log).unwrap().len();
        produce(&mut client, 50).await;
        assert_eq!(announced(&mut client).await, 0);
        assert_eq!(fetch(&mut client, 100, 0, 0).await.error_code, 0);
        kept
    });
    // The power goes: what was never flushed is gone, and a reader is at 100.
    engine.kill();
    lose_end_of_log(&engine.partition("t", 0), kept);
    forget_flushes(&engine.data());
    engine.start_again();
    run(async {
        let mut client = Client::connect(engine.bootstrap(), "reader").await.unwrap();
        assert_eq!(produce(&mut client, 80).await, 50);
        assert_eq!(
            fetch(&mut client, 100, 0, 0).await.error_code,
            FENCED_LEADER_EPOCH
        );
        assert_eq!(end_of(&mut client, 0, 0).await.0, FENCED_LEADER_EPOCH);
        assert_eq!(announced(&mut client).await, 1);
        assert_eq!(end_of(&mut client, 0, 1).await, (0, 0, 50));
        assert_eq!(end_of(&mut client, 1, 1).await, (0, 1, 130));
        assert_eq!(end_of(&mut client, 0, 2).await.0, UNKNOWN_LEADER_EPOCH);
        for offset in [100, 1_000] {
            let parted = fetch(&mut client, offset, 1, 0).await;
            let end = &parted.diverging_epoch;
            assert_eq!((parted.error_code, end.epoch, end.end_offset), (0, 0, 50));
            assert!(parted.records.is_none_or(|records| records.is_empty()));
        }
        let read = fetch(&mut client, 50, 1, 0).await.records.unwrap();
        let leader_epoch = read.get(12..16).unwrap();
        assert_eq!(leader_epoch, 1_i32.to_be_bytes(), "the batch names its epoch");
    });
    let checkpoint = engine.partition("t", 0).join("leader-epoch-checkpoint");
    assert_eq!(std::fs::read_to_string(&checkpoint).unwrap(), "0\n2\n0 0\n1 50\n");
    // A clean stop loses nothing, so no client has to ask; the next crash begins the next epoch.
    for (clean, epoch) in [(true, 1), (false, 2), (false, 3), (true, 3)] {
        if clean {
            engine.stop();
        } else {
            engine.kill();
        }
        engine.start_again();
        run(async {
            let mut client = Client::connect(engine.bootstrap(), "reader").await.unwrap();
            assert_eq!(announced(&mut client).await, epoch);
            assert_eq!(end_of(&mut client, 0, epoch).await, (0, 0, 50));
        });
    }
}
