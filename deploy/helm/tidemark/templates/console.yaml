{{- if .Values.console.enabled }}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "tidemark.name" . }}-console
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "tidemark.labels" . | nindent 4 }}
spec:
  {{- if include "tidemark.hasEngine" . }}
  # Also while the pod is not ready: the console then shows why.
  publishNotReadyAddresses: true
  {{- else }}
  # Each pod has its own sessions.
  sessionAffinity: ClientIP
  {{- end }}
  selector: {{- include "tidemark.servedPods" . | nindent 4 }}
  ports:
    - {name: console, port: 9099, targetPort: console}
{{- end }}
