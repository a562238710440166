//! What a scrape reports beside offsets and sizes, and what it leaves out.
use tidemark_core::contract::Outcome;
use tidemark_core::telemetry::clock::Clock;

use crate::scene::{DAY, Desired, HOUR, Scene};
use crate::support::peer::commit_all;

/// The value of the series that begins like this.
fn figure(metrics: &str, series: &str) -> f64 {
    let line = metrics.lines().find_map(|line| line.strip_prefix(series));
    let line = line.unwrap_or_else(|| panic!("no {series} in {metrics}"));
    line.rsplit(' ').next().unwrap().parse().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_lowest_safe_retention_is_the_lowest_that_the_guard_lets_in() {
    let base = Desired::new().set("retention.ms", 30 * DAY);
    let mut scene = Scene::read_to("g", 25, &base).await;
    let metrics = scene.metrics().await;
    let safe = figure(&metrics, "tidemark_lowest_safe_retention_seconds{topic=\"t\"}");
    let safe = (safe * 1000.0).round() as i64;
    assert!(safe < 30 * DAY);
    let in_force = figure(
        &metrics,
        "tidemark_retention_limit_seconds{topic=\"t\",partition=\"0\"}",
    );
    assert_eq!((in_force * 1000.0) as i64, 30 * DAY);
    assert!(!metrics.contains("tidemark_retention_limit_bytes{"), "{metrics}");
    assert!(!metrics.contains("tidemark_pending_change{"), "{metrics}");

    let lower = |ms: i64| base.clone().set("retention.ms", ms);
    scene
        .apply_expecting("t", &lower(safe - 1), Outcome::Refused, "SlowReader")
        .await;
    let metrics = scene.metrics().await;
    let pending = "tidemark_pending_change{topic=\"t\",reason=\"SlowReader\"} 1\n";
    assert!(metrics.contains(pending), "{metrics}");
    let since = figure(
        &metrics,
        "tidemark_pending_change_since_timestamp_seconds{topic=\"t\"}",
    );
    assert_eq!((since * 1000.0).round() as i64, scene.clock.wall_ms());
    scene
        .apply_expecting("t", &lower(safe), Outcome::Applied, "Applied")
        .await;
}

/// A reader is as far behind as the next record that it will read is old.
#[tokio::test(flavor = "multi_thread")]
async fn a_reader_is_behind_by_the_age_of_its_next_record() {
    let mut scene = Scene::read_to("g", 25, &Desired::new().set("retention.ms", 30 * DAY)).await;
    let behind = "tidemark_reader_behind_seconds{topic=\"t\",partition=\"0\",reader=\"g\",kind=\"group\"}";
    let before = figure(&scene.metrics().await, behind);
    scene.clock.advance_ms(HOUR);
    let after = figure(&scene.metrics().await, behind);
    assert!(
        before > 7.0 * 86_400.0 && (after - before - 3_600.0).abs() < 1.0,
        "{before} {after}"
    );
    let oldest = "tidemark_oldest_record_timestamp_seconds{topic=\"t\",partition=\"0\"}";
    let age = scene.clock.wall_ms() as f64 / 1000.0 - figure(&scene.metrics().await, oldest);
    assert!(age > after, "{age} {after}");
    scene.kafka.commit("g", "t", 0, 100).await.unwrap();
    assert_eq!(figure(&scene.metrics().await, behind), 0.0);
}

/// 15,000 positions of 300 groups: each group is there, and what is not is counted.
#[tokio::test(flavor = "multi_thread")]
async fn no_reader_is_left_out_and_what_is_left_out_is_counted() {
    const GROUPS: usize = 300;
    const PARTITIONS: i32 = 50;
    let mut scene = Scene::new().await;
    scene.apply("t", &Desired::new().partitions(PARTITIONS)).await;
    for group in 0..GROUPS {
        commit_all(&mut scene.kafka, &format!("group-{group}"), "t", PARTITIONS, 0).await;
    }
    let metrics = scene.metrics().await;
    let lag: Vec<&str> = metrics
        .lines()
        .filter(|line| line.starts_with("tidemark_reader_lag_records{"))
        .collect();
    assert_eq!(lag.len(), 10_000);
    for group in 0..GROUPS {
        let reader = format!("reader=\"group-{group}\"");
        assert!(lag.iter().any(|line| line.contains(&reader)), "{reader}");
        let never = format!("tidemark_reader_lost_records_total{{topic=\"t\",{reader},kind=\"group\"}} 0\n");
        assert!(metrics.contains(&never), "{never}");
    }
    let left_out = figure(&metrics, "tidemark_series_left_out{name=\"tidemark_reader\"}");
    assert_eq!(left_out as i32, GROUPS as i32 * PARTITIONS - 10_000);
}

#[tokio::test(flavor = "multi_thread")]
async fn every_metric_has_the_prefix() {
    let scene = Scene::read_to("g", 25, &Desired::new()).await;
    let metrics = scene.metrics().await;
    let lag = "tidemark_reader_lag_records{topic=\"t\",partition=\"0\",reader=\"g\",kind=\"group\"} 75\n";
    assert!(metrics.contains(lag), "{metrics}");
    let mut names = metrics.lines().filter_map(|line| line.strip_prefix("# TYPE "));
    assert!(
        names.all(|name| name.starts_with("tidemark_") || name.starts_with("process_")),
        "{metrics}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_volume_has_an_id_of_its_own_that_outlasts_a_restart() {
    async fn filling(scene: &Scene) -> String {
        let metrics = scene.metrics().await;
        assert!((0.0..=1.0).contains(&figure(&metrics, "tidemark_volume_free_ratio ")));
        let mut lines = metrics.lines();
        let line = lines.find(|line| line.starts_with("tidemark_volume_filling{id="));
        line.unwrap().to_owned()
    }
    let mut scene = Scene::new().await;
    let first = filling(&scene).await;
    scene.restart(|_| {}).await;
    assert_eq!(filling(&scene).await, first);
    assert_ne!(filling(&Scene::new().await).await, first);
}
