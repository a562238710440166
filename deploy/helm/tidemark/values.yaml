# Values of the chart. With none of them set, the chart gives the same objects as `kubectl apply -k deploy/cluster` and
# `kubectl apply -k deploy/`. A key that is not in here is refused.

# NAME, which the names of all objects begin with; at most 52 characters. When empty it is RELEASE-tidemark, or RELEASE if that contains
# `tidemark`; a longer one is cut and gets a hash. The claim is named after it: another NAME starts with an empty volume.
fullnameOverride: ""
# More labels of every object and pod; no selector uses them.
commonLabels: {}

# The image that engine and operator run.
image:
  repository: tidemark
  # The chart's appVersion when empty.
  tag: ""
  # sha256:…; it takes the place of the tag.
  digest: ""
  pullPolicy: IfNotPresent
  # Secrets with credentials of the registry: [{name: registry}]
  pullSecrets: []

engine:
  # False installs the operator alone, for the Topics of KafkaClusters: a Deployment without a volume and without a Kafka port. The other values
  # here, and storage, service, external and secure, are the engine's.
  enabled: true
  # Broker defaults of topic settings, as a Topic writes them: {retention.ms: 14d}
  defaults: {}
  # HOST:PORT advertised to clients. The name of the Service in the cluster when empty.
  advertise: ""
  # When a record is on disk: ack, before it is acknowledged. With interval=TIME or page-cache, a machine that fails loses acknowledged records.
  durability: ack
  # Further arguments of `tidemark engine`: [--auto-create-topics]
  args: []
  # Further environment variables of the container: [{name: TIDEMARK_HEADROOM_ALERT, value: 2h}]
  env: []
  # Mounts of extraVolumes in the container.
  extraVolumeMounts: []
  resources:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {memory: 1Gi}

# The volume with the data. It stays after an uninstall.
storage:
  size: 20Gi
  # The cluster's default class when empty.
  className: ""
  # A claim that is there already; size and className are without effect then.
  existingClaim: ""

operator:
  # Pods of an operator without an engine. One reconciles; all answer admission.
  replicas: 2
  # Namespaces whose Topics are kept, besides the release's own. They must exist: each gets a Role and its binding. It does not cover Secrets.
  # The network policy admits their pods to the Kafka port.
  namespaces: []
  # False keeps the Topics of `namespaces` only, where another release has those of this namespace.
  ownNamespace: true
  # Keep the Topics of all namespaces. This admits no further namespace to the Kafka port.
  allNamespaces: false
  # Namespaces besides the release's own whose KafkaClusters may use the operator's token files and AWS identity, and Strimzi's Secrets in
  # other namespaces. Whoever may create a KafkaCluster there can do to Kafka what the operator can.
  trustedNamespaces: []
  # Which Topics are this engine's, as in `kubectl get -l`. What two engines select must not overlap.
  selector: "!tidemark.dev/engine"
  # Further environment variables of the container: [{name: TIDEMARK_RESYNC, value: 5m}]
  env: []
  # Mounts of extraVolumes in the container. For sasl.tokenFile of a KafkaCluster: [{name: kafka, mountPath: /var/run/secrets/tidemark}]
  extraVolumeMounts: []
  # Allow 13 KiB of memory for each Topic on the engine, and 50 KiB for one with a single partition on a KafkaCluster.
  resources:
    requests: {cpu: 10m, memory: 32Mi}
    limits: {memory: 768Mi}

# The operator's account.
serviceAccount:
  # For the workload identity of a cloud, for example.
  annotations: {}

# Where Kafka clients connect. With type NodePort or LoadBalancer and engine.advertise, all clients use the outside address.
service:
  # NodePort and LoadBalancer need secure.enabled or sourceRanges.
  type: ClusterIP
  # The address ranges outside the cluster that may connect, with type NodePort or LoadBalancer; see external.sourceRanges.
  sourceRanges: []
  annotations: {}
  # A fixed port on the nodes, with type NodePort or LoadBalancer; Kubernetes chooses one when it is null.
  nodePort: null

