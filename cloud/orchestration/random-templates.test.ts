/** Random templates succeed or are refused, and the cost of ordinary ones is linear in size. */
// @slow
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Budget, type TaskPool, threadPool } from '#common';
import { casesOf, seedsOf } from '../../common/testing/cases.ts';
import { type StackCloud, startStackCloud } from './testing/cloud.ts';
import { ordinaryTemplates, randomTemplate } from './testing/random-templates.ts';

let cloud: StackCloud;
/** The budgets of the requests that reached the pool. */
const budgets: Budget[] = [];

beforeAll(async () => {
  const run: TaskPool['run'] = (task, input, options) => {
    budgets.push(options.budget);
    return threadPool.run(task, input, options);
  };
  cloud = await startStackCloud('sqlite', undefined, { pool: { run } });
});
afterAll(() => cloud.close());

test.each(seedsOf({ usual: 12, all: 300 }))(
  'a random template is previewed or refused: PILEUS_TEST_SEEDS=%i',
  async (seed) => {
    const { method, path, body } = randomTemplate(seed);
    const { status, body: answer } = await cloud.call('member', method, path, body);
    if (status === 200) return expect(answer.stack.resources).toBeInstanceOf(Array);
    // The pool's memory limit is the last resort: the budget must stop a template first.
    expect([status, answer.error.message]).toEqual([
      400,
      expect.not.stringContaining('bytes of memory'),
    ]);
  },
);

const scale = casesOf({ usual: 4, all: 10 });

test.each(Object.entries(ordinaryTemplates))(
  'the cost grows in proportion to the %s',
  async (_, make) => {
    const costOf = async (factor: number) => {
      const { method, path, body } = make(factor);
      budgets.length = 0;
      expect((await cloud.call('member', method, path, body)).status).toBe(200);
      return budgets[0]?.used ?? expect.unreachable('It ran inline');
    };
    const [usual, large] = [await costOf(1), await costOf(scale)];
    expect(large.values / usual.values).toBeLessThanOrEqual(1.2 * scale);
    expect(large.bytes / usual.bytes).toBeLessThanOrEqual(1.2 * scale);
  },
);
