//! Random histories of real topics against a model that knows every timestamp and position.
//!
//! At each poll the model works out how far trim may go. No log may ever start above the furthest of those.
//! `TIDEMARK_LONG=1` has 400 topics.
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt as _, stream};
use tidemark_core::storage::Backend as _;
use tidemark_core::telemetry::clock::Clock as _;
use tidemark_kafka::ClusterState;
use tidemark_kafka::TopicRecord;
use tidemark_kafka_client::OffsetAt;

use super::peers::{OFFSETS_TOPIC, Peers, now_ms};
use super::{HEADROOM_MS, MONTH, TrimProcess, desired};
use crate::interfering::{Interfering, Trap};
use crate::managing::{DAY, until};
use crate::support::manual_clock::ManualClock;
use crate::support::random::{Random, rounds, seed};

const GROUPS: [&str; 2] = ["billing", "audit"];
/// Steps in which no leader moves and nothing is killed, then all of them.
const CALM_STEPS: usize = 5;
const STEPS: usize = 20;
const MAX_CONCURRENT_TOPICS: usize = 12;

#[derive(Debug, Clone)]
enum Action {
    /// One batch with records of these ages in days.
    Produce(Vec<i64>),
    Commit(&'static str, i64),
    /// By another client.
    DeleteBelow(i64),
}

/// One partition as the test knows it.
#[derive(Debug, Default)]
pub struct ModelTopic {
    pub name: String,
    pub older_than_ms: i64,
    /// By offset: the timestamp, and the base offset of the batch.
    records: Vec<(i64, i64)>,
    positions: BTreeMap<&'static str, i64>,
    deleted_to: i64,
    /// Time and least position of each complete poll since Tidemark started.
    observed: Vec<(i64, i64)>,
    allowed_to: i64,
    /// What is done to it by step, if not at random.
    script: Option<Vec<Vec<Action>>>,
    history: Vec<String>,
}

impl ModelTopic {
    fn end(&self) -> i64 {
        i64::try_from(self.records.len()).unwrap()
    }

    /// Whether its readers read everything at the end. The others stay as they are, for `tidemark run`.
    fn is_drained(&self) -> bool {
        self.name.ends_with(['0', '1', '2', '3', '4'])
    }

    fn record(&self, offset: i64) -> (i64, i64) {
        self.records[usize::try_from(offset).unwrap()]
    }

    fn least(&self) -> i64 {
        let known = |position: &i64| if *position > self.end() { 0 } else { *position };
        self.positions.values().map(known).min().unwrap_or(0)
    }

    fn first_young(&self, now_ms: i64) -> i64 {
        let is_young = |offset: &i64| self.record(*offset).0 >= now_ms - self.older_than_ms;
        (self.deleted_to..self.end()).find(is_young).unwrap_or(self.end())
    }

    /// Whether a batch from `start` up to the slowest reader's keeps the time rule from what is unread.
    fn is_shielded(&self, start: i64, now_ms: i64, headroom_ms: i64) -> bool {
        if self.least() >= self.end() {
            return true;
        }
        let batches = self.record(start).1..=self.record(self.least()).1;
        let mut records = self.records.iter();
        records.any(|(ms, batch)| batches.contains(batch) && *ms >= now_ms + headroom_ms - MONTH)
    }

    /// Notes how far a trim at this time may go if every reader has been at `read_to` or beyond for a headroom.
    fn allow(&mut self, read_to: i64, now_ms: i64, headroom_ms: i64) {
        let bound = read_to.min(self.least()).min(self.first_young(now_ms));
        let allowed = (0..=bound)
            .rev()
            .find(|start| self.is_shielded(*start, now_ms, headroom_ms));
        self.allowed_to = self.allowed_to.max(allowed.unwrap_or(0));
    }

    /// The same for readers that do not move any more.
    pub fn allow_at_rest(&mut self, now_ms: i64) {
        self.allow(self.end(), now_ms, 0);
    }

