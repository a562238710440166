//! What a user sees at `kubectl apply`: the webhook of `deploy/admission`, asked by a real API server, and
//! the rules of `deploy/policies`.
use std::net::UdpSocket;
use std::path::Path;
use std::process::Output;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

use rustix::process::Signal;
use serde_json::json;

use crate::overlays::{apply_overlay, overlay_folder};
use crate::running::{NAMESPACE, Operator, TIMEOUT, apply, install, kubectl, manifest, patch, ready, topic};
use crate::support::documentation::overlay;
use crate::support::kube::KubeApi;
use crate::support::peers;
use crate::support::ports::free_port;
use crate::support::process::Start;
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, binary};
use crate::support::wait::{eventually, until};
use crate::with_engine::{fill, read, spec};

/// The first warning of the scene: a reader at 100 of 400 records, and a limit that keeps the last segment
/// only.
const BLOCKED: &str = "blocked: billing would lose ";

/// How many changes may be admitted after a timeout during a rotation. A busy machine explains one for each
/// of the two clients; more suggest that the rotation itself stalls the webhook.
const MAX_LATE_ADMISSIONS: u32 = 2;

/// A cluster whose API server finds the webhook as in a real one: by the Service, and the certificate by the
/// Service's name.
pub struct Scene {
    pub kube: KubeApi,
    pub port: u16,
}

impl Scene {
    pub fn start() -> Self {
        // There is no network of Services here, so the API server connects to the endpoint itself.
        let kube = KubeApi::start_with(&["--enable-aggregator-routing=true"]);
        install(&kube);
        apply_overlay(&kube, &overlay("admission/kustomization.yaml"));
        let port = free_port();
        let slice = json!({
            "apiVersion": "discovery.k8s.io/v1",
            "kind": "EndpointSlice",
            "metadata": {
                "name": "operator",
                "namespace": NAMESPACE,
                "labels": {"kubernetes.io/service-name": "tidemark-admission"},
            },
            "addressType": "IPv4",
            "endpoints": [{"addresses": [own_address()], "conditions": {"ready": true}}],
            "ports": [{"name": "admission", "port": port, "protocol": "TCP"}],
        });
        kube.apply(&slice.to_string());
        Self { kube, port }
    }

    /// An operator with the rights of the overlay.
    fn operator(&self, engine: &Tidemark, name: &str, flags: &[&str]) -> Operator {
        let rights = self.kube.kubeconfig_of_service_account(NAMESPACE, "tidemark");
        let address = format!("0.0.0.0:{}", self.port);
        let flags = [&["--admission", &address], flags].concat();
        Operator::start_with(&self.kube, engine.control(), rights, name, &flags)
    }

    /// Applies this spec, or only asks what would come of it.
    fn apply(&self, name: &str, spec: &str, dry_run: bool) -> Output {
        let dry_run = if dry_run {
            "--dry-run=server"
        } else {
            "--dry-run=none"
        };
        let apply = kubectl(&self.kube, ["apply", dry_run, "-f", "-"]);
        apply.output_with(manifest(name, spec).as_bytes())
    }

    /// Asks until the API server knows the webhook; answers the warnings.
    pub fn warned(&self, name: &str, spec: &str) -> Vec<String> {
        warned_in_time(|| self.apply(name, spec, true))
    }
}

/// The warnings of a dry run. It is repeated while operator or engine answer too late.
fn warned_in_time(dry_run: impl Fn() -> Output) -> Vec<String> {
    eventually("a warning", TIMEOUT, || {
        let output = dry_run();
        let warnings = warnings(&output);
        match warnings
            .first()
            .is_none_or(|first| first.contains("did not answer within"))
        {
            true => Err(format!("{output:?}")),
            false => Ok(warnings),
        }
    })
}

/// The address of this machine that is not loopback, which an endpoint may not be. Nothing is sent.
fn own_address() -> String {
    let socket = UdpSocket::bind("0.0.0.0:0").expect("a port");
    socket.connect("198.51.100.1:9").expect("a network");
    socket.local_addr().expect("bound").ip().to_string()
}

fn warnings(output: &Output) -> Vec<String> {
    let reported = String::from_utf8_lossy(&output.stderr);
    let warnings = reported.lines().filter_map(|line| line.strip_prefix("Warning: "));
    warnings.map(str::to_owned).collect()
}

