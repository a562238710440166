//! One change of a topic at a time; topics do not wait for each other.
use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::OwnedMutexGuard;

/// Held while the settings of a topic, or its record, are changed.
pub type TopicChangeLock = OwnedMutexGuard<()>;

#[derive(Debug, Default)]
pub struct TopicLocks(Mutex<HashMap<String, Arc<tokio::sync::Mutex<()>>>>);

impl TopicLocks {
    pub async fn lock(&self, topic: &str) -> TopicChangeLock {
        self.mutex_for(topic).lock_owned().await
    }

    pub fn try_lock(&self, topic: &str) -> Option<TopicChangeLock> {
        self.mutex_for(topic).try_lock_owned().ok()
    }

    /// Forgets the locks that nobody holds or waits for.
    pub fn prune(&self) {
        self.0.lock().retain(|_, lock| Arc::strong_count(lock) > 1);
    }

    fn mutex_for(&self, topic: &str) -> Arc<tokio::sync::Mutex<()>> {
        Arc::clone(self.0.lock().entry(topic.to_owned()).or_default())
    }
}