# A listener and a Service of their own for clients outside the cluster, on port 9094; instead of engine.advertise.
external:
  # HOST:PORT at which they reach it; there is no such listener when empty. It needs secure.enabled or sourceRanges.
  advertise: ""
  # The address ranges outside the cluster that may connect: [192.0.2.0/24]. The network policy enforces them, and so does a LoadBalancer.
  # The Service then keeps the clients' addresses (externalTrafficPolicy: Local), so a NodePort answers only on the node of the pod.
  sourceRanges: []
  type: LoadBalancer
  annotations: {}
  nodePort: null

secure:
  # TLS, service-account tokens and spec.access of Topics on port 9093, instead of the open port 9092.
  enabled: false
  # The Secret with tls.crt and tls.key; NAME-tls when empty.
  tlsSecret: ""
  # The issuer with which cert-manager fills that Secret: {name: internal, kind: ClusterIssuer}
  issuerRef: {}
  # A Secret with a key for each user and its password as the value; enables SCRAM and PLAIN.
  usersSecret: ""
  # Principals that may do everything: ["User:admin"]
  superUsers: []

networkPolicy:
  # Admit Kafka clients only from the release's namespace, from operator.namespaces, and from namespaces with the label
  # tidemark.dev/client=true; with secure.enabled, from every namespace. Scrapes may come from every namespace.
  enabled: true

# At `kubectl apply`, a warning that lists the readers that would lose records by a change of a Topic.
admission:
  enabled: false
  # warn: the change goes through and stays pending. deny: it is refused.
  effect: warn
  # The port of the pod that API servers connect to. The firewall of a private GKE cluster admits 10250.
  port: 9443
  # generated: the operator makes its certificate; without an engine its pods share it in the Secret NAME-generated.
  # mounted: it is in the Secret NAME-admission, from cert-manager for example.
  certificate: generated
  # Of the webhook configurations: {cert-manager.io/inject-ca-from: tidemark/tidemark-admission}
  annotations: {}

# The guard on Strimzi's KafkaTopics, for a KafkaCluster with spec.strimzi. It switches `admission` on, and uses its port and certificate.
strimzi:
  enabled: false
  # The Kafka resource, and its namespace, which must exist. The operator may read that Kafka and the certificate of its CA.
  kafka: prod
  namespace: kafka
  # Where the KafkaTopics are, if the Topic Operator watches another namespace.
  topicNamespace: ""
  # The KafkaUser whose Secret the operator may read; empty for a listener without authentication.
  user: tidemark
  # While no operator answers. Fail: KafkaTopics cannot be changed. Ignore: changes go through unchecked.
  failurePolicy: Fail

# Segments, readers and what a change would delete, behind the Service NAME-console. It asks for the key `token` of the Secret NAME-console.
console:
  enabled: false
  # Host names by which browsers reach it, besides localhost and the name of the Service.
  hosts: []
  # Behind a proxy that signs users in: the header that names the user, and the address ranges of the proxy.
  trustedHeader: ""
  trustedFrom: []

monitoring:
  # For the Prometheus operator, whose definitions must be there.
  serviceMonitor: false
  rules: false
  # Where your people read the source tree; each alert's runbook_url is this and a path below docs/: https://git.example.org/tidemark/blob/main
  runbookBase: ""
  # A ConfigMap that Grafana's sidecar finds by its label grafana_dashboard. One release has it for all.
  dashboard: false
  # More labels of these objects, by which your Prometheus finds them.
  labels: {}

# What a cluster has once, for all releases: the definition of Topics, and its roles and policies.
crds:
  # False where another release or `kubectl apply -k deploy/cluster` has installed them.
  enabled: true
  # Leave them when the release goes. With false every Topic of the cluster goes with them; their data stays.
  keep: true

# Leave user, group and fsGroup of the pods to OpenShift, which refuses ids outside the range of the namespace. Otherwise they are 65532.
openshift: false
# Fields that replace those of the pods' and the containers' security contexts, which meet the Pod Security Standard `restricted`.
podSecurityContext: {}
securityContext: {}

# Further volumes of the pod, for engine.extraVolumeMounts and operator.extraVolumeMounts:
# [{name: kafka, projected: {sources: [{serviceAccountToken: {path: token, audience: kafka}}]}}]
extraVolumes: []

podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""

# Manifests that go with the release; values can be used in them as in a template. Topics can be among them where the definition is there
# before: Helm looks it up before it installs anything.
extraManifests: []
