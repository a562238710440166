//! Whether a change may lower a limit that is written where no plan checks it: in a script, a file of Terraform or
//! another resource.
//!
//! The two versions are compared as text, so only a value that is the same or provably higher counts as harmless. No
//! value is ever shown, because it may be a secret.
//!
//! The comparison misses the removal of a Terraform resource that has no limit, and a key whose name does not
//! suggest a retention. Only `--strict` fails on those.
use std::collections::{BTreeSet, HashMap, HashSet, VecDeque};
use std::hash::Hash;

use tidemark_core::units;
use tidemark_resource::manifest::document::fingerprint;

use super::manifests::{DeploymentId, Read};
use super::terraform::document::COMMAND;
use crate::plan::declared::ManifestError;

mod search;

/// The limits of one file or document.
#[derive(Debug, Default)]
pub struct WrittenLimits {
    /// As messages name it.
    file: String,
    /// A hash that is equal on both sides of a change.
    identity: u64,
    is_terraform: bool,
    limits: Vec<WrittenLimit>,
    /// Every [`WrittenLimit::scope`] that a limit could have here.
    scopes: HashSet<u64>,
}

#[derive(Debug)]
struct WrittenLimit {
    /// 0 where it is not known.
    line: usize,
    subject: LimitSubject,
    /// With the variables of its file replaced.
    value: String,
    /// A hash of its key, if that is none of Kafka's. Two such keys may count in different units.
    own_key: Option<u64>,
    statement: Statement,
    /// A hash of the blocks around it, which stands for what it is a setting of.
    scope: u64,
    /// A hash of the topic that its command names.
    topic: Option<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
enum LimitSubject {
    /// By Kafka's name.
    Setting(&'static str),
    /// This program deletes a topic or records.
    Deletion(&'static str),
}

/// What the line of a limit does with it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Statement {
    /// The limit holds for as long as it is written.
    Declares,
    /// A command gives it to a new topic.
    Creates,
    /// A command gives it to a topic that may have records.
    Alters,
}

/// A limit with the file or document that has it.
#[derive(Clone, Copy)]
struct PlacedLimit<'a> {
    deployment: &'a DeploymentId,
    source: &'a WrittenLimits,
    limit: &'a WrittenLimit,
}

impl PlacedLimit<'_> {
    fn source_key(&self) -> u64 {
        source_key(self.deployment, self.source)
    }

    fn error(&self, file: &str, line: usize) -> ManifestError {
        let what = match self.limit.subject {
            LimitSubject::Setting(name) => format!("the change may lower {name}"),
            LimitSubject::Deletion(tool) => format!("the change has {tool} delete a topic or records"),
        };
        let cure = match self.limit.subject {
            _ if self.source.is_terraform => {
                format!(
                    "give the job its plan (terraform-plan, or PLAN_TERRAFORM), or check it with `{COMMAND}`"
                )
            }
            LimitSubject::Setting(_) => format!(
                "declare the topic in a manifest, or check the value with `tidemark plan --kafka HOST:PORT` and \
                 `--topic TOPIC --set KEY=VALUE` or `--default KEY=VALUE`, {PASS_ONCE}"
            ),
            LimitSubject::Deletion(_) => {
                format!(
                    "see who has unread records with `tidemark readers --kafka HOST:PORT TOPIC`, {PASS_ONCE}"
                )
            }
        };
        ManifestError::new(file, line, format!("{what}, which is not checked; {cure}"))
    }
}

const PASS_ONCE: &str = "and then run the job with strict (PLAN_STRICT) set to false";

/// Terraform reads the files of a module as one, so its blocks may move between files.
fn source_key(deployment: &DeploymentId, source: &WrittenLimits) -> u64 {
    match (source.is_terraform, deployment) {
        (true, _) => 0,
        (false, DeploymentId::Files) => source.identity,
        (false, DeploymentId::Overlay(_, folder)) => fingerprint((folder, source.identity)),
    }
}

