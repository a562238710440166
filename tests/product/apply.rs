//! `tidemark apply` on the engine; `tests/kafka_cluster/apply.rs` has it on a Kafka cluster.
use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use rustix::process::Signal;
use serde_json::{Value, json};
use tidemark_protocol::client::{Client, ClientRecord};

use crate::support::shell::{Shell, ends_with};
use crate::support::temp::TempDir;
use crate::support::tidemark::Tidemark;
use crate::support::wait::{TIMEOUT, until};

const DAY_MS: i64 = 86_400_000;

struct Scene {
    engine: Tidemark,
    shell: Shell,
    _home: TempDir,
}

fn on_the_wire(bootstrap: &str, work: impl AsyncFnOnce(&mut Client)) {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let work = async { work(&mut Client::connect(bootstrap, "test").await.unwrap()).await };
    runtime.enable_all().build().unwrap().block_on(work);
}

fn commit(bootstrap: &str, group: &str, topic: &str, offset: i64) {
    on_the_wire(bootstrap, async |wire| {
        wire.commit(group, topic, 0, offset).await.unwrap()
    });
}

impl Scene {
    /// Topics that keep 30 days, each with ten segments of 100 records, from 10.5 to 1.5 days old, and with the
    /// position of `billing`.
    fn new(topics: &[(&str, i64)]) -> Self {
        let home = TempDir::new("apply");
        let engine = Tidemark::engine(home.path(), &[]);
        let control = format!("--control http://{}", engine.control());
        let shell = Shell::new("apply-shell").replacing("ENGINE", &control);
        let desired = json!({"config": {"retention.ms": (30 * DAY_MS).to_string(), "segment.ms": "3600000"}});
        for (topic, position) in topics {
            let path = format!("/v1/topics/{topic}");
            engine.http("PUT", &path, Some(&desired.to_string())).json(200);
            on_the_wire(engine.bootstrap(), async |wire| {
                let now_ms = jiff::Timestamp::now().as_millisecond();
                for days in (1..=10).rev() {
                    let record = |_| ClientRecord::new(now_ms - days * DAY_MS - DAY_MS / 2, "an order");
                    wire.produce(topic, 0, &Vec::from_iter((0..100).map(record)))
                        .await
                        .unwrap();
                }
            });
            commit(engine.bootstrap(), "billing", topic, *position);
        }
        Self {
            engine,
            shell,
            _home: home,
        }
    }

    #[track_caller]
    fn run(&self, script: &str, code: i32, text: &str) -> String {
        ends_with(&self.shell.start(script), code, text).unwrap_or_else(|why| panic!("{script}: {why}"))
    }

    fn topic(&self, topic: &str) -> Value {
        self.engine.get(&format!("/v1/topics/{topic}"))
    }

    fn days(&self, topic: &str) -> i64 {
        let value = &self.topic(topic)["inForce"]["config"]["retention.ms"]["value"];
        value.as_str().unwrap().parse::<i64>().unwrap() / DAY_MS
    }

    fn log_start(&self, topic: &str) -> i64 {
        self.topic(topic)["partitions"][0]["logStart"].as_i64().unwrap()
    }

    /// All that the engine has stored of what a topic is to be.
    fn stored(&self, topic: &str) -> [Value; 5] {
        let found = self.topic(topic);
        ["inForce", "readersPolicy", "pending", "trim", "owner"].map(|field| found[field].clone())
    }
}

fn commands(printed: &str) -> Vec<&str> {
    let lines = printed.lines();
    lines
        .filter(|line| line.starts_with("  tidemark apply"))
        .collect()
}

