# One engine and the operator that drives it, in one pod. The engine is a sidecar in Kubernetes' own sense (an init
# container that goes on): it starts before the operator and ends after it. Its control API stays on the pod's loopback.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: tidemark
  labels:
    app.kubernetes.io/component: engine
spec:
  serviceName: tidemark-pods
  # More would each have a volume of their own: the engine starts in the first pod only.
  replicas: 1
  # Ordered, a pod that never became ready would have to be deleted by hand before a corrected template takes effect.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: tidemark
      app.kubernetes.io/component: engine
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  template:
    metadata:
      labels:
        app.kubernetes.io/name: tidemark
        app.kubernetes.io/component: engine
        app.kubernetes.io/part-of: tidemark
      annotations:
        kubectl.kubernetes.io/default-container: operator
    spec:
      serviceAccountName: tidemark
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: engine
          image: tidemark
          imagePullPolicy: IfNotPresent
          restartPolicy: Always
          args: [engine]
          env:
            - {name: TIDEMARK_DATA, value: /data}
            - {name: TIDEMARK_LISTEN, value: "0.0.0.0:9092"}
            - {name: TIDEMARK_CONTROL, value: "127.0.0.1:9097"}
            # A forwarded port reaches the loopback address too; only the two containers have this token.
            # They share /dev/shm; an emptyDir would make `kubectl drain` refuse the pod.
            - {name: TIDEMARK_CONTROL_TOKEN_FILE, value: /dev/shm/control-token}
            - {name: TIDEMARK_CREATE_CONTROL_TOKEN, value: "true"}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            # The name of the Service; see names.yaml.
            - {name: SERVICE, value: tidemark}
            - {name: TIDEMARK_ADVERTISE, value: "$(SERVICE).$(NAMESPACE).svc:9092"}
            # There is one copy, so a record is on disk before it is acknowledged.
            - {name: TIDEMARK_DURABILITY, value: ack}
            - name: TIDEMARK_POD_INDEX
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
          # Why an engine did not start is then in `kubectl describe pod`.
          terminationMessagePolicy: FallbackToLogsOnError
          ports:
            - {name: kafka, containerPort: 9092}
          startupProbe:
            exec: {command: [/tidemark, probe, live]}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 900
          livenessProbe:
            exec: {command: [/tidemark, probe, live]}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            exec: {command: [/tidemark, probe, ready]}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          resources:
            requests: {cpu: 100m, memory: 256Mi}
            limits: {memory: 1Gi}
          securityContext: &restricted
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
      containers:
        - name: operator
          image: tidemark
          imagePullPolicy: IfNotPresent
          args: [operator]
          env:
            - {name: TIDEMARK_CONTROL, value: "http://127.0.0.1:9097"}
            - {name: TIDEMARK_CONTROL_TOKEN_FILE, value: /dev/shm/control-token}
            - {name: TIDEMARK_PROBES, value: "0.0.0.0:9098"}
            # For `kubectl tidemark`, which forwards a port to it.
            - {name: TIDEMARK_READ_API, value: "127.0.0.1:9096"}
            # The lease is called like the Service; see names.yaml.
            - {name: TIDEMARK_LEASE, value: tidemark}
            # Topics of other engines in these namespaces have this label.
            - {name: TIDEMARK_SELECTOR, value: "!tidemark.dev/engine"}
            # Otherwise each thread keeps the memory that it has freed.
            - {name: MALLOC_ARENA_MAX, value: "1"}
            - name: TIDEMARK_OPERATOR_IDENTITY
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
          ports:
            - {name: metrics, containerPort: 9098}
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: {cpu: 10m, memory: 32Mi}
            limits: {memory: 768Mi}
          securityContext: *restricted
          volumeMounts:
            - {name: api-access, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
      volumes:
        # The operator's way to the API server; the engine has none.
        - name: api-access
          projected:
            defaultMode: 0440
            sources:
              - serviceAccountToken: {path: token, expirationSeconds: 3600}
              - configMap:
                  name: kube-root-ca.crt
                  items: [{key: ca.crt, path: ca.crt}]
              - downwardAPI:
                  items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 20Gi}}
