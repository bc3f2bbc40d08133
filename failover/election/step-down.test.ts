import { expect, test } from 'vitest';
import type { Link, MemberVerdict } from '#membership/members/liveness/verdict';
import { FakeMembers } from '../testing/fake-members.ts';
import { StepDown } from './step-down.ts';
import { successionStepMs } from './takeover.ts';

interface Situation {
  readonly members?: Record<string, Partial<MemberVerdict>>;
  readonly brokenLinks?: readonly Link[];
  readonly failedStarts?: number;
}

/** When the controller `a` hands over, and to whom. */
async function handover({ members, brokenLinks = [], failedStarts = 0 }: Situation) {
  const cluster = new FakeMembers(['a', 'b', 'c']);
  const plain = cluster.peersOf('a').verdict();
  const changed = plain.members.map((one) => ({ ...one, ...members?.[one.name] }));
  const verdict = () => ({ ...plain, members: changed, brokenLinks });
  const leadership = {
    current: () => ({ name: 'a', term: 1 }),
    isLeading: () => true,
    highestTerm: () => 1,
    controlPlane: () => ({ isListening: failedStarts === 0, failedStarts }),
  };
  const { shared, context } = cluster;
  const targets: string[] = [];
  const stepDown = new StepDown(
    { peers: { ...cluster.peersOf('a'), verdict }, leadership, shared, context },
    { ready: () => ['b', 'c'], handOver: async (to) => void targets.push(to) },
  );
  for (let nowMs = successionStepMs; nowMs < 90_000; nowMs += successionStepMs) {
    await stepDown.step();
    if (targets.length > 0) return `${targets} after ${nowMs / 1000} s`;
  }
  return 'nobody';
}

const unfit = { state: 'unfit' } as const;

test.each<[string, string, Situation]>([
  ['is healthy', 'nobody', {}],
  ['is unfit', 'c after 3 s', { members: { a: unfit, b: unfit } }],
  ['is unfit like all others', 'nobody', { members: { a: unfit, b: unfit, c: unfit } }],
  ['is being removed', 'b after 3 s', { members: { a: { isLeaving: true } } }],
  ['cannot start its control plane', 'b after 10 s', { failedStarts: 3 }],
  ['has a broken link', 'c after 60 s', { brokenLinks: [['a', 'b']] }],
])('a controller that %s hands over to %s', async (_, expected, situation) => {
  expect(await handover(situation)).toBe(expected);
});