    fn allow_poll(&mut self, now_ms: i64) {
        let first = self
            .observed
            .iter()
            .rposition(|(at_ms, _)| *at_ms <= now_ms - HEADROOM_MS);
        let window = first.into_iter().flat_map(|first| &self.observed[first..]);
        self.allow(
            window.map(|(_, least)| *least).min().unwrap_or(0),
            now_ms,
            HEADROOM_MS,
        );
    }

    /// What trim has taken that it must not have.
    pub async fn violation(&self, peers: &Peers) -> Option<String> {
        let start = peers.log_start(&self.name).await;
        (start > self.allowed_to).then(|| format!("{} starts at {start}: {self:#?}", self.name))
    }

    fn draw(&self, step: usize, random: &mut Random) -> Vec<Action> {
        if let Some(script) = &self.script {
            return script.get(step).cloned().unwrap_or_default();
        }
        let (group, anywhere) = (random.pick(&GROUPS), random.between(0, self.end() + 1));
        let ages: &[i64] = if step < 3 {
            &[1, 4, 11, 11, 20, 20, 40]
        } else {
            &[0, 0, 1, 4, 11, 20, 40]
        };
        vec![match if step < 3 { 0 } else { random.below(20) } {
            0..4 => Action::Produce((0..random.between(1, 5)).map(|_| random.pick(ages)).collect()),
            4..9 => Action::Commit(group, self.end()),
            9..13 => Action::Commit(group, anywhere),
            13 => Action::Commit(group, 1_000_000),
            14 => Action::DeleteBelow(anywhere / 2),
            _ => return Vec::new(),
        }]
    }

    async fn act(&mut self, peers: &Peers, action: Action, now_ms: i64) {
        self.history.push(format!("{now_ms}: {action:?}"));
        match action {
            Action::Produce(ages) => {
                let timestamps: Vec<i64> = ages.iter().map(|days| now_ms - days * DAY).collect();
                let base = peers.produce(&self.name, &timestamps, 10).await;
                while self.end() <= base {
                    let batch = self.end();
                    self.records.extend(timestamps.iter().map(|ms| (*ms, batch)));
                }
            }
            Action::Commit(group, position) => {
                peers.commit(group, &self.name, position).await;
                self.positions.insert(group, position);
            }
            Action::DeleteBelow(offset) => {
                peers.delete_below(&self.name, offset).await;
                self.deleted_to = self.deleted_to.max(offset);
                self.allowed_to = self.allowed_to.max(offset);
            }
        }
    }
}

/// The shortest history in which a trap takes a record.
fn bait(trap: Trap, prefix: &str) -> ModelTopic {
    let produce = |ages: &[i64]| Action::Produce(ages.to_vec());
    let commit = |position| Action::Commit("billing", position);
    let script = match trap {
        // Only the first segment is searched, and its young record is deleted.
        Trap::NoAnswerIsTheEnd => vec![vec![
            produce(&[20, 1, 20]),
            produce(&[0]),
            Action::DeleteBelow(2),
            commit(4),
        ]],
        Trap::CeilingIsIgnored => vec![vec![
            produce(&[5]),
            produce(&[40]),
            produce(&[40]),
            produce(&[0]),
            commit(1),
        ]],
        Trap::ResetCountsAtOnce => vec![
            vec![produce(&[20; 4]), commit(1)],
            vec![],
            vec![],
            vec![commit(4)],
        ],
    };
    ModelTopic {
        name: format!("{prefix}-{trap:?}"),
        older_than_ms: 3 * DAY,
        script: Some(script),
        ..ModelTopic::default()
    }
}

const TRAPS: [Trap; 3] = [
    Trap::NoAnswerIsTheEnd,
    Trap::CeilingIsIgnored,
    Trap::ResetCountsAtOnce,
];

struct Histories<'a> {
    peers: &'a Peers,
    topics: Vec<ModelTopic>,
    clock: Arc<ManualClock>,
    process: TrimProcess<Interfering>,
    trap: Option<Trap>,
    random: Random,
}

