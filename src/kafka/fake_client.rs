//! A cluster in memory, for tests of what is made of its answers.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicI32, AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use tidemark_kafka_client::*;
use tidemark_log::record::batch::{BatchHeader, attributes, encode};
use tidemark_log::record::compression::Codec;
use tidemark_protocol::admin::{ConfigEdit, ConfigResource, ConfigSource, NewTopic};
use tidemark_protocol::error_code::ErrorCode;
use uuid::Uuid;

/// One topic `orders` with one partition, led by broker 1 of one.
#[derive(Debug, Default)]
pub struct FakeClient {
    pub may_describe: bool,
    /// How many of the next metadata answers name another leader epoch than the one before.
    pub leader_changes: AtomicI32,
    /// Timestamp of each record, a batch of 100 bytes each; negative is a transaction marker.
    pub timestamps: Vec<i64>,
    /// Whether the records are those of transactions, all of which have ended.
    pub is_transactional: bool,
    pub settings: BTreeMap<&'static str, String>,
    pub groups: Vec<FakeGroup>,
    pub list_groups_fails: bool,
    pub fetches: AtomicUsize,
    pub deletions: AtomicUsize,
    /// The topics as a second broker has them, if there is one.
    pub second_broker: Option<Answers<Arc<str>, TopicMetadata>>,
    /// How long a response with metadata is under way.
    pub metadata_delay: Duration,
    /// The partitions that `DeleteRecords` was sent for.
    pub trims: AtomicUsize,
    pub cache: Option<Cache>,
}

#[derive(Debug, Clone)]
pub struct FakeGroup {
    pub name: &'static str,
    pub kind: GroupType,
    pub position: Result<Option<i64>, ErrorCode>,
    /// Whether a member is assigned the partition.
    pub assigned: bool,
    /// Whether it has had members. Without any, it is a job that only commits.
    pub has_left: bool,
}

pub const BATCH_BYTES: usize = 100;

pub fn orders() -> TopicPartition {
    TopicPartition {
        topic: "orders".into(),
        partition: 0,
    }
}

pub fn group(name: &'static str, position: i64) -> FakeGroup {
    FakeGroup {
        name,
        kind: GroupType::Classic,
        position: Ok(Some(position)),
        assigned: false,
        has_left: false,
    }
}

impl FakeClient {
    pub fn new(timestamps: Vec<i64>, groups: Vec<FakeGroup>) -> Self {
        Self {
            may_describe: true,
            timestamps,
            settings: BTreeMap::from([("retention.ms", "604800000".to_owned())]),
            groups,
            ..Self::default()
        }
    }

    fn end(&self) -> i64 {
        self.timestamps.len() as i64
    }

    fn positions(&self, share: bool, groups: &BTreeSet<Arc<str>>) -> Answers<Arc<str>, Positions> {
        let asked = self.groups.iter().filter(|group| groups.contains(group.name));
        let answer = |group: &FakeGroup| match group.position {
            // Kafka answers as if a share group had never committed.
            Ok(_) if (group.kind == GroupType::Share) != share => Ok(Positions::new()),
            Ok(position) => Ok(Positions::from([(orders(), Ok(position))])),
            Err(code) => Err(ClusterError::from(code)),
        };
        asked.map(|group| (group.name.into(), answer(group))).collect()
    }
}

fn batch(offset: i64, timestamp: i64, is_transactional: bool) -> Vec<u8> {
    let header = BatchHeader {
        base_offset: offset,
        size: BATCH_BYTES as u32,
        leader_epoch: 0,
        magic: 2,
        crc: 0,
        attributes: attributes(
            Codec::None,
            false,
            is_transactional || timestamp < 0,
            timestamp < 0,
        ),
        last_offset_delta: 0,
        base_timestamp: timestamp,
        max_timestamp: timestamp,
        producer_id: -1,
        producer_epoch: -1,
        base_sequence: -1,
        record_count: 1,
    };
    encode(
        &header,
        &[0; BATCH_BYTES - tidemark_log::record::batch::HEADER_LEN],
    )
}

impl ClusterClient for FakeClient {
    fn cache(&self) -> Option<&Cache> {
        self.cache.as_ref()
    }

