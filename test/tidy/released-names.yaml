# Every setting and metric (without `pileus_`) of releases 196d9d5 and 9fb59517. Names are added at a release and never removed.
settings:
  cloud: [dashboardIdleMs, devices, logLevel, partPower, replicas, waveMovesMax]
  storage: [blobCacheMax, cachedBodyBytesMax, checkpointBytes, compactBelowFraction, compactionRestRatio, directBytesMin, diskCallsMax,
    freeSlotBytesMax, freeSlotsMax, gatherBytes, groupBytesMax, indexBatchEntries, indexCacheBytes, indexWriteBufferBytes, logAheadBytes,
    logFileBytes, openBlobFilesMax, ownFileBytesMin, readBufferBytes, reserveBytes, rowCacheBytes, scansMax, upkeepIdleMs, waitingBytesMax,
    waitingMax]
  cluster: [asideMs, asideMsMax, blobLagBytesMax, blobTimeoutMs, failuresMax, hedgeCeilingMs, hedgeFloorMs, inFlightBytesMax, inFlightMax, probesMax,
    readAttemptsMax, repairsInFlightMax, repairsWaitingMax, rowTimeoutMs, totalsScanRowsMax, updateAttemptsMax, updatesWaitingMax,
    writeAttemptsMax]
  wire: [batchBytesMax, blobWindowBytes, blobWritersMax, callTimeoutMs, connectionsMax, flowWindowBytes, handshakeMs, inFlightMax, keepaliveMs,
    pendingBytesMax, receiveBufferBytes, reconnectMs, reconnectMsMax, transport]
  replicator: [callTimeoutMs, copiesInFlightMax, copyBytesPerSecond, enabled, irreparableMax, orphanGraceMs, passEveryMs, reclaim, reclaimCandidatesMax,
    reclaimEveryMs, reclaimRestRatio, reclaimShareMax, refillRestRatio, restRatio, scrubBytes, scrubEveryMs, scrubPassRestRatio, scrubRestRatio,
    settleMs, tombstoneAgeMs, tombstoneSettleMs]
  proxy: [authCacheMax, authCacheMs, blobBytesMax, blobDeleteDelayMs, blobDeletesMax, bodyBufferBytes, bodyDurationMsMax, bodyIdleMs, classPolicies,
    closeMs, containerCacheMax, containerCacheMs, erasurePolicies, frontThreads, frontThreadsKept, headerBytesMax, headerCountMax,
    headersTimeoutMs, inlineBytesMax, keepAliveMs, objectBytesMax, partBytesMin, requestsInFlightMax, sendIdleMs, shardRowsMax, slowRequestMs,
    spareBodyBytes, tokenLifeSeconds, usageInFlightMax]
  s3: [baseDomains, clockSkewMaxS, defaultChecksum, deletesInFlightMax, documentBytesMax, lifecycleDayS, lifecycleRestS, notificationTargets,
    notificationsMax, region, signingKeysMax, storageClasses, websiteDomains]
  swift: [accountManagement, accountRateMax, cnameDepthMax, cnameLookups, containerRates, containersPerAccountMax, corsAllowOrigin, corsExposeHeaders,
    corsStrict, crossDomainPolicy, digests, encryption, etagsQuoted, expireIntervalMs, extractContainersMax, extractFailuresMax,
    extractFilesMax, infoAdminKey, listingRates, nameBytesMax, nameForbiddenChars, nameForbiddenPattern, namesInAcls, operatorRoles, pipeline,
    policies, projectsInAcls, rateBlocked, rateBufferSeconds, rateExempt, rateSleepMaxMs, readOnly, readOnlyDeletes, readerRoles,
    reapIntervalMs, remapPathRoot, resellerPrefixes, resellerRoles, serviceRoles, staticWebUrlBase, storageDomains, symlinkHopsMax, syncCluster,
    syncIntervalMs, syncRealms, systemReaderRoles, tempUrlIncomingAllow, tempUrlIncomingRemove, tempUrlMethods, tempUrlOutgoingAllow,
    tempUrlOutgoingRemove]
  gateway: [bootLearnMs, bootSetBytes, cacheBytes, checkpointSegments, closeTimeoutMs, compressReclaimed, connectionsMax, convertMemoryBytesMax,
    convertTimeoutMs, handshakeTimeoutMs, handshakesMax, idleCloseMs, idleSealMs, importBytesMax, instantMs, leaseMs, listExports, logFileBytes,
    logFilesMax, nbdTls, openExports, openVolumesMax, readAheadBytes, reclaimDeadShare, reclaimLiveShare, reclaimRestRatio,
    requestBytesInFlightMax, requestsInFlightMax, retryMsMax, segmentBuffersIdleMs, segmentBuffersKept, segmentBuffersMax, segmentBytes,
    snapshotsMax, storeReadsMax, uploadRestRatio, volumeSegmentsMax, writeBackMs]
  state: [busyTimeoutMs, connectionsMax, transactionRetriesMax, transactionTimeoutMs, url, waitingMax]
  operations: [activeMax, inFlightMax, keepDays, leaseMs, pollMs, redisUrl, retryMs, retryMsMax]
  api: [acmeContact, acmeDirectory, acmeNames, acmePort, acmeTrustFile, certificateFile, corsOrigins, keyFile, requestsBurstMax,
    requestsPerSecondMax, tls]
  journal: [auditFlushMs, auditKeepDays, auditWaitingMax, eventsKeepDays]
  identity: [allowExpiredS, contextsMax, federationAudience, followMs, inactiveDaysMax, limitModel, listMax, lockoutDurationS, lockoutFailuresMax,
    passwordChangeOnFirstUse, passwordCostLog2, passwordExpiresDays, passwordMinimumAgeDays, passwordRegex, passwordRegexDescription,
    passwordsInFlightMax, passwordsUniqueLast, passwordsWaitingMax, projectDepthMax, receiptLifetimeS, redelegationsMax, tokenKeyLifetimeS,
    tokenLifetimeS, totpWindowsBefore, verifiedTokensMax]
  image: [convertBytesMax, convertMemoryBytesMax, convertTimeoutMs, decompress, formatMatch, guest, imageBytesMax, injectExemptRoles,
    injectProperties, limitDefault, limitMax, membersMax, projectBytesMax, projectImagesMax, projectStagedBytesMax, projectUploadsMax,
    propertiesMax, sweepMs, tagsMax, taskLifetimeS, transferLeaseMs, uploadIdleMs, virtualBytesMax, volumes, webDownloadHosts, webDownloadPorts,
    webDownloadTimeoutMs]
  volume: [backupContainer, backupGigabytesPerProject, backupsPerProject, defaultType, gigabytesPerProject, groupsPerProject, messageDays, pageMax,
    restorableMs, snapshotsPerProject, volumeGigabytesMax, volumesPerProject, zone]
  secret: [consumersPerProject, containersPerProject, limitDefault, limitMax, membersMax, metadataMax, ordersPerProject, payloadBytesMax,
    secretsPerProject, usersMax]
  compute: [accelerator, consoleLogMib, consoleTokenMs, consolesMax, coresPerProject, cpuRatio, createMax, hosts, hypervisor, instancesPerProject,
    keypairsPerUser, memoryPercent, metadataItems, pageMax, ramMibPerProject, reclaimAfterMs, reservedMemoryMib, restorableMs,
    serverGroupMembers, serverGroupsPerProject, silentMs, stopGraceMs, zone]
  network: [backend, bulkMax, dhcpLeaseS, dnsDomain, dnsServers, externalNetwork, externalRange, floatingIpsMax, guestPorts, limitMax, mtu, networksMax,
    physicalNetworks, portsMax, rbacPoliciesMax, reconcileMs, routersMax, securityGroupRulesMax, securityGroupsMax, subnetPoolsMax, subnetsMax,
    tenantNetworkType, trunksMax, tunnelCard, tunnelIdsMax, tunnelRange, vlanRanges]
  orchestration: [deletedKeepDays, depthMax, eventsPerStack, stacksPerProject, templateHosts, timeoutMins]
  metering: [limitMax, metricsPerAnswerMax, metricsPerProject, pointsMax, remoteWriteToken, remoteWriteUrl, remoteWriteWaitingMax, sweepSeconds]
  alarm: [actionHosts, alarmsPerProject, delayMs, historyDays, limitMax]
