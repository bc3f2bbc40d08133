# Every setting, metric (without `pileus_`), command and option of releases 196d9d5, 9fb59517,
# 88e80482, 8df1d06c and d0dab476. Names are added at a release and never removed.
settings:
  cloud: [clockGapMaxMs, clockSkewMaxMs, configFolder, controlPlaneStallMs, dashboardIdleMs,
    devices, drainAfterMs, installPackages, logLevel, memberDiscovery, memberTimeoutMs,
    nativeChecksums, partPower, peerSecretFile, peers, processes, replicas, waveMovesMax,
    witnessWaitMs, workerCycleMs, workerIdleMs, workers]
  storage: [blobCacheMax, cachedBodyBytesMax, checkpointBytes, compactBelowFraction,
    compactionRestRatio, directBytesMin, directLog, diskCallsMax, diskHungMs, diskSlowMs,
    freeSlotBytesMax, freeSlotsMax, gatherBytes, groupBytesMax, indexBatchEntries, indexCacheBytes,
    indexFolder, indexTablesMax, indexWriteBufferBytes, logAheadBytes, logFileBytes,
    openBlobFilesMax, ownFileBytesMin, readBufferBytes, readCacheFraction, reserveBytes,
    rowCacheBytes, scanPauseMsMax, scansMax, smartIntervalMs, upkeepIdleMs, waitingBytesMax,
    waitingMax]
  cluster: [asideMs, asideMsMax, blobLagBytesMax, blobLagTotalBytesMax, blobTimeoutMs, failuresMax,
    hedgeCeilingMs, hedgeFloorMs, inFlightBytesMax, inFlightMax, probesMax, readAttemptsMax,
    repairsInFlightMax, repairsWaitingMax, rowTimeoutMs, stragglerWaitMs, suspendMs, suspendMsMax,
    totalsScanRowsMax, updateAttemptsMax, updatesWaitingMax, writeAttemptsMax]
  wire: [batchBytesMax, blobWindowBytes, blobWritersMax, callTimeoutMs, connectionsMax,
    flowWindowBytes, handshakeMs, heartbeatMs, inFlightMax, keepaliveMs, pendingBytesMax,
    receiveBufferBytes, reconnectMs, reconnectMsMax, transport]
  replicator: [callTimeoutMs, copiesInFlightMax, copyBytesPerSecond, enabled, irreparableMax,
    orphanGraceMs, orphanKeepMs, passEveryMs, reclaim, reclaimCandidatesMax, reclaimEveryMs,
    reclaimPassTargetMs, reclaimRestRatio, reclaimShareMax, refillRestRatio, restRatio, scrubBytes,
    scrubEveryMs, scrubPassRestRatio, scrubRestRatio, settleMs, tombstoneAgeMs, tombstoneSettleMs]
  proxy: [authCacheMax, authCacheMs, blobBytesMax, blobDeleteDelayMs, blobDeletesMax,
    bodyBufferBytes, bodyDurationMsMax, bodyIdleMs, classPolicies, closeMs, containerCacheMax,
    containerCacheMs, erasurePolicies, frontThreads, frontThreadsKept, headerBytesMax,
    headerCountMax, headersTimeoutMs, httpWorkers, httpWorkersMin, inlineBytesMax, keepAliveMs,
    objectBytesMax, partBytesMin, requestsInFlightMax, sendIdleMs, shardRequestsPerSecondMax,
    shardRowsMax, slowRequestMs, spareBodyBytes, tokenLifeSeconds, usageInFlightMax]
  s3: [baseDomains, clockSkewMaxS, corsOrigins, defaultChecksum, deletesInFlightMax,
    documentBytesMax, followsMinio, lifecycleDayS, lifecycleRestS, notificationTargets,
    notificationsMax, openIdProviders, region, signingKeysMax, staleUploadMs, storageClasses,
    websiteDomains]
  swift: [accountManagement, accountRateMax, cnameDepthMax, cnameLookups, containerRates,
    containersPerAccountMax, corsAllowOrigin, corsExposeHeaders, corsStrict, crossDomainPolicy,
    digests, encryption, etagsQuoted, expireIntervalMs, extractContainersMax, extractFailuresMax,
    extractFilesMax, infoAdminKey, listingRates, nameBytesMax, nameForbiddenChars,
    nameForbiddenPattern, namesInAcls, operatorRoles, pipeline, policies, projectsInAcls,
    rateBlocked, rateBufferSeconds, rateExempt, rateSleepMaxMs, readOnly, readOnlyDeletes,
    readerRoles, reapIntervalMs, remapPathRoot, resellerPrefixes, resellerRoles, serviceRoles,
    staticWebUrlBase, storageDomains, symlinkHopsMax, syncCluster, syncIntervalMs, syncRealms,
    systemReaderRoles, tempUrlIncomingAllow, tempUrlIncomingRemove, tempUrlMethods,
    tempUrlOutgoingAllow, tempUrlOutgoingRemove]
  gateway: [bootLearnMs, bootSetBytes, cacheBytes, checkpointSegments, closeTimeoutMs,
    compressReclaimed, connectionsMax, convertMemoryBytesMax, convertTimeoutMs, handshakeTimeoutMs,
    handshakesMax, idleCloseMs, idleSealMs, importBytesMax, instantMs, iscsiPort, leaseMs,
    listExports, logFileBytes, logFilesMax, nbdTls, openExports, openVolumesMax, readAheadBytes,
    reclaimDeadShare, reclaimLiveShare, reclaimRestRatio, requestBytesInFlightMax,
    requestsInFlightMax, retryMsMax, segmentBuffersIdleMs, segmentBuffersKept, segmentBuffersMax,
    segmentBytes, snapshotsMax, storeReadsMax, takeoverMs, uploadRestRatio, volumeSegmentsMax,
    writeBackMs, writeThrough]
  state: [busyTimeoutMs, connectionsMax, transactionRetriesMax, transactionTimeoutMs, url,
    waitingMax]
  operations: [activeMax, callsActiveMax, callsInFlightMax, importsInFlightMax, inFlightMax,
    keepDays, leaseMs, pollMs, redisUrl, retryMs, retryMsMax]
  api: [acmeContact, acmeDirectory, acmeNames, acmePort, acmeTrustFile, certificateFile,
    corsOrigins, dashboard, dashboardPort, keyFile, proxyHeader, publicCaFile, publicDashboardUrl,
    publicHost, publicS3Url, publicSwiftUrl, publicUrl, requestsBurstMax, requestsPerSecondMax,
    s3Port, tls, trustedProxies]
  journal: [auditFlushMs, auditKeepDays, auditWaitingMax, eventsKeepDays]
  identity: [allowExpiredS, contextsMax, federationAudience, followMs, inactiveDaysMax, limitModel,
    listMax, lockoutDurationS, lockoutFailuresMax, passwordChangeOnFirstUse, passwordCostLog2,
    passwordExpiresDays, passwordMinimumAgeDays, passwordRegex, passwordRegexDescription,
    passwordsInFlightMax, passwordsUniqueLast, passwordsWaitingMax, projectDepthMax,
    receiptLifetimeS, redelegationsMax, tokenKeyLifetimeS, tokenLifetimeS, totpWindowsBefore,
    verifiedTokensMax]
  image: [containerBytesMax, convertBytesMax, convertMemoryBytesMax, convertTimeoutMs, decompress,
    formatMatch, guest, imageBytesMax, injectExemptRoles, injectProperties, limitDefault, limitMax,
    membersMax, projectBytesMax, projectImagesMax, projectStagedBytesMax, projectUploadsMax,
    propertiesMax, registries, sweepMs, tagsMax, taskLifetimeS, transferLeaseMs, uploadIdleMs,
    virtualBytesMax, volumes, webDownloadHosts, webDownloadPorts, webDownloadTimeoutMs]
  volume: [backupContainer, backupGigabytesPerProject, backupsPerProject, defaultType,
    gigabytesPerProject, groupsPerProject, iscsiByInitiator, iscsiExportsPerProject, messageDays,
    mirrorIntervalMs, mirrorVerifyDays, pageMax, restorableMs, retiredQuotaMultiple,
    snapshotsPerProject, volumeGigabytesMax, volumesPerProject, zone]
  secret: [consumersPerProject, containersPerProject, limitDefault, limitMax, membersMax,
    metadataMax, ordersPerProject, payloadBytesMax, secretsPerProject, usersMax]
  compute: [accelerator, consoleLogMib, consoleTokenMs, consolesMax, containerStallMs,
    coresPerProject, cpuMode, cpuModelExtraFlags, cpuModels, cpuRatio, createMax, drivers,
    esxDatastore, esxPasswordFile, esxPortGroups, hosts, hypervisor, imageDiskGibMax,
    instancesPerProject, keypairsPerUser, libvirtUri, memberContainers, memoryPercent,
    metadataItems, pageMax, qemuProgram, ramMibPerProject, reclaimAfterMs, reservedMemoryMib,
    restorableMs, retiredQuotaMultiple, serverGroupMembers, serverGroupsPerProject, silentMs,
    stopGraceMs, zone]
  network: [backend, balancerMemoryMib, bulkMax, datapath, dhcpLeaseS, dnsDomain, dnsServers,
    endpointGroupsMax, externalNetwork, externalRange, firewallGroupsMax, firewallPoliciesMax,
    firewallRulesMax, floatingIpsMax, guestPorts, ikePoliciesMax, ipsecPoliciesMax, limitMax, mtu,
    networksMax, physicalNetworks, portsMax, rbacPoliciesMax, reconcileMs, remoteUsersMax,
    routersMax, securityGroupRulesMax, securityGroupsMax, siteConnectionsMax, subnetPoolsMax,
    subnetsMax, tapFlowsMax, tapServicesMax, tenantNetworkType, trunksMax, tunnelCard, tunnelIdsMax,
    tunnelNic, tunnelPort, tunnelRange, vlanRanges, vpnServicesMax]
  orchestration: [configsPerProject, deletedKeepDays, deploymentsPerProject, depthMax,
    eventsPerStack, requestBytesMax, requestProcessorMs, requestValuesMax, resourcesPerStack,
    restorableMs, stacksPerProject, templateHosts, timeoutMins]
  metering: [limitMax, metricsPerAnswerMax, metricsPerProject, pointsMax, remoteWriteToken,
    remoteWriteUrl, remoteWriteWaitingMax, requestBytesMax, requestProcessorMs, requestValuesMax,
    sweepSeconds]
  alarm: [actionHosts, alarmsPerProject, delayMs, historyDays, limitMax]
  control: [failover]
  balancer: [balancersPerProject]
  baremetal: [callbackTimeoutS, syncSeconds]
