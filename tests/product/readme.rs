//! The statements of the README and the manual are true.
use std::collections::BTreeSet;

use crate::support::peers::source;
use crate::support::{documentation, readme};

/// Pages outside the book.
const OTHER_PAGES: [&str; 7] = [
    ".github/CONTRIBUTING.md",
    "benches/README.md",
    "deploy/README.md",
    "fuzz/README.md",
    "src/README.md",
    "src/kafka/check/README.md",
    "tests/log/README.md",
];

/// The README and all pages, one after the other.
fn pages() -> String {
    let book = documentation::pages().into_iter().map(|(_, text)| text);
    let others = OTHER_PAGES.map(|page| std::fs::read_to_string(source(page)).unwrap());
    book.chain(others).collect::<Vec<_>>().join("\n")
}

#[test]
fn the_readme_stays_short() {
    let bytes = readme::text().len();
    assert!(bytes <= 9 * 1024, "{bytes} bytes: move details to docs");
}

#[test]
fn the_first_screen_shows_a_blocked_topic_and_both_commands() {
    let text = readme::text();
    let mut screen = text.lines().take(40);
    for expected in [
        "sidecar",
        "kind: Topic",
        "kubectl apply",
        "kubectl get",
        "cargo run",
        "cargo test",
    ] {
        assert!(
            screen.any(|line| line.contains(expected)),
            "{expected} is missing or out of order"
        );
    }
}

#[test]
fn every_path_that_is_named_is_there() {
    let named = regex::Regex::new(r"(?:src|deploy|tests|crds|benches)/[A-Za-z0-9_./-]*").unwrap();
    let text = pages();
    let paths: BTreeSet<&str> = named
        .find_iter(&text)
        .map(|path| path.as_str().trim_end_matches(['.', '/']))
        .collect();
    assert!(paths.len() > 10, "{paths:?}");
    for path in paths {
        let is_written_by_the_reader = text.contains(&format!("cat > {path} "));
        assert!(
            source(path).exists() || is_written_by_the_reader,
            "the documentation names {path}, which is not there"
        );
    }
}

/// A reader who is new to the code finds what the table sends him to.
#[test]
fn every_function_of_the_table_is_where_it_says() {
    let named = regex::Regex::new(r"`([a-z_]+)` in `(src/[a-z_/]+\.rs)`").unwrap();
    let text = pages();
    let named: Vec<(&str, &str)> = named
        .captures_iter(&text)
        .map(|found| found.extract::<2>().1.into())
        .collect();
    assert!(named.len() >= 4, "{named:?}");
    for (function, file) in named {
        let code = std::fs::read_to_string(source(file)).unwrap();
        assert!(
            code.contains(&format!("fn {function}(")),
            "{function} is not in {file}"
        );
        assert!(code.starts_with("//! "), "{file} does not say what it is for");
    }
}

#[test]
fn every_folder_of_deploy_has_its_line() {
    let listed = std::fs::read_to_string(source("deploy/README.md")).unwrap();
    for entry in std::fs::read_dir(source("deploy")).unwrap() {
        let entry = entry.unwrap();
        let name = entry.file_name().into_string().unwrap();
        assert!(
            !entry.path().is_dir() || listed.contains(&format!("| [`{name}`]({name}) |")),
            "deploy/README.md has no line for {name}"
        );
    }
}
