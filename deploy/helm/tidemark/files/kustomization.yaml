apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - kafkaclusters.tidemark.dev.yaml
  - topics.tidemark.dev.yaml
