import { expect, test } from 'vitest';
import type { Fields } from '#objects';
import {
  changedKeys,
  copiesKey,
  mergeSettings,
  nextRevision,
  type RevisedSettings,
} from './merge-settings.ts';

const copy = (tag: string, isLeaving = false) => ({ tag, region: tag, regionId: tag, isLeaving });
const snapshot: RevisedSettings = {
  metadata: { kept: '0', removed: '0' },
  system: { acl: 'public' },
  shared: {
    uid: 'u',
    policy: 'eu',
    home: 'paris',
    term: 0,
    revision: 1,
    copies: [copy('paris'), copy('oslo')],
    awaited: [],
    isClosing: false,
  },
};

function changed(
  before: RevisedSettings,
  atUs: number,
  change: { readonly metadata?: Fields; readonly system?: Fields },
): RevisedSettings {
  const after = { ...before, ...change };
  const revision = nextRevision(before.shared, changedKeys(before, after), atUs);
  return { ...after, shared: { ...before.shared, ...revision } };
}

test('a higher revision of the restored home does not undo the changes that it has lost', () => {
  const lost = changed(snapshot, 10, { metadata: { kept: '0' }, system: { acl: 'private' } });
  let restored = snapshot;
  for (const atUs of [20, 30])
    restored = changed(restored, atUs, { metadata: { ...snapshot.metadata, later: `${atUs}` } });
  const { metadata, system, shared } = mergeSettings(restored, lost);
  expect([metadata, system]).toEqual([{ kept: '0', later: '30' }, { acl: 'private' }]);
  expect(shared.revision).toBe(3);
});

test('a lost change wins although the peer no longer lists its time', () => {
  const restored = changed(snapshot, 5, { metadata: { owner: 'ann' } });
  let lost = restored;
  for (let atUs = 20; atUs < 60; atUs++) lost = changed(lost, atUs, { metadata: { [atUs]: '' } });
  expect(lost.shared.changedUs).not.toHaveProperty('m:owner');
  expect(mergeSettings(restored, lost).metadata).toEqual({ 59: '' });
});

test('a later change of the copies keeps one that a lost revision added', () => {
  const withCopies = (atUs: number, ...copies: ReturnType<typeof copy>[]) => ({
    ...snapshot,
    shared: { ...snapshot.shared, ...nextRevision(snapshot.shared, [copiesKey], atUs), copies },
  });
  const lost = withCopies(10, copy('paris'), copy('oslo'), copy('rome'));
  const restored = withCopies(20, copy('paris'), copy('oslo', true));
  expect(mergeSettings(restored, lost).shared.copies).toEqual([
    copy('paris'),
    copy('oslo', true),
    copy('rome'),
  ]);
});

test('versioning never returns to off', () => {
  const restored = { ...snapshot, system: { versioning: 'enabled' } };
  const newer = changed(snapshot, 10, { metadata: {} });
  expect(mergeSettings(restored, newer).system).toEqual({ acl: 'public', versioning: 'enabled' });
});
