//! Every rule against every action. A rule without its row in `row` does not compile.
use super::*;
use crate::contract::{
    ClosestReader, IgnoredReader, LoweringEffect, OnLoss, ReaderKind, ReadersPolicy, SettingChange,
    TrimPolicy,
};
use crate::min_age::MinAgeBreach;
use crate::retention::{PositionState, Reader};
use crate::settings::CleanupPolicy;
use crate::units::{DAY_MS, HOUR_MS};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Cell {
    Blocks(Reason),
    Warns,
    /// The storages gather no such fact for the action, for this reason.
    NotApplicable(&'static str),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Lowering,
    Trim,
    Deletion,
}

const KINDS: [Kind; 3] = [Kind::Lowering, Kind::Trim, Kind::Deletion];

/// An action that deletes the offsets 0 to 99 of `orders`, which `billing` has read unless a scene says otherwise.
struct Scene {
    kind: Kind,
    topic: &'static str,
    policy: ReadersPolicy,
    position: i64,
    /// The new `retention.ms`, from 30 days, or `olderThan`.
    age_ms: i64,
    /// What only a storage can find out.
    found: fn(&mut Facts),
}

impl Scene {
    fn decide(&self) -> Decision {
        let readers = [("billing", self.position), ("etl", self.position_of_etl())];
        let cut = PartitionCut {
            partition: 0,
            log_start: 0,
            log_end: 200,
            below: 100,
        };
        let mut facts = Facts::from(TrimFacts {
            topic: self.topic,
            topic_id: String::new(),
            trim: TrimPolicy::older_than(self.age_ms),
            policy: &self.policy,
            retention_ms: Some(30 * DAY_MS),
            cuts: vec![cut],
            readers: &readers.map(|(name, at)| Reader::group(name, [PositionState::At(at)])),
        });
        match self.kind {
            Kind::Trim => {}
            Kind::Deletion => (facts.action, facts.policy) = (Action::DeleteTopic, self.policy.clone()),
            Kind::Lowering => self.lower(&mut facts),
        }
        (self.found)(&mut facts);
        decide(facts)
    }

    fn position_of_etl(&self) -> i64 {
        if self.policy.ignored.is_empty() { 100 } else { 25 }
    }

    fn lower(&self, facts: &mut Facts) {
        let (key, to) = ("retention.ms".to_owned(), self.age_ms.to_string());
        facts.policy = self.policy.clone();
        facts.action = Action::Alter(Alteration {
            edits: [(key.clone(), Some(to.clone()))].into(),
            changes: vec![SettingChange {
                key,
                partition: None,
                from: (30 * DAY_MS).to_string(),
                to,
            }],
            lowers: true,
            ..Alteration::default()
        });
        facts.readers.impact.effect = Some(LoweringEffect {
            bytes_at_least: false,
            records: 100,
            of_records: 200,
            bytes: 0,
            exact: true,
            from_retention_ms: Some(30 * DAY_MS),
            to_retention_ms: Some(self.age_ms),
        });
    }
}

fn calm(kind: Kind) -> Scene {
    Scene {
        kind,
        topic: "orders",
        policy: ReadersPolicy::default(),
        position: 100,
        age_ms: 10 * DAY_MS,
        found: |_| {},
    }
}

/// What brings a rule about, and what then becomes of a lowering, a trim and a deletion.
fn row(rule: Rule) -> (fn(&mut Scene), [Cell; 3]) {
    use Cell::{Blocks, NotApplicable, Warns};
    let no_limit = NotApplicable("it sets no limit");
    let of_limits = |cell| [cell, no_limit, no_limit];
    match rule {
        Rule::MinAge => (
            |scene| {
                scene.policy.min_age_ms = Some(20 * DAY_MS);
                scene.policy.on_loss = OnLoss::Allow;
                scene.found = |facts| facts.logs.below_min_age = Some(MinAgeBreach::Records { partition: 0 });
            },
            [Blocks(Reason::BelowMinAge); 3],
        ),
        Rule::Unknown => (
            |scene| scene.found = |facts| facts.unknown.push(UnknownFact::Unreadable(vec![1])),
            [Blocks(Reason::ReaderUnknown); 3],
        ),
        Rule::Compacted => (
            |scene| scene.found = |facts| facts.logs.key_loss = Some(KeyLoss::Limit),
            [
                Blocks(Reason::CompactedData),
                Blocks(Reason::CompactedData),
                NotApplicable("whoever deletes a table means all of its keys"),
            ],
        ),
        Rule::Probation => (
            |scene| {
                let failure = serde_json::json!({
                    "count": 2,
                    "blockedUntilMs": 0,
                    "declared": {},
                    "need": {"kind": "Group", "name": "billing"},
                });
                scene.policy.history.failed_probation = serde_json::from_value(failure).unwrap();
            },
            of_limits(Blocks(Reason::SlowReader)),
        ),
        Rule::Readers => (|scene| scene.position = 99, [Blocks(Reason::SlowReader); 3]),
        Rule::Clock => (
            |scene| {
                scene.policy.declared.push(crate::contract::DeclaredReader {
                    name: "job".to_owned(),
                    behind_at_most_ms: DAY_MS,
                });
                scene.found = |facts| facts.unknown.push(UnknownFact::Clock);
            },
            [Blocks(Reason::ClockInDoubt); 3],
        ),
        Rule::Headroom => (|scene| scene.found = endanger, of_limits(Warns)),
        Rule::SizeLimit => (|scene| scene.found = exceed_size_limit, of_limits(Warns)),
        Rule::Keyless => (
            |scene| scene.found = |facts| facts.logs.adds_compaction = true,
            of_limits(Warns),
        ),
        Rule::Seconds => (|scene| scene.age_ms = 604_800, [Warns, Warns, no_limit]),
        Rule::Steep => (
            |scene| scene.age_ms = HOUR_MS,
            [
                Warns,
                NotApplicable("a reader that stops holds trim back"),
                no_limit,
            ],
        ),
        Rule::State => (
            |scene| scene.topic = "orders.dlq",
            [Warns, Warns, NotApplicable("every deletion is marked as one")],
        ),
        Rule::RaiseKept => (
            |scene| (scene.policy.history.sets_back, scene.found) = (true, endanger),
            of_limits(Blocks(Reason::RaiseKept)),
        ),
        Rule::Ignored => (
            |scene| {
                let (group, reason) = ("etl*".to_owned(), String::new());
                scene.policy.ignored.push(IgnoredReader { group, reason });
            },
            [Warns; 3],
        ),
        Rule::Skips => (
            |scene| (scene.position, scene.policy.on_loss) = (99, OnLoss::Allow),
            [
                Warns,
                NotApplicable("it accepts no loss"),
                NotApplicable("it leaves nothing to skip"),
            ],
        ),
        Rule::MinAgeWeakened => (
            |scene| scene.found = |facts| facts.former_min_age_ms = Some(DAY_MS),
            [Warns; 3],
        ),
        Rule::SizeUnderMinAge => (
            |scene| (scene.policy.min_age_ms, scene.found) = (Some(DAY_MS), limit_size),
            of_limits(Warns),
        ),
        Rule::NoEffect => (
            |scene| scene.found = |facts| facts.logs.cleanup = "compact".parse::<CleanupPolicy>().ok(),
            of_limits(Warns),
        ),
    }
}

fn endanger(facts: &mut Facts) {
    facts.readers.closest = Some(ClosestReader {
        kind: ReaderKind::Group,
        name: "billing".to_owned(),
        partition: 0,
        headroom_ms: HOUR_MS,
        limit: "retention.ms".to_owned(),
        is_endangered: true,
        live: None,
        is_stopped: false,
    });
}

fn limit_size(facts: &mut Facts) {
    if let Action::Alter(alteration) = &mut facts.action {
        alteration.changes[0].key = "retention.bytes".to_owned();
    }
}

fn exceed_size_limit(facts: &mut Facts) {
    facts.readers.unread.push(UnreadBytes {
        kind: ReaderKind::Group,
        name: "billing".to_owned(),
        partition: 0,
        bytes: 2,
        limit: 1,
    });
}

impl Decision {
    /// The rule that has blocked the action, or a part of it.
    fn blocked_by(&self) -> Option<Rule> {
        self.findings.decided_by().filter(|_| !self.is_allowed())
    }

    /// Whether this rule has a warning about the action.
    fn is_warned_by(&self, rule: Rule) -> bool {
        let mut own = self.findings.0.iter().filter(|(by, _)| *by == rule);
        own.any(|(_, found)| {
            !found.remarks.warnings.is_empty() || found.closest.iter().any(|reader| reader.is_endangered)
        })
    }
}

#[test]
fn every_rule_holds_for_every_action() {
    for kind in KINDS {
        let verdict = calm(kind).decide().verdict();
        assert_eq!(
            (verdict.verdict, verdict.warnings),
            (Outcome::Applied, Vec::new()),
            "{kind:?}"
        );
    }
    for &rule in Rule::ALL {
        let (bring_about, cells) = row(rule);
        for (kind, cell) in KINDS.into_iter().zip(cells) {
            let mut scene = calm(kind);
            bring_about(&mut scene);
            let decision = scene.decide();
            let holds = match cell {
                Cell::Blocks(reason) => decision.blocked_by() == Some(rule) && decision.reason() == reason,
                Cell::Warns => decision.is_allowed() && decision.is_warned_by(rule),
                Cell::NotApplicable(why) => !why.is_empty(),
            };
            assert!(holds, "{rule:?}, {kind:?}: {}", decision.verdict().message);
        }
    }
}

#[test]
fn no_accepted_loss_lets_trim_delete_an_unread_record() {
    let mut scene = calm(Kind::Trim);
    (scene.policy.on_loss, scene.position) = (OnLoss::Allow, 99);
    assert_eq!(scene.decide().blocked_by(), Some(Rule::Readers));
}

#[test]
fn what_an_ignored_reader_loses_is_said() {
    let mut scene = calm(Kind::Lowering);
    row(Rule::Ignored).0(&mut scene);
    let message = scene.decide().verdict().message;
    assert!(
        message.contains("ignored group etl would lose 75 unread records"),
        "{message}"
    );
    assert!(!message.contains("no unread record"), "{message}");
}

#[test]
fn steep_lowerings_seconds_and_state_have_their_bounds() {
    let warnings = |topic, age_ms| {
        let scene = Scene {
            topic,
            age_ms,
            ..calm(Kind::Lowering)
        };
        scene.decide().verdict().warnings.join("\n")
    };
    assert_eq!(warnings("orders", 3 * DAY_MS), "");
    assert!(warnings("orders", DAY_MS).contains("1d is under a tenth of 30d"));
    assert!(warnings("orders", 604_800).contains("10m 4s; did you mean seconds?"));
    assert!(!warnings("orders", 604_800).contains("under a tenth"));
    assert!(!warnings("orders", 90_000).contains("seconds"));
    assert!(warnings("orders.DLT", 20 * DAY_MS).contains("dead letters"));
}

#[test]
fn under_min_age_a_clock_in_doubt_blocks_all_but_a_lower_limit_by_age() {
    let blocked_by = KINDS.map(|kind| {
        let mut scene = calm(kind);
        scene.policy.min_age_ms = Some(DAY_MS);
        scene.found = |facts| facts.unknown.push(UnknownFact::Clock);
        scene.decide().blocked_by()
    });
    assert_eq!(blocked_by, [None, Some(Rule::Clock), Some(Rule::Clock)]);
}
