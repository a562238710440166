{{- $name := include "tidemark.name" . }}
{{- $engine := include "tidemark.hasEngine" . }}
# One engine and the operator that drives it, or operators alone; deploy/statefulset.yaml and deploy/without-engine explain each part.
apiVersion: apps/v1
kind: {{ if $engine }}StatefulSet{{ else }}Deployment{{ end }}
metadata:
  name: {{ quote $name }}
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "tidemark.labels" . | nindent 4 }}
    app.kubernetes.io/component: {{ if $engine }}engine{{ else }}operator{{ end }}
spec:
  {{- if $engine }}
  serviceName: {{ $name }}-pods
  replicas: 1
  podManagementPolicy: Parallel
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  {{- else }}
  replicas: {{ dig "replicas" 2 .Values.operator }}
  {{- end }}
  selector:
    matchLabels: {{- include "tidemark.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- $labels := merge (include "tidemark.selector" . | fromYaml) (.Values.podLabels | default dict) }}
        {{- include "tidemark.labelsWith" (list . $labels) | nindent 8 }}
      annotations:
        {{- $annotations := dict "kubectl.kubernetes.io/default-container" "operator" }}
        {{- mergeOverwrite $annotations (.Values.podAnnotations | default dict) | toYaml | nindent 8 }}
    spec:
      serviceAccountName: {{ quote $name }}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 60
      {{- range $key := list "nodeSelector" "tolerations" "affinity" "priorityClassName" }}
      {{- with get $.Values $key }}
      {{ $key }}: {{ toJson . }}
      {{- end }}
      {{- end }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets: {{ toJson . }}
      {{- end }}
      securityContext: {{- include "tidemark.podSecurityContext" . | nindent 8 }}
      {{- if not $engine }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: tidemark
              app.kubernetes.io/component: operator
      {{- else }}
      initContainers:
        - name: engine
          image: {{ include "tidemark.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          restartPolicy: Always
          args: {{ prepend .Values.engine.args "engine" | toJson }}
          env: {{- include "tidemark.env" (list (include "tidemark.engineEnv" .) .Values.engine.env) | nindent 12 }}
          terminationMessagePolicy: FallbackToLogsOnError
          ports:
            - {name: kafka, containerPort: {{ include "tidemark.port" . }}}
          startupProbe:
            exec: {command: [/tidemark, probe, live]}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 900
          livenessProbe:
            exec: {command: [/tidemark, probe, live]}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            exec: {command: [/tidemark, probe, ready]}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          resources: {{- toYaml .Values.engine.resources | nindent 12 }}
          securityContext: {{- include "tidemark.securityContext" . | nindent 12 }}
          volumeMounts:
            {{- if .Values.secure.enabled }}
            - {name: tls, mountPath: /tls, readOnly: true}
            - {name: issuer, mountPath: /issuer, readOnly: true}
            {{- if .Values.secure.usersSecret }}
            - {name: users, mountPath: /users, readOnly: true}
            {{- end }}
            {{- end }}
            - {name: data, mountPath: /data}
            {{- with .Values.engine.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      {{- end }}
      containers:
        - name: operator
          image: {{ include "tidemark.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [operator]
          env: {{- include "tidemark.env" (list (include "tidemark.operatorEnv" .) .Values.operator.env) | nindent 12 }}
          ports:
            - {name: metrics, containerPort: 9098}
            {{- if include "tidemark.hasAdmission" . }}
            - {name: admission, containerPort: {{ include "tidemark.admissionPort" . }}}
            {{- end }}
            {{- if .Values.console.enabled }}
            - {name: console, containerPort: 9099}
            {{- end }}
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{- toYaml .Values.operator.resources | nindent 12 }}
          securityContext: {{- include "tidemark.securityContext" . | nindent 12 }}
          volumeMounts:
            {{- if .Values.console.enabled }}
            - {name: console, mountPath: /console, readOnly: true}
            {{- end }}
            - {name: api-access, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
            {{- if and (include "tidemark.hasAdmission" .) (eq .Values.admission.certificate "mounted") }}
            - {name: certificate, mountPath: /certificate, readOnly: true}
            {{- end }}
            {{- with .Values.operator.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        {{- if .Values.secure.enabled }}
        - name: tls
          secret: {secretName: {{ .Values.secure.tlsSecret | default (printf "%s-tls" $name) | quote }}, defaultMode: 288}
        - name: issuer
          secret:
            secretName: {{ $name }}-engine
            defaultMode: 288
            items: [{key: ca.crt, path: ca.crt}, {key: token, path: token}]
        {{- with .Values.secure.usersSecret }}
        - name: users
          secret: {secretName: {{ quote . }}, defaultMode: 288}
        {{- end }}
        {{- end }}
        {{- if .Values.console.enabled }}
        - name: console
          secret: {secretName: {{ $name }}-console, defaultMode: 288, optional: true}
        {{- end }}
        {{- if and (include "tidemark.hasAdmission" .) (eq .Values.admission.certificate "mounted") }}
        # Optional: the engine does not wait for it.
        - name: certificate
          secret: {secretName: {{ $name }}-admission, defaultMode: 288, optional: true}
        {{- end }}
        - name: api-access
          projected:
            # 0440
            defaultMode: 288
            sources:
              - serviceAccountToken: {path: token, expirationSeconds: 3600}
              - configMap:
                  name: kube-root-ca.crt
                  items: [{key: ca.crt, path: ca.crt}]
              - downwardAPI:
                  items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]
        {{- with and $engine .Values.storage.existingClaim }}
        - name: data
          persistentVolumeClaim: {claimName: {{ quote . }}}
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  {{- if and $engine (not .Values.storage.existingClaim) }}
  volumeClaimTemplates:
    - metadata:
        name: data
        labels:
          app.kubernetes.io/instance: {{ quote $name }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: {requests: {storage: {{ .Values.storage.size }}}}
  {{- end }}
