//! The flags for TLS and SASL of `tidemark run` and `tidemark engine`.
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context;
use clap::builder::NonEmptyStringValueParser;
use clap::{Args, ValueEnum};
use tidemark_broker::authentication::sasl::jwks_source::JwksSource;
use tidemark_broker::authentication::sasl::token_verifier::OauthConfig;
use tidemark_core::units;
use tidemark_engine::config::authentication_config::AuthenticationConfig;
use tidemark_net::tls::principal_field::PrincipalField;
use tidemark_net::tls::server_tls::{MutualTls, ServerTlsConfig};

const TLS: &str = "TLS";
const SASL: &str = "SASL";

/// Kafka's `ssl.client.auth`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum ClientAuth {
    None,
    Requested,
    Required,
}

/// How the engine and its clients prove who they are.
#[derive(Debug, Clone, Args)]
pub struct AuthenticationFlags {
    /// Certificate chain (PEM) of SSL and SASL_SSL listeners and of the control API; reloaded when it changes
    #[arg(long, env = "TIDEMARK_TLS_CERT", value_name = "FILE", requires = "tls_key", help_heading = TLS)]
    tls_cert: Option<PathBuf>,
    /// Private key of --tls-cert (PEM, not encrypted)
    #[arg(long, env = "TIDEMARK_TLS_KEY", value_name = "FILE", requires = "tls_cert", help_heading = TLS)]
    tls_key: Option<PathBuf>,
    /// CA certificates (PEM) that verify the client certificates of SSL listeners
    #[arg(long, env = "TIDEMARK_TLS_CLIENT_CA", value_name = "FILE", help_heading = TLS)]
    #[arg(requires = "tls_cert")]
    #[arg(required_if_eq_any = [("tls_client_auth", "requested"), ("tls_client_auth", "required")])]
    tls_client_ca: Option<PathBuf>,
    /// Whether clients of SSL listeners need a certificate; default: required with --tls-client-ca, else none
    #[arg(long, env = "TIDEMARK_TLS_CLIENT_AUTH", value_name = "MODE", help_heading = TLS)]
    tls_client_auth: Option<ClientAuth>,
    /// The field of a client certificate that becomes User:NAME
    #[arg(long, env = "TIDEMARK_TLS_PRINCIPAL", value_name = "FIELD", help_heading = TLS)]
    #[arg(default_value = "cn")]
    tls_principal: PrincipalField,
    /// A directory with a file for each user that holds its password, such as a mounted Secret; enables SCRAM
    /// and PLAIN, and is reloaded when it changes
    #[arg(long, env = "TIDEMARK_USERS", value_name = "DIR", help_heading = SASL)]
    users: Option<PathBuf>,
    /// The public keys that tokens are checked against; enables OAUTHBEARER
    #[arg(long, env = "TIDEMARK_OAUTH_JWKS", value_name = "FILE|URL", help_heading = SASL)]
    #[arg(value_parser = JwksSource::parse)]
    oauth_jwks: Option<JwksSource>,
    /// CA certificates (PEM) that verify the server of --oauth-jwks; default: those of the system
    #[arg(long, env = "TIDEMARK_OAUTH_JWKS_CA", value_name = "FILE", help_heading = SASL)]
    #[arg(requires = "oauth_jwks")]
    oauth_jwks_ca: Option<PathBuf>,
    /// A file with a bearer token for --oauth-jwks, such as the service account token of this pod
    #[arg(long, env = "TIDEMARK_OAUTH_JWKS_TOKEN_FILE", value_name = "FILE", help_heading = SASL)]
    #[arg(requires = "oauth_jwks")]
    oauth_jwks_token_file: Option<PathBuf>,
    /// The issuer (iss) that a token must have; default: the one in /.well-known/openid-configuration of that
    /// server
    #[arg(long, env = "TIDEMARK_OAUTH_ISSUER", value_name = "ISSUER", help_heading = SASL)]
    #[arg(requires = "oauth_jwks", value_parser = NonEmptyStringValueParser::new())]
    oauth_issuer: Option<String>,
    /// The audience (aud) that a token must have
    #[arg(long, env = "TIDEMARK_OAUTH_AUDIENCE", value_name = "AUDIENCE", help_heading = SASL)]
    #[arg(default_value = "tidemark", value_parser = NonEmptyStringValueParser::new())]
    oauth_audience: String,
    /// The claim of a token that becomes User:NAME
    #[arg(long, env = "TIDEMARK_OAUTH_PRINCIPAL_CLAIM", value_name = "CLAIM", help_heading = SASL)]
    #[arg(default_value = "sub", value_parser = NonEmptyStringValueParser::new())]
    oauth_principal_claim: String,
    /// A client authenticates again after this time, or before its token expires; 0 means never
    #[arg(long, env = "TIDEMARK_SASL_MAX_REAUTH", value_name = "DURATION", help_heading = SASL)]
    #[arg(default_value = "1h", value_parser = session_time)]
    sasl_max_reauth: Duration,
}

impl AuthenticationFlags {
    /// The settings; no file is read yet.
    pub fn config(self) -> AuthenticationConfig {
        let client_auth = self.tls_client_auth.unwrap_or(ClientAuth::Required);
        let authorities = self.tls_client_ca.filter(|_| client_auth != ClientAuth::None);
        let mutual = authorities.map(|authorities| MutualTls {
            authorities,
            is_required: client_auth == ClientAuth::Required,
            principal: self.tls_principal,
        });
        let pair = self.tls_cert.zip(self.tls_key);
        AuthenticationConfig {
            tls: pair.map(|(certificate, key)| ServerTlsConfig {
                certificate,
                key,
                mutual,
            }),
            users: self.users,
            oauth: self.oauth_jwks.map(|jwks| OauthConfig {
                jwks,
                jwks_authorities: self.oauth_jwks_ca,
                jwks_token_file: self.oauth_jwks_token_file,
                issuer: self.oauth_issuer,
                audience: self.oauth_audience,
                principal_claim: self.oauth_principal_claim,
            }),
            max_session: Some(self.sasl_max_reauth).filter(|time| !time.is_zero()),
            ..AuthenticationConfig::default()
        }
    }
}

fn session_time(text: &str) -> anyhow::Result<Duration> {
    let ms = u64::try_from(units::parse_duration_ms(text)?).ok();
    let ms = ms.filter(|ms| *ms == 0 || *ms >= 1_000);
    Ok(Duration::from_millis(
        ms.context("it must be 1s or more, or 0 for never")?,
    ))
}
