/** The controller against a modelled machine, whose rates have noise. */
import { expect, test } from 'vitest';
import { seededRandom, sumOf } from '#common';
import { Scaling } from './scaling.ts';

interface Phase {
  readonly seconds: number;
  readonly clients?: number;
  readonly streams?: number;
  /** The most that the clients send. One saturated worker serves a rate of 1. */
  readonly demand?: number;
  /** The cost of a request with several workers, against one. */
  readonly penalty?: number;
  /** The rate at which something else, such as the disk, is the limit. */
  readonly ceiling?: number;
  /** Cheap requests, such as GETs after PUTs, have a higher rate. */
  readonly speed?: number;
  /** A connection moves to another worker only between two requests of this length. */
  readonly requestSeconds?: number;
}

interface Outcome {
  readonly workers: number;
  /** The number of workers that served for most of the phase. */
  readonly usual: number;
  readonly rate: number;
  /** Processor time for each request, against one worker. */
  readonly cost: number;
  readonly changes: number;
}

const sampleMs = 250;
const coldMs = 4000;
const noise = 0.15;

function run(cores: number, phases: readonly Phase[], { seed = 1, ...limits } = {}): Outcome[] {
  const random = seededRandom(seed);
  const workersMax = Math.max(7, cores - 4);
  const scaling = new Scaling({ workersMin: 1, workersMax, idleMs: 60_000, ...limits });
  let [serving, nowMs, work, grownMs] = [1, 0, 0, -coldMs];
  let [connected, changedMs] = [1, 0];
  return phases.map((phase) => {
    const { clients = 500, streams = 0, demand = 99, penalty = 2.5, ceiling = 99 } = phase;
    const samples = Array.from({ length: (phase.seconds * 1000) / sampleMs }, () => {
      const cost = serving === 1 ? 1 : penalty * (nowMs - grownMs < coldMs ? 1.5 : 1);
      if (nowMs - changedMs >= 1000 * (phase.requestSeconds ?? 0)) connected = serving;
      const threads = Math.min(connected, clients);
      const rate = Math.min(Math.min(threads, cores) / cost, demand, ceiling);
      // A thread that waits for a core is busy, and smaller groups use up the time below a ceiling.
      const busy = rate === demand ? rate * cost : threads;
      const cpu = Math.min(busy, cores);
      work += rate * (phase.speed ?? 1) * (1 + noise * (2 * random.unit() - 1));
      nowMs += sampleMs;
      const utilizations = Array(serving)
        .fill(0)
        .fill(busy / connected, 0, connected);
      const load = { utilizations, clients, streams, work, idleCores: cores - cpu };
      const [before, next] = [serving, scaling.next({ ...load, isSettling: false }, nowMs)];
      if (next !== before) changedMs = nowMs;
      if (next > before) grownMs = nowMs;
      serving = next;
      return { before, rate, cpu, isChange: next !== before };
    });
    const rates = sumOf(samples.map(({ rate }) => rate));
    const byWorkers = [...Map.groupBy(samples, ({ before }) => before)];
    return {
      workers: serving,
      usual: byWorkers.reduce((a, b) => (b[1].length > a[1].length ? b : a))[0],
      rate: rates / samples.length,
      cost: sumOf(samples.map(({ cpu }) => cpu)) / rates,
      changes: samples.filter(({ isChange }) => isChange).length,
    };
  });
}

const workersAfter = (...given: Parameters<typeof run>) => run(...given).map((one) => one.workers);

const seeds = Array.from({ length: 20 }, (_, at) => at + 1);
const hour = 3600;

test.each(seeds)('on two cores, a second worker is tried rarely and never kept (%i)', (seed) => {
  const [start, rest] = run(2, [{ seconds: 120 }, { seconds: hour }], { seed });
  expect([start?.usual, rest?.usual]).toEqual([1, 1]);
  expect(start?.cost).toBeLessThan(1.45);
  expect(rest?.cost).toBeLessThan(1.05);
});

test('without an idle core, nothing is tried', () => {
  expect(run(1.9, [{ seconds: hour }])[0]?.changes).toBe(0);
});

test.each(seeds)('on eight cores, seven workers serve although two would lose (%i)', (seed) => {
  const [start, rest] = run(8, [{ seconds: 8 }, { seconds: hour }], { seed });
  expect([start?.workers, rest?.usual]).toEqual([7, 7]);
  expect(rest?.rate).toBeGreaterThan(0.98 * (7 / 2.5));
  expect(rest?.changes).toBeLessThanOrEqual(24);
});

test.each(seeds)('on 32 cores, 28 workers serve within a quarter of a minute (%i)', (seed) => {
  const [start, rest] = run(32, [{ seconds: 15 }, { seconds: hour }], { seed });
  expect([start?.workers, rest?.usual]).toEqual([28, 28]);
  expect(rest?.rate).toBeGreaterThan(0.98 * (28 / 2.5));
});

