//! Values of `spec.trim`, `spec.maxAge` and `transactionalIds`: the API server and a manifest file take and
//! refuse the same. `schema.rs` sends these tables to the API servers.
use tidemark_resource::manifest::read;

use crate::running::{NAMESPACE, manifest};

/// A spec, and words that both refusals have.
pub const REFUSED: &[(&str, &[&str])] = &[
    ("{trim: {}}", &["spec.trim.olderThan", "equired"]),
    ("{trim: 3d}", &["spec.trim", "must be"]),
    ("{trim: {olderThan: 3d, olderthan: 1d}}", &["spec.trim.olderthan"]),
    ("{maxage: 1d}", &["spec.maxage"]),
    ("{trim: {olderThan: -1}}", &["spec.trim.olderThan", "-1", " 0"]),
    ("{trim: {olderThan: '-1'}}", &["spec.trim.olderThan", "from 0 to"]),
    (
        "{trim: {olderThan: 1.5d}, config: {retention.ms: 30d}}",
        &["spec.trim.olderThan", "1.5d", "from 0 to"],
    ),
    (
        "{trim: {olderThan: 99999999999999w}, config: {retention.ms: -1}}",
        &["spec.trim.olderThan", "from 0 to"],
    ),
    (
        "{trim: {olderThan: 30d}, config: {retention.ms: 30d}}",
        &["spec.trim.olderThan", "must be below retention.ms, which is 30d"],
    ),
    (
        "{trim: {olderThan: 2w}, config: {retention.ms: 13d}, clusterRef: {name: prod}}",
        &[
            "spec.trim.olderThan",
            "2w",
            "must be below retention.ms, which is 13d",
        ],
    ),
    (
        "{trim: {olderThan: 60000}, config: {retention.ms: 1m}}",
        &[
            "spec.trim.olderThan",
            "60000",
            "must be below retention.ms, which is 1m",
        ],
    ),
    (
        "{trim: {olderThan: 0}, config: {retention.ms: 0}}",
        &["spec.trim.olderThan", "must be below retention.ms, which is 0"],
    ),
    (
        "{trim: {olderThan: 1s}, config: {retention.ms: '999'}}",
        &["spec.trim.olderThan", "must be below retention.ms, which is 999"],
    ),
    (
        "{trim: {olderThan: 1d}, config: {cleanup.policy: compact}}",
        &["spec.trim", "needs cleanup.policy delete"],
    ),
    (
        "{trim: {olderThan: 1d}, config: {cleanup.policy: ''}}",
        &["spec.trim", "needs cleanup.policy delete"],
    ),
    (
        "{trim: {olderThan: 1d}, config: {cleanup.policy: 'delete, compact'}, clusterRef: {name: prod}}",
        &["spec.trim", "needs cleanup.policy delete"],
    ),
    (
        "{trim: {olderThan: 1d}, partitionConfig: [{partition: 0, config: {cleanup.policy: compact}}]}",
        &["spec.trim", "too, it needs cleanup.policy delete"],
    ),
    ("{maxAge: 999}", &["spec.maxAge", "999", "1000"]),
    ("{maxAge: 999ms}", &["spec.maxAge", "999ms", "from 1000 to"]),
    ("{maxAge: -1}", &["spec.maxAge", "-1", "1000"]),
    ("{maxAge: 1M}", &["spec.maxAge", "1M", "from 1000 to"]),
    (
        "{access: [{principal: 'User:a', allow: [Write], transactionalIds: ['']}]}",
        &["spec.access[0].transactionalIds[0]"],
    ),
];

pub const ACCEPTED: &[&str] = &[
    "{trim: {olderThan: 0}, maxAge: 1s}",
    "{trim: {olderThan: 3d}, config: {retention.ms: 30d, cleanup.policy: delete}, maxAge: 1000}",
    "{trim: {olderThan: 59999}, config: {retention.ms: 1m}}",
    "{trim: {olderThan: 999ms}, config: {retention.ms: 1s}}",
    "{trim: {olderThan: 167h}, config: {retention.ms: 1w}, clusterRef: {name: prod}}",
    "{trim: {olderThan: 52w}, config: {retention.ms: -1}}",
    "{trim: {olderThan: 52w}, config: {retention.ms: '-1'}}",
    "{trim: {olderThan: 1d}, partitionConfig: [{partition: 0, config: {cleanup.policy: delete}}, {partition: 1}]}",
    "{config: {cleanup.policy: compact}, maxAge: 24h}",
    "{access: [{principal: 'User:a', allow: [Write], transactionalIds: ['ledger-*']}]}",
];

fn errors(spec: &str) -> String {
    let errors = read(&manifest("orders", spec), NAMESPACE).errors;
    errors.iter().map(|error| format!("{error}\n")).collect()
}

#[test]
fn a_manifest_is_held_to_the_rules_of_the_api_server() {
    for (spec, words) in REFUSED {
        let errors = errors(spec);
        assert!(words.iter().all(|word| errors.contains(word)), "{spec}: {errors}");
        assert_eq!(errors.lines().count(), 1, "{spec}: {errors}");
    }
    for spec in ACCEPTED {
        assert_eq!(errors(spec), "", "{spec}");
    }
    let of_partition =
        errors("{trim: {olderThan: 3d}, partitionConfig: [{partition: 1, config: {retention.ms: 2d}}]}");
    assert!(
        of_partition.contains("must be below retention.ms of partition 1, which is 2d"),
        "{of_partition}"
    );
    let misspelt = errors("{maxage: 1d, trim: {olderThan: 1d, olderThen: 3d}}");
    assert!(
        misspelt.contains("did you mean maxAge?") && misspelt.contains("did you mean olderThan?"),
        "{misspelt}"
    );
}
