//! The TLS state of one Kafka connection.
//!
//! It drives `rustls` on the socket directly. A stream adapter would read 4 KiB a system call, or need a
//! large buffer for each connection; here the large buffer belongs to the thread.
use std::cell::RefCell;
use std::io::{self, BufRead, IoSlice, Read, Write};
use std::sync::Arc;

use bytes::BufMut;
use tidemark_log::fs::files::FileHandle;
use tokio::net::TcpStream;
use tokio_rustls::rustls::{IoState, ServerConfig, ServerConnection};

use crate::authentication::authentication_error::AuthenticationError;
use crate::connection::close_reason::CloseReason;
use crate::limits::UNAUTHENTICATED_BYTES;

/// Plaintext that is encrypted before it is sent: the most that a peer holds by not reading.
const SEND_BYTES: usize = 64 << 10;

/// The most ciphertext that one system call reads.
const RECEIVE_BYTES: usize = 256 << 10;

/// What `rustls` reads at once.
const DIRECT_READ_BYTES: usize = 4 << 10;

thread_local! {
    static SCRATCH: RefCell<Vec<u8>> = RefCell::new(vec![0; RECEIVE_BYTES]);
}

pub(crate) struct TlsSession {
    state: ServerConnection,
    /// Plaintext bytes that were encrypted since everything was last sent.
    unsent: usize,
}

impl TlsSession {
    /// Runs the handshake, in which the peer may send [`UNAUTHENTICATED_BYTES`].
    pub(crate) async fn accept(
        socket: &TcpStream,
        config: Arc<ServerConfig>,
    ) -> Result<Box<Self>, CloseReason> {
        let mut state = ServerConnection::new(config).map_err(io::Error::other)?;
        state.set_buffer_limit(None);
        let mut session = Box::new(Self { state, unsent: 0 });
        let mut input = NonBlocking(socket).take(UNAUTHENTICATED_BYTES as u64);
        while session.state.is_handshaking() {
            match session.state.read_tls(&mut input) {
                Ok(0) if input.limit() == 0 => return Err(AuthenticationError::TooLarge.into()),
                Ok(0) => return Err(CloseReason::Closed),
                Ok(_) => _ = session.decrypt(socket).map_err(AuthenticationError::Handshake)?,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => socket.readable().await?,
                Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                    return Err(AuthenticationError::TooLarge.into());
                }
                Err(error) => return Err(error.into()),
            }
            while !session.try_flush(socket)? {
                socket.writable().await?;
            }
        }
        Ok(session)
    }

    /// The client's certificate in DER, which the handshake has verified.
    pub(crate) fn peer_certificate(&self) -> Option<&[u8]> {
        Some(self.state.peer_certificates()?.first()?)
    }

    /// As [`TcpStream::try_read_buf`]: fills no more than `out` has allocated, and returns 0 at the end.
    pub(crate) fn try_read(&mut self, socket: &TcpStream, out: &mut impl BufMut) -> io::Result<usize> {
        let spare = out.chunk_mut().len();
        let mut out = out.limit(spare);
        self.drain(&mut out);
        while out.remaining_mut() == spare {
            if self.receive(socket, &mut out)? == 0 {
                break;
            }
        }
        Ok(spare - out.remaining_mut())
    }

    /// Reads from the socket once and decrypts into `out`; returns how much ciphertext there was.
    fn receive(&mut self, socket: &TcpStream, out: &mut impl BufMut) -> io::Result<usize> {
        if out.remaining_mut() <= DIRECT_READ_BYTES || !self.state.wants_read() {
            return self.feed(socket, &mut NonBlocking(socket), out);
        }
        SCRATCH.with_borrow_mut(|scratch| {
            // With no more ciphertext than `out` takes, at most one record is left over, which `rustls`
            // keeps.
            let read = socket.try_read(&mut scratch[..out.remaining_mut().min(RECEIVE_BYTES)])?;
            let mut ciphertext = &scratch[..read];
            while !ciphertext.is_empty() && self.feed(socket, &mut ciphertext, out)? > 0 {}
            Ok(read)
        })
    }

    fn feed(&mut self, socket: &TcpStream, input: &mut dyn Read, out: &mut impl BufMut) -> io::Result<usize> {
        let read = self.state.read_tls(input)?;
        self.decrypt(socket)?;
        self.drain(out);
        Ok(read)
    }

    fn decrypt(&mut self, socket: &TcpStream) -> io::Result<IoState> {
        let processed = self.state.process_new_packets();
        // An alert tells the peer what it did wrong. A broken socket shows at the next read or write.
        let _ = self.try_flush(socket);
        processed.map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
    }

    fn drain(&mut self, out: &mut impl BufMut) {
        let mut reader = self.state.reader();
        while let Ok(plaintext) = reader.fill_buf() {
            let size = plaintext.len().min(out.remaining_mut());
            if size == 0 {
                break;
            }
            out.put_slice(&plaintext[..size]);
            reader.consume(size);
        }
    }

    /// Waits for plaintext without taking it; `false` if the peer closes the connection instead.
    pub(crate) async fn has_more(&mut self, socket: &TcpStream) -> io::Result<bool> {
        while self.decrypt(socket)?.plaintext_bytes_to_read() == 0 {
            match self.state.read_tls(&mut NonBlocking(socket)) {
                Ok(0) => return Ok(false),
                Ok(_) => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => socket.readable().await?,
                Err(error) => return Err(error),
            }
        }
        Ok(true)
    }

    /// Whether [`Self::try_flush`] has to succeed before more is encrypted.
    pub(crate) fn is_full(&self) -> bool {
        self.unsent >= SEND_BYTES
    }

    /// Encrypts the first bytes of `plaintext`; returns how many.
    pub(crate) fn encrypt(&mut self, plaintext: &[u8]) -> io::Result<usize> {
        let size = plaintext.len().min(SEND_BYTES - self.unsent);
        self.state.writer().write_all(&plaintext[..size])?;
        self.unsent += size;
        Ok(size)
    }

    /// Encrypts up to `length` bytes of a file; returns how many, 0 at its end.
    pub(crate) fn encrypt_file(
        &mut self,
        file: &dyn FileHandle,
        position: u64,
        length: usize,
    ) -> io::Result<usize> {
        SCRATCH.with_borrow_mut(|scratch| {
            let read = file.read_full_at(&mut scratch[..length.min(SEND_BYTES - self.unsent)], position)?;
            self.encrypt(&scratch[..read])
        })
    }

    /// Sends what the socket takes; returns whether that was everything.
    pub(crate) fn try_flush(&mut self, socket: &TcpStream) -> io::Result<bool> {
        while self.state.wants_write() {
            match self.state.write_tls(&mut NonBlocking(socket)) {
                Ok(_) => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(false),
                Err(error) => return Err(error),
            }
        }
        self.unsent = 0;
        Ok(true)
    }

    /// Notifies the peer of the end, if that takes no waiting.
    pub(crate) fn close(&mut self, socket: &TcpStream) {
        self.state.send_close_notify();
        let _ = self.try_flush(socket);
    }
}

struct NonBlocking<'a>(&'a TcpStream);

impl Read for NonBlocking<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.try_read(buffer)
    }
}

impl Write for NonBlocking<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.try_write(bytes)
    }

    fn write_vectored(&mut self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        self.0.try_write_vectored(slices)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
