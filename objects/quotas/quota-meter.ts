/**
 * Admits writes under one quota (DESIGN.md).
 *
 * Invariant: usage is at most the last count, plus the claims that had not ended when that count
 * began, plus the claims admitted since.
 *
 * 1. Claims are admitted without a read until they have taken a small share of the room that the
 *    last count found, or that count expires.
 * 2. Otherwise a claim waits for a count that begins after it arrived. So a refusal never rests on
 *    an old figure, and a deletion frees quota at once.
 * 3. The node then asks the other API nodes what they have admitted meanwhile. Each node records a
 *    claim before it asks, so of two competing claims at least one sees the other, and withdraws.
 * 4. Only a claim within the small share goes ahead without the answer of a slow node.
 * 5. A count reuses the scans of unfinished uploads (`KeptParts`). The scans are repeated in the
 *    background, and for a claim only if its answer depends on what has changed since.
 */
import { backoffMs, type Clock, type Logger, type Random, unlessLate } from '#common';
import type { PartCounter } from '../containers/container-holdings.ts';
import type { CountedContainer } from '../containers/counted-container.ts';
import { type EndedClaims, KeptParts } from './kept-parts.ts';
import type { Amount, AskPeers, QuotaTally } from './quota-service.ts';

type Tallies = ReadonlyMap<string, QuotaTally>;

export interface MeterParts {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  /** The count must be exact for `written`, the containers of the waiting claims. */
  count(written: readonly CountedContainer[], parts: PartCounter): Promise<Amount>;
  askPeers(): ReturnType<AskPeers>;
}

export interface Excess {
  readonly of: keyof Amount;
  readonly limit: number;
  /** Includes running writes. */
  readonly used: number;
}

interface Count {
  /** The upper bound of the usage. */
  readonly used: Amount;
  /** Less than `used` where earlier scans were reused. */
  readonly usedMin: Amount;
  /** The earlier scans. */
  readonly reused: KeptParts | undefined;
  /** The claims that had ended before the count began. */
  readonly ended: Amount;
  readonly peers: Tallies;
  /** A node was too slow to be among `peers`. */
  readonly isPartial: boolean;
  /** The amount that had been admitted when the count ended. */
  readonly admitted: Amount;
  /** The bound on usage when the count ended. */
  readonly bound: Amount;
  readonly expiresMs: number;
}

/** The 32 members of the largest cluster can together take half of the room without a count. */
const roomShares = 64;
const reuseMsMin = 2_000;
/** A slow count is reused for this multiple of its duration. */
const reuseRatio = 20;
/** The longest time that a small claim waits for another node's tally. */
const tallyMsMax = 500;
const attemptsMax = 4;
const backoff = { firstMs: 20, maxMs: 200 };

const measures = ['bytes', 'objects', 'entries'] as const;
export const noAmount: Amount = { bytes: 0, objects: 0, entries: 0 };

export function plus(one: Amount, other: Amount, sign: 1 | -1 = 1): Amount {
  return {
    bytes: one.bytes + sign * other.bytes,
    objects: one.objects + sign * other.objects,
    entries: one.entries + sign * other.entries,
  };
}

export class QuotaMeter implements QuotaTally {
  admitted = noAmount;
  ended = noAmount;
  private readonly parts: MeterParts;
  private claims = 0;
  /** The claims that wait for a count with all reachable nodes. */
  private largeClaims = 0;
  private last: Count | undefined;
  private kept: KeptParts | undefined;
  /** A claim needs a count without `kept`. */
  private isKeptDoubted = false;
  private isRescanning = false;
  private running: Promise<unknown> = Promise.resolve();
  private next: { written: Map<string, CountedContainer>; count: Promise<Count> } | undefined;

  constructor(parts: MeterParts) {
    this.parts = parts;
  }

  get isIdle(): boolean {
    return this.claims === 0 && measures.every((of) => this.admitted[of] <= this.ended[of]);
  }

  /** Admits the amount, or returns the limit that it would exceed. */
  async take(
    amount: Amount,
    limit: Amount,
    container: CountedContainer | undefined,
  ): Promise<Excess | undefined> {
    if (this.isWithinShare(amount, limit)) {
      this.admitted = plus(this.admitted, amount);
      return undefined;
    }
    const { clock, random } = this.parts;
    this.claims += 1;
    try {
      for (let attempt = 1; ; attempt++) {
        let count = await this.countFromNow(container);
        if (count.isPartial && !this.isWithinShare(amount, limit))
          count = await this.countWithAllPeers(container);
        const excess = await this.takeAfter(count, amount, limit);
        if (excess === undefined) return undefined;
        if (findExcess(count.usedMin, amount, limit) !== undefined) return excess;
        if (attempt === attemptsMax) return excess;
        if (count.reused !== undefined && findExcess(count.used, amount, limit) !== undefined) {
          this.isKeptDoubted ||= count.reused === this.kept;
          continue;
        }
        // Only other claims are in the way. A claim whose write has just finished counts twice
        // until it ends, and a competing claim on another node may have withdrawn too.
        await clock.sleep(backoffMs(attempt - 1, backoff, random));
      }
    } finally {
      this.claims -= 1;
    }
  }

  end(amount: Amount): void {
    this.ended = plus(this.ended, amount);
    // A new upload hides from the next count that another upload has ended.
    if (this.kept && amount.objects > 0 && amount.bytes === 0) this.kept.mayBeTooHigh = true;
  }

