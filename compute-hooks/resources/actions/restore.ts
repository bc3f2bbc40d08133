/** Restoring a soft-deleted server. A retired one needs quota, a host and its boot volume again. */
import type { Request } from '../../caller.ts';
import type { ComputeCore } from '../../core.ts';
import { conflicting } from '../../failures.ts';
import { parseFlavor } from '../../guests/flavor-spec.ts';
import { begin } from '../../operations.ts';
import { restoreQuota } from '../../quotas.ts';
import { disksOf } from '../../rows.ts';
import type { ServerRow } from '../../tables.ts';
import { outlivesServer, quotaHoldersOf } from '../../workflows/changes/retire.ts';
import { findVolume } from '../servers/server-disks.ts';
import { type Action, accepted, beginChange, serverInState } from './action.ts';
import { reschedule } from './moves.ts';

const restoring = { action: 'restore', kind: 'server.restore', states: ['soft-delete'] } as const;

export const restoreAction: Action = {
  policy: 'os_compute_api:os-deferred-delete:restore',
  run: async (core, request, row) => {
    if (row.retired_until_us === null)
      await beginChange(core, request, row, { ...restoring, change: 'restore' });
    else await restoreRetired(core, request, row);
    return accepted;
  },
};

async function restoreRetired(core: ComputeCore, request: Request, row: ServerRow): Promise<void> {
  const boot = (await disksOf(core.db, row.id)).find((disk) => disk.boot_index === 0);
  if (boot !== undefined && outlivesServer(boot)) {
    const { id, status } = await findVolume(core, row.project_id, boot.volume_id);
    if (status !== 'available')
      throw conflicting(
        `Server ${row.id} boots from volume ${id}, which is ${status}. Restore or detach the volume first.`,
      );
  }
  await core.changeOf(row.project_id, async (transaction) => {
    const now = await serverInState(transaction, row.id, restoring.action, restoring.states);
    for (const holder of await quotaHoldersOf(transaction, now.id))
      await restoreQuota(core, transaction, holder);
    const placed = await reschedule(core, transaction, now, {
      flavor: parseFlavor(now.flavor_json),
      zone: now.zone,
    });
    await begin(core, transaction, request, {
      server: now,
      kind: restoring.kind,
      action: restoring.action,
      workflow: 'server.change',
      input: { serverId: now.id, change: 'unretire', input: placed },
    });
  });
}
