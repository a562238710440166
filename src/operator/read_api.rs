//! The read-only part of the control API, for `kubectl tidemark` and pipelines: `/api/v1/…`.
//!
//! It passes on what changes nothing, and nothing else: each route here is a question. Who may ask is decided
//! by a token of its own, or by who reaches the loopback address of the pod, which takes the right
//! `pods/portforward`.
pub mod clusters;
mod storage_routes;

use std::path::PathBuf;
use std::sync::Arc;

use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::{DefaultBodyLimit, Path, Request, State};
use axum::http::header::{AUTHORIZATION, CONTENT_TYPE, WWW_AUTHENTICATE};
use axum::http::{HeaderMap, Method, StatusCode, Uri};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use axum::routing::{get, post};
use http_body_util::BodyExt as _;
use tidemark_core::contract::ProblemCode;
use tidemark_net::accept::accept;
use tidemark_net::secret::read_token;
use tidemark_net::{http, web};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use self::storage_routes::ProblemResponse;
pub use self::storage_routes::{routes_of, v1_routes_of};
use crate::backend::engine::{ControlClient, segment};

/// Connections at one time.
const MAX_CONNECTIONS: usize = 64;
/// Requests that are passed on at one time. Each holds one of the engine's connections, of which the
/// operator needs its share; a stream of events holds it without end.
const MAX_RELAYED: usize = 24;
/// The largest request: a Topic to plan.
const MAX_BODY_BYTES: usize = 4 << 20;

/// Routes below `/api`, without a check of who asks.
pub type ApiRoutes = Router;

/// What the routes share.
#[derive(Debug, Clone)]
struct ReadApi {
    engine: Arc<ControlClient>,
    permits: Arc<Semaphore>,
}

/// Serves `routes` until `stop`. Without a token file, only requests to a loopback name are answered.
pub async fn serve(
    listener: TcpListener,
    routes: Router,
    token_file: Option<PathBuf>,
    stop: CancellationToken,
) {
    let routes = routes.layer(axum::middleware::from_fn_with_state(token_file, admit));
    let serve = |stream: TcpStream, peer| {
        let served = http::serve_connection(stream, routes.clone(), stop.clone());
        async move {
            if let Err(error) = served.await {
                tracing::debug!(%peer, %error, "connection to the read-only API ended");
            }
        }
    };
    let rejected = |peer| tracing::debug!(%peer, "too many connections to the read-only API; closing the new connection");
    let connections = accept(listener, MAX_CONNECTIONS, stop.clone(), serve, rejected).await;
    connections.wait().await;
}

/// The routes without a check of who asks; the console serves them behind its own.
pub fn routes(engine: Arc<ControlClient>) -> Router {
    Router::new()
        .route("/api/v1/topics", get(question))
        .route("/api/v1/topics/{topic}", get(question).delete(plan_deletion))
        .route("/api/v1/topics/{topic}/plan", post(question))
        .route("/api/v1/topics/{topic}/readers", get(question))
        .route(
            "/api/v1/topics/{topic}/partitions/{partition}/segments",
            get(question),
        )
        .route("/api/v1/events", get(question))
        .route("/api/v1/events/history", get(question))
        .route("/api/v1/overview", get(question))
        .route("/api/v1/survey", post(question))
        .route("/api/v1/readers", get(question))
        .layer(DefaultBodyLimit::max(MAX_BODY_BYTES))
        .with_state(ReadApi {
            engine,
            permits: Arc::new(Semaphore::new(MAX_RELAYED)),
        })
}

/// Passes a question on as it is.
async fn question(State(api): State<ReadApi>, method: Method, uri: Uri, body: Bytes) -> Response {
    let path = uri.path_and_query().map_or("", |path| path.as_str());
    api.relay(method, path.strip_prefix("/api").unwrap_or(path), body)
        .await
}

/// What the deletion of a topic would do, whatever the query asks for.
async fn plan_deletion(State(api): State<ReadApi>, Path(topic): Path<String>, readers: Bytes) -> Response {
    let path = format!("/v1/topics/{}?policy=Delete&dryRun=true", segment(&topic));
    api.relay(Method::DELETE, &path, readers).await
}

impl ReadApi {
    async fn relay(&self, method: Method, path: &str, body: Bytes) -> Response {
        let Ok(permit) = Arc::clone(&self.permits).try_acquire_owned() else {
            let message = format!("{MAX_RELAYED} requests are being answered; try again\n");
            return (StatusCode::TOO_MANY_REQUESTS, message).into_response();
        };
        match self.engine.relay(method, path, body, "*/*").await {
            // Passed on, it would blame the token of the client.
            Ok(answer) if answer.status() == StatusCode::UNAUTHORIZED => {
                let message = "this server lacks the engine's control token; start it with that in --control-token-file\n";
                (StatusCode::BAD_GATEWAY, message).into_response()
            }
            Ok(answer) => {
                let (head, body) = answer.into_parts();
                let body = body.map_frame(move |frame| {
                    let _until_the_body_ends = &permit;
                    frame
                });
                let mut response = (head.status, Body::new(body)).into_response();
                if let Some(kind) = head.headers.get(CONTENT_TYPE) {
                    response.headers_mut().insert(CONTENT_TYPE, kind.clone());
                }
                response
            }
            Err(error) => (StatusCode::BAD_GATEWAY, format!("{error}\n")).into_response(),
        }
    }
}

