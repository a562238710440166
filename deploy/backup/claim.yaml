# An empty volume to restore into. An installation called tidemark takes a claim of this name as its own. Set the size and the class.
# Use `kubectl create`: `kubectl apply --prune --all` deletes a claim that was applied.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-tidemark-0
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 20Gi}}
