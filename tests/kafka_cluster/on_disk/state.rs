//! The topics of a schema registry, Kafka Connect and Debezium under the brokers' defaults.
use super::DAY;
use super::site::{Site, commands};
use crate::support::plan_table;
use crate::support::shell::ends_with;
use crate::support::wait::{TIMEOUT, eventually};

pub fn is_repaired_on_request(site: &Site) {
    let run = |command: &str, code: i32, text: &str| {
        let printed = ends_with(&site.shell.start(command), code, text);
        printed.unwrap_or_else(|why| panic!("{command}: {why}"));
    };
    let plan = |topic: &str, set: &str| {
        format!(
            "tidemark plan {} --topic {topic} --set {set} --when-none refuse",
            site.flags
        )
    };
    for topic in [
        "_schemas",
        "connect-offsets",
        "schemahistory.shop",
        "connected-car-status",
    ] {
        site.create(topic, 1, "");
        site.produce(topic, 0, 100, [3 * DAY, DAY]);
    }
    run(
        &plan("connected-car-status", "cleanup.policy=compact"),
        2,
        "NoReadersKnown",
    );
    run(&plan("_schemas", "cleanup.policy=compact"), 2, "NoReadersKnown");
    run(
        &plan("_schemas", "retention.ms=5d").replace("refuse", "allow"),
        0,
        "needs cleanup.policy=compact",
    );
    let grown = "{apiVersion: tidemark.dev/v1alpha1, kind: Topic, metadata: {name: a}, spec: {topicName: _schemas, partitions: 2}}";
    run(
        &format!("echo '{grown}' | tidemark plan {} -f -", site.flags),
        0,
        "needs a single partition",
    );
    if !site.is_engine {
        site.create("car-connect-status", 1, "retention.ms=-1");
        plan_table::fill(
            &site.runtime,
            site.flags.trim_start_matches("--kafka "),
            "car-connect-status",
            "billing",
        );
        let findings = site.json("topics car-connect-status")["findings"].to_string();
        assert!(
            !findings.contains("StateAtRisk"),
            "its records have no key: {findings}"
        );
    }
    run(
        &plan("_schemas", "cleanup.policy=compact,delete"),
        2,
        "NoReadersKnown",
    );
    site.commit("connect-offsets", 0, 0);
    run(
        &plan("connect-offsets", "cleanup.policy=compact"),
        2,
        "SlowReader",
    );
    site.commit("connect-offsets", 0, 2);

    for topic in ["_schemas", "connect-offsets", "schemahistory.shop"] {
        let report = site.json(&format!("topics {topic}"));
        let finding = &report["findings"][0];
        assert_eq!(finding["kind"], "StateAtRisk", "{report:#}");
        assert!(
            finding["message"]
                .to_string()
                .contains("may be deleted in 3d 23h"),
            "{finding}"
        );
        run(
            &format!("{} --yes", commands(finding["nextStep"].as_str().unwrap())[0]),
            0,
            "is in force",
        );
        let findings = site.json(&format!("topics {topic}"))["findings"].to_string();
        assert!(!findings.contains("StateAtRisk"), "{findings}");
    }
    site.commit("schemahistory.shop", 0, 2);
    run(
        &plan("schemahistory.shop", "retention.ms=30d"),
        0,
        "retention.ms=-1",
    );
}

/// The list of topics leaves it out, and the findings below the list do not.
pub fn a_limit_on_the_offsets_topic_is_found(site: &Site) {
    for (policy, is_at_risk) in [("compact,delete", true), ("compact", false)] {
        site.set("__consumer_offsets", "cleanup.policy", policy);
        eventually("the findings to follow the policy", TIMEOUT, || {
            let report = site.json("topics");
            let mut findings = report["findings"].as_array().unwrap().iter();
            let is_found =
                findings.any(|one| one["kind"] == "StateAtRisk" && one["topic"] == "__consumer_offsets");
            (is_found == is_at_risk)
                .then_some(())
                .ok_or(report["findings"].to_string())
        });
    }
}
