use proptest::prelude::*;
use serde_json::{Value, json};
use tidemark_core::contract::{IgnoredReader, Outcome, Owner, ReadersPolicy, TrimPolicy, Verdict, WhenNone};
use tidemark_core::names::format_id;
use tidemark_core::reason::Reason;
use tidemark_core::remembered::Remembered;
use tidemark_core::settings::Overrides;
use tidemark_core::units::{HOUR_MS, MINUTE_MS};
use tidemark_log::record::records::RecordWriter;
use uuid::Uuid;

use super::contents::Gap;
use super::entry::{Flaw, Key, published_readers};
use super::*;
use crate::fake_client::{FakeClient, FakeGroup, group};
use crate::memory::{PolledTopic, TopicMemory};
use crate::trim::topic::{TrimReaders, TrimmedTopic};
use crate::{CheckedChange, ClusterState, check, edits};

const NOW: i64 = 1_700_000_000_000;

/// The entry of the Topic `shop/orders` with these further fields.
fn entry(fields: Value) -> Value {
    let mut entry = json!({"topicId": format_id(Uuid::nil()), "writer": "KafkaCluster tidemark/prod",
        "resource": {"kind": "Topic", "namespace": "shop", "name": "orders"}});
    entry
        .as_object_mut()
        .unwrap()
        .extend(fields.as_object().unwrap().clone());
    entry
}

fn gone_at(offset: i64) -> Value {
    let position =
        json!({"group": "archive", "partition": 0, "offset": offset, "end": 10, "standing": "Vanished"});
    json!({"readers": {"positions": [position]}})
}

/// A register that was read, with these keys and values. Null removes a key.
fn register(records: &[(&str, Value)]) -> Register {
    let register = Register::default();
    for (offset, (key, value)) in (0..).zip(records) {
        let value = (!value.is_null()).then(|| value.to_string().into_bytes());
        let key = Key::parse(key.as_bytes()).unwrap();
        register.view().contents.take(offset, key, value.as_deref());
    }
    register.view().end_read(Ok(Found::Register));
    register
}

fn with_entry(fields: Value) -> Register {
    register(&[("/a", json!({"atMs": NOW})), ("orders/a", entry(fields))])
}

/// A poll of ten records, one an hour, the last one an hour old.
async fn poll(groups: Vec<FakeGroup>, register: &Register) -> (FakeClient, ClusterState) {
    let client = FakeClient::new(
        (0..10).map(|offset| NOW - (10 - offset) * HOUR_MS).collect(),
        groups,
    );
    let mut state = ClusterState::observe(&client, None).await.unwrap();
    state.add_published(register, NOW);
    (client, state)
}

fn policy() -> ReadersPolicy {
    ReadersPolicy {
        when_none: WhenNone::Refuse,
        headroom_ms: Some(MINUTE_MS),
        ..ReadersPolicy::default()
    }
}

/// The verdict on a `retention.ms` of three hours.
async fn lowering(
    polled: &(FakeClient, ClusterState),
    own: &ReadersPolicy,
    owner: Option<&Owner>,
) -> Verdict {
    let ((client, state), topic) = (polled, Arc::from("orders"));
    let after = Overrides::from([("retention.ms".to_owned(), (3 * HOUR_MS).to_string())]);
    let edits = edits(&Overrides::new(), &after);
    let protection = state.protection(&topic, own, owner);
    let change = (&topic, CheckedChange::Proposed(&edits));
    let mut verdict = check(client, state, change, &protection.policy, NOW)
        .await
        .unwrap();
    protection.explain(&mut verdict);
    verdict
}

fn trims_to(state: &ClusterState) -> i64 {
    let (topic, own) = (Arc::from("orders"), policy());
    let readers = state.protection(&topic, &own, None).policy.into_owned();
    let trimmed = TrimmedTopic::new(TrimPolicy::older_than(0), readers);
    TrimReaders::new(state, &topic, &trimmed).least(0, 10)
}

