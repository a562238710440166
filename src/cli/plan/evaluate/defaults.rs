//! A change of the brokers' defaults is checked as the same change of each topic that inherits them.
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context as _, anyhow};
use clap::Args;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use tidemark_core::contract::Outcome;
use tidemark_core::keys::effects::{keeps_as_long, rank};
use tidemark_core::keys::{self, RETENTION_MS, TopicKey};
use tidemark_core::settings::Overrides;
use tidemark_core::text;
use tidemark_core::text::shortened;
use tidemark_kafka::{FALLBACK_WARNING, FallbackRisk};
use tidemark_operator::preview;
use tidemark_protocol::admin::{ConfigSource, ConfigSynonym};
use tidemark_resource::accepted_loss::AcceptedLoss;
use tidemark_resource::target::Target;

use super::planner::progress;
use super::reader_flags::GivenReaders;
use super::settings::{SettingsPlanner, planned, setting};
use crate::flags::repeated::DEFAULT;
use crate::plan::declared::{Declared, EarlierVersion, Origin, Resets};
use crate::plan::defaults::{
    DefaultEdit, DefaultsChange, EditedIn, deciding, inherited, inherited_after_fallback,
};
use crate::plan::input::{PlanInput, PlanItem, PlanNote};
use crate::plan::planned::Planned;
use crate::plan::show::shared;

/// New defaults of the brokers.
#[derive(Debug, Args)]
pub struct DefaultFlags {
    /// A default of the brokers, such as log.retention.hours=24, to check on every topic that inherits it; KEY=default
    /// removes it; repeatable
    #[arg(long = "default", value_name = "KEY=VALUE", value_parser = setting, group = "subject", conflicts_with = "settings")]
    defaults: Vec<(String, String)>,
}

impl DefaultFlags {
    /// `None` without the flag.
    ///
    /// # Errors
    /// A key or a value is invalid.
    pub fn change(&self, target: Target) -> anyhow::Result<Option<DefaultsChange>> {
        let edits = self.defaults.iter().map(|(name, value)| {
            let edit = DefaultEdit::new(name, (value != DEFAULT).then_some(value), target);
            edit.map_err(|why| anyhow!("--default {why}"))
        });
        let edits: Vec<DefaultEdit> = edits.collect::<anyhow::Result<_>>()?;
        Ok((!edits.is_empty()).then(|| DefaultsChange {
            edits,
            edited_in: EditedIn::Cluster,
            file: "--default".to_owned(),
            line: 0,
        }))
    }
}

/// The values that brokers have for some defaults.
#[derive(Debug, Default)]
pub struct BrokerDefaults {
    /// By node id; without those that do not show them.
    pub values: BTreeMap<i32, Vec<ConfigSynonym>>,
    /// Why some do not.
    pub unread: Option<String>,
    /// By node id, the brokers of a release that can fall back to seven days.
    pub risks: BTreeMap<i32, FallbackRisk>,
}

/// The verdicts on the topics that inherit a change, and what else there is to say.
#[derive(Debug, Default)]
pub struct PlannedDefaults {
    pub planned: Vec<Planned>,
    /// Sentences without a full stop.
    pub remarks: Vec<String>,
    /// By the overrides that keep them as they are, the blocked topics.
    pub pins: BTreeMap<Overrides, Vec<String>>,
}

/// What a change does to one setting on the brokers of a topic.
struct NewDefault {
    key: &'static str,
    /// The value that keeps least, of the brokers on which it changes.
    value: String,
    /// The one that keeps most now; `None` where the brokers do not show it.
    former: Option<String>,
}

impl BrokerDefaults {
    /// A broker that shows nothing is taken to have no value that would come before the edit.
    fn new_default(
        &self,
        change: &DefaultsChange,
        key: &'static TopicKey,
        brokers: &BTreeSet<i32>,
    ) -> Option<NewDefault> {
        let ids = brokers.iter().map(Some).chain(brokers.is_empty().then_some(None));
        let is_edited = change.edits.iter().any(|edit| edit.key.name == key.name);
        let mut pairs = Vec::new();
        for id in ids {
            let values = id.and_then(|id| self.values.get(id));
            let former = values.and_then(|values| inherited(key, values));
            let value = inherited(key, &change.applied_to(values.map_or(&[], Vec::as_slice)));
            pairs.extend(value.filter(|_| is_edited).map(|value| (former, value)));
            pairs.extend(id.and_then(|id| self.after_fallback(change, key, *id)));
        }
        let changed = pairs
            .iter()
            .filter(|(former, value)| former.as_ref() != Some(value));
        let formers = pairs.iter().filter_map(|(former, _)| former.clone());
        Some(NewDefault {
            key: key.name,
            value: changed
                .map(|(_, value)| value.clone())
                .min_by_key(|value| rank(key.name, value))?,
            former: formers.max_by_key(|former| rank(key.name, former)),
        })
    }

