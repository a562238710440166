//! The console of `tidemark run --kafka` on three brokers with TLS, in the browser.
use rustix::process::Signal;
use serde_json::json;
use tidemark_kafka_client::{ClusterClient as _, Connector, KafkaClient};
use tidemark_protocol::client::{Client, ClientRecord};
use tokio::runtime::Runtime;

use crate::chromium::{Browser, PHONE};
use crate::figures::BLOCKED;
use crate::scene::{DAY_MS, serving};
use crate::support::certificates::Certificates;
use crate::support::kafka::Kafka;
use crate::support::ports::free_port;
use crate::support::temp::TempDir;
use crate::support::tidemark::tidemark;
use crate::support::wait::{TIMEOUT, until};
use crate::whole_cluster::manifest;

/// The brokers, and the address of the TLS listener of the first.
fn start(certificates: &Certificates) -> ([Kafka; 3], String) {
    let addresses = [(); 3].map(|()| format!("127.0.0.1:{}", free_port()));
    let listeners = addresses.each_ref().map(|address| format!(",SSL://{address}"));
    let own = listeners
        .each_ref()
        .map(|listener| [("listeners", listener.as_str())]);
    let keystore = certificates.file("broker-both.pem").display().to_string();
    let of_all = [
        (
            "listener.security.protocol.map",
            "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL",
        ),
        ("ssl.keystore.type", "PEM"),
        ("ssl.keystore.location", keystore.as_str()),
    ];
    let [first, ..] = addresses;
    (
        Kafka::start_cluster(&of_all, own.each_ref().map(|own| &own[..])),
        first,
    )
}

/// Each of the three partitions gets a record that is nine days old. `billing` has read all but that of the last.
fn fill(brokers: &[Kafka]) {
    let runtime = Runtime::new().unwrap();
    let client = KafkaClient::new(Connector::new([brokers[0].bootstrap()]));
    let connect = |broker: &Kafka| {
        runtime
            .block_on(Client::connect(broker.bootstrap(), "test"))
            .unwrap()
    };
    let record = [ClientRecord::new(
        jiff::Timestamp::now().as_millisecond() - 9 * DAY_MS,
        "x",
    )];
    for (partition, offset) in [(0, 1), (1, 1), (2, 0)] {
        until("a leader", TIMEOUT, || {
            brokers.iter().any(|broker| {
                runtime
                    .block_on(connect(broker).produce("orders", partition, &record))
                    .is_ok()
            })
        });
        until("a coordinator", TIMEOUT, || {
            // The first question for a coordinator creates it.
            let _offsets = runtime.block_on(client.committed_offsets(&["billing".into()].into()));
            brokers.iter().any(|broker| {
                runtime
                    .block_on(connect(broker).commit("billing", "orders", partition, offset))
                    .is_ok()
            })
        });
    }
}

#[test]
#[ignore = "long: takes minutes"]
fn three_brokers_with_tls_are_shown_until_they_freeze() {
    let (certificates, home) = (Certificates::new(), TempDir::new("console-tls"));
    let (mut brokers, tls) = start(&certificates);
    let authority = certificates.file("ca.pem").display().to_string();
    let properties =
        format!("security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location={authority}\n");
    std::fs::write(home.join("client.properties"), properties).unwrap();
    std::fs::create_dir(home.join("topics")).unwrap();
    let file = |topic: &str| home.join(format!("topics/{topic}.yaml"));
    let declare = |topic: &str, spec: &str| std::fs::write(file(topic), manifest(topic, spec)).unwrap();
    let orders =
        |retention: &str| format!("{{partitions: 3, replicas: 3, config: {{retention.ms: {retention}}}}}");
    declare("orders", &orders("30d"));
    declare("audit", "{partitions: 1, replicas: 5}");
    let [address, control] = [(); 2].map(|()| format!("127.0.0.1:{}", free_port()));
    let command = |verb: &str| {
        let flags = [
            "--kafka",
            &tls,
            "--command-config",
            "client.properties",
            "--topics",
            "topics",
            "--console",
            &address,
        ];
        tidemark([verb]).args(flags).directory(home.path())
    };
    let mut browser = Browser::start(&address);

    let mut only_reading = serving(&command("console"), &address, home.path());
    browser.open("/", json!({"width": PHONE}));
    browser.on(
        "find",
        "#unapplied li:has-text('audit'):has-text('not on the cluster')",
    );
    browser.had_no_problems();
    // An open page would ask a console that has stopped.
    browser.ask(json!({"command": "go", "url": "about:blank"}));
    only_reading.stop();

    let run = command("run").args(["--control", &control]);
    let mut running = serving(&run, &address, home.path());
    browser.go("/");
    browser.sees("3 brokers");
    browser.on(
        "find",
        "#topics tr:has-text('orders'):has-text('3 partitions × 3')",
    );
    let rejected = "#unapplied li:has-text('default/audit'):has(.mark.bad)";
    browser.on("find", rejected);
    fill(&brokers);
    browser.on("find", "#topics tr:has-text('orders'):has-text('billing')");
    declare("orders", &orders("5d"));
    browser.on("find", "#topics tr:has-text('30d → 5d'):has-text('SlowReader')");
    browser.on("hidden", "#unapplied li:has-text('orders')");

    let what_if = "/topics/orders/what-if?retention.bytes=1Ti";
    browser.go(what_if);
    browser.on("find", "#verdict .mark:has-text('is blocked')");
    let (code, said) = browser.run_offered_plan(home.path());
    assert!(code == BLOCKED && said.contains("billing"), "{said}");
    browser.go("/disks");
    browser.on("find", "#brokers tbody tr:nth-child(3)");
    let pages = [
        "/",
        what_if,
        "/readers",
        "/groups/billing",
        "/findings",
        "/disks",
        "/events",
    ];
    browser.fits_a_phone("kafka", &pages);
    browser.had_no_problems();

    // A status that a restart leaves as it is stays listed.
    assert!(running.stop().success());
    let _again = serving(&run, &address, home.path());
    browser.go("/");
    browser.on("find", rejected);
    browser.on("find", "#topics tr:has-text('SlowReader')");
    std::fs::remove_file(file("orders")).unwrap();
    browser.on(
        "find",
        "#unapplied li:has-text('default/orders'):has-text('manifest is gone')",
    );
    declare("orders", &orders("30d"));
    browser.on("hidden", "#unapplied li:has-text('orders')");
    frozen_brokers_end_the_live_view(&mut brokers, &mut browser);
}

fn frozen_brokers_end_the_live_view(brokers: &mut [Kafka], browser: &mut Browser) {
    let mut signal = |signal| {
        brokers
            .iter_mut()
            .for_each(|broker| broker.process().signal(signal))
    };
    browser.on("find", ".live");
    signal(Signal::STOP);
    let frozen_at = jiff::Timestamp::now();
    browser.on("find", ".late .age:text-matches('^[2-5][0-9]s|m')");
    browser.on("hidden", ".live");
    let read_at = browser.ask(json!({"command": "attribute", "on": "#as-of time", "name": "datetime"}));
    let read_at: jiff::Timestamp = read_at.as_str().unwrap().parse().unwrap();
    assert!(read_at <= frozen_at, "{read_at} is after {frozen_at}");
    signal(Signal::CONT);
    browser.on("find", ".live");
    browser.on("hidden", ".late");
}
