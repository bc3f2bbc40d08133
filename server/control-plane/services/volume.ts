/** The volume service (Cinder), and the `pileus volume` commands. */

import { startJob, unlessLate } from '#common';
import { readBackupTargets } from '#common/http/s3-targets';
import type { ScratchSpace } from '#core/disk-files';
import { beginUsage } from '#core/usage';
import {
  currentVolumeUsage,
  type MirrorPeer,
  type OperatorVolumes,
  type VolumeImages,
  type VolumeKeys,
} from '#core/volume';
import { outgoingGateOf } from '#membership/folder/restored-copy';
import { secretFilePath } from '#membership/folder/secret-files';
import { listProblems, ofKind } from '#membership/status/problem-kinds';
import { runOneTimeSteps } from '../../one-time-steps.ts';
import { adminProjectOf } from '../calls/find-volume.ts';
import { shareCalls } from '../calls/share-calls.ts';
import { volumeCalls } from '../calls/volume-calls.ts';
import { backupCatalog } from '../recovery/backup-catalog.ts';
import { mirrorRecords } from '../recovery/mirror-records.ts';
import { serviceLink } from '../regions.ts';
import { openBlockStorage } from '../volumes/block-storage.ts';
import { exportListeners } from '../volumes/export-listeners.ts';
import type { OpenService, OtherServices, ServiceParts } from './service.ts';

export const open: OpenService<'volume'> = async (parts) => {
  const { core, data, folder, services, context } = parts;
  const { objects, gateway, endpoints } = data;
  for (const kind of ['volume', 'snapshot', 'backup'] as const)
    await beginUsage(core.state, kind, context.clock.latestUs(), currentVolumeUsage(kind));
  const blockStorage = await openBlockStorage(
    {
      ...core,
      objects,
      gateway,
      endpoints,
      listeners: exportListeners(parts, context.settings),
      status: data.status,
      shares: { ...data.shares, ...context.settings.shares },
      images: imagesOf(services),
      keys: keysOf(services),
      serversOf: async (id, transaction) =>
        services.isEnabled('host-registry')
          ? services.get('host-registry').disks.serversOf(id, transaction)
          : [],
      backupTargets: readBackupTargets(
        secretFilePath(folder, context.settings, 'backup-targets.yaml'),
      ),
      outgoing: outgoingGateOf(folder),
      backupCatalog: backupCatalog(data.tables),
      regions: {
        ...serviceLink<MirrorPeer>(data, 'mirrors'),
        engine: gateway.volumes,
        records: mirrorRecords(data.tables),
        isJoined: core.identity.isJoined,
      },
    },
    context,
  );
  parts.opened.defer(() => blockStorage.close());
  await runOneTimeSteps('volume', blockStorage, context, parts.opened);
  blockStorage.onGrown(async (volumeId, sizeGib) => {
    if (await services.find('host-registry')?.disks.hasVolume(volumeId))
      await services.get('compute').diskGrown(volumeId, sizeGib);
  });
  const imports = folder.path('run', 'imports');
  let space: Promise<ScratchSpace> | undefined;
  const scratch = () =>
    (space ??= import('#core/disk-files').then(
      ({ ScratchSpace }) => new ScratchSpace(imports, context.clock),
    ));
  if (folder.files.existsSync(imports)) await (await scratch()).clear();
  const { convertTimeoutMs, convertMemoryBytesMax, importBytesMax } = context.settings.gateway;
  const settings = { convertTimeoutMs, convertMemoryBytesMax, convertBytesMax: importBytesMax };
  const { identity, admin } = core;
  const records = blockStorage.forOperator({
    store: gateway.volumes,
    adminProject: () => adminProjectOf({ identity, admin }),
    isServerDisk: async (id) =>
      services.isEnabled('host-registry') && services.get('host-registry').disks.hasVolume(id),
  });
  return {
    provides: blockStorage,
    listen: { beforeApi: (opened) => startAdoption(records, parts, opened) },
    startWork: async () => {
      blockStorage.scheduler.start(parts.opened);
      blockStorage.keptData.start(parts.opened);
      await blockStorage.shares.start();
    },
    status: async () => {
      const { problems, subjects, notes } = await blockStorage.scheduler.status();
      const mirrors = identity.isJoined() ? await (await blockStorage.mirrors()).problems() : [];
      const shares = await blockStorage.shares.status();
      return {
        ...listProblems([
          ...shares.problems.flatMap(({ text, subject }) => ofKind('share', [text], subject)),
          ...ofKind('region', mirrors),
          ...problems.flatMap((text, at) => ofKind('snapshot-schedule', [text], subjects[at])),
        ]),
        notes: [...notes, ...shares.notes],
      };
    },
    apis: { '/volume': blockStorage.service },
    calls: {
      'server-disk-list': async () =>
        services.isEnabled('host-registry') ? services.get('host-registry').disks.byServer() : [],
      ...shareCalls({ records, identity, admin }),
      ...volumeCalls({
        gateway,
        records,
        objects,
        identity,
        admin,
        folder,
        endpoints,
        context,
        imports: async () => ({ scratch: await scratch(), settings }),
        images: { volumeOf: async (image) => services.get('image').local.volumeOf(image) },
      }),
    },
  };
};

/** A first start after an upgrade waits this long, and then adopts in the background. */
const adoptionWaitMs = 10_000;

/** The adoption runs once, and is repeated only while it fails. */
async function startAdoption(
  records: OperatorVolumes,
  { core, context }: ServiceParts,
  opened: AsyncDisposableStack,
): Promise<void> {
  const tried = Promise.withResolvers<void>();
  let isDone = false;
  const step = async (signal: AbortSignal) => {
    if (isDone) return 'idle' as const;
    await records.adoptAll(signal).finally(tried.resolve);
    isDone = true;
    return 'idle' as const;
  };
  const job = startJob(
    { name: 'volume-adoption', step },
    {
      clock: context.clock,
      log: context.log.child({ room: 'volume' }),
      observers: context.observers,
      restRatio: 0,
      idleMs: 24 * 3_600_000,
      // Until the check has run, it is unknown whether the database was restored.
      isPaused: () => !core.operations.restore.isChecked,
    },
  );
  opened.defer(() => job.stop());
  if (core.operations.restore.isChecked)
    await unlessLate(context.clock, adoptionWaitMs, tried.promise);
}

/** Looked up at each use, like keys, so that other volumes work while those services are down. */
function imagesOf(services: OtherServices): VolumeImages {
  const images = () => services.get('image').forVolumes;
  return {
    find: async (...call) => images().describe(...call),
    volumeOf: async (...call) => images().volumeOf(...call),
    create: async (...call) => images().create(...call),
    fill: async (...call) => images().fill(...call),
    abandon: async (...call) => images().abandon(...call),
  };
}

function keysOf(services: OtherServices): VolumeKeys {
  const keys = () => services.get('key-manager').forVolumes;
  return {
    ensure: async (...call) => keys().ensure(...call),
    hold: async (...call) => keys().hold(...call),
    release: async (...call) => keys().release(...call),
    owned: async (...call) => keys().owned(...call),
    heldByOthers: async (...call) => keys().heldByOthers(...call),
    move: async (...call) => keys().move(...call),
  };
}
