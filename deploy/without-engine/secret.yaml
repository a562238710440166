# Empty here. With the admission webhook, the replicas keep in it the one certificate that they all show. It comes with the installation
# because the right to create Secrets cannot be limited to a name.
apiVersion: v1
kind: Secret
metadata:
  name: tidemark-generated
  namespace: tidemark
  labels:
    app.kubernetes.io/name: tidemark
    app.kubernetes.io/instance: tidemark
    app.kubernetes.io/part-of: tidemark
type: Opaque
