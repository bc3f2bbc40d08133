import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { KnownMembers } from './known-members.ts';

test('a host remembers the members and the term across a restart', () => {
  const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-known-'));
  onTestFinished(() => fs.rmSync(folder, { recursive: true }));
  const at = (host: string) => ({ host, port: 8087 });
  const open = () => new KnownMembers(at('a'), join(folder, 'members.json'));
  const before = open();
  before.greeted({});
  expect(before.next()).toBe(false);
  before.greeted({ term: 3, members: ['a', 'b', 'c'].map(at) });
  const after = open();
  expect([1, 2, 3].map(() => after.next() && after.current.host)).toEqual(['b', 'c', 'a']);
  expect(() => after.greeted({ term: 2 })).toThrow(withCode('stale-term'));
  expect(() => after.greeted({ term: 'x' })).toThrow(withCode('bad-hello'));
});
