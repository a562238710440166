use super::*;
use crate::{Login, PasswordMechanism};

fn read(properties: impl AsRef<[u8]>) -> Result<ClientProperties, String> {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("client.properties");
    std::fs::write(&file, properties).unwrap();
    ClientProperties::read("a:1, b:2", &file).map_err(|error| {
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
    assert_eq!(config.connector.bootstrap, ["a:1", "b:2"]);
    assert_eq!(config.connector.deadline, Duration::from_secs(5));
    assert_eq!(config.ignored.len(), 1);
    assert!(config.ignored[0].ends_with("client.properties:3: client.id"));
    let Some(Login::Password {
        mechanism,
        username,
        password,
        is_delegation_token: false,
    }) = &config.connector.login
    else {
        panic!("{config:?}")
    };
    assert_eq!(
        (*mechanism, username.as_str(), password.expose()),
        (PasswordMechanism::ScramSha512, "ti de", "s3=\"cret")
    );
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
            "client.properties:2: ssl.truststore.certificates holds no certificate",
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
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=a required username=u password=my p4ss;",
            "client.properties:3: sasl.jaas.config is not MODULE required NAME=",
        ),
        (
            "security.protocol=${env:PROTOCOL}",
            "client.properties:1: security.protocol has a placeholder of the provider env, which is not declared; add config.providers=env",
        ),
        (
            "config.providers=e\nconfig.providers.e.class=a.EnvVarConfigProvider\nsecurity.protocol=${e:TIDEMARK_UNSET}",
            "client.properties:3: security.protocol needs the environment variable TIDEMARK_UNSET, which is not set",
        ),
        (
            "config.providers=v\nconfig.providers.v.class=a.VaultProvider\nsecurity.protocol=${v:a:b}",
            "the provider VaultProvider, which is not supported",
        ),
        (
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=https://u:p4ss@login.example",
            "client.properties:3: sasl.oauthbearer.token.endpoint.url needs a client id and secret",
        ),
        (
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=file:/t\nsasl.oauthbearer.extensions=a_b=p4ss",
            "client.properties:4: sasl.oauthbearer.extensions has the invalid extension \"a_b\"",
        ),
        (
            "security.protocol=SSL\nssl.ca.location=-----BEGIN PRIVATE KEY----- p4ss",
            "ssl.ca.location is invalid: it holds PEM where the name of a file belongs",
        ),
        (
            "default.api.timeout.ms=18446744073709551615",
            "milliseconds up to 2147483647",
        ),
        ("\0\0\0\x02p4ss", "it is not a text file of properties"),
        (
            "security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location=/absent.pem",
            "client.properties:3: ssl.truststore.location is invalid: cannot read /absent.pem",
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

fn password_in(properties: impl AsRef<[u8]>) -> String {
    let config = read(properties).unwrap();
    assert_eq!(config.ignored, Vec::<String>::new());
    match config.connector.login {
        Some(Login::Password { password, .. }) => password.expose().to_owned(),
        other => panic!("{other:?}"),
    }
}

const SCRAM: &str = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n";

#[test]
fn a_file_of_kcat_has_no_escapes() {
    let file = "# kcat\nmetadata.broker.list=c:3\nsasl.password=p\\né\\\nsecurity.protocol=sasl_plaintext\nsasl.mechanisms=PLAIN\nsasl.username=u\n";
    assert_eq!(password_in(file), "p\\né\\");
}

#[test]
fn byte_order_marks_and_line_ends_do_not_matter() {
    let text = format!("{SCRAM}sasl.jaas.config=m required \\\n username=u password=\"é\\ud83d\\ude00\";\n");
    let marked = format!("\u{feff}{text}");
    let utf16 = |unit: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(unit).collect::<Vec<u8>>();
    for file in [
        text.chars().map(|latin1| u8::try_from(latin1).unwrap()).collect(),
        marked.clone().into_bytes(),
        marked.replace('\n', "\r\n").into_bytes(),
        marked.replace('\n', "\r").into_bytes(),
        utf16(u16::to_le_bytes),
        utf16(u16::to_be_bytes),
    ] {
        assert_eq!(password_in(file), "é😀");
    }
}

#[test]
fn placeholders_are_resolved() {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("secrets.properties"), "a=1\npw = of file\n").unwrap();
    std::fs::write(directory.path().join("pw"), "of directory\n").unwrap();
    let home = directory.path().display();
    let with = |placeholder: &str| {
        password_in(format!(
            "{SCRAM}config.providers=file, dir,env\nconfig.providers.file.class=a.FileConfigProvider\n\
             config.providers.dir.class=a.DirectoryConfigProvider\nconfig.providers.env.class=a.EnvVarConfigProvider\n\
             sasl.jaas.config=m required username=u password=\"{placeholder}\";"
        ))
    };
    assert_eq!(
        with(&format!(
            "${{file:{home}/secrets.properties:pw}}, ${{dir:{home}:pw}}"
        )),
        "of file, of directory"
    );
    for saved in [&b"\xef\xbb\xbfpw\r\n"[..], b"\xff\xfep\0w\0\r\0\n\0"] {
        std::fs::write(directory.path().join("pw"), saved).unwrap();
        assert_eq!(with(&format!("${{dir:{home}:pw}}")), "pw");
    }
    assert_eq!(with("${env:PATH}"), std::env::var("PATH").unwrap());
    assert_eq!(with("${a:b}${c}${"), "${a:b}${c}${");
}

#[test]
fn what_a_login_does_not_use_is_named() {
    let config = read(format!(
        "{SCRAM}sasl.login.callback.handler.class=a.VaultHandler\n\
         sasl.jaas.config=m required username=u password=p extension_a=b 'p4ss word'=c;"
    ));
    let ignored = config.unwrap().ignored;
    let named: Vec<_> = ignored
        .iter()
        .filter_map(|line| line.split("client.properties:").nth(1))
        .collect();
    let expected = [
        "3: sasl.login.callback.handler.class",
        "4: the option extension_a of sasl.jaas.config",
        "4: an option of sasl.jaas.config",
    ];
    assert_eq!(named, expected);
}

#[test]
fn an_entry_that_java_rejects_is_read_where_its_meaning_is_clear() {
    for (entry, password) in [
        ("m username=u password=p;", "p"),
        ("m required username=u password=p", "p"),
        ("m required username=u password=1/p=;", "1/p="),
    ] {
        assert_eq!(password_in(format!("{SCRAM}sasl.jaas.config={entry}")), password);
    }
}

#[test]
fn a_stray_line_is_not_quoted() {
    let config = read("MIGHAgEAMBMGByqGSM49\nlinger.ms=5").unwrap();
    let keys: Vec<_> = config
        .ignored
        .iter()
        .filter_map(|line| line.rsplit(": ").next())
        .collect();
    assert_eq!(keys, ["this line", "linger.ms"]);
}

#[test]
fn quotes_and_no_break_spaces_are_named_or_do_no_harm() {
    let quoted = read("security.protocol=\"SASL_PLAINTEXT\"").unwrap_err();
    assert!(quoted.contains("quotes are part of the value"), "{quoted}");
    let login = "\nsasl.mechanism=PLAIN\nsasl.jaas.config=M required username=\"a\"";
    for spaced in ["SASL_PLAINTEXT\u{a0}", "\u{a0}SASL_PLAINTEXT"] {
        let error = read(format!("security.protocol={spaced}")).unwrap_err();
        assert!(error.contains("no-break space"), "{error}");
    }
    let config = read(format!(
        "security.protocol\u{a0}=SASL_PLAINTEXT{login} password=\"b\";"
    ))
    .unwrap();
    assert!(config.connector.login.is_some());
}

#[test]
fn the_rest_of_a_password_without_quotes_is_not_shown_as_an_option() {
    let login =
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=M required username=\"a\"";
    for password in ["correct horse=battery", "1correct horse=battery", "correct horse"] {
        let shown = format!("{:?}", read(format!("{login} password={password};")));
        assert!(!shown.contains("horse"), "{shown}");
    }
}
