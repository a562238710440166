//! The README, pasted into a shell: run Tidemark, declare a Topic, lower its retention, and catch up.
use crate::support::peers::source;
use crate::support::readme;
use crate::support::shell::{Shell, ends_with};

#[test]
fn the_readmes_commands_work_as_written() {
    // `cargo run` would build the binary under test once more.
    let shell = Shell::new("readme").replacing("cargo run --", "tidemark");
    // A block that is added fails here until it is run. The last two need the tiers cluster and node.
    let [run, test, lag, plan, lower, catch_up, remove, _kafka, _kubernetes] =
        readme::blocks("sh").try_into().unwrap();
    assert_eq!(test, "cargo test\n");
    let examples = source("deploy/examples");
    shell.run(&format!("mkdir deploy; cp -r '{}' deploy", examples.display()));
    let before = shell.run("ls -A deploy/examples");
    let mut running = shell.serve_engine(&run);

    assert_eq!(shell.run(&lag), "1\n2\n3\n");
    let planned = ends_with(&shell.start(&plan), 2, "SlowReader").unwrap();
    let [shown] = readme::blocks("text").try_into().unwrap();
    assert!(planned.contains(&shown.trim().replace('\n', " ")), "{planned}");

    // A loaded machine needs more than the README's `sleep 1`, so its last line is repeated.
    let status = lower.lines().last().unwrap();
    shell.run(&lower);
    assert!(shell.until(status, "SlowReader").contains(" 30d "));
    let explained = shell.run("tidemark explain SlowReader");
    assert!(explained.starts_with("# SlowReader\n"), "{explained}");

    assert!(shell.run(&catch_up).starts_with("4\n5\n6\n7\n8\n9\n10\n"));
    assert!(shell.until(status, "Applied").contains(" 1m "));
    shell.run(&remove);
    assert_eq!(shell.run("ls -A deploy/examples"), before);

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
