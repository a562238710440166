//! The connections of the control API: how many there may be, and which of them must be encrypted.
use std::io;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use tidemark_net::accept::accept;
use tidemark_net::http;
use tidemark_net::tls::server_tls::ServerTls;
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;

use super::problem::Failure;

const MAX_CONNECTIONS: usize = 128;

/// How long a connection may take for its first byte, and again for its TLS handshake.
const HANDSHAKE_TIME: Duration = Duration::from_secs(10);

/// The first byte of TLS (RFC 8446, 5.1); no HTTP request begins with it.
const HANDSHAKE_RECORD: u8 = 22;

/// How the control API is encrypted. Its own machine may always use plain HTTP: probes and an operator in
/// the same pod connect to an address that the certificate does not name.
#[derive(Debug, Clone)]
pub struct Encryption {
    pub tls: Option<Arc<ServerTls>>,
    /// Whether other addresses must use it.
    pub is_required: bool,
}

/// Serves until `stop`, then lets the requests under way finish.
pub async fn serve(listener: TcpListener, routes: Router, encryption: Encryption, stop: CancellationToken) {
    let serve = |stream: TcpStream, peer| {
        let served = serve_connection(stream, routes.clone(), encryption.clone(), stop.clone());
        async move {
            if let Err(error) = served.await {
                tracing::debug!(%peer, %error, "connection to the control API ended");
            }
        }
    };
    let rejected =
        |peer| tracing::debug!(%peer, "too many connections to the control API; closing the new connection");
    let connections = accept(listener, MAX_CONNECTIONS, stop.clone(), serve, rejected).await;
    connections.wait().await;
}

async fn serve_connection(
    stream: TcpStream,
    mut routes: Router,
    encryption: Encryption,
    stop: CancellationToken,
) -> io::Result<()> {
    stream.set_nodelay(true)?;
    if let Some(tls) = encryption.tls {
        let mut first = [0];
        in_time(&stop, stream.peek(&mut first)).await?;
        if first == [HANDSHAKE_RECORD] {
            let stream = in_time(&stop, TlsAcceptor::from(tls.one_way()).accept(stream)).await?;
            return http::serve_connection(stream, routes, stop).await;
        }
    }
    if encryption.is_required && stream.peer_addr()?.ip() != stream.local_addr()?.ip() {
        routes = Router::new()
            .fallback(async || Failure::forbidden("this control API requires TLS: use https://"));
    }
    http::serve_connection(stream, routes, stop).await
}

async fn in_time<T>(stop: &CancellationToken, work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    let done = tokio::time::timeout(HANDSHAKE_TIME, stop.run_until_cancelled(work)).await?;
    done.ok_or(io::ErrorKind::Interrupted)?
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;

    /// The response to a request whose handler goes on for `work` after the listener is stopped.
    async fn stopped_during(work: Duration) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let stop = CancellationToken::new();
        let stopping = stop.clone();
        let routes = Router::new().fallback(move || async move {
            // Not earlier: paused time jumps ahead while a socket is awaited.
            tokio::time::pause();
            stopping.cancel();
            tokio::time::sleep(work).await;
            "done"
        });
        let encryption = Encryption {
            tls: None,
            is_required: false,
        };
        client
            .write_all(b"GET / HTTP/1.1\r\nhost: test\r\n\r\n")
            .await
            .unwrap();
        serve(listener, routes, encryption, stop).await;
        let mut response = String::new();
        client.read_to_string(&mut response).await.unwrap();
        response
    }

    #[tokio::test]
    async fn a_stop_waits_for_a_short_request() {
        let response = stopped_during(Duration::from_secs(1)).await;
        assert!(response.ends_with("done"), "{response}");
    }

    #[tokio::test]
    async fn a_stop_closes_a_connection_whose_request_hangs() {
        assert_eq!(stopped_during(Duration::from_secs(3_600)).await, "");
    }
}
