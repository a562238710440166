//! `tidemark demo`: a blocked retention change and trim in under a minute, with a real engine and the Kafka protocol.
//!
//! Every step is checked; the demonstration ends with an error where a step fails.
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, anyhow, ensure};
use clap::Args;
use tidemark_console::sandbox::{Sandbox, TOPIC};
use tidemark_console::serve::ConsoleContent;
use tidemark_core::keys::RETENTION_MS;
use tidemark_core::reason::Reason;
use tidemark_resource::conditions::{RETENTION_APPLIED, TRIM_ACTIVE};
use tidemark_resource::status::TopicStatus;

use self::stage::Stage;
use super::ExitStatus;
use super::console::BoundConsole;
use super::output::{self, BAD, GOOD, painted, show};
use crate::flags::shared::{StopSignals, runtime};

pub(crate) mod picture;
mod stage;

/// Show a blocked retention change, and a topic that keeps its records for a reader that is down
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  tidemark demo\n  tidemark demo --console    try it yourself, in a browser\n\nIt uses a temporary directory and free ports, and removes everything afterwards."
)]
pub struct Demo {
    /// Serve a sandbox in the console instead: move the clock, produce, consume and change the Topic yourself
    #[arg(long)]
    console: bool,
    /// The loopback port of the sandbox; a free one when left out
    #[arg(long, value_name = "PORT", requires = "console")]
    port: Option<u16>,
}

impl Demo {
    /// Plays the story on standard output, or serves the sandbox.
    ///
    /// # Errors
    /// When a step does not have the described result.
    pub fn run(self) -> anyhow::Result<ExitStatus> {
        runtime()?.block_on(async {
            let mut stop = StopSignals::watch()?;
            let place = std::env::temp_dir().join(format!("tidemark-demo-{}", uuid::Uuid::new_v4()));
            std::fs::create_dir(&place).with_context(|| format!("make {}", place.display()))?;
            let played = match self.console {
                true => sandbox(&place, self.port.unwrap_or(0)).await,
                false => on_stage(&place, &mut stop).await,
            };
            let removed =
                std::fs::remove_dir_all(&place).with_context(|| format!("remove {}", place.display()));
            played.and(removed)
        })?;
        Ok(ExitStatus::Done)
    }
}

async fn sandbox(place: &Path, port: u16) -> anyhow::Result<()> {
    let console = BoundConsole::local(port).await?;
    let mut content = ConsoleContent::default();
    let sandbox = Arc::new(Sandbox::start(place, content.storages.clone()).await?);
    content.sandbox = Some(Arc::clone(&sandbox));
    let line = format!(
        "sandbox: http://{}/topics/{TOPIC}\nCtrl-C ends it and removes its files.",
        console.address
    );
    let served = console.serve(content, &line).await;
    sandbox.shutdown().await;
    served.map(drop)
}

async fn on_stage(place: &Path, stop: &mut StopSignals) -> anyhow::Result<()> {
    let mut stage = Stage::build(place).await?;
    let played = tokio::select! {
        played = play(&mut stage) => played,
        () = stop.come() => Err(anyhow!("interrupted; all files are removed")),
    };
    let cleared = stage.clear().await;
    played.and(cleared)
}

async fn play(stage: &mut Stage) -> anyhow::Result<()> {
    refused_until_read(stage).await?;
    clamped(stage).await?;
    weekend_outage(stage).await?;
    show("No reader lost a record.\n")?;
    Ok(())
}

async fn refused_until_read(stage: &mut Stage) -> anyhow::Result<()> {
    step("orders keeps 30 days. It has a segment of 100 records for each of the last ten days.")?;
    stage.declare("orders", "30d", "", Reason::Applied).await?;
    stage.produce_ten_days("orders").await?;
    stage.read_and_commit("billing", "orders", 0, 250).await?;
    draw(stage, "orders", &[(250, "billing has read up to here")]).await?;

    step(
        "A commit in Git lowers retention.ms from 30d to 5d. That would delete six segments; billing is still reading the third.",
    )?;
    let status = stage.declare("orders", "5d", "", Reason::SlowReader).await?;
    show_condition(&status, RETENTION_APPLIED)?;
    let would_be = would_be_start(&status)?;
    ensure!(would_be == 600, "the new log start would be {would_be}, not 600");
    draw(stage, "orders", &[(250, "billing"), (would_be, "new log start")]).await?;

    let deleted = stage.pass().await?;
    ensure!(
        deleted == 0,
        "{deleted} segments were deleted although the change was blocked"
    );
    ensure!(
        in_force(stage, "orders").await? == "2592000000",
        "30d is no longer in effect"
    );
    step("A retention pass runs. Nothing is deleted, and 30d is still in effect.")?;

    step(
        "billing reads on and commits offset 600. The blocked change is applied without another edit; the next retention pass deletes.",
    )?;
    stage.read_and_commit("billing", "orders", 250, 600).await?;
    let status = stage.status("orders", Reason::Applied).await?;
    show_condition(&status, RETENTION_APPLIED)?;
    let deleted = stage.pass().await?;
    ensure!(deleted == 6, "{deleted} segments were deleted, not 6");
    ensure!(
        stage.log_start("orders").await? == 600,
        "the log does not start at 600"
    );
    draw(stage, "orders", &[(600, "billing, and the log start")]).await?;
    Ok(())
}

