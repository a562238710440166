//! Fetches what a page shows from a storage, and nothing else.
use std::sync::Arc;

use axum::http::StatusCode;
use maud::Markup;
use tidemark_core::contract::{
    EventQuery, ObservedPartition, ObservedTopic, PlanQuery, ReaderList, ReaderOverviews, ReaderQuery,
    SegmentList, SegmentQuery, TopicOrder, TopicQuery, is_found_by,
};
use tidemark_core::storage::StorageError;
use tidemark_core::storage::inspect::{ClusterSurvey, InspectStorage};
use tidemark_core::survey::{DirectorySurvey, Survey, SurveyQuery};
use tidemark_core::telemetry::text::shell_word;
use tidemark_operator::backend::engine::ControlClient;
use tidemark_operator::backend::engine_survey;

use super::address::PageAddress;
use super::manifests::FolderReading;
use super::pages::{self, Page, ROWS, error_pages};
use super::precision::Precision;
use super::timeline::MOST_BARS;
use super::topic_states::{TopicStates, UnappliedTopic};
use super::topic_view::{Backend, TopicView};
use super::what_if::WhatIf;

/// Events on the page of a topic.
const MOST_EVENTS: usize = 8;
/// With more topics, the list of an engine only links to the findings: they take a survey of all, with every update.
const MAX_SURVEYED_TOPICS: usize = 500;
/// Names that are suggested for an unknown topic.
const MOST_SIMILAR: usize = 5;

/// A page that needs a storage.
#[derive(Debug)]
pub enum PageKind {
    Topics,
    Findings,
    Disks,
    /// A topic by name, with the controls of the sandbox where there is one.
    Topic(String, Option<Markup>),
    /// The picture and the verdict of a topic alone, for a slider that moves.
    Fragment(String),
    Readers,
    /// A group or another reader, by name.
    Group(String),
    Events,
}

/// Loads one page.
#[derive(Debug)]
pub struct PageLoader<'a> {
    pub storage: &'a dyn InspectStorage,
    /// The same storage, if it is an engine that serves surveys.
    pub engine: Option<&'a ControlClient>,
    /// The flags by which `tidemark plan` reaches it, where the command line gave them.
    pub plan_flags: Option<&'a str>,
    pub address: &'a PageAddress,
    /// The directory of manifests, where there is one.
    pub folder: Option<&'a FolderReading>,
    /// The states of its Topics, where this process applies them.
    pub states: Option<&'a TopicStates>,
    /// Wall time, ms.
    pub now_ms: i64,
}

