//! `DATA/events.jsonl`: the history of events over a restart, one JSON object a line.
//!
//! Best effort: the file is never synced, a malformed line is skipped, and a failed write is repeated later.
//! No decision depends on it.
use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::path::{Path, PathBuf};

use rustix::fs::{Mode, OFlags};
use serde::Serialize;
use tidemark_core::contract::EngineEvent;
use tidemark_core::event_history::EventHistory;
use tidemark_log::fs::private;
use tidemark_log::store::format::{self, NewerFormat};

/// The name of the file in a data directory.
pub(crate) const NAME: &str = "events.jsonl";
const FORMAT_VERSION: u32 = 1;
/// Appended bytes after which the file is rewritten, without the events that are no longer kept.
const REWRITE_AFTER_BYTES: usize = 4 << 20;
/// The most bytes that are read.
const MOST_BYTES: u64 = 32 << 20;
/// A higher sequence number is damage, and counting on from it could overflow.
const HIGHEST_SEQUENCE: u64 = 1 << 53;

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct EventLine<'a> {
    #[serde(flatten)]
    event: &'a EngineEvent,
    format_version: u32,
}

/// Checks the version of the first line. It is that of all, because each run writes the file anew.
pub(crate) fn check_format(path: &Path) -> Result<(), NewerFormat> {
    let first = open(path, OFlags::RDONLY)
        .ok()
        .and_then(|file| BufReader::new(file.take(MOST_BYTES)).split(b'\n').next()?.ok());
    format::check_json(&first.unwrap_or_default(), FORMAT_VERSION)
}

/// The file, and how much of the history it has.
#[derive(Debug)]
pub struct EventFile {
    path: PathBuf,
    /// The sequence number of its newest event.
    last: u64,
    /// Bytes since it was written whole; `None` where its end may be torn.
    appended: Option<usize>,
}

impl EventFile {
    /// Reads the file of a data directory; nothing is written.
    pub fn load(data: &Path) -> (Self, EventHistory) {
        let path = data.join(NAME);
        let mut history = EventHistory::default();
        if let Ok(file) = open(&path, OFlags::RDONLY) {
            let lines = BufReader::new(file.take(MOST_BYTES))
                .split(b'\n')
                .map_while(Result::ok);
            for event in lines.filter_map(|line| serde_json::from_slice::<EngineEvent>(&line).ok()) {
                if event.sequence > history.last() && event.sequence < HIGHEST_SEQUENCE {
                    history.push(event);
                }
            }
        }
        (
            Self {
                path,
                last: history.last(),
                appended: None,
            },
            history,
        )
    }

    /// What the next [`write`](Self::write) has to be given.
    pub fn unwritten(&self, history: &EventHistory) -> Vec<EngineEvent> {
        let is_rewritten = self.appended.is_none() && history.last() > self.last;
        history
            .after(if is_rewritten { 0 } else { self.last })
            .cloned()
            .collect()
    }

    /// Appends the events, or replaces the file by them.
    pub fn write(&mut self, events: &[EngineEvent]) -> io::Result<()> {
        let Some(newest) = events.last() else {
            return Ok(());
        };
        let mut lines = Vec::new();
        for event in events {
            let line = EventLine {
                event,
                format_version: FORMAT_VERSION,
            };
            serde_json::to_writer(&mut lines, &line)?;
            lines.push(b'\n');
        }
        if let Some(appended) = self.appended.take() {
            write_durably(open(&self.path, OFlags::WRONLY | OFlags::APPEND)?, &lines)?;
            self.appended = Some(appended + lines.len()).filter(|bytes| *bytes < REWRITE_AFTER_BYTES);
        } else {
            let new = self.replacement();
            let _absent = fs::remove_file(&new);
            write_durably(private::create_file(&new)?, &lines)?;
            fs::rename(&new, &self.path)?;
            File::open(self.path.with_file_name("."))?.sync_all()?;
            self.appended = Some(0);
        }
        self.last = newest.sequence;
        Ok(())
    }

    /// Frees its space; the next write restores it.
    pub fn remove(&mut self) {
        let _absent = (fs::remove_file(&self.path), fs::remove_file(self.replacement()));
        (self.last, self.appended) = (0, None);
    }

    fn replacement(&self) -> PathBuf {
        self.path.with_extension("jsonl.new")
    }
}

/// A loss is reported only once, so its event has to outlast the next loss of power.
fn write_durably(mut file: File, lines: &[u8]) -> io::Result<()> {
    file.write_all(lines)?;
    file.sync_data()
}

/// Follows no link and waits for no pipe.
fn open(path: &Path, flags: OFlags) -> io::Result<File> {
    let flags = flags | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
    Ok(rustix::fs::open(path, flags, Mode::empty())?.into())
}
