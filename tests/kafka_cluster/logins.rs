//! The client properties of Kafka's tools and of kcat, given to the binary, against a real broker. Every secret
//! here has `s3cret` or `t0ken` in it.
use std::fs;

use kafka_protocol::messages::{CreateDelegationTokenRequest, SaslAuthenticateRequest, SaslHandshakeRequest};
use kafka_protocol::protocol::StrBytes;
use tidemark_kafka_client::{ClientProperties, ClusterClient as _, KafkaClient};
use tidemark_net::tls::server_tls::{ServerTls, ServerTlsConfig};
use tidemark_net::tls::store::{self, Passwords};
use tidemark_protocol::client::Client;

use crate::certificates::Certificates;
use crate::support::issuer;
use crate::support::logins::{ALICE_PASSWORD, AWS_SECRET, CLIENT_SECRET, LoginBroker};
use crate::support::tidemark::tidemark;
use crate::support::wait::{TIMEOUT, eventually};

const TRUSTED: &str = "security.protocol=SSL\nssl.truststore.location=ca.pem\n";

/// What `tidemark readers` prints with these properties, as an error if it fails. Its environment has made-up
/// AWS credentials only, and no look-up of instance metadata.
fn readers(
    broker: &LoginBroker,
    flags: &[&str],
    properties: &str,
    aws_secret: &str,
) -> Result<String, String> {
    fs::write(broker.certificates.file("client.properties"), properties).unwrap();
    let output = tidemark(["readers", "--command-config", "client.properties"])
        .args(flags.iter().copied())
        .directory(broker.certificates.file(""))
        .env("AWS_EC2_METADATA_DISABLED", "true")
        .env("AWS_ENDPOINT_URL_STS", &broker.sts)
        .env("AWS_REGION", "eu-west-1")
        .env("AWS_ACCESS_KEY_ID", "MADEUPKEYID")
        .env("AWS_SECRET_ACCESS_KEY", aws_secret)
        .env("AWS_SESSION_TOKEN", "made/up+t0ken=")
        .env("PASSWORD_OF_ALICE", ALICE_PASSWORD)
        .output();
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(
        !printed.contains("s3cret") && !printed.contains("t0ken"),
        "{printed}"
    );
    // Messages may be wrapped.
    let printed = printed.split_whitespace().collect::<Vec<_>>().join(" ");
    if output.status.success() {
        Ok(printed)
    } else {
        Err(printed)
    }
}

#[track_caller]
fn connects(broker: &LoginBroker, listener: &str, properties: &str) -> String {
    let flags = [
        "--bootstrap-server",
        &format!("{listener}://{},", broker.address(listener)),
    ];
    let printed = readers(broker, &flags, properties, AWS_SECRET);
    let printed = printed.unwrap_or_else(|error| panic!("{properties}\n{error}"));
    assert!(!printed.contains("no effect"), "{printed}");
    printed
}

#[track_caller]
fn fails(broker: &LoginBroker, listener: &str, properties: &str, expected: &str) {
    let result = readers(
        broker,
        &["--kafka", &broker.address(listener)],
        properties,
        "wrong-s3cret",
    );
    assert!(
        result.as_ref().is_err_and(|error| error.contains(expected)),
        "{properties}\n{result:?}"
    );
}

/// One test, since a broker takes seconds to start.
#[test]
#[ignore = "long: takes minutes"]
fn the_files_of_kafkas_tools_and_of_kcat_connect() {
    let broker = LoginBroker::start();
    stores(&broker);
    unusual_stores(&broker);
    keys_of_keytool(&broker);
    damaged_stores(&broker);
    pem_keys(&broker);
    certificates_of_brokers(&broker);
    passwords(&broker);
    tokens(&broker);
    options_of_strimzi_and_aws(&broker);
}

