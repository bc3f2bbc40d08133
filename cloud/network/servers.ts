/** Port operations for the compute service: create, adopt, bind, await and release. */

import { Failure } from '#common';
import { bestRanked } from '#common/input/only-match';
import type { NetworkTables } from '#core/schemas/network/migrations';
import { type AnyTransaction, tablesOf } from '#core/state';
import type { NetworkCore, Tx } from './core.ts';
import { fail } from './failures.ts';
import type { PortStatusWatch } from './host/port-status-watch.ts';
import type { FixedIp } from './model/document.ts';
import type { Network, Port } from './model/documents.ts';
import { notFound } from './model/not-found.ts';
import { sharedWith } from './model/sharing.ts';
import type { Db } from './model/store.ts';
import { ensureTopology } from './resources/auto-topology.ts';
import { ensureDefaultGroup } from './resources/default-group.ts';
import { insertPort } from './resources/ports/insert-port.ts';
import { deletePort } from './resources/ports/ports.ts';
import { type ServerPort, serverPortsOf } from './server-ports.ts';
import { type AddressChoice, findAddressObjection } from './tenancy/rights.ts';

type RequestedIp = { readonly subnetId?: string; readonly ipAddress?: string };

export interface NewServerPort {
  /** Chosen by the caller, so that a retried step finds the port that it created. */
  readonly id?: string;
  readonly projectId: string;
  readonly networkId: string;
  readonly deviceId: string;
  readonly deviceOwner?: string;
  readonly name?: string;
  readonly fixedIps?: readonly RequestedIp[];
  readonly macAddress?: string;
  /** Names or IDs. Defaults to the project's default group. */
  readonly securityGroups?: readonly string[];
  readonly dnsName?: string;
  readonly host?: string;
}

export interface PortOwner {
  readonly id: string;
  readonly project_id: string;
}

export interface AdoptedPort {
  readonly projectId: string;
  readonly deviceId: string;
  readonly deviceOwner?: string;
  readonly host?: string;
  readonly dnsName?: string;
}

export interface ServerPorts {
  networksFor(
    projectId: string,
  ): Promise<readonly { readonly id: string; readonly name: string }[]>;
  /** Fails `missing` for a network that the project may not use. */
  checkNetwork(projectId: string, networkId: string): Promise<void>;
  /** Why a member may not choose this fixed IP, if so. */
  findAddressObjection(choice: AddressChoice): Promise<string | undefined>;
  create(port: NewServerPort): Promise<ServerPort>;
  adopt(portId: string, device: AdoptedPort): Promise<ServerPort>;
  /** Like `adopt`, in the transaction of the request that asks for the port. */
  claim(transaction: AnyTransaction, portId: string, device: AdoptedPort): Promise<void>;
  bind(portId: string, host: string): Promise<ServerPort>;
  bindNext(portId: string, host: string | undefined): Promise<ServerPort>;
  unbind(portId: string): Promise<void>;
  release(portId: string, deviceId: string): Promise<void>;
  get(portId: string): Promise<ServerPort>;
  /** Only ports of the server's project, because any user can set `device_id` on a port. */
  list(of: { readonly servers: readonly PortOwner[] }): Promise<readonly ServerPort[]>;
  waitUp(portIds: readonly string[], signal: AbortSignal): Promise<void>;
  watch: PortStatusWatch['watch'];
}

const defaultOwner = 'compute:nova';

