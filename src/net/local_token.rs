//! How a client on the engine's machine finds the token that the engine has made for itself.
//!
//! A 401 names the data directory. Any server can name any directory, so the directory decides where its token
//! goes: only to the address in `control-address`, and only while the engine holds the lock on that file. Once the
//! engine has stopped, any user may listen at that address.
use std::ffi::OsStr;
use std::fs::{File, TryLockError};
use std::io::{self, Read as _};
use std::net::SocketAddr;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

use http::{HeaderMap, HeaderName, HeaderValue};
use rustix::fs::{Mode, OFlags};
use zeroize::Zeroizing;

use crate::secret::Secret;

/// The file with the token, in a data directory.
pub const TOKEN_FILE: &str = "control-token";
/// The file with the address that the token is for.
const ADDRESS_FILE: &str = "control-address";
/// The response header that names the data directory.
const DIRECTORY_HEADER: HeaderName = HeaderName::from_static("tidemark-data-directory");
/// The most bytes that are read of either file.
const MAX_FILE_BYTES: usize = 1 << 10;
/// The bits of a mode for those who are neither the owner nor in the group.
const OTHERS: u32 = 0o007;

/// The token of a running engine, and the only address that it may be sent to.
#[derive(Debug, Clone)]
pub struct LocalToken {
    pub token: Secret,
    pub address: SocketAddr,
}

impl LocalToken {
    /// The token of the engine that runs on `data`; `None` if none does, or this user cannot read the directory.
    pub fn find(data: &Path) -> Option<Self> {
        let address_file = open(&data.join(ADDRESS_FILE), OFlags::RDONLY).ok()?;
        if !matches!(address_file.try_lock_shared(), Err(TryLockError::WouldBlock)) {
            return None;
        }
        let address: SocketAddr = read(&address_file)?.expose().parse().ok()?;
        let token = stored_token(data, address_file.metadata().ok()?.uid())?;
        address.ip().is_loopback().then_some(Self { token, address })
    }
}

/// The token in `data`, if it belongs to the user `owner` and is closed to other users. Any other may have been
/// chosen or read by someone else.
pub fn stored_token(data: &Path, owner: u32) -> Option<Secret> {
    let file = open(&data.join(TOKEN_FILE), OFlags::RDONLY).ok()?;
    let found = file.metadata().ok()?;
    let is_private = found.uid() == owner && found.mode() & OTHERS == 0;
    read(&file).filter(|_| is_private)
}

/// Lets clients send the token in `data` to `address`, until the returned file is closed.
///
/// # Errors
/// The file cannot be written or locked.
pub fn publish(data: &Path, address: SocketAddr) -> io::Result<File> {
    let path = data.join(ADDRESS_FILE);
    let is_ours =
        |found: &std::fs::Metadata| found.is_file() && found.uid() == rustix::process::geteuid().as_raw();
    if path.symlink_metadata().is_ok_and(|found| !is_ours(&found)) {
        std::fs::remove_file(&path)?;
    }
    // The file is overwritten in place, which takes no space on a full volume.
    let (file, line) = (
        open(&path, OFlags::RDWR | OFlags::CREATE)?,
        format!("{address}\n"),
    );
    file.write_all_at(line.as_bytes(), 0)?;
    file.set_len(line.len() as u64)?;
    file.try_lock()?;
    Ok(file)
}

/// Names the data directory in the headers of a 401, unless a header cannot hold its path.
pub fn name_directory(headers: &mut HeaderMap, data: &Path) {
    if let Ok(value) = HeaderValue::from_bytes(data.as_os_str().as_bytes()) {
        headers.insert(DIRECTORY_HEADER, value);
    }
}

/// The data directory that the headers of a 401 name.
pub fn named_directory(headers: &HeaderMap) -> Option<PathBuf> {
    Some(OsStr::from_bytes(headers.get(DIRECTORY_HEADER)?.as_bytes()).into())
}

/// Opens a regular file. It follows no link and waits for no pipe.
fn open(path: &Path, flags: OFlags) -> io::Result<File> {
    let flags = flags | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
    let file = File::from(rustix::fs::open(path, flags, Mode::from_raw_mode(0o640))?);
    match file.metadata()?.is_file() {
        true => Ok(file),
        false => Err(io::Error::other("it is not a regular file")),
    }
}

/// The one word in a file.
fn read(file: &File) -> Option<Secret> {
    let mut text = Zeroizing::new(String::with_capacity(MAX_FILE_BYTES));
    file.take(MAX_FILE_BYTES as u64).read_to_string(&mut text).ok()?;
    let word = text.trim();
    (!word.is_empty() && word.bytes().all(|byte| byte.is_ascii_graphic())).then(|| Secret::new(word))
}
