//! `tidemark plan` on repositories as people have them: nothing that bears on a topic passes in silence.
use serde_json::json;

use crate::support::process::Start;
use crate::support::shell::ends_with;
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, tidemark};

type Files<'a> = &'a [(&'a str, &'a str)];

fn topic(name: &str, retention: &str) -> String {
    format!(
        "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {{name: {name}}}\nspec:\n  config: {{retention.ms: {retention}}}\n"
    )
}

/// The base and the change of a pull request, and an engine without topics.
struct Repository {
    engine: Tidemark,
    home: TempDir,
}

impl Repository {
    fn start() -> Self {
        let home = TempDir::new("files");
        Self {
            engine: Tidemark::engine(home.path(), &[]),
            home,
        }
    }

    /// The command that plans `new`, against `old` if that has files. It finds no kustomize.
    fn plan(&self, old: Files<'_>, new: Files<'_>) -> Start {
        for (folder, files) in [("old", old), ("new", new)] {
            _ = std::fs::remove_dir_all(self.home.join(folder));
            for (name, text) in files {
                let path = self.home.join(folder).join(name);
                std::fs::create_dir_all(path.parent().unwrap()).unwrap();
                std::fs::write(path, text).unwrap();
            }
        }
        let base = if old.is_empty() {
            &[][..]
        } else {
            &["--base", "old"]
        };
        let plan = tidemark(["plan", "-f", "new", "--control", self.engine.control()]);
        plan.args(base.iter().copied())
            .directory(self.home.path())
            .env("PATH", self.home.path())
    }

    #[track_caller]
    fn prints(&self, old: Files<'_>, new: Files<'_>, code: i32, text: &str) -> String {
        ends_with(&self.plan(old, new), code, text).unwrap()
    }
}

#[test]
fn what_is_not_checked_is_named() {
    let (repository, orders) = (Repository::start(), topic("orders", "7d"));
    let orders = ("orders.yaml", orders.as_str());
    let kafka = |hours: u32, replicas: u32| {
        format!(
            "apiVersion: kafka.strimzi.io/v1\nkind: Kafka\nmetadata: {{name: prod}}\n\
             spec: {{kafka: {{replicas: {replicas}, config: {{log.retention.hours: {hours}}}}}}}\n"
        )
    };
    let (week, day, larger) = (kafka(168, 3), kafka(24, 3), kafka(168, 5));
    let other = topic("theirs", "1h").replace("tidemark.dev", "cluster.redpanda.com");
    let base = [orders, ("kafka.yaml", &week), ("other.yaml", &other)];
    repository.prints(
        &[],
        &base,
        0,
        "new/other.yaml:1: Topic theirs is not checked: it is a resource of another operator",
    );
    let printed = repository.prints(
        &base,
        &[orders, ("kafka.yaml", &larger), base[2]],
        0,
        "nothing changes",
    );
    assert!(!printed.contains("not checked"), "{printed}");
    let lowered = [orders, ("kafka.yaml", &day)];
    let printed = repository.prints(
        &base,
        &lowered,
        0,
        "Kafka prod is not checked: it sets defaults for all topics (log.retention.hours: 24)",
    );
    assert!(
        printed.contains("Topic theirs is changed or removed, which is not checked"),
        "{printed}"
    );
    for format in ["json", "markdown", "github", "sarif", "junit"] {
        let plan = repository.plan(&base, &lowered).args(["-o", format]);
        ends_with(&plan, 0, "Kafka prod is not checked").unwrap();
        let stdout = String::from_utf8(plan.output().stdout).unwrap();
        assert!(format == "json" || stdout.contains("Kafka prod"), "{stdout}");
    }
    repository.prints(
        &[],
        &[orders, ("clicks.yml.txt", &topic("clicks", "1h"))],
        0,
        "clicks.yml.txt: the file is not checked: only files",
    );
    repository.prints(&[], &[base[2]], 1, "a resource of another operator");

    let strimzi = "apiVersion: kafka.strimzi.io/v1\nkind: KafkaTopic\nmetadata: {name: orders}\n";
    repository.prints(
        &[],
        &[("a.yaml", strimzi)],
        1,
        "it is a KafkaTopic of Strimzi, and no Kafka cluster is given",
    );
    repository.prints(&[("a.yaml", strimzi)], &[orders], 1, "no Kafka cluster is given");
    let labelled = |name: &str| {
        strimzi.replace(
            "orders",
            &format!("{name}, labels: {{strimzi.io/cluster: {name}}}"),
        )
    };
    repository.prints(
        &[],
        &[("a.yaml", &labelled("dev")), ("b.yaml", &labelled("prod"))],
        1,
        "--selector strimzi.io/cluster=NAME",
    );
}

