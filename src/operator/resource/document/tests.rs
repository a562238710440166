use super::*;

fn only(text: &str) -> Node {
    let mut documents = documents(text);
    assert_eq!(documents.len(), 1, "{documents:?}");
    documents.remove(0).expect("a document")
}

#[test]
fn numbers_are_only_what_json_writes_as_one() {
    let node = only(
        "[1, -1, 0.5, 010, 0x10, 6e8, 1_000, +1, '1', 7d, true, null, ~, !!str 5, 18446744073709551615]",
    );
    let expected = serde_json::json!([
        1,
        -1,
        0.5,
        "010",
        "0x10",
        "6e8",
        "1_000",
        "+1",
        "1",
        "7d",
        true,
        null,
        null,
        "5",
        u64::MAX
    ]);
    assert_eq!(node.json(), expected);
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
