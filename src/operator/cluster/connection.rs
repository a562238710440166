//! How to connect to the cluster of a KafkaCluster: its spec and the Secrets that it names.
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::Secret as SecretObject;
use kube::{Api, Client, ResourceExt as _};
use tidemark_core::contract::NotApplied;
use tidemark_core::reason::Reason;
use tidemark_core::text;
use tidemark_kafka_client::{
    AwsCredentials, AwsIdentity, ClientCertificate, ClientCredentials, Connector, Extensions, Login,
    MskSigner, PasswordMechanism, Secret, TokenEndpoint, TokenSource, msk_region, tls_connector,
};
use tidemark_net::tls::store::{self, KeyAndChain, Passwords};
use tidemark_resource::kafka_cluster::{
    ClusterOauth, ClusterSasl, KafkaCluster, KafkaClusterSpec, SaslMechanism, SecretKeyRef,
};

use crate::api_error;
use crate::metrics::OperatorMetrics;

/// How long a call may take. Shorter than on the command line: everything is tried again with the next poll.
const DEADLINE: Duration = Duration::from_secs(15);

/// What a cluster needs of its Secrets.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct SecretData {
    authorities: Option<Vec<u8>>,
    /// Certificate and key.
    client: Option<(Vec<u8>, Vec<u8>)>,
    keystore: Option<Vec<u8>>,
    authorities_password: Option<Secret>,
    keystore_password: Option<Secret>,
    key_password: Option<Secret>,
    password: Option<Secret>,
    oauth_secret: Option<Secret>,
    oauth_authorities: Option<Vec<u8>>,
    aws: Option<AwsCredentials>,
}

impl fmt::Debug for SecretData {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("[hidden]")
    }
}

/// Reads the Secrets of one KafkaCluster.
struct Secrets<'a> {
    api: Api<SecretObject>,
    namespace: &'a str,
    metrics: &'a OperatorMetrics,
}

impl SecretData {
    /// Reads what `cluster` names.
    ///
    /// # Errors
    /// Which Secret or key is missing or may not be read, and how to grant that.
    pub async fn read(
        client: &Client,
        cluster: &KafkaCluster,
        metrics: &OperatorMetrics,
    ) -> Result<Self, NotApplied> {
        let namespace = &cluster.namespace().unwrap_or_default();
        let secrets = Secrets {
            api: Api::namespaced(client.clone(), namespace),
            namespace,
            metrics,
        };
        let spec = &cluster.spec;
        let mut data = Self::default();
        if let Some(tls) = &spec.tls {
            data.authorities = secrets.bytes(tls.ca_secret_ref.as_ref(), "ca.crt").await?;
            data.keystore = secrets
                .bytes(tls.keystore_secret_ref.as_ref(), "keystore.p12")
                .await?;
            data.authorities_password = secrets
                .text(tls.ca_password_secret_ref.as_ref(), "password")
                .await?;
            data.keystore_password = secrets
                .text(tls.keystore_password_secret_ref.as_ref(), "password")
                .await?;
            data.key_password = secrets
                .text(tls.key_password_secret_ref.as_ref(), "password")
                .await?;
            if let Some(reference) = &tls.client_secret_ref {
                let found = secrets.get(&reference.name).await?;
                let certificate = secrets.value(&found, &["tls.crt", "user.crt"])?;
                data.client = Some((certificate, secrets.value(&found, &["tls.key", "user.key"])?));
            }
        }
        let Some(sasl) = &spec.sasl else { return Ok(data) };
        data.password = secrets
            .text(sasl.password_secret_ref.as_ref(), "password")
            .await?;
        if let Some(oauth) = &sasl.oauth {
            data.oauth_secret = secrets
                .text(Some(&oauth.client_secret_ref), "clientSecret")
                .await?;
            data.oauth_authorities = secrets.bytes(oauth.ca_secret_ref.as_ref(), "ca.crt").await?;
        }
        if let Some(reference) = sasl
            .aws
            .as_ref()
            .and_then(|aws| aws.credentials_secret_ref.as_ref())
        {
            let found = secrets.get(&reference.name).await?;
            data.aws = Some(AwsCredentials {
                access_key_id: secrets.line(&found, "AWS_ACCESS_KEY_ID")?.expose().to_owned(),
                secret_access_key: secrets.line(&found, "AWS_SECRET_ACCESS_KEY")?,
                session_token: secrets.line(&found, "AWS_SESSION_TOKEN").ok(),
            });
        }
        Ok(data)
    }

