//! PEM, also as it is in a properties file, where blanks stand for the ends of its lines.
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use data_encoding::HEXUPPER_PERMISSIVE;
use zeroize::Zeroizing;

use super::{Contents, KeystoreError, Passwords, PrivateKey, pbe};

const PLAIN_KEYS: [&str; 3] = ["PRIVATE KEY", "RSA PRIVATE KEY", "EC PRIVATE KEY"];

pub(super) fn read(text: &[u8], passwords: Passwords<'_>, with_key: bool) -> Result<Contents, KeystoreError> {
    let text = Zeroizing::new(crate::text::decode(text).replace("\\n", "\n"));
    let mut contents = Contents::default();
    for section in text.split("-----BEGIN ").skip(1) {
        let parts = section
            .split_once("-----")
            .and_then(|(label, rest)| Some((label, rest.split_once("-----END ")?.0)));
        let (label, body) = parts.ok_or_else(malformed)?;
        if label == "CERTIFICATE" {
            contents.certificates.push(decode(body)?.to_vec());
        } else if with_key && contents.key.is_none() {
            contents.key = private_key(label, body, passwords.of_key())?;
        }
    }
    Ok(contents)
}

fn private_key(label: &str, body: &str, password: Option<&str>) -> Result<Option<PrivateKey>, KeystoreError> {
    let password = || password.ok_or(KeystoreError::KeyPassword);
    if label == "ENCRYPTED PRIVATE KEY" {
        return Ok(Some(PrivateKey::pkcs8(pbe::decrypt_key(
            &decode(body)?,
            password()?,
        )?)));
    }
    let Some(label) = PLAIN_KEYS.into_iter().find(|plain| *plain == label) else {
        return Ok(None);
    };
    let der = match body.split_once("DEK-Info:") {
        None => decode(body)?,
        // OpenSSL's traditional format (RFC 1423): `DEK-Info: CIPHER,IV`.
        Some((_, rest)) => {
            let (header, body) = rest
                .trim_start()
                .split_once(char::is_whitespace)
                .ok_or_else(malformed)?;
            let (cipher, iv) = header.split_once(',').ok_or_else(malformed)?;
            pbe::decrypt_traditional(
                cipher,
                &HEXUPPER_PERMISSIVE
                    .decode(iv.as_bytes())
                    .map_err(|_| malformed())?,
                &decode(body)?,
                password()?,
            )?
        }
    };
    Ok(Some(PrivateKey { label, der }))
}

fn decode(body: &str) -> Result<Zeroizing<Vec<u8>>, KeystoreError> {
    let joined = Zeroizing::new(body.split_whitespace().collect::<String>());
    BASE64
        .decode(joined.as_bytes())
        .map(Zeroizing::new)
        .map_err(|_| malformed())
}

fn malformed() -> KeystoreError {
    KeystoreError::invalid("is not valid PEM: a section is cut short or is not base64")
}

pub(super) fn write(label: &str, der: &[u8]) -> Vec<u8> {
    let mut text = format!("-----BEGIN {label}-----\n");
    for line in der.chunks(48) {
        BASE64.encode_string(line, &mut text);
        text.push('\n');
    }
    (text + "-----END " + label + "-----\n").into_bytes()
}
