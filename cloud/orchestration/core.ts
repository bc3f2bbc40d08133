/** The dependencies and caches that all parts of the orchestration service share. */
import type { Kysely, Transaction } from 'kysely';
import { LRUCache } from 'lru-cache';
import type { TaskPool } from '#common';
import { ServiceCore, type ServiceParts } from '#core/api';
import type { Operations } from '#core/operations';
import type { OrchestrationSettings } from '#core/schemas/orchestration/settings';
import type { HiddenParameters } from './jobs/mask.ts';
import type { StackContext } from './resource-runtime/live-resource.ts';
import type { ResourceRecord } from './resource-runtime/state.ts';
import type { Content } from './stack-model/content.ts';
import type { TemplateStore } from './stack-model/fetch-files.ts';
import type { StackTables } from './tables.ts';
import type { StackDefinition } from './template/definition.ts';
import type { NestedStacks, Service } from './types/type.ts';

export type Db = Kysely<StackTables>;
export type Tx = Transaction<StackTables>;

export interface ServiceCall {
  readonly token: string;
  readonly service: Service;
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  /** Relative to the service's catalog endpoint. */
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: unknown;
}

export interface ServiceReply {
  readonly status: number;
  readonly body: unknown;
  readonly requestId: string | undefined;
  /** Only for the object store. Header names are lowercase, and `url` is the base of paths. */
  readonly raw?: {
    readonly url: string;
    readonly headers: Readonly<Record<string, string>>;
    readonly text: string;
  };
}

/** Calls another service of this cloud in-process. */
export type CallService = (call: ServiceCall) => Promise<ServiceReply>;

/** Stored credentials that act for a user after the request has ended. */
export interface Delegations {
  delegate(token: string): Promise<string>;
  tokenOf(delegation: string): Promise<string | undefined>;
  /** Removes the roles that `bound` does not have. Returns the same text if there are none. */
  limitDelegation(delegation: string, bound: string): string;
  /** Limits the delegation to the roles of a project member. */
  memberDelegation(delegation: string): string;
  userOfDelegation(delegation: string): string;
}

/** The total hourly price of existing resources; undefined if none has a price. */
export type HourlyPrice = (
  ids: readonly string[],
) => Promise<{ readonly amount: number; readonly currency: string } | undefined>;

export interface LoadQuery {
  readonly metric: string;
  readonly resourceType: string;
  readonly query: unknown;
  readonly method: string;
  readonly granularitySeconds: number;
  readonly fromUs: number;
  readonly toUs: number;
}

/** Past values of a metric, aggregated over the resources that match a search. */
export type LoadHistory = (
  projectId: string,
  query: LoadQuery,
) => Promise<readonly { readonly atUs: number; readonly sum: number; readonly count: number }[]>;

export interface Cipher {
  seal(purpose: string, text: string): string;
  open(purpose: string, ciphertext: string): string;
}

export interface CoreOptions extends ServiceParts {
  readonly operations: Operations;
  readonly sealer: Cipher;
  readonly call: CallService;
  readonly templates: TemplateStore;
  readonly delegations: Delegations;
  readonly hourlyPrice: HourlyPrice;
  readonly loadHistory: LoadHistory;
  readonly settings: OrchestrationSettings;
  readonly pool: TaskPool;
  readonly region: string;
  /** This service's endpoint, for signal URLs. */
  readonly url: string;
}

export type NestedFactory = (
  around: StackContext,
  record: ResourceRecord,
  name: string,
) => NestedStacks;

interface Defined {
  readonly content: Content;
  readonly definition: StackDefinition;
  readonly surroundings: string;
  /** The size of the source text, as an estimate of the entry's memory. */
  readonly size: number;
}

export class StackCore extends ServiceCore<StackTables> {
  readonly operations: Operations;
  readonly sealer: Cipher;
  readonly call: CallService;
  readonly templates: TemplateStore;
  readonly delegations: Delegations;
  readonly hourlyPrice: HourlyPrice;
  readonly loadHistory: LoadHistory;
  readonly settings: OrchestrationSettings;
  readonly pool: TaskPool;
  readonly region: string;
  readonly url: string;
  /** Keyed by stack and revision. Revisions are immutable, and every pass reads the newest. */
  readonly defined = new LRUCache<string, Defined>({
    max: 1_000,
    maxSize: 16 * 2 ** 20,
    sizeCalculation: ({ size }) => size,
  });
  /** The hidden parameters of revisions, by the same key. */
  readonly hidden = new LRUCache<string, HiddenParameters>({
    max: 5_000,
    maxSize: 8 * 2 ** 20,
    sizeCalculation: (hidden) => JSON.stringify(hidden).length,
  });
  /** Injected, because importing it would create a cycle. */
  readonly nestedStacks: NestedFactory;

  constructor(options: CoreOptions, nestedStacks: NestedFactory) {
    super(options);
    this.nestedStacks = nestedStacks;
    this.operations = options.operations;
    this.sealer = options.sealer;
    this.call = options.call;
    this.templates = options.templates;
    this.delegations = options.delegations;
    this.hourlyPrice = options.hourlyPrice;
    this.loadHistory = options.loadHistory;
    this.settings = options.settings;
    this.pool = options.pool;
    this.region = options.region;
    this.url = options.url;
  }

  /** How long resources that an update removes stay restorable; 0 disables that. */
  get restorableSeconds(): number {
    return Math.ceil(this.settings.restorableMs / 1_000);
  }
}
