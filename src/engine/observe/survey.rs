//! The topics of the engine and their readers as a survey. The lists of the control API derive from it.
use std::sync::Arc;

use tidemark_core::contract::{PositionQuery, ReaderKind, ReaderList, ReadersPolicy, SegmentQuery};
use tidemark_core::reason::Reason;
use tidemark_core::retention::{CountedReader, Role, Rules, counted_readers};
use tidemark_core::survey::{NoSafeValue, ReaderSurvey, Survey, SurveyPage, SurveyQuery, TopicSurvey};

use super::observer::Observer;
use crate::readers::positions::{position_of, with_age};
use crate::readers::watch::limits_of;
use crate::refusal::Refusal;
use crate::topics::catalog::TopicState;

/// Segments of a partition from which on neighbours are joined for the estimate of a saving.
const MAX_SEGMENTS: usize = 100;

impl Observer {
    /// The first topics that `query` selects.
    ///
    /// # Errors
    /// A topic that it names does not exist.
    pub fn survey(&self, query: &SurveyQuery) -> Result<SurveyPage, Refusal> {
        for name in &query.topics {
            self.catalog.known(name)?;
        }
        let topics = self.catalog.snapshot();
        let mut page = SurveyPage::default();
        page.survey.at_ms = self.clock_guard.now_for_verdict();
        if self.health.now().reason == Reason::DiskFull {
            page.survey.report_full_volume();
        }
        let mut entries = 0;
        for topic in topics.iter().filter(|topic| query.selects(&topic.record.name)) {
            if entries >= SurveyPage::MAX_ENTRIES {
                page.more = true;
                break;
            }
            let survey = self.survey_topic(topic, query, page.survey.at_ms)?;
            entries += survey.topics.iter().map(TopicSurvey::entries).sum::<usize>();
            page.survey.extend(survey);
        }
        Ok(page)
    }

    fn survey_topic(
        &self,
        topic: &Arc<TopicState>,
        query: &SurveyQuery,
        now_ms: i64,
    ) -> Result<Survey, Refusal> {
        let observed = self.observe_topic(topic);
        let policy = query
            .rules
            .under(&topic.record.name, topic.record.readers.clone());
        let readers = self.survey_readers(topic, &policy, PositionQuery::default(), now_ms);
        let mut surveyed = TopicSurvey::of_engine(&observed, readers, query);
        // A clamp follows its readers, so they lose records only to the limits from before it.
        if let Some(former) = topic
            .record
            .before
            .as_ref()
            .and_then(|before| before.settings(0).ok())
        {
            surveyed.limits = Some(limits_of(&Rules::from(&former)));
        }
        surveyed.offsets_retention_ms = Some(self.readers.offsets_retention_ms);
        for partition in &mut surveyed.partitions {
            partition.deleted_bytes = topic.log(partition.partition).and_then(|log| {
                log.with_pass_view(now_ms, |view| {
                    Some(view.profile.total_bytes() - view.bytes_from(view.log_start))
                        .filter(|bytes| *bytes > 0)
                })
            });
        }
        let incomplete = self.incomplete([topic]);
        if !incomplete.is_empty() {
            surveyed.lowest_safe_ms = Err(NoSafeValue::IncompleteReaders);
        } else if query.advice {
            let joined = SegmentQuery {
                limit: Some(MAX_SEGMENTS),
                ..SegmentQuery::default()
            };
            let mut logs = Vec::new();
            for partition in surveyed.partitions_to_list() {
                logs.push((partition, self.segments_of(topic, partition, &joined)?));
            }
            surveyed.advise(&observed, &logs, query, now_ms);
            if let Some(pending) = &observed.pending {
                surveyed.heed(&pending.verdict);
            }
        }
        Ok(Survey {
            topics: vec![surveyed],
            incomplete,
            ..Survey::default()
        })
    }

    /// Every reader of a topic, those left out by its policy too.
    ///
    /// # Errors
    /// No such topic.
    pub fn observe_readers(&self, name: &str, query: PositionQuery) -> Result<ReaderList, Refusal> {
        let topic = self.catalog.known(name)?;
        let readers = self.survey_readers(
            &topic,
            &topic.record.readers,
            query,
            self.clock_guard.now_for_verdict(),
        );
        Ok(ReaderList {
            readers: readers.iter().map(ReaderSurvey::observed).collect(),
            incomplete: self.incomplete([&topic]),
        })
    }

    fn survey_readers(
        &self,
        topic: &TopicState,
        policy: &ReadersPolicy,
        query: PositionQuery,
        now_ms: i64,
    ) -> Vec<ReaderSurvey> {
        let pending = self.pending.get(&topic.record.name);
        let blocks_change = |kind: ReaderKind, name: &str| {
            pending.as_ref().is_some_and(|pending| {
                let mut listed = pending.verdict.readers_at_risk.iter();
                pending.watch.is_blocked_by(kind, name)
                    || listed.any(|reader| reader.kind == kind && reader.name == name)
            })
        };
        let all = self.readers.all_under(topic, policy);
        let mut readers = Vec::new();
        for reader in &all {
            if let Role::Ignored(pattern) = Role::of(reader, policy) {
                let left_out = CountedReader {
                    reader: reader.under(policy).into_owned(),
                    required: false,
                };
                readers.push(ReaderSurvey {
                    ignored: policy.ignored.get(pattern).map(|ignored| ignored.reason.clone()),
                    ..self.survey_reader(topic, &left_out, query, now_ms)
                });
            }
        }
        let counted = counted_readers(all, policy);
        let expiring = self.readers.expiring(topic, &counted, now_ms);
        let activities = self.readers.activities(topic);
        for counted in &counted {
            let mut reader = self.survey_reader(topic, counted, query, now_ms);
            reader.activity = activities.for_reader(counted);
            reader.required = counted.required;
            if expiring.contains(&counted.reader.name) {
                reader.expires_after_ms = Some(self.readers.offsets_retention_ms);
            }
            reader.at_risk |= blocks_change(reader.kind, &reader.name);
            readers.push(reader);
        }
        let groups = self.readers.groups.groups_on(&topic.record.name);
        for reader in readers.iter_mut().filter(|reader| reader.kind.is_group()) {
            let group = groups.iter().find(|group| *group.group == *reader.name);
            let has_members = group.is_some_and(|group| group.is_live());
            reader.live = Some(has_members || self.readers.is_moving(topic, &reader.name));
            if has_members {
                let clients = self.readers.groups.clients_of(&reader.name);
                reader.clients =
                    ReaderSurvey::list_clients(clients.iter().map(|client| (&*client.id, &*client.host)));
            }
            reader.state = group.map(|group| group.state.to_owned());
            reader.members = group.map_or(0, |group| u32::try_from(group.members).unwrap_or(u32::MAX));
        }
        readers.sort_by(|one, other| (one.kind, &one.name).cmp(&(other.kind, &other.name)));
        readers
    }

    fn survey_reader(
        &self,
        topic: &TopicState,
        counted: &CountedReader,
        query: PositionQuery,
        now_ms: i64,
    ) -> ReaderSurvey {
        let positions = (0..topic.record.partitions)
            .filter(|partition| query.partition.is_none_or(|only| only == *partition))
            .filter_map(|partition| position_of(&self.readers, topic, partition, counted, now_ms))
            .map(|position| with_age(topic, position, now_ms));
        let mut reader = ReaderSurvey::new(counted.reader.kind, &counted.reader.name, positions.collect());
        reader.at_risk = reader.headroom_ms() == Some(0);
        reader.has_come_back = counted.reader.has_come_back;
        reader
    }
}
