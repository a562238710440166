//! Signing in and out, in the browser.
use serde_json::json;

use crate::chromium::{Browser, PHONE};
use crate::scene::Scene;
use crate::support::temp::TempDir;

#[test]
fn a_link_outlasts_signing_in_and_each_console_has_its_own_session() {
    let home = TempDir::new("sessions");
    let [one, other] = ["one", "other"].map(|token| {
        std::fs::write(home.join(token), token).unwrap();
        Scene::open(&["--console-token-file", home.join(token).to_str().unwrap()])
    });
    let link = "/readers?q=a%26b";
    let mut browser = Browser::start(&one.console);
    browser.open(link, json!({"width": PHONE}));
    browser.on("hidden", "button:text('Sign out')");
    browser.sign_in("other");
    browser.sees("This is not the token");
    let form = browser.ask(json!({"command": "url"}));
    browser.ask(json!({"command": "go", "url": form}));
    browser.sign_in("one");
    browser.sees("has “a&b” in its name");
    assert_eq!(browser.ask(json!({"command": "reload"})), 200);
    browser.ask(json!({"command": "go", "url": form}));
    browser.sees("has “a&b” in its name");
    browser.is_accessible();

    browser.address.clone_from(&other.console);
    browser.fits_a_phone("sign-in", &["/sign-in"]);
    browser.sign_in("other");
    browser.sees("There is no topic yet");
    browser.address.clone_from(&one.console);
    browser.go("/");
    browser.on("click", "button:text('Sign out')");
    browser.on("find", "h1:text('Sign in')");
    browser.go(link);
    browser.on("find", "h1:text('Sign in')");
    browser.address.clone_from(&other.console);
    browser.go("/");
    browser.sees("There is no topic yet");
}
