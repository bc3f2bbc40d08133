/** After a restore onto other hardware, moves all servers to this machine and forgets the rest. */

import { deleteRows } from '#core/state';
import { serversByAge } from '../availability/eligibility.ts';
import type { ComputeCore } from '../core.ts';
import { removeHost } from '../resources/hosts.ts';
import { claim, claimOf } from '../scheduler.ts';
import { changeServers } from '../server-rows.ts';
import type { ServerRow } from '../tables.ts';

/**
 * Can be repeated. The servers are shut off, since their memory is lost, and may overcommit the
 * host. Bare-metal nodes have their own disks, and stay.
 */
export async function forgetLostHosts(core: ComputeCore): Promise<void> {
  const hosts = await core.db
    .selectFrom('compute_host')
    .select(['id', 'name'])
    .where('type', '<>', 'ironic')
    .orderBy('name')
    .execute();
  const own = hosts.find(({ name }) => core.hosts.has(name));
  if (own === undefined) return;
  for (const host of hosts) {
    const target = core.hosts.has(host.name) ? host : own;
    for (const server of await serversByAge(core.db, host.name))
      await core.change(async (transaction) => {
        await changeServers(core, transaction, (row) => [row('id', '=', server.id)], {
          host: target.name,
          power: 'stopped',
          before_json: withHost(server, target.name),
          updated_at_us: core.clock.latestUs(),
        });
        if (target !== host) await claim(core, transaction, target.id, claimOf(server));
      });
    if (target !== host)
      await core.change(async (transaction) => {
        await deleteRows(transaction, 'compute_allocation', { provider_id: host.id });
        await removeHost(transaction, host.id);
      });
  }
}

/** A resize that is reverted returns to this host. */
const withHost = ({ mode, before_json }: ServerRow, host: string): string =>
  mode === 'resized' ? JSON.stringify({ ...JSON.parse(before_json), host }) : before_json;