fn stores(broker: &LoginBroker) {
    let export = "openssl pkcs12 -export -in client.pem -inkey client.key -certfile ca.pem -name client";
    broker.run(&format!("{export} -passout pass:s3cret-é -out modern.p12"));
    broker.run(&format!(
        "{export} -passout pass:store-s3cret -legacy -out legacy.p12"
    ));
    broker.run(&format!("{export} -passout pass: -out open.p12"));
    let import = "keytool -importkeystore -srckeystore legacy.p12 -srcstorepass store-s3cret -deststorepass store-s3cret";
    broker.run(&format!(
        "{import} -srcalias client -deststoretype JKS -destkeypass key-s3cret -destkeystore client.jks"
    ));
    broker.run(&format!("{import} -deststoretype PKCS12 -destkeystore java.p12"));
    let trust = "keytool -importcert -noprompt -file ca.pem -storepass trust-s3cret";
    broker.run(&format!("{trust} -storetype JKS -keystore trust.jks"));
    broker.run(&format!("{trust} -storetype PKCS12 -keystore trust.p12"));
    let with = |trust: &str, trust_password: &str, own: &str, passwords: (&str, &str)| {
        format!(
            "security.protocol=SSL\nssl.truststore.location={trust}\nssl.truststore.password={trust_password}\n\
             ssl.keystore.location={own}\nssl.keystore.password={}\nssl.key.password={}\n",
            passwords.0, passwords.1
        )
    };
    let right = ("store-s3cret", "key-s3cret");
    for properties in [
        with("trust.jks", "trust-s3cret", "client.jks", right),
        with("trust.jks", "", "legacy.p12", ("store-s3cret", "")),
        with(
            "trust.p12",
            "trust-s3cret",
            "java.p12",
            ("store-s3cret", "store-s3cret"),
        ),
        with("ca.pem", "", "modern.p12", ("s3cret-\\u00e9", "")),
        with("ca.pem", "", "open.p12", ("", "")),
    ] {
        connects(broker, "MUTUAL", &properties);
    }
    let of_trust =
        "client.properties:2: ssl.truststore.location cannot be opened: its password is wrong or missing";
    for (properties, expected) in [
        (with("trust.jks", "wrong-s3cret", "client.jks", right), of_trust),
        (with("trust.p12", "wrong-s3cret", "client.jks", right), of_trust),
        (
            with("trust.p12", "", "client.jks", right),
            "check ssl.truststore.password",
        ),
        (
            with("ca.pem", "", "client.jks", ("wrong-s3cret", "")),
            "check ssl.keystore.password",
        ),
        (
            with("ca.pem", "", "legacy.p12", ("wrong-s3cret", "")),
            "check ssl.keystore.password",
        ),
        (
            with("ca.pem", "", "client.jks", ("store-s3cret", "")),
            "check ssl.key.password",
        ),
        (
            with("ca.pem", "", "trust.jks", ("trust-s3cret", "")),
            "holds no private key",
        ),
    ] {
        fails(broker, "MUTUAL", &properties, expected);
    }
}

/// Java opens these too.
fn unusual_stores(broker: &LoginBroker) {
    let export = "openssl pkcs12 -export -in client.pem -inkey client.key -passout pass:store-s3cret";
    broker.run(&format!(
        "{export} -legacy -certpbe PBE-SHA1-RC2-128 -out rc2.p12"
    ));
    broker.run(&format!("{export} -certpbe NONE -out plain.p12"));
    let read = |file| fs::read(broker.certificates.file(file)).unwrap();
    let in_ber = [&[0x30, 0x80], &read("rc2.p12")[4..], &[0, 0]].concat();
    let of_store = Passwords {
        store: Some("store-s3cret"),
        key: None,
    };
    let of_key_alone = Passwords {
        store: None,
        key: Some("store-s3cret"),
    };
    for (content, passwords) in [
        (read("rc2.p12"), of_store),
        (in_ber, of_store),
        (read("plain.p12"), of_key_alone),
    ] {
        store::identity(&content, passwords).unwrap();
    }
}

