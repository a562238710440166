//! Files and directories.
use std::ffi::CStr;
use std::io;
use std::mem::MaybeUninit;
use std::num::NonZeroU64;
use std::ops::Range;
use std::os::fd::{BorrowedFd, OwnedFd};
use std::path::Path;

use rustix::fs::{
    Advice, AtFlags, CWD, FileType, Mode, OFlags, RawDir, RenameFlags, ResolveFlags, Stat, StatxFlags,
};
use rustix::io::Errno;

/// How a directory is opened only to reach the files in it.
pub const TO_TRAVERSE: OFlags = OFlags::PATH.union(OFlags::DIRECTORY).union(OFlags::CLOEXEC);

/// Opens a path that has no symbolic link, with one system call. `None` if the caller has to open each
/// directory on the way: the path has a link, or the kernel lacks `openat2` (before Linux 5.6) or forbids it.
pub fn open_without_links(path: &Path, flags: OFlags, mode: Mode) -> io::Result<Option<OwnedFd>> {
    let open = |flags| rustix::fs::openat2(CWD, path, flags, mode, ResolveFlags::NO_SYMLINKS);
    // The first read after a write would store the time of access, through the journal. Only the owner of a
    // file may decline that.
    let opened = match flags.contains(OFlags::PATH) {
        true => open(flags),
        false => open(flags | OFlags::NOATIME).or_else(|errno| match errno {
            Errno::PERM => open(flags),
            errno => Err(errno),
        }),
    };
    match opened {
        Ok(opened) => Ok(Some(opened)),
        Err(Errno::LOOP | Errno::NOSYS | Errno::PERM | Errno::INTR) => Ok(None),
        Err(errno) => Err(errno.into()),
    }
}

/// The metadata of a path, or `None` as for [`open_without_links`]. A link in the last component is described
/// itself.
pub fn stat_without_links(path: &Path) -> io::Result<Option<Stat>> {
    let flags = OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    let opened = open_without_links(path, flags, Mode::empty())?;
    Ok(opened.map(rustix::fs::fstat).transpose()?)
}

/// Calls `visit` with each entry of a directory that was just opened, also with `.` and `..`.
pub fn for_each_entry(
    directory: &OwnedFd,
    mut visit: impl FnMut(&CStr, FileType) -> io::Result<()>,
) -> io::Result<()> {
    let mut buffer = [MaybeUninit::uninit(); 32 << 10];
    let mut listing = RawDir::new(directory, &mut buffer);
    while let Some(entry) = listing.next() {
        let entry = entry?;
        visit(entry.file_name(), entry.file_type())?;
    }
    Ok(())
}

/// Has the disk begin on a range that was just written, and does not wait.
pub fn start_writeback(file: BorrowedFd<'_>, range: Range<u64>) {
    // Linux writes the dirty pages of such a range, and drops only those that are clean already.
    if let Some(len) = NonZeroU64::new(range.end.saturating_sub(range.start)) {
        let _ = rustix::fs::fadvise(file, range.start, Some(len), Advice::DontNeed);
    }
}

/// Gives a file a new name, and fails with [`io::ErrorKind::AlreadyExists`] rather than replace another file.
/// The old name may stay.
pub fn rename_new(from: &Path, to: &Path) -> io::Result<()> {
    match rustix::fs::renameat_with(CWD, from, CWD, to, RenameFlags::NOREPLACE) {
        // NFS, among others, lacks the flag.
        Err(Errno::INVAL | Errno::NOSYS) => std::fs::hard_link(from, to),
        renamed => Ok(renamed?),
    }
}

/// Whether a failed write-out of a file fails the next fsync of each descriptor that was open at that time.
pub const TELLS_EACH_DESCRIPTOR: bool = true;

/// One word that names the present boot and the mount of `path`. Writes that were not synced last as long as both.
///
/// Before Linux 6.8 a new mount may get the id of an earlier one, and before 5.8 every mount has the id 0.
pub fn page_cache_id(path: &Path) -> Option<String> {
    const MNT_ID_UNIQUE: StatxFlags = StatxFlags::from_bits_retain(0x4000);
    let (boot, _) = super::boot_id_and_uptime()?;
    let found = rustix::fs::statx(CWD, path, AtFlags::empty(), StatxFlags::MNT_ID | MNT_ID_UNIQUE).ok()?;
    Some(format!("{boot}:{}", found.stx_mnt_id))
}
