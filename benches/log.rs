//! Speed of the partition log, in figures to read and not to assert: appends against plain page-cache writes
//! on the same disk in the same run, opening after a clean stop, a retention pass with nothing to delete, and a
//! cleaning.
//!
//! `cargo bench --bench log [append|check|open|pass|clean]…`; `TIDEMARK_BENCH_DIR` is where the files go
//! (default: a temporary directory), `TIDEMARK_BENCH_MB` how much is cleaned (default: 2000).
#![allow(clippy::print_stdout, reason = "it prints its figures")]
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use parking_lot::Mutex;
use tidemark_core::settings::{Overrides, TopicSettings};
use tidemark_core::telemetry::clock::{Clock, SystemClock};
use tidemark_log::compaction::{Cleaning, CleaningLimits, DEFAULT_MAP_BYTES};
use tidemark_log::error::LogError;
use tidemark_log::fs::files::{DiskFiles, Files};
use tidemark_log::fs::handles::HandleCache;
use tidemark_log::fs::names::{SegmentFile, segment_path};
use tidemark_log::index::index_file::IndexEntry as _;
use tidemark_log::index::time_index::TimestampOffset;
use tidemark_log::open_log::{Durability, LogStarts, OpenLog};
use tidemark_log::partition::PartitionLog;
use tidemark_log::producer::producer_state::ProducerStates;
use tidemark_log::producer::snapshot;
use tidemark_log::record::batch;
use tidemark_log::record::batch::{BatchHeader, HEADER_LEN};
use tidemark_log::record::compression;
use tidemark_log::record::compression::Codec;
use tidemark_log::record::records::RecordWriter;
use tidemark_log::record::validate;
use tidemark_log::record::validate::AppendRules;

const MIB: usize = 1 << 20;

#[derive(Debug)]
struct NoStarts;

impl LogStarts for NoStarts {
    fn persist(&self, _: &str, _: i32, _: i64) -> Result<(), LogError> {
        Ok(())
    }
}

fn main() -> Result<()> {
    let asked: Vec<String> = std::env::args()
        .skip(1)
        .filter(|argument| !argument.starts_with("--"))
        .collect();
    let wanted = |name: &str| asked.is_empty() || asked.iter().any(|other| other == name);
    let directory = match std::env::var_os("TIDEMARK_BENCH_DIR") {
        Some(parent) => tempfile::tempdir_in(parent),
        None => tempfile::tempdir(),
    }
    .context("no place for the files")?;
    if wanted("append") {
        append(directory.path())?;
    }
    if wanted("check") {
        check()?;
    }
    if wanted("open") {
        open(directory.path())?;
    }
    if wanted("pass") {
        pass(directory.path())?;
    }
    if wanted("clean") {
        clean(directory.path())?;
    }
    Ok(())
}

fn batch_of(size: usize, timestamp: i64, records: usize) -> Vec<u8> {
    let mut writer = RecordWriter::default();
    let value = vec![b'v'; size / records.max(1)];
    for _ in 0..records {
        writer.push(0, None, Some(&value), 0, &[]);
    }
    writer.into_batch(timestamp)
}

fn open_log(directory: &Path, settings: &Arc<TopicSettings>, handles: &Arc<HandleCache>) -> OpenLog {
    OpenLog {
        files: DiskFiles::shared(),
        directory: directory.to_owned(),
        topic: "bench".to_owned(),
        partition: 0,
        settings: Arc::clone(settings),
        clock: Arc::new(SystemClock::new()),
        handles: Arc::clone(handles),
        durability: Durability::PageCache,
        log_starts: Arc::new(NoStarts),
        clean: true,
        recovery_point: 0,
        log_start: 0,
        producer_expiration_ms: 86_400_000,
    }
}

/// Processor time of this process so far, in steps of 10 ms: what counts where the machine is shared.
fn cpu() -> Duration {
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap_or_default();
    let fields = stat.rsplit(')').next().unwrap_or_default().split_whitespace();
    let ticks: u64 = fields
        .skip(11)
        .take(2)
        .filter_map(|field| field.parse::<u64>().ok())
        .sum();
    Duration::from_millis(10 * ticks)
}