#[test]
fn a_change_needs_consent_and_every_topic_and_can_be_taken_back() {
    let scene = Scene::new(&[("shop.carts", 1_000), ("shop.orders", 250), ("visits", 1_000)]);
    let before = scene.stored("shop.carts");
    let change = "ENGINE --topic 'shop.*' --set retention.ms=7d --set max.message.bytes=2Mi";
    let plan = scene.run(&format!("tidemark plan {change}"), 2, "1 blocked");
    let apply = format!("tidemark apply {change}");
    let printed = scene.run(
        &format!("{apply} --yes"),
        2,
        "--skip-blocked applies the rest: 1 topic",
    );
    assert_eq!(printed.lines().next(), plan.lines().next());
    scene.run(&format!("{apply} --skip-blocked"), 1, "add --yes");
    assert_eq!(scene.stored("shop.carts"), before);

    let printed = scene.run(
        &format!("{apply} --skip-blocked --yes"),
        2,
        "is in force and verified",
    );
    assert_eq!(
        ["shop.carts", "shop.orders", "visits"].map(|topic| scene.days(topic)),
        [7, 30, 30]
    );
    assert!(scene.topic("shop.orders")["pending"].is_null());
    let [restore] = commands(&printed)[..] else {
        panic!("{printed}")
    };
    assert!(printed.find(restore) < printed.find("is in force and verified"));
    assert!(
        restore.contains("--set max.message.bytes=default --set retention.ms=30d"),
        "{restore}"
    );
    assert!(printed.contains("Deleted records do not come back"), "{printed}");
    let raised = scene.run(restore, 0, "is in force and verified");
    assert!(
        raised.contains("To restore the former") && !raised.contains("do not come back"),
        "{raised}"
    );
    assert_eq!(scene.stored("shop.carts"), before);
    scene.run(restore, 0, "There is nothing to apply");

    // The flags on readers count for this command and its way back, and are not stored.
    commit(scene.engine.bootstrap(), "it's $(old)", "visits", 0);
    let visits = "tidemark apply ENGINE --topic visits --set retention.ms=5d --yes";
    scene.run(visits, 2, "Nothing was applied");
    let ignoring = format!(r#"{visits} --ignore-group "it's \$(old)" -o json 2>words"#);
    let plan: Value = serde_json::from_str(&scene.run(&ignoring, 0, "")).unwrap();
    assert_eq!((&plan[0]["topic"], scene.days("visits")), (&json!("visits"), 5));
    assert_eq!(scene.stored("visits")[1..], before[1..]);
    let words = scene.shell.read("words");
    assert!(words.contains(r"--ignore-group 'it'\''s $(old)'"), "{words}");
    scene.run(commands(&words)[0], 0, "retention.ms=30d is in force");

    scene.run(
        "tidemark apply ENGINE --topic 'shp.*' --set retention.ms=7d",
        1,
        "'shp.*' matches no topic",
    );
    scene.run(
        "tidemark apply ENGINE --topic new --set retention.ms=7d --yes",
        1,
        "has no topic new",
    );
    scene.run(
        "tidemark apply ENGINE --topic visits --set retention.sm=default",
        1,
        "did you mean",
    );
    scene.run("tidemark apply ENGINE", 1, "--topic");
    scene.run("tidemark topics ENGINE --by broker", 1, "--kafka");
}

#[test]
fn a_declared_topic_is_refused_and_the_file_of_rules_holds() {
    let scene = Scene::new(&[("orders", 1_000), ("visits", 1_000)]);
    let owner = json!({"uid": "1", "namespace": "shop", "name": "all-orders"});
    let declared = json!({"owner": owner, "config": {"retention.ms": (30 * DAY_MS).to_string()}});
    scene
        .engine
        .http("PUT", "/v1/topics/orders", Some(&declared.to_string()))
        .json(200);
    let before = ["orders", "visits"].map(|topic| scene.stored(topic));
    for set in ["retention.ms=60d", "trim.olderThan=1d"] {
        let apply = format!("tidemark apply ENGINE --topic orders --topic visits --set {set} --yes");
        scene.run(&apply, 2, "declared by the Topic shop/all-orders");
    }

    let with_rule = |rule: &str, set: &str, code, text| {
        std::fs::write(
            scene.shell.join("readers.yaml"),
            format!("- {{topics: ['v*'], {rule}}}\n"),
        )
        .unwrap();
        let apply = format!("tidemark apply ENGINE --topic visits --set {set} --readers readers.yaml --yes");
        scene.run(&apply, code, text)
    };
    with_rule("minAge: 14d", "retention.ms=7d", 2, "BelowMinAge");
    with_rule("minAge: 14d", "trim.olderThan=1d", 1, "at least minAge");
    with_rule("readers: {required: [ledger]}", "retention.ms=7d", 2, "ledger");
    with_rule(
        "readers: {required: [ledger]}",
        "trim.olderThan=1d",
        2,
        "Cannot be trimmed now: visits",
    );
    assert_eq!(["orders", "visits"].map(|topic| scene.stored(topic)), before);
    commit(scene.engine.bootstrap(), "old", "visits", 0);
    with_rule(
        "readers: {ignored: [{group: old}]}",
        "retention.ms=7d",
        0,
        "--readers readers.yaml",
    );
    assert_eq!(scene.days("visits"), 7);
}

#[test]
fn a_trim_is_made_once_and_leaves_nothing_behind() {
    let scene = Scene::new(&[("clicks", 250)]);
    commit(scene.engine.bootstrap(), "old", "clicks", 0);
    let before = scene.stored("clicks");
    let trim = "tidemark apply ENGINE --topic clicks --set trim.olderThan=5d --ignore-group old --yes";

    // The commands of one shell share a log.
    let watches = |log: String| log.matches("Watching the readers").count();
    for (signal, count) in [(Signal::INT, 1), (Signal::HUP, 2)] {
        let mut waiting = scene.shell.serve(&format!("{trim} --headroom 1h"));
        until("the watch", TIMEOUT, || watches(waiting.log()) == count);
        waiting.signal(signal);
        assert_eq!(waiting.wait(TIMEOUT).code(), Some(1));
        assert!(
            waiting.log().ends_with("interrupted; not trimmed: clicks\n"),
            "{}",
            waiting.log()
        );
        assert_eq!(
            (scene.stored("clicks"), scene.log_start("clicks")),
            (before.clone(), 0)
        );
    }

    scene.run(&format!("{trim} --headroom 10"), 1, "give it a unit, as in 10s");
    let printed = scene.run(&format!("{trim} --headroom 1s"), 0, "clicks: deleted 200 records");
    for words in [
        "read by group billing: partition 0 offsets 0-199",
        "The disk shows it in about 1m",
    ] {
        assert!(printed.contains(words), "{printed}");
    }
    commit(scene.engine.bootstrap(), "billing", "clicks", 1_000);
    scene.engine.pass();
    assert_eq!(
        (scene.stored("clicks"), scene.log_start("clicks")),
        (before.clone(), 200)
    );

    let mut killed = scene.shell.serve(&format!("{trim} --headroom 1h"));
    until("the watch", TIMEOUT, || watches(killed.log()) == 3);
    killed.kill();
    assert_eq!(scene.stored("clicks"), before);
}

#[test]
fn a_trim_deletes_no_more_than_its_plan_and_names_the_ignored_reader_that_loses() {
    let scene = Scene::new(&[("clicks", 250)]);
    commit(scene.engine.bootstrap(), "etl", "clicks", 125);
    let bootstrap = scene.engine.bootstrap().to_owned();
    let reads_on = move || commit(&bootstrap, "billing", "clicks", 1_000);
    let relay = relay(scene.engine.control().to_owned(), reads_on);
    let trim =
        "--topic clicks --set trim.olderThan=2d --set trim.olderThan=1d --ignore-group 'etl*' --headroom 0s";
    let printed = scene.run(
        &format!("tidemark apply --control http://{relay} {trim} --yes 2>&1"),
        0,
        "deleted 200 records",
    );
    for words in [
        "ignored group etl would lose 75 unread records",
        "the last value counts: 1d",
    ] {
        assert!(printed.contains(words), "{printed}");
    }
    assert_eq!(scene.log_start("clicks"), 200);
}

#[test]
fn a_raise_that_stays_below_min_age_goes_in() {
    let scene = Scene::new(&[("audit", 1_000)]);
    std::fs::write(
        scene.shell.join("rules.yaml"),
        "- {topics: [audit], minAge: 2555d}\n",
    )
    .unwrap();
    let raise = "tidemark apply ENGINE --topic audit --set retention.ms=730d --readers rules.yaml --yes";
    scene.run(raise, 0, "Warning: retention.ms 730d is below minAge 2555d");
    assert_eq!(scene.days("audit"), 730);
}

#[test]
fn an_interrupt_accounts_for_every_topic() {
    let scene = Scene::new(&[("a", 1_000), ("b", 1_000)]);
    let hold = |method| scene.engine.http(method, "/v1/failpoints/guard::applied", None);
    for (days, interrupts) in [(20, 1), (15, 2)] {
        hold("PUT");
        let apply = format!("tidemark apply ENGINE --topic '*' --set retention.ms={days}d --yes");
        let mut applying = scene.shell.serve(&apply);
        until("the first change", TIMEOUT, || scene.days("a") == days);
        applying.signal(Signal::INT);
        until("the note", TIMEOUT, || {
            applying.log().matches("interrupt again").count() == interrupts
        });
        let said = if interrupts == 1 {
            hold("DELETE");
            "not changed: b\n"
        } else {
            applying.signal(Signal::INT);
            "then apply again: a; not changed: b\n"
        };
        assert_eq!(applying.wait(TIMEOUT).code(), Some(1));
        hold("DELETE");
        assert!(applying.log().ends_with(said), "{}", applying.log());
        assert_eq!(scene.days("b"), 30);
    }
}

/// Passes connections on to `control`, and calls `before` ahead of the first request that writes.
fn relay(control: String, before: impl Fn() + Send + Sync + 'static) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let (before, is_called) = (Arc::new(before), Arc::new(AtomicBool::new(false)));
    std::thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let mut engine = TcpStream::connect(&control).unwrap();
            let (mut answers, mut back) = (engine.try_clone().unwrap(), client.try_clone().unwrap());
            std::thread::spawn(move || std::io::copy(&mut answers, &mut back));
            let (before, is_called) = (Arc::clone(&before), Arc::clone(&is_called));
            std::thread::spawn(move || {
                let mut buffer = [0; 4096];
                while let Ok(count @ 1..) = client.read(&mut buffer) {
                    let writes =
                        buffer.starts_with(b"PUT ") || buffer.starts_with(b"POST /v1/retention/pass");
                    if writes && !is_called.swap(true, Ordering::SeqCst) {
                        before();
                    }
                    engine.write_all(&buffer[..count]).unwrap();
                }
                engine.shutdown(Shutdown::Both)
            });
        }
    });
    address
}

