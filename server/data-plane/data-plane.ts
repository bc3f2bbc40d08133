/**
 * Opens the data plane, without listeners. Each step uses only the results of earlier steps. The
 * data plane imports nothing of the control plane, and reaches it only through `ControlPlane`.
 */

import { Failure, type Metrics, repeatPoll } from '#common';
import type { HistoryRecorder } from '#core/dashboard/history/history-recorder';
import { ensureTable } from '#membership/disks/code-table';
import { relieveSsds } from '#membership/disks/relieve-ssds';
import { ringCalls } from '#membership/disks/ring-calls';
import { type ListenersTls, openPublicTls } from '#membership/tls/public-tls';
import { containerTable, newBucketFields } from '#objects';
import { suspectS3Documents } from '#proxy';
import { expectedBytesPerSecond } from '#replicator';
import type { Verifier } from '#replicator/verify/index';
import { endpointsAt } from '../interfaces/endpoints.ts';
import type { Gateway } from '../interfaces/gateway.ts';
import type { ControlCalls, DataPlane } from '../interfaces/plane-interfaces.ts';
import { gatewayCalls, objectCalls, rowCalls } from '../interfaces/storage-calls.ts';
import type { ServerContext } from '../process/context.ts';
import { processMetrics } from '../workers/worker-threads.ts';
import { type Backups, openBackups } from './backup/open-backups.ts';
import { containerCalls } from './calls/container-calls.ts';
import { importCalls } from './calls/import-calls.ts';
import { RequestCalls } from './calls/request-calls.ts';
import { restartCalls } from './calls/restart-calls.ts';
import { roundCalls } from './calls/round-calls.ts';
import { openTargetCalls } from './calls/target-calls.ts';
import { type Certificates, openCertificates } from './certificates.ts';
import { type ClusterPort, openClusterPort } from './cluster-port.ts';
import { type Keys, openKeys } from './keys/open-keys.ts';
import { type MigrationControl, openMigration } from './migration.ts';
import { type Objects, openObjects } from './objects.ts';
import { openDisks } from './open-disks.ts';
import { openOverview } from './overview/open-overview.ts';
import type { DataPlaneParts } from './parts.ts';
import { type LazyRegions, lazyRegions } from './regions/lazy-regions.ts';
import { openStatus } from './status.ts';
import { openStorage, type Storage } from './storage.ts';
import { openVerifier, verifyCalls } from './verifier.ts';
import { LazyShares } from './volumes/lazy-shares.ts';
import { openVolumes } from './volumes/open-volumes.ts';
import { explainingAbsence } from './volumes/restoring.ts';

export interface OpenedDataPlane extends DataPlaneParts, Storage, Objects {
  readonly gateway: Gateway;
  readonly verifier: Verifier;
  readonly listenersTls: ListenersTls | undefined;
  readonly clusterPort: ClusterPort;
  readonly trust: Certificates;
  readonly recorder: HistoryRecorder;
  readonly requestCalls: RequestCalls;
  readonly migration: MigrationControl;
  readonly backups: Backups;
  readonly keys: Keys;
  readonly shares: LazyShares;
  /** The sum over all workers. */
  allMetrics(): Promise<Metrics>;
  /** What the control plane may use. */
  readonly data: DataPlane;
}

