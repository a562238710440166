//! What a running build responds: exit codes, HTTP statuses, the shape of its JSON, and metrics.
use kafka_protocol::messages::ApiVersionsRequest;
use regex::Regex;
use serde_json::{Value, json};

use super::files::reference;
use crate::clients::Connection;
use crate::site::{Site, manifest, status_file};
use crate::support::releases::{self, Build, DISCRIMINANTS, Facts, shape};

const WHILE_RUNNING: &[&str] = &[
    "--version",
    "completions bash",
    "confirm clock --control URL",
    "events blocked --control URL -o json",
    "explain Nonsense",
    "nonsense",
    "plan -f absent.yaml --control URL",
    "plan -f absent.yaml --ignore-missing --control URL",
    "plan -f allowed.yaml --control URL -o json",
    "plan -f blocked.yaml --control URL -o json",
    "plan -f blocked.yaml --control URL -o sarif",
    "plan -f clamped.yaml --control URL -o json",
    "plan -f invalid.yaml --control URL",
    "plan -f new.yaml --control URL -o json",
    "plan -f raised.yaml --control URL -o json",
    "probe live --control URL",
    "probe ready --control URL",
    "readers --control URL -o json",
    "readers blocked --below 100d --control URL",
    "status --control URL -o json",
    "status --data data -o json",
    "status --data nowhere",
    "status absent --data data",
    "status blocked --data data -o json",
];

const AT_REST: &[&str] = &[
    "inspect data -o json",
    "inspect data/logs/blocked-0 --plan --set retention.ms=3d -o json",
    "inspect data/logs/wire-0 --verify --batches -o json",
    "inspect nowhere",
    "plan -f blocked.yaml --data data -o json",
    "probe live --control URL",
];

pub fn responses(build: &Build) -> Facts {
    let mut site = Site::start(build);
    for (file, topic, retention, on_loss) in [
        ("allowed", "blocked", "4d", "Allow"),
        ("blocked", "blocked", "4d", "Refuse"),
        ("clamped", "clamped", "4d", "Clamp"),
        ("invalid", "new", "soon", "Refuse"),
        ("new", "new", "1d", "Refuse"),
        ("raised", "kept", "60d", "Refuse"),
    ] {
        let manifest = manifest(topic, retention, on_loss).to_string();
        std::fs::write(site.home.join(format!("{file}.yaml")), manifest).unwrap();
    }
    let mut facts: Facts = WHILE_RUNNING
        .iter()
        .flat_map(|line| command(build, &site, line))
        .collect();
    facts.insert(order_of_a_plan(build, &site));
    facts.extend(shape(
        "status file",
        &status_file(site.home.path(), "blocked").unwrap(),
    ));
    facts.extend(requests(&site));
    let apis = Connection::open(site.run.bootstrap()).send(0, &ApiVersionsRequest::default());
    for api in apis.api_keys {
        let versions = api.min_version..=api.max_version;
        facts
            .extend(versions.map(|version| format!("Kafka API {:02} serves version {version}", api.api_key)));
    }
    facts.insert(format!("tidemark run, after SIGTERM: {}", site.run.stop()));
    let at_rest = AT_REST.iter().flat_map(|line| command(build, &site, line));
    facts.extend(at_rest.map(|fact| format!("at rest, {fact}")));
    facts
}

fn output(build: &Build, site: &Site, line: &str) -> std::process::Output {
    let line = line.replace("URL", &format!("http://{}", site.run.control()));
    build
        .tidemark(line.split(' '))
        .directory(site.home.path())
        .output()
}

fn command(build: &Build, site: &Site, line: &str) -> Facts {
    let (subject, output) = (format!("tidemark {line}"), output(build, site, line));
    let mut facts = Facts::from([format!("{subject}: {}", output.status)]);
    if line.ends_with("json") || line.ends_with("sarif") {
        for document in serde_json::Deserializer::from_slice(&output.stdout).into_iter() {
            facts.extend(shape(&subject, &document.unwrap()));
        }
    }
    facts
}

