//! `tidemark apply --kafka` after its plan: one change of settings, or one trim.
use std::sync::Arc;

use tidemark_core::contract::{
    DesiredTopic, IgnoredReader, PartitionTrim, ReadersPolicy, TrimPolicy, Verdict,
};
use tidemark_core::names::format_id;
use tidemark_core::settings::Overrides;
use tidemark_core::telemetry::clock::Clock as _;
use tidemark_kafka::ClusterState;
use tidemark_kafka::TopicRecord;
use tidemark_kafka::manage::once::{ChangeEnd, OnceManager, OneChange, TrimEnd};
use tidemark_kafka::planned::{AdvanceWatch, KnownSpec, TopicPlanner};
use tokio_util::sync::CancellationToken;

use crate::client::SimulatedClient;
use crate::cluster::TOPICS;
use crate::log::DAY_MS;
use crate::process::Host;
use crate::spec::{Spec, Terms};
use crate::world::Shared;

/// It is killed, at whatever await it stands, when this is dropped.
pub struct Command {
    host: Host,
    manager: OnceManager<SimulatedClient>,
    topic: usize,
    topic_id: String,
    /// The overrides at the time of the plan.
    pub former: Overrides,
    terms: Terms,
    /// The value of `--ignore-group`.
    pub ignored: Option<&'static str>,
    /// Ctrl-C.
    pub stop: CancellationToken,
}

impl Command {
    /// Plans on a topic as it is now, if it exists. The flags are those of `spec`, and the rules are read too.
    pub(crate) fn plan(world: &Shared, topic: usize, spec: Spec) -> Option<Self> {
        let present = world.lock().cluster.image.topics[topic].clone()?;
        let host = Host::new(world, true);
        let terms = spec.under(world.lock().rule, topic);
        world.lock().processes[host.number].topics[topic].read(Some(terms), 0);
        Some(Self {
            manager: OnceManager::new(host.client(), Arc::new(host.clone()), false),
            host,
            topic,
            topic_id: format_id(present.id),
            former: present.overrides,
            terms,
            ignored: None,
            stop: CancellationToken::new(),
        })
    }

    fn desired(&self, config: Overrides) -> DesiredTopic {
        let ignored = self.ignored.map(|group| IgnoredReader {
            group: group.to_owned(),
            reason: String::new(),
        });
        DesiredTopic {
            config,
            readers: ReadersPolicy {
                ignored: Vec::from_iter(ignored),
                is_unwatched: true,
                ..self.terms.policy()
            },
            ..DesiredTopic::default()
        }
    }

    fn trimmed(&self) -> DesiredTopic {
        let older_than_ms = self.terms.spec.older_than_days.unwrap() * DAY_MS;
        DesiredTopic {
            trim: Some(TrimPolicy {
                older_than_ms,
                read_for_ms: self.terms.spec.read_for_s.map(|seconds| seconds * 1_000),
            }),
            ..self.desired(self.former.clone())
        }
    }

    /// What its plan says of these overrides, or of its trim without any.
    pub async fn verdict(&self, config: Option<Overrides>) -> Verdict {
        self.verdict_with(config, None).await
    }

    /// The same with the `watch` that a command has, during which time passes.
    pub async fn verdict_with(&self, config: Option<Overrides>, watch: Option<&AdvanceWatch>) -> Verdict {
        let (client, topic) = (self.manager.client(), Arc::from(TOPICS[self.topic]));
        let state = ClusterState::observe(client, Some(&[Arc::clone(&topic)].into())).await;
        let planner = TopicPlanner {
            client,
            state: &state.unwrap(),
            now_ms: self.host.wall_ms(),
            watch,
        };
        let desired = config.map_or_else(|| self.trimmed(), |config| self.desired(config));
        planner
            .plan(&topic, KnownSpec::of(&TopicRecord::default()), &desired)
            .await
            .unwrap()
    }

    fn one<'a>(&'a self, desired: &'a DesiredTopic) -> OneChange<'a> {
        OneChange {
            topic: TOPICS[self.topic],
            topic_id: &self.topic_id,
            former: &self.former,
            desired,
            confirmed: None,
        }
    }

    /// Gives the topic these overrides.
    pub async fn change(&self, config: Overrides) -> ChangeEnd {
        self.manager.change(self.one(&self.desired(config))).await
    }

    /// Returns the topics for which the terminal shows that a rollback is being retried.
    pub fn retried_rollbacks(&self) -> Vec<Arc<str>> {
        self.manager.retried_rollbacks().topics()
    }

    pub async fn trim(&self) -> Vec<TrimEnd> {
        self.trim_as(None).await
    }

    /// Trims no more than is `confirmed`.
    pub async fn trim_as(&self, confirmed: Option<&[PartitionTrim]>) -> Vec<TrimEnd> {
        let desired = self.trimmed();
        let one = OneChange {
            confirmed,
            ..self.one(&desired)
        };
        self.manager.trim(&[one], &self.stop, &|_| {}).await
    }
}

impl Drop for Command {
    fn drop(&mut self) {
        self.host.end();
    }
}
