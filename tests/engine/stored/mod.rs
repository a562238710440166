//! What is stored can be read: each stored type, with every variant and field, through its real store.
mod generator;
mod schema;

use std::fmt::Debug;
use std::path::Path;
use std::time::Duration;

use generator::Generator;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tidemark_broker::groups::record::{
    CommittedOffset, CoordinatorRecord, FormerPosition, GroupSnapshot, Interest, PositionKey,
};
use tidemark_broker::groups::stored::{
    self as codec, PendingEdit, PendingOffset, PendingOffsetRecord, StandaloneConsumer, StoredId,
};
use tidemark_core::contract::{EngineEvent, ReaderKind};
use tidemark_core::positions::UncommittedReaders;
use tidemark_core::remembered::Remembered;
use tidemark_core::telemetry::clock::Uptime;
use tidemark_core::telemetry::metrics::TopicReader;
use tidemark_core::telemetry::new_losses::NewLoss;
use tidemark_engine::events::event_file::EventFile;
use tidemark_engine::guard::pending::{PendingRecord, PendingTarget};
use tidemark_engine::state::clock_guard::ClockReading;
use tidemark_engine::state::data_directory::Identity;
use tidemark_engine::state::log_starts::DurableLogStarts;
use tidemark_engine::state::producer_ids::ProducerIds;
use tidemark_engine::stored::{Tombstones, VanishedReader, loss_key, loss_label};
use tidemark_engine::topics::record::{DeletionRecord, TopicRecord};
use tidemark_kafka::{StoredTopic, TopicRecords};
use tidemark_log::fs::files::DiskFiles;
use tidemark_log::open_log::LogStarts as _;
use tidemark_log::store::{Batch, Store, Table};
use tidemark_operator::source::directory::status_files::StatusFiles;
use tidemark_resource::bounded::{Bounded, Readable};
use tidemark_resource::crd;
use tidemark_resource::kafka_cluster::{KafkaCluster, KafkaClusterSpec};
use tidemark_resource::manifest::ValidationError;
use tidemark_resource::topic::Topic;

use crate::scene::run;
use crate::support::random::rounds;

#[test]
fn all_that_is_stored_is_read_back_unchanged() {
    let home = tempfile::tempdir().unwrap();
    let store = Store::open(&home.path().join("state.redb")).unwrap();
    let [of_topic, of_cluster] = crd::definitions().map(|definition| json!(definition));
    let (draw, mut managed) = (&mut Generator::new(), Vec::new());
    for seed in rounds(64, 2_000) {
        draw.begin_round(seed);
        for table in Table::ALL {
            StoredTable { store: &store, table }.check(draw);
        }
        check_events(draw, home.path());
        check_json(&draw.any::<Identity>());
        check_json(&draw.any::<ValidationError>());
        let mut record: StoredTopic = draw.any();
        // A topic has an owner or a former one, and is deleted only for a former one.
        record.retained_for.take_if(|_| record.owner.is_some());
        record.deletion_due_ms.take_if(|_| record.retained_for.is_none());
        managed.push((format!("topic-{seed}"), record));

        let mut topic = Topic::new("orders", draw.any());
        topic.status = Some(draw.any());
        assert_eq!(through_schema(&of_topic, &topic), topic);
        let files = StatusFiles::new(home.path().join("status"));
        let key = ("shop".to_owned(), "orders".to_owned());
        files.write(&key, &topic).unwrap();
        assert_eq!(files.read(&key), Some(topic));

        let mut cluster = KafkaCluster::new("prod", KafkaClusterSpec::default());
        for readers in cluster.status.insert(draw.any()).topic_readers.values_mut() {
            *readers = json!(draw.any::<Remembered>());
        }
        assert_eq!(through_schema(&of_cluster, &cluster).status, cluster.status);
    }
    check_run_on_kafka(&managed, &home.path().join("kafka.redb"));
    draw.assert_every_variant_was_drawn();
}

struct StoredTable<'a> {
    store: &'a Store,
    table: Table,
}

