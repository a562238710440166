//! Where the logs began when the exporter first saw them. It stores nothing, so it would report what lies below that
//! again at each start.
use std::collections::HashMap;

use tidemark_core::sorted_map::SortedMap;
use tidemark_core::survey::{ReaderLoss, Survey};

/// By topic and partition.
#[derive(Debug, Default)]
pub(super) struct FirstStarts(HashMap<String, SortedMap<i32, i64>>);

impl FirstStarts {
    pub fn follow(&mut self, survey: &Survey) {
        for topic in &survey.topics {
            let starts = self.0.entry(topic.name.clone()).or_default();
            for log in &topic.partitions {
                let Ok(offsets) = &log.offsets else { continue };
                // A log that has lost all its records begins anew.
                let first = starts.entry(log.partition).or_insert(offsets.log_start);
                *first = offsets.log_start.min(*first);
            }
        }
    }

    pub fn forget(&mut self, topic: &str) {
        self.0.remove(topic);
    }

    /// The part of a loss that has happened since then. The rest is only logged.
    pub fn since_start(&self, loss: &ReaderLoss) -> Option<ReaderLoss> {
        let first = self
            .0
            .get(&loss.topic)
            .and_then(|starts| starts.get(&loss.partition));
        let start = first.map_or(loss.offsets.start, |first| {
            loss.offsets.start.max(*first).min(loss.offsets.end)
        });
        if start > loss.offsets.start {
            tracing::warn!(
                "{}: {}, partition {}: lost at most {}: the offsets from {} on were deleted before the exporter started",
                loss.topic,
                loss.kind.named(&loss.reader),
                loss.partition,
                start - loss.offsets.start,
                loss.offsets.start
            );
        }
        (start < loss.offsets.end).then(|| ReaderLoss {
            offsets: start..loss.offsets.end,
            ..loss.clone()
        })
    }
}
