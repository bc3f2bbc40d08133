/**
 * A retired server is soft-deleted and keeps only its own disks. It gives up its host, ports, quota
 * and other volumes, so that it blocks neither its replacement nor the deletion of its networks. It
 * is restored like a shelved server, without ports.
 */
import type { ComputeCore, Tx } from '../../core.ts';
import { disksOf } from '../../rows.ts';
import { release } from '../../scheduler.ts';
import { updateServers } from '../../server-rows.ts';
import type { DiskRow } from '../../tables.ts';
import {
  closeDisks,
  dropDisk,
  ensureDisk,
  releasePorts,
  removeGuest,
  startGuest,
} from '../parts.ts';
import type { Change } from './change.ts';

export const outlivesServer = (disk: DiskRow): boolean =>
  disk.kind === 'volume' && disk.delete_on_termination === 0;

/** The quota holder IDs of the server and of the volumes that are deleted with it. */
export async function quotaHoldersOf(transaction: Tx, serverId: string): Promise<string[]> {
  const own = (await disksOf(transaction, serverId)).filter(
    (disk) => disk.kind === 'volume' && !outlivesServer(disk),
  );
  return [serverId, ...own.map((disk) => disk.volume_id)];
}

async function vacate(core: ComputeCore, transaction: Tx, serverId: string): Promise<void> {
  await release(transaction, serverId);
  for (const holder of await quotaHoldersOf(transaction, serverId))
    await core.quotas.setAside(transaction, holder, core.settings.retiredQuotaMultiple);
}

export const retireChanges: Readonly<Record<string, Change>> = {
  retire: {
    run: async (core, { server, input }) => {
      const hypervisor = core.hosts.get(server.host ?? '')?.hypervisor;
      await hypervisor?.stop(server.id, { graceMs: core.settings.stopGraceMs });
      await removeGuest(core, server);
      await closeDisks(core, server);
      await releasePorts(core, server);
      await core.db.deleteFrom('compute_port').where('server_id', '=', server.id).execute();
      for (const disk of await disksOf(core.db, server.id)) {
        if (!outlivesServer(disk) && disk.kind !== 'rescue') continue;
        await dropDisk(core, disk, { force: true });
        // The row of the boot volume stays: a restore attaches that volume again.
        if (disk.boot_index !== 0 || disk.kind === 'rescue')
          await core.db.deleteFrom('compute_disk').where('id', '=', disk.id).execute();
      }
      const untilUs = core.clock.latestUs() + Number(input.retiredMs) * 1_000;
      return {
        row: { mode: 'soft-deleted', power: 'stopped', host: null, retired_until_us: untilUs },
        commit: (transaction) => vacate(core, transaction, server.id),
      };
    },
  },
  unretire: {
    isBegunByRequest: true,
    run: async (core, { server, input, signal, write }) => {
      const row = { host: String(input.host), zone: String(input.zone) };
      await write(row);
      const placed = { ...server, ...row };
      for (const disk of await disksOf(core.db, server.id))
        if (outlivesServer(disk)) await ensureDisk(core, placed, disk);
      await startGuest(core, placed, signal);
      return { row: { mode: 'normal', power: 'running', retired_until_us: null } };
    },
    failed: async (core, transaction, { serverId }) => {
      await vacate(core, transaction, serverId);
      await updateServers(transaction, (row) => row('id', '=', serverId), { host: null });
    },
    undo: async (core, { server, input }) => {
      await removeGuest(core, { ...server, host: String(input.host) });
      await closeDisks(core, server);
      for (const disk of await disksOf(core.db, server.id))
        if (outlivesServer(disk)) await dropDisk(core, disk, { force: true });
    },
  },
};
