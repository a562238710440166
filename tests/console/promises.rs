//! Trim, `maxAge`, compacted logs and open transactions, in the browser.
use serde_json::json;
use tidemark_protocol::client::ClientRecord;

use crate::chromium::Browser;
use crate::scene::{DAY_MS, Scene};
use crate::support::process::Start;
use crate::support::wait::{TIMEOUT, until};

#[test]
fn floor_ceiling_and_what_is_kept_are_seen_live() {
    let scene = Scene::build();
    scene.declare_with(
        "30d",
        "trim: {olderThan: 3d}, maxAge: 30d, readers: {headroom: 0}",
    );
    scene.eventually("/topics/orders", "KeptForReader");
    scene.tidemark.pass();
    let topic = scene.tidemark.get("/v1/topics/orders");
    assert_eq!(topic["partitions"][0]["logStart"], 200);
    let kept = tidemark_core::units::about_bytes(topic["trim"]["readers"][0]["bytes"].as_i64().unwrap());

    let mut browser = Browser::start(&scene.console);
    for (path, found) in [
        ("/", format!("td:has-text('{kept} kept for billing')")),
        (
            "/",
            "td:has-text('floor 3d'):has-text('maxAge 30d · not assured')".to_owned(),
        ),
        ("/readers", format!("tr:has-text('billing'):has-text('{kept}')")),
        (
            "/groups/billing",
            format!("#totals div:has-text('Kept for it'):has-text('{kept}')"),
        ),
        (
            "/topics/orders/what-if?retention.ms=2d",
            "#verdict:has-text('olderThan')".to_owned(),
        ),
        (
            "/topics/orders/what-if?retention.ms=40d",
            "#verdict:has-text('records can stay 40d')".to_owned(),
        ),
    ] {
        browser.open(path, json!({}));
        browser.on("find", &found);
    }
    browser.open("/topics/orders", json!({"scale": 1.5}));
    for found in [
        "#trim .expired:has-text('30d')",
        "#trim .kept:has-text('3d')",
        &format!("#trim tr:has-text('billing'):has-text('{kept}')"),
        ":nth-match(.bars .held, 6)",
        ".marks text:text('floor 3d')",
        "#max-age:has-text('WorstCaseExceedsMaxAge') tr.over:has-text('30d 13h 6m')",
        ".live",
    ] {
        browser.on("find", found);
    }
    browser.is_accessible();

    scene.commit("billing", 1_000);
    scene.tidemark.pass();
    browser.on("find", "#trim .mark.good:has-text('Trimming')");
    browser.on("find", "#trim .held:has-text('0 B')");
    browser.had_no_problems();
}

#[test]
fn a_compacted_log_shows_its_gaps_and_what_holds_it() {
    let scene = Scene::open(&["--cleaner-backoff", "100ms"]);
    let manifest = "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {name: orders}\n\
        spec: {config: {cleanup.policy: compact, segment.ms: 12h, delete.retention.ms: 0, min.cleanable.dirty.ratio: '0.01'}}\n";
    std::fs::write(scene.home.join("topics/orders.yaml"), manifest).unwrap();
    scene.eventually("/topics/orders", "Applied");
    scene.commit("billing", 0);

    // Each batch closes the segment before it. The second cleaning finds the tombstone expired.
    let mut written_ms = jiff::Timestamp::now().as_millisecond() - 3_000 * DAY_MS;
    let mut write = |key: &'static str, value: Option<&'static str>| {
        written_ms += DAY_MS;
        let record = ClientRecord {
            key: Some(key.into()),
            value: value.map(Into::into),
            ..ClientRecord::new(written_ms, "")
        };
        scene.produce(&vec![record; 10]);
    };
    write("deleted", None);
    until("tombstones that are kept", TIMEOUT, || {
        write("kept", Some("x"));
        std::thread::sleep(std::time::Duration::from_millis(500));
        scene
            .get("/topics/orders")
            .body
            .contains("Tombstones are kept for")
    });

    let mut browser = Browser::start(&scene.console);
    browser.open("/", json!({}));
    browser.on("find", "tr:has-text('compact'):has-text('lag ≤ ')");
    browser.open("/topics/orders", json!({}));
    for text in [
        "Tombstones are kept for billing",
        "compacted, with gaps",
        "cleaned above 1 %",
    ] {
        browser.sees(text);
    }
    browser.on("find", "#readers td:has-text('≤ ')");

    let partition = || scene.tidemark.get("/v1/topics/orders")["partitions"][0].clone();
    let open = format!(
        "{{ seq -f 'key:%g' 2000; sleep 900; }} | kcat -b {} -P -t orders -K: -m 240 \
         -X transactional.id=open -X transaction.timeout.ms=900000",
        scene.tidemark.bootstrap()
    );
    let _producer = Start::new("kcat", "sh")
        .args(["-c", &open])
        .spawn(scene.home.path());
    until("the open transaction", TIMEOUT, || {
        partition()["lastStableOffset"].is_i64()
    });
    let offset = partition()["lastStableOffset"].as_i64().unwrap();
    scene.commit("billing", offset);
    browser.open("/topics/orders", json!({}));
    browser.sees(&format!("A transaction is open from offset {offset}"));
    browser.on(
        "find",
        "#readers tr:has-text('billing'):has-text('at an open transaction')",
    );
    browser.is_accessible();
    browser.had_no_problems();
}
