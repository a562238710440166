//! The APIs: a row each in a table here, and a file where one takes more than a few lines.
mod acls;
pub(crate) mod api_versions;
mod configs;
mod describe_cluster;
mod describe_log_dirs;
mod describe_producers;
mod fixed;
mod groups;
mod init_producer_id;
mod list_offsets;
mod offset_for_leader_epoch;
mod sasl;
mod topics;
mod transactions;

use std::collections::HashSet;
use std::hash::Hash;
use std::sync::Arc;

use kafka_protocol::messages::TopicName;
use kafka_protocol::protocol::{Encodable, StrBytes};
use tidemark_protocol::error_code::ErrorCode;
use tidemark_protocol::schema::requests;

use self::configs::{alter_configs, describe_configs, list_config_resources};
use self::groups::{
    consumer_group_describe, consumer_group_heartbeat, describe_groups, find_coordinator, heartbeat,
    join_group, leave_group, list_groups, offset_commit, offset_delete, offset_fetch, sync_group,
};
use self::topics::{
    create_partitions, create_topics, delete_records, delete_topics, describe_topic_partitions, metadata,
};
use self::transactions::{
    add_offsets_to_txn, add_partitions_to_txn, describe_transactions, end_txn, list_transactions,
    txn_offset_commit, write_txn_markers,
};
use crate::broker::Broker;
use crate::group_coordinator::GroupCoordinator;
use crate::registry::{ApiEntry, Call};
use crate::{fetch, produce};

/// What an authorized-operations field holds when it was not asked for.
const OPERATIONS_NOT_ASKED: i32 = i32::MIN;

fn operations(asked: bool, authorized: impl FnOnce() -> i32) -> i32 {
    if asked { authorized() } else { OPERATIONS_NOT_ASKED }
}

/// Takes the items that `check` denies out of a request, and returns them with their error.
fn take_denied<T>(
    call: &Call,
    items: &mut Vec<T>,
    check: impl Fn(&T) -> Result<(), ErrorCode>,
) -> Vec<(T, ErrorCode)> {
    let mut denied = Vec::new();
    if call.permissions.is_restricted() {
        for item in std::mem::take(items) {
            match check(&item) {
                Ok(()) => items.push(item),
                Err(code) => denied.push((item, code)),
            }
        }
    }
    denied
}

/// Text as the protocol crate holds it.
pub fn text(text: impl Into<String>) -> StrBytes {
    StrBytes::from_string(text.into())
}

/// The items without repetitions of a `key`: an item that is named twice is answered once.
pub fn once<T, K: Eq + Hash>(items: impl IntoIterator<Item = T>, key: impl Fn(&T) -> K) -> Vec<T> {
    let mut seen = HashSet::new();
    items.into_iter().filter(|item| seen.insert(key(item))).collect()
}

/// The keys that occur more than once.
fn repeated<K: Eq + Hash + Clone>(keys: impl IntoIterator<Item = K>) -> HashSet<K> {
    let mut seen = HashSet::new();
    keys.into_iter().filter(|key| !seen.insert(key.clone())).collect()
}

/// About what a part of a response takes in memory, for [`crate::registry::Call::answer`].
pub(crate) fn weight(part: &impl Encodable, version: i16) -> usize {
    /// Strings and arrays have headers of 32 bytes and more that are one byte on the wire.
    const SPREAD: usize = 5;
    part.compute_size(version)
        .unwrap_or(0)
        .saturating_mul(SPREAD)
        .saturating_add(256)
}

/// A topic's name as the protocol crate holds it.
pub fn topic_name(name: &str) -> TopicName {
    TopicName(text(name))
}

/// See [`ApiEntry::new`].
macro_rules! is_counted {
    () => {
        false
    };
    (counted) => {
        true
    };
}

/// A row per API: name, versions served, schema of the request, handler.
macro_rules! entries {
    ($($name:literal $min:literal..=$max:literal $schema:ident $handler:expr $(, $counted:ident)?;)*) => {
        vec![$(ApiEntry::new($name, $min..=$max, requests::$schema, is_counted!($($counted)?), $handler)),*]
    };
}

pub fn all<S: Broker>() -> Vec<ApiEntry<S>> {
    let group_apis = group_apis::<S::Groups>().into_iter();
    let group_apis = group_apis.map(|entry| entry.within(S::groups));
    broker_apis().into_iter().chain(group_apis).collect()
}

