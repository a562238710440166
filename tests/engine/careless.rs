//! A careless team against `tidemark run` on the engine.
//!
//! One history in the normal run, 25 with `TIDEMARK_LONG=1`.
use std::path::Path;

use crate::support::careless::{Installation, play};
use crate::support::random::rounds;
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, tidemark};
use crate::support::wait::{TIMEOUT, until};

const FLAGS: [&str; 2] = ["--check-interval", "1h"];

struct OnEngine {
    run: Tidemark,
    home: TempDir,
}

impl Installation for OnEngine {
    fn home(&self) -> &Path {
        self.home.path()
    }

    fn bootstrap(&self) -> &str {
        self.run.bootstrap()
    }

    fn control(&self) -> &str {
        self.run.control()
    }

    fn kill(&mut self) {
        self.run.kill();
    }

    fn start_again(&mut self) {
        self.run.start_again();
    }

    fn expire_groups(&mut self) {
        let mut restart = |more: &[&str]| {
            assert!(self.run.stop().success());
            self.run
                .change(tidemark(["run", "--topics", "topics"]), &[&FLAGS, more].concat());
            self.run.start_again();
            self.run.pass();
            until("the offsets to expire", TIMEOUT, || {
                // A group that has vanished is still among the readers.
                let page = self.run.http("GET", "/metrics", None).body;
                let mut groups = page.lines().filter(|line| line.starts_with("tidemark_groups{"));
                groups.all(|line| line.ends_with(" 0"))
            });
        };
        restart(&["--offsets-retention", "1ms"]);
        restart(&[]);
    }

    fn delete_what_is_due(&self) {
        self.run.pass();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_deleted_on_a_doubt_and_no_loss_goes_untold() {
    let seeds = rounds(1, 25);
    let is_long = seeds.clone().count() > 1;
    let (mut trimmed, mut lost) = (0, 0);
    for seed in seeds {
        let home = TempDir::new("careless");
        let run = Tidemark::run(home.path(), &FLAGS);
        let ledger = play(OnEngine { run, home }, seed, 150, is_long).await;
        trimmed += ledger.trimmed;
        lost += ledger.lost;
    }
    // A seed that was chosen by hand may have a history without a loss.
    let is_chosen = std::env::var_os("TIDEMARK_SEED").is_some();
    assert!(
        is_chosen || trimmed > 0 && lost > 0,
        "{trimmed} records were trimmed, {lost} lost"
    );
}
