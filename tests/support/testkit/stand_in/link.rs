//! A long way to a port: bytes arrive late, but as many can be under way as are sent.
use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use crate::ports::free_port;

/// Passes connections on to `address` until the process ends, and returns its own port.
pub fn open(address: String, round_trip: Duration) -> u16 {
    let port = free_port();
    let listener = TcpListener::bind(("127.0.0.1", port)).expect("a free port");
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let address = address.clone();
            thread::spawn(move || {
                // The handshake of TCP.
                thread::sleep(round_trip);
                let server = TcpStream::connect(address)?;
                thread::scope(|scope| {
                    scope.spawn(|| carry(&client, &server, round_trip / 2));
                    carry(&server, &client, round_trip / 2)
                })
            });
        }
    });
    port
}

fn carry(mut from: &TcpStream, mut to: &TcpStream, delay: Duration) -> io::Result<()> {
    to.set_nodelay(true)?;
    let (sender, under_way) = mpsc::channel();
    thread::scope(|scope| {
        scope.spawn(move || {
            let mut buffer = vec![0; 1 << 16];
            while let Ok(length @ 1..) = from.read(&mut buffer) {
                let _ended = sender.send((Instant::now() + delay, buffer[..length].to_vec()));
            }
        });
        for (due, bytes) in under_way {
            thread::sleep(due.saturating_duration_since(Instant::now()));
            to.write_all(&bytes)?;
        }
        to.shutdown(Shutdown::Both)
    })
}
