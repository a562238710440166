//! Whom the NetworkPolicy and the Services admit. The tier `node` has a network that enforces them.
use serde_json::{Value, json};

use crate::chart::{objects, template};
use crate::overlays::build_overlay;
use crate::support::documentation::overlay;
use crate::support::peers;
use crate::support::process::Start;
use crate::support::shell::ends_with;

pub const KAFKA: u16 = 9092;
const SECURE: u16 = 9093;
pub const EXTERNAL: u16 = 9094;
pub const METRICS: u16 = 9098;

const ADVERTISE: &str = "external.advertise=kafka.example.org:9094";

/// Where a connection comes from.
#[derive(Debug)]
pub enum Peer {
    /// A pod in a namespace with these labels.
    Pod(Value),
    /// A machine outside the cluster, in this range and in no other.
    Outside(&'static str),
}

pub const OFFICE: Peer = Peer::Outside("192.0.2.0/24");
pub const STRANGER: Peer = Peer::Outside("198.51.100.0/24");

fn pod_in(namespace: &str) -> Peer {
    Peer::Pod(json!({"kubernetes.io/metadata.name": namespace}))
}

fn labelled_pod(value: &str) -> Peer {
    Peer::Pod(json!({"kubernetes.io/metadata.name": "web", "tidemark.dev/client": value}))
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn selects(selector: &Value, labels: &Value) -> bool {
    let mut wanted = selector["matchLabels"].as_object().into_iter().flatten();
    wanted.all(|(name, value)| labels[name] == *value)
        && items(&selector["matchExpressions"]).all(|term| {
            assert_eq!(term["operator"], "In");
            items(&term["values"]).any(|value| *value == labels[term["key"].as_str().unwrap()])
        })
}

/// Kubernetes' rules for the ingress of a NetworkPolicy.
pub fn admits(policy: &Value, peer: &Peer, port: u16) -> bool {
    let matches = |from: &Value| match peer {
        Peer::Outside(range) => from["ipBlock"]["cidr"] == *range,
        Peer::Pod(labels) => match (from.get("namespaceSelector"), from.get("podSelector")) {
            (_, Some(pods)) if !selects(pods, &json!({})) => false,
            (Some(namespaces), _) => selects(namespaces, labels),
            (None, Some(_)) => labels["kubernetes.io/metadata.name"] == policy["metadata"]["namespace"],
            (None, None) => false,
        },
    };
    // An empty list stands for all ports, or all peers.
    let any = |list: &Value, test: &dyn Fn(&Value) -> bool| items(list).count() == 0 || items(list).any(test);
    items(&policy["spec"]["ingress"]).any(|rule| {
        any(&rule["ports"], &|entry| {
            entry["port"].as_f64() == Some(port.into())
        }) && any(&rule["from"], &matches)
    })
}

fn policy(manifests: &str) -> Value {
    objects(manifests)[r#""NetworkPolicy" "tidemark""#].clone()
}

fn charted(values: &str) -> String {
    template("tidemark", &["--set=crds.enabled=false", "--set", values]).run()
}

#[test]
fn a_port_without_logins_admits_only_named_and_labelled_namespaces() {
    let everywhere = build_overlay(&overlay("everywhere/kustomization.yaml"));
    let example = build_overlay(include_str!("../../deploy/overlays/example/kustomization.yaml"));
    for (manifests, admitted) in [
        (build_overlay("resources: [../deploy]\n"), &["tidemark"][..]),
        (everywhere, &["platform"]),
        (example, &["streaming"]),
        (charted(""), &["tidemark"]),
        (charted("operator.allNamespaces=true"), &["tidemark"]),
        (charted("operator.trustedNamespaces={shop}"), &["tidemark"]),
        (
            charted("admission.enabled=true,console.enabled=true"),
            &["tidemark"],
        ),
        (charted("operator.namespaces={shop}"), &["tidemark", "shop"]),
        (
            charted("operator.namespaces={shop},operator.ownNamespace=false"),
            &["tidemark", "shop"],
        ),
    ] {
        let policy = policy(&manifests);
        for namespace in ["tidemark", "platform", "streaming", "shop", "monitoring"] {
            let pod = pod_in(namespace);
            assert_eq!(
                admits(&policy, &pod, KAFKA),
                admitted.contains(&namespace),
                "{namespace}: {policy}"
            );
            assert!(admits(&policy, &pod, METRICS), "{namespace}: {policy}");
        }
        assert!(admits(&policy, &labelled_pod("true"), KAFKA), "{policy}");
        assert!(!admits(&policy, &labelled_pod("false"), KAFKA), "{policy}");
        assert!(!admits(&policy, &STRANGER, KAFKA) && !admits(&policy, &STRANGER, METRICS));
    }
}

#[test]
fn logins_and_metrics_are_open_to_every_namespace() {
    let pod = pod_in("shop");
    for (manifests, open) in [
        (
            build_overlay(&overlay("secure/kustomization.yaml")),
            &[SECURE, METRICS][..],
        ),
        (charted("secure.enabled=true"), &[SECURE, METRICS]),
        (build_overlay(&overlay("alone/kustomization.yaml")), &[METRICS]),
        (charted("engine.enabled=false"), &[METRICS]),
    ] {
        let policy = policy(&manifests);
        for port in [KAFKA, SECURE, EXTERNAL, METRICS] {
            assert_eq!(
                admits(&policy, &pod, port),
                open.contains(&port),
                "{port}: {policy}"
            );
            assert!(!admits(&policy, &STRANGER, port), "{port}: {policy}");
        }
    }
}

#[test]
fn a_port_outside_the_cluster_is_refused_without_logins_or_ranges() {
    let refuses = |values: &str, text: &str| {
        ends_with(&template("tidemark", &["--set", values]), 1, text)
            .unwrap_or_else(|e| panic!("{values}: {e}"))
    };
    for (values, path, ranges) in [
        (ADVERTISE, "/external/advertise", "external.sourceRanges"),
        (
            &format!("{ADVERTISE},service.sourceRanges={{192.0.2.0/24}}"),
            "/external/advertise",
            "external.sourceRanges",
        ),
        (
            "service.type=LoadBalancer",
            "/service/type",
            "service.sourceRanges",
        ),
        (
            "service.type=NodePort,networkPolicy.enabled=false",
            "/service/type",
            "service.sourceRanges",
        ),
    ] {
        let error = refuses(values, &format!("at '{path}'"));
        assert!(
            error.contains("secure.enabled") && error.contains(ranges),
            "{error}"
        );
    }
    let ranged = |range: &str| format!("service.type=NodePort,service.sourceRanges={{{range}}}");
    refuses(
        &format!("{},networkPolicy.enabled=false", ranged("192.0.2.0/24")),
        "at '/networkPolicy/enabled'",
    );
    let balanced = format!("{ADVERTISE},external.sourceRanges={{192.0.2.0/24}},networkPolicy.enabled=false");
    refuses(&balanced, "at '/networkPolicy/enabled'");
    charted(&format!("{balanced},secure.enabled=true"));
    for range in [
        "office",
        "192.0.2.7",
        "192.0.2.7/24",
        "192.0.2.0/33",
        "192.0.256.0/24",
        "2001:db8/32",
        "2001:db8::/129",
    ] {
        refuses(&ranged(range), "at '/service/sourceRanges/0'");
    }
    charted(&ranged("192.0.2.7/32,10.128.0.0/9,0.0.0.0/0,2001:db8::/32,::/0"));
    // Without an engine there is no such Service.
    charted("engine.enabled=false,service.type=LoadBalancer");
}

#[test]
fn ranges_reach_the_policy_and_only_the_service_of_a_load_balancer() {
    for (section, service, opening, ports) in [
        ("external", "tidemark-external", ADVERTISE, [EXTERNAL, EXTERNAL]),
        (
            "service",
            "tidemark",
            "engine.advertise=kafka.example.org:9092",
            [KAFKA, SECURE],
        ),
    ] {
        for kind in ["NodePort", "LoadBalancer"] {
            for (is_secure, has_ranges) in [(false, true), (true, true), (true, false)] {
                let mut values = format!("{opening},{section}.type={kind},secure.enabled={is_secure}");
                if has_ranges {
                    values += &format!(",{section}.sourceRanges={{192.0.2.0/24}}");
                }
                if (section, kind, has_ranges) == ("service", "LoadBalancer", true) {
                    ends_with(
                        &template("tidemark", &["--set", &values]),
                        1,
                        "set external.advertise",
                    )
                    .unwrap();
                    values = values.replace(&format!("{opening},"), "");
                }
                let manifests = charted(&values);
                let (policy, port) = (policy(&manifests), ports[usize::from(is_secure)]);
                assert!(admits(&policy, &OFFICE, port), "{values}");
                assert_eq!(admits(&policy, &STRANGER, port), !has_ranges, "{values}");
                assert_eq!(admits(&policy, &pod_in("shop"), port), is_secure, "{values}");
                assert!(admits(&policy, &pod_in("tidemark"), port), "{values}");
                for other in [KAFKA, SECURE, EXTERNAL, METRICS] {
                    assert!(
                        other == port || !admits(&policy, &OFFICE, other),
                        "{other}: {values}"
                    );
                }

                let spec = &objects(&manifests)[&format!(r#""Service" "{service}""#)]["spec"];
                assert_eq!(spec["type"], kind);
                assert_eq!(spec["externalTrafficPolicy"] == "Local", has_ranges, "{values}");
                let filter = (has_ranges && kind == "LoadBalancer").then_some(["192.0.2.0/24"]);
                assert_eq!(spec["loadBalancerSourceRanges"], json!(filter), "{values}");
            }
        }
    }
    let inside = charted("service.sourceRanges={192.0.2.0/24},external.sourceRanges={192.0.2.0/24}");
    assert!(!inside.contains("192.0.2.0"), "{inside}");
}

#[test]
fn the_notes_name_everyone_who_needs_no_login() {
    let notes = |values: &str| {
        let printed = Start::new("helm", peers::executable("helm"))
            .directory(peers::source("."))
            .args(["install", "tidemark", "deploy/helm/tidemark", "--dry-run=client"])
            .args(["--set", "crds.enabled=false", "--set", values])
            .run();
        printed.split_once("\nNOTES:").unwrap().1.to_owned()
    };
    let ranged = |range: &str| format!("{ADVERTISE},external.sourceRanges={{{range}}}");
    for (values, has_label, has_range, is_everyone) in [
        (String::new(), true, false, false),
        (ranged("192.0.2.0/24"), true, true, false),
        (ranged("192.0.2.0/24,0.0.0.0/0"), true, true, true),
        (
            "service.type=NodePort,service.sourceRanges={192.0.2.0/24}".to_owned(),
            true,
            true,
            false,
        ),
        (
            ranged("192.0.2.0/24") + ",secure.enabled=true",
            false,
            false,
            false,
        ),
    ] {
        let notes = notes(&values);
        let said = [
            "tidemark.dev/client=true",
            "Every address in 192.0.2.0/24",
            "everyone",
        ];
        assert_eq!(
            said.map(|text| notes.contains(text)),
            [has_label, has_range, is_everyone],
            "{notes}"
        );
    }
}
