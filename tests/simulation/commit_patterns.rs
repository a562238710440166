//! Healthy readers with the habits of real ones raise no alarm, and have the right figures.
use std::sync::Arc;
use std::time::Duration;

use tidemark_core::contract::EventKind;
use tidemark_core::storage::Storage as _;
use tidemark_core::storage::inspect::InspectStorage as _;
use tidemark_core::survey::{Survey, SurveyQuery};
use tidemark_core::telemetry::exposition::Exposition;
use tidemark_core::telemetry::manual_clock::ManualClock;
use tidemark_kafka::exporter::metrics::ClusterMetrics;
use tidemark_kafka::manage::Exporter;
use tidemark_simulation::cluster::{ORDERS, TAIL, TOPICS};
use tidemark_simulation::hidden::{Copied, MIRROR};
use tidemark_simulation::{Moment, Simulation, Spec};

const SPEC: Spec = Spec::days(50);

const TRIMMED: Spec = Spec {
    older_than_days: Some(5),
    ..SPEC
};
const MIRRORED: Spec = Spec {
    required: Some(MIRROR),
    ..TRIMMED
};

/// Plays a scene on brokers with a default size limit.
#[track_caller]
fn play(scene: impl AsyncFnOnce(&mut Simulation)) {
    Simulation::scene(async |simulation| {
        simulation.world().cluster.limit_size();
        simulation.declare(SPEC);
        simulation.wait(1).await;
        scene(simulation).await;
    });
}

fn commit(simulation: &Simulation, group: &str, partition: usize, offset: i64) {
    simulation
        .world()
        .commit(&[group.into()], partition, offset, true);
}

fn refusing(refused: i64) -> impl Fn(i64) -> Copied {
    move |offset| {
        if offset == refused {
            Copied::Refused
        } else {
            Copied::Done
        }
    }
}

async fn survey(simulation: &Simulation) -> Survey {
    let (storage, query) = (&simulation.manager().unwrap().storage, SurveyQuery::default());
    storage.survey_page(&query).await.unwrap().unwrap().survey
}

#[track_caller]
fn assert_none(simulation: &Simulation, kind: EventKind) {
    assert_eq!(simulation.events(kind), Vec::<String>::new());
}

#[test]
fn an_application_that_purges_what_it_has_read_has_lost_nothing() {
    play(async |simulation| {
        for round in 1..=20 {
            simulation.world().produce(0, 10, 0);
            simulation.wait(4).await;
            commit(simulation, "streams", 0, 10 * round);
            simulation.world().purge(0, 10 * round);
        }
        simulation.wait(20).await;
        assert_none(simulation, EventKind::RecordsLost);

        simulation.world().produce(0, 10, 0);
        simulation.world().purge(0, 205);
        simulation.wait(60).await;
        let losses = simulation.events(EventKind::RecordsLost);
        assert!(
            matches!(&losses[..], [only] if only.contains("(200-204)")),
            "{losses:?}"
        );
    });
}

#[test]
fn a_purge_at_any_moment_of_a_poll_leaves_no_figure_unknown() {
    play(async |simulation| {
        simulation.world().produce(0, 1_000, 0);
        for offset in 1..=4 {
            commit(simulation, "streams", 0, offset);
            simulation.wait(10).await;
        }
        for requests in 1..60 {
            let read = 10 * requests as i64;
            commit(simulation, "streams", 0, read);
            simulation
                .until(Moment::Requests(requests), Duration::from_secs(60))
                .await;
            commit(simulation, "streams", 0, read + 5);
            simulation.world().purge(0, read + 5);
            simulation.wait(3).await;
            let page = simulation.metrics();
            assert!(!page.contains("tidemark_reader_unknown{"), "{requests}: {page}");
        }
        assert_none(simulation, EventKind::RecordsLost);
    });
}

