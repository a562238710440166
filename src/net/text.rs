//! The text in the bytes of a file.
use std::borrow::Cow;

use encoding_rs::{Encoding, UTF_8, mem};

/// Reads UTF-8, or UTF-16 after its byte order mark. The mark is dropped, and invalid bytes become U+FFFD.
pub fn decode(bytes: &[u8]) -> Cow<'_, str> {
    UTF_8.decode(bytes).0
}

/// Reads Java's properties, which are Latin-1 unless they have a byte order mark.
pub fn decode_java_properties(bytes: &[u8]) -> Cow<'_, str> {
    // `WINDOWS_1252.decode` would change the bytes 0x80 to 0x9F, and with them a password such as `Ü` in UTF-8.
    match Encoding::for_bom(bytes) {
        Some(_) => decode(bytes),
        None => mem::decode_latin1(bytes),
    }
}

/// The text without its last line end and the blank lines after that. Blanks within the last line stay.
pub fn without_blank_lines(text: &str) -> &str {
    let (content, blanks) = text.split_at(text.trim_end().len());
    &text[..content.len() + blanks.find(['\r', '\n']).unwrap_or(blanks.len())]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_names_the_encoding_and_is_dropped() {
        let marked: [&[u8]; 3] = [
            b"\xef\xbb\xbfa\xc3\x9c",
            b"\xff\xfea\0\xdc\0",
            b"\xfe\xff\0a\0\xdc",
        ];
        for bytes in marked {
            assert_eq!([decode(bytes), decode_java_properties(bytes)], ["aÜ"; 2]);
        }
        assert_eq!(decode(b"a\xc3\x9c"), "aÜ");
        assert_eq!(decode_java_properties(b"a\xc3\x9c"), "a\u{c3}\u{9c}");
    }

    #[test]
    fn only_blank_lines_at_the_end_are_dropped() {
        for (text, expected) in [
            ("a", "a"),
            ("a\r\n\r\n", "a"),
            ("a\n \t\n\n", "a"),
            (" a b \n", " a b "),
            ("a\n\nb\n", "a\n\nb"),
            ("\n\n", ""),
        ] {
            assert_eq!(without_blank_lines(text), expected, "{text:?}");
        }
    }
}
