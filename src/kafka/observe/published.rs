//! What the register says of the topics of a poll, and what that adds to a policy. Pure.
//!
//! An entry allows nothing. Its `minAge` and its readers keep records, but none of those readers satisfies `whenNone` or
//! starts trim, and nothing that it says is ignored or accepted.
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

use tidemark_core::contract::{NotApplied, Outcome, Owner, ReadersPolicy, TrimPolicy, Verdict};
use tidemark_core::decision::PUBLISHED_RULES;
use tidemark_core::failpoints::defences::Defence;
use tidemark_core::names::REGISTER_TOPIC;
use tidemark_core::reason::Reason;
use tidemark_core::retention::{Reader, is_lasting_reader};
use tidemark_core::survey::{ResourceKind, SurveyProblem, TopicSurvey};
use tidemark_core::text;
use tidemark_core::units::show_duration_ms;

use super::state::ClusterState;
use crate::register::entry::Flaw;
use crate::register::{ReadOutcome, TopicEntry};

/// The rules that one sentence names.
const MAX_NAMED: usize = 5;
/// The last resort for a register.
const RENEW: &str =
    "delete that topic, and running managers and the next `tidemark apply -f` publish their rules again";

/// The entry of one writer for a topic of a poll.
#[derive(Debug, Clone)]
pub(crate) struct Publication {
    pub entry: Arc<TopicEntry>,
    /// Whether its writer has a recent heartbeat.
    pub is_live: bool,
    /// Whether this process has a resource of the same name, and the writer has ended, so that it is its successor.
    pub is_replaced: bool,
    /// Its readers that count where the cluster does not show them.
    pub gone: Vec<Reader>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct PublishedTopic {
    pub publications: Vec<Publication>,
    /// Why these are not all of its entries, or not all of each.
    pub flaw: Option<Flaw>,
}

/// What other processes have published. It is empty where the register is not read.
#[derive(Debug, Clone, Default)]
pub struct Published {
    pub(crate) topics: BTreeMap<Arc<str>, PublishedTopic>,
    /// How the last read of the register has ended, if there was one.
    pub(crate) last_read: Option<ReadOutcome>,
    /// Whether the register counts, and no read has shown what it holds.
    pub(crate) is_unknown: bool,
    /// Whether a manager has read it, which has no flags.
    pub(crate) is_for_manager: bool,
    /// The entries that a command was told to leave out. They are only named.
    pub(crate) overridden: BTreeMap<Arc<str>, PublishedTopic>,
}

impl Published {
    pub(crate) fn of(&self, topic: &str) -> &[Publication] {
        self.topics.get(topic).map_or(&[], |found| &found.publications)
    }

    /// The entry of a running process that manages a topic. One that is not paused goes first.
    pub fn manager(&self, topic: &str) -> Option<&TopicEntry> {
        let live = self
            .of(topic)
            .iter()
            .filter(|one| one.is_live && !one.entry.is_rules_only);
        live.map(|one| &*one.entry)
            .min_by_key(|entry| entry.resource.paused)
    }

    /// Whether a running process makes the changes of a topic itself, and watches its readers after them.
    pub(crate) fn is_watched(&self, topic: &str) -> bool {
        let resource = self.manager(topic).map(|entry| &entry.resource);
        resource.is_some_and(|resource| !resource.paused && resource.kind != ResourceKind::KafkaTopic)
    }

    /// The acceptances of a loss that any writer has used up on a topic. No flag makes them new again.
    pub fn spent_acceptances(&self, topic: &str) -> Vec<String> {
        let topics = self
            .topics
            .get(topic)
            .into_iter()
            .chain(self.overridden.get(topic));
        let entries = topics.flat_map(|topic| &topic.publications);
        Vec::from_iter(entries.flat_map(|one| one.entry.spec.spent_acceptances.iter().cloned()))
    }

    /// Why a rule of a topic may be missing, and what to do. Nothing of that topic may be deleted then.
    pub(crate) fn doubt(&self, topic: &str) -> Option<String> {
        if Defence::Register.is_removed() {
            return None;
        }
        let (why, cure) = if self.is_unknown {
            let why = self
                .failure()
                .unwrap_or_else(|| format!("{REGISTER_TOPIC} has not been read yet"));
            (why, format!("If that does not pass, {RENEW}"))
        } else {
            let flaw = self.topics.get(topic)?.flaw?;
            let cure = match flaw {
                Flaw::NotUnderstood | Flaw::TooLarge => {
                    format!("{} removes it", withdrawal(topic, " --unreadable"))
                }
                Flaw::TooManyWriters => format!(
                    "{} lists them, and asks before it removes them",
                    withdrawal(topic, "")
                ),
                Flaw::OverBudget => format!("To make room, {RENEW}"),
            };
            (format!("{REGISTER_TOPIC} has for this topic {flaw}"), cure)
        };
        let flag = if self.is_for_manager {
            ""
        } else {
            "; --ignore-published lets one command go without the published rules"
        };
        Some(format!("a rule may be missing, because {why}. {cure}{flag}"))
    }

