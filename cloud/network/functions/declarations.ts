/** Stores declared functions with their ports. */
import { isDeepStrictEqual } from 'node:util';
import type { NetworkTables } from '#core/schemas/network/migrations';
import { type AnyTransaction, tablesOf } from '#core/state';
import { type CoreOptions, type FunctionRegistry, NetworkCore, type Tx } from '../core.ts';
import { insertPort } from '../resources/ports/insert-port.ts';
import { removePort } from '../resources/ports/remove-port.ts';
import type {
  FunctionDeclaration,
  FunctionHooks,
  FunctionInstance,
  FunctionKey,
  FunctionResources,
  FunctionStatus,
  NetworkFunction,
  PortDeclaration,
} from './interface.ts';
import { functionOwner } from './interface.ts';

export const createCore = (options: CoreOptions): NetworkCore =>
  new NetworkCore(options, (core) => new Declarations(core));

export class Declarations implements FunctionRegistry {
  readonly hooks = new Map<string, FunctionHooks>();
  private readonly core: NetworkCore;
  /** Replaced when the service has a backend. */
  status = (_stored: NetworkFunction): FunctionStatus => ({
    phase: 'error',
    reason: 'Networking is disabled in this cloud: set network.backend to auto',
    instances: [],
  });
  usage = (): ReadonlyMap<string, FunctionResources> => new Map();
  freeMemoryMib = async (): Promise<ReadonlyMap<string, number>> => new Map();

  constructor(core: NetworkCore) {
    this.core = core;
  }

  register(kind: string, hooks: FunctionHooks): void {
    this.hooks.set(kind, hooks);
  }

  placeWithin(freeMemoryMib: Declarations['freeMemoryMib']): void {
    this.freeMemoryMib = freeMemoryMib;
  }

  async find(
    kind: string,
    ownerIds: readonly string[],
    tx?: AnyTransaction,
  ): Promise<ReadonlyMap<string, NetworkFunction>> {
    const db = tx === undefined || tx === this.core.db ? this.core.db : tablesOf<NetworkTables>(tx);
    const owner = ownerIds.map((id) => `${kind} ${id}`);
    const functions = await this.core.list(db, 'function', { by: { owner } });
    return new Map(functions.map((stored) => [stored.ownerId, stored]));
  }

  async put(any: AnyTransaction, declaration: FunctionDeclaration): Promise<NetworkFunction> {
    const { core } = this;
    const [tx, before] = await this.begin(any, declaration);
    // Normalized through JSON, to equal what is read back later.
    const { projectId, ...declared }: FunctionDeclaration = JSON.parse(JSON.stringify(declaration));
    if (before && isDeepStrictEqual(before, { ...before, ...declared })) return before;
    const { placement } = declared;
    const count = 'replicas' in placement ? placement.replicas : (before?.instances.length ?? 0);
    const instances: FunctionInstance[] = [];
    for (let at = 0; at < count; at++) {
      const held = before?.instances[at] ?? { id: core.newId(), host: '', ports: [] };
      const ports = [];
      for (const port of declared.ports) {
        const id = held.ports[before?.ports.findIndex((old) => isSamePort(old, port)) ?? -1]?.id;
        ports.push(await this.ensurePort(tx, declared, { ...port, id, host: held.host }));
      }
      instances.push({ ...held, ports });
    }
    const fields = { ...declared, instances, version: (before?.version ?? 0) + 1 };
    if (before === undefined)
      return core.insert(tx, 'function', { ...fields, id: core.newId(), project_id: projectId });
    await this.removePorts(tx, before, portIdsOf(instances));
    return await core.update(tx, 'function', before, fields);
  }

  async remove(any: AnyTransaction, key: FunctionKey): Promise<void> {
    const [tx, stored] = await this.begin(any, key);
    if (stored === undefined) return;
    await this.removePorts(tx, stored, []);
    await this.core.remove(tx, stored);
  }

  async rebuild(any: AnyTransaction, key: FunctionKey): Promise<void> {
    const [tx, stored] = await this.begin(any, key);
    if (stored === undefined) return;
    const instances = stored.instances.map((one) => ({ ...one, id: this.core.newId() }));
    await this.core.update(tx, 'function', stored, { instances, version: stored.version + 1 });
  }

  private async begin(
    any: AnyTransaction,
    { kind, ownerId }: FunctionKey,
  ): Promise<[Tx, NetworkFunction | undefined]> {
    const tx = tablesOf<NetworkTables>(any);
    this.core.notifyAfter(tx);
    return [tx, (await this.find(kind, [ownerId], any)).get(ownerId)];
  }

  private async ensurePort(
    tx: Tx,
    { kind, ownerId }: FunctionKey,
    spec: PortDeclaration & { readonly id: string | undefined; readonly host: string },
  ): Promise<FunctionInstance['ports'][number]> {
    const { core } = this;
    const { id, host, subnetIds, allowedAddresses = [] } = spec;
    const allowed_address_pairs = allowedAddresses.map((ip_address) => ({ ip_address }));
    if (id !== undefined) {
      const held = await core.get(tx, 'port', id);
      if (!isDeepStrictEqual(held.allowed_address_pairs, allowed_address_pairs))
        await core.update(tx, 'port', held, { allowed_address_pairs });
      return { id, fixedIps: held.fixed_ips };
    }
    const subnet = await core.get(tx, 'subnet', subnetIds[0] ?? '');
    const port = await insertPort(core, tx, await core.get(tx, 'network', subnet.network_id), {
      // The owner counts towards a quota of its own.
      project_id: '',
      device_id: ownerId,
      device_owner: functionOwner,
      fixed_ips: subnetIds.map((subnet_id) => ({ subnet_id })),
      rest: {
        name: `${kind}-${ownerId}`,
        allowed_address_pairs,
        port_security_enabled: true,
        'binding:host_id': host,
      },
    });
    return { id: port.id, fixedIps: port.fixed_ips };
  }

  private async removePorts(tx: Tx, from: NetworkFunction, kept: readonly string[]): Promise<void> {
    const ids = portIdsOf(from.instances).filter((id) => !kept.includes(id));
    for (const port of await this.core.list(tx, 'port', { ids }))
      await removePort(this.core, tx, port);
  }
}

const isSamePort = (one: PortDeclaration, other: PortDeclaration): boolean =>
  one.device === other.device && isDeepStrictEqual(one.subnetIds, other.subnetIds);

const portIdsOf = (instances: readonly FunctionInstance[]): string[] =>
  instances.flatMap(({ ports }) => ports.map(({ id }) => id));
