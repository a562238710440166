//! The README, pasted into a shell.
use crate::support::peers::source;
use crate::support::readme;
use crate::support::shell::Shell;

#[test]
fn the_readmes_commands_work_as_written() {
    // `cargo run` would build the binary under test once more.
    let shell = Shell::new("readme").replacing("cargo run --", "tidemark");
    // A block that is added fails here until it is run. The tier node installs the chart, `install.rs` the
    // binary, and the last block needs the tier cluster.
    let [_run_and_test, _helm, install, _kafka] = readme::blocks("sh").try_into().unwrap();
    let [run, test] = readme::commands("cargo run");
    assert_eq!(install, "cargo install --locked --path .\n");
    assert_eq!(test, "cargo test");
    let examples = source("deploy/examples");
    shell.run(&format!("mkdir deploy; cp -r '{}' deploy", examples.display()));

    let mut running = shell.serve_engine(&run);

    shell.until("tidemark status clicks", "Applied");
    let text = readme::text();
    let named = text
        .lines()
        .find(|line| line.starts_with("Its topics are"))
        .unwrap();
    let listed = shell.until("kcat -b 127.0.0.1:9092 -L", "3 topics");
    for topic in named.split('`').skip(1).step_by(2) {
        assert!(listed.contains(&format!("topic \"{topic}\"")), "{listed}");
    }
    let explained = shell.run("tidemark explain SlowReader");
    assert!(explained.starts_with("SlowReader\n"), "{explained}");
    let promises = shell.run("tidemark explain guarantee");
    assert!(promises.contains("Trim deletes a record only if"), "{promises}");

    the_example_in_the_help_of_run_works(&shell);
    assert!(running.stop().success(), "{}", running.log_tail(20));
    assert!(
        shell.join("data/logs/.kafka_cleanshutdown").exists(),
        "it did not close cleanly"
    );
}

fn the_example_in_the_help_of_run_works(shell: &Shell) {
    let help = shell.run("tidemark run --help");
    let (_, commands) = help.split_once("in another terminal:").unwrap();
    let printed = shell.run(commands);
    assert!(printed.starts_with("hello\n"), "{printed}");
}
