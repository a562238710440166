# A user of the Kafka `prod` that can change nothing. `authentication` is that of the listener; leave `authorization` out where the Kafka has none.
apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata:
  name: tidemark
  labels:
    strimzi.io/cluster: prod
  annotations:
    # Argo CD applies the guard and its user before the topics.
    argocd.argoproj.io/sync-wave: "-1"
spec:
  authentication: {type: tls}
  authorization:
    type: simple
    acls:
      - resource: {type: cluster}
        operations: [Describe, DescribeConfigs]
      - resource: {type: group, name: "*"}
        operations: [Describe]
      # Read is for the timestamp of a reader's next record. Without it more changes are held.
      - resource: {type: topic, name: "*"}
        operations: [Describe, DescribeConfigs, Read]
      # Only for the annotation tidemark.dev/trim-older-than, and only for the topics that have it: Delete also
      # allows deleting the topic.
      # - resource: {type: topic, name: orders}
      #   operations: [Delete]
      # Only for mode: Manage, which publishes the rules of the topics for the commands of Tidemark.
      # - resource: {type: topic, name: __tidemark_rules}
      #   operations: [Create, Write]