#[test]
fn somebody_who_tails_the_topic_blocks_a_lowering_and_is_in_no_danger() {
    play(async |simulation| {
        for partition in 0..2 {
            simulation.world().produce(partition, 5, 50);
            simulation.world().produce(partition, 5, 20);
            commit(simulation, "billing", partition, 10);
        }
        simulation.world().cluster.tailed_by = Some(tidemark_simulation::cluster::TAIL);
        simulation.declare(Spec {
            retention_days: 10,
            ..SPEC
        });
        simulation.wait(60).await;
        assert_eq!(simulation.retention_days(), Some(50));
        let (_, blocked) = simulation.condition("Ready").unwrap();
        assert!(blocked.contains(TAIL), "{blocked}");
        assert_none(simulation, EventKind::HeadroomLow);
        let survey = survey(simulation).await;
        assert_eq!(
            (survey.findings(""), survey.topics[0].slowest()),
            (Vec::new(), None)
        );
        let page = simulation.metrics();
        let of_tail = |name| {
            page.lines()
                .any(|line| line.starts_with(name) && line.contains(TAIL))
        };
        assert!(
            of_tail("tidemark_reader_unknown") && !of_tail("tidemark_reader_headroom_seconds"),
            "{page}"
        );
        assert!(
            of_tail("tidemark_reader_position_unknown") && !of_tail("tidemark_reader_near_limit"),
            "{page}"
        );
    });
}

#[test]
fn a_job_that_commits_without_members_is_live_until_its_commits_stand_still() {
    play(async |simulation| {
        simulation.world().produce(0, 100, 20);
        for offset in 0..20 {
            commit(simulation, "flink", 0, offset);
            simulation.wait(12).await;
        }
        let running = survey(simulation).await;
        assert_eq!(running.topics[0].readers[0].live, Some(true));
        assert_eq!(running.findings(""), []);
        assert_none(simulation, EventKind::HeadroomLow);

        simulation.wait(660).await;
        assert_eq!(survey(simulation).await.topics[0].readers[0].live, Some(false));
        let warnings = simulation.events(EventKind::HeadroomLow);
        assert!(
            matches!(&warnings[..], [only] if only.contains("flink has stopped")),
            "{warnings:?}"
        );
    });
}

/// The counters of an exporter that polls before and after `billing` goes on to the end, the lowering that it has
/// blocked, and a pass: lost, possibly lost, lowered, and lowered safely.
fn counted_by_another_tidemark(is_live: bool, sees_it_catch_up: bool, expected: [&str; 4]) {
    play(async |simulation| {
        simulation.world().produce(0, 10, 20);
        commit(simulation, "billing", 0, 1);
        simulation.declare(Spec {
            retention_days: 10,
            ..SPEC
        });
        simulation.wait(30).await;
        let metrics = ClusterMetrics::new("other", Arc::default());
        let clock = Arc::new(ManualClock::at(simulation.world().now_ms()));
        let mut other = Exporter::new(simulation.client(), Arc::clone(&metrics), clock);
        for offset in 1..=4 {
            commit(simulation, "billing", 0, if is_live { offset } else { 1 });
            simulation.wait(10).await;
            other.poll().await;
        }

        commit(simulation, "billing", 0, 10);
        if sees_it_catch_up {
            other.poll().await;
        }
        simulation.wait(30).await;
        simulation.world().pass();
        assert_eq!(simulation.log_start(0), 10);
        other.poll().await;
        let page = metrics.encode(Exposition::Text);
        let counters = [
            "tidemark_reader_lost_records_total{",
            "tidemark_reader_possibly_lost_records_total{",
            "tidemark_retention_lowered_outside_total{",
            "tidemark_retention_lowered_safely_total{",
        ];
        let value = |name| {
            page.lines()
                .find(|line| line.starts_with(name))?
                .rsplit(' ')
                .next()
        };
        assert_eq!(counters.map(value), expected.map(Some), "{page}");
    });
}

#[test]
fn the_safe_lowering_of_another_tidemark_is_no_loss() {
    counted_by_another_tidemark(false, false, ["0", "0", "1", "1"]);
    counted_by_another_tidemark(true, true, ["0", "0", "1", "1"]);
}

#[test]
fn a_lowering_is_not_called_safe_where_a_live_group_may_have_skipped() {
    counted_by_another_tidemark(true, false, ["0", "0", "1", "0"]);
}

