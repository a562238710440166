//! The formats of client properties: Java's, and that of kcat and other programs on librdkafka.
use tidemark_net::text::{decode, decode_java_properties};

/// Keys that only librdkafka has, and the beginnings of those that only Java has.
const OF_LIBRDKAFKA: [&str; 12] = [
    "metadata.broker.list",
    "sasl.mechanisms",
    "sasl.username",
    "sasl.password",
    "sasl.oauthbearer.method",
    "sasl.oauthbearer.client.secret",
    "ssl.ca.location",
    "ssl.ca.pem",
    "ssl.certificate.location",
    "ssl.certificate.pem",
    "ssl.key.location",
    "ssl.key.pem",
];
const OF_JAVA: [&str; 4] = [
    "sasl.jaas.config",
    "ssl.truststore.",
    "ssl.keystore.type",
    "config.providers",
];

/// A key and its value, at the line where the key is. Not `Debug`: the value may be a password.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Property {
    pub line: usize,
    pub key: String,
    pub value: String,
}

/// Reads a file in the format that its keys are of. The difference matters for a password with a backslash or
/// with a letter outside ASCII.
pub(super) fn properties(content: &[u8]) -> Vec<Property> {
    let literal = librdkafka(&decode(content));
    let keys = || literal.iter().map(|property| property.key.as_str());
    let is_of_java = keys().any(|key| OF_JAVA.iter().any(|start| key.starts_with(start)));
    if !is_of_java && keys().any(|key| OF_LIBRDKAFKA.contains(&key)) {
        return literal;
    }
    java(&decode_java_properties(content))
}

/// The lines with their numbers; they end in LF, CRLF or CR.
fn numbered_lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    (1..).zip(text.lines().flat_map(|line| line.split('\r')))
}

/// `key=value`, without escapes.
fn librdkafka(text: &str) -> Vec<Property> {
    let lines = numbered_lines(text).filter(|(_, line)| !line.trim_start().starts_with('#'));
    let properties = lines.filter_map(|(line, text)| {
        let (key, value) = text.split_once('=')?;
        Some(Property {
            line,
            key: key.trim().to_owned(),
            value: value.trim().to_owned(),
        })
    });
    properties.collect()
}

/// As `java.util.Properties.load` reads them: with comments, continued lines and escapes.
fn java(text: &str) -> Vec<Property> {
    let mut lines = numbered_lines(text);
    let mut properties = Vec::new();
    while let Some((number, line)) = lines.next() {
        let mut logical = line.trim_start_matches(is_blank).to_owned();
        if logical.is_empty() || logical.starts_with(['#', '!']) {
            continue;
        }
        while ends_with_escape(&logical) {
            logical.pop();
            match lines.next() {
                Some((_, next)) => logical.push_str(next.trim_start_matches(is_blank)),
                None => break,
            }
        }
        let (key, value) = split(&logical);
        properties.push(Property {
            line: number,
            key: unescaped(key),
            value: unescaped(value),
        });
    }
    properties
}

fn is_blank(character: char) -> bool {
    matches!(character, ' ' | '\t' | '\x0c')
}

fn ends_with_escape(line: &str) -> bool {
    let backslashes = line.len() - line.trim_end_matches('\\').len();
    backslashes % 2 == 1
}

/// The key ends at the first blank, `=` or `:` that is not escaped.
fn split(line: &str) -> (&str, &str) {
    let mut escaped = false;
    let end = line.find(|character| {
        let ends = !escaped && (is_blank(character) || matches!(character, '=' | ':'));
        escaped = character == '\\' && !escaped;
        ends
    });
    let (key, rest) = line.split_at(end.unwrap_or(line.len()));
    let rest = rest.trim_start_matches(is_blank);
    let rest = rest.strip_prefix(['=', ':']).unwrap_or(rest);
    (key, rest.trim_start_matches(is_blank))
}

fn unescaped(text: &str) -> String {
    // Escapes are units of UTF-16, two for some characters.
    let mut units = Vec::with_capacity(text.len());
    let mut characters = text.chars().peekable();
    while let Some(character) = characters.next() {
        let character = match characters.next_if(|_| character == '\\') {
            Some('n') => '\n',
            Some('r') => '\r',
            Some('t') => '\t',
            Some('f') => '\x0c',
            Some('u') => {
                let digits: String = characters.by_ref().take(4).collect();
                units.push(u16::from_str_radix(&digits, 16).unwrap_or(0xfffd));
                continue;
            }
            escaped => escaped.unwrap_or(character),
        };
        units.extend_from_slice(character.encode_utf16(&mut [0; 2]));
    }
    String::from_utf16_lossy(&units)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_read_as_java_reads_them() {
        let file = "# comment\n! too = 1\n\n  a=1\nb : two words \nc\td\\\n   e\nf\\=g=h=i\nj=\\u00e9\\n\\\\\r\nk\nl=\\";
        let read: Vec<_> = properties(file.as_bytes())
            .into_iter()
            .map(|property| (property.line, property.key, property.value))
            .collect();
        let expected = [
            (4, "a", "1"),
            (5, "b", "two words "),
            (6, "c", "de"),
            (8, "f=g", "h=i"),
            (9, "j", "é\n\\"),
            (10, "k", ""),
            (11, "l", ""),
        ];
        let expected = expected.map(|(line, key, value)| (line, key.to_owned(), value.to_owned()));
        assert_eq!(read, expected);
    }
}
