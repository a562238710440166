{{/* What every object is called, by Helm's convention: the release, with the chart's name where that is not in it. */}}
{{- define "tidemark.name" -}}
{{- if contains .Chart.Name .Release.Name }}{{ .Release.Name }}{{ else }}{{ printf "%s-%s" .Release.Name .Chart.Name }}{{ end }}
{{- end }}

{{/* What selects the pod of this release. */}}
{{- define "tidemark.selector" -}}
app.kubernetes.io/name: tidemark
app.kubernetes.io/instance: {{ include "tidemark.name" . }}
app.kubernetes.io/component: engine
{{- end }}

{{- define "tidemark.labels" -}}
app.kubernetes.io/name: tidemark
app.kubernetes.io/instance: {{ include "tidemark.name" . }}
app.kubernetes.io/part-of: tidemark
{{- end }}

{{/* The port for Kafka clients. */}}
{{- define "tidemark.port" -}}
{{ ternary 9093 9092 .Values.secure.enabled }}
{{- end }}

{{- define "tidemark.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end }}

{{- define "tidemark.restricted" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities: {drop: [ALL]}
{{- end }}

{{/* What the operator may do in each namespace whose Topics it keeps. */}}
{{- define "tidemark.topicRules" -}}
- apiGroups: [tidemark.dev]
  resources: [topics]
  verbs: [get, list, watch, patch]
- apiGroups: [tidemark.dev]
  resources: [topics/status]
  verbs: [patch]
- apiGroups: [tidemark.dev]
  resources: [kafkaclusters]
  verbs: [list, watch]
- apiGroups: [tidemark.dev]
  resources: [kafkaclusters/status]
  verbs: [patch]
- apiGroups: [kafka.strimzi.io]
  resources: [kafkatopics]
  verbs: [list]
- apiGroups: [""]
  resources: [secrets]
  verbs: [get]
- apiGroups: [events.k8s.io]
  resources: [events]
  verbs: [create, patch]
- apiGroups: [""]
  resources: [namespaces]
  verbs: [get]
{{- end }}
