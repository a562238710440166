//! All access to files and directories, behind one small trait.
//!
//! The log never calls `std::fs`: it gets a [`Files`], so that a test can pass one that fails, tears
//! or crashes at any call (`faulty_files`). Two rules hold for every implementation:
//!
//! * A final path component that is a symbolic link is never followed, neither when it is opened nor when its
//!   metadata is read: a link in a data directory must not lead to files elsewhere.
//! * Reads and writes are positional. There is no cursor, so handles are shared freely between threads.
//!
//! Positions and lengths are bytes as `u64`, as the operating system counts them; times are milliseconds
//! since 1970-01-01T00:00:00Z as `i64`.
use std::fmt::Debug;
use std::fs::File;
use std::io::{self, IoSlice};
use std::ops::Range;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use rustix::fs::{AtFlags, CWD, FileType, Mode, OFlags, Stat};
use tidemark_core::telemetry::flushes;

use crate::error::{LogError, PathContext};
use crate::fs::private::{self, NEW_FILE};

/// How a file is opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OpenMode {
    /// An existing file, for reading only.
    Read,
    /// An existing file, for reading and writing.
    ReadWrite,
    /// Reading and writing; the file is made if it is missing, and kept as it is if not.
    OpenOrCreate,
    /// Reading and writing; it is an error (`AlreadyExists`) if the file is there.
    CreateNew,
    /// Reading and writing; made if missing, cut to zero bytes if not.
    Truncate,
}

impl OpenMode {
    /// No mode follows a link, blocks on a FIFO that someone left in our directory, or passes the descriptor
    /// on.
    pub(crate) fn flags(self) -> OFlags {
        let own = match self {
            Self::Read => OFlags::RDONLY,
            Self::ReadWrite => OFlags::RDWR,
            Self::OpenOrCreate => OFlags::RDWR | OFlags::CREATE,
            Self::CreateNew => OFlags::RDWR | OFlags::CREATE | OFlags::EXCL,
            Self::Truncate => OFlags::RDWR | OFlags::CREATE | OFlags::TRUNC,
        };
        own | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC
    }
}

/// What a directory entry is, without following links.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileKind {
    File,
    Directory,
    /// A link, a socket, a device: nothing of ours.
    Other,
}

/// Kind, length and modification time of a path or handle.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FileInfo {
    pub kind: FileKind,
    /// Length in bytes.
    pub len: u64,
    /// Modification time in ms since the epoch.
    pub modified_ms: i64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DirectoryEntry {
    /// The entry's name. Names that are not UTF-8 are never ours and are left out of listings.
    pub name: String,
    pub kind: FileKind,
}

/// Access to a file system.
pub trait Files: Debug + Send + Sync + 'static {
    /// Opens a file; never follows a link in the last component.
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn FileHandle>>;

    /// Reads the metadata of a path without opening it; a link is [`FileKind::Other`].
    fn metadata(&self, path: &Path) -> io::Result<FileInfo>;

    /// The entries of a directory, sorted by name.
    fn list(&self, directory: &Path) -> io::Result<Vec<DirectoryEntry>>;

    /// Makes one directory; the parent must be there. `AlreadyExists` if the name is taken.
    fn create_dir(&self, path: &Path) -> io::Result<()>;

    /// Gives a file or directory a new name, replacing a file of that name.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    fn unlink(&self, path: &Path) -> io::Result<()>;

    /// Removes an empty directory.
    fn remove_dir(&self, path: &Path) -> io::Result<()>;

    /// Makes creations, renames and removals in a directory durable.
    fn sync_dir(&self, directory: &Path) -> io::Result<()>;

    /// One word that stays the same only while no write to `directory` that was not synced can have been lost.
    /// `None` where nothing shows that.
    fn page_cache_id(&self, directory: &Path) -> Option<String> {
        tidemark_platform::page_cache_id(directory)
    }
}