#[test]
fn a_change_that_is_blocked_at_the_last_moment_does_not_stay_pending() {
    let scene = Scene::new(&[("a", 1_000), ("b", 1_000)]);
    let (before, bootstrap) = (scene.stored("a"), scene.engine.bootstrap().to_owned());
    let relay = relay(scene.engine.control().to_owned(), move || {
        commit(&bootstrap, "billing", "a", 0)
    });
    let change = "--set retention.ms=7d --set max.message.bytes=2Mi --ignore-group old";
    let apply = format!("tidemark apply --control http://{relay} --topic '*' {change} --yes");
    let printed = scene.run(&apply, 2, "is blocked (SlowReader)");
    assert!(printed.contains("Topics not changed: b"), "{printed}");
    assert_eq!([scene.stored("a"), scene.stored("b")], [before.clone(), before]);
}

#[test]
fn a_trim_that_a_reader_has_come_to_hold_back_is_no_success() {
    let scene = Scene::new(&[("orders.dlq", 1_000)]);
    let (before, bootstrap) = (scene.stored("orders.dlq"), scene.engine.bootstrap().to_owned());
    let moves_back = move || commit(&bootstrap, "billing", "orders.dlq", 0);
    let relay = relay(scene.engine.control().to_owned(), moves_back);
    let trim = "--topic 'orders*' --set trim.olderThan=1d --headroom 0s --yes";
    let apply = format!("tidemark apply --control http://{relay} {trim}");
    let printed = scene.run(&apply, 2, "orders.dlq: not trimmed");
    assert!(
        printed.contains("named like a topic of dead letters"),
        "{printed}"
    );
    assert_eq!(
        (scene.stored("orders.dlq"), scene.log_start("orders.dlq")),
        (before, 0)
    );
}

