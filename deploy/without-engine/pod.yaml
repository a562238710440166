apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: tidemark
  labels:
    app.kubernetes.io/component: operator
spec:
  # One holds the lease and reconciles; all answer admission.
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/component: operator
  template:
    metadata:
      labels:
        app.kubernetes.io/component: operator
    spec:
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: tidemark
              app.kubernetes.io/component: operator
      containers:
        - name: operator
          env:
            - {name: TIDEMARK_CONTROL, value: "off"}
            - {name: TIDEMARK_CONTROL_TOKEN_FILE, $patch: delete}
            - {name: TIDEMARK_ADMISSION_SECRET, value: tidemark-generated}
