//! Figures that are exact on the engine, and bounds on a Kafka cluster.
use maud::{Markup, html};
use tidemark_core::spec_rules::StorageKind;
use tidemark_core::units;

/// How well a backend knows when a record goes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Precision {
    /// The storage knows the segments.
    Exact,
    Bounds,
}

impl Precision {
    pub fn of(kind: StorageKind) -> Self {
        match kind {
            StorageKind::Engine => Self::Exact,
            StorageKind::Kafka => Self::Bounds,
        }
    }

    /// What stands before a figure that is not exact.
    pub fn hedge(self, word: &str) -> &str {
        match self {
            Self::Exact => "",
            Self::Bounds => word,
        }
    }

    /// How long a reader may stop, and how much may arrive, before it loses a record.
    pub fn headroom(self, ms: Option<i64>, bytes: Option<i64>) -> String {
        let (at_least, about) = (self.hedge("≥ "), self.hedge("≈ "));
        let ms = ms.map(|ms| format!("{at_least}{}", units::about_duration_ms(ms)));
        let bytes = bytes.map(|bytes| format!("{about}{}", units::about_bytes(bytes)));
        let both = ms
            .into_iter()
            .chain(bytes)
            .reduce(|ms, bytes| format!("{ms} or {bytes}"));
        both.unwrap_or_else(|| "unlimited".to_owned())
    }

    /// The bytes that trim keeps; `None` on a topic without it.
    pub fn kept(self, bytes: Option<i64>) -> Markup {
        html! {
            @match bytes {
                Some(bytes @ 1..) => { (self.hedge("≈ ")) (units::about_bytes(bytes)) },
                Some(_) => "0 B",
                None => span.quiet { "–" },
            }
        }
    }

    /// What a page says of its bounds.
    pub fn note(self) -> Markup {
        html! {
            @if self == Self::Bounds { p.note {
                "A Kafka cluster does not expose its segments, so these are bounds: a log would start at the given "
                "offset at most, and a reader has the given time at least. Positions are those of the last poll."
            } }
        }
    }
}