/// An error for each limit that the change from `base` to `now` may lower. A plan of Terraform speaks for its files.
pub(super) fn lowered(base: &Read, now: &Read) -> Vec<ManifestError> {
    let has_plan = !now.terraform.is_empty();
    let [mut before, mut after] = [base, now].map(|read| placed(read, has_plan));
    let place = |one: &PlacedLimit<'_>| (one.limit.subject, one.limit.scope, one.limit.topic);
    // A block of Terraform under another name is another resource, and the former one is deleted.
    let in_any_block = |one: &PlacedLimit<'_>| {
        let resource = one.source.is_terraform.then_some(one.limit.scope);
        fingerprint((one.source_key(), one.limit.subject, one.limit.topic, resource))
    };
    let mut pairs = Vec::new();
    let mut pair =
        |key: &dyn Fn(&PlacedLimit<'_>) -> u64| pairs.extend(take_pairs(&mut before, &mut after, key));
    // From the surest likeness to the least: untouched, edited in place, moved, and moved and edited.
    let in_place = |one: &PlacedLimit<'_>| fingerprint((one.source_key(), one.source.identity, place(one)));
    pair(&|one| fingerprint((in_place(one), &one.limit.value)));
    pair(&in_place);
    pair(&|one| fingerprint((place(one), &one.limit.value)));
    pair(&|one| fingerprint((in_any_block(one), &one.limit.value)));
    pair(&in_any_block);

    let [had, has] = [base, now].map(scopes);
    let is_in = |scopes: &HashSet<(u64, u64)>, one: &PlacedLimit<'_>| {
        scopes.contains(&(one.source_key(), one.limit.scope))
    };
    let edited = pairs
        .into_iter()
        .filter(|(was, is)| !keeps_as_much(was.limit, is.limit))
        .map(|(_, is)| is);
    let added = after.into_iter().filter(|one| match one.limit.statement {
        _ if amount(&one.limit.value) == Some(UNLIMITED) => false,
        Statement::Creates => false,
        Statement::Alters => true,
        Statement::Declares => is_in(&had, one),
    });
    // A default takes the place of a setting that is removed, and Terraform deletes the topic of a resource.
    let removed = before
        .into_iter()
        .filter(|one| one.limit.statement == Statement::Declares)
        .filter(|one| one.source.is_terraform || is_in(&has, one));
    let files: HashMap<u64, &str> = (now.limits.iter())
        .map(|(_, source)| (source.identity, source.file.as_str()))
        .collect();
    let written = edited
        .chain(added)
        .map(|one| (one, one.source.file.as_str(), one.limit.line));
    let removed = removed.map(|one| {
        (
            one,
            files.get(&one.source.identity).copied().unwrap_or("--base"),
            0,
        )
    });
    let mut reported = BTreeSet::new();
    written
        .chain(removed)
        .filter(|(one, file, line)| reported.insert((*file, *line, one.limit.subject)))
        .map(|(one, file, line)| one.error(file, line))
        .collect()
}

fn placed(read: &Read, has_plan: bool) -> Vec<PlacedLimit<'_>> {
    let sources = read.limits.iter();
    let sources = sources.filter(|(_, source)| !(has_plan && source.is_terraform));
    let all = sources.flat_map(|(deployment, source)| {
        source.limits.iter().map(move |limit| PlacedLimit {
            deployment,
            source,
            limit,
        })
    });
    all.collect()
}

fn scopes(read: &Read) -> HashSet<(u64, u64)> {
    let all = read.limits.iter().flat_map(|(deployment, source)| {
        let key = source_key(deployment, source);
        source.scopes.iter().map(move |scope| (key, *scope))
    });
    all.collect()
}

/// Takes those with equal keys out of both lists, in their order.
fn take_pairs<T: Copy, K: Hash + Eq>(
    before: &mut Vec<T>,
    after: &mut Vec<T>,
    key: impl Fn(&T) -> K,
) -> Vec<(T, T)> {
    let mut unpaired: HashMap<K, VecDeque<usize>> = HashMap::new();
    for (index, one) in before.iter().enumerate() {
        unpaired.entry(key(one)).or_default().push_back(index);
    }
    let (mut pairs, mut is_taken) = (Vec::new(), vec![false; before.len()]);
    after.retain(|one| {
        let index = unpaired.get_mut(&key(one)).and_then(VecDeque::pop_front);
        if let Some(index) = index {
            is_taken[index] = true;
            pairs.push((before[index], *one));
        }
        index.is_none()
    });
    let mut is_taken = is_taken.into_iter();
    before.retain(|_| is_taken.next() != Some(true));
    pairs
}

const UNLIMITED: i64 = i64::MAX;

fn keeps_as_much(before: &WrittenLimit, after: &WrittenLimit) -> bool {
    let (from, to) = (amount(&before.value), amount(&after.value));
    let is_no_lower = before.value == after.value || from.zip(to).is_some_and(|(from, to)| from <= to);
    to == Some(UNLIMITED) || (before.own_key == after.own_key && is_no_lower)
}

/// The number that a value stands for: `-1`, `7d`, `$((7 * 86400000))`, `${MS:-1000}` or `tostring(1000)`.
fn amount(value: &str) -> Option<i64> {
    let value = value
        .replace("tostring", "")
        .replace(['$', '(', ')', '{', '}'], "");
    let product = value.split('*').try_fold(1_i64, |product, factor| {
        let factor = factor.split_once(":-").map_or(factor, |(_, default)| default);
        let factor = units::parse_duration_ms(factor).or_else(|_| units::parse_bytes(factor));
        product.checked_mul(factor.ok()?)
    })?;
    Some(if product < 0 { UNLIMITED } else { product })
}

#[cfg(test)]
mod tests;
