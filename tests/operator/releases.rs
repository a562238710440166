//! Topics and KafkaClusters as the operator of a release left them: this build's CRDs keep every field, and
//! its operator reconciles them.
use std::path::Path;

use k8s_openapi::jiff::Timestamp;
use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use kafka_protocol::messages::{CreateTopicsRequest, FindCoordinatorRequest, TopicName};
use serde_json::{Value, json};
use tidemark_core::names::format_id;
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_protocol::client::{Client, ClientRecord};

use crate::running::{NAMESPACE, TIMEOUT, apply, condition, delete, gone, kubectl, pause, ready, topic};
use crate::support::kafka::Kafka;
use crate::support::kube::KubeApi;
use crate::support::ports::free_port;
use crate::support::process::ProcessGuard;
use crate::support::releases::{
    Build, RESOURCES, WIDE_GROUPS, commit_as_monthly, create_wide, delete_monthly, read_resources, recording,
    records, values, write_resources,
};
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, request};
use crate::support::wait::{eventually, until};

const DAY_MS: i64 = 86_400_000;
const BELOW_MIN_AGE: &str = "False/BelowMinAge";

#[test]
fn stored_resources_are_kept_whole_and_reconciled() {
    let (kube, kafka) = (KubeApi::start(), Kafka::start(&[]));
    kube.kubectl(["create", "namespace", NAMESPACE]).run();
    if let Some((build, folder)) = recording() {
        return record(&build, &kube, &kafka, &folder.join(RESOURCES));
    }
    let build = Build::current();
    install_crds(&build, &kube);
    let mut stored: Vec<Value> = Vec::new();
    for file in records(RESOURCES) {
        let release = file.parent().and_then(Path::file_name).unwrap().to_string_lossy();
        // Names get the release as a suffix, so that those of all releases fit into one namespace.
        let text = read_resources(&file).replace("-stored", &format!("-{release}"));
        let text = with_new_topic_ids(text.replace("BOOTSTRAP", kafka.bootstrap()), &kafka);
        stored.extend(serde_json::from_str::<Vec<Value>>(&text).unwrap());
    }
    for resource in &stored {
        let kept = restore(&kube, resource);
        let mut lost = &values("", resource) - &values("", &kept);
        // kubectl writes its own annotation anew.
        lost.retain(|fact| !fact.contains("last-applied-configuration") && !fact.ends_with(" = null"));
        assert!(lost.is_empty(), "{lost:#?}");
    }

    // Storage is empty, so a Topic that is reconciled gets a topic with another id.
    let home = TempDir::new("release");
    let engine = Tidemark::engine(home.path(), &[]);
    let is_below_min_age = |resource: &Value| condition(resource, "Ready") == BELOW_MIN_AGE;
    // A change can only be blocked on a topic that exists.
    for resource in stored.iter().filter(|resource| is_below_min_age(resource)) {
        let bootstrap = match resource["spec"]["clusterRef"] {
            Value::Null => engine.bootstrap(),
            _ => kafka.bootstrap(),
        };
        create(bootstrap, resource["metadata"]["name"].as_str().unwrap());
    }
    let probes = format!("127.0.0.1:{}", free_port());
    let _operator = start_operator(&build, &kube, &engine, &probes);
    let is_active =
        |resource: &&Value| resource["kind"] == "Topic" && condition(resource, "Paused") != "True/Paused";
    for resource in stored.iter().filter(is_active) {
        eventually("a stored Topic to be reconciled", TIMEOUT, || {
            let now = topic(&kube, resource["metadata"]["name"].as_str().unwrap());
            let is_new = now["status"]["topicId"] != resource["status"]["topicId"];
            let is_reconciled = if is_below_min_age(resource) {
                is_below_min_age(&now) && now["status"]["retention"] == "7d"
            } else {
                condition(&now, "Ready") == "True/Applied"
            };
            (is_new && is_reconciled).then_some(()).ok_or(now)
        });
    }
    for cluster in &stored {
        for (name, deletion) in pending_deletions(cluster) {
            let cluster = cluster["metadata"]["name"].as_str().unwrap();
            is_pending_until_reverted(&kube, &probes, cluster, name, deletion);
        }
        for (name, _) in gone_readers(cluster) {
            the_gone_group_blocks_the_next_topic(&kube, &cluster["metadata"]["name"], name);
        }
    }
}

