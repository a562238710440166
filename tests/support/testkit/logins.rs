//! A broker with a listener for each kind of login, the stores that `openssl` and `keytool` make for them, a
//! token server, and a stand-in for AWS STS. All are on loopback, and every secret is made up.
use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::Arc;

use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::{ServerConfig, ServerConnection, StreamOwned};

use super::certificates::Certificates;
use super::kafka::Kafka;
use super::peers;
use super::ports::free_port;
use super::process::Start;

/// The secret access key that the broker takes, in the region `eu-west-1`.
pub const AWS_SECRET: &str = "made-up-s3cret";
/// The secret of the client `app` at the token server.
pub const CLIENT_SECRET: &str = "s3cret";
/// The password of the user `alice`, with PLAIN.
pub const ALICE_PASSWORD: &str = "alice-s3cret";

/// Listeners with TLS: name, file with certificate and key, protocol.
const TLS_LISTENERS: [(&str, &str, &str); 4] = [
    ("MUTUAL", "broker-both.pem", "TLSv1.3"),
    ("SELF", "self-both.pem", "TLSv1.3"),
    ("VONE", "v1-both.pem", "TLSv1.3"),
    ("VONEOLD", "v1-both.pem", "TLSv1.2"),
];

/// The listeners are `MUTUAL`, which needs a client certificate; `SELF`, self-signed for the common name
/// `localhost`; `VONE` and `VONEOLD`, with a certificate of version 1 for that name; and `SASL` without TLS.
pub struct LoginBroker {
    pub certificates: Certificates,
    ports: BTreeMap<&'static str, u16>,
    pub kafka: Kafka,
    /// For `AWS_ENDPOINT_URL_STS`; see [`sts_server`].
    pub sts: String,
}

impl LoginBroker {
    #[track_caller]
    pub fn start() -> Self {
        let certificates = Certificates::new();
        make_broker_certificates(&certificates);
        let names = TLS_LISTENERS.iter().map(|(name, ..)| *name).chain(["SASL"]);
        let ports: BTreeMap<_, _> = names.map(|name| (name, free_port())).collect();
        let listeners: Vec<_> = ports
            .iter()
            .map(|(name, port)| format!(",{name}://127.0.0.1:{port}"))
            .collect();
        let file = |name: &str| certificates.file(name).display().to_string();
        let module = |class: &str, options: &str| {
            format!("org.apache.kafka.common.security.{class}LoginModule required {options};")
        };
        let protocols = "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL:SASL_PLAINTEXT,MUTUAL:SSL,SELF:SSL,VONE:SSL,VONEOLD:SSL";
        let mut properties = [
            ("listeners", listeners.concat()),
            ("listener.security.protocol.map", protocols.to_owned()),
            ("ssl.keystore.type", "PEM".to_owned()),
            ("ssl.truststore.type", "PEM".to_owned()),
            ("ssl.truststore.location", file("ca.pem")),
            ("listener.name.mutual.ssl.client.auth", "required".to_owned()),
            (
                "sasl.enabled.mechanisms",
                "PLAIN,SCRAM-SHA-256,OAUTHBEARER".to_owned(),
            ),
            ("delegation.token.secret.key", "made-up".to_owned()),
            (
                "listener.name.sasl.plain.sasl.jaas.config",
                module("plain.Plain", &format!("user_alice=\"{ALICE_PASSWORD}\"")),
            ),
            (
                "listener.name.sasl.scram-sha-256.sasl.jaas.config",
                module("scram.Scram", ""),
            ),
            (
                "listener.name.sasl.oauthbearer.sasl.jaas.config",
                module("oauthbearer.OAuthBearer", ""),
            ),
            (
                "listener.name.sasl.oauthbearer.sasl.server.callback.handler.class",
                "TokenValidator".to_owned(),
            ),
        ]
        .map(|(key, value)| (key.to_owned(), value))
        .to_vec();
        for (name, store, protocol) in TLS_LISTENERS {
            let key = |setting: &str| format!("listener.name.{}.ssl.{setting}", name.to_lowercase());
            properties.extend([
                (key("keystore.location"), file(store)),
                (key("enabled.protocols"), protocol.to_owned()),
            ]);
        }
        let properties: Vec<_> = properties
            .iter()
            .map(|(key, value)| (key.as_str(), value.as_str()))
            .collect();
        let mut kafka = Kafka::prepare(None, &properties);
        kafka.add_plugin(&peers::source("tests/kafka_cluster/TokenValidator.java"));
        kafka.start_again();
        Self {
            certificates,
            ports,
            kafka,
            sts: sts_server(),
        }
    }

    /// `host:port` of a listener, by the name that its certificate has.
    pub fn address(&self, listener: &str) -> String {
        let host = if ["MUTUAL", "SASL"].contains(&listener) {
            "127.0.0.1"
        } else {
            "localhost"
        };
        format!("{host}:{}", self.ports[listener])
    }

    /// Runs `openssl …` or `keytool …` in the folder of the certificates.
    #[track_caller]
    pub fn run(&self, line: &str) {
        run(&self.certificates, line);
    }