metrics: [api_request_seconds, api_requests_total, awaiting_witnesses, background_work_failing,
    background_work_failing_seconds, certificate_expiry_timestamp_seconds, clock_confirmed,
    clock_offset_seconds, cluster_coded_fallbacks_total, cluster_coded_reads_total,
    cluster_contended_total, cluster_device_failures_total, cluster_handoffs_total,
    cluster_repairs_total, cluster_scans_total, cluster_stragglers_total,
    container_rows_moved_total, containers_spreading, control_plane_up, database_standby_lag_bytes,
    device_blobs, device_dead_bytes, device_free_bytes, device_quarantined, device_rows,
    device_total_bytes, device_used_bytes, failover_armed, failover_term, machine_maintenance,
    member_link_broken, network_daemon_restarts_total, network_functions, network_in_sync,
    network_rows_mended_total, network_rows_refused, network_rows_repaired_total,
    operation_step_seconds, operation_steps_total, operations_active, proxy_bytes_total,
    proxy_request_seconds, proxy_requests_in_flight, proxy_requests_total, region_lag_seconds,
    region_lag_unknown, region_pending_bytes, region_pending_objects, region_resource_lag_seconds,
    region_rollback_timestamp_seconds, region_sent_bytes_total, region_under_replicated, region_up,
    region_verified_timestamp_seconds, replication_lag_seconds, replication_pending_objects,
    replicator_catching_up_devices, replicator_copied_blobs, replicator_copied_bytes,
    replicator_copied_rows, replicator_device_bytes, replicator_forgotten_rows,
    replicator_found_bad, replicator_fragments_lacking, replicator_fragments_missing,
    replicator_fragments_rebuilt, replicator_freed_blobs, replicator_freed_bytes,
    replicator_full_devices, replicator_handed_back, replicator_healed, replicator_irreparable,
    replicator_lag_seconds, replicator_moved_bytes, replicator_moving_partitions,
    replicator_partitions, replicator_partitions_compared, replicator_rebuild_lag_seconds,
    replicator_reclaim_condemned, replicator_reclaim_due, replicator_reclaim_lag_seconds,
    replicator_reclaim_suspects, replicator_refilling_devices, replicator_restored_blobs,
    replicator_scrub_completed_timestamp_seconds, replicator_scrubbed_bytes,
    rollback_timestamp_seconds, s3_notifications_backlog, s3_notifications_delivered_total,
    s3_notifications_lost_total, s3_notifications_refused_total, s3_requests_total,
    verify_age_seconds, verify_lost, verify_unavailable, volume_bytes_total, volume_cache_bytes,
    volume_cache_hits, volume_cache_misses, volume_flushes_total, volume_moves_total,
    volume_requests_total, volume_routes_total, volume_snapshot_bytes, volume_stored_bytes,
    volume_used_bytes, volumes_open, worker_cpu_seconds_total, worker_volumes, workers]
