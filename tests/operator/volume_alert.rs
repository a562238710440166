//! `TidemarkVolumeFilling` on two weeks of loads with default segments, by the engine's forecast and Prometheus' own
//! evaluation.
use std::collections::VecDeque;

use serde_json::{Value, json};
use tidemark_core::contract::Volume;
use tidemark_core::filling::{GrowingLog, VolumeReading, VolumeTrend};
use tidemark_core::retention::{Rules, SegmentFacts, SegmentProfile};

use crate::alerts::rules;
use crate::scraped::promtool;
use crate::support::temp::TempDir;

const GIB: i64 = 1 << 30;
const VOLUME: i64 = 20 * GIB;
/// Times are in steps of five minutes. Each has a retention pass and a scrape.
const STEP_MS: i64 = 300_000;
const HOUR: i64 = 12;
const DAY: i64 = 24 * HOUR;
const WEEK: i64 = 7 * DAY;
const END: i64 = 2 * WEEK;
/// When the pod is replaced. The new one has another address, and no trend.
const RESTART: i64 = 8 * DAY;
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
    /// The peak that the engine expects of a partition with these segments.
    fn peak(self, log: &VecDeque<Segment>, now: i64) -> i64 {
        let mut segments = SegmentProfile::new();
        for (base_offset, segment) in (0_i64..).zip(log) {
            segments.push(SegmentFacts {
                base_offset,
                size_bytes: segment.bytes,
                largest_timestamp: segment.last * STEP_MS,
                modified_ms: segment.last * STEP_MS,
                without_future: None,
            });
        }
        let growing = GrowingLog {
            segments: &segments,
            rules: Rules {
                retention_ms: self.retention * STEP_MS,
                retention_bytes: self.retention_bytes.unwrap_or(-1),
                ..Rules::default()
            },
            bytes_per_second: (self.rate)(now) / 86_400 / self.partitions,
            check_interval_ms: STEP_MS,
        };
        growing.peak_bytes(now * STEP_MS)
    }

    /// Its size and its expected peak at each step.
    fn sizes(self) -> Vec<(i64, i64)> {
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
            (
                size(&log) * self.partitions,
                self.peak(&log, now) * self.partitions,
            )
        };
        (0..=END).map(step).collect()
    }
}

/// The series and the expectations of a test of promtool. Each scene has a namespace, and all have one job.
#[derive(Default)]
struct Engines {
    series: Vec<Value>,
    expected: Vec<Value>,
}