    async fn describe_cluster(&self) -> Result<ClusterDescription, ClusterError> {
        Ok(ClusterDescription {
            id: "fake".to_owned(),
            controller: Some(1),
            brokers: (1..=1 + i32::from(self.second_broker.is_some()))
                .map(|id| BrokerEndpoint {
                    id,
                    host: "127.0.0.1".to_owned(),
                    port: 9092,
                })
                .collect(),
            may_describe: self.may_describe,
        })
    }

    async fn metadata(
        &self,
        topics: Option<&BTreeSet<Arc<str>>>,
    ) -> Result<Answers<Arc<str>, TopicMetadata>, ClusterError> {
        if !self.metadata_delay.is_zero() {
            tokio::time::sleep(self.metadata_delay).await;
        }
        let is_asked = |name: &str| topics.is_none_or(|topics| topics.contains(name));
        let changes = self.leader_changes.load(Ordering::SeqCst);
        if is_asked("orders") && changes > 0 {
            self.leader_changes.fetch_sub(1, Ordering::SeqCst);
        }
        let topic = |internal| {
            let partition = PartitionMetadata {
                leader: Ok(1),
                leader_epoch: if internal { 0 } else { changes },
                replicas: vec![1],
                in_sync: vec![1],
                offline: Vec::new(),
            };
            Ok(TopicMetadata {
                id: Uuid::nil(),
                internal,
                partitions: [(0, partition)].into_iter().collect(),
            })
        };
        let topics = [("orders", false), ("__consumer_offsets", true)].into_iter();
        let asked = topics.filter(|(name, _)| is_asked(name));
        Ok(asked
            .map(|(name, internal)| (name.into(), topic(internal)))
            .collect())
    }

    async fn metadata_at(
        &self,
        broker: i32,
        topics: &BTreeSet<Arc<str>>,
    ) -> Result<Answers<Arc<str>, TopicMetadata>, ClusterError> {
        match &self.second_broker {
            Some(view) if broker == 2 => Ok(view.clone()),
            _ => self.metadata(Some(topics)).await,
        }
    }

    async fn list_offsets(
        &self,
        partitions: &BTreeMap<TopicPartition, OffsetAt>,
    ) -> Answers<TopicPartition, Option<ListedOffset>> {
        let offset = |at: &OffsetAt| match at {
            OffsetAt::Earliest | OffsetAt::EarliestLocal => Some(0),
            OffsetAt::MaxTimestamp => None,
            OffsetAt::Latest => Some(self.end()),
            OffsetAt::Time(time) => {
                let found = self.timestamps.iter().position(|timestamp| timestamp >= time)?;
                i64::try_from(found).ok()
            }
        };
        let listed = |at: &OffsetAt| {
            offset(at).map(|offset| ListedOffset {
                offset,
                timestamp_ms: usize::try_from(offset)
                    .ok()
                    .and_then(|index| self.timestamps.get(index).copied())
                    .filter(|_| matches!(at, OffsetAt::Time(_))),
                leader_epoch: None,
            })
        };
        partitions
            .iter()
            .map(|(partition, at)| (partition.clone(), Ok(listed(at))))
            .collect()
    }

    async fn log_directories(
        &self,
        _: i32,
        _: Option<&BTreeMap<Arc<str>, Vec<i32>>>,
    ) -> Result<Answers<String, Vec<ReplicaOnDisk>>, ClusterError> {
        let replica = ReplicaOnDisk {
            partition: orders(),
            bytes: self.end() * BATCH_BYTES as i64,
            future: false,
        };
        Ok(Answers::from([("/logs".to_owned(), Ok(vec![replica]))]))
    }

    async fn settings(
        &self,
        _: i32,
        resources: &[ConfigResource],
        keys: &[&str],
    ) -> Result<Vec<Result<Vec<Setting>, ClusterError>>, ClusterError> {
        let asked = |key: &str| keys.is_empty() || keys.contains(&key);
        let settings = self.settings.iter().filter(|(key, _)| asked(key));
        let settings = settings.map(|(key, value)| Setting {
            name: (*key).to_owned(),
            value: Some(value.clone()),
            source: Some(ConfigSource::DynamicTopic),
            inherited: None,
            synonyms: Vec::new(),
        });
        let defaults = [
            ("cleanup.policy", "delete"),
            ("remote.storage.enable", "false"),
            ("retention.bytes", "-1"),
        ];
        let defaults = defaults
            .into_iter()
            .filter(|(key, _)| asked(key) && !self.settings.contains_key(key));
        let defaults = defaults.map(|(key, value)| Setting {
            name: key.to_owned(),
            value: Some(value.to_owned()),
            source: Some(ConfigSource::Default),
            inherited: Some(value.to_owned()),
            synonyms: Vec::new(),
        });
        let settings: Vec<Setting> = settings.chain(defaults).collect();
        Ok(resources.iter().map(|_| Ok(settings.clone())).collect())
    }