metrics: [api_request_seconds, api_requests_total, cluster_coded_reads_total, cluster_contended_total, cluster_device_failures_total,
    cluster_handoffs_total, cluster_repairs_total, cluster_scans_total, container_rows_moved_total, containers_spreading, device_blobs,
    device_dead_bytes, device_free_bytes, device_quarantined, device_rows, device_total_bytes, device_used_bytes, network_daemon_restarts_total,
    network_in_sync, network_rows_mended_total, network_rows_refused, operation_step_seconds, operation_steps_total, operations_active,
    proxy_request_seconds, proxy_requests_in_flight, proxy_requests_total, replicator_copied_blobs, replicator_copied_bytes,
    replicator_copied_rows, replicator_forgotten_rows, replicator_found_bad, replicator_fragments_lacking, replicator_fragments_rebuilt,
    replicator_freed_blobs, replicator_freed_bytes, replicator_handed_back, replicator_healed, replicator_irreparable, replicator_lag_seconds,
    replicator_moved_bytes, replicator_moving_partitions, replicator_partitions, replicator_partitions_compared, replicator_rebuild_lag_seconds,
    replicator_reclaim_due, replicator_reclaim_lag_seconds, replicator_reclaim_suspects, replicator_refilling_devices,
    replicator_scrubbed_bytes, s3_notifications_lost_total, s3_requests_total, volume_cache_bytes, volume_cache_hits, volume_cache_misses,
    volumes_open]
