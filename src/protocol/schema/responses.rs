//! The shapes of the responses that the client of a cluster reads, in the versions that it sends.
//!
//! None has a tagged field that the protocol crate knows: its decoder does not check the size of those, and
//! would leave the walk.
use super::{BYTES, INT8, INT16, INT32, INT64, STRING, SchemaField, UUID};

const BROKERS: SchemaField = kind!([{ broker_id: INT32, host: STRING, port: INT32, rack: STRING }]);
const ASSIGNMENT: SchemaField =
    kind!({ topic_partitions: [{ topic_id: UUID, topic_name: STRING, partitions: [INT32] }] });
const COMMITTED: SchemaField = kind!([{
    name: STRING,
    partitions: [{
        partition_index: INT32, committed_offset: INT64, committed_leader_epoch: INT32, metadata: STRING,
        error_code: INT16,
    }],
}]);

schemas! {
    DESCRIBE_CLUSTER {
        throttle_time_ms: INT32, error_code: INT16, error_message: STRING, endpoint_type since 1: INT8,
        cluster_id: STRING, controller_id: INT32, brokers: BROKERS, cluster_authorized_operations: INT32,
    }
    METADATA {
        throttle_time_ms: INT32, brokers: BROKERS, cluster_id: STRING, controller_id: INT32,
        topics: [{
            error_code: INT16, name: STRING, topic_id since 10: UUID, is_internal: INT8,
            partitions: [{
                error_code: INT16, partition_index: INT32, leader_id: INT32, leader_epoch: INT32,
                replica_nodes: [INT32], isr_nodes: [INT32], offline_replicas: [INT32],
            }],
            topic_authorized_operations: INT32,
        }],
        cluster_authorized_operations until 10: INT32,
    }
    LIST_OFFSETS {
        throttle_time_ms: INT32,
        topics: [{
            name: STRING,
            partitions: [{
                partition_index: INT32, error_code: INT16, timestamp: INT64, offset: INT64,
                leader_epoch: INT32,
            }],
        }],
    }
    DESCRIBE_CONFIGS {
        throttle_time_ms: INT32,
        results: [{
            error_code: INT16, error_message: STRING, resource_type: INT8, resource_name: STRING,
            configs: [{
                name: STRING, value: STRING, read_only: INT8, config_source: INT8, is_sensitive: INT8,
                synonyms: [{ name: STRING, value: STRING, source: INT8 }],
                config_type since 3: INT8, documentation since 3: STRING,
            }],
        }],
    }
    LIST_GROUPS {
        throttle_time_ms: INT32, error_code: INT16,
        groups: [{ group_id: STRING, protocol_type: STRING, group_state: STRING, group_type since 5: STRING }],
    }
    DESCRIBE_GROUPS {
        throttle_time_ms: INT32,
        groups: [{
            error_code: INT16, group_id: STRING, group_state: STRING, protocol_type: STRING,
            protocol_data: STRING,
            members: [{
                member_id: STRING, group_instance_id: STRING, client_id: STRING, client_host: STRING,
                member_metadata: BYTES, member_assignment: BYTES,
            }],
            authorized_operations: INT32,
        }],
    }
    CONSUMER_GROUP_DESCRIBE {
        throttle_time_ms: INT32,
        groups: [{
            error_code: INT16, error_message: STRING, group_id: STRING, group_state: STRING,
            group_epoch: INT32, assignment_epoch: INT32, assignor_name: STRING,
            members: [{
                member_id: STRING, instance_id: STRING, rack_id: STRING, member_epoch: INT32,
                client_id: STRING, client_host: STRING, subscribed_topic_names: [STRING],
                subscribed_topic_regex: STRING, assignment: ASSIGNMENT, target_assignment: ASSIGNMENT,
            }],
            authorized_operations: INT32,
        }],
    }
    SHARE_GROUP_DESCRIBE {
        throttle_time_ms: INT32,
        groups: [{
            error_code: INT16, error_message: STRING, group_id: STRING, group_state: STRING,
            group_epoch: INT32, assignment_epoch: INT32, assignor_name: STRING,
            members: [{
                member_id: STRING, rack_id: STRING, member_epoch: INT32, client_id: STRING,
                client_host: STRING, subscribed_topic_names: [STRING], assignment: ASSIGNMENT,
            }],
            authorized_operations: INT32,
        }],
    }
    DESCRIBE_SHARE_GROUP_OFFSETS {
        throttle_time_ms: INT32,
        groups: [{
            group_id: STRING,
            topics: [{
                topic_name: STRING, topic_id: UUID,
                partitions: [{
                    partition_index: INT32, start_offset: INT64, leader_epoch: INT32, error_code: INT16,
                    error_message: STRING,
                }],
            }],
            error_code: INT16, error_message: STRING,
        }],
    }
    FETCH {
        throttle_time_ms: INT32, error_code: INT16, session_id: INT32,
        responses: [{
            topic: STRING,
            partitions: [{
                partition_index: INT32, error_code: INT16, high_watermark: INT64, last_stable_offset: INT64,
                log_start_offset: INT64,
                aborted_transactions: [{ producer_id: INT64, first_offset: INT64 }],
                preferred_read_replica: INT32, records: BYTES,
            }],
        }],
    }
    INCREMENTAL_ALTER_CONFIGS {
        throttle_time_ms: INT32,
        responses: [{
            error_code: INT16, error_message: STRING, resource_type: INT8, resource_name: STRING,
        }],
    }
    CREATE_PARTITIONS {
        throttle_time_ms: INT32,
        results: [{ name: STRING, error_code: INT16, error_message: STRING }],
    }
    PRODUCE {
        responses: [{
            name: STRING,
            partition_responses: [{
                index: INT32,
                error_code: INT16,
                base_offset: INT64,
                log_append_time_ms: INT64,
                log_start_offset since 5: INT64,
                record_errors since 8: [{ batch_index: INT32, batch_index_error_message: STRING }],
                error_message since 8: STRING,
            }],
        }],
        throttle_time_ms: INT32,
    }
    DELETE_RECORDS {
        throttle_time_ms: INT32,
        topics: [{
            name: STRING,
            partitions: [{ partition_index: INT32, low_watermark: INT64, error_code: INT16 }],
        }],
    }
    DELETE_TOPICS {
        throttle_time_ms: INT32,
        responses: [{ name: STRING, topic_id: UUID, error_code: INT16, error_message: STRING }],
    }
    OFFSET_FOR_LEADER_EPOCH {
        throttle_time_ms: INT32,
        topics: [{
            topic: STRING,
            partitions: [{ error_code: INT16, partition: INT32, leader_epoch: INT32, end_offset: INT64 }],
        }],
    }
    FIND_COORDINATOR {
        throttle_time_ms: INT32, error_code until 3: INT16, error_message until 3: STRING,
        node_id until 3: INT32, host until 3: STRING, port until 3: INT32,
        coordinators since 4: [{
            key: STRING, node_id: INT32, host: STRING, port: INT32, error_code: INT16,
            error_message: STRING,
        }],
    }
    OFFSET_FETCH {
        throttle_time_ms: INT32, topics until 7: COMMITTED, error_code until 7: INT16,
        groups since 8: [{ group_id: STRING, topics: COMMITTED, error_code: INT16 }],
    }
    DESCRIBE_LOG_DIRS {
        throttle_time_ms: INT32, error_code since 3: INT16,
        results: [{
            error_code: INT16, log_dir: STRING,
            topics: [{
                name: STRING,
                partitions: [{
                    partition_index: INT32, partition_size: INT64, offset_lag: INT64, is_future_key: INT8,
                }],
            }],
            total_bytes since 4: INT64, usable_bytes since 4: INT64,
        }],
    }
    SASL_HANDSHAKE { error_code: INT16, mechanisms: [STRING] }
    SASL_AUTHENTICATE { error_code: INT16, error_message: STRING, auth_bytes: BYTES, session_lifetime_ms: INT64 }
}