impl StoredTable<'_> {
    fn check(&self, draw: &mut Generator) {
        match self.table {
            Table::Topics => self.json(&draw.any::<TopicRecord>()),
            Table::Deletions => self.json(&draw.any::<DeletionRecord>()),
            Table::PendingChanges => self.pending_changes(draw),
            Table::Engine => self.single_values(draw),
            Table::LogStarts => self.log_start(draw),
            Table::AcceptedLosses => self.accepted_loss(draw),
            Table::Groups => self.groups(draw),
            Table::CommittedOffsets => self.committed_offset(draw),
            Table::FormerPositions => self.former_position(draw),
            Table::Interests => self.interest(draw),
            Table::Fetchers => self.json(&draw.any::<StandaloneConsumer>()),
            Table::Transactions => self.json(&draw.any::<StoredId<'static>>()),
            Table::PendingOffsets => self.pending_offset(draw),
        }
    }

    /// The key and value of the one entry that `write` puts into the emptied table.
    fn entry(&self, write: impl FnOnce(&mut Batch)) -> (Vec<u8>, Vec<u8>) {
        let mut batches = [Batch::new(), Batch::new()];
        batches[0].remove_prefix(self.table, "");
        write(&mut batches[1]);
        for batch in batches {
            self.store.write_blocking(batch).unwrap();
        }
        let [entry] = self.store.scan(self.table).unwrap().try_into().unwrap();
        entry
    }

    fn record(&self, record: &CoordinatorRecord) -> (Vec<u8>, Vec<u8>) {
        self.entry(|batch| *batch = codec::batch(std::iter::once(record)).unwrap())
    }

    fn json<T: Serialize + DeserializeOwned + PartialEq + Debug>(&self, value: &T) {
        let (_, stored) = self.entry(|batch| _ = batch.put_json(self.table, "key", value));
        assert_decodes(&stored, value);
    }

    fn pending_changes(&self, draw: &mut Generator) {
        let settings = PendingTarget::Settings {
            config: draw.any(),
            partition_config: draw.any(),
        };
        for target in [settings, PendingTarget::Deletion] {
            // A new variant belongs in the list above.
            let (PendingTarget::Settings { .. } | PendingTarget::Deletion) = &target;
            self.json(&PendingRecord {
                target,
                request_id: draw.any(),
                since_ms: draw.any(),
                awaits_reader: draw.any(),
            });
        }
    }

    fn single_values(&self, draw: &mut Generator) {
        self.json(&draw.any::<VanishedReader>());
        self.json(&UncommittedReaders(draw.any()));
        self.json(&draw.any::<Tombstones>());
        self.json(&vec![draw.any::<NewLoss>()]);
        let reading = ClockReading {
            wall_ms: draw.any(),
            uptime: draw.any::<Option<(uuid::Uuid, u32)>>().map(|(boot, ms)| Uptime {
                boot: boot.to_string(),
                elapsed: Duration::from_millis(ms.into()),
            }),
        };
        let (_, stored) = self.entry(|batch| _ = batch.put(self.table, "key", reading.encode()));
        assert_eq!(ClockReading::decode(&stored), Some(reading));
        let next_id = |first| {
            ProducerIds::load(self.store.clone(), first)
                .unwrap()
                .next()
                .unwrap()
        };
        assert!(next_id(draw.any::<u32>().into()) < next_id(0));
    }

    fn log_start(&self, draw: &mut Generator) {
        let logs = self.store.path().parent().unwrap();
        let load = || DurableLogStarts::load(self.store.clone(), DiskFiles::shared(), logs).unwrap();
        let (partition, start) = (draw.any::<u16>().into(), draw.random.between(0, i64::MAX));
        load().persist("orders-1", partition, start).unwrap();
        assert_eq!(load().get("orders-1", partition), start);
    }

    fn accepted_loss(&self, draw: &mut Generator) {
        // Only a Kafka cluster has mirrors.
        let kind = Some(draw.any::<ReaderKind>()).filter(|kind| *kind != ReaderKind::Mirror);
        let reader = kind.map_or_else(TopicReader::others, |kind| {
            TopicReader::new("orders", &draw.any::<String>(), kind.label())
        });
        let (key, _) = self.entry(|batch| _ = batch.put(self.table, loss_key(&reader), "1"));
        assert_eq!(loss_label(&String::from_utf8(key).unwrap()), Some(reader));
    }

    fn groups(&self, draw: &mut Generator) {
        for snapshot in [
            GroupSnapshot::Classic(draw.any()),
            GroupSnapshot::Consumer(draw.any()),
        ] {
            // A new variant belongs in the list above.
            let (GroupSnapshot::Classic(_) | GroupSnapshot::Consumer(_)) = &snapshot;
            let group: String = draw.any();
            let (key, value) = self.record(&CoordinatorRecord::Group {
                group: group.as_str().into(),
                snapshot: snapshot.clone(),
            });
            assert_eq!(codec::read_group(&key, &value).unwrap(), (group, snapshot));
        }
    }

    fn committed_offset(&self, draw: &mut Generator) {
        let written = CoordinatorRecord::Commit {
            key: position_key(draw),
            value: commit(draw),
        };
        let (key, value) = self.record(&written);
        let read = CoordinatorRecord::Commit {
            key: codec::read_position_key(&key).unwrap(),
            value: codec::read_commit_value(&value).unwrap(),
        };
        assert_eq!(read, written);
    }

    fn former_position(&self, draw: &mut Generator) {
        let former = FormerPosition {
            last: draw.any(),
            removed_ms: draw.any(),
            reason: draw.any(),
            has_come_back: draw.any(),
        };
        let (_, value) = self.record(&CoordinatorRecord::RemoveCommit {
            key: position_key(draw),
            former: Some(former.clone()),
        });
        assert_decodes(&value, &former);
    }

    fn interest(&self, draw: &mut Generator) {
        let (PositionKey { group, topic, .. }, interest) = (position_key(draw), draw.any::<Interest>());
        let (key, value) = self.record(&CoordinatorRecord::Interest {
            group: group.clone(),
            topic: topic.clone(),
            interest: Some(interest.clone()),
        });
        assert_eq!(
            codec::read_interest(&key, &value).unwrap(),
            (group, topic, interest)
        );
    }

    fn pending_offset(&self, draw: &mut Generator) {
        let record = PendingOffsetRecord {
            edit: PendingEdit::Put,
            offset: PendingOffset {
                key: position_key(draw),
                producer_id: draw.any(),
                sequence: draw.any(),
                value: commit(draw),
                is_superseded: false,
            },
        };
        let (key, value) = self.entry(|batch| record.add_to(batch));
        assert_eq!(PendingOffset::read(&key, &value), Some(record.offset));
    }
}

