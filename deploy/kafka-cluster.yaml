# An Apache Kafka cluster that is there already, and a topic of it. Not part of an installation: copy it, and see
# docs/how-to/kubernetes.md. The Secrets are in the same namespace; those that Strimzi makes for a Kafka and a KafkaUser fit as they are.
apiVersion: tidemark.dev/v1alpha1
kind: KafkaCluster
metadata:
  name: prod
spec:
  bootstrapServers: ["prod-kafka-bootstrap.kafka.svc:9093"]
  mode: Observe                   # Observe (default) changes no topic | Manage applies Topics
  tls:                            # {} trusts the authorities of the system; absent is plaintext
    caSecretRef: {name: prod-cluster-ca-cert, key: ca.crt}
  sasl:
    mechanism: SCRAM-SHA-512      # PLAIN | SCRAM-SHA-256 | SCRAM-SHA-512 | OAUTHBEARER
    username: tidemark
    passwordSecretRef: {name: tidemark, key: password}
  poll: 10s                       # how often positions and settings are read
  topicsFrom: Same                # Same (namespace, default) | All | [shop, web]
  readers:                        # defaults for spec.readers of its Topics
    ignored: [{group: "console-consumer-*", reason: started by hand}]
---
apiVersion: tidemark.dev/v1alpha1
kind: Topic
metadata:
  name: payments
spec:
  clusterRef: {name: prod}
  partitions: 12
  replicas: 3                     # when the topic is created
  config:
    retention.ms: 7d
