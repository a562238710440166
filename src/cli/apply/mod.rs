//! `tidemark apply`: the plan of manifests, or of `--topic` and `--set`, a question, and then the change or one trim.
//!
//! `kafka` and `engine` plan and write, `progress` takes the writes to their end, and `render` says what came of them.
//! On a Kafka cluster, `rules` then publishes those of the manifests.
use std::cell::Cell;
use std::collections::BTreeMap;
use std::io::{BufRead as _, IsTerminal as _, Write as _};

use anyhow::{Context as _, anyhow, bail};
use clap::Args;
use tidemark_core::contract::{Outcome, SettingChange, Verdict};
use tidemark_core::keys::effects::{effect, keeps_as_long};
use tidemark_core::reason::Reason;
use tidemark_core::text::plural;
use tidemark_kafka::manage::once::{ChangeEnd, OnceManager, OneChange, RetriedRollbacks, TrimEnd};
use tidemark_kafka::register::SpentAcceptance;
use tidemark_kafka_client::KafkaClient;
use tidemark_resource::target::Target;
use tokio_util::sync::CancellationToken;

use self::engine::EngineApplier;
use self::kafka::ClusterApplier;
use self::progress::Progress;
use self::render::{Narrator, named as named_topics};
use self::rules::AppliedRules;
use crate::ExitStatus;
use crate::flags::backend::{Backend, BackendFlags};
use crate::flags::given::GivenFlags;
use crate::flags::readers::ReaderFlags;
use crate::flags::repeated::RepeatedFlags;
use crate::flags::rules::RulesFile;
use crate::flags::shared::runtime;
use crate::output::{Tip, note};
use crate::plan::{
    Addition, AppliedManifests, GivenReaders, ManifestFlags, Output, PlanOutput, PlannedSettings, Planner,
    SettingsFlags, SettingsPlanner, TRIM_KEY, TopicSelector, print,
};

mod engine;
mod kafka;
mod managed;
mod progress;
mod render;
mod rules;

const NOTHING_APPLIED: &str = "Nothing was applied.";

const USAGE: &str = "\
tidemark apply [OPTIONS] --file <FILE>...
       tidemark apply [OPTIONS] --topic <TOPIC> --set <KEY=VALUE>";

const EXAMPLES: &str = "\
Examples:
  tidemark apply --kafka localhost:9092 --topic 'shop.*' --set retention.ms=7d
  tidemark apply --kafka localhost:9092 --topic clicks --set trim.olderThan=1h    trim once
  tidemark apply --kafka localhost:9092 -f topics/    apply manifests once; no topic is deleted

Exit code: 0 everything is applied, 2 something is blocked or applied in part only, 1 error, declined or interrupted.";

/// Change the settings of topics, or trim them once, unless a reader would lose records
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, override_usage = USAGE)]
#[command(group = clap::ArgGroup::new("subject").required(true))]
#[command(mut_arg("settings", |flag| flag.conflicts_with("files")))]
pub struct ApplyCommand {
    // First: each later field takes its values out of the matches.
    #[command(flatten)]
    repeated: RepeatedFlags,
    #[command(flatten)]
    given: GivenFlags,
    #[command(flatten)]
    settings: SettingsFlags,
    #[command(flatten)]
    manifests: ManifestFlags,
    /// Apply only Topics with these labels, as in `kubectl get -l`
    #[arg(short = 'l', long, env = "TIDEMARK_SELECTOR", value_name = "LABELS")]
    selector: Option<TopicSelector>,
    /// Namespace of manifests that name none
    #[arg(
        long,
        env = "TIDEMARK_NAMESPACE",
        default_value = "default",
        value_name = "NS"
    )]
    namespace: String,
    /// Do not ask; needed without a terminal
    #[arg(short, long)]
    yes: bool,
    /// Apply the other topics if some are blocked
    #[arg(long)]
    skip_blocked: bool,
    /// How to print the plan, as for `tidemark plan`
    #[arg(short, long, default_value = "table", value_name = "FORMAT")]
    output: Vec<Output>,
    /// List every change, with its partitions and details
    #[arg(short, long)]
    verbose: bool,
    /// Fail if a setting or the published rules were not checked, or an accepted loss cannot be recorded
    #[arg(long)]
    strict: bool,
    #[command(flatten)]
    rules: RulesFile,
    #[command(flatten)]
    readers: ReaderFlags,
    #[command(flatten)]
    backend: BackendFlags,
    /// Also change brokers that are not Apache Kafka, as for `tidemark run`
    #[arg(long, env = "TIDEMARK_ASSUME_APACHE_KAFKA")]
    assume_apache_kafka: bool,
}

