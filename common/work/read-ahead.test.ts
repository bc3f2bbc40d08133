import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { VirtualClock } from '../clock.ts';
import { MemoryBudget } from '../memory/memory-budget.ts';
import { readAhead } from './read-ahead.ts';

const numbers = [0, 1, 2, 3, 4, 5, 6, 7, 8];

/** Of the reads that are in flight together, the later ones end first. */
function reader(failing?: number) {
  const counts = { begun: 0, running: 0, runningMax: 0 };
  const read = async (number: number) => {
    counts.begun += 1;
    counts.runningMax = Math.max(counts.runningMax, ++counts.running);
    for (let turn = number; turn < 10; turn++) await setImmediate();
    counts.running -= 1;
    if (number === failing) throw new Error(`Read ${number}`);
    return number;
  };
  return { counts, read };
}

test('results come in order, with a bounded number in flight', async () => {
  const { counts, read } = reader();
  const taken: number[] = [];
  for await (const number of readAhead(numbers, { inFlightMax: 4 }, read)) taken.push(number);
  expect(taken).toEqual(numbers);
  expect(counts.runningMax).toBe(4);
});

test('a failure is thrown in its turn, after the reads that have begun', async () => {
  const { counts, read } = reader(2);
  const taken: number[] = [];
  const consume = async () => {
    for await (const number of readAhead(numbers, { inFlightMax: 4 }, read)) taken.push(number);
  };
  await expect(consume()).rejects.toThrow(new Error('Read 2'));
  expect(taken).toEqual([0, 1]);
  expect(counts).toMatchObject({ begun: 6, running: 0 });
});

test.each([
  [1_000, 2],
  [1_000_000, 5],
])('with a budget of %i bytes, %i reads run, and return their memory', async (bytes, running) => {
  const memory = new MemoryBudget({ clock: new VirtualClock(), bytes });
  const { counts, read } = reader();
  for await (const number of readAhead(
    numbers,
    { inFlightMax: 5, memory, bytesOf: () => 999 },
    read,
  ))
    if (number === 1) break;
  expect(counts).toMatchObject({ runningMax: running, running: 0 });
  expect(memory.spare.inUse).toBe(0);
});
