//! The forms that any Unix system has. The items of `linux` have the full descriptions.
use std::collections::BTreeSet;
use std::ffi::CStr;
use std::io;
use std::ops::Range;
use std::os::fd::{BorrowedFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::fs::{Dir, FileType, Mode, OFlags, Stat};
use rustix::io::Errno;
use rustix::net::SendFlags;
use rustix::time::{ClockId, clock_gettime};

use crate::MemoryUse;

/// How a directory is opened only to reach the files in it. It has to be readable.
pub const TO_TRAVERSE: OFlags = OFlags::RDONLY.union(OFlags::DIRECTORY).union(OFlags::CLOEXEC);

/// The limit of open files to ask for. macOS may refuse more than its `OPEN_MAX`, whatever its hard limit is.
pub const WANTED_OPEN_FILES: u64 = 10_240;

/// Whether [`confine_thread`] can succeed.
pub const CAN_CONFINE: bool = false;

/// Always `None`: the caller opens each directory on the way.
pub fn open_without_links(_path: &Path, _flags: OFlags, _mode: Mode) -> io::Result<Option<OwnedFd>> {
    Ok(None)
}

/// Always `None`, as [`open_without_links`] is.
pub fn stat_without_links(_path: &Path) -> io::Result<Option<Stat>> {
    Ok(None)
}

/// Calls `visit` with each entry of a directory that was just opened, also with `.` and `..`.
pub fn for_each_entry(
    directory: &OwnedFd,
    mut visit: impl FnMut(&CStr, FileType) -> io::Result<()>,
) -> io::Result<()> {
    Dir::read_from(directory)?.try_for_each(|entry| {
        let entry = entry?;
        visit(entry.file_name(), entry.file_type())
    })
}

/// Other systems may report a failed write-out to one descriptor only.
pub const TELLS_EACH_DESCRIPTOR: bool = false;

/// Does nothing: the next flush writes the range.
pub fn start_writeback(_file: BorrowedFd<'_>, _range: Range<u64>) {}

/// Gives a file a name that no file has yet. The old name stays.
pub fn rename_new(from: &Path, to: &Path) -> io::Result<()> {
    std::fs::hard_link(from, to)
}

/// Names the boot by its time, to ten seconds, and the mount by its device. A step of the clock changes the name too.
pub fn page_cache_id(path: &Path) -> Option<String> {
    let [wall, uptime] =
        [ClockId::Realtime, ClockId::Monotonic].map(|clock| Duration::try_from(clock_gettime(clock)));
    let booted = wall.ok()?.checked_sub(uptime.ok()?)?;
    Some(format!(
        "{}:{}",
        booted.as_secs() / 10,
        rustix::fs::stat(path).ok()?.st_dev
    ))
}

/// Sends bytes at once. Rust's runtime ignores `SIGPIPE`, so a closed socket gives an error.
pub fn send(socket: BorrowedFd<'_>, bytes: &[u8], _more_follows: bool) -> io::Result<usize> {
    Ok(rustix::net::send(socket, bytes, SendFlags::empty())?)
}

/// Always `ENOSYS`: the caller reads the range and sends it.
pub fn send_file(
    _socket: BorrowedFd<'_>,
    _file: BorrowedFd<'_>,
    _position: u64,
    _count: usize,
) -> io::Result<usize> {
    Err(Errno::NOSYS.into())
}

/// Does nothing: the system's own limit of retransmissions ends a connection whose peer has gone.
pub fn set_delivery_timeout(_socket: BorrowedFd<'_>, _timeout: Duration) -> io::Result<()> {
    Ok(())
}

/// Always `None`: nothing names a boot, so every start of the process counts as one after a reboot.
pub fn boot_id_and_uptime() -> Option<(String, Duration)> {
    None
}

/// The memory of the machine, in bytes.
#[allow(unsafe_code, reason = "rustix has no sysconf")]
pub fn memory_limit() -> Option<u64> {
    // SAFETY: `sysconf` takes a number and returns one. It touches no memory of ours.
    let read = |name: libc::c_int| u64::try_from(unsafe { libc::sysconf(name) }).ok();
    read(libc::_SC_PHYS_PAGES)?.checked_mul(read(libc::_SC_PAGESIZE)?)
}

/// Nothing: POSIX reports only the peak.
pub fn memory_use() -> MemoryUse {
    MemoryUse::default()
}

/// How many descriptors this process has open.
pub fn open_descriptors() -> Option<usize> {
    std::fs::read_dir("/dev/fd").ok().map(Iterator::count)
}

/// Always fails, so that no program runs that should have been confined.
pub fn confine_thread(_program: &Path, _readable: Option<&BTreeSet<PathBuf>>) -> io::Result<()> {
    Err(io::Error::new(
        io::ErrorKind::Unsupported,
        "only Linux can take the network from it",
    ))
}
