//! `--ignore-group`, `--readers` and their like in a plan. They are defaults, as `spec.readers` of a KafkaCluster
//! is: groups are added, and a single value of the manifest wins, then that of a flag, then that of the file.
//!
//! The operator does not see them, so a Topic that passes only because of them says so.

use tidemark_core::contract::{Audience, Outcome, ReadersPolicy, Remedy, Verdict};
use tidemark_core::reason::Reason;
use tidemark_core::spec_rules;
use tidemark_kafka::register::Register;
use tidemark_resource::accepted_loss::AcceptedLoss;
use tidemark_resource::reader_rules::ReaderRules;

use super::planner::Planner;
use crate::flags::readers::ReaderFlags;
use crate::flags::rules::{self, RulesFile};
use crate::plan::declared::{Declared, Origin};
use crate::plan::input::{PlanInput, PlanItem};
use crate::plan::planned::Planned;

/// What the command line says about readers.
#[derive(Debug)]
pub struct GivenReaders<'a> {
    flags: &'a ReaderFlags,
    rules: Option<ReaderRules>,
}

impl<'a> GivenReaders<'a> {
    /// # Errors
    /// The file cannot be read, or is invalid.
    pub fn read(flags: &'a ReaderFlags, file: &RulesFile) -> anyhow::Result<Self> {
        Ok(Self {
            flags,
            rules: file.read()?,
        })
    }

    /// Names the patterns of the file that match neither these topics nor those of the input.
    pub(crate) async fn note_unmatched(
        &self,
        input: &PlanInput,
        topics: impl Future<Output = Option<Vec<String>>>,
    ) {
        let planned = input.items.iter().flat_map(PlanItem::topics).map(str::to_owned);
        self.note_unmatched_by(async { Some(topics.await?.into_iter().chain(planned).collect()) })
            .await;
    }

    /// Names the patterns of the file that match none of these topics.
    pub(crate) async fn note_unmatched_by(&self, topics: impl Future<Output = Option<Vec<String>>>) {
        if let Some(rules) = &self.rules {
            rules::note_unmatched(rules.policies(), topics).await;
        }
    }

    /// Names each `--ignore-group` that has left no reader out of these verdicts, if they have checked any.
    pub(crate) fn note_unmatched_groups(&self, planned: &[Planned]) {
        if planned
            .iter()
            .any(|one| one.verdict.readers_checked > 0 && one.verdict.verdict != Outcome::Unchanged)
        {
            let ignored = planned.iter().flat_map(|one| &one.verdict.ignored);
            self.flags
                .ignored
                .note_unmatched(ignored.map(|reader| reader.group.as_str()));
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.flags.is_empty() && self.rules.is_none()
    }

    /// The register of a Kafka cluster, unread.
    pub(crate) fn register(&self) -> Register {
        self.flags.published.register()
    }

    pub(crate) fn rules(&self) -> Option<&ReaderRules> {
        self.rules.as_ref()
    }

    /// `policy` with the groups added, and with the single values replaced by those that are given. `change`
    /// is what the file may accept a loss for.
    pub fn over(
        &self,
        topic: &str,
        mut policy: ReadersPolicy,
        change: Option<&AcceptedLoss>,
    ) -> ReadersPolicy {
        if let Some(rules) = &self.rules {
            policy = rules.policies().over(topic, policy);
            if change.is_some_and(|change| rules.accepts(topic, change)) {
                policy.accept_loss();
            }
        }
        self.flags.over(policy)
    }

    pub(super) fn applied_to(&self, declared: &Declared, change: &AcceptedLoss) -> Declared {
        let name = declared.topic.topic_name();
        let own = &declared.desired.readers;
        // The apply of a Topic is guarded, and would block what a plan had accepted.
        let change = (declared.origin != Origin::Topic).then_some(change);
        let mut readers = self.over(name, own.clone(), change);
        readers.headroom_ms = own.headroom_ms.or(readers.headroom_ms);
        let mut flagged = declared.clone();
        let spec = flagged.topic.spec.readers.get_or_insert_default();
        let in_file = self
            .rules
            .as_ref()
            .is_some_and(|rules| rules.defaults_for(name).readers.when_none.is_some());
        if in_file || self.flags.when_none().is_some() {
            readers.when_none = *spec.when_none.get_or_insert(readers.when_none);
        }
        flagged.desired.readers = readers;
        flagged
    }

    /// Words a verdict for the command line. It names the entry of a file that would lift it, if there is a file or nothing else would lift it.
    pub(crate) fn offer_with_file(&self, topic: &str, change: &AcceptedLoss, verdict: &mut Verdict) {
        if self.rules.is_some() || verdict.reason == Reason::CompactedData {
            offer(topic, change, verdict);
        } else {
            verdict.rename_fields_for(Audience::Flags);
        }
    }
}

fn offer(topic: &str, change: &AcceptedLoss, verdict: &mut Verdict) {
    verdict.rename_fields_for(Audience::Flags);
    if AcceptedLoss::can_lift(verdict) {
        let (topic, change) = (topic.to_owned(), change.to_string());
        verdict.add_next_step(Remedy::AcceptLossInFile { topic, change });
    }
}

/// A planner that checks with the flags.
pub struct WithReaderFlags<'a, P> {
    pub planner: &'a P,
    pub given: &'a GivenReaders<'a>,
    /// Whether this command applies the Topics too, so that the flags count for that.
    pub is_applied_with_flags: bool,
}

