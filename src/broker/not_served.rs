//! The APIs that a broker of Apache Kafka 4.4 serves and this one does not, each with the reason.
//!
//! The tests compare this list and the table of APIs with what a real broker advertises.

const CREDENTIALS: &str = "users are managed with --users, and delegation tokens are not supported";
const ONE_NODE: &str = "there is one node, with one log directory";
const SHARE_GROUPS: &str = "share groups are not supported";
const STREAMS_GROUPS: &str = "streams groups are not supported";

/// Key, name and reason, by key.
pub const NOT_SERVED: &[(i16, &str, &str)] = &[
    (34, "AlterReplicaLogDirs", ONE_NODE),
    (38, "CreateDelegationToken", CREDENTIALS),
    (39, "RenewDelegationToken", CREDENTIALS),
    (40, "ExpireDelegationToken", CREDENTIALS),
    (41, "DescribeDelegationToken", CREDENTIALS),
    (45, "AlterPartitionReassignments", ONE_NODE),
    (49, "AlterClientQuotas", "quotas are not supported"),
    (51, "AlterUserScramCredentials", CREDENTIALS),
    (55, "DescribeQuorum", ONE_NODE),
    (57, "UpdateFeatures", ONE_NODE),
    (64, "UnregisterBroker", ONE_NODE),
    (76, "ShareGroupHeartbeat", SHARE_GROUPS),
    (77, "ShareGroupDescribe", SHARE_GROUPS),
    (78, "ShareFetch", SHARE_GROUPS),
    (79, "ShareAcknowledge", SHARE_GROUPS),
    (80, "AddRaftVoter", ONE_NODE),
    (81, "RemoveRaftVoter", ONE_NODE),
    (83, "InitializeShareGroupState", SHARE_GROUPS),
    (84, "ReadShareGroupState", SHARE_GROUPS),
    (85, "WriteShareGroupState", SHARE_GROUPS),
    (86, "DeleteShareGroupState", SHARE_GROUPS),
    (87, "ReadShareGroupStateSummary", SHARE_GROUPS),
    (88, "StreamsGroupHeartbeat", STREAMS_GROUPS),
    (89, "StreamsGroupDescribe", STREAMS_GROUPS),
    (90, "DescribeShareGroupOffsets", SHARE_GROUPS),
    (91, "AlterShareGroupOffsets", SHARE_GROUPS),
    (92, "DeleteShareGroupOffsets", SHARE_GROUPS),
    (93, "StreamsGroupTopologyDescriptionUpdate", STREAMS_GROUPS),
    (94, "UnregisterController", ONE_NODE),
];
