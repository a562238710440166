//! The input of a plan: the items to evaluate, and the notes on the rest.
use std::collections::BTreeMap;

use tidemark_core::contract::{Outcome, ReadersPolicy, SettingChange, Verdict, WhenNone};
use tidemark_core::decision::PUBLISHED_RULES;
use tidemark_core::reason::Reason;
use tidemark_core::text;
use tidemark_operator::backend::kafka::manifests::ManifestVersion;
use tidemark_operator::preview;

use super::declared::{Declared, EarlierVersion, ManifestError, Origin, UNKNOWN_NAME};
use super::defaults::DefaultsChange;
use super::planned::{Planned, WrittenIn};

/// A topic to plan.
#[derive(Debug)]
pub enum PlanItem {
    /// The topic is declared like this.
    Declared(Declared),
    /// Its resource is deleted, which was declared like this.
    Deleted(Declared),
    /// Its resource stays, and yet it is deleted.
    Replaced(Declared, TopicReplacement),
    /// The change does nothing to its records.
    Settled(Declared, Box<Verdict>),
}

/// What follows the deletion of a topic that is replaced.
#[derive(Debug)]
pub struct TopicReplacement {
    /// For a title: `deleted and comes back empty`.
    pub effect: String,
    /// Why, as a clause.
    pub cause: String,
    /// The topic that is created, as far as it is known.
    pub created: Option<Box<Declared>>,
    /// The step that keeps the topic, where its deletion cannot be meant. It replaces all other advice.
    pub way_out: Option<String>,
}

impl TopicReplacement {
    /// A topic of the same name is created.
    pub(crate) fn comes_back_empty(cause: impl Into<String>, created: Option<Declared>) -> Self {
        Self {
            effect: "deleted and comes back empty".to_owned(),
            cause: cause.into(),
            created: created.map(Box::new),
            way_out: None,
        }
    }

    /// Without a full stop.
    pub fn sentence(&self) -> String {
        format!("The topic is {}, because {}", self.effect, self.cause)
    }
}

impl PlanItem {
    pub fn settled(declared: Declared, outcome: Outcome, message: String) -> Self {
        Self::Settled(declared, Box::new(Verdict::of(outcome, Reason::Applied, message)))
    }

    pub fn manifest(&self) -> &Declared {
        let (Self::Declared(manifest)
        | Self::Deleted(manifest)
        | Self::Replaced(manifest, _)
        | Self::Settled(manifest, _)) = self;
        manifest
    }

    /// The topics that its verdict depends on.
    pub fn topics(&self) -> impl Iterator<Item = &str> {
        let manifest = self.manifest();
        let earlier = match &manifest.earlier {
            EarlierVersion::Was(earlier) => Some(&**earlier),
            EarlierVersion::Unknown | EarlierVersion::Absent => None,
        };
        let created = match self {
            Self::Replaced(_, replacement) => replacement.created.as_deref(),
            _ => None,
        };
        let all = [Some(manifest), earlier, created].into_iter().flatten();
        all.map(|declared| declared.topic.topic_name())
            .filter(|name| *name != UNKNOWN_NAME)
    }

    /// Whether its verdict depends on storage. Of Terraform it always does: the cluster may be the wrong one.
    pub fn needs_check(&self) -> bool {
        match self {
            Self::Deleted(deleted) => preview::kept(&deleted.topic).is_none(),
            Self::Settled(settled, _) => matches!(settled.origin, Origin::Terraform(_)),
            Self::Declared(_) | Self::Replaced(..) => true,
        }
    }

    /// The error of a Topic that is valid and has no verdict.
    pub fn error(&self, why: &str) -> ManifestError {
        let Declared {
            topic, file, line, ..
        } = self.manifest();
        ManifestError::not_planned(file, *line, &preview::owner(topic).name, why)
    }

    pub fn planned(&self, mut verdict: Verdict) -> Planned {
        let manifest = self.manifest();
        verdict.advise(manifest.topic.topic_name(), manifest.origin != Origin::Topic);
        let (line, setting_lines) = match self {
            Self::Declared(declared) => (declared.line, declared.setting_lines.clone()),
            Self::Replaced(replaced, _) => (replaced.line, BTreeMap::new()),
            Self::Deleted(_) | Self::Settled(..) => (0, BTreeMap::new()),
        };
        Planned {
            address: manifest.address.as_deref().map(text::name),
            resource: preview::owner(&manifest.topic).name,
            topic: manifest.topic.topic_name().to_owned(),
            file: manifest.file.clone(),
            line,
            overlay: manifest.overlay.clone(),
            replaced: match self {
                Self::Replaced(_, replacement) => Some(replacement.effect.clone()),
                _ => None,
            },
            is_deletion: match self {
                Self::Deleted(_) | Self::Replaced(..) => {
                    verdict.verdict != Outcome::Unchanged && preview::kept(&manifest.topic).is_none()
                }
                Self::Declared(_) | Self::Settled(..) => false,
            },
            written_in: match manifest.origin {
                Origin::Topic => WrittenIn::Topic,
                Origin::KafkaTopic => WrittenIn::KafkaTopic,
                Origin::Terraform(_) => WrittenIn::Terraform,
            },
            setting_lines,
            verdict: match manifest.is_sensitive {
                true => without_values(manifest.topic.topic_name(), verdict),
                false => verdict,
            },
        }
    }
}

