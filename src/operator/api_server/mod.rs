//! What the controllers of Topics, KafkaClusters and KafkaTopics share of their work with the API server.
pub(crate) mod finalizers;
pub(crate) mod publisher;
pub(crate) mod unlisted;
pub(crate) mod writes;
