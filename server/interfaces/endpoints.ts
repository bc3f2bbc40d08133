/** The cloud's endpoints and its service catalog. */

import type { ApiSettings } from '#core/api/settings';
import type { CatalogEntry } from '#core/identity';
import {
  type Endpoints,
  nonStorageEndpoints,
  type PublishedEndpoints,
  type ServiceSet,
} from '#membership/endpoints';
import type { ControllerMember } from '#membership/members/member-interfaces';
import {
  type BaseAddress,
  isWildcard,
  movedAddressOf,
  portOf,
  type Service,
} from '#membership/ports';
import type { Settings } from '../settings.ts';

/**
 * The addresses given to clients: the public addresses if set, otherwise the listening addresses.
 */
export function endpointsAt(baseAddress: BaseAddress, settings: ApiSettings): Endpoints {
  // A wildcard address is for listening; clients on this machine reach it by loopback.
  const local = isWildcard(baseAddress.host) ? '127.0.0.1' : baseAddress.host;
  const at = (service: Service, host: string = settings.publicHost || local): string =>
    `${host.includes(':') ? `[${host}]` : host}:${movedAddressOf(baseAddress, service, settings).port}`;
  const scheme = settings.tls ? 'https' : 'http';
  const direct = (service: Service): string => `${scheme}://${at(service)}`;
  const proxied = settings.publicUrl || undefined;
  const below = (path: string): string | undefined => proxied?.concat(path);
  const api = proxied ?? direct('identity');
  const swift = settings.publicSwiftUrl || below('/object-store') || direct('swift');
  return {
    dashboard: settings.dashboard ? `${settings.publicDashboardUrl || direct('dashboard')}/` : '',
    s3: settings.publicS3Url || below('/s3') || direct('s3'),
    swift_auth_v1: `${swift}/auth/v1.0`,
    swift: `${swift}/v1`,
    identity: `${api}/v3`,
    image: `${api}/image`,
    volume: `${api}/volume/v3`,
    network: `${api}/network`,
    compute: `${api}/compute/v2.1`,
    key_manager: `${api}/key-manager`,
    placement: `${api}/placement`,
    orchestration: `${api}/orchestration`,
    baremetal: `${api}/baremetal`,
    metric: `${api}/metric`,
    rating: `${api}/rating`,
    alarming: `${api}/alarming`,
    load_balancer: `${api}/load-balancer`,
    api,
    nbd: `nbd://${at('nbd')}`,
    ...(settings.sftp && { sftp: `sftp://${at('sftp')}` }),
    metrics: `${scheme}://${at('admin', local)}/metrics`,
    // Probes need no certificate.
    health: `http://${at('admin', local)}/health`,
  };
}

const beyondStorage: readonly string[] = nonStorageEndpoints;

export function publishedEndpoints(endpoints: Endpoints, only: ServiceSet): PublishedEndpoints {
  if (only === 'all') return endpoints;
  const offered = Object.entries(endpoints).filter(([name]) => !beyondStorage.includes(name));
  return Object.fromEntries(offered) as PublishedEndpoints;
}

/**
 * The catalog of the enabled services. The image service is always listed, because `openstack
 * volume create` discovers its version even without an image.
 */
export const catalogAt = (endpoints: PublishedEndpoints): readonly CatalogEntry[] =>
  fullCatalog(endpoints.api).filter(({ type }) => {
    const name = type.replace('-', '_');
    return !beyondStorage.includes(name) || name in endpoints || type === 'image';
  });

/** Without a shared address, the catalog names the API node that the client has just reached. */
export function catalogOriginOf(
  { endpoints: own, host }: { readonly endpoints: Endpoints; readonly host: string },
  { api, state }: Pick<Settings, 'api' | 'state'>,
  member: ControllerMember | undefined,
): ((requested: URL) => Promise<string>) | undefined {
  if (api.publicUrl !== '' || api.publicHost !== '' || member?.sharedAddress !== undefined)
    return undefined;
  if (member === undefined && isWildcard(host))
    // The dashboard forwards the requests of browsers, which name its own port.
    return async ({ port, origin }) => (port === URL.parse(own.dashboard)?.port ? own.api : origin);
  if (member === undefined) return state.url === '' ? undefined : async () => own.api;
  return async ({ port, origin }) => {
    const ports = (await member.members()).map(({ portBase }) => portOf(portBase, 'identity'));
    return ports.includes(Number(port)) ? origin : own.api;
  };
}

function fullCatalog(api: string): readonly CatalogEntry[] {
  return [
    { type: 'identity', name: 'keystone', description: 'Identity', url: `${api}/identity/v3` },
    {
      type: 'object-store',
      name: 'swift',
      description: 'Object storage',
      url: `${api}/object-store/v1/AUTH_%(project_id)s`,
    },
    { type: 'image', name: 'glance', description: 'Images', url: `${api}/image` },
    {
      type: 'volumev3',
      name: 'cinderv3',
      description: 'Volumes',
      url: `${api}/volume/v3/%(project_id)s`,
    },
    {
      type: 'block-storage',
      name: 'cinder',
      description: 'Volumes',
      url: `${api}/volume/v3/%(project_id)s`,
    },
    { type: 'network', name: 'neutron', description: 'Networks', url: `${api}/network` },
    { type: 'compute', name: 'nova', description: 'Servers', url: `${api}/compute/v2.1` },
    {
      type: 'key-manager',
      name: 'barbican',
      description: 'Secrets and keys',
      url: `${api}/key-manager`,
    },
    { type: 'placement', name: 'placement', description: 'Placement', url: `${api}/placement` },
    {
      type: 'orchestration',
      name: 'heat',
      description: 'Stacks',
      url: `${api}/orchestration/v1/%(project_id)s`,
    },
    { type: 'baremetal', name: 'ironic', description: 'Bare metal', url: `${api}/baremetal` },
    { type: 'metric', name: 'gnocchi', description: 'Measures', url: `${api}/metric` },
    { type: 'rating', name: 'cloudkitty', description: 'Costs', url: `${api}/rating` },
    { type: 'alarming', name: 'aodh', description: 'Alarms', url: `${api}/alarming` },
    {
      type: 'load-balancer',
      name: 'octavia',
      description: 'Load balancers',
      url: `${api}/load-balancer`,
    },
    { type: 's3', name: 's3', description: 'S3 object storage', url: `${api}/s3` },
    {
      type: 'control',
      name: 'pileus',
      description: 'Operations, events, audit',
      url: `${api}/control`,
    },
  ];
}