fn owner(name: &str) -> Owner {
    Owner {
        uid: String::new(),
        namespace: "shop".to_owned(),
        name: name.to_owned(),
    }
}

#[tokio::test]
async fn each_rule_blocks_and_names_its_writer_unless_it_is_replaced_or_ignored() {
    let spark = json!({"declared": [{"name": "spark", "behindAtMostMs": 8 * HOUR_MS}]});
    for (fields, reason, rule) in [
        (json!({"minAgeMs": 5 * HOUR_MS}), Reason::BelowMinAge, "minAge 5h"),
        (
            json!({"required": ["audit"]}),
            Reason::ReaderUnknown,
            "the required group audit",
        ),
        (spark, Reason::SlowReader, "the declared reader spark"),
        (
            gone_at(2),
            Reason::SlowReader,
            "the last position of group archive",
        ),
    ] {
        let is_gone = fields.get("readers").is_some();
        let polled = poll(vec![group("billing", 10)], &with_entry(fields)).await;
        let verdict = lowering(&polled, &policy(), Some(&owner("another"))).await;
        let named = format!("KafkaCluster tidemark/prod has published {rule} for Topic shop/orders");
        assert_eq!(
            (verdict.verdict, verdict.reason),
            (Outcome::Refused, reason),
            "{rule}"
        );
        assert!(verdict.message.contains(&named), "{}", verdict.message);
        assert!(
            verdict.message.contains("--ignore-published"),
            "{}",
            verdict.message
        );

        let replaced = lowering(&polled, &policy(), Some(&owner("orders"))).await;
        assert_eq!(replaced.verdict == Outcome::Refused, is_gone, "{rule}");
        let mut ignoring = policy();
        ignoring.ignored = Vec::from(["audit", "spark", "archive"].map(|name| IgnoredReader {
            group: name.to_owned(),
            reason: String::new(),
        }));
        let ignored = lowering(&polled, &ignoring, None).await;
        assert_eq!(
            ignored.verdict == Outcome::Refused,
            reason == Reason::BelowMinAge,
            "{rule}"
        );
    }
}

#[tokio::test]
async fn a_block_of_its_own_names_no_entry() {
    let register = with_entry(json!({"minAgeMs": HOUR_MS, "required": ["billing"]}));
    let verdict = lowering(&poll(vec![group("billing", 2)], &register).await, &policy(), None).await;
    assert_eq!(verdict.reason, Reason::SlowReader);
    assert!(!verdict.message.contains("published"), "{}", verdict.message);
}

#[tokio::test]
async fn no_published_reader_lifts_when_none_or_starts_trim() {
    let spark = json!({"declared": [{"name": "spark", "behindAtMostMs": 90 * MINUTE_MS}]});
    for fields in [spark, gone_at(10), json!({"required": ["console-consumer-1"]})] {
        let register = with_entry(fields.clone());
        let alone = poll(vec![group("console-consumer-1", 10)], &register).await;
        let verdict = lowering(&alone, &policy(), None).await;
        assert_eq!(
            (verdict.verdict, verdict.reason),
            (Outcome::Refused, Reason::NoReadersKnown),
            "{fields}"
        );
        assert_eq!(trims_to(&alone.1), 0, "{fields}");

        let groups = vec![group("billing", 10), group("console-consumer-1", 10)];
        let beside_reader = poll(groups, &register).await;
        assert_eq!(
            lowering(&beside_reader, &policy(), None).await.verdict,
            Outcome::Applied
        );
        assert_eq!(trims_to(&beside_reader.1), 10, "{fields}");
    }
}

