//! Two KafkaClusters for the same brokers, a tenant whose broker has their id, and CRDs of an earlier release.
use serde_json::{Value, json};

use crate::kafka_clusters::{cluster_ready, declare_cluster};
use crate::running::{
    NAMESPACE, Operator, TIMEOUT, apply, condition, delete, event, gone, install, kubectl, manifest, notes,
    ready, topic,
};
use crate::support::kafka::Kafka;
use crate::support::kcat::{kcat, produce};
use crate::support::kube::KubeApi;
use crate::support::process::Start;
use crate::support::tidemark::binary;
use crate::support::wait::{eventually, until};

/// Deletes at once, without a known reader.
const DELETE: &str = "deletionPolicy: Delete, readers: {whenNone: Allow}";

struct Site {
    operator: Operator,
    kafka: Kafka,
    kube: KubeApi,
}

impl Site {
    fn spec(kafka: &Kafka, more: &str) -> String {
        format!(
            "{{bootstrapServers: ['{}'], mode: Manage, poll: 1s, {more}}}",
            kafka.bootstrap()
        )
    }

    fn has(&self, topic: &str) -> bool {
        self.kafka.logs().join(format!("{topic}-0")).exists()
    }

    fn status(&self, cluster: &str) -> Value {
        cluster_ready(&self.kube, cluster, "True/Healthy")["status"].clone()
    }

    fn apply_in(&self, namespace: &str, name: &str, spec: &str) {
        self.kube.apply(&manifest(name, spec).replace(
            &format!("namespace: {NAMESPACE}}}\n"),
            &format!("namespace: {namespace}}}\n"),
        ));
    }

    /// With a KafkaCluster `own`.
    fn tenant(&self, namespace: &str, kafka: &Kafka, more: &str) {
        self.kube.kubectl(["create", "namespace", namespace]).run();
        self.kube.apply(&format!(
            "apiVersion: tidemark.dev/v1alpha1\nkind: KafkaCluster\nmetadata: {{name: own, namespace: {namespace}}}\nspec: {}\n",
            Self::spec(kafka, more)
        ));
    }

    #[track_caller]
    fn until_in(&self, namespace: &str, name: &str, wanted: &str) -> String {
        let get = self
            .kube
            .kubectl(["-n", namespace, "get", "topic", name, "-o", "json"]);
        eventually(&format!("{namespace}/{name} to be {wanted}"), TIMEOUT, || {
            let found: Value = serde_json::from_slice(&get.output().stdout).unwrap_or_default();
            let status = found["status"].to_string();
            if condition(&found, "Ready") == wanted {
                Ok(status)
            } else {
                Err(status)
            }
        })
    }

    /// Returns the overrides of a topic as Kafka's tool prints them.
    fn overrides(&self, topic: &str) -> String {
        self.kafka.configs(["--describe", "--topic", topic])
    }

    fn commit(&self, topic: &str, offset: &str) {
        self.groups(&format!(
            "--group billing --topic {topic} --reset-offsets --execute --to-offset {offset}"
        ));
    }

    fn groups(&self, arguments: &str) {
        let line = format!("--bootstrap-server {} {arguments}", self.kafka.bootstrap());
        self.kafka.tool(
            "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
            line.split(' '),
        );
    }
}

