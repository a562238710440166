//! AWS credentials, by AWS's own providers. Their default chain asks the profile before the web identity, and goes on
//! to the machine's identity if a named profile is missing, so the chain is put together here.
use std::error::Error;
use std::time::Duration;

use aws_config::ecs::EcsCredentialsProvider;
use aws_config::environment::{EnvironmentVariableCredentialsProvider, EnvironmentVariableRegionProvider};
use aws_config::imds::credentials::ImdsCredentialsProvider;
use aws_config::meta::credentials::CredentialsProviderChain;
use aws_config::meta::region::RegionProviderChain;
use aws_config::profile::{ProfileFileCredentialsProvider, ProfileFileRegionProvider};
use aws_config::provider_config::ProviderConfig;
use aws_config::sts::AssumeRoleProvider;
use aws_config::web_identity_token::WebIdentityTokenCredentialsProvider;
use aws_config::{BehaviorVersion, Region};
use aws_credential_types::Credentials;
use aws_credential_types::provider::ProvideCredentials as _;
use aws_credential_types::provider::error::CredentialsError;
use aws_smithy_types::error::ErrorMetadata;
use futures::FutureExt as _;
use tidemark_core::text::shortened;
use tidemark_net::secret::Secret;
use tracing::instrument::WithSubscriber as _;
use tracing::subscriber::NoSubscriber;

use super::aws_http;
use super::endpoints::TIMEOUT;

/// For how long credentials count as valid. Temporary ones are renewed by AWS at least five minutes before
/// they end, and those in files can change.
const LIFETIME: Duration = Duration::from_secs(300);

const SESSION_NAME: &str = "tidemark";

const CURE: &str = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, as `aws configure export-credentials --format env` \
                    prints them";

/// An access key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AwsCredentials {
    /// Its id.
    pub access_key_id: String,
    /// Its secret.
    pub secret_access_key: Secret,
    /// The token of temporary credentials.
    pub session_token: Option<Secret>,
}

impl From<&AwsCredentials> for Credentials {
    fn from(key: &AwsCredentials) -> Self {
        let token = key.session_token.as_ref().map(|token| token.expose().to_owned());
        Self::new(
            &key.access_key_id,
            key.secret_access_key.expose(),
            token,
            None,
            SESSION_NAME,
        )
    }
}

/// Where AWS credentials come from.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AwsIdentity {
    /// These, and nothing is looked up.
    pub credentials: Option<AwsCredentials>,
    /// The profile to use, whatever the environment has.
    pub profile: Option<String>,
    /// A role to assume with the credentials that are found.
    pub role_arn: Option<String>,
    /// The external id that the trust policy of that role requires.
    pub role_external_id: Option<String>,
    /// The name of the session in that role.
    pub role_session_name: Option<String>,
    /// The region of STS, if it is not that of the brokers.
    pub sts_region: Option<String>,
}

impl AwsIdentity {
    /// The region that the environment or the profile names.
    pub(crate) fn region(&self) -> Option<String> {
        let mut profile = ProfileFileRegionProvider::builder();
        if let Some(name) = &self.profile {
            profile = profile.profile_name(name);
        }
        let chain =
            RegionProviderChain::first_try(EnvironmentVariableRegionProvider::new()).or_else(profile.build());
        // Neither of the two waits for anything.
        chain.region().now_or_never()?.map(|region| region.to_string())
    }

    pub(super) async fn credentials(&self, region: &str) -> Result<(Credentials, Duration), String> {
        // The providers log whole requests and responses. What matters of a failure is in the error.
        let found = Box::pin(self.look_up(region)).with_subscriber(NoSubscriber::new());
        let found = tokio::time::timeout(TIMEOUT, found).await;
        let found = found.map_err(|_| "the source of the AWS credentials does not respond")?;
        Ok((found?, LIFETIME))
    }

    async fn look_up(&self, region: &str) -> Result<Credentials, String> {
        let region = Region::new(self.sts_region.as_deref().unwrap_or(region).to_owned());
        let http = aws_http::client();
        let found = match &self.credentials {
            Some(key) => key.into(),
            None => {
                let config = ProviderConfig::without_region()
                    .with_region(Some(region.clone()))
                    .with_http_client(http.clone());
                let found = self.sources(&config).provide_credentials().await;
                found.map_err(|error| self.explain(&error))?
            }
        };
        let Some(arn) = &self.role_arn else {
            return Ok(found);
        };
        let config = aws_config::defaults(BehaviorVersion::latest())
            .region(region)
            .http_client(http)
            .credentials_provider(found);
        let mut role = AssumeRoleProvider::builder(arn)
            .session_name(self.role_session_name.as_deref().unwrap_or(SESSION_NAME))
            .configure(&config.load().await);
        if let Some(id) = &self.role_external_id {
            role = role.external_id(id);
        }
        role.build().await.provide_credentials().await.map_err(|error| {
            format!(
                "AWS STS gives no credentials ({}) for the role {}; check the role's trust policy",
                cause(&error),
                shortened(arn)
            )
        })
    }

    fn profile_name(&self) -> Option<String> {
        let of_environment = || std::env::var("AWS_PROFILE").ok().filter(|name| !name.is_empty());
        self.profile.clone().or_else(of_environment)
    }

    /// A source that fails ends the search, and so does a profile that is named.
    fn sources(&self, config: &ProviderConfig) -> CredentialsProviderChain {
        let name = self.profile_name();
        let profile = ProfileFileCredentialsProvider::builder()
            .configure(config)
            .profile_name(name.as_deref().unwrap_or("default"))
            .build();
        if self.profile.is_some() {
            return CredentialsProviderChain::first_try("profile", profile);
        }
        let web_identity = WebIdentityTokenCredentialsProvider::builder().configure(config);
        let chain =
            CredentialsProviderChain::first_try("environment", EnvironmentVariableCredentialsProvider::new())
                .or_else("web identity", web_identity.build())
                .or_else("profile", profile);
        if name.is_some() {
            return chain;
        }
        chain
            .or_else(
                "container",
                EcsCredentialsProvider::builder().configure(config).build(),
            )
            .or_else(
                "instance",
                ImdsCredentialsProvider::builder().configure(config).build(),
            )
    }

    fn explain(&self, error: &CredentialsError) -> String {
        match (error, self.profile_name()) {
            (CredentialsError::CredentialsNotLoaded(_), None) => {
                format!("no AWS credentials were found; {CURE}")
            }
            (CredentialsError::CredentialsNotLoaded(_), Some(name)) => {
                format!(
                    "the AWS profile {} has no access key and no role; {CURE}",
                    shortened(&name)
                )
            }
            _ => format!(
                "cannot get AWS credentials ({}); correct their source, or {CURE}",
                cause(error)
            ),
        }
    }
}

/// The code of an error of AWS, whose message has the id of the request and would change a status at each attempt.
fn cause(error: &(dyn Error + 'static)) -> String {
    match error.downcast_ref().and_then(ErrorMetadata::code) {
        Some(code) => shortened(code),
        None => error.source().map_or_else(|| error.to_string(), cause),
    }
}
