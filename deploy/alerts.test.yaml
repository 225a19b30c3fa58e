# promtool test rules deploy/alerts.test.yaml
# Each alert is silent while all is well, waits for its time, and then fires.
rule_files: [alerts.yaml]
tests:
  - interval: 1m
    input_series:
      - series: up{job="truba",instance="a"}
        values: 1x9 0x3
    alert_rule_test:
      - { alertname: TrubaNodeDown, eval_time: 11m }
      - alertname: TrubaNodeDown
        eval_time: 12m
        exp_alerts:
          - exp_labels: { job: truba, instance: a, severity: warning }
            exp_annotations:
              summary: a does not answer
              runbook: docs/operations/runbook.md#a-node-is-down
  - interval: 1m
    input_series:
      - series: truba_member_up{job="truba",instance="a",member="b"}
        values: 1x9 0x3
    alert_rule_test:
      - { alertname: TrubaMemberUnreachable, eval_time: 11m }
      - alertname: TrubaMemberUnreachable
        eval_time: 12m
        exp_alerts:
          - exp_labels: { job: truba, member: b, severity: warning }
            exp_annotations:
              summary: A node does not hear the member b
              runbook: docs/operations/runbook.md#a-node-is-down
  - interval: 1m
    input_series:
      - series: up{job="truba",instance="a"}
        values: 1x9 1x2
      - series: truba_ready{job="truba",instance="a"}
        values: 1x9 0x2
      - series: up{job="truba",instance="b"}
        values: 0x9 0x2
    alert_rule_test:
      - { alertname: TrubaNoNodeReady, eval_time: 10m }
      - alertname: TrubaNoNodeReady
        eval_time: 11m
        exp_alerts:
          - exp_labels: { job: truba, severity: critical }
            exp_annotations:
              summary: No node of truba accepts writes
              runbook: docs/operations/runbook.md#the-majority-is-lost
  - interval: 1m
    input_series:
      - series: truba_ready{job="truba",instance="a"}
        values: 1x9 0x6
    alert_rule_test:
      - { alertname: TrubaNodeNotReady, eval_time: 14m }
      - alertname: TrubaNodeNotReady
        eval_time: 15m
        exp_alerts:
          - exp_labels: { job: truba, instance: a, severity: warning }
            exp_annotations:
              summary: a is not ready
              runbook: docs/operations/runbook.md#a-node-is-not-ready-or-lags
  - interval: 1m
    input_series:
      - series: truba_member_lag_entries{job="truba",instance="a",member="b"}
        values: 9000x9 20000x11
      - series: truba_member_up{job="truba",instance="a",member="b"}
        values: 1x9 1x11
    alert_rule_test:
      - { alertname: TrubaMemberLagging, eval_time: 19m }
      - alertname: TrubaMemberLagging
        eval_time: 20m
        exp_alerts:
          - exp_labels: { job: truba, member: b, severity: warning }
            exp_annotations:
              summary: The member b does not catch up
              runbook: docs/operations/runbook.md#a-node-is-not-ready-or-lags
  - interval: 1m
    input_series:
      - series: truba_member_leaving{job="truba",instance="a",member="b"}
        values: 0x9 1x31
    alert_rule_test:
      - { alertname: TrubaRemovalStuck, eval_time: 39m }
      - alertname: TrubaRemovalStuck
        eval_time: 40m
        exp_alerts:
          - exp_labels: { job: truba, member: b, severity: warning }
            exp_annotations:
              summary: The removal of b does not end
              runbook: docs/operations/runbook.md#removing-a-member
  - interval: 1m
    input_series:
      - series: truba_disk_free_bytes{job="truba",instance="a"}
        values: 2200000000x9 2000000000x6
    alert_rule_test:
      - { alertname: TrubaDiskLow, eval_time: 14m }
      - alertname: TrubaDiskLow
        eval_time: 15m
        exp_alerts:
          - exp_labels: { job: truba, instance: a, severity: warning }
            exp_annotations:
              summary: a has less than 2 GiB of free disk space
              runbook: docs/operations/runbook.md#the-disk-is-full
  - interval: 1m
    input_series:
      - series: truba_checkpoint_failed{job="truba",instance="a"}
        values: 0x9 1x11
    alert_rule_test:
      - { alertname: TrubaCheckpointFailing, eval_time: 19m }
      - alertname: TrubaCheckpointFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels: { job: truba, instance: a, severity: warning }
            exp_annotations:
              summary: a cannot write checkpoints, so its log grows
              runbook: docs/operations/runbook.md#the-disk-is-full
  - interval: 1m
    input_series:
      - series: truba_log_pinned{job="truba",instance="a",group="partition 3"}
        values: _x10 1x16
    alert_rule_test:
      - { alertname: TrubaLogPinned, eval_time: 24m }
      - alertname: TrubaLogPinned
        eval_time: 25m
        exp_alerts:
          - exp_labels: { job: truba, instance: a, group: partition 3, severity: warning }
            exp_annotations:
              summary: The log of a is not being freed, because of partition 3
              runbook: docs/operations/runbook.md#the-log-keeps-growing
  - interval: 1m
    input_series:
      - series: truba_values_damaged{job="truba",instance="a"}
        values: 0x9 1x16
    alert_rule_test:
      - { alertname: TrubaValuesDamaged, eval_time: 24m }
      - alertname: TrubaValuesDamaged
        eval_time: 25m
        exp_alerts:
          - exp_labels: { job: truba, instance: a, severity: warning }
            exp_annotations:
              summary: a has damaged values
              runbook: docs/operations/runbook.md#a-value-is-damaged
  - interval: 1m
    input_series:
      - series: truba_values_unreadable{job="truba",instance="a"}
        values: 0x9 1x3
    alert_rule_test:
      - { alertname: TrubaValuesUnreadable, eval_time: 11m }
      - alertname: TrubaValuesUnreadable
        eval_time: 12m
        exp_alerts:
          - exp_labels: { job: truba, instance: a, severity: warning }
            exp_annotations:
              summary: a cannot read some values
              runbook: docs/operations/runbook.md#a-value-is-damaged
  - interval: 1m
    input_series:
      - series: truba_memory_fill_ratio{job="truba",instance="a"}
        values: 0.79x9 0.81x6
    alert_rule_test:
      - { alertname: TrubaMemoryHigh, eval_time: 14m }
      - alertname: TrubaMemoryHigh
        eval_time: 15m
        exp_alerts:
          - exp_labels: { job: truba, instance: a, severity: warning }
            exp_annotations:
              summary: The data of a is above 80 % of its memory limit
              runbook: docs/operations/runbook.md#memory-is-full
  - interval: 1m
    input_series:
      - series: truba_memory_full{job="truba",instance="a"}
        values: 0x9 1x2
    alert_rule_test:
      - { alertname: TrubaMemoryFull, eval_time: 10m }
      - alertname: TrubaMemoryFull
        eval_time: 11m
        exp_alerts:
          - exp_labels: { job: truba, severity: critical }
            exp_annotations:
              summary: truba refuses new data with MEMORYFULL
              runbook: docs/operations/runbook.md#memory-is-full
  - interval: 1m
    input_series:
      - series: truba_open_breakers{job="truba",instance="a"}
        values: 0x9 1x6
    alert_rule_test:
      - { alertname: TrubaBreakerOpen, eval_time: 14m }
      - alertname: TrubaBreakerOpen
        eval_time: 15m
        exp_alerts:
          - exp_labels: { job: truba, severity: warning }
            exp_annotations:
              summary: truba has no room for more failures, so work waits
              runbook: docs/operations/runbook.md#memory-is-full
  - interval: 1m
    input_series:
      - series: truba_feature_level_max{job="truba",instance="a"}
        values: 2x9 2x1561
      - series: truba_feature_level{job="truba",instance="a"}
        values: 2x9 1x1561
    alert_rule_test:
      - { alertname: TrubaUpgradeUnfinished, eval_time: 1569m }
      - alertname: TrubaUpgradeUnfinished
        eval_time: 1570m
        exp_alerts:
          - exp_labels: { job: truba, severity: warning }
            exp_annotations:
              summary: The upgrade of truba has not finished by itself; truba status shows why
              runbook: docs/operations/runbook.md#an-upgrade-is-stuck
  - interval: 1m
    input_series:
      # A backup at minute 1, and a restart after ten minutes.
      - series: truba_backup_completed_timestamp_seconds{job="truba",instance="a"}
        values: 60x9 0x2300
      # This one has an archive instead.
      - series: truba_backup_completed_timestamp_seconds{job="truba-shop",instance="b"}
        values: 0x2300
      - series: truba_archive_lag_seconds{job="truba-shop",instance="b"}
        values: 1x2300
    alert_rule_test:
      - { alertname: TrubaBackupOld, eval_time: 2220m }
      - alertname: TrubaBackupOld
        eval_time: 2223m
        exp_alerts:
          - exp_labels: { job: truba, severity: warning }
            exp_annotations:
              summary: truba has had no backup for 36 hours
              runbook: docs/operations/runbook.md#the-last-backup-is-old
  - interval: 1m
    input_series:
      - series: truba_archive_lag_seconds{job="truba",instance="a"}
        values: 1x8 60+60x4
      - series: truba_archive_lag_limit_seconds{job="truba",instance="a"}
        values: 61x13
      # A member of a cluster, between two hourly backups.
      - series: truba_archive_lag_seconds{job="truba",instance="b"}
        values: 2700+60x13
      - series: truba_archive_lag_limit_seconds{job="truba",instance="b"}
        values: 7260x13
    alert_rule_test:
      - { alertname: TrubaArchiveLagging, eval_time: 11m }
      - alertname: TrubaArchiveLagging
        eval_time: 12m
        exp_alerts:
          - exp_labels: { job: truba, instance: a, severity: warning }
            exp_annotations:
              summary: The archive of a lacks the writes of the last 4m 0s
              runbook: docs/operations/runbook.md#the-archive-lags
  - interval: 1m
    input_series:
      - series: truba_archive_failing{job="truba",instance="a"}
        values: 0x9 1x16
      - series: truba_archive_damaged_values{job="truba",instance="a"}
        values: 0x26
      - series: truba_archive_failing{job="truba",instance="b"}
        values: 0x26
      - series: truba_archive_damaged_values{job="truba",instance="b"}
        values: 0x9 2x16
    alert_rule_test:
      - { alertname: TrubaArchiveFailing, eval_time: 24m }
      - alertname: TrubaArchiveFailing
        eval_time: 25m
        exp_alerts:
          - exp_labels: { job: truba, instance: a, severity: warning }
            exp_annotations:
              summary: The archive of a has a problem
              runbook: docs/operations/runbook.md#the-archive-lags
          - exp_labels: { job: truba, instance: b, severity: warning }
            exp_annotations:
              summary: The archive of b has a problem
              runbook: docs/operations/runbook.md#the-archive-lags
  - interval: 1m
    input_series:
      - series: truba_handler_up{job="truba",instance="a",name="emails"}
        values: 1x9 0x6
    alert_rule_test:
      - { alertname: TrubaHandlerDown, eval_time: 14m }
      - alertname: TrubaHandlerDown
        eval_time: 15m
        exp_alerts:
          - exp_labels: { job: truba, instance: a, name: emails, severity: warning }
            exp_annotations:
              summary: a cannot deliver to the handler of emails
              runbook: docs/operations/runbook.md#a-handler-is-down
  - interval: 1m
    input_series:
      # Two replicas report a hung handler, which is mended after 20 minutes.
      - series: truba_queue_late{job="truba",instance="a",queue="invoices"}
        values: 0 1x19 0x10
      - series: truba_queue_late{job="truba",instance="b",queue="invoices"}
        values: 0 1x19 0x10
      # A paused queue, or a backlog that drains, has a long wait and is not late.
      - series: truba_queue_oldest_wait_seconds{job="truba",instance="a",queue="import"}
        values: 0+60x30
      - series: truba_queue_late{job="truba",instance="a",queue="import"}
        values: 0x6 1 0x8 1 0x14
      # A deploy leaves a queue without workers for four minutes.
      - series: truba_queue_late{job="truba",instance="a",queue="deployed"}
        values: 0x6 1x3 0x20
    alert_rule_test:
      - { alertname: TrubaQueueLate, eval_time: 6m }
      - alertname: TrubaQueueLate
        eval_time: 7m
        exp_alerts: &late
          - exp_labels: { job: truba, queue: invoices, severity: warning }
            exp_annotations:
              summary: Queue invoices is late, and does not catch up
              runbook: docs/operations/runbook.md#a-queue-is-late
      - { alertname: TrubaQueueLate, eval_time: 20m, exp_alerts: *late }
      - { alertname: TrubaQueueLate, eval_time: 25m }
  - interval: 1m
    input_series:
      # One success among the failures does not restart the alert's time.
      - series: truba_queue_failing{job="truba",instance="a",queue="emails"}
        values: 0x9 1x5 0 1x5 0x10
      # An outage of three minutes.
      - series: truba_queue_failing{job="truba",instance="a",queue="brief"}
        values: 0x9 1x2 0x20
    alert_rule_test:
      - { alertname: TrubaQueueFailing, eval_time: 16m }
      - alertname: TrubaQueueFailing
        eval_time: 18m
        exp_alerts:
          - exp_labels: { job: truba, queue: emails, severity: warning }
            exp_annotations:
              summary: Most deliveries of queue emails fail
              runbook: docs/operations/runbook.md#a-queue-is-failing
      - { alertname: TrubaQueueFailing, eval_time: 26m }
  - interval: 1m
    input_series:
      - series: truba_sessions_overdue_seconds{job="truba",instance="a",kind="checkout"}
        values: 10x9 301x6
    alert_rule_test:
      - { alertname: TrubaSessionsOverdue, eval_time: 14m }
      - alertname: TrubaSessionsOverdue
        eval_time: 15m
        exp_alerts:
          - exp_labels: { job: truba, kind: checkout, severity: warning }
            exp_annotations:
              summary: Nobody takes the due sessions of checkout
              runbook: docs/operations/runbook.md#a-handler-is-down
  - interval: 1m
    input_series:
      - series: truba_tasks{job="truba",instance="a",state="dead"}
        values: 0x9 1x16
      - series: truba_tasks{job="truba",instance="a",state="waiting"}
        values: 5x9 5x16
    alert_rule_test:
      - { alertname: TrubaDeadTasks, eval_time: 24m }
      - alertname: TrubaDeadTasks
        eval_time: 25m
        exp_alerts:
          - exp_labels: { job: truba, severity: warning }
            exp_annotations:
              summary: truba has dead tasks
              runbook: docs/operations/runbook.md#tasks-or-sessions-are-dead
  - interval: 1m
    input_series:
      - series: truba_tasks{job="truba",instance="a",state="dead"}
        values: 0x26
      - series: truba_dead_letters{job="truba",instance="a"}
        values: 0x9 1x16
    alert_rule_test:
      - { alertname: TrubaDeadTasks, eval_time: 24m }
      - alertname: TrubaDeadTasks
        eval_time: 25m
        exp_alerts:
          - exp_labels: { job: truba, severity: warning }
            exp_annotations:
              summary: truba has dead tasks
              runbook: docs/operations/runbook.md#tasks-or-sessions-are-dead
  - interval: 1m
    input_series:
      - series: truba_sessions{job="truba",instance="a",state="dead"}
        values: 0x9 1x16
    alert_rule_test:
      - { alertname: TrubaDeadSessions, eval_time: 24m }
      - alertname: TrubaDeadSessions
        eval_time: 25m
        exp_alerts:
          - exp_labels: { job: truba, severity: warning }
            exp_annotations:
              summary: truba has dead sessions
              runbook: docs/operations/runbook.md#tasks-or-sessions-are-dead
  - interval: 1m
    input_series:
      - series: truba_workflow_runs{job="truba",instance="a",workflow="order",state="failed"}
        values: 0x9 1x16
    alert_rule_test:
      - { alertname: TrubaFailedRuns, eval_time: 24m }
      - alertname: TrubaFailedRuns
        eval_time: 25m
        exp_alerts:
          - exp_labels: { job: truba, workflow: order, severity: warning }
            exp_annotations:
              summary: Workflow order has failed runs
              runbook: docs/operations/runbook.md#runs-do-not-finish
  - interval: 1m
    input_series:
      - series: truba_workflow_runs{job="truba",instance="a",workflow="order",state="blocked"}
        values: 0x9 1x16
    alert_rule_test:
      - { alertname: TrubaBlockedRuns, eval_time: 24m }
      - alertname: TrubaBlockedRuns
        eval_time: 25m
        exp_alerts:
          - exp_labels: { job: truba, workflow: order, severity: warning }
            exp_annotations:
              summary: Workflow order has blocked runs
              runbook: docs/operations/runbook.md#runs-do-not-finish
  - interval: 1m
    input_series:
      - series: truba_workflow_runs_overdue_seconds{job="truba",instance="a",workflow="order"}
        values: 10x9 301x6
    alert_rule_test:
      - { alertname: TrubaRunsOverdue, eval_time: 14m }
      - alertname: TrubaRunsOverdue
        eval_time: 15m
        exp_alerts:
          - exp_labels: { job: truba, workflow: order, severity: warning }
            exp_annotations:
              summary: Workflow order has due runs that no worker takes
              runbook: docs/operations/runbook.md#runs-do-not-finish
  - interval: 1m
    input_series:
      - series: truba_partitions_unavailable{job="truba",instance="a"}
        values: 0x9 1x2
      - series: truba_partitions_unavailable{job="truba",instance="b"}
        values: 4x9 4x2
    alert_rule_test:
      - { alertname: TrubaPartitionUnavailable, eval_time: 10m }
      - alertname: TrubaPartitionUnavailable
        eval_time: 11m
        exp_alerts:
          - exp_labels: { job: truba, severity: critical }
            exp_annotations:
              summary: Partitions of truba accept no writes
              runbook: docs/operations/runbook.md#a-partition-is-unavailable
  - interval: 1m
    input_series:
      - series: truba_partitions_under_replicated{job="truba",instance="a"}
        values: 0x9 2x16
    alert_rule_test:
      - { alertname: TrubaPartitionUnderReplicated, eval_time: 24m }
      - alertname: TrubaPartitionUnderReplicated
        eval_time: 25m
        exp_alerts:
          - exp_labels: { job: truba, severity: warning }
            exp_annotations:
              summary: Partitions of truba have too few replicas
              runbook: docs/operations/runbook.md#a-partition-is-under-replicated
  - interval: 1m
    input_series:
      - series: truba_partition_moving{job="truba",instance="a",partition="3"}
        values: 0x9 1x61
    alert_rule_test:
      - { alertname: TrubaMoveStuck, eval_time: 69m }
      - alertname: TrubaMoveStuck
        eval_time: 70m
        exp_alerts:
          - exp_labels: { job: truba, partition: "3", severity: warning }
            exp_annotations:
              summary: The move of partition 3 does not end
              runbook: docs/operations/runbook.md#a-move-is-stuck
  - interval: 1m
    input_series:
      - series: truba_member_healthy{job="truba",instance="a",member="b"}
        values: 1x9 0x20
      - series: truba_member_up{job="truba",instance="a",member="b"}
        values: 1x30
    alert_rule_test:
      - { alertname: TrubaMemberUnhealthy, eval_time: 14m }
      - alertname: TrubaMemberUnhealthy
        eval_time: 15m
        exp_alerts:
          - exp_labels: { job: truba, member: b, severity: warning }
            exp_annotations:
              summary: The member b runs, but is not healthy
              runbook: docs/operations/runbook.md#a-member-is-not-healthy
  - interval: 1m
    input_series:
      - series: truba_schedules_failing{job="truba",instance="a"}
        values: 0x9 1x20
    alert_rule_test:
      - { alertname: TrubaScheduleFailing, eval_time: 14m }
      - alertname: TrubaScheduleFailing
        eval_time: 15m
        exp_alerts:
          - exp_labels: { job: truba, severity: warning }
            exp_annotations:
              summary: A schedule of truba cannot fire
              runbook: docs/operations/runbook.md#a-schedule-cannot-fire
  - interval: 1m
    input_series:
      - series: truba_document_peers_lost{job="truba",instance="a"}
        values: 0x9 1x9 0x9
    alert_rule_test:
      - { alertname: TrubaDocumentPeerLost, eval_time: 14m }
      - alertname: TrubaDocumentPeerLost
        eval_time: 15m
        exp_alerts:
          - exp_labels: { job: truba, instance: a, severity: warning }
            exp_annotations:
              summary: a cannot reach a document peer
              runbook: docs/operations/runbook.md#a-document-peer-is-lost
      - { alertname: TrubaDocumentPeerLost, eval_time: 20m }
  - interval: 1m
    input_series:
      - series: truba_document_divergences_total{job="truba",instance="a"}
        values: 0x9 1x20
    alert_rule_test:
      - { alertname: TrubaDocumentDiverged, eval_time: 9m }
      - alertname: TrubaDocumentDiverged
        eval_time: 10m
        exp_alerts:
          - exp_labels: { job: truba, severity: critical }
            exp_annotations:
              summary: A document differs between the nodes of truba
              runbook: docs/operations/runbook.md#a-document-has-diverged
  - interval: 1m
    input_series:
      - series: truba_database_losses_total{job="truba",instance="a"}
        values: 0x9 1x20
    alert_rule_test:
      - { alertname: TrubaDatabaseLostWrites, eval_time: 9m }
      - alertname: TrubaDatabaseLostWrites
        eval_time: 10m
        exp_alerts:
          - exp_labels: { job: truba, severity: critical }
            exp_annotations:
              summary: The database of truba has lost acknowledged writes
              runbook: docs/operations/runbook.md#postgresql-has-lost-writes
  - interval: 1m
    input_series:
      - series: truba_database_inbox_refused{job="truba",instance="a"}
        values: 0x9 1x20
    alert_rule_test:
      - { alertname: TrubaInboxRefused, eval_time: 14m }
      - alertname: TrubaInboxRefused
        eval_time: 15m
        exp_alerts:
          - exp_labels: { job: truba, severity: warning }
            exp_annotations:
              summary: Committed pushes to truba are being refused
              runbook: docs/operations/runbook.md#committed-pushes-do-not-arrive
  - interval: 1m
    input_series:
      - series: truba_database_inbox_oldest_seconds{job="truba",instance="a"}
        values: 1x9 90x20
    alert_rule_test:
      - { alertname: TrubaInboxLate, eval_time: 14m }
      - alertname: TrubaInboxLate
        eval_time: 15m
        exp_alerts:
          - exp_labels: { job: truba, severity: warning }
            exp_annotations:
              summary: Committed pushes to truba wait for more than a minute
              runbook: docs/operations/runbook.md#committed-pushes-do-not-arrive
