//! Settings that others change on the cluster. They cannot be blocked, only set back before a retention pass.
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tidemark_core::contract::{EventKind, OnLoss};
use tidemark_core::keys::effects::is_deciding;
use tidemark_core::keys::{CLEANUP_POLICY, DELETE_RETENTION_MS, MIN_COMPACTION_LAG_MS};
use tidemark_core::reason::Reason;
use tidemark_core::settings::{Overrides, SettingValues};
use tidemark_core::storage::StorageError;
use tidemark_core::text;
use tidemark_kafka_client::ClusterClient;
use tidemark_protocol::admin::ConfigEdit;
use tokio::time::Instant;

use super::cluster::Cluster;
use super::decide::{OutsideFacts, RepairAction, decide_repair};
use super::{describe, describe_edited, history};
use crate::check::settings::SettingsChange;
use crate::edits::edits;
use crate::memory::deleted_unread::describe_losses;
use crate::observe::settings::SettingsByBroker;
use crate::observe::snapshot::Snapshot;
use crate::outside::LogStarts;
use crate::topic::record::TopicRecord;
use crate::write::permit::Permit;
use crate::{CheckedChange, PlanError};

/// How long a repair waits for the store, or for a check whose fetches a quota holds up. It then goes on without.
pub(super) const REPAIR_PATIENCE: Duration = Duration::from_secs(5);

const MAX_NAMED_TOPICS: usize = 20;

/// A change by others of settings that decide what is deleted.
#[derive(Debug)]
struct OutsideChange<'a> {
    /// The overrides of the topic.
    present: &'a Overrides,
    /// When they began to be read.
    read_at: Instant,
    /// The overrides under which it would be as it was.
    former: &'a Overrides,
    /// The change in words.
    description: String,
    /// Taking it back in words.
    repair: &'static str,
    /// Whether it is one of the brokers' defaults, which reaches many topics.
    is_default: bool,
}

/// What the guard says of such a change.
#[derive(Debug)]
struct OutsideVerdict {
    /// `None` where its readers cannot be checked.
    is_blocked: Option<bool>,
    /// Why it is blocked, or was not checked.
    why: Option<String>,
    /// What readers have lost since before it.
    losses: Option<String>,
    /// Why it is not shown to be safe, if the guard does not block it.
    doubt: Option<String>,
}

/// Whether a poll shows a change by others that is to be checked. Otherwise later polls are compared with it.
pub(crate) fn has_drift(cluster: &Cluster, now: &Snapshot, topic: &Arc<str>, record: &TopicRecord) -> bool {
    let Ok(settings) = now.settings.for_topic(topic) else {
        return false;
    };
    cluster.states().update(topic, |state| {
        if let Some(metadata) = now.state.metadata(topic) {
            state.follow_id(metadata.id);
        }
        let history = state.settings.get_or_insert_default();
        history.learn_defaults(settings, &record.remembered.defaults);
        let present = settings.overrides();
        let expected = history.expected(record, &present);
        if !undo_of_drift(&expected, &present, record).is_empty()
            || history.lowered_defaults(settings).is_some()
        {
            return true;
        }
        (history.defaults, history.has_been_polled) = (Some(settings.clone()), true);
        history.accept_log_starts(LogStarts::for_topic(&now.state, topic, &record.policy.readers));
        false
    })
}

