# `readers.onLoss: Allow` and the annotation `tidemark.dev/accept-loss` delete records that readers have not read. A named
# person must accept that.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: tidemark-loss-accepted-by
spec:
  matchConstraints:
    resourceRules:
      - apiGroups: [tidemark.dev]
        apiVersions: ["*"]
        resources: [topics]
        operations: [CREATE, UPDATE]
  matchConditions:
    - name: loss-is-allowed
      expression: >-
        (has(object.spec.readers) && has(object.spec.readers.onLoss) && object.spec.readers.onLoss == 'Allow')
        || (has(object.metadata.annotations) && 'tidemark.dev/accept-loss' in object.metadata.annotations)
    # With Deny, a Topic that is older than the rule could otherwise never lose its finalizer.
    - name: spec-or-acceptance-changes-or-person-was-named
      expression: >-
        request.operation != 'UPDATE' || object.spec != oldObject.spec
        || (has(object.metadata.annotations) && 'tidemark.dev/accept-loss' in object.metadata.annotations
        && !(has(oldObject.metadata.annotations) && 'tidemark.dev/accept-loss' in oldObject.metadata.annotations
        && oldObject.metadata.annotations['tidemark.dev/accept-loss'] == object.metadata.annotations['tidemark.dev/accept-loss']))
        || (has(oldObject.metadata.annotations) && 'tidemark.dev/loss-accepted-by' in oldObject.metadata.annotations
        && oldObject.metadata.annotations['tidemark.dev/loss-accepted-by'].trim() != '')
  validations:
    - expression: >-
        has(object.metadata.annotations) && 'tidemark.dev/loss-accepted-by' in object.metadata.annotations
        && object.metadata.annotations['tidemark.dev/loss-accepted-by'].trim() != ''
      message: "readers.onLoss: Allow or tidemark.dev/accept-loss needs the annotation tidemark.dev/loss-accepted-by with the name of a person"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: tidemark-loss-accepted-by
spec:
  policyName: tidemark-loss-accepted-by
  validationActions: [Warn]