commands:
  up: [--data, --device, --foreground, --host, --json, --master-key, --only, --port, --port-base,
    --region, --replicas, --summary]
  down: [--all, --data, --timeout]
  status: [--all, --data, --json, --verbose, -v]
  doctor: [--bundle, --data, --json]
  demo: [--keep, --only, --port-base]
  test: [--all, --base, --changed, --kind, --list, --minutes, --name, --release, --rest,
    --seed, --skip-packages, --thorough]
  bench: []
  sim: [--days, --events, --jobs, --keep-going, --minutes, --only, --profile, --ring, --seed,
    --seeds, --shrink-minutes, --without, --workers]
  run: [--config]
  prepare: [--host, --nodes, --port-base, --region, --replicas]
  ring: []
  ring plan: [--data, --drain, --json, --rate, --remove, --replicas, --weight]
  ring apply: [--data, --drain, --json, --rate, --remove, --replicas, --wait, --weight]
  ring add-device: [--data, --region, --zone]
  ring status: [--data, --json]
  ring pause: [--data, --json]
  ring resume: [--data, --json]
  ring undo: [--data, --json]
  ring build: []
  ring show: []
  cluster: []
  cluster up: [--devices, --disk-mib, --json, --members, --nodes, --only, --part-power, --regions,
    --replicas, --round-trip-ms, --settings, --zones]
  cluster start: []
  cluster stop: []
  cluster kill: []
  cluster restart: []
  cluster down: []
  node: []
  node add: [--data, --region, --zone]
  node list: [--data, --json]
  node remove: [--data]
  node may-stop: [--data]
  invite: [--data, --host, --json, --machines]
  join: [--data, --device, --host, --json, --name, --no-wait, --port, --port-base, --region, --zone]
  address: []
  address set: [--data, --external, --json, --name]
  address show: [--data, --json]
  address unset: [--data]
  maintenance: []
  maintenance start: [--data, --json, --leave-servers, --reason, --timeout]
  maintenance end: [--data]
  upgrade: [--abort, --allow-downtime, --data, --json, --timeout]
  restart: [--abort, --allow-downtime, --data, --json, --timeout]
  region: []
  region invite: [--address, --data, --json, --name]
  region join: [--address, --data, --json, --name]
  region list: [--data, --json]
  region status: [--data, --json]
  region wait: [--data, --json, --timeout]
  region set: [--address, --bandwidth, --data, --force, --identity-home, --json]
  region remove: [--data, --json, --lost]
  policy: []
  policy add: [--data, --json, --regions]
  policy list: [--data, --json]
  policy remove: [--data, --json]
  policy apply: [--data, --json]
  policy show: [--data, --json]
  conflict: []
  conflict list: [--data, --json, --prefix]
  conflict restore: [--as, --data, --id, --json]
  user: []
  user create: [--bucket, --data, --json, --name, --password, --password-stdin, --project,
    --read-only, --role, --s3]
  user list: [--data, --json]
  user password: [--data]
  container: []
  container import: []
  container import status: [--data, --json, --wait]
  container import limit: [--data, --json]
  container import finish: [--data, --json, --wait]
  container import cancel: [--data, --json]
  container import start: [--again, --bandwidth, --data, --follow, --from, --json, --wait]
  container show: [--data, --json]
  container split: [--data, --json, --shards, --wait]
  container merge: [--data, --json, --shards, --wait]
  key: []
  key show: [--data, --json]
  key rotate: [--data, --json]
  volume: []
  volume create: [--data, --durability, --encrypt, --export, --from, --json, --name, --retention,
    --size]
  volume list: [--all, --data, --json, --project]
  volume show: [--data, --json]
  volume delete: [--cascade, --data, --project]
  volume snapshot: [--data, --json, --name]
  volume snapshots: [--all, --data, --json]
  volume snapshot-delete: [--data]
  volume clone: [--data, --json, --size, --snapshot]
  volume branch: [--at, --data, --json]
  volume revert: [--at, --data, --json, --snapshot]
  volume extend: [--data, --json, --reconnect]
  volume set: [--bandwidth, --burst, --data, --durability, --iops, --json, --name, --retention,
    --unlimited]
  volume attach: [--data, --id, --json, --read-only]
  volume export: [--data, --id, --iscsi, --json, --read-only, --snippet, --tls]
  volume attachments: [--data, --json]
  volume detach: [--data, --force]
  volume backup: [--container, --data, --full, --json, --to]
  volume restore: [--container, --data, --from, --json]
  image: []
  image list: [--data, --json]
  image create: [--data, --format, --json, --name, --public]
  network: []
  network status: [--data, --json]
  stack: []
  stack plan: [--data, --environment, --json, --parameter, --template, -e, -t]
  stack explain: [--data, --json]
  stack replay: [--data, --days, --environment, --json, --parameter, --template, -e, -t]
  host: []
  host add: [--data, --folder]
  host list: [--data, --json]
  host remove: [--data]
  operation: []
  operation list: [--data, --json, --limit, --resource, --state, --workflow]
  operation show: [--data, --json]
  operation cancel: [--data]
  operations: []
  operations list: [--data, --json, --limit, --resource, --state, --workflow]
  operations show: [--data, --json]
  operations cancel: [--data]
  events: [--after, --data, --follow, --json, --limit, --type]
  audit: [--action, --data, --failed, --json, --limit, --project, --resource, --service, --since,
    --user]
  failover: []
  failover status: [--data, --json]
  failover switchover: [--data, --json, --to]
  failover install: []
  recover: [--accept-loss, --data, --json]
  backup: [--data]
  restore: [--data, --empty-disks]
  recovery: []
  recovery list: [--data, --json]
  recovery release: [--all, --data, --json]
  recovery cancel: [--all, --data, --json]
  recovery repair: [--data, --json]
  recovery adopt: [--data, --json, --project]
  recovery delete: [--data, --json, --missing]
  recovery finish: [--data, --force, --json]
  settings: []
  settings show: [--data, --json]
  settings reference: []
  completion: []
  bucket list: [--data, --json, --prefix, --project]
  bucket create: [--cors, --data, --encryption, --erasure, --expire-days, --expire-versions-days,
    --json, --objects, --project, --public, --quota, --versioning, --website]
  bucket show: [--data, --json, --project]
  bucket quota: [--data, --json, --objects, --project]
  bucket public: [--data, --json, --list, --project]
  bucket grant: [--data, --json, --project, --read-only]
  bucket revoke: [--data, --json, --project]
  bucket delete: [--data, --json, --project]
  bucket import status: [--data, --json, --project, --wait]
  bucket import limit: [--data, --json, --project]
  bucket import finish: [--data, --json, --project, --wait]
  bucket import cancel: [--data, --json, --project]
  bucket import start: [--again, --bandwidth, --data, --follow, --from, --json, --project, --wait]
  bucket split: [--data, --json, --project, --shards, --wait]
  bucket merge: [--data, --json, --project, --shards, --wait]
  user show: [--data, --json]
  user key create: [--data, --expires, --json, --name, --project]
  user key list: [--data, --json]
  user key delete: [--data, --json]
  user role: [--data, --json, --project]
  user disable: [--data, --json]
  user enable: [--data, --json]
  user delete: [--data, --json]
  user rotate-admin: [--data, --json]
  quota list: [--data, --json]
  quota show: [--data, --json]
  quota set: [--cores, --data, --json, --limit, --object-bytes, --objects, --servers,
    --volume-bytes, --volumes]
  disk list: [--data, --json]
  disk show: [--data, --json]
  disk replace: [--allow-shared, --data, --force, --json, --wait]
  disk stop: [--data, --force, --json]
  disk start: [--data, --json]
  disk accept-loss: [--data, --json, --yes]
  backup create: [--data]
  backup restore: [--data, --empty-disks]
  backup review list: [--data, --json]
  backup review release: [--all, --data, --json]
  backup review cancel: [--all, --data, --json]
  backup review repair: [--data, --json]
  backup review adopt: [--data, --json, --project]
  backup review delete: [--data, --json, --missing]
  backup review finish: [--data, --force, --json]
  master-key show: [--data, --json]
  master-key rotate: [--data, --json]
  logs: [--component, --data, --device, --follow, --grep, --json, --level, --lines, --since,
    --until, -f, -n]
  version: [--data, --json]
  server: [--address, --anonymous, --certs-dir, --compat, --config-dir, --console-address, --ftp,
    --json, --no-compat, --quiet, --sftp, -S]
  node find: [--data, --json, --port-base]
  node trust: [--data, --json]
  region verify: [--bucket, --data, --json, --volume]
  region protect: [--data, --json, --list, --replace, --without]
  ca show: [--data, --json]
  ca rotate: [--data, --hold-before, --json, --without]
  ca issue: [--data, --json]
  ca rotate-metrics-token: [--data, --json]
  clock confirm: [--data, --json]
  clock show: [--data, --json]
  testbed up: [--devices, --disk-mib, --json, --members, --nodes, --only, --part-power, --regions,
    --replicas, --round-trip-ms, --settings, --zones]
  testbed start: []
  testbed stop: []
  testbed kill: []
  testbed restart: []
  testbed pause: [--json]
  testbed isolate: [--clients, --json]
  testbed cut: [--json, --one-way]
  testbed delay: [--json, --one-way]
  testbed clock: [--ahead, --at-boot, --behind, --json]
  testbed snapshot: [--json]
  testbed rollback: [--json]
  testbed faults: [--json]
  testbed heal: [--json]
  testbed storm: [--faults, --json, --minutes, --seed]
  testbed check: [--json]
  testbed down: []
  help: [--all]
  cluster pause: [--json]
  cluster isolate: [--clients, --json]
  cluster cut: [--json, --one-way]
  cluster delay: [--json, --one-way]
  cluster clock: [--ahead, --at-boot, --behind, --json]
  cluster snapshot: [--json]
  cluster rollback: [--json]
  cluster faults: [--json]
  cluster heal: [--json]
  cluster storm: [--faults, --json, --minutes, --seed]
  cluster check: [--json]
  bucket set: [--cors, --data, --encryption, --expire-days, --expire-versions-days, --json,
    --project, --versioning, --website]
  bucket du: [--data, --json, --project, --top]
  bucket undelete: [--data, --json, --project, --since, --yes]
  bucket restore: [--at, --cancel, --data, --json, --project, --yes]
  bucket access: [--action, --as, --data, --from, --http, --json, --project, --request, --swift]
  disk add: [--data, --json, --wait]
  disk remove: [--data, --force, --json, --wait]
  verify: [--assume-lost, --data, --deep, --json, --project]
  master-key export: [--data, --json]
  migrate status: [--data, --json, --wait]
  migrate finish: [--data, --json, --wait]
  migrate cancel: [--data, --json]
  migrate start: [--bandwidth, --ca-file, --data, --follow, --json, --wait]
  tls on: [--acme, --acme-directory, --bucket-domain, --certificate, --data, --json, --key, --name,
    --website-domain]
  tls off: [--data, --json]
  settings set: [--data, --json]
  settings unset: [--data, --json]
  key export: [--data, --json]
