//! Writes responses to the socket.
//!
//! A response consists of bytes and of ranges of segment files. The ranges go from the page cache to the
//! socket without a copy in this process (`sendfile`), in slices of [`SENDFILE_SLICE`]; where that is not
//! possible they are read and written. A range keeps its file open, so a segment that is deleted is still
//! sent completely. The frame already has the length, so a file that ends early closes the connection.
//! With TLS every byte passes through this process to be encrypted.
use std::io;
use std::os::fd::AsFd;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use rustix::io::Errno;
use tidemark_log::fs::files::FileHandle;
use tokio::io::Interest;
use tokio::net::TcpStream;

use crate::connection::close_reason::CloseReason;
use crate::connection::tls_session::TlsSession;
use crate::connection::transport::Transport;
use crate::limits::Charge;

/// Bytes per `sendfile` call. Each call ends a packet and wakes the client, and holds up its thread for as long
/// as the disk takes.
pub const SENDFILE_SLICE: usize = 1 << 20;

/// A range up to this size is copied into the response instead: that is cheaper than a second call to the
/// socket.
pub const COPY_UP_TO: usize = 8 << 10;

/// The buffer of the path that reads and writes.
const COPY_BUFFER: usize = 256 << 10;

/// The most bytes of deferred responses: about sixty that acknowledge one batch each.
const DEFERRED_BYTES: usize = 4 << 10;

/// A part of a response.
#[derive(Debug)]
pub enum Part {
    /// Bytes in memory.
    Bytes(Bytes),
    File(FileRange),
}

/// A range of an open file.
#[derive(Debug, Clone)]
pub struct FileRange {
    /// The file; open for as long as the range is held.
    pub file: Arc<dyn FileHandle>,
    pub position: u64,
    /// Its length in bytes.
    pub length: usize,
}

impl FileRange {
    fn advance(&mut self, bytes: usize) {
        self.position = self.position.saturating_add(bytes as u64);
        self.length = self.length.saturating_sub(bytes);
    }
}

#[derive(Debug)]
pub struct EncodedResponse {
    /// Its parts in order; none for a request without a response.
    pub parts: Vec<Part>,
    /// Whether it carries an error, for the metrics.
    pub failed: bool,
}

impl EncodedResponse {
    pub fn whole(frame: BytesMut) -> Self {
        Self {
            parts: vec![Part::Bytes(frame.freeze())],
            failed: false,
        }
    }

    /// Its bytes in memory.
    pub fn held_bytes(&self) -> usize {
        let parts = self.parts.iter();
        parts
            .map(|part| match part {
                Part::Bytes(bytes) => bytes.len(),
                Part::File(_) => 0,
            })
            .sum()
    }

    pub fn none() -> Self {
        Self {
            parts: Vec::new(),
            failed: false,
        }
    }
}

/// Writes responses to one socket.
#[derive(Debug, Default)]
pub struct ResponseWriter {
    /// The descriptor cannot take `sendfile`; read and write from now on.
    copy_only: bool,
    /// Responses that are written with the next one.
    deferred: BytesMut,
    /// The charge for the last of them, which may be large.
    charge: Option<Charge>,
    /// Deferred responses are encrypted and not sent.
    has_ciphertext: bool,
}

impl ResponseWriter {
    /// Keeps a small response until the next [`Self::write`]; returns whether it did.
    pub(crate) fn defer(&mut self, reply: &EncodedResponse) -> bool {
        match &reply.parts[..] {
            [] => true,
            [Part::Bytes(bytes)] if self.deferred.len() + bytes.len() <= DEFERRED_BYTES => {
                self.deferred.extend_from_slice(bytes);
                true
            }
            _ => false,
        }
    }

    /// Whether [`Self::defer_charged`] may be called.
    pub(crate) fn has_room(&self) -> bool {
        self.deferred.len() < DEFERRED_BYTES
    }

    /// Keeps a response in memory of any size, for which `charge` pays.
    pub(crate) fn defer_charged(&mut self, reply: &EncodedResponse, charge: Charge) {
        if let [Part::Bytes(bytes)] = &reply.parts[..] {
            self.deferred.extend_from_slice(bytes);
            self.charge = Some(charge);
        }
    }

    pub(crate) fn has_deferred(&self) -> bool {
        !self.deferred.is_empty() || self.has_ciphertext
    }

    /// Sends as much of the deferred responses as the socket takes now; returns whether that was all.
    pub(crate) fn try_send_deferred(&mut self, transport: &mut Transport) -> io::Result<bool> {
        while self.has_deferred() {
            if let Some(tls) = &mut transport.tls {
                self.deferred.advance(tls.encrypt(&self.deferred)?);
                self.has_ciphertext = !tls.try_flush(&transport.socket)?;
                if self.has_ciphertext {
                    return Ok(false);
                }
            } else {
                match try_send(&transport.socket, &self.deferred, false)? {
                    Some(sent) => self.deferred.advance(sent),
                    None => return Ok(false),
                }
            }
        }
        (self.deferred, self.charge) = (BytesMut::new(), None);
        Ok(true)
    }

