# Unit tests of docs/deploy/alerts.yml for "promtool test rules". Each alert is checked before and after it should
# fire, with one sample a minute, next to series that must not trigger it.
rule_files: [../../docs/deploy/alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'weir_cluster_job_status{job_name="ledger",status="running"}', values: '1+0x4 stale'}
      - {series: 'weir_cluster_job_status{job_name="ledger",status="failed"}', values: '_ _ _ _ _ 1+0x10'}
      - {series: 'weir_cluster_job_status{job_name="report",status="finished"}', values: '1+0x15'}
    alert_rule_test:
      - {alertname: WeirJobFailed, eval_time: 4m, exp_alerts: []}
      - alertname: WeirJobFailed
        eval_time: 5m
        exp_alerts:
          - exp_labels: {job_name: ledger, severity: critical}
            exp_annotations:
              summary: Job ledger has failed
              description: Run "weir job status ledger" to see the cause.

  - interval: 1m
    input_series:
      - {series: 'weir_cluster_job_status{job_name="ledger",status="pending"}', values: '1+0x9 stale'}
      - {series: 'weir_cluster_job_status{job_name="ledger",status="starting"}', values: '_ _ _ _ _ _ _ _ _ _ 1+0x10'}
      - {series: 'weir_cluster_job_status{job_name="other",status="running"}', values: '1+0x20'}
    alert_rule_test:
      - {alertname: WeirJobNotRunning, eval_time: 14m, exp_alerts: []}
      - alertname: WeirJobNotRunning
        eval_time: 16m
        exp_alerts:
          - exp_labels: {job_name: ledger, severity: warning}
            exp_annotations:
              summary: Job ledger has been pending or starting for 15 minutes
              description: Run "weir job status ledger" to see what it is waiting for.

  - interval: 1m
    input_series:
      - {series: 'weir_cluster_job_restarts_total{job_name="ledger",instance="s1"}', values: '7+0x9 stale'}
      - {series: 'weir_cluster_job_restarts_total{job_name="ledger",instance="s2"}', values: '_ _ _ _ _ _ _ _ _ _ 7+0x10 8+1x10'}
      - {series: 'weir_job_restarts_total{job_name="other"}', values: '0+0x20 1+0x10'}
      # A coordinator also counts the restarts that draining causes.
      - {series: 'weir_job_restarts_total{job_name="drained",alloc="drained.1"}', values: '0+1x30'}
    alert_rule_test:
      - {alertname: WeirJobRestartLoop, eval_time: 20m, exp_alerts: []}
      - alertname: WeirJobRestartLoop
        eval_time: 25m
        exp_alerts:
          - exp_labels: {job_name: ledger, severity: critical}
            exp_annotations:
              summary: Job ledger has restarted at least 3 times in 15 minutes
              description: Run "weir job events ledger" to see the failures.

  - interval: 1m
    input_series:
      - {series: 'weir_cluster_job_finding{job_name="ledger",kind="slow",operator="enrich"}', values: '1+0x10'}
    alert_rule_test:
      - {alertname: WeirJobWarning, eval_time: 4m, exp_alerts: []}
      - alertname: WeirJobWarning
        eval_time: 6m
        exp_alerts:
          - exp_labels: {job_name: ledger, kind: slow, severity: warning}
            exp_annotations:
              summary: Job ledger has a warning of kind slow
              description: The web UI and "weir job status ledger" explain it.

  - interval: 1m
    input_series:
      - {series: 'weir_checkpoints_total{job_name="ledger",result="aborted"}', values: '1+0x30 2+1x10'}
      - {series: 'weir_checkpoints_total{job_name="ledger",result="committed"}', values: '0+60x40'}
    alert_rule_test:
      - {alertname: WeirCheckpointsFailing, eval_time: 31m, exp_alerts: []}
      - alertname: WeirCheckpointsFailing
        eval_time: 35m
        exp_alerts:
          - exp_labels: {job_name: ledger, severity: warning}
            exp_annotations:
              summary: Checkpoints of job ledger are being aborted
              description: Run "weir job logs ledger" to see the reason.

  - interval: 1m
    input_series:
      - {series: 'weir_checkpoint_last_timestamp_seconds{job_name="ledger"}', values: '0+60x5 300+0x30'}
      - {series: 'weir_checkpoint_last_timestamp_seconds{job_name="batch"}', values: '0+0x35'}
      - {series: 'weir_checkpoint_last_timestamp_seconds{job_name="other"}', values: '0+60x35'}
    alert_rule_test:
      - {alertname: WeirCheckpointStale, eval_time: 19m, exp_alerts: []}
      - alertname: WeirCheckpointStale
        eval_time: 21m
        exp_alerts:
          - exp_labels: {job_name: ledger, severity: critical}
            exp_annotations:
              summary: Job ledger has not completed a checkpoint for 15 minutes
              description: Its transactional sinks are not committing. Run "weir job top ledger" to look for backpressure.

  - interval: 1m
    input_series:
      - {series: 'weir_source_backlog_records{job_name="ledger",name="in",alloc="a"}', values: '6000+100x30'}
      - {series: 'weir_source_backlog_records{job_name="ledger",name="in",alloc="b"}', values: '6000+100x30'}
      - {series: 'weir_source_backlog_records{job_name="backfill",name="in"}', values: '900000-1000x30'}
      - {series: 'weir_source_backlog_records{job_name="small",name="in"}', values: '0+1x30'}
    alert_rule_test:
      - {alertname: WeirBacklogGrowing, eval_time: 19m, exp_alerts: []}
      - alertname: WeirBacklogGrowing
        eval_time: 21m
        exp_alerts:
          - exp_labels: {job_name: ledger, name: in, severity: warning}
            exp_annotations:
              summary: The consumer lag of source in in job ledger is growing
              description: Run "weir job top ledger" to find the bottleneck.

  - interval: 1m
    input_series:
      - {series: 'weir_source_backlog_bytes{job_name="ledger",name="in"}', values: '200000000+1000000x30'}
      - {series: 'weir_source_backlog_bytes{job_name="backfill",name="in"}', values: '900000000-1000000x30'}
    alert_rule_test:
      - {alertname: WeirBacklogBytesGrowing, eval_time: 19m, exp_alerts: []}
      - alertname: WeirBacklogBytesGrowing
        eval_time: 21m
        exp_alerts:
          - exp_labels: {job_name: ledger, name: in, severity: warning}
            exp_annotations:
              summary: The backlog of source in in job ledger is growing
              description: A lagging replication slot retains WAL on the database server. Run "weir job top ledger" to find the bottleneck.

  - interval: 1m
    input_series:
      - {series: 'weir_source_cdc_lag_seconds{job_name="ledger",name="in",alloc="a"}', values: '400+60x20'}
      - {series: 'weir_source_cdc_lag_seconds{job_name="ledger",name="in",alloc="b"}', values: '0+0x20'}
      - {series: 'weir_source_cdc_lag_seconds{job_name="other",name="in"}', values: '900-100x9 0+0x10'}
    alert_rule_test:
      - {alertname: WeirCDCLag, eval_time: 9m, exp_alerts: []}
      - alertname: WeirCDCLag
        eval_time: 11m
        exp_alerts:
          - exp_labels: {job_name: ledger, name: in, severity: warning}
            exp_annotations:
              summary: CDC source in of job ledger is more than 5 minutes behind its database
              description: Run "weir job top ledger" to find the bottleneck.

  - interval: 1m
    input_series:
      - {series: 'weir_source_cdc_retained_wal_bytes{job_name="ledger",name="in",alloc="a"}', values: '11000000000+1000000x10'}
      - {series: 'weir_source_cdc_retained_wal_bytes{job_name="other",name="in"}', values: '50000000+0x10'}
    alert_rule_test:
      - {alertname: WeirCDCRetainedWAL, eval_time: 4m, exp_alerts: []}
      - alertname: WeirCDCRetainedWAL
        eval_time: 6m
        exp_alerts:
          - exp_labels: {job_name: ledger, name: in, severity: critical}
            exp_annotations:
              summary: The replication slot of source in in job ledger retains more than 10 GB of WAL
              description: The database server's disk may fill up. Look for a snapshot in progress, failing checkpoints, or a long-running transaction on the server.

  - interval: 1m
    input_series:
      - {series: 'weir_source_cdc_blocked_tables{job_name="ledger",name="in",alloc="a"}', values: '2+0x10'}
      - {series: 'weir_source_cdc_blocked_tables{job_name="ledger",name="in",alloc="b"}', values: '0+0x10'}
      - {series: 'weir_source_cdc_blocked_tables{job_name="other",name="in"}', values: '1 1 0+0x8'}
    alert_rule_test:
      - {alertname: WeirCDCTablesBlocked, eval_time: 4m, exp_alerts: []}
      - alertname: WeirCDCTablesBlocked
        eval_time: 6m
        exp_alerts:
          - exp_labels: {job_name: ledger, name: in, severity: warning}
            exp_annotations:
              summary: CDC source in of job ledger cannot capture some of its tables
              description: Run "weir job logs ledger" to see which tables must be altered.

  - interval: 1m
    input_series:
      - {series: 'weir_operator_watermark_lag_seconds{job_name="ledger",name="count"}', values: '700+10x20'}
      - {series: 'weir_operator_watermark_lag_seconds{job_name="ledger",name="in"}', values: '5+0x20'}
      - {series: 'weir_operator_watermark_lag_seconds{job_name="other",name="in"}', values: '5+0x20'}
    alert_rule_test:
      - {alertname: WeirEventTimeLag, eval_time: 14m, exp_alerts: []}
      - alertname: WeirEventTimeLag
        eval_time: 16m
        exp_alerts:
          - exp_labels: {job_name: ledger, severity: warning}
            exp_annotations:
              summary: The watermark of job ledger is more than 10 minutes behind the clock
              description: The job is too slow, or an idle source or partition is holding back the watermark.

  - interval: 1m
    input_series:
      - {series: 'weir_operator_bad_records_total{job_name="ledger",name="parse"}', values: '4+0x15 5+0x5'}
    alert_rule_test:
      - {alertname: WeirBadRecords, eval_time: 15m, exp_alerts: []}
      - alertname: WeirBadRecords
        eval_time: 17m
        exp_alerts:
          - exp_labels: {job_name: ledger, name: parse, severity: warning}
            exp_annotations:
              summary: Operator parse of job ledger is rejecting bad records
              description: The records are skipped or sent to the dead-letter output.

  - interval: 1m
    input_series:
      - {series: 'weir_operator_late_records_total{job_name="ledger",name="count"}', values: '0+50x20'}
      - {series: 'weir_operator_records_in_total{job_name="ledger",name="count"}', values: '0+1000x20'}
      - {series: 'weir_operator_late_records_total{job_name="other",name="count"}', values: '0+1x20'}
      - {series: 'weir_operator_records_in_total{job_name="other",name="count"}', values: '0+1000x20'}
    alert_rule_test:
      - {alertname: WeirLateRecords, eval_time: 9m, exp_alerts: []}
      - alertname: WeirLateRecords
        eval_time: 13m
        exp_alerts:
          - exp_labels: {job_name: ledger, name: count, severity: warning}
            exp_annotations:
              summary: More than 1% of the records of operator count in job ledger are late
              description: Late records are missing from the results. Increase the watermark delay or the allowed lateness.

  - interval: 1m
    input_series:
      - {series: 'weir_raft_leader{instance="s1"}', values: '1+0x4 stale'}
      - {series: 'weir_raft_leader{instance="s2"}', values: '0+0x4 1+0x4 0+0x10'}
      - {series: 'weir_raft_leader{instance="s3"}', values: '0+0x20'}
    alert_rule_test:
      - {alertname: WeirNoLeader, eval_time: 9m, exp_alerts: []}
      - alertname: WeirNoLeader
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: The Weir cluster has no leader, or Prometheus cannot scrape it
              description: A majority of the servers must be running and able to reach each other.

  - interval: 1m
    input_series:
      - {series: 'weir_cluster_node_status{agent="w1",status="lost"}', values: '1+0x10'}
      - {series: 'weir_cluster_node_status{agent="w2",status="left"}', values: '1+0x10'}
    alert_rule_test:
      - {alertname: WeirAgentLost, eval_time: 1m, exp_alerts: []}
      - alertname: WeirAgentLost
        eval_time: 3m
        exp_alerts:
          - exp_labels: {agent: w1, severity: warning}
            exp_annotations:
              summary: Agent w1 is lost
              description: Its lease has expired. Its jobs restart on other agents if there are free slots.

  - interval: 1m
    input_series:
      - {series: 'weir_agent_executors_ended_total{instance="w1",state="failed"}', values: '1+0x15 2+1x5'}
      - {series: 'weir_agent_executors_ended_total{instance="w1",state="ended"}', values: '0+5x20'}
    alert_rule_test:
      - {alertname: WeirExecutorsCrashing, eval_time: 16m, exp_alerts: []}
      - alertname: WeirExecutorsCrashing
        eval_time: 20m
        exp_alerts:
          - exp_labels: {instance: w1, severity: warning}
            exp_annotations:
              summary: Executors on w1 keep failing
              description: Run "weir job events" for the jobs on that agent to see why they exited.

  - interval: 1m
    input_series:
      - {series: 'weir_executor_up{job_name="ledger",alloc="ledger.1"}', values: '0+0x10'}
      - {series: 'weir_executor_up{job_name="ledger",alloc="ledger.2"}', values: '1+0x10'}
    alert_rule_test:
      - {alertname: WeirExecutorNotResponding, eval_time: 4m, exp_alerts: []}
      - alertname: WeirExecutorNotResponding
        eval_time: 6m
        exp_alerts:
          - exp_labels: {job_name: ledger, alloc: ledger.1, severity: warning}
            exp_annotations:
              summary: Executor ledger.1 of job ledger does not report metrics
              description: The alerts on its backlog, checkpoints and records cannot fire.

  - interval: 1m
    input_series:
      - {series: 'weir_streams_table_size{table="offsets"}', values: '70x6 90x10'}
      - {series: 'weir_streams_table_limit{table="offsets"}', values: '100x17'}
      - {series: 'weir_streams_token_share_used_ratio{table="offsets",token="billing"}', values: '0.7x6 0.9x10'}
    alert_rule_test:
      - {alertname: WeirStreamTableNearlyFull, eval_time: 8m, exp_alerts: []}
      - {alertname: WeirStreamTokenShareNearlyUsed, eval_time: 8m, exp_alerts: []}
      - alertname: WeirStreamTableNearlyFull
        eval_time: 14m
        exp_alerts:
          - exp_labels: {table: offsets, severity: warning}
            exp_annotations:
              summary: The table offsets of the streams is nearly full
              description: At its limit, new Kafka clients are rejected. Delete unused entries, or raise the limit.
      - alertname: WeirStreamTokenShareNearlyUsed
        eval_time: 14m
        exp_alerts:
          - exp_labels: {table: offsets, token: billing, severity: warning}
            exp_annotations:
              summary: The token billing has nearly used its share of the table offsets
              description: Its application may be leaking groups, producers or connections.

  - interval: 1m
    input_series:
      - {series: 'weir_streams_rejecting{instance="s1"}', values: '0 0 1 1 1'}
      - {series: 'weir_streams_corrupt_files{instance="s1"}', values: '0 0 0 2 2'}
    alert_rule_test:
      - {alertname: WeirStreamsRejectingWrites, eval_time: 2m, exp_alerts: []}
      - {alertname: WeirStreamFileCorrupt, eval_time: 2m, exp_alerts: []}
      - alertname: WeirStreamsRejectingWrites
        eval_time: 4m
        exp_alerts:
          - exp_labels: {instance: s1, severity: critical}
            exp_annotations:
              summary: The streams on s1 reject records
              description: The quota is reached, or the disk is full or failing. The agent's log gives the reason.
      - alertname: WeirStreamFileCorrupt
        eval_time: 4m
        exp_alerts:
          - exp_labels: {instance: s1, severity: critical}
            exp_annotations:
              summary: A stream file on s1 is corrupt or missing
              description: The agent's log names the file. Restore it from a backup.

  - interval: 1m
    input_series:
      - {series: 'weir_streams_offload_failing{instance="s1"}', values: '0 1x12'}
    alert_rule_test:
      - {alertname: WeirStreamOffloadFailing, eval_time: 9m, exp_alerts: []}
      - alertname: WeirStreamOffloadFailing
        eval_time: 12m
        exp_alerts:
          - exp_labels: {instance: s1, severity: warning}
            exp_annotations:
              summary: The streams on s1 cannot change their bucket
              description: Files accumulate on the disk or in the bucket. The agent's log gives the reason.

  - interval: 1m
    input_series:
      - {series: 'weir_streams_storage_limit_used_ratio{instance="s1",limit="spans"}', values: '0.2 0.9x8'}
      - {series: 'weir_streams_storage_limit_used_ratio{instance="s1",limit="disk"}', values: '0.7x9'}
    alert_rule_test:
      - {alertname: WeirStreamStorageNearLimit, eval_time: 4m, exp_alerts: []}
      - alertname: WeirStreamStorageNearLimit
        eval_time: 8m
        exp_alerts:
          - exp_labels: {limit: spans, severity: warning}
            exp_annotations:
              summary: Stream storage is near its limit on spans
              description: At the limit, writes are rejected. The manual has a remedy for each limit.

  - interval: 1m
    input_series:
      - {series: 'weir_streams_compaction_failing{instance="s1"}', values: '0 1x12'}
    alert_rule_test:
      - {alertname: WeirStreamCompactionFailing, eval_time: 9m, exp_alerts: []}
      - alertname: WeirStreamCompactionFailing
        eval_time: 12m
        exp_alerts:
          - exp_labels: {instance: s1, severity: warning}
            exp_annotations:
              summary: The streams on s1 cannot be compacted
              description: Superseded records accumulate. The agent's log gives the reason.

  - interval: 1m
    input_series:
      - {series: 'weir_stream_export_failing{instance="s1",stream="orders"}', values: '0 1x12'}
    alert_rule_test:
      - {alertname: WeirStreamExportFailing, eval_time: 9m, exp_alerts: []}
      - alertname: WeirStreamExportFailing
        eval_time: 12m
        exp_alerts:
          - exp_labels: {stream: orders, severity: warning}
            exp_annotations:
              summary: Stream orders cannot be exported to its Iceberg table
              description: Retention waits for the export. weir stream describe gives the reason.

  - interval: 1m
    input_series:
      - {series: 'weir_stream_hold_overdue_records{instance="s1",stream="orders"}', values: '0 500x12'}
    alert_rule_test:
      - {alertname: WeirStreamHoldOverdue, eval_time: 9m, exp_alerts: []}
      - alertname: WeirStreamHoldOverdue
        eval_time: 12m
        exp_alerts:
          - exp_labels: {stream: orders, severity: warning}
            exp_annotations:
              summary: A source keeps stream orders from deleting records
              description: Retention or compaction waits for the SQL server. weir stream describe names the source.

  - interval: 1m
    input_series:
      - {series: 'weir_streams_serving{instance="s1"}', values: '1 0x20'}
    alert_rule_test:
      - {alertname: WeirStreamsUnavailable, eval_time: 1m, exp_alerts: []}
      - alertname: WeirStreamsUnavailable
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: No server is serving the streams
              description: weir stream status gives the reason.

  - interval: 1m
    input_series:
      - {series: 'weir_streams_under_replicated_fragments{instance="s1"}', values: '0 2x20'}
    alert_rule_test:
      - {alertname: WeirStreamsUnderReplicated, eval_time: 15m, exp_alerts: []}
      - alertname: WeirStreamsUnderReplicated
        eval_time: 17m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: Some stream data has fewer than three replicas
              description: weir stream status shows which agents are down or full.

  - interval: 1m
    input_series:
      - {series: 'weir_backup_interval_seconds{instance="s1"}', values: '60x40'}
      - {series: 'weir_backup_age_seconds{instance="s1"}', values: '30x19 90+60x20'}
    alert_rule_test:
      - {alertname: WeirBackupOverdue, eval_time: 25m, exp_alerts: []}
      - alertname: WeirBackupOverdue
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: The scheduled backup is overdue
              description: weir backup status gives the reason.

  - interval: 1m
    input_series:
      - {series: 'weir_database_standby_ready{instance="s2"}', values: '1 0x20'}
      - {series: 'weir_database_standby_ready{instance="s3"}', values: '1x21'}
    alert_rule_test:
      - {alertname: WeirDatabaseStandbyBehind, eval_time: 9m, exp_alerts: []}
      - alertname: WeirDatabaseStandbyBehind
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: warning, instance: s2}
            exp_annotations:
              summary: The standby on s2 is behind
              description: weir views gives the reason.

  - interval: 1m
    input_series:
      - {series: 'weir_database_serving{instance="s1"}', values: '1 0x20'}
    alert_rule_test:
      - {alertname: WeirDatabaseUnavailable, eval_time: 2m, exp_alerts: []}
      - alertname: WeirDatabaseUnavailable
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: The SQL server is unavailable
              description: The leader's log gives the reason.

  - interval: 1m
    input_series:
      - {series: 'weir_database_failing{database="weir"}', values: '0 1x20'}
    alert_rule_test:
      - {alertname: WeirDatabaseCommitsFailing, eval_time: 1m, exp_alerts: []}
      - alertname: WeirDatabaseCommitsFailing
        eval_time: 3m
        exp_alerts:
          - exp_labels: {database: weir, severity: critical}
            exp_annotations:
              summary: Database weir cannot commit
              description: weir views gives the reason.

  - interval: 1m
    input_series:
      - {series: 'weir_database_object_state{database="weir",schema="public",name="sales",state="failed"}', values: '_ 1x20'}
    alert_rule_test:
      - {alertname: WeirViewFailing, eval_time: 5m, exp_alerts: []}
      - alertname: WeirViewFailing
        eval_time: 7m
        exp_alerts:
          - exp_labels: {database: weir, schema: public, name: sales, severity: warning}
            exp_annotations:
              summary: The object public.sales is not being updated
              description: weir views gives the reason.

  - interval: 1m
    input_series:
      - {series: 'weir_database_object_state{database="weir",schema="public",name="sales",state="blocked"}', values: '_ 1x20'}
    alert_rule_test:
      - {alertname: WeirViewFailing, eval_time: 5m, exp_alerts: []}
      - alertname: WeirViewFailing
        eval_time: 7m
        exp_alerts:
          - exp_labels: {database: weir, schema: public, name: sales, severity: warning}
            exp_annotations:
              summary: The object public.sales is not being updated
              description: weir views gives the reason.

  - interval: 1m
    input_series:
      - {series: 'weir_database_object_blocking_seconds{database="weir",schema="public",name="sales",kind="materialized view"}', values: '0 0+50x20'}
    alert_rule_test:
      - {alertname: WeirViewBlocking, eval_time: 2m, exp_alerts: []}
      - alertname: WeirViewBlocking
        eval_time: 3m
        exp_alerts:
          - exp_labels: {database: weir, schema: public, name: sales, severity: critical}
            exp_annotations:
              summary: All writes of the database are waiting for public.sales
              description: Wait for the view, or drop it.

  - interval: 1m
    input_series:
      - {series: 'weir_database_object_lag_seconds{database="weir",schema="public",name="sales",kind="sink"}', values: '0+60x20'}
    alert_rule_test:
      - {alertname: WeirSinkLagging, eval_time: 4m, exp_alerts: []}
      - alertname: WeirSinkLagging
        eval_time: 6m
        exp_alerts:
          - exp_labels: {database: weir, schema: public, name: sales, severity: warning}
            exp_annotations:
              summary: The sink public.sales is more than 2 minutes behind
              description: weir views says what the sink waits for.

  - interval: 1m
    input_series:
      - {series: 'weir_database_object_backlog_records{database="weir",schema="public",name="sales",kind="source"}', values: '0+5000x30'}
    alert_rule_test:
      - {alertname: WeirSourceBacklogGrowing, eval_time: 15m, exp_alerts: []}
      - alertname: WeirSourceBacklogGrowing
        eval_time: 21m
        exp_alerts:
          - exp_labels: {database: weir, schema: public, name: sales, severity: warning}
            exp_annotations:
              summary: The backlog of the source public.sales is growing
              description: Look for the busiest view in weir views -o wide.

  - interval: 1m
    input_series:
      - {series: 'weir_database_object_watermark_held{database="weir",schema="public",name="sales",kind="source"}', values: '0 1x20'}
    alert_rule_test:
      - {alertname: WeirWatermarkHeld, eval_time: 5m, exp_alerts: []}
      - alertname: WeirWatermarkHeld
        eval_time: 7m
        exp_alerts:
          - exp_labels: {database: weir, schema: public, name: sales, severity: warning}
            exp_annotations:
              summary: A partition holds back the watermark of public.sales
              description: weir views names the partition and the remedy.

  - interval: 1m
    input_series:
      - {series: 'weir_cluster_voters', values: '1x15 3x15'}
      - {series: 'weir_cluster_failure_tolerance{kind="voters"}', values: '0x31'}
      - {series: 'weir_cluster_failure_tolerance{kind="stream_replicas"}', values: '1x31'}
      - {series: 'weir_agent_writable{instance="a:7470"}', values: '1x15 0x15'}
    alert_rule_test:
      - {alertname: WeirNoFailureTolerance, eval_time: 20m, exp_alerts: []}
      - alertname: WeirNoFailureTolerance
        eval_time: 28m
        exp_alerts:
          - exp_labels: {kind: voters, severity: warning}
            exp_annotations:
              summary: The cluster cannot tolerate another failure of its voters
              description: weir node status shows the cause.
      - {alertname: WeirAgentUnwritable, eval_time: 15m, exp_alerts: []}
      - alertname: WeirAgentUnwritable
        eval_time: 18m
        exp_alerts:
          - exp_labels: {instance: 'a:7470', severity: warning}
            exp_annotations:
              summary: The agent at a:7470 cannot write to its data directory
              description: Free space or replace the disk.

  - interval: 1m
    input_series:
      - {series: 'weir_database_object_bad_records{database="weir",schema="public",name="sales",kind="materialized view"}', values: '0 0 3x20'}
    alert_rule_test:
      - {alertname: WeirViewBadRecords, eval_time: 15m, exp_alerts: []}
      - alertname: WeirViewBadRecords
        eval_time: 4m
        exp_alerts:
          - exp_labels: {database: weir, schema: public, name: sales, severity: warning}
            exp_annotations:
              summary: The object public.sales has new bad records
              description: weir views shows the last one.

  - interval: 1m
    input_series:
      - {series: 'weir_database_object_late_records_total{database="weir",schema="public",name="sales",kind="materialized view"}', values: '0+5x20'}
    alert_rule_test:
      - {alertname: WeirViewLateRows, eval_time: 5m, exp_alerts: []}
      - alertname: WeirViewLateRows
        eval_time: 12m
        exp_alerts:
          - exp_labels: {database: weir, schema: public, name: sales, severity: warning}
            exp_annotations:
              summary: The object public.sales keeps dropping late rows
              description: Increase the watermark delay of the source.

  - interval: 1m
    input_series:
      - {series: 'weir_streams_unavailable_shards{instance="s1"}', values: '0 1x40'}
    alert_rule_test:
      - {alertname: WeirStreamPartitionsOffline, eval_time: 1m, exp_alerts: []}
      - alertname: WeirStreamPartitionsOffline
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: Some partitions have no broker
              description: weir node status gives the reason.

  - interval: 1m
    input_series:
      - {series: 'weir_streams_broker_queued_orders{broker="b1"}', values: '0 2000x40'}
    alert_rule_test:
      - {alertname: WeirStreamBrokerBehind, eval_time: 5m, exp_alerts: []}
      - alertname: WeirStreamBrokerBehind
        eval_time: 7m
        exp_alerts:
          - exp_labels: {broker: b1, severity: warning}
            exp_annotations:
              summary: The broker b1 is behind the leader
              description: Check its disk and network, or drain it.

  - interval: 1m
    input_series:
      - {series: 'weir_streams_broker_load_bytes_per_second{broker="b1",direction="in"}', values: '0 90000000x40'}
      - {series: 'weir_streams_broker_load_bytes_per_second{broker="b2",direction="in"}', values: '0x41'}
    alert_rule_test:
      - {alertname: WeirStreamBrokersUnbalanced, eval_time: 30m, exp_alerts: []}
      - alertname: WeirStreamBrokersUnbalanced
        eval_time: 32m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: One broker has much more load than the others
              description: weir stream describe shows whether one partition causes it.