/// What is planned.
struct Asking<'a> {
    settings: &'a SettingsFlags,
    /// With `--file`, which excludes `settings`.
    manifests: Option<AppliedManifests>,
    readers: GivenReaders<'a>,
    /// What is asked, in words.
    asked: String,
    /// Whether the topics have been planned before.
    was_planned: Cell<bool>,
}

impl Asking<'_> {
    /// The plans of these topics, or of all manifests.
    async fn plan<P: Planner + SettingsPlanner>(
        &self,
        planner: &P,
        topics: &[String],
    ) -> anyhow::Result<Vec<PlannedSettings>> {
        let (was_planned, readers) = (self.was_planned.get(), &self.readers);
        match &self.manifests {
            Some(manifests) => Box::pin(manifests.plan(planner, was_planned, readers)).await,
            None => {
                self.settings
                    .plan(planner, topics, was_planned, readers, &self.asked)
                    .await
            }
        }
    }
}

/// The plan of one topic, and which topic of that name it is about.
#[derive(Debug)]
struct Candidate {
    plan: PlannedSettings,
    topic_id: String,
}

/// An engine or a Kafka cluster.
trait Applier {
    const TARGET: Target;
    /// The changes that run side by side.
    const WAVE: usize;

    /// The topics that a pattern can match.
    async fn topics(&self) -> anyhow::Result<Vec<String>>;

    async fn plan(&self, asking: &Asking<'_>, topics: &[String]) -> anyhow::Result<Vec<Candidate>>;

    async fn change(&self, one: &Candidate) -> ChangeEnd;

    /// Creates the topic, or gives it more partitions.
    async fn add(&self, one: &Candidate) -> ChangeEnd;

    /// What publishes the rules of manifests. An engine stores them with each topic instead.
    fn publisher(&self) -> Option<&OnceManager<KafkaClient>> {
        None
    }

    /// Returns a live view of the rollbacks that are being retried. An engine has none, because it checks and applies
    /// under one lock.
    fn retried_rollbacks(&self) -> RetriedRollbacks {
        RetriedRollbacks::default()
    }

    /// Watches the readers for the safety margin, and trims once. `waits` is told how long that still takes, ms.
    /// After `stop`, the topics that were not trimmed have no end.
    async fn trim(
        &self,
        all: &[&Candidate],
        stop: &CancellationToken,
        waits: &(dyn Fn(i64) + Sync),
    ) -> Vec<TrimEnd>;
}

impl Candidate {
    fn topic(&self) -> &str {
        &self.plan.planned.topic
    }

    fn change(&self) -> OneChange<'_> {
        OneChange {
            topic: self.topic(),
            topic_id: &self.topic_id,
            former: &self.plan.former.config,
            desired: &self.plan.desired,
            confirmed: Some(self.verdict().trimmed()),
        }
    }

    /// The acceptance of a loss that its manifest has for these settings.
    fn acceptance(&self) -> Option<SpentAcceptance> {
        let desired = &self.plan.desired;
        Some(SpentAcceptance {
            topic: self.topic().to_owned(),
            owner: desired.owner.clone()?,
            text: desired.accept_loss.clone()?,
        })
    }

    /// The verdict of its plan.
    fn verdict(&self) -> &Verdict {
        &self.plan.planned.verdict
    }

