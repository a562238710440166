{{/* (list YAML VARIABLES): a variable of the values takes the place of the chart's own, since server-side apply refuses a name twice. */}}
{{- define "tidemark.env" -}}
{{- $given := dict }}
{{- range last . }}{{ $_ := set $given .name . }}{{ end }}
{{- $variables := list }}
{{- range concat (first . | fromYamlArray) (last . | default list) }}
{{- $variables = append $variables (get $given .name | default .) }}
{{- end }}
{{- uniq $variables | toYaml }}
{{- end }}

{{- define "tidemark.engineEnv" -}}
{{- $name := include "tidemark.name" . }}
- {name: TIDEMARK_DATA, value: /data}
- {name: TIDEMARK_CONTROL, value: "127.0.0.1:9097"}
- {name: TIDEMARK_CONTROL_TOKEN_FILE, value: /dev/shm/control-token}
- {name: TIDEMARK_CREATE_CONTROL_TOKEN, value: "true"}
- name: NAMESPACE
  valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
- {name: SERVICE, value: {{ quote $name }}}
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
- name: TIDEMARK_POD_INDEX
  valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
{{- end }}

{{- define "tidemark.operatorEnv" -}}
{{- $name := include "tidemark.name" . }}
{{- if include "tidemark.hasEngine" . }}
- {name: TIDEMARK_CONTROL, value: "http://127.0.0.1:9097"}
- {name: TIDEMARK_CONTROL_TOKEN_FILE, value: /dev/shm/control-token}
{{- else }}
- {name: TIDEMARK_CONTROL, value: "off"}
- {name: TIDEMARK_ADMISSION_SECRET, value: {{ $name }}-generated}
{{- end }}
- {name: TIDEMARK_PROBES, value: "0.0.0.0:9098"}
- {name: TIDEMARK_READ_API, value: "127.0.0.1:9096"}
- {name: TIDEMARK_LEASE, value: {{ quote $name }}}
{{- with .Values.operator.selector }}
- {name: TIDEMARK_SELECTOR, value: {{ quote . }}}
{{- end }}
- {name: MALLOC_ARENA_MAX, value: "1"}
- name: TIDEMARK_OPERATOR_IDENTITY
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
{{- if .Values.operator.namespaces }}
- {name: TIDEMARK_NAMESPACE, value: {{ include "tidemark.namespaces" . | quote }}}
{{- end }}
{{- with .Values.operator.trustedNamespaces }}
- {name: TIDEMARK_TRUSTED_NAMESPACE, value: {{ join "," . | quote }}}
{{- end }}
{{- if .Values.operator.allNamespaces }}
- {name: TIDEMARK_ALL_NAMESPACES, value: "true"}
{{- end }}
{{- if include "tidemark.hasAdmission" . }}
- {name: TIDEMARK_ADMISSION, value: "0.0.0.0:{{ include "tidemark.admissionPort" . }}"}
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
{{- end }}