mod needs_peers {
    use super::*;
    use crate::support::terminal::answered;

    #[test]
    #[ignore = "needs script"]
    fn a_terminal_is_asked_and_the_readers_are_checked_again_after_the_answer() {
        let scene = Scene::new(&[("a", 1_000), ("b", 1_000)]);
        let apply = "tidemark apply ENGINE --topic '*' --set retention.ms=7d";
        let (code, printed) = answered(&scene.shell, apply, || "");
        assert!(
            code == 1 && printed.contains("Change 2 topics? [y/N]"),
            "{printed}"
        );
        let (code, printed) = answered(&scene.shell, apply, || {
            commit(scene.engine.bootstrap(), "billing", "b", 0);
            "y"
        });
        assert!(code == 2 && printed.contains("Nothing was applied"), "{printed}");
        assert_eq!([scene.days("a"), scene.days("b")], [30, 30]);
        let (code, printed) = answered(&scene.shell, &format!("{apply} --skip-blocked"), || "y");
        assert!(code == 2 && printed.contains("Change 1 topic?"), "{printed}");
        assert_eq!([scene.days("a"), scene.days("b")], [7, 30]);
    }
}

#[test]
fn one_topic_is_answered_in_a_breath_and_a_pattern_in_a_table() {
    let names = Vec::from_iter((0..14).map(|number| format!("logs.{number}")));
    let mut topics = vec![("consents", 1_000), ("orders", 250), ("visits", 1_000)];
    topics.extend(names.iter().map(|name| (name.as_str(), 1_000)));
    let scene = Scene::new(&topics);
    commit(scene.engine.bootstrap(), "etl", "visits", 125);
    scene.run(
        "tidemark apply ENGINE --topic consents --set retention.ms=180d --yes",
        0,
        "verified",
    );
    let plan = |topic: &str, code| {
        let script =
            format!("tidemark plan ENGINE --topic '{topic}' --set retention.ms=5d --ignore-group 'etl*'");
        let printed = scene.run(&script, code, "");
        println!("{printed}");
        Vec::from_iter(printed.split_whitespace().map(str::to_owned))
    };
    for (topic, code, most) in [("consents", 0, 50), ("orders", 2, 70)] {
        let words = plan(topic, code);
        assert!(words.len() <= most, "{words:?}");
        assert_eq!(words.iter().filter(|word| word.starts_with(topic)).count(), 1);
    }
    let table = plan("*", 2).join(" ");
    let rows = [
        "✗ orders 30d → 5d 600 (60 %)",
        "billing (no members): 350",
        "! visits 30d → 5d",
        "etl (ignored): 475",
        "✓ consents 180d → 5d",
        "✓ 7 others 30d → 5d 4200 (60 %)",
    ];
    let places = rows.map(|row| table.find(row));
    assert!(places[0].is_some() && places.is_sorted(), "{places:?}: {table}");
}

