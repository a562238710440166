//! What a lowering deletes.
use serde::{Deserialize, Serialize};

use super::SafeLimit;
use crate::text::plural;
use crate::units::{about_bytes, scaled, show_bytes, show_duration_ms};

/// What the retention passes within the safety margin delete under a lower limit, on all partitions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct LoweringEffect {
    /// The records, as a span of offsets.
    pub records: i64,
    /// The records that the topic has.
    pub of_records: i64,
    /// Bytes of one replica; 0 where sizes are unknown.
    pub bytes: i64,
    /// Otherwise the records are an upper bound, and the bytes an estimate.
    pub exact: bool,
    /// Whether `bytes` is the least that leaves the disk, instead of an estimate.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub bytes_at_least: bool,
    /// The limit by age before the change, ms; absent without one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from_retention_ms: Option<i64>,
    /// The limit by age after it, ms; absent unless that is lower.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to_retention_ms: Option<i64>,
}

impl LoweringEffect {
    /// `deletes 600 records (3.0 MiB), 60 % of the topic`.
    pub fn shown(&self) -> String {
        if self.records <= 0 {
            return "deletes no record now".to_owned();
        }
        let (bound, about) = if self.exact {
            ("", "")
        } else if self.bytes_at_least {
            ("up to ", "at least ")
        } else {
            ("up to ", "about ")
        };
        let records = plural(self.records, "record");
        let bytes = match self.bytes {
            ..=0 => String::new(),
            bytes => format!(" ({about}{})", about_bytes(bytes)),
        };
        let share = match scaled(100, self.records, self.of_records) {
            0 => "under 1".to_owned(),
            percent => percent.min(100).to_string(),
        };
        format!("deletes {bound}{records}{bytes}, {share} % of the topic")
    }
}

impl SafeLimit {
    /// `retention.ms 241h`. It is rounded up, so that it stays safe for a while, and can be written in a manifest.
    pub fn shown(&self) -> String {
        let Self { key, value, .. } = self;
        let rounded = |steps: &[i64]| {
            // The largest step that adds at most a tenth.
            let step = steps
                .iter()
                .copied()
                .rfind(|step| *step <= value / 10)
                .unwrap_or(1);
            value
                .checked_add(step - 1)
                .map_or(*value, |value| value / step * step)
        };
        let value = if key.ends_with(".bytes") {
            show_bytes(rounded(&[1 << 10, 1 << 20, 1 << 30]))
        } else {
            show_duration_ms(rounded(&[1_000, 60_000, 3_600_000]))
        };
        match self.partition {
            Some(partition) => format!("{key} {value} on partition {partition}"),
            None => format!("{key} {value}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::contract::{Verdict, Warning};
    use crate::units::DAY_MS;

    fn verdict(from_retention_ms: Option<i64>, to_ms: i64) -> Verdict {
        let effect = LoweringEffect {
            records: 879,
            of_records: 900,
            bytes: 3 << 20,
            exact: true,
            bytes_at_least: false,
            from_retention_ms,
            to_retention_ms: Some(to_ms),
        };
        Verdict {
            lowering: Some(Box::new(effect)),
            ..Verdict::applied(String::new())
        }
    }

    #[test]
    fn a_lowering_says_what_it_deletes() {
        let shown = verdict(None, DAY_MS).deleted_by_lowering().unwrap();
        assert_eq!(shown, "deletes 879 records (3.0 MiB), 97 % of the topic");
    }

    #[test]
    fn what_segments_keep_is_deleted_later_and_not_never() {
        let mut verdict = verdict(None, DAY_MS);
        verdict.add_warning(Warning::KeptInSegments {
            bytes: 3 << 20,
            freed_bytes: 0,
        });
        let shown = verdict.deleted_by_lowering().unwrap();
        assert!(
            shown.ends_with("97 % of the topic, as their segments close"),
            "{shown}"
        );
        assert!(
            verdict.warnings[0].starts_with("it probably frees nothing for now"),
            "{}",
            verdict.message
        );
    }
}
