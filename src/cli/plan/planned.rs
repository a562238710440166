//! The verdict on one Topic of a manifest, and what all of them come to.
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::path::Path;

use serde::Serialize;
use tidemark_core::contract::{Attention, Outcome, SettingChange, Verdict};
use tidemark_core::keys::RETENTION_MS;
use tidemark_core::reason::Reason;
use tidemark_core::text;
use tidemark_core::units;
use tidemark_core::units::scaled;

use super::show::caveats;

/// Unchanged Topics that are named.
const MAX_NAMED: usize = 5;
/// A safe change that deletes this share of its topic is never only counted, percent.
pub(crate) const LARGE_SHARE: i64 = 50;

/// The verdict on one Topic.
#[derive(Debug, Clone, Serialize)]
pub struct Planned {
    /// The name of the resource.
    #[serde(skip)]
    pub resource: String,
    /// The topic.
    pub topic: String,
    /// The manifest.
    pub file: String,
    /// First line of its document.
    pub line: usize,
    /// The folder of the kustomization that deploys it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub overlay: Option<String>,
    /// Its address in a plan of Terraform.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// What becomes of a topic that is deleted although its resource stays.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replaced: Option<String>,
    /// Whether the change is the deletion of the topic with its records.
    #[serde(skip)]
    pub is_deletion: bool,
    #[serde(skip)]
    pub written_in: WrittenIn,
    /// Lines of its settings, by key.
    #[serde(skip)]
    pub setting_lines: BTreeMap<String, usize>,
    /// The verdict.
    #[serde(flatten)]
    pub verdict: Verdict,
}

/// Where a user writes the settings of a topic and its readers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WrittenIn {
    Topic,
    KafkaTopic,
    Terraform,
    Flags,
}

/// What a verdict is counted as: its [`Attention`], which does not tell a blocked change from one that is applied and
/// leaves its Topic not ready.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Standing {
    Blocked,
    NotReady,
    Deletion,
    Warning,
    Safe,
    Unchanged,
}

impl Planned {
    /// What changes: `retention.ms 30d → 5d`; empty where nothing does.
    pub fn changes(&self) -> String {
        let changes: Vec<String> = self
            .replaced
            .clone()
            .or_else(|| self.deletion())
            .into_iter()
            .chain(SettingChange::all_shown(&self.verdict.changes))
            .collect();
        changes.join(", ")
    }

    /// What happens, where the changes of settings do not tell: a topic is created, kept or handed over.
    pub(crate) fn untold(&self) -> Option<String> {
        let finding = self.verdict.parts().finding;
        (self.attention() == Attention::Safe && (self.verdict.created || self.changes().is_empty()))
            .then(|| text::without_topic(&self.topic, &finding).to_owned())
    }

    /// The percentage of its records that a safe lowering deletes, if that is at least [`LARGE_SHARE`].
    pub(crate) fn large_share(&self) -> Option<i64> {
        let effect = self.verdict.lowering.as_deref()?;
        Some(scaled(100, effect.records, effect.of_records))
            .filter(|share| *share >= LARGE_SHARE && self.attention() == Attention::Safe)
    }

    /// `deletes the topic with 1.2 GiB`, of a deletion.
    fn deletion(&self) -> Option<String> {
        let partitions = &self.verdict.partitions;
        let bytes = self.verdict.bytes_freed();
        let about = if partitions.iter().all(|one| one.exact) {
            ""
        } else {
            "about "
        };
        self.is_deletion.then(|| match bytes {
            0 => "deletes the topic".to_owned(),
            _ => format!("deletes the topic with {about}{}", units::about_bytes(bytes)),
        })
    }

    /// Resource, manifest and what changes, in one line.
    pub fn title(&self) -> String {
        let changes = self.changes();
        let separator = if changes.is_empty() { "" } else { ": " };
        if self.written_in == WrittenIn::Flags {
            return format!("{}{separator}{changes}", self.resource);
        }
        // The overlay adds nothing to a file in its own folder.
        let overlay = self
            .overlay
            .iter()
            .find(|overlay| !Path::new(&self.file).starts_with(overlay));
        let overlay = overlay.or(self.address.iter().find(|address| **address != self.resource));
        let overlay = overlay.map_or_else(String::new, |overlay| format!(", in {overlay}"));
        format!("{} ({}{overlay}){separator}{changes}", self.resource, self.file)
    }

    pub(crate) fn attention(&self) -> Attention {
        match self.verdict.summary().0 {
            Attention::Blocked => Attention::Blocked,
            _ if self.is_deletion => Attention::Deletion,
            attention => attention,
        }
    }

