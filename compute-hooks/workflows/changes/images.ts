/**
 * Creates an image as a snapshot of a server's root disk. A guest agent freezes the file systems
 * meanwhile; without one, the snapshot is crash-consistent.
 */

import { Failure } from '#common';
import type { ComputeCore } from '../../core.ts';
import { isContainer } from '../../drivers/capabilities.ts';
import { parseMap } from '../../fields.ts';
import { disksOf } from '../../rows.ts';
import type { ServerRow } from '../../tables.ts';
import { ignoreMissing } from '../missing.ts';
import type { Change } from './change.ts';

export const imageChanges: Readonly<Record<string, Change>> = {
  image: {
    run: async (core, { server, input, operation }) => {
      const root = (await disksOf(core.db, server.id)).find(({ boot_index }) => boot_index === 0);
      if (root === undefined)
        throw new Failure(
          'conflict',
          'no-root-disk',
          `Server ${server.id} has no root disk to create an image from. Snapshot its volumes instead`,
        );
      const volume = root.volume_id;
      await whileFrozen(core, server, () =>
        core.engine.snapshot(volume, { id: operation.id, name: String(input.name) }),
      );
      await core.images.fill(
        String(input.imageId),
        { volume, snapshot: operation.id },
        { isContainer: isContainer(server) },
      );
      await ignoreMissing(() => core.engine.deleteSnapshot(volume, operation.id));
      return undefined;
    },
    undo: async (core, { server, input, operation }) => {
      for (const disk of await disksOf(core.db, server.id))
        if (disk.boot_index === 0)
          await ignoreMissing(() => core.engine.deleteSnapshot(disk.volume_id, operation.id));
      await core.images.abandon(String(input.imageId));
    },
  },
};

/** The disk can be snapshotted even while the server's host is unreachable. */
async function whileFrozen(
  core: ComputeCore,
  server: ServerRow,
  work: () => Promise<unknown>,
): Promise<void> {
  const isRunning = server.power === 'running';
  const hypervisor = isRunning ? core.hosts.get(server.host ?? '')?.hypervisor : undefined;
  const isFrozen = (await hypervisor?.freeze(server.id)) === true;
  try {
    if (isRunning && !isFrozen && requiresQuiesce(server))
      throw new Failure(
        'conflict',
        'not-quiesced',
        `Server ${server.id} has os_require_quiesce set, but no guest agent froze its file systems. Start qemu-guest-agent, or stop the server first`,
      );
    await work();
  } finally {
    if (isFrozen) await hypervisor?.thaw(server.id);
  }
}

const requiresQuiesce = ({ image_json }: ServerRow): boolean =>
  /^(1|true|yes|on)$/i.test(parseMap(image_json).os_require_quiesce ?? '');