/// The APIs that a [`Broker`] answers.
pub(crate) fn broker_apis<S: Broker>() -> Vec<ApiEntry<S>> {
    let mut entries = entries! {
        "ListOffsets" 1..=11 LIST_OFFSETS list_offsets::handle;
        "Metadata" 0..=13 METADATA metadata::handle, counted;
        "FindCoordinator" 0..=6 FIND_COORDINATOR find_coordinator::handle;
        "SaslHandshake" 0..=1 SASL_HANDSHAKE sasl::handshake;
        "SaslAuthenticate" 0..=2 SASL_AUTHENTICATE sasl::authenticate;
        "CreateTopics" 2..=7 CREATE_TOPICS create_topics::handle;
        "DeleteTopics" 1..=6 DELETE_TOPICS delete_topics::handle;
        "DeleteRecords" 0..=2 DELETE_RECORDS delete_records::handle;
        "InitProducerId" 0..=5 INIT_PRODUCER_ID init_producer_id::handle;
        "OffsetForLeaderEpoch" 2..=4 OFFSET_FOR_LEADER_EPOCH offset_for_leader_epoch::handle;
        "AddPartitionsToTxn" 0..=3 ADD_PARTITIONS_TO_TXN add_partitions_to_txn::handle;
        "AddOffsetsToTxn" 0..=4 ADD_OFFSETS_TO_TXN add_offsets_to_txn::handle;
        "EndTxn" 0..=5 END_TXN end_txn::handle;
        "WriteTxnMarkers" 1..=1 WRITE_TXN_MARKERS write_txn_markers::handle;
        "TxnOffsetCommit" 0..=5 TXN_OFFSET_COMMIT txn_offset_commit::handle;
        "DescribeAcls" 1..=3 DESCRIBE_ACLS acls::describe, counted;
        "CreateAcls" 1..=3 CREATE_ACLS acls::create;
        "DeleteAcls" 1..=3 DELETE_ACLS acls::delete;
        "DescribeConfigs" 1..=4 DESCRIBE_CONFIGS describe_configs::handle, counted;
        "AlterConfigs" 0..=2 ALTER_CONFIGS alter_configs::replace;
        "DescribeLogDirs" 1..=5 DESCRIBE_LOG_DIRS describe_log_dirs::handle, counted;
        "CreatePartitions" 0..=3 CREATE_PARTITIONS create_partitions::handle;
        "ElectLeaders" 0..=2 ELECT_LEADERS fixed::elect_leaders;
        "IncrementalAlterConfigs" 0..=1 INCREMENTAL_ALTER_CONFIGS alter_configs::edit;
        "ListPartitionReassignments" 0..=0 LIST_PARTITION_REASSIGNMENTS fixed::partition_reassignments;
        "DescribeClientQuotas" 0..=1 DESCRIBE_CLIENT_QUOTAS fixed::client_quotas;
        "DescribeUserScramCredentials" 0..=0 DESCRIBE_USER_SCRAM_CREDENTIALS fixed::user_scram_credentials;
        "DescribeCluster" 0..=2 DESCRIBE_CLUSTER describe_cluster::handle;
        "DescribeProducers" 0..=0 DESCRIBE_PRODUCERS describe_producers::handle, counted;
        "DescribeTransactions" 0..=0 DESCRIBE_TRANSACTIONS describe_transactions::handle, counted;
        "ListTransactions" 0..=2 LIST_TRANSACTIONS list_transactions::handle, counted;
        "ListConfigResources" 0..=1 LIST_CONFIG_RESOURCES list_config_resources::handle;
        "DescribeTopicPartitions" 0..=0 DESCRIBE_TOPIC_PARTITIONS describe_topic_partitions::handle;
    };
    entries.extend([api_versions::entry(), produce::entry(), fetch::entry()]);
    entries
}

/// The APIs that a [`GroupCoordinator`] answers.
pub(crate) fn group_apis<G: GroupCoordinator>() -> Vec<ApiEntry<G>> {
    entries! {
        "OffsetCommit" 2..=10 OFFSET_COMMIT offset_commit::handle;
        "OffsetFetch" 1..=10 OFFSET_FETCH offset_fetch::handle, counted;
        "JoinGroup" 0..=9 JOIN_GROUP join_group::handle;
        "Heartbeat" 0..=4 HEARTBEAT heartbeat::handle;
        "LeaveGroup" 0..=5 LEAVE_GROUP leave_group::handle;
        "SyncGroup" 0..=5 SYNC_GROUP sync_group::handle;
        "DescribeGroups" 0..=6 DESCRIBE_GROUPS describe_groups::handle, counted;
        "ListGroups" 0..=5 LIST_GROUPS list_groups::handle, counted;
        "DeleteGroups" 0..=3 DELETE_GROUPS
            |groups: Arc<G>, call: Call, request| async move { groups.delete_groups(call.context(), request).await };
        "OffsetDelete" 0..=0 OFFSET_DELETE offset_delete::handle;
        "ConsumerGroupHeartbeat" 0..=1 CONSUMER_GROUP_HEARTBEAT consumer_group_heartbeat::handle;
        "ConsumerGroupDescribe" 0..=1 CONSUMER_GROUP_DESCRIBE consumer_group_describe::handle, counted;
    }
}

#[cfg(test)]
mod every_api_tests;
#[cfg(test)]
mod topics_tests;
