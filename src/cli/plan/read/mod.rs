//! Reads manifests, kustomizations and plans of Terraform. What a change touches becomes an item, is known to
//! be unrelated, or is named as not checked.
use std::path::{Path, PathBuf};

use anyhow::bail;
use clap::Args;
use tidemark_resource::reader_rules::ReaderRules;

use self::comparison::ManifestComparison;
use self::kafka_clusters::{KafkaClusters, PlannedCluster};
use self::manifests::files::STANDARD_INPUT;
use self::manifests::{Kinds, LoadRestrictor, Read};
use self::selector::TopicSelector;
use crate::output;
use crate::output::job_log;
use crate::output::shown_path;
use crate::plan::declared::{ManifestError, Origin};
use crate::plan::input::{PlanInput, PlanItem, PlanNote};

mod comparison;
mod containers;
mod defaults;
mod hooks;
mod kafka_clusters;
mod limits;
pub(crate) mod manifests;
mod mentions;
pub(crate) mod selector;
mod terraform;

/// Which manifests are planned.
#[derive(Debug, Args)]
pub struct ManifestFlags {
    /// Manifests, directories of them with their folders, a plan of Terraform as JSON, or - for standard input;
    /// kustomizations are rendered
    #[arg(short, long = "file", num_args = 1.., value_name = "FILE", group = "subject")]
    files: Vec<PathBuf>,
    /// Accepted as in kubectl; folders are always read
    #[arg(short = 'R', long = "recursive")]
    _recursive: bool,
    /// The manifests before the change: Topics that did not change are left out, and those that are gone are
    /// planned as deletions
    #[arg(long, value_name = "PATH")]
    base: Vec<PathBuf>,
    /// Do not fail on files that do not exist or hold no Topic
    #[arg(long)]
    ignore_missing: bool,
    /// Exit with 1 if the change may lower a limit in a file that is not checked, such as a script
    #[arg(long, requires = "base")]
    strict_limits: bool,
    /// Which files a kustomization may load, as for kustomize, but never one outside its git repository
    #[arg(
        long,
        env = "TIDEMARK_LOAD_RESTRICTOR",
        default_value = "LoadRestrictionsRootOnly",
        value_name = "RULE"
    )]
    load_restrictor: LoadRestrictor,
}

impl ManifestFlags {
    /// Whether `--file` is given.
    pub(crate) fn is_given(&self) -> bool {
        !self.files.is_empty()
    }

    /// What to plan: without a base every Topic, else those that changed or are gone. `rules` are those of `--readers`.
    ///
    /// # Errors
    /// A path does not exist or cannot be listed.
    pub fn read(
        &self,
        kinds: Kinds,
        selector: Option<&TopicSelector>,
        namespace: &str,
        rules: Option<&ReaderRules>,
    ) -> anyhow::Result<PlanInput> {
        let paths = self.files.iter().chain(&self.base);
        if paths.filter(|path| path.as_os_str() == STANDARD_INPUT).count() > 1 {
            bail!("standard input can be read once: name - for only one of --file and --base");
        }
        let options = kinds.options(namespace);
        let mut now = manifests::read(&self.files, options, self.load_restrictor)?;
        self.check_missing(&now)?;
        let mut base = manifests::read(&self.base, options, self.load_restrictor)?;
        // A misspelt base would hide every deletion.
        self.check_missing(&base)?;
        if let Some(plan) = base.terraform.iter().find(|plan| plan.is_named) {
            bail!(
                "--base {}: a plan of Terraform has its own base; name it with --file",
                job_log::inert(&plan.file)
            );
        }
        let on_kafka = kinds == Kinds::TopicAndKafkaTopic;
        let given = rules.and_then(ReaderRules::cluster);
        let planned = terraform::kafka_clusters(if on_kafka { &now.terraform } else { &[] });
        let clusters = KafkaClusters::new(&now, planned.iter().filter_map(PlannedCluster::after), given);
        let former = KafkaClusters::new(&base, planned.iter().filter_map(PlannedCluster::before), given);
        if on_kafka {
            clusters.bind_all(&mut now, &former, &mut base);
        }
        let paths = self.pair(&now);
        let comparison = ManifestComparison {
            now: &now,
            base: &base,
            has_base: !self.base.is_empty(),
            paths,
            selector,
        };
        let mut input = comparison.input();
        kafka_clusters::compare(comparison.has_base.then_some(&base), &now, on_kafka, &mut input);
        if self.strict_limits {
            input.errors.extend(limits::lowered(&base, &now));
        }
        // A path that the change removes has been read in the base.
        let is_removed = paths.is_some() && base.absent.is_empty();
        for path in now.absent.iter().chain(&base.absent).map(|path| shown_path(path)) {
            let note = if is_removed {
                let sentence =
                    format!("{path} does not exist, so all Topics of the base are planned as removed");
                PlanNote {
                    passes_strict: true,
                    ..PlanNote::new(&path, sentence)
                }
            } else {
                PlanNote::new(
                    &path,
                    format!("{path} is not checked: there is no such file or directory"),
                )
            };
            input.notes.push(note);
        }
        terraform::add(
            &now.terraform,
            options,
            selector,
            &mut input,
            |mut found, input| {
                if on_kafka {
                    found.extend(defaults::of_manifests(&now, comparison.has_base.then_some(&base)));
                    let kafkas = now.kafkas.iter().map(|(_, kafka)| kafka.name.as_str());
                    defaults::select(found, &kafkas.collect(), selector, input);
                }
            },
        );
        if on_kafka {
            for item in &mut input.items {
                clusters.bind_planned(item);
            }
        }
        planned.iter().for_each(|cluster| cluster.report(&mut input));
        if input.defaults.is_some() {
            let declared = now.valid.values().map(|valid| &valid.declared);
            let selected =
                declared.filter(|declared| selector.is_none_or(|selector| selector.selects(declared)));
            selected.for_each(|declared| input.note_readers(declared));
        }
        if on_kafka && comparison.has_base {
            let with_rules = now
                .valid
                .values()
                .map(|valid| &valid.declared)
                .filter(|declared| {
                    declared.origin == Origin::Topic
                        && declared.desired.readers.has_rules()
                        && selector.is_none_or(|selector| selector.selects(declared))
                });
            input.with_rules = with_rules.cloned().collect();
        }
        let in_plans = input.items.iter().map(PlanItem::manifest);
        let in_plans = in_plans.filter(|manifest| manifest.address.is_some());
        let in_files = now.valid.values().map(|valid| &valid.declared);
        let in_base = base.valid.values().map(|valid| &valid.declared);
        let all = in_files.clone().chain(in_plans.clone()).chain(in_base);
        let is_known = selector.is_none_or(|selector| selector.is_known_to(all));
        let kafkas = selector::strimzi_clusters(in_files.chain(in_plans));
        selector::select(selector, is_known, &kafkas, &mut input);
        match on_kafka {
            true => {
                input.remarks =
                    kafka_clusters::remarks(&input.items, rules.is_some(), !now.clusters.is_empty())
            }
            false => keep_to_topics(&mut input),
        }
        Ok(input)
    }