/// The positions that a KafkaCluster has kept of a deleted Topic.
fn gone_readers(resource: &Value) -> impl Iterator<Item = (&String, &Value)> {
    let topics = resource["status"]["topicReaders"]
        .as_object()
        .into_iter()
        .flatten();
    topics.filter(|(name, _)| name.starts_with("expired-"))
}

fn the_gone_group_blocks_the_next_topic(kube: &KubeApi, cluster: &Value, name: &str) {
    let spec = json!({"clusterRef": {"name": cluster}, "config": {"retention.ms": "1d"}});
    apply(kube, name, &spec.to_string());
    let blocked = ready(kube, name, "False/SlowReader").to_string();
    assert!(blocked.contains("group monthly is gone"), "{blocked}");
}

fn pending_deletions(resource: &Value) -> impl Iterator<Item = (&String, &Value)> {
    resource["status"]["pendingDeletions"]
        .as_object()
        .into_iter()
        .flatten()
}

/// Creates the topics of the pending deletions and gone readers in a record. Both end if their topic has another
/// id, and only brokers choose ids, so the record is returned with the new ones.
fn with_new_topic_ids(mut record: String, kafka: &Kafka) -> String {
    let resources: Vec<Value> = serde_json::from_str(&record).unwrap();
    for (name, deletion) in resources.iter().flat_map(pending_deletions) {
        let recorded_id = deletion["remembered"]["declaredTopicId"].as_str().unwrap();
        record = record.replace(recorded_id, &create(kafka.bootstrap(), name));
    }
    for (name, readers) in resources.iter().flat_map(gone_readers) {
        let recorded_id = readers["topicId"].as_str().unwrap();
        record = record.replace(recorded_id, &create(kafka.bootstrap(), name));
    }
    record
}

/// Once the delay is over, `billing` keeps the topic, so this holds on any date.
fn is_pending_until_reverted(kube: &KubeApi, probes: &str, cluster: &str, name: &str, stored: &Value) {
    let pending = || {
        let cluster = kubectl(kube, ["get", "kafkacluster", cluster, "-o", "json"]).run();
        serde_json::from_str::<Value>(&cluster).unwrap()["status"]["pendingDeletions"][name].clone()
    };
    let due: Timestamp = stored["dueTime"].as_str().unwrap().parse().unwrap();
    let series = format!(
        r#"tidemark_deletion_due_timestamp_seconds{{cluster="{NAMESPACE}/{cluster}",topic="{name}"}} {}"#,
        due.as_second()
    );
    until(&series, TIMEOUT, || {
        request(probes, "GET", "/metrics", None, None).is_ok_and(|reply| reply.body.contains(&series))
    });
    let now = pending();
    for field in ["owner", "uid", "dueTime", "readers"] {
        assert_eq!(now[field], stored[field], "{field}");
    }

    let spec = json!({"clusterRef": {"name": cluster}, "config": {"retention.ms": "7d"}});
    apply(kube, name, &spec.to_string());
    assert_eq!(
        ready(kube, name, "True/Applied")["status"]["topicId"],
        stored["remembered"]["declaredTopicId"]
    );
    assert_eq!(pending(), Value::Null);
}

/// Creates a resource with its status; returns what the API server has then.
fn restore(kube: &KubeApi, resource: &Value) -> Value {
    let send = |verb: &[&str], object: &Value| -> Value {
        let kubectl = kube.kubectl(verb.iter().copied()).args(["-f", "-", "-o", "json"]);
        serde_json::from_str(&kubectl.run_with(object.to_string().as_bytes())).unwrap()
    };
    send(&["create"], resource);
    let status = json!({"apiVersion": resource["apiVersion"], "kind": resource["kind"],
        "status": resource["status"],
        "metadata": {"name": resource["metadata"]["name"], "namespace": NAMESPACE}});
    // As the operator of the release wrote it: a condition can be removed only by its field manager.
    let manager = "--field-manager=tidemark-operator";
    send(
        &["apply", "--server-side", "--subresource=status", manager],
        &status,
    )
}

/// Returns the names of the CRDs.
fn install_crds(build: &Build, kube: &KubeApi) -> Vec<String> {
    let crds = build.tidemark(["crd"]).run();
    let applied = kube.kubectl(["apply", "--server-side", "-f", "-", "-o", "name"]);
    let applied = applied.run_with(crds.as_bytes());
    kube.until_crds_are_served();
    applied
        .lines()
        .filter_map(|line| Some(line.split_once('/')?.1.to_owned()))
        .collect()
}

