/** Assembles the sharing of IAM in each member of a joined region. See DESIGN.md. */

import {
  type Clock,
  Failure,
  inParallel,
  KeyedLocks,
  type Logger,
  randomHex,
  repeat,
  type WorkObservers,
} from '#common';
import type { Records } from '#objects';
import { type Authenticator, accountOf } from '../../../authenticator.ts';
import { SecretCipher } from '../secret-cipher.ts';
import { SessionTokens, type TokenKeys } from '../session-tokens.ts';
import { isGroundValid } from '../sharing-records.ts';
import { IamStore } from '../store.ts';
import { kinds, partitionOf } from './documents.ts';
import { answerOf, batchOf, type ExchangeParts, exchange, type IamCalls } from './exchange.ts';
import type { IamSite } from './iam-site.ts';
import { reviewKeys } from './key-reviews.ts';
import { accountsInFlightMax, type IamLag, PeerSender } from './peer-sender.ts';
import { reconcile } from './reconcile.ts';
import { type Stamp, shortHash } from './registers.ts';
import { StoredRegisters } from './stored-registers.ts';

export type { IamCalls };

interface Region {
  readonly name: string;
  readonly id: string;
  readonly epoch: string;
}

/** The part of the link between regions that is used here. */
export interface IamLink {
  readonly self: Region;
  list(): readonly Region[];
  removed(): readonly { readonly id: string }[];
  isReachable(region: string): boolean;
  isSender(): boolean;
  witness(region: string): Promise<void>;
}

export interface SharedIamParts extends TokenKeys {
  readonly link: IamLink;
  readonly records: Records;
  readonly authenticator: Pick<Authenticator, 's3Secret' | 'findUser'>;
  readonly clock: Clock;
  readonly log: Logger;
  readonly observers: WorkObservers;
  call(region: string, isUrgent: boolean): IamCalls;
  identityHome(): string;
  projectIds(): Promise<readonly string[]>;
  /** False while the region starts. */
  isOpen(): boolean;
  /** Empties the caches of this process's request path. */
  forget(): void;
}

export interface IamComparison {
  readonly differences: number;
  readonly error?: string;
}

const followEveryMs = 1_000;
const reviewEveryMs = 2_000;

export class SharedIam {
  private readonly parts: SharedIamParts;
  private readonly site: IamSite;
  private readonly tokens: SessionTokens;
  private readonly locks = new KeyedLocks();
  private readonly senders = new Map<string, PeerSender>();
  private readonly distrusted = new Set<string>();
  private readonly jobs = new AsyncDisposableStack();
  private readonly process: string;
  private lastStampUs = 0;
  private isDiscovered = false;
  private isClosed = false;

  constructor(parts: SharedIamParts) {
    const { link, records, secret, random, clock, log, observers } = parts;
    this.parts = parts;
    this.tokens = new SessionTokens(parts);
    this.process = randomHex(random, 4);
    const store = new IamStore(records);
    this.site = {
      records,
      store,
      log,
      cipher: new SecretCipher(secret, 'shared IAM', random),
      secrets: new SecretCipher(secret, 'access keys', random),
      regionName: () => link.self.name,
      nextStamp: () => this.nextStamp(),
      identityHome: () => {
        const home = parts.identityHome();
        if (home === link.self.name) return 'here';
        return link.isReachable(home) ? 'reachable' : 'unreachable';
      },
      peers: () => link.list().map(({ id, name }) => ({ id, isReachable: link.isReachable(name) })),
      isKeystoneKeyValid: (key) => isGroundValid(parts.authenticator, key),
      noteChange: (account) => store.sharing.noteChange(account, randomHex(random, 8)),
      forget: parts.forget,
    };
    const run = () => this.follow();
    repeat(
      { name: 'sharing of IAM', everyMs: followEveryMs, clock, log, observers, run },
      this.jobs,
    );
    const review = async () => {
      const reconcile = this.reconcile.bind(this);
      if (link.isSender()) await reviewKeys({ site: this.site, clock, reconcile });
    };
    repeat(
      { name: 'review of IAM keys', everyMs: reviewEveryMs, clock, log, observers, run: review },
      this.jobs,
    );
  }

  calls(from: Region): IamCalls {
    return {
      greet: async (publicKey) => {
        await this.prepare();
        await this.site.store.sharing.setIssuer(from.id, publicKey);
        // The caller may have been removed since it was authenticated.
        this.distrusted.delete(from.id);
        this.parts.forget();
        return [...(await this.site.store.sharing.accounts()).keys()];
      },
      merge: async (account, root, registers) => {
        await this.prepare();
        return answerOf(await this.reconcile(account, registers), root);
      },
      fetch: async (account, slots) =>
        batchOf((await StoredRegisters.load(this.site, account)).all, slots),
    };
  }

