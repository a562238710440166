//! The rules and the dashboard of `deploy/monitoring`, as far as they need no scrape.
use std::collections::BTreeSet;

use regex::Regex;
use serde_json::Value;
use tidemark_core::reason::Reason;

use crate::overlays::build_overlay;
use crate::scraped::promtool;
use crate::support::documentation::overlay;
use crate::support::peers;
use crate::support::temp::TempDir;

fn read(file: &str) -> String {
    std::fs::read_to_string(peers::source(file)).unwrap_or_else(|error| panic!("{file}: {error}"))
}

/// The rules of `deploy/monitoring`.
pub fn rules() -> Vec<Value> {
    let rules: Value = serde_saphyr::from_str(&read("deploy/monitoring/prometheusrule.yaml")).expect("YAML");
    rules["spec"]["groups"][0]["rules"]
        .as_array()
        .expect("a list")
        .clone()
}

/// The series that the tests of the alerts make up: `name{label="value", …}`.
pub fn made_up_series() -> BTreeSet<String> {
    let tests: Value = serde_saphyr::from_str(&read("tests/operator/alerts.yaml")).expect("YAML");
    let all = tests["tests"].as_array().expect("a list").iter();
    all.flat_map(|test| test["input_series"].as_array().expect("a list"))
        .map(|input| input["series"].as_str().expect("text").to_owned())
        .filter(|series| !series.starts_with("up{"))
        .collect()
}

/// The kinds of storage, by how the titles of the closed rows begin that are only for them.
pub const ENGINE: &str = "Engine";
pub const KAFKA_CLUSTER: &str = "Kafka clusters";

/// Each row and panel of the dashboard, with the title of the closed row that it lies in.
fn panels() -> Vec<(Value, Option<String>)> {
    let dashboard: Value = serde_json::from_str(&read("deploy/monitoring/tidemark.json")).expect("JSON");
    let mut all = Vec::new();
    for panel in dashboard["panels"].as_array().expect("a list") {
        all.push((panel.clone(), None));
        for inner in panel["panels"].as_array().into_iter().flatten() {
            assert_eq!(panel["collapsed"], true);
            all.push((inner.clone(), panel["title"].as_str().map(str::to_owned)));
        }
    }
    all
}

/// The queries of a panel, with something for each variable.
fn queries(panel: &Value) -> Vec<String> {
    let with_values = |target: &Value| {
        let mut query = target["expr"].as_str().expect("text").to_owned();
        for (variable, value) in [
            ("$namespace", ".*"),
            ("$topic", ".*"),
            ("$__rate_interval", "5m"),
            ("$__range", "30m"),
        ] {
            query = query.replace(variable, value);
        }
        assert!(
            !query.replace("\"$1\"", "").contains('$') && !query.contains("job="),
            "{query}"
        );
        query
    };
    panel["targets"]
        .as_array()
        .into_iter()
        .flatten()
        .map(with_values)
        .collect()
}

/// All queries of the dashboard.
pub fn dashboard_queries() -> Vec<String> {
    panels().iter().flat_map(|(panel, _)| queries(panel)).collect()
}

/// For each panel that has to work on this kind of storage, the union of its queries.
pub fn panel_queries(storage: &str) -> Vec<String> {
    let mut panels = panels();
    panels.retain(|(panel, row)| {
        panel["type"] != "row" && row.as_ref().is_none_or(|row| row.starts_with(storage))
    });
    panels
        .iter()
        .map(|(panel, _)| format!("({})", queries(panel).join(") or (")))
        .collect()
}

/// The query of the first panel.
pub fn table_query() -> String {
    panel_queries(ENGINE).remove(0)
}

/// Each alert fires and is silent where `alerts.yaml` says so, by Prometheus' own evaluation.
#[test]
fn each_alert_fires_when_it_should_and_only_then() {
    let file: Value = serde_saphyr::from_str(&read("deploy/monitoring/prometheusrule.yaml")).expect("YAML");
    let tests = read("tests/operator/alerts.yaml");
    let folder = TempDir::new("alerts");
    std::fs::write(folder.join("rules.yaml"), file["spec"].to_string()).expect("a file in our own folder");
    std::fs::write(folder.join("alerts.yaml"), &tests).expect("a file in our own folder");
    promtool(folder.path())
        .args(["check", "rules", "rules.yaml"])
        .run();
    promtool(folder.path())
        .args(["test", "rules", "alerts.yaml"])
        .run();

    let tests: Value = serde_saphyr::from_str(&tests).expect("YAML");
    let all = tests["tests"].as_array().expect("a list").iter();
    let expectations = all.flat_map(|test| test["alert_rule_test"].as_array().expect("a list"));
    let (firing, silent): (Vec<&Value>, Vec<&Value>) =
        expectations.partition(|expected| expected["exp_alerts"].is_array());
    for rule in rules() {
        let name = &rule["alert"];
        assert!(!rule["expr"].as_str().expect("text").contains("job="), "{name}");
        for (what, cases) in [("fire", &firing), ("be silent", &silent)] {
            let seen = cases.iter().any(|expected| expected["alertname"] == *name);
            assert!(seen, "{name} is never seen to {what}");
        }
    }
}

