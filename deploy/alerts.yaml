# Alerting rules for Prometheus. alerts.test.yaml tests them.
groups:
  - name: truba
    rules:
      - alert: TrubaNodeDown
        expr: up{job=~"truba.*"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          runbook: docs/operations/runbook.md#a-node-is-down
      - alert: TrubaMemberUnreachable
        expr: min by (job, member) (truba_member_up) == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: A node does not hear the member {{ $labels.member }}
          runbook: docs/operations/runbook.md#a-node-is-down
      - alert: TrubaMemberUnhealthy
        expr: max by (job, member) (truba_member_healthy and truba_member_up == 1) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The member {{ $labels.member }} runs, but is not healthy
          runbook: docs/operations/runbook.md#a-member-is-not-healthy
      - alert: TrubaNoNodeReady
        expr: max by (job) (truba_ready or 0 * up{job=~"truba.*"}) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: No node of {{ $labels.job }} accepts writes
          runbook: docs/operations/runbook.md#the-majority-is-lost
      - alert: TrubaNodeNotReady
        expr: truba_ready == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is not ready"
          runbook: docs/operations/runbook.md#a-node-is-not-ready-or-lags
      - alert: TrubaMemberLagging
        expr: max by (job, member) (truba_member_lag_entries and truba_member_up == 1) > 10000
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The member {{ $labels.member }} does not catch up
          runbook: docs/operations/runbook.md#a-node-is-not-ready-or-lags
      # A node that is cut off sees no partition at all, so the best view counts.
      - alert: TrubaPartitionUnavailable
        expr: min by (job) (truba_partitions_unavailable) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Partitions of {{ $labels.job }} accept no writes
          runbook: docs/operations/runbook.md#a-partition-is-unavailable
      # Longer than rebuild-after, which is 5 minutes.
      - alert: TrubaPartitionUnderReplicated
        expr: min by (job) (truba_partitions_under_replicated) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Partitions of {{ $labels.job }} have too few replicas
          runbook: docs/operations/runbook.md#a-partition-is-under-replicated
      - alert: TrubaMoveStuck
        expr: max by (job, partition) (truba_partition_moving) == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: The move of partition {{ $labels.partition }} does not end
          runbook: docs/operations/runbook.md#a-move-is-stuck
      - alert: TrubaRemovalStuck
        expr: max by (job, member) (truba_member_leaving) == 1
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: The removal of {{ $labels.member }} does not end
          runbook: docs/operations/runbook.md#removing-a-member
      - alert: TrubaDiskLow
        expr: truba_disk_free_bytes < 2 * 1024 ^ 3
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has less than 2 GiB of free disk space"
          runbook: docs/operations/runbook.md#the-disk-is-full
      - alert: TrubaCheckpointFailing
        expr: truba_checkpoint_failed == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot write checkpoints, so its log grows"
          runbook: docs/operations/runbook.md#the-disk-is-full
      - alert: TrubaLogPinned
        expr: truba_log_pinned == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The log of {{ $labels.instance }} is not being freed, because of {{ $labels.group }}
          runbook: docs/operations/runbook.md#the-log-keeps-growing
      - alert: TrubaValuesDamaged
        expr: truba_values_damaged > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has damaged values"
          runbook: docs/operations/runbook.md#a-value-is-damaged
      - alert: TrubaValuesUnreadable
        expr: truba_values_unreadable > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot read some values"
          runbook: docs/operations/runbook.md#a-value-is-damaged
      - alert: TrubaMemoryHigh
        expr: truba_memory_fill_ratio > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The data of {{ $labels.instance }} is above 80 % of its memory limit
          runbook: docs/operations/runbook.md#memory-is-full
      - alert: TrubaMemoryFull
        expr: max by (job) (truba_memory_full) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} refuses new data with MEMORYFULL"
          runbook: docs/operations/runbook.md#memory-is-full
      - alert: TrubaBreakerOpen
        expr: max by (job) (truba_open_breakers) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} has no room for more failures, so work waits"
          runbook: docs/operations/runbook.md#memory-is-full
      # An upgrade finishes by itself a day after the last process of the old version has stopped.
      - alert: TrubaUpgradeUnfinished
        expr: max by (job) (truba_feature_level_max - truba_feature_level) > 0
        for: 26h
        labels: { severity: warning }
        annotations:
          summary: The upgrade of {{ $labels.job }} has not finished by itself; truba status shows why
          runbook: docs/operations/runbook.md#an-upgrade-is-stuck
      # The metric begins at 0 with each start, so the rule looks back over restarts.
      # An archive replaces manual backups, and has its own alerts.
      - alert: TrubaBackupOld
        expr: >-
          time() - max by (job) (max_over_time(truba_backup_completed_timestamp_seconds[2d])) > 36 * 3600
          unless on (job) truba_archive_lag_seconds
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} has had no backup for 36 hours"
          runbook: docs/operations/runbook.md#the-last-backup-is-old
      - alert: TrubaArchiveLagging
        expr: truba_archive_lag_seconds > truba_archive_lag_limit_seconds
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: The archive of {{ $labels.instance }} lacks the writes of the last {{ $value | humanizeDuration }}
          runbook: docs/operations/runbook.md#the-archive-lags
      - alert: TrubaArchiveFailing
        expr: truba_archive_failing == 1 or truba_archive_damaged_values > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The archive of {{ $labels.instance }} has a problem
          runbook: docs/operations/runbook.md#the-archive-lags
      - alert: TrubaHandlerDown
        expr: truba_handler_up == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot deliver to the handler of {{ $labels.name }}"
          runbook: docs/operations/runbook.md#a-handler-is-down
      - alert: TrubaSessionsOverdue
        expr: max by (job, kind) (truba_sessions_overdue_seconds) > 300
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Nobody takes the due sessions of {{ $labels.kind }}
          runbook: docs/operations/runbook.md#a-handler-is-down
      - alert: TrubaQueueLate
        expr: max by (job, queue) (avg_over_time(truba_queue_late[5m])) > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Queue {{ $labels.queue }} is late, and does not catch up
          runbook: docs/operations/runbook.md#a-queue-is-late
      - alert: TrubaQueueFailing
        expr: max by (job, queue) (avg_over_time(truba_queue_failing[5m])) > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Most deliveries of queue {{ $labels.queue }} fail
          runbook: docs/operations/runbook.md#a-queue-is-failing
      - alert: TrubaDeadTasks
        expr: max by (job) (truba_tasks{state="dead"} or truba_dead_letters) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} has dead tasks"
          runbook: docs/operations/runbook.md#tasks-or-sessions-are-dead
      - alert: TrubaDeadSessions
        expr: max by (job) (truba_sessions{state="dead"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} has dead sessions"
          runbook: docs/operations/runbook.md#tasks-or-sessions-are-dead
      - alert: TrubaFailedRuns
        expr: max by (job, workflow) (truba_workflow_runs{state="failed"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Workflow {{ $labels.workflow }} has failed runs
          runbook: docs/operations/runbook.md#runs-do-not-finish
      - alert: TrubaBlockedRuns
        expr: max by (job, workflow) (truba_workflow_runs{state="blocked"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Workflow {{ $labels.workflow }} has blocked runs
          runbook: docs/operations/runbook.md#runs-do-not-finish
      - alert: TrubaRunsOverdue
        expr: max by (job, workflow) (truba_workflow_runs_overdue_seconds) > 300
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Workflow {{ $labels.workflow }} has due runs that no worker takes
          runbook: docs/operations/runbook.md#runs-do-not-finish
      - alert: TrubaScheduleFailing
        expr: max by (job) (truba_schedules_failing) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A schedule of {{ $labels.job }} cannot fire
          runbook: docs/operations/runbook.md#a-schedule-cannot-fire
      - alert: TrubaDocumentPeerLost
        expr: truba_document_peers_lost > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot reach a document peer"
          runbook: docs/operations/runbook.md#a-document-peer-is-lost
      # This counter and the next may rise before the first scrape, which increase() would miss.
      - alert: TrubaDocumentDiverged
        expr: max by (job) (truba_document_divergences_total) > 0
        labels: { severity: critical }
        annotations:
          summary: A document differs between the nodes of {{ $labels.job }}
          runbook: docs/operations/runbook.md#a-document-has-diverged
      - alert: TrubaDatabaseLostWrites
        expr: max by (job) (truba_database_losses_total) > 0
        labels: { severity: critical }
        annotations:
          summary: The database of {{ $labels.job }} has lost acknowledged writes
          runbook: docs/operations/runbook.md#postgresql-has-lost-writes
      - alert: TrubaInboxRefused
        expr: max by (job) (truba_database_inbox_refused) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Committed pushes to {{ $labels.job }} are being refused
          runbook: docs/operations/runbook.md#committed-pushes-do-not-arrive
      - alert: TrubaInboxLate
        expr: max by (job) (truba_database_inbox_oldest_seconds) > 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Committed pushes to {{ $labels.job }} wait for more than a minute
          runbook: docs/operations/runbook.md#committed-pushes-do-not-arrive