fn order_of_a_plan(build: &Build, site: &Site) -> String {
    let line = "plan -f raised.yaml -f new.yaml -f blocked.yaml --control URL -o json";
    let verdicts: Vec<Value> = serde_json::from_slice(&output(build, site, line).stdout).unwrap();
    let topics: Value = verdicts.iter().map(|verdict| verdict["topic"].clone()).collect();
    format!("tidemark {line}: topics {topics}")
}

/// The bodies of successful requests are in the OpenAPI document; these are the statuses and problems.
fn requests(site: &Site) -> Facts {
    let owner = |uid: &str| json!({"uid": uid, "namespace": "shop", "name": uid});
    let gets = [
        "/healthz",
        "/readyz",
        "/metrics",
        "/v1/events/history",
        "/v1/nonsense",
        "/v1/overview",
        "/v1/owners",
        "/v1/readers",
        "/v1/topics",
        "/v1/topics/absent",
        "/v1/topics/blocked",
        "/v1/topics/blocked/partitions/0/segments",
        "/v1/topics/blocked/partitions/9/segments",
        "/v1/topics/blocked/readers",
    ];
    let changes = [
        (
            "POST",
            "/v1/topics/blocked/plan",
            json!({"config": {"retention.ms": "1000"}}),
        ),
        (
            "PUT",
            "/v1/topics/api",
            json!({"owner": owner("a"), "partitions": 2}),
        ),
        (
            "PUT",
            "/v1/topics/api",
            json!({"owner": owner("a"), "partitions": 1}),
        ),
        ("PUT", "/v1/topics/api", json!({"owner": owner("b")})),
        ("PUT", "/v1/topics/api", json!({"nonsense": 1})),
        (
            "PUT",
            "/v1/topics/api",
            json!({"owner": owner("a"), "config": {"retention.ms": "x"}}),
        ),
        ("DELETE", "/v1/topics/api?owner=a&policy=Retain", Value::Null),
        ("PATCH", "/v1/topics", Value::Null),
        ("POST", "/v1/retention/clock", Value::Null),
        ("POST", "/v1/retention/pass", Value::Null),
        ("POST", "/v1/retention/state", Value::Null),
    ];
    let mut facts = Facts::new();
    for (method, path, body) in gets
        .map(|path| ("GET", path, Value::Null))
        .into_iter()
        .chain(changes)
    {
        let body = (!body.is_null()).then(|| body.to_string());
        let subject = format!("{method} {path} {}", body.as_deref().unwrap_or_default());
        let (subject, reply) = (subject.trim_end(), site.run.http(method, path, body.as_deref()));
        let media_type = reply
            .head
            .lines()
            .find_map(|line| line.strip_prefix("content-type: "));
        facts.insert(format!("{subject}: {} {}", reply.status, media_type.unwrap()));
        let document: Value = serde_json::from_str(&reply.body).unwrap_or_default();
        for field in DISCRIMINANTS.iter().filter(|field| document[field].is_string()) {
            facts.insert(format!("{subject}: .{field} = {}", document[field]));
        }
    }
    facts
}

/// The metrics of a scrape with default flags, and those of the reference, which has the ones that need a
/// fault or Kubernetes to appear; another test holds the reference to the code.
pub fn metrics(build: &Build) -> Facts {
    let site = Site::start(build);
    let mut facts = releases::metrics(&site.run.http("GET", "/metrics", None).body);
    let row = Regex::new(r"(?m)^\| `(\w+)` \| (\w+) \|([^|]*)\|").unwrap();
    for found in row.captures_iter(&reference(build, "metrics.md")) {
        facts.insert(format!("{} is a {}", &found[1], &found[2]));
        let labels = found[3].split('`').skip(1).step_by(2);
        facts.extend(labels.map(|label| format!("{} has label {label}", &found[1])));
    }
    facts
}