    /// Why the last read has failed or was denied.
    fn failure(&self) -> Option<String> {
        match self.last_read.as_ref()? {
            ReadOutcome::Denied(error) | ReadOutcome::Failed(error) => {
                Some(format!("{REGISTER_TOPIC} cannot be read: {error}"))
            }
            ReadOutcome::Read | ReadOutcome::Absent | ReadOutcome::NoTopics => None,
        }
    }

    /// Whether the last read has come to the end.
    pub(crate) fn is_current(&self) -> bool {
        matches!(self.last_read, Some(ReadOutcome::Read | ReadOutcome::Absent))
    }

    /// What a survey of these topics cannot show.
    pub(crate) fn problem(&self, topics: &[Arc<str>]) -> Option<SurveyProblem> {
        let in_doubt = |topic: &Arc<str>| {
            let doubt = self.doubt(topic)?;
            Some(if self.is_unknown {
                doubt
            } else {
                format!("{topic}: {doubt}")
            })
        };
        let doubt = topics.iter().find_map(in_doubt).map(SurveyProblem::Unknown);
        doubt.or_else(|| Some(SurveyProblem::unread_register(&self.failure()?)))
    }

    /// Names the manager of a surveyed topic.
    pub(crate) fn describe(&self, topic: &mut TopicSurvey) {
        let Some(entry) = self.manager(&topic.name) else {
            return;
        };
        topic.managed_by = Some(entry.resource.clone());
        topic.declared_spec = Some(entry.spec.clone());
        if !entry.resource.paused {
            topic.trim_older_than_ms = entry.trim_older_than_ms;
            if let Some(disk) = &mut topic.disk {
                disk.is_declared = true;
            }
        }
    }
}

impl TopicEntry {
    /// What it protects, as a list.
    pub fn in_words(&self) -> String {
        let readers = &self.readers;
        let bounded = readers
            .position_bounds
            .iter()
            .flat_map(|bounds| &bounds.groups)
            .map(|group| &group.name);
        let names = readers
            .positions
            .iter()
            .map(|position| &position.group)
            .chain(bounded);
        let names = BTreeSet::from_iter(names.chain(readers.uncommitted.iter().map(|reader| &reader.name)));
        let mut parts = in_words(&self.rules());
        parts.extend(
            names
                .into_iter()
                .map(|name| format!("the last position of {}", text::name(name))),
        );
        parts.extend(self.probation.as_ref().map(|_| "a probation".to_owned()));
        if parts.is_empty() {
            "no rules".to_owned()
        } else {
            text::first_of(parts, MAX_NAMED)
        }
    }
}

impl Publication {
    /// `KafkaCluster tidemark/prod has published minAge 30d for Topic shop/orders`.
    fn publishes(&self, rules: Vec<String>) -> String {
        let TopicEntry { writer, resource, .. } = &*self.entry;
        let state = if self.is_live || self.entry.is_rules_only {
            ""
        } else {
            ", which sends no heartbeat,"
        };
        let rules = text::first_of(rules, MAX_NAMED);
        format!("{writer}{state} has published {rules} for {resource}")
    }
}

/// A policy with what the register adds to it.
#[derive(Debug)]
pub struct Protection<'a> {
    pub policy: Cow<'a, ReadersPolicy>,
    own: &'a ReadersPolicy,
    owner: Option<&'a Owner>,
    topic: &'a str,
    published: &'a Published,
    /// Whether the entry of a running manager binds its own resource too.
    yields_to_running: bool,
}

/// The resource whose new version a policy is.
#[derive(Debug, Clone, Copy)]
pub enum Successor<'a> {
    None,
    /// This process applies the resource, and replaces no entry of a running manager.
    Applied(&'a Owner),
    /// Whoever manages the resource will apply it.
    Planned(&'a Owner),
}

impl<'a> From<Option<&'a Owner>> for Successor<'a> {
    fn from(owner: Option<&'a Owner>) -> Self {
        owner.map_or(Self::None, Self::Planned)
    }
}

