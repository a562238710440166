//! Answering Produce requests as their flushes end, while the connection goes on reading.
//!
//! Every wait for a further request [sends](Connection::acknowledging) the responses that become ready. It does so
//! without waiting for the socket, so that a timeout can end it at any moment.
use std::future::poll_fn;
use std::pin::pin;
use std::task::{Context, Poll};

use futures::future::poll_immediate;

use super::Connection;
use super::backlog::{Backlog, Unanswered};
use super::close_reason::CloseReason;
use super::response_writer::EncodedResponse;
use crate::broker::Broker;
use crate::produce;

impl<S: Broker> Connection<S> {
    /// Waits for `work`, and meanwhile sends the responses that become ready. The work is completed even if they
    /// cannot be sent.
    pub(super) async fn acknowledging<T>(&mut self, work: impl Future<Output = T>) -> Result<T, CloseReason> {
        let (mut work, mut sent) = (pin!(work), Ok(()));
        let done = poll_fn(|context| {
            let done = work.as_mut().poll(context);
            if done.is_pending() && sent.is_ok() {
                sent = self.send_ready(context);
            }
            done
        });
        let done = done.await;
        sent.map(|()| done)
    }

    /// Waits until the socket can be read, and meanwhile sends the responses that become ready.
    pub(super) async fn readable(&mut self) -> Result<(), CloseReason> {
        poll_fn(|context| {
            self.send_ready(context)?;
            self.transport
                .socket
                .poll_read_ready(context)
                .map_err(CloseReason::from)
        })
        .await
    }

    /// Sends the responses that are ready, and waits for as many more as the next request needs room.
    pub(super) async fn make_room(&mut self) -> Result<(), CloseReason> {
        if self.backlog.is_full() {
            // Boxed, so that other connections do not pay for the size of this future.
            Box::pin(self.answer_while(Backlog::is_full)).await?;
        }
        if self.input.has_produce_request() {
            // One write to the socket costs as much as a small request.
            return Ok(());
        }
        poll_fn(|context| Poll::Ready(self.send_ready(context))).await
    }

    /// Answers every Produce request, as has to precede any other response.
    pub(super) async fn answer_all(&mut self) -> Result<(), CloseReason> {
        if self.backlog.is_empty() && !self.writer.has_deferred() {
            return Ok(());
        }
        Box::pin(async {
            self.answer_while(|backlog| !backlog.is_empty()).await?;
            self.write(EncodedResponse::none()).await
        })
        .await
    }

    /// Waits until the requests of connections that have ended leave room for another.
    pub(super) async fn await_abandoned(&mut self) -> Result<(), CloseReason> {
        self.answer_all().await?;
        self.transport.unless_gone(self.server.abandoned.room()).await
    }

    async fn answer_while(&mut self, goes_on: fn(&Backlog) -> bool) -> Result<(), CloseReason> {
        while goes_on(&self.backlog) {
            let next = match poll_immediate(self.next_flushed()).await {
                Some(next) => next,
                None => {
                    self.write_amid_backlog(EncodedResponse::none()).await?;
                    let flushed = poll_fn(|context| self.backlog.poll_next(context));
                    self.transport.unless_gone(flushed).await?
                }
            };
            let Some(next) = next else { break };
            let response = self.response_to(&next)?;
            drop(next);
            if !self.writer.defer(&response) {
                self.write_amid_backlog(response).await?;
            }
        }
        Ok(())
    }

    /// A request beyond the budget holds a charge that others wait for, so its peer has to read quickly.
    async fn write_amid_backlog(&mut self, response: EncodedResponse) -> Result<(), CloseReason> {
        if !self.backlog.exceeds_budget() {
            return self.write(response).await;
        }
        let written = tokio::time::timeout(self.server.limits.crowded_write, self.write(response));
        written.await.unwrap_or(Err(CloseReason::Stalled))
    }

    async fn next_flushed(&mut self) -> Option<Unanswered> {
        poll_fn(|context| self.backlog.poll_next(context)).await
    }

    /// Sends what is ready and what the socket takes, and has the task woken when there is more of either.
    fn send_ready(&mut self, context: &mut Context<'_>) -> Result<(), CloseReason> {
        loop {
            while self.writer.has_room()
                && !self.backlog.is_full()
                && let Poll::Ready(Some(next)) = self.backlog.poll_next(context)
            {
                let response = self.response_to(&next)?;
                self.writer.defer_charged(&response, next.produced.charge);
            }
            if !self.writer.has_deferred() {
                return Ok(());
            }
            if !self.writer.try_send_deferred(&mut self.transport)?
                && self.transport.socket.poll_write_ready(context)?.is_pending()
            {
                return Ok(());
            }
        }
    }

    fn response_to(&self, request: &Unanswered) -> Result<EncodedResponse, CloseReason> {
        let (seconds, failed) = (
            request.received.elapsed().as_secs_f64(),
            request.produced.has_failed(),
        );
        let response = request.produced.response()?;
        self.server
            .service
            .metrics()
            .request(produce::NAME, seconds, failed);
        Ok(response)
    }
}
