//! The advice on a block that waiting does not end.
use tidemark_core::contract::EventKind;
use tidemark_core::reason::Reason;
use tidemark_simulation::log::DAY_MS;
use tidemark_simulation::{Simulation, Spec};

use crate::ten_days::{
    HOUR_MS, TRIMMED_MONTH, assert_ready, assert_trim, commit, declare, play, settle, skip,
};

const LOWERED: Spec = Spec::days(3);

#[track_caller]
fn assert_says(simulation: &Simulation, words: &str) {
    let (_, message) = simulation.condition("RetentionApplied").unwrap();
    assert!(message.contains(words), "{message}");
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
        for words in [
            "6 readers are gone",
            "`tidemark readers`",
            "takes patterns",
            "the entry can go",
        ] {
            assert_says(simulation, words);
        }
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
fn a_misspelt_group_gets_the_nearest_name() {
    play(2, async |simulation| {
        let typo = Some("ibllign");
        declare(
            simulation,
            Spec {
                required: typo,
                ..LOWERED
            },
        )
        .await;
        assert_says(
            simulation,
            "required name ibllign matches no reader; the nearest name is billing",
        );
        declare(
            simulation,
            Spec {
                ignored: typo,
                ..LOWERED
            },
        )
        .await;
        assert_says(
            simulation,
            "ignored name ibllign matches no reader; the nearest name is billing",
        );
        declare(
            simulation,
            Spec {
                required: typo,
                ..TRIMMED_MONTH
            },
        )
        .await;
        assert_trim(simulation, Reason::ReaderUnknown, "the nearest name is billing").await;
        let ignored = typo;
        declare(
            simulation,
            Spec {
                ignored,
                ..TRIMMED_MONTH
            },
        )
        .await;
        assert_trim(simulation, Reason::KeptForReader, "the nearest name is billing").await;
    });
}

#[test]
fn retention_reaches_a_gone_group_with_advice_and_an_ended_throwaway_group_in_silence() {
    play(10, async |simulation| {
        commit(simulation, "console-consumer-7", 2);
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
            headrooms.contains("slow") && !headrooms.contains("console-consumer-7"),
            "{page}"
        );
        skip(simulation, DAY_MS).await;
        simulation.world().purge(0, 3);
        settle(simulation).await;
        assert_eq!(simulation.events(EventKind::RecordsLost).len(), 1);
        assert!(
            !simulation.trace().contains("console-consumer-7"),
            "{}",
            simulation.trace()
        );
    });
}
