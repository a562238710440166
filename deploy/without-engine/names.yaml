# Where an overlay has a `nameSuffix`, these names in the operator's environment follow: that of the Secret, and that of the lease, which is
# called like the ServiceAccount here. Kustomize knows the Deployment by its first kind.
nameReference:
  - kind: Secret
    version: v1
    fieldSpecs:
      - {kind: StatefulSet, path: spec/template/spec/containers/env/value}
  - kind: ServiceAccount
    version: v1
    fieldSpecs:
      - {kind: StatefulSet, path: spec/template/spec/containers/env/value}
      - {kind: Role, path: rules/resourceNames}