export function serverPorts(core: NetworkCore, up: PortStatusWatch): ServerPorts {
  const one = async (port: Port): Promise<ServerPort> => {
    const [serverPort] = await serverPortsOf(core, [port]);
    if (serverPort === undefined) throw notFound('port', port.id);
    return serverPort;
  };
  const change = async (portId: string, changes: Partial<Port>) =>
    await one(
      await core.change(
        async (tx) => await core.update(tx, 'port', await core.get(tx, 'port', portId), changes),
      ),
    );
  return {
    networksFor: (projectId) => networksFor(core, projectId),
    checkNetwork: async (projectId, id) => {
      await visible(core, core.db, id, projectId);
    },
    findAddressObjection: (choice) => findAddressObjection(core, core.db, choice),
    create: async (spec) => await one(await core.change((tx) => createPort(core, tx, spec))),
    adopt: async (portId, device) =>
      await one(await core.change((tx) => adoptPort(core, tx, portId, device))),
    claim: async (transaction, portId, device) => {
      const tx = tablesOf<NetworkTables>(transaction);
      core.notifyAfter(tx);
      await adoptPort(core, tx, portId, device);
    },
    bind: (portId, host) => change(portId, { 'binding:host_id': host, nextHost: undefined }),
    bindNext: (portId, host) => change(portId, { nextHost: host }),
    unbind: async (portId) => {
      await change(portId, { 'binding:host_id': '', nextHost: undefined });
    },
    release: (portId, deviceId) => core.change((tx) => releasePort(core, tx, portId, deviceId)),
    get: async (portId) => await one(await core.get(core.db, 'port', portId)),
    list: async ({ servers }) => {
      const projects = new Map(servers.map(({ id, project_id }) => [id, project_id]));
      const named = await core.list(core.db, 'port', { by: { device_id: [...projects.keys()] } });
      const own = named.filter((port) => port.project_id === projects.get(port.device_id));
      return await serverPortsOf(core, own);
    },
    waitUp: (portIds, signal) => waitUp(up, portIds, signal),
    watch: (listener) => up.watch(listener),
  };
}

/**
 * `--nic auto`: the only network that is the project's own or shared with all projects, else an
 * auto-allocated one. Any project can share a network with this one unasked, so those do not count.
 */
async function networksFor(
  core: NetworkCore,
  projectId: string,
): Promise<readonly { id: string; name: string }[]> {
  const own = (await core.list(core.db, 'network', { projectId })).filter(
    (one) => !one['router:external'],
  );
  const shared = await sharedWith(core, core.db, 'network', undefined);
  const ids = [...shared].filter(([, how]) => how.has('access_as_shared')).map(([id]) => id);
  const others = (await core.list(core.db, 'network', { ids })).filter(
    (one) => one.project_id !== projectId,
  );
  const candidates = [...own, ...others];
  if (candidates.length > 1)
    throw fail(
      'conflict',
      'Multiple possible networks found, use a Network ID to be more specific.',
    );
  const usable =
    candidates[0] ?? (await core.get(core.db, 'network', await ensureTopology(core, projectId)));
  return [{ id: usable.id, name: usable.name }];
}

async function visible(
  core: NetworkCore,
  tx: Db | Tx,
  networkId: string,
  projectId: string,
): Promise<Network> {
  const network = await core.find(tx, 'network', networkId);
  const shared = await sharedWith(core, tx, 'network', projectId);
  const allowed =
    network !== undefined &&
    (network.project_id === projectId || shared.get(networkId)?.has('access_as_shared') === true);
  if (!allowed) throw notFound('network', networkId);
  return network;
}

async function createPort(core: NetworkCore, tx: Tx, spec: NewServerPort): Promise<Port> {
  const present = spec.id === undefined ? undefined : await core.find(tx, 'port', spec.id);
  if (present !== undefined) {
    if (present.device_id === spec.deviceId) return present;
    throw fail('port-in-use', `Port ${present.id} is in use.`);
  }
  const network = await visible(core, tx, spec.networkId, spec.projectId);
  const groups = network.port_security_enabled ? await groupsOf(core, tx, spec) : [];
  return await insertPort(core, tx, network, {
    ...(spec.id === undefined ? {} : { id: spec.id }),
    project_id: spec.projectId,
    mac_address: spec.macAddress,
    fixed_ips: spec.fixedIps?.map(fixedOf),
    device_id: spec.deviceId,
    device_owner: spec.deviceOwner ?? defaultOwner,
    rest: {
      name: spec.name ?? '',
      port_security_enabled: network.port_security_enabled,
      security_groups: groups,
      'binding:host_id': spec.host ?? '',
      dns_name: spec.dnsName ?? '',
      madeForServer: true,
    },
  });
}