#[test]
fn an_invalid_file_fails_only_a_change_that_touches_it() {
    let repository = Repository::start();
    let [orders, longer, clicks, invalid] = [
        ("orders", "7d"),
        ("orders", "8d"),
        ("clicks", "1d"),
        ("clicks", "1.5d"),
    ]
    .map(|(name, retention)| topic(name, retention));
    let joined = format!("{clicks}{}", topic("audit", "1d"));
    for (broken, error) in [
        (&invalid, "line 5: spec.config.retention.ms"),
        (&joined, "line 6: apiVersion: is given in line 1 already"),
        (&clicks.replace(".dev", ".io"), "expected tidemark.dev/v1alpha1"),
        (&"a: [".to_owned(), "is not valid YAML"),
    ] {
        let base = [("a.yaml", orders.as_str()), ("b.yaml", broken)];
        repository.prints(&base[..1], &base, 1, error);
        let printed = repository.prints(
            &base,
            &[("a.yaml", &longer), base[1]],
            0,
            "the change does not touch it",
        );
        assert!(printed.contains(error) && printed.contains("orders"), "{printed}");
        repository.prints(
            &base,
            &[base[1], ("c.yaml", &topic("other", "1d"))],
            0,
            "the Topic is deleted",
        );
        repository.prints(&base, &[base[0], ("b.yaml", &clicks)], 0, "clicks");
        repository.prints(&base, &base[..1], 1, "cannot be planned");
    }
    // Also within one rendered stream.
    let stream = |first: &str| format!("{first}---\n{invalid}");
    repository.prints(
        &[("a.yaml", &stream(&orders))],
        &[("a.yaml", &stream(&longer))],
        0,
        "the change does not touch it",
    );
}

