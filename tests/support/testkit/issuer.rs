//! An issuer of tokens (ES256).
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
use serde_json::{Value, json};

pub const ISSUER: &str = "https://issuer.example";

#[derive(Debug)]
pub struct Issuer {
    id: String,
    key: EcdsaKeyPair,
}

impl Issuer {
    /// With a new key named `id`.
    pub fn new(id: &str) -> Self {
        let (kind, random) = (&ECDSA_P256_SHA256_FIXED_SIGNING, SystemRandom::new());
        let key = EcdsaKeyPair::generate_pkcs8(kind, &random).unwrap();
        Self {
            id: id.to_owned(),
            key: EcdsaKeyPair::from_pkcs8(kind, key.as_ref(), &random).unwrap(),
        }
    }

    pub fn public_key(&self) -> &[u8] {
        self.key.public_key().as_ref()
    }

    pub fn jwks(&self) -> String {
        let (x, y) = self.public_key()[1..].split_at(32);
        let key = json!({"kty": "EC", "crv": "P-256", "kid": self.id, "x": base64(x), "y": base64(y)});
        json!({"keys": [key]}).to_string()
    }

    pub fn sign(&self, claims: &Value) -> String {
        let sign = |text: &[u8]| self.key.sign(&SystemRandom::new(), text).unwrap();
        token(&json!({"alg": "ES256", "kid": self.id}), claims, sign)
    }
}

/// The claims of a token that expires in `seconds`.
pub fn claims(user: &str, seconds: i64) -> Value {
    let now = jiff::Timestamp::now().as_second();
    json!({"iss": ISSUER, "aud": ["tidemark"], "sub": user, "iat": now - 7_200, "exp": now + seconds})
}

pub fn token<S: AsRef<[u8]>>(header: &Value, claims: &Value, sign: impl FnOnce(&[u8]) -> S) -> String {
    let signed = format!("{}.{}", base64(header.to_string()), base64(claims.to_string()));
    format!("{signed}.{}", base64(sign(signed.as_bytes())))
}

pub fn base64(bytes: impl AsRef<[u8]>) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(bytes)
}
