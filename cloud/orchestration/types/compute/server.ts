/** Servers: created and waited for, resized, rebuilt and plugged in place. */
import {
  at,
  isEqual,
  isList,
  isMap,
  textOf,
  type Value,
  type ValueMap,
} from '../../template/value.ts';
import { unready } from '../entity.ts';
import {
  done,
  type Progress,
  type Resource,
  type ResourceType,
  type ServiceRequest,
  waiting,
} from '../type.ts';
import { createServer } from './create-server.ts';
import { compute, failed, gone, isDeleted, isReady, serverOf } from './find-server.ts';
import { overwrittenByRebuild, rebuildServer, untouchedByRebuild } from './rebuild-server.ts';
import { removeServer } from './remove-server.ts';
import { driftOfServer } from './server-drift.ts';
import { imageServer, restoredServer } from './server-image.ts';
import { changeNetworks, networkCount } from './server-networks.ts';
import { metadataOf } from './server-request.ts';
import { serverProperties } from './server-schema.ts';
import { reclaimPorts } from './take-over-ports.ts';

const act = async (thing: Resource, body: ValueMap, more: Partial<ServiceRequest> = {}) =>
  await thing.ask({
    ...compute,
    method: 'POST',
    path: `/servers/${thing.physicalId}/action`,
    body,
    step: Object.keys(body)[0] ?? '',
    ...more,
  });

/** Waits until it has one of these statuses. */
async function until(
  thing: Resource,
  statuses: readonly string[],
  more: Omit<Progress, 'done'> = {},
): Promise<Progress> {
  const server = await serverOf(thing, more.physicalId ?? thing.physicalId);
  if (server === undefined) throw gone();
  if (at(server, 'status') === 'ERROR') throw failed(server);
  return isReady(server, statuses) ? done(more) : waiting(more);
}

/** What has been done of a change, in this order; each is waited for before the next. One that returns progress goes on after that. */
const changes: readonly (readonly [
  names: readonly string[],
  change: (thing: Resource) => Promise<unknown>,
])[] = [
  [
    ['name'],
    async (thing) => {
      const name = at(thing.properties, 'name') ?? thing.physicalName;
      await thing.ask({
        ...compute,
        method: 'PUT',
        path: `/servers/${thing.physicalId}`,
        body: { server: { name } },
      });
    },
  ],
  [
    ['metadata'],
    async (thing) => {
      const metadata = metadataOf(thing.properties);
      await thing.ask({
        ...compute,
        method: 'PUT',
        path: `/servers/${thing.physicalId}/metadata`,
        body: { metadata },
      });
    },
  ],
  [['tags'], setTags],
  [['networks'], changeNetworks],
  [
    ['flavor'],
    async (thing) => {
      await act(thing, { resize: { flavorRef: at(thing.properties, 'flavor') ?? null } });
    },
  ],
];

async function setTags(thing: Resource): Promise<void> {
  const tags = at(thing.properties, 'tags') ?? [];
  await thing.ask({
    ...compute,
    method: 'PUT',
    path: `/servers/${thing.physicalId}/tags`,
    version: '2.26',
    body: { tags },
  });
}

async function update(thing: Resource): Promise<Progress> {
  const step = Number(at(thing.progress, 'step') ?? 0);
  const server = await serverOf(thing);
  if (server === undefined || isDeleted(server)) throw gone();
  const status = textOf(at(server, 'status') ?? '');
  if (status === 'ERROR') throw failed(server);
  if (at(server, 'OS-EXT-STS:task_state') !== null) return waiting();
  if (status === 'VERIFY_RESIZE') {
    await act(thing, { confirmResize: null });
    return waiting();
  }
  if (status === 'RESIZE' || status === 'REBUILD') return waiting();
  for (const [at_, [names, change]] of changes.entries()) {
    if (at_ < step) continue;
    if (
      names.every((name) =>
        isEqual(at(thing.properties, name) ?? null, at(thing.before, name) ?? null),
      )
    )
      continue;
    const more = await change(thing);
    const data = names.includes('networks') ? { data: networkCount(thing) } : {};
    const next = isMap(more) ? at_ : at_ + 1;
    return waiting({ progress: { ...(isMap(more) ? more : {}), step: next }, ...data });
  }
  if (step > changes.length) return done();
  const rebuilt = await rebuildServer(thing);
  if (!rebuilt.done) return rebuilt;
  return waiting({ progress: { step: changes.length + 1 } });
}

