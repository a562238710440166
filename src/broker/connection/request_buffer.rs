//! The bytes that a connection has received and not handled yet.
//!
//! Invariant: beyond [`FIRST_READ`] its memory is charged, to the frame that is arriving or as the buffer of
//! a producer. One byte in a buffer keeps all of it allocated, so a charged frame takes its buffer with it.
use std::io;

use bytes::{Buf, BytesMut};
use kafka_protocol::messages::ApiKey;
use tidemark_protocol::frame;
use tidemark_protocol::frame::LENGTH_BYTES;

use crate::connection::transport::Transport;
use crate::limits::{Budget, Charge, FREE_FRAME_BYTES, LARGE_FRAME_BYTES};

/// Buffer for requests whose length is not known yet.
const FIRST_READ: usize = 16 << 10;

/// After requests up to this size the buffer is freed: the first bytes of the next one are read on the stack
/// and copied. So ten thousand connections with small requests need little memory, whatever the allocator
/// does with freed buffers.
const SMALL: usize = 4 << 10;

/// The buffer of a frame up to this size is allocated at once; that of a larger one grows with the received
/// bytes, so that a claimed length alone costs nothing.
const ALLOCATE_AT_ONCE: usize = 1 << 20;

/// What the buffer of a producer has beyond one request, so that one system call reads several small ones.
const READ_AHEAD: usize = 240 << 10;

/// The read-ahead of a producer that has half of `READ_AHEAD` waiting. What is read at once is written at
/// once, and the page cache takes 1 MiB for two thirds of what it takes in writes of 128 KiB.
const LONG_READ_AHEAD: usize = 1_000 << 10;

#[derive(Debug, Default)]
pub(crate) struct RequestBuffer {
    bytes: BytesMut,
    /// The size of the allocation and its charge, while it is reused for the requests of a producer.
    reused: Option<(usize, Charge)>,
}

impl RequestBuffer {
    pub fn len(&self) -> usize {
        self.bytes.len()
    }

    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    pub fn is_allocated(&self) -> bool {
        self.reused.is_some() || self.bytes.capacity() > 0
    }

    /// The length prefix of the next frame; zeros until it has arrived.
    pub fn prefix(&self) -> [u8; LENGTH_BYTES] {
        self.bytes.first_chunk().copied().unwrap_or_default()
    }

    /// Whether the next frame is a Produce request that has arrived completely.
    pub fn has_produce_request(&self) -> bool {
        self.produce_requests().next().is_some()
    }

    /// Whether the next frame is such a request, has arrived completely, and needs no charge.
    pub fn has_small_request(&self, key: ApiKey) -> bool {
        let length = u32::from_be_bytes(self.prefix()) as usize;
        let next = self
            .bytes
            .get(LENGTH_BYTES..)
            .and_then(|behind| behind.get(..length));
        length <= FREE_FRAME_BYTES && next.is_some_and(|next| frame::is_request(next, key))
    }

    /// The next frames, as far as they are Produce requests that have arrived completely.
    pub fn produce_requests(&self) -> impl Iterator<Item = &[u8]> {
        let mut rest = &self.bytes[..];
        std::iter::from_fn(move || {
            let (length, behind) = rest.split_first_chunk::<LENGTH_BYTES>()?;
            let (next, behind) = behind.split_at_checked(u32::from_be_bytes(*length) as usize)?;
            rest = behind;
            Some(next)
        })
        .take_while(|next| frame::is_request(next, ApiKey::Produce))
    }

    /// Reads without waiting, as a step towards holding `whole` bytes; returns how many came.
    pub fn try_fill(&mut self, transport: &mut Transport, whole: usize) -> io::Result<usize> {
        if !self.is_allocated() {
            let mut first = [0; SMALL];
            let read = transport.try_read(&mut &mut first[..])?;
            self.bytes = BytesMut::from(&first[..read]);
            return Ok(read);
        }
        let held = self.len();
        if let Some((size, _)) = self.reused {
            // Moves what is left to the front, where that is cheap.
            let _ = self.bytes.try_reclaim(size - held);
        }
        let wanted = match whole {
            0..=LENGTH_BYTES => FIRST_READ,
            _ => whole.min((held + 1).next_power_of_two().max(ALLOCATE_AT_ONCE)),
        };
        if !self.bytes.try_reclaim(wanted - held) {
            match self.reused {
                Some((size, _)) if wanted <= size => self.reallocate(size),
                _ => {
                    self.reallocate(wanted);
                    self.reused = None;
                }
            }
        }
        transport.try_read(&mut self.bytes)
    }

    /// Takes the next frame, which has arrived and has `length` bytes behind its prefix.
    pub fn take_frame(&mut self, length: usize) -> BytesMut {
        self.bytes.advance(LENGTH_BYTES);
        let frame = self.bytes.split_to(length);
        if self.reused.is_none() && (length > FREE_FRAME_BYTES || (length <= SMALL && self.is_empty())) {
            self.reallocate(self.len());
        }
        frame
    }

    /// After a Produce request of `length` bytes: allocates for more of them, if the budget allows.
    pub fn reuse_for(&mut self, length: usize, budget: &Budget) {
        let larger = match self.reused {
            _ if !(SMALL..=LARGE_FRAME_BYTES).contains(&length) => return,
            None => length + READ_AHEAD,
            Some((size, _))
                if size < LONG_READ_AHEAD
                    && self.len() > READ_AHEAD / 2
                    && budget.has_spare_producer_buffers() =>
            {
                length + LONG_READ_AHEAD
            }
            Some(_) => return,
        };
        if let Some(charge) = budget.producer_buffer(larger) {
            self.reallocate(larger);
            self.reused = Some((larger, charge));
        }
    }

    /// Frees the buffer, unless it holds bytes.
    pub fn free(&mut self) {
        if self.is_empty() {
            *self = Self::default();
        }
    }

    fn reallocate(&mut self, size: usize) {
        let old = std::mem::replace(&mut self.bytes, BytesMut::with_capacity(size));
        self.bytes.extend_from_slice(&old);
    }
}
