//! Tidemark blocks changes of Kafka topic retention that would delete unread records.
//!
//! Most people use the binary. This library is for programs around it:
//!
//! | to | use |
//! |---|---|
//! | watch or write the resources with `kube` | [`Topic`], [`KafkaCluster`], [`Reason`] |
//! | validate manifests as `tidemark run` does | [`read_manifests`] |
//! | read values such as `7d` and `2Gi` | [`parse_duration_ms`], [`parse_bytes`] |
//! | ask an engine what a change would delete | [`ControlClient`], its trait [`Storage`], the types of [`contract`] |
//!
//! ```
//! let manifests = tidemark::read_manifests(
//!     "
//! apiVersion: tidemark.dev/v1alpha1
//! kind: Topic
//! metadata: {name: orders}
//! spec:
//!   config: {retention.ms: 7d}
//! ",
//!     "default",
//! );
//! assert!(manifests.errors.is_empty());
//!
//! let orders: &tidemark::Topic = &manifests.topics[0].topic;
//! let config = orders.spec.config.as_ref().unwrap();
//! let retention = config["retention.ms"].text();
//! assert_eq!(tidemark::parse_duration_ms(&retention), Ok(604_800_000));
//! ```
//!
//! The types of [`contract`] grow: a release may add a field to a struct, or a variant to an enum. Build a struct with
//! `..Default::default()`, end its patterns with `..`, and give every `match` a last arm.
//!
//! ```
//! use tidemark::contract::{DesiredTopic, Outcome};
//!
//! let desired = DesiredTopic {
//!     partitions: Some(3),
//!     ..Default::default()
//! };
//! let DesiredTopic { partitions, .. } = desired;
//! assert_eq!(partitions, Some(3));
//!
//! let is_accepted = |outcome| match outcome {
//!     Outcome::Applied | Outcome::Unchanged => true,
//!     _ => false,
//! };
//! assert!(!is_accepted(Outcome::Refused));
//! ```
//!
//! The code is in the crates below `src/`, whose own paths may change with any release. Depend on this one.
#[doc(inline)]
pub use tidemark_core::contract;
pub use tidemark_core::reason::Reason;
pub use tidemark_core::storage::{Storage, StorageError};
pub use tidemark_core::units::{InvalidUnit, parse_bytes, parse_duration_ms};
pub use tidemark_operator::backend::engine::ControlClient;
pub use tidemark_resource::kafka_cluster::{KafkaCluster, KafkaClusterSpec};
pub use tidemark_resource::manifest::{LocatedTopic, Manifests, ValidationError, read as read_manifests};
pub use tidemark_resource::topic::{ConfigValue, Topic, TopicSpec, TopicStatus};
