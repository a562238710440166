//! Readers that have lost records or are about to: the metrics and events of each poll.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tidemark_core::contract::{EventKind, ReaderKind, offsets_expire};
use tidemark_core::min_age::MinAgeCut;
use tidemark_core::retention::step_for_reader;
use tidemark_core::survey::{
    Alerts, LossTracker, ReaderLoss, ReaderSurvey, Survey, TopicSurvey, UnknownCause, after_a_loss,
    reset_to_earliest,
};
use tidemark_core::telemetry::clock::millis;
use tidemark_core::text;
use tidemark_core::units::about_duration_ms;

use super::cluster::Cluster;
use super::declarations::PolledTopics;
use super::first_starts::FirstStarts;
use super::history;
use super::trim::ages::AgeWatch;
use super::trim::controller::TrimController;
use crate::event_facts::{EventFacts, TopicEvent};
use crate::exporter::metrics::MAX_FETCHES;
use crate::observe::snapshot::Snapshot;
use crate::survey::{SurveyDepth, SurveyPace, SurveyRequest};

const DEFAULT_HEADROOM_ALERT: Duration = Duration::from_secs(3_600);

/// What a reader of a topic is warned of.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Warning {
    topic: String,
    kind: ReaderKind,
    reader: String,
    danger: Danger,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Danger {
    Loss,
    Expiry,
    MissedDeletion,
}

impl Warning {
    fn new(topic: &TopicSurvey, reader: &ReaderSurvey, danger: Danger) -> Self {
        Self {
            topic: topic.name.clone(),
            kind: reader.kind,
            reader: reader.name.clone(),
            danger,
        }
    }

    fn may_be_hidden(&self, survey: &Survey) -> bool {
        let readers = survey
            .topic(&self.topic)
            .into_iter()
            .flat_map(TopicSurvey::counted);
        let positions = readers
            .filter(|reader| reader.name == self.reader)
            .flat_map(|reader| &reader.positions);
        let mut causes = positions.flat_map(|position| &position.unknown);
        survey.may_hide_readers_of(&self.topic) || causes.any(UnknownCause::hides_headroom)
    }
}

/// What is kept of readers from poll to poll.
#[derive(Debug, Default)]
pub(super) struct ReaderEvents {
    /// The headroom below which a reader is reported, if not [`DEFAULT_HEADROOM_ALERT`].
    pub headroom_alert: Option<Duration>,
    losses: LossTracker,
    first_starts: FirstStarts,
    /// The readers that were reported as close to a loss, until they no longer are.
    close: Alerts<Warning>,
    /// The topics whose limits were reported to cut into `minAge`, until they do not.
    cut: Alerts<String>,
}

impl ReaderEvents {
    /// Updates the figures of the readers that count, and reports their losses, a low headroom, and those that are gone.
    /// Returns the topics of which there is more to store.
    pub async fn measure(
        &mut self,
        trim: &TrimController<'_>,
        topics: &PolledTopics,
        now: &Snapshot,
    ) -> PolledTopics {
        let cluster = trim.cluster;
        let (client, states) = (cluster.client(), cluster.states());
        let unsurveyed = history::take_unsurveyed(cluster);
        if !cluster.is_measured {
            return PolledTopics::new();
        }
        let guarded = topics
            .iter()
            .filter(|(topic, record)| cluster.declared().is_guarded(topic, record));
        let guarded = guarded.map(|(topic, _)| Arc::clone(topic)).collect();
        let request = SurveyRequest {
            markers: history::all_markers(cluster, &now.state, &guarded),
            topics: Some(guarded),
            max_fetches: MAX_FETCHES,
            pace: SurveyPace::Poll,
            ..SurveyRequest::new(SurveyDepth::Topics, cluster.now_ms())
        };
        let policy = |topic: &str| {
            topics
                .get(topic)
                .map(|record| record.policy.readers.clone())
                .unwrap_or_default()
        };
        let mut survey = cluster.surveyor.survey(client, now, &request, policy).await;
        // It shares the markers, which would be copied to be changed.
        drop(request);
        for topic in &unsurveyed.ended {
            self.losses.forget(topic);
            self.first_starts.forget(topic);
        }
        for stopped in unsurveyed.recalled {
            self.losses.recall(stopped);
        }
        let after_losses = after_losses(&survey, &self.losses);
        let cuts = self.new_cuts(&AgeWatch(cluster), &mut survey);
        // A stale position would hide a loss for good, or invent one.
        let (mut purges, mut unstored) = (Vec::new(), BTreeSet::new());
        if !now.state.groups.is_unconfirmed() {
            for topic in &survey.topics {
                let known = states.part(&topic.name, |state| state.readers.as_deref_mut());
                if known.is_some_and(|mut known| known.note_survey(topic, &survey)) {
                    unstored.insert(topic.name.clone());
                }
            }
            let deleted = self.losses.observe(&survey);
            survey.losses = deleted.lost;
            purges = Box::pin(history::observe_purges(
                cluster,
                &now.state,
                &survey,
                deleted.passed,
            ))
            .await;
        }
        let alert_ms = millis(self.headroom_alert.unwrap_or(DEFAULT_HEADROOM_ALERT));
        let mut close = expiring(&survey);
        close.extend(close_to_a_loss(&survey, alert_ms));
        // A poll that cannot see a danger does not end it.
        let close = self
            .close
            .newly_found(close, |warning| warning.may_be_hidden(&survey));
        trim.complete(&mut survey, &now.state, topics);
        add_remembered(&mut survey.losses, unsurveyed.of_vanished);
        survey.losses = self.unreported(cluster, topics, &survey, !now.state.groups.is_unconfirmed());
        unstored.extend(survey.losses.iter().map(|loss| loss.topic.clone()));
        unstored.extend(cluster.metrics.new_losses.all().into_keys());
        let losses = survey.losses.clone();
        survey.losses.extend(unsurveyed.with_topics);
        cluster.metrics.surveyed(survey, &unsurveyed.vanished);
        let emit = |topic: &str, kind, message, facts| {
            if let Some(record) = topics.get(topic) {
                cluster.report(topic, record, TopicEvent { kind, message, facts });
            }
        };
        for (topic, message, losses) in loss_messages(&losses, &after_losses) {
            emit(topic, EventKind::RecordsLost, message, EventFacts::Losses(losses));
        }
        for (topic, event) in purges {
            emit(&topic, event.kind, event.message, event.facts);
        }
        for (topic, cut) in cuts {
            let message = format!("{topic}: {cut}");
            emit(&topic, EventKind::MinAgeCut, message, EventFacts::Topic);
        }
        for (warning, message) in close {
            let reader = EventFacts::Readers(vec![warning.reader]);
            emit(&warning.topic, EventKind::HeadroomLow, message, reader);
        }
        let unstored = unstored
            .iter()
            .filter_map(|topic| topics.get_key_value(topic.as_str()));
        unstored
            .map(|(topic, record)| (Arc::clone(topic), Arc::clone(record)))
            .collect()
    }

