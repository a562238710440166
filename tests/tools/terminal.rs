//! Pages and progress on a terminal.
use tidemark_core::reason::Reason;

use crate::support::kcat::produce;
use crate::support::shell::Shell;
use crate::support::temp::TempDir;
use crate::support::terminal::on_a_terminal;

#[test]
fn every_reason_page_fits_and_keeps_its_words() {
    let home = TempDir::new("explain");
    let markup = regex::Regex::new(r"```\w*|\]\([^)]*\)").unwrap();
    let linked_page = regex::Regex::new(r"\(docs/[^)]*\)").unwrap();
    let words = |text: &str| -> Vec<String> {
        let words = text.split(|letter: char| !letter.is_alphabetic());
        words.filter(|word| !word.is_empty()).map(str::to_owned).collect()
    };
    for reason in Reason::ALL {
        let shown = on_a_terminal(
            home.path(),
            60,
            &[("NO_COLOR", "1")],
            &format!("explain {reason}"),
        );
        assert_eq!(
            words(&linked_page.replace_all(&shown, "")),
            words(&markup.replace_all(reason.page(), ""))
        );
        for line in shown.lines().filter(|line| !line.starts_with("    ")) {
            let fits = line.chars().count() <= 60 || !line.trim().contains(' ');
            assert!(
                fits && !line.contains('`') && !line.starts_with('#'),
                "{line}\n{shown}"
            );
        }
    }
}

#[test]
fn inspection_and_recovery_show_progress_on_a_terminal_only() {
    let shell = Shell::new("progress");
    let mut engine = shell.serve_engine("tidemark engine --auto-create-topics");
    produce(&shell.kafka, "orders", 0, &["a record".to_owned()]);
    engine.kill();

    let shown = on_a_terminal(&shell.join(""), 60, &[], "inspect data --verify");
    assert!(shown.contains("partition 1 of 1, segment 1 of 1"), "{shown}");
    assert_eq!(shell.run("tidemark inspect data --verify 2>&1 >/dev/null"), "");

    let _run = shell.serve("mkdir topics\nscript -fqec 'stty cols 80; exec tidemark run' shown");
    shell.until("cat shown", "recovery: 1 of 1 segments checked");
}
