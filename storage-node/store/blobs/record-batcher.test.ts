import { expect, it } from 'vitest';
import { VirtualClock } from '#common';
import { batchRecordsMax, batchWaitMsMax, RecordBatcher } from './record-batcher.ts';

function writing(count: number) {
  const clock = new VirtualClock();
  const batcher = new RecordBatcher(clock, 3);
  const files = Array.from({ length: count }, () => Promise.withResolvers<void>());
  const ended: unknown[] = [];
  const note = (outcome: unknown) => ended.push(outcome);
  for (const { promise } of files) void batcher.after(promise).then(note, note);
  const finish = async (more: number, afterMs = 0) => {
    for (const file of files.splice(0, more)) file.resolve();
    await clock.advance(afterMs);
    return ended.length;
  };
  return { files, ended, finish };
}

it('does not wait while no file queues for the disk', async () => {
  expect(await writing(4).finish(1)).toBe(1);
});

it('waits for a whole batch while files queue', async () => {
  const { finish } = writing(30);
  expect(await finish(batchRecordsMax - 1)).toBe(0);
  expect(await finish(1)).toBe(batchRecordsMax);
});

it('stops waiting when the other files hang', async () => {
  const { finish } = writing(30);
  expect(await finish(1)).toBe(0);
  expect(await finish(0, batchWaitMsMax)).toBe(1);
});

it('propagates a failure, and counts that file as finished', async () => {
  const { files, ended, finish } = writing(5);
  expect(await finish(1)).toBe(0);
  files.shift()?.reject('disk error');
  await finish(0);
  expect(ended).toEqual([undefined, 'disk error']);
});