fn reviews(operator: &Operator) -> f64 {
    let results = ["safe", "warned", "denied", "unchecked"].iter();
    let series =
        results.map(|result| format!("tidemark_operator_admission_reviews_total{{result=\"{result}\"}}"));
    series.map(|series| operator.metric(&series)).sum()
}

/// The operator registers itself under the name that the overlay gives its configuration, and may.
#[test]
fn another_installation_has_objects_of_its_own() {
    let folder = overlay_folder(&overlay("another/kustomization.yaml"));
    let built = Start::new("kubectl", peers::executable("kubectl"))
        .args(["kustomize", &folder.path().display().to_string()])
        .run();
    assert!(!built.contains("tidemark-tidemark-admission"), "{built}");
    let named = built.matches("platform-tidemark-admission").count();
    assert_eq!(
        named, 6,
        "three objects, the role's right, its binding, the operator: {built}"
    );
    let service = "name: tidemark-admission\n      namespace: platform";
    assert!(built.contains(service), "{built}");
}

#[test]
fn a_change_that_would_be_blocked_is_reported_when_it_is_applied() {
    let scene = Scene::start();
    let home = TempDir::new("admission");
    let mut engine = Tidemark::engine(home.path(), &["--check-interval", "1h"]);
    let mut operator = scene.operator(&engine, "warning", &[]);
    for name in ["orders", "doomed"] {
        let more = if name == "doomed" {
            ", deletionPolicy: Delete"
        } else {
            ""
        };
        apply(&scene.kube, name, &spec("-1", more));
        ready(&scene.kube, name, "True/Applied");
        fill(&engine, name);
        read(&engine, "billing", name, 100);
    }
    // A dry run and the apply get the same answer, and the change stays pending.
    let dry = scene.warned("orders", &spec("3000", ""));
    assert!(
        dry[0].starts_with(&format!("orders: {BLOCKED}"))
            && dry[0].ends_with(" records (partition 0); tidemark explain SlowReader"),
        "{dry:?}"
    );
    assert!(dry[1].starts_with("orders: Let it "), "{dry:?}");
    assert!(dry.iter().all(|line| line.starts_with("orders: ")), "{dry:?}");
    assert!(dry.concat().contains("tidemark.dev/accept-loss=\""), "{dry:?}");
    let applied = scene.apply("orders", &spec("3000", ""), false);
    assert!(applied.status.success());
    // What follows the verdict has ages in it.
    assert_eq!(warnings(&applied)[0], dry[0]);
    ready(&scene.kube, "orders", "False/SlowReader");

    // An edit of the annotation alone gets an answer too.
    for (value, words) in [
        ("true", "does not fit: it lacks"),
        (
            dry.last().unwrap().split('"').nth(1).unwrap(),
            "the annotation tidemark.dev/accept-loss accepts",
        ),
    ] {
        let annotation = format!("tidemark.dev/accept-loss={value}");
        let annotate = ["annotate", "--dry-run=server", "topic", "orders", &annotation];
        let reported = warned_in_time(|| kubectl(&scene.kube, annotate).output()).join("\n");
        assert!(
            reported.contains(words) && reported.contains("billing"),
            "{reported}"
        );
    }

    // A deletion of data that is not read is one too.
    let delete = ["delete", "topic", "doomed", "--dry-run=server"];
    let reported = warned_in_time(|| kubectl(&scene.kube, delete).output());
    assert!(
        reported[0].starts_with("doomed: blocked: billing would lose 300 records"),
        "{reported:?}"
    );
    let keep = reported
        .last()
        .unwrap()
        .split_once("to keep it, run kubectl ")
        .unwrap()
        .1;
    let keep = keep.split(' ').map(|word| word.trim_matches('\''));
    let patched = kubectl(&scene.kube, keep.chain(["--dry-run=server", "-o", "yaml"])).run();
    assert!(patched.contains("\n  deletionPolicy: Retain"), "{patched}");

    // With a delay no reader blocks that of the resource.
    apply(
        &scene.kube,
        "doomed",
        &spec("-1", ", deletionPolicy: Delete, deletionDelay: 24h"),
    );
    let reported = warned_in_time(|| kubectl(&scene.kube, delete).output());
    assert!(
        reported[0].starts_with("doomed: topic doomed stays for 1d") && reported[1].contains("billing"),
        "{reported:?}"
    );
    apply(&scene.kube, "doomed", &spec("-1", ", deletionPolicy: Delete"));

    // A safe change gets no warning. Labels, and what the operator itself writes, are no reason to ask.
    let before = reviews(&operator);
    let safe = scene.apply("orders", &spec("-1", ""), false);
    assert!(safe.status.success() && warnings(&safe).is_empty(), "{safe:?}");
    ready(&scene.kube, "orders", "True/Applied");
    kubectl(&scene.kube, ["label", "topic", "orders", "team=data"]).run();
    apply(&scene.kube, "fresh", &spec("-1", ", deletionPolicy: Delete"));
    ready(&scene.kube, "fresh", "True/Applied");
    assert_eq!(reviews(&operator) - before, 2.0, "one edit and one creation");

    // Only an owner in a namespace that the operator does not watch gives way to an adoption, as after a restore.
    let second = scene.warned("heir", &spec("-1", ", topicName: orders"));
    assert!(second.concat().contains("delete that one"), "{second:?}");
    let restored = r#"{"owner": {"uid": "1", "namespace": "production", "name": "carts"}}"#;
    engine.http("PUT", "/v1/topics/carts", Some(restored)).json(200);
    let copy = scene.warned("carts", &spec("-1", "")).concat();
    assert!(
        copy.contains("production/carts")
            && copy.contains("set spec.adopt to true")
            && !copy.contains("delete"),
        "{copy}"
    );

    let adopting = spec("-1", ", topicName: orders, adopt: true");
    let owned = scene.warned("heir", &adopting);
    assert!(
        owned[0].starts_with("heir: not checked: the topic is adopted"),
        "{owned:?}"
    );
    let heir = || warnings(&scene.apply("heir", &adopting, true));
    kubectl(&scene.kube, ["delete", "topic", "orders"]).run();
    until("the topic to be free for adoption", TIMEOUT, || heir().is_empty());
    kubectl(
        &scene.kube,
        ["annotate", "topic", "fresh", "tidemark.dev/paused=true"],
    )
    .run();
    let paused = scene.warned("fresh", &spec("1Gi", ""));
    assert_eq!(
        paused,
        ["fresh: not applied: the Topic is paused; tidemark explain Paused"]
    );
    kubectl(
        &scene.kube,
        ["annotate", "topic", "fresh", "tidemark.dev/paused-"],
    )
    .run();
    apply(&scene.kube, "orders", &spec("-1", ""));
    ready(&scene.kube, "orders", "True/Applied");

    let short =
        "{config: {retention.ms: 1m}, readers: {headroom: 10m, ignored: [{group: '*', reason: ad hoc}]}}";
    let notes = scene.warned("fresh", short);
    assert!(notes[0].contains("that stops for 1m loses records"), "{notes:?}");
    assert!(notes[2].contains("excludes every consumer group"), "{notes:?}");

    // What the API server does not check is reported as well.
    let throttled = "{config: {leader.replication.throttled.replicas: some}}";
    let invalid = scene.warned("orders", throttled);
    assert!(
        invalid[0].starts_with("orders: invalid: spec.config.leader.replication.throttled.replicas"),
        "{invalid:?}"
    );

    // Nothing waits for an engine or an operator that hangs, or is not there.
    engine.process().signal(Signal::STOP);
    // The operator gives up only a second before the API server does, so its answer can be too late.
    let mut bytes = 3000;
    let unchecked = eventually("an answer without the engine", TIMEOUT, || {
        bytes += 1;
        let output = scene.apply("orders", &spec(&format!("{bytes}"), ""), false);
        assert!(output.status.success(), "{output:?}");
        warnings(&output).into_iter().next().ok_or("no warning")
    });
    engine.process().signal(Signal::CONT);
    assert!(unchecked.contains(": not checked: "), "{unchecked}");
    operator.signal(Signal::STOP);
    let hangs = scene.apply("orders", &spec("4000", ""), false);
    operator.signal(Signal::CONT);
    operator.kill();
    let gone = scene.apply("orders", &spec("5000", ""), false);
    for output in [hangs, gone] {
        assert!(
            output.status.success() && warnings(&output).is_empty(),
            "{output:?}"
        );
    }

    denied(&scene, &engine);
    kubectl_has_a_plugin(&scene.kube);
}

