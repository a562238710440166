//! Types for values that would otherwise stand side by side as the same primitive, where the compiler could
//! not notice that they are swapped. A named field, or the only argument of its type, stays a primitive.
use serde::{Deserialize, Serialize};

/// The offset of a record in its partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Offset(pub i64);

/// Milliseconds: a duration, or a wall time since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Millis(pub i64);

/// The number of a partition in its topic, from 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PartitionIndex(pub i32);

/// The name of a topic, as `&str` or `&Arc<str>`, beside that of a group or reader.
#[derive(Debug, PartialEq, Eq)]
pub struct TopicRef<'a, T: ?Sized = str>(pub &'a T);

impl<T: ?Sized> Clone for TopicRef<'_, T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T: ?Sized> Copy for TopicRef<'_, T> {}
