apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  labels:
    app.kubernetes.io/name: tidemark
    app.kubernetes.io/part-of: tidemark
  name: topics.tidemark.dev
spec:
  group: tidemark.dev
  names:
    categories:
    - tidemark
    kind: Topic
    plural: topics
    shortNames:
    - tpc
    singular: topic
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - description: Partitions that the topic has
      jsonPath: .status.partitions
      name: Partitions
      type: integer
    - description: Age limit in force
      jsonPath: .status.retention
      name: Retention
      type: string
    - description: Size limit of each partition in force
      jsonPath: .status.retentionSize
      name: Size
      type: string
    - description: Whether everything declared is in force
      jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - description: Why, or why not
      jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - description: The reader that is furthest behind
      jsonPath: .status.readers.slowest
      name: Slowest reader
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - description: Name that Kafka clients use
      jsonPath: .status.topicName
      name: Topic
      priority: 1
      type: string
    - description: Age at which a segment is closed and the next begun, in force
      jsonPath: .status.segment
      name: Rolls after
      priority: 1
      type: string
    - description: Who may do what
      jsonPath: .status.access
      name: Access
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Message
      priority: 1
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: "Topic is a Kafka topic. A change that would delete records before their readers have read them is blocked, and `status` lists those readers. The guarantee and its exceptions: docs/explanation/guarantee.md."
        properties:
          spec:
            description: A Kafka topic, and how long and how much each of its partitions keeps.
            properties:
              access:
                description: |-
                  Who may do what with the topic and its consumer groups. It is enforced by an engine that runs with
                  --authorization declared: there, without a rule only super users may use the topic.
                items:
                  description: What a principal may do with the topic.
                  properties:
                    allow:
                      description: |-
                        Kafka's operations. Read, Write, Delete and Alter include Describe; AlterConfigs includes
                        DescribeConfigs.
                      items:
                        description: An operation on a topic, as in Kafka's ACLs.
                        enum:
                        - Read
                        - Write
                        - Create
                        - Delete
                        - Alter
                        - Describe
                        - DescribeConfigs
                        - AlterConfigs
                        type: string
                      maxItems: 8
                      minItems: 1
                      type: array
                    groups:
                      description: |-
                        Consumer groups that the principal may use on this topic: names, or beginnings followed by *. It may
                        describe them; with Read also join, commit and reset; with Delete also delete them and their offsets.
                      items:
                        maxLength: 256
                        minLength: 1
                        type: string
                      maxItems: 32
                      type: array
                    principal:
                      description: |-
                        User:NAME, or the beginning of one followed by *. A service account is
                        User:system:serviceaccount:NAMESPACE:NAME.
                      maxLength: 256
                      minLength: 1
                      pattern: ^User:([^*]+\*?|\*)$
                      type: string
                  required:
                  - allow
                  - principal
                  type: object
                maxItems: 128
                nullable: true
                type: array
              adopt:
                description: |-
                  Whether to take over a topic that was kept with its data when the Topic that declared it was deleted.
                  By default only a Topic of the same namespace and name does. A topic that another Topic declares is
                  never taken over.
                nullable: true
                type: boolean
              clusterRef:
                description: >-
                  The KafkaCluster that has the topic. Absent, it is in Tidemark's own engine. It
                  cannot be changed.
                nullable: true
                properties:
                  name:
                    description: Name of the KafkaCluster.
                    maxLength: 253
                    minLength: 1
                    type: string
                  namespace:
                    description: |-
                      Its namespace, if that is not the Topic's own. The cluster must admit Topics of this namespace
                      (spec.topicsFrom).
                    maxLength: 63
                    minLength: 1
                    nullable: true
                    type: string
                required:
                - name
                type: object
              config:
                description: |-
                  Settings of the topic by Kafka's own names. A number is written as an integer or, where it counts
                  milliseconds or bytes, as a string with one unit: 7d, 36h, 90s, 500ms; 2Gi, 256Mi, 1G. -1 is no limit.
                  A key that is absent has the default that is named here, unless the engine was started with another.
                  An unknown key is kept in the resource, and the condition Ready reports it with reason Invalid.
                properties:
                  cleanup.policy:
                    description: "How old data is removed: `delete` by age and size, `compact` by key, both, or neither when empty. Default: delete."
                    enum:
                    - ""
                    - compact
                    - delete
                    - compact,delete
                    - delete,compact
                    type: string
                  compression.gzip.level:
                    description: "Level for compression.type gzip: 1 to 9, or -1 for the codec's default. Default: -1."
                    enum:
                    - -1
                    - 1
                    - 2
                    - 3
                    - 4
                    - 5
                    - 6
                    - 7
                    - 8
                    - 9
                    - "-1"
                    - "1"
                    - "2"
                    - "3"
                    - "4"
                    - "5"
                    - "6"
                    - "7"
                    - "8"
                    - "9"
                    x-kubernetes-int-or-string: true
                  compression.lz4.level:
                    description: "Level for compression.type lz4. Default: 9."
                    maxLength: 24
                    maximum: 17.0
                    minimum: 1.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from 1 to 17
                      rule: >-
                        type(self) == int || [0].all(u, [0].all(n, n * u == 0 && size(self) > n + u &&
                        (size(self) == n + u + 1 || self.charAt(n) != '0') &&
                        [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u ||
                        self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && ((size(self) > 1 || size(self) ==
                        1 && self >= '1') && (size(self) < 2 || size(self) == 2 && self <= '17'))
                  compression.type:
                    description: "Codec of the records on disk; `producer` keeps what the producer chose. Default: producer."
                    enum:
                    - uncompressed
                    - zstd
                    - lz4
                    - snappy
                    - gzip
                    - producer
                    type: string
                  compression.zstd.level:
                    description: "Level for compression.type zstd. Default: 3."
                    maxLength: 24
                    maximum: 22.0
                    minimum: -131072.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from -131072 to 22
                      rule: "type(self) == int || [0].all(u, [self.startsWith('-') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.startsWith('-') ? (size(self) < 7 || size(self) == 7 && self <= '-131072') : (size(self) < 2 || size(self) == 2 && self <= '22'))"
                  delete.retention.ms:
                    description: "How long compaction keeps a delete marker after it has cleaned past it. Default: 86400000 (1d). Milliseconds, or with a unit: ms, s, m, h, d, w. Stored and shown; this engine does not act on it."
                    maxLength: 24
                    minimum: 0.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: >-
                        allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a
                        unit of ms, s, m, h, d, w, such as 36h
                      rule: "type(self) == int || [self.endsWith('ms') ? 2 : self.endsWith('s') || self.endsWith('m') || self.endsWith('h') || self.endsWith('d') || self.endsWith('w') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('ms') ? (size(self) < 21 || size(self) == 21 && self <= '9223372036854775807ms') : self.endsWith('s') ? (size(self) < 17 || size(self) == 17 && self <= '9223372036854775s') : self.endsWith('m') ? (size(self) < 16 || size(self) == 16 && self <= '153722867280912m') : self.endsWith('h') ? (size(self) < 14 || size(self) == 14 && self <= '2562047788015h') : self.endsWith('d') ? (size(self) < 13 || size(self) == 13 && self <= '106751991167d') : self.endsWith('w') ? (size(self) < 12 || size(self) == 12 && self <= '15250284452w') : (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                  errors.deadletterqueue.group.enable:
                    description: "Whether share groups may use the topic as a dead letter queue. Default: false. Stored and shown; this engine does not act on it."
                    enum:
                    - true
                    - false
                    - "true"
                    - "false"
                    x-kubernetes-preserve-unknown-fields: true
                  file.delete.delay.ms:
                    description: "Time between the removal of a segment from the log and the removal of its files. Default: 60000 (1m). Milliseconds, or with a unit: ms, s, m, h, d, w."
                    maxLength: 24
                    minimum: 0.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: >-
                        allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a
                        unit of ms, s, m, h, d, w, such as 36h
                      rule: "type(self) == int || [self.endsWith('ms') ? 2 : self.endsWith('s') || self.endsWith('m') || self.endsWith('h') || self.endsWith('d') || self.endsWith('w') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('ms') ? (size(self) < 21 || size(self) == 21 && self <= '9223372036854775807ms') : self.endsWith('s') ? (size(self) < 17 || size(self) == 17 && self <= '9223372036854775s') : self.endsWith('m') ? (size(self) < 16 || size(self) == 16 && self <= '153722867280912m') : self.endsWith('h') ? (size(self) < 14 || size(self) == 14 && self <= '2562047788015h') : self.endsWith('d') ? (size(self) < 13 || size(self) == 13 && self <= '106751991167d') : self.endsWith('w') ? (size(self) < 12 || size(self) == 12 && self <= '15250284452w') : (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                  flush.messages:
                    description: "Flush to disk after this many records. Default: 9223372036854775807. Records."
                    maxLength: 24
                    minimum: 1.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from 1 to 9223372036854775807 (records)
                      rule: >-
                        type(self) == int || [0].all(u, [0].all(n, n * u == 0 && size(self) > n + u &&
                        (size(self) == n + u + 1 || self.charAt(n) != '0') &&
                        [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u ||
                        self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && ((size(self) > 1 || size(self) ==
                        1 && self >= '1') && (size(self) < 19 || size(self) == 19 && self <=
                        '9223372036854775807'))
                  flush.ms:
                    description: "Flush to disk when a record has waited this long. Default: 9223372036854775807. Milliseconds, or with a unit: ms, s, m, h, d, w."
                    maxLength: 24
                    minimum: 0.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: >-
                        allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a
                        unit of ms, s, m, h, d, w, such as 36h
                      rule: "type(self) == int || [self.endsWith('ms') ? 2 : self.endsWith('s') || self.endsWith('m') || self.endsWith('h') || self.endsWith('d') || self.endsWith('w') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('ms') ? (size(self) < 21 || size(self) == 21 && self <= '9223372036854775807ms') : self.endsWith('s') ? (size(self) < 17 || size(self) == 17 && self <= '9223372036854775s') : self.endsWith('m') ? (size(self) < 16 || size(self) == 16 && self <= '153722867280912m') : self.endsWith('h') ? (size(self) < 14 || size(self) == 14 && self <= '2562047788015h') : self.endsWith('d') ? (size(self) < 13 || size(self) == 13 && self <= '106751991167d') : self.endsWith('w') ? (size(self) < 12 || size(self) == 12 && self <= '15250284452w') : (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                  follower.replication.throttled.replicas:
                    description: >-
                      Replicas whose replication is throttled on the follower's side, as
                      partition:broker pairs, or `*`. Stored and shown; this engine does not act on it.
                    maxLength: 32767
                    type: string
                  index.interval.bytes:
                    description: "Bytes of records between two entries of the offset index. Default: 4096 (4Ki). Bytes, or with a unit: k, M, G, T, P, Ki, Mi, Gi, Ti, Pi."
                    maxLength: 24
                    maximum: 2147483647.0
                    minimum: 0.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: >-
                        allowed is a whole number from 0 to 2147483647 (bytes), or one with a unit of
                        k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                      rule: "type(self) == int || [self.endsWith('Ki') || self.endsWith('Mi') || self.endsWith('Gi') || self.endsWith('Ti') || self.endsWith('Pi') ? 2 : self.endsWith('k') || self.endsWith('M') || self.endsWith('G') || self.endsWith('T') || self.endsWith('P') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('Ki') ? (size(self) < 9 || size(self) == 9 && self <= '2097151Ki') : self.endsWith('Mi') ? (size(self) < 6 || size(self) == 6 && self <= '2047Mi') : self.endsWith('Gi') ? (size(self) < 3 || size(self) == 3 && self <= '1Gi') : self.endsWith('Ti') ? (size(self) < 3 || size(self) == 3 && self <= '0Ti') : self.endsWith('Pi') ? (size(self) < 3 || size(self) == 3 && self <= '0Pi') : self.endsWith('k') ? (size(self) < 8 || size(self) == 8 && self <= '2147483k') : self.endsWith('M') ? (size(self) < 5 || size(self) == 5 && self <= '2147M') : self.endsWith('G') ? (size(self) < 2 || size(self) == 2 && self <= '2G') : self.endsWith('T') ? (size(self) < 2 || size(self) == 2 && self <= '0T') : self.endsWith('P') ? (size(self) < 2 || size(self) == 2 && self <= '0P') : (size(self) < 10 || size(self) == 10 && self <= '2147483647'))"
                  internal.segment.bytes:
                    description: "Internal, for tests: replaces segment.bytes, without its lower bound. Bytes, or with a unit: k, M, G, T, P, Ki, Mi, Gi, Ti, Pi."
                    maxLength: 24
                    maximum: 2147483647.0
                    minimum: 1.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: >-
                        allowed is a whole number from 1 to 2147483647 (bytes), or one with a unit of
                        k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                      rule: "type(self) == int || [self.endsWith('Ki') || self.endsWith('Mi') || self.endsWith('Gi') || self.endsWith('Ti') || self.endsWith('Pi') ? 2 : self.endsWith('k') || self.endsWith('M') || self.endsWith('G') || self.endsWith('T') || self.endsWith('P') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('Ki') ? (size(self) > 3 || size(self) == 3 && self >= '1Ki') && (size(self) < 9 || size(self) == 9 && self <= '2097151Ki') : self.endsWith('Mi') ? (size(self) > 3 || size(self) == 3 && self >= '1Mi') && (size(self) < 6 || size(self) == 6 && self <= '2047Mi') : self.endsWith('Gi') ? (size(self) > 3 || size(self) == 3 && self >= '1Gi') && (size(self) < 3 || size(self) == 3 && self <= '1Gi') : self.endsWith('Ti') ? (size(self) > 3 || size(self) == 3 && self >= '1Ti') && (size(self) < 3 || size(self) == 3 && self <= '0Ti') : self.endsWith('Pi') ? (size(self) > 3 || size(self) == 3 && self >= '1Pi') && (size(self) < 3 || size(self) == 3 && self <= '0Pi') : self.endsWith('k') ? (size(self) > 2 || size(self) == 2 && self >= '1k') && (size(self) < 8 || size(self) == 8 && self <= '2147483k') : self.endsWith('M') ? (size(self) > 2 || size(self) == 2 && self >= '1M') && (size(self) < 5 || size(self) == 5 && self <= '2147M') : self.endsWith('G') ? (size(self) > 2 || size(self) == 2 && self >= '1G') && (size(self) < 2 || size(self) == 2 && self <= '2G') : self.endsWith('T') ? (size(self) > 2 || size(self) == 2 && self >= '1T') && (size(self) < 2 || size(self) == 2 && self <= '0T') : self.endsWith('P') ? (size(self) > 2 || size(self) == 2 && self >= '1P') && (size(self) < 2 || size(self) == 2 && self <= '0P') : (size(self) > 1 || size(self) == 1 && self >= '1') && (size(self) < 10 || size(self) == 10 && self <= '2147483647'))"
                  leader.replication.throttled.replicas:
                    description: >-
                      Replicas whose replication is throttled on the leader's side, as
                      partition:broker pairs, or `*`. Stored and shown; this engine does not act on it.
                    maxLength: 32767
                    type: string
                  local.retention.bytes:
                    description: "With tiered storage: bytes of a partition kept locally; -2 follows retention.bytes. Default: -2. Bytes, or with a unit: k, M, G, T, P, Ki, Mi, Gi, Ti, Pi. Stored and shown; this engine does not act on it."
                    maxLength: 24
                    minimum: -2.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: >-
                        allowed is a whole number from -2 to 9223372036854775807 (bytes), or one with a
                        unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                      rule: "type(self) == int || [self.endsWith('Ki') || self.endsWith('Mi') || self.endsWith('Gi') || self.endsWith('Ti') || self.endsWith('Pi') ? 2 : self.endsWith('k') || self.endsWith('M') || self.endsWith('G') || self.endsWith('T') || self.endsWith('P') ? 1 : 0].all(u, [self.startsWith('-') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('Ki') ? (size(self) < 18 || size(self) == 18 && self <= '9007199254740991Ki') : self.endsWith('Mi') ? (size(self) < 15 || size(self) == 15 && self <= '8796093022207Mi') : self.endsWith('Gi') ? (size(self) < 12 || size(self) == 12 && self <= '8589934591Gi') : self.endsWith('Ti') ? (size(self) < 9 || size(self) == 9 && self <= '8388607Ti') : self.endsWith('Pi') ? (size(self) < 6 || size(self) == 6 && self <= '8191Pi') : self.endsWith('k') ? (size(self) < 17 || size(self) == 17 && self <= '9223372036854775k') : self.endsWith('M') ? (size(self) < 14 || size(self) == 14 && self <= '9223372036854M') : self.endsWith('G') ? (size(self) < 11 || size(self) == 11 && self <= '9223372036G') : self.endsWith('T') ? (size(self) < 8 || size(self) == 8 && self <= '9223372T') : self.endsWith('P') ? (size(self) < 5 || size(self) == 5 && self <= '9223P') : self.startsWith('-') ? (size(self) < 2 || size(self) == 2 && self <= '-2') : (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                  local.retention.ms:
                    description: "With tiered storage: time that records stay local; -2 follows retention.ms. Default: -2. Milliseconds, or with a unit: ms, s, m, h, d, w. Stored and shown; this engine does not act on it."
                    maxLength: 24
                    minimum: -2.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: >-
                        allowed is a whole number from -2 to 9223372036854775807 (ms), or one with a
                        unit of ms, s, m, h, d, w, such as 36h
                      rule: "type(self) == int || [self.endsWith('ms') ? 2 : self.endsWith('s') || self.endsWith('m') || self.endsWith('h') || self.endsWith('d') || self.endsWith('w') ? 1 : 0].all(u, [self.startsWith('-') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('ms') ? (size(self) < 21 || size(self) == 21 && self <= '9223372036854775807ms') : self.endsWith('s') ? (size(self) < 17 || size(self) == 17 && self <= '9223372036854775s') : self.endsWith('m') ? (size(self) < 16 || size(self) == 16 && self <= '153722867280912m') : self.endsWith('h') ? (size(self) < 14 || size(self) == 14 && self <= '2562047788015h') : self.endsWith('d') ? (size(self) < 13 || size(self) == 13 && self <= '106751991167d') : self.endsWith('w') ? (size(self) < 12 || size(self) == 12 && self <= '15250284452w') : self.startsWith('-') ? (size(self) < 2 || size(self) == 2 && self <= '-2') : (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                  max.compaction.lag.ms:
                    description: "Longest time that a record stays out of compaction; also caps segment.ms of a compacted topic. Default: 9223372036854775807. Milliseconds, or with a unit: ms, s, m, h, d, w."
                    maxLength: 24
                    minimum: 1.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: >-
                        allowed is a whole number from 1 to 9223372036854775807 (ms), or one with a
                        unit of ms, s, m, h, d, w, such as 36h
                      rule: "type(self) == int || [self.endsWith('ms') ? 2 : self.endsWith('s') || self.endsWith('m') || self.endsWith('h') || self.endsWith('d') || self.endsWith('w') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('ms') ? (size(self) > 3 || size(self) == 3 && self >= '1ms') && (size(self) < 21 || size(self) == 21 && self <= '9223372036854775807ms') : self.endsWith('s') ? (size(self) > 2 || size(self) == 2 && self >= '1s') && (size(self) < 17 || size(self) == 17 && self <= '9223372036854775s') : self.endsWith('m') ? (size(self) > 2 || size(self) == 2 && self >= '1m') && (size(self) < 16 || size(self) == 16 && self <= '153722867280912m') : self.endsWith('h') ? (size(self) > 2 || size(self) == 2 && self >= '1h') && (size(self) < 14 || size(self) == 14 && self <= '2562047788015h') : self.endsWith('d') ? (size(self) > 2 || size(self) == 2 && self >= '1d') && (size(self) < 13 || size(self) == 13 && self <= '106751991167d') : self.endsWith('w') ? (size(self) > 2 || size(self) == 2 && self >= '1w') && (size(self) < 12 || size(self) == 12 && self <= '15250284452w') : (size(self) > 1 || size(self) == 1 && self >= '1') && (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                  max.decompressed.message.bytes:
                    description: "Largest size of a batch's records once decompressed. Default: 2147483639. Bytes, or with a unit: k, M, G, T, P, Ki, Mi, Gi, Ti, Pi."
                    maxLength: 24
                    maximum: 2147483647.0
                    minimum: 0.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: >-
                        allowed is a whole number from 0 to 2147483647 (bytes), or one with a unit of
                        k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                      rule: "type(self) == int || [self.endsWith('Ki') || self.endsWith('Mi') || self.endsWith('Gi') || self.endsWith('Ti') || self.endsWith('Pi') ? 2 : self.endsWith('k') || self.endsWith('M') || self.endsWith('G') || self.endsWith('T') || self.endsWith('P') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('Ki') ? (size(self) < 9 || size(self) == 9 && self <= '2097151Ki') : self.endsWith('Mi') ? (size(self) < 6 || size(self) == 6 && self <= '2047Mi') : self.endsWith('Gi') ? (size(self) < 3 || size(self) == 3 && self <= '1Gi') : self.endsWith('Ti') ? (size(self) < 3 || size(self) == 3 && self <= '0Ti') : self.endsWith('Pi') ? (size(self) < 3 || size(self) == 3 && self <= '0Pi') : self.endsWith('k') ? (size(self) < 8 || size(self) == 8 && self <= '2147483k') : self.endsWith('M') ? (size(self) < 5 || size(self) == 5 && self <= '2147M') : self.endsWith('G') ? (size(self) < 2 || size(self) == 2 && self <= '2G') : self.endsWith('T') ? (size(self) < 2 || size(self) == 2 && self <= '0T') : self.endsWith('P') ? (size(self) < 2 || size(self) == 2 && self <= '0P') : (size(self) < 10 || size(self) == 10 && self <= '2147483647'))"
                  max.message.bytes:
                    description: "Largest batch, after compression, with its header. Default: 1048588. Bytes, or with a unit: k, M, G, T, P, Ki, Mi, Gi, Ti, Pi."
                    maxLength: 24
                    maximum: 2147483647.0
                    minimum: 0.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: >-
                        allowed is a whole number from 0 to 2147483647 (bytes), or one with a unit of
                        k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                      rule: "type(self) == int || [self.endsWith('Ki') || self.endsWith('Mi') || self.endsWith('Gi') || self.endsWith('Ti') || self.endsWith('Pi') ? 2 : self.endsWith('k') || self.endsWith('M') || self.endsWith('G') || self.endsWith('T') || self.endsWith('P') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('Ki') ? (size(self) < 9 || size(self) == 9 && self <= '2097151Ki') : self.endsWith('Mi') ? (size(self) < 6 || size(self) == 6 && self <= '2047Mi') : self.endsWith('Gi') ? (size(self) < 3 || size(self) == 3 && self <= '1Gi') : self.endsWith('Ti') ? (size(self) < 3 || size(self) == 3 && self <= '0Ti') : self.endsWith('Pi') ? (size(self) < 3 || size(self) == 3 && self <= '0Pi') : self.endsWith('k') ? (size(self) < 8 || size(self) == 8 && self <= '2147483k') : self.endsWith('M') ? (size(self) < 5 || size(self) == 5 && self <= '2147M') : self.endsWith('G') ? (size(self) < 2 || size(self) == 2 && self <= '2G') : self.endsWith('T') ? (size(self) < 2 || size(self) == 2 && self <= '0T') : self.endsWith('P') ? (size(self) < 2 || size(self) == 2 && self <= '0P') : (size(self) < 10 || size(self) == 10 && self <= '2147483647'))"
                  message.timestamp.after.max.ms:
                    description: "How far a record's timestamp may lie ahead of the engine's clock. Default: 3600000 (1h). Milliseconds, or with a unit: ms, s, m, h, d, w."
                    maxLength: 24
                    minimum: 0.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: >-
                        allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a
                        unit of ms, s, m, h, d, w, such as 36h
                      rule: "type(self) == int || [self.endsWith('ms') ? 2 : self.endsWith('s') || self.endsWith('m') || self.endsWith('h') || self.endsWith('d') || self.endsWith('w') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('ms') ? (size(self) < 21 || size(self) == 21 && self <= '9223372036854775807ms') : self.endsWith('s') ? (size(self) < 17 || size(self) == 17 && self <= '9223372036854775s') : self.endsWith('m') ? (size(self) < 16 || size(self) == 16 && self <= '153722867280912m') : self.endsWith('h') ? (size(self) < 14 || size(self) == 14 && self <= '2562047788015h') : self.endsWith('d') ? (size(self) < 13 || size(self) == 13 && self <= '106751991167d') : self.endsWith('w') ? (size(self) < 12 || size(self) == 12 && self <= '15250284452w') : (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                  message.timestamp.before.max.ms:
                    description: "How far a record's timestamp may lie behind the engine's clock. Default: 9223372036854775807. Milliseconds, or with a unit: ms, s, m, h, d, w."
                    maxLength: 24
                    minimum: 0.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: >-
                        allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a
                        unit of ms, s, m, h, d, w, such as 36h
                      rule: "type(self) == int || [self.endsWith('ms') ? 2 : self.endsWith('s') || self.endsWith('m') || self.endsWith('h') || self.endsWith('d') || self.endsWith('w') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('ms') ? (size(self) < 21 || size(self) == 21 && self <= '9223372036854775807ms') : self.endsWith('s') ? (size(self) < 17 || size(self) == 17 && self <= '9223372036854775s') : self.endsWith('m') ? (size(self) < 16 || size(self) == 16 && self <= '153722867280912m') : self.endsWith('h') ? (size(self) < 14 || size(self) == 14 && self <= '2562047788015h') : self.endsWith('d') ? (size(self) < 13 || size(self) == 13 && self <= '106751991167d') : self.endsWith('w') ? (size(self) < 12 || size(self) == 12 && self <= '15250284452w') : (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                  message.timestamp.type:
                    description: "Whose clock stamps a record: the producer's (CreateTime) or the engine's (LogAppendTime). Default: CreateTime."
                    enum:
                    - CreateTime
                    - LogAppendTime
                    type: string
                  min.cleanable.dirty.ratio:
                    description: "Part of a log that must be dirty before compaction cleans it. Default: 0.5. Stored and shown; this engine does not act on it."
                    maxLength: 24
                    maximum: 1.0
                    minimum: 0.0
                    x-kubernetes-preserve-unknown-fields: true
                  min.compaction.lag.ms:
                    description: "Shortest time that a record stays out of compaction. Default: 0. Milliseconds, or with a unit: ms, s, m, h, d, w. Stored and shown; this engine does not act on it."
                    maxLength: 24
                    minimum: 0.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: >-
                        allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a
                        unit of ms, s, m, h, d, w, such as 36h
                      rule: "type(self) == int || [self.endsWith('ms') ? 2 : self.endsWith('s') || self.endsWith('m') || self.endsWith('h') || self.endsWith('d') || self.endsWith('w') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('ms') ? (size(self) < 21 || size(self) == 21 && self <= '9223372036854775807ms') : self.endsWith('s') ? (size(self) < 17 || size(self) == 17 && self <= '9223372036854775s') : self.endsWith('m') ? (size(self) < 16 || size(self) == 16 && self <= '153722867280912m') : self.endsWith('h') ? (size(self) < 14 || size(self) == 14 && self <= '2562047788015h') : self.endsWith('d') ? (size(self) < 13 || size(self) == 13 && self <= '106751991167d') : self.endsWith('w') ? (size(self) < 12 || size(self) == 12 && self <= '15250284452w') : (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                  min.insync.replicas:
                    description: "Replicas that must have a record before acks=all succeeds. Default: 1. Stored and shown; this engine does not act on it."
                    maxLength: 24
                    maximum: 2147483647.0
                    minimum: 1.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from 1 to 2147483647
                      rule: >-
                        type(self) == int || [0].all(u, [0].all(n, n * u == 0 && size(self) > n + u &&
                        (size(self) == n + u + 1 || self.charAt(n) != '0') &&
                        [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u ||
                        self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && ((size(self) > 1 || size(self) ==
                        1 && self >= '1') && (size(self) < 10 || size(self) == 10 && self <=
                        '2147483647'))
                  preallocate:
                    description: "Whether a segment's file gets its full size when it is created. Default: false."
                    enum:
                    - true
                    - false
                    - "true"
                    - "false"
                    x-kubernetes-preserve-unknown-fields: true
                  remote.copy.lag.bytes:
                    description: "With tiered storage: bytes that stay local before they are copied; -1 follows local.retention.bytes. Default: -1. Bytes, or with a unit: k, M, G, T, P, Ki, Mi, Gi, Ti, Pi. Stored and shown; this engine does not act on it."
                    maxLength: 24
                    minimum: -1.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: >-
                        allowed is a whole number from -1 to 9223372036854775807 (bytes), or one with a
                        unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                      rule: "type(self) == int || [self.endsWith('Ki') || self.endsWith('Mi') || self.endsWith('Gi') || self.endsWith('Ti') || self.endsWith('Pi') ? 2 : self.endsWith('k') || self.endsWith('M') || self.endsWith('G') || self.endsWith('T') || self.endsWith('P') ? 1 : 0].all(u, [self.startsWith('-') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('Ki') ? (size(self) < 18 || size(self) == 18 && self <= '9007199254740991Ki') : self.endsWith('Mi') ? (size(self) < 15 || size(self) == 15 && self <= '8796093022207Mi') : self.endsWith('Gi') ? (size(self) < 12 || size(self) == 12 && self <= '8589934591Gi') : self.endsWith('Ti') ? (size(self) < 9 || size(self) == 9 && self <= '8388607Ti') : self.endsWith('Pi') ? (size(self) < 6 || size(self) == 6 && self <= '8191Pi') : self.endsWith('k') ? (size(self) < 17 || size(self) == 17 && self <= '9223372036854775k') : self.endsWith('M') ? (size(self) < 14 || size(self) == 14 && self <= '9223372036854M') : self.endsWith('G') ? (size(self) < 11 || size(self) == 11 && self <= '9223372036G') : self.endsWith('T') ? (size(self) < 8 || size(self) == 8 && self <= '9223372T') : self.endsWith('P') ? (size(self) < 5 || size(self) == 5 && self <= '9223P') : self.startsWith('-') ? (size(self) < 2 || size(self) == 2 && self <= '-1') : (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                  remote.copy.lag.ms:
                    description: "With tiered storage: time before a closed segment is copied; -1 follows local.retention.ms. Default: 0. Milliseconds, or with a unit: ms, s, m, h, d, w. Stored and shown; this engine does not act on it."
                    maxLength: 24
                    minimum: -1.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: >-
                        allowed is a whole number from -1 to 9223372036854775807 (ms), or one with a
                        unit of ms, s, m, h, d, w, such as 36h
                      rule: "type(self) == int || [self.endsWith('ms') ? 2 : self.endsWith('s') || self.endsWith('m') || self.endsWith('h') || self.endsWith('d') || self.endsWith('w') ? 1 : 0].all(u, [self.startsWith('-') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('ms') ? (size(self) < 21 || size(self) == 21 && self <= '9223372036854775807ms') : self.endsWith('s') ? (size(self) < 17 || size(self) == 17 && self <= '9223372036854775s') : self.endsWith('m') ? (size(self) < 16 || size(self) == 16 && self <= '153722867280912m') : self.endsWith('h') ? (size(self) < 14 || size(self) == 14 && self <= '2562047788015h') : self.endsWith('d') ? (size(self) < 13 || size(self) == 13 && self <= '106751991167d') : self.endsWith('w') ? (size(self) < 12 || size(self) == 12 && self <= '15250284452w') : self.startsWith('-') ? (size(self) < 2 || size(self) == 2 && self <= '-1') : (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                  remote.log.copy.disable:
                    description: "With tiered storage: copy no further segments. Default: false. Stored and shown; this engine does not act on it."
                    enum:
                    - true
                    - false
                    - "true"
                    - "false"
                    x-kubernetes-preserve-unknown-fields: true
                  remote.log.delete.on.disable:
                    description: "With tiered storage: delete the remote data when tiering is switched off. Default: false. Stored and shown; this engine does not act on it."
                    enum:
                    - true
                    - false
                    - "true"
                    - "false"
                    x-kubernetes-preserve-unknown-fields: true
                  remote.storage.enable:
                    description: "Tiered storage; not available here, only false is accepted. Default: false. Stored and shown; this engine does not act on it."
                    enum:
                    - false
                    - "false"
                    x-kubernetes-preserve-unknown-fields: true
                  retention.bytes:
                    description: "Size limit of each partition: the oldest segments are deleted while at least this much remains; -1 is no limit. The active segment comes on top. Default: -1. Bytes, or with a unit: k, M, G, T, P, Ki, Mi, Gi, Ti, Pi."
                    maxLength: 24
                    minimum: -1.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: >-
                        allowed is a whole number from -1 to 9223372036854775807 (bytes), or one with a
                        unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                      rule: "type(self) == int || [self.endsWith('Ki') || self.endsWith('Mi') || self.endsWith('Gi') || self.endsWith('Ti') || self.endsWith('Pi') ? 2 : self.endsWith('k') || self.endsWith('M') || self.endsWith('G') || self.endsWith('T') || self.endsWith('P') ? 1 : 0].all(u, [self.startsWith('-') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('Ki') ? (size(self) < 18 || size(self) == 18 && self <= '9007199254740991Ki') : self.endsWith('Mi') ? (size(self) < 15 || size(self) == 15 && self <= '8796093022207Mi') : self.endsWith('Gi') ? (size(self) < 12 || size(self) == 12 && self <= '8589934591Gi') : self.endsWith('Ti') ? (size(self) < 9 || size(self) == 9 && self <= '8388607Ti') : self.endsWith('Pi') ? (size(self) < 6 || size(self) == 6 && self <= '8191Pi') : self.endsWith('k') ? (size(self) < 17 || size(self) == 17 && self <= '9223372036854775k') : self.endsWith('M') ? (size(self) < 14 || size(self) == 14 && self <= '9223372036854M') : self.endsWith('G') ? (size(self) < 11 || size(self) == 11 && self <= '9223372036G') : self.endsWith('T') ? (size(self) < 8 || size(self) == 8 && self <= '9223372T') : self.endsWith('P') ? (size(self) < 5 || size(self) == 5 && self <= '9223P') : self.startsWith('-') ? (size(self) < 2 || size(self) == 2 && self <= '-1') : (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                  retention.ms:
                    description: "Age limit: a segment is deleted when its newest record is older than this; -1 is no limit. Default: 604800000 (7d). Milliseconds, or with a unit: ms, s, m, h, d, w."
                    maxLength: 24
                    minimum: -1.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: >-
                        allowed is a whole number from -1 to 9223372036854775807 (ms), or one with a
                        unit of ms, s, m, h, d, w, such as 36h
                      rule: "type(self) == int || [self.endsWith('ms') ? 2 : self.endsWith('s') || self.endsWith('m') || self.endsWith('h') || self.endsWith('d') || self.endsWith('w') ? 1 : 0].all(u, [self.startsWith('-') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('ms') ? (size(self) < 21 || size(self) == 21 && self <= '9223372036854775807ms') : self.endsWith('s') ? (size(self) < 17 || size(self) == 17 && self <= '9223372036854775s') : self.endsWith('m') ? (size(self) < 16 || size(self) == 16 && self <= '153722867280912m') : self.endsWith('h') ? (size(self) < 14 || size(self) == 14 && self <= '2562047788015h') : self.endsWith('d') ? (size(self) < 13 || size(self) == 13 && self <= '106751991167d') : self.endsWith('w') ? (size(self) < 12 || size(self) == 12 && self <= '15250284452w') : self.startsWith('-') ? (size(self) < 2 || size(self) == 2 && self <= '-1') : (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                  segment.bytes:
                    description: "Size at which a segment is closed and the next one begins; retention deletes whole segments. Default: 1073741824 (1Gi). Bytes, or with a unit: k, M, G, T, P, Ki, Mi, Gi, Ti, Pi."
                    maxLength: 24
                    maximum: 2147483647.0
                    minimum: 1048576.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: >-
                        allowed is a whole number from 1048576 to 2147483647 (bytes), or one with a
                        unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                      rule: "type(self) == int || [self.endsWith('Ki') || self.endsWith('Mi') || self.endsWith('Gi') || self.endsWith('Ti') || self.endsWith('Pi') ? 2 : self.endsWith('k') || self.endsWith('M') || self.endsWith('G') || self.endsWith('T') || self.endsWith('P') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('Ki') ? (size(self) > 6 || size(self) == 6 && self >= '1024Ki') && (size(self) < 9 || size(self) == 9 && self <= '2097151Ki') : self.endsWith('Mi') ? (size(self) > 3 || size(self) == 3 && self >= '1Mi') && (size(self) < 6 || size(self) == 6 && self <= '2047Mi') : self.endsWith('Gi') ? (size(self) > 3 || size(self) == 3 && self >= '1Gi') && (size(self) < 3 || size(self) == 3 && self <= '1Gi') : self.endsWith('Ti') ? (size(self) > 3 || size(self) == 3 && self >= '1Ti') && (size(self) < 3 || size(self) == 3 && self <= '0Ti') : self.endsWith('Pi') ? (size(self) > 3 || size(self) == 3 && self >= '1Pi') && (size(self) < 3 || size(self) == 3 && self <= '0Pi') : self.endsWith('k') ? (size(self) > 5 || size(self) == 5 && self >= '1049k') && (size(self) < 8 || size(self) == 8 && self <= '2147483k') : self.endsWith('M') ? (size(self) > 2 || size(self) == 2 && self >= '2M') && (size(self) < 5 || size(self) == 5 && self <= '2147M') : self.endsWith('G') ? (size(self) > 2 || size(self) == 2 && self >= '1G') && (size(self) < 2 || size(self) == 2 && self <= '2G') : self.endsWith('T') ? (size(self) > 2 || size(self) == 2 && self >= '1T') && (size(self) < 2 || size(self) == 2 && self <= '0T') : self.endsWith('P') ? (size(self) > 2 || size(self) == 2 && self >= '1P') && (size(self) < 2 || size(self) == 2 && self <= '0P') : (size(self) > 7 || size(self) == 7 && self >= '1048576') && (size(self) < 10 || size(self) == 10 && self <= '2147483647'))"
                  segment.index.bytes:
                    description: "Largest size of a segment's index; a full index closes the segment. Default: 10485760 (10Mi). Bytes, or with a unit: k, M, G, T, P, Ki, Mi, Gi, Ti, Pi."
                    maxLength: 24
                    maximum: 2147483647.0
                    minimum: 12.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: >-
                        allowed is a whole number from 12 to 2147483647 (bytes), or one with a unit of
                        k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                      rule: "type(self) == int || [self.endsWith('Ki') || self.endsWith('Mi') || self.endsWith('Gi') || self.endsWith('Ti') || self.endsWith('Pi') ? 2 : self.endsWith('k') || self.endsWith('M') || self.endsWith('G') || self.endsWith('T') || self.endsWith('P') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('Ki') ? (size(self) > 3 || size(self) == 3 && self >= '1Ki') && (size(self) < 9 || size(self) == 9 && self <= '2097151Ki') : self.endsWith('Mi') ? (size(self) > 3 || size(self) == 3 && self >= '1Mi') && (size(self) < 6 || size(self) == 6 && self <= '2047Mi') : self.endsWith('Gi') ? (size(self) > 3 || size(self) == 3 && self >= '1Gi') && (size(self) < 3 || size(self) == 3 && self <= '1Gi') : self.endsWith('Ti') ? (size(self) > 3 || size(self) == 3 && self >= '1Ti') && (size(self) < 3 || size(self) == 3 && self <= '0Ti') : self.endsWith('Pi') ? (size(self) > 3 || size(self) == 3 && self >= '1Pi') && (size(self) < 3 || size(self) == 3 && self <= '0Pi') : self.endsWith('k') ? (size(self) > 2 || size(self) == 2 && self >= '1k') && (size(self) < 8 || size(self) == 8 && self <= '2147483k') : self.endsWith('M') ? (size(self) > 2 || size(self) == 2 && self >= '1M') && (size(self) < 5 || size(self) == 5 && self <= '2147M') : self.endsWith('G') ? (size(self) > 2 || size(self) == 2 && self >= '1G') && (size(self) < 2 || size(self) == 2 && self <= '2G') : self.endsWith('T') ? (size(self) > 2 || size(self) == 2 && self >= '1T') && (size(self) < 2 || size(self) == 2 && self <= '0T') : self.endsWith('P') ? (size(self) > 2 || size(self) == 2 && self >= '1P') && (size(self) < 2 || size(self) == 2 && self <= '0P') : (size(self) > 2 || size(self) == 2 && self >= '12') && (size(self) < 10 || size(self) == 10 && self <= '2147483647'))"
                  segment.jitter.ms:
                    description: "Largest random time taken off segment.ms, so that segments do not close all at once. Default: 0. Milliseconds, or with a unit: ms, s, m, h, d, w."
                    maxLength: 24
                    minimum: 0.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: >-
                        allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a
                        unit of ms, s, m, h, d, w, such as 36h
                      rule: "type(self) == int || [self.endsWith('ms') ? 2 : self.endsWith('s') || self.endsWith('m') || self.endsWith('h') || self.endsWith('d') || self.endsWith('w') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('ms') ? (size(self) < 21 || size(self) == 21 && self <= '9223372036854775807ms') : self.endsWith('s') ? (size(self) < 17 || size(self) == 17 && self <= '9223372036854775s') : self.endsWith('m') ? (size(self) < 16 || size(self) == 16 && self <= '153722867280912m') : self.endsWith('h') ? (size(self) < 14 || size(self) == 14 && self <= '2562047788015h') : self.endsWith('d') ? (size(self) < 13 || size(self) == 13 && self <= '106751991167d') : self.endsWith('w') ? (size(self) < 12 || size(self) == 12 && self <= '15250284452w') : (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                  segment.ms:
                    description: "Age at which a segment is closed even if it is not full, so that it can expire. Default: 604800000 (7d). Milliseconds, or with a unit: ms, s, m, h, d, w."
                    maxLength: 24
                    minimum: 1.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: >-
                        allowed is a whole number from 1 to 9223372036854775807 (ms), or one with a
                        unit of ms, s, m, h, d, w, such as 36h
                      rule: "type(self) == int || [self.endsWith('ms') ? 2 : self.endsWith('s') || self.endsWith('m') || self.endsWith('h') || self.endsWith('d') || self.endsWith('w') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('ms') ? (size(self) > 3 || size(self) == 3 && self >= '1ms') && (size(self) < 21 || size(self) == 21 && self <= '9223372036854775807ms') : self.endsWith('s') ? (size(self) > 2 || size(self) == 2 && self >= '1s') && (size(self) < 17 || size(self) == 17 && self <= '9223372036854775s') : self.endsWith('m') ? (size(self) > 2 || size(self) == 2 && self >= '1m') && (size(self) < 16 || size(self) == 16 && self <= '153722867280912m') : self.endsWith('h') ? (size(self) > 2 || size(self) == 2 && self >= '1h') && (size(self) < 14 || size(self) == 14 && self <= '2562047788015h') : self.endsWith('d') ? (size(self) > 2 || size(self) == 2 && self >= '1d') && (size(self) < 13 || size(self) == 13 && self <= '106751991167d') : self.endsWith('w') ? (size(self) > 2 || size(self) == 2 && self >= '1w') && (size(self) < 12 || size(self) == 12 && self <= '15250284452w') : (size(self) > 1 || size(self) == 1 && self >= '1') && (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                  tidemark.ignore.timestamps.ahead.ms:
                    description: "Not Kafka's: timestamps further ahead of the engine's clock than this no longer keep a segment from expiring; its other timestamps count, or its file's modification time. What was at most an hour ahead when it was written always counts. Left out or -1, all count, as in Kafka. Milliseconds, or with a unit: ms, s, m, h, d, w."
                    maxLength: 24
                    minimum: -1.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: >-
                        allowed is a whole number from -1 to 9223372036854775807 (ms), or one with a
                        unit of ms, s, m, h, d, w, such as 36h
                      rule: "type(self) == int || [self.endsWith('ms') ? 2 : self.endsWith('s') || self.endsWith('m') || self.endsWith('h') || self.endsWith('d') || self.endsWith('w') ? 1 : 0].all(u, [self.startsWith('-') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('ms') ? (size(self) < 21 || size(self) == 21 && self <= '9223372036854775807ms') : self.endsWith('s') ? (size(self) < 17 || size(self) == 17 && self <= '9223372036854775s') : self.endsWith('m') ? (size(self) < 16 || size(self) == 16 && self <= '153722867280912m') : self.endsWith('h') ? (size(self) < 14 || size(self) == 14 && self <= '2562047788015h') : self.endsWith('d') ? (size(self) < 13 || size(self) == 13 && self <= '106751991167d') : self.endsWith('w') ? (size(self) < 12 || size(self) == 12 && self <= '15250284452w') : self.startsWith('-') ? (size(self) < 2 || size(self) == 2 && self <= '-1') : (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                  unclean.leader.election.enable:
                    description: "Whether an out-of-sync replica may become leader. Default: false. Stored and shown; this engine does not act on it."
                    enum:
                    - true
                    - false
                    - "true"
                    - "false"
                    x-kubernetes-preserve-unknown-fields: true
                type: object
                x-kubernetes-preserve-unknown-fields: true
              deletionPolicy:
                description: What becomes of the data when the resource is deleted.
                enum:
                - Retain
                - Delete
                nullable: true
                type: string
              partitionConfig:
                description: Settings of single partitions, over those of the topic.
                items:
                  properties:
                    config:
                      description: Settings of the partition; the same keys as in spec.config.
                      properties:
                        cleanup.policy:
                          enum:
                          - ""
                          - compact
                          - delete
                          - compact,delete
                          - delete,compact
                          type: string
                        compression.gzip.level:
                          enum:
                          - -1
                          - 1
                          - 2
                          - 3
                          - 4
                          - 5
                          - 6
                          - 7
                          - 8
                          - 9
                          - "-1"
                          - "1"
                          - "2"
                          - "3"
                          - "4"
                          - "5"
                          - "6"
                          - "7"
                          - "8"
                          - "9"
                          x-kubernetes-int-or-string: true
                        compression.lz4.level:
                          maxLength: 24
                          maximum: 17.0
                          minimum: 1.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: allowed is a whole number from 1 to 17
                            rule: >-
                              type(self) == int || [0].all(u, [0].all(n, n * u == 0 && size(self) > n + u &&
                              (size(self) == n + u + 1 || self.charAt(n) != '0') &&
                              [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u ||
                              self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && ((size(self) > 1 || size(self) ==
                              1 && self >= '1') && (size(self) < 2 || size(self) == 2 && self <= '17'))
                        compression.type:
                          enum:
                          - uncompressed
                          - zstd
                          - lz4
                          - snappy
                          - gzip
                          - producer
                          type: string
                        compression.zstd.level:
                          maxLength: 24
                          maximum: 22.0
                          minimum: -131072.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: allowed is a whole number from -131072 to 22
                            rule: "type(self) == int || [0].all(u, [self.startsWith('-') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.startsWith('-') ? (size(self) < 7 || size(self) == 7 && self <= '-131072') : (size(self) < 2 || size(self) == 2 && self <= '22'))"
                        delete.retention.ms:
                          maxLength: 24
                          minimum: 0.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: >-
                              allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a
                              unit of ms, s, m, h, d, w, such as 36h
                            rule: "type(self) == int || [self.endsWith('ms') ? 2 : self.endsWith('s') || self.endsWith('m') || self.endsWith('h') || self.endsWith('d') || self.endsWith('w') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('ms') ? (size(self) < 21 || size(self) == 21 && self <= '9223372036854775807ms') : self.endsWith('s') ? (size(self) < 17 || size(self) == 17 && self <= '9223372036854775s') : self.endsWith('m') ? (size(self) < 16 || size(self) == 16 && self <= '153722867280912m') : self.endsWith('h') ? (size(self) < 14 || size(self) == 14 && self <= '2562047788015h') : self.endsWith('d') ? (size(self) < 13 || size(self) == 13 && self <= '106751991167d') : self.endsWith('w') ? (size(self) < 12 || size(self) == 12 && self <= '15250284452w') : (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                        errors.deadletterqueue.group.enable:
                          enum:
                          - true
                          - false
                          - "true"
                          - "false"
                          x-kubernetes-preserve-unknown-fields: true
                        file.delete.delay.ms:
                          maxLength: 24
                          minimum: 0.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: >-
                              allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a
                              unit of ms, s, m, h, d, w, such as 36h
                            rule: "type(self) == int || [self.endsWith('ms') ? 2 : self.endsWith('s') || self.endsWith('m') || self.endsWith('h') || self.endsWith('d') || self.endsWith('w') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('ms') ? (size(self) < 21 || size(self) == 21 && self <= '9223372036854775807ms') : self.endsWith('s') ? (size(self) < 17 || size(self) == 17 && self <= '9223372036854775s') : self.endsWith('m') ? (size(self) < 16 || size(self) == 16 && self <= '153722867280912m') : self.endsWith('h') ? (size(self) < 14 || size(self) == 14 && self <= '2562047788015h') : self.endsWith('d') ? (size(self) < 13 || size(self) == 13 && self <= '106751991167d') : self.endsWith('w') ? (size(self) < 12 || size(self) == 12 && self <= '15250284452w') : (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                        flush.messages:
                          maxLength: 24
                          minimum: 1.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: allowed is a whole number from 1 to 9223372036854775807 (records)
                            rule: >-
                              type(self) == int || [0].all(u, [0].all(n, n * u == 0 && size(self) > n + u &&
                              (size(self) == n + u + 1 || self.charAt(n) != '0') &&
                              [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u ||
                              self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && ((size(self) > 1 || size(self) ==
                              1 && self >= '1') && (size(self) < 19 || size(self) == 19 && self <=
                              '9223372036854775807'))
                        flush.ms:
                          maxLength: 24
                          minimum: 0.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: >-
                              allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a
                              unit of ms, s, m, h, d, w, such as 36h
                            rule: "type(self) == int || [self.endsWith('ms') ? 2 : self.endsWith('s') || self.endsWith('m') || self.endsWith('h') || self.endsWith('d') || self.endsWith('w') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('ms') ? (size(self) < 21 || size(self) == 21 && self <= '9223372036854775807ms') : self.endsWith('s') ? (size(self) < 17 || size(self) == 17 && self <= '9223372036854775s') : self.endsWith('m') ? (size(self) < 16 || size(self) == 16 && self <= '153722867280912m') : self.endsWith('h') ? (size(self) < 14 || size(self) == 14 && self <= '2562047788015h') : self.endsWith('d') ? (size(self) < 13 || size(self) == 13 && self <= '106751991167d') : self.endsWith('w') ? (size(self) < 12 || size(self) == 12 && self <= '15250284452w') : (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                        follower.replication.throttled.replicas:
                          maxLength: 32767
                          type: string
                        index.interval.bytes:
                          maxLength: 24
                          maximum: 2147483647.0
                          minimum: 0.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: >-
                              allowed is a whole number from 0 to 2147483647 (bytes), or one with a unit of
                              k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                            rule: "type(self) == int || [self.endsWith('Ki') || self.endsWith('Mi') || self.endsWith('Gi') || self.endsWith('Ti') || self.endsWith('Pi') ? 2 : self.endsWith('k') || self.endsWith('M') || self.endsWith('G') || self.endsWith('T') || self.endsWith('P') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('Ki') ? (size(self) < 9 || size(self) == 9 && self <= '2097151Ki') : self.endsWith('Mi') ? (size(self) < 6 || size(self) == 6 && self <= '2047Mi') : self.endsWith('Gi') ? (size(self) < 3 || size(self) == 3 && self <= '1Gi') : self.endsWith('Ti') ? (size(self) < 3 || size(self) == 3 && self <= '0Ti') : self.endsWith('Pi') ? (size(self) < 3 || size(self) == 3 && self <= '0Pi') : self.endsWith('k') ? (size(self) < 8 || size(self) == 8 && self <= '2147483k') : self.endsWith('M') ? (size(self) < 5 || size(self) == 5 && self <= '2147M') : self.endsWith('G') ? (size(self) < 2 || size(self) == 2 && self <= '2G') : self.endsWith('T') ? (size(self) < 2 || size(self) == 2 && self <= '0T') : self.endsWith('P') ? (size(self) < 2 || size(self) == 2 && self <= '0P') : (size(self) < 10 || size(self) == 10 && self <= '2147483647'))"
                        internal.segment.bytes:
                          maxLength: 24
                          maximum: 2147483647.0
                          minimum: 1.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: >-
                              allowed is a whole number from 1 to 2147483647 (bytes), or one with a unit of
                              k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                            rule: "type(self) == int || [self.endsWith('Ki') || self.endsWith('Mi') || self.endsWith('Gi') || self.endsWith('Ti') || self.endsWith('Pi') ? 2 : self.endsWith('k') || self.endsWith('M') || self.endsWith('G') || self.endsWith('T') || self.endsWith('P') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('Ki') ? (size(self) > 3 || size(self) == 3 && self >= '1Ki') && (size(self) < 9 || size(self) == 9 && self <= '2097151Ki') : self.endsWith('Mi') ? (size(self) > 3 || size(self) == 3 && self >= '1Mi') && (size(self) < 6 || size(self) == 6 && self <= '2047Mi') : self.endsWith('Gi') ? (size(self) > 3 || size(self) == 3 && self >= '1Gi') && (size(self) < 3 || size(self) == 3 && self <= '1Gi') : self.endsWith('Ti') ? (size(self) > 3 || size(self) == 3 && self >= '1Ti') && (size(self) < 3 || size(self) == 3 && self <= '0Ti') : self.endsWith('Pi') ? (size(self) > 3 || size(self) == 3 && self >= '1Pi') && (size(self) < 3 || size(self) == 3 && self <= '0Pi') : self.endsWith('k') ? (size(self) > 2 || size(self) == 2 && self >= '1k') && (size(self) < 8 || size(self) == 8 && self <= '2147483k') : self.endsWith('M') ? (size(self) > 2 || size(self) == 2 && self >= '1M') && (size(self) < 5 || size(self) == 5 && self <= '2147M') : self.endsWith('G') ? (size(self) > 2 || size(self) == 2 && self >= '1G') && (size(self) < 2 || size(self) == 2 && self <= '2G') : self.endsWith('T') ? (size(self) > 2 || size(self) == 2 && self >= '1T') && (size(self) < 2 || size(self) == 2 && self <= '0T') : self.endsWith('P') ? (size(self) > 2 || size(self) == 2 && self >= '1P') && (size(self) < 2 || size(self) == 2 && self <= '0P') : (size(self) > 1 || size(self) == 1 && self >= '1') && (size(self) < 10 || size(self) == 10 && self <= '2147483647'))"
                        leader.replication.throttled.replicas:
                          maxLength: 32767
                          type: string
                        local.retention.bytes:
                          maxLength: 24
                          minimum: -2.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: >-
                              allowed is a whole number from -2 to 9223372036854775807 (bytes), or one with a
                              unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                            rule: "type(self) == int || [self.endsWith('Ki') || self.endsWith('Mi') || self.endsWith('Gi') || self.endsWith('Ti') || self.endsWith('Pi') ? 2 : self.endsWith('k') || self.endsWith('M') || self.endsWith('G') || self.endsWith('T') || self.endsWith('P') ? 1 : 0].all(u, [self.startsWith('-') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('Ki') ? (size(self) < 18 || size(self) == 18 && self <= '9007199254740991Ki') : self.endsWith('Mi') ? (size(self) < 15 || size(self) == 15 && self <= '8796093022207Mi') : self.endsWith('Gi') ? (size(self) < 12 || size(self) == 12 && self <= '8589934591Gi') : self.endsWith('Ti') ? (size(self) < 9 || size(self) == 9 && self <= '8388607Ti') : self.endsWith('Pi') ? (size(self) < 6 || size(self) == 6 && self <= '8191Pi') : self.endsWith('k') ? (size(self) < 17 || size(self) == 17 && self <= '9223372036854775k') : self.endsWith('M') ? (size(self) < 14 || size(self) == 14 && self <= '9223372036854M') : self.endsWith('G') ? (size(self) < 11 || size(self) == 11 && self <= '9223372036G') : self.endsWith('T') ? (size(self) < 8 || size(self) == 8 && self <= '9223372T') : self.endsWith('P') ? (size(self) < 5 || size(self) == 5 && self <= '9223P') : self.startsWith('-') ? (size(self) < 2 || size(self) == 2 && self <= '-2') : (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                        local.retention.ms:
                          maxLength: 24
                          minimum: -2.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: >-
                              allowed is a whole number from -2 to 9223372036854775807 (ms), or one with a
                              unit of ms, s, m, h, d, w, such as 36h
                            rule: "type(self) == int || [self.endsWith('ms') ? 2 : self.endsWith('s') || self.endsWith('m') || self.endsWith('h') || self.endsWith('d') || self.endsWith('w') ? 1 : 0].all(u, [self.startsWith('-') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('ms') ? (size(self) < 21 || size(self) == 21 && self <= '9223372036854775807ms') : self.endsWith('s') ? (size(self) < 17 || size(self) == 17 && self <= '9223372036854775s') : self.endsWith('m') ? (size(self) < 16 || size(self) == 16 && self <= '153722867280912m') : self.endsWith('h') ? (size(self) < 14 || size(self) == 14 && self <= '2562047788015h') : self.endsWith('d') ? (size(self) < 13 || size(self) == 13 && self <= '106751991167d') : self.endsWith('w') ? (size(self) < 12 || size(self) == 12 && self <= '15250284452w') : self.startsWith('-') ? (size(self) < 2 || size(self) == 2 && self <= '-2') : (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                        max.compaction.lag.ms:
                          maxLength: 24
                          minimum: 1.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: >-
                              allowed is a whole number from 1 to 9223372036854775807 (ms), or one with a
                              unit of ms, s, m, h, d, w, such as 36h
                            rule: "type(self) == int || [self.endsWith('ms') ? 2 : self.endsWith('s') || self.endsWith('m') || self.endsWith('h') || self.endsWith('d') || self.endsWith('w') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('ms') ? (size(self) > 3 || size(self) == 3 && self >= '1ms') && (size(self) < 21 || size(self) == 21 && self <= '9223372036854775807ms') : self.endsWith('s') ? (size(self) > 2 || size(self) == 2 && self >= '1s') && (size(self) < 17 || size(self) == 17 && self <= '9223372036854775s') : self.endsWith('m') ? (size(self) > 2 || size(self) == 2 && self >= '1m') && (size(self) < 16 || size(self) == 16 && self <= '153722867280912m') : self.endsWith('h') ? (size(self) > 2 || size(self) == 2 && self >= '1h') && (size(self) < 14 || size(self) == 14 && self <= '2562047788015h') : self.endsWith('d') ? (size(self) > 2 || size(self) == 2 && self >= '1d') && (size(self) < 13 || size(self) == 13 && self <= '106751991167d') : self.endsWith('w') ? (size(self) > 2 || size(self) == 2 && self >= '1w') && (size(self) < 12 || size(self) == 12 && self <= '15250284452w') : (size(self) > 1 || size(self) == 1 && self >= '1') && (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                        max.decompressed.message.bytes:
                          maxLength: 24
                          maximum: 2147483647.0
                          minimum: 0.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: >-
                              allowed is a whole number from 0 to 2147483647 (bytes), or one with a unit of
                              k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                            rule: "type(self) == int || [self.endsWith('Ki') || self.endsWith('Mi') || self.endsWith('Gi') || self.endsWith('Ti') || self.endsWith('Pi') ? 2 : self.endsWith('k') || self.endsWith('M') || self.endsWith('G') || self.endsWith('T') || self.endsWith('P') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('Ki') ? (size(self) < 9 || size(self) == 9 && self <= '2097151Ki') : self.endsWith('Mi') ? (size(self) < 6 || size(self) == 6 && self <= '2047Mi') : self.endsWith('Gi') ? (size(self) < 3 || size(self) == 3 && self <= '1Gi') : self.endsWith('Ti') ? (size(self) < 3 || size(self) == 3 && self <= '0Ti') : self.endsWith('Pi') ? (size(self) < 3 || size(self) == 3 && self <= '0Pi') : self.endsWith('k') ? (size(self) < 8 || size(self) == 8 && self <= '2147483k') : self.endsWith('M') ? (size(self) < 5 || size(self) == 5 && self <= '2147M') : self.endsWith('G') ? (size(self) < 2 || size(self) == 2 && self <= '2G') : self.endsWith('T') ? (size(self) < 2 || size(self) == 2 && self <= '0T') : self.endsWith('P') ? (size(self) < 2 || size(self) == 2 && self <= '0P') : (size(self) < 10 || size(self) == 10 && self <= '2147483647'))"
                        max.message.bytes:
                          maxLength: 24
                          maximum: 2147483647.0
                          minimum: 0.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: >-
                              allowed is a whole number from 0 to 2147483647 (bytes), or one with a unit of
                              k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                            rule: "type(self) == int || [self.endsWith('Ki') || self.endsWith('Mi') || self.endsWith('Gi') || self.endsWith('Ti') || self.endsWith('Pi') ? 2 : self.endsWith('k') || self.endsWith('M') || self.endsWith('G') || self.endsWith('T') || self.endsWith('P') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('Ki') ? (size(self) < 9 || size(self) == 9 && self <= '2097151Ki') : self.endsWith('Mi') ? (size(self) < 6 || size(self) == 6 && self <= '2047Mi') : self.endsWith('Gi') ? (size(self) < 3 || size(self) == 3 && self <= '1Gi') : self.endsWith('Ti') ? (size(self) < 3 || size(self) == 3 && self <= '0Ti') : self.endsWith('Pi') ? (size(self) < 3 || size(self) == 3 && self <= '0Pi') : self.endsWith('k') ? (size(self) < 8 || size(self) == 8 && self <= '2147483k') : self.endsWith('M') ? (size(self) < 5 || size(self) == 5 && self <= '2147M') : self.endsWith('G') ? (size(self) < 2 || size(self) == 2 && self <= '2G') : self.endsWith('T') ? (size(self) < 2 || size(self) == 2 && self <= '0T') : self.endsWith('P') ? (size(self) < 2 || size(self) == 2 && self <= '0P') : (size(self) < 10 || size(self) == 10 && self <= '2147483647'))"
                        message.timestamp.after.max.ms:
                          maxLength: 24
                          minimum: 0.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: >-
                              allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a
                              unit of ms, s, m, h, d, w, such as 36h
                            rule: "type(self) == int || [self.endsWith('ms') ? 2 : self.endsWith('s') || self.endsWith('m') || self.endsWith('h') || self.endsWith('d') || self.endsWith('w') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('ms') ? (size(self) < 21 || size(self) == 21 && self <= '9223372036854775807ms') : self.endsWith('s') ? (size(self) < 17 || size(self) == 17 && self <= '9223372036854775s') : self.endsWith('m') ? (size(self) < 16 || size(self) == 16 && self <= '153722867280912m') : self.endsWith('h') ? (size(self) < 14 || size(self) == 14 && self <= '2562047788015h') : self.endsWith('d') ? (size(self) < 13 || size(self) == 13 && self <= '106751991167d') : self.endsWith('w') ? (size(self) < 12 || size(self) == 12 && self <= '15250284452w') : (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                        message.timestamp.before.max.ms:
                          maxLength: 24
                          minimum: 0.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: >-
                              allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a
                              unit of ms, s, m, h, d, w, such as 36h
                            rule: "type(self) == int || [self.endsWith('ms') ? 2 : self.endsWith('s') || self.endsWith('m') || self.endsWith('h') || self.endsWith('d') || self.endsWith('w') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('ms') ? (size(self) < 21 || size(self) == 21 && self <= '9223372036854775807ms') : self.endsWith('s') ? (size(self) < 17 || size(self) == 17 && self <= '9223372036854775s') : self.endsWith('m') ? (size(self) < 16 || size(self) == 16 && self <= '153722867280912m') : self.endsWith('h') ? (size(self) < 14 || size(self) == 14 && self <= '2562047788015h') : self.endsWith('d') ? (size(self) < 13 || size(self) == 13 && self <= '106751991167d') : self.endsWith('w') ? (size(self) < 12 || size(self) == 12 && self <= '15250284452w') : (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                        message.timestamp.type:
                          enum:
                          - CreateTime
                          - LogAppendTime
                          type: string
                        min.cleanable.dirty.ratio:
                          maxLength: 24
                          maximum: 1.0
                          minimum: 0.0
                          x-kubernetes-preserve-unknown-fields: true
                        min.compaction.lag.ms:
                          maxLength: 24
                          minimum: 0.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: >-
                              allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a
                              unit of ms, s, m, h, d, w, such as 36h
                            rule: "type(self) == int || [self.endsWith('ms') ? 2 : self.endsWith('s') || self.endsWith('m') || self.endsWith('h') || self.endsWith('d') || self.endsWith('w') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('ms') ? (size(self) < 21 || size(self) == 21 && self <= '9223372036854775807ms') : self.endsWith('s') ? (size(self) < 17 || size(self) == 17 && self <= '9223372036854775s') : self.endsWith('m') ? (size(self) < 16 || size(self) == 16 && self <= '153722867280912m') : self.endsWith('h') ? (size(self) < 14 || size(self) == 14 && self <= '2562047788015h') : self.endsWith('d') ? (size(self) < 13 || size(self) == 13 && self <= '106751991167d') : self.endsWith('w') ? (size(self) < 12 || size(self) == 12 && self <= '15250284452w') : (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                        min.insync.replicas:
                          maxLength: 24
                          maximum: 2147483647.0
                          minimum: 1.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: allowed is a whole number from 1 to 2147483647
                            rule: >-
                              type(self) == int || [0].all(u, [0].all(n, n * u == 0 && size(self) > n + u &&
                              (size(self) == n + u + 1 || self.charAt(n) != '0') &&
                              [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u ||
                              self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && ((size(self) > 1 || size(self) ==
                              1 && self >= '1') && (size(self) < 10 || size(self) == 10 && self <=
                              '2147483647'))
                        preallocate:
                          enum:
                          - true
                          - false
                          - "true"
                          - "false"
                          x-kubernetes-preserve-unknown-fields: true
                        remote.copy.lag.bytes:
                          maxLength: 24
                          minimum: -1.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: >-
                              allowed is a whole number from -1 to 9223372036854775807 (bytes), or one with a
                              unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                            rule: "type(self) == int || [self.endsWith('Ki') || self.endsWith('Mi') || self.endsWith('Gi') || self.endsWith('Ti') || self.endsWith('Pi') ? 2 : self.endsWith('k') || self.endsWith('M') || self.endsWith('G') || self.endsWith('T') || self.endsWith('P') ? 1 : 0].all(u, [self.startsWith('-') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('Ki') ? (size(self) < 18 || size(self) == 18 && self <= '9007199254740991Ki') : self.endsWith('Mi') ? (size(self) < 15 || size(self) == 15 && self <= '8796093022207Mi') : self.endsWith('Gi') ? (size(self) < 12 || size(self) == 12 && self <= '8589934591Gi') : self.endsWith('Ti') ? (size(self) < 9 || size(self) == 9 && self <= '8388607Ti') : self.endsWith('Pi') ? (size(self) < 6 || size(self) == 6 && self <= '8191Pi') : self.endsWith('k') ? (size(self) < 17 || size(self) == 17 && self <= '9223372036854775k') : self.endsWith('M') ? (size(self) < 14 || size(self) == 14 && self <= '9223372036854M') : self.endsWith('G') ? (size(self) < 11 || size(self) == 11 && self <= '9223372036G') : self.endsWith('T') ? (size(self) < 8 || size(self) == 8 && self <= '9223372T') : self.endsWith('P') ? (size(self) < 5 || size(self) == 5 && self <= '9223P') : self.startsWith('-') ? (size(self) < 2 || size(self) == 2 && self <= '-1') : (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                        remote.copy.lag.ms:
                          maxLength: 24
                          minimum: -1.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: >-
                              allowed is a whole number from -1 to 9223372036854775807 (ms), or one with a
                              unit of ms, s, m, h, d, w, such as 36h
                            rule: "type(self) == int || [self.endsWith('ms') ? 2 : self.endsWith('s') || self.endsWith('m') || self.endsWith('h') || self.endsWith('d') || self.endsWith('w') ? 1 : 0].all(u, [self.startsWith('-') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('ms') ? (size(self) < 21 || size(self) == 21 && self <= '9223372036854775807ms') : self.endsWith('s') ? (size(self) < 17 || size(self) == 17 && self <= '9223372036854775s') : self.endsWith('m') ? (size(self) < 16 || size(self) == 16 && self <= '153722867280912m') : self.endsWith('h') ? (size(self) < 14 || size(self) == 14 && self <= '2562047788015h') : self.endsWith('d') ? (size(self) < 13 || size(self) == 13 && self <= '106751991167d') : self.endsWith('w') ? (size(self) < 12 || size(self) == 12 && self <= '15250284452w') : self.startsWith('-') ? (size(self) < 2 || size(self) == 2 && self <= '-1') : (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                        remote.log.copy.disable:
                          enum:
                          - true
                          - false
                          - "true"
                          - "false"
                          x-kubernetes-preserve-unknown-fields: true
                        remote.log.delete.on.disable:
                          enum:
                          - true
                          - false
                          - "true"
                          - "false"
                          x-kubernetes-preserve-unknown-fields: true
                        remote.storage.enable:
                          enum:
                          - false
                          - "false"
                          x-kubernetes-preserve-unknown-fields: true
                        retention.bytes:
                          maxLength: 24
                          minimum: -1.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: >-
                              allowed is a whole number from -1 to 9223372036854775807 (bytes), or one with a
                              unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                            rule: "type(self) == int || [self.endsWith('Ki') || self.endsWith('Mi') || self.endsWith('Gi') || self.endsWith('Ti') || self.endsWith('Pi') ? 2 : self.endsWith('k') || self.endsWith('M') || self.endsWith('G') || self.endsWith('T') || self.endsWith('P') ? 1 : 0].all(u, [self.startsWith('-') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('Ki') ? (size(self) < 18 || size(self) == 18 && self <= '9007199254740991Ki') : self.endsWith('Mi') ? (size(self) < 15 || size(self) == 15 && self <= '8796093022207Mi') : self.endsWith('Gi') ? (size(self) < 12 || size(self) == 12 && self <= '8589934591Gi') : self.endsWith('Ti') ? (size(self) < 9 || size(self) == 9 && self <= '8388607Ti') : self.endsWith('Pi') ? (size(self) < 6 || size(self) == 6 && self <= '8191Pi') : self.endsWith('k') ? (size(self) < 17 || size(self) == 17 && self <= '9223372036854775k') : self.endsWith('M') ? (size(self) < 14 || size(self) == 14 && self <= '9223372036854M') : self.endsWith('G') ? (size(self) < 11 || size(self) == 11 && self <= '9223372036G') : self.endsWith('T') ? (size(self) < 8 || size(self) == 8 && self <= '9223372T') : self.endsWith('P') ? (size(self) < 5 || size(self) == 5 && self <= '9223P') : self.startsWith('-') ? (size(self) < 2 || size(self) == 2 && self <= '-1') : (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                        retention.ms:
                          maxLength: 24
                          minimum: -1.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: >-
                              allowed is a whole number from -1 to 9223372036854775807 (ms), or one with a
                              unit of ms, s, m, h, d, w, such as 36h
                            rule: "type(self) == int || [self.endsWith('ms') ? 2 : self.endsWith('s') || self.endsWith('m') || self.endsWith('h') || self.endsWith('d') || self.endsWith('w') ? 1 : 0].all(u, [self.startsWith('-') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('ms') ? (size(self) < 21 || size(self) == 21 && self <= '9223372036854775807ms') : self.endsWith('s') ? (size(self) < 17 || size(self) == 17 && self <= '9223372036854775s') : self.endsWith('m') ? (size(self) < 16 || size(self) == 16 && self <= '153722867280912m') : self.endsWith('h') ? (size(self) < 14 || size(self) == 14 && self <= '2562047788015h') : self.endsWith('d') ? (size(self) < 13 || size(self) == 13 && self <= '106751991167d') : self.endsWith('w') ? (size(self) < 12 || size(self) == 12 && self <= '15250284452w') : self.startsWith('-') ? (size(self) < 2 || size(self) == 2 && self <= '-1') : (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                        segment.bytes:
                          maxLength: 24
                          maximum: 2147483647.0
                          minimum: 1048576.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: >-
                              allowed is a whole number from 1048576 to 2147483647 (bytes), or one with a
                              unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                            rule: "type(self) == int || [self.endsWith('Ki') || self.endsWith('Mi') || self.endsWith('Gi') || self.endsWith('Ti') || self.endsWith('Pi') ? 2 : self.endsWith('k') || self.endsWith('M') || self.endsWith('G') || self.endsWith('T') || self.endsWith('P') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('Ki') ? (size(self) > 6 || size(self) == 6 && self >= '1024Ki') && (size(self) < 9 || size(self) == 9 && self <= '2097151Ki') : self.endsWith('Mi') ? (size(self) > 3 || size(self) == 3 && self >= '1Mi') && (size(self) < 6 || size(self) == 6 && self <= '2047Mi') : self.endsWith('Gi') ? (size(self) > 3 || size(self) == 3 && self >= '1Gi') && (size(self) < 3 || size(self) == 3 && self <= '1Gi') : self.endsWith('Ti') ? (size(self) > 3 || size(self) == 3 && self >= '1Ti') && (size(self) < 3 || size(self) == 3 && self <= '0Ti') : self.endsWith('Pi') ? (size(self) > 3 || size(self) == 3 && self >= '1Pi') && (size(self) < 3 || size(self) == 3 && self <= '0Pi') : self.endsWith('k') ? (size(self) > 5 || size(self) == 5 && self >= '1049k') && (size(self) < 8 || size(self) == 8 && self <= '2147483k') : self.endsWith('M') ? (size(self) > 2 || size(self) == 2 && self >= '2M') && (size(self) < 5 || size(self) == 5 && self <= '2147M') : self.endsWith('G') ? (size(self) > 2 || size(self) == 2 && self >= '1G') && (size(self) < 2 || size(self) == 2 && self <= '2G') : self.endsWith('T') ? (size(self) > 2 || size(self) == 2 && self >= '1T') && (size(self) < 2 || size(self) == 2 && self <= '0T') : self.endsWith('P') ? (size(self) > 2 || size(self) == 2 && self >= '1P') && (size(self) < 2 || size(self) == 2 && self <= '0P') : (size(self) > 7 || size(self) == 7 && self >= '1048576') && (size(self) < 10 || size(self) == 10 && self <= '2147483647'))"
                        segment.index.bytes:
                          maxLength: 24
                          maximum: 2147483647.0
                          minimum: 12.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: >-
                              allowed is a whole number from 12 to 2147483647 (bytes), or one with a unit of
                              k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                            rule: "type(self) == int || [self.endsWith('Ki') || self.endsWith('Mi') || self.endsWith('Gi') || self.endsWith('Ti') || self.endsWith('Pi') ? 2 : self.endsWith('k') || self.endsWith('M') || self.endsWith('G') || self.endsWith('T') || self.endsWith('P') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('Ki') ? (size(self) > 3 || size(self) == 3 && self >= '1Ki') && (size(self) < 9 || size(self) == 9 && self <= '2097151Ki') : self.endsWith('Mi') ? (size(self) > 3 || size(self) == 3 && self >= '1Mi') && (size(self) < 6 || size(self) == 6 && self <= '2047Mi') : self.endsWith('Gi') ? (size(self) > 3 || size(self) == 3 && self >= '1Gi') && (size(self) < 3 || size(self) == 3 && self <= '1Gi') : self.endsWith('Ti') ? (size(self) > 3 || size(self) == 3 && self >= '1Ti') && (size(self) < 3 || size(self) == 3 && self <= '0Ti') : self.endsWith('Pi') ? (size(self) > 3 || size(self) == 3 && self >= '1Pi') && (size(self) < 3 || size(self) == 3 && self <= '0Pi') : self.endsWith('k') ? (size(self) > 2 || size(self) == 2 && self >= '1k') && (size(self) < 8 || size(self) == 8 && self <= '2147483k') : self.endsWith('M') ? (size(self) > 2 || size(self) == 2 && self >= '1M') && (size(self) < 5 || size(self) == 5 && self <= '2147M') : self.endsWith('G') ? (size(self) > 2 || size(self) == 2 && self >= '1G') && (size(self) < 2 || size(self) == 2 && self <= '2G') : self.endsWith('T') ? (size(self) > 2 || size(self) == 2 && self >= '1T') && (size(self) < 2 || size(self) == 2 && self <= '0T') : self.endsWith('P') ? (size(self) > 2 || size(self) == 2 && self >= '1P') && (size(self) < 2 || size(self) == 2 && self <= '0P') : (size(self) > 2 || size(self) == 2 && self >= '12') && (size(self) < 10 || size(self) == 10 && self <= '2147483647'))"
                        segment.jitter.ms:
                          maxLength: 24
                          minimum: 0.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: >-
                              allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a
                              unit of ms, s, m, h, d, w, such as 36h
                            rule: "type(self) == int || [self.endsWith('ms') ? 2 : self.endsWith('s') || self.endsWith('m') || self.endsWith('h') || self.endsWith('d') || self.endsWith('w') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('ms') ? (size(self) < 21 || size(self) == 21 && self <= '9223372036854775807ms') : self.endsWith('s') ? (size(self) < 17 || size(self) == 17 && self <= '9223372036854775s') : self.endsWith('m') ? (size(self) < 16 || size(self) == 16 && self <= '153722867280912m') : self.endsWith('h') ? (size(self) < 14 || size(self) == 14 && self <= '2562047788015h') : self.endsWith('d') ? (size(self) < 13 || size(self) == 13 && self <= '106751991167d') : self.endsWith('w') ? (size(self) < 12 || size(self) == 12 && self <= '15250284452w') : (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                        segment.ms:
                          maxLength: 24
                          minimum: 1.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: >-
                              allowed is a whole number from 1 to 9223372036854775807 (ms), or one with a
                              unit of ms, s, m, h, d, w, such as 36h
                            rule: "type(self) == int || [self.endsWith('ms') ? 2 : self.endsWith('s') || self.endsWith('m') || self.endsWith('h') || self.endsWith('d') || self.endsWith('w') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('ms') ? (size(self) > 3 || size(self) == 3 && self >= '1ms') && (size(self) < 21 || size(self) == 21 && self <= '9223372036854775807ms') : self.endsWith('s') ? (size(self) > 2 || size(self) == 2 && self >= '1s') && (size(self) < 17 || size(self) == 17 && self <= '9223372036854775s') : self.endsWith('m') ? (size(self) > 2 || size(self) == 2 && self >= '1m') && (size(self) < 16 || size(self) == 16 && self <= '153722867280912m') : self.endsWith('h') ? (size(self) > 2 || size(self) == 2 && self >= '1h') && (size(self) < 14 || size(self) == 14 && self <= '2562047788015h') : self.endsWith('d') ? (size(self) > 2 || size(self) == 2 && self >= '1d') && (size(self) < 13 || size(self) == 13 && self <= '106751991167d') : self.endsWith('w') ? (size(self) > 2 || size(self) == 2 && self >= '1w') && (size(self) < 12 || size(self) == 12 && self <= '15250284452w') : (size(self) > 1 || size(self) == 1 && self >= '1') && (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                        tidemark.ignore.timestamps.ahead.ms:
                          maxLength: 24
                          minimum: -1.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: >-
                              allowed is a whole number from -1 to 9223372036854775807 (ms), or one with a
                              unit of ms, s, m, h, d, w, such as 36h
                            rule: "type(self) == int || [self.endsWith('ms') ? 2 : self.endsWith('s') || self.endsWith('m') || self.endsWith('h') || self.endsWith('d') || self.endsWith('w') ? 1 : 0].all(u, [self.startsWith('-') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('ms') ? (size(self) < 21 || size(self) == 21 && self <= '9223372036854775807ms') : self.endsWith('s') ? (size(self) < 17 || size(self) == 17 && self <= '9223372036854775s') : self.endsWith('m') ? (size(self) < 16 || size(self) == 16 && self <= '153722867280912m') : self.endsWith('h') ? (size(self) < 14 || size(self) == 14 && self <= '2562047788015h') : self.endsWith('d') ? (size(self) < 13 || size(self) == 13 && self <= '106751991167d') : self.endsWith('w') ? (size(self) < 12 || size(self) == 12 && self <= '15250284452w') : self.startsWith('-') ? (size(self) < 2 || size(self) == 2 && self <= '-1') : (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                        unclean.leader.election.enable:
                          enum:
                          - true
                          - false
                          - "true"
                          - "false"
                          x-kubernetes-preserve-unknown-fields: true
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    partition:
                      description: The partition, counted from 0.
                      format: int32
                      maximum: 99999.0
                      minimum: 0.0
                      type: integer
                  required:
                  - partition
                  type: object
                maxItems: 1000
                type: array
                x-kubernetes-list-map-keys:
                - partition
                x-kubernetes-list-type: map
              partitions:
                description: |-
                  Number of partitions. It can grow, never shrink. Absent, an existing topic keeps its count and a new
                  one gets 1.
                format: int32
                maximum: 100000.0
                minimum: 1.0
                type: integer
                x-kubernetes-validations:
                - message: "spec.partitions cannot go down: the records of the removed partitions would be lost"
                  messageExpression: "'spec.partitions cannot go down from %d to %d: the records of the removed partitions would be lost'.format([oldSelf, self])"
                  rule: self >= oldSelf
              readers:
                description: |-
                  The guard: which readers count, and what happens to a change that would delete records they have not
                  read.
                nullable: true
                properties:
                  declared:
                    description: |-
                      Readers that commit no offsets, such as Spark, with how far each is behind at most. Topics of a Kafka
                      cluster only.
                    items:
                      properties:
                        behindAtMost:
                          description: "It has read every record that is older than this; in milliseconds or with a unit: 2d."
                          maxLength: 24
                          minimum: 1.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: >-
                              allowed is a whole number from 1 to 9223372036854775807 (ms), or one with a
                              unit of ms, s, m, h, d, w, such as 36h
                            rule: "type(self) == int || [self.endsWith('ms') ? 2 : self.endsWith('s') || self.endsWith('m') || self.endsWith('h') || self.endsWith('d') || self.endsWith('w') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('ms') ? (size(self) > 3 || size(self) == 3 && self >= '1ms') && (size(self) < 21 || size(self) == 21 && self <= '9223372036854775807ms') : self.endsWith('s') ? (size(self) > 2 || size(self) == 2 && self >= '1s') && (size(self) < 17 || size(self) == 17 && self <= '9223372036854775s') : self.endsWith('m') ? (size(self) > 2 || size(self) == 2 && self >= '1m') && (size(self) < 16 || size(self) == 16 && self <= '153722867280912m') : self.endsWith('h') ? (size(self) > 2 || size(self) == 2 && self >= '1h') && (size(self) < 14 || size(self) == 14 && self <= '2562047788015h') : self.endsWith('d') ? (size(self) > 2 || size(self) == 2 && self >= '1d') && (size(self) < 13 || size(self) == 13 && self <= '106751991167d') : self.endsWith('w') ? (size(self) > 2 || size(self) == 2 && self >= '1w') && (size(self) < 12 || size(self) == 12 && self <= '15250284452w') : (size(self) > 1 || size(self) == 1 && self >= '1') && (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                        name:
                          description: Name of the reader in messages.
                          maxLength: 255
                          minLength: 1
                          type: string
                      required:
                      - behindAtMost
                      - name
                      type: object
                    maxItems: 16
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  headroom:
                    description: |-
                      No record that is unread when a change is checked is deleted within this time after it; in
                      milliseconds or with a unit: 10m. The default is the engine's check interval.
                    maxLength: 24
                    minimum: 0.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: >-
                        allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a
                        unit of ms, s, m, h, d, w, such as 36h
                      rule: "type(self) == int || [self.endsWith('ms') ? 2 : self.endsWith('s') || self.endsWith('m') || self.endsWith('h') || self.endsWith('d') || self.endsWith('w') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && (self.endsWith('ms') ? (size(self) < 21 || size(self) == 21 && self <= '9223372036854775807ms') : self.endsWith('s') ? (size(self) < 17 || size(self) == 17 && self <= '9223372036854775s') : self.endsWith('m') ? (size(self) < 16 || size(self) == 16 && self <= '153722867280912m') : self.endsWith('h') ? (size(self) < 14 || size(self) == 14 && self <= '2562047788015h') : self.endsWith('d') ? (size(self) < 13 || size(self) == 13 && self <= '106751991167d') : self.endsWith('w') ? (size(self) < 12 || size(self) == 12 && self <= '15250284452w') : (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))"
                  ignored:
                    description: Consumer groups that do not count, by name.
                    items:
                      properties:
                        group:
                          description: Name of a consumer group; * stands for any characters.
                          maxLength: 255
                          minLength: 1
                          type: string
                        reason:
                          description: Why, for those who read it later.
                          maxLength: 1024
                          type: string
                      required:
                      - group
                      type: object
                    maxItems: 256
                    type: array
                    x-kubernetes-list-map-keys:
                    - group
                    x-kubernetes-list-type: map
                  onLoss:
                    description: What happens to a change under which a reader would lose records.
                    enum:
                    - Refuse
                    - Clamp
                    - Allow
                    nullable: true
                    type: string
                  required:
                    description: |-
                      Consumer groups that must have a known position on every partition with data. Until they do, every
                      lowering is blocked.
                    items:
                      maxLength: 255
                      minLength: 1
                      type: string
                    maxItems: 256
                    type: array
                    x-kubernetes-list-type: set
                  whenNone:
                    description: What happens to a lowering where no reader is known at all.
                    enum:
                    - Allow
                    - Refuse
                    nullable: true
                    type: string
                type: object
              replicas:
                description: |-
                  Number of replicas of each partition, on a Kafka cluster, when the topic is created; later edits have
                  no effect. Absent, the cluster has a default.
                format: int32
                maximum: 1000.0
                minimum: 1.0
                nullable: true
                type: integer
              topicName:
                description: |-
                  Name that Kafka clients use. Absent, it is metadata.name. Up to 249 ASCII letters, digits, '.', '_'
                  and '-'; a name that differs from another topic's only in '.' and '_' is refused. It cannot be
                  changed.
                maxLength: 249
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: spec.topicName cannot be '.' or '..'
                  rule: self != '.' && self != '..'
                - message: allowed are ASCII letters, digits, '.', '_' and '-'
                  messageExpression: "\"character %d is '%s'; allowed are ASCII letters, digits, '.', '_' and '-'\".format([self.indexOf(self.find('[^a-zA-Z0-9._-]')) + 1, self.find('[^a-zA-Z0-9._-]')])"
                  rule: self.matches('^[a-zA-Z0-9._-]+$')
            type: object
            x-kubernetes-validations:
            - message: >-
                spec.partitionConfig names a partition that is not below spec.partitions;
                partitions are counted from 0
              rule: "!has(self.partitions) || !has(self.partitionConfig) || self.partitionConfig.all(p, p.partition < self.partitions)"
            - message: "spec.partitionConfig is not possible on a Kafka cluster: its topics have one setting for all partitions"
              rule: "!has(self.partitionConfig) || !has(self.clusterRef)"
            - message: "spec.access is not possible on a Kafka cluster: its own ACLs say who may do what"
              rule: "!has(self.access) || !has(self.clusterRef)"
            - message: "spec.replicas is for topics of a Kafka cluster (spec.clusterRef): the engine keeps one copy"
              rule: "!has(self.replicas) || has(self.clusterRef)"
          status:
            default:
              observedGeneration: -1
            description: Settings in force and the pending change, as observed in the engine.
            nullable: true
            properties:
              access:
                description: >-
                  Who may do what, for people; it says so where the engine does not enforce
                  spec.access.
                nullable: true
                type: string
              capacity:
                description: The most bytes that the topic can take, and the size of the volume.
                nullable: true
                properties:
                  volumeBytes:
                    description: Size of the file system, as it says itself.
                    format: int64
                    type: integer
                  worstCaseBytes:
                    description: >-
                      Sum over partitions of retention.bytes + segment.bytes; absent where a
                      partition has no size limit.
                    format: int64
                    nullable: true
                    type: integer
                required:
                - volumeBytes
                type: object
              clampedFrom:
                additionalProperties:
                  type: string
                description: "On a Kafka cluster, limits from before a clamped change: none is raised beyond them."
                nullable: true
                type: object
              conditions:
                description: |-
                  Conditions: Ready, RetentionApplied, StorageHealthy, CapacityOk, and, only while True, Reconciling,
                  Stalled, Paused and Exposed.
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
              inForce:
                description: |-
                  Settings in force and where each comes from: those that do not have Kafka's default, and the retention
                  settings.
                nullable: true
                properties:
                  config:
                    additionalProperties:
                      description: A value in force.
                      properties:
                        source:
                          description: Default, EngineDefault, Topic or Partition.
                          type: string
                        value:
                          description: As Kafka's tools show it.
                          type: string
                      required:
                      - source
                      - value
                      type: object
                    description: Settings of the topic by Kafka's names.
                    type: object
                  partitions:
                    description: Partitions with other settings.
                    items:
                      description: Settings of a partition that differs from its topic.
                      properties:
                        config:
                          additionalProperties:
                            type: string
                          description: What differs.
                          type: object
                        partition:
                          description: The partition.
                          format: int32
                          type: integer
                      required:
                      - config
                      - partition
                      type: object
                    maxItems: 10
                    type: array
                  partitionsOmitted:
                    description: How many more partitions differ.
                    format: int32
                    type: integer
                type: object
              lastAppliedTime:
                description: When settings last came into force.
                format: date-time
                type: string
              note:
                description: >-
                  On a Kafka cluster, a change that is being verified. A restart of the operator
                  goes on with it.
                nullable: true
                properties:
                  after:
                    additionalProperties:
                      type: string
                    description: Every override of the topic after it.
                    type: object
                  atMs:
                    default: 0
                    description: When it was stored, ms since 1970.
                    format: int64
                    type: integer
                  before:
                    additionalProperties:
                      type: string
                    description: Every override of the topic before it.
                    type: object
                  logs:
                    description: The logs when it was checked, in the order of their partitions.
                    items:
                      description: A log when a change was checked.
                      properties:
                        logStart:
                          description: Log start offset.
                          format: int64
                          type: integer
                        safeFrom:
                          description: The least position that was proved safe.
                          format: int64
                          type: integer
                      required:
                      - logStart
                      - safeFrom
                      type: object
                    type: array
                  requestId:
                    description: Identifies the change.
                    type: string
                required:
                - after
                - before
                - requestId
                type: object
              observedGeneration:
                description: Generation of the resource that this status is about; -1 before the first.
                format: int64
                nullable: true
                type: integer
              ownedKeys:
                description: "On a Kafka cluster, the settings that this Topic made: one that leaves the spec is reset."
                items:
                  maxLength: 255
                  type: string
                maxItems: 100
                type: array
                x-kubernetes-list-type: set
              partitions:
                description: Number of partitions that the topic has.
                format: int32
                nullable: true
                type: integer
              plan:
                description: The pending change, and who would lose records by it.
                nullable: true
                properties:
                  changes:
                    description: "What would change: the settings that differ."
                    items:
                      description: One setting that would change.
                      properties:
                        from:
                          description: In force now.
                          type: string
                        key:
                          description: Kafka's name.
                          type: string
                        partition:
                          description: The partition, where it is an override of one.
                          format: int32
                          nullable: true
                          type: integer
                        to:
                          description: Asked for.
                          type: string
                      required:
                      - from
                      - key
                      - to
                      type: object
                    maxItems: 10
                    type: array
                  changesOmitted:
                    description: How many more settings would change.
                    format: int32
                    type: integer
                  partitions:
                    description: Where each log would start.
                    items:
                      description: Where a partition's log would start.
                      properties:
                        bytesFreed:
                          description: Bytes that would be deleted.
                          format: int64
                          type: integer
                        logStart:
                          description: First offset now.
                          format: int64
                          type: integer
                        partition:
                          description: The partition.
                          format: int32
                          type: integer
                        wouldBeStart:
                          description: First offset under the requested settings.
                          format: int64
                          type: integer
                      required:
                      - bytesFreed
                      - logStart
                      - partition
                      - wouldBeStart
                      type: object
                    maxItems: 10
                    type: array
                  partitionsOmitted:
                    description: How many more logs would start later.
                    format: int32
                    type: integer
                  readersAtRisk:
                    description: Who would lose records, the worst first.
                    items:
                      description: A reader that would lose records.
                      properties:
                        detail:
                          description: Why the position does not count, if it does not.
                          nullable: true
                          type: string
                        kind:
                          description: Group, Required or Fetcher.
                          type: string
                        name:
                          description: Name of the group, or of the client that reads without one.
                          type: string
                        partition:
                          description: The partition.
                          format: int32
                          type: integer
                        position:
                          description: Offset that it reads next; absent if that is unknown.
                          format: int64
                          nullable: true
                          type: integer
                        recordsAtRisk:
                          description: Records that it would lose, at most.
                          format: int64
                          type: integer
                      required:
                      - kind
                      - name
                      - partition
                      - recordsAtRisk
                      type: object
                    maxItems: 10
                    type: array
                  readersAtRiskOmitted:
                    description: How many more readers would lose records.
                    format: int32
                    type: integer
                  since:
                    description: Since when.
                    format: date-time
                    type: string
                type: object
              readers:
                description: >-
                  Readers of the topic. Updated together with the rest of the status; for live
                  figures see the metrics.
                nullable: true
                properties:
                  checked:
                    description: How many readers count.
                    format: int32
                    type: integer
                  slowest:
                    description: The one that is furthest behind.
                    nullable: true
                    type: string
                required:
                - checked
                type: object
              retention:
                description: "retention.ms in force, for people: 7d, or unlimited."
                nullable: true
                type: string
              retentionSize:
                description: "retention.bytes in force of each partition, for people: 2Gi, or unlimited."
                nullable: true
                type: string
              segment:
                description: segment.ms in force, for people.
                nullable: true
                type: string
              topicId:
                description: Id of the topic; another id is another topic, even under the same name.
                nullable: true
                type: string
              topicName:
                description: Name of the topic in the engine.
                nullable: true
                type: string
              unmanagedConfig:
                additionalProperties:
                  type: string
                description: >-
                  On a Kafka cluster, overrides of the topic that this Topic did not make. They
                  stay as they are.
                type: object
            type: object
        required:
        - spec
        title: Topic
        type: object
        x-kubernetes-validations:
        - message: "spec.topicName is immutable (absent, it is metadata.name): a topic is not renamed, create another one"
          rule: "(has(self.spec.topicName) ? self.spec.topicName : self.metadata.name) == (has(oldSelf.spec.topicName) ? oldSelf.spec.topicName : oldSelf.metadata.name)"
        - message: "spec.clusterRef is immutable: a topic is not moved, create another one"
          rule: >-
            has(self.spec.clusterRef) == has(oldSelf.spec.clusterRef) &&
            (!has(self.spec.clusterRef) || self.spec.clusterRef == oldSelf.spec.clusterRef)
        - message: "metadata.name is the topic's name and longer than the 249 characters that Kafka allows: set spec.topicName"
          rule: has(self.spec.topicName) || self.metadata.name.size() <= 249
    selectableFields:
    - jsonPath: .spec.topicName
    served: true
    storage: true
    subresources:
      status: {}
