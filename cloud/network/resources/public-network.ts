/** The initial external network. It is created once, and not recreated after a deletion. */
import { cidrOf } from '../addresses/ip.ts';
import type { NetworkCore } from '../core.ts';
import type { Kinds } from '../model/documents.ts';
import { createAsSystem } from '../model/resource.ts';
import { claim, claimant } from '../model/store.ts';
import { networks } from './networks.ts';
import { subnets } from './subnets.ts';

/** The physical network that connects to the machine itself. */
export const publicPhysical = 'public';

export async function ensurePublic(
  core: NetworkCore,
  projectId: string,
  range: string,
): Promise<void> {
  const marker = ['made at first start', 'public'] as const;
  if ((await claimant(core.db, ...marker)) !== undefined) return;
  await core.change(async (tx) => {
    if (!(await claim(tx, ...marker, 'first start'))) return;
    const created = await createAsSystem(tx, networks(core), projectId, {
      name: 'public',
      description: 'Reachable from the machine that this cloud runs on.',
      'router:external': true,
      is_default: true,
      'provider:network_type': 'flat',
      'provider:physical_network': publicPhysical,
    });
    const subnetInput = { network_id: created.id, ip_version: 4, cidr: range, enable_dhcp: false };
    await createAsSystem(tx, subnets(core), projectId, { ...subnetInput, name: 'public' });
  }, 'network subnets');
}

/** The first address of the range, which is the gateway of `public`. */
export async function hostAddress(core: NetworkCore): Promise<string | undefined> {
  return hostAddressOf(await core.list(core.db, 'network'), await core.list(core.db, 'subnet'));
}

export function hostAddressOf(
  networks: Iterable<Kinds['network']>,
  subnets: Iterable<Kinds['subnet']>,
): string | undefined {
  const flat = [...networks].find((one) => one['provider:physical_network'] === publicPhysical);
  if (flat === undefined) return undefined;
  const subnet = [...subnets].find(
    (one) => one.network_id === flat.id && one.ip_version === 4 && one.gateway_ip !== null,
  );
  return subnet === undefined
    ? undefined
    : `${subnet.gateway_ip}/${cidrOf(subnet.cidr).prefixLength}`;
}