  private isWithinShare(amount: Amount, limit: Amount): boolean {
    const { last, admitted } = this;
    if (last === undefined || this.parts.clock.monotonicMs() >= last.expiresMs) return false;
    return measures.every(
      (of) =>
        (admitted[of] - last.admitted[of] + amount[of]) * roomShares <= limit[of] - last.bound[of],
    );
  }

  private async takeAfter(
    count: Count,
    amount: Amount,
    limit: Amount,
  ): Promise<Excess | undefined> {
    const before = this.admitted;
    const excess = findExcess(boundOf(count, before, count.peers), amount, limit);
    if (excess !== undefined) return excess;
    const isSmall = this.isWithinShare(amount, limit);
    this.admitted = plus(before, amount);
    if (isSmall || count.peers.size === 0) return undefined;
    const { peers } = await this.askPeers({ waitsForAll: true });
    const rivalry = findExcess(boundOf(count, before, peers), amount, limit);
    if (rivalry !== undefined) this.end(amount);
    return rivalry;
  }

  private async askPeers({ waitsForAll }: { waitsForAll: boolean }) {
    const peers = new Map<string, QuotaTally>();
    const answers = [...this.parts.askPeers()].map(async ([name, answer]) => {
      const tally = await answer;
      if (tally !== undefined) peers.set(name, tally);
    });
    if (answers.length === 0) return { peers, isPartial: false };
    const all = Promise.all(answers);
    const answered = await (waitsForAll ? all : unlessLate(this.parts.clock, tallyMsMax, all));
    // A copy, which a late answer does not change.
    return { peers: new Map(peers), isPartial: answered === undefined };
  }

  private async countWithAllPeers(container: CountedContainer | undefined): Promise<Count> {
    this.largeClaims += 1;
    try {
      return await this.countFromNow(container);
    } finally {
      this.largeClaims -= 1;
    }
  }

  /** One count runs at a time. The claims that arrive meanwhile share the next count. */
  private countFromNow(container: CountedContainer | undefined): Promise<Count> {
    if (this.next === undefined) {
      const written = new Map<string, CountedContainer>();
      const count = this.running.then(() => {
        this.next = undefined;
        return this.count([...written.values()]);
      });
      this.running = Promise.allSettled([count]);
      this.next = { written, count };
    }
    if (container !== undefined) this.next.written.set(container.id, container);
    return this.next.count;
  }

  private async count(written: readonly CountedContainer[]): Promise<Count> {
    const { clock } = this.parts;
    const { peers, isPartial } = await this.askPeers({ waitsForAll: this.largeClaims > 0 });
    const [ended, startedMs] = [this.ended, clock.monotonicMs()];
    const claims = new Map([...peers].map(([name, tally]) => [`node ${name}`, tally.ended]));
    const usage = await this.countUsage(written, claims.set('self', ended));
    const found = { ended, peers, isPartial, ...usage };
    const [admitted, nowMs] = [this.admitted, clock.monotonicMs()];
    const expiresMs = nowMs + Math.max(reuseMsMin, reuseRatio * (nowMs - startedMs));
    this.last = { ...found, admitted, bound: boundOf(found, admitted, peers), expiresMs };
    return this.last;
  }

  private async countUsage(
    written: readonly CountedContainer[],
    claims: EndedClaims,
  ): Promise<Pick<Count, 'used' | 'usedMin' | 'reused'>> {
    const { kept } = this;
    const found =
      kept && !this.isKeptDoubted
        ? await this.parts.count([...written, ...kept.containers], kept)
        : undefined;
    const missed = kept?.findMissed(claims);
    if (kept === undefined || found === undefined || missed === undefined) {
      this.isKeptDoubted = false;
      const used = await this.scan(written, claims);
      return { used, usedMin: used, reused: undefined };
    }
    if (kept.isExpired) this.rescan(written, claims);
    return { used: plus(found, missed), usedMin: kept.leastOf(found, missed), reused: kept };
  }

  private async scan(written: readonly CountedContainer[], claims: EndedClaims): Promise<Amount> {
    const kept = new KeptParts(this.parts.clock, claims);
    // A large account counts only the containers that are named.
    const used = await this.parts.count([...written, ...(this.kept?.containers ?? [])], kept);
    this.kept = kept.containers.length > 0 ? kept : undefined;
    return used;
  }

  private rescan(written: readonly CountedContainer[], claims: EndedClaims): void {
    if (this.isRescanning) return;
    this.isRescanning = true;
    void this.scan(written, claims)
      .catch((err: unknown) => this.parts.log.warn({ err }, 'failed to count unfinished uploads'))
      .finally(() => {
        this.isRescanning = false;
      });
  }
}

/** The invariant's bound, given what this node and the other nodes have admitted by now. */
function boundOf(
  count: Pick<Count, 'used' | 'ended' | 'peers'>,
  admitted: Amount,
  peers: Tallies,
): Amount {
  let bound = plus(count.used, plus(admitted, count.ended, -1));
  for (const [name, before] of count.peers) {
    const now = peers.get(name) ?? before;
    // The tally of a node that has restarted begins again at zero.
    const isReset = measures.some((of) => now.ended[of] < before.ended[of]);
    bound = plus(bound, plus(now.admitted, isReset ? now.ended : before.ended, -1));
  }
  return bound;
}

function findExcess(used: Amount, amount: Amount, limit: Amount): Excess | undefined {
  const of = measures.find((each) => used[each] + amount[each] > limit[each]);
  return of && { of, limit: limit[of], used: used[of] };
}
