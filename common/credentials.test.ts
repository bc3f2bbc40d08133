import * as fs from 'node:fs';
import { expect, test } from 'vitest';
import { parseRecord } from './credential-record.ts';
import { type CredentialRecord, checkChain, keepsRights } from './credentials.ts';

const text = fs.readFileSync(new URL('./golden/credential-record-1.json', import.meta.url), 'utf8');
const record = parseRecord(text);
const own = record.parent?.projectId ?? '';

test('a stored record is read whole, and a missing one belongs to the project', () => {
  expect(record).toEqual(JSON.parse(text));
  expect(parseRecord(null)).toEqual({});
});

test.each<[CredentialRecord, number, string | undefined, string]>([
  [record, 1_899_999_999_999, 'ann', 'active'],
  [record, 1_900_000_000_000, 'ann', 'expired'],
  [record, 0, undefined, 'parent-inactive'],
  [{ ...record, suspendedBy: 'holder' }, 0, 'ann', 'suspended'],
  [{}, 0, undefined, 'active'],
])('the state of chain %#', async (one, nowMs, holder, state) => {
  expect((await checkChain(one, { nowMs, findHolder: async () => holder })).state).toBe(state);
});

test.each([
  ['is only a reader now', own, ['reader'], false],
  ['has kept its custom role', own, ['operator'], true],
  ['has become a member', own, ['member'], true],
  ['is a member of another project', 'other', ['member'], false],
  ['is an administrator', 'other', ['admin'], true],
])('the holder of an export who %s', (_what, project, roles, expected) => {
  expect(keepsRights(record, { project, roles })).toBe(expected);
});
