use super::*;

fn read(properties: &str) -> Result<CommandConfig, String> {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("client.properties");
    std::fs::write(&file, properties).unwrap();
    CommandConfig::read("a:1, b:2", &file).map_err(|error| {
        let home = format!("{}/", directory.path().display());
        error.to_string().replace(&home, "")
    })
}

#[test]
fn credentials_are_read_and_never_shown() {
    let config = read(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nclient.id=x\ndefault.api.timeout.ms=5000\n\
         sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \\\n  \
         username=\"ti de\" password=\"s3=\\\\\"cret\";\n",
    )
    .unwrap();
    assert_eq!(config.options.bootstrap, ["a:1", "b:2"]);
    assert_eq!(config.options.deadline, Duration::from_secs(5));
    assert_eq!(config.ignored.len(), 1);
    assert!(config.ignored[0].ends_with("client.properties:3: client.id"));
    let expected = Credentials::Password {
        mechanism: PasswordMechanism::ScramSha512,
        username: "ti de".to_owned(),
        password: Secret::new("s3=\"cret"),
    };
    assert_eq!(config.options.credentials, Some(expected));
    assert!(!format!("{config:?}").contains("cret"), "{config:?}");
}

#[test]
fn a_wrong_value_names_file_line_and_key() {
    for (properties, expected) in [
        (
            "\nsecurity.protocol=TLS",
            "client.properties:2: security.protocol is not one of PLAINTEXT",
        ),
        (
            "security.protocol=SASL_SSL\nssl.truststore.certificates=x",
            "client.properties:2: ssl.truststore.certificates there is no certificate",
        ),
        (
            "security.protocol=SASL_PLAINTEXT",
            "client.properties: sasl.mechanism is missing: its default is GSSAPI",
        ),
        (
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=GSSAPI",
            "client.properties:2: sasl.mechanism is not supported",
        ),
        (
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=a required password=\"p4ss\";",
            "client.properties:3: sasl.jaas.config has no username",
        ),
        (
            "security.protocol=SSL\nssl.truststore.location=/etc/trust.jks",
            "convert it with `keytool -list -rfc -keystore /etc/trust.jks > /etc/trust.jks.pem`",
        ),
        (
            "security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location=/absent.pem",
            "client.properties:3: ssl.truststore.location : cannot read /absent.pem",
        ),
        (
            "default.api.timeout.ms=0",
            "client.properties:1: default.api.timeout.ms is not a positive number",
        ),
    ] {
        let error = read(properties).unwrap_err();
        assert!(error.contains(expected), "{error}");
        assert!(!error.contains("p4ss"), "{error}");
    }
}
