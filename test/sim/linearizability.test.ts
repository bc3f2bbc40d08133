import { expect, test } from 'vitest';
import { findViolation, type Operation, type Value } from '../storm/linearizability.ts';

const write = (startMs: number, endMs: number, value: string): Operation => ({
  startMs,
  endMs,
  mayVanish: false,
  told: `write ${value}`,
  apply: () => ({ next: value }),
});
const read = (startMs: number, endMs: number, value: Value): Operation => ({
  startMs,
  endMs,
  mayVanish: false,
  told: `read ${value}`,
  apply: (state) => (state === value ? { next: state } : 'impossible'),
});

test('overlapping operations may be in either order', () => {
  expect(
    findViolation([write(0, 5, 'a'), read(1, 2, undefined), read(3, 4, 'a')], undefined),
  ).toBeUndefined();
});

test('completed operations keep their effect and their real-time order', () => {
  expect(findViolation([write(0, 1, 'a'), read(2, 3, undefined)], undefined)).toBeDefined();
  const back = [write(0, 9, 'a'), read(1, 2, 'a'), read(3, 4, undefined)];
  expect(findViolation(back, undefined)).toBeDefined();
});

test('an unanswered operation may take effect late or never', () => {
  const lost = { ...write(0, Number.POSITIVE_INFINITY, 'a'), mayVanish: true };
  expect(findViolation([lost, read(1, 2, undefined), read(3, 4, 'a')], undefined)).toBeUndefined();
  expect(findViolation([lost, read(1, 2, undefined)], undefined)).toBeUndefined();
});

test('twenty operations with unknown outcomes do not exhaust the search', () => {
  const lost = Array.from({ length: 20 }, (_, at) => ({
    ...write(at, Number.POSITIVE_INFINITY, `${at}`),
    mayVanish: true,
  }));
  const reads = lost.map((_, at) => read(100 + at, 100.5 + at, `${at}`));
  const bounds = { stepsMax: 1000 };
  expect(findViolation([...lost, ...reads], undefined, bounds)).toBeUndefined();
  const wrong = read(200, 201, 'what nobody wrote');
  expect(findViolation([...lost, ...reads, wrong], undefined, bounds)).toContain('read 19');
});

test('a search that reaches its step limit reports `undecided`', () => {
  const writes = ['a', 'b', 'c'].map((value) => write(0, 9, value));
  expect(findViolation([...writes, read(10, 11, 'd')], undefined, { stepsMax: 2 })).toBe(
    'undecided',
  );
});
