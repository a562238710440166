//! The scene of the applications that count. Their input is `a:1` to `e:1`, then `a:2`, and so on; they write
//! the same to the topic `counts`, from their own state. After writing a count they wait while a file of its
//! name exists, so that a kill meets an open transaction.
use std::collections::BTreeMap;
use std::path::Path;

use serde_json::json;

use super::TIMEOUT;
use super::topic::{self, CLEANED_EAGERLY, Stored};
use crate::adapter::Adapter;
use crate::broker::Broker;
use crate::matrix::python;
use crate::support::kcat::kcat;
use crate::support::process::{ProcessGuard, Start};
use crate::support::temp::TempDir;
use crate::support::wait::eventually;

const KEYS: [&str; 5] = ["a", "b", "c", "d", "e"];
const COUNTS_PER_ROUND: u64 = 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Guarantee {
    AtLeastOnce,
    ExactlyOnce,
}

/// What is called `input`.
#[derive(Debug, Clone, Copy)]
pub enum Input {
    Topic,
    File,
}

#[derive(Debug)]
pub struct Counting {
    broker: Broker,
    guarantee: Guarantee,
    input: Input,
    /// The count that each key must reach.
    total: u64,
    home: TempDir,
}

fn admin(broker: &Broker) -> Adapter {
    Adapter::start(&python("confluent-kafka").arg(broker.bootstrap()))
}

impl Counting {
    pub fn new(broker: Broker, guarantee: Guarantee, input: Input) -> Self {
        let mut admin = admin(&broker);
        admin.create("counts", 2, &[]).unwrap();
        let home = TempDir::new("application");
        match input {
            Input::Topic => admin.create("input", 2, &[]).unwrap(),
            Input::File => std::fs::write(home.join("input"), "").unwrap(),
        }
        Self {
            broker,
            guarantee,
            input,
            total: 0,
            home,
        }
    }

    pub fn bootstrap(&self) -> &str {
        self.broker.bootstrap()
    }

    /// The working directory of the application.
    pub fn home(&self) -> &Path {
        self.home.path()
    }

    pub fn spawn(&self, start: &Start) -> ProcessGuard {
        start.clone().directory(self.home()).spawn(self.home())
    }

    /// Runs the scene with a started application. `state` is the compacted topic from which it recovers;
    /// `after_kill` gets its working directory.
    pub fn run(
        mut self,
        mut process: ProcessGuard,
        start: &Start,
        state: Option<&str>,
        after_kill: fn(&Path),
    ) {
        self.feed();
        self.until_counted(&mut process);
        if let Some(state) = state {
            self.until_cleaned(&mut process, state);
        }

        let held = self.feed_and_hold(&mut process);
        process.kill();
        std::fs::remove_file(self.home.join(held)).unwrap();
        after_kill(self.home());
        process = self.spawn(start);
        self.until_counted(&mut process);

        let held = self.feed_and_hold(&mut process);
        self.broker.crash();
        std::fs::remove_file(self.home.join(held)).unwrap();
        self.until_counted(&mut process);
        // A duplicate that comes late would come before these.
        self.feed();
        self.until_counted(&mut process);
    }

    fn feed(&mut self) {
        let lines = |counts: std::ops::RangeInclusive<u64>| -> String {
            counts
                .flat_map(|count| KEYS.map(|key| format!("{key}:{count}\n")))
                .collect()
        };
        let first = self.total + 1;
        self.total += COUNTS_PER_ROUND;
        match self.input {
            Input::Topic => {
                let args = ["-P", "-t", "input", "-K:", "-X", "enable.idempotence=true"];
                kcat(self.bootstrap(), args).run_with(lines(first..=self.total).as_bytes());
            }
            Input::File => {
                std::fs::write(self.home.join("next"), lines(1..=self.total)).unwrap();
                std::fs::rename(self.home.join("next"), self.home.join("input")).unwrap();
            }
        }
    }

    /// Returns the file that holds the application in the middle of a round.
    fn feed_and_hold(&mut self, process: &mut ProcessGuard) -> String {
        let held = Stored {
            key: "c".to_owned(),
            value: (self.total + COUNTS_PER_ROUND / 2).to_string(),
        };
        let file = format!("{}:{}", held.key, held.value);
        std::fs::write(self.home.join(&file), "").unwrap();
        self.feed();
        eventually(&format!("{file} to be written"), TIMEOUT, || {
            process.must_run()?;
            let written = topic::uncommitted(self.bootstrap(), "counts")?.contains(&held);
            written.then_some(()).ok_or_else(|| "it is not there".to_owned())
        });
        let visible = topic::committed(self.bootstrap(), "counts")
            .unwrap()
            .contains(&held);
        assert_eq!(
            visible,
            self.guarantee == Guarantee::AtLeastOnce,
            "whether {file} is committed"
        );
        file
    }

    /// Waits until each key has reached the total, and checks the counts on the way there.
    fn until_counted(&self, process: &mut ProcessGuard) {
        let total = self.total;
        let counts = eventually(&format!("each key to count to {total}"), TIMEOUT, || {
            process.must_run()?;
            let mut counts = BTreeMap::from(KEYS.map(|key| (key.to_owned(), Vec::<u64>::new())));
            for Stored { key, value } in topic::committed(self.bootstrap(), "counts")? {
                counts
                    .get_mut(&key)
                    .expect("a key of the input")
                    .push(value.parse().unwrap());
            }
            let last: Vec<_> = counts.values().map(|counts| counts.last().copied()).collect();
            if last.iter().all(|last| *last >= Some(total)) {
                return Ok(counts);
            }
            Err(format!("the last counts are {last:?}"))
        });
        for (key, mut counts) in counts {
            if self.guarantee == Guarantee::AtLeastOnce {
                counts.sort_unstable();
                counts.dedup();
            }
            assert_eq!(counts, Vec::from_iter(1..=total), "the counts of {key}");
        }
    }

    /// Keeps the application writing until the cleaner has removed a record of `state`.
    fn until_cleaned(&mut self, process: &mut ProcessGuard, state: &str) {
        let before = eventually(&format!("a record in {state}"), TIMEOUT, || {
            let places = topic::places(self.bootstrap(), state)?;
            (!places.is_empty())
                .then_some(places)
                .ok_or_else(|| "it is empty".to_owned())
        });
        for (key, value) in CLEANED_EAGERLY {
            admin(&self.broker)
                .ask(json!({"do": "alter", "topic": state, "key": key, "value": value}))
                .unwrap();
        }
        eventually(&format!("{state} to be cleaned"), TIMEOUT, || {
            self.feed();
            self.until_counted(process);
            let now = topic::places(self.bootstrap(), state)?;
            let cleaned = before.iter().any(|place| !now.contains(place));
            cleaned
                .then_some(())
                .ok_or_else(|| format!("it has all its {} records", now.len()))
        });
    }
}