fn start_operator(build: &Build, kube: &KubeApi, engine: &Tidemark, probes: &str) -> ProcessGuard {
    build
        .tidemark([
            "operator",
            "--namespace",
            NAMESPACE,
            "--lease-namespace",
            NAMESPACE,
        ])
        .args([
            "--identity",
            "operator",
            "--control",
            &format!("http://{}", engine.control()),
        ])
        .args(["--probes", probes])
        .env("KUBECONFIG", kube.kubeconfig())
        .spawn(kube.home())
}

fn record(build: &Build, kube: &KubeApi, kafka: &Kafka, file: &Path) {
    let crds = install_crds(build, kube);
    let home = TempDir::new("release");
    let engine = Tidemark::engine_by(build.tidemark(["engine"]), home.path(), &[]);
    let mut operator = start_operator(build, kube, &engine, &format!("127.0.0.1:{}", free_port()));
    let overrides = "{partitions: 3, deletionPolicy: Delete, \
        config: {retention.ms: 30d, retention.bytes: 2Gi}, \
        partitionConfig: [{partition: 1, config: {retention.ms: 20d}}], \
        readers: {headroom: 20m, required: [billing], ignored: [{group: 'tmp-*', reason: ad hoc}]}}";
    apply(kube, "orders-stored", overrides);
    ready(kube, "orders-stored", "True/Applied");
    lower(
        kube,
        engine.bootstrap(),
        "blocked-stored",
        json!({}),
        "SlowReader",
    );
    lower(
        kube,
        engine.bootstrap(),
        "clamped-stored",
        json!({"readers": {"onLoss": "Clamp"}}),
        "Clamped",
    );
    for (name, on_loss, reason) in [
        ("split-blocked-stored", "Refuse", "SlowReader"),
        ("split-clamped-stored", "Clamp", "Clamped"),
    ] {
        let spec = json!({"partitions": 2, "readers": {"onLoss": on_loss}, "partitionConfig": [
            {"partition": 1, "config": {"retention.ms": "20d", "retention.bytes": "2Gi", "segment.ms": "1h"}}]});
        lower(kube, engine.bootstrap(), name, spec, reason);
    }
    lower(kube, engine.bootstrap(), "paused-stored", json!({}), "SlowReader");
    pause(kube, "paused-stored", true);
    until("the pause", TIMEOUT, || {
        condition(&topic(kube, "paused-stored"), "Paused") == "True/Paused"
    });
    let aged = json!({"minAge": "5d", "readers": {"onLoss": "Allow"},
        "deletionPolicy": "Delete", "deletionDelay": "24h"});
    lower(kube, engine.bootstrap(), "aged-stored", aged, "BelowMinAge");
    if crds.iter().any(|crd| crd.starts_with("kafkaclusters")) {
        let cluster = json!({"apiVersion": "tidemark.dev/v1alpha1", "kind": "KafkaCluster",
            "metadata": {"name": "prod-stored", "namespace": NAMESPACE},
            "spec": {"bootstrapServers": [kafka.bootstrap()], "mode": "Manage", "poll": "1s",
                "rules": [{"topics": ["ruled-*"], "minAge": "5d", "readers": {"required": ["billing"]}}]}});
        kube.apply(&cluster.to_string());
        let spec = json!({"clusterRef": {"name": "prod-stored"}, "readers": {"onLoss": "Clamp"}});
        lower(kube, kafka.bootstrap(), "on-kafka-stored", spec, "Clamped");
        let spec = json!({"clusterRef": {"name": "prod-stored"}, "trim": {"olderThan": "12h"}});
        let wide = create_wide(kafka.bootstrap(), "wide-stored", WIDE_GROUPS);
        tokio::runtime::Runtime::new().unwrap().block_on(wide);
        apply(kube, "wide-stored", &spec.to_string());
        lower(kube, kafka.bootstrap(), "trimmed-stored", spec, "SlowReader");
        until("the positions to be stored", TIMEOUT, || {
            topic(kube, "trimmed-stored")["status"]["remembered"]["positions"].is_array()
                && topic(kube, "wide-stored")["status"]["remembered"]["positionBounds"].is_array()
        });
        let spec = json!({"clusterRef": {"name": "prod-stored"}, "readers": {"onLoss": "Allow"}});
        lower(kube, kafka.bootstrap(), "ruled-stored", spec, "BelowMinAge");
        let spec = json!({"clusterRef": {"name": "prod-stored"}, "config": {"retention.ms": "7d"},
            "readers": {"required": ["billing"]}, "deletionPolicy": "Delete", "deletionDelay": "365d"});
        apply(kube, "delayed-stored", &spec.to_string());
        ready(kube, "delayed-stored", "True/Applied");
        fill(kafka.bootstrap(), "delayed-stored");
        delete(kube, "delayed-stored");
        gone(kube, "delayed-stored");

        let runtime = tokio::runtime::Runtime::new().unwrap();
        create(kafka.bootstrap(), "expired-stored");
        runtime.block_on(commit_as_monthly(kafka.bootstrap(), "expired-stored"));
        let spec = json!({"clusterRef": {"name": "prod-stored"}, "config": {"retention.ms": "1d"}});
        apply(kube, "expired-stored", &spec.to_string());
        until("the position to be stored", TIMEOUT, || {
            topic(kube, "expired-stored")["status"]["remembered"]
                .to_string()
                .contains("monthly")
        });
        operator.stop();
        runtime.block_on(delete_monthly(kafka.bootstrap()));
        operator = start_operator(build, kube, &engine, &format!("127.0.0.1:{}", free_port()));
        until("the gone group to be copied", TIMEOUT, || {
            let readers = "jsonpath={.status.topicReaders}";
            kubectl(kube, ["get", "kafkacluster", "prod-stored", "-o", readers])
                .run()
                .contains("Vanished")
        });
        delete(kube, "expired-stored");
        gone(kube, "expired-stored");
    }
    operator.stop();

    let list = kubectl(kube, ["get", &crds.join(","), "-o", "json"]).run();
    let mut list: Value = serde_json::from_str(&list.replace(kafka.bootstrap(), "BOOTSTRAP")).unwrap();
    for resource in list["items"].as_array_mut().unwrap() {
        let metadata = resource["metadata"].as_object_mut().unwrap();
        // The API server sets these anew.
        metadata.retain(|field, _| {
            !["creationTimestamp", "generation", "resourceVersion", "uid"].contains(&&**field)
        });
    }
    write_resources(file, &list["items"]);
}