fn rate(bytes: usize, took: Duration) -> f64 {
    bytes as f64 / MIB as f64 / took.as_secs_f64()
}

/// Batches of one mebibyte with a thousand records each, against plain writes of the same bytes.
fn append(directory: &Path) -> Result<()> {
    const ROUNDS: usize = 5;
    const BATCHES: usize = 256;
    let settings = Arc::new(TopicSettings {
        max_message_bytes: 4 << 20,
        segment_bytes: 128 << 20,
        ..TopicSettings::default()
    });
    let batch = batch_of(MIB, SystemClock::new().wall_ms(), 1_000);
    let handles = HandleCache::new(64);
    let (mut plain_best, mut log_best) = (0.0_f64, 0.0_f64);
    let plain_writes = || -> Result<f64> {
        let path = directory.join("plain");
        let file = File::create(&path)?;
        let start = Instant::now();
        for n in 0..BATCHES {
            file.write_all_at(&batch, (n * batch.len()) as u64)?;
        }
        let plain = rate(BATCHES * batch.len(), start.elapsed());
        drop(file);
        std::fs::remove_file(&path)?;
        Ok(plain)
    };
    let appends = || -> Result<f64> {
        let partition = directory.join("append-0");
        DiskFiles.create_dir(&partition)?;
        let log = PartitionLog::open(open_log(&partition, &settings, &handles))?;
        let start = Instant::now();
        for _ in 0..BATCHES {
            log.append(&batch, 0)?;
        }
        let logged = rate(BATCHES * batch.len(), start.elapsed());
        drop(log);
        std::fs::remove_dir_all(&partition)?;
        Ok(logged)
    };
    for round in 0..ROUNDS {
        // They take turns in going first: what the one leaves behind in the page cache must not favour the
        // other.
        let (plain, logged) = if round % 2 == 0 {
            let plain = plain_writes()?;
            (plain, appends()?)
        } else {
            let logged = appends()?;
            (plain_writes()?, logged)
        };
        println!(
            "append, round {round}: plain writes {plain:.0} MiB/s, log {logged:.0} MiB/s, {:.0} %",
            100.0 * logged / plain
        );
        plain_best = plain_best.max(plain);
        log_best = log_best.max(logged);
    }
    println!(
        "append, best: plain writes {plain_best:.0} MiB/s, log {log_best:.0} MiB/s, {:.0} %",
        100.0 * log_best / plain_best
    );
    Ok(())
}

/// What it costs to read every record of a batch before it is appended, by codec, beside its checksum alone.
fn check() -> Result<()> {
    const BYTES: usize = 512 * MIB;
    let now_ms = SystemClock::new().wall_ms();
    let rules = AppendRules::from(&TopicSettings {
        max_message_bytes: 4 << 20,
        ..TopicSettings::default()
    });
    for (size, records) in [(16 << 10, 16), (MIB, 1_000), (MIB, 10_000)] {
        let plain = text_batch(size, now_ms, records);
        let mut header = BatchHeader::parse(&plain)?;
        for codec in Codec::ALL {
            header.attributes = codec.id();
            let packed = compression::compress(codec, plain.get(HEADER_LEN..).unwrap_or_default(), None)?;
            let batch = batch::encode(&header, &packed);
            let rounds = BYTES / size;
            let before = cpu();
            for _ in 0..rounds {
                BatchHeader::parse(&batch)?.check_crc(std::hint::black_box(&batch))?;
            }
            let checksum = cpu().saturating_sub(before);
            for _ in 0..rounds {
                validate::validate(&validate::single_batch(&batch)?, &rules, now_ms, usize::MAX)?;
            }
            let whole = cpu().saturating_sub(before).saturating_sub(checksum);
            println!(
                "check, {} KiB in {records} records, {} ({} %): {:.2} s of CPU per GiB, checksum {:.2} s",
                size >> 10,
                codec.name(),
                100 * batch.len() / plain.len(),
                2.0 * whole.as_secs_f64(),
                2.0 * checksum.as_secs_f64(),
            );
        }
    }
    Ok(())
}

