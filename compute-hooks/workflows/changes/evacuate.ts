/** Restarts a server after a host failure: on another host, or in place after a power loss. */
import { isFailure, messageOf } from '#common';
import type { ComputeCore } from '../../core.ts';
import { attachmentOf, disksOf } from '../../rows.ts';
import type { DiskRow, ServerRow } from '../../tables.ts';
import { ensureDisk, startGuest } from '../parts.ts';
import type { Change } from './change.ts';
import { claimCurrentHost } from './live-migrate.ts';

const retryWindowUs = 300_000_000;

export const evacuationChanges: Readonly<Record<string, Change>> = {
  evacuate: {
    run: retrying(async (core, { server, input, signal, write }) => {
      const host = String(input.host);
      // A second run must not cut off the guest that the first one started.
      if (server.host !== host) {
        const disks = await disksOf(core.db, server.id);
        const fenced = await Promise.allSettled(disks.map((disk) => fenceDisk(core, server, disk)));
        for (const result of fenced) if (result.status === 'rejected') throw result.reason;
        await write({ host, ...(typeof input.zone === 'string' ? { zone: input.zone } : {}) });
      }
      if (server.power === 'stopped') return { row: { host } };
      await startGuest(core, { ...server, host }, signal);
      return { row: { host, power: 'running' } };
    }),
    failed: async (core, transaction, { serverId, input }) => {
      await claimCurrentHost(core, transaction, { serverId, host: String(input.host) });
    },
  },
  restart: {
    run: retrying(async (core, { server, signal }) => {
      await startGuest(core, server, signal);
      return { row: { power: 'running' } };
    }),
  },
};

/** Revokes the old credentials and raises the volume's epoch, so the lost host cannot write. */
async function fenceDisk(core: ComputeCore, server: ServerRow, disk: DiskRow): Promise<void> {
  if (disk.kind !== 'volume')
    return await core.engine.detach(disk.volume_id, disk.id, { force: true });
  await core.volumes?.release(attachmentOf(disk), { force: true });
  await ensureDisk(core, server, disk);
}

/** Retries, because storage and OVN may still be recovering and no user would repeat it. */
function retrying(run: Change['run']): Change['run'] {
  return async (core, step) => {
    try {
      return await run(core, step);
    } catch (error) {
      const isTransient =
        isFailure(error) &&
        (['busy', 'unreachable', 'closed'].includes(error.kind) ||
          ['guest-failed', 'update-contended'].includes(error.code));
      const isLate = core.clock.earliestUs() - step.operation.createdAtUs > retryWindowUs;
      if (!isTransient || isLate || step.signal.aborted) throw error;
      core.log.warn({ server: step.server.id }, `retrying a server's start: ${messageOf(error)}`);
      return { again: true };
    }
  };
}
