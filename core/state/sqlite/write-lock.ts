/**
 * The write lock. Standalone statements and transactions wait in two queues that are served
 * alternately, so that lease renewals and heartbeats do not wait behind hundreds of transactions,
 * and do not starve them either.
 */
import { Failure } from '#common';

export type WriterKind = 'statement' | 'transaction';

export class SqliteWriteLock {
  private readonly waitingMax: number;
  private readonly queues: Readonly<Record<WriterKind, (() => void)[]>> = {
    statement: [],
    transaction: [],
  };
  private holder: WriterKind | undefined;

  constructor(waitingMax: number) {
    this.waitingMax = waitingMax;
  }

  /** Every `enter` needs one `leave`. */
  enter(kind: WriterKind): Promise<void> {
    if (this.holder === undefined) {
      this.holder = kind;
      return Promise.resolve();
    }
    const { statement, transaction } = this.queues;
    const waiting = statement.length + transaction.length;
    if (waiting >= this.waitingMax) {
      const facts = { gate: 'state', waiting };
      return Promise.reject(
        new Failure(
          'busy',
          'too-many-waiting',
          'Too many transactions are queued for the database. Retry later',
          { facts },
        ),
      );
    }
    return new Promise((resolve) => {
      this.queues[kind].push(resolve);
    });
  }

  leave(): void {
    const other = this.holder === 'statement' ? 'transaction' : 'statement';
    const kind = this.queues[other].length > 0 ? other : this.holder;
    const admit = kind && this.queues[kind].shift();
    this.holder = admit && kind;
    admit?.();
  }

  async within<T>(kind: WriterKind, work: () => Promise<T>): Promise<T> {
    await this.enter(kind);
    try {
      return await work();
    } finally {
      this.leave();
    }
  }
}