    /// Writes the deferred responses and `reply`. Fails if the peer takes no byte for `stall`.
    pub(crate) async fn write(
        &mut self,
        transport: &mut Transport,
        mut reply: EncodedResponse,
        stall: Duration,
    ) -> Result<(), CloseReason> {
        let _charge = self.charge.take();
        if self.has_deferred() {
            self.has_ciphertext = false;
            if self.defer(&reply) {
                reply.parts.clear();
            }
            reply
                .parts
                .insert(0, Part::Bytes(std::mem::take(&mut self.deferred).freeze()));
        }
        if reply.parts.is_empty() {
            return Ok(());
        }
        let stream = &transport.socket;
        if let Some(tls) = &mut transport.tls {
            return write_encrypted(stream, tls, reply, stall).await;
        }
        let mut parts = reply.parts.into_iter().peekable();
        while let Some(part) = parts.next() {
            let more = parts.peek().is_some();
            match part {
                Part::Bytes(bytes) => write_bytes(stream, bytes, more, stall).await?,
                Part::File(range) => self.write_range(stream, range, more, stall).await?,
            }
        }
        Ok(())
    }

    async fn write_range(
        &mut self,
        stream: &TcpStream,
        mut range: FileRange,
        more: bool,
        stall: Duration,
    ) -> Result<(), CloseReason> {
        if !self.copy_only && range.length > COPY_UP_TO && range.file.fd().is_some() {
            match send_range(stream, &mut range, stall).await {
                Ok(()) => return Ok(()),
                Err(CloseReason::Io(error)) if cannot_send(&error) => self.copy_only = true,
                Err(ended) => return Err(ended),
            }
        }
        copy_range(stream, range, more, stall).await
    }
}

async fn write_encrypted(
    stream: &TcpStream,
    tls: &mut TlsSession,
    reply: EncodedResponse,
    stall: Duration,
) -> Result<(), CloseReason> {
    for mut part in reply.parts {
        while encrypt_some(tls, &mut part)? {
            if tls.is_full() {
                flush(stream, tls, stall).await?;
                tokio::task::consume_budget().await;
            }
        }
    }
    flush(stream, tls, stall).await
}

/// Encrypts the first bytes of `part` and takes them off it; `false` if it has none left.
fn encrypt_some(tls: &mut TlsSession, part: &mut Part) -> Result<bool, CloseReason> {
    match part {
        Part::Bytes(bytes) if !bytes.is_empty() => bytes.advance(tls.encrypt(bytes)?),
        Part::File(range) if range.length > 0 => {
            match tls.encrypt_file(&*range.file, range.position, range.length)? {
                0 => return Err(CloseReason::ShortSegment),
                read => range.advance(read),
            }
        }
        _ => return Ok(false),
    }
    Ok(true)
}

async fn flush(stream: &TcpStream, tls: &mut TlsSession, stall: Duration) -> Result<(), CloseReason> {
    while !tls.try_flush(stream)? {
        writable(stream, stall).await?;
    }
    Ok(())
}

/// Whether `sendfile` is not supported for this file or socket.
fn cannot_send(error: &io::Error) -> bool {
    let errno = Errno::from_io_error(error);
    matches!(errno, Some(Errno::INVAL | Errno::NOSYS | Errno::OPNOTSUPP))
}

async fn writable(stream: &TcpStream, stall: Duration) -> Result<(), CloseReason> {
    match tokio::time::timeout(stall, stream.writable()).await {
        Ok(ready) => Ok(ready?),
        Err(_) => Err(CloseReason::Stalled),
    }
}

async fn write_bytes(
    stream: &TcpStream,
    mut bytes: Bytes,
    more: bool,
    stall: Duration,
) -> Result<(), CloseReason> {
    while bytes.has_remaining() {
        match try_send(stream, &bytes, more)? {
            Some(sent) => bytes.advance(sent),
            None => writable(stream, stall).await?,
        }
    }
    Ok(())
}

/// Sends some of the bytes and returns how many; `None` if the socket is full.
fn try_send(stream: &TcpStream, bytes: &[u8], more: bool) -> io::Result<Option<usize>> {
    match stream.try_io(Interest::WRITABLE, || {
        tidemark_platform::send(stream.as_fd(), bytes, more)
    }) {
        Ok(sent) => Ok(Some(sent)),
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(None),
        Err(error) if error.kind() == io::ErrorKind::Interrupted => Ok(Some(0)),
        Err(error) => Err(error),
    }
}

/// Sends `range` and advances its start, so that [`copy_range`] can send the rest.
async fn send_range(stream: &TcpStream, range: &mut FileRange, stall: Duration) -> Result<(), CloseReason> {
    while range.length > 0 {
        let sent = stream.try_io(Interest::WRITABLE, || {
            let file = range.file.fd().ok_or(io::ErrorKind::Unsupported)?;
            let count = range.length.min(SENDFILE_SLICE);
            tidemark_platform::send_file(stream.as_fd(), file, range.position, count)
        });
        match sent {
            Ok(0) => return Err(CloseReason::ShortSegment),
            Ok(sent) => {
                range.advance(sent);
                tokio::task::consume_budget().await;
            }
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => writable(stream, stall).await?,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

async fn copy_range(
    stream: &TcpStream,
    mut range: FileRange,
    more: bool,
    stall: Duration,
) -> Result<(), CloseReason> {
    while range.length > 0 {
        let mut buffer = vec![0; range.length.min(COPY_BUFFER)];
        let read = range.file.read_full_at(&mut buffer, range.position)?;
        if read < buffer.len() {
            return Err(CloseReason::ShortSegment);
        }
        range.advance(read);
        let more = more || range.length > 0;
        write_bytes(stream, Bytes::from(buffer), more, stall).await?;
    }
    Ok(())
}