    /// Whether a trim that the engine has stored is taken off.
    fn ends_trim(&self) -> bool {
        self.plan.former.trim.is_some() && self.plan.desired.trim.is_none()
    }

    fn changes_settings(&self) -> bool {
        self.plan.former.config != self.plan.desired.config || self.ends_trim() || self.plan.replaces_spec
    }

    fn adds(&self) -> bool {
        self.plan.addition.is_some()
    }

    fn creates(&self) -> bool {
        self.plan.addition == Some(Addition::Topic)
    }

    /// Whether its plan leads to any write.
    fn writes(&self) -> bool {
        self.changes_settings() || self.adds() || self.trims()
    }

    /// Whether its plan fails, and yet says that the operator would apply it or a part of it.
    fn would_apply_in_part(&self) -> bool {
        let verdict = self.verdict();
        self.is_blocked()
            && self.writes()
            && (verdict.verdict != Outcome::Refused || verdict.applies_the_rest())
    }

    /// Whether records may go sooner by its plan.
    fn may_delete(&self) -> bool {
        let deletes_sooner = |SettingChange { key, from, to, .. }: &SettingChange| match effect(key) {
            Some(_) => !keeps_as_long(key, Some(from), Some(to)),
            None => key == TRIM_KEY && self.plan.desired.trim.is_some(),
        };
        self.trims() || self.verdict().changes.iter().any(deletes_sooner)
    }

    /// Whether its plan has a trim that deletes something.
    fn trims(&self) -> bool {
        self.plan.is_trim_asked && self.verdict().trims_records()
    }

    /// Whether a trim is asked for, and something keeps it from deleting any of the old records.
    fn is_trim_hindered(&self) -> bool {
        let trim = self.verdict().trim.as_deref();
        let hindered = trim.filter(|trim| self.plan.is_trim_asked && !self.trims() && !trim.is_active());
        hindered.is_some_and(|trim| {
            let mut partitions = trim.partitions.iter();
            trim.reason != Reason::NoReadersKnown || partitions.any(|one| one.floor_offset > one.log_start)
        })
    }

    fn is_blocked(&self) -> bool {
        self.plan.planned.fails()
    }
}

impl ApplyCommand {
    /// Shows the plan, asks, and applies it.
    ///
    /// # Errors
    /// Storage cannot be asked, the user declines or interrupts, or a change fails.
    pub fn run(self) -> anyhow::Result<ExitStatus> {
        self.repeated.check_headroom()?;
        let backend = self.backend.backend();
        let readers = GivenReaders::read(&self.readers, &self.rules)?;
        let manifests = self.read_manifests(backend, &readers)?;
        if let Some(invalid) = manifests.as_ref().filter(|manifests| manifests.has_only_errors()) {
            return self.print_plan(&invalid.output());
        }
        let asking = Asking {
            settings: &self.settings,
            manifests,
            readers,
            asked: backend.to_string(),
            was_planned: Cell::new(false),
        };
        runtime()?.block_on(async {
            match backend {
                Backend::Kafka(address) => {
                    let applier = ClusterApplier::new(address, self.assume_apache_kafka, self.strict)?;
                    Box::pin(self.apply(&applier, &asking)).await
                }
                Backend::Engine(address) => {
                    let applier = EngineApplier::connect(address).await?;
                    let ended = Box::pin(self.apply(&applier, &asking)).await;
                    ended.map_err(|error| address.helped(error))
                }
            }
        })
    }

    fn read_manifests(
        &self,
        backend: Backend<'_>,
        readers: &GivenReaders<'_>,
    ) -> anyhow::Result<Option<AppliedManifests>> {
        if !self.manifests.is_given() {
            self.given.note_ignored::<ManifestFlags>(&[], "with --topic");
            self.given
                .note_ignored_fields(&["selector", "namespace"], "with --topic");
            return Ok(None);
        }
        AppliedManifests::read(
            &self.manifests,
            backend.target(),
            self.selector.as_ref(),
            &self.namespace,
            readers,
        )
        .map(Some)
    }