/// Java leaves the public half out of an EC key.
fn keys_of_keytool(broker: &LoginBroker) {
    let file = |name: &str| broker.certificates.file(name);
    for (curve, kind) in [("secp256r1", "JKS"), ("secp384r1", "PKCS12")] {
        broker.run(&format!(
            "keytool -genkeypair -keyalg EC -groupname {curve} -dname CN=client -storepass store-s3cret \
             -keypass store-s3cret -storetype {kind} -keystore {curve}"
        ));
        let passwords = Passwords {
            store: Some("store-s3cret"),
            key: None,
        };
        let made = store::identity(&fs::read(file(curve)).unwrap(), passwords).unwrap();
        fs::write(file("java.key"), &made.key).unwrap();
        fs::write(file("java-self.pem"), &made.chain).unwrap();
        broker.run("openssl x509 -in java-self.pem -CA ca.pem -CAkey ca.key -days 2 -out java.pem");
        let with = |chain: &str| {
            format!(
                "{TRUSTED}ssl.keystore.location={chain}\nssl.key.location={curve}\nssl.keystore.password=store-s3cret"
            )
        };
        connects(broker, "MUTUAL", &with("java.pem"));
        if curve == "secp256r1" {
            fails(
                broker,
                "MUTUAL",
                &with("client.pem"),
                "the private key is not that of the client certificate",
            );
        }
        let of_engine = ServerTlsConfig {
            certificate: file("java.pem"),
            key: file("java.key"),
            mutual: None,
        };
        ServerTls::load(of_engine).unwrap();
    }
}

/// No cut and no changed byte makes the reader panic, and a checksum catches them.
fn damaged_stores(broker: &LoginBroker) {
    broker.run("openssl pkcs12 -export -in client.pem -inkey client.key -passout pass:store-s3cret -iter 1 -out quick.p12");
    for (file, key) in [("client.jks", Some("key-s3cret")), ("quick.p12", None)] {
        let whole = fs::read(broker.certificates.file(file)).unwrap();
        let passwords = Passwords {
            store: Some("store-s3cret"),
            key,
        };
        let chain = store::identity(&whole, passwords).unwrap().chain;
        for at in 0..whole.len() {
            assert!(
                store::identity(&whole[..at], passwords).is_err(),
                "{file} cut to {at}"
            );
            let mut changed = whole.clone();
            changed[at] ^= 0x81;
            assert!(
                store::identity(&changed, passwords).map_or(true, |read| read.chain == chain),
                "{file} at {at}"
            );
            let _unverified = store::certificates(&changed, None);
        }
    }
}

fn pem_keys(broker: &LoginBroker) {
    let inline = |file: &str| {
        fs::read_to_string(broker.certificates.file(file))
            .unwrap()
            .trim()
            .replace('\n', " \\\n  ")
    };
    let of_java = |key: &str, password: &str| {
        format!(
            "\u{feff}security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.certificates={}\nssl.keystore.type=PEM\n\
             ssl.keystore.certificate.chain={}\nssl.keystore.key={}\nssl.key.password={password}\n",
            inline("ca.pem"),
            inline("client.pem"),
            inline(key)
        )
    };
    for encryption in [
        "pkcs8 -topk8",
        "pkcs8 -topk8 -v2 des3 -v2prf hmacWithSHA1",
        "pkcs8 -topk8 -v1 PBE-SHA1-3DES",
        "pkcs8 -topk8 -v1 PBE-MD5-DES -provider legacy -provider default",
        "ec -aes256",
    ] {
        broker.run(&format!(
            "openssl {encryption} -in client.key -passout pass:key-s3cret -out locked.key"
        ));
        connects(broker, "MUTUAL", &of_java("locked.key", "key-s3cret"));
        fails(
            broker,
            "MUTUAL",
            &of_java("locked.key", "wrong-s3cret"),
            "password is wrong or missing; check ssl.key.password",
        );
    }
    let of_kcat = "security.protocol=ssl\nssl.ca.location=cas\nssl.certificate.location=client.pem\nssl.key.location=locked.key\n\
                   ssl.key.password=key-s3cret\n";
    fs::create_dir(broker.certificates.file("cas")).unwrap();
    fs::copy(
        broker.certificates.file("ca.pem"),
        broker.certificates.file("cas/ca.pem"),
    )
    .unwrap();
    connects(broker, "MUTUAL", of_kcat);
    fails(
        broker,
        "MUTUAL",
        &of_java("broker.key", ""),
        "the private key is not that of the client certificate",
    );
    // A client certificate of version 1.
    connects(
        broker,
        "MUTUAL",
        &format!("{TRUSTED}ssl.keystore.location=v1-both.pem"),
    );
    fails(broker, "MUTUAL", TRUSTED, "cannot reach the broker");
}

