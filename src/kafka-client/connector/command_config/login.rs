//! The `sasl.*` properties.
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use percent_encoding::percent_decode_str;
use tidemark_net::secret::Secret;
use tidemark_net::tls::store;

use super::tls::read_location;
use super::{CommandConfigError, UnusedProperties, jaas};
use crate::connector::properties::Property;
use crate::{
    AwsCredentials, AwsIdentity, ClientCredentials, Extensions, Login, MskSigner, PasswordMechanism,
    TokenEndpoint, TokenSource, msk_region,
};

const MECHANISMS: &str = "PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER and AWS_MSK_IAM are supported";
const JAAS: &str = "sasl.jaas.config";
const ENDPOINT: &str = "sasl.oauthbearer.token.endpoint.url";

/// The packages of the callback handlers whose work is done here.
const AWS_PACKAGE: &str = "software.amazon.msk.";
const HANDLER_PACKAGES: [&str; 3] = ["org.apache.kafka.", "io.strimzi.kafka.oauth.", AWS_PACKAGE];

/// The endings of the class names of Kafka's token sources whose work is done here.
const RETRIEVERS: [&str; 3] = [
    ".DefaultJwtRetriever",
    ".ClientCredentialsJwtRetriever",
    ".FileJwtRetriever",
];

/// `sasl.jaas.config` with the options that were not used yet; empty if there is none.
#[derive(Default)]
struct Jaas {
    property: Option<Property>,
    options: BTreeMap<String, String>,
    has_bare_value: bool,
}

impl Jaas {
    /// The first of these options that is there.
    fn take(&mut self, names: &[&str]) -> Option<String> {
        names.iter().find_map(|name| self.options.remove(*name))
    }

    /// The first of these options that is there, with the key and line of `sasl.jaas.config`, for an error.
    fn take_located(&mut self, names: &[&str]) -> Option<Property> {
        let value = self.take(names)?;
        self.property
            .clone()
            .map(|property| Property { value, ..property })
    }

    /// The options that begin with `prefix`, without it.
    fn take_prefixed(&mut self, prefix: &str) -> Vec<(String, String)> {
        let mut taken = Vec::new();
        self.options.retain(|name, value| {
            let rest = name.strip_prefix(prefix);
            taken.extend(rest.map(|rest| (rest.to_owned(), value.clone())));
            rest.is_none()
        });
        taken
    }
}

