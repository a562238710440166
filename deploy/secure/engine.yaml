apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: tidemark
spec:
  template:
    spec:
      initContainers:
        - name: engine
          env:
            # Named here to stay ahead of the variable that refers to them.
            - name: NAMESPACE
            - name: SERVICE
            - {name: TIDEMARK_LISTEN, $patch: delete}
            - {name: TIDEMARK_ADVERTISE, $patch: delete}
            - name: TIDEMARK_LISTENER
              value: "clients=SASL_SSL://0.0.0.0:9093,advertise=$(SERVICE).$(NAMESPACE).svc:9093"
            - {name: TIDEMARK_TLS_CERT, value: /tls/tls.crt}
            - {name: TIDEMARK_TLS_KEY, value: /tls/tls.key}
            - {name: TIDEMARK_OAUTH_JWKS, value: "https://kubernetes.default.svc/openid/v1/jwks"}
            - {name: TIDEMARK_OAUTH_JWKS_CA, value: /issuer/ca.crt}
            - {name: TIDEMARK_OAUTH_JWKS_TOKEN_FILE, value: /issuer/token}
            - {name: TIDEMARK_AUTHORIZATION, value: declared}
          ports:
            - {name: kafka, containerPort: 9093}
            - {containerPort: 9092, $patch: delete}
          volumeMounts:
            - {name: tls, mountPath: /tls, readOnly: true}
            - {name: issuer, mountPath: /issuer, readOnly: true}
      volumes:
        # 0440
        - name: tls
          secret: {secretName: tidemark-tls, defaultMode: 288}
        # With items, the pod starts only when Kubernetes has filled the Secret.
        - name: issuer
          secret:
            secretName: tidemark-engine
            defaultMode: 288
            items: [{key: ca.crt, path: ca.crt}, {key: token, path: token}]
