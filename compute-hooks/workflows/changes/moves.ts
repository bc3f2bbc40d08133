/**
 * Resize and cold migration. Every host reaches the disks, so the guest just restarts on the
 * destination. A resize first snapshots the root disk, so that it can be reverted.
 */

import { isFailure } from '#common';
import { findRow, findRows, updateRows } from '#core/state';
import type { ComputeCore, Tx } from '../../core.ts';
import { type FlavorSpec, parseFlavor, quotaAmounts } from '../../guests/flavor-spec.ts';
import { settleMigration } from '../../moves.ts';
import { holdQuota } from '../../quotas.ts';
import { disksOf } from '../../rows.ts';
import { claim, claimOf } from '../../scheduler.ts';
import type { DiskRow, ServerRow } from '../../tables.ts';
import { ignoreMissing } from '../missing.ts';
import { diskName, gib, removeGuest, startGuest } from '../parts.ts';
import type { Change, ChangeStep } from './change.ts';
import { claimCurrentHost } from './live-migrate.ts';
import { checkRunning } from './rebuild.ts';

export interface ResizeOrigin {
  readonly flavor: FlavorSpec;
  readonly host: string;
  readonly power: string;
  readonly snapshot: string;
}

const parseBefore = (server: ServerRow): ResizeOrigin =>
  JSON.parse(server.before_json) as ResizeOrigin;

const rootOf = async (core: ComputeCore, serverId: string): Promise<DiskRow | undefined> =>
  (await disksOf(core.db, serverId)).find(({ kind }) => kind === 'root');

export const moveChanges: Readonly<Record<string, Change>> = {
  resize: {
    run: async (core, { server, input, operation, signal, write }) => {
      const flavor = input.flavor as FlavorSpec;
      const host = String(input.host);
      const before = input.before as ResizeOrigin;
      const old = core.host(before.host);
      await old.hypervisor.stop(server.id, { graceMs: core.settings.stopGraceMs });
      if (host !== before.host) await removeGuest(core, { ...server, host: before.host });
      const root = await rootOf(core, server.id);
      if (root !== undefined) {
        await core.engine.snapshot(root.volume_id, { id: before.snapshot, name: operation.id });
        if (flavor.diskGib > root.size_gib) {
          await core.engine.extend(root.volume_id, flavor.diskGib * gib);
          await setSize(core, root.id, flavor.diskGib);
        }
      }
      const row = {
        flavor_id: flavor.id,
        flavor_json: JSON.stringify(flavor),
        host,
        before_json: JSON.stringify(before),
      };
      await write(row);
      if (before.power !== 'stopped') await startGuest(core, { ...server, ...row }, signal);
      return {
        row: { mode: 'resized', power: before.power === 'stopped' ? 'stopped' : 'running' },
      };
    },
    failed: async (core, transaction, { serverId, input }) => {
      const before = input.before as ResizeOrigin;
      await restoreClaims(core, transaction, serverId, before);
    },
    // The root disk is not reverted, because the guest may already have written to it.
    undo: async (core, step) => {
      const before = step.input.before as ResizeOrigin;
      await removeGuest(core, step.server);
      const returned = await moveBack(core, step, before);
      if (before.power === 'stopped') return;
      try {
        await startGuest(core, returned, step.signal);
      } catch (error) {
        if (!isFailure(error)) throw error;
        // The server ends in ERROR anyway. Endless retries would block its reboot and deletion.
        core.log.warn(
          { err: error, server: returned.id },
          'could not restart the guest after a failed resize',
        );
      }
    },
  },
  'confirm-resize': {
    run: async (core, { server }) => {
      const { snapshot } = parseBefore(server);
      const root = await rootOf(core, server.id);
      if (root !== undefined)
        await ignoreMissing(() => core.engine.deleteSnapshot(root.volume_id, snapshot));
      return {
        row: { mode: 'normal', before_json: '{}' },
        commit: (transaction) => settleMigration(core, transaction, server.id, 'confirmed'),
      };
    },
  },
  'revert-resize': {
    run: async (core, step) => {
      const { server, signal } = step;
      if (server.mode !== 'resized') return undefined;
      const before = parseBefore(server);
      await removeGuest(core, server);
      await revertRoot(core, step, before);
      const returned = await moveBack(core, step, before);
      if (before.power !== 'stopped') await startGuest(core, returned, signal);
      return {
        row: {
          mode: 'normal',
          before_json: '{}',
          power: before.power === 'stopped' ? 'stopped' : 'running',
        },
        commit: async (transaction) => {
          await restoreClaims(core, transaction, server.id, before);
          await settleMigration(core, transaction, server.id, 'reverted');
        },
      };
    },
    undo: async (core, { input }) => {
      // In this order, a paused controller that swaps the disk late cannot make both look unused.
      await dropUnused(core, input.oldVolumeId);
      await dropUnused(core, input.newVolumeId);
    },
    release: (core, { input }) => dropUnused(core, input.oldVolumeId),
  },
  relocate: {
    run: async (core, { server, input }) => {
      await removeGuest(core, { ...server, host: String(input.from) });
      return { row: { host: String(input.host) } };
    },
    failed: async (core, transaction, { serverId, input }) => {
      await claimCurrentHost(core, transaction, { serverId, host: String(input.host) });
    },
  },
};