impl UnusedProperties<'_> {
    pub(super) fn login(&mut self, bootstrap: &[String]) -> Result<Login, CommandConfigError> {
        let Some(mechanism) = self.take(&["sasl.mechanism", "sasl.mechanisms"])? else {
            return Err(self.missing("sasl.mechanism", &format!("its default is GSSAPI; {MECHANISMS}")));
        };
        let jaas = &mut self.jaas()?;
        let is_known = |class: &str| HANDLER_PACKAGES.iter().any(|package| class.starts_with(package));
        let handlers = [
            self.take_if("sasl.login.callback.handler.class", is_known)?,
            self.take_if("sasl.client.callback.handler.class", is_known)?,
        ];
        let is_iam = handlers
            .iter()
            .flatten()
            .any(|class| class.starts_with(AWS_PACKAGE));
        let login = match mechanism.value.to_ascii_uppercase().as_str() {
            "PLAIN" => self.password(PasswordMechanism::Plain, jaas)?,
            "SCRAM-SHA-256" => self.password(PasswordMechanism::ScramSha256, jaas)?,
            "SCRAM-SHA-512" => self.password(PasswordMechanism::ScramSha512, jaas)?,
            "OAUTHBEARER" if !is_iam => Login::Bearer {
                source: self.token_source(jaas)?,
                extensions: self.extensions(jaas)?,
            },
            "OAUTHBEARER" | "AWS_MSK_IAM" => {
                let signer = msk_signer(jaas, bootstrap)
                    .map_err(|problem| self.error(&mechanism, format!("is MSK IAM, but {problem}")))?;
                Login::Bearer {
                    source: TokenSource::Msk(Arc::new(signer)),
                    extensions: Extensions::default(),
                }
            }
            _ => return Err(self.error(&mechanism, format!("is not supported; {MECHANISMS}"))),
        };
        if let Some(property) = &jaas.property {
            let place = format!("{}:{}", self.file.display(), property.line);
            let unused = jaas
                .options
                .keys()
                .map(|name| shown_option(name, jaas.has_bare_value));
            self.options
                .extend(unused.map(|option| format!("{place}: {option} of {JAAS}")));
        }
        Ok(login)
    }

    fn jaas(&mut self) -> Result<Jaas, CommandConfigError> {
        let Some(property) = self.take_set(&[JAAS])? else {
            return Ok(Jaas::default());
        };
        let entry = jaas::parse(&property.value).map_err(|problem| self.error(&property, problem))?;
        if let Some(defect) = entry.defect {
            let warning = self.error(&property, format!("{defect}, so Kafka's clients would reject it"));
            self.warnings.push(warning.to_string());
        }
        Ok(Jaas {
            property: Some(property),
            options: entry.options,
            has_bare_value: entry.has_bare_value,
        })
    }

    /// The value of `key` if it `is_known`; any other stays unused.
    fn take_if(
        &mut self,
        key: &str,
        is_known: impl Fn(&str) -> bool,
    ) -> Result<Option<String>, CommandConfigError> {
        Ok(match self.take_set(&[key])? {
            Some(unknown) if !is_known(&unknown.value) => {
                self.properties.insert(key.to_owned(), unknown);
                None
            }
            known => known.map(|property| property.value),
        })
    }

    fn password(
        &mut self,
        mechanism: PasswordMechanism,
        jaas: &mut Jaas,
    ) -> Result<Login, CommandConfigError> {
        let username = jaas.take(&["username"]).or(self.take_value(&["sasl.username"])?);
        let password = jaas.take(&["password"]).or(self.take_value(&["sasl.password"])?);
        let (Some(username), Some(password)) = (username, password) else {
            return Err(match &jaas.property {
                Some(property) => self.error(
                    property,
                    "has no username=\"…\" and password=\"…\" as PlainLoginModule and ScramLoginModule take them",
                ),
                None => self.missing(JAAS, "it must hold the username and password; or set sasl.username and sasl.password"),
            });
        };
        let is_delegation_token = mechanism != PasswordMechanism::Plain
            && jaas
                .take(&["tokenauth"])
                .is_some_and(|value| value.eq_ignore_ascii_case("true"));
        Ok(Login::Password {
            mechanism,
            username,
            password: Secret::new(password),
            is_delegation_token,
        })
    }

    /// Options with `oauth.` in front are those of Strimzi's login handler.
    fn token_source(&mut self, jaas: &mut Jaas) -> Result<TokenSource, CommandConfigError> {
        self.discard(&["sasl.oauthbearer.method"]);
        self.take_if("sasl.oauthbearer.jwt.retriever.class", |class| {
            RETRIEVERS.iter().any(|name| class.ends_with(name))
        })?;
        let url = self.take_set(&[ENDPOINT])?;
        if url.is_none()
            && let Some(file) = jaas.take(&["oauth.access.token.location"])
        {
            return Ok(TokenSource::File(file.into()));
        }
        let url = url.or_else(|| jaas.take_located(&["oauth.token.endpoint.uri"]));
        let url = url.ok_or_else(|| {
            self.missing(
                ENDPOINT,
                "it must name the token endpoint, or a token file as file:///PATH",
            )
        })?;
        if let Some(path) = url.value.strip_prefix("file:") {
            let path = format!("/{}", path.trim_start_matches('/'));
            let decoded = percent_decode_str(&path).decode_utf8_lossy();
            let found = if Path::new(&path).exists() {
                path.as_str()
            } else {
                &*decoded
            };
            return Ok(TokenSource::File(found.into()));
        }
        let id = self.take_value(&[
            "sasl.oauthbearer.client.credentials.client.id",
            "sasl.oauthbearer.client.id",
        ])?;
        let secret = self.take_value(&[
            "sasl.oauthbearer.client.credentials.client.secret",
            "sasl.oauthbearer.client.secret",
        ])?;
        let id = id.or_else(|| jaas.take(&["clientId", "oauth.client.id"]));
        let secret = secret.or_else(|| jaas.take(&["clientSecret", "oauth.client.secret"]));
        let (Some(id), Some(secret)) = (id, secret) else {
            let problem = "needs a client id and secret: set clientId and clientSecret in sasl.jaas.config, or \
                           sasl.oauthbearer.client.id and sasl.oauthbearer.client.secret";
            return Err(self.error(&url, problem));
        };
        let client = ClientCredentials {
            id,
            secret: Secret::new(secret),
            scope: self
                .take_value(&["sasl.oauthbearer.scope"])?
                .or_else(|| jaas.take(&["scope", "oauth.scope"])),
            audience: jaas.take(&["oauth.audience"]),
            url_encoded: self
                .take_value(&["sasl.oauthbearer.header.urlencode"])?
                .is_some_and(|value| value.eq_ignore_ascii_case("true")),
        };
        let roots = self.endpoint_roots(jaas)?;
        let endpoint =
            TokenEndpoint::new(&url.value, client, roots).map_err(|problem| self.error(&url, problem))?;
        Ok(TokenSource::Endpoint(Arc::new(endpoint)))
    }

    /// The CAs of the token endpoint as PEM; `None` for those of the system.
    fn endpoint_roots(&mut self, jaas: &mut Jaas) -> Result<Option<Vec<u8>>, CommandConfigError> {
        const PASSWORD: &str = "ssl.truststore.password";
        // The content tells the format.
        jaas.take(&["ssl.truststore.type", "oauth.ssl.truststore.type"]);
        let location = self.take_set(&["https.ca.location"])?;
        let location = location
            .or_else(|| jaas.take_located(&["ssl.truststore.location", "oauth.ssl.truststore.location"]));
        let (content, source) = if let Some(location) = location {
            let content = read_location(Path::new(&location.value), &mut self.files)
                .map_err(|problem| self.error(&location, format!("is invalid: {problem}")))?;
            (content, location)
        } else if let Some(inline) =
            jaas.take_located(&["ssl.truststore.certificates", "oauth.ssl.truststore.certificates"])
        {
            (inline.value.clone().into_bytes(), inline)
        } else {
            return Ok(None);
        };
        let password = jaas.take(&[PASSWORD, "oauth.ssl.truststore.password"]);
        let roots = store::certificates(&content, password.as_deref());
        roots.map(Some).map_err(|error| {
            self.error(
                &source,
                format!("names a truststore that {}", error.explain(PASSWORD, PASSWORD)),
            )
        })
    }

    fn extensions(&mut self, jaas: &mut Jaas) -> Result<Extensions, CommandConfigError> {
        let listed = self.take_set(&["sasl.oauthbearer.extensions"])?;
        let of_list = listed
            .iter()
            .flat_map(|list| list.value.split(','))
            .map(|pair| pair.split_once('=').unwrap_or((pair, "")));
        let of_jaas = ["extension_", "oauth.sasl.extension."].map(|prefix| jaas.take_prefixed(prefix));
        let of_jaas = of_jaas
            .iter()
            .flatten()
            .map(|(name, value)| (name.as_str(), value.as_str()));
        let all = of_list
            .chain(of_jaas)
            .map(|(name, value)| (name.trim().to_owned(), value.trim().to_owned()));
        Extensions::new(all.collect()).map_err(|problem| match listed.as_ref().or(jaas.property.as_ref()) {
            Some(property) => self.error(property, problem),
            None => CommandConfigError::in_file(self.file, problem),
        })
    }
}

