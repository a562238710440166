//! Topics of one partition on a real broker, and the guard's verdicts on them.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tidemark_core::contract::{ReadersPolicy, Verdict, WhenNone};
use tidemark_core::settings::Overrides;
use tidemark_core::telemetry::clock::{Clock, SystemClock};
use tidemark_core::units::{parse_bytes, parse_duration_ms};
use tidemark_kafka::edits;
use tidemark_kafka::{CheckedChange, ClusterState, check};
use tidemark_kafka_client::{ClusterClient, Connector, KafkaClient, OffsetAt, Setting, TopicPartition};
use tidemark_log::record::batch::batches;
use tidemark_log::record::records::OpenBatch;
use tidemark_protocol::admin::{ConfigResource, NewTopic};
use tidemark_protocol::client::{Client, ClientError, ClientRecord};

use crate::support::kafka::{Kafka, NODE_ID, Release};
use crate::support::wait::TIMEOUT;

pub const MINUTE: i64 = 60_000;
pub const HOUR: i64 = 60 * MINUTE;
pub const DAY: i64 = 24 * HOUR;
/// Longer than any test takes between a check and the passes after it.
pub const HEADROOM: i64 = 20 * MINUTE;

pub struct Lab {
    pub kafka: Kafka,
    pub client: KafkaClient,
    wire: Client,
    /// What ages count from.
    pub now: i64,
    release: Release,
}

/// Settings as `key=value`, separated by blanks, with the units of a manifest.
pub fn config(text: &str) -> Overrides {
    let settings = text.split_whitespace().map(|setting| {
        let (key, value) = setting.split_once('=').unwrap();
        let number = match key.rsplit('.').next() {
            Some("ms") => parse_duration_ms(value).ok(),
            Some("bytes") => parse_bytes(value).ok(),
            _ => None,
        };
        (
            key.to_owned(),
            number.map_or_else(|| value.to_owned(), |number| number.to_string()),
        )
    });
    settings.collect()
}

pub fn policy() -> ReadersPolicy {
    ReadersPolicy {
        headroom_ms: Some(HEADROOM),
        when_none: WhenNone::Refuse,
        ..ReadersPolicy::default()
    }
}

pub fn now_ms() -> i64 {
    SystemClock::new().wall_ms()
}

