//! How to connect to a Kafka of Strimzi, from its resource and from the Secrets that Strimzi renews.
use kube::Client;
use serde_json::Value;
use tidemark_core::contract::NotApplied;
use tidemark_core::reason::Reason;
use tidemark_core::text;
use tidemark_resource::kafka_cluster::{KafkaCluster, KafkaClusterSpec};
use tidemark_resource::strimzi::spec::StrimziSpec;

use super::connection::SecretData;
use super::{Shared, lending};
use crate::api_error;
use crate::metrics::OperatorMetrics;
use crate::strimzi::api;
use crate::strimzi::guards::Guards;

/// A KafkaCluster as it would be written without `spec.strimzi`, and what its Secrets hold.
pub(super) struct Discovered {
    pub cluster: KafkaCluster,
    pub secrets: SecretData,
}

/// One listener of a Kafka.
#[derive(Debug, PartialEq)]
struct Listener {
    /// Addresses, TLS and login.
    connection: KafkaClusterSpec,
    /// The certificates that the listener presents or is signed by, as PEM.
    certificates: Vec<String>,
}

/// The Kafka resource, or why it cannot be read.
pub(super) type KafkaOrError = Result<Value, NotApplied>;

/// Reads the Kafka that `spec.strimzi` names, if it names one that may be read for it.
pub(super) async fn read_kafka(
    shared: &Shared,
    guards: &Guards,
    cluster: &KafkaCluster,
) -> Option<KafkaOrError> {
    let (strimzi, namespace) = (cluster.spec.strimzi.as_ref()?, cluster.strimzi_namespace()?);
    if !guards.may_read_kafka(cluster) {
        return None;
    }
    Some(kafka(&shared.client, &namespace, &strimzi.kafka, &shared.metrics).await)
}

/// Resolves a cluster that names a Kafka and no addresses; any other is connected to as it is written.
///
/// # Errors
/// What is missing, or may not be read or used, with the cure.
pub(super) async fn resolve(
    shared: &Shared,
    cluster: &KafkaCluster,
    kafka: Option<&KafkaOrError>,
) -> Result<Discovered, NotApplied> {
    lending::check(cluster, &shared.trusted_namespaces)?;
    let Shared { client, metrics, .. } = shared;
    let mut cluster = cluster.clone();
    let strimzi = cluster
        .spec
        .strimzi
        .clone()
        .filter(|_| cluster.spec.bootstrap_servers.is_empty());
    let (Some(strimzi), Some(namespace), Some(kafka)) = (strimzi, cluster.strimzi_namespace(), kafka) else {
        let secrets = SecretData::read(client, &cluster, metrics).await?;
        return Ok(Discovered { cluster, secrets });
    };
    let kafka = kafka.as_ref().map_err(Clone::clone)?;
    let Listener {
        connection,
        certificates,
    } = listener(kafka, &strimzi)?;
    cluster.metadata.namespace = Some(namespace);
    cluster.spec.bootstrap_servers = connection.bootstrap_servers;
    cluster.spec.tls = connection.tls;
    cluster.spec.sasl = connection.sasl;
    let status = cluster.status.get_or_insert_default();
    if status.cluster_id.is_none() {
        status.cluster_id = kafka["status"]["clusterId"].as_str().map(str::to_owned);
    }
    let mut secrets = SecretData::read(client, &cluster, metrics).await?;
    if cluster.spec.tls.is_some() {
        // While the key of its CA is replaced, Strimzi keeps the old certificate as `ca-DATE.crt`.
        let authority = format!("{}-cluster-ca-cert", strimzi.kafka);
        secrets
            .trust_every_certificate(client, &cluster, &authority, &certificates, metrics)
            .await?;
    }
    Ok(Discovered { cluster, secrets })
}

async fn kafka(
    client: &Client,
    namespace: &str,
    name: &str,
    metrics: &OperatorMetrics,
) -> Result<Value, NotApplied> {
    let found = api::kafka(client, namespace, name).await;
    metrics.request("kafka", found.is_ok());
    let (reason, message) = match found {
        Ok(Some(kafka)) => return Ok(kafka.data),
        Ok(None) => (
            Reason::Invalid,
            format!("spec.strimzi.kafka: there is no Kafka {name} in namespace {namespace}"),
        ),
        Err(kube::Error::Api(answer)) if answer.code == 403 => {
            let (namespace, name) = (text::shell_word(namespace), text::shell_word(name));
            let message = format!(
                "the operator may not get Kafka {name} in namespace {namespace}; set strimzi.namespace and strimzi.kafka of \
                 the chart, or apply deploy/strimzi/rights.yaml there"
            );
            (Reason::NotAuthorized, message)
        }
        Err(error) => (
            Reason::ClusterUnreachable,
            format!("cannot read Kafka {name}: {}", api_error::describe(&error)),
        ),
    };
    Err(NotApplied::new(reason, message))
}

