{{- with .Values.admission }}
{{- if include "tidemark.hasAdmission" $ }}
{{- $name := include "tidemark.name" $ }}
{{- $global := printf "%s-%s-admission" $.Release.Namespace $name }}
# Warnings at `kubectl apply`; deploy/admission/ explains why each part is as it is.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: {{ $global }}
  labels: {{- include "tidemark.labels" $ | nindent 4 }}
  {{- $guards := dict }}
  {{- if include "tidemark.hasStrimzi" $ }}{{ $guards = dict "tidemark.dev/guards-kafkatopics" "true" }}{{ end }}
  {{- with merge $guards (.annotations | default dict) }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
webhooks:
  {{- $webhook := first ($.Files.Get "files/webhook.yaml" | fromYaml).webhooks }}
  {{- $_ := set $webhook.clientConfig "service" (dict "namespace" $.Release.Namespace "name" (printf "%s-admission" $name) "path" "/topics") }}
  - {{- toYaml $webhook | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $global }}
  labels: {{- include "tidemark.labels" $ | nindent 4 }}
rules:
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingwebhookconfigurations{{ if include "tidemark.hasStrimzi" $ }}, mutatingwebhookconfigurations{{ end }}]
    resourceNames: [{{ $global }}]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $global }}
  labels: {{- include "tidemark.labels" $ | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $global }}
subjects:
  - kind: ServiceAccount
    name: {{ quote $name }}
    namespace: {{ quote $.Release.Namespace }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-admission
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "tidemark.labels" $ | nindent 4 }}
spec:
  {{- if include "tidemark.hasEngine" $ }}
  publishNotReadyAddresses: true
  {{- end }}
  selector: {{- include "tidemark.servedPods" $ | nindent 4 }}
  ports:
    - {name: admission, port: 443, targetPort: admission}
{{- end }}
{{- end }}
