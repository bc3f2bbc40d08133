/** The operations that each database engine provides in addition to Kysely. */
import type { Kysely, Transaction } from 'kysely';
import { Failure } from '#common';

export interface Engine {
  readonly db: Kysely<unknown>;
  /**
   * Serializable, and retried after a conflict. Transactions with the same `lock` run one at a
   * time.
   */
  transaction<T>(
    work: (transaction: Transaction<unknown>) => Promise<T>,
    lock: string | undefined,
  ): Promise<T>;
  /** Holds a lock that excludes all other processes on the same database. */
  locked<T>(name: string, work: (db: Kysely<unknown>) => Promise<T>): Promise<T>;
  /** Later statements fail with `stateClosed`. After Kysely's `destroy`, they would be bugs. */
  close(): Promise<void>;
}

export const stateClosed = (): Failure =>
  new Failure(
    'closed',
    'state-closed',
    'The database is closed. Retry when the control plane has restarted',
  );
