//! The book builds, and its links lead somewhere.
use regex::Regex;

use crate::support::documentation::pages;
use crate::support::peers;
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
        if let Some(reason) = page.strip_prefix("reasons/") {
            let anchor = format!("id=\"{}\"", reason.replace(".md", "").to_lowercase());
            assert!(
                shell.read("book/reference/reasons.html").contains(&anchor),
                "{page}"
            );
            continue;
        }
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
        "{check} 'SOURCE'/{{.,benches,deploy,fuzz,src,src/kafka/check,tests}}/README.md 'SOURCE/.github/*.md' 'SOURCE/docs/**/*.md' \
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
