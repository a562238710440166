//! The client's side of SCRAM (RFC 5802, RFC 7677), without channel binding, as Kafka has it.
use std::num::NonZeroU32;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use ring::rand::{SecureRandom as _, SystemRandom};
use ring::{digest, hmac, pbkdf2};
use zeroize::Zeroizing;

/// Iterations of the key derivation that a broker may ask for; Kafka's own bound is 16,384, its default
/// 4,096.
const MAX_ITERATIONS: u32 = 100_000;

const MALFORMED: &str = "its SCRAM message is malformed";

/// One authentication. It succeeds only if the server proves that it knows the password too.
pub struct ScramClient {
    hmac: hmac::Algorithm,
    derivation: pbkdf2::Algorithm,
    password: Zeroizing<String>,
    nonce: String,
    /// The messages so far, which both proofs sign.
    transcript: String,
    /// Known once the server has sent its salt.
    server_key: Option<hmac::Key>,
}

impl ScramClient {
    /// Returns the client and its first message. Name and password are not normalized, as in Kafka's
    /// `ScramFormatter`.
    ///
    /// # Errors
    /// The mechanism is neither `SCRAM-SHA-256` nor `SCRAM-SHA-512`, or the system has no random numbers.
    pub fn start(mechanism: &str, username: &str, password: &str) -> Result<(Self, String), String> {
        let mut random = [0; 24];
        SystemRandom::new()
            .fill(&mut random)
            .map_err(|_| "the system has no random numbers for SCRAM")?;
        // Kafka allows every printable character but the comma.
        Self::with_nonce(mechanism, username, password, BASE64.encode(random))
    }

    /// Returns the client and its first message for a delegation token (KIP-48), whose id and HMAC stand for
    /// name and password.
    ///
    /// # Errors
    /// As for [`start`](Self::start).
    pub fn start_with_token(mechanism: &str, id: &str, hmac: &str) -> Result<(Self, String), String> {
        const EXTENSION: &str = ",tokenauth=true";
        let (mut client, first) = Self::start(mechanism, id, hmac)?;
        client.transcript.push_str(EXTENSION);
        Ok((client, first + EXTENSION))
    }

    fn with_nonce(
        mechanism: &str,
        username: &str,
        password: &str,
        nonce: String,
    ) -> Result<(Self, String), String> {
        let (hmac, derivation) = match mechanism {
            "SCRAM-SHA-256" => (hmac::HMAC_SHA256, pbkdf2::PBKDF2_HMAC_SHA256),
            "SCRAM-SHA-512" => (hmac::HMAC_SHA512, pbkdf2::PBKDF2_HMAC_SHA512),
            _ => return Err(format!("{mechanism} is not a SCRAM mechanism")),
        };
        let username = username.replace('=', "=3D").replace(',', "=2C");
        let transcript = format!("n={username},r={nonce}");
        let first = format!("n,,{transcript}");
        let client = Self {
            hmac,
            derivation,
            password: Zeroizing::new(password.to_owned()),
            nonce,
            transcript,
            server_key: None,
        };
        Ok((client, first))
    }

    /// The response to a message of the server; `None` once the server has proved itself.
    ///
    /// # Errors
    /// The problem with the message, worded to follow the name of the server.
    pub fn respond(&mut self, challenge: &[u8]) -> Result<Option<String>, String> {
        let challenge = str::from_utf8(challenge).map_err(|_| MALFORMED)?;
        match &self.server_key {
            None => self.prove(challenge).map(Some),
            Some(server_key) => self.verify(server_key, challenge).map(|()| None),
        }
    }