/// Reads the overrides of a topic and sets back a lowering by others that the guard blocks, also of a key
/// that is not declared or to the value of a blocked change. Returns the overrides after that.
pub(crate) async fn check_overrides(
    cluster: &Cluster,
    topic: &Arc<str>,
    record: &TopicRecord,
) -> Result<Overrides, StorageError> {
    let read_at = Instant::now();
    let mut present = cluster.newest_overrides(topic).await?;
    let expected = cluster.settings(topic, |history| history.expected(record, &present));
    let undo = undo_of_drift(&expected, &present, record);
    let admitted = cluster
        .declared()
        .watched
        .lock()
        .get(&**topic)
        .and_then(|watched| watched.admitted.clone());
    if let Some(admitted) = admitted.filter(|_| record.owner().is_none() && !undo.is_empty()) {
        if undo_of_drift(&admitted, &present, record).is_empty() {
            cluster.expect_overrides(topic, &present);
            return Ok(present);
        }
        // Its resource may have been edited since it was read for this poll.
        if cluster.settings(topic, |history| history.postpone()) {
            return Ok(present);
        }
    }
    let mut is_flip = undo.iter().any(|edit| record.owned_keys.contains(&edit.name));
    if undo.iter().any(|edit| is_deciding(&edit.name)) {
        let is_late = cluster.writer.as_ref().is_some_and(|writer| {
            let sent = writer.sent.lock();
            undo.iter()
                .all(|edit| sent.may_have_set(topic, &edit.name, &present))
        });
        let by_whom = if is_late {
            ", perhaps by a request of Tidemark that arrived late"
        } else if record.owner().is_some() {
            ", not by this Topic"
        } else {
            ""
        };
        // A poll reads no other keys, so their former values may be unknown.
        let what = describe_edited(&undo, &expected, &present);
        let change = OutsideChange {
            present: &present,
            read_at,
            former: &expected,
            description: format!("{what} on the cluster{by_whom}"),
            repair: "the retention limits were restored",
            is_default: false,
        };
        if let Some(restored) = Box::pin(check_outside(cluster, topic, record, &change)).await? {
            present = restored;
            is_flip = true;
        }
    }
    if is_flip && repairs(cluster, topic, record) {
        let now_ms = cluster.now_ms();
        cluster.settings(topic, |history| history.flipped(now_ms));
    }
    cluster.expect_overrides(topic, &present);
    Ok(present)
}

/// Checks the defaults in the `polled` settings that a topic with these overrides inherits, and pins the
/// former values where the guard blocks a lowering.
///
/// A pin is an override of the Topic that its manifest does not have. So removing it is a lowering like any
/// other: pending while a reader would lose records, and applied when none does.
pub(crate) async fn check_defaults(
    cluster: &Cluster,
    topic: &Arc<str>,
    record: &mut TopicRecord,
    polled: &SettingsByBroker,
    present: &Overrides,
) -> Result<(), StorageError> {
    let settings = polled.with_overrides(&Arc::new(present.clone()));
    let Some(lowered) = cluster.settings(topic, |history| history.lowered_defaults(&settings)) else {
        return Ok(());
    };
    let description = format!(
        "{} by a default of the cluster",
        describe(&lowered.former, &lowered.now)
    );
    let mut former = lowered.former;
    former.extend(present.clone());
    let change = OutsideChange {
        present,
        read_at: Instant::now(),
        former: &former,
        description,
        repair: "the former value is pinned on the topic until no reader loses records without it",
        is_default: true,
    };
    let pinned = Box::pin(check_outside(cluster, topic, record, &change)).await?;
    cluster.settings(topic, |history| history.defaults = Some(settings));
    if let Some(pinned) = pinned {
        cluster.expect_overrides(topic, &pinned);
        let pins = edits(present, &pinned).into_iter().map(|edit| edit.name);
        record.owned_keys.extend(pins);
        cluster.topics().store(topic, record).await?;
        cluster.wake(topic, record);
    }
    Ok(())
}

/// A pin that a later process does not know as its own would stay for ever. That costs only disk space, so it is
/// sent also if this fails.
async fn store_pins(cluster: &Cluster, topic: &str, record: &TopicRecord, pins: &[ConfigEdit]) {
    let mut pinned = record.clone();
    pinned.owned_keys.extend(pins.iter().map(|pin| pin.name.clone()));
    let _stored = tokio::time::timeout(REPAIR_PATIENCE, cluster.topics().store(topic, &pinned)).await;
}

