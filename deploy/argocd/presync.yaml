# Plans the Topics in the ConfigMap planned-topics before Argo CD applies them; a change that would be blocked fails the sync.
apiVersion: batch/v1
kind: Job
metadata:
  name: tidemark-plan
  annotations:
    argocd.argoproj.io/hook: PreSync
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: plan
          image: tidemark:0.9.0
          args: [plan, --file=/topics]
          env:
            - {name: TIDEMARK_CONTROL, value: "http://tidemark-console:9099/api"}
            - {name: TIDEMARK_CONTROL_TOKEN_FILE, value: /console/token}
            - name: TIDEMARK_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: topics, mountPath: /topics}
            - {name: console, mountPath: /console}
      volumes:
        - {name: topics, configMap: {name: planned-topics}}
        - {name: console, secret: {secretName: tidemark-console}}