impl PageLoader<'_> {
    /// # Errors
    /// The storage does not answer one of the calls; no page shows a part as empty because of that.
    pub async fn load(&self, kind: &PageKind) -> Result<Page, StorageError> {
        // Events are in this process, and matter most while the cluster does not answer.
        let cluster = match kind {
            PageKind::Events => None,
            _ => self.storage.survey().await?,
        };
        let polled_ms = cluster.as_ref().and_then(|cluster| cluster.polled_ms);
        let mut page = self.page(kind, cluster).await?;
        page.polled_ms = polled_ms;
        Ok(page)
    }

    async fn page(&self, kind: &PageKind, cluster: Option<Arc<ClusterSurvey>>) -> Result<Page, StorageError> {
        let Self {
            storage,
            address,
            folder,
            now_ms,
            ..
        } = *self;
        let (offset, limit) = (pages::first_row(address), Some(ROWS));
        let precision = Precision::of(storage.kind());
        Ok(match kind {
            PageKind::Topics => {
                let unapplied = self.unapplied(cluster.as_deref()).await;
                if let Some(cluster) = cluster {
                    let flags = self.flags(Some(&cluster));
                    return Ok(pages::cluster::page(
                        &cluster, folder, &unapplied, address, &flags,
                    ));
                }
                let (q, sort) = (address.get("q").to_owned(), pages::topics::order(address));
                let list = storage
                    .overview(&TopicQuery {
                        q,
                        sort,
                        offset,
                        limit,
                    })
                    .await?;
                let findings = match list.total {
                    ..=MAX_SURVEYED_TOPICS => {
                        Some(self.survey_of_engine().await?.findings(&self.flags(None)))
                    }
                    _ => None,
                };
                pages::topics::page(&list, findings.as_deref(), folder, &unapplied, address, now_ms)
            }
            PageKind::Findings => {
                let survey = match &cluster {
                    Some(cluster) => &cluster.survey,
                    None => &self.survey_of_engine().await?,
                };
                let findings = survey.findings(&self.flags(cluster.as_deref()));
                pages::findings::page(&findings, &survey.incomplete, address)
            }
            PageKind::Disks => match cluster {
                Some(cluster) => {
                    let (problems, flags) = (cluster.survey.all_problems(), self.flags(Some(&cluster)));
                    pages::disks::page(&cluster.directories, &problems, None, address, &flags, false)
                }
                None => {
                    let survey = self.survey_of_engine().await?;
                    let volume = [DirectorySurvey::of_engine(&survey)];
                    let (mut problems, full) = (survey.all_problems(), survey.full_volume());
                    problems.retain(|problem| Some(problem.as_str()) != full);
                    pages::disks::page(&volume, &problems, full, address, &self.flags(None), true)
                }
            },
            PageKind::Readers => {
                let list = match address.get("q") {
                    "" => {
                        storage
                            .all_readers(ReaderQuery {
                                offset,
                                limit,
                                ignored: false,
                            })
                            .await?
                    }
                    search => {
                        found_readers(storage.all_readers(ReaderQuery::default()).await?, search, offset)
                    }
                };
                pages::readers::page(&list, address, precision)
            }
            PageKind::Group(name) => {
                pages::group::page(name, &storage.reader(name).await?, address, precision)
            }
            PageKind::Events if !storage.records_events() => error_pages::no_events(),
            PageKind::Events => {
                let query = EventQuery {
                    topic: Some(address.get("topic").to_owned()).filter(|topic| !topic.is_empty()),
                    after: address.number("after"),
                    before: address.number("before"),
                    // One more shows whether there are older ones.
                    limit: Some(ROWS + 1),
                };
                pages::events::page(&storage.events(&query).await?.events, address)
            }
            PageKind::Topic(name, _) | PageKind::Fragment(name) => self.topic(name, kind, cluster).await?,
        })
    }

    /// The Topics that are not applied as they are declared.
    async fn unapplied(&self, cluster: Option<&ClusterSurvey>) -> Vec<UnappliedTopic> {
        match (self.states, self.folder, cluster) {
            (Some(states), Some(folder), _) => states.unapplied(folder).await,
            (None, Some(folder), Some(cluster)) => UnappliedTopic::absent_from(&cluster.survey, folder),
            _ => Vec::new(),
        }
    }

    /// What a command needs to ask the same storage.
    fn flags(&self, cluster: Option<&ClusterSurvey>) -> String {
        match (self.plan_flags, cluster.map(|cluster| cluster.address.as_str())) {
            (Some(flags), _) => flags.to_owned(),
            (None, Some("")) => "--kafka HOST:PORT".to_owned(),
            (None, Some(address)) => format!("--kafka {}", shell_word(address)),
            (None, None) => String::new(),
        }
    }

    async fn survey_of_engine(&self) -> Result<Survey, StorageError> {
        let Some(engine) = self.engine else {
            return Ok(Survey {
                incomplete: vec!["this console cannot survey the topics; `tidemark topics` does".to_owned()],
                ..Survey::default()
            });
        };
        let query = SurveyQuery {
            advice: true,
            ..SurveyQuery::default()
        };
        Ok(engine_survey::survey(engine, &query).await?.survey)
    }

    async fn topic(
        &self,
        name: &str,
        kind: &PageKind,
        cluster: Option<Arc<ClusterSurvey>>,
    ) -> Result<Page, StorageError> {
        let Some(topic) = self.storage.topic(name).await? else {
            let query = TopicQuery {
                q: name.to_owned(),
                sort: TopicOrder::Similarity,
                offset: 0,
                limit: Some(MOST_SIMILAR),
            };
            return Ok(error_pages::no_topic(
                name,
                &self.storage.overview(&query).await?,
                self.address,
            ));
        };
        let blocking = topic
            .pending
            .as_ref()
            .and_then(|pending| pending.verdict.readers_at_risk.first());
        let number = match self.address.get("partition") {
            "" => Some(blocking.map_or(0, |reader| reader.partition)),
            asked => asked.parse().ok(),
        };
        let partition = topic.partitions.iter().find(|one| Some(one.partition) == number);
        let Some(partition) = partition.cloned() else {
            return Ok(error_pages::no_partition(&topic, self.address));
        };
        let view = self.view(topic, partition, cluster).await?;
        let PageKind::Topic(_, sandbox) = kind else {
            return Ok(Page::new(StatusCode::OK, name, pages::topic::fragment(&view)));
        };
        let query = EventQuery {
            topic: Some(name.to_owned()),
            limit: Some(MOST_EVENTS),
            ..EventQuery::default()
        };
        let events = self.storage.events(&query).await?.events;
        let events = self.storage.records_events().then_some(&events[..]);
        Ok(pages::topic::page(&view, events, self.folder, sandbox.as_ref()))
    }

    async fn view(
        &self,
        topic: ObservedTopic,
        partition: ObservedPartition,
        cluster: Option<Arc<ClusterSurvey>>,
    ) -> Result<TopicView, StorageError> {
        let Self {
            storage,
            address,
            now_ms,
            ..
        } = *self;
        let (question, number) = (WhatIf::read(address), partition.partition);
        let answer = match &question {
            Err(invalid) => Some(Err(invalid.clone())),
            Ok(question) if *question == WhatIf::default() => None,
            Ok(question) => {
                // For "now" the storage uses its own clock.
                let at_ms = if question.later_ms > 0 {
                    now_ms.saturating_add(question.later_ms)
                } else {
                    0
                };
                let desired = question.desired(&topic, number);
                let verdict = storage.what_if(&topic.name, &desired, PlanQuery { at_ms }).await;
                Some(verdict.map_err(|error| error.to_string()))
            }
        };
        let later_readers = match &question {
            Ok(question) if question.later_ms > 0 => storage.readers(&topic.name, None).await?,
            _ => ReaderList::default(),
        };
        let mut view = TopicView {
            plan_flags: self.flags(cluster.as_deref()),
            address: address.clone(),
            has_manifest: topic.owner.is_some()
                || self.folder.is_some_and(|folder| {
                    folder.topics.contains_key(&topic.name) || folder.invalid.contains(&topic.name)
                }),
            manifest_path: self.folder.and_then(|folder| folder.path_of(&topic.name)),
            readers: storage.readers(&topic.name, Some(number)).await?,
            later_readers,
            topic,
            partition,
            backend: cluster.map_or_else(|| Backend::Engine(SegmentList::default()), Backend::Kafka),
            question: question.unwrap_or_default(),
            answer,
            now_ms,
        };
        // A partition that is offline has no log end, and the page shows why.
        let surveyed = view.surveyed().and_then(|topic| topic.partition(number));
        if surveyed.is_some_and(|surveyed| surveyed.offsets.is_err()) {
            view.partition.log_end = -1;
        }
        if view.cluster().is_none() && view.partition.log_end >= 0 {
            let mut apart: Vec<i64> = view.marks().iter().map(|(.., offset)| *offset).collect();
            if let Some(projected) = view.projected() {
                apart.extend([projected.would_be_start, projected.would_be_start_in_force]);
            }
            apart.extend(
                view.trim()
                    .iter()
                    .flat_map(|trim| [trim.start_after, trim.floor_offset]),
            );
            apart.extend(
                view.partition
                    .compaction
                    .as_ref()
                    .map(|compaction| compaction.cleaned_to),
            );
            let query = SegmentQuery::joined(MOST_BARS, apart.into_iter());
            view.backend = Backend::Engine(storage.segments(&view.topic.name, number, &query).await?);
        }
        Ok(view)
    }
}

/// One page of the readers that have `search` in their name or in that of their topic.
fn found_readers(mut all: ReaderOverviews, search: &str, offset: usize) -> ReaderOverviews {
    if all.omitted > 0 {
        all.incomplete.push(format!(
            "{} readers with more headroom were not searched",
            all.omitted
        ));
    }
    all.readers.retain(|reader| {
        [&reader.name, &reader.topic]
            .iter()
            .any(|name| is_found_by(search, name))
    });
    let page = ReaderQuery {
        offset,
        limit: Some(ROWS),
        ignored: false,
    };
    ReaderOverviews {
        incomplete: all.incomplete,
        ..page.select(all.readers)
    }
}
