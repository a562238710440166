//! The book builds, its links lead somewhere, and each of its shell blocks has a test.
use regex::Regex;

use crate::support::documentation::{Block, blocks, pages};
use crate::support::peers;
use crate::support::process::Start;
use crate::support::shell::{Shell, ends_with};

#[test]
fn the_book_has_every_page_and_no_broken_link() {
    let shell = Shell::new("book")
        .with_programs(&peers::folder("publishing").join("env/bin"))
        .replacing("SOURCE", env!("CARGO_MANIFEST_DIR"));
    let log = shell.run("mdbook build 'SOURCE/docs' --dest-dir \"$PWD/book\" 2>&1");
    assert!(!log.contains("WARN") && !log.contains("ERROR"), "{log}");
    let remote = Regex::new(r#"<(script|link|img)[^>]*(src|href)="(https?:)?//"#).unwrap();
    for (page, _) in pages().iter().filter(|(page, _)| !page.ends_with("SUMMARY.md")) {
        let Some(page) = page.strip_prefix("docs/") else {
            continue;
        };
        let built = format!("book/{}", page.replace("README", "index").replace(".md", ".html"));
        assert!(shell.join(&built).exists(), "{page} is not in SUMMARY.md");
        assert!(
            !remote.is_match(&shell.read(&built)),
            "{page} loads a remote asset"
        );
    }
    shell.run("grep -q SlowReader book/searchindex*.js");

    // As pages of the repository, and as a book.
    let check = "lychee --offline --include-fragments --no-progress --root-dir \"$PWD/book\"";
    shell.run(&format!(
        "{check} 'SOURCE'/{{.,benches,deploy,fuzz}}/README.md 'SOURCE/.github/*.md' 'SOURCE/docs/**/*.md' \
         'book/**/*.html'"
    ));
    let broken = format!("echo '[a](book/index.html#nowhere)' > broken.md; {check} broken.md");
    ends_with(&shell.start(&broken), 2, "nowhere").unwrap();
}

#[test]
fn links_to_the_source_lead_below_its_url() {
    let shell = Shell::new("source-links")
        .with_programs(&peers::folder("publishing").join("env/bin"))
        .replacing("CHECKOUT", env!("CARGO_MANIFEST_DIR"));
    shell.run("SOURCE_URL=https://example.org/tree/ mdbook build 'CHECKOUT/docs' --dest-dir \"$PWD/book\"");
    let page = shell.read("book/how-to/topics.html");
    assert!(page.contains(r#"href="https://example.org/tree/deploy/examples""#));
}

#[test]
fn a_test_fetches_every_shell_block() {
    let tests = Start::new("grep", "grep")
        .args(["-rh", "--include=*.rs", ""])
        .arg(peers::source("tests"))
        .run();
    let arguments = |function: &str| -> Vec<String> {
        let call = Regex::new(&format!(r#"[^.\w]{function}\(\s*("(?:[^"\\]|\\.)+")"#)).unwrap();
        let literals = call.captures_iter(&tests);
        literals
            .filter_map(|found| serde_json::from_str(&found[1]).ok())
            .collect()
    };
    let [pages, scripts, commands] = ["steps", "script", "command"].map(arguments);
    let has_one = |text: &str, parts: &[String]| parts.iter().any(|part| text.contains(part));
    let is_fetched = |block: &Block| {
        has_one(&block.page, &pages)
            || has_one(&block.text, &scripts)
            || block.text.lines().all(|line| has_one(line, &commands))
    };
    // The README has a test of its own.
    let is_shell = |block: &Block| {
        block.page != "README.md" && ["sh", "bash", "shell", "console"].contains(&block.info.as_str())
    };
    let untested = blocks()
        .into_iter()
        .filter(|block| is_shell(block) && !is_fetched(block));
    let untested: Vec<String> = untested
        .map(|block| format!("{}:{}", block.page, block.line))
        .collect();
    assert!(
        untested.is_empty(),
        "no test runs {untested:#?}; see src/testkit/documentation.rs"
    );
}