#[tokio::test]
async fn only_ownership_lapses_and_an_entry_ends_with_its_topic_or_its_tombstone() {
    let rules = entry(json!({"minAgeMs": 5 * HOUR_MS}));
    let of_former_topic = entry(json!({"minAgeMs": 5 * HOUR_MS, "topicId": "former"}));
    let beat = |age_ms: i64| ("/a", json!({"atMs": NOW - age_ms}));
    let own = ("orders/a", rules);
    for (records, is_managed, blocks) in [
        (vec![beat(4 * MINUTE_MS), own.clone()], true, true),
        (vec![beat(6 * MINUTE_MS), own.clone()], false, true),
        (vec![beat(-HOUR_MS), own.clone()], false, true),
        (vec![own.clone(), ("/b", json!({"atMs": NOW}))], false, true),
        (vec![beat(0), own.clone(), ("orders/b", Value::Null)], true, true),
        (
            vec![beat(0), own.clone(), ("orders/b", entry(json!({})))],
            true,
            true,
        ),
        (
            vec![beat(0), own.clone(), ("orders/a", Value::Null)],
            false,
            false,
        ),
        (vec![beat(0), ("orders/a", of_former_topic)], false, false),
    ] {
        let polled = poll(vec![group("billing", 10)], &register(&records)).await;
        assert_eq!(
            polled.1.published.manager("orders").is_some(),
            is_managed,
            "{records:?}"
        );
        let verdict = lowering(&polled, &policy(), None).await;
        assert_eq!(verdict.verdict == Outcome::Refused, blocks, "{records:?}");
    }
}

#[tokio::test]
async fn what_cannot_be_read_blocks_unless_it_is_denied_absent_or_was_read_before() {
    let ended = |register: Register, exists: Result<Found, ErrorCode>| {
        register.view().end_read(exists.map_err(Into::into));
        register
    };
    let (unread, failed) = (Register::default, Err(ErrorCode::LeaderNotAvailable));
    let with_gap = unread();
    with_gap.view().contents.pass_over(0, Gap::Keys);
    let everywhere = json!([{"standing": "Vanished", "groups": [{"name": "a", "partitions": "0-2000000000"}],
        "least": [], "spreads": [], "lags": []}]);
    for (register, blocks, words) in [
        (ended(unread(), Ok(Found::OtherTopics)), false, ""),
        (
            ended(unread(), Err(ErrorCode::TopicAuthorizationFailed)),
            false,
            "cannot be read",
        ),
        (ended(register(&[]), failed), false, "cannot be read"),
        (unread(), true, "has not been read yet"),
        (
            ended(unread(), Ok(Found::NoTopics)),
            true,
            "has not been read yet",
        ),
        (ended(unread(), failed), true, "cannot be read"),
        (
            ended(ended(unread(), Ok(Found::OtherTopics)), failed),
            true,
            "cannot be read",
        ),
        (ended(with_gap, Ok(Found::Register)), true, "memory limit"),
        (register(&[("orders/a", json!("text"))]), true, "is invalid"),
        (register(&[("clicks/a", json!("text"))]), false, ""),
        (with_entry(json!({"minAgeMs": -1})), true, "is invalid"),
        (with_entry(json!({"declared": 1, "topicId": "former"})), false, ""),
        (
            with_entry(json!({"writer": "w".repeat(5_000)})),
            true,
            "beyond the limit",
        ),
        (
            with_entry(json!({"readers": {"positionBounds": everywhere}})),
            true,
            "beyond the limit",
        ),
    ] {
        let polled = poll(vec![group("billing", 10)], &register).await;
        let Verdict { reason, message, .. } = &lowering(&polled, &policy(), None).await;
        assert_eq!(
            *reason,
            if blocks {
                Reason::ReadersIncomplete
            } else {
                Reason::Applied
            },
            "{message}"
        );
        assert!(
            message.contains(words) && message.contains(REGISTER_TOPIC) != words.is_empty(),
            "{message}"
        );
        assert_eq!(message.contains("--ignore-published"), blocks, "{message}");
        assert_eq!(trims_to(&polled.1), if blocks { 0 } else { 10 });
        let (topic, trimmed) = (
            Arc::from("orders"),
            TrimmedTopic::new(TrimPolicy::older_than(0), policy()),
        );
        assert_eq!(
            TrimReaders::new(&polled.1, &topic, &trimmed)
                .incomplete()
                .is_some(),
            blocks
        );
    }
}

