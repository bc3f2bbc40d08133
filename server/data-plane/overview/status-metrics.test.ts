import { expect, test } from 'vitest';
import { createMetrics, silentLogger, VirtualClock } from '#common';
import { about, joinStatus } from '#membership/status/status-parts';
import { type MeteredStatus, meterStatus } from './status-metrics.ts';

const healthy = { healthy: true, degraded: false, problems: [], machines: [], capacity: {} };

function world(status: () => Promise<MeteredStatus>) {
  const [metrics, clock] = [createMetrics(), new VirtualClock()];
  const refresh = meterStatus(status, { metrics, clock, log: silentLogger });
  const scrape = async (afterMs = 0) => {
    await clock.advance(afterMs);
    await Promise.all([refresh(), clock.advance(1_000)]);
    return (await metrics.metrics()).match(/^pileus.*/gm) ?? [];
  };
  return scrape;
}

test('every problem is counted, under the most specific kind that it was given', async () => {
  const clocks = about('clock', { outages: ['ahead', 'unconfirmed'] });
  const {
    outages,
    problems,
    problemDetails = [],
  } = joinStatus([
    about('cluster', joinStatus([clocks, { problems: ['refused'] }]), 'm2'),
    { problems: ['from an older member'] },
  ]);
  const scrape = world(async () => ({
    ...healthy,
    healthy: false,
    degraded: true,
    problems: [...outages, ...problems],
    problemDetails,
    machines: [{ name: 'm3', kind: 'member', state: 'down' }],
  }));
  expect(await scrape()).toEqual([
    'pileus_healthy 0',
    'pileus_degraded 1',
    'pileus_problem{kind="clock",subject=""} 2',
    'pileus_problem{kind="cluster",subject="m2"} 1',
    'pileus_problem{kind="other",subject=""} 1',
    'pileus_node_up{node="m3",kind="member"} 0',
  ]);
});

test.each([
  ['fails', () => Promise.reject(new Error('no status'))],
  ['hangs', () => new Promise<never>(() => {})],
])('a cloud whose status %s does not go on looking healthy', async (_, broken) => {
  let status = async (): Promise<MeteredStatus> => healthy;
  const scrape = world(() => status());
  expect(await scrape()).toEqual(['pileus_healthy 1', 'pileus_degraded 0']);
  status = broken;
  await scrape(15_000);
  expect(await scrape(30_000)).toContain('pileus_healthy 0');
  status = async () => healthy;
  expect(await scrape(15_000)).toContain('pileus_healthy 1');
});

test('health is absent until the first status has arrived', async () => {
  expect(await world(() => new Promise(() => {}))()).toEqual([]);
});
