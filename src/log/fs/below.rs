//! Files below one directory that are reached through no symbolic link.
//!
//! A link in a data directory could make the engine write to, and delete from, any other place.
//! [`DiskFiles`](super::files::DiskFiles) never follows the last component of a path; here no component below
//! the root is followed. Linux is asked to follow no link at all. Where that fails, and on other systems, each
//! directory on the way is opened and the next one is opened relative to it. Either way nothing can be
//! exchanged between a check and its use. The root itself may be a link: that is the owner's choice.
use std::fs::File;
use std::io;
use std::os::fd::{AsFd as _, OwnedFd};
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use rustix::fs::{AtFlags, Mode, OFlags};
use tidemark_core::telemetry::flushes;
use tidemark_platform::TO_TRAVERSE;

use crate::fs::files::{
    DirectoryEntry, DiskFile, FileHandle, FileInfo, Files, OpenMode, TO_LIST, entries_of, file_info,
};
use crate::fs::private::{NEW_DIRECTORY, NEW_FILE};

/// The operating system's file system below one directory.
#[derive(Debug, Clone)]
pub struct FilesBelow {
    root: PathBuf,
}

impl FilesBelow {
    /// The files below `root`.
    pub fn new(root: &Path) -> Self {
        Self {
            root: root.to_path_buf(),
        }
    }

    /// The files below `root`, ready to be shared.
    pub fn shared(root: &Path) -> Arc<dyn Files> {
        Arc::new(Self::new(root))
    }

    /// The part of `path` below the root.
    fn below<'a>(&self, path: &'a Path) -> io::Result<&'a Path> {
        let descends = |below: &&Path| below.components().all(|one| matches!(one, Component::Normal(_)));
        path.strip_prefix(&self.root)
            .ok()
            .filter(descends)
            .ok_or_else(|| {
                let what = format!("{} is not below {}", path.display(), self.root.display());
                io::Error::new(io::ErrorKind::InvalidInput, what)
            })
    }

    /// Opens with one system call instead of seven. `None` if that takes a [walk](Self::walk): the path has a
    /// link, which may be the root, or the system has no such call.
    fn open_at_once(&self, path: &Path, flags: OFlags) -> io::Result<Option<OwnedFd>> {
        self.below(path)?;
        let mode = match flags.contains(OFlags::CREATE) {
            true => NEW_FILE,
            false => Mode::empty(),
        };
        tidemark_platform::open_without_links(path, flags, mode)
    }

    /// Opens a directory to list or flush it.
    fn readable_directory(&self, path: &Path) -> io::Result<OwnedFd> {
        match self.open_at_once(path, TO_LIST)? {
            Some(opened) => Ok(opened),
            None => Ok(rustix::fs::openat(self.walk(path)?, ".", TO_LIST, Mode::empty())?),
        }
    }

    /// Opens a directory by opening each one on the way.
    fn walk(&self, path: &Path) -> io::Result<OwnedFd> {
        let mut directory = rustix::fs::open(&self.root, TO_TRAVERSE, Mode::empty())?;
        let mut passed = self.root.clone();
        for name in self.below(path)? {
            passed.push(name);
            let next = rustix::fs::openat(&directory, name, TO_TRAVERSE | OFlags::NOFOLLOW, Mode::empty());
            directory = next.map_err(|errno| {
                let linked = std::fs::symlink_metadata(&passed).is_ok_and(|found| found.is_symlink());
                if linked {
                    let what = format!(
                        "{} is a symbolic link; links inside a data directory are not followed",
                        passed.display()
                    );
                    io::Error::new(io::ErrorKind::NotADirectory, what)
                } else {
                    errno.into()
                }
            })?;
        }
        Ok(directory)
    }

    /// The open directory that holds `path`, and the name in it. It stays the same if its own name changes.
    fn parent_and_name<'a>(&self, path: &'a Path) -> io::Result<(OwnedFd, &'a Path)> {
        let (Some(parent), Some(name)) = (path.parent(), path.file_name()) else {
            return Err(io::ErrorKind::InvalidInput.into());
        };
        let opened = self.open_at_once(parent, TO_TRAVERSE)?;
        Ok((opened.map_or_else(|| self.walk(parent), Ok)?, Path::new(name)))
    }
}

impl Files for FilesBelow {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn FileHandle>> {
        if let Some(file) = self.open_at_once(path, mode.flags())? {
            return Ok(DiskFile::shared(file));
        }
        let (parent, name) = self.parent_and_name(path)?;
        DiskFile::open_in(parent.as_fd(), name, mode)
    }

    fn metadata(&self, path: &Path) -> io::Result<FileInfo> {
        if self.below(path)?.as_os_str().is_empty() {
            return Ok(file_info(&rustix::fs::stat(path)?));
        }
        if let Some(stat) = tidemark_platform::stat_without_links(path)? {
            return Ok(file_info(&stat));
        }
        let (parent, name) = self.parent_and_name(path)?;
        Ok(file_info(&rustix::fs::statat(
            parent,
            name,
            AtFlags::SYMLINK_NOFOLLOW,
        )?))
    }

    fn list(&self, directory: &Path) -> io::Result<Vec<DirectoryEntry>> {
        entries_of(&self.readable_directory(directory)?)
    }

    fn create_dir(&self, path: &Path) -> io::Result<()> {
        let (parent, name) = self.parent_and_name(path)?;
        Ok(rustix::fs::mkdirat(parent, name, NEW_DIRECTORY)?)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let (from, to) = (self.parent_and_name(from)?, self.parent_and_name(to)?);
        Ok(rustix::fs::renameat(from.0, from.1, to.0, to.1)?)
    }

