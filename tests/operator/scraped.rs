//! A page of metrics as a test reads it, and what Prometheus makes of it.
use std::collections::{BTreeMap, BTreeSet};

use regex::Regex;
use serde_json::{Value, json};

use crate::support::peers;
use crate::support::process::Start;
use crate::support::temp::TempDir;

/// One metric.
#[derive(Debug, Default)]
pub struct Family {
    pub kind: String,
    pub help: String,
    /// Names of its labels, in the order of the page.
    pub labels: Vec<String>,
}

/// What one endpoint exports.
#[derive(Debug)]
pub struct Scraped {
    /// By the name of the `TYPE` line.
    pub families: BTreeMap<String, Family>,
    /// Name, labels and value of each sample.
    samples: Vec<(String, String, String)>,
}

impl Scraped {
    /// Reads Prometheus' text format.
    pub fn read(text: &str) -> Self {
        let sample = Regex::new(r"^([a-z_]+)(?:\{(.*)\})? (\S+)$").expect("a pattern");
        let label = Regex::new(r#"([a-z_]+)="(?:[^"\\]|\\.)*""#).expect("a pattern");
        let (mut families, mut samples) = (BTreeMap::<String, Family>::new(), Vec::new());
        let mut current = String::new();
        for line in text.lines() {
            if let Some((name, help)) = line.strip_prefix("# HELP ").and_then(|rest| rest.split_once(' ')) {
                name.clone_into(&mut current);
                families.entry(current.clone()).or_default().help = help.trim_end_matches('.').to_owned();
            } else if let Some(kind) = line.strip_prefix(&format!("# TYPE {current} ")) {
                families.entry(current.clone()).or_default().kind = kind.to_owned();
            } else {
                let found = sample
                    .captures(line)
                    .unwrap_or_else(|| panic!("no sample: {line}"));
                let labels = found.get(2).map_or("", |labels| labels.as_str());
                let family = families.get_mut(&current).expect("a type comes first");
                for found in label.captures_iter(labels) {
                    let name = found[1].to_owned();
                    if name != "le" && !family.labels.contains(&name) {
                        family.labels.push(name);
                    }
                }
                samples.push((found[1].to_owned(), labels.to_owned(), found[3].to_owned()));
            }
        }
        Self { families, samples }
    }

    /// The names that a query may use, each with the labels that it has.
    pub fn series(&self) -> BTreeMap<String, BTreeSet<String>> {
        let mut all = BTreeMap::new();
        for (name, family) in &self.families {
            let suffixes: &[&str] = match family.kind.as_str() {
                "histogram" => &["_bucket", "_sum", "_count"],
                _ => &[""],
            };
            for suffix in suffixes {
                let labels = family.labels.iter().cloned().collect();
                all.insert(format!("{name}{suffix}"), labels);
            }
        }
        all
    }

    /// The rows of the reference page.
    pub fn reference(&self) -> impl Iterator<Item = String> {
        self.families.iter().map(|(name, family)| {
            let labels: Vec<String> = family.labels.iter().map(|label| format!("`{label}`")).collect();
            let (kind, help) = (&family.kind, &family.help);
            format!("| `{name}` | {kind} | {} | {help} |", labels.join(", "))
        })
    }

    /// The samples as series of this job, which stand still for an hour.
    fn input(&self, job: &str) -> impl Iterator<Item = Value> {
        self.samples.iter().map(move |(name, labels, value)| {
            let target = format!("namespace=\"tidemark\",job=\"{job}\",instance=\"i\"");
            let separator = if labels.is_empty() { "" } else { "," };
            json!({"series": format!("{name}{{{target}{separator}{labels}}}"), "values": format!("{value}+0x60")})
        })
    }
}

/// Has Prometheus evaluate each query over these jobs; panics with those that are no query, or give no
/// series.
#[track_caller]
pub fn each_gives_series(jobs: &[(&str, &Scraped)], queries: &[String]) {
    let input: Vec<Value> = jobs.iter().flat_map(|(job, page)| page.input(job)).collect();
    let asked = queries.iter().map(|query| {
        let some = json!([{"labels": "{}", "value": 1}]);
        json!({"expr": format!("count({query}) > bool 0"), "eval_time": "50m", "exp_samples": some})
    });
    let asked: Vec<Value> = asked.collect();
    let tests = json!({
        "rule_files": [],
        "evaluation_interval": "1m",
        "tests": [{"interval": "1m", "input_series": input, "promql_expr_test": asked}],
    });
    let folder = TempDir::new("queries");
    std::fs::write(folder.join("queries.yaml"), tests.to_string()).expect("a file in our own folder");
    promtool(folder.path())
        .args(["test", "rules", "queries.yaml"])
        .run();
}

/// Prometheus' own tool, in this folder.
pub fn promtool(folder: &std::path::Path) -> Start {
    Start::new("promtool", peers::executable("promtool")).directory(folder)
}

/// Reads OpenMetrics as strictly as its specification.
#[track_caller]
pub fn is_openmetrics(text: &str) {
    let read = "import sys\n\
                from prometheus_client.openmetrics.parser import text_string_to_metric_families as read\n\
                print(len(list(read(sys.stdin.read()))))";
    let python = peers::folder("openmetrics").join("bin/python");
    let families = Start::new("openmetrics", python)
        .args(["-c", read])
        .run_with(text.as_bytes());
    let families: usize = families.trim().parse().expect("a number");
    assert!(families > 10, "{families}");
}
