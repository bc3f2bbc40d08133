/** The dependencies and caches that all parts of the orchestration service share. */
import type { Kysely, Transaction } from 'kysely';
import { LRUCache } from 'lru-cache';
import type { TaskPool } from '#common';
import type { SourceReader } from '#core/api';
import { ServiceCore, type ServiceParts } from '#core/api';
import type { Operations } from '#core/operations';
import type { OrchestrationSettings } from '#core/schemas/orchestration/settings';
import type { ResourceRecord } from './resource-runtime/resource-record.ts';
import type { StackRow, StackTables } from './tables.ts';
import type { StackDefinition } from './template/definition.ts';
import type { Environment } from './template/environment.ts';
import type { Value, ValueMap } from './template/value-types.ts';
import type { NestedStacks, Service } from './types/type.ts';

export interface StackContext {
  readonly core: StackCore;
  readonly stack: StackRow;
  readonly content: Content;
  readonly siblings: readonly ResourceRecord[];
  /** Set while intrinsic functions are evaluated. Otherwise the resource acts as its author. */
  readonly evaluation?: Evaluation;
}

export interface Evaluation {
  token(): Promise<string>;
}

export interface TemplateReader extends SourceReader {
  readonly projectId: string;
}

export interface TemplateStore {
  /** Undefined for a URL that is not allowed. */
  read(url: string, reader: TemplateReader, bytesMax: number): Promise<Uint8Array | undefined>;
  readAll(
    container: string,
    reader: TemplateReader,
    bytesMax: number,
  ): Promise<Readonly<Record<string, Uint8Array>>>;
}

export interface HiddenParameters {
  readonly names: readonly string[];
  readonly texts: readonly string[];
  /** Whether a template has a function that can make a secret unrecognizable. */
  readonly transforms: boolean;
  /** Whether a template may read a key manager payload, which the stack cannot mask. */
  readonly readsPayloads: boolean;
}

export interface Content {
  /** Source text, or an already parsed document. */
  readonly template: Value;
  readonly environment: Environment;
  readonly files: Readonly<Record<string, string>>;
  /** The author's delegation. Earlier releases stored none, so use `authorOf`. */
  readonly author?: string;
  /** For a nested stack whose template uses `resource_facade`. */
  readonly facade?: ValueMap;
  /** For a restore: the snapshot data of each resource, by name. */
  readonly restore?: ValueMap;
  /** For an adoption: the adoption data of each resource, by name. */
  readonly adopt?: ValueMap;
  /** For a nested stack in a snapshot: the root's snapshot, and this stack's path in it. */
  readonly snapshot?: { readonly id: string; readonly path: string };
  /** For a nested stack: the parent's revision that requested a suspension, check or the like. */
  readonly visit?: number;
  /** For an update: whether each resource is inspected first, and its drift repaired. */
  readonly converge?: boolean;
  /** For a rollback of this stack or an ancestor: the start of the change that it undoes. */
  readonly rollback?: { readonly sinceUs: number };
  /**
   * For a nested stack: it keeps replaced resources until its parent commits. With `while-room`, a
   * rolling update may delete them earlier if it runs out of capacity.
   */
  readonly defers?: 'always' | 'while-room';
  /** For a nested stack: this revision only deletes what earlier ones have left. */
  readonly isCleanup?: true;
  /** For the deletion of a nested stack: an update requested it, not a user. */
  readonly isAutomatic?: true;
}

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