impl ClusterState {
    /// The policy `own` of a topic with the published rules. Those of the `successor` are left out, because `own` is
    /// its new version. So are the readers that `own` ignores.
    pub fn protection<'a>(
        &'a self,
        topic: &'a Arc<str>,
        own: &'a ReadersPolicy,
        successor: impl Into<Successor<'a>>,
    ) -> Protection<'a> {
        let (owner, is_applied) = match successor.into() {
            Successor::None => (None, false),
            Successor::Applied(owner) => (Some(owner), true),
            Successor::Planned(owner) => (Some(owner), false),
        };
        let mut protection = Protection {
            policy: Cow::Borrowed(own),
            own,
            owner,
            topic,
            published: &self.published,
            yields_to_running: is_applied || self.published.is_for_manager,
        };
        let added = Vec::from_iter(
            self.published
                .of(topic)
                .iter()
                .filter_map(|one| protection.added_by(one)),
        );
        if added.is_empty() {
            return protection;
        }
        let shown = self.shown_readers(topic);
        let lasting = shown
            .iter()
            .filter(|reader| is_lasting_reader(reader.kind, &reader.name, reader.has_come_back));
        let lasting = HashSet::<&str>::from_iter(lasting.map(|reader| &*reader.name));
        let mut policy = own.clone();
        for mut rules in added {
            let (required, published) = (std::mem::take(&mut rules.required), policy.published_mut());
            published.groups.extend(
                required
                    .iter()
                    .filter(|group| !lasting.contains(group.as_str()))
                    .cloned(),
            );
            published.required.extend(required);
            let declared = rules.declared.iter().map(|reader| &reader.name);
            published.declared.extend(
                declared
                    .filter(|name| own.declared.iter().all(|one| one.name != **name))
                    .cloned(),
            );
            policy = policy.with_protection_of(&rules);
        }
        protection.policy = Cow::Owned(policy);
        protection
    }

    /// `policy` with the gone readers of a topic marked that are known only from the register.
    pub(crate) fn marking_published<'a>(
        &self,
        topic: &str,
        policy: &'a ReadersPolicy,
    ) -> Cow<'a, ReadersPolicy> {
        let remembered = self.groups.gone.get(topic).map_or(&[][..], Vec::as_slice);
        let gone = self.published.of(topic).iter().flat_map(|one| &one.gone);
        let mut gone = BTreeSet::from_iter(gone.map(|reader| &reader.name));
        for known in remembered {
            gone.remove(&known.name);
        }
        let mut policy = Cow::Borrowed(policy);
        for name in gone
            .into_iter()
            .chain(self.groups.inherited.get(topic).into_iter().flatten())
        {
            if !policy.requires(name) {
                policy.to_mut().published_mut().groups.insert(name.to_string());
            }
        }
        policy
    }
}

