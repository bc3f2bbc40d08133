/** Sends requests to replicas: to all until a quorum decides, or to a few with hedging. */

import { isFailure } from '#common';
import { deviceSuspended, type ReplaceFailed } from './handoff.ts';
import type { Quorum, ReplicaAnswer, ReplicaFailure, Verdict } from './quorum.ts';
import type { ReplicaSet } from './replica.ts';
import { afterGrace, type CallClass, type Replica } from './replica.ts';
import type { Deadline, TimerWheel } from './timer-wheel.ts';

const slowFactor = 3;
/** Replicas whose round trips differ by less count as equally near. */
const nearMs = 5;

export interface QuorumRequest<T> {
  readonly quorum: Quorum<unknown>;
  readonly replicas: ReplicaSet;
  readonly send: (replica: Replica) => Promise<T>;
  /** Counts one reply in the quorum. An exception counts as the replica's failure. */
  readonly sort: (replica: Replica, reply: T) => void;
  readonly spare?: ReplaceFailed | undefined;
  /** Called once, when `send` will not be called again. That may be long after the verdict. */
  readonly onLastSent?: (() => void) | undefined;
}

export interface WriteTargets {
  readonly replicas: readonly Replica[];
  readonly spare?: ReplaceFailed;
}

/**
 * Skips suspended and silent replicas while the others form a quorum, so they certainly did
 * nothing. They are used only if another replica fails.
 */
export function skipSuspended(
  replicas: readonly Replica[],
  quorum: Quorum<unknown>,
  deferred?: readonly number[],
): WriteTargets {
  const aside = replicas.filter(
    (replica) => replica.isSuspended || replica.isSilent || deferred?.includes(replica.device),
  );
  if (aside.length === 0 || replicas.length - aside.length < quorum.thresholds.majority)
    return { replicas };
  for (const { device } of aside) quorum.failed(device, deviceSuspended(device));
  return {
    replicas: replicas.filter((replica) => !aside.includes(replica)),
    // After a rejection by a fence, do not try a skipped replica: it may have missed the fence.
    spare: (_failed, error) => (isFailure(error, 'denied') ? undefined : aside.pop()),
  };
}

/**
 * Resolves at the first verdict, and lets stragglers finish in the background. If a majority has
 * replied without deciding the outcome, the others count as failed after their grace period.
 */
export function gather<T>(gathering: QuorumRequest<T>): Promise<Verdict> {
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
        // The non-voting owners get the request only now: a rejected attempt is retried on the
        // premise that no replica accepted it. `Replica` counts a failure here, and repair restores
        // the missed write.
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
      } else if (quorum.hasMajorityReplied) grace ??= afterGrace(waiting, leaveStragglers);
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

/** False if the replica was not in the list. */
function remove(replicas: Replica[], replica: Replica): boolean {
  const at = replicas.indexOf(replica);
  if (at >= 0) replicas.copyWithin(at, at + 1).pop();
  return at >= 0;
}

export interface HedgedRequest<T> {
  readonly wheel: TimerWheel;
  readonly kind: CallClass;
  /** In order of preference. */
  readonly candidates: readonly Replica[];
  readonly needed: number;
  /** `whole`: one replica, or its substitute, also returns the body. */
  readonly send: (replica: Replica, whole: boolean) => Promise<T>;
  /** After this long, the round ends with the replies so far, even if there are none. */
  readonly patienceMs?: number;
  /** The shortest hedge delay, for a request that takes longer than others of its kind. */
  readonly hedgeFloorMs?: number;
  /** Whether these failures decide the result, so that the rest get only their grace period. */
  readonly isConclusive?: (failures: readonly ReplicaFailure[]) => boolean;
  /** Receives replies that arrive after the round has ended. */
  readonly late?: ((value: T) => void) | undefined;
}

export interface HedgedOutcome<T> {
  readonly enough: boolean;
  readonly answers: readonly ReplicaAnswer<T>[];
  readonly failures: readonly ReplicaFailure[];
  readonly unused: readonly Replica[];
}

// The hedge delay of the fastest replica, so that a consistently slow replica is still hedged.
export function shortestLimitMs(candidates: readonly Replica[], kind: CallClass): number {
  let shortestMs = Number.POSITIVE_INFINITY;
  for (const { latency } of candidates) shortestMs = Math.min(shortestMs, latency[kind].limitMs);
  return shortestMs;
}

/** A read that is stuck on a device that answers others is hedged after this many more delays. */
const deferralsMax = 8;

/**
 * Whether a late blob read only waits in queues: its hard disks keep answering, and are not much
 * slower than the best. A hedge would then add a transfer to disks that are as busy.
 */
export function isQueued(
  awaited: Iterable<Replica>,
  { limitMs, deferrals }: { readonly limitMs: number; readonly deferrals: number },
): boolean {
  const keepsPace = (replica: Replica) =>
    replica.hasAnsweredBlobWithin(limitMs) &&
    replica.latency.blob.limitMs <= slowFactor * limitMs &&
    replica.isHardDisk();
  return deferrals < deferralsMax && [...awaited].every(keepsPace);
}

/**
 * Orders replicas for a read. Rotating from `start` sends one row to the same cache every time.
 * Devices that are suspect, being filled, distant or much slower than the best come last. With
 * `prefersLocal`, a device of this process comes first unless it is busy.
 */
export function readOrder(
  replicas: ReplicaSet,
  start: number,
  kind: CallClass,
  how?: { readonly prefersLocal: boolean },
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
  if (how?.prefersLocal === true && good.some(({ isRemote }) => isRemote))
    good.sort((one, other) => Number(isLocalAndFree(other)) - Number(isLocalAndFree(one)));
  return last.length === 0 ? good : good.concat(last.sort(byProspect));
}

/**
 * A remote read costs as much as three local reads, so only a long queue is shared with other
 * replicas.
 */
const localCallsMax = 64;

const isLocalAndFree = ({ isRemote, inFlight }: Replica) => !isRemote && inFlight < localCallsMax;

function byProspect(one: Replica, other: Replica): number {
  const fartherMs = one.distanceMs - other.distanceMs;
  return Number(one.isDown) - Number(other.isDown) || Math.trunc(fartherMs / nearMs);
}

/**
 * Queries `needed` candidates, plus the next candidate for each that fails or is unusually slow.
 */
export function sendHedged<T>(request: HedgedRequest<T>): Promise<HedgedOutcome<T>> {
  return new Promise((resolve) => new HedgedRound(request, resolve).start());
}

class HedgedRound<T> {
  private readonly request: HedgedRequest<T>;
  private readonly resolve: (outcome: HedgedOutcome<T>) => void;
  private readonly answers: ReplicaAnswer<T>[] = [];
  private readonly failures: ReplicaFailure[] = [];
  /** The pending replicas, and whether each was asked for the body. */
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

  private armHedge(deferrals = 0): void {
    const { candidates, kind } = this.request;
    const next = candidates[this.next];
    if (next === undefined) return;
    // A farther replica cannot reply sooner than its round trip, and costs inter-region bandwidth.
    const detourMs = next.distanceMs - (candidates[this.next - 1]?.distanceMs ?? 0);
    const ownMs = Math.max(this.request.hedgeFloorMs ?? 0, shortestLimitMs(candidates, kind));
    const limitMs = ownMs + Math.max(0, detourMs);
    this.hedge = this.request.wheel.add(limitMs, () => {
      if (kind === 'blob' && isQueued(this.waiting.keys(), { limitMs, deferrals }))
        return this.armHedge(deferrals + 1);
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
      unused: this.request.candidates.slice(this.next),
    });
  }
}
