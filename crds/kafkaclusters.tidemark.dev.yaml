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
    - description: Topics that are deleted after a deletionDelay, and are still there
      jsonPath: .status.pendingDeletionCount
      name: Deletions
      type: integer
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
        description: KafkaCluster is an Apache Kafka cluster, version 2.8 to 4.4. Topics that name it in spec.clusterRef declare topics of it.
        properties:
          spec:
            description: An Apache Kafka cluster, and how to connect to it.
            properties:
              assumeApacheKafka:
                description: Manage a cluster whose brokers are not Apache Kafka, or hide __consumer_offsets or log sizes. The guard then assumes Apache Kafka's retention rules. Without it such a cluster is only observed.
                nullable: true
                type: boolean
              bindReaders:
                description: 'Makes spec.readers binding in other namespaces: their Topics and KafkaTopics may add required and declared readers, and may not ignore a reader, accept a loss or lower the safety margin.'
                nullable: true
                type: boolean
              bootstrapServers:
                description: Bootstrap servers, as HOST:PORT. If absent, they are found through spec.strimzi.
                items:
                  maxLength: 300
                  pattern: ^([a-zA-Z0-9._-]*://)?(\[[0-9a-fA-F:.]+\]|[a-zA-Z0-9._-]+):[0-9]{1,5}$
                  type: string
                maxItems: 64
                minItems: 1
                type: array
              mode:
                description: 'Observe (the default) changes none of your topics: the status of each Topic shows what would be applied, and which reader would lose records. Manage applies what Topics declare.'
                enum:
                - Observe
                - Manage
                nullable: true
                type: string
              poll:
                description: How often positions and settings are read; in milliseconds or with a unit. The default is 10s.
                maxLength: 24
                maximum: 3600000.0
                minimum: 1000.0
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: allowed is a whole number from 1000 to 3600000 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                  messageExpression: '''"%s": allowed is a whole number from 1000 to 3600000 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                  rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) > 6 || size(self) == 6 && self >= ''1000ms'') && (size(self) < 9 || size(self) == 9 && self <= ''3600000ms'') : self.endsWith(''s'') ? (size(self) > 2 || size(self) == 2 && self >= ''1s'') && (size(self) < 5 || size(self) == 5 && self <= ''3600s'') : self.endsWith(''m'') ? (size(self) > 2 || size(self) == 2 && self >= ''1m'') && (size(self) < 3 || size(self) == 3 && self <= ''60m'') : self.endsWith(''h'') ? (size(self) > 2 || size(self) == 2 && self >= ''1h'') && (size(self) < 2 || size(self) == 2 && self <= ''1h'') : self.endsWith(''d'') ? (size(self) > 2 || size(self) == 2 && self >= ''1d'') && (size(self) < 2 || size(self) == 2 && self <= ''0d'') : self.endsWith(''w'') ? (size(self) > 2 || size(self) == 2 && self >= ''1w'') && (size(self) < 2 || size(self) == 2 && self <= ''0w'') : (size(self) > 4 || size(self) == 4 && self >= ''1000'') && (size(self) < 7 || size(self) == 7 && self <= ''3600000''))'
              readers:
                description: Defaults for spec.readers of the Topics of this cluster. Lists are joined with those of a Topic; a single value that a Topic sets replaces the one here.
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
              rules:
                description: 'Defaults by topic name pattern, as in the --readers file. An entry''s readers take precedence over spec.readers. An entry''s minAge binds every namespace: a Topic or KafkaTopic can only set a longer one.'
                items:
                  description: Defaults for the topics that some patterns match.
                  properties:
                    minAge:
                      description: 'Lower bound for spec.minAge of these topics; in milliseconds or with a unit: 365d.'
                      maxLength: 24
                      minimum: 1000.0
                      x-kubernetes-int-or-string: true
                      x-kubernetes-validations:
                      - message: allowed is a whole number from 1000 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h
                        messageExpression: '''"%s": allowed is a whole number from 1000 to 9223372036854775807 (ms), or one with a unit of ms, s, m, h, d, w, such as 36h''.format([self])'
                        rule: 'type(self) in [int] || [self.endsWith(''ms'') ? 2 : self.endsWith(''s'') || self.endsWith(''m'') || self.endsWith(''h'') || self.endsWith(''d'') || self.endsWith(''w'') ? 1 : 0].all(u, [0].all(n, n * u == 0 && size(self) > n + u && (size(self) == n + u + 1 || self.charAt(n) != ''0'') && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23].all(i, i < n || i >= size(self) - u || self.charAt(i) >= ''0'' && self.charAt(i) <= ''9''))) && (self.endsWith(''ms'') ? (size(self) > 6 || size(self) == 6 && self >= ''1000ms'') && (size(self) < 21 || size(self) == 21 && self <= ''9223372036854775807ms'') : self.endsWith(''s'') ? (size(self) > 2 || size(self) == 2 && self >= ''1s'') && (size(self) < 17 || size(self) == 17 && self <= ''9223372036854775s'') : self.endsWith(''m'') ? (size(self) > 2 || size(self) == 2 && self >= ''1m'') && (size(self) < 16 || size(self) == 16 && self <= ''153722867280912m'') : self.endsWith(''h'') ? (size(self) > 2 || size(self) == 2 && self >= ''1h'') && (size(self) < 14 || size(self) == 14 && self <= ''2562047788015h'') : self.endsWith(''d'') ? (size(self) > 2 || size(self) == 2 && self >= ''1d'') && (size(self) < 13 || size(self) == 13 && self <= ''106751991167d'') : self.endsWith(''w'') ? (size(self) > 2 || size(self) == 2 && self >= ''1w'') && (size(self) < 12 || size(self) == 12 && self <= ''15250284452w'') : (size(self) > 4 || size(self) == 4 && self >= ''1000'') && (size(self) < 19 || size(self) == 19 && self <= ''9223372036854775807''))'
                    readers:
                      description: Defaults for spec.readers. Lists are joined; for a single value, the first matching entry that sets it wins.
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
                    topics:
                      description: Names of topics, in which * stands for any characters.
                      items:
                        pattern: ^[-a-zA-Z0-9._*]{1,249}$
                        type: string
                      maxItems: 1000
                      minItems: 1
                      type: array
                  required:
                  - topics
                  type: object
                maxItems: 100
                type: array
              sasl:
                description: The user that the operator connects as. If absent, the listener must accept anonymous clients or the TLS client certificate.
                nullable: true
                properties:
                  aws:
                    description: Region and credentials for AWS_MSK_IAM.
                    nullable: true
                    properties:
                      credentialsSecretRef:
                        description: A Secret with AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and optionally AWS_SESSION_TOKEN. Absent, the operator uses its own AWS identity, but only towards brokers of MSK, with the CAs of the system, and only for a KafkaCluster in its own namespace or in a trusted one.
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
                      region:
                        description: The cluster's region. The default is the one in the brokers' names.
                        maxLength: 64
                        minLength: 1
                        nullable: true
                        type: string
                      roleArn:
                        description: A role to assume with those credentials.
                        maxLength: 2048
                        minLength: 1
                        nullable: true
                        type: string
                      roleExternalId:
                        description: The external id that the role's trust policy requires.
                        maxLength: 1224
                        minLength: 2
                        nullable: true
                        type: string
                      roleSessionName:
                        description: The name of the session in the role. The default is tidemark.
                        maxLength: 64
                        minLength: 2
                        nullable: true
                        type: string
                      stsRegion:
                        description: The region of STS, where the role is assumed. The default is the cluster's.
                        maxLength: 64
                        minLength: 1
                        nullable: true
                        type: string
                    type: object
                  delegationToken:
                    description: Whether username and password are the id and HMAC of a delegation token. Only with SCRAM.
                    nullable: true
                    type: boolean
                  extensions:
                    additionalProperties:
                      type: string
                    description: SASL extensions that are sent with an OAUTHBEARER token, such as logicalCluster and identityPoolId.
                    maxProperties: 16
                    type: object
                  mechanism:
                    description: How the user is authenticated. PLAIN sends the password in clear text, and needs TLS; SCRAM-SHA-256 and SCRAM-SHA-512 prove it without sending it; OAUTHBEARER sends the token of tokenFile or of oauth; AWS_MSK_IAM signs a token with AWS credentials.
                    enum:
                    - PLAIN
                    - SCRAM-SHA-256
                    - SCRAM-SHA-512
                    - OAUTHBEARER
                    - AWS_MSK_IAM
                    type: string
                  oauth:
                    description: 'Instead of tokenFile: tokens come from an OAuth 2 server, for a client id and secret.'
                    nullable: true
                    properties:
                      audience:
                        description: The audience to request.
                        maxLength: 1024
                        minLength: 1
                        nullable: true
                        type: string
                      caSecretRef:
                        description: The CAs of the endpoint, as PEM; absent, those of the system. The Secret key defaults to "ca.crt".
                        nullable: true
                        properties:
                          key:
                            description: The key in the Secret.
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
                      clientId:
                        description: The client's id.
                        maxLength: 1024
                        minLength: 1
                        type: string
                      clientSecretRef:
                        description: The client's secret. The Secret key defaults to "clientSecret".
                        properties:
                          key:
                            description: The key in the Secret.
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
                      scope:
                        description: The scope to request.
                        maxLength: 1024
                        minLength: 1
                        nullable: true
                        type: string
                      tokenEndpoint:
                        description: The https URL of the token endpoint.
                        maxLength: 2048
                        minLength: 1
                        type: string
                    required:
                    - clientId
                    - clientSecretRef
                    - tokenEndpoint
                    type: object
                  passwordSecretRef:
                    description: The user's password. The Secret key defaults to "password".
                    nullable: true
                    properties:
                      key:
                        description: The key in the Secret.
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
                    description: A file of the operator's container with the token for OAUTHBEARER, in /var/run/secrets/tidemark. It is read again each time. Only for a KafkaCluster in the operator's own namespace or in a trusted one.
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
              strimzi:
                description: Guard the KafkaTopics of a Strimzi Kafka resource. This needs the admission webhook for KafkaTopics, in both Observe and Manage mode.
                nullable: true
                properties:
                  effect:
                    description: What becomes of a change that the guard blocks. Hold (the default) admits it and pauses the KafkaTopic until no reader is at risk; Deny refuses it; both refuse a deletion. Warn only warns.
                    enum:
                    - Warn
                    - Hold
                    - Deny
                    nullable: true
                    type: string
                  kafka:
                    description: Name of the Kafka resource; its KafkaTopics have it in the label strimzi.io/cluster.
                    maxLength: 63
                    minLength: 1
                    pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                    type: string
                  listener:
                    description: The listener of the Kafka to connect to. It may be left out where there is only one.
                    maxLength: 63
                    minLength: 1
                    nullable: true
                    type: string
                  namespace:
                    description: Namespace of the Kafka and its Secrets. The default is that of the KafkaCluster.
                    maxLength: 63
                    minLength: 1
                    nullable: true
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                    type: string
                  topicNamespace:
                    description: Namespace of the KafkaTopics. The default is the one that the Topic Operator of the Kafka watches; set it for a Topic Operator that is deployed by itself.
                    maxLength: 63
                    minLength: 1
                    nullable: true
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                    type: string
                  user:
                    description: The KafkaUser whose Secret has the credentials, for a listener with tls or scram-sha-512 authentication.
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                    type: string
                required:
                - kafka
                type: object
              tls:
                description: TLS. Absent, connections are plaintext; an empty object trusts the certificate authorities of the system.
                nullable: true
                properties:
                  caPasswordSecretRef:
                    description: The password of a PKCS12 or JKS store in caSecretRef. The Secret key defaults to "password".
                    nullable: true
                    properties:
                      key:
                        description: The key in the Secret.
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
                  caSecretRef:
                    description: The certificate authorities that sign the brokers' certificates, as PEM, PKCS12 or JKS. The Secret key defaults to "ca.crt".
                    nullable: true
                    properties:
                      key:
                        description: The key in the Secret.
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
                    description: 'The certificate that the operator presents (mutual TLS): a Secret with tls.crt and tls.key, or user.crt and user.key.'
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
                  keyPasswordSecretRef:
                    description: The password of an encrypted private key, if it is not that of the store. The Secret key defaults to "password".
                    nullable: true
                    properties:
                      key:
                        description: The key in the Secret.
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
                  keystorePasswordSecretRef:
                    description: The password of the store in keystoreSecretRef. The Secret key defaults to "password".
                    nullable: true
                    properties:
                      key:
                        description: The key in the Secret.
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
                  keystoreSecretRef:
                    description: 'Instead of clientSecretRef: the operator''s certificate and key in one PKCS12, JKS or PEM store. The Secret key defaults to "keystore.p12".'
                    nullable: true
                    properties:
                      key:
                        description: The key in the Secret.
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
                type: object
              topicNames:
                additionalProperties:
                  items:
                    pattern: ^[-a-zA-Z0-9._*]{1,249}$
                    type: string
                  maxItems: 1000
                  type: array
                description: 'By namespace, the topics that its Topics may declare: names in which * stands for any characters. Once it is set, a namespace that is not listed may declare none, except that of the KafkaCluster.'
                maxProperties: 10000
                type: object
              topicsFrom:
                description: 'Namespaces whose Topics may name this cluster: Same (the default) for the KafkaCluster''s namespace, All, or a list of namespaces.'
                maxItems: 256
                pattern: ^(Same|All)$
                x-kubernetes-preserve-unknown-fields: true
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
                description: 'How often brokers delete old segments: the longest log.retention.check.interval.ms of them.'
                nullable: true
                type: string
              clusterId:
                description: Id of the cluster that answered first. If another one answers at these addresses, nothing is applied.
                nullable: true
                type: string
              conditions:
                description: 'Conditions: Ready, and, only while True, Reconciling and Stalled.'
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
              kafkaTopicNamespace:
                description: Namespace that the Topic Operator of the Kafka in spec.strimzi watches.
                nullable: true
                type: string
              missingRights:
                description: Permissions that the user of the operator lacks, each with what it is for.
                items:
                  type: string
                maxItems: 10
                type: array
              observedGeneration:
                description: Generation of the resource that this status is about; -1 until first reconciled.
                format: int64
                nullable: true
                type: integer
              overdueDeletions:
                description: The first 20 pending deletions whose delay is over, each with what blocks it.
                items:
                  description: A deletion that is due, and waits.
                  properties:
                    message:
                      description: What blocks the deletion, and how to resolve it.
                      type: string
                    owner:
                      description: namespace/name of the deleted Topic.
                      type: string
                    reason:
                      description: Why the deletion is blocked, as a condition's reason.
                      type: string
                    topic:
                      description: The name of the topic.
                      type: string
                  required:
                  - message
                  - owner
                  - reason
                  - topic
                  type: object
                maxItems: 20
                type: array
              pendingDeletionCount:
                description: The number of pendingDeletions, if there are any.
                format: int32
                nullable: true
                type: integer
              pendingDeletions:
                additionalProperties:
                  description: A topic whose Topic is deleted, and which is deleted after a delay.
                  properties:
                    dueTime:
                      description: When the delay ends. The topic is then deleted once its readers allow that.
                      type: string
                    owner:
                      description: namespace/name of the Topic.
                      type: string
                    readers:
                      description: The settings of the guard that the Topic had.
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    remembered:
                      description: The id of the topic, and what the brokers may forget.
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    uid:
                      description: The uid of the Topic.
                      type: string
                  required:
                  - dueTime
                  - owner
                  - readers
                  - remembered
                  - uid
                  type: object
                description: By topic, the deletions of Topics with spec.deletionDelay that are still to come. If an entry is lost, its topic is kept.
                type: object
                x-kubernetes-map-type: atomic
              topicMinAges:
                additionalProperties:
                  format: int64
                  type: integer
                description: The last minAge of each topic in ms, which an adoption is compared with.
                type: object
                x-kubernetes-map-type: atomic
              topicOwners:
                additionalProperties:
                  type: string
                description: By topic, namespace/name of the Topic that owns it or owned it last. Another Topic needs spec.adopt to take it over.
                type: object
                x-kubernetes-map-type: atomic
              topicReaders:
                additionalProperties:
                  description: What is remembered of a topic of a Kafka cluster over a restart.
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
                      description: |-
                        Whether the pending change was blocked because no reader was known. Only a required or declared reader
                        lets it go on.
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
                      description: |-
                        Where groups were last seen, up to an hour ago. With trim it has all groups, and otherwise those that have
                        stopped, block a change, are gone, or are beyond the end of the log.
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
                        description: |-
                          A partition on which a group has gone on at the end of the log, after its offsets had expired or its next record
                          was deleted.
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
                description: By topic, the positions of stopped and expired groups, which its next Topic or KafkaTopic takes over.
                type: object
                x-kubernetes-map-type: atomic
            type: object
        required:
        - spec
        title: KafkaCluster
        type: object
        x-kubernetes-validations:
        - message: spec.sasl needs tokenFile with OAUTHBEARER, or else oauth, and username and passwordSecretRef with PLAIN and SCRAM
          rule: '!has(self.spec.sasl) || self.spec.sasl.mechanism == ''AWS_MSK_IAM'' || (self.spec.sasl.mechanism == ''OAUTHBEARER'' ? has(self.spec.sasl.tokenFile) != has(self.spec.sasl.oauth) : has(self.spec.sasl.username) && has(self.spec.sasl.passwordSecretRef))'
        - message: spec.sasl.aws.roleExternalId and roleSessionName have no effect without roleArn; set it, or remove them
          rule: '!has(self.spec.sasl) || !has(self.spec.sasl.aws) || has(self.spec.sasl.aws.roleArn) || !(has(self.spec.sasl.aws.roleExternalId) || has(self.spec.sasl.aws.roleSessionName))'
        - message: spec needs bootstrapServers, or strimzi to find them
          rule: has(self.spec.bootstrapServers) || has(self.spec.strimzi)
        - message: spec.tls and spec.sasl need spec.bootstrapServers; without them spec.strimzi.listener and spec.strimzi.user give the login
          rule: has(self.spec.bootstrapServers) || !(has(self.spec.tls) || has(self.spec.sasl))
        - message: spec.strimzi.listener and spec.strimzi.user have no effect beside spec.bootstrapServers; remove one or the other
          rule: '!has(self.spec.bootstrapServers) || !has(self.spec.strimzi) || !(has(self.spec.strimzi.listener) || has(self.spec.strimzi.user))'
    served: true
    storage: true
    subresources:
      status: {}
