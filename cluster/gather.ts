/** Two ways to ask replicas: all at once until a quorum is decided, or as few as needed with hedging. */

import { isFailure } from '#common';
import { deviceSuspended, type Spare } from './handoff.ts';
import type { Answer, Quorum, ReplicaFailure, Verdict } from './quorum.ts';
import { afterGrace, type CallClass, type Replica } from './replica.ts';
import type { Deadline, TimerWheel } from './timer-wheel.ts';

const slowFactor = 3;
/** Round trips that differ by less count as equally near. */
const nearMs = 5;

/** The primaries of a key. While one of its replicas moves: the last `newcomers` of them (none, when one just leaves) are being filled. */
export interface ReplicaSet extends ReadonlyArray<Replica> {
  readonly newcomers?: number;
  /** Further owners, which are sent what a quorum of these has accepted. Nobody waits for them. */
  readonly nonVoting?: readonly Replica[];
}

export interface Gathering<T> {
  readonly quorum: Quorum<unknown>;
  readonly replicas: ReplicaSet;
  readonly send: (replica: Replica) => Promise<T>;
  /** Sorts one reply into the quorum. What it throws counts as the replica's failure. */
  readonly sort: (replica: Replica, reply: T) => void;
  /** Gives another device for one that failed, as long as there is one. */
  readonly spare?: Spare | undefined;
  /** Called once, when `send` will not be called again. That may be long after the verdict. */
  readonly onLastSent?: (() => void) | undefined;
}

/** Whom to ask for a write, and whom to ask when one of those fails. */
export interface Asked {
  readonly replicas: readonly Replica[];
  readonly spare?: Spare;
}

/** Suspended and silent replicas are skipped while the others form a quorum, so it is certain that they did nothing. They are asked if another replica fails. */
export function awakeFirst(
  replicas: readonly Replica[],
  quorum: Quorum<unknown>,
  deferred?: readonly number[],
): Asked {
  const aside = replicas.filter(
    (replica) => replica.aside || replica.isSilent || deferred?.includes(replica.device),
  );
  if (aside.length === 0 || replicas.length - aside.length < quorum.thresholds.majority)
    return { replicas };
  for (const { device } of aside) quorum.failed(device, deviceSuspended(device));
  return {
    replicas: replicas.filter((replica) => !aside.includes(replica)),
    // A replica that was away is the one that may have missed the fence.
    spare: (_failed, error) => (isFailure(error, 'denied') ? undefined : aside.pop()),
  };
}

/**
 * Resolves at the first verdict; stragglers end in the background, bounded by what each replica may have in flight. When a majority has answered
 * without deciding the outcome, the others count as failed after their grace period.
 */
export function gather<T>(gathering: Gathering<T>): Promise<Verdict> {
  const { quorum, send, sort, spare } = gathering;
  const waiting: Replica[] = [];
  let { onLastSent } = gathering;
  let { nonVoting } = gathering.replicas;
  let grace: Deadline | undefined;
  let isStarted = false;
  return new Promise((resolve) => {
    const leaveStragglers = () => {
      for (const replica of waiting.splice(0)) quorum.failed(replica.device, replica.leaveBehind());
      decide();
    };
    const decide = () => {
      const verdict = quorum.verdict();
      if (verdict === 'enough' && nonVoting !== undefined) {
        // Not earlier: an attempt that the others refuse is retried as one that nobody accepted.
        // A failure counts against the device in `Replica`, and repair brings what it missed.
        void Promise.allSettled(nonVoting.map(send));
        nonVoting = undefined;
      }
      if (waiting.length === 0 && isStarted) {
        onLastSent?.();
        onLastSent = undefined;
      }
      if (verdict !== 'wait') {
        grace?.cancel();
        resolve(verdict);
      } else if (quorum.hasHeardMajority) grace ??= afterGrace(waiting, leaveStragglers);
    };
    const sendTo = (replica: Replica): void => {
      const failed = (error: unknown) => {
        const other = spare?.(replica, error);
        quorum.failed(replica.device, error, other !== undefined);
        if (other !== undefined) sendTo(other);
        decide();
      };
      waiting.push(replica);
      send(replica).then(
        (reply) => {
          if (!remove(waiting, replica)) return;
          try {
            sort(replica, reply);
          } catch (error) {
            return failed(error);
          }
          decide();
        },
        (error: unknown) => {
          if (remove(waiting, replica)) failed(error);
        },
      );
    };
    decide();
    isStarted = true;
    for (const replica of gathering.replicas) sendTo(replica);
  });
}

/** False if it was not in the list. */
function remove(replicas: Replica[], replica: Replica): boolean {
  const at = replicas.indexOf(replica);
  if (at >= 0) replicas.copyWithin(at, at + 1).pop();
  return at >= 0;
}

export interface HedgedRequest<T> {
  readonly wheel: TimerWheel;
  readonly kind: CallClass;
  /** In the order in which they are asked. */
  readonly candidates: readonly Replica[];
  /** Answers wanted. */
  readonly needed: number;
  /** `whole`: one replica, or its substitute, returns the body too; the others only metadata. */
  readonly send: (replica: Replica, whole: boolean) => Promise<T>;
  /** Settle for what has come after so long, even if it is nothing. */
  readonly patienceMs?: number;
  /** Whether these failures already answer the question, so that the remaining candidates get only their grace period. */
  readonly isConclusive?: (failures: readonly ReplicaFailure[]) => boolean;
  /** Given what comes when nobody waits for it any more. */
  readonly late?: ((value: T) => void) | undefined;
}

