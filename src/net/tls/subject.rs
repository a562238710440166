//! The names in the subject of a certificate.
use data_encoding::HEXLOWER;
use x509_cert::attr::AttributeTypeAndValue;
use x509_cert::der::asn1::{Any, ObjectIdentifier};
use x509_cert::der::{Encode as _, Tag, Tagged as _};
use x509_cert::name::Name;

const COMMON_NAME: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.4.3");

/// The attribute types that have a keyword in RFC 2253.
const KEYWORDS: [(ObjectIdentifier, &str); 9] = [
    (COMMON_NAME, "CN"),
    (ObjectIdentifier::new_unwrap("2.5.4.6"), "C"),
    (ObjectIdentifier::new_unwrap("2.5.4.7"), "L"),
    (ObjectIdentifier::new_unwrap("2.5.4.8"), "ST"),
    (ObjectIdentifier::new_unwrap("2.5.4.9"), "STREET"),
    (ObjectIdentifier::new_unwrap("2.5.4.10"), "O"),
    (ObjectIdentifier::new_unwrap("2.5.4.11"), "OU"),
    (ObjectIdentifier::new_unwrap("0.9.2342.19200300.100.1.1"), "UID"),
    (ObjectIdentifier::new_unwrap("0.9.2342.19200300.100.1.25"), "DC"),
];

/// The most specific common name: `alice` of `CN=alice,CN=Users,DC=corp`. A certificate has it last. If that one
/// cannot be read there is none, because a less specific one is shared by many accounts.
pub(super) fn common_name(subject: &Name) -> Option<String> {
    text(&subject.iter().filter(|one| one.oid == COMMON_NAME).last()?.value)
}

/// The subject as `X500Principal.getName()` writes it, which is the name of Kafka's principal.
pub(super) fn as_in_java(subject: &Name) -> Option<String> {
    let parts = subject.iter_rdn().map(|part| {
        let attributes: Option<Vec<String>> = part.iter().map(attribute).collect();
        Some(attributes?.join("+"))
    });
    let mut parts = parts.collect::<Option<Vec<String>>>()?;
    parts.reverse();
    Some(parts.join(","))
}

/// As `AVA.toRFC2253String`.
fn attribute(AttributeTypeAndValue { oid, value }: &AttributeTypeAndValue) -> Option<String> {
    let keyword = KEYWORDS.iter().find(|(known, _)| known == oid);
    let encoded = || Some(HEXLOWER.encode(&value.to_der().ok()?));
    Some(match (keyword, text(value)) {
        (Some((_, keyword)), Some(text)) => format!("{keyword}={}", escaped(&text)),
        (Some((_, keyword)), None) => format!("{keyword}=#{}", encoded()?),
        (None, _) => format!("{oid}=#{}", encoded()?),
    })
}

/// `None` for a value that is no text. Java replaces invalid bytes instead, which gives different subjects one name.
fn text(value: &Any) -> Option<String> {
    let bytes = value.value();
    match value.tag() {
        Tag::Utf8String | Tag::PrintableString | Tag::Ia5String | Tag::GeneralString => {
            String::from_utf8(bytes.to_vec()).ok()
        }
        Tag::TeletexString => Some(bytes.iter().copied().map(char::from).collect()),
        Tag::BmpString => encoding_rs::UTF_16BE
            .decode_without_bom_handling_and_without_replacement(bytes)
            .map(String::from),
        _ => None,
    }
}

/// Unlike RFC 4514, Java escapes every `=` and `#` and all blanks at either end, and no control character but NUL.
fn escaped(text: &str) -> String {
    const BLANKS: [char; 2] = [' ', '\r'];
    let inner = text.len() - text.trim_start_matches(BLANKS).len()..text.trim_end_matches(BLANKS).len();
    let mut escaped = String::with_capacity(text.len());
    for (at, character) in text.char_indices() {
        match character {
            '\0' => escaped.push_str(r"\00"),
            ',' | '=' | '+' | '<' | '>' | '#' | ';' | '"' | '\\' => escaped.extend(['\\', character]),
            _ if !inner.contains(&at) => escaped.extend(['\\', character]),
            _ => escaped.push(character),
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    fn subject(text: &str) -> Name {
        text.parse().unwrap()
    }

    #[test]
    fn the_common_name_is_the_most_specific_one() {
        let name = |text| common_name(&subject(text));
        assert_eq!(name("CN=alice,CN=Users,DC=corp").as_deref(), Some("alice"));
        assert_eq!(name("OU=shop,CN=billing,O=Example").as_deref(), Some("billing"));
        assert_eq!(name("O=Example"), None);
        assert_eq!(name("CN=#020101,CN=Users"), None);
    }

    /// Releases of the JDK differ in these. `tests/compatibility/principals.rs` compares all else with the JDK itself.
    #[test]
    fn legacy_encodings_are_decoded_and_invalid_text_stays_distinct() {
        for (encoded, expected) in [
            ("CN=#1e0400e40062", "CN=äb"),
            ("CN=#1402e462", "CN=äb"),
            ("CN=#0c03610062", r"CN=a\00b"),
            ("CN=#0c02ff62", "CN=#0c02ff62"),
            ("CN=#020101", "CN=#020101"),
        ] {
            assert_eq!(as_in_java(&subject(encoded)).as_deref(), Some(expected));
        }
    }
}
