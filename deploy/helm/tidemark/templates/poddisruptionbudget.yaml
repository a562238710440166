# A drain may take one pod: the only one of an engine, which owns the volume, or one of the operators without an engine.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "tidemark.name" . | quote }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "tidemark.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- include "tidemark.selector" . | nindent 6 }}
