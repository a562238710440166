//! Credentials are given explicitly, and every server is the test's own, on loopback. That includes the instance's
//! metadata, wherever its look-up is not off.
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

use super::*;
use crate::Connector;
use crate::connection::BrokerConnection;

/// A server that responds to each request with `status` and `body`; returns its URL and the requests.
async fn server(status: u16, body: &'static str) -> (String, Arc<Mutex<Vec<String>>>) {
    server_after(&[], status, body).await
}

/// A server, whose first responses have the statuses of `failures`.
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
            let request = String::from_utf8(request).unwrap();
            // The instance's metadata first names its role, and says how long its own token lasts.
            let body = if request.contains("/security-credentials/ ") {
                "role"
            } else {
                body
            };
            received.lock().push(request);
            let response = format!(
                "HTTP/1.1 {status} x\r\nconnection: close\r\nx-aws-ec2-metadata-token-ttl-seconds: 600\r\n\
                 content-length: {}\r\n\r\n{body}",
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
    let mut connector = Connector::new([&advertised]);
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
        let now = "2026-12-26T08:26:40Z"
            .parse::<Timestamp>()
            .unwrap()
            .try_into()
            .unwrap();
        let url = msk::signed_url("eu-west-1", (&credentials).into(), now).unwrap();
        assert!(
            url.starts_with("https://kafka.eu-west-1.amazonaws.com/?Action=kafka-cluster%3AConnect&"),
            "{url}"
        );
        assert!(
            url.contains(&format!("&X-Amz-Signature={signature}&"))
                && url.contains("&User-Agent=tidemark%2F"),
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

/// Set in the process of [`look_up`], to the value of `awsProfileName`.
const LOOKS_UP: &str = "TEST_AWS_PROFILE_NAME";

/// The region and the key id, or the error. AWS's providers read the environment of the process, so the test runs
/// once more in a process with only these variables.
async fn look_up(environment: &[(&str, &str)]) -> String {
    let mut child = std::process::Command::new(std::env::current_exe().unwrap());
    child
        .args([
            "--nocapture",
            "aws_credentials_come_from_where_the_environment_says",
        ])
        .env_clear()
        .envs([
            (LOOKS_UP, ""),
            ("AWS_EC2_METADATA_DISABLED", "true"),
            ("HOME", "/nonexistent"),
        ])
        .envs(environment.iter().copied());
    let output = tokio::task::spawn_blocking(move || child.output()).await;
    String::from_utf8(output.unwrap().unwrap().stderr).unwrap()
}

fn assumed(action: &str) -> &'static str {
    format!(
        "<{action}Response><{action}Result><Credentials><AccessKeyId>OFSTS</AccessKeyId>\
         <SecretAccessKey>x</SecretAccessKey><SessionToken>y</SessionToken><Expiration>2100-01-01T00:00:00Z</Expiration>\
         </Credentials></{action}Result></{action}Response>"
    )
    .leak()
}

#[tokio::test]
async fn aws_credentials_come_from_where_the_environment_says() {
    if let Ok(profile) = std::env::var(LOOKS_UP) {
        let identity = AwsIdentity {
            profile: Some(profile).filter(|name| !name.is_empty()),
            ..AwsIdentity::default()
        };
        let found = identity.credentials("eu-west-1").await;
        let found = found.map_or_else(|error| error, |(key, _)| key.access_key_id().to_owned());
        let region = identity.region().map(|region| region + " ").unwrap_or_default();
        return std::io::Write::write_all(&mut std::io::stderr(), (region + &found).as_bytes()).unwrap();
    }
    let home = tempfile::tempdir().unwrap();
    let file = |name: &str, content: &str| {
        std::fs::write(home.path().join(name), content).unwrap();
        home.path().join(name).display().to_string()
    };
    let keys = file(
        "credentials",
        "[default]\naws_access_key_id = OFFILE\r\naws_secret_access_key=x\n\
         [other]\naws_access_key_id=OFOTHER\naws_secret_access_key=x\nregion=eu-north-1\n",
    );
    let config = file(
        "config",
        "[profile admin]\nrole_arn=arn:admin\nexternal_id=e1\nsource_profile=default\n\
         [profile program]\ncredential_process=true\n",
    );
    let token = file("token", "t0ken");
    let key = |id: &str| {
        let expiry = r#""Expiration": "2100-01-01T00:00:00Z""#;
        &*format!(
            r#"{{"Code": "Success", "AccessKeyId": "{id}", "SecretAccessKey": "x", "Token": "y", {expiry}}}"#
        )
        .leak()
    };
    let (instance, _) = server(200, key("OFINSTANCE")).await;
    let (container, to_container) = server(200, key("OFPOD")).await;
    let (web_sts, to_web_sts) = server(200, assumed("AssumeRoleWithWebIdentity")).await;
    let (sts, to_sts) = server(200, assumed("AssumeRole")).await;
    let (denying, _) = server(
        403,
        "<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>",
    )
    .await;

    // Each source is preferred to those before it.
    let mut environment = Vec::new();
    assert!(
        look_up(&environment)
            .await
            .starts_with("no AWS credentials were found; set AWS_ACCESS_KEY_ID")
    );
    let sources: [(&[(&str, &str)], &str); 5] = [
        (
            &[
                ("AWS_EC2_METADATA_SERVICE_ENDPOINT", &instance),
                ("AWS_EC2_METADATA_DISABLED", "false"),
            ],
            "OFINSTANCE",
        ),
        (
            &[
                ("AWS_CONTAINER_CREDENTIALS_FULL_URI", &container),
                ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", &token),
            ],
            "OFPOD",
        ),
        (
            &[
                ("AWS_SHARED_CREDENTIALS_FILE", &keys),
                ("AWS_CONFIG_FILE", &config),
            ],
            "OFFILE",
        ),
        (
            &[
                ("AWS_WEB_IDENTITY_TOKEN_FILE", &token),
                ("AWS_ROLE_ARN", "arn:web"),
                ("AWS_ENDPOINT_URL_STS", &web_sts),
            ],
            "OFSTS",
        ),
        (
            &[("AWS_ACCESS_KEY_ID", "OFENV"), ("AWS_SECRET_ACCESS_KEY", "x")],
            "OFENV",
        ),
    ];
    for (variables, expected) in sources {
        environment.extend(variables);
        assert_eq!(look_up(&environment).await, expected);
    }
    assert!(to_container.lock()[0].contains("authorization: t0ken\r\n"));
    assert!(to_web_sts.lock()[0].contains("WebIdentityToken=t0ken"));

    // With the first so many sources, and further variables.
    let with = async |count: usize, more: &[(&str, &str)]| {
        let mut environment = Vec::from_iter(
            sources[..count]
                .iter()
                .flat_map(|(variables, _)| *variables)
                .copied(),
        );
        environment.extend(more);
        look_up(&environment).await
    };
    assert_eq!(with(5, &[(LOOKS_UP, "other")]).await, "eu-north-1 OFOTHER");
    assert_eq!(
        with(5, &[("AWS_PROFILE", "other"), ("AWS_REGION", "us-east-2")]).await,
        "us-east-2 OFENV"
    );
    assert_eq!(
        with(3, &[("AWS_PROFILE", "admin"), ("AWS_ENDPOINT_URL_STS", &sts)]).await,
        "OFSTS"
    );
    let request = to_sts.lock()[0].clone();
    assert!(
        request.contains("ExternalId=e1") && request.contains("Credential=OFFILE/"),
        "{request}"
    );

    // The identity of the container or the machine never stands in.
    for profile in ["missing", "program"] {
        let error = with(3, &[("AWS_PROFILE", profile)]).await;
        assert!(error.contains("export-credentials"), "{error}");
    }
    // This address reaches the same server, and is no name of loopback.
    let (unprotected, requests) = (web_sts.replace("127.0.0.1", "0.0.0.0"), to_web_sts.lock().len());
    let plain = [("AWS_ENDPOINT_URL", &*unprotected)];
    let of_role = with(3, &[plain[0], ("AWS_PROFILE", "admin")]).await;
    let of_web = with(
        3,
        &[
            plain[0],
            ("AWS_WEB_IDENTITY_TOKEN_FILE", &token),
            ("AWS_ROLE_ARN", "arn:web"),
        ],
    )
    .await;
    assert!(
        of_role.contains("needs https") && of_web.contains("needs https"),
        "{of_role}\n{of_web}"
    );
    assert_eq!(to_web_sts.lock().len(), requests);

    let denied = with(4, &[("AWS_ENDPOINT_URL_STS", &denying)]).await;
    assert!(
        denied.contains("(AccessDenied)") && !denied.contains("t0ken"),
        "{denied}"
    );
}
