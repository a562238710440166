//! The real manager and reconciler against a simulated Kafka cluster, on one thread with paused time.
//!
//! | | |
//! |---|---|
//! | [`cluster`], [`log`], `expiry`, `answers` | brokers with views of their own, and what they answer |
//! | `client`, `faults`, `writes` | the way there, and what goes wrong on it |
//! | [`hidden`] | a mirror and a share group |
//! | `manager`, `command`, `process` | the processes of Tidemark, which can be killed or frozen at any await |
//! | `ledger` | what must hold, checked with every write, event and poll |
//! | [`history`] | random steps of a careless team, or plans that have to come true, by a seed |
//! | [`engine`] | histories on the real engine instead of the cluster |
//! | [`search`] | many histories on all cores |
//!
//! Real brokers stay the judge of what Kafka does: `tests/kafka_cluster/trim/faults.rs` shows each fault there.
#![allow(clippy::unwrap_used, reason = "what a test needs it takes, or fails")]
#![allow(
    clippy::new_without_default,
    reason = "a cluster begins at a moment, so it is no default value"
)]
#![allow(missing_debug_implementations, reason = "no test prints a process")]

mod answers;
mod client;
pub mod cluster;
mod command;
pub mod engine;
mod expiry;
mod faults;
pub mod hidden;
pub mod history;
mod ledger;
pub mod log;
mod manager;
mod process;
mod register;
pub mod search;
mod spec;
mod world;
mod writes;

use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tidemark_core::contract::{DeletionPolicy, EventKind, OnLoss, Verdict};
pub use tidemark_core::failpoints::defences::Defence;
use tidemark_core::telemetry::exposition::Exposition;
use tidemark_operator::preview::{self, ManifestChange};
use tidemark_resource::desired::desired;
use tidemark_resource::topic::{PAUSED_ANNOTATION, Topic};
use tokio::time::sleep;

pub use self::client::SimulatedClient;
use self::cluster::{ORDERS, Partition, TOPICS};
pub use self::command::Command;
pub use self::expiry::Membership;
pub use self::faults::{Fault, Moment};
pub use self::ledger::{Breach, Totals, Violation};
use self::log::DAY_MS;
pub use self::manager::Manager;
pub use self::spec::{Rule, Spec};
use self::world::Shared;
pub use self::world::{Resource, World};

/// How long a lease outlasts its last renewal.
const LEASE: Duration = Duration::from_secs(15);

/// What precedes the JSON of a `spec` in a trace.
const DECLARES: &str = " declares spec ";

/// How a history or a scene is played.
#[derive(Debug, Clone, Copy, Default)]
pub struct Setup {
    pub seed: u64,
    /// The defence that is taken out of Tidemark.
    pub without: Option<Defence>,
    /// Whether its steps and events are kept.
    pub is_traced: bool,
}

/// What a history or a scene has come to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outcome {
    pub violation: Option<Violation>,
    pub totals: Totals,
    pub trace: Vec<String>,
}

impl Setup {
    pub fn traced(seed: u64) -> Self {
        Self {
            seed,
            without: None,
            is_traced: true,
        }
    }
}

impl Outcome {
    /// The `spec` of each manifest that a traced history has declared.
    pub fn declared_specs(&self) -> impl Iterator<Item = serde_json::Value> {
        let declarations = self.trace.iter().filter_map(|line| line.split_once(DECLARES));
        declarations.map(|(_, spec)| serde_json::from_str(spec).unwrap())
    }

    /// Fails with the trace if the ledger has found anything.
    #[track_caller]
    pub fn assert_sound(&self, what: &str) {
        if let Some(violation) = &self.violation {
            panic!("{}\n{what}: {violation}", self.trace.join("\n"));
        }
    }
}

/// A cluster, its Topics and the Tidemark that runs now. A method that names no topic is about [`ORDERS`].
pub struct Simulation {
    world: Shared,
    manager: Option<Manager>,
    resources_made: u32,
}

impl Simulation {
    /// Plays a scene on an empty cluster, where Tidemark runs and nothing is declared.
    pub fn play(setup: Setup, scene: impl AsyncFnOnce(&mut Self)) -> Outcome {
        Defence::remove_only(setup.without);
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_time().start_paused(true).build().unwrap();
        runtime.block_on(async {
            let mut simulation = Self {
                world: Arc::new(Mutex::new(World::new(setup.seed, setup.is_traced))),
                manager: None,
                resources_made: 0,
            };
            simulation.start();
            scene(&mut simulation).await;
            simulation.kill();
            let mut world = simulation.world();
            Outcome {
                violation: world.violation.take(),
                totals: world.totals,
                trace: world.trace.take().unwrap_or_default(),
            }
        })
    }

    /// Plays a written scene, which fails if the ledger finds anything.
    #[track_caller]
    pub fn scene(scene: impl AsyncFnOnce(&mut Self)) {
        Self::play(Setup::traced(1), scene).assert_sound("the scene");
    }

