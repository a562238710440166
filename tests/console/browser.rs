//! The console as people see it: live, by keyboard, light and dark, wide and narrow.
use serde_json::json;

use crate::chromium::Browser;
use crate::scene::{HOSTILE, Scene};
use crate::support::peers;

#[test]
fn a_blocked_change_is_seen_live_and_so_is_its_release() {
    let mut scene = Scene::build();
    let mut browser = Browser::start(&scene.console);
    // The picture of the manual: TIDEMARK_PICTURE=docs/how-to/console.png tests/run console
    if let Ok(file) = std::env::var("TIDEMARK_PICTURE") {
        browser.open("/topics/orders/what-if?retention.ms=5d", json!({"scale": 1.5}));
        browser.on("find", ".live");
        browser.ask(json!({"command": "picture", "file": peers::source(&file), "on": "#what-if"}));
    }
    who_loses_what_takes_two_clicks(&mut browser);
    everything_works_by_keyboard(&mut browser);

    browser.open("/topics/orders", json!({}));
    browser.fill("#retention-ms", "36");
    scene.declare("5d");
    browser.sees("would lose 350 unread records on partition 0");
    browser.sees("would start at 600");
    scene.commit("billing", 600);
    browser.on("find", "#state .mark.good");
    browser.sees("billing (600)");
    assert_eq!(
        browser.on("value", "#retention-ms:focus"),
        "36",
        "the page was not reloaded"
    );

    browser.ask(json!({"command": "hide", "hidden": true}));
    browser.on("find", "html:not(.connected)");
    scene.commit("billing", 700);
    browser.ask(json!({"command": "hide", "hidden": false}));
    browser.sees("billing (700)");
    browser.had_no_problems();
    scene.tidemark.kill();
    browser.sees("The console does not answer. This data is from");
}

fn who_loses_what_takes_two_clicks(browser: &mut Browser) {
    browser.open("/", json!({}));
    browser.on("click", "tbody a");
    browser.on("click", "#retention-ms-slider");
    browser.sees("is blocked");
    browser.on("find", "#verdict tr:has-text('billing'):has-text('250 records')");
    assert_eq!(
        browser.ask(json!({"command": "copied"})),
        "spec:\n  config:\n    retention.ms: 6d\n"
    );
}

fn everything_works_by_keyboard(browser: &mut Browser) {
    browser.open("/", json!({}));
    for (keys, found) in [
        ("?", "#help"),
        ("Escape g e", "h1:text('Events')"),
        ("g t", "h1:text('Topics')"),
        ("/ x Enter", "text=No topic has “x”"),
        ("g r", "h1:text('Readers')"),
        ("j j", "tr:has-text('audit-copy'):focus-within"),
        ("k Enter", "h1:text('billing')"),
        ("j Enter", "h1:text('orders')"),
    ] {
        browser.press(keys);
        browser.on("find", found);
    }
    browser.on("focus", "#retention-ms-slider");
    for (keys, start, verdict) in [
        // The first stop is the advised value.
        ("ArrowRight ArrowRight", 100, "applies safely"),
        ("ArrowRight", 200, "leaves little headroom"),
        ("ArrowRight", 300, "is blocked"),
        ("ArrowLeft", 200, "leaves little headroom"),
        // Seen in seven days, and now again.
        ("Tab Tab End", 900, "is blocked"),
        ("Home", 200, "leaves little headroom"),
        // retention.bytes, under "More limits".
        ("Tab Tab Enter Tab End", 1_000, "is blocked"),
    ] {
        browser.press(keys);
        browser.sees(&format!("would start at {start}"));
        browser.sees(verdict);
    }
}

#[test]
fn every_page_is_for_everybody() {
    let scene = Scene::build();
    scene.commit(&HOSTILE.repeat(7), 300);
    scene.declare_with("5d", "access: [{principal: 'User:billing', allow: [Read]}]");
    scene.eventually("/", "SlowReader");
    let mut browser = Browser::start(&scene.console);
    for path in [
        "/",
        "/topics/orders/what-if?retention.bytes=1Ki&at=1d",
        "/readers",
        "/groups/billing",
        "/disks",
        "/events",
        "/reasons/SlowReader",
    ] {
        browser.open(path, json!({}));
        browser.is_accessible();
    }

    browser.open("/", json!({"scripts": false}));
    browser.on("click", "tbody a");
    browser.fill("#retention-ms", "4d");
    browser.on("click", "button:text('Check')");
    for figure in [
        "is blocked",
        "450 records",
        "billing (250)",
        "750",
        "log start 0 → 700",
    ] {
        browser.sees(figure);
    }
    browser.had_no_problems();

    let token = scene.home.join("token");
    std::fs::write(&token, "secret").unwrap();
    let guarded = Scene::open(&["--console-token-file", token.to_str().unwrap()]);
    browser.address.clone_from(&guarded.console);
    browser.open("/", json!({}));
    browser.is_accessible();
    browser.fill("#token", "secret");
    browser.press("Enter");
    browser.sees("There is no topic yet");
}
