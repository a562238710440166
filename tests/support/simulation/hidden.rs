//! Readers of partition 0 of `orders` that commit no offsets: a mirror and a share group. The ledger has their true positions.
use std::collections::BTreeMap;

use bytes::Bytes;
use tidemark_kafka_client::{FetchedBatches, ShareProgress, TopicPartition};
use tidemark_protocol::error_code::ErrorCode;

use crate::answers::batch;
use crate::cluster::{ORDERS, TOPICS};
use crate::world::World;

const TOPIC: &str = TOPICS[ORDERS];

pub const MIRROR: &str = "dr";
pub const SYNCS_TOPIC: &str = "mm2-offset-syncs_dr_internal";
pub const SHARE_GROUP: &str = "workers";

#[derive(Debug, Default)]
pub struct HiddenReaders {
    /// The offset from which the mirror resumes, and the end of its target.
    mirror: (i64, i64),
    /// Each a batch.
    syncs: Vec<Vec<u8>>,
    is_silent: bool,
    /// How many of them the cleaner has removed.
    compacted: usize,
    /// The stored start offset of the share group, and the offset below which it has accepted all.
    share: Option<(i64, i64)>,
    /// A topic that the share group also reads, and whose leader is away.
    offline: Option<usize>,
}

/// What a mirror does with a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Copied {
    Done,
    Filtered,
    /// Later records still go through, and then its task dies.
    Refused,
}

impl World {
    /// The mirror runs to the end of the log. It writes a sync for its first and last record, and after each that
    /// it skips.
    pub fn mirror(&mut self, copy: impl Fn(i64) -> Copied) {
        let ((from, mut target), end) = (self.hidden.mirror, self.cluster.logs[ORDERS][0].end());
        let mut previous = None;
        for source in (from..end).filter(|offset| copy(*offset) == Copied::Done) {
            if previous.replace(source) != Some(source - 1) || source == end - 1 {
                self.write_sync(source, target);
            }
            target += 1;
        }
        let resumes = (from..end).find(|offset| copy(*offset) == Copied::Refused);
        self.hidden.mirror = (resumes.unwrap_or(end), target);
        self.has_read(&MIRROR.into(), 0.into(), resumes.unwrap_or(end));
    }

    /// The mirror ran to the end of the log long ago, and has written no sync since.
    pub fn mirror_long_ago(&mut self) {
        self.hidden.is_silent = true;
        self.mirror(|_| Copied::Done);
    }

    /// Has the ledger count a silent mirror as it does an expired group.
    pub fn expire_mirror(&mut self) {
        let now_ms = self.now_ms();
        self.ledgers[ORDERS].remove_group(&MIRROR.into(), true, &self.cluster.logs[ORDERS], now_ms);
    }

    /// The cleaner leaves the last sync.
    pub fn compact_syncs(&mut self) {
        self.hidden.compacted = self.hidden.syncs.len() - 1;
    }

    /// Tidemark may no longer describe the topic of the syncs.
    pub fn hide_syncs(&mut self) {
        self.hidden.syncs.clear();
    }

    /// The share group accepts the rest of the log. Its start offset is one acknowledgement behind.
    pub fn accept_all(&mut self) {
        let (start, end) = (
            self.hidden.share.map_or(0, |(_, accepted)| accepted),
            self.cluster.logs[ORDERS][0].end(),
        );
        self.hidden.share = Some((start, end));
        self.has_read(&SHARE_GROUP.into(), 0.into(), end);
    }

    /// The share group also reads `topic`, on which it cannot tell its position.
    pub fn share_offline_topic(&mut self, topic: usize) {
        self.hidden.offline = Some(topic);
    }

    fn write_sync(&mut self, source: i64, target: i64) {
        let key = [&[0, TOPIC.len() as u8], TOPIC.as_bytes(), &[0; 4]].concat();
        let value = [source, target].map(i64::to_be_bytes).concat();
        // Lengths are zigzag varints.
        let sized = |bytes: &[u8]| [&[2 * bytes.len() as u8], bytes].concat();
        let record = sized(&[&[0; 3][..], &sized(&key), &sized(&value), &[0]].concat());
        // Tidemark compares this with the clock of the machine, on whose date no scene may depend.
        let written_ms = if self.hidden.is_silent {
            1
        } else {
            2 * self.now_ms()
        };
        let sync = batch(self.hidden.syncs.len() as i64, written_ms, 0, &record);
        self.hidden.syncs.push(sync);
    }

    pub(crate) fn has_syncs(&self) -> bool {
        !self.hidden.syncs.is_empty()
    }

    pub(crate) fn syncs_from(&self, offset: i64) -> FetchedBatches {
        FetchedBatches {
            batches: Bytes::from(self.hidden.syncs[self.hidden.compacted.max(offset as usize)..].concat()),
            log_start: 0,
            high_watermark: self.hidden.syncs.len() as i64,
        }
    }

    pub(crate) fn share_progress(&self) -> Option<ShareProgress> {
        let (start, accepted) = self.hidden.share?;
        let key = TopicPartition {
            topic: TOPIC.into(),
            partition: 0,
        };
        let offline = self.hidden.offline.map(|topic| {
            let key = TopicPartition {
                topic: TOPICS[topic].into(),
                partition: 0,
            };
            (key, Err(ErrorCode::LeaderNotAvailable.into()))
        });
        Some(ShareProgress {
            positions: offline
                .into_iter()
                .chain([(key.clone(), Ok(Some(start)))])
                .collect(),
            lags: BTreeMap::from([(key, self.cluster.logs[ORDERS][0].end() - accepted)]),
        })
    }
}
