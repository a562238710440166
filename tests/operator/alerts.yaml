# What the rules of deploy/monitoring do, for `promtool test rules`; run by alerts.rs. A sample a minute, as the rules are evaluated.
# An alert that is expected is there; one that is not expected must not be.
rule_files: [rules.yaml]
evaluation_interval: 1m

tests:
  - name: all is well
    interval: 1m
    input_series:
      - {series: 'tidemark_build_info{namespace="n", job="e", instance="i", version="1"}', values: 1+0x60}
      - {series: 'tidemark_operator_build_info{namespace="n", job="o", instance="i", version="1"}', values: 1+0x60}
      - {series: 'tidemark_operator_topics{namespace="n", job="o", instance="i", ready="True", reason="Applied"}', values: 7+0x60}
      - {series: 'tidemark_operator_topics_over_capacity{namespace="n", job="o", instance="i"}', values: 0+0x60}
      - {series: 'tidemark_storage_healthy{namespace="n", job="e", instance="i", reason="Healthy"}', values: 1+0x60}
      - {series: 'tidemark_readers_low_headroom{namespace="n", job="e", instance="i"}', values: 0+0x60}
      # Lost long ago, by a reader that has been inactive since.
      - {series: 'tidemark_reader_lost_records_total{namespace="n", job="e", instance="i", topic="t", reader="old", kind="group"}', values: 5+0x60}
      # Blocked for a moment only.
      - {series: 'tidemark_retention_blocked{namespace="n", job="e", instance="i", reason="clock_jump"}', values: 1+0x20 stale}
    alert_rule_test:
      - {eval_time: 30m, alertname: TidemarkEngineNotScraped}
      - {eval_time: 30m, alertname: TidemarkOperatorNotScraped}
      - {eval_time: 30m, alertname: TidemarkTopicNotReady}
      - {eval_time: 30m, alertname: TidemarkEngineUnreachable}
      - {eval_time: 30m, alertname: TidemarkStorageUnhealthy}
      - {eval_time: 30m, alertname: TidemarkRetentionBlocked}
      - {eval_time: 30m, alertname: TidemarkVolumeTooSmall}
      - {eval_time: 30m, alertname: TidemarkReaderInDanger}
      - {eval_time: 30m, alertname: TidemarkRecordsLost}

  - name: a failed flush is reported, and one of long ago is not
    interval: 1m
    input_series:
      - {series: 'tidemark_flush_failures_total{namespace="n", job="e", instance="i"}', values: 0+0x9 1+0x50}
      - {series: 'tidemark_flush_failures_total{namespace="sound", job="e", instance="i"}', values: 3+0x60}
    alert_rule_test:
      - {eval_time: 9m, alertname: TidemarkFlushFailed}
      - eval_time: 11m
        alertname: TidemarkFlushFailed
        exp_alerts:
          - exp_labels: {namespace: n, severity: warning}
            exp_annotations:
              summary: The engine's disk has failed a flush
              description: "Check the volume and the kernel's log. The engine takes writes again by itself once the disk does."
              runbook_url: docs/how-to/monitoring.md#tidemarkflushfailed
      - {eval_time: 45m, alertname: TidemarkFlushFailed}

  - name: a volume that fills, fast or slowly, is reported while there is time, and until it has grown
    interval: 1m
    input_series:
      # Full after 100 minutes, but enlarged after 80.
      - {series: 'tidemark_volume_free_ratio{namespace="fast", job="e", instance="i"}', values: 1-0.01x80 0.7+0x320}
      - {series: 'tidemark_volume_filling{namespace="fast", job="e", instance="i", id="a"}', values: 1-0.01x80 1+0x320}
      # Full after 20 hours.
      - {series: 'tidemark_volume_free_ratio{namespace="slow", job="e", instance="i"}', values: 0.24-0.0002x400}
      - {series: 'tidemark_volume_free_ratio{namespace="steady", job="e", instance="i"}', values: 0.2+0x380 0.05+0x20}
    alert_rule_test:
      - {eval_time: 45m, alertname: TidemarkVolumeFilling}
      - eval_time: 60m
        alertname: TidemarkVolumeFilling
        exp_alerts:
          - exp_labels: {severity: warning, namespace: fast}
            exp_annotations:
              summary: "The engine's volume is filling up: 40% of it is free"
              description: &filling It is nearly full, or will be within a day at this rate. Enlarge it, or free space while producers can still write.
              runbook_url: docs/reasons/DiskFull.md
      - {eval_time: 95m, alertname: TidemarkVolumeFilling}
      - eval_time: 400m
        alertname: TidemarkVolumeFilling
        exp_alerts:
          - exp_labels: {severity: warning, namespace: slow}
            exp_annotations:
              summary: "The engine's volume is filling up: 16% of it is free"
              description: *filling
              runbook_url: docs/reasons/DiskFull.md
          - exp_labels: {severity: warning, namespace: steady}
            exp_annotations:
              summary: "The engine's volume is filling up: 5% of it is free"
              description: *filling
              runbook_url: docs/reasons/DiskFull.md

  - name: a loss is reported while it is new
    interval: 1m
    input_series:
      - {series: 'tidemark_new_loss{namespace="n", job="e", instance="i", topic="t", reader="g", cause="lost"}', values: _x21 1+0x14 stale}
    alert_rule_test:
      - {eval_time: 20m, alertname: TidemarkRecordsLost}
      - eval_time: 22m
        alertname: TidemarkRecordsLost
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, topic: t, reader: g}
            exp_annotations:
              summary: Records of t are lost for the reader g
              description: Retention deleted them unread, or a machine failure took them. The events of the Topic say which, and how many.
              runbook_url: docs/how-to/monitoring.md#tidemarkrecordslost
      - {eval_time: 22m, alertname: TidemarkRecordsPossiblyLost}
      - {eval_time: 22m, alertname: TidemarkTopicDeletedOutside}
      - {eval_time: 22m, alertname: TidemarkLoweredFromOutside}
      - {eval_time: 55m, alertname: TidemarkRecordsLost}

  - name: each loss alerts once, whatever restarts, and a counter does not
    interval: 1m
    input_series:
      # The pod is replaced while the losses are new, and the next one has stored them.
      - {series: 'tidemark_new_loss{namespace="replaced", job="o", instance="old", cluster="c", topic="t", reader="g", cause="lost"}', values: _x10 1+0x4 stale}
      - {series: 'tidemark_new_loss{namespace="replaced", job="o", instance="new", cluster="c", topic="t", reader="g", cause="lost"}', values: _x20 1+0x14 stale}
      - {series: 'tidemark_new_loss{namespace="replaced", job="o", instance="old", cluster="c", topic="t", reader="g", cause="possibly_lost"}', values: _x10 1+0x4 stale}
      - {series: 'tidemark_new_loss{namespace="replaced", job="o", instance="new", cluster="c", topic="t", reader="g", cause="possibly_lost"}', values: _x20 1+0x14 stale}
      - {series: 'tidemark_new_loss{namespace="replaced", job="o", instance="old", cluster="c", topic="t", cause="topic_deleted"}', values: _x10 1+0x4 stale}
      - {series: 'tidemark_new_loss{namespace="replaced", job="o", instance="new", cluster="c", topic="t", cause="topic_deleted"}', values: _x20 1+0x14 stale}
      - {series: 'tidemark_new_loss{namespace="replaced", job="o", instance="old", cluster="c", topic="t", cause="lowered"}', values: _x10 1+0x4 stale}
      - {series: 'tidemark_new_loss{namespace="replaced", job="o", instance="new", cluster="c", topic="t", cause="lowered"}', values: _x20 1+0x14 stale}
      # The first scrape after the losses comes two hours later.
      - {series: 'tidemark_new_loss{namespace="gap", job="o", instance="i", cluster="c", topic="t", reader="g", cause="lost"}', values: _x120 1+0x14 stale}
      - {series: 'tidemark_new_loss{namespace="gap", job="o", instance="i", cluster="c", topic="t", reader="g", cause="possibly_lost"}', values: _x120 1+0x14 stale}
      - {series: 'tidemark_new_loss{namespace="gap", job="o", instance="i", cluster="c", topic="t", cause="topic_deleted"}', values: _x120 1+0x14 stale}
      - {series: 'tidemark_new_loss{namespace="gap", job="o", instance="i", cluster="c", topic="t", cause="lowered"}', values: _x120 1+0x14 stale}
      # A new process counts a loss again that was reported before.
      - {series: 'tidemark_reader_lost_records_total{namespace="told", job="o", instance="i", topic="t", reader="g", kind="group"}', values: _x100 50+0x80}
    alert_rule_test:
      - {eval_time: 110m, alertname: TidemarkRecordsLost}
      - {eval_time: 3h, alertname: TidemarkRecordsLost}
    promql_expr_test:
      # How often each alert began.
      - expr: count_over_time((count by (namespace, alertname) (ALERTS{namespace!=""} unless ALERTS offset 1m))[3h:1m])
        eval_time: 3h
        exp_samples:
          - {labels: '{namespace="replaced", alertname="TidemarkRecordsLost"}', value: 1}
          - {labels: '{namespace="replaced", alertname="TidemarkRecordsPossiblyLost"}', value: 1}
          - {labels: '{namespace="replaced", alertname="TidemarkTopicDeletedOutside"}', value: 1}
          - {labels: '{namespace="replaced", alertname="TidemarkLoweredFromOutside"}', value: 1}
          - {labels: '{namespace="gap", alertname="TidemarkRecordsLost"}', value: 1}
          - {labels: '{namespace="gap", alertname="TidemarkRecordsPossiblyLost"}', value: 1}
          - {labels: '{namespace="gap", alertname="TidemarkTopicDeletedOutside"}', value: 1}
          - {labels: '{namespace="gap", alertname="TidemarkLoweredFromOutside"}', value: 1}

  - name: whatever is wrong
    interval: 1m
    input_series: &wrong
      - {series: 'tidemark_build_info{namespace="n", job="e", instance="i", version="1"}', values: &until_it_ends 1+0x70 stale}
      - {series: 'tidemark_operator_build_info{namespace="n", job="o", instance="i", version="1"}', values: *until_it_ends}
      - {series: 'tidemark_operator_topic_not_ready{namespace="n", job="o", instance="i", topic_namespace="shop", name="orders", reason="SlowReader"}', values: *until_it_ends}
      - {series: 'tidemark_operator_topic_not_ready{namespace="n", job="o", instance="i", topic_namespace="shop", name="clicks", reason="ObserveOnly"}', values: *until_it_ends}
      - {series: 'tidemark_operator_topics{namespace="n", job="o", instance="i", ready="Unknown", reason="EngineUnreachable"}', values: *until_it_ends}
      - {series: 'tidemark_operator_topics_over_capacity{namespace="n", job="o", instance="i"}', values: *until_it_ends}
      - {series: 'tidemark_storage_healthy{namespace="n", job="e", instance="i", reason="DiskFull"}', values: 0+0x70 stale}
      - {series: 'tidemark_readers_low_headroom{namespace="n", job="e", instance="i"}', values: *until_it_ends}
      - {series: 'tidemark_retention_blocked{namespace="n", job="e", instance="i", topic="t", partition="0", reason="future_timestamp"}', values: *until_it_ends}
    alert_rule_test:
      - eval_time: 70m
        alertname: TidemarkTopicNotReady
        exp_alerts: &not_ready
          - exp_labels: {severity: warning, namespace: n, topic_namespace: shop, name: orders, reason: SlowReader}
            exp_annotations:
              summary: "Topic shop/orders is not ready: SlowReader"
              description: "Its condition Ready says why, and `tidemark explain SlowReader` says what to do."
              runbook_url: docs/reasons/SlowReader.md
      - eval_time: 70m
        alertname: TidemarkEngineUnreachable
        exp_alerts: &unreachable
          - exp_labels: {severity: critical, namespace: n}
            exp_annotations:
              summary: The operator cannot reach its engine
              description: "Check the container `engine` of the pod: `kubectl -n n logs POD -c engine`."
              runbook_url: docs/reasons/EngineUnreachable.md
      - eval_time: 70m
        alertname: TidemarkStorageUnhealthy
        exp_alerts: &unhealthy
          - exp_labels: {severity: critical, namespace: n, reason: DiskFull}
            exp_annotations:
              summary: "The engine cannot write, read or compact a log: DiskFull"
              description: "`tidemark explain DiskFull` says what to do."
              runbook_url: docs/reasons/DiskFull.md
      - eval_time: 70m
        alertname: TidemarkRetentionBlocked
        exp_alerts: &blocked
          - exp_labels: {severity: warning, namespace: n, topic: t, reason: future_timestamp}
            exp_annotations:
              summary: "Records past their limit are not deleted: future_timestamp"
              description: The volume may fill up. The condition StorageHealthy of the Topic names the partition and what to do.
              runbook_url: docs/how-to/monitoring.md#tidemarkretentionblocked
      - eval_time: 70m
        alertname: TidemarkVolumeTooSmall
        exp_alerts: &too_small
          - exp_labels: {severity: warning, namespace: n}
            exp_annotations:
              summary: 1 Topics can come to hold more than their volume
              description: "`kubectl get events -A --field-selector reason=WorstCaseExceedsVolume` shows which; `tidemark explain WorstCaseExceedsVolume` says what to do."
              runbook_url: docs/reasons/WorstCaseExceedsVolume.md
      - eval_time: 70m
        alertname: TidemarkReaderInDanger
        exp_alerts: &danger
          - exp_labels: {severity: warning, namespace: n}
            exp_annotations:
              summary: 1 readers are about to lose records
              description: tidemark_reader_headroom_seconds and the events of the Topics say which.
              runbook_url: docs/how-to/monitoring.md#tidemarkreaderindanger
      - {eval_time: 70m, alertname: TidemarkEngineNotScraped}

  - name: nothing resolves because its target has ended, before that itself is an alert
    interval: 1m
    input_series: *wrong
    alert_rule_test:
      - {eval_time: 77m, alertname: TidemarkTopicNotReady, exp_alerts: *not_ready}
      - {eval_time: 77m, alertname: TidemarkEngineUnreachable, exp_alerts: *unreachable}
      - {eval_time: 77m, alertname: TidemarkStorageUnhealthy, exp_alerts: *unhealthy}
      - {eval_time: 77m, alertname: TidemarkRetentionBlocked, exp_alerts: *blocked}
      - {eval_time: 77m, alertname: TidemarkVolumeTooSmall, exp_alerts: *too_small}
      - {eval_time: 77m, alertname: TidemarkReaderInDanger, exp_alerts: *danger}
      - eval_time: 77m
        alertname: TidemarkEngineNotScraped
        exp_alerts: &engine_gone
          - exp_labels: {severity: critical, namespace: n, job: e}
            exp_annotations: &engine_gone_why
              summary: "The engine is not scraped: it is unknown whether readers lose records"
              description: "Its metrics come through the operator in the same pod: check the pod first, then the Service tidemark-metrics."
              runbook_url: docs/reasons/EngineUnreachable.md
      - eval_time: 77m
        alertname: TidemarkOperatorNotScraped
        exp_alerts: &operator_gone
          - exp_labels: {severity: warning, namespace: n, job: o}
            exp_annotations: &operator_gone_why
              summary: "The operator is not scraped: it is unknown whether Topics are in force"
              description: Check the pod first, then the Service tidemark-metrics. Clients of the engine do not need the operator.
              runbook_url: docs/how-to/monitoring.md#tidemarkoperatornotscraped
      - {eval_time: 20h, alertname: TidemarkEngineNotScraped, exp_alerts: *engine_gone}
      - {eval_time: 20h, alertname: TidemarkOperatorNotScraped, exp_alerts: *operator_gone}

  - name: rules without anything that is scraped
    interval: 1m
    input_series:
      - {series: 'up{job="other"}', values: 1+0x60}
    alert_rule_test:
      - eval_time: 30m
        alertname: TidemarkEngineNotScraped
        exp_alerts: [{exp_labels: {severity: critical}, exp_annotations: *engine_gone_why}]
      - eval_time: 30m
        alertname: TidemarkOperatorNotScraped
        exp_alerts: [{exp_labels: {severity: warning}, exp_annotations: *operator_gone_why}]

  - name: operators without an engine, of which one leads, and then none
    interval: 1m
    input_series:
      - {series: 'tidemark_operator_without_engine{namespace="n", job="o", instance="i"}', values: 1+0x60}
      - {series: 'tidemark_operator_leader{namespace="n", job="o", instance="i"}', values: 1+0x30 0+0x30}
      - {series: 'tidemark_operator_leader{namespace="n", job="o", instance="j"}', values: 0+0x60}
    alert_rule_test:
      - {eval_time: 30m, alertname: TidemarkEngineNotScraped}
      - {eval_time: 30m, alertname: TidemarkNoLeader}
      - eval_time: 40m
        alertname: TidemarkNoLeader
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, job: o}
            exp_annotations:
              summary: "No operator holds the lease: Topics are not applied, and Kafka clusters are not watched"
              description: The logs of the operator say why the lease cannot be renewed.
              runbook_url: docs/how-to/monitoring.md#tidemarknoleader

  - name: one cluster goes down, and another one hides groups
    interval: 1m
    input_series:
      - {series: 'tidemark_cluster_up{namespace="n", job="o", instance="i", cluster="down"}', values: 1+0x20 0+0x40}
      - {series: 'tidemark_readers_complete{namespace="n", job="o", instance="i", cluster="down"}', values: 1+0x20 0+0x40}
      - {series: 'tidemark_cluster_up{namespace="n", job="o", instance="i", cluster="hides"}', values: 1+0x60}
      - {series: 'tidemark_readers_complete{namespace="n", job="o", instance="i", cluster="hides"}', values: 1+0x20 0+0x40}
    alert_rule_test:
      - {eval_time: 23m, alertname: TidemarkClusterUnreachable}
      - {eval_time: 30m, alertname: TidemarkReadersIncomplete}
      - eval_time: 40m
        alertname: TidemarkClusterUnreachable
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, cluster: down}
            exp_annotations:
              summary: "The Kafka cluster down cannot be polled: it is unknown whether readers lose records"
              description: "`kubectl get kafkaclusters -A -o wide`, or the log of the exporter, says why."
              runbook_url: docs/reasons/ClusterUnreachable.md
      - eval_time: 40m
        alertname: TidemarkReadersIncomplete
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, cluster: hides}
            exp_annotations:
              summary: "Consumer groups of hides may be missing: lowerings are blocked, and losses can go unnoticed"
              description: "`tidemark readers --kafka` names the permission that is missing, or the coordinator that does not answer."
              runbook_url: docs/reasons/ReadersIncomplete.md

  - name: a hold that lasts
    interval: 1m
    input_series:
      - {series: 'tidemark_kafka_topic_held{namespace="n", job="o", instance="i", cluster="c", topic="t", kafka_topic="kafka/t", reason="SlowReader"}', values: 1+0x20}
    alert_rule_test:
      - {eval_time: 10m, alertname: TidemarkKafkaTopicHeld}
      - eval_time: 16m
        alertname: TidemarkKafkaTopicHeld
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, cluster: c, kafka_topic: kafka/t}
            exp_annotations:
              summary: KafkaTopic kafka/t is held, so Strimzi applies no edit of it
              description: Its annotation tidemark.dev/verdict says why.
              runbook_url: docs/how-to/monitoring.md#tidemarkkafkatopicheld
      - {eval_time: 30m, alertname: TidemarkKafkaTopicHeld}

  - name: a lowering from outside
    interval: 1m
    input_series:
      - {series: 'tidemark_new_loss{namespace="n", job="o", instance="i", cluster="c", topic="t", cause="lowered"}', values: _x21 1+0x14 stale}
      - {series: 'tidemark_retention_lowered_outside_total{namespace="n", job="o", instance="i", cluster="c", topic="safe"}', values: 5+0x20 6+0x40}
      - {series: 'tidemark_retention_lowered_safely_total{namespace="n", job="o", instance="i", cluster="c", topic="safe"}', values: 0+0x20 1+0x40}
    alert_rule_test:
      - {eval_time: 20m, alertname: TidemarkLoweredFromOutside}
      - eval_time: 22m
        alertname: TidemarkLoweredFromOutside
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, cluster: c, topic: t}
            exp_annotations:
              summary: The retention of t on c was lowered past the guard
              description: The events of the Topic say whether a reader was behind, and whether the limits were restored.
              runbook_url: docs/how-to/monitoring.md#tidemarkloweredfromoutside
      - {eval_time: 55m, alertname: TidemarkLoweredFromOutside}

  - name: a reader on a cluster runs out of headroom; that of a short-lived topic never has an hour
    interval: 1m
    input_series:
      - {series: 'tidemark_reader_headroom_seconds{namespace="n", job="o", instance="i", cluster="c", topic="t", reader="g"}', values: 5400-60x60}
      - {series: 'tidemark_reader_near_limit{namespace="n", job="o", instance="i", cluster="c", topic="t", reader="g"}', values: 1+0x60}
      - {series: 'tidemark_reader_headroom_seconds{namespace="n", job="o", instance="i", cluster="c", topic="short", reader="g"}', values: 590+0x60}
      - {series: 'tidemark_reader_headroom_seconds{namespace="n", job="o", instance="i", cluster="c", topic="busy", reader="g"}', values: 590+0x45 60+0x14}
      - {series: 'tidemark_reader_near_limit{namespace="n", job="o", instance="i", cluster="c", topic="busy", reader="g"}', values: _x46 1+0x14}
    alert_rule_test:
      - {eval_time: 25m, alertname: TidemarkClusterReaderInDanger}
      - eval_time: 40m
        alertname: TidemarkClusterReaderInDanger
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, cluster: c, topic: t, reader: g}
            exp_annotations:
              summary: g is about to lose records of t on c
              description: Start its consumers, or raise the retention until it has caught up.
              runbook_url: docs/how-to/monitoring.md#tidemarkreaderindanger
    promql_expr_test:
      - expr: count(ALERTS{alertname="TidemarkClusterReaderInDanger", topic="busy"})
        eval_time: 55m
        exp_samples: [{labels: "{}", value: 1}]

  - name: a reader stops and returns; another is past the floor for a moment only
    interval: 1m
    input_series:
      - {series: 'tidemark_reader_kept_bytes{namespace="n", job="e", instance="i", topic="t", partition="0", reader="g", kind="group"}', values: 0+0x10 1048576+0x99 0+0x30}
      - {series: 'tidemark_reader_kept_bytes{namespace="n", job="e", instance="i", topic="t", partition="1", reader="g", kind="group"}', values: 0+0x10 2097152+0x99 0+0x30}
      - {series: 'tidemark_reader_kept_bytes{namespace="n", job="o", instance="i", cluster="c", topic="t", partition="0", reader="h", kind="group"}', values: 0+0x30 1024+0x50 0+0x60}
    alert_rule_test:
      - {eval_time: 65m, alertname: TidemarkDataKeptForReader}
      - eval_time: 80m
        alertname: TidemarkDataKeptForReader
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, topic: t, reader: g}
            exp_annotations:
              summary: 3MiB of t are kept for g, which is behind by more than trim.olderThan
              description: The topic grows until the reader catches up or retention is reached. Start its consumers, or list it under spec.readers.ignored.
              runbook_url: docs/how-to/monitoring.md#tidemarkdatakeptforreader
      - {eval_time: 130m, alertname: TidemarkDataKeptForReader}

  - name: a consumer tails a topic with trim, and is forgotten
    interval: 1m
    input_series:
      - {series: 'tidemark_reader_kept_bytes{namespace="n", job="o", cluster="c", topic="t", partition="0", reader="tail", kind="group"}', values: 1024+0x400}
      - {series: 'tidemark_reader_position_unknown{namespace="n", job="o", cluster="c", topic="t", partition="0", reader="tail", kind="group"}', values: 1+0x400}
      - {series: 'tidemark_reader_kept_bytes{namespace="n", job="e", topic="t", partition="0", reader="tail", kind="group"}', values: 1024+0x400}
      - {series: 'tidemark_reader_position_unknown{namespace="n", job="e", topic="t", partition="0", reader="tail", kind="group"}', values: 1+0x400}
    alert_rule_test:
      - {eval_time: 350m, alertname: TidemarkDataKeptForReader}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="TidemarkDataKeptForReader"})', eval_time: 290m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="TidemarkDataKeptForReader", alertstate="firing"})', eval_time: 370m, exp_samples: [{value: 2}]}

  - name: trim stops on a cluster and goes on later; that of the engine never stops
    interval: 1m
    input_series:
      - {series: 'tidemark_trim_last_success_timestamp_seconds{namespace="n", job="o", instance="i", cluster="c", topic="t"}', values: 0+60x10 600+0x88 6000+60x30}
      - {series: 'tidemark_trim_last_success_timestamp_seconds{namespace="n", job="e", instance="i", topic="t"}', values: 0+60x130}
    alert_rule_test:
      - {eval_time: 69m, alertname: TidemarkTrimStalled}
      - eval_time: 72m
        alertname: TidemarkTrimStalled
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, cluster: c, topic: t}
            exp_annotations:
              summary: "t has not been trimmed for an hour: it grows until its retention is reached"
              description: The condition TrimActive of the Topic says why.
              runbook_url: docs/how-to/monitoring.md#tidemarktrimstalled
      - {eval_time: 120m, alertname: TidemarkTrimStalled}

  - name: one partition outlives maxAge; a topic of that name on a cluster has none
    interval: 1m
    input_series:
      - {series: 'tidemark_max_age_seconds{namespace="n", job="e", instance="i", topic="t"}', values: 1800+0x90}
      - {series: 'tidemark_oldest_record_timestamp_seconds{namespace="n", job="e", instance="i", topic="t", partition="0"}', values: 0+60x90}
      - {series: 'tidemark_oldest_record_timestamp_seconds{namespace="n", job="e", instance="i", topic="t", partition="1"}', values: 0+0x59 3600+60x30}
      - {series: 'tidemark_oldest_record_timestamp_seconds{namespace="n", job="o", instance="i", cluster="c", topic="t", partition="0"}', values: 0+0x90}
    alert_rule_test:
      - {eval_time: 30m, alertname: TidemarkRecordsOverdue}
      - eval_time: 40m
        alertname: TidemarkRecordsOverdue
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, topic: t}
            exp_annotations:
              summary: t holds a record that outlives its maxAge
              description: The condition MaxAgeOk of the Topic names the partition, and the settings that keep the promise.
              runbook_url: docs/how-to/monitoring.md#tidemarkrecordsoverdue
      - {eval_time: 80m, alertname: TidemarkRecordsOverdue}

  - name: a timestamp in the future keeps records whose first one is young
    interval: 1m
    input_series:
      - {series: 'tidemark_max_age_seconds{namespace="n", job="e", instance="i", topic="t"}', values: 86400+0x60}
      - {series: 'tidemark_oldest_record_timestamp_seconds{namespace="n", job="e", instance="i", topic="t", partition="0"}', values: 0+0x60}
      - {series: 'tidemark_max_age_overdue{namespace="n", job="e", instance="i", topic="t"}', values: 0+0x9 1+0x19 0+0x30}
    alert_rule_test:
      - {eval_time: 9m, alertname: TidemarkRecordsOverdue}
      - eval_time: 20m
        alertname: TidemarkRecordsOverdue
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, topic: t}
            exp_annotations:
              summary: t holds a record that outlives its maxAge
              description: The condition MaxAgeOk of the Topic names the partition, and the settings that keep the promise.
              runbook_url: docs/how-to/monitoring.md#tidemarkrecordsoverdue
      - {eval_time: 50m, alertname: TidemarkRecordsOverdue}

  - name: what was meant to be kept goes
    interval: 1m
    input_series:
      - {series: 'tidemark_new_loss{namespace="n", cluster="c", topic="t", reader="g", cause="possibly_lost"}', values: _x10 1+0x14 stale}
      - {series: 'tidemark_new_loss{namespace="n", cluster="c", topic="t", cause="topic_deleted"}', values: _x10 1+0x14 stale}
      - {series: 'tidemark_min_age_cut{namespace="n", topic="t"}', values: 0+0x9 1+0x19 0+0x30}
    alert_rule_test:
      - eval_time: 20m
        alertname: TidemarkRecordsPossiblyLost
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, cluster: c, topic: t, reader: g}
            exp_annotations:
              summary: Records of t were deleted that g may not have read
              description: The events of the Topic name the offsets.
              runbook_url: docs/how-to/monitoring.md#tidemarkrecordslost
      - eval_time: 20m
        alertname: TidemarkTopicDeletedOutside
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, cluster: c}
            exp_annotations:
              summary: Another client deleted a guarded topic with all its records
              description: The event DeletedOutside names the topic.
              runbook_url: docs/reference/events.md#deletedoutside
      - eval_time: 20m
        alertname: TidemarkMinAgeCut
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, topic: t}
            exp_annotations:
              summary: The limits of t delete records that are younger than its minAge
              description: "`tidemark topics` names the limit to raise."
              runbook_url: docs/reference/events.md#minagecut
      - {eval_time: 50m, alertname: TidemarkRecordsPossiblyLost}
      - {eval_time: 50m, alertname: TidemarkTopicDeletedOutside}
      - {eval_time: 50m, alertname: TidemarkMinAgeCut}

  - name: a manifest is invalid for a moment, and later for long
    interval: 1m
    input_series:
      - {series: 'tidemark_operator_invalid_manifests{namespace="n", job="o", instance="i"}', values: 0 1 1 0+0x6 2+0x19 0+0x30}
    alert_rule_test:
      - {eval_time: 8m, alertname: TidemarkInvalidManifest}
      - eval_time: 20m
        alertname: TidemarkInvalidManifest
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, job: o}
            exp_annotations:
              summary: "2 manifests are invalid or missing: their Topics are neither applied nor trimmed"
              description: "`tidemark status` names file, line and field."
              runbook_url: docs/reasons/Invalid.md
      - {eval_time: 50m, alertname: TidemarkInvalidManifest}

  - name: a stopped group is started again
    interval: 1m
    input_series:
      - {series: 'tidemark_readers_expiring{namespace="n", job="e", instance="i"}', values: 0+0x9 1+0x19 0+0x30}
    alert_rule_test:
      - eval_time: 20m
        alertname: TidemarkOffsetsExpiring
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n}
            exp_annotations:
              summary: The offsets of 1 stopped groups with unread records will expire (offsets.retention.minutes)
              description: The events of the Topics say which. Start their consumers, or list them under spec.readers.required.
              runbook_url: docs/how-to/monitoring.md#tidemarkoffsetsexpiring
      - {eval_time: 50m, alertname: TidemarkOffsetsExpiring}

  - name: a deletion is due after ten minutes, and waits
    interval: 1m
    input_series:
      - {series: 'tidemark_deletion_due_timestamp_seconds{namespace="n", job="e", instance="i", topic="t"}', values: 600+0x30}
    alert_rule_test:
      - {eval_time: 20m, alertname: TidemarkDeletionOverdue}
      - eval_time: 28m
        alertname: TidemarkDeletionOverdue
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, topic: t}
            exp_annotations:
              summary: t is still there although the deletionDelay of its deleted Topic is over
              description: The event DeletionHeld says why.
              runbook_url: docs/how-to/monitoring.md#tidemarkdeletionoverdue
      - {eval_time: 50m, alertname: TidemarkDeletionOverdue}
