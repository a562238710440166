use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};

use super::*;
use crate::plan::planned::examples;

/// Each has `evil`, which nothing else in a comment has.
const NAMES: &[&str] = &[
    "@evil #1",
    "https://evil.example/x evil@example.org www.evil.example",
    "`evil",
    "evil`",
    "a `` evil ``` b",
    "a | evil | b",
    r"a \| evil \\| b\",
    "a\n\n# evil\r\n```\nevil\n",
    "</code></summary></details><b>evil</b> &lt;",
    "[evil](x) ![evil](x) *evil* :evil: $evil$",
    " evil ",
];

fn report(planned: Vec<Planned>) -> PlanOutput {
    PlanOutput {
        planned,
        ..PlanOutput::default()
    }
}

/// A comment as a parser reads it.
#[derive(Debug, Default)]
struct Parsed {
    /// All that is not code.
    prose: String,
    spans: Vec<String>,
    blocks: String,
    cells: usize,
}

fn parsed(comment: &str) -> Parsed {
    let (mut parsed, mut is_in_block) = (Parsed::default(), false);
    for event in Parser::new_ext(comment, Options::ENABLE_TABLES | Options::ENABLE_STRIKETHROUGH) {
        match event {
            Event::Start(Tag::CodeBlock(_)) => is_in_block = true,
            Event::End(TagEnd::CodeBlock) => is_in_block = false,
            Event::Start(Tag::TableCell) => parsed.cells += 1,
            Event::Start(tag @ (Tag::Link { .. } | Tag::Image { .. })) => panic!("{tag:?} in {comment}"),
            Event::Text(text) if is_in_block => parsed.blocks.push_str(&text),
            Event::Code(text) => parsed.spans.push(text.into_string()),
            Event::Text(text) | Event::InlineHtml(text) => parsed.prose.push_str(&text),
            Event::Html(html) => {
                let (before, rest) = html.split_once("<code>").unwrap_or((&html, ""));
                // The next tag ends the code, whichever it is.
                parsed
                    .prose
                    .extend([before, rest.split_once('<').map_or(rest, |(_, after)| after)]);
            }
            _ => {}
        }
    }
    parsed
}

/// A plan that has the name in every place that a user can write to.
fn naming(name: &str) -> PlanOutput {
    let [mut blocked, mut trimmed, mut unchanged] = examples::three().try_into().unwrap();
    for one in [&mut blocked, &mut trimmed, &mut unchanged] {
        (one.resource, one.file) = (name.to_owned(), name.to_owned());
    }
    blocked.verdict.readers_at_risk[0].name = name.to_owned();
    blocked.verdict.changes[0].key = name.to_owned();
    blocked.verdict.add_not_checked(name);
    trimmed.verdict.trim = Some(Box::new(serde_json::from_str(TRIM).unwrap()));
    trimmed.verdict.add_warning(format!("shared by group {name}"));
    trimmed.verdict.add_caveat(name);
    PlanOutput {
        asked: Some(name.to_owned()),
        warnings: vec![name.to_owned()],
        remarks: vec![name.to_owned()],
        pinning: vec![name.to_owned()],
        ..report(vec![
            blocked,
            trimmed.clone(),
            trimmed.clone(),
            trimmed,
            unchanged,
        ])
    }
}

const TRIM: &str = r#"{"olderThanMs": 1000, "reason": "Trimming", "message": ""}"#;

#[test]
fn a_name_is_code_wherever_it_is() {
    for name in NAMES {
        let comment = document(&naming(name));
        let parsed = parsed(&comment);
        assert!(!parsed.prose.contains("evil"), "{}\n{comment}", parsed.prose);
        assert_eq!(parsed.cells, 4 * 5, "{comment}");
        // In the heading, in three paragraphs, and in four rows.
        let whole = parsed.spans.iter().filter(|span| **span == text::escaped(name));
        assert_eq!(whole.count(), 8, "{:?}\n{comment}", parsed.spans);
        assert_eq!(parsed.blocks.matches("shared by group").count(), 1, "{comment}");
    }
}

#[test]
fn a_comment_can_be_found_again_and_its_verdicts_are_prose() {
    let text = document(&report(examples::three()));
    for part in [
        "<!-- tidemark-plan -->\n### Retention plan: 1 blocked, 1 safe, 1 unchanged\n",
        "| ❌ | `orders` | `retention.ms 30d → 5d` | SlowReader |\n",
        "```text\norders (topics/orders.yaml): retention.ms 30d → 5d is blocked (SlowReader)\n",
    ] {
        assert!(text.contains(part), "{text}");
    }
    assert!(
        text.starts_with(MARKER) && !text.contains("does not fit"),
        "{text}"
    );
    assert!(parsed(&text).prose.contains("SlowReader"), "{text}");
}

#[test]
fn only_what_needs_attention_is_open() {
    let [blocked, safe, mut unchanged] = examples::three().try_into().unwrap();
    unchanged.verdict.add_not_checked("its fields");
    let text = document(&report(
        [vec![blocked], vec![safe; 15], vec![unchanged; 30]].concat(),
    ));
    let folds = text
        .split("<details>")
        .map(|part| part.rsplit("</details>").next().unwrap());
    let open = String::from_iter(folds);
    assert!(open.lines().count() < 25, "{open}");
    assert!(
        open.contains("would be deleted") && !open.contains("clicks"),
        "{open}"
    );
    assert_eq!(text.matches("its fields").count(), 1, "{text}");
}

#[test]
fn a_comment_fits_and_is_never_cut_within_a_name() {
    for length in 1..8 {
        let mut many = naming(&"@evil ".repeat(length));
        many.planned = many.planned.iter().cycle().take(2_000).cloned().collect();
        let text = document(&many);
        assert!(text.len() <= LONGEST, "{}", text.len());
        let prose = parsed(&text).prose;
        assert!(
            prose.contains("does not fit") && !prose.contains("evil"),
            "{prose}"
        );
    }
}

#[test]
fn a_comment_says_until_when_a_topic_is_on_probation() {
    let mut planned = examples::three();
    assert!(!document(&report(planned.clone())).contains("probation"));
    planned[1].verdict.probation_until_ms = Some(86_400_000);
    let text = document(&report(planned));
    assert!(
        text.contains("`on probation until 1970-01-02T00:00:00Z: clicks`"),
        "{text}"
    );
}
