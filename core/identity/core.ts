/**
 * The core of identity: its tables, its keys, and `change`, through which all writes go.
 *
 * Invariant: cached users, roles and revocations belong to `epoch`. Every change raises the epoch
 * in its transaction. This process clears its caches at once, others within `followMs`. A change
 * returns only when it is in force in this node's data plane too.
 */

import { AsyncLocalStorage } from 'node:async_hooks';
import type { Transaction } from 'kysely';
import {
  type Clock,
  type Logger,
  pollAfter,
  type Random,
  randomHex,
  reportFailure,
  reportSuccess,
  type Timer,
  type WorkObservers,
} from '#common';
import { findRow, isPostgres, type State } from '#core/state';
import { AtRestCipher } from './at-rest-cipher.ts';
import type { AuthorizationSnapshot } from './authorization-snapshot.ts';
import { type CopyTarget, Publisher } from './copy/publisher.ts';
import type { Facts } from './facts/facts.ts';
import { factsIn, storedEpoch, trimChanges } from './facts/stored-facts.ts';
import { Passwords } from './passwords.ts';
import { FormerNames } from './regions/former-names.ts';
import type { IdentitySettings } from './settings.ts';
import type { Db, IdentityTables } from './tables.ts';
import { Keyring } from './tokens/keyring.ts';
import { afterCutoffUs, type Revocation, Revocations } from './tokens/revocations.ts';

export type { Db };
export type Tx = Transaction<IdentityTables>;

export interface IdentityEvent {
  /** Named like Keystone's notifications: `identity.user.created`. */
  readonly type: string;
  readonly resource: { readonly type: string; readonly id: string };
  readonly userId: string | undefined;
  readonly projectId: string | undefined;
  readonly requestId: string;
}

/** The record of the last use of the access key `name`. */
interface KeyUseRecord {
  readonly name: string;
  readonly text: string;
}

/** What the data plane knows about access keys. */
export interface S3Keys {
  isIamKey(accessKey: string): Promise<boolean>;
  noteUse(name: string, atMs: number): Promise<void>;
  findLastUseMs(accessKey: string, createdMs: number): Promise<number | undefined>;
  listUses(page: {
    readonly after: string;
    readonly limit: number;
  }): Promise<{ readonly entries: readonly KeyUseRecord[]; readonly more: boolean }>;
  /** Keeps a record that has changed since it was listed. */
  deleteUse(listed: KeyUseRecord): Promise<void>;
}

export interface CoreOptions {
  readonly s3Keys?: S3Keys | undefined;
  /** Called inside the transaction of each change. */
  readonly notify?: (transaction: Tx, event: IdentityEvent) => Promise<void>;
  readonly copy?: CopyTarget;
  /** Maps a request's URL to the catalog's origin, for API nodes without a shared address. */
  readonly catalogOrigin?: ((requestUrl: URL) => Promise<string>) | undefined;
  readonly state: State;
  readonly sealingKey: Uint8Array;
  readonly settings: IdentitySettings;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly observers: WorkObservers;
}

export class IdentityCore {
  readonly db: Db;
  readonly facts: Facts;
  readonly s3Keys: S3Keys | undefined;
  readonly catalogOrigin: CoreOptions['catalogOrigin'];
  ownUrls: ReadonlyMap<string, string> = new Map();
  readonly publisher: Publisher | undefined;
  readonly settings: IdentitySettings;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly observers: WorkObservers;
  readonly passwords: Passwords;
  readonly sealer: AtRestCipher;
  readonly keyring: Keyring;
  readonly revocations = new Revocations();
  readonly notify: (transaction: Tx, event: IdentityEvent) => Promise<void>;
  readonly formerNames = new FormerNames();
  readonly state: State;
  /**
   * The caller of the running request. The home region checks and records the caller with each
   * change.
   */
  readonly caller = new AsyncLocalStorage<AuthorizationSnapshot | undefined>();
  /** Set in a joined region, where the home region commits each change. */
  replicate: IdentityCore['commit'] | undefined;
  /** False in a joined region other than the home. */
  isHome = async (): Promise<boolean> => !this.formerNames.isJoined;
  /** The home region has not stored `ownUrls` yet, so they override the stored URLs. */
  isCatalogPending = false;
  private readonly collected = new WeakMap<Tx, IdentityEvent[]>();
  private readonly listeners = new Set<() => void>();
  private knownEpoch = 0;
  private follower: Timer | undefined;
  private following: Promise<void> | undefined;
  private closed = false;

  constructor(options: CoreOptions) {
    this.notify = async (transaction, event) => {
      const events = this.collected.get(transaction);
      if (events === undefined) await options.notify?.(transaction, event);
      else events.push(event);
    };
    this.state = options.state;
    this.db = options.state.db.$extendTables<IdentityTables>();
    this.catalogOrigin = options.catalogOrigin;
    this.facts = factsIn(this.db);
    this.s3Keys = options.s3Keys;
    this.publisher = options.copy && new Publisher({ ...options, copy: options.copy });
    this.settings = options.settings;
    this.clock = options.clock;
    this.random = options.random;
    this.log = options.log;
    this.observers = options.observers;
    this.passwords = new Passwords(options.settings, options.random);
    this.sealer = new AtRestCipher(options.sealingKey, options.random);
    this.keyring = new Keyring({
      db: this.db,
      sealer: this.sealer,
      clock: options.clock,
      random: options.random,
      keyLifetimeS: options.settings.tokenKeyLifetimeS,
      // Services may validate a recently expired token, so keys and revocations last as long.
      tokenLifetimeS: options.settings.tokenLifetimeS + options.settings.allowExpiredS,
    });
  }

