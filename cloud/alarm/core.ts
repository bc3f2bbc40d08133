/** The dependencies that all parts of the alarm service share. */
import type { Kysely, Transaction } from 'kysely';
import { ServiceCore, type ServiceParts } from '#core/api';
import type { CloudEvent, EventFilter, NewEvent } from '#core/journal';
import type { Operations } from '#core/operations';
import type { Quotas } from '#core/quotas';
import type { AlarmSettings } from '#core/schemas/alarm/settings';
import type { AnyTransaction } from '#core/state';
import type { MeasureQuery, PeriodValue } from './rules/measure-query.ts';
import type { AlarmTables } from './tables.ts';

export type Db = Kysely<AlarmTables>;
export type Tx = Transaction<AlarmTables>;

/** Reads the measures that a project may see. */
export interface AlarmMeasures {
  readonly methods: ReadonlySet<string>;
  /** Oldest first. Fails with `missing` for an unknown metric, `invalid` for a bad query. */
  read(projectId: string, question: MeasureQuery): Promise<readonly PeriodValue[]>;
  /** Fails with `invalid` if the query is not valid for that resource type. */
  checkSearch(search: { readonly resourceType: string; readonly query: unknown }): Promise<void>;
}

export interface ActionCall {
  readonly url: string;
  readonly projectId: string;
  /** For this cloud's own URLs that require a token. */
  readonly token: string | undefined;
  readonly body: string;
  readonly signal: AbortSignal;
}

/** Calls an action's URL. Failures of kind `unreachable` or `busy` can be retried. */
export type CallAction = (call: ActionCall) => Promise<void>;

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

export interface Feed {
  emit(transaction: AnyTransaction, event: NewEvent): Promise<void>;
  list(filter: EventFilter): Promise<readonly CloudEvent[]>;
  end(): Promise<string>;
}

export interface AlarmCoreOptions extends ServiceParts {
  readonly operations: Operations;
  readonly quotas: Quotas;
  readonly events: Feed;
  readonly readings: AlarmMeasures;
  readonly callAction: CallAction;
  readonly delegations: Delegations;
  readonly settings: AlarmSettings;
}

export const alarmQuota = 'alarm.alarms';

export class AlarmCore extends ServiceCore<AlarmTables> {
  readonly operations: Operations;
  readonly quotas: Quotas;
  readonly events: Feed;
  readonly readings: AlarmMeasures;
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
