{{- /*
What values.schema.json cannot say, because it takes two values or the release's name. Helm renders before it creates anything, so a failure
here leaves nothing half installed. This file makes no object.
*/}}

{{- /* A quantity of Kubernetes as a plain number. */}}
{{- define "tidemark.quantity" -}}
{{- $factors := dict "n" 1e-9 "u" 1e-6 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "E" 1e18 }}
{{- $factor := 1 }}
{{- range list "Ki" "Mi" "Gi" "Ti" "Pi" "Ei" }}{{ $factor = mul $factor 1024 }}{{ $_ := set $factors . $factor }}{{ end }}
{{- $unit := regexFind "[a-zA-Z]*$" (toString .) }}
{{- mulf (trimSuffix $unit (toString .)) (get $factors $unit | default 1) }}
{{- end }}

{{- /* Empty unless this is an address range in CIDR notation. One of IPv4 must begin at its first address, as the API server wants it. */}}
{{- define "tidemark.isRange" -}}
{{- $parts := splitList "/" . }}
{{- $length := last $parts | atoi }}
{{- $octet := "(25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])" }}
{{- $group := "[0-9a-fA-F]{1,4}" }}
{{- if regexMatch (printf "^%s(\\.%[1]s){3}/(3[0-2]|[12]?[0-9])$" $octet) . }}
{{- $address := 0 }}
{{- range splitList "." (first $parts) }}{{ $address = add (mul $address 256) (atoi .) }}{{ end }}
{{- $size := 1 }}
{{- range until (sub 32 $length | int) }}{{ $size = mul $size 2 }}{{ end }}
{{- if eq (mod $address $size) 0 }}true{{ end }}
{{- else if regexMatch (printf "^(%s(:%[1]s){7}|(%[1]s(:%[1]s)*)?::(%[1]s(:%[1]s)*)?)/[0-9]{1,3}$" $group) . }}
{{- $groups := len (regexFindAll $group (first $parts) -1) }}
{{- if and (le $length 128) (or (lt $groups 8) (not (contains "::" .))) }}true{{ end }}
{{- end }}
{{- end }}

{{- $name := include "tidemark.name" . }}
{{- /* The name of a Service may begin with a digit from 1.36 on. */}}
{{- $first := semverCompare ">=1.36.0-0" .Capabilities.KubeVersion.Version | ternary "[a-z0-9]" "[a-z]" }}
{{- if not (regexMatch (printf "^%s[-a-z0-9]*$" $first) $name) }}
{{- fail (printf "at '/fullnameOverride': %q cannot name a Service; set a name that begins with a letter and has no dot" $name) }}
{{- end }}

{{- $instance := get (.Values.podLabels | default dict) "app.kubernetes.io/instance" | default $name }}
{{- if ne $instance $name }}
{{- fail (printf "at '/podLabels/app.kubernetes.io~1instance': %q is not %q, by which the pod is selected; remove it" $instance $name) }}
{{- end }}

{{- $component := (include "tidemark.selector" . | fromYaml) | dig "app.kubernetes.io/component" "" }}
{{- $labelled := get (.Values.podLabels | default dict) "app.kubernetes.io/component" | default $component }}
{{- if ne $labelled $component }}
{{- fail (printf "at '/podLabels/app.kubernetes.io~1component': %q is not %q, by which the pod is selected; remove it" $labelled $component) }}
{{- end }}

{{- if not (include "tidemark.hasEngine" .) }}
{{- range $path, $value := dict "/secure/enabled" .Values.secure.enabled "/external/advertise" .Values.external.advertise }}
{{- if $value }}
{{- fail (printf "at '%s': %v is for the Kafka port of an engine, and engine.enabled is false; remove one of them" $path $value) }}
{{- end }}
{{- end }}
{{- end }}

