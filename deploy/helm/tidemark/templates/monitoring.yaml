{{- /* The objects of deploy/monitoring under the names of this release. */}}
{{- $name := include "tidemark.name" . }}
{{- range $file, $wanted := dict "servicemonitor.yaml" .Values.monitoring.serviceMonitor "prometheusrule.yaml" .Values.monitoring.rules }}
{{- if $wanted }}
{{- $object := $.Files.Get (print "files/" $file) | fromYaml }}
{{- if $object.spec.selector }}
{{- $_ := set $object.spec.selector.matchLabels "app.kubernetes.io/instance" $name }}
{{- if not (include "tidemark.hasEngine" $) }}{{ $_ := set $object.spec "endpoints" (slice $object.spec.endpoints 0 1) }}{{ end }}
{{- end }}
{{- with $base := $.Values.monitoring.runbookBase }}
{{- range $object.spec.groups }}
{{- range .rules }}
{{- $_ := set .annotations "runbook_url" (printf "%s/%s" (trimSuffix "/" $base) .annotations.runbook_url) }}
{{- end }}
{{- end }}
{{- end }}
---
apiVersion: {{ $object.apiVersion }}
kind: {{ $object.kind }}
metadata:
  name: {{ quote $name }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "tidemark.labelsWith" (list $ $.Values.monitoring.labels) | nindent 4 }}
spec: {{- toYaml $object.spec | nindent 2 }}
{{- end }}
{{- end }}
{{- if .Values.monitoring.dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-dashboard
  namespace: {{ quote .Release.Namespace }}
  {{- $labels := mergeOverwrite (dict "grafana_dashboard" "1") (.Values.monitoring.labels | default dict) }}
  labels: {{- include "tidemark.labelsWith" (list . $labels) | nindent 4 }}
data:
  tidemark.json: {{ .Files.Get "files/tidemark.json" | toJson }}
{{- end }}
