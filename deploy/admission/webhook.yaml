# The operator adds what only it knows: the authority of its certificate, and the selectors of the Topics that it keeps.
#
# Nothing depends on this webhook, because the guard is in the engine: without an answer in time a change goes through.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  # Of the whole cluster, hence with namespace and name of the installation.
  name: tidemark-tidemark-admission
  labels:
    app.kubernetes.io/name: tidemark
    app.kubernetes.io/instance: tidemark
    app.kubernetes.io/part-of: tidemark
webhooks:
  - name: topics.tidemark.dev
    admissionReviewVersions: [v1]
    clientConfig:
      service: {namespace: tidemark, name: tidemark-admission, path: /topics}
    failurePolicy: Ignore
    timeoutSeconds: 3
    # A dry run gets the same answer.
    sideEffects: None
    rules:
      - apiGroups: [tidemark.dev]
        apiVersions: [v1alpha1]
        resources: [topics]
        operations: [CREATE, UPDATE, DELETE]
        scope: Namespaced
      # An edit that weakens readers or rules gets a warning, and is never denied.
      - apiGroups: [tidemark.dev]
        apiVersions: [v1alpha1]
        resources: [kafkaclusters]
        operations: [UPDATE]
        scope: Namespaced
    matchConditions:
      # What the operator itself writes, status and finalizer, is no reason to ask it.
      - name: spec-changes-or-topic-goes
        expression: >-
          request.operation != 'UPDATE' || object.spec != oldObject.spec
          || object.metadata.?annotations[?'tidemark.dev/accept-loss'].orValue('') != ''
          && object.metadata.?annotations[?'tidemark.dev/accept-loss'] != oldObject.metadata.?annotations[?'tidemark.dev/accept-loss']
      # A namespace that is being removed must not hang on a refusal; the data stays until its readers have caught up.
      - name: not-by-a-controller-of-kubernetes
        expression: >-
          !(request.userInfo.username in ['system:kube-controller-manager', 'system:serviceaccount:kube-system:namespace-controller',
          'system:serviceaccount:kube-system:generic-garbage-collector'])
