//! Java's own store format (`sun.security.provider.JavaKeyStore` and `KeyProtector`).
use bytes::Buf as _;
use ring::digest::{Context, Digest, SHA1_FOR_LEGACY_USE_ONLY, SHA1_OUTPUT_LEN};
use zeroize::Zeroizing;

use super::{Contents, KeystoreError, Passwords, PrivateKey, pbe, utf16};

const KEY_ENTRY: u32 = 1;
const CERTIFICATE_ENTRY: u32 = 2;

/// What the format hashes between the password and the content.
const WHITENER: &[u8] = b"Mighty Aphrodite";

struct JksEntry<'a> {
    protected_key: Option<&'a [u8]>,
    certificates: Vec<Vec<u8>>,
}

pub(super) fn read(
    store: &[u8],
    passwords: Passwords<'_>,
    with_key: bool,
) -> Result<Contents, KeystoreError> {
    let (body, checksum) = store
        .split_last_chunk::<SHA1_OUTPUT_LEN>()
        .ok_or_else(malformed)?;
    let mut entries = entries(body).ok_or_else(malformed)?;
    // As in Java, the store is not verified without a password.
    if passwords
        .store
        .is_some_and(|password| sha1(&[&utf16(password), WHITENER, body]).as_ref() != checksum)
    {
        return Err(KeystoreError::StorePassword);
    }
    entries.sort_by_key(|entry| entry.protected_key.is_none());
    let protected = entries
        .first()
        .and_then(|entry| entry.protected_key)
        .filter(|_| with_key);
    let key = protected
        .map(|key| recover(key, passwords.of_key()))
        .transpose()?;
    Ok(Contents {
        certificates: entries.into_iter().flat_map(|entry| entry.certificates).collect(),
        key,
    })
}

fn entries(mut rest: &[u8]) -> Option<Vec<JksEntry<'_>>> {
    let rest = &mut rest;
    rest.try_get_u32().ok()?; // magic
    let has_types = rest.try_get_u32().ok()? == 2;
    let mut entries = Vec::new();
    for _ in 0..rest.try_get_u32().ok()? {
        let tag = rest.try_get_u32().ok()?;
        string(rest)?; // alias
        rest.try_get_u64().ok()?; // creation time
        let (protected_key, count) = match tag {
            KEY_ENTRY => (Some(blob(rest)?), rest.try_get_u32().ok()?),
            CERTIFICATE_ENTRY => (None, 1),
            _ => return None,
        };
        let mut certificates = Vec::new();
        for _ in 0..count {
            if has_types {
                string(rest)?;
            }
            certificates.push(blob(rest)?.to_vec());
        }
        entries.push(JksEntry {
            protected_key,
            certificates,
        });
    }
    rest.is_empty().then_some(entries)
}

fn string<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = rest.try_get_u16().ok()?;
    rest.split_off(..usize::from(length))
}

fn blob<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = usize::try_from(rest.try_get_u32().ok()?).ok()?;
    rest.split_off(..length)
}

/// A protected key is a salt, the key masked with a chain of hashes, and a checksum.
fn recover(protected: &[u8], password: Option<&str>) -> Result<PrivateKey, KeystoreError> {
    let password = utf16(password.ok_or(KeystoreError::KeyPassword)?);
    let (_, data) = pbe::encrypted_key_info(protected).map_err(|_| malformed())?;
    let (salt, rest) = data
        .split_first_chunk::<SHA1_OUTPUT_LEN>()
        .ok_or_else(malformed)?;
    let (masked, checksum) = rest.split_last_chunk::<SHA1_OUTPUT_LEN>().ok_or_else(malformed)?;
    let mut key = Zeroizing::new(masked.to_vec());
    let mut mask = sha1(&[&password, salt]);
    for block in key.chunks_mut(SHA1_OUTPUT_LEN) {
        for (byte, mask) in block.iter_mut().zip(mask.as_ref()) {
            *byte ^= mask;
        }
        mask = sha1(&[&password, mask.as_ref()]);
    }
    if sha1(&[&password, &key]).as_ref() != checksum {
        return Err(KeystoreError::KeyPassword);
    }
    Ok(PrivateKey::pkcs8(key))
}

fn sha1(parts: &[&[u8]]) -> Digest {
    let mut context = Context::new(&SHA1_FOR_LEGACY_USE_ONLY);
    for part in parts {
        context.update(part);
    }
    context.finish()
}

fn malformed() -> KeystoreError {
    KeystoreError::invalid("is a damaged JKS store; copy it again, as a binary file")
}
