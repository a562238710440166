//! A small volume of its own for an engine: full, read-only, grown, failing, or without power. Needs root.
use std::path::{Path, PathBuf};
use std::process::Command;

use tidemark_engine::upkeep::health::file_system;

use super::process::Start;
use super::temp::TempDir;

/// The smallest xfs has 300 MiB.
const IMAGE_BYTES: u64 = 512 << 20;

/// A mounted file system; unmounted when dropped.
pub struct Volume {
    path: PathBuf,
    /// The file that has an ext4 or xfs, and which of the two.
    image: Option<(PathBuf, String)>,
    /// Goes after the mount.
    _home: Option<TempDir>,
}

/// An ext4 or xfs whose device can fail the writes of records, while the file system has room. Its image is on a
/// tmpfs, and has holes for its free blocks, so these cannot be written while the tmpfs is full.
pub struct FailingDisk {
    volume: Volume,
    device: Volume,
}

impl FailingDisk {
    /// Room for the image, and for copies that outlast a loss of power.
    const DEVICE_MEGABYTES: u32 = 8_192;

    #[track_caller]
    pub fn on(path: &Path, file_system: &str) -> Self {
        let device = Volume::new("device", Self::DEVICE_MEGABYTES);
        let volume = Volume::on_disk(path, file_system, &device.path.join("image"));
        let disk = Self { volume, device };
        disk.allocate_metadata();
        disk
    }

    /// A file system whose journal or tables cannot be written would shut down.
    #[track_caller]
    fn allocate_metadata(&self) {
        let allocate = Start::new("fallocate", "fallocate").args(["--length", &IMAGE_BYTES.to_string()]);
        allocate.arg(self.device.path.join("image")).run();
        Start::new("fstrim", "/usr/sbin/fstrim")
            .arg(&self.volume.path)
            .run();
    }

    /// Fails each write to a new block while `meanwhile` runs.
    #[track_caller]
    pub fn failing<T>(&self, meanwhile: impl FnOnce() -> T) -> T {
        Start::new("sync", "sync").arg("-f").arg(&self.volume.path).run();
        let device = file_system(&self.device.path).expect("a file system");
        let used_megabytes =
            u32::try_from((device.total_bytes - device.free_bytes) >> 20).expect("a small device");
        self.device.grow(used_megabytes + 128);
        let filler = self.device.fill();
        let outcome = meanwhile();
        self.device.grow(Self::DEVICE_MEGABYTES);
        std::fs::remove_file(filler).expect("a file of our own");
        outcome
    }

    /// See [`Volume::lose_power`].
    #[track_caller]
    pub fn lose_power(&self, kill: impl FnOnce()) {
        self.volume.lose_power(kill);
        self.allocate_metadata();
    }
}

impl Volume {
    /// A tmpfs in a folder of its own.
    #[track_caller]
    pub fn new(name: &str, megabytes: u32) -> Self {
        let home = TempDir::new(name);
        let mut volume = Self::on(home.path(), megabytes);
        volume._home = Some(home);
        volume
    }

    /// On a folder that is made where it is not there.
    #[track_caller]
    pub fn on(path: &Path, megabytes: u32) -> Self {
        assert!(rustix::process::geteuid().is_root(), "mounting needs root");
        std::fs::create_dir_all(path).expect("a folder in our own");
        mount(
            path,
            &["-t", "tmpfs", "-o", &format!("size={megabytes}m"), "tmpfs"],
        );
        Self {
            path: path.to_path_buf(),
            image: None,
            _home: None,
        }
    }

    /// An exFAT, which ignores letter case. It is mounted through FUSE, because not every kernel has a driver.
    #[track_caller]
    pub fn exfat(name: &str, megabytes: u64) -> Self {
        let home = TempDir::new(name);
        let (image, path) = (home.join("image"), home.join("mounted"));
        let file = std::fs::File::create(&image).expect("an empty file");
        file.set_len(megabytes << 20).expect("a sparse file");
        Start::new("mkfs.exfat", "/usr/sbin/mkfs.exfat").arg(&image).run();
        std::fs::create_dir(&path).expect("a folder in our own");
        mount(
            &path,
            &["-t", "exfat-fuse", "-o", "loop", &image.display().to_string()],
        );
        Self {
            path,
            image: None,
            _home: Some(home),
        }
    }