/// A 401 as a problem document. `needed` says which token it takes, and where that is; `how_to_send` follows unless
/// the request has a token already.
pub fn unauthorized(headers: &HeaderMap, needed: &str, how_to_send: &str) -> Response {
    let detail = match headers.contains_key(AUTHORIZATION) {
        true => format!("this needs {needed}"),
        false => format!("this needs {needed}; {how_to_send}"),
    };
    let problem = ProblemResponse::new(ProblemCode::Unauthorized, detail);
    ([(WWW_AUTHENTICATE, "Bearer")], problem).into_response()
}

/// A 403 as a problem document.
pub fn forbidden(why: impl Into<String>) -> Response {
    ProblemResponse::new(ProblemCode::Policy, why).into_response()
}

async fn admit(State(token_file): State<Option<PathBuf>>, request: Request, next: Next) -> Response {
    let headers = request.headers();
    let refusal = match token_file {
        Some(file) if read_token(&file).is_ok_and(|token| web::has_token(headers, token.expose())) => None,
        Some(_) => Some(unauthorized(
            headers,
            "the token of the read-only API, in the file of the operator's --read-api-token-file",
            "name a copy of it with --control-token-file, or with --token-file for kubectl tidemark",
        )),
        None => web::foreign(headers).map(forbidden),
    };
    match refusal {
        Some(refusal) => refusal,
        None => next.run(request).await,
    }
}

#[cfg(test)]
mod tests {
    use parking_lot::Mutex;
    use tidemark_core::contract::{DeleteTopic, DeletionPolicy, TopicList};

    use super::*;

    /// An engine that notes every request, behind the read-only API; answers the address of that.
    async fn scene(token_file: Option<PathBuf>) -> (String, Arc<Mutex<Vec<String>>>) {
        let asked = Arc::new(Mutex::new(Vec::new()));
        let noted = Arc::clone(&asked);
        let engine = Router::new().fallback(move |method: Method, uri: Uri| async move {
            noted.lock().push(format!("{method} {uri}"));
            axum::Json(TopicList::default())
        });
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        tokio::spawn(async move { axum::serve(listener, engine).await });
        let engine = Arc::new(ControlClient::new(&address, None).unwrap());
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(serve(
            listener,
            routes(engine),
            token_file,
            CancellationToken::new(),
        ));
        (format!("http://{address}/api"), asked)
    }

    #[tokio::test]
    async fn questions_are_passed_on_and_changes_are_not() {
        use tidemark_core::storage::Storage as _;
        let (address, asked) = scene(None).await;
        let client = ControlClient::new(&address, None).unwrap();
        let _: TopicList = client.get("/v1/topics").await.unwrap();
        let _: TopicList = client.get("/v1/topics/a%2Fb/readers").await.unwrap();
        let delete = DeleteTopic {
            policy: Some(DeletionPolicy::Delete),
            owner: "somebody".to_owned(),
            ..DeleteTopic::default()
        };
        // The answer is none of a deletion; what counts is what was asked.
        client.delete("orders", &delete).await.unwrap_err();
        for path in [
            "/v1/retention/pass",
            "/v1/retention/clock",
            "/v1/topics/orders/readers",
        ] {
            client.post::<(), TopicList>(path, None).await.unwrap_err();
        }
        client.apply("orders", &Default::default()).await.unwrap_err();
        client.get::<TopicList>("/metrics").await.unwrap_err();
        assert_eq!(
            *asked.lock(),
            [
                "GET /v1/topics",
                "GET /v1/topics/a%2Fb/readers",
                "DELETE /v1/topics/orders?policy=Delete&dryRun=true"
            ]
        );
    }

    #[tokio::test]
    async fn a_token_is_asked_for_where_there_is_one() {
        let home = tempfile::tempdir().unwrap();
        let (right, wrong) = (home.path().join("right"), home.path().join("wrong"));
        std::fs::write(&right, "secret\n").unwrap();
        std::fs::write(&wrong, "secre").unwrap();
        let (address, _) = scene(Some(right.clone())).await;
        let ask = async |token: Option<&PathBuf>| {
            let client = ControlClient::new(&address, token.cloned()).unwrap();
            client.get::<TopicList>("/v1/topics").await
        };
        ask(Some(&right)).await.unwrap();
        for (token, words) in [
            (None, "--token-file for kubectl"),
            (Some(&wrong), "wrong is refused"),
        ] {
            let error = ask(token).await.unwrap_err();
            assert_eq!(error.code(), Some(ProblemCode::Unauthorized));
            assert!(error.to_string().contains(words), "{error}");
        }
    }
}
