# An installation with its own namespace, registry and volume, and warnings at `kubectl apply`. Copy this folder to a place
# beside `deploy` first: kustomize refuses an overlay that lies inside its base.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: streaming
resources:
  - ../deploy
components:
  - ../deploy/admission
images:
  - name: tidemark
    newName: registry.example.org/tidemark
patches:
  - target: {kind: StatefulSet}
    patch: |-
      - op: replace
        path: /spec/volumeClaimTemplates/0/spec/resources/requests/storage
        value: 200Gi
      - op: add
        path: /spec/template/spec/initContainers/0/env/-
        value: {name: TIDEMARK_DEFAULT, value: retention.ms=14d}
  # The webhook's objects are cluster-wide, so each installation has its own names for them.
  - target: {name: tidemark-tidemark-admission}
    options: {allowNameChange: true}
    patch: |-
      - op: replace
        path: /metadata/name
        value: streaming-tidemark-admission
