# For OpenShift, which gives each namespace its own range of user and group ids and refuses a pod that names others: a component of an
# overlay, `resources: [../deploy]`, `components: [../deploy/openshift]`.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: {kind: StatefulSet, name: tidemark}
    patch: |-
      - {op: remove, path: /spec/template/spec/securityContext/runAsUser}
      - {op: remove, path: /spec/template/spec/securityContext/runAsGroup}
      - {op: remove, path: /spec/template/spec/securityContext/fsGroup}
