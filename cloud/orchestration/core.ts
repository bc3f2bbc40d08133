/** What every part of the orchestration service shares. */
import type { Kysely, Transaction } from 'kysely';
import { LRUCache } from 'lru-cache';
import { ServiceCore, type ServiceParts } from '#cloud/api';
import type { Operations } from '#cloud/operations';
import type { TaskPool } from '#common';
import type { Hidden } from './jobs/mask.ts';
import type { OrchestrationSettings } from './settings.ts';
import type { Surroundings } from './stack-resources/live-resource.ts';
import type { ResourceRecord } from './stack-resources/state.ts';
import type { Content } from './stacks/content.ts';
import type { TemplateStore } from './stacks/fetched.ts';
import type { StackTables } from './tables.ts';
import type { StackDefinition } from './template/definition.ts';
import type { NestedStacks, Service } from './types/type.ts';

export type Db = Kysely<StackTables>;
export type Tx = Transaction<StackTables>;

export interface ServiceCall {
  readonly token: string;
  readonly service: Service;
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  /** Behind the service's address in the catalog. */
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: unknown;
}

export interface ServiceReply {
  readonly status: number;
  readonly body: unknown;
  readonly requestId: string | undefined;
  /** Of the object store: header names are in lower case, and `url` is what paths are appended to. */
  readonly raw?: {
    readonly url: string;
    readonly headers: Readonly<Record<string, string>>;
    readonly text: string;
  };
}

/** The other services of this cloud, asked within the process. */
export type CallService = (call: ServiceCall) => Promise<ServiceReply>;

/** Acting for a user when his request is over. */
export interface Delegations {
  delegate(token: string): Promise<string>;
  tokenOf(delegation: string): Promise<string | undefined>;
  /** Without the roles that `bound` lacks; the same text if there are none. */
  limitDelegation(delegation: string, bound: string): string;
  /** With a member's roles at most. */
  memberDelegation(delegation: string): string;
  userOfDelegation(delegation: string): string;
}

/** What things that are there cost an hour; undefined where nothing has a price. */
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

/** Values of a metric over all resources that a search finds, as they were. */
export type LoadHistory = (
  projectId: string,
  query: LoadQuery,
) => Promise<readonly { readonly atUs: number; readonly sum: number; readonly count: number }[]>;

export interface Cipher {
  seal(purpose: string, text: string): string;
  open(purpose: string, sealed: string): string;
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
  /** Where templates are read and evaluated. */
  readonly pool: TaskPool;
  readonly region: string;
  /** This service's address, for signals. */
  readonly url: string;
}

export type NestedFactory = (
  around: Surroundings,
  record: ResourceRecord,
  name: string,
) => NestedStacks;

interface Defined {
  readonly content: Content;
  readonly definition: StackDefinition;
  readonly surroundings: string;
  /** Of the text that it was made of, which is a part of what it takes. */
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
  /** A revision never changes, and a stack under way is looked at again and again. By stack and revision. */
  readonly defined = new LRUCache<string, Defined>({
    max: 1_000,
    maxSize: 16 * 2 ** 20,
    sizeCalculation: ({ size }) => size,
  });
  /** The hidden parameters of revisions, by the same key. */
  readonly hidden = new LRUCache<string, Hidden>({
    max: 5_000,
    maxSize: 8 * 2 ** 20,
    sizeCalculation: (hidden) => JSON.stringify(hidden).length,
  });
  /** Stacks within resources are looked at as any other: the two would need each other to load. */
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

  /** How long what an update removes can be restored; 0 for not at all. */
  get restorableSeconds(): number {
    return Math.ceil(this.settings.restorableMs / 1_000);
  }
}
