//! The console of an engine says in the browser what the commands say.
use serde_json::json;
use tidemark_protocol::client::ClientRecord;

use crate::chromium::{Browser, PHONE};
use crate::scene::{DAY_MS, Scene};
use crate::support::transactions::open_transaction;
use crate::support::wait::{TIMEOUT, until};
use crate::whole_cluster::manifest;

/// The exit code of a plan with a change that is blocked.
pub const BLOCKED: i32 = 2;

#[test]
fn figures_and_verdicts_are_those_of_the_commands() {
    let scene = Scene::build();
    let mut browser = Browser::start(&scene.console);
    browser.open("/", json!({"width": PHONE}));
    a_reader_at_the_end_has_the_retention_at_most(&scene, &mut browser);
    a_marker_is_no_loss(&scene, &mut browser);
    a_later_time_counts_on_every_partition(&scene, &mut browser);
    the_offered_command_has_the_verdict_of_the_form(&scene, &mut browser);
    a_clamp_shows_both_values(&scene, &mut browser);

    browser.go("/");
    browser.on("hidden", "#unapplied");
    std::fs::remove_file(scene.home.join("topics/clicks.yaml")).unwrap();
    browser.on(
        "find",
        "#unapplied li:has-text('default/clicks'):has-text('manifest is gone')",
    );
    let what_if = "/topics/orders/what-if?retention.ms=2d&at=1d";
    let pages = [
        "/",
        what_if,
        "/readers",
        "/groups/billing",
        "/findings",
        "/disks",
        "/events",
        "/reasons/Clamped",
    ];
    browser.fits_a_phone("engine", &pages);
    browser.had_no_problems();
}

fn declare(scene: &Scene, topic: &str, spec: &str) {
    std::fs::write(
        scene.home.join(format!("topics/{topic}.yaml")),
        manifest(topic, spec),
    )
    .unwrap();
    scene.eventually(&format!("/topics/{topic}"), "Applied");
}

fn record(age_ms: i64) -> [ClientRecord; 1] {
    [ClientRecord::new(
        jiff::Timestamp::now().as_millisecond() - age_ms,
        vec![b'x'; 100_000],
    )]
}

fn a_reader_at_the_end_has_the_retention_at_most(scene: &Scene, browser: &mut Browser) {
    declare(
        scene,
        "clicks",
        "{partitions: 1, config: {retention.ms: 20h, retention.bytes: 100Ti}}",
    );
    declare(scene, "views", "{partitions: 1, config: {retention.ms: 20h}}");
    scene.with_client(async |client| {
        for topic in ["clicks", "views"] {
            client.produce(topic, 0, &record(0)).await.unwrap();
            client
                .commit(&format!("{topic}-sink"), topic, 0, 1)
                .await
                .unwrap();
        }
    });
    browser.go("/groups/clicks-sink");
    browser.on(
        "find",
        "#totals div:has-text('Least headroom') strong:has-text('20h')",
    );
    browser.go("/groups/views-sink");
    assert_eq!(
        browser.text("#totals div:has-text('Least headroom') strong"),
        "20h"
    );
    browser.go("/");
    browser.on("find", "tr:has(a:text-is('views')) td.number:text-is('20h')");
}

fn a_marker_is_no_loss(scene: &Scene, browser: &mut Browser) {
    declare(scene, "payments", "{partitions: 1, config: {retention.ms: 1s}}");
    until("a transaction", TIMEOUT, || {
        scene.with_client(
            async |client| match open_transaction(client, "payments", &record(0)).await {
                Some(end) => client.call(3, &end).await.unwrap().error_code == 0,
                None => false,
            },
        )
    });
    scene.with_client(async |client| {
        client.commit("ledger", "payments", 0, 1).await.unwrap();
        client.commit("late", "payments", 0, 0).await.unwrap();
    });
    until("the marker to be deleted", TIMEOUT, || {
        scene.tidemark.pass();
        scene.tidemark.get("/v1/topics/payments")["partitions"][0]["logStart"] == 2
    });
    browser.go("/topics/payments");
    assert_eq!(browser.text(".marks text.reads"), "ledger (2)");
    assert_eq!(browser.text(".marks text.loses"), "late (0)");
    let reset = format!(
        "code:has-text('--bootstrap-server {} --group late')",
        scene.tidemark.bootstrap()
    );
    for page in ["/findings", "/events"] {
        browser.go(page);
        browser.on("find", &reset);
    }
}

fn a_later_time_counts_on_every_partition(scene: &Scene, browser: &mut Browser) {
    let readers = "{ignored: [{group: debug, reason: by hand}]}";
    declare(
        scene,
        "refunds",
        &format!("{{partitions: 2, config: {{retention.ms: 30d}}, readers: {readers}}}"),
    );
    scene.with_client(async |client| {
        for (partition, offset) in [(0, 1), (1, 0)] {
            client
                .produce("refunds", partition, &record(28 * DAY_MS))
                .await
                .unwrap();
            client
                .commit("support", "refunds", partition, offset)
                .await
                .unwrap();
        }
        client.commit("debug", "refunds", 0, 0).await.unwrap();
    });
    browser.go("/topics/refunds/0?at=1d");
    browser.on("find", "#verdict .banner.good");
    browser.on("hidden", "#overtaken");
    browser.fill("#at", "3d");
    browser.press("Enter");
    let warning = browser.text("#verdict .banner.partly #overtaken");
    assert!(
        warning.ends_with("unread records of support on partition 1."),
        "{warning}"
    );

    browser.on("click", "#readers a:text('debug')");
    browser.on(
        "find",
        "#positions tr:has-text('refunds'):has-text('ignored: by hand')",
    );
    browser.go("/readers");
    browser.on("hidden", "a:text('debug')");
}

fn the_offered_command_has_the_verdict_of_the_form(scene: &Scene, browser: &mut Browser) {
    scene.declare("5d");
    scene.eventually("/topics/orders", "SlowReader");
    // The first question leaves the pending retention.ms as it is.
    for (question, verdict, code) in [
        ("retention.bytes=1Ti", "is blocked", BLOCKED),
        ("retention.ms=20d", "applies", 0),
    ] {
        browser.go(&format!("/topics/orders/what-if?{question}"));
        assert!(browser.text("#verdict .mark").contains(verdict), "{question}");
        let (found, said) = browser.run_offered_plan(scene.home.path());
        assert_eq!(found, code, "{said}");
    }
}

fn a_clamp_shows_both_values(scene: &Scene, browser: &mut Browser) {
    scene.declare_with("5d", "readers: {onLoss: Clamp}");
    scene.eventually("/topics/orders", "Clamped");
    // The next record of `billing` is eight and a half days old.
    let is_in_force = |text: &str| (8..30).any(|days| text.starts_with(&format!("{days}d")));
    browser.go("/topics/orders/what-if?retention.ms=2d");
    let heading = browser.text("#state .note");
    assert!(heading.contains("→ 5d"), "{heading}");
    let setting = browser.text("#configuration tr:has-text('retention.ms'):has-text('onLoss: Clamp') td");
    assert!(
        is_in_force(&setting) && setting.ends_with("5d requested"),
        "{setting}"
    );
    assert!(browser.text("#verdict .mark").contains("applies in part"));
    let (_, said) = browser.run_offered_plan(scene.home.path());
    assert!(
        said.contains("billing") && said.to_lowercase().contains("clamp"),
        "{said}"
    );
    browser.go("/");
    let row = browser.text("#topics tr:has(a:text-is('orders'))");
    assert!(row.contains("Clamped") && row.contains("→ 5d"), "{row}");
}
