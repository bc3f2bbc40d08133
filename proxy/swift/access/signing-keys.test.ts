import { hash } from 'node:crypto';
import { expect, test } from 'vitest';
import { storedSignerOf, withSigners } from './signing-keys.ts';

test('a rotation that keeps the old key as the second keeps its readers', () => {
  const setter = { project: 'p', id: 'owner', name: 'owner' };
  const signer = { ...setter, readers: ['guest'], digest: hash('sha256', 'old') };
  const metadata = { 'temp-url-key': 'new', 'temp-url-key-2': 'old' };
  const system = withSigners(
    { 'temp-url-key-signer': JSON.stringify(signer) },
    { set: new Map(Object.entries(metadata)), removed: new Set() },
    setter,
  );
  const readers = Object.keys(metadata).map(
    (name) => storedSignerOf({ metadata, system }, name)?.readers,
  );
  expect(readers).toEqual([undefined, ['guest']]);
});
