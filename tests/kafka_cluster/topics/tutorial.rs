//! The first tutorial, pasted into a shell beside a broker.
use super::Site;
use crate::commands::until_printed;
use crate::support::documentation::steps;
use crate::support::ports::free_port;
use crate::support::shell::{Shell, ends_with};
use crate::support::tidemark::request;
use crate::support::wait::{TIMEOUT, until};

pub fn runs_as_written(site: &Site) {
    let shell = Shell::new("your-kafka");
    let engine = shell.kafka.clone();
    let shell = shell.replacing(&engine, &site.bootstrap);
    let [write, see, console, import, plan, run, status, catch_up] = steps("tutorials/your-kafka.md");
    shell.run(&write);
    let seen = shell.until(&see, "tidemark-tutorial");
    println!("{seen}");
    assert!(
        seen.contains("ADVISED") && seen.contains("tutorial-orders"),
        "{seen}"
    );

    let address = format!("127.0.0.1:{}", free_port());
    let mut console = shell.serve(&format!("export TIDEMARK_CONSOLE={address}\n{console}"));
    until("the topic in the console", TIMEOUT, || {
        request(&address, "GET", "/", None, None).is_ok_and(|page| page.body.contains("tutorial-orders"))
    });
    assert!(console.stop().success());

    println!(
        "{}",
        ends_with(&shell.start(&import), 0, "yaml) changes nothing").unwrap()
    );
    println!(
        "{}",
        ends_with(&shell.start(&plan), 2, "6 unread records on partition 0").unwrap()
    );
    let _run = shell.serve(&run);
    assert!(shell.until(&status, "SlowReader").contains(" 7d "));
    assert!(shell.run(&catch_up).starts_with("5\n6\n7\n8\n9\n10\n"));
    until_printed(&shell.start(&status), 0, "1m unlimited True Applied");
}
