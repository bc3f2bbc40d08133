import { expect, test } from 'vitest';
import { accountKeysFor, linksEndedMs, withLinksEnded } from './ended-links.ts';
import { publicAccessField, publicAccessFlags, withStrangersBlocked } from './public-access.ts';

const ofAccount = { 'temp-url-key': 'one', 'temp-url-key-2': 'two', colour: 'red' };
const bucket = { metadata: ofAccount, system: { versioning: 'enabled' } };

test("a private bucket loses its own keys, and the account's keys until they are replaced", () => {
  const closed = withStrangersBlocked(bucket, { atMs: 5, ofAccount });
  expect(closed.metadata).toEqual({ colour: 'red' });
  expect(closed.system).toMatchObject({
    versioning: 'enabled',
    [publicAccessField]: publicAccessFlags.join(),
  });
  expect(Object.keys(accountKeysFor(bucket, ofAccount))).toHaveLength(2);
  expect(accountKeysFor(closed, ofAccount)).toEqual({});
  // A rotation moves the first key into the second place.
  const rotated = { 'temp-url-key': 'three', 'temp-url-key-2': 'one' };
  expect(accountKeysFor(closed, rotated)).toEqual({ 'temp-url-key': 'three' });
});

test('a clock that is behind revives no link', () => {
  const first = withLinksEnded(bucket, { atMs: 5, ofAccount });
  const second = withLinksEnded(first, { atMs: 3, ofAccount });
  expect([bucket, first, second].map(linksEndedMs)).toEqual([undefined, 5, 5]);
});