    fn prove(&mut self, server_first: &str) -> Result<String, String> {
        let mut attributes = server_first.split(',');
        let mut attribute = |name| attributes.next()?.strip_prefix(name);
        let nonce = attribute("r=").ok_or(MALFORMED)?;
        let salt = attribute("s=").and_then(|salt| BASE64.decode(salt).ok());
        let salt = salt.ok_or(MALFORMED)?;
        let iterations = attribute("i=").and_then(|count| count.parse::<NonZeroU32>().ok());
        let iterations = iterations.ok_or(MALFORMED)?;
        if !nonce.starts_with(&self.nonce) {
            return Err("its SCRAM message has the nonce of another exchange".to_owned());
        }
        if iterations.get() > MAX_ITERATIONS {
            return Err(format!(
                "it asks for more than {MAX_ITERATIONS} iterations of SCRAM"
            ));
        }

        let hash = self.hmac.digest_algorithm();
        let mut salted = Zeroizing::new(vec![0; hash.output_len()]);
        pbkdf2::derive(
            self.derivation,
            iterations,
            &salt,
            self.password.as_bytes(),
            &mut salted,
        );
        let salted = hmac::Key::new(self.hmac, &salted);
        let client_key = hmac::sign(&salted, b"Client Key");
        let stored_key = hmac::Key::new(self.hmac, digest::digest(hash, client_key.as_ref()).as_ref());
        self.server_key = Some(hmac::Key::new(
            self.hmac,
            hmac::sign(&salted, b"Server Key").as_ref(),
        ));

        // `biws` is the header `n,,` in base64.
        let without_proof = format!("c=biws,r={nonce}");
        self.transcript = format!("{},{server_first},{without_proof}", self.transcript);
        let signature = hmac::sign(&stored_key, self.transcript.as_bytes());
        let pairs = client_key.as_ref().iter().zip(signature.as_ref());
        let proof: Vec<u8> = pairs.map(|(key, signature)| key ^ signature).collect();
        Ok(format!("{without_proof},p={}", BASE64.encode(proof)))
    }

    fn verify(&self, server_key: &hmac::Key, server_final: &str) -> Result<(), String> {
        let first = server_final
            .split_once(',')
            .map_or(server_final, |(first, _)| first);
        if let Some(error) = first.strip_prefix("e=") {
            return Err(format!("it ends SCRAM with the error {error:?}"));
        }
        let signature = first.strip_prefix("v=").and_then(|text| BASE64.decode(text).ok());
        hmac::verify(
            server_key,
            self.transcript.as_bytes(),
            &signature.ok_or(MALFORMED)?,
        )
        .map_err(|_| "its SCRAM signature is wrong: it does not know the password".to_owned())
    }
}

impl std::fmt::Debug for ScramClient {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("ScramClient").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // The example of RFC 7677, section 3.
    const NONCE: &str = "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
    const SALT: &str = "W22ZaJ0SNY7soEsUEjb6gQ==";
    const PROOF: &str = "dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";
    const SERVER_FINAL: &[u8] = b"v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=";

    fn start(username: &str, password: &str) -> (ScramClient, String) {
        ScramClient::with_nonce("SCRAM-SHA-256", username, password, NONCE[..20].to_owned()).unwrap()
    }

    fn server_first() -> Vec<u8> {
        format!("r={NONCE},s={SALT},i=4096").into_bytes()
    }

    #[test]
    fn the_exchange_is_that_of_the_rfc() {
        let (mut client, first) = start("user", "pencil");
        assert_eq!(first, "n,,n=user,r=rOprNGfwEbeRWgbNEkqO");
        let last = format!("c=biws,r={NONCE},p={PROOF}");
        assert_eq!(client.respond(&server_first()), Ok(Some(last)));
        assert_eq!(client.respond(SERVER_FINAL), Ok(None));
    }

    #[test]
    fn a_server_that_does_not_know_the_password_is_refused() {
        for last in [SERVER_FINAL, b"v=", b"", b"e=invalid-proof"] {
            let (mut client, _) = start("user", "pen");
            client.respond(&server_first()).unwrap();
            assert!(client.respond(last).is_err(), "{last:?}");
        }
    }

    #[test]
    fn an_invalid_challenge_is_an_error() {
        for (challenge, problem) in [
            ("r=nonce,s".to_owned(), "malformed"),
            (format!("r={NONCE},s={SALT},i=0"), "malformed"),
            (format!("m=required,r={NONCE},s={SALT},i=4096"), "malformed"),
            (format!("r=other,s={SALT},i=4096"), "nonce"),
            (
                format!("r={NONCE},s={SALT},i=100001"),
                "more than 100000 iterations",
            ),
        ] {
            let error = start("user", "pencil")
                .0
                .respond(challenge.as_bytes())
                .unwrap_err();
            assert!(error.contains(problem), "{challenge}: {error}");
        }
    }

    #[test]
    fn separators_in_a_name_are_escaped() {
        assert!(start("a=b,c", "pencil").1.starts_with("n,,n=a=3Db=2Cc,r="));
    }
}