/// A record of another writer, or of no writer at all.
fn foreign_record() -> impl Strategy<Value = (String, Option<Vec<u8>>)> {
    let fields = prop::sample::select(vec![
        json!({}),
        json!({"minAgeMs": 1}),
        json!({"minAgeMs": "1h"}),
        json!({"required": ["archive", "audit"], "commitLastRead": ["*"]}),
        json!({"declared": [{"name": "spark", "behindAtMostMs": 1}]}),
        json!({"spec": {"spentAcceptances": ["x"]}, "topicId": "former"}),
        json!({"readers": {"groupTimes": [{"name": "archive", "hasComeBack": true}]}}),
        json!({"readers": {"positionBounds": [{"standing": "Vanished", "least": [], "spreads": [], "lags": [],
            "groups": [{"name": "archive", "partitions": "0-1000"}]}]}}),
        gone_at(10),
    ]);
    let of_another = fields.prop_map(|mut fields| {
        fields["resource"] = json!({"kind": "Topic", "namespace": "shop", "name": "another"});
        entry(fields).to_string().into_bytes()
    });
    let heartbeat = Just(json!({"atMs": NOW}).to_string().into_bytes());
    let value = prop_oneof![4 => of_another, 1 => heartbeat, 1 => prop::collection::vec(any::<u8>(), 0..40)];
    (
        prop_oneof![6 => "orders/[0-9a-j]", 1 => "(clicks)?/[0-9a-j]", 1 => ".{0,8}"],
        prop::option::weighted(0.9, value),
    )
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 128,
        rng_seed: prop::test_runner::RngSeed::Fixed(std::env::var("TIDEMARK_SEED").map_or(1, |seed| seed.parse().unwrap())),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn no_entry_of_another_resource_and_no_garbage_turns_a_block_into_a_pass(
        blocking in prop::sample::select(vec![
            json!({"minAgeMs": 5 * HOUR_MS}),
            json!({"required": ["audit"]}),
            json!({"declared": [{"name": "spark", "behindAtMostMs": 8 * HOUR_MS}]}),
            json!({"minAgeMs": HOUR_MS, "declared": [{"name": "spark", "later": true}]}),
            gone_at(2),
        ]),
        mut records in prop::collection::vec(foreign_record(), 0..40),
        place in any::<prop::sample::Index>(),
    ) {
        let real = ("orders/real".to_owned(), Some(entry(blocking).to_string().into_bytes()));
        records.insert(place.index(records.len() + 1), real);
        let mut writer = RecordWriter::default();
        for (key, value) in &records {
            writer.push(0, Some(key.as_bytes()), value.as_deref(), 0, &[]);
        }
        let register = Register::default();
        cursor::take_batches(&mut register.view().contents, &writer.into_batch(NOW), &mut 0, &mut (1 << 30)).unwrap();
        register.view().end_read(Ok(Found::Register));
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
        let verdict = runtime.block_on(async {
            let polled = poll(vec![group("billing", 10)], &register).await;
            lowering(&polled, &policy(), Some(&owner("another"))).await
        });
        prop_assert_eq!(verdict.verdict, Outcome::Refused, "{}", verdict.message);
    }
}

