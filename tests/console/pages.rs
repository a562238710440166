//! Every page, without a browser.
use serde_json::json;

use crate::scene::{HOSTILE, Scene, assert_shows, console_of, lowest_safe};
use crate::support::tidemark::request_with;

const BLOCKED: &str = "is blocked";
const SAFE: &str = "applies safely";
const TIGHT: &str = "applies, but leaves little headroom";

/// Path, status and texts. `{}` stands for a hostile text.
const PAGES: &[(&str, u16, &[&str])] = &[
    ("/", 200, &["orders", "billing", "lag 750", "1 declared"]),
    ("/?q={}", 200, &["No topic has “&lt;script"]),
    ("/?sort=wrong&page=x&q=ORD", 200, &["lag 750"]),
    ("/?page=18446744073709551615", 200, &["Previous"]),
    ("/?cluster={}", 404, &["is not connected"]),
    (
        "/topics/orders",
        200,
        &[
            "billing (250)",
            "<dd>1000</dd>",
            "200 to 299",
            "30d",
            "TopicCreated",
            "Next retention pass",
        ],
    ),
    ("/topics/orders/0?axis=bytes&{}={}", 200, &["billing (250)"]),
    ("/topics/orders/7", 404, &["There is no partition 7"]),
    ("/topics/orders/{}", 404, &["There is no partition"]),
    (
        "/topics/order",
        404,
        &["There is no topic order", "Did you mean", "/topics/orders"],
    ),
    ("/topics/{}", 404, &["There is no topic &lt;script"]),
    ("/readers", 200, &["billing", "750", "&lt;script"]),
    ("/readers?page=18446744073709551615", 200, &["Previous"]),
    ("/events?topic=orders", 200, &["TopicCreated"]),
    ("/events?topic={}", 200, &["No events"]),
    (
        "/reasons/SlowReader",
        200,
        &["<h2>What to do</h2>", "Kafka cluster, restore its offsets before"],
    ),
    ("/assets/console.js", 200, &[]),
    ("/assets/console.css", 200, &[]),
    ("/assets/none", 404, &[]),
    ("/nowhere", 404, &["There is no such page"]),
];

/// What-if queries, and texts of their answers.
const QUESTIONS: &[(&str, &[&str])] = &[
    (
        "retention.ms=5d",
        &[
            BLOCKED,
            "would start at 600",
            "350 records",
            "1 of 3 readers at risk",
            "6 segments deleted",
            "    retention.ms: 5d",
        ],
    ),
    ("retention.ms=1h", &[BLOCKED, "would start at 1000"]),
    ("retention.ms=-1", &[SAFE]),
    ("retention.ms=9d", &[TIGHT, "would start at 200"]),
    ("retention.ms=9d&at=%2B2d", &[BLOCKED, "would start at 400"]),
    ("at=23d", &["delete unread records of billing"]),
    ("retention.bytes=1Ki", &[BLOCKED]),
    (
        "partition.retention.ms=5d",
        &[
            BLOCKED,
            "    - partition: 0\n      config:\n        retention.ms: 5d",
        ],
    ),
    ("retention.ms=7days", &["write 7d"]),
    ("retention.ms={}", &["is not a whole number"]),
    ("at=-1", &["is in the past"]),
    ("at=-2d", &["is in the past"]),
    ("partition.retention.ms=7days", &["on this partition, "]),
    ("retention.ms=30d", &["This changes nothing"]),
    ("at=9223372036854775807", &["after the year 9999"]),
];

