//! The plan of manifests for `tidemark apply`: the verdicts of `tidemark plan`, each with what is to be written.
use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, bail, ensure};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use tidemark_core::contract::{DesiredTopic, OnLoss, Outcome, ReadersPolicy, Verdict};
use tidemark_core::text;
use tidemark_kafka::register::ManifestRules;
use tidemark_operator::backend::kafka::manifests::ManifestVersion;
use tidemark_operator::preview;
use tidemark_resource::accepted_loss::AcceptedLoss;
use tidemark_resource::target::Target;

use super::planner::Planner;
use super::reader_flags::{GivenReaders, WithReaderFlags};
use super::settings::{Addition, PlannedSettings, SettingsPlanner};
use crate::output::job_log;
use crate::plan::declared::{Declared, EarlierVersion, Origin};
use crate::plan::input::{PlanInput, PlanItem, PlanNote};
use crate::plan::planned::Planned;
use crate::plan::read::ManifestFlags;
use crate::plan::read::manifests::Kinds;
use crate::plan::read::selector::TopicSelector;
use crate::plan::show::findings::PlanOutput;

/// Topics that a remark names.
const MAX_NAMED: usize = 10;

/// Manifests that are applied once. They are read once too, so an edit during the question changes nothing.
#[derive(Debug)]
pub(crate) struct AppliedManifests(PlanInput);

impl AppliedManifests {
    /// # Errors
    /// The files cannot be read, or are not all meant for one storage.
    pub(crate) fn read(
        flags: &ManifestFlags,
        target: Target,
        selector: Option<&TopicSelector>,
        namespace: &str,
        readers: &GivenReaders<'_>,
    ) -> anyhow::Result<Self> {
        let kinds = match target {
            Target::Engine => Kinds::Topic,
            Target::Kafka => Kinds::TopicAndKafkaTopic,
        };
        ensure!(
            target == Target::Kafka || readers.is_empty(),
            "an engine stores the spec.readers of each manifest, so with --file it takes no flags on readers; write them \
             into the manifests"
        );
        let mut input = flags.read(kinds, selector, namespace, readers.rules())?;
        if input.defaults.take().is_some() {
            let sentence =
                "the defaults of the brokers are neither checked nor applied; `tidemark plan` checks them";
            input.notes.push(PlanNote::new("defaults", sentence.to_owned()));
        }
        let manifests = Self(input);
        if target == Target::Kafka {
            manifests.check_one_cluster()?;
        }
        manifests.check_one_overlay_each()?;
        Ok(manifests)
    }

    fn applied(&self) -> impl Iterator<Item = &Declared> {
        self.0.items.iter().filter_map(applied)
    }

    /// A plan checks the Topics of several clusters against one, which harms nothing. An apply would create them there.
    fn check_one_cluster(&self) -> anyhow::Result<()> {
        let clusters: BTreeSet<_> = self.applied().map(|one| one.topic.cluster()).collect();
        let names = clusters.iter().map(|cluster| match cluster {
            Some((namespace, name)) => format!("{}/{}", text::name(namespace), text::name(name)),
            None => "none".to_owned(),
        });
        ensure!(
            clusters.len() <= 1,
            "nothing was applied: the Topics differ in spec.clusterRef ({}); choose those of this cluster with --file or \
             --selector",
            job_log::inert(&text::first_of(names, MAX_NAMED))
        );
        Ok(())
    }

    /// A plan takes overlays for separate deployments, so it finds no conflict between them.
    fn check_one_overlay_each(&self) -> anyhow::Result<()> {
        let mut overlays = BTreeMap::new();
        for one in self.applied() {
            let (topic, place) = (one.topic.topic_name(), one.overlay.as_ref().unwrap_or(&one.file));
            if let Some((overlay, other)) = overlays.insert(topic, (&one.overlay, place))
                && *overlay != one.overlay
            {
                let places = job_log::inert(&text::escaped(&format!("{other} and {place}")));
                bail!(
                    "nothing was applied: {places} both declare topic {topic}; name one of them with --file"
                );
            }
        }
        Ok(())
    }