impl Engines {
    /// Adds the series of an engine until its volume is full, and returns its free bytes.
    #[allow(clippy::cast_precision_loss, reason = "a ratio")]
    fn add(&mut self, name: &str, topics: &[Topic]) -> Vec<i64> {
        let sizes = Vec::from_iter(topics.iter().map(|topic| topic.sizes()));
        let (mut free, mut ratios, mut filling) = (Vec::new(), Vec::new(), Vec::new());
        let mut trend = VolumeTrend::default();
        for (at, now) in (0..=END).enumerate() {
            let log_bytes: i64 = sizes.iter().map(|sizes| sizes[at].0).sum();
            let free_bytes = VOLUME - log_bytes;
            if free_bytes <= 0 {
                break;
            }
            if now == RESTART {
                trend = VolumeTrend::default();
            }
            trend.add(VolumeReading {
                at_ms: now * STEP_MS,
                volume: Volume {
                    total_bytes: VOLUME,
                    free_bytes,
                },
                log_bytes,
                peak_bytes: sizes.iter().map(|sizes| sizes[at].1).sum(),
            });
            let ratio = free_bytes as f64 / VOLUME as f64;
            free.push(free_bytes);
            ratios.push(ratio);
            filling.push(if trend.is_filling() { ratio } else { 1.0 });
        }
        let id = self.series.len();
        self.add_series(name, id, "volume_free_ratio", "", &ratios);
        self.add_series(name, id, "volume_filling", &format!(r#"id="{id}""#), &filling);
        free
    }

    fn add_series(&mut self, name: &str, id: usize, metric: &str, labels: &str, values: &[f64]) {
        let (old, new) = values.split_at(values.len().min(usize::try_from(RESTART).unwrap()));
        let text = |values: &[f64]| Vec::from_iter(values.iter().map(f64::to_string)).join(" ");
        for (instance, values) in [
            ("old", format!("{} stale", text(old))),
            ("new", format!("_x{} {}", old.len(), text(new))),
        ] {
            let series = format!(
                r#"tidemark_{metric}{{namespace="{name}", job="j", instance="{instance}-{id}", {labels}}}"#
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

    /// Has Prometheus evaluate the rule at this interval.
    fn check(self, interval: &str) {
        let mut rules = rules();
        rules.retain(|rule| rule["alert"] == "TidemarkVolumeFilling");
        let rules = json!({"groups": [{"name": "volume", "rules": rules}]});
        let test = json!({"interval": "5m", "input_series": self.series, "promql_expr_test": self.expected});
        let tests = json!({"rule_files": ["rules.yaml"], "evaluation_interval": interval, "tests": [test]});
        let folder = TempDir::new("volume-alert");
        std::fs::write(folder.join("rules.yaml"), rules.to_string()).unwrap();
        std::fs::write(folder.join("tests.yaml"), tests.to_string()).unwrap();
        promtool(folder.path())
            .args(["test", "rules", "tests.yaml"])
            .run();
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
    engines.is_quiet("one-hour", 0, &[by_age(12, HOUR, |_| 48 * GIB)]);
    // The first batch looks like a load that goes on.
    let weekly = |now| i64::from(now % WEEK < 4 * HOUR) * 90 * GIB;
    engines.is_quiet("weekly-batch", DAY, &[by_age(3, HOUR * 6, weekly)]);

    engines.is_announced("slowly", HOUR, 12 * HOUR, &[by_age(1, WEEK, |_| 5 * GIB)]);
    engines.is_announced("quickly", HOUR, 3 * HOUR, &[by_age(1, WEEK, |_| 60 * GIB)]);
    engines.is_announced("high-limits", HOUR, 3 * HOUR, &[by_size(15, |_| 48 * GIB)]);
    let newcomer = by_age(1, WEEK, |now| after_the_change(now, 36));
    engines.is_announced("new-topic", CHANGE, 2 * HOUR, &[six_partitions, newcomer]);
    let busier = by_age(1, DAY, |now| 10 * GIB + after_the_change(now, 40));
    engines.is_announced("busier", CHANGE, 3 * HOUR, &[busier]);
    engines.check("10m");
}

#[test]
fn a_volume_that_fills_fast_is_announced_90_minutes_ahead() {
    const AHEAD: i64 = HOUR * 3 / 2;
    const CHANGE: i64 = 3 * DAY;
    /// Fills an empty volume in three and a half hours.
    fn fast_from(now: i64, from: i64) -> i64 {
        i64::from(now >= from) * 137 * GIB
    }
    let fast = by_age(1, WEEK, |now| fast_from(now, CHANGE));
    let mut engines = Engines::default();

    // The limits fit, but not with a segment more for each partition.
    let limited = by_size(12, |now| fast_from(now, CHANGE));
    engines.is_announced("limits", CHANGE, AHEAD, &[limited]);
    let short_lived = by_age(20, HOUR, |now| fast_from(now, CHANGE));
    engines.is_announced("age-limits", CHANGE, AHEAD, &[short_lived]);
    let earlier = by_age(1, DAY, |now| i64::from(now < DAY) * 15 * GIB);
    engines.is_announced("fuller-before", CHANGE, AHEAD, &[earlier, fast]);
    let across = by_age(1, WEEK, |now| fast_from(now, RESTART - HOUR));
    engines.is_announced("restarted", RESTART - HOUR, AHEAD, &[across]);

    // A batch has filled the volume of another host of the job.
    engines.add(
        "shared-job",
        &[by_age(3, HOUR * 6, |now| i64::from(now < 4 * HOUR) * 90 * GIB)],
    );
    let full = i64::try_from(engines.add("shared-job", &[fast]).len()).unwrap();
    engines.expect("shared-job", (DAY, CHANGE), false);
    engines.expect("shared-job", (CHANGE, full - AHEAD), true);
    engines.check("5m");
}
