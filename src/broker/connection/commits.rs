//! OffsetCommit requests that have arrived together are begun together, so that they share a flush. Only the bytes that
//! one read has brought count as that, and no request that needs a charge.
use std::time::Instant;

use futures::future::{BoxFuture, MaybeDone, maybe_done};

use super::Connection;
use super::close_reason::CloseReason;
use super::response_writer::EncodedResponse;
use crate::broker::Broker;
use crate::registry::ResponseFrame;

/// The most commits of one connection that wait for a flush.
const MAX_BEGUN: usize = 128;

pub(super) struct BegunCommit {
    response: MaybeDone<BoxFuture<'static, ResponseFrame>>,
    received: Instant,
}

impl<S: Broker> Connection<S> {
    /// Begins a commit, and answers all that are begun unless another one `has_next`.
    pub(super) async fn begin_commit(
        &mut self,
        response: BoxFuture<'static, ResponseFrame>,
        received: Instant,
        has_next: bool,
    ) -> Result<(), CloseReason> {
        let mut response = maybe_done(response);
        // The first poll queues its records, so they are written in the order of the requests.
        let _ = futures::poll!(&mut response);
        self.commits.push(BegunCommit { response, received });
        if has_next && self.commits.len() < MAX_BEGUN {
            return Ok(());
        }
        self.answer_commits().await
    }

    pub(super) async fn answer_commits(&mut self) -> Result<(), CloseReason> {
        if self.commits.is_empty() {
            return Ok(());
        }
        Box::pin(async {
            for BegunCommit {
                mut response,
                received,
            } in std::mem::take(&mut self.commits)
            {
                self.transport.unless_gone(&mut response).await?;
                let frame = std::pin::Pin::new(&mut response)
                    .take_output()
                    .ok_or(CloseReason::NoAnswer)?;
                let response = EncodedResponse::whole(frame?);
                let (metrics, seconds) = (self.server.service.metrics(), received.elapsed().as_secs_f64());
                metrics.request("OffsetCommit", seconds, response.failed);
                if !self.writer.defer(&response) {
                    self.write(response).await?;
                }
            }
            self.write(EncodedResponse::none()).await
        })
        .await
    }
}
