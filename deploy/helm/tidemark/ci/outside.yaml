# Clients outside the cluster, on a claim that is there already.
engine:
  advertise: kafka.example.org:30092
  defaults: {retention.ms: 14d, segment.ms: 1d}
  args: [--auto-create-topics]
service:
  type: NodePort
  nodePort: 30092
  sourceRanges: [192.0.2.0/24, "2001:db8::/32"]
  annotations: {external-dns.alpha.kubernetes.io/hostname: kafka.example.org}
storage: {existingClaim: kafka-data}
