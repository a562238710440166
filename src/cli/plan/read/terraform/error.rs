//! The errors of reading a plan of Terraform.
use std::io;

use thiserror::Error;
use tidemark_core::names::InvalidName;
use tidemark_resource::manifest::ValidationError;

use super::document::COMMAND;

/// Why a text is not read as plans. Each message follows the name of the file.
///
/// A plan holds secrets in clear text, so no variant holds a part of it, or a message of the parser.
#[derive(Debug, Error)]
pub enum DocumentError {
    #[error(transparent)]
    Unreadable(io::Error),
    #[error("is empty; {}", advice())]
    Empty,
    #[error("is a saved plan, which only Terraform or OpenTofu can read; {}", advice())]
    SavedPlan,
    #[error("is the log that `plan -json` prints, which has no values; {}", advice())]
    Log,
    #[error("is a state, not a plan; {}", advice())]
    State,
    #[error(
        "has other text before the plan, such as that of a wrapper around terraform or tofu; run the program itself"
    )]
    Wrapped,
    #[error("{flaw} (line {line}, column {column}); {}", advice())]
    Malformed {
        flaw: JsonFlaw,
        line: usize,
        column: usize,
    },
    #[error("has a format_version that this release does not know; it reads 1.x")]
    UnknownVersion,
    #[error("is a plan that failed, so it may lack changes; correct its errors and plan again")]
    Failed,
    #[error("has an address of more than {most_bytes} bytes; shorten the name of its module or its key")]
    LongAddress { most_bytes: usize },
    /// The error is in a document after the first. `number` counts from 1.
    #[error("its document {number} {why}")]
    Later { number: usize, why: Box<DocumentError> },
}

fn advice() -> String {
    format!("check a plan like this: {COMMAND}")
}

/// Why the parser has stopped.
#[derive(Debug, Error)]
pub enum JsonFlaw {
    #[error("ends too early")]
    Truncated,
    #[error("has not the shape of a plan")]
    Shape,
    #[error("has a no-break space, U+00A0, which JSON does not take")]
    NoBreakSpace,
    #[error("is not one JSON document, nor one a line")]
    Syntax,
}

/// Why the change of one resource cannot be planned. Each message is a clause.
#[derive(Debug, Error)]
pub enum ChangeError {
    #[error("it has an action that this release does not know")]
    UnknownAction,
    #[error("its values are larger than {most_kib} KiB, the limit for a topic")]
    TooLarge { most_kib: usize },
    #[error("it lacks the attribute {attribute} of a {kind}")]
    MissingAttribute {
        attribute: &'static str,
        kind: &'static str,
    },
    #[error(
        "its {attribute} is known only after the apply, and may lower a limit; write the value out, or apply what \
         it depends on first (-target)"
    )]
    KnownOnlyLater { attribute: &'static str },
    #[error("one version of it is a topic, and the other is no manifest of a topic or cannot be read")]
    UnreadableManifest,
    #[error("its {attribute} changes without a replacement")]
    Renamed { attribute: &'static str },
    #[error(transparent)]
    InvalidName(InvalidName),
    #[error(
        "the plan marks its name as sensitive, and a verdict would print it; wrap the name in nonsensitive()"
    )]
    SensitiveName,
    #[error("its {attribute} is not a map of settings to single values")]
    MalformedSettings { attribute: &'static str },
    /// The text is that of the check of settings, and names the key.
    #[error("{0}")]
    InvalidSetting(String),
    #[error("{key}: {written}: Kafka takes no unit or fraction; write {value}")]
    UnitOrFraction {
        key: String,
        written: String,
        value: String,
    },
    #[error(
        "a value of its {attribute} is invalid, and is not shown because the plan marks some as sensitive"
    )]
    InvalidSensitiveSetting { attribute: &'static str },
    #[error("{0}")]
    InvalidManifest(ValidationError),
    #[error("its manifest is invalid; it has sensitive values, so nothing of it is shown")]
    InvalidSensitiveManifest,
}
