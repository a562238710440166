//! Kafka's rules for topic names (`org.apache.kafka.common.internals.Topic`), and the text of its ids.
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use thiserror::Error;
use uuid::Uuid;

/// The longest topic name, in bytes.
pub const MAX_LENGTH: usize = 249;

/// The rule as a regular expression, for schemas; `.` and `..` are refused besides.
pub const PATTERN: &str = "^[a-zA-Z0-9._-]+$";

/// The topic in which managers publish their rules on a Kafka cluster. MirrorMaker copies no topic that begins with `__`.
pub const REGISTER_TOPIC: &str = "__tidemark_rules";
/// Topics that Kafka keeps for itself.
pub(crate) const INTERNAL: &[&str] = &[
    "__consumer_offsets",
    "__transaction_state",
    "__share_group_state",
    "__cluster_metadata",
];

/// A 128-bit id in Kafka's text form: 22 characters of URL-safe base64.
pub fn format_id(id: Uuid) -> String {
    URL_SAFE_NO_PAD.encode(id.as_bytes())
}

/// Reads an id in Kafka's text form.
pub fn parse_id(text: &str) -> Result<Uuid, String> {
    URL_SAFE_NO_PAD
        .decode(text)
        .ok()
        .and_then(|bytes| Uuid::from_slice(&bytes).ok())
        .ok_or_else(|| {
            format!(
                "\"{}\" is not an id of 22 characters",
                crate::text::shortened(text)
            )
        })
}

/// Why a name is no topic name.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum InvalidName {
    #[error("a topic name cannot be empty")]
    Empty,
    /// `.` or `..`.
    #[error("topic name {0:?} cannot be '.' or '..'")]
    Dots(String),
    /// More than [`MAX_LENGTH`] bytes.
    #[error("topic name {0:?} is {1} characters long; at most 249 are allowed")]
    TooLong(String, usize),
    /// Something else than ASCII letters, digits, `.`, `_` and `-`.
    #[error("topic name {0:?} is refused: {1}; allowed are ASCII letters, digits, '.', '_' and '-'")]
    Character(String, String),
    /// A name that Kafka keeps for itself.
    #[error("topic name {0:?} is reserved by Kafka")]
    Internal(String),
}

/// Checks a name by Kafka's rules; internal names pass.
///
/// # Errors
/// The first rule that is broken.
pub fn check(name: &str) -> Result<(), InvalidName> {
    if name.is_empty() {
        return Err(InvalidName::Empty);
    }
    if name == "." || name == ".." {
        return Err(InvalidName::Dots(name.to_owned()));
    }
    if name.len() > MAX_LENGTH {
        return Err(InvalidName::TooLong(name.to_owned(), name.chars().count()));
    }
    match odd_letter(name) {
        Some(odd) => Err(InvalidName::Character(name.to_owned(), odd)),
        None => Ok(()),
    }
}

/// The first character that no name has, with its place and code point: a Cyrillic `о` looks like a Latin
/// one.
pub fn odd_letter(name: &str) -> Option<String> {
    let odd = |c: &char| !c.is_ascii_alphanumeric() && !matches!(c, '.' | '_' | '-');
    let (index, c) = name.chars().enumerate().find(|(_, c)| odd(c))?;
    Some(format!(
        "character {} is {c:?}, U+{:04X}",
        index + 1,
        u32::from(c)
    ))
}

/// Whether the name is one that Kafka keeps for itself.
pub fn is_internal(name: &str) -> bool {
    INTERNAL.contains(&name)
}

/// The message about a new topic whose name [collides](collide) with another, or leads to its directories.
pub fn describe_collision(name: &str, other: &str) -> String {
    let difference = match name.eq_ignore_ascii_case(other) {
        true => "letter case, which the disk of the data directory ignores",
        false => "'.' and '_', which share a metric name",
    };
    format!("topic {name} collides with existing topic {other}: they differ only in {difference}")
}

/// Whether two different names would share a metric name: Kafka refuses to create `a_b` beside `a.b`.
pub fn collide(one: &str, other: &str) -> bool {
    one != other
        && one.len() == other.len()
        && one
            .bytes()
            .zip(other.bytes())
            .all(|(a, b)| a == b || (matches!(a, b'.' | b'_') && matches!(b, b'.' | b'_')))
}

/// Whether `pattern`, in which `*` matches any characters, matches the whole `name`.
pub fn matches(pattern: &str, name: &str) -> bool {
    let is_star = |byte: u8| byte == b'*';
    let (Some(first), Some(last)) = (
        pattern.bytes().position(is_star),
        pattern.bytes().rposition(is_star),
    ) else {
        return pattern == name;
    };
    let between = name
        .strip_prefix(&pattern[..first])
        .and_then(|rest| rest.strip_suffix(&pattern[last + 1..]));
    let Some(mut rest) = between else { return false };
    let mut parts = pattern[first..last].split('*').skip(1);
    parts.all(|part| rest.split_once(part).map(|(_, after)| rest = after).is_some())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kafka_names() {
        for name in ["a", "My_Topic.v1", "...", "__state", "-", &"x".repeat(249)] {
            assert_eq!(check(name), Ok(()), "{name}");
        }
        for name in ["", ".", "..", "a b", "a/b", "ü", "a\0", &"x".repeat(250)] {
            assert!(check(name).is_err(), "{name}");
        }
    }

    #[test]
    fn only_dots_and_underscores_collide() {
        assert!(collide("a.b_c", "a_b.c"));
        assert!(collide("a.b", "a_b"));
        assert!(!collide("a.b", "a.b"), "a name does not collide with itself");
        assert!(!collide("a-b", "a_b"));
        assert!(!collide("a.b", "a_bc"));
    }
}
