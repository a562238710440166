//! Credentials, certificates, and listeners that take others.
use std::path::Path;
use std::time::{Duration, Instant};

use tidemark_kafka_client::{ClientProperties, ClusterClient, ClusterErrorKind, KafkaClient};

use crate::certificates::Certificates;
use crate::support::kafka::{CLUSTER_ID, Kafka};
use crate::support::ports::free_port;
use crate::support::temp::TempDir;
use crate::support::tidemark::{request, tidemark};
use crate::support::wait::{TIMEOUT, eventually};

const SCRAM_LOGIN: &str = "org.apache.kafka.common.security.scram.ScramLoginModule required";
const PLAIN_LOGIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";

/// How long a broker takes requests on one authentication, ms.
const LIFETIME: u64 = 2000;

fn broker(certificates: &Certificates, sasl: &str, tls: &str) -> Kafka {
    let file = |name: &str| certificates.file(name).display().to_string();
    let plain = format!("{PLAIN_LOGIN} user_tidemark=\"plain secret\";");
    let token = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub=\"broker\";";
    let mut kafka = Kafka::prepare(
        None,
        &[
            ("listeners", &format!(",SASL_SSL://{sasl},SSL://{tls}")),
            (
                "listener.security.protocol.map",
                "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_SSL:SASL_SSL,SSL:SSL",
            ),
            (
                "authorizer.class.name",
                "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            ),
            ("super.users", "User:ANONYMOUS"),
            ("ssl.keystore.type", "PEM"),
            ("ssl.keystore.location", &file("broker-both.pem")),
            ("ssl.truststore.type", "PEM"),
            ("ssl.truststore.location", &file("ca.pem")),
            ("listener.name.ssl.ssl.client.auth", "required"),
            (
                "sasl.enabled.mechanisms",
                "SCRAM-SHA-256,SCRAM-SHA-512,PLAIN,OAUTHBEARER",
            ),
            ("connections.max.reauth.ms", &LIFETIME.to_string()),
            (
                "listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config",
                &format!("{SCRAM_LOGIN};"),
            ),
            (
                "listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config",
                &format!("{SCRAM_LOGIN};"),
            ),
            ("listener.name.sasl_ssl.plain.sasl.jaas.config", &plain),
            ("listener.name.sasl_ssl.oauthbearer.sasl.jaas.config", token),
        ],
    );
    kafka.start_again();
    for mechanism in ["SCRAM-SHA-256", "SCRAM-SHA-512"] {
        let user = format!("{mechanism}=[iterations=4096,password=scram secret]");
        kafka.configs([
            "--alter",
            "--entity-type",
            "users",
            "--entity-name",
            "tidemark",
            "--add-config",
            &user,
        ]);
    }
    kafka
}

fn client(address: &str, directory: &Path, properties: &str) -> KafkaClient {
    let file = directory.join("client.properties");
    std::fs::write(&file, properties).unwrap();
    let config = ClientProperties::read(address, &file).unwrap();
    assert_eq!(config.ignored, Vec::<String>::new());
    KafkaClient::new(config.connector)
}

#[tokio::test(flavor = "multi_thread")]
async fn brokers_ask_who_is_there_and_say_what_they_take() {
    let certificates = Certificates::new();
    let (sasl, tls) = (free_port(), free_port());
    let (sasl, tls) = (format!("127.0.0.1:{sasl}"), format!("127.0.0.1:{tls}"));
    let kafka = broker(&certificates, &sasl, &tls);
    let home = TempDir::new("properties");
    let trusted = format!(
        "ssl.truststore.type=PEM\nssl.truststore.location={}\n",
        certificates.file("ca.pem").display()
    );
    let connected = async |address: &str, properties: &str| {
        let client = client(address, home.path(), properties);
        client.describe_cluster().await.map(|cluster| cluster.id)
    };
    let with_sasl = |mechanism: &str, login: &str, password: &str| {
        format!(
            "security.protocol=SASL_SSL\n{trusted}sasl.mechanism={mechanism}\n\
             sasl.jaas.config={login} username=\"tidemark\" password=\"{password}\";\n"
        )
    };

    for (mechanism, login, password) in [
        ("SCRAM-SHA-256", SCRAM_LOGIN, "scram secret"),
        ("SCRAM-SHA-512", SCRAM_LOGIN, "scram secret"),
        ("PLAIN", PLAIN_LOGIN, "plain secret"),
    ] {
        let right = connected(&sasl, &with_sasl(mechanism, login, password)).await;
        assert_eq!(right, Ok(CLUSTER_ID.to_owned()), "{mechanism}");
        let wrong = connected(&sasl, &with_sasl(mechanism, login, "wr0ng"))
            .await
            .unwrap_err();
        assert!(
            matches!(wrong.kind(), ClusterErrorKind::Authentication { .. }),
            "{wrong:?}"
        );
        assert!(
            wrong.to_string().contains(&sasl) && !wrong.to_string().contains("wr0ng"),
            "{wrong}"
        );
    }

    // {"alg":"none"} and a token that ends in 2100.
    let token = home.join("token");
    std::fs::write(
        &token,
        "eyJhbGciOiJub25lIn0.eyJzdWIiOiJ0aWRlbWFyayIsImlhdCI6MSwiZXhwIjo0MTAyNDQ0ODAwfQ.\n",
    )
    .unwrap();
    let bearer = format!(
        "security.protocol=SASL_SSL\n{trusted}sasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=file://{}\n",
        token.display()
    );
    assert_eq!(connected(&sasl, &bearer).await, Ok(CLUSTER_ID.to_owned()));
    // The second one ended in 1970.
    for invalid in [
        "no token",
        "eyJhbGciOiJub25lIn0.eyJzdWIiOiJ0aWRlbWFyayIsImlhdCI6MSwiZXhwIjoyfQ.",
    ] {
        std::fs::write(&token, invalid).unwrap();
        let refused = connected(&sasl, &bearer).await.unwrap_err();
        assert!(
            matches!(refused.kind(), ClusterErrorKind::Authentication { .. }),
            "{refused:?}"
        );
    }

    let own = certificates.file("client-both.pem").display().to_string();
    let mutual =
        format!("security.protocol=SSL\n{trusted}ssl.keystore.type=PEM\nssl.keystore.location={own}\n");
    assert_eq!(connected(&tls, &mutual).await, Ok(CLUSTER_ID.to_owned()));

    // A broker hangs up on a connection whose credentials were not shown again in time (KIP-368).
    let client = client(
        &sasl,
        home.path(),
        &with_sasl("SCRAM-SHA-512", SCRAM_LOGIN, "scram secret"),
    );
    // A busy machine can miss one renewal. Without renewals, no three lifetimes pass without an error.
    let (mut started, mut misses) = (Instant::now(), 0);
    while started.elapsed() < Duration::from_millis(3 * LIFETIME) {
        if let Err(error) = client.describe_cluster().await {
            assert!(misses < 5, "{error}");
            (started, misses) = (Instant::now(), misses + 1);
        }
    }

    for (address, properties, expected) in [
        (
            tls.as_str(),
            "security.protocol=PLAINTEXT\n".to_owned(),
            "set security.protocol to SSL",
        ),
        (
            kafka.bootstrap(),
            format!("security.protocol=SSL\n{trusted}"),
            "set security.protocol to PLAINTEXT",
        ),
        (
            tls.as_str(),
            mutual.replace("protocol=SSL", "protocol=SASL_SSL")
                + "sasl.mechanism=PLAIN\nsasl.jaas.config=x username=a password=b;\n",
            "set security.protocol to PLAINTEXT or SSL",
        ),
        (
            sasl.as_str(),
            format!("security.protocol=SSL\n{trusted}"),
            "SASL_SSL",
        ),
    ] {
        let error = connected(address, &properties).await.unwrap_err().to_string();
        assert!(error.contains(expected) && error.contains(address), "{error}");
    }

    let scram = with_sasl("SCRAM-SHA-512", SCRAM_LOGIN, "scram secret");
    crate::rights::each_is_named_and_enough(kafka.bootstrap(), (&sasl, &scram), (&tls, &mutual)).await;
    commands_follow_a_renewed_password(&kafka, &sasl, &scram);
}

/// The broker asks for the password again within [`LIFETIME`].
fn commands_follow_a_renewed_password(kafka: &Kafka, address: &str, properties: &str) {
    let home = TempDir::new("renewed");
    std::fs::create_dir(home.join("topics")).unwrap();
    std::fs::write(home.join("client.properties"), properties).unwrap();
    let commands = ["exporter --poll 1s --listen", "run --mode observe --control"];
    let running = commands.map(|command| {
        let listen = format!("127.0.0.1:{}", free_port());
        let line = format!("{command} {listen} --kafka {address} --command-config client.properties");
        (
            tidemark(line.split(' '))
                .directory(home.path())
                .spawn(home.path()),
            listen,
        )
    });
    let until_up_is = |value: &str| {
        for (process, listen) in &running {
            eventually(&format!("tidemark_cluster_up {value}"), TIMEOUT, || {
                let page =
                    request(listen, "GET", "/metrics", None, None).map_or(String::new(), |reply| reply.body);
                let is_wanted =
                    |line: &str| line.starts_with("tidemark_cluster_up{") && line.ends_with(value);
                page.lines()
                    .any(is_wanted)
                    .then_some(())
                    .ok_or_else(|| process.log_tail(5))
            });
        }
    };
    until_up_is(" 1");
    let user =
        "--alter --entity-type users --entity-name tidemark --add-config SCRAM-SHA-512=[password=renewed]";
    kafka.configs(user.split(' '));
    until_up_is(" 0");
    std::fs::write(
        home.join("client.properties"),
        properties.replace("scram secret", "renewed"),
    )
    .unwrap();
    until_up_is(" 1");
}
