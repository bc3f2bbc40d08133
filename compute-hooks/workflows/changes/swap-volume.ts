/**
 * Volume swap: replaces a running server's volume with a copy, under the same device name.
 *
 *  1. The request reserves the new volume, and the hypervisor mirrors the old one to it.
 *  2. The guest pauses, which flushes both, and the row is switched. This is the point of no
 *     return. Invariant: the new volume has every acknowledged write, whatever crashes.
 *  3. The hypervisor pivots to the new volume, and the guest resumes.
 *  4. The old volume is released.
 *
 * An interruption before step 2 releases the new volume, and one after it rolls forward. A guest
 * that stopped in between starts with the new volume.
 */

import { updateRows } from '#core/state';
import type { ComputeCore, ComputeHost } from '../../core.ts';
import { guestDisk } from '../../guests/guest-spec.ts';
import { attachmentOf, disksOf } from '../../rows.ts';
import type { DiskRow, ServerRow } from '../../tables.ts';
import { ignoreMissing } from '../missing.ts';
import { ensureDisk } from '../parts.ts';
import type { Change, ChangeStep } from './change.ts';

interface Swap {
  readonly server: ServerRow;
  readonly disk: DiskRow;
}

export const swapChanges: Readonly<Record<string, Change>> = {
  'swap-volume': {
    isBegunByRequest: true,
    run: async (core, step) => {
      const swap = await findSwap(core, step);
      if (swap === undefined) return undefined;
      const isNew = swap.disk.volume_id === step.input.volumeId;
      const copied = isNew ? swap : await copy(core, step, swap);
      await finish(core, copied, core.host(swap.server.host));
      return undefined;
    },
    undo: async (core, step) => {
      const swap = await findSwap(core, step);
      if (swap === undefined) return;
      const { server, disk } = swap;
      // Does not wait for an unreachable host, which would block evacuation. The host is fenced.
      const host = core.hosts.get(server.host ?? '');
      if (disk.volume_id === step.input.volumeId) return finish(core, swap, host);
      const hypervisor = host?.hypervisor;
      if (hypervisor !== undefined && (await hypervisor.power(server.id)) !== 'off') {
        await hypervisor.unmirrorDisk(server.id, disk.id);
        if (server.power === 'running') await hypervisor.resume(server.id);
      }
      await releaseOther(core, disk);
    },
  },
};

/** Undefined if the swap has already ended. */
async function findSwap(
  core: ComputeCore,
  { server, input }: Pick<ChangeStep, 'server' | 'input'>,
): Promise<Swap | undefined> {
  const disk = (await disksOf(core.db, server.id)).find(({ id }) => id === String(input.diskId));
  if (disk === undefined || disk.other_volume_id === null) return undefined;
  return { server, disk };
}

const exchanged = (disk: DiskRow): DiskRow => ({
  ...disk,
  volume_id: disk.other_volume_id ?? disk.volume_id,
  attachment_id: disk.other_attachment_id,
  other_volume_id: disk.volume_id,
  other_attachment_id: attachmentOf(disk),
});

async function copy(core: ComputeCore, step: ChangeStep, swap: Swap): Promise<Swap> {
  const { server } = swap;
  const host = core.host(server.host);
  const disk = exchanged(swap.disk);
  await ensureDisk(core, server, disk);
  await host.hypervisor.mirrorDisk(server.id, await guestDisk(core, host, server, disk), {
    signal: step.signal,
    progress: ({ doneBytes, totalBytes }) => step.progress(doneBytes, totalBytes, 'bytes'),
  });
  await host.hypervisor.pause(server.id);
  step.signal.throwIfAborted();
  const { volume_id, attachment_id, other_volume_id, other_attachment_id } = disk;
  const changes = { volume_id, attachment_id, other_volume_id, other_attachment_id };
  await updateRows(core.db, 'compute_disk', { id: disk.id }, changes);
  return { ...swap, disk };
}

async function finish(
  core: ComputeCore,
  { server, disk }: Swap,
  host: ComputeHost | undefined,
): Promise<void> {
  if (host !== undefined && (await host.hypervisor.power(server.id)) !== 'off') {
    const { hypervisor } = host;
    const there = await guestDisk(core, host, server, disk);
    // Restarts a mirror that just failed. That is safe: the guest is paused or has pivoted.
    await hypervisor.mirrorDisk(server.id, there, {
      signal: new AbortController().signal,
      progress: () => {},
    });
    await hypervisor.pivotDisk(server.id, there);
    if (server.power === 'running') await hypervisor.resume(server.id);
  }
  await core.volumes?.complete(attachmentOf(disk));
  await releaseOther(core, disk);
}

async function releaseOther(core: ComputeCore, disk: DiskRow): Promise<void> {
  const { other_attachment_id: attachment } = disk;
  if (attachment !== null) await ignoreMissing(async () => core.volumes?.release(attachment));
  const changes = { other_volume_id: null, other_attachment_id: null };
  await updateRows(core.db, 'compute_disk', { id: disk.id }, changes);
}
