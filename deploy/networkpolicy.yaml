# Nothing comes in but Kafka clients and scrapes. The components patch these rules by their positions.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: tidemark
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: tidemark
      app.kubernetes.io/component: engine
  policyTypes: [Ingress]
  ingress:
    # The Kafka port has no login, so it admits only the pods of this namespace and of those with the label.
    - from:
        - podSelector: {}
        - namespaceSelector:
            matchLabels: {tidemark.dev/client: "true"}
      ports:
        # By number: not every network looks up names of a sidecar's ports, and the engine is one.
        - {protocol: TCP, port: 9092}
    # Prometheus may run in any namespace, and metrics contain no records.
    - from:
        - namespaceSelector: {}
      ports:
        - {protocol: TCP, port: 9098}