    /// Trusts every `*.crt` of a Secret in the namespace of `cluster`, and these certificates in PEM.
    ///
    /// # Errors
    /// As [`Self::read`].
    pub(crate) async fn trust_every_certificate(
        &mut self,
        client: &Client,
        cluster: &KafkaCluster,
        name: &str,
        others: &[String],
        metrics: &OperatorMetrics,
    ) -> Result<(), NotApplied> {
        let namespace = &cluster.namespace().unwrap_or_default();
        let secrets = Secrets {
            api: Api::namespaced(client.clone(), namespace),
            namespace,
            metrics,
        };
        let data = secrets.get(name).await?.data.unwrap_or_default();
        let stored = data.iter().filter(|(key, _)| key.ends_with(".crt"));
        let stored = stored.map(|(_, pem)| pem.0.as_slice());
        let all: Vec<&[u8]> = stored.chain(others.iter().map(String::as_bytes)).collect();
        self.authorities = Some(all.join(&b'\n'));
        Ok(())
    }
}

impl Secrets<'_> {
    async fn bytes(
        &self,
        reference: Option<&SecretKeyRef>,
        default: &str,
    ) -> Result<Option<Vec<u8>>, NotApplied> {
        let Some(reference) = reference else {
            return Ok(None);
        };
        let found = self.get(&reference.name).await?;
        self.value(&found, &[reference.key.as_deref().unwrap_or(default)])
            .map(Some)
    }

    async fn text(
        &self,
        reference: Option<&SecretKeyRef>,
        default: &str,
    ) -> Result<Option<Secret>, NotApplied> {
        let Some(reference) = reference else {
            return Ok(None);
        };
        let found = self.get(&reference.name).await?;
        self.line(&found, reference.key.as_deref().unwrap_or(default))
            .map(Some)
    }

    /// A value as text, without the line end that it has if it was made from a file.
    fn line(&self, secret: &SecretObject, key: &str) -> Result<Secret, NotApplied> {
        let value = self.value(secret, &[key])?;
        Secret::decode(&value).map_err(|problem| {
            let message = format!("the key {key} of Secret {} {problem}", secret.name_any());
            NotApplied::new(Reason::Invalid, message)
        })
    }

    async fn get(&self, name: &str) -> Result<SecretObject, NotApplied> {
        let found = self.api.get_opt(name).await;
        self.metrics.request("secret", found.is_ok());
        let namespace = self.namespace;
        match found {
            Ok(Some(secret)) => Ok(secret),
            Ok(None) => {
                let message = format!("there is no Secret {name} in namespace {namespace}");
                Err(NotApplied::new(Reason::Invalid, message))
            }
            Err(kube::Error::Api(answer)) if answer.code == 403 => {
                let role = text::shell_word(&format!("tidemark-{name}"));
                let name = text::shell_word(name);
                let message = format!(
                    "the operator may not read Secret {name}; allow it with `kubectl -n {namespace} create role {role} \
                     --verb=get --resource=secrets --resource-name={name}` and a RoleBinding to its ServiceAccount"
                );
                Err(NotApplied::new(Reason::NotAuthorized, message))
            }
            Err(error) => {
                let message = format!("cannot read Secret {name}: {}", api_error::describe(&error));
                Err(NotApplied::new(Reason::ClusterUnreachable, message))
            }
        }
    }

    /// The value of the first of these keys that is there.
    fn value(&self, secret: &SecretObject, keys: &[&str]) -> Result<Vec<u8>, NotApplied> {
        let data = secret.data.as_ref();
        let found = keys.iter().find_map(|key| data?.get(*key));
        found.map(|value| value.0.clone()).ok_or_else(|| {
            let message = format!(
                "Secret {} in namespace {} has no key {}",
                secret.name_any(),
                self.namespace,
                keys.join(" or ")
            );
            NotApplied::new(Reason::Invalid, message)
        })
    }
}