/// What it reads from the API server; the rest needs a pod, and is tried on the node.
fn kubectl_has_a_plugin(kube: &KubeApi) {
    let run = |name: &str, args: &str| {
        let link = kube.home().join(name);
        if !link.exists() {
            std::os::unix::fs::symlink(binary(), &link).expect("our own folder");
        }
        let plugin = Start::new(name, link).env("KUBECONFIG", kube.kubeconfig());
        plugin.args(args.split(' ')).run()
    };
    let everywhere = run("kubectl-tidemark", "status -A");
    assert!(
        everywhere.contains("orders") && everywhere.contains("doomed"),
        "{everywhere}"
    );
    let mut rows = everywhere.lines();
    let (headers, first) = (rows.next().unwrap(), rows.next().unwrap());
    assert!(
        headers.starts_with("NAME ") && headers.ends_with(" NAMESPACE"),
        "{headers}"
    );
    assert!(first.ends_with(" tidemark"), "{first}");
    let one = run("kubectl-tidemark", "status orders -n tidemark -o json");
    let one: serde_json::Value = serde_json::from_str(&one).expect("JSON");
    assert_eq!(one["metadata"]["name"], "orders");
    let completed = run("kubectl_complete-tidemark", "readers -n tidemark ord");
    assert_eq!(completed, "orders\n:4\n");
}

