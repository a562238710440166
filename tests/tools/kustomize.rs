//! `tidemark plan` on overlays, with the real kustomize of kubectl.
use std::collections::BTreeSet;
use std::net::TcpListener;

use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::support::process::Start;
use crate::support::random::{self, Random};
use crate::support::shell::{Shell, ends_with};
use crate::support::temp::TempDir;
use crate::support::tidemark::Tidemark;
use crate::support::wait::{TIMEOUT, until};
use crate::support::{peers, plan_table};

const TOPICS: [&str; 3] = ["orders", "clicks", "audit"];
const OVERLAYS: [&str; 2] = ["dev", "prod"];

fn topic(name: &str, retention: &str) -> String {
    format!(
        "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {{name: {name}}}\nspec:\n  topicName: {name}\n  \
         deletionPolicy: Delete\n  config:\n    segment.ms: 1h\n    retention.ms: {retention}\n"
    )
}

fn patch(name: &str, retention: &str) -> Value {
    let operation = json!([{"op": "replace", "path": "/spec/config/retention.ms", "value": retention}]);
    json!({"target": {"kind": "Topic", "name": name}, "patch": operation.to_string()})
}

/// An engine whose topics keep 30 days, of which `billing` has not read `orders` and `clicks`.
struct Repository {
    engine: Tidemark,
    shell: Shell,
    _home: TempDir,
}

impl Repository {
    fn start() -> Self {
        let home = TempDir::new("overlays");
        std::fs::create_dir(home.join("topics")).unwrap();
        for name in TOPICS {
            std::fs::write(home.join(format!("topics/{name}.yaml")), topic(name, "30d")).unwrap();
        }
        let engine = Tidemark::run(home.path(), &[]);
        until("the topics", TIMEOUT, || {
            engine.get("/v1/topics")["topics"].as_array().map(Vec::len) == Some(TOPICS.len())
        });
        for name in &TOPICS[..2] {
            plan_table::fill(&Runtime::new().unwrap(), engine.bootstrap(), name, "billing");
        }
        Self {
            engine,
            shell: Shell::new("overlays").with_programs(&peers::folder("kubectl")),
            _home: home,
        }
    }

    fn write(&self, file: &str, text: &str) {
        let path = self.shell.join(file);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }

    fn plan(&self, flags: &str) -> Start {
        let plan = self.shell.start(&format!("tidemark plan {flags}"));
        plan.env("TIDEMARK_CONTROL", self.engine.control())
    }

    /// Plans `path` after a change of some files of the base.
    #[track_caller]
    fn prints(&self, path: &str, change: &[(&str, &str)], code: i32, text: &str) -> String {
        self.shell.run("rm -rf new; cp -r old new");
        for (file, text) in change {
            self.write(&format!("new/{file}"), text);
        }
        let plan = self.plan(&format!("-f new/{path} --base old/{path} --ignore-missing"));
        ends_with(&plan, code, text).unwrap()
    }
}

#[test]
fn overlays_are_planned_as_they_are_rendered() {
    let repository = Repository::start();
    repository.write("old/base/orders.yaml", &topic("orders", "30d"));
    repository.write("old/base/kustomization.yaml", "resources: [orders.yaml]");
    for overlay in OVERLAYS {
        repository.write(
            &format!("old/overlays/{overlay}/kustomization.yaml"),
            "resources: [../../base]",
        );
    }
    let prod = "overlays/prod/kustomization.yaml";
    repository.prints("", &[], 0, "nothing changes");

    let lowered = topic("orders", "1d");
    let lowered = [("base/orders.yaml", lowered.as_str())];
    let title = "orders (new/base/orders.yaml, in new/overlays/prod): retention.ms 30d → 1d";
    repository.prints("overlays/prod", &lowered, 2, title);
    let annotated = repository.plan("-f new/overlays/prod -o github");
    ends_with(&annotated, 2, "::error file=new/base/orders.yaml,line=9,").unwrap();
    let printed = repository.prints("", &lowered, 2, "2 blocked");
    assert!(!printed.contains("Conflict"), "{printed}");
    let invalid = topic("orders", "1.5d");
    let error = "new/base/orders.yaml: line 9: spec.config.retention.ms";
    repository.prints("overlays/prod", &[("base/orders.yaml", &invalid)], 1, error);
    let garbled = [("base/orders.yaml", "404: Not Found")];
    let printed = repository.prints("overlays/prod", &garbled, 1, "fails on it");
    assert!(!printed.contains("deletion"), "{printed}");

    // Neither the other overlay nor a base that none leads to keeps the topic.
    let other = "{apiVersion: v1, kind: ConfigMap, metadata: {name: other}}";
    let emptied = [
        (prod, "resources: [other.yaml]"),
        ("overlays/prod/other.yaml", other),
        ("overlays/dev/kustomization.yaml", "resources: [../prod]"),
    ];
    repository.prints("", &emptied[..2], 2, "which is blocked");
    repository.prints("", &emptied, 2, "which is blocked");
    let moved = [(prod, "namespace: shop\nresources: [../../base]")];
    repository.prints("overlays/prod", &moved, 0, "handed over to shop/orders");
    repository
        .shell
        .run("rm -rf new; cp -r old new; mv new/overlays/prod new/overlays/live");
    ends_with(&repository.plan("-f new --base old"), 0, "nothing changes").unwrap();

    files_of_the_repository_can_be_loaded(&repository);
    nothing_is_fetched_or_run(&repository);
}

