/**
 * The members as each other's witnesses (`../witness/`), and the return of a member whose state was
 * rolled back.
 *
 * A witness hears only the process that answers its own heartbeats at the member's address. Any
 * other process with that member's certificate is a clone, and changes nothing.
 */

import { Failure, type Random, randomHex, reportFailure, reportSuccess } from '#common';
import { advice } from '../advice/advice.ts';
import { activeMembers, type ClusterRecord, votersOf } from '../record/cluster-record.ts';
import type { RecordCalls } from '../record/replicated-record.ts';
import type { ControlStatus } from '../status/status-parts.ts';
import { guardStatus } from '../witness/guard-status.ts';
import type { Statement, Testimony } from '../witness/position-ledger.ts';
import type { RollbackGuard, Witnesses } from '../witness/rollback-guard.ts';
import { withTransferDeadline } from './identity/open-identity.ts';
import type { MemberCore } from './member-core.ts';
import { memberUnreachable } from './mesh/transport.ts';

interface WitnessReport {
  /** Random for each start of the process. */
  readonly life: string;
  readonly hasLostVotes: boolean;
}

interface Heard {
  readonly id: string;
  readonly report: WitnessReport | undefined;
  readonly sentMs: number;
}

interface WitnessCalls {
  examine(member: { id: string; life: string }, statement: Statement): Promise<Testimony>;
  /** False if the member was not waiting. */
  trust(): Promise<boolean>;
}

/** The only voter serves without the spare, but first gives it time to connect. */
const soleVoterPatienceMs = 1_500;
const work = { name: 'return after a rollback' };

export class MemberWitnesses {
  private readonly core: MemberCore;
  private readonly guard: RollbackGuard;
  private readonly life: string;
  /** The last report of each reachable member. */
  private readonly reports = new Map<string, Heard>();
  private isLearning = false;

  constructor(core: MemberCore, guard: RollbackGuard, random: Random) {
    const { mesh, record } = core;
    this.core = core;
    this.guard = guard;
    this.life = randomHex(random, 8);
    mesh.offer<WitnessCalls>('witness', {
      examine: (member, statement) => this.examine(member, statement),
      trust: async () => {
        const isWaiting = !guard.hasVote;
        if (isWaiting) await this.trust();
        return isWaiting;
      },
    });
    core.reports.add<WitnessReport>('witness', {
      write: () => ({ life: this.life, hasLostVotes: guard.hasLostVotes }),
      read: (member, report, sentMs) => this.onHeartbeat(member, report, sentMs),
    });
    record.voter = {
      hasVote: () => guard.hasVote,
      trust: () => this.trust(),
      wrote: () => guard.noteWrite(),
    };
    core.healthChecks.push(() =>
      guard.hasVote ? undefined : 'the other members have not vouched for its state',
    );
    guard.onChange(() => {
      if (guard.hasLostVotes && record.isLeading) record.resign();
      if (guard.cloneWitness !== undefined) mesh.close();
    });
    const witnesses = this.witnesses();
    const follow = () => {
      for (const [name, { id }] of this.reports) {
        if (mesh.isReachable(name)) continue;
        this.reports.delete(name);
        guard.disconnect(name, id);
      }
      guard.follow(witnesses);
    };
    mesh.follow(follow);
    core.changes.add(follow);
    follow();
  }

  status(): Partial<ControlStatus> {
    const { mesh, clock } = this.core;
    if (this.guard.cloneWitness !== undefined) return { faults: [this.cloneText()] };
    return guardStatus(this.guard, { machine: mesh.self.name, nowUs: clock.nowUs() });
  }

  /** Fails on a clone. */
  checkOriginal(): void {
    if (this.guard.cloneWitness !== undefined)
      throw new Failure('conflict', 'member-cloned', this.cloneText());
  }

  private cloneText(): string {
    const { cloneWitness } = this.guard;
    const { name } = this.core.mesh.self;
    return `This machine is a clone of member ${name}, which ${cloneWitness} still reaches as another running machine. To add it to the cluster, first check that \`pileus status\` on a member is healthy. Then empty the clone's data folder and devices, and ${advice('join-again', {})}. To move ${name} here, stop the other machine first`;
  }

