{{- if .Values.networkPolicy.enabled }}
# Nothing comes in but what these rules name; deploy/networkpolicy.yaml explains them.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "tidemark.name" . | quote }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "tidemark.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "tidemark.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    {{- if include "tidemark.hasEngine" . }}
    {{- include "tidemark.kafkaRule" (list . (include "tidemark.port" .) .Values.service) | trim | nindent 4 }}
    {{- end }}
    - from:
        - namespaceSelector: {}
      ports:
        - {protocol: TCP, port: 9098}
    {{- if .Values.external.advertise }}
    {{- include "tidemark.kafkaRule" (list . 9094 .Values.external) | trim | nindent 4 }}
    {{- end }}
    {{- if include "tidemark.hasAdmission" . }}
    # From anywhere: API servers have no namespace, and no address that is known here.
    - ports:
        - {protocol: TCP, port: {{ include "tidemark.admissionPort" . }}}
    {{- end }}
    {{- if .Values.console.enabled }}
    - from:
        - namespaceSelector: {}
      ports:
        - {protocol: TCP, port: 9099}
    {{- end }}
{{- end }}
