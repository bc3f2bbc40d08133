/**
 * Makes this member the controller for as long as it wins an election.
 *
 *  1. The election confirms this member, for `holdMs` from the time of the request.
 *  2. The member commits a new term, and leads under it.
 *  3. The member resigns when it loses or its confirmation expires, before another member can win.
 */
import { type Clock, type Logger, messageOf, type Timer } from '#common';
import type { Leadership } from '#membership/members/member-interfaces';

export interface Election {
  campaign(): Promise<'won' | 'lost' | 'unknown'>;
  /** Commits a term above `above` and all earlier terms. Fails on a deposed member. */
  takeTerm(above: number): Promise<number>;
  hasSuccessor(): boolean;
  handOver(to: string | undefined): Promise<void>;
}

export interface CandidateParts {
  readonly election: Election;
  readonly leadership: Pick<
    Leadership,
    'isLeading' | 'highestTerm' | 'lead' | 'resign' | 'controlPlane'
  >;
  readonly clock: Clock;
  readonly log: Logger;
  /** Runs under the new term, before the control plane starts. */
  prepare?(): Promise<void>;
}

/** Patroni's `ttl`, and the duration of the lease in an external database. */
export const leaseMs = 20_000;
const holdMs = 12_000;
/** The time allowed to a member that deposes the winner to publish a restored database. */
const yieldMs = 6_000;
const failedStartsMax = 3;
/** A winner that has not become the controller within this time hands over. */
const takeoverMsMax = 20_000;
const startMsMax = 150_000;
/** Limits handovers, so that a fault on all members does not keep moving the database. */
const handOverEveryMs = 120_000;

export class Candidate {
  /** Why the last attempt to campaign or lead failed. */
  problem: string | undefined;
  private readonly parts: CandidateParts;
  private expiry: Timer | undefined;
  private heldUntilMs = Number.NEGATIVE_INFINITY;
  private handedOverMs = Number.NEGATIVE_INFINITY;
  private unservedSinceMs: number | undefined;
  private ledMs = Number.NEGATIVE_INFINITY;
  private isTaking = false;
  private pauses = 0;

  constructor(parts: CandidateParts) {
    this.parts = parts;
  }

  /** Must be called about once a second. */
  async step(): Promise<void> {
    const { election, leadership, clock } = this.parts;
    if (this.pauses > 0) return;
    const requestedMs = clock.monotonicMs();
    // After the first join or a forced recovery, the member leads without having been elected.
    if (leadership.isLeading() && !this.isTaking && this.heldUntilMs < 0)
      this.holdUntil(requestedMs + holdMs);
    const outcome = await election.campaign().catch((error: unknown) => this.failed(error));
    if (this.pauses > 0) return;
    if (outcome === 'lost') {
      this.problem = undefined;
      return this.resign('it has lost the election');
    }
    if (outcome !== 'won') return;
    this.holdUntil(requestedMs + holdMs);
    if (this.keepsFailing() && election.hasSuccessor()) return this.handOver(undefined);
    if (leadership.isLeading()) {
      this.problem = undefined;
      this.ledMs = requestedMs;
    } else if (!this.isTaking && requestedMs - this.ledMs > yieldMs) void this.takeOver();
  }

  handOver(to: string | undefined): Promise<void> {
    this.handedOverMs = this.parts.clock.monotonicMs();
    return this.whilePaused(() => this.parts.election.handOver(to));
  }

  /** Resigns, and does not campaign until `work` ends. */
  async whilePaused<T>(work: () => Promise<T>): Promise<T> {
    this.pauses++;
    try {
      await this.resign('it hands over', 'orderly');
      return await work();
    } finally {
      this.pauses--;
    }
  }

  async close(): Promise<void> {
    this.pauses++;
    await this.resign('it stops', 'orderly');
  }

  private get isElected(): boolean {
    return this.parts.clock.monotonicMs() < this.heldUntilMs;
  }

  private holdUntil(untilMs: number): void {
    const { clock } = this.parts;
    this.heldUntilMs = untilMs;
    this.expiry?.cancel();
    this.expiry = clock.after(Math.max(0, untilMs - clock.monotonicMs()), () => {
      this.resign('its election was not confirmed in time').catch((error) => this.failed(error));
    });
  }

  /** Runs concurrently with `step`, which keeps renewing the lease. */
  private async takeOver(): Promise<void> {
    const { election, leadership, prepare } = this.parts;
    this.isTaking = true;
    try {
      const term = await election.takeTerm(leadership.highestTerm());
      if (this.isElected) await leadership.lead(term, prepare && { prepare });
      if (!this.isElected) await this.resign('it was deposed while it took over');
    } catch (error) {
      this.failed(error);
    } finally {
      this.isTaking = false;
    }
  }

  private keepsFailing(): boolean {
    const { leadership, clock } = this.parts;
    const nowMs = clock.monotonicMs();
    const { isListening, failedStarts } = leadership.controlPlane();
    if (isListening || this.unservedSinceMs === undefined) this.unservedSinceMs = nowMs;
    if (isListening || nowMs - this.handedOverMs < handOverEveryMs) return false;
    const unservedMs = nowMs - this.unservedSinceMs;
    if (!leadership.isLeading()) return unservedMs > takeoverMsMax;
    return failedStarts >= failedStartsMax || unservedMs > startMsMax;
  }

  private async resign(reason: string, how?: 'orderly'): Promise<void> {
    const { leadership, log } = this.parts;
    // The expiry timer stays armed, to cut short an orderly stop that takes too long.
    this.heldUntilMs = Number.NEGATIVE_INFINITY;
    this.unservedSinceMs = undefined;
    const { expiry } = this;
    if (leadership.isLeading()) {
      log.warn({ reason }, 'this member resigns as controller');
      await leadership.resign(how);
    }
    expiry?.cancel();
  }

  private failed(error: unknown): void {
    const problem = messageOf(error);
    if (problem !== this.problem)
      this.parts.log.warn({ reason: problem }, 'the controller election failed');
    this.problem = problem;
  }
}
