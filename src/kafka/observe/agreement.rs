//! Whether all brokers have the same topics, leaders, leader epochs and limits.
//!
//! A broker that hears late from the controller, or not at all, answers from its old state without an error: it
//! hides a group, serves a commit that was replaced, or reports an old log end. Only the others show that.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use futures::future::join_all;
use tidemark_core::failpoints::defences::Defence;
use tidemark_kafka_client::{
    Answers, ClusterClient, ClusterDescription, ClusterError, Coordinators, OFFSETS_TOPIC, TopicMetadata,
};

use super::groups::coordinators;
use super::settings::{MAX_TOPICS, SettingsByBroker, overrides, topic_resources};
use super::snapshot::Snapshot;
use super::state::{ClusterState, answered, is_unknown};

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
    /// The topics that it has with other leaders or partitions.
    pub leaders: BTreeMap<Arc<str>, ClusterError>,
    /// The topics whose id, or whose absence, is in doubt.
    pub topics: BTreeMap<Arc<str>, ClusterError>,
}

impl Unconfirmed {
    fn is_empty(&self) -> bool {
        self.coordinators.is_none() && self.leaders.is_empty() && self.topics.is_empty()
    }
}

impl Reported<'_> {
    /// Asks every broker, with one request each while they agree. The `silent` one has cost its deadline already.
    pub async fn confirm(
        self,
        client: &impl ClusterClient,
        cluster: &ClusterDescription,
        silent: Option<i32>,
    ) -> Unconfirmed {
        let mut all = Unconfirmed::default();
        // Beside a single broker there may be a fenced one, which still answers and names itself as a leader.

        let are_leaders_listed = answered(self.topics)
            .flat_map(|(_, topic)| topic.terms())
            .all(|(_, term)| term.is_none_or(|term| cluster.is_up(term.leader)));
        if (cluster.brokers.len() < 2 && are_leaders_listed) || Defence::Agreement.is_removed() {
            return all;
        }
        let mut names: BTreeSet<Arc<str>> = self.topics.keys().cloned().collect();
        names.insert(Arc::from(OFFSETS_TOPIC));
        let mut requests = Vec::new();
        for broker in cluster.brokers.iter().filter(|broker| Some(broker.id) != silent) {
            requests.push(self.confirm_at(client, broker.id, &names));
        }
        let mut responses = futures::stream::iter(requests).buffered(MAX_RESPONSES);
        let mut witnesses = 0;
        while let Some(response) = responses.next().await {
            match response {
                Ok(mut one) => {
                    witnesses += 1;
                    all.coordinators = all.coordinators.or(one.coordinators);
                    all.leaders.append(&mut one.leaders);
                    all.topics.append(&mut one.topics);
                }
                Err(error) => all.coordinators = all.coordinators.or(Some(error)),
            }
        }
        let missing = self.topics.iter().filter(|(_, ours)| is_unknown(ours));
        for (topic, _) in missing.filter(|_| witnesses < 2) {
            let error =
                ClusterError::unsettled("one broker lacks the topic, and no other one answers".to_owned());
            all.topics.insert(Arc::clone(topic), error);
        }
        all
    }

    async fn confirm_at(
        self,
        client: &impl ClusterClient,
        broker: i32,
        names: &BTreeSet<Arc<str>>,
    ) -> Result<Unconfirmed, ClusterError> {
        let unconfirmed = self.compare(broker, &client.metadata_at(broker, names).await?);
        if unconfirmed.is_empty() {
            return Ok(unconfirmed);
        }
        tokio::time::sleep(CATCH_UP).await;
        Ok(self.compare(broker, &client.metadata_at(broker, names).await?))
    }

    fn compare(self, broker: i32, view: &Answers<Arc<str>, TopicMetadata>) -> Unconfirmed {
        let theirs = coordinators(view.get(OFFSETS_TOPIC).cloned());
        let mut unconfirmed = Unconfirmed {
            coordinators: self
                .coordinators
                .filter(|ours| theirs.as_ref().ok() != Some(*ours))
                .map(|_| disagreement(broker, "the coordinators")),
            ..Unconfirmed::default()
        };
        for (topic, ours) in self.topics {
            let (doubted, what) = match (ours, view.get(topic)) {
                (ours, theirs) if !is_same_topic(ours, theirs) => (&mut unconfirmed.topics, "the topic"),
                (Ok(ours), Some(Ok(theirs))) if ours.terms().ne(theirs.terms()) => {
                    (&mut unconfirmed.leaders, "the leaders of the topic")
                }
                _ => continue,
            };
            doubted.insert(Arc::clone(topic), disagreement(broker, what));
        }
        unconfirmed
    }
}

