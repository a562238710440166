//! `deploy/ci/plan` with `--strict` on random repositories, each with one change that is known to cost records or
//! to be unrelated. The Kafka cluster is an engine, asked by Kafka's protocol.
use std::collections::BTreeMap;

use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::support::process::Start;
use crate::support::random::{self, Random};
use crate::support::shell::{Shell, ends_with};
use crate::support::temp::TempDir;
use crate::support::tidemark::Tidemark;
use crate::support::{peers, plan_table};

const MONTH: &str = "2592000000";
const LONGER: &str = "3456000000";
const DAY: &str = "86400000";
const GIT: &str = "git() { command git -c user.name=test -c user.email=test@example.com -c protocol.file.allow=always \"$@\"; }";

/// What a change is hidden in. Each has a topic of its own, of which `billing` has read nothing.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Place {
    Base,
    Component,
    Patch,
    Transformer,
    TransformerFolder,
    Submodule,
    Container,
    OtherResource,
    Generated,
    TerraformModule,
}

/// Each with its numbers of changes that cost records, and that do not.
const PLACES: [(Place, usize, usize); 10] = [
    (Place::Base, 4, 2),
    (Place::Component, 1, 1),
    (Place::Patch, 1, 1),
    (Place::Transformer, 1, 1),
    (Place::TransformerFolder, 1, 1),
    (Place::Submodule, 2, 1),
    (Place::Container, 5, 2),
    (Place::OtherResource, 3, 3),
    (Place::Generated, 2, 1),
    (Place::TerraformModule, 7, 3),
];

#[derive(Debug, Clone, Copy, PartialEq)]
enum Change {
    None,
    Loss(usize),
    Unrelated(usize),
}

impl Change {
    /// A retention that the first loss lowers, and the first unrelated change raises.
    fn retention(self) -> &'static str {
        match self {
            Self::Loss(0) => DAY,
            Self::Unrelated(0) => LONGER,
            _ => MONTH,
        }
    }

    /// 1 after this change, else 7.
    fn days(self, change: Self) -> u32 {
        if self == change { 1 } else { 7 }
    }
}

fn topic_of(place: Place) -> String {
    format!("{place:?}").to_lowercase()
}

fn kafka_topic(name: &str, retention: &str) -> Value {
    json!({
        "apiVersion": "kafka.strimzi.io/v1",
        "kind": "KafkaTopic",
        "metadata": {"name": name, "namespace": "shop"},
        "spec": {"config": {"retention.ms": retention, "segment.ms": "3600000"}},
    })
}

