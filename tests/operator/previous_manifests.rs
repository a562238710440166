//! The upgrade from the chart and the manifests of 0.7.2, by the steps of the page on upgrades.
use serde_json::{Value, json};

use crate::network::{EXTERNAL, KAFKA, METRICS, OFFICE, Peer, STRANGER, admits};
use crate::running::{apply, kubectl};
use crate::support::documentation::{command, script};
use crate::support::kube::KubeApi;
use crate::support::peers;
use crate::support::releases::unpack;
use crate::support::temp::TempDir;
use crate::support::wait::{TIMEOUT, until};

/// From `git archive 4c3b7628 crds deploy`, because a checkout may lack the history.
const ARCHIVE: &str = "tests/releases/4c3b7628/deploy.tar.zst";

const CLAIM: &str = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data-tidemark-0}, \
                     spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 20Gi}}}}";
const PRUNE: &str = "kubectl apply -k deploy/ --prune -l app.kubernetes.io/part-of=tidemark";
const DENIAL: &str = "the namespace stays";

struct Upgrade {
    kube: KubeApi,
    previous: TempDir,
}

impl Upgrade {
    fn start() -> Self {
        let previous = TempDir::new("previous");
        unpack(&peers::source(ARCHIVE), previous.path());
        let kube = KubeApi::start();
        kube.shell("for name in shop other; do kubectl create namespace $name; done");
        Self { kube, previous }
    }

    /// Runs a script in this checkout, and returns both outputs. No pod runs here, so Helm has nothing to wait for.
    #[track_caller]
    fn run(&self, script: &str) -> String {
        let (helm, script) = (peers::folder("helm"), script.replace(" --wait ", " "));
        self.kube
            .shell(&format!("PATH={}:$PATH\n{{ {script}\n}} 2>&1", helm.display()))
    }

    #[track_caller]
    fn run_before(&self, script: &str) {
        self.run(&format!("cd {}\n{script}", self.previous.path().display()));
    }

    fn get(&self, object: &str) -> Value {
        serde_json::from_str(&kubectl(&self.kube, ["get", object, "-o", "json"]).run()).expect("JSON")
    }

    fn pod_in(&self, namespace: &str) -> Peer {
        Peer::Pod(self.get(&format!("namespace/{namespace}"))["metadata"]["labels"].take())
    }

    fn admits(&self, peer: &Peer, port: u16) -> bool {
        admits(&self.get("networkpolicy/tidemark"), peer, port)
    }

    /// The first step of the upgrade, while every namespace is still admitted.
    fn label_the_clients(&self) {
        assert!(self.admits(&self.pod_in("other"), KAFKA));
        self.run(&command("label namespace shop"));
    }

    #[track_caller]
    fn only_the_labelled_clients_are_left(&self) {
        for (namespace, is_admitted) in [("tidemark", true), ("shop", true), ("other", false)] {
            let pod = self.pod_in(namespace);
            assert_eq!(self.admits(&pod, KAFKA), is_admitted, "{namespace}");
            assert!(self.admits(&pod, METRICS), "{namespace}");
        }
    }

    /// No controller empties a namespace here, so one that was deleted stays `Terminating`.
    #[track_caller]
    fn keeps_the_namespace_and(&self, claim: &Value) {
        let namespace = self.get("namespace/tidemark");
        assert_eq!(namespace["status"]["phase"], "Active");
        assert_eq!(
            namespace["metadata"]["labels"]["pod-security.kubernetes.io/enforce"],
            "restricted"
        );
        assert_eq!(self.get("pvc/data-tidemark-0"), *claim);
    }
}

