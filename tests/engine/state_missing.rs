//! A state store that is gone, or older than the one that was last used here: the readers are unknown, so
//! nothing is lowered until a user confirms that.
use std::path::Path;
use std::time::Duration;

use tidemark_core::contract::{DeleteTopic, DeletionPolicy, OnLoss, Outcome, PassReport, TrimPolicy};
use tidemark_core::names::parse_id;
use tidemark_core::storage::Storage as _;
use tidemark_engine::config::EngineConfig;
use tidemark_engine::offline::AtRest;
use tidemark_log::store::Table;

use crate::admin_requests::{POLICY_VIOLATION, delete_records, delete_topic, set};
use crate::remembered::while_stopped;
use crate::scene::{DAY, Desired, Scene};
use crate::support::random::Random;

const BLOCKED: &str = "tidemark_retention_blocked{reason=\"state_missing\"} 1";

fn base() -> Desired {
    Desired::new().set("retention.ms", 30 * DAY)
}

fn lower() -> Desired {
    Desired::new().set("retention.ms", 4 * DAY + DAY / 2)
}

fn remove_store(config: &mut EngineConfig) {
    std::fs::remove_file(config.data.join("state.redb")).unwrap();
}

/// As a build wrote it that kept no generation.
fn forget_generation(data: &Path) {
    let path = data.join("identity.json");
    let mut identity: serde_json::Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
    identity
        .as_object_mut()
        .unwrap()
        .remove("stateGeneration")
        .unwrap();
    std::fs::write(&path, identity.to_string()).unwrap();
}

pub async fn confirm(scene: &Scene) -> PassReport {
    let path = "/v1/retention/state";
    scene.control.post(path, None::<&()>).await.unwrap()
}

async fn health(scene: &Scene) -> String {
    scene.observe("t").await.health.reason.to_string()
}

/// Nothing is taken by a pass, an edit or a Kafka client.
async fn nothing_is_lowered(scene: &mut Scene, lower: &Desired) {
    assert_eq!(health(scene).await, "StateMissing");
    let verdict = scene
        .apply_expecting("t", lower, Outcome::Refused, "ReaderUnknown")
        .await;
    assert!(
        verdict.message.contains("tidemark confirm state"),
        "{}",
        verdict.message
    );
    assert!(verdict.pending);
    assert_eq!(delete_records(scene, "t", 50).await.0, POLICY_VIOLATION);
    scene.pass().await;
    assert_eq!(scene.log_start("t", 0).await, 0);
    let metrics = scene.metrics().await;
    assert!(metrics.contains(BLOCKED));
    assert!(metrics.contains("tidemark_storage_healthy{reason=\"StateMissing\"} 0"));
    let reported = scene.engine.recent_events(0);
    assert!(
        reported
            .iter()
            .any(|event| event.message.contains("state.redb is")),
        "{reported:?}"
    );
}

/// A lowering waits for a reader when the state store is lost, and with it the reader.
#[tokio::test(flavor = "multi_thread")]
async fn without_its_state_store_an_engine_lowers_nothing_until_somebody_confirms() {
    for generations in [true, false] {
        let mut scene = Scene::read_to("g", 25, &base()).await;
        scene
            .apply_expecting("t", &lower(), Outcome::Refused, "SlowReader")
            .await;
        let lose = |config: &mut EngineConfig| {
            remove_store(config);
            if !generations {
                forget_generation(&config.data);
            }
        };
        scene.restart(lose).await;
        nothing_is_lowered(&mut scene, &lower()).await;
        scene.restart(|_| {}).await;
        nothing_is_lowered(&mut scene, &lower()).await;
        // What is made since is known.
        scene.apply("new", &base()).await;
        scene.ten_days("new", 0).await;
        let verdict = scene.apply("new", &lower()).await;
        assert_eq!(verdict.verdict, Outcome::Applied, "{}", verdict.message);

        confirm(&scene).await;
        scene.resumed("t").await;
        assert_eq!(health(&scene).await, "Healthy");
        scene.pass().await;
        assert_eq!(scene.log_start("t", 0).await, 60);
        assert!(!scene.metrics().await.contains(BLOCKED));
        scene.restart(|_| {}).await;
        assert_eq!(health(&scene).await, "Healthy", "what was confirmed is confirmed");
    }
}

