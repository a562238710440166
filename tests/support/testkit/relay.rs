//! A relay in front of a Kafka controller. It holds the traffic of chosen brokers back, and alters nothing.
use std::collections::BTreeSet;
use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::thread;

use parking_lot::{Condvar, Mutex};

use crate::ports::free_port;

/// The bytes of a request before its client id, whose length they end with.
const BEFORE_CLIENT_ID: usize = 14;

#[derive(Default)]
struct Gate {
    /// Client ids.
    held: Mutex<BTreeSet<String>>,
    opened: Condvar,
}

pub struct Relay {
    address: String,
    gate: Arc<Gate>,
}

impl Relay {
    /// Passes connections on to this port of the loopback address, until the process ends.
    pub fn to(port: u16) -> Self {
        let address = format!("127.0.0.1:{}", free_port());
        let (listener, gate) = (TcpListener::bind(&address).unwrap(), Arc::<Gate>::default());
        let shared = Arc::clone(&gate);
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let gate = Arc::clone(&shared);
                thread::spawn(move || gate.serve(&client, port));
            }
        });
        Self { address, gate }
    }

    pub fn address(&self) -> &str {
        &self.address
    }

    /// The broker hears no news, but goes on sending heartbeats, so it is not fenced.
    pub fn hold_news(&self, broker: i32) {
        self.gate.held.lock().insert(format!("raft-client-{broker}"));
    }

    /// The broker loses the controller, and is fenced when its session ends.
    pub fn cut_off(&self, broker: i32) {
        self.hold_news(broker);
        self.gate.held.lock().insert(broker.to_string());
    }

    pub fn release(&self) {
        self.gate.held.lock().clear();
        self.gate.opened.notify_all();
    }
}

impl Gate {
    fn serve(&self, mut client: &TcpStream, port: u16) -> io::Result<()> {
        let mut head = [0; BEFORE_CLIENT_ID];
        client.read_exact(&mut head)?;
        let length = i16::from_be_bytes([head[BEFORE_CLIENT_ID - 2], head[BEFORE_CLIENT_ID - 1]]);
        let mut id = vec![0; length.max(0) as usize];
        client.read_exact(&mut id)?;
        let mut server = &TcpStream::connect(("127.0.0.1", port))?;
        server.write_all(&[&head[..], &id].concat())?;
        let id = String::from_utf8_lossy(&id);
        thread::scope(|scope| {
            for (from, to) in [(client, server), (server, client)] {
                let id = &id;
                scope.spawn(move || {
                    let _closed = self.copy(id, from, to);
                    to.shutdown(Shutdown::Both)
                });
            }
        });
        Ok(())
    }

    fn copy(&self, id: &str, mut from: &TcpStream, mut to: &TcpStream) -> io::Result<()> {
        to.set_nodelay(true)?;
        let mut buffer = vec![0; 1 << 16];
        while let length @ 1.. = from.read(&mut buffer)? {
            self.opened
                .wait_while(&mut self.held.lock(), |held| held.contains(id));
            to.write_all(&buffer[..length])?;
        }
        Ok(())
    }
}