/// How to connect.
///
/// # Errors
/// Why a certificate, a key or a combination of fields is invalid. No secret is in it.
pub(crate) fn connector(spec: &KafkaClusterSpec, secrets: &SecretData) -> Result<Connector, NotApplied> {
    let invalid = |message: String| NotApplied::new(Reason::Invalid, message);
    let mut connector = Connector::new(spec.bootstrap_servers.iter().cloned());
    connector.deadline = DEADLINE;
    if spec.tls.is_some() {
        let roots = secrets.roots().map_err(invalid)?;
        let identity = secrets.identity().map_err(invalid)?;
        let client = identity.as_ref().map(|own| ClientCertificate {
            chain: &own.chain,
            key: &own.key,
        });
        let tls = tls_connector(roots.as_deref(), client, true);
        connector.tls = Some(tls.map_err(|problem| invalid(format!("spec.tls: {problem}")))?);
    }
    if let Some(sasl) = &spec.sasl {
        if sasl.mechanism == SaslMechanism::Plain && spec.tls.is_none() && !is_loopback(spec) {
            let problem = "spec.sasl.mechanism PLAIN sends the password in clear text: set spec.tls, or use SCRAM-SHA-512";
            return Err(invalid(problem.to_owned()));
        }
        for field in unused_fields(sasl) {
            tracing::warn!(
                brokers = ?spec.bootstrap_servers,
                "spec.sasl.{field} of a KafkaCluster has no effect with its mechanism"
            );
        }
        connector.login = Some(login(spec, sasl, secrets).map_err(invalid)?);
    }
    Ok(connector)
}

impl SecretData {
    fn roots(&self) -> Result<Option<Vec<u8>>, String> {
        const PASSWORD: &str = "spec.tls.caPasswordSecretRef";
        let password = self.authorities_password.as_ref().map(Secret::expose);
        let roots = self
            .authorities
            .as_ref()
            .map(|content| store::certificates(content, password));
        roots
            .transpose()
            .map_err(|error| format!("spec.tls: caSecretRef {}", error.explain(PASSWORD, PASSWORD)))
    }

    fn identity(&self) -> Result<Option<KeyAndChain>, String> {
        let passwords = Passwords {
            store: self.keystore_password.as_ref().map(Secret::expose),
            key: self.key_password.as_ref().map(Secret::expose),
        };
        let (field, identity) = match (&self.keystore, &self.client) {
            (None, None) => return Ok(None),
            (Some(_), Some(_)) => {
                return Err("spec.tls has both clientSecretRef and keystoreSecretRef; remove one".to_owned());
            }
            (Some(keystore), None) => ("keystoreSecretRef", store::identity(keystore, passwords)),
            (None, Some((chain, key))) => {
                let identity = store::certificates(chain, None).and_then(|chain| {
                    Ok(KeyAndChain {
                        chain,
                        key: store::private_key(key, passwords)?,
                    })
                });
                ("clientSecretRef", identity)
            }
        };
        identity.map(Some).map_err(|error| {
            let problem = error.explain(
                "spec.tls.keystorePasswordSecretRef",
                "spec.tls.keyPasswordSecretRef",
            );
            format!("spec.tls: {field} {problem}")
        })
    }
}

fn is_loopback(spec: &KafkaClusterSpec) -> bool {
    let loopback = |address: &String| {
        let address = address.rsplit("://").next().unwrap_or_default();
        ["127.0.0.1:", "[::1]:", "localhost:"]
            .iter()
            .any(|host| address.starts_with(host))
    };
    spec.bootstrap_servers.iter().all(loopback)
}

