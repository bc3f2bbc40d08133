/** Caches account rows for `containerCacheMs`. Concurrent misses share one read. */
import type { ObjectContext } from '../context.ts';
import type { Account } from './account-service.ts';

interface Entry {
  account: Account | Promise<Account>;
  /** When the read began. */
  readonly atMs: number;
}

export class RecentAccounts {
  private readonly context: ObjectContext;
  private readonly read: (name: string) => Promise<Account>;
  private readonly held = new Map<string, Entry>();

  constructor(context: ObjectContext, read: (name: string) => Promise<Account>) {
    this.context = context;
    this.read = read;
  }

  get(name: string): Account | Promise<Account> {
    const { clock, settings } = this.context;
    if (settings.containerCacheMs === 0) return this.read(name);
    const atMs = clock.monotonicMs();
    const known = this.held.get(name);
    if (known !== undefined && atMs - known.atMs <= settings.containerCacheMs) return known.account;
    this.held.delete(name);
    if (this.held.size >= settings.containerCacheMax) {
      const [oldest] = this.held.keys();
      if (oldest !== undefined) this.held.delete(oldest);
    }
    const keep = (account: Account): Account => {
      entry.account = account;
      return account;
    };
    const drop = (error: unknown): never => {
      if (this.held.get(name) === entry) this.held.delete(name);
      throw error;
    };
    const entry: Entry = { account: this.read(name).then(keep, drop), atMs };
    this.held.set(name, entry);
    return entry.account;
  }

  /** Also discards a read in progress, which may return the row from before a change. */
  forget(name: string): void {
    this.held.delete(name);
  }
}