{{- /* The values whose Services lead out of the cluster, each with the key that says so. */}}
{{- $outside := dict }}
{{- if .Values.external.advertise }}{{ $_ := set $outside "external" "advertise" }}{{ end }}
{{- if and (include "tidemark.hasEngine" .) (ne .Values.service.type "ClusterIP") }}{{ $_ := set $outside "service" "type" }}{{ end }}
{{- range $section, $key := $outside }}
{{- $service := get $.Values $section }}
{{- if not (or $service.sourceRanges $.Values.secure.enabled) }}
{{- $cure := printf "set secure.enabled=true, or list the address ranges that may connect in %s.sourceRanges" $section }}
{{- fail (printf "at '/%s/%s': %s would open a Kafka port without a login to every address; %s" $section $key (get $service $key) $cure) }}
{{- end }}
{{- /* A LoadBalancer has a node port too, which its own filter does not cover. */}}
{{- $needsPolicy := or (eq $service.type "NodePort") (not $.Values.secure.enabled) }}
{{- if and $service.sourceRanges $needsPolicy (not $.Values.networkPolicy.enabled) }}
{{- fail (printf "at '/networkPolicy/enabled': false leaves nothing to enforce %s.sourceRanges on the node port; set it to true" $section) }}
{{- end }}
{{- range $index, $range := $service.sourceRanges }}
{{- if not (include "tidemark.isRange" $range) }}
{{- $cure := "write its first address and its prefix length, as in 192.0.2.0/24 or 192.0.2.7/32" }}
{{- fail (printf "at '/%s/sourceRanges/%d': %q is not an address range; %s" $section $index $range $cure) }}
{{- end }}
{{- end }}
{{- end }}

{{- /* kube-proxy holds pods to the filter of a load balancer too, and all clients are sent to the advertised address. */}}
{{- if and (hasKey $outside "service") (eq .Values.service.type "LoadBalancer") .Values.service.sourceRanges .Values.engine.advertise }}
{{- $cure := "set external.advertise and external.sourceRanges in place of engine.advertise, service.type and service.sourceRanges" }}
{{- fail (printf "at '/engine/advertise': %s sends the pods of this cluster through the load balancer, where service.sourceRanges locks them out; %s" .Values.engine.advertise $cure) }}
{{- end }}

{{- if and .Values.external.advertise .Values.external.nodePort }}
{{- if eq (toString .Values.external.nodePort) (toString .Values.service.nodePort) }}
{{- fail (printf "at '/external/nodePort': %v is service.nodePort too; choose another port" .Values.external.nodePort) }}
{{- end }}
{{- end }}

{{- $volumes := list }}
{{- range $index, $volume := .Values.extraVolumes }}
{{- if has $volume.name $volumes }}
{{- fail (printf "at '/extraVolumes/%d/name': %q is there twice; rename one" $index $volume.name) }}
{{- end }}
{{- $volumes = append $volumes $volume.name }}
{{- end }}

{{- range $container := list "engine" "operator" }}
{{- $values := get $.Values $container }}
{{- $paths := list }}
{{- range $index, $mount := $values.extraVolumeMounts }}
{{- $path := printf "/%s/extraVolumeMounts/%d" $container $index }}
{{- if not (has $mount.name $volumes) }}
{{- fail (printf "at '%s/name': there is no volume %q; add it to extraVolumes" $path $mount.name) }}
{{- end }}
{{- if has $mount.mountPath $paths }}
{{- fail (printf "at '%s/mountPath': %q is there twice; choose another path" $path $mount.mountPath) }}
{{- end }}
{{- $paths = append $paths $mount.mountPath }}
{{- end }}

{{- $resources := $values.resources | default dict }}
{{- range $resource, $request := $resources.requests }}
{{- with $limit := get ($resources.limits | default dict) $resource }}
{{- if gt (include "tidemark.quantity" $request | float64) (include "tidemark.quantity" $limit | float64) }}
{{- fail (printf "at '/%s/resources/requests/%s': %v is above the limit %v; raise the limit too" $container $resource $request $limit) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