    /// Starts a token server for the client `app` with the scope `kafka` or the audience `brokers`; returns its URL.
    /// With TLS it has the certificate of the broker.
    pub fn token_server(&self, has_tls: bool) -> String {
        let both = self.certificates.file("broker-both.pem");
        let chain = vec![CertificateDer::from_pem_file(&both).unwrap()];
        let tls = ServerConfig::builder_with_provider(Arc::new(tidemark_net::tls::provider()))
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(chain, PrivateKeyDer::from_pem_file(&both).unwrap());
        let tls = Arc::new(tls.unwrap());
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!(
            "{}://{}/token",
            if has_tls { "https" } else { "http" },
            listener.local_addr().unwrap()
        );
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let connection = ServerConnection::new(Arc::clone(&tls)).unwrap();
                // A client that does not trust the certificate hangs up.
                let _served = if has_tls {
                    issue(StreamOwned::new(connection, stream))
                } else {
                    issue(stream)
                };
            }
        });
        url
    }
}

#[track_caller]
fn run(certificates: &Certificates, line: &str) {
    let (program, arguments) = line.split_once(' ').expect("a program and its arguments");
    let quick: &[&str] = if program == "keytool" {
        &["-J-XX:TieredStopAtLevel=1", "-J-XX:+UseSerialGC"]
    } else {
        &[]
    };
    Start::new(program, program)
        .args(quick.iter().copied())
        .args(arguments.split(' '))
        .directory(certificates.file(""))
        .run();
}

fn make_broker_certificates(certificates: &Certificates) {
    let key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost";
    run(
        certificates,
        &format!("openssl req -x509 {key} -days 2 -keyout self.key -out self.pem"),
    );
    run(
        certificates,
        &format!("openssl req {key} -keyout v1.key -out v1.csr"),
    );
    // Without extensions, OpenSSL before 3.2 makes version 1; later ones make version 3 without a name in it.
    run(
        certificates,
        "openssl x509 -req -in v1.csr -CA ca.pem -CAkey ca.key -set_serial 2 -days 2 -out v1.pem",
    );
    for name in ["self", "v1"] {
        let both =
            ["pem", "key"].map(|kind| std::fs::read(certificates.file(&format!("{name}.{kind}"))).unwrap());
        std::fs::write(certificates.file(&format!("{name}-both.pem")), both.concat()).unwrap();
    }
}

fn issue(stream: impl Read + Write) -> io::Result<()> {
    let mut stream = BufReader::new(stream);
    let (head, form) = read_request(&mut stream)?;
    // app:s3cret
    let wish = form.strip_prefix(b"grant_type=client_credentials&");
    let is_right =
        head.contains("Basic YXBwOnMzY3JldA==") && matches!(wish, Some(b"scope=kafka" | b"audience=brokers"));
    let (status, body) = if is_right {
        (200, r#"{"access_token": "issued-t0ken", "expires_in": 900}"#)
    } else {
        (401, r#"{"error": "invalid_client"}"#)
    };
    respond(stream.get_mut(), status, body)
}

/// Starts a stand-in for AWS STS; returns its URL. It gives a key with [`AWS_SECRET`] for the role `reader`, to a
/// request with the key id `ROLEKEYID`, the external id `ext-1` and the session name `guard`, signed for `us-east-2`.
pub fn sts_server() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let _served = assume_role(stream);
        }
    });
    url
}

fn assume_role(stream: impl Read + Write) -> io::Result<()> {
    let mut stream = BufReader::new(stream);
    let (head, form) = read_request(&mut stream)?;
    let request = head + &String::from_utf8_lossy(&form) + "&";
    let parts = [
        "&ExternalId=ext-1&",
        "&RoleArn=reader&",
        "&RoleSessionName=guard&",
        "Credential=ROLEKEYID/",
        "/us-east-2/sts/",
    ];
    if !parts.iter().all(|part| request.contains(part)) {
        let denied = "<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>";
        return respond(stream.get_mut(), 403, denied);
    }
    let key = format!(
        "<AssumeRoleResponse><AssumeRoleResult><Credentials><AccessKeyId>ASSUMED</AccessKeyId>\
         <SecretAccessKey>{AWS_SECRET}</SecretAccessKey><SessionToken>assumed</SessionToken>\
         <Expiration>2100-01-01T00:00:00Z</Expiration></Credentials></AssumeRoleResult></AssumeRoleResponse>"
    );
    respond(stream.get_mut(), 200, &key)
}

/// The head and the body.
fn read_request(stream: &mut impl BufRead) -> io::Result<(String, Vec<u8>)> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") && stream.read_line(&mut head)? > 0 {}
    let length = head
        .lines()
        .find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    stream.read_exact(&mut body)?;
    Ok((head, body))
}

fn respond(stream: &mut impl Write, status: u16, body: &str) -> io::Result<()> {
    let response = format!(
        "HTTP/1.1 {status} x\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(response.as_bytes())?;
    stream.flush()
}