    fn unlink(&self, path: &Path) -> io::Result<()> {
        let (parent, name) = self.parent_and_name(path)?;
        Ok(rustix::fs::unlinkat(parent, name, AtFlags::empty())?)
    }

    fn remove_dir(&self, path: &Path) -> io::Result<()> {
        let (parent, name) = self.parent_and_name(path)?;
        Ok(rustix::fs::unlinkat(parent, name, AtFlags::REMOVEDIR)?)
    }

    fn sync_dir(&self, directory: &Path) -> io::Result<()> {
        let directory = File::from(self.readable_directory(directory)?);
        flushes::counted(|| directory.sync_all())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fs::files;
    use crate::fs::files::FileKind;

    #[test]
    fn what_lies_below_is_used_as_on_any_disk() {
        let home = tempfile::tempdir().unwrap();
        let (real, link) = (home.path().join("real"), home.path().join("link"));
        std::fs::create_dir(&real).unwrap();
        std::os::unix::fs::symlink(&real, &link).unwrap();
        use_as_on_any_disk(&real);
        use_as_on_any_disk(&link);
    }

    fn use_as_on_any_disk(root: &Path) {
        let files = FilesBelow::new(root);
        let directory = root.join("a");
        files.create_dir(&directory).unwrap();
        files::replace(&files, &directory.join("x"), b"text").unwrap();
        files.rename(&directory.join("x"), &root.join("y")).unwrap();
        let names = |path: &Path| -> Vec<String> {
            let entries = files.list(path).unwrap();
            entries.into_iter().map(|entry| entry.name).collect()
        };
        assert_eq!(names(root), ["a", "y"]);
        assert_eq!(files.metadata(root).unwrap().kind, FileKind::Directory);
        assert_eq!(files.metadata(&root.join("y")).unwrap().len, 4);
        files.unlink(&root.join("y")).unwrap();
        files.remove_dir(&directory).unwrap();
        assert_eq!(names(root), [""; 0]);
        let missing = files.open(&directory.join("x"), OpenMode::Read).unwrap_err();
        assert_eq!(missing.kind(), io::ErrorKind::NotFound);
        for outside in [root.with_file_name("z"), root.join("../z")] {
            assert!(files.open(&outside, OpenMode::Truncate).is_err());
        }
    }

    #[test]
    fn a_listing_and_the_metadata_agree_on_every_kind() {
        let home = tempfile::tempdir().unwrap();
        let root = home.path();
        std::fs::create_dir(root.join("directory")).unwrap();
        std::os::unix::fs::symlink("directory", root.join("link")).unwrap();
        std::os::unix::net::UnixListener::bind(root.join("socket")).unwrap();
        // More than one call of the kernel lists.
        for number in 0..2_000 {
            std::fs::write(root.join(format!("{number:020}.log")), b"").unwrap();
        }
        let files = FilesBelow::new(root);
        let entries = files.list(root).unwrap();
        let kinds: Vec<FileKind> = entries.iter().map(|entry| entry.kind).collect();
        assert_eq!(kinds[..2_000], [FileKind::File; 2_000]);
        assert_eq!(
            kinds[2_000..],
            [FileKind::Directory, FileKind::Other, FileKind::Other]
        );
        for entry in entries {
            assert_eq!(files.metadata(&root.join(entry.name)).unwrap().kind, entry.kind);
        }
    }

    #[test]
    fn a_link_is_followed_at_no_level() {
        let home = tempfile::tempdir().unwrap();
        let (elsewhere, root) = (home.path().join("elsewhere"), home.path().join("root"));
        std::fs::create_dir_all(elsewhere.join("inner")).unwrap();
        std::fs::create_dir(&root).unwrap();
        std::fs::write(elsewhere.join("inner/file"), b"theirs").unwrap();
        std::os::unix::fs::symlink(&elsewhere, root.join("link")).unwrap();
        let files = FilesBelow::new(&root);
        for inner in [root.join("link"), root.join("link/inner")] {
            let file = inner.join("file");
            for mode in [OpenMode::Read, OpenMode::OpenOrCreate, OpenMode::Truncate] {
                let error = files.open(&file, mode).unwrap_err();
                assert!(error.to_string().contains("link is a symbolic link"), "{error}");
            }
            assert!(files.list(&inner).is_err());
            assert!(files.sync_dir(&inner).is_err());
            assert!(files.create_dir(&inner.join("new")).is_err());
            assert!(files.unlink(&file).is_err());
            assert!(files.rename(&file, &root.join("taken")).is_err());
            assert!(files.remove_dir(&inner.join("inner")).is_err());
        }
        std::os::unix::fs::symlink(elsewhere.join("inner/file"), root.join("last")).unwrap();
        std::os::unix::fs::symlink(elsewhere.join("new"), root.join("dangling")).unwrap();
        for mode in [OpenMode::Read, OpenMode::CreateNew, OpenMode::Truncate] {
            assert!(files.open(&root.join("last"), mode).is_err());
            assert!(files.open(&root.join("dangling"), mode).is_err());
        }
        assert_eq!(files.metadata(&root.join("link")).unwrap().kind, FileKind::Other);
        assert_eq!(std::fs::read(elsewhere.join("inner/file")).unwrap(), b"theirs");
        assert_eq!(std::fs::read_dir(&elsewhere).unwrap().count(), 1);
    }
}