#[test]
#[ignore = "long: takes minutes"]
fn a_topic_has_one_owner_and_its_deletion_a_visible_end() {
    let (kube, kafka) = (KubeApi::start(), Kafka::start(&[]));
    install(&kube);
    let binding =
        "create clusterrolebinding all --clusterrole=tidemark-operator --serviceaccount=tidemark:tidemark";
    kube.kubectl(binding.split(' ')).run();
    declare_cluster(
        &kube,
        "old",
        &Site::spec(&kafka, "rules: [{topics: [ruled], minAge: 7d}]"),
    );
    declare_cluster(&kube, "new", &Site::spec(&kafka, ""));
    let rights = kube.kubeconfig_of_service_account(NAMESPACE, "tidemark");
    let operator = Operator::start_with(&kube, "off", rights, "operator", &["--all-namespaces"]);
    let mut site = Site {
        operator,
        kafka,
        kube,
    };
    an_overdue_deletion_says_why(&site);
    a_move_keeps_the_topic(&mut site);
    a_tenant_gains_nothing_by_an_id(&site);
    a_namespace_with_its_cluster_goes(&site);
    until("the deletion and its event", TIMEOUT, || {
        let is_end = |note: &String| note.starts_with("deletionDelay is over: ");
        notes(&site.kube, "late", "Deleted").iter().any(is_end) && !site.has("late")
    });
    until("the row to go", TIMEOUT, || {
        site.status("old")["overdueDeletions"].is_null()
    });
    a_min_age_is_compared_across_a_restart(&mut site);
    a_gone_group_outlasts_its_topics(&mut site);
    a_deleted_cluster_reports_its_pending_deletions(&site);
    a_forbidden_tenant_keeps_its_topic(&mut site);
    old_crds_lift_no_block(&mut site);
}

/// It leaves the deletion of `late` to go on.
fn an_overdue_deletion_says_why(site: &Site) {
    let kube = &site.kube;
    apply(
        kube,
        "late",
        "{clusterRef: {name: old}, deletionPolicy: Delete, deletionDelay: 1s}",
    );
    ready(kube, "late", "True/Applied");
    produce(site.kafka.bootstrap(), "late", 0, &["a", "b"].map(str::to_owned));
    site.commit("late", "1");
    kube.kubectl(["create", "namespace", "guest"]).run();
    site.apply_in("guest", "late", "{clusterRef: {name: old, namespace: tidemark}}");
    site.until_in("guest", "late", "False/NotAuthorized");
    delete(kube, "late");
    let note = event(kube, "late", "DeletionHeld");
    assert!(
        note.contains("billing") && note.contains("apply Topic tidemark/late again"),
        "{note}"
    );
    let plugin = kube.home().join("kubectl-tidemark");
    std::os::unix::fs::symlink(binary(), &plugin).unwrap();
    let status = Start::new("plugin", plugin)
        .env("KUBECONFIG", kube.kubeconfig())
        .args(["status", "-n", NAMESPACE]);
    eventually("its row", TIMEOUT, || {
        let table = status.run();
        table
            .lines()
            .any(|row| row.starts_with("late") && row.ends_with("SlowReader"))
            .then_some(())
            .ok_or(table)
    });
    site.commit("late", "2");
}

fn a_move_keeps_the_topic(site: &mut Site) {
    let kube = &site.kube;
    apply(
        kube,
        "first",
        &format!("{{clusterRef: {{name: old}}, topicName: moved, minAge: 5d, {DELETE}}}"),
    );
    let id = ready(kube, "first", "True/Applied")["status"]["topicId"].clone();
    let second = |more: &str| {
        format!("{{clusterRef: {{name: new}}, topicName: moved, config: {{retention.ms: 1h}}, {more}}}")
    };
    apply(kube, "second", &second("adopt: true"));
    assert!(
        ready(kube, "second", "False/Conflict")
            .to_string()
            .contains("tidemark/first")
    );
    site.operator.kill();
    site.operator.start_again();
    apply(kube, "second", &second("adopt: true, partitions: 1"));
    ready(kube, "second", "False/Conflict");
    assert_eq!(topic(kube, "first")["status"]["retention"], "7d");
    delete(kube, "first");
    gone(kube, "first");
    assert_eq!(ready(kube, "second", "True/Applied")["status"]["topicId"], id);
    assert!(event(kube, "second", "MinAgeWeakened").contains("5d"));

    // The rules of one hold on the other, and an adoption ends the other's pending deletion.
    apply(
        kube,
        "ruled",
        &format!("{{clusterRef: {{name: old}}, deletionDelay: 1d, {DELETE}}}"),
    );
    ready(kube, "ruled", "True/Applied");
    kubectl(kube, ["delete", "topic", "ruled"]).run();
    apply(kube, "heir", "{clusterRef: {name: new}, topicName: ruled}");
    assert!(
        ready(kube, "heir", "False/Conflict")
            .to_string()
            .contains("set spec.adopt")
    );
    assert!(site.status("old")["pendingDeletions"]["ruled"].is_object());
    apply(
        kube,
        "heir",
        "{clusterRef: {name: new}, topicName: ruled, adopt: true}",
    );
    ready(kube, "heir", "True/Applied");
    apply(
        kube,
        "heir",
        "{clusterRef: {name: new}, topicName: ruled, config: {retention.ms: 1d}}",
    );
    ready(kube, "heir", "False/BelowMinAge");
    assert!(site.status("old")["pendingDeletions"]["ruled"].is_null());
}

