//! The manifests of random histories against the schema of a Topic: each field is drawn, or has a reason why not.
use std::collections::BTreeSet;

use serde_json::{Value, json};
use tidemark_core::keys::effects::{KeyEffect, effect};
use tidemark_simulation::Setup;
use tidemark_simulation::engine::{self, Manifest, Step};
use tidemark_simulation::history::{self, play, play_with};
use tidemark_testkit::random::is_long;

const CRD: &str = include_str!("../../crds/topics.tidemark.dev.yaml");

/// Fails unless each field and enum value of a Topic's `spec` either occurs in `specs` or has a reason, and not both.
///
/// Paths look like `readers.declared[].name`, `readers.onLoss=Allow` and `config.retention.ms`. A reason also covers
/// what lies below its path. Of a `config`, only the keys that can delete records count, whatever their values.
#[track_caller]
fn assert_covers_schema(specs: &[Value], reasons: &[(&str, &str)]) {
    let problems = compare(specs, reasons);
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

fn compare(specs: &[Value], reasons: &[(&str, &str)]) -> Vec<String> {
    let crd: Value = serde_saphyr::from_str(CRD).unwrap();
    let schema = crd
        .pointer("/spec/versions/0/schema/openAPIV3Schema/properties/spec")
        .unwrap();
    let missing = BTreeSet::from_iter(undrawn(schema, "", &Vec::from_iter(specs)));
    let stated = reasons.iter().filter(|(_, reason)| !reason.is_empty());
    let excused = BTreeSet::from_iter(stated.map(|(path, _)| (*path).to_owned()));
    let unexcused = missing
        .difference(&excused)
        .map(|path| format!("{path} has no generator and no reason"));
    let stale = excused
        .difference(&missing)
        .map(|path| format!("{path} has a stale reason"));
    unexcused.chain(stale).collect()
}

/// The topmost paths of `schema` that none of its `values` has. Null and an empty list count as absent.
fn undrawn(schema: &Value, path: &str, values: &[&Value]) -> Vec<String> {
    let is_absent = |value: &&Value| value.is_null() || value.as_array().is_some_and(Vec::is_empty);
    if values.iter().all(is_absent) {
        return vec![path.to_owned()];
    }
    if let Some(items) = schema.get("items") {
        let entries = values.iter().filter_map(|value| value.as_array()).flatten();
        return undrawn(items, &format!("{path}[]"), &Vec::from_iter(entries));
    }
    let choices = schema["enum"].as_array().into_iter().flatten();
    let unchosen = choices.filter(|choice| !choice.is_null() && !values.contains(choice));
    let mut missing =
        Vec::from_iter(unchosen.map(|choice| format!("{path}={}", choice.to_string().trim_matches('"'))));
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        let field = match path.ends_with("config") {
            true if effect(name).is_some_and(KeyEffect::decides) => &Value::Null,
            true => continue,
            false => field,
        };
        let values = Vec::from_iter(values.iter().map(|value| &value[name]));
        missing.extend(undrawn(
            field,
            format!("{path}.{name}").trim_start_matches('.'),
            &values,
        ));
    }
    missing
}

#[test]
fn histories_on_kafka_draw_every_field() {
    const ENGINE_ONLY: &str = "a Kafka cluster rejects it";
    const ROLLS: &str = "it only closes segments sooner, as segment.ms and segment.bytes do";
    // The recorded seeds draw every field. After a change of the model, further ones are played until all are drawn.
    let ordinary = [1, 3, 28, 29, 78]
        .into_iter()
        .chain(1..=150)
        .map(|seed| play(Setup::traced(seed)));
    // The limits of the cleaner are drawn too rarely for so few histories.
    let compacting = (1..=5).map(|seed| play_with(Setup::traced(seed), 1, &[history::Step::EditCompaction]));
    let reasons = [
        ("access", ENGINE_ONLY),
        ("partitionConfig", ENGINE_ONLY),
        (
            "clusterRef",
            "it selects the reconciler, and a history has only one",
        ),
        ("config.tidemark.ignore.timestamps.ahead.ms", ENGINE_ONLY),
        (
            "config.remote.storage.enable",
            "the simulated brokers have no remote storage",
        ),
        ("config.index.interval.bytes", ROLLS),
        ("config.internal.segment.bytes", ROLLS),
        ("config.segment.index.bytes", ROLLS),
        ("config.segment.jitter.ms", ROLLS),
    ];
    let mut specs = Vec::new();
    for outcome in compacting.chain(ordinary) {
        specs.extend(outcome.declared_specs());
        if !is_long() && compare(&specs, &reasons).is_empty() {
            break;
        }
    }
    assert_covers_schema(&specs, &reasons);
}

#[test]
fn histories_on_the_engine_draw_every_field_and_mostly_limits_per_partition() {
    const INDEX: &str = "no segment of a history fills an index";
    let manifests = |seed| {
        engine::draw(seed).into_iter().filter_map(|step| match step {
            Step::Declare(manifest) => Some(*manifest),
            _ => None,
        })
    };
    let manifests = Vec::from_iter((1..=200).flat_map(manifests));
    let has_own_limit = |manifest: &&Manifest| {
        let mut keys = manifest.config.partitions.values().flat_map(|own| own.keys());
        keys.any(|key| key.starts_with("retention."))
    };
    assert!(manifests.iter().filter(has_own_limit).count() * 2 >= manifests.len());
    let settings = [
        ("index.interval.bytes", INDEX),
        ("segment.index.bytes", INDEX),
        (
            "segment.jitter.ms",
            "the engine draws the jitter, so no seed would replay",
        ),
        ("remote.storage.enable", "the engine rejects it"),
        (
            "tidemark.ignore.timestamps.ahead.ms",
            "it acts on timestamps that a topic rejects by default; tests/engine/future.rs has them",
        ),
    ];
    let paths = ["config", "partitionConfig[].config"]
        .map(|layer| settings.map(|(key, reason)| (format!("{layer}.{key}"), reason)));
    let mut reasons = Vec::from_iter(
        paths
            .iter()
            .flatten()
            .map(|(path, reason)| (path.as_str(), *reason)),
    );
    reasons.push(("clusterRef", "such a Topic is not on the engine"));
    assert_covers_schema(&Vec::from_iter(manifests.iter().map(Manifest::spec)), &reasons);
}

#[test]
fn a_missing_generator_and_a_stale_reason_are_found() {
    let readers = json!({"onLoss": "Clamp", "required": [], "declared": [{"name": "spark"}]});
    let spec = json!({"adopt": true, "minAge": null, "config": {"retention.ms": 1}, "readers": readers});
    let problems = compare(
        &[spec],
        &[("adopt", "drawn"), ("colour", "no field"), ("access", "true")],
    );
    let has = |beginning: &str| problems.iter().any(|problem| problem.starts_with(beginning));
    for path in [
        "minAge",
        "config.segment.ms",
        "readers.required",
        "readers.onLoss=Allow",
        "readers.declared[].behindAtMost",
    ] {
        assert!(has(&format!("{path} has no generator")), "{path}: {problems:?}");
    }
    assert!(
        has("adopt has a stale") && has("colour has a stale"),
        "{problems:?}"
    );
    for path in [
        "access",
        "config.retention.ms",
        "config.flush.ms",
        "readers.onLoss=Clamp",
    ] {
        assert!(!has(path), "{path}: {problems:?}");
    }
}
