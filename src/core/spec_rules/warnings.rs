//! What a plan says about trim, `maxAge` and compacted logs, in the same words for `tidemark plan` and admission.
use crate::contract::{
    DesiredTopic, KeptBytes, NotApplied, ObservedTrim, Outcome, PartitionConfig, SettingChange, Verdict,
    Warning,
};
use crate::decision::meant_in_seconds;
use crate::keys::effects::keeps_as_long;
use crate::keys::{CLEANUP_POLICY, RETENTION_BYTES, RETENTION_MS, SEGMENT_BYTES};
use crate::min_age::below_min_age_on;
use crate::reason::Reason;
use crate::settings::{CleanupPolicy, Overrides, SettingValues};
use crate::text;
use crate::text::short_names::ShortNames;
use crate::units::{HOUR_MS, about_bytes, show_duration_ms, show_limit_ms};

/// Readers that a sentence names.
const MAX_NAMED: usize = 3;
/// The longest name of a reader in a sentence, characters.
const MAX_NAME: usize = 32;

/// What a spec with `trim` declares about its ceiling.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeclaredCeiling {
    config: Overrides,
    partition_config: Vec<PartitionConfig>,
    /// `None` where a Kafka cluster chooses the number.
    partitions: Option<i32>,
    /// Whether `trim` is known to be declared like this already.
    is_trimmed_already: bool,
}

impl DeclaredCeiling {
    pub(super) fn new(desired: &DesiredTopic, partitions: Option<i32>, is_trimmed_already: bool) -> Self {
        Self {
            config: desired.config.clone(),
            partition_config: desired.partition_config.clone(),
            partitions,
            is_trimmed_already,
        }
    }

    /// Adds ceiling and worst case to the trim of a verdict, and warns where the change starts or alters it.
    pub(super) fn describe(&self, verdict: &mut Verdict) {
        let Some(mut trim) = verdict.trim.take() else {
            return;
        };
        let each = |key: &str| -> Option<Vec<i64>> {
            let partitions = 0..self.partitions.unwrap_or(1);
            partitions
                .map(|number| self.value(verdict, key, number))
                .collect()
        };
        let (ages, sizes) = (each(RETENTION_MS), each(RETENTION_BYTES));
        let is_unlimited = sizes.iter().flatten().any(|bytes| *bytes < 0);
        if let Some(ages) = ages {
            trim.retention_ms = ages.into_iter().filter(|ms| *ms >= 0).min();
        }
        trim.worst_case_bytes = sizes
            .zip(each(SEGMENT_BYTES))
            .filter(|_| !is_unlimited && self.partitions.is_some())
            .map(|(sizes, segments)| sizes.into_iter().chain(segments).fold(0, i64::saturating_add));
        let changes_ceiling = verdict
            .changes
            .iter()
            .any(|change| change.key.starts_with("retention."));
        if !self.is_trimmed_already {
            for finding in trim_summary(&trim) {
                verdict.add_warning(Warning::FirstTrim { finding });
            }
            let older_than_ms = trim.older_than_ms;
            verdict.add_warning(Warning::LateConsumer { older_than_ms });
        }
        if is_unlimited && (changes_ceiling || !self.is_trimmed_already) {
            verdict.add_warning(Warning::UnboundedTrim);
        }
        verdict.trim = Some(trim);
    }

    /// A number that a partition has after the apply: the one in force, if the change is blocked.
    fn value(&self, verdict: &Verdict, key: &str, partition: i32) -> Option<i64> {
        let is_blocked = matches!(verdict.verdict, Outcome::Refused | Outcome::Clamped);
        let in_force = &verdict.in_force;
        let mut changes = verdict.changes.iter();
        let change = changes.find(|change| change.key == key && change.partition.is_none());
        let value = if is_blocked {
            let own = in_force
                .partition_config
                .iter()
                .find(|own| own.partition == partition);
            let own = own.and_then(|own| Some(&own.config.get(key)?.value));
            own.or(change.map(|change| &change.from))
        } else {
            let own = self
                .partition_config
                .iter()
                .find(|own| own.partition == partition);
            let declared = own.and_then(|own| own.config.get(key)).or(self.config.get(key));
            declared.or(change.map(|change| &change.to))
        };
        let value = value.or(in_force.config.get(key).map(|inherited| &inherited.value));
        value.or(self.config.get(key))?.parse().ok()
    }
}

