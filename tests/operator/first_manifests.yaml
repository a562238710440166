# Of an installation of the release 1beea8c, what its upgrade depends on: selectors, the fields of the StatefulSet that cannot be changed,
# and the claim as Kubernetes made it.
apiVersion: v1
kind: Namespace
metadata: {name: tidemark}
---
apiVersion: v1
kind: Service
metadata: {name: tidemark, namespace: tidemark}
spec:
  selector: {app.kubernetes.io/name: tidemark, app.kubernetes.io/component: engine}
  ports: [{name: kafka, port: 9092, targetPort: kafka}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: tidemark, namespace: tidemark}
spec:
  serviceName: tidemark-pods
  replicas: 1
  selector:
    matchLabels: {app.kubernetes.io/name: tidemark, app.kubernetes.io/component: engine}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  template:
    metadata:
      labels: {app.kubernetes.io/name: tidemark, app.kubernetes.io/component: engine, app.kubernetes.io/part-of: tidemark}
    spec:
      containers: [{name: operator, image: "tidemark:0.1.0"}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 20Gi}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-tidemark-0
  namespace: tidemark
  labels: {app.kubernetes.io/name: tidemark, app.kubernetes.io/component: engine}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 20Gi}}}