  /** Call when the regions, their epochs or the sender change. It also runs every second. */
  async follow(): Promise<void> {
    const { link } = this.parts;
    // A new ID or epoch on either side voids all confirmations.
    const keyOf = (peer: Region) => [link.self, peer].map(({ id, epoch }) => id + epoch).join();
    const peers = link.isSender() && !this.isClosed ? link.list() : [];
    const wanted = new Map(peers.map((peer) => [keyOf(peer), peer.name]));
    const obsolete = [...this.senders].filter(([key]) => !wanted.has(key));
    for (const [key] of obsolete) this.senders.delete(key);
    for (const [key, region] of wanted)
      if (!this.senders.has(key)) this.senders.set(key, this.openSender(region));
    await Promise.all([this.distrustRemoved(), ...obsolete.map(([, sender]) => sender.stop())]);
  }

  /** A peer without a sender has no confirmed time. */
  lags(): IamLag[] {
    const lags = [...this.senders.values()].map(({ lag }) => lag);
    return this.parts.link
      .list()
      .map(
        ({ name: region }) =>
          lags.find((lag) => lag.region === region) ?? { region, syncedUntilUs: 0 },
      );
  }

  /** Compares every account with the peer, and repairs both sides. */
  async compare(
    region: string,
    run: { readonly signal: AbortSignal; progress(done: number, total: number): void },
  ): Promise<IamComparison> {
    const { sharing } = this.site.store;
    await this.prepare();
    await this.discover();
    await this.greet(region);
    const accounts = [...(await sharing.accounts()).keys()];
    const incomplete: string[] = [];
    let [differences, done] = [0, 0];
    await inParallel(accounts, accountsInFlightMax, async (account) => {
      run.signal.throwIfAborted();
      const result = await exchange(this.exchangeWith(region), account);
      differences += result.differences;
      if (!result.isComplete) incomplete.push(account);
      run.progress(++done, accounts.length);
    });
    await this.parts.link.witness(region);
    const error = `IAM of account ${incomplete[0]} changed during the comparison. Repeat it`;
    return { differences, ...(incomplete.length > 0 && { error }) };
  }

  async close(): Promise<void> {
    this.isClosed = true;
    await this.jobs.disposeAsync();
    await Promise.all([...this.senders.values()].map((sender) => sender.stop()));
  }

  private openSender(region: string): PeerSender {
    const { link, clock, log, observers } = this.parts;
    return new PeerSender({
      ...this.exchangeWith(region),
      region,
      clock,
      log,
      observers,
      sharing: this.site.store.sharing,
      prepare: () => this.prepare(),
      greet: () => this.greet(region),
      publicKey: () => this.tokens.publicKey,
      isReachable: () => link.isReachable(region),
      witness: () => link.witness(region),
    });
  }

  private exchangeWith(region: string): ExchangeParts {
    return {
      reconcile: (account, incoming) => this.reconcile(account, incoming),
      peer: (isUrgent) => this.parts.call(region, isUrgent),
    };
  }

  /** The lock only avoids wasted passes: other members may reconcile the account at once. */
  private reconcile(...[account, incoming = []]: Parameters<ExchangeParts['reconcile']>) {
    return this.locks.within(account, () => reconcile(this.site, account, incoming));
  }

  private async greet(region: string): Promise<void> {
    const theirs = await this.parts.call(region, true).greet(this.tokens.publicKey);
    const own = await this.site.store.sharing.accounts();
    const missing = theirs.filter((account) => !own.has(account));
    await inParallel(missing, accountsInFlightMax, this.site.noteChange);
    await this.parts.link.witness(region);
  }

  private async prepare(): Promise<void> {
    const { sharing } = this.site.store;
    const { name } = this.parts.link.self;
    if (!this.parts.isOpen())
      throw new Failure('busy', 'iam-starting', `Region ${name} is starting. Retry later`);
    if (this.isDiscovered) return;
    await this.locks.within('', async () => {
      if (await sharing.isDiscovered()) return;
      await this.discover();
      await sharing.noteDiscovered();
    });
    this.isDiscovered = true;
  }

  /** Finds the accounts with IAM that no request has noted, such as those of earlier releases. */
  private async discover(): Promise<void> {
    const { records, store, noteChange } = this.site;
    const known = await store.sharing.accounts();
    const others = (await this.parts.projectIds()).map(accountOf).filter((one) => !known.has(one));
    await inParallel(others, accountsInFlightMax, async (account) => {
      const pages = kinds.map((kind) => records.list(partitionOf(kind, account), { limit: 1 }));
      if ((await Promise.all(pages)).some(({ entries }) => entries.length > 0))
        await noteChange(account);
    });
  }

  private async distrustRemoved(): Promise<void> {
    for (const { id } of this.parts.link.removed()) {
      if (this.distrusted.has(id)) continue;
      await this.site.store.sharing.setIssuer(id, undefined);
      this.distrusted.add(id);
      this.parts.forget();
    }
  }

  private nextStamp(): Stamp {
    const { id, epoch } = this.parts.link.self;
    this.lastStampUs = Math.max(this.parts.clock.latestUs(), this.lastStampUs + 1);
    return [`${shortHash(id + epoch).slice(0, 6)}.${this.process}`, this.lastStampUs];
  }
}
