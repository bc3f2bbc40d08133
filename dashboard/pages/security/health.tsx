/** The health of firewalls and tap services, and their nodes in the topology. */
import {
  type Firewall,
  list,
  listFlows,
  type Monitored,
  type TapService,
} from '../../api/functions/security.ts';
import { listNetworking, type Port } from '../../api/network.ts';
import { StateWithReason } from '../../components/state.tsx';
import { p } from '../../i18n/pages.ts';
import { Collection } from '../../live/collection.ts';
import type { Appliance } from '../networks/appliance.ts';

function healthOf({ status }: Monitored): Appliance['health'] {
  if (status === 'ACTIVE') return { word: p.vpn.active, kind: 'good' };
  if (status === 'INACTIVE') return { word: p.security.inactive, kind: 'off' };
  if (status.startsWith('PENDING')) return { word: p.vpn.pending, kind: 'working' };
  return { word: status === 'DOWN' ? p.vpn.down : p.vpn.error, kind: 'bad' };
}

export const Health = ({ of }: { readonly of: Monitored }) => (
  <StateWithReason {...healthOf(of)} reason={of.status_reason} />
);

export const securityAppliances = new Collection<Appliance>(async () => {
  const [groups, services, flows] = await Promise.all([
    list<Firewall>('firewall_group'),
    list<TapService>('tap_service'),
    listFlows(),
  ]);
  const applied = groups.filter((one) => one.ports.length > 0);
  const ports = applied.length + flows.length === 0 ? [] : await listNetworking<Port>('ports');
  const node = (one: Monitored, portIds: readonly string[]) => ({
    id: one.id,
    name: one.name,
    health: healthOf(one),
    attachedTo: [
      ...new Set(ports.filter(({ id }) => portIds.includes(id)).map((port) => port.network_id)),
    ],
  });
  return [
    ...applied.map(
      (one): Appliance => ({
        ...node(one, one.ports),
        type: p.security.firewall,
        icon: 'shield',
        href: `/firewalls/${one.id}`,
      }),
    ),
    ...services.map(
      (one): Appliance => ({
        ...node(
          one,
          flows.filter((flow) => flow.tap_service_id === one.id).map((flow) => flow.source_port),
        ),
        type: one.port_id === null ? p.security.detector : p.security.mirror,
        icon: 'search',
        href: '/detection',
      }),
    ),
  ];
});