export interface HedgedOutcome<T> {
  readonly enough: boolean;
  readonly answers: readonly Answer<T>[];
  readonly failures: readonly ReplicaFailure[];
  /** Candidates that were not asked. */
  readonly unasked: readonly Replica[];
}

// Measured by the quickest of them: a device that is always slow would otherwise be waited for always.
export function shortestLimitMs(candidates: readonly Replica[], kind: CallClass): number {
  let shortestMs = Number.POSITIVE_INFINITY;
  for (const { latency } of candidates) shortestMs = Math.min(shortestMs, latency[kind].limitMs);
  return shortestMs;
}

/**
 * The order in which to ask for a read: from `start` on round, so that one row is always looked for in the same cache
 * first; devices that are suspect, being filled, far away, or several times slower than the best, come last.
 */
export function readOrder(
  replicas: ReplicaSet,
  start: number,
  kind: CallClass,
): readonly Replica[] {
  const slowMs = slowFactor * shortestLimitMs(replicas, kind);
  let farMs = Number.POSITIVE_INFINITY;
  for (const { distanceMs } of replicas) farMs = Math.min(farMs, distanceMs + nearMs);
  const good: Replica[] = [];
  const last: Replica[] = [];
  const settled = replicas.length - (replicas.newcomers ?? 0);
  for (let offset = 0; offset < replicas.length; offset++) {
    const at = (start + offset) % replicas.length;
    const replica = replicas[at];
    if (replica === undefined) continue;
    const slow = at >= settled || replica.suspect || replica.latency[kind].limitMs > slowMs;
    (slow || replica.distanceMs > farMs ? last : good).push(replica);
  }
  return last.length === 0 ? good : good.concat(last.sort(byProspect));
}

/** Those that are down last, and otherwise the nearest first. */
function byProspect(one: Replica, other: Replica): number {
  const fartherMs = one.distanceMs - other.distanceMs;
  return Number(one.isDown) - Number(other.isDown) || Math.trunc(fartherMs / nearMs);
}

/** Asks `needed` candidates, and the next one for each that fails or takes longer than it usually does. */
export function askHedged<T>(request: HedgedRequest<T>): Promise<HedgedOutcome<T>> {
  return new Promise((resolve) => new HedgedRound(request, resolve).start());
}

class HedgedRound<T> {
  private readonly request: HedgedRequest<T>;
  private readonly resolve: (outcome: HedgedOutcome<T>) => void;
  private readonly answers: Answer<T>[] = [];
  private readonly failures: ReplicaFailure[] = [];
  /** Who has not answered yet, and whether it was asked for the whole. */
  private readonly waiting = new Map<Replica, boolean>();
  private next = 0;
  private hedge: Deadline | undefined;
  private patience: Deadline | undefined;
  private done = false;

  constructor(request: HedgedRequest<T>, resolve: (outcome: HedgedOutcome<T>) => void) {
    this.request = request;
    this.resolve = resolve;
  }

  start(): void {
    for (let count = 0; count < this.request.needed; count++) this.sendNext(count === 0);
    this.armHedge();
    const { wheel, patienceMs } = this.request;
    if (patienceMs !== undefined) this.patience = wheel.add(patienceMs, () => this.finish());
    this.decide();
  }

  private sendNext(whole: boolean): void {
    const replica = this.request.candidates[this.next];
    if (replica === undefined) return;
    this.next += 1;
    this.waiting.set(replica, whole);
    this.request.send(replica, whole).then(
      (value) => {
        this.waiting.delete(replica);
        if (this.done) {
          this.request.late?.(value);
          return;
        }
        this.answers.push({ device: replica.device, value });
        this.decide();
      },
      (error: unknown) => {
        this.waiting.delete(replica);
        if (this.done) return;
        this.failures.push({ device: replica.device, error });
        this.sendNext(whole);
        this.decide();
      },
    );
  }

  private armHedge(): void {
    const { candidates, kind } = this.request;
    const next = candidates[this.next];
    if (next === undefined) return;
    // A farther replica cannot answer sooner than its distance allows, and its answer costs bandwidth between regions.
    const detourMs = next.distanceMs - (candidates[this.next - 1]?.distanceMs ?? 0);
    const limitMs = shortestLimitMs(candidates, kind) + Math.max(0, detourMs);
    this.hedge = this.request.wheel.add(limitMs, () => {
      for (const [replica, whole] of [...this.waiting]) {
        if (replica.distanceMs < limitMs) replica.overtaken();
        this.sendNext(whole);
      }
      this.armHedge();
    });
  }

  private decide(): void {
    if (this.done) return;
    const enough = this.answers.length >= this.request.needed;
    if (enough || this.waiting.size === 0) this.finish();
    else if (
      this.request.isConclusive?.(this.failures) === true &&
      this.next >= this.request.candidates.length
    )
      this.patience ??= afterGrace(this.waiting.keys(), () => this.leaveStragglers());
  }

  private leaveStragglers(): void {
    for (const replica of this.waiting.keys())
      this.failures.push({ device: replica.device, error: replica.leaveBehind() });
    this.finish();
  }

  private finish(): void {
    this.done = true;
    this.hedge?.cancel();
    this.patience?.cancel();
    const enough = this.answers.length >= this.request.needed;
    this.resolve({
      enough,
      answers: this.answers,
      failures: this.failures,
      unasked: this.request.candidates.slice(this.next),
    });
  }
}
