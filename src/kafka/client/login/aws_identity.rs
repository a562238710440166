//! AWS credentials from where AWS's own tools find them: the environment, a web identity, a profile, the
//! container's endpoint, the instance's metadata.
//!
//! Not by the chain of `reqsign` (4.0), which drops the error of a web identity that is denied and goes on to the
//! identity of the container or the machine.
use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{Request, Uri, request};
use jiff::Timestamp;
use serde_json::Value;
use tidemark_core::telemetry::text::shortened;
use tidemark_net::secret::{Secret, read_small};

use super::endpoints::{RETRIES, form, is_loopback, send, shown};
use super::read_token;
use super::sigv4::AwsRequest;

/// For how long credentials count as valid. Temporary ones are renewed by AWS at least five minutes before
/// they end, and those in files can change.
const LIFETIME: Duration = Duration::from_secs(300);

const STS_VERSION: &str = "2011-06-15";
const SESSION_NAME: &str = "tidemark";

/// The name of the endpoint of STS that has no region, and the region that its requests are signed for.
const GLOBAL_STS: &str = "aws-global";
const GLOBAL_STS_REGION: &str = "us-east-1";

/// The endpoints of ECS and of EKS Pod Identity, which have no TLS.
const ECS_HOST: &str = "169.254.170.2";
const CONTAINER_HOSTS: [&str; 3] = [ECS_HOST, "169.254.170.23", "[fd00:ec2::23]"];
const INSTANCE_METADATA: &str = "http://169.254.169.254";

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

impl AwsCredentials {
    /// From a source that has the three parts under these names.
    fn find<'a>(names: [&str; 3], value: impl Fn(&str) -> Option<&'a str>) -> Option<Self> {
        Some(Self {
            access_key_id: value(names[0])?.to_owned(),
            secret_access_key: Secret::new(value(names[1])?),
            session_token: value(names[2]).map(Secret::new),
        })
    }
}

/// Where AWS credentials come from.
#[derive(Clone, Default, PartialEq, Eq)]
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
    /// The variables `AWS_*` and `HOME`.
    pub environment: BTreeMap<String, String>,
}

impl fmt::Debug for AwsIdentity {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("AwsIdentity")
    }
}

type Profile = BTreeMap<String, String>;

/// A role to assume.
struct Role<'a> {
    arn: &'a str,
    external_id: Option<&'a str>,
    session_name: Option<&'a str>,
}

