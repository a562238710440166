//! What a plan is asked, and what is said of the rest.
use std::collections::BTreeMap;

use tidemark_core::contract::{Outcome, Verdict};
use tidemark_core::reason::Reason;
use tidemark_operator::preview;

use super::declared::{Declared, EarlierVersion, ManifestError, Origin, UNKNOWN_NAME};
use super::planned::{Planned, WrittenIn};

/// A topic to plan.
#[derive(Debug)]
pub enum Question {
    /// It is declared like this.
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
}

impl TopicReplacement {
    pub const COMES_BACK_EMPTY: &str = "deleted and comes back empty";

    /// Without a full stop.
    pub fn sentence(&self) -> String {
        format!("The topic is {}, because {}", self.effect, self.cause)
    }
}

impl Question {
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
        let message = format!("{} is not planned: {why}", preview::owner(topic).name);
        ManifestError::new(file, *line, message)
    }

    pub fn planned(&self, verdict: Verdict) -> Planned {
        let manifest = self.manifest();
        let (line, setting_lines) = match self {
            Self::Declared(declared) => (declared.line, declared.setting_lines.clone()),
            Self::Replaced(replaced, _) => (replaced.line, BTreeMap::new()),
            Self::Deleted(_) | Self::Settled(..) => (0, BTreeMap::new()),
        };
        let resource = preview::owner(&manifest.topic).name;
        Planned {
            address: matches!(manifest.origin, Origin::Terraform(_)).then(|| resource.clone()),
            resource,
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
            verdict,
        }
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
}

impl PlanNote {
    pub fn new(name: &str, sentence: String) -> Self {
        Self {
            name: name.to_owned(),
            sentence,
            passes_strict: false,
        }
    }
}

/// What is asked about, and what is to be said of the rest.
#[derive(Debug, Default)]
pub struct Subject {
    pub questions: Vec<Question>,
    pub errors: Vec<ManifestError>,
    pub notes: Vec<PlanNote>,
}

impl Subject {
    /// Whether there is nothing to ask, because no manifest is valid.
    pub fn has_only_errors(&self) -> bool {
        self.questions.is_empty() && !self.errors.is_empty()
    }
}