/// The operator starts without the right to list the Topics of `away`, where a topic of the shared brokers has its owner.
fn a_forbidden_tenant_keeps_its_topic(site: &mut Site) {
    let kube = &site.kube;
    let run = |line: &str| kube.kubectl(line.split(' ')).run();
    run("create namespace away");
    declare_cluster(
        kube,
        "shared",
        &Site::spec(&site.kafka, "topicsFrom: [away, tidemark]"),
    );
    site.apply_in(
        "away",
        "theirs",
        "{clusterRef: {name: shared, namespace: tidemark}}",
    );
    site.until_in("away", "theirs", "True/Applied");
    until("the record of the owner", TIMEOUT, || {
        site.status("shared")["topicOwners"]["theirs"] == "away/theirs"
    });
    site.operator.stop();
    run("delete clusterrolebinding all");
    let may_list = "auth can-i list topics -n away --as=system:serviceaccount:tidemark:tidemark";
    until("the right to end", TIMEOUT, || {
        kube.kubectl(may_list.split(' '))
            .output()
            .stdout
            .starts_with(b"no")
    });
    // Through the owner's KafkaCluster, and through another one for the same brokers.
    declare_cluster(kube, "beside", &Site::spec(&site.kafka, ""));
    for name in ["shared", "beside"] {
        apply(
            kube,
            name,
            &format!("{{clusterRef: {{name: {name}}}, topicName: theirs, adopt: true}}"),
        );
    }
    let rights = kube.kubeconfig_of_service_account(NAMESPACE, "tidemark");
    let mut listing = Operator::start_with(kube, "off", rights, "listing", &["--namespace", "away"]);
    let message = |name| site.until_in(NAMESPACE, name, "False/Conflict");
    for name in ["shared", "beside"] {
        assert!(message(name).contains("may not list the Topics of namespace away"));
    }
    run("create clusterrolebinding all --clusterrole=tidemark-operator --serviceaccount=tidemark:tidemark");
    until("the owner to be listed", TIMEOUT, || {
        !message("shared").contains("may not list")
    });
    assert_eq!(site.status("shared")["topicOwners"]["theirs"], "away/theirs");
    run("-n tidemark delete topic/shared topic/beside");
    run("-n away delete topic/theirs");
    run("-n tidemark delete kafkacluster/shared kafkacluster/beside");
    listing.stop();
    site.operator.start_again();
}

fn a_tenant_gains_nothing_by_an_id(site: &Site) {
    let (kube, theirs) = (&site.kube, Kafka::start(&[]));
    site.tenant("tenant", &theirs, "rules: [{topics: [wanted], minAge: 5d}]");
    site.apply_in("tenant", "wanted", "{clusterRef: {name: own}}");
    site.until_in("tenant", "wanted", "True/Applied");
    apply(
        kube,
        "wanted",
        &format!("{{clusterRef: {{name: old}}, config: {{retention.ms: 1h}}, deletionDelay: 1s, {DELETE}}}"),
    );
    ready(kube, "wanted", "True/Applied");
    delete(kube, "wanted");
    until("the topic to go", TIMEOUT, || !site.has("wanted"));
    site.until_in("tenant", "wanted", "True/Applied");
    kube.kubectl(["-n", "tenant", "delete", "topics,kafkaclusters", "--all"])
        .run();
}

