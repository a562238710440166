# What a cluster has once, however many installations there are: the definition of Topics, and its roles and policies.
# `kubectl apply -k deploy/cluster` comes before the first installation. Removing it removes every Topic of the cluster, so it
# goes after the last installation, and GitOps tools do not prune it.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
labels:
  - pairs:
      app.kubernetes.io/part-of: tidemark
resources:
  - ../../crds
  - roles.yaml
  - namespace-deletion.yaml
patches:
  - target: {kind: CustomResourceDefinition}
    patch: |-
      apiVersion: apiextensions.k8s.io/v1
      kind: CustomResourceDefinition
      metadata:
        name: any
        annotations:
          kustomize.toolkit.fluxcd.io/prune: disabled
          argocd.argoproj.io/sync-options: Prune=false,Delete=false