    pub fn world(&self) -> MutexGuard<'_, World> {
        self.world.lock()
    }

    pub fn manager(&self) -> Option<&Manager> {
        self.manager.as_ref()
    }

    /// A client of the last manager.
    pub fn client(&self) -> SimulatedClient {
        SimulatedClient::new(Arc::clone(&self.world), self.world().leader)
    }

    /// `tidemark apply` with the flags of `spec`, after its plan; `None` if the topic does not exist.
    pub fn command(&self, topic: usize, spec: Spec) -> Option<Command> {
        Command::plan(&self.world, topic, spec)
    }

    pub fn start(&mut self) {
        self.manager.get_or_insert_with(|| Manager::start(&self.world));
    }

    pub fn kill(&mut self) {
        self.manager = None;
    }

    pub fn restart(&mut self) {
        self.kill();
        self.start();
    }

    /// The leader stands still until another one has taken over, and goes on for a while before it notices.
    pub async fn take_over(&mut self, frozen_for: Duration) {
        let Some(former) = self.manager.take() else { return };
        former.freeze(LEASE + frozen_for);
        tokio::spawn(async move {
            sleep(LEASE + frozen_for + Duration::from_secs(2)).await;
            drop(former);
        });
        sleep(LEASE).await;
        self.start();
    }

    pub fn set_observes_only(&self, observes_only: bool) {
        self.world().observes_only = observes_only;
        self.manager()
            .inspect(|manager| manager.storage.set_manages(!observes_only));
    }

    pub fn declare(&mut self, spec: Spec) {
        self.declare_topic(ORDERS, spec);
    }

    /// Creates or edits a Topic, unless it is being deleted.
    pub fn declare_topic(&mut self, topic: usize, spec: Spec) {
        let mut manifest = spec.resource(topic);
        if self.world().resources[topic].is_none() {
            self.resources_made += 1;
            manifest.metadata.uid = Some(format!("uid-{}", self.resources_made));
            self.world().resources[topic] = Some(Resource {
                topic: manifest.clone(),
                spec: None,
                last_valid: spec,
            });
        }
        self.edit(topic, Some(spec), |present| {
            // Neither name can be edited.
            manifest.spec.topic_name = present.spec.topic_name.take();
            (present.spec, present.metadata.annotations) = (manifest.spec, None);
        });
    }

    /// The verdict of the running Tidemark on a manifest that is not applied.
    pub async fn plan(&self, spec: Spec) -> Verdict {
        let topic = spec.resource(ORDERS);
        let desired = desired(&topic, preview::owner(&topic)).unwrap();
        let change = ManifestChange::Declared(&topic, &desired);
        preview::verdict(&*self.manager().unwrap().storage, change)
            .await
            .unwrap()
    }

    /// Replaces the rules, which has every Topic reconciled.
    pub fn set_rule(&self, rule: Option<Rule>) {
        let mut world = self.world();
        world.rule = rule;
        world.longest_min_age_days = world
            .longest_min_age_days
            .max(rule.and_then(|rule| rule.min_age_days).unwrap_or(0));
        for (topic, ledger) in world.ledgers.iter_mut().enumerate() {
            ledger.require(rule.and_then(|rule| rule.required));
            ledger.redeclare();
            self.manager().inspect(|manager| manager.notice_edit(topic));
        }
    }

    pub fn pause(&self, topic: usize) {
        let paused = [(PAUSED_ANNOTATION.to_owned(), "true".to_owned())];
        self.edit(topic, None, |topic| {
            topic.metadata.annotations = Some(paused.into())
        });
    }

    /// Makes a Topic invalid by a typo.
    pub fn spoil(&self, topic: usize) {
        let typo = serde_json::json!({"retention.ms": "5 dayz"});
        self.edit(topic, None, |topic| {
            topic.spec.config = serde_json::from_value(typo).unwrap()
        });
    }

    /// Deletes a Topic, once it has its finalizer.
    pub fn delete(&self, topic: usize) {
        let is_deletable = |Resource { topic, .. }: &&Resource| {
            topic.metadata.finalizers.is_some() && topic.metadata.deletion_timestamp.is_none()
        };
        let Some(spec) = self.world().resources[topic]
            .as_ref()
            .filter(is_deletable)
            .map(|one| one.last_valid)
        else {
            return;
        };
        let now = serde_json::from_value("2027-01-15T08:00:00Z".into()).unwrap();
        // A paused Topic would stay.
        self.edit(topic, None, |topic| {
            (topic.metadata.deletion_timestamp, topic.metadata.annotations) = (now, None)
        });
        let world = &mut *self.world();
        let (now_ms, terms) = (world.now_ms(), spec.under(world.rule, topic));
        let ledger = &mut world.ledgers[topic];
        // A Topic that goes before it has taken the topic back leaves the earlier deletion.
        if world.stored[topic]
            .as_ref()
            .is_none_or(|stored| stored.deletion_due_ms.is_none())
        {
            ledger.deletions.clear();
        }
        ledger
            .deletions
            .push((terms, now_ms + spec.deletion_delay_s.unwrap_or(0) * 1_000));
        ledger.forgive();
    }

    /// Sets `deletionPolicy: Retain`, which lets a Topic go whose deletion is blocked.
    pub fn retain(&self, topic: usize) {
        if let Some(resource) = &mut self.world().resources[topic] {
            resource.topic.spec.deletion_policy = Some(DeletionPolicy::Retain);
        }
        self.manager().inspect(|manager| manager.notice_edit(topic));
    }

    /// Sets the required group, also of a Topic that is being deleted.
    pub fn require(&self, topic: usize, group: &str) {
        self.world().ledgers[topic].require(Some(group));
        if let Some(resource) = &mut self.world().resources[topic] {
            let readers = resource.topic.spec.readers.get_or_insert_default();
            readers.required = Some(vec![group.to_owned()]);
        }
        self.manager().inspect(|manager| manager.notice_edit(topic));
    }

    /// Gives a Topic that is being deleted the readers of `spec`.
    pub fn edit_deleted(&self, topic: usize, spec: Spec) {
        if let Some(resource) = &mut self.world().resources[topic] {
            resource.topic.spec.readers = spec.resource(topic).spec.readers;
            resource.last_valid = spec;
        }
        self.manager().inspect(|manager| manager.notice_edit(topic));
    }

    fn edit(&self, topic: usize, spec: Option<Spec>, edit: impl FnOnce(&mut Topic)) {
        let world = &mut *self.world();
        let is_editable = |resource: &&mut Resource| resource.topic.metadata.deletion_timestamp.is_none();
        let Some(resource) = world.resources[topic].as_mut().filter(is_editable) else {
            return;
        };
        edit(&mut resource.topic);
        let declared = (spec.is_some() && world.trace.is_some())
            .then(|| serde_json::to_string(&resource.topic.spec).unwrap());
        let generation = &mut resource.topic.metadata.generation;
        *generation = generation.map(|generation| generation + 1);
        (resource.spec, resource.last_valid) = (spec, spec.unwrap_or(resource.last_valid));
        world.longest_min_age_days = world
            .longest_min_age_days
            .max(resource.last_valid.min_age_days.unwrap_or(0));
        let is_ended = resource.topic.is_paused() || resource.topic.metadata.deletion_timestamp.is_some();
        if is_ended || spec.is_some_and(|spec| spec.on_loss == Some(OnLoss::Allow)) {
            world.ledgers[topic].end_probations();
        }
        if let Some(group) = spec.and_then(|spec| spec.ignored) {
            world.ledgers[topic].release_from_probation(group);
        }
        world.ledgers[topic].redeclare();
        world.ledgers[topic].require(spec.and_then(|spec| spec.required));
        if let Some(declared) = declared {
            world.note(format_args!("{}{DECLARES}{declared}", TOPICS[topic]));
        }
        self.manager().inspect(|manager| manager.notice_edit(topic));
    }

    /// Waits for a moment, for at most `limit`.
    pub async fn until(&self, moment: Moment, limit: Duration) {
        let come = self.world().network.at(moment);
        let _never = tokio::time::timeout(limit, come.notified()).await;
    }

    /// Lets so many seconds pass.
    pub async fn wait(&self, seconds: u64) {
        sleep(Duration::from_secs(seconds)).await;
    }

    /// `retention.ms` in force, days.
    pub fn retention_days(&self) -> Option<i64> {
        Some(self.world().cluster.image.limits(ORDERS)?.retention_ms / DAY_MS)
    }

    pub fn log_start(&self, partition: impl Into<Partition>) -> i64 {
        self.world().cluster.log(partition.into()).start
    }

    /// Reason and message of a condition of the Topic.
    pub fn condition(&self, kind: &str) -> Option<(String, String)> {
        self.condition_of(ORDERS, kind)
    }

    pub fn condition_of(&self, topic: usize, kind: &str) -> Option<(String, String)> {
        let world = self.world();
        let condition = world.resources[topic]
            .as_ref()?
            .topic
            .status
            .as_ref()?
            .condition(kind)?;
        Some((condition.reason.clone(), condition.message.clone()))
    }

    /// The messages of the events of one kind so far, on any topic.
    pub fn events(&self, kind: EventKind) -> Vec<String> {
        let world = self.world();
        let of_kind = world.events.iter().filter(|event| event.kind == kind);
        of_kind.map(|event| event.message.clone()).collect()
    }

    /// The page of metrics of the manager that runs.
    pub fn metrics(&self) -> String {
        self.manager().unwrap().metrics.encode(Exposition::Text)
    }

    /// The steps, writes and events so far, a line each.
    pub fn trace(&self) -> String {
        self.world().trace.as_ref().unwrap().join("\n")
    }
}