#[test]
fn neither_a_prune_nor_an_uninstall_takes_the_claim() {
    let upgrade = Upgrade::start();
    upgrade.run_before("kubectl apply -k deploy/cluster; kubectl apply -k deploy/");
    upgrade.kube.until_crds_are_served();
    kubectl(&upgrade.kube, ["create", "-f", "-"]).run_with(CLAIM.as_bytes());
    apply(&upgrade.kube, "orders", "{deletionPolicy: Delete}");
    let claim = upgrade.get("pvc/data-tidemark-0");

    upgrade.label_the_clients();
    // Before `deploy/cluster`, so no policy protects the namespace yet.
    let pruned = upgrade.run(PRUNE);
    assert!(!pruned.contains(" pruned"), "{pruned}");
    upgrade.keeps_the_namespace_and(&claim);
    upgrade.only_the_labelled_clients_are_left();

    upgrade.run(&command("apply -k deploy/cluster"));
    until("the API server to load the policy", TIMEOUT, || {
        let tried = upgrade.run("kubectl delete namespace tidemark --dry-run=server || true");
        tried.contains(DENIAL)
    });
    upgrade.run(PRUNE);
    // The namespace has the label of this selector, and is not among these manifests.
    let denied = upgrade.run(&format!("! {}", PRUNE.replace("deploy/", "deploy/cluster")));
    assert!(denied.contains(DENIAL), "{denied}");
    upgrade.keeps_the_namespace_and(&claim);

    upgrade.run("kubectl apply -k deploy/");
    let denied = upgrade.run("! kubectl delete -k deploy/");
    let unprotect = command("tidemark.dev/uninstall-");
    assert!(denied.contains(&unprotect), "{denied}");
    upgrade.keeps_the_namespace_and(&claim);
    let left = "kubectl -n tidemark get statefulsets,services,networkpolicies,roles,topics -o name";
    assert_eq!(upgrade.run(left), "topic.tidemark.dev/orders\n");

    // A deletion that is meant goes through, and so does that of any other namespace.
    upgrade.run("kubectl delete namespace other --wait=false");
    upgrade.run(&format!(
        "{} --wait=false",
        script("delete namespace tidemark").trim_end()
    ));
    assert_eq!(
        upgrade.get("namespace/tidemark")["status"]["phase"],
        "Terminating"
    );
    // Kubernetes must be able to finish a deletion that began without the label, or without the policy.
    upgrade.run(
        "kubectl label namespace tidemark tidemark.dev/uninstall=keep
        kubectl delete namespace tidemark --wait=false",
    );
}

#[test]
fn an_open_release_is_upgraded_only_with_its_ranges() {
    let upgrade = Upgrade::start();
    let install = command("helm install tidemark");
    upgrade.run_before(&format!(
        "{install} --set external.advertise=kafka.example.org:9094"
    ));
    assert!(upgrade.admits(&STRANGER, EXTERNAL));
    upgrade.label_the_clients();

    let plain = command("--reset-then-reuse-values --wait").replace(" --wait", "");
    let before = upgrade.get("networkpolicy/tidemark");
    let refused = upgrade.run(&format!("! {plain}"));
    assert!(refused.contains("external.sourceRanges"), "{refused}");
    assert_eq!(upgrade.get("networkpolicy/tidemark"), before);

    let step = script("--wait --reset-then-reuse-values");
    let notes = upgrade.run(&step);
    upgrade.only_the_labelled_clients_are_left();
    assert!(upgrade.admits(&OFFICE, EXTERNAL) && !upgrade.admits(&STRANGER, EXTERNAL));
    let service = &upgrade.get("service/tidemark-external")["spec"];
    assert_eq!(service["loadBalancerSourceRanges"], json!(["192.0.2.0/24"]));
    assert_eq!(service["externalTrafficPolicy"], "Local");

    let admit = notes.lines().find(|line| line.contains("kubectl label"));
    upgrade.run(
        &admit
            .expect("the notes admit a client")
            .replace("NAMESPACE", "other"),
    );
    assert!(upgrade.admits(&upgrade.pod_in("other"), KAFKA));
}

/// The example of 0.7.2 opens the Service itself, and turns the policy off.
#[test]
fn an_open_node_port_is_upgraded_only_with_the_policy() {
    let upgrade = Upgrade::start();
    let install = command("helm install tidemark");
    upgrade.run_before(&format!("{install} -f deploy/helm/tidemark/ci/outside.yaml"));
    upgrade.run(&command("label namespace shop"));
    let step = script("--wait --reset-then-reuse-values").replace("external.", "service.");
    let refused = upgrade.run(&format!("! {step}"));
    assert!(refused.contains("at '/networkPolicy/enabled'"), "{refused}");

    upgrade.run(&format!("{} --set networkPolicy.enabled=true", step.trim_end()));
    upgrade.only_the_labelled_clients_are_left();
    assert!(upgrade.admits(&OFFICE, KAFKA) && !upgrade.admits(&STRANGER, KAFKA));
    let service = &upgrade.get("service/tidemark")["spec"];
    assert_eq!(service["externalTrafficPolicy"], "Local");
    assert_eq!(service["ports"][0]["nodePort"], 30092);
}
