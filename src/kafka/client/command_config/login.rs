//! The `sasl.*` properties.
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use percent_encoding::percent_decode_str;
use tidemark_net::secret::Secret;
use tidemark_net::tls::store;

use super::tls::read_location;
use super::{CommandConfigError, UnusedProperties};
use crate::client::properties::Property;
use crate::client::{
    AwsIdentity, ClientCredentials, Extensions, Login, MskSigner, PasswordMechanism, TokenEndpoint,
    TokenSource, msk_region,
};

const MECHANISMS: &str = "PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER and AWS_MSK_IAM are supported";
const JAAS: &str = "sasl.jaas.config";
const ENDPOINT: &str = "sasl.oauthbearer.token.endpoint.url";

/// `sasl.jaas.config`; empty if there is none.
#[derive(Default)]
struct Jaas {
    property: Option<Property>,
    options: BTreeMap<String, String>,
}

impl Jaas {
    fn option(&self, names: &[&str]) -> Option<String> {
        names.iter().find_map(|name| self.options.get(*name)).cloned()
    }
}

impl UnusedProperties<'_> {
    pub(super) fn login(&mut self, bootstrap: &[String]) -> Result<Login, CommandConfigError> {
        let Some(mechanism) = self.take(&["sasl.mechanism", "sasl.mechanisms"])? else {
            return Err(self.missing("sasl.mechanism", &format!("its default is GSSAPI; {MECHANISMS}")));
        };
        let jaas = self.take(&[JAAS])?.map(|property| Jaas {
            options: jaas_options(&property.value),
            property: Some(property),
        });
        let jaas = jaas.unwrap_or_default();
        let handler = self.take_value(&[
            "sasl.login.callback.handler.class",
            "sasl.client.callback.handler.class",
        ])?;
        let is_iam = handler.is_some_and(|class| class.starts_with("software.amazon.msk."));
        match mechanism.value.to_ascii_uppercase().as_str() {
            "PLAIN" => self.password(PasswordMechanism::Plain, &jaas),
            "SCRAM-SHA-256" => self.password(PasswordMechanism::ScramSha256, &jaas),
            "SCRAM-SHA-512" => self.password(PasswordMechanism::ScramSha512, &jaas),
            "OAUTHBEARER" if !is_iam => Ok(Login::Bearer {
                source: self.token_source(&jaas)?,
                extensions: self.extensions(&jaas)?,
            }),
            "OAUTHBEARER" | "AWS_MSK_IAM" => {
                let signer = msk_signer(&jaas, bootstrap)
                    .map_err(|problem| self.error(&mechanism, format!("is MSK IAM, but {problem}")))?;
                Ok(Login::Bearer {
                    source: TokenSource::Msk(Arc::new(signer)),
                    extensions: Extensions::default(),
                })
            }
            _ => Err(self.error(&mechanism, format!("is not supported; {MECHANISMS}"))),
        }
    }

    fn password(&mut self, mechanism: PasswordMechanism, jaas: &Jaas) -> Result<Login, CommandConfigError> {
        let username = jaas
            .option(&["username"])
            .or(self.take_value(&["sasl.username"])?);
        let password = jaas
            .option(&["password"])
            .or(self.take_value(&["sasl.password"])?);
        let (Some(username), Some(password)) = (username, password) else {
            return Err(match &jaas.property {
                Some(property) => self.error(
                    property,
                    "has no username=\"…\" and password=\"…\" as PlainLoginModule and ScramLoginModule take them",
                ),
                None => self.missing(JAAS, "it must hold the username and password; or set sasl.username and sasl.password"),
            });
        };
        let is_delegation_token = jaas
            .option(&["tokenauth"])
            .is_some_and(|value| value.eq_ignore_ascii_case("true"));
        Ok(Login::Password {
            mechanism,
            username,
            password: Secret::new(password),
            is_delegation_token,
        })
    }

    /// Options with `oauth.` in front are those of Strimzi's login handler.
    fn token_source(&mut self, jaas: &Jaas) -> Result<TokenSource, CommandConfigError> {
        self.discard(&["sasl.oauthbearer.method", "sasl.oauthbearer.jwt.retriever.class"]);
        let of_strimzi = jaas
            .property
            .clone()
            .zip(jaas.option(&["oauth.token.endpoint.uri"]));
        let url = self
            .take_set(&[ENDPOINT])?
            .or(of_strimzi.map(|(property, value)| Property { value, ..property }));
        let url = url.ok_or_else(|| {
            self.missing(
                ENDPOINT,
                "it must name the token endpoint, or a token file as file:///PATH",
            )
        })?;
        if let Some(path) = url.value.strip_prefix("file:") {
            let path = format!("/{}", path.trim_start_matches('/'));
            let decoded = percent_decode_str(&path).decode_utf8_lossy();
            return Ok(TokenSource::File(
                if Path::new(&path).exists() {
                    path.as_str()
                } else {
                    &*decoded
                }
                .into(),
            ));
        }
        let id = self.take_value(&[
            "sasl.oauthbearer.client.credentials.client.id",
            "sasl.oauthbearer.client.id",
        ])?;
        let secret = self.take_value(&[
            "sasl.oauthbearer.client.credentials.client.secret",
            "sasl.oauthbearer.client.secret",
        ])?;
        let id = id.or_else(|| jaas.option(&["clientId", "oauth.client.id"]));
        let secret = secret.or_else(|| jaas.option(&["clientSecret", "oauth.client.secret"]));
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
                .or_else(|| jaas.option(&["scope", "oauth.scope"])),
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
    fn endpoint_roots(&mut self, jaas: &Jaas) -> Result<Option<Vec<u8>>, CommandConfigError> {
        const PASSWORD: &str = "ssl.truststore.password";
        let location = jaas.option(&["ssl.truststore.location", "oauth.ssl.truststore.location"]);
        let of_jaas = jaas
            .property
            .clone()
            .zip(location)
            .map(|(property, value)| Property { value, ..property });
        let Some(location) = self.take_set(&["https.ca.location"])?.or(of_jaas) else {
            return Ok(None);
        };
        let password = jaas.option(&[PASSWORD, "oauth.ssl.truststore.password"]);
        let content = read_location(Path::new(&location.value))
            .map_err(|problem| self.error(&location, format!("is invalid: {problem}")))?;
        let roots = store::certificates(&content, password.as_deref());
        roots.map(Some).map_err(|error| {
            self.error(
                &location,
                format!("names a truststore that {}", error.explain(PASSWORD, PASSWORD)),
            )
        })
    }

    fn extensions(&mut self, jaas: &Jaas) -> Result<Extensions, CommandConfigError> {
        let listed = self.take_set(&["sasl.oauthbearer.extensions"])?;
        let of_list = listed
            .iter()
            .flat_map(|list| list.value.split(','))
            .map(|pair| pair.split_once('=').unwrap_or((pair, "")));
        let of_jaas = jaas
            .options
            .iter()
            .filter_map(|(name, value)| Some((name.strip_prefix("extension_")?, value.as_str())));
        let all = of_list
            .chain(of_jaas)
            .map(|(name, value)| (name.trim().to_owned(), value.trim().to_owned()));
        Extensions::new(all.collect()).map_err(|problem| match listed.as_ref().or(jaas.property.as_ref()) {
            Some(property) => self.error(property, problem),
            None => self.error_of_file(problem),
        })
    }
}

