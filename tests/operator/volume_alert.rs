//! `TidemarkVolumeFilling` on two weeks of loads with default segments, by Prometheus' own evaluation.
use std::collections::VecDeque;

use serde_json::{Value, json};

use crate::alerts::rules;
use crate::scraped::promtool;
use crate::support::temp::TempDir;

const GIB: i64 = 1 << 30;
const VOLUME: i64 = 20 * GIB;
/// Times are in steps of five minutes. Each has a retention pass and a scrape, and every second one an evaluation.
const HOUR: i64 = 12;
const DAY: i64 = 24 * HOUR;
const WEEK: i64 = 7 * DAY;
const END: i64 = 2 * WEEK;
const SEGMENT_BYTES: i64 = GIB;
const SEGMENT_AGE: i64 = WEEK;

/// A topic whose partitions get equal shares, so that all of them free a segment at once.
#[derive(Clone, Copy)]
struct Topic {
    partitions: i64,
    retention: i64,
    retention_bytes: Option<i64>,
    /// Bytes a day at a time.
    rate: fn(i64) -> i64,
}

fn by_age(partitions: i64, retention: i64, rate: fn(i64) -> i64) -> Topic {
    Topic {
        partitions,
        retention,
        retention_bytes: None,
        rate,
    }
}

fn by_size(partitions: i64, rate: fn(i64) -> i64) -> Topic {
    Topic {
        retention_bytes: Some(GIB),
        ..by_age(partitions, WEEK, rate)
    }
}

struct Segment {
    bytes: i64,
    first: i64,
    last: i64,
}

impl Topic {
    /// Its size at each step.
    fn sizes(self) -> Vec<i64> {
        let mut log: VecDeque<Segment> = VecDeque::new();
        let size = |log: &VecDeque<Segment>| log.iter().map(|segment| segment.bytes).sum::<i64>();
        let step = |now: i64| {
            let mut written = (self.rate)(now) / DAY / self.partitions;
            while written > 0 {
                let is_closed =
                    |last: &Segment| last.bytes == SEGMENT_BYTES || now - last.first >= SEGMENT_AGE;
                if log.back().is_none_or(is_closed) {
                    log.push_back(Segment {
                        bytes: 0,
                        first: now,
                        last: now,
                    });
                }
                let active = log.back_mut().unwrap();
                let taken = written.min(SEGMENT_BYTES - active.bytes);
                (active.bytes, active.last) = (active.bytes + taken, now);
                written -= taken;
            }
            while log.front().is_some_and(|oldest| {
                let rest = size(&log) - oldest.bytes;
                now - oldest.last > self.retention || self.retention_bytes.is_some_and(|limit| rest >= limit)
            }) {
                log.pop_front();
            }
            size(&log) * self.partitions
        };
        (0..=END).map(step).collect()
    }
}

/// The series and the expectations of a test of promtool. Each engine has a namespace.
#[derive(Default)]
struct Engines {
    series: Vec<Value>,
    expected: Vec<Value>,
}