# The commands that take arguments, by their form: `<>` is required and `[]` optional.
arguments:
  '<>': [prepare, ring show, cluster up, cluster restart, cluster down, node add, node remove,
    node may-stop, join, user password, volume show, volume delete, volume snapshot,
    volume snapshots, volume revert, volume set, volume attach, volume attachments, volume backup,
    image create, stack plan, stack explain, host add, host remove, operation show,
    operation cancel, backup, restore, completion, address set, maintenance start, maintenance end,
    region join, region set, region remove, policy add, policy remove, volume export, bucket create,
    bucket show, bucket delete, bucket import finish, bucket import cancel, bucket import start,
    bucket split, bucket merge, user show, user key create, user key list, user disable,
    user enable, user delete, quota show, quota set, disk show, disk stop, disk start,
    backup create, backup restore, node find, node trust, testbed up, testbed restart,
    testbed faults, testbed storm, testbed check, testbed down, cluster faults, cluster storm,
    cluster check, bucket set, migrate start, settings unset]
  '<> <>': [cluster start, cluster stop, container show, container split, container merge,
    volume snapshot-delete, volume clone, volume branch, volume extend, volume detach,
    volume restore, stack replay, cluster kill, policy show, conflict list, container import finish,
    container import cancel, container import start, bucket public, bucket grant, bucket revoke,
    bucket import limit, user key delete, user role, ca issue, testbed start, testbed stop,
    testbed kill, testbed pause, testbed isolate, testbed clock, testbed snapshot, testbed rollback,
    cluster pause, cluster isolate, cluster clock, cluster snapshot, cluster rollback, settings set]
  '<> <> <>': [policy apply, conflict restore, container import limit, testbed cut, testbed delay,
    cluster cut, cluster delay]
  '<> <> []': [ring build]
  '<…>': [run, recovery adopt, disk accept-loss, backup review adopt, disk add, disk remove]
  '[]': [ring add-device, key show, key rotate, upgrade, region wait, bucket import status,
    master-key show, master-key rotate, logs, region verify, verify]
  '[] []': [container import status, bucket access]
  '[…]': [test, bench, recovery release, recovery cancel, recovery delete, backup review release,
    backup review cancel, backup review delete, server, help]
  '<> []': [bucket quota, disk replace, testbed heal, cluster heal, bucket du, bucket undelete,
    bucket restore]
