//! The format of Java's properties files.

/// A key and its value, at the line where the key is. Not `Debug`: the value may be a password.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Property {
    pub line: usize,
    pub key: String,
    pub value: String,
}

/// Reads a file as `java.util.Properties.load` does: comments, continued lines, escapes, and bytes as ISO
/// 8859-1.
pub(super) fn properties(content: &[u8]) -> Vec<Property> {
    let text: String = content.iter().map(|byte| char::from(*byte)).collect();
    let mut lines = text.lines().enumerate();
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
            line: number + 1,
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
    line.chars()
        .rev()
        .take_while(|character| *character == '\\')
        .count()
        % 2
        == 1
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
    let mut out = String::with_capacity(text.len());
    let mut characters = text.chars();
    while let Some(character) = characters.next() {
        if character != '\\' {
            out.push(character);
            continue;
        }
        match characters.next() {
            Some('n') => out.push('\n'),
            Some('r') => out.push('\r'),
            Some('t') => out.push('\t'),
            Some('f') => out.push('\x0c'),
            Some('u') => {
                let digits: String = characters.by_ref().take(4).collect();
                let code = u32::from_str_radix(&digits, 16).ok().and_then(char::from_u32);
                out.push(code.unwrap_or(char::REPLACEMENT_CHARACTER));
            }
            other => out.extend(other),
        }
    }
    out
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
