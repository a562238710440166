# Mounts the engine's claim for tar, which Tidemark's image lacks. Stop the engine first. On OpenShift, remove the three ids.
apiVersion: v1
kind: Pod
metadata:
  name: backup
spec:
  automountServiceAccountToken: false
  # sleep ignores SIGTERM as process 1.
  terminationGracePeriodSeconds: 1
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: {type: RuntimeDefault}
  containers:
    - name: backup
      image: busybox:1.37
      command: [sleep, 365d]
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL]}
      volumeMounts:
        - {name: data, mountPath: /data}
  volumes:
    - name: data
      persistentVolumeClaim: {claimName: data-tidemark-0}
