//! The pages that need nothing but an engine, pasted into a shell.
use std::os::unix::fs::PermissionsExt as _;

use crate::support::documentation::{overlay, script, steps};
use crate::support::shell::{Shell, ends_with};
use crate::support::volume::Volume;

#[test]
fn the_first_blocked_change_and_its_backup() {
    let shell = Shell::new("tutorial");
    let [start, status, lag, plan, lower, catch_up, events] = steps("tutorials/first-blocked-change.md");
    let [back_up, restore, start_restored] = steps("how-to/engine.md#back-up-and-restore");
    std::fs::remove_dir(shell.join("")).unwrap();
    let disk = Volume::on_disk(&shell.join(""), "ext4", &shell.join("").with_file_name("disk"));
    let mut engine = shell.serve_engine(&start);
    shell.until(&status, "Applied");
    assert!(shell.run(&lag).contains("billing"));
    ends_with(
        &shell.start(&plan),
        2,
        "would lose 6 unread records on partition 0",
    )
    .unwrap();
    assert!(shell.until(&lower, "SlowReader").contains(" 7d "));

    // Records, the position and the pending change all come back, although the power fails after each copy.
    assert!(engine.stop().success());
    for copy in [back_up, restore] {
        shell.run(&copy);
        disk.lose_power(|| {});
    }
    let archive = shell.join("backup.tar.gz").metadata().unwrap();
    assert_eq!(archive.permissions().mode() & 0o077, 0);
    let _engine = shell.serve_engine(&start_restored);

    assert_eq!(shell.run(&catch_up), "5\n6\n7\n8\n9\n10\n");
    shell.until(&events, "Resumed");
    assert!(
        shell
            .run(&script("tidemark confirm clock"))
            .starts_with("confirmed")
    );
}

#[test]
fn a_created_token_is_required_and_outlives_the_engine() {
    let shell = Shell::new("token");
    let start = "tidemark engine --control-token-file token --create-control-token";
    drop(shell.serve_engine(start));
    assert_eq!(
        shell.join("token").metadata().unwrap().permissions().mode() & 0o777,
        0o600
    );
    shell.run("cp token first");
    let _engine = shell.serve_engine(start);
    ends_with(&shell.start("tidemark confirm state"), 1, "token").unwrap();
    shell.run("tidemark confirm state --control-token-file first");
}

#[test]
fn the_manifest_of_the_page_on_topics_applies() {
    let shell = Shell::new("manifest");
    std::fs::write(shell.join("payments.yaml"), overlay("payments.yaml")).unwrap();
    let _running = shell.serve_engine("tidemark run --topics payments.yaml");
    shell.until("tidemark status payments", "Applied");
}
