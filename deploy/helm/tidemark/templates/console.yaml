{{- if .Values.console.enabled }}
# Also while the pod is not ready: the console then shows why.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "tidemark.name" . }}-console
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "tidemark.labels" . | nindent 4 }}
spec:
  publishNotReadyAddresses: true
  selector: {{- include "tidemark.firstPod" . | nindent 4 }}
  ports:
    - {name: console, port: 9099, targetPort: console}
{{- end }}
