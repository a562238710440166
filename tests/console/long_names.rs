//! The console of `tidemark run --kafka` at 1440 px, with long names, trim and pending deletions.
use serde_json::{Value, json};

use crate::chromium::Browser;
use crate::scene::serving;
use crate::support::ports::free_port;
use crate::support::shell::ends_with;
use crate::support::temp::TempDir;
use crate::support::tidemark::{request, tidemark};
use crate::support::wait::{TIMEOUT, until};
use crate::whole_cluster::{Cluster, manifest, shows_rows};

/// What tells a topic from the others, the offset of its slower reader, and the spec of its Topic.
const TOPICS: [(&str, i64, &str); 5] = [
    (
        "orders",
        4,
        "config: {retention.ms: 30d}, trim: {olderThan: 3d}, readers: {headroom: 0}",
    ),
    ("payments", 2, "config: {retention.ms: 5d}"),
    ("shipments", 5, "deletionPolicy: Delete"),
    ("returns", 5, "deletionPolicy: Delete, deletionDelay: 7d"),
    ("invoices", 10, ""),
];

fn topic(word: &str) -> String {
    format!("com.acme.platform.fulfilment.{word}.lifecycle.created.avro.v12")
}

fn group(word: &str) -> String {
    format!("com.acme.analytics.warehouse_{word}_service.consumer.production")
}

pub fn are_shown_under_run(cluster: &Cluster) {
    let home = TempDir::new("long-names");
    std::fs::create_dir(home.join("topics")).unwrap();
    let file = |word: &str| home.join(format!("topics/{word}.yaml"));
    for (word, offset, spec) in TOPICS {
        let name = topic(word);
        cluster.create(&name, 1, 30);
        cluster.commit(&group("reconciliation"), &name, 0, offset);
        cluster.commit(&group("export"), &name, 0, offset.max(8));
        if !spec.is_empty() {
            std::fs::write(file(word), manifest(&name, &format!("{{adopt: true, {spec}}}"))).unwrap();
        }
    }
    let [address, control] = [free_port(), free_port()].map(|port| format!("127.0.0.1:{port}"));
    let command = |words: &[&str]| tidemark(words.iter().copied()).directory(home.path());
    let kafka = ["--kafka", cluster.kafka.bootstrap()];
    let start = command(&["run", "--console", &address, "--control", &control]).args(kafka);
    let mut run = serving(&start, &address, home.path());
    let mut browser = Browser::start(&address);
    browser.open("/", json!({"width": 1440}));
    for word in ["shipments", "returns"] {
        browser.on(
            "find",
            &format!("#topics tr:has-text('{word}') .mark:has-text('Applied')"),
        );
        // The page says so for the file alone, and only a topic that was adopted is deleted.
        let path = format!("/v1/topics/{}", topic(word));
        until("the adoption", TIMEOUT, || {
            let body = request(&control, "GET", &path, None, None).unwrap().body;
            serde_json::from_str::<Value>(&body).is_ok_and(|found| found["owner"].is_object())
        });
        std::fs::remove_file(file(word)).unwrap();
    }
    pages_are_whole(&mut browser);

    let import = command(&["import", "com.acme.*.invoices.*", "pay*", "--out", "imported"]).args(kafka);
    ends_with(&import, 0, "wrote 2 Topics").unwrap();
    let import = command(&["import", "orders", "__c*", "--out", "imported"]).args(kafka);
    ends_with(&import, 1, "has no topic '__c*'").unwrap();
    let events = |words: &[&str]| command(&["events", "--control", &control]).args(words.iter().copied());
    let refused = events(&["*.payments.*", "*.invoices.*", "--kind", "Refused"]).run();
    assert!(
        refused.lines().count() == 1 && refused.contains("30d → 5d"),
        "{refused}"
    );
    ends_with(&events(&["com.acme.platform"]), 1, "no topic matches").unwrap();
    assert!(run.stop().success());
    ends_with(&events(&[]), 1, "start `tidemark run --kafka HOST:PORT`").unwrap();
    ends_with(&command(&["status"]), 0, "`tidemark run --kafka` is not running").unwrap();

    // A manifest that goes while nothing runs only pauses its topic.
    std::fs::remove_file(file("orders")).unwrap();
    let _again = serving(&start, &address, home.path());
    browser.open("/", json!({"width": 1440}));
    browser.on(
        "find",
        "#topics tr:has-text('fulfilment.orders'):has-text('Paused')",
    );
    browser.on("find", "#unapplied li:has-text('its manifest has been missing')");
}

fn pages_are_whole(browser: &mut Browser) {
    let mut shows = |path: &str, picture: &str, rows: &[(&str, &[&str])]| {
        browser.open(path, json!({"width": 1440}));
        shows_rows(browser, &format!("long-{picture}"), rows);
        assert_eq!(browser.ask(json!({"command": "cramped"})), json!([]), "{path}");
        if ["topics", "findings", "events"].contains(&picture) {
            browser.is_accessible();
        }
    };
    let page = |word| format!("/topics/{}", topic(word));
    let rows: [(&str, &[&str]); 5] = [
        ("#topics tr", &["shipments", "pending deletion", "SlowReader"]),
        ("#topics tr", &["returns", "pending deletion"]),
        ("#topics tr", &["fulfilment.orders", "floor 3d", "kept"]),
        ("#totals div", &["2 declared"]),
        ("#findings a[href='/findings']", &["All"]),
    ];
    shows("/", "topics", &rows);
    // Dangers come first, so this advice is on no page but that of all findings.
    let advice: &[&str] = &["invoices", "retention.ms=8d would free", "tidemark plan --kafka"];
    shows(
        "/findings",
        "findings",
        &[("#findings li:nth-child(n+6)", advice)],
    );
    let marks: [(&str, &[&str]); 2] = [(".marks text", &["reconciliation"]), (".marks text", &["export"])];
    shows(&page("orders"), "trim", &marks);
    shows(&page("payments"), "blocked", &[("#state", &["SlowReader"])]);
    let what_if = page("invoices") + "/what-if?retention.ms=7d";
    shows(&what_if, "what-if", &[("#verdict", &["The change"])]);
    let pending = ("#state .mark", &["pending deletion"][..]);
    shows(&page("returns"), "delayed", &[pending]);
    let blocked: [(&str, &[&str]); 4] = [
        pending,
        ("#state .banner", &["reconciliation…", "export…"]),
        (".legend", &["deleted with the topic"]),
        ("#readers tr", &["export", "at risk"]),
    ];
    shows(&page("shipments"), "deletion", &blocked);
    shows("/readers", "readers", &[]);
    shows(&format!("/groups/{}", group("reconciliation")), "group", &[]);
    let events: [(&str, &[&str]); 2] = [
        ("tr:has(.mark.plain)", &["TopicChanged", "stays for 7d"]),
        ("tr:has(.mark.bad)", &["Refused"]),
    ];
    shows("/events", "events", &events);

    browser.open("/?sort=size", json!({"width": 390}));
    browser.on("find", "#topics th:has-text('Size')");
    browser.on("find", "#topics td:text-is('5.7 MiB')");
    browser.had_no_problems();
}
