import * as fs from 'node:fs';
import { expect, test } from 'vitest';
import { digestsOf, rootOf } from '../digests.ts';
import { planReconciliation, type RegionHistory } from '../reconcile.ts';

const golden: { home: RegionHistory; formerHome: RegionHistory; root: string } = JSON.parse(
  fs.readFileSync(new URL('identity-history-1.json', import.meta.url), 'utf8'),
);

async function changesOf(home: RegionHistory, other: RegionHistory) {
  const { changes, discarded } = await planReconciliation(home, other, 10);
  const written = changes.map(({ kind, key, row }) => `${row ? '+' : '-'}${kind} ${key}`);
  return { written: written.sort(), discarded };
}

test('rows of version 1 keep their digest, in any order', () => {
  expect(rootOf(digestsOf(golden.home.rows.toReversed()))).toBe(golden.root);
});

test("a former home's history of version 1 revokes, and its other changes are listed", async () => {
  expect(await changesOf(golden.home, golden.formerHome)).toEqual({
    written: [
      '+password ["replaced"]',
      '+user_cutoff ["ann"]',
      '-credential ["stolen"]',
      '-password ["leaked"]',
      '-user ["fired"]',
    ],
    discarded: [
      {
        kind: 'credential',
        name: 'stolen, user ann',
        change: 'created',
        reason: 'revoked-credential',
      },
      { kind: 'user', name: 'unsent', change: 'created', reason: 'former-home' },
    ],
  });
});

test('a home that finds its own changes in another region takes them all', async () => {
  const replica = { ...golden.formerHome, id: 'rome-id' };
  const { written } = await changesOf({ ...golden.home, id: 'paris-id' }, replica);
  expect(written).toEqual(expect.arrayContaining(['+user ["unsent"]', '-user ["fired"]']));
  expect(written).not.toContain('-user ["hired"]');
});