/// An older copy knows settings that may be in force no more and lacks readers that came since.
#[tokio::test(flavor = "multi_thread")]
async fn an_older_copy_of_the_state_store_is_not_believed_and_the_latest_one_is() {
    let mut scene = Scene::read_to("g", 100, &lower()).await;
    let older = scene.config.data.join("older.redb");
    let copy = older.clone();
    scene
        .restart(move |config| {
            std::fs::copy(config.data.join("state.redb"), copy).unwrap();
        })
        .await;
    scene.apply("t", &base()).await;
    let latest = scene.config.data.join("latest.redb");
    let aside = latest.clone();
    scene
        .restart(move |config| {
            let state = config.data.join("state.redb");
            std::fs::rename(&state, aside).unwrap();
            std::fs::copy(older, state).unwrap();
        })
        .await;
    nothing_is_lowered(&mut scene, &base().set("retention.ms", DAY)).await;
    scene.engine.shutdown().await;
    let scratch = tempfile::tempdir().unwrap();
    let clock = scene.clock.clone();
    let at_rest = AtRest::open(&scene.config.data, scratch.path(), Duration::ZERO, clock);
    let refused = at_rest.unwrap_err().to_string();
    assert!(refused.contains("explain StateMissing"), "{refused}");
    scene
        .restart(move |config| std::fs::rename(latest, config.data.join("state.redb")).unwrap())
        .await;
    assert_eq!(health(&scene).await, "Healthy");
    assert_eq!(scene.in_force("t", "retention.ms").await, (30 * DAY).to_string());
}

/// A log directory that a Kafka broker wrote never had a state store, and neither had an empty directory.
#[tokio::test(flavor = "multi_thread")]
async fn a_log_directory_of_a_broker_misses_no_state_store() {
    let mut scene = Scene::read_to("g", 25, &base()).await;
    scene
        .restart(|config| {
            remove_store(config);
            std::fs::remove_file(config.data.join("identity.json")).unwrap();
        })
        .await;
    assert_eq!(health(&scene).await, "Healthy");
    scene.pass().await;
    assert_eq!(scene.log_start("t", 0).await, 0, "it keeps everything");
    let mut empty = Scene::new().await;
    empty.restart(remove_store).await;
    empty.apply("t", &base()).await;
    assert_eq!(health(&empty).await, "Healthy");
}

/// Lowers retention by a manifest or by a Kafka client; whether that is allowed is up to the guard.
async fn lower_at_random(scene: &mut Scene, random: &mut Random) {
    let amount = i64::try_from(random.below(10)).unwrap() + 1;
    let (key, value) = match random.below(2) {
        0 => ("retention.ms", amount * DAY),
        _ => ("retention.bytes", amount * 3_000),
    };
    let desired = base().set(key, value);
    match random.below(4) {
        0 => _ = set(scene, "t", key, &value.to_string()).await,
        1 => _ = delete_records(scene, "t", amount * 10).await,
        2 => _ = scene.apply("t", &desired).await,
        _ => {
            let clamped = desired.readers(|readers| readers.on_loss = OnLoss::Clamp);
            scene.apply("t", &clamped).await;
        }
    }
}

