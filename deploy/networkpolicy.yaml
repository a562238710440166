# Clients of the cluster may reach the Kafka port, any scraper the metrics port; nothing else comes in.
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
    - from:
        - namespaceSelector: {}
      ports:
        # By number: not every network looks up names of a sidecar's ports, and the engine is one.
        - {protocol: TCP, port: 9092}
        - {protocol: TCP, port: 9098}