#[test]
fn without_a_renderer_only_a_list_of_files_is_planned() {
    let (repository, orders, clicks) = (Repository::start(), topic("orders", "7d"), topic("clicks", "7d"));
    let with = |kustomization| {
        [
            ("orders.yaml", orders.as_str()),
            ("web/clicks.yaml", &clicks),
            ("kustomization.yaml", kustomization),
        ]
    };
    let both = with("resources: [orders.yaml, ./web/clicks.yaml]");
    repository.prints(&both, &both, 0, "nothing changes");
    repository.prints(
        &both,
        &with("resources: [orders.yaml]"),
        0,
        "topic clicks keeps its data (deletionPolicy: Retain)",
    );
    repository.prints(&with("resources: [orders.yaml]"), &both, 0, "would be created");
    for kustomization in [
        "namespace: shop\nresources: [orders.yaml]",
        "resources: [orders.yaml]\npatches: [{target: {kind: Topic}, patch: '[]'}]",
        "resources: [orders.yaml, ../old]",
        "resources: [orders.yaml, ../more]",
    ] {
        let command = "plan what it renders: kubectl kustomize new | tidemark plan -f -";
        let printed = repository.prints(&both, &with(kustomization), 1, command);
        assert!(!printed.contains("is deleted"), "{printed}");
        // A folder that is missing is refused before kustomize is looked for.
        let cannot_confine = cfg!(feature = "portable") && !kustomization.contains("../more");
        assert_eq!(
            printed.contains("is run only on Linux"),
            cannot_confine,
            "{printed}"
        );
    }

    let invalid = topic("clicks", "1.5d");
    let [listed, dropped] = [both, with("resources: [orders.yaml]")]
        .map(|files| [files[0], ("web/clicks.yaml", invalid.as_str()), files[2]]);
    repository.prints(&listed, &dropped, 1, "default/clicks is removed");
    repository.prints(&dropped, &listed, 1, "spec.config.retention.ms");
    let selected = repository
        .plan(&[], &both)
        .args(["-l", "team=web", "-o", "markdown"])
        .run();
    assert!(selected.contains("2 manifests are not checked"), "{selected}");

    let chart = |template| {
        [
            both[0],
            ("app/Chart.yaml", "name: app"),
            ("app/values.yaml", "on: true"),
            ("app/templates/a.yaml", template),
        ]
    };
    let printed = repository.prints(
        &[],
        &chart("{{- if .Values.on }}\nkind: ConfigMap\n{{- end }}"),
        0,
        "new/app: the Helm chart is not checked",
    );
    assert!(
        printed.contains("would be created") && !printed.contains("values.yaml"),
        "{printed}"
    );
    repository.prints(
        &[],
        &chart("kind: KafkaTopic\nspec: {{ .Values.spec }}"),
        1,
        "helm template new/app | tidemark plan -f -",
    );
}

