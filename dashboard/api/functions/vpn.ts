/** IPsec site connections, their gateways, and WireGuard users. */
import { Collection, type Named } from '../../live/collection.ts';
import { call } from '../http.ts';
import { networkApi } from '../network.ts';
import { sessionIdOf } from '../session.ts';

export interface VpnResource extends Named {
  readonly status: string;
  readonly status_reason: string | null;
  readonly admin_state_up: boolean;
}

export interface VpnService extends VpnResource {
  readonly router_id: string;
  readonly subnet_id: string | null;
  readonly external_v4_ip: string;
}

export interface Site extends VpnResource {
  readonly vpnservice_id: string;
  readonly peer_address: string;
  readonly ikepolicy_id: string;
  readonly ipsecpolicy_id: string;
  readonly local_ep_group_id: string | null;
  readonly peer_ep_group_id: string | null;
}

export interface RemoteUser extends VpnResource {
  readonly router_id: string;
  readonly address: string;
  readonly connected: boolean;
  readonly configuration: string;
}

const paths = {
  ikepolicy: 'ikepolicies',
  ipsecpolicy: 'ipsecpolicies',
  endpoint_group: 'endpoint-groups',
  vpnservice: 'vpnservices',
  ipsec_site_connection: 'ipsec-site-connections',
  remote_user: 'remote-users',
} as const;
type Kind = keyof typeof paths;

const urlOf = (kind: Kind): string => `${networkApi}/vpn/${paths[kind]}`;

export async function listVpn<T>(kind: Kind, filter = {}): Promise<readonly T[]> {
  const query = new URLSearchParams({ ...filter, project_id: sessionIdOf('project') });
  const answer = await call<Record<string, readonly T[]>>(`${urlOf(kind)}?${query}`);
  return answer[paths[kind].replaceAll('-', '_')] ?? [];
}

export const createVpn = async <T extends Named>(kind: Kind, values: object): Promise<T> =>
  (await call<Record<Kind, T>>(urlOf(kind), { method: 'POST', body: { [kind]: values } }))[kind];

export const deleteVpn = (kind: Kind, id: string): Promise<void> =>
  call(`${urlOf(kind)}/${id}`, { method: 'DELETE' });

export const vpnServices = new Collection<VpnService>(() => listVpn('vpnservice'));
export const sites = new Collection<Site>(() => listVpn('ipsec_site_connection'));
export const remoteUsers = new Collection<RemoteUser>(() => listVpn('remote_user'));

export const suite = { encryption_algorithm: 'aes-256', auth_algorithm: 'sha256', pfs: 'group14' };
/** Marks the policies and groups that are deleted with their connection. */
const description = 'Created by the dashboard for one site connection';

interface NewSite {
  readonly name: string;
  readonly router: Named;
  readonly serviceId: string | undefined;
  readonly subnetIds: readonly string[];
  readonly peerCidrs: readonly string[];
  readonly peer: Readonly<Record<'peer_address' | 'peer_id' | 'psk', string>>;
}

/** If a step fails, the earlier steps are undone. */
export async function createSite({
  name,
  router,
  serviceId,
  subnetIds,
  peerCidrs,
  peer,
}: NewSite): Promise<void> {
  const created: (readonly [Kind, string])[] = [];
  const part = async (kind: Kind, values: object): Promise<string> => {
    const { id } = await createVpn(kind, { name, description, ...values });
    created.push([kind, id]);
    return id;
  };
  try {
    await createVpn('ipsec_site_connection', {
      ...peer,
      name,
      peer_ep_group_id: await part('endpoint_group', { type: 'cidr', endpoints: peerCidrs }),
      local_ep_group_id: await part('endpoint_group', { type: 'subnet', endpoints: subnetIds }),
      ikepolicy_id: await part('ikepolicy', { ...suite, ike_version: 'v2' }),
      ipsecpolicy_id: await part('ipsecpolicy', suite),
      vpnservice_id:
        serviceId ??
        (await part('vpnservice', { name: router.name, description: '', router_id: router.id })),
    });
  } catch (error) {
    for (const [kind, id] of created) await deleteVpn(kind, id);
    throw error;
  }
}

const partsOf = (site: Site) => [
  site.ikepolicy_id,
  site.ipsecpolicy_id,
  site.local_ep_group_id,
  site.peer_ep_group_id,
];

export async function deleteSite(site: Site): Promise<void> {
  await deleteVpn('ipsec_site_connection', site.id);
  const used = (await listVpn<Site>('ipsec_site_connection')).flatMap(partsOf);
  for (const kind of ['ikepolicy', 'ipsecpolicy', 'endpoint_group'] as const)
    for (const { id } of await listVpn<Named>(kind, { description }))
      if (partsOf(site).includes(id) && !used.includes(id)) await deleteVpn(kind, id);
}
