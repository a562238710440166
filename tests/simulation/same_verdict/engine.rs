//! A history on the real engine, with real requests.
use kafka_protocol::messages::{DeleteGroupsRequest, GroupId};
use tidemark_core::contract::{DeclaredReader, DeletionPolicy, EngineEvent, IgnoredReader, WhenNone};
use tidemark_protocol::client::{Client, ClientRecord};
use tidemark_resource::topic::Topic;
use tidemark_simulation::engine::{Manifest, Pod};
use tidemark_simulation::log::DAY_MS;
use tidemark_simulation::{Membership, Spec};
use tidemark_testkit::member::Member;

use super::table::{Change, History, Kind};
use super::{AGE_DAYS, BATCH, BackEnd, HEALTHY, Play};

const TOPIC: &str = "orders";

struct Engine {
    pod: Pod,
    member: Option<Member>,
}

#[tokio::main(flavor = "current_thread")]
pub async fn play(history: History, expected: Option<&str>) {
    let mut engine = Engine {
        pod: Pod::start(&manifest(history.first_spec())).await,
        member: None,
    };
    Play::run(&mut engine, history, expected).await;
    engine.pod.stop().await;
}

fn manifest(spec: Spec) -> Manifest {
    let mut manifest = Manifest::new(spec.partitions);
    manifest.config.topic = spec.config();
    manifest.deletion_policy = DeletionPolicy::Delete;
    manifest.older_than_ms = spec.older_than_days.map(|days| days * DAY_MS);
    let readers = &mut manifest.readers;
    readers.headroom_ms = Some(0);
    readers.when_none = if spec.needs_reader {
        WhenNone::Refuse
    } else {
        WhenNone::Allow
    };
    readers.required.extend(spec.required.map(str::to_owned));
    readers
        .declared
        .extend(spec.behind_at_most_ms.map(|behind_at_most_ms| DeclaredReader {
            name: Kind::Declared.name().to_owned(),
            behind_at_most_ms,
        }));
    readers.ignored.extend(spec.ignored.map(|group| IgnoredReader {
        group: group.to_owned(),
        reason: "it is retired".to_owned(),
    }));
    manifest
}

impl Engine {
    async fn client(&self) -> Client {
        Client::connect(self.pod.bootstrap(), "team").await.unwrap()
    }
}

impl BackEnd for Engine {
    async fn produce(&mut self, partition: usize) {
        let batch = vec![ClientRecord::new(self.pod.now_ms() - AGE_DAYS * DAY_MS, "old"); BATCH as usize];
        self.client()
            .await
            .produce(TOPIC, partition as i32, &batch)
            .await
            .unwrap();
    }

    async fn join(&mut self, group: &'static str, membership: Membership) {
        let client = &mut self.client().await;
        self.member = match membership {
            Membership::None => None,
            Membership::Classic => Some(
                tokio::join!(
                    Member::join_classic(client, group, TOPIC),
                    self.pod.end_rebalance()
                )
                .0,
            ),
            Membership::Consumer => Some(Member::join_consumer(client, group, TOPIC).await),
        };
    }

    async fn leave(&mut self, _: &'static str) {
        if let Some(member) = self.member.take() {
            member.leave(&mut self.client().await).await;
        }
    }

    async fn commit(&mut self, group: &'static str, offset: i64) {
        let client = &mut self.client().await;
        match self.member.as_ref().filter(|member| member.group == group) {
            Some(member) => member.commit(client, offset).await,
            None => client.commit(group, TOPIC, 0, offset).await.unwrap(),
        }
    }

    async fn read_second_partition(&mut self) {
        self.client()
            .await
            .commit(HEALTHY, TOPIC, 1, BATCH)
            .await
            .unwrap();
    }

    async fn fetch(&mut self, client_id: &str, offset: i64) {
        let mut client = Client::connect(self.pod.bootstrap(), client_id).await.unwrap();
        client.fetch(TOPIC, 0, offset, 0).await.unwrap();
    }

    async fn delete_group(&mut self, group: &'static str) {
        let request = DeleteGroupsRequest::default().with_groups_names(vec![GroupId(group.into())]);
        let response = self.client().await.call(1, &request).await.unwrap();
        assert_eq!(response.results[0].error_code, 0);
    }

    async fn declare(&mut self, spec: Spec) {
        self.pod.edit(&manifest(spec)).await;
    }

    async fn delete_resource(&mut self) {
        self.pod.delete().await;
    }

    async fn restart(&mut self) {
        self.pod.crash().await;
    }

    async fn glance(&mut self) {
        self.pod.wait(1_000).await;
    }

    async fn wait_days(&mut self, days: i64, _: &'static str) {
        self.pod.wait(days * DAY_MS).await;
    }

    async fn settle(&mut self, _: Change) {
        self.glance().await;
        self.glance().await;
    }

    fn topic(&self) -> Option<Topic> {
        self.pod.topic().cloned()
    }

    fn events(&self) -> Vec<EngineEvent> {
        self.pod.events.clone()
    }
}
