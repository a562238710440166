use kafka_protocol::messages as m;
use kafka_protocol::protocol::{Decodable, HeaderVersion, Message, Request};
use tidemark_broker::apis::text;

use super::sample::sample;
use super::*;
use crate::codec::MessageCodec;

fn agrees<R: Request + Decodable + Message + HeaderVersion>(name: &str, schema: Schema) {
    for version in R::VERSIONS.min..=R::VERSIONS.max {
        let flexible = R::header_version(version) >= 2;
        for seed in 0..50 {
            let mut body = Vec::new();
            sample(
                schema,
                version,
                flexible,
                &mut fastrand::Rng::with_seed(seed),
                &mut body,
            );
            let size = body.len();
            let walked = walk(schema, version, flexible, &body, 100_000);
            assert_eq!(
                walked.map(|walked| walked.length),
                Ok(size),
                "{name} v{version} seed {seed}"
            );
            let mut rest = bytes::Bytes::from(body.clone());
            if let Err(error) = R::decode(&mut rest, version) {
                panic!("{name} v{version} seed {seed}: {error}");
            }
            assert_eq!(rest.len(), 0, "{name} v{version} seed {seed} leaves bytes");
            for cut in 0..size {
                let short = walk(schema, version, flexible, &body[..cut], 100_000);
                assert!(
                    short.is_err(),
                    "{name} v{version} seed {seed} passes when cut to {cut} of {size}"
                );
            }
        }
    }
}

#[test]
fn shapes_are_those_the_decoder_reads() {
    macro_rules! all {
        ($($request:ident $schema:ident,)*) => {
            $(agrees::<m::$request>(stringify!($request), requests::$schema);)*
        };
    }
    all! {
        ListOffsetsRequest LIST_OFFSETS,
        MetadataRequest METADATA,
        OffsetCommitRequest OFFSET_COMMIT,
        OffsetFetchRequest OFFSET_FETCH,
        FindCoordinatorRequest FIND_COORDINATOR,
        JoinGroupRequest JOIN_GROUP,
        HeartbeatRequest HEARTBEAT,
        LeaveGroupRequest LEAVE_GROUP,
        SyncGroupRequest SYNC_GROUP,
        DescribeGroupsRequest DESCRIBE_GROUPS,
        ListGroupsRequest LIST_GROUPS,
        CreateTopicsRequest CREATE_TOPICS,
        DeleteTopicsRequest DELETE_TOPICS,
        DeleteRecordsRequest DELETE_RECORDS,
        InitProducerIdRequest INIT_PRODUCER_ID,
        OffsetForLeaderEpochRequest OFFSET_FOR_LEADER_EPOCH,
        SaslAuthenticateRequest SASL_AUTHENTICATE,
        SaslHandshakeRequest SASL_HANDSHAKE,
        DescribeAclsRequest DESCRIBE_ACLS,
        DescribeConfigsRequest DESCRIBE_CONFIGS,
        AlterConfigsRequest ALTER_CONFIGS,
        DescribeLogDirsRequest DESCRIBE_LOG_DIRS,
        CreatePartitionsRequest CREATE_PARTITIONS,
        DeleteGroupsRequest DELETE_GROUPS,
        ElectLeadersRequest ELECT_LEADERS,
        IncrementalAlterConfigsRequest INCREMENTAL_ALTER_CONFIGS,
        ListPartitionReassignmentsRequest LIST_PARTITION_REASSIGNMENTS,
        DescribeClientQuotasRequest DESCRIBE_CLIENT_QUOTAS,
        DescribeUserScramCredentialsRequest DESCRIBE_USER_SCRAM_CREDENTIALS,
        DescribeClusterRequest DESCRIBE_CLUSTER,
        DescribeProducersRequest DESCRIBE_PRODUCERS,
        ConsumerGroupHeartbeatRequest CONSUMER_GROUP_HEARTBEAT,
        ConsumerGroupDescribeRequest CONSUMER_GROUP_DESCRIBE,
        ListConfigResourcesRequest LIST_CONFIG_RESOURCES,
        DescribeTopicPartitionsRequest DESCRIBE_TOPIC_PARTITIONS,
        OffsetDeleteRequest OFFSET_DELETE,
        AddPartitionsToTxnRequest ADD_PARTITIONS_TO_TXN,
        AddOffsetsToTxnRequest ADD_OFFSETS_TO_TXN,
        EndTxnRequest END_TXN,
        WriteTxnMarkersRequest WRITE_TXN_MARKERS,
        TxnOffsetCommitRequest TXN_OFFSET_COMMIT,
        DescribeTransactionsRequest DESCRIBE_TRANSACTIONS,
        ListTransactionsRequest LIST_TRANSACTIONS,
    }
}

/// A version that the protocol crate does not have is read as its newest one, and written back to the same
/// byte.
#[test]
fn newer_versions_are_rewritten_without_loss() {
    fn back_and_forth<R: Request>(version: i16, schema: Schema) {
        let known = R::VERSIONS.max;
        assert!(known < version, "the protocol crate has version {version} now");
        for seed in 0..50 {
            let mut body = Vec::new();
            sample(
                schema,
                version,
                true,
                &mut fastrand::Rng::with_seed(seed),
                &mut body,
            );
            let (shape, _) = newer::schemas(R::KEY);
            let older = newer::translate(shape, version, known, &body).unwrap();
            let mut rest = bytes::Bytes::from(older.clone());
            R::decode(&mut rest, known).unwrap();
            assert_eq!(rest.len(), 0, "v{version} seed {seed} leaves bytes");
            let again = newer::translate(shape, known, version, &older).unwrap();
            assert_eq!(again, body, "v{version} seed {seed}");
        }
    }
    back_and_forth::<m::ListOffsetsRequest>(11, requests::LIST_OFFSETS);
    back_and_forth::<m::OffsetCommitRequest>(10, requests::OFFSET_COMMIT);
    back_and_forth::<m::OffsetFetchRequest>(10, requests::OFFSET_FETCH);
    back_and_forth::<m::DescribeLogDirsRequest>(5, requests::DESCRIBE_LOG_DIRS);
    back_and_forth::<m::DeleteGroupsRequest>(3, requests::DELETE_GROUPS);
}

