import { pbkdf2, pbkdf2Sync } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { setImmediate, setTimeout } from 'node:timers/promises';
import { promisify } from 'node:util';
import { gzip, gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { watchRealWork } from './real-work.ts';

/** The kinds of work that this file has started. The test runner has some of its own. */
async function kindsOf(work: () => Promise<unknown>): Promise<string[]> {
  const found: string[] = [];
  const unwatch = watchRealWork((what) => found.push(what));
  await work().finally(unwatch);
  return found
    .filter((what) => what.includes(import.meta.url))
    .map((what) => what.split('\n')[0] ?? '');
}

test.each<[string, () => Promise<unknown>]>([
  ['PBKDF2REQUEST', () => promisify(pbkdf2)('a', 'b', 1, 8, 'sha256')],
  ['ZLIB', () => promisify(gzip)('a')],
  ['FSREQPROMISE', () => stat('.')],
  ['Timeout', () => setTimeout(1)],
])('notices %s, with its origin', async (kind, work) => {
  expect(await kindsOf(work)).toEqual([kind]);
});

test('ignores synchronous calls and the queues of the event loop', async () => {
  const work = () => setImmediate([gzipSync('a'), pbkdf2Sync('a', 'b', 1, 8, 'sha256')]);
  expect(await kindsOf(work)).toEqual([]);
});
