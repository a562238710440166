//! Which Topics of a change belong to the engine that is asked. It would take those of another engine for
//! new.
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;

use anyhow::bail;
use kube::ResourceExt as _;
use kube::core::{Expression, Selector, SelectorExt as _};
use tidemark_core::names::matches;
use tidemark_core::text::shortened;
use tidemark_resource::strimzi::kafka_topic::CLUSTER_LABEL;

use crate::output;
use crate::output::job_log;
use crate::plan::declared::{Declared, Origin};
use crate::plan::input::{PlanInput, PlanNote};

/// The label by which `deploy/` assigns Topics to engines.
pub(crate) const ENGINE_LABEL: &str = "tidemark.dev/engine";

/// The label that has the address of a resource of Terraform. Its value in a selector is a pattern.
pub(crate) const ADDRESS: &str = "address";

/// A label selector in the syntax of `kubectl get -l`, which `kube` prints but does not parse.
#[derive(Debug, Clone)]
pub struct TopicSelector {
    labels: Selector,
    /// Patterns of [`ADDRESS`], each with whether it must match or must not.
    addresses: Vec<(String, bool)>,
}

impl FromStr for TopicSelector {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> anyhow::Result<Self> {
        let mut is_in_set = false;
        let terms = text.split(|character| {
            is_in_set = character == '(' || (is_in_set && character != ')');
            character == ',' && !is_in_set
        });
        let (mut labels, mut addresses) = (Vec::new(), Vec::new());
        for term in terms.map(str::trim).filter(|term| !term.is_empty()) {
            match address_pattern(term) {
                Some(pattern) => addresses.push(pattern),
                None => labels.push(expression(term)?),
            }
        }
        Ok(Self {
            labels: labels.into_iter().collect(),
            addresses,
        })
    }
}

fn key_of(term: &Expression) -> &str {
    match term {
        Expression::In(key, _)
        | Expression::NotIn(key, _)
        | Expression::Equal(key, _)
        | Expression::NotEqual(key, _)
        | Expression::Exists(key)
        | Expression::DoesNotExist(key) => key,
    }
}

fn address_pattern(term: &str) -> Option<(String, bool)> {
    let rest = term.strip_prefix(ADDRESS)?.trim_start();
    let mut signs = [("!=", false), ("==", true), ("=", true)].into_iter();
    signs.find_map(|(sign, is_wanted)| Some((rest.strip_prefix(sign)?.trim().to_owned(), is_wanted)))
}

impl TopicSelector {
    pub fn matches(&self, labels: &BTreeMap<String, String>) -> bool {
        self.labels.matches(labels) && self.matches_address(labels.get(ADDRESS).map(String::as_str))
    }

    /// Whether it matches labels among which the value of `unknown` is missing. `None` if that value decides.
    pub(crate) fn matches_without(&self, labels: &BTreeMap<String, String>, unknown: &str) -> Option<bool> {
        let terms = self.labels.clone().into_iter();
        let (open, known): (Vec<_>, Vec<_>) = terms.partition(|term| key_of(term) == unknown);
        let may_match = known.iter().all(|term| term.matches(labels));
        (!may_match || open.is_empty()).then_some(may_match)
    }

    pub(crate) fn matches_address(&self, address: Option<&str>) -> bool {
        self.addresses.iter().all(|(pattern, is_wanted)| {
            address.is_some_and(|address| matches(pattern, address)) == *is_wanted
        })
    }

    pub(crate) fn selects_all(&self) -> bool {
        self.labels.selects_all() && self.addresses.is_empty()
    }

    /// Whether an address is all that it asks for.
    pub(crate) fn has_only_addresses(&self) -> bool {
        self.labels.selects_all()
    }

    /// Whether it selects one of these, or an engine while none of them names one. Any other may be misspelt.
    pub(crate) fn is_known_to<'a>(&self, mut manifests: impl Iterator<Item = &'a Declared> + Clone) -> bool {
        let names_engine = |manifest: &Declared| manifest.topic.labels().contains_key(ENGINE_LABEL);
        manifests.clone().any(|manifest| self.selects(manifest))
            || (self.to_string().contains(ENGINE_LABEL) && !manifests.any(names_engine))
    }

    pub fn selects(&self, manifest: &Declared) -> bool {
        let mut labels = manifest.topic.labels().clone();
        labels.extend(
            manifest
                .address
                .clone()
                .map(|address| (ADDRESS.to_owned(), address)),
        );
        self.matches(&labels)
    }
}

impl fmt::Display for TopicSelector {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let addresses = self.addresses.iter().map(|(pattern, is_wanted)| {
            format!(
                "{ADDRESS}{}={}",
                if *is_wanted { "" } else { "!" },
                shortened(pattern)
            )
        });
        let labels = (!self.labels.selects_all()).then(|| self.labels.to_string());
        formatter.write_str(&labels.into_iter().chain(addresses).collect::<Vec<_>>().join(","))
    }
}

