{{- $name := include "tidemark.name" . }}
# One engine and the operator that drives it; deploy/statefulset.yaml explains why each part is as it is.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "tidemark.labels" . | nindent 4 }}
    app.kubernetes.io/component: engine
spec:
  serviceName: {{ $name }}-pods
  replicas: 1
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "tidemark.selector" . | nindent 6 }}
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  template:
    metadata:
      labels:
        {{- include "tidemark.labels" . | nindent 8 }}
        app.kubernetes.io/component: engine
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations:
        kubectl.kubernetes.io/default-container: operator
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      serviceAccountName: {{ $name }}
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
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: engine
          image: {{ include "tidemark.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          restartPolicy: Always
          args: {{ prepend .Values.engine.args "engine" | toJson }}
          env:
            - {name: TIDEMARK_DATA, value: /data}
            - {name: TIDEMARK_CONTROL, value: "127.0.0.1:9097"}
            - {name: TIDEMARK_CONTROL_TOKEN_FILE, value: /dev/shm/control-token}
            - {name: TIDEMARK_CREATE_CONTROL_TOKEN, value: "true"}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - {name: SERVICE, value: {{ $name }}}
            {{- if .Values.secure.enabled }}
            - name: TIDEMARK_LISTENER
              value: "clients=SASL_SSL://0.0.0.0:9093,advertise={{ .Values.engine.advertise | default "$(SERVICE).$(NAMESPACE).svc:9093" }}{{ with .Values.external.advertise }};external=SASL_SSL://0.0.0.0:9094,advertise={{ . }}{{ end }}"
            - {name: TIDEMARK_TLS_CERT, value: /tls/tls.crt}
            - {name: TIDEMARK_TLS_KEY, value: /tls/tls.key}
            - {name: TIDEMARK_OAUTH_JWKS, value: "https://kubernetes.default.svc/openid/v1/jwks"}
            - {name: TIDEMARK_OAUTH_JWKS_CA, value: /issuer/ca.crt}
            - {name: TIDEMARK_OAUTH_JWKS_TOKEN_FILE, value: /issuer/token}
            - {name: TIDEMARK_AUTHORIZATION, value: declared}
            {{- with .Values.secure.superUsers }}
            - {name: TIDEMARK_SUPER_USER, value: {{ join ";" . | quote }}}
            {{- end }}
            {{- if .Values.secure.usersSecret }}
            - {name: TIDEMARK_USERS, value: /users}
            {{- end }}
            {{- else }}
            - {name: TIDEMARK_LISTEN, value: "0.0.0.0:9092"}
            - {name: TIDEMARK_ADVERTISE, value: {{ .Values.engine.advertise | default "$(SERVICE).$(NAMESPACE).svc:9092" | quote }}}
            {{- with .Values.external.advertise }}
            - {name: TIDEMARK_LISTENER, value: "external=PLAINTEXT://0.0.0.0:9094,advertise={{ . }}"}
            {{- end }}
            {{- end }}
            - {name: TIDEMARK_DURABILITY, value: {{ .Values.engine.durability | quote }}}
            {{- with .Values.engine.defaults }}
            {{- $pairs := list }}
            {{- /* Numbers of a values file are floats, which %v would print with an exponent. */}}
            {{- range $key, $value := . }}{{ $pairs = append $pairs (printf "%s=%s" $key (toJson $value | trimAll "\"")) }}{{ end }}
            - {name: TIDEMARK_DEFAULT, value: {{ join ";" $pairs | quote }}}
            {{- end }}
            {{- with .Values.engine.env }}{{ toYaml . | nindent 12 }}{{ end }}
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
          securityContext: {{- include "tidemark.restricted" . | nindent 12 }}
          volumeMounts:
            {{- if .Values.secure.enabled }}
            - {name: tls, mountPath: /tls, readOnly: true}
            - {name: issuer, mountPath: /issuer, readOnly: true}
            {{- if .Values.secure.usersSecret }}
            - {name: users, mountPath: /users, readOnly: true}
            {{- end }}
            {{- end }}
            - {name: data, mountPath: /data}
      containers:
        - name: operator
          image: {{ include "tidemark.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [operator]
          env:
            - {name: TIDEMARK_CONTROL, value: "http://127.0.0.1:9097"}
            - {name: TIDEMARK_CONTROL_TOKEN_FILE, value: /dev/shm/control-token}
            - {name: TIDEMARK_PROBES, value: "0.0.0.0:9098"}
            - {name: TIDEMARK_READ_API, value: "127.0.0.1:9096"}
            - {name: TIDEMARK_LEASE, value: {{ $name }}}
            {{- with .Values.operator.selector }}
            - {name: TIDEMARK_SELECTOR, value: {{ quote . }}}
            {{- end }}
            - name: TIDEMARK_OPERATOR_IDENTITY
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- with .Values.operator.namespaces }}
            - {name: TIDEMARK_NAMESPACE, value: {{ join "," . | quote }}}
            {{- end }}
            {{- if .Values.operator.allNamespaces }}
            - {name: TIDEMARK_ALL_NAMESPACES, value: "true"}
            {{- end }}
            {{- if .Values.admission.enabled }}
            - {name: TIDEMARK_ADMISSION, value: "0.0.0.0:9443"}
            - {name: TIDEMARK_ADMISSION_EFFECT, value: {{ .Values.admission.effect }}}
            - {name: TIDEMARK_ADMISSION_SERVICE, value: {{ $name }}-admission}
            - {name: TIDEMARK_ADMISSION_CONFIGURATION, value: {{ .Release.Namespace }}-{{ $name }}-admission}
            {{- if eq .Values.admission.certificate "mounted" }}
            - {name: TIDEMARK_ADMISSION_CERTIFICATE, value: /certificate}
            {{- end }}
            {{- end }}
            {{- if .Values.console.enabled }}
            - {name: TIDEMARK_CONSOLE, value: "0.0.0.0:9099"}
            - {name: TIDEMARK_CONSOLE_HOST, value: {{ prepend .Values.console.hosts (print $name "-console") | join "," | quote }}}
            - {name: TIDEMARK_CONSOLE_TOKEN_FILE, value: /console/token}
            {{- if .Values.console.trustedHeader }}
            - {name: TIDEMARK_CONSOLE_TRUSTED_HEADER, value: {{ quote .Values.console.trustedHeader }}}
            - {name: TIDEMARK_CONSOLE_TRUSTED_FROM, value: {{ join "," .Values.console.trustedFrom | quote }}}
            {{- end }}
            {{- end }}
            {{- with .Values.operator.env }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: metrics, containerPort: 9098}
            {{- if .Values.admission.enabled }}
            - {name: admission, containerPort: 9443}
            {{- end }}
            {{- if .Values.console.enabled }}
            - {name: console, containerPort: 9099}
            {{- end }}
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 10
            failureThreshold: 3
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
          resources: {{- toYaml .Values.operator.resources | nindent 12 }}
          securityContext: {{- include "tidemark.restricted" . | nindent 12 }}
          volumeMounts:
            {{- if .Values.console.enabled }}
            - {name: console, mountPath: /console, readOnly: true}
            {{- end }}
            - {name: api-access, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
            {{- if and .Values.admission.enabled (eq .Values.admission.certificate "mounted") }}
            - {name: certificate, mountPath: /certificate, readOnly: true}
            {{- end }}
      volumes:
        {{- if .Values.secure.enabled }}
        - name: tls
          secret: {secretName: {{ .Values.secure.tlsSecret | default (printf "%s-tls" $name) }}, defaultMode: 288}
        - name: issuer
          secret:
            secretName: {{ $name }}-engine
            defaultMode: 288
            items: [{key: ca.crt, path: ca.crt}, {key: token, path: token}]
        {{- with .Values.secure.usersSecret }}
        - name: users
          secret: {secretName: {{ . }}, defaultMode: 288}
        {{- end }}
        {{- end }}
        {{- if .Values.console.enabled }}
        - name: console
          secret: {secretName: {{ $name }}-console, defaultMode: 288, optional: true}
        {{- end }}
        {{- if and .Values.admission.enabled (eq .Values.admission.certificate "mounted") }}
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
        {{- with .Values.storage.existingClaim }}
        - name: data
          persistentVolumeClaim: {claimName: {{ . }}}
        {{- end }}
  {{- if not .Values.storage.existingClaim }}
  volumeClaimTemplates:
    - metadata:
        name: data
        labels:
          app.kubernetes.io/instance: {{ $name }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources: {requests: {storage: {{ .Values.storage.size }}}}
  {{- end }}
