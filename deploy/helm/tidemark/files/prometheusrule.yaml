# An alert whose target is gone would resolve as if all were well. So those about a state keep firing for longer than it takes until
# TidemarkEngineNotScraped or TidemarkOperatorNotScraped fires. No rule depends on how the scrape calls its jobs.
# They need Prometheus 2.42 or newer, for keep_firing_for.
# Each runbook_url is a path in the source tree; docs/how-to/monitoring.md shows how to put the address of your copy before it.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: tidemark
  labels:
    app.kubernetes.io/name: tidemark
    app.kubernetes.io/instance: tidemark
    app.kubernetes.io/part-of: tidemark
spec:
  groups:
    - name: tidemark
      rules:
        - alert: TidemarkEngineNotScraped
          expr: >-
            group by (namespace, job) (last_over_time(tidemark_build_info[1d])) unless group by (namespace, job) (tidemark_build_info)
            or (absent_over_time(tidemark_build_info[1d]) unless on () max_over_time(tidemark_operator_without_engine[1d]) == 1)
          for: 5m
          labels: {severity: critical}
          annotations:
            summary: "The engine is not scraped: it is unknown whether readers lose records"
            description: "Its metrics come through the operator in the same pod: check the pod first, then the Service tidemark-metrics."
            runbook_url: docs/reasons/EngineUnreachable.md
        - alert: TidemarkOperatorNotScraped
          expr: >-
            group by (namespace, job) (last_over_time(tidemark_operator_build_info[1d])) unless group by (namespace, job) (tidemark_operator_build_info)
            or absent_over_time(tidemark_operator_build_info[1d])
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "The operator is not scraped: it is unknown whether Topics are in force"
            description: "Check the pod first, then the Service tidemark-metrics. Clients of the engine do not need the operator."
            runbook_url: docs/how-to/monitoring.md#tidemarkoperatornotscraped
        - alert: TidemarkTopicNotReady
          # A restart of a broker is over before this and the alerts on clusters become pending.
          expr: >-
            max by (namespace, topic_namespace, name, reason) (tidemark_operator_topic_not_ready{reason!="ObserveOnly"}) > 0
            and max by (namespace, topic_namespace, name, reason) (tidemark_operator_topic_not_ready offset 5m)
          for: 10m
          keep_firing_for: 10m
          labels: {severity: warning}
          annotations:
            summary: "Topic {{ $labels.topic_namespace }}/{{ $labels.name }} is not ready: {{ $labels.reason }}"
            description: "Its condition Ready says why, and `tidemark explain {{ $labels.reason }}` says what to do."
            runbook_url: "docs/reasons/{{ $labels.reason }}.md"
        - alert: TidemarkInvalidManifest
          expr: max by (namespace, job) (tidemark_operator_invalid_manifests) > 0
          for: 5m
          keep_firing_for: 10m
          labels: {severity: warning}
          annotations:
            summary: "{{ $value }} manifests are invalid or missing: their Topics are neither applied nor trimmed"
            description: "`tidemark status` names file, line and field."
            runbook_url: docs/reasons/Invalid.md
        - alert: TidemarkEngineUnreachable
          expr: sum by (namespace) (tidemark_operator_topics{reason="EngineUnreachable"}) > 0
          for: 2m
          keep_firing_for: 10m
          labels: {severity: critical}
          annotations:
            summary: The operator cannot reach its engine
            description: "Check the container `engine` of the pod: `kubectl -n {{ $labels.namespace }} logs POD -c engine`."
            runbook_url: docs/reasons/EngineUnreachable.md
        - alert: TidemarkStorageUnhealthy
          expr: max by (namespace, reason) (tidemark_storage_healthy == 0)
          for: 2m
          keep_firing_for: 10m
          labels: {severity: critical}
          annotations:
            summary: "The engine cannot write, read or compact a log: {{ $labels.reason }}"
            description: "`tidemark explain {{ $labels.reason }}` says what to do."
            runbook_url: "docs/reasons/{{ $labels.reason }}.md"
        - alert: TidemarkFlushFailed
          expr: sum by (namespace) (increase(tidemark_flush_failures_total[15m])) > 0
          keep_firing_for: 10m
          labels: {severity: warning}
          annotations:
            summary: The engine's disk has failed a flush
            description: "Check the volume and the kernel's log. The engine takes writes again by itself once the disk does."
            runbook_url: docs/how-to/monitoring.md#tidemarkflushfailed
        - alert: TidemarkRetentionBlocked
          expr: sum by (namespace, topic, reason) (tidemark_retention_blocked) > 0
          for: 1h
          keep_firing_for: 10m
          labels: {severity: warning}
          annotations:
            summary: "Records past their limit are not deleted: {{ $labels.reason }}"
            description: "The volume may fill up. The condition StorageHealthy of the Topic names the partition and what to do."
            runbook_url: docs/how-to/monitoring.md#tidemarkretentionblocked
        # The second line is for a volume that fills fast. It excepts one that has filled as far in the last week, as under a weekly batch.
        - alert: TidemarkVolumeFilling
          expr: >-
            min by (namespace) (tidemark_volume_free_ratio < 0.1 or tidemark_volume_free_ratio < 0.2 and predict_linear(tidemark_volume_free_ratio[6h], 86400) < 0 or
            tidemark_volume_filling < 0.5 unless tidemark_volume_filling + 0.05 > on (id) group_left min by (id) (min_over_time(tidemark_volume_filling[1w] offset 6h)))
          for: 5m
          keep_firing_for: 10m
          labels: {severity: warning}
          annotations:
            summary: "The engine's volume is filling up: {{ $value | humanizePercentage }} of it is free"
            description: "It is nearly full, or will be within a day at this rate. Enlarge it, or free space while producers can still write."
            runbook_url: docs/reasons/DiskFull.md
        - alert: TidemarkVolumeTooSmall
          expr: sum by (namespace) (tidemark_operator_topics_over_capacity) > 0
          for: 15m
          keep_firing_for: 10m
          labels: {severity: warning}
          annotations:
            summary: "{{ $value }} Topics can come to hold more than their volume"
            description: "`kubectl get events -A --field-selector reason=WorstCaseExceedsVolume` shows which; `tidemark explain WorstCaseExceedsVolume` says what to do."
            runbook_url: docs/reasons/WorstCaseExceedsVolume.md
        - alert: TidemarkReaderInDanger
          expr: sum by (namespace) (tidemark_readers_low_headroom) > 0
          for: 5m
          keep_firing_for: 10m
          labels: {severity: warning}
          annotations:
            summary: "{{ $value }} readers are about to lose records"
            description: "tidemark_reader_headroom_seconds and the events of the Topics say which."
            runbook_url: docs/how-to/monitoring.md#tidemarkreaderindanger
        - alert: TidemarkOffsetsExpiring
          expr: sum by (namespace) (tidemark_readers_expiring) > 0
          for: 5m
          keep_firing_for: 10m
          labels: {severity: warning}
          annotations:
            summary: "The offsets of {{ $value }} stopped groups with unread records will expire (offsets.retention.minutes)"
            description: "The events of the Topics say which. Start their consumers, or list them under spec.readers.required."
            runbook_url: docs/how-to/monitoring.md#tidemarkoffsetsexpiring
        # The process says which losses are new, because a counter shows no increase across a restart or a gap in the scrapes.
        - alert: TidemarkRecordsLost
          expr: max by (namespace, topic, reader) (tidemark_new_loss{cause="lost"})
          keep_firing_for: 10m
          labels: {severity: warning}
          annotations:
            summary: "Records of {{ $labels.topic }} are lost for the reader {{ $labels.reader }}"
            description: "Retention deleted them unread, or a machine failure took them. The events of the Topic say which, and how many."
            runbook_url: docs/how-to/monitoring.md#tidemarkrecordslost
        - alert: TidemarkRecordsPossiblyLost
          expr: max by (namespace, cluster, topic, reader) (tidemark_new_loss{cause="possibly_lost"})
          keep_firing_for: 10m
          labels: {severity: warning}
          annotations:
            summary: "Records of {{ $labels.topic }} were deleted that {{ $labels.reader }} may not have read"
            description: "The events of the Topic name the offsets."
            runbook_url: docs/how-to/monitoring.md#tidemarkrecordslost
        - alert: TidemarkTopicDeletedOutside
          expr: max by (namespace, cluster) (tidemark_new_loss{cause="topic_deleted"})
          keep_firing_for: 10m
          labels: {severity: critical}
          annotations:
            summary: "Another client deleted a guarded topic with all its records"
            description: "The event DeletedOutside names the topic."
            runbook_url: docs/reference/events.md#deletedoutside
        - alert: TidemarkMinAgeCut
          expr: max by (namespace, cluster, topic) (tidemark_min_age_cut) == 1
          for: 5m
          keep_firing_for: 10m
          labels: {severity: warning}
          annotations:
            summary: "The limits of {{ $labels.topic }} delete records that are younger than its minAge"
            description: "`tidemark topics` names the limit to raise."
            runbook_url: docs/reference/events.md#minagecut
        - alert: TidemarkNoLeader
          expr: max by (namespace, job) (tidemark_operator_leader) == 0
          for: 5m
          keep_firing_for: 10m
          labels: {severity: warning}
          annotations:
            summary: "No operator holds the lease: Topics are not applied, and Kafka clusters are not watched"
            description: "The logs of the operator say why the lease cannot be renewed."
            runbook_url: docs/how-to/monitoring.md#tidemarknoleader
        - alert: TidemarkClusterUnreachable
          expr: max by (namespace, cluster) (max_over_time(tidemark_cluster_up[2m])) == 0
          for: 3m
          keep_firing_for: 10m
          labels: {severity: critical}
          annotations:
            summary: "The Kafka cluster {{ $labels.cluster }} cannot be polled: it is unknown whether readers lose records"
            description: "`kubectl get kafkaclusters -A -o wide`, or the log of the exporter, says why."
            runbook_url: docs/reasons/ClusterUnreachable.md
        - alert: TidemarkReadersIncomplete
          expr: max by (namespace, cluster) (max_over_time(tidemark_readers_complete[5m])) == 0 and max by (namespace, cluster) (tidemark_cluster_up) == 1
          for: 10m
          keep_firing_for: 10m
          labels: {severity: warning}
          annotations:
            summary: "Consumer groups of {{ $labels.cluster }} may be missing: lowerings are blocked, and losses can go unnoticed"
            description: "`tidemark readers --kafka` names the permission that is missing, or the coordinator that does not answer."
            runbook_url: docs/reasons/ReadersIncomplete.md
        - alert: TidemarkLoweredFromOutside
          expr: max by (namespace, cluster, topic) (tidemark_new_loss{cause="lowered"})
          keep_firing_for: 10m
          labels: {severity: warning}
          annotations:
            summary: "The retention of {{ $labels.topic }} on {{ $labels.cluster }} was lowered past the guard"
            description: "The events of the Topic say whether a reader was behind, and whether the limits were restored."
            runbook_url: docs/how-to/monitoring.md#tidemarkloweredfromoutside
        - alert: TidemarkKafkaTopicHeld
          expr: max by (namespace, cluster, kafka_topic) (tidemark_kafka_topic_held) > 0
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: "KafkaTopic {{ $labels.kafka_topic }} is held, so Strimzi applies no edit of it"
            description: "Its annotation tidemark.dev/verdict says why."
            runbook_url: docs/how-to/monitoring.md#tidemarkkafkatopicheld
        # The engine's rule: less than an hour, and less than a quarter of retention.ms or of retention.bytes.
        - alert: TidemarkClusterReaderInDanger
          expr: min by (namespace, cluster, topic, reader) (tidemark_reader_headroom_seconds < 3600 and tidemark_reader_near_limit)
          for: 5m
          keep_firing_for: 10m
          labels: {severity: warning}
          annotations:
            summary: "{{ $labels.reader }} is about to lose records of {{ $labels.topic }} on {{ $labels.cluster }}"
            description: "Start its consumers, or raise the retention until it has caught up."
            runbook_url: docs/how-to/monitoring.md#tidemarkreaderindanger
        - alert: TidemarkDataKeptForReader
          # A consumer without a position may only tail the topic, and counts after six hours.
          expr: >-
            sum by (namespace, cluster, topic, reader) (tidemark_reader_kept_bytes unless (tidemark_reader_position_unknown == 1
            unless on (namespace, cluster, topic, reader) tidemark_reader_position_unknown offset 5h == 1)) > 0
          for: 1h
          keep_firing_for: 10m
          labels: {severity: warning}
          annotations:
            summary: "{{ $value | humanize1024 }}B of {{ $labels.topic }} are kept for {{ $labels.reader }}, which is behind by more than trim.olderThan"
            description: "The topic grows until the reader catches up or retention is reached. Start its consumers, or list it under spec.readers.ignored."
            runbook_url: docs/how-to/monitoring.md#tidemarkdatakeptforreader
        - alert: TidemarkTrimStalled
          expr: time() - max by (namespace, cluster, topic) (tidemark_trim_last_success_timestamp_seconds) > 3600
          keep_firing_for: 10m
          labels: {severity: warning}
          annotations:
            summary: "{{ $labels.topic }} has not been trimmed for an hour: it grows until its retention is reached"
            description: "The condition TrimActive of the Topic says why."
            runbook_url: docs/how-to/monitoring.md#tidemarktrimstalled
        - alert: TidemarkDeletionOverdue
          expr: time() - max by (namespace, cluster, topic) (tidemark_deletion_due_timestamp_seconds) > 900
          labels: {severity: warning}
          annotations:
            summary: "{{ $labels.topic }} is still there although the deletionDelay of its deleted Topic is over"
            description: "The event DeletionHeld says why."
            runbook_url: docs/how-to/monitoring.md#tidemarkdeletionoverdue
        - alert: TidemarkRecordsOverdue
          expr: >-
            time() - min by (namespace, cluster, topic) (tidemark_oldest_record_timestamp_seconds) > min by (namespace, cluster, topic) (tidemark_max_age_seconds)
            or max by (namespace, cluster, topic) (tidemark_max_age_overdue) == 1
          for: 5m
          keep_firing_for: 10m
          labels: {severity: warning}
          annotations:
            summary: "{{ $labels.topic }} holds a record that outlives its maxAge"
            description: "The condition MaxAgeOk of the Topic names the partition, and the settings that keep the promise."
            runbook_url: docs/how-to/monitoring.md#tidemarkrecordsoverdue
