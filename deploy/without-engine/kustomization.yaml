# The operator alone, for the Topics of Kafka clusters: two replicas, no volume and no Kafka port. A component of an overlay,
# `resources: [../deploy]`, `components: [../deploy/without-engine]`. It goes LAST in that list: it turns the StatefulSet, with what the
# components before it have added, into a Deployment.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configurations:
  - names.yaml
resources:
  - secret.yaml
patches:
  - target: {kind: StatefulSet, name: tidemark}
    path: pod.yaml
  - target: {kind: StatefulSet, name: tidemark}
    options: {allowKindChange: true}
    patch: |-
      - {op: remove, path: /spec/serviceName}
      - {op: remove, path: /spec/podManagementPolicy}
      - {op: remove, path: /spec/persistentVolumeClaimRetentionPolicy}
      - {op: remove, path: /spec/volumeClaimTemplates}
      - {op: remove, path: /spec/template/spec/initContainers}
      - {op: replace, path: /kind, value: Deployment}
  - target: {kind: Service, name: "tidemark(-pods)?"}
    patch: |-
      $patch: delete
      apiVersion: v1
      kind: Service
      metadata: {name: any}
  - target: {kind: Service}
    patch: |-
      - {op: remove, path: /spec/selector/apps.kubernetes.io~1pod-index}
      - {op: replace, path: /spec/selector/app.kubernetes.io~1component, value: operator}
  # There is another pod to answer for one that is not ready.
  - target: {kind: Service, name: tidemark-(admission|console)}
    patch: |-
      - {op: remove, path: /spec/publishNotReadyAddresses}
  # Each pod has its own sessions.
  - target: {kind: Service, name: tidemark-console}
    patch: |-
      - {op: add, path: /spec/sessionAffinity, value: ClientIP}
  - target: {kind: NetworkPolicy, name: tidemark}
    patch: |-
      - {op: replace, path: /spec/podSelector/matchLabels/app.kubernetes.io~1component, value: operator}
      - {op: test, path: /spec/ingress/0/ports/0/port, value: 9092}
      - {op: remove, path: /spec/ingress/0}
  - target: {kind: PodDisruptionBudget, name: tidemark}
    patch: |-
      - {op: replace, path: /spec/selector/matchLabels/app.kubernetes.io~1component, value: operator}
  - target: {kind: ServiceMonitor, name: tidemark}
    patch: |-
      - {op: remove, path: /spec/endpoints/1}
  - target: {kind: Role, name: tidemark}
    patch: |-
      - op: add
        path: /rules/-
        value: {apiGroups: [""], resources: [secrets], resourceNames: [tidemark-generated], verbs: [update]}