test.each(seeds)('workers that the disk cannot feed are taken away (%i)', (seed) => {
  const limited = { seconds: hour, ceiling: 3 };
  const [, , slow] = run(32, [{ seconds: 30 }, { ...limited, seconds: 900 }, limited], { seed });
  expect(slow?.usual).toBeLessThanOrEqual(14);
  expect(slow?.rate, 'less than a tenth is no gain').toBeGreaterThan(3 / 1.1);
  expect(slow?.changes).toBeLessThanOrEqual(60);
});

test.each(seeds)('a load that shifts is followed without constant trials (%i)', (seed) => {
  const gaining = { seconds: 1200, penalty: 1.2, speed: 0.5 };
  const losing = { seconds: 1200, penalty: 9 };
  const phases = run(8, [losing, gaining, losing, gaining], { seed });
  expect(phases.map(({ usual }) => usual)).toEqual([1, 7, 1, 7]);
});

test.each(seeds)(
  'a change of the requests during a trial misleads it only briefly (%i)',
  (seed) => {
    const [puts, gets] = [{ seconds: 3 }, { seconds: 120, speed: 4 }];
    const [, , later] = run(2, [puts, gets, { ...gets, seconds: 600 }], { seed });
    expect(later?.cost).toBeLessThan(1.15);
  },
);

test.each(seeds)('requests that change every few seconds do not keep workers (%i)', (seed) => {
  const phases = Array.from({ length: 500 }, (_, at) => ({ seconds: 7, speed: 1 + 3 * (at % 2) }));
  const costs = run(2, phases, { seed }).map(({ cost }) => cost);
  expect(sumOf(costs) / costs.length).toBeLessThan(1.3);
});

test.each(seeds)('on eight cores, such requests still get all workers (%i)', (seed) => {
  const phases = Array.from({ length: 500 }, (_, at) => ({ seconds: 7, speed: 1 + 3 * (at % 2) }));
  const rates = run(8, phases, { seed }).map(({ rate }) => rate);
  expect(sumOf(rates) / rates.length).toBeGreaterThan(0.8 * (7 / 2.5));
});

test('eight clients stay with one worker, also after a burst', () => {
  const few = { seconds: 60, clients: 8, penalty: 8 };
  expect(run(32, [few])[0]?.changes).toBe(0);
  expect(workersAfter(32, [{ seconds: 10, clients: 32 }, few])).toEqual([8, 1]);
});

test('a few long transfers get a worker each, as far as cores are idle', () => {
  const transfers = [{ seconds: 10, clients: 4, streams: 4, penalty: 1 }];
  expect([1.9, 3, 32].flatMap((cores) => workersAfter(cores, transfers))).toEqual([1, 3, 4]);
});

test('transfers that outlast a trial get workers when their connections move', () => {
  const long = { clients: 20, streams: 20, penalty: 1, requestSeconds: 40 };
  expect(run(8, [{ ...long, seconds: 50 }])[0]).toMatchObject({ workers: 7, changes: 1 });
  const [, later] = run(8, [
    { ...long, seconds: 50 },
    { ...long, seconds: hour },
  ]);
  expect(later?.rate, 'and keep them').toBeGreaterThan(0.9 * 7);
  const endless = { ...long, seconds: 310, requestSeconds: hour };
  expect(run(8, [endless, { ...endless, seconds: 10 }])[1]?.workers).toBe(1);
});

test('workers that the load does not need are given up', () => {
  const demands = [1.5, 0.1].map((demand) => ({ seconds: 4, demand }));
  expect(workersAfter(32, [{ seconds: 16 }, ...demands])).toEqual([28, 8, 1]);
});

test('without requests workers stay for half a minute, but a light load packs them in 2 s', () => {
  const [burst, none] = [{ seconds: 16 }, { seconds: 20, demand: 0, clients: 0 }];
  expect(workersAfter(32, [burst, none, none])).toEqual([28, 28, 1]);
  const light = { seconds: 2, demand: 0.1, clients: 1 };
  expect(workersAfter(32, [burst, none, light, burst])).toEqual([28, 28, 1, 28]);
});

test('a burst that follows a pause keeps the workers while its clients connect', () => {
  const none = { seconds: 10, demand: 0, clients: 0 };
  const phases = [{ seconds: 16 }, none, { seconds: 1, demand: 0.2, clients: 4 }, { seconds: 1 }];
  expect(workersAfter(32, phases)).toEqual([28, 28, 28, 28]);
});

test('the minimum serves without load, and under a load that it slows', () => {
  const phases = [{ seconds: 4, demand: 0, clients: 0 }, { seconds: 600 }];
  const limits = { seed: 1, workersMin: 3 };
  expect(workersAfter(2, phases, limits)).toEqual([3, 3]);
});
