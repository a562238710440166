//! What a careless team does to one topic. It uses files, Kafka's protocol and the history of events, which
//! every storage has. `ledger` has what must hold.
mod ledger;

use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};

use kafka_protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use kafka_protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::{
    BrokerId, DeleteGroupsRequest, DeleteRecordsRequest, DeleteTopicsRequest, GroupId,
    IncrementalAlterConfigsRequest, ListOffsetsRequest, TopicName,
};
use kafka_protocol::protocol::StrBytes;
use tidemark_core::contract::{EventKind, EventList};
use tidemark_protocol::client::{Client, ClientRecord};

pub use self::ledger::Ledger;
use self::ledger::{LONGEST_RETENTION_DAYS, PARTITIONS, Spec};
use crate::random::Random;
use crate::tidemark::request;
use crate::wait::{TIMEOUT, until};

const TOPIC: &str = "orders";
pub const GROUPS: [&str; 2] = ["billing", "audit"];
const DAY_MS: i64 = 86_400_000;
/// Longer than `tidemark run` waits for a missing manifest.
const BEYOND_THE_GRACE: Duration = Duration::from_secs(32);

/// `tidemark run` on some storage, with its manifests in `topics` and its data in `data` of its home.
pub trait Installation {
    fn home(&self) -> &Path;
    /// `host:port` of the broker that leads everything while a step is taken.
    fn bootstrap(&self) -> &str;
    /// `host:port` of the API with the history of events.
    fn control(&self) -> &str;
    fn kill(&mut self);
    fn start_again(&mut self);
    /// Has the offsets of all groups expire. Tidemark is started again for that.
    fn expire_groups(&mut self);
    /// May begin a fault of the storage, which lasts until [`Installation::delete_what_is_due`].
    fn before_step(&mut self, _random: &mut Random) {}
    /// Returns when retention and trim have deleted all that they would now, and that is reported.
    fn delete_what_is_due(&self);
}

#[derive(Debug, Clone, Copy)]
enum Step {
    Backfill,
    CatchUp,
    Reset,
    Peek,
    DeleteGroup,
    ExpireGroups,
    Edit,
    Move,
    Spoil,
    SpoilWhileKilled,
    Kill,
    Alter,
    Purge,
    Replace,
}

const WEIGHTS: [(Step, usize); 14] = [
    (Step::Backfill, 14),
    (Step::CatchUp, 12),
    (Step::Reset, 3),
    (Step::Peek, 1),
    (Step::DeleteGroup, 3),
    (Step::ExpireGroups, 1),
    (Step::Edit, 4),
    (Step::Move, 1),
    (Step::Spoil, 2),
    (Step::SpoilWhileKilled, 1),
    (Step::Kill, 1),
    (Step::Alter, 1),
    (Step::Purge, 1),
    (Step::Replace, 1),
];

struct Team<I> {
    installation: I,
    random: Random,
    ledger: Ledger,
    /// The spec of the last valid manifest.
    spec: Spec,
    namespace: &'static str,
    marker_days: i64,
}

/// Plays `count` steps of the history of a seed, and checks the ledger after each step. A history that `is_long` leaves a spoilt
/// manifest for longer than a missing one is waited for.
pub async fn play(installation: impl Installation, seed: u64, count: usize, is_long: bool) -> Ledger {
    let mut team = Team {
        installation,
        random: Random::seeded(seed),
        ledger: Ledger::default(),
        spec: Spec {
            retention_days: LONGEST_RETENTION_DAYS,
            older_than_days: Some(5),
            required: None,
        },
        namespace: "default",
        marker_days: 0,
    };
    team.declare();
    team.until_empty().await;
    let steps: Vec<Step> = WEIGHTS
        .iter()
        .flat_map(|(step, weight)| vec![*step; *weight])
        .collect();
    let mut lingers = is_long;
    for number in 0..count {
        let step = team.random.pick(&steps);
        let before = team.events(0).events.last().map_or(0, |event| event.sequence);
        team.installation.before_step(&mut team.random);
        team.take(step).await;
        if !team.ledger.is_declared() && std::mem::take(&mut lingers) {
            tokio::time::sleep(BEYOND_THE_GRACE).await;
        }
        // A kill may let the numbers of the last events be used again.
        let is_killed = matches!(step, Step::Kill | Step::SpoilWhileKilled | Step::ExpireGroups);
        if let Err(violation) = team.check(if is_killed { 0 } else { before }).await {
            panic!("seed {seed}, step {number} ({step:?}): {violation}");
        }
    }
    team.ledger
}

fn text(of: &str) -> StrBytes {
    StrBytes::from_string(of.to_owned())
}

impl<I: Installation> Team<I> {
    async fn client(&self) -> Client {
        Client::connect(self.installation.bootstrap(), "team")
            .await
            .unwrap()
    }