    pub(crate) fn standing(&self) -> Standing {
        match self.attention() {
            Attention::Blocked if self.verdict.reason == Reason::AccessNotEnforced => Standing::NotReady,
            Attention::Blocked => Standing::Blocked,
            Attention::Deletion => Standing::Deletion,
            Attention::Warning => Standing::Warning,
            Attention::Safe => Standing::Safe,
            Attention::Unchanged => Standing::Unchanged,
        }
    }

    /// The change and what becomes of it: `orders (orders.yaml): retention.ms 30d → 3d is blocked (SlowReader)`.
    pub(crate) fn headline(&self) -> String {
        let (title, reason) = (text::escaped(&self.title()), self.reason_in_headline());
        match (self.attention(), self.verdict.summary().1) {
            (Attention::Deletion, _) if self.verdict.reason != Reason::LossAccepted => {
                format!("{title}{reason}")
            }
            (_, words) if self.is_deletion => format!("{title}, which {words}{reason}"),
            (_, words) => format!("{title} {words}{reason}"),
        }
    }

    /// In parentheses after a space.
    fn reason_in_headline(&self) -> String {
        match self.verdict.reason {
            Reason::Applied if self.verdict.broken_max_age().is_some() => {
                format!(" ({})", Reason::WorstCaseExceedsMaxAge)
            }
            Reason::Applied => String::new(),
            reason => format!(" ({reason})"),
        }
    }

    /// The message of its verdict, without the caveats that do not concern it.
    pub fn message(&self) -> String {
        let mut verdict = self.verdict.clone();
        if !caveats::concern(self) {
            verdict.retain_caveats(|caveat| !caveats::is_standing(caveat));
        }
        verdict.message
    }

    /// The advised `retention.ms`; the one in force where a stopped group leaves room for no lower one.
    pub(crate) fn retention_ms_to_choose(&self) -> Option<i64> {
        let verdict = &self.verdict;
        let has_stopped = verdict.readers.iter().any(|reader| reader.live == Some(false));
        let mut changes = verdict.changes.iter();
        let change = changes.find(|change| change.key == RETENTION_MS && change.partition.is_none());
        let in_force = change.and_then(|change| change.from.parse().ok());
        let in_force = in_force.filter(|ms| *ms >= 0 && has_stopped && verdict.reason == Reason::SlowReader);
        verdict.advised_retention_ms(&self.topic).or(in_force)
    }

    /// Whether an apply would leave the Topic not ready.
    pub(crate) fn is_refused(&self) -> bool {
        matches!(self.verdict.verdict, Outcome::Refused | Outcome::Clamped)
    }

    /// Whether it makes the plan fail, with exit code 2.
    pub(crate) fn fails(&self) -> bool {
        self.is_refused() || self.verdict.broken_max_age().is_some()
    }

    /// The reason that it fails for, else that of its verdict.
    pub fn reason(&self) -> Reason {
        match self.verdict.broken_max_age() {
            Some(_) if !self.is_refused() => Reason::WorstCaseExceedsMaxAge,
            _ => self.verdict.reason,
        }
    }

    /// A `reason` of it for people. `Applied` would say that a change which is only planned has been made.
    pub(crate) fn reason_in_words(&self, reason: Reason) -> &'static str {
        match (reason, self.attention()) {
            (Reason::Applied, Attention::Deletion) => "no known reader has unread records",
            (Reason::Applied, _) => self.verdict.label(),
            _ => reason.as_str(),
        }
    }

    /// The line of a field, else that of the document.
    pub(crate) fn line_of(&self, key: &str) -> usize {
        self.setting_lines.get(key).copied().unwrap_or(self.line).max(1)
    }

    /// The line to annotate: that of the first changed setting, else of the document.
    pub(crate) fn line_of_change(&self) -> usize {
        let mut keys = self.verdict.changes.iter().map(|change| &change.key);
        let line = keys.find_map(|key| self.setting_lines.get(key));
        line.copied().unwrap_or(self.line).max(1)
    }
}

/// `unchanged: audit, clicks and 7 more`; `None` where no Topic is unchanged.
pub fn unchanged(planned: &[Planned]) -> Option<String> {
    let unchanged = planned
        .iter()
        .filter(|one| one.attention() == Attention::Unchanged);
    let names = Vec::from_iter(unchanged.map(|one| one.resource.clone()));
    (!names.is_empty()).then(|| format!("unchanged: {}", text::first_of(names, MAX_NAMED)))
}

