/** Runs a rolling upgrade on the controller, and stores each step in the cluster record. */
import { Failure, isFailure } from '#common';
import type { UpgradeReport } from '../../call-types.ts';
import { runsOlderRelease } from '../../members/liveness/successors.ts';
import { stateIn } from '../../members/liveness/verdict.ts';
import type { MemberContext } from '../../members/member-interfaces.ts';
import {
  findUpgrade,
  refuseOtherWork,
  type UpgradeEntry,
  type UpgradeRequest,
  upgradeKey,
} from '../../record/planned-work.ts';
import type { ControlStatus } from '../../status/status-parts.ts';
import { version } from '../../version.ts';
import { asPending, findStopBlockers, handOver } from '../handover.ts';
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
      throw new Failure(
        'conflict',
        'needs-downtime',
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

  /**
   * Runs on a follower. The first upgraded member directs the rest, so that a release can correct
   * the upgrade that leads to it.
   */
  async takeOverFromOlder(): Promise<void> {
    const { shared, peers, leadership, isServing, context } = this.member;
    const [controller, self, verdict] = [
      leadership.current()?.name ?? '',
      peers.self.name,
      peers.verdict(),
    ];
    if (findUpgrade(shared)?.state !== 'running' || !isServing()) return;
    if (stateIn(verdict, controller) !== 'fit' || !runsOlderRelease(verdict, controller, self))
      return;
    await leadership.switchover(self).catch((error: unknown) => {
      if (!isFailure(error) || error.kind === 'bug') throw error;
      // The older controller goes on meanwhile.
      context.log.debug({ err: error }, 'cannot take over the upgrade yet');
    });
  }

  async pass(): Promise<void> {
    const entry = findUpgrade(this.member.shared);
    if (entry?.state !== 'running') return;
    const key = this.keyOf(entry);
    const outcome = await runStep(entry, this.cluster()).catch((error: unknown) => ({
      pending: asPending(error),
    }));
    // The next controller may have advanced the upgrade.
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
      return `The rolling ${command} stopped at ${position}: ${entry.failure}. Remedy: ${remedyOf(entry, isDown)}. To give up instead, run pileus ${command} --abort`;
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
      version,
      members: member.peers.list().map(({ name }) => name),
      isDown: (name) => !member.peers.isReachable(name),
      runs: async (name, release) =>
        !runsOlderRelease(member.peers.verdict(), name, member.peers.self.name) &&
        (await agentOf(member, name).runs(release)),
      status: member.status,
      whyNeeded: (name) => findStopBlockers(member, name),
      handOver: (name) => handOver(member, name),
      agent: (name) => agentOf(member, name),
    };
  }
}

function remedyOf({ step, release, remaining: [name] }: UpgradeEntry, isDown: boolean): string {
  const command =
    release === null
      ? 'pileus restart'
      : `pileus upgrade ${release.kind === 'git' ? release.id.slice(0, 12) : 'PACKAGE'}`;
  const repeat = `repeat the command to continue: ${command}`;
  if (step === 'check')
    return `correct the cause and ${repeat}. With --allow-downtime, it does not wait`;
  if (isDown) return `start ${name}, whose log folder has the cause, and ${repeat}`;
  return step === 'verify'
    ? `correct the problem or accept it, and ${repeat}`
    : `correct the cause and ${repeat}`;
}
