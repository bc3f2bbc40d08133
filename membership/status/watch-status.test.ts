/** The output of `status`, `/health` and the metrics for a damaged cloud. */

import { afterEach, expect, test } from 'vitest';
import { assert, createMetrics, Failure, systemClock, VirtualClock } from '#common';
import { buildRing, parseRingSpec } from '#ring';
import { usableSpace } from '#server/control-plane/usable-space';
import { adminRoutes } from '#server/data-plane/admin-listener';
import { meterWork } from '#server/data-plane/work-metrics';
import type { DeviceStatus, DiskStatus } from '#wire';
import { ReplicatorFixture } from '../../replicator/devices/testing/world.ts';
import { registerDiskMetrics } from '../disks/disk-metrics.ts';
import type { NodeWork } from './peer-work.ts';
import { joinStatus } from './status-parts.ts';
import { type StatusParts, watchStatus } from './watch-status.ts';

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

function cloudWith(failing: readonly NodeWork[], weighted = 4, replicas = 2) {
  const world = new ReplicatorFixture();
  const devices = [0, 1, 2, 3].map((id) => ({
    id,
    region: 1,
    zone: id,
    ip: '127.0.0.1',
    port: 6200,
    device: `d${id + 1}`,
    weight: id < weighted ? 100 : 0,
  }));
  const { ring } = buildRing(parseRingSpec({ part_power: 4, replicas, overload: 0, devices }));
  const [cluster, replicator] = [world.cluster(), world.replicator()];
  const map = { clusterId: 'cluster-1', epoch: 1, ring, nodes: [] };
  const services = new Map(world.devices);
  const shards = { moving: async () => [] };
  const status = watchStatus({
    verifier: { status: () => ({ lost: 0, findings: [] }) },
    cluster,
    replicator,
    policies: [],
    failingWork: async () => failing,
    jobs: async () => [],
    membership: { clock: systemClock, map, view: ring, devices: services, nodeOf: () => undefined },
    ring: () => ({}),
    shards,
    links: { problems: () => [] },
    restored: () => [],
    notes: () => [],
    fileSystems: async () => ({}),
    control: async () => joinStatus([]),
  } as unknown as StatusParts);
  const metrics = createMetrics();
  meterWork(async () => failing, metrics, systemClock);
  registerDiskMetrics(async () => (await status()).devices, metrics);
  const app = adminRoutes({ clock: new VirtualClock(), metrics, status, metricsToken: 'sesame' });
  close = () => app.close();
  const ask = (url: string, remoteAddress = '127.0.0.1') => app.inject({ url, remoteAddress });
  return { world, devices: services, cluster, replicator, shards, status, ask };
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
  expect(JSON.parse(body).problems).toEqual(['see `pileus status`']);
  const { body: metrics } = await ask('/metrics');
  expect(metrics).toMatch(/^pileus_background_work_failing 1$/m);
  expect(metrics).toMatch(/_failing_seconds\{node="second",work="lifecycle"\} \d{9}/);
});

test("work that fails by one project's configuration leaves the cloud healthy", async () => {
  const { status } = cloudWith([{ ...work, dependsOnProject: true }]);
  expect(await status()).toMatchObject({ healthy: true, problems: [expect.any(String)] });
});

test("a device's problems are its own, and not those that mention its name", async () => {
  const { world, status } = cloudWith([{ ...work, lastError: 'the bucket d1 is too large' }]);
  world.away.add(1);
  const { problemsByDevice = {}, problemDetails } = await status();
  expect(problemDetails).toContainEqual(expect.objectContaining({ kind: 'device', subject: 'd2' }));
  expect(Object.keys(problemsByDevice)).toEqual(['d2']);
  expect(problemsByDevice.d2).toContainEqual(expect.stringMatching(/^device d2 /));
});

test('a failed device answers 503, whatever else fails', async () => {
  const { world, ask } = cloudWith([work]);
  world.away.add(1);
  expect((await ask('/health')).statusCode).toBe(503);
});

