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

        let memory = tidemark_platform::memory_use();
        let open = tidemark_platform::open_descriptors().map(|open| open as u64);
        let limit = getrlimit(Resource::Nofile).current;
        for (name, help, value) in [
            ("process_resident_memory_bytes", "Memory in use", memory.resident),
            (
                "process_virtual_memory_bytes",
                "Address space in use",
                memory.address_space,
            ),
            ("process_open_fds", "Open file descriptors", open),
            ("process_max_fds", "Limit of open file descriptors", limit),
        ] {
            // Where the kernel does not report it, there is no series rather than a zero.
            if let Some(value) = value.and_then(|value| i64::try_from(value).ok()) {
                encoder
                    .encode_descriptor(name, help, None, MetricType::Gauge)?
                    .encode_gauge(&value)?;
            }
        }
        Ok(())
    }
}
