/** Nova's proxy APIs for floating IPs, networks, volumes and snapshots (before 2.36). */
import Type from 'typebox';
import type { Route } from '#core/api';
import { type ComputeCaller, compute, projectOf, type Request } from '../../caller.ts';
import type { ComputeCore } from '../../core.ts';
import { missing } from '../../failures.ts';
import * as fields from '../../fields.ts';
import { callService, neutronCall } from '../../service-calls.ts';
import type { View } from '../servers/server-views.ts';
import {
  type ProxyApi,
  proxyApiRoutes,
  proxyCall,
  proxyVersions,
  type Row,
  writeProxied,
} from './proxy-api.ts';

const text = (value: unknown) => (typeof value === 'string' ? value : null);
const network = { service: 'network' } as const;
const volume = { service: 'volume', version: 'volume 3.59' } as const;

const networks: ProxyApi = {
  path: '/os-networks',
  policy: 'os_compute_api:os-networks:view',
  names: ['network', 'networks'],
  backend: { ...network, path: '/v2.0/networks', names: ['network', 'networks'] },
  missing: 'Network not found',
  views: (_core, _request, rows) => rows.map(({ id, name }) => ({ id, label: name })),
};

const tenantNetworks: ProxyApi = {
  ...networks,
  path: '/os-tenant-networks',
  views: (_core, _request, rows) => rows.map(({ id, name }) => ({ id, label: name, cidr: 'None' })),
};

const floatingIps: ProxyApi = {
  path: '/os-floating-ips',
  policy: 'os_compute_api:os-floating-ips',
  names: ['floating_ip', 'floating_ips'],
  backend: { ...network, path: '/v2.0/floatingips', names: ['floatingip', 'floatingips'] },
  missing: 'Floating IP not found',
  deleted: 202,
  query: (request) => `?project_id=${projectOf(request)}`,
  views: async (core, request, rows) => {
    const pools = await namesOfPools(core, request);
    const ports = await devicesOf(core, request, rows);
    return rows.map((row) => ({
      id: row.id,
      ip: row.floating_ip_address,
      pool: pools.get(String(row.floating_network_id)) ?? row.floating_network_id,
      fixed_ip: row.fixed_ip_address,
      instance_id: ports.get(String(row.port_id)) ?? null,
    }));
  },
};

const volumes: ProxyApi = {
  path: '/os-volumes',
  policy: 'os_compute_api:os-volumes',
  names: ['volume', 'volumes'],
  backend: { ...volume, path: '/volumes', detail: '/detail', names: ['volume', 'volumes'] },
  missing: 'Volume not found',
  hasDetail: true,
  deleted: 202,
  views: (_core, _request, rows) => rows.map(volumeView),
};

const snapshots: ProxyApi = {
  path: '/os-snapshots',
  policy: 'os_compute_api:os-volumes',
  names: ['snapshot', 'snapshots'],
  backend: { ...volume, path: '/snapshots', detail: '/detail', names: ['snapshot', 'snapshots'] },
  missing: 'Snapshot not found',
  hasDetail: true,
  deleted: 202,
  views: (_core, _request, rows) => rows.map(snapshotView),
};

export function olderServiceRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  const make = (request: Request, api: ProxyApi, spec: object) =>
    writeProxied(core, request, api, { method: 'POST', spec });
  return [
    ...[networks, tenantNetworks, floatingIps, volumes, snapshots].flatMap((one) =>
      proxyApiRoutes(core, one),
    ),
    compute.get('/os-floating-ip-pools', {
      versions: proxyVersions,
      policy: 'os_compute_api:os-floating-ip-pools',
      handle: async (request) => {
        const names = [...(await namesOfPools(core, request)).values()];
        return { body: { floating_ip_pools: names.map((name) => ({ name })) } };
      },
    }),
    compute.post(floatingIps.path, {
      policy: floatingIps.policy,
      versions: proxyVersions,
      body: fields.nullable(Type.Object({ pool: fields.optional(fields.text) })),
      handle: async (request) => {
        const spec = request.body?.pool;
        const pools = [...(await namesOfPools(core, request))];
        const pool = pools.find(([id, name]) => !spec || spec === id || spec === name);
        if (pool === undefined) throw missing('Floating IP pool not found.');
        return await make(request, floatingIps, { floating_network_id: pool[0] });
      },
    }),
    compute.post(volumes.path, {
      policy: volumes.policy,
      versions: proxyVersions,
      body: fields.object({ volume: newVolume }),
      handle: (request) => {
        const { display_name, display_description, ...rest } = request.body.volume;
        const labels = { name: display_name, description: display_description };
        return make(request, volumes, { ...rest, ...labels });
      },
    }),
    compute.post(snapshots.path, {
      policy: snapshots.policy,
      versions: proxyVersions,
      body: fields.object({ snapshot: newSnapshot }),
      handle: (request) => {
        const { display_name, display_description, ...rest } = request.body.snapshot;
        const labels = { name: display_name, description: display_description };
        return make(request, snapshots, { ...rest, ...labels });
      },
    }),
  ];
}

const described = {
  display_name: fields.optional(fields.text),
  display_description: fields.optional(Type.String({ maxLength: 65_535 })),
};
const newVolume = fields.object({
  ...described,
  size: fields.count(1),
  volume_type: fields.optional(fields.text),
  metadata: fields.optional(fields.metadata),
  snapshot_id: fields.optional(fields.uuid),
  availability_zone: fields.optional(fields.text),
});
const newSnapshot = fields.object({
  ...described,
  volume_id: fields.uuid,
  force: Type.Optional(fields.flag),
});

async function namesOfPools(core: ComputeCore, request: Request): Promise<Map<string, string>> {
  const call = proxyCall(networks, 'GET', '?router:external=true');
  const { networks: listed } = (await callService(core, request, call)) as {
    readonly networks: readonly { readonly id: string; readonly name: string }[];
  };
  return new Map(listed.map(({ id, name }) => [id, name]));
}

/** Port ID → server ID. */
async function devicesOf(core: ComputeCore, request: Request, rows: readonly Row[]) {
  const ids = rows.flatMap(({ port_id: id }) => text(id) ?? []);
  if (ids.length === 0) return new Map<string, string>();
  const query = new URLSearchParams(ids.map((id): [string, string] => ['id', id]));
  const { ports } = (await callService(core, request, neutronCall('GET', `/ports?${query}`))) as {
    readonly ports: readonly { readonly id: string; readonly device_id: string }[];
  };
  return new Map(ports.map(({ id, device_id }) => [id, device_id]));
}

function volumeView(row: Row): View {
  const attachments = (row.attachments ?? []) as readonly Row[];
  return {
    id: row.id,
    status: row.status,
    size: row.size,
    availabilityZone: row.availability_zone,
    createdAt: row.created_at,
    attachments: attachments.length === 0 ? [{}] : attachments.map(attachmentView),
    displayName: row.name,
    displayDescription: row.description,
    volumeType: row.volume_type,
    snapshotId: row.snapshot_id,
    metadata: row.metadata,
  };
}

const attachmentView = (row: Row): View => ({
  id: row.volume_id,
  volumeId: row.volume_id,
  serverId: row.server_id,
  device: row.device ?? '',
});

const snapshotView = (row: Row): View => ({
  id: row.id,
  status: row.status,
  size: row.size,
  createdAt: row.created_at,
  volumeId: row.volume_id,
  displayName: row.name,
  displayDescription: row.description,
});
