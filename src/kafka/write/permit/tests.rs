use tidemark_core::contract::{Outcome, ReadersPolicy, TrimPolicy};
use tidemark_core::decision::{Facts, UnknownFact, decide};
use tidemark_core::retention::check_readers;
use uuid::Uuid;

use super::*;
use crate::topic::change::intent;
use crate::trim::TrimmedTopic;

const NOW_MS: i64 = 1_000_000;

fn seen() -> TopicMetadata {
    TopicMetadata {
        id: Uuid::max(),
        internal: false,
        partitions: Default::default(),
    }
}

/// What keeps the topic from being deleted after a check of `action` that has this outcome.
fn obstacle(
    action: Action,
    topic_id: Uuid,
    outcome: Outcome,
    evidence: DeletionEvidence,
) -> Option<DeletionBlocked> {
    let policy = ReadersPolicy::default();
    let impact = check_readers(&[], &[], &policy, &mut |_, _| None).on("orders");
    let mut facts = Facts::new(format_id(topic_id), action, &policy, impact);
    let doubt = UnknownFact::Because(Reason::ReadersIncomplete, String::new());
    facts
        .unknown
        .extend((outcome == Outcome::Refused).then_some(doubt));
    Permit::delete_topic(&decide(facts), &seen(), evidence).err()
}

#[test]
fn a_decision_permits_nothing_else_and_nothing_on_another_topic() {
    for (action, topic_id) in [
        (Action::DeleteRecords, seen().id),
        (Action::DeleteTopic, Uuid::nil()),
    ] {
        let found = obstacle(action, topic_id, Outcome::Applied, read_to_end());
        assert_eq!(found, Some(DeletionBlocked::Blocked));
    }
}

fn change(before: &str, after: &str) -> WriteIntent {
    let overrides = |ms: &str| Overrides::from([("retention.ms".to_owned(), ms.to_owned())]);
    intent(overrides(before), overrides(after))
}

#[test]
fn a_topic_is_deleted_after_a_minute_without_unread_records() {
    use DeletionBlocked::*;
    for (checked, since_ms, expected) in [
        (Outcome::Refused, Some(NOW_MS - 60_000), Some(Blocked)),
        (Outcome::Applied, None, Some(ReadToEndSince(NOW_MS))),
        (
            Outcome::Applied,
            Some(NOW_MS - 59_999),
            Some(ReadToEndSince(NOW_MS - 59_999)),
        ),
        // The clock was set back.
        (Outcome::Applied, Some(NOW_MS + 1), Some(ReadToEndSince(NOW_MS))),
        (Outcome::Applied, Some(NOW_MS - 60_000), None),
    ] {
        let evidence = DeletionEvidence {
            read_to_end_since_ms: since_ms,
            ..read_to_end()
        };
        let found = obstacle(Action::DeleteTopic, seen().id, checked, evidence);
        assert_eq!(found, expected);
    }
}

fn read_to_end() -> DeletionEvidence {
    DeletionEvidence {
        checked_at: Instant::now(),
        read_to_end_since_ms: Some(0),
        due_ms: None,
        now_ms: NOW_MS,
        is_clock_trusted: true,
    }
}

#[test]
fn a_delay_ends_by_a_clock_that_is_trusted() {
    for (due_ms, is_clock_trusted, is_due) in [
        (NOW_MS + 1, true, false),
        (NOW_MS, false, false),
        (NOW_MS, true, true),
    ] {
        let evidence = DeletionEvidence {
            due_ms: Some(due_ms),
            is_clock_trusted,
            ..read_to_end()
        };
        let found = obstacle(Action::DeleteTopic, seen().id, Outcome::Applied, evidence);
        assert_eq!(found, (!is_due).then_some(DeletionBlocked::NotDue(due_ms)));
    }
}

#[test]
fn no_lowering_passes_for_a_raise_or_a_restoration() {
    let (topic, now) = (&Arc::from("orders"), Instant::now());
    let (lowering, raise) = (change("7", "1"), change("1", "7"));
    assert!(Permit::raise(topic, &lowering, now).is_none());
    assert!(Permit::raise(topic, &raise, now).is_some());
    let edits_of = |change: &WriteIntent| edits(&change.before, &change.after);
    assert!(Permit::restore(topic, &lowering, edits_of(&lowering), now).is_none());
    assert!(Permit::restore(topic, &lowering, edits_of(&raise), now).is_some());
}

#[test]
fn what_is_so_at_the_last_moment_stops_the_writes_of_the_table() {
    let spec = TrimmedTopic::new(TrimPolicy::older_than(1), ReadersPolicy::default()).spec();
    let calm = WriteConditions {
        trim: Some(spec.clone()),
        ..WriteConditions::default()
    };
    let calm_but = |edit: fn(&mut WriteConditions)| {
        let mut conditions = calm.clone();
        edit(&mut conditions);
        conditions
    };
    let all_conditions = [
        calm_but(|now| now.observes = Some("why".to_owned())),
        calm_but(|now| now.is_paused = true),
        calm_but(|now| now.competitor = Some(CompetingWriter::KafkaTopic("shop/orders".to_owned()))),
        calm_but(|now| now.competitor = Some(CompetingWriter::Unnamed)),
        calm_but(|now| now.trim = None),
        calm,
    ];
    let alter = |alteration| Write::Alter(alteration, Vec::new());
    for (write, expected) in [
        (alter(AlterKind::Restore), "++++++"),
        (alter(AlterKind::Raise), "-+++++"),
        (alter(AlterKind::Repair), "--++++"),
        (Write::AddPartitions(2), "-+--++"),
        (Write::DeleteTopic, "---+++"),
        (alter(AlterKind::Lower), "----++"),
        (Write::Trim(BTreeMap::new(), spec.into()), "-----+"),
    ] {
        let permit = Permit::new(&"orders".into(), write, "", Instant::now());
        let mark = |conditions| permit.admit(conditions).map_or('-', |()| '+');
        assert_eq!(
            all_conditions.iter().map(mark).collect::<String>(),
            expected,
            "{permit:?}"
        );
    }
}
