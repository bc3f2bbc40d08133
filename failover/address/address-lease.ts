/**
 * The lease under which one member holds the virtual IP. It travels in heartbeats, and needs no
 * controller (decision 107).
 *
 *  1. A member that could hold the address says so in its answers.
 *  2. Each member chooses the present holder, or else the first such candidate. It gives that
 *     member its vote in every answer, and promises to vote for no other member for `promiseMs`.
 *  3. With the votes of a quorum, the candidate may have the address until `leaseMs` after it sent
 *     those heartbeats. The kernel enforces that, also when this process is frozen.
 *  4. A member that has given the address up says so, which ends the promises to it at once.
 *
 * Invariant: quorums overlap and a promise outlasts the lease, so there are never two holders.
 */
import type { Clock } from '#common';
import { isConnected } from '#membership/members/liveness/verdict';
import type { Peers } from '#membership/members/member';
import type { HeartbeatReports } from '#membership/members/mesh/heartbeat-reports';
import { isQuorum } from '#membership/record/replicated-record';

export interface LeaseParts {
  readonly peers: Pick<Peers, 'self' | 'list' | 'isReachable' | 'verdict'>;
  readonly reports: Pick<HeartbeatReports, 'add'>;
  readonly clock: Clock;
  /** A vote has arrived that may begin or extend the lease. */
  voted(): void;
}

interface LeaseReport {
  /**
   * `released`: the member does not have the address, and uses no vote that it has asked for so
   * far.
   */
  readonly claim: 'holder' | 'candidate' | 'none' | 'released';
  readonly votesForCaller: boolean;
}

const leaseMs = 2_500;
/** The difference covers the kernel's coarse timer, and clocks that run at different rates. */
const promiseMs = 3_000;
/**
 * A holder whose lease has just lapsed is still preferred, since the votes are promised to that
 * holder.
 */
const incumbentMs = 1_000;
/** The kernel counts lifetimes in whole seconds. */
const lifetimesSeconds = [2, 1];
const extensionMsMin = 200;
const noReport: LeaseReport = { claim: 'none', votesForCaller: false };
const never = Number.NEGATIVE_INFINITY;

export class AddressLease {
  /** Whether this member wants the address. */
  isCandidate = false;
  private readonly parts: LeaseParts;
  private readonly self: string;
  private readonly startedMs: number;
  /** Both maps are keyed by member, with the time at which the heartbeat was sent. */
  private readonly claims = new Map<string, { claim: LeaseReport['claim']; sentMs: number }>();
  private readonly votes = new Map<string, number>();
  private promise: { readonly to: string | undefined; readonly atMs: number } | undefined;
  private voters = { names: '', sinceMs: 0 };
  private expiresMs = never;
  private releasedMs = never;

  constructor(parts: LeaseParts) {
    this.parts = parts;
    this.self = parts.peers.self.name;
    this.startedMs = this.nowMs();
    // An earlier process may have promised its vote just before this one started.
    this.promise = { to: undefined, atMs: this.startedMs };
    parts.reports.add<LeaseReport>('virtual-ip', {
      write: (caller) => ({ claim: this.claim(), votesForCaller: this.voteFor(caller) }),
      read: (member, report, sentMs) => this.read(member, report ?? noReport, sentMs),
      needsPace: () =>
        this.isCandidate ||
        this.claims.values().some(({ claim }) => claim === 'holder' || claim === 'candidate'),
    });
  }

  get isHeld(): boolean {
    return this.nowMs() < this.expiresMs;
  }

  /**
   * Begins or extends the lease if possible, and returns the lifetime that the address now gets.
   */
  renew(): number | undefined {
    const { peers } = this.parts;
    const nowMs = this.nowMs();
    const verdict = peers.verdict();
    if (!this.isCandidate || !isConnected(verdict, this.self)) return undefined;
    if (!this.areVotersSettled() && nowMs > this.expiresMs + incumbentMs) return undefined;
    const hasOwnVote = this.mayVoteFor(this.self);
    const seconds = lifetimesSeconds.find((lifetime) => {
      const sinceMs = Math.max(nowMs + lifetime * 1000 - leaseMs, this.releasedMs);
      return isQuorum(verdict.electorate, (name) =>
        name === this.self ? hasOwnVote : (this.votes.get(name) ?? never) > sinceMs,
      );
    });
    if (seconds === undefined || nowMs + seconds * 1000 < this.expiresMs + extensionMsMin)
      return undefined;
    if (hasOwnVote) this.promise = { to: this.self, atMs: nowMs };
    this.expiresMs = nowMs + seconds * 1000;
    return seconds;
  }

  /** Called when the address is off the interface, and this member is not a candidate. */
  release(): void {
    this.expiresMs = never;
    if (this.promise?.to === this.self) this.promise = undefined;
  }

  private nowMs(): number {
    return this.parts.clock.monotonicMs();
  }

  private claim(): LeaseReport['claim'] {
    const nowMs = this.nowMs();
    this.areVotersSettled();
    if (this.isCandidate) return nowMs < this.expiresMs + incumbentMs ? 'holder' : 'candidate';
    // The address of an earlier process may still be on the interface.
    if (this.expiresMs !== never || nowMs < this.startedMs + promiseMs) return 'none';
    this.releasedMs = nowMs;
    return 'released';
  }

  private read(member: string, { claim, votesForCaller }: LeaseReport, sentMs: number): void {
    const { promise } = this;
    if (sentMs >= (this.claims.get(member)?.sentMs ?? never))
      this.claims.set(member, { claim, sentMs });
    // A release that may have been written before the last vote does not cover that vote.
    if (claim === 'released' && promise?.to === member && sentMs > promise.atMs)
      this.promise = undefined;
    if (!votesForCaller) return;
    this.votes.set(member, Math.max(sentMs, this.votes.get(member) ?? never));
    if (sentMs + leaseMs - this.expiresMs > 2 * extensionMsMin) this.parts.voted();
  }

  private voteFor(member: string): boolean {
    if (!this.mayVoteFor(member)) return false;
    this.promise = { to: member, atMs: this.nowMs() };
    return true;
  }

  private mayVoteFor(member: string): boolean {
    const { promise } = this;
    const isFree = promise === undefined || this.nowMs() > promise.atMs + promiseMs;
    return (isFree || promise.to === member) && this.choice() === member;
  }

  private choice(): string | undefined {
    const sinceMs = this.nowMs() - leaseMs;
    const claims = this.parts.peers.list().flatMap(({ name }) => {
      if (name === this.self) return { name, claim: this.claim() };
      // A vote for the claim of a process that has ended would delay the next holder.
      const heard = this.parts.peers.isReachable(name) ? this.claims.get(name) : undefined;
      return heard !== undefined && heard.sentMs > sinceMs ? { name, claim: heard.claim } : [];
    });
    const first = (wanted: LeaseReport['claim']) => claims.find(({ claim }) => claim === wanted);
    return (first('holder') ?? first('candidate'))?.name;
  }

  /**
   * A quorum of new voters need not overlap with a quorum of the former voters that gave a lease.
   */
  private areVotersSettled(): boolean {
    const { voters, formerVoters } = this.parts.peers.verdict().electorate;
    const names = `${voters} ${formerVoters}`;
    if (names !== this.voters.names) this.voters = { names, sinceMs: this.nowMs() };
    return this.nowMs() > this.voters.sinceMs + promiseMs;
  }
}
