//! The file of rules, which is read again with the manifests.
//!
//! It can be read half written, so an entry that disappears goes on protecting for one safety margin. While the file is
//! missing or invalid, it is unknown what protects a topic, and limits are only raised.
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use thiserror::Error;
use tidemark_core::contract::{FollowedRules, NotApplied, PolicyRules, ReadersPolicy, WhenNone};
use tidemark_core::reason::Reason;
use tidemark_core::text;
use tidemark_resource::desired;
use tidemark_resource::manifest::ValidationError;
use tidemark_resource::reader_rules::{ReaderRules, TopicDefaults, TopicRule};
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;

use super::scan;

/// How often the file is compared with what it was.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The rules of a file, or why there are none.
pub type RulesReading = Result<ReaderRules, RulesFileError>;

/// Why a file gives no rules. `name` is its path, escaped for a message.
#[derive(Debug, Error)]
pub enum RulesFileError {
    #[error("{name} is missing")]
    Missing { name: String },
    #[error("{name} cannot be read: {error}")]
    Unreadable { name: String, error: io::Error },
    #[error("{name}: {}", first_message(.errors))]
    Invalid {
        name: String,
        errors: Vec<ValidationError>,
    },
}

fn first_message(errors: &[ValidationError]) -> String {
    errors.first().map(ToString::to_string).unwrap_or_default()
}

/// Why it is unknown what the rules give a topic.
#[derive(Debug, Error)]
pub enum UnknownPolicy {
    /// The last reading of the file has failed.
    #[error("{}", .doubt.message)]
    InDoubt { doubt: NotApplied },
    #[error("its rules are invalid")]
    InvalidRules,
}

/// The rules that count now.
#[derive(Debug)]
pub struct RulesInForce {
    /// The entries of the last valid file, followed by those that are `leaving`.
    entries: Vec<TopicRule>,
    present: Vec<TopicRule>,
    /// What protects in the entries that have disappeared, each with the time until which it counts.
    leaving: Vec<(TopicRule, Instant)>,
    /// The least time for that.
    margin: Duration,
    doubt: Option<NotApplied>,
    /// The `entries`, for the checks of topics without a manifest.
    published: watch::Sender<FollowedRules>,
}

impl RulesInForce {
    pub fn new(rules: &ReaderRules, margin: Duration) -> Self {
        Self {
            entries: rules.written().to_vec(),
            present: rules.written().to_vec(),
            leaving: Vec::new(),
            margin,
            doubt: None,
            published: watch::Sender::new(FollowedRules {
                rules: rules.policies().clone(),
                doubt: None,
            }),
        }
    }

    /// Takes up a reading of the file. Returns whether the doubt about it has begun, changed or ended.
    pub fn take(&mut self, reading: &RulesReading, now: Instant) -> bool {
        let doubt = reading.as_ref().err().map(|why| {
            let message = format!("limits are only raised until the file of --readers is mended: {why}");
            NotApplied::new(Reason::Invalid, message)
        });
        if let Ok(rules) = reading
            && rules.written() != self.present
        {
            tracing::info!("the file of --readers was edited; its rules are in force");
            let former = std::mem::replace(&mut self.present, rules.written().to_vec());
            for gone in former.into_iter().filter(|entry| !self.present.contains(entry)) {
                let until = now.checked_add(margin_of(&gone).max(self.margin));
                self.leaving
                    .extend(until.map(|until| (protective_part(gone), until)));
            }
        }
        self.leaving.retain(|(_, until)| now < *until);
        let leaving = self.leaving.iter().map(|(entry, _)| entry);
        self.entries = self.present.iter().chain(leaving).cloned().collect();
        self.published.send_replace(FollowedRules {
            rules: PolicyRules(self.entries.iter().map(TopicRule::policy).collect()),
            doubt: doubt.clone(),
        });
        let is_news = doubt != self.doubt;
        if let Some(doubt) = doubt.as_ref().filter(|_| is_news) {
            tracing::warn!("{}", doubt.message);
        }
        self.doubt = doubt;
        is_news
    }

    pub fn subscribe(&self) -> watch::Receiver<FollowedRules> {
        self.published.subscribe()
    }

    /// Every entry that counts.
    pub fn entries(&self) -> &[TopicRule] {
        &self.entries
    }

    /// Why no Topic may be applied or deleted.
    pub fn doubt(&self) -> Option<&NotApplied> {
        self.doubt.as_ref()
    }

    /// When the next entry that has disappeared stops counting.
    pub(crate) fn next_end(&self) -> Option<Instant> {
        self.leaving.iter().map(|(_, until)| *until).min()
    }

    /// What they give the manifest of a topic.
    pub fn defaults_for(&self, topic: &str) -> TopicDefaults {
        TopicDefaults::for_topic(&self.entries, None, topic)
    }

    /// What they give a topic without a manifest.
    ///
    /// # Errors
    /// Why that is unknown.
    pub(crate) fn policy_for(&self, topic: &str) -> Result<ReadersPolicy, UnknownPolicy> {
        match &self.doubt {
            Some(doubt) => Err(UnknownPolicy::InDoubt { doubt: doubt.clone() }),
            None => (self.defaults_for(topic).policy()).map_err(|_| UnknownPolicy::InvalidRules),
        }
    }
}

fn margin_of(entry: &TopicRule) -> Duration {
    let policy = entry
        .readers
        .as_ref()
        .and_then(|readers| desired::readers_policy(readers).ok());
    let headroom_ms = policy.and_then(|policy| policy.headroom_ms);
    Duration::from_millis(headroom_ms.unwrap_or(0).unsigned_abs())
}

/// A group that is no longer ignored counts at once.
fn protective_part(mut entry: TopicRule) -> TopicRule {
    if let Some(readers) = &mut entry.readers {
        (readers.ignored, readers.commit_last_read, readers.headroom) = (None, None, None);
        readers
            .when_none
            .take_if(|when_none| *when_none == WhenNone::Allow);
    }
    entry
}

pub fn read(file: &Path) -> RulesReading {
    let name = text::escaped(&file.display().to_string());
    let text = match scan::read(file) {
        Ok(Some(text)) => text,
        Ok(None) => return Err(RulesFileError::Missing { name }),
        Err(error) => return Err(RulesFileError::Unreadable { name, error }),
    };
    ReaderRules::read(&text).map_err(|errors| RulesFileError::Invalid { name, errors })
}

/// Sends on `changed` after each edit of the file, for as long as anything listens. The file is compared and not
/// watched, because an editor, Git and a ConfigMap each replace it in another way.
pub fn watch(file: PathBuf, changed: mpsc::Sender<()>) {
    let comparing = move || {
        let mut known = scan::read(&file).ok();
        while !changed.is_closed() {
            std::thread::sleep(CHECK_INTERVAL);
            let text = scan::read(&file).ok();
            if text != known {
                // A full channel means that a reading is due anyway.
                let _full = changed.try_send(());
                known = text;
            }
        }
    };
    // Without the thread, the file is still read with every reading of the directory.
    let _failed = std::thread::Builder::new()
        .name("rules".to_owned())
        .spawn(comparing);
}
