//! The kinds of warning that are treated apart. Releases send a warning as text, so its kind is read from that, here alone.
use crate::retention::OFFSETS_EXPIRE;
use crate::spec_rules::UNBOUNDED_TRIM;
use crate::survey::TABLE_WARNING;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WarningKind {
    IgnoredLoss,
    OffsetsExpire,
    RestoresTable,
    UnboundedTrim,
    Other,
}

impl WarningKind {
    pub fn from_text(warning: &str) -> Self {
        match warning {
            TABLE_WARNING => Self::RestoresTable,
            UNBOUNDED_TRIM => Self::UnboundedTrim,
            _ if warning.starts_with(super::checks::ignored::LEAD) => Self::IgnoredLoss,
            _ if warning.contains(OFFSETS_EXPIRE) => Self::OffsetsExpire,
            _ => Self::Other,
        }
    }
}