fn login(spec: &KafkaClusterSpec, sasl: &ClusterSasl, secrets: &SecretData) -> Result<Login, String> {
    let bearer = |source| {
        let extensions = Extensions::new(sasl.extensions.clone());
        Ok(Login::Bearer {
            source,
            extensions: extensions.map_err(|problem| format!("spec.sasl.extensions {problem}"))?,
        })
    };
    let mechanism = match (sasl.mechanism, &sasl.oauth) {
        (SaslMechanism::Plain, _) => PasswordMechanism::Plain,
        (SaslMechanism::ScramSha256, _) => PasswordMechanism::ScramSha256,
        (SaslMechanism::ScramSha512, _) => PasswordMechanism::ScramSha512,
        (SaslMechanism::AwsMskIam, _) => {
            return bearer(TokenSource::Msk(Arc::new(msk_signer(spec, sasl, secrets)?)));
        }
        (SaslMechanism::OauthBearer, Some(oauth)) => {
            return bearer(TokenSource::Endpoint(Arc::new(token_endpoint(oauth, secrets)?)));
        }
        (SaslMechanism::OauthBearer, None) => {
            let file = sasl.token_file.as_ref().ok_or("spec.sasl.tokenFile is missing")?;
            return bearer(TokenSource::File(file.into()));
        }
    };
    Ok(Login::Password {
        mechanism,
        username: sasl.username.clone().ok_or("spec.sasl.username is missing")?,
        password: secrets
            .password
            .clone()
            .ok_or("spec.sasl.passwordSecretRef is missing")?,
        is_delegation_token: sasl.delegation_token == Some(true),
    })
}

/// The fields that are set, and belong to another mechanism.
fn unused_fields(sasl: &ClusterSasl) -> Vec<&'static str> {
    let is_scram = matches!(
        sasl.mechanism,
        SaslMechanism::ScramSha256 | SaslMechanism::ScramSha512
    );
    let has_password = is_scram || sasl.mechanism == SaslMechanism::Plain;
    let is_oauth = sasl.mechanism == SaslMechanism::OauthBearer;
    let fields = [
        ("username", sasl.username.is_some() && !has_password),
        (
            "passwordSecretRef",
            sasl.password_secret_ref.is_some() && !has_password,
        ),
        (
            "delegationToken",
            sasl.delegation_token == Some(true) && !is_scram,
        ),
        ("tokenFile", sasl.token_file.is_some() && !is_oauth),
        ("oauth", sasl.oauth.is_some() && !is_oauth),
        ("extensions", !sasl.extensions.is_empty() && has_password),
        (
            "aws",
            sasl.aws.is_some() && sasl.mechanism != SaslMechanism::AwsMskIam,
        ),
    ];
    let unused = fields.into_iter().filter(|(_, is_unused)| *is_unused);
    unused.map(|(field, _)| field).collect()
}

fn token_endpoint(oauth: &ClusterOauth, secrets: &SecretData) -> Result<TokenEndpoint, String> {
    // Not even on loopback: there are the engine's control API, and sidecars with the operator's identity.
    if !oauth.token_endpoint.starts_with("https://") {
        return Err("spec.sasl.oauth.tokenEndpoint is not a URL such as https://HOST/PATH".to_owned());
    }
    let client = ClientCredentials {
        id: oauth.client_id.clone(),
        secret: secrets
            .oauth_secret
            .clone()
            .ok_or("spec.sasl.oauth.clientSecretRef is missing")?,
        scope: oauth.scope.clone(),
        audience: oauth.audience.clone(),
        url_encoded: false,
    };
    let roots = secrets
        .oauth_authorities
        .as_ref()
        .map(|content| store::certificates(content, None));
    let roots = roots
        .transpose()
        .map_err(|_| "spec.sasl.oauth.caSecretRef holds no valid PEM certificate")?;
    TokenEndpoint::new(&oauth.token_endpoint, client, roots)
        .map_err(|problem| format!("spec.sasl.oauth.tokenEndpoint {problem}"))
}