    /// The topics that the verdicts depend on.
    pub(crate) fn topics(&self) -> Vec<String> {
        let topics = self.0.items.iter().flat_map(PlanItem::topics);
        topics.map(str::to_owned).collect()
    }

    /// The rules of each Topic, without those of flags, and no rules for each that is removed or renamed.
    pub(crate) fn rules(&self) -> Vec<ManifestRules> {
        // The Topics that are as in the base may be of several clusters, of which this command knows one at most.
        let clusters = BTreeSet::from_iter(self.0.with_rules.iter().map(|declared| declared.topic.cluster()));
        let reference = self.applied().next();
        let is_of_this_cluster = |declared: &&Declared| match reference {
            Some(applied) => applied.topic.cluster() == declared.topic.cluster(),
            None => clusters.len() == 1,
        };
        let unchanged = self.0.with_rules.iter().filter(is_of_this_cluster);
        let earlier = self.0.items.iter().filter_map(|item| match item {
            PlanItem::Declared(Declared {
                earlier: EarlierVersion::Was(earlier),
                ..
            }) => Some(&**earlier),
            PlanItem::Deleted(removed) => Some(removed),
            _ => None,
        });
        let (mut all, mut seen) = (Vec::new(), BTreeSet::new());
        let mut add = |declared: &Declared, rules: ReadersPolicy, is_applied: bool| {
            let (topic, owner) = (
                declared.topic.topic_name().to_owned(),
                preview::owner(&declared.topic),
            );
            let is_first = seen.insert((topic.clone(), owner.namespace.clone(), owner.name.clone()));
            if is_first && declared.origin == Origin::Topic {
                all.push(ManifestRules {
                    topic,
                    owner,
                    rules,
                    is_applied,
                });
            }
        };
        for declared in self.applied() {
            add(
                declared,
                declared.desired.readers.rules(),
                !declared.topic.is_paused(),
            );
        }
        for declared in unchanged {
            add(declared, declared.desired.readers.rules(), false);
        }
        for declared in earlier {
            add(declared, ReadersPolicy::default(), true);
        }
        all
    }

    /// Whether there is nothing to ask, because no manifest is valid.
    pub(crate) fn has_only_errors(&self) -> bool {
        self.0.has_only_errors()
    }

    /// What there is to say beside the verdicts, with what is planned and yet not applied.
    pub(crate) fn output(&self) -> PlanOutput {
        let (mut kept, mut of_others) = (Vec::new(), Vec::new());
        for item in &self.0.items {
            let names = match item {
                PlanItem::Deleted(_) | PlanItem::Replaced(..) if item.needs_check() => &mut kept,
                PlanItem::Declared(declared) if declared.origin != Origin::Topic => &mut of_others,
                _ => continue,
            };
            names.push(text::name(item.manifest().topic.topic_name()));
        }
        let mut output = PlanOutput::for_input(&self.0);
        for (lead, names) in [
            ("This command deletes no topic. Left as they are", kept),
            (
                "This command applies only Topics. Left to Strimzi or Terraform",
                of_others,
            ),
        ] {
            if !names.is_empty() {
                let names = text::first_of(names, MAX_NAMED);
                output.remarks.push(format!("{lead}: {names}"));
            }
        }
        output
    }

    /// The plan of each item. One that is not applied asks for no change, and is left out if it `was_planned` before.
    ///
    /// # Errors
    /// A Topic cannot be planned, or storage cannot be asked.
    pub(crate) async fn plan<P: Planner + SettingsPlanner>(
        &self,
        planner: &P,
        was_planned: bool,
        readers: &GivenReaders<'_>,
    ) -> anyhow::Result<Vec<PlannedSettings>> {
        let flagged = WithReaderFlags {
            planner,
            given: readers,
            is_applied_with_flags: true,
        };
        let mut unplanned = PlanOutput::default();
        let verdicts = flagged.evaluate(&self.0.items, &mut unplanned.errors).await?;
        // Without errors, each item has its verdict.
        unplanned.check_errors().context("nothing was applied")?;
        let items = self.0.items.iter().zip(verdicts);
        let items = items.map(|(item, planned)| (applied(item), without_deletion(item, planned)));
        let items = items.filter(|(declared, _)| declared.is_some() || !was_planned);
        let plans = stream::iter(items).map(async |(declared, planned)| match declared {
            Some(declared) => with_writes(planner, declared, planned, readers).await,
            None => Ok(PlannedSettings::without_change(planned)),
        });
        plans.buffered(P::PLANS_AT_A_TIME).try_collect().await
    }
}

