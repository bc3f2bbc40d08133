/** What an operator does about each metric. A metric for which nothing can be said is deleted. */

/** The names of metrics without `pileus_`, separated by spaces, and the advice for them. */
type Advice = Readonly<Record<string, string>>;

export const metricAdvice: Readonly<Record<string, Advice>> = {
  Health: {
    'healthy degraded problem': 'Run `pileus status`, which gives each problem its remedy.',
    node_up: 'Start the machine. If it is lost, `pileus status` says how to replace it.',
    node_info: 'Join it to other metrics to name the machine, or follow an upgrade by its version.',
    machine_maintenance: 'Silence the alerts of that machine.',
    member_link_broken: 'Check the routes and firewalls between the two machines.',
    control_plane_up:
      'At 0, see `pileus status` and `pileus logs`. S3, Swift and attached volumes keep working.',
    'failover_armed failover_term':
      'Run `pileus failover status` if no controller is armed, or if the term keeps rising.',
    database_standby_lag_bytes: "If it grows, check that member's disk and network.",
    'clock_offset_seconds clock_confirmed':
      "Correct the machine's time synchronization, and see `pileus clock`.",
    rollback_timestamp_seconds: 'Run `pileus status`, which says whether writes may be lost.',
    awaiting_witnesses: 'Start the other members.',
    certificate_expiry_timestamp_seconds: 'Renew the certificate before that time.',
  },
  Space: {
    'capacity_warning capacity_fill_ratio capacity_full_in_seconds':
      'Add a disk or delete data before the disk is full.',
    capacity_fullest_disk_info: 'Use it to name the disk in an alert.',
    capacity_other_bytes: "Move other programs' files off these disks.",
    'project_bytes project_objects bucket_bytes bucket_objects':
      'Find who uses the space. Every member reports the whole cloud, so aggregate with `max`.',
    'project_quota_bytes bucket_quota_bytes': 'Warn the tenant, or raise the quota, as it fills.',
    'device_total_bytes device_free_bytes device_used_bytes':
      'Add a disk before the free space runs out.',
    device_dead_bytes: 'Subtract it from the used space when you plan capacity.',
    'device_rows device_blobs': 'Size the memory and the index disk by these numbers.',
  },
  Disks: {
    disk_info: 'Use it to find the drive of a device.',
    'disk_condition disk_set_aside': 'Run `pileus disk show DEVICE`, which gives the remedy.',
    'disk_latency_seconds cluster_stragglers_total':
      'If one disk stands out from the others, check or replace that disk.',
    'disk_io_errors_total disk_timeouts_total cluster_device_failures_total':
      "If it rises, check the disk's machine and cable, and run `pileus disk show DEVICE`.",
    disk_smart_passed: 'At 0, replace the disk.',
    'disk_smart_reallocated_sectors disk_smart_pending_sectors disk_smart_media_errors':
      'If it rises, plan to replace the disk.',
    disk_smart_endurance_used_ratio: 'Replace the SSD before the value reaches 1.',
    disk_smart_temperature_celsius: "Improve the cooling if it nears the drive's rating.",
    'cluster_handoffs_total cluster_coded_fallbacks_total':
      'If it rises, start or replace the disks that `pileus status` names.',
    cluster_coded_reads_total: 'If reads are being reconstructed, look for a slow or missing disk.',
  },
  'Stored data and repair': {
    'verify_lost replicator_irreparable':
      'Above 0, run `pileus verify`, and restore what it lists from a backup.',
    verify_unavailable: 'Start the machines and disks that are down, then run `pileus verify`.',
    verify_age_seconds: 'After two weeks, run `pileus verify`.',
    device_quarantined:
      'If it stays above 0, run `pileus status`: repair lacks a replica or space.',
    'replicator_found_bad replicator_healed cluster_repairs_total':
      'If it keeps rising, look for a failing disk with `pileus disk list`.',
    replicator_fragments_missing: 'Start or replace the disks that `pileus status` names.',
    replicator_full_devices: 'Add a disk or delete data.',
    'replicator_refilling_devices replicator_catching_up_devices replicator_moving_partitions':
      'Wait for 0 before you stop another machine.',
    'replicator_lag_seconds replicator_rebuild_lag_seconds':
      'After a day, see in `pileus status --verbose` what repair waits for.',
    replicator_reclaim_lag_seconds:
      'After a week, see in `pileus status --verbose` what garbage collection waits for.',
    'replicator_scrub_completed_timestamp_seconds replicator_scrubbed_bytes':
      'If no scrub ends for 45 days, see in `pileus status --verbose` which one is slow.',
    'replicator_copied_bytes replicator_device_bytes':
      'If the copying slows clients down, set `replicator.copyBytesPerSecond`.',
    replicator_restored_blobs: 'If it rises, nothing is lost, but report it as a bug.',
  },
  'Backups and background jobs': {
    'backup_overdue backup_timestamp_seconds':
      'If a backup is late, correct the cause that `pileus backup status` gives.',
    'backup_problems backup_proven_timestamp_seconds backup_scrubbed_timestamp_seconds':
      'On a problem, or if the time stands still, run `pileus backup status`.',
    'background_work_failing background_work_failing_seconds':
      'Run `pileus status`, which gives the error and its remedy.',
    'background_work_paused background_work_last_end_timestamp_seconds':
      'If a job does not continue, `pileus status --verbose` gives the reason.',
    'background_work_running background_work_progress_ratio background_work_remaining_seconds':
      'Plan maintenance for after the end of a refill or a move.',
    'containers_spreading container_rows_moved_total':
      'If a container is being resharded and no rows move, run `pileus status`.',
  },
  Requests: {
    'proxy_requests_total s3_requests_total':
      'If errors rise, find the requests with `pileus requests`.',
    'proxy_request_seconds proxy_requests_in_flight proxy_bytes_total':
      'If requests are slow, `pileus top` shows who causes the load.',
    'proxy_queued_seconds_total proxy_refused_total':
      'Find the busy project with `pileus top`, and limit it or add machines.',
    'memory_transfers_bytes memory_transfers_limit_bytes memory_transfers_waiting memory_transfers_refused_total memory_workspace_bytes':
      'If transfers wait or are refused, give the machine more memory.',
    'workers worker_cpu_seconds_total':
      'If all workers are busy, raise `cloud.workers` or add a machine.',
    request_log_dropped_total: "If it rises, check the data folder's disk.",
    'api_requests_total api_request_seconds':
      'On errors or slow requests, see `pileus logs`, and check the load of the controller.',
    'operations_active operation_steps_total operation_step_seconds':
      'If operations pile up or steps fail, see `pileus operation list`.',
    's3_notifications_backlog s3_notifications_delivered_total s3_notifications_refused_total':
      'If the backlog grows, restore the receiver before writes are refused.',
    s3_notifications_lost_total: 'Define the target that a rule names, or remove the rule.',
  },
  Volumes: {
    'volume_requests_total volume_bytes_total volume_flushes_total volumes_open worker_volumes':
      'If one machine carries most of the load, connect some clients to another.',
    'volume_cache_bytes volume_cache_hits volume_cache_misses':
      'If the cache is full and most reads miss, raise `gateway.cacheBytes`.',
    'volume_used_bytes volume_stored_bytes volume_snapshot_bytes':
      'To free space, delete old snapshots, and run `fstrim` in the volume.',
    volume_routes_total: 'If takeovers recur, look for a member that keeps failing.',
  },
  'Replication and regions': {
    'replication_pending_objects replication_lag_seconds':
      'If it grows, `pileus status` names the buckets whose replication fails.',
    'region_up region_lag_seconds region_lag_unknown region_resource_lag_seconds':
      'Check the link to the region. The lag is what the loss of this region would cost.',
    'region_pending_objects region_pending_bytes region_sent_bytes_total':
      'If the backlog grows while bytes are sent, the link needs more bandwidth.',
    region_under_replicated: 'Restore or replace the missing region.',
    'region_verified_timestamp_seconds region_rollback_timestamp_seconds':
      'Run `pileus region verify` after a rollback, or if the last comparison is old.',
  },
  Networks: {
    'network_in_sync network_rows_refused network_functions':
      'Run `pileus network status`, which lists what has failed.',
    'network_rows_repaired_total network_daemon_restarts_total':
      'If it keeps rising, check whether another program changes OVN or the firewall.',
  },
};