/// No controller empties a namespace here, so the test does.
fn a_namespace_with_its_cluster_goes(site: &Site) {
    site.tenant("team", &site.kafka, "");
    site.apply_in("team", "taken", "{clusterRef: {name: own}, topicName: moved}");
    assert!(
        !site
            .until_in("team", "taken", "False/Conflict")
            .contains("second")
    );
    for (name, delay) in [("delayed", "deletionDelay: 1d,"), ("prompt", "")] {
        site.apply_in(
            "team",
            name,
            &format!("{{clusterRef: {{name: own}}, {delay} {DELETE}}}"),
        );
        site.until_in("team", name, "True/Applied");
    }
    site.kube
        .kubectl(["delete", "namespace", "team", "--wait=false"])
        .run();
    for kind in ["kafkaclusters", "topics"] {
        site.kube
            .kubectl(["-n", "team", "delete", kind, "--all", "--timeout=120s"])
            .run();
    }
    assert!(site.has("delayed") && site.has("prompt") && site.has("moved"));
}

fn a_min_age_is_compared_across_a_restart(site: &mut Site) {
    let kube = &site.kube;
    for name in ["edited", "left"] {
        apply(kube, name, "{clusterRef: {name: new}, minAge: 5d}");
        until("minAge to be stored", TIMEOUT, || {
            site.status("new")["topicMinAges"][name].is_number()
                && topic(kube, name)["status"]["remembered"]["minAgeMs"].is_number()
        });
    }
    site.operator.kill();
    apply(kube, "edited", "{clusterRef: {name: new}, minAge: 1d}");
    delete(kube, "left");
    apply(
        kube,
        "adopter",
        "{clusterRef: {name: new}, topicName: left, adopt: true}",
    );
    site.operator.start_again();
    for name in ["edited", "adopter"] {
        assert!(event(kube, name, "MinAgeWeakened").contains("5d"));
        ready(kube, name, "True/Applied");
    }
}

/// A group that is deleted while no operator runs looks as if its offsets had expired.
fn a_gone_group_outlasts_its_topics(site: &mut Site) {
    let kube = &site.kube;
    let spec = |limit: &str| {
        format!(
            "{{clusterRef: {{name: new}}, readers: {{whenNone: Allow}}, config: {{retention.ms: {limit}}}}}"
        )
    };
    let is_stored_as = |site: &Site, state: &str| {
        site.status("new")["topicReaders"]["kept"]["positions"][0]["standing"] == state
    };
    apply(kube, "kept", &spec("7d"));
    ready(kube, "kept", "True/Applied");
    delete(kube, "kept");
    gone(kube, "kept");
    produce(site.kafka.bootstrap(), "kept", 0, &["a", "b"].map(str::to_owned));
    let read = "-G slow -X auto.offset.reset=earliest -c 1 kept";
    kcat(site.kafka.bootstrap(), read.split(' ')).run();
    until("the position to be stored", TIMEOUT, || {
        is_stored_as(site, "Committed")
    });
    site.operator.kill();
    let typo = json!({"status": {"topicReaders": {"kept": {"positions": "slow"}}}}).to_string();
    let patch = "patch kafkacluster new --subresource=status --type=merge -p";
    let refusal = kubectl(kube, patch.split(' ').chain([&*typo])).output().stderr;
    let refusal = String::from_utf8(refusal).unwrap();
    assert!(refusal.contains("must be of type array"), "{refusal}");
    site.groups("--delete --group slow");
    // The second time, the Topic goes with its status while no operator runs.
    for _ in 0..2 {
        apply(kube, "kept", &spec("1s"));
        site.operator.start_again();
        let status = site.until_in(NAMESPACE, "kept", "False/SlowReader");
        assert!(status.contains("group slow is gone"), "{status}");
        until("the gone group to be copied", TIMEOUT, || {
            is_stored_as(site, "Vanished")
        });
        site.operator.kill();
        delete(kube, "kept");
        gone(kube, "kept");
    }
    site.operator.start_again();
}

