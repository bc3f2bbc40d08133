/** The entry point of the volume service. */

import type { MountableService, ServerVolumes } from '#core/api';
import { type OnGrown, VolumeCore, type VolumeCoreOptions } from './core.ts';
import { volumeFailure } from './failures.ts';
import { volumesForServers } from './for-servers.ts';
import { KeptData } from './kept-data.ts';
import type { VolumeMirrors } from './mirrors/mirror-link.ts';
import { type OperatorVolumes, volumesForOperator } from './operator/for-operator.ts';
import type { OperatorParts } from './operator/parts.ts';
import { type VolumeRecovery, volumeRecovery } from './recovery/volume-recovery.ts';
import { Scheduler } from './schedules/scheduler.ts';
import { type Authenticate, volumeService } from './service.ts';
import { shareStatus } from './shares/share-views.ts';
import { withStuckMessage } from './status/operations.ts';
import { VolumeCredentials } from './volume-credentials.ts';
import { consistentType } from './volume-details.ts';
import { backupWorkflows } from './workflows/backups.ts';
import { volumeWorkflows } from './workflows/change-volume.ts';
import { convertWorkflow } from './workflows/convert.ts';
import { createVolumeWorkflow } from './workflows/create-volume.ts';
import { deletionWorkflows } from './workflows/delete-volume.ts';
import { groupWorkflows } from './workflows/groups.ts';
import { reimageWorkflow } from './workflows/reimage.ts';
import { rekeyWorkflow } from './workflows/rekey.ts';
import { retypeWorkflows } from './workflows/retype.ts';
import { snapshotWorkflows } from './workflows/snapshots.ts';
import { transferWorkflow } from './workflows/transfer.ts';
import { uploadImageWorkflow } from './workflows/upload-image.ts';

export interface BlockStorageOptions extends VolumeCoreOptions {
  readonly authenticate: Authenticate;
}

export interface BlockStorage {
  readonly service: MountableService;
  readonly forServers: ServerVolumes;
  forOperator(parts: OperatorParts): OperatorVolumes;
  readonly recovery: VolumeRecovery;
  /** The background jobs, which run once they are started. */
  readonly scheduler: Scheduler;
  readonly keptData: KeptData;
  readonly shares: { start(): Promise<void>; status(): ReturnType<typeof shareStatus> };
  readonly credentials: VolumeCredentials;
  /** The listener is called for each extended volume, before the extension completes. */
  onGrown(listener: OnGrown): void;
  /** Starts the mirrors at its first call. Fails in a cloud that has joined no region. */
  mirrors(): Promise<VolumeMirrors>;
  close(): Promise<void>;
}

/** Registers the workflows and quotas, and creates the built-in types. */
export async function createBlockStorage(options: BlockStorageOptions): Promise<BlockStorage> {
  const { regions } = options;
  let mirrors: Promise<VolumeMirrors> | undefined;
  const core: VolumeCore = new VolumeCore(options, async () => {
    if (regions?.isJoined() !== true)
      throw volumeFailure('refused', {
        why: 'Invalid Replication Target: this cloud has no other region. Join one with "pileus region invite".',
      });
    mirrors ??= import('./mirrors/mirrors.ts').then(({ Mirrors }) => new Mirrors(core, regions));
    return mirrors;
  });
  const workflows = [
    createVolumeWorkflow(core),
    ...volumeWorkflows(core),
    ...deletionWorkflows(core),
    reimageWorkflow(core),
    ...retypeWorkflows(core),
    convertWorkflow(core),
    rekeyWorkflow(core),
    transferWorkflow(core),
    ...snapshotWorkflows(core),
    ...backupWorkflows(core),
    ...groupWorkflows(core),
    uploadImageWorkflow(core),
  ];
  options.operations.add(workflows.map((workflow) => withStuckMessage(core, workflow)));
  await ensureDefaultType(core);
  await ensureConsistentType(core);
  return {
    service: volumeService(core, options.authenticate),
    forServers: volumesForServers(core),
    forOperator: (parts) => volumesForOperator(core, parts),
    recovery: volumeRecovery(core),
    scheduler: new Scheduler(core),
    keptData: new KeptData(core),
    shares: { start: () => core.shares.start(), status: () => shareStatus(core) },
    credentials: new VolumeCredentials(core),
    onGrown: (listener) => core.onGrown.push(listener),
    mirrors: core.mirrors,
    close: async () => {
      await core.shares.close();
      await (await mirrors)?.close();
    },
  };
}

async function ensureDefaultType(core: VolumeCore): Promise<void> {
  const now = core.clock.nowUs();
  // If two controllers start at once, the second insert conflicts and does nothing.
  await core.db
    .insertInto('volume_type')
    .values({
      id: core.newId(),
      name: core.settings.defaultType,
      description: 'Default Volume Type',
      is_public: 1,
      specs_json: '{}',
      qos_id: null,
      encryption_json: null,
      created_at_us: now,
      updated_at_us: now,
    })
    .onConflict((conflict) => conflict.column('name').doNothing())
    .execute();
}

async function ensureConsistentType(core: VolumeCore): Promise<void> {
  await core.db
    .insertInto('volume_group_type')
    .values({
      id: core.newId(),
      name: consistentType,
      description: 'Default group type for migrating cgsnapshot',
      is_public: 1,
      specs_json: JSON.stringify({ consistent_group_snapshot_enabled: '<is> True' }),
    })
    .onConflict((conflict) => conflict.column('name').doNothing())
    .execute();
}
