//! A file means what the real kubectl makes of it, or has an error with its line: generated spellings of
//! values, fields, separators and encodings.
use std::collections::BTreeMap;

use serde_json::{Value, json};
use tidemark_operator::source::directory::scan;
use tidemark_resource::manifest::{self, Manifests};

use crate::support::peers;
use crate::support::process::Start;
use crate::support::random::{self, Random};
use crate::support::temp::TempDir;

/// Spellings that must be read, and spellings that may be refused.
type Spellings = (&'static [&'static str], &'static [&'static str]);

const NUMBERS: Spellings = (
    &[
        "2592000000",
        "'2592000000'",
        "\"30d\"",
        "30d",
        "2.592e+09",
        "6e8",
        "1E3",
        "1_000_000",
        "+5",
        "0x10",
        "0b11",
        "0o17",
        "5.0",
        "5.",
        "08",
        "007",
        "-1",
        "-0",
        "!!str 5",
        "!!int '5'",
        "!!float 5",
        "!own 7d",
        ">-\n      7d",
        "7d # a week",
        "\n      7d",
        "1.2345678901234567e+18",
        "9223372036854775807",
        "\"\\x37d\"",
    ],
    &[
        "010",
        "03600000",
        "0_10",
        "1.5",
        ".5e1",
        "1e19",
        "1e400",
        "1:30",
        "~",
        "",
        "null",
        ".inf",
        "-.INF",
        ".nan",
        "_1",
        "1_",
        "0x",
        "+",
        "yes",
        "[1]",
        "!!binary N2Q=",
        "!!int 7d",
        "1,000",
        "2001-01-01",
        "|\n      7d",
        "7d#x",
        "9.223372036854775807e+18",
    ],
);
const TEXTS: Spellings = (
    &[
        "shop",
        "'no'",
        "\"on\"",
        "oN",
        "1e",
        "1.2.3",
        "!!str 12",
        "'it''s'",
        "a b",
        "caf\u{e9}",
        "0x",
        "_1",
        "2001-01-01",
        "1:30",
        "=",
        "a#b",
    ],
    &[
        "no",
        "y",
        "Off",
        "12",
        "1e3",
        "0x1F",
        "1_0",
        "~",
        "",
        ".5",
        "a: b",
        "a\u{2028}b",
        "a\u{85}b",
        "@a",
        "*a",
        "\"a\\/b\"",
        "._5",
        "+_5",
        "-",
    ],
);
const BOOLEANS: Spellings = (
    &["true", "False", "yes", "N", "on", "OFF", "!!bool yes", "~", ""],
    &["'true'", "tRue", "1"],
);
const MORE_SETTINGS: Spellings = (
    &[
        "",
        "    <<: {segment.ms: 1h}\n",
        "    <<: {retention.ms: 1h, segment.ms: 2h}\n",
        "    <<: [{segment.ms: 1h}, {segment.ms: 2h}]\n",
        "    segment.ms: &same 3h\n    flush.ms: *same\n",
        "    \"segment.ms\" : 1h\n",
        "    ? segment.ms\n    : 1h\n",
        "    # a comment\n\n",
        "    <<: {<<: {segment.ms: 1h}, segment.ms: 2h}\n",
    ],
    &[
        "    retention.ms: 1h\n",
        "    segment.ms: 1h\n    <<: {segment.ms: 2h}\n",
        "    <<: {segment.ms: 1h}\n    <<: {segment.ms: 2h}\n",
        "    '<<': {segment.ms: 1h}\n",
        "    <<: 5\n",
        "\tsegment.ms: 1h\n",
        "    segment.ms: 1h # a\u{2028}    flush.ms: 1h\n",
    ],
);
const ENDS: Spellings = (
    &[
        "",
        "  readers:\n",
        "  readers: {}\n",
        "  partitions: 1e1\n",
        "  partitions:\n",
        "  topicName: null\n",
        "status: {a: 1}\n",
        "...\n",
    ],
    &[
        "spec: {config: {retention.ms: 1h}}\n",
        "  config: {}\n",
        "metadata: {name: other}\n",
        "items: []\n",
        "  partitions: 010\n",
        "kind: Topic\n",
    ],
);
const SEPARATORS: Spellings = (
    &[
        "---\n",
        "--- \n",
        "--- # next\n",
        "---\n---\n",
        "---\n# nothing\n---\n",
        "\n---\n\n",
        "---\n\u{feff}",
    ],
    &[
        "",
        "\n",
        "...\n",
        "--\n",
        "----\n",
        " ---\n",
        "--- !!map\n",
        "---\r",
        "# ---\n",
        "%YAML 1.1\n---\n",
        "\u{2014}\n",
    ],
);

struct Variant<'a> {
    random: &'a mut Random,
    may_be_refused: bool,
}

