//! The manual stays short, and keeps what programs and the simulation rely on.
use regex::Regex;

use crate::support::documentation::pages;
use crate::support::peers::source;

fn words(text: &str) -> usize {
    text.split_whitespace().count()
}

fn read(path: &str) -> String {
    std::fs::read_to_string(source(path)).unwrap()
}

#[test]
fn the_written_pages_are_few_and_short() {
    let is_written = |(page, text): &(String, String)| {
        let is_list = page.ends_with("/CHANGELOG.md") || page.ends_with("/SUMMARY.md");
        page.starts_with("docs/")
            && !page.contains("/reasons/")
            && !is_list
            && !text.starts_with("<!-- Generated")
    };
    let lengths: Vec<usize> = pages()
        .into_iter()
        .filter(is_written)
        .map(|(_, text)| words(&text))
        .collect();
    let total: usize = lengths.iter().sum();
    assert!((25..=33).contains(&lengths.len()), "{} pages", lengths.len());
    assert!(total <= 29_000, "{total} words");
}

#[test]
fn a_newcomer_reads_little() {
    let path = ["README.md", "docs/README.md", "docs/tutorials/kubernetes.md"];
    let read_first = pages()
        .into_iter()
        .filter(|(page, _)| path.contains(&page.as_str()) || page.starts_with("docs/explanation/"));
    let total: usize = read_first.map(|(_, text)| words(&text)).sum();
    assert!(total <= 4_200, "{total} words");
    let terms = read("docs/reference/glossary.md").matches("\n| ").count() - 1;
    assert!(terms <= 25, "{terms} terms");
}

#[test]
fn a_reason_has_at_most_200_words() {
    for (page, text) in pages().iter().filter(|(page, _)| page.contains("/reasons/")) {
        assert!(words(text) <= 200, "{page}: {} words", words(text));
    }
}

#[test]
fn only_the_changelog_and_the_upgrade_page_name_a_version() {
    let version = Regex::new(r"(?:^|[^\d.])0\.\d\.\d(?:$|[^\d.]|\.\s)").unwrap();
    let naming = pages().into_iter().filter(|(_, text)| version.is_match(text));
    let naming: Vec<String> = naming.map(|(page, _)| page).collect();
    assert_eq!(naming, ["docs/CHANGELOG.md", "docs/how-to/upgrade.md"]);
}

#[test]
fn each_exception_of_the_ledger_has_its_row() {
    let cited = Regex::new(r#""([A-Z][a-z]+(?: [a-z]+)+)""#).unwrap();
    let limits = read("docs/reference/limits.md");
    let mut found = 0;
    for file in std::fs::read_dir(source("tests/support/simulation/ledger")).unwrap() {
        let code = std::fs::read_to_string(file.unwrap().path()).unwrap();
        let comments = code.lines().filter(|line| line.trim_start().starts_with("//"));
        for name in comments.flat_map(|line| cited.captures_iter(line)) {
            assert!(
                limits.contains(&format!("\n| {} |", &name[1])),
                "{} has no row",
                &name[1]
            );
            found += 1;
        }
    }
    assert!(found >= 15, "{found}");
}
