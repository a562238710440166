//! What the engine shows of itself: topics, readers, segments and metrics.
pub(crate) mod ages;
pub(crate) mod compaction;
pub(crate) mod findings;
pub(crate) mod observer;
pub(crate) mod overviews;
pub(crate) mod positions;
pub(crate) mod reader_summaries;
pub(crate) mod scrape;
pub mod segment_list;
mod survey;
pub(crate) mod trim;
