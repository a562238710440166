//! Limits the connections of a listener, and how many of them one address may hold.
//!
//! An address may hold three times as many as are free; the same rule limits groups, partitions and memory.
//! One that takes all it gets leaves a quarter, the next one a quarter of that, so there is always a
//! connection left for another address. The rule needs no setting and does not matter while plenty are free.
use std::collections::HashMap;
use std::hash::Hash;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::Arc;

use parking_lot::Mutex;

/// The most that one address may hold for each that is free.
const HELD_PER_FREE: usize = 3;

/// How many of a limited resource each address, or each principal, holds.
#[derive(Debug)]
pub struct ClientShares<A>(HashMap<A, usize>);

impl<A> Default for ClientShares<A> {
    fn default() -> Self {
        Self(HashMap::new())
    }
}

impl<A: Hash + Eq + Clone> ClientShares<A> {
    /// Whether the address may take one of `free`.
    pub fn allows(&self, address: &A, free: usize) -> bool {
        may_take(self.0.get(address).copied().unwrap_or(0), free, 1)
    }

    /// How many of `free` the address may take at once.
    pub fn left(&self, address: &A, free: usize) -> usize {
        let held = self.0.get(address).copied().unwrap_or(0);
        free.saturating_mul(HELD_PER_FREE).saturating_sub(held) / (HELD_PER_FREE + 1)
    }

    /// Something that the address holds changes its size.
    pub fn resize(&mut self, address: &A, before: usize, after: usize) {
        if before != after {
            let held = self.0.remove(address).unwrap_or(0);
            let held = held.saturating_sub(before).saturating_add(after);
            self.0.extend((held > 0).then(|| (address.clone(), held)));
        }
    }
}

/// The limit of a listener.
#[derive(Debug)]
pub struct ConnectionLimit {
    max: usize,
    open: Mutex<OpenConnections>,
}

#[derive(Debug, Default)]
struct OpenConnections {
    count: usize,
    by_address: ClientShares<IpAddr>,
}

/// Allows one connection until it is dropped.
#[derive(Debug)]
pub struct ConnectionPermit {
    limit: Arc<ConnectionLimit>,
    address: IpAddr,
}

impl ConnectionLimit {
    /// Allows `max` connections at one time.
    pub fn new(max: usize) -> Arc<Self> {
        Arc::new(Self {
            max,
            open: Mutex::default(),
        })
    }

    /// A permit for a connection from `address`, unless that exceeds the limit.
    pub(crate) fn try_acquire(self: &Arc<Self>, address: IpAddr) -> Option<ConnectionPermit> {
        let address = network_of(address);
        let mut open = self.open.lock();
        if !open
            .by_address
            .allows(&address, self.max.saturating_sub(open.count))
        {
            return None;
        }
        open.count += 1;
        open.by_address.resize(&address, 0, 1);
        Some(ConnectionPermit {
            limit: Arc::clone(self),
            address,
        })
    }
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        let mut open = self.limit.open.lock();
        open.count = open.count.saturating_sub(1);
        open.by_address.resize(&self.address, 1, 0);
    }
}

/// Whether an address that holds `held` may take `more` at once while `free` are left for all.
pub fn may_take(held: usize, free: usize, more: usize) -> bool {
    let before_last = more.saturating_sub(1);
    let left = free.saturating_sub(before_last);
    held.saturating_add(before_last) < left.saturating_mul(HELD_PER_FREE)
}

/// The address that limits count for: a client with one address of an IPv6 network of 64 bits has all of
/// them.
pub fn network_of(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => IpAddr::V6(Ipv6Addr::from_bits(address.to_bits() >> 64 << 64)),
        address => address,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_address_always_gets_a_connection() {
        let limit = ConnectionLimit::new(1_000);
        let mut held = Vec::new();
        for (address, most) in [
            ("10.0.0.1", 750),
            ("10.0.0.2", 188),
            ("fd00::1", 47),
            ("10.0.0.4", 12),
        ] {
            let address: IpAddr = address.parse().unwrap();
            let before = held.len();
            held.extend(std::iter::from_fn(|| limit.try_acquire(address)));
            assert!(held.len() - before <= most, "{address}: {}", held.len() - before);
            assert!(held.len() > before, "{address}");
        }
        assert!(
            limit.try_acquire("fd00::2".parse().unwrap()).is_none(),
            "the same network"
        );
        held.clear();
        assert_eq!(limit.open.lock().by_address.0.len(), 0);
        assert!(limit.try_acquire("fd00::2".parse().unwrap()).is_some());
    }
}
