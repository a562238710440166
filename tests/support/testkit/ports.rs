//! Free ports on the loopback address.
use std::collections::VecDeque;
use std::net::{TcpListener, UdpSocket};
use std::ops::Range;
use std::sync::Mutex;

/// Below the range that the kernel hands out for outgoing connections, so that a port found free stays free
/// until its process binds it.
const PORTS: Range<u16> = 10_000..32_000;
const BLOCK_SIZE: u16 = 50;
/// A long run takes more ports than there are, so a process gives its oldest blocks back.
const MAX_BLOCKS: usize = 64;

/// The ports that belong to this process. A block is reserved by a UDP socket on its first port: no other
/// process can bind that too, TCP is not affected, and the kernel frees it however the process ends.
struct Reserved {
    blocks: VecDeque<UdpSocket>,
    unused: Range<u16>,
}

impl Reserved {
    fn add_block(&mut self) {
        let mut starts: Vec<u16> = PORTS.step_by(BLOCK_SIZE.into()).collect();
        // Not the block that a process has just left, whose children may still be ending.
        fastrand::shuffle(&mut starts);
        let (start, socket) = starts
            .into_iter()
            .find_map(|start| Some((start, UdpSocket::bind(("127.0.0.1", start)).ok()?)))
            .unwrap_or_else(|| panic!("other processes have reserved all ports in {PORTS:?}"));
        self.unused = start..start + BLOCK_SIZE;
        self.blocks.push_back(socket);
        if self.blocks.len() > MAX_BLOCKS {
            self.blocks.pop_front();
        }
    }
}

/// A port of 127.0.0.1 that nothing listens on and that no other call returns, in this process or another:
/// it is still free when a server is started on it again.
pub fn free_port() -> u16 {
    static RESERVED: Mutex<Reserved> = Mutex::new(Reserved {
        blocks: VecDeque::new(),
        unused: 0..0,
    });
    let mut reserved = RESERVED.lock().expect("no panic under the lock");
    for _ in PORTS {
        match reserved.unused.next() {
            Some(port) if TcpListener::bind(("127.0.0.1", port)).is_ok() => return port,
            Some(_) => {}
            None => reserved.add_block(),
        }
    }
    panic!("no free port in {PORTS:?}");
}
