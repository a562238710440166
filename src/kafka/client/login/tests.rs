//! Credentials are given explicitly, the look-up of instance metadata is off, and every server is the test's
//! own, on loopback.
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

use super::*;
use crate::client::connection::BrokerConnection;
use crate::client::{ConnectOptions, Connector};

/// A server that responds to each request with `status` and `body`; returns its URL and the requests.
async fn server(status: u16, body: &'static str) -> (String, Arc<Mutex<Vec<String>>>) {
    server_after(&[], status, body).await
}

/// The same, whose first responses have the statuses of `failures`.
async fn server_after(
    failures: &'static [u16],
    status: u16,
    body: &'static str,
) -> (String, Arc<Mutex<Vec<String>>>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let requests = Arc::new(Mutex::new(Vec::new()));
    let received = Arc::clone(&requests);
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let mut request = Vec::new();
            while !is_whole(&String::from_utf8_lossy(&request)) {
                assert!(stream.read_buf(&mut request).await.unwrap() > 0);
            }
            let status = failures.get(received.lock().len()).unwrap_or(&status);
            received.lock().push(String::from_utf8(request).unwrap());
            let response = format!(
                "HTTP/1.1 {status} x\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
                body.len()
            );
            stream.write_all(response.as_bytes()).await.unwrap();
        }
    });
    (url, requests)
}

fn is_whole(request: &str) -> bool {
    request.split_once("\r\n\r\n").is_some_and(|(head, body)| {
        let length = head
            .lines()
            .find_map(|line| line.strip_prefix("content-length: "));
        length.is_none_or(|length| length == body.len().to_string())
    })
}

fn endpoint(url: &str) -> Result<TokenEndpoint, String> {
    let client = ClientCredentials {
        id: "app".to_owned(),
        secret: Secret::new("s3cret"),
        scope: Some("kafka read".to_owned()),
        audience: None,
        url_encoded: false,
    };
    TokenEndpoint::new(url, client, None)
}

