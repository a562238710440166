//! One HTTP/1.1 connection of a listener, encrypted or not.
use std::io;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, HttpBody as _};
use futures::{StreamExt as _, stream};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::{Service as _, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_io_timeout::TimeoutWriter;
use tokio_util::sync::CancellationToken;

/// The limit of a request head, which is read before any token is checked. `hyper` compares after each read,
/// so its buffer stays below four times this.
const HEAD_BYTES: usize = 32 << 10;
/// How long a connection may be without a whole request head, from its begin or from its last answer on.
pub(crate) const HEAD_TIME: Duration = Duration::from_secs(10);
/// How long the body of a request may take after its head.
const BODY_TIME: Duration = Duration::from_secs(10);
/// How long a client may leave a response unread before its connection is closed.
pub(crate) const WRITE_STALL: Duration = Duration::from_secs(60);
/// How long a stop waits for the request under way.
const DRAIN_TIME: Duration = Duration::from_secs(10);

/// Serves a connection to its end; after `stop` only the request under way.
///
/// # Errors
/// When the connection fails.
pub async fn serve_connection(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    routes: Router,
    stop: CancellationToken,
) -> io::Result<()> {
    let routes = TowerToHyperService::new(routes);
    let service = service_fn(move |request: http::Request<Incoming>| routes.call(request.map(with_deadline)));
    let mut stream = TimeoutWriter::new(stream);
    stream.set_timeout(Some(WRITE_STALL));
    let mut connection = std::pin::pin!(
        http1::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(HEAD_TIME)
            .max_buf_size(HEAD_BYTES)
            .serve_connection(TokioIo::new(Box::pin(stream)), service)
    );
    let served = tokio::select! {
        served = connection.as_mut() => served,
        () = stop.cancelled() => {
            connection.as_mut().graceful_shutdown();
            tokio::time::timeout(DRAIN_TIME, connection).await?
        }
    };
    served.map_err(io::Error::other)
}

fn with_deadline(body: Incoming) -> Body {
    if body.is_end_stream() {
        return Body::empty();
    }
    let deadline = tokio::time::Instant::now() + BODY_TIME;
    let chunks = Body::new(body).into_data_stream();
    Body::from_stream(stream::try_unfold(chunks, move |mut chunks| async move {
        let late = |_| axum::Error::new(format!("the body did not arrive within {BODY_TIME:?}"));
        let chunk = tokio::time::timeout_at(deadline, chunks.next())
            .await
            .map_err(late)?;
        Ok::<_, axum::Error>(chunk.transpose()?.map(|chunk| (chunk, chunks)))
    }))
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt as _;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_client_that_does_not_read_is_disconnected() {
        let (mut client, server) = tokio::io::duplex(1 << 10);
        let routes = Router::new().fallback(async || "x".repeat(1 << 20));
        client.write_all(b"GET / HTTP/1.1\r\n\r\n").await.unwrap();
        let mut served = std::pin::pin!(serve_connection(server, routes, CancellationToken::new()));
        let early = tokio::time::timeout(WRITE_STALL / 2, &mut served).await;
        assert!(early.is_err(), "{early:?}");
        let late = tokio::time::timeout(WRITE_STALL, served).await;
        assert!(matches!(late, Ok(Err(_))), "{late:?}");
    }
}
