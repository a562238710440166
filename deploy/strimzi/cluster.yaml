# Guards every KafkaTopic of the Kafka `prod`.
apiVersion: tidemark.dev/v1alpha1
kind: KafkaCluster
metadata:
  name: prod
spec:
  strimzi: {kafka: prod, namespace: kafka, listener: tls, user: tidemark}
  readers:
    ignored: [{group: "console-consumer-*"}]
