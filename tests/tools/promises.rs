//! The sections on `spec.trim` and `spec.maxAge`, pasted into a shell.
use crate::support::documentation::{blocks, overlay, steps};
use crate::support::shell::{Shell, ends_with};

#[test]
fn the_advice_on_max_age_passes_the_plan() {
    let shell = Shell::new("max-age");
    let _engine = shell.serve_engine("tidemark engine");
    std::fs::write(shell.join("sessions.yaml"), overlay("sessions.yaml")).unwrap();
    let [plan, follow] = steps("how-to/topics.md#check-how-long-records-stay");
    let mut blocks = blocks().into_iter();
    let shown = blocks.find(|block| block.section == "check-how-long-records-stay" && block.info == "text");
    ends_with(&shell.start(&plan), 2, shown.unwrap().text.trim()).unwrap();
    ends_with(&shell.start(&follow), 0, "23h 6m").unwrap();
}

#[test]
fn the_trimmed_topic_is_planned_and_applied() {
    let shell = Shell::new("trim");
    std::fs::write(shell.join("trimmed.yaml"), overlay("trimmed.yaml")).unwrap();
    let _running = shell.serve_engine("tidemark run --topics trimmed.yaml");
    let [plan, see] = steps("how-to/topics.md#trim-what-is-read");
    shell.until(&see, "Applied");
    ends_with(&shell.start(&plan), 0, "orders").unwrap();
    shell.run("seq 10 | kcat -b 127.0.0.1:9092 -t orders -P");
    shell.until(&see, "KEPT");
}