/** Everything that is opened is registered with `opened`, which closes it in reverse. */
export async function openDataPlane(
  parts: DataPlaneParts,
  context: ServerContext,
  opened: AsyncDisposableStack,
): Promise<OpenedDataPlane> {
  const { settings } = context;
  const storage = { ...parts, ...(await openStorage(parts, context, opened)) };
  const listenersTls = await openListenersTls(parts, context, opened);
  const endpoints = endpointsAt(parts.baseAddress, settings.api);
  const objects = { ...storage, ...openObjects(storage, context, opened) };
  const gateway = await openVolumes(objects, context, opened);
  // Regions and backups need the verifier, and its repairs need regions and backups.
  let others: { regions: LazyRegions; backups: Backups } | undefined;
  const openSources = async () => {
    if (others === undefined)
      throw new Failure('busy', 'not-ready', 'The cloud is still starting. Try again shortly');
    const { openCopySources } = await import('./copy-sources.ts');
    return await openCopySources({ ...objects, gateway, ...others }, context);
  };
  const verifier = await openVerifier({ ...objects, openSources }, context, opened);
  const plane = { ...objects, gateway, verifier, listenersTls, endpoints };
  const keys = await openKeys(plane, context, opened);
  const ofStorage = storageCalls(plane, context, opened);
  const disks = openDisks({ ...plane, ofStorage }, context, opened);
  const requestCalls = new RequestCalls(plane.workers.requestLog, () => regions.requestLogs());
  const regions: LazyRegions = lazyRegions(
    { ...plane, context, ownRequests: requestCalls.ofRegion },
    opened,
  );
  const trust = openCertificates({ ...plane, regions }, context, opened);
  const backups = await openBackups(plane, context, opened);
  others = { regions, backups };
  const status = await openStatus({ ...plane, trust, disks, regions, backups }, context);
  const allMetrics = async () => {
    await plane.workers.collectTraffic(plane.traffic);
    return await processMetrics(context);
  };
  const overview = await openOverview({ ...plane, status, allMetrics }, context, opened);
  const clusterPort = await openClusterPort({ ...plane, status }, context, opened);
  await regions.start();
  const migration = openMigration({ ...plane, status }, context, opened);
  const calls: ControlCalls = {
    status: () => status(),
    ...requestCalls.calls(),
    ...ofStorage,
    ...migration.calls,
    ...verifyCalls(verifier, gateway),
    ...backups.calls,
    ...keys.calls,
    ...context.time?.calls(),
    ...trust.calls,
    ...disks.calls,
    ...regions.calls,
    ...overview.calls,
    ...clusterPort.calls,
  };
  const whole = {
    ...plane,
    trust,
    clusterPort,
    allMetrics,
    requestCalls,
    migration,
    backups,
    keys,
    shares: new LazyShares(plane, context),
    recorder: overview.recorder,
  };
  const targets = openTargetCalls(plane, context, opened);
  return { ...whole, data: forControlPlane(whole, { endpoints, calls, status, targets }, context) };
}

async function openListenersTls(
  { folder, baseAddress, tls: prepared, members }: DataPlaneParts,
  context: ServerContext,
  opened: AsyncDisposableStack,
): Promise<ListenersTls | undefined> {
  if (!context.settings.api.tls) return undefined;
  const sharedAddress = () => members?.hooks()?.sharedAddress();
  return await openPublicTls({ folder, baseAddress, prepared, sharedAddress }, context, opened);
}

function storageCalls(
  parts: DataPlaneParts & Storage & Objects,
  context: ServerContext,
  opened: AsyncDisposableStack,
): ControlCalls {
  const { settings, clock, log, observers } = context;
  const { objects, replicator, openDevice } = parts;
  const partitionsMax = settings.cloud.waveMovesMax;
  const bytesPerSecond = expectedBytesPerSecond(settings.replicator);
  const ofRing = { ...parts, openDevice, partitionsMax, bytesPerSecond };
  const run = () => relieveSsds(ofRing);
  repeatPoll({ clock, log, observers, name: 'relief of full SSDs', everyMs: 10_000, run }, opened);
  return {
    ...containerCalls(objects),
    ...importCalls(parts.imports, newBucketFields(settings.s3)),
    ...restartCalls(parts.folder, context),
    ...roundCalls(replicator, settings.replicator),
    ...ringCalls(ofRing),
  };
}

function forControlPlane(
  plane: Omit<OpenedDataPlane, 'data'>,
  own: Pick<DataPlane, 'endpoints' | 'calls' | 'status' | 'targets'>,
  { clock, settings, random }: ServerContext,
): DataPlane {
  const { objects, authenticator, workers, traffic } = plane;
  const { listener } = plane.clusterPort;
  return {
    ...own,
    tls: plane.listenersTls,
    tables: rowCalls(plane.cluster.tables),
    objects: objectCalls(objects, {
      authenticator,
      settings: settings.swift,
      secret: plane.masterKeys,
      changes: plane.iamChanges,
      followsMinio: settings.s3.followsMinio,
      prepareCode: (code) => ensureTable(plane, code),
      clock,
      random,
    }),
    gateway: explainingAbsence(gatewayCalls(plane.gateway), plane.gateway.isRestoring),
    isRestoring: plane.gateway.isRestoring,
    shares: plane.shares.calls,
    hosts: { listen: () => listener.listen(), dismiss: async (name) => listener.dismiss(name) },
    doubtfulS3Documents: (...call) => suspectS3Documents(plane, ...call),
    storedAccounts: async () => {
      const keys = plane.verifier.partitionKeys(({ table }) => table === containerTable);
      const accounts: string[] = [];
      for await (const { partition } of keys) accounts.push(partition);
      return accounts;
    },
    identityChanged: plane.identityChanged,
    takeTraffic: async () => {
      await workers.collectTraffic(traffic);
      return traffic.take();
    },
  };
}
