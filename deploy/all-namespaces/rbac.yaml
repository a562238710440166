# The ClusterRole is in deploy/cluster. The ServiceAccount is that of the installation, in whatever namespace that is.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  # NAMESPACE-NAME of the installation, as in the chart: a second one needs its own.
  name: tidemark-tidemark
  labels:
    app.kubernetes.io/name: tidemark
    app.kubernetes.io/instance: tidemark
    app.kubernetes.io/part-of: tidemark
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: tidemark-operator
subjects:
  - kind: ServiceAccount
    name: tidemark
