//! IAM access control of Amazon MSK: OAUTHBEARER with a presigned URL as the token.
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jiff::Timestamp;
use tidemark_net::secret::Secret;

use super::aws_identity::{AwsCredentials, AwsIdentity};
use super::endpoints::{Cached, form};
use super::sigv4::AwsRequest;
use crate::client::address::host_of;

/// Makes the tokens for the clusters of one region.
#[derive(Debug)]
pub struct MskSigner {
    region: String,
    identity: AwsIdentity,
    credentials: Cached<AwsCredentials>,
}

impl MskSigner {
    /// # Errors
    /// `region` is not the name of one.
    pub fn new(region: &str, identity: AwsIdentity) -> Result<Self, String> {
        // It becomes part of a host name.
        let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
        if region.is_empty() || !region.bytes().all(is_allowed) {
            return Err("the AWS region is not a name such as eu-west-1".to_owned());
        }
        Ok(Self {
            region: region.to_owned(),
            identity,
            credentials: Cached::default(),
        })
    }

    pub(super) async fn token(&self) -> Result<Secret, String> {
        let credentials = self
            .credentials
            .get(self.identity.credentials(&self.region))
            .await?;
        Ok(Secret::new(URL_SAFE_NO_PAD.encode(signed_url(
            &self.region,
            &credentials,
            Timestamp::now(),
        ))))
    }

    pub(super) fn forget(&self) {
        self.credentials.forget();
    }
}

pub(super) fn signed_url(region: &str, credentials: &AwsCredentials, now: Timestamp) -> String {
    let host = format!("kafka.{region}.amazonaws.com");
    let request = AwsRequest {
        host: &host,
        region,
        service: "kafka-cluster",
        query: &[("Action", "kafka-cluster:Connect")],
    };
    // MSK expects the client's name, outside the signature.
    let agent = form(&[("User-Agent", concat!("tidemark/", env!("CARGO_PKG_VERSION")))]);
    format!(
        "https://{host}/?{}&{agent}",
        request.signed_query(credentials, now)
    )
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
