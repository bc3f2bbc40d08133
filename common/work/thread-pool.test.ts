// @slow
import { getPriority } from 'node:os';
import { describe, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { Failure } from '../failure.ts';
import { withCode } from '../testing/failures.ts';
import type { Source } from '../testing/sample-tasks.ts';
import { Budget, type BudgetLimits } from './budget.ts';
import { inProcessPool, type Task } from './task.ts';
import { ThreadPool, threadPoolLimits } from './thread-pool.ts';

const module = new URL('../testing/sample-tasks.ts', import.meta.url);
const sum: Task<readonly string[], number, Source> = { module, name: 'sum' };
const threadDetails: Task<null, { threadId: number; priority: number }> = {
  module,
  name: 'threadDetails',
};
const spin: Task<null, never> = { module, name: 'spin' };
const hoard: Task<'heap' | 'buffers', never> = { module, name: 'hoard' };

const mebibyte = 2 ** 20;
const asked = (limits: Partial<BudgetLimits> = {}, project = 'a') => ({
  project,
  budget: new Budget({
    subject: 'The sum',
    remedy: 'Add fewer.',
    valuesMax: 5,
    bytesMax: 1_000,
    processorMsMax: 60_000,
    ...limits,
  }),
});
const host: Source = { read: async (key) => key.length };
const pool = new ThreadPool({ ...threadPoolLimits, taskBytesMax: 48 * mebibyte });

describe.each([
  ['in a thread', pool],
  ['in the process', inProcessPool],
])('a task %s', (_, tasks) => {
  test('reads from its host, and shares one budget with the other tasks of its request', async () => {
    const options = { ...asked(), host };
    expect(await tasks.run(sum, ['a', 'bb', 'ccc'], options)).toBe(6);
    expect(options.budget.used).toMatchObject({ values: 3, bytes: 24 });
    await expect(tasks.run(sum, ['a', 'b', 'c'], options)).rejects.toMatchObject({
      kind: 'invalid',
      code: 'limit-exceeded',
      facts: { limit: 'values', max: 5 },
      message: 'The sum exceeds the limit of 5 values. Add fewer.',
    });
  });

  test('passes on a failure of its host', async () => {
    const failure = new Failure('missing', 'no-key', 'No such key', { facts: { key: 'a' } });
    const options = { ...asked(), host: { read: () => Promise.reject(failure) } };
    const error = await tasks.run(sum, ['a'], options).catch((thrown: unknown) => thrown);
    expect(error).toBeInstanceOf(Failure);
    expect(error).toMatchObject({ kind: 'missing', code: 'no-key', message: 'No such key key=a' });
  });
});

describe('the thread pool', () => {
  test('terminates a task that exceeds its CPU time, and runs the next one', async () => {
    await expect(pool.run(spin, null, asked({ processorMsMax: 20 }))).rejects.toThrow(
      withCode('limit-exceeded', 'The sum exceeds the limit of 20 ms of processor time.'),
    );
    expect(await pool.run(sum, ['a'], { ...asked(), host })).toBe(1);
  });

  test.each(['heap', 'buffers'] as const)('terminates a task that fills its %s', async (kind) => {
    await expect(pool.run(hoard, kind, asked())).rejects.toThrow(
      withCode('limit-exceeded', 'limit of 48 MiB of memory'),
    );
  });

  test('terminates the largest task when the total memory exceeds the limit', async () => {
    const small = new ThreadPool({ ...threadPoolLimits, totalBytesMax: 48 * mebibyte });
    await expect(small.run(hoard, 'buffers', asked())).rejects.toMatchObject({ kind: 'busy' });
  });

  test('reserves a thread for another project, and cancels tasks whose clients disconnected', async () => {
    const leaving = new AbortController();
    const stuck = { host: { read: () => new Promise<number>(() => {}) }, signal: leaving.signal };
    const many = Array.from({ length: 8 }, () =>
      pool.run(sum, ['a'], { ...asked(), ...stuck }).catch((error: Failure) => error.kind),
    );
    expect(await pool.run(sum, ['a'], { ...asked({}, 'b'), host })).toBe(1);
    leaving.abort();
    expect(await Promise.all(many)).toEqual(new Array(8).fill('closed'));
  });

  test('reuses a thread of lower priority until it has been idle', async () => {
    const brief = new ThreadPool({ ...threadPoolLimits, idleMs: 200 });
    const own = getPriority();
    expect(brief.threads).toBe(0);
    const first = await brief.run(threadDetails, null, asked());
    expect(await brief.run(threadDetails, null, asked())).toEqual(first);
    expect([getPriority(), first.priority]).toEqual([own, Math.min(19, own + 5)]);
    await until(() => expect(brief.threads).toBe(0));
    expect((await brief.run(threadDetails, null, asked())).threadId).not.toBe(first.threadId);
  });
});