#[test]
fn pages_answer_with_every_figure_and_without_a_script() {
    let scene = Scene::build();
    scene.commit(HOSTILE, 900);
    let hostile: String = HOSTILE.bytes().map(|byte| format!("%{byte:02x}")).collect();
    let check = |path: &str, status, texts: &[&str]| {
        let page = assert_shows(&scene.console, &path.replace("{}", &hostile), status, texts);
        assert!(
            !page.contains("<script>alert") && !page.contains(['\u{7}', '\u{202e}']),
            "{path}: {page}"
        );
        assert!(
            !page.contains("://") && !page.contains("=\"//"),
            "{path} names another host"
        );
        page
    };
    for (path, status, texts) in PAGES {
        check(path, *status, texts);
    }
    for (query, texts) in QUESTIONS {
        let page = check(&format!("/topics/orders/what-if?{query}"), 200, texts);
        // A safe size depends on the rate of arrivals, which changes between two requests.
        if texts.contains(&BLOCKED) && !query.contains("bytes") {
            check(&lowest_safe(&page), 200, &["The change applies"]);
        }
    }
    assert!(!check("/topics/orders?readers=off", 200, &[]).contains("billing (250)"));

    let get = |path: &str, header: &str| {
        request_with(&scene.console, "GET", path, &format!("{header}\r\n"), None).unwrap()
    };
    let fragment = get(
        "/topics/orders/what-if?retention.ms=5d",
        "tidemark-fragment: what-if",
    )
    .body;
    assert!(fragment.starts_with("<section") && fragment.contains(BLOCKED) && !fragment.contains("Events"));
    let asset = get("/assets/console.css", "if-none-match: \"old\"");
    assert!(asset.status == 200 && asset.head.contains("immutable"));
    let tag = asset
        .head
        .lines()
        .find_map(|line| line.strip_prefix("etag: "))
        .unwrap();
    assert_eq!(
        get("/assets/console.css", &format!("if-none-match: {tag}")).status,
        304
    );
}

#[test]
fn the_verdict_follows_the_policy_of_the_topic() {
    let scene = Scene::build();
    scene.declare_with("31d", "readers: {onLoss: Allow}");
    scene.eventually("/", "31d");
    assert_shows(
        &scene.console,
        "/topics/orders?retention.ms=5d",
        200,
        &["deletes unread records"],
    );
    // The limits that a clamp puts on partitions must not override the question.
    scene.declare_with("5d", "readers: {onLoss: Clamp}");
    scene.eventually("/", "Clamped");
    assert_shows(
        &scene.console,
        "/topics/orders?retention.ms=2d",
        200,
        &["allowed in part", "would start at 900"],
    );

    let desired = json!({"partitions": 1}).to_string();
    scene
        .tidemark
        .http("PUT", "/v1/topics/audit", Some(&desired))
        .json(200);
    for (sort, is_orders_first) in [("headroom", true), ("lag", true), ("size", true), ("name", false)] {
        let page = assert_shows(
            &scene.console,
            &format!("/?sort={sort}"),
            200,
            &["1 pending change"],
        );
        let (_, table) = page.split_once("<table id=\"topics\"").unwrap();
        assert_eq!(
            table.find("/topics/orders") < table.find("/topics/audit"),
            is_orders_first,
            "{sort}"
        );
    }
}

#[test]
fn an_engine_that_does_not_answer_leaves_the_last_data_with_its_age() {
    let mut scene = Scene::build();
    let (_console, address) = console_of(scene.tidemark.control(), scene.home.path());
    // Only the status of its Topic would show that all is applied.
    assert!(!assert_shows(&address, "/", 200, &["orders"]).contains("Applied"));
    scene.tidemark.kill();
    assert_shows(
        &address,
        "/",
        200,
        &["does not answer", "This data is ", "class=\"stale\"", "orders"],
    );
    assert_shows(&address, "/readers", 200, &["does not answer", "billing"]);
    assert_shows(
        &address,
        "/topics/orders",
        200,
        &["does not answer", "Least headroom"],
    );
    assert_shows(&address, "/events", 502, &["does not answer"]);
}

#[test]
fn a_topic_shows_who_may_do_what_and_whether_that_is_enforced() {
    for (flags, note) in [
        (&[][..], "not enforced"),
        (&["--authorization=declared"], "Everything else is denied"),
    ] {
        let scene = Scene::open(flags);
        scene.declare_with(
            "7d",
            "access: [{principal: 'User:<b>', allow: [Read, Write], groups: [billing-*]}]",
        );
        scene.eventually("/topics/orders", "Who may do what");
        let page = scene.get("/topics/orders").body;
        for text in ["User:&lt;b&gt;", "Read, Write", "billing-*", note] {
            assert!(page.contains(text), "no {text:?} in {page}");
        }
    }
}
