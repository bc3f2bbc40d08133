/** A loss during an undo, on members and in a cloud without them. */
import { describe, expect, test } from 'vitest';
import { Failure, VirtualClock } from '#common';
import { buildClusterRing, growRing, nextWave, parseRingSpec, type Ring } from '#ring';
import type { ClusterMap } from '../../cluster-map.ts';
import { forceRing } from '../../disks/forced-ring.ts';
import { soleRecovery } from '../../disks/loss-recovery.ts';
import { RingChange } from '../../ring/ring-change.ts';
import { withoutAsking } from '../../status/survival.ts';
import { Reconciler } from './reconciler.ts';

const idsTo = (length: number) => Array.from({ length }, (_, id) => id);
const usedIn = ({ devices }: Ring) => devices.flatMap((one) => (one?.weight ? one.id : []));

function ringOf({ count = 3, perMachine = 1 }, old?: Ring): Ring {
  const devices = idsTo(count).map((id) => {
    const zone = Math.floor(id / perMachine);
    return { id, zone, ip: `m${zone}`, port: 1, device: `d${id + 1}`, weight: 1 };
  });
  return buildClusterRing(parseRingSpec({ part_power: 6, replicas: 3, devices }), old);
}

/** A change of the number of devices, which is undone after one wave. It takes no further step. */
function undoing({ from = 3, to = 3, perMachine = 1, lost = [0, 1] }) {
  const ids = idsTo(Math.max(from, to));
  const placeOf = (id: number) => ({ name: `m${id}`, host: `m${id}`, region: 1, zone: id });
  const nodes = ids.map((id) => ({ ...placeOf(id), port: 1, devices: [id] }));
  const statusOf = async (id: number) => {
    if (lost.includes(id)) throw new Failure('unreachable', 'node-unreachable', 'No answer');
    return { state: 'ok', usedBytes: 0, freeBytes: 1e12 };
  };
  const ring = ringOf({ count: from, perMachine });
  const target = ringOf({ count: to, perMachine }, ring);
  const view = nextWave(ring, target, { partitionsMax: 16 }) ?? ring;
  const map: ClusterMap = { clusterId: 'some-cluster', epoch: 1, ring, nodes };
  const issue = async (edit: (old: ClusterMap) => ClusterMap): Promise<void> => {
    membership.map = edit(membership.map);
  };
  const membership = {
    map,
    view,
    clock: new VirtualClock(),
    devices: new Map(ids.map((id) => [id, { status: () => statusOf(id) }])),
    nodeOf: (id: number) => nodes[id],
    mustLead: () => {},
    change: issue,
    force: issue,
  };
  const replicator = {
    learnCodes: async () => undefined,
    status: () => ({ catchingUp: [], movesWaitFor: [], fragments: { codes: [] } }),
    measure: async () => new Map(),
  };
  const store = { load: () => undefined, save: () => {} };
  const change = new RingChange({ membership, replicator, store, partitionsMax: 16 } as never);
  change.begin(withoutAsking(target), 0);
  membership.map = { ...map, ring: view };
  change.undo();
  return { membership, replicator, change, lost };
}

async function recoverAlone(cloud: ReturnType<typeof undoing>): Promise<void> {
  const verifier = { noteAcceptedLoss: async () => {} };
  const recover = soleRecovery({ ...cloud, verifier, policies: [] } as never);
  await Promise.all([recover(true), cloud.membership.clock.advance(20_000)]);
}

async function recoverMembers(cloud: ReturnType<typeof undoing>): Promise<void> {
  const { membership, lost } = cloud;
  const all = membership.map.nodes.map((node, id) => {
    const devices = node.devices.map((one) => ({ id: one, sizeBytes: 2 ** 30 }));
    return { ...node, id: `000${id}`, portBase: 1, state: 'active', isPlaced: true, devices };
  });
  const removed = all.filter((_, id) => lost.includes(id));
  const value = { members: all.filter((one) => !removed.includes(one)), removed };
  const core = {
    membership,
    record: { value, state: { committed: { value } } },
    hasQuorum: () => true,
    commit: async () => {},
    addresses: { findMoves: () => [] },
    disks: { locate: () => value.members },
    mesh: { others: new Map() },
    settings: { waveMovesMax: 16 },
  };
  const data = { ...cloud, objects: { codingPolicies: [] } };
  await membership.force((map) => forceRing(map, { away: new Set(lost), refilling: new Set() }));
  await new Reconciler(core as never, data as never).step(new AbortController().signal);
}

describe.each([
  ['without members', recoverAlone],
  ['on members', recoverMembers],
])('a recovery %s', (_, recover) => {
  test.each([
    ['keeps a device whose removal was undone', 6, 5, [2, 3, 4, 5]],
    ['keeps an added device that an erasure code may now need', 5, 6, [2, 3, 4, 5]],
    ['keeps added devices that the replicas now need', 3, 6, [2, 3, 4, 5]],
  ])('%s', async (_what, from, to, used) => {
    const cloud = undoing({ from, to });
    await recover(cloud);
    const ring = cloud.change.finalRing();
    expect({ replicas: ring.replicaCount, used: usedIn(ring) }).toEqual({ replicas: 3, used });
    expect(new Set(ring.rows.flatMap((row) => [...row]))).toEqual(new Set(used));
  });
});

test.each([
  ['the only machine has too few devices', 3, 9],
  ['the replicas would share a machine', 6, 2],
])('an undo keeps added devices after a loss if %s', (_, from, perMachine) => {
  const { change } = undoing({ from, to: 8, perMachine });
  expect(usedIn(change.finalRing())).toEqual(idsTo(from));
  expect(usedIn(change.finalRing([0, 1]))).toEqual(idsTo(8));
});

test.each([
  [50, ['ssd', 'hdd']],
  [68, ['hdd']],
  [90, ['hdd']],
])('a lost machine is rebuilt although the SSDs are %i percent full', async (used, classes) => {
  const cloud = undoing({ from: 4, to: 4, lost: [0] });
  const { membership } = cloud;
  const devices = idsTo(8).map((id) => {
    const [zone, weight] = [id % 4, id < 4 ? 100 : 1000];
    return { id, zone, ip: `m${zone}`, port: 1, device: `d${id + 1}`, weight };
  });
  const spec = parseRingSpec({ part_power: 6, replicas: 3, devices });
  const survey = {
    detected: new Map(idsTo(8).map((id) => [id, id < 4 ? 'ssd' : 'hdd'] as const)),
    sizes: new Map(),
    neededBytes: { ssd: 0, hdd: 0 },
  };
  const growth = { widths: [], classes: survey };
  const ring = growRing({ spec, old: buildClusterRing(spec), growth }, buildClusterRing);
  const nodes = membership.map.nodes.map((one, id) => ({ ...one, devices: [id, id + 4] }));
  const status = async (usedBytes: number, freeBytes: number) => ({
    ...{ state: 'ok', usedBytes: usedBytes * 1e9, freeBytes: freeBytes * 1e9 },
  });
  for (const id of [1, 2, 3]) {
    membership.devices.set(id, { status: () => status(used, 100 - used) });
    membership.devices.set(id + 4, { status: () => status(100, 900) });
  }
  Object.assign(membership, { view: ring, map: { ...membership.map, ring, nodes }, mayGrow: true });
  const store = { load: () => undefined, save: () => {} };
  const change = new RingChange({ ...cloud, store, partitionsMax: 16 } as never);
  await recoverMembers({ ...cloud, change });
  expect([usedIn(change.finalRing()), change.finalRing().classes]).toEqual([
    [1, 2, 3, 5, 6, 7],
    classes,
  ]);
});
