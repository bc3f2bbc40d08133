# Alerting rules for Prometheus; see docs/operator/monitoring.md.
#
# Scrape each cloud under a job name of its own. Every member reports some figures of the whole
# cloud, which `without (instance, pod)` turns into one alert. `runbook` is a page of the manual.
groups:
  - name: pileus-health
    rules:
      - alert: PileusUnavailable
        expr: max without (instance, pod) (pileus_healthy == 0 and pileus_degraded == 0)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'Cloud {{ $labels.job }} is not healthy, and requests may fail'
          description: 'Run `pileus status`, which lists each problem with its remedy.'
          runbook: docs/operator/monitoring.md#health

      - alert: PileusMachineDown
        expr: |-
          avg without (instance, pod) (pileus_node_up) <= 0.5
          unless on (job, node) pileus_machine_maintenance
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'Machine {{ $labels.node }} is down'
          description: 'Start it. If it is lost for good, `pileus status` says how to remove or replace it.'
          runbook: docs/operator/runbooks.md#replace-a-machine

      - alert: PileusScrapeFailing
        expr: |-
          (up{job=~".*pileus.*"} == 0
            or (up == 0 and on (job, instance) last_over_time(pileus_node_info[1w])))
          unless on (job, instance)
            (last_over_time(pileus_node_info[1w]) and on (job, node) pileus_machine_maintenance)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'Prometheus cannot scrape {{ $labels.instance }}'
          description: Check that Pileus runs there, and that Prometheus has the metrics token and the CA.
          runbook: docs/operator/monitoring.md#prometheus-and-grafana

      - alert: PileusNoQuorum
        expr: max without (instance, pod) (pileus_problem{kind="quorum"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Some data of cloud {{ $labels.job }} has no quorum'
          description: 'Start the machines and disks that are down. `pileus status` names them.'
          runbook: docs/operator/runbooks.md#two-failures-at-once

      - alert: PileusRestarting
        expr: max without (instance, pod) (pileus_problem{kind="restarts"})
        labels: {severity: critical}
        annotations:
          summary: 'The data plane on {{ $labels.subject }} keeps dying'
          description: '`pileus status` names the signal, the memory limit, and the jobs that were paused for it.'
          runbook: docs/operator/processes.md#when-the-data-plane-ends

      - alert: PileusProblem
        expr: |-
          max without (instance, pod) (pileus_problem{kind!~"quorum|restarts|lost-data|background-work|snapshot-schedule|backup"})
          unless on (job, subject) label_replace(
            pileus_node_up == 0 or pileus_machine_maintenance{node!=""}, "subject", "$1", "node", "(.+)")
          unless on (job, kind) label_replace(
            pileus_node_up == 0 and on (job, node) pileus_machine_maintenance, "kind", "failover", "", "")
          unless on (job, subject) label_replace(
            pileus_disk_condition{condition!="ok"}, "subject", "$1", "device", "(.+)")
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Cloud {{ $labels.job }} has a problem: {{ $labels.kind }} {{ $labels.subject }}'
          description: 'Run `pileus status`, which lists it with its remedy.'
          runbook: docs/operator/monitoring.md#health

      - alert: PileusControlPlaneDown
        expr: pileus_control_plane_up == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'The control plane does not answer on {{ $labels.instance }}'
          description: 'S3, Swift and attached volumes are not affected. See `pileus status` and `pileus logs`.'
          runbook: docs/operator/processes.md#when-the-control-plane-is-down

      - alert: PileusMemberLinkBroken
        expr: pileus_member_link_broken
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'Members {{ $labels.node }} and {{ $labels.peer }} have no direct connection'
          description: Check the cables, switches, routes and firewalls between them, in both directions.
          runbook: docs/operator/failover.md#who-is-alive

      - alert: PileusStandbyLagging
        expr: pileus_database_standby_lag_bytes > 64 * 2^20
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'The database standby on {{ $labels.node }} is {{ $value | humanize1024 }}B behind'
          description: 'Run `pileus failover status`, and check the disk and the network of that member.'
          runbook: docs/operator/failover.md#the-managed-database

      - alert: PileusClockOffset
        expr: max without (instance, pod) (abs(pileus_clock_offset_seconds)) > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The clock of {{ $labels.node }} is off by {{ $value | humanizeDuration }}'
          description: Correct the time synchronization of that machine.
          runbook: docs/operator/clocks.md

      - alert: PileusClockUnconfirmed
        expr: pileus_clock_confirmed == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The time on {{ $labels.instance }} is not confirmed, so deletions by time wait'
          description: 'Correct the clock. If it is right, `pileus status` says how to confirm it.'
          runbook: docs/operator/clocks.md

      - alert: PileusRolledBack
        expr: time() - pileus_rollback_timestamp_seconds < 86400
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} or one of its disks went back to a snapshot'
          description: 'Run `pileus status`, which says whether writes may be lost.'
          runbook: docs/operator/snapshots.md

      - alert: PileusAwaitingWitnesses
        expr: pileus_awaiting_witnesses == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} serves nothing until another member has vouched for it'
          description: Start the other members.
          runbook: docs/operator/snapshots.md#a-member-waits-for-another

      - alert: PileusCertificateExpiring
        expr: |-
          pileus_certificate_expiry_timestamp_seconds{certificate!="public"} - time() < 90 * 86400
          or pileus_certificate_expiry_timestamp_seconds{certificate="public"} - time() < 14 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}'
          description: Renew or replace it.
          runbook: docs/operator/tls.md#lifetimes

  - name: pileus-disks
    rules:
      - alert: PileusDiskFilling
        expr: max without (instance, pod) (pileus_capacity_warning) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'A disk is nearly full, or soon will be. The fullest is{{ with printf "max by (node, device) (pileus_capacity_fullest_disk_info{job=%q})" $labels.job | query }} that of{{ range sortByLabel "device" . }} {{ .Labels.device }}{{ end }} on {{ first . | label "node" }}{{ end }}'
          description: 'Add a disk or delete data. `pileus status` names the largest consumers.'
          runbook: docs/operator/monitoring.md#space

      - alert: PileusDiskUnhealthy
        expr: |-
          pileus_disk_condition{condition!~"ok|refilling|catching-up"}
          unless on (job, node) pileus_machine_maintenance
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Disk {{ $labels.device }} on {{ $labels.node }} is {{ $labels.condition }}'
          description: 'Run `pileus disk show {{ $labels.device }}`, which gives the cause and the remedy.'
          runbook: docs/operator/monitoring.md#disks

      - alert: PileusDiskRepairSlow
        expr: pileus_disk_condition{condition=~"refilling|catching-up"}
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: 'Disk {{ $labels.device }} on {{ $labels.node }} has been {{ $labels.condition }} for a day'
          description: '`pileus status --verbose` shows the progress, and what the repair waits for.'
          runbook: docs/operator/repair.md#order-and-speed

      - alert: PileusDiskErrors
        expr: |-
          increase(pileus_disk_io_errors_total[1h]) > 0
          or increase(pileus_disk_timeouts_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Disk {{ $labels.device }} on {{ $labels.node }} has had I/O errors or timeouts'
          description: 'It may fail soon. Run `pileus disk show {{ $labels.device }}`, and check its cable.'
          runbook: docs/operator/disks.md#hung-failing-and-slow-disks

      - alert: PileusDiskBadSectors
        expr: |-
          delta(pileus_disk_smart_reallocated_sectors[1d]) > 0
          or delta(pileus_disk_smart_pending_sectors[1d]) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Drive {{ $labels.drive }} of disk {{ $labels.device }} on {{ $labels.node }} has new bad sectors'
          description: It may fail soon. Plan to replace it.
          runbook: docs/operator/disks.md#smart

      - alert: PileusDiskFailsSmart
        expr: pileus_disk_smart_passed == 0
        labels: {severity: critical}
        annotations:
          summary: 'Drive {{ $labels.drive }} of disk {{ $labels.device }} on {{ $labels.node }} fails its self-assessment'
          description: Replace the disk.
          runbook: docs/operator/disks.md#replace-a-disk

      - alert: PileusReplicasQuarantined
        expr: pileus_device_quarantined > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Disk {{ $labels.device }} has {{ $value }} corrupt replicas that are not repaired'
          description: 'Run `pileus status`: repair needs the other replicas, and free space.'
          runbook: docs/operator/repair.md

  - name: pileus-data
    rules:
      - alert: PileusDataLost
        expr: |-
          max without (instance, pod) (pileus_problem{kind="lost-data"})
          or on (job) max without (instance, pod) (pileus_verify_lost) > 0
        labels: {severity: critical}
        annotations:
          summary: 'Cloud {{ $labels.job }} has lost stored data, or may have'
          description: 'Run `pileus verify`, which lists it, and restore it from a backup.'
          runbook: docs/operator/repair.md#verify-stored-data

      - alert: PileusDataUnverifiable
        expr: max without (instance, pod) (pileus_verify_unavailable) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} objects or volumes of cloud {{ $labels.job }} could not be verified'
          description: 'Start the machines and disks that are down, then run `pileus verify`.'
          runbook: docs/operator/repair.md#verify-stored-data

      - alert: PileusVerificationOverdue
        expr: max without (instance, pod) (pileus_verify_age_seconds) > 14 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'The data of cloud {{ $labels.job }} was last verified {{ $value | humanizeDuration }} ago'
          description: 'Run `pileus verify`.'
          runbook: docs/operator/repair.md#verify-stored-data

      - alert: PileusScrubOverdue
        expr: time() - max without (instance, pod) (pileus_replicator_scrub_completed_timestamp_seconds > 0) > 45 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'A disk of cloud {{ $labels.job }} was last scrubbed {{ $value | humanizeDuration }} ago'
          description: '`pileus status --verbose` shows which scrub does not finish.'
          runbook: docs/operator/repair.md

      - alert: PileusRepairStalled
        expr: max without (instance, pod) (pileus_replicator_lag_seconds) > 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'The replicas of cloud {{ $labels.job }} were last compared {{ $value | humanizeDuration }} ago'
          description: 'A device is unreachable, or repair is too slow. Run `pileus status --verbose`.'
          runbook: docs/operator/repair.md#order-and-speed

      - alert: PileusGarbageCollectionStalled
        expr: max without (instance, pod) (pileus_replicator_reclaim_lag_seconds) > 7 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'Garbage collection of cloud {{ $labels.job }} last completed {{ $value | humanizeDuration }} ago'
          description: 'It needs every device. `pileus status --verbose` says what it waits for.'
          runbook: docs/operator/repair.md#deleted-data-and-free-space

      - alert: PileusFragmentsMissing
        expr: max without (instance, pod) (pileus_replicator_fragments_missing) > 0
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: 'Erasure-coded objects of cloud {{ $labels.job }} lack {{ $value }} fragments'
          description: 'Start or replace the disks that `pileus status` names.'
          runbook: docs/operator/erasure-coding.md#when-devices-fail

      - alert: PileusErasureCodingFallback
        expr: increase(pileus_cluster_coded_fallbacks_total[15m]) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} stores objects as replicas, for lack of devices'
          description: 'Start or replace the disks that `pileus status` names.'
          runbook: docs/operator/erasure-coding.md#when-devices-fail

      - alert: PileusSnapshotMissed
        expr: max without (instance, pod) (pileus_problem{kind="snapshot-schedule"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'A scheduled snapshot was missed{{ with $labels.subject }}: volume {{ . }}{{ end }}'
          description: '`pileus status` gives the cause, such as a quota. The snapshot is retried.'
          runbook: docs/recipes/volume-schedule.md

      - alert: PileusBackupOverdue
        expr: max without (instance, pod) (pileus_backup_overdue) == 1
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: 'The backup to {{ $labels.target }} is overdue'
          description: 'Run `pileus backup status`, correct the cause, then run `pileus backup run`.'
          runbook: docs/operator/backup.md#schedule-and-retention

      - alert: PileusBackupProblem
        expr: |-
          max without (instance, pod) (pileus_backup_problems - pileus_backup_overdue) > 0
          or on (job) max without (instance, pod) (pileus_problem{kind="backup"} unless on (job) pileus_backup_problems)
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'A backup or restore of cloud {{ $labels.job }} has failed or is damaged{{ with $labels.target }}: {{ . }}{{ end }}'
          description: 'Run `pileus backup status`, which gives the cause.'
          runbook: docs/operator/backup.md#off-site-backups

      - alert: PileusJobFailing
        expr: max without (instance, pod) (pileus_background_work_failing_seconds{work!="data plane"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Background work {{ $labels.work }} on {{ $labels.node }} keeps failing'
          description: '`pileus status` gives the error and the remedy.'
          runbook: docs/operator/monitoring.md#background-jobs

      - alert: PileusJobPaused
        # Tombstones always wait for the next pass of garbage collection.
        expr: max without (instance, pod) (pileus_background_work_paused{work!="tombstone purging"}) == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'Background job {{ $labels.work }} {{ $labels.subject }} on {{ $labels.node }} is paused'
          description: '`pileus status --verbose` gives the reason.'
          runbook: docs/operator/monitoring.md#background-jobs

  - name: pileus-requests
    rules:
      - alert: PileusStorageErrors
        expr: |-
          sum by (job, instance, dialect) (rate(pileus_proxy_requests_total{status=~"5.."}[5m]))
          / sum by (job, instance, dialect) (rate(pileus_proxy_requests_total[5m])) > 0.05
          and sum by (job, instance, dialect) (increase(pileus_proxy_requests_total{status=~"5.."}[5m])) > 10
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value | humanizePercentage }} of the {{ $labels.dialect }} requests to {{ $labels.instance }} fail'
          description: 'Run `pileus status`, and find the requests with `pileus requests`.'
          runbook: docs/operator/requests.md#search-the-log

      - alert: PileusStorageSlow
        expr: histogram_quantile(0.9, sum by (job, instance, dialect, le) (rate(pileus_proxy_request_seconds_bucket{method=~"GET|HEAD"}[5m]))) > 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'A tenth of the {{ $labels.dialect }} reads on {{ $labels.instance }} take over {{ $value | humanizeDuration }}'
          description: '`pileus top` shows who causes the load, and `pileus disk list` a slow disk.'
          runbook: docs/operator/requests.md#watch-the-load

      - alert: PileusRequestsQueued
        expr: rate(pileus_proxy_queued_seconds_total{reason="fair-queuing"}[5m]) > 100
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: 'On average {{ $value | humanize }} requests are queued on {{ $labels.instance }}'
          description: 'Find the busy project with `pileus top`, and limit it or add machines.'
          runbook: docs/operator/quotas.md#rate-limits

      - alert: PileusRequestsRefused
        expr: rate(pileus_proxy_refused_total{reason="concurrency"}[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} refuses requests, because too many are in progress'
          description: 'Find the busy project with `pileus top`, and limit it or add machines.'
          runbook: docs/operator/quotas.md#rate-limits

      - alert: PileusMemoryExhausted
        expr: rate(pileus_memory_transfers_refused_total[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} refuses uploads or downloads for lack of memory'
          description: 'Give it more memory, or find the project with many transfers with `pileus top`.'
          runbook: docs/operator/sizing.md#under-a-memory-limit

      - alert: PileusRequestLogDropping
        expr: increase(pileus_request_log_dropped_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Requests are missing from the request log of {{ $labels.instance }}'
          description: 'The disk of its data folder is full, slow or faulty. See `pileus logs`.'
          runbook: docs/operator/requests.md#size-and-age

      - alert: PileusApiErrors
        expr: |-
          sum by (job, instance, service) (rate(pileus_api_requests_total{status=~"5.."}[5m]))
          / sum by (job, instance, service) (rate(pileus_api_requests_total[5m])) > 0.05
          and sum by (job, instance, service) (increase(pileus_api_requests_total{status=~"5.."}[5m])) > 10
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value | humanizePercentage }} of the requests to the {{ $labels.service }} API on {{ $labels.instance }} fail'
          description: 'See `pileus status` and `pileus logs`.'
          runbook: docs/operator/troubleshooting.md

      - alert: PileusApiSlow
        expr: histogram_quantile(0.9, sum by (job, instance, service, le) (rate(pileus_api_request_seconds_bucket{method="GET", path!~".*/file"}[5m]))) > 5
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'A tenth of the reads of the {{ $labels.service }} API on {{ $labels.instance }} take over {{ $value | humanizeDuration }}'
          description: Check the load of the controller and of its database.
          runbook: docs/operator/troubleshooting.md

      - alert: PileusNotificationBacklog
        expr: max without (instance, pod) (pileus_s3_notifications_backlog) > 1000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} bucket notifications wait for {{ $labels.target }}'
          description: The receiver is down or slow. At the limit of the backlog, writes are refused.
          runbook: docs/operator/bucket-notifications.md#the-backlog

      - alert: PileusNotificationsRefused
        expr: increase(pileus_s3_notifications_refused_total[15m]) > 0
        labels: {severity: critical}
        annotations:
          summary: 'Writes are refused, because the backlog of {{ $labels.target }} is full'
          description: Restore the receiver, or remove the target from the settings.
          runbook: docs/operator/bucket-notifications.md#the-backlog

      - alert: PileusNotificationsLost
        expr: increase(pileus_s3_notifications_lost_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has lost bucket notifications'
          description: A rule may name a target that is not configured. Define the target, or remove the rule.
          runbook: docs/operator/bucket-notifications.md#define-targets

  - name: pileus-regions-and-networks
    rules:
      - alert: PileusRegionLagging
        expr: max without (instance, pod) (pileus_region_lag_seconds) > 900
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Region {{ $labels.region }} is {{ $value | humanizeDuration }} behind'
          description: Check the link to it. A year means that the lag is unknown.
          runbook: docs/operator/regions.md#lag

      - alert: PileusRegionUnderReplicated
        expr: max without (instance, pod) (pileus_region_under_replicated) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} resources of the kind {{ $labels.kind }} have fewer copies than they asked for'
          description: '`pileus status` names them. Restore or replace the missing region.'
          runbook: docs/operator/regions.md#replacing-a-lost-region

      - alert: PileusRegionRolledBack
        expr: time() - max without (instance, pod) (pileus_region_rollback_timestamp_seconds) < 86400
        labels: {severity: warning}
        annotations:
          summary: 'Region {{ $labels.region }} was rolled back'
          description: 'Run `pileus status`, and verify the copies in that region.'
          runbook: docs/operator/regions.md#a-region-that-was-rolled-back

      - alert: PileusNetworkOutOfSync
        expr: |-
          pileus_network_in_sync == 0
          and on (job, instance) max_over_time(pileus_network_in_sync[1w]) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'OVN on {{ $labels.instance }} does not have the current networks'
          description: 'Run `pileus network status`.'
          runbook: docs/operator/host-networking.md#troubleshooting

      - alert: PileusNetworkRowsRefused
        expr: pileus_network_rows_refused > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'OVN on {{ $labels.instance }} has rejected {{ $value }} rows'
          description: '`pileus network status` lists the resources.'
          runbook: docs/operator/host-networking.md#troubleshooting

      - alert: PileusNetworkUnstable
        expr: |-
          increase(pileus_network_daemon_restarts_total[1h]) > 0
          or increase(pileus_network_rows_repaired_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: 'OVN on {{ $labels.instance }} had to be restarted or repaired'
          description: 'Run `pileus network status`, and check whether another program changes OVN.'
          runbook: docs/operator/host-networking.md#troubleshooting
