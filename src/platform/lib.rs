//! What differs between Linux and other Unix systems, such as macOS.
//!
//! The modules `linux` and `portable` have the same items. Linux gets the first, unless the feature `portable`
//! is on. No other crate calls Linux alone, or reads `/proc`.
//!
//! Flushing needs nothing here. On macOS `fsync` leaves the data in the drive's cache, but `File::sync_all` and
//! `File::sync_data` use `F_FULLFSYNC` there, so every flush goes through one of these two.

#[cfg(all(target_os = "linux", not(feature = "portable")))]
mod linux;
#[cfg(any(test, not(target_os = "linux"), feature = "portable"))]
#[cfg_attr(test, allow(dead_code, reason = "only what both forms do alike is tested"))]
mod portable;

#[cfg(all(target_os = "linux", not(feature = "portable")))]
pub use linux::*;
#[cfg(any(not(target_os = "linux"), feature = "portable"))]
pub use portable::*;

/// The memory that this process has in use, in bytes; `None` where the system does not report it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct MemoryUse {
    pub resident: Option<u64>,
    pub address_space: Option<u64>,
}

/// The name of this machine.
pub fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}

#[cfg(test)]
mod tests;