    /// The path of the base and that of the manifests, where there is one of each.
    fn pair(&self, now: &Read) -> Option<(&Path, &Path)> {
        let is_plan = |input| self.files.len() > 1 && now.terraform.iter().any(|plan| plan.input == input);
        let manifests = self
            .files
            .iter()
            .enumerate()
            .filter(|(input, _)| !is_plan(*input));
        let manifests: Vec<&PathBuf> = manifests.map(|(_, path)| path).collect();
        match (self.base.as_slice(), manifests.as_slice()) {
            ([base], [now]) if now.as_os_str() != STANDARD_INPUT => Some((base.as_path(), now.as_path())),
            _ => None,
        }
    }

    fn check_missing(&self, read: &Read) -> anyhow::Result<()> {
        let absent = read
            .absent
            .iter()
            .map(|path| format!("{}: No such file or directory", shown_path(path)));
        let empty = read.empty.iter().map(|path| {
            format!(
                "there is no Topic in {}: a manifest is a .yaml, .yml or .json file with `kind: Topic`",
                shown_path(path)
            )
        });
        for missing in absent.chain(empty) {
            if !self.ignore_missing {
                // What was skipped may be the reason.
                let skipped = read.skipped.iter().map(|skipped| skipped.note().sentence);
                let lines: Vec<String> = std::iter::once(missing).chain(skipped).collect();
                bail!("{}", job_log::inert(&lines.join("\n  ")));
            }
            output::note(&job_log::inert(&missing));
        }
        Ok(())
    }
}

/// Makes an error of each item that only a Kafka cluster can answer; of a plan of Terraform, one error.
fn keep_to_topics(input: &mut PlanInput) {
    const CURE: &str = "no Kafka cluster is given; name it with `tidemark plan --kafka HOST:PORT`";
    let mut plan = None;
    for item in std::mem::take(&mut input.items) {
        match item.manifest().origin {
            Origin::KafkaTopic if item.needs_check() => {
                let why = format!("it is a KafkaTopic of Strimzi, and {CURE}");
                input.errors.push(item.error(&why));
            }
            Origin::Terraform(_) if !matches!(item, PlanItem::Settled(..)) => {
                plan = Some(item.manifest().file.clone());
            }
            _ => input.items.push(item),
        }
    }
    if let Some(file) = plan {
        let message = format!("is a plan of Terraform that changes topics, and {CURE}");
        input.errors.push(ManifestError::new(&file, 0, message));
    }
}
