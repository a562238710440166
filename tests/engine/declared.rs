//! Readers that commit nothing, or not the next offset, and topics that keep their records for ever.
use std::time::{Duration, UNIX_EPOCH};

use tidemark_core::contract::{
    DeclaredReader, DeleteTopic, DeletionPolicy, EventKind, OnLoss, Outcome, ReaderKind, WhenNone,
};
use tidemark_core::storage::Storage as _;
use tidemark_engine::config::EngineConfig;
use tidemark_engine::offline::AtRest;

use crate::admin_requests::{POLICY_VIOLATION, delete_records, delete_topic, set};
use crate::scene::{DAY, Desired, HOUR, Scene, T};

fn declaring(name: &str, behind_at_most_ms: i64) -> Desired {
    let name = name.to_owned();
    Desired::new().readers(|readers| {
        readers.declared = vec![DeclaredReader {
            name,
            behind_at_most_ms,
        }]
    })
}

/// A topic `t` with [`Scene::ten_days`], whose segments were last written when their records were stamped.
async fn written_over_ten_days(desired: &Desired) -> Scene {
    let mut scene = Scene::new().await;
    scene.apply("t", desired).await;
    scene.ten_days("t", 0).await;
    let date_back = |config: &mut EngineConfig| {
        for segment in 0..10 {
            let path = config.data.join(format!("logs/t-0/{:020}.log", segment * 10));
            let written = Duration::from_millis((T - (10 - segment) * DAY).unsigned_abs());
            let file = std::fs::File::open(path).unwrap();
            file.set_modified(UNIX_EPOCH + written).unwrap();
        }
    };
    scene.restart(date_back).await;
    scene
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reader_from_the_start_blocks_every_lowering_and_the_deletion_by_any_client() {
    let registry = declaring("registry", -1);
    let mut scene = Scene::read_to("g", 100, &registry).await;
    for (key, value) in [
        ("retention.ms", 365 * DAY),
        ("retention.ms", DAY),
        ("retention.bytes", 1 << 40),
    ] {
        for on_loss in [OnLoss::Refuse, OnLoss::Clamp] {
            let lower = registry
                .clone()
                .set(key, value)
                .readers(|readers| readers.on_loss = on_loss);
            let verdict = scene
                .apply_expecting("t", &lower, Outcome::Refused, "SlowReader")
                .await;
            assert!(
                verdict.message.contains("Waiting does not help"),
                "{}",
                verdict.message
            );
            assert_eq!(verdict.readers_at_risk[0].kind, ReaderKind::Declared);
            assert_eq!(scene.in_force("t", key).await, "-1");
        }
        assert_eq!(
            set(&mut scene, "t", key, &value.to_string()).await.0,
            POLICY_VIOLATION
        );
    }
    scene.apply("t", &registry).await;
    scene.restart(|_| {}).await;
    assert_eq!(delete_records(&mut scene, "t", 1).await.0, POLICY_VIOLATION);
    assert_eq!(delete_topic(&mut scene, "t").await.0, POLICY_VIOLATION);
    assert_eq!(set(&mut scene, "t", "max.message.bytes", "5000").await.0, 0);
    let deletion = DeleteTopic {
        owner: "uid-1".to_owned(),
        policy: Some(DeletionPolicy::Delete),
        ..DeleteTopic::default()
    };
    assert_eq!(
        scene.control.delete("t", &deletion).await.unwrap().verdict,
        Outcome::Refused
    );
    scene.pass().await;
    assert_eq!(scene.log_start("t", 0).await, 0);
    let allowed = registry
        .set("retention.ms", 365 * DAY)
        .readers(|readers| readers.on_loss = OnLoss::Allow);
    scene
        .apply_expecting("t", &allowed, Outcome::Applied, "LossAccepted")
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_declared_reader_has_read_what_is_older_than_its_delay() {
    let spark = declaring("spark", 4 * DAY + 12 * HOUR);
    let mut scene = written_over_ten_days(&spark).await;
    let lower = spark.clone().set("retention.ms", 2 * DAY + 12 * HOUR);
    let verdict = scene
        .apply_expecting("t", &lower, Outcome::Refused, "SlowReader")
        .await;
    let risk = &verdict.readers_at_risk[0];
    assert_eq!(
        (risk.kind, risk.position, risk.records_at_risk),
        (ReaderKind::Declared, Some(60), 20)
    );
    assert_eq!(delete_records(&mut scene, "t", 61).await.0, POLICY_VIOLATION);
    assert!(
        scene
            .metrics()
            .await
            .contains("reader=\"spark\",kind=\"declared\"} 40")
    );

    scene.engine.shutdown().await;
    let scratch = tempfile::tempdir().unwrap();
    let at_rest = AtRest::open(
        &scene.config.data,
        scratch.path(),
        Duration::ZERO,
        scene.clock.clone(),
    )
    .unwrap();
    assert_eq!(
        at_rest.plan("t", &lower.0).unwrap().readers_at_risk,
        verdict.readers_at_risk
    );
    drop(at_rest);
    scene.restart(|_| {}).await;

    let safe = spark.set("retention.ms", 5 * DAY + 12 * HOUR);
    let verdict = scene
        .apply_expecting("t", &safe, Outcome::Applied, "Applied")
        .await;
    let closest = "Closest to a loss: declared reader spark, partition 0, with 1d 12h left (retention.ms)";
    assert!(verdict.message.contains(closest), "{}", verdict.message);
    scene.pass().await;
    assert_eq!(scene.log_start("t", 0).await, 50);
    let invalid = scene.try_apply("t", &declaring("spark", 0)).await.unwrap_err();
    assert!(
        invalid
            .to_string()
            .contains("readers.declared[0].behindAtMostMs: is 0"),
        "{invalid}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn what_ordinary_retention_takes_from_a_declared_reader_is_reported() {
    let scene =
        written_over_ten_days(&declaring("spark", 4 * DAY + HOUR).set("retention.ms", 2 * DAY + HOUR)).await;
    scene.pass().await;
    let events = scene.engine.recent_events(0);
    let lost = events
        .iter()
        .find(|event| event.kind == EventKind::RecordsLost)
        .unwrap();
    assert!(lost.message.contains("up to 20 records"), "{}", lost.message);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_limit_counts_for_when_none_however_young_the_records_are() {
    let for_ever = Desired::new().readers(|readers| readers.when_none = WhenNone::Refuse);
    let mut scene = Scene::new().await;
    scene.apply("t", &for_ever).await;
    scene.segment("t", 0, 10, T).await;
    let week = for_ever.set("retention.ms", 7 * DAY);
    scene
        .apply_expecting("t", &week, Outcome::Refused, "NoReadersKnown")
        .await;
    assert_eq!(
        set(&mut scene, "t", "retention.ms", "604800000").await.0,
        POLICY_VIOLATION
    );
    scene.kafka.commit("g", "t", 0, 0).await.unwrap();
    scene
        .apply(
            "t",
            &week.readers(|readers| readers.required = vec!["g".to_owned()]),
        )
        .await;
    assert_eq!(scene.in_force("t", "retention.ms").await, "604800000");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_that_commits_the_last_record_read_releases_an_idle_topic() {
    let mut scene = Scene::read_to("mimir-0", 99, &Desired::new()).await;
    let hour = Desired::new().set("retention.ms", HOUR);
    scene
        .apply_expecting("t", &hour, Outcome::Refused, "SlowReader")
        .await;
    scene.kafka.commit("mimir-0", "t", 0, 98).await.unwrap();
    let hour = hour.readers(|readers| readers.commit_last_read = vec!["mimir-*".to_owned()]);
    let verdict = scene
        .apply_expecting("t", &hour, Outcome::Refused, "SlowReader")
        .await;
    let risk = &verdict.readers_at_risk[0];
    assert_eq!((risk.position, risk.records_at_risk), (Some(99), 1));
    scene.kafka.commit("mimir-0", "t", 0, 99).await.unwrap();
    scene.resumed("t").await;
    scene.pass().await;
    assert_eq!(scene.log_start("t", 0).await, 100);
    let events = scene.engine.recent_events(0);
    assert!(
        events.iter().all(|event| event.kind != EventKind::RecordsLost),
        "{events:?}"
    );
}
