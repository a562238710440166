//! The losses that an alert has yet to report. A counter cannot say that: Prometheus sees no increase across a restart,
//! or across a gap in its scrapes. So a loss stays new until it has been scraped for a quarter of an hour, and whoever
//! has a store keeps it there until then.
use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::metrics::reader_label;
use super::series::{Labels, Series};

/// How long a loss is scraped until it is no longer new.
pub const NEW_FOR: Duration = Duration::from_secs(15 * 60);
/// The most that the time between two scrapes counts. Nobody has seen the loss during a longer gap.
const LONGEST_INTERVAL: Duration = Duration::from_secs(2 * 60);
/// The most readers with a new loss on one topic. Further ones share the name [`OTHER_READERS`].
const MAX_OF_TOPIC: usize = 50;
const OTHER_READERS: &str = "(others)";

/// What has happened to the records of a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
pub enum LossCause {
    // A reader has lost records, or the log has.
    Lost,
    // Records were deleted that a reader may not have read.
    PossiblyLost,
    // Another client has deleted the topic.
    TopicDeleted,
    // Another client has lowered a limit, and no check has shown that to be safe.
    Lowered,
}

impl LossCause {
    fn label(self) -> &'static str {
        match self {
            Self::Lost => "lost",
            Self::PossiblyLost => "possibly_lost",
            Self::TopicDeleted => "topic_deleted",
            Self::Lowered => "lowered",
        }
    }
}

/// A loss on a topic that an alert has yet to report.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct NewLoss {
    /// What has happened.
    pub cause: LossCause,
    /// The reader, as the label of its metrics. A loss of the whole topic has none.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reader: String,
}

impl NewLoss {
    pub fn of_reader(cause: LossCause, reader: &str) -> Self {
        Self {
            cause,
            reader: reader_label(reader),
        }
    }

    pub fn of_topic(cause: LossCause) -> Self {
        Self::of_reader(cause, "")
    }
}

/// The new losses of an engine, or of one Kafka cluster.
#[derive(Debug, Default)]
pub struct NewLosses(Mutex<Scraped>);

#[derive(Debug, Default)]
struct Scraped {
    /// By topic, how long each loss has been scraped; `None` before its first scrape.
    topics: BTreeMap<String, BTreeMap<NewLoss, Option<Duration>>>,
    last_scrape: Duration,
}

impl NewLosses {
    /// Adds a loss that has just happened, or was stored. If it is new already, its quarter of an hour begins again.
    pub fn add(&self, topic: &str, mut loss: NewLoss) {
        let mut scraped = self.0.lock();
        let known = scraped.topics.entry(topic.to_owned()).or_default();
        if known.len() >= MAX_OF_TOPIC && !known.contains_key(&loss) && !loss.reader.is_empty() {
            OTHER_READERS.clone_into(&mut loss.reader);
        }
        known.insert(loss, None);
    }

    /// What is to be stored of one topic.
    pub fn of_topic(&self, topic: &str) -> Vec<NewLoss> {
        let scraped = self.0.lock();
        Vec::from_iter(
            scraped
                .topics
                .get(topic)
                .into_iter()
                .flat_map(BTreeMap::keys)
                .cloned(),
        )
    }

    /// What is to be stored, by topic.
    pub fn all(&self) -> BTreeMap<String, Vec<NewLoss>> {
        let scraped = self.0.lock();
        let topics = scraped.topics.iter();
        BTreeMap::from_iter(topics.map(|(topic, known)| (topic.clone(), known.keys().cloned().collect())))
    }

    /// The metric, for [`Self::scrape`] to fill.
    pub fn series() -> Series<i64> {
        Series::new(
            "tidemark_new_loss",
            "1 for each loss, until it has been scraped for 15 minutes",
        )
    }

    /// Counts a scrape at the monotonic time `now`, and adds the losses that are still new, each with these `labels`.
    pub fn scrape(&self, now: Duration, labels: &Labels, series: &mut Series<i64>) {
        let mut scraped = self.0.lock();
        let former = std::mem::replace(&mut scraped.last_scrape, now);
        let interval = now.saturating_sub(former).min(LONGEST_INTERVAL);
        scraped.topics.retain(|topic, known| {
            known.retain(|_, shown| {
                *shown.insert(shown.map_or(Duration::ZERO, |shown| shown + interval)) < NEW_FOR
            });
            for NewLoss { cause, reader } in known.keys() {
                let own = [
                    ("topic", topic.as_str()),
                    ("reader", reader),
                    ("cause", cause.label()),
                ];
                let own = own.map(|(name, value)| (name, value.to_owned()));
                series.push(labels.iter().cloned().chain(own).collect(), 1);
            }
            !known.is_empty()
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn billing() -> NewLoss {
        NewLoss::of_reader(LossCause::Lost, "billing")
    }

    /// Scrapes at these minutes, and returns whether a loss is still new.
    fn is_new_after(losses: &NewLosses, minutes: impl IntoIterator<Item = u64>) -> bool {
        for minute in minutes {
            losses.scrape(
                Duration::from_secs(60 * minute),
                &Labels::new(),
                &mut NewLosses::series(),
            );
        }
        !losses.of_topic("orders").is_empty()
    }

    #[test]
    fn a_loss_is_new_for_a_quarter_of_an_hour_from_its_first_scrape() {
        let losses = NewLosses::default();
        losses.add("orders", billing());
        assert!(is_new_after(&losses, 3_000..3_015));
        assert!(!is_new_after(&losses, [3_015]));
        assert!(losses.all().is_empty());
    }

    #[test]
    fn a_gap_in_the_scrapes_does_not_end_it() {
        let losses = NewLosses::default();
        losses.add("orders", billing());
        assert!(is_new_after(&losses, [0, 1, 600, 6_000]));
        assert!(!is_new_after(&losses, 6_001..=6_010));
    }

    #[test]
    fn a_further_loss_begins_again() {
        let losses = NewLosses::default();
        losses.add("orders", billing());
        assert!(is_new_after(&losses, 0..15));
        losses.add("orders", billing());
        assert!(is_new_after(&losses, 15..30));
    }

    #[test]
    fn readers_without_end_share_a_name() {
        let losses = NewLosses::default();
        for number in 0..1_000 {
            losses.add("orders", NewLoss::of_reader(LossCause::Lost, &number.to_string()));
        }
        losses.add("orders", NewLoss::of_topic(LossCause::TopicDeleted));
        let known = losses.of_topic("orders");
        assert_eq!(known.len(), MAX_OF_TOPIC + 2);
        assert!(known.contains(&NewLoss::of_topic(LossCause::TopicDeleted)));
    }
}
