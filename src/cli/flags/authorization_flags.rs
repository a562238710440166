//! The authorization flags.
use anyhow::{Context, ensure};
use clap::{Args, ValueEnum};
use tidemark_broker::authorization::AuthorizationConfig;
use tidemark_net::principal::Principal;

const HEADING: &str = "Authorization";

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum AuthorizationMode {
    /// Every client may do everything
    None,
    /// A client may do what spec.access of a Topic allows
    Declared,
}

#[derive(Debug, Clone, Args)]
pub struct AuthorizationFlags {
    /// What Kafka clients may do
    #[arg(long, env = "TIDEMARK_AUTHORIZATION", default_value = "none", value_name = "MODE", help_heading = HEADING)]
    authorization: AuthorizationMode,
    /// A principal that may do everything, such as User:admin; may be repeated. The guard still checks its
    /// changes
    #[arg(long = "super-user", env = "TIDEMARK_SUPER_USER", value_name = "PRINCIPAL", help_heading = HEADING)]
    #[arg(value_delimiter = ';', value_parser = principal)]
    super_users: Vec<Principal>,
    /// The principal of clients that do not authenticate; default: User:ANONYMOUS
    #[arg(long, env = "TIDEMARK_ANONYMOUS", value_name = "PRINCIPAL", help_heading = HEADING)]
    #[arg(value_parser = principal)]
    anonymous: Option<Principal>,
}

impl AuthorizationFlags {
    /// `None` where every client may do everything.
    ///
    /// # Errors
    /// Principals are named although nothing is checked.
    pub fn config(&self) -> anyhow::Result<Option<AuthorizationConfig>> {
        let is_declared = self.authorization == AuthorizationMode::Declared;
        ensure!(
            is_declared || (self.super_users.is_empty() && self.anonymous.is_none()),
            "--super-user and --anonymous need --authorization declared: without it every client may do everything"
        );
        Ok(is_declared.then(|| AuthorizationConfig {
            super_users: self.super_users.iter().cloned().collect(),
            anonymous: self.anonymous.clone(),
        }))
    }
}

fn principal(text: &str) -> anyhow::Result<Principal> {
    let name = text
        .strip_prefix("User:")
        .filter(|name| !name.is_empty() && !name.ends_with('*'));
    name.map(Principal::user)
        .context("a principal is written User:NAME, without a wildcard, such as User:admin")
}
