//! Whether the engine's cost for one Topic grows with their number: `cargo bench --bench engine [-- TOPICS…]`, by
//! default 1,000 and 10,000. It prints the engine's processor time to create and to plan each.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    reason = "what a measurement needs it takes, or fails; it prints its figures"
)]

use std::time::Duration;

use tidemark_core::contract::{DesiredTopic, Owner};
use tidemark_core::storage::Storage as _;
use tidemark_operator::backend::engine::ControlClient;
use tidemark_testkit::temp::TempDir;
use tidemark_testkit::tidemark::Tidemark;

/// Topics that are planned at each size.
const PLANNED: usize = 1_000;

#[tokio::main]
async fn main() {
    let mut counts: Vec<usize> = std::env::args().filter_map(|count| count.parse().ok()).collect();
    if counts.is_empty() {
        counts = vec![1_000, 10_000];
    }
    let home = TempDir::new("engine-bench");
    let mut engine = Tidemark::engine(home.path(), &[]);
    let control = ControlClient::new(engine.control(), None).unwrap();
    let control = control.with_deadline(Duration::from_secs(120));
    let pid = engine.process().pid();
    let (mut there, mut create_ms) = (0, 0.0);
    for count in counts {
        let began_ms = cpu_ms(pid);
        for number in there..count {
            let verdict = control.apply(&name(number), &desired(number, "604800000")).await;
            assert!(verdict.unwrap().created);
        }
        let created_ms = cpu_ms(pid);
        (there, create_ms) = (count, create_ms + created_ms - began_ms);
        for planned in 0..PLANNED {
            // Every second one exists; the others are new.
            let number = planned * count / PLANNED + planned % 2 * count;
            control
                .plan(&name(number), &desired(number, "86400000"))
                .await
                .unwrap();
        }
        println!(
            "{count} topics: CPU of the engine {:.2} ms for each created, {:.2} ms for each planned",
            create_ms / count as f64,
            (cpu_ms(pid) - created_ms) / PLANNED as f64
        );
    }
}

/// Names share a part before a dot, as those of one team do: only such names can collide.
fn name(number: usize) -> String {
    format!("shop.topic-{number}")
}

fn desired(number: usize, retention_ms: &str) -> DesiredTopic {
    DesiredTopic {
        owner: Some(Owner {
            uid: number.to_string(),
            namespace: "shop".to_owned(),
            name: name(number),
        }),
        config: [("retention.ms".to_owned(), retention_ms.to_owned())].into(),
        ..DesiredTopic::default()
    }
}

fn cpu_ms(pid: u32) -> f64 {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).expect("it runs");
    // Behind the name: utime and stime, in hundredths of a second.
    let ticks = stat
        .rsplit(')')
        .next()
        .unwrap()
        .split_whitespace()
        .skip(11)
        .take(2);
    ticks.map(|ticks| ticks.parse::<f64>().unwrap() * 10.0).sum()
}
