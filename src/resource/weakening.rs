//! What an edit of a KafkaCluster takes from the protection of its topics. Nothing blocks such an edit, so `tidemark plan`
//! and the webhook warn of it in the same words.
use tidemark_core::contract::{OnLoss, ReadersPolicy, WhenNone};
use tidemark_core::decision::shorter_min_age;
use tidemark_core::names::matches;
use tidemark_core::retention::STOPPED_MARGIN_MS;
use tidemark_core::text::{name, shortened};
use tidemark_core::units::{HOUR_MS, show_duration_ms};

use super::kafka_cluster::KafkaClusterSpec;
use super::reader_rules::{TopicDefaults, TopicRule};

const ALL_TOPICS: &str = "*";
/// The most patterns that are compared. Each is matched against those of all rules.
const MAX_PATTERNS: usize = 200;
/// Patterns that a warning names.
const MAX_NAMED: usize = 3;

/// A clause for each thing that protects less `after` an edit than `before`.
pub fn weakened(before: &KafkaClusterSpec, after: &KafkaClusterSpec) -> Vec<String> {
    let patterns = edited_patterns(&before.rules, &after.rules);
    let mut found: Vec<(String, Vec<&str>)> = Vec::new();
    for pattern in patterns.iter().copied().take(MAX_PATTERNS) {
        // Read as a name, a pattern is covered by the rules that cover all its topics.
        let (Some(was), Some(is)) = (policy(before, pattern), policy(after, pattern)) else {
            continue;
        };
        for clause in weaker(&was, &is) {
            match found.iter_mut().find(|(known, _)| *known == clause) {
                Some((_, patterns)) => patterns.push(pattern),
                None => found.push((clause, vec![pattern])),
            }
        }
    }
    let of_topics = found.into_iter().map(|(clause, patterns)| {
        if patterns.contains(&ALL_TOPICS) {
            return clause;
        }
        let named = Vec::from_iter(patterns.iter().take(MAX_NAMED).map(|pattern| shortened(pattern)));
        let more = if patterns.len() > MAX_NAMED { ", …" } else { "" };
        format!("for {}{more}, {clause}", named.join(", "))
    });
    let unbound = (before.bind_readers == Some(true) && after.bind_readers != Some(true)).then(|| {
        "bindReaders is switched off, so other namespaces may ignore readers and accept losses".to_owned()
    });
    let uncompared = (patterns.len() > MAX_PATTERNS).then(|| {
        format!("rules with over {MAX_PATTERNS} patterns are edited, and the rest was not compared")
    });
    of_topics.chain(unbound).chain(uncompared).collect()
}

/// The pattern of all topics, and those of the rules that differ at their place in the list.
fn edited_patterns<'a>(before: &'a [TopicRule], after: &'a [TopicRule]) -> Vec<&'a str> {
    let places = (0..before.len().max(after.len())).map(|index| [before.get(index), after.get(index)]);
    let edited = places.filter(|[was, is]| was != is).flatten().flatten();
    let mut patterns = Vec::from_iter(edited.flat_map(|rule| &rule.topics).map(String::as_str));
    patterns.push(ALL_TOPICS);
    patterns.sort_unstable();
    patterns.dedup();
    patterns
}

/// `None` where a value is invalid, which blocks every change of the topic.
fn policy(spec: &KafkaClusterSpec, topic: &str) -> Option<ReadersPolicy> {
    let defaults = TopicDefaults::for_topic(&spec.rules, spec.readers.as_ref(), topic);
    Some(ReadersPolicy {
        when_none: defaults.readers.when_none.unwrap_or(WhenNone::Refuse),
        ..defaults.policy().ok()?
    })
}

