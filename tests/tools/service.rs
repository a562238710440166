//! The units for systemd, installed as their page says. No systemd runs here, so their commands run in a shell.
use crate::support::documentation::steps;
use crate::support::peers;
use crate::support::shell::{Shell, ends_with};

/// What needs root. A unit that is enabled must be there.
const AS_ROOT: &str = r#"
useradd() { mkdir -p /srv/tidemark /etc/default /etc/systemd/system; }
runuser() { "${@:4}"; }
systemctl() { (cd /etc/systemd/system && ls "${@:3}"); }"#;

/// Commits a manifest for the topic `$name` to the repository `origin`.
const COMMIT: &str = r#"
git init --quiet origin && mkdir -p origin/topics && cd origin
echo "{apiVersion: tidemark.dev/v1alpha1, kind: Topic, metadata: {name: $name}, spec: {}}" >"topics/$name.yaml"
git add . && git -c user.name=tests -c user.email= -c commit.gpgsign=false commit --quiet --no-verify -m "$name""#;

fn command_of(shell: &Shell, unit: &str) -> String {
    let text = shell.read(&format!("root/etc/systemd/system/{unit}"));
    let command = text.lines().find_map(|line| line.strip_prefix("ExecStart="));
    command.unwrap().to_owned()
}

#[test]
fn the_units_are_valid_and_follow_a_commit() {
    // An engine stands in for the cluster.
    let cluster = Shell::new("service-cluster");
    let _engine = cluster.serve_engine("tidemark engine");
    let mut shell = Shell::new("service")
        .replacing("localhost:9092", &cluster.kafka)
        .replacing("https://git.example.org/topics.git", "origin")
        .replacing("/usr/local/bin/tidemark", crate::support::tidemark::binary());
    for folder in [
        "/srv/tidemark",
        "/var/lib/tidemark",
        "/etc/default",
        "/etc/systemd",
    ] {
        let here = shell.join(&format!("root{folder}"));
        shell = shell.replacing(folder, here.to_str().unwrap());
    }
    std::os::unix::fs::symlink(peers::source("deploy"), shell.join("deploy")).unwrap();
    shell.run(&format!("name=orders{COMMIT}"));
    let [install, look] = steps("how-to/install.md#run-it-as-a-service");
    shell.run(&format!("{AS_ROOT}\n{install}"));

    // It only warns of a key that it does not know, and fails on a program that is not there.
    let complaints = shell.run(
        r#"mkdir units && cp deploy/systemd/* units
           sed -i "s|^ExecStart=/[^ ]*|ExecStart=$(command -v tidemark)|" units/tidemark.service
           systemd-analyze verify units/* 2>&1"#,
    );
    assert_eq!(complaints, "");

    let run = command_of(&shell, "tidemark.service");
    let without_a_cluster = run.replace("${TIDEMARK_KAFKA}", "''");
    ends_with(&shell.start(&without_a_cluster), 1, "no bootstrap address").unwrap();

    let _running = shell.serve(&format!("set -a; source /etc/default/tidemark\n{run}"));
    let look = format!("unset TIDEMARK_CONTROL\n{look}");
    assert!(shell.until(&look, "ObserveOnly").contains("orders"));

    shell.run(&format!("name=clicks{COMMIT}"));
    shell.run(&command_of(&shell, "tidemark-pull.service"));
    shell.until(&look, "clicks");
}