/// The kustomization of a folder of transformers can patch them, so what they load is not in any file.
fn patched_transformer(path: &str) -> [(&'static str, String); 3] {
    let transformer = json!({"apiVersion": "builtin", "kind": "PatchTransformer", "metadata": {"name": "a"}});
    let operation = json!([{"op": "add", "path": "/path", "value": path}]);
    let patch = json!({"target": {"kind": "PatchTransformer"}, "patch": operation.to_string()});
    [
        (
            "overlays/prod/kustomization.yaml",
            json!({"resources": ["../../base"], "transformers": ["../../more"]}),
        ),
        (
            "more/kustomization.yaml",
            json!({"resources": ["a.yaml"], "patches": [patch]}),
        ),
        ("more/a.yaml", transformer),
    ]
    .map(|(file, content)| (file, content.to_string()))
}

fn borrowed<'a>(files: &'a [(&'a str, String)]) -> Vec<(&'a str, &'a str)> {
    files.iter().map(|(file, text)| (*file, text.as_str())).collect()
}

fn files_of_the_repository_can_be_loaded(repository: &Repository) {
    const FLAG: &str = "--load-restrictor LoadRestrictionsNone";
    let (prod, lowered) = ("overlays/prod/kustomization.yaml", topic("orders", "1d"));
    let listed = [
        (prod, "resources: [../../base/orders.yaml]"),
        ("base/orders.yaml", &lowered),
    ];
    repository.prints("overlays/prod", &listed, 1, FLAG);
    let plan = repository.plan(&format!("-f new/overlays/prod {FLAG}"));
    ends_with(&plan, 2, "SlowReader").unwrap();

    repository.write("outside.yaml", &topic("orders", "hunter2"));
    repository.write("new/.git/config", "hunter2");
    for path in ["../../../outside.yaml", "../../.git/config", "link"] {
        repository
            .shell
            .run("ln -sf ../../../outside.yaml new/overlays/prod/link");
        let generated = json!({"configMapGenerator": [{"name": "a", "files": [path]}]});
        repository.write(&format!("new/{prod}"), &generated.to_string());
        ends_with(&plan, 1, "opens only the files of its repository").unwrap();
    }
    // The system call that returns the version of Landlock.
    let version = "python3 -c 'import ctypes; print(ctypes.CDLL(None).syscall(444, None, 0, 1))'";
    if repository.shell.run(version).trim() != "-1" {
        for (file, text) in patched_transformer("../../../outside.yaml") {
            repository.write(&format!("new/{file}"), &text);
        }
        let printed = ends_with(&plan, 1, "permission denied").unwrap();
        assert!(!printed.contains("hunter2"), "{printed}");
    }
}

fn nothing_is_fetched_or_run(repository: &Repository) {
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    server.set_nonblocking(true).unwrap();
    let url = format!("http://{}/a.yaml", server.local_addr().unwrap());
    let built_in =
        json!({"apiVersion": "builtin", "kind": "PatchTransformer", "metadata": {"name": "a"}, "path": url});
    let function = "{exec: {path: ./run}}";
    let plug_in = json!({"apiVersion": "a/v1", "kind": "A", "metadata": {"name": "a", "annotations": {"config.kubernetes.io/function": function}}});
    for (kustomization, why) in [
        (json!({"resources": [url]}), "nothing is fetched"),
        (json!({"Resources": [url]}), "nothing is fetched"),
        (json!({"patches": [{"path": url}]}), "nothing is fetched"),
        (
            json!({"configMapGenerator": [{"name": "a", "files": [format!("a={url}")]}]}),
            "nothing is fetched",
        ),
        (
            json!({"transformers": [built_in.to_string()]}),
            "nothing is fetched",
        ),
        (
            json!({"generators": [plug_in.to_string()]}),
            "plug-ins are not run",
        ),
    ] {
        let change = [("base/kustomization.yaml", &*kustomization.to_string())];
        let printed = repository.prints("overlays/prod", &change, 1, why);
        assert!(
            printed.contains("kubectl kustomize new/overlays/prod | tidemark plan -f -"),
            "{printed}"
        );
    }
    let separated = format!("resources: [orders.yaml]\n# a comment\u{2028}patches: [{{path: '{url}'}}]\n");
    repository.prints(
        "overlays/prod",
        &[("base/kustomization.yaml", &separated)],
        1,
        "U+2028",
    );
    repository.prints(
        "overlays/prod",
        &borrowed(&patched_transformer(&url)),
        1,
        "it runs without a network",
    );
    repository.write("old/other/kustomization.yaml", &format!("resources: ['{url}']"));
    repository.prints("", &[], 0, "1 not checked (new/other/kustomization.yaml)");
    assert!(server.accept().is_err(), "something was fetched");

    // What is not rendered is untouched only if all that it may read is.
    let charts = "helmGlobals: {chartHome: ../charts}\nhelmCharts: [{name: topics}]";
    let run = json!({"generators": [plug_in.to_string()]}).to_string();
    for (kustomization, file) in [(charts, "charts/topics/values.yaml"), (&run, "other/run")] {
        repository.write("old/other/kustomization.yaml", kustomization);
        repository.write(&format!("old/{file}"), "days: 30");
        repository.prints("other", &[], 0, "the change touches no file that it names");
        repository.prints("other", &[(file, "days: 1")], 1, "unasked");
    }
}

/// The files of a base, a component and two overlays. Trees of one seed differ where `change` draws again.
fn tree(seed: u64, mut change: Option<Random>) -> Vec<(String, String)> {
    let mut random = Random::seeded(seed);
    let mut draw = |choices: usize| {
        let drawn = random.index(choices);
        let again = change
            .as_mut()
            .and_then(|change| change.one_in(4).then(|| change.index(choices)));
        again.unwrap_or(drawn)
    };
    let retentions = ["30d", "30d", "40d", "20d", "1d"];
    let mut files = Vec::new();
    let mut listed = vec!["audit.yaml".to_owned()];
    for name in TOPICS {
        files.push((format!("base/{name}.yaml"), topic(name, retentions[draw(5)])));
        if name != "audit" && draw(4) > 0 {
            listed.push(format!("{name}.yaml"));
        }
    }
    files.push((
        "base/kustomization.yaml".to_owned(),
        json!({"resources": listed}).to_string(),
    ));
    let component = json!({
        "apiVersion": "kustomize.config.k8s.io/v1alpha1",
        "kind": "Component",
        "patches": [patch(TOPICS[draw(3)], retentions[draw(5)])],
    });
    files.push(("shorter/kustomization.yaml".to_owned(), component.to_string()));
    for overlay in OVERLAYS {
        let mut kustomization = json!({"resources": ["../../base"]});
        let removal = json!({"apiVersion": "tidemark.dev/v1alpha1", "kind": "Topic", "metadata": {"name": "any"}, "$patch": "delete"});
        let removal =
            json!({"target": {"kind": "Topic", "name": TOPICS[draw(2)]}, "patch": removal.to_string()});
        let patches = [patch(TOPICS[draw(3)], retentions[draw(5)]), removal];
        for (field, value, one_in) in [
            ("patches", json!([patches[draw(2)]]), 2),
            ("components", json!(["../../shorter"]), 3),
            ("namespace", json!("shop"), 6),
            ("namePrefix", json!("a-"), 6),
            ("labels", json!([{"pairs": {"team": "web"}}]), 4),
        ] {
            if draw(one_in) == 0 {
                kustomization[field] = value;
            }
        }
        files.push((
            format!("overlays/{overlay}/kustomization.yaml"),
            kustomization.to_string(),
        ));
    }
    files
}

#[test]
fn the_verdicts_on_a_tree_are_those_on_what_it_renders() {
    let repository = Repository::start();
    let verdicts = |flags: &str, overlay: Option<&str>| {
        let output = repository.plan(&format!("{flags} -o json")).output();
        assert!(matches!(output.status.code(), Some(0 | 2)), "{output:?}");
        let verdicts: Vec<Value> = serde_json::from_slice(&output.stdout).unwrap();
        let fields = verdicts.iter().map(|one| {
            let overlay = overlay.unwrap_or_else(|| one["overlay"].as_str().unwrap());
            json!([
                overlay,
                one["topic"],
                one["verdict"],
                one["reason"],
                one["changes"]
            ])
            .to_string()
        });
        fields.collect::<Vec<_>>()
    };
    let mut seen = BTreeSet::new();
    for seed in random::rounds(8, 200) {
        repository.shell.run("rm -rf old new");
        for (side, change) in [("old", None), ("new", Some(Random::seeded(!seed)))] {
            for (file, text) in tree(seed, change) {
                repository.write(&format!("{side}/{file}"), &text);
            }
        }
        let mut expected = Vec::new();
        for overlay in OVERLAYS {
            let [new, old] =
                ["new", "old"].map(|side| format!("<(kubectl kustomize {side}/overlays/{overlay})"));
            let folder = format!("new/overlays/{overlay}");
            expected.extend(verdicts(&format!("-f {new} --base {old}"), Some(&folder)));
        }
        let mut found = verdicts(
            ["-f new --base old", "-f new/overlays --base old/overlays"][seed as usize % 2],
            None,
        );
        found.sort();
        expected.sort();
        assert_eq!(found, expected, "seed {seed}");
        seen.extend(found);
    }
    for reason in ["SlowReader", "Applied"] {
        assert!(seen.iter().any(|verdict| verdict.contains(reason)), "{seen:?}");
    }
}
