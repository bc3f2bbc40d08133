import { expect, test } from 'vitest';
import { seededRandom } from '#common';
import { mayRequest } from './access-rules.ts';
import { matchesPath } from './path-pattern.ts';

const meanings: Readonly<Record<string, string>> = { '**': '.*', '*': '[^/]+', '{id}': '[^/]+' };

test('a path pattern matches what the same regular expression matches', () => {
  const random = seededRandom(1);
  const some = (words: readonly string[], most: number) =>
    [...random.bytes((random.bytes(1)[0] ?? 0) % most)]
      .map((byte) => words[byte % words.length])
      .join('');
  let matched = 0;
  for (let count = 0; count < 5_000; count++) {
    // The prefix moves the wildcards across the borders of 32-bit words.
    const prefix = 'x'.repeat(count % 70);
    const pattern = prefix + some(['a', 'b', '/', '*', '**', '{id}'], 7);
    const path = prefix + some(['a', 'b', '/'], 7);
    const source = pattern.replace(/\*\*|\*|\{id\}/g, (token) => meanings[token] ?? '');
    const expected = new RegExp(`^${source}$`).test(path);
    if (matchesPath(pattern, path) !== expected) expect.fail(`${pattern} on ${path}`);
    if (expected) matched++;
  }
  expect(matched).toBeGreaterThan(200);
});

function may(patterns: readonly string[], path: string): boolean {
  const line = { service: 'compute', method: 'GET' };
  const accessRules = patterns.map((pattern) => ({ id: '', ...line, path: pattern }));
  const applicationCredential = { id: '', name: '', unrestricted: false, accessRules };
  return mayRequest({ applicationCredential }, { ...line, path });
}

test('patterns that would stall a backtracking matcher finish', () => {
  const patterns = Array.from({ length: 100 }, (_, at) => `/${'**a'.repeat(70)}z${at}`);
  expect(may(patterns, `/${'a'.repeat(4_095)}`)).toBe(false);
});

test('rules match the longest object name, and no path beyond the limit', () => {
  const longest = `/v1/AUTH_${'0'.repeat(32)}/${'%20'.repeat(256)}/${'%20'.repeat(1_024)}`;
  expect([may(['/**'], longest), may(['/**'], '/'.repeat(4_097))]).toEqual([true, false]);
});