/// Until when the planned topics are on probation at the latest; `None` if none is.
pub fn probation(planned: &[Planned]) -> Option<String> {
    let on_probation = || {
        planned
            .iter()
            .filter(|one| one.verdict.probation_until_ms.is_some())
    };
    let until_ms = on_probation()
        .filter_map(|one| one.verdict.probation_until_ms)
        .max()?;
    if planned.len() == 1 {
        return Some(format!("on probation until {}", text::time(until_ms)));
    }
    let names = text::first_of(on_probation().map(|one| text::escaped(&one.resource)), MAX_NAMED);
    Some(format!("on probation until {}: {names}", text::time(until_ms)))
}

/// The planned topics that have something to report, the gravest first. Safe changes begin with those that delete most
/// of their topic.
pub fn listed(planned: &[Planned]) -> Vec<&Planned> {
    let mut listed = Vec::from_iter(
        planned
            .iter()
            .filter(|one| one.attention() != Attention::Unchanged),
    );
    listed.sort_by_cached_key(|one| (one.standing(), Reverse(one.large_share())));
    listed
}

/// `1 blocked`, `1 not ready`, `1 deletion`, `2 warnings`, `70 safe`, `5 unchanged`.
pub fn counts(planned: &[Planned]) -> Vec<String> {
    let mut counts: BTreeMap<Standing, usize> = BTreeMap::new();
    for one in planned {
        *counts.entry(one.standing()).or_default() += 1;
    }
    let counted = counts.into_iter().map(|(standing, count)| match standing {
        Standing::Blocked => format!("{count} blocked"),
        Standing::NotReady => format!("{count} not ready"),
        Standing::Deletion => text::plural(count, "deletion"),
        Standing::Warning => text::plural(count, "warning"),
        Standing::Safe => format!("{count} safe"),
        Standing::Unchanged => format!("{count} unchanged"),
    });
    counted.collect()
}

#[cfg(test)]
pub(super) mod examples {
    use tidemark_core::contract::{PartitionVerdict, ReaderAtRisk, ReaderKind};

    use super::*;

    /// A lowering that is refused, one that applies, and a Topic that does not change; names that need
    /// escaping.
    pub(crate) fn three() -> Vec<Planned> {
        let planned = |resource: &str, verdict, reason, message: &str| Planned {
            resource: resource.to_owned(),
            topic: resource.to_owned(),
            file: "topics/orders.yaml".to_owned(),
            line: 4,
            overlay: None,
            address: None,
            replaced: None,
            is_deletion: false,
            written_in: WrittenIn::Topic,
            setting_lines: [(RETENTION_MS.to_owned(), 9)].into(),
            verdict: Verdict::of(verdict, reason, message.to_owned()),
        };
        let change = SettingChange {
            key: RETENTION_MS.to_owned(),
            partition: None,
            from: "2592000000".to_owned(),
            to: "432000000".to_owned(),
        };
        let mut refused = planned(
            "orders",
            Outcome::Refused,
            Reason::SlowReader,
            "group <b>billing</b> | `x`, partition 0: 350 unread records (250-599) would be deleted\nsecond line",
        );
        refused.verdict.changes = vec![change.clone()];
        refused.verdict.partitions = vec![PartitionVerdict {
            partition: 0,
            log_start: 0,
            would_be_start_in_force: 0,
            would_be_start: 600,
            would_be_start_at_least: None,
            bytes_freed: 3 << 20,
            exact: true,
        }];
        refused.verdict.readers_at_risk = vec![ReaderAtRisk {
            kind: ReaderKind::Group,
            name: "<b>billing</b> | `x`".to_owned(),
            partition: 0,
            position: Some(250),
            records_at_risk: 350,
            records_at_least: None,
            behind_ms: Some(8 * 86_400_000),
            detail: None,
            certain: true,
        }];
        let mut applied = planned(
            "clicks",
            Outcome::Applied,
            Reason::Applied,
            "no reader loses a record",
        );
        applied.verdict.changes = vec![change];
        let unchanged = planned("audit", Outcome::Unchanged, Reason::Applied, "");
        vec![refused, applied, unchanged]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_title_leads_with_what_changes_and_the_sum_counts_outcomes() {
        let three = examples::three();
        assert_eq!(
            three[0].title(),
            "orders (topics/orders.yaml): retention.ms 30d → 5d"
        );
        assert_eq!(three[2].title(), "audit (topics/orders.yaml)");
        assert_eq!((three[0].line_of_change(), three[2].line_of_change()), (9, 4));
        assert_eq!(counts(&three), ["1 blocked", "1 safe", "1 unchanged"]);
    }
}
