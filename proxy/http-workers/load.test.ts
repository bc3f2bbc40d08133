import { expect, test } from 'vitest';
import { httpWorkersMax, WorkerLoad } from './load.ts';

const loadOf = (httpWorkers: number, httpWorkersMin = 0) =>
  new WorkerLoad({ httpWorkers, httpWorkersMin });

test('workers come one by one, each when all threads are busy', () => {
  const load = loadOf(2);
  expect(load.look(0.5, [])).toBe(false);
  expect(load.look(0.9, [])).toBe(true);
  expect(load.look(1, [0.3])).toBe(false);
  expect(load.look(0.6, [0.9])).toBe(false);
  expect(load.look(1, [0.9])).toBe(true);
  expect(load.look(1, [1, 1])).toBe(false);
  expect(loadOf(0).look(1, [])).toBe(false);
  const kept = loadOf(0, 1);
  expect([kept.look(0, []), kept.look(1, [1])]).toEqual([true, false]);
});

test('unless a number is set, there are as many as the machine has use for', () => {
  const processors = [1, 2, 3, 4, 5, 64];
  expect(processors.map((count) => httpWorkersMax(-1, count))).toEqual([0, 0, 1, 2, 3, 3]);
  expect([httpWorkersMax(0, 64), httpWorkersMax(8, 2)]).toEqual([0, 8]);
});

test('a minute in which little is done is quiet, and one busy second ends it', () => {
  const load = loadOf(2);
  for (let second = 0; second < 59; second++) load.look(0.1, [0.05]);
  expect(load.isQuiet).toBe(false);
  load.look(0.1, [0.05]);
  expect(load.isQuiet).toBe(true);
  load.look(0.1, [0.5]);
  expect(load.isQuiet).toBe(false);
});

test('after a failed start nothing is tried for a minute', () => {
  const load = loadOf(1);
  load.rest();
  const wanted = Array.from({ length: 61 }, () => load.look(1, []));
  expect(wanted.indexOf(true)).toBe(59);
});