/// The names in an expression that select series, and an empty one for a selector without a name.
fn selected(expression: &str) -> Vec<String> {
    const OPERATORS: [&str; 7] = [
        "and",
        "or",
        "unless",
        "offset",
        "bool",
        "group_left",
        "group_right",
    ];
    let label_lists =
        Regex::new(r"\b(by|without|on|ignoring|group_left|group_right) \([a-z_, ]*\)").expect("a pattern");
    // A name with its matchers or the bracket of a call, matchers alone, or a number with its unit.
    let token = Regex::new(r"([A-Za-z_:][\w:]*)(\{[^}]*\}| *\()?|(\{[^}]*\})|\[[^\]]*\]|[0-9][\w.]*")
        .expect("a pattern");
    let expression = label_lists.replace_all(expression, "");
    let names = token.captures_iter(&expression).filter_map(|found| {
        let is_call = found.get(2).is_some_and(|rest| rest.as_str().ends_with('('));
        let name = found
            .get(1)
            .map(|name| name.as_str())
            .or(found.get(3).map(|_| ""))?;
        (!is_call && !OPERATORS.contains(&name)).then(|| name.to_owned())
    });
    names.collect()
}

/// Whoever is woken by an alert can read its rule, and no rule makes Prometheus read the series of other programs.
#[test]
fn each_rule_fits_on_two_lines_and_selects_only_tidemarks_metrics() {
    const LONGEST_LINE: usize = 156;
    let file = read("deploy/monitoring/prometheusrule.yaml");
    let written = Regex::new(r"(?m)^ {10}expr: (?:>-\n)?(.*\n(?: {12}.*\n)*)").expect("a pattern");
    assert_eq!(written.find_iter(&file).count(), rules().len());
    for found in written.captures_iter(&file) {
        let lines = Vec::from_iter(found[1].lines().map(str::trim));
        let fits = lines.len() <= 2 && lines.iter().all(|line| line.len() <= LONGEST_LINE);
        assert!(fits, "{lines:#?}");
    }
    for rule in rules() {
        let names = selected(rule["expr"].as_str().expect("text"));
        let are_ours = names.iter().all(|name| name.starts_with("tidemark_"));
        assert!(are_ours && !names.is_empty(), "{}: {names:?}", rule["alert"]);
    }
    let of_others =
        r#"sum by (job) (rate(tidemark_a{b="c"}[5m:1m] offset 1h)) unless on (job) up or {job="d"} > 0.5"#;
    assert_eq!(selected(of_others), ["tidemark_a", "up", ""]);
}

/// Every alert leads to a page that is there, whatever its labels are.
#[test]
fn each_alert_has_its_page() {
    for rule in rules() {
        let link = rule["annotations"]["runbook_url"]
            .as_str()
            .expect("every alert has one");
        for reason in Reason::ALL {
            let link = link.replace("{{ $labels.reason }}", reason.as_str());
            let (file, heading) = link.split_once('#').unwrap_or((&link, ""));
            let page = read(file);
            let mut headings = page.lines().filter_map(|line| line.strip_prefix("## "));
            assert!(
                heading.is_empty() || headings.any(|found| found.to_lowercase() == heading),
                "{link}"
            );
        }
    }
}

/// The overlay of the page watches its own engine, and Prometheus takes what it says of the OpenTelemetry
/// Collector.
#[test]
fn the_page_on_monitoring_works_as_written() {
    let built = build_overlay(&overlay("watched/kustomization.yaml"));
    for object in [
        "kind: ServiceMonitor",
        "kind: PrometheusRule",
        "name: tidemark-dashboard",
    ] {
        assert!(built.contains(object), "{object}");
    }
    assert!(!built.contains("namespace: tidemark\n"), "{built}");
    let collector: Value = serde_saphyr::from_str(&overlay("collector.yaml")).expect("YAML");
    let folder = TempDir::new("collector");
    let scrapes = collector["receivers"]["prometheus"]["config"].to_string();
    std::fs::write(folder.join("prometheus.yaml"), scrapes).expect("a file in our own folder");
    promtool(folder.path())
        .args(["check", "config", "prometheus.yaml"])
        .run();
}

/// Grafana shows a dashboard whose panels overlap or share an id in some way of its own.
#[test]
fn each_panel_has_its_place() {
    let mut taken = BTreeSet::new();
    let mut ids = BTreeSet::new();
    for (panel, row) in panels() {
        assert!(row.is_none_or(|row| row.starts_with(ENGINE) || row.starts_with(KAFKA_CLUSTER)));
        let title = &panel["title"];
        assert!(ids.insert(panel["id"].as_i64().expect("a number")), "{title}");
        let [x, y, w, h] =
            ["x", "y", "w", "h"].map(|side| panel["gridPos"][side].as_i64().expect("a number"));
        assert!(w > 0 && h > 0 && x + w <= 24, "{title}");
        for cell in (x..x + w).flat_map(|x| (y..y + h).map(move |y| (x, y))) {
            assert!(taken.insert(cell), "{title} overlaps another panel");
        }
        if panel["type"] != "row" {
            assert_eq!(panel["datasource"]["uid"], "${datasource}", "{title}");
            assert!(panel["description"].is_string(), "{title}");
        }
    }
}
