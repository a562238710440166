//! The advice on a block that waiting does not end.
use tidemark_core::contract::{Attention, EventKind};
use tidemark_core::reason::Reason;
use tidemark_simulation::cluster::ORDERS;
use tidemark_simulation::log::DAY_MS;
use tidemark_simulation::{Simulation, Spec};

use crate::ten_days::{
    HOUR_MS, MONTH, TRIMMED_MONTH, assert_ready, assert_trim, commit, declare, play, settle, skip,
};

const LOWERED: Spec = Spec::days(3);

#[track_caller]
fn assert_says(simulation: &Simulation, words: &str) {
    let (_, message) = simulation.condition("RetentionApplied").unwrap();
    assert!(message.contains(words), "{message}");
}

#[track_caller]
fn assert_omits(simulation: &Simulation, words: &str) {
    for kind in ["RetentionApplied", "TrimActive"] {
        let (_, message) = simulation.condition(kind).unwrap_or_default();
        assert!(!message.contains(words), "{message}");
    }
}

async fn stop_and_expire(simulation: &Simulation, groups: &[&str]) {
    groups.iter().for_each(|group| commit(simulation, group, 2));
    settle(simulation).await;
    simulation
        .world()
        .remove_groups(&Vec::from_iter(groups.iter().map(|group| (*group).into())), true);
    settle(simulation).await;
}

#[test]
fn several_gone_groups_are_counted_and_go_with_one_pattern() {
    play(10, async |simulation| {
        stop_and_expire(
            simulation,
            &["cart-1", "cart-2", "cart-3", "cart-4", "cart-5", "cart-6"],
        )
        .await;
        declare(simulation, TRIMMED_MONTH).await;
        assert_trim(
            simulation,
            Reason::KeptForReader,
            "one of 6 readers that are gone",
        )
        .await;
        declare(simulation, LOWERED).await;
        for words in ["6 readers are gone", "`tidemark readers`", "takes patterns"] {
            assert_says(simulation, words);
        }
        assert_omits(simulation, "last seen");
        let whole = simulation.plan(LOWERED).await.message;
        assert!(whole.contains("you can remove that entry"), "{whole}");
        declare(
            simulation,
            Spec {
                ignored: Some("cart-*"),
                ..LOWERED
            },
        )
        .await;
        assert_ready(simulation, "Applied");
        assert_says(simulation, "ignored group cart-1");
        assert_eq!(simulation.events(EventKind::Released).len(), 6);
    });
}

#[test]
fn a_misspelt_required_group_gets_the_nearest_name() {
    play(2, async |simulation| {
        let required = Some("ibllign");
        declare(simulation, Spec { required, ..LOWERED }).await;
        assert_says(
            simulation,
            "required name ibllign matches no reader; the nearest name is billing",
        );
        declare(
            simulation,
            Spec {
                required,
                ..TRIMMED_MONTH
            },
        )
        .await;
        assert_trim(simulation, Reason::ReaderUnknown, "the nearest name is billing").await;
    });
}

#[test]
fn an_ignored_name_points_only_to_a_reader_that_is_gone() {
    play(10, async |simulation| {
        let ignored = Some("export-v1");
        commit(simulation, "export-v2", 2);
        for spec in [LOWERED, TRIMMED_MONTH] {
            declare(simulation, Spec { ignored, ..spec }).await;
            assert_omits(simulation, "nearest");
        }
        stop_and_expire(simulation, &["export-v2"]).await;
        assert_trim(simulation, Reason::KeptForReader, "the nearest name is export-v2").await;
        declare(simulation, Spec { ignored, ..LOWERED }).await;
        assert_says(
            simulation,
            "ignored name export-v1 matches no reader; the nearest name is export-v2",
        );
    });
}

#[test]
fn a_plan_names_the_gone_groups_that_ignoring_forgets() {
    play(10, async |simulation| {
        let ignoring = Spec {
            ignored: Some("export-*"),
            ..MONTH
        };
        commit(simulation, "export-daily", 2);
        settle(simulation).await;
        assert_eq!(simulation.plan(ignoring).await.warnings, [""; 0]);
        stop_and_expire(simulation, &["export-monthly", "export-test"]).await;
        assert_eq!(simulation.plan(MONTH).await.warnings, [""; 0]);
        let plan = simulation.plan(ignoring).await;
        let names = "it forgets group export-monthly, group export-test";
        assert!(
            matches!(&plan.warnings[..], [only] if only.ends_with(names)),
            "{}",
            plan.message
        );
        assert_eq!(plan.summary().0, Attention::Warning);

        declare(simulation, ignoring).await;
        let released = simulation.events(EventKind::Released);
        let has_positions = |event: &String| event.ends_with("--from-file: orders,0,2 orders,1,0");
        assert!(
            released.len() == 2 && released.iter().all(has_positions),
            "{released:?}"
        );
        assert_eq!(simulation.plan(ignoring).await.warnings, [""; 0]);
    });
}

