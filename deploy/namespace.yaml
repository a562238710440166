# The claim with the data is in here, and deleting a namespace deletes its claims. So a policy of deploy/cluster denies the deletion of a
# namespace with the label tidemark.dev/uninstall=keep, and the annotations keep Flux and Argo CD from trying it.
# The namespace has to stay part of the base: `kubectl apply --prune` deletes what leaves it.
apiVersion: v1
kind: Namespace
metadata:
  name: tidemark
  annotations:
    kustomize.toolkit.fluxcd.io/prune: disabled
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
  labels:
    tidemark.dev/uninstall: keep
    pod-security.kubernetes.io/enforce: restricted
    pod-security.kubernetes.io/warn: restricted
    pod-security.kubernetes.io/audit: restricted
