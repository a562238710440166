//! Values that some broker takes and the engine does not. `schema` runs this on each of its API servers.
use crate::running::manifest;
use crate::support::kube::KubeApi;

pub fn are_not_held_to_the_rules_of_the_engine(kube: &KubeApi) {
    let refusal = |spec: String| {
        let create = kube.kubectl(["create", "--dry-run=server", "-f", "-"]);
        let output = create.output_with(manifest("settings", &spec).as_bytes());
        String::from_utf8_lossy(&output.stderr).into_owned()
    };
    let on_a_cluster =
        |settings: &str| refusal(format!("{{clusterRef: {{name: prod}}, config: {{{settings}}}}}"));
    let settings = [
        "remote.storage.enable: true",
        "cleanup.policy: 'compact, delete'",
        "preallocate: 'True'",
        "compression.type: none",
        "segment.bytes: 100k",
        "segment.index.bytes: 4",
    ];
    assert_eq!(on_a_cluster(&settings.join(", ")), "");
    for setting in settings {
        let reported = refusal(format!("{{config: {{{setting}}}}}"));
        let key = setting.split(':').next().unwrap();
        assert!(
            reported.contains(&format!("config.{key}")),
            "{setting}: {reported}"
        );
    }
    // The guard needs these.
    for setting in [
        "cleanup.policy: remove",
        "remote.storage.enable: maybe",
        "retention.ms: 1M",
        "segment.bytes: 1.5Mi",
    ] {
        assert_ne!(on_a_cluster(setting), "", "{setting}");
    }
}
