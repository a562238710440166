//! TCP sockets.
use std::io;
use std::os::fd::BorrowedFd;
use std::time::Duration;

use rustix::net::SendFlags;

/// Sends some of the bytes and returns how many. With `more_follows`, a packet that is not full waits.
pub fn send(socket: BorrowedFd<'_>, bytes: &[u8], more_follows: bool) -> io::Result<usize> {
    let mut flags = SendFlags::NOSIGNAL;
    flags.set(SendFlags::MORE, more_follows);
    Ok(rustix::net::send(socket, bytes, flags)?)
}

/// Sends up to `count` bytes of a file from the page cache, without a copy in this process.
pub fn send_file(
    socket: BorrowedFd<'_>,
    file: BorrowedFd<'_>,
    mut position: u64,
    count: usize,
) -> io::Result<usize> {
    Ok(rustix::fs::sendfile(socket, file, Some(&mut position), count)?)
}

/// Has the kernel close the connection when bytes that it has taken stay undelivered for this long.
pub fn set_delivery_timeout(socket: BorrowedFd<'_>, timeout: Duration) -> io::Result<()> {
    let millis = u32::try_from(timeout.as_millis()).unwrap_or(u32::MAX);
    Ok(rustix::net::sockopt::set_tcp_user_timeout(socket, millis)?)
}

#[cfg(test)]
mod tests {
    use std::os::fd::AsFd as _;

    /// The kernel enforces it, on a clock that no test can advance.
    #[test]
    fn the_kernel_gets_the_delivery_timeout() {
        let socket = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        super::set_delivery_timeout(socket.as_fd(), std::time::Duration::from_secs(60)).unwrap();
        assert_eq!(rustix::net::sockopt::tcp_user_timeout(&socket), Ok(60_000));
    }
}