/// Records that compress about as log lines do.
fn text_batch(size: usize, timestamp: i64, records: usize) -> Vec<u8> {
    let mut random = fastrand::Rng::with_seed(1);
    let mut writer = RecordWriter::default();
    for _ in 0..records {
        let mut value = String::new();
        while value.len() < size / records {
            value.push_str(&format!("level=info order={} status=paid ", random.u32(..)));
        }
        value.truncate(size / records);
        writer.push(0, None, Some(value.as_bytes()), 0, &[]);
    }
    let template = batch_of(1, timestamp, records);
    let header = BatchHeader::parse(&template).unwrap_or_else(|error| panic!("{error}"));
    batch::encode(&header, &writer.into_bytes())
}

/// Partition directories as a clean stop leaves them, made without going through the log.
fn make_partitions(directory: &Path, partitions: usize, segments: i64) -> Result<Vec<std::path::PathBuf>> {
    let now_ms = SystemClock::new().wall_ms();
    let mut paths = Vec::with_capacity(partitions);
    let template = batch_of(100, now_ms, 1);
    for partition in 0..partitions {
        let path = directory.join(format!("bench-{partition}"));
        DiskFiles.create_dir(&path)?;
        for base_offset in 0..segments {
            let mut bytes = template.clone();
            batch::set_base_offset(&mut bytes, base_offset);
            std::fs::write(segment_path(&path, base_offset, SegmentFile::Log), bytes)?;
            std::fs::write(segment_path(&path, base_offset, SegmentFile::OffsetIndex), [])?;
            let closing = TimestampOffset {
                timestamp: now_ms,
                offset: base_offset,
            };
            let closing = closing.encode(base_offset).context("an offset at its own base")?;
            std::fs::write(segment_path(&path, base_offset, SegmentFile::TimeIndex), closing)?;
            if base_offset > 0 {
                snapshot::write(&DiskFiles, &path, base_offset, &ProducerStates::default())?;
            }
        }
        snapshot::write(&DiskFiles, &path, segments, &ProducerStates::default())?;
        paths.push(path);
    }
    Ok(paths)
}

fn open_all(paths: &[std::path::PathBuf]) -> Result<Vec<PartitionLog>> {
    let settings = Arc::new(TopicSettings::default());
    let handles = HandleCache::new(512);
    let next = AtomicUsize::new(0);
    let opened = Mutex::new(Vec::with_capacity(paths.len()));
    let threads = std::thread::available_parallelism().map_or(2, usize::from);
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                while let Some(path) = paths.get(next.fetch_add(1, Ordering::Relaxed)) {
                    let log = PartitionLog::open(open_log(path, &settings, &handles));
                    opened.lock().push(log);
                }
            });
        }
    });
    opened
        .into_inner()
        .into_iter()
        .map(|log| log.map_err(Into::into))
        .collect()
}

fn open(directory: &Path) -> Result<()> {
    let parent = directory.join("open");
    std::fs::create_dir(&parent)?;
    let paths = make_partitions(&parent, 1_000, 100)?;
    for round in 0..3 {
        let (start, before) = (Instant::now(), cpu());
        let logs = open_all(&paths)?;
        let (took, worked) = (start.elapsed(), cpu().saturating_sub(before));
        let segments: usize = logs.iter().map(|log| log.segments().len()).sum();
        println!(
            "open, round {round}: {} partitions, {segments} segments in {} ms, {} ms of CPU",
            logs.len(),
            took.as_millis(),
            worked.as_millis()
        );
    }
    std::fs::remove_dir_all(&parent)?;
    Ok(())
}

fn pass(directory: &Path) -> Result<()> {
    let parent = directory.join("pass");
    std::fs::create_dir(&parent)?;
    let paths = make_partitions(&parent, 10_000, 10)?;
    let logs = open_all(&paths)?;
    let now_ms = SystemClock::new().wall_ms();
    for round in 0..3 {
        let (start, before) = (Instant::now(), cpu());
        let mut deleted = 0;
        for log in &logs {
            log.idle_roll(now_ms)?;
            deleted += log.retain(now_ms)?.deleted.len();
        }
        let (took, worked) = (start.elapsed(), cpu().saturating_sub(before));
        println!(
            "pass, round {round}: {} partitions, {deleted} segments deleted, {} µs, {} ms of CPU",
            logs.len(),
            took.as_micros(),
            worked.as_millis()
        );
    }
    std::fs::remove_dir_all(&parent)?;
    Ok(())
}

