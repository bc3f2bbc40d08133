/** Opens the cloud of `pileus up`, alone or as a member: folder, devices, then the planes. */

import { asDiskFull, Idleness, messageOf, type Random, randomHex, WorkHealth } from '#common';
import { openProcessClock } from '#membership/clock/process-clock';
import { loadMap, ownDevices, saveNextMap } from '#membership/cluster-map';
import { type ArrangeOptions, arrangeDisks } from '#membership/disks/arrange-disks';
import { closeDevices } from '#membership/disks/close-devices';
import { examineDisks } from '#membership/disks/examine-disks';
import { OwnDevices } from '#membership/disks/own-devices';
import { closeLeftDevice } from '#membership/disks/trial-devices';
import type { ServiceSet } from '#membership/endpoints';
import {
  type ClusterFile,
  dataFormatVersion,
  findCluster,
  newCluster,
} from '#membership/folder/cluster-file';
import { type DataFolder, ensureSecret, writeIfChanged } from '#membership/folder/data-folder';
import { deviceName } from '#membership/folder/device-name';
import { scrubFiles, startFileScrubber } from '#membership/folder/file-copies';
import { linkDevices } from '#membership/folder/link-device';
import { findMemberId } from '#membership/folder/member-id';
import { withReserve } from '#membership/folder/space-reserve';
import { FolderKeys } from '#membership/keys/folder-keys';
import { copyMap, restoreNewerMap } from '#membership/map-copies';
import { Membership, noSuchDevice } from '#membership/membership';
import { connectNodes } from '#membership/nodes/node-connections';
import type { BaseAddress } from '#membership/ports';
import {
  type ClusterRecord,
  isCurrentDisk,
  type MemberEntry,
} from '#membership/record/cluster-record';
import { ensureMap } from '#membership/ring/first-map';
import { controllerCertificate, ownCertificates } from '#membership/tls/own-certificates';
import { readFirstStart } from '../control-plane/first-start.ts';
import { openDevices } from '../data-plane/devices.ts';
import { openGuard } from '../data-plane/open-guard.ts';
import { createMemoryBudget } from '../memory-budget.ts';
import { localControlPlane } from '../planes/local-control-plane.ts';
import { firstProcessName, type ServerContext } from '../process/context.ts';
import type { CrashRecord } from '../process/crash-record.ts';
import { watchDataFolder } from '../process/folder-watch.ts';
import type { Machine } from '../process/machine.ts';
import type { Supervisor } from '../process/supervisor.ts';
import { examineFolder, readSettings, settingsSections } from '../settings.ts';
import { withoutEffect } from '../settings-effects.ts';
import { unknownVariables } from '../settings-environment.ts';
import { migrateSettingsFiles } from '../settings-migration.ts';
import { followCluster } from '../workers/create-stores.ts';
import { startWorkers } from '../workers/worker-threads.ts';
import { keepMachineRecord, openMachineRecord } from './data-disk-copies.ts';
import { type CloudStartOptions, chooseListenAddress, chooseServiceSet } from './start-check.ts';
import { type RunningPlanes, startPlanes } from './start-planes.ts';

export interface RunningCloud extends RunningPlanes {
  /** Closes everything in reverse order of opening. */
  close(): Promise<void>;
}

export interface CloudComponents {
  /** `folder` must be on this machine. */
  readonly machine: Machine;
  readonly supervisor: Supervisor;
  readonly crashes?: CrashRecord;
  /** See `FolderKeys`. */
  readonly handoverKey?: Buffer;
  readonly onStep: (what: string) => void;
}