    fn events(&self, after: u64) -> EventList {
        let path = format!("/v1/events/history?after={after}");
        let reply = request(self.installation.control(), "GET", &path, None, None).unwrap();
        serde_json::from_value(reply.json(200)).unwrap()
    }

    /// The offset for Kafka's timestamp -2, the start, or -1, the end; `None` without the topic.
    async fn offset(&self, partition: usize, timestamp: i64) -> Option<i64> {
        let partition = ListOffsetsPartition::default()
            .with_partition_index(partition as i32)
            .with_timestamp(timestamp);
        let topic = ListOffsetsTopic::default()
            .with_name(TopicName(text(TOPIC)))
            .with_partitions(vec![partition]);
        let request = ListOffsetsRequest::default()
            .with_replica_id(BrokerId(-1))
            .with_topics(vec![topic]);
        let response = self.client().await.call(2, &request).await.unwrap();
        let found = &response.topics[0].partitions[0];
        (found.error_code == 0).then_some(found.offset)
    }

    async fn logs(&self) -> Option<Vec<Range<i64>>> {
        let mut logs = Vec::new();
        for partition in 0..PARTITIONS {
            logs.push(self.offset(partition, -2).await?..self.offset(partition, -1).await?);
        }
        Some(logs)
    }

    async fn until_empty(&self) {
        let deadline = Instant::now() + TIMEOUT;
        while !self
            .logs()
            .await
            .is_some_and(|logs| logs.iter().all(|log| log.end == 0))
        {
            assert!(Instant::now() < deadline, "the topic is not created");
            self.installation.delete_what_is_due();
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    async fn check(&mut self, after_event: u64) -> Result<(), String> {
        // A broker deletes when it likes, and what it has deleted is reported by the poll after that.
        let mut logs = Vec::new();
        loop {
            self.installation.delete_what_is_due();
            let before = std::mem::replace(&mut logs, self.logs().await.ok_or("the topic is gone")?);
            if before == logs {
                break;
            }
        }
        for (partition, offsets) in logs.into_iter().enumerate() {
            self.ledger.check_deleted(partition, offsets)?;
        }
        let events = self.events(after_event).events.into_iter();
        let losses = events.filter(|event| event.kind == EventKind::RecordsLost);
        let messages: Vec<String> = losses.map(|event| event.message).collect();
        self.ledger.check_reported(&messages)
    }

    fn manifest(&self) -> String {
        let trim = self
            .spec
            .older_than_days
            .map(|days| format!("  trim: {{olderThan: {days}d}}\n"));
        format!(
            "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {{name: {TOPIC}, namespace: {}}}\nspec:\n  \
             partitions: {PARTITIONS}\n  deletionPolicy: Delete\n  config: {{retention.ms: {}d, segment.bytes: 1Mi}}\n  \
             readers: {{headroom: 0, required: [{}]}}\n{}",
            self.namespace,
            self.spec.retention_days,
            self.spec.required.unwrap_or_default(),
            trim.unwrap_or_default(),
        )
    }

    fn write(&self, file: &str, text: &str) {
        let home = self.installation.home();
        std::fs::write(home.join("next"), text).unwrap();
        std::fs::rename(home.join("next"), home.join("topics").join(file)).unwrap();
    }

    /// Edits a Topic that is reconciled after all others, and waits for its status. The first reading that
    /// finds it may have begun before the edits that matter.
    fn until_read(&mut self) {
        for _ in 0..2 {
            self.marker_days += 1;
            let retention = format!("{}d", self.marker_days);
            let manifest = format!(
                "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {{name: marker, namespace: zz}}\n\
                 spec: {{config: {{retention.ms: {retention}}}}}\n"
            );
            self.write("marker.yaml", &manifest);
            let status = self.installation.home().join("data/status/zz/marker.yaml");
            until("the directory to be read", TIMEOUT, || {
                std::fs::read_to_string(&status)
                    .is_ok_and(|text| text.contains(&format!("retention: {retention}")))
            });
        }
    }

    fn declare(&mut self) {
        self.write("orders.yaml", &self.manifest());
        self.ledger.declare(Some(self.spec));
        self.until_read();
    }

    /// Leaves no valid manifest, and no sign that the topic is to go.
    fn spoil(&mut self) {
        let valid = self.manifest();
        let spoilt = match self.random.below(6) {
            0 => valid.replace("segment.bytes", "segmnet.bytes"),
            1 => valid.replace("kind: Topic", "kind: [Topic"),
            2 => valid[..valid.find("segment.bytes").unwrap()].to_owned(),
            3 => "404: Not Found".to_owned(),
            4 => String::new(),
            _ => format!("# {}", valid.replace('\n', "\n# ")),
        };
        self.write("orders.yaml", &spoilt);
        self.ledger.declare(None);
    }

    async fn commit(&mut self, group: &'static str, partition: usize, offset: i64) {
        let mut client = self.client().await;
        client
            .commit(group, TOPIC, partition as i32, offset)
            .await
            .unwrap();
        self.ledger.commit(group, partition, offset);
    }

    async fn take(&mut self, step: Step) {
        let group = self.random.pick(&GROUPS);
        let partition = self.random.index(PARTITIONS);
        let offsets = self.ledger.offsets(partition);
        let somewhere = self.random.between(offsets.start, offsets.end + 1);
        match step {
            Step::Backfill => {
                let age_days = self.random.pick(&[10, 20, 20, 40, 60]);
                let stamp = jiff::Timestamp::now().as_millisecond() - age_days * DAY_MS;
                // More than half a segment.
                let records = vec![ClientRecord::new(stamp, vec![b'v'; 54_000]); 10];
                self.client()
                    .await
                    .produce(TOPIC, partition as i32, &records)
                    .await
                    .unwrap();
                self.ledger.produce(partition, records.len(), age_days);
            }
            Step::CatchUp => self.commit(group, partition, offsets.end).await,
            Step::Reset => {
                let offset = self.random.pick(&[offsets.start, somewhere, offsets.end + 3]);
                self.commit(group, partition, offset).await;
            }
            // It holds trim back for ten minutes, so it leaves the other partitions alone.
            Step::Peek => {
                let mut kcat = Client::connect(self.installation.bootstrap(), "kcat")
                    .await
                    .unwrap();
                kcat.fetch(TOPIC, 0, self.ledger.offsets(0).end, 0).await.unwrap();
            }
            Step::DeleteGroup => {
                let request = DeleteGroupsRequest::default().with_groups_names(vec![GroupId(text(group))]);
                if self.client().await.call(1, &request).await.unwrap().results[0].error_code == 0 {
                    self.ledger.delete_group(group);
                }
            }
            Step::ExpireGroups => {
                self.installation.expire_groups();
                GROUPS
                    .into_iter()
                    .for_each(|group| self.ledger.expire_group(group));
                self.until_read();
            }
            Step::Edit => {
                self.spec = Spec {
                    retention_days: self.random.pick(&[30, LONGEST_RETENTION_DAYS]),
                    older_than_days: self.random.pick(&[None, Some(5), Some(5), Some(15)]),
                    required: self.random.pick(&[None, None, Some(group)]),
                };
                self.declare();
            }
            Step::Move | Step::Replace if !self.ledger.is_declared() => self.declare(),
            Step::Move => {
                self.namespace = if self.namespace == "shop" {
                    "default"
                } else {
                    "shop"
                };
                self.declare();
            }
            Step::Spoil => {
                self.spoil();
                self.until_read();
            }
            Step::Kill | Step::SpoilWhileKilled => {
                self.installation.kill();
                if matches!(step, Step::SpoilWhileKilled) {
                    self.spoil();
                }
                self.installation.start_again();
                self.until_read();
            }
            Step::Alter => self.alter().await,
            Step::Purge => self.purge(partition, somewhere).await,
            // An empty topic could not be told from its successor.
            Step::Replace if offsets.end == 0 => {}
            Step::Replace => self.replace().await,
        }
    }

    async fn alter(&mut self) {
        let days = 35;
        let config = AlterableConfig::default()
            .with_name(text("retention.ms"))
            .with_value(Some(text(&(days * DAY_MS).to_string())));
        let resource = AlterConfigsResource::default()
            .with_resource_type(2)
            .with_resource_name(text(TOPIC))
            .with_configs(vec![config]);
        let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
        if self.client().await.call(1, &request).await.unwrap().responses[0].error_code == 0 {
            self.ledger.allow_ceiling(days);
        }
    }

    async fn purge(&mut self, partition: usize, offset: i64) {
        let up_to = DeleteRecordsPartition::default()
            .with_partition_index(partition as i32)
            .with_offset(offset);
        let topic = DeleteRecordsTopic::default()
            .with_name(TopicName(text(TOPIC)))
            .with_partitions(vec![up_to]);
        let request = DeleteRecordsRequest::default()
            .with_topics(vec![topic])
            .with_timeout_ms(10_000);
        if self.client().await.call(1, &request).await.unwrap().topics[0].partitions[0].error_code == 0 {
            self.ledger.purge(partition, offset);
        }
    }

    /// Deletes the topic, which Tidemark creates again.
    async fn replace(&mut self) {
        let request = DeleteTopicsRequest::default()
            .with_topic_names(vec![TopicName(text(TOPIC))])
            .with_timeout_ms(10_000);
        if self.client().await.call(3, &request).await.unwrap().responses[0].error_code != 0 {
            return;
        }
        self.ledger.delete_topic();
        self.until_empty().await;
    }
}
