//! One trim that a request asks for, as `tidemark apply` does. Nothing of it is stored.
//!
//! The caller has watched the readers for the safety margin, and names the offsets. The engine deletes no more than that,
//! and nothing that is young or unread now.
use std::collections::BTreeMap;
use std::sync::Arc;

use tidemark_core::contract::{PartitionTrim, TrimOnce, TrimPolicy, TrimmedOnce};
use tidemark_core::decision::{Action, TrimFacts, decide};
use tidemark_core::names::format_id;
use tidemark_core::retention::{Rules, counted_readers};
use tidemark_log::retain::TrimRequest;

use super::trim::{Trimmer, add_to_round};
use crate::guard::declare::check_declared;
use crate::readers::trim::{TrimSurvey, obstacle_of};
use crate::refusal::Refusal;
use crate::topics::catalog::TopicState;

/// Blocks.
///
/// # Errors
/// The request is invalid or blocked, the topic is another one or has an owner, or a segment cannot be deleted.
pub(crate) fn trim_once(trimmer: &Trimmer, name: &str, request: &TrimOnce) -> Result<TrimmedOnce, Refusal> {
    check_declared(&request.readers.declared)?;
    let _running = trimmer.running.lock();
    let time_ms = trimmer.clock_guard.now_for_deletion().ok();
    // No group moves back and no edit takes effect meanwhile.
    let _commit_lock = trimmer.commit_lock.exclusive();
    let topic = topic_of(trimmer, name, request)?;
    let policy = request.readers.clone().with_protection_of(&topic.record.readers);
    let trim = TrimPolicy::older_than(request.older_than_ms);
    tidemark_core::trim::validate(trim, None, None)
        .map_err(|invalid| Refusal::InvalidRequest(invalid.to_string()))?;
    let now_ms = time_ms.unwrap_or_else(|| trimmer.clock_guard.now_for_verdict());
    trimmer.vanished.note_removed();
    let readers = trimmer.readers.under(&topic, &policy, now_ms);
    let survey = TrimSurvey {
        policy: trim,
        headroom_ms: trimmer.readers.headroom_ms(&policy),
        readers: &counted_readers(readers.clone(), &policy),
        obstacle: obstacle_of(&topic, &trimmer.state_check, &trimmer.clock_guard),
        now_ms,
    };
    let mut answer = TrimmedOnce {
        due: survey.observe_topic(&topic, |_, log| Rules::from(&*log.settings())),
        headroom_ms: survey.headroom_ms,
        deleted: Vec::new(),
    };
    if request.below.is_empty() || survey.obstacle.is_some() || time_ms.is_none() {
        return Ok(answer);
    }
    let mut cuts = answer.due.cuts(|partition| Some(topic.log(partition)?.log_end()));
    for cut in &mut cuts {
        cut.below = cut
            .below
            .min(request.below.get(&cut.partition).copied().unwrap_or(0));
    }
    let decision = decide(
        TrimFacts {
            topic: name,
            topic_id: format_id(topic.record.id),
            trim,
            policy: &policy,
            retention_ms: None,
            cuts,
            readers: &readers,
        }
        .into(),
    );
    match &decision.facts().action {
        Action::Trim(_, below) if decision.is_allowed() => {
            answer.deleted = delete_below(trimmer, &topic, below, &survey)?;
            Ok(answer)
        }
        _ => Err(Refusal::Guarded(Box::new(decision.verdict()))),
    }
}

/// The topic of a request, unless a resource decides on it or it was created again.
fn topic_of(trimmer: &Trimmer, name: &str, request: &TrimOnce) -> Result<Arc<TopicState>, Refusal> {
    let topic = trimmer.catalog.known(name)?;
    let record = &topic.record;
    if let Some(owner) = record
        .owner
        .as_ref()
        .or(record.deletion_due_ms.and(record.retained_for.as_ref()))
    {
        let (name, owner) = (name.to_owned(), owner.clone());
        return Err(Refusal::Conflict { name, owner });
    }
    let id = format_id(record.id);
    if id != request.topic_id && !(request.below.is_empty() && request.topic_id.is_empty()) {
        return Err(Refusal::Policy(format!(
            "topic {name} has the id {id}, which is not the topicId of this trim; it may have been created again"
        )));
    }
    Ok(topic)
}

fn delete_below(
    trimmer: &Trimmer,
    topic: &TopicState,
    below: &BTreeMap<i32, i64>,
    survey: &TrimSurvey<'_>,
) -> Result<Vec<PartitionTrim>, Refusal> {
    let (older_than_ms, mut rounds) = (survey.policy.older_than_ms, BTreeMap::new());
    let (mut deleted, mut failure) = (Vec::new(), None);
    for (partition, log) in topic.logs() {
        let Some(&read_to) = below.get(&partition).filter(|offset| **offset > log.log_start()) else {
            continue;
        };
        let request = TrimRequest {
            older_than_ms,
            headroom_ms: survey.headroom_ms,
            read_to,
        };
        match log.trim(survey.now_ms, request) {
            Ok(done) if done.records() > 0 => {
                trimmer.count_as_trim(&done);
                add_to_round(rounds.entry(older_than_ms), partition, &done, survey.readers);
                deleted.push(PartitionTrim {
                    partition,
                    log_start: done.old_log_start,
                    start_after: done.new_log_start,
                    bytes: done.bytes(),
                    ..PartitionTrim::default()
                });
            }
            Ok(_) => {}
            Err(error) => failure = Some(error),
        }
    }
    rounds
        .into_values()
        .for_each(|round| trimmer.record_trim(topic, round));
    trimmer.report_due_trims();
    trimmer.pending.wake(&topic.record.name);
    failure.map_or(Ok(deleted), |error| Err(error.into()))
}
