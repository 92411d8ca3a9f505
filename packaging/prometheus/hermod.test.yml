# Checks when each alert fires. Run with `promtool test rules hermod.test.yml`.
rule_files: [hermod.rules.yml]
evaluation_interval: 1m
tests:
  - name: a healthy node
    interval: 1m
    input_series:
      - { series: 'up{job="hermod",instance="n1"}', values: 1x120 }
      - { series: 'hermod_readiness_status{job="hermod",instance="n1",component="db"}', values: 1x120 }
      - { series: 'hermod_worker_failed_workflows{job="hermod",instance="n1",worker_id="n1"}', values: 0x30 1 0x90 }
      - { series: 'hermod_worker_leases_owned_total{job="hermod",instance="n1",worker_id="n1"}', values: 1x120 }
      - { series: 'hermod_worker_active_workflows_total{job="hermod",instance="n1",worker_id="n1"}', values: 1x120 }
      - { series: 'hermod_engine_buffered_messages{job="hermod",instance="n1",workflow_id="w"}', values: 5x120 }
      - { series: 'hermod_engine_sink_writes_total{job="hermod",instance="n1",workflow_id="w",sink_id="s"}', values: 0+10x120 }
      - { series: 'hermod_engine_sink_breaker{job="hermod",instance="n1",workflow_id="w",sink_id="s"}', values: 0x30 2x5 0x85 }
      - { series: 'hermod_engine_dead_letter_total{job="hermod",instance="n1",workflow_id="w",sink_id="s"}', values: 7x120 }
      - { series: 'hermod_source_gauge{job="hermod",instance="n1",workflow_id="w",source_id="k",gauge="lag_records"}', values: 0x10 500-10x50 0x60 }
      - { series: 'hermod_cluster_buffer_unavailable_groups{job="hermod",instance="n1"}', values: 0x39 2 0x80 }
      - { series: 'hermod_cluster_buffer_under_replicated_groups{job="hermod",instance="n1"}', values: 0x37 6x3 0x80 }
      - { series: 'hermod_tables_diverged{job="hermod",instance="n1",workflow_id="w"}', values: 0x37 1x3 0x80 }
      - { series: 'hermod_log_full{job="hermod",instance="n1"}', values: 0x120 }
      - { series: 'hermod_log_room_bytes{job="hermod",instance="n1"}', values: 500000000x120 }
      - { series: 'hermod_log_disk_bytes{job="hermod",instance="n1"}', values: 100000000x120 }
      - { series: 'hermod_log_damage{job="hermod",instance="n1"}', values: 0x120 }
    promql_expr_test:
      - { expr: 'count(ALERTS{alertstate="firing"})', eval_time: 40m, exp_samples: [] }
      - { expr: 'count(ALERTS{alertstate="firing"})', eval_time: 2h, exp_samples: [] }

  - name: all alerts firing
    interval: 1m
    input_series:
      - { series: 'up{job="hermod",instance="n2"}', values: 0x120 }
      - { series: 'hermod_readiness_status{job="hermod",instance="n1",component="db"}', values: 0x120 }
      # A crash-looping workflow that moves between two nodes.
      - { series: 'hermod_worker_failed_workflows{job="hermod",instance="n1",worker_id="n1"}', values: 1 0 0 0 0 0 1 0 0 0 0 0 1 0 0 0 0 0 1 0 0 0 0 0 1 0 0 0 0 0 1 }
      - { series: 'hermod_worker_failed_workflows{job="hermod",instance="n3",worker_id="n3"}', values: 0 0 0 1 0 0 0 0 0 1 0 0 0 0 0 1 0 0 0 0 0 1 0 0 0 0 0 1 0 0 0 }
      - { series: 'hermod_worker_leases_owned_total{job="hermod",instance="n1",worker_id="n1"}', values: 2x120 }
      - { series: 'hermod_worker_active_workflows_total{job="hermod",instance="n1",worker_id="n1"}', values: 1x120 }
      - { series: 'hermod_engine_buffered_messages{job="hermod",instance="n1",workflow_id="w"}', values: 9x120 }
      - { series: 'hermod_engine_sink_writes_total{job="hermod",instance="n1",workflow_id="w",sink_id="s"}', values: 4x120 }
      - { series: 'hermod_engine_sink_breaker{job="hermod",instance="n1",workflow_id="w",sink_id="s"}', values: 2 2 1 2 2 2 1 2x120 }
      - { series: 'hermod_engine_processing_duration_seconds_bucket{job="hermod",instance="n1",workflow_id="w",le="30"}', values: 0x120 }
      - { series: 'hermod_engine_processing_duration_seconds_bucket{job="hermod",instance="n1",workflow_id="w",le="300"}', values: 0+10x120 }
      - { series: 'hermod_engine_processing_duration_seconds_bucket{job="hermod",instance="n1",workflow_id="w",le="+Inf"}', values: 0+10x120 }
      - { series: 'hermod_source_gauge{job="hermod",instance="n1",workflow_id="w",source_id="k",gauge="lag_records"}', values: 10+10x120 }
      - { series: 'hermod_source_gauge{job="hermod",instance="n1",workflow_id="w",source_id="p",gauge="retained_bytes"}', values: 20000000000x120 }
      - { series: 'hermod_source_gauge{job="hermod",instance="n1",workflow_id="w",source_id="p",gauge="left_bytes"}', values: 1000000000x120 }
      - { series: 'hermod_engine_dead_letter_total{job="hermod",instance="n1",workflow_id="w",sink_id="s"}', values: 0+1x120 }
      - { series: 'hermod_engine_dead_letter_errors_total{job="hermod",instance="n1",workflow_id="w",sink_id=""}', values: 0+1x120 }
      - { series: 'hermod_log_room_bytes{job="hermod",instance="n1"}', values: 30000000000-100000000x120 }
      - { series: 'hermod_log_disk_bytes{job="hermod",instance="n1"}', values: 1000000000+100000000x120 }
      - { series: 'hermod_cluster_buffer_unavailable_groups{job="hermod",instance="n1"}', values: 1x120 }
      - { series: 'hermod_cluster_buffer_under_replicated_groups{job="hermod",instance="n1"}', values: 5x120 }
      - { series: 'hermod_cluster_buffer_under_replicated_groups{job="hermod",instance="n3"}', values: 5x120 }
      - { series: 'hermod_tables_diverged{job="hermod",instance="n1",workflow_id="w"}', values: 2x120 }
      - { series: 'hermod_disk_sync_seconds{job="hermod",instance="n3"}', values: 0.3x120 }
      - { series: 'hermod_log_full{job="hermod",instance="n3"}', values: 1x120 }
      - { series: 'hermod_log_damage{job="hermod",instance="n3"}', values: 1x120 }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="HermodNodeGone"}', value: 1 }
          - { labels: '{alertname="HermodNodeNotReady"}', value: 1 }
          - { labels: '{alertname="HermodBufferUnavailable"}', value: 1 }
          - { labels: '{alertname="HermodBufferUnderReplicated"}', value: 1 }
          - { labels: '{alertname="HermodDiskSlow"}', value: 1 }
          - { labels: '{alertname="HermodTableDiverged"}', value: 1 }
          - { labels: '{alertname="HermodWorkflowFailed"}', value: 1 }
          - { labels: '{alertname="HermodWorkflowWaits"}', value: 1 }
          - { labels: '{alertname="HermodWorkflowStalled"}', value: 1 }
          - { labels: '{alertname="HermodSinkPaused"}', value: 1 }
          - { labels: '{alertname="HermodDeliveryLate"}', value: 1 }
          - { labels: '{alertname="HermodSlotGrows"}', value: 1 }
          - { labels: '{alertname="HermodSlotEnds"}', value: 1 }
          - { labels: '{alertname="HermodDeadLetters"}', value: 1 }
          - { labels: '{alertname="HermodDeadLettersRefused"}', value: 1 }
          - { labels: '{alertname="HermodDiskFull"}', value: 1 }
          - { labels: '{alertname="HermodDiskDamaged"}', value: 1 }
      # Trend-based alerts take longer to fire.
      - expr: 'count by (alertname) (ALERTS{alertstate="firing",alertname=~"HermodSourceFallsBehind|HermodDiskFillsUp"})'
        eval_time: 2h
        exp_samples:
          - { labels: '{alertname="HermodSourceFallsBehind"}', value: 1 }
          - { labels: '{alertname="HermodDiskFillsUp"}', value: 1 }
    alert_rule_test:
      - alertname: HermodWorkflowStalled
        eval_time: 30m
        exp_alerts:
          - exp_labels: { job: hermod, instance: n1, workflow_id: w, severity: critical }
            exp_annotations:
              summary: w is stalled
              description: 9 messages are buffered, and no sink has accepted one for 15 minutes.
              runbook_url: docs/operate/troubleshooting.md#messages-are-not-delivered