/// Time stands still and nothing is appended, so only a change can move the log start past the reader.
#[tokio::test(flavor = "multi_thread")]
async fn no_history_with_a_lost_or_older_store_costs_a_reader_a_record() {
    let histories = if std::env::var_os("TIDEMARK_LONG").is_some() {
        200
    } else {
        4
    };
    let (mut steps_without_state, mut deleted) = (0, 0);
    for seed in 0..histories {
        let (mut random, mut position) = (Random::seeded(seed), 15);
        let mut scene = Scene::read_to("g", position, &base()).await;
        let store = scene.config.data.join("state.redb");
        let mut backup = Vec::new();
        for step in 0..30 {
            match random.below(12) {
                0 => scene.restart(remove_store).await,
                1 if !backup.is_empty() => scene.restart(|_| std::fs::write(&store, &backup).unwrap()).await,
                1 | 2 => scene.restart(|_| backup = std::fs::read(&store).unwrap()).await,
                3 | 4 => {
                    // An administrator confirms once the reader and the Topic are back.
                    position = (position + 9).min(99);
                    scene.kafka.commit("g", "t", 0, position).await.unwrap();
                    if scene.observe("t").await.owner.is_none() {
                        scene.apply("t", &base()).await;
                    }
                    confirm(&scene).await;
                }
                _ => lower_at_random(&mut scene, &mut random).await,
            }
            scene.pass().await;
            let log_start = scene.log_start("t", 0).await;
            assert!(
                log_start <= position,
                "seed {seed}, step {step}: {log_start} > {position}"
            );
            steps_without_state += i32::from(health(&scene).await == "StateMissing");
        }
        deleted += scene.log_start("t", 0).await;
        scene.engine.shutdown().await;
    }
    assert!(steps_without_state > 0 && deleted > 0);
}

/// The reader has read everything, so only the doubt keeps the records.
#[tokio::test(flavor = "multi_thread")]
async fn a_topic_with_an_unreadable_record_deletes_nothing_until_the_state_is_confirmed() {
    let trimming = |desired: Desired| {
        let trim = TrimPolicy::older_than(DAY / 2);
        desired
            .readers(|readers| readers.headroom_ms = Some(0))
            .change(|topic| topic.trim = Some(trim))
    };
    for (table, cause) in [
        (Table::PendingChanges, "pending change"),
        (Table::Engine, "vanished group"),
        (Table::Engine, "consumers without a group"),
    ] {
        let mut scene = Scene::read_to("g", 100, &base()).await;
        scene.apply("other", &base()).await;
        let id = parse_id(&scene.observe("t").await.id).unwrap();
        let key = match cause {
            "vanished group" => format!("vanished-reader/{id}/billing"),
            "consumers without a group" => format!("blocking-consumers/{id}"),
            _ => "t".to_owned(),
        };
        while_stopped(&mut scene, |batch| _ = batch.put(table, key, "{")).await;
        for days in [40, 50] {
            let found = scene.observe("t").await.health;
            assert_eq!(found.reason.as_str(), "StateMissing");
            assert!(
                found.message.contains(cause) && found.message.contains("tidemark confirm state"),
                "{found:?}"
            );
            assert!(scene.observe("other").await.health.is_healthy());
            let raise = base().set("retention.ms", days * DAY);
            scene
                .apply_expecting("t", &raise, Outcome::Applied, "Applied")
                .await;
            let deletion = DeleteTopic {
                owner: "uid-1".to_owned(),
                policy: Some(DeletionPolicy::Delete),
                ..DeleteTopic::default()
            };
            assert_eq!(
                scene.control.delete("t", &deletion).await.unwrap().verdict,
                Outcome::Refused
            );
            scene
                .apply_expecting("t", &trimming(lower()), Outcome::Refused, "ReaderUnknown")
                .await;
            assert_eq!(
                set(&mut scene, "t", "retention.ms", "86400000").await.0,
                POLICY_VIOLATION
            );
            assert_eq!(delete_records(&mut scene, "t", 50).await.0, POLICY_VIOLATION);
            assert_eq!(delete_topic(&mut scene, "t").await.0, POLICY_VIOLATION);
            scene.pass().await;
            scene.pass().await;
            assert_eq!(scene.log_start("t", 0).await, 0);
            scene
                .restart(|config| {
                    let scratch = tempfile::tempdir().unwrap();
                    let at_rest =
                        AtRest::open(&config.data, scratch.path(), Duration::ZERO, config.clock.clone());
                    let planned = at_rest.unwrap().plan("t", &lower().0).unwrap();
                    assert!(planned.message.contains(cause), "{}", planned.message);
                })
                .await;
        }
        confirm(&scene).await;
        scene.resumed("t").await;
        scene.pass().await;
        assert!(scene.log_start("t", 0).await > 60, "trim goes on");
        scene.restart(|_| {}).await;
        assert_eq!(health(&scene).await, "Healthy");
    }
}
