//! The Kafka listeners.
//!
//! When the server stops, current requests finish and waiting fetches are answered early; connections that
//! are still busy after the drain time are closed.
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tidemark_net::accept::accept_within;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::apis;
use crate::authentication::authentication_log::TLS;
use crate::authentication::sasl::authenticator::Authenticator;
use crate::authentication::sasl::mechanism::Mechanism;
use crate::broker::Broker;
use crate::connection::Connection;
use crate::connection::close_reason::CloseReason;
use crate::group_coordinator::GroupCoordinator as _;
use crate::limits::Limits;
use crate::registry::ApiTable;
pub use crate::server::ListenerSecurity;
use crate::server::Server;

/// Numbers the connections of this process.
static NEXT_CONNECTION: AtomicU64 = AtomicU64::new(1);

/// How long a connection is idle before the kernel checks whether the peer still exists.
const KEEP_ALIVE: Duration = Duration::from_secs(60);

/// A socket, and how its connections are served.
#[derive(Debug)]
pub struct KafkaListener<S> {
    pub socket: TcpListener,
    /// Advertises the address of this listener.
    pub service: Arc<S>,
    pub security: ListenerSecurity,
}

/// Serves `listeners` until `stop`, then drains. `limits` hold for all of them together.
pub async fn serve<S: Broker>(listeners: Vec<KafkaListener<S>>, limits: Limits, stop: CancellationToken) {
    let Some(first) = listeners.first() else {
        return;
    };
    let shared = Server::new(
        Arc::clone(&first.service),
        ApiTable::new(apis::all::<S>()),
        limits,
        stop,
    );
    let mut tasks = JoinSet::new();
    for listener in listeners {
        tasks.spawn(serve_listener(
            listener.socket,
            shared.for_listener(listener.service, listener.security),
        ));
    }
    tasks.join_all().await;
}

async fn serve_listener<S: Broker>(socket: TcpListener, server: Arc<Server<S>>) {
    let ListenerSecurity { tls, sasl } = &server.security;
    let mechanisms = sasl
        .iter()
        .flat_map(Authenticator::mechanisms)
        .map(Mechanism::name);
    for mechanism in mechanisms.chain(tls.is_some().then_some(TLS)) {
        server.authentications.begin_counting(mechanism);
    }
    let serve = |stream, peer| serve_connection(Arc::clone(&server), stream, peer);
    let rejected = |peer| {
        server.service.metrics().connections_refused.inc();
        tracing::debug!(%peer, "too many connections, in total or from one address; closing the new connection");
    };
    let (limit, stop) = (Arc::clone(&server.connections), server.stop.clone());
    let connections = accept_within(socket, limit, stop, serve, rejected).await;
    if tokio::time::timeout(server.limits.drain, connections.wait())
        .await
        .is_err()
    {
        tracing::warn!(
            left = connections.len(),
            "connections that are busy after the drain time are closed"
        );
        server.cut.cancel();
    }
}

async fn serve_connection<S: Broker>(server: Arc<Server<S>>, stream: TcpStream, peer: SocketAddr) {
    if let Err(error) = prepare(&stream) {
        tracing::debug!(%peer, %error, "cannot set options on the socket");
        return;
    }
    server.service.metrics().connections.inc();
    let id = NEXT_CONNECTION.fetch_add(1, Ordering::Relaxed);
    let mut connection = Connection::new(Arc::clone(&server), stream, peer, id);
    let ended = tokio::select! {
        biased;
        ended = connection.run() => ended,
        () = server.cut.cancelled() => CloseReason::Stopping,
    };
    tracing::debug!(%peer, connection = id, %ended, "connection closed");
    server.service.groups().disconnected(connection.client());
    server.service.metrics().connections.dec();
}

fn prepare(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    rustix::net::sockopt::set_socket_keepalive(stream, true)?;
    rustix::net::sockopt::set_tcp_keepidle(stream, KEEP_ALIVE)?;
    Ok(())
}

#[cfg(test)]
mod tests;
