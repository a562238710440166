//! The permissions in a data directory: other users have none.
//!
//! The group keeps what the umask leaves it, because Kubernetes gives a pod its volume by the group (`fsGroup`).
use std::fs::{self, DirBuilder, File, OpenOptions, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::Path;

use rustix::fs::{Mode, OFlags};

/// The permissions of a new file, before the umask.
pub(crate) const NEW_FILE: Mode = Mode::from_raw_mode(0o660);
/// The permissions of a new directory, before the umask.
pub(crate) const NEW_DIRECTORY: Mode = Mode::from_raw_mode(0o770);

/// The bits of a mode for those who are neither the owner nor in the group.
const OTHERS: u32 = 0o007;
/// The bit that marks a directory which users share, such as `/tmp`.
const STICKY: u32 = 0o1000;

/// The entries of a data directory that hold records, positions or names.
const CONTENT: [&str; 5] = ["logs", "state.redb", "cluster.store", "events.jsonl", "status"];

/// As [`File::options`], for a file that may be created.
pub fn file_options() -> OpenOptions {
    let mut options = File::options();
    options.mode(bits(NEW_FILE));
    options
}

/// As [`File::create_new`].
pub fn create_file(path: &Path) -> io::Result<File> {
    file_options().read(true).write(true).create_new(true).open(path)
}

/// As [`fs::create_dir`].
pub fn create_dir(path: &Path) -> io::Result<()> {
    DirBuilder::new().mode(bits(NEW_DIRECTORY)).create(path)
}

/// As [`fs::create_dir_all`].
pub fn create_dir_all(path: &Path) -> io::Result<()> {
    DirBuilder::new()
        .mode(bits(NEW_DIRECTORY))
        .recursive(true)
        .create(path)
}

#[allow(clippy::useless_conversion, reason = "a mode has 16 bits on macOS")]
fn bits(mode: Mode) -> u32 {
    mode.as_raw_mode().into()
}

/// Keeps other users out of a data directory that a user or an earlier release has made.
///
/// A directory that belongs to another user, as the top of a volume does, or that users share, stays as it is,
/// and Tidemark's entries in it are closed instead. What cannot be closed is logged, and prevents no start.
pub fn close_data_directory(data: &Path) {
    if close(data, OFlags::DIRECTORY).is_ok() {
        return;
    }
    for path in CONTENT.map(|name| data.join(name)) {
        if let Err(error) = close(&path, OFlags::NOFOLLOW)
            && fs::symlink_metadata(&path)
                .is_ok_and(|found| !found.is_symlink() && found.mode() & OTHERS != 0)
        {
            tracing::warn!(
                path = %path.display(),
                %error,
                "cannot close a part of the data directory to other users; run `chmod o=` on it as its owner"
            );
        }
    }
}

/// Takes all permissions of other users from a file or directory of this user.
fn close(path: &Path, flags: OFlags) -> io::Result<()> {
    let flags = flags | OFlags::RDONLY | OFlags::NONBLOCK | OFlags::CLOEXEC;
    let file = File::from(rustix::fs::open(path, flags, Mode::empty())?);
    let found = file.metadata()?;
    if found.mode() & OTHERS == 0 {
        return Ok(());
    }
    if found.uid() != rustix::process::geteuid().as_raw() {
        return Err(io::Error::other(format!("it belongs to uid {}", found.uid())));
    }
    if found.mode() & STICKY != 0 {
        return Err(io::Error::other("it has the sticky bit, so users share it"));
    }
    file.set_permissions(Permissions::from_mode(found.mode() & 0o7777 & !OTHERS))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(path: &Path, mode: u32) {
        fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
    }

    fn mode(path: &Path) -> u32 {
        path.metadata().unwrap().mode() & 0o7777
    }

    #[test]
    fn closing_leaves_the_group_its_permissions() {
        let data = tempfile::tempdir().unwrap();
        set(data.path(), 0o2775);
        close_data_directory(data.path());
        assert_eq!(mode(data.path()), 0o2770);
    }

    #[test]
    fn in_a_shared_directory_only_our_entries_are_closed_and_no_link_is_followed() {
        let data = tempfile::tempdir().unwrap();
        let [logs, theirs] = ["logs", "theirs"].map(|name| data.path().join(name));
        for directory in [&logs, &theirs] {
            fs::create_dir(directory).unwrap();
            set(directory, 0o755);
        }
        std::os::unix::fs::symlink(&theirs, data.path().join("status")).unwrap();
        set(data.path(), 0o1777);
        close_data_directory(data.path());
        assert_eq!([data.path(), &logs, &theirs].map(mode), [0o1777, 0o750, 0o755]);
    }
}
