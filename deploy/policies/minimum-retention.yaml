# Topics of a namespace with the annotation `tidemark.dev/minimum-retention: 7d` keep their records for at least that long. A Topic that
# declares no retention.ms has the default of its engine, which is not checked.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: tidemark-minimum-retention
spec:
  matchConstraints:
    resourceRules:
      - apiGroups: [tidemark.dev]
        apiVersions: ["*"]
        resources: [topics]
        operations: [CREATE, UPDATE]
  matchConditions:
    # With Deny, a Topic that is older than the rule could otherwise never lose its finalizer.
    - name: spec-changes
      expression: request.operation != 'UPDATE' || object.spec != oldObject.spec
  variables:
    # Without the annotation every value is enough.
    - name: minimum
      expression: >-
        has(namespaceObject.metadata.annotations) && 'tidemark.dev/minimum-retention' in namespaceObject.metadata.annotations
        ? namespaceObject.metadata.annotations['tidemark.dev/minimum-retention'] : '0'
    # Of the topic and of single partitions.
    - name: configs
      expression: >-
        (has(object.spec.config) ? [dyn(object.spec.config)] : [])
        + (has(object.spec.partitionConfig) ? object.spec.partitionConfig.filter(p, has(p.config)).map(p, dyn(p.config)) : [])
    - name: declared
      expression: variables.configs.filter(config, 'retention.ms' in config).map(config, string(config['retention.ms']))
    # The minimum and what is declared, in milliseconds.
    - name: times
      expression: >-
        ([variables.minimum] + variables.declared).map(t,
        t.endsWith('ms') ? int(t.replace('ms', '')) :
        t.endsWith('s') ? int(t.replace('s', '')) * 1000 :
        t.endsWith('m') ? int(t.replace('m', '')) * 60000 :
        t.endsWith('h') ? int(t.replace('h', '')) * 3600000 :
        t.endsWith('d') ? int(t.replace('d', '')) * 86400000 :
        t.endsWith('w') ? int(t.replace('w', '')) * 604800000 : int(t))
  validations:
    # Below zero is no limit.
    - expression: variables.times.all(t, t < 0 || t >= variables.times[0])
      messageExpression: >-
        'retention.ms is ' + variables.declared.join(', ') + '; namespace ' + namespaceObject.metadata.name + ' asks for at least ' + variables.minimum
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: tidemark-minimum-retention
spec:
  policyName: tidemark-minimum-retention
  validationActions: [Warn]