    /// What a topic inherits before and after a change, if a broker falls back to seven days by then.
    fn after_fallback(
        &self,
        change: &DefaultsChange,
        key: &TopicKey,
        broker: i32,
    ) -> Option<(Option<String>, String)> {
        let risk = self
            .risks
            .get(&broker)
            .filter(|risk| risk.has_dynamic_default || change.may_be_dynamic())?;
        let values = self.values.get(&broker);
        if values.is_none() && risk.has_retention_ms {
            return None;
        }
        let former = values.and_then(|values| match risk.has_dynamic_default {
            true => inherited_after_fallback(key, values),
            false => inherited(key, values),
        });
        let after = change.applied_to(values.map_or(&[], Vec::as_slice));
        Some((former, inherited_after_fallback(key, &after)?))
    }

    /// Whether a broker may use another `retention.ms` after a change than it reports.
    fn may_fall_back(&self, change: &DefaultsChange, retention: &TopicKey) -> bool {
        self.risks.keys().any(|id| {
            let reported = self
                .values
                .get(id)
                .and_then(|values| inherited(retention, &change.applied_to(values)));
            self.after_fallback(change, retention, *id)
                .is_some_and(|(_, used)| Some(used) != reported)
        })
    }

    /// Where an edit has no effect, and why.
    fn remarks(&self, change: &DefaultsChange) -> Vec<String> {
        let mut remarks = Vec::from_iter(self.unread.iter().map(|why| {
            format!("The edit is taken to have effect, because it is not known which other values the brokers have: {why}")
        }));
        if keys::topic_key(RETENTION_MS).is_some_and(|key| self.may_fall_back(change, key)) {
            remarks.push(format!("Note that {FALLBACK_WARNING}"));
            return remarks;
        }
        for edit in &change.edits {
            let mut by_cause: BTreeMap<String, Vec<String>> = BTreeMap::new();
            for (id, values) in &self.values {
                if let Some(cause) = why_no_effect(edit, change, values) {
                    by_cause.entry(cause).or_default().push(id.to_string());
                }
            }
            remarks.extend(by_cause.into_iter().map(|(cause, brokers)| {
                let place = match brokers.len() {
                    count if count == self.values.len() => String::new(),
                    1 => format!(" on broker {}", brokers.concat()),
                    _ => format!(" on brokers {}", brokers.join(", ")),
                };
                format!("{} has no effect{place}, because {cause}", edit.shown())
            }));
        }
        remarks
    }
}

/// A clause; `None` if an edit of a `change` gives topics something new on a broker with the values `before`.
fn why_no_effect(edit: &DefaultEdit, change: &DefaultsChange, before: &[ConfigSynonym]) -> Option<String> {
    let is_set = |one: &ConfigSynonym| one.name == edit.name && one.source != ConfigSource::Default;
    if edit.value.is_none() && !before.iter().any(is_set) {
        return Some("it is not set".to_owned());
    }
    let after = &change.applied_to(before);
    let now = inherited(edit.key, after)?;
    let is_same = inherited(edit.key, before).as_ref() == Some(&now);
    let first = deciding(edit.key, after).filter(|first| {
        let is_other = first.name != edit.name || first.value != edit.value;
        is_other
            && first.source != ConfigSource::Default
            && (edit.value.is_some() || (is_same && before.contains(first)))
    });
    let Some(first) = first else {
        return is_same.then(|| {
            format!(
                "topics inherit {} {} already",
                edit.key.name,
                keys::shown(edit.key.name, &now)
            )
        });
    };
    let place = match first.source {
        _ if !before.contains(first) => "the new",
        ConfigSource::DynamicBroker => "the broker's own dynamic",
        ConfigSource::DynamicDefaultBroker => "the cluster's dynamic",
        _ => "the broker's",
    };
    let value = shortened(first.value.as_deref().unwrap_or_default());
    Some(format!("{place} {}={value} comes first", first.name))
}

