apiVersion: v2
name: tidemark
description: Kafka topics whose retention never deletes a record that a reader has not read
type: application
version: 0.1.0
appVersion: 0.1.0
# The engine is a native sidecar, whose restarts Kubernetes counts as it should from here on.
kubeVersion: ">=1.33.0-0"
home: https://tidemark.dev/source
sources:
  - https://tidemark.dev/source
keywords: [kafka, retention, operator, event streaming]
annotations:
  artifacthub.io/license: Apache-2.0
  artifacthub.io/operator: "true"
  artifacthub.io/operatorCapabilities: Seamless Upgrades
  artifacthub.io/changes: |
    - kind: added
      description: First version
  artifacthub.io/images: |
    - name: tidemark
      image: tidemark:0.1.0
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
