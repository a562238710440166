{{/* The namespaces besides the release's own whose pods may reach a Kafka port without logins, as a YAML list. */}}
{{- define "tidemark.clientNamespaces" -}}
{{ without (.Values.operator.namespaces | default list) .Release.Namespace | toYaml }}
{{- end }}

{{/* (list $ PORT SERVICE): the policy's rule for a Kafka port. SERVICE is .Values.service or .Values.external. */}}
{{- define "tidemark.kafkaRule" -}}
{{- $root := first . }}
{{- $service := last . }}
{{- $isOutside := ne $service.type "ClusterIP" }}
- ports:
    - {protocol: TCP, port: {{ index . 1 }}}
  {{- /* A rule without `from` admits every address. */}}
  {{- if not (and $root.Values.secure.enabled $isOutside (empty $service.sourceRanges)) }}
  from:
    {{- if $root.Values.secure.enabled }}
    - namespaceSelector: {}
    {{- else }}
    - podSelector: {}
    - namespaceSelector:
        matchLabels: {tidemark.dev/client: "true"}
    {{- with include "tidemark.clientNamespaces" $root | fromYamlArray }}
    - namespaceSelector:
        matchExpressions: [{key: kubernetes.io/metadata.name, operator: In, values: {{ toJson . }}}]
    {{- end }}
    {{- end }}
    {{- if $isOutside }}
    {{- range $service.sourceRanges }}
    - ipBlock: {cidr: {{ quote . }}}
    {{- end }}
    {{- end }}
  {{- end }}
{{- end }}

{{/* The fields by which a Service leads out of the cluster, for .Values.service or .Values.external. */}}
{{- define "tidemark.outside" -}}
type: {{ .type }}
{{- if .sourceRanges }}
# Otherwise the network policy would see the address of a node in place of the client's.
externalTrafficPolicy: Local
{{- if eq .type "LoadBalancer" }}
loadBalancerSourceRanges: {{ toJson .sourceRanges }}
{{- end }}
{{- end }}
{{- end }}
