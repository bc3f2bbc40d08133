/** `OS::Nova::Server`: creation, and resizing, rebuilding and network changes in place. */
import { at, isEqual, isList, isMap, mapAt, mapsIn, textOf } from '../../template/value.ts';
import type { Value, ValueMap } from '../../template/value-types.ts';
import { resourceNotFoundFailure, resourceNotReady } from '../entity.ts';
import { done, type Progress, type Resource, type ResourceType, waiting } from '../type.ts';
import { createServer } from './create-server.ts';
import { compute, isDeleted, isReady, serverInError, serverOf } from './find-server.ts';
import { overwrittenByRebuild, rebuildServer, untouchedByRebuild } from './rebuild-server.ts';
import { removeServer } from './remove-server.ts';
import { driftOfServer } from './server-drift.ts';
import { imageServer, restoredServer } from './server-image.ts';
import { changeNetworks, networkCount } from './server-networks.ts';
import { metadataOf } from './server-request.ts';
import { serverProperties } from './server-schema.ts';
import { reclaimPorts } from './take-over-ports.ts';

const act = async (resource: Resource, body: ValueMap) =>
  await resource.post(
    'compute',
    `/servers/${resource.physicalId}/action`,
    body,
    Object.keys(body)[0] ?? '',
  );

const powerAction =
  (action: string, status: string) =>
  async (resource: Resource): Promise<Progress> => {
    if (at(resource.progress, 'asked') === undefined) {
      await act(resource, { [action]: null });
      return waiting({ progress: { asked: true } });
    }
    const server = await serverOf(resource);
    if (server === undefined) throw resourceNotFoundFailure('server');
    if (at(server, 'status') === 'ERROR') throw serverInError(server);
    return isReady(server, [status]) ? done() : waiting();
  };

/** The steps of an update, run one at a time. A step that returns progress is called again. */
const changes: readonly (readonly [
  names: readonly string[],
  change: (resource: Resource) => Promise<unknown>,
])[] = [
  [
    ['name'],
    async (resource) => {
      const name = at(resource.properties, 'name') ?? resource.physicalName;
      await resource.put('compute', `/servers/${resource.physicalId}`, { server: { name } });
    },
  ],
  [
    ['metadata'],
    async (resource) => {
      const metadata = metadataOf(resource.properties);
      await resource.put('compute', `/servers/${resource.physicalId}/metadata`, { metadata });
    },
  ],
  [['tags'], setTags],
  [['networks'], changeNetworks],
  [
    ['flavor'],
    async (resource) => {
      await act(resource, { resize: { flavorRef: at(resource.properties, 'flavor') ?? null } });
    },
  ],
];

async function setTags(resource: Resource): Promise<void> {
  const tags = at(resource.properties, 'tags') ?? [];
  await resource.request({
    ...compute,
    method: 'PUT',
    path: `/servers/${resource.physicalId}/tags`,
    version: '2.26',
    body: { tags },
  });
}

async function update(resource: Resource): Promise<Progress> {
  const step = Number(at(resource.progress, 'step') ?? 0);
  const server = await serverOf(resource);
  if (server === undefined || isDeleted(server)) throw resourceNotFoundFailure('server');
  const status = textOf(at(server, 'status') ?? '');
  if (status === 'ERROR') throw serverInError(server);
  if (at(server, 'OS-EXT-STS:task_state') !== null) return waiting();
  if (status === 'VERIFY_RESIZE') {
    await act(resource, { confirmResize: null });
    return waiting();
  }
  if (status === 'RESIZE' || status === 'REBUILD') return waiting();
  for (const [index, [names, change]] of changes.entries()) {
    if (index < step) continue;
    if (
      names.every((name) =>
        isEqual(at(resource.properties, name) ?? null, at(resource.before, name) ?? null),
      )
    )
      continue;
    const more = await change(resource);
    const data = names.includes('networks') ? { data: networkCount(resource) } : {};
    const next = isMap(more) ? index : index + 1;
    return waiting({ progress: { ...(isMap(more) ? more : {}), step: next }, ...data });
  }
  if (step > changes.length) return done();
  const rebuilt = await rebuildServer(resource);
  if (!rebuilt.done) return rebuilt;
  return waiting({ progress: { step: changes.length + 1 } });
}

/** A stopped or paused server fails the check at once, but is not replaced for that. */
async function check(resource: Resource): Promise<Progress> {
  const server = await serverOf(resource);
  if (server === undefined || isDeleted(server)) throw resourceNotFoundFailure('server');
  if (server.status === 'ERROR') throw serverInError(server);
  if (server['OS-EXT-STS:task_state'] !== null || server.status === 'BUILD') return waiting();
  if (server.status !== 'ACTIVE') throw resourceNotReady('server', textOf(server.status ?? ''));
  return done();
}

