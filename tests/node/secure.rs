//! The secure installation and the clients of its page, in a pod with a projected token.
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::client::{self, Client};
use crate::slow_reader::HeldEdit;
use crate::support::authority::Authority;
use crate::support::documentation::{blocks, overlay, script};
use crate::support::kafka::patience;
use crate::support::node::{NODE_TIMEOUT, Node};
use crate::support::peers;
use crate::support::process::Start;
use crate::support::temp::TempDir;
use crate::support::wait::eventually;
use crate::{another_pod_is_ready, installed, pod_uid, produce_orders};

const HOST: &str = "tidemark.tidemark.svc";
const ADDRESS: &str = "tidemark.tidemark.svc:9093";
/// The token for the API server that every pod has.
const OTHER_TOKEN: &str = "/var/run/secrets/kubernetes.io/serviceaccount/token";

/// Turns the installation into the secure one, and back.
#[test]
#[ignore = "long: a further node"]
fn only_who_is_allowed() {
    let node = &installed();
    let mut client = Client::start(node);
    let kept = produce_orders(&mut client);
    // Somebody else's topic and group.
    HeldEdit::new(node, &mut client, "payments", "billing").goes_in(node, &mut client);
    drop(client);
    let home = TempDir::new("secure");
    install(node, &home);
    let pod = Checkout::start(node, home);
    assert_eq!(
        example("go"),
        fs::read_to_string(peers::source("tests/clients/go/token/main.go")).unwrap()
    );
    // The Service and the issuer's keys follow the pod by a moment.
    eventually("franz-go to produce and consume", NODE_TIMEOUT, || {
        let output = pod.exec(&peers::folder("go-clients").join("token")).output();
        (output.stdout == b"hello\n")
            .then_some(())
            .ok_or(format!("{output:?}"))
    });
    let records = || {
        pod.tool("GetOffsetShell", "--topic carts")
            .run()
            .trim()
            .rsplit(':')
            .next()
            .unwrap()
            .parse::<i64>()
            .unwrap()
    };
    let before = records();
    assert_eq!(
        pod.exec(&python()).args(["-c", &example("python")]).run().trim(),
        "hello"
    );
    pod.tool("ConsoleProducer", "--topic carts --sync")
        .run_with(b"hello\n");
    let consume = |group: &str| {
        pod.tool(
            "consumer.ConsoleConsumer",
            &format!("--topic carts --group {group} --from-beginning --max-messages 1"),
        )
    };
    assert!(consume("checkout-java").run().lines().any(|line| line == "hello"));

    let billing = |action: &str| {
        pod.tool(
            "consumer.group.ConsumerGroupCommand",
            &format!("--group billing {action}"),
        )
    };
    for attempt in [
        consume("billing"),
        billing("--reset-offsets --topic payments --to-earliest --execute"),
        billing("--delete"),
    ] {
        assert_fails(&attempt, "GroupAuthorizationException");
    }
    assert_fails(
        &pod.tool("ConsoleProducer", "--topic payments --sync"),
        "TopicAuthorizationException",
    );
    pod.use_token(OTHER_TOKEN);
    assert_fails(
        &pod.tool("ConsoleProducer", "--topic carts --sync"),
        "SaslAuthenticationException",
    );
    pod.use_token("/kafka/token");
    assert_eq!(records(), before + 2);

    let as_engine = "--as=system:serviceaccount:tidemark:tidemark-engine";
    assert_fails(
        &node.kubectl(["-n", "tidemark", "get", "secret", "tidemark-tls", as_engine]),
        "Forbidden",
    );
    node.shell("kubectl -n shop delete pod checkout --now; kubectl -n tidemark delete topic carts");
    let before = pod_uid(node);
    node.shell("kubectl apply -k deploy/");
    another_pod_is_ready(node, &before);
    assert_eq!(Client::start_again(node).read("Orders.v1", 0, 3), kept);
}

#[track_caller]
fn assert_fails(command: &Start, expected: &str) {
    let output = command.output_with(b"denied\n");
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(printed.contains(expected), "{printed}");
}

fn example(language: &str) -> String {
    let mut blocks = blocks()
        .into_iter()
        .filter(|block| block.page.ends_with("/secure.md"));
    blocks.find(|block| block.info == language).expect(language).text
}

/// The node has no DNS.
fn alias(node: &Node, namespace: &str, service: &str) -> Value {
    let ip = node
        .kubectl([
            "-n",
            namespace,
            "get",
            "service",
            service,
            "-o",
            "jsonpath={.spec.clusterIP}",
        ])
        .run();
    json!([{"ip": ip, "hostnames": [format!("{service}.{namespace}.svc")]}])
}

