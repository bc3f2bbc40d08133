/** What `status`, `/health` and the metrics say of a cloud that is damaged. */
import { afterEach, expect, test } from 'vitest';
import { createMetrics, systemClock } from '#common';
import type { NodeWork } from '#membership/peer-work';
import { buildRing, parseRingSpec } from '#ring';
import { World } from '../replicator/testing/world.ts';
import { adminRoutes } from './roles/admin-listener.ts';
import { joinStatus } from './roles/plane-interfaces.ts';
import { type StatusParts, watchStatus } from './status.ts';
import { usableSpace } from './usable-space.ts';
import { meterWork } from './work-metrics.ts';

const work: NodeWork = {
  name: 'lifecycle',
  node: 'second',
  since: '2020-01-31T12:00:00.000Z',
  failures: 4,
  lastError: 'bucket \u001b[2Jsalaries',
  remedy: 'add a disk',
};

let close = async (): Promise<unknown> => undefined;
afterEach(() => close());

function cloudWith(failing: readonly NodeWork[], weighted = 4) {
  const world = new World();
  const devices = [0, 1, 2, 3].map((id) => ({
    id,
    region: 1,
    zone: id,
    ip: '127.0.0.1',
    port: 6200,
    device: `d${id + 1}`,
    weight: id < weighted ? 100 : 0,
  }));
  const { ring } = buildRing(parseRingSpec({ part_power: 4, replicas: 2, overload: 0, devices }));
  const [cluster, replicator] = [world.cluster(), world.replicator()];
  const map = { clusterId: 'cluster-1', epoch: 1, ring, nodes: [] };
  const status = watchStatus({
    cluster,
    replicator,
    policies: [],
    failingWork: async () => failing,
    membership: { map, view: ring, devices: world.devices, nodeOf: () => undefined },
    ring: () => ({}),
    shards: { moving: async () => [] },
    links: { problems: () => [] },
    restored: () => [],
    notes: () => [],
    sharedFileSystems: async () => [],
    control: async () => joinStatus([]),
  } as unknown as StatusParts);
  const metrics = createMetrics();
  meterWork(async () => failing, metrics, systemClock);
  const app = adminRoutes({ metrics, status, metricsToken: 'sesame' });
  close = () => app.close();
  const ask = (url: string, remoteAddress = '127.0.0.1') => app.inject({ url, remoteAddress });
  return { world, cluster, replicator, status, ask };
}

test('failing work is named everywhere, and a load balancer keeps the node', async () => {
  const { status, ask } = cloudWith([work]);
  const problems = [
    'background work lifecycle on second has failed 4 times since 2020-01-31T12:00:00.000Z: bucket \\u{1b}[2Jsalaries. Remedy: add a disk',
  ];
  expect(await status()).toMatchObject({ healthy: false, problems, failingWork: [work] });
  const health = await ask('/health');
  expect([health.statusCode, health.json()]).toEqual([
    200,
    { healthy: false, degraded: true, problems },
  ]);
  const { body } = await ask('/health', '192.0.2.7');
  expect([body.includes('lifecycle'), body.includes('salaries')]).toEqual([true, false]);
  const { body: metrics } = await ask('/metrics');
  expect(metrics).toMatch(/^pileus_background_work_failing 1$/m);
  expect(metrics).toMatch(/_failing_seconds\{node="second",work="lifecycle"\} \d{9}/);
});

test("work that fails by one project's configuration leaves the cloud healthy", async () => {
  const { status } = cloudWith([{ ...work, dependsOnProject: true }]);
  expect(await status()).toMatchObject({ healthy: true, problems: [expect.any(String)] });
});

test('a failed device answers 503, whatever else fails', async () => {
  const { world, ask } = cloudWith([work]);
  world.away.add(1);
  expect((await ask('/health')).statusCode).toBe(503);
});

test('stored fragments that outnumber the devices are a problem', async () => {
  const { cluster, replicator, status } = cloudWith([], 3);
  const code = { k: 3, m: 1 };
  await cluster.blobs.put([Buffer.alloc(100_000)], { code });
  expect(await replicator.storedCodes()).toEqual([code]);
  await replicator.rebuildOnce();
  const problems = [expect.stringContaining('erasure code 3+1')];
  expect(await status()).toMatchObject({ healthy: false, degraded: true, problems });
});

test("usable space is divided by the ring's replicas", async () => {
  const now = await cloudWith([]).status();
  const freeBytes = now.devices.reduce((sum, device) => sum + device.freeBytes, 0);
  expect(usableSpace(now).freeBytes).toBe(freeBytes / 2);
});
