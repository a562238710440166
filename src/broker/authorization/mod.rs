//! Authorization: nothing is allowed that no Topic declares.
//!
//! The [`Authorizer`] holds the rules of all topics; handlers ask the [`Permissions`] of their request. Error
//! codes and omissions are those of Kafka's `KafkaApis` with a `StandardAuthorizer`. Unlike in Kafka, a right
//! on a group holds for one topic, so that no Topic grants anything on the readers of another.
mod authorizer;
mod patterns;
mod permissions;
mod rule_table;

pub use self::authorizer::{AuthorizationConfig, Authorizer};
pub(crate) use self::permissions::GroupTopics;
pub use self::permissions::Permissions;
