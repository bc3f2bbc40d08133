/** Oversized requests are refused with the name of a limit; large ones within limits succeed. */
// @covers cloud/orchestration common/work common/documents
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { threadPool } from '#common';
import {
  type StackCloud,
  stackSettings,
  startStackCloud,
} from '../../../cloud/orchestration/testing/cloud.ts';
import { oversizedRequests } from '../../../cloud/orchestration/testing/oversized.ts';

let cloud: StackCloud;

beforeAll(async () => {
  cloud = await startStackCloud('sqlite', undefined, { pool: threadPool });
});
afterAll(() => cloud.close());

/** Template errors keep their own error types, however large the template is. */
const mistakes = ['long-number', 'implicit-dependencies', 'yaml-own-alias', 'yaml-errors'];

const { 'distinct-patterns': slowPatterns, ...counted } = oversizedRequests;

test('work that cannot be counted is refused by the limit on processor time', async () => {
  const settings = { ...stackSettings, requestProcessorMs: 100 };
  const strict = await startStackCloud('sqlite', undefined, { pool: threadPool, settings });
  onTestFinished(() => strict.close());
  const { method, path, body } = slowPatterns?.request() ?? expect.unreachable();
  expect(await strict.call('member', method, path, body)).toMatchObject({
    status: 400,
    body: {
      error: {
        type: 'RequestLimitExceeded',
        message: expect.stringMatching(slowPatterns?.refusal ?? expect.unreachable()),
      },
    },
  });
});

test.each(Object.entries(counted))(
  'handles the oversized request %s',
  async (name, { before, request, refusal }) => {
    for (const { method, path, body } of before?.().slice(0, 3) ?? [])
      await cloud.call('member', method, path, body);
    const { method, path, body } = request();
    const { status, body: answer } = await cloud.call('member', method, path, body);
    expect([status, answer.error?.message]).toEqual(
      refusal === undefined ? [200, undefined] : [400, expect.stringMatching(refusal)],
    );
    if (refusal !== undefined && !mistakes.includes(name))
      expect(answer.error.type).toBe('RequestLimitExceeded');
  },
);
