/** The base of each service's core: tables, transactions, clock, IDs and log. */
import type { Kysely, Transaction } from 'kysely';
import { type Clock, type Logger, type Random, randomUuid, type WorkObservers } from '#common';
import { type State, tablesOf } from '#core/state';

export interface ServiceParts {
  readonly state: State;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly observers: WorkObservers;
}

export class ServiceCore<Tables extends Record<string, Record<string, unknown>>> {
  readonly state: State;
  readonly db: Kysely<Tables>;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly observers: WorkObservers;

  constructor({ state, clock, random, log, observers }: ServiceParts) {
    this.state = state;
    this.db = state.db as Kysely<Tables>;
    this.clock = clock;
    this.random = random;
    this.log = log;
    this.observers = observers;
  }

  newId(): string {
    return randomUuid(this.random);
  }

  /** For stored times. What cannot be undone is decided by `clock.earliestUs`. */
  nowUs(): number {
    return this.clock.latestUs();
  }

  /** The transaction may be retried. Transactions with the same `lock` run one at a time. */
  change<T>(work: (transaction: Transaction<Tables>) => Promise<T>, lock?: string): Promise<T> {
    const options = lock === undefined ? {} : { lock };
    return this.state.transaction((untyped) => work(tablesOf<Tables>(untyped)), options);
  }
}