#[tokio::test]
async fn a_token_is_requested_once_in_its_lifetime() {
    let (url, requests) = server(200, r#"{"access_token": "t0ken", "expires_in": 86400}"#).await;
    let lasting = endpoint(&format!("{url}/token")).unwrap();
    for _ in 0..3 {
        assert_eq!(lasting.token().await.unwrap().expose(), "t0ken");
    }
    lasting.forget();
    lasting.token().await.unwrap();
    let requests = requests.lock().clone();
    assert_eq!(requests.len(), 2);
    let request = &requests[0];
    assert!(
        request.starts_with("POST /token ") && request.contains("Basic YXBwOnMzY3JldA=="),
        "{request}"
    );
    assert!(
        request.ends_with("grant_type=client_credentials&scope=kafka%20read"),
        "{request}"
    );

    let (url, requests) = server(200, r#"{"access_token": "t0ken", "expires_in": 0}"#).await;
    let ended = endpoint(&url).unwrap();
    ended.token().await.unwrap();
    ended.token().await.unwrap();
    assert_eq!(requests.lock().len(), 2);
}

#[tokio::test]
async fn a_failure_that_may_pass_fails_no_login() {
    let (url, requests) = server_after(&[503, 429], 200, r#"{"access_token": "t0ken"}"#).await;
    assert_eq!(endpoint(&url).unwrap().token().await.unwrap().expose(), "t0ken");
    assert_eq!(requests.lock().len(), 3);
}

#[test]
fn a_signer_for_msk_is_kept_unless_its_identity_has_changed() {
    let signer = |role: &str| {
        let identity = AwsIdentity {
            role_arn: Some(role.to_owned()),
            ..AwsIdentity::default()
        };
        Arc::new(MskSigner::new("eu-west-1", identity).unwrap())
    };
    let login = |signer| Login::Bearer {
        source: TokenSource::Msk(signer),
        extensions: Extensions::default(),
    };
    for (role, is_kept) in [("first", true), ("second", false)] {
        let (earlier, mut renewed) = (signer("first"), login(signer(role)));
        renewed.keep_token_of(&login(Arc::clone(&earlier)));
        assert_eq!(Arc::strong_count(&earlier) > 1, is_kept, "{role}");
    }
}

#[tokio::test]
async fn an_identity_for_msk_goes_to_no_other_host() {
    let identity = AwsIdentity {
        credentials: Some(AwsCredentials {
            access_key_id: "MADEUPKEYID".to_owned(),
            secret_access_key: Secret::new("made/up+secret"),
            session_token: None,
        }),
        ..AwsIdentity::default()
    };
    let signer = MskSigner::new("eu-west-1", identity).unwrap().for_msk_only();
    assert_eq!(
        signer.withheld_from("b-2.a.b.c2.kafka.eu-west-1.amazonaws.com:9098"),
        None
    );
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let advertised = listener.local_addr().unwrap().to_string();
    let mut connector = Connector::from(ConnectOptions::new([&advertised]));
    connector.login = Some(Login::Bearer {
        source: TokenSource::Msk(Arc::new(signer)),
        extensions: Extensions::default(),
    });
    let error = BrokerConnection::open(&advertised, &connector).await.unwrap_err();
    assert!(error.to_string().contains("not a host of MSK"), "{error}");
}

#[tokio::test]
async fn a_failure_of_the_endpoint_is_named_without_secrets() {
    for (status, body, expected) in [
        (
            401,
            r#"{"error": "invalid_client", "error_description": "s3cret"}"#,
            "401 Unauthorized (invalid_client); check the URL, client id",
        ),
        (501, "s3cret", "501 Not Implemented; try again later"),
        (200, "<html>s3cret", "has no access_token"),
    ] {
        let (url, requests) = server(status, body).await;
        let endpoint = endpoint(&format!("{url}/token?key=s3cret")).unwrap();
        let error = format!("{} {endpoint:?}", endpoint.token().await.unwrap_err());
        assert!(
            error.contains(expected) && error.contains(&url) && !error.contains("s3cret"),
            "{error}"
        );
        assert_eq!(requests.lock().len(), 1);
    }
    assert!(
        endpoint("http://login.example/token")
            .unwrap_err()
            .contains("clear text")
    );
    assert!(endpoint("login.example").unwrap_err().contains("is not a URL"));
}

/// The signatures are those that `aws-msk-iam-sasl-signer-python` 1.0.2 makes for these made-up keys.
#[test]
fn a_token_for_msk_has_the_signature_of_aws_own_signer() {
    for (session_token, signature) in [
        (
            None,
            "a99e6aab8303d5020a3b134af90dc03cd90aa095684f8f17378148b59af5e898",
        ),
        (
            Some("made/up+session=token"),
            "1a3362a832c7e22deceb4c65edf3e0ce8a74b57d87e4b90db3d8c6046bf3cdd5",
        ),
    ] {
        let credentials = AwsCredentials {
            access_key_id: "MADEUPKEYID".to_owned(),
            secret_access_key: Secret::new("made/up+secret"),
            session_token: session_token.map(Secret::new),
        };
        let url = msk::signed_url("eu-west-1", &credentials, "2026-12-26T08:26:40Z".parse().unwrap());
        assert!(
            url.starts_with("https://kafka.eu-west-1.amazonaws.com/?Action=kafka-cluster%3AConnect&"),
            "{url}"
        );
        assert!(
            url.contains(&format!("&X-Amz-Signature={signature}&User-Agent=tidemark%2F")),
            "{url}"
        );
    }
}

#[test]
fn only_the_brokers_of_msk_tell_a_region() {
    for (address, region) in [
        ("b-1.a.b.c2.kafka.eu-west-1.amazonaws.com:9098", Some("eu-west-1")),
        (
            "boot-a.c1.kafka-serverless.cn-north-1.amazonaws.com.cn:9098",
            Some("cn-north-1"),
        ),
        ("a.eu-west-1.compute.amazonaws.com:9098", None),
        ("kafka.s3-eu-west-1.amazonaws.com:443", None),
        ("b-1.kafka.eu-west-1.amazonaws.com.example:9098", None),
    ] {
        assert_eq!(msk_region(address), region, "{address}");
    }
}

async fn key_id(environment: &[(&str, &str)]) -> Result<String, String> {
    let environment = environment.iter().chain(&[("AWS_EC2_METADATA_DISABLED", "true")]);
    let identity = AwsIdentity {
        environment: environment
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
            .collect(),
        ..AwsIdentity::default()
    };
    Ok(identity.credentials("eu-west-1").await?.0.access_key_id)
}

#[tokio::test]
async fn aws_credentials_come_from_where_the_environment_says() {
    let home = tempfile::tempdir().unwrap();
    let file = |name: &str, content: &str| {
        std::fs::write(home.path().join(name), content).unwrap();
        home.path().join(name).display().to_string()
    };
    let keys = file(
        "credentials",
        "[default]\naws_access_key_id = OFFILE\r\naws_secret_access_key=x\n[other]\naws_access_key_id=NO\n",
    );
    let config = file(
        "config",
        "[profile admin]\nrole_arn=arn:admin\nexternal_id=e1\nsource_profile=default\n[profile sso]\nsso_session=x\n",
    );
    let token = file("token", "web t0ken\n");
    let assumed =
        "<Credentials><AccessKeyId>OFSTS</AccessKeyId><SecretAccessKey>x</SecretAccessKey></Credentials>";
    let (sts, to_sts) = server(200, assumed).await;
    let (container, to_container) = server(
        200,
        r#"{"AccessKeyId": "OFPOD", "SecretAccessKey": "x", "Token": "y"}"#,
    )
    .await;
    let with = async |more: &[(&str, &str)]| {
        let files = [
            ("AWS_SHARED_CREDENTIALS_FILE", keys.as_str()),
            ("AWS_CONFIG_FILE", &config),
            ("AWS_ENDPOINT_URL_STS", &sts),
        ];
        key_id(&[&files, more].concat()).await
    };
    assert_eq!(with(&[]).await.unwrap(), "OFFILE");
    assert_eq!(
        with(&[("AWS_ACCESS_KEY_ID", "OFENV"), ("AWS_SECRET_ACCESS_KEY", "x")])
            .await
            .unwrap(),
        "OFENV"
    );
    assert_eq!(with(&[("AWS_PROFILE", "admin")]).await.unwrap(), "OFSTS");
    let web = [
        ("AWS_WEB_IDENTITY_TOKEN_FILE", token.as_str()),
        ("AWS_ROLE_ARN", "arn:web"),
    ];
    assert_eq!(with(&web).await.unwrap(), "OFSTS");
    let requests = to_sts.lock().clone();
    assert!(
        requests[0].starts_with("GET /?Action=AssumeRole&ExternalId=e1&RoleArn=arn%3Aadmin&")
            && requests[0].contains("OFFILE")
    );
    assert!(requests[1].ends_with("RoleArn=arn%3Aweb&RoleSessionName=tidemark&WebIdentityToken=web%20t0ken"));

    let pod = [
        ("AWS_CONTAINER_CREDENTIALS_FULL_URI", container.as_str()),
        ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", &token),
    ];
    assert_eq!(key_id(&pod).await.unwrap(), "OFPOD");
    assert!(to_container.lock()[0].contains("authorization: web t0ken\r\n"));

    let of_sso = with(&[("AWS_PROFILE", "sso"), pod[0]]).await.unwrap_err();
    assert!(
        of_sso.contains("profile sso has no access key") && of_sso.contains("export-credentials"),
        "{of_sso}"
    );
    assert!(
        key_id(&[])
            .await
            .unwrap_err()
            .starts_with("no AWS credentials were found; set AWS_ACCESS_KEY_ID")
    );
    let (denying, _) = server(403, "<Error><Code>AccessDenied</Code></Error>").await;
    let denied = key_id(&[web[0], web[1], ("AWS_ENDPOINT_URL_STS", &denying)])
        .await
        .unwrap_err();
    assert!(
        denied.contains("(AccessDenied) for the role arn:web") && !denied.contains("t0ken"),
        "{denied}"
    );
}
