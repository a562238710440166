# The claim with the data is in here, and deleting a namespace deletes its claims: an uninstall leaves it alone
# (`kubectl delete -k deploy/ -l tidemark.dev/uninstall!=keep`), and so do Flux and Argo CD when they prune.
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
