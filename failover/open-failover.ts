/**
 * The entry of this module: the member role that chooses the controller.
 *
 *  1. `mode-selector.ts` opens the mode that fits the database, which starts its election.
 *  2. `failover.ts` implements the operator's calls on top of that mode.
 *  3. `election/step-down.ts` moves a running controller that the verdict finds unsuitable.
 *  4. The status lines, the metrics and the join step are added to the member.
 */
import { repeatPoll } from '#common';
import { findLeader } from '#membership/members/liveness/verdict';
import type { failoverCallTable } from './call-table.ts';
import type { FailoverMember } from './election/failover-member.ts';
import { StepDown } from './election/step-down.ts';
import { successionStepMs } from './election/takeover.ts';
import { Failover, type RecoveryRing } from './failover.ts';
import { predictMemberLosses, registerFailoverMetrics } from './failover-report.ts';
import { joinStep } from './join-step.ts';
import { openModeSelector } from './mode-selector.ts';

export type { CopierReply, CopierRequest } from './managed/copier.ts';
export type { FailoverMember };

export async function openFailover(
  member: FailoverMember & RecoveryRing,
  opened: AsyncDisposableStack,
): Promise<void> {
  const { peers, leadership, context } = member;
  const modes = await openModeSelector(member, opened);
  const failover = new Failover(member, modes);
  leadership.manage({
    isAutomatic: () => modes.mode().takeOver === undefined,
    switchover: (to) => failover.switchover(to),
  });
  const stepDown = new StepDown(member, {
    ready: () => failover.ifController()?.successors ?? [],
    handOver: (to) => modes.mode().handOver(to),
  });
  const { clock, log, observers } = context;
  const run = () => stepDown.step();
  repeatPoll(
    { clock, log, observers, name: 'controller-step-down', everyMs: successionStepMs, run },
    opened,
  );
  registerFailoverMetrics(
    context.metrics,
    () => leadership.highestTerm(),
    () => failover.ifController(),
  );
  const problems = () =>
    modes.problems().map((problem) => `failover on ${peers.self.name}: ${problem}`);
  member.addStatus(async () => {
    const status = failover.ifController();
    const isVacant = findLeader(peers.verdict()) === undefined;
    if (status === undefined)
      return { outages: problems(), problems: isVacant ? [failover.vacancy()] : [] };
    const members = peers.list().map(({ name }) => ({ name, isUp: peers.isReachable(name) }));
    return {
      outages: [...problems(), ...status.pending],
      machines: predictMemberLosses(status, members),
    };
  }, 'failover');
  member.addJoinStep(joinStep({ clock, problems, pending: () => failover.pendingItems() }));
  member.onCaRotation(async (rotation) => (await modes.mode().replaceCa?.(rotation)) ?? true);
  member.addCalls<typeof failoverCallTable>({
    'failover-status': () => failover.status(),
    'failover-switchover': ({ to }) => failover.switchover(to),
    'failover-recover': ({ acceptLoss }) => failover.recover(acceptLoss === true),
    'failover-export': async ({ path }) => ({ exported: await failover.exportTo(path) }),
  });
}
