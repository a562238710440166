//! IAM access control of Amazon MSK: OAUTHBEARER with a presigned URL as the token.
use std::error::Error;
use std::time::{Duration, SystemTime};

use aws_credential_types::Credentials;
use aws_sigv4::http_request::{SignableBody, SignableRequest, SignatureLocation, SigningSettings, sign};
use aws_sigv4::sign::v4::SigningParams;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use tidemark_net::secret::Secret;
use tracing::Dispatch;

use super::aws_identity::AwsIdentity;
use super::cached::Cached;
use super::endpoints::form;
use crate::address::host_of;

const TOKEN_LIFETIME: Duration = Duration::from_secs(900);

/// Makes the tokens for the clusters of one region.
#[derive(Debug)]
pub struct MskSigner {
    region: String,
    identity: AwsIdentity,
    credentials: Cached<Credentials>,
    is_for_msk_only: bool,
}

impl MskSigner {
    /// # Errors
    /// `region`, or that of STS, is not the name of one.
    pub fn new(region: &str, identity: AwsIdentity) -> Result<Self, String> {
        // It becomes part of a host name.
        let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
        let is_name = |region: &str| !region.is_empty() && region.bytes().all(is_allowed);
        if !is_name(region) {
            return Err("the AWS region is not a name such as eu-west-1".to_owned());
        }
        if !identity.sts_region.as_deref().is_none_or(is_name) {
            return Err("the region of STS is not a name such as eu-west-1".to_owned());
        }
        Ok(Self {
            region: region.to_owned(),
            identity,
            credentials: Cached::default(),
            is_for_msk_only: false,
        })
    }

    /// Its tokens go to hosts of MSK alone, whichever addresses the cluster advertises: whoever receives one can
    /// use it.
    #[must_use]
    pub fn for_msk_only(self) -> Self {
        Self {
            is_for_msk_only: true,
            ..self
        }
    }

    pub(super) fn withheld_from(&self, broker: &str) -> Option<&'static str> {
        (self.is_for_msk_only && msk_region(broker).is_none()).then_some(
            "it is not a host of MSK, and the operator's own AWS identity goes to no other; set \
             spec.sasl.aws.credentialsSecretRef",
        )
    }

    pub(super) async fn token(&self) -> Result<Secret, String> {
        let credentials = self
            .credentials
            .get(self.identity.credentials(&self.region))
            .await?;
        let url = signed_url(&self.region, credentials, SystemTime::now());
        let url = url.map_err(|error| format!("cannot sign a token for MSK: {error}"))?;
        Ok(Secret::new(URL_SAFE_NO_PAD.encode(url)))
    }

    pub(super) fn has_settings_of(&self, other: &Self) -> bool {
        (&self.region, &self.identity) == (&other.region, &other.identity)
    }

    pub(super) fn forget(&self) {
        self.credentials.forget();
    }
}

pub(super) fn signed_url(
    region: &str,
    credentials: Credentials,
    now: SystemTime,
) -> Result<String, Box<dyn Error>> {
    let url = format!("https://kafka.{region}.amazonaws.com/?Action=kafka-cluster%3AConnect");
    let mut settings = SigningSettings::default();
    settings.signature_location = SignatureLocation::QueryParams;
    settings.expires_in = Some(TOKEN_LIFETIME);
    let identity = credentials.into();
    let parameters = SigningParams::builder()
        .identity(&identity)
        .region(region)
        .name("kafka-cluster")
        .time(now)
        .settings(settings)
        .build()?;
    let request = SignableRequest::new("GET", &url, std::iter::empty(), SignableBody::empty())?;
    // The signer would log parts of the token.
    let signed = tracing::dispatcher::with_default(&Dispatch::none(), || sign(request, &parameters.into()))?;
    let signature = signed.output().params().iter();
    let mut query = Vec::from_iter(signature.map(|(name, value)| (*name, value.as_ref())));
    // MSK expects the client's name, outside the signature.
    query.push(("User-Agent", concat!("tidemark/", env!("CARGO_PKG_VERSION"))));
    Ok(format!("{url}&{}", form(&query)))
}

/// The region in the address of a broker of MSK, such as `b-1.NAME.ID.c2.kafka.eu-west-1.amazonaws.com:9098`;
/// `None` for any other host.
pub fn msk_region(address: &str) -> Option<&str> {
    let host = host_of(address);
    let rest = host
        .strip_suffix(".amazonaws.com")
        .or_else(|| host.strip_suffix(".amazonaws.com.cn"))?;
    let mut labels = rest.rsplit('.');
    // A bucket named kafka has the host kafka.s3-REGION.amazonaws.com.
    let region = labels
        .next()
        .filter(|region| region.contains('-') && !region.starts_with("s3"))?;
    matches!(labels.next()?, "kafka" | "kafka-serverless").then_some(region)
}