/// An open file. All calls are positional and may be made from any thread.
pub trait FileHandle: Debug + Send + Sync + 'static {
    /// Reads up to `buffer.len()` bytes; 0 means the end of the file.
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize>;

    /// Writes up to `bytes.len()` bytes; may write fewer.
    fn write_at(&self, bytes: &[u8], position: u64) -> io::Result<usize>;

    /// Writes the slices one after another as one call; may write fewer bytes.
    fn write_vectored_at(&self, slices: &[IoSlice<'_>], position: u64) -> io::Result<usize>;

    /// Cuts or grows (sparse, with zeros) the file.
    fn set_len(&self, len: u64) -> io::Result<()>;

    /// Kind, length and modification time.
    fn info(&self) -> io::Result<FileInfo>;

    /// Makes the content, and what of the metadata is needed to read it, durable.
    fn sync_data(&self) -> io::Result<()>;

    /// Makes content and metadata durable.
    fn sync_all(&self) -> io::Result<()>;

    /// Sets the modification time, ms since the epoch.
    fn set_modified(&self, modified_ms: i64) -> io::Result<()>;

    /// The descriptor, for sending a range to a socket without copying; `None` if there is none to hand out.
    fn fd(&self) -> Option<BorrowedFd<'_>>;
}

impl dyn FileHandle {
    /// Reads exactly `buffer.len()` bytes; `UnexpectedEof` if the file ends before that.
    pub fn read_exact_at(&self, buffer: &mut [u8], position: u64) -> io::Result<()> {
        let read = self.read_full_at(buffer, position)?;
        if read < buffer.len() {
            return Err(io::Error::new(
                io::ErrorKind::UnexpectedEof,
                format!(
                    "wanted {} bytes at {position}, the file holds {read}",
                    buffer.len()
                ),
            ));
        }
        Ok(())
    }

    /// Reads until the buffer is full or the file ends, and returns the number of bytes.
    pub fn read_full_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        let mut done = 0;
        while let Some(rest) = buffer.get_mut(done..).filter(|rest| !rest.is_empty()) {
            match self.read_at(rest, position.saturating_add(done as u64)) {
                Ok(0) => break,
                Ok(read) => done += read,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(done)
    }

    /// Has the disk begin on a range that was just written, and does not wait. Only an fsync makes it durable.
    pub(crate) fn start_writeback(&self, range: Range<u64>) {
        if let Some(fd) = self.fd() {
            tidemark_platform::start_writeback(fd, range);
        }
    }

    /// Writes a range again with the bytes that it has, so that the next fsync covers them.
    ///
    /// After a failed fsync Linux keeps the pages readable, takes them for written, and lets the next fsync
    /// succeed. Nothing shows a later process which pages these are.
    pub(crate) fn rewrite(&self, range: Range<u64>) -> io::Result<()> {
        const CHUNK: u64 = 1 << 20;
        let mut buffer = Vec::new();
        for position in range.clone().step_by(CHUNK as usize) {
            buffer.resize(CHUNK.min(range.end - position) as usize, 0);
            self.read_exact_at(&mut buffer, position)?;
            self.write_all_at(&buffer, position)?;
        }
        Ok(())
    }

    /// Writes all bytes, going on after short and interrupted writes.
    pub fn write_all_at(&self, bytes: &[u8], position: u64) -> io::Result<()> {
        let mut done = 0;
        while let Some(rest) = bytes.get(done..).filter(|rest| !rest.is_empty()) {
            match self.write_at(rest, position.saturating_add(done as u64)) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(written) => done += written,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Writes all slices one after another, going on after short and interrupted writes. The slices are used
    /// up.
    pub fn write_all_vectored_at(&self, mut slices: &mut [IoSlice<'_>], position: u64) -> io::Result<()> {
        let mut position = position;
        IoSlice::advance_slices(&mut slices, 0);
        while !slices.is_empty() {
            match self.write_vectored_at(slices, position) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(written) => {
                    position = position.saturating_add(written as u64);
                    IoSlice::advance_slices(&mut slices, written);
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

/// The operating system's file system.
#[derive(Debug, Clone, Copy, Default)]
pub struct DiskFiles;

impl DiskFiles {
    /// The file system, ready to be shared.
    pub fn shared() -> Arc<dyn Files> {
        Arc::new(Self)
    }
}

impl Files for DiskFiles {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn FileHandle>> {
        DiskFile::open_in(CWD, path, mode)
    }

    fn metadata(&self, path: &Path) -> io::Result<FileInfo> {
        Ok(file_info(&rustix::fs::lstat(path)?))
    }

    fn list(&self, directory: &Path) -> io::Result<Vec<DirectoryEntry>> {
        entries_of(&rustix::fs::open(directory, TO_LIST, Mode::empty())?)
    }

    fn create_dir(&self, path: &Path) -> io::Result<()> {
        private::create_dir(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        std::fs::rename(from, to)
    }

    fn unlink(&self, path: &Path) -> io::Result<()> {
        std::fs::remove_file(path)
    }

    fn remove_dir(&self, path: &Path) -> io::Result<()> {
        std::fs::remove_dir(path)
    }

    fn sync_dir(&self, directory: &Path) -> io::Result<()> {
        let directory = File::open(directory)?;
        flushes::counted(|| directory.sync_all())
    }
}

/// How a directory is opened for [`entries_of`].
pub(crate) const TO_LIST: OFlags = OFlags::RDONLY.union(OFlags::DIRECTORY).union(OFlags::CLOEXEC);

/// As [`Files::list`], for a directory that was just opened.
pub(crate) fn entries_of(directory: &OwnedFd) -> io::Result<Vec<DirectoryEntry>> {
    let mut entries = Vec::new();
    tidemark_platform::for_each_entry(directory, |name, listed| {
        let name = match name.to_str() {
            Ok("." | "..") | Err(_) => return Ok(()),
            Ok(name) => name.to_owned(),
        };
        let kind = match listed {
            // Some file systems have no kinds in their listings.
            FileType::Unknown => {
                file_info(&rustix::fs::statat(directory, &name, AtFlags::SYMLINK_NOFOLLOW)?).kind
            }
            listed => file_kind(listed),
        };
        entries.push(DirectoryEntry { name, kind });
        Ok(())
    })?;
    entries.sort_unstable_by(|a, b| a.name.cmp(&b.name));
    Ok(entries)
}

#[derive(Debug)]
pub(crate) struct DiskFile(File);

impl DiskFile {
    pub(crate) fn shared(file: OwnedFd) -> Arc<dyn FileHandle> {
        Arc::new(Self(file.into()))
    }

    /// As [`Files::open`], for a path relative to `directory`.
    pub(crate) fn open_in(
        directory: BorrowedFd<'_>,
        path: &Path,
        mode: OpenMode,
    ) -> io::Result<Arc<dyn FileHandle>> {
        let open = || rustix::fs::openat(directory, path, mode.flags(), NEW_FILE);
        Ok(Self::shared(rustix::io::retry_on_intr(open)?))
    }
}

impl FileHandle for DiskFile {
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        self.0.read_at(buffer, position)
    }

    fn write_at(&self, bytes: &[u8], position: u64) -> io::Result<usize> {
        self.0.write_at(bytes, position)
    }

    fn write_vectored_at(&self, slices: &[IoSlice<'_>], position: u64) -> io::Result<usize> {
        // The kernel takes 1024 slices (IOV_MAX) a call; the rest is a short write to the caller.
        let slices = slices.get(..slices.len().min(1024)).unwrap_or(slices);
        Ok(rustix::io::pwritev(&self.0, slices, position)?)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.0.set_len(len)
    }

    fn info(&self) -> io::Result<FileInfo> {
        Ok(file_info(&rustix::fs::fstat(&self.0)?))
    }

    fn sync_data(&self) -> io::Result<()> {
        flushes::counted(|| self.0.sync_data())
    }

    fn sync_all(&self) -> io::Result<()> {
        flushes::counted(|| self.0.sync_all())
    }

    fn set_modified(&self, modified_ms: i64) -> io::Result<()> {
        let offset = Duration::from_millis(modified_ms.unsigned_abs());
        let time = if modified_ms < 0 {
            UNIX_EPOCH.checked_sub(offset)
        } else {
            UNIX_EPOCH.checked_add(offset)
        };
        self.0.set_modified(time.ok_or(io::ErrorKind::InvalidInput)?)
    }

    fn fd(&self) -> Option<BorrowedFd<'_>> {
        Some(self.0.as_fd())
    }
}

fn file_kind(file_type: FileType) -> FileKind {
    match file_type {
        FileType::RegularFile => FileKind::File,
        FileType::Directory => FileKind::Directory,
        _ => FileKind::Other,
    }
}

pub(crate) fn file_info(stat: &Stat) -> FileInfo {
    // The types of these fields differ between systems.
    let modified_ms = i128::from(stat.st_mtime) * 1_000 + i128::from(stat.st_mtime_nsec) / 1_000_000;
    FileInfo {
        kind: file_kind(FileType::from_raw_mode(stat.st_mode)),
        len: u64::try_from(stat.st_size).unwrap_or(0),
        modified_ms: modified_ms.clamp(i64::MIN.into(), i64::MAX.into()) as i64,
    }
}

/// Reads a whole file of at most `limit` bytes; `None` if there is no such file.
///
/// # Errors
/// [`LogError::Malformed`] if the file is longer than `limit`, [`LogError::Io`] otherwise.
pub fn read_small(files: &dyn Files, path: &Path, limit: u64) -> Result<Option<Vec<u8>>, LogError> {
    let handle = match files.open(path, OpenMode::Read) {
        Ok(handle) => handle,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error).at("open", path),
    };
    read_whole(handle.as_ref(), path, limit).map(Some)
}

/// Reads the whole of an open file of at most `limit` bytes.
pub(crate) fn read_whole(handle: &dyn FileHandle, path: &Path, limit: u64) -> Result<Vec<u8>, LogError> {
    let info = handle.info().at("access", path)?;
    if info.kind != FileKind::File {
        return Err(LogError::malformed(path, "it is not a regular file"));
    }
    if info.len > limit {
        let what = format!("it is {} bytes long, the limit is {limit}", info.len);
        return Err(LogError::malformed(path, what));
    }
    let mut content = vec![0; usize::try_from(info.len).unwrap_or(usize::MAX)];
    let read = handle.read_full_at(&mut content, 0).at("read", path)?;
    content.truncate(read);
    Ok(content)
}

/// Replaces a file so that a crash leaves either the old content or the new, never a mixture: writes
/// `<path>.tmp`, fsyncs it, renames it over `path`, fsyncs the directory.
pub fn replace(files: &dyn Files, path: &Path, content: &[u8]) -> Result<(), LogError> {
    let temporary = with_suffix(path, TEMPORARY);
    let handle = files
        .open(&temporary, OpenMode::Truncate)
        .at("create", &temporary)?;
    handle.write_all_at(content, 0).at("write", &temporary)?;
    handle.sync_all().at("fsync", &temporary)?;
    drop(handle);
    files.rename(&temporary, path).at("rename", &temporary)?;
    sync_parent(files, path)
}

/// Fsyncs the directory that holds `path`.
pub fn sync_parent(files: &dyn Files, path: &Path) -> Result<(), LogError> {
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    let directory = parent.unwrap_or(Path::new("."));
    files.sync_dir(directory).at("fsync", directory)
}

/// Removes a file; one that is not there counts as removed. Returns whether it was there.
pub fn unlink_if_present(files: &dyn Files, path: &Path) -> Result<bool, LogError> {
    match files.unlink(path) {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(error).at("remove", path),
    }
}

/// Suffix of a half-written replacement; a leftover of a crash is overwritten by the next one.
pub const TEMPORARY: &str = ".tmp";

/// `path` with `suffix` after its name.
pub fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    PathBuf::from(name)
}

#[cfg(test)]
mod tests;
