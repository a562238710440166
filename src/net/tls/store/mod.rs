//! Certificates and private keys in the files that Java and OpenSSL keep them in: PEM, PKCS12 and JKS.
//!
//! The format is told from the content. No error quotes the content or a password.
mod jks;
mod pbe;
mod pem_text;
mod pkcs12;

use std::fmt;

use x509_cert::Certificate;
use x509_cert::der::Decode as _;
use zeroize::Zeroizing;

/// A private key, in DER, with the label that it has in PEM.
struct PrivateKey {
    label: &'static str,
    der: Zeroizing<Vec<u8>>,
}

impl PrivateKey {
    fn pkcs8(der: Zeroizing<Vec<u8>>) -> Self {
        Self {
            label: "PRIVATE KEY",
            der,
        }
    }
}

/// What was read of a store.
#[derive(Default)]
struct Contents {
    /// In DER; that of the key comes first.
    certificates: Vec<Vec<u8>>,
    key: Option<PrivateKey>,
}

/// The passwords of a store.
#[derive(Clone, Copy, Default)]
pub struct Passwords<'a> {
    /// The password of the store as a whole.
    pub store: Option<&'a str>,
    /// The password of the private key, if that is another one.
    pub key: Option<&'a str>,
}

impl fmt::Debug for Passwords<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("[hidden]")
    }
}

impl<'a> Passwords<'a> {
    fn of_key(self) -> Option<&'a str> {
        self.key.or(self.store)
    }
}

/// Why a store cannot be used.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum KeystoreError {
    /// The password of the store is missing or wrong.
    StorePassword,
    /// The password of the private key is missing or wrong.
    KeyPassword,
    /// Anything else, worded to follow the name of the store.
    Invalid(String),
}

impl KeystoreError {
    fn invalid(problem: impl Into<String>) -> Self {
        Self::Invalid(problem.into())
    }

    /// The problem and its cure, with the names under which the user sets the two passwords.
    pub fn explain(self, store_password: &str, key_password: &str) -> String {
        match self {
            Self::StorePassword => {
                format!(
                    "cannot be opened: its password is wrong or missing, or it is damaged; check {store_password}"
                )
            }
            Self::KeyPassword => {
                format!("has a private key whose password is wrong or missing; check {key_password}")
            }
            Self::Invalid(problem) => problem,
        }
    }
}

/// A certificate chain and its private key, both as plain PEM.
pub struct KeyAndChain {
    /// The certificate, followed by those above it.
    pub chain: Vec<u8>,
    /// Its private key.
    pub key: Zeroizing<Vec<u8>>,
}

impl fmt::Debug for KeyAndChain {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("KeyAndChain")
    }
}

/// All certificates of a store, as PEM.
///
/// # Errors
/// It is malformed, has no certificate, or needs another password.
pub fn certificates(store: &[u8], password: Option<&str>) -> Result<Vec<u8>, KeystoreError> {
    let passwords = Passwords {
        store: password,
        key: None,
    };
    as_pem(&read(store, passwords, false)?.certificates)
}

/// The first private key of a store, as PEM.
///
/// # Errors
/// It is malformed, has no key, or needs other passwords.
pub fn private_key(store: &[u8], passwords: Passwords<'_>) -> Result<Zeroizing<Vec<u8>>, KeystoreError> {
    key_as_pem(read(store, passwords, true)?.key)
}

/// The first private key of a store with its certificates.
///
/// # Errors
/// It is malformed, lacks one of the two, or needs other passwords.
pub fn identity(store: &[u8], passwords: Passwords<'_>) -> Result<KeyAndChain, KeystoreError> {
    let contents = read(store, passwords, true)?;
    Ok(KeyAndChain {
        key: key_as_pem(contents.key)?,
        chain: as_pem(&chain(contents.certificates))?,
    })
}

fn read(store: &[u8], passwords: Passwords<'_>, with_key: bool) -> Result<Contents, KeystoreError> {
    const SEQUENCE: u8 = 0x30;
    match store {
        [0xfe, 0xed, 0xfe, 0xed, ..] => jks::read(store, passwords, with_key),
        [0xce, 0xce, 0xce, 0xce, ..] => Err(KeystoreError::invalid(
            "is a JCEKS store; convert it with `keytool -importkeystore -srckeystore FILE -srcstoretype JCEKS \
             -destkeystore FILE.p12 -deststoretype PKCS12`",
        )),
        [SEQUENCE, 0x80..=0x84, ..] if Certificate::from_der(store).is_ok() => Ok(Contents {
            certificates: vec![store.to_vec()],
            key: None,
        }),
        [SEQUENCE, 0x80..=0x84, ..] => pkcs12::read(store, passwords, with_key),
        _ => pem_text::read(store, passwords, with_key),
    }
}

/// The first certificate and its issuers, in order; a store can hold others too.
fn chain(certificates: Vec<Vec<u8>>) -> Vec<Vec<u8>> {
    let parsed: Result<Vec<_>, _> = certificates
        .iter()
        .map(|der| Certificate::from_der(der))
        .collect();
    let Ok(parsed) = parsed else { return certificates };
    let mut rest: Vec<_> = parsed
        .iter()
        .map(Certificate::tbs_certificate)
        .zip(certificates)
        .collect();
    let mut chain = Vec::new();
    let mut next = (!rest.is_empty()).then_some(0);
    while let Some(index) = next {
        let (fields, der) = rest.remove(index);
        chain.push(der);
        next = rest
            .iter()
            .position(|(other, _)| other.subject() == fields.issuer() && fields.subject() != fields.issuer());
    }
    chain
}

fn as_pem(certificates: &[Vec<u8>]) -> Result<Vec<u8>, KeystoreError> {
    if certificates.is_empty() {
        return Err(KeystoreError::invalid(
            "holds no certificate: it must be PEM (-----BEGIN CERTIFICATE-----), PKCS12 or JKS",
        ));
    }
    Ok(certificates
        .iter()
        .flat_map(|der| pem_text::write("CERTIFICATE", der))
        .collect())
}

fn key_as_pem(key: Option<PrivateKey>) -> Result<Zeroizing<Vec<u8>>, KeystoreError> {
    let key = key.ok_or_else(|| KeystoreError::invalid("holds no private key; is it a truststore?"))?;
    Ok(Zeroizing::new(pem_text::write(key.label, &key.der)))
}

/// A password as Java and PKCS12 hash it: UTF-16, big-endian.
fn utf16(password: &str) -> Zeroizing<Vec<u8>> {
    Zeroizing::new(password.encode_utf16().flat_map(u16::to_be_bytes).collect())
}
