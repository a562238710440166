# Check the plan before changing a retention limit.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: tidemark-retention-changed
spec:
  matchConstraints:
    resourceRules:
      - apiGroups: [tidemark.dev]
        apiVersions: ["*"]
        resources: [topics]
        operations: [UPDATE]
  variables:
    - name: keys
      expression: "['retention.ms', 'retention.bytes']"
    - name: before
      expression: >-
        variables.keys.map(key, has(oldObject.spec.config) && key in dyn(oldObject.spec.config) ? string(dyn(oldObject.spec.config)[key]) : 'default')
    - name: after
      expression: >-
        variables.keys.map(key, has(object.spec.config) && key in dyn(object.spec.config) ? string(dyn(object.spec.config)[key]) : 'default')
    - name: changes
      expression: >-
        [0, 1].filter(i, variables.before[i] != variables.after[i])
        .map(i, variables.keys[i] + ' ' + variables.before[i] + ' → ' + variables.after[i])
  validations:
    - expression: variables.changes.size() == 0
      messageExpression: "variables.changes.join(', ') + ': `tidemark plan` says who would lose what'"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: tidemark-retention-changed
spec:
  policyName: tidemark-retention-changed
  validationActions: [Warn]
