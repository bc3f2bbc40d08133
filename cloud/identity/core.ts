/**
 * What every part of identity shares: the tables, the keys, and one way to change anything.
 *
 * Invariant: what is remembered about users, roles and revocations is as old as `epoch` says. Every change raises the
 * epoch in its own transaction; this process forgets at once, others when they look (every `followMs`).
 * A change returns only when it is in force in this node's data plane as well.
 */

import type { Transaction } from 'kysely';
import type { State } from '#cloud/state';
import {
  type Clock,
  type Logger,
  type Random,
  randomHex,
  reportFailure,
  reportSuccess,
  type Timer,
} from '#common';
import { type CopyTarget, Publisher } from './copy/publisher.ts';
import type { Facts } from './facts/facts.ts';
import { factsIn, storedEpoch, trimChanges } from './facts/stored-facts.ts';
import { Passwords } from './passwords.ts';
import { FormerNames } from './regions/former-names.ts';
import { Sealer } from './sealing.ts';
import type { IdentitySettings } from './settings.ts';
import type { Db, IdentityTables } from './tables.ts';
import { Keyring } from './tokens/keyring.ts';
import { type Revocation, Revocations } from './tokens/revocations.ts';

export type { Db };
export type Tx = Transaction<IdentityTables>;

/** A change of a resource, for the event feed. */
export interface IdentityEvent {
  /** `identity.user.created`, as upstream's notifications are called. */
  readonly type: string;
  readonly resource: { readonly type: string; readonly id: string };
  readonly userId: string | undefined;
  readonly projectId: string | undefined;
  readonly requestId: string;
}

export interface CoreOptions {
  /** Told of changes in their own transactions. */
  readonly notify?: (transaction: Tx, event: IdentityEvent) => Promise<void>;
  /** Where the data plane's copy is kept; absent if there is no data plane. */
  readonly copy?: CopyTarget;
  /** With several API nodes and no common address: the origin that the catalog names to a client that asked at this one. */
  readonly catalogOrigin?: ((asked: URL) => Promise<string>) | undefined;
  readonly state: State;
  readonly sealingKey: Uint8Array;
  readonly settings: IdentitySettings;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

export class IdentityCore {
  readonly db: Db;
  readonly facts: Facts;
  readonly catalogOrigin: CoreOptions['catalogOrigin'];
  /** The URLs of this program's own services, by service type. */
  ownUrls: ReadonlyMap<string, string> = new Map();
  readonly publisher: Publisher | undefined;
  readonly settings: IdentitySettings;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly passwords: Passwords;
  readonly sealer: Sealer;
  readonly keyring: Keyring;
  readonly revocations = new Revocations();
  readonly notify: (transaction: Tx, event: IdentityEvent) => Promise<void>;
  readonly formerNames = new FormerNames();
  readonly state: State;
  /** Set in a joined region, where identity's home decides each change. */
  replicate: IdentityCore['commit'] | undefined;
  /** Identity's home has not stored `ownUrls` yet, so they take the place of the stored ones. */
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
    this.publisher = options.copy && new Publisher({ ...options, copy: options.copy });
    this.settings = options.settings;
    this.clock = options.clock;
    this.random = options.random;
    this.log = options.log;
    this.passwords = new Passwords(options.settings, options.random);
    this.sealer = new Sealer(options.sealingKey, options.random);
    this.keyring = new Keyring({
      db: this.db,
      sealer: this.sealer,
      clock: options.clock,
      random: options.random,
      keyLifetimeS: options.settings.tokenKeyLifetimeS,
      // An expired token may be asked about for a while yet: its key and its revocation are kept as long.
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

  /** A fresh id in Keystone's form: 32 hexadecimal digits. */
  newId(): string {
    return randomHex(this.random, 16);
  }

  /** Called after every change, whoever made it: what was validated before may not hold any more. */
  onChanged(listener: () => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  /** The one way to change users, projects, roles, keys, the catalog or revocations. */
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

  /** Inside a change: refuses tokens from now on. */
  async revoke(transaction: Tx, revocation: Revocation): Promise<void> {
    await this.revocations.add(transaction, revocation, {
      nowUs: this.clock.nowUs(),
      tokenLifetimeS: this.settings.tokenLifetimeS + this.settings.allowExpiredS,
      random: this.random,
    });
  }

  /** Inside a change: refuses every token this user has got until now, and every delegation made with one. */
  async revokeUser(transaction: Tx, userId: string): Promise<void> {
    const issuedBeforeUs = this.clock.nowUs();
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

  /** Signs with a new key from now on; nobody is logged out. */
  rotateTokenKey(): Promise<void> {
    return this.change((transaction) => this.keyring.rotate(transaction));
  }

  /** Joined regions share their keys, and identity's home rotates them. */
  private mustRotate(): boolean {
    return this.keyring.isOld() && !this.formerNames.isJoined;
  }

  private async refresh(epoch: number): Promise<void> {
    await this.revocations.reload(this.db, this.clock.nowUs());
    await this.keyring.reload();
    // Two changes may finish in either order; the later epoch stays.
    this.knownEpoch = Math.max(this.knownEpoch, epoch);
    for (const listener of this.listeners) listener();
  }

  private follow(): void {
    if (this.closed) return;
    this.follower = this.clock.after(this.settings.followMs, () => {
      this.following = this.look().finally(() => this.follow());
    });
  }

  private async look(): Promise<void> {
    try {
      const epoch = await storedEpoch(this.db);
      const isNews = epoch > this.knownEpoch;
      if (isNews) await this.refresh(epoch);
      if (isNews || this.publisher?.isAt(epoch) === false) await this.publisher?.publish();
      if (this.mustRotate()) await this.rotateTokenKey();
      reportSuccess(this.log, { name: 'identity refresh' });
    } catch (error) {
      reportFailure(this.log, { name: 'identity refresh' }, error);
      // The next look repeats it; what is remembered grows stale meanwhile, which an operator should know.
      if (!this.closed)
        this.log.error(
          { err: error },
          'cannot read identity changes from the database; cached users and roles may be stale',
        );
    }
  }
}
