//! The accept loop that all listeners share.
use std::io;
use std::net::SocketAddr;
use std::os::fd::AsFd as _;
use std::sync::Arc;
use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::connection_limit::ConnectionLimit;
use crate::http::WRITE_STALL;

/// How long to wait after an accept that failed for lack of descriptors or memory.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// Accepts HTTP connections until `stop` and serves each in a task of its own. Connections beyond
/// `max_connections` are closed at once, so that the others continue to be served; `rejected` is called for
/// each. Returns the tasks that are still running.
pub async fn accept<F>(
    listener: TcpListener,
    max_connections: usize,
    stop: CancellationToken,
    serve: impl Fn(TcpStream, SocketAddr) -> F,
    rejected: impl Fn(SocketAddr),
) -> TaskTracker
where
    F: Future<Output = ()> + Send + 'static,
{
    let serve = |stream: TcpStream, peer| {
        if let Err(error) = tidemark_platform::set_delivery_timeout(stream.as_fd(), WRITE_STALL) {
            tracing::debug!(%peer, %error, "cannot set the write timeout of a connection");
        }
        serve(stream, peer)
    };
    accept_within(
        listener,
        ConnectionLimit::new(max_connections),
        stop,
        serve,
        rejected,
    )
    .await
}

/// [`accept`] with a limit that several listeners may share.
pub async fn accept_within<F: Future<Output = ()> + Send + 'static>(
    listener: TcpListener,
    limit: Arc<ConnectionLimit>,
    stop: CancellationToken,
    serve: impl Fn(TcpStream, SocketAddr) -> F,
    rejected: impl Fn(SocketAddr),
) -> TaskTracker {
    let connections = TaskTracker::new();
    while let Some(accepted) = stop.run_until_cancelled(listener.accept()).await {
        match accepted {
            Ok((stream, peer)) => match limit.try_acquire(peer.ip()) {
                Some(permit) => {
                    let served = serve(stream, peer);
                    connections.spawn(async move {
                        served.await;
                        drop(permit);
                    });
                }
                None => rejected(peer),
            },
            Err(error) if is_of_the_peer(&error) => {}
            Err(error) => {
                tracing::warn!(%error, address = ?listener.local_addr().ok(), "cannot accept a connection");
                tokio::time::sleep(RETRY_DELAY).await;
            }
        }
    }
    connections.close();
    connections
}

/// Whether an accept failed because of the connection that was to be accepted.
fn is_of_the_peer(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::ConnectionAborted | io::ErrorKind::ConnectionReset | io::ErrorKind::Interrupted
    )
}
