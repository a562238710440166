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
    - description: The reader whose next record is oldest
      jsonPath: .status.readers.slowest
      name: Slowest reader
      type: string
    - description: The KafkaCluster that has the topic; empty for the engine
      jsonPath: .spec.clusterRef.name
      name: Cluster
      type: string
    - description: For how long the deletion of this Topic has been waiting
      jsonPath: .metadata.deletionTimestamp
      name: Deleting
      type: date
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
    - description: Age from which records are deleted once every reader has read them
      jsonPath: .status.trim.olderThan
      name: Trim after
      priority: 1
      type: string
    - description: The longest that a record may stay
      jsonPath: .status.maxAge.declared
      name: Max age
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Message
      priority: 1
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: 'Topic is a Kafka topic. A change that would delete records before their readers have read them is blocked, and `status` lists those readers. The guarantee and its exceptions: docs/explanation/guarantee.md.'
        properties:
          spec:
            anyOf:
            - properties:
                config:
                  properties:
                    cleanup.policy:
                      enum:
                      - ''
                      - compact
                      - delete
                      - compact,delete
                      - delete,compact
                    compression.type:
                      enum:
                      - uncompressed
                      - zstd
                      - lz4
                      - snappy
                      - gzip
                      - producer
                    errors.deadletterqueue.group.enable:
                      enum:
                      - true
                      - false
                      - 'true'
                      - 'false'
                    flush.messages:
                      minimum: 1.0
                    preallocate:
                      enum:
                      - true
                      - false
                      - 'true'
                      - 'false'
                    remote.log.copy.disable:
                      enum:
                      - true
                      - false
                      - 'true'
                      - 'false'
                    remote.log.delete.on.disable:
                      enum:
                      - true
                      - false
                      - 'true'
                      - 'false'
                    remote.storage.enable:
                      enum:
                      - false
                      - 'false'
                    segment.bytes:
                      minimum: 1048576.0
                    segment.index.bytes:
                      minimum: 12.0
                    unclean.leader.election.enable:
                      enum:
                      - true
                      - false
                      - 'true'
                      - 'false'
            - required:
              - clusterRef
            description: A Kafka topic, and how long and how much each of its partitions keeps.
            properties:
              access:
                description: 'Who may do what with the topic and its consumer groups. It is enforced by an engine that runs with --authorization declared: there, without a rule only super users may use the topic. On another engine the Topic is not ready, unless it has the annotation tidemark.dev/accept-unenforced-access: "true".'
                items:
                  description: What a principal may do with the topic.
                  properties:
                    allow:
                      description: Kafka's operations. Read, Write, Delete and Alter include Describe; AlterConfigs includes DescribeConfigs.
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
                      description: 'Consumer groups that the principal may use on this topic: names, or beginnings followed by *. It may describe them; with Read also join, commit and reset; with Delete also delete them and their offsets.'
                      items:
                        maxLength: 256
                        minLength: 1
                        type: string
                      maxItems: 32
                      type: array
                    principal:
                      description: User:NAME, or the beginning of one followed by *. A service account is User:system:serviceaccount:NAMESPACE:NAME.
                      maxLength: 256
                      minLength: 1
                      pattern: ^User:([^*]+\*?|\*)$
                      type: string
                    transactionalIds:
                      description: 'Transactional ids that the principal may use on this topic: names, or beginnings followed by *. It may describe them; with Write also run transactions under them.'
                      items:
                        maxLength: 256
                        minLength: 1
                        type: string
                      maxItems: 32
                      type: array
                  required:
                  - allow
                  - principal
                  type: object
                maxItems: 128
                nullable: true
                type: array
              adopt:
                description: Whether to take over a topic that was kept with its data when the Topic that declared it was deleted. By default only a Topic of the same namespace and name takes it over. Another Topic keeps its topic, except on an engine whose operator neither watches nor may read that Topic's namespace.
                nullable: true
                type: boolean
              clusterRef:
                description: The KafkaCluster that has the topic. If absent, the topic is in Tidemark's own engine. It cannot be changed.
                nullable: true
                properties:
                  name:
                    description: Name of the KafkaCluster.
                    maxLength: 253
                    minLength: 1
                    type: string
                  namespace:
                    description: Namespace of the KafkaCluster, if that is not the Topic's own. The cluster must admit Topics of this namespace (spec.topicsFrom).
                    maxLength: 63
                    minLength: 1
                    nullable: true
                    type: string
                required:
                - name
                type: object
              config:
                description: 'Settings of the topic by Kafka''s own names: retention.ms limits the age of records, retention.bytes the size of each partition, and segment.ms how long a segment stays open. A number is an integer or, where it counts milliseconds or bytes, a string with one unit: 7d, 36h, 90s, 500ms; 2Gi, 256Mi, 1G. -1 is no limit. A key that is absent has the default that is named here, unless the engine was started with another. A key that is not a topic setting is refused. With spec.clusterRef, only keys described here as "Not a topic setting" are refused; the condition Ready reports any other unknown key, with reason Invalid.'
                properties:
                  cleanup.policy:
                    description: 'How old data is removed: `delete` by age and size, `compact` by key, both, or neither when empty. Default: delete.'
                    pattern: ^ *((compact|delete)( *, *(compact|delete))* *)?$
                    type: string
                  cleanupPolicy:
                    description: 'Not a topic setting: write cleanup.policy.'
                    x-kubernetes-preserve-unknown-fields: true
                  compression.gzip.level:
                    description: 'Level for compression.type gzip: 1 to 9, or -1 for the codec''s default. Default: -1.'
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
                    - '-1'
                    - '1'
                    - '2'
                    - '3'
                    - '4'
                    - '5'
                    - '6'
                    - '7'
                    - '8'
                    - '9'
                    x-kubernetes-int-or-string: true
                  compression.lz4.level:
                    description: 'Level for compression.type lz4. Default: 9.'
                    maxLength: 24
                    maximum: 17.0
                    minimum: 1.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from 1 to 17
                      messageExpression: '''"%s": allowed is a whole number from 1 to 17''.format([self])'
                      rule: type(self) in [int] || [0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && ((size(self) > 1 || size(self) == 1 && self >= '1') && (size(self) < 2 || size(self) == 2 && self <= '17'))
                  compression.type:
                    description: 'Codec of the records on disk; `producer` keeps what the producer chose. Default: producer.'
                    maxLength: 64
                    type: string
                  compression.zstd.level:
                    description: 'Level for compression.type zstd. Default: 3.'
                    maxLength: 24
                    maximum: 22.0
                    minimum: -131072.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from -131072 to 22
                      messageExpression: '''"%s": allowed is a whole number from -131072 to 22''.format([self])'
                      rule: 'type(self) in [int] || [0].all(u, [self.startsWith(''-'') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.startsWith(''-'') ? (size(self) < 7 || size(self) == 7 && self <= ''-131072'') : (size(self) < 2 || size(self) == 2 && self <= ''22''))'
                  delete.retention.ms:
                    description: 'How long compaction keeps a delete marker after it has cleaned past it. Default: 86400000 (1d). Milliseconds, or with a unit: ms, s, m, h, d, w.'
                    maxLength: 24
                    minimum: 0.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                      messageExpression: '''"%s": allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                      rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                  errors.deadletterqueue.group.enable:
                    description: 'Whether share groups may use the topic as a dead letter queue. Default: false. Stored and shown; this engine does not act on it.'
                    enum:
                    - true
                    - false
                    - 'true'
                    - 'false'
                    - 'True'
                    - 'False'
                    - 'TRUE'
                    - 'FALSE'
                    x-kubernetes-preserve-unknown-fields: true
                  file.delete.delay.ms:
                    description: 'Time between the removal of a segment from the log and the removal of its files. Default: 60000 (1m). Milliseconds, or with a unit: ms, s, m, h, d, w.'
                    maxLength: 24
                    minimum: 0.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                      messageExpression: '''"%s": allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                      rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                  flush.messages:
                    description: 'Flush to disk after this many records. Default: 9223372036854775807. Records.'
                    maxLength: 24
                    minimum: 0.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from 0 to 9223372036854775807 (records)
                      messageExpression: '''"%s": allowed is a whole number from 0 to 9223372036854775807 (records)''.format([self])'
                      rule: type(self) in [int] || [0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && ((size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))
                  flush.ms:
                    description: 'Flush to disk when a record has waited this long. Default: 9223372036854775807. Milliseconds, or with a unit: ms, s, m, h, d, w.'
                    maxLength: 24
                    minimum: 0.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                      messageExpression: '''"%s": allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                      rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                  follower.replication.throttled.replicas:
                    description: Replicas whose replication is throttled on the follower's side, as partition:broker pairs, or `*`. Stored and shown; this engine does not act on it.
                    maxLength: 32767
                    type: string
                  index.interval.bytes:
                    description: 'Bytes of records between two entries of the offset index. Default: 4096 (4Ki). Bytes, or with a unit: k, M, G, T, P, Ki, Mi, Gi, Ti, Pi.'
                    maxLength: 24
                    maximum: 2147483647.0
                    minimum: 0.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from 0 to 2147483647 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                      messageExpression: '''"%s": allowed is a whole number from 0 to 2147483647 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi''.format([self])'
                      rule: 'type(self) in [int] || [self.endsWith(''Ki'') || self.endsWith(''Mi'') || self.endsWith(''Gi'') || self.endsWith(''Ti'') || self.endsWith(''Pi'') ? 2 : self.endsWith(''k'') || self.endsWith(''M'') || self.endsWith(''G'') || self.endsWith(''T'') || self.endsWith(''P'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''Ki'') ? (size(self) < 9 || size(self) == 9 && self <= ''2097151Ki'') : self.endsWith(''Mi'') ? (size(self) < 6 || size(self) == 6 && self <= ''2047Mi'') : self.endsWith(''Gi'') ? (size(self) < 3 || size(self) == 3 && self <= ''1Gi'') : self.endsWith(''Ti'') ? (size(self) < 3 || size(self) == 3 && self <= ''0Ti'') : self.endsWith(''Pi'') ? (size(self) < 3 || size(self) == 3 && self <= ''0Pi'') : self.endsWith(''k'') ? (size(self) < 8 || size(self) == 8 && self <= ''2147483k'') : self.endsWith(''M'') ? (size(self) < 5 || size(self) == 5 && self <= ''2147M'') : self.endsWith(''G'') ? (size(self) < 2 || size(self) == 2 && self <= ''2G'') : self.endsWith(''T'') ? (size(self) < 2 || size(self) == 2 && self <= ''0T'') : self.endsWith(''P'') ? (size(self) < 2 || size(self) == 2 && self <= ''0P'') : (size(self) < 10 || size(self) == 10 && self <= ''2147483647''))'
                  internal.segment.bytes:
                    description: 'Internal, for tests: replaces segment.bytes, without its lower bound. Bytes, or with a unit: k, M, G, T, P, Ki, Mi, Gi, Ti, Pi.'
                    maxLength: 24
                    maximum: 2147483647.0
                    minimum: 1.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from 1 to 2147483647 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                      messageExpression: '''"%s": allowed is a whole number from 1 to 2147483647 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi''.format([self])'
                      rule: 'type(self) in [int] || [self.endsWith(''Ki'') || self.endsWith(''Mi'') || self.endsWith(''Gi'') || self.endsWith(''Ti'') || self.endsWith(''Pi'') ? 2 : self.endsWith(''k'') || self.endsWith(''M'') || self.endsWith(''G'') || self.endsWith(''T'') || self.endsWith(''P'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''Ki'') ? (size(self) > 3 || size(self) == 3 && self >= ''1Ki'') && (size(self) < 9 || size(self) == 9 && self <= ''2097151Ki'') : self.endsWith(''Mi'') ? (size(self) > 3 || size(self) == 3 && self >= ''1Mi'') && (size(self) < 6 || size(self) == 6 && self <= ''2047Mi'') : self.endsWith(''Gi'') ? (size(self) > 3 || size(self) == 3 && self >= ''1Gi'') && (size(self) < 3 || size(self) == 3 && self <= ''1Gi'') : self.endsWith(''Ti'') ? (size(self) > 3 || size(self) == 3 && self >= ''1Ti'') && (size(self) < 3 || size(self) == 3 && self <= ''0Ti'') : self.endsWith(''Pi'') ? (size(self) > 3 || size(self) == 3 && self >= ''1Pi'') && (size(self) < 3 || size(self) == 3 && self <= ''0Pi'') : self.endsWith(''k'') ? (size(self) > 2 || size(self) == 2 && self >= ''1k'') && (size(self) < 8 || size(self) == 8 && self <= ''2147483k'') : self.endsWith(''M'') ? (size(self) > 2 || size(self) == 2 && self >= ''1M'') && (size(self) < 5 || size(self) == 5 && self <= ''2147M'') : self.endsWith(''G'') ? (size(self) > 2 || size(self) == 2 && self >= ''1G'') && (size(self) < 2 || size(self) == 2 && self <= ''2G'') : self.endsWith(''T'') ? (size(self) > 2 || size(self) == 2 && self >= ''1T'') && (size(self) < 2 || size(self) == 2 && self <= ''0T'') : self.endsWith(''P'') ? (size(self) > 2 || size(self) == 2 && self >= ''1P'') && (size(self) < 2 || size(self) == 2 && self <= ''0P'') : (size(self) > 1 || size(self) == 1 && self >= ''1'') && (size(self) < 10 || size(self) == 10 && self <= ''2147483647''))'
                  leader.replication.throttled.replicas:
                    description: Replicas whose replication is throttled on the leader's side, as partition:broker pairs, or `*`. Stored and shown; this engine does not act on it.
                    maxLength: 32767
                    type: string
                  local.retention.bytes:
                    description: 'With tiered storage: bytes of a partition kept locally; -2 follows retention.bytes. Default: -2. Bytes, or with a unit: k, M, G, T, P, Ki, Mi, Gi, Ti, Pi. Stored and shown; this engine does not act on it.'
                    maxLength: 24
                    minimum: -2.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from -2 to 9223372036854775807 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                      messageExpression: '''"%s": allowed is a whole number from -2 to 9223372036854775807 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi''.format([self])'
                      rule: 'type(self) in [int] || [self.endsWith(''Ki'') || self.endsWith(''Mi'') || self.endsWith(''Gi'') || self.endsWith(''Ti'') || self.endsWith(''Pi'') ? 2 : self.endsWith(''k'') || self.endsWith(''M'') || self.endsWith(''G'') || self.endsWith(''T'') || self.endsWith(''P'') ? 1 : 0].all(u, [self.startsWith(''-'') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''Ki'') ? (size(self) < 18 || size(self) == 18 && self <= ''9007199254740991Ki'') : self.endsWith(''Mi'') ? (size(self) < 15 || size(self) == 15 && self <= ''8796093022207Mi'') : self.endsWith(''Gi'') ? (size(self) < 12 || size(self) == 12 && self <= ''8589934591Gi'') : self.endsWith(''Ti'') ? (size(self) < 9 || size(self) == 9 && self <= ''8388607Ti'') : self.endsWith(''Pi'') ? (size(self) < 6 || size(self) == 6 && self <= ''8191Pi'') : self.endsWith(''k'') ? (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775k'') : self.endsWith(''M'') ? (size(self) < 14 || size(self) == 14 && self <= ''9223372036854M'') : self.endsWith(''G'') ? (size(self) < 11 || size(self) == 11 && self <= ''9223372036G'') : self.endsWith(''T'') ? (size(self) < 8 || size(self) == 8 && self <= ''9223372T'') : self.endsWith(''P'') ? (size(self) < 5 || size(self) == 5 && self <= ''9223P'') : self.startsWith(''-'') ? (size(self) < 2 || size(self) == 2 && self <= ''-2'') : (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                  local.retention.ms:
                    description: 'With tiered storage: time that records stay local; -2 follows retention.ms. Default: -2. Milliseconds, or with a unit: ms, s, m, h, d, w. Stored and shown; this engine does not act on it.'
                    maxLength: 24
                    minimum: -2.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from -2 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                      messageExpression: '''"%s": allowed is a whole number from -2 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                      rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [self.startsWith(''-'') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : self.startsWith(''-'') ? (size(self) < 2 || size(self) == 2 && self <= ''-2'') : (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                  log.cleaner.delete.retention.ms:
                    description: 'Not a topic setting: that is the broker''s name, on a topic write delete.retention.ms.'
                    x-kubernetes-preserve-unknown-fields: true
                  log.cleaner.enable:
                    description: 'Not a topic setting: compaction is always on.'
                    x-kubernetes-preserve-unknown-fields: true
                  log.cleaner.max.compaction.lag.ms:
                    description: 'Not a topic setting: that is the broker''s name, on a topic write max.compaction.lag.ms.'
                    x-kubernetes-preserve-unknown-fields: true
                  log.cleaner.min.cleanable.ratio:
                    description: 'Not a topic setting: that is the broker''s name, on a topic write min.cleanable.dirty.ratio.'
                    x-kubernetes-preserve-unknown-fields: true
                  log.cleaner.min.compaction.lag.ms:
                    description: 'Not a topic setting: that is the broker''s name, on a topic write min.compaction.lag.ms.'
                    x-kubernetes-preserve-unknown-fields: true
                  log.cleanup.policy:
                    description: 'Not a topic setting: that is the broker''s name, on a topic write cleanup.policy.'
                    x-kubernetes-preserve-unknown-fields: true
                  log.flush.interval.messages:
                    description: 'Not a topic setting: that is the broker''s name, on a topic write flush.messages.'
                    x-kubernetes-preserve-unknown-fields: true
                  log.flush.interval.ms:
                    description: 'Not a topic setting: that is the broker''s name, on a topic write flush.ms.'
                    x-kubernetes-preserve-unknown-fields: true
                  log.flush.scheduler.interval.ms:
                    description: 'Not a topic setting: that is the broker''s name, on a topic write flush.ms.'
                    x-kubernetes-preserve-unknown-fields: true
                  log.index.interval.bytes:
                    description: 'Not a topic setting: that is the broker''s name, on a topic write index.interval.bytes.'
                    x-kubernetes-preserve-unknown-fields: true
                  log.index.size.max.bytes:
                    description: 'Not a topic setting: that is the broker''s name, on a topic write segment.index.bytes.'
                    x-kubernetes-preserve-unknown-fields: true
                  log.local.retention.bytes:
                    description: 'Not a topic setting: that is the broker''s name, on a topic write local.retention.bytes.'
                    x-kubernetes-preserve-unknown-fields: true
                  log.local.retention.ms:
                    description: 'Not a topic setting: that is the broker''s name, on a topic write local.retention.ms.'
                    x-kubernetes-preserve-unknown-fields: true
                  log.message.timestamp.after.max.ms:
                    description: 'Not a topic setting: that is the broker''s name, on a topic write message.timestamp.after.max.ms.'
                    x-kubernetes-preserve-unknown-fields: true
                  log.message.timestamp.before.max.ms:
                    description: 'Not a topic setting: that is the broker''s name, on a topic write message.timestamp.before.max.ms.'
                    x-kubernetes-preserve-unknown-fields: true
                  log.message.timestamp.type:
                    description: 'Not a topic setting: that is the broker''s name, on a topic write message.timestamp.type.'
                    x-kubernetes-preserve-unknown-fields: true
                  log.preallocate:
                    description: 'Not a topic setting: that is the broker''s name, on a topic write preallocate.'
                    x-kubernetes-preserve-unknown-fields: true
                  log.remote.copy.lag.bytes:
                    description: 'Not a topic setting: that is the broker''s name, on a topic write remote.copy.lag.bytes.'
                    x-kubernetes-preserve-unknown-fields: true
                  log.remote.copy.lag.ms:
                    description: 'Not a topic setting: that is the broker''s name, on a topic write remote.copy.lag.ms.'
                    x-kubernetes-preserve-unknown-fields: true
                  log.retention.bytes:
                    description: 'Not a topic setting: that is the broker''s name, on a topic write retention.bytes.'
                    x-kubernetes-preserve-unknown-fields: true
                  log.retention.check.interval.ms:
                    description: 'Not a topic setting: it belongs to the engine: start it with --check-interval.'
                    x-kubernetes-preserve-unknown-fields: true
                  log.retention.hours:
                    description: 'Not a topic setting: that is the broker''s name, on a topic write retention.ms, in milliseconds or with a unit such as 36h.'
                    x-kubernetes-preserve-unknown-fields: true
                  log.retention.minutes:
                    description: 'Not a topic setting: that is the broker''s name, on a topic write retention.ms, in milliseconds or with a unit such as 90m.'
                    x-kubernetes-preserve-unknown-fields: true
                  log.retention.ms:
                    description: 'Not a topic setting: that is the broker''s name, on a topic write retention.ms.'
                    x-kubernetes-preserve-unknown-fields: true
                  log.roll.hours:
                    description: 'Not a topic setting: that is the broker''s name, on a topic write segment.ms, in milliseconds or with a unit such as 36h.'
                    x-kubernetes-preserve-unknown-fields: true
                  log.roll.jitter.hours:
                    description: 'Not a topic setting: that is the broker''s name, on a topic write segment.jitter.ms, in milliseconds or with a unit such as 36h.'
                    x-kubernetes-preserve-unknown-fields: true
                  log.roll.jitter.ms:
                    description: 'Not a topic setting: that is the broker''s name, on a topic write segment.jitter.ms.'
                    x-kubernetes-preserve-unknown-fields: true
                  log.roll.ms:
                    description: 'Not a topic setting: that is the broker''s name, on a topic write segment.ms.'
                    x-kubernetes-preserve-unknown-fields: true
                  log.segment.bytes:
                    description: 'Not a topic setting: that is the broker''s name, on a topic write segment.bytes.'
                    x-kubernetes-preserve-unknown-fields: true
                  log.segment.delete.delay.ms:
                    description: 'Not a topic setting: that is the broker''s name, on a topic write file.delete.delay.ms.'
                    x-kubernetes-preserve-unknown-fields: true
                  max.compaction.lag.ms:
                    description: 'Longest time that a record stays out of compaction; also caps segment.ms of a compacted topic. Default: 9223372036854775807. Milliseconds, or with a unit: ms, s, m, h, d, w.'
                    maxLength: 24
                    minimum: 1.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from 1 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                      messageExpression: '''"%s": allowed is a whole number from 1 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                      rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) > 3 || size(self) == 3 && self >= ''1ms'') && (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) > 2 || size(self) == 2 && self >= ''1s'') && (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) > 2 || size(self) == 2 && self >= ''1m'') && (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) > 2 || size(self) == 2 && self >= ''1h'') && (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) > 2 || size(self) == 2 && self >= ''1d'') && (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) > 2 || size(self) == 2 && self >= ''1w'') && (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : (size(self) > 1 || size(self) == 1 && self >= ''1'') && (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                  max.decompressed.message.bytes:
                    description: 'Largest size of a batch''s records once decompressed. Default: 2147483639. Bytes, or with a unit: k, M, G, T, P, Ki, Mi, Gi, Ti, Pi.'
                    maxLength: 24
                    maximum: 2147483647.0
                    minimum: 0.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from 0 to 2147483647 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                      messageExpression: '''"%s": allowed is a whole number from 0 to 2147483647 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi''.format([self])'
                      rule: 'type(self) in [int] || [self.endsWith(''Ki'') || self.endsWith(''Mi'') || self.endsWith(''Gi'') || self.endsWith(''Ti'') || self.endsWith(''Pi'') ? 2 : self.endsWith(''k'') || self.endsWith(''M'') || self.endsWith(''G'') || self.endsWith(''T'') || self.endsWith(''P'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''Ki'') ? (size(self) < 9 || size(self) == 9 && self <= ''2097151Ki'') : self.endsWith(''Mi'') ? (size(self) < 6 || size(self) == 6 && self <= ''2047Mi'') : self.endsWith(''Gi'') ? (size(self) < 3 || size(self) == 3 && self <= ''1Gi'') : self.endsWith(''Ti'') ? (size(self) < 3 || size(self) == 3 && self <= ''0Ti'') : self.endsWith(''Pi'') ? (size(self) < 3 || size(self) == 3 && self <= ''0Pi'') : self.endsWith(''k'') ? (size(self) < 8 || size(self) == 8 && self <= ''2147483k'') : self.endsWith(''M'') ? (size(self) < 5 || size(self) == 5 && self <= ''2147M'') : self.endsWith(''G'') ? (size(self) < 2 || size(self) == 2 && self <= ''2G'') : self.endsWith(''T'') ? (size(self) < 2 || size(self) == 2 && self <= ''0T'') : self.endsWith(''P'') ? (size(self) < 2 || size(self) == 2 && self <= ''0P'') : (size(self) < 10 || size(self) == 10 && self <= ''2147483647''))'
                  max.message.bytes:
                    description: 'Largest batch, after compression, with its header. Default: 1048588. Bytes, or with a unit: k, M, G, T, P, Ki, Mi, Gi, Ti, Pi.'
                    maxLength: 24
                    maximum: 2147483647.0
                    minimum: 0.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from 0 to 2147483647 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                      messageExpression: '''"%s": allowed is a whole number from 0 to 2147483647 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi''.format([self])'
                      rule: 'type(self) in [int] || [self.endsWith(''Ki'') || self.endsWith(''Mi'') || self.endsWith(''Gi'') || self.endsWith(''Ti'') || self.endsWith(''Pi'') ? 2 : self.endsWith(''k'') || self.endsWith(''M'') || self.endsWith(''G'') || self.endsWith(''T'') || self.endsWith(''P'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''Ki'') ? (size(self) < 9 || size(self) == 9 && self <= ''2097151Ki'') : self.endsWith(''Mi'') ? (size(self) < 6 || size(self) == 6 && self <= ''2047Mi'') : self.endsWith(''Gi'') ? (size(self) < 3 || size(self) == 3 && self <= ''1Gi'') : self.endsWith(''Ti'') ? (size(self) < 3 || size(self) == 3 && self <= ''0Ti'') : self.endsWith(''Pi'') ? (size(self) < 3 || size(self) == 3 && self <= ''0Pi'') : self.endsWith(''k'') ? (size(self) < 8 || size(self) == 8 && self <= ''2147483k'') : self.endsWith(''M'') ? (size(self) < 5 || size(self) == 5 && self <= ''2147M'') : self.endsWith(''G'') ? (size(self) < 2 || size(self) == 2 && self <= ''2G'') : self.endsWith(''T'') ? (size(self) < 2 || size(self) == 2 && self <= ''0T'') : self.endsWith(''P'') ? (size(self) < 2 || size(self) == 2 && self <= ''0P'') : (size(self) < 10 || size(self) == 10 && self <= ''2147483647''))'
                  message.max.bytes:
                    description: 'Not a topic setting: that is the broker''s name, on a topic write max.message.bytes.'
                    x-kubernetes-preserve-unknown-fields: true
                  message.timestamp.after.max.ms:
                    description: 'How far a record''s timestamp may lie ahead of the engine''s clock. Default: 3600000 (1h). Milliseconds, or with a unit: ms, s, m, h, d, w.'
                    maxLength: 24
                    minimum: 0.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                      messageExpression: '''"%s": allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                      rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                  message.timestamp.before.max.ms:
                    description: 'How far a record''s timestamp may lie behind the engine''s clock. Default: 9223372036854775807. Milliseconds, or with a unit: ms, s, m, h, d, w.'
                    maxLength: 24
                    minimum: 0.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                      messageExpression: '''"%s": allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                      rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                  message.timestamp.type:
                    description: 'Whose clock stamps a record: the producer''s (CreateTime) or the engine''s (LogAppendTime). Default: CreateTime.'
                    enum:
                    - CreateTime
                    - LogAppendTime
                    type: string
                  min.cleanable.dirty.ratio:
                    description: 'Part of a log that must be dirty before compaction cleans it. Default: 0.5.'
                    maxLength: 24
                    maximum: 1.0
                    minimum: 0.0
                    x-kubernetes-preserve-unknown-fields: true
                  min.compaction.lag.ms:
                    description: 'Shortest time that a record stays out of compaction. Default: 0. Milliseconds, or with a unit: ms, s, m, h, d, w.'
                    maxLength: 24
                    minimum: 0.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                      messageExpression: '''"%s": allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                      rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                  min.insync.replicas:
                    description: 'Replicas that must have a record before acks=all succeeds. Default: 1. Stored and shown; this engine does not act on it.'
                    maxLength: 24
                    maximum: 2147483647.0
                    minimum: 1.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from 1 to 2147483647
                      messageExpression: '''"%s": allowed is a whole number from 1 to 2147483647''.format([self])'
                      rule: type(self) in [int] || [0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && ((size(self) > 1 || size(self) == 1 && self >= '1') && (size(self) < 10 || size(self) == 10 && self <= '2147483647'))
                  preallocate:
                    description: 'Whether a segment''s file gets its full size when it is created. Default: false.'
                    enum:
                    - true
                    - false
                    - 'true'
                    - 'false'
                    - 'True'
                    - 'False'
                    - 'TRUE'
                    - 'FALSE'
                    x-kubernetes-preserve-unknown-fields: true
                  remote.copy.lag.bytes:
                    description: 'With tiered storage: bytes that stay local before they are copied; -1 follows local.retention.bytes. Default: -1. Bytes, or with a unit: k, M, G, T, P, Ki, Mi, Gi, Ti, Pi. Stored and shown; this engine does not act on it.'
                    maxLength: 24
                    minimum: -1.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from -1 to 9223372036854775807 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                      messageExpression: '''"%s": allowed is a whole number from -1 to 9223372036854775807 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi''.format([self])'
                      rule: 'type(self) in [int] || [self.endsWith(''Ki'') || self.endsWith(''Mi'') || self.endsWith(''Gi'') || self.endsWith(''Ti'') || self.endsWith(''Pi'') ? 2 : self.endsWith(''k'') || self.endsWith(''M'') || self.endsWith(''G'') || self.endsWith(''T'') || self.endsWith(''P'') ? 1 : 0].all(u, [self.startsWith(''-'') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''Ki'') ? (size(self) < 18 || size(self) == 18 && self <= ''9007199254740991Ki'') : self.endsWith(''Mi'') ? (size(self) < 15 || size(self) == 15 && self <= ''8796093022207Mi'') : self.endsWith(''Gi'') ? (size(self) < 12 || size(self) == 12 && self <= ''8589934591Gi'') : self.endsWith(''Ti'') ? (size(self) < 9 || size(self) == 9 && self <= ''8388607Ti'') : self.endsWith(''Pi'') ? (size(self) < 6 || size(self) == 6 && self <= ''8191Pi'') : self.endsWith(''k'') ? (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775k'') : self.endsWith(''M'') ? (size(self) < 14 || size(self) == 14 && self <= ''9223372036854M'') : self.endsWith(''G'') ? (size(self) < 11 || size(self) == 11 && self <= ''9223372036G'') : self.endsWith(''T'') ? (size(self) < 8 || size(self) == 8 && self <= ''9223372T'') : self.endsWith(''P'') ? (size(self) < 5 || size(self) == 5 && self <= ''9223P'') : self.startsWith(''-'') ? (size(self) < 2 || size(self) == 2 && self <= ''-1'') : (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                  remote.copy.lag.ms:
                    description: 'With tiered storage: time before a closed segment is copied; -1 follows local.retention.ms. Default: 0. Milliseconds, or with a unit: ms, s, m, h, d, w. Stored and shown; this engine does not act on it.'
                    maxLength: 24
                    minimum: -1.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from -1 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                      messageExpression: '''"%s": allowed is a whole number from -1 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                      rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [self.startsWith(''-'') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : self.startsWith(''-'') ? (size(self) < 2 || size(self) == 2 && self <= ''-1'') : (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                  remote.log.copy.disable:
                    description: 'With tiered storage: copy no further segments. Default: false. Stored and shown; this engine does not act on it.'
                    enum:
                    - true
                    - false
                    - 'true'
                    - 'false'
                    - 'True'
                    - 'False'
                    - 'TRUE'
                    - 'FALSE'
                    x-kubernetes-preserve-unknown-fields: true
                  remote.log.delete.on.disable:
                    description: 'With tiered storage: delete the remote data when tiering is switched off. Default: false. Stored and shown; this engine does not act on it.'
                    enum:
                    - true
                    - false
                    - 'true'
                    - 'false'
                    - 'True'
                    - 'False'
                    - 'TRUE'
                    - 'FALSE'
                    x-kubernetes-preserve-unknown-fields: true
                  remote.storage.enable:
                    description: 'Tiered storage; not available here, only false is accepted. Default: false. Stored and shown; this engine does not act on it.'
                    enum:
                    - true
                    - false
                    - 'true'
                    - 'false'
                    - 'True'
                    - 'False'
                    - 'TRUE'
                    - 'FALSE'
                    x-kubernetes-preserve-unknown-fields: true
                  rentention.ms:
                    description: 'Not a topic setting: did you mean retention.ms?.'
                    x-kubernetes-preserve-unknown-fields: true
                  retenion.ms:
                    description: 'Not a topic setting: did you mean retention.ms?.'
                    x-kubernetes-preserve-unknown-fields: true
                  retension.bytes:
                    description: 'Not a topic setting: did you mean retention.bytes?.'
                    x-kubernetes-preserve-unknown-fields: true
                  retension.ms:
                    description: 'Not a topic setting: did you mean retention.ms?.'
                    x-kubernetes-preserve-unknown-fields: true
                  retention.bytes:
                    description: 'Size limit of each partition: the oldest segments are deleted while at least this much remains; -1 is no limit. The active segment comes on top. Default: -1. Bytes, or with a unit: k, M, G, T, P, Ki, Mi, Gi, Ti, Pi.'
                    maxLength: 24
                    minimum: -1.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from -1 to 9223372036854775807 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                      messageExpression: '''"%s": allowed is a whole number from -1 to 9223372036854775807 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi''.format([self])'
                      rule: 'type(self) in [int] || [self.endsWith(''Ki'') || self.endsWith(''Mi'') || self.endsWith(''Gi'') || self.endsWith(''Ti'') || self.endsWith(''Pi'') ? 2 : self.endsWith(''k'') || self.endsWith(''M'') || self.endsWith(''G'') || self.endsWith(''T'') || self.endsWith(''P'') ? 1 : 0].all(u, [self.startsWith(''-'') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''Ki'') ? (size(self) < 18 || size(self) == 18 && self <= ''9007199254740991Ki'') : self.endsWith(''Mi'') ? (size(self) < 15 || size(self) == 15 && self <= ''8796093022207Mi'') : self.endsWith(''Gi'') ? (size(self) < 12 || size(self) == 12 && self <= ''8589934591Gi'') : self.endsWith(''Ti'') ? (size(self) < 9 || size(self) == 9 && self <= ''8388607Ti'') : self.endsWith(''Pi'') ? (size(self) < 6 || size(self) == 6 && self <= ''8191Pi'') : self.endsWith(''k'') ? (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775k'') : self.endsWith(''M'') ? (size(self) < 14 || size(self) == 14 && self <= ''9223372036854M'') : self.endsWith(''G'') ? (size(self) < 11 || size(self) == 11 && self <= ''9223372036G'') : self.endsWith(''T'') ? (size(self) < 8 || size(self) == 8 && self <= ''9223372T'') : self.endsWith(''P'') ? (size(self) < 5 || size(self) == 5 && self <= ''9223P'') : self.startsWith(''-'') ? (size(self) < 2 || size(self) == 2 && self <= ''-1'') : (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                  retention.hours:
                    description: 'Not a topic setting: write retention.ms, in milliseconds or with a unit such as 36h.'
                    x-kubernetes-preserve-unknown-fields: true
                  retention.minutes:
                    description: 'Not a topic setting: write retention.ms, in milliseconds or with a unit such as 90m.'
                    x-kubernetes-preserve-unknown-fields: true
                  retention.ms:
                    description: 'Age limit: a segment is deleted when its newest record is older than this; -1 is no limit. Default: 604800000 (7d). Milliseconds, or with a unit: ms, s, m, h, d, w.'
                    maxLength: 24
                    minimum: -1.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from -1 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                      messageExpression: '''"%s": allowed is a whole number from -1 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                      rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [self.startsWith(''-'') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : self.startsWith(''-'') ? (size(self) < 2 || size(self) == 2 && self <= ''-1'') : (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                  retentionBytes:
                    description: 'Not a topic setting: write retention.bytes.'
                    x-kubernetes-preserve-unknown-fields: true
                  retentionMs:
                    description: 'Not a topic setting: write retention.ms.'
                    x-kubernetes-preserve-unknown-fields: true
                  retetion.ms:
                    description: 'Not a topic setting: did you mean retention.ms?.'
                    x-kubernetes-preserve-unknown-fields: true
                  segement.ms:
                    description: 'Not a topic setting: did you mean segment.ms?.'
                    x-kubernetes-preserve-unknown-fields: true
                  segment.bytes:
                    description: 'Size at which a segment is closed and the next one begins; retention deletes whole segments. Default: 1073741824 (1Gi). Bytes, or with a unit: k, M, G, T, P, Ki, Mi, Gi, Ti, Pi.'
                    maxLength: 24
                    maximum: 2147483647.0
                    minimum: 1.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from 1 to 2147483647 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                      messageExpression: '''"%s": allowed is a whole number from 1 to 2147483647 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi''.format([self])'
                      rule: 'type(self) in [int] || [self.endsWith(''Ki'') || self.endsWith(''Mi'') || self.endsWith(''Gi'') || self.endsWith(''Ti'') || self.endsWith(''Pi'') ? 2 : self.endsWith(''k'') || self.endsWith(''M'') || self.endsWith(''G'') || self.endsWith(''T'') || self.endsWith(''P'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''Ki'') ? (size(self) > 3 || size(self) == 3 && self >= ''1Ki'') && (size(self) < 9 || size(self) == 9 && self <= ''2097151Ki'') : self.endsWith(''Mi'') ? (size(self) > 3 || size(self) == 3 && self >= ''1Mi'') && (size(self) < 6 || size(self) == 6 && self <= ''2047Mi'') : self.endsWith(''Gi'') ? (size(self) > 3 || size(self) == 3 && self >= ''1Gi'') && (size(self) < 3 || size(self) == 3 && self <= ''1Gi'') : self.endsWith(''Ti'') ? (size(self) > 3 || size(self) == 3 && self >= ''1Ti'') && (size(self) < 3 || size(self) == 3 && self <= ''0Ti'') : self.endsWith(''Pi'') ? (size(self) > 3 || size(self) == 3 && self >= ''1Pi'') && (size(self) < 3 || size(self) == 3 && self <= ''0Pi'') : self.endsWith(''k'') ? (size(self) > 2 || size(self) == 2 && self >= ''1k'') && (size(self) < 8 || size(self) == 8 && self <= ''2147483k'') : self.endsWith(''M'') ? (size(self) > 2 || size(self) == 2 && self >= ''1M'') && (size(self) < 5 || size(self) == 5 && self <= ''2147M'') : self.endsWith(''G'') ? (size(self) > 2 || size(self) == 2 && self >= ''1G'') && (size(self) < 2 || size(self) == 2 && self <= ''2G'') : self.endsWith(''T'') ? (size(self) > 2 || size(self) == 2 && self >= ''1T'') && (size(self) < 2 || size(self) == 2 && self <= ''0T'') : self.endsWith(''P'') ? (size(self) > 2 || size(self) == 2 && self >= ''1P'') && (size(self) < 2 || size(self) == 2 && self <= ''0P'') : (size(self) > 1 || size(self) == 1 && self >= ''1'') && (size(self) < 10 || size(self) == 10 && self <= ''2147483647''))'
                  segment.index.bytes:
                    description: 'Largest size of a segment''s index; a full index closes the segment. Default: 10485760 (10Mi). Bytes, or with a unit: k, M, G, T, P, Ki, Mi, Gi, Ti, Pi.'
                    maxLength: 24
                    maximum: 2147483647.0
                    minimum: 0.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from 0 to 2147483647 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                      messageExpression: '''"%s": allowed is a whole number from 0 to 2147483647 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi''.format([self])'
                      rule: 'type(self) in [int] || [self.endsWith(''Ki'') || self.endsWith(''Mi'') || self.endsWith(''Gi'') || self.endsWith(''Ti'') || self.endsWith(''Pi'') ? 2 : self.endsWith(''k'') || self.endsWith(''M'') || self.endsWith(''G'') || self.endsWith(''T'') || self.endsWith(''P'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''Ki'') ? (size(self) < 9 || size(self) == 9 && self <= ''2097151Ki'') : self.endsWith(''Mi'') ? (size(self) < 6 || size(self) == 6 && self <= ''2047Mi'') : self.endsWith(''Gi'') ? (size(self) < 3 || size(self) == 3 && self <= ''1Gi'') : self.endsWith(''Ti'') ? (size(self) < 3 || size(self) == 3 && self <= ''0Ti'') : self.endsWith(''Pi'') ? (size(self) < 3 || size(self) == 3 && self <= ''0Pi'') : self.endsWith(''k'') ? (size(self) < 8 || size(self) == 8 && self <= ''2147483k'') : self.endsWith(''M'') ? (size(self) < 5 || size(self) == 5 && self <= ''2147M'') : self.endsWith(''G'') ? (size(self) < 2 || size(self) == 2 && self <= ''2G'') : self.endsWith(''T'') ? (size(self) < 2 || size(self) == 2 && self <= ''0T'') : self.endsWith(''P'') ? (size(self) < 2 || size(self) == 2 && self <= ''0P'') : (size(self) < 10 || size(self) == 10 && self <= ''2147483647''))'
                  segment.jitter.ms:
                    description: 'Largest random time taken off segment.ms, so that segments do not close all at once. Default: 0. Milliseconds, or with a unit: ms, s, m, h, d, w.'
                    maxLength: 24
                    minimum: 0.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                      messageExpression: '''"%s": allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                      rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                  segment.ms:
                    description: 'Age at which a segment is closed even if it is not full, so that it can expire. Default: 604800000 (7d). Milliseconds, or with a unit: ms, s, m, h, d, w.'
                    maxLength: 24
                    minimum: 1.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from 1 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                      messageExpression: '''"%s": allowed is a whole number from 1 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                      rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) > 3 || size(self) == 3 && self >= ''1ms'') && (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) > 2 || size(self) == 2 && self >= ''1s'') && (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) > 2 || size(self) == 2 && self >= ''1m'') && (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) > 2 || size(self) == 2 && self >= ''1h'') && (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) > 2 || size(self) == 2 && self >= ''1d'') && (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) > 2 || size(self) == 2 && self >= ''1w'') && (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : (size(self) > 1 || size(self) == 1 && self >= ''1'') && (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                  segmentBytes:
                    description: 'Not a topic setting: write segment.bytes.'
                    x-kubernetes-preserve-unknown-fields: true
                  segmentMs:
                    description: 'Not a topic setting: write segment.ms.'
                    x-kubernetes-preserve-unknown-fields: true
                  tidemark.ignore.timestamps.ahead.ms:
                    description: 'Not Kafka''s: timestamps further ahead of the engine''s clock than this no longer keep a segment from expiring; its other timestamps count, or its file''s modification time. What was at most an hour ahead when it was written always counts. Left out or -1, all count, as in Kafka. Milliseconds, or with a unit: ms, s, m, h, d, w.'
                    maxLength: 24
                    minimum: -1.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from -1 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                      messageExpression: '''"%s": allowed is a whole number from -1 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                      rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [self.startsWith(''-'') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : self.startsWith(''-'') ? (size(self) < 2 || size(self) == 2 && self <= ''-1'') : (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                  unclean.leader.election.enable:
                    description: 'Whether an out-of-sync replica may become leader. Default: false. Stored and shown; this engine does not act on it.'
                    enum:
                    - true
                    - false
                    - 'true'
                    - 'false'
                    - 'True'
                    - 'False'
                    - 'TRUE'
                    - 'FALSE'
                    x-kubernetes-preserve-unknown-fields: true
                type: object
                x-kubernetes-preserve-unknown-fields: true
                x-kubernetes-validations:
                - fieldPath: '[''cleanupPolicy'']'
                  message: 'is not a topic setting: write cleanup.policy'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''cleanupPolicy''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''cleanupPolicy''].hasValue()'
                - fieldPath: '[''log.cleaner.delete.retention.ms'']'
                  message: 'is not a topic setting: that is the broker''s name, on a topic write delete.retention.ms'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''log.cleaner.delete.retention.ms''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''log.cleaner.delete.retention.ms''].hasValue()'
                - fieldPath: '[''log.cleaner.enable'']'
                  message: 'is not a topic setting: compaction is always on'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''log.cleaner.enable''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''log.cleaner.enable''].hasValue()'
                - fieldPath: '[''log.cleaner.max.compaction.lag.ms'']'
                  message: 'is not a topic setting: that is the broker''s name, on a topic write max.compaction.lag.ms'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''log.cleaner.max.compaction.lag.ms''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''log.cleaner.max.compaction.lag.ms''].hasValue()'
                - fieldPath: '[''log.cleaner.min.cleanable.ratio'']'
                  message: 'is not a topic setting: that is the broker''s name, on a topic write min.cleanable.dirty.ratio'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''log.cleaner.min.cleanable.ratio''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''log.cleaner.min.cleanable.ratio''].hasValue()'
                - fieldPath: '[''log.cleaner.min.compaction.lag.ms'']'
                  message: 'is not a topic setting: that is the broker''s name, on a topic write min.compaction.lag.ms'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''log.cleaner.min.compaction.lag.ms''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''log.cleaner.min.compaction.lag.ms''].hasValue()'
                - fieldPath: '[''log.cleanup.policy'']'
                  message: 'is not a topic setting: that is the broker''s name, on a topic write cleanup.policy'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''log.cleanup.policy''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''log.cleanup.policy''].hasValue()'
                - fieldPath: '[''log.flush.interval.messages'']'
                  message: 'is not a topic setting: that is the broker''s name, on a topic write flush.messages'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''log.flush.interval.messages''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''log.flush.interval.messages''].hasValue()'
                - fieldPath: '[''log.flush.interval.ms'']'
                  message: 'is not a topic setting: that is the broker''s name, on a topic write flush.ms'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''log.flush.interval.ms''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''log.flush.interval.ms''].hasValue()'
                - fieldPath: '[''log.flush.scheduler.interval.ms'']'
                  message: 'is not a topic setting: that is the broker''s name, on a topic write flush.ms'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''log.flush.scheduler.interval.ms''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''log.flush.scheduler.interval.ms''].hasValue()'
                - fieldPath: '[''log.index.interval.bytes'']'
                  message: 'is not a topic setting: that is the broker''s name, on a topic write index.interval.bytes'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''log.index.interval.bytes''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''log.index.interval.bytes''].hasValue()'
                - fieldPath: '[''log.index.size.max.bytes'']'
                  message: 'is not a topic setting: that is the broker''s name, on a topic write segment.index.bytes'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''log.index.size.max.bytes''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''log.index.size.max.bytes''].hasValue()'
                - fieldPath: '[''log.local.retention.bytes'']'
                  message: 'is not a topic setting: that is the broker''s name, on a topic write local.retention.bytes'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''log.local.retention.bytes''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''log.local.retention.bytes''].hasValue()'
                - fieldPath: '[''log.local.retention.ms'']'
                  message: 'is not a topic setting: that is the broker''s name, on a topic write local.retention.ms'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''log.local.retention.ms''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''log.local.retention.ms''].hasValue()'
                - fieldPath: '[''log.message.timestamp.after.max.ms'']'
                  message: 'is not a topic setting: that is the broker''s name, on a topic write message.timestamp.after.max.ms'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''log.message.timestamp.after.max.ms''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''log.message.timestamp.after.max.ms''].hasValue()'
                - fieldPath: '[''log.message.timestamp.before.max.ms'']'
                  message: 'is not a topic setting: that is the broker''s name, on a topic write message.timestamp.before.max.ms'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''log.message.timestamp.before.max.ms''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''log.message.timestamp.before.max.ms''].hasValue()'
                - fieldPath: '[''log.message.timestamp.type'']'
                  message: 'is not a topic setting: that is the broker''s name, on a topic write message.timestamp.type'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''log.message.timestamp.type''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''log.message.timestamp.type''].hasValue()'
                - fieldPath: '[''log.preallocate'']'
                  message: 'is not a topic setting: that is the broker''s name, on a topic write preallocate'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''log.preallocate''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''log.preallocate''].hasValue()'
                - fieldPath: '[''log.remote.copy.lag.bytes'']'
                  message: 'is not a topic setting: that is the broker''s name, on a topic write remote.copy.lag.bytes'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''log.remote.copy.lag.bytes''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''log.remote.copy.lag.bytes''].hasValue()'
                - fieldPath: '[''log.remote.copy.lag.ms'']'
                  message: 'is not a topic setting: that is the broker''s name, on a topic write remote.copy.lag.ms'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''log.remote.copy.lag.ms''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''log.remote.copy.lag.ms''].hasValue()'
                - fieldPath: '[''log.retention.bytes'']'
                  message: 'is not a topic setting: that is the broker''s name, on a topic write retention.bytes'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''log.retention.bytes''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''log.retention.bytes''].hasValue()'
                - fieldPath: '[''log.retention.check.interval.ms'']'
                  message: 'is not a topic setting: it belongs to the engine: start it with --check-interval'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''log.retention.check.interval.ms''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''log.retention.check.interval.ms''].hasValue()'
                - fieldPath: '[''log.retention.hours'']'
                  message: 'is not a topic setting: that is the broker''s name, on a topic write retention.ms, in milliseconds or with a unit such as 36h'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''log.retention.hours''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''log.retention.hours''].hasValue()'
                - fieldPath: '[''log.retention.minutes'']'
                  message: 'is not a topic setting: that is the broker''s name, on a topic write retention.ms, in milliseconds or with a unit such as 90m'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''log.retention.minutes''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''log.retention.minutes''].hasValue()'
                - fieldPath: '[''log.retention.ms'']'
                  message: 'is not a topic setting: that is the broker''s name, on a topic write retention.ms'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''log.retention.ms''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''log.retention.ms''].hasValue()'
                - fieldPath: '[''log.roll.hours'']'
                  message: 'is not a topic setting: that is the broker''s name, on a topic write segment.ms, in milliseconds or with a unit such as 36h'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''log.roll.hours''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''log.roll.hours''].hasValue()'
                - fieldPath: '[''log.roll.jitter.hours'']'
                  message: 'is not a topic setting: that is the broker''s name, on a topic write segment.jitter.ms, in milliseconds or with a unit such as 36h'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''log.roll.jitter.hours''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''log.roll.jitter.hours''].hasValue()'
                - fieldPath: '[''log.roll.jitter.ms'']'
                  message: 'is not a topic setting: that is the broker''s name, on a topic write segment.jitter.ms'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''log.roll.jitter.ms''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''log.roll.jitter.ms''].hasValue()'
                - fieldPath: '[''log.roll.ms'']'
                  message: 'is not a topic setting: that is the broker''s name, on a topic write segment.ms'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''log.roll.ms''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''log.roll.ms''].hasValue()'
                - fieldPath: '[''log.segment.bytes'']'
                  message: 'is not a topic setting: that is the broker''s name, on a topic write segment.bytes'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''log.segment.bytes''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''log.segment.bytes''].hasValue()'
                - fieldPath: '[''log.segment.delete.delay.ms'']'
                  message: 'is not a topic setting: that is the broker''s name, on a topic write file.delete.delay.ms'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''log.segment.delete.delay.ms''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''log.segment.delete.delay.ms''].hasValue()'
                - fieldPath: '[''message.max.bytes'']'
                  message: 'is not a topic setting: that is the broker''s name, on a topic write max.message.bytes'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''message.max.bytes''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''message.max.bytes''].hasValue()'
                - fieldPath: '[''rentention.ms'']'
                  message: 'is not a topic setting: did you mean retention.ms?'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''rentention.ms''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''rentention.ms''].hasValue()'
                - fieldPath: '[''retenion.ms'']'
                  message: 'is not a topic setting: did you mean retention.ms?'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''retenion.ms''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''retenion.ms''].hasValue()'
                - fieldPath: '[''retension.bytes'']'
                  message: 'is not a topic setting: did you mean retention.bytes?'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''retension.bytes''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''retension.bytes''].hasValue()'
                - fieldPath: '[''retension.ms'']'
                  message: 'is not a topic setting: did you mean retention.ms?'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''retension.ms''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''retension.ms''].hasValue()'
                - fieldPath: '[''retention.hours'']'
                  message: 'is not a topic setting: write retention.ms, in milliseconds or with a unit such as 36h'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''retention.hours''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''retention.hours''].hasValue()'
                - fieldPath: '[''retention.minutes'']'
                  message: 'is not a topic setting: write retention.ms, in milliseconds or with a unit such as 90m'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''retention.minutes''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''retention.minutes''].hasValue()'
                - fieldPath: '[''retentionBytes'']'
                  message: 'is not a topic setting: write retention.bytes'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''retentionBytes''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''retentionBytes''].hasValue()'
                - fieldPath: '[''retentionMs'']'
                  message: 'is not a topic setting: write retention.ms'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''retentionMs''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''retentionMs''].hasValue()'
                - fieldPath: '[''retetion.ms'']'
                  message: 'is not a topic setting: did you mean retention.ms?'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''retetion.ms''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''retetion.ms''].hasValue()'
                - fieldPath: '[''segement.ms'']'
                  message: 'is not a topic setting: did you mean segment.ms?'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''segement.ms''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''segement.ms''].hasValue()'
                - fieldPath: '[''segmentBytes'']'
                  message: 'is not a topic setting: write segment.bytes'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''segmentBytes''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''segmentBytes''].hasValue()'
                - fieldPath: '[''segmentMs'']'
                  message: 'is not a topic setting: write segment.ms'
                  optionalOldSelf: true
                  reason: FieldValueForbidden
                  rule: '!dyn(self)[?''segmentMs''].hasValue() || oldSelf.hasValue() && dyn(oldSelf.value())[?''segmentMs''].hasValue()'
              deletionDelay:
                description: 'With deletionPolicy Delete, how long the Kafka topic is kept after this resource is deleted. The resource is removed at once; after the delay, the topic stays until its readers allow the deletion; in milliseconds or with a unit: 24h. A Topic that declares the topic again meanwhile takes it back with its records.'
                maxLength: 24
                maximum: 31536000000.0
                minimum: 1000.0
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: allowed is a whole number from 1000 to 31536000000 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                  messageExpression: '''"%s": allowed is a whole number from 1000 to 31536000000 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                  rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) > 6 || size(self) == 6 && self >= ''1000ms'') && (size(self) < 13 || size(self) == 13 && self <= ''31536000000ms'') : self.endsWith(''s'') ? (size(self) > 2 || size(self) == 2 && self >= ''1s'') && (size(self) < 9 || size(self) == 9 && self <= ''31536000s'') : self.endsWith(''m'') ? (size(self) > 2 || size(self) == 2 && self >= ''1m'') && (size(self) < 7 || size(self) == 7 && self <= ''525600m'') : self.endsWith(''h'') ? (size(self) > 2 || size(self) == 2 && self >= ''1h'') && (size(self) < 5 || size(self) == 5 && self <= ''8760h'') : self.endsWith(''d'') ? (size(self) > 2 || size(self) == 2 && self >= ''1d'') && (size(self) < 4 || size(self) == 4 && self <= ''365d'') : self.endsWith(''w'') ? (size(self) > 2 || size(self) == 2 && self >= ''1w'') && (size(self) < 3 || size(self) == 3 && self <= ''52w'') : (size(self) > 4 || size(self) == 4 && self >= ''1000'') && (size(self) < 11 || size(self) == 11 && self <= ''31536000000''))'
              deletionPolicy:
                description: What happens to the data when this resource is deleted. Retain (the default) keeps the topic and its data; Delete removes both, once no reader is behind or readers.onLoss is Allow.
                enum:
                - Retain
                - Delete
                nullable: true
                type: string
              maxAge:
                description: 'The longest that a record may stay after it was written; in milliseconds or with a unit: 24h. maxAge deletes nothing: the condition MaxAgeOk reports whether the settings and records meet this limit, and which settings would.'
                maxLength: 24
                minimum: 1000.0
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: allowed is a whole number from 1000 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                  messageExpression: '''"%s": allowed is a whole number from 1000 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                  rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) > 6 || size(self) == 6 && self >= ''1000ms'') && (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) > 2 || size(self) == 2 && self >= ''1s'') && (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) > 2 || size(self) == 2 && self >= ''1m'') && (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) > 2 || size(self) == 2 && self >= ''1h'') && (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) > 2 || size(self) == 2 && self >= ''1d'') && (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) > 2 || size(self) == 2 && self >= ''1w'') && (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : (size(self) > 4 || size(self) == 4 && self >= ''1000'') && (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
              minAge:
                description: 'The minimum time that a record is kept, even after every reader has read it; in milliseconds or with a unit: 365d. It blocks a retention.ms or a trim below it, and any other change or deletion that would remove a younger record. Accepting a loss does not override minAge.'
                maxLength: 24
                minimum: 1000.0
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: allowed is a whole number from 1000 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                  messageExpression: '''"%s": allowed is a whole number from 1000 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                  rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) > 6 || size(self) == 6 && self >= ''1000ms'') && (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) > 2 || size(self) == 2 && self >= ''1s'') && (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) > 2 || size(self) == 2 && self >= ''1m'') && (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) > 2 || size(self) == 2 && self >= ''1h'') && (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) > 2 || size(self) == 2 && self >= ''1d'') && (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) > 2 || size(self) == 2 && self >= ''1w'') && (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : (size(self) > 4 || size(self) == 4 && self >= ''1000'') && (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
              partitionConfig:
                description: Settings of single partitions, which override those of the topic.
                items:
                  properties:
                    config:
                      description: Settings of the partition; the same keys as in spec.config.
                      properties:
                        cleanup.policy:
                          enum:
                          - ''
                          - compact
                          - delete
                          - compact,delete
                          - delete,compact
                          type: string
                        cleanupPolicy:
                          x-kubernetes-preserve-unknown-fields: true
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
                          - '-1'
                          - '1'
                          - '2'
                          - '3'
                          - '4'
                          - '5'
                          - '6'
                          - '7'
                          - '8'
                          - '9'
                          x-kubernetes-int-or-string: true
                        compression.lz4.level:
                          maxLength: 24
                          maximum: 17.0
                          minimum: 1.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: allowed is a whole number from 1 to 17
                            messageExpression: '''"%s": allowed is a whole number from 1 to 17''.format([self])'
                            rule: type(self) in [int] || [0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && ((size(self) > 1 || size(self) == 1 && self >= '1') && (size(self) < 2 || size(self) == 2 && self <= '17'))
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
                            messageExpression: '''"%s": allowed is a whole number from -131072 to 22''.format([self])'
                            rule: 'type(self) in [int] || [0].all(u, [self.startsWith(''-'') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.startsWith(''-'') ? (size(self) < 7 || size(self) == 7 && self <= ''-131072'') : (size(self) < 2 || size(self) == 2 && self <= ''22''))'
                        delete.retention.ms:
                          maxLength: 24
                          minimum: 0.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                            messageExpression: '''"%s": allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                            rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                        errors.deadletterqueue.group.enable:
                          enum:
                          - true
                          - false
                          - 'true'
                          - 'false'
                          x-kubernetes-preserve-unknown-fields: true
                        file.delete.delay.ms:
                          maxLength: 24
                          minimum: 0.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                            messageExpression: '''"%s": allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                            rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                        flush.messages:
                          maxLength: 24
                          minimum: 1.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: allowed is a whole number from 1 to 9223372036854775807 (records)
                            messageExpression: '''"%s": allowed is a whole number from 1 to 9223372036854775807 (records)''.format([self])'
                            rule: type(self) in [int] || [0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && ((size(self) > 1 || size(self) == 1 && self >= '1') && (size(self) < 19 || size(self) == 19 && self <= '9223372036854775807'))
                        flush.ms:
                          maxLength: 24
                          minimum: 0.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                            messageExpression: '''"%s": allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                            rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                        follower.replication.throttled.replicas:
                          maxLength: 32767
                          type: string
                        index.interval.bytes:
                          maxLength: 24
                          maximum: 2147483647.0
                          minimum: 0.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: allowed is a whole number from 0 to 2147483647 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                            messageExpression: '''"%s": allowed is a whole number from 0 to 2147483647 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi''.format([self])'
                            rule: 'type(self) in [int] || [self.endsWith(''Ki'') || self.endsWith(''Mi'') || self.endsWith(''Gi'') || self.endsWith(''Ti'') || self.endsWith(''Pi'') ? 2 : self.endsWith(''k'') || self.endsWith(''M'') || self.endsWith(''G'') || self.endsWith(''T'') || self.endsWith(''P'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''Ki'') ? (size(self) < 9 || size(self) == 9 && self <= ''2097151Ki'') : self.endsWith(''Mi'') ? (size(self) < 6 || size(self) == 6 && self <= ''2047Mi'') : self.endsWith(''Gi'') ? (size(self) < 3 || size(self) == 3 && self <= ''1Gi'') : self.endsWith(''Ti'') ? (size(self) < 3 || size(self) == 3 && self <= ''0Ti'') : self.endsWith(''Pi'') ? (size(self) < 3 || size(self) == 3 && self <= ''0Pi'') : self.endsWith(''k'') ? (size(self) < 8 || size(self) == 8 && self <= ''2147483k'') : self.endsWith(''M'') ? (size(self) < 5 || size(self) == 5 && self <= ''2147M'') : self.endsWith(''G'') ? (size(self) < 2 || size(self) == 2 && self <= ''2G'') : self.endsWith(''T'') ? (size(self) < 2 || size(self) == 2 && self <= ''0T'') : self.endsWith(''P'') ? (size(self) < 2 || size(self) == 2 && self <= ''0P'') : (size(self) < 10 || size(self) == 10 && self <= ''2147483647''))'
                        internal.segment.bytes:
                          maxLength: 24
                          maximum: 2147483647.0
                          minimum: 1.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: allowed is a whole number from 1 to 2147483647 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                            messageExpression: '''"%s": allowed is a whole number from 1 to 2147483647 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi''.format([self])'
                            rule: 'type(self) in [int] || [self.endsWith(''Ki'') || self.endsWith(''Mi'') || self.endsWith(''Gi'') || self.endsWith(''Ti'') || self.endsWith(''Pi'') ? 2 : self.endsWith(''k'') || self.endsWith(''M'') || self.endsWith(''G'') || self.endsWith(''T'') || self.endsWith(''P'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''Ki'') ? (size(self) > 3 || size(self) == 3 && self >= ''1Ki'') && (size(self) < 9 || size(self) == 9 && self <= ''2097151Ki'') : self.endsWith(''Mi'') ? (size(self) > 3 || size(self) == 3 && self >= ''1Mi'') && (size(self) < 6 || size(self) == 6 && self <= ''2047Mi'') : self.endsWith(''Gi'') ? (size(self) > 3 || size(self) == 3 && self >= ''1Gi'') && (size(self) < 3 || size(self) == 3 && self <= ''1Gi'') : self.endsWith(''Ti'') ? (size(self) > 3 || size(self) == 3 && self >= ''1Ti'') && (size(self) < 3 || size(self) == 3 && self <= ''0Ti'') : self.endsWith(''Pi'') ? (size(self) > 3 || size(self) == 3 && self >= ''1Pi'') && (size(self) < 3 || size(self) == 3 && self <= ''0Pi'') : self.endsWith(''k'') ? (size(self) > 2 || size(self) == 2 && self >= ''1k'') && (size(self) < 8 || size(self) == 8 && self <= ''2147483k'') : self.endsWith(''M'') ? (size(self) > 2 || size(self) == 2 && self >= ''1M'') && (size(self) < 5 || size(self) == 5 && self <= ''2147M'') : self.endsWith(''G'') ? (size(self) > 2 || size(self) == 2 && self >= ''1G'') && (size(self) < 2 || size(self) == 2 && self <= ''2G'') : self.endsWith(''T'') ? (size(self) > 2 || size(self) == 2 && self >= ''1T'') && (size(self) < 2 || size(self) == 2 && self <= ''0T'') : self.endsWith(''P'') ? (size(self) > 2 || size(self) == 2 && self >= ''1P'') && (size(self) < 2 || size(self) == 2 && self <= ''0P'') : (size(self) > 1 || size(self) == 1 && self >= ''1'') && (size(self) < 10 || size(self) == 10 && self <= ''2147483647''))'
                        leader.replication.throttled.replicas:
                          maxLength: 32767
                          type: string
                        local.retention.bytes:
                          maxLength: 24
                          minimum: -2.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: allowed is a whole number from -2 to 9223372036854775807 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                            messageExpression: '''"%s": allowed is a whole number from -2 to 9223372036854775807 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi''.format([self])'
                            rule: 'type(self) in [int] || [self.endsWith(''Ki'') || self.endsWith(''Mi'') || self.endsWith(''Gi'') || self.endsWith(''Ti'') || self.endsWith(''Pi'') ? 2 : self.endsWith(''k'') || self.endsWith(''M'') || self.endsWith(''G'') || self.endsWith(''T'') || self.endsWith(''P'') ? 1 : 0].all(u, [self.startsWith(''-'') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''Ki'') ? (size(self) < 18 || size(self) == 18 && self <= ''9007199254740991Ki'') : self.endsWith(''Mi'') ? (size(self) < 15 || size(self) == 15 && self <= ''8796093022207Mi'') : self.endsWith(''Gi'') ? (size(self) < 12 || size(self) == 12 && self <= ''8589934591Gi'') : self.endsWith(''Ti'') ? (size(self) < 9 || size(self) == 9 && self <= ''8388607Ti'') : self.endsWith(''Pi'') ? (size(self) < 6 || size(self) == 6 && self <= ''8191Pi'') : self.endsWith(''k'') ? (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775k'') : self.endsWith(''M'') ? (size(self) < 14 || size(self) == 14 && self <= ''9223372036854M'') : self.endsWith(''G'') ? (size(self) < 11 || size(self) == 11 && self <= ''9223372036G'') : self.endsWith(''T'') ? (size(self) < 8 || size(self) == 8 && self <= ''9223372T'') : self.endsWith(''P'') ? (size(self) < 5 || size(self) == 5 && self <= ''9223P'') : self.startsWith(''-'') ? (size(self) < 2 || size(self) == 2 && self <= ''-2'') : (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                        local.retention.ms:
                          maxLength: 24
                          minimum: -2.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: allowed is a whole number from -2 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                            messageExpression: '''"%s": allowed is a whole number from -2 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                            rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [self.startsWith(''-'') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : self.startsWith(''-'') ? (size(self) < 2 || size(self) == 2 && self <= ''-2'') : (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                        log.cleaner.delete.retention.ms:
                          x-kubernetes-preserve-unknown-fields: true
                        log.cleaner.enable:
                          x-kubernetes-preserve-unknown-fields: true
                        log.cleaner.max.compaction.lag.ms:
                          x-kubernetes-preserve-unknown-fields: true
                        log.cleaner.min.cleanable.ratio:
                          x-kubernetes-preserve-unknown-fields: true
                        log.cleaner.min.compaction.lag.ms:
                          x-kubernetes-preserve-unknown-fields: true
                        log.cleanup.policy:
                          x-kubernetes-preserve-unknown-fields: true
                        log.flush.interval.messages:
                          x-kubernetes-preserve-unknown-fields: true
                        log.flush.interval.ms:
                          x-kubernetes-preserve-unknown-fields: true
                        log.flush.scheduler.interval.ms:
                          x-kubernetes-preserve-unknown-fields: true
                        log.index.interval.bytes:
                          x-kubernetes-preserve-unknown-fields: true
                        log.index.size.max.bytes:
                          x-kubernetes-preserve-unknown-fields: true
                        log.local.retention.bytes:
                          x-kubernetes-preserve-unknown-fields: true
                        log.local.retention.ms:
                          x-kubernetes-preserve-unknown-fields: true
                        log.message.timestamp.after.max.ms:
                          x-kubernetes-preserve-unknown-fields: true
                        log.message.timestamp.before.max.ms:
                          x-kubernetes-preserve-unknown-fields: true
                        log.message.timestamp.type:
                          x-kubernetes-preserve-unknown-fields: true
                        log.preallocate:
                          x-kubernetes-preserve-unknown-fields: true
                        log.remote.copy.lag.bytes:
                          x-kubernetes-preserve-unknown-fields: true
                        log.remote.copy.lag.ms:
                          x-kubernetes-preserve-unknown-fields: true
                        log.retention.bytes:
                          x-kubernetes-preserve-unknown-fields: true
                        log.retention.check.interval.ms:
                          x-kubernetes-preserve-unknown-fields: true
                        log.retention.hours:
                          x-kubernetes-preserve-unknown-fields: true
                        log.retention.minutes:
                          x-kubernetes-preserve-unknown-fields: true
                        log.retention.ms:
                          x-kubernetes-preserve-unknown-fields: true
                        log.roll.hours:
                          x-kubernetes-preserve-unknown-fields: true
                        log.roll.jitter.hours:
                          x-kubernetes-preserve-unknown-fields: true
                        log.roll.jitter.ms:
                          x-kubernetes-preserve-unknown-fields: true
                        log.roll.ms:
                          x-kubernetes-preserve-unknown-fields: true
                        log.segment.bytes:
                          x-kubernetes-preserve-unknown-fields: true
                        log.segment.delete.delay.ms:
                          x-kubernetes-preserve-unknown-fields: true
                        max.compaction.lag.ms:
                          maxLength: 24
                          minimum: 1.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: allowed is a whole number from 1 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                            messageExpression: '''"%s": allowed is a whole number from 1 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                            rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) > 3 || size(self) == 3 && self >= ''1ms'') && (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) > 2 || size(self) == 2 && self >= ''1s'') && (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) > 2 || size(self) == 2 && self >= ''1m'') && (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) > 2 || size(self) == 2 && self >= ''1h'') && (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) > 2 || size(self) == 2 && self >= ''1d'') && (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) > 2 || size(self) == 2 && self >= ''1w'') && (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : (size(self) > 1 || size(self) == 1 && self >= ''1'') && (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                        max.decompressed.message.bytes:
                          maxLength: 24
                          maximum: 2147483647.0
                          minimum: 0.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: allowed is a whole number from 0 to 2147483647 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                            messageExpression: '''"%s": allowed is a whole number from 0 to 2147483647 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi''.format([self])'
                            rule: 'type(self) in [int] || [self.endsWith(''Ki'') || self.endsWith(''Mi'') || self.endsWith(''Gi'') || self.endsWith(''Ti'') || self.endsWith(''Pi'') ? 2 : self.endsWith(''k'') || self.endsWith(''M'') || self.endsWith(''G'') || self.endsWith(''T'') || self.endsWith(''P'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''Ki'') ? (size(self) < 9 || size(self) == 9 && self <= ''2097151Ki'') : self.endsWith(''Mi'') ? (size(self) < 6 || size(self) == 6 && self <= ''2047Mi'') : self.endsWith(''Gi'') ? (size(self) < 3 || size(self) == 3 && self <= ''1Gi'') : self.endsWith(''Ti'') ? (size(self) < 3 || size(self) == 3 && self <= ''0Ti'') : self.endsWith(''Pi'') ? (size(self) < 3 || size(self) == 3 && self <= ''0Pi'') : self.endsWith(''k'') ? (size(self) < 8 || size(self) == 8 && self <= ''2147483k'') : self.endsWith(''M'') ? (size(self) < 5 || size(self) == 5 && self <= ''2147M'') : self.endsWith(''G'') ? (size(self) < 2 || size(self) == 2 && self <= ''2G'') : self.endsWith(''T'') ? (size(self) < 2 || size(self) == 2 && self <= ''0T'') : self.endsWith(''P'') ? (size(self) < 2 || size(self) == 2 && self <= ''0P'') : (size(self) < 10 || size(self) == 10 && self <= ''2147483647''))'
                        max.message.bytes:
                          maxLength: 24
                          maximum: 2147483647.0
                          minimum: 0.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: allowed is a whole number from 0 to 2147483647 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                            messageExpression: '''"%s": allowed is a whole number from 0 to 2147483647 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi''.format([self])'
                            rule: 'type(self) in [int] || [self.endsWith(''Ki'') || self.endsWith(''Mi'') || self.endsWith(''Gi'') || self.endsWith(''Ti'') || self.endsWith(''Pi'') ? 2 : self.endsWith(''k'') || self.endsWith(''M'') || self.endsWith(''G'') || self.endsWith(''T'') || self.endsWith(''P'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''Ki'') ? (size(self) < 9 || size(self) == 9 && self <= ''2097151Ki'') : self.endsWith(''Mi'') ? (size(self) < 6 || size(self) == 6 && self <= ''2047Mi'') : self.endsWith(''Gi'') ? (size(self) < 3 || size(self) == 3 && self <= ''1Gi'') : self.endsWith(''Ti'') ? (size(self) < 3 || size(self) == 3 && self <= ''0Ti'') : self.endsWith(''Pi'') ? (size(self) < 3 || size(self) == 3 && self <= ''0Pi'') : self.endsWith(''k'') ? (size(self) < 8 || size(self) == 8 && self <= ''2147483k'') : self.endsWith(''M'') ? (size(self) < 5 || size(self) == 5 && self <= ''2147M'') : self.endsWith(''G'') ? (size(self) < 2 || size(self) == 2 && self <= ''2G'') : self.endsWith(''T'') ? (size(self) < 2 || size(self) == 2 && self <= ''0T'') : self.endsWith(''P'') ? (size(self) < 2 || size(self) == 2 && self <= ''0P'') : (size(self) < 10 || size(self) == 10 && self <= ''2147483647''))'
                        message.max.bytes:
                          x-kubernetes-preserve-unknown-fields: true
                        message.timestamp.after.max.ms:
                          maxLength: 24
                          minimum: 0.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                            messageExpression: '''"%s": allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                            rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                        message.timestamp.before.max.ms:
                          maxLength: 24
                          minimum: 0.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                            messageExpression: '''"%s": allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                            rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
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
                          - message: allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                            messageExpression: '''"%s": allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                            rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                        min.insync.replicas:
                          maxLength: 24
                          maximum: 2147483647.0
                          minimum: 1.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: allowed is a whole number from 1 to 2147483647
                            messageExpression: '''"%s": allowed is a whole number from 1 to 2147483647''.format([self])'
                            rule: type(self) in [int] || [0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= '0' && self.charAt(i) <= '9'))) && ((size(self) > 1 || size(self) == 1 && self >= '1') && (size(self) < 10 || size(self) == 10 && self <= '2147483647'))
                        preallocate:
                          enum:
                          - true
                          - false
                          - 'true'
                          - 'false'
                          x-kubernetes-preserve-unknown-fields: true
                        remote.copy.lag.bytes:
                          maxLength: 24
                          minimum: -1.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: allowed is a whole number from -1 to 9223372036854775807 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                            messageExpression: '''"%s": allowed is a whole number from -1 to 9223372036854775807 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi''.format([self])'
                            rule: 'type(self) in [int] || [self.endsWith(''Ki'') || self.endsWith(''Mi'') || self.endsWith(''Gi'') || self.endsWith(''Ti'') || self.endsWith(''Pi'') ? 2 : self.endsWith(''k'') || self.endsWith(''M'') || self.endsWith(''G'') || self.endsWith(''T'') || self.endsWith(''P'') ? 1 : 0].all(u, [self.startsWith(''-'') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''Ki'') ? (size(self) < 18 || size(self) == 18 && self <= ''9007199254740991Ki'') : self.endsWith(''Mi'') ? (size(self) < 15 || size(self) == 15 && self <= ''8796093022207Mi'') : self.endsWith(''Gi'') ? (size(self) < 12 || size(self) == 12 && self <= ''8589934591Gi'') : self.endsWith(''Ti'') ? (size(self) < 9 || size(self) == 9 && self <= ''8388607Ti'') : self.endsWith(''Pi'') ? (size(self) < 6 || size(self) == 6 && self <= ''8191Pi'') : self.endsWith(''k'') ? (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775k'') : self.endsWith(''M'') ? (size(self) < 14 || size(self) == 14 && self <= ''9223372036854M'') : self.endsWith(''G'') ? (size(self) < 11 || size(self) == 11 && self <= ''9223372036G'') : self.endsWith(''T'') ? (size(self) < 8 || size(self) == 8 && self <= ''9223372T'') : self.endsWith(''P'') ? (size(self) < 5 || size(self) == 5 && self <= ''9223P'') : self.startsWith(''-'') ? (size(self) < 2 || size(self) == 2 && self <= ''-1'') : (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                        remote.copy.lag.ms:
                          maxLength: 24
                          minimum: -1.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: allowed is a whole number from -1 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                            messageExpression: '''"%s": allowed is a whole number from -1 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                            rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [self.startsWith(''-'') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : self.startsWith(''-'') ? (size(self) < 2 || size(self) == 2 && self <= ''-1'') : (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                        remote.log.copy.disable:
                          enum:
                          - true
                          - false
                          - 'true'
                          - 'false'
                          x-kubernetes-preserve-unknown-fields: true
                        remote.log.delete.on.disable:
                          enum:
                          - true
                          - false
                          - 'true'
                          - 'false'
                          x-kubernetes-preserve-unknown-fields: true
                        remote.storage.enable:
                          enum:
                          - false
                          - 'false'
                          x-kubernetes-preserve-unknown-fields: true
                        rentention.ms:
                          x-kubernetes-preserve-unknown-fields: true
                        retenion.ms:
                          x-kubernetes-preserve-unknown-fields: true
                        retension.bytes:
                          x-kubernetes-preserve-unknown-fields: true
                        retension.ms:
                          x-kubernetes-preserve-unknown-fields: true
                        retention.bytes:
                          maxLength: 24
                          minimum: -1.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: allowed is a whole number from -1 to 9223372036854775807 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                            messageExpression: '''"%s": allowed is a whole number from -1 to 9223372036854775807 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi''.format([self])'
                            rule: 'type(self) in [int] || [self.endsWith(''Ki'') || self.endsWith(''Mi'') || self.endsWith(''Gi'') || self.endsWith(''Ti'') || self.endsWith(''Pi'') ? 2 : self.endsWith(''k'') || self.endsWith(''M'') || self.endsWith(''G'') || self.endsWith(''T'') || self.endsWith(''P'') ? 1 : 0].all(u, [self.startsWith(''-'') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''Ki'') ? (size(self) < 18 || size(self) == 18 && self <= ''9007199254740991Ki'') : self.endsWith(''Mi'') ? (size(self) < 15 || size(self) == 15 && self <= ''8796093022207Mi'') : self.endsWith(''Gi'') ? (size(self) < 12 || size(self) == 12 && self <= ''8589934591Gi'') : self.endsWith(''Ti'') ? (size(self) < 9 || size(self) == 9 && self <= ''8388607Ti'') : self.endsWith(''Pi'') ? (size(self) < 6 || size(self) == 6 && self <= ''8191Pi'') : self.endsWith(''k'') ? (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775k'') : self.endsWith(''M'') ? (size(self) < 14 || size(self) == 14 && self <= ''9223372036854M'') : self.endsWith(''G'') ? (size(self) < 11 || size(self) == 11 && self <= ''9223372036G'') : self.endsWith(''T'') ? (size(self) < 8 || size(self) == 8 && self <= ''9223372T'') : self.endsWith(''P'') ? (size(self) < 5 || size(self) == 5 && self <= ''9223P'') : self.startsWith(''-'') ? (size(self) < 2 || size(self) == 2 && self <= ''-1'') : (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                        retention.hours:
                          x-kubernetes-preserve-unknown-fields: true
                        retention.minutes:
                          x-kubernetes-preserve-unknown-fields: true
                        retention.ms:
                          maxLength: 24
                          minimum: -1.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: allowed is a whole number from -1 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                            messageExpression: '''"%s": allowed is a whole number from -1 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                            rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [self.startsWith(''-'') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : self.startsWith(''-'') ? (size(self) < 2 || size(self) == 2 && self <= ''-1'') : (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                        retentionBytes:
                          x-kubernetes-preserve-unknown-fields: true
                        retentionMs:
                          x-kubernetes-preserve-unknown-fields: true
                        retetion.ms:
                          x-kubernetes-preserve-unknown-fields: true
                        segement.ms:
                          x-kubernetes-preserve-unknown-fields: true
                        segment.bytes:
                          maxLength: 24
                          maximum: 2147483647.0
                          minimum: 1048576.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: allowed is a whole number from 1048576 to 2147483647 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                            messageExpression: '''"%s": allowed is a whole number from 1048576 to 2147483647 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi''.format([self])'
                            rule: 'type(self) in [int] || [self.endsWith(''Ki'') || self.endsWith(''Mi'') || self.endsWith(''Gi'') || self.endsWith(''Ti'') || self.endsWith(''Pi'') ? 2 : self.endsWith(''k'') || self.endsWith(''M'') || self.endsWith(''G'') || self.endsWith(''T'') || self.endsWith(''P'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''Ki'') ? (size(self) > 6 || size(self) == 6 && self >= ''1024Ki'') && (size(self) < 9 || size(self) == 9 && self <= ''2097151Ki'') : self.endsWith(''Mi'') ? (size(self) > 3 || size(self) == 3 && self >= ''1Mi'') && (size(self) < 6 || size(self) == 6 && self <= ''2047Mi'') : self.endsWith(''Gi'') ? (size(self) > 3 || size(self) == 3 && self >= ''1Gi'') && (size(self) < 3 || size(self) == 3 && self <= ''1Gi'') : self.endsWith(''Ti'') ? (size(self) > 3 || size(self) == 3 && self >= ''1Ti'') && (size(self) < 3 || size(self) == 3 && self <= ''0Ti'') : self.endsWith(''Pi'') ? (size(self) > 3 || size(self) == 3 && self >= ''1Pi'') && (size(self) < 3 || size(self) == 3 && self <= ''0Pi'') : self.endsWith(''k'') ? (size(self) > 5 || size(self) == 5 && self >= ''1049k'') && (size(self) < 8 || size(self) == 8 && self <= ''2147483k'') : self.endsWith(''M'') ? (size(self) > 2 || size(self) == 2 && self >= ''2M'') && (size(self) < 5 || size(self) == 5 && self <= ''2147M'') : self.endsWith(''G'') ? (size(self) > 2 || size(self) == 2 && self >= ''1G'') && (size(self) < 2 || size(self) == 2 && self <= ''2G'') : self.endsWith(''T'') ? (size(self) > 2 || size(self) == 2 && self >= ''1T'') && (size(self) < 2 || size(self) == 2 && self <= ''0T'') : self.endsWith(''P'') ? (size(self) > 2 || size(self) == 2 && self >= ''1P'') && (size(self) < 2 || size(self) == 2 && self <= ''0P'') : (size(self) > 7 || size(self) == 7 && self >= ''1048576'') && (size(self) < 10 || size(self) == 10 && self <= ''2147483647''))'
                        segment.index.bytes:
                          maxLength: 24
                          maximum: 2147483647.0
                          minimum: 12.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: allowed is a whole number from 12 to 2147483647 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
                            messageExpression: '''"%s": allowed is a whole number from 12 to 2147483647 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi''.format([self])'
                            rule: 'type(self) in [int] || [self.endsWith(''Ki'') || self.endsWith(''Mi'') || self.endsWith(''Gi'') || self.endsWith(''Ti'') || self.endsWith(''Pi'') ? 2 : self.endsWith(''k'') || self.endsWith(''M'') || self.endsWith(''G'') || self.endsWith(''T'') || self.endsWith(''P'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''Ki'') ? (size(self) > 3 || size(self) == 3 && self >= ''1Ki'') && (size(self) < 9 || size(self) == 9 && self <= ''2097151Ki'') : self.endsWith(''Mi'') ? (size(self) > 3 || size(self) == 3 && self >= ''1Mi'') && (size(self) < 6 || size(self) == 6 && self <= ''2047Mi'') : self.endsWith(''Gi'') ? (size(self) > 3 || size(self) == 3 && self >= ''1Gi'') && (size(self) < 3 || size(self) == 3 && self <= ''1Gi'') : self.endsWith(''Ti'') ? (size(self) > 3 || size(self) == 3 && self >= ''1Ti'') && (size(self) < 3 || size(self) == 3 && self <= ''0Ti'') : self.endsWith(''Pi'') ? (size(self) > 3 || size(self) == 3 && self >= ''1Pi'') && (size(self) < 3 || size(self) == 3 && self <= ''0Pi'') : self.endsWith(''k'') ? (size(self) > 2 || size(self) == 2 && self >= ''1k'') && (size(self) < 8 || size(self) == 8 && self <= ''2147483k'') : self.endsWith(''M'') ? (size(self) > 2 || size(self) == 2 && self >= ''1M'') && (size(self) < 5 || size(self) == 5 && self <= ''2147M'') : self.endsWith(''G'') ? (size(self) > 2 || size(self) == 2 && self >= ''1G'') && (size(self) < 2 || size(self) == 2 && self <= ''2G'') : self.endsWith(''T'') ? (size(self) > 2 || size(self) == 2 && self >= ''1T'') && (size(self) < 2 || size(self) == 2 && self <= ''0T'') : self.endsWith(''P'') ? (size(self) > 2 || size(self) == 2 && self >= ''1P'') && (size(self) < 2 || size(self) == 2 && self <= ''0P'') : (size(self) > 2 || size(self) == 2 && self >= ''12'') && (size(self) < 10 || size(self) == 10 && self <= ''2147483647''))'
                        segment.jitter.ms:
                          maxLength: 24
                          minimum: 0.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                            messageExpression: '''"%s": allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                            rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                        segment.ms:
                          maxLength: 24
                          minimum: 1.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: allowed is a whole number from 1 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                            messageExpression: '''"%s": allowed is a whole number from 1 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                            rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) > 3 || size(self) == 3 && self >= ''1ms'') && (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) > 2 || size(self) == 2 && self >= ''1s'') && (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) > 2 || size(self) == 2 && self >= ''1m'') && (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) > 2 || size(self) == 2 && self >= ''1h'') && (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) > 2 || size(self) == 2 && self >= ''1d'') && (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) > 2 || size(self) == 2 && self >= ''1w'') && (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : (size(self) > 1 || size(self) == 1 && self >= ''1'') && (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                        segmentBytes:
                          x-kubernetes-preserve-unknown-fields: true
                        segmentMs:
                          x-kubernetes-preserve-unknown-fields: true
                        tidemark.ignore.timestamps.ahead.ms:
                          maxLength: 24
                          minimum: -1.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: allowed is a whole number from -1 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                            messageExpression: '''"%s": allowed is a whole number from -1 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                            rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [self.startsWith(''-'') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : self.startsWith(''-'') ? (size(self) < 2 || size(self) == 2 && self <= ''-1'') : (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                        unclean.leader.election.enable:
                          enum:
                          - true
                          - false
                          - 'true'
                          - 'false'
                          x-kubernetes-preserve-unknown-fields: true
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                      x-kubernetes-validations:
                      - messageExpression: 'dyn(self)[?''cleanupPolicy''].hasValue() ? "cleanupPolicy is not a topic setting: write cleanup.policy" : dyn(self)[?''log.cleaner.delete.retention.ms''].hasValue() ? "log.cleaner.delete.retention.ms is not a topic setting: that is the broker''s name, on a topic write delete.retention.ms" : dyn(self)[?''log.cleaner.enable''].hasValue() ? "log.cleaner.enable is not a topic setting: compaction is always on" : dyn(self)[?''log.cleaner.max.compaction.lag.ms''].hasValue() ? "log.cleaner.max.compaction.lag.ms is not a topic setting: that is the broker''s name, on a topic write max.compaction.lag.ms" : dyn(self)[?''log.cleaner.min.cleanable.ratio''].hasValue() ? "log.cleaner.min.cleanable.ratio is not a topic setting: that is the broker''s name, on a topic write min.cleanable.dirty.ratio" : dyn(self)[?''log.cleaner.min.compaction.lag.ms''].hasValue() ? "log.cleaner.min.compaction.lag.ms is not a topic setting: that is the broker''s name, on a topic write min.compaction.lag.ms" : dyn(self)[?''log.cleanup.policy''].hasValue() ? "log.cleanup.policy is not a topic setting: that is the broker''s name, on a topic write cleanup.policy" : dyn(self)[?''log.flush.interval.messages''].hasValue() ? "log.flush.interval.messages is not a topic setting: that is the broker''s name, on a topic write flush.messages" : dyn(self)[?''log.flush.interval.ms''].hasValue() ? "log.flush.interval.ms is not a topic setting: that is the broker''s name, on a topic write flush.ms" : dyn(self)[?''log.flush.scheduler.interval.ms''].hasValue() ? "log.flush.scheduler.interval.ms is not a topic setting: that is the broker''s name, on a topic write flush.ms" : dyn(self)[?''log.index.interval.bytes''].hasValue() ? "log.index.interval.bytes is not a topic setting: that is the broker''s name, on a topic write index.interval.bytes" : dyn(self)[?''log.index.size.max.bytes''].hasValue() ? "log.index.size.max.bytes is not a topic setting: that is the broker''s name, on a topic write segment.index.bytes" : dyn(self)[?''log.local.retention.bytes''].hasValue() ? "log.local.retention.bytes is not a topic setting: that is the broker''s name, on a topic write local.retention.bytes" : dyn(self)[?''log.local.retention.ms''].hasValue() ? "log.local.retention.ms is not a topic setting: that is the broker''s name, on a topic write local.retention.ms" : dyn(self)[?''log.message.timestamp.after.max.ms''].hasValue() ? "log.message.timestamp.after.max.ms is not a topic setting: that is the broker''s name, on a topic write message.timestamp.after.max.ms" : dyn(self)[?''log.message.timestamp.before.max.ms''].hasValue() ? "log.message.timestamp.before.max.ms is not a topic setting: that is the broker''s name, on a topic write message.timestamp.before.max.ms" : dyn(self)[?''log.message.timestamp.type''].hasValue() ? "log.message.timestamp.type is not a topic setting: that is the broker''s name, on a topic write message.timestamp.type" : dyn(self)[?''log.preallocate''].hasValue() ? "log.preallocate is not a topic setting: that is the broker''s name, on a topic write preallocate" : dyn(self)[?''log.remote.copy.lag.bytes''].hasValue() ? "log.remote.copy.lag.bytes is not a topic setting: that is the broker''s name, on a topic write remote.copy.lag.bytes" : dyn(self)[?''log.remote.copy.lag.ms''].hasValue() ? "log.remote.copy.lag.ms is not a topic setting: that is the broker''s name, on a topic write remote.copy.lag.ms" : dyn(self)[?''log.retention.bytes''].hasValue() ? "log.retention.bytes is not a topic setting: that is the broker''s name, on a topic write retention.bytes" : dyn(self)[?''log.retention.check.interval.ms''].hasValue() ? "log.retention.check.interval.ms is not a topic setting: it belongs to the engine: start it with --check-interval" : dyn(self)[?''log.retention.hours''].hasValue() ? "log.retention.hours is not a topic setting: that is the broker''s name, on a topic write retention.ms, in milliseconds or with a unit such as 36h" : dyn(self)[?''log.retention.minutes''].hasValue() ? "log.retention.minutes is not a topic setting: that is the broker''s name, on a topic write retention.ms, in milliseconds or with a unit such as 90m" : dyn(self)[?''log.retention.ms''].hasValue() ? "log.retention.ms is not a topic setting: that is the broker''s name, on a topic write retention.ms" : dyn(self)[?''log.roll.hours''].hasValue() ? "log.roll.hours is not a topic setting: that is the broker''s name, on a topic write segment.ms, in milliseconds or with a unit such as 36h" : dyn(self)[?''log.roll.jitter.hours''].hasValue() ? "log.roll.jitter.hours is not a topic setting: that is the broker''s name, on a topic write segment.jitter.ms, in milliseconds or with a unit such as 36h" : dyn(self)[?''log.roll.jitter.ms''].hasValue() ? "log.roll.jitter.ms is not a topic setting: that is the broker''s name, on a topic write segment.jitter.ms" : dyn(self)[?''log.roll.ms''].hasValue() ? "log.roll.ms is not a topic setting: that is the broker''s name, on a topic write segment.ms" : dyn(self)[?''log.segment.bytes''].hasValue() ? "log.segment.bytes is not a topic setting: that is the broker''s name, on a topic write segment.bytes" : dyn(self)[?''log.segment.delete.delay.ms''].hasValue() ? "log.segment.delete.delay.ms is not a topic setting: that is the broker''s name, on a topic write file.delete.delay.ms" : dyn(self)[?''message.max.bytes''].hasValue() ? "message.max.bytes is not a topic setting: that is the broker''s name, on a topic write max.message.bytes" : dyn(self)[?''rentention.ms''].hasValue() ? "rentention.ms is not a topic setting: did you mean retention.ms?" : dyn(self)[?''retenion.ms''].hasValue() ? "retenion.ms is not a topic setting: did you mean retention.ms?" : dyn(self)[?''retension.bytes''].hasValue() ? "retension.bytes is not a topic setting: did you mean retention.bytes?" : dyn(self)[?''retension.ms''].hasValue() ? "retension.ms is not a topic setting: did you mean retention.ms?" : dyn(self)[?''retention.hours''].hasValue() ? "retention.hours is not a topic setting: write retention.ms, in milliseconds or with a unit such as 36h" : dyn(self)[?''retention.minutes''].hasValue() ? "retention.minutes is not a topic setting: write retention.ms, in milliseconds or with a unit such as 90m" : dyn(self)[?''retentionBytes''].hasValue() ? "retentionBytes is not a topic setting: write retention.bytes" : dyn(self)[?''retentionMs''].hasValue() ? "retentionMs is not a topic setting: write retention.ms" : dyn(self)[?''retetion.ms''].hasValue() ? "retetion.ms is not a topic setting: did you mean retention.ms?" : dyn(self)[?''segement.ms''].hasValue() ? "segement.ms is not a topic setting: did you mean segment.ms?" : dyn(self)[?''segmentBytes''].hasValue() ? "segmentBytes is not a topic setting: write segment.bytes" : dyn(self)[?''segmentMs''].hasValue() ? "segmentMs is not a topic setting: write segment.ms" : "has a key that is not a topic setting: `tidemark plan -f FILE` names it, and `kubectl explain topics.tidemark.dev.spec.config` lists the settings"'
                        optionalOldSelf: true
                        reason: FieldValueForbidden
                        rule: '[dyn(self)].map(c, size(c) - (c[?''cleanup.policy''].hasValue() ? 1 : 0) - (c[?''compression.gzip.level''].hasValue() ? 1 : 0) - (c[?''compression.lz4.level''].hasValue() ? 1 : 0) - (c[?''compression.type''].hasValue() ? 1 : 0) - (c[?''compression.zstd.level''].hasValue() ? 1 : 0) - (c[?''delete.retention.ms''].hasValue() ? 1 : 0) - (c[?''errors.deadletterqueue.group.enable''].hasValue() ? 1 : 0) - (c[?''file.delete.delay.ms''].hasValue() ? 1 : 0) - (c[?''flush.messages''].hasValue() ? 1 : 0) - (c[?''flush.ms''].hasValue() ? 1 : 0) - (c[?''follower.replication.throttled.replicas''].hasValue() ? 1 : 0) - (c[?''index.interval.bytes''].hasValue() ? 1 : 0) - (c[?''internal.segment.bytes''].hasValue() ? 1 : 0) - (c[?''leader.replication.throttled.replicas''].hasValue() ? 1 : 0) - (c[?''local.retention.bytes''].hasValue() ? 1 : 0) - (c[?''local.retention.ms''].hasValue() ? 1 : 0) - (c[?''max.compaction.lag.ms''].hasValue() ? 1 : 0) - (c[?''max.decompressed.message.bytes''].hasValue() ? 1 : 0) - (c[?''max.message.bytes''].hasValue() ? 1 : 0) - (c[?''message.timestamp.after.max.ms''].hasValue() ? 1 : 0) - (c[?''message.timestamp.before.max.ms''].hasValue() ? 1 : 0) - (c[?''message.timestamp.type''].hasValue() ? 1 : 0) - (c[?''min.cleanable.dirty.ratio''].hasValue() ? 1 : 0) - (c[?''min.compaction.lag.ms''].hasValue() ? 1 : 0) - (c[?''min.insync.replicas''].hasValue() ? 1 : 0) - (c[?''preallocate''].hasValue() ? 1 : 0) - (c[?''remote.copy.lag.bytes''].hasValue() ? 1 : 0) - (c[?''remote.copy.lag.ms''].hasValue() ? 1 : 0) - (c[?''remote.log.copy.disable''].hasValue() ? 1 : 0) - (c[?''remote.log.delete.on.disable''].hasValue() ? 1 : 0) - (c[?''remote.storage.enable''].hasValue() ? 1 : 0) - (c[?''retention.bytes''].hasValue() ? 1 : 0) - (c[?''retention.ms''].hasValue() ? 1 : 0) - (c[?''segment.bytes''].hasValue() ? 1 : 0) - (c[?''segment.index.bytes''].hasValue() ? 1 : 0) - (c[?''segment.jitter.ms''].hasValue() ? 1 : 0) - (c[?''segment.ms''].hasValue() ? 1 : 0) - (c[?''tidemark.ignore.timestamps.ahead.ms''].hasValue() ? 1 : 0) - (c[?''unclean.leader.election.enable''].hasValue() ? 1 : 0)).all(n, n == 0 || oldSelf.hasValue() && n <= [dyn(oldSelf.value())].map(c, size(c) - (c[?''cleanup.policy''].hasValue() ? 1 : 0) - (c[?''compression.gzip.level''].hasValue() ? 1 : 0) - (c[?''compression.lz4.level''].hasValue() ? 1 : 0) - (c[?''compression.type''].hasValue() ? 1 : 0) - (c[?''compression.zstd.level''].hasValue() ? 1 : 0) - (c[?''delete.retention.ms''].hasValue() ? 1 : 0) - (c[?''errors.deadletterqueue.group.enable''].hasValue() ? 1 : 0) - (c[?''file.delete.delay.ms''].hasValue() ? 1 : 0) - (c[?''flush.messages''].hasValue() ? 1 : 0) - (c[?''flush.ms''].hasValue() ? 1 : 0) - (c[?''follower.replication.throttled.replicas''].hasValue() ? 1 : 0) - (c[?''index.interval.bytes''].hasValue() ? 1 : 0) - (c[?''internal.segment.bytes''].hasValue() ? 1 : 0) - (c[?''leader.replication.throttled.replicas''].hasValue() ? 1 : 0) - (c[?''local.retention.bytes''].hasValue() ? 1 : 0) - (c[?''local.retention.ms''].hasValue() ? 1 : 0) - (c[?''max.compaction.lag.ms''].hasValue() ? 1 : 0) - (c[?''max.decompressed.message.bytes''].hasValue() ? 1 : 0) - (c[?''max.message.bytes''].hasValue() ? 1 : 0) - (c[?''message.timestamp.after.max.ms''].hasValue() ? 1 : 0) - (c[?''message.timestamp.before.max.ms''].hasValue() ? 1 : 0) - (c[?''message.timestamp.type''].hasValue() ? 1 : 0) - (c[?''min.cleanable.dirty.ratio''].hasValue() ? 1 : 0) - (c[?''min.compaction.lag.ms''].hasValue() ? 1 : 0) - (c[?''min.insync.replicas''].hasValue() ? 1 : 0) - (c[?''preallocate''].hasValue() ? 1 : 0) - (c[?''remote.copy.lag.bytes''].hasValue() ? 1 : 0) - (c[?''remote.copy.lag.ms''].hasValue() ? 1 : 0) - (c[?''remote.log.copy.disable''].hasValue() ? 1 : 0) - (c[?''remote.log.delete.on.disable''].hasValue() ? 1 : 0) - (c[?''remote.storage.enable''].hasValue() ? 1 : 0) - (c[?''retention.bytes''].hasValue() ? 1 : 0) - (c[?''retention.ms''].hasValue() ? 1 : 0) - (c[?''segment.bytes''].hasValue() ? 1 : 0) - (c[?''segment.index.bytes''].hasValue() ? 1 : 0) - (c[?''segment.jitter.ms''].hasValue() ? 1 : 0) - (c[?''segment.ms''].hasValue() ? 1 : 0) - (c[?''tidemark.ignore.timestamps.ahead.ms''].hasValue() ? 1 : 0) - (c[?''unclean.leader.election.enable''].hasValue() ? 1 : 0))[0])'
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
                description: Number of partitions. It can grow, never shrink. Absent, an existing topic keeps its count and a new one gets 1.
                format: int32
                maximum: 100000.0
                minimum: 1.0
                type: integer
                x-kubernetes-validations:
                - message: 'spec.partitions cannot go down: the records of the removed partitions would be lost'
                  messageExpression: '''spec.partitions cannot go down from %d to %d: the records of the removed partitions would be lost''.format([oldSelf, self])'
                  rule: self >= oldSelf
              readers:
                description: 'The guard: which readers count, and what happens to a change that would delete records they have not read.'
                nullable: true
                properties:
                  commitLastRead:
                    description: Consumer groups that commit the offset of the last record they processed instead of the next one, as Mimir and brod do; * stands for any characters. Their position is their committed offset plus one.
                    items:
                      maxLength: 255
                      minLength: 1
                      type: string
                    maxItems: 256
                    type: array
                    x-kubernetes-list-type: set
                  declared:
                    description: 'Readers that commit no offsets, such as Spark, with how far each is behind at most. One that reads the topic from the start at each restart, such as a schema registry, has behindAtMost: -1.'
                    items:
                      properties:
                        behindAtMost:
                          description: 'The reader has read every record older than this; in milliseconds or with a unit: 2d. With -1 it reads the topic from the start at each restart, and blocks every lowering of retention and the deletion of the topic.'
                          maxLength: 24
                          minimum: -1.0
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: allowed is a whole number from -1 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                            messageExpression: '''"%s": allowed is a whole number from -1 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                            rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [self.startsWith(''-'') ? 1 : 0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : self.startsWith(''-'') ? (size(self) < 2 || size(self) == 2 && self <= ''-1'') : (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                          - message: 'cannot be 0: allowed is a time such as 2d, or -1 for a reader from the start'
                            rule: 'type(self) in [int] ? self != 0 : !self.startsWith(''0'') && !self.startsWith(''-0'')'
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
                    description: 'How long records that are unread when a change is checked must survive after it; in milliseconds or with a unit: 10m. The default is the check interval, and 23 hours for a reader that has stopped.'
                    maxLength: 24
                    minimum: 0.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                      messageExpression: '''"%s": allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                      rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                  ignored:
                    description: Consumer groups that the guard does not protect, by name.
                    items:
                      properties:
                        group:
                          description: Name of a consumer group; * stands for any characters.
                          maxLength: 255
                          minLength: 1
                          type: string
                        reason:
                          description: Why the group is ignored; a note for people.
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
                    description: What happens to a change by which a reader would lose records. Refuse (the default) blocks it until no reader would; Clamp applies the lowest safe settings, and lower ones as readers advance; Allow applies it and reports the records that readers lose.
                    enum:
                    - Refuse
                    - Clamp
                    - Allow
                    nullable: true
                    type: string
                  required:
                    description: Consumer groups that always count as readers. On a partition without a commit, such a group is assumed to be at the log start.
                    items:
                      maxLength: 255
                      minLength: 1
                      type: string
                    maxItems: 256
                    type: array
                    x-kubernetes-list-type: set
                  whenNone:
                    description: What happens to a change that lowers retention when no reader is known at all. Allow applies it, with reason NoReadersKnown; Refuse blocks it. The default is Allow on the engine, and Refuse on a Kafka cluster, where readers can be invisible.
                    enum:
                    - Allow
                    - Refuse
                    nullable: true
                    type: string
                type: object
              replicas:
                description: 'Number of replicas of each partition, on a Kafka cluster, when the topic is created. If the topic has another number, Ready is False: replicas are not moved. If absent, the cluster''s default applies.'
                format: int32
                maximum: 1000.0
                minimum: 1.0
                nullable: true
                type: integer
              topicName:
                description: Name that Kafka clients use. Absent, it is metadata.name. Up to 249 ASCII letters, digits, '.', '_' and '-'; a name that differs from another topic's only in '.' and '_' is refused. It cannot be changed.
                maxLength: 249
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: spec.topicName cannot be '.' or '..'
                  rule: self != '.' && self != '..'
                - message: allowed are ASCII letters, digits, '.', '_' and '-'
                  messageExpression: '"''%s'': character %d is ''%s''; allowed are ASCII letters, digits, ''.'', ''_'' and ''-''".format([self, self.indexOf(self.find(''[^a-zA-Z0-9._-]'')) + 1, self.find(''[^a-zA-Z0-9._-]'')])'
                  rule: self.matches('^[a-zA-Z0-9._-]+$')
              trim:
                description: Deletes records before retention.ms once every counted reader has read them. retention.ms and retention.bytes stay the limits for unread records. Without a counted reader nothing is trimmed. It needs cleanup.policy delete. The condition TrimActive reports whether trim runs.
                nullable: true
                properties:
                  olderThan:
                    description: 'Only records older than this are trimmed, so a consumer that starts later finds this much history; in milliseconds or with a unit: 3d. It must be below retention.ms.'
                    maxLength: 24
                    minimum: 0.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                      messageExpression: '''"%s": allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                      rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                  readFor:
                    description: 'How long a record has to have been read before it is trimmed, so that a mistaken reset of offsets can be undone; in milliseconds or with a unit: 10s. Trim also waits this long after a start or an edit. The default is readers.headroom, which also holds under the bindReaders of a KafkaCluster.'
                    maxLength: 24
                    minimum: 0.0
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                      messageExpression: '''"%s": allowed is a whole number from 0 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                      rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                required:
                - olderThan
                type: object
            type: object
            x-kubernetes-validations:
            - message: spec.partitionConfig names a partition that is not below spec.partitions; partitions are counted from 0
              rule: '!has(self.partitions) || !has(self.partitionConfig) || self.partitionConfig.all(p, p.partition < self.partitions)'
            - message: 'spec.partitionConfig is not possible on a Kafka cluster: its topics have one setting for all partitions'
              rule: '!has(self.partitionConfig) || !has(self.clusterRef)'
            - message: 'spec.access is not possible on a Kafka cluster: its own ACLs say who may do what'
              rule: '!has(self.access) || !has(self.clusterRef)'
            - message: 'spec.replicas is for topics of a Kafka cluster (spec.clusterRef): the engine keeps one copy'
              rule: '!has(self.replicas) || has(self.clusterRef)'
            - fieldPath: .config
              message: 'has a key that is not a topic setting: `tidemark plan -f FILE` names it, and `kubectl explain topics.tidemark.dev.spec.config` lists the settings'
              optionalOldSelf: true
              reason: FieldValueForbidden
              rule: 'has(self.clusterRef) || !has(self.config) || [dyn(self.config)].map(c, size(c) - (c[?''cleanup.policy''].hasValue() ? 1 : 0) - (c[?''compression.gzip.level''].hasValue() ? 1 : 0) - (c[?''compression.lz4.level''].hasValue() ? 1 : 0) - (c[?''compression.type''].hasValue() ? 1 : 0) - (c[?''compression.zstd.level''].hasValue() ? 1 : 0) - (c[?''delete.retention.ms''].hasValue() ? 1 : 0) - (c[?''errors.deadletterqueue.group.enable''].hasValue() ? 1 : 0) - (c[?''file.delete.delay.ms''].hasValue() ? 1 : 0) - (c[?''flush.messages''].hasValue() ? 1 : 0) - (c[?''flush.ms''].hasValue() ? 1 : 0) - (c[?''follower.replication.throttled.replicas''].hasValue() ? 1 : 0) - (c[?''index.interval.bytes''].hasValue() ? 1 : 0) - (c[?''internal.segment.bytes''].hasValue() ? 1 : 0) - (c[?''leader.replication.throttled.replicas''].hasValue() ? 1 : 0) - (c[?''local.retention.bytes''].hasValue() ? 1 : 0) - (c[?''local.retention.ms''].hasValue() ? 1 : 0) - (c[?''max.compaction.lag.ms''].hasValue() ? 1 : 0) - (c[?''max.decompressed.message.bytes''].hasValue() ? 1 : 0) - (c[?''max.message.bytes''].hasValue() ? 1 : 0) - (c[?''message.timestamp.after.max.ms''].hasValue() ? 1 : 0) - (c[?''message.timestamp.before.max.ms''].hasValue() ? 1 : 0) - (c[?''message.timestamp.type''].hasValue() ? 1 : 0) - (c[?''min.cleanable.dirty.ratio''].hasValue() ? 1 : 0) - (c[?''min.compaction.lag.ms''].hasValue() ? 1 : 0) - (c[?''min.insync.replicas''].hasValue() ? 1 : 0) - (c[?''preallocate''].hasValue() ? 1 : 0) - (c[?''remote.copy.lag.bytes''].hasValue() ? 1 : 0) - (c[?''remote.copy.lag.ms''].hasValue() ? 1 : 0) - (c[?''remote.log.copy.disable''].hasValue() ? 1 : 0) - (c[?''remote.log.delete.on.disable''].hasValue() ? 1 : 0) - (c[?''remote.storage.enable''].hasValue() ? 1 : 0) - (c[?''retention.bytes''].hasValue() ? 1 : 0) - (c[?''retention.ms''].hasValue() ? 1 : 0) - (c[?''segment.bytes''].hasValue() ? 1 : 0) - (c[?''segment.index.bytes''].hasValue() ? 1 : 0) - (c[?''segment.jitter.ms''].hasValue() ? 1 : 0) - (c[?''segment.ms''].hasValue() ? 1 : 0) - (c[?''tidemark.ignore.timestamps.ahead.ms''].hasValue() ? 1 : 0) - (c[?''unclean.leader.election.enable''].hasValue() ? 1 : 0) - (c[?''cleanupPolicy''].hasValue() ? 1 : 0) - (c[?''log.cleaner.delete.retention.ms''].hasValue() ? 1 : 0) - (c[?''log.cleaner.enable''].hasValue() ? 1 : 0) - (c[?''log.cleaner.max.compaction.lag.ms''].hasValue() ? 1 : 0) - (c[?''log.cleaner.min.cleanable.ratio''].hasValue() ? 1 : 0) - (c[?''log.cleaner.min.compaction.lag.ms''].hasValue() ? 1 : 0) - (c[?''log.cleanup.policy''].hasValue() ? 1 : 0) - (c[?''log.flush.interval.messages''].hasValue() ? 1 : 0) - (c[?''log.flush.interval.ms''].hasValue() ? 1 : 0) - (c[?''log.flush.scheduler.interval.ms''].hasValue() ? 1 : 0) - (c[?''log.index.interval.bytes''].hasValue() ? 1 : 0) - (c[?''log.index.size.max.bytes''].hasValue() ? 1 : 0) - (c[?''log.local.retention.bytes''].hasValue() ? 1 : 0) - (c[?''log.local.retention.ms''].hasValue() ? 1 : 0) - (c[?''log.message.timestamp.after.max.ms''].hasValue() ? 1 : 0) - (c[?''log.message.timestamp.before.max.ms''].hasValue() ? 1 : 0) - (c[?''log.message.timestamp.type''].hasValue() ? 1 : 0) - (c[?''log.preallocate''].hasValue() ? 1 : 0) - (c[?''log.remote.copy.lag.bytes''].hasValue() ? 1 : 0) - (c[?''log.remote.copy.lag.ms''].hasValue() ? 1 : 0) - (c[?''log.retention.bytes''].hasValue() ? 1 : 0) - (c[?''log.retention.check.interval.ms''].hasValue() ? 1 : 0) - (c[?''log.retention.hours''].hasValue() ? 1 : 0) - (c[?''log.retention.minutes''].hasValue() ? 1 : 0) - (c[?''log.retention.ms''].hasValue() ? 1 : 0) - (c[?''log.roll.hours''].hasValue() ? 1 : 0) - (c[?''log.roll.jitter.hours''].hasValue() ? 1 : 0) - (c[?''log.roll.jitter.ms''].hasValue() ? 1 : 0) - (c[?''log.roll.ms''].hasValue() ? 1 : 0) - (c[?''log.segment.bytes''].hasValue() ? 1 : 0) - (c[?''log.segment.delete.delay.ms''].hasValue() ? 1 : 0) - (c[?''message.max.bytes''].hasValue() ? 1 : 0) - (c[?''rentention.ms''].hasValue() ? 1 : 0) - (c[?''retenion.ms''].hasValue() ? 1 : 0) - (c[?''retension.bytes''].hasValue() ? 1 : 0) - (c[?''retension.ms''].hasValue() ? 1 : 0) - (c[?''retention.hours''].hasValue() ? 1 : 0) - (c[?''retention.minutes''].hasValue() ? 1 : 0) - (c[?''retentionBytes''].hasValue() ? 1 : 0) - (c[?''retentionMs''].hasValue() ? 1 : 0) - (c[?''retetion.ms''].hasValue() ? 1 : 0) - (c[?''segement.ms''].hasValue() ? 1 : 0) - (c[?''segmentBytes''].hasValue() ? 1 : 0) - (c[?''segmentMs''].hasValue() ? 1 : 0)).all(n, n == 0 || oldSelf.hasValue() && has(oldSelf.value().config) && n <= [dyn(oldSelf.value().config)].map(c, size(c) - (c[?''cleanup.policy''].hasValue() ? 1 : 0) - (c[?''compression.gzip.level''].hasValue() ? 1 : 0) - (c[?''compression.lz4.level''].hasValue() ? 1 : 0) - (c[?''compression.type''].hasValue() ? 1 : 0) - (c[?''compression.zstd.level''].hasValue() ? 1 : 0) - (c[?''delete.retention.ms''].hasValue() ? 1 : 0) - (c[?''errors.deadletterqueue.group.enable''].hasValue() ? 1 : 0) - (c[?''file.delete.delay.ms''].hasValue() ? 1 : 0) - (c[?''flush.messages''].hasValue() ? 1 : 0) - (c[?''flush.ms''].hasValue() ? 1 : 0) - (c[?''follower.replication.throttled.replicas''].hasValue() ? 1 : 0) - (c[?''index.interval.bytes''].hasValue() ? 1 : 0) - (c[?''internal.segment.bytes''].hasValue() ? 1 : 0) - (c[?''leader.replication.throttled.replicas''].hasValue() ? 1 : 0) - (c[?''local.retention.bytes''].hasValue() ? 1 : 0) - (c[?''local.retention.ms''].hasValue() ? 1 : 0) - (c[?''max.compaction.lag.ms''].hasValue() ? 1 : 0) - (c[?''max.decompressed.message.bytes''].hasValue() ? 1 : 0) - (c[?''max.message.bytes''].hasValue() ? 1 : 0) - (c[?''message.timestamp.after.max.ms''].hasValue() ? 1 : 0) - (c[?''message.timestamp.before.max.ms''].hasValue() ? 1 : 0) - (c[?''message.timestamp.type''].hasValue() ? 1 : 0) - (c[?''min.cleanable.dirty.ratio''].hasValue() ? 1 : 0) - (c[?''min.compaction.lag.ms''].hasValue() ? 1 : 0) - (c[?''min.insync.replicas''].hasValue() ? 1 : 0) - (c[?''preallocate''].hasValue() ? 1 : 0) - (c[?''remote.copy.lag.bytes''].hasValue() ? 1 : 0) - (c[?''remote.copy.lag.ms''].hasValue() ? 1 : 0) - (c[?''remote.log.copy.disable''].hasValue() ? 1 : 0) - (c[?''remote.log.delete.on.disable''].hasValue() ? 1 : 0) - (c[?''remote.storage.enable''].hasValue() ? 1 : 0) - (c[?''retention.bytes''].hasValue() ? 1 : 0) - (c[?''retention.ms''].hasValue() ? 1 : 0) - (c[?''segment.bytes''].hasValue() ? 1 : 0) - (c[?''segment.index.bytes''].hasValue() ? 1 : 0) - (c[?''segment.jitter.ms''].hasValue() ? 1 : 0) - (c[?''segment.ms''].hasValue() ? 1 : 0) - (c[?''tidemark.ignore.timestamps.ahead.ms''].hasValue() ? 1 : 0) - (c[?''unclean.leader.election.enable''].hasValue() ? 1 : 0) - (c[?''cleanupPolicy''].hasValue() ? 1 : 0) - (c[?''log.cleaner.delete.retention.ms''].hasValue() ? 1 : 0) - (c[?''log.cleaner.enable''].hasValue() ? 1 : 0) - (c[?''log.cleaner.max.compaction.lag.ms''].hasValue() ? 1 : 0) - (c[?''log.cleaner.min.cleanable.ratio''].hasValue() ? 1 : 0) - (c[?''log.cleaner.min.compaction.lag.ms''].hasValue() ? 1 : 0) - (c[?''log.cleanup.policy''].hasValue() ? 1 : 0) - (c[?''log.flush.interval.messages''].hasValue() ? 1 : 0) - (c[?''log.flush.interval.ms''].hasValue() ? 1 : 0) - (c[?''log.flush.scheduler.interval.ms''].hasValue() ? 1 : 0) - (c[?''log.index.interval.bytes''].hasValue() ? 1 : 0) - (c[?''log.index.size.max.bytes''].hasValue() ? 1 : 0) - (c[?''log.local.retention.bytes''].hasValue() ? 1 : 0) - (c[?''log.local.retention.ms''].hasValue() ? 1 : 0) - (c[?''log.message.timestamp.after.max.ms''].hasValue() ? 1 : 0) - (c[?''log.message.timestamp.before.max.ms''].hasValue() ? 1 : 0) - (c[?''log.message.timestamp.type''].hasValue() ? 1 : 0) - (c[?''log.preallocate''].hasValue() ? 1 : 0) - (c[?''log.remote.copy.lag.bytes''].hasValue() ? 1 : 0) - (c[?''log.remote.copy.lag.ms''].hasValue() ? 1 : 0) - (c[?''log.retention.bytes''].hasValue() ? 1 : 0) - (c[?''log.retention.check.interval.ms''].hasValue() ? 1 : 0) - (c[?''log.retention.hours''].hasValue() ? 1 : 0) - (c[?''log.retention.minutes''].hasValue() ? 1 : 0) - (c[?''log.retention.ms''].hasValue() ? 1 : 0) - (c[?''log.roll.hours''].hasValue() ? 1 : 0) - (c[?''log.roll.jitter.hours''].hasValue() ? 1 : 0) - (c[?''log.roll.jitter.ms''].hasValue() ? 1 : 0) - (c[?''log.roll.ms''].hasValue() ? 1 : 0) - (c[?''log.segment.bytes''].hasValue() ? 1 : 0) - (c[?''log.segment.delete.delay.ms''].hasValue() ? 1 : 0) - (c[?''message.max.bytes''].hasValue() ? 1 : 0) - (c[?''rentention.ms''].hasValue() ? 1 : 0) - (c[?''retenion.ms''].hasValue() ? 1 : 0) - (c[?''retension.bytes''].hasValue() ? 1 : 0) - (c[?''retension.ms''].hasValue() ? 1 : 0) - (c[?''retention.hours''].hasValue() ? 1 : 0) - (c[?''retention.minutes''].hasValue() ? 1 : 0) - (c[?''retentionBytes''].hasValue() ? 1 : 0) - (c[?''retentionMs''].hasValue() ? 1 : 0) - (c[?''retetion.ms''].hasValue() ? 1 : 0) - (c[?''segement.ms''].hasValue() ? 1 : 0) - (c[?''segmentBytes''].hasValue() ? 1 : 0) - (c[?''segmentMs''].hasValue() ? 1 : 0))[0])'
            - fieldPath: .trim.olderThan
              messageExpression: '''%s must be below retention.ms, which is %s; lower it, or raise retention.ms''.format([self.trim.olderThan, self.config.retention__dot__ms])'
              rule: '!has(self.trim) || !has(self.config) || !has(self.config.retention__dot__ms) || [(type(self.config.retention__dot__ms) in [int] ? double(self.config.retention__dot__ms) : [self.config.retention__dot__ms.find(''^[0-9]+'')].map(n, n == '''' ? -1.0 : double(n) * {'''': 1.0, ''ms'': 1.0, ''s'': 1000.0, ''m'': 60000.0, ''h'': 3600000.0, ''d'': 86400000.0, ''w'': 604800000.0}[?self.config.retention__dot__ms.substring(size(n))].orValue(-1.0))[0])].all(limit, limit < 0.0 || (type(self.trim.olderThan) in [int] ? double(self.trim.olderThan) : [self.trim.olderThan.find(''^[0-9]+'')].map(n, n == '''' ? -1.0 : double(n) * {'''': 1.0, ''ms'': 1.0, ''s'': 1000.0, ''m'': 60000.0, ''h'': 3600000.0, ''d'': 86400000.0, ''w'': 604800000.0}[?self.trim.olderThan.substring(size(n))].orValue(-1.0))[0]) < limit)'
            - fieldPath: .trim
              message: needs cleanup.policy delete without compact; remove spec.trim, which would delete the keys of a table
              rule: '!has(self.trim) || !has(self.config) || !has(self.config.cleanup__dot__policy) || self.config.cleanup__dot__policy.contains(''delete'') && !self.config.cleanup__dot__policy.contains(''compact'')'
            - fieldPath: .trim
              message: in spec.partitionConfig too, it needs cleanup.policy delete without compact; remove spec.trim, which would delete the keys of a table
              rule: '!has(self.trim) || !has(self.partitionConfig) || self.partitionConfig.all(p, !has(p.config) || !has(p.config.cleanup__dot__policy) || p.config.cleanup__dot__policy == ''delete'')'
            - fieldPath: .config['flush.messages']
              message: allowed is a whole number from 1 to 9223372036854775807 (records)
              messageExpression: '''"%s": allowed is a whole number from 1 to 9223372036854775807 (records)''.format([self.config.flush__dot__messages])'
              rule: has(self.clusterRef) || !has(self.config) || !has(self.config.flush__dot__messages) || type(self.config.flush__dot__messages) in [int] || [0].all(u, [0].all(n, n * u == 0 && size(self.config.flush__dot__messages) > n + u && (size(self.config.flush__dot__messages) == n + u + 1 || self.config.flush__dot__messages.charAt(n) != '0') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self.config.flush__dot__messages) - u || self.config.flush__dot__messages.charAt(i) >= '0' && self.config.flush__dot__messages.charAt(i) <= '9'))) && ((size(self.config.flush__dot__messages) > 1 || size(self.config.flush__dot__messages) == 1 && self.config.flush__dot__messages >= '1') && (size(self.config.flush__dot__messages) < 19 || size(self.config.flush__dot__messages) == 19 && self.config.flush__dot__messages <= '9223372036854775807'))
            - fieldPath: .config['segment.bytes']
              message: allowed is a whole number from 1048576 to 2147483647 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
              messageExpression: '''"%s": allowed is a whole number from 1048576 to 2147483647 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi''.format([self.config.segment__dot__bytes])'
              rule: 'has(self.clusterRef) || !has(self.config) || !has(self.config.segment__dot__bytes) || type(self.config.segment__dot__bytes) in [int] || [self.config.segment__dot__bytes.endsWith(''Ki'') || self.config.segment__dot__bytes.endsWith(''Mi'') || self.config.segment__dot__bytes.endsWith(''Gi'') || self.config.segment__dot__bytes.endsWith(''Ti'') || self.config.segment__dot__bytes.endsWith(''Pi'') ? 2 : self.config.segment__dot__bytes.endsWith(''k'') || self.config.segment__dot__bytes.endsWith(''M'') || self.config.segment__dot__bytes.endsWith(''G'') || self.config.segment__dot__bytes.endsWith(''T'') || self.config.segment__dot__bytes.endsWith(''P'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self.config.segment__dot__bytes) > n + u && (size(self.config.segment__dot__bytes) == n + u + 1 || self.config.segment__dot__bytes.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self.config.segment__dot__bytes) - u || self.config.segment__dot__bytes.charAt(i) >= ''0'' && self.config.segment__dot__bytes.charAt(i) <= ''9''))) && (self.config.segment__dot__bytes.endsWith(''Ki'') ? (size(self.config.segment__dot__bytes) > 6 || size(self.config.segment__dot__bytes) == 6 && self.config.segment__dot__bytes >= ''1024Ki'') && (size(self.config.segment__dot__bytes) < 9 || size(self.config.segment__dot__bytes) == 9 && self.config.segment__dot__bytes <= ''2097151Ki'') : self.config.segment__dot__bytes.endsWith(''Mi'') ? (size(self.config.segment__dot__bytes) > 3 || size(self.config.segment__dot__bytes) == 3 && self.config.segment__dot__bytes >= ''1Mi'') && (size(self.config.segment__dot__bytes) < 6 || size(self.config.segment__dot__bytes) == 6 && self.config.segment__dot__bytes <= ''2047Mi'') : self.config.segment__dot__bytes.endsWith(''Gi'') ? (size(self.config.segment__dot__bytes) > 3 || size(self.config.segment__dot__bytes) == 3 && self.config.segment__dot__bytes >= ''1Gi'') && (size(self.config.segment__dot__bytes) < 3 || size(self.config.segment__dot__bytes) == 3 && self.config.segment__dot__bytes <= ''1Gi'') : self.config.segment__dot__bytes.endsWith(''Ti'') ? (size(self.config.segment__dot__bytes) > 3 || size(self.config.segment__dot__bytes) == 3 && self.config.segment__dot__bytes >= ''1Ti'') && (size(self.config.segment__dot__bytes) < 3 || size(self.config.segment__dot__bytes) == 3 && self.config.segment__dot__bytes <= ''0Ti'') : self.config.segment__dot__bytes.endsWith(''Pi'') ? (size(self.config.segment__dot__bytes) > 3 || size(self.config.segment__dot__bytes) == 3 && self.config.segment__dot__bytes >= ''1Pi'') && (size(self.config.segment__dot__bytes) < 3 || size(self.config.segment__dot__bytes) == 3 && self.config.segment__dot__bytes <= ''0Pi'') : self.config.segment__dot__bytes.endsWith(''k'') ? (size(self.config.segment__dot__bytes) > 5 || size(self.config.segment__dot__bytes) == 5 && self.config.segment__dot__bytes >= ''1049k'') && (size(self.config.segment__dot__bytes) < 8 || size(self.config.segment__dot__bytes) == 8 && self.config.segment__dot__bytes <= ''2147483k'') : self.config.segment__dot__bytes.endsWith(''M'') ? (size(self.config.segment__dot__bytes) > 2 || size(self.config.segment__dot__bytes) == 2 && self.config.segment__dot__bytes >= ''2M'') && (size(self.config.segment__dot__bytes) < 5 || size(self.config.segment__dot__bytes) == 5 && self.config.segment__dot__bytes <= ''2147M'') : self.config.segment__dot__bytes.endsWith(''G'') ? (size(self.config.segment__dot__bytes) > 2 || size(self.config.segment__dot__bytes) == 2 && self.config.segment__dot__bytes >= ''1G'') && (size(self.config.segment__dot__bytes) < 2 || size(self.config.segment__dot__bytes) == 2 && self.config.segment__dot__bytes <= ''2G'') : self.config.segment__dot__bytes.endsWith(''T'') ? (size(self.config.segment__dot__bytes) > 2 || size(self.config.segment__dot__bytes) == 2 && self.config.segment__dot__bytes >= ''1T'') && (size(self.config.segment__dot__bytes) < 2 || size(self.config.segment__dot__bytes) == 2 && self.config.segment__dot__bytes <= ''0T'') : self.config.segment__dot__bytes.endsWith(''P'') ? (size(self.config.segment__dot__bytes) > 2 || size(self.config.segment__dot__bytes) == 2 && self.config.segment__dot__bytes >= ''1P'') && (size(self.config.segment__dot__bytes) < 2 || size(self.config.segment__dot__bytes) == 2 && self.config.segment__dot__bytes <= ''0P'') : (size(self.config.segment__dot__bytes) > 7 || size(self.config.segment__dot__bytes) == 7 && self.config.segment__dot__bytes >= ''1048576'') && (size(self.config.segment__dot__bytes) < 10 || size(self.config.segment__dot__bytes) == 10 && self.config.segment__dot__bytes <= ''2147483647''))'
            - fieldPath: .config['segment.index.bytes']
              message: allowed is a whole number from 12 to 2147483647 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi
              messageExpression: '''"%s": allowed is a whole number from 12 to 2147483647 (bytes), or one with a unit of k, M, G, T, P, Ki, Mi, Gi, Ti, Pi, such as 256Mi''.format([self.config.segment__dot__index__dot__bytes])'
              rule: 'has(self.clusterRef) || !has(self.config) || !has(self.config.segment__dot__index__dot__bytes) || type(self.config.segment__dot__index__dot__bytes) in [int] || [self.config.segment__dot__index__dot__bytes.endsWith(''Ki'') || self.config.segment__dot__index__dot__bytes.endsWith(''Mi'') || self.config.segment__dot__index__dot__bytes.endsWith(''Gi'') || self.config.segment__dot__index__dot__bytes.endsWith(''Ti'') || self.config.segment__dot__index__dot__bytes.endsWith(''Pi'') ? 2 : self.config.segment__dot__index__dot__bytes.endsWith(''k'') || self.config.segment__dot__index__dot__bytes.endsWith(''M'') || self.config.segment__dot__index__dot__bytes.endsWith(''G'') || self.config.segment__dot__index__dot__bytes.endsWith(''T'') || self.config.segment__dot__index__dot__bytes.endsWith(''P'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self.config.segment__dot__index__dot__bytes) > n + u && (size(self.config.segment__dot__index__dot__bytes) == n + u + 1 || self.config.segment__dot__index__dot__bytes.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self.config.segment__dot__index__dot__bytes) - u || self.config.segment__dot__index__dot__bytes.charAt(i) >= ''0'' && self.config.segment__dot__index__dot__bytes.charAt(i) <= ''9''))) && (self.config.segment__dot__index__dot__bytes.endsWith(''Ki'') ? (size(self.config.segment__dot__index__dot__bytes) > 3 || size(self.config.segment__dot__index__dot__bytes) == 3 && self.config.segment__dot__index__dot__bytes >= ''1Ki'') && (size(self.config.segment__dot__index__dot__bytes) < 9 || size(self.config.segment__dot__index__dot__bytes) == 9 && self.config.segment__dot__index__dot__bytes <= ''2097151Ki'') : self.config.segment__dot__index__dot__bytes.endsWith(''Mi'') ? (size(self.config.segment__dot__index__dot__bytes) > 3 || size(self.config.segment__dot__index__dot__bytes) == 3 && self.config.segment__dot__index__dot__bytes >= ''1Mi'') && (size(self.config.segment__dot__index__dot__bytes) < 6 || size(self.config.segment__dot__index__dot__bytes) == 6 && self.config.segment__dot__index__dot__bytes <= ''2047Mi'') : self.config.segment__dot__index__dot__bytes.endsWith(''Gi'') ? (size(self.config.segment__dot__index__dot__bytes) > 3 || size(self.config.segment__dot__index__dot__bytes) == 3 && self.config.segment__dot__index__dot__bytes >= ''1Gi'') && (size(self.config.segment__dot__index__dot__bytes) < 3 || size(self.config.segment__dot__index__dot__bytes) == 3 && self.config.segment__dot__index__dot__bytes <= ''1Gi'') : self.config.segment__dot__index__dot__bytes.endsWith(''Ti'') ? (size(self.config.segment__dot__index__dot__bytes) > 3 || size(self.config.segment__dot__index__dot__bytes) == 3 && self.config.segment__dot__index__dot__bytes >= ''1Ti'') && (size(self.config.segment__dot__index__dot__bytes) < 3 || size(self.config.segment__dot__index__dot__bytes) == 3 && self.config.segment__dot__index__dot__bytes <= ''0Ti'') : self.config.segment__dot__index__dot__bytes.endsWith(''Pi'') ? (size(self.config.segment__dot__index__dot__bytes) > 3 || size(self.config.segment__dot__index__dot__bytes) == 3 && self.config.segment__dot__index__dot__bytes >= ''1Pi'') && (size(self.config.segment__dot__index__dot__bytes) < 3 || size(self.config.segment__dot__index__dot__bytes) == 3 && self.config.segment__dot__index__dot__bytes <= ''0Pi'') : self.config.segment__dot__index__dot__bytes.endsWith(''k'') ? (size(self.config.segment__dot__index__dot__bytes) > 2 || size(self.config.segment__dot__index__dot__bytes) == 2 && self.config.segment__dot__index__dot__bytes >= ''1k'') && (size(self.config.segment__dot__index__dot__bytes) < 8 || size(self.config.segment__dot__index__dot__bytes) == 8 && self.config.segment__dot__index__dot__bytes <= ''2147483k'') : self.config.segment__dot__index__dot__bytes.endsWith(''M'') ? (size(self.config.segment__dot__index__dot__bytes) > 2 || size(self.config.segment__dot__index__dot__bytes) == 2 && self.config.segment__dot__index__dot__bytes >= ''1M'') && (size(self.config.segment__dot__index__dot__bytes) < 5 || size(self.config.segment__dot__index__dot__bytes) == 5 && self.config.segment__dot__index__dot__bytes <= ''2147M'') : self.config.segment__dot__index__dot__bytes.endsWith(''G'') ? (size(self.config.segment__dot__index__dot__bytes) > 2 || size(self.config.segment__dot__index__dot__bytes) == 2 && self.config.segment__dot__index__dot__bytes >= ''1G'') && (size(self.config.segment__dot__index__dot__bytes) < 2 || size(self.config.segment__dot__index__dot__bytes) == 2 && self.config.segment__dot__index__dot__bytes <= ''2G'') : self.config.segment__dot__index__dot__bytes.endsWith(''T'') ? (size(self.config.segment__dot__index__dot__bytes) > 2 || size(self.config.segment__dot__index__dot__bytes) == 2 && self.config.segment__dot__index__dot__bytes >= ''1T'') && (size(self.config.segment__dot__index__dot__bytes) < 2 || size(self.config.segment__dot__index__dot__bytes) == 2 && self.config.segment__dot__index__dot__bytes <= ''0T'') : self.config.segment__dot__index__dot__bytes.endsWith(''P'') ? (size(self.config.segment__dot__index__dot__bytes) > 2 || size(self.config.segment__dot__index__dot__bytes) == 2 && self.config.segment__dot__index__dot__bytes >= ''1P'') && (size(self.config.segment__dot__index__dot__bytes) < 2 || size(self.config.segment__dot__index__dot__bytes) == 2 && self.config.segment__dot__index__dot__bytes <= ''0P'') : (size(self.config.segment__dot__index__dot__bytes) > 2 || size(self.config.segment__dot__index__dot__bytes) == 2 && self.config.segment__dot__index__dot__bytes >= ''12'') && (size(self.config.segment__dot__index__dot__bytes) < 10 || size(self.config.segment__dot__index__dot__bytes) == 10 && self.config.segment__dot__index__dot__bytes <= ''2147483647''))'
          status:
            default:
              observedGeneration: -1
            description: Settings in force and the pending change, as observed in the engine.
            nullable: true
            properties:
              access:
                description: A summary of who may do what, with a note if the engine does not enforce spec.access.
                nullable: true
                type: string
              capacity:
                description: The most bytes that the topic can take, and the size of the volume.
                nullable: true
                properties:
                  volumeBytes:
                    description: Size that the volume's file system reports.
                    format: int64
                    type: integer
                  worstCaseBytes:
                    description: Sum over partitions of retention.bytes + segment.bytes; absent where a partition has no size limit.
                    format: int64
                    nullable: true
                    type: integer
                required:
                - volumeBytes
                type: object
              clampedFrom:
                additionalProperties:
                  type: string
                description: 'On a Kafka cluster, the retention limits from before a change under onLoss: Clamp. The clamp never raises a limit above them.'
                nullable: true
                type: object
              conditions:
                description: 'Conditions: Ready, RetentionApplied, StorageHealthy, CapacityOk; TrimActive with spec.trim and MaxAgeOk with spec.maxAge, which do not affect Ready; and, only while True, Reconciling, Stalled, Paused and Exposed.'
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
                      - 'True'
                      - 'False'
                      - Unknown
                      type: string
                    type:
                      description: Type of the condition.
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
              editDeferred:
                description: Whether the spec of observedGeneration has yet to be sent to the engine or Kafka cluster, as after an edit during a pause.
                nullable: true
                type: boolean
              inForce:
                description: 'Settings in force and where each comes from: those that do not have Kafka''s default, and the retention settings.'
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
                          description: The settings that differ from the topic's.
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
              maxAge:
                description: 'With spec.maxAge: the declared maximum age, and how long the settings in force let a record stay.'
                nullable: true
                properties:
                  declared:
                    description: 'spec.maxAge, human-readable: 24h.'
                    type: string
                  worstCase:
                    description: 'The longest that a record can stay, human-readable: 8d 1h 6m. Absent where no bound is known.'
                    nullable: true
                    type: string
                required:
                - declared
                type: object
              note:
                description: On a Kafka cluster, a change that is being verified. The operator resumes the verification after a restart.
                nullable: true
                properties:
                  after:
                    additionalProperties:
                      type: string
                    description: Every override of the topic after the change.
                    type: object
                  atMs:
                    default: 0
                    description: When the note was stored, in ms since 1970.
                    format: int64
                    type: integer
                  before:
                    additionalProperties:
                      type: string
                    description: Every override of the topic before the change.
                    type: object
                  logs:
                    description: The logs when the change was checked, in the order of their partitions.
                    items:
                      description: A log when a change was checked.
                      properties:
                        logStart:
                          description: Log start offset.
                          format: int64
                          type: integer
                        safeFrom:
                          description: The lowest position that was proved safe.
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
                description: Generation of the resource that this status is about; -1 until first reconciled.
                format: int64
                nullable: true
                type: integer
              ownedKeys:
                description: On a Kafka cluster, the settings that this Topic has set. A setting that is removed from the spec is reset.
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
                    description: 'What would change: the settings that differ.'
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
                  driftRepair:
                    description: Whether it sets back what another client has changed. Such a change is never applied at a loss.
                    type: boolean
                  partitions:
                    description: Where each log would start.
                    items:
                      description: Where a partition's log would start.
                      properties:
                        bytesFreed:
                          description: Bytes that would be deleted; on a Kafka cluster an estimate, or 0 without one.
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
                          description: First offset under the requested settings; on a Kafka cluster at most this.
                          format: int64
                          type: integer
                        wouldBeStartAtLeast:
                          description: On a Kafka cluster, the offset up to which records would be deleted for certain.
                          format: int64
                          nullable: true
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
                          description: Why the reader's position cannot be used, if it cannot.
                          nullable: true
                          type: string
                        kind:
                          description: Group, Required, Fetcher, Share or Declared.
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
                        recordsAtLeast:
                          description: On a Kafka cluster, records that it would lose at least.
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
                    description: When the change became pending.
                    format: date-time
                    type: string
                type: object
              probation:
                description: For eight days after a lowering, the former limits still keep what its readers have not read.
                nullable: true
                properties:
                  blockedUntil:
                    description: After the second failure, until when the change stays blocked if its readers keep within it.
                    format: date-time
                    type: string
                  failures:
                    description: How often a reader has needed the former limits since the limits were last edited.
                    format: int32
                    type: integer
                  until:
                    description: When the probation ends; absent while the lowering is blocked again.
                    format: date-time
                    type: string
                type: object
              readers:
                description: Readers of the topic. Updated together with the rest of the status; for live figures see the metrics.
                nullable: true
                properties:
                  checked:
                    description: How many readers the guard checks.
                    format: int32
                    type: integer
                  slowest:
                    description: The reader whose next record is oldest.
                    nullable: true
                    type: string
                  unknown:
                    description: The first reader whose position is unknown, with the partition and the cause. It is assumed to be at the log start.
                    nullable: true
                    type: string
                required:
                - checked
                type: object
              remembered:
                description: On a Kafka cluster, state that the brokers may discard, such as readers' positions, stored here to survive a restart of the operator.
                nullable: true
                properties:
                  acceptances:
                    description: The values of the annotation tidemark.dev/accept-loss that cover the pending change, or are spent.
                    properties:
                      open:
                        description: The acceptance that covers the pending change.
                        nullable: true
                        type: string
                      spent:
                        description: The last 32 whose changes came into force, the oldest first. They cover nothing any more.
                        items:
                          type: string
                        type: array
                    type: object
                  applied:
                    additionalProperties:
                      type: string
                    description: The declared settings that decide what is deleted, as they were last applied.
                    type: object
                  changeAwaitsReader:
                    description: Whether the pending change was blocked because no reader was known. Only a required or declared reader lets it go on.
                    type: boolean
                  clockDoubtedUntilMs:
                    description: With trim, the time until which a clock that jumped ahead is in doubt, in ms since 1970 by that clock.
                    format: int64
                    nullable: true
                    type: integer
                  declaredTopicId:
                    description: The id that the topic had when its Topic was last valid. No other topic of that name is deleted for it.
                    nullable: true
                    type: string
                  defaults:
                    additionalProperties:
                      type: string
                    description: The brokers' defaults of the main limits, as they were last checked.
                    type: object
                  deletionAwaitsReader:
                    description: Whether the pending deletion was blocked because no reader was known.
                    type: boolean
                  departures:
                    description: The partitions that groups have left without a commit.
                    items:
                      description: A partition that a group has left without a commit.
                      properties:
                        end:
                          description: The end of the log when the group was last seen to run.
                          format: int64
                          type: integer
                        group:
                          description: The id of the group.
                          type: string
                        partition:
                          description: The number of the partition.
                          format: int32
                          type: integer
                      required:
                      - end
                      - group
                      - partition
                      type: object
                    type: array
                  groupTimes:
                    description: When the groups of those positions were last seen, and when they last committed.
                    items:
                      description: The times that are known of one group.
                      properties:
                        committedAfterMs:
                          description: A time before its newest commit, in ms since 1970. Only release 0.6.0 writes it.
                          format: int64
                          nullable: true
                          type: integer
                        hasComeBack:
                          description: Whether it has a UUID for a name and has run more than once, so that it is no throw-away group.
                          type: boolean
                        isInherited:
                          description: Whether only another process has seen it, and published it on the Kafka cluster.
                          type: boolean
                        lastSeenMs:
                          description: When a poll last showed the offsets of a group that has stopped or is gone, in ms since 1970.
                          format: int64
                          nullable: true
                          type: integer
                        name:
                          description: The id of the group.
                          type: string
                        renewedAfterMs:
                          description: A time before a commit that has renewed its offsets. Offsets that go soon after it were deleted.
                          format: int64
                          nullable: true
                          type: integer
                      required:
                      - name
                      type: object
                    type: array
                  leaderEpochs:
                    description: By partition, the leader epoch in which those positions were seen, or -1.
                    items:
                      format: int32
                      type: integer
                    type: array
                  logEnds:
                    description: With declared readers, where the logs ended at some moments, the earliest first.
                    items:
                      description: The ends of the logs of a topic at one moment.
                      properties:
                        atMs:
                          description: The moment, ms since 1970.
                          format: int64
                          type: integer
                        epochs:
                          description: The leader epoch of each partition, or -1.
                          items:
                            format: int32
                            type: integer
                          type: array
                        offsets:
                          description: The high watermark of each partition.
                          items:
                            format: int64
                            type: integer
                          type: array
                      required:
                      - atMs
                      - offsets
                      type: object
                    type: array
                  logs:
                    description: What was seen of the logs, and which losses were reported.
                    nullable: true
                    properties:
                      ends:
                        description: By partition, an end that the log has reached. A log that ends earlier has lost records.
                        items:
                          format: int64
                          type: integer
                        type: array
                      offsets:
                        description: What lies between readers and the ends of quiet logs, on a cluster with transactions.
                        items:
                          description: Offsets of one partition.
                          properties:
                            content:
                              description: What they hold.
                              enum:
                              - Record
                              - Markers
                              - Unknown
                              type: string
                            end:
                              description: The offset after the last.
                              format: int64
                              type: integer
                            partition:
                              description: The number of the partition.
                              format: int32
                              type: integer
                            start:
                              description: The first offset.
                              format: int64
                              type: integer
                          required:
                          - content
                          - end
                          - partition
                          - start
                          type: object
                        type: array
                      reported:
                        description: The losses that were reported, of the readers that have not moved past them.
                        items:
                          description: The reported losses of one reader.
                          properties:
                            below:
                              description: By partition, the offset below which its losses were reported.
                              items:
                                format: int64
                                type: integer
                              type: array
                            kind:
                              description: The kind of the reader.
                              type: string
                            reader:
                              description: Its name.
                              type: string
                          required:
                          - below
                          - kind
                          - reader
                          type: object
                        type: array
                      topicId:
                        description: The id of the topic.
                        type: string
                    required:
                    - topicId
                    type: object
                  minAgeMs:
                    description: The minAge that was last in force, in ms.
                    format: int64
                    nullable: true
                    type: integer
                  newLosses:
                    description: The losses that have not been scraped for 15 minutes yet.
                    items:
                      description: A loss on a topic that an alert has yet to report.
                      properties:
                        cause:
                          description: What has happened.
                          enum:
                          - Lost
                          - PossiblyLost
                          - TopicDeleted
                          - Lowered
                          type: string
                        reader:
                          description: The reader, as the label of its metrics. A loss of the whole topic has none.
                          type: string
                      required:
                      - cause
                      type: object
                    type: array
                  partitions:
                    description: The number of partitions that the topic had when the positions were stored.
                    format: int32
                    nullable: true
                    type: integer
                  positionBounds:
                    description: Bounds that replace the positions where those are too many, with one entry for each state of the commits.
                    items:
                      description: Between which offsets some groups were. A partition that the lists lack has no bounds.
                      properties:
                        groups:
                          description: The groups.
                          items:
                            description: The partitions on which a group had committed.
                            properties:
                              name:
                                description: The id of the group.
                                type: string
                              partitions:
                                description: Numbers and ranges, such as 0-11,14.
                                type: string
                            required:
                            - name
                            - partitions
                            type: object
                          type: array
                        lags:
                          description: By partition, how far the end of the log lay above the least offset.
                          items:
                            format: int64
                            type: integer
                          type: array
                        least:
                          description: By partition, the least offset that any of them had committed.
                          items:
                            format: int64
                            type: integer
                          type: array
                        spreads:
                          description: By partition, how far the greatest offset lay above the least.
                          items:
                            format: int64
                            type: integer
                          type: array
                        standing:
                          description: What has become of their commits.
                          enum:
                          - Committed
                          - BeyondEnd
                          - Vanished
                          - Released
                          type: string
                      required:
                      - groups
                      - standing
                      type: object
                    maxItems: 3
                    type: array
                  positions:
                    description: Where groups were last seen, up to an hour ago. With trim it has all groups, and otherwise those that have stopped, block a change, are gone, or are beyond the end of the log.
                    items:
                      description: A group on one partition.
                      properties:
                        end:
                          description: The end of the log when the commit was last seen.
                          format: int64
                          type: integer
                        group:
                          description: The id of the group.
                          type: string
                        offset:
                          description: What the group had committed, or the least position that it may have had.
                          format: int64
                          type: integer
                        partition:
                          description: The number of the partition.
                          format: int32
                          type: integer
                        spread:
                          description: How much greater the position may have been, where it is not known exactly.
                          format: int64
                          nullable: true
                          type: integer
                        standing:
                          description: What has become of the commit.
                          enum:
                          - Committed
                          - BeyondEnd
                          - Vanished
                          - Released
                          type: string
                      required:
                      - end
                      - group
                      - offset
                      - partition
                      - standing
                      type: object
                    maxItems: 1000
                    type: array
                  probation:
                    description: The lowerings of the last eight days, each with the overrides of limits from before it.
                    nullable: true
                    properties:
                      failure:
                        description: How often a reader has needed the former limits since the last edit.
                        nullable: true
                        properties:
                          blockedUntilMs:
                            description: From the second time on, until when the change stays blocked if its readers keep within it, in ms since 1970.
                            format: int64
                            nullable: true
                            type: integer
                          count:
                            description: How often the change was blocked again.
                            format: int32
                            type: integer
                          declared:
                            additionalProperties:
                              type: string
                            description: The declared limits that have failed. A key of one partition begins with its number and a slash.
                            type: object
                          isPending:
                            description: Whether the change is pending now.
                            type: boolean
                          need:
                            description: The most that a reader has needed.
                            properties:
                              bytes:
                                description: Where retention.bytes is too low, an estimate of the bytes that it had to read on one partition.
                                format: int64
                                nullable: true
                                type: integer
                              kind:
                                description: Where the reader is known from.
                                enum:
                                - Group
                                - Required
                                - Fetcher
                                - Share
                                - Declared
                                - Mirror
                                type: string
                              ms:
                                description: Where retention.ms is too low, a lower bound of the age that its next record has reached, in ms.
                                format: int64
                                nullable: true
                                type: integer
                              name:
                                description: The name of the reader.
                                type: string
                            required:
                            - kind
                            - name
                            type: object
                        required:
                        - count
                        - declared
                        - need
                        type: object
                      lowerings:
                        description: The lowerings, the oldest first.
                        items:
                          description: A lowering on probation.
                          properties:
                            former:
                              additionalProperties:
                                type: string
                              description: The limits from before it.
                              type: object
                            untilMs:
                              description: When its probation ends, in ms since 1970.
                              format: int64
                              type: integer
                          required:
                          - former
                          - untilMs
                          type: object
                        type: array
                      readers:
                        description: The readers that counted when one of them came into force.
                        items:
                          description: A reader for which the former limits keep records.
                          properties:
                            firstUntilMs:
                              description: The untilMs of the first lowering that it has counted for. Earlier lowerings keep nothing for it.
                              format: int64
                              type: integer
                            kind:
                              description: Where the reader is known from.
                              enum:
                              - Group
                              - Required
                              - Fetcher
                              - Share
                              - Declared
                              - Mirror
                              type: string
                            name:
                              description: The name of the reader.
                              type: string
                            readTo:
                              description: By partition, an offset up to which it has read, or -1. A reset below that offset brings no limit back.
                              items:
                                format: int64
                                type: integer
                              type: array
                          required:
                          - firstUntilMs
                          - kind
                          - name
                          type: object
                        type: array
                    required:
                    - lowerings
                    - readers
                    type: object
                  reportedLowering:
                    additionalProperties:
                      type: string
                    description: The settings that decide what is deleted, after a lowering by another client that was reported and is in force.
                    nullable: true
                    type: object
                  skipped:
                    description: The offsets that groups may have skipped within the last day.
                    items:
                      description: A partition on which a group has gone on at the end of the log, after its offsets had expired or its next record was deleted.
                      properties:
                        atMs:
                          description: When it did so, in ms since 1970.
                          format: int64
                          type: integer
                        end:
                          description: The offset at which it went on.
                          format: int64
                          nullable: true
                          type: integer
                        group:
                          description: The id of the group.
                          type: string
                        next:
                          description: The first offset that it had not read.
                          format: int64
                          type: integer
                        partition:
                          description: The number of the partition.
                          format: int32
                          type: integer
                      required:
                      - atMs
                      - group
                      - next
                      - partition
                      type: object
                    type: array
                  topicId:
                    description: The id of the topic that the positions are on.
                    nullable: true
                    type: string
                  uncommitted:
                    description: 'The readers without a commit: groups that were assigned the topic, and others that have blocked a change.'
                    items:
                      description: A reader without a commit that has blocked a change.
                      properties:
                        kind:
                          description: The kind of the reader, such as Group or Mirror.
                          type: string
                        name:
                          description: The name of the reader.
                          type: string
                        positions:
                          description: Its last positions, sorted by partition.
                          items:
                            description: Where a reader without a commit was last seen on one partition.
                            properties:
                              lastSeenMs:
                                description: When it was last seen there, in ms since 1970.
                                format: int64
                                type: integer
                              next:
                                description: The first offset that it had not read. Without one, it reads from the log start.
                                format: int64
                                nullable: true
                                type: integer
                              partition:
                                description: The number of the partition.
                                format: int32
                                type: integer
                            required:
                            - lastSeenMs
                            - partition
                            type: object
                          type: array
                      required:
                      - kind
                      - name
                      - positions
                      type: object
                    type: array
                  wasCompacted:
                    description: Whether the topic was compacted and has had no limit since.
                    type: boolean
                type: object
              retention:
                description: 'retention.ms in force, human-readable: 7d, unlimited, or compact where the topic only compacts.'
                nullable: true
                type: string
              retentionSize:
                description: 'retention.bytes in force of each partition, human-readable: 2Gi, or unlimited.'
                nullable: true
                type: string
              segment:
                description: segment.ms in force, human-readable.
                nullable: true
                type: string
              spentAcceptances:
                description: The last 32 values of the annotation tidemark.dev/accept-loss that are spent, and cover nothing any more.
                items:
                  type: string
                type: array
              topicId:
                description: Id of the topic; another id is another topic, even under the same name.
                nullable: true
                type: string
              topicName:
                description: Name of the topic in the engine.
                nullable: true
                type: string
              trim:
                description: 'With spec.trim: olderThan in force, and the readers for which older records are kept. retention and retentionSize remain the upper limits.'
                nullable: true
                properties:
                  estimated:
                    description: Whether bytes are estimates, as on a Kafka cluster.
                    type: boolean
                  keptBytes:
                    default: 0
                    description: Bytes of one replica that are older than olderThan and kept; 0 where the brokers report no sizes. Updated together with the rest of the status; for live figures see the metrics.
                    format: int64
                    type: integer
                  keptFor:
                    description: The readers that keptBytes are kept for, most bytes first. Readers overlap, so their bytes do not add up.
                    items:
                      description: A reader for which records older than spec.trim.olderThan are kept.
                      properties:
                        bytes:
                          description: Bytes of one replica that are kept for it.
                          format: int64
                          type: integer
                        kind:
                          description: Group, Required, Fetcher, Share or Declared.
                          type: string
                        name:
                          description: Name of the group, or of the client that reads without one.
                          type: string
                      required:
                      - bytes
                      - kind
                      - name
                      type: object
                    maxItems: 10
                    type: array
                  keptForGoneReader:
                    description: Whether the reader for which most is kept is gone, and so does not catch up by itself.
                    type: boolean
                  keptForOmitted:
                    description: For how many more readers records are kept.
                    format: int32
                    type: integer
                  olderThan:
                    description: 'spec.trim.olderThan in force, human-readable: 3d.'
                    type: string
                required:
                - olderThan
                type: object
              unmanagedConfig:
                additionalProperties:
                  type: string
                description: On a Kafka cluster, overrides of the topic that this Topic did not set. They stay as they are.
                type: object
              weakenedMinAge:
                description: The warning that minAge was lowered or removed, while the message of RetentionApplied has it.
                nullable: true
                properties:
                  isNote:
                    description: Whether it is a note, which stays until the next edit or until minAge is raised. Otherwise it ends with the verdict that gave it.
                    type: boolean
                  warning:
                    description: The warning, human-readable.
                    type: string
                required:
                - warning
                type: object
            type: object
        required:
        - spec
        title: Topic
        type: object
        x-kubernetes-validations:
        - message: 'spec.topicName is immutable (absent, it is metadata.name): a topic is not renamed, create another one'
          rule: '(has(self.spec.topicName) ? self.spec.topicName : self.metadata.name) == (has(oldSelf.spec.topicName) ? oldSelf.spec.topicName : oldSelf.metadata.name)'
        - message: 'spec.clusterRef is immutable: a topic is not moved, create another one'
          rule: has(self.spec.clusterRef) == has(oldSelf.spec.clusterRef) && (!has(self.spec.clusterRef) || self.spec.clusterRef == oldSelf.spec.clusterRef)
        - message: 'metadata.name is the topic''s name and longer than the 249 characters that Kafka allows: set spec.topicName'
          rule: has(self.spec.topicName) || self.metadata.name.size() <= 249
    selectableFields:
    - jsonPath: .spec.topicName
    served: true
    storage: true
    subresources:
      status: {}
