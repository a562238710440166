//! Finds the stored records of topics that cannot be read, which [put their topics in doubt](crate::state::unreadable).
use tidemark_core::contract::EventKind;
use tidemark_core::positions::UncommittedReaders;
use tidemark_log::store::{Batch, Store, StoreError, Table};
use uuid::Uuid;

use crate::guard::pending::PendingRecord;
use crate::readers::consumers;
use crate::readers::owed::{self, StoredOwed};
use crate::readers::vanished::{self, VanishedReader};
use crate::state::unreadable::{MARK_PREFIX, UnreadableRecords};
use crate::topics::record::TopicRecord;

/// Reads the store and changes nothing. The batch replaces each unreadable record by a mark: the record itself
/// would be overwritten by the next change of its topic, and the doubt would end with the next start.
pub(crate) fn find<'a>(
    store: &Store,
    topics: impl Iterator<Item = &'a TopicRecord> + Clone,
) -> Result<(UnreadableRecords, Batch), StoreError> {
    let (mut found, mut marks) = (UnreadableRecords::default(), Batch::new());
    let mut add = |topic: &TopicRecord, cause: &str, event| {
        found.add(topic.id, &topic.name, topic.owner.as_ref(), cause, event)
    };
    for (key, value) in store.scan(Table::Engine)? {
        let topic_after = |prefix: &str| {
            let id = key
                .strip_prefix(prefix.as_bytes())?
                .split(|byte| *byte == b'/')
                .next()?;
            let id = Uuid::try_parse_ascii(id).ok()?;
            topics.clone().find(|topic| topic.id == id)
        };
        if let Some(topic) = topic_after(MARK_PREFIX) {
            add(
                topic,
                &String::from_utf8_lossy(&value),
                EventKind::RetentionBlocked,
            );
        } else if key.starts_with(vanished::KEY_PREFIX.as_bytes())
            && let Err(error) = serde_json::from_slice::<VanishedReader>(&value)
            && let Some(topic) = topic_after(vanished::KEY_PREFIX)
        {
            add(
                topic,
                &format!("vanished group: {error}"),
                EventKind::RetentionBlocked,
            );
            marks.remove(Table::Engine, key);
        } else if let Some(topic) = topic_after(consumers::KEY_PREFIX)
            && let Err(error) = serde_json::from_slice::<UncommittedReaders>(&value)
        {
            add(
                topic,
                &format!("consumers without a group: {error}"),
                EventKind::RetentionBlocked,
            );
            marks.remove(Table::Engine, key);
        } else if let Some(topic) = topic_after(owed::KEY_PREFIX)
            && let Err(error) = serde_json::from_slice::<StoredOwed>(&value)
        {
            add(
                topic,
                &format!("skipped records: {error}"),
                EventKind::RetentionBlocked,
            );
            marks.remove(Table::Engine, key);
        }
    }
    for (key, value) in store.scan(Table::PendingChanges)? {
        if let Err(error) = serde_json::from_slice::<PendingRecord>(&value)
            && let Some(topic) = topics.clone().find(|topic| topic.name.as_bytes() == key)
        {
            add(
                topic,
                &format!("pending change: {error}"),
                EventKind::ChangeDropped,
            );
            marks.remove(Table::PendingChanges, key);
        }
    }
    found.put_marks(&mut marks);
    Ok((found, marks))
}