/// Lowers a Topic from a week to a day while `billing` has not read records that are two days old.
fn lower(kube: &KubeApi, bootstrap: &str, name: &str, mut spec: Value, reason: &str) {
    spec["config"] = json!({"retention.ms": "7d"});
    apply(kube, name, &spec.to_string());
    ready(kube, name, "True/Applied");
    fill(bootstrap, name);
    spec["config"] = json!({"retention.ms": "1d"});
    apply(kube, name, &spec.to_string());
    ready(kube, name, &format!("False/{reason}"));
}

/// Creates a topic that keeps records for a week, and fills it. Returns its id.
fn create(bootstrap: &str, name: &str) -> String {
    let week = CreatableTopicConfig::default()
        .with_name("retention.ms".into())
        .with_value(Some((7 * DAY_MS).to_string().into()));
    let topic = CreatableTopic::default()
        .with_name(TopicName(name.to_owned().into()))
        .with_num_partitions(1)
        .with_replication_factor(1)
        .with_configs(vec![week]);
    let request = CreateTopicsRequest::default().with_topics(vec![topic]);
    let created = tokio::runtime::Runtime::new().unwrap().block_on(async {
        let mut client = Client::connect(bootstrap, "app").await.unwrap();
        client.call(7, &request).await.unwrap().topics.remove(0)
    });
    assert_eq!(created.error_code, 0, "{name}");
    fill(bootstrap, name);
    format_id(created.topic_id)
}

/// Produces ten records that are two days old, of which `billing` has read three.
fn fill(bootstrap: &str, name: &str) {
    let batch = vec![ClientRecord::new(SystemClock::new().wall_ms() - 2 * DAY_MS, "unread"); 10];
    let runtime = tokio::runtime::Runtime::new().unwrap();
    eventually("a leader and a coordinator", TIMEOUT, || {
        runtime.block_on(async {
            let mut client = Client::connect(bootstrap, "app").await?;
            // The first search for a group's coordinator creates it.
            let search = FindCoordinatorRequest::default().with_key("billing".into());
            client.call(3, &search).await?;
            client.produce(name, 0, &batch).await?;
            client.commit("billing", name, 0, 3).await
        })
    });
}
