# Where API servers ask. Also while the pod is not ready: without an answer they wait for nothing but the timeout.
apiVersion: v1
kind: Service
metadata:
  name: tidemark-admission
  namespace: tidemark
  labels:
    app.kubernetes.io/name: tidemark
    app.kubernetes.io/instance: tidemark
    app.kubernetes.io/part-of: tidemark
spec:
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: tidemark
    app.kubernetes.io/instance: tidemark
    app.kubernetes.io/component: engine
    apps.kubernetes.io/pod-index: "0"
  ports:
    - {name: admission, port: 443, targetPort: admission}
