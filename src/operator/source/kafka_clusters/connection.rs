//! How to connect to the cluster of a KafkaCluster: its spec and the Secrets that it names.
use std::fmt;
use std::time::Duration;

use k8s_openapi::api::core::v1::Secret as SecretObject;
use kube::{Api, Client, ResourceExt as _};
use tidemark_core::contract::NotApplied;
use tidemark_core::reason::Reason;
use tidemark_core::telemetry::text;
use tidemark_kafka::client::{
    ClientCertificate, ConnectOptions, Credentials, PasswordMechanism, Secret, tls_connector,
};

use crate::metrics::OperatorMetrics;
use crate::resource::kafka_cluster::{
    ClusterSasl, KafkaCluster, KafkaClusterSpec, SaslMechanism, SecretKeyRef,
};

/// How long a call may take. Shorter than on the command line: everything is tried again with the next poll.
const DEADLINE: Duration = Duration::from_secs(15);

/// What a cluster needs of its Secrets.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct SecretData {
    authorities: Option<Vec<u8>>,
    /// Certificate and key.
    client: Option<(Vec<u8>, Vec<u8>)>,
    password: Option<Vec<u8>>,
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
            if let Some(reference) = &tls.ca_secret_ref {
                data.authorities = Some(secrets.key(reference, "ca.crt").await?);
            }
            if let Some(reference) = &tls.client_secret_ref {
                let found = secrets.get(&reference.name).await?;
                let certificate = secrets.value(&found, &["tls.crt", "user.crt"])?;
                data.client = Some((certificate, secrets.value(&found, &["tls.key", "user.key"])?));
            }
        }
        if let Some(reference) = spec
            .sasl
            .as_ref()
            .and_then(|sasl| sasl.password_secret_ref.as_ref())
        {
            data.password = Some(secrets.key(reference, "password").await?);
        }
        Ok(data)
    }

    /// Trusts every `*.crt` of a Secret in the namespace of `cluster`, and these certificates in PEM.
    ///
    /// # Errors
    /// As [`Self::read`].
    pub async fn trust_every_certificate(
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
    async fn key(&self, reference: &SecretKeyRef, default: &str) -> Result<Vec<u8>, NotApplied> {
        let found = self.get(&reference.name).await?;
        self.value(&found, &[reference.key.as_deref().unwrap_or(default)])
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
                let message = format!("cannot read Secret {name}: {error}");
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
pub fn options(spec: &KafkaClusterSpec, secrets: &SecretData) -> Result<ConnectOptions, NotApplied> {
    let invalid = |message: String| NotApplied::new(Reason::Invalid, message);
    let mut options = ConnectOptions::new(spec.bootstrap_servers.iter().cloned());
    options.deadline = DEADLINE;
    if spec.tls.is_some() {
        let client = secrets
            .client
            .as_ref()
            .map(|(chain, key)| ClientCertificate { chain, key });
        let connector = tls_connector(secrets.authorities.as_deref(), client, true);
        options.tls = Some(connector.map_err(|problem| invalid(format!("spec.tls: {problem}")))?);
    }
    if let Some(sasl) = &spec.sasl {
        if sasl.mechanism == SaslMechanism::Plain && spec.tls.is_none() && !is_loopback(spec) {
            let problem = "spec.sasl.mechanism PLAIN sends the password in clear text: set spec.tls, or use SCRAM-SHA-512";
            return Err(invalid(problem.to_owned()));
        }
        options.credentials = Some(credentials(sasl, secrets).map_err(invalid)?);
    }
    Ok(options)
}

fn is_loopback(spec: &KafkaClusterSpec) -> bool {
    let loopback = |address: &String| {
        ["127.0.0.1:", "[::1]:", "localhost:"]
            .iter()
            .any(|host| address.starts_with(host))
    };
    spec.bootstrap_servers.iter().all(loopback)
}

fn credentials(sasl: &ClusterSasl, secrets: &SecretData) -> Result<Credentials, String> {
    let mechanism = match sasl.mechanism {
        SaslMechanism::Plain => PasswordMechanism::Plain,
        SaslMechanism::ScramSha256 => PasswordMechanism::ScramSha256,
        SaslMechanism::ScramSha512 => PasswordMechanism::ScramSha512,
        SaslMechanism::AwsMskIam => return Err("spec.sasl.mechanism AWS_MSK_IAM is not supported".to_owned()),
        SaslMechanism::OauthBearer => {
            let file = sasl.token_file.as_ref().ok_or("spec.sasl.tokenFile is missing")?;
            return Ok(Credentials::TokenFile(file.into()));
        }
    };
    let username = sasl.username.clone().ok_or("spec.sasl.username is missing")?;
    let password = secrets
        .password
        .as_ref()
        .ok_or("spec.sasl.passwordSecretRef is missing")?;
    // A Secret that was made from a file has its line end.
    let password = std::str::from_utf8(password).map_err(|_| "the password is not valid UTF-8")?;
    Ok(Credentials::Password {
        mechanism,
        username,
        password: Secret::new(password.trim_end_matches(['\r', '\n'])),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spec(text: &str) -> KafkaClusterSpec {
        serde_yaml::from_str(text).expect("a spec")
    }

    fn secrets() -> SecretData {
        SecretData {
            password: Some(b"scram secret\n".to_vec()),
            ..SecretData::default()
        }
    }

    #[test]
    fn a_password_goes_as_it_is_only_where_nobody_listens() {
        let sasl = "sasl: {mechanism: PLAIN, username: t, passwordSecretRef: {name: s}}";
        let plain = |address: &str| {
            options(
                &spec(&format!("{{bootstrapServers: ['{address}'], {sasl}}}")),
                &secrets(),
            )
        };
        assert_eq!(plain("kafka:9092").expect_err("refused").reason, Reason::Invalid);
        assert!(plain("127.0.0.1:9092").is_ok());
    }

    #[test]
    fn no_secret_is_shown() {
        let sasl = "sasl: {mechanism: SCRAM-SHA-512, username: t, passwordSecretRef: {name: s}}";
        let made = options(
            &spec(&format!("{{bootstrapServers: ['k:9092'], {sasl}}}")),
            &secrets(),
        );
        let expected = Credentials::Password {
            mechanism: PasswordMechanism::ScramSha512,
            username: "t".to_owned(),
            password: Secret::new("scram secret"),
        };
        let made = made.expect("options");
        assert_eq!(made.credentials, Some(expected));
        assert!(!format!("{made:?} {:?}", secrets()).contains("scram secret"));
    }

    #[test]
    fn a_certificate_that_is_none_is_named_without_its_bytes() {
        let broken = SecretData {
            authorities: Some(b"hunter2".to_vec()),
            ..SecretData::default()
        };
        let error = options(&spec("{bootstrapServers: ['k:9093'], tls: {}}"), &broken).expect_err("refused");
        assert!(
            error.message.starts_with("spec.tls: ") && !error.message.contains("hunter2"),
            "{error:?}"
        );
    }
}
