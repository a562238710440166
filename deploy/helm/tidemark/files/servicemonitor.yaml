# Two jobs, so that each process is up or down by itself: tidemark-engine and tidemark-operator, with the suffix of the engine where
# there are several.
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: tidemark
  labels:
    app.kubernetes.io/name: tidemark
    app.kubernetes.io/instance: tidemark
    app.kubernetes.io/part-of: tidemark
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: tidemark
      app.kubernetes.io/instance: tidemark
      app.kubernetes.io/component: metrics
  endpoints:
    - port: metrics
      path: /metrics
      interval: 30s
      relabelings:
        - {sourceLabels: [__meta_kubernetes_service_name], regex: (.*)-metrics(.*), targetLabel: job, replacement: $1-operator$2}
    - port: metrics
      path: /engine/metrics
      interval: 30s
      relabelings:
        - {sourceLabels: [__meta_kubernetes_service_name], regex: (.*)-metrics(.*), targetLabel: job, replacement: $1-engine$2}
