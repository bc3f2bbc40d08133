import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { systemRandom } from '#common';
import { parseCodingPolicies } from '#objects';
import { decodeRingFile, halvesOf, type Ring } from '#ring';
import { loadMap } from '../cluster-map.ts';
import { dataFolder } from '../folder/data-folder.ts';
import { machinesAt, prepareCluster } from '../nodes/prepare.ts';
import { ensureMap } from './first-map.ts';

const policies = parseCodingPolicies('cold=4+2 wide=8+3');

async function ofOneMachine(root: string): Promise<Ring> {
  const cloud = { devices: 8, replicas: 3, partPower: 6 };
  const settings = { cloud, proxy: { erasurePolicies: policies } };
  return (await ensureMap(dataFolder(root), 'some-cluster', settings)).ring;
}

async function ofNodes(folder: string): Promise<Ring> {
  const front = { host: '127.0.0.1', port: 8000 };
  const machines = machinesAt(front.host, front.port, 8);
  const options = { folder, machines, front, replicas: 3, partPower: 6, sockets: false, policies };
  await prepareCluster(options, systemRandom);
  return decodeRingFile(fs.readFileSync(join(folder, 'storage.ring.gz')));
}

test.each([
  ['one machine', ofOneMachine],
  ['storage nodes', ofNodes],
])('the first ring of %s has a balanced table for each policy that fits', async (_, firstRing) => {
  const root = fs.mkdtempSync(join(tmpdir(), 'pileus-first-ring-'));
  onTestFinished(() => fs.rmSync(root, { recursive: true }));
  const counts = (await firstRing(root)).tables.map(({ rows }) => {
    const ids = rows.flatMap((row) => [...row]);
    return [...Map.groupBy(ids, (id) => id).values()].map(({ length }) => length);
  });
  expect(counts).toEqual([Array.from({ length: 8 }, () => 48)]);
});

test.each([
  ['aaaa', 0, undefined, 1, true],
  ['aabb', 0, undefined, 2, true],
  ['abcd', 0, undefined, 3, true],
  ['aaaa', 3, undefined, 3, false],
  ['abcd', 0, 1, 1, false],
])(
  'devices on the drives %s, with the setting %i and the option %s, keep %i replicas',
  async (drives, setting, option, replicas, followsDisks) => {
    const root = fs.mkdtempSync(join(tmpdir(), 'first-map-'));
    onTestFinished(() => fs.rmSync(root, { recursive: true }));
    const diskOf = (id: number) => ({
      ...{ machine: 'here', usedBytes: 0, freeBytes: 2 ** 30 },
      disk: { drives: [{ path: `/dev/sd${drives[id]}` }] },
    });
    await ensureMap(
      dataFolder(root),
      'some-cluster',
      { cloud: { devices: 4, replicas: setting, partPower: 6 }, proxy: { erasurePolicies: [] } },
      {
        ...(option && { replicas: option }),
        examineDisks: async (ids) => new Map(ids.map((id) => [id, diskOf(id)])),
      },
    );
    const map = loadMap(dataFolder(root));
    expect(map?.ring.replicaCount).toBe(replicas);
    expect(map?.replicasFollowDisks === true).toBe(followsDisks);
  },
);

test('a first start with three disks of each class keeps them apart', async () => {
  const root = fs.mkdtempSync(join(tmpdir(), 'first-map-'));
  onTestFinished(() => fs.rmSync(root, { recursive: true }));
  const diskOf = (id: number) => ({
    ...{ machine: 'here', usedBytes: 0, freeBytes: 2 ** 30 },
    disk: { drives: [{ path: `/dev/sd${'abcdef'[id]}`, rotational: id >= 3 }] },
  });
  const cloud = { devices: 6, replicas: 3, partPower: 6 };
  const { ring } = await ensureMap(
    dataFolder(root),
    'some-cluster',
    { cloud, proxy: { erasurePolicies: parseCodingPolicies('cold=2+1') } },
    { examineDisks: async (ids) => new Map(ids.map((id) => [id, diskOf(id)])) },
  );
  const { ssd, hdd } = halvesOf(ring);
  const idsIn = (rows: readonly Uint16Array[] = []) => new Set(rows.flatMap((row) => [...row]));
  const [fast, slow] = [new Set([0, 1, 2]), new Set([3, 4, 5])];
  expect([ssd.rows, hdd.rows, ring.tables[0]?.rows].map(idsIn)).toEqual([fast, slow, slow]);
});