fn listener(kafka: &Value, strimzi: &StrimziSpec) -> Result<Listener, NotApplied> {
    let invalid = |message: String| NotApplied::new(Reason::Invalid, message);
    let list = |path| {
        kafka
            .pointer(path)
            .and_then(Value::as_array)
            .map_or(&[][..], Vec::as_slice)
    };
    let declared = list("/spec/kafka/listeners");
    let found = match (&strimzi.listener, declared) {
        (Some(name), _) => declared.iter().find(|listener| listener["name"] == *name),
        (None, [only]) => Some(only),
        (None, _) => None,
    };
    let Some(found) = found else {
        let names: Vec<&str> = declared
            .iter()
            .filter_map(|listener| listener["name"].as_str())
            .collect();
        let (kafka, names) = (&strimzi.kafka, names.join(", "));
        return Err(invalid(format!(
            "spec.strimzi.listener must be a listener of Kafka {kafka}: {names}"
        )));
    };
    let name = found["name"].as_str().unwrap_or_default();
    let status = list("/status/listeners")
        .iter()
        .find(|listener| listener["name"] == name);
    let Some((status, addresses)) =
        status.and_then(|status| Some((status, status["bootstrapServers"].as_str()?)))
    else {
        let message = format!(
            "Kafka {} has no address for its listener {name} yet",
            strimzi.kafka
        );
        return Err(NotApplied::new(Reason::ClusterUnreachable, message));
    };
    let mut connection =
        serde_json::json!({"bootstrapServers": addresses.split(',').map(str::trim).collect::<Vec<_>>()});
    if found["tls"] == true {
        connection["tls"] = serde_json::json!({});
    }
    match (found["authentication"]["type"].as_str(), &strimzi.user) {
        (None, _) => {}
        (Some("tls"), Some(user)) => {
            connection["tls"] = serde_json::json!({"clientSecretRef": {"name": user}})
        }
        (Some("scram-sha-512"), Some(user)) => {
            connection["sasl"] = serde_json::json!({"mechanism": "SCRAM-SHA-512", "username": user, "passwordSecretRef": {"name": user}});
        }
        (Some(kind @ ("tls" | "scram-sha-512")), None) => {
            return Err(invalid(format!(
                "listener {name} has {kind} authentication: name a KafkaUser in spec.strimzi.user"
            )));
        }
        (Some(kind), _) => {
            return Err(invalid(format!(
                "listener {name} has {kind} authentication, for which a KafkaUser has no credentials: choose another in \
                 spec.strimzi.listener, or set spec.bootstrapServers, spec.tls and spec.sasl"
            )));
        }
    }
    let certificates = status["certificates"].as_array().into_iter().flatten();
    Ok(Listener {
        connection: serde_json::from_value(connection).map_err(|error| invalid(error.to_string()))?,
        certificates: certificates
            .filter_map(Value::as_str)
            .map(str::to_owned)
            .collect(),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn found(listener_name: Option<&str>, user: Option<&str>) -> Result<Value, String> {
        let kafka = json!({
            "spec": {"kafka": {"listeners": [
                {"name": "plain", "tls": false},
                {"name": "mutual", "tls": true, "authentication": {"type": "tls"}},
                {"name": "own", "tls": true, "authentication": {"type": "custom"}},
                {"name": "new", "tls": false},
            ]}},
            "status": {"listeners": [
                {"name": "plain", "bootstrapServers": "a:9092,b:9092"},
                {"name": "mutual", "bootstrapServers": "a:9093"},
                {"name": "own", "bootstrapServers": "a:9094"},
            ]},
        });
        let strimzi = StrimziSpec {
            kafka: "prod".to_owned(),
            listener: listener_name.map(str::to_owned),
            user: user.map(str::to_owned),
            ..StrimziSpec::default()
        };
        let found = listener(&kafka, &strimzi).map_err(|error| error.message)?;
        Ok(serde_json::to_value(found.connection).unwrap())
    }

    #[test]
    fn a_listener_gives_addresses_and_login() {
        assert_eq!(
            found(Some("plain"), None),
            Ok(json!({"bootstrapServers": ["a:9092", "b:9092"]}))
        );
        let mutual = json!({"bootstrapServers": ["a:9093"], "tls": {"clientSecretRef": {"name": "guard"}}});
        assert_eq!(found(Some("mutual"), Some("guard")), Ok(mutual));
    }

    #[test]
    fn what_is_missing_is_named() {
        for (listener, user, expected) in [
            (None, None, "plain, mutual, own, new"),
            (Some("tls"), None, "must be a listener of Kafka prod"),
            (Some("mutual"), None, "spec.strimzi.user"),
            (Some("own"), Some("guard"), "spec.bootstrapServers"),
            (Some("new"), None, "no address for its listener new yet"),
        ] {
            let message = found(listener, user).unwrap_err();
            assert!(message.contains(expected), "{message}");
        }
    }
}
