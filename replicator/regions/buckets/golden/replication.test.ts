import * as fs from 'node:fs';
import { expect, test } from 'vitest';
import { regionsOf } from '#objects';
import {
  decodeDeletion,
  decodeStamp,
  encodeStamp,
  infoOf,
  mergeRevisions,
  withRegions,
} from '#objects/for-replicator';
import { backlogRow, checkpointRow, scanRow } from '../../../feed/feed-rows.ts';
import { parseEntry } from '../comparison/comparison-log.ts';

const golden = JSON.parse(fs.readFileSync(`${import.meta.dirname}/replication-v1.json`, 'utf8'));
const row = (name: string) => ({ sort: 'cat\0null', meta: Buffer.from(golden[name]) });

test("the follower's rows match the golden file of version 1", () => {
  const checkpoint = checkpointRow.decode(row('checkpoint'));
  expect(checkpoint).toMatchObject({ throughUs: 9, behind: [{ throughUs: 7 }] });
  expect(String(checkpointRow.encode(checkpoint).meta)).toBe(golden.checkpoint);
  expect(scanRow.decode(row('scan'))).toMatchObject({ epoch: 'e1', after: '0cat' });
  expect(backlogRow.decode(row('backlog'))).toEqual({ sinceUs: 7 });
});

test('the record of updates matches the golden file of version 1', () => {
  const body = { size: 0, etag: '', kind: 'plain' } as const;
  const updated = (system: Record<string, string>) => infoOf('cat', body, { system }, 20);
  const ours = updated({ stamp: golden.stamp, revisions: golden.revisions, tags: 'a=1' });
  const theirs = updated({
    stamp: golden.stamp.replace('1 25', '1 21'),
    revisions: JSON.stringify({
      of: { timeUs: 20, locks: 1, revisedUs: 21 },
      currentUs: 21,
      changes: { class: [{ by: 'rome.c', us: 21, value: null }] },
    }),
    'storage-class': 'GLACIER',
  });
  const { system } = mergeRevisions(ours, theirs, 'paris.a');
  expect(system).toMatchObject({ tags: 'a=1', 'legal-hold': 'ON', 'storage-class': 'GLACIER' });
  expect(JSON.parse(system.revisions ?? '')).toMatchObject({
    ...JSON.parse(golden.revisions),
    of: { revisedUs: 26 },
  });
});

test('stamps, deletion records and copies match the golden file of version 1', () => {
  const stamp = decodeStamp(golden.stamp);
  expect(stamp).toEqual({
    timeUs: 20,
    origin: 'paris.a',
    seen: { '': 3, 'oslo.b': 10 },
    locks: 1,
    revisedUs: 25,
    reviser: 'paris.a',
    proposal: 'oslo.b:77',
  });
  expect(encodeStamp(stamp)).toBe(golden.stamp);
  expect(decodeDeletion(row('deletion'))).toMatchObject({
    name: 'cat',
    versionId: 'null',
    stamp: { timeUs: 21, locks: 0 },
  });
  const regions = regionsOf({ system: golden.container });
  expect(regions).toMatchObject({ home: 'paris.a', self: 'paris.a', term: 1, floorUs: 2 });
  expect(withRegions({}, regions)).toEqual(golden.container);
});

test('missing and filling copies match the golden file of version 1', () => {
  const regions = regionsOf({ system: golden.underReplicated });
  expect(regions).toMatchObject({ missing: ['rome'], filling: ['lyon.c'], ownsName: true });
  expect(withRegions({}, regions)).toEqual(golden.underReplicated);
});

test('the state of comparisons and rollbacks matches the golden file of version 1', () => {
  expect(JSON.stringify(parseEntry(golden.comparison))).toBe(golden.comparison);
  const regions = regionsOf({ system: golden.recovered });
  expect(regions).toMatchObject({ epoch: 'e2', receivedUs: { 'paris.a': 7 }, containerId: 'c' });
  expect(withRegions({}, regions)).toEqual(golden.recovered);
  const moved = { ...golden.container, regions: JSON.stringify(regions) };
  expect(regionsOf({ system: moved })).not.toHaveProperty('epoch');
});