/// These brokers advertise 127.0.0.1, which their certificates do not name, so only the bootstrap address is
/// tried with the name check on.
fn certificates_of_brokers(broker: &LoginBroker) {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let describe = |address: &str, trusted: &std::path::Path, more: &str| {
        let file = broker.certificates.file("client.properties");
        fs::write(
            &file,
            format!(
                "security.protocol=SSL\nssl.truststore.location={}\n{more}",
                trusted.display()
            ),
        )
        .unwrap();
        let client = KafkaClient::new(ClientProperties::read(address, &file).unwrap().connector);
        runtime
            .block_on(client.describe_cluster())
            .map(drop)
            .map_err(|error| error.to_string())
    };
    // Its CA has the same name, and another key.
    let other = Certificates::new();
    for (listener, trusted) in [("SELF", "self.pem"), ("VONE", "ca.pem"), ("VONEOLD", "ca.pem")] {
        let (address, trusted) = (broker.address(listener), broker.certificates.file(trusted));
        assert_eq!(describe(&address, &trusted, ""), Ok(()), "{listener}");
        let untrusted = describe(&address, &other.file("ca.pem"), "").unwrap_err();
        assert!(untrusted.contains("truststore"), "{listener}: {untrusted}");
        let by_number = address.replace("localhost", "127.0.0.1");
        let misnamed = describe(&by_number, &trusted, "").unwrap_err();
        assert!(misnamed.contains("subjectAltName"), "{listener}: {misnamed}");
        assert_eq!(
            describe(&by_number, &trusted, "ssl.endpoint.identification.algorithm="),
            Ok(())
        );
        assert!(
            describe(
                &by_number,
                &other.file("ca.pem"),
                "ssl.endpoint.identification.algorithm="
            )
            .is_err()
        );
    }
    let printed = connects(
        broker,
        "SELF",
        &format!("{TRUSTED}enable.ssl.certificate.verification=false"),
    );
    assert!(
        printed.contains("anybody on the network can pose as a broker"),
        "{printed}"
    );
}

fn passwords(broker: &LoginBroker) {
    let of_kcat = format!(
        "security.protocol=sasl_plaintext\nsasl.mechanisms=PLAIN\nsasl.username=alice\nsasl.password={ALICE_PASSWORD}\n"
    );
    let with_address = format!("bootstrap.servers={}\n{of_kcat}", broker.address("SASL"));
    readers(broker, &[], &with_address, AWS_SECRET).unwrap();
    fails(
        broker,
        "SASL",
        &of_kcat.replace("alice-", "wrong-"),
        "check the username and password",
    );
    let placeholder = "config.providers=env\nconfig.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n\
                       security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n\
                       sasl.jaas.config=PlainLoginModule required username=\"alice\" password=\"${env:PASSWORD_OF_ALICE}\";";
    connects(broker, "SASL", placeholder);

    let (id, hmac) = tokio::runtime::Runtime::new()
        .unwrap()
        .block_on(delegation_token(&broker.address("SASL")));
    let delegated = format!(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\n\
         sasl.jaas.config=ScramLoginModule required username=\"{id}\" password=\"{hmac}\" tokenauth=\"true\";"
    );
    let flags = ["--kafka", &broker.address("SASL")];
    eventually("the broker to know the token", TIMEOUT, || {
        readers(broker, &flags, &delegated, AWS_SECRET)
    });
    fails(
        broker,
        "SASL",
        &delegated.replace("true", "false"),
        "refuses the credentials",
    );
}

/// Id and HMAC of a new delegation token of `alice`.
async fn delegation_token(address: &str) -> (String, String) {
    let mut client = Client::connect(address, "test").await.unwrap();
    let handshake = SaslHandshakeRequest::default().with_mechanism(StrBytes::from_static_str("PLAIN"));
    client.call(1, &handshake).await.unwrap();
    let login =
        SaslAuthenticateRequest::default().with_auth_bytes(format!("\0alice\0{ALICE_PASSWORD}").into());
    client.call(1, &login).await.unwrap();
    let token = client
        .call(
            2,
            &CreateDelegationTokenRequest::default().with_max_lifetime_ms(-1),
        )
        .await
        .unwrap();
    assert_eq!(token.error_code, 0);
    // 64 bytes in the standard alphabet, with padding.
    let hmac = issuer::base64(&token.hmac).replace('-', "+").replace('_', "/") + "==";
    (token.token_id.to_string(), hmac)
}