impl AwsIdentity {
    /// That of this process.
    pub fn of_process() -> Self {
        let variables = std::env::vars_os()
            .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)));
        let environment = variables
            .filter(|(name, _)| name.starts_with("AWS_") || name == "HOME")
            .collect();
        Self {
            environment,
            ..Self::default()
        }
    }

    /// The region that the environment or the profile names.
    pub fn region(&self) -> Option<String> {
        let named = self
            .variable("AWS_REGION")
            .or_else(|| self.variable("AWS_DEFAULT_REGION"));
        named.map(str::to_owned).or_else(|| {
            self.read_profile(self.profile_name().unwrap_or("default"))
                .remove("region")
        })
    }

    fn variable(&self, name: &str) -> Option<&str> {
        self.environment
            .get(name)
            .map(String::as_str)
            .filter(|value| !value.is_empty())
    }

    fn profile_name(&self) -> Option<&str> {
        self.profile.as_deref().or_else(|| self.variable("AWS_PROFILE"))
    }

    pub(super) async fn credentials(&self, region: &str) -> Result<(AwsCredentials, Duration), String> {
        let found = self.find(region).await?;
        let credentials = match &self.role_arn {
            Some(arn) => {
                let role = Role {
                    arn,
                    external_id: self.role_external_id.as_deref(),
                    session_name: self.role_session_name.as_deref(),
                };
                self.assume(role, &found, region).await?
            }
            None => found,
        };
        Ok((credentials, LIFETIME))
    }

    async fn find(&self, region: &str) -> Result<AwsCredentials, String> {
        if let Some(credentials) = &self.credentials {
            return Ok(credentials.clone());
        }
        if self.profile.is_none() {
            let names = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"];
            if let Some(credentials) = AwsCredentials::find(names, |name| self.variable(name)) {
                return Ok(credentials);
            }
            if let (Some(file), Some(role)) = (
                self.variable("AWS_WEB_IDENTITY_TOKEN_FILE"),
                self.variable("AWS_ROLE_ARN"),
            ) {
                return self.of_web_identity(file, role, region).await;
            }
        }
        if let Some(credentials) = self.of_profile(region).await? {
            return Ok(credentials);
        }
        let relative = self
            .variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")
            .map(|path| format!("http://{ECS_HOST}{path}"));
        if let Some(url) = relative
            .as_deref()
            .or_else(|| self.variable("AWS_CONTAINER_CREDENTIALS_FULL_URI"))
        {
            return self.of_container(url).await;
        }
        if self
            .variable("AWS_EC2_METADATA_DISABLED")
            .is_some_and(|value| value.eq_ignore_ascii_case("true"))
        {
            return Err(format!("no AWS credentials were found; {CURE}"));
        }
        self.of_instance()
            .await
            .map_err(|problem| format!("no AWS credentials were found ({problem}); {CURE}"))
    }

    /// A profile that is named, or that describes a login, never falls through to another identity.
    async fn of_profile(&self, region: &str) -> Result<Option<AwsCredentials>, String> {
        let keys = |profile: &Profile| {
            let names = ["aws_access_key_id", "aws_secret_access_key", "aws_session_token"];
            AwsCredentials::find(names, |name| profile.get(name).map(String::as_str))
        };
        let name = self.profile_name().unwrap_or("default");
        let profile = self.read_profile(name);
        let unusable = || {
            format!(
                "the AWS profile {} has no access key, and no role with a source_profile that has one; {CURE}",
                shortened(name)
            )
        };
        if let Some(arn) = profile.get("role_arn") {
            let role = Role {
                arn,
                external_id: profile.get("external_id").map(String::as_str),
                session_name: profile.get("role_session_name").map(String::as_str),
            };
            let source = profile
                .get("source_profile")
                .and_then(|source| keys(&self.read_profile(source)));
            return self
                .assume(role, &source.ok_or_else(unusable)?, region)
                .await
                .map(Some);
        }
        let is_login = profile
            .keys()
            .any(|key| key.starts_with("sso_") || key == "credential_process");
        match keys(&profile) {
            None if is_login || self.profile_name().is_some() => Err(unusable()),
            found => Ok(found),
        }
    }

    /// The settings of a profile in both files; a file that cannot be read has none.
    fn read_profile(&self, name: &str) -> Profile {
        let mut profile = Profile::new();
        for (variable, usual) in [
            ("AWS_CONFIG_FILE", ".aws/config"),
            ("AWS_SHARED_CREDENTIALS_FILE", ".aws/credentials"),
        ] {
            let file = self
                .variable(variable)
                .map(PathBuf::from)
                .or_else(|| Some(Path::new(self.variable("HOME")?).join(usual)));
            let content = file.and_then(|file| read_small(&file).ok()).unwrap_or_default();
            let mut is_inside = false;
            for line in String::from_utf8_lossy(&content)
                .trim_start_matches('\u{feff}')
                .lines()
                .map(str::trim)
            {
                if let Some((section, _)) = line.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
                    is_inside = section.trim().trim_start_matches("profile ").trim() == name;
                } else if is_inside && let Some((key, value)) = line.split_once('=') {
                    profile.insert(key.trim().to_ascii_lowercase(), value.trim().to_owned());
                }
            }
        }
        profile
    }

    fn sts(&self, region: &str) -> Result<Uri, String> {
        let usual = match self.sts_region.as_deref().unwrap_or(region) {
            GLOBAL_STS => "https://sts.amazonaws.com".to_owned(),
            region if region.starts_with("cn-") => format!("https://sts.{region}.amazonaws.com.cn"),
            region => format!("https://sts.{region}.amazonaws.com"),
        };
        let url = self.variable("AWS_ENDPOINT_URL_STS").unwrap_or(&usual);
        let url = url
            .parse::<Uri>()
            .ok()
            .filter(|url| url.scheme_str() == Some("https") || is_loopback(url));
        url.ok_or_else(|| "AWS_ENDPOINT_URL_STS is not an https URL".to_owned())
    }

    async fn of_web_identity(&self, file: &str, role: &str, region: &str) -> Result<AwsCredentials, String> {
        let token = read_token(file)?;
        let body = form(&[
            ("Action", "AssumeRoleWithWebIdentity"),
            ("Version", STS_VERSION),
            ("RoleArn", role),
            (
                "RoleSessionName",
                self.variable("AWS_ROLE_SESSION_NAME").unwrap_or(SESSION_NAME),
            ),
            ("WebIdentityToken", token.expose()),
        ]);
        let request =
            Request::post(self.sts(region)?).header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        from_sts(request, body, role).await
    }

    async fn assume(
        &self,
        role: Role<'_>,
        credentials: &AwsCredentials,
        region: &str,
    ) -> Result<AwsCredentials, String> {
        let url = self.sts(region)?;
        let host = url.authority().map_or("", |authority| authority.as_str());
        let mut query = vec![
            ("Action", "AssumeRole"),
            ("Version", STS_VERSION),
            ("RoleArn", role.arn),
            ("RoleSessionName", role.session_name.unwrap_or(SESSION_NAME)),
        ];
        query.extend(role.external_id.map(|id| ("ExternalId", id)));
        let region = match self.sts_region.as_deref() {
            Some(GLOBAL_STS) => GLOBAL_STS_REGION,
            named => named.unwrap_or(region),
        };
        let query = AwsRequest {
            host,
            region,
            service: "sts",
            query: &query,
        }
        .signed_query(credentials, Timestamp::now());
        let request = Request::get(format!(
            "{}://{host}/?{query}",
            url.scheme_str().unwrap_or("https")
        ));
        from_sts(request, String::new(), role.arn).await
    }

    async fn of_container(&self, url: &str) -> Result<AwsCredentials, String> {
        let is_allowed = |url: &Uri| {
            url.scheme_str() == Some("https")
                || is_loopback(url)
                || url.host().is_some_and(|host| CONTAINER_HOSTS.contains(&host))
        };
        let url = url.parse::<Uri>().ok().filter(is_allowed);
        let url =
            url.ok_or("the URL of the container's credentials is neither https nor that of ECS or EKS")?;
        let token = match self.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE") {
            Some(file) => Some(read_token(file)?),
            None => self
                .variable("AWS_CONTAINER_AUTHORIZATION_TOKEN")
                .map(Secret::new),
        };
        let mut request = Request::get(url);
        if let Some(token) = token {
            request = request.header(AUTHORIZATION, token.expose());
        }
        from_json(&text(request, RETRIES).await?)
    }

    /// IMDSv2.
    async fn of_instance(&self) -> Result<AwsCredentials, String> {
        let base = self
            .variable("AWS_EC2_METADATA_SERVICE_ENDPOINT")
            .unwrap_or(INSTANCE_METADATA)
            .trim_end_matches('/');
        let session = Request::put(format!("{base}/latest/api/token"))
            .header("x-aws-ec2-metadata-token-ttl-seconds", "60")
            .header("content-length", "0");
        // Outside EC2 there is no such service, and the error should come soon.
        let session = text(session, 0).await?;
        let get = |role: &str| {
            Request::get(format!("{base}/latest/meta-data/iam/security-credentials/{role}"))
                .header("x-aws-ec2-metadata-token", session.expose())
        };
        let role = text(get(""), RETRIES).await?;
        from_json(&text(get(role.expose()), RETRIES).await?)
    }
}

