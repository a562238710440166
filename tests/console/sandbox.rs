//! `tidemark demo --console`: its stories and its buttons, in the browser.
use serde_json::json;

use crate::chromium::Browser;
use crate::scene::serving;
use crate::support::ports::free_port;
use crate::support::temp::TempDir;
use crate::support::tidemark::tidemark;

/// Each story, and what the last line of the log says after each of its steps.
const STORIES: [(&str, &[&str]); 6] = [
    (
        "A weekend outage",
        &[
            "committed offset 100",
            "by trim; log start 0 → 80",
            "log start 80 → 100; 1.0 KiB kept for billing",
            "offset 100: 60 records",
            "by trim; log start 100 → 140",
        ],
    ),
    (
        "Segments go from the front",
        &[
            "100 records",
            "by age; log start 0 → 40",
            "+1d",
            "log start 40 → 60",
        ],
    ),
    (
        "A quiet topic",
        &["6 records", "nothing deleted", "+2d", "log start 0 → 6"],
    ),
    (
        "The size rule",
        &[
            "70 records",
            "512 B deleted by size; log start 0 → 20",
            "nothing deleted",
        ],
    ),
    (
        "A slow consumer",
        &[
            "committed offset 10",
            "0 → 40",
            "offset 10: OFFSET_OUT_OF_RANGE (1)",
            "offset 40: 10 records",
        ],
    ),
    (
        "A blocked change",
        &[
            "committed offset 30",
            "30 unread records (30-59)",
            "nothing deleted",
            "committed offset 60",
            "log start 0 → 60",
        ],
    ),
];

#[track_caller]
fn click(browser: &mut Browser, button: &str, logged: &str) {
    browser.on("click", &format!("#sandbox button:text-is('{button}')"));
    browser.on("find", &format!("#log p:last-child:has-text('{logged}')"));
}

#[test]
#[ignore = "long: takes minutes"]
fn the_stories_are_played_on_a_real_engine() {
    let (logs, files) = (TempDir::new("sandbox"), TempDir::new("sandbox-files"));
    let port = free_port().to_string();
    let address = format!("127.0.0.1:{port}");
    let command = tidemark(["demo", "--console", "--port", &port]).env("TMPDIR", files.path());
    let mut sandbox = serving(&command, &address, logs.path());
    let mut browser = Browser::start(&address);
    browser.open("/topics/orders", json!({}));
    for (story, steps) in STORIES {
        click(&mut browser, story, "topic created");
        for (number, logged) in (1..).zip(steps) {
            click(&mut browser, &format!("Do step {number}"), logged);
        }
        browser.sees("What to notice");
    }
    browser.sees("billing (60)");
    browser.is_accessible();

    browser.on("click", "#editor summary");
    let manifest = browser.on("value", "#manifest");
    for (value, logged) in [("2days", "line 6"), ("1h", "blocked"), ("3d", "2d → 3d")] {
        browser.fill("#manifest", &manifest.as_str().unwrap().replace("2d", value));
        click(&mut browser, "Apply", logged);
    }

    let padded = format!(
        "{}# {}",
        manifest.as_str().unwrap().replace("2d", "4d"),
        "x".repeat(20_000)
    );
    for (text, logged) in [(padded, "3d → 4d"), ("x".repeat(1 << 20), "shorten it")] {
        browser.fill("#manifest", &text);
        click(&mut browser, "Apply", logged);
    }
    browser.go("/disks");
    browser.on("find", "tr:has-text('orders')");
    browser.go("/topics/orders/what-if?retention.ms=5d");
    assert_eq!(browser.run_offered_plan(files.path()).0, 0);

    browser.open("/topics/orders", json!({"scripts": false}));
    for (button, logged) in [
        ("Start over", "committed offset 30"),
        ("+7 d", "+7d"),
        ("Produce 10", "10 records from offset 100"),
        ("Run a pass", "log start 0 → 100"),
        ("Read next", "OFFSET_OUT_OF_RANGE"),
        ("Reset to latest", "30 → 110"),
        ("Reset to earliest", "110 → 100"),
    ] {
        click(&mut browser, button, logged);
    }
    browser.had_no_problems();
    assert!(sandbox.stop().success(), "{}", sandbox.log());
    assert_eq!(std::fs::read_dir(files.path()).unwrap().count(), 0);
}