impl Protection<'_> {
    /// Two managers that run are two owners, whatever their resources are called.
    fn is_owner_of(&self, one: &Publication) -> bool {
        let is_rival = self.yields_to_running && one.is_live;
        !is_rival && (one.is_replaced || self.owner.is_some_and(|owner| one.entry.resource.is(owner)))
    }

    /// The rules of an entry that the policy itself lacks, if there are any.
    fn added_by(&self, one: &Publication) -> Option<ReadersPolicy> {
        let (entry, own) = (&*one.entry, self.own);
        let required = entry.required.iter();
        let declared = entry.declared.iter();
        let rules = ReadersPolicy {
            min_age_ms: entry.min_age_ms.filter(|ms| Some(*ms) > own.min_age_ms),
            required: required
                .filter(|group| !own.requires(group) && !own.ignores(group))
                .cloned()
                .collect(),
            declared: declared
                .filter(|reader| !own.declared.contains(reader) && !own.ignores(&reader.name))
                .cloned()
                .collect(),
            ..ReadersPolicy::default()
        };
        (!self.is_owner_of(one) && rules.has_rules()).then_some(rules)
    }

    /// The published `minAge` that the owner's new version replaces, ms.
    pub(crate) fn replaced_min_age_ms(&self) -> Option<i64> {
        let all = self.published.of(self.topic).iter();
        all.filter(|one| self.is_owner_of(one))
            .filter_map(|one| one.entry.min_age_ms)
            .max()
    }

    /// Why a manager may not trim: the resource of another one protects more than its own does.
    pub(crate) fn obstacle_to(&self, trim: TrimPolicy) -> Option<NotApplied> {
        self.published.of(self.topic).iter().find_map(|one| {
            let mut rules = self.added_by(one)?;
            rules.min_age_ms.take_if(|ms| *ms <= trim.older_than_ms);
            let rules = in_words(&rules);
            let cause = || format!("{}. {}", one.publishes(rules.clone()), self.way_out(one));
            (!rules.is_empty()).then(|| NotApplied::new(Reason::Conflict, cause()))
        })
    }

    /// Names the writer of each entry that a verdict rests on, and says which entries could not be read.
    pub(crate) fn explain(&self, verdict: &mut Verdict) {
        let mut ways_out = BTreeSet::new();
        for one in self.published.of(self.topic) {
            let rules = self.blocking_rules(one, verdict);
            if !rules.is_empty() {
                verdict.add_sentence(&format!("In {REGISTER_TOPIC}, {}", one.publishes(rules)));
                ways_out.insert(self.way_out(one));
            }
        }
        for way_out in ways_out {
            verdict.add_next_step(way_out);
        }
        let rests_on_readers = verdict.rests_on_readers() || verdict.trims_records();
        if rests_on_readers {
            self.name_overridden(verdict);
        }
        // A manager reports that once, and not with each verdict.
        if let Some(why) = self.published.failure()
            && rests_on_readers
            && !self.published.is_unknown
            && !self.published.is_for_manager
        {
            verdict.add_not_checked(format!("{PUBLISHED_RULES}, because {why}"));
        }
    }

    /// Warns of the rules and gone readers that a command was told to leave out.
    fn name_overridden(&self, verdict: &mut Verdict) {
        let topic = self.published.overridden.get(self.topic);
        for one in topic.iter().flat_map(|topic| &topic.publications) {
            let mut rules = in_words(&self.added_by(one).unwrap_or_default());
            let gone = one.gone.iter().filter(|reader| !self.own.ignores(&reader.name));
            rules.extend(gone.map(last_position));
            if !rules.is_empty() {
                let published = one.publishes(rules);
                verdict.add_warning(format!("{published}, and --ignore-published leaves that out"));
            }
        }
    }

    /// What of an entry blocks a change, or keeps records from its trim, in words.
    fn blocking_rules(&self, one: &Publication, verdict: &Verdict) -> Vec<String> {
        let is_blocked = matches!(verdict.verdict, Outcome::Refused | Outcome::Clamped);
        let kept = verdict
            .trim
            .iter()
            .flat_map(|trim| &trim.readers)
            .filter(|reader| reader.bytes > 0);
        let blocking = verdict
            .readers
            .iter()
            .filter(|_| is_blocked)
            .map(|reader| reader.name.as_str());
        let names = HashSet::<&str>::from_iter(blocking.chain(kept.map(|reader| reader.name.as_str())));
        let blocks = |name: &str| names.contains(name);
        let mut rules = self.added_by(one).unwrap_or_default();
        rules
            .min_age_ms
            .take_if(|_| verdict.reason != Reason::BelowMinAge);
        rules.declared.retain(|reader| blocks(&reader.name));
        // A required group that is merely behind blocks without the entry too.
        rules
            .required
            .retain(|group| blocks(group) && verdict.reason != Reason::SlowReader);
        let gone = one.gone.iter().filter(|reader| blocks(&reader.name));
        let gone = gone.map(last_position);
        let skipped = one.entry.readers.skipped.iter().map(|one| one.group.as_str());
        let skipped = BTreeSet::from_iter(skipped.filter(|group| is_blocked && blocks(group)));
        let skipped = skipped
            .into_iter()
            .map(|group| format!("what group {} may have skipped", text::name(group)));
        in_words(&rules).into_iter().chain(gone).chain(skipped).collect()
    }

    fn way_out(&self, one: &Publication) -> String {
        let resource = &one.entry.resource;
        let resource = text::flag_with("resource", &format!("{}/{}", resource.namespace, resource.name));
        let withdrawn = format!(
            "If that entry is out of date, {} removes it for good",
            withdrawal(self.topic, &format!(" {}", text::escaped(&resource)))
        );
        match (self.published.is_for_manager, one.is_live) {
            (false, true) => "If that entry is out of date, --ignore-published overrides it".to_owned(),
            (false, false) => format!("{withdrawn}, and --ignore-published overrides it once"),
            (true, true) => {
                "Leave the topic to one manager, or change that rule where it is declared".to_owned()
            }
            (true, false) => withdrawn,
        }
    }
}

/// The command that withdraws entries of a topic.
fn withdrawal(topic: &str, flags: &str) -> String {
    format!(
        "`tidemark withdraw --kafka HOST:PORT {}{flags}`",
        text::flag_with("topic", topic)
    )
}

fn last_position(reader: &Reader) -> String {
    format!("the last position of {}", reader.kind.named(&reader.name))
}

fn in_words(rules: &ReadersPolicy) -> Vec<String> {
    let min_age = rules
        .min_age_ms
        .map(|ms| format!("minAge {}", show_duration_ms(ms)));
    let required = rules.required.iter();
    let declared = rules.declared.iter();
    min_age
        .into_iter()
        .chain(required.map(|group| format!("the required group {}", text::name(group))))
        .chain(declared.map(|reader| format!("the declared reader {}", reader.name)))
        .collect()
}
