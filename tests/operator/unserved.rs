//! Topics that are edited while no operator serves them.
use serde_json::Value;

use crate::running::{NAMESPACE, Operator, apply, condition, ready};
use crate::support::kube::KubeApi;
use crate::support::process::Start;
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, binary};

pub fn the_plugin_shows_a_status_of_an_earlier_generation_as_unknown(kube: &KubeApi) {
    let home = TempDir::new("unserved");
    let plugin = home.join("kubectl-tidemark");
    std::os::unix::fs::symlink(binary(), &plugin).unwrap();
    let status = |name: &str, format: &str| {
        let plugin = Start::new("plugin", &plugin).env("KUBECONFIG", kube.kubeconfig());
        plugin.args(["status", name, "-n", NAMESPACE, "-o", format]).run()
    };
    let conditions = |name: &str| {
        let topic: Value = serde_json::from_str(&status(name, "json")).unwrap();
        ["Ready", "RetentionApplied"].map(|kind| condition(&topic, kind))
    };
    let engine = Tidemark::engine(home.path(), &[]);
    let mut operator = Operator::start(kube, engine.control());
    for name in ["edited", "untouched"] {
        apply(kube, name, "{config: {retention.ms: 1d}}");
        ready(kube, name, "True/Applied");
    }
    operator.stop();

    apply(kube, "edited", "{config: {retention.ms: 30d}}");
    assert_eq!(conditions("edited"), ["Unknown/Progressing"; 2]);
    for format in ["table", "wide"] {
        let shown = status("edited", format);
        assert!(shown.contains("Unknown") && !shown.contains("True"), "{shown}");
        assert!(
            shown.contains("no operator has observed its last edit"),
            "{shown}"
        );
    }
    assert_eq!(conditions("untouched"), ["True/Applied"; 2]);

    operator.start_again();
    ready(kube, "edited", "True/Applied");
    assert_eq!(conditions("edited"), ["True/Applied"; 2]);
}
