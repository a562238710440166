//! Topics and readers in short, for lists over all topics. Files are read for declared readers only.
use tidemark_core::contract::{ObservedTopic, ReaderOverview, TopicFigures, TopicOverview};
use tidemark_core::retention::{CountedReader, Reader, Role};
use tidemark_core::survey::ReaderSurvey;

use crate::guard::pending::PendingChanges;
use crate::readers::TopicReaders;
use crate::readers::positions::position_of;
use crate::topics::catalog::TopicState;
use crate::upkeep::reader_summaries::slowest_now;

/// The most base offsets in the overview of a topic.
const MOST_BASE_OFFSETS: usize = 20;

/// A topic of a list, at one moment.
pub(crate) struct ListedTopic<'a> {
    pub topic: &'a TopicState,
    pub readers: &'a TopicReaders,
    pub pending: &'a PendingChanges,
    /// Wall time, ms.
    pub now_ms: i64,
}

impl ListedTopic<'_> {
    /// The overview of the topic, which is `observed` like this.
    pub fn overview(&self, mut observed: ObservedTopic) -> TopicOverview {
        observed.readers.slowest = slowest_now(self.topic, &self.readers.counted(self.topic));
        let mut overview = TopicOverview::new(observed, &self.readers());
        let shown = overview.topic.partitions.first();
        if let Some(log) = shown.and_then(|shown| self.topic.log(shown.partition)) {
            overview.base_offsets = log.with_profile(|profile, _| {
                let indexes = (0..profile.len()).step_by(profile.len().div_ceil(MOST_BASE_OFFSETS).max(1));
                indexes
                    .filter_map(|index| Some(profile.get(index)?.base_offset))
                    .collect()
            });
        }
        overview
    }

    /// The readers that the policy of the topic leaves out.
    pub fn ignored_readers(&self) -> Vec<ReaderOverview> {
        let (policy, all) = (&self.topic.record.readers, self.readers.all(self.topic));
        let ignored = all
            .iter()
            .filter(|reader| matches!(Role::of(reader, policy), Role::Ignored(_)));
        let ignored = ignored.map(|reader| CountedReader {
            reader: reader.under(policy).into_owned(),
            required: false,
            is_published: false,
        });
        self.reader_overviews(&Vec::from_iter(ignored))
    }

    fn reader_overviews(&self, readers: &[CountedReader]) -> Vec<ReaderOverview> {
        let pending = self.pending.get(self.name());
        let at_risk = pending.map_or_else(Vec::new, |pending| pending.verdict.readers_at_risk);
        let overview = |counted: &CountedReader| {
            let Reader { kind, name, .. } = &counted.reader;
            let partitions = 0..self.topic.record.partitions;
            let positions = partitions
                .filter_map(|number| position_of(self.readers, self.topic, number, counted, self.now_ms));
            let mut reader = ReaderSurvey::new(*kind, name, positions.collect());
            reader.at_risk = at_risk.iter().any(|blocking| blocking.name == reader.name);
            reader.overview(self.name())
        };
        readers.iter().map(overview).collect()
    }
}

impl TopicFigures for ListedTopic<'_> {
    fn name(&self) -> &str {
        &self.topic.record.name
    }

    fn is_pending(&self) -> bool {
        self.pending.get(self.name()).is_some()
    }

    fn size_bytes(&self) -> i64 {
        let sizes = self
            .topic
            .logs()
            .map(|(_, log)| log.with_profile(|profile, _| profile.total_bytes()));
        sizes.fold(0, i64::saturating_add)
    }

    fn readers(&self) -> Vec<ReaderOverview> {
        self.reader_overviews(&self.readers.counted(self.topic))
    }
}
