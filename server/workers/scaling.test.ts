import { expect, test } from 'vitest';
import { nextWeights, Scaling } from './scaling.ts';

interface Demand {
  /** In threads. */
  readonly work: number;
  readonly clients?: number;
  readonly streams?: number;
}

/** The number of serving workers after each of the demands has lasted for `seconds`. */
function servingAfter(seconds: number, demands: Demand[], limits = {}): number[] {
  const scaling = new Scaling({
    workersMin: 1,
    workersMax: 28,
    cores: 32,
    idleMs: 60_000,
    ...limits,
  });
  let [serving, nowMs] = [1, 0];
  return demands.map(({ work, clients = 500, streams = 0 }) => {
    for (let sample = 0; sample < 4 * seconds; sample++, nowMs += 250) {
      const utilizations = Array(serving).fill(Math.min(1, work / serving));
      serving = scaling.next({ utilizations, clients, streams }, nowMs);
    }
    return serving;
  });
}

test('workers follow the load up within two seconds, and stay through a pause', () => {
  expect(servingAfter(2, [{ work: 0.7 }, { work: 25 }, { work: 0 }])).toEqual([1, 28, 28]);
});

test('workers that the load does not need are given up', () => {
  const works = [25, 4, 1, 0.4].map((work) => ({ work }));
  expect(servingAfter(4, works)).toEqual([28, 8, 2, 1]);
});

test('without requests workers stay for half a minute, but a light load packs them in 2 s', () => {
  const [burst, none, light] = [{ work: 25 }, { work: 0, clients: 0 }, { work: 0.1, clients: 1 }];
  expect(servingAfter(20, [burst, none, none])).toEqual([28, 28, 1]);
  expect(servingAfter(2, [burst, none, none, light])).toEqual([28, 28, 28, 1]);
});

test('a burst that follows a pause keeps the workers while its clients connect', () => {
  const [burst, none, first] = [{ work: 25 }, { work: 0, clients: 0 }, { work: 0.5, clients: 4 }];
  const demands = [burst, burst, ...Array(10).fill(none), first, burst];
  expect(new Set(servingAfter(1, demands).slice(1))).toEqual(new Set([28]));
});

test('eight clients stay with one worker, however busy it is, also after a burst', () => {
  const few = { work: 9, clients: 8 };
  expect(servingAfter(4, [few, { work: 9, clients: 32 }, few])).toEqual([1, 8, 1]);
});

test('a few long transfers are spread only over cores that exist', () => {
  const transfers = [{ work: 4, clients: 4, streams: 4 }];
  expect([2, 4, 32].map((cores) => servingAfter(4, transfers, { cores }))).toEqual([[1], [3], [4]]);
});

test('the minimum serves without load', () => {
  expect(servingAfter(4, [{ work: 0, clients: 0 }], { workersMin: 3 })).toEqual([3]);
});

test('a worker with other work gets fewer connections, until all are about as busy', () => {
  let weights = [1, 1, 1, 1];
  const utilizations = () => {
    const total = weights.reduce((a, b) => a + b);
    return weights.map((weight, worker) => (2 * weight) / total + (worker === 0 ? 0.45 : 0));
  };
  for (let step = 0; step < 8; step++) weights = nextWeights(weights, utilizations());
  expect(Math.max(...utilizations()) / Math.min(...utilizations())).toBeLessThan(1.15);
  expect(nextWeights(weights, utilizations())).toEqual(weights);
});
