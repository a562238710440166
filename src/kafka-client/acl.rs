//! The ACL that a request needs. Kafka only answers that one is missing, not which.
use std::fmt;

use tidemark_core::text::escaped;

/// An operation, by its name in `kafka-acls.sh`, on a resource.
#[derive(Debug, Clone, Copy)]
pub enum NeededAcl<'a> {
    /// On the cluster.
    Cluster(&'static str),
    /// On all groups: any of them may read a topic.
    Groups(&'static str),
    /// On the topic of this name; `*` is all.
    Topic(&'static str, &'a str),
}

impl fmt::Display for NeededAcl<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (operation, resource) = match self {
            Self::Cluster(operation) => (operation, "--cluster".to_owned()),
            Self::Groups(operation) => (operation, "--group '*'".to_owned()),
            // The line is pasted into a shell, and the name may come from a broker.
            Self::Topic(operation, topic) => (
                operation,
                format!("--topic '{}'", escaped(topic).replace('\'', "")),
            ),
        };
        write!(
            formatter,
            "grant it with `kafka-acls.sh --bootstrap-server HOST:PORT --add --allow-principal User:NAME \
             --operation {operation} {resource}` (MSK IAM: kafka-cluster:{}; Strimzi: spec.authorization.acls of the KafkaUser)",
            self.iam_action()
        )
    }
}

impl NeededAcl<'_> {
    /// The action that stands for it where Amazon MSK checks IAM policies and no ACLs.
    fn iam_action(self) -> String {
        let (operation, resource) = match self {
            Self::Cluster(operation) => (operation, "Cluster"),
            Self::Groups(operation) => (operation, "Group"),
            Self::Topic("Read", _) => return "ReadData".to_owned(),
            Self::Topic("Write", _) => return "WriteData".to_owned(),
            Self::Topic(operation, _) => (operation, "Topic"),
        };
        match operation.strip_suffix("Configs") {
            Some(operation) => format!("{operation}{resource}DynamicConfiguration"),
            None => format!("{operation}{resource}"),
        }
    }
}
