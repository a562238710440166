{{- $name := include "tidemark.name" . }}
# All of these lead to the pod whether or not it is ready; deploy/services.yaml explains why.
{{- if include "tidemark.hasEngine" . }}
apiVersion: v1
kind: Service
metadata:
  name: {{ quote $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "tidemark.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- if ne .Values.service.type "ClusterIP" }}
  {{- include "tidemark.outside" .Values.service | nindent 2 }}
  {{- end }}
  publishNotReadyAddresses: true
  selector: {{- include "tidemark.servedPods" . | nindent 4 }}
  ports:
    - name: kafka
      port: {{ include "tidemark.port" . }}
      targetPort: kafka
      {{- with .Values.service.nodePort }}
      nodePort: {{ . }}
      {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-pods
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "tidemark.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "tidemark.servedPods" . | nindent 4 }}
  ports:
    - {name: kafka, port: {{ include "tidemark.port" . }}, targetPort: kafka}
---
{{- end }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-metrics
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "tidemark.labels" . | nindent 4 }}
    app.kubernetes.io/component: metrics
spec:
  publishNotReadyAddresses: true
  selector: {{- include "tidemark.servedPods" . | nindent 4 }}
  ports:
    - {name: metrics, port: 9098, targetPort: metrics}
{{- with .Values.external }}
{{- if .advertise }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-external
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "tidemark.labels" $ | nindent 4 }}
  annotations: {{ toJson .annotations }}
spec:
  {{- include "tidemark.outside" . | nindent 2 }}
  publishNotReadyAddresses: true
  selector: {{- include "tidemark.servedPods" $ | nindent 4 }}
  ports:
    - name: kafka
      port: 9094
      {{- with .nodePort }}
      nodePort: {{ . }}
      {{- end }}
{{- end }}
{{- end }}
