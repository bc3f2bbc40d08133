/**
 * The steps of a rolling upgrade, for one member at a time:
 *
 *  1. check: the cloud can do without the member. A member that runs the release already is
 *     skipped.
 *  2. handover: the member gives up the controller's role and the virtual IP.
 *  3. install: the member installs and tests the release while the old program runs.
 *  4. restart: after steps 1 and 2 are confirmed again, the member starts the installed program.
 *  5. verify: the member has caught up, and the cloud has no new problem.
 */

import type { Release } from '../../call-types.ts';
import type { UpgradeEntry, UpgradeRequest } from '../../record/planned-work.ts';
import type { CloudStatus } from '../../status/cloud-status.ts';
import { isLostDataProblem } from '../../status/lost-data.ts';
import type { UpgradeAgent } from './upgrade-agent.ts';

type Health = Pick<CloudStatus, 'healthy' | 'problems' | 'verification'> & {
  readonly machines: readonly { readonly name: string; readonly state: string }[];
};

export interface UpgradeCluster {
  readonly controller: string;
  /** The controller's version. */
  readonly version: string;
  readonly members: readonly string[];
  isDown(member: string): boolean;
  runs(member: string, release: Release): Promise<boolean>;
  status(): Promise<Health>;
  whyNeeded(member: string): Promise<readonly string[]>;
  handOver(member: string): Promise<readonly string[]>;
  agent(member: string): Omit<UpgradeAgent, 'stage' | 'runs'>;
}

export type StepOutcome = { readonly next: UpgradeEntry } | { readonly pending: readonly string[] };

const knownProblemsMax = 100;
/**
 * This mark is among the known problems if nothing was lost at the start. Otherwise a loss may be
 * old.
 */
const verifiedMark = 'verified';

/** Identifies a problem across polls, by its text without counts and times. */
const problemKey = (problem: string): string => problem.replace(/\b\d[\w.:]*/g, '#').slice(0, 160);

/** A repeated command continues at the failed member, and accepts the problems that exist now. */
export async function planUpgrade(
  request: UpgradeRequest,
  last: UpgradeEntry | undefined,
  cluster: UpgradeCluster,
): Promise<UpgradeEntry> {
  const failed = last?.state === 'failed' ? last : undefined;
  const resumed = failed?.target === request.target ? failed : undefined;
  const done = resumed?.done ?? [];
  const first = failed?.remaining[0] ?? '';
  const remaining = cluster.members
    .filter((name) => !done.includes(name))
    .sort((one, other) => Number(other === first) - Number(one === first));
  // A release that does not start on one member must not reach the next.
  const hasNotReturned =
    ['restart', 'verify'].includes(resumed?.step ?? '') && cluster.isDown(first);
  const resumption =
    resumed && hasNotReturned && remaining[0] === first
      ? { step: resumed.step, ...(resumed.launch && { launch: resumed.launch }) }
      : { step: 'check' as const };
  const known = knownProblemsOf(await cluster.status(), cluster.version);
  return { ...request, state: 'running', done, remaining, ...resumption, ...known };
}

export async function runStep(entry: UpgradeEntry, cluster: UpgradeCluster): Promise<StepOutcome> {
  const [name, ...remaining] = entry.remaining;
  const after = (pending: readonly string[], change: Partial<UpgradeEntry>): StepOutcome =>
    pending.length > 0 ? { pending } : { next: { ...entry, ...change } };
  if (name === undefined) return after([], { state: 'done' });
  if (!cluster.members.includes(name)) return after([], { step: 'check', remaining });
  const finished = { step: 'check', done: [...entry.done, name], remaining } as const;
  const agent = cluster.agent(name);
  const needed = async () => (entry.allowDowntime ? [] : cluster.whyNeeded(name));
  const hasNoSuccessor = name === cluster.controller && cluster.members.length < 3;
  const handOver = async () => (hasNoSuccessor ? [] : cluster.handOver(name));
  switch (entry.step) {
    case 'check':
      if (cluster.isDown(name))
        return after(entry.allowDowntime ? [] : [`${name} is down`], { remaining });
      if (entry.release !== null && (await cluster.runs(name, entry.release)))
        return after([], finished);
      // The controller is last, so that its successor has the release already.
      if (name === cluster.controller && remaining.length > 0)
        return after([], { remaining: [...remaining, name] });
      return after(await needed(), { step: 'handover' });
    case 'handover':
      // A member that has become the controller meanwhile may have no successor yet.
      if (name === cluster.controller && remaining.length > 0) return after([], { step: 'check' });
      return after(await handOver(), { step: 'install' });
    case 'install': {
      const { isDone, failure } = await agent.install(entry.attempt, entry.release);
      if (failure !== undefined) return after([], { state: 'failed', failure });
      if (!isDone) return { pending: ['preparing the program'] };
      return after([], { step: 'restart', launch: await agent.launch() });
    }
    case 'restart': {
      const launch = await agent.launch();
      if (launch !== entry.launch) return after([], { step: 'verify' });
      const pending = [...(await handOver()), ...(await needed())];
      if (pending.length > 0) return { pending };
      await agent.restart(launch);
      return { pending: ['stopping'] };
    }
    case 'verify': {
      const status = await cluster.status();
      const known =
        entry.knownTo === cluster.version ? {} : knownProblemsOf(status, cluster.version);
      return after(newProblems(status, name, { ...entry, ...known }), { ...finished, ...known });
    }
  }
}

function newProblems(status: Health, name: string, { knownProblems }: UpgradeEntry): string[] {
  const state = status.machines.find((one) => one.name === name)?.state ?? 'down';
  if (state !== 'up') return [`${name} is ${state.replace('-', ' ')}`];
  if (status.healthy) return [];
  // There are too many known problems to recognize new ones.
  if (knownProblems.length === knownProblemsMax) return [];
  const isOld = (problem: string) =>
    knownProblems.includes(problemKey(problem)) ||
    (isLostDataProblem(problem) && !knownProblems.includes(verifiedMark));
  return status.problems.filter((problem) => !isOld(problem));
}

function knownProblemsOf({ problems, verification }: Health, knownTo: string) {
  const marks = verification?.lost === 0 ? [verifiedMark] : [];
  const keys = new Set([...marks, ...problems.map(problemKey)]);
  return { knownProblems: [...keys].slice(0, knownProblemsMax), knownTo };
}
