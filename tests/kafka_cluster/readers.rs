//! Readers of every kind, by Kafka's own clients, and one that is reset in the middle of a change.
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::StreamExt as _;
use tidemark_core::contract::{EventKind, Outcome};
use tidemark_core::storage::Storage as _;
use tidemark_core::telemetry::exposition::Exposition;
use tidemark_kafka::exporter::metrics::ClusterMetrics;
use tidemark_kafka_client::{ClusterClient as _, GroupType};
use tokio::runtime::Handle;

use crate::commands::until_printed;
use crate::interfering::Moment;
use crate::orders::{FIRST_NEW, HOUR, Orders};
use crate::support::kafka::{Kafka, NODE_ID, jvm};
use crate::support::peers;
use crate::support::temp::TempDir;
use crate::support::tidemark::tidemark;
use crate::support::wait::{TIMEOUT, eventually};

const KINDS: [&str; 6] = [
    "classic",
    "consumer",
    "share",
    "streams",
    "transactional",
    "stopped",
];

/// One test, since a broker takes seconds to start.
#[tokio::test(flavor = "multi_thread")]
async fn every_kind_of_reader_blocks_a_lowering_until_it_has_committed() {
    let kafka = Kafka::start(&[("log.roll.ms", "3600000")]);
    let orders = Arc::new(Orders::create(vec![kafka.bootstrap().to_owned()], 1, 100).await);
    let plan = |topic: &str| {
        tidemark([
            "plan",
            "--kafka",
            kafka.bootstrap(),
            "--topic",
            topic,
            "--set",
            "retention.ms=1d",
            "--verbose",
        ])
    };
    orders.commit(-7).await;
    until_printed(&plan("orders"), 2, "committed offset -7 is negative");
    orders.commit(FIRST_NEW).await;
    a_pass_comes_before_the_roll_back(&orders).await;

    let home = TempDir::new("readers");
    let jars = ["kafka", "kafka-streams"].map(|peer| format!("{}/*", peers::folder(peer).display()));
    let readers = jvm("readers")
        .args(["-cp", &jars.join(":")])
        .arg(peers::source("tests/kafka_cluster/Readers.java"))
        .arg(kafka.bootstrap())
        .directory(home.path())
        .spawn(home.path());
    eventually("the readers to have read", TIMEOUT, || {
        let log = readers.log();
        (log.contains("transaction is open") && log.contains("member has left"))
            .then_some(())
            .ok_or(log)
    });
    for kind in KINDS {
        let sentence = match kind {
            "share" => "share group share, partition 0: start offset 0".to_owned(),
            _ => format!("group {kind}, partition 0: no committed offset"),
        };
        let printed = until_printed(&plan(kind), 2, &sentence);
        assert!(
            printed.contains("retention.ms 7d → 1d is blocked (SlowReader)"),
            "{printed}"
        );
    }
    let groups = orders.client.list_groups(NODE_ID).await.unwrap();
    assert!(
        groups.iter().any(|group| group.kind == Some(GroupType::Streams)),
        "{groups:?}"
    );
    // Its limit is the broker's, which is in hours. Only the bound of its headroom is known.
    for (limit, code) in [("4d", 0), ("6d", 1)] {
        let below = tidemark([
            "readers",
            "--kafka",
            kafka.bootstrap(),
            "stopped",
            "--below",
            limit,
        ]);
        let row = "stopped 0 stopped unknown unknown at most 2d at least 4d 23h";
        until_printed(&below, code, row);
    }
    std::fs::write(home.join("commit"), "").unwrap();
    for kind in KINDS {
        until_printed(&plan(kind), 0, "1 reader checked");
    }
}

/// The loss that is possible because check and change are not atomic. It is reported with reader and records.
async fn a_pass_comes_before_the_roll_back(orders: &Arc<Orders>) {
    let (shared, altered) = (Arc::clone(orders), AtomicBool::new(false));
    let storage = orders.storage(move |moment| {
        let is_first = !altered.fetch_or(moment == Moment::AfterAlter, Ordering::SeqCst);
        let interference = async {
            match moment {
                Moment::BeforeAlter if is_first => shared.commit(5).await,
                Moment::AfterAlter if is_first => {
                    shared
                        .until("a pass", async || (shared.log_start().await > 0).then_some(()))
                        .await;
                }
                _ => {}
            }
        };
        tokio::task::block_in_place(|| Handle::current().block_on(interference));
        Box::pin(async { Ok(()) })
    });
    let metrics = ClusterMetrics::new("one", Arc::default());
    let storage = storage.with_metrics(Arc::clone(&metrics));
    let events = storage.watch().await.unwrap();
    let verdict = orders.retain(&storage, 24 * HOUR).await;
    assert_eq!(verdict.verdict, Outcome::Refused, "{}", verdict.message);
    drop(storage);
    assert_eq!((orders.retention_ms().await, orders.note()), (168 * HOUR, None));
    let events: Vec<_> = events.map(Result::unwrap).collect().await;
    let cost = "group billing, partition 0: up to 15 records";
    for kind in [EventKind::RolledBack, EventKind::DeletedBehindReader] {
        assert!(
            events
                .iter()
                .any(|event| event.kind == kind && event.message.contains(cost)),
            "{events:?}"
        );
    }
    let page = metrics.encode(Exposition::Text);
    assert!(
        page.contains(r#"tidemark_apply_rolled_back_total{cluster="one",lost="true"} 1"#),
        "{page}"
    );
}