/** A server that is off or paused fails the check at once, but is no reason for a replacement. */
async function check(thing: Resource): Promise<Progress> {
  const server = await serverOf(thing);
  if (server === undefined || isDeleted(server)) throw gone();
  if (server.status === 'ERROR') throw failed(server);
  if (server['OS-EXT-STS:task_state'] !== null || server.status === 'BUILD') return waiting();
  if (server.status !== 'ACTIVE') throw unready('server', textOf(server.status ?? ''));
  return done();
}

/** Without volumes that existed before it. */
function disksOf({ image, block_device_mapping: older, block_device_mapping_v2: newer }: ValueMap) {
  const disks = [older, newer].flatMap((all) => (isList(all) ? all.filter(isMap) : []));
  const isOwn = (disk: ValueMap) =>
    disk.ephemeral_size !== undefined ||
    (disk.volume_id === undefined && disk.delete_on_termination === true);
  return image !== undefined || disks.some(isOwn) ? 'the disks of the server' : undefined;
}

/** By network's name and id, as upstream: an address with its port. */
async function addresses(thing: Resource, server: ValueMap, onlyIps: boolean): Promise<Value> {
  const shown = at(server, 'addresses');
  const answer = await thing.ask({
    ...compute,
    method: 'GET',
    path: `/servers/${thing.physicalId}/os-interface`,
  });
  const plugged = answer && at(answer, 'interfaceAttachments');
  const ports = isList(plugged) ? plugged.filter(isMap) : [];
  const all: Record<string, Value> = {};
  for (const [name, given] of Object.entries(isMap(shown) ? shown : {})) {
    const ips = isList(given) ? given.filter(isMap) : [];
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
  refuses: (properties) => {
    const disks = [
      at(properties, 'block_device_mapping'),
      at(properties, 'block_device_mapping_v2'),
    ];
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
  create: async (thing) => {
    const made = await createServer(thing);
    if (made.done && at(thing.properties, 'tags') !== undefined) await setTags(thing);
    return made;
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
  suspend: async (thing) => {
    if (at(thing.progress, 'asked') === undefined) {
      await act(thing, { suspend: null });
      return waiting({ progress: { asked: true } });
    }
    return await until(thing, ['SUSPENDED']);
  },
  resume: async (thing) => {
    if (at(thing.progress, 'asked') === undefined) {
      await act(thing, { resume: null });
      return waiting({ progress: { asked: true } });
    }
    return await until(thing, ['ACTIVE']);
  },
  show: (thing) => serverOf(thing),
  attribute: async (thing, name) => {
    const shown = await serverOf(thing);
    if (shown === undefined) return null;
    if (name === 'addresses' || name === 'networks')
      return await addresses(thing, shown, name === 'networks');
    if (name === 'first_address') {
      const all = at(shown, 'addresses');
      const first = Object.values(isMap(all) ? all : {}).flatMap((ips) =>
        isList(ips) ? ips : [],
      )[0];
      return isMap(first) ? (first.addr ?? '') : '';
    }
    if (name === 'instance_name') return at(shown, 'OS-EXT-SRV-ATTR:instance_name') ?? null;
    if (name === 'tags') {
      const answer = await thing.ask({
        ...compute,
        method: 'GET',
        path: `/servers/${thing.physicalId}/tags`,
        version: '2.26',
      });
      return (answer && at(answer, 'tags')) ?? [];
    }
    if (name === 'console_urls') return await consoles(thing);
    return at(shown, name) ?? null;
  },
};

async function consoles(thing: Resource): Promise<Value> {
  const answer = await thing.ask({
    ...compute,
    method: 'POST',
    path: `/servers/${thing.physicalId}/remote-consoles`,
    version: '2.6',
    body: { remote_console: { protocol: 'vnc', type: 'novnc' } },
    step: `console-${thing.nowMs}`,
  });
  const console = answer && at(answer, 'remote_console');
  return { novnc: (isMap(console) ? at(console, 'url') : undefined) ?? null };
}
