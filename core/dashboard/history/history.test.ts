import { expect, test } from 'vitest';
import { durationBuckets, silentLogger, systemDisk, VirtualClock } from '#common';
import { counterNames } from './counters.ts';
import { emptyHistory, type History, mergeHistories, type Sample, withSample } from './history.ts';
import { HistoryRecorder } from './history-recorder.ts';
import { reportOf } from './history-report.ts';
import { MachineLoads, readMachineLoad } from './machine-load.ts';

const sampleAt = (endS: number): Sample => ({
  endS,
  seconds: 5,
  usedBytes: 7 * endS,
  counts: [10],
});
const add = (history: History, sample: Sample) => withSample(history, sample);
const historyOf = (times: readonly number[]): History =>
  times.map(sampleAt).reduce(add, emptyHistory);

test('coarse spans sum the fine samples, and old ones expire', () => {
  const history = historyOf(Array.from({ length: 120 }, (_, at) => 5 * at));
  expect(history.minutes).toHaveLength(60);
  const report = reportOf(history, 'day', 600);
  expect([report.times, report.series.requests]).toEqual([
    [295, 595],
    [2, 2],
  ]);
  expect(reportOf(history, 'minutes', 2_000).times).toEqual([]);
});

test('growth is reported only after a day of samples, not counting downtime', () => {
  const growthAfter = (hours: readonly number[]) => {
    const samples = hours.map((hour) => ({ ...sampleAt(3_600 * hour), seconds: 3_600 }));
    return reportOf(samples.reduce(add, emptyHistory), 'hour', 0).growth;
  };
  const day = Array.from({ length: 24 }, (_, hour) => hour);
  expect(growthAfter(day.slice(1))).toBeNull();
  expect(growthAfter([1, 2, 50, 51])).toBeNull();
  expect(growthAfter(day)).toEqual({ bytes_per_second: 7, observed_seconds: 23 * 3_600 });
});

test('times stay in order when the clock is set back', () => {
  expect(reportOf(historyOf([5, 100, 50]), 'minutes', 50).times).toEqual([5, 50]);
});

test("a member fills its gaps from another's history, and counts nothing twice", () => {
  const merged = mergeHistories(historyOf([5, 20]), historyOf([6, 11, 16, 21, 26]), 20);
  expect(merged.minutes).toEqual([5, 11, 16, 20].map(sampleAt));
});

test('percentiles are interpolated within their bucket', () => {
  const counts = [
    ...counterNames.map(() => 100),
    ...durationBuckets.map((bound) => (bound >= 0.01 ? 100 : 0)),
  ];
  const samples = [
    { ...sampleAt(5), counts },
    { ...sampleAt(10), counts: [0] },
  ];
  const { series } = reportOf(samples.reduce(add, emptyHistory), 'minutes', 10);
  expect([series.latency_p50_seconds, series.latency_p99_seconds]).toEqual([
    [0.0075, null],
    [0.00995, null],
  ]);
});

test('only a request that the histogram counted can have the longest latency', () => {
  const p99 = (timed: number) => {
    const counts = [...counterNames.map(() => 3), ...durationBuckets.map(() => 2), timed];
    return reportOf(add(emptyHistory, { ...sampleAt(5), counts }), 'minutes', 5).series
      .latency_p99_seconds;
  };
  expect([p99(2), p99(3)]).toEqual([[0.000099], [30]]);
});

test('members are summed, also when one is late or restarts', async () => {
  let nowMs = 0;
  const recorder = new HistoryRecorder({
    path: '',
    disk: systemDisk,
    log: silentLogger,
    clock: Object.assign(new VirtualClock(), {
      monotonicMs: () => nowMs,
      nowUs: () => nowMs * 1_000,
    }),
    reading: async () => ({ run: 'own', counts: [nowMs / 5_000] }),
    usedBytes: async () => 0,
    load: readMachineLoad,
  });
  for (const [run, count] of [
    ['a', 500],
    ['a', 510],
    ['late', 0],
    ['a', 530],
    ['b', 0],
    ['b', 10],
  ] as const) {
    const peer = {
      reading: async () => ({ run, counts: [count] }),
      history: async () => emptyHistory,
    };
    recorder.askPeers = async (ask) => (run === 'late' ? [] : [await ask(peer)]);
    await recorder.sample();
    nowMs += 5_000;
  }
  expect(recorder.history.minutes.flatMap(({ counts }) => counts)).toEqual([11, 1, 21, 1, 11]);
});

test("a machine's CPU use is the busy share since its previous reading, also after a restart", () => {
  const loads = new MachineLoads();
  const load = (busyMs: number, totalMs: number) => ({ ...readMachineLoad(), busyMs, totalMs });
  loads.add('gone', load(0, 0), 0);
  for (const [at, one] of [
    load(50, 100),
    load(75, 200),
    load(75, 200),
    load(0, 10),
    load(9, 20),
  ].entries())
    loads.add('m1', one, 4_000 + at);
  expect(loads.report()).toMatchObject([
    { name: 'm1', times: [4_001, 4_004], cpu_percent: [25, 90] },
  ]);
  loads.rename('m1', 'm2');
  expect(loads.report()).toMatchObject([{ name: 'm2', times: [4_001, 4_004] }]);
});

test('a sample whose date is not confirmed expires no others', () => {
  const ahead = withSample(historyOf([5, 10]), sampleAt(1e6), 15);
  expect(add(ahead, sampleAt(20)).minutes.map(({ endS }) => endS)).toEqual([5, 10, 20]);
});

test('the rare samples of an idle process leave no gap, and an outage does', () => {
  const timesOf = (seconds: number) => {
    const history = withSample(emptyHistory, { endS: 1000, seconds, counts: [], usedBytes: 1 });
    return reportOf(history, 'minutes', 1000).times;
  };
  expect(timesOf(15)).toEqual([990, 995, 1000]);
  expect(timesOf(200)).toEqual([1000]);
});