fn install(node: &Node, home: &TempDir) {
    let authority = Authority::new();
    let signed = authority.sign(HOST, &[], 2100);
    let patch = json!([{"op": "add", "path": "/spec/template/spec/hostAliases", "value": alias(node, "default", "kubernetes")}]);
    let patches = json!([{"target": {"kind": "StatefulSet"}, "patch": patch.to_string()}]);
    fs::create_dir(home.join("secure")).unwrap();
    std::os::unix::fs::symlink(peers::source("deploy"), home.join("deploy")).unwrap();
    for (file, text) in [
        ("ca.crt", authority.pem()),
        ("tls.crt", signed.certificate),
        ("tls.key", signed.key),
        (
            "secure/kustomization.yaml",
            format!("{}patches: {patches}\n", overlay("secure/kustomization.yaml")),
        ),
    ] {
        fs::write(home.join(file), text).unwrap();
    }
    let before = pod_uid(node);
    node.apply("apiVersion: v1\nkind: Namespace\nmetadata: {name: shop}");
    for script in [
        script("create secret tls tidemark-tls"),
        script("apply -k secure/"),
        script("create configmap tidemark-ca"),
    ] {
        node.shell(&format!("cd {}\n{script}", home.path().display()));
    }
    another_pod_is_ready(node, &before);
}

fn python() -> PathBuf {
    peers::folder("python").join("bin/python3")
}

/// The installation by the name that the virtual environment has for it, which may be a link.
fn python_prefix() -> PathBuf {
    let config = fs::read_to_string(peers::folder("python").join("pyvenv.cfg")).unwrap();
    let programs = config.lines().find_map(|line| line.strip_prefix("home = "));
    Path::new(programs.unwrap()).parent().unwrap().to_owned()
}

/// The pod of the page. Its image is empty; the runtimes of the clients are this machine's.
struct Checkout<'a> {
    node: &'a Node,
    home: TempDir,
    java: PathBuf,
}

impl<'a> Checkout<'a> {
    fn start(node: &'a Node, home: TempDir) -> Self {
        let java = Start::new("bash", "bash").args(["-c", "command -v java"]).run();
        let java = fs::canonicalize(java.trim()).unwrap();
        let installation = |program: &Path| {
            fs::canonicalize(program)
                .unwrap()
                .ancestors()
                .nth(2)
                .unwrap()
                .to_owned()
        };
        let mut folders =
            std::collections::BTreeSet::from(["/usr", "/lib", "/lib64", "/etc"].map(PathBuf::from));
        folders.extend(["kafka", "python", "go-clients"].map(peers::folder));
        folders.extend([
            installation(&java),
            installation(&python()),
            python_prefix(),
            home.path().to_owned(),
        ]);

        let manifests = overlay("checkout.yaml");
        let (others, pod) = manifests.rsplit_once("---\n").unwrap();
        let mut pod: Value = serde_saphyr::from_str(pod).unwrap();
        let spec = &mut pod["spec"];
        spec["hostAliases"] = alias(node, "tidemark", "tidemark");
        spec["securityContext"] = json!({"runAsUser": 0});
        spec["containers"][0]["image"] = "client:1".into();
        spec["containers"][0]["resources"] = client::resources();
        for (number, path) in folders.iter().filter(|path| path.exists()).enumerate() {
            let name = format!("host-{number}");
            spec["volumes"]
                .as_array_mut()
                .unwrap()
                .push(json!({"name": name, "hostPath": {"path": path}}));
            spec["containers"][0]["volumeMounts"]
                .as_array_mut()
                .unwrap()
                .push(json!({"name": name, "mountPath": path, "readOnly": true}));
        }
        node.apply(others);
        node.apply(&pod.to_string());
        node.shell("kubectl -n tidemark wait --for=condition=Ready topic/carts --timeout=3m");
        node.shell("kubectl -n shop wait --for=condition=Ready pod/checkout --timeout=3m");
        let pod = Self { node, home, java };
        pod.use_token("/kafka/token");
        pod
    }

    fn use_token(&self, file: &str) {
        fs::write(
            self.home.join("client.properties"),
            example("properties").replace("/kafka/token", file),
        )
        .unwrap();
    }

    fn exec(&self, program: &Path) -> Start {
        self.node
            .kubectl([
                "-n",
                "shop",
                "exec",
                "-i",
                "checkout",
                "--",
                "/usr/bin/timeout",
                "240",
            ])
            .arg(program)
    }

    /// One of Kafka's tools, with the properties of the page.
    fn tool(&self, class: &str, arguments: &str) -> Start {
        self.exec(&self.java)
            .arg(format!(
                "-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=file:///kafka/token,file://{OTHER_TOKEN}"
            ))
            .args(["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp"])
            .arg(peers::folder("kafka").join("*"))
            .arg(format!("org.apache.kafka.tools.{class}"))
            .args(["--bootstrap-server", ADDRESS, "--command-config"])
            .arg(self.home.join("client.properties"))
            .args(patience(class).iter().copied())
            .args(arguments.split(' '))
    }
}
