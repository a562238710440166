//! Whose share of groups and partitions a request uses.
use std::fmt;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use tidemark_core::text;

/// Who created a group or a topic. Each creator may take only a share of what is free, see
/// `tidemark_net::connection_limit`.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Creator {
    /// An anonymous client, by the network of its address.
    Address(IpAddr),
    /// An authenticated client, `User:NAME`. More pods do not get it a larger share, and other principals
    /// behind the same proxy do not use its share.
    Principal(String),
}

impl fmt::Display for Creator {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Address(address) => address.fmt(formatter),
            Self::Principal(principal) => formatter.write_str(&text::name(principal)),
        }
    }
}
