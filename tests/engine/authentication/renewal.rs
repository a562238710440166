//! Tidemark's own Kafka client, when its password or certificate is renewed in a file.
use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use serde_json::json;
use tidemark_kafka_client::{ClientProperties, ClusterClient as _, ClusterErrorKind, KafkaClient};
use tokio::net::TcpListener;

use crate::support::authority::Authority;
use crate::support::issuer::claims;
use crate::support::secured::{PASSWORD, Secured, mount};

fn client(address: &str, file: &Path) -> KafkaClient {
    let connector = ClientProperties::read(address, file).unwrap().connector;
    KafkaClient::new(connector.renewed_from(file))
}

fn restart(secured: &mut Secured) {
    secured.engine.kill();
    secured.engine.start_again();
}

/// While the broker is down, its address accepts connections and closes them.
async fn restart_behind_a_load_balancer(secured: &mut Secured, client: &KafkaClient) {
    secured.engine.kill();
    let balancer = TcpListener::bind(&secured.sasl_plaintext).await.unwrap();
    let closing = async move { while balancer.accept().await.is_ok() {} };
    tokio::select! {
        described = client.describe_cluster() => assert!(described.is_err()),
        () = closing => panic!("the load balancer has failed"),
    }
    secured.engine.start_again();
}

/// Returns the URL of a token endpoint, and the number of its requests.
async fn serve_tokens(secured: &Secured) -> (String, Arc<AtomicUsize>) {
    let response = json!({"access_token": secured.issuer.sign(&claims("app", 86_400))}).to_string();
    let requests = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&requests);
    let routes = axum::Router::new().fallback(async move || {
        counted.fetch_add(1, Ordering::Relaxed);
        response
    });
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(axum::serve(listener, routes).into_future());
    (url, requests)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_outlasts_a_restart_of_the_broker_unless_the_client_secret_is_renewed() {
    let mut secured = Secured::start(&[]);
    let (url, requests) = serve_tokens(&secured).await;
    let file = secured.home.join("client.properties");
    let write = |secret: &str| {
        let properties = format!(
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url={url}\n\
             sasl.oauthbearer.client.id=app\nsasl.oauthbearer.client.secret={secret}\n"
        );
        fs::write(&file, properties).unwrap();
    };
    write("first");
    let client = client(&secured.sasl_plaintext, &file);
    client.describe_cluster().await.unwrap();
    for (secret, tokens) in [("first", 1), ("renewed", 2), ("renewed", 2)] {
        write(secret);
        restart_behind_a_load_balancer(&mut secured, &client).await;
        client.describe_cluster().await.unwrap();
        assert_eq!(requests.load(Ordering::Relaxed), tokens, "{secret}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pipe_is_read_only_at_the_start_and_a_regular_file_beside_it_again() {
    let mut secured = Secured::start(&[]);
    let [file, user, pipe, later] =
        ["client.properties", "user", "pipe", "later"].map(|name| secured.home.join(name));
    let made = Command::new("mkfifo").args([&pipe, &later]).status();
    assert!(made.unwrap().success());
    let home = secured.home.path().display().to_string();
    let name_password = |name: &str| {
        let properties = format!(
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n\
             sasl.username=${{dir:{home}:user}}\nsasl.password=${{dir:{home}:{name}}}\n\
             config.providers=dir\nconfig.providers.dir.class=DirectoryConfigProvider\n"
        );
        fs::write(&file, properties).unwrap();
    };
    name_password("pipe");
    fs::write(&user, "mallory").unwrap();
    let client = thread::scope(|scope| {
        scope.spawn(|| fs::write(&pipe, PASSWORD).unwrap());
        client(&secured.sasl_plaintext, &file)
    });
    // A client that opens a pipe from here on fails its login. Without a writer it would hang, and the test with it.
    for pipe in [pipe, later] {
        thread::spawn(move || while fs::write(&pipe, "wrong").is_ok() {});
    }
    client.describe_cluster().await.unwrap_err();
    fs::write(&user, "alice").unwrap();
    client.describe_cluster().await.unwrap();

    for name in ["pipe", "later"] {
        name_password(name);
        restart_behind_a_load_balancer(&mut secured, &client).await;
        client.describe_cluster().await.expect(name);
    }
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
            matches!(refused.kind(), ClusterErrorKind::Authentication { .. }),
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
