# One installation, all of it in one namespace: `kubectl apply -k deploy/`, after `kubectl apply -k deploy/cluster`, which a cluster
# has once. Another installation is an overlay with another `namespace`.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: tidemark
labels:
  - pairs:
      app.kubernetes.io/name: tidemark
      app.kubernetes.io/part-of: tidemark
    includeSelectors: false
  # Distinguishes the pods of several engines in one namespace.
  - pairs:
      app.kubernetes.io/instance: tidemark
    includeSelectors: true
configurations:
  - names.yaml
images:
  - name: tidemark
    newTag: 0.9.0
resources:
  - namespace.yaml
  - rbac.yaml
  - statefulset.yaml
  - services.yaml
  - networkpolicy.yaml
  - poddisruptionbudget.yaml
