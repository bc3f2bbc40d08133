/** Rebuild, which replaces a server's root disk, and rescue, which boots it from another disk. */

import { Failure } from '#common';
import type { ReimageSource } from '#core/api';
import type { Operation } from '#core/operations';
import { deleteRows, findRow, tablesOf } from '#core/state';
import type { ComputeCore, Tx } from '../../core.ts';
import { change } from '../../operations.ts';
import { disksOf, findServer, noSwapColumns } from '../../rows.ts';
import type { DiskRow, ServerRow } from '../../tables.ts';
import { addUndoPoint } from '../../undo-points.ts';
import { ignoreMissing } from '../missing.ts';
import {
  diskName,
  dropDisk,
  ensureDisk,
  removeGuest,
  startGuest,
  stopGuest,
  withSource,
} from '../parts.ts';
import type { Change, ChangeStep } from './change.ts';

/** The new disk's source. The image may still have been converting at the time of the request. */
const sourceIn = ({ sourceId, imageId }: ChangeStep['input']) => ({
  source_id: typeof sourceId === 'string' ? sourceId : null,
  image_id: typeof imageId === 'string' ? imageId : null,
});

async function finishRebuild(core: ComputeCore, step: ChangeStep) {
  const { server, signal, input } = step;
  const power = input.rests === true ? ('stopped' as const) : ('running' as const);
  const row = { ...(input.row as object), power };
  await step.write(row);
  if (power === 'running') await startGuest(core, { ...server, ...row }, signal);
  return {
    row: { mode: 'normal' as const, power, launched_at_us: core.clock.latestUs() },
  };
}

/** The row comes first, so that it leads to the clone's deletion whatever fails. */
async function keepBootVolume(core: ComputeCore, step: ChangeStep, id: string): Promise<void> {
  const { server, input } = step;
  await core.change(async (transaction) => {
    await checkRunning(transaction, step);
    await addUndoPoint(core, transaction, server, id);
  });
  const from = { volume: String(input.volumeId) };
  const name = diskName(server, 'undo');
  await core.engine.create({ id, name, project: server.project_id, from });
}

/** The server's and root disk's previous values, kept in `before_json` during a rebuild. */
interface BeforeRebuild {
  readonly rebuild?: { readonly server: Partial<ServerRow>; readonly disk: RootSource };
}

type RootSource = Pick<DiskRow, 'volume_id' | 'source_id' | 'image_id'>;

async function rootOf(core: ComputeCore, serverId: string): Promise<DiskRow> {
  const root = (await disksOf(core.db, serverId)).find(({ kind }) => kind === 'root');
  if (root !== undefined) return root;
  throw new Failure(
    'conflict',
    'no-root-disk',
    'The server boots from a volume and has no root disk to replace. Rebuild it with microversion 2.93',
  );
}

function beforeRebuild({ server, input }: ChangeStep, root: RootSource): BeforeRebuild {
  const columns = ['power', 'before_json', ...Object.keys(input.row as object)];
  const previous = Object.entries(server).filter(([column]) => columns.includes(column));
  const { volume_id, source_id, image_id } = root;
  const disk = { volume_id, source_id, image_id };
  return { rebuild: { server: Object.fromEntries(previous), disk } };
}

/** Compare-and-set; false when the disk has another volume than `from`. */
async function swapRoot(transaction: Tx, from: DiskRow, to: RootSource): Promise<boolean> {
  const { volume_id, source_id, image_id } = to;
  const { numUpdatedRows } = await transaction
    .updateTable('compute_disk')
    .set({ volume_id, source_id, image_id })
    .where('id', '=', from.id)
    .where('volume_id', '=', from.volume_id)
    .executeTakeFirst();
  return numUpdatedRows === 1n;
}

/** A paused controller may resume after its operation has ended, and must then replace nothing. */
export async function checkRunning(
  transaction: Tx,
  { server, operation }: ChangeStep,
): Promise<void> {
  if ((await findServer(transaction, server.id))?.operation_id !== operation.id)
    throw superseded(server.id);
}

const superseded = (serverId: string) =>
  new Failure(
    'conflict',
    'rebuild-superseded',
    'Another operation changed the server while its disk was being replaced. Check its status and retry',
    {
      facts: { serverId },
    },
  );

