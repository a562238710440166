//! What each rule makes of each action. A rule without its row in [`row`] does not compile.
use serde_json::{Value, json};
use tidemark_core::decision::Rule;

pub const HOUR: i64 = 3_600_000;
pub const DAY: i64 = 24 * HOUR;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    Alter,
    Trim,
    Delete,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cell {
    /// Nothing changes, and the answer has these words.
    Blocks(&'static str),
    /// It is allowed, and the answer has these words.
    Warns(&'static str),
    NotApplicable(&'static str),
    /// It takes a fault or another client, which this test brings about.
    ShownBy(&'static str),
}

/// A topic that keeps 30 days and has ten records of two days, and what is declared for it next.
#[derive(Debug, Clone)]
pub struct Scene {
    /// The end of the topic's name.
    pub suffix: &'static str,
    /// Its settings beside `retention.ms`.
    pub config: Value,
    pub former_min_age_ms: Option<i64>,
    /// The offsets of the groups that read it.
    pub positions: Vec<(&'static str, i64)>,
    /// The settings that an alteration sets.
    pub edits: Value,
    pub older_than_ms: i64,
    pub min_age_ms: Option<i64>,
    pub readers: Value,
}

impl Default for Scene {
    fn default() -> Self {
        Self {
            suffix: "",
            config: json!({}),
            former_min_age_ms: None,
            positions: vec![("billing", 10)],
            edits: json!({"retention.ms": DAY}),
            older_than_ms: DAY,
            min_age_ms: None,
            readers: json!({}),
        }
    }
}

/// What brings a rule about, and what then becomes of an alteration, a trim and a deletion.
#[rustfmt::skip]
pub fn row(rule: Rule) -> (Scene, [Cell; 3]) {
    use Cell::{Blocks, NotApplicable, ShownBy, Warns};
    let calm = Scene::default();
    let no_limit = NotApplicable("it sets no limit");
    let of_limits = |cell| [cell, no_limit, no_limit];
    let setting = |key: &str, value: Value| Scene { edits: json!({key: value}), ..Scene::default() };
    let behind = vec![("billing", 3)];
    match rule {
        Rule::MinAge => (
            Scene { min_age_ms: Some(3 * DAY), ..calm },
            [Blocks("below minAge 3d"), Blocks("at least minAge"), Blocks("younger than minAge 3d")],
        ),
        Rule::Unknown => (calm, [ShownBy("tests/simulation/faults.rs"); 3]),
        Rule::Compacted => (
            Scene { config: json!({"cleanup.policy": "compact"}), ..setting("cleanup.policy", json!("delete")) },
            [Blocks("the latest value"), Blocks("the keys of a table"), NotApplicable("whoever deletes a table means all of its keys")],
        ),
        Rule::Probation => (calm, of_limits(ShownBy("tests/simulation/probation.rs"))),
        Rule::Readers => (
            Scene { positions: vec![("billing", 0)], ..calm },
            [Blocks("billing"), Warns("for group billing"), Blocks("billing")],
        ),
        Rule::Clock => (calm, [ShownBy("tests/simulation/faults.rs"); 3]),
        Rule::Headroom => (
            Scene { positions: behind, ..setting("retention.ms", json!(60 * HOUR)) },
            of_limits(Warns("loses its first record")),
        ),
        Rule::SizeLimit => (calm, of_limits(ShownBy("tests/engine/min_age_and_holds.rs"))),
        Rule::Keyless => (setting("cleanup.policy", json!("compact,delete")), of_limits(Warns("without a key"))),
        Rule::Seconds => (
            Scene { older_than_ms: 604_800, ..setting("retention.ms", json!(604_800)) },
            [Warns("did you mean seconds?"), Warns("did you mean seconds?"), no_limit],
        ),
        Rule::Steep => (
            calm,
            [Warns("under a tenth"), NotApplicable("a reader that stops holds trim back"), no_limit],
        ),
        Rule::State => (
            Scene { suffix: ".dlq", ..setting("retention.ms", json!(20 * DAY)) },
            [Warns("looks like state"), Warns("looks like state"), NotApplicable("every deletion is marked as one")],
        ),
        Rule::RaiseKept => (calm, of_limits(ShownBy("tests/simulation/min_age_and_holds.rs"))),
        Rule::Ignored => (
            Scene { positions: vec![("billing", 10), ("etl", 3)], readers: json!({"ignored": [{"group": "etl"}]}), ..calm },
            [Warns("ignored group etl"); 3],
        ),
        Rule::Skips => (
            calm,
            [ShownBy("tests/kafka_cluster/apply/manifests.rs"), NotApplicable("it accepts no loss"), NotApplicable("it leaves nothing to skip")],
        ),
        Rule::MinAgeWeakened => (
            Scene { former_min_age_ms: Some(3 * DAY), ..calm },
            [Warns("minAge 3d is removed"), Warns("minAge 3d is removed"), NotApplicable("a deletion edits nothing")],
        ),
        Rule::SizeUnderMinAge => (
            Scene { min_age_ms: Some(4 * DAY), ..setting("retention.bytes", json!(1 << 30)) },
            of_limits(Warns("more than 256 MiB a day")),
        ),
        Rule::NoEffect => (setting("delete.retention.ms", json!(2 * DAY)), of_limits(Warns("has no effect"))),
    }
}

/// A second row of [`Rule::Readers`]: a required group has no position.
pub fn absent_reader() -> (Scene, [Cell; 3]) {
    let scene = Scene {
        suffix: "-required",
        readers: json!({"required": ["absent"]}),
        ..Scene::default()
    };
    (scene, [Cell::Blocks("absent"); 3])
}