/// The acceptance that also names each setting which the change removes: `retention.ms=default segment.ms=3600000`.
fn readable_accepted_loss(declared: &Declared, verdict: &Verdict) -> AcceptedLoss {
    let mut config = declared.desired.config.clone();
    for change in &verdict.changes {
        config
            .entry(change.key.clone())
            .or_insert_with(|| "default".to_owned());
    }
    AcceptedLoss::of_settings(&config)
}

impl<P: Planner> WithReaderFlags<'_, P> {
    /// The verdict with the flags, and the acceptance that is to be offered for it. If the file has that one, the loss is
    /// accepted.
    async fn flagged(&self, declared: &Declared) -> anyhow::Result<(Verdict, AcceptedLoss)> {
        let Self { planner, given, .. } = self;
        let change = AcceptedLoss::of_settings(&declared.desired.config);
        let mut verdict = planner.declared(&given.applied_to(declared, &change)).await?;
        let change = readable_accepted_loss(declared, &verdict);
        let accepts = |rules: &ReaderRules| rules.accepts(declared.topic.topic_name(), &change);
        if AcceptedLoss::can_lift(&verdict) && given.rules.as_ref().is_some_and(accepts) {
            verdict = planner.declared(&given.applied_to(declared, &change)).await?;
        }
        Ok((verdict, change))
    }
}

impl<P: Planner> Planner for WithReaderFlags<'_, P> {
    const PLANS_AT_A_TIME: usize = P::PLANS_AT_A_TIME;

    async fn declared(&self, declared: &Declared) -> anyhow::Result<Verdict> {
        if matches!(declared.origin, Origin::Terraform(_)) {
            let (mut verdict, change) = self.flagged(declared).await?;
            offer(declared.topic.topic_name(), &change, &mut verdict);
            return Ok(verdict);
        }
        let plain = self.planner.declared(declared).await?;
        // A trim, or a limit in force, can be below `minAge` although no setting changes.
        let has_min_age = || {
            self.given
                .over(declared.topic.topic_name(), ReadersPolicy::default(), None)
                .min_age_ms
                .is_some()
        };
        // A command trims whether or not a setting changes.
        let trims = self.is_applied_with_flags && declared.desired.trim.is_some();
        if self.given.is_empty() || (plain.verdict == Outcome::Unchanged && !has_min_age() && !trims) {
            return Ok(plain);
        }
        let (flagged, _) = self.flagged(declared).await?;
        if trims || (self.is_applied_with_flags && plain.verdict != Outcome::Unchanged) {
            let changes = plain.changes;
            return Ok(Verdict { changes, ..flagged });
        }
        Ok(compared(flagged, plain, declared))
    }

    async fn deleted(&self, deleted: &Declared) -> anyhow::Result<Verdict> {
        let change = AcceptedLoss::of_deletion();
        let with_flags = self.given.applied_to(deleted, &change);
        if matches!(deleted.origin, Origin::Terraform(_)) {
            let mut verdict = self.planner.deleted(&with_flags).await?;
            offer(deleted.topic.topic_name(), &change, &mut verdict);
            return Ok(verdict);
        }
        let plain = self.planner.deleted(deleted).await?;
        if self.given.is_empty() || plain.verdict == Outcome::Unchanged {
            return Ok(plain);
        }
        let mut flagged = self.planner.deleted(&with_flags).await?;
        if self.planner.stores_readers() && flagged.verdict == Outcome::Refused {
            flagged.add_not_checked(
                "the flags that leave readers out; a deletion goes by the spec.readers of its Topic",
            );
        }
        Ok(compared(flagged, plain, deleted))
    }

    fn cannot_plan(&self, item: &PlanItem) -> Option<String> {
        self.planner.cannot_plan(item)
    }
}

/// The verdict with the flags, and the changes without them: a flag changes no Topic.
fn compared(mut flagged: Verdict, plain: Verdict, manifest: &Declared) -> Verdict {
    let passes = |verdict: &Verdict| matches!(verdict.verdict, Outcome::Applied | Outcome::Unchanged);
    // What another operator applies, no guard blocks.
    if passes(&flagged) && !passes(&plain) && manifest.origin == Origin::Topic {
        let warning = format!(
            "it passes only with the flags on readers; an apply reports {} unless spec.readers of the Topic, or of its \
             KafkaCluster, says the same",
            plain.reason
        );
        flagged.add_warning(warning);
    }
    if let (Some(with_flags), Some(applied)) = (&flagged.trim, &plain.trim)
        && with_flags.readers != applied.readers
        && let Some(sentence) = spec_rules::trim_summary(applied).first()
    {
        let warning = format!("an apply does not see the flags on readers; without them, {sentence}");
        flagged.add_warning(warning);
    }
    if passes(&flagged) && plain.verdict == Outcome::Unchanged {
        return plain;
    }
    flagged.changes = plain.changes;
    flagged
}
