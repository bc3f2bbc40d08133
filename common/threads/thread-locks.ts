/** A mutex per key across threads. The key's hash selects the thread that has its queue. */
import { KeyedLocks } from '../bounds.ts';
import { crc32c } from '../crc/crc.ts';
import type { ThreadCalls } from './thread-calls.ts';

export type Locks = Pick<KeyedLocks, 'within'>;

export class ThreadLocks implements Locks {
  private readonly threads: ThreadCalls;
  private readonly name: string;
  private readonly queues: KeyedLocks;
  /** The release functions of the keys that other threads hold here. */
  private readonly unlocks = new Map<string, () => void>();

  /** Every thread must create the locks of this name. */
  constructor(threads: ThreadCalls, name: string, waitingMax?: number) {
    this.threads = threads;
    this.name = name;
    this.queues = new KeyedLocks(waitingMax);
    threads.offer(`lock ${name}`, (key: string) => this.lock(key));
    threads.offer(`unlock ${name}`, (key: string) => {
      this.unlocks.get(key)?.();
      this.unlocks.delete(key);
    });
  }

  async within<T>(key: string, work: () => Promise<T>): Promise<T> {
    const { threads, name } = this;
    const keeper = crc32c(key) % threads.count;
    if (keeper === threads.self) return await this.queues.within(key, work);
    await threads.call(keeper, `lock ${name}`, [key]);
    try {
      return await work();
    } finally {
      void threads.call(keeper, `unlock ${name}`, [key]);
    }
  }

  private lock(key: string): Promise<void> {
    return new Promise((locked, refuse) => {
      const hold = () =>
        new Promise<void>((unlock) => {
          this.unlocks.set(key, unlock);
          locked();
        });
      this.queues.within(key, hold).catch(refuse);
    });
  }
}
