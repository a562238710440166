//! The HTTP server of the console, and its routes.
use std::net::SocketAddr;
use std::sync::Arc;

use axum::extract::DefaultBodyLimit;
use axum::http::HeaderValue;
use axum::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, HeaderName, REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS,
};
use axum::response::Response;
use axum::routing::{get, post};
use axum::{Extension, Router, middleware};
use tidemark_net::accept::accept;
use tidemark_net::http;
use tidemark_operator::read_api;
use tokio::net::{TcpListener, TcpStream};
use tokio_util::sync::CancellationToken;

use super::access::{self, BrowserSessions, ConsoleAccess};
use super::assets;
pub use super::content::{ConsoleContent, ConsoleExtras};
use super::handlers::{Console, MAX_SANDBOX_BYTES, act, events, group, list, no_page, reason, topic};
use super::live::{self, Live};
pub use super::storage_view::CommandWords;

/// Connections at one time.
const MAX_CONNECTIONS: usize = 512;
/// A form holds a token.
const MOST_BODY_BYTES: usize = 16 << 10;

const HEADERS: [(HeaderName, &str); 4] = [
    (
        CONTENT_SECURITY_POLICY,
        "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self'; \
         form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
    ),
    (X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (REFERRER_POLICY, "no-referrer"),
    (CACHE_CONTROL, "no-store"),
];

/// Serves until `stop`.
pub async fn serve(
    listener: TcpListener,
    content: ConsoleContent,
    extras: ConsoleExtras,
    mut access: ConsoleAccess,
    stop: CancellationToken,
) {
    if let Some(engine) = &content.engine {
        content.storages.insert("", engine, &stop);
        access.control_token = Some(engine.token().clone());
    }
    let live = Live::follow(content.storages.clone(), stop.clone());
    let routes = routes(content, extras, live, Arc::new(BrowserSessions::new(access)));
    let serve = |stream: TcpStream, peer: SocketAddr| {
        let served = http::serve_connection(stream, routes.clone().layer(Extension(peer)), stop.clone());
        async move {
            if let Err(error) = served.await {
                tracing::debug!(%peer, %error, "connection to the console ended");
            }
        }
    };
    let rejected =
        |peer| tracing::debug!(%peer, "too many connections to the console; closing the new connection");
    accept(listener, MAX_CONNECTIONS, stop.clone(), serve, rejected).await;
}

fn routes(
    content: ConsoleContent,
    mut extras: ConsoleExtras,
    live: Live,
    sessions: Arc<BrowserSessions>,
) -> Router {
    let api = content.engine.clone().map(read_api::routes);
    let extra_api = std::mem::take(&mut extras.api);
    Router::new()
        .route("/", get(list))
        .route("/findings", get(list))
        .route("/disks", get(list))
        .route("/readers", get(list))
        .route("/groups/{name}", get(group))
        .route("/events", get(events))
        .route("/topics/{topic}", get(topic))
        .route("/topics/{topic}/{partition_or_what_if}", get(topic))
        .route("/reasons/{reason}", get(reason))
        .route("/live", get(live::stream).with_state(live))
        .route(
            "/sandbox",
            post(act).layer(DefaultBodyLimit::max(MAX_SANDBOX_BYTES)),
        )
        .route(
            access::SIGN_IN,
            get(access::sign_in_page)
                .post(access::sign_in)
                .with_state(Arc::clone(&sessions)),
        )
        .route(
            access::SIGN_OUT,
            post(access::sign_out).with_state(Arc::clone(&sessions)),
        )
        .route("/assets/{name}", get(assets::serve))
        .fallback(no_page)
        .layer(DefaultBodyLimit::max(MOST_BODY_BYTES))
        .with_state(Arc::new(Console::new(content, extras)))
        .merge(api.unwrap_or_default())
        .merge(extra_api)
        .layer(middleware::from_fn_with_state(sessions, access::check))
        .layer(middleware::map_response(add_headers))
}

async fn add_headers(mut response: Response) -> Response {
    for (name, value) in HEADERS {
        // An asset has its own Cache-Control.
        response
            .headers_mut()
            .entry(name)
            .or_insert(HeaderValue::from_static(value));
    }
    response
}