#[test]
fn an_engine_stores_a_whole_manifest_without_an_owner() {
    let scene = Scene::new(&[("orders", 250)]);
    let apply = |topic: &str, spec: &str| {
        let manifest = format!(
            "{{apiVersion: tidemark.dev/v1alpha1, kind: Topic, metadata: {{name: {topic}}}, spec: {spec}}}"
        );
        format!("echo '{manifest}' | tidemark apply ENGINE -f - --yes")
    };
    let before = scene.stored("orders");
    let spec =
        "{partitions: 2, config: {retention.ms: 7d, segment.ms: 1h}, minAge: 2d, readers: {onLoss: Clamp}}";
    let lowering = apply("orders", spec);
    scene.run(&lowering, 2, "Nothing was applied");
    scene.run(
        &format!("{lowering} --ignore-group billing"),
        1,
        "takes no flags on readers",
    );
    assert_eq!(scene.stored("orders"), before);

    commit(scene.engine.bootstrap(), "billing", "orders", 1_000);
    scene.run(&lowering, 0, "orders: its manifest is in force");
    let found = scene.topic("orders");
    assert_eq!(
        (
            scene.days("orders"),
            found["partitions"].as_array().unwrap().len()
        ),
        (7, 2)
    );
    assert_eq!(found["readersPolicy"]["onLoss"], "Clamp");
    assert_eq!(found["readersPolicy"]["minAgeMs"], 2 * DAY_MS);
    assert!(found["owner"].is_null() && found["pending"].is_null(), "{found}");
    scene.run(&lowering, 0, "There is nothing to apply");

    let new = apply("refunds", "{config: {retention.ms: 2d}}");
    scene.run(&new, 0, "refunds: the topic is created");
    assert_eq!(scene.days("refunds"), 2);
    scene.run(&new, 0, "There is nothing to apply");

    // The name is that of the manifest, so the plan alone would pass.
    let owned = json!({"owner": {"uid": "1", "namespace": "default", "name": "managed"}});
    scene
        .engine
        .http("PUT", "/v1/topics/managed", Some(&owned.to_string()))
        .json(200);
    let before = scene.stored("managed");
    scene.run(
        &apply("managed", "{config: {retention.ms: 90d}}"),
        2,
        "declared by the Topic default/managed",
    );
    assert_eq!(scene.stored("managed"), before);
}