/// Says in one line which topics a lowered default has reached behind a reader since the last call.
pub(crate) fn report_lowered_defaults(cluster: &Cluster) {
    let mut lowered: BTreeMap<String, Vec<String>> = BTreeMap::new();
    cluster.states().update_all(|topic, state| {
        if let Some(description) = state
            .settings
            .as_mut()
            .and_then(|history| history.unreported_default.take())
        {
            lowered.entry(description).or_default().push(topic.to_owned());
        }
    });
    for (description, topics) in lowered {
        let named = Vec::from_iter(topics.iter().take(MAX_NAMED_TOPICS).map(String::as_str)).join(", ");
        let more = match topics.len().saturating_sub(MAX_NAMED_TOPICS) {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        tracing::warn!(
            "{description}, behind readers of {named}{more}; the event LoweredBehindReader of each has the details"
        );
    }
}

fn repairs(cluster: &Cluster, topic: &str, record: &TopicRecord) -> bool {
    let is_paused = record.paused || cluster.is_paused(topic);
    cluster.mode.manages() && record.guarded_for().is_some() && !is_paused
}

/// Checks a change by others as if it were ours, and reports a lowering. Returns the overrides if they were
/// set back.
async fn check_outside(
    cluster: &Cluster,
    topic: &Arc<str>,
    record: &TopicRecord,
    change: &OutsideChange<'_>,
) -> Result<Option<Overrides>, StorageError> {
    let changing = cluster.changing(topic);
    let present = change.present;
    let undo = undo_of_drift(change.former, present, record);
    let settings = changing.settings().await?;
    // On a broker that lags, a raise may look like a lowering.
    let has_laggard = settings
        .brokers
        .iter()
        .any(|broker| *broker.overrides != *present);
    let newest = has_laggard.then(|| settings.with_overrides(&Arc::new(present.clone())));
    let lowers = SettingsChange::from_edits(newest.as_ref().unwrap_or(&settings), &undo)
        .map_err(PlanError::from)?
        .raises();
    let repair = Permit::repair(topic, change.former, present, &undo, &settings, change.read_at)?;
    if has_laggard && !lowers && repair.is_none() {
        return Ok(None);
    }
    if let Some((_, error)) = &settings.silent
        && lowers
        && repair.is_none()
        && repairs(cluster, topic, record)
    {
        // With the default of that broker, the next poll can set it back.
        return Err(error.clone().into());
    }
    let verdict = outside_verdict(cluster, topic, record, &undo).await;
    let has_cost = lowers && verdict.losses.is_some() && record.policy.readers.on_loss != OnLoss::Allow;
    let action = decide_repair(OutsideFacts {
        lowers,
        is_blocked: verdict.is_blocked.map(|is_blocked| is_blocked || has_cost),
        is_reversible: repair.is_some(),
        repairs: repairs(cluster, topic, record),
    });
    let altered = match (action, repair) {
        (RepairAction::Nothing, _) => return Ok(None),
        (RepairAction::Restore, Some((permit, restored))) => {
            if change.is_default {
                store_pins(cluster, topic, record, permit.edits()).await;
            }
            cluster.alter(permit).await.map(|()| Some(restored))
        }
        _ => Ok(None),
    };
    let (kind, effect) = match altered {
        _ if action == RepairAction::Count => {
            (EventKind::TopicChanged, Some("the guard does not block that"))
        }
        Ok(Some(_)) => (EventKind::LoweredBehindReader, Some(change.repair)),
        _ if verdict.why.is_none() => (EventKind::LoweredBehindReader, None),
        _ => (
            EventKind::LoweredBehindReader,
            Some("the next retention pass may delete unread records"),
        ),
    };
    let compacts = compacts_otherwise(&settings, &undo);
    let parts = [
        Some(change.description.as_str()),
        effect,
        verdict.losses.as_deref().or(verdict.doubt.as_deref()),
        (verdict.why.is_some() && compacts)
            .then_some("compaction may have removed unread records already, which no metric counts"),
    ];
    let mut message = parts.into_iter().flatten().collect::<Vec<_>>().join("; ");
    if let Some(why) = verdict.why {
        message = format!("{message}. {why}");
    }
    let is_safe = action == RepairAction::Count && verdict.losses.is_none() && verdict.doubt.is_none();
    // A default is accepted once it is reported, and an override differs from the declared one at each start.
    let stays = !change.is_default && !matches!(altered, Ok(Some(_)));
    if stays
        && !cluster.settings(topic, |history| {
            history.report_lowering(present, &record.remembered)
        })
    {
        return Ok(altered?);
    }
    cluster.metrics.count_lowering(topic, is_safe);
    cluster.emit(kind, topic, record, message);
    if change.is_default && kind == EventKind::LoweredBehindReader {
        cluster.settings(topic, |history| {
            history.unreported_default = Some(change.description.clone())
        });
    }
    if compacts {
        cluster.surveyor.record_compaction(topic, cluster.now_ms());
    }
    Ok(altered?)
}

/// A retention pass may have come before the poll, so what is gone since the poll before counts too.
async fn outside_verdict(
    cluster: &Cluster,
    topic: &Arc<str>,
    record: &TopicRecord,
    undo: &[ConfigEdit],
) -> OutsideVerdict {
    let checks = &cluster.checks;
    let changing = cluster.changing(topic);
    let checked = changing.check(checks, CheckedChange::MadeByOthers(undo), record);
    let held_up = async {
        loop {
            tokio::time::sleep(REPAIR_PATIENCE).await;
            if let Some(quota) = changing.client.fetch_quota() {
                return Err(quota.into());
            }
        }
    };
    let checked = tokio::select! {
        biased;
        checked = Box::pin(checked) => checked,
        unchecked = held_up => unchecked,
    };
    match checked {
        Ok(check) => {
            let (state, reason, is_blocked) = (&check.state, check.decision.reason(), !check.is_allowed());
            let before = cluster.settings(topic, |history| history.log_starts.clone());
            let markers = history::markers(cluster, state, topic).unwrap_or_default();
            let lost = before.overtaken(state, topic, &record.policy.readers, &markers);
            let log_starts = LogStarts::for_topic(state, topic, &record.policy.readers);
            cluster.settings(topic, |history| history.accept_log_starts(log_starts));
            let doubt = match before.passed(state, topic, &markers) {
                Some(group) => Some(format!(
                    "group {} has either read or skipped the records that were deleted since the poll before",
                    text::name(group)
                )),
                None if reason == Reason::BelowMinAge && before.has_moved(state, topic) => {
                    Some("records were deleted meanwhile, which may have been younger than minAge".to_owned())
                }
                None if is_blocked => None,
                None if reason == Reason::NoReadersKnown => Some("no lasting reader is known".to_owned()),
                None if reason == Reason::LossAccepted => Some("readers.onLoss accepts its loss".to_owned()),
                None => (lost.is_none() && state.logs_of(topic).iter().any(|(_, log)| log.log_start > 0))
                    .then(|| "whether a reader has lost records by it is unknown".to_owned()),
            };
            OutsideVerdict {
                is_blocked: Some(is_blocked),
                why: is_blocked.then(|| check.verdict(record).message),
                losses: lost
                    .filter(|lost| !lost.is_empty())
                    .map(|lost| describe_losses(&lost)),
                doubt,
            }
        }
        Err(error) => OutsideVerdict {
            is_blocked: None,
            why: Some(format!("Its readers cannot be checked: {error}")),
            losses: None,
            doubt: None,
        },
    }
}

/// Whether a topic with these `settings` is compacted, by other rules than after `undo`.
fn compacts_otherwise(settings: &SettingsByBroker, undo: &[ConfigEdit]) -> bool {
    settings.brokers.iter().any(SettingValues::is_compacted)
        && undo.iter().any(|edit| {
            matches!(
                edit.name.as_str(),
                CLEANUP_POLICY | MIN_COMPACTION_LAG_MS | DELETE_RETENTION_MS
            )
        })
}

/// The edits that take back what others changed of the keys that are declared or decide what is deleted.
fn undo_of_drift(expected: &Overrides, present: &Overrides, record: &TopicRecord) -> Vec<ConfigEdit> {
    let mut undo = edits(present, expected);
    undo.retain(|edit| is_deciding(&edit.name) || record.owned_keys.contains(&edit.name));
    undo
}
