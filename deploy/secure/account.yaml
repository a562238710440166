# The engine fetches the keys that sign tokens. Every service account may, by the ClusterRole
# system:service-account-issuer-discovery, and this one has no binding of its own. Its token is a Secret because
# a pod can project only that of its own account, which has the operator's rights.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: tidemark-engine
  labels:
    app.kubernetes.io/name: tidemark
    app.kubernetes.io/instance: tidemark
    app.kubernetes.io/part-of: tidemark
automountServiceAccountToken: false
---
apiVersion: v1
kind: Secret
metadata:
  name: tidemark-engine
  labels:
    app.kubernetes.io/name: tidemark
    app.kubernetes.io/instance: tidemark
    app.kubernetes.io/part-of: tidemark
  annotations:
    kubernetes.io/service-account.name: tidemark-engine
type: kubernetes.io/service-account-token