    async fn apply<A: Applier>(&self, applier: &A, asking: &Asking<'_>) -> anyhow::Result<ExitStatus> {
        let narrator = Narrator::new(&self.output, self.verbose);
        let (named, beside_verdicts) = match &asking.manifests {
            Some(manifests) => (manifests.topics(), manifests.output()),
            None => (
                self.settings.topics(applier.topics()).await?,
                PlanOutput::default(),
            ),
        };
        let listed = async { Some([applier.topics().await.ok()?, named.clone()].concat()) };
        asking.readers.note_unmatched_by(listed).await;
        let mut due = applier.plan(asking, &named).await?;
        let plan = PlanOutput {
            asked: Some(asking.asked.clone()),
            planned: due.iter().map(|one| one.plan.planned.clone()).collect(),
            ..beside_verdicts
        };
        asking.readers.note_unmatched_groups(&plan.planned);
        let mut status = self.print_plan(&plan)?;
        let hindered = due
            .iter()
            .filter(|one| !one.is_blocked() && one.is_trim_hindered());
        let hindered = named_topics(&Vec::from_iter(hindered.map(Candidate::topic)), false);
        // That holds no other topic back, but not everything is done. Manifests exit as their plan does.
        let partly = |status| match status {
            ExitStatus::Done if !hindered.is_empty() && asking.manifests.is_none() => {
                ExitStatus::WouldBeRefused
            }
            status => status,
        };
        let in_part = Vec::from_iter(
            due.iter()
                .filter(|one| one.would_apply_in_part())
                .map(Candidate::topic),
        );
        if asking.manifests.is_some() && !in_part.is_empty() {
            let topics = named_topics(&in_part, false);
            narrator.paragraph(&format!(
                "This command applies no part of a Topic whose plan fails: {topics}."
            ));
        }
        let mut rules = AppliedRules::new(applier.publisher(), asking.manifests.as_ref(), &due);
        rules.leave_out(due.iter().filter(|one| one.is_blocked()).map(Candidate::topic));
        due.retain(|one| !one.is_blocked() && one.writes());
        if !hindered.is_empty() {
            narrator.paragraph(&format!("Cannot be trimmed now: {hindered}."));
        }
        if due.is_empty()
            && (status == ExitStatus::Done || self.skip_blocked)
            && rules.publish(self.yes, &narrator).await?
        {
            return Ok(partly(status));
        }
        let so_far = if due.is_empty() { partly(status) } else { status };
        if self.gives_up(so_far, &due, &narrator) {
            return Ok(partly(status));
        }
        if !self.yes && !can_ask() {
            let tip = Tip("add --yes to apply this plan".to_owned());
            return Err(anyhow!("nothing was applied: there is no terminal to ask on").context(tip));
        }
        if !self.yes {
            confirm(&question(&due))?;
            let blocked;
            (due, blocked) = checked_again(applier, asking, due).await?;
            if !blocked.is_empty() {
                status = ExitStatus::WouldBeRefused;
                rules.leave_out(blocked.iter().map(Candidate::topic));
                blocked
                    .into_iter()
                    .for_each(|one| narrator.blocked(one.plan.planned));
            }
            if self.gives_up(status, &due, &narrator) {
                return Ok(status);
            }
        }
        narrator.way_back(&self.repeated, A::TARGET, &due)?;
        if A::TARGET == Target::Kafka && due.iter().any(Candidate::changes_settings) {
            note("whatever manages a topic, such as Strimzi or Terraform, may set its settings back");
        }
        let progress = Progress::new(&narrator, self.skip_blocked);
        let ended = progress.run(applier, &due).await;
        if !progress.is_interrupted() {
            rules.leave_out(progress.unapplied().into_iter());
            rules.publish(true, &narrator).await?;
        }
        Ok(match ended? {
            ExitStatus::Done => partly(status),
            ended => ended,
        })
    }