export async function openCloud(
  folder: DataFolder,
  choice: CloudStartOptions,
  components: CloudComponents,
): Promise<RunningCloud> {
  const { onStep, supervisor, machine } = components;
  const { clock, random, net } = machine;
  scrubFiles(folder);
  const { settings, written, doubts } = examineFolder(folder);
  const work = new WorkHealth(clock);
  const observers = { work, idleness: new Idleness(clock), pauses: components.crashes?.pauses };
  const log = machine.createLogger({
    health: work,
    level: settings.cloud.logLevel,
    file: folder.path('log', 'pileus.log'),
  });
  components.crashes?.start(log, observers);
  const mistakes = [...doubts, ...withoutEffect({ settings, written })];
  for (const line of [...mistakes, ...unknownVariables(process.env, settingsSections)])
    process.stderr.write(`warning: ${line}\n`);
  const opened = new AsyncDisposableStack();
  try {
    machine.prepare(settings, { log, observers }, opened);
    const existing = findCluster(folder);
    const baseAddress = chooseListenAddress(existing, choice);
    const only = chooseServiceSet(existing, choice);
    const cluster = existing ?? firstCluster(random, baseAddress);
    // Written first, so that the next start can resume an interrupted first start.
    remember(folder, cluster, existing ?? baseAddress, only);
    migrateSettingsFiles(folder, log);
    const isMember = findMemberId(folder) !== undefined;
    const member = isMember
      ? (await import('#membership/members/member-core')).prepareMember(folder, log, readSettings)
      : undefined;
    const self = member?.self;
    const role = isMember ? 'member' : 'single';
    const timed = { folder, log, role, settings: settings.cloud, machine } as const;
    const main: ServerContext = {
      time: await openProcessClock(timed, opened),
      clusterId: cluster.clusterId,
      name: self?.processName ?? firstProcessName,
      settings,
      clock,
      random,
      net,
      machine,
      memoryBudget: createMemoryBudget({ ...machine, pauses: observers.pauses }),
      log,
      metrics: machine.createMetrics(observers.idleness),
      observers,
      work,
    };
    const { processes } = settings.cloud;
    const isSeparate = processes === 'two' || (processes === 'auto' && only === 'all');
    const retriesFirstStart = isMember || supervisor.restarts > 0;
    const controlPlane = localControlPlane({ folder, isSeparate, retriesFirstStart }, main, opened);
    // A member starts the control plane only as the controller.
    if (!isMember) controlPlane.process.start();
    const salt = Buffer.from(
      ensureSecret(folder, 'salt', () => randomHex(random, 24)),
      'hex',
    );
    const masterKeys = new FolderKeys({ folder, salt, handoverKey: components.handoverKey });
    const { devices: paths = [] } = choice;
    const arranged = await findOwnDisks(folder, { member, paths, log });
    await restoreNewerMap(folder, cluster.clusterId, log);
    if (loadMap(folder) === undefined && paths.length > 0)
      linkDevices(folder, paths, [...paths.keys()]);
    const cloud = { ...settings.cloud, devices: paths.length || settings.cloud.devices };
    const map = await ensureMap(
      folder,
      cluster.clusterId,
      { cloud, proxy: settings.proxy },
      {
        ...choice,
        examineDisks: (ids) => examineDisks(folder, ids, { ...machine, ...settings.storage }),
      },
    );
    const own = isMember ? arranged : ownDevices(map);
    const ofWorkers = {
      folder,
      devices: own.length,
      deviceIds: own,
      shrinksCaches: only === 'storage',
    };
    const context = await startWorkers(main, ofWorkers, opened);
    onStep(`opening ${own.length} storage ${own.length === 1 ? 'device' : 'devices'}`);
    const guard = await openGuard({ folder, expectsWitnesses: isMember }, context, opened);
    const devices = await openDevices(folder, own, {
      ...context,
      guard,
      startsWithoutDevices: isMember,
    });
    opened.defer(() => closeDevices(devices, clock));
    const isDeferred = !isMember && existing === undefined;
    const issuer = ownCertificates({ folder, isDeferred }, context, opened);
    const nodeTls = await issuer.open(controllerCertificate);
    const membership: Membership = new Membership({
      map,
      log,
      clock,
      local: new Map(devices),
      // The device's disk may now be unmounted or unplugged.
      onLeft: (id) => void closeLeftDevice({ folder, devices: stoppable, membership, log }, id),
      member: self?.name,
      saveMap: async (next) => {
        await withReserve(folder, () => saveNextMap(folder, next));
        void copyMap(folder, next, log);
      },
      connect: connectNodes({ tls: nodeTls, salt }, context),
    });
    opened.defer(() => membership.close());
    followCluster(context, membership);
    const ofDisks = { folder, map, devices, membership, salt, masterKeys, onStep };
    const machineRecord = isMember ? undefined : await openMachineRecord(ofDisks, context);
    const openDevice = async (id: number) => {
      const [device] = (await openDevices(folder, [id], { ...context, guard })).values();
      if (device === undefined) throw noSuchDevice(deviceName(id));
      devices.set(id, device);
      return device;
    };
    onStep('opening the services');
    const stoppable: OwnDevices = new OwnDevices({ devices, membership, log, open: openDevice });
    const parts = {
      folder,
      baseAddress,
      only,
      membership,
      guard,
      openDevice,
      salt,
      masterKeys,
      soleCoordinator: !isMember,
      machineRecord,
    };
    const planes = await startPlanes(
      {
        ...parts,
        ownDevices: stoppable,
        nodeTls,
        issuer,
        supervisor,
        controlPlane,
        isMember,
        // The name is the same on every member, so that a new controller takes over the operations
        // at once.
        controlPlaneName: firstProcessName,
      },
      context,
      opened,
    );
    watchDataFolder({ folder, supervisor }, context, opened);
    const keeping = startFileScrubber(folder, clock, log, observers);
    opened.defer(() => keeping.stop());
    remember(folder, { ...cluster, firstBuckets: [] }, baseAddress, only);
    if (machineRecord !== undefined) keepMachineRecord(machineRecord, context, opened);
    log.info(
      { cluster: cluster.clusterId, place: baseAddress, restarts: supervisor.restarts },
      'up',
    );
    return {
      ...planes,
      close: async () => {
        log.info('closing');
        await opened.disposeAsync();
        log.info('closed');
      },
    };
  } catch (error) {
    log.error({ err: error }, `start failed: ${messageOf(error)}`);
    // Closing may fail too, as on a full disk, and must not hide the cause.
    await using _closing = opened;
    throw asDiskFull(error, folder.root);
  }
}

