# A hosted Kubernetes: a pinned image, ids by the platform, and a token of the pod's account for a Kafka cluster.
fullnameOverride: streams
commonLabels: {example.org/team: data, app.kubernetes.io/part-of: platform}
image: {repository: registry.example.org/tidemark, digest: "sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"}
serviceAccount: {annotations: {example.org/identity: tidemark}}
admission: {enabled: true, port: 10250}
openshift: true
podSecurityContext: {supplementalGroups: [5555]}
extraVolumes:
  - {name: kafka, projected: {sources: [{serviceAccountToken: {path: token, audience: kafka}}]}}
operator:
  extraVolumeMounts: [{name: kafka, mountPath: /var/run/secrets/tidemark, readOnly: true}]
engine:
  env: [{name: TIDEMARK_DURABILITY, value: interval=1s}]
monitoring: {rules: true, runbookBase: "https://git.example.org/tidemark/blob/main"}