/// The bytes are what Kafka 4.4's own message classes write.
#[test]
fn newer_answers_are_kafkas_to_the_byte() {
    fn written<R: Request>(version: i16, answer: &R::Response) -> String {
        let mut out = bytes::BytesMut::new();
        MessageCodec::response::<R>(version)
            .encode(answer, &mut out)
            .unwrap();
        out.iter().map(|byte| format!("{byte:02x}")).collect()
    }
    let id = uuid::Uuid::from_u128(0x0102_0304_0506_0708_090a_0b0c_0d0e_0f10);
    let by_id = || m::TopicName(text(id.to_string()));
    let group = || m::GroupId(text("g"));

    let partition = m::offset_commit_response::OffsetCommitResponsePartition::default()
        .with_partition_index(3)
        .with_error_code(100);
    let topic = m::offset_commit_response::OffsetCommitResponseTopic::default()
        .with_name(by_id())
        .with_partitions(vec![partition]);
    let answer = m::OffsetCommitResponse::default().with_topics(vec![topic]);
    assert_eq!(
        written::<m::OffsetCommitRequest>(10, &answer),
        "00000000020102030405060708090a0b0c0d0e0f1002000000030064000000"
    );

    let partition = m::offset_fetch_response::OffsetFetchResponsePartitions::default()
        .with_partition_index(3)
        .with_committed_offset(5)
        .with_committed_leader_epoch(2)
        .with_metadata(Some(text("m")));
    let topic = m::offset_fetch_response::OffsetFetchResponseTopics::default()
        .with_name(by_id())
        .with_partitions(vec![partition]);
    let of_group = m::offset_fetch_response::OffsetFetchResponseGroup::default()
        .with_group_id(group())
        .with_topics(vec![topic]);
    let answer = m::OffsetFetchResponse::default().with_groups(vec![of_group]);
    assert_eq!(
        written::<m::OffsetFetchRequest>(10, &answer),
        "00000000020267020102030405060708090a0b0c0d0e0f1002000000030000000000000005\
         00000002026d0000000000000000"
    );

    let deleted = |name, code| {
        m::delete_groups_response::DeletableGroupResult::default()
            .with_group_id(m::GroupId(text(name)))
            .with_error_code(code)
    };
    let answer = m::DeleteGroupsResponse::default().with_results(vec![deleted("g", 68), deleted("h", 0)]);
    assert_eq!(
        written::<m::DeleteGroupsRequest>(3, &answer),
        "000000000302670044000002680000000000"
    );

    let partition = m::describe_log_dirs_response::DescribeLogDirsPartition::default()
        .with_partition_index(1)
        .with_partition_size(7);
    let topic = m::describe_log_dirs_response::DescribeLogDirsTopic::default()
        .with_name(m::TopicName(text("t")))
        .with_partitions(vec![partition]);
    let directory = m::describe_log_dirs_response::DescribeLogDirsResult::default()
        .with_log_dir(text("/d"))
        .with_topics(vec![topic])
        .with_total_bytes(9)
        .with_usable_bytes(8);
    let answer = m::DescribeLogDirsResponse::default().with_results(vec![directory]);
    assert_eq!(
        written::<m::DescribeLogDirsRequest>(5, &answer),
        "000000000000020000032f6402027402000000010000000000000007000000000000000000000000000000000\
         000090000000000000008000000"
    );
}

#[test]
fn eight_bytes_do_not_ask_for_gigabytes() {
    // Metadata v0 that claims 2^31-1 topics; then one that claims as many as it has bytes.
    let huge = [0x7f, 0xff, 0xff, 0xff, 0, 0, 0, 0];
    assert!(matches!(
        walk(requests::METADATA, 0, false, &huge, 100_000),
        Err(MalformedRequest::Truncated { .. })
    ));
    let flexible = [0xff, 0xff, 0xff, 0xff, 0x0f, 0, 0, 0];
    assert!(matches!(
        walk(requests::METADATA, 12, true, &flexible, 100_000),
        Err(MalformedRequest::Truncated { .. })
    ));
    let tags = [1, 1, 0, 0, 0xff, 0xff, 0xff, 0xff, 0x0f];
    assert!(matches!(
        walk(requests::METADATA, 9, true, &tags, 100_000),
        Err(MalformedRequest::Truncated { .. })
    ));
    let negative = [0x80, 0, 0, 0];
    assert!(matches!(
        walk(requests::METADATA, 0, false, &negative, 100_000),
        Err(MalformedRequest::Length(_))
    ));
    let endless = [0xff; 6];
    assert_eq!(
        walk(requests::METADATA, 9, true, &endless, 100_000),
        Err(MalformedRequest::VarInt)
    );
}

#[test]
fn the_number_of_elements_is_bounded_over_all_arrays() {
    // Ten topic names of one byte each, with a bound of nine.
    let mut body = 10_i32.to_be_bytes().to_vec();
    (0..10).for_each(|_| body.extend([0, 1, b't']));
    assert_eq!(
        walk(requests::METADATA, 0, false, &body, 9),
        Err(MalformedRequest::TooMany { limit: 9 })
    );
    let walked = walk(requests::METADATA, 0, false, &body, 10).unwrap();
    assert_eq!((walked.elements, walked.length), (10, body.len()));
}
