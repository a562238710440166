//! The two messages that consumers exchange through a classic group: subscription and assignment.
//!
//! The coordinator forwards them unchanged. It reads them only to know which topics a group reads, so a
//! message that cannot be read is no error: the group then counts as a reader of every topic.
use std::collections::BTreeSet;

use crate::byte_reader::ByteReader;

/// Protocol type whose members exchange these messages.
pub const CONSUMER: &str = "consumer";

/// A reader behind the version, which may be any from 0 on.
fn reader(message: &[u8]) -> Option<ByteReader<'_>> {
    let mut reader = ByteReader::limited(message, false, usize::MAX);
    (reader.int16().ok()? >= 0).then_some(reader)
}

pub fn subscribed_topics(subscription: &[u8]) -> Option<BTreeSet<String>> {
    let mut reader = reader(subscription)?;
    let topics = 0..reader.array_length().ok()?;
    topics.map(|_| reader.string().ok().map(str::to_owned)).collect()
}

/// Topics and partitions of a ConsumerProtocolAssignment; empty bytes assign nothing.
pub fn assigned_partitions(assignment: &[u8]) -> Option<Vec<(String, Vec<i32>)>> {
    if assignment.is_empty() {
        return Some(Vec::new());
    }
    let mut reader = reader(assignment)?;
    let topics = 0..reader.array_length().ok()?;
    let topics = topics.map(|_| {
        let topic = reader.string().ok()?.to_owned();
        let partitions = 0..reader.array_length().ok()?;
        let partitions = partitions.map(|_| reader.int32().ok()).collect::<Option<_>>()?;
        Some((topic, partitions))
    });
    topics.collect()
}

#[cfg(test)]
mod tests;
