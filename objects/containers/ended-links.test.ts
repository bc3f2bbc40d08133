import { expect, test } from 'vitest';
import {
  accountKeysFor,
  linksEndedMs,
  refusesV2Links,
  withLinksEnded,
  withV2LinksAllowed,
} from './ended-links.ts';

const ofAccount = { 'temp-url-key': 'one', 'temp-url-key-2': 'two', colour: 'red' };
const bucket = { metadata: ofAccount, system: { versioning: 'enabled' } };

test("ending links removes a bucket's own keys, and the account's keys until they are replaced", () => {
  const closed = withLinksEnded(bucket, { atMs: 5, ofAccount });
  expect(closed.metadata).toEqual({ colour: 'red' });
  expect(closed.system).toMatchObject({ versioning: 'enabled' });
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

test('allowing Version 2 keeps the time and the keys, and holds until the next end', () => {
  const ended = withLinksEnded(bucket, { atMs: 5, ofAccount });
  const allowed = { ...ended, system: withV2LinksAllowed(ended.system) };
  const again = withLinksEnded(allowed, { atMs: 6, ofAccount });
  expect([bucket, ended, allowed, again].map(refusesV2Links)).toEqual([false, true, false, true]);
  expect([linksEndedMs(allowed), accountKeysFor(allowed, ofAccount)]).toEqual([5, {}]);
  expect(withV2LinksAllowed(bucket.system)).toEqual(bucket.system);
});