async function setSize(core: ComputeCore, diskId: string, size_gib: number): Promise<void> {
  await updateRows(core.db, 'compute_disk', { id: diskId }, { size_gib });
}

/** The input of a revert. It names a second volume if the resize has extended the root disk. */
export async function planRevert(core: ComputeCore, transaction: Tx, server: ServerRow) {
  const root = (await disksOf(transaction, server.id)).find(({ kind }) => kind === 'root');
  const hasGrown = parseFlavor(server.flavor_json).diskGib > parseBefore(server).flavor.diskGib;
  return root !== undefined && hasGrown
    ? { oldVolumeId: root.volume_id, newVolumeId: core.newId() }
    : {};
}

/**
 * As in Nova, writes since the resize are lost. Volumes cannot shrink, so an extended disk is
 * replaced by a clone of the snapshot, which has the former size.
 */
async function revertRoot(core: ComputeCore, step: ChangeStep, { snapshot }: ResizeOrigin) {
  const { server, input } = step;
  const root = await rootOf(core, server.id);
  if (root === undefined || root.volume_id === input.newVolumeId) return;
  const volume = root.volume_id;
  await ignoreMissing(() => core.engine.detach(volume, root.id, { force: true }));
  const { newVolumeId: id } = input;
  // The snapshot is gone if an earlier revert failed after it had rolled the disk back.
  await ignoreMissing(async () => {
    if (typeof id !== 'string')
      return void (await core.engine.revert(volume, { snapshot }, snapshot));
    const spec = { id, name: diskName(server, root.device), project: server.project_id };
    const { sizeBytes } = await core.engine.create({ ...spec, from: { volume, snapshot } });
    await core.change(async (transaction) => {
      await checkRunning(transaction, step);
      const disk = { volume_id: id, size_gib: Math.ceil(sizeBytes / gib) };
      await updateRows(transaction, 'compute_disk', { id: root.id, volume_id: volume }, disk);
    });
  });
}

/** Deletes a volume of a revert, unless it is a server's disk. */
async function dropUnused(core: ComputeCore, id: unknown): Promise<void> {
  if (typeof id !== 'string') return;
  if ((await findRows(core.db, 'compute_disk', { volume_id: id })).length === 0)
    await ignoreMissing(() => core.engine.delete(id, { force: true, cascade: true }));
}

/** Restores the old flavor and host of a server without a guest, and returns its new row. */
async function moveBack(
  core: ComputeCore,
  { server, write }: Pick<ChangeStep, 'server' | 'write'>,
  before: ResizeOrigin,
): Promise<ServerRow> {
  const root = await rootOf(core, server.id);
  if (root !== undefined) {
    await ignoreMissing(() => core.engine.detach(root.volume_id, root.id, { force: true }));
    await ignoreMissing(() => core.engine.deleteSnapshot(root.volume_id, before.snapshot));
  }
  const row = {
    flavor_id: before.flavor.id,
    flavor_json: JSON.stringify(before.flavor),
    host: before.host,
  };
  await write(row);
  return { ...server, ...row, mode: 'normal' };
}

async function restoreClaims(
  core: ComputeCore,
  transaction: Tx,
  serverId: string,
  before: ResizeOrigin,
): Promise<void> {
  const row = await findRow(transaction, 'compute_server', { id: serverId });
  const host = await findRow(transaction, 'compute_host', { name: before.host }, ['id']);
  if (row === undefined || host === undefined) return;
  await claim(core, transaction, host.id, { ...claimOf(row), flavor: before.flavor });
  const who = { scope: row.project_id, holder: serverId };
  await holdQuota(core, transaction, who, quotaAmounts(before.flavor));
}