/// The body of a successful response.
async fn text(request: request::Builder, retries: usize) -> Result<Secret, String> {
    let url = request.uri_ref().map(shown).unwrap_or_default();
    let (status, body) = send(request, String::new(), None, retries).await?;
    if !status.is_success() {
        return Err(format!("{url} responds {status}; check that a role is attached"));
    }
    Ok(Secret::new(String::from_utf8_lossy(&body).trim()))
}

fn from_json(body: &Secret) -> Result<AwsCredentials, String> {
    let body: Value = serde_json::from_str(body.expose()).unwrap_or_default();
    let credentials = AwsCredentials::find(["AccessKeyId", "SecretAccessKey", "Token"], |name| {
        body[name].as_str()
    });
    credentials.ok_or_else(|| "the response with AWS credentials has no access key".to_owned())
}

async fn from_sts(request: request::Builder, body: String, role: &str) -> Result<AwsCredentials, String> {
    let (status, body) = send(request, body, None, RETRIES).await?;
    let body = String::from_utf8_lossy(&body);
    // The values are base64 or names, which XML does not escape.
    let element = |name: &str| Some(body.split_once(&format!("<{name}>"))?.1.split_once('<')?.0.trim());
    AwsCredentials::find(["AccessKeyId", "SecretAccessKey", "SessionToken"], element).ok_or_else(|| {
        format!(
            "AWS STS responds {status} ({}) for the role {}; check the role's trust policy",
            shortened(element("Code").unwrap_or("no credentials")),
            shortened(role)
        )
    })
}
