//! The real engine on real files, with a clock and periodic work that the history drives.
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use tempfile::TempDir;
use tidemark_core::contract::{EngineEvent, ObservedTopic};
use tidemark_core::telemetry::clock::Clock as _;
use tidemark_core::telemetry::manual_clock::ManualClock;
use tidemark_engine::config::EngineConfig;
use tidemark_engine::{Engine, Platform, Starting};
use tidemark_log::open_log::Durability;
use tidemark_operator::backend::engine::ControlClient;

use super::TOPIC;
use super::clients::Clients;
use super::disk::{CachedFiles, Machine, is_segment};
use super::steps::Stop;

/// A history ends years before the real time, so a file with a later time has been written since the last step.
pub(super) const START_MS: i64 = 1_500_000_000_000;
/// No load on the machine holds a request up for this long.
const DEADLINE: Duration = Duration::from_secs(300);

pub(super) struct Sidecar {
    pub engine: Arc<Engine>,
    pub control: Arc<ControlClient>,
    pub clients: Clients,
    pub clock: Arc<ManualClock>,
    pub machine: Arc<Machine>,
    volume: Arc<TempDir>,
    last_event: u64,
}

impl Sidecar {
    pub async fn new(durability: Durability) -> Self {
        let volume = new_volume();
        // The engine would fill it with a mebibyte, which only a full disk needs.
        File::create(volume.path().join("state.redb.reserve")).unwrap();
        Self::start(
            Arc::default(),
            volume,
            Arc::new(ManualClock::at(START_MS)),
            durability,
        )
        .await
    }

    async fn start(
        machine: Arc<Machine>,
        volume: Arc<TempDir>,
        clock: Arc<ManualClock>,
        durability: Durability,
    ) -> Self {
        let any_port = ([127, 0, 0, 1], 0).into();
        let config = EngineConfig {
            listen: any_port,
            control: Some(any_port),
            clock: clock.clone(),
            memory: Some(1 << 30),
            durability,
            ..EngineConfig::new(volume.path())
        };
        let platform = Platform {
            files: Arc::new(CachedFiles::new(Arc::clone(&machine), volume.path())),
            ..Platform::of(&config)
        };
        let starting = Starting::begin(config, platform).await.unwrap();
        let engine = starting.without_upkeep().finish().await.unwrap();
        let control = ControlClient::new(&engine.control_address().unwrap().to_string(), None).unwrap();
        Self {
            control: Arc::new(control.with_deadline(DEADLINE)),
            clients: Clients::new(engine.listening().unwrap()),
            engine,
            clock,
            machine,
            volume,
            last_event: 0,
        }
    }

    pub async fn stop(&mut self) {
        self.machine.hold_flushes(false);
        self.clients.disconnect();
        self.engine.shutdown().await;
    }

    /// A copy of the files of a running engine is what `kill -9` would leave. After a loss of power, returns by
    /// partition how many records each segment has kept.
    pub async fn restart(&mut self, stop: Stop, durability: Durability) -> BTreeMap<usize, Vec<i64>> {
        let (mut machine, mut volume) = (Arc::clone(&self.machine), Arc::clone(&self.volume));
        if stop != Stop::Clean {
            (machine, volume) = (Arc::new(self.machine.copy()), new_volume());
            copy_files(self.volume.path(), volume.path());
        }
        self.stop().await;
        let mut kept: BTreeMap<usize, Vec<i64>> = BTreeMap::new();
        if let Stop::PowerLoss(seed) = stop {
            for (segment, records) in machine.lose_power(volume.path(), seed) {
                let directory = segment.parent().unwrap().to_str().unwrap();
                let partition = directory.rsplit('-').next().unwrap().parse().unwrap();
                kept.entry(partition).or_default().push(records);
            }
        }
        self.volume = Arc::clone(&volume);
        self.stamp_segments();
        *self = Self::start(machine, volume, Arc::clone(&self.clock), durability).await;
        kept
    }

    pub fn drop_unsynced(&self) {
        self.machine.drop_unsynced(self.volume.path());
    }

    pub fn write_back(&self) {
        self.machine.write_back(self.volume.path());
    }

    pub fn advance(&self, ms: i64) {
        self.stamp_segments();
        self.clock.advance_ms(ms);
    }

    pub fn observe(&self) -> Option<ObservedTopic> {
        self.engine.observe(TOPIC).ok()
    }

    /// The events since the last call.
    pub fn take_events(&mut self) -> Vec<EngineEvent> {
        let events = self.engine.recent_events(self.last_event);
        self.last_event = events.last().map_or(self.last_event, |event| event.sequence);
        events
    }

    /// The kernel stamps files by the real clock, and a start takes the arrival of records from those times.
    fn stamp_segments(&self) {
        let now = UNIX_EPOCH + Duration::from_millis(self.clock.wall_ms() as u64);
        let partitions = entries(&self.volume.path().join("logs"));
        let files = partitions
            .filter(|path| path.is_dir())
            .flat_map(|path| entries(&path));
        for segment in files.filter(|path| is_segment(path)) {
            if segment.metadata().unwrap().modified().unwrap() > now {
                File::open(segment).unwrap().set_modified(now).unwrap();
            }
        }
    }
}

/// A directory in memory where there is one, because a history waits for hundreds of fsyncs.
fn new_volume() -> Arc<TempDir> {
    let prefix = "tidemark-history-";
    let volume = TempDir::with_prefix_in(prefix, "/dev/shm").or_else(|_| TempDir::with_prefix(prefix));
    Arc::new(volume.unwrap())
}

fn entries(directory: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(directory)
        .unwrap()
        .map(|entry| entry.unwrap().path())
}

fn copy_files(from: &Path, to: &Path) {
    for path in entries(from) {
        let (copy, metadata) = (to.join(path.file_name().unwrap()), path.metadata().unwrap());
        if metadata.is_dir() {
            fs::create_dir(&copy).unwrap();
            copy_files(&path, &copy);
            continue;
        }
        fs::copy(&path, &copy).unwrap();
        if is_segment(&path) {
            File::open(copy)
                .unwrap()
                .set_modified(metadata.modified().unwrap())
                .unwrap();
        }
    }
}
