# The operator alone, for the Topics of Kafka clusters in all namespaces.
engine: {enabled: false}
operator: {replicas: 3, allNamespaces: true}
admission: {enabled: true, effect: deny}
console: {enabled: true}
monitoring: {serviceMonitor: true, rules: true}