/// A figure of `/proc/self/status` in MiB.
fn memory_mib(name: &str) -> Result<f64> {
    let status = std::fs::read_to_string("/proc/self/status")?;
    let line = status.lines().find_map(|line| line.strip_prefix(name));
    let kib = line
        .and_then(|line| line.split_whitespace().next())
        .context("no such figure")?;
    Ok(kib.parse::<f64>()? / 1024.0)
}

/// One cleaning of a log with a million random keys for each 2 GB, in batches of 16 KiB before compression.
fn clean(directory: &Path) -> Result<()> {
    let megabytes: usize = std::env::var("TIDEMARK_BENCH_MB").map_or(Ok(2000), |text| text.parse())?;
    let keys = megabytes * 500;
    let compacted = Overrides::from([("cleanup.policy".to_owned(), "compact".to_owned())]);
    let settings = Arc::new(TopicSettings::resolve(&[&compacted])?);
    let now_ms = SystemClock::new().wall_ms();
    let mut random = fastrand::Rng::with_seed(1);
    let text: String = (0..10_000)
        .map(|_| format!("level=info order={} status=paid ", random.u32(..)))
        .collect();
    for (value_bytes, codec) in [
        (100, Codec::None),
        (1000, Codec::None),
        (100, Codec::Lz4),
        (100, Codec::Zstd),
    ] {
        let partition = directory.join("clean-0");
        DiskFiles.create_dir(&partition)?;
        let log = PartitionLog::open(open_log(&partition, &settings, &HandleCache::new(64)))?;
        let per_batch = (16 << 10) / (value_bytes + 20);
        let mut header = BatchHeader::parse(&batch_of(1, now_ms, per_batch))?;
        header.attributes = codec.id();
        let mut plain_bytes = 0;
        while plain_bytes < megabytes * 1_000_000 {
            let mut writer = RecordWriter::default();
            for _ in 0..per_batch {
                let key = format!("key-{:08}", random.usize(..keys));
                let value = &text.as_bytes()[random.usize(..text.len() - value_bytes)..][..value_bytes];
                writer.push(0, Some(key.as_bytes()), Some(value), 0, &[]);
            }
            let plain = writer.into_bytes();
            plain_bytes += plain.len();
            log.append(
                &batch::encode(&header, &compression::compress(codec, &plain, None)?),
                0,
            )?;
        }
        log.idle_roll(i64::MAX)?;
        log.flush()?;
        // Resets the peak.
        std::fs::write("/proc/self/clear_refs", "5")?;
        let (start, before, resident) = (Instant::now(), cpu(), memory_mib("VmRSS:")?);
        let outcome = log.clean(&Cleaning {
            now_ms,
            checkpoint: None,
            map_bytes: DEFAULT_MAP_BYTES,
            cancel: &AtomicBool::new(false),
            guard: &CleaningLimits::NONE,
        });
        let (took, worked, peak) = (
            start.elapsed(),
            cpu().saturating_sub(before),
            memory_mib("VmHWM:")?,
        );
        anyhow::ensure!(
            outcome.result? == log.log_end(),
            "the keys do not fit into the map"
        );
        println!(
            "clean, {megabytes} MB, {keys} keys, {value_bytes} B values, {}: {:.0} MB/s, {:.2} s, {:.2} s of CPU, \
             {} MB to {} MB on disk, peak memory {peak:.0} MiB ({resident:.0} MiB before)",
            codec.name(),
            plain_bytes as f64 / 1e6 / took.as_secs_f64(),
            took.as_secs_f64(),
            worked.as_secs_f64(),
            outcome.read_bytes / 1_000_000,
            outcome.written_bytes / 1_000_000,
        );
        drop(log);
        std::fs::remove_dir_all(&partition)?;
    }
    Ok(())
}
