apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  labels:
    app.kubernetes.io/name: tidemark
    app.kubernetes.io/part-of: tidemark
  name: kafkaclusters.tidemark.dev
spec:
  group: tidemark.dev
  names:
    categories:
    - tidemark
    kind: KafkaCluster
    plural: kafkaclusters
    shortNames:
    - kcl
    singular: kafkacluster
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - description: Whether changes are applied
      jsonPath: .spec.mode
      name: Mode
      type: string
    - description: Brokers that are up
      jsonPath: .status.brokers
      name: Brokers
      type: integer
    - description: Whether the cluster answers
      jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - description: Why, or why not
      jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Message
      priority: 1
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: >-
          KafkaCluster is an Apache Kafka cluster, version 3.9 to 4.4. Topics that name
          it in spec.clusterRef declare topics of it.
        properties:
          spec:
            description: An Apache Kafka cluster, and how to connect to it.
            properties:
              bootstrapServers:
                description: Brokers to begin with, as HOST:PORT. They name the others.
                items:
                  maxLength: 300
                  pattern: ^(\[[0-9a-fA-F:.]+\]|[a-zA-Z0-9._-]+):[0-9]{1,5}$
                  type: string
                maxItems: 64
                minItems: 1
                type: array
              mode:
                description: |-
                  Observe (the default) changes nothing on the cluster: the status of each Topic shows what would be
                  applied, and which reader would lose records. Manage applies what Topics declare.
                enum:
                - Observe
                - Manage
                nullable: true
                type: string
              poll:
                description: >-
                  How often positions and settings are read; in milliseconds or with a unit. The
                  default is 10s.
                maxLength: 24
                maximum: 3600000.0
                minimum: 1000.0
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: >-
                    allowed is a whole number from 1000 to 3600000 (ms), or one with a unit of ms,
                    s, m, h, d, w, such as 36h
                  messageExpression: "'\"%s\": allowed is a whole number from 1000 to 3600000 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h'.format([self])"
                  rule: "type(self) in [int] || [self.endsWith('ms') ? 2 : self.endsWith('s') || self.endsWith('m') || self.endsWith('h') || self.endsWith('d') || self.endsWith('w') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('ms') ? (size(self) > 6 || size(self) == 6 && self >= '1000ms') && (size(self) < 9 || size(self) == 9 && self <= '3600000ms') : self.endsWith('s') ? (size(self) > 2 || size(self) == 2 && self >= '1s') && (size(self) < 5 || size(self) == 5 && self <= '3600s') : self.endsWith('m') ? (size(self) > 2 || size(self) == 2 && self >= '1m') && (size(self) < 3 || size(self) == 3 && self <= '60m') : self.endsWith('h') ? (size(self) > 2 || size(self) == 2 && self >= '1h') && (size(self) < 2 || size(self) == 2 && self <= '1h') : self.endsWith('d') ? (size(self) > 2 || size(self) == 2 && self >= '1d') && (size(self) < 2 || size(self) == 2 && self <= '0d') : self.endsWith('w') ? (size(self) > 2 || size(self) == 2 && self >= '1w') && (size(self) < 2 || size(self) == 2 && self <= '0w') : (size(self) > 4 || size(self) == 4 && self >= '1000') && (size(self) < 7 || size(self) == 7 && self <= '3600000'))"
              sasl:
                description: |-
                  The user that the operator connects as. Absent, the listener must accept anybody, or take the TLS
                  certificate.
                nullable: true
                properties:
                  mechanism:
                    description: |-
                      How the user is authenticated. PLAIN sends the password in clear text, and needs TLS; SCRAM-SHA-256
                      and SCRAM-SHA-512 prove it without sending it; OAUTHBEARER sends the token of tokenFile.
                    enum:
                    - PLAIN
                    - SCRAM-SHA-256
                    - SCRAM-SHA-512
                    - OAUTHBEARER
                    type: string
                  passwordSecretRef:
                    description: The user's password. The key is password unless it is set.
                    nullable: true
                    properties:
                      key:
                        description: The key in it.
                        maxLength: 253
                        minLength: 1
                        nullable: true
                        type: string
                      name:
                        description: Name of the Secret.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                  tokenFile:
                    description: |-
                      A file of the operator's container with the token for OAUTHBEARER, in /var/run/secrets/tidemark. It is
                      read again each time.
                    maxLength: 300
                    pattern: ^/var/run/secrets/tidemark/[a-zA-Z0-9_-][a-zA-Z0-9._-]*$
                    type: string
                  username:
                    description: The user's name.
                    maxLength: 1024
                    minLength: 1
                    nullable: true
                    type: string
                required:
                - mechanism
                type: object
              tls:
                description: |-
                  TLS. Absent, connections are plaintext; an empty object trusts the certificate authorities of the
                  system.
                nullable: true
                properties:
                  caSecretRef:
                    description: |-
                      The certificate authorities that sign the brokers' certificates, as PEM. The key is ca.crt unless it
                      is set.
                    nullable: true
                    properties:
                      key:
                        description: The key in it.
                        maxLength: 253
                        minLength: 1
                        nullable: true
                        type: string
                      name:
                        description: Name of the Secret.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                  clientSecretRef:
                    description: |-
                      The certificate that the operator shows (mutual TLS): a Secret with tls.crt and tls.key, or user.crt
                      and user.key.
                    nullable: true
                    properties:
                      name:
                        description: Name of the Secret.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                type: object
              topicsFrom:
                description: |-
                  Namespaces whose Topics may name this cluster: Same (the default) is its own, All is every one, or a
                  list of names.
                maxItems: 256
                pattern: ^(Same|All)$
                x-kubernetes-preserve-unknown-fields: true
            required:
            - bootstrapServers
            type: object
          status:
            default:
              observedGeneration: -1
            description: What the operator knows of a cluster.
            nullable: true
            properties:
              brokers:
                description: Number of brokers that are up.
                format: int32
                nullable: true
                type: integer
              checkInterval:
                description: "How often brokers delete old segments: the longest log.retention.check.interval.ms of them."
                nullable: true
                type: string
              clusterId:
                description: >-
                  Id of the cluster that answered first. If another one answers at these
                  addresses, nothing is applied.
                nullable: true
                type: string
              conditions:
                description: "Conditions: Ready, and, only while True, Reconciling and Stalled."
                items:
                  properties:
                    lastTransitionTime:
                      description: When the status last changed.
                      format: date-time
                      type: string
                    message:
                      description: Why, in a sentence.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: Generation of the resource that it is about.
                      format: int64
                      minimum: 0.0
                      type: integer
                    reason:
                      description: Why, in one word; `tidemark explain REASON` says what to do.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: True, False or Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: Its type.
                      maxLength: 316
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              missingRights:
                description: Permissions that the user of the operator lacks, each with what it is for.
                items:
                  type: string
                maxItems: 10
                type: array
              observedGeneration:
                description: Generation of the resource that this status is about; -1 before the first.
                format: int64
                nullable: true
                type: integer
              topicOwners:
                additionalProperties:
                  type: string
                description: |-
                  By topic, namespace/name of the Topic that owns it or owned it last. Another Topic needs spec.adopt to
                  take it over.
                type: object
                x-kubernetes-map-type: atomic
            type: object
        required:
        - spec
        title: KafkaCluster
        type: object
        x-kubernetes-validations:
        - message: >-
            spec.sasl needs tokenFile with OAUTHBEARER, username and passwordSecretRef with
            the other mechanisms
          rule: "!has(self.spec.sasl) || (self.spec.sasl.mechanism == 'OAUTHBEARER' ? has(self.spec.sasl.tokenFile) : has(self.spec.sasl.username) && has(self.spec.sasl.passwordSecretRef))"
    served: true
    storage: true
    subresources:
      status: {}
