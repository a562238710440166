//! The values that an alteration replaces, read once more just before it is sent.
//!
//! Kafka has no compare-and-set. A raise that overwrites the higher value of another client would be a lowering that
//! nobody has checked.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::stream::{FuturesUnordered, StreamExt};
use tidemark_core::failpoints::defences::Defence;
use tidemark_core::keys::effects::{is_deciding, keeps_as_long};
use tidemark_core::keys::{CLEANUP_POLICY, RETENTION_BYTES, RETENTION_MS};
use tidemark_kafka_client::{ClusterClient, ClusterDescription, ClusterError, Setting};
use tidemark_protocol::admin::{ConfigEdit, ConfigOperation, ConfigResource, ConfigSource};
use tokio::time::{Instant, timeout_at};

use super::permit::{AlterKind, Permit, Write};

/// How long a broker may take to report the values. A raise or a rollback is most needed when brokers are in trouble,
/// so it goes on without the word of a slower one, once any broker has responded.
const READ_TIMEOUT: Duration = Duration::from_secs(2);
/// How long the values count, from when they began to be read.
const VALUES_LAST: Duration = Duration::from_secs(15);

/// What the brokers report of the settings that some alterations are about to replace.
#[derive(Debug, Default)]
pub(super) struct ReplacedValues {
    /// By topic, the settings from all brokers. A broker that lags reports former values.
    settings: BTreeMap<Arc<str>, Vec<Setting>>,
    /// By when the alterations have to be sent, if any value was asked for.
    pub deadline: Option<Instant>,
}

impl ReplacedValues {
    /// Asks every broker, with one request each.
    ///
    /// # Errors
    /// When none responds. The values that a rollback expects can be of any age, so they are no substitute.
    pub async fn read(
        client: &impl ClusterClient,
        cluster: &ClusterDescription,
        permits: &[Permit],
    ) -> Result<Self, ClusterError> {
        let (mut topics, mut keys) = (BTreeSet::new(), BTreeSet::new());
        for permit in permits.iter().filter(|permit| permit.replaces().is_some()) {
            for key in expected_keys(permit) {
                topics.insert(permit.topic());
                keys.insert(key);
            }
        }
        let mut values = Self::default();
        if topics.is_empty() || Defence::LastRead.is_removed() {
            return Ok(values);
        }
        let began = Instant::now();
        values.deadline = Some(began + VALUES_LAST);
        let keys = Vec::from_iter(keys);
        let resources = Vec::from_iter(
            topics
                .iter()
                .map(|topic| ConfigResource::Topic(topic.to_string())),
        );
        let mut requests = FuturesUnordered::new();
        for broker in &cluster.brokers {
            requests.push(client.settings(broker.id, &resources, &keys));
        }
        let mut timeout = VALUES_LAST;
        while let Ok(Some(response)) = timeout_at(began + timeout, requests.next()).await {
            let Ok(response) = response else { continue };
            timeout = READ_TIMEOUT;
            for (topic, settings) in topics.iter().zip(response) {
                let known = values.settings.entry(Arc::clone(topic)).or_default();
                known.extend(settings.into_iter().flatten());
            }
        }
        match values.settings.is_empty() {
            true => Err(ClusterError::not_sent(
                "no broker has reported the settings that it would replace",
            )),
            false => Ok(values),
        }
    }

    /// The edits to send for a permit; `None` if another client has changed a value so that it must be decided again.
    pub fn edits(&self, permit: &Permit) -> Option<Vec<ConfigEdit>> {
        let mut edits = permit.edits().to_vec();
        let (Write::Alter(alteration, _), Some(expected)) = (permit.write(), permit.replaces()) else {
            return Some(edits);
        };
        let keys = expected_keys(permit);
        for present in self.settings.get(permit.topic()).into_iter().flatten() {
            let own = (present.value.clone()).filter(|_| present.source == Some(ConfigSource::DynamicTopic));
            if !keys.contains(&present.name.as_str()) || expected.get(&present.name) == own.as_ref() {
                continue;
            }
            let edit = edits.iter_mut().find(|edit| edit.name == present.name)?;
            let after = edit.value.as_ref().or(present.inherited.as_ref());
            let lowers = !keeps_as_long(&edit.name, present.value.as_deref(), after.map(String::as_str));
            match alteration {
                // Its rollback would restore a value that is no longer the former one.
                AlterKind::Lower => return None,
                AlterKind::Raise | AlterKind::Repair if lowers => return None,
                // The broker may lag, so the unverified lowering may still have to be overwritten.
                AlterKind::Restore if lowers => {
                    edit.operation = own
                        .as_ref()
                        .map_or(ConfigOperation::Delete, |_| ConfigOperation::Set);
                    edit.value = own;
                }
                AlterKind::Raise | AlterKind::Repair | AlterKind::Restore => {}
            }
        }
        Some(edits)
    }
}

/// The settings that a permit expects to find unchanged. The limits decide whether a new policy leaves a former table.
fn expected_keys(permit: &Permit) -> Vec<&str> {
    let edited = permit.edits().iter().map(|edit| edit.name.as_str());
    let mut keys = Vec::from_iter(edited.filter(|key| is_deciding(key)));
    if matches!(permit.write(), Write::Alter(AlterKind::Lower, _)) && keys.contains(&CLEANUP_POLICY) {
        keys.extend([RETENTION_MS, RETENTION_BYTES]);
    }
    keys
}
