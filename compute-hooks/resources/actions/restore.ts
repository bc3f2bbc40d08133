/** Restoring a soft-deleted server. A retired one needs quota, a host and its boot volume again. */
import type { ComputeCore, Tx } from '../../core.ts';
import { conflicting } from '../../failures.ts';
import { parseFlavor } from '../../guests/flavor-spec.ts';
import { restoreQuota } from '../../quotas.ts';
import { disksOf } from '../../rows.ts';
import type { ServerRow } from '../../tables.ts';
import { outlivesServer, quotaHoldersOf } from '../../workflows/changes/retire.ts';
import { findVolume, reserveVolume } from '../servers/server-disks.ts';
import { type Action, accepted, startChange, withIdleServer } from './action.ts';
import { reschedule } from './moves.ts';

const restoring = { action: 'restore', kind: 'server.restore', states: ['soft-delete'] } as const;

export const restoreAction: Action = {
  policy: 'os_compute_api:os-deferred-delete:restore',
  run: async (core, request, row) => {
    await withIdleServer(core, request, row, restoring, async (transaction, server) => {
      const how =
        server.retired_until_us === null
          ? { change: 'restore' }
          : { change: 'unretire', input: await reinstate(core, transaction, server) };
      await startChange(core, transaction, request, server, { ...restoring, ...how });
    });
    return accepted;
  },
};

/** Takes a retired server's quota again, and returns its new host. */
async function reinstate(core: ComputeCore, transaction: Tx, server: ServerRow) {
  const boot = (await disksOf(transaction, server.id)).find((disk) => disk.boot_index === 0);
  if (boot !== undefined && outlivesServer(boot)) {
    const { id, status } = await findVolume(core, server.project_id, boot.volume_id, transaction);
    if (status !== 'available')
      throw conflicting(
        `Server ${server.id} boots from volume ${id}, which is ${status}. Restore or detach the volume first.`,
      );
    await reserveVolume(core, transaction, server, boot);
  }
  for (const holder of await quotaHoldersOf(transaction, server.id))
    await restoreQuota(core, transaction, holder);
  return await reschedule(core, transaction, server, {
    flavor: parseFlavor(server.flavor_json),
    zone: server.zone,
  });
}