fn a_deleted_cluster_reports_its_pending_deletions(site: &Site) {
    let kube = &site.kube;
    declare_cluster(kube, "brief", &Site::spec(&site.kafka, ""));
    apply(
        kube,
        "spared",
        &format!("{{clusterRef: {{name: brief}}, deletionDelay: 1d, {DELETE}}}"),
    );
    ready(kube, "spared", "True/Applied");
    kubectl(kube, ["delete", "topic", "spared"]).run();
    kubectl(kube, ["delete", "kafkacluster", "brief"]).run();
    for name in ["spared", "brief"] {
        assert!(event(kube, name, "DeletionCancelled").contains("topic spared stays"));
    }
    assert!(site.has("spared"));
}

/// Leaves the Topic `clamped` between the former 8 days and the declared second, and the Topic `raised` at a day.
fn declare_what_needs_a_raise(site: &Site) {
    let kube = &site.kube;
    let spec = |limit: &str| {
        format!(
            "{{clusterRef: {{name: new}}, config: {{retention.ms: {limit}}}, readers: {{onLoss: Clamp}}}}"
        )
    };
    for (name, limit) in [("raised", "1d"), ("clamped", "8d")] {
        apply(kube, name, &spec(limit));
        ready(kube, name, "True/Applied");
    }
    produce(
        site.kafka.bootstrap(),
        "clamped",
        0,
        &["a", "b"].map(str::to_owned),
    );
    site.commit("clamped", "1");
    apply(kube, "clamped", &spec("1s"));
    assert_ne!(
        ready(kube, "clamped", "False/Clamped")["status"]["retention"],
        "8d"
    );
}

fn only_raises_are_applied(site: &Site) {
    apply(
        &site.kube,
        "raised",
        "{clusterRef: {name: new}, config: {retention.ms: 2d, retention.bytes: 1Gi}}",
    );
    until("two raises", TIMEOUT, || {
        site.operator.log().matches("limits are raised").count() >= 2
    });
    assert!(site.overrides("clamped").contains("retention.ms=691200000"));
    let raised = site.overrides("raised");
    assert!(
        raised.contains("retention.ms=172800000") && !raised.contains("retention.bytes"),
        "{raised}"
    );
}

fn old_crds_lift_no_block(site: &mut Site) {
    declare_what_needs_a_raise(site);
    let kube = &site.kube;
    apply(
        kube,
        "guarded",
        "{clusterRef: {name: new}, config: {retention.ms: 7d}, minAge: 7d}",
    );
    ready(kube, "guarded", "True/Applied");
    apply(
        kube,
        "guarded",
        "{clusterRef: {name: new}, config: {retention.ms: 1h}, minAge: 7d}",
    );
    let blocked = ready(kube, "guarded", "False/BelowMinAge");
    let not_ready = r#"tidemark_operator_topics{ready="False",reason="OutdatedCrds"}"#;
    for (kind, field) in [("topics", "minAge"), ("kafkaclusters", "rules")] {
        let spec = "/spec/versions/0/schema/openAPIV3Schema/properties/spec";
        let patch = json!([
            {"op": "remove", "path": format!("{spec}/properties/{field}")},
            {"op": "add", "path": format!("{spec}/x-kubernetes-validations"), "value": []},
        ]);
        kube.kubectl([
            "patch",
            "crd",
            &format!("{kind}.tidemark.dev"),
            "--type=json",
            "-p",
            &patch.to_string(),
        ])
        .run();
        if field == "minAge" {
            site.operator.kill();
            site.operator.spawn_again();
        }
        until("the alert", TIMEOUT, || site.operator.metric(not_ready) > 0.0);
        assert!(site.operator.log().contains(&format!("spec.{field}")));
        event(kube, "guarded", "OutdatedCrds");
        // A process that was ready before the CRDs changed stays so.
        assert_eq!(site.operator.is_ready(), field != "minAge");
        if field == "minAge" {
            only_raises_are_applied(site);
        }
        install(kube);
        site.operator.wait_until_ready();
        until("the operator to go on", TIMEOUT, || {
            site.operator.metric(not_ready) < 1.0
        });
        let now = ready(kube, "guarded", "False/BelowMinAge");
        assert_eq!(
            (&now["spec"], &now["status"]["retention"]),
            (&blocked["spec"], &json!("7d"))
        );
    }
}
