//! Tidemark's own Kafka client, when its password or certificate is renewed in a file.
use std::fs;
use std::path::Path;

use tidemark_kafka::client::{ClientProperties, ClusterClient as _, ClusterError, KafkaClient};

use crate::support::authority::Authority;
use crate::support::secured::{PASSWORD, Secured, mount};

fn client(address: &str, file: &Path) -> KafkaClient {
    let connector = ClientProperties::read(address, file).unwrap().connector;
    KafkaClient::with_connector(connector.renewed_from(file))
}

fn restart(secured: &mut Secured) {
    secured.engine.kill();
    secured.engine.start_again();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_password_is_read_again_after_a_refused_login_and_not_before() {
    let mut secured = Secured::start(&[]);
    let file = secured.home.join("client.properties");
    let write = |password: &str| {
        let login = format!("sasl.mechanism=SCRAM-SHA-512\nsasl.username=alice\nsasl.password={password}\n");
        fs::write(&file, format!("security.protocol=SASL_PLAINTEXT\n{login}")).unwrap();
    };
    write(PASSWORD);
    let client = client(&secured.sasl_plaintext, &file);
    client.describe_cluster().await.unwrap();

    // The file is ahead of the broker.
    write("renewed");
    restart(&mut secured);
    client.describe_cluster().await.unwrap();

    // A file that is being written replaces nothing.
    fs::write(&file, "").unwrap();
    mount(&secured.home, "users", &[("alice", "renewed")]);
    restart(&mut secured);
    for _ in 0..2 {
        let refused = client.describe_cluster().await.unwrap_err();
        assert!(
            matches!(refused, ClusterError::Authentication { .. }),
            "{refused}"
        );
    }

    write("renewed");
    client.describe_cluster().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_certificate_is_read_again_after_a_refused_handshake() {
    let secured = Secured::start(&[]);
    let [file, ca, keystore] =
        ["client.properties", "ca.pem", "client.pem"].map(|name| secured.home.join(name));
    let issue = |authority: &Authority| {
        let signed = authority.sign("tidemark", &[], 2100);
        fs::write(&keystore, signed.key + &signed.certificate).unwrap();
    };
    let stores = format!(
        "ssl.truststore.location={}\nssl.keystore.location={}\n",
        ca.display(),
        keystore.display()
    );
    fs::write(&file, format!("security.protocol=SSL\n{stores}")).unwrap();
    issue(&Authority::new());
    let client = client(&secured.ssl, &file);
    client.describe_cluster().await.unwrap_err();
    issue(&secured.authority);
    client.describe_cluster().await.unwrap();
}
