/** Maps path segments and property names to the IDs of a team's resources. */
import type { Ids } from './calls.ts';

/** Names that differ from the resource's own path segment. */
const otherNames: Readonly<Record<string, string>> = {
  'tenant-networks': 'networks',
  'quota-sets': 'projects',
  'simple-tenant-usage': 'projects',
  'auto-allocated-topology': 'projects',
  'project-quotas': 'projects',
  'default-types': 'projects',
  quotas: 'projects',
  tenants: 'projects',
  'target-tenants': 'projects',
  owners: 'projects',
  members: 'projects',
  'volume-attachments': 'volumes',
  'volume-transfer': 'volume-transfers',
  'source-vols': 'volumes',
  interface: 'ports',
  'floating-ips': 'floatingips',
  allocations: 'servers',
  instances: 'servers',
  devices: 'servers',
  'security-groups-rules': 'security-group-rules',
  'firewall-rules': 'firewall_rules',
  'ingress-firewall-policys': 'firewall_policies',
  'egress-firewall-policys': 'firewall_policies',
  'source-firewall-groups': 'firewall_groups',
  'destination-firewall-groups': 'firewall_groups',
  'tap-services': 'tap_services',
  ikepolicys: 'ikepolicies',
  ipsecpolicys: 'ipsecpolicies',
  'local-ep-groups': 'endpoint-groups',
  'peer-ep-groups': 'endpoint-groups',
  cache: 'images',
  'trustor-users': 'users',
  'trustee-users': 'users',
  groups: 'server-groups',
};

const plain = (word: string): string => word.replace(/^os-/, '').replaceAll('_', '-').toLowerCase();

function find(word: string, ids: Ids): string | undefined {
  return ids[word] ?? ids[otherNames[word] ?? ''];
}

/** Substitutes the team's IDs for the parameters of a path such as `/v2.0/routers/:id`. */
export function withPathIds(
  path: string,
  ids: Ids,
): { readonly path: string; readonly known: boolean } {
  let known = true;
  const segments = path.split('/');
  const parts = segments.map((segment, at) => {
    if (!segment.startsWith(':')) return segment;
    const before = segments[at - 1] ?? '';
    const own = /^\/(orchestration|load-balancer)/.test(path) ? ids[segment] : undefined;
    const id = own ?? find(plain(before), ids) ?? ids[before] ?? referenceTo(segment.slice(1), ids);
    if (id === undefined) known = false;
    return encodeURIComponent(id ?? 'guards');
  });
  return { path: parts.join('/'), known };
}

/** `volume_id`, `imageRef`, `instance_uuid` … */
export function referenceTo(property: string, ids: Ids): string | undefined {
  const word = /^(.+?)(_?ids?|_uuids?|Ref|_refs?)$/.exec(property)?.[1] ?? property;
  return find(`${plain(word)}s`, ids) ?? (property === 'owner' ? ids.projects : undefined);
}
