//! What the kernel reports of this process and its machine.
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

use crate::MemoryUse;

/// The limit of open files to ask for; beyond it the kernel's table grows for nothing.
pub const WANTED_OPEN_FILES: u64 = 1 << 20;

/// One word that names the present boot, and the time since then, with what the machine slept.
pub fn boot_id_and_uptime() -> Option<(String, Duration)> {
    let boot = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
    let boot = boot.split_whitespace().next()?.to_owned();
    Some((boot, Duration::try_from(clock_gettime(ClockId::Boottime)).ok()?))
}

/// How many descriptors this process has open.
pub fn open_descriptors() -> Option<usize> {
    std::fs::read_dir("/proc/self/fd").ok().map(Iterator::count)
}

/// The memory that this process has in use.
pub fn memory_use() -> MemoryUse {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    MemoryUse {
        resident: status_bytes(&status, "VmRSS:"),
        address_space: status_bytes(&status, "VmSize:"),
    }
}

/// A line of `/proc/self/status` in bytes, which Linux gives in KiB.
fn status_bytes(status: &str, name: &str) -> Option<u64> {
    let line = status.lines().find_map(|line| line.strip_prefix(name))?;
    let kib: u64 = line.split_whitespace().next()?.parse().ok()?;
    kib.checked_mul(1024)
}

/// The smallest of the machine's memory and the limits of the control groups that this process is in, bytes.
pub fn memory_limit() -> Option<u64> {
    let machine = rustix::system::sysinfo();
    let machine = (machine.totalram as u64).saturating_mul(u64::from(machine.mem_unit));
    let groups = std::fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    group_limit(Path::new("/sys/fs/cgroup"), &groups)
        .into_iter()
        .chain([machine])
        .min()
}

/// The smallest memory limit of the control groups in `groups`, written as in `/proc/self/cgroup`, and of
/// those above them.
fn group_limit(root: &Path, groups: &str) -> Option<u64> {
    let files = groups.lines().filter_map(|line| {
        let mut parts = line.splitn(3, ':').skip(1);
        let (controllers, path) = (parts.next()?, parts.next()?.trim_start_matches('/'));
        let (root, file) = if controllers.is_empty() {
            (root.to_owned(), "memory.max")
        } else if controllers.split(',').any(|name| name == "memory") {
            (root.join("memory"), "memory.limit_in_bytes")
        } else {
            return None;
        };
        // Inside a container the path can be the host's, which is not there: the root is the container's own
        // group then.
        let own = root.join(path);
        let above: Vec<PathBuf> = own
            .ancestors()
            .take_while(|directory| directory.starts_with(&root))
            .map(|directory| directory.join(file))
            .collect();
        Some(above)
    });
    let limits = files.flatten().filter_map(|file| {
        // "max" is none.
        std::fs::read_to_string(file).ok()?.trim().parse::<u64>().ok()
    });
    limits.min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_process_sees_the_same_boot() {
        let (first, second) = (boot_id_and_uptime().unwrap(), boot_id_and_uptime().unwrap());
        assert_eq!(first.0, second.0);
        assert!(Duration::ZERO < first.1 && first.1 <= second.1);
    }

    #[test]
    fn memory_is_read_in_bytes() {
        let status = "Name:\tx\nVmSize:\t  2048 kB\nVmRSS:\t  12 kB\n";
        assert_eq!(status_bytes(status, "VmRSS:"), Some(12 << 10));
        assert_eq!(status_bytes(status, "VmSize:"), Some(2 << 20));
        assert_eq!(status_bytes("", "VmRSS:"), None);
    }

    #[test]
    fn the_smallest_limit_of_a_control_group_and_those_above_holds() {
        let root = tempfile::tempdir().unwrap();
        let write = |path: &str, limit: &str| {
            let file = root.path().join(path);
            std::fs::create_dir_all(file.parent().unwrap()).unwrap();
            std::fs::write(file, limit).unwrap();
        };
        write("pods/one/memory.max", "max\n");
        write("pods/memory.max", "1073741824\n");
        write("memory/docker/memory.limit_in_bytes", "9223372036854771712\n");
        write("memory/memory.limit_in_bytes", "536870912\n");
        assert_eq!(group_limit(root.path(), "0::/pods/one\n"), Some(1 << 30));
        let first = "12:cpu,cpuacct:/docker\n3:memory:/docker\n";
        assert_eq!(group_limit(root.path(), first), Some(512 << 20));
        assert_eq!(group_limit(root.path(), "3:memory:/not/here\n"), Some(512 << 20));
        assert_eq!(group_limit(root.path(), "5:cpu:/docker\n"), None);
    }
}