#[test]
fn nothing_changes_only_if_nothing_that_may_declare_a_topic_did() {
    let repository = Repository::start();
    let [orders, longer] = ["7d", "8d"].map(|retention| topic("orders", retention));
    let orders = ("orders.yaml", orders.as_str());
    let resource = |version: &str, kind: &str, spec: &str| {
        format!("apiVersion: {version}\nkind: {kind}\nmetadata: {{name: shop}}\nspec: {spec}\n")
    };
    let release = resource("helm.toolkit.fluxcd.io/v2", "HelmRelease", "{values: {days: 7}}");
    let flux = resource(
        "kustomize.toolkit.fluxcd.io/v1",
        "Kustomization",
        "{patches: [{patch: 7}]}",
    );
    let other = resource("kafka.crossplane.io/v1", "Topic", "{days: 7}");
    for (file, text, name) in [
        ("main.tf", "locals { days = 7 }", "main.tf"),
        ("prod.tfvars.json", r#"{"days": 7}"#, "prod.tfvars.json"),
        (
            "values.yaml",
            "topics: [{name: a, retentionDays: 7}]",
            "values.yaml",
        ),
        ("release.yaml", &release, "HelmRelease shop"),
        ("other.yaml", &other, "Topic shop"),
        ("kustomization.yaml", &flux, "Kustomization shop"),
    ] {
        let base = [orders, (file, text)];
        let strict = |new: Files<'_>| repository.plan(&base, new).args(["--ignore-missing", "--strict"]);
        ends_with(&strict(&base), 0, "nothing changes").unwrap();
        let heading = format!("1 not checked ({name})");
        ends_with(&strict(&[orders]), 1, &heading).unwrap();
        let changed = text.replace('7', "1");
        let printed = repository.prints(&base, &[orders, (file, &changed)], 0, &heading);
        assert!(!printed.contains("nothing changes"), "{printed}");
    }
    let patched = [("flux.yaml", flux.as_str()), orders];
    let plan = repository.plan(&patched, &[patched[0], ("orders.yaml", &longer)]);
    let heading = "1 safe, 1 not checked (Kustomization shop)";
    for format in ["table", "json", "markdown", "github", "sarif", "junit"] {
        let plan = plan.clone().args(["-o", format]);
        let heading = match format {
            "markdown" => "1 safe, 1 not checked (`Kustomization shop`)",
            _ => heading,
        };
        ends_with(&plan, 0, heading).unwrap();
        let stdout = String::from_utf8(plan.output().stdout).unwrap();
        assert!(format == "json" || stdout.contains(heading), "{stdout}");
    }
    let misspelt = repository
        .plan(&[], &[orders])
        .args(["--base", "odl", "--ignore-missing"]);
    ends_with(&misspelt, 0, "1 not checked (odl)").unwrap();
}

#[test]
fn an_unrelated_file_fails_nothing_and_a_garbled_one_deletes_nothing() {
    let (repository, orders, clicks) = (Repository::start(), topic("orders", "7d"), topic("clicks", "7d"));
    let base = [("orders.yaml", orders.as_str()), ("clicks.yaml", &clicks)];
    let mkdocs =
        "site_name: !ENV [NAME, Topics]\nnav:\n  - Retention: retention.md\nformat: !!python/name:a.b\n";
    for text in [
        "- team: shop\n  topics: [orders]\n",
        mkdocs,
        "metadata: {owner: shop}",
        "404: Not Found",
    ] {
        let added = repository.plan(&base, &[base[0], base[1], ("other.yml", text)]);
        let is_garbled = text.starts_with("404");
        let heading = if is_garbled {
            "1 not checked (other.yml)"
        } else {
            "nothing changes"
        };
        ends_with(&added.arg("--strict"), is_garbled.into(), heading).unwrap();
        let error = "new/clicks.yaml: is no manifest, and may be meant to declare topic clicks";
        let printed = repository.prints(&base, &[base[0], ("clicks.yaml", text)], 1, error);
        assert!(!printed.contains("is deleted"), "{printed}");
    }
    let moved = topic("clicks, namespace: shop", "1.5d");
    let printed = repository.prints(&base, &[base[0], ("clicks.yaml", &moved)], 1, "1.5d");
    assert!(!printed.contains("is deleted"), "{printed}");
}

#[test]
fn a_setting_of_kafka_in_any_file_is_named_by_place_and_key() {
    let (repository, orders) = (Repository::start(), topic("orders", "7d"));
    let chart = [("orders.yaml", orders.as_str()), ("app/Chart.yaml", "name: app")];
    let operator = "apiVersion: a.example.com/v1\nkind: Broker\nmetadata: {name: prod}\nspec:\n  config: |\n    a=b\n    \
                    log.retention.hours=777\n";
    let template = ("app/templates/a.yaml", "args: [retention.ms={{ .Values.ms }}]");
    let queue =
        "{apiVersion: sns.services.k8s.aws/v1alpha1, kind: Topic, metadata: {name: a}, spec: {b: 777}}";
    for (file, text, note) in [
        (
            "a.yaml",
            operator,
            "new/a.yaml:7: Broker prod is not checked: it has log.retention.hours",
        ),
        (
            "server.properties",
            "a=b\r\nlog.retention.ms = 777",
            "server.properties:2: the file is not checked",
        ),
        (
            ".env",
            "KAFKA_LOG_RETENTION_HOURS=777",
            "it has log.retention.hours",
        ),
        (
            "a.sh",
            "MS=777\nkafka-configs.sh --alter $MS",
            "it runs kafka-configs",
        ),
        (
            "app/values.yaml",
            "ms: 777",
            "templates/a.yaml:1: the file is not checked: it has retention.ms",
        ),
        (".sourceignore", "777.yaml", "Flux or Argo CD reads it"),
        (
            "git.yaml",
            "{apiVersion: source.toolkit.fluxcd.io/v1, kind: GitRepository, metadata: {name: a}, spec: {ignore: 777.yaml}}",
            "that its ignore leaves out",
        ),
        ("loki.yaml", "limits: {retention_period: 777h}", ""),
        ("backup.sh", "RETENTION_DAYS=777", ""),
        ("README.md", "Set retention.ms=777.", ""),
        ("queue.yaml", queue, ""),
    ] {
        let changed = text.replace("777", "4321");
        let [old, new] = [text, &changed].map(|text| [chart[0], chart[1], template, (file, text)]);
        let plan = repository.plan(&old, &new).arg("--strict");
        let printed = match note {
            "" => ends_with(&plan, 0, "nothing changes"),
            note => ends_with(&plan, 1, note),
        };
        let printed = printed.unwrap().replace(repository.engine.control(), "");
        assert!(!printed.contains("4321") && !printed.contains("777"), "{printed}");
        ends_with(&repository.plan(&old, &old).arg("--strict"), 0, "nothing changes").unwrap();
    }
    let pasted = orders.replace("  config: ", "  config:\u{a0}");
    repository.prints(&[], &[("a.yaml", &pasted)], 1, "line 5 has a no-break space");
}

#[test]
fn only_a_lower_limit_in_an_unchecked_file_fails_with_strict_limits() {
    let (repository, orders) = (Repository::start(), topic("orders", "7d"));
    let other = topic("theirs", "777").replace("tidemark.dev", "cluster.redpanda.com");
    for (file, text, cure) in [
        (
            "a.sh",
            "kafka-configs.sh --alter --topic a --add-config retention.ms=777",
            "--set KEY=VALUE",
        ),
        (
            "main.tf",
            "resource \"kafka_topic\" \"a\" {\n  config = { \"retention.ms\" = 777 }\n}",
            "PLAN_TERRAFORM",
        ),
        ("other.yaml", &other, "--set KEY=VALUE"),
    ] {
        let plan = |changed: &str| {
            let [old, new] = [text, changed].map(|text| [("orders.yaml", orders.as_str()), (file, text)]);
            repository.plan(&old, &new).arg("--strict-limits")
        };
        let printed = ends_with(&plan(&text.replace("777", "432")), 1, "may lower retention.ms").unwrap();
        assert!(
            printed.contains(&format!("new/{file}")) && printed.contains(cure),
            "{printed}"
        );
        ends_with(&plan(&text.replace("777", "4321")), 0, "1 not checked").unwrap();
        ends_with(&plan(&format!("# a comment\n{text}")), 0, "").unwrap();
    }
}

#[test]
fn the_memory_for_a_plan_of_terraform_grows_with_its_size() {
    let repository = Repository::start();
    let file = repository.home.join("plan.json");
    let plan = tidemark(["plan", "--strict", "--control", repository.engine.control(), "-f"]).arg(&file);
    let capped = Start::new("capped", "bash")
        .args(["-c", r#"ulimit -d 1048576; exec "$@""#, "bash"])
        .running(plan);
    let resources =
        (0..10_000).map(|number| json!({"address": format!("a.b{number}"), "provider_config_key": "a"}));
    let calls = json!({"m".repeat(600_000): {"module": {"resources": Vec::from_iter(resources)}}});
    let change = |address: &str, kind: &str, bytes: usize| {
        let change = json!({"actions": ["update"], "after": {"a": "b".repeat(bytes)}});
        json!([{"address": address, "mode": "managed", "type": kind, "change": change}])
    };
    for (changes, code, text) in [
        (json!([]), 0, "nothing changes"),
        (
            change(&"a".repeat(5_000), "a", 0),
            1,
            "an address of more than 4096 bytes",
        ),
        (change("a", "kafka_topic", 100_000), 1, "larger than 64 KiB"),
        (
            change("a", "a", 5 << 20),
            1,
            "a is not checked: it is larger than 4 MiB",
        ),
    ] {
        let configuration = json!({"root_module": {"module_calls": calls}});
        let rest = json!({"configuration": configuration, "resource_changes": changes}).to_string();
        std::fs::write(&file, rest.replacen('{', r#"{"format_version":"1.2","#, 1)).unwrap();
        ends_with(&capped, code, text).unwrap();
    }
}

#[test]
fn what_is_no_plan_of_terraform_is_refused_and_never_quoted() {
    let repository = Repository::start();
    let file = repository.home.join("plan.json");
    let plan = tidemark([
        "plan",
        "--strict",
        "--ignore-missing",
        "--control",
        repository.engine.control(),
    ]);
    let plan = plan.arg("-f").arg(&file);
    let change = r#"{"address": "kafka_topic.a", "mode": "managed", "type": "kafka_topic", "change":
        {"actions": ["delete"], "before": {"name": "a", "password": "hunter2"}}}"#;
    let valid =
        format!(r#"{{"format_version":"1.2", "planned_values": {{}}, "resource_changes": [{change}]}}"#);
    for (text, error) in [
        (valid.clone(), "no Kafka cluster is given"),
        (
            valid.replace(r#"["delete"]"#, r#""hunter2""#),
            "has not the shape of a plan (line 2",
        ),
        (
            valid.replace(r#""hunter2""#, "hunter2"),
            "is not one JSON document",
        ),
        (valid[..valid.len() - 3].to_owned(), "ends too early"),
        (valid.replace("1.2", "2.hunter2"), "has a format_version that"),
        (
            valid.replacen(", ", r#", "errored": true, "#, 1),
            "is a plan that failed",
        ),
        (
            format!("[command]tofu show -json hunter2\n{valid}"),
            "has other text before the plan",
        ),
        (
            r#"{"format_version": "1.0", "values": "hunter2"}"#.to_owned(),
            "is a state, not a plan",
        ),
    ] {
        std::fs::write(&file, text).unwrap();
        let printed = ends_with(&plan, 1, error).unwrap();
        assert!(!printed.contains("hunter2"), "{printed}");
    }
    // Larger than a manifest may be.
    std::fs::write(
        &file,
        valid.replace("kafka_topic", "aws_sns_topic") + &" ".repeat(5 << 20),
    )
    .unwrap();
    ends_with(&plan, 0, "nothing changes").unwrap();
    let sparse = std::fs::File::options().write(true).open(&file).unwrap();
    sparse.set_len(1 << 30).unwrap();
    ends_with(&plan, 1, "larger than 256 MiB").unwrap();
}

#[test]
fn the_name_of_a_file_is_no_command_for_a_job() {
    let (repository, name) = (Repository::start(), "a\n::error::b ##[group]c [d](e)");
    let (valid, invalid, unread) = (
        format!("{name}.yaml"),
        format!("{name}.yml"),
        format!("{name}.txt"),
    );
    let [orders, clicks, broken] = [("orders", "7d"), ("clicks", "7d"), ("broken", "1.5d")]
        .map(|(name, retention)| topic(name, retention));
    let files = [
        (valid.as_str(), orders.as_str()),
        (&invalid, &broken),
        (&unread, &orders),
        ("z.yaml", &clicks),
    ];
    for format in ["table", "json", "markdown", "github", "sarif", "junit"] {
        let log = ends_with(&repository.plan(&[], &files).args(["-o", format]), 1, "group]c").unwrap();
        assert!(!log.contains("##["), "{log}");
        assert!(
            !log.lines().any(|line| line.trim_start().starts_with("::error::")),
            "{log}"
        );
    }
}

#[test]
fn a_selector_that_selects_nothing_fails_a_strict_plan() {
    let repository = Repository::start();
    let labelled = |name, team, retention| {
        topic(name, retention).replace("metadata: {", &format!("metadata: {{labels: {{team: {team}}}, "))
    };
    let (other, old, new) = (
        labelled("a", "web", "7d"),
        labelled("b", "shop", "7d"),
        labelled("b", "shop", "1d"),
    );
    let plan = |selector| {
        let [old, new] = [&old, &new].map(|text| [("a.yaml", other.as_str()), ("b.yaml", text)]);
        repository
            .plan(&old, &new)
            .args(["--strict", "--selector", selector])
    };
    ends_with(&plan("team=web"), 0, "because of the selector").unwrap();
    ends_with(&plan("team=shp"), 1, "selects no manifest at all").unwrap();
}
