//! An engine with a listener of each security protocol.
use std::fs;

use super::authority::Authority;
use super::issuer::{ISSUER, Issuer};
use super::ports::free_port;
use super::temp::TempDir;
use super::tidemark::{Tidemark, tidemark};
use super::wait::{TIMEOUT, eventually};

/// The password of the user `alice`.
pub const PASSWORD: &str = "correct-horse-battery";

pub const EXPIRY: &str = "tidemark_tls_certificate_expiry_timestamp_seconds";

/// Its folder has `ca.pem`, `tls/`, `users/` and `jwks.json`; `engine.bootstrap()` is PLAINTEXT.
#[derive(Debug)]
pub struct Secured {
    pub engine: Tidemark,
    pub ssl: String,
    pub sasl_plaintext: String,
    pub sasl_ssl: String,
    pub authority: Authority,
    pub issuer: Issuer,
    pub home: TempDir,
}

impl Secured {
    /// Set up by environment variables, which `flags` override.
    #[track_caller]
    pub fn start(flags: &[&str]) -> Self {
        let (home, authority, issuer) = (TempDir::new("secured"), Authority::new(), Issuer::new("first"));
        let server = authority.sign("broker", &[], 2100);
        mount(
            &home,
            "tls",
            &[("tls.crt", &server.certificate), ("tls.key", &server.key)],
        );
        mount(&home, "users", &[("alice", &format!("{PASSWORD}\n"))]);
        fs::write(home.join("ca.pem"), authority.pem()).unwrap();
        fs::write(home.join("jwks.json"), issuer.jwks()).unwrap();
        let [ssl, sasl_plaintext, sasl_ssl] = [(); 3].map(|()| format!("127.0.0.1:{}", free_port()));
        let listeners = format!("a=SSL://{ssl};b=SASL_PLAINTEXT://{sasl_plaintext};c=SASL_SSL://{sasl_ssl}");
        let program = tidemark(["engine"])
            .env("TIDEMARK_LISTENER", listeners)
            .env("TIDEMARK_TLS_CERT", "tls/tls.crt")
            .env("TIDEMARK_TLS_KEY", "tls/tls.key")
            .env("TIDEMARK_TLS_CLIENT_CA", "ca.pem")
            .env("TIDEMARK_USERS", "users")
            .env("TIDEMARK_OAUTH_JWKS", "jwks.json")
            .env("TIDEMARK_OAUTH_ISSUER", ISSUER);
        Self {
            engine: Tidemark::engine_by(program, home.path(), flags),
            ssl,
            sasl_plaintext,
            sasl_ssl,
            authority,
            issuer,
            home,
        }
    }

    /// Replaces the certificate with one that expires in `year`, and waits until it is in use.
    pub fn renew(&self, year: i16) -> String {
        let server = self.authority.sign("broker", &[], year.into());
        mount(
            &self.home,
            "tls",
            &[("tls.crt", &server.certificate), ("tls.key", &server.key)],
        );
        let expiry: jiff::Timestamp = format!("{year}-01-01T00:00:00Z").parse().unwrap();
        self.await_metric(EXPIRY, |found| found == expiry.as_second());
        server.certificate
    }

    /// The sum of the series that begin with `prefix`; there must be one.
    #[track_caller]
    pub fn metric(&self, prefix: &str) -> i64 {
        let text = self.engine.http("GET", "/metrics", None).body;
        let lines = text.lines().filter(|line| line.starts_with(prefix));
        let values = lines.map(|line| line.rsplit(' ').next().unwrap().parse::<i64>().unwrap());
        values.reduce(|sum, value| sum + value).expect(prefix)
    }

    #[track_caller]
    pub fn await_metric(&self, prefix: &str, is_wanted: impl Fn(i64) -> bool) {
        eventually(prefix, TIMEOUT, || {
            let found = self.metric(prefix);
            is_wanted(found).then_some(()).ok_or(found)
        });
    }
}

/// Writes or updates a directory as the kubelet does a Secret: each file is a link through `..data`.
pub fn mount(home: &TempDir, directory: &str, files: &[(&str, &str)]) {
    use std::os::unix::fs::symlink;
    let (directory, version) = (home.join(directory), format!("..{}", fastrand::u64(..)));
    fs::create_dir_all(directory.join(&version)).unwrap();
    for (name, content) in files {
        fs::write(directory.join(&version).join(name), content).unwrap();
        if !directory.join(name).is_symlink() {
            symlink(format!("..data/{name}"), directory.join(name)).unwrap();
        }
    }
    symlink(version, directory.join("..next")).unwrap();
    fs::rename(directory.join("..next"), directory.join("..data")).unwrap();
}