const fixedOf = ({ subnetId, ipAddress }: RequestedIp): Partial<FixedIp> => ({
  ...(subnetId === undefined ? {} : { subnet_id: subnetId }),
  ...(ipAddress === undefined ? {} : { ip_address: ipAddress }),
});

async function groupsOf(
  core: NetworkCore,
  tx: Tx,
  { projectId, securityGroups }: NewServerPort,
): Promise<string[]> {
  const byDefault = await ensureDefaultGroup(core, tx, projectId);
  if (securityGroups === undefined) return byDefault === undefined ? [] : [byDefault];
  const shared = await sharedWith(core, tx, 'security_group', projectId);
  const isOwn = (group: { readonly project_id: string }) => group.project_id === projectId;
  const others = await core.list(tx, 'security_group', { ids: [...shared.keys()] });
  const usable = [
    ...(await core.list(tx, 'security_group', { projectId })),
    ...others.filter((group) => !isOwn(group)),
  ];
  return [...new Set(securityGroups)].map((spec) => {
    const byId = usable.find((group) => group.id === spec);
    const byName = bestRanked(
      usable.filter((group) => group.name === spec),
      [isOwn],
    );
    if (byId === undefined && byName.length > 1)
      throw fail(
        'conflict',
        `Multiple security_group matches found for name '${spec.slice(0, 64)}', use an ID to be more specific.`,
      );
    const group = byId ?? byName[0];
    if (group === undefined) throw notFound('security_group', spec);
    return group.id;
  });
}

async function adoptPort(
  core: NetworkCore,
  tx: Tx,
  portId: string,
  device: AdoptedPort,
): Promise<Port> {
  const port = await core.find(tx, 'port', portId);
  if (port === undefined || port.project_id !== device.projectId) throw notFound('port', portId);
  if (port.device_id !== '' && port.device_id !== device.deviceId)
    throw fail('port-in-use', `Port ${port.id} is in use.`);
  return await core.update(tx, 'port', port, {
    device_id: device.deviceId,
    device_owner: device.deviceOwner ?? defaultOwner,
    ...(device.host === undefined ? {} : { 'binding:host_id': device.host }),
    ...(device.dnsName === undefined || port.dns_name !== ''
      ? {}
      : { dns_name: device.dnsName, namedAtUs: core.nowUs() }),
  });
}

async function releasePort(
  core: NetworkCore,
  tx: Tx,
  portId: string,
  deviceId: string,
): Promise<void> {
  const port = await core.find(tx, 'port', portId);
  if (port === undefined || port.device_id !== deviceId) return;
  if (port.madeForServer === true) return await deletePort(core, tx, port);
  await core.update(tx, 'port', port, {
    device_id: '',
    device_owner: '',
    'binding:host_id': '',
    nextHost: undefined,
  });
}

function waitUp(
  up: PortStatusWatch,
  portIds: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const missing = new Set(portIds.filter((id) => !up.isUp(id)));
  if (missing.size === 0) return Promise.resolve();
  return new Promise((resolve, reject) => {
    const refuse = () => {
      stop();
      reject(
        new Failure(
          'unreachable',
          'ports-down',
          'The ports of the server did not become ACTIVE in time: check `pileus network status`',
          {
            facts: { ports: [...missing].join(' ') },
          },
        ),
      );
    };
    const stop = up.watch(({ portId, up: isUp }) => {
      if (!isUp || !missing.delete(portId) || missing.size > 0) return;
      stop();
      signal.removeEventListener('abort', refuse);
      resolve();
    });
    if (signal.aborted) refuse();
    else signal.addEventListener('abort', refuse, { once: true });
  });
}
