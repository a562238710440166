//! Which overrides of a topic are the newest where brokers disagree. Pure.
//!
//! Kafka gives settings no version. But a broker that had the newest ones and now has others has heard of a change.
use std::collections::BTreeMap;
use std::sync::Arc;

use tidemark_core::settings::{Overrides, shared};

pub(crate) type OverridesByBroker = BTreeMap<i32, Overrides>;

/// The overrides that every broker reports, if they agree.
pub(crate) fn agreed(reported: &OverridesByBroker) -> Option<&Overrides> {
    let first = reported.values().next()?;
    reported.values().all(|other| other == first).then_some(first)
}

/// What the brokers have reported of one topic so far.
#[derive(Debug, Default)]
pub(crate) struct ReportedOverrides {
    /// The last answers, each with the brokers that gave it. One copy for each broker would be much on a large cluster.
    answers: Vec<(Arc<Overrides>, Vec<i32>)>,
    newest: Option<Arc<Overrides>>,
    /// Whether Tidemark has altered the topic since the newest were read.
    is_altered: bool,
    is_disputed: bool,
}

impl ReportedOverrides {
    /// Takes in what the brokers report `now`. `None` if the newest cannot be told.
    pub fn newest(&mut self, now: OverridesByBroker) -> Option<Overrides> {
        let newest = agreed(&now).or_else(|| self.after_changes(&now));
        let newest = newest.map(shared);
        self.is_disputed = agreed(&now).is_none();
        if self.is_altered && self.is_disputed && newest == self.newest {
            return None;
        }
        (self.newest, self.is_altered) = (newest, false);
        for (_, brokers) in &mut self.answers {
            brokers.retain(|broker| !now.contains_key(broker));
        }
        for (broker, overrides) in now {
            let overrides = shared(&overrides);
            match self.answers.iter_mut().find(|(known, _)| *known == overrides) {
                Some((_, brokers)) => brokers.push(broker),
                None => self.answers.push((overrides, vec![broker])),
            }
        }
        self.answers.retain(|(_, brokers)| !brokers.is_empty());
        self.newest.as_deref().cloned()
    }

    /// Tidemark has given the topic these `overrides`, so a broker that does not change lags.
    pub fn expect(&mut self, overrides: &Overrides) -> Arc<Overrides> {
        self.is_altered |= self.newest.as_deref() != Some(overrides);
        shared(overrides)
    }

    /// Whether no read has shown Tidemark's last alteration. Until one does, a later change cannot be told from an
    /// earlier one.
    pub(crate) fn is_altered(&self) -> bool {
        self.is_altered
    }

    /// Whether the brokers disagreed at the last read.
    pub(crate) fn is_disputed(&self) -> bool {
        self.is_disputed
    }

    fn after_changes<'a>(&self, now: &'a OverridesByBroker) -> Option<&'a Overrides> {
        let newest = self.newest.as_deref()?;
        let changes = now.iter().filter_map(|(broker, present)| {
            let (former, _) = self
                .answers
                .iter()
                .find(|(_, brokers)| brokers.contains(broker))?;
            // One that catches up tells nothing new.
            (**former != *present && present != newest).then_some((&**former, present))
        });
        match Vec::from_iter(changes).as_slice() {
            [] => now.values().find(|present| *present == newest),
            all @ [(_, next), ..] => all
                .iter()
                .all(|change| *change == (newest, *next))
                .then_some(*next),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The newest after each read, in which brokers 1 to 3 report these values; 0 is a broker that was not asked.
    fn newest(reads: &[[u8; 3]]) -> Vec<Option<u8>> {
        let mut reported = ReportedOverrides::default();
        let overrides = |value: u8| Overrides::from([("retention.ms".to_owned(), value.to_string())]);
        let newest = reads.iter().map(|values| {
            let asked = (1..).zip(*values).filter(|(_, value)| *value > 0);
            let newest = reported.newest(asked.map(|(broker, value)| (broker, overrides(value))).collect());
            newest.map(|newest| newest["retention.ms"].parse().unwrap())
        });
        newest.collect()
    }

    #[test]
    fn the_brokers_that_have_changed_are_believed() {
        let reads = [[5, 5, 5], [5, 6, 6], [5, 6, 6], [5, 1, 1], [5, 6, 6]];
        assert_eq!(newest(&reads), [5, 6, 6, 1, 6].map(Some));
        let reads = [[5, 5, 5], [5, 7, 5], [5, 7, 7], [5, 1, 1]];
        assert_eq!(newest(&reads), [5, 7, 7, 1].map(Some));
    }

    #[test]
    fn a_stale_broker_is_not_believed_because_it_was_left_out() {
        assert_eq!(newest(&[[5, 5, 5], [0, 7, 7], [5, 7, 7]]), [5, 7, 7].map(Some));
        assert_eq!(newest(&[[0, 7, 7], [5, 7, 7]]), [7, 7].map(Some));
    }

    #[test]
    fn a_value_that_was_overwritten_is_not_the_newest() {
        let overrides = |value: &str| Overrides::from([("retention.ms".to_owned(), value.to_owned())]);
        let mut reported = ReportedOverrides::default();
        let read = |reported: &mut ReportedOverrides, values: [&str; 2]| {
            reported.newest((1..).zip(values.map(overrides)).collect())
        };
        read(&mut reported, ["5", "5"]);
        assert_eq!(read(&mut reported, ["1", "5"]), Some(overrides("1")));
        reported.expect(&overrides("5"));
        assert_eq!(read(&mut reported, ["1", "5"]), None);
        assert_eq!(read(&mut reported, ["5", "5"]), Some(overrides("5")));
    }

    #[test]
    fn an_order_that_was_not_seen_is_unknown_until_the_brokers_agree() {
        assert_eq!(newest(&[[5, 7, 7], [5, 8, 8], [8, 8, 8]]), [None, None, Some(8)]);
        assert_eq!(newest(&[[5, 5, 5], [6, 7, 7]]), [Some(5), None]);
        assert_eq!(
            newest(&[[5, 5, 5], [5, 7, 7], [6, 7, 7]]),
            [Some(5), Some(7), None]
        );
    }
}
