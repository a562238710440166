{{- $name := include "tidemark.name" . }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ quote $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "tidemark.labels" . | nindent 4 }}
  {{- with (.Values.serviceAccount | default dict).annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ quote $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "tidemark.labels" . | nindent 4 }}
rules:
  {{- include "tidemark.topicRules" (dict "secrets" true) | nindent 2 }}
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [{{ quote $name }}]
    verbs: [get, update]
{{- if not (include "tidemark.hasEngine" .) }}
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [{{ $name }}-generated]
    verbs: [update]
---
# deploy/without-engine/secret.yaml explains why it is empty.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-generated
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "tidemark.labels" . | nindent 4 }}
type: Opaque
{{- end }}
{{- range without .Values.operator.namespaces .Release.Namespace }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  # The release's namespace is in the name: releases of two namespaces may keep Topics of a third.
  name: {{ $.Release.Namespace }}-{{ $name }}
  namespace: {{ quote . }}
  labels: {{- include "tidemark.labels" $ | nindent 4 }}
rules:
  {{- include "tidemark.topicRules" (dict "secrets" false) | nindent 2 }}
{{- end }}
{{- range prepend (without .Values.operator.namespaces .Release.Namespace) .Release.Namespace }}
{{- $role := eq . $.Release.Namespace | ternary $name (printf "%s-%s" $.Release.Namespace $name) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ quote $role }}
  namespace: {{ quote . }}
  labels: {{- include "tidemark.labels" $ | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ quote $role }}
subjects:
  - kind: ServiceAccount
    name: {{ quote $name }}
    namespace: {{ quote $.Release.Namespace }}
{{- end }}
{{- with without .Values.operator.namespaces .Release.Namespace }}
---
# A Role goes with its namespace. By this one the operator tells a namespace that is deleted from one that is forbidden.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $.Release.Namespace }}-{{ $name }}-namespaces
  labels: {{- include "tidemark.labels" $ | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [namespaces]
    resourceNames: {{ toJson . }}
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $.Release.Namespace }}-{{ $name }}-namespaces
  labels: {{- include "tidemark.labels" $ | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $.Release.Namespace }}-{{ $name }}-namespaces
subjects:
  - kind: ServiceAccount
    name: {{ quote $name }}
    namespace: {{ quote $.Release.Namespace }}
{{- end }}
{{- if .Values.operator.allNamespaces }}
---
# The ClusterRole is among what a cluster has once.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ .Release.Namespace }}-{{ $name }}
  labels: {{- include "tidemark.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: tidemark-operator
subjects:
  - kind: ServiceAccount
    name: {{ quote $name }}
    namespace: {{ quote .Release.Namespace }}
{{- end }}
