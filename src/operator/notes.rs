//! Notes on valid settings that may not do what their author expects, at the end of the message of
//! `RetentionApplied`.
use tidemark_core::contract::DesiredTopic;

use crate::resource::topic::Topic;

const BEGIN: &str = ". Note: ";

/// Notes to append to a message; empty where there are none.
pub fn appended(topic: &Topic, desired: &DesiredTopic) -> String {
    of(topic, desired).iter().flat_map(|note| [BEGIN, note]).collect()
}

/// The notes on a Topic that asks for `desired`.
pub fn of(topic: &Topic, desired: &DesiredTopic) -> Vec<String> {
    let mut notes = Vec::new();
    let all_groups = |group: &str| !group.is_empty() && group.bytes().all(|byte| byte == b'*');
    let policy = &desired.readers;
    if policy.required.is_empty() && policy.ignored.iter().any(|ignored| all_groups(&ignored.group)) {
        notes.push(
            "spec.readers.ignored \"*\" excludes every consumer group from the check; list single groups there, or the groups \
             that matter under spec.readers.required".to_owned(),
        );
    }
    let replicas = desired
        .config
        .get("min.insync.replicas")
        .filter(|_| topic.cluster().is_none());
    if let Some(replicas) = replicas.filter(|value| value.parse::<i32>().is_ok_and(|count| count > 1)) {
        notes.push(format!(
            "min.insync.replicas is {replicas}, but the engine keeps one copy of each record; acks=all succeeds once that copy is \
             written"
        ));
    }
    notes
}

pub fn without(message: &str) -> &str {
    message
        .find(BEGIN)
        .and_then(|at| message.get(..at))
        .unwrap_or(message)
}
