{{- /*
What a cluster has once. The definitions are templates because Helm never upgrades what is in a folder `crds`; their specs go in as text, so that
their 64-bit bounds stay what they are.
*/}}
{{- if .Values.crds.enabled }}
{{- $annotations := dict "kustomize.toolkit.fluxcd.io/prune" "disabled" "argocd.argoproj.io/sync-options" "Prune=false,Delete=false" }}
{{- $keep := .Values.crds.keep | ternary (dict "helm.sh/resource-policy" "keep") dict }}
{{- $common := merge (dict) (.Values.commonLabels | default dict) (dict "app.kubernetes.io/part-of" "tidemark") }}
{{- range list "kafkaclusters" "topics" }}
{{- $text := $.Files.Get (printf "files/%s.tidemark.dev.yaml" .) | splitn "\nspec:\n" 2 }}
{{- $head := fromYaml $text._0 }}
{{- $_ := set $head.metadata "annotations" (merge $annotations $keep) }}
{{- $_ := mergeOverwrite $head.metadata.labels $common }}
---
{{ toYaml $head }}
spec:
{{ $text._1 }}
{{- end }}
{{- range splitList "\n---\n" (printf "%s---\n%s" (.Files.Get "files/roles.yaml") (.Files.Get "files/namespace-deletion.yaml")) }}
{{- $object := fromYaml . }}
{{- $labels := merge ($object.metadata.labels | default dict) $common }}
{{- $_ := set $object.metadata "labels" $labels }}
{{- if $keep }}{{ $_ := set $object.metadata "annotations" $keep }}{{ end }}
---
{{ toYaml $object }}
{{- end }}
{{- end }}
