apiVersion: v2
name: tidemark
description: Blocks changes of Kafka topic retention that would delete unread records
type: application
version: 0.9.0
appVersion: 0.9.0
# The rules of the Topic's schema compare with the stored object, which API servers do from 1.30 on.
kubeVersion: ">=1.30.0-0"
keywords: [kafka, retention, operator, event streaming]
annotations:
  artifacthub.io/license: Apache-2.0
  artifacthub.io/operator: "true"
  artifacthub.io/operatorCapabilities: Seamless Upgrades
  artifacthub.io/changes: |
    - kind: security
      description: The network policy admits Kafka clients only from listed or labelled namespaces; label yours before you upgrade
    - kind: security
      description: A Kafka port outside the cluster needs secure.enabled or a list of address ranges
    - kind: fixed
      description: A reader that has read everything up to a transaction's marker raises no alert
    - kind: fixed
      description: A job with one partition does not look stopped when another partition is added
    - kind: fixed
      description: The alerts on losses fire once for each loss, also after a restart or a gap in the scrapes
    - kind: fixed
      description: TidemarkVolumeFilling fires earlier for partitions with limits, and for engines that share a job
  artifacthub.io/images: |
    - name: tidemark
      image: tidemark:0.9.0
  artifacthub.io/crds: |
    - kind: Topic
      version: v1alpha1
      name: topics.tidemark.dev
      displayName: Topic
      description: A Kafka topic and its retention
    - kind: KafkaCluster
      version: v1alpha1
      name: kafkaclusters.tidemark.dev
      displayName: KafkaCluster
      description: An Apache Kafka cluster that has topics of Topics
  artifacthub.io/crdsExamples: |
    - apiVersion: tidemark.dev/v1alpha1
      kind: Topic
      metadata: {name: orders}
      spec: {partitions: 3, config: {retention.ms: 7d}}
