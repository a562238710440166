{{- if .Values.networkPolicy.enabled }}
# Clients of the cluster may reach the Kafka port, any scraper the metrics port; nothing else comes in.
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
    - from:
        - namespaceSelector: {}
      ports:
        {{- if include "tidemark.hasEngine" . }}
        - {protocol: TCP, port: {{ include "tidemark.port" . }}}
        {{- end }}
        - {protocol: TCP, port: 9098}
    {{- if .Values.external.advertise }}
    - ports:
        - {protocol: TCP, port: 9094}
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
