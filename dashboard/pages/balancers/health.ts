/** The health of load balancers, and their nodes in the topology. */
import { type BalancerPart, listBalancers } from '../../api/functions/balancers.ts';
import { p } from '../../i18n/pages.ts';
import { Collection } from '../../live/collection.ts';
import type { Appliance } from '../networks/appliance.ts';

const kinds = {
  ONLINE: 'good',
  OFFLINE: 'off',
  DEGRADED: 'bad',
  ERROR: 'bad',
  DRAINING: 'off',
  NO_MONITOR: 'off',
} as const;

export function healthOf({
  provisioning_status,
  operating_status,
}: BalancerPart): Appliance['health'] {
  if (provisioning_status.startsWith('PENDING'))
    return { word: p.balancers.pending, kind: 'working' };
  const status = provisioning_status === 'ERROR' ? 'ERROR' : operating_status;
  return { word: p.balancers.states[status], kind: kinds[status] };
}

export const balancerAppliances = new Collection<Appliance>(async () =>
  (await listBalancers()).map((one) => ({
    id: one.id,
    name: one.name,
    type: p.balancers.one,
    icon: 'balancer',
    href: `/load-balancers/${one.id}`,
    health: healthOf(one),
    attachedTo: [one.vip_network_id],
  })),
);