fn msk_signer(
    spec: &KafkaClusterSpec,
    sasl: &ClusterSasl,
    secrets: &SecretData,
) -> Result<MskSigner, String> {
    let regions = || spec.bootstrap_servers.iter().map(|address| msk_region(address));
    // Whoever receives a token can use it. A user who may create a KafkaCluster must not get the operator's own
    // sent to a server of theirs.
    let is_msk = regions().all(|region| region.is_some())
        && spec.tls.as_ref().is_some_and(|tls| tls.ca_secret_ref.is_none());
    let is_lent = secrets.aws.is_none();
    if is_lent && !is_msk {
        return Err(
            "the operator's own AWS identity is only for brokers of MSK with spec.tls: {}; set that, or \
             spec.sasl.aws.credentialsSecretRef"
                .to_owned(),
        );
    }
    let aws = sasl.aws.clone().unwrap_or_default();
    let identity = AwsIdentity {
        credentials: secrets.aws.clone(),
        role_arn: aws.role_arn,
        role_external_id: aws.role_external_id,
        role_session_name: aws.role_session_name,
        sts_region: aws.sts_region,
        ..AwsIdentity::default()
    };
    let region = aws.region.as_deref().or_else(|| regions().flatten().next());
    let region = region.ok_or("spec.sasl.aws.region is missing, and the brokers' names tell none")?;
    let signer = MskSigner::new(region, identity).map_err(|problem| format!("spec.sasl.aws: {problem}"))?;
    Ok(if is_lent { signer.for_msk_only() } else { signer })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spec(text: &str) -> KafkaClusterSpec {
        serde_saphyr::from_str(text).expect("a spec")
    }

    fn secrets() -> SecretData {
        SecretData {
            password: Some(Secret::new("scram secret")),
            ..SecretData::default()
        }
    }

    #[test]
    fn a_password_goes_as_it_is_only_where_nobody_listens() {
        let sasl = "sasl: {mechanism: PLAIN, username: t, passwordSecretRef: {name: s}}";
        let plain = |address: &str| {
            connector(
                &spec(&format!("{{bootstrapServers: ['{address}'], {sasl}}}")),
                &secrets(),
            )
        };
        assert_eq!(plain("kafka:9092").expect_err("refused").reason, Reason::Invalid);
        assert!(plain("127.0.0.1:9092").is_ok());
    }

    /// Only the connector is made; nothing is looked up or sent.
    #[test]
    fn the_operators_aws_identity_is_for_msk_only() {
        let msk = "'b-1.a.b.c2.kafka.eu-west-1.amazonaws.com:9098'";
        let is_used = |servers: &str, tls: &str| {
            let text = format!(
                "{{bootstrapServers: [{servers}], {tls} sasl: {{mechanism: AWS_MSK_IAM, aws: {{region: eu-west-1}}}}}}"
            );
            let spec = spec(&text);
            msk_signer(&spec, spec.sasl.as_ref().expect("sasl"), &secrets()).is_ok()
        };
        assert!(is_used(msk, "tls: {},"));
        assert!(!is_used(msk, ""));
        assert!(!is_used(msk, "tls: {caSecretRef: {name: own}},"));
        assert!(!is_used(&format!("{msk}, 'kafka.example:9098'"), "tls: {},"));
    }

    #[test]
    fn fields_of_another_mechanism_are_named() {
        let spec = spec("{sasl: {mechanism: PLAIN, username: t, delegationToken: true, extensions: {a: b}}}");
        assert_eq!(
            unused_fields(&spec.sasl.expect("sasl")),
            ["delegationToken", "extensions"]
        );
    }

    #[test]
    fn no_secret_is_shown() {
        let sasl = "sasl: {mechanism: SCRAM-SHA-512, username: t, passwordSecretRef: {name: s}}";
        let made = connector(
            &spec(&format!("{{bootstrapServers: ['k:9092'], {sasl}}}")),
            &secrets(),
        );
        let made = made.expect("options");
        let Some(Login::Password {
            mechanism,
            username,
            password,
            is_delegation_token: false,
        }) = &made.login
        else {
            panic!("{made:?}")
        };
        assert_eq!(
            (*mechanism, username.as_str(), password.expose()),
            (PasswordMechanism::ScramSha512, "t", "scram secret")
        );
        assert!(!format!("{made:?} {:?}", secrets()).contains("scram secret"));
    }

    #[test]
    fn a_certificate_that_is_none_is_named_without_its_bytes() {
        let broken = SecretData {
            authorities: Some(b"hunter2".to_vec()),
            ..SecretData::default()
        };
        let error =
            connector(&spec("{bootstrapServers: ['k:9093'], tls: {}}"), &broken).expect_err("refused");
        assert!(
            error.message.starts_with("spec.tls: ") && !error.message.contains("hunter2"),
            "{error:?}"
        );
    }
}
