# The guard on Strimzi's KafkaTopics in the namespace `kafka`: a component of an overlay, `resources: [../deploy]`,
# `components: [../deploy/admission, ../deploy/strimzi]`. rights.yaml and user.yaml belong into Strimzi's namespace, and are applied there.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - strimzi-webhook.yaml
patches:
  - target: {kind: ValidatingWebhookConfiguration, name: tidemark-tidemark-admission}
    patch: |-
      apiVersion: admissionregistration.k8s.io/v1
      kind: ValidatingWebhookConfiguration
      metadata:
        name: any
        annotations: {tidemark.dev/guards-kafkatopics: "true"}
  - target: {kind: ClusterRole, name: tidemark-tidemark-admission}
    patch: |-
      - {op: add, path: /rules/0/resources/-, value: mutatingwebhookconfigurations}
