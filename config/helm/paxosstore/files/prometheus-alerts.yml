# Alert rules for Prometheus. They keep the names and conditions of etcd's own rules, so that your routes, silences and runbooks still work.
#
#   prometheus.yml:  rule_files: [prometheus-alerts.yml]
#
# They cover every job with "etcd" or "paxosstore" in its name.
# docs/operate/monitoring.md shows how to scrape, and docs/reference/metrics.md what each metric means.
# Scrape read replicas in a job whose name ends with "-replicas", so that they do not count toward the majority.
groups:
  - name: paxosstore
    rules:
      - alert: etcdMembersDown
        expr: |
          max by (job) (
              count by (job) (up{job=~".*(etcd|paxosstore).*"} == 0)
            or
              count by (job) (sum by (job, To) (rate(etcd_network_peer_sent_failures_total{job=~".*(etcd|paxosstore).*"}[2m])) > 0.01)
          )
        for: 20m
        labels: { severity: warning }
        annotations:
          summary: Cluster members are down.
          description: '{{ $value }} members of {{ $labels.job }} have been down for 20 minutes. Restart them, or replace them if their machines are lost.'

      - alert: etcdInsufficientMembers
        expr: |
          sum by (job) (up{job=~".*(etcd|paxosstore).*", job!~".*-replicas"}) < (count by (job) (up{job=~".*(etcd|paxosstore).*"}) + 1) / 2
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: The cluster has lost its majority.
          description: 'Only {{ $value }} members of {{ $labels.job }} are up, so all writes fail. Restart enough members to form a majority.'

      - alert: etcdNoLeader
        expr: etcd_server_has_leader{job=~".*(etcd|paxosstore).*"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: A member has no leader.
          description: '{{ $labels.instance }} of {{ $labels.job }} has no leader: it can serve neither writes nor linearizable reads. Check that it reaches a majority of the members.'

      - alert: etcdHighNumberOfLeaderChanges
        expr: max by (job) (increase(etcd_server_leader_changes_seen_total{job=~".*(etcd|paxosstore).*"}[15m])) >= 4
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The leader changes often.
          description: '{{ $value }} leader changes in {{ $labels.job }} in 15 minutes. Check the disks, network and CPU load of the members.'

      - alert: etcdHighNumberOfFailedGRPCRequests
        expr: |
          100 * sum by (job, instance, grpc_service, grpc_method) (rate(grpc_server_handled_total{job=~".*(etcd|paxosstore).*", grpc_code=~"Unknown|FailedPrecondition|ResourceExhausted|Internal|Unavailable|DataLoss|DeadlineExceeded"}[5m]))
            / sum by (job, instance, grpc_service, grpc_method) (rate(grpc_server_handled_total{job=~".*(etcd|paxosstore).*"}[5m]))
            > 1
        for: 10m
        labels: { severity: warning }
        annotations: &failing
          summary: Requests fail.
          description: '{{ $value }} % of the requests for {{ $labels.grpc_method }} fail on {{ $labels.instance }} of {{ $labels.job }}.'

      - alert: etcdHighNumberOfFailedGRPCRequests
        expr: |
          100 * sum by (job, instance, grpc_service, grpc_method) (rate(grpc_server_handled_total{job=~".*(etcd|paxosstore).*", grpc_code=~"Unknown|FailedPrecondition|ResourceExhausted|Internal|Unavailable|DataLoss|DeadlineExceeded"}[5m]))
            / sum by (job, instance, grpc_service, grpc_method) (rate(grpc_server_handled_total{job=~".*(etcd|paxosstore).*"}[5m]))
            > 5
        for: 5m
        labels: { severity: critical }
        annotations: *failing

      - alert: etcdGRPCRequestsSlow
        expr: |
          histogram_quantile(0.99, sum by (job, instance, grpc_service, grpc_method, le) (rate(grpc_server_handling_seconds_bucket{job=~".*(etcd|paxosstore).*", grpc_method!="Defragment", grpc_type="unary"}[5m]))) > 0.15
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: Requests are slow.
          description: 'The 99th percentile latency of {{ $labels.grpc_method }} is {{ $value }} s on {{ $labels.instance }} of {{ $labels.job }}.'

      - alert: etcdMemberCommunicationSlow
        expr: histogram_quantile(0.99, rate(etcd_network_peer_round_trip_time_seconds_bucket{job=~".*(etcd|paxosstore).*"}[5m])) > 0.15
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The network between two members is slow.
          description: 'The 99th percentile round-trip time from {{ $labels.instance }} of {{ $labels.job }} to member {{ $labels.To }} is {{ $value }} s.'

      - alert: etcdHighNumberOfFailedProposals
        expr: rate(etcd_server_proposals_failed_total{job=~".*(etcd|paxosstore).*"}[15m]) > 5
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Writes fail.
          description: '{{ $value }} writes per second fail on {{ $labels.instance }} of {{ $labels.job }}. Check that a majority runs and that there is a leader.'

      - alert: etcdHighFsyncDurations
        expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{job=~".*(etcd|paxosstore).*"}[5m])) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations: &disk
          summary: The disk is slow.
          description: 'The 99th percentile commit latency is {{ $value }} s on {{ $labels.instance }} of {{ $labels.job }}. Give the data directory a faster or dedicated disk.'

      - alert: etcdHighFsyncDurations
        expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{job=~".*(etcd|paxosstore).*"}[5m])) > 1
        for: 10m
        labels: { severity: critical }
        annotations: *disk

      - alert: etcdHighCommitDurations
        expr: histogram_quantile(0.99, rate(etcd_disk_backend_commit_duration_seconds_bucket{job=~".*(etcd|paxosstore).*"}[5m])) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations: *disk

      - alert: etcdDatabaseQuotaLowSpace
        expr: |
          100 * last_over_time(etcd_mvcc_db_total_size_in_bytes{job=~".*(etcd|paxosstore).*"}[5m])
            / last_over_time(etcd_server_quota_backend_bytes{job=~".*(etcd|paxosstore).*"}[5m])
            > 95
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: The quota is nearly used up.
          description: 'The data takes {{ $value }} % of the quota on {{ $labels.instance }} of {{ $labels.job }}; at 100 % writes are refused. Compact the history, delete keys or raise the quota.'

      - alert: etcdExcessiveDatabaseGrowth
        expr: |
          predict_linear(etcd_mvcc_db_total_size_in_bytes{job=~".*(etcd|paxosstore).*"}[4h], 4 * 3600) > etcd_server_quota_backend_bytes{job=~".*(etcd|paxosstore).*"}
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The quota will be used up within four hours.
          description: 'At the current growth rate, {{ $labels.instance }} of {{ $labels.job }} will reject writes within four hours. Check which clients write the most, and whether the history is compacted.'

      - alert: paxosstorePrefixQuotaLowSpace
        expr: |
          max by (job, quota, resource) (
            100 * paxosstore_prefix_used_bytes / paxosstore_prefix_quota_bytes
          ) > 80
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: An application has nearly used up its quota.
          description: 'The prefix in row {{ $labels.quota }} of paxosctl quota list takes {{ $value }} % of its {{ $labels.resource }} quota in {{ $labels.job }}; at 100 % its writes are refused. Run paxosctl quota set, or delete keys that are no longer used.'

      # The checks flush and backup have rules of their own, and the findings of access may be intended.
      - alert: paxosstoreProblem
        expr: max by (job, check) (paxosstore_problems{check!~"flush|backup|access"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The cluster has a problem.
          description: 'The check {{ $labels.check }} has failed in {{ $labels.job }} for 15 minutes. "paxosctl doctor" names the member and the cause.'

      - alert: paxosstoreBackupTooOld
        expr: paxosstore_backup_age_seconds > 2 * paxosstore_backup_interval_seconds
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Scheduled backups are overdue.
          description: '{{ $labels.instance }} of {{ $labels.job }} has made no verified backup for {{ $value | humanizeDuration }}. Search its log for "a scheduled backup failed".'