/// A verdict with its outcome and its readers, and without any value of a setting or sentence that may have one.
fn without_values(topic: &str, verdict: Verdict) -> Verdict {
    const HIDDEN: &str = "(sensitive)";
    let finding = format!("{topic}: its settings are not shown, because the plan marks some as sensitive");
    let mut bare = match verdict
        .broken_max_age()
        .filter(|_| verdict.verdict != Outcome::Refused)
    {
        Some(_) => Verdict::blocked(Reason::WorstCaseExceedsMaxAge, finding),
        None => Verdict::of(verdict.verdict, verdict.reason, finding),
    };
    if !verdict.readers.is_empty() {
        let finding = std::mem::take(&mut bare.explanation.finding);
        bare.restate(format!("{topic}: readers would lose unread records"));
        bare.explanation.sums_up_readers = true;
        bare.add_sentence(&finding);
    }
    for step in verdict.next_steps_without_limits() {
        bare.add_next_step(step);
    }
    if !verdict.warnings.is_empty() || verdict.endangered_reader().is_some() {
        bare.add_warning("the check has a warning that would show them".to_owned());
    }
    if verdict.lacks_published_rules() {
        bare.add_not_checked(PUBLISHED_RULES);
    }
    if verdict.has_unchecked_setting() {
        bare.add_not_checked("what one of its settings deletes");
    } else if !verdict.not_checked.is_empty() {
        bare.add_caveat("The check has left something out; without sensitive values it says what");
    }
    let changes = verdict.changes.into_iter().map(|change| SettingChange {
        from: HIDDEN.to_owned(),
        to: HIDDEN.to_owned(),
        ..change
    });
    Verdict {
        changes: changes.collect(),
        readers_checked: verdict.readers_checked,
        readers: verdict.readers,
        more_readers: verdict.more_readers,
        partitions: verdict.partitions,
        created: verdict.created,
        topic_id: verdict.topic_id,
        ..bare
    }
}

/// Something that may bear on topics, and is not checked.
#[derive(Debug, Clone)]
pub struct PlanNote {
    /// What a heading calls it.
    pub name: String,
    pub sentence: String,
    /// Whether `--strict` accepts it: `--selector` left it out, or the change removes it.
    pub passes_strict: bool,
    /// Whether it is about defaults of brokers. It goes if the plan checks those.
    pub is_about_defaults: bool,
}

impl PlanNote {
    pub fn new(name: &str, sentence: String) -> Self {
        Self {
            name: name.to_owned(),
            sentence,
            passes_strict: false,
            is_about_defaults: false,
        }
    }

    /// `PLACE: NAME is not checked: WHY`.
    pub(crate) fn not_checked(place: &str, name: &str, why: &str) -> Self {
        Self::new(name, format!("{place}: {name} is not checked: {why}"))
    }
}

/// What is asked about, and what is to be said of the rest.
#[derive(Debug, Default)]
pub struct PlanInput {
    pub items: Vec<PlanItem>,
    pub errors: Vec<ManifestError>,
    pub notes: Vec<PlanNote>,
    /// About the KafkaClusters that protect less after the change.
    pub warnings: Vec<String>,
    /// On the change as a whole: sentences without a full stop.
    pub remarks: Vec<String>,
    pub defaults: Option<DefaultsChange>,
    /// By topic, the readers that its manifest declares, changed or not. They count for the defaults.
    pub declared_readers: BTreeMap<String, ReadersPolicy>,
    /// With a base, the selected Topics that have rules to publish, changed or not.
    pub with_rules: Vec<Declared>,
}

impl PlanInput {
    /// Adds to [`Self::declared_readers`], of a Kafka cluster. Of two manifests of a topic, the stricter counts.
    pub(crate) fn note_readers(&mut self, Declared { topic, desired, .. }: &Declared) {
        let readers = ManifestVersion { topic, desired }.readers();
        let known = self.declared_readers.entry(topic.topic_name().to_owned());
        known
            .and_modify(|known| *known = known.clone().stricter(&readers))
            .or_insert(readers);
    }

    /// Gives `readers.whenNone` the default that it has on a Kafka cluster.
    pub(crate) fn refuse_without_readers(&mut self) {
        for item in &mut self.items {
            if let PlanItem::Declared(declared) = item {
                let own = declared
                    .topic
                    .spec
                    .readers
                    .as_ref()
                    .and_then(|readers| readers.when_none);
                declared.desired.readers.when_none = own.unwrap_or(WhenNone::Refuse);
            }
        }
    }

    /// Whether there is nothing to ask, because no manifest is valid.
    pub(crate) fn has_only_errors(&self) -> bool {
        self.items.is_empty() && self.defaults.is_none() && !self.errors.is_empty()
    }
}