#[test]
fn a_block_by_a_group_that_is_named_by_a_uuid_says_that_only_required_makes_it_last() {
    const UUID: &str = "0b6c1c0e-5f0a-4d0e-9c53-7a1f6f1d2e3b";
    const HINT: &str =
        "counts only until its offsets expire; if it is a real reader, list it under spec.readers.required";
    play(10, async |simulation| {
        commit(simulation, UUID, 2);
        declare(simulation, LOWERED).await;
        assert_says(simulation, HINT);
        declare(simulation, TRIMMED_MONTH).await;
        assert_trim(simulation, Reason::KeptForReader, HINT).await;
        let required = Some(UUID);
        declare(simulation, Spec { required, ..LOWERED }).await;
        assert_ready(simulation, "SlowReader");
        assert_omits(simulation, "throw-away");
        simulation.world().remove_groups(&[UUID.into()], true);
        settle(simulation).await;
        assert_ready(simulation, "ReaderUnknown");
    });
}

#[test]
fn a_verdict_says_if_all_its_readers_are_gone() {
    play(10, async |simulation| {
        assert_eq!(simulation.plan(LOWERED).await.warnings, [""; 0]);
        simulation.world().remove_groups(&["billing".into()], true);
        settle(simulation).await;
        let plan = simulation.plan(LOWERED).await;
        assert_eq!(plan.summary().0, Attention::Warning);
        assert!(
            plan.message.contains("all lasting readers of the topic are gone"),
            "{}",
            plan.message
        );
        assert_eq!(simulation.plan(Spec::days(40)).await.warnings, [""; 0]);
        simulation.world().catch_up("audit", ORDERS);
        settle(simulation).await;
        assert_eq!(simulation.plan(LOWERED).await.warnings, [""; 0]);
    });
}

#[test]
fn a_job_with_an_expired_offset_on_one_partition_is_not_called_gone() {
    play(2, async |simulation| {
        simulation.world().remove_groups(&["billing".into()], true);
        settle(simulation).await;
        simulation.world().commit(&["billing".into()], 1, 0, false);
        declare(simulation, LOWERED).await;
        assert_says(
            simulation,
            "6 unread records on partition 0 (its offset has expired or was deleted)",
        );
        assert_says(simulation, "until it commits there again");
        assert_omits(simulation, "ignor");
        declare(simulation, TRIMMED_MONTH).await;
        assert_trim(simulation, Reason::KeptForReader, "group billing").await;
        assert_omits(simulation, "ignor");
        assert_omits(simulation, "required");
    });
}

/// These brokers keep offsets for a minute, so a stopped group gets no more than the outage of three days.
#[test]
fn the_advised_retention_goes_by_the_offsets_retention_of_the_brokers() {
    play(2, async |simulation| {
        let plan = simulation.plan(LOWERED).await;
        assert_eq!(plan.advised_retention_ms("orders"), Some(12 * DAY_MS));
    });
}

#[test]
fn retention_reaches_a_gone_group_with_advice_and_an_ended_throwaway_group_in_silence() {
    play(10, async |simulation| {
        commit(simulation, "c0ffee00-0000-4000-8000-000000004711", 2);
        stop_and_expire(simulation, &["slow"]).await;
        skip(simulation, 21 * DAY_MS + 23 * HOUR_MS / 2).await;
        let warning = simulation.events(EventKind::HeadroomLow).pop().unwrap();
        assert!(warning.contains("it is gone, so bring it back"), "{warning}");
        let page = simulation.metrics();
        let headrooms = String::from_iter(
            page.lines()
                .filter(|line| line.starts_with("tidemark_reader_headroom_seconds")),
        );
        assert!(
            headrooms.contains("slow") && !headrooms.contains("c0ffee00-0000-4000-8000-000000004711"),
            "{page}"
        );
        skip(simulation, DAY_MS).await;
        simulation.world().purge(0, 3);
        settle(simulation).await;
        assert_eq!(simulation.events(EventKind::RecordsLost).len(), 1);
        assert!(
            !simulation
                .trace()
                .contains("c0ffee00-0000-4000-8000-000000004711"),
            "{}",
            simulation.trace()
        );
    });
}