fn weaker(was: &ReadersPolicy, is: &ReadersPolicy) -> Vec<String> {
    let mut clauses =
        Vec::from_iter(shorter_min_age(was.min_age_ms, is.min_age_ms).map(|warning| warning.to_string()));
    if is.on_loss == OnLoss::Allow && was.on_loss != OnLoss::Allow {
        clauses.push("readers.onLoss becomes Allow, so no reader blocks a change".to_owned());
    }
    if (was.when_none, is.when_none) == (WhenNone::Refuse, WhenNone::Allow) {
        clauses
            .push("readers.whenNone becomes Allow, so a lowering passes without a known reader".to_owned());
    }
    clauses.extend(shorter_headroom(was.headroom_ms, is.headroom_ms));
    for group in was.required.iter().filter(|group| !is.required.contains(group)) {
        clauses.push(format!("group {} is no longer required", name(group)));
    }
    for reader in &was.declared {
        let same_name = is.declared.iter().find(|other| other.name == reader.name);
        let shown = name(&reader.name);
        match same_name {
            None => clauses.push(format!("reader {shown} is no longer declared")),
            Some(other) if other.unread_since_ms(i64::MAX) > reader.unread_since_ms(i64::MAX) => {
                let [from, to] = [reader, other].map(|one| show_duration_ms(one.behind_at_most_ms));
                clauses.push(format!(
                    "behindAtMost of reader {shown} is lowered from {from} to {to}"
                ));
            }
            Some(_) => {}
        }
    }
    for group in is.ignored.iter().map(|ignored| &ignored.group) {
        if !was.ignored.iter().any(|known| matches(&known.group, group)) {
            clauses.push(format!(
                "group {} is ignored, so it blocks no change",
                name(group)
            ));
        }
    }
    for group in &is.commit_last_read {
        if !was.commit_last_read.iter().any(|known| matches(known, group)) {
            clauses.push(format!(
                "the record at the commit of group {} counts as read",
                name(group)
            ));
        }
    }
    clauses
}

/// The default margin is minutes for a reader that runs, and 23 hours for one that has stopped.
fn shorter_headroom(before_ms: Option<i64>, after_ms: Option<i64>) -> Option<String> {
    let is_shorter = match (before_ms, after_ms) {
        (Some(before_ms), Some(after_ms)) => after_ms < before_ms,
        (None, Some(after_ms)) => after_ms < STOPPED_MARGIN_MS,
        (Some(before_ms), None) => before_ms >= HOUR_MS,
        (None, None) => false,
    };
    let [from, to] =
        [before_ms, after_ms].map(|ms| ms.map_or_else(|| "the default".to_owned(), show_duration_ms));
    is_shorter
        .then(|| format!("readers.headroom goes from {from} to {to}, which leaves some readers less time"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn warnings(before: &str, after: &str) -> Vec<String> {
        let [before, after] = [before, after].map(|spec| serde_saphyr::from_str(spec).unwrap());
        weakened(&before, &after)
    }

    #[test]
    fn an_edit_that_protects_less_is_named_and_its_revert_is_not() {
        let rule = |topics: &str, age: &str| format!("rules: [{{topics: [{topics}], minAge: {age}}}]");
        let spark =
            |behind: &str| format!("readers: {{declared: [{{name: spark, behindAtMost: {behind}}}]}}");
        for (stronger, weaker, words) in [
            (
                &*rule("'a.*'", "90d"),
                &*rule("'a.*'", "4d"),
                "for a.*, minAge is lowered from 90d to 4d",
            ),
            (
                &rule("'a.*'", "90d"),
                &rule("a.b", "90d"),
                "for a.*, minAge 90d is removed",
            ),
            (
                &spark("-1"),
                &spark("2d"),
                "behindAtMost of reader spark is lowered",
            ),
            (&spark("2d"), &spark("1d"), "from 2d to 1d"),
            (&spark("2d"), "{}", "reader spark is no longer declared"),
            ("readers: {required: [a]}", "{}", "group a is no longer required"),
            (
                "readers: {ignored: [{group: ab}]}",
                "readers: {ignored: [{group: 'a*'}]}",
                "is ignored",
            ),
            ("{}", "readers: {commitLastRead: [a]}", "counts as read"),
            ("{}", "readers: {onLoss: Allow}", "onLoss becomes Allow"),
            (
                "{}",
                "rules: [{topics: [a], readers: {whenNone: Allow}}]",
                "for a, readers.whenNone",
            ),
            ("{}", "readers: {headroom: 10m}", "from the default to 10m"),
            ("bindReaders: true", "{}", "bindReaders is switched off"),
        ] {
            let found = warnings(stronger, weaker);
            assert!(
                matches!(&*found, [only] if only.contains(words)),
                "{weaker}: {found:?}"
            );
            assert_eq!(warnings(weaker, stronger), [""; 0], "{stronger}");
        }
        let moved = "rules: [{topics: ['*'], readers: {required: [a]}}]";
        assert_eq!(warnings("readers: {required: [a]}", moved), [""; 0]);
    }
}
