# Also while the pod is not ready: the console then shows why.
apiVersion: v1
kind: Service
metadata:
  name: tidemark-console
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
    - {name: console, port: 9099, targetPort: console}
