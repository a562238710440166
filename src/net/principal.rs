//! Who speaks on a connection.
use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

/// An authenticated client, printed as Kafka's `KafkaPrincipal`: `User:NAME`.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct Principal(Arc<str>);

impl Principal {
    /// The user `name`; the name is the client's text and may hold any character.
    pub fn user(name: &str) -> Self {
        Self(format!("User:{name}").into())
    }

    /// Who comes without authentication, `KafkaPrincipal.ANONYMOUS`.
    pub fn anonymous() -> Self {
        Self::user("ANONYMOUS")
    }

    pub fn is_anonymous(&self) -> bool {
        self.as_str() == "User:ANONYMOUS"
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Principal {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl From<String> for Principal {
    fn from(stored: String) -> Self {
        Self(stored.into())
    }
}

impl From<Principal> for String {
    fn from(principal: Principal) -> Self {
        principal.to_string()
    }
}
