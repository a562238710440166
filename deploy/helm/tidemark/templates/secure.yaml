{{- if .Values.secure.enabled }}
{{- $name := include "tidemark.name" . }}
# deploy/secure/account.yaml explains why the engine has an account of its own.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}-engine
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "tidemark.labels" . | nindent 4 }}
automountServiceAccountToken: false
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-engine
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "tidemark.labels" . | nindent 4 }}
  annotations:
    kubernetes.io/service-account.name: {{ $name }}-engine
type: kubernetes.io/service-account-token
{{- if .Values.secure.issuerRef }}
{{- if and .Values.external.advertise .Values.engine.advertise }}
{{- fail "the certificate has one outside name: set external.advertise or engine.advertise, not both" }}
{{- end }}
{{- $host := regexReplaceAll ":[0-9]+$" (.Values.external.advertise | default .Values.engine.advertise) "" }}
{{- $isAddress := regexMatch "^([0-9.]+|\\[.*\\])$" $host }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ quote $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "tidemark.labels" . | nindent 4 }}
spec:
  secretName: {{ .Values.secure.tlsSecret | default (printf "%s-tls" $name) | quote }}
  dnsNames: {{ list (printf "%s.%s.svc" $name .Release.Namespace) (ternary "" $host $isAddress) | compact | uniq | toJson }}
  {{- if $isAddress }}
  ipAddresses: [{{ trimAll "[]" $host | quote }}]
  {{- end }}
  privateKey: {algorithm: ECDSA, size: 256}
  issuerRef: {{ toJson .Values.secure.issuerRef }}
{{- end }}
{{- end }}
