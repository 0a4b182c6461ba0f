# Prometheus alert rules for Weir. Copy this file, list it under rule_files, and adjust the thresholds.
# docs/guide/alerting.md explains each alert.
groups:
  - name: weir-jobs
    rules:
      # A failed job keeps this series until it is submitted again or deleted.
      - alert: WeirJobFailed
        expr: max by (job_name) (weir_cluster_job_status{status="failed"}) == 1
        labels: {severity: critical}
        annotations:
          summary: Job {{ $labels.job_name }} has failed
          description: Run "weir job status {{ $labels.job_name }}" to see the cause.

      - alert: WeirJobNotRunning
        expr: max by (job_name) (weir_cluster_job_status{status=~"pending|starting"}) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Job {{ $labels.job_name }} has been pending or starting for 15 minutes
          description: Run "weir job status {{ $labels.job_name }}" to see what it is waiting for.

      # The second half covers jobs that run in a single process, whose metrics have no alloc label.
      - alert: WeirJobRestartLoop
        expr: |
          sum by (job_name) (increase(weir_cluster_job_restarts_total[15m])) >= 3
          or
          sum by (job_name) (increase(weir_job_restarts_total{alloc=""}[15m])) >= 3
        labels: {severity: critical}
        annotations:
          summary: Job {{ $labels.job_name }} has restarted at least 3 times in 15 minutes
          description: Run "weir job events {{ $labels.job_name }}" to see the failures.

      # The warnings that the web UI shows for a running job.
      - alert: WeirJobWarning
        expr: max by (job_name, kind) (weir_cluster_job_finding) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Job {{ $labels.job_name }} has a warning of kind {{ $labels.kind }}
          description: The web UI and "weir job status {{ $labels.job_name }}" explain it.

      - alert: WeirCheckpointsFailing
        expr: sum by (job_name) (increase(weir_checkpoints_total{result="aborted"}[30m])) >= 2
        labels: {severity: warning}
        annotations:
          summary: Checkpoints of job {{ $labels.job_name }} are being aborted
          description: Run "weir job logs {{ $labels.job_name }}" to see the reason.

      # The threshold must be several times the longest checkpoint interval of your jobs.
      - alert: WeirCheckpointStale
        expr: time() - max by (job_name) (weir_checkpoint_last_timestamp_seconds > 0) > 15 * 60
        labels: {severity: critical}
        annotations:
          summary: Job {{ $labels.job_name }} has not completed a checkpoint for 15 minutes
          description: Its transactional sinks are not committing. Run "weir job top {{ $labels.job_name }}" to look for backpressure.

      # Consumer lag. A job that is catching up has a large but shrinking backlog, and does not match.
      - alert: WeirBacklogGrowing
        expr: |
          sum by (job_name, name) (weir_source_backlog_records) > 10000
          and
          sum by (job_name, name) (weir_source_backlog_records) > sum by (job_name, name) (weir_source_backlog_records offset 10m)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The consumer lag of source {{ $labels.name }} in job {{ $labels.job_name }} is growing
          description: Run "weir job top {{ $labels.job_name }}" to find the bottleneck.

      # PostgreSQL replication slot lag, and unread bytes of followed files.
      - alert: WeirBacklogBytesGrowing
        expr: |
          sum by (job_name, name) (weir_source_backlog_bytes) > 100e6
          and
          sum by (job_name, name) (weir_source_backlog_bytes) > sum by (job_name, name) (weir_source_backlog_bytes offset 10m)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The backlog of source {{ $labels.name }} in job {{ $labels.job_name }} is growing
          description: A lagging replication slot retains WAL on the database server. Run "weir job top {{ $labels.job_name }}" to find the bottleneck.

      - alert: WeirCDCLag
        expr: max by (job_name, name) (weir_source_cdc_lag_seconds) > 5 * 60
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: CDC source {{ $labels.name }} of job {{ $labels.job_name }} is more than 5 minutes behind its database
          description: Run "weir job top {{ $labels.job_name }}" to find the bottleneck.

      # The threshold must be well below max_slot_wal_keep_size, and below the free space of the server's WAL disk.
      - alert: WeirCDCRetainedWAL
        expr: max by (job_name, name) (weir_source_cdc_retained_wal_bytes) > 10e9
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The replication slot of source {{ $labels.name }} in job {{ $labels.job_name }} retains more than 10 GB of WAL
          description: The database server's disk may fill up. Look for a snapshot in progress, failing checkpoints, or a long-running transaction on the server.

      - alert: WeirCDCTablesBlocked
        expr: max by (job_name, name) (weir_source_cdc_blocked_tables) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: CDC source {{ $labels.name }} of job {{ $labels.job_name }} cannot capture some of its tables
          description: Run "weir job logs {{ $labels.job_name }}" to see which tables must be altered.

      - alert: WeirEventTimeLag
        expr: max by (job_name) (weir_operator_watermark_lag_seconds) > 10 * 60
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The watermark of job {{ $labels.job_name }} is more than 10 minutes behind the clock
          description: The job is too slow, or an idle source or partition is holding back the watermark.

      - alert: WeirBadRecords
        expr: sum by (job_name, name) (increase(weir_operator_bad_records_total[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: Operator {{ $labels.name }} of job {{ $labels.job_name }} is rejecting bad records
          description: The records are skipped or sent to the dead-letter output.

      - alert: WeirLateRecords
        expr: |
          sum by (job_name, name) (rate(weir_operator_late_records_total[10m]))
          /
          sum by (job_name, name) (rate(weir_operator_records_in_total[10m])) > 0.01
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: More than 1% of the records of operator {{ $labels.name }} in job {{ $labels.job_name }} are late
          description: Late records are missing from the results. Increase the watermark delay or the allowed lateness.

  - name: weir-cluster
    rules:
      # Only the leader exports the status of jobs and agents, so other alerts are silent while this one fires.
      - alert: WeirNoLeader
        expr: absent(weir_raft_leader == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The Weir cluster has no leader, or Prometheus cannot scrape it
          description: A majority of the servers must be running and able to reach each other.

      - alert: WeirAgentLost
        expr: max by (agent) (weir_cluster_node_status{status="lost"}) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Agent {{ $labels.agent }} is lost
          description: Its lease has expired. Its jobs restart on other agents if there are free slots.

      - alert: WeirNoFailureTolerance
        expr: min by (kind) (weir_cluster_failure_tolerance) == 0 and on () max(weir_cluster_voters) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The cluster cannot tolerate another failure of its {{ $labels.kind }}
          description: weir node status shows the cause.

      - alert: WeirAgentUnwritable
        expr: min by (instance) (weir_agent_writable) == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The agent at {{ $labels.instance }} cannot write to its data directory
          description: Free space or replace the disk.

      # Processes that exit, for example when they run out of memory.
      - alert: WeirExecutorsCrashing
        expr: sum by (instance) (increase(weir_agent_executors_ended_total{state="failed"}[15m])) >= 3
        labels: {severity: warning}
        annotations:
          summary: Executors on {{ $labels.instance }} keep failing
          description: Run "weir job events" for the jobs on that agent to see why they exited.

      - alert: WeirExecutorNotResponding
        expr: min by (job_name, alloc) (weir_executor_up) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Executor {{ $labels.alloc }} of job {{ $labels.job_name }} does not report metrics
          description: The alerts on its backlog, checkpoints and records cannot fire.

  - name: weir-streams
    rules:
      - alert: WeirStreamsRejectingWrites
        expr: max by (instance) (weir_streams_rejecting) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The streams on {{ $labels.instance }} reject records
          description: The quota is reached, or the disk is full or failing. The agent's log gives the reason.

      - alert: WeirStreamStorageNearLimit
        expr: max by (limit) (weir_streams_storage_limit_used_ratio) > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Stream storage is near its limit on {{ $labels.limit }}
          description: At the limit, writes are rejected. The manual has a remedy for each limit.

      - alert: WeirStreamsUnavailable
        expr: max(weir_streams_serving) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No server is serving the streams
          description: weir stream status gives the reason.

      - alert: WeirStreamPartitionsOffline
        expr: max(weir_streams_unavailable_shards) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Some partitions have no broker
          description: weir node status gives the reason.

      - alert: WeirStreamBrokerBehind
        expr: max by (broker) (weir_streams_broker_queued_orders) > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The broker {{ $labels.broker }} is behind the leader
          description: Check its disk and network, or drain it.

      - alert: WeirStreamBrokersUnbalanced
        expr: max(sum by (broker) (weir_streams_broker_load_bytes_per_second)) > 1e7 + 1.5 * avg(sum by (broker) (weir_streams_broker_load_bytes_per_second))
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: One broker has much more load than the others
          description: weir stream describe shows whether one partition causes it.

      - alert: WeirStreamsUnderReplicated
        expr: max(weir_streams_under_replicated_fragments) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Some stream data has fewer than three replicas
          description: weir stream status shows which agents are down or full.

      - alert: WeirStreamFileCorrupt
        expr: max by (instance) (weir_streams_corrupt_files) > 0
        labels: {severity: critical}
        annotations:
          summary: A stream file on {{ $labels.instance }} is corrupt or missing
          description: The agent's log names the file. Restore it from a backup.

      - alert: WeirStreamOffloadFailing
        expr: max by (instance) (weir_streams_offload_failing) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The streams on {{ $labels.instance }} cannot change their bucket
          description: Files accumulate on the disk or in the bucket. The agent's log gives the reason.

      - alert: WeirStreamCompactionFailing
        expr: max by (instance) (weir_streams_compaction_failing) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The streams on {{ $labels.instance }} cannot be compacted
          description: Superseded records accumulate. The agent's log gives the reason.

      - alert: WeirStreamTableNearlyFull
        expr: max by (table) (weir_streams_table_size / weir_streams_table_limit) > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The table {{ $labels.table }} of the streams is nearly full
          description: At its limit, new Kafka clients are rejected. Delete unused entries, or raise the limit.

      - alert: WeirStreamTokenShareNearlyUsed
        expr: max by (table, token) (weir_streams_token_share_used_ratio) > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The token {{ $labels.token }} has nearly used its share of the table {{ $labels.table }}
          description: Its application may be leaking groups, producers or connections.

      - alert: WeirStreamExportFailing
        expr: max by (stream) (weir_stream_export_failing) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Stream {{ $labels.stream }} cannot be exported to its Iceberg table
          description: Retention waits for the export. weir stream describe gives the reason.

      - alert: WeirStreamHoldOverdue
        expr: max by (stream) (weir_stream_hold_overdue_records) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A source keeps stream {{ $labels.stream }} from deleting records
          description: Retention or compaction waits for the SQL server. weir stream describe names the source.

      - alert: WeirDatabaseUnavailable
        expr: max(weir_database_serving) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: The SQL server is unavailable
          description: The leader's log gives the reason.

      - alert: WeirBackupOverdue
        expr: max(weir_backup_age_seconds) > 2 * max(weir_backup_interval_seconds) or max(weir_backup_interval_seconds) unless max(weir_backup_age_seconds)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The scheduled backup is overdue
          description: weir backup status gives the reason.

      - alert: WeirDatabaseStandbyBehind
        expr: weir_database_standby_ready == 0 or weir_database_standby_lag_seconds > 10
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The standby on {{ $labels.instance }} is behind
          description: weir views gives the reason.

      - alert: WeirDatabaseCommitsFailing
        expr: max by (database) (weir_database_failing) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Database {{ $labels.database }} cannot commit
          description: weir views gives the reason.

      - alert: WeirViewFailing
        expr: max by (database, schema, name) (weir_database_object_state{state=~"failed|retrying|blocked"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The object {{ $labels.schema }}.{{ $labels.name }} is not being updated
          description: weir views gives the reason.

      - alert: WeirViewBlocking
        expr: max by (database, schema, name) (weir_database_object_blocking_seconds) > 60
        labels: {severity: critical}
        annotations:
          summary: All writes of the database are waiting for {{ $labels.schema }}.{{ $labels.name }}
          description: Wait for the view, or drop it.

      - alert: WeirSinkLagging
        expr: max by (database, schema, name) (weir_database_object_lag_seconds{kind="sink"}) > 120
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The sink {{ $labels.schema }}.{{ $labels.name }} is more than 2 minutes behind
          description: weir views says what the sink waits for.

      - alert: WeirSourceBacklogGrowing
        expr: |
          (max by (database, schema, name) (weir_database_object_backlog_records) > 10000 and max by (database, schema, name) (weir_database_object_backlog_records) > max by (database, schema, name) (weir_database_object_backlog_records offset 10m))
          or
          (max by (database, schema, name) (weir_database_object_backlog_bytes) > 100e6 and max by (database, schema, name) (weir_database_object_backlog_bytes) > max by (database, schema, name) (weir_database_object_backlog_bytes offset 10m))
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The backlog of the source {{ $labels.schema }}.{{ $labels.name }} is growing
          description: Look for the busiest view in weir views -o wide.

      - alert: WeirWatermarkHeld
        expr: max by (database, schema, name) (weir_database_object_watermark_held{kind=~"source|external table"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A partition holds back the watermark of {{ $labels.schema }}.{{ $labels.name }}
          description: weir views names the partition and the remedy.

      - alert: WeirViewBadRecords
        expr: |
          max by (database, schema, name) (weir_database_object_bad_records) > max by (database, schema, name) (min_over_time(weir_database_object_bad_records[10m]))
          or
          (max by (database, schema, name) (weir_database_object_bad_records) > 0 unless max by (database, schema, name) (weir_database_object_bad_records offset 10m))
        labels: {severity: warning}
        annotations:
          summary: The object {{ $labels.schema }}.{{ $labels.name }} has new bad records
          description: weir views shows the last one.

      - alert: WeirViewLateRows
        expr: max by (database, schema, name) (increase(weir_database_object_late_records_total[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The object {{ $labels.schema }}.{{ $labels.name }} keeps dropping late rows
          description: Increase the watermark delay of the source.
