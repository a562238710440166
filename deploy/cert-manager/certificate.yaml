apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: tidemark
  labels:
    app.kubernetes.io/name: tidemark
    app.kubernetes.io/instance: tidemark
    app.kubernetes.io/part-of: tidemark
spec:
  secretName: tidemark-tls
  dnsNames: [tidemark.tidemark.svc]
  privateKey: {algorithm: ECDSA, size: 256}
  issuerRef: {name: tidemark}