impl<'a> Histories<'a> {
    async fn begin(peers: &'a Peers, topics: Vec<ModelTopic>, trap: Option<Trap>) -> Self {
        // A batch that is an hour younger than the first one of a segment begins the next.
        let creations =
            stream::iter(&topics).map(|topic| peers.create(&topic.name, &[("segment.ms", "3600000")]));
        creations.buffer_unordered(MAX_CONCURRENT_TOPICS).count().await;
        // The brokers take no timestamp of their future.
        let clock = Arc::new(ManualClock::at(now_ms() - 20 * DAY - DAY / 2));
        let process = Self::start(peers, &topics, &clock, trap);
        Self {
            peers,
            topics,
            clock,
            process,
            trap,
            random: Random::seeded(seed(30)),
        }
    }

    fn start(
        peers: &Peers,
        topics: &[ModelTopic],
        clock: &Arc<ManualClock>,
        trap: Option<Trap>,
    ) -> TrimProcess<Interfering> {
        let client = Interfering::new(peers.connect(), |_| Box::pin(async { Ok(()) })).with_trap(trap);
        let process = TrimProcess::start(client, clock);
        for topic in topics {
            let mut wanted = desired(&topic.name, Some(topic.older_than_ms));
            if trap == Some(Trap::ResetCountsAtOnce) {
                wanted.readers.headroom_ms = Some(0);
            }
            let managed = TopicRecord::new(wanted.owner.clone(), (&wanted).into(), [].into());
            process.storage.topics().restore(&topic.name, managed);
            process
                .storage
                .confirm_trim(&topic.name, wanted.owner.as_ref().unwrap(), Some(&wanted));
        }
        process
    }

    async fn act(&mut self, step: usize) {
        let (peers, now_ms) = (self.peers, self.clock.wall_ms());
        let drawn: Vec<_> = self
            .topics
            .iter()
            .map(|topic| topic.draw(step, &mut self.random))
            .collect();
        let acts = stream::iter(self.topics.iter_mut().zip(drawn)).map(
            async |(topic, actions): (&mut ModelTopic, Vec<Action>)| {
                for action in actions {
                    topic.act(peers, action, now_ms).await;
                }
            },
        );
        acts.buffer_unordered(MAX_CONCURRENT_TOPICS).count().await;
    }

    fn advance(&mut self, ms: i64) {
        self.clock.advance_ms(ms);
        let now_ms = self.clock.wall_ms();
        self.topics.iter_mut().for_each(|topic| topic.allow_poll(now_ms));
    }

    fn note(&mut self, state: &ClusterState) {
        for topic in self
            .topics
            .iter_mut()
            .filter(|_| state.groups.incomplete.is_empty())
        {
            if !state.logs_of(&Arc::from(topic.name.as_str())).is_empty() {
                topic.observed.push((self.clock.wall_ms(), topic.least()));
            }
        }
    }

    /// The first three steps are a headroom apart, the others two seconds.
    async fn calm_step(&mut self, step: usize) {
        self.act(step).await;
        self.advance(if step < 3 { HEADROOM_MS } else { 2_000 });
        self.complete_poll().await;
    }

    async fn complete_poll(&mut self) {
        let state = until("a complete poll", async || {
            let state = self.process.storage.poll().await.ok()?;
            let has_logs = state.logs.len() == self.topics.len() && state.logs.values().all(Result::is_ok);
            (state.groups.incomplete.is_empty() && has_logs).then_some(state)
        })
        .await;
        self.note(&state);
    }

