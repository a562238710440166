//! The only reader of the messages in a stored status. It finds what earlier releases stored in no field, and where
//! the notes begin in a message that is carried over.
//!
//! The words that it looks for are those that releases have stored, so they stay when a sentence changes.

/// What stands before each note at the end of the message of `RetentionApplied`.
pub const BEFORE_NOTE: &str = ". Note: ";

/// The message of `RetentionApplied` without its notes.
pub fn without_notes(message: &str) -> &str {
    message
        .split_once(BEFORE_NOTE)
        .map_or(message, |(start, _)| start)
}

/// `plan.driftRepair`, by the message of `RetentionApplied`.
pub fn is_drift_repair(message: &str) -> bool {
    message.starts_with("Drift: ")
}

/// The fields of `weakenedMinAge`, by the message of `RetentionApplied`.
pub(super) fn weakened_min_age(message: &str) -> Option<(&str, bool)> {
    message.split(". ").find_map(|sentence| {
        let note = sentence.strip_prefix("Note: ");
        let warning = note.or_else(|| sentence.strip_prefix("Warning: "))?;
        (warning.starts_with("minAge ") && warning.contains("protect")).then_some((warning, note.is_some()))
    })
}

/// Whether the message of `TrimActive` advises to ignore a reader: one that is gone, as `trim.keptForGoneReader` says,
/// or a mirror whose position is unknown.
pub(super) fn advises_to_ignore(message: &str) -> bool {
    message.contains("under readers.ignored")
}
