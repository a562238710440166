//! Whether all brokers have the same topics, leaders and leader epochs.
//!
//! A broker that hears late from the controller, or not at all, answers from its old state without an error: it
//! hides a group, serves a commit that was replaced, or reports an old log end. Only the others show that.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use tidemark_protocol::error_code::ErrorCode;

use super::groups::{OFFSETS_TOPIC, coordinators};
use super::state::is_unknown;
use crate::client::{Answers, ClusterClient, ClusterDescription, ClusterError, Coordinators, TopicMetadata};

/// Brokers hear of a change some milliseconds apart, so one that differs is asked once more after this pause.
const CATCH_UP: Duration = Duration::from_millis(200);

/// Responses that are in memory at one time.
const MAX_RESPONSES: usize = 4;

/// What one broker has reported, and all others have to confirm.
#[derive(Debug, Clone, Copy)]
pub(super) struct Reported<'a> {
    pub coordinators: Option<&'a Coordinators>,
    pub topics: &'a Answers<Arc<str>, TopicMetadata>,
}

/// What a broker did not confirm, and why.
#[derive(Debug, Default)]
pub(super) struct Unconfirmed {
    /// Also set where a broker did not respond at all.
    pub coordinators: Option<ClusterError>,
    pub topics: BTreeMap<Arc<str>, ClusterError>,
}

impl Unconfirmed {
    fn is_empty(&self) -> bool {
        self.coordinators.is_none() && self.topics.is_empty()
    }
}

impl Reported<'_> {
    /// Asks every broker, with one request each while they agree.
    pub async fn confirm(self, client: &impl ClusterClient, cluster: &ClusterDescription) -> Unconfirmed {
        let mut all = Unconfirmed::default();
        if cluster.brokers.len() < 2 {
            return all;
        }
        let mut names: BTreeSet<Arc<str>> = self.topics.keys().cloned().collect();
        names.insert(Arc::from(OFFSETS_TOPIC));
        let mut requests = Vec::new();
        for broker in &cluster.brokers {
            requests.push(self.confirm_at(client, broker.id, &names));
        }
        let mut responses = futures::stream::iter(requests).buffered(MAX_RESPONSES);
        while let Some(mut one) = responses.next().await {
            all.coordinators = all.coordinators.or(one.coordinators);
            all.topics.append(&mut one.topics);
        }
        all
    }

    async fn confirm_at(
        self,
        client: &impl ClusterClient,
        broker: i32,
        names: &BTreeSet<Arc<str>>,
    ) -> Unconfirmed {
        let mut view = client.metadata_at(broker, names).await;
        if let Ok(first) = &view {
            let unconfirmed = self.compare(broker, first);
            if unconfirmed.is_empty() {
                return unconfirmed;
            }
            tokio::time::sleep(CATCH_UP).await;
            view = client.metadata_at(broker, names).await;
        }
        match view {
            Ok(view) => self.compare(broker, &view),
            Err(error) => Unconfirmed {
                coordinators: Some(error),
                topics: BTreeMap::new(),
            },
        }
    }

    fn compare(self, broker: i32, view: &Answers<Arc<str>, TopicMetadata>) -> Unconfirmed {
        let disagreement = |code: ErrorCode, what: &str| ClusterError::Kafka {
            code: code.code(),
            message: Some(format!(
                "broker {broker} and another broker disagree on {what}; one of them lags behind the controller"
            )),
        };
        let theirs = coordinators(view.get(OFFSETS_TOPIC).cloned());
        let differing = self
            .topics
            .iter()
            .filter(|(topic, ours)| !is_confirmed(ours, view.get(*topic)));
        let of_topic = || disagreement(ErrorCode::NotLeaderOrFollower, "the topic or its leaders");
        Unconfirmed {
            coordinators: self
                .coordinators
                .filter(|ours| theirs.as_ref().ok() != Some(*ours))
                .map(|_| disagreement(ErrorCode::NotCoordinator, "the coordinators")),
            topics: differing
                .map(|(topic, _)| (Arc::clone(topic), of_topic()))
                .collect(),
        }
    }
}

/// Whether another broker has the same topic, or lacks it too. Any other error of ours claims nothing.
fn is_confirmed(
    ours: &Result<TopicMetadata, ClusterError>,
    theirs: Option<&Result<TopicMetadata, ClusterError>>,
) -> bool {
    match (ours, theirs) {
        (Ok(ours), Some(Ok(theirs))) => ours.id == theirs.id && terms(ours).eq(terms(theirs)),
        (Ok(_), _) => false,
        (Err(_), theirs) => !is_unknown(ours) || theirs.is_some_and(is_unknown),
    }
}

/// Each partition with its leader and leader epoch.
fn terms(topic: &TopicMetadata) -> impl Iterator<Item = (i32, Option<i32>, i32)> {
    let partitions = topic.partitions.iter();
    partitions.map(|(number, partition)| {
        (
            *number,
            partition.leader.as_ref().ok().copied(),
            partition.leader_epoch,
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake_client::{FakeClient, group, orders};
    use crate::{ClusterState, ReadersIncomplete};

    /// A poll of two brokers, of which the second has `topic` as `edit` leaves it.
    async fn polled(topic: &str, edit: impl FnOnce(&mut TopicMetadata)) -> ClusterState {
        let mut client = FakeClient::new(vec![0; 10], vec![group("billing", 7)]);
        let mut view = client.metadata(None).await.unwrap();
        edit(view.get_mut(topic).unwrap().as_mut().unwrap());
        client.second_broker = Some(view);
        ClusterState::observe(&client, Some(&["orders".into()].into()))
            .await
            .unwrap()
    }

    fn elect(topic: &mut TopicMetadata) {
        let partition = topic.partitions.get_mut(&0).unwrap();
        (partition.leader, partition.leader_epoch) = (Ok(2), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn brokers_that_agree_give_a_complete_poll() {
        let state = polled("orders", |topic| {
            topic.partitions.get_mut(&0).unwrap().in_sync.push(2)
        })
        .await;
        assert_eq!(state.groups.incomplete, []);
        assert!(state.logs[&orders()].is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn a_coordinator_that_another_broker_does_not_confirm_may_hide_readers() {
        let incomplete = polled(OFFSETS_TOPIC, elect).await.groups.incomplete;
        let [why @ ReadersIncomplete::Coordinators(_)] = &incomplete[..] else {
            panic!("{incomplete:?}");
        };
        assert!(
            why.to_string().contains("broker 2 and another broker disagree"),
            "{why}"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_log_that_another_broker_does_not_confirm_is_unknown() {
        let edits: [fn(&mut TopicMetadata); 3] = [
            elect,
            |topic| topic.id = uuid::Uuid::from_u128(1),
            |topic| _ = topic.partitions.insert(1, topic.partitions[&0].clone()),
        ];
        for edit in edits {
            let state = polled("orders", edit).await;
            assert!(state.logs[&orders()].is_err(), "{:?}", state.logs);
            assert_eq!(state.groups.incomplete, []);
        }
    }

    #[tokio::test]
    async fn a_topic_is_missing_only_if_the_other_broker_lacks_it_too() {
        let found = FakeClient::new(Vec::new(), Vec::new())
            .metadata(None)
            .await
            .unwrap();
        let unknown = Err(ErrorCode::UnknownTopicOrPartition.into());
        assert!(is_confirmed(&unknown, Some(&unknown)));
        assert!(!is_confirmed(&unknown, found.get("orders")));
        assert!(!is_confirmed(&unknown, None));
        assert!(!is_confirmed(&found["orders"], Some(&unknown)));
    }
}
