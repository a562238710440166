//! `spec.access` from `kubectl apply` to the engine, and its end with the Topic.
use crate::running::{Operator, TIMEOUT, apply, condition, delete, event, kubectl, manifest, ready};
use crate::support::kcat::kcat;
use crate::support::kube::KubeApi;
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, tidemark};
use crate::support::wait::until;
use crate::with_engine::{fill, read, spec};

const ACCESS: &str = ", access: [{principal: 'User:shop', allow: [Read, Write], groups: [billing]}]";

pub fn access_comes_and_goes_with_its_topic(kube: &KubeApi) {
    let home = TempDir::new("access");
    let mut engine = Tidemark::engine(home.path(), &[]);
    let mut operator = Operator::start(kube, engine.control());
    let shown = |name| ready(kube, name, "True/Applied")["status"]["access"].take();
    apply(kube, "orders", &spec("-1", ACCESS));
    let open = ready(kube, "orders", "False/AccessNotEnforced");
    assert_eq!(condition(&open, "Stalled"), "True/AccessNotEnforced");
    assert!(event(kube, "orders", "AccessNotEnforced").contains("--authorization declared"));
    let annotate = |edit: &str| {
        let annotation = format!("tidemark.dev/accept-unenforced-access{edit}");
        kubectl(kube, ["annotate", "topic", "orders", &annotation]).run();
    };
    annotate("=true");
    assert_eq!(
        shown("orders"),
        "not enforced: the engine runs without --authorization declared"
    );
    annotate("-");
    ready(kube, "orders", "False/AccessNotEnforced");
    for (invalid, expected) in [
        (
            "{access: [{principal: shop, allow: [Read]}]}",
            "spec.access[0].principal",
        ),
        (
            "{access: [{principal: 'User:shop', allow: [All]}]}",
            "spec.access[0].allow[0]",
        ),
        (
            "{access: [], clusterRef: {name: prod}}",
            "not possible on a Kafka cluster",
        ),
    ] {
        let output = kubectl(kube, ["apply", "-f", "-"]).output_with(manifest("invalid", invalid).as_bytes());
        assert!(
            String::from_utf8_lossy(&output.stderr).contains(expected),
            "{output:?}"
        );
    }

    engine.stop();
    engine.change(
        tidemark(["engine"]),
        &["--authorization=declared", "--anonymous=User:shop"],
    );
    engine.start_again();
    let is_listed = |topic: &str| kcat(engine.bootstrap(), ["-L"]).run().contains(topic);
    until("the status to follow", TIMEOUT, || {
        shown("orders") == "User:shop may Read, Write (groups billing)"
    });
    apply(kube, "clicks", &spec("-1", ""));
    assert_eq!(shown("clicks"), "super users only");
    assert!(is_listed("orders") && !is_listed("clicks"));
    apply(kube, "clicks", &spec("-1", ACCESS));
    until("access to be granted", TIMEOUT, || is_listed("clicks"));

    fill(&engine, "orders");
    read(&engine, "billing", "orders", 100);
    apply(kube, "orders", &spec("3000", ACCESS));
    ready(kube, "orders", "False/SlowReader");
    read(&engine, "billing", "orders", 300);
    let released = event(kube, "orders", "Released");
    assert!(released.contains("of billing by User:shop"), "{released}");

    delete(kube, "orders");
    until("access to end", TIMEOUT, || !is_listed("orders"));
    assert!(is_listed("clicks"));
    operator.stop();
    delete(kube, "clicks");
    operator.start_again();
    until(
        "access to end although no operator saw the deletion",
        TIMEOUT,
        || !is_listed("clicks"),
    );
    assert_eq!(engine.get("/v1/topics/orders")["partitions"][0]["logEnd"], 400);
}