    /// An ext4 or xfs on a folder that is made, in a sparse file `image`.
    #[track_caller]
    pub fn on_disk(path: &Path, file_system: &str, image: &Path) -> Self {
        let file = std::fs::File::create(image).expect("an empty file");
        file.set_len(IMAGE_BYTES).expect("a sparse file");
        let mkfs = format!("/usr/sbin/mkfs.{file_system}");
        // Blocks of ext4 are smaller than a page on so small a disk, unlike on a real one.
        let block_size = if file_system == "xfs" { "size=4096" } else { "4096" };
        Start::new("mkfs", mkfs)
            .args(["-q", "-b", block_size])
            .arg(image)
            .run();
        std::fs::create_dir(path).expect("a folder in our own");
        mount(path, &["-o", "loop", &image.display().to_string()]);
        Self {
            path: path.to_path_buf(),
            image: Some((image.to_path_buf(), file_system.to_owned())),
            _home: None,
        }
    }

    /// Shuts a volume on a disk down without a flush, and mounts it again once `kill` has ended its users.
    #[track_caller]
    pub fn lose_power(&self, kill: impl FnOnce()) {
        let (image, file_system) = self.image.as_ref().expect("a volume on a disk");
        // The shutdown acts on whichever file system has the path.
        Start::new("mountpoint", "mountpoint")
            .arg("-q")
            .arg(&self.path)
            .run();
        let control = self.path.join("not-synced");
        std::fs::write(&control, "lost").expect("a new file");
        let shutdown = Start::new("xfs_io", "/usr/sbin/xfs_io").args(["-x", "-c", "shutdown"]);
        shutdown.arg(&self.path).run();
        kill();
        Start::new("umount", "umount").arg(&self.path).run();
        // A mount namespace that another test has made meanwhile keeps the dead file system alive, and a mount of the
        // same file would return to it.
        let copy = image.with_extension("copy");
        let sparse = Start::new("cp", "cp").arg("--sparse=always");
        sparse.arg(image).arg(&copy).run();
        std::fs::rename(copy, image).expect("a file of our own");
        // That file system also keeps its UUID, which xfs would not mount twice.
        let options = if file_system == "xfs" {
            "loop,nouuid"
        } else {
            "loop"
        };
        mount(&self.path, &["-o", options, &image.display().to_string()]);
        assert_ne!(
            std::fs::read_to_string(&control).ok().as_deref(),
            Some("lost"),
            "the cut takes nothing"
        );
        let _ = std::fs::remove_file(control);
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Takes every byte that is left.
    #[track_caller]
    pub fn fill(&self) -> PathBuf {
        use std::io::Write;
        let filler = self.path.join("filler");
        let mut file = std::fs::File::create(&filler).expect("an empty file");
        for size in [1 << 20, 1 << 12, 1] {
            while file.write_all(&vec![0; size]).is_ok() {}
        }
        // XFS goes on reporting a few blocks that no file gets.
        assert!(file_system(&self.path).expect("a file system").free_bytes < 64 << 10);
        filler
    }

    /// As a claim that has been grown under its file system.
    #[track_caller]
    pub fn grow(&self, megabytes: u32) {
        mount(&self.path, &["-o", &format!("remount,size={megabytes}m")]);
    }

    /// A process that opens a file from now on finds the file system read-only, until [`Self::writable`]. The
    /// same directory is mounted once more over itself: one that is written to cannot be remounted.
    #[track_caller]
    pub fn read_only(&self) {
        mount(&self.path, &["--bind", &self.path.display().to_string()]);
        mount(&self.path, &["-o", "remount,bind,ro"]);
        assert!(file_system(&self.path).expect("a file system").read_only);
    }

    #[track_caller]
    pub fn writable(&self) {
        let status = Command::new("umount").arg("-l").arg(&self.path).status();
        assert!(status.expect("umount runs").success());
        assert!(!file_system(&self.path).expect("a file system").read_only);
    }
}

#[track_caller]
fn mount(path: &Path, args: &[&str]) {
    let status = Command::new("mount").args(args).arg(path).status();
    assert!(
        status.expect("mount runs").success(),
        "mount {args:?} {}",
        path.display()
    );
}

impl Drop for Volume {
    fn drop(&mut self) {
        // What is mounted over it too, where a test failed.
        for _ in 0..2 {
            let _ = Command::new("umount")
                .arg("-l")
                .arg(&self.path)
                .stderr(std::process::Stdio::null())
                .status();
        }
    }
}
