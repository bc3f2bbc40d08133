/** Requests that ask for too much are refused quickly by a limit that the message names; large ones below the limits are answered. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { threadPool } from '#common';
import { type StackCloud, startStackCloud } from './testing/cloud.ts';
import { oversizedRequests } from './testing/oversized.ts';

let cloud: StackCloud;

beforeAll(async () => {
  cloud = await startStackCloud('sqlite', undefined, { pool: threadPool });
});
afterAll(() => cloud.close());

/** Mistakes in a template keep their own types, however large it is. */
const mistakes = ['long-number', 'implicit-dependencies', 'yaml-own-alias', 'yaml-errors'];

test.each(Object.entries(oversizedRequests))('%s', async (name, { before, request, refusal }) => {
  // A few are enough: the listing is tested in `limits.test.ts`.
  for (const { method, path, body } of before?.().slice(0, 3) ?? [])
    await cloud.call('member', method, path, body);
  const { method, path, body } = request();
  const { status, body: answer } = await cloud.call('member', method, path, body);
  // A request that passed its processor time would be refused for that, so the time needs no clock here.
  expect([status, answer.error?.message]).toEqual(
    refusal === undefined ? [200, undefined] : [400, expect.stringMatching(refusal)],
  );
  if (refusal !== undefined && !mistakes.includes(name))
    expect(answer.error.type).toBe('RequestLimitExceeded');
});
