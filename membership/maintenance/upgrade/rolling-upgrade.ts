/** Runs a rolling upgrade on the controller, and stores each step in the cluster record. */
import { Failure } from '#common';
import type { UpgradeReport } from '../../call-types.ts';
import type { MemberContext } from '../../members/member-interfaces.ts';
import {
  findUpgrade,
  refuseOtherWork,
  type UpgradeEntry,
  type UpgradeRequest,
  upgradeKey,
} from '../../record/planned-work.ts';
import type { ControlStatus } from '../../status/status-parts.ts';
import { asPending, findStopBlockers, handOver } from '../handover.ts';
import { cannotUpgrade } from './installation.ts';
import { agentOf } from './upgrade-agent.ts';
import { planUpgrade, runStep, type UpgradeCluster } from './upgrade-steps.ts';

const pendingCharactersMax = 2_000;

export class RollingUpgrade {
  private readonly member: MemberContext;
  private current = { key: '', pending: '' };

  constructor(member: MemberContext) {
    this.member = member;
  }

  async begin(request: UpgradeRequest): Promise<void> {
    const { shared, membership } = this.member;
    membership.mustLead();
    const last = findUpgrade(shared);
    if (last?.attempt === request.attempt) return;
    refuseOtherWork(shared);
    const cluster = this.cluster();
    if (cluster.members.length < 3 && !request.allowDowntime)
      throw cannotUpgrade(
        `The cloud would stop while ${cluster.controller} restarts, because it has fewer than three members. Add --allow-downtime to accept that`,
      );
    await this.save(await planUpgrade(request, last, cluster));
  }

  async abort(): Promise<void> {
    const { shared } = this.member;
    if ((findUpgrade(shared)?.state ?? 'done') !== 'done') return shared.set(upgradeKey, undefined);
    const message = 'There is no rolling upgrade or restart to abort. See pileus status';
    throw new Failure('missing', 'no-upgrade', message);
  }

  async pass(): Promise<void> {
    const entry = findUpgrade(this.member.shared);
    if (entry?.state !== 'running') return;
    const key = this.keyOf(entry);
    const outcome = await runStep(entry, this.cluster()).catch((error: unknown) => ({
      pending: asPending(error),
    }));
    // The next controller may have advanced it.
    if (!this.member.leadership.isLeading() || key !== this.keyOf(entry)) return;
    if ('next' in outcome) return this.save(outcome.next);
    this.current = { key, pending: outcome.pending.join('; ').slice(0, pendingCharactersMax) };
    if (this.member.context.clock.earliestUs() - (entry.sinceUs ?? 0) < entry.timeoutS * 1e6)
      return;
    const failure = `timed out after ${entry.timeoutS} s: ${this.current.pending}`;
    await this.save({ ...entry, state: 'failed', failure });
  }

  report(): UpgradeReport | null {
    const entry = findUpgrade(this.member.shared);
    if (entry === undefined) return null;
    const { state, step, done, remaining, release } = entry;
    return { state, step, done, remaining, release, text: this.describe(entry) };
  }

  status(): Partial<ControlStatus> {
    const report = this.report();
    if (report?.state === 'failed') return { problems: [report.text] };
    return report?.state === 'running' ? { notes: [report.text] } : {};
  }

  private describe(entry: UpgradeEntry): string {
    const { state, step, done, remaining } = entry;
    const [name] = remaining;
    const command = entry.release === null ? 'restart' : 'upgrade';
    if (name === undefined) return `The rolling ${command} is complete`;
    const position = `${name} (${done.length + 1} of ${done.length + remaining.length}), step ${step}`;
    const isDown = !this.member.peers.isReachable(name);
    if (state === 'failed') {
      const start = isDown ? `start ${name}, whose log folder has the cause,` : 'correct the cause';
      return `The rolling ${command} stopped at ${position}: ${entry.failure}. Remedy: ${start} and repeat the command to continue, or run pileus ${command} --abort`;
    }
    const isQuiet = this.current.key !== this.keyOf(entry) || (isDown && step === 'restart');
    const pending = isQuiet ? '' : this.current.pending;
    return `Rolling ${command} of ${position}${pending && `: ${pending}`}`;
  }

  private keyOf({ attempt, remaining, step }: UpgradeEntry): string {
    return [this.member.leadership.highestTerm(), attempt, remaining[0], step].join();
  }

  private async save(entry: UpgradeEntry): Promise<void> {
    await this.member.shared.set(upgradeKey, {
      ...entry,
      sinceUs: this.member.context.clock.latestUs(),
    });
    this.member.context.log.info(this.describe(entry));
  }

  private cluster(): UpgradeCluster {
    const { member } = this;
    return {
      controller: member.peers.self.name,
      members: member.peers.list().map(({ name }) => name),
      status: member.status,
      whyNeeded: (name) => findStopBlockers(member, name),
      handOver: (name) => handOver(member, name),
      agent: (name) => agentOf(member, name),
    };
  }
}
