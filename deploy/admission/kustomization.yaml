# What `tidemark plan` reports, as warnings at `kubectl apply`: a component of an overlay, `resources: [../deploy]`,
# `components: [../deploy/admission]`. TIDEMARK_ADMISSION_EFFECT=deny refuses what the guard would block.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configurations:
  - names.yaml
resources:
  - webhook.yaml
  - rbac.yaml
  - service.yaml
patches:
  - target: {kind: StatefulSet, name: tidemark}
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: {name: TIDEMARK_ADMISSION, value: "0.0.0.0:9443"}
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: {name: TIDEMARK_ADMISSION_EFFECT, value: warn}
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: {name: TIDEMARK_ADMISSION_SERVICE, value: tidemark-admission}
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: {name: TIDEMARK_ADMISSION_CONFIGURATION, value: tidemark-tidemark-admission}
      - op: add
        path: /spec/template/spec/containers/0/ports/-
        value: {name: admission, containerPort: 9443}
  # From anywhere: API servers have no namespace, and no address that is known here.
  - target: {kind: NetworkPolicy, name: tidemark}
    patch: |-
      - op: add
        path: /spec/ingress/-
        value: {ports: [{protocol: TCP, port: 9443}]}
