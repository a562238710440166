//! The losses that an alert has yet to report, kept in the state store so that no restart hides one.
//!
//! They are only reported, so a failure of the store stops nothing.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use tidemark_core::telemetry::new_losses::{NewLoss, NewLosses};
use tidemark_log::store::{Batch, Store, StoreError, Table};

/// The start of a key in [`Table::Engine`]; the name of a topic follows, because a loss outlives its topic.
const KEY_PREFIX: &str = "new-losses/";

/// The new losses of the engine, and their copy in the store.
#[derive(Debug)]
pub(crate) struct DurableNewLosses {
    store: Store,
    losses: Arc<NewLosses>,
    /// What the store has, by topic.
    stored: Mutex<BTreeMap<String, Vec<NewLoss>>>,
}

impl DurableNewLosses {
    /// Adds what is stored to `losses`.
    ///
    /// # Errors
    /// The store cannot be read.
    pub fn load(store: Store, losses: Arc<NewLosses>) -> Result<Self, StoreError> {
        let mut stored = BTreeMap::new();
        for (key, value) in store.scan(Table::Engine)? {
            let Some(topic) = key.strip_prefix(KEY_PREFIX.as_bytes()) else {
                continue;
            };
            let topic = String::from_utf8_lossy(topic).into_owned();
            let of_topic = serde_json::from_slice::<Vec<NewLoss>>(&value).unwrap_or_else(|error| {
                tracing::warn!(topic, %error, "cannot read the losses that no alert has reported yet");
                Vec::new()
            });
            for loss in &of_topic {
                losses.add(&topic, loss.clone());
            }
            stored.insert(topic, of_topic);
        }
        Ok(Self {
            store,
            losses,
            stored: Mutex::new(stored),
        })
    }

    /// Adds losses of one topic, and stores those that are not new already. Blocks.
    pub fn add(&self, topic: &str, losses: impl IntoIterator<Item = NewLoss>) {
        let mut stored = self.stored.lock();
        for loss in losses {
            self.losses.add(topic, loss);
        }
        self.write(&mut stored, BTreeSet::from([topic.to_owned()]));
    }

    /// Removes from the store what has been scraped for long enough, and repeats a write that has failed. Blocks.
    pub fn store_changes(&self) {
        let mut stored = self.stored.lock();
        let topics = BTreeSet::from_iter(self.losses.all().into_keys().chain(stored.keys().cloned()));
        self.write(&mut stored, topics);
    }

    /// Writes those of the `topics` whose losses differ from the `stored` ones.
    fn write(&self, stored: &mut BTreeMap<String, Vec<NewLoss>>, topics: BTreeSet<String>) {
        let (mut batch, mut changed) = (Batch::new(), Vec::new());
        for topic in topics {
            let losses = Some(self.losses.of_topic(&topic)).filter(|losses| !losses.is_empty());
            if stored.get(&topic) == losses.as_ref() {
                continue;
            }
            let key = format!("{KEY_PREFIX}{topic}");
            match &losses {
                Some(losses) => batch.put_json(Table::Engine, key, losses),
                None => batch.remove(Table::Engine, key),
            };
            changed.push((topic, losses));
        }
        if let Err(error) = self.store.write_blocking(batch) {
            tracing::debug!(%error, "cannot store the losses that no alert has reported yet, will retry");
            return;
        }
        for (topic, losses) in changed {
            match losses {
                Some(losses) => stored.insert(topic, losses),
                None => stored.remove(&topic),
            };
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tidemark_core::telemetry::new_losses::LossCause;
    use tidemark_core::telemetry::series::Labels;

    use super::*;

    fn billing() -> NewLoss {
        NewLoss::of_reader(LossCause::Lost, "billing")
    }

    #[test]
    fn a_loss_is_written_once_and_removed_when_it_has_been_scraped() {
        let temporary = tempfile::tempdir().unwrap();
        let store = Store::open(&temporary.path().join("state.redb")).unwrap();
        let load = || DurableNewLosses::load(store.clone(), Arc::default()).unwrap();
        load().add("orders", [billing()]);

        let (restarted, written) = (load(), store.transactions());
        assert_eq!(restarted.losses.of_topic("orders"), [billing()]);
        restarted.add("orders", [billing()]);
        restarted.add("quiet", Vec::new());
        restarted.store_changes();
        assert_eq!(store.transactions(), written);

        for minute in 0..=15 {
            let now = Duration::from_secs(60 * minute);
            restarted
                .losses
                .scrape(now, &Labels::new(), &mut NewLosses::series());
        }
        restarted.store_changes();
        assert!(load().stored.lock().is_empty());
    }

    #[test]
    fn an_unreadable_entry_stops_nothing_and_is_removed() {
        let temporary = tempfile::tempdir().unwrap();
        let store = Store::open(&temporary.path().join("state.redb")).unwrap();
        let load = || DurableNewLosses::load(store.clone(), Arc::default()).unwrap();
        let mut batch = Batch::new();
        batch.put(Table::Engine, "new-losses/orders", "many");
        store.write_blocking(batch).unwrap();
        load().store_changes();
        assert!(load().stored.lock().is_empty());
    }
}