  async open(): Promise<void> {
    await this.formerNames.reload(this.db);
    await this.refresh(await storedEpoch(this.db));
    if (this.mustRotate()) await this.rotateTokenKey();
    else await this.publisher?.publish();
    this.follow();
  }

  async close(): Promise<void> {
    this.closed = true;
    this.follower?.cancel();
    await this.following;
    await this.publisher?.close();
  }

  get epoch(): number {
    return this.knownEpoch;
  }

  /** 32 hexadecimal digits, as in Keystone. */
  newId(): string {
    return randomHex(this.random, 16);
  }

  /** Called after every change by any process, so that listeners can drop cached results. */
  onChanged(listener: () => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  /** All changes of users, projects, roles, keys, the catalog and revocations go through here. */
  change<T>(work: (transaction: Tx) => Promise<T>): Promise<T> {
    return this.replicate === undefined ? this.commit(work) : this.replicate(work);
  }

  /** A transaction that does not raise the epoch. */
  transaction<T>(work: (transaction: Tx) => Promise<T>): Promise<T> {
    return this.state.transaction((untyped) => work(untyped.$extendTables<IdentityTables>()));
  }

  /** The transaction's events go into the returned list instead of the event feed. */
  collectEvents(transaction: Tx): readonly IdentityEvent[] {
    const events: IdentityEvent[] = [];
    this.collected.set(transaction, events);
    return events;
  }

  /** Changes this region's tables only. */
  async commit<T>(work: (transaction: Tx) => Promise<T>): Promise<T> {
    let epoch = 0;
    const result = await this.transaction(async (transaction) => {
      const done = await work(transaction);
      const row = await transaction
        .insertInto('identity_epoch')
        .values({ id: 1, epoch: 1 })
        .onConflict((conflict) =>
          conflict
            .column('id')
            .doUpdateSet((set) => ({ epoch: set('identity_epoch.epoch', '+', 1) })),
        )
        .returning('epoch')
        .executeTakeFirstOrThrow();
      epoch = row.epoch;
      await trimChanges(transaction, epoch);
      return done;
    });
    await this.refresh(epoch);
    await this.publisher?.publish();
    return result;
  }

  /** Call inside a change. */
  async revoke(transaction: Tx, revocation: Revocation): Promise<void> {
    await this.revocations.add(transaction, revocation, {
      clock: this.clock,
      tokenLifetimeS: this.settings.tokenLifetimeS + this.settings.allowExpiredS,
      random: this.random,
    });
  }

  /** Call inside a change. Revokes all of the user's tokens, and delegations made from them. */
  async revokeUser(transaction: Tx, userId: string): Promise<void> {
    const last = await findRow(transaction, 'identity_user_cutoff', { user_id: userId });
    const coveredUs = last === undefined ? 0 : last.issued_before_us + afterCutoffUs;
    const issuedBeforeUs = Math.max(this.clock.latestUs(), coveredUs);
    await this.revoke(transaction, { userId, issuedBeforeUs });
    await transaction
      .insertInto('identity_user_cutoff')
      .values({ user_id: userId, issued_before_us: issuedBeforeUs })
      .onConflict((conflict) =>
        conflict
          .column('user_id')
          .doUpdateSet({ issued_before_us: issuedBeforeUs })
          .where('identity_user_cutoff.issued_before_us', '<', issuedBeforeUs),
      )
      .execute();
  }

  /** Existing tokens stay valid. */
  async rotateTokenKey(): Promise<void> {
    await this.change((transaction) => this.keyring.rotate(transaction));
  }

  /** Joined regions share their keys, and only the home region rotates them. */
  private mustRotate(): boolean {
    return this.keyring.isOld() && !this.formerNames.isJoined;
  }

  private async refresh(epoch: number): Promise<void> {
    await this.revocations.reload(this.db, this.clock);
    await this.keyring.reload();
    // Two changes may finish in either order.
    this.knownEpoch = Math.max(this.knownEpoch, epoch);
    for (const listener of this.listeners) listener();
  }

  private follow(): void {
    if (this.closed) return;
    const { followMs } = this.settings;
    const poll = () => {
      this.following = this.pollEpoch().finally(() => this.follow());
    };
    // No other process changes SQLite, so no revocation waits for this poll.
    this.follower = isPostgres(this.state.db)
      ? this.clock.after(followMs, poll)
      : pollAfter(this, followMs, poll);
  }

  private async pollEpoch(): Promise<void> {
    try {
      const epoch = await storedEpoch(this.db);
      const isNews = epoch > this.knownEpoch;
      if (isNews) await this.refresh(epoch);
      if (isNews || this.publisher?.isAt(epoch) === false) await this.publisher?.publish();
      if (this.mustRotate()) await this.rotateTokenKey();
      reportSuccess(this.observers, { name: 'identity refresh' });
    } catch (error) {
      reportFailure(this.observers, { name: 'identity refresh' }, error);
      // The next poll retries, but the caches are stale meanwhile, so this is a warning.
      if (!this.closed)
        this.log.error(
          { err: error },
          'cannot read identity changes from the database; cached users and roles may be stale',
        );
    }
  }
}
