//! The socket of a Kafka connection, with or without TLS.
use std::io;
use std::time::Duration;

use bytes::BufMut;
use tokio::io::Interest;
use tokio::net::TcpStream;

use crate::connection::close_reason::CloseReason;
use crate::connection::tls_session::TlsSession;

/// How long a request may go on after its client has sent further ones and closed the connection.
const CLOSE_POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(crate) struct Transport {
    pub(crate) socket: TcpStream,
    pub(crate) tls: Option<Box<TlsSession>>,
}

impl Transport {
    /// Reads without waiting. After [`io::ErrorKind::WouldBlock`] the caller waits for the socket.
    pub(crate) fn try_read(&mut self, out: &mut impl BufMut) -> io::Result<usize> {
        match &mut self.tls {
            None => self.socket.try_read_buf(out),
            Some(tls) => tls.try_read(&self.socket, out),
        }
    }

    /// Waits for `work`, unless the peer closes the connection first.
    pub(crate) async fn unless_closed<T>(
        &mut self,
        work: impl Future<Output = Result<T, CloseReason>>,
    ) -> Result<T, CloseReason> {
        tokio::select! {
            biased;
            done = work => done,
            reason = self.closed_by_peer() => Err(reason),
        }
    }

    /// Waits for the disk, unless the peer is gone. A client that has only closed its own direction may still want its answers, and
    /// gets them unless the disk stalls.
    pub(crate) async fn unless_gone<T>(&mut self, work: impl Future<Output = T>) -> Result<T, CloseReason> {
        let gone = async {
            tokio::time::sleep(CLOSE_POLL_INTERVAL).await;
            self.closed_by_peer().await
        };
        tokio::select! {
            biased;
            done = work => Ok(done),
            _ = gone => Err(CloseReason::Stalled),
        }
    }

    async fn closed_by_peer(&mut self) -> CloseReason {
        let has_more = match &mut self.tls {
            None => self.socket.peek(&mut [0]).await.map(|size| size > 0),
            Some(tls) => tls.has_more(&self.socket).await,
        };
        match has_more {
            Ok(false) => CloseReason::Closed,
            Ok(true) => self.closed_behind_requests().await,
            Err(error) => CloseReason::Io(error),
        }
    }

    /// With unread requests the socket is ready all the time, so its end cannot be waited for.
    async fn closed_behind_requests(&self) -> CloseReason {
        loop {
            tokio::time::sleep(CLOSE_POLL_INTERVAL).await;
            match self.socket.ready(Interest::READABLE).await {
                Ok(ready) if ready.is_read_closed() => return CloseReason::Closed,
                Ok(_) => {}
                Err(error) => return CloseReason::Io(error),
            }
        }
    }
}

impl Drop for Transport {
    fn drop(&mut self) {
        if let Some(tls) = &mut self.tls {
            tls.close(&self.socket);
        }
    }
}
