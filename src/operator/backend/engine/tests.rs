use std::sync::Arc;

use axum::Router;
use axum::http::HeaderMap;
use axum::response::IntoResponse;
use axum::routing::get;

use super::*;

async fn serve(router: Router) -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("binds");
    let address = listener.local_addr().expect("bound").to_string();
    tokio::spawn(async move { axum::serve(listener, router).await });
    address
}

#[tokio::test]
async fn answers_refusals_and_silence_are_distinguished() {
    let problem =
        r#"{"type":"about:blank","title":"t","status":404,"detail":"no topic x","code":"topicNotFound"}"#;
    let router = Router::new()
        .route(
            "/v1/topics/x",
            get(move || async move { (StatusCode::NOT_FOUND, problem).into_response() }),
        )
        .route(
            "/v1/topics/y",
            get(|| async { (StatusCode::BAD_GATEWAY, "a proxy").into_response() }),
        )
        .route("/v1/topics/z", get(|| async { "not json" }))
        .route("/v1/topics/slow", get(std::future::pending::<&'static str>));
    let address = serve(router).await;
    let client = ControlClient::new(&address, None).expect("client");
    let client = client.with_deadline(Duration::from_secs(240));
    assert!(
        client
            .observe("x")
            .await
            .expect("not found is an answer")
            .is_none()
    );
    assert!(
        matches!(client.observe("y").await, Err(StorageError::Unreachable(text)) if text.contains("502"))
    );
    assert!(matches!(
        client.observe("z").await,
        Err(StorageError::InvalidAnswer(_))
    ));
    let hasty = ControlClient::new(&address, None).expect("client");
    let hasty = hasty.with_deadline(Duration::from_millis(300));
    assert!(matches!(
        hasty.observe("slow").await,
        Err(StorageError::Unreachable(_))
    ));
    let nobody = ControlClient::new("127.0.0.1:1", None).expect("client");
    assert!(matches!(
        nobody.observe("x").await,
        Err(StorageError::Unreachable(_))
    ));
    assert!(ControlClient::new("ftp://x", None).is_err());
    assert!(ControlClient::new("", None).is_err());
}

#[tokio::test]
async fn the_token_is_read_anew_for_each_call() {
    let seen = Arc::new(parking_lot::Mutex::new(Vec::new()));
    let heard = Arc::clone(&seen);
    let router = Router::new().route(
        "/v1/topics",
        get(move |headers: HeaderMap| async move {
            let token = headers
                .get("authorization")
                .and_then(|value| value.to_str().ok())
                .unwrap_or_default();
            heard.lock().push(token.to_owned());
            r#"{"topics":[]}"#
        }),
    );
    let file = tempfile::NamedTempFile::new().expect("file");
    let client = ControlClient::new(&serve(router).await, Some(file.path().to_owned())).expect("client");
    for token in ["one\n", "two\n"] {
        std::fs::write(file.path(), token).expect("writes");
        client
            .get::<serde_json::Value>("/v1/topics")
            .await
            .expect("lists");
    }
    assert_eq!(*seen.lock(), ["Bearer one", "Bearer two"]);
}

#[tokio::test]
async fn events_are_read_across_chunks_and_comments() {
    let router = Router::new().route(
        "/v1/events",
        get(|| async {
            let event = r#"{"sequence":7,"atMs":1,"kind":"Resumed","topic":"orders","message":"m"}"#;
            let (head, tail) = event.split_at(20);
            let chunks = [
                ": hello\n\n".to_owned(),
                format!("event: x\r\ndata: {head}"),
                format!("{tail}\n"),
                "\n".to_owned(),
            ];
            let body = stream::iter(chunks.map(Ok::<_, std::convert::Infallible>));
            axum::body::Body::from_stream(body)
        }),
    );
    let client = ControlClient::new(&serve(router).await, None).expect("client");
    let events: Vec<_> = client.watch().await.expect("a stream").collect().await;
    assert_eq!(events.len(), 1);
    assert_eq!(events[0].as_ref().expect("an event").sequence, 7);
}

#[test]
fn no_name_becomes_another_path() {
    assert_eq!(segment("My_Topic-x").to_string(), "My_Topic-x");
    assert_eq!(segment("..").to_string(), "%2E%2E");
    assert_eq!(segment("a/b?c").to_string(), "a%2Fb%3Fc");
}

/// However many topics there are, an engine that hangs is waited for once, and then for one of them at a
/// time.
#[tokio::test]
async fn an_engine_that_hangs_holds_up_one_call_and_not_one_for_each_topic() {
    use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
    let (asked, hangs) = (Arc::new(AtomicUsize::new(0)), Arc::new(AtomicBool::new(true)));
    let (counted, hanging) = (Arc::clone(&asked), Arc::clone(&hangs));
    let topic = get(move || async move {
        counted.fetch_add(1, Ordering::SeqCst);
        if hanging.load(Ordering::SeqCst) {
            std::future::pending::<()>().await;
        }
        (StatusCode::BAD_GATEWAY, "it answers").into_response()
    });
    let silent = get(std::future::pending::<&'static str>);
    let router = Router::new()
        .route("/v1/topics/{topic}", topic)
        .route("/v1/events", silent);
    let client = ControlClient::new(&serve(router).await, None).expect("client");
    let client = client.with_deadline(Duration::from_millis(300));
    assert!(client.watch().await.is_err());
    let began = Instant::now();
    for topic in 0..10_000 {
        let late = client.observe(&format!("t{topic}")).await;
        assert!(matches!(late, Err(StorageError::Unreachable(_))));
    }
    let most = 1 + began.elapsed().div_duration_f64(HANGS_FOR) as usize;
    assert!(asked.load(Ordering::SeqCst) <= most, "{asked:?} of {most}");
    hangs.store(false, Ordering::SeqCst);
    while !matches!(client.observe("t").await, Err(StorageError::Unreachable(text)) if text.contains("502")) {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

#[tokio::test]
async fn a_missing_route_asks_for_an_upgrade_of_the_server() {
    let problem = |code: &'static str| {
        let problem = serde_json::json!({"type": "about:blank", "title": "t", "status": 404, "detail": "d", "code": code});
        get(move || async move { (StatusCode::NOT_FOUND, problem.to_string()) })
    };
    let router = Router::new()
        .route("/of-an-engine", problem("routeNotFound"))
        .route("/topic", problem("topicNotFound"));
    let client = ControlClient::new(&serve(router).await, None).expect("client");
    for (path, is_missing) in [
        ("/of-an-engine", true),
        ("/of-an-operator", true),
        ("/topic", false),
    ] {
        let error = client.get::<()>(path).await.expect_err("no answer").to_string();
        assert_eq!(error.contains("upgrade the server"), is_missing, "{error}");
    }
}