/// Whether a topic with these overrides has no override of `key` once it is declared like this.
fn comes_to_inherit(declared: &Declared, overrides: &Overrides, key: &str) -> bool {
    let is_removed = match (&declared.origin, &declared.earlier) {
        (Origin::KafkaTopic, _) => true,
        (Origin::Terraform(facts), _) => match &facts.resets {
            Resets::Others => true,
            Resets::Keys(keys) => keys.contains(key),
        },
        (Origin::Topic, EarlierVersion::Was(earlier)) => earlier.desired.config.contains_key(key),
        (Origin::Topic, _) => false,
    };
    !declared.desired.config.contains_key(key) && (is_removed || !overrides.contains_key(key))
}

/// Plans the defaults of `input` on these topics. A topic that the input also changes has no verdict here: its item
/// gets the new default as a setting, so that the two are judged together.
///
/// # Errors
/// Storage cannot be asked.
pub async fn plan<P: SettingsPlanner>(
    planner: &P,
    input: &mut PlanInput,
    topics: &[String],
    readers: &GivenReaders<'_>,
) -> anyhow::Result<PlannedDefaults> {
    let Some(change) = input.defaults.clone() else {
        return Ok(PlannedDefaults::default());
    };
    let mut keys = change.keys();
    // On some brokers, any edit can change this one.
    if keys.iter().all(|key| key.name != RETENTION_MS) {
        keys.extend(keys::topic_key(RETENTION_MS));
    }
    let brokers = planner.broker_defaults(&keys, topics).await?;
    let mut items: HashMap<String, usize> = HashMap::new();
    for (index, item) in input.items.iter().enumerate() {
        let stays = matches!(item, PlanItem::Settled(..))
            || (matches!(item, PlanItem::Deleted(deleted) if preview::kept(&deleted.topic).is_some()));
        items.extend((!stays).then(|| (item.manifest().topic.topic_name().to_owned(), index)));
    }
    let done = Arc::new(AtomicUsize::new(0));
    let _progress = progress(Arc::clone(&done), topics.len());
    let asked: &PlanInput = input;
    let plan_topic = async |topic: &String| {
        let replicas = planner.brokers_of(topic);
        let mut new: Vec<_> = keys
            .iter()
            .filter_map(|key| brokers.new_default(&change, key, &replicas))
            .collect();
        let in_force = if new.is_empty() {
            None
        } else {
            planner.in_force(topic).await?
        };
        done.fetch_add(1, Ordering::Relaxed);
        let Some(mut desired) = in_force else {
            return anyhow::Ok(TopicPlan::Unchanged);
        };
        if let Some(index) = items.get(topic) {
            // Until the brokers have a higher default, the present one holds.
            new.retain(|new| !keeps_as_long(new.key, new.former.as_deref(), Some(&new.value)));
            let declared = match &asked.items[*index] {
                PlanItem::Declared(declared) => declared,
                _ => return Ok(TopicPlan::Unchanged),
            };
            let gets_override = |new: &NewDefault| {
                !desired.config.contains_key(new.key) && declared.desired.config.contains_key(new.key)
            };
            let races = new.iter().any(gets_override).then(|| text::name(topic));
            new.retain(|new| comes_to_inherit(declared, &desired.config, new.key));
            return Ok(TopicPlan::Joined(*index, values(&new), races));
        }
        let former = desired.config.clone();
        new.retain(|new| !former.contains_key(new.key));
        if new.is_empty() {
            return Ok(TopicPlan::Unchanged);
        }
        let accepted_loss = AcceptedLoss::of_settings(&values(&new));
        desired.config.extend(values(&new));
        let own = asked.declared_readers.get(topic).cloned();
        desired.readers = readers.over(topic, own.unwrap_or(desired.readers), Some(&accepted_loss));
        let verdict = planner.settings(topic, &former, &desired).await;
        let mut verdict = verdict.with_context(|| format!("plan {topic}"))?;
        let is_known = new.iter().all(|new| new.former.is_some());
        if !is_known
            && verdict.verdict != Outcome::Refused
            && verdict.changes.iter().all(|one| one.from == one.to)
        {
            return Ok(TopicPlan::Unchanged);
        }
        readers.offer_with_file(topic, &accepted_loss, &mut verdict);
        let shown = |key: &str| Some(verdict.changes.iter().find(|one| one.key == key)?.from.clone());
        let pins = new
            .iter()
            .filter_map(|new| Some((new.key.to_owned(), new.former.clone().or_else(|| shown(new.key))?)));
        let pins = pins.collect();
        let planned = Planned {
            file: change.file.clone(),
            line: change.line,
            ..planned(topic, verdict)
        };
        Ok(TopicPlan::Own(Box::new(planned), pins))
    };
    let plans = stream::iter(topics).map(plan_topic).buffered(P::TOPICS_AT_A_TIME);
    let plans: Vec<TopicPlan> = plans.try_collect().await?;
    Ok(gather(plans, input, brokers.remarks(&change), topics.len()))
}