impl Variant<'_> {
    fn spell(&mut self, (good, odd): Spellings) -> &'static str {
        let is_odd = self.random.one_in(12);
        self.may_be_refused |= is_odd;
        self.random.pick(if is_odd { odd } else { good })
    }

    fn topic(&mut self, name: &str) -> String {
        let [label, adopt, more, retention, end] =
            [TEXTS, BOOLEANS, MORE_SETTINGS, NUMBERS, ENDS].map(|all| self.spell(all));
        let key = self.random.pick(&["team", "on", "12", "'no'"]);
        format!(
            "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata:\n  name: {name}\n  labels:\n    {key}: {label}\n\
             spec:\n  adopt: {adopt}\n  config:\n{more}    retention.ms: {retention}\n{end}"
        )
    }

    /// Two Topics in one file.
    fn text(&mut self, name: &str) -> String {
        let [first, second] = ["a", "b"].map(|end| self.topic(&format!("{name}-{end}")));
        let item = |topic: &str| {
            format!(
                "- {}\n",
                topic.replace("...\n", "").trim_end().replace('\n', "\n  ")
            )
        };
        let as_json = |end: &str| {
            json!({"apiVersion": "tidemark.dev/v1alpha1", "kind": "Topic", "metadata": {"name": format!("{name}-{end}")},
                "spec": {"config": {"retention.ms": 2.592e9}}})
        };
        match self.random.below(12) {
            0 => format!(
                "apiVersion: v1\nkind: List\nitems:\n{}{}",
                item(&first),
                item(&second)
            ),
            1 => format!(
                "apiVersion: tidemark.dev/v1alpha1\nkind: TopicList\nitems:\n{}{}",
                item(&first),
                item(&second)
            )
            .replace("- apiVersion: tidemark.dev/v1alpha1\n  kind: Topic\n  ", "- "),
            2 => format!("{:#}\n{}", as_json("a"), as_json("b")).replace("  ", "\t"),
            3 => format!("{}\n---\n{second}", as_json("a")),
            _ => format!(
                "{}{first}{}{second}",
                self.random.pick(&["", "---\n", "# topics\n"]),
                self.spell(SEPARATORS)
            ),
        }
    }

    fn bytes(&mut self, name: &str) -> Vec<u8> {
        let text = self.text(name);
        let text = text.replace('\n', self.spell((&["\n", "\n", "\r\n"], &["\r", "\n"])));
        let marked = format!("\u{feff}{text}");
        match self.random.below(8) {
            0 => marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            1 => marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
            2 => marked.into_bytes(),
            3 if !text.starts_with('{') => [b"# caf\xe9 in Latin-1\n", text.as_bytes()].concat(),
            _ => text.into_bytes(),
        }
    }
}

/// What counts of a Topic. The API server drops fields without a value.
fn essence(topic: &Value) -> (String, Value) {
    let mut spec = topic["spec"].clone();
    spec.as_object_mut()
        .expect("a spec")
        .retain(|_, value| !value.is_null());
    let labels = topic["metadata"]["labels"]
        .as_object()
        .cloned()
        .unwrap_or_default();
    (
        topic["metadata"]["name"].as_str().unwrap().to_owned(),
        json!({"labels": labels, "spec": spec}),
    )
}

#[test]
fn a_file_means_what_kubectl_makes_of_it_or_has_an_error() {
    let (home, mut random) = (TempDir::new("variants"), Random::seeded(random::seed(25)));
    let accepted = home.join("accepted");
    std::fs::create_dir(&accepted).unwrap();
    let (mut ours, mut texts, mut refused) = (BTreeMap::new(), BTreeMap::new(), 0);
    for round in random::rounds(2_000, 50_000) {
        let name = format!("t{round}");
        let mut variant = Variant {
            random: &mut random,
            may_be_refused: false,
        };
        let bytes = variant.bytes(&name);
        let text = scan::text(bytes.as_slice()).unwrap();
        let Manifests {
            topics,
            errors,
            hidden,
            named,
            ..
        } = manifest::read(&text, "default");
        assert!(
            hidden || named.len() == 2,
            "a Topic would count as removed: {text:?}"
        );
        if !errors.is_empty() {
            assert!(
                variant.may_be_refused && errors.iter().all(|error| error.line > 0),
                "{text:?}: {errors:?}"
            );
            refused += 1;
            continue;
        }
        std::fs::write(accepted.join(format!("{name}.yaml")), bytes).unwrap();
        ours.extend(
            topics
                .iter()
                .map(|located| essence(&serde_json::to_value(&located.topic).unwrap())),
        );
        texts.insert(name, text);
    }
    // Removing a label that is not there prints the objects, and needs no server.
    let output = Start::new("kubectl", peers::executable("kubectl"))
        .args(["label", "--local", "-o", "json", "absent-", "-f"])
        .arg(&accepted)
        .env("KUBECONFIG", home.join("none"))
        .output();
    let objects = serde_json::Deserializer::from_slice(&output.stdout).into_iter::<Value>();
    let theirs: BTreeMap<String, Value> = objects.map(|object| essence(&object.unwrap())).collect();
    let different = ours
        .iter()
        .filter(|(name, topic)| theirs.get(*name) != Some(topic));
    let different: Vec<String> = different
        .map(|(name, topic)| {
            format!(
                "{:?}\nours    {topic}\nkubectl {}",
                texts[name.split('-').next().unwrap()],
                json!(theirs.get(name))
            )
        })
        .take(8)
        .collect();
    let complaints: String = String::from_utf8_lossy(&output.stderr)
        .chars()
        .take(2_000)
        .collect();
    assert!(
        different.is_empty() && output.status.success(),
        "{}\n{complaints}",
        different.join("\n")
    );
    assert_eq!(ours.len(), theirs.len());
    assert!(
        refused > 100 && texts.len() > 500,
        "{refused} refused, {} read",
        texts.len()
    );
    println!(
        "{} files read as kubectl does, {refused} refused with a line",
        texts.len()
    );
}