#[test]
fn a_manifest_replaces_the_rules_of_its_resource_and_keeps_the_gone_readers() {
    let mut former = gone_at(2);
    former["minAgeMs"] = (5 * HOUR_MS).into();
    let of_another =
        entry(json!({"minAgeMs": 1, "resource": {"kind": "Topic", "namespace": "shop", "name": "another"}}));
    for (min_age_ms, weakens) in [(Some(6 * HOUR_MS), false), (Some(HOUR_MS), true), (None, true)] {
        let register = register(&[
            ("orders/a", entry(former.clone())),
            ("orders/b", entry(json!({"minAgeMs": 2 * HOUR_MS}))),
            ("orders/c", of_another.clone()),
        ]);
        let rules = ReadersPolicy {
            min_age_ms,
            ..ReadersPolicy::default()
        };
        let manifest = ManifestRules {
            topic: "orders".to_owned(),
            owner: owner("orders"),
            rules,
            is_applied: true,
        };
        let id = format_id(Uuid::nil());
        let replacement =
            || manifest.replacement(&id, &register.view().contents.of_topic("orders", &id, NOW));
        let first = replacement();
        assert_eq!(first.weakens, weakens);
        for (key, value) in first.records {
            register.view().contents.take(9, key, value.as_deref());
        }
        let left = register.entries("orders", &id);
        let left = Vec::from_iter(
            left.iter()
                .map(|entry| (entry.min_age_ms, entry.readers.has_positions())),
        );
        assert_eq!(left, [(min_age_ms, true), (Some(1), false)]);
        assert!(replacement().records.is_empty());
    }
}

#[test]
fn a_writer_with_the_same_host_and_manifests_has_ended_until_it_sends_a_heartbeat() {
    let resource = json!({"kind": "Manifest", "namespace": "shop", "name": "orders", "directory": "/topics"});
    let value = entry(json!({"writer": "host", "resource": resource})).to_string();
    for (name, directory, has_ended) in [
        ("host", "/topics", true),
        ("host", "/other", false),
        ("other", "/topics", false),
    ] {
        let (id, name, directory) = ("new".to_owned(), name.to_owned(), Some(directory.to_owned()));
        let mut contents = Contents::new(Some(RegisterWriter { id, name, directory }));
        let heartbeat = json!({"atMs": NOW}).to_string();
        contents.take(0, Key::heartbeat("old"), Some(heartbeat.as_bytes()));
        contents.take(1, Key::entry("orders", "old"), Some(value.as_bytes()));
        contents.reach(2);
        assert_eq!(
            contents.of_name("orders", NOW).all(|found| !found.is_live),
            has_ended
        );
        contents.take(2, Key::heartbeat("old"), Some(heartbeat.as_bytes()));
        assert!(contents.of_name("orders", NOW).all(|found| found.is_live));
    }
}

#[tokio::test]
async fn its_text_stays_text() {
    let hostile = "a\u{1b}[2J\nb";
    let register = with_entry(json!({
        "writer": hostile,
        "resource": {"kind": "Manifest", "namespace": hostile, "name": hostile, "directory": hostile},
        "required": [hostile],
        "declared": [{"name": hostile, "behindAtMostMs": -1}],
    }));
    let verdict = lowering(
        &poll(vec![group("billing", 10)], &register).await,
        &policy(),
        None,
    )
    .await;
    assert!(verdict.message.contains("has published"), "{}", verdict.message);
    assert!(
        !verdict.message.contains(char::is_control),
        "{:?}",
        verdict.message
    );
}

#[test]
fn memory_is_bounded_and_keys_are_validated() {
    let value = entry(json!({"required": vec!["g".repeat(100); 4_000]})).to_string();
    let mut contents = Contents::default();
    let mut flaw_of = |number: i64| {
        let topic = format!("topic-{number}");
        contents.take(number, Key::entry(&topic, "a"), Some(value.as_bytes()));
        contents.of_name(&topic, NOW).next().unwrap().flaw
    };
    assert!((0..200).any(|number| flaw_of(number) == Some(Flaw::OverBudget)));
    assert_eq!(flaw_of(0), None, "a key that is written again takes no more");
    for key in [&b"orders"[..], b"orders/", b"a b/w", b"\xff/w"] {
        assert_eq!(Key::parse(key), None);
    }
}