pub async fn until<T>(what: &str, mut probe: impl AsyncFnMut() -> Option<T>) -> T {
    let found = tokio::time::timeout(TIMEOUT, async {
        loop {
            if let Some(found) = probe().await {
                return found;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    });
    found.await.unwrap_or_else(|_| panic!("waited for {what}"))
}

/// A poll of these topics that has all groups.
pub async fn observe(client: &impl ClusterClient, topics: &[&str]) -> ClusterState {
    let topics: BTreeSet<Arc<str>> = topics.iter().map(|topic| Arc::from(*topic)).collect();
    until("a complete poll", async || {
        let state = ClusterState::observe(client, Some(&topics)).await.ok()?;
        (state.groups.incomplete.is_empty() && state.logs.values().all(Result::is_ok)).then_some(state)
    })
    .await
}

pub async fn verdict_of(
    client: &impl ClusterClient,
    topic: &str,
    change: CheckedChange<'_>,
    policy: &ReadersPolicy,
) -> Verdict {
    let state = observe(client, &[topic]).await;
    let verdict = check(client, &state, (&topic.into(), change), policy, now_ms())
        .await
        .unwrap();
    println!("{}", verdict.message);
    verdict
}

impl Lab {
    pub async fn start(release: Release) -> Self {
        let eager_cleaner = [
            ("log.cleaner.backoff.ms", "100"),
            ("log.cleaner.dedupe.buffer.size", "2097152"),
            ("log.cleaner.min.cleanable.ratio", "0"),
        ];
        let kafka = Kafka::start_release(release, &eager_cleaner);
        let mut lab = Self {
            client: KafkaClient::new(Connector::new([kafka.bootstrap()])),
            wire: Client::connect(kafka.bootstrap(), "test").await.unwrap(),
            kafka,
            now: now_ms(),
            release,
        };
        lab.create("expires", 200, "retention.ms=1h").await;
        lab.create("cleaned", 200, "cleanup.policy=compact").await;
        lab
    }

    /// A client that remembers nothing, as that of a `tidemark plan`.
    pub fn new_client(&self) -> KafkaClient {
        KafkaClient::new(Connector::new([self.kafka.bootstrap()]))
    }

    /// The key that allows segments below 1 MiB.
    pub fn segment_key(&self) -> &'static str {
        match self.release {
            Release::Newest => "internal.segment.bytes",
            _ => "segment.bytes",
        }
    }

    /// A topic without limits beside `settings`, whose segments close by size only.
    pub async fn create(&mut self, name: &str, segment_bytes: i64, settings: &str) {
        let (key, never) = (self.segment_key(), i64::MAX);
        let settings = config(&format!(
            "{key}={segment_bytes} segment.ms={never} message.timestamp.after.max.ms={never} retention.ms=-1 \
             segment.index.bytes=4096 {settings}"
        ));
        let topic = NewTopic {
            name: name.to_owned(),
            partitions: Some(1),
            made_by: None,
            config: settings
                .into_iter()
                .map(|(key, value)| (key, Some(value)))
                .collect(),
        };
        self.client.create_topic(&topic, Some(1)).await.unwrap();
    }

    /// Offsets 0 to 9 stamped ten days to one day ago and offset 10 now, a segment each, all with one key. The
    /// group `reads-NAME` is at `position`.
    pub async fn days(&mut self, name: &str, settings: &str, position: Option<i64>) {
        self.create(name, 200, &format!("retention.ms=30d {settings}"))
            .await;
        for days in (0..=10).rev() {
            self.produce(name, &[self.record("key", days * DAY, Some(100))])
                .await;
        }
        if let Some(position) = position {
            self.commit(name, position).await;
        }
    }

    /// A record with a value of so many bytes, or a tombstone.
    pub fn record(&self, key: &str, age_ms: i64, bytes: Option<usize>) -> ClientRecord {
        ClientRecord {
            offset: 0,
            timestamp_ms: self.now - age_ms,
            key: Some(Bytes::from(key.to_owned())),
            value: bytes.map(|bytes| Bytes::from(vec![0; bytes])),
        }
    }

    /// Writes one batch; returns its first offset.
    pub async fn produce(&mut self, topic: &str, records: &[ClientRecord]) -> i64 {
        until("a batch to be taken", async || {
            match self.wire.produce(topic, 0, records).await {
                Ok(offset) => Some(offset),
                // A topic that was just created may not have its leader yet.
                Err(ClientError::Broker { code: 3 | 6, .. }) => None,
                Err(error) => panic!("{topic}: {error}"),
            }
        })
        .await
    }

    pub async fn commit(&mut self, topic: &str, position: i64) {
        let group = format!("reads-{topic}");
        until("a commit to be taken", async || {
            if self.wire.commit(&group, topic, 0, position).await.is_ok() {
                return Some(());
            }
            // The topic of all commits comes into being with the first request for a group.
            self.client.committed_offsets(&[Arc::from(&*group)].into()).await;
            None
        })
        .await;
    }

    pub async fn verdict(&self, topic: &str, settings: &str) -> Verdict {
        self.verdict_under(topic, settings, &policy()).await
    }

    pub async fn verdict_under(&self, topic: &str, settings: &str, policy: &ReadersPolicy) -> Verdict {
        let edits = edits(&Overrides::new(), &config(settings));
        verdict_of(&self.new_client(), topic, CheckedChange::Proposed(&edits), policy).await
    }

    pub async fn settings(&self, topic: &str) -> Vec<Setting> {
        let resource = [ConfigResource::Topic(topic.to_owned())];
        until("the settings", async || {
            self.client
                .settings(NODE_ID, &resource, &[])
                .await
                .ok()?
                .pop()?
                .ok()
        })
        .await
    }

    /// Changes settings past the guard.
    pub async fn alter(&self, topic: &str, settings: &str) {
        let wanted = config(settings);
        let edits = edits(&Overrides::new(), &wanted);
        self.client.alter_topic(topic, &edits, false).await.unwrap();
        until("the broker to show the settings", async || {
            let shown = self.settings(topic).await.into_iter();
            let mut edited = shown.filter(|setting| wanted.contains_key(&setting.name));
            edited
                .all(|setting| setting.value.as_ref() == wanted.get(&setting.name))
                .then_some(())
        })
        .await;
    }

    pub async fn offset(&self, topic: &str, at: OffsetAt) -> i64 {
        let asked = BTreeMap::from([(partition(topic), at)]);
        until("an offset", async || {
            Some(
                self.client
                    .list_offsets(&asked)
                    .await
                    .pop_first()?
                    .1
                    .ok()??
                    .offset,
            )
        })
        .await
    }

    /// The offsets of the records that a reader at `position` gets, up to `end`.
    pub async fn records(&self, topic: &str, position: i64, end: i64) -> BTreeSet<i64> {
        let (mut offsets, mut next) = (BTreeSet::new(), position);
        while next < end {
            until("a fetch to bring a batch", async || {
                let Ok(fetched) = self.client.fetch(&partition(topic), next, 1 << 20).await else {
                    let log_start = self.offset(topic, OffsetAt::Earliest).await;
                    return (log_start > next).then(|| next = log_start);
                };
                let mut end_of_fetch = None;
                for batch in batches(&fetched.batches).map(Result::unwrap) {
                    let opened = OpenBatch::open(&batch, usize::MAX).unwrap();
                    offsets.extend(opened.records().map(|record| record.unwrap().offset));
                    end_of_fetch = Some(batch.header.next_offset());
                }
                next = end_of_fetch?;
                Some(())
            })
            .await;
        }
        offsets.retain(|offset| (position..end).contains(offset));
        offsets
    }

    /// Waits until a retention pass that began after this call has visited every topic, and the cleaner has
    /// run as often. The first visit may be in a pass under way, the second ends the pass that began after that,
    /// and the third the one after.
    pub async fn pass(&mut self) {
        for _ in 0..3 {
            let old = [self.record("key", 2 * HOUR, Some(100))];
            let expired = self.produce("expires", &old).await;
            let superseded = self.produce("cleaned", &old).await;
            self.produce("cleaned", &old).await;
            self.produce("cleaned", &old).await;
            until("a pass and a cleaning", async || {
                let is_done = self.offset("expires", OffsetAt::Earliest).await > expired
                    && self
                        .records("cleaned", superseded, superseded + 1)
                        .await
                        .is_empty();
                is_done.then_some(())
            })
            .await;
        }
    }
}

fn partition(topic: &str) -> TopicPartition {
    TopicPartition {
        topic: topic.into(),
        partition: 0,
    }
}

#[track_caller]
pub fn assert_says(verdict: &Verdict, reason: tidemark_core::reason::Reason, words: &str) {
    assert_eq!(verdict.reason, reason, "{}", verdict.message);
    assert!(
        verdict.message.contains(words),
        "no '{words}' in: {}",
        verdict.message
    );
}