    /// The losses of a survey that no process has reported.
    fn unreported(
        &mut self,
        cluster: &Cluster,
        topics: &PolledTopics,
        survey: &Survey,
        is_confirmed: bool,
    ) -> Vec<ReaderLoss> {
        let memory = |topic: &str| cluster.states().part(topic, |state| state.readers.as_deref_mut());
        // The exporter stores nothing, so it cannot know what an earlier one has reported.
        if cluster.declared().is_wide() && is_confirmed {
            self.first_starts.follow(survey);
        }
        let mut losses = Vec::new();
        for loss in survey
            .losses
            .iter()
            .filter_map(|loss| self.first_starts.since_start(loss))
        {
            let is_compacted = survey.topic(&loss.topic).is_some_and(|topic| topic.compacted);
            match memory(&loss.topic) {
                Some(mut known) => losses.extend(known.unreported(&loss, is_compacted)),
                None => losses.push(loss),
            }
        }
        for topic in survey
            .topics
            .iter()
            .filter(|_| is_confirmed && survey.incomplete.is_empty())
        {
            if let Some(record) = topics.get(topic.name.as_str())
                && let Some(mut known) = memory(&topic.name)
            {
                known.forget_passed_losses(topic, &record.policy.readers);
            }
        }
        losses
    }

    /// Gives the topics with `minAge` the ages of their logs, and returns those whose limits have begun to cut into it.
    fn new_cuts(&mut self, ages: &AgeWatch<'_>, survey: &mut Survey) -> Vec<(String, MinAgeCut)> {
        let mut cuts = BTreeMap::new();
        for topic in survey
            .topics
            .iter_mut()
            .filter(|topic| topic.min_age_ms.is_some())
        {
            let first = BTreeMap::from_iter(ages.first_records(&topic.name));
            for one in &mut topic.partitions {
                one.oldest_ms = first.get(&one.partition).copied();
            }
            if let Some(cut) = topic.min_age_cut(survey.at_ms) {
                cuts.insert(topic.name.clone(), cut);
            }
        }
        self.cut.newly_found(cuts, |_| false)
    }
}

/// A required or subscribed group whose commit is gone counts from the log start. The loss by its `remembered`
/// position says more, and no offset is reported twice.
fn add_remembered(losses: &mut Vec<ReaderLoss>, remembered: Vec<ReaderLoss>) {
    let key = |loss: &ReaderLoss| (loss.topic.clone(), loss.partition, loss.reader.clone());
    let ends = BTreeMap::from_iter(remembered.iter().map(|loss| (key(loss), loss.offsets.end)));
    losses.retain_mut(|loss| {
        if let (false, ReaderKind::Group | ReaderKind::Required, Some(end)) =
            (loss.certain, loss.kind, ends.get(&key(loss)))
        {
            loss.offsets.start = loss.offsets.start.max(*end);
        }
        !loss.offsets.is_empty()
    });
    losses.extend(remembered);
}

