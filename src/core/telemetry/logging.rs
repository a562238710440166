//! Log lines: to standard error, filtered by target and level, as text or as one JSON object a line.
//!
//! Requests are not logged; they are counted and timed in [`crate::telemetry::metrics`].
use std::collections::HashMap;
use std::hash::Hash;
use std::io;
use std::time::Duration;

use parking_lot::Mutex;
use tracing_subscriber::EnvFilter;

use crate::text;

/// A filter that cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("log filter {filter:?} is not a level or a list such as tidemark=debug,kube=info: {reason}")]
pub struct InvalidFilter {
    filter: String,
    reason: String,
}

/// How many lines of one kind are logged a minute.
const LINES_A_MINUTE: u32 = 10;

/// Bounds how often something is logged that peers can cause as often as they like.
#[derive(Debug, Default)]
pub struct LineLimit(Mutex<Lines>);

#[derive(Debug, Default)]
struct Lines {
    minute: u64,
    logged: u32,
    suppressed: u64,
}

impl LineLimit {
    /// Whether a line may be logged at this monotonic time: `Some` with the number of those suppressed since
    /// the last one.
    pub fn pass(&self, now: Duration) -> Option<u64> {
        let mut lines = self.0.lock();
        let minute = now.as_secs() / 60;
        if lines.minute != minute {
            lines.minute = minute;
            lines.logged = 0;
        }
        if lines.logged >= LINES_A_MINUTE {
            lines.suppressed = lines.suppressed.saturating_add(1);
            return None;
        }
        lines.logged += 1;
        Some(std::mem::take(&mut lines.suppressed))
    }
}

/// Standard error for log lines, each of which comes in one write. Escaping here covers every field of every
/// line, those of libraries too.
struct EscapedLines {
    json: bool,
}

impl io::Write for EscapedLines {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let escape = if self.json {
            text::escaped_json
        } else {
            text::escaped
        };
        let line = escape(String::from_utf8_lossy(bytes).trim_end_matches('\n')) + "\n";
        io::stderr().write_all(line.as_bytes())?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stderr().flush()
    }
}

/// Lets a line be logged once a second for each peer, and for a hundred peers at most.
#[derive(Debug)]
pub struct PeerLineLimit<K>(Mutex<HashMap<K, Duration>>);

impl<K> Default for PeerLineLimit<K> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<K: Eq + Hash> PeerLineLimit<K> {
    /// Whether a line about the peer may be logged at this monotonic time.
    pub fn pass(&self, peer: K, now: Duration) -> bool {
        const MOST_PEERS: usize = 100;
        let mut logged = self.0.lock();
        logged.retain(|_, at| now.saturating_sub(*at) < Duration::from_secs(1));
        let is_due = logged.len() < MOST_PEERS && !logged.contains_key(&peer);
        if is_due {
            logged.insert(peer, now);
        }
        is_due
    }
}

/// Starts logging for the whole process; later calls change nothing.
pub fn init(filter: &str, json: bool) -> Result<(), InvalidFilter> {
    // To the parser a word alone is a target, so a misspelt level would silence everything without a word.
    let levels = ["off", "error", "warn", "info", "debug", "trace"];
    let is_level = |part: &str| levels.iter().any(|level| level.eq_ignore_ascii_case(part.trim()));
    let unclear = |part: &&str| !part.contains(['=', '[']) && !is_level(part);
    if let Some(part) = filter.split(',').find(unclear) {
        return Err(InvalidFilter {
            filter: filter.to_owned(),
            reason: format!("{:?} is not one of {}", part.trim(), levels.join(", ")),
        });
    }
    // So would a misspelt target, because the parser turns off whatever a filter does not name.
    let others = if filter.split(',').any(is_level) {
        ""
    } else {
        "warn,"
    };
    let parsed = EnvFilter::try_new(format!("{others}{filter}")).map_err(|error| InvalidFilter {
        filter: filter.to_owned(),
        reason: error.to_string(),
    })?;
    let builder = tracing_subscriber::fmt()
        .with_env_filter(parsed)
        .with_writer(move || EscapedLines { json });
    // A second call, as tests make, finds a subscriber in place and leaves it.
    let _ = if json {
        builder.json().flatten_event(true).try_init()
    } else {
        builder.with_ansi(false).try_init()
    };
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_that_repeats_itself_is_logged_ten_times_a_minute() {
        let limit = LineLimit::default();
        let at = |seconds| limit.pass(Duration::from_secs(seconds));
        assert!((0..10).all(|_| at(119) == Some(0)));
        assert!((0..7).all(|_| at(119).is_none()));
        assert_eq!((at(120), at(121)), (Some(7), Some(0)));
    }

    #[test]
    fn a_peer_is_logged_once_a_second() {
        let limit = PeerLineLimit::default();
        let at = |peer: u32, ms| limit.pass(peer, Duration::from_millis(ms));
        assert_eq!(
            [at(1, 500), at(1, 1_499), at(2, 1_499), at(1, 1_500)],
            [true, false, true, true]
        );
        assert_eq!((0..1_000).filter(|peer| at(*peer, 9_000)).count(), 100);
    }

    #[test]
    fn a_wrong_filter_is_named() {
        let error = init("tidemark=loud", false).unwrap_err();
        assert!(error.to_string().contains("tidemark=loud"), "{error}");
        let error = init("info,inof", false).unwrap_err();
        assert!(
            error
                .to_string()
                .contains("\"inof\" is not one of off, error, warn, info"),
            "{error}"
        );
        init("warn,tidemark=error", false).unwrap();
    }
}
