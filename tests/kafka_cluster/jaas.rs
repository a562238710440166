//! `sasl.jaas.config` means what Kafka's own parser makes of it.
use fastrand::Rng;
use tidemark_kafka_client::{ClientProperties, Login};

use crate::support::kafka::jvm;
use crate::support::peers;
use crate::support::temp::TempDir;

const VARIANTS: usize = 3_000;

const GAPS: [&str; 12] = [
    " ",
    " ",
    " ",
    "\t",
    "\n  ",
    "\r\n",
    " /* password=\"old\" */ ",
    "/**/",
    " /* a\n*/ ",
    " // username=old;\n",
    " / password='old'\r",
    "\u{1}",
];
const IN_QUOTES: [&str; 24] = [
    "a", "Z9", " ", "=", ";", "/", "//", "/*", "é", "😀", "$", "\\\\", "\\\"", "\\'", "\\n", "\\t", "\\a",
    "\\v", "\\q", "\\7", "\\101", "\\477", "\\u0041", "\\\n",
];
const WORDS: [&str; 10] = [
    "a", "b-c.d", "_e$", "é1", "true", "alice", "1a", "-a", "a:b", "a/b",
];
const STRAY: [char; 14] = [
    '"', '\'', ';', '=', '/', '*', '\\', '\n', ' ', '1', '-', '#', 'x', '\u{90}',
];

fn one_of<T: Copy>(random: &mut Rng, choices: &[T]) -> T {
    choices[random.usize(..choices.len())]
}

fn value(random: &mut Rng) -> String {
    if random.u8(..4) == 0 {
        return one_of(random, &WORDS).to_owned();
    }
    let quote = one_of(random, &['"', '\'']);
    let text: String = (0..random.u8(..5)).map(|_| one_of(random, &IN_QUOTES)).collect();
    format!("{quote}{text}{quote}")
}

/// An entry that is mostly well-formed, and in a third of the cases has a character too many or too few.
fn variant(random: &mut Rng) -> String {
    let mut names = vec!["username", "password"];
    names.extend(
        (0..random.u8(..3)).map(|_| one_of(random, &["password", "'username'", "a.b", "serviceName"])),
    );
    random.shuffle(&mut names);
    let flag = one_of(
        random,
        &["required", "REQUIRED", "Optional", "sufficient", "'requisite'"],
    );
    let mut text = format!("a.b.Plain$Module{}{flag}", one_of(random, &GAPS));
    for name in names {
        let equals = one_of(random, &["=", "=", " = ", "=\n"]);
        text.extend([one_of(random, &GAPS), name, equals, &value(random)]);
    }
    text.push_str(one_of(
        random,
        &[
            ";",
            ";",
            ";",
            " ;",
            "; // password=x",
            "\n;\n",
            "; b required;",
            "",
        ],
    ));
    let mut characters: Vec<char> = text.chars().collect();
    let at = random.usize(..characters.len());
    match random.u8(..6) {
        0 => characters.insert(at, one_of(random, &STRAY)),
        1 => _ = characters.remove(at),
        _ => {}
    }
    characters.into_iter().collect()
}

fn hex(text: &str) -> String {
    text.bytes().map(|byte| format!("{byte:02x}")).collect()
}

/// As `JaasOptions.java` prints it. What is read with a warning counts as invalid.
fn summary(read: ClientProperties) -> Option<String> {
    match read.connector.login? {
        Login::Password {
            username,
            password,
            is_delegation_token: false,
            ..
        } if read.warnings.is_empty() => Some(format!(
            "{} {} {}",
            hex(&username),
            hex(password.expose()),
            read.ignored.len()
        )),
        _ => None,
    }
}

#[test]
fn an_entry_means_what_kafkas_parser_makes_of_it() {
    let home = TempDir::new("jaas");
    let mut random = Rng::with_seed(1);
    let variants: Vec<String> = (0..VARIANTS).map(|_| variant(&mut random)).collect();
    for (number, text) in variants.iter().enumerate() {
        let escaped: String = text.encode_utf16().map(|unit| format!("\\u{unit:04x}")).collect();
        let file =
            format!("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={escaped}\n");
        std::fs::write(home.join(number.to_string()), file).unwrap();
    }
    let printed = jvm("JaasOptions")
        .args(["-cp", &format!("{}/*", peers::folder("kafka").display())])
        .arg(peers::source("tests/kafka_cluster/JaasOptions.java"))
        .arg(home.path())
        .arg(VARIANTS.to_string())
        .run();
    let of_java: Vec<&str> = printed
        .lines()
        .filter_map(|line| line.strip_prefix("entry "))
        .collect();
    assert_eq!(of_java.len(), VARIANTS);
    for (number, (text, expected)) in variants.iter().zip(&of_java).enumerate() {
        let read = ClientProperties::read("k:1", &home.join(number.to_string()));
        let read = read.ok().and_then(summary);
        assert_eq!(read.as_deref().unwrap_or("invalid"), *expected, "{text:?}");
    }
    let invalid = of_java.iter().filter(|line| **line == "invalid").count();
    assert!((VARIANTS / 5..VARIANTS * 4 / 5).contains(&invalid), "{invalid}");
}
