# TLS, service-account tokens and declared access on port 9093, instead of the open port 9092: a component of an
# overlay that has a `namespace`. The certificate is in the Secret tidemark-tls; see ../cert-manager.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configurations:
  - names.yaml
resources:
  - account.yaml
patches:
  - target: {kind: StatefulSet, name: tidemark}
    path: engine.yaml
  - target: {kind: Service, name: tidemark|tidemark-pods}
    patch: |-
      - {op: replace, path: /spec/ports/0/port, value: 9093}
  # Clients log in, so they may come from every namespace.
  - target: {kind: NetworkPolicy, name: tidemark}
    patch: |-
      - {op: replace, path: /spec/ingress/0/from, value: [{namespaceSelector: {}}]}
      - {op: replace, path: /spec/ingress/0/ports/0/port, value: 9093}
