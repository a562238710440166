//! What it takes to open a partition's log.
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tidemark_core::settings::TopicSettings;
use tidemark_core::telemetry::clock::Clock;

use crate::error::LogError;
use crate::fs::files::Files;
use crate::fs::handles::HandleCache;

/// When an append counts as done.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Durability {
    /// When it is in the page cache, as in Kafka: a killed process loses nothing, a power loss what was not
    /// written yet.
    PageCache,
    /// As `PageCache`, and a flush begins this often.
    Interval(Duration),
    /// When it has been fsynced. Appends of several threads share one fsync.
    #[default]
    Ack,
}

/// A durability that is none of the three forms.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
#[error(
    "durability {0:?} is not one of: page-cache, interval=DURATION (1ms or more, for example interval=1s), ack"
)]
pub struct InvalidDurability(pub String);

impl Durability {
    /// Reads `page-cache`, `ack` or `interval=DURATION`; `duration` reads the part after `=` as milliseconds.
    pub fn parse(text: &str, duration: impl Fn(&str) -> Option<Duration>) -> Result<Self, InvalidDurability> {
        let invalid = || InvalidDurability(text.to_owned());
        match text.split_once('=') {
            None if text == "page-cache" => Ok(Self::PageCache),
            None if text == "ack" => Ok(Self::Ack),
            Some(("interval", every)) => match duration(every) {
                Some(every) if !every.is_zero() => Ok(Self::Interval(every)),
                _ => Err(invalid()),
            },
            _ => Err(invalid()),
        }
    }
}

/// Keeps log start offsets that no file name implies, so that they survive a crash.
pub trait LogStarts: fmt::Debug + Send + Sync {
    /// Makes `log_start` durable before it returns.
    ///
    /// # Errors
    /// The write failed; the caller must not acknowledge anything.
    fn persist(&self, topic: &str, partition: i32, log_start: i64) -> Result<(), LogError>;
}

#[derive(Debug, Clone)]
pub struct OpenLog {
    pub files: Arc<dyn Files>,
    /// The partition's directory; it must exist.
    pub directory: PathBuf,
    pub topic: String,
    pub partition: i32,
    pub settings: Arc<TopicSettings>,
    pub clock: Arc<dyn Clock>,
    pub handles: Arc<HandleCache>,
    /// When an append counts as done.
    pub durability: Durability,
    pub log_starts: Arc<dyn LogStarts>,
    /// The log was closed cleanly: nothing needs to be read again.
    pub clean: bool,
    /// Recovery point of the last checkpoint, 0 if there is none.
    pub recovery_point: i64,
    /// Log start of the last checkpoint, 0 if there is none.
    pub log_start: i64,
    /// How long a producer's state is kept after its last append (`producer.id.expiration.ms`).
    pub producer_expiration_ms: i64,
}
