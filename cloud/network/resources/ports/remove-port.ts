/** Deletes a port, releases its addresses and clears references to it. */

import { releaseIp } from '../../addresses/allocation.ts';
import type { NetworkCore, Tx } from '../../core.ts';
import { removeFirewallPort } from '../../firewalls/groups.ts';
import type { Port } from '../../model/documents.ts';
import { unclaim } from '../../model/store.ts';
import { removeTapsOf } from '../../taps/mirroring.ts';

export const disassociated = { port_id: null, fixed_ip_address: null, router_id: null };

export async function removePort(core: NetworkCore, tx: Tx, port: Port): Promise<void> {
  for (const floating of await core.list(tx, 'floatingip', { by: { port_id: port.id } }))
    await core.update(tx, 'floatingip', floating, disassociated);
  for (const forwarding of await core.list(tx, 'port_forwarding', { by: { port_id: port.id } }))
    await core.remove(tx, forwarding);
  await removeFirewallPort(core, tx, port.id);
  await removeTapsOf(core, tx, port.id);
  for (const fixed of port.fixed_ips) await releaseIp(tx, fixed, port.id);
  await unclaim(tx, `mac ${port.network_id}`, port.mac_address, port.id);
  await core.remove(tx, port);
}
