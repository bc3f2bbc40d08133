import { expect, onTestFinished, test } from 'vitest';
import { systemClock } from '#common';
import { withCode } from '#common/testing/failures';
import { until } from '#common/testing/until';
import { parseCodingPolicies } from '#objects';
import { buildClusterRing, buildRing, parseRingSpec } from '#ring';
import { ReplicatorFixture } from '../../replicator/devices/testing/world.ts';
import { checkMayStop } from './machine-problems.ts';
import type { MachineReport } from './machine-types.ts';
import { joinStatus } from './status-parts.ts';
import { type StatusParts, watchStatus } from './watch-status.ts';

interface Shape {
  readonly regions?: readonly number[];
  readonly policies?: string;
  /** As earlier releases built it: by weights alone, with a heavy first machine. */
  readonly isUneven?: boolean;
  readonly reports?: readonly MachineReport[];
}

async function clusterOf({
  regions = [1, 1, 1],
  policies = '',
  isUneven,
  reports = [],
}: Shape = {}) {
  const nodes = regions.map((_, at) => ({
    name: `m${at}`,
    host: `10.0.0.${at}`,
    port: 1,
    devices: [2 * at, 2 * at + 1],
  }));
  const devices = nodes.flatMap(({ host: ip, port, devices: ids }, zone) =>
    ids.map((id) => ({
      id,
      ip,
      port,
      zone,
      region: regions[zone],
      device: `d${id + 1}`,
      weight: zone === 0 ? 9 : 1,
    })),
  );
  const spec = parseRingSpec({ part_power: 4, replicas: 3, devices });
  const ring = isUneven === true ? buildRing(spec).ring : buildClusterRing(spec);
  const world = new ReplicatorFixture({ ring, devices: devices.length });
  let connections = 0;
  const setUp = (machine: number, isResponsive: boolean) => {
    connections += 1;
    for (const id of nodes[machine]?.devices ?? []) {
      world.remotes.set(id, { connections, contact: { isResponsive, sinceUs: 0, roundTripMs: 1 } });
      world.away[isResponsive ? 'delete' : 'add'](id);
    }
  };
  for (const machine of nodes.keys()) setUp(machine, true);
  const cluster = world.cluster();
  // Only a returning machine can start a second pass.
  const replicator = world.replicator({ enabled: true, passEveryMs: 86_400_000 });
  onTestFinished(() => replicator.close());
  const nodeOf = (id: number) => nodes[Math.floor(id / 2)];
  const status = watchStatus({
    verifier: { status: () => ({ lost: 0, findings: [] }) },
    cluster,
    replicator,
    policies: parseCodingPolicies(policies),
    failingWork: async () => [],
    jobs: async () => [],
    membership: {
      clock: systemClock,
      map: { ring, nodes },
      view: ring,
      devices: world.devices,
      nodeOf,
    },
    ring: () => ({}),
    shards: { moving: async () => [] },
    links: { problems: () => [] },
    restored: () => [],
    notes: () => [],
    fileSystems: async () => ({}),
    control: async () => joinStatus([{ machines: reports }]),
  } as unknown as StatusParts);
  await until(async () => expect(await status()).toMatchObject({ healthy: true }));
  const mayStop = async (name: string) => checkMayStop(await status(), name);
  const machine = async (name: string) =>
    (await status()).machines.find((one) => one.name === name);
  return { world, cluster, status, setUp, mayStop, machine };
}

test('a machine that is down is one problem, and is healthy again only after repair', async () => {
  const { world, cluster, status, setUp, mayStop, machine } = await clusterOf();
  await mayStop('m0');
  setUp(2, false);
  for (let blob = 0; blob < 10; blob++) await cluster.blobs.put([Buffer.from('missed')]);
  expect(await status()).toMatchObject({
    degraded: true,
    problems: [expect.stringMatching(/^machine m2 is down since .* --remove d5 --remove d6 /)],
    redundancy: { partitions: 16, degraded: 16, unavailable: 0 },
  });
  await expect(mayStop('m0')).rejects.toThrow(
    withCode('node-needed', '16 partitions would have no majority without it; m2 is down'),
  );
  setUp(2, true);
  expect(await machine('m2')).toMatchObject({ state: 'catching-up' });
  await expect(mayStop('m0')).rejects.toThrow(withCode('node-needed', 'm2 is catching up'));
  await until(async () => expect(await status()).toMatchObject({ healthy: true }));
  const held = await Promise.all([4, 5].map((id) => world.memory(id).status()));
  expect(held.reduce((sum, { blobs }) => sum + blobs, 0)).toBe(10);
  for (const down of [1, 2]) setUp(down, false);
  expect(await status()).toMatchObject({ degraded: false, redundancy: { unavailable: 16 } });
});

test('an uneven ring stays healthy, and its single point of failure is named', async () => {
  const { status } = await clusterOf({ isUneven: true });
  expect((await status()).problems).toEqual([
    expect.stringMatching(/^machine m0 is a single point of failure.*ring apply/),
  ]);
});

test('the loss forecast takes erasure codes into account', async () => {
  const narrow = await clusterOf({ policies: 'cold=4+2' });
  await narrow.mayStop('m1');
  expect((await narrow.machine('m1'))?.ifLost.consequences.at(-1)?.text).toContain('as replicas');
  const wide = await clusterOf({ policies: 'cold=5+1' });
  await expect(wide.mayStop('m1')).rejects.toThrow(
    withCode('node-needed', 'erasure code 5+1 would lose'),
  );
});

test('of two regions, the one with the majority cannot be lost', async () => {
  const { regions } = await (await clusterOf({ regions: [1, 1, 2] })).status();
  expect(regions).toMatchObject([
    { region: 1, machines: ['m0', 'm1'], ifLost: { survives: false } },
    { region: 2, machines: ['m2'], ifLost: { survives: true } },
  ]);
});

test('roles add machines and consequences', async () => {
  const ifLost = [{ subject: 'servers', severity: 'outage', text: '1 server would wait' }] as const;
  const reports = [
    { name: 'm1', ifLost },
    { name: 'host', kind: 'compute', up: false },
  ] as const;
  const { machine, mayStop } = await clusterOf({ reports });
  expect(await machine('host')).toMatchObject({ kind: 'compute', state: 'down', devices: [] });
  await expect(mayStop('m1')).rejects.toThrow(
    withCode('node-needed', 'm1 is needed: 1 server would wait'),
  );
  await expect(mayStop('m9')).rejects.toMatchObject({ code: 'no-such-node' });
});

test('a file system that two members share counts once', async () => {
  const reports = [
    { name: 'm0', fileSystems: { d1: 'a', d2: 'a' } },
    { name: 'm1', fileSystems: { d3: 'a', d4: 'b' } },
    { name: 'm2', fileSystems: { d5: 'z', d6: 'z' } },
  ];
  const { capacity, devices } = await (await clusterOf({ reports })).status();
  expect(capacity.sharedFileSystems).toEqual([
    ['d1', 'd2', 'd3'],
    ['d5', 'd6'],
  ]);
  expect(capacity.rawFreeBytes / 3).toBe(devices[0]?.freeBytes);
});
