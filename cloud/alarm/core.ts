/** What every part of the alarm service shares. */
import type { Kysely, Transaction } from 'kysely';
import { ServiceCore, type ServiceParts } from '#cloud/api';
import type { CloudEvent, EventFilter, NewEvent } from '#cloud/journal';
import type { Operations } from '#cloud/operations';
import type { Quotas } from '#cloud/quotas';
import type { AnyTransaction } from '#cloud/state';
import type { Question, Value } from './rules/question.ts';
import type { AlarmSettings } from './settings.ts';
import type { AlarmTables } from './tables.ts';

export type Db = Kysely<AlarmTables>;
export type Tx = Transaction<AlarmTables>;

/** Measures, as far as a project may see them. */
export interface Readings {
  readonly methods: ReadonlySet<string>;
  /** One value a period, oldest first. Fails with `missing` when there is no such metric, with `invalid` when it cannot be asked. */
  read(projectId: string, question: Question): Promise<readonly Value[]>;
  /** Fails with `invalid` when resources of that type cannot be searched so. */
  checkSearch(search: { readonly resourceType: string; readonly query: unknown }): Promise<void>;
}

export interface ActionCall {
  readonly url: string;
  readonly projectId: string;
  /** For addresses of this cloud that want one. */
  readonly token: string | undefined;
  readonly body: string;
  readonly signal: AbortSignal;
}

/** Tells whoever is at the address. Fails with `unreachable` or `busy` when it is worth trying again. */
export type CallAction = (call: ActionCall) => Promise<void>;

/** Acting for a user later. */
export interface Delegations {
  delegate(token: string): Promise<string>;
  tokenOf(delegation: string): Promise<string | undefined>;
  /** Without the roles that `bound` lacks; the same text if there are none. */
  limitDelegation(delegation: string, bound: string): string;
  /** With a member's roles at most. */
  memberDelegation(delegation: string): string;
  userOfDelegation(delegation: string): string;
}

export interface Feed {
  emit(transaction: AnyTransaction, event: NewEvent): Promise<void>;
  list(filter: EventFilter): Promise<readonly CloudEvent[]>;
  end(): Promise<string>;
}

export interface AlarmCoreOptions extends ServiceParts {
  readonly operations: Operations;
  readonly quotas: Quotas;
  readonly events: Feed;
  readonly readings: Readings;
  readonly callAction: CallAction;
  readonly delegations: Delegations;
  readonly settings: AlarmSettings;
}

export const alarmQuota = 'alarm.alarms';

export class AlarmCore extends ServiceCore<AlarmTables> {
  readonly operations: Operations;
  readonly quotas: Quotas;
  readonly events: Feed;
  readonly readings: Readings;
  readonly callAction: CallAction;
  readonly delegations: Delegations;
  readonly settings: AlarmSettings;

  constructor(options: AlarmCoreOptions) {
    super(options);
    this.operations = options.operations;
    this.quotas = options.quotas;
    this.quotas.add([{ resource: alarmQuota, defaultLimit: options.settings.alarmsPerProject }]);
    this.events = options.events;
    this.readings = options.readings;
    this.callAction = options.callAction;
    this.delegations = options.delegations;
    this.settings = options.settings;
  }
}