  /** The operator's call. */
  async trustMember(name: string): Promise<{ name: string }> {
    if (await this.core.mesh.of<WitnessCalls>(name, 'witness').trust()) return { name };
    const message = `Member ${name} has its vote and waits for no other member. See \`pileus status\``;
    throw new Failure('conflict', 'member-not-waiting', message);
  }

  /** Gives this member its vote back, with what the reachable members know. */
  private async trust(): Promise<void> {
    if (this.guard.hasLostVotes) await this.learnVotes();
    await this.guard.trust();
  }

  private witnesses(): Witnesses {
    const { record, mesh } = this.core;
    const others = () => activeMembers(record.value).filter(({ id }) => id !== mesh.self.id);
    return {
      names: () => others().map(({ name }) => name),
      patienceMs: () =>
        votersOf(record.value).join() === mesh.self.name ? soleVoterPatienceMs : undefined,
      isHearsay: (id) => id !== mesh.self.id && !this.reports.values().some((one) => one.id === id),
    };
  }

  private onHeartbeat(name: string, report: WitnessReport | undefined, sentMs: number): void {
    const { mesh } = this.core;
    const id = mesh.others.get(name)?.member.id;
    if (id === undefined) return;
    const known = this.reports.get(name);
    if (known !== undefined && sentMs < known.sentMs) return;
    this.reports.set(name, { id, report, sentMs });
    if (known === undefined || known.report?.life !== report?.life) {
      const self = { id: mesh.self.id, life: this.life };
      this.guard.connect(name, async (statement) =>
        report === undefined
          ? { lost: {} }
          : await mesh.of<WitnessCalls>(name, 'witness').examine(self, statement),
      );
    }
    if (this.guard.hasLostVotes && !this.isLearning) void this.regainVote();
  }

  private async examine(
    { id, life }: { id: string; life: string },
    statement: Statement,
  ): Promise<Testimony> {
    const { mesh } = this.core;
    const peer = mesh.others.values().find(({ member }) => member.id === id);
    const name = peer?.member.name ?? id;
    const askedMs = this.core.clock.monotonicMs();
    if (this.reports.get(name)?.report?.life !== life) {
      await peer?.connect();
      await peer?.sendHeartbeat();
    }
    const now = this.reports.get(name);
    if (now?.report?.life === life) return this.guard.examine(id, statement);
    // The answer to an earlier heartbeat may be from a process that has ended since.
    if (now !== undefined && now.sentMs >= askedMs) {
      this.core.log.error({ member: name }, 'refused a clone of a running member');
      return { lost: {}, isClone: true };
    }
    throw memberUnreachable(name, `${mesh.self.name} does not reach it yet`);
  }

  private async regainVote(): Promise<void> {
    const { observers } = this.core;
    if (!this.suffices([...this.reports.keys()])) return;
    this.isLearning = true;
    try {
      if (this.suffices(await this.learnVotes())) await this.guard.regainVote();
      reportSuccess(observers, work);
    } catch (error) {
      reportFailure(observers, work, error);
    } finally {
      this.isLearning = false;
    }
  }

  /**
   * Takes the record and the copy of identity from each reachable member, and returns the names of
   * those members.
   */
  private async learnVotes(): Promise<string[]> {
    const { mesh, record, identity, clock } = this.core;
    // No ballot is lower, so this only reads.
    const ballot = { term: 0, controller: mesh.self.name };
    const states = await mesh.gather('record', (peer: RecordCalls<ClusterRecord>) =>
      peer.promise(ballot),
    );
    await record.restore([...states.values()]);
    for (const name of states.keys())
      await withTransferDeadline(clock, identity.replica.catchUpWith(name));
    return [...states.keys()];
  }

  /**
   * Every quorum that had this member's vote includes one of these members that has lost nothing.
   */
  private suffices(names: readonly string[]): boolean {
    const { record, mesh } = this.core;
    const { voters, formerVoters } = record.state.accepted;
    const isIntact = (name: string) =>
      names.includes(name) && this.reports.get(name)?.report?.hasLostVotes !== true;
    const blocks = (all: readonly string[]) => 2 * all.filter(isIntact).length >= all.length;
    const everyone = [...voters, ...formerVoters, ...mesh.list().map(({ name }) => name)];
    // When all have answered, there is nothing more to learn.
    const isEveryone = everyone.every((name) => name === mesh.self.name || names.includes(name));
    return isEveryone || (blocks(voters) && blocks(formerVoters));
  }
}
