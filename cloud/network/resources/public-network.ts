/** The initial external network. It is created once, and not recreated after a deletion. */
import { cidrOf } from '../addresses/ip.ts';
import { systemActor } from '../caller.ts';
import type { NetworkCore } from '../core.ts';
import { readBody } from '../model/attributes.ts';
import type { Kinds } from '../model/documents.ts';
import type { WriteContext } from '../model/resource.ts';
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
    const change: WriteContext = { actor: systemActor(projectId), explicit: new Set() };
    const values = (attributes: Parameters<typeof readBody>[0], body: object) => ({
      ...readBody(attributes, body, 'post').values,
      project_id: projectId,
    });
    const [network, subnet] = [networks(core), subnets(core)];
    const created = await network.create?.(
      tx,
      values(network.attributes, {
        name: 'public',
        description: 'Reachable from the machine that this cloud runs on.',
        'router:external': true,
        is_default: true,
        'provider:network_type': 'flat',
        'provider:physical_network': publicPhysical,
      }),
      change,
      {},
    );
    if (created === undefined) return;
    const subnetInput = { network_id: created.id, ip_version: 4, cidr: range, enable_dhcp: false };
    await subnet.create?.(
      tx,
      values(subnet.attributes, { ...subnetInput, name: 'public' }),
      change,
      {},
    );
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
  const leg = [...subnets].find(
    (one) => one.network_id === flat.id && one.ip_version === 4 && one.gateway_ip !== null,
  );
  return leg === undefined ? undefined : `${leg.gateway_ip}/${cidrOf(leg.cidr).prefixLength}`;
}
