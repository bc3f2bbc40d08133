/** The health of VPNs, and their nodes in the topology. */
import {
  listVpn,
  type RemoteUser,
  type Site,
  type VpnResource,
  type VpnService,
} from '../../api/functions/vpn.ts';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { Collection } from '../../live/collection.ts';
import type { Appliance } from '../networks/appliance.ts';

export function healthOf(one: VpnResource & { readonly connected?: boolean }): Appliance['health'] {
  if (!one.admin_state_up) return { word: w.disabled, kind: 'off' };
  if (one.status === 'ACTIVE')
    return { word: one.connected ? p.vpn.connected : p.vpn.active, kind: 'good' };
  if (one.status.startsWith('PENDING')) return { word: p.vpn.pending, kind: 'working' };
  return { word: one.status === 'DOWN' ? p.vpn.down : p.vpn.error, kind: 'bad' };
}

/** One node for each site, and one for the remote users of each router. */
export const vpnAppliances = new Collection<Appliance>(async () => {
  const [services, sites, users] = await Promise.all([
    listVpn<VpnService>('vpnservice'),
    listVpn<Site>('ipsec_site_connection'),
    listVpn<RemoteUser>('remote_user'),
  ]);
  const node = (one: VpnResource, router: string): Appliance => ({
    id: one.id,
    name: one.name,
    type: 'VPN',
    icon: 'lock',
    href: '/vpn',
    health: healthOf(one),
    attachedTo: [router],
  });
  const enabled = users.filter((user) => user.admin_state_up);
  return [
    ...services.flatMap((service) => {
      const own = sites.filter((site) => site.vpnservice_id === service.id);
      return (own.length > 0 ? own : [service]).map((one) => node(one, service.router_id));
    }),
    ...[...new Map(enabled.map((user) => [user.router_id, user]))].map(([router, user]) => {
      const gateway = { ...user, name: 'WireGuard', connected: false };
      return node(gateway, router);
    }),
  ];
});