/// The Topic of an item, if the command applies it.
fn applied(item: &PlanItem) -> Option<&Declared> {
    match item {
        PlanItem::Declared(declared) if declared.origin == Origin::Topic => Some(declared),
        _ => None,
    }
}

/// The plan of a removed Topic, whose topic this command leaves alone. One that fails still does, as in `tidemark plan`.
fn without_deletion(item: &PlanItem, mut planned: Planned) -> Planned {
    let is_removed = matches!(item, PlanItem::Deleted(removed) if removed.origin == Origin::Topic);
    if !(is_removed && planned.is_deletion) {
        return planned;
    }
    planned.is_deletion = false;
    match planned.fails() {
        true => planned.verdict.add_sentence(
            "Its manifest is removed. This command leaves the topic, but a manager could not delete it now",
        ),
        false => {
            planned.verdict = Verdict::unchanged("its manifest is removed, and the topic stays".to_owned())
        }
    }
    planned
}

async fn with_writes<P: SettingsPlanner>(
    planner: &P,
    declared: &Declared,
    planned: Planned,
    readers: &GivenReaders<'_>,
) -> anyhow::Result<PlannedSettings> {
    let former = match planner.in_force(&planned.topic).await {
        Ok(former) if !declared.topic.is_paused() => former,
        Err(error) if !planned.fails() => return Err(error),
        _ => return Ok(PlannedSettings::without_change(planned)),
    };
    let desired = match P::TARGET {
        // An engine would store the owner, and keep the topic from a Topic that manages it later.
        Target::Engine => DesiredTopic {
            owner: None,
            ..declared.desired.clone()
        },
        Target::Kafka => desired_on_kafka(declared, former.as_ref(), readers),
    };
    let verdict = &planned.verdict;
    let Some(former) = former else {
        return Ok(PlannedSettings {
            former: desired.clone(),
            desired,
            addition: Some(Addition::Topic),
            ..PlannedSettings::without_change(planned)
        });
    };
    Ok(match P::TARGET {
        Target::Engine if verdict.verdict == Outcome::Unchanged => PlannedSettings::without_change(planned),
        Target::Engine => PlannedSettings {
            former,
            desired,
            replaces_spec: true,
            ..PlannedSettings::without_change(planned)
        },
        Target::Kafka => {
            let grows = verdict.changes.iter().any(|change| change.key == "partitions");
            PlannedSettings {
                addition: desired.partitions.filter(|_| grows).map(Addition::Partitions),
                is_trim_asked: desired.trim.is_some(),
                former,
                desired,
                ..PlannedSettings::without_change(planned)
            }
        }
    })
}

/// What a manifest asks of a topic that is now as `former`, with all overrides that it is to have.
fn desired_on_kafka(
    declared: &Declared,
    former: Option<&DesiredTopic>,
    readers: &GivenReaders<'_>,
) -> DesiredTopic {
    let Declared { topic, desired, .. } =
        &readers.applied_to(declared, &AcceptedLoss::of_settings(&declared.desired.config));
    let mut config = former.map(|former| former.config.clone()).unwrap_or_default();
    if let EarlierVersion::Was(earlier) = &declared.earlier {
        config.retain(|key, _| !earlier.desired.config.contains_key(key));
    }
    config.extend(desired.config.clone());
    let mut readers = ManifestVersion { topic, desired }.readers();
    // Nothing would go on with a clamp.
    if readers.on_loss == OnLoss::Clamp {
        readers.on_loss = OnLoss::Refuse;
    }
    DesiredTopic {
        config,
        readers,
        ..desired.clone()
    }
}