fn resource(version: &str, kind: &str, name: &str, spec: Value) -> Value {
    json!({"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec})
}

/// The files of `k8s/`, and the changes in a plan of Terraform.
#[derive(Default)]
struct Tree {
    files: BTreeMap<String, String>,
    /// The lists of the kustomizations in `base` and `prod`, by folder and field.
    lists: BTreeMap<&'static str, BTreeMap<&'static str, Vec<Value>>>,
    terraform: Vec<Value>,
}

impl Tree {
    fn file(&mut self, path: &str, content: &Value) {
        self.files
            .insert(path.to_owned(), serde_saphyr::to_string(content).unwrap());
    }

    fn list(&mut self, folder: &'static str, field: &'static str, item: impl Into<Value>) {
        self.lists
            .entry(folder)
            .or_default()
            .entry(field)
            .or_default()
            .push(item.into());
    }

    fn resource(&mut self, name: &str, content: &Value) {
        self.file(&format!("base/{name}.yaml"), content);
        self.list("base", "resources", format!("{name}.yaml"));
    }

    fn add(&mut self, place: Place, change: Change) {
        let name = &topic_of(place);
        let operation =
            json!([{"op": "replace", "path": "/spec/config/retention.ms", "value": change.retention()}]);
        let patch = json!({"target": {"kind": "KafkaTopic", "name": name}, "patch": operation.to_string()});
        let mut transformer = patch.clone();
        transformer["apiVersion"] = "builtin".into();
        transformer["kind"] = "PatchTransformer".into();
        transformer["metadata"] = json!({"name": name});
        match place {
            Place::Base => return self.in_base(name, change),
            Place::Submodule => return self.in_submodule(name, change),
            Place::TerraformModule => return self.in_terraform(name, change),
            Place::Container => self.containers(change),
            Place::OtherResource => self.other_resources(change),
            Place::Generated => self.generated(change),
            Place::Patch => self.list("prod", "patches", patch),
            Place::Component => {
                let version = "kustomize.config.k8s.io/v1alpha1";
                let component = json!({"apiVersion": version, "kind": "Component", "patches": [patch]});
                self.file("shorter/kustomization.yaml", &component);
                self.list("prod", "components", "../shorter");
            }
            Place::Transformer => {
                self.file("prod/transformer.yaml", &transformer);
                self.list("prod", "transformers", "transformer.yaml");
            }
            Place::TransformerFolder => {
                self.file("transformers/a.yaml", &transformer);
                self.file(
                    "transformers/kustomization.yaml",
                    &json!({"resources": ["a.yaml"]}),
                );
                self.list("prod", "transformers", "../transformers");
            }
        }
        self.resource(name, &kafka_topic(name, MONTH));
    }

    fn in_base(&mut self, name: &str, change: Change) {
        let mut topic = kafka_topic(name, change.retention());
        match change {
            Change::Loss(1) => return self.file(&format!("base/{name}.yaml"), &topic),
            Change::Loss(2) => topic["spec"]["config"] = json!({"segment.ms": "3600000"}),
            Change::Loss(3) => {
                topic["metadata"]["annotations"] =
                    json!({"argocd.argoproj.io/sync-options": "Replace=true, Force=true"});
            }
            Change::Unrelated(1) => topic["metadata"]["labels"] = json!({"team": "shop"}),
            _ => {}
        }
        self.resource(name, &topic);
    }

    fn in_submodule(&mut self, name: &str, change: Change) {
        let mut listed = vec!["other.yaml"];
        if change != Change::Loss(1) {
            self.file("team/topic.yaml", &kafka_topic(name, change.retention()));
            listed.push("topic.yaml");
        }
        self.file("team/other.yaml", &resource("v1", "Service", "web", json!({})));
        self.file("team/kustomization.yaml", &json!({"resources": listed}));
        self.list("prod", "resources", "../team");
    }

    fn containers(&mut self, change: Change) {
        for (name, gone) in [("shop", Change::Loss(0)), ("monitoring", Change::Unrelated(0))] {
            if change != gone {
                self.resource(name, &resource("v1", "Namespace", name, json!({})));
            }
        }
        let volume = json!({"id": change.days(Change::Loss(3)), "type": "persistent-claim"});
        let storage = json!({"type": "jbod", "volumes": [volume]});
        let spec = json!({"kafka": {"replicas": change.days(Change::Unrelated(1)), "storage": storage}});
        let mut kafka = resource("kafka.strimzi.io/v1", "Kafka", "prod", spec);
        kafka["metadata"]["namespace"] = "shop".into();
        if change == Change::Loss(2) {
            kafka["metadata"]["annotations"] =
                json!({"argocd.argoproj.io/sync-options": "Force=true,Replace=true"});
        }
        if change == Change::Loss(4) {
            kafka["metadata"]["annotations"] = json!({"argocd.argoproj.io/hook": "PreSync"});
        }
        if change != Change::Loss(1) {
            self.resource("kafka", &kafka);
        }
    }

    fn other_resources(&mut self, change: Change) {
        let [hours, job, variable] = [0, 1, 2].map(|number| change.days(Change::Loss(number)));
        let [threads, logs, backups] = [0, 1, 2].map(|number| change.days(Change::Unrelated(number)));
        let config = format!("num.io.threads={threads}\nlog.retention.hours={hours}\n");
        let command = json!({
            "command": ["sh", "-c", "kafka-configs.sh --alter --topic orders --add-config \"$SETTING\""],
            "envFrom": [{"configMapRef": {"name": format!("keep-{job}d")}}],
        });
        let broker = json!({"env": [
            {"name": "KAFKA_LOG_RETENTION_HOURS", "value": variable.to_string()},
            {"name": "LOG_RETENTION_DAYS", "value": logs.to_string()},
        ]});
        let pod = |container: Value| json!({"template": {"spec": {"containers": [container]}}});
        for (version, kind, spec) in [
            (
                "kafka.banzaicloud.io/v1beta1",
                "KafkaCluster",
                json!({"readOnlyConfig": config}),
            ),
            ("batch/v1", "Job", pod(command)),
            ("apps/v1", "Deployment", pod(broker)),
            (
                "postgresql.cnpg.io/v1",
                "Cluster",
                json!({"backup": {"retentionPolicy": format!("{backups}d")}}),
            ),
        ] {
            let mut other = resource(version, kind, "other", spec);
            other["metadata"]["namespace"] = "shop".into();
            self.resource(&kind.to_lowercase(), &other);
        }
    }

    fn generated(&mut self, change: Change) {
        for (number, field) in ["configMapGenerator", "secretGenerator"].into_iter().enumerate() {
            let (hours, threads) = (
                change.days(Change::Loss(number)),
                change.days(Change::Unrelated(0)),
            );
            let properties =
                format!("password=hunter2\nlog.retention.hours={hours}\nnum.io.threads={threads}\n");
            self.files.insert(format!("prod/{field}.properties"), properties);
            self.list(
                "prod",
                field,
                json!({"name": "broker", "files": [format!("{field}.properties")]}),
            );
        }
    }

    fn in_terraform(&mut self, name: &str, change: Change) {
        let topic =
            |retention| json!({"name": name, "config": {"retention.ms": retention, "segment.ms": "3600000"}});
        let manifest = |retention| json!({"manifest": kafka_topic(name, retention)});
        let aiven = |hours, plan| json!({"plan": plan, "kafka_user_config": [{"kafka": [{"log_retention_hours": hours}]}]});
        let msk = |revision| json!({"configuration_info": [{"arn": "hunter2", "revision": revision}]});
        let logs = |days| json!({"name": "/msk/kafka", "retention_in_days": days});
        let (kind, actions, before, after) = match change {
            Change::None => return,
            Change::Loss(0) | Change::Unrelated(0) => {
                ("kafka_topic", "update", topic(MONTH), topic(change.retention()))
            }
            Change::Loss(1) => ("kubernetes_manifest", "update", manifest(MONTH), manifest(DAY)),
            // The defaults of `aiven_kafka` are checked, and no topic here inherits them.
            Change::Loss(2) => ("other_kafka", "update", aiven(720, "a"), aiven(1, "a")),
            Change::Loss(3) => ("aws_msk_cluster", "update", msk(1), msk(2)),
            Change::Loss(4) => ("aws_ebs_volume", "delete", json!({}), Value::Null),
            Change::Loss(5) => {
                let application = resource(
                    "argoproj.io/v1alpha1",
                    "Application",
                    "shop",
                    json!({"project": "a"}),
                );
                (
                    "kubernetes_manifest",
                    "delete",
                    json!({"manifest": application}),
                    Value::Null,
                )
            }
            Change::Loss(_) => ("aws_msk_cluster", "delete create", msk(1), msk(1)),
            Change::Unrelated(1) => ("aiven_kafka", "update", aiven(720, "a"), aiven(720, "b")),
            Change::Unrelated(_) => ("aws_cloudwatch_log_group", "update", logs(30), logs(1)),
        };
        self.terraform.push(json!({
            "address": format!("module.kafka.{kind}.this"),
            "mode": "managed",
            "type": kind,
            "change": {"actions": Vec::from_iter(actions.split(' ')), "before": before, "after": after},
        }));
    }

    /// Replaces the files of the repository, but not what makes `k8s/team` a submodule.
    fn write(mut self, shell: &Shell) {
        self.resource("web", &resource("v1", "ConfigMap", "web", json!({})));
        self.list("prod", "resources", "../base");
        for (folder, lists) in std::mem::take(&mut self.lists) {
            self.file(&format!("{folder}/kustomization.yaml"), &json!(lists));
        }
        shell.run("mkdir -p repository/k8s; find repository/k8s -name .git -prune -o -type f -exec rm {} +");
        for (file, text) in &self.files {
            let path = shell.join(&format!("repository/k8s/{file}"));
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        }
        let plan = json!({"format_version": "1.2", "planned_values": {}, "resource_changes": self.terraform});
        std::fs::write(shell.join("plan.json"), plan.to_string()).unwrap();
    }
}

struct Pipeline {
    engine: Tidemark,
    shell: Shell,
    _home: TempDir,
}

impl Pipeline {
    fn start(places: impl Iterator<Item = Place>) -> Self {
        let home = TempDir::new("hidden");
        let engine = Tidemark::engine(home.path(), &[]);
        let runtime = Runtime::new().unwrap();
        for name in places.map(topic_of) {
            let desired = json!({
                "owner": {"uid": name, "namespace": "shop", "name": name},
                "config": {"retention.ms": MONTH, "segment.ms": "3600000"},
            });
            engine
                .http("PUT", &format!("/v1/topics/{name}"), Some(&desired.to_string()))
                .json(200);
            plan_table::fill(&runtime, engine.bootstrap(), &name, "billing");
        }
        Self {
            engine,
            shell: Shell::new("hidden").with_programs(&peers::folder("kubectl")),
            _home: home,
        }
    }

    fn git(&self, script: &str) -> String {
        self.shell.run(&format!("{GIT}\ncd repository\n{script}"))
    }

    /// Commits the files as the branch `main`, with `k8s/team` as a submodule, and begins another branch.
    fn commit_base(&self) {
        self.git(
            "git init -qb main
             if [ -d k8s/team ]; then
                 (cd k8s/team; git init -qb main; git add -A; git commit -qm base)
                 git submodule -q add --name the.team \"$PWD/k8s/team\" k8s/team; git submodule -q absorbgitdirs
             fi
             git add -A; git commit -qm base; git switch -qc change",
        );
    }

    fn commit_change(&self) {
        self.git("git submodule -q foreach 'git add -A'; [ ! -e k8s/team/.git ] || git -C k8s/team commit -q --allow-empty -m change
                  git add -A; git commit -q --allow-empty -m change");
    }

    fn job(&self, folder: &str, path: &str) -> Start {
        let script = peers::source("deploy/ci/plan");
        let job = self.shell.start(&format!(
            "cd {folder}; '{}' main {path} ../output",
            script.display()
        ));
        job.env("TIDEMARK_KAFKA", self.engine.bootstrap())
            .env("PLAN_STRICT", "true")
    }
}

#[test]
fn a_strict_job_passes_only_what_cannot_cost_records() {
    let pipeline = Pipeline::start(PLACES.into_iter().map(|(place, ..)| place));
    let cases = PLACES.into_iter().flat_map(|(place, losses, unrelated)| {
        let changes = (0..losses)
            .map(Change::Loss)
            .chain((0..unrelated).map(Change::Unrelated));
        changes.map(move |change| (place, change))
    });
    let cases: Vec<(Place, Change)> = cases.collect();
    for seed in random::rounds(cases.len() as u64, 600) {
        let mut random = Random::seeded(seed);
        let (place, change) = cases[seed as usize % cases.len()];
        let places = PLACES.iter().map(|(one, ..)| *one);
        let places: Vec<Place> = places.filter(|one| *one == place || random.one_in(2)).collect();
        let write = |change| {
            let mut tree = Tree::default();
            for one in &places {
                tree.add(*one, if *one == place { change } else { Change::None });
            }
            tree.write(&pipeline.shell);
        };
        pipeline.shell.run("rm -rf repository");
        write(Change::None);
        pipeline.commit_base();
        write(change);
        pipeline.commit_change();
        let path = random.pick(&[".", "k8s", "k8s/prod"]);
        let mut job = pipeline.job("repository", path);
        if places.contains(&Place::TerraformModule) {
            job = job.env("PLAN_TERRAFORM", "../plan.json");
        }
        let outcome = match change {
            Change::Loss(_) => {
                ends_with(&job, 2, "billing").or_else(|_| ends_with(&job, 1, "error: --strict: "))
            }
            _ => ends_with(&job, 0, ""),
        };
        let printed = outcome.unwrap_or_else(|why| {
            panic!("seed {seed}, {change:?} in {place:?} of {places:?}, {path}: {why}")
        });
        assert!(!printed.contains("hunter2"), "seed {seed}: {printed}");
    }
}

#[test]
fn a_checkout_that_lacks_a_part_of_the_change_fails() {
    let pipeline = Pipeline::start([Place::Submodule].into_iter());
    let write = |change| {
        let mut tree = Tree::default();
        tree.add(Place::Submodule, change);
        tree.write(&pipeline.shell);
    };
    write(Change::None);
    pipeline.commit_base();
    write(Change::Loss(1));
    pipeline.commit_change();
    let job = pipeline.job("repository", "k8s/team");
    ends_with(&job, 2, "which is blocked").unwrap();

    pipeline.git("git clone -q . ../without; git -C ../without branch main origin/main");
    let lacks = "the change touches the submodule 'k8s/team', and the checkout lacks";
    ends_with(&pipeline.job("without", "k8s"), 1, lacks).unwrap();
    ends_with(&pipeline.job("without", "k8s/base"), 0, "nothing changes").unwrap();

    let head = pipeline.git("git rev-parse HEAD");
    let job = job.env("PLAN_HEAD", head.trim());
    ends_with(&job, 2, "which is blocked").unwrap();
    // As under pull_request_target.
    pipeline.git("git switch -q main; git submodule -q update");
    ends_with(&job, 1, "the head of the pull request").unwrap();

    pipeline.git("git switch -qc removal; git rm -qf k8s/team; git commit -qm removal");
    ends_with(&pipeline.job("repository", "k8s/team"), 2, "which is blocked").unwrap();
}

#[test]
fn a_move_hides_no_deletion_and_a_typo_shows_no_secret() {
    let pipeline = Pipeline::start([Place::Base].into_iter());
    let mut topic = kafka_topic("base", MONTH);
    topic["metadata"]["annotations"] = json!({"helm.sh/resource-policy": "keep"});
    let mut tree = Tree::default();
    tree.resource("topic", &topic);
    tree.write(&pipeline.shell);
    pipeline.commit_base();

    // Helm's annotation keeps nothing in a kustomization.
    Tree::default().write(&pipeline.shell);
    pipeline.commit_change();
    ends_with(&pipeline.job("repository", "k8s"), 2, "which is blocked").unwrap();

    let mut tree = Tree::default();
    tree.list(
        "prod",
        "secretGenerator",
        json!({"name": "a", "literals": ["user", "password=hunter2"]}),
    );
    tree.write(&pipeline.shell);
    let printed = ends_with(&pipeline.job("repository", "k8s"), 1, "not KEY=VALUE").unwrap();
    assert!(!printed.contains("hunter2"), "{printed}");

    pipeline.git("git checkout -q .; git mv k8s kafka; git commit -qm move");
    ends_with(
        &pipeline.job("repository", "kafka"),
        1,
        "plan a path that has both",
    )
    .unwrap();
}
