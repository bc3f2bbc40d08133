/** Sends the changed accounts to one region, and compares all of them regularly. */
import {
  type Clock,
  inParallel,
  isFailure,
  type Logger,
  messageOf,
  type RunningJob,
  startJob,
  type WorkObservers,
} from '#common';
import type { SharingRecords } from '../sharing-records.ts';
import { type ExchangeParts, exchange } from './exchange.ts';

export interface PeerSenderParts extends ExchangeParts {
  readonly region: string;
  readonly sharing: SharingRecords;
  readonly clock: Clock;
  readonly log: Logger;
  readonly observers: WorkObservers;
  /** Fails until this region can share IAM. */
  prepare(): Promise<void>;
  /** Sends `publicKey`, and learns the accounts that only the peer has. */
  greet(): Promise<void>;
  publicKey(): string;
  isReachable(): boolean;
  witness(): Promise<void>;
}

export interface IamLag {
  readonly region: string;
  readonly syncedUntilUs: number;
  readonly verifiedAtUs?: number;
  readonly error?: string;
  readonly unknown?: string;
}

export const accountsInFlightMax = 4;
const pollMs = 500;
const compareEveryMs = 3_600_000;

/** Remembers which change of each account has been handled. */
class Cursor {
  private readonly sharing: SharingRecords;
  private readonly handled = new Map<string, string>();
  private last: { readonly token: string | undefined } | undefined;

  constructor(sharing: SharingRecords) {
    this.sharing = sharing;
  }

  /** True if every change so far is handled. A failing account does not hold up the others. */
  async advance(
    handle: (account: string) => Promise<boolean>,
    confirm?: () => Promise<void>,
  ): Promise<boolean> {
    const token = await this.sharing.lastChange();
    if (this.last !== undefined && this.last.token === token) return true;
    const accounts = [...(await this.sharing.accounts())];
    const changed = accounts.filter(([account, own]) => this.handled.get(account) !== own);
    const done: typeof changed = [];
    const errors: unknown[] = [];
    await inParallel(changed, accountsInFlightMax, async (entry) => {
      if (await handle(entry[0]).catch((error: unknown) => void errors.push(error)))
        done.push(entry);
    });
    if (done.length > 0) await confirm?.();
    for (const entry of done) this.handled.set(...entry);
    if (errors.length > 0) throw errors[0];
    if (done.length === changed.length) this.last = { token };
    return done.length === changed.length;
  }
}

/** A comparison of all accounts, and the sending of changes until the next comparison. */
interface Period {
  readonly sent: Cursor;
  readonly startUs: number;
  readonly untilMs: number;
  greetedWith?: string;
}

export class PeerSender {
  lag: IamLag;
  private readonly parts: PeerSenderParts;
  private readonly job: RunningJob;
  private readonly collected: Cursor;
  private period: Period | undefined;

  constructor(parts: PeerSenderParts) {
    const { region, clock, log, observers } = parts;
    this.parts = parts;
    this.lag = { region, syncedUntilUs: 0 };
    this.collected = new Cursor(parts.sharing);
    this.job = startJob(
      { name: 'sharing of IAM', step: (signal) => this.step(signal) },
      { clock, log, observers, restRatio: 0, idleMs: pollMs, subject: `region ${region}` },
    );
  }

  stop(): Promise<void> {
    return this.job.stop();
  }

  private async step(signal: AbortSignal): Promise<'idle'> {
    const { clock, region, reconcile } = this.parts;
    const startUs = clock.latestUs();
    const { error: _error, unknown: _unknown, ...known } = this.lag;
    try {
      await this.parts.prepare();
      if (this.parts.isReachable()) {
        const verifiedAtUs = await this.send(signal);
        this.lag = verifiedAtUs ? { region, syncedUntilUs: startUs, verifiedAtUs } : known;
      } else {
        // A key must be collected during the cut to be marked as created during the cut.
        await this.collected.advance(
          async (account) => !signal.aborted && (await reconcile(account)).isSettled,
        );
      }
    } catch (error) {
      const isPassing = isFailure(error, 'unreachable') || isFailure(error, 'busy');
      const message = messageOf(error);
      this.lag = {
        ...known,
        error: message,
        ...(!isPassing && { unknown: `its comparison failed: ${message}` }),
      };
      if (!isPassing) throw error;
    }
    return 'idle';
  }

  /** When the last comparison began, if the peer now has everything. */
  private async send(signal: AbortSignal): Promise<number | undefined> {
    const { parts } = this;
    const { clock } = parts;
    if (this.period === undefined || clock.monotonicMs() >= this.period.untilMs) {
      const untilMs = clock.monotonicMs() + compareEveryMs;
      this.period = { sent: new Cursor(parts.sharing), startUs: clock.latestUs(), untilMs };
    }
    const { period } = this;
    const publicKey = parts.publicKey();
    if (period.greetedWith !== publicKey) await parts.greet();
    period.greetedWith = publicKey;
    const isComplete = await period.sent.advance(
      async (account) => !signal.aborted && (await exchange(parts, account)).isComplete,
      parts.witness,
    );
    return isComplete ? period.startUs : undefined;
  }
}