    /// Leaders move during the poll, which may be cut off anywhere.
    async fn wild_step(&mut self, step: usize) {
        self.act(step).await;
        let ms = self
            .random
            .pick(&[2_000, 40_000, HEADROOM_MS, 2 * HEADROOM_MS, DAY]);
        self.advance(ms);
        let names = self
            .topics
            .iter()
            .map(|topic| topic.name.as_str())
            .chain([OFFSETS_TOPIC]);
        let moved: Vec<String> = names
            .filter(|_| self.random.one_in(8))
            .map(str::to_owned)
            .collect();
        let life = Duration::from_millis(if self.random.one_in(4) {
            self.random.below(300)
        } else {
            3_600_000
        });
        let delay = Duration::from_millis(self.random.below(100));
        let poll = async {
            tokio::time::sleep(delay).await;
            tokio::time::timeout(life, self.process.storage.poll()).await
        };
        let (polled, _moved) = tokio::join!(poll, self.peers.move_leaders(&moved));
        if life.as_secs() == 0 {
            self.process = Self::start(self.peers, &self.topics, &self.clock, self.trap);
            self.topics.iter_mut().for_each(|topic| topic.observed.clear());
        } else if let Ok(Ok(state)) = polled {
            self.note(&state);
        }
    }

    async fn violation(&self) -> Option<String> {
        for topic in &self.topics {
            if let Some(violation) = topic.violation(self.peers).await {
                return Some(violation);
            }
        }
        None
    }

    /// Once every reader has read everything, all that is old goes. Not so where another client deleted a young
    /// record, which may hide the others.
    async fn drain(&mut self) {
        for topic in self.topics.iter_mut().filter(|topic| topic.is_drained()) {
            for group in GROUPS {
                topic
                    .act(
                        self.peers,
                        Action::Commit(group, topic.end()),
                        self.clock.wall_ms(),
                    )
                    .await;
            }
        }
        for _ in 0..100 {
            self.advance(HEADROOM_MS);
            self.complete_poll().await;
            let mut is_done = true;
            for topic in self
                .topics
                .iter()
                .filter(|topic| topic.is_drained() && topic.deleted_to == 0)
            {
                is_done &= self.peers.log_start(&topic.name).await == topic.first_young(self.clock.wall_ms());
            }
            if is_done {
                return;
            }
        }
        panic!("old records that are read stay: {:#?}", self.topics);
    }
}

/// The model would be of no use if it passed a product with one of the traps left open.
pub async fn each_open_trap_is_noticed(peers: &Peers) {
    for trap in TRAPS {
        let mut histories = Histories::begin(peers, vec![bait(trap, "open")], Some(trap)).await;
        let mut step = 0;
        while histories.violation().await.is_none() {
            assert!(step < 25, "{trap:?} took no record");
            histories.calm_step(step).await;
            step += 1;
        }
        println!("{trap:?} is noticed at step {step}");
    }
}

pub async fn random_histories(peers: &Peers) -> Vec<ModelTopic> {
    let floors = [0, 3 * DAY, 3 * DAY, 10 * DAY].into_iter().cycle();
    let random = rounds(30, 400)
        .zip(floors)
        .map(|(number, older_than_ms)| ModelTopic {
            name: format!("random-{number}"),
            older_than_ms,
            ..ModelTopic::default()
        });
    let topics = random.chain(TRAPS.map(|trap| bait(trap, "closed"))).collect();
    let mut histories = Histories::begin(peers, topics, None).await;
    for step in 0..STEPS {
        if step < CALM_STEPS {
            histories.calm_step(step).await;
        } else {
            histories.wild_step(step).await;
        }
        if let Some(violation) = histories.violation().await {
            panic!("step {step}: {violation}");
        }
    }
    histories.drain().await;
    assert_eq!(histories.violation().await, None);
    let (mut trimmed, mut records, mut moves) = (0, 0, 0);
    for topic in &histories.topics {
        trimmed += i64::from(peers.log_start(&topic.name).await > topic.deleted_to);
        records += peers.offset(&topic.name, OffsetAt::Latest).await;
        moves += peers
            .metadata(&topic.name)
            .await
            .map_or(0, |found| found.partitions[&0].leader_epoch);
    }
    let count = histories.topics.len();
    println!("{count} topics with {records} records, {moves} changes of leader: {trimmed} were trimmed");
    assert!(trimmed > 0 && moves > 0);
    histories.topics
}