async fn clamped(stage: &mut Stage) -> anyhow::Result<()> {
    step(
        "clicks is the same, with `readers: {onLoss: Clamp}`: the part of the change that deletes no unread record is applied at once.",
    )?;
    stage
        .declare("clicks", "30d", "onLoss: Clamp", Reason::Applied)
        .await?;
    stage.produce_ten_days("clicks").await?;
    stage.read_and_commit("reports", "clicks", 0, 250).await?;
    stage.picture("clicks", &[]).await?;
    let status = stage
        .declare("clicks", "5d", "onLoss: Clamp", Reason::Clamped)
        .await?;
    show_condition(&status, RETENTION_APPLIED)?;
    let deleted = stage.pass().await?;
    ensure!(deleted == 2, "{deleted} segments were deleted, not 2");
    draw(stage, "clicks", &[(250, "reports has read up to here")]).await?;

    step("reports reads on and commits offset 600: retention.ms goes down to the declared 5d.")?;
    stage.read_and_commit("reports", "clicks", 250, 600).await?;
    stage.status("clicks", Reason::Applied).await?;
    ensure!(
        in_force(stage, "clicks").await? == "432000000",
        "5d is not in effect"
    );
    let deleted = stage.pass().await?;
    ensure!(deleted == 4, "{deleted} segments were deleted, not 4");
    draw(stage, "clicks", &[(600, "reports, and the log start")]).await?;
    Ok(())
}

async fn weekend_outage(stage: &mut Stage) -> anyhow::Result<()> {
    step(
        "payments keeps 30 days too, with `trim: {olderThan: 2d}`: a record goes after two days if every reader has read it. It is Monday, and ledger has been down since Friday.",
    )?;
    stage.declare_trimmed("payments", "30d", "2d").await?;
    stage.produce_ten_days("payments").await?;
    stage.read_and_commit("ledger", "payments", 0, 700).await?;
    let markers = [(700, "ledger stopped here"), (900, "floor: 2d")];
    draw(stage, "payments", &markers).await?;

    step(
        "A retention pass deletes what ledger has read. Two segments are older than 2d, the floor, and are kept for ledger; retention.ms 2d would have deleted their 200 unread records.",
    )?;
    trim_to(stage, 700, Reason::KeptForReader).await?;
    draw(stage, "payments", &markers).await?;

    step(
        "ledger is back and reads to the end. The topic shrinks to its floor: one segment, where 30d alone keeps ten.",
    )?;
    stage.read_and_commit("ledger", "payments", 700, 1_000).await?;
    trim_to(stage, 900, Reason::Trimming).await?;
    draw(stage, "payments", &[(1_000, "ledger")]).await
}

/// Runs a pass, after which payments must start at `start` and `TrimActive` have this reason.
async fn trim_to(stage: &mut Stage, start: i64, reason: Reason) -> anyhow::Result<()> {
    stage.pass().await?;
    let found = stage.log_start("payments").await?;
    ensure!(found == start, "the log starts at {found}, not at {start}");
    show_condition(
        &stage.condition("payments", TRIM_ACTIVE, reason).await?,
        TRIM_ACTIVE,
    )
}

/// The value of `retention.ms` in force.
async fn in_force(stage: &Stage, topic: &str) -> anyhow::Result<String> {
    let observed = stage.observe(topic).await?;
    let value = observed
        .in_force
        .config
        .get(RETENTION_MS)
        .context("no retention.ms is in force")?;
    Ok(value.value.clone())
}

fn would_be_start(status: &TopicStatus) -> anyhow::Result<i64> {
    let plan = status.plan.as_ref().context("the status holds no plan")?;
    let partition = plan.partitions.first().context("the plan names no partition")?;
    Ok(partition.would_be_start)
}

/// Prints the condition of this type.
fn show_condition(status: &TopicStatus, kind: &str) -> anyhow::Result<()> {
    let condition = status
        .condition(kind)
        .with_context(|| format!("the status has no condition {kind}"))?;
    let style = if condition.status == "True" { GOOD } else { BAD };
    let sentence = format!(
        "{} {}: {}",
        painted(style, &format!("{}:", condition.reason)),
        status
            .topic_name
            .as_deref()
            .context("the status names no topic")?,
        condition.message
    );
    show(&(output::wrapped("    ", &sentence, picture::columns()) + "\n\n"))?;
    Ok(())
}

/// What happens next.
fn step(text: &str) -> anyhow::Result<()> {
    show(&(output::wrapped("* ", text, picture::columns()) + "\n\n"))?;
    Ok(())
}

async fn draw(stage: &mut Stage, topic: &str, markers: &[(i64, &str)]) -> anyhow::Result<()> {
    show(&(stage.picture(topic, markers).await? + "\n")).map(drop)
}