#[test]
fn manifests_that_are_invalid_or_removed_are_not_said_to_change_anything() {
    let scene = Scene::new(&[("orders", 250), ("visits", 1_000)]);
    scene.shell.run("mkdir old new");
    let declare = |folder: &str, topic: &str, spec: &str| {
        let manifest = format!(
            "{{apiVersion: tidemark.dev/v1alpha1, kind: Topic, metadata: {{name: {topic}}}, spec: {spec}}}"
        );
        std::fs::write(scene.shell.join(&format!("{folder}/{topic}.yaml")), manifest).unwrap();
    };
    let apply = "tidemark apply ENGINE -f new --yes";
    declare("new", "refunds", "{config: {retention.ms: 1.5d}}");
    scene.run(apply, 1, "Nothing was applied");
    declare("new", "quotes", "{}");
    scene.run(apply, 1, "Nothing was applied");
    declare("new", "refunds", "{}");
    let printed = scene.run(apply, 0, "quotes: the topic is created");
    assert!(!printed.contains("Nothing was applied"), "{printed}");

    // Only the deletion of `orders` would be blocked.
    scene.shell.run("cp new/* old");
    for (topic, code) in [("visits", 0), ("orders", 2)] {
        let owned = json!({
            "owner": {"uid": topic, "namespace": "default", "name": topic},
            "config": {"retention.ms": (30 * DAY_MS).to_string()},
        });
        let path = format!("/v1/topics/{topic}");
        scene
            .engine
            .http("PUT", &path, Some(&owned.to_string()))
            .json(200);
        declare("old", topic, "{deletionPolicy: Delete}");
        scene.run(
            "tidemark plan ENGINE -f new --base old",
            code,
            "deletes the topic",
        );
        let printed = scene.run(
            &format!("{apply} --base old"),
            code,
            "This command deletes no topic",
        );
        println!("{printed}");
        assert!(
            !printed.contains("deletes the topic") && !printed.contains("1 deletion"),
            "{printed}"
        );
        assert_eq!(scene.days(topic), 30);
    }
}
