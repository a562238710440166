//! Who reads a verdict. Its sentences name the fields of a Topic, and other readers have other names for those.

/// A reader of verdicts who writes no Topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Audience {
    /// The author of one of Strimzi's KafkaTopics, who has annotations.
    KafkaTopic,
    /// The user of a command, who has its flags and the file of `--readers`.
    Flags,
}

impl Audience {
    /// Puts its own terms into a sentence. The first entry of its glossary that fits counts.
    pub(super) fn translate(self, sentence: &mut String) {
        let glossary: &[_] = match self {
            Self::KafkaTopic => &ANNOTATIONS,
            Self::Flags => &FLAGS,
        };
        for (field, term) in glossary {
            *sentence = sentence.replace(field, term);
        }
    }
}

/// What a KafkaTopic has in the place of the fields of a Topic.
const ANNOTATIONS: [(&str, &str); 12] = [
    (
        "spec.readers.onLoss accepts the loss",
        "the file of --readers accepts the loss",
    ),
    (
        "spec.readers.onLoss or an annotation accepts the loss",
        "an annotation accepts the loss",
    ),
    (
        "spec.readers.required or declared",
        "required or declared in the annotation tidemark.dev/readers",
    ),
    (
        "spec.readers.required",
        "required in the annotation tidemark.dev/readers",
    ),
    (
        "spec.readers.ignored",
        "ignored in the annotation tidemark.dev/readers",
    ),
    (
        "spec.readers.whenNone: Allow",
        "whenNone: Allow in the annotation tidemark.dev/readers",
    ),
    ("spec.readers.whenNone", "whenNone"),
    (
        "spec.readers.headroom",
        "headroom in the annotation tidemark.dev/readers",
    ),
    ("spec.trim.readFor", "tidemark.dev/trim-read-for"),
    ("spec.trim.olderThan", "tidemark.dev/trim-older-than"),
    ("spec.trim", "tidemark.dev/trim-older-than"),
    ("spec.minAge", "tidemark.dev/min-age"),
];

/// What a command has in the place of the fields of a Topic.
const FLAGS: [(&str, &str); 13] = [
    (
        "spec.readers.onLoss accepts the loss",
        "the file of --readers accepts the loss",
    ),
    (
        "spec.readers.onLoss: Allow",
        "acceptLoss in the file of --readers",
    ),
    (
        "spec.readers.onLoss or an annotation accepts the loss",
        "the file of --readers accepts the loss",
    ),
    ("under spec.readers.required or declared", "with --require-group"),
    ("under spec.readers.required", "with --require-group"),
    ("under spec.readers.ignored", "with --ignore-group"),
    ("spec.readers.whenNone: Allow", "--when-none allow"),
    ("spec.readers.whenNone is Refuse", "--when-none is refuse"),
    ("spec.readers.headroom", "--headroom"),
    ("spec.trim.readFor", "--headroom"),
    ("spec.trim.olderThan", "trim.olderThan"),
    ("spec.trim", "trim.olderThan"),
    ("spec.minAge", "minAge"),
];
