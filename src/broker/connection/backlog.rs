//! The Produce requests of one connection that are appended and not answered yet, in their order.
use std::collections::VecDeque;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use tidemark_log::flush::{Flusher, MIN_LINGER, Urgency};

use crate::limits::{Budget, Charge, FREE_FRAME_BYTES};
use crate::produce::produced::Produced;

/// The weight of a full backlog: 64 MiB of records, or some thousand requests.
const MAX_WEIGHT: usize = 4 << 20;

/// A producer with more unanswered requests than this sends without waiting for acknowledgements. One that waits
/// mostly keeps five in flight.
const STREAMING_REQUESTS: usize = 5;
/// Its flushes may linger for as long as its unanswered records take at this rate. So a producer that does wait
/// after all is not slowed below it, and only a faster one keeps its flushes lingering.
const STREAMING_BYTES_PER_MS: usize = 50_000;
/// A producer that had exactly five in flight still waits for its answers for this long, and for four gatherings.
const WAITS_FOR: Duration = Duration::from_millis(5);

#[derive(Debug)]
pub(super) struct Unanswered {
    pub produced: Produced,
    pub received: Instant,
    weight: usize,
    is_charged: bool,
}

#[derive(Debug, Default)]
pub(super) struct Backlog {
    requests: VecDeque<Unanswered>,
    weight: usize,
    record_bytes: usize,
    /// The requests for which the budget had nothing left.
    uncharged: usize,
    /// When it last had [`STREAMING_REQUESTS`], unless it has had more since.
    filled: Option<Instant>,
}

impl Backlog {
    pub fn is_empty(&self) -> bool {
        self.requests.is_empty()
    }

    /// Whether the connection has to answer before it reads on.
    pub fn is_full(&self) -> bool {
        self.exceeds_budget() || self.weight >= MAX_WEIGHT
    }

    /// How urgent the flush of the next request is. A producer that streams gains more from fewer flushes than from
    /// earlier ones, and one that waits for its answers from one flush for all its requests.
    pub fn urgency(&self, flusher: &Flusher) -> Urgency {
        if self
            .filled
            .is_some_and(|at| at.elapsed() < WAITS_FOR + 4 * flusher.gathering_time())
        {
            return Urgency::Gathered;
        }
        let linger = Duration::from_millis((self.record_bytes / STREAMING_BYTES_PER_MS) as u64);
        match self.requests.len() > STREAMING_REQUESTS && linger >= MIN_LINGER {
            true => Urgency::Within(linger),
            false => Urgency::AtOnce,
        }
    }

    /// Whether a producer that waits for its answers has sent all that it may.
    pub fn is_complete(&self) -> bool {
        self.requests.len() == STREAMING_REQUESTS
    }

    pub fn weight(&self) -> usize {
        self.weight
    }

    pub fn exceeds_budget(&self) -> bool {
        self.uncharged > 0
    }

    pub fn push(&mut self, mut produced: Produced, received: Instant, budget: &Budget) {
        let weight = produced.weight();
        self.weight += weight;
        self.record_bytes += produced.record_bytes;
        let charge = match self.weight <= FREE_FRAME_BYTES {
            true => Some(Charge::none()),
            false => budget.unflushed(weight),
        };
        let is_charged = charge.is_some();
        match charge {
            // It takes the place of one that other requests wait for.
            Some(charge) => produced.charge = charge,
            None => self.uncharged += 1,
        }
        self.requests.push_back(Unanswered {
            produced,
            received,
            weight,
            is_charged,
        });
        if self.requests.len() >= STREAMING_REQUESTS {
            self.filled = self.is_complete().then_some(received);
        }
    }

    /// Takes the oldest request once it is flushed.
    pub fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<Option<Unanswered>> {
        if let Some(oldest) = self.requests.front_mut() {
            ready!(oldest.produced.poll_flushed(context));
        }
        let oldest = self.requests.pop_front().inspect(|oldest| {
            self.weight -= oldest.weight;
            self.record_bytes -= oldest.produced.record_bytes;
            self.uncharged -= usize::from(!oldest.is_charged);
        });
        if self.requests.len() < self.requests.capacity() / 8 {
            self.requests.shrink_to((2 * self.requests.len()).max(4));
        }
        Poll::Ready(oldest)
    }
}