/// Whether a key or a value of a selector can have the character.
pub(crate) fn is_in_name(character: char) -> bool {
    character.is_ascii_alphanumeric() || "-_./".contains(character)
}

fn expression(term: &str) -> anyhow::Result<Expression> {
    let signs = term.replace(|character| is_in_name(character) || ", ".contains(character), "");
    let names: Vec<&str> = term
        .split(|character| !is_in_name(character))
        .filter(|name| !name.is_empty())
        .collect();
    let set = |values: &[&str]| values.iter().copied().map(String::from).collect();
    Ok(match (signs.as_str(), names.as_slice()) {
        ("", &[key]) => Expression::Exists(key.into()),
        ("!", &[key]) => Expression::DoesNotExist(key.into()),
        ("=" | "==", &[key, ref value @ ..]) if value.len() < 2 => {
            Expression::Equal(key.into(), value.concat())
        }
        ("!=", &[key, ref value @ ..]) if value.len() < 2 => Expression::NotEqual(key.into(), value.concat()),
        ("()", &[key, "in", ref values @ ..]) => Expression::In(key.into(), set(values)),
        ("()", &[key, "notin", ref values @ ..]) => Expression::NotIn(key.into(), set(values)),
        _ => bail!("'{term}' is not KEY, !KEY, KEY=VALUE, KEY!=VALUE, KEY in (VALUES) or KEY notin (VALUES)"),
    })
}

/// The Kafkas of Strimzi that the KafkaTopics among these name.
pub(crate) fn strimzi_clusters<'a>(manifests: impl Iterator<Item = &'a Declared>) -> BTreeSet<String> {
    let kafka_topics = manifests.filter(|manifest| manifest.origin == Origin::KafkaTopic);
    kafka_topics
        .filter_map(|manifest| manifest.topic.labels().get(CLUSTER_LABEL).cloned())
        .collect()
}

/// Keeps the items about selected Topics; the others are noted. Without a selector, a Topic that names an engine
/// is an error, and so is a KafkaTopic if there are also `clusters` other than its own. See [`TopicSelector::is_known_to`] for `is_known`.
pub fn select(
    selector: Option<&TopicSelector>,
    is_known: bool,
    clusters: &BTreeSet<String>,
    input: &mut PlanInput,
) {
    let PlanInput {
        items: selected,
        errors,
        notes,
        ..
    } = input;
    let mut left_out = 0;
    for item in std::mem::take(selected) {
        let (topic, file) = (&item.manifest().topic, &item.manifest().file);
        let name = topic.name_any();
        let own = match item.manifest().origin {
            Origin::KafkaTopic => topic.labels().get(CLUSTER_LABEL),
            _ => None,
        };
        let other = own.and_then(|own| clusters.iter().find(|other| *other != own));
        match selector {
            // The topics of a Terraform provider have no labels, and were selected by their cluster.
            _ if matches!(item.manifest().origin, Origin::Terraform(_)) => selected.push(item),
            Some(selector) if !selector.selects(item.manifest()) => {
                let note = format!("{name} ({file}) is not planned: its labels do not match {selector}");
                output::note(&job_log::inert(&note));
                left_out += 1;
            }
            None if other.is_some() => {
                let [own, other] = [own, other].map(|cluster| shortened(cluster.map_or("", String::as_str)));
                let why = format!(
                    "it is for the Kafka {own} and others are for {other}; plan each with --selector {CLUSTER_LABEL}=NAME"
                );
                errors.push(item.error(&why));
            }
            None if topic.labels().contains_key(ENGINE_LABEL) && topic.cluster().is_none() => {
                let why = format!(
                    "it has the label {ENGINE_LABEL}; pass the --selector of the engine that is asked"
                );
                errors.push(item.error(&why));
            }
            _ => selected.push(item),
        }
    }
    if let Some(selector) = selector.filter(|_| left_out > 0) {
        let what = if left_out == 1 {
            "manifest is"
        } else {
            "manifests are"
        };
        let doubt = if is_known {
            ""
        } else {
            ", which selects no manifest at all"
        };
        let sentence = format!("{left_out} {what} not checked, because of the selector {selector}{doubt}");
        notes.push(PlanNote {
            passes_strict: is_known,
            ..PlanNote::new("what the selector leaves out", sentence)
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selectors_are_those_of_kubectl() {
        let labels = [("a.b/engine".to_owned(), "blue".to_owned())].into();
        let matches = |text: &str| {
            text.parse::<TopicSelector>()
                .ok()
                .map(|selector| selector.matches(&labels))
        };
        for text in [
            "",
            "a.b/engine",
            "!x,a.b/engine==blue",
            "a.b/engine in (red, blue), x!=y",
        ] {
            assert_eq!(matches(text), Some(true), "{text}");
        }
        for text in ["!a.b/engine", "a.b/engine=", "a.b/engine notin (blue)"] {
            assert_eq!(matches(text), Some(false), "{text}");
        }
        assert_eq!(["a b", "a in (b", "a=b=c"].map(matches), [None; 3]);
    }
}
