//! What the register says of the topics of a poll, and what that adds to a policy. Pure.
//!
//! An entry allows nothing. Its `minAge` and its readers keep records, but none of those readers satisfies `whenNone` or
//! starts trim, and nothing that it says is ignored or accepted.
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tidemark_core::contract::{NotApplied, Outcome, Owner, ReaderKind, ReadersPolicy, TrimPolicy, Verdict};
use tidemark_core::names::REGISTER_TOPIC;
use tidemark_core::reason::Reason;
use tidemark_core::retention::{Reader, is_lasting_reader};
use tidemark_core::survey::{ResourceKind, SurveyProblem, TopicSurvey};
use tidemark_core::telemetry::text;
use tidemark_core::units::show_duration_ms;
use tidemark_kafka_client::ClusterError;

use super::state::ClusterState;
use crate::register::TopicEntry;

/// The rules that one sentence names.
const MAX_NAMED: usize = 5;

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
    /// Whether it has further entries, which are invalid or too many.
    pub has_unread: bool,
}

/// What other processes have published. It is empty where the register is not read.
#[derive(Debug, Clone, Default)]
pub struct Published {
    pub(crate) topics: BTreeMap<Arc<str>, PublishedTopic>,
    /// Whether the register was read to its end or is absent, or why not. `None` where it is not read.
    pub(crate) read: Option<Result<(), ClusterError>>,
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
        let live = self.of(topic).iter().filter(|one| one.is_live);
        live.map(|one| &*one.entry)
            .min_by_key(|entry| entry.resource.paused)
    }

    /// Whether a running process makes the changes of a topic itself, and watches its readers after them.
    pub(crate) fn is_watched(&self, topic: &str) -> bool {
        let resource = self.manager(topic).map(|entry| &entry.resource);
        resource.is_some_and(|resource| !resource.paused && resource.kind != ResourceKind::KafkaTopic)
    }

    /// The acceptances of a loss that any writer has used up on a topic.
    pub fn spent_acceptances(&self, topic: &str) -> Vec<String> {
        let entries = self.of(topic).iter();
        Vec::from_iter(entries.flat_map(|one| one.entry.spec.spent_acceptances.iter().cloned()))
    }

    /// Why entries of a topic may be missing.
    fn why_unread(&self, topic: &str) -> Option<String> {
        if let Some(Err(error)) = &self.read {
            return Some(format!("{REGISTER_TOPIC} cannot be read: {error}"));
        }
        let has_unread = self.topics.get(topic).is_some_and(|found| found.has_unread);
        has_unread.then(|| format!("{REGISTER_TOPIC} has an invalid entry for {topic}"))
    }

    /// What a survey of these topics cannot show.
    pub(crate) fn problem(&self, topics: &[Arc<str>]) -> Option<SurveyProblem> {
        let why = topics.iter().find_map(|topic| self.why_unread(topic))?;
        Some(SurveyProblem::unread_register(&why))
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

impl Publication {
    /// `KafkaCluster tidemark/prod has published minAge 30d for Topic shop/orders`.
    fn publishes(&self, rules: Vec<String>) -> String {
        let TopicEntry { writer, resource, .. } = &*self.entry;
        let state = if self.is_live {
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
}

impl ClusterState {
    /// The policy `own` of a topic with the published rules. Those of the resource `owner` are left out, because `own` is
    /// its new version. So are the readers that `own` ignores.
    pub fn protection<'a>(
        &'a self,
        topic: &'a Arc<str>,
        own: &'a ReadersPolicy,
        owner: Option<&'a Owner>,
    ) -> Protection<'a> {
        let mut protection = Protection {
            policy: Cow::Borrowed(own),
            own,
            owner,
            topic,
            published: &self.published,
        };
        for one in self.published.of(topic) {
            let Some(rules) = protection.added_by(one) else {
                continue;
            };
            let shown = self.shown_readers(topic);
            let is_known = |group: &str| {
                let mut same = shown.iter().filter(|reader| *reader.name == *group);
                same.any(|reader| is_lasting_reader(reader.kind, group, reader.has_come_back))
            };
            let mut policy = protection.policy.into_owned().with_protection_of(&rules);
            let groups = rules.required.iter().filter(|group| !is_known(group));
            policy
                .published
                .extend(groups.map(|group| (ReaderKind::Group, group.clone())));
            let declared = rules.declared.iter().map(|reader| &reader.name);
            let declared = declared.filter(|name| own.declared.iter().all(|one| one.name != **name));
            policy
                .published
                .extend(declared.map(|name| (ReaderKind::Declared, name.clone())));
            protection.policy = Cow::Owned(policy);
        }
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
        let gone = gone
            .map(|reader| &reader.name)
            .filter(|name| remembered.iter().all(|known| known.name != **name));
        let mut policy = Cow::Borrowed(policy);
        for name in gone.chain(self.groups.inherited.get(topic).into_iter().flatten()) {
            if !policy.required.iter().any(|group| **group == **name) {
                policy
                    .to_mut()
                    .published
                    .push((ReaderKind::Group, name.to_string()));
            }
        }
        policy
    }
}

impl Protection<'_> {
    /// Two managers that run are two owners, whatever their resources are called.
    fn is_owner_of(&self, one: &Publication) -> bool {
        let is_rival = self.published.is_for_manager && one.is_live;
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
                .filter(|group| !own.required.contains(group) && !own.ignores(group))
                .cloned()
                .collect(),
            declared: declared
                .filter(|reader| !own.declared.contains(reader) && !own.ignores(&reader.name))
                .cloned()
                .collect(),
            ..ReadersPolicy::default()
        };
        (!self.is_owner_of(one) && rules != ReadersPolicy::default()).then_some(rules)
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
        let rests_on_readers = verdict.rests_on_readers();
        if rests_on_readers {
            self.name_overridden(verdict);
        }
        // A manager reports that once, and not with each verdict.
        if let Some(why) = self.published.why_unread(self.topic)
            && rests_on_readers
            && !self.published.is_for_manager
        {
            verdict.add_not_checked(format!(
                "the minAge and the readers that managers publish, because {why}"
            ));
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
        let blocks = |name: &str| {
            let mut kept = verdict.trim.iter().flat_map(|trim| &trim.readers);
            (is_blocked && verdict.readers.iter().any(|reader| reader.name == name))
                || kept.any(|reader| reader.name == name && reader.bytes > 0)
        };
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
        match (self.published.is_for_manager, one.is_live) {
            (false, _) => "If that entry is out of date, --ignore-published overrides it".to_owned(),
            (true, true) => {
                "Leave the topic to one manager, or change that rule where it is declared".to_owned()
            }
            (true, false) => format!(
                "If that entry is out of date, list its readers under spec.readers.ignored, or delete the topic \
                 {REGISTER_TOPIC}, which ends the entries of all managers that do not run"
            ),
        }
    }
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
