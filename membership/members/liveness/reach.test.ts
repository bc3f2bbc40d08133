import { expect, test } from 'vitest';
import { VirtualClock } from '#common';
import { HeartbeatReports } from '../mesh/heartbeat-reports.ts';
import { quietMsMax } from '../mesh/peer.ts';
import { Reach } from './reach.ts';
import { decideVerdict } from './verdict.ts';

const names = [...'abcde'];

/** Five members whose heartbeats are out of phase. A cut is one member, or both ends of a link. */
function cluster({ unfit = '', refilling = '' } = {}) {
  const clock = new VirtualClock();
  const verdict = decideVerdict({
    members: names.map((name) => ({ name, state: 'active' })),
    electorate: { term: 1, serial: 1, voters: names, formerVoters: names },
    reports: new Map(
      names.map((name) => [
        name,
        { name, isLeading: false, misses: [], ...(name === unfit && { problem: 'no vote' }) },
      ]),
    ),
  });
  const members = names.map((name) => {
    const others = names.filter((other) => other !== name);
    const peers = new Map(others.map((other) => [other, { answeredMs: -Infinity, steadyMs: 0 }]));
    const reports = new HeartbeatReports();
    const devices = () => [
      { status: async () => (name === refilling ? { refilling: true as const } : {}) },
    ];
    return {
      name,
      peers,
      reports,
      reach: new Reach({ clock, reports, peers, verdict: () => verdict, devices }),
    };
  });
  let ticks = 0;
  /** Returns the members that failed their health check at any time. */
  return async (ms: number, ...cuts: string[]) => {
    const failed = new Set<string>();
    for (const endMs = clock.monotonicMs() + ms; clock.monotonicMs() < endMs; ticks++) {
      await clock.advance(100);
      const [caller, nowMs] = [members[ticks % names.length], clock.monotonicMs()];
      for (const { name, reports } of members) {
        const peer = caller?.peers.get(name);
        const isCut = cuts.some((cut) =>
          [...cut].every((end) => [name, caller?.name].includes(end)),
        );
        if (caller === undefined || peer === undefined || isCut) continue;
        if (nowMs - peer.answeredMs > quietMsMax) peer.steadyMs = nowMs;
        peer.answeredMs = nowMs;
        caller.reports.read(name, reports.write(caller.name), nowMs);
      }
      for (const { name, reach } of members) if (reach.findProblem()) failed.add(name);
    }
    return [...failed].sort().join('');
  };
}

test('both ends of a broken link fail within 3 s when a third member is down', async () => {
  const run = cluster();
  expect(await run(5_000)).toBe('');
  expect(await run(3_000, 'ab', 'e')).toBe('ab');
  await run(500, 'ab');
  expect(await run(5_000, 'ab')).toBe('');
});

test('so they do when a third member is unfit', async () => {
  const run = cluster({ unfit: 'e' });
  await run(5_000);
  expect(await run(3_000, 'ab')).toBe('ab');
});

test('so they do when a third member is fit, but being refilled', async () => {
  const run = cluster({ refilling: 'e' });
  expect(await run(6_000)).toBe('');
  expect(await run(3_000, 'ab')).toBe('ab');
});

test('nobody fails when two members die, and return to one member after another', async () => {
  const run = cluster();
  await run(5_000);
  expect(await run(5_000, 'd', 'e')).toBe('');
  expect(await run(3_000, 'd', 'ae')).toBe('');
  expect(await run(5_000)).toBe('');
});
