/**
 * Failover with an external PostgreSQL (`state.url`): the controller holds a lease in that
 * database.
 */
import { ifReachable, repeat } from '#common';
import { isConnected, stateIn } from '#membership/members/liveness/verdict';
import { eligibleSuccessors, reachableSuccessors } from '#membership/members/voters';
import { SqlSession } from '../database/sql-session.ts';
import { Candidate, type Election, leaseMs } from '../election/candidate.ts';
import type { FailoverMember } from '../election/failover-member.ts';
import {
  type FailoverMode,
  type ForcedTakeover,
  lostTermsMax,
  type ModeStatus,
} from '../election/failover-mode.ts';
import { waitFor } from '../election/wait-for.ts';
import { ControllerLease } from './controller-lease.ts';

export class LeaseFailover implements FailoverMode {
  private readonly member: FailoverMember;
  private readonly lease: ControllerLease;
  private readonly candidate: Candidate;
  private hasLease = false;

  constructor(member: FailoverMember, opened: AsyncDisposableStack) {
    const { peers, leadership } = member;
    const { clock, log, observers, settings } = member.context;
    const session = new SqlSession(settings.state.url, 5_000);
    this.member = member;
    this.lease = new ControllerLease(session, peers.self.name);
    const election = this.election();
    this.candidate = new Candidate({ election, leadership, log, clock });
    opened.defer(() => session.close());
    opened.defer(async () => {
      await this.candidate.close();
      // If the handover fails, the lease expires.
      if (this.hasLease) await ifReachable(election.handOver(undefined));
    });
    const run = () => this.candidate.step();
    repeat({ clock, log, observers, name: 'controller-election', everyMs: 1_000, run }, opened);
  }

  status(): ModeStatus {
    const { peers } = this.member;
    const successors = reachableSuccessors(peers);
    const automatic = 2 * successors.length > peers.list().length;
    return { database: 'external', automatic, successors, replicas: [], pending: [] };
  }

  problems(): string[] {
    const { problem } = this.candidate;
    return problem === undefined
      ? []
      : [`${problem}. Check state.url and ~/.pgpass on that member`];
  }

  handOver(to: string): Promise<void> {
    return this.candidate.handOver(to);
  }

  force(lead: ForcedTakeover): Promise<string[]> {
    const held = async () =>
      (await this.lease.acquire())
        ? undefined
        : 'another member is alive and renews the controller lease';
    return this.candidate.whilePaused(async () => {
      await waitFor({ clock: this.member.context.clock, limitMs: 2 * leaseMs }, held);
      await lead(
        await this.lease.takeTerm(this.member.leadership.highestTerm() + lostTermsMax),
        async () => {},
      );
      return [];
    });
  }

  private election(): Election {
    const { peers } = this.member;
    return {
      campaign: async () => {
        const at = peers.list().findIndex(({ id }) => id === peers.self.id);
        if (at < 0 || (at > 0 && peers.list().length < 3)) return 'lost';
        // A member that reaches only the database lets its lease expire.
        const verdict = peers.verdict();
        if (!isConnected(verdict, peers.self.name)) return 'unknown';
        // An unfit controller keeps its lease until it has handed over.
        const isUnfit = stateIn(verdict, peers.self.name) === 'unfit';
        if (isUnfit && !this.hasLease && reachableSuccessors(peers).length > 0) return 'lost';
        this.hasLease = await this.lease.acquire();
        return this.hasLease ? 'won' : 'lost';
      },
      takeTerm: (above) => this.lease.takeTerm(above),
      hasSuccessor: () => eligibleSuccessors(peers).length > 0,
      handOver: async (to = eligibleSuccessors(peers)[0]) => {
        if (to !== undefined) await this.lease.pass(to);
      },
    };
  }
}
