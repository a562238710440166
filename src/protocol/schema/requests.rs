//! The shapes of the requests served here, one constant per API; the versions served are in the table of
//! `tidemark_broker::apis`.
//!
//! Produce and Fetch are walked by hand where they are handled. Each constant is compared with the protocol
//! crate, version by version, in the tests of this module.
use super::{BYTES, INT8, INT16, INT32, INT64, STRING, UUID};

schemas! {
    LIST_OFFSETS {
        replica_id: INT32, isolation_level since 2: INT8,
        topics: [{
            name: STRING,
            partitions: [{ partition_index: INT32, current_leader_epoch since 4: INT32, timestamp: INT64 }],
        }],
        timeout_ms since 10: INT32,
    }
    METADATA {
        topics: [{ topic_id since 10: UUID, name: STRING }],
        allow_auto_topic_creation since 4: INT8,
        include_cluster_authorized_operations since 8 until 10: INT8,
        include_topic_authorized_operations since 8: INT8,
    }
    OFFSET_COMMIT {
        group_id: STRING, generation_id_or_member_epoch: INT32, member_id: STRING,
        group_instance_id since 7: STRING, retention_time_ms until 4: INT64,
        topics: [{
            name until 9: STRING, topic_id since 10: UUID,
            partitions: [{
                partition_index: INT32, committed_offset: INT64, committed_leader_epoch since 6: INT32,
                committed_metadata: STRING,
            }],
        }],
    }
    OFFSET_FETCH {
        group_id until 7: STRING,
        topics until 7: [{ name: STRING, partition_indexes: [INT32] }],
        groups since 8: [{
            group_id: STRING, member_id since 9: STRING, member_epoch since 9: INT32,
            topics: [{ name until 9: STRING, topic_id since 10: UUID, partition_indexes: [INT32] }],
        }],
        require_stable since 7: INT8,
    }
    FIND_COORDINATOR { key until 3: STRING, key_type since 1: INT8, coordinator_keys since 4: [STRING] }
    JOIN_GROUP {
        group_id: STRING, session_timeout_ms: INT32, rebalance_timeout_ms since 1: INT32, member_id: STRING,
        group_instance_id since 5: STRING, protocol_type: STRING,
        protocols: [{ name: STRING, metadata: BYTES }],
        reason since 8: STRING,
    }
    HEARTBEAT { group_id: STRING, generation_id: INT32, member_id: STRING, group_instance_id since 3: STRING }
    LEAVE_GROUP {
        group_id: STRING, member_id until 2: STRING,
        members since 3: [{ member_id: STRING, group_instance_id: STRING, reason since 5: STRING }],
    }
    SYNC_GROUP {
        group_id: STRING, generation_id: INT32, member_id: STRING, group_instance_id since 3: STRING,
        protocol_type since 5: STRING, protocol_name since 5: STRING,
        assignments: [{ member_id: STRING, assignment: BYTES }],
    }
    DESCRIBE_GROUPS { groups: [STRING], include_authorized_operations since 3: INT8 }
    LIST_GROUPS { states_filter since 4: [STRING], types_filter since 5: [STRING] }
    CREATE_TOPICS {
        topics: [{
            name: STRING, num_partitions: INT32, replication_factor: INT16,
            assignments: [{ partition_index: INT32, broker_ids: [INT32] }],
            configs: [{ name: STRING, value: STRING }],
        }],
        timeout_ms: INT32, validate_only: INT8,
    }
    DELETE_TOPICS {
        topics since 6: [{ name: STRING, topic_id: UUID }],
        topic_names until 5: [STRING], timeout_ms: INT32,
    }
    DELETE_RECORDS {
        topics: [{
            name: STRING,
            partitions: [{ partition_index: INT32, offset: INT64 }],
        }],
        timeout_ms: INT32,
    }
    INIT_PRODUCER_ID {
        transactional_id: STRING, transaction_timeout_ms: INT32, producer_id since 3: INT64,
        producer_epoch since 3: INT16,
    }
    OFFSET_FOR_LEADER_EPOCH {
        replica_id since 3: INT32,
        topics: [{
            topic: STRING,
            partitions: [{ partition: INT32, current_leader_epoch: INT32, leader_epoch: INT32 }],
        }],
    }
    ADD_PARTITIONS_TO_TXN {
        transactions since 4: [{
            transactional_id: STRING, producer_id: INT64, producer_epoch: INT16, verify_only: INT8,
            topics: [{ name: STRING, partitions: [INT32] }],
        }],
        transactional_id until 3: STRING, producer_id until 3: INT64, producer_epoch until 3: INT16,
        topics until 3: [{ name: STRING, partitions: [INT32] }],
    }
    ADD_OFFSETS_TO_TXN { transactional_id: STRING, producer_id: INT64, producer_epoch: INT16, group_id: STRING }
    END_TXN { transactional_id: STRING, producer_id: INT64, producer_epoch: INT16, committed: INT8 }
    WRITE_TXN_MARKERS {
        markers: [{
            producer_id: INT64, producer_epoch: INT16, transaction_result: INT8,
            topics: [{ name: STRING, partition_indexes: [INT32] }],
            coordinator_epoch: INT32, transaction_version since 2: INT8,
        }],
    }
    TXN_OFFSET_COMMIT {
        transactional_id: STRING, group_id: STRING, producer_id: INT64, producer_epoch: INT16,
        generation_id since 3: INT32, member_id since 3: STRING, group_instance_id since 3: STRING,
        topics: [{
            name until 5: STRING, topic_id since 6: UUID,
            partitions: [{
                partition_index: INT32, committed_offset: INT64, committed_leader_epoch since 2: INT32,
                committed_metadata: STRING,
            }],
        }],
    }
    DESCRIBE_TRANSACTIONS { transactional_ids: [STRING] }
    LIST_TRANSACTIONS {
        state_filters: [STRING], producer_id_filters: [INT64], duration_filter since 1: INT64,
        transactional_id_pattern since 2: STRING,
    }
    SASL_AUTHENTICATE { auth_bytes: BYTES }
    SASL_HANDSHAKE { mechanism: STRING }
    CREATE_ACLS {
        creations: [{
            resource_type: INT8, resource_name: STRING, resource_pattern_type: INT8,
            principal: STRING, host: STRING, operation: INT8, permission_type: INT8,
        }],
    }
    DELETE_ACLS {
        filters: [{
            resource_type_filter: INT8, resource_name_filter: STRING, pattern_type_filter: INT8,
            principal_filter: STRING, host_filter: STRING, operation: INT8, permission_type: INT8,
        }],
    }
    DESCRIBE_ACLS {
        resource_type_filter: INT8, resource_name_filter: STRING, pattern_type_filter: INT8,
        principal_filter: STRING, host_filter: STRING, operation: INT8, permission_type: INT8,
    }
    DESCRIBE_CONFIGS {
        resources: [{ resource_type: INT8, resource_name: STRING, configuration_keys: [STRING] }],
        include_synonyms: INT8, include_documentation since 3: INT8,
    }
    ALTER_CONFIGS {
        resources: [{
            resource_type: INT8, resource_name: STRING,
            configs: [{ name: STRING, value: STRING }],
        }],
        validate_only: INT8,
    }
    DESCRIBE_LOG_DIRS { topics: [{ topic: STRING, partitions: [INT32] }] }
    CREATE_PARTITIONS {
        topics: [{
            name: STRING, count: INT32,
            assignments: [{ broker_ids: [INT32] }],
        }],
        timeout_ms: INT32, validate_only: INT8,
    }
    DELETE_GROUPS { groups_names: [STRING] }
    ELECT_LEADERS {
        election_type since 1: INT8,
        topic_partitions: [{ topic: STRING, partitions: [INT32] }],
        timeout_ms: INT32,
    }
    INCREMENTAL_ALTER_CONFIGS {
        resources: [{
            resource_type: INT8, resource_name: STRING,
            configs: [{ name: STRING, config_operation: INT8, value: STRING }],
        }],
        validate_only: INT8,
    }
    LIST_PARTITION_REASSIGNMENTS {
        timeout_ms: INT32,
        topics: [{ name: STRING, partition_indexes: [INT32] }],
    }
    DESCRIBE_CLIENT_QUOTAS {
        components: [{ entity_type: STRING, match_type: INT8, r#match: STRING }],
        strict: INT8,
    }
    DESCRIBE_USER_SCRAM_CREDENTIALS { users: [{ name: STRING }] }
    DESCRIBE_CLUSTER {
        include_cluster_authorized_operations: INT8, endpoint_type since 1: INT8,
        include_fenced_brokers since 2: INT8,
    }
    DESCRIBE_PRODUCERS { topics: [{ name: STRING, partition_indexes: [INT32] }] }
    CONSUMER_GROUP_HEARTBEAT {
        group_id: STRING, member_id: STRING, member_epoch: INT32, instance_id: STRING, rack_id: STRING,
        rebalance_timeout_ms: INT32, subscribed_topic_names: [STRING],
        subscribed_topic_regex since 1: STRING, server_assignor: STRING,
        topic_partitions: [{ topic_id: UUID, partitions: [INT32] }],
    }
    CONSUMER_GROUP_DESCRIBE { group_ids: [STRING], include_authorized_operations: INT8 }
    LIST_CONFIG_RESOURCES { resource_types since 1: [INT8] }
    DESCRIBE_TOPIC_PARTITIONS {
        topics: [{ name: STRING }],
        response_partition_limit: INT32,
        cursor: ({ topic_name: STRING, partition_index: INT32 }),
    }
    OFFSET_DELETE {
        group_id: STRING,
        topics: [{
            name: STRING,
            partitions: [{ partition_index: INT32 }],
        }],
    }
}
