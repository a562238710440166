# The console, served by the operator: a component of an overlay, `resources: [../deploy]`,
# `components: [../deploy/console]`. It asks for the key `token` of the Secret tidemark-console, which you create.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - service.yaml
patches:
  - target: {kind: StatefulSet, name: tidemark}
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: {name: TIDEMARK_CONSOLE, value: "0.0.0.0:9099"}
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: {name: TIDEMARK_CONSOLE_HOST, value: tidemark-console}
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: {name: TIDEMARK_CONSOLE_TOKEN_FILE, value: /console/token}
      - op: add
        path: /spec/template/spec/containers/0/ports/-
        value: {name: console, containerPort: 9099}
      - op: add
        path: /spec/template/spec/containers/0/volumeMounts/0
        value: {name: console, mountPath: /console, readOnly: true}
      # Optional: the engine does not wait for it.
      - op: add
        path: /spec/template/spec/volumes/0
        value: {name: console, secret: {secretName: tidemark-console, defaultMode: 288, optional: true}}
  - target: {kind: NetworkPolicy, name: tidemark}
    patch: |-
      - op: add
        path: /spec/ingress/-
        value: {from: [{namespaceSelector: {}}], ports: [{protocol: TCP, port: 9099}]}