    /// The verdicts on valid manifests are printed before an error, and could be taken for changes that were made.
    fn print_plan(&self, plan: &PlanOutput) -> anyhow::Result<ExitStatus> {
        print(plan, &self.output, self.strict, self.verbose)
            .inspect_err(|_| Narrator::new(&self.output, self.verbose).paragraph(NOTHING_APPLIED))
    }

    /// Whether nothing is applied after a plan with this status, of which `due` could be. It says why.
    fn gives_up(&self, status: ExitStatus, due: &[Candidate], narrator: &Narrator) -> bool {
        let words = match (status, due.len()) {
            (ExitStatus::Done, 0) => "There is nothing to apply.".to_owned(),
            (_, 0) => NOTHING_APPLIED.to_owned(),
            (ExitStatus::WouldBeRefused, others) if !self.skip_blocked => format!(
                "{NOTHING_APPLIED} --skip-blocked applies the rest: {}.",
                plural(others, "topic")
            ),
            _ => return false,
        };
        narrator.paragraph(&words);
        true
    }
}

/// Plans again what was `shown`, because the answer may have taken long. Returns what still applies, and what does not.
async fn checked_again(
    applier: &impl Applier,
    asking: &Asking<'_>,
    shown: Vec<Candidate>,
) -> anyhow::Result<(Vec<Candidate>, Vec<Candidate>)> {
    let topics: Vec<String> = match &asking.manifests {
        Some(manifests) => manifests.topics(),
        None => shown.iter().map(|one| one.topic().to_owned()).collect(),
    };
    asking.was_planned.set(true);
    let plans = applier.plan(asking, &topics).await?.into_iter();
    // The map keeps the last plan of a topic, and the first Topic that declares it is its owner.
    let plans = plans.rev();
    let mut plans: BTreeMap<String, Candidate> = plans.map(|one| (one.topic().to_owned(), one)).collect();
    let checked = shown.into_iter().map(|mut shown| {
        let Some(now) = plans.remove(shown.topic()) else {
            let message = format!(
                "{}: another client has deleted the topic since the plan",
                shown.topic()
            );
            shown.plan.planned.verdict = Verdict::blocked(Reason::TopicMissing, message);
            return shown;
        };
        let outdated = shown.change().outdated_by(&now.topic_id, &now.plan.former.config);
        if now.is_blocked() || outdated.is_some() {
            shown.plan.planned.verdict = outdated.unwrap_or(now.plan.planned.verdict);
        }
        shown
    });
    Ok(checked.partition(|one| !one.is_blocked()))
}

fn question(due: &[Candidate]) -> String {
    let count = |is_counted: fn(&Candidate) -> bool| due.iter().filter(|one| is_counted(one)).count();
    let changed = count(|one| one.changes_settings() || (one.adds() && !one.creates()));
    let trimmed = count(Candidate::trims);
    let steps = [
        ("create", count(Candidate::creates)),
        ("change", changed),
        ("trim", trimmed),
    ];
    let steps = steps.into_iter().filter(|(_, topics)| *topics > 0);
    let mut question =
        Vec::from_iter(steps.map(|(verb, topics)| format!("{verb} {}", plural(topics, "topic"))))
            .join(" and ");
    if let Some(first) = question.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    match trimmed {
        0 => format!("{question}?"),
        _ => format!("{question}? Deleted records do not come back."),
    }
}

pub(crate) fn can_ask() -> bool {
    std::io::stdin().is_terminal() && std::io::stderr().is_terminal()
}

/// Signals are not watched yet, so Ctrl-C ends the process here.
pub(crate) fn confirm(question: &str) -> anyhow::Result<()> {
    write!(std::io::stderr(), "\n{question} [y/N] ").context("ask on the terminal")?;
    let mut answer = String::new();
    let read = std::io::stdin().lock().read_line(&mut answer);
    read.context("read the answer")?;
    if !matches!(answer.trim().to_ascii_lowercase().as_str(), "y" | "yes") {
        bail!("nothing was applied: the answer was not yes");
    }
    Ok(())
}
