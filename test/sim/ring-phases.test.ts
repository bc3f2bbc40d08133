/** A ring change is paused, undone, restarted or runs out of space, in each of its phases. */
// @slow

import { expect, test } from 'vitest';
import { type Random, seededRandom } from '#common';
import { phaseOf } from '#membership/ring/change-state';
import type { Ring } from '#ring';
import { ChangingCluster } from './changing-cluster.ts';

/** Each begins with seven devices in use, and an eighth that is empty. */
const changes = [
  { from: 3, request: { weights: { d8: 3 } } },
  { from: 3, request: { weights: { d8: 3, d2: 0 } } },
  { from: 3, request: { weights: { d8: 3 }, remove: ['d3'] } },
  { from: 1, request: { weights: { d8: 3 }, replicas: 2 } },
  { from: 1, request: { weights: { d8: 3 }, replicas: 3 } },
  { from: 2, request: { weights: { d8: 3 }, replicas: 3 } },
];

const phaseIn = ({ file, membership }: ChangingCluster) => phaseOf(file, membership.map).name;
const wavesLeft = ({ file }: ChangingCluster) => (file?.waves ?? 0) - (file?.wavesDone ?? 0);

async function intoWave(store: ChangingCluster): Promise<void> {
  await store.untilWave();
  await store.write(1);
}

async function pastWave(store: ChangingCluster): Promise<void> {
  await intoWave(store);
  await store.repairUntil(() => phaseIn(store) === 'between-waves');
}

async function pastLastWave(store: ChangingCluster): Promise<void> {
  await store.repairUntil(() => phaseIn(store) === 'between-waves' && wavesLeft(store) === 0);
}

type Stage = (store: ChangingCluster) => Promise<unknown>;
const inTurn =
  (...stages: Stage[]): Stage =>
  async (store) => {
    for (const stage of stages) await stage(store);
  };
const step: Stage = (store) => store.step();
const undo: Stage = (store) => store.undo();
const pause: Stage = async ({ change }) => change.pause();

const phases: [title: string, phase: ReturnType<typeof phaseIn>, reach: Stage][] = [
  ['before its first step', 'between-waves', inTurn()],
  ['in a wave', 'wave', intoWave],
  ['in a wave that has settled', 'wave', inTurn(intoWave, (store) => store.pass())],
  ['between two waves', 'between-waves', pastWave],
  ['in a pause', 'paused', inTurn(pastWave, pause)],
  ['before the old copies are released', 'between-waves', pastLastWave],
  ['before its last map', 'between-waves', inTurn(pastLastWave, step)],
  ['while an undo abandons a wave', 'abandoning', inTurn(pastWave, intoWave, undo)],
  ['in a wave of an undo', 'wave', inTurn(pastWave, undo, intoWave)],
];

const disturbances: Record<string, (store: ChangingCluster, random: Random) => Promise<unknown>> = {
  async paused(store) {
    store.change.pause();
    await store.repairUntil(() => phaseIn(store) === 'paused');
    const { epoch } = store.membership.map;
    await store.repair();
    expect([store.change.progress().state, store.membership.map.epoch]).toEqual(['paused', epoch]);
  },
  undone: undo,
  restarted: async (store) => store.restart(),
  async 'out of space'(store, random) {
    const memory = store.world.memory(random.below(2) === 0 ? 7 : random.below(7));
    memory.setState('full');
    for (let round = 0; round < 4; round++) await store.repair();
    await store.expectReadable();
    memory.setState('ok');
  },
};

const weightsOf = ({ devices }: Ring) => devices.map((one) => one?.weight);

const cases = phases.flatMap(([title, phase, reach]) =>
  Object.entries(disturbances).map(([what, disturb]) => ({ what, title, phase, reach, disturb })),
);

test.each(cases.map((one, seed) => ({ ...one, seed })))(
  'a change that is $what $title ends with all data',
  async ({ what, phase, reach, disturb, seed }) => {
    const random = seededRandom(seed);
    const { from, request } = changes[random.below(changes.length)] as (typeof changes)[number];
    const store = new ChangingCluster([1, 1, 1, 1, 1, 1, 1, 0], undefined, from);
    // The ring is then not doubled, which keeps the passes short.
    store.releases = seed % 9 === 0 ? [] : [''];
    await store.write(6);
    const before = store.membership.map.ring;
    await store.apply(request);
    const target = store.change.finalRing();
    await reach(store);
    expect(phaseIn(store)).toBe(phase);
    const isUndone = what === 'undone' || store.file?.state === 'undoing';

    await disturb(store, random);
    if (phaseIn(store) === 'paused') store.change.resume();
    await store.runUntil();

    const [{ ring }, goal] = [store.membership.map, isUndone ? before : target];
    expect(store.change.progress().state).toBe(isUndone ? 'undone' : 'done');
    expect([ring.replicaCount, weightsOf(ring)]).toEqual([goal.replicaCount, weightsOf(goal)]);
    const holdings = await store.holdings();
    expect(holdings.filter((_, id) => !ring.devices[id]?.weight).flat()).toEqual([]);
    await store.expectReadable();
  },
);