/// By topic, kind and name, what follows the report of a loss of each reader that is below a log start. `tracker` is as
/// of the survey before.
fn after_losses(survey: &Survey, tracker: &LossTracker) -> BTreeMap<(String, ReaderKind, String), String> {
    let mut words = BTreeMap::new();
    for topic in &survey.topics {
        for reader in topic.counted().filter(|reader| reader.lost() > 0) {
            let overtaken = || reader.positions.iter().filter(|one| one.lost > 0);
            let partitions: Vec<i32> = overtaken().map(|one| one.partition).collect();
            let first_ms = partitions
                .iter()
                .map(|partition| tracker.next_ms(&topic.name, reader, *partition))
                .min()
                .flatten();
            let ages_ms = (
                first_ms.map(|ms| survey.at_ms.saturating_sub(ms)),
                overtaken().map(|one| one.behind_ms).min().flatten(),
            );
            let after = after_a_loss(&topic.name, reader.kind, &reader.name, &partitions, ages_ms);
            words.insert((topic.name.clone(), reader.kind, reader.name.clone()), after);
        }
    }
    words
}

/// One message for each topic and reader: its worst loss, and how many partitions have one. All its losses come with it.
fn loss_messages<'a>(
    losses: &'a [ReaderLoss],
    after: &BTreeMap<(String, ReaderKind, String), String>,
) -> Vec<(&'a str, String, Vec<ReaderLoss>)> {
    let mut by_reader: BTreeMap<_, Vec<&ReaderLoss>> = BTreeMap::new();
    for loss in losses {
        by_reader
            .entry((&loss.topic, loss.kind, &loss.reader))
            .or_default()
            .push(loss);
    }
    let mut messages = Vec::new();
    for ((topic, kind, reader), losses) in by_reader {
        let Some(worst) = losses.iter().max_by_key(|loss| (loss.certain, loss.records())) else {
            continue;
        };
        let records: u64 = losses.iter().map(|loss| loss.records()).sum();
        let message = match losses.len() {
            1 => worst.to_string(),
            partitions => format!("{worst}; up to {records} records on {partitions} partitions in all"),
        };
        let after = after.get(&(topic.clone(), kind, reader.clone()));
        let message = message + after.map_or("", String::as_str);
        messages.push((topic.as_str(), message, losses.into_iter().cloned().collect()));
    }
    messages
}

/// The readers that may stop for less than `alert_ms`, by either limit or by compaction, each with a message.
fn close_to_a_loss(survey: &Survey, alert_ms: i64) -> BTreeMap<Warning, String> {
    let mut close = BTreeMap::new();
    for topic in &survey.topics {
        let limits = topic.limits.unwrap_or_default();
        for reader in topic.counted().filter(|reader| reader.is_reported()) {
            if let Some(headroom) = reader.low_tombstone_headroom(alert_ms) {
                let (name, danger) = (reader.kind.named(&reader.name), headroom.danger());
                let message = format!("{}: {name} {danger}; {}", topic.name, headroom.next_step());
                close.insert(Warning::new(topic, reader, Danger::MissedDeletion), message);
            }
            let is_low = reader
                .positions
                .iter()
                .any(|one| one.is_headroom_low(limits, alert_ms));
            let Some(left_ms) = reader.headroom_ms().filter(|_| is_low) else {
                continue;
            };
            let when = match left_ms {
                ..=0 => "with the next retention pass".to_owned(),
                _ => format!("in {}", about_duration_ms(left_ms)),
            };
            let (kind, name) = (reader.kind.noun(), text::name(&reader.name));
            let (step, raise) = (step_for_reader(reader.is_gone()), limits.raise_advice_for(reader));
            let message = match &reader.out_of_range()[..] {
                [] => format!(
                    "{kind} {name} may lose records of topic {} {when}; {step}, or raise {raise}",
                    topic.name
                ),
                partitions => format!(
                    "{kind} {name} has stopped at a transaction's marker that is deleted, so with auto.offset.reset=latest \
                     it skips the unread records of topic {}; {}",
                    topic.name,
                    reset_to_earliest(&topic.name, &reader.name, partitions)
                ),
            };
            close.insert(Warning::new(topic, reader, Danger::Loss), message);
        }
    }
    close
}

/// The stopped groups whose offsets will expire, each with a message.
fn expiring(survey: &Survey) -> BTreeMap<Warning, String> {
    let mut warnings = BTreeMap::new();
    for topic in &survey.topics {
        for group in topic.counted() {
            if let Some(kept_ms) = group.expires_after_ms {
                let message = format!("{}: {}", topic.name, offsets_expire(&group.name, kept_ms));
                warnings.insert(Warning::new(topic, group, Danger::Expiry), message);
            }
        }
    }
    warnings
}
