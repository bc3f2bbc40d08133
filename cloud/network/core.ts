/** The state and dependencies shared by the network service. */

import type { OutgoingGate } from '#common/outgoing-gate';
import { ServiceCore, type ServiceParts } from '#core/api';
import type { NewEvent } from '#core/journal';
import type { Quotas } from '#core/quotas';
import type { NetworkTables } from '#core/schemas/network/migrations';
import type { NetworkSettings } from '#core/schemas/network/settings';
import type { AnyTransaction } from '#core/state';
import type { FunctionHooks, NetworkFunctions } from './functions/interface.ts';
import type { Document } from './model/document.ts';
import type { Kind, Kinds, NewDocument } from './model/documents.ts';
import { notFound } from './model/not-found.ts';
import * as store from './model/store.ts';
import type { Cipher } from './resources/vpn/documents.ts';

export type { Db, Tx } from './model/store.ts';

export interface CoreOptions extends ServiceParts {
  readonly quotas: Quotas;
  readonly settings: NetworkSettings;
  /** Bytes that the mesh between members adds to tunnels. It lowers the default MTU. */
  readonly meshOverhead?: number;
  /** The DNS servers of subnets that name none; by default those of the setting. */
  readonly dnsServers?: () => readonly string[];
  readonly cipher?: Cipher;
  readonly outgoing?: OutgoingGate;
  emit(transaction: AnyTransaction, event: NewEvent): Promise<void>;
}

/** The network's actual state, as last observed by this process. */
export interface ObservedState {
  isUp(portId: string): boolean;
  readonly available: boolean;
  refusalOf(kind: Kind, id: string): string | undefined;
}

/** The network functions, as the service itself sees them. */
export interface FunctionRegistry extends NetworkFunctions {
  readonly hooks: ReadonlyMap<string, FunctionHooks>;
  freeMemoryMib(): Promise<ReadonlyMap<string, number>>;
}

export class NetworkCore extends ServiceCore<NetworkTables> {
  readonly quotas: Quotas;
  readonly settings: NetworkSettings;
  readonly meshOverhead: number;
  readonly dnsServers: () => readonly string[];
  readonly cipher: Cipher | undefined;
  readonly outgoing: OutgoingGate | undefined;
  readonly emit: CoreOptions['emit'];
  /** Replaced when OVN is connected. */
  observed: ObservedState = { isUp: () => false, available: false, refusalOf: () => undefined };
  agents: () => readonly Readonly<Record<string, unknown>>[] = () => [];
  readonly functions: FunctionRegistry;
  private readonly changed: (() => void)[] = [];

  constructor(options: CoreOptions, functionsOf: (core: NetworkCore) => FunctionRegistry) {
    super(options);
    this.functions = functionsOf(this);
    this.quotas = options.quotas;
    this.outgoing = options.outgoing;
    this.settings = options.settings;
    this.dnsServers = options.dnsServers ?? (() => options.settings.dnsServers);
    this.cipher = options.cipher;
    this.meshOverhead = options.meshOverhead ?? 0;
    this.emit = options.emit;
  }

  onChange(listener: () => void): void {
    this.changed.push(listener);
  }

  /** `lock` serializes changes that count resources or search for a free value. */
  override change<T>(work: (tx: store.Tx) => Promise<T>, lock?: string): Promise<T> {
    return super.change((tx) => {
      this.notifyAfter(tx);
      return work(tx);
    }, lock);
  }

  /** For a change of the model in another module's transaction. */
  notifyAfter(tx: store.Tx): void {
    this.state.afterCommit(tx, () => {
      for (const listener of this.changed) listener();
    });
  }

  find<K extends Kind>(db: store.Db, kind: K, id: string): Promise<Kinds[K] | undefined> {
    return store.find(db, kind, id);
  }

  async get<K extends Kind>(db: store.Db, kind: K, id: string): Promise<Kinds[K]> {
    const document = await store.find(db, kind, id);
    if (document === undefined) throw notFound(kind, id);
    return document;
  }

  list<K extends Kind>(db: store.Db, kind: K, where: store.Where = {}): Promise<Kinds[K][]> {
    return store.list(db, kind, where);
  }

  async byId<K extends Kind>(
    db: store.Db,
    kind: K,
    ids: readonly string[],
  ): Promise<Map<string, Kinds[K]>> {
    const documents = await store.list(db, kind, { ids: [...new Set(ids)] });
    return new Map(documents.map((one) => [one.id, one]));
  }

  insert<K extends Kind>(tx: store.Tx, kind: K, fresh: NewDocument<K>): Promise<Kinds[K]> {
    return store.insert(tx, kind, fresh, this.nowUs());
  }

  update<K extends Kind>(
    tx: store.Tx,
    kind: K,
    before: Kinds[K],
    changes: Partial<Kinds[K]>,
  ): Promise<Kinds[K]> {
    return store.update(tx, kind, before, changes, this.nowUs());
  }

  touch(tx: store.Tx, kind: Kind, id: string): Promise<void> {
    return store.touch(tx, kind, id, this.nowUs());
  }

  async remove(tx: store.Tx, document: Document): Promise<void> {
    await this.quotas.release(tx, document.id);
    await store.remove(tx, document.id);
  }

  async count(
    tx: store.Tx,
    resource: string,
    document: { id: string; project_id: string },
  ): Promise<void> {
    if (document.project_id === '') return;
    const holder = { scope: document.project_id, holder: document.id };
    await this.quotas.reserve(tx, holder, { [`network.${resource}`]: 1 });
  }
}
