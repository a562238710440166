//! Metrics of the process itself, under the names that every Prometheus client library gives them.
use std::fmt;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, NoLabelSet};
use prometheus_client::metrics::MetricType;
use rustix::process::{Resource, getrlimit};
use rustix::time::{ClockId, clock_gettime};

/// Reads the process at each scrape.
#[derive(Debug)]
pub struct Process {
    /// Since 1970.
    started: Duration,
}

impl Default for Process {
    /// To be made when the process starts.
    fn default() -> Self {
        Self {
            started: SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default(),
        }
    }
}

/// A line of `/proc/self/status` in bytes, which Linux gives in KiB.
fn memory(status: &str, name: &str) -> Option<i64> {
    let line = status.lines().find_map(|line| line.strip_prefix(name))?;
    let kib: i64 = line.split_whitespace().next()?.parse().ok()?;
    kib.checked_mul(1024)
}

impl Collector for Process {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let used = Duration::try_from(clock_gettime(ClockId::ProcessCPUTime)).unwrap_or_default();
        let help = "Processor time used, in user and system mode";
        encoder
            .encode_descriptor("process_cpu_seconds", help, None, MetricType::Counter)?
            .encode_counter::<NoLabelSet, _, f64>(&used.as_secs_f64(), None)?;
        let help = "When the process started, in seconds since 1970";
        encoder
            .encode_descriptor("process_start_time_seconds", help, None, MetricType::Gauge)?
            .encode_gauge(&self.started.as_secs_f64())?;

        let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
        let open = std::fs::read_dir("/proc/self/fd").ok();
        let most = getrlimit(Resource::Nofile).current;
        for (name, help, value) in [
            (
                "process_resident_memory_bytes",
                "Memory in use",
                memory(&status, "VmRSS:"),
            ),
            (
                "process_virtual_memory_bytes",
                "Address space in use",
                memory(&status, "VmSize:"),
            ),
            (
                "process_open_fds",
                "Open file descriptors",
                open.and_then(|open| i64::try_from(open.count()).ok()),
            ),
            (
                "process_max_fds",
                "Limit of open file descriptors",
                most.and_then(|most| i64::try_from(most).ok()),
            ),
        ] {
            // Where the kernel does not report it, there is no series rather than a zero.
            if let Some(value) = value {
                encoder
                    .encode_descriptor(name, help, None, MetricType::Gauge)?
                    .encode_gauge(&value)?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_is_read_in_bytes() {
        let status = "Name:\tx\nVmSize:\t  2048 kB\nVmRSS:\t  12 kB\n";
        assert_eq!(memory(status, "VmRSS:"), Some(12 << 10));
        assert_eq!(memory(status, "VmSize:"), Some(2 << 20));
        assert_eq!(memory("", "VmRSS:"), None);
    }
}
