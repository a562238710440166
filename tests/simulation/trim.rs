//! The rules of trim, one by one.
use tidemark_core::contract::EventKind;
use tidemark_core::reason::Reason;
use tidemark_simulation::Spec;

use crate::ten_days::{TRIMMED_MONTH, assert_trim, commit, declare, metric, observe, play, settle};

#[test]
fn a_wrong_reset_can_be_undone_for_a_headroom() {
    play(2, async |simulation| {
        // With a size limit, a log start that passes a position counts as a possible loss.
        simulation.world().cluster.limit_size();
        simulation.restart();
        simulation.declare(TRIMMED_MONTH);
        simulation.wait(59).await;
        assert_eq!(simulation.log_start(0), 0);
        assert!(observe(simulation).await.trim.unwrap().waiting_until_ms.is_some());
        assert_trim(simulation, Reason::TrimWaiting, "trim starts after 20").await;
        simulation.wait(35).await;
        assert_eq!(simulation.log_start(0), 2);
        assert_trim(simulation, Reason::KeptForReader, "billing").await;
        assert!(metric(simulation, "reader_kept_bytes").unwrap() >= 400.0);

        commit(simulation, "billing", 10);
        simulation.wait(55).await;
        commit(simulation, "billing", 3);
        settle(simulation).await;
        assert_eq!(simulation.log_start(0), 3);

        commit(simulation, "billing", 10);
        settle(simulation).await;
        assert_eq!(simulation.log_start(0), 6);
        assert_trim(simulation, Reason::Trimming, "").await;
        for (name, value) in [
            ("trimmed_records_total", 6.0),
            ("reader_kept_bytes", 0.0),
            ("reader_lost_records_total", 0.0),
            ("reader_possibly_lost_records_total", 0.0),
            // The new default counts, and no trim does.
            ("retention_lowered_outside_total", 1.0),
            ("trim_older_than_seconds", 432_000.0),
        ] {
            assert_eq!(metric(simulation, name), Some(value), "{name}");
        }
        let success_ms = observe(simulation).await.trim.unwrap().last_success_ms.unwrap();
        let gauge = metric(simulation, "trim_last_success_timestamp_seconds");
        assert_eq!(gauge, Some(success_ms as f64 / 1_000.0));
        assert_eq!(simulation.events(EventKind::RecordsLost), [""; 0]);
        let changes = simulation.events(EventKind::TrimChanged);
        assert!(changes.last().unwrap().starts_with("Trimming"), "{changes:?}");
    });
}

#[test]
fn trim_goes_on_while_a_change_is_pending() {
    play(2, async |simulation| {
        declare(
            simulation,
            Spec {
                retention_days: 6,
                ..TRIMMED_MONTH
            },
        )
        .await;
        assert_eq!(simulation.log_start(0), 2);
        let pending = observe(simulation).await.pending.unwrap();
        assert_eq!(pending.verdict.reason, Reason::SlowReader);
    });
}

#[test]
fn trim_reports_a_record_from_the_future_that_stops_it() {
    play(10, async |simulation| {
        simulation.world().purge(0, 10);
        for age_days in [9, -365, 9] {
            simulation.world().produce(0, 1, age_days);
        }
        commit(simulation, "billing", 13);
        declare(simulation, TRIMMED_MONTH).await;
        assert_trim(simulation, Reason::TrimBlocked, "in the future").await;
        assert_eq!(observe(simulation).await.trim.unwrap().last_success_ms, None);
    });
}