impl Engines {
    /// Adds the series of an engine until its volume is full, and returns its free bytes.
    fn add(&mut self, name: &str, topics: &[Topic]) -> Vec<i64> {
        let sizes = Vec::from_iter(topics.iter().map(|topic| topic.sizes()));
        let free = (0..sizes[0].len()).map(|at| VOLUME - sizes.iter().map(|sizes| sizes[at]).sum::<i64>());
        let free = Vec::from_iter(free.take_while(|free| *free > 0));
        let constant = |value: i64| vec![value; free.len()];
        self.add_series(name, "volume_free_bytes", "", &free);
        self.add_series(name, "volume_size_bytes", "", &constant(VOLUME));
        let mut worst_case = 0;
        // The rule sums the partitions, so one series stands for all those of a topic.
        for (number, (topic, sizes)) in topics.iter().zip(&sizes).enumerate() {
            let labels = format!(r#"topic="{number}", partition="0""#);
            self.add_series(name, "log_size_bytes", &labels, &sizes[..free.len()]);
            if let Some(limit) = topic.retention_bytes {
                let limits = constant(limit * topic.partitions);
                self.add_series(name, "retention_limit_bytes", &labels, &limits);
                worst_case += (limit + SEGMENT_BYTES) * topic.partitions;
            }
        }
        let over_capacity = constant((worst_case > VOLUME).into());
        self.add_series(name, "operator_topics_over_capacity", "", &over_capacity);
        free
    }

    /// The pod is replaced on the ninth day, and gets another address.
    fn add_series(&mut self, name: &str, metric: &str, labels: &str, values: &[i64]) {
        let (old, new) = values.split_at(values.len().min(usize::try_from(8 * DAY).unwrap()));
        let text = |values: &[i64]| Vec::from_iter(values.iter().map(i64::to_string)).join(" ");
        for (instance, values) in [
            ("old", format!("{} stale", text(old))),
            ("new", format!("_x{} {}", old.len(), text(new))),
        ] {
            let series = format!(
                r#"tidemark_{metric}{{namespace="{name}", job="j", instance="{instance}", {labels}}}"#
            );
            self.series
                .push(json!({"series": series, "values": values.trim_end()}));
        }
    }

    fn expect(&mut self, name: &str, (from, until): (i64, i64), fires: bool) {
        let alerts = format!(r#"ALERTS{{namespace="{name}", alertstate="firing"}}"#);
        self.expected.push(json!({
            "expr": format!("count(count_over_time({alerts}[{}m]))", (until - from) * 5),
            "eval_time": format!("{}m", until * 5),
            "exp_samples": if fires { json!([{"value": 1}]) } else { json!([]) },
        }));
    }

    fn is_quiet(&mut self, name: &str, from: i64, topics: &[Topic]) {
        let free = self.add(name, topics);
        let least = *free.iter().min().unwrap();
        assert!((VOLUME / 5..VOLUME / 2).contains(&least), "{name}: {least}");
        self.expect(name, (from, END), false);
    }

    /// The volume fills by a load that begins at `from`. The alert fires `ahead` of its end, and at its end.
    fn is_announced(&mut self, name: &str, from: i64, ahead: i64, topics: &[Topic]) {
        let full = i64::try_from(self.add(name, topics).len()).unwrap();
        assert!(full < END, "{name} does not fill");
        self.expect(name, (0, from), false);
        self.expect(name, (from, full - ahead), true);
        self.expect(name, (full - 2, full), true);
    }
}

#[test]
fn a_steady_volume_is_quiet_and_one_that_fills_is_announced() {
    /// When the loads change that fill a volume.
    const CHANGE: i64 = 10 * DAY;
    fn after_the_change(now: i64, gib_a_day: i64) -> i64 {
        i64::from(now >= CHANGE) * gib_a_day * GIB
    }
    let six_partitions = by_size(6, |_| 150_000 * 86_400);
    let one_day = by_age(1, DAY, |_| 10 * GIB);
    let audit = by_age(1, END, |_| GIB / 100);
    let mut engines = Engines::default();

    engines.is_quiet("six-partitions", 0, &[six_partitions]);
    engines.is_quiet("one-day", 0, &[one_day]);
    engines.is_quiet("one-week", 0, &[by_age(1, WEEK, |_| 2 * GIB)]);
    engines.is_quiet("fast", 0, &[by_size(7, |_| 100 * GIB), audit]);
    // Without a size limit, the first rise of a fast load looks like one that goes on.
    engines.is_quiet("one-hour", DAY, &[by_age(12, HOUR, |_| 48 * GIB)]);
    let weekly = |now| i64::from(now % WEEK < 4 * HOUR) * 90 * GIB;
    engines.is_quiet("weekly-batch", DAY, &[by_age(3, HOUR * 6, weekly)]);

    engines.is_announced("slowly", HOUR, 12 * HOUR, &[by_age(1, WEEK, |_| 5 * GIB)]);
    engines.is_announced("quickly", HOUR, 3 * HOUR, &[by_age(1, WEEK, |_| 60 * GIB)]);
    engines.is_announced("high-limits", HOUR, 3 * HOUR, &[by_size(15, |_| 48 * GIB)]);
    let newcomer = by_age(1, WEEK, |now| after_the_change(now, 36));
    engines.is_announced("new-topic", CHANGE, 2 * HOUR, &[six_partitions, newcomer]);
    let busier = by_age(1, DAY, |now| 10 * GIB + after_the_change(now, 40));
    engines.is_announced("busier", CHANGE, 3 * HOUR, &[busier]);

    let mut rules = rules();
    rules.retain(|rule| rule["alert"] == "TidemarkVolumeFilling");
    let rules = json!({"groups": [{"name": "volume", "rules": rules}]});
    let test =
        json!({"interval": "5m", "input_series": engines.series, "promql_expr_test": engines.expected});
    let tests = json!({"rule_files": ["rules.yaml"], "evaluation_interval": "10m", "tests": [test]});
    let folder = TempDir::new("volume-alert");
    std::fs::write(folder.join("rules.yaml"), rules.to_string()).unwrap();
    std::fs::write(folder.join("tests.yaml"), tests.to_string()).unwrap();
    promtool(folder.path())
        .args(["test", "rules", "tests.yaml"])
        .run();
}