    async fn list_groups(&self, _: i32) -> Result<Vec<GroupListing>, ClusterError> {
        if self.list_groups_fails {
            return Err(ErrorCode::CoordinatorLoadInProgress.into());
        }
        let listing = |group: &FakeGroup| GroupListing {
            id: group.name.into(),
            kind: Some(group.kind),
            subscribes: group.assigned || group.has_left,
            state: if group.assigned { "Stable" } else { "Empty" }.to_owned(),
        };
        Ok(self.groups.iter().map(listing).collect())
    }

    fn has_loaded_groups(&self, _: &Coordinators) -> bool {
        true
    }

    async fn load_groups(&self, _: &Coordinators) -> Result<(), ClusterError> {
        Ok(())
    }

    async fn describe_groups(
        &self,
        groups: &BTreeMap<Arc<str>, GroupType>,
    ) -> Answers<Arc<str>, GroupDescription> {
        let member = GroupMember {
            client_id: "client".to_owned(),
            host: "127.0.0.1".to_owned(),
            assigned: BTreeSet::from([orders()]),
        };
        let description = GroupDescription {
            changelogs: BTreeSet::new(),
            state: "Stable".to_owned(),
            members: vec![member],
        };
        groups
            .keys()
            .map(|group| (Arc::clone(group), Ok(description.clone())))
            .collect()
    }

    async fn committed_offsets(&self, groups: &BTreeSet<Arc<str>>) -> Answers<Arc<str>, Positions> {
        self.positions(false, groups)
    }

    async fn share_group_progress(&self, groups: &BTreeSet<Arc<str>>) -> Answers<Arc<str>, ShareProgress> {
        let progress = |positions| ShareProgress {
            positions,
            ..ShareProgress::default()
        };
        let found = self.positions(true, groups).into_iter();
        found
            .map(|(group, positions)| (group, positions.map(progress)))
            .collect()
    }

    async fn fetch(&self, _: &TopicPartition, offset: i64, _: i32) -> Result<FetchedBatches, ClusterError> {
        self.fetches.fetch_add(1, Ordering::SeqCst);
        let batches = (offset..self.end())
            .flat_map(|offset| batch(offset, self.timestamps[offset as usize], self.is_transactional));
        Ok(FetchedBatches {
            batches: Bytes::from_iter(batches),
            log_start: 0,
            high_watermark: self.end(),
        })
    }

    async fn last_stable_offsets(
        &self,
        partitions: &BTreeSet<TopicPartition>,
    ) -> Answers<TopicPartition, i64> {
        let stable = |partition: &TopicPartition| (partition.clone(), Ok(self.end()));
        partitions.iter().map(stable).collect()
    }

    async fn alter_topic(&self, _: &str, _: &[ConfigEdit], _: bool) -> Result<(), ClusterError> {
        Err(ErrorCode::InvalidRequest.into())
    }

    async fn create_topic(&self, _: &NewTopic, _: Option<i16>) -> Result<Uuid, ClusterError> {
        Err(ErrorCode::InvalidRequest.into())
    }

    async fn create_partitions(&self, _: &str, _: i32) -> Result<(), ClusterError> {
        Err(ErrorCode::InvalidRequest.into())
    }

    async fn delete_records(&self, below: &BTreeMap<TopicPartition, i64>) -> Answers<TopicPartition, ()> {
        self.trims.fetch_add(below.len(), Ordering::SeqCst);
        below
            .keys()
            .map(|partition| (partition.clone(), Ok(())))
            .collect()
    }

    async fn delete_topic(&self, _: Uuid) -> Result<(), ClusterError> {
        self.deletions.fetch_add(1, Ordering::SeqCst);
        Ok(())
    }
}