/// With `deny` a blocked change is refused. The certificate is replaced meanwhile, and no change slips
/// through.
fn denied(scene: &Scene, engine: &Tidemark) {
    patch(
        &scene.kube,
        "orders",
        r#"{"spec": {"config": {"retention.bytes": -1}}}"#,
    );
    let flags = ["--admission-effect", "deny", "--admission-rotation", "30s"];
    let operator = scene.operator(engine, "denying", &flags);
    ready(&scene.kube, "orders", "True/Applied");
    let refused = |output: &Output| {
        let reported = String::from_utf8_lossy(&output.stderr).into_owned();
        match !output.status.success() && reported.contains(&format!("denied the request: {BLOCKED}")) {
            true => Ok(()),
            false => Err(reported),
        }
    };
    eventually("a refusal", TIMEOUT, || {
        refused(&scene.apply("orders", &spec("3000", ""), true))
    });
    let rules = spec("-1", ", access: [{principal: 'User:shop', allow: [Read]}]");
    let unenforced = scene.warned("ruled", &rules).concat();
    assert!(
        unenforced.starts_with("ruled: not ready: ") && unenforced.contains("--authorization declared"),
        "{unenforced}"
    );
    assert!(scene.apply("ruled", &rules, true).status.success());
    let authority = || {
        let path = "jsonpath={.webhooks[0].clientConfig.caBundle}";
        let get = [
            "get",
            "validatingwebhookconfiguration",
            "tidemark-tidemark-admission",
            "-o",
            path,
        ];
        scene.kube.kubectl(get).run()
    };
    let (first, rotated) = (authority(), AtomicBool::new(false));
    // A change that is answered too late is stored, and the same one again would be none.
    let bytes = AtomicU32::new(3000);
    let excused = AtomicU32::new(0);
    let log = scene.kube.home().join("kube-apiserver.log");
    std::thread::scope(|scope| {
        let asking = [0, 1].map(|_| {
            scope.spawn(|| {
                let mut asked = 0;
                while !rotated.load(Ordering::Relaxed) || asked == 0 {
                    let lowered = spec(&bytes.fetch_add(1, Ordering::Relaxed).to_string(), "");
                    let logged = std::fs::metadata(&log).expect("a log").len() as usize;
                    let output = scene.apply("orders", &lowered, false);
                    if output.status.success() && was_late(&output, &log, logged) {
                        let count = excused.fetch_add(1, Ordering::Relaxed) + 1;
                        assert!(
                            count <= MAX_LATE_ADMISSIONS,
                            "{count} changes were admitted after a timeout; the last: {output:?}"
                        );
                        continue;
                    }
                    refused(&output).expect("a refusal, whatever the certificate");
                    asked += 1;
                }
            })
        });
        // Old, both, new.
        let done = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
            eventually("another authority", TIMEOUT, || {
                let now = authority();
                let (grown, replaced) = (now.len() > first.len() + 99, now != first);
                if replaced && !grown { Ok(()) } else { Err(now) }
            });
        }));
        rotated.store(true, Ordering::Relaxed);
        for asking in asking {
            asking.join().expect("no change slipped through");
        }
        done.expect("a rotation");
    });
    let safe = scene.apply("orders", &spec("-1", ", partitions: 2"), false);
    assert!(safe.status.success(), "{safe:?}");
    drop(operator);
    policies(scene);
}