test('unreadable shards are a problem of their own only while every partition has a quorum', async () => {
  const { world, shards, status } = cloudWith([]);
  shards.moving = () => Promise.reject(new Failure('unreachable', 'no-quorum', 'No quorum'));
  expect((await status()).problems).toEqual([expect.stringContaining('container shards')]);
  world.away.add(1);
  const problems = (await status()).problems.join('\n');
  expect(problems).toContain('partitions have no quorum');
  expect(problems).not.toContain('container shards');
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

const disk: DiskStatus = {
  health: 'healthy',
  sinceUs: 0,
  isSetAside: false,
  latencyUs: 8000,
  ioErrors: 2,
  timeouts: 0,
  mountPoint: '/disks/b',
  blockDevice: '/dev/sdb1',
  drives: [{ path: '/dev/sdb', serial: 'ZX"7\n\u001b[2J' }],
};

/** With three replicas, of which d2 answers with what `report` returns. */
function cloudWithDisk(report: () => Promise<Partial<DeviceStatus>>) {
  const cloud = cloudWith([], 4, 3);
  const device = cloud.devices.get(1);
  assert(device !== undefined, 'the world has four devices');
  const status = async () => ({ ...(await device.status()), ...(await report()) });
  cloud.devices.set(1, { ...device, status });
  return cloud;
}

test.each([
  ['four drives', 3, ['a', 'b', 'c', 'd'], true],
  ['one drive', 3, ['a', 'a', 'a', 'a'], false],
  ['two drives', 3, ['a', 'a', 'b', 'b'], false],
  ['four drives with two replicas', 2, ['a', 'b', 'c', 'd'], false],
])('whether a machine with %s survives the loss of one', async (_, replicas, drives, survives) => {
  const cloud = cloudWith([], 4, replicas);
  for (const [id, device] of cloud.devices) {
    const path = `/dev/sd${drives[id]}`;
    const own = { ...disk, health: 'healthy', blockDevice: path, drives: [{ path }] } as const;
    const status = async () => ({ ...(await device.status()), disk: own });
    cloud.devices.set(id, { ...device, status });
  }
  const { diskLoss } = await cloud.status();
  expect(diskLoss?.survives).toBe(survives);
  expect(diskLoss?.consequences).toHaveLength(survives ? 0 : 1);
});

test('file systems whose drives are unknown are not taken for separate drives', async () => {
  const cloud = cloudWith([], 4, 3);
  for (const [id, device] of cloud.devices) {
    const { blockDevice: _, ...share } = { ...disk, mountPoint: `/shares/${id}`, drives: [] };
    const own = { ...share, health: 'healthy' } as const;
    const status = async () => ({ ...(await device.status()), disk: own });
    cloud.devices.set(id, { ...device, status });
  }
  expect((await cloud.status()).diskLoss).toMatchObject({ survives: false, isUnknown: true });
});

test('a disk that is set aside is named with its serial number, and a load balancer keeps the node', async () => {
  const hung = { ...disk, health: 'hung', isSetAside: true } as const;
  const { status, ask } = cloudWithDisk(async () => ({ state: 'failed', disk: hung }));
  const { problems, devices } = await status();
  expect(devices.map(({ condition }) => condition)).toEqual(['ok', 'hung', 'ok', 'ok']);
  expect(problems).toEqual([
    expect.stringMatching(/^device d2 has a hung disk .* set aside.* disk replace d2 /),
  ]);
  expect(problems[0]).toContain('(/dev/sdb1, serial ZX"7\\u{a}\\u{1b}[2J, mounted on /disks/b)');
  const stranger = await ask('/health', '192.0.2.7');
  expect(stranger.statusCode).toBe(200);
  expect(stranger.json().problems).toEqual(['see `pileus status`']);
  const { body: metrics } = await ask('/metrics');
  expect(metrics).toMatch(/^pileus_disk_condition\{.*device="d2",condition="hung"\} 1$/m);
  expect(metrics).toMatch(/^pileus_disk_io_errors_total\{.*device="d2"\} 2$/m);
  expect(metrics).toMatch(/^pileus_disk_info\{.*serial="ZX\\"7.*\} 1$/m);
});

test('a drive that fails its self-assessment is a problem while it still works', async () => {
  const drives = [{ path: '/dev/sdb', smart: { passed: false, checkedUs: 0 } }];
  const { status } = cloudWithDisk(async () => ({ disk: { ...disk, drives } }));
  const problems = [expect.stringContaining('fails its SMART self-assessment')];
  expect(await status()).toMatchObject({ healthy: false, degraded: true, problems });
});

test('a device that stops answering is still named with its disk', async () => {
  let isBroken = false;
  const { status } = cloudWithDisk(async () => {
    if (isBroken) throw new Failure('unreachable', 'disk-error', 'The disk failed');
    return { disk };
  });
  expect(await status()).toMatchObject({ healthy: true });
  isBroken = true;
  const problems = [expect.stringContaining('is failed: The disk failed (/dev/sdb1, serial ZX')];
  expect(await status()).toMatchObject({ problems });
});