enum TopicPlan {
    Unchanged,
    /// The item of this number is to be asked with these settings too. With the topic, if an override that is new
    /// keeps a lower default from it.
    Joined(usize, Overrides, Option<String>),
    /// With the overrides that keep the topic as it is.
    Own(Box<Planned>, Overrides),
}

fn values(new: &[NewDefault]) -> Overrides {
    new.iter()
        .map(|new| (new.key.to_owned(), new.value.clone()))
        .collect()
}

fn gather(
    plans: Vec<TopicPlan>,
    input: &mut PlanInput,
    remarks: Vec<String>,
    count: usize,
) -> PlannedDefaults {
    let mut all = PlannedDefaults {
        remarks,
        ..PlannedDefaults::default()
    };
    let (mut joined, mut racing) = (0, Vec::new());
    let mut declared: BTreeMap<Overrides, Vec<String>> = BTreeMap::new();
    let is_strimzi = input
        .defaults
        .as_ref()
        .is_some_and(|change| change.edited_in == EditedIn::Strimzi);
    for plan in plans {
        match plan {
            TopicPlan::Unchanged => {}
            TopicPlan::Joined(index, settings, races) => {
                racing.extend(races);
                joined += usize::from(!settings.is_empty());
                if let PlanItem::Declared(item) = &mut input.items[index] {
                    item.desired.config.extend(settings);
                }
            }
            TopicPlan::Own(planned, pins) => {
                if planned.is_refused() && (is_strimzi || input.declared_readers.contains_key(&planned.topic))
                {
                    declared.entry(pins).or_default().push(text::name(&planned.topic));
                } else if planned.is_refused() {
                    all.pins.entry(pins).or_default().push(planned.topic.clone());
                }
                all.planned.push(*planned);
            }
        }
    }
    // "The plan does not change it" is not true of these.
    let inheriting: BTreeSet<&str> = all.planned.iter().map(|one| one.topic.as_str()).collect();
    input.items.retain(|item| {
        !matches!(item, PlanItem::Settled(settled, verdict) if verdict.verdict == Outcome::Unchanged && inheriting.contains(settled.topic.topic_name()))
    });
    match inheriting.len() + joined {
        0 if !all.remarks.is_empty() => {}
        inheriting => all
            .remarks
            .push(format!("The new default reaches {inheriting} of {count} topics")),
    }
    if !racing.is_empty() {
        let sentence = format!(
            "the brokers may have the lower default before the new override of {}, and what it deletes meanwhile is not \
             checked; merge the override first",
            shared::topics(&racing)
        );
        input
            .notes
            .push(PlanNote::new("the order of default and override", sentence));
    }
    for (pins, topics) in &declared {
        let values = Vec::from_iter(pins.iter().map(|(key, value)| format!("{key}: {value}"))).join(", ");
        let manifest = if is_strimzi {
            "spec.config of the KafkaTopic"
        } else {
            "the manifest"
        };
        all.remarks.push(format!(
            "Write {values} into {manifest} of {}, and merge that first",
            shared::topics(topics)
        ));
    }
    if is_strimzi && !declared.is_empty() {
        all.remarks.push(
            "Strimzi removes any other override; only a topic without a KafkaTopic can get one by command"
                .to_owned(),
        );
    }
    all
}
