# The guard on KafkaTopics. The operator adds the authority of its certificate.
#
# Strimzi applies a change at once, so nothing checks it after this webhook.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  # That of the ValidatingWebhookConfiguration, by which the operator finds this one.
  name: tidemark-tidemark-admission
  labels:
    app.kubernetes.io/name: tidemark
    app.kubernetes.io/instance: tidemark
    app.kubernetes.io/part-of: tidemark
webhooks:
  - name: kafkatopics.tidemark.dev
    admissionReviewVersions: [v1]
    clientConfig:
      service: {namespace: tidemark, name: tidemark-admission, path: /kafkatopics}
    # With Ignore, changes go through unchecked while no operator answers.
    failurePolicy: Fail
    timeoutSeconds: 10
    # A denied deletion is recorded on its KafkaTopic.
    sideEffects: NoneOnDryRun
    # Another webhook may edit the spec after this one.
    reinvocationPolicy: IfNeeded
    # The namespaces of the Kafka and of its KafkaTopics.
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: In, values: [kafka]}
    # Kubernetes' own controllers are asked too: their deletions delete topics.
    rules:
      - apiGroups: [kafka.strimzi.io]
        apiVersions: ["*"]
        resources: [kafkatopics]
        operations: [CREATE, UPDATE, DELETE]
        scope: Namespaced
      - apiGroups: [""]
        apiVersions: [v1]
        resources: [namespaces]
        operations: [DELETE]
        scope: Cluster
    matchConditions:
      # Strimzi's finalizer, and a sync that changes nothing, pass without the operator.
      - name: what-strimzi-applies-changes
        expression: >-
          request.operation != 'UPDATE' || object.?spec != oldObject.?spec
          || object.metadata.?labels[?'strimzi.io/cluster'] != oldObject.metadata.?labels[?'strimzi.io/cluster']
          || ['strimzi.io/pause-reconciliation', 'strimzi.io/managed', 'tidemark.dev/readers', 'tidemark.dev/accept-loss', 'tidemark.dev/held',
          'tidemark.dev/trim-older-than', 'tidemark.dev/trim-read-for', 'tidemark.dev/max-age', 'tidemark.dev/min-age']
          .exists(name, object.metadata.?annotations[?name] != oldObject.metadata.?annotations[?name])
          || object.metadata.?annotations.orValue({}).exists(name, name.startsWith('tidemark.') && !oldObject.metadata.?annotations[?name].hasValue()
          && !(name in ['tidemark.dev/verdict', 'tidemark.dev/remembered', 'tidemark.dev/trim-status', 'tidemark.dev/max-age-status',
          'tidemark.dev/deletion-denied']))
