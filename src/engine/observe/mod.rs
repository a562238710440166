//! What the engine shows of itself: topics, readers, segments and metrics.
mod advice;
pub(crate) mod compaction;
pub(crate) mod observer;
pub(crate) mod overviews;
pub(crate) mod scrape;
pub mod segment_list;
mod survey;