#[test]
fn bytes_below_the_log_start_do_not_shorten_a_headroom() {
    play(async |simulation| {
        simulation.world().produce(0, 10_000, 1);
        simulation.world().purge(0, 10_000);
        for round in 0..20 {
            for partition in 0..2 {
                simulation.world().produce(partition, 5, 0);
                if round == 0 {
                    commit(simulation, "billing", partition, [10_000, 0][partition]);
                }
            }
            simulation.wait(10).await;
        }
        let survey = survey(simulation).await;
        let [purged, twin] = &survey.topics[0].readers[0].positions[..] else {
            panic!("{survey:?}")
        };
        assert_eq!(twin.headroom_bytes, Some(1_000_000_000 - 100 * 100));
        assert_eq!(purged.headroom_bytes, twin.headroom_bytes);
    });
}

#[test]
fn the_slowest_reader_of_a_status_is_that_of_the_survey() {
    play(async |simulation| {
        simulation.world().produce(0, 2, 20);
        simulation.world().produce(1, 50, 1);
        commit(simulation, "audit", 0, 0);
        commit(simulation, "billing", 1, 0);
        simulation.wait(30).await;
        let storage = &simulation.manager().unwrap().storage;
        let slowest = storage
            .observe(TOPICS[ORDERS])
            .await
            .unwrap()
            .unwrap()
            .readers
            .slowest
            .unwrap();
        assert_eq!((&*slowest.name, slowest.lag), ("audit", 2));
        assert_eq!(
            survey(simulation).await.topics[0].slowest().unwrap().name,
            "audit"
        );
    });
}

#[test]
fn trim_keeps_the_record_that_the_target_of_a_mirror_has_refused() {
    play(async |simulation| {
        simulation.world().produce(0, 40, 20);
        simulation.declare(MIRRORED);
        for _restart in 0..3 {
            simulation.world().mirror(refusing(25));
            simulation.wait(600).await;
            assert_eq!(simulation.log_start(0), 1);
        }
        simulation.world().mirror(|_| Copied::Done);
        simulation.wait(40).await;
        assert_eq!(simulation.log_start(0), 40);
        assert_none(simulation, EventKind::RecordsLost);
    });
}

#[test]
fn trim_keeps_a_first_record_that_the_target_has_refused() {
    play(async |simulation| {
        simulation.world().produce(0, 40, 20);
        simulation.declare(MIRRORED);
        simulation.world().mirror(refusing(0));
        simulation.wait(600).await;
        assert_eq!(simulation.log_start(0), 0);
    });
}

#[test]
fn trim_waits_for_a_mirror_whose_syncs_were_compacted_until_it_goes_on() {
    play(async |simulation| {
        simulation.kill();
        simulation.world().produce(0, 40, 20);
        simulation.world().mirror(refusing(25));
        simulation.world().compact_syncs();
        simulation.start();
        simulation.declare(MIRRORED);
        simulation.wait(600).await;
        assert_eq!(simulation.log_start(0), 0);

        simulation.world().mirror(|_| Copied::Done);
        simulation.wait(130).await;
        simulation.world().produce(0, 1, 20);
        simulation.world().mirror(|_| Copied::Done);
        simulation.wait(40).await;
        assert_eq!(simulation.log_start(0), 41);
    });
}

#[test]
fn trim_follows_a_mirror_that_filters() {
    play(async |simulation| {
        simulation.declare(MIRRORED);
        for _ in 0..100 {
            simulation.world().produce(0, 5, 20);
            simulation.world().mirror(|offset| {
                if offset % 5 == 2 {
                    Copied::Filtered
                } else {
                    Copied::Done
                }
            });
            simulation.wait(5).await;
        }
        assert!(simulation.log_start(0) > 200, "{}", simulation.log_start(0));
        assert_none(simulation, EventKind::RecordsLost);
    });
}

#[test]
fn trim_follows_a_share_group_by_its_lag() {
    play(async |simulation| {
        simulation.declare(TRIMMED);
        for round in 1..=3 {
            simulation.world().produce(0, 10, 20);
            simulation.wait(40).await;
            assert_eq!(simulation.log_start(0), 10 * round - 10);
            simulation.world().accept_all();
            simulation.wait(40).await;
            assert_eq!(simulation.log_start(0), 10 * round);
        }
        assert_none(simulation, EventKind::RecordsLost);
    });
}
