/** Callbacks that run after a transaction commits, and never after a rollback. */
import type { Transaction } from 'kysely';
import { Failure } from '#common';

/** A transaction with any table types. `$extendTables` keeps the executor, which identifies it. */
export interface AnyTransaction {
  getExecutor(): object;
}

type Work<T> = (transaction: Transaction<unknown>) => Promise<T>;

export class CommitListeners {
  /** Keyed by executor, which all typed views of one transaction share. */
  private readonly waiting = new WeakMap<object, (() => void)[]>();

  add(transaction: AnyTransaction, run: () => void): void {
    const runs = this.waiting.get(transaction.getExecutor());
    if (runs === undefined)
      throw new Failure(
        'bug',
        'foreign-transaction',
        'The transaction was not started by State.transaction(). Report this as a bug',
      );
    runs.push(run);
  }

  /** `attempt` wraps its work in `listen`. Each retry starts without listeners. */
  async around<T>(attempt: (listen: (work: Work<T>) => Work<T>) => Promise<T>): Promise<T> {
    let runs: (() => void)[] = [];
    const result = await attempt((work) => (transaction) => {
      runs = [];
      this.waiting.set(transaction.getExecutor(), runs);
      return work(transaction);
    });
    for (const run of runs) run();
    return result;
  }
}
