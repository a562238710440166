//! The statements of the README are true.
use std::collections::BTreeSet;
use std::path::PathBuf;

use crate::support::documentation;
use crate::support::readme::{commands, text};

/// The README and all pages, one after the other.
fn pages() -> String {
    documentation::pages()
        .into_iter()
        .fold(String::new(), |all, (_, text)| all + &text + "\n")
}

#[test]
fn the_readme_stays_short() {
    let bytes = text().len();
    assert!(bytes <= 9 * 1024, "{bytes} bytes: move details to docs");
}

#[test]
fn every_path_that_is_named_is_there() {
    let root = PathBuf::from(env!("CARGO_MANIFEST_DIR"));
    let named = regex::Regex::new(r"(?:src|deploy|tests|crds|benches)/[A-Za-z0-9_./-]*").unwrap();
    let text = pages();
    let paths: BTreeSet<&str> = named
        .find_iter(&text)
        .map(|path| path.as_str().trim_end_matches(['.', '/']))
        .collect();
    assert!(paths.len() > 10, "{paths:?}");
    for path in paths {
        assert!(
            root.join(path).exists(),
            "the documentation names {path}, which is not there"
        );
    }
}

/// A reader who is new to the code finds what the table sends him to.
#[test]
fn every_function_of_the_table_is_where_it_says() {
    let root = PathBuf::from(env!("CARGO_MANIFEST_DIR"));
    let named = regex::Regex::new(r"`([a-z_]+)` in `(src/[a-z_/]+\.rs)`").unwrap();
    let text = pages();
    let named: Vec<(&str, &str)> = named
        .captures_iter(&text)
        .map(|found| found.extract::<2>().1.into())
        .collect();
    assert!(named.len() >= 4, "{named:?}");
    for (function, file) in named {
        let source = std::fs::read_to_string(root.join(file)).unwrap();
        assert!(
            source.contains(&format!("fn {function}(")),
            "{function} is not in {file}"
        );
        assert!(source.starts_with("//! "), "{file} does not say what it is for");
    }
}

/// Each command of the README is run by a test, word for word; this says by which.
#[test]
fn every_command_has_a_test() {
    let root = PathBuf::from(env!("CARGO_MANIFEST_DIR"));
    let embedded = std::fs::read_to_string(root.join("tests/product/embedded.rs")).unwrap();
    let mut elsewhere = String::new();
    for tier in ["cluster", "operator", "node"] {
        for entry in std::fs::read_dir(root.join("tests").join(tier))
            .into_iter()
            .flatten()
        {
            elsewhere.push_str(&std::fs::read_to_string(entry.unwrap().path()).unwrap_or_default());
        }
    }
    for command in commands() {
        // The command that runs the tests is being run.
        let itself = command == "tests/run";
        let in_cluster = (command.starts_with("kubectl ") || command.contains(" --kafka "))
            && elsewhere.contains(&command);
        let here = embedded.contains(&command.replace('"', "\\\""));
        assert!(
            itself || in_cluster || here,
            "no test runs what the README says: {command}"
        );
    }
}
