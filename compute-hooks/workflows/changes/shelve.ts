/** Shelving releases a server's host. Unlike in Nova it copies no disks: they are volumes. */

import type { ComputeCore } from '../../core.ts';
import { unplugPorts } from '../../guests/guest-spec.ts';
import { portsOf } from '../../rows.ts';
import { release } from '../../scheduler.ts';
import { updateServers } from '../../server-rows.ts';
import type { ServerRow } from '../../tables.ts';
import { closeDisks, ensurePorts, removeGuest, startGuest, stopGuest } from '../parts.ts';
import type { Change } from './change.ts';

async function leaveHost(core: ComputeCore, server: ServerRow): Promise<void> {
  await removeGuest(core, server);
  await unplugPorts(core, server);
  await closeDisks(core, server);
  for (const port of await portsOf(core.db, server.id)) await core.ports?.unbind(port.port_id);
}

export const shelveChanges: Readonly<Record<string, Change>> = {
  shelve: {
    run: async (core, { server }) => {
      await stopGuest(core, server);
      await leaveHost(core, server);
      return {
        row: { mode: 'offloaded', power: 'stopped', host: null },
        commit: (transaction) => release(transaction, server.id),
      };
    },
  },
  unshelve: {
    run: async (core, { server, input, signal, write }) => {
      const row = { host: String(input.host), zone: String(input.zone) };
      await write(row);
      const placed = { ...server, ...row };
      await ensurePorts(core, placed);
      await startGuest(core, placed, signal);
      return { row: { mode: 'normal', power: 'running' } };
    },
    failed: async (_core, transaction, { serverId }) => {
      await release(transaction, serverId);
      await updateServers(transaction, (row) => row('id', '=', serverId), { host: null });
    },
    undo: async (core, { server, input }) => {
      await leaveHost(core, { ...server, host: String(input.host) });
    },
  },
};
