//! Whether a key is about what Kafka keeps, by its words and by where it stands.
//!
//! Kafka's own spelling counts anywhere. Another spelling counts in a document that speaks of Kafka, and a mere
//! `retention` only below Kafka or a list of topics: logs, backups and buckets have one too.
use tidemark_core::keys::effects::EFFECTS;

/// The brokers' settings by which records are deleted. Those of topics are in [`EFFECTS`].
const OF_BROKERS: [&str; 10] = [
    "log.cleaner.enable",
    "log.cleanup.policy",
    "log.retention.bytes",
    "log.retention.hours",
    "log.retention.minutes",
    "log.retention.ms",
    "log.roll.hours",
    "log.roll.ms",
    "log.segment.bytes",
    "offsets.retention.minutes",
];
/// Every key that counts has one of these.
const STEMS: [&str; 8] = [
    "retention",
    "clean",
    "segment",
    "roll",
    "compaction",
    "remote",
    "interval",
    "partitions",
];
const KAFKA: [&str; 6] = ["kafka", "redpanda", "strimzi", "msk", "topic", "topics"];
/// Their topics are not Kafka's.
const OTHER_SERVICES: [&str; 5] = ["sns", "pubsub", "servicebus", "eventgrid", "sqs"];
/// What else has a retention.
const OTHER_DATA: [&str; 12] = [
    "backup",
    "backups",
    "bucket",
    "buckets",
    "cloudwatch",
    "logging",
    "loki",
    "metrics",
    "prometheus",
    "s3",
    "snapshot",
    "snapshots",
];
/// What else has a log.
const OTHER_LOGS: [&str; 7] = [
    "access",
    "app",
    "application",
    "audit",
    "debug",
    "error",
    "request",
];
/// The longest key, bytes.
const MAX_KEY: usize = 256;

/// The words of a name in lower case, between dots: `.log.retention.ms.` for `logRetentionMs` and `LOG_RETENTION_MS`.
pub(crate) fn words(name: &str) -> String {
    let mut words = String::from(".");
    let mut was_lower = false;
    for character in name.chars() {
        let is_in_word = character.is_ascii_alphanumeric();
        if (!is_in_word || (was_lower && character.is_ascii_uppercase())) && !words.ends_with('.') {
            words.push('.');
        }
        if is_in_word {
            words.push(character.to_ascii_lowercase());
        }
        was_lower = character.is_ascii_lowercase();
    }
    if !words.ends_with('.') {
        words.push('.');
    }
    words
}

fn has_any(words: &str, known: &[&str]) -> bool {
    words.split('.').any(|word| known.contains(&word))
}

/// Whether a name has Kafka, or something that speaks its protocol, as a word.
pub(crate) fn names_kafka(name: &str) -> bool {
    has_any(&words(name), &["kafka", "redpanda", "msk", "tidemark"])
}

/// Whether a name is that of a service whose topics are not Kafka's.
pub(crate) fn names_other_service(name: &str) -> bool {
    has_any(&words(name), &OTHER_SERVICES)
}

/// What is known of the place of a key.
#[derive(Debug, Clone, Copy, Default)]
pub struct KeyContext {
    /// Anywhere in its document.
    speaks_of_kafka: bool,
    is_below_kafka: bool,
    /// Here a key such as `logs` is the name of a topic.
    is_in_topics: bool,
    is_below_logs: bool,
    is_below_other_data: bool,
    is_below_other_service: bool,
}

impl KeyContext {
    /// At the top of a document with this text. `names` are those of its file, its kind and itself.
    pub(crate) fn for_document(names: &str, text: &str) -> Self {
        let top = Self::default().below(&words(names));
        Self {
            speaks_of_kafka: top.is_below_kafka || has_any(&words(text), &KAFKA),
            is_in_topics: false,
            ..top
        }
    }

    /// Below a key with these [`words`].
    pub fn below(self, words: &str) -> Self {
        let is_named = |known: &[&str]| !self.is_in_topics && has_any(words, known);
        Self {
            speaks_of_kafka: self.speaks_of_kafka,
            is_below_kafka: self.is_below_kafka || has_any(words, &KAFKA),
            is_in_topics: self.is_in_topics || words.ends_with(".topics."),
            is_below_logs: self.is_below_logs || is_named(&["log", "logs"]),
            is_below_other_data: self.is_below_other_data || is_named(&OTHER_DATA),
            is_below_other_service: self.is_below_other_service || is_named(&OTHER_SERVICES),
        }
    }

    /// In a map that has `partitions`, as that of a topic does.
    pub(crate) fn beside_partitions(self) -> Self {
        Self {
            is_in_topics: true,
            ..self
        }
    }

    /// Kafka's name of the setting that `key` spells. `above` has the [`words`] of the keys that lead to it, for a
    /// name that is split over them.
    pub fn setting(self, above: &str, key: &str) -> Option<&'static str> {
        let lower = key.to_ascii_lowercase();
        let has_stem = |text: &str| STEMS.iter().any(|stem| text.contains(stem));
        if key.len() > MAX_KEY || !(has_stem(&lower) || has_stem(above)) {
            return None;
        }
        let own = words(key);
        let whole = format!("{}{own}", above.trim_end_matches('.'));
        let of_topics = EFFECTS.iter().filter(|(_, effect)| effect.decides());
        let names = OF_BROKERS.into_iter().chain(of_topics.map(|(name, _)| *name));
        let spelt = names.filter(|name| {
            let dotted = format!(".{name}.");
            own.contains(&dotted) || whole.ends_with(&dotted)
        });
        let name = spelt.max_by_key(|name| name.len())?;
        let here = self.below(&own);
        // As in AUDIT_LOG_RETENTION_HOURS.
        let is_other_log = name.starts_with("log.")
            && own
                .split_once(".log.")
                .is_some_and(|(before, _)| has_any(before, &OTHER_LOGS) && !names_kafka(before));
        let is_ours = (here.speaks_of_kafka || own == ".retention.ms.")
            && !is_other_log
            && (here.is_in_topics || !here.is_below_other_data)
            && !here.is_below_other_service;
        (lower.contains(name) || is_ours).then_some(name)
    }

    /// The word by which a key that is none of Kafka's may still set what a topic keeps.
    pub(crate) fn likeness(self, key: &str) -> Option<&'static str> {
        let own = words(key);
        let here = self.below(&own);
        if key.len() > MAX_KEY || here.is_below_other_service {
            return None;
        }
        let is_ours =
            self.is_in_topics || (here.is_below_kafka && !here.is_below_logs && !here.is_below_other_data);
        if has_any(&own, &["retention"]) && is_ours {
            return Some("retention");
        }
        // So that a topic without settings does not leave a list in silence.
        (own == ".partitions." && self.is_in_topics && self.is_below_kafka).then_some("partitions")
    }
}
