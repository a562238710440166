//! What the operator lends to a KafkaCluster. Whoever may create one must not get through it what they may not
//! have themselves.
use kube::ResourceExt as _;
use tidemark_core::contract::NotApplied;
use tidemark_core::reason::Reason;
use tidemark_resource::kafka_cluster::{KafkaCluster, SaslMechanism};

/// The operator's files and identities, and the Secrets of another namespace, serve only KafkaClusters in the
/// `trusted` namespaces.
///
/// # Errors
/// What `cluster` may not use, with the cure.
pub(super) fn check(cluster: &KafkaCluster, trusted: &[String]) -> Result<(), NotApplied> {
    let namespace = cluster.namespace().unwrap_or_default();
    match borrowed(cluster) {
        Some((what, instead)) if !trusted.contains(&namespace) => {
            let message = format!(
                "{what}, which only a KafkaCluster in the operator's own namespace or in a trusted one may; \
                 {instead}, or have {namespace} added to the operator's --trusted-namespace (chart: \
                 operator.trustedNamespaces)"
            );
            Err(NotApplied::new(Reason::NotAuthorized, message))
        }
        _ => Ok(()),
    }
}

/// What `cluster` uses that is not of its namespace, and what it could use instead.
fn borrowed(cluster: &KafkaCluster) -> Option<(&'static str, &'static str)> {
    let spec = &cluster.spec;
    let is_discovered = spec.strimzi.is_some() && spec.bootstrap_servers.is_empty();
    if is_discovered && cluster.strimzi_namespace() != cluster.namespace() {
        return Some((
            "spec.strimzi.namespace uses the Kafka and the Secrets of another namespace",
            "name the platform's KafkaCluster in spec.clusterRef of your Topics",
        ));
    }
    let sasl = spec.sasl.as_ref()?;
    let aws_keys = sasl
        .aws
        .as_ref()
        .and_then(|aws| aws.credentials_secret_ref.as_ref());
    match sasl.mechanism {
        SaslMechanism::OauthBearer if sasl.oauth.is_none() => Some((
            "spec.sasl.tokenFile uses a file of the operator",
            "set spec.sasl.oauth instead",
        )),
        SaslMechanism::AwsMskIam if aws_keys.is_none() => Some((
            "spec.sasl uses the operator's AWS identity",
            "set spec.sasl.aws.credentialsSecretRef",
        )),
        SaslMechanism::Plain
        | SaslMechanism::ScramSha256
        | SaslMechanism::ScramSha512
        | SaslMechanism::OauthBearer
        | SaslMechanism::AwsMskIam => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_trusted_namespace_borrows() {
        let with_sasl = |sasl: &str| format!("{{bootstrapServers: ['k:9092'], sasl: {sasl}}}");
        let oauth = "{tokenEndpoint: 'https://login.example', clientId: a, clientSecretRef: {name: s}}";
        for (spec, borrows) in [
            ("{strimzi: {kafka: prod, namespace: kafka}}".to_owned(), true),
            ("{strimzi: {kafka: prod, namespace: shop}}".to_owned(), false),
            ("{strimzi: {kafka: prod}}".to_owned(), false),
            (
                with_sasl("{mechanism: OAUTHBEARER, tokenFile: /var/run/secrets/tidemark/t}"),
                true,
            ),
            (
                with_sasl(&format!("{{mechanism: OAUTHBEARER, oauth: {oauth}}}")),
                false,
            ),
            (with_sasl("{mechanism: AWS_MSK_IAM}"), true),
            (with_sasl("{mechanism: AWS_MSK_IAM, aws: {roleArn: own}}"), true),
            (
                with_sasl("{mechanism: AWS_MSK_IAM, aws: {credentialsSecretRef: {name: s}}}"),
                false,
            ),
            (
                with_sasl("{mechanism: PLAIN, username: u, passwordSecretRef: {name: s}}"),
                false,
            ),
        ] {
            let mut cluster = KafkaCluster::new("own", serde_saphyr::from_str(&spec).expect("a spec"));
            cluster.metadata.namespace = Some("shop".to_owned());
            assert_eq!(
                check(&cluster, &["tidemark".to_owned()]).is_err(),
                borrows,
                "{spec}"
            );
            assert!(check(&cluster, &["shop".to_owned()]).is_ok(), "{spec}");
        }
    }
}
