//! An authority and what it signs, for one test.
use std::path::PathBuf;

use crate::process::Start;
use crate::temp::TempDir;

/// Certificates as PEM files; they go away when dropped.
#[derive(Debug)]
pub struct Certificates(TempDir);

impl Certificates {
    /// An authority, and certificates `broker` (for 127.0.0.1) and `client` that it signed.
    pub fn new() -> Self {
        let certificates = Self(TempDir::new("certificates"));
        certificates.make("ca", &["-addext", "basicConstraints=critical,CA:TRUE"]);
        let (ca, key) = (certificates.file("ca.pem"), certificates.file("ca.key"));
        let signed = ["-CA", ca.to_str().unwrap(), "-CAkey", key.to_str().unwrap()];
        for name in ["broker", "client"] {
            let extensions = [
                "-addext",
                "subjectAltName=IP:127.0.0.1",
                "-addext",
                "basicConstraints=critical,CA:FALSE",
            ];
            certificates.make(name, &[signed.as_slice(), extensions.as_slice()].concat());
            let both = ["pem", "key"]
                .map(|kind| std::fs::read(certificates.file(&format!("{name}.{kind}"))).unwrap());
            std::fs::write(certificates.file(&format!("{name}-both.pem")), both.concat()).unwrap();
        }
        certificates
    }

    pub fn file(&self, name: &str) -> PathBuf {
        self.0.join(name)
    }

    fn make(&self, name: &str, more: &[&str]) {
        Start::new("openssl", "openssl")
            .args([
                "req",
                "-x509",
                "-newkey",
                "ec",
                "-pkeyopt",
                "ec_paramgen_curve:P-256",
            ])
            .args(["-nodes", "-days", "2", "-subj", &format!("/CN={name}")])
            .args(more)
            .arg("-keyout")
            .arg(self.file(&format!("{name}.key")))
            .arg("-out")
            .arg(self.file(&format!("{name}.pem")))
            .run();
    }
}
