# Where Kafka clients connect: bootstrap.servers=tidemark.tidemark.svc:9092
#
# All of these lead to the pod whether or not it is ready. Its readiness is that of both containers, and the operator's says nothing
# about Kafka: without its rights or while it starts, clients would lose an engine that serves them. There is no second pod that
# could answer instead, so whether a connection is taken is the engine's own word.
#
# They select the first pod only: a further one of a StatefulSet that was scaled up has another volume, and refuses to start.
apiVersion: v1
kind: Service
metadata:
  name: tidemark
spec:
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: tidemark
    app.kubernetes.io/component: engine
    apps.kubernetes.io/pod-index: "0"
  ports:
    - {name: kafka, port: 9092, targetPort: kafka}
---
# The pod's own name in DNS, as a StatefulSet wants it.
apiVersion: v1
kind: Service
metadata:
  name: tidemark-pods
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: tidemark
    app.kubernetes.io/component: engine
    apps.kubernetes.io/pod-index: "0"
  ports:
    - {name: kafka, port: 9092, targetPort: kafka}
---
# Metrics of the operator at /metrics, of the engine at /engine/metrics.
apiVersion: v1
kind: Service
metadata:
  name: tidemark-metrics
  labels:
    app.kubernetes.io/component: metrics
spec:
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: tidemark
    app.kubernetes.io/component: engine
    apps.kubernetes.io/pod-index: "0"
  ports:
    - {name: metrics, port: 9098, targetPort: metrics}
