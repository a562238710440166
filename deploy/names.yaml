# Where an overlay with a `nameSuffix` changes the name of the Service `tidemark`, it changes here too: the name advertised to clients,
# and the lease of the engine's operator, in its environment and in its Role.
nameReference:
  - kind: Service
    version: v1
    fieldSpecs:
      - {kind: StatefulSet, path: spec/template/spec/initContainers/env/value}
      - {kind: StatefulSet, path: spec/template/spec/containers/env/value}
      - {kind: Role, path: rules/resourceNames}
