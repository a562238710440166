//! A program that follows the user docs keeps working: a build may add facts to those of `documented/`, and loses none.
mod command_line;
mod files;
mod machine_failure;
mod responses;
mod schemas;

use crate::support::releases::{Facts, broken, hold};

#[test]
fn commands_flags_variables_and_defaults() {
    hold("command-line.txt", command_line::commands);
}

#[test]
fn reasons() {
    hold("reasons.txt", command_line::reasons);
}

#[test]
fn fields_of_the_crds() {
    hold("crds.txt", schemas::crds);
}

#[test]
fn routes_and_schemas_of_the_control_api() {
    hold("control-api.txt", schemas::control_api);
}

#[test]
fn exit_codes_statuses_and_json() {
    hold("responses.txt", responses::responses);
}

#[test]
fn metrics() {
    hold("metrics.txt", responses::metrics);
}

#[test]
fn reports_of_a_machine_failure() {
    hold("machine-failure.txt", machine_failure::reports);
}

#[test]
fn chart_values_and_kustomize_paths() {
    hold("deploy.txt", files::deploy);
}

#[test]
fn only_additions_are_allowed() {
    let recorded = "--data default ./data\n--listen\n";
    let of = |facts: &[&str]| {
        broken(
            recorded,
            &facts.iter().map(ToString::to_string).collect::<Facts>(),
        )
    };
    assert_eq!(of(&["--data default ./data", "--listen", "--new"]), [""; 0]);
    assert_eq!(of(&["--data default ./data"]), ["- --listen"]);
    assert_eq!(
        of(&["--data default /data", "--listen"]),
        ["- --data default ./data", "+ --data default /data"]
    );
}

#[test]
fn a_schema_may_accept_more_and_never_less() {
    for (recorded, now, holds) in [
        (
            "a bounds [minimum=1.0,maxLength=24]",
            "a bounds [minimum=-1.0]",
            true,
        ),
        ("a bounds [minimum=1.0]", "a bounds [minimum=2.0]", false),
        ("a bounds [maximum=2.0]", "a bounds [maximum=1.0]", false),
        (
            "a bounds [minimum=1.0]",
            "a bounds [minimum=1.0,maxLength=24]",
            false,
        ),
        ("a requires [b,c]", "a requires [c]", true),
        ("a requires [b]", "a requires [b,c]", false),
        ("a requires [b]", "z requires []", false),
    ] {
        let facts = Facts::from([now.to_owned()]);
        assert_eq!(broken(recorded, &facts).is_empty(), holds, "{recorded} → {now}");
    }
}