/** A single machine also takes disks that are newer than its ring, as after a restore. */
async function findOwnDisks(
  folder: DataFolder,
  {
    member,
    ...options
  }: Pick<ArrangeOptions, 'paths' | 'log'> & {
    readonly member: { readonly self: MemberEntry; readonly record: ClusterRecord } | undefined;
  },
): Promise<number[]> {
  const map = loadMap(folder);
  if (map === undefined) return [];
  return await arrangeDisks(folder, {
    ...options,
    clusterId: map.clusterId,
    own: member?.self.devices.map(({ id }) => id) ?? ownDevices(map),
    mayAdopt: (disk) =>
      member ? isCurrentDisk(member.record, disk) : disk.id >= map.ring.devices.length,
  });
}

const firstCluster = (random: Random, baseAddress: BaseAddress): ClusterFile => ({
  ...newCluster(random, baseAddress),
  firstFormatVersion: dataFormatVersion,
  firstBuckets: [...readFirstStart().buckets],
});

function remember(
  folder: DataFolder,
  cluster: ClusterFile,
  baseAddress: BaseAddress,
  only: ServiceSet,
): void {
  const { firstBuckets = [], firstFormatVersion } = cluster;
  const file: ClusterFile = {
    formatVersion: dataFormatVersion,
    ...(firstFormatVersion === undefined ? {} : { firstFormatVersion }),
    clusterId: cluster.clusterId,
    portBase: baseAddress.portBase,
    host: baseAddress.host,
    ...(only === 'all' ? {} : { only }),
    ...(firstBuckets.length === 0 ? {} : { firstBuckets }),
  };
  writeIfChanged(folder.files, folder.path('pileus.json'), `${JSON.stringify(file, null, 2)}\n`);
}