fn tokens(broker: &LoginBroker) {
    let bearer = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n";
    let of_java = format!(
        "{bearer}sasl.oauthbearer.token.endpoint.url={}\n\
         sasl.login.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler\n\
         sasl.jaas.config=OAuthBearerLoginModule required clientId='app' clientSecret='{CLIENT_SECRET}' scope='kafka' \
         ssl.truststore.location='trust.jks' extension_logicalCluster='lkc-1';",
        broker.token_server(true)
    );
    connects(broker, "SASL", &of_java);
    fails(
        broker,
        "SASL",
        &of_java.replace("lkc-1", "lkc-2"),
        "refuses the credentials",
    );
    fails(
        broker,
        "SASL",
        &of_java.replace(CLIENT_SECRET, "wrong-s3cret"),
        "(invalid_client); check the URL, client id, secret",
    );
    fails(
        broker,
        "SASL",
        &of_java.replace("trust.jks", "self.pem"),
        "cannot reach https://127.0.0.1:",
    );
    let of_kcat = format!(
        "{bearer}sasl.oauthbearer.method=oidc\nsasl.oauthbearer.token.endpoint.url={}\nsasl.oauthbearer.client.id=app\n\
         sasl.oauthbearer.client.secret={CLIENT_SECRET}\nsasl.oauthbearer.scope=kafka\n\
         sasl.oauthbearer.extensions=logicalCluster=lkc-1,identityPoolId=pool-1\n",
        broker.token_server(false)
    );
    connects(broker, "SASL", &of_kcat);

    let token = broker.certificates.file("token");
    fs::write(&token, format!("t0ken.{}.x", issuer::base64(r#"{"exp": 86400}"#))).unwrap();
    let expired = format!(
        "{bearer}sasl.oauthbearer.token.endpoint.url=file://{}",
        token.display()
    );
    fails(
        broker,
        "SASL",
        &expired,
        "the token expired at 1970-01-02T00:00:00Z: get a new one",
    );

    let iam = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=AWS_MSK_IAM\n\
               sasl.jaas.config=software.amazon.msk.auth.iam.IAMLoginModule required;\n\
               sasl.client.callback.handler.class=software.amazon.msk.auth.iam.IAMClientCallbackHandler\n";
    connects(broker, "SASL", iam);
    let handler =
        "sasl.login.callback.handler.class=software.amazon.msk.auth.iam.IAMOAuthBearerLoginCallbackHandler";
    connects(broker, "SASL", &format!("{bearer}{handler}"));
    fails(broker, "SASL", iam, "refuses the credentials");
}

fn options_of_strimzi_and_aws(broker: &LoginBroker) {
    let of_strimzi = format!(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n\
         sasl.login.callback.handler.class=io.strimzi.kafka.oauth.client.JaasClientOauthLoginCallbackHandler\n\
         sasl.jaas.config=OAuthBearerLoginModule required oauth.token.endpoint.uri='{}' oauth.client.id=app \
         oauth.client.secret='{CLIENT_SECRET}' oauth.audience=brokers oauth.sasl.extension.logicalCluster='lkc-1';",
        broker.token_server(false)
    );
    connects(broker, "SASL", &of_strimzi);

    // The broker refuses the key in the environment.
    let role = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=AWS_MSK_IAM\n\
                sasl.jaas.config=IAMLoginModule required awsRoleArn=reader awsRoleExternalId=ext-1 awsRoleSessionName=guard \
                awsStsRegion=us-east-2 awsRoleAccessKeyId=ROLEKEYID awsRoleSecretAccessKey=role-s3cret awsDebugCreds=true;";
    let printed = readers(
        broker,
        &["--kafka", &broker.address("SASL")],
        role,
        "wrong-s3cret",
    )
    .unwrap();
    let note = "client.properties:3: the option awsDebugCreds of sasl.jaas.config has no effect";
    assert!(
        printed.contains(note) && printed.matches("no effect").count() == 1,
        "{printed}"
    );
    fails(
        broker,
        "SASL",
        &role.replace("ext-1", "ext-2"),
        "(AccessDenied) for the role reader",
    );
    fails(
        broker,
        "SASL",
        &role.replace("awsRoleArn=reader", ""),
        "set all three",
    );
}