/// The options are those of `IAMLoginModule` in AWS's library for Java.
fn msk_signer(jaas: &mut Jaas, bootstrap: &[String]) -> Result<MskSigner, String> {
    let mut identity = AwsIdentity {
        role_arn: jaas.take(&["awsRoleArn"]),
        sts_region: jaas.take(&["awsStsRegion"]),
        ..AwsIdentity::default()
    };
    if identity.role_arn.is_some() {
        identity.role_external_id = jaas.take(&["awsRoleExternalId"]);
        identity.role_session_name = jaas.take(&["awsRoleSessionName"]);
    }
    match (
        jaas.take(&["awsRoleAccessKeyId"]),
        jaas.take(&["awsRoleSecretAccessKey"]),
    ) {
        (None, None) => identity.profile = jaas.take(&["awsProfileName"]),
        (Some(access_key_id), Some(secret)) if identity.role_arn.is_some() => {
            identity.credentials = Some(AwsCredentials {
                access_key_id,
                secret_access_key: Secret::new(secret),
                session_token: jaas.take(&["awsRoleSessionToken"]).map(Secret::new),
            });
        }
        // The machine's own identity would sign in place of the key.
        _ => {
            return Err(format!(
                "{JAAS} has only some of awsRoleArn, awsRoleAccessKeyId and awsRoleSecretAccessKey; set all three"
            ));
        }
    }
    let of_brokers = bootstrap.iter().find_map(|address| msk_region(address));
    let region = of_brokers.map(str::to_owned).or_else(|| identity.region());
    MskSigner::new(
        &region.ok_or("the brokers' names tell no region; set AWS_REGION")?,
        identity,
    )
}

/// A name may be a value that has slipped into its place, or the rest of a password without quotes.
fn shown_option(name: &str, has_bare_value: bool) -> String {
    let is_known = ["aws", "extension_", "oauth."]
        .iter()
        .any(|prefix| name.starts_with(prefix));
    let is_name = (is_known || !has_bare_value)
        && (1..=64).contains(&name.len())
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
    if is_name {
        format!("the option {name}")
    } else {
        "an option".to_owned()
    }
}
