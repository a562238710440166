//! The series that the alert on a filling volume reads.
use std::fmt;

use parking_lot::Mutex;
use prometheus_client::encoding::DescriptorEncoder;
use tidemark_core::contract::Volume;
use tidemark_core::filling::{GrowingLog, VolumeReading, VolumeTrend};
use tidemark_core::retention::Rules;
use tidemark_core::telemetry::clock::millis;
use tidemark_core::telemetry::series::Series;

use crate::observe::observer::Observer;

/// What the scrapes have seen of the volume.
#[derive(Debug)]
pub(super) struct VolumeSeries {
    /// The id of the data directory. By it a rule finds the history of this volume, whatever the address and the job.
    id: String,
    trend: Mutex<VolumeTrend>,
}

impl VolumeSeries {
    pub fn new(id: String) -> Self {
        Self {
            id,
            trend: Mutex::default(),
        }
    }

    /// Reads the volume, and writes its series. They are absent while the file system does not answer.
    #[allow(clippy::cast_precision_loss, reason = "a ratio: its first 15 digits do")]
    pub fn write(
        &self,
        observer: &Observer,
        now_ms: i64,
        encoder: &mut DescriptorEncoder<'_>,
    ) -> fmt::Result {
        let mut free = Series::new(
            "tidemark_volume_free_ratio",
            "The share of the volume that is free",
        );
        let mut filling = Series::new(
            "tidemark_volume_filling",
            "The share of the volume that is free, if it will be full within four hours, else 1",
        );
        let volume = observer.health.volume();
        if volume.total_bytes > 0 {
            let ratio = volume.free_bytes as f64 / volume.total_bytes as f64;
            let reading = read(observer, volume, now_ms);
            let mut trend = self.trend.lock();
            trend.add(reading);
            free.push(Vec::new(), ratio);
            let value = if trend.is_filling() { ratio } else { 1.0 };
            filling.push(vec![("id", self.id.clone())], value);
        }
        free.write(encoder)?;
        filling.write(encoder)
    }
}

fn read(observer: &Observer, volume: Volume, now_ms: i64) -> VolumeReading {
    let passes = &observer.passes;
    let deletes_nothing = passes.state.is_blocked_by_clock() || observer.state_check.is_in_doubt();
    let future_timestamps = passes.state.blocked();
    let (mut log_bytes, mut peak_bytes) = (0_i64, 0_i64);
    for topic in observer.catalog.snapshot().iter() {
        for (partition, log) in topic.logs() {
            let mut rules = Rules::from(&*log.settings());
            if deletes_nothing {
                rules = Rules::unlimited();
            } else if future_timestamps.contains(&(topic.record.name.clone(), partition)) {
                rules.retention_ms = -1;
            }
            let bytes_per_second = log.bytes_per_second();
            let (size, peak) = log.with_profile(|segments, _| {
                let growing = GrowingLog {
                    segments,
                    rules,
                    bytes_per_second,
                    check_interval_ms: millis(observer.config.check_interval),
                };
                (segments.total_bytes(), growing.peak_bytes(now_ms))
            });
            log_bytes = log_bytes.saturating_add(size);
            peak_bytes = peak_bytes.saturating_add(peak);
        }
    }
    VolumeReading {
        at_ms: millis(observer.config.clock.monotonic()),
        volume,
        log_bytes,
        peak_bytes,
    }
}