/// The options are those of `IAMLoginModule` in AWS's library for Java.
fn msk_signer(jaas: &Jaas, bootstrap: &[String]) -> Result<MskSigner, String> {
    let identity = AwsIdentity {
        profile: jaas.option(&["awsProfileName"]),
        role_arn: jaas.option(&["awsRoleArn"]),
        ..AwsIdentity::of_process()
    };
    let of_brokers = bootstrap.iter().find_map(|address| msk_region(address));
    let region = of_brokers.map(str::to_owned).or_else(|| identity.region());
    MskSigner::new(
        &region.ok_or("the brokers' names tell no region; set AWS_REGION")?,
        identity,
    )
}

/// The options `name=value` or `name="value"` of a JAAS entry.
fn jaas_options(entry: &str) -> BTreeMap<String, String> {
    let mut options = BTreeMap::new();
    let mut rest = entry;
    while let Some((before, after)) = rest.split_once('=') {
        let name = before.split_whitespace().next_back().unwrap_or_default();
        let mut value = String::new();
        let mut characters = after.trim_start().chars();
        let quote = characters
            .clone()
            .next()
            .filter(|first| matches!(first, '"' | '\''));
        if quote.is_some() {
            characters.next();
        }
        while let Some(character) = characters.next() {
            match character {
                _ if Some(character) == quote => break,
                ';' if quote.is_none() => break,
                _ if quote.is_none() && character.is_whitespace() => break,
                '\\' if quote.is_some() => value.extend(characters.next()),
                _ => value.push(character),
            }
        }
        options.insert(name.to_owned(), value);
        rest = characters.as_str();
    }
    options
}