/** Excludes volumes that existed before the server. */
function disksOf({ image, block_device_mapping: older, block_device_mapping_v2: newer }: ValueMap) {
  const disks = [older, newer].flatMap(mapsIn);
  const isOwn = (disk: ValueMap) =>
    disk.ephemeral_size !== undefined ||
    (disk.volume_id === undefined && disk.delete_on_termination === true);
  return image !== undefined || disks.some(isOwn) ? 'the disks of the server' : undefined;
}

/** As in Heat, lists each address with its port, under both the network's name and its id. */
async function addresses(resource: Resource, server: ValueMap, onlyIps: boolean): Promise<Value> {
  const shown = at(server, 'addresses');
  const answer = await resource.get('compute', `/servers/${resource.physicalId}/os-interface`);
  const ports = mapsIn(answer && at(answer, 'interfaceAttachments'));
  const all: Record<string, Value> = {};
  for (const [name, entries] of Object.entries(isMap(shown) ? shown : {})) {
    const ips = mapsIn(entries);
    const port = ports.find((one) =>
      ips.some((ip) => ip['OS-EXT-IPS-MAC:mac_addr'] === one.mac_addr),
    );
    const value = onlyIps
      ? ips.map((ip) => ip.addr ?? null)
      : ips.map((ip) => ({ ...ip, port: port?.port_id ?? null }));
    all[name] = value;
    if (typeof port?.net_id === 'string') all[port.net_id] = value;
  }
  return all;
}

export const server: ResourceType = {
  name: 'OS::Nova::Server',
  properties: serverProperties,
  attributes: {
    accessIPv4: 'The manually assigned alternative public IPv4 address of the server.',
    accessIPv6: 'The manually assigned alternative public IPv6 address of the server.',
    addresses: 'A dict of all network addresses with corresponding port_id.',
    console_urls: "URLs of server's consoles.",
    first_address:
      'Convenience attribute to fetch the first assigned network address, or an empty string if nothing has been assigned at this time.',
    instance_name: 'AWS compatible instance name.',
    name: 'Name of the server.',
    networks:
      'A dict of assigned network addresses of the form: {"public": [ip1, ip2...], "private": [ip3, ip4], "public_uuid": [ip1, ip2...], "private_uuid": [ip3, ip4]}.',
    tags: 'Tags from the server.',
  },
  propertyConflict: (properties) => {
    const disks = [properties.block_device_mapping, properties.block_device_mapping_v2];
    const boots = disks.some((one) => isList(one) && one.length > 0);
    return at(properties, 'image') === undefined && !boots
      ? 'Neither image nor bootable volume is specified for instance'
      : undefined;
  },
  replaces: (property, before, after) => {
    if (property === 'flavor') return at(after, 'flavor_update_policy') === 'REPLACE';
    if (property === 'image')
      return at(after, 'image_update_policy') === 'REPLACE' || at(before, 'image') === undefined;
    return property === 'user_data' && at(after, 'user_data_update_policy') === 'REPLACE';
  },
  create: async (resource) => {
    const creation = await createServer(resource);
    if (creation.done && at(resource.properties, 'tags') !== undefined) await setTags(resource);
    return creation;
  },
  update,
  remove: removeServer,
  reclaim: reclaimPorts,
  holds: { what: disksOf, isRestorable: true, overwritten: overwrittenByRebuild },
  untouched: untouchedByRebuild,
  check,
  drift: driftOfServer,
  snapshot: imageServer,
  restored: restoredServer,
  suspend: powerAction('suspend', 'SUSPENDED'),
  resume: powerAction('resume', 'ACTIVE'),
  show: (resource) => serverOf(resource),
  attribute: async (resource, name) => {
    const shown = await serverOf(resource);
    if (shown === undefined) return null;
    if (name === 'addresses' || name === 'networks')
      return await addresses(resource, shown, name === 'networks');
    if (name === 'first_address') {
      const all = at(shown, 'addresses');
      const first = Object.values(isMap(all) ? all : {}).flatMap((ips) =>
        isList(ips) ? ips : [],
      )[0];
      return isMap(first) ? (first.addr ?? '') : '';
    }
    if (name === 'instance_name') return at(shown, 'OS-EXT-SRV-ATTR:instance_name') ?? null;
    if (name === 'tags') {
      const answer = await resource.request({
        ...compute,
        method: 'GET',
        path: `/servers/${resource.physicalId}/tags`,
        version: '2.26',
      });
      return (answer && at(answer, 'tags')) ?? [];
    }
    if (name === 'console_urls') return await consoles(resource);
    return at(shown, name) ?? null;
  },
};

async function consoles(resource: Resource): Promise<Value> {
  const answer = await resource.request({
    ...compute,
    method: 'POST',
    path: `/servers/${resource.physicalId}/remote-consoles`,
    version: '2.6',
    body: { remote_console: { protocol: 'vnc', type: 'novnc' } },
    step: `console-${resource.nowMs}`,
  });
  return { novnc: mapAt(answer, 'remote_console')?.url ?? null };
}
