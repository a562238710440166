# The certificate for ../secure, from cert-manager's Issuer tidemark. An overlay in another namespace, or with
# another issuer, patches dnsNames and issuerRef.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - certificate.yaml
