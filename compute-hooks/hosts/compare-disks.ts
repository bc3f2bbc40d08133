/** Compares a server's disks with the storage, after a restore of the database. */

import { Failure } from '#common';
import { unlessMissing } from '#core/operations';
import { deleteRows, insertRows, updateRows } from '#core/state';
import type { ComputeCore, Tx } from '../core.ts';
import { diskNames } from '../drivers/device-limits.ts';
import { attachmentOf, disksOf, findServer, noSwapColumns } from '../rows.ts';
import { changeServers } from '../server-rows.ts';
import type { DiskRow, ServerRow } from '../tables.ts';

export interface ServerComparison {
  getVolume(id: string): Promise<{ readonly state: string; readonly createdUs: number }>;
  hasAttachment(id: string): Promise<boolean>;
  foundAttachments(
    server: ServerRow,
  ): Promise<
    readonly { readonly id: string; readonly volume_id: string; readonly size_gib: number }[]
  >;
  /** The volume of a project that has this attachment in the storage. */
  findAttached(projectId: string, attachmentId: string): Promise<string | undefined>;
}

interface DiskRepair {
  readonly detail: string;
  readonly repair: () => Promise<string>;
}

type DiskChange = 'lost' | DiskRepair | undefined;

export async function diskChange(
  core: ComputeCore,
  comparison: ServerComparison,
  server: ServerRow,
  disk: DiskRow,
): Promise<DiskChange> {
  const stored = await unlessMissing(comparison.getVolume(disk.volume_id));
  const exists = stored?.state === 'ready';
  if (disk.kind === 'volume' || disk.kind === 'rescue') {
    // A retired server has given up its attachments.
    const needsNone = disk.kind === 'rescue' || server.retired_until_us !== null;
    if (exists && (needsNone || (await comparison.hasAttachment(attachmentOf(disk)))))
      return undefined;
    if (disk.kind === 'volume' && disk.boot_index === 0) return 'lost';
    // Keeping the row would let a server deletion delete a volume that is now used elsewhere.
    const repair = () =>
      ifUnchanged(core, server, async (transaction) => {
        await deleteRows(transaction, 'compute_disk', { id: disk.id });
        if (disk.kind === 'rescue')
          await changeServers(
            core,
            transaction,
            (row) => [row.and({ id: server.id, mode: 'rescued' })],
            { mode: 'normal' },
          );
      }).then(() => 'the volume is no longer listed on the server');
    return { detail: `no longer has volume ${disk.volume_id}`, repair };
  }
  // A rebuild creates a new volume, and attaches it under the disk's ID.
  const volumeId = await comparison.findAttached(server.project_id, disk.id);
  if (volumeId === undefined) return exists ? undefined : 'lost';
  // A revert keeps the old volume for a day.
  if (exists && (await comparison.getVolume(volumeId)).createdUs <= stored.createdUs)
    return undefined;
  const repair = () =>
    ifUnchanged(core, server, async (transaction) => {
      await updateRows(transaction, 'compute_disk', { id: disk.id }, { volume_id: volumeId });
    }).then(() => `its disk ${disk.device} is now volume ${volumeId}`);
  return { detail: 'was rebuilt', repair };
}

/** Volumes attached after the backup. Without a disk row, the host may not open them. */
export async function attachedAfterBackup(
  core: ComputeCore,
  comparison: ServerComparison,
  server: ServerRow,
): Promise<DiskRepair[]> {
  const known = (await disksOf(core.db, server.id)).map(attachmentOf);
  const attachments = (await comparison.foundAttachments(server)).filter(
    ({ id }) => !known.includes(id),
  );
  return attachments.map(({ id, volume_id, size_gib }) => ({
    detail: `has had volume ${volume_id} attached`,
    repair: () =>
      ifUnchanged(core, server, async (transaction) => {
        const taken = (await disksOf(transaction, server.id)).map(({ device }) => device);
        const device = diskNames.slice(1).find((name) => !taken.includes(name));
        if (device === undefined)
          throw new Failure(
            'conflict',
            'too-many-disks',
            `Server ${server.id} has no free device name. Detach one of its volumes first`,
          );
        const disk: DiskRow = {
          id,
          volume_id,
          size_gib,
          device,
          server_id: server.id,
          kind: 'volume',
          boot_index: null,
          source_id: null,
          image_id: null,
          tag: null,
          ...noSwapColumns,
          delete_on_termination: 0,
          connected: 0,
          created_at_us: core.clock.nowUs(),
        };
        await insertRows(transaction, 'compute_disk', disk);
      }).then(() => 'the volume is listed on the server again'),
  }));
}

/** Refused when the server has had another operation since it was compared. */
export function ifUnchanged(
  core: ComputeCore,
  server: ServerRow,
  work: (transaction: Tx) => Promise<void>,
): Promise<void> {
  return core.change(async (transaction) => {
    const now = await findServer(transaction, server.id);
    if (now?.operation_id !== null || now.updated_at_us !== server.updated_at_us)
      throw new Failure(
        'conflict',
        'server-busy',
        `Server ${server.id} is being changed: try again`,
      );
    await work(transaction);
  });
}