/// Whether a change went through because a process stood still: the operator says so of the engine, or the
/// API server of the operator, behind the first `logged` bytes of its log. A bad certificate has other words.
fn was_late(output: &Output, log: &Path, logged: usize) -> bool {
    let text = std::fs::read(log).expect("a log");
    let since = String::from_utf8_lossy(&text[logged..]);
    let causes = [
        "deadline exceeded",
        "Client.Timeout",
        "unable to handle the request",
    ];
    let mut unanswered = since.lines().filter(|line| line.contains("failing open"));
    warnings(output).concat().contains("did not answer within")
        || unanswered.any(|line| causes.iter().any(|cause| line.contains(cause)))
}

/// Each rule warns, and refuses where its binding says so.
fn policies(scene: &Scene) {
    let folder = peers::source("deploy/policies").display().to_string();
    apply(
        &scene.kube,
        "earlier",
        "{config: {retention.ms: 1d}, readers: {onLoss: Allow}}",
    );
    patch(
        &scene.kube,
        "earlier",
        r#"{"metadata": {"finalizers": ["example.org/keep"]}}"#,
    );
    scene.kube.kubectl(["apply", "-k", &folder]).run();
    let minimum = "tidemark.dev/minimum-retention=7d";
    scene
        .kube
        .kubectl(["annotate", "namespace", NAMESPACE, minimum])
        .run();
    let cases = [
        (
            "tidemark-retention-changed",
            "{config: {retention.ms: 8d, retention.bytes: -1}}",
            "retention.ms -1 → 8d",
        ),
        (
            "tidemark-minimum-retention",
            "{config: {retention.ms: -1, retention.bytes: -1}, partitionConfig: [{partition: 0, config: {retention.ms: 36h}}]}",
            "retention.ms is -1, 36h; namespace tidemark asks for at least 7d",
        ),
        (
            "tidemark-loss-accepted-by",
            "{config: {retention.ms: -1, retention.bytes: -1}, readers: {onLoss: Allow}}",
            "needs the annotation tidemark.dev/loss-accepted-by",
        ),
    ];
    for (policy, spec, words) in cases {
        eventually(policy, TIMEOUT, || {
            let output = scene.apply("orders", spec, true);
            let reported = warnings(&output).iter().any(|line| line.contains(words));
            if output.status.success() && reported {
                Ok(())
            } else {
                Err(format!("{output:?}"))
            }
        });
        let deny = r#"{"spec": {"validationActions": ["Deny"]}}"#;
        let binding = [
            "patch",
            "validatingadmissionpolicybinding",
            policy,
            "--type=merge",
            "-p",
            deny,
        ];
        scene.kube.kubectl(binding).run();
        eventually(policy, TIMEOUT, || {
            let output = scene.apply("orders", spec, true);
            let refused = String::from_utf8_lossy(&output.stderr).contains(words);
            if !output.status.success() && refused {
                Ok(())
            } else {
                Err(format!("{output:?}"))
            }
        });
    }
    // A Topic that is older than the rules can still lose its finalizers.
    patch(&scene.kube, "earlier", r#"{"metadata": {"finalizers": null}}"#);
    // The annotation that accepts one loss counts as `onLoss: Allow`, also where no spec changes with it.
    let accept = [
        "annotate",
        "--dry-run=server",
        "topic",
        "orders",
        "tidemark.dev/accept-loss=defaults",
    ];
    let unnamed = kubectl(&scene.kube, accept).output();
    let error = String::from_utf8_lossy(&unnamed.stderr);
    assert!(
        !unnamed.status.success() && error.contains("loss-accepted-by"),
        "{unnamed:?}"
    );
    kubectl(
        &scene.kube,
        accept.into_iter().chain(["tidemark.dev/loss-accepted-by=Ada"]),
    )
    .run();
    // What breaks none of them goes through.
    let mut fine = topic(&scene.kube, "orders");
    fine["metadata"]["annotations"]["tidemark.dev/loss-accepted-by"] = "Ada Lovelace".into();
    fine["spec"]["readers"]["onLoss"] = "Allow".into();
    let replace = kubectl(&scene.kube, ["replace", "--dry-run=server", "-f", "-"]);
    replace.run_with(fine.to_string().as_bytes());
}