#[test]
fn a_stopped_group_is_published_without_the_times_that_advance() {
    let stored = |last_seen_ms: i64, standing: &str| {
        let mut readers = gone_at(2)["readers"].take();
        readers["positions"][0]["standing"] = standing.into();
        readers["groupTimes"] = json!([{"name": "archive", "lastSeenMs": last_seen_ms}]);
        published_readers(&serde_json::from_value(readers).unwrap())
    };
    assert_eq!(stored(1, "Committed"), stored(2, "Committed"));
    assert_ne!(stored(1, "Vanished"), stored(2, "Vanished"));
    assert!(stored(1, "Committed").has_positions() && !stored(1, "Released").has_positions());
}

#[tokio::test]
async fn an_inherited_group_blocks_and_is_no_known_reader_after_a_restart_either() {
    let (topic, policy) = (Arc::from("orders"), policy());
    for (offset, reason) in [(2, Reason::SlowReader), (10, Reason::NoReadersKnown)] {
        let (_, state) = poll(Vec::new(), &with_entry(gone_at(offset))).await;
        let (mut memory, first) = (
            TopicMemory::default(),
            PolledTopic::at(&topic, &state, &policy, NOW),
        );
        memory.observe(first);
        memory.inherit(first);
        let stored = memory.due(&Remembered::default(), &policy, (true, false), NOW);

        let mut later = poll(Vec::new(), &register(&[])).await;
        let restarted = TopicMemory::restored(None, &stored, &policy);
        let cached = restarted.cached(&Arc::new(policy.clone().into()));
        cached.add_to(&mut later.1, &topic, NOW);
        let verdict = lowering(&later, &policy, None).await;
        assert_eq!((verdict.verdict, verdict.reason), (Outcome::Refused, reason));
        assert_eq!(trims_to(&later.1), 0);
    }
}

#[tokio::test]
async fn a_manager_replaces_the_rules_of_its_name_only_once_their_writer_has_ended() {
    for (heartbeat_ms, reason) in [(NOW, Reason::BelowMinAge), (NOW - HOUR_MS, Reason::Applied)] {
        let rules = entry(json!({"minAgeMs": 5 * HOUR_MS}));
        let register = register(&[("/a", json!({"atMs": heartbeat_ms})), ("orders/a", rules)]);
        let mut polled = poll(vec![group("billing", 10)], &register).await;
        polled.1.published.is_for_manager = true;
        let verdict = lowering(&polled, &policy(), Some(&owner("orders"))).await;
        assert_eq!(verdict.reason, reason, "{}", verdict.message);
    }
}

#[tokio::test]
async fn an_overridden_entry_is_named_and_blocks_nothing() {
    let mut fields = gone_at(2);
    fields["minAgeMs"] = (5 * HOUR_MS).into();
    let mut register = with_entry(fields);
    register.used_by = RegisterUse::Overridden;
    let polled = poll(vec![group("billing", 10)], &register).await;
    let verdict = lowering(&polled, &policy(), None).await;
    assert_eq!(verdict.verdict, Outcome::Applied);
    let is_named = |warning: &String| warning.contains("minAge 5h") && warning.contains("group archive");
    assert!(verdict.warnings.iter().any(is_named), "{:?}", verdict.warnings);
    assert!(polled.1.published.manager("orders").is_none());
}

#[tokio::test]
async fn without_a_writer_a_gone_group_counts_while_records_are_left_that_it_had_not_read() {
    for (end, counts) in [(10, true), (5, false)] {
        let mut fields = gone_at(2);
        fields["readers"]["positions"][0]["end"] = end.into();
        let (_, mut state) = poll(Vec::new(), &register(&[])).await;
        for log in state.logs.values_mut().flatten() {
            log.log_start = 5;
        }
        state.add_published(&register(&[("orders/a", entry(fields))]), NOW);
        let readers = state.discovered_readers(&Arc::from("orders"));
        assert_eq!(
            readers.iter().any(|reader| reader.is_gone()),
            counts,
            "{readers:?}"
        );
    }
}