fn position_key(draw: &mut Generator) -> PositionKey {
    PositionKey {
        group: draw.any::<String>().into(),
        topic: draw.any::<String>().into(),
        partition: draw.any(),
    }
}

/// With the fields that only the binary form has.
fn commit(draw: &mut Generator) -> CommittedOffset {
    CommittedOffset {
        offset: draw.any(),
        leader_epoch: draw.any(),
        metadata: draw.any::<String>().into(),
        commit_ms: draw.any(),
        expire_ms: draw.any::<Option<u32>>().map(i64::from),
        topic_id: draw.any(),
        beyond_end: draw.any(),
    }
}

fn assert_decodes<T: DeserializeOwned + PartialEq + Debug>(stored: &[u8], written: &T) {
    let read: T = serde_json::from_slice(stored).unwrap_or_else(|error| panic!("{error}: {written:?}"));
    assert_eq!(read, *written);
}

/// For a file that is the JSON of one value.
fn check_json<T: Serialize + DeserializeOwned + PartialEq + Debug>(value: &T) {
    assert_decodes(&serde_json::to_vec(value).unwrap(), value);
}

fn check_events(draw: &mut Generator, data: &Path) {
    let events = [1, 2].map(|sequence| EngineEvent {
        sequence,
        ..draw.any()
    });
    EventFile::load(data).0.write(&events).unwrap();
    assert_eq!(Vec::from_iter(EventFile::load(data).1.after(0).cloned()), events);
}

fn check_run_on_kafka(topics: &[(String, StoredTopic)], path: &Path) {
    let store = Store::open(path).unwrap();
    let written = TopicRecords::new(Box::new(store.clone()), None);
    run(written.is_about("cluster")).unwrap();
    for (name, topic) in topics {
        run(written.store(name, &topic.clone().into())).unwrap();
    }
    store.close();
    let read = TopicRecords::open(path).unwrap();
    assert_eq!(read.cluster_id().as_deref(), Some("cluster"));
    for (name, topic) in topics {
        assert_eq!(StoredTopic::from(&*read.get(name)), *topic);
    }
}

/// The resource as the operator reads it, after its CRD has kept all of its status.
fn through_schema<K: Readable + Serialize>(definition: &Value, resource: &K) -> K {
    let object = json!(resource);
    for version in definition["spec"]["versions"].as_array().unwrap() {
        let status = &version["schema"]["openAPIV3Schema"]["properties"]["status"];
        schema::assert_kept(status, &object["status"], "status");
    }
    let Bounded::<K>(read) = serde_json::from_str(&object.to_string()).unwrap();
    assert_eq!(read.unreadable(), None);
    read
}