/// What the next trim of a plan deletes, and for whom and how long the rest is kept.
pub fn trim_summary(trim: &ObservedTrim) -> Vec<String> {
    let sum = |figures: &mut dyn Iterator<Item = i64>| figures.fold(0, i64::saturating_add);
    let records = sum(&mut trim
        .partitions
        .iter()
        .map(|one| one.start_after.saturating_sub(one.log_start)));
    let bytes = sum(&mut trim.partitions.iter().map(|one| one.bytes));
    let floor = show_duration_ms(trim.older_than_ms);
    let shown = trim.readers.iter().take(MAX_NAMED).chain(trim.slowest());
    let short = ShortNames::new(shown.map(|reader| reader.name.as_str()), MAX_NAME);
    let named = |reader: &KeptBytes| reader.kind.named(&short.shorten(&reader.name));
    let size = match bytes == 0 || trim.sizes_unknown {
        true => String::new(),
        false => format!(" ({})", trim.amount(bytes)),
    };
    let mut first = match records {
        ..=0 => format!("trim after {floor} deletes nothing now"),
        1 => format!("trim after {floor} deletes 1 record{size} that every counted reader has read"),
        _ => format!("trim after {floor} deletes {records} records{size} that every counted reader has read"),
    };
    if let Some(freed @ 1..) = trim.freed_bytes {
        first.push_str(&format!(
            ", which frees at least {} of each replica",
            about_bytes(freed)
        ));
    }
    if let Some(slowest) = trim.slowest() {
        let kept = trim.amount(slowest.bytes);
        first.push_str(&format!(", and keeps {kept} for {}", named(slowest)));
    }
    let names = text::first_of(trim.readers.iter().map(named), MAX_NAMED);
    let readers = (!trim.readers.is_empty()).then(|| format!("counted readers: {names}"));
    let age = trim
        .retention_ms
        .map(|ms| format!("unread records stay for up to {}", show_limit_ms(ms)));
    let worst_case = trim.worst_case_bytes.map(|bytes| {
        let copies = if trim.exact { "" } else { " for each replica" };
        format!("worst-case size {}{copies}", about_bytes(bytes))
    });
    let second: Vec<String> = [readers, age, worst_case].into_iter().flatten().collect();
    let obstacle = (!trim.is_active() || trim.is_kept_for_gone_reader)
        .then(|| format!("{} ({})", trim.message, trim.reason));
    let sentences = [first, second.join("; ")].into_iter().chain(obstacle);
    sentences.filter(|sentence| !sentence.is_empty()).collect()
}

/// Warns of a `maxAge` that is not kept, and says so where it was not checked.
pub(super) fn describe_max_age(topic: &str, verdict: &mut Verdict) {
    let Some(found) = verdict.max_age.as_deref().filter(|found| !found.is_ok()) else {
        return;
    };
    let message = text::without_topic(topic, &found.message).to_owned();
    if matches!(found.reason, Reason::WorstCaseExceedsMaxAge | Reason::Overdue) {
        verdict.add_warning(Warning::MaxAgeExceeded { finding: message });
    } else {
        verdict.add_not_checked(format!("maxAge ({message})"));
    }
}

/// The warning of a new `minAge` that looks like days without a unit, or like months.
pub(super) fn brief_min_age(before_ms: Option<i64>, after_ms: Option<i64>) -> Option<Warning> {
    let ms = after_ms.filter(|ms| *ms < 3 * HOUR_MS && after_ms != before_ms)?;
    Some(Warning::BriefMinAge { ms })
}

/// The warning of a `retention.ms` that looks like days, hours or seconds without a unit. An edit gets such warnings from
/// the guard, which a new topic does not pass.
pub(super) fn odd_retention(desired: &DesiredTopic) -> Option<Warning> {
    let of_partitions = desired.partition_config.iter().map(|own| &own.config);
    let all = std::iter::once(&desired.config).chain(of_partitions);
    let mut limits = all.filter_map(|config| config.number(RETENTION_MS));
    limits.find_map(|ms| match ms {
        ..=0 => None,
        1..1_000 => Some(Warning::BriefRetention { ms }),
        _ => meant_in_seconds(RETENTION_MS, ms),
    })
}

/// The finding where a change passes, and yet leaves a `retention.ms` below `minAge`.
pub(super) fn unkept_min_age(min_age_ms: Option<i64>, verdict: &Verdict) -> Option<NotApplied> {
    if matches!(verdict.verdict, Outcome::Refused | Outcome::Clamped) {
        return None;
    }
    below_min_age_on(min_age_ms, verdict.partition_count, |partition, key| {
        let changed_on = |scope: Option<i32>| {
            let mut changes = verdict.changes.iter();
            Some(
                changes
                    .find(|change| change.key == key && change.partition == scope)?
                    .to
                    .as_str(),
            )
        };
        let mut overrides = verdict.in_force.partition_config.iter();
        let inherits = !overrides.any(|own| own.partition == partition && own.config.contains_key(key));
        changed_on(Some(partition))
            .or(changed_on(None).filter(|_| inherits))
            .or(verdict.in_force.value_on(partition, key))
    })
}

/// Whether a change that passes raises the `retention.ms` of the topic.
pub(super) fn raises_retention(verdict: &Verdict) -> bool {
    let mut changes = verdict.changes.iter();
    changes.any(|SettingChange { key, from, to, .. }| {
        key == RETENTION_MS && keeps_as_long(key, Some(from), Some(to))
    })
}

/// Whether a partition is compacted after the apply that has this verdict.
pub(super) fn is_compacted_after(verdict: &Verdict) -> bool {
    let changes = verdict.changes.iter();
    let mut policies = changes.filter(|change| change.key == CLEANUP_POLICY);
    let ends_compaction =
        verdict.verdict == Outcome::Applied && policies.clone().any(|change| change.partition.is_none());
    policies.any(|change| CleanupPolicy::parse(&change.to).compact)
        || (verdict.has_gaps() && !ends_compaction)
}

/// Marks losses on a compacted log as upper bounds: only one of the offsets that a reader loses there is
/// known to be a record.
pub(super) fn bound_losses(verdict: &mut Verdict) {
    if !verdict.has_gaps() || verdict.readers_at_risk.is_empty() {
        return;
    }
    verdict.add_sentence("The log is compacted, so numbers of records are upper bounds");
    for reader in &mut verdict.readers {
        reader.records_at_least = reader.records_at_least.min(1);
    }
    for reader in verdict.readers_at_risk.iter_mut().filter(|reader| reader.certain) {
        reader.records_at_least = Some(reader.records_at_least.unwrap_or(reader.records_at_risk).min(1));
    }
}
