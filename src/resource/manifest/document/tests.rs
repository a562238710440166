use super::*;

fn only(text: &str) -> Node {
    let mut documents = documents(text);
    assert_eq!(documents.len(), 1, "{documents:?}");
    documents.remove(0).expect("a document")
}

/// The tier `tools` compares many more with the real program.
#[test]
fn scalars_are_what_kubectl_sends() {
    let node = only(
        "[1, 0.5, 010, 08, 0x10, 6e8, 2.592e+09, 1_000, +1, '1', 7d, yes, Off, oN, ~, !!str 5, !!int '5', 1e]",
    );
    let expected = serde_json::json!([
        1,
        0.5,
        8,
        8,
        16,
        600_000_000,
        2_592_000_000_i64,
        1000,
        1,
        "1",
        "7d",
        true,
        false,
        "oN",
        null,
        "5",
        5,
        "1e"
    ]);
    assert_eq!(node.json(), expected);
    let octal: Vec<&str> = node.items().iter().filter_map(Node::octal).collect();
    assert_eq!(octal, ["010"]);
}

#[test]
fn a_merge_is_overridden_from_below_and_ambiguous_from_above() {
    let node = only("{<<: [{a: 1, b: 1}, {b: 2, c: 2}], a: 3}");
    assert_eq!(node.json(), serde_json::json!({"a": 3, "b": 1, "c": 2}));
    assert!(node.repeated().is_none() && only("{a: 1, <<: {a: 1}}").repeated().is_none());
    assert_eq!(
        only("a: 1\n<<: {a: 2}\n").repeated().map(|field| field.line),
        Some(2)
    );
}

#[test]
fn what_kubectl_would_drop_or_refuse_is_invalid() {
    for (text, line, words) in [
        ("a: 1\n...\nb: 2\n", 3, "kubectl would drop"),
        ("a: 1\r---\rb: 2\r", 3, "kubectl would drop"),
        ("a: 1\n--- b: 2\n", 2, "only a comment may follow"),
        ("a: 1\n---\nb: 2\n\0\0\0", 4, "zero bytes"),
        ("kind: Topic # a\u{2028}b: 2\n", 1, "U+2028"),
        ("---\n\na: .inf\n", 3, "cannot send"),
        ("a: !!binary aGk=\n", 1, "!!binary"),
    ] {
        let invalid = documents(text).into_iter().find_map(Result::err).expect(text);
        assert!(
            invalid.line == line && invalid.message.contains(words),
            "{text:?}: {invalid:?}"
        );
    }
}

#[test]
fn json_objects_may_follow_each_other() {
    let lines: Vec<_> = documents("{\"a\": 1}\n\n{\n\t\"b\": 2\n}{}")
        .into_iter()
        .map(|node| node.map(|node| node.line))
        .collect();
    assert_eq!(lines, [Ok(1), Ok(3), Ok(5)]);
}

#[test]
fn a_malformed_document_does_not_hide_the_next() {
    let all = documents("a: [1\n---\nb: 2\n---\nc: *nobody\n---\n- d\n");
    assert_eq!(all.len(), 4, "{all:?}");
    assert!(all[0].is_err() && all[2].is_err());
    assert_eq!(all[1].as_ref().map(Node::json), Ok(serde_json::json!({"b": 2})));
    assert_eq!(all[3].as_ref().map(|node| node.line), Ok(7));
}

/// A file of a kilobyte that stands for a billion values, and one of two megabytes that holds a million.
#[test]
fn what_a_file_stands_for_is_bounded() {
    let mut bomb = "a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n".to_owned();
    for level in 1..9 {
        let aliases = vec![format!("*a{}", level - 1); 10].join(", ");
        bomb.push_str(&format!("a{level}: &a{level} [{aliases}]\n"));
    }
    for text in [bomb, format!("[{}]", "1,".repeat(1_000_000))] {
        let all = documents(&text);
        let message = &all[0].as_ref().expect_err("too much").message;
        assert!(message.contains("more than 250000 values"), "{message}");
    }
    let text = "x".repeat(1 << 20);
    let aliases = "*a, ".repeat(10_000);
    assert!(
        documents(&format!("[&a {text}, {aliases}]"))[0].is_err(),
        "text counts as well"
    );
    assert!(
        documents(&format!("a: &a\n  ? {text}\n  : 1\nb: [{aliases}]"))[0].is_err(),
        "and so do keys"
    );
    let deep = "[".repeat(10_000);
    assert!(documents(&deep)[0].is_err(), "nesting is bounded");
    assert!(documents("&a [*a]")[0].is_err());
}

#[test]
fn aliases_are_what_they_stand_for() {
    assert_eq!(
        only("{a: &x {b: 1}, c: *x}").json(),
        serde_json::json!({"a": {"b": 1}, "c": {"b": 1}})
    );
}
