//! `tidemark plan` on repositories as people have them: nothing that bears on a topic passes in silence.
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

    /// The command that plans `new`, against `old` if that has files.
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
        plan.args(base.iter().copied()).directory(self.home.path())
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
fn kustomize_and_helm_are_followed_or_asked_for() {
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
        "topic clicks keeps its data",
    );
    repository.prints(&with("resources: [orders.yaml]"), &both, 0, "would be created");
    repository.prints(
        &both,
        &with("namespace: shop\nresources: [orders.yaml, web/clicks.yaml]"),
        0,
        "topic orders keeps its data",
    );
    repository.prints(
        &both,
        &with("resources: [orders.yaml, web/clicks.yaml, ../more]"),
        0,
        "not among the files that are read (../more)",
    );
    let patched = with("resources: [orders.yaml]\npatches: [{target: {kind: Topic}, patch: '[]'}]");
    repository.prints(
        &both,
        &patched,
        1,
        "line 2: patches may change topics; plan what it renders: kubectl kustomize new | tidemark plan -f -",
    );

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