/// The `topics` that do not exist, by the word of all brokers of a poll. A list of all topics comes from one
/// broker, and leaves out what this client may not see.
pub(crate) async fn confirm_missing(
    client: &impl ClusterClient,
    state: &ClusterState,
    topics: &[Arc<str>],
) -> BTreeSet<Arc<str>> {
    if topics.is_empty() || state.groups.is_unconfirmed() {
        return BTreeSet::new();
    }
    let mut missing: BTreeSet<Arc<str>> = topics.iter().cloned().collect();
    for broker in &state.cluster.brokers {
        let Ok(view) = client.metadata_at(broker.id, &missing).await else {
            return BTreeSet::new();
        };
        missing.retain(|topic| view.get(topic).is_none_or(is_unknown));
    }
    missing
}

/// Asks every broker for the overrides of `keys`, which the poll has read from only one. Returns the `topics` on which a
/// broker differs or does not answer, each with the reason.
pub(crate) async fn confirm_overrides(
    client: &impl ClusterClient,
    snapshot: &Snapshot,
    topics: &[Arc<str>],
    keys: &[&str],
) -> BTreeMap<Arc<str>, ClusterError> {
    let (brokers, mut unconfirmed) = (&snapshot.state.cluster.brokers, BTreeMap::new());
    if brokers.len() < 2 {
        return unconfirmed;
    }
    for topics in topics.chunks(MAX_TOPICS) {
        let resources = topic_resources(topics);
        let mut requests = Vec::new();
        for broker in brokers {
            requests.push(client.settings(broker.id, &resources, keys));
        }
        for (broker, response) in brokers.iter().zip(join_all(requests).await) {
            let response = response.unwrap_or_else(|error| vec![Err(error); topics.len()]);
            for (topic, theirs) in topics.iter().zip(response) {
                let ours = snapshot
                    .settings
                    .for_topic(topic)
                    .map(SettingsByBroker::overrides);
                let error = match (ours, theirs) {
                    (Ok(ours), Ok(theirs)) => {
                        let theirs = overrides(&theirs);
                        match keys.iter().find(|key| ours.get(**key) != theirs.get(**key)) {
                            Some(key) => disagreement(broker.id, key),
                            None => continue,
                        }
                    }
                    (Err(error), _) | (_, Err(error)) => error,
                };
                unconfirmed.insert(Arc::clone(topic), error);
            }
        }
    }
    unconfirmed
}

fn disagreement(broker: i32, what: &str) -> ClusterError {
    ClusterError::unsettled(format!(
        "broker {broker} and another broker disagree on {what}; one of them lags behind the controller"
    ))
}

/// Whether another broker has the same topic, or lacks it too. Any other error of ours claims nothing.
fn is_same_topic(
    ours: &Result<TopicMetadata, ClusterError>,
    theirs: Option<&Result<TopicMetadata, ClusterError>>,
) -> bool {
    match (ours, theirs) {
        (Ok(ours), Some(Ok(theirs))) => ours.id == theirs.id,
        (Ok(_), _) => false,
        (Err(_), theirs) => !is_unknown(ours) || theirs.is_some_and(is_unknown),
    }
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
        let unknown = Err(tidemark_protocol::error_code::ErrorCode::UnknownTopicOrPartition.into());
        assert!(is_same_topic(&unknown, Some(&unknown)));
        assert!(!is_same_topic(&unknown, found.get("orders")));
        assert!(!is_same_topic(&unknown, None));
        assert!(!is_same_topic(&found["orders"], Some(&unknown)));
    }
}
