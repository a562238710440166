# Kubernetes deletes the contents of a namespace in no fixed order. If the operator's Role went first, nobody would remove its finalizers,
# and the namespace would stay. So in a namespace that is being deleted, the operator's Roles and RoleBindings cannot be deleted while a
# resource there has such a finalizer. Kubernetes retries, at least once a minute. The parameters are the resources of that namespace.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: tidemark-roles-outlast-topics
spec:
  failurePolicy: Ignore
  paramKind: {apiVersion: tidemark.dev/v1alpha1, kind: Topic}
  matchConstraints:
    resourceRules:
      - apiGroups: [rbac.authorization.k8s.io]
        apiVersions: [v1]
        resources: [roles, rolebindings]
        operations: [DELETE]
  matchConditions:
    - name: is-the-operators
      expression: >-
        oldObject.metadata.?labels[?'app.kubernetes.io/name'].orValue('') == 'tidemark'
        || dyn(oldObject).?roleRef.name.orValue('') == 'tidemark-operator'
  validations:
    - expression: >-
        namespaceObject.status.phase != 'Terminating'
        || !('tidemark.dev/topic-data' in params.metadata.?finalizers.orValue([]))
      messageExpression: "'the operator needs it until Topic ' + params.metadata.name + ' is gone, whose status says what it waits for'"
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: tidemark-roles-outlast-topics
spec:
  policyName: tidemark-roles-outlast-topics
  paramRef: {selector: {}, parameterNotFoundAction: Allow}
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: tidemark-roles-outlast-kafkaclusters
spec:
  failurePolicy: Ignore
  paramKind: {apiVersion: tidemark.dev/v1alpha1, kind: KafkaCluster}
  matchConstraints:
    resourceRules:
      - apiGroups: [rbac.authorization.k8s.io]
        apiVersions: [v1]
        resources: [roles, rolebindings]
        operations: [DELETE]
  matchConditions:
    - name: is-the-operators
      expression: >-
        oldObject.metadata.?labels[?'app.kubernetes.io/name'].orValue('') == 'tidemark'
        || dyn(oldObject).?roleRef.name.orValue('') == 'tidemark-operator'
  validations:
    - expression: >-
        namespaceObject.status.phase != 'Terminating'
        || !('tidemark.dev/guard' in params.metadata.?finalizers.orValue([]))
      messageExpression: "'the operator needs it until KafkaCluster ' + params.metadata.name + ' is gone, whose status says what it waits for'"
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: tidemark-roles-outlast-kafkaclusters
spec:
  policyName: tidemark-roles-outlast-kafkaclusters
  paramRef: {selector: {}, parameterNotFoundAction: Allow}
  validationActions: [Deny]
---
# `kubectl delete -k deploy/` and a prune would take the namespace of an installation along, and with it the claim and every record.
# A namespace that is terminating already passes, because Kubernetes ends it with another deletion.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: tidemark-namespace-outlasts-uninstall
spec:
  failurePolicy: Fail
  matchConstraints:
    objectSelector:
      matchLabels: {tidemark.dev/uninstall: keep}
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        resources: [namespaces]
        operations: [DELETE]
  validations:
    - expression: has(oldObject.metadata.deletionTimestamp)
      messageExpression: >-
        'the namespace stays, so that its volume claims keep their records. To delete it with them, first run: kubectl label namespace '
        + oldObject.metadata.name + ' tidemark.dev/uninstall-'
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: tidemark-namespace-outlasts-uninstall
spec:
  policyName: tidemark-namespace-outlasts-uninstall
  validationActions: [Deny]