export const rebuildChanges: Readonly<Record<string, Change>> = {
  /** Reimages a boot volume in place. Without an image, its content is kept. */
  'rebuild-volume': {
    run: async (core, step) => {
      const { server, signal, input, operation } = step;
      await removeGuest(core, server);
      const image = input.image as ReimageSource | undefined;
      if (image === undefined || operation.memory.isReimaged === true)
        return await finishRebuild(core, step);
      if (typeof input.undoPointId === 'string')
        await keepBootVolume(core, step, input.undoPointId);
      await core.volumes?.reimage(String(input.volumeId), image, {
        signal,
        check: (transaction) => checkRunning(tablesOf(transaction), step),
      });
      // Recorded before the guest starts, so that a repeat does not overwrite what it writes.
      return { again: true, remember: { isReimaged: true } };
    },
  },
  /** The old root disk is kept until the guest has started on the new one, or as an undo point. */
  rebuild: {
    run: async (core, step) => {
      const { server, input } = step;
      const root = await rootOf(core, server.id);
      const newVolume = String(input.newVolumeId);
      const old = { ...root, volume_id: String(input.oldVolumeId) };
      const isSwapped = root.volume_id === newVolume;
      const spec = { ...root, volume_id: newVolume, ...sourceIn(input) };
      const after = isSwapped ? root : await withSource(core, server, spec);
      if (after === undefined) return { again: true };
      if (!isSwapped) await ensureDisk(core, server, after);
      await removeGuest(core, server);
      if (!isSwapped)
        await core.change(async (transaction) => {
          await checkRunning(transaction, step);
          if (!(await swapRoot(transaction, old, after))) throw superseded(server.id);
          const before_json = JSON.stringify(beforeRebuild(step, old));
          await change(core, transaction, server.id, step.operation, { before_json });
          if (input.isRevert === true) await addUndoPoint(core, transaction, server, old.volume_id);
        });
      const { row } = await finishRebuild(core, step);
      return { row: { ...row, before_json: '{}' } };
    },
    undo: async (core, { server, input, operation }) => {
      const root = await rootOf(core, server.id);
      const created = { ...root, volume_id: String(input.newVolumeId) };
      if (root.volume_id === created.volume_id) {
        const { rebuild: before } = JSON.parse(server.before_json) as BeforeRebuild;
        // Begun by an earlier release, which may have deleted the old disk.
        if (before === undefined) return;
        await removeGuest(core, server);
        await core.change(async (transaction) => {
          await swapRoot(transaction, created, before.disk);
          await deleteRows(transaction, 'compute_undo_point', { id: before.disk.volume_id });
          await change(core, transaction, server.id, operation, before.server);
        });
      }
      await dropDisk(core, created, { force: true });
    },
    release: async (core, { input }) => {
      const old = String(input.oldVolumeId);
      await ignoreMissing(() =>
        input.isRevert === true
          ? core.engine.detach(old, String(input.diskId), { force: true })
          : core.engine.delete(old, { force: true, cascade: true }),
      );
    },
  },
  rescue: {
    run: async (core, { server, input, signal, write }) => {
      const rescue = await withSource(core, server, {
        id: String(input.diskId),
        server_id: server.id,
        kind: 'rescue',
        volume_id: String(input.volumeId),
        device: 'vda',
        boot_index: 0,
        size_gib: Number(input.sizeGib),
        ...sourceIn(input),
        delete_on_termination: 1,
        tag: null,
        connected: 0,
        created_at_us: 0,
        ...noSwapColumns,
      });
      if (rescue === undefined) return { again: true };
      await ensureDisk(core, server, rescue);
      const row = { rescue_firmware: input.firmware === 'uefi' ? ('uefi' as const) : null };
      await write(row);
      await core.db
        .insertInto('compute_disk')
        .values(rescue)
        .onConflict((conflict) => conflict.doNothing())
        .execute();
      await stopGuest(core, server);
      await startGuest(core, { ...server, ...row, mode: 'rescued' }, signal);
      return { row: { mode: 'rescued', power: 'running', before_json: beforeOf(server) } };
    },
    failed: modeByDisks,
  },
  unrescue: {
    run: async (core, { server, signal }) => {
      const { hypervisor } = core.host(server.host);
      for (const disk of await disksOf(core.db, server.id)) {
        if (disk.kind !== 'rescue') continue;
        // The rescue system needs no graceful stop. On a retry without its disk, this is skipped.
        await hypervisor.stop(server.id, { graceMs: 0 });
        await dropDisk(core, disk, { force: true });
        await deleteRows(core.db, 'compute_disk', { id: disk.id });
      }
      await startGuest(core, { ...server, mode: 'normal' }, signal);
      return { row: { mode: 'normal', power: 'running', before_json: '{}' } };
    },
    failed: modeByDisks,
  },
};

/** After a failure at any point, the server is in RESCUE exactly if it has a rescue disk. */
async function modeByDisks(
  core: ComputeCore,
  transaction: Tx,
  { serverId, operation }: { readonly serverId: string; readonly operation: Operation },
): Promise<void> {
  const disk = await findRow(transaction, 'compute_disk', { server_id: serverId, kind: 'rescue' }, [
    'id',
  ]);
  const mode = disk === undefined ? 'normal' : 'rescued';
  await change(core, transaction, serverId, operation, { mode });
}

const beforeOf = (server: { readonly power: string }) => JSON.stringify({ power: server.power });
