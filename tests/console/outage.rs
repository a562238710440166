//! Open pages say that they are old while their storage is frozen or down, and recover by themselves.
use rustix::process::Signal;
use serde_json::json;

use crate::chromium::Browser;
use crate::support::process::ProcessGuard;

const OLD: &str = "#as-of .late";
const LIVE: &str = "#as-of .live";

/// `storage` has the topic `orders`, of which `billing` has unread records that are over five days old.
pub fn every_page_ages_and_recovers(address: &str, storage: &ProcessGuard) {
    let pages = [
        "/",
        "/findings",
        "/disks",
        "/readers",
        "/groups/billing",
        "/topics/orders",
        "/events",
    ];
    let mut browser = Browser::start(address);
    browser.open("/", json!({}));
    for page in pages {
        browser.go(page);
        browser.on("find", LIVE);
    }
    browser.go("/topics/orders/what-if?retention.ms=40d");
    browser.on("find", "#verdict .mark:has-text('applies')");

    storage.signal(Signal::STOP);
    browser.fill("#retention-ms", "5d");
    browser.press("Enter");
    browser.on("find", "#verdict[aria-busy]");
    browser.on("hidden", "#verdict .mark");
    for page in pages {
        browser.go(page);
        browser.on("find", OLD);
        browser.on("hidden", LIVE);
        browser.on("find", "#page :is(tbody tr, .findings li):visible");
    }

    browser.go("/disks");
    storage.signal(Signal::CONT);
    browser.on("find", LIVE);
    browser.on("hidden", ".stale");
    for page in pages {
        browser.go(page);
        browser.on("find", LIVE);
    }
}
